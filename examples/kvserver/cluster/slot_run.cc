#include "kvserver/cluster/slot_run.h"

#include <cstdint>
#include <utility>

#include "kvserver/cluster/cluster_host.h"
#include "kvserver/cluster/command_util.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

// Shorter runs take each step by itself.
constexpr int kShortestRun = 4;
// The source opens so many slots at a time. The target stays further ahead, so that it takes the
// clients whom a successor of the source sends.
constexpr int kSlotsAhead = 64;
constexpr uint64_t kRunIdleMs = 500;
constexpr int64_t kLongestAwaitMs = 2000;

}  // namespace

SlotRun::SlotRun(ClusterHost& host)
    : host_(host), idle_(host.server().loop(), [this] { OnIdle(); }) {}

bool SlotRun::HasMark(clusterkit::SlotId slot) const {
  const clusterkit::OpenSlots::Mark* mark = host_.view().open_slots().Find(slot);
  return mark != nullptr && *mark == mark_;
}

// Returns those of the source's next `count` slots that are closed.
clusterkit::SlotSet SlotRun::SlotsAfter(clusterkit::SlotId slot, int count) const {
  const clusterkit::ClusterView& view = host_.view();
  const clusterkit::NodeId source = exports() ? view.self().id : mark_.peer;
  clusterkit::SlotSet slots;
  while (count > 0 && ++slot.value < clusterkit::kSlotCount) {
    const clusterkit::NodeId* owner = view.slots().OwnerOf(slot);
    if (owner == nullptr || *owner != source) continue;
    --count;
    if (view.open_slots().Find(slot) == nullptr) slots.Add(slot);
  }
  return slots;
}

bool SlotRun::Open(Client& client, ReplyWriter& reply, clusterkit::SlotId slot,
                   const clusterkit::OpenSlots::Mark& mark) {
  awaited_.Remove(slot);
  closing_.Remove(slot);
  const clusterkit::ClusterView& view = host_.view();
  const clusterkit::NodeId* owner = view.slots().OwnerOf(slot);
  const bool is_source = mark.direction == clusterkit::SlotMigration::kExporting;
  const bool usual = view.record() != nullptr && !view.open_slots().plan() && owner != nullptr &&
                     *owner == (is_source ? view.self().id : mark.peer);
  if (!usual || client.id != tool_ || mark != mark_ || slot <= last_ || ending_ > 0) End();
  if (length_ == 0) promise_ = due_ = {};
  tool_ = client.id;
  mark_ = mark;
  last_ = slot;
  if (!usual || ++length_ < kShortestRun) return false;

  idle_.Start(kRunIdleMs, 0);
  const bool is_open = ahead_.Contains(slot) && HasMark(slot);
  ahead_.Remove(slot);
  if (is_open && (exports() || ahead_.Count() > kSlotsAhead)) {
    reply.Ok();
    return true;
  }
  BindNow();
  clusterkit::SlotSet slots = SlotsAfter(slot, exports() ? kSlotsAhead : 2 * kSlotsAhead);
  ahead_.Add(slots);
  slots.Add(slot);
  host_.AskAmidRun(client, [this, slots, mark, is_source](clusterkit::Node& node) {
    const Refusal refusal = RefusalFor(is_source ? node.BeginExport(slots, mark.peer)
                                                 : node.BeginImport(slots, mark.peer));
    return [this, refusal](ReplyWriter& answer) {
      idle_.Start(kRunIdleMs, 0);
      refusal.empty() ? answer.Ok() : answer.Error(refusal);
    };
  });
  idle_.Stop();  // The tool waits for this node.
  return true;
}

