// What the service does: it counts. All the rest is clusterkit's.

#ifndef CLUSTERKIT_EXAMPLES_SHARDED_COUNTER_COUNTERS_H_
#define CLUSTERKIT_EXAMPLES_SHARDED_COUNTER_COUNTERS_H_

#include <array>
#include <cstdint>
#include <map>
#include <sstream>
#include <string>

#include "clusterkit/service/state_machine.h"

class Counters : public clusterkit::StateMachine {
 public:
  // A record is the key to count under. Clients may send any bytes.
  absl::StatusOr<std::string> Apply(const Change& record) override {
    if (record.data.find('\n') != std::string_view::npos) return "a key has no line break";
    return std::to_string(++slots_[record.slot.value][std::string(record.data)]);
  }
  absl::StatusOr<std::string> Read(clusterkit::SlotId slot, std::string_view key) override {
    const auto counter = slots_[slot.value].find(std::string(key));
    return std::to_string(counter == slots_[slot.value].end() ? 0 : counter->second);
  }
  Pieces Copy(clusterkit::SlotId slot) override {
    return [rest = slots_[slot.value], most = piece_bytes]() mutable {
      std::string piece;
      for (; !rest.empty() && piece.size() < most; rest.erase(rest.begin())) {
        piece += std::to_string(rest.begin()->second) + ' ' + rest.begin()->first + '\n';
      }
      return piece;
    };
  }
  absl::Status Restore(const Change& piece, bool first) override {
    if (first) slots_[piece.slot.value].clear();
    std::istringstream lines{std::string(piece.data)};
    uint64_t count = 0;
    std::string key;
    while (lines >> count && std::getline(lines.ignore(), key)) {
      slots_[piece.slot.value][key] = count;
    }
    return absl::OkStatus();
  }

  size_t piece_bytes = 60000;  // About.

 private:
  std::array<std::map<std::string, uint64_t>, clusterkit::kSlotCount> slots_;
};

#endif  // CLUSTERKIT_EXAMPLES_SHARDED_COUNTER_COUNTERS_H_
