#include "sim/servers/grant_checker.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "clusterkit/routing.h"
#include "slots/slot_sets.h"

namespace clusterkit::sim {
namespace {

SlotId FirstOf(const SlotSet& slots) { return slots.Ranges().front().first; }

}  // namespace

GrantChecker::GrantChecker(Deployment& all, const ServerSetup& setup, Violations& violations)
    : all_(all), setup_(setup), violations_(violations) {
  all.make_handlers = [this](const Name& name) { return HandlersOf(name); };
}

Ownership GrantChecker::HandlersOf(const Name& name) {
  const auto host = hosts_[name] = std::make_shared<Host>(Host{name, ++started_});
  Ownership handlers;
  handlers.grants.release_timeout = kReleaseTimeout;
  handlers.grants.wait_for_leases = setup_.waits_for_leases;
  handlers.grants.gained = [this, host](const Grant& grant) { OnGained(*host, grant); };
  handlers.grants.lost = [this, host](const Grant& grant) {
    OnEnded(*host, grant, "loses");
    if (undisturbed_ && setup_.group && setup_.releases)
      Break("slots-stay", *host, FirstOf(grant.slots), "it is lost without a fault");
  };
  if (setup_.releases) {
    handlers.grants.revoked = [this, host](const Grant& grant,
                                           absl::AnyInvocable<void() &&> release) {
      OnRevoked(host, grant, std::move(release));
    };
  }
  handlers.on_config = [this, host](uint64_t version, std::string_view value) {
    if (std::exchange(host->config, version) >= version)
      violations_.push_back(
          {"config-agrees", absl::StrCat(host->name, " goes back to version ", version)});
    OnConfig(host->name, version, std::string(value));
  };
  return handlers;
}

bool GrantChecker::Lives(const Host& host) const {
  return hosts_.at(host.name).get() == &host && all_.Serves(host.name);
}

void GrantChecker::Break(const char* rule, const Host& host, SlotId slot, const std::string& text) {
  if (violations_.empty())
    violations_.push_back({rule, absl::StrCat(host.name, ", slot ", slot.value, ": ", text)});
}

void GrantChecker::OnConfig(const Name& name, uint64_t version, const std::string& value) {
  if (configs_.try_emplace(version, value).first->second != value)
    violations_.push_back(
        {"config-agrees", absl::StrCat(name, " has another value in version ", version)});
}

void GrantChecker::OnGained(Host& host, const Grant& grant) {
  if (!Lives(host)) return;
  ++calls_;
  if (all_.tracing())
    all_.Trace(host.name,
               absl::StrCat("gains ", grant.slots.Count(), " slots with token ", grant.token));
  // A member that is not waited for may take up a grant that has been taken from it meanwhile.
  const std::shared_ptr<const ClusterView> view = all_.cluster.node(host.name).view();
  const uint64_t version = view->record() != nullptr ? view->record()->version : 0;
  grant.slots.ForEach([&](SlotId slot) {
    Tenant& last = last_[slot.value];
    const bool again = !setup_.group && last.token == grant.token && last.host == host.number;
    const bool may_be_late = !setup_.waits_for_leases && version != 0 && version < last.version;
    if (grant.token > last.token) {
      last = {grant.token, host.number, version};
    } else if (!again && (!may_be_late || grant.token == last.token)) {
      Break("tokens-grow", host, slot,
            absl::StrCat("token ", grant.token, " follows ", last.token));
    }
    host.tokens[slot.value] = grant.token;
  });
  if (host.held.Intersects(grant.slots))
    Break("grants-end-once", host, FirstOf(Common(host.held, grant.slots)), "it is gained twice");
  host.held.Add(grant.slots);
  host.ever.Add(grant.slots);
  host.releasing.Remove(grant.slots);
  CheckAlone(host, grant.slots);
}

// A paused process counts, because it may go on at any time.
void GrantChecker::CheckAlone(const Host& host, const SlotSet& slots) {
  if (!setup_.waits_for_leases) return;
  for (const auto& entry : hosts_) {
    const Host& other = *entry.second;
    if (&other == &host || !other.ever.Intersects(slots) || !Lives(other)) continue;
    // The slots of one grant begin and end together, or at the edges of its runs.
    for (const SlotSet* known : {&other.ever, &other.held, &other.releasing}) {
      for (const SlotRange& run : Common(*known, slots).Ranges()) {
        for (const SlotId slot : {run.first, run.last}) {
          if (all_.TokenFor(other.name, slot) && all_.TokenFor(host.name, slot))
            Break("one-owner", host, slot, other.name + " has a token, too");
        }
      }
    }
  }
}

void GrantChecker::OnEnded(Host& host, const Grant& grant, const char* how) {
  if (!Lives(host)) return;
  ++calls_;
  if (all_.tracing())
    all_.Trace(host.name,
               absl::StrCat(how, " ", grant.slots.Count(), " slots with token ", grant.token));
  grant.slots.ForEach([&](SlotId slot) {
    if (!host.held.Contains(slot) || host.tokens[slot.value] != grant.token)
      Break("grants-end-once", host, slot, absl::StrCat("it is not held with token ", grant.token));
  });
  host.held.Remove(grant.slots);
  // A lease that flickers may have lapsed again at the next probe.
  if (host.untold && grant.slots.Contains(*host.untold)) host.untold.reset();
}

void GrantChecker::OnRevoked(const std::shared_ptr<Host>& host, const Grant& grant,
                             absl::AnyInvocable<void() &&> release) {
  OnEnded(*host, grant, "is to release");
  host->releasing.Add(grant.slots);
  if (std::exchange(host->revoked_at, all_.cluster.now()) != all_.cluster.now()) {
    const uint64_t lot = rng_.Below(20);
    const absl::Duration most = lot < 18 ? absl::Milliseconds(200) : 2 * kReleaseTimeout;
    host->release_after = lot < 8 ? absl::ZeroDuration() : rng_.Between({}, most);
    if (lot == 8) host->release_after.reset();
  }
  if (!host->release_after) return;
  const absl::Duration delay = *host->release_after;
  if (delay == absl::ZeroDuration()) return std::move(release)();
  const SlotId slot = FirstOf(grant.slots);
  all_.cluster.After(host->name, delay,
                     [=, this, later = std::make_shared<decltype(release)>(std::move(release))] {
                       if (undisturbed_ && delay < kReleaseTimeout &&
                           all_.TokenFor(host->name, slot) != grant.token)
                         Break("release-first", *host, slot,
                               "the token has ended before the release");
                       std::move (*later)();
                     });
}

SlotSet GrantChecker::StillHeld(const Host& host, const SlotSet& slots) const {
  SlotSet held;
  slots.ForEach([&](SlotId slot) {
    if (all_.TokenFor(host.name, slot)) held.Add(slot);
  });
  return held;
}

void GrantChecker::Probe() {
  const SlotId any{static_cast<uint16_t>(rng_.Below(kSlotCount))};
  const Host* authority = nullptr;
  for (const auto& entry : hosts_) {
    Host& host = *entry.second;
    if (!Lives(host)) continue;
    host.releasing = StillHeld(host, host.releasing);
    const std::optional<SlotId> untold = std::exchange(host.untold, std::nullopt);
    if (IsAwake(host) && host.held.Contains(any) &&
        all_.TokenFor(host.name, any) != host.tokens[any.value])
      host.untold = any;
    if (untold && IsAwake(host) && host.held.Contains(*untold) &&
        all_.TokenFor(host.name, *untold) != host.tokens[untold->value])
      Break("grants-end-once", host, *untold,
            "its token has ended or changed, and no handler was called");
    if (all_.TokenFor(host.name, any)) {
      if (IsAwake(host) && !host.held.Contains(any) && !host.releasing.Contains(any))
        Break("grants-end-once", host, any, "it has a token, and is not granted");
      CheckAlone(host, SlotSet::Of({any, any}));
    }
    if (!setup_.group || !setup_.waits_for_leases) continue;
    const std::shared_ptr<const ClusterView> view = all_.cluster.node(host.name).view();
    if (view->record() == nullptr || !AuthorityFor(*view, any, all_.cluster.LocalNow(host.name)))
      continue;
    if (authority != nullptr)
      Break("one-owner", host, any, authority->name + " has authority, too");
    authority = &host;
  }
}

std::optional<SlotId> GrantChecker::Unowned() const {
  SlotSet unowned = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
  for (const auto& entry : hosts_) {
    const Host& host = *entry.second;
    if (!IsAwake(host)) continue;
    // The slots of a member rest on one lease.
    if (!setup_.group) unowned.Remove(StillHeld(host, host.held));
    if (setup_.group && !host.held.Empty() && all_.TokenFor(host.name, FirstOf(host.held)))
      unowned.Remove(host.held);
    unowned.Remove(StillHeld(host, host.releasing));
  }
  return unowned.Empty() ? std::nullopt : std::optional(FirstOf(unowned));
}

}  // namespace clusterkit::sim
