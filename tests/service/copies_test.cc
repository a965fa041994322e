// How the copies of a shard follow their leader: one test for each rule.

#include <string>

#include "service/test_copies.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

TEST_CASE("A replica gets all slots, and the records since") {
  TestCopy leader(1, /*max_log_bytes=*/150), replica(2);
  leader.Lead(1);
  leader.Write(7, "seven");
  leader.Write(16383, "last");
  Follow(replica, leader);
  CHECK(replica.copy.whole());
  CHECK(replica.machine.texts == leader.machine.texts);
  leader.Write(7, "!");
  Talk(leader, replica);
  CHECK(replica.end() == leader.end());
  MakeSafe(leader, replica, leader.end());
  CHECK(replica.machine.texts[7] == "seven!");
}

TEST_CASE("Records that come while a copy is under way change each slot once") {
  TestCopy leader(1, /*max_log_bytes=*/100000), replica(2);
  leader.Lead(1);
  const std::string large(200000, 'x');  // Takes several messages.
  for (uint16_t slot = 0; slot < 16000; slot += 1000) leader.Write(slot, large);
  Connect(replica, leader);
  for (int i = 0; !replica.copy.whole(); ++i) {
    for (uint16_t slot = 0; slot < 16000; slot += 1000) leader.Write(slot, std::to_string(i) + ",");
    REQUIRE(Talk(leader, replica, /*most=*/1) > 0);
  }
  Talk(leader, replica);
  MakeSafe(leader, replica, leader.end());
  CHECK(replica.machine.texts == leader.machine.texts);
}

TEST_CASE("A copy that replaces another one has a new number before the old data is gone") {
  TestCopy leader(1, 0), replica(2);
  leader.Lead(1);
  leader.Write(1, "a");
  const uint64_t before = replica.copy.number();
  Connect(replica, leader);
  Talk(leader, replica, /*most=*/1);
  CHECK(replica.copy.number() != before);
  CHECK(replica.intake->Confirmation().copy == 0);  // A part is missing.
  CHECK(leader.feed->Confirmed().empty());
  Talk(leader, replica);
  CHECK(leader.feed->Confirmed() ==
        std::vector<ConfirmedCopy>{
            {{leader.feed->ProgressOfAll()[0].node, replica.copy.number()}, Epoch{1}, 2}});
}

TEST_CASE("After a short break a replica gets only what it missed") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  leader.Write(1, "a");
  Follow(replica, leader);
  const uint64_t number = replica.copy.number();
  leader.feed->OnLinkDown(replica.link());
  leader.Write(1, "b");
  Follow(replica, leader);
  CHECK(replica.copy.number() == number);
  CHECK(replica.end() == leader.end());
}

TEST_CASE("A replica that was away for longer than the log lasts is copied anew") {
  TestCopy leader(1, /*max_log_bytes=*/1000), replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  const uint64_t number = replica.copy.number();
  leader.feed->OnLinkDown(replica.link());
  for (int i = 0; i < 100; ++i) leader.Write(1, "0123456789");
  CHECK(leader.copy.log().bytes() <= 1000);
  Follow(replica, leader);
  CHECK(replica.copy.number() != number);
  CHECK(replica.machine.texts == leader.machine.texts);
}

TEST_CASE("A replica applies what is safe, and drops the rest if the next leader lacks it") {
  TestCopy first(1), second(2), third(3);
  first.Lead(1);
  first.Write(1, "a");
  Follow(second, first);
  Follow(third, first);
  MakeSafe(first, third, first.end());
  first.Write(1, "lost");  // It reaches the third copy only.
  Talk(first, third);
  CHECK(third.end() == 3);
  CHECK(third.machine.texts[1] == "a");

  const uint64_t number = third.copy.number();
  second.Lead(2);
  second.Write(1, "b");
  Follow(third, second);
  CHECK(third.copy.number() == number);
  MakeSafe(second, third, second.end());
  CHECK(third.machine.texts[1] == "ab");
}

