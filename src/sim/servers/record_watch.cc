#include "sim/servers/record_watch.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "engine/hosted/hosting.h"
#include "engine/record/note.h"

namespace clusterkit::sim {
namespace {

const record::Hosting* HostingOf(const ClusterView& view) {
  return view.record() != nullptr ? view.record()->hosting.get() : nullptr;
}

}  // namespace

RecordWatch::RecordWatch(Deployment& all, Violations& violations,
                         std::function<void(const Moment&)> on_moment)
    : all_(all), violations_(violations), on_moment_(std::move(on_moment)) {
  all.cluster.AddTurnSink([this](const Name& name) { Look(name); });
  all.cluster.AddEventSink([this](const Cluster::TracedEvent& traced) {
    if (newest_ == nullptr && std::holds_alternative<SlotsRebound>(traced.event))
      on_moment_({"founding", traced.node, all_.cluster.names().back()});
  });
  CheckLeases();
}

NodeId RecordWatch::HolderOf(const NodeId& member, const record::Row& row,
                             const record::Content& content) {
  return content.IsHosted(row.primary) ? record::ReplicaAt(member, row.shard) : member;
}

bool RecordWatch::Leads(const Name& name, SlotId slot) const {
  return newest_ != nullptr &&
         std::ranges::any_of(newest_->content->rows, [&](const record::Row& row) {
           return row.slots.Contains(slot) &&
                  HolderOf(row.primary, row, *newest_->content) == all_.cluster.IdOf(name);
         });
}

std::optional<Instant> RecordWatch::LeftInSyncSetAt(const std::vector<Name>& names,
                                                    SlotId slot) const {
  if (newest_ == nullptr) return std::nullopt;
  std::optional<Instant> first;
  for (const record::Row& row : newest_->content->rows) {
    if (!row.slots.Contains(slot) || row.in_sync.open()) continue;
    for (const CopyId& copy : row.in_sync.members) {
      const Name machine = all_.MachineOf(HolderOf(copy.node, row, *newest_->content));
      if (std::ranges::contains(names, machine)) return std::nullopt;
    }
    for (const Name& name : names) {
      const auto until = in_sync_until_.find({row.shard, name});
      if (until != in_sync_until_.end() && all_.site(name).volume.shards.contains(row.shard))
        first = std::min(first.value_or(until->second), until->second);
    }
  }
  return first;
}

void RecordWatch::Look(const Name& name) {
  if (!all_.cluster.Running(name)) return;
  const std::shared_ptr<const ClusterView> view = all_.cluster.node(name).view();
  const record::Hosting* hosting = HostingOf(*view);
  if (hosting == nullptr) return;
  record::VersionPtr& seen = seen_[name];
  if (seen == hosting->version) return;
  seen = hosting->version;
  const std::pair identity(seen->stamp.term, seen->content->mark);
  if (chain_.try_emplace({seen->cluster, seen->stamp.number}, identity).first->second != identity) {
    violations_.push_back(
        {"one-chain", absl::StrCat(name, " has committed another version ", seen->stamp.number)});
  }
  Follow(seen);
}

void RecordWatch::Follow(const record::VersionPtr& version) {
  if (newest_ == nullptr) {
    newest_ = version;
    return;
  }
  const auto age = [](const record::Version& of) {
    return std::tuple(of.content->generation.count, of.stamp);
  };
  if (version->cluster != newest_->cluster &&
      version->content->generation.count == newest_->content->generation.count) {
    return violations_.push_back({"one-cluster", "the nodes have founded two clusters"});
  }
  if (age(*version) <= age(*newest_)) return;
  const record::VersionPtr before = std::exchange(newest_, version);
  if (before->stamp.term != version->stamp.term) {
    ++terms_;
    all_.Trace(Controller(), absl::StrCat("is the controller of term ", version->stamp.term));
  }
  FollowInSyncSets(*before->content, *version->content);
  CheckZones(*version->content);
  FindMoments(*before, *version);
}

void RecordWatch::FindMoments(const record::Version& before, const record::Version& after) {
  const record::Content& content = *after.content;
  const auto machine = [&](const NodeId& member, const record::Row& row) {
    return all_.MachineOf(HolderOf(member, row, content));
  };
  for (const record::Seat& voter : after.voters) {
    if (!before.HasVoter(voter)) on_moment_({"voters", all_.MachineOf(voter.node), Controller()});
  }
  content.rows.ForEachChange(
      before.content->rows, [&](const record::Row* was, const record::Row* is) {
        if (is == nullptr) return;
        const Name primary = machine(is->primary, *is);
        if (all_.tracing()) {
          std::string copies;
          for (const CopyId& copy : is->in_sync.members)
            absl::StrAppend(&copies, " ", machine(copy.node, *is));
          all_.Trace(primary, absl::StrCat("leads shard ", is->shard.ToHex().substr(0, 8), " with ",
                                           SlotSet(is->slots).Count(), " slots in term ",
                                           is->term.value, "; in sync:", copies));
        }
        if (const record::Row* parent = content.Find(is->parent);
            parent != nullptr && (was == nullptr || !(was->slots == is->slots)))
          on_moment_(
              {was == nullptr ? "split" : "handoff", primary, machine(parent->primary, *parent)});
        if (was == nullptr) return;
        if (is->revocation && was->revocation != is->revocation)
          on_moment_({"revocation", primary, Controller()});
        if (content.group && was->fenced_at != is->fenced_at)
          on_moment_({"fence", primary, Controller()});
        if (was->primary != is->primary)
          on_moment_({"election", primary, machine(was->primary, *is)});
        if (was->successor != is->successor && !is->successor.IsZero())
          on_moment_({"handover", machine(is->successor, *is), primary});
      });
  content.hosted.ForEachChange(
      before.content->hosted, [&](const record::Member* was, const record::Member* is) {
        if (was != nullptr || !is->filling) return;
        const record::Row& row = *content.Find(is->shard);
        on_moment_({"copy", machine(is->seat.node, row), machine(row.primary, row)});
      });
}

void RecordWatch::FollowInSyncSets(const record::Content& before, const record::Content& after) {
  after.rows.ForEachChange(before.rows, [&](const record::Row* was, const record::Row* /*is*/) {
    if (was == nullptr) return;
    for (const CopyId& copy : was->in_sync.members) {
      const Name machine = all_.MachineOf(HolderOf(copy.node, *was, before));
      in_sync_until_[{was->shard, machine}] = all_.cluster.now();
    }
  });
}

// A safe write waits for a whole in-sync set, so each set shows which zones have the write.
void RecordWatch::CheckZones(const record::Content& content) {
  if (all_.site(all_.cluster.names().front()).options.service.placement.min_zones < 2) return;
  for (const record::Row& row : content.rows) {
    std::set<std::string> zones;
    for (const CopyId& copy : row.in_sync.members) {
      const Name machine = all_.MachineOf(HolderOf(copy.node, row, content));
      if (all_.Has(machine)) zones.insert(all_.site(machine).options.zone);
    }
    if (row.in_sync.open() || zones.size() > 1) continue;
    return violations_.push_back(
        {"two-zones",
         absl::StrCat("the in-sync set of shard ", row.shard.ToHex(), " lies within one zone")});
  }
}

// A paused process counts, because it may go on at any time.
void RecordWatch::CheckLeases() {
  std::map<ShardId, Name> servers;
  for (const Name& name : all_.Running()) {
    const std::shared_ptr<const ClusterView> view = all_.cluster.node(name).view();
    const record::Hosting* hosting = HostingOf(*view);
    if (hosting == nullptr) continue;
    const Instant now = all_.cluster.LocalNow(name);
    for (const auto& [shard, held] : hosting->leases) {
      if (held.lease->until() <= now) continue;
      const auto [server, alone] = servers.try_emplace(shard, name);
      if (alone) continue;
      return violations_.push_back(
          {"one-server",
           absl::StrCat(name, " and ", server->second, " have a lease for shard ", shard.ToHex())});
    }
  }
  all_.After(absl::Milliseconds(100), [this] { CheckLeases(); });
}

std::vector<record::VersionPtr> RecordWatch::Possible() const {
  std::vector<record::VersionPtr> versions;
  if (newest_ != nullptr) versions.push_back(newest_);
  for (const Name& name : all_.cluster.names()) {
    const std::optional<PersistentState> state = all_.cluster.DiskOf(name);
    const std::optional<record::Saved> saved =
        state ? record::DecodeSaved(state->record) : std::nullopt;
    if (!saved || !saved->consensus) continue;
    const record::VersionPtr& accepted = saved->consensus->accepted;
    if (newest_ == nullptr ||
        (accepted->cluster == newest_->cluster && accepted->stamp > newest_->stamp))
      versions.push_back(accepted);
  }
  return versions;
}

Name RecordWatch::Controller() const {
  for (const Name& name : all_.Running()) {
    const std::shared_ptr<const ClusterView> view = all_.cluster.node(name).view();
    const record::Hosting* hosting = HostingOf(*view);
    if (hosting != nullptr && view->record()->controller == view->self().id && newest_ != nullptr &&
        hosting->version->stamp.term >= newest_->stamp.term)
      return name;
  }
  return "";
}

}  // namespace clusterkit::sim
