#include "node/bootstrap/seed_joining.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "clusterkit/describe.h"
#include "engine/hosted/hosting.h"

namespace clusterkit {
namespace {

// Nodes that start together know each other within this time.
constexpr absl::Duration kIntroductions = absl::Seconds(3);
// Peers hear of whole seconds only. A ban that they took over could leave them too few founders.
constexpr absl::Duration kUntoldBan = absl::Milliseconds(999);
constexpr absl::Duration kNeverRetired = absl::Hours(24 * 365 * 10);

}  // namespace

absl::StatusOr<SeedOptions> CheckedSeeds(SeedOptions seeds) {
  const auto refuse = [](const auto&... why) {
    return absl::InvalidArgumentError(absl::StrCat(why...));
  };
  std::vector<Endpoint>& buses = seeds.buses;
  for (Endpoint& bus : buses) {
    const auto is_odd = [](unsigned char c) { return !absl::ascii_isgraph(c) || c == ','; };
    if (bus.host.empty() || bus.host.size() > NodeDetails::kMaxHostnameBytes || bus.port == 0 ||
        std::ranges::any_of(bus.host, is_odd)) {
      return refuse("a seed needs a port, and a host of 1 to ", NodeDetails::kMaxHostnameBytes,
                    " printable characters without spaces and commas");
    }
  }
  const auto key = [](const Endpoint& bus) {
    return std::pair(absl::AsciiStrToLower(bus.host), bus.port);
  };
  std::ranges::sort(buses, {}, key);
  const auto same = [&](const Endpoint& a, const Endpoint& b) { return key(a) == key(b); };
  buses.erase(std::unique(buses.begin(), buses.end(), same), buses.end());
  if (buses.empty() || buses.size() > SeedOptions::kMaxSeeds) {
    return refuse(buses.size(), " seeds: name 1 to ", SeedOptions::kMaxSeeds,
                  " of the nodes, which tell of all others");
  }
  if (seeds.expect < 0 || seeds.expect > SeedOptions::kMaxExpect) {
    return refuse("expect is ", seeds.expect, ": a founding can wait for 1 to ",
                  SeedOptions::kMaxExpect, " nodes");
  }
  if (seeds.copies < 1) return refuse("copies is ", seeds.copies, ": a shard needs 1 or more");
  if (seeds.expect == 0) seeds.expect = static_cast<int>(buses.size());
  return seeds;
}

SeedJoining::SeedJoining(const SeedPorts& ports, const SeedOptions& seeds)
    : ports_(ports), dialer_(ports_, seeds), began_(ports.now()) {
  told_.expect = seeds.expect;
  told_.copies = seeds.copies;
}

absl::Status SeedJoining::Start() {
  Options options = ports_.node.options();
  if (!options.allow_record) {
    return absl::FailedPreconditionError(
        "a cluster with seeds keeps a record: set Options::allow_record, or name founders instead");
  }
  if (options.voting == Voting::kWithSlots) {
    return absl::FailedPreconditionError(
        "each founder must vote, or the new cluster would not survive the loss of a primary: start "
        "the node with Voting::kAlways or kWitness");
  }
  options.min_copies = std::min(options.min_copies, told_.copies);
  options.min_copies_rises = true;
  const std::shared_ptr<const ClusterView> view = ports_.node.view();
  founding_ = !KnowsCluster(*view);
  told_.host = view->self().bus.host;
  // The longest tag has to fit, too.
  NodeDetails details = options.details;
  details.metadata[kSeekingKey] =
      SeedTag{told_.expect, told_.copies, UINT64_MAX, view->self().id, told_.host}.ToText();
  if (const absl::Status room = details.Validate(); !room.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("seeds need room for one more pair of metadata: ", room.message()));
  }
  return Configure(std::move(options));
}

// The first metadata must not leave a silent founder out, because that founder may belong to
// another founding. Nor may a founder that loses its slots to another follow that.
absl::Status SeedJoining::Configure(Options options) {
  if (founding_) {
    if (!usual_) {
      usual_ = Usual{options.retire_after, options.forget_ban, options.allow_replica_migration};
    }
    options.retire_after = kNeverRetired;
    options.forget_ban = kUntoldBan;
    options.allow_replica_migration = false;
  } else if (const std::optional<Usual> usual = std::exchange(usual_, std::nullopt)) {
    options.retire_after = usual->retire_after;
    options.forget_ban = usual->forget_ban;
    options.allow_replica_migration = usual->allow_replica_migration;
  }
  options.details.metadata[kSeekingKey] = told_.ToText();
  if (placed_) options.details.metadata.erase(kSeekingKey);
  return ports_.node.Reconfigure(options);
}

