// A LogStore whose entries are written with each sync, under one key.

#ifndef CLUSTERKIT_ROCKSDB_BATCHED_LOG_H_
#define CLUSTERKIT_ROCKSDB_BATCHED_LOG_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clusterkit/service/state_machine.h"
#include "rocksdb/changes.h"
#include "rocksdb/texts.h"

namespace clusterkit::rocks {

class BatchedLog final : public LogStore {
 public:
  // `found`: the batches of earlier processes, by their numbers.
  explicit BatchedLog(const std::map<uint64_t, std::string>& found) {
    for (const auto& [number, batch] : found) {
      std::string_view rest = batch;
      while (const auto entry = TakeText(rest)) found_entries_.emplace_back(*entry);
      found_batches_.push_back(number);
      next_number_ = number + 1;
    }
  }

  void AppendEntry(uint64_t index, std::string_view entry) override {
    if (next_.entries.empty()) next_.entries.reserve(2 * last_bytes_);
    AppendText(next_.entries, entry);
    first_index_ = std::min(first_index_, index);
    last_index_ = std::max(last_index_, index);
  }

  void TrimEntries(uint64_t index) override {
    if (last_index_ <= index) next_.entries.clear();
    std::erase_if(batches_, [&](const auto& batch) {
      if (batch.second > index) return false;
      next_.trimmed.push_back(batch.first);
      return true;
    });
    // The indexes of what an earlier process wrote are not known, but later ones are greater.
    if (index != UINT64_MAX && index + 1 < first_index_) return;
    for (const uint64_t batch : std::exchange(found_batches_, {})) next_.trimmed.push_back(batch);
  }

  std::vector<std::string> LoadEntries() override { return std::exchange(found_entries_, {}); }

  // What the next sync is to write.
  LogChanges TakeChanges() {
    if (!next_.entries.empty()) batches_.emplace_back(next_.number = next_number_++, last_index_);
    last_index_ = 0;
    last_bytes_ = std::min(next_.entries.size(), size_t{64} << 10);
    return std::exchange(next_, {});
  }

 private:
  LogChanges next_;
  uint64_t next_number_ = 0;
  size_t last_bytes_ = 0;              // A guess at the size of the next batch.
  uint64_t first_index_ = UINT64_MAX;  // The least one of this process.
  uint64_t last_index_ = 0;            // The greatest one in `next_`.
  // The number of each batch that this process wrote, and its greatest index.
  std::vector<std::pair<uint64_t, uint64_t>> batches_;
  std::vector<uint64_t> found_batches_;
  std::vector<std::string> found_entries_;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ROCKSDB_BATCHED_LOG_H_
