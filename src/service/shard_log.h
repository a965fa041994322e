// The latest records of a shard, in memory.

#ifndef CLUSTERKIT_SRC_SERVICE_SHARD_LOG_H_
#define CLUSTERKIT_SRC_SERVICE_SHARD_LOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "service/bytes.h"
#include "service/record.h"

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
    return BytesReader(EntryAt(offset).bytes()).WholeRecord();
  }
  size_t DataBytesAt(uint64_t offset) const { return EntryAt(offset).data_bytes; }
  bool BeginsBlock(uint64_t offset) const { return EntryAt(offset).begins_block != 0; }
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
    const char* begin;  // In a block.
    uint64_t begins_block : 1, head_bytes : 7, data_bytes : 56;
    std::string_view bytes() const { return {begin, size_t{head_bytes} + data_bytes}; }
  };
  struct Block {
    std::shared_ptr<char[]> bytes;  // NOLINT(modernize-avoid-c-arrays): it is not to be zeroed.
    size_t size = 0, used = 0;
    size_t records = 0;  // That are still in the log. Never zero.
  };

  const Entry& EntryAt(uint64_t offset) const { return entries_[offset - before_.offset - 1]; }

  Position before_;
  std::deque<Entry> entries_;
  std::deque<Block> blocks_;
  size_t bytes_ = 0;
  // The last position of each term that has a record here, and of that of before_. Ascending.
  std::vector<Position> ends_ = {Position()};
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SHARD_LOG_H_
