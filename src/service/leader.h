// A primary while it leads: it executes requests, feeds its followers, and advances the commit
// index.

#ifndef CLUSTERKIT_SERVICE_LEADER_H_
#define CLUSTERKIT_SERVICE_LEADER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/copy_feed.h"
#include "service/initial_load.h"
#include "service/owned_slots.h"
#include "service/peer_links.h"
#include "service/replies.h"
#include "service/shard_copy.h"
#include "service/slot_moves.h"
#include "service/wake_schedule.h"

namespace clusterkit {

struct Request {
  // An aggregate would be zeroed as a whole first, which is slow for its size.
  Request(bool writes, SlotId of, std::string&& bytes, Safety how, Service::Done&& then,
          ServiceReport::Requests* counts)
      : write(writes), slot(of), data(std::move(bytes)), safety(how) {
    done.done = std::move(then);
    done.counts = counts;
  }

  bool write;
  SlotId slot;
  std::string data;
  Safety safety;
  Callback done;
  Instant until;
  // Of Service::WriteOnce, and where Receipt::use_since goes. `done` owns that place.
  RequestKey id = {};
  std::optional<absl::Time>* use_since = nullptr;
  // Of Service::Snapshot: where the pieces go. `done` owns that place.
  StateMachine::Pieces* pieces = nullptr;
};

class Leader {
 public:
  // All references must outlive this object. `copy` has written the first record of `term`.
  Leader(ServiceHost& host, PeerLinks& links, Replies& replies, ShardCopy& copy, Epoch term);

  // Returns false if the request has to wait. `paused`: no record may be written.
  bool Execute(Request& request, const ClusterView& view, bool paused);
  // Keeps reads from waiting for a silent replica. Call it regularly, unless writes pause.
  void WatchRounds(const ClusterView& view);
  // Finds the slots that are to be woken. Call it regularly.
  void Tick(const ClusterView& view);
  // Goes on for one turn with the records that no client asks for: wake-ups and initial data.
  void Work(const ClusterView& view, const Turn& turn);
  bool HasWork() const { return !to_wake_.empty() || load_.HasWork(); }
  // Whether records may have a header, which nodes of release 0.1 cannot read.
  bool WritesHeaders(const ClusterView& view) const;
  // The record that must be committed before a read, a move or the initial load goes on.
  std::optional<uint64_t> awaited() const;
  // Commits what all in-sync replicas have, and answers. True if the commit index has advanced.
  bool AdvanceCommitIndex(const ClusterView& view);
  uint64_t commit_index() const { return commit_index_; }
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
  bool TakesWrites(SlotId slot) const { return !copy_.backlogged() && !feed_.Holds(slot); }
  // The time of the next record. Zero: records have none.
  uint64_t Time(const ClusterView& view) const;
  bool IsDue(SlotId slot, uint64_t time);
  void Wake(SlotId slot, uint64_t time);
  // Answers the request, and returns true, unless it is a write that is to be executed.
  bool AnswersRepeat(Request& request, uint64_t time);
  void Answer(Request& request, absl::StatusOr<std::string> answer, uint64_t round = 0);
  void AnswerRead(Request& request, absl::StatusOr<std::string> answer, const ClusterView& view);

  ServiceHost& host_;
  PeerLinks& links_;
  Replies& replies_;
  ShardCopy& copy_;
  CopyFeed feed_;
  SlotMoves moves_;
  InitialLoad load_{host_, copy_};
  OwnedSlots owned_;
  WakeSchedule wakes_;
  std::vector<SlotId> to_wake_;  // Perhaps; the last one first.
  uint64_t commit_index_ = 0;
  size_t unsent_records_ = 0, unsent_bytes_ = 0;  // Of writes, since SendRecords().
  uint64_t confirmed_round_ = 0;
  uint64_t round_at_tick_ = 0;  // That the oldest answer waited for.
  int slow_ticks_ = 0;          // For which that round has lasted.
  uint64_t held_up_ = 0;        // The record by which a slow round makes a replica lag.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_LEADER_H_
