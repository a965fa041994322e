#include "health/probing.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "clusterkit/failure_detector.h"
#include "membership/connections.h"
#include "membership/health_monitor.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "metadata/hosting.h"
#include "view/zone.h"

namespace clusterkit::metadata {
namespace {

// Of a node that is no voter. With two, one watcher may fail together with the node.
constexpr size_t kWatchers = 2;

}  // namespace

Probing::Probing(const Parts& parts, MetadataStore& metadata)
    : Part(parts),
      process_(parts.process),
      detector_(parts.detector),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      health_(parts.health),
      metadata_(metadata),
      quick_(table_.self_id()) {}

void Probing::OnProbe(const Link& link, std::string_view bytes) {
  const NodeId from = *link.peer;
  std::optional<Probe> probe = DecodeProbe(bytes);
  // A probe of a later release is passed over, and so is one from outside of this cluster.
  if (!probe || metadata_.ReportOf(from) == nullptr) return;
  std::erase_if(probe->subjects, [this](const NodeId& subject) {
    const KnownNode* node = table_.Find(subject);
    return node == nullptr || node->health == Health::kFail;
  });
  Carry(quick_.OnProbe(from, *probe, now_));
  if (probe->kind == Probe::Kind::kBusy) detector_.OnHeard(from, now_);
  if (probe->resigns) {
    metadata_.raft_driver().raft().OnResigned(from);
    metadata_.raft_driver().Wake();
  }
  // Only the answer to a ping ends a failure.
  const bool failed = table_.Find(from)->health == Health::kFail;
  if (failed && !detector_.PingOutstandingSince(from) && !HostIsStalled()) heartbeats_.Ping(from);
}

void Probing::Advance() {
  // A large cluster may change with each input, so the detector follows at its own pace.
  if (now_ - followed_at_ >= health::kBeatInterval / 4) FollowView();
  Carry(quick_.Advance(now_));
  if (metadata_.raft_driver().raft().role() != Raft::Role::kController) return;
  // A voter whose beats do not arrive is heard only when it is asked.
  for (const MemberId& voter : metadata_.raft_driver().state().accepted->voters) {
    if (!quick_.Misses(voter.node) || detector_.PingOutstandingSince(voter.node)) continue;
    const Instant heard = detector_.LastHeard(voter.node).value_or(now_);
    if (now_ - heard >= options_.StallTimeout() / 4 && !HostIsStalled())
      heartbeats_.Ping(voter.node);
  }
}

bool Probing::ControllerHearsNoQuorum() const {
  if (metadata_.raft_driver().raft().role() != Raft::Role::kController) return false;
  const auto is_heard = [this](const MemberId& voter) {
    const KnownNode* node = table_.Find(voter.node);
    if (node == nullptr || node->health != Health::kOnline) return false;
    return !quick_.Misses(voter.node) ||
           now_ - detector_.LastHeard(voter.node).value_or(now_) < options_.StallTimeout();
  };
  const VoterList& voters = metadata_.raft_driver().state().accepted->voters;
  const auto is_missed = [this](const MemberId& voter) { return quick_.Misses(voter.node); };
  return std::ranges::any_of(voters, is_missed) && !voters.IsQuorum(is_heard);
}

void Probing::FollowView() {
  const ClusterView& view = View();
  // To replace a primary early gains nothing if the successor has to wait for its lease.
  const bool waits = !options_.confirms_reads && !options_.quick_detection && Leads();
  const bool on = options_.QuickDetection() && metadata_.admitted() && !waits;
  const bool switched = std::exchange(on_, on) != on;
  if (std::exchange(view_version_, view.version()) == view.version() && !switched) return;
  followed_at_ = now_;
  std::vector<NodeId> absent;
  for (const NodeId& voter : view.voters()) {
    if (view.Find(voter)->health != Health::kOnline) absent.push_back(voter);
  }
  quick_.SetVoters(view.voters(), std::move(absent));
  quick_.DropFailed([this](const NodeId& id) { return table_.Find(id)->health == Health::kFail; });
  Carry(quick_.SetWatchers(on ? ChooseWatchers(view) : std::vector<NodeId>(), now_));
}

bool Probing::Leads() const {
  const Hosting* hosting = topology_.record() ? topology_.record()->hosting.get() : nullptr;
  return table_.OwnsSlots() || (hosting != nullptr && !hosting->leases.empty());
}

std::vector<NodeId> Probing::Siblings() const {
  std::vector<NodeId> siblings = metadata_.index().NodesOf(self().shard);
  std::ranges::copy(metadata_.content().RingAround(table_.self_id()), std::back_inserter(siblings));
  for (const ShardId& shard : metadata_.index().HostedBy(table_.self_id()))
    std::ranges::copy(metadata_.index().NodesOf(shard), std::back_inserter(siblings));
  std::ranges::sort(siblings);
  siblings.erase(std::unique(siblings.begin(), siblings.end()), siblings.end());
  return siblings;
}

// A voter judges others only while it hears the voters, so each voter watches all of them.
std::vector<NodeId> Probing::ChooseWatchers(const ClusterView& view) const {
  const NodeView& own = view.self();
  const bool votes = view.IsVoter(own.id);
  std::vector<NodeId> watchers = votes && view.voters().size() > 1 ? view.voters() : Siblings();
  std::erase_if(watchers, [&](const NodeId& id) {
    const NodeView* node = view.Find(id);
    return node == nullptr || node == &own || (!votes && node->health != Health::kOnline);
  });
  if (votes || watchers.size() <= kWatchers) return watchers;
  // Those that are least likely to fail with this node come first, and then the next ids in turn.
  std::ranges::sort(watchers, {}, [&](const NodeId& id) {
    const NodeView& node = *view.Find(id);
    return std::make_tuple(ZoneKey(node.details) == ZoneKey(own.details),
                           node.bus.host == own.bus.host, id < own.id, id);
  });
  watchers.resize(kWatchers);
  std::ranges::sort(watchers);
  return watchers;
}

void Probing::Carry(const health::QuickDetector::Decision& decision) {
  // A node whose host hangs is silent, and is to be found so.
  if (process_.gone || HostIsStalled()) return;
  for (const auto& [peer, probe] : decision.probes) {
    if (probe.kind == Probe::Kind::kBeat || probe.kind == Probe::Kind::kLastBeat) {
      if (const Link* link = connections_.Any(peer)) outbox_.SendProbe(*link, Encode(probe));
      continue;
    }
    // A lost packet holds up only one of the two links.
    for (const LinkId link : connections_.AllOf(peer))
      outbox_.SendProbe(*connections_.Find(link), Encode(probe));
  }
  for (const auto& [subject, voters] : decision.failed) health_.OnFoundSilent(subject, voters);
  if (!decision.failed.empty()) health_.EvaluateTouched();
}

}  // namespace clusterkit::metadata
