// Which stops of a process let the campaign excuse a replica that takes its data for too old.

#include "sim/campaign/sleeps.h"

#include <string>

#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// Data may be 20 s old, and two stops count as one if at most 2 s lie between them.
class Stops {
 public:
  void Run(const std::string& line, double second) {
    sleeps_.OnCommand(Command::Parse(line), {absl::Seconds(second)}, absl::Seconds(2));
  }
  void Pause(double from, double until) {
    Run("pause r1", from);
    Run("resume r1", until);
  }
  bool Excuse(const Name& node, double second) const {
    return sleeps_.AgesData(node, {absl::Seconds(second)}, absl::Seconds(20));
  }

 private:
  Sleeps sleeps_;
};

TEST_CASE("A short stop does not excuse old data right away") {
  Stops stops;
  stops.Pause(100, 102);
  CHECK_FALSE(stops.Excuse("r1", 102));
  CHECK_FALSE(stops.Excuse("r1", 118));
}

TEST_CASE("A long stop excuses its own node, until data from after the stop would be too old") {
  Stops stops;
  stops.Pause(100, 130);
  CHECK(stops.Excuse("r1", 130));
  CHECK(stops.Excuse("r1", 150));
  CHECK_FALSE(stops.Excuse("r1", 151));
  CHECK_FALSE(stops.Excuse("r2", 130));
}

TEST_CASE("Two stops add up to an excuse only if they follow each other closely") {
  Stops close, apart;
  close.Pause(100, 110);
  close.Pause(112, 115);
  apart.Pause(100, 110);
  apart.Pause(115, 116);
  // By now only the second stop has ended within 20 s, so it must reach back to the first.
  CHECK(close.Excuse("r1", 130.5));
  CHECK_FALSE(apart.Excuse("r1", 130.5));
}

TEST_CASE("A leap of the clock excuses old data as a long stop does") {
  Stops stops;
  stops.Run("clock r1 ahead=1h", 100);
  CHECK(stops.Excuse("r1", 100));
  CHECK_FALSE(stops.Excuse("r1", 121));
}

TEST_CASE("Resuming a process that was not stopped is no excuse") {
  Stops stops;
  stops.Run("resume r1", 100);
  CHECK_FALSE(stops.Excuse("r1", 100));
}

}  // namespace
}  // namespace clusterkit::sim
