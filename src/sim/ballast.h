// Bulk data beside that of a state machine under test, so that snapshots have something to carry.

#ifndef CLUSTERKIT_SRC_SIM_BALLAST_H_
#define CLUSTERKIT_SRC_SIM_BALLAST_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"

namespace clusterkit::sim {

// Records and pieces of ballast begin with a mark, and all others go to the state machine within.
// Of its ballast a slot keeps only the size and a hash, which depends on the order of the records:
// a record that is lost, repeated or out of turn makes two copies differ.
class WithBallast : public StateMachine {
 public:
  explicit WithBallast(std::unique_ptr<StateMachine> machine) : machine_(std::move(machine)) {}

  // A record that makes its slot `bytes` larger. `salt` tells it from other records. The answer is
  // the size of the slot's ballast, also if the record is given as a query.
  static std::string Record(uint64_t bytes, uint64_t salt);
  static bool AddsOneByte(std::string_view record);
  // A record or query that each copy fails with InvalidArgument, and this message.
  static std::string BadRequest() { return Record(0, UINT64_MAX); }
  static constexpr char kBadRequest[] = "a bad request";
  // A record that gives its slot more sessions. All end a second later, and a wake-up ends three at
  // most. Between such wake-ups the slot's ballast is answered wrongly. As a query: how many are
  // left.
  static std::string Sessions(uint64_t count) { return Record(count, UINT64_MAX - 1); }

  absl::StatusOr<std::string> Apply(const Change& record) override;
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    return ReadAt(slot, query, absl::UnixEpoch());
  }
  absl::StatusOr<std::string> ReadAt(SlotId slot, std::string_view query, absl::Time now) override;
  absl::Time NextWake(SlotId slot) override;
  absl::Status Wake(const Change& record) override;
  Pieces Copy(SlotId slot) override;
  absl::Status Restore(const Change& piece, bool first) override;

 private:
  struct Load {
    uint64_t bytes = 0, hash = 0;
  };

  struct Ending {
    uint64_t left = 0;
    uint64_t micros = 0;  // Of the wall clock. Zero: some have ended.
  };
  Pieces CopyLoad(SlotId slot);
  std::string SizeOf(SlotId slot) const;

  const std::unique_ptr<StateMachine> machine_;
  std::map<SlotId, Load> loads_;
  std::map<SlotId, Ending> sessions_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_BALLAST_H_
