// Storage: what one copy of a shard keeps, whatever its role.
//
// A copy is the program's state machine (CopyMachine), and the latest entries of the shard's log,
// which followers may still need (CopyLog). A state machine on disk saves a bookmark with its data,
// which is the position of the last entry in that data (CopyDisk). So a copy that restarts knows
// where it stands. ShardCopy owns the three, and is the only one that applies entries.

#ifndef CLUSTERKIT_SERVICE_STORAGE_COPY_LOG_H_
#define CLUSTERKIT_SERVICE_STORAGE_COPY_LOG_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "service/storage/changed_slots.h"
#include "service/storage/shard_log.h"
#include "service/storage/term_history.h"

namespace clusterkit {

// Thread-compatible. Only ShardCopy appends and applies entries.
class CopyLog : private ShardLog {
 public:
  explicit CopyLog(size_t max_bytes) : max_bytes_(max_bytes) {}

  using ShardLog::At;
  using ShardLog::before;
  using ShardLog::BeginsBlock;
  using ShardLog::bytes;
  using ShardLog::DataBytesAt;
  using ShardLog::end;
  using ShardLog::From;
  using ShardLog::Has;
  using ShardLog::LastShared;

  // The log forgets applied entries beyond this size. If there are too few, more are applied.
  void SetLimit(size_t max_bytes) { max_bytes_ = max_bytes; }
  size_t max_bytes() const { return max_bytes_; }
  // The log drops no entry after this one, whatever its size.
  void Retain(uint64_t offset) { retained_ = offset; }

  const Position& applied() const { return applied_; }
  // Of the entries up to applied().
  const TermHistory& history() const { return history_; }
  const ChangedSlots& changes() const { return changes_; }
  // The last applied entry that this copy knows to be committed.
  const Position& committed() const { return committed_; }
  // The commit index of the leader, whose entries are those of the log here.
  void Commit(uint64_t offset);

  // False, and nothing happens, if this copy has followed a later term.
  bool Follow(Epoch term);
  // Whether this copy may lack entries that it confirmed before a restart, because its disk went
  // back in time. `term`: that of the in-sync set which names the copy.
  bool MayHaveGoneBack(Epoch term) const {
    return restarted_ && !(verified_in_ && *verified_in_ >= term);
  }
  // This copy has all that the leader of `term` had at some moment since the restart.
  void Verify(Epoch term) { verified_in_ = term; }

  void CheckInvariants() const;

 private:
  friend class ShardCopy;

  Position Next() const { return {end().term, end().offset + 1}; }
  bool MustTrim() const { return bytes() > max_bytes_ && before().offset < retained_; }
  // The bookmark that is saved with an entry's change has to name that entry, so these come first.
  void BeginApply(const Position& at) { history_.Extend(at); }
  void NoteChange(SlotId slot, uint64_t offset) { changes_.Note(slot, offset); }
  void EndApply(const Position& at) { applied_ = changed_ = at; }
  // The first entry of a term changes nothing, and can be undone.
  void EndApplyOfTerm(const Position& at, bool unclean);
  // Passes a position of `term` that has no entry, and counts as a change of these slots. No log
  // leads across such a gap, here or on disk, so another copy gets beyond it only by a snapshot
  // that holds the slots. REQUIRES: all entries are applied.
  void SkipEntry(Epoch term, const SlotSet& slots);
  std::vector<Position> Ends() const { return EndsDownTo(std::max(changed_, before())); }
  // False: an entry after `offset` has changed the state machine, or the log lacks that offset.
  bool Truncate(uint64_t offset);
  // The data is as `history` says from now on, and nothing is known of earlier entries.
  void RestartAt(TermHistory history);
  // The same for data from before this process. `recent` have changed since `recent_from`.
  void Recover(TermHistory history, const Position& committed, uint64_t recent_from,
               const SlotSet& recent, bool whole);
  void ForgetTerm() { followed_ = Epoch{}; }

  size_t max_bytes_;
  uint64_t retained_ = UINT64_MAX;
  Position applied_, committed_;
  Position changed_;  // The last entry that has changed the state machine.
  TermHistory history_;
  ChangedSlots changes_;
  Epoch followed_;          // The greatest term.
  bool restarted_ = false;  // The data is from before this process.
  std::optional<Epoch> verified_in_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_COPY_LOG_H_
