#include "node/service_node.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "membership/effect_runner.h"
#include "metadata/participant.h"
#include "metadata/store.h"

namespace clusterkit {

namespace metadata {
namespace {

class ServiceParticipant final : public Participant {
 public:
  ServiceParticipant(const Parts& parts, const ParticipantContext& context,
                     const std::shared_ptr<const HostReport>& report)
      : Participant(parts, context), report_(report) {}

  SlotSet SlotsToShow(const ShardDescriptor& shard) const override { return shard.slots; }

  void Describe(Report& report) const override { report.hosting = report_; }

  Needs NeedsBeforeDeparture() override {
    const std::vector<ShardId> shards = metadata_.index().HostedBy(table_.self_id());
    Needs needs{.membership = !shards.empty() || table_.OwnsSlots()};
    needs.ties.held = std::ranges::any_of(
        shards, [this](const ShardId& id) { return MayHandOver(*metadata_.content().Find(id)); });
    if (departure_.leaving() && needs.membership) needs.ties.obstacle = TooFewCopiesWouldBeLeft();
    return needs;
  }

  absl::Status Execute(const Command& command) override {
    if (std::holds_alternative<command::Reset>(command)) return absl::OkStatus();
    return Participant::Execute(command);
  }

 private:
  // A copy that is not in sync yet counts too, because this node may have the only complete copy,
  // and its disk may not come back.
  bool MayHandOver(const ShardDescriptor& shard) const {
    if (shard.primary != table_.self_id() || shard.in_sync.open()) return false;
    const Content& content = metadata_.content();
    return std::ranges::any_of(content.ReplicasOf(shard.id), [&](const Replica& other) {
      const Report* report = metadata_.ReportOf(other.id.node);
      return report != nullptr && !report->departs && metadata_.Reaches(report->id) &&
             (shard.in_sync.AdmitsCopyAt(other.id.node) ||
              (other.filling && !other.leaving && content.HasData(shard)));
    });
  }

  const std::shared_ptr<const HostReport>& report_;
};

}  // namespace
}  // namespace metadata

ServiceNode::ServiceNode(const Parts& parts) : Job(parts), parts_(parts) {
  serving_.LeaveLeasesToReplicas();
}

std::unique_ptr<metadata::Participant> ServiceNode::Participate(
    const metadata::ParticipantContext& context) {
  return std::make_unique<metadata::ServiceParticipant>(parts_, context, report_);
}

absl::Status ServiceNode::Depart(Departure kind, absl::Duration at_most) {
  if (kind == Departure::kHandOver) {
    return absl::FailedPreconditionError(
        "the node of a service hands its primaries over by Stop, or by Service::YieldPrimaries");
  }
  effects_.Carry(departure_.Begin(kind, at_most, now_));
  return absl::OkStatus();
}

}  // namespace clusterkit
