// A copy's state machine, with the table of its requests and its health.

#ifndef CLUSTERKIT_SRC_SERVICE_COPY_COPY_MACHINE_H_
#define CLUSTERKIT_SRC_SERVICE_COPY_COPY_MACHINE_H_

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
#include "model/slot_sets.h"
#include "service/copy/changed_slots.h"
#include "service/copy/failed_calls.h"
#include "service/copy/machine_calls.h"
#include "service/copy/request_journal.h"
#include "service/copy/request_table.h"
#include "service/copy/slot_pieces.h"

namespace clusterkit {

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
  void Remember(const absl::Status& status) { health_.Update(status); }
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

#endif  // CLUSTERKIT_SRC_SERVICE_COPY_COPY_MACHINE_H_
