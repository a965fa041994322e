#include "service/storage/shard_log.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

namespace clusterkit {
namespace {

constexpr size_t kLogBlockBytes = 64 << 10;
static_assert(kMostRecordHeadBytes < 256, "see Entry::head_bytes");

// The memory of a long log has left the processor's caches when it is used again.
constexpr size_t kCacheLineBytes = 64, kBytesAhead = 1024, kEntriesAhead = 32;

}  // namespace

// Most records that are asked for have just come.
const ShardLog::Block& ShardLog::EarlierBlockOf(uint64_t offset) const {
  const auto previous = std::prev(blocks_.end(), 2);
  if (offset >= previous->first) return *previous;
  return *std::prev(std::ranges::upper_bound(blocks_.begin(), previous, offset, {}, &Block::first));
}

// Records of one size fill their blocks. Otherwise the rest of a block is left unused only if it is
// shorter than the next record.
[[gnu::noinline]] void ShardLog::AddBlock(uint64_t first, size_t record_bytes) {
  const size_t records = std::max<size_t>(kLogBlockBytes / record_bytes, 1);
  const size_t before = blocks_.empty() ? 0 : blocks_.back().entries.size();
  Block& block = blocks_.emplace_back();
  block.size = records * record_bytes;
  block.bytes.reset(new char[block.size]);
  block.first = first;
  block.entries.reserve(before + before / 8);
}

[[gnu::flatten]] void ShardLog::Append(const RecordView& record, std::string_view encoded) {
  const size_t most = encoded.empty() ? kMostRecordHeadBytes + record.data.size() : encoded.size();
  if (blocks_.empty() || blocks_.back().size - blocks_.back().used < most)
    AddBlock(record.at.offset, most);
  Block& block = blocks_.back();
  char* const begin = block.bytes.get() + block.used;
  BasicBytesWriter<RawBytes> out({begin});
  encoded.empty() ? out.WholeRecord(record) : out.Raw(encoded);
  const auto size = static_cast<size_t>(out.Take().end - begin);
  const size_t ahead = std::min(block.used + kBytesAhead + std::min(size, kBytesAhead), block.size);
  for (size_t line = block.used + kBytesAhead; line < ahead; line += kCacheLineBytes)
    __builtin_prefetch(block.bytes.get() + line, /*rw=*/1);
  block.used += size;
  block.entries.push_back({size - record.data.size(), block.used});
  bytes_ += record.Bytes();
  if (ends_.back().term != record.at.term) ends_.push_back(record.at);
  ends_.back().offset = record.at.offset;
}

[[gnu::flatten]] size_t ShardLog::AppendRun(std::string_view encoded, size_t max_bytes,
                                            uint64_t expendable) {
  if (blocks_.empty()) return 0;
  Block& block = blocks_.back();
  expendable = std::min(expendable, block.first - 1);  // The block itself has to stay.
  encoded = encoded.substr(0, block.size - block.used);
  size_t taken = 0;
  for (BytesReader in(encoded); taken < encoded.size();) {
    const RecordView record = in.WholeRecord();
    if (!in.ok() || record.at.term != end().term || !Continues(record) || record.header.failed)
      break;
    while (bytes_ + record.Bytes() > max_bytes && before_.offset < expendable) DropFirst();
    if (bytes_ + record.Bytes() > max_bytes) break;
    const size_t size = encoded.size() - in.rest().size() - taken;
    taken += size;
    block.entries.push_back({size - record.data.size(), block.used + taken});
    bytes_ += record.Bytes();
    ends_.back().offset = record.at.offset;
  }
  block.used += encoded.copy(block.bytes.get() + block.used, taken);
  return taken;
}

EncodedRecords ShardLog::From(uint64_t offset, size_t count) const {
  if (count == 0) return {};
  const uint64_t last = offset + count - 1;
  if (const Block& block = BlockOf(offset); last <= block.last())
    return {count, block.Bytes(offset, last), block.bytes};
  std::string bytes;
  while (offset <= last) {
    const Block& block = BlockOf(offset);
    bytes.append(block.Bytes(offset, std::min(last, block.last())));
    offset = block.last() + 1;
  }
  return EncodedRecords::Of(count, std::move(bytes));
}

// The last block takes no more records, because a message may still show its former ones.
void ShardLog::GoBack(uint64_t offset) {
  const Position last = offset == before_.offset ? before_ : At(offset).at;
  for (uint64_t dropped = end().offset; dropped > offset; --dropped) {
    Block& block = blocks_.back();
    bytes_ -= block.DataBytesAt(dropped) + sizeof(Record);
    block.entries.pop_back();
    block.size = block.used;
    if (block.entries.empty() || dropped == before_.offset + 1) blocks_.pop_back();
  }
  while (ends_.back().term > last.term) ends_.pop_back();
  ends_.back() = last;
}

// The record itself is not read, because it has long left the processor's caches.
void ShardLog::DropFirst() {
  if (ends_.front().offset == before_.offset) ends_.erase(ends_.begin());
  before_.term = ends_.front().term;
  const Block& block = blocks_.front();
  bytes_ -= block.DataBytesAt(++before_.offset) + sizeof(Record);
  if (before_.offset == block.last()) return blocks_.pop_front();
  const uint64_t soon = std::min(before_.offset + kEntriesAhead, block.last());
  __builtin_prefetch(&block.entries[soon - block.first]);
}

void ShardLog::Restart(const Position& position) {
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
