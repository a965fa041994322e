// The calls of a copy to its state machine: no exception passes, slow calls are noticed, and the
// running call is noted.

#ifndef CLUSTERKIT_SERVICE_STORAGE_MACHINE_CALLS_H_
#define CLUSTERKIT_SERVICE_STORAGE_MACHINE_CALLS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/service/service.h"
#include "service/storage/harmful_calls.h"
#include "service/storage/record.h"

namespace clusterkit {

// Thread-compatible.
class MachineCalls {
 public:
  explicit MachineCalls(StateMachine* machine) : machine_(machine) {}  // `machine` outlives this.
  // `on_long` hears of each call that has held the process noticeably, on the thread of that call.
  void Watch(Service::CallWatch* watch, std::function<void()> on_long = [] {}) {
    watch_ = watch;
    on_long_ = std::move(on_long);
  }
  // From now on, each call is noted there. `harmful` outlives this.
  void NoteIn(HarmfulCalls& harmful) {
    harmful_ = &harmful;
    lane_.emplace(harmful.notes());
  }

  // Apply(), Wake() or Read(), as the form says. `replays`: a leader has made this call before.
  absl::StatusOr<std::string> Execute(RecordHeader::Form form, const StateMachine::Change& change,
                                      bool replays = false);
  // On disk, a change takes as long as so many more bytes of data do.
  static constexpr uint64_t kWeightOfChange = 2048;
  // Of the calls of Apply() and Wake() so far, in bytes.
  uint64_t written_weight() const { return written_weight_; }
  bool Frees(const StateMachine::Change& record);
  absl::StatusOr<absl::Time> NextWake(SlotId slot);
  // The pieces of one Copy(), which must not outlive the MachineCalls.
  class Pieces {
   public:
    absl::StatusOr<std::string> Next();

   private:
    friend class MachineCalls;
    Pieces(MachineCalls* calls, SlotId slot, StateMachine::Pieces next)
        : calls_(calls), slot_(slot), next_(std::move(next)) {}

    MachineCalls* calls_;
    SlotId slot_;
    StateMachine::Pieces next_;
  };
  Pieces Copy(SlotId slot);
  absl::Status Restore(const StateMachine::Change& piece, bool first);
  StateMachine::Wait Sync(std::string_view bookmark);
  // For the calls that only hand out what the state machine holds.
  StateMachine* operator->() const { return machine_; }

  struct Slow {
    CallName name;
    absl::Duration took;
  };
  // The slowest call since the last time, if it took 250 ms or more.
  std::optional<Slow> TakeSlow() { return std::exchange(slow_, std::nullopt); }
  const std::optional<Slow>& slow() const { return slow_; }

 private:
  template <typename Call>
  auto Watched(CallName name, Call call);

  StateMachine* machine_;
  Service::CallWatch* watch_ = nullptr;
  std::function<void()> on_long_;
  const HarmfulCalls* harmful_ = nullptr;
  std::optional<CallNotes::Lane> lane_;
  std::optional<Slow> slow_;
  uint64_t written_weight_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_MACHINE_CALLS_H_
