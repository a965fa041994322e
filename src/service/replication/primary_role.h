// PrimaryRole decides whether a primary is fit to lead, and accepts its followers.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_PRIMARY_ROLE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_PRIMARY_ROLE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/types.h"
#include "health/commit_watch.h"
#include "service/replication/copy_trust.h"
#include "service/replication/leader.h"
#include "service/replication/message.h"
#include "service/storage/record.h"
#include "view/members.h"

namespace clusterkit {

// Whether a copy that has restarted, and won an election, may lead with the data that it has.
//
// The voters know an in-sync replica by its number, and a disk that goes back in time keeps that
// number. So the winner compares positions with the other nodes of its shard before it writes
// anything, and the copy that has come furthest leads. A first entry of the new term would make
// any copy look furthest.
//
// An in-sync replica supports the winner if it has come no further. If a majority of the in-sync
// set are supporters, one of them has not gone back, so the winner has all committed
// entries.
//
// Thread-compatible. Model: verification/restart.pml.
class RestartCheck {
 public:
  // A node of the shard has asked to follow this one.
  void OnFollow(const FollowMessage& follow);
  bool Heard(const NodeId& node) const { return told_.contains(node); }

  struct Situation {
    const ShardMembers& members;
    const CopySet& in_sync;  // As the voters held it.
    Position own;            // The end of the log here.
    bool waited = false;     // The other nodes have had their time to tell.
    // This copy has given way before. It is elected again if the further copy makes no progress.
    bool yielded = false;
  };
  struct Decision {
    enum class Kind : uint8_t {
      kLead,
      kWait,
      kBehind,   // Another copy has come further, perhaps only by uncommitted entries.
      kDamaged,  // Another copy knows a committed entry that this one lacks.
    } kind = Kind::kWait;
    std::vector<NodeId> successors = {};  // With kBehind and kDamaged.
    Position furthest = {};               // Likewise.
  };
  Decision Judge(const Situation& situation) const;

 private:
  struct Told {
    std::optional<Position> end;  // Empty: the node has no complete data.
    Position committed;
    uint64_t copy = 0;
  };

  std::map<NodeId, Told> told_;
};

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
  bool DropsIncompleteData(const ShardAssignment& assigned);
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
