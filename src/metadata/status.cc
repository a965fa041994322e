#include "metadata/status.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clusterkit/failure_detector.h"
#include "metadata/bootstrap/arbitration.h"

namespace clusterkit::metadata {
namespace {

std::string NamesOf(const std::vector<NodeId>& nodes) {
  return absl::StrJoin(nodes, ", ", [](std::string* out, const NodeId& id) { *out += id.ToHex(); });
}

std::string Tolerance(const RecordStatus& status) {
  if (status.failures_survived < 0) {
    return absl::StrCat("no majority of the ", status.voters.size(), " voters is within reach");
  }
  return absl::StrCat("the cluster survives the failure of ", status.failures_survived,
                      " more of its ", status.voters.size(), " voters");
}

}  // namespace

void Status::Publish(const std::optional<NodeId>& controller, const SlotSet& exporting,
                     std::shared_ptr<const Hosting> hosting, std::optional<OtherCluster> other) {
  const Version& version = metadata_.applied();
  RecordStatus status{version.cluster, version.content->generation.count, version.stamp.number};
  status.lasting_id = LastingId(version);
  status.controller = controller;
  status.failures_survived = FailuresSurvived(version);
  if (const int next = FailuresSurvived(metadata_.newest()); next < 0)
    status.failures_survived = next;
  status.member = metadata_.admitted();
  status.exporting = exporting;
  status.hosting = std::move(hosting);
  status.other_cluster = std::move(other);
  status.groups_merged = version.content->merge.count;
  status.config_dropped = version.content->merge.config_dropped;
  status.arbiter_trouble = arbitration_.trouble();
  status.min_copies = options_.min_copies;
  // Metadata that names no number lowers nothing.
  if (const uint64_t most = version.content->most_copies; options_.min_copies_rises && most > 0)
    status.min_copies = static_cast<int>(std::min<uint64_t>(options_.min_copies, most));
  // Each quorum of a swap is a majority of the next list, so that list alone can judge failures.
  for (const MemberId& voter : version.voters) {
    if (table_.Find(voter.node) != nullptr && !version.voters.IsOutgoing(voter))
      status.voters.push_back(voter.node);
  }
  if (topology_.record() != nullptr && status == *topology_.record()) return;
  const std::shared_ptr<const RecordStatus> before =
      std::exchange(status_, std::make_shared<const RecordStatus>(std::move(status)));
  topology_.ShowMetadata(status_);
  using Kind = RecordEvent::Kind;
  if (std::exchange(announce_adoption_, false)) {
    telemetry_.Tell({Kind::kAdopted, absl::StrCat("this node follows the metadata of cluster ",
                                                  absl::Hex(version.cluster, absl::kZeroPad16),
                                                  ", generation ", status_->generation)});
  }
  if (before == nullptr || before->voters != status_->voters) {
    detector_.OnVoters(status_->voters);
    telemetry_.Tell({Kind::kVotersChanged, "the voters are " + NamesOf(status_->voters)});
  }
  if (before != nullptr && before->groups_merged < status_->groups_merged) {
    telemetry_.Tell(
        {Kind::kOtherCluster,
         absl::StrCat("a second group has merged into this one, and all tokens are above "
                      "those of both",
                      status_->config_dropped
                          ? "; that group had another configuration, which is dropped"
                          : "")});
  }
  if (before != nullptr && before->failures_survived != status_->failures_survived) {
    const bool fell = status_->failures_survived < before->failures_survived;
    telemetry_.Tell({fell ? Kind::kWeaker : Kind::kSturdier, Tolerance(*status_)});
  }
}

int Status::FailuresSurvived(const Version& version) const {
  const auto counts = [this](const MemberId& id) {
    if (id.node == table_.self_id() || metadata_.ReportOf(id.node) != nullptr)
      return metadata_.Reaches(id);
    // Until a member has spoken, it is taken to have the storage id that the metadata names.
    const KnownNode* node = table_.Find(id.node);
    return node != nullptr && node->health == Health::kOnline;
  };
  return version.voters.Margin(counts);
}

}  // namespace clusterkit::metadata
