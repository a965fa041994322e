// A state machine whose data is on a simulated disk.

#ifndef CLUSTERKIT_SRC_SIM_MACHINE_ON_DISK_H_
#define CLUSTERKIT_SRC_SIM_MACHINE_ON_DISK_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"

namespace clusterkit::sim {

// Keeps a journal of the changes to a state machine in memory, each with its bookmark. The disk
// promises no more than StateMachine::Sync() asks for: a restart may lose the end of the journal,
// back to the last sync that was completed.
class MachineOnDisk : public StateMachine {
 public:
  // `make` returns a state machine without data.
  explicit MachineOnDisk(std::function<std::unique_ptr<StateMachine>()> make);

  // The process has ended, and a new one finds what is left. Results of Copy() and Sync() from
  // before must not be called any more.
  void Restart(Rng& rng);

  absl::StatusOr<std::string> Apply(const Change& record) override;
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override;
  Pieces Copy(SlotId slot) override;
  absl::Status Restore(const Change& piece, bool first) override;
  std::string Bookmark() override;
  Wait Sync(std::string_view bookmark) override;

 private:
  struct Entry {
    enum class Kind : uint8_t { kRecord, kFirstPiece, kPiece, kEmptySlots, kSync } kind;
    SlotId slot;
    std::string data, bookmark;
  };
  void Note(Entry::Kind kind, const Change& change);

  const std::function<std::unique_ptr<StateMachine>()> make_;
  std::unique_ptr<StateMachine> machine_;
  std::vector<Entry> journal_;
  size_t durable_ = 0;  // So many entries survive a restart.
  SlotSet used_;        // The other slots have never had data.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_MACHINE_ON_DISK_H_
