// The copy of a shard's data that this node holds: a state machine, and the log before it.

#ifndef CLUSTERKIT_SRC_SERVICE_COPY_SHARD_COPY_H_
#define CLUSTERKIT_SRC_SERVICE_COPY_SHARD_COPY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"
#include "service/copy/changed_slots.h"
#include "service/copy/failed_calls.h"
#include "service/copy/machine_calls.h"
#include "service/copy/record.h"
#include "service/copy/request_journal.h"
#include "service/copy/request_table.h"
#include "service/copy/shard_log.h"
#include "service/copy/slot_digests.h"
#include "service/copy/slot_ledger.h"
#include "service/copy/slot_pieces.h"
#include "service/copy/term_history.h"
#include "service/turn.h"

namespace clusterkit {

// A leader executes records at once. A follower keeps them, and executes those that no failover can
// take back: so it has nothing to undo when another copy is elected that lacks the last ones. But
// if the data is on disk, it executes them at once, too, because only that makes them last.
//
// Thread-compatible.
class ShardCopy {
 public:
  // `machine` outlives this. `number` names the data, unless it has a name; see CopyId. The log
  // forgets executed records beyond `max_log_bytes`. If there are not enough of these, the follower
  // executes more. `max_request_bytes` is for requests().
  ShardCopy(StateMachine* machine, uint64_t number, size_t max_log_bytes,
            size_t max_request_bytes = size_t{64} << 20);

  void SetLimits(size_t max_log_bytes, size_t max_request_bytes) {
    max_log_bytes_ = max_log_bytes;
    requests_.SetLimit(max_request_bytes);
  }
  size_t max_log_bytes() const { return max_log_bytes_; }
  MachineCalls& machine() { return machine_; }
  FailedCalls& failed() { return failed_; }
  const FailedCalls& failed() const { return failed_; }

  // Not OK: the bookmark could not be read; see DecodeBookmark(). The data is of no use then.
  const absl::Status& bookmark_status() const { return bookmark_status_; }
  // Whether the data is of this shard. If not, only Clear() helps. Data whose bookmark could not be
  // read may be of any shard, and stays until a snapshot replaces it.
  bool IsOf(const ShardId& shard) const { return shard_ == Short(shard); }
  void Ascribe(const ShardId& shard) { shard_ = Short(shard); }
  // Begins to drop the data. What comes is of this shard.
  void Clear(const ShardId& shard, uint64_t number, const Turn& turn = Turn());
  // Until that is done this copy can neither lead nor follow.
  bool clearing() const { return clearing_; }
  void GoOnClearing(const Turn& turn);

  uint64_t number() const { return number_; }
  const ShardLog& log() const { return log_; }
  const Position& applied() const { return applied_; }
  // Of the records up to applied().
  const TermHistory& history() const { return history_; }
  const ChangedSlots& changes() const { return changes_; }
  // The last applied record that this copy knows to be committed.
  const Position& committed() const { return committed_; }
  // The commit index of the leader, whose records are those of the log here.
  void Commit(uint64_t offset);
  // Whether this copy may lack records that it confirmed before a restart, because its disk went
  // back in time. `term`: that of the in-sync set which names the copy.
  bool MayHaveGoneBack(Epoch term) const {
    return restarted_ && !(verified_in_ && *verified_in_ >= term);
  }
  // This copy has all that the leader of `term` had at some moment since the restart.
  void Verify(Epoch term) { verified_in_ = term; }
  // What the executed records say of slots that have moved.
  const SlotLedger& ledger() const { return ledger_; }
  // The writes with an id among the executed records, and the time of the last record.
  const RequestTable& requests() const { return requests_; }
  void ExpireRequests(uint64_t before) { requests_.Expire(before); }
  void Raise(const Watermarks& marks) { requests_.Raise(marks); }
  const Loading& loading() const { return loading_; }
  // All data of the shard is here, up to the end of the log.
  bool whole() const { return whole_; }
  // The data outlives the process.
  bool on_disk() const { return on_disk_; }
  // The records up to here are lost only with the whole copy.
  uint64_t kept() const { return on_disk_ ? synced_ : log_.end().offset; }
  // Begins to make that all records. The result takes its time, on any thread, and EndSync() is
  // owed what it returns. Null: there is nothing to wait for, or the last one has not ended.
  StateMachine::Wait BeginSync();
  bool MustSync() const {
    return on_disk_ && !syncing_ && health_.ok() && (synced_ != applied_.offset || unsynced_ > 0);
  }
  // So much waits for the disk that no more changes should come for now.
  bool backlogged() const { return on_disk_ && unsynced_ + syncing_bytes_ > kMostUnsyncedBytes; }
  bool throttled() const { return machine_->Throttled(); }
  void EndSync(const absl::Status& status);
  // Not OK: the state machine has failed. From then on nothing changes here any more.
  const absl::Status& health() const { return health_; }
  void Remember(const absl::Status& status) { health_.Update(status); }

