#include "sim/zones.h"

#include <iterator>
#include <memory>
#include <numeric>
#include <utility>

#include "base/status_macros.h"

namespace clusterkit::sim {
namespace {

constexpr absl::Duration kHostTurn = absl::Milliseconds(20);
constexpr int kStartsInATurn = 20;
constexpr absl::Duration kLongestForming = absl::Minutes(5);

}  // namespace

Zones::Zones(Cluster& cluster, int nodes) : cluster_(cluster), hosts_(nodes) {}

std::vector<int> Zones::NodesOf(int shard) const {
  const int end = shard + 1 == shards() ? static_cast<int>(hosts_.size()) : (shard + 1) * kZones;
  std::vector<int> nodes(end - shard * kZones);
  std::iota(nodes.begin(), nodes.end(), shard * kZones);
  return nodes;
}

SlotSet Zones::SlotsOf(int shard) const {
  const auto begin = [this](int of) { return kSlotCount * of / shards(); };
  return SlotSet::Of({SlotId{static_cast<uint16_t>(begin(shard))},
                      SlotId{static_cast<uint16_t>(begin(shard + 1) - 1)}});
}

absl::Status Zones::Start(int node) {
  const auto set_zone = [node](Options& options) {
    options.details.metadata[NodeDetails::kZone] = absl::StrCat("zone-", ZoneOf(node));
  };
  CLUSTERKIT_RETURN_IF_ERROR(cluster_.AddNode(NameOf(node), {set_zone, std::nullopt}));
  hosts_[node].node = &cluster_.node(NameOf(node));
  return absl::OkStatus();
}

// Metadata begins when all slots have an owner, so the first primary takes them all for a moment.
absl::Status Zones::Found() {
  for (int node = 0; node < kZones; ++node) CLUSTERKIT_RETURN_IF_ERROR(Start(node));
  Node& first = *hosts_[0].node;
  for (int node = 1; node < kZones; ++node)
    CLUSTERKIT_RETURN_IF_ERROR(first.Meet(cluster_.BusOf(NameOf(node))));
  cluster_.Advance(kHostTurn);
  SlotSet slots = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
  CLUSTERKIT_RETURN_IF_ERROR(first.AddSlots(slots));
  hosts_[0].placed = true;
  if (!RunUntil([&] { return first.view()->record() != nullptr; }, kLongestForming))
    return absl::DeadlineExceededError("the founders have made no record");
  slots.Remove(SlotsOf(0));
  return slots.Empty() ? absl::OkStatus() : first.RemoveSlots(slots);
}

absl::Status Zones::Form() {
  CLUSTERKIT_RETURN_IF_ERROR(Found());
  for (int node = kZones; node < std::ssize(hosts_); ++node) {
    CLUSTERKIT_RETURN_IF_ERROR(Start(node));
    if (node % kStartsInATurn == 0) RunUntil([] { return false; }, kHostTurn);
  }
  if (RunUntil([this] { return Whole(); }, kLongestForming)) return absl::OkStatus();
  return absl::DeadlineExceededError("not all shards take safe writes");
}

void Zones::Silence(int zone) {
  for (int node = zone; node < std::ssize(hosts_); node += kZones) {
    hosts_[node].node = nullptr;
    cluster_.Crash(NameOf(node), /*lose_unsynced=*/true, /*host_gone=*/true);
  }
}

absl::Status Zones::Restart(int zone) {
  for (int node = zone; node < std::ssize(hosts_); node += kZones) {
    CLUSTERKIT_RETURN_IF_ERROR(cluster_.Restart(NameOf(node)));
    hosts_[node].node = &cluster_.node(NameOf(node));
    hosts_[node].reported = {};
  }
  return absl::OkStatus();
}

bool Zones::RunUntil(const std::function<bool()>& done, absl::Duration limit) {
  // The caller may have stopped and started nodes.
  for (int node = 0; node < std::ssize(hosts_); ++node) {
    const Name name = NameOf(node);
    const bool runs = cluster_.Running(name) && !cluster_.Paused(name);
    hosts_[node].node = runs ? &cluster_.node(name) : nullptr;
    if (!cluster_.Running(name)) hosts_[node].reported = {};
  }
  for (const Instant end = cluster_.now() + limit; !done(); cluster_.Advance(kHostTurn)) {
    if (cluster_.now() >= end) return false;
    for (int node = 0; node < std::ssize(hosts_); ++node) {
      if (hosts_[node].node == nullptr) continue;
      if (!hosts_[node].placed) Place(node);
      Report(node);
    }
  }
  return true;
}

void Zones::Place(int node) {
  Host& host = hosts_[node];
  const std::shared_ptr<const ClusterView> view = host.node->view();
  if (view->record() == nullptr && node >= kZones && cluster_.now() >= host.next_meet) {
    host.next_meet = cluster_.now() + absl::Seconds(1);
    host.node->Meet(cluster_.BusOf(NameOf(ZoneOf(node)))).IgnoreError();
  }
  if (view->record() == nullptr || !view->record()->member) return;
  const int primary = FirstPrimaryOf(ShardOf(node));
  if (primary == node) {
    host.placed = host.node->AddSlots(SlotsOf(ShardOf(node))).ok();
  } else if (hosts_[primary].node != nullptr) {
    const NodeView* leader = view->Find(hosts_[primary].node->view()->self().id);
    host.placed =
        leader != nullptr && leader->slot_count > 0 && host.node->Replicate(leader->id).ok();
  }
}

// No client writes, so each copy that follows a running primary has everything.
void Zones::Report(int node) {
  Host& host = hosts_[node];
  const std::shared_ptr<const ClusterView> view = host.node->view();
  const NodeView& self = view->self();
  if (view->record() == nullptr || (self.role == Role::kPrimary && self.slot_count == 0)) return;
  ReplicationStatus status;
  status.copy = static_cast<uint64_t>(node) + 1;
  status.progress.synced = true;
  status.obeys_copies = view->copies().number;
  for (const int mate : NodesOf(ShardOf(node))) {
    if (mate == node || hosts_[mate].node == nullptr) continue;
    const std::shared_ptr<const ClusterView> theirs = hosts_[mate].node->view();
    if (self.primary == theirs->self().id) status.linked_to = self.primary;
    if (theirs->self().primary != self.id) continue;
    status.confirmed.push_back(
        {{theirs->self().id, static_cast<uint64_t>(mate) + 1}, theirs->copies().term, 0});
  }
  if (std::exchange(host.reported, status) != status) host.node->ReportReplication(status);
}

size_t Zones::SafeCopies(int shard) const {
  for (const int node : NodesOf(shard)) {
    const Host& host = hosts_[node];
    if (host.node == nullptr) continue;
    const std::shared_ptr<const ClusterView> view = host.node->view();
    const ShardCopies& copies = view->copies();
    if (view->self().slot_count > 0 && view->state() == ClusterState::kOk &&
        view->safe_until() > cluster_.now() && copies.state == ShardCopies::State::kReady &&
        copies.SafeUpTo(view->self().id, 0, host.reported.confirmed)) {
      return copies.agreed.members.size();
    }
  }
  return 0;
}

bool Zones::Writable() const {
  for (int shard = 0; shard < shards(); ++shard) {
    if (SafeCopies(shard) == 0) return false;
  }
  return true;
}

bool Zones::Whole() const {
  for (int shard = 0; shard < shards(); ++shard) {
    if (SafeCopies(shard) != NodesOf(shard).size()) return false;
  }
  // One node of each zone stands for all: the lists of all nodes would take much memory.
  const auto is_well = [](const auto& node) { return node->health == Health::kOnline; };
  return std::all_of(hosts_.end() - kZones, hosts_.end(), [&](const Host& host) {
    const std::shared_ptr<const ClusterView> view = host.node->view();
    return view->node_count() == hosts_.size() && std::ranges::all_of(view->nodes(), is_well);
  });
}

}  // namespace clusterkit::sim
