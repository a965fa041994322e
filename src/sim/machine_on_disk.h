// A state machine whose data is on a simulated disk.

#ifndef CLUSTERKIT_SRC_SIM_MACHINE_ON_DISK_H_
#define CLUSTERKIT_SRC_SIM_MACHINE_ON_DISK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"

namespace clusterkit::sim {

// Keeps a journal of the changes to a state machine in memory, each with its bookmark. The disk
// promises no more than StateMachine::Sync() asks for: a restart may lose the end of the journal,
// back to the last sync that was completed. Like a careless store, it saves the bookmark also if
// the state machine rejects the change.
class MachineOnDisk : public StateMachine {
 public:
  // `make` returns a state machine without data. `keeps_log`: the disk has a LogStore.
  explicit MachineOnDisk(std::function<std::unique_ptr<StateMachine>()> make,
                         bool keeps_log = false);

  // The process has ended, and a new one finds what is left. Results of Copy() and Sync() from
  // before must not be called any more.
  void Restart(Rng& rng);
  // Keeps an image of the disk; and brings the image back, while no process runs. False: there is
  // none.
  void TakeSnapshot() {
    snapshot_ = journal_;
    requests_of_snapshot_ = requests_;
  }
  bool RollBack();

  absl::StatusOr<std::string> Apply(const Change& record) override;
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    return ReadAt(slot, query, absl::UnixEpoch());
  }
  absl::StatusOr<std::string> ReadAt(SlotId slot, std::string_view query, absl::Time now) override;
  Pieces Copy(SlotId slot) override;
  absl::Status Restore(const Change& piece, bool first) override;
  // Disks without a log do not tell, so that both ways to begin a copy are simulated.
  bool IsEmpty() override { return keeps_log_ && journal_.empty(); }
  std::string Bookmark() override;
  Wait Sync(std::string_view bookmark) override;
  LogStore* log_store() override { return keeps_log_ ? &log_ : nullptr; }
  LogStore* request_store() override { return &requests_; }
  absl::Time NextWake(SlotId slot) override { return machine_->NextWake(slot); }
  absl::Status Wake(const Change& record) override;

 private:
  // A restart takes no entry back, so the service meets entries that are ahead of its data.
  class Log final : public LogStore {
   public:
    void AppendEntry(uint64_t index, std::string_view entry) override;
    void TrimEntries(uint64_t index) override;
    std::vector<std::string> LoadEntries() override;

   private:
    std::deque<std::pair<uint64_t, std::string>> entries_;
  };
  struct Entry {
    enum class Kind : uint8_t { kRecord, kWake, kFirstPiece, kPiece, kEmptySlots, kSync } kind;
    SlotId slot;
    std::string data, bookmark;
    absl::Time time;
  };
  void Note(Entry::Kind kind, const Change& change);
  void Replay();

  const std::function<std::unique_ptr<StateMachine>()> make_;
  std::unique_ptr<StateMachine> machine_;
  std::vector<Entry> journal_;
  std::optional<std::vector<Entry>> snapshot_;
  const bool keeps_log_;
  Log log_, requests_, requests_of_snapshot_;
  size_t durable_ = 0;  // So many entries survive a restart.
  SlotSet used_;        // The other slots have never had data.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_MACHINE_ON_DISK_H_
