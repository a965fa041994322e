// Status shows the applied metadata in views, and tells the host what has changed.

#ifndef CLUSTERKIT_METADATA_STATUS_H_
#define CLUSTERKIT_METADATA_STATUS_H_

#include <memory>
#include <optional>

#include "clusterkit/record.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class Status : private Part {
 public:
  // `adopts`: the node has not gone by this record before.
  Status(const Parts& parts, const MetadataStore& metadata, bool adopts)
      : Part(parts),
        detector_(parts.detector),
        arbitration_(parts.arbitration),
        metadata_(metadata),
        announce_adoption_(adopts) {}

  // REQUIRES: the table follows the applied version.
  void Publish(const std::optional<NodeId>& controller, const SlotSet& exporting,
               std::shared_ptr<const Hosting> hosting, std::optional<OtherCluster> other);
  bool HasMajority() const { return status_ != nullptr && status_->failures_survived >= 0; }

 private:
  int FailuresSurvived(const Version& version) const;

  FailureDetector& detector_;
  const Arbitration& arbitration_;
  const MetadataStore& metadata_;
  std::shared_ptr<const RecordStatus> status_;
  bool announce_adoption_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_STATUS_H_
