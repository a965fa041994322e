// Catching up ends, moves only what differs, and takes its time in turns.

#include <functional>
#include <string>

#include "service/test_copies.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

// A hundred slots have data, which is committed.
void FillAndCommit(TestCopy& leader, TestCopy& replica) {
  leader.Lead(1);
  for (uint16_t slot = 0; slot < 100; ++slot) leader.Write(slot, "old");
  Follow(replica, leader);
  leader.copy.log().Commit(leader.end());
  MakeSafe(leader, replica, leader.end());
  replica.machine.restored = leader.machine.restored = 0;
}

// Carries the messages that the leader has ready, and no further ones.
void TalkOnce(TestCopy& leader, TestCopy& replica) { Talk(leader, replica, /*most=*/1); }

TEST_CASE("After a restart of all, a replica gets only the slots of the records that it lacks") {
  DiskCopy leader(1), replica(2);
  FillAndCommit(leader, replica);
  leader.Write(7, "new");
  leader.Write(9000, "new");
  leader.Restart();
  replica.Restart();
  leader.Lead(2);
  Follow(replica, leader);
  CHECK(replica.copy.whole());
  CHECK(replica.machine.texts == leader.machine.texts);
  CHECK(replica.machine.restored == 2);
}

TEST_CASE("With a log on disk it gets only those records, and stays the copy that it was") {
  DiskCopy leader(1, /*keeps_log=*/true), replica(2);
  FillAndCommit(leader, replica);
  leader.Write(7, "new");
  Sync(leader.copy);
  CHECK(leader.machine.log.size() == 1);
  leader.machine.log.emplace_back(0, "damaged");
  const uint64_t number = replica.copy.number();
  leader.Restart();
  replica.Restart();
  leader.Lead(2);
  Follow(replica, leader);
  CHECK(replica.machine.texts == leader.machine.texts);
  CHECK(replica.machine.restored == 0);
  CHECK(replica.copy.number() == number);
}

TEST_CASE("A write that has failed at a leader, but not at its successor, reaches all copies") {
  DiskCopy first(1), second(2, /*keeps_log=*/true), third(3);
  FillAndCommit(first, second);
  const bool by_snapshot = GENERATE(false, true);
  Follow(third, first);
  first.feed->OnLinkDown(third.link());
  first.machine.broken = third.machine.broken = true;
  REQUIRE_FALSE(first.copy.Execute(SlotId{7}, "new").ok());
  Talk(first, second);
  REQUIRE(second.machine.texts[7] == "oldnew");
  if (by_snapshot) {  // The first leader forgets its log.
    Sync(first.copy);
    first.Restart();
    first.feed.emplace(&first.copy, Epoch{1}, kPatience);
  }
  Follow(third, first);
  third.machine.broken = false;
  REQUIRE(third.end() == second.end());
  REQUIRE(third.machine.texts[7] == "old");

  const int restarts = GENERATE(0, 1, 2, 3);
  CAPTURE(by_snapshot, restarts);
  if (restarts == 1) second.Restart();
  second.Lead(2);
  if (restarts == 2) second.copy.log().Commit(second.end());
  if (restarts >= 2) {
    second.copy.machine().failed().OnCommit(second.end());
    Sync(second.copy);
    second.Restart();
    second.Lead(3);
  }
  third.machine.restored = 0;
  Follow(third, second);
  CHECK(third.copy.whole());
  CHECK(third.machine.texts[7] == "oldnew");
  if (restarts != 2) CHECK(third.machine.restored == 1);
}

TEST_CASE("A replica that has executed a failed write takes that slot anew, also after a restart") {
  DiskCopy leader(1), replica(2);
  FillAndCommit(leader, replica);
  leader.machine.broken = true;
  REQUIRE_FALSE(leader.copy.Execute(SlotId{7}, "new").ok());
  for (leader.feed->Feed(); const CopySender::Outgoing& out : leader.feed->Take())
    REQUIRE(Take(replica, OverTheWire(*out.message)).ok());
  REQUIRE(replica.machine.texts[7] == "oldnew");
  replica.copy.log().Commit(leader.end());  // The leader has not waited for this replica.
  Sync(replica.copy);
  replica.Restart();
  Follow(replica, leader);
  CHECK(replica.machine.texts[7] == "old");
}

