// Reads with a `max_age`, which any copy answers whose data is young enough.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_REPLICA_READS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_REPLICA_READS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "service/context.h"
#include "service/copy/shard_copy.h"
#include "service/replication/copy_trust.h"
#include "service/requests/replies.h"
#include "service/requests/request.h"

namespace clusterkit {

// A copy needs no other node to answer, because CopyTrust::age tells how old its data is. A leader
// renews that proof by its rounds, and a follower by probes, as by Raft's ReadIndex. The leader
// answers a probe when all that it had at the probe's arrival is committed, and it has shown that
// it still led then. The follower thus has every write that was acknowledged before it sent the
// probe, and needs no clock but its own.
//
// At a follower, a read that cannot be answered at once waits for one probe, and otherwise goes to
// the leader.
//
// Thread-compatible.
class ReplicaReads {
 public:
  // All arguments must outlive this object.
  ReplicaReads(ServiceContext& context, Replies& replies, ShardCopy& copy, CopyTrust& trust)
      : context_(context), replies_(replies), copy_(copy), trust_(trust) {}

  // Returns false, and leaves the request as it is, if only a leader can answer. `linked`: this is
  // a follower whose leader can be probed.
  bool Take(Request& request, bool linked, Instant now);

  // The rest is for a follower.
  bool probes() const { return wants_probe_ || asked_; }
  bool wants_probe() const { return wants_probe_ && !asked_; }
  // The number for the next confirmation, which is sent at once. Zero: no probe is wanted.
  uint64_t BeginProbe();
  // See CopyReceiver::proven().
  void OnProgress(uint64_t proven);
  // While the link to the leader is up.
  void Tick();
  // The link to the leader has ended, so the open probe gets no answer.
  void Reset();

 private:
  struct Probe {
    uint64_t number = 0;
    AgeProof proves;
  };

  bool IsSound() const;
  bool IsLate(Instant now) const;
  absl::Duration AgeAt(Instant now) const;
  bool TryAnswer(Request& request, Instant now);
  void Redirect(Request& request);
  void RedirectAll();

  ServiceContext& context_;
  Replies& replies_;
  ShardCopy& copy_;
  CopyTrust& trust_;
  std::optional<Probe> asked_;
  uint64_t probes_ = 0;
  bool wants_probe_ = false;
  std::vector<Request> held_;
  size_t held_bytes_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_REPLICA_READS_H_
