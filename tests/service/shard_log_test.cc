// The log in blocks, beside a plain list of records.

#include "service/storage/shard_log.h"

#include <algorithm>
#include <deque>
#include <string>
#include <string_view>

#include "clusterkit/random.h"
#include "service/test_copies.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

Record RecordAfter(const Position& end, Rng& rng) {
  const size_t size = rng.Chance(50) ? rng.Below(150000) : rng.Below(300);
  Record record{{Epoch{end.term.value + (rng.Chance(50) ? 1 : 0)}, end.offset + 1},
                Record::Kind::kChange,
                SlotId{static_cast<uint16_t>(rng.Below(kSlotCount))},
                std::string(size, static_cast<char>(rng.Next()))};
  if (rng.Chance(500))
    record.header = {RecordHeader::Form::kTimed, kLatestTime, {UINT64_MAX, UINT64_MAX, 0, 7}};
  return record;
}

TEST_CASE("A log gives back its records, whatever is added and dropped at its ends") {
  Rng rng(29);
  ShardLog log;
  std::deque<Record> records;
  Position before;
  EncodedRecords held;  // It outlives the next step, whatever that does to the log.
  std::string held_copy;
  for (int step = 0; step < 5000; ++step) {
    INFO("step " << step);
    const uint64_t kind = rng.Below(100);
    if (kind < 55 || records.empty()) {
      const Record& record = records.emplace_back(RecordAfter(log.end(), rng));
      log.Append(record.view(), rng.Chance(500) ? Encoded(record).bytes : std::string_view());
    } else if (kind < 97) {
      before = records.front().at;
      records.pop_front();
      log.DropFirst();
    } else {
      records.resize(rng.Below(records.size() + 1));
      log.GoBack(before.offset + records.size());
    }
    REQUIRE(log.before() == before);
    REQUIRE(log.end() == (records.empty() ? before : records.back().at));
    std::string encoded;
    size_t bytes = 0;
    for (const Record& record : records) {
      REQUIRE(log.At(record.at.offset).Copy() == record);
      REQUIRE(log.LastShared({record.at}) == record.at);
      encoded += Encoded(record).bytes;
      bytes += record.Bytes();
    }
    REQUIRE(log.bytes() == bytes);
    REQUIRE((log.From(before.offset + 1, records.size()).bytes == encoded));
    REQUIRE((held.bytes == held_copy));
    if (records.empty()) continue;
    const Record& one = records[rng.Below(records.size())];
    held = log.From(one.at.offset, 1);
    held_copy = Encoded(one).bytes;
  }
}

TEST_CASE("A run of records leaves the log as the same records do one by one") {
  constexpr size_t kMaxBytes = 200'000;
  Rng rng(4);
  ShardLog log, single;
  size_t in_runs = 0;
  for (int message = 0; message < 300; ++message) {
    INFO("message " << message);
    std::string encoded;
    const uint64_t first = single.end().offset + 1;
    for (uint64_t left = 1 + rng.Below(40); left > 0; --left) {
      const Record record = RecordAfter(single.end(), rng);
      encoded += Encoded(record).bytes;
      single.Append(record.view());
    }
    for (std::string_view rest = encoded; !rest.empty();) {
      const size_t before = log.bytes();
      const uint64_t expendable = log.before().offset + rng.Below(100);
      const size_t taken = log.AppendRun(rest, kMaxBytes, expendable);
      REQUIRE(log.before().offset <= expendable);
      REQUIRE(log.bytes() <= std::max(before, kMaxBytes));
      in_runs += taken;
      BytesReader in(rest.substr(taken));
      if (!in.rest().empty()) log.Append(in.WholeRecord());
      rest = in.rest();
    }
    while (single.before().offset < log.before().offset) single.DropFirst();
    REQUIRE(log.before() == single.before());
    REQUIRE(log.end() == single.end());
    REQUIRE(log.bytes() == single.bytes());
    const uint64_t from = std::max(first, log.before().offset + 1);
    const size_t count = log.end().offset - from + 1;
    REQUIRE((log.From(from, count).bytes == single.From(from, count).bytes));
    for (uint64_t offset = from; offset <= log.end().offset; ++offset)
      REQUIRE(log.DataBytesAt(offset) == single.At(offset).data.size());
  }
  CHECK(in_runs > kMaxBytes);
}

TEST_CASE("A run ends before a record that is cut, out of turn or of another term") {
  const auto encoded = [](uint64_t term, uint64_t offset) {
    return std::string(Encoded({{Epoch{term}, offset}, Record::Kind::kChange, {}, "data"}).bytes);
  };
  const std::string third = encoded(5, 3);
  for (const std::string& odd : {third.substr(0, third.size() - 1), encoded(5, 2), encoded(5, 4),
                                 encoded(4, 3), encoded(6, 3)}) {
    ShardLog log;
    log.Append({{Epoch{5}, 1}, Record::Kind::kTerm, {}, ""});
    CHECK(log.AppendRun(encoded(5, 2) + odd, SIZE_MAX, 0) == encoded(5, 2).size());
    CHECK(log.end() == Position{Epoch{5}, 2});
  }
}

TEST_CASE("A time has the bytes of any other number") {
  for (int bits = 0; bits < 64; ++bits) {
    const uint64_t top = uint64_t{1} << bits;
    for (const uint64_t time : {top - 1, top, top | (0x5a3c96e1d2b4870f & (top - 1))}) {
      BytesWriter as_time, as_number;
      as_time.Time(time);
      as_number.Number(time);
      const std::string text = as_time.Take(), expected = as_number.Take();
      REQUIRE(text == expected);
      const std::string whole = text + std::string(9, '\xff');
      BytesReader in(whole);
      CHECK(in.Time() == (time <= kLatestTime ? time : 0));
      CHECK(in.rest().size() == (time <= kLatestTime ? 9 : 0));
      BytesReader cut(std::string_view(text).substr(0, text.size() - 1));
      cut.Time();
      CHECK_FALSE(cut.ok());
    }
  }
}

TEST_CASE("Numbers of each length are read back, at the end of a text and within it") {
  for (int bits = 0; bits < 64; ++bits) {
    const uint64_t top = uint64_t{1} << bits;
    for (const uint64_t number : {top - 1, top, top | (0x5a3c96e1d2b4870f & (top - 1))}) {
      BytesWriter out;
      out.Number(number);
      const std::string text = out.Take();
      for (const std::string& after : {std::string(), std::string(9, '\xff'), std::string(9, 1)}) {
        const std::string whole = text + after;
        BytesReader in(whole);
        CHECK(in.Number() == number);
        CHECK(in.rest() == after);
      }
      BytesReader cut(std::string_view(text).substr(0, text.size() - 1));
      cut.Number();
      CHECK_FALSE(cut.ok());
    }
  }
}

}  // namespace
}  // namespace clusterkit
