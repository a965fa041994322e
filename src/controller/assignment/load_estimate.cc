#include "controller/assignment/load_estimate.h"

#include <algorithm>

namespace clusterkit::metadata {

std::vector<LoadPiece> Condense(const SlotSet& slots, std::span<const float> loads) {
  double total = 0;
  slots.ForEach([&](SlotId slot) { total += loads[slot.value]; });
  // Two pieces in a row have more than one such part.
  const double part = total / 32;
  std::vector<LoadPiece> pieces;
  double sum = 0;
  slots.ForEach([&](SlotId slot) {
    if (pieces.empty() || sum + loads[slot.value] > part) {
      pieces.emplace_back();
      sum = 0;
    }
    sum += loads[slot.value];
    pieces.back() = {slot, static_cast<float>(sum)};
  });
  return pieces;
}

void LoadEstimate::Add(const SlotRuns& slots, Epoch config_epoch, const LoadReport& report) {
  by_slot_.resize(kSlotCount, -1);
  std::vector<SlotId> own;
  SlotSet(slots).ForEach([&](SlotId slot) { own.push_back(slot); });
  auto first = own.begin();
  for (const LoadPiece& piece : report.pieces) {
    const auto end = std::upper_bound(first, own.end(), piece.last);
    for (const auto count = static_cast<float>(end - first); first != end; ++first) {
      float& known = by_slot_[first->value];
      if (known < 0 || report.measured_in == config_epoch) known = piece.load / count;
    }
  }
}

SlotLoads LoadEstimate::loads() const {
  double sum = 0, known = 0;
  for (const float load : by_slot_) {
    sum += std::max(load, 0.F);
    known += load < 0 ? 0 : 1;
  }
  SlotLoads loads;
  if (sum == 0) return loads;
  for (const float load : by_slot_)
    loads.push_back(0.05 + 0.95 * (load < 0 ? 1 : load * known / sum));
  return loads;
}

}  // namespace clusterkit::metadata