  // --- As the leader -------------------------------------------------------------------------
  // What is here is all data of the shard from now on.
  void Adopt();
  // Writes the first record of the term. False: there are records of a later term here, or the
  // state machine has failed. `unclean`: an operator has given up what this copy lacks.
  // REQUIRES: whole().
  bool Lead(Epoch term, bool unclean = false, const ShardOrigin& origin = {});
  // After an error of the state machine the record is in the log as RecordHeader::failed.
  // REQUIRES: since Lead() nothing was called of the section below.
  absl::StatusOr<std::string> Execute(SlotId slot, std::string_view data,
                                      const RecordHeader& header = {});
  // Puts a query that has failed here into the log.
  void Refer(SlotId slot, std::string_view query);
  // The log drops no record after this one, whatever its size.
  void Retain(uint64_t offset) { retained_ = offset; }
  // Writes a record of another kind, and returns its offset.
  uint64_t Write(Record::Kind kind, SlotId slot, std::string_view data,
                 const RecordHeader& header = {});
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query);
  SlotPieces Copy(SlotId slot) { return {machine_.Copy(slot), requests_.Copy(slot)}; }
  absl::StatusOr<SlotPiece> NextOf(SlotPieces& pieces);
  // See Service::Snapshot. The result may outlive this object.
  StateMachine::Pieces Lend(SlotId slot);
  absl::StatusOr<absl::Time> NextWake(SlotId slot) {
    unasked_.Remove(slot);
    return machine_.NextWake(slot);
  }
  // The slots that have changed since NextWake(), or since Lead().
  const SlotSet& unasked() const { return unasked_; }
  // Of a few slots from `first` on: fewer if they are large.
  SlotDigests Digests(SlotId first);

  // Goes on with a slot that is too long to be looked at in one go. For a leader: the digest, when
  // it is known.
  std::optional<SlotDigests> GoOnComparing();
  bool comparing() const { return long_ && !long_->done; }

  // --- As a follower -------------------------------------------------------------------------
  // The positions to which this copy can go back; see ShardLog::EndsDownTo. Empty: to none, because
  // a part of the data is of one time and a part of another.
  std::vector<Position> Ends() const;
  // False, and nothing happens, if this copy has followed a later term.
  bool Follow(Epoch term);
  // The leader has everything up to here, and goes on from here. False: it cannot be done.
  bool GoBack(uint64_t offset);
  // False: it is not the next one. `encoded`: see ShardLog::Append.
  bool Append(const RecordView& record, std::string_view encoded = {});
  // See ShardLog::AppendRun. It executes nothing, so it takes no record that must be executed now.
  size_t AppendRun(std::string_view encoded);
  void ApplyUpTo(uint64_t offset);
  // The leader has these at the end of the log here. They are compared as soon as this copy has
  // executed that much. Ignored while others wait for that.
  void Compare(SlotDigests theirs);
  // A slot that was found to be other than the leader's, and after which record. Once.
  struct Difference {
    SlotId slot;
    uint64_t offset = 0;
  };
  std::optional<Difference> TakeDifference() { return std::exchange(difference_, std::nullopt); }
  // The next leader is to replace this copy. Until it begins the data is good for an emergency.
  void Distrust() { distrusted_ = true; }
  bool distrusted() const { return distrusted_; }

  // --- Installing a snapshot: shard_copy_snapshot.cc -------------------------------------------
  // The leader's `slots` replace those here, in ascending order, and then this copy has the
  // leader's `history`. Meanwhile records change the slots that are not missing.
  // REQUIRES: `slots` has all of missing().
  void BeginReplacement(uint64_t number, TermHistory history, SlotLedger ledger,
                        const SlotSet& slots, const Loading& loading = {});
  // The slots that are still to come, and the first of them. kSlotCount: there is none.
  const SlotSet& missing() const { return missing_; }
  uint32_t replaced() const { return replaced_; }
  // These three REQUIRE: replaced() < kSlotCount.
  // The first bytes of that slot have arrived. Its records are deferred from now on.
  void BeginSlot() { in_transfer_ = true; }
  void ReplaceNext(const SlotPiece& piece);
  // The slot has no more pieces. Applies one deferred record, or else goes on to the next slot.
  void EndSlot();
  size_t deferred_bytes() const { return deferred_bytes_; }

  // Ends the process if the fields contradict each other, which no input can cause.
  void CheckInvariants() const;

 private:
  static constexpr size_t kMostUnsyncedBytes = size_t{16} << 20;