bool SlotRun::Bind(const Client& client, clusterkit::SlotId slot, const clusterkit::NodeId& owner) {
  const clusterkit::NodeId self = host_.view().self().id;
  if (owner == self && host_.view().open_slots().Find(slot) != nullptr) {
    if (NowMs() >= awaited_until_ms_) awaited_ = {};
    awaited_.Add(slot);
    awaited_until_ms_ = NowMs() + kLongestAwaitMs;
  }
  if (client.id != tool_ || slot != last_ || !HasMark(slot) ||
      owner != (exports() ? mark_.peer : self)) {
    return false;
  }
  // The source's last slot may change its role, and tools look.
  if (length_ < kShortestRun || (exports() && SlotsAfter(slot, 1).Empty() && ahead_.Empty())) {
    return false;
  }
  unbound_.Add(slot);
  Promise(client.id, slot, owner);
  idle_.Start(kRunIdleMs, 0);
  return true;
}

bool SlotRun::Awaits(clusterkit::SlotId slot) {
  if (!awaited_.Contains(slot) || NowMs() >= awaited_until_ms_ ||
      host_.view().open_slots().Find(slot) == nullptr) {
    return false;
  }
  if (unbound_.Contains(slot)) BindNow();
  return true;
}

void SlotRun::BindNow() {
  if (unbound_.Empty()) return;
  host_.Post([slots = std::exchange(unbound_, {}), mark = mark_,
              is_source = exports()](clusterkit::Node& node) {
    // The target takes only what the source still offers. A slot that is refused stays open.
    (is_source ? node.BindSlots(slots, mark.peer) : node.FinishImport(slots)).IgnoreError();
  });
}

// The target keeps its marks until it would know of a source that has fallen silent.
void SlotRun::OnIdle() {
  if (exports() || length_ == 0) return End();
  BindNow();
  length_ = 0;
  idle_.Start(2 * static_cast<uint64_t>(host_.server().config().cluster_node_timeout), 0);
}

void SlotRun::Promise(ClientId client, clusterkit::SlotId slot, const clusterkit::NodeId& owner) {
  if (host_.view().record() == nullptr) return;
  promise_ = {client, slot, owner};
}

void SlotRun::Hasten() {
  BindNow();
  if (promise_.owner.IsZero()) return;
  due_ = std::exchange(promise_, {});
  settles_until_ms_ = NowMs() + kLongestAwaitMs;
}

bool SlotRun::Settles() const {
  if (NowMs() >= settles_until_ms_) return false;
  const clusterkit::NodeId* owner = host_.view().slots().OwnerOf(due_.slot);
  return ending_ > 0 || (!due_.owner.IsZero() && owner != nullptr && *owner != due_.owner);
}

void SlotRun::EndIfOf(ClientId client) {
  if (client == tool_) End();
  if (client == promise_.client) Hasten();
}

void SlotRun::OnSuspected(const clusterkit::NodeId& node) {
  if (!exports() && node == mark_.peer) ahead_ = {};
}

void SlotRun::Interrupt() {
  if (length_ >= kShortestRun || !ahead_.Empty()) End();
}

void SlotRun::End() {
  idle_.Stop();
  const bool has_begun = std::exchange(length_, 0) >= kShortestRun;
  if (!has_begun && ahead_.Empty()) return;
  BindNow();
  clusterkit::SlotSet unused;
  const clusterkit::NodeView* peer = host_.view().Find(mark_.peer);
  const bool peer_closes = peer != nullptr && peer->linked && peer->slot_count > 0 &&
                           peer->health == clusterkit::Health::kOnline;
  std::exchange(ahead_, {}).ForEach([&](clusterkit::SlotId slot) {
    // A source that has restarted sends clients here for all its open slots.
    const bool empty = host_.server().keyspace().CountInSlot(slot) == 0;
    if (exports() || (peer_closes && HasMark(slot) && empty)) unused.Add(slot);
  });
  closing_.Add(unused);
  ++ending_;
  settles_until_ms_ = NowMs() + kLongestAwaitMs;
  // A source has no lease until the voters know that the slots are closed.
  if (exports() && !unused.Empty()) host_.ExpectLease();
  host_.Post([this, unused](clusterkit::Node& node) {
    if (!unused.Empty()) node.EndMigration(unused).IgnoreError();
    node.AfterEffects([this] {
      host_.server().PostToDataThread([this] {
        if (--ending_ == 0) closing_ = {};
      });
    });
  });
}

}  // namespace kv
