// The role of one hosted replica, and what the replica asks of the controller.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_REPLICA_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_REPLICA_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/voter_sets.h"
#include "engine/hosted/hosting.h"
#include "engine/hosted/progress_watch.h"
#include "engine/shard/copy_sets.h"

namespace clusterkit::record {

// Gives the replica's data plane what a Node gives a process with one shard: events, and a view in
// which the only nodes are the replicas of the shard, of its parent, and of its children.
//
// Thread-compatible. Call Advance() after the inputs, and from time to time.
class HostedReplica {
 public:
  // `options` outlives this. REQUIRES: the record in `host` has a replica of `shard` at that node.
  HostedReplica(const Options& options, const ShardId& shard,
                std::shared_ptr<const ClusterView> host);

  // REQUIRES: as above.
  void OnView(std::shared_ptr<const ClusterView> host);
  void OnReplication(const ReplicationStatus& status) { status_ = status; }
  // See Node::StepDown. Empty: Node::CancelStepDown.
  void OnStepDown(std::optional<std::vector<NodeId>> successors);
  void OnSize(uint64_t bytes);
  // See ProgressWatch::Judge.
  ProgressWatch::Obstacle OnWork(const ProgressWatch::Work& work, Instant now);
  // See Node::FinishImport.
  void OnTaken(const SlotSet& slots);

  // Returns the events for the data plane.
  std::vector<Event> Advance(Instant now);

  const std::shared_ptr<const ClusterView>& view() const { return view_; }
  const ReplicaReport& report() const { return report_; }

 private:
  struct HandOver {
    NodeId to;
    Instant until;
    // Once given, the consent may reach the controller at any time, until the term is over.
    std::optional<ElectWish> consent = {};
    bool failed = false;
  };

  const Hosting& hosting() const { return *host_->record()->hosting; }
  const Content& content() const { return *hosting().version->content; }
  const Row& row() const { return *content().Find(shard_); }
  bool leads() const { return row().primary == id_; }
  bool MissesData() const;
  void FollowRow(std::vector<Event>& events);
  void AdvanceHandOver(Instant now, std::vector<Event>& events);
  void EndHandOver(std::vector<Event>& events);
  void UpdateReport(bool stands);
  void UpdateView();
  ClusterView::Nodes Nodes(const std::vector<const Row*>& rows) const;
  std::shared_ptr<const OpenSlots> Marks();

  const Options& options_;
  const ShardId shard_;
  const NodeId id_;
  std::shared_ptr<const ClusterView> host_;
  bool host_changed_ = true;
  ReplicationStatus status_;
  std::optional<std::vector<NodeId>> successors_;
  NodeId primary_;  // As the events have told, with:
  Epoch term_;
  CopySets sets_{options_};
  ProgressWatch progress_{options_};
  const VoterSets no_voters_;
  std::optional<HandOver> hand_over_;
  uint64_t pauses_ = 0;
  ReplicaReport report_;
  std::shared_ptr<const SlotMap> slots_;
  std::vector<std::pair<NodeId, SlotSet>> marked_;  // What `marks_` was made of.
  std::shared_ptr<const OpenSlots> marks_;
  std::shared_ptr<const ClusterView> view_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_REPLICA_H_
