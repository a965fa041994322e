// A primary while it leads: it executes requests, feeds its followers, and advances the commit
// index.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "health/lag_meter.h"
#include "service/context.h"
#include "service/replication/copy_sender.h"
#include "service/replication/copy_trust.h"
#include "service/replication/initial_load.h"
#include "service/replication/leader_grants.h"
#include "service/replication/leader_notices.h"
#include "service/replication/peer_links.h"
#include "service/replication/wake_ups.h"
#include "service/requests/replies.h"
#include "service/requests/request.h"
#include "service/requests/waiters.h"
#include "service/splits/slot_moves.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// The log entries that a leader has written, and that are not committed yet.
//
// Each shard may use a part of its log for entries that the in-sync copies lack, and more while the
// other shards do not. Longer queues would make commits so slow that copies seem to stand still.
//
// Thread-compatible.
class WriteWindow {
 public:
  // Both outlive this.
  WriteWindow(const ServiceContext& context, ShardCopy& copy) : context_(context), copy_(copy) {}
  WriteWindow(const WriteWindow&) = delete;
  WriteWindow& operator=(const WriteWindow&) = delete;
  ~WriteWindow() { Release(UINT64_MAX); }

  // Only a leader that waits for other copies has a limit.
  void Limit(bool limited) { limited_ = limited; }
  bool HasRoom() const {
    if (!limited_) return true;
    const size_t unsent = UnsentWeight();
    return sent_weight_ + unsent <= copy_.log().max_bytes() / 8 ||
           context_.process().uncommitted_bytes + unsent <= context_.options().max_log_bytes / 32;
  }
  void OnWritten(size_t bytes) {
    ++unsent_entries_;
    unsent_bytes_ += bytes;
  }
  // All entries were sent. `awaited`: they count until Release().
  void OnSent(bool awaited) {
    if (awaited && unsent_entries_ > 0) {
      const size_t weight = UnsentWeight();
      context_.process().uncommitted_bytes += weight;
      sent_.emplace_back(copy_.log().end().offset, weight);
      sent_weight_ += weight;
    }
    unsent_entries_ = unsent_bytes_ = 0;
  }
  void Release(uint64_t offset) {
    for (; !sent_.empty() && sent_.front().first <= offset; sent_.pop_front()) {
      sent_weight_ -= sent_.front().second;
      context_.process().uncommitted_bytes -= sent_.front().second;
    }
    CLUSTERKIT_CHECK(sent_.empty() == (sent_weight_ == 0));
  }
  // The end of the oldest batch. Zero: there is none.
  uint64_t oldest() const { return sent_.empty() ? 0 : sent_.front().first; }

 private:
  size_t UnsentWeight() const {
    return unsent_bytes_ + unsent_entries_ * (copy_.disk().on_disk() ? MachineCalls::kWeightOfChange
                                                                     : sizeof(Record));
  }

  const ServiceContext& context_;
  ShardCopy& copy_;
  size_t unsent_entries_ = 0, unsent_bytes_ = 0;
  std::deque<std::pair<uint64_t, size_t>> sent_;  // The last offset and the weight of each batch.
  size_t sent_weight_ = 0;
  bool limited_ = false;
};

// The time that a leader gives to its log entries.
//
// Thread-compatible.
class EntryClock {
 public:
  // All arguments outlive this.
  EntryClock(const ServiceContext& context, const ShardCopy& copy, LeaderNotices& notices)
      : context_(context), copy_(copy), notices_(notices) {}

  // Of the next entry, in microseconds. Zero: entries have no time.
  uint64_t Time(const ShardAssignment& assigned, Instant now);
  // Whether entries have to wait for the clock of a peer.
  bool AwaitsClocks(const ShardAssignment& assigned) const;

 private:
  const ServiceContext& context_;
  const ShardCopy& copy_;
  LeaderNotices& notices_;
  // A mark of time that is ahead of the clock, and when this leader found it so.
  std::optional<std::pair<absl::Time, Instant>> ahead_;
};

class Leader {
 public:
  // All references must outlive this object. `copy` has written the first entry of `term`.
  Leader(ServiceContext& context, PeerLinks& links, Replies& replies, ShardCopy& copy,
         CopyTrust& trust, Epoch term);

  ~Leader() { copy_.log().Retain(UINT64_MAX); }

  // Returns false if the request has to wait. `paused`: no entry may be written. `now` is not
  // before the request came.
  bool Execute(Request& request, const ShardAssignment& assigned, bool paused, Instant now);
  void OnConfirm(LinkId link, const ConfirmMessage& confirm);
  // Whether neither the disk nor the followers are so far behind that writes have to wait.
  bool HasRoom() const;
  // Keeps reads from waiting for a silent replica. Call it regularly, unless writes pause.
  void WatchRounds(const ShardAssignment& assigned);
  // Finds the slots that are to be woken. Call it regularly.
  void Tick(const ShardAssignment& assigned);
  // Goes on for one turn with the entries that no client asks for: wake-ups and initial data.
  void Work(const ShardAssignment& assigned, const TimeSlice& slice);
  bool HasWork() const {
    return (wakes_.has_queued() && wakes_.MayGoOn(commit_index_)) || load_.HasWork();
  }
  // All replicas have confirmed all that was sent, and no entry or read waits for its time.
  bool IsIdle() const {
    return commit_index_ == copy_.log().end().offset && sender_.IsIdle() && wakes_.empty() &&
           waiters_.empty();
  }
  // Runs the queries of waiting reads whose slots have changed, for one turn.
  void ReviewWaiters(const ShardAssignment& assigned);
  // The entry that must be committed before a read, a move or the initial load goes on.
  std::optional<uint64_t> awaited() const;
  // Commits what all in-sync replicas have, and answers. True if the commit index has advanced.
  bool AdvanceCommitIndex(const ShardAssignment& assigned);
  uint64_t commit_index() const { return commit_index_; }
  // The state machine was slow to apply an entry here, so the followers get as long for it.
  bool in_grace() const { return ticked_at_ < grace_.until; }
  // Sends the messages that the sender has queued for the followers.
  void SendRecords();
  // Closes the links, and fails the answers that wait.
  void Stop();