TEST_CASE("A former leader that applied more than its successor has is copied anew") {
  TestCopy first(1), second(2);
  first.Lead(1);
  Follow(second, first);
  first.Write(1, "lost");
  second.Lead(2);
  second.Write(1, "b");
  const uint64_t number = first.copy.number();
  Follow(first, second);
  CHECK(first.copy.number() != number);
  CHECK(first.machine.texts == second.machine.texts);
}

TEST_CASE("A new leader executes all that it has") {
  TestCopy first(1), second(2);
  first.Lead(1);
  Follow(second, first);
  first.Write(1, "a");
  Talk(first, second);
  CHECK(second.machine.texts.empty());
  second.Lead(2);
  CHECK(second.machine.texts[1] == "a");
}

TEST_CASE("A replica follows no leader of an earlier term than it has followed") {
  TestCopy old(1), successor(2), replica(3);
  old.Lead(1);
  Follow(successor, old);
  Follow(replica, old);
  successor.Lead(2);
  Follow(replica, successor);
  Follow(replica, old);
  CHECK(replica.broken.code() == absl::StatusCode::kFailedPrecondition);
  // Nor on a link that was up before.
  old.Write(1, "x");
  CHECK(replica.end() == successor.end());
}

TEST_CASE("A leader that wins another term goes on with its replicas") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  leader.Lead(5);
  Talk(leader, replica);
  REQUIRE(replica.broken.ok());
  CHECK(replica.copy.log().end() == Position{Epoch{5}, 2});
  CHECK(leader.feed->Confirmed().at(0).term == Epoch{5});
}

TEST_CASE("A slow replica is sent no more than it confirms, and costs no memory") {
  TestCopy leader(1, /*max_log_bytes=*/10000), replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  size_t sent = 0;
  for (int i = 0; i < 1000; ++i) {
    leader.Write(1, "0123456789");
    leader.feed->Feed();
    for (const CopySender::Outgoing& out : leader.feed->Take()) sent += out.message ? 1 : 0;
  }
  CHECK(sent <= 32);
  CHECK(leader.feed->ProgressOfAll().empty());  // It has fallen behind the log, and begins anew.
}

TEST_CASE("A replica that confirms nothing for too long is given up") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  Connect(replica, leader);
  leader.feed->Tick(At(kPatience));
  CHECK(leader.feed->ProgressOfAll().size() == 1);
  leader.feed->Tick(At(kPatience + absl::Milliseconds(1)));
  CHECK(leader.feed->ProgressOfAll().empty());
}

TEST_CASE("A replica whose log is full executes records that are not safe yet") {
  TestCopy leader(1), replica(2, /*max_log_bytes=*/1000);
  leader.Lead(1);
  Follow(replica, leader);
  for (int i = 0; i < 100; ++i) leader.Write(1, "0123456789");
  Talk(leader, replica);
  CHECK(replica.end() == leader.end());
  CHECK(replica.copy.log().bytes() <= 1000);
  CHECK(replica.machine.applied > 0);
}

// --- Copies that differ
// ----------------------------------------------------------------------------

// Until all slots were compared once.
void CompareAll(TestCopy& leader, TestCopy& replica, absl::Duration& now) {
  leader.feed->OnSafe(leader.end());
  for (int i = 0; i < kSlotCount / 8; ++i) {
    now += kPatience;
    leader.feed->Tick(At(now));
    Talk(leader, replica, 100000, now);
  }
}

TEST_CASE("A copy with other data than its leader notices, and is copied anew") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  leader.Write(9000, "data");
  leader.Write(1, "later");
  Follow(replica, leader);
  absl::Duration now;
  CompareAll(leader, replica, now);
  CHECK_FALSE(replica.copy.comparison().TakeDifference());

  replica.machine.texts[9000] = "date";
  CompareAll(leader, replica, now);
  const auto difference = replica.copy.comparison().TakeDifference();
  REQUIRE(difference);
  CHECK(difference->slot == SlotId{9000});
  CHECK(difference->offset == leader.end());

  const uint64_t number = replica.copy.number();
  replica.copy.comparison().Distrust();
  CHECK(replica.copy.whole());  // If the leader dies now, this copy is better than none.
  leader.feed->OnLinkDown(replica.link());
  Follow(replica, leader);
  CHECK(replica.copy.number() != number);
  CHECK(replica.machine.texts == leader.machine.texts);
  CHECK_FALSE(replica.copy.Ends().empty());
}

