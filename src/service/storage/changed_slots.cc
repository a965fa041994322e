#include "service/storage/changed_slots.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/byte_order.h"
#include "base/check.h"

namespace clusterkit {
namespace {

constexpr size_t kBitmapBytes = kSlotCount / 8;

uint8_t ByteAt(std::string_view text, size_t index) { return static_cast<uint8_t>(text[index]); }

SlotId ListedAt(std::string_view list, size_t index) {
  return SlotId{static_cast<uint16_t>(NumberOf<std::endian::big>(list.substr(index, 2)))};
}

void SetBit(std::string& bitmap, SlotId slot) {
  bitmap[slot.value / 8] = static_cast<char>(ByteAt(bitmap, slot.value / 8) | 1 << slot.value % 8);
}

void AddToText(std::string& text, SlotId slot) {
  if (text.size() == kBitmapBytes) return SetBit(text, slot);
  AppendNumber<std::endian::big>(text, slot.value, 2);
  if (text.size() < kBitmapBytes) return;
  const std::string list = std::exchange(text, std::string(kBitmapBytes, 0));
  for (size_t at = 0; at < list.size(); at += 2) SetBit(text, ListedAt(list, at));
}

}  // namespace

void ChangedSlots::Restart(uint64_t floor) {
  *this = ChangedSlots();
  floor_ = recent_from_ = floor;
}

void ChangedSlots::Note(SlotId slot, uint64_t offset) {
  CLUSTERKIT_CHECK(slot.value < kSlotCount);
  if (changed_at_.empty()) changed_at_.resize(kSlotCount);
  if (std::exchange(changed_at_[slot.value], offset) <= recent_from_) recent_.push_back(slot);
}

std::string_view ChangedSlots::recent() const {
  for (; in_text_ < recent_.size(); ++in_text_) AddToText(recent_text_, recent_[in_text_]);
  return recent_text_;
}

std::optional<SlotSet> ChangedSlots::After(uint64_t offset) const {
  if (offset < floor_) return std::nullopt;
  SlotSet slots;
  for (size_t slot = 0; slot < changed_at_.size(); ++slot) {
    if (changed_at_[slot] > offset) slots.Add(SlotId{static_cast<uint16_t>(slot)});
  }
  return slots;
}

void ChangedSlots::Commit(uint64_t offset) {
  if (offset <= recent_from_) return;
  recent_from_ = offset;
  std::erase_if(recent_, [&](SlotId slot) { return changed_at_[slot.value] <= offset; });
  recent_text_.clear();
  in_text_ = 0;
}

std::string EncodeSlots(const SlotSet& slots) {
  std::string text;
  slots.ForEach([&](SlotId slot) { AddToText(text, slot); });
  return text;
}

std::optional<SlotSet> DecodeSlots(std::string_view text) {
  if (text.size() > kBitmapBytes || text.size() % 2 != 0) return std::nullopt;
  SlotSet slots;
  if (text.size() == kBitmapBytes) {
    for (size_t at = 0; at < text.size(); ++at) {
      slots.AddWord(at / 8, uint64_t{ByteAt(text, at)} << at % 8 * 8);
    }
    return slots;
  }
  for (size_t at = 0; at < text.size(); at += 2) {
    const SlotId slot = ListedAt(text, at);
    if (slot.value >= kSlotCount) return std::nullopt;
    slots.Add(slot);
  }
  return slots;
}

uint32_t NextSlotOf(const SlotSet& slots, uint32_t from) {
  while (from < kSlotCount && !slots.Contains(SlotId{static_cast<uint16_t>(from)})) ++from;
  return from;
}

SlotSet SlotsFrom(uint32_t from) {
  if (from >= kSlotCount) return {};
  return SlotSet::Of({SlotId{static_cast<uint16_t>(from)}, SlotId{kSlotCount - 1}});
}

}  // namespace clusterkit
