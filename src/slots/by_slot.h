// A value for each slot, which is found without a search.

#ifndef CLUSTERKIT_SLOTS_BY_SLOT_H_
#define CLUSTERKIT_SLOTS_BY_SLOT_H_

#include <array>
#include <cstdint>
#include <memory>

#include "clusterkit/slot.h"

namespace clusterkit {

// Only the pages of slots that are used take memory. REQUIRES: slots are below kSlotCount.
template <typename T>
class BySlot {
 public:
  T& operator[](SlotId slot) {
    std::unique_ptr<Page>& page = pages_[slot.value / kPageSlots];
    if (page == nullptr) page = std::make_unique<Page>();
    return (*page)[slot.value % kPageSlots];
  }
  // Null: no slot of that page has been used.
  const T* Find(SlotId slot) const {
    const Page* const page = pages_[slot.value / kPageSlots].get();
    return page != nullptr ? &(*page)[slot.value % kPageSlots] : nullptr;
  }

 private:
  static constexpr uint32_t kPageSlots = 64;
  using Page = std::array<T, kPageSlots>;
  std::array<std::unique_ptr<Page>, kSlotCount / kPageSlots> pages_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SLOTS_BY_SLOT_H_
