// What clients of simulated servers get while no majority is left.

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "service/readers.h"

namespace clusterkit::deployment_test {
namespace {

void LoseAllBut(Readers& all, const Name& survivor, bool crash) {
  for (const char* name : {"n0", "n1", "n2"}) {
    if (name != survivor) crash ? all.cluster.Crash(name) : all.cluster.Pause(name);
  }
}

TEST_CASE("The last copy answers for as long as max_age allows, also to its first reader") {
  Readers all({.on_disk = GENERATE(true, false)});
  const Name survivor = all.Replica(GENERATE(0, 1));
  const bool crash = GENERATE(true, false), early = GENERATE(true, false);
  CAPTURE(survivor, all.Primary(), crash, early);
  CHECK(all.Write("a") == "a");
  if (early) all.Connect(survivor == "n0" ? "n1" : "n0");
  all.cluster.Advance(Seconds(2));
  LoseAllBut(all, survivor, crash);
  all.cluster.Advance(Seconds(20));
  if (!early) all.Connect(survivor);
  CHECK(all.Nearby(Seconds(40), Seconds(5)) == "a");
  CHECK(all.Nearby(Seconds(19), Seconds(5)) == "open");
  CHECK(all.Nearby(Seconds(40), Seconds(1)) == "a");
  all.cluster.Advance(Seconds(20));
  CHECK(all.Nearby(Seconds(40), Seconds(5)) == "open");
}

TEST_CASE("In an outage a client reads at a replica what it has written, beside writes that wait") {
  Readers all;
  const Name survivor = all.Replica(GENERATE(0, 1));
  all.writer = &all.Connect(survivor);
  CHECK(all.Write("a") == "a");
  CHECK(all.Nearby(absl::Hours(1)) == "a");
  all.cluster.Advance(Seconds(2));
  LoseAllBut(all, survivor, /*crash=*/true);
  all.cluster.Advance(Seconds(20));
  Readers::Begin(all.Connect(), {Readers::kSlot, true, false, "b"});
  for (int i = 0; i < 10; ++i) {
    all.cluster.Advance(Seconds(10));
    const auto read =
        Readers::Begin(*all.writer, {.slot = Readers::kSlot, .max_age = absl::Hours(1)});
    CHECK(all.End(read, Seconds(1)) == "a");
  }
}

TEST_CASE("An idle shard that has lost one replica still knows the age of its data") {
  Readers all({.service = {.placement = {.shards = 6, .slow_after = absl::InfiniteDuration()}}});
  const Name first = all.Replica(1), second = all.Replica(GENERATE(0, 2));
  CHECK(all.Write("a") == "a");
  all.cluster.Crash(first);
  all.cluster.Advance(Seconds(60));
  all.cluster.Crash(second);
  all.Connect();
  CHECK(all.Nearby(Seconds(20), Seconds(5)) == "a");
}

TEST_CASE("A read that a replica can answer goes ahead of one that it cannot") {
  Readers all;
  const Name survivor = all.Replica();
  CHECK(all.Write("a") == "a");
  all.cluster.Advance(Seconds(2));
  LoseAllBut(all, survivor, /*crash=*/true);
  all.cluster.Advance(Seconds(20));
  all.Connect(survivor);
  CHECK(all.Nearby(Seconds(1), Seconds(1)) == "open");
  for (int i = 0; i < 5; ++i) {
    CHECK(all.Nearby(absl::Hours(1), Seconds(1)) == "a");
    all.cluster.Advance(Milliseconds(100));
  }
}

TEST_CASE("A primary that is left alone does not show a write that it could not commit") {
  Readers all;
  const Name primary = all.Primary();
  CHECK(all.Write("a") == "a");
  LoseAllBut(all, primary, /*crash=*/false);
  CHECK(all.End(Readers::Begin(*all.writer, {Readers::kSlot, true, false, "b"})) == "open");
  all.Connect(primary);
  CHECK(all.Nearby(absl::Hours(1), Seconds(20)) == "open");
}

TEST_CASE("A read that waits tells an outage from an answer that has not changed") {
  Readers all;
  all.Connect();
  const auto wait = [&](absl::Duration time) {
    return Readers::Begin(*all.clients.back(),
                          {.slot = Readers::kSlot,
                           .deadline = all.cluster.LocalNow(all.machine) + time,
                           .until_not = ""});
  };
  const auto is_unchanged = [&](const Readers::Open& open) {
    CHECK(absl::StartsWith(all.End(open, Seconds(100)), "DEADLINE_EXCEEDED"));
    return IsUnchanged(open->value_or("").status());
  };
  for (const absl::Duration time :
       {Seconds(1), Milliseconds(20), client::kLongestWait + Milliseconds(30)})
    CHECK(is_unchanged(wait(time)));

  const Readers::Open before = wait(Seconds(10));
  all.cluster.Advance(Seconds(1));
  const Name primary = all.Primary(), replica = all.Replica();
  bool outage = true;
  SECTION("all nodes crash") { LoseAllBut(all, "", /*crash=*/true); }
  SECTION("all nodes hang") { LoseAllBut(all, "", /*crash=*/false); }
  SECTION("the primary is left alone") { LoseAllBut(all, primary, GENERATE(true, false)); }
  SECTION("a replica is left alone") { LoseAllBut(all, replica, GENERATE(true, false)); }
  SECTION("one node fails, which is no outage") {
    all.cluster.Pause(GENERATE(true, false) ? primary : replica);
    outage = false;
  }
  CHECK(is_unchanged(before) != outage);
  CHECK(is_unchanged(wait(Seconds(2))) != outage);
}

TEST_CASE("A primary that is left alone shows its waiters the outage long before its lease ends") {
  Options options;
  options.node_timeout = Seconds(20);
  Readers all({.node = options});
  const Readers::Open wait =
      Readers::Begin(all.Connect(), {.slot = Readers::kSlot,
                                     .deadline = all.cluster.LocalNow(all.machine) + Seconds(8),
                                     .until_not = ""});
  all.cluster.Advance(Seconds(1));
  LoseAllBut(all, all.Primary(), /*crash=*/false);
  CHECK(absl::StartsWith(all.End(wait, Seconds(10)), "DEADLINE_EXCEEDED"));
  CHECK_FALSE(IsUnchanged(wait->value_or("").status()));
}

}  // namespace
}  // namespace clusterkit::deployment_test
