// Reads that wait, reads at replicas and pages, by clients of simulated servers.

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "adapters/wire/allocation_meter.h"
#include "service/readers.h"

namespace clusterkit::deployment_test {
namespace {

TEST_CASE("A read waits without queries, and a write costs one query of its slot's waiters") {
  Readers all({.on_disk = GENERATE(true, false)});
  CHECK(all.End(all.Wait("other")).empty());
  std::vector<Readers::Open> same;
  while (same.size() < 100) same.push_back(all.Wait(""));
  const Readers::Open neighbour = all.Wait("", SlotId{101});
  all.cluster.Advance(Seconds(1));
  all.queries = 0;
  CHECK(all.End(same[0], Seconds(20)) == "open");
  CHECK(all.Write("x", SlotId{102}) == "x");
  CHECK(all.queries == 0);
  CHECK(all.Write("").empty());
  CHECK(all.End(same[0]) == "open");
  CHECK(all.Write("a") == "a");
  CHECK(all.queries == 2);
  CHECK(std::ranges::all_of(same, [&](const auto& open) { return all.End(open) == "a"; }));
  CHECK(all.End(neighbour, 2 * client::kLongestWait) == "open");
  CHECK(all.Write("b", SlotId{101}) == "b");
  CHECK(all.End(neighbour, Milliseconds(100)) == "b");
}

TEST_CASE("A read that waits hears of a wake-up and of an error, and a query tells the time") {
  Readers all;
  const auto time = all.End(Readers::Begin(*all.writer, {.slot = Readers::kSlot, .data = "time"}));
  int64_t millis = 0;
  REQUIRE(absl::SimpleAtoi(time, &millis));
  CHECK(absl::AbsDuration(all.WallClock() - absl::FromUnixMillis(millis)) < Milliseconds(50));
  CHECK(all.Write("lease") == "lease");
  const Readers::Open lease = all.Wait("lease");
  CHECK(all.End(lease, Milliseconds(900)) == "open");
  CHECK(all.End(lease, Milliseconds(200)).empty());

  // The replicas try the query with the leader's time. Otherwise they would blame its copy.
  const Readers::Open failing = all.Wait("", Readers::kSlot, "fail");
  CHECK(all.End(failing) == "open");
  CHECK(all.Write("bad") == "bad");
  CHECK(absl::StartsWith(all.End(failing, Seconds(1)), "NOT_FOUND"));
  CHECK_FALSE(all.Said("gives up"));
}

TEST_CASE("A read that waits shows no write that is not committed") {
  Readers all;
  const Readers::Open waiting = all.Wait("");
  CHECK(all.End(waiting) == "open");
  for (const int number : {1, 2}) all.Delay(all.Primary(), all.Replica(number), Milliseconds(80));
  Readers::Begin(*all.writer, {Readers::kSlot, true, /*fast=*/true, "a"});
  CHECK(all.End(waiting, Milliseconds(60)) == "open");
  CHECK(all.End(waiting, Seconds(1)) == "a");
}

TEST_CASE("A read that waits follows its slot to a successor") {
  Readers all;
  all.Connect();
  const Readers::Open waiting = all.Wait("");
  CHECK(all.End(waiting, Seconds(3)) == "open");
  const Name primary = all.Primary();
  SECTION("a crash") { all.cluster.Crash(primary); }
  SECTION("a pause") { all.cluster.Pause(primary); }
  SECTION("a handover") { all.service(primary).YieldPrimaries(true); }
  SECTION("a cut that spares the clients") {
    for (const Name& other : {all.Replica(1), all.Replica(2)}) {
      all.cluster.SetFaults(primary, other, {.cut = true});
      all.cluster.SetFaults(other, primary, {.cut = true});
    }
  }
  CHECK(all.End(waiting, Seconds(3)) == "open");
  CHECK(all.Write("a") == "a");
  CHECK(all.End(waiting) == "a");
}

TEST_CASE("Waiters and pages miss no slot while shards are split") {
  Readers all({.service = {.placement = {.shards = 6}}});
  std::map<SlotId, Readers::Open> waiting;
  for (uint16_t slot = 50; slot < kSlotCount; slot += 128) {
    REQUIRE(all.Write("a", SlotId{slot}) == "a");
    waiting[SlotId{slot}] = all.Wait("a", SlotId{slot});
  }
  // Returns the number of requests.
  const auto read_all = [&] {
    size_t pages = 0, found = 0;
    for (uint32_t next = 0; next < kSlotCount; ++pages) {
      const SlotId first{static_cast<uint16_t>(next)};
      const auto page = client::ParsePage(
          all.End(Readers::Begin(*all.writer, {.slot = first, .page = true}), Seconds(30)), first);
      REQUIRE(page.status() == absl::OkStatus());
      found += std::ranges::count_if(
          page->answers, [&](const auto& answer) { return waiting.contains(answer.first); });
      next = page->next;
    }
    CHECK(found == waiting.size());
    return pages;
  };
  CHECK(read_all() == 6);
  all.Grow();
  const auto is_split = [&] {
    const std::vector<placement::Shard> shards = all.service("n0").shards();
    return shards.size() == 8 && std::ranges::none_of(shards, [](const auto& shard) {
             return shard.split_from.has_value();
           });
  };
  for (const Instant end = all.cluster.now() + Seconds(60); !is_split(); read_all())
    REQUIRE(all.cluster.now() < end);
  for (const auto& [slot, open] : waiting) {
    REQUIRE_FALSE(open->has_value());
    REQUIRE(all.Write("b", slot) == "ab");
    CHECK(all.End(open, Milliseconds(100)) == "ab");
  }
}

TEST_CASE("Waiters are bounded at a node and on a connection, and end with their connection") {
  Readers all({.prepare = [](sim::Site& site) {
    site.options.max_waiters = 4;
    site.options.max_waiter_bytes = 200;
  }});
  const auto is_refused = [&](const std::string& query) {
    const std::string end = all.End(all.Wait("", Readers::kSlot, query));
    CHECK((end == "open" || absl::StrContains(end, "ServerOptions::max_waiters")));
    return absl::StartsWith(end, "RESOURCE_EXHAUSTED");
  };
  all.Connect();
  const Name first = all.machine;
  CHECK(is_refused(std::string(101, 'q')));
  CHECK_FALSE(is_refused(std::string(100, 'q')));
  CHECK_FALSE(is_refused(""));
  CHECK(is_refused(""));
  all.Connect();
  CHECK_FALSE(is_refused(std::string(100, 'q')));
  all.Connect();
  CHECK(is_refused("q"));
  CHECK_FALSE(is_refused(""));
  CHECK(is_refused(""));
  CHECK(all.Write("").empty());

  all.cluster.ResetLinks(first, all.Primary());
  all.cluster.Partition({{first}});
  all.cluster.Advance(Milliseconds(1100));
  CHECK_FALSE(is_refused("q"));
}

TEST_CASE("An answer that is not sent is not copied for each waiter") {
  Readers all;
  std::vector<Readers::Open> waiting;
  while (waiting.size() < 300) waiting.push_back(all.Wait("", Readers::kSlot, "long"));
  CHECK(all.End(waiting.back()) == "open");
  const testing::AllocationMeter meter;
  all.Write(std::string(90, 'a'));
  CHECK(absl::StartsWith(all.End(waiting.back()), "OUT_OF_RANGE"));
  CHECK(meter.total() < size_t{100} << 20);
}

TEST_CASE("Waiters leave the other calls their room in the queues, and their rate") {
  Readers all({.service = {.max_waiting = 20, .placement = {.shards = 6}},
               .prepare = [](sim::Site& site) { site.options.max_client_rate = 30; }});
  std::vector<Readers::Open> waiting;
  while (waiting.size() < 60)
    waiting.push_back(all.Wait("", Readers::kSlot, absl::StrCat(waiting.size())));
  CHECK(all.Write("x", SlotId{101}) == "x");
  all.cluster.Advance(Seconds(3));
  const Name primary = all.Primary();
  for (const int number : {1, 2}) all.Delay(primary, all.Replica(number), Milliseconds(80));
  Readers::Begin(*all.writer, {Readers::kSlot, true, false, "a"});
  for (int i = 0; i < 10; ++i) {
    all.cluster.Advance(Milliseconds(10));
    CHECK(all.service(primary).status().waiting <= 12);
  }
  CHECK(std::ranges::all_of(waiting,
                            [&](const auto& open) { return all.End(open, Seconds(5)) == "a"; }));
}

TEST_CASE("A page is no longer than an answer may be") {
  Readers all({.prepare = [](sim::Site& site) {
    site.options.node.max_link_queue_bytes = site.options.node.max_frame_bytes = 600'000;
  }});
  for (const uint16_t slot : {100, 101}) CHECK(all.Write("ab", SlotId{slot}) == "ab");
  const auto page = client::ParsePage(
      all.End(Readers::Begin(*all.writer, {.slot = SlotId(), .data = "long", .page = true})),
      SlotId());
  REQUIRE(page.status() == absl::OkStatus());
  CHECK(page->next == 101);
}

TEST_CASE("The replica in a client's zone answers, and shows what that client has written") {
  Readers all({.on_disk = GENERATE(true, false)});
  const Name primary = all.Primary(), replica = all.Replica(GENERATE(1, 2));
  all.writer = &all.Connect(replica);
  const uint64_t at_primary = all.ReadsAt(primary), at_replica = all.ReadsAt(replica);
  std::string text;
  for (int i = 0; i < 10; ++i) {
    CHECK(all.Write("a") == (text += "a"));
    CHECK(all.Nearby(absl::InfiniteDuration()) == text);
    CHECK(all.Nearby(absl::ZeroDuration()) == text);
  }
  CHECK(all.ReadsAt(primary) == at_primary);
  CHECK(all.ReadsAt(replica) == at_replica + 20);
  all.cluster.Crash(replica);
  CHECK(all.Nearby(Seconds(1), Seconds(2)) == text);
}

TEST_CASE("A replica that hears nothing answers only while its data is young enough") {
  Readers all;
  const Name primary = all.Primary(), replica = all.Replica();
  all.Connect(replica);
  CHECK(all.Write("a") == "a");
  CHECK(all.Nearby(absl::ZeroDuration()) == "a");
  all.cluster.SetFaults(primary, replica, {.stalled = true});
  CHECK(all.Write("b") == "ab");
  CHECK(all.Nearby(Seconds(10)) == "a");
  CHECK(all.Nearby(Milliseconds(10), Seconds(1)) == "ab");
  CHECK(all.Nearby(Seconds(10), Seconds(1)) == "ab");
}

TEST_CASE("A replica shows no write that is not committed") {
  Readers all;
  const Name primary = all.Primary(), replica = all.Replica();
  all.Connect(replica);
  CHECK(all.Nearby(absl::ZeroDuration()).empty());
  all.Delay(primary, all.Replica(2), Milliseconds(80));
  const Readers::Open write = Readers::Begin(*all.writer, {Readers::kSlot, true, false, "lease"});
  CHECK(all.End(write) == "open");
  const Readers::Open read =
      Readers::Begin(*all.clients.back(), {.slot = Readers::kSlot, .max_age = Seconds(10)});
  CHECK(all.End(read) == "open");
  CHECK(all.End(read, Milliseconds(400)) == "lease");
  all.cluster.Heal();
  all.cluster.Advance(Milliseconds(200));
  CHECK(all.Nearby(Seconds(10)) == "lease");
}

TEST_CASE("A replica shows no data that has expired") {
  Readers all;
  const Name primary = all.Primary(), replica = all.Replica();
  all.Connect(replica);
  CHECK(all.Write("lease") == "lease");
  all.cluster.Advance(Milliseconds(970));
  const uint64_t before = all.ReadsAt(replica);
  CHECK(all.Nearby(absl::ZeroDuration()) == "lease");
  CHECK(all.ReadsAt(replica) == before + 1);
  // The stall begins just before the expiry, so that the client still asks this replica.
  all.cluster.SetFaults(primary, replica, {.stalled = true});
  all.cluster.Advance(Milliseconds(30));
  CHECK(all.Nearby(Seconds(10), Seconds(3)).empty());
}

TEST_CASE("A primary that was replaced unawares proves nothing to its replica") {
  Readers all({.nodes = 5, .zones = 5});
  const Name primary = all.Primary();
  Name replica;
  for (const placement::Shard& shard : all.service(primary).shards()) {
    for (const placement::Copy& copy : shard.copies) {
      if (shard.slots.Contains(Readers::kSlot) && copy.node != shard.primary)
        replica = all.MachineOf(copy.node);
    }
  }
  all.Connect(replica);
  CHECK(all.Nearby(absl::ZeroDuration()).empty());
  all.cluster.Partition({{primary, replica, all.machine}});
  for (int i = 0; i < 10; ++i) {
    CHECK(all.Nearby(absl::ZeroDuration(), Milliseconds(300)) == "open");
  }
}

}  // namespace
}  // namespace clusterkit::deployment_test