TEST_CASE("Copies are compared as they are after the same record") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  leader.Write(3, "a");
  Follow(replica, leader);
  leader.Write(3, "b");
  leader.feed->Tick(At({}));  // Of the first slots, after a record that is not safe yet.
  Talk(leader, replica);
  leader.Write(3, "c");
  leader.feed->OnSafe(leader.end());
  Talk(leader, replica);
  CHECK(replica.machine.texts[3] == "abc");
  CHECK_FALSE(replica.copy.comparison().TakeDifference());
}

TEST_CASE("What a former leader had is not compared with what its successor has") {
  TestCopy first(1), second(2), third(3);
  first.Lead(1);
  Follow(second, first);
  Follow(third, first);
  first.Write(1, "lost");
  first.feed->Tick(At({}));
  Talk(first, third);
  second.Lead(2);
  Follow(third, second);
  second.Write(1, "b");
  MakeSafe(second, third, second.end());
  CHECK(third.machine.texts[1] == "b");
  CHECK_FALSE(third.copy.comparison().TakeDifference());
}

TEST_CASE("A record that has another effect at each copy shows at once") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  leader.Write(9000, "noon");
  leader.machine.texts[9000] = "five past noon";
  MakeSafe(leader, replica, leader.end());
  const auto difference = replica.copy.comparison().TakeDifference();
  REQUIRE(difference);
  CHECK(difference->slot == SlotId{9000});
}

TEST_CASE("A long slot is compared a little at a time, as it was after one record") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  for (int i = 0; i < 30; ++i) leader.Write(0, std::string(50000, 'x'));
  Follow(replica, leader);
  absl::Duration now;
  const auto compare = [&] {
    for (int i = 0; i < 100; ++i) {
      leader.Write(0, "later");
      leader.feed->OnSafe(leader.end());
      leader.machine.given = replica.machine.given = 0;
      leader.feed->Tick(At(now += absl::Milliseconds(50)));
      Talk(leader, replica, 100000, now);
      (void)replica.copy.comparison().GoOn();
      CHECK(leader.machine.given <= 200000);
      CHECK(replica.machine.given <= 300000);
    }
  };
  compare();
  CHECK_FALSE(replica.copy.comparison().TakeDifference());
  replica.machine.texts[0][1400000] = 'y';
  compare();
  const auto difference = replica.copy.comparison().TakeDifference();
  REQUIRE(difference);
  CHECK(difference->slot == SlotId{0});
}

// --- What goes wrong
// -------------------------------------------------------------------------------

TEST_CASE("A state machine that fails takes nothing more, and confirms nothing more") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  Follow(replica, leader);
  leader.Write(1, "a");
  replica.machine.broken = true;
  MakeSafe(leader, replica, leader.end());
  CHECK(replica.broken.code() == absl::StatusCode::kResourceExhausted);
  CHECK(replica.copy.health() == replica.broken);
  leader.machine.broken = true;
  CHECK_FALSE(leader.copy.Execute(SlotId{1}, "b").ok());
  leader.copy.machine().LatchError(
      absl::ResourceExhaustedError("a follower has executed that record"));
  leader.machine.broken = false;
  CHECK_FALSE(leader.copy.Execute(SlotId{1}, "c").ok());
}

