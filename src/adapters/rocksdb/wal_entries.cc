// The changes of a log are two pieces of log data. The first has decimal numbers between blanks:
// the family, the new batch, and the trimmed batches. The second has the entries of the new batch.

#include "adapters/rocksdb/wal_entries.h"

#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace clusterkit::rocks {
namespace {

// A Handler's own functions end the iteration at any family but the default one.
struct LogDataFinder final : ::rocksdb::WriteBatch::Handler {
  using Slice = ::rocksdb::Slice;
  using Status = ::rocksdb::Status;
  Status PutCF(uint32_t, const Slice&, const Slice&) override { return {}; }
  Status DeleteCF(uint32_t, const Slice&) override { return {}; }
  Status SingleDeleteCF(uint32_t, const Slice&) override { return {}; }
  Status DeleteRangeCF(uint32_t, const Slice&, const Slice&) override { return {}; }
  void LogData(const Slice& piece) override { pieces.push_back(piece.ToString()); }

  std::vector<std::string> pieces;
};

}  // namespace

::rocksdb::Status WalEntries::Put(uint32_t family, const LogChanges& changes,
                                  ::rocksdb::WriteBatch& batch) {
  if (changes.entries.empty() && changes.trimmed.empty()) return {};
  std::string head = absl::StrCat(family, " ", changes.number);
  for (const uint64_t number : changes.trimmed) absl::StrAppend(&head, " ", number);
  const ::rocksdb::Status status = batch.PutLogData(head);
  return status.ok() ? batch.PutLogData(changes.entries) : status;
}

WalEntries::Batches WalEntries::Take(uint32_t family) {
  auto found = found_.extract(family);
  return found.empty() ? Batches() : std::move(found.mapped());
}

WalEntries::WalProcessingOption WalEntries::LogRecordFound(unsigned long long /*number*/,
                                                           const std::string& /*file*/,
                                                           const ::rocksdb::WriteBatch& batch,
                                                           ::rocksdb::WriteBatch* /*other*/,
                                                           bool* /*changed*/) {
  Find(batch);
  return WalProcessingOption::kContinueProcessing;
}

void WalEntries::Find(const ::rocksdb::WriteBatch& batch) {
  LogDataFinder finder;
  batch.Iterate(&finder).PermitUncheckedError();  // The replay meets the same damage.
  for (size_t at = 0; at + 1 < finder.pieces.size(); at += 2) {
    std::vector<uint64_t> head;
    for (const absl::string_view word : absl::StrSplit(finder.pieces[at], ' ')) {
      if (uint64_t number = 0; absl::SimpleAtoi(word, &number)) head.push_back(number);
    }
    if (head.size() < 2) continue;
    Batches& batches = found_[static_cast<uint32_t>(head[0])];
    for (size_t trimmed = 2; trimmed < head.size(); ++trimmed) batches.erase(head[trimmed]);
    if (!finder.pieces[at + 1].empty()) batches[head[1]] = std::move(finder.pieces[at + 1]);
  }
}

}  // namespace clusterkit::rocks
