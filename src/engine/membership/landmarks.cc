#include "engine/membership/landmarks.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace clusterkit {
namespace {

constexpr unsigned kLandmarkShardBits = 48;

uint64_t Landmark(uint64_t slot, const ShardId& shard) {
  uint64_t landmark = slot;
  for (size_t i = 0; i < kLandmarkShardBits / 8; ++i) landmark = (landmark << 8U) | shard.bytes[i];
  return landmark;
}

bool MayHaveServed(const NodeTable& table, const Options& options) {
  return table.size() > 1 || !options.require_full_coverage ||
         table.slots().AssignedCount() == kSlotCount;
}

}  // namespace

std::vector<uint64_t> LandmarksOf(const NodeTable& table, const Options& options) {
  std::vector<uint64_t> landmarks;
  if (!MayHaveServed(table, options)) return landmarks;
  constexpr size_t kStretch = kSlotCount / Hello::kMaxLandmarks;
  for (size_t first = 0; first < kSlotCount; first += kStretch) {
    for (size_t slot = first; slot < first + kStretch; ++slot) {
      const NodeId* owner = table.slots().OwnerOf(SlotId{static_cast<uint16_t>(slot)});
      if (owner == nullptr) continue;
      landmarks.push_back(Landmark(slot, table.Find(*owner)->shard));
      break;
    }
  }
  return landmarks;
}

bool IsOfAnotherCluster(const Hello& hello, const NodeTable& table, const Options& options) {
  const auto is_contested = [&](uint64_t landmark) {
    const auto slot = static_cast<uint16_t>(landmark >> kLandmarkShardBits);
    return slot < kSlotCount && table.slots().OwnerOf(SlotId{slot}) != nullptr;
  };
  const auto is_common = [&](const NodeId& id) {
    const ShardId& shard = table.Find(id)->shard;
    return shard == hello.shard || std::ranges::any_of(hello.landmarks, [&](uint64_t landmark) {
             return landmark == Landmark(landmark >> kLandmarkShardBits, shard);
           });
  };
  return std::ranges::any_of(hello.landmarks, is_contested) && MayHaveServed(table, options) &&
         std::ranges::none_of(table.Ids(), is_common);
}

}  // namespace clusterkit
