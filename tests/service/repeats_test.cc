// What a copy knows of the writes that it has executed: in memory, on disk, and at other copies.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "clusterkit/random.h"
#include "service/moving_slots.h"
#include "service/storage/bookmark.h"
#include "service/storage/request_table.h"
#include "service/test_copies.h"

namespace clusterkit {
namespace {

using Known = RequestTable::Verdict::Kind;

constexpr SlotId kAsked{7};

RequestKey KeyOf(uint64_t number, uint64_t client = 5) { return {client, number, 0, 100 + number}; }

std::string WriteOnce(ShardCopy& copy, SlotId slot, const RequestKey& key) {
  return copy.Execute(slot, "x", {RecordHeader::Form::kTimed, key.since, key}).value();
}

void FailWrite(DiskCopy& disk, const RequestKey& key) {
  disk.machine.broken = true;
  REQUIRE_FALSE(disk.copy.Execute(kAsked, "x", {RecordHeader::Form::kTimed, key.since, key}).ok());
  disk.machine.broken = false;
}

Known Knows(const ShardCopy& copy, SlotId slot, const RequestKey& key) {
  return copy.machine().requests().Judge(slot, key).kind;
}

TEST_CASE("A write is known by its slot, client and number, until its client has the answer") {
  RequestTable table(10000);
  table.Add(kAsked, KeyOf(1), "first");
  CHECK(table.Judge(kAsked, KeyOf(1)).answer == "first");
  CHECK(table.Judge(kAsked, KeyOf(2)).kind == Known::kNew);
  CHECK(table.Judge(kAsked, KeyOf(1, 6)).kind == Known::kNew);
  CHECK(table.Judge(SlotId{8}, KeyOf(1)).kind == Known::kNew);
  const size_t bytes = table.bytes();
  table.Add(kAsked, {5, 2, 2, 102}, "other");
  CHECK(table.Judge(kAsked, KeyOf(1)).kind == Known::kAnswered);
  CHECK(table.bytes() == bytes);
}

TEST_CASE("A table stays within its bytes and its time, and what it forgets is too old") {
  RequestTable table(10000);
  for (uint64_t client = 1; client <= 1000; ++client) {
    table.Raise({client, 0});
    table.Add(kAsked, KeyOf(client, client), "answer");
    REQUIRE(table.bytes() <= 10000);
  }
  CHECK(table.Judge(kAsked, KeyOf(1, 1)).kind == Known::kTooOld);
  table.Expire(1000);
  CHECK(table.Judge(kAsked, KeyOf(999, 999)).kind == Known::kTooOld);
  CHECK(table.Judge(kAsked, KeyOf(1000, 1000)).kind == Known::kRepeat);
  CHECK(table.Judge(kAsked, KeyOf(1001, 1)).kind == Known::kNew);
}

TEST_CASE("An answer of more than 4 MiB is forgotten at once") {
  const size_t excess = GENERATE(0, 1);
  const std::string answer(RequestTable::kMostAnswerBytes + excess, 'a');
  RequestTable table(SIZE_MAX), replayed(SIZE_MAX);
  table.Add(kAsked, KeyOf(1), answer);
  REQUIRE(replayed.Restore(kAsked, RequestTable::PieceOf(KeyOf(1), answer)));
  CHECK(table.Judge(kAsked, KeyOf(1)).kind == (excess > 0 ? Known::kTooOld : Known::kRepeat));
  CHECK(replayed.Judge(kAsked, KeyOf(1)).kind == table.Judge(kAsked, KeyOf(1)).kind);
}

TEST_CASE("A snapshot brings the writes and the horizon, and the state machine sees neither") {
  TestCopy leader(1, 0), replica(2);
  leader.Lead(1);
  WriteOnce(leader.copy, SlotId{9}, KeyOf(1));
  for (uint64_t number = 2; number < 8000; ++number) WriteOnce(leader.copy, kAsked, KeyOf(number));
  leader.copy.machine().ExpireRequests(KeyOf(2).since);
  Follow(replica, leader);
  CHECK(replica.machine.texts == leader.machine.texts);
  CHECK(replica.copy.machine().requests().marks() == leader.copy.machine().requests().marks());
  CHECK(Knows(replica.copy, SlotId{9}, KeyOf(1)) == Known::kTooOld);
  CHECK(replica.copy.machine().requests().Judge(kAsked, KeyOf(3)).answer == "xx");
  CHECK(Knows(replica.copy, kAsked, KeyOf(7999)) == Known::kRepeat);
}

TEST_CASE("A write that a failover takes back is new again, also after a restart") {
  DiskCopy former(1), successor(2);
  former.Lead(1);
  Follow(successor, former);
  WriteOnce(former.copy, kAsked, KeyOf(1));
  successor.Lead(2);
  Follow(former, successor);
  CHECK(Knows(former.copy, kAsked, KeyOf(1)) == Known::kNew);
  former.Restart();
  CHECK(Knows(former.copy, kAsked, KeyOf(1)) == Known::kNew);
}

TEST_CASE("A moved slot takes its writes and its time along") {
  MovingSlots f;
  WriteOnce(f.source.copy, kSlot, KeyOf(1));
  f.Plan();
  for (uint64_t number = 2; f.source.serves(); ++number) {
    REQUIRE(number < 100);
    WriteOnce(f.source.copy, kSlot, KeyOf(number));
    f.Round();
  }
  const uint64_t writes = f.source.text().size() - 4;
  for (int i = 0; i < 5; ++i) f.Round();
  REQUIRE(f.target.copy.ledger().taken().Contains(kSlot));
  for (uint64_t number = 1; number <= writes; ++number)
    CHECK(f.target.copy.machine().requests().Judge(kSlot, KeyOf(number)).answer.size() ==
          4 + number);
  CHECK(f.target.copy.machine().requests().marks().time == KeyOf(writes).since);
}

TEST_CASE("An empty slot takes the horizon along") {
  MovingSlots f;
  const SlotId empty{151};
  f.source.copy.machine().Raise({50, 40});
  f.Plan(empty);
  for (int i = 0; i < 8; ++i) f.Round();
  REQUIRE(f.target.copy.ledger().taken().Contains(empty));
  CHECK(f.target.copy.machine().requests().marks() == Watermarks{50, 40});
}

TEST_CASE("A follower has the watermarks of its shard from the first record on") {
  TestCopy leader(1), replica(2);
  leader.copy.Adopt();
  REQUIRE(leader.copy.Lead(Epoch{1}, false, {0, {50, 40}}));
  leader.feed.emplace(&leader.copy, Epoch{1}, kPatience);
  Follow(replica, leader);
  replica.Lead(2);
  CHECK(replica.copy.machine().requests().marks() == Watermarks{50, 40});
}

TEST_CASE("The journal stays small if no process lives for a round") {
  DiskCopy copy(1);
  for (uint64_t number = 1, term = 1; term <= 40; ++term) {
    copy.Lead(term);
    for (int i = 0; i < 1000; ++i, ++number) {
      copy.machine.texts.clear();
      WriteOnce(copy.copy, kAsked, {5, number, number, 100 + number});
      if (i % 100 == 0) Sync(copy.copy);
    }
    copy.Restart();
    REQUIRE(Knows(copy.copy, kAsked, KeyOf(number - 1)) == Known::kRepeat);
    REQUIRE(copy.machine.requests.entries.size() < 15000);
  }
}

TEST_CASE("After a restart a write is a repeat, or too old if the store lacks it") {
  DiskCopy copy(1);
  copy.Lead(1);
  for (uint64_t number = 1; number <= 3; ++number) WriteOnce(copy.copy, kAsked, KeyOf(number));
  const std::string fault = GENERATE("none", "no store", "first entry", "last entry");
  auto& entries = copy.machine.requests.entries;
  if (fault == "no store") copy.machine.keeps_requests = false;
  if (fault == "first entry") entries.erase(entries.begin());
  if (fault == "last entry") entries.pop_back();
  for (int restart = 0; restart < 2; ++restart) {
    copy.Restart();
    for (uint64_t number = 1; number <= 3; ++number) {
      CHECK(Knows(copy.copy, kAsked, KeyOf(number)) ==
            (fault == "none" ? Known::kRepeat : Known::kTooOld));
    }
    CHECK(Knows(copy.copy, kAsked, KeyOf(4)) == Known::kNew);
    CHECK(copy.copy.machine().requests().marks().time == KeyOf(3).since);
    copy.Lead(2 + restart);
    Sync(copy.copy);
  }
}

TEST_CASE("A first write that has failed is new to the journal after a restart") {
  DiskCopy copy(1);
  copy.Lead(1);
  FailWrite(copy, KeyOf(1));
  Sync(copy.copy);
  copy.Restart();
  CHECK(Knows(copy.copy, kAsked, KeyOf(1)) == Known::kNew);
}

TEST_CASE("The journal fits a bookmark that the state machine has saved with a failed write") {
  DiskCopy copy(1);
  copy.Lead(1);
  copy.machine.saves_despite_error = true;
  WriteOnce(copy.copy, kAsked, KeyOf(1));
  FailWrite(copy, KeyOf(2));
  const bool loses_a_later_write = GENERATE(false, true);
  if (loses_a_later_write) {
    const auto texts = copy.machine.texts;
    const std::string bookmark = copy.machine.bookmark;
    WriteOnce(copy.copy, kAsked, KeyOf(3));
    copy.machine.texts = texts;
    copy.machine.bookmark = bookmark;
  }
  copy.Restart();
  CHECK(Knows(copy.copy, kAsked, KeyOf(1)) == Known::kRepeat);
  CHECK(Knows(copy.copy, kAsked, KeyOf(2)) == Known::kNew);
  CHECK(Knows(copy.copy, kAsked, KeyOf(3)) == Known::kNew);
}

TEST_CASE("The journal stays small if all writes fail") {
  DiskCopy copy(1);
  copy.Lead(1);
  WriteOnce(copy.copy, kAsked, KeyOf(1));
  size_t longest = 0;
  for (uint64_t number = 2; number < 150000; ++number) {
    FailWrite(copy, KeyOf(number));
    if (number % 100 == 0) Sync(copy.copy);
    longest = std::max(longest, copy.machine.requests.entries.size());
  }
  CHECK(longest < 70000);
  Sync(copy.copy);
  copy.Restart();
  CHECK(Knows(copy.copy, kAsked, KeyOf(1)) == Known::kRepeat);
}

TEST_CASE("The journal stays small, and fits the data wherever a crash cuts that off") {
  Rng rng(1);
  DiskCopy copy(1);
  copy.Lead(1);
  std::map<uint16_t, uint64_t> last, saved_last;  // The number of each slot's last write.
  std::string saved = copy.machine.bookmark;
  size_t longest = 0;
  uint64_t term = 1;
  for (uint64_t number = 1; number < 150000; ++number) {
    const SlotId slot{static_cast<uint16_t>(rng.Below(50))};
    copy.machine.texts.clear();
    WriteOnce(copy.copy, slot, {5, number, number, 100 + number});
    last[slot.value] = number;
    longest = std::max(longest, copy.machine.requests.entries.size());
    if (number % 100 == 0) Sync(copy.copy);
    if (number % 100 == 0 || rng.Chance(10)) {
      saved = copy.machine.bookmark;
      saved_last = last;
    }
    if (number % 100 != 50 || !rng.Chance(5)) continue;
    copy.machine.bookmark = saved;
    copy.Restart();
    for (const auto& [id, lost] : std::exchange(last, saved_last)) {
      REQUIRE(Knows(copy.copy, SlotId{id}, KeyOf(last[id])) == Known::kRepeat);
      if (lost != last[id]) REQUIRE(Knows(copy.copy, SlotId{id}, KeyOf(lost)) == Known::kNew);
    }
    copy.Lead(++term);
  }
  CHECK(term > 2);
  CHECK(longest < 70000);
}

TEST_CASE("The bookmark of version 2 and a record with a header have these bytes") {
  using std::string_literals::operator""s;
  const TermHistory history{{{Epoch{3}, 12}}, Epoch{}};
  BookmarkFields fields{2, 77, kSlotCount, {Epoch{3}, 11}, 11, "", "", ""};
  fields.requests = {{9, 8}, 10, 4, 6};
  fields.loading = {33, SlotId{5}};
  const std::string text = "\x02\x00\x02\x00\x00\x4d\x80\x80\x01\x03\x0b"s +
                           "\x00\x01\x03\x0c\x0b\x00\x09\x08\x0a\x06\x02\x21\x05"s;
  CHECK(EncodeBookmark(fields, history) == text);
  CHECK(DecodeBookmark(text).value().fields.requests == fields.requests);
  CHECK(DecodeBookmark(text).value().fields.loading == fields.loading);

  const Record record{{Epoch{3}, 12},
                      Record::Kind::kChange,
                      kAsked,
                      "x",
                      {RecordHeader::Form::kTimed, 9, {5, 4, 3, 8}}};
  const std::string entry = "\x03\x03\x0c\x41\x01\x09\x05\x04\x01\x08\x07\x01x";
  CHECK(EncodeLogEntry(Epoch{3}, record.view()) == entry);
  CHECK(DecodeLogEntry(entry).value().record == record);
}

}  // namespace
}  // namespace clusterkit
