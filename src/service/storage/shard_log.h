// The latest records of a shard, in memory.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SHARD_LOG_H_
#define CLUSTERKIT_SERVICE_STORAGE_SHARD_LOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "service/bytes.h"
#include "service/storage/record.h"

namespace clusterkit {

// Records without a gap, and the position of the one before the first of them. They lie one behind
// the other in blocks, in the form in which they are sent.
class ShardLog {
 public:
  const Position& before() const { return before_; }
  Position end() const { return ends_.back(); }
  size_t bytes() const { return bytes_; }  // See Record::Bytes().

  // These REQUIRE: before().offset < offset <= end().offset. The view lasts as long as the record.
  RecordView At(uint64_t offset) const {
    BytesReader in(BlockOf(offset).Bytes(offset, offset));
    return in.WholeRecord();
  }
  size_t DataBytesAt(uint64_t offset) const { return BlockOf(offset).DataBytesAt(offset); }
  bool BeginsBlock(uint64_t offset) const { return BlockOf(offset).first == offset; }
  // So many records from `offset` on, all of which must be here. They are not copied if they lie in
  // one block.
  EncodedRecords From(uint64_t offset, size_t count) const;
  // Whether the record of this position is here, or the one before the first.
  bool Has(const Position& at) const {
    if (at.offset == 0 || at.offset < before_.offset || at.offset > end().offset) return false;
    return at == before_ || (at.offset > before_.offset && At(at.offset).at == at);
  }
  // Whether the record comes next, and not from an earlier term.
  bool Continues(const RecordView& record) const {
    return record.at.offset == end().offset + 1 && record.at.term >= end().term;
  }
  // `encoded` is empty, or what `record` was read from. REQUIRES: Continues(record).
  void Append(const RecordView& record, std::string_view encoded = {});
  // Appends records from the beginning of `encoded` with one copy, and returns their length. To
  // stay within `max_bytes` it drops old records, up to the offset `expendable`. It ends before a
  // record that needs more than that, such as one of a new term, and leaves that record to
  // Append().
  size_t AppendRun(std::string_view encoded, size_t max_bytes, uint64_t expendable);
  // Drops all later records. REQUIRES: before().offset <= offset <= end().offset.
  void GoBack(uint64_t offset);
  // Drops the oldest record. REQUIRES: there is one.
  void DropFirst();
  // Forgets everything. What follows `position` comes next.
  void Restart(const Position& position);

  // The last position of each term from `floor` on, the latest first, and `floor` itself. At most
  // kMostEnds: if there are more terms, the oldest are left out.
  static constexpr size_t kMostEnds = 64;
  std::vector<Position> EndsDownTo(const Position& floor) const;
  // The latest position that this log shares with one which has these ends. Empty: none that this
  // log still knows.
  std::optional<Position> LastShared(const std::vector<Position>& ends) const;

 private:
  struct Entry {
    uint64_t head_bytes : 8, end : 56;  // In its block.
  };
  struct Block {
    std::shared_ptr<char[]> bytes;  // NOLINT(modernize-avoid-c-arrays): it is not to be zeroed.
    size_t size = 0, used = 0;
    uint64_t first = 0;          // The offset of its first record, which may have been dropped.
    std::vector<Entry> entries;  // From that one on. The last one is still in the log.

    uint64_t last() const { return first + entries.size() - 1; }
    size_t BeginOf(uint64_t offset) const {
      return offset == first ? 0 : entries[offset - first - 1].end;
    }
    size_t DataBytesAt(uint64_t offset) const {
      const Entry& entry = entries[offset - first];
      return entry.end - BeginOf(offset) - entry.head_bytes;
    }
    std::string_view Bytes(uint64_t from, uint64_t to) const {
      return {bytes.get() + BeginOf(from), entries[to - first].end - BeginOf(from)};
    }
  };

  const Block& BlockOf(uint64_t offset) const {
    return offset >= blocks_.back().first ? blocks_.back() : EarlierBlockOf(offset);
  }
  const Block& EarlierBlockOf(uint64_t offset) const;
  void AddBlock(uint64_t first, size_t record_bytes);

  Position before_;
  std::deque<Block> blocks_;
  size_t bytes_ = 0;
  // The last position of each term that has a record here, and of that of before_. Ascending.
  std::vector<Position> ends_ = {Position()};
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SHARD_LOG_H_
