// A primary while it leads: it executes requests, feeds its followers, and advances the commit
// index.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/copy/shard_copy.h"
#include "service/moves/slot_moves.h"
#include "service/replication/copy_feed.h"
#include "service/replication/copy_trust.h"
#include "service/replication/initial_load.h"
#include "service/replication/peer_links.h"
#include "service/replication/wake_schedule.h"
#include "service/requests/replies.h"
#include "service/requests/request.h"

namespace clusterkit {

class Leader {
 public:
  // All references must outlive this object. `copy` has written the first record of `term`.
  Leader(ServiceContext& context, PeerLinks& links, Replies& replies, ShardCopy& copy,
         CopyTrust& trust, Epoch term);

  ~Leader() {
    copy_.log().Retain(UINT64_MAX);
    context_.process().uncommitted_bytes -= uncommitted_bytes_;
  }

  // Returns false if the request has to wait. `paused`: no record may be written. `now` is not
  // before the request came.
  bool Execute(Request& request, const ShardAssignment& assigned, bool paused, Instant now);
  void OnConfirm(LinkId link, const ConfirmMessage& confirm);
  // Whether neither the disk nor the followers are so far behind that writes have to wait.
  bool HasRoom() const;
  // Keeps reads from waiting for a silent replica. Call it regularly, unless writes pause.
  void WatchRounds(const ShardAssignment& assigned);
  // Finds the slots that are to be woken. Call it regularly.
  void Tick(const ShardAssignment& assigned);
  // Goes on for one turn with the records that no client asks for: wake-ups and initial data.
  void Work(const ShardAssignment& assigned, const Turn& turn);
  bool HasWork() const { return (!to_wake_.empty() && woken_ <= commit_index_) || load_.HasWork(); }
  // Whether records may have a header, which nodes of release 0.1 cannot read.
  bool WritesHeaders(const ShardAssignment& assigned) const;
  // The record that must be committed before a read, a move or the initial load goes on.
  std::optional<uint64_t> awaited() const;
  // Commits what all in-sync replicas have, and answers. True if the commit index has advanced.
  bool AdvanceCommitIndex(const ShardAssignment& assigned);
  uint64_t commit_index() const { return commit_index_; }
  // A call has held this node, and the followers get as long for the same call.
  bool patient() const { return ticked_at_ < patient_until_; }
  // Sends the messages that the feed has queued for the followers.
  void SendRecords();
  // Sends the writes so far, if they are enough to be worth messages of their own.
  void SendEarly();
  // Closes the links, and fails the answers that wait.
  void Stop();

  CopyFeed& feed() { return feed_; }
  const CopyFeed& feed() const { return feed_; }
  SlotMoves& moves() { return moves_; }
  const SlotMoves& moves() const { return moves_; }

 private:
  bool TakesWrites(SlotId slot) const { return HasRoom() && !feed_.Holds(slot); }
  // The time of the next record. Zero: records have none.
  uint64_t Time(const ShardAssignment& assigned, Instant now);
  bool AwaitsClocks(const ShardAssignment& assigned) const;
  bool ExpectsFollower(const ShardAssignment& assigned) const;
  bool IsDue(SlotId slot, uint64_t time);
  void Wake(SlotId slot, uint64_t time, const ShardAssignment& assigned);
  void Rest(SlotId slot, uint64_t time);
  void QueueWake(SlotId slot);
  void CountRecord(size_t bytes);
  // On disk, a record takes as long as 2 KiB of data do.
  size_t UnsentWeight() const {
    return unsent_bytes_ + unsent_records_ * (copy_.disk().on_disk() ? 2048 : sizeof(Record));
  }
  void Note(SlotId slot, const char* call, const absl::Status& error);
  void Remark(Instant now);

  // leader_requests.cc
  // Answers the request, and returns true, unless it is a write that is to be executed.
  bool AnswersRepeat(Request& request, uint64_t time);
  // The same for a request that would harm the node.
  bool Refuses(Request& request, uint64_t time, Instant now);
  bool Read(Request& request, const ShardAssignment& assigned, bool may_write, Instant began);
  void Write(Request& request, const ShardAssignment& assigned, uint64_t time);
  // The state machine has failed the last record.
  void OnFailed(SlotId slot, const char* call, const absl::Status& error, bool changes,
                const ShardAssignment& assigned);
  static bool IsAlone(const ShardAssignment& assigned);
  void Answer(Request& request, absl::StatusOr<std::string> answer, uint64_t round = 0);
  void AnswerRead(Request& request, absl::StatusOr<std::string> answer,
                  const ShardAssignment& assigned, Instant began);

  ServiceContext& context_;
  PeerLinks& links_;
  Replies& replies_;
  ShardCopy& copy_;
  CopyTrust& trust_;
  CopyFeed feed_;
  SlotMoves moves_;
  InitialLoad load_{context_, copy_};

  WakeSchedule wakes_;
  std::map<SlotId, absl::Time> resting_;  // Until when, after their last failed wake-up.
  std::deque<SlotId> to_wake_;            // Perhaps.
  SlotSet queued_;                        // The same slots.
  // Of slots that are due after a wake-up: the deadline, and since when it has been the same.
  std::map<SlotId, std::pair<absl::Time, Instant>> unfinished_;
  uint64_t commit_index_ = 0;
  size_t unsent_records_ = 0, unsent_bytes_ = 0;  // Of writes, since SendRecords().
  // The weight of the records that were sent and are not committed, by the last offset of each
  // batch.
  std::deque<std::pair<uint64_t, size_t>> uncommitted_;
  size_t uncommitted_bytes_ = 0;
  bool commits_ = false;  // Now or soon. Without an in-sync set, no record waits for a commit.
  bool alone_ = false;
  bool low_on_space_ = false;   // Fewer copies have space than a safe write needs.
  uint64_t woken_ = 0;          // The record of the last wake-up.
  int wakes_for_requests_ = 0;  // Since the last commit.
  const Instant began_ = context_.Now();
  Instant ticked_at_ = began_, patient_until_ = Instant::InfinitePast();
  uint64_t patient_for_ = 0;  // The end of the log when that patience began.
  // A mark of time that is ahead of the clock, and when this leader found it so.
  std::optional<std::pair<absl::Time, Instant>> ahead_;
  absl::Status remark_;        // For the next tick, because requests may run on other threads.
  uint64_t remark_after_ = 0;  // Until this commit, the copy itself may be at fault.
  Instant remarked_at_ = Instant::InfinitePast();
  uint64_t confirmed_round_ = 0;
  uint64_t round_at_tick_ = 0;  // That the oldest answer waited for.
  int slow_ticks_ = 0;          // For which that round has lasted.
  uint64_t held_up_ = 0;        // The record by which a slow round makes a replica lag.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_H_
