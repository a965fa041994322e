#include "service/shard_log.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

constexpr size_t kLogBlockBytes = 64 << 10;
static_assert(kMostRecordHeadBytes < 128, "see Entry::head_bytes");

}  // namespace

// Records of one size fill their blocks. Otherwise the rest of a block is left unused only if it is
// shorter than the next record.
void ShardLog::Append(const RecordView& record, std::string_view encoded) {
  const size_t most = encoded.empty() ? kMostRecordHeadBytes + record.data.size() : encoded.size();
  if (blocks_.empty() || blocks_.back().size - blocks_.back().used < most) {
    Block& block = blocks_.emplace_back();
    block.size = std::max<size_t>(kLogBlockBytes / most, 1) * most;
    block.bytes.reset(new char[block.size]);
  }
  Block& block = blocks_.back();
  char* const begin = block.bytes.get() + block.used;
  BasicBytesWriter<RawBytes> out({begin});
  encoded.empty() ? out.WholeRecord(record) : out.Raw(encoded);
  const auto size = static_cast<size_t>(out.Take().end - begin);
  entries_.push_back({begin, block.used == 0, size - record.data.size(), record.data.size()});
  block.used += size;
  ++block.records;
  bytes_ += record.Bytes();
  if (ends_.back().term != record.at.term) ends_.emplace_back();
  ends_.back() = record.at;
}

EncodedRecords ShardLog::From(uint64_t offset, size_t count) const {
  const auto first = entries_.begin() + static_cast<ptrdiff_t>(offset - before_.offset - 1);
  const auto end = first + static_cast<ptrdiff_t>(count);
  if (count == 0) return {};
  size_t size = 0;
  for (auto entry = first; entry != end; ++entry) size += entry->bytes().size();
  // Most messages are of the last block.
  auto block = blocks_.rbegin();
  auto from_block_on = static_cast<ptrdiff_t>(block->records);
  while (from_block_on < entries_.end() - first)
    from_block_on += static_cast<ptrdiff_t>((++block)->records);
  const bool one_run =
      std::none_of(first + 1, end, [](const Entry& entry) { return entry.begins_block != 0; });
  if (one_run) return {count, {first->begin, size}, block->bytes};
  std::string bytes;
  bytes.reserve(size);
  for (auto entry = first; entry != end; ++entry) bytes.append(entry->bytes());
  return EncodedRecords::Of(count, std::move(bytes));
}

// The last block takes no more records, because a message may still show its former ones.
void ShardLog::GoBack(uint64_t offset) {
  const Position last = offset == before_.offset ? before_ : At(offset).at;
  while (before_.offset + entries_.size() > offset) {
    bytes_ -= entries_.back().data_bytes + sizeof(Record);
    entries_.pop_back();
    blocks_.back().size = blocks_.back().used;
    if (--blocks_.back().records == 0) blocks_.pop_back();
  }
  while (ends_.back().term > last.term) ends_.pop_back();
  ends_.back() = last;
}

// The record itself is not read, because it has long left the processor's caches.
void ShardLog::DropFirst() {
  if (ends_.front() == before_) ends_.erase(ends_.begin());
  before_ = {ends_.front().term, before_.offset + 1};
  bytes_ -= entries_.front().data_bytes + sizeof(Record);
  entries_.pop_front();
  if (--blocks_.front().records == 0) blocks_.pop_front();
}

void ShardLog::Restart(const Position& position) {
  entries_.clear();
  blocks_.clear();
  bytes_ = 0;
  before_ = position;
  ends_ = {position};
}

std::vector<Position> ShardLog::EndsDownTo(const Position& floor) const {
  std::vector<Position> ends;
  for (auto end = ends_.rbegin(); end != ends_.rend() && end->offset > floor.offset; ++end) {
    if (ends.size() + 1 < kMostEnds) ends.push_back(*end);
  }
  ends.push_back(floor);
  return ends;
}

// If both have records of a term, they have the same ones up to the end of who has fewer.
std::optional<Position> ShardLog::LastShared(const std::vector<Position>& ends) const {
  for (const Position& end : ends) {
    const auto own = std::ranges::find(ends_, end.term, &Position::term);
    if (own == ends_.end()) continue;
    const uint64_t shared = std::min(own->offset, end.offset);
    // What the other cannot go back to, or this one not go on from, is of no use.
    if (shared < ends.back().offset || shared < before_.offset) return std::nullopt;
    return Position{end.term, shared};
  }
  return std::nullopt;
}

}  // namespace clusterkit
