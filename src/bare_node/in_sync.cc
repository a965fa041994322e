#include "bare_node/in_sync.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bare_node/own_shard.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"

namespace clusterkit::metadata {

InSync::InSync(const BareParts& parts, MetadataStore& metadata, Candidacy& candidacy,
               const Absences& absences)
    : Part(parts),
      shard_(parts.shard),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      effects_(parts.effects),
      metadata_(metadata),
      candidacy_(candidacy),
      absences_(absences) {}

const CopySet& InSync::recorded() const {
  const ShardDescriptor* shard = metadata_.own_shard();
  return shard == nullptr ? no_set_ : shard->in_sync;
}

// A host that names no copy reports by itself whether its data is there.
bool InSync::LacksSafeWrites() const {
  const uint64_t copy = shard_.copy.status().copy;
  return IsPrimary() && copy != 0 && !shard_.copy_sets.elected() &&
         !recorded().Admits({table_.self_id(), copy});
}

void InSync::Guard(bool confirmed) {
  DataGuard& guard = shard_.data_guard;
  const bool lacks = LacksSafeWrites();
  const DataGuard::Authority authority{
      confirmed, shard_.serving.lease()->until() > now_,
      lacks ? DataGuard::SafeWrites::kMissing : DataGuard::SafeWrites::kThere};
  const DataGuard::Decision decision =
      guard.Advance(table_, View(), shard_.copy.progress(), authority, now_);
  if (decision.begins_history) candidacy_.BeginHistory();
  shard_.serving.FallSilent(decision.silent);
  if (decision.changed) {
    shard_.serving.Revoke();
    heartbeats_.Announce();
    Emit(DataGuardChanged{guard.active(), guard.successor(), guard.steps_down()});
  }
  for (const NodeId& replica : decision.ask) outbox_.SendTo(replica, StandRequest{});

  if (!lacks || !guard.active()) {
    waits_since_.reset();
    told_wait_ = false;
    return;
  }
  if (!waits_since_) waits_since_ = now_;
  if (now_ - *waits_since_ < options_.node_timeout || std::exchange(told_wait_, true)) return;
  const bool unproven = recorded().members == UnprovenSet({}).members;
  telemetry_.Tell({RecordEvent::Kind::kShardWaits,
                   absl::StrCat(unproven ? "too few of the former voters are left to prove which "
                                           "copies of this shard have all safe writes"
                                         : "the copy here is not in the in-sync set of this shard, "
                                           "and no copy of that set has taken over",
                                ": start the missing nodes, let those with no-failover stand, or "
                                "recover the cluster")});
}

bool InSync::Advance() {
  CopySets& sets = shard_.copy_sets;
  const std::shared_ptr<const ClusterView> view = SharedView();
  // An importing primary has keys before it owns its first slot.
  const bool has_data = table_.OwnsSlots() || !shard_.slot_marks.open()->HasNoMarks();
  const bool leads = IsPrimary() && has_data && !shard_.data_guard.active();
  const auto asks_to_leave = [this](const NodeId& id) {
    return table_.Find(id) != nullptr && table_.facts(id).leaves_shard;
  };
  // A member cannot be retired while a set names it.
  const auto leaving = [&](const NodeId& id) { return asks_to_leave(id) || absences_.Gone(id); };
  sets.OnCommitted(recorded());
  const CopySets::Decision decision =
      sets.Advance(*view, {shard_.copy.status(), self().term, recorded(), leaving, leads, now_});
  effects_.Carry(decision);
  if (!decision.changed) return decision.stand;
  // The metadata now names this node's data. The operator's override applied to the earlier data.
  if (!sets.copies()->agreed.open() && shard_.data_guard.overruled()) {
    shard_.data_guard.OnCopyAccepted();
  }
  for (const NodeView* node : view->shard_nodes()) {
    if (asks_to_leave(node->id) && sets.LeftOut(node->id)) heartbeats_.Ping(node->id);
  }
  return decision.stand;
}

}  // namespace clusterkit::metadata
