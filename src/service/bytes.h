// The entries of a log, and their parts, as bytes.

#ifndef CLUSTERKIT_SRC_SERVICE_BYTES_H_
#define CLUSTERKIT_SRC_SERVICE_BYTES_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "service/storage/record.h"

namespace clusterkit {

// Added to the kind of a record whose header follows.
inline constexpr uint64_t kWithHeader = 64;
// Added to the form of a header: RecordHeader::failed.
inline constexpr uint64_t kFailedForm = 64;
// Of times, which leaves room to add to them. It is in the year 38,000.
inline constexpr uint64_t kLatestTime = uint64_t{1} << 60;

// Of a whole record without its data: eleven numbers at most.
inline constexpr size_t kMostRecordHeadBytes = 110;

// The times from 1988 to 4253 take eight bytes, and each record has one or two. So they are read
// and written as one word, of which all bytes but the last say that more follow.
inline constexpr bool kWordsOfTimes = std::endian::native == std::endian::little;
inline constexpr uint64_t kSevenMore = 0x0080808080808080;

// Takes the place of a string where there is known to be room.
struct RawBytes {
  char* end = nullptr;

  void push_back(char byte) { *end++ = byte; }
  void append(std::string_view bytes) { end = std::copy(bytes.begin(), bytes.end(), end); }
};

template <typename Out>
class BasicBytesWriter : public ByteWriter<Out> {
 public:
  using ByteWriter<Out>::ByteWriter, ByteWriter<Out>::Bytes, ByteWriter<Out>::Number,
      ByteWriter<Out>::Raw;

  // As Number().
  void Time(uint64_t micros) {
    if (!kWordsOfTimes || micros >> 49 == 0 || micros >> 56 != 0) return Number(micros);
    uint64_t word = (micros & 0x000000000fffffff) | (micros & 0x00fffffff0000000) << 4;
    word = (word & 0x00003fff00003fff) | (word & 0x0fffc0000fffc000) << 2;
    word = (word & 0x007f007f007f007f) | (word & 0x3f803f803f803f80) << 1 | kSevenMore;
    Raw(std::string_view(reinterpret_cast<const char*>(&word), sizeof(word)));
  }
  void At(const Position& position) {
    Number(position.term.value);
    Number(position.offset);
  }
  void Key(const RequestKey& key) {
    Number(key.client);
    if (key.client == 0) return;
    Number(key.number);
    Number(key.number - key.answered_below);
    Time(key.since);
  }
  void Header(const RecordHeader& header) {
    Number(static_cast<uint64_t>(header.form) + (header.failed ? kFailedForm : 0));
    Time(header.time);
    header.form == RecordHeader::Form::kMarks ? Number(header.request.since) : Key(header.request);
  }
  void Marks(const Watermarks& marks) {
    Number(marks.time);
    Number(marks.horizon);
  }
  [[gnu::flatten]] void WholeRecord(const RecordView& record) {
    At(record.at);
    const bool plain = record.header.form == RecordHeader::Form::kPlain && !record.header.failed;
    Number(static_cast<uint64_t>(record.kind) + (plain ? 0 : kWithHeader));
    if (!plain) Header(record.header);
    Number(record.slot.value);
    Bytes(record.data);
  }
};
using BytesWriter = BasicBytesWriter<std::string>;

class BytesReader : public ByteReader {
 public:
  using ByteReader::ByteReader;

  // As Number(kLatestTime).
  uint64_t Time() {
    uint64_t word = 0;
    if (kWordsOfTimes && rest().size() >= sizeof(word))
      std::memcpy(&word, rest().data(), sizeof(word));
    if ((word & 0x8080808080808080) != kSevenMore) return Number(kLatestTime);
    Raw(sizeof(word));
    word = (word & 0x007f007f007f007f) | (word & 0x7f007f007f007f00) >> 1;
    word = (word & 0x00003fff00003fff) | (word & 0x3fff00003fff0000) >> 2;
    return (word & 0x000000000fffffff) | (word & 0x0fffffff00000000) >> 4;
  }
  Position At() {
    Position position;
    position.term.value = Number();
    position.offset = Number();
    return position;
  }
  SlotId Slot() { return SlotId{static_cast<uint16_t>(Number(kSlotCount - 1))}; }
  RequestKey Key() {
    RequestKey key;
    key.client = Number();
    if (key.client == 0) return key;
    key.number = Number();
    key.answered_below = key.number - Number(key.number);
    key.since = Time();
    return key;
  }
  RecordHeader Header() {
    RecordHeader header;
    const uint64_t marked = Number(), form = marked & ~kFailedForm;
    if (form > static_cast<uint64_t>(RecordHeader::Form::kQuery)) Fail();
    header.form = static_cast<RecordHeader::Form>(ok() ? form : 0);
    header.failed = marked != form;
    header.time = Time();
    header.request = header.form == RecordHeader::Form::kMarks
                         ? RequestKey{.since = Number(kLatestTime)}
                         : Key();
    return header;
  }
  Watermarks Marks() {
    Watermarks marks;
    marks.time = Number(kLatestTime);
    marks.horizon = Number(kLatestTime);
    return marks;
  }
  // The copy lives in registers, whereas this reader would be written back after each number.
  [[gnu::flatten]] RecordView WholeRecord() {
    BytesReader in = *this;
    const RecordView record = in.RecordFields();
    *this = in;
    return record;
  }

 private:
  RecordView RecordFields() {
    const Position at = At();
    const uint64_t kind = Number();
    if ((kind & ~kWithHeader) > static_cast<uint64_t>(Record::Kind::kLoadEnds)) Fail();
    const RecordHeader header = (kind & kWithHeader) != 0 ? Header() : RecordHeader();
    const SlotId slot = Slot();
    return {at, static_cast<Record::Kind>(ok() ? kind & ~kWithHeader : 0), slot, Bytes(), header};
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_BYTES_H_
