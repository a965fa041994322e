// Writes ServiceOptions::initial_data into the log of a new shard.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_INITIAL_LOAD_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_INITIAL_LOAD_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "service/context.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// The pieces are entries, so the followers need no backup of their own, and a successor goes on
// with the slot at which its predecessor stopped. ShardCopy::loading() tells how far the shard has
// come.
//
// Thread-compatible.
class InitialLoad {
 public:
  // The backup that a founding's shard is to begin with, or zero, if the metadata does not say. An
  // error: the shard must wait, or the cluster could get only a part of a backup.
  static absl::StatusOr<uint64_t> BackupOfBootstrap(const ServiceContext& context);

  // Both outlive this object, and `copy` leads.
  InitialLoad(ServiceContext& context, ShardCopy& copy) : context_(context), copy_(copy) {}

  void OnCommit(uint64_t commit_index);
  bool HasWork() const;
  void Work(const SlotSet& owned, const TimeSlice& slice);
  // The entry that must be committed before the load goes on.
  std::optional<uint64_t> awaited() const;

 private:
  absl::Status Step(const SlotSet& owned);
  void Write(Record::Kind kind, SlotId slot, const SlotPiece& piece);

  ServiceContext& context_;
  ShardCopy& copy_;
  uint32_t slot_ = copy_.loading().next.value;
  StateMachine::Pieces pieces_;  // Of `slot_`. Null: that slot has not begun.
  bool begun_ = false;           // Its first piece is written.
  std::deque<std::pair<uint64_t, size_t>> uncommitted_;  // Offsets, and bytes.
  size_t uncommitted_bytes_ = 0;
  Instant again_ = Instant::InfinitePast();  // After an error.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_INITIAL_LOAD_H_