TEST_CASE("A write that all copies have failed costs no snapshot after the leader's restart") {
  DiskCopy leader(1), replica(2);
  FillAndCommit(leader, replica);
  leader.machine.broken = replica.machine.broken = true;
  REQUIRE_FALSE(leader.copy.Execute(SlotId{7}, "bad").ok());
  leader.copy.machine().failed().Doubt(SlotId{7}, leader.end());
  Sync(leader.copy);
  Talk(leader, replica);
  leader.copy.machine().failed().OnCommit(leader.end());
  Sync(leader.copy);
  leader.Restart();
  leader.Lead(2);
  Follow(replica, leader);
  CHECK(replica.end() == leader.end());
  CHECK(replica.machine.restored == 0);
}

TEST_CASE("Two copies that were adopted amid their snapshots have no entry in common") {
  TestCopy first(1), second(2);
  for (TestCopy* part : {&first, &second}) {
    part->copy.BeginReplacement(7, TermHistory::EndingAt({Epoch{1}, 50}), {}, SlotsFrom(0));
    for (int slot = 0; slot < part->name; ++slot) {
      part->copy.ReplaceNext({"data"});
      part->copy.EndSlot();
    }
    part->Lead(1 + part->name);
  }
  REQUIRE(first.machine.texts != second.machine.texts);
  Follow(first, second);
  CHECK(first.machine.texts == second.machine.texts);
}

TEST_CASE("The followers try each query whose error may speak of the leader's copy") {
  FailedCalls failed;
  for (const bool again : {false, true}) {
    CHECK(failed.IsUsual(absl::NotFoundError("no such key"), At({})) == again);
    CHECK_FALSE(failed.IsUsual(absl::InternalError("input/output error"), At({})));
  }
}

TEST_CASE("A call that a replica has got by a snapshot counts as untried, also on a new link") {
  DiskCopy leader(1), replica(2);
  leader.Lead(1);
  leader.Write(7, "x");
  Sync(leader.copy);
  leader.Restart();  // It forgets its log.
  leader.feed.emplace(&leader.copy, Epoch{1}, kPatience);
  FailedCalls failed;
  failed.OnFailed(leader.end(), absl::InternalError("input/output error"));
  NodeId node;
  node.bytes[0] = replica.name;
  for (int link = 0; link < 2; ++link) {
    Follow(replica, leader);
    CHECK(failed.HasUntried(leader.feed->SkippedByAll({{node, replica.copy.number()}})));
    leader.feed->OnLinkDown(replica.link());
  }
  CHECK_FALSE(failed.HasUntried(leader.end() - 1));
}

TEST_CASE("A former leader gives up its uncommitted records by their slots alone") {
  DiskCopy first(1), second(2);
  FillAndCommit(first, second);
  const int uncommitted = GENERATE(1, 3000);
  for (int slot = 0; slot < uncommitted; ++slot) first.Write(static_cast<uint16_t>(slot), "lost");
  first.Restart();
  second.Lead(2);
  second.Write(5000, "new");
  Follow(first, second);
  CHECK(first.machine.texts == second.machine.texts);
  CHECK(first.machine.restored == uncommitted + 1);
}

TEST_CASE("A snapshot that was interrupted goes on where it stopped") {
  TestCopy leader(1, 0);
  DiskCopy replica(2);
  leader.Lead(1);
  for (uint16_t slot = 0; slot < 40; ++slot) leader.Write(slot, std::string(50000, 'x'));
  Connect(replica, leader);
  TalkOnce(leader, replica);
  while (replica.copy.snapshot().replaced() < 20) TalkOnce(leader, replica);
  REQUIRE_FALSE(replica.copy.whole());
  leader.feed->OnLinkDown(replica.link());
  if (GENERATE(false, true)) replica.Restart();
  leader.Write(3, "later");
  leader.machine.given = 0;
  Follow(replica, leader);
  CHECK(replica.copy.whole());
  CHECK(replica.machine.texts == leader.machine.texts);
  CHECK(leader.machine.given < size_t{23} * 50000);
}

