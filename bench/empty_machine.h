// A state machine that keeps nothing, for benchmarks of what lies around it.
//
// This file also compiles against release d980cfe.

#ifndef CLUSTERKIT_BENCH_EMPTY_MACHINE_H_
#define CLUSTERKIT_BENCH_EMPTY_MACHINE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "clusterkit/service/state_machine.h"

namespace clusterkit {

class EmptyMachine final : public StateMachine {
 public:
  // Each record costs so many steps of arithmetic.
  explicit EmptyMachine(int steps = 0) : steps_(steps) {}

  absl::StatusOr<std::string> Apply(const Change& record) override {
    uint64_t mixed = record.data.size();
    for (int step = 0; step < steps_; ++step) mixed = (mixed ^ mixed >> 29) * 0xbf58476d1ce4e5b9;
    return std::string(mixed == UINT64_MAX ? "?" : "");  // So the compiler keeps the steps.
  }
  absl::StatusOr<std::string> Read(SlotId /*slot*/, std::string_view /*query*/) override {
    return "";
  }
  Pieces Copy(SlotId /*slot*/) override {
    return [] { return std::string(); };
  }
  absl::Status Restore(const Change& /*piece*/, bool /*first*/) override {
    return absl::OkStatus();
  }

 private:
  const int steps_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BENCH_EMPTY_MACHINE_H_
