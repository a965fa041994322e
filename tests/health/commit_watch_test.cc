// A primary steps down when another copy would do better, and only then.

#include "health/commit_watch.h"

#include <functional>
#include <vector>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::health {
namespace {

// The leader has synced record 10, as have its replicas 8 and 9.
struct Fixture {
  static constexpr absl::Duration kTimeout = absl::Seconds(2);
  CommitWatch watch;
  CommitWatch::Situation situation{kTimeout, {}, 1, 10, false, true, At({})};
  bool heard = true, answers = true;

  Fixture() {
    watch.OnElected(situation.now);
    for (const uint8_t n : {8, 9}) {
      situation.replicas.push_back({TestNode(n), true, Health::kOnline, 10});
    }
  }
  // Returns whether there is trouble within that time.
  bool Run(absl::Duration time) {
    for (const Instant end = situation.now + time; situation.now < end;) {
      situation.now = situation.now + kTick;
      for (CommitWatch::Replica& replica : situation.replicas) {
        if (heard) watch.OnHeard(replica.id, situation.now);
        if (answers) replica.answered = situation.now;
      }
      watch.Judge(situation);
      if (watch.trouble()) return true;
    }
    return false;
  }
};

TEST_CASE("A primary whose disk stands still behind a replica's steps down until it moves") {
  Fixture f;
  CHECK_FALSE(f.Run(5 * f.kTimeout));  // Also if all disks hang.
  f.situation.replicas[1].confirmed = 11;
  CHECK_FALSE(f.Run(f.kTimeout / 2));
  REQUIRE(f.Run(f.kTimeout / 4));
  CHECK(f.watch.trouble()->successors == std::vector{TestNode(9)});
  CHECK(f.Run(kTick));
  f.situation.synced = 11;
  CHECK_FALSE(f.Run(f.kTimeout));
}

TEST_CASE("Neither a store that throttles nor a pause of the process is a hung disk") {
  Fixture f;
  f.situation.replicas[1].confirmed = 11;
  f.situation.throttled = true;
  CHECK_FALSE(f.Run(5 * f.kTimeout));
  f.situation.throttled = false;
  f.situation.now = f.situation.now + absl::Minutes(1);
  CHECK_FALSE(f.Run(2 * kTick));
}

TEST_CASE("A primary that its living replicas do not reach steps down, less and less often") {
  Fixture f;
  f.heard = false;
  REQUIRE(f.Run(f.kTimeout * 3 / 4));
  CHECK(f.watch.trouble()->successors.size() == 2);
  f.situation.now = f.watch.trouble()->until;
  f.watch.Judge(f.situation);
  REQUIRE_FALSE(f.watch.trouble());
  f.watch.OnElected(f.situation.now);
  CHECK_FALSE(f.Run(f.kTimeout * 3 / 4));
  CHECK(f.Run(f.kTimeout / 2));
}

TEST_CASE("A primary stays if it needs no replica, or its replicas are dead") {
  Fixture f;
  f.heard = false;
  SECTION("it needs none") { f.situation.needed = 0; }
  SECTION("they are silent on the bus too") { f.answers = false; }
  SECTION("other voters miss them too") {
    for (CommitWatch::Replica& replica : f.situation.replicas) {
      replica.health = Health::kPfail;
      replica.failure_reports = 1;
    }
  }
  CHECK_FALSE(f.Run(5 * f.kTimeout));
}

TEST_CASE("Replicas that only this node misses are alive, if it reaches the other voters") {
  Fixture f;
  f.heard = f.answers = false;
  for (CommitWatch::Replica& replica : f.situation.replicas) replica.health = Health::kPfail;
  f.situation.leased = GENERATE(false, true);
  CHECK(f.Run(f.kTimeout) == f.situation.leased);
}

}  // namespace
}  // namespace clusterkit::health