void SeedJoining::Tick() {
  const std::shared_ptr<const ClusterView> view = ports_.node.view();
  const Instant now = ports_.now();
  dialer_.Tick(*view);
  WatchRemoval(*view);
  if (placed_) return;
  const bool was_founding = std::exchange(founding_, !KnowsCluster(*view));
  if (was_founding != founding_) next_command_ = now;
  const bool admitted = !founding_ && (view->record() == nullptr || view->record()->member);
  if (admitted && !admitted_at_) admitted_at_ = now;
  told_.host = view->self().bus.host;
  const bool patient = now - admitted_at_.value_or(now) < kIntroductions;
  SeedDecision decision =
      NextSeedStep({told_, dialer_.Listens(), dialer_.is_seed(), patient, forgotten_}, *view);
  // A cluster with many shards in a process places its members itself.
  if (admitted && record::HasHostedShards(*view)) decision.step = HasItsPlace();
  if (ports_.node.options().group && admitted)
    decision.step = view->record() != nullptr ? SeedStep(HasItsPlace()) : WaitForOthers();
  told_ = decision.tell;
  placed_ = std::holds_alternative<HasItsPlace>(decision.step);
  const Options& options = ports_.node.options();
  const auto tag = options.details.metadata.find(kSeekingKey);
  // The host may have set options of its own meanwhile.
  if (placed_ || was_founding != founding_ || tag == options.details.metadata.end() ||
      tag->second != told_.ToText()) {
    if (const absl::Status set = Configure(options); !set.ok()) return ports_.say(set);
  }
  Carry(decision.step, *view);
}

void SeedJoining::Carry(const SeedStep& step, const ClusterView& view) {
  Node& node = ports_.node;
  const Instant now = ports_.now();
  if (!std::holds_alternative<MeetNodes>(step)) disagreed_since_.reset();
  const Overloaded carry{[&](const WaitForOthers& wait) { Explain(wait.why); },
                         [&](const MeetNodes& meet) {
                           Explain(meet.why);
                           if (!disagreed_since_) disagreed_since_ = now;
                           // The others may only be listening still.
                           if (now - *disagreed_since_ < 2 * node.options().HandshakeTimeout())
                             return;
                           disagreed_since_ = now;
                           for (const Endpoint& bus : meet.buses) node.Meet(bus).IgnoreError();
                         },
                         [&](const ForgetNodes& forget) { Forget(forget, view); },
                         [&](const TakeSlots& take) { node.AddSlots(take.slots).IgnoreError(); },
                         [&](const FollowPrimary& follow) {
                           if (now < next_command_) return;
                           next_command_ = now + node.options().RoundLength();
                           node.Replicate(follow.primary).IgnoreError();
                         },
                         [](const HasItsPlace&) {}};
  std::visit(carry, step);
}

void SeedJoining::Explain(const std::string& why) {
  if (why.empty() || ports_.now() - began_ < kIntroductions) return;
  ports_.say(absl::UnavailableError(founding_ ? why + dialer_.Trouble() : why));
}

// A node that has sealed a founding keeps commands for the cluster that may come of it, where they
// would remove members. It shows that by keeping a command that is otherwise always refused.
void SeedJoining::Forget(const ForgetNodes& forget, const ClusterView& view) {
  Node& node = ports_.node;
  const bool view_lags = node.Measure().now.record_version != 0;
  if (view_lags) return;
  if (ports_.now() < next_command_) {
    return Explain(
        "this node has sealed a founding, and waits until a majority of its founders has completed "
        "or abandoned it: start them, or if they are lost, delete this node's files");
  }
  if (!absl::IsInvalidArgument(node.Forget(view.self().id))) {
    next_command_ = ports_.now() + 4 * node.options().HandshakeTimeout();
    return;
  }
  for (const NodeId& id : forget.nodes) {
    if (!node.Forget(id).ok() || std::ranges::count(forgotten_, id) > 0) continue;
    if (forgotten_.size() >= node.options().max_nodes) forgotten_.erase(forgotten_.begin());
    forgotten_.push_back(id);
  }
}

// A member that has this node among its seeds invites it again within moments.
void SeedJoining::WatchRemoval(const ClusterView& view) {
  const record::Hosting* hosting =
      view.record() != nullptr ? view.record()->hosting.get() : nullptr;
  const record::Departed* departed =
      hosting != nullptr ? hosting->version->content->FindDeparted(view.self().id) : nullptr;
  if (departed == nullptr || departed->retired) {
    removal_ = absl::OkStatus();
    return removed_at_.reset();
  }
  removed_at_ = removed_at_.value_or(ports_.now());
  if (ports_.now() - *removed_at_ < 2 * ports_.node.options().HandshakeTimeout()) return;
  removal_ = absl::FailedPreconditionError(
      "an operator has removed this node from its cluster: to add it again, move its state file "
      "and its data aside, and start it");
  ports_.say(removal_);
}

}  // namespace clusterkit
