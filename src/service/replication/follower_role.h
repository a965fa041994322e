// FollowerRole keeps a follower's link to the leader, and confirms the entries that arrive.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_ROLE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_FOLLOWER_ROLE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "service/copy/shard_copy.h"
#include "service/replication/copy_receiver.h"
#include "service/replication/copy_trust.h"
#include "service/replication/peer_links.h"
#include "service/replication/replica_reads.h"

namespace clusterkit {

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
  void Work(const Turn& turn);
  // Does ahead of the next Work() the part of it that changes nothing but the copy.
  void TakeIn(const Turn& turn);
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
