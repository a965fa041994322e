// PrimaryRole decides whether a primary is fit to lead, and accepts its followers.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_PRIMARY_ROLE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_PRIMARY_ROLE_H_

#include <map>
#include <optional>
#include <vector>

#include "engine/health/commit_watch.h"
#include "service/replication/copy_trust.h"
#include "service/replication/leader.h"
#include "service/replication/restart_check.h"

namespace clusterkit {

// A primary leads once it has won an election and passed RestartCheck, and until CommitWatch or a
// failed state machine has it step down. CommitWatch runs only after ProgressWatch has reported a
// stall.
class PrimaryRole {
 public:
  // All arguments must outlive this object.
  PrimaryRole(ServiceContext& context, PeerLinks& links, Replies& replies, ShardCopy& copy,
              CopyTrust& trust)
      : context_(context), links_(links), replies_(replies), copy_(copy), trust_(trust) {}

  void OnElected(const Leadership::Election& election);
  // Starts or stops leading as needed, and advances the commit index.
  void Advance(const ShardAssignment& assigned, bool paused);
  void WatchCommits();
  void StopLeading();
  // The node is no primary of this shard any more. This is the last call.
  void End();

  void OnFollow(LinkId link, const FollowMessage& follow);
  void OnLinkDown(LinkId link);

  Leader* leader() { return leader_ ? &*leader_ : nullptr; }
  const Leader* leader() const { return leader_ ? &*leader_ : nullptr; }
  bool ChecksRestart() const;
  // A successor is elected within moments, but a hung disk keeps this node from learning of it.
  bool HasSteppedDown() const {
    return successors_ && context_.Now() - stepped_down_ > context_.node().options().RoundLength();
  }

 private:
  void HeedReplicas();
  bool FitToLead(const ShardAssignment& assigned);
  bool ReportWork(const ShardAssignment& assigned);  // True: the controller hears of progress.
  bool FillsReplicas(const ShardAssignment& assigned) const;
  // An operator has given up writes of this shard.
  bool IsTainted(const ShardAssignment& assigned) const;
  // For an elected copy that is ShardCopy::partial(). True: it must not lead as it is.
  bool DropsPart(const ShardAssignment& assigned);
  // An error: the shard must not begin yet.
  absl::StatusOr<ShardOrigin> Origin(const ShardAssignment& assigned) const;
  // Always returns false, for FitToLead() to pass on.
  bool StepDown(std::vector<NodeId> successors);

  ServiceContext& context_;
  PeerLinks& links_;
  Replies& replies_;
  ShardCopy& copy_;
  CopyTrust& trust_;
  const Instant began_ = context_.Now();

  std::optional<Leadership::Election> election_;  // The last one that this primary has won.
  std::optional<Epoch> won_;  // Its epoch, unless this node has stepped down since.
  Instant since_;             // When this primary won its first election.
  RestartCheck check_;
  health::CommitWatch watch_;
  std::map<LinkId, FollowMessage> followers_;      // They wait until this node leads.
  std::optional<std::vector<NodeId>> successors_;  // While this node steps down.
  Instant stepped_down_;
  bool outvoted_ = false;  // Most copies have differed from this one, since the last election.
  std::optional<uint64_t> hung_at_;  // The offset at which this copy has told that the disk hangs.
  std::optional<Leader> leader_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_PRIMARY_ROLE_H_
