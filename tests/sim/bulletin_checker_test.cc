// What the checker of FAIL lets a bulletin pass on.

#include <cstddef>

#include "sim/checkers/checkers.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::sim {
namespace {

Instant Second(double seconds) { return {absl::Seconds(seconds)}; }

TEST_CASE("FailNeedsMajority takes a bulletin only for a FAIL that its sender still has") {
  FailNeedsMajority checker;
  const NodeId observer = TestNode(9), voter = TestNode(1), subject = TestNode(5);
  const auto hear = [&](const char* note, double at) {
    checker.OnMessageHeard(observer, voter, note, absl::Seconds(2), Second(at));
  };
  const auto tell = [&](const char* note, double at) {
    checker.OnMessageSent(voter, note, Second(at));
    hear(note, at);
  };
  const auto objects = [&] {
    const size_t before = checker.violations().size();
    checker.OnFail(
        observer, {HealthChanged::Cause::kNotice, subject, Health::kOnline, Health::kFail, {voter}},
        {{voter, TestNode(2), TestNode(3)}});
    return checker.violations().size() > before;
  };
  SECTION("the voter was only sent a notice that proves nothing") {
    checker.OnNotice(voter, {subject, {TestNode(2)}}, Second(1));
    tell("a", 2);
    CHECK(objects());
  }
  SECTION("the voter has the FAIL, but has not told of it") {
    tell("a", 1);
    checker.OnHeld(voter, subject, Second(2));
    CHECK(objects());
    tell("b", 3);
    CHECK_FALSE(objects());
  }
  SECTION("the voter has long said otherwise") {
    checker.OnHeld(voter, subject, Second(1));
    tell("a", 2);
    checker.OnCleared(voter, subject, Second(3), Second(3));
    tell("b", 10);
    tell("c", 12);
    CHECK_FALSE(objects());
    tell("d", 12.1);
    CHECK(objects());
  }
  SECTION("the note was long under way") {
    checker.OnHeld(voter, subject, Second(1));
    checker.OnMessageSent(voter, "a", Second(2));
    checker.OnCleared(voter, subject, Second(3), Second(3));
    hear("a", 60);
    CHECK_FALSE(objects());
  }
  SECTION("the voter's event comes while the note is under way") {
    const double decided = GENERATE(1.0, 3.0);
    checker.OnMessageSent(voter, "a", Second(2));
    checker.OnHeld(voter, subject, Second(decided));
    hear("a", 4);
    CHECK(objects() == (decided > 2));
  }
  SECTION("the voter gets a second proof while the note is under way") {
    const double decided = GENERATE(2.0, 2.5);
    checker.OnMessageSent(voter, "a", Second(2));
    checker.OnHeld(voter, subject, Second(decided));
    checker.OnHeld(voter, subject, Second(3));
    hear("a", 4);
    CHECK(objects() == (decided > 2));
  }
  SECTION("the note was sent between two failures") {
    checker.OnHeld(voter, subject, Second(1));
    checker.OnCleared(voter, subject, Second(2), Second(2));
    checker.OnMessageSent(voter, "a", Second(3));
    checker.OnHeld(voter, subject, Second(4));
    hear("a", 5);
    CHECK(objects());
  }
  SECTION("the end of a failure is told after the next has begun") {
    checker.OnHeld(voter, subject, Second(3));
    checker.OnCleared(voter, subject, Second(2), Second(4));
    tell("a", 5);
    CHECK_FALSE(objects());
  }
  SECTION("the voter's former process had the FAIL") {
    checker.OnHeld(voter, subject, Second(1));
    checker.OnStart(voter);
    tell("a", 2);
    CHECK(objects());
  }
}

}  // namespace
}  // namespace clusterkit::sim