  Waiters& waiters() { return waiters_; }
  const Waiters& waiters() const { return waiters_; }
  CopySender& sender() { return sender_; }
  const CopySender& sender() const { return sender_; }
  SlotMoves& moves() { return moves_; }
  const SlotMoves& moves() const { return moves_; }
  LeaderGrants& grants() { return grants_; }
  const LeaderGrants& grants() const { return grants_; }

 private:
  // See in_grace().
  struct GracePeriod {
    Instant until = Instant::InfinitePast();
    uint64_t log_end = 0;  // No further period begins before this entry is committed.
  };
  // The rounds of messages by which the followers confirm that this node still leads.
  struct ReadRounds {
    uint64_t confirmed = 0;
    uint64_t awaited_at_tick = 0;  // The oldest answer waited for this round at the last tick.
    int slow_ticks = 0;            // That round has lasted for so many ticks.
    uint64_t held_up = 0;          // The entry by which a slow round makes a replica lag.
    uint64_t given_up = 0;         // Reads go by lease until enough replicas answer this round.
    Instant led_at;                // The last time at which this node is known to have led.
    std::optional<std::pair<uint64_t, AgeProof>> asked;  // A round, and what it will prove.
  };

  bool TakesWrites(SlotId slot) const { return HasRoom() && !sender_.Holds(slot); }
  ptrdiff_t ExpectedFollowers(const ShardAssignment& assigned) const;
  // After a pause of this node, the followers have not had their time to answer yet.
  bool AwaitsNews(Instant now) const {
    return context_.process().running.HasJustWoken(now) || in_grace();
  }
  // Fewer copies have space than a safe write needs.
  bool LacksSpace(const ShardAssignment& assigned, Instant now) const;
  void WatchLag(const ShardAssignment& assigned, const std::vector<ConfirmedCopy>& confirmed);
  void Wake(SlotId slot, uint64_t time, const ShardAssignment& assigned);

  // --- Writes and answers ------------------------------------------------------------------------
  // Answers the request, and returns true, unless it is a write that is to be executed.
  bool AnswersRepeat(Request& request, uint64_t time);
  // The same for a request whose call has harmed a node before.
  bool Refuses(Request& request);
  void Write(Request& request, const ShardAssignment& assigned, uint64_t time);
  // The state machine has failed the last entry.
  void OnFailed(SlotId slot, const char* call, const absl::Status& error, bool changes,
                const ShardAssignment& assigned);
  void Answer(Request& request, absl::StatusOr<std::string> answer, uint64_t round = 0);

  // --- Reads -------------------------------------------------------------------------------------
  bool Read(Request& request, const ShardAssignment& assigned, bool may_write, uint64_t time,
            Instant began);
  // `first` is the answer of the request's own slot.
  std::string ReadPage(const Request& request, std::string first, const ShardAssignment& assigned,
                       uint64_t time, Instant began);
  // Asks from time to time whether this node still leads, and notes the answer in CopyTrust::age.
  void AskIfLeading(Instant now);
  void NoteIfLeading(const ShardAssignment& assigned);
  // False in an outage, in which a read that waits would not hear of a change.
  bool HasLedLately(Instant now) const { return now - rounds_.led_at <= context_.silence(); }
  void WatchWaiters(const ShardAssignment& assigned, Instant now);
  bool Serves(SlotId slot, const ShardAssignment& assigned) const {
    return assigned.slots.Contains(slot) && copy_.ledger().Serves(slot);
  }
  void AnswerRead(Request& request, absl::StatusOr<std::string> answer,
                  const ShardAssignment& assigned, Instant began);

  ServiceContext& context_;
  PeerLinks& links_;
  Replies& replies_;
  ShardCopy& copy_;
  CopyTrust& trust_;
  CopySender sender_;
  SlotMoves moves_;
  LeaderGrants grants_{context_, copy_.ledger()};
  InitialLoad load_{context_, copy_};
  LeaderNotices notices_{context_, copy_};
  EntryClock clock_{context_, copy_, notices_};
  WakeUps wakes_{copy_, notices_};
  WriteWindow window_{context_, copy_};
  Waiters waiters_{replies_};
  health::LagMeter lag_;
  uint64_t commit_index_ = 0;
  bool can_commit_ = false;  // Now or soon. Without an in-sync set, no entry waits for a commit.
  const Instant began_ = context_.Now();
  Instant ticked_at_ = began_;
  GracePeriod grace_;
  ReadRounds rounds_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_H_
