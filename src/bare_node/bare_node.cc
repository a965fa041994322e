#include "bare_node/bare_node.h"

#include <algorithm>
#include <utility>

#include "bare_node/bare_participant.h"
#include "base/check.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/protocol.h"

namespace clusterkit {

BareNode::BareNode(const Parts& parts)
    : Job(parts), parts_{parts, parts, *this, shard_, moves_}, shard_(options_, parts) {}

std::unique_ptr<metadata::Participant> BareNode::Participate(
    const metadata::ParticipantContext& context) {
  return std::make_unique<metadata::BareParticipant>(parts_, context);
}

Job::OwnData BareNode::data() const {
  return {shard_.copy.status(), shard_.slot_marks.open(), shard_.copy_sets.copies(),
          shard_.data_guard.active(), shard_.data_guard.steps_down()};
}

void BareNode::Describe(Header& header) const {
  header.leaves_shard = shard_.copy_exit.Asks(now_);
  header.progress_unknown = !shard_.copy.reported();
  header.data_missing = shard_.data_guard.active();
}

void BareNode::Complete(Header& header, const std::optional<NodeId>& peer) const {
  header.progress = shard_.copy.progress();
  // The flag is set even while a save hangs, or the successors would give up their election.
  if (shard_.data_guard.steps_down()) header.data_missing = true;
  header.writes_paused = shard_.handover.Paused(shard_.copy.status());
  const bool leaves = peer && table_.Find(*peer) != nullptr && table_.facts(*peer).leaves_shard;
  header.left_out = leaves && shard_.copy_sets.LeftOut(*peer);
}

void BareNode::OnNewRole(bool data_kept, SlotMigrationChanged::Cause cause) {
  // The host's last report about its data concerned the slots of the old role.
  shard_.data_guard.OnNewRole();
  shard_.copy_sets.OnNewRole();
  shard_.copy_exit.OnNewRole();
  effects_.Carry(shard_.slot_marks.OnNewRole(cause));
  shard_.copy.OnNewRole(data_kept);
  if (cause == SlotMigrationChanged::Cause::kPromoted)
    shard_.copy.BeginHistory(self().config_epoch);
}

void BareNode::OnPrimaryFailed() {
  SendProgress(/*final=*/!shard_.copy.Replicates(self().primary));
}

// So a lost request of a handover costs only a tick.
void BareNode::OnCron() { effects_.Carry(shard_.handover.Repeat(shard_.copy.status())); }

bool BareNode::AtRest() const {
  const OpenSlots& open = *shard_.slot_marks.open();
  // A replica that holds up a safe write must be dropped from the in-sync set in time.
  const bool write_waits = shard_.copy.status().safe_write_waits.has_value();
  return !shard_.data_guard.active() && open.HasNoMarks() && !open.plan() && !write_waits &&
         NextDeadline() == Instant::InfiniteFuture();
}

absl::Status BareNode::Depart(Departure kind, absl::Duration at_most) {
  absl::Status status = shard_.handover.CheckMayDepart(kind, HandoverSituation());
  if (status.ok()) effects_.Carry(shard_.handover.Depart(kind, at_most, now_));
  return status;
}

void BareNode::AdvanceDeparture(OwnDeparture::Ties ties) {
  ties.held = ties.held || HasUntoldNews();
  Carry(shard_.handover.AdvancePrimary(HandoverSituation(), std::move(ties)));
}

void BareNode::EndDeparture(absl::Status status) {
  Carry(shard_.handover.EndDeparture(std::move(status)));
}

absl::Status BareNode::CheckCopyMayLeave() {
  const bool needed = departure_.leaving() && !IsPrimary() && !MayDropCopy();
  return needed ? TooFewCopiesWouldBeLeft() : absl::OkStatus();
}

void BareNode::OnReplication(const ReplicationStatus& status) {
  const bool final = shard_.copy.OnReport(status, self().primary, now_);
  parts_.protocol->OnReplicationReported();
  if (final && !IsPrimary()) SendProgress(/*final=*/true);
  effects_.Carry(shard_.handover.OnReplicationReported(shard_.copy.status()));
}

bool BareNode::OnStepDown(const std::optional<std::vector<NodeId>>& successors) {
  if (successors && (!IsPrimary() || !table_.OwnsSlots() || options_.redis_peers)) return false;
  // A successor may be elected without this node's knowledge, so this node's term is over.
  if (shard_.data_guard.OnStepDown(successors)) shard_.copy_sets.OnNewRole();
  return true;
}

Handover::Situation BareNode::HandoverSituation() {
  const bool confirmed = parts_.protocol->Confirmed();
  return {table_,
          View(),
          shard_.copy.status(),
          shard_.copy_sets.copies()->agreed,
          parts_.protocol->AcceptedSet(),
          confirmed,
          now_};
}

// Whether safe writes may depend on the copy of this replica.
bool BareNode::HasSafeCopy() const {
  return options_.safe_writes && shard_.copy.status().copy != 0 && self().term.value != 0 &&
         shard_.copy.progress().synced;
}

// Returns whether this node may drop its data now. If not, the node asks to leave the in-sync set.
bool BareNode::MayDropCopy() {
  const bool led = self().primary && table_.Find(*self().primary) != nullptr;
  if (!HasSafeCopy() || !led) return true;
  if (!shard_.copy_exit.Asks(now_)) parts_.heartbeats.Announce();
  return shard_.copy_exit.MayGo(now_);
}

// Sends this replica's progress to its siblings and the voters, which compare it in elections.
void BareNode::SendProgress(bool final) {
  if (IsPrimary() || !self().primary || !shard_.copy.OnTelling(final)) return;
  const ProgressReport report{*self().primary, final};
  const ClusterView& view = View();
  std::vector<NodeId> receivers = view.voters();
  for (const NodeView* node : view.shard_nodes()) {
    const bool sibling = node->role == Role::kReplica && node->shard == self().shard;
    if (sibling && !view.IsVoter(node->id)) receivers.push_back(node->id);
  }
  std::ranges::sort(receivers);
  for (const NodeId& id : receivers) {
    if (id != table_.self_id() && id != *self().primary) parts_.outbox.SendTo(id, report);
  }
}

// Only a primary moves slots, guards its data, or pauses for its successor.
void BareNode::CheckInvariants() const {
  if (IsPrimary()) return;
  CLUSTERKIT_CHECK(shard_.slot_marks.open()->HasNoMarks() && !shard_.slot_marks.open()->plan());
  CLUSTERKIT_CHECK(!shard_.data_guard.active() && !shard_.handover.pausing());
}

}  // namespace clusterkit
