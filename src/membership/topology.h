// The nodes, slots and epochs that this node knows, and the views made from them.

#ifndef CLUSTERKIT_MEMBERSHIP_TOPOLOGY_H_
#define CLUSTERKIT_MEMBERSHIP_TOPOLOGY_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "clusterkit/cluster_view.h"
#include "membership/current_epoch.h"
#include "membership/node_table.h"
#include "membership/serving.h"

namespace clusterkit {

class Job;

class Topology {
 public:
  // The references must outlive this object.
  Topology(KnownNode self, const Options& options, const Serving& serving,
           const std::unique_ptr<Job>& job)
      : options_(options), serving_(serving), job_(job), table_(std::move(self)) {}

  NodeTable& table() { return table_; }
  const NodeTable& table() const { return table_; }
  CurrentEpoch& epoch() { return epoch_; }
  const CurrentEpoch& epoch() const { return epoch_; }
  // Null: no metadata. REQUIRES: the table has the voters.
  void ShowMetadata(std::shared_ptr<const RecordStatus> record) { record_ = std::move(record); }
  const std::shared_ptr<const RecordStatus>& record() const { return record_; }

  // The current view, for decisions. It is built anew if anything that it shows has changed.
  const std::shared_ptr<const ClusterView>& View();
  // The view as it was built last, or null.
  const std::shared_ptr<const ClusterView>& last_view() const { return view_; }
  // Returns the view for the next batch, or null if the host already has that view.
  std::shared_ptr<const ClusterView> Publish();
  const ClusterView& published() const { return *published_; }

  std::optional<NodeId> ShardHead() const;  // This node as a primary, else its primary.
  Epoch ShownConfigEpoch() const;           // A replica shows that of its primary.
  Epoch GreatestEpoch() const;
  bool OwnEpochIsUniqueMaximum() const;

 private:
  const Options& options_;
  const Serving& serving_;
  const std::unique_ptr<Job>& job_;
  NodeTable table_;
  CurrentEpoch epoch_;
  std::shared_ptr<const RecordStatus> record_;
  uint64_t version_ = 0;
  const ServeLease* lease_ = nullptr;  // Of `view_`.
  std::shared_ptr<const ClusterView> view_, published_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_TOPOLOGY_H_
