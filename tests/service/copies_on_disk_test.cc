// Copies whose data is on disk: syncs and restarts.

#include <memory>
#include <string>

#include "service/test_copies.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

TEST_CASE("After a restart, data on disk has its name and needs only what came since") {
  TestCopy leader(1);
  DiskCopy replica(2);
  leader.Lead(1);
  leader.Write(1, "a");
  Follow(replica, leader);
  const uint64_t number = replica.copy.number();
  CHECK(leader.feed->Confirmed().at(0).offset == 2);

  leader.feed->OnLinkDown(replica.link());
  leader.Write(1, "b");
  replica.Restart();
  CHECK(replica.copy.whole());
  CHECK(replica.copy.number() == number);
  const int before = replica.machine.applied;
  Follow(replica, leader);
  CHECK(replica.machine.texts[1] == "ab");
  CHECK(replica.machine.applied == before + 1);
}

TEST_CASE("What a small record changes counts against the backlog and the disk's reserve") {
  TextMachine machine;
  machine.bytes_per_change = 1 << 20;
  machine.on_disk = true;
  const auto room = std::make_shared<DiskRoom>();
  constexpr uint64_t kReserve = 100 << 20;
  {
    ShardCopy copy(&machine, 1, 1 << 20);
    copy.disk().ShareRoom(room);
    copy.Clear(ShardId(), 1);
    REQUIRE(copy.Lead(Epoch{1}));
    Sync(copy);
    room->Measure(kReserve + (16 << 20), kReserve);
    for (int writes = 1; writes <= 17; ++writes) {
      REQUIRE(copy.Execute(SlotId{1}, "x").ok());
      CHECK(copy.disk().backlogged() == (writes == 17));
      CHECK(room->low() == (writes == 17));
    }
    room->Measure(kReserve + (16 << 20), kReserve);
    CHECK(room->low());  // The disk does not show the changes yet.
    Sync(copy);
    CHECK_FALSE(copy.disk().backlogged());
    CHECK(room->low());
    room->Measure(kReserve, kReserve);
    CHECK_FALSE(room->low());
    REQUIRE(copy.Execute(SlotId{1}, "x").ok());
  }
  room->Measure(kReserve, kReserve);
  CHECK_FALSE(room->low());  // A copy that is gone will write nothing.
}

TEST_CASE("A copy on disk is saved as a whole before it counts") {
  TestCopy leader(1, 0);
  DiskCopy replica(2);
  leader.Lead(1);
  leader.Write(1, "a");
  Follow(replica, leader);
  CHECK(leader.feed->Confirmed().at(0).offset == 2);
  CHECK(replica.machine.saved);
}

TEST_CASE("A copy on disk that was cut off in the middle is of no use after a restart") {
  TestCopy leader(1, 0);
  DiskCopy replica(2);
  leader.Lead(1);
  for (uint16_t slot = 0; slot < 10; ++slot) leader.Write(slot, std::string(100000, 'x'));
  Connect(replica, leader);
  Talk(leader, replica, /*most=*/4);
  REQUIRE(replica.copy.snapshot().replaced() < kSlotCount);
  leader.feed->OnLinkDown(replica.link());
  replica.Restart();
  CHECK_FALSE(replica.copy.whole());
  CHECK(replica.copy.number() == 999);
  CHECK(replica.copy.Ends().empty());
  Follow(replica, leader);
  CHECK(replica.machine.texts == leader.machine.texts);
}

TEST_CASE("Who goes on with a part of the data has nothing in common with other copies") {
  TestCopy leader(1, 0), fresh(3);
  DiskCopy partial(2);
  leader.Lead(1);
  for (uint16_t slot = 0; slot < 10; ++slot) leader.Write(slot, std::string(100000, 'x'));
  Connect(partial, leader);
  Talk(leader, partial, /*most=*/4);
  partial.Restart();
  partial.Lead(2);  // An operator has decided so.
  Follow(fresh, partial);
  CHECK(fresh.machine.texts == partial.machine.texts);
}