  // What a record is for the state machine.
  struct Call {
    enum class Kind : uint8_t { kNone, kApply, kReplace, kAdd } kind = Kind::kNone;
    std::string_view data = {};
    RecordHeader header = {};
  };
  struct Deferred {
    Call::Kind kind;
    Record record;  // With the data and the header of the call.
  };
  // A slot that both ends look at for longer.
  struct LongSlot {
    SlotId slot;
    uint64_t offset = 0;
    SlotDigester digester;
    bool done = false;
    std::optional<uint64_t> theirs;
  };

  // What is on disk, or soon will be, has no position that counts.
  void ForgetSync() {
    synced_ = 0;
    synced_soon_.reset();
  }
  static uint64_t Short(const ShardId& shard);
  using Answer = absl::StatusOr<std::string>;
  // `record` is the one after applied(). Only a leader gives `answer`, and survives an error by it.
  void ApplyNext(const RecordView& record, Answer* answer = nullptr);
  void StoreInLog(const RecordView& record, Epoch previous);
  void TrimLog();
  // The rest of that for all but the changes of slots that are here.
  void ApplyOther(const RecordView& record);
  void StopComparing();
  void CompareNow();
  void CompareLong();
  Call ApplyToLedger(const RecordView& record);
  Call ApplyCopy(const RecordView& record);
  Call ApplyLoad(const RecordView& record);
  // shard_copy_calls.cc: these call the state machine. `complete`: see BookmarkFields.
  // False: the state machine has failed.
  bool Carry(SlotId slot, const Call& call, uint32_t complete);
  bool CarryChange(SlotId slot, std::string_view data, const RecordHeader& header,
                   uint32_t complete, Answer* answer);
  absl::Status CarryPiece(SlotId slot, const Call& call, uint32_t complete);
  void CountCall(SlotId slot, size_t bytes);
  // The data is as `history` says from now on, and nothing is known of earlier records.
  void RestartAt(TermHistory history);
  void SetMissing(const SlotSet& slots);
  // shard_copy_disk.cc
  absl::Status Load(std::string_view text);
  void LoadLog();
  // `ahead`: see RequestJournal::Bookmark. `marked`: of a change that has failed at the leader.
  std::string Bookmark(uint32_t complete, uint64_t ahead = 0, bool marked = false) const;

  MachineCalls machine_;
  FailedCalls failed_;
  size_t max_log_bytes_;
  uint64_t retained_ = UINT64_MAX;
  uint64_t number_;
  uint64_t shard_ = 0;
  ShardLog log_;
  SlotLedger ledger_;
  RequestTable requests_;
  RequestJournal journal_;
  Loading loading_;
  SlotSet unasked_;
  // What Lend() has handed out. It ends with this object, since the state machine may end then.
  std::shared_ptr<std::list<SlotPieces>> lent_ = std::make_shared<std::list<SlotPieces>>();
  Position applied_, committed_;
  TermHistory history_;
  ChangedSlots changes_;
  bool restarted_ = false;  // The data is from before this process.
  std::optional<Epoch> verified_in_;
  LogStore* log_store_ = nullptr;  // Null: the log is in memory only.
  // The last one that changed the state machine. What came after it can be undone.
  Position changed_;
  bool on_disk_ = false;
  uint64_t synced_ = 0;
  bool syncing_ = false;
  // Bytes of changes, roughly: since the last sync began, and in the sync that is under way.
  size_t unsynced_ = 0, syncing_bytes_ = 0;
  std::optional<uint64_t> synced_soon_;
  Epoch followed_;      // The greatest term.
  SlotDigests theirs_;  // At `compare_at_`. Empty: there is nothing to compare.
  uint64_t compare_at_ = 0;
  std::optional<LongSlot> long_;
  std::optional<Difference> difference_;
  bool distrusted_ = false;
  uint32_t replaced_ = kSlotCount;
  SlotSet missing_;
  bool in_transfer_ = false;  // See BeginSlot().
  bool replaces_ = false;     // A piece of the next slot is here.
  std::deque<Deferred> deferred_;
  size_t deferred_bytes_ = 0;
  bool clearing_ = false;
  bool whole_ = false;
  absl::Status health_, bookmark_status_;
};

// The data of a record kPlan.
std::string EncodePlan(const SlotSet& slots, const ShardId& to);
// Of kHandOff, kDrop and kKeep; the number of the move. kDrop of move zero: a slot that was on its
// way to this shard will not come.
std::string EncodeMove(uint64_t number);
// Of kTake. `empty`: the slot has no data, so that none was copied.
std::string EncodeFence(uint64_t number);  // Of a kDrop; see SlotLedger::Fence.
std::string EncodeTake(uint64_t number, bool empty, const Watermarks& marks = {});
// Of kCopy: what is here after it, and the piece or change. Without data: that was the last piece.
std::string EncodeCopy(const SlotLedger::Arrival& arrival, std::string_view data);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_COPY_SHARD_COPY_H_
