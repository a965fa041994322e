// A LogStore whose entries are written with each sync, under one key.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_BATCHED_LOG_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_BATCHED_LOG_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "adapters/rocksdb/changes.h"
#include "adapters/rocksdb/texts.h"
#include "clusterkit/service/state_machine.h"

namespace clusterkit::rocks {

class BatchedLog final : public LogStore {
 public:
  struct Found {
    std::map<uint64_t, std::string> batches;  // Of earlier processes, by their numbers.
    // The batches below this number are keys. With a limit, WalEntries keeps the new ones.
    uint64_t keys_end = UINT64_MAX;
  };

  BatchedLog(LogKind kind, const Found& found) : kind_(kind), keys_end_(found.keys_end) {
    for (const auto& [number, batch] : found.batches) {
      std::string_view rest = batch;
      while (const auto entry = TakeText(rest)) found_entries_.emplace_back(*entry);
      found_batches_.push_back(number);
      next_number_ = number + 1;
    }
  }

  void AppendEntry(uint64_t index, std::string_view entry) override {
    AppendText(entries_, entry);
    first_index_ = std::min(first_index_, index);
    last_index_ = std::max(last_index_, index);
  }

  void TrimEntries(uint64_t index) override {
    if (last_index_ <= index) entries_.clear();
    std::erase_if(batches_, [&](const auto& batch) {
      if (batch.second > index) return false;
      trimmed_.push_back(batch.first);
      return true;
    });
    // The indexes of what an earlier process wrote are not known, but later ones are greater.
    if (index != UINT64_MAX && index + 1 < first_index_) return;
    for (const uint64_t batch : std::exchange(found_batches_, {})) trimmed_.push_back(batch);
  }

  std::vector<std::string> LoadEntries() override { return std::exchange(found_entries_, {}); }

  size_t unsynced_bytes() const { return entries_.size(); }
  // Adds what the next sync is to write.
  void TakeChanges(std::string& out) {
    using Kind = StoredChange::Kind;
    const bool in_wal = keys_end_ != UINT64_MAX;
    for (const uint64_t number : trimmed_) {
      const std::string key = NumberKey(LogPrefix(kind_), number);
      if (number < keys_end_) StoredChange{Kind::kTrimBatch, key}.AppendTo(out);
      if (in_wal) StoredChange{Kind::kTrimInWal, key}.AppendTo(out);
    }
    if (!entries_.empty()) {
      const std::string key = NumberKey(LogPrefix(kind_), next_number_);
      StoredChange{in_wal ? Kind::kKeepInWal : Kind::kKeepBatch, key, entries_}.AppendTo(out);
      batches_.emplace_back(next_number_++, last_index_);
    }
    last_index_ = 0;
    trimmed_.clear();
    entries_.clear();
    if (entries_.capacity() > kMostKeptBytes) entries_.shrink_to_fit();
  }

 private:
  static constexpr size_t kMostKeptBytes = 64 << 10;

  const LogKind kind_;
  const uint64_t keys_end_;
  std::string entries_;            // Of the next batch, each behind its length.
  std::vector<uint64_t> trimmed_;  // The numbers of the batches that the next sync deletes.
  uint64_t next_number_ = 0;
  uint64_t first_index_ = UINT64_MAX;  // The least one of this process.
  uint64_t last_index_ = 0;            // The greatest one in `entries_`.
  // The number of each batch that this process wrote, and its greatest index.
  std::vector<std::pair<uint64_t, uint64_t>> batches_;
  std::vector<uint64_t> found_batches_;
  std::vector<std::string> found_entries_;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_BATCHED_LOG_H_
