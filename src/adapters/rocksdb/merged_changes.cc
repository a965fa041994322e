#include "adapters/rocksdb/merged_changes.h"

#include <rocksdb/write_batch.h>

#include <algorithm>
#include <string>
#include <tuple>

#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/wal_entries.h"

namespace clusterkit::rocks {
namespace {

using RocksStatus = ::rocksdb::Status;

// Slots with more keys get a range tombstone. Each of these makes all later reads dearer, until it
// is compacted.
constexpr size_t kMostPointDeletes = 10000;
// Joined batches of answers stay below the size of a blob.
constexpr size_t kJoinedBytes = 8 << 10;

RocksStatus DeleteSlots(uint32_t first, uint32_t end, const MergedChanges::Target& target) {
  auto* const family = target.family.get();
  const std::string from = Database::Key(first);
  const Database::Range range(target.db, family, from, Database::Key(end));
  std::vector<std::string> keys;
  uint64_t bytes = 0;
  for (; range.at->Valid(); range.at->Next()) {
    if (keys.size() == kMostPointDeletes) {
      const ::rocksdb::Range all(from, range.end);
      uint64_t stored = 0;
      target.db.GetApproximateSizes(family, &all, 1, &stored).PermitUncheckedError();
      target.reclaimer.OnDeleted(target.family, bytes + stored);
      return target.batch.DeleteRange(family, from, range.end);
    }
    keys.push_back(range.at->key().ToString());
    bytes += keys.back().size() + range.at->value().size();
  }
  if (bytes > 0) target.reclaimer.OnDeleted(target.family, bytes);
  RocksStatus status = range.at->status();
  for (const std::string& key : keys) {
    if (status.ok()) status = target.batch.Delete(family, key);
  }
  return status;
}

// The sizes of a few values stand for all. An odd step meets keys that come in pairs.
RocksStatus NoteDeleted(const std::vector<std::string_view>& keys,
                        const MergedChanges::Target& target) {
  constexpr size_t kSamples = 4, kLongestStep = 64;
  const size_t step = std::min(keys.size() / kSamples, kLongestStep) | 1;
  uint64_t bytes = 0;
  for (size_t i = 0; i < keys.size(); i += step) {
    std::string value;
    RocksStatus status = target.db.Get({}, target.family.get(), keys[i], &value);
    if (status.IsNotFound()) continue;
    if (!status.ok()) return status;
    bytes += (keys[i].size() + value.size()) * std::min(step, keys.size() - i);
  }
  if (bytes > 0) target.reclaimer.OnDeleted(target.family, bytes);
  return {};
}

}  // namespace

RocksStatus MergedChanges::Read(std::string_view syncs, ByFamily& families) {
  MergedChanges* family = nullptr;
  while (!syncs.empty()) {
    const std::optional<StoredChange> change = StoredChange::TakeFrom(syncs);
    if (change && change->kind == StoredChange::Kind::kBegin)
      family = &families[static_cast<uint32_t>(NumberIn(change->key))];
    if (!change || family == nullptr)
      return RocksStatus::Corruption("a logged change is malformed");
    family->Add(*change);
  }
  return {};
}

void MergedChanges::Add(const StoredChange& change) {
  using Kind = StoredChange::Kind;
  const auto slot = static_cast<uint32_t>(NumberIn(change.key.substr(0, 2)));
  const auto order = static_cast<uint32_t>(keys_.size());
  Batches& batches = change.kind >= Kind::kKeepInWal                 ? records_in_wal_
                     : change.key.starts_with(LogPrefix(kRecordLog)) ? records_
                                                                     : requests_;
  switch (change.kind) {
    case Kind::kBegin:
      if (!follows_) follows_ = static_cast<uint32_t>(NumberIn(change.key) >> 32);
      bookmark_ = change.value;
      return;
    case Kind::kPut:
      return keys_.push_back({slot, order, change.key, change.value});
    case Kind::kDelete:
      return keys_.push_back({slot, order, change.key, std::nullopt});
    case Kind::kClear:
      cleared_[slot] = order;
      return;
    case Kind::kKeepBatch:
    case Kind::kKeepInWal:
      batches.kept.insert_or_assign(batches.kept.end(), change.key, change.value);
      return;
    case Kind::kTrimBatch:
    case Kind::kTrimInWal:
      return batches.Trim(change.key);
  }
}

RocksStatus MergedChanges::Fill(const Target& target) {
  RocksStatus status = FillClears(target);
  if (status.ok()) status = FillKeys(target);
  if (status.ok()) status = FillRequests(target);
  return status.ok() ? FillRecords(target) : status;
}

// Neighbours are cleared together.
RocksStatus MergedChanges::FillClears(const Target& target) const {
  RocksStatus status;
  for (auto next = cleared_.begin(); next != cleared_.end() && status.ok();) {
    const uint32_t first = next->first;
    uint32_t end = first;
    for (; next != cleared_.end() && next->first == end; ++next) ++end;
    status = DeleteSlots(first, end, target);
  }
  return status;
}

RocksStatus MergedChanges::FillKeys(const Target& target) {
  std::ranges::sort(keys_, [](const KeyChange& a, const KeyChange& b) {
    return a.slot != b.slot ? a.slot < b.slot : std::tie(a.key, a.order) < std::tie(b.key, b.order);
  });
  std::vector<std::string_view> deleted;
  for (size_t i = 0; i < keys_.size(); ++i) {
    const KeyChange& change = keys_[i];
    if (i + 1 < keys_.size() && keys_[i + 1].key == change.key) continue;
    if (const auto at = cleared_.find(change.slot);
        at != cleared_.end() && change.order < at->second)
      continue;
    if (!change.value) deleted.push_back(change.key);
    RocksStatus status = change.value
                             ? target.batch.Put(target.family.get(), change.key, *change.value)
                             : target.batch.Delete(target.family.get(), change.key);
    if (!status.ok()) return status;
  }
  return NoteDeleted(deleted, target);
}

// Each key of a log is written once, so a flush drops it together with its tombstone.
RocksStatus MergedChanges::FillRecords(const Target& target) const {
  auto* const family = target.family.get();
  LogChanges trim;
  for (const std::string_view key : records_in_wal_.trimmed) trim.trimmed.push_back(NumberIn(key));
  RocksStatus status = WalEntries::Put(family->GetID(), trim, target.batch);
  for (const auto& [key, entries] : records_in_wal_.kept) {
    if (status.ok())
      status = WalEntries::Put(family->GetID(), {entries, NumberIn(key)}, target.batch);
  }
  for (const std::string_view key : records_.trimmed) {
    if (status.ok()) status = target.batch.SingleDelete(family, key);
  }
  for (const auto& [key, entries] : records_.kept) {
    if (status.ok()) status = target.batch.Put(family, key, entries);
  }
  return status;
}

// Batches of answers are trimmed in their order, so several can share the key of the last one.
// Most trimmed batches then have no key, and only a look at the database tells which have one.
RocksStatus MergedChanges::FillRequests(const Target& target) {
  auto* const family = target.family.get();
  RocksStatus status;
  if (std::vector<std::string_view>& trimmed = requests_.trimmed; !trimmed.empty()) {
    std::ranges::sort(trimmed);
    const Database::Range range(target.db, family, trimmed.front(),
                                std::string(trimmed.back()) + '\0');
    for (; range.at->Valid() && status.ok(); range.at->Next()) {
      if (std::ranges::binary_search(trimmed, range.at->key().ToStringView()))
        status = target.batch.SingleDelete(family, range.at->key());
    }
    if (status.ok()) status = range.at->status();
  }
  std::string joined;
  for (auto next = requests_.kept.begin(); next != requests_.kept.end() && status.ok();) {
    const auto& [key, entries] = *next++;
    joined += entries;
    if (next != requests_.kept.end() && joined.size() + next->second.size() <= kJoinedBytes)
      continue;
    status = target.batch.Put(family, key, joined);
    joined.clear();
  }
  return status;
}

}  // namespace clusterkit::rocks