TEST_CASE("What a peer sends out of turn ends the link, and changes nothing") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  leader.Write(1, "a");
  Follow(replica, leader);
  const auto record = [](uint64_t offset) {
    return Encoded({{Epoch{1}, offset}, Record::Kind::kChange, {}, "x"});
  };
  CHECK_FALSE(Take(replica, RecordsMessage{Epoch{1}, 0, record(9)}).ok());
  CHECK_FALSE(Take(replica, ResumeMessage{Epoch{1}, 1}).ok());
  CHECK_FALSE(Take(replica, ReplaceMessage{Epoch{1}, {}, ""}).ok());
  CHECK_FALSE(Take(replica, SlotsMessage{{{SlotId{3}, "x", true}}, 4}).ok());
  CHECK_FALSE(Take(replica, ConfirmMessage{}).ok());
  CHECK(replica.end() == 2);
  leader.feed->OnConfirm(replica.link(), {1, 200, Epoch{1}, /*offset=*/50}, At({}));
  CHECK(leader.feed->ProgressOfAll().empty());
}

TEST_CASE("Messages between copies are refused when they are cut or strange") {
  const std::string frame = EncodeCopyMessage(
      RecordsMessage{Epoch{300}, 4, Encoded({{Epoch{2}, 5}, {}, SlotId{9}, "data"})});
  for (size_t size = 0; size < frame.size(); ++size) {
    CHECK_FALSE(DecodeCopyMessage(frame.substr(0, size)).ok());
  }
  const std::string longer = EncodeCopyMessage(RecordsMessage{{}, 0, {}, {SlotId{9}, {1, ~0ull}}});
  const SlotDigests asked{.first = SlotId{9}, .digests = {1, ~0ull}, .inquiry = 3};
  const auto read =
      DecodeCopyMessage(EncodeCopyMessage(RecordsMessage{{}, 0, {}, asked}) + "later");
  REQUIRE(read.ok());
  CHECK(std::get<RecordsMessage>(*read).digests == asked);
  CHECK_FALSE(DecodeCopyMessage(longer.substr(0, longer.size() - 1)).ok());
  CHECK_FALSE(DecodeCopyMessage("\x3f").ok());
  // A count that the bytes cannot hold reserves nothing.
  CHECK_FALSE(DecodeCopyMessage(std::string("\x05\x01\x01\xff\xff\xff\xff\x7f", 8)).ok());
}

TEST_CASE("The flag of a leader's queue is appended to the fields that 0.4.0 reads") {
  RecordsMessage sent{Epoch{3}, 4, {}};
  sent.time = GENERATE(0, 5);
  sent.probe = GENERATE(0, 6);
  sent.echo = GENERATE(0, 7);
  const std::string without = EncodeCopyMessage(sent);
  sent.queue_moved = true;
  const std::string with = EncodeCopyMessage(sent);
  CHECK(with.starts_with(without));
  for (const std::string& frame : {without, with}) {
    const auto read = DecodeCopyMessage(frame);
    REQUIRE(read.ok());
    const auto& got = std::get<RecordsMessage>(*read);
    CHECK(got.queue_moved == (frame == with));
    CHECK(got.time == sent.time);
    CHECK(got.probe == sent.probe);
    CHECK(got.echo == sent.echo);
  }
}

TEST_CASE("A message without the digest of the slot that is compared changes nothing") {
  TestCopy leader(1), replica(2);
  leader.Lead(1);
  leader.Write(7, std::string(1000000, 'x'));
  Follow(replica, leader);
  const SlotId slot{7};
  replica.copy.comparison().Compare({slot, {}, /*more=*/true});
  replica.copy.ApplyUpTo(replica.end());
  REQUIRE(replica.copy.comparison().under_way());
  replica.copy.comparison().Compare({slot, {}, /*more=*/true, replica.end()});
  replica.copy.comparison().Compare({slot, {1, 2}, /*more=*/false, replica.end()});
  while (replica.copy.comparison().under_way()) replica.copy.comparison().GoOn();
  CHECK_FALSE(replica.copy.comparison().TakeDifference());
  replica.copy.comparison().Compare({slot, {1}, /*more=*/false, replica.end()});
  CHECK(replica.copy.comparison().TakeDifference());
}

}  // namespace
}  // namespace clusterkit
