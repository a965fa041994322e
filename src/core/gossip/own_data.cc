#include "core/gossip/own_data.h"

#include <cstdint>
#include <memory>

#include "core/effect_runner.h"
#include "core/gossip/voters.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_role.h"
#include "core/own_shard.h"

namespace clusterkit {

OwnData::OwnData(const Platform& platform, Voters& voters)
    : Part(platform),
      process_(platform.process),
      shard_(platform.shard),
      outbox_(platform.outbox),
      heartbeats_(platform.heartbeats),
      effects_(platform.effects),
      role_(platform.role),
      voters_(voters) {}

void OwnData::Advance(const CopySet& stored) {
  Guard(stored);
  // An importing primary has keys before it owns its first slot.
  const bool has_data = table_.OwnsSlots() || !shard_.slot_marks.open()->HasNoMarks();
  const bool leads = IsPrimary() && has_data && !shard_.data_guard.active();
  // Only metadata elects a primary for safe writes, so no set is proposed here.
  const auto leaving = [](const NodeId& /*replica*/) { return false; };
  effects_.Carry(shard_.copy_sets.Advance(
      *SharedView(), {shard_.copy.status(), Epoch(), stored, leaving, leads, now_}));
}

void OwnData::Guard(const CopySet& stored) {
  using SafeWrites = DataGuard::SafeWrites;
  // A host that names no copy reports by itself whether its data is there.
  const CopyId own{table_.self_id(), shard_.copy.status().copy};
  const bool lacks =
      IsPrimary() && own.number != 0 && shard_.copy.reported() && !stored.Admits(own);
  const DataGuard::Authority authority{voters_.quorum().Confirmed(View(), now_),
                                       shard_.serving.lease()->until() > now_,
                                       lacks ? SafeWrites::kMissing : SafeWrites::kThere};
  const DataGuard::Decision decision =
      shard_.data_guard.Advance(table_, View(), shard_.copy.progress(), authority, now_);
  if (decision.begins_history) BeginHistory();
  shard_.serving.FallSilent(decision.silent);
  if (decision.changed) {
    shard_.serving.Revoke();
    heartbeats_.Announce();
    Emit(DataGuardChanged{shard_.data_guard.active(), shard_.data_guard.successor(),
                          shard_.data_guard.steps_down()});
  }
  if (decision.ask.empty()) return;
  for (const NodeId& replica : decision.ask) outbox_.SendTo(replica, StandRequest{});
}

// Begins a new leader epoch, because this primary continues from old data or none. Replicas may
// have higher offsets, and must not look fresher than the writes to come.
void OwnData::BeginHistory() {
  // Other primaries may do the same at the same moment, so the epochs are spread at random.
  const uint64_t spread = process_.rng.Below(View().slot_owners().size());
  role_.SetConfigEpoch({topology_.GreatestEpoch().value + 1 + spread},
                       ConfigEpochChanged::Cause::kDataLost, std::nullopt);
  shard_.serving.Revoke();
  voters_.quorum().BeginAnew(now_);
}

}  // namespace clusterkit
