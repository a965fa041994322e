// The job of a member of a group.

#ifndef CLUSTERKIT_NODE_GROUP_NODE_H_
#define CLUSTERKIT_NODE_GROUP_NODE_H_

#include <memory>
#include <utility>

#include "membership/job.h"
#include "metadata/owner_report.h"

namespace clusterkit {

// The member owns the slots of one shard, which has no data and no other copy. GroupMember, in
// group/, turns them into grants, and reports here what its program holds and has released.
class GroupNode final : public Job {
 public:
  explicit GroupNode(const Parts& parts) : Job(parts), parts_(parts) {}

  void OnReport(std::shared_ptr<const metadata::OwnerReport> report) {
    report_ = std::move(report);
  }

  std::unique_ptr<metadata::Participant> Participate(
      const metadata::ParticipantContext& context) override;
  // The node has given its group up, whose terms could be taken for those of the next.
  void OnNewRole(bool /*data_kept*/, SlotMigrationChanged::Cause /*cause*/) override {
    report_ = nullptr;
  }
  absl::Status Depart(Departure kind, absl::Duration at_most) override;

 private:
  const Parts& parts_;
  std::shared_ptr<const metadata::OwnerReport> report_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_GROUP_NODE_H_
