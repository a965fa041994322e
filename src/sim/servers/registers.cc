#include "sim/servers/registers.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

namespace clusterkit::sim {
namespace {

class Registers final : public StateMachine {
 public:
  absl::StatusOr<std::string> Apply(const Change& record) override {
    return std::exchange(texts_[record.slot], std::string(record.data));
  }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view /*query*/) override {
    return TextOf(slot);
  }
  Pieces Copy(SlotId slot) override {
    if (!texts_.contains(slot)) return [] { return std::string(); };
    return [text = TextOf(slot)]() mutable { return std::exchange(text, ""); };
  }
  absl::Status Restore(const Change& piece, bool first) override {
    if (first) texts_.erase(piece.slot);
    if (!piece.data.empty()) texts_[piece.slot] += piece.data;
    return absl::OkStatus();
  }

 private:
  std::string TextOf(SlotId slot) const {
    const auto found = texts_.find(slot);
    return found == texts_.end() ? "" : found->second;
  }

  std::map<SlotId, std::string> texts_;
};

}  // namespace

void UseRegisters(SimulatedService& service) {
  service.machines = [] { return std::make_unique<InMemory<Registers>>(); };
  if (service.request) return;
  service.request = [](Rng& rng) {
    const SlotId slot{static_cast<uint16_t>(rng.Below(3) * 5000 + 3000)};
    const bool write = rng.Chance(600);
    return ServiceUnderTest::Request{slot, write, write ? std::to_string(rng.Below(1000)) : ""};
  };
}

}  // namespace clusterkit::sim
