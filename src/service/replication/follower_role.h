// FollowerRole keeps a follower's link to the leader, and confirms the entries that arrive.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_ROLE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_ROLE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "service/context.h"
#include "service/replication/copy_receiver.h"
#include "service/replication/copy_trust.h"
#include "service/replication/peer_links.h"
#include "service/requests/replies.h"
#include "service/requests/request.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// Reads with a `max_age`, which any copy answers whose data is young enough.
//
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

class FollowerRole {
 public:
  struct EarlyFollower {
    FollowMessage follow;
    Instant since;
  };
  using EarlyFollowers = std::map<LinkId, EarlyFollower>;

  // All arguments must outlive this object.
  FollowerRole(ServiceContext& context, PeerLinks& links, ReplicaReads& reads, ShardCopy& copy,
               CopyTrust& trust)
      : context_(context),
        links_(links),
        copy_(copy),
        trust_(trust),
        reads_(reads),
        last_io_(context.Now()) {}

  // Dials the leader, or gives up a link that is of no use.
  void Advance(const ShardAssignment& assigned);
  // Carries out what the leader has sent, until the turn is over.
  void Work(const TimeSlice& slice);
  // Does ahead of the next Work() the part of it that changes nothing but the copy.
  void TakeIn(const TimeSlice& slice);
  bool HasWork() const { return upstream_ && (upstream_->taken || upstream_->receiver.HasWork()); }
  void Tick();
  void ConfirmIfDue() {
    if (confirm_due_) Confirm();
  }
  void Confirm();
  // The leader has begun to feed this follower.
  bool linked() const { return upstream_ && upstream_->receiver.begun(); }
  bool IsIdle() const {
    return linked() && !confirm_due_ && !upstream_->receiver.behind() && !reads_.probes() &&
           early_.empty();
  }
  ReplicaReads& reads() { return reads_; }
  void OnNewPrimary() { last_io_ = context_.Now(); }
  void HangUp() {
    if (upstream_) links_.HangUp(upstream_->link);
  }
  // Ends the link, and drops what has come on it.
  void Abandon() {
    reads_.Reset();
    if (upstream_) links_.Close(std::exchange(upstream_, std::nullopt)->link);
  }

  bool Owns(LinkId link) const { return upstream_ && upstream_->link == link; }
  // These three are for the link that the follower owns.
  void OnLinkUp();
  void OnLinkDown();
  void OnMessage(CopyMessage message, size_t bytes);

  // Another replica may hear of this one's election first. A refusal would make that replica pause
  // while writes wait for it, so its request is kept for a tick. Returns false if it is not kept.
  bool KeepEarlyFollower(LinkId link, const FollowMessage& follow);
  void ForgetEarlyFollower(LinkId link) { early_.erase(link); }
  EarlyFollowers TakeEarlyFollowers() { return std::exchange(early_, {}); }

  void Describe(ReplicationStatus& status) const;

 private:
  struct Upstream {
    LinkId link;
    NodeId leader;
    Endpoint address;
    CopyReceiver receiver;
    Instant dialled;  // Stamps count from here, so that no echo is one of another process.
    std::optional<absl::Status> taken = std::nullopt;  // By TakeIn(), for Work().
    uint64_t inquiry = 0, dissent = 0;                 // See ConfirmMessage.
    uint64_t copies = 0;                               // See RecordsMessage.
    bool outvoted = false;                             // See RecordsMessage.
  };

  void NoteComparison();
  bool GivesDataUp();  // Because most copies have differed from this one.

  ServiceContext& context_;
  PeerLinks& links_;
  ShardCopy& copy_;
  CopyTrust& trust_;
  ReplicaReads& reads_;

  std::optional<Upstream> upstream_;
  EarlyFollowers early_;
  std::optional<NodeId> tried_;
  Instant last_io_, last_try_ = Instant::InfinitePast();
  Epoch confirmed_term_;
  bool confirm_due_ = false, time_due_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_ROLE_H_