TEST_CASE("A leader on disk counts itself for what is synced") {
  DiskCopy leader(1);
  leader.Lead(1);
  leader.Write(1, "a");
  CHECK(leader.copy.disk().durable_offset() == 0);
  Sync(leader.copy);
  CHECK(leader.copy.disk().durable_offset() == 2);
  leader.Restart();
  CHECK(leader.copy.log().end() == Position{Epoch{1}, 2});
}

TEST_CASE("What a copy finds after a restart counts only when it is synced") {
  DiskCopy copy(1);
  copy.Lead(1);
  copy.Write(1, "a");
  copy.Restart();
  CHECK(copy.copy.disk().durable_offset() == 0);
  Sync(copy.copy);
  CHECK(copy.copy.disk().durable_offset() == 2);
}

TEST_CASE("Replicas that have data are replaced one after the other") {
  DiskCopy leader(1), first(2), second(3);
  leader.Lead(1);
  leader.Write(1, "a");
  Follow(first, leader);
  Follow(second, leader);
  leader.Write(1, "b");
  leader.copy.log().Commit(leader.end());
  Sync(leader.copy);
  leader.Restart();  // Its log is gone, so neither replica can go on.
  leader.Lead(2);
  Connect(first, leader);
  Talk(leader, first, /*most=*/1);
  REQUIRE_FALSE(first.copy.whole());
  Follow(second, leader);
  CHECK(second.copy.whole());
  CHECK(second.machine.texts[1] == "a");
  Follow(first, leader);
  Follow(second, leader);
  CHECK(first.machine.texts[1] == "ab");
  CHECK(second.machine.texts[1] == "ab");
}

TEST_CASE("No second replica gives its data up for a snapshot that cannot be completed") {
  DiskCopy leader(1), first(2), second(3);
  leader.Lead(1);
  Follow(first, leader);
  Follow(second, leader);
  leader.Write(1, "a");
  leader.copy.log().Commit(leader.end());
  Sync(leader.copy);
  leader.Restart();
  leader.Lead(2);
  for (const int round : {1, 2, 3}) {
    leader.machine.uncopyable = round < 3;
    for (DiskCopy* replica : {&first, &second}) {
      const absl::Duration now = (2 * round + replica->name) * kPatience;
      Connect(*replica, leader, now);
      Talk(leader, *replica, 100, now);
    }
    CHECK(second.copy.whole());
  }
  CHECK(first.machine.texts[1] == "a");
  CHECK(second.machine.texts[1] == "a");
}

TEST_CASE("A sync counts for what was there when it began, and the next one waits for its end") {
  DiskCopy leader(1);
  leader.Lead(1);
  leader.Write(1, "a");
  StateMachine::Wait wait = leader.copy.disk().BeginSync();
  REQUIRE(wait);
  leader.Write(1, "b");
  CHECK_FALSE(leader.copy.disk().BeginSync());
  CHECK_FALSE(leader.copy.disk().MustSync());
  leader.copy.disk().EndSync(wait());
  CHECK(leader.copy.disk().durable_offset() == 2);
  CHECK(leader.copy.disk().MustSync());
  CHECK(leader.copy.disk().BeginSync());
}

TEST_CASE("A sync of data that was replaced meanwhile counts for nothing") {
  TestCopy leader(1);
  DiskCopy replica(2);
  replica.Lead(1);
  replica.Write(1, "old");
  StateMachine::Wait wait = replica.copy.disk().BeginSync();
  leader.Lead(2);
  leader.Write(1, "new");
  Connect(replica, leader);
  Talk(leader, replica);
  REQUIRE(replica.copy.whole());
  replica.copy.disk().EndSync(wait());
  CHECK(replica.copy.disk().durable_offset() == 0);
  Sync(replica.copy);
  CHECK(replica.copy.disk().durable_offset() == replica.end());
}

TEST_CASE("The beginning of a term that nobody else knows costs no copy") {
  DiskCopy first(1), second(2);
  first.Lead(1);
  first.Write(1, "a");
  Follow(second, first);
  first.Lead(3);
  second.Lead(5);
  const uint64_t number = first.copy.number();
  Follow(first, second);
  CHECK(first.copy.number() == number);
  CHECK(first.copy.log().end() == second.copy.log().end());
}

}  // namespace
}  // namespace clusterkit