TEST_CASE("Records flow while a large slot is copied, so the log need not hold them") {
  TestCopy leader(1, /*max_log_bytes=*/2000), replica(2);
  leader.Lead(1);
  for (int i = 0; i < 100; ++i) leader.Write(5, std::string(50000, 'x'));
  Connect(replica, leader);
  int rounds = 0;
  for (; !replica.copy.whole(); ++rounds) {
    for (const uint16_t slot : {4, 5, 6}) leader.Write(slot, std::to_string(rounds) + ",");
    TalkOnce(leader, replica);
    REQUIRE(replica.intake);
  }
  CHECK(rounds > 15);
  MakeSafe(leader, replica, leader.end());
  CHECK(replica.machine.texts == leader.machine.texts);
}

TEST_CASE("Writes to a slot wait when a replica has deferred too many of them") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  leader.feed.emplace(&leader.copy, Epoch{1}, kPatience, /*most_deferred_bytes=*/1000);
  for (int i = 0; i < 30; ++i) leader.Write(5, std::string(50000, 'x'));
  Connect(replica, leader);
  TalkOnce(leader, replica);
  leader.Write(5, std::string(950 - sizeof(Record), 'y'));
  TalkOnce(leader, replica);
  CHECK_FALSE(leader.feed->Holds(SlotId{5}));
  leader.Write(5, std::string(950 - sizeof(Record), 'y'));
  TalkOnce(leader, replica);
  CHECK(leader.feed->Holds(SlotId{5}));
  CHECK_FALSE(leader.feed->Holds(SlotId{6}));
  // Also while the replica applies them.
  while (leader.feed->ProgressOfAll().at(0).slots == 5) TalkOnce(leader, replica);
  CHECK(leader.feed->Holds(SlotId{5}));
  Talk(leader, replica);
  CHECK_FALSE(leader.feed->Holds(SlotId{5}));
}

TEST_CASE("A snapshot that stands still keeps no other replica waiting") {
  DiskCopy leader(1), first(2), second(3);
  FillAndCommit(leader, first);
  Follow(second, leader);
  leader.Write(1, "b");
  leader.Restart();
  leader.Lead(2);
  Connect(first, leader);
  Connect(second, leader);
  CHECK(leader.feed->ProgressOfAll().size() == 1);
  // The longer the snapshot has run, the longer it may stand still.
  const absl::Duration ran = absl::Milliseconds(GENERATE(0, 300));
  leader.feed->Feed();
  leader.feed->OnConfirm(first.link(), {/*taken=*/2, 0, Epoch{}, 0}, At(ran));
  Connect(second, leader, 2 * ran + absl::Milliseconds(250));
  CHECK(leader.feed->ProgressOfAll().size() == 1);
  Connect(second, leader, 2 * ran + absl::Milliseconds(251));
  CHECK(leader.feed->ProgressOfAll().size() == 2);
}

TEST_CASE("A finished snapshot keeps the next one waiting while the voters may still learn of it") {
  DiskCopy leader(1), first(2), second(3);
  FillAndCommit(leader, first);
  Follow(second, leader);
  leader.Write(1, "b");
  leader.Restart();
  leader.Lead(2);
  leader.feed->OnInSync({});
  Follow(first, leader);
  Connect(second, leader, kPatience);
  CHECK(leader.feed->ProgressOfAll().size() == 1);
  Connect(second, leader, kPatience + absl::Milliseconds(1));
  CHECK(leader.feed->ProgressOfAll().size() == 2);
}

