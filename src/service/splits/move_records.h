// The records by which slots move, and which of them no failover takes back.

#ifndef CLUSTERKIT_SERVICE_SPLITS_MOVE_RECORDS_H_
#define CLUSTERKIT_SERVICE_SPLITS_MOVE_RECORDS_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "clusterkit/slot.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

class MoveRecords {
 public:
  // `copy` outlives this, and leads.
  explicit MoveRecords(ShardCopy* copy) : copy_(copy), began_(copy->log().end().offset) {}

  // The records up to here are safe.
  void OnSafe(uint64_t offset) {
    safe_ = offset;
    awaited_ = 0;
  }
  void Write(Record::Kind kind, SlotId slot, std::string data) {
    written_[slot] = copy_->Write(kind, slot, std::move(data));
  }
  bool IsSafe(uint64_t offset) {
    if (safe_ < offset) awaited_ = std::max(awaited_, offset);
    return safe_ >= offset;
  }
  // Of the last record that moved the slot, if it was written in this term.
  bool IsSafe(SlotId slot) {
    const auto written = written_.find(slot);
    return IsSafe(written == written_.end() ? began_ : written->second);
  }
  // Whether it was written in this term, and no failover has to keep it.
  bool IsUndecided(SlotId slot) const {
    const auto written = written_.find(slot);
    return written != written_.end() && written->second > safe_;
  }
  // The last one that somebody has asked for since OnSafe(), and that is not safe. Zero: none.
  uint64_t awaited() const { return awaited_; }

 private:
  ShardCopy* copy_;
  const uint64_t began_;
  uint64_t safe_ = 0, awaited_ = 0;
  std::map<SlotId, uint64_t> written_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SPLITS_MOVE_RECORDS_H_
