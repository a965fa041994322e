#include "node/group_node.h"

#include <algorithm>
#include <optional>

#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "metadata/participant.h"
#include "metadata/store.h"

namespace clusterkit {

namespace metadata {
namespace {

class GroupParticipant final : public Participant {
 public:
  GroupParticipant(const Parts& parts, const ParticipantContext& context,
                   const std::shared_ptr<const OwnerReport>& report)
      : Participant(parts, context), report_(report) {}

  // The view hides released slots before the controller hears of them: see OwnerReport.
  SlotSet SlotsToShow(const ShardDescriptor& shard) const override {
    if (resigned_term_ == shard.term) return {};
    SlotSet slots = shard.slots;
    if (shard.revocation && shard.revocation->at == released_.at) slots.Remove(released_.slots);
    return slots;
  }

  bool TakeSlotChanges() override {
    if (report_ == nullptr) return false;
    if (released_ == report_->released_slots && resigned_term_ == report_->resigned_term)
      return false;
    released_ = report_->released_slots;
    resigned_term_ = report_->resigned_term;
    return true;
  }

  void Assume(SlotsRebound rebound, const SlotSet& lost) override {
    if (!lost.Empty()) {
      serving_.OnSlotsLost();
      heartbeats_.Announce();
    }
    Participant::Assume(std::move(rebound), lost);
  }

  void Describe(Report& report) const override { report.owner = report_; }

  Needs NeedsBeforeDeparture() override {
    Needs needs{.membership = HasSlots(table_.self_id())};
    needs.peers = report_ != nullptr && report_->lingers;
    needs.ties.held = needs.membership || VoteIsNeeded();
    if (table_.OwnsSlots())
      needs.ties.obstacle = absl::DeadlineExceededError("the slots were not released in time");
    return needs;
  }

 private:
  bool HasSlots(const NodeId& member) const {
    return !metadata_.content().ShardOf(member)->slots.Empty();
  }

  bool VoteIsNeeded() const;

  const std::shared_ptr<const OwnerReport>& report_;
  Revocation released_;
  std::optional<Epoch> resigned_term_;
};

// Members that stop together need their leases, and so the voters, until all have finished their
// work.
bool GroupParticipant::VoteIsNeeded() const {
  const auto still_works = [this](const Member& member) {
    return member.id != metadata_.id() && HasSlots(member.id.node) &&
           metadata_.Reaches(member.id) && metadata_.ReportOf(member.id.node)->departs;
  };
  return metadata_.newest().HasVoter(metadata_.id()) &&
         std::ranges::any_of(metadata_.content().members, still_works);
}

}  // namespace
}  // namespace metadata

std::unique_ptr<metadata::Participant> GroupNode::Participate(
    const metadata::ParticipantContext& context) {
  return std::make_unique<metadata::GroupParticipant>(parts_, context, report_);
}

absl::Status GroupNode::Depart(Departure kind, absl::Duration at_most) {
  if (kind == Departure::kHandOver)
    return absl::FailedPreconditionError("a member of a group keeps its share until it stops");
  effects_.Carry(departure_.Begin(kind, at_most, now_));
  return absl::OkStatus();
}

}  // namespace clusterkit