TEST_CASE("Snapshots and clearing stop when their turn is over") {
  Instant now;
  const std::function<Instant()> clock = [&] { return now = now + absl::Microseconds(100); };
  TestCopy leader(1, 0), replica(2);
  leader.Lead(1);
  leader.Write(16383, "last");
  Connect(replica, leader);
  leader.feed->Feed(TimeSlice(&clock));
  CHECK(leader.machine.copied <= 20);
  CHECK(leader.feed->HasWork());

  leader.feed->Feed();
  for (const CopySender::Outgoing& out : leader.feed->Take()) {
    REQUIRE(replica.intake->Queue(*out.message, 0).ok());
  }
  REQUIRE(replica.intake->Work(TimeSlice(&clock)).ok());
  CHECK(replica.machine.restored <= 20);
  CHECK(replica.intake->HasWork());

  leader.copy.Clear(TestShard(2), 5, TimeSlice(&clock));
  CHECK(leader.machine.restored <= 21);
  CHECK(leader.copy.snapshot().clearing());
  leader.copy.GoOnClearing(TimeSlice());
  CHECK(leader.machine.texts.empty());
}

TEST_CASE("A copy that is adopted amid a snapshot vouches for nothing that has not come") {
  DiskCopy part(2);
  SlotLedger ledger;
  for (const uint16_t slot : {1, 9}) ledger.Arrive(SlotId{slot}, {1, 0, {Epoch{1}, 3}});
  part.copy.BeginReplacement(7, TermHistory::EndingAt({Epoch{1}, 50}), ledger, SlotsFrom(1),
                             {.backup = 42, .next = SlotId{100}});
  part.copy.ReplaceNext({"whole"});
  part.copy.EndSlot();
  part.copy.ReplaceNext({"half"});
  if (GENERATE(false, true)) part.Restart();
  REQUIRE(part.copy.partial());

  part.copy.Adopt();
  CHECK(part.machine.texts == std::map<uint16_t, std::string>{{1, "whole"}});
  CHECK(part.copy.loading() == Loading{42, SlotId{0}});
  CHECK(part.copy.ledger().arriving().contains(SlotId{1}));
  CHECK_FALSE(part.copy.ledger().arriving().contains(SlotId{9}));
  Sync(part.copy);
  part.Restart();
  CHECK(part.copy.partial());
  part.Lead(2);
  CHECK_FALSE(part.copy.partial());
}

TEST_CASE("A confirmation is no older than the last message that it counts") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  leader.feed->Tick(At(absl::Seconds(1)));
  Talk(leader, replica, 1, /*now=*/absl::Seconds(3));
  CHECK(leader.feed->ConfirmedAfter(replica.link()) == At(absl::Seconds(1)));
}

TEST_CASE("A leader echoes its follower's stamp with the time, so that the sample has an age") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  ConfirmMessage confirm = replica.intake->Confirmation();
  confirm.stamp = 77;
  leader.feed->OnConfirm(replica.link(), confirm, At(absl::Seconds(1)));
  leader.feed->Tick(At(absl::Seconds(1)), /*time=*/5, /*compares=*/false);
  const auto sent = leader.feed->Take();
  REQUIRE(sent.size() == 1);
  CHECK(std::get<RecordsMessage>(sent[0].message.value_or(RecordsMessage())).echo == 77);
}

TEST_CASE("A replica whose disk is behind takes no more, and a flood ends its link") {
  TestCopy leader(1);
  DiskCopy replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  uint64_t offset = replica.end();
  const auto send = [&](size_t bytes) {
    const Record record{{Epoch{1}, ++offset}, Record::Kind::kChange, {}, std::string(bytes, 'x')};
    return replica.intake->Queue(RecordsMessage{Epoch{1}, 0, Encoded(record)}, bytes);
  };
  REQUIRE(send(size_t{17} << 20).ok());
  REQUIRE(send(1).ok());
  REQUIRE(replica.intake->Work(TimeSlice()).ok());
  CHECK(replica.end() == offset - 1);
  CHECK_FALSE(replica.intake->HasWork());
  CHECK(replica.intake->Confirmation().offset == offset - 2);
  Sync(replica.copy);
  REQUIRE(replica.intake->Work(TimeSlice()).ok());
  CHECK(replica.end() == offset);
  for (int i = 0; i < 1024; ++i) REQUIRE(send(1).ok());
  CHECK(absl::IsResourceExhausted(send(1)));
}

}  // namespace
}  // namespace clusterkit
