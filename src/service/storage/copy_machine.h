// A copy's state machine, with the table of its requests and its health.

#ifndef CLUSTERKIT_SERVICE_STORAGE_COPY_MACHINE_H_
#define CLUSTERKIT_SERVICE_STORAGE_COPY_MACHINE_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"
#include "service/storage/bookmark.h"
#include "service/storage/changed_slots.h"
#include "service/storage/failed_calls.h"
#include "service/storage/machine_calls.h"
#include "service/storage/request_table.h"
#include "service/storage/scratch.h"
#include "service/storage/slot_pieces.h"
#include "slots/slot_sets.h"

namespace clusterkit {

// Keeps a RequestTable on disk, beside the data of its state machine.
//
// Each change of the table is an entry in a LogStore, and each bookmark names the entries that fit
// its data. If one of those is lost, the table begins empty, with a horizon that says so.
//
// The journal also writes the table anew, one slot after the other, at half the rate of the
// changes. After each round it needs no entry from before that round. So it stays within a few
// times the size of the table, and no step takes long.
//
// Thread-compatible. Without a store it keeps nothing.
class RequestJournal {
 public:
  // Fills the empty `table` with what fits the bookmark. `store` may be null, and outlives this.
  void Open(LogStore* store, const RequestsBookmark& bookmark, RequestTable& table);

  void Clear(SlotId slot);
  void Append(SlotId slot, std::string_view piece);  // See RequestTable::Restore.
  void Append(SlotId slot, const RequestKey& key, std::string_view answer);
  void AppendEmpty(SlotId slot);  // An entry that changes nothing.
  // Goes on with the round. REQUIRES: `table` has all that was appended.
  void Rewrite(const RequestTable& table);

  // `ahead`: the entries that follow the change with which this bookmark is saved.
  RequestsBookmark Bookmark(const RequestTable& table, uint64_t ahead) const;
  void BeginSync();
  void EndSync() { durable_after_ = syncing_after_; }
  bool keeps() const { return store_ != nullptr; }

 private:
  std::string BeginEntry(SlotId slot, bool clears);
  void EndEntry(std::string entry);
  void Write(SlotId slot, bool clears, std::string_view piece);
  void WriteSlot(SlotId slot, const RequestTable& table);

  LogStore* store_ = nullptr;
  Scratch scratch_;
  uint64_t last_ = 0;   // The index of the last entry.
  uint64_t after_ = 0;  // The entries after this one make the table.
  // `after_` in the bookmarks of the running sync and of the last one, and at the last trim.
  uint64_t syncing_after_ = 0, durable_after_ = 0, trimmed_ = 0;
  uint64_t round_after_ = 0;  // `last_` when this round began.
  uint32_t next_slot_ = 0;
  int64_t credit_ = 0;  // In bytes, for rewriting.
  SlotSet written_;     // The store may have writes of these slots.
};

// What a log entry, or a piece of a snapshot, is for the state machine.
struct MachineCall {
  enum class Kind : uint8_t { kNone, kApply, kReplace, kAdd } kind = Kind::kNone;
  std::string_view data = {};
  RecordHeader header = {};
};

// Thread-compatible. Only ShardCopy changes the data.
class CopyMachine {
 public:
  using Answer = absl::StatusOr<std::string>;

  // `machine` outlives this.
  CopyMachine(StateMachine* machine, size_t max_request_bytes)
      : calls_(machine), requests_(max_request_bytes) {}

  // Not OK: the state machine has failed. From then on nothing changes in the copy any more.
  const absl::Status& health() const { return health_; }
  void LatchError(const absl::Status& status) { health_.Update(status); }
  bool throttled() const { return calls_->Throttled(); }
  MachineCalls& calls() { return calls_; }
  FailedCalls& failed() { return failed_; }
  const FailedCalls& failed() const { return failed_; }

  // The writes with an id among the applied entries, and the time of the last entry.
  const RequestTable& requests() const { return requests_; }
  void LimitRequests(size_t bytes) { requests_.SetLimit(bytes); }
  void ExpireRequests(uint64_t before) { requests_.Expire(before); }
  void Raise(const Watermarks& marks) { requests_.Raise(marks); }

  Answer Read(SlotId slot, std::string_view query, uint64_t time = 0);
  SlotPieces Copy(SlotId slot) { return {calls_.Copy(slot), requests_.Copy(slot)}; }
  // After an error `pieces` are of no more use. An error that blames the slot's data leaves this
  // copy healthy, since each successor would fail on the same data.
  absl::StatusOr<SlotPiece> NextOf(SlotId slot, SlotPieces& pieces);
  // The last of those errors, once.
  std::optional<std::pair<SlotId, absl::Status>> TakeUncopied() {
    return std::exchange(uncopied_, std::nullopt);
  }
  // See Service::Snapshot. The result may outlive this object.
  StateMachine::Pieces Lend(SlotId slot);
  absl::StatusOr<absl::Time> NextWake(SlotId slot) {
    unasked_.Remove(slot);
    return calls_.NextWake(slot);
  }
  // The slots that have changed since NextWake(), or since the copy began to lead.
  const SlotSet& unasked() const { return unasked_; }

 private:
  friend class CopyDisk;
  friend class ShardCopy;

  // Makes the bookmark of a call. See CopyDisk::Bookmark for the arguments.
  using MakeBookmark = absl::FunctionRef<std::string_view(uint64_t ahead, bool marked)>;
  // Only a leader gives `answer`, and survives an error by it.
  void Carry(SlotId slot, const MachineCall& call, MakeBookmark bookmark, Answer* answer);
  void CarryChange(SlotId slot, const MachineCall& call, MakeBookmark bookmark, Answer* answer);
  absl::Status CarryPiece(SlotId slot, const MachineCall& call, MakeBookmark bookmark);
  void AskAllSlots() { unasked_ = SlotsFrom(0); }
  void OpenJournal(const RequestsBookmark& bookmark) {
    journal_.Open(calls_->request_store(), bookmark, requests_);
  }
  RequestJournal& journal() { return journal_; }

  MachineCalls calls_;
  FailedCalls failed_;
  RequestTable requests_;
  RequestJournal journal_;
  SlotSet unasked_;
  // What Lend() has handed out. It ends with this object, since the state machine may end then.
  std::shared_ptr<std::list<SlotPieces>> lent_ = std::make_shared<std::list<SlotPieces>>();
  std::optional<std::pair<SlotId, absl::Status>> uncopied_;
  absl::Status health_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_COPY_MACHINE_H_
