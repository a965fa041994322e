// The reads that a follower answers itself.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_REPLICA_READS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_REPLICA_READS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "service/context.h"
#include "service/copy/shard_copy.h"
#include "service/replication/copy_trust.h"
#include "service/requests/replies.h"
#include "service/requests/request.h"

namespace clusterkit {

// A follower learns the age of its data by a probe, as by Raft's ReadIndex. The leader answers a
// probe when all that it had at the probe's arrival is committed, and it has shown that it still
// led then. The follower thus has every write that was acknowledged before it sent the probe, and
// needs no clock but its own. Probes are sent only while clients read here.
//
// A read that cannot be answered at once waits for one probe, and otherwise goes to the leader.
//
// Thread-compatible.
class ReplicaReads {
 public:
  // All arguments must outlive this object.
  ReplicaReads(ServiceContext& context, Replies& replies, ShardCopy& copy, const CopyTrust& trust)
      : context_(context), replies_(replies), copy_(copy), trust_(trust) {}

  // Returns false, and leaves the request as it is, if only the leader can answer.
  bool Take(Request& request, uint64_t commit_index, Instant now);
  bool wants_probe() const { return wants_probe_ && !asked_; }
  // The number for the next confirmation, which is sent at once. Zero: no probe is wanted.
  uint64_t BeginProbe();
  // See CopyIntake for both numbers.
  void OnProgress(uint64_t proven, uint64_t commit_index);
  void Tick();
  // The link to the leader has ended, and what was proven on it counts no more.
  void Reset();

 private:
  struct Probe {
    uint64_t number = 0;
    Instant sent;
    // A slot that the shard has gained since may lack data here, however young the probe is.
    std::shared_ptr<const ShardAssignment> assigned;
  };

  bool IsSound() const;
  bool IsLate(Instant now) const;
  bool TryAnswer(Request& request, uint64_t commit_index, Instant now);
  void Redirect(Request& request);
  void RedirectAll();

  ServiceContext& context_;
  Replies& replies_;
  ShardCopy& copy_;
  const CopyTrust& trust_;
  std::optional<Probe> asked_, proven_;
  uint64_t probes_ = 0;
  bool wants_probe_ = false;
  std::vector<Request> held_;
  size_t held_bytes_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_REPLICA_READS_H_
