// Whole clusters in which a minority has a bad day. No operator comes, and the times are virtual.

#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/service_workload.h"
#include "service/text_machine.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// Counts the records of each slot, so that a lost one shows in the next answer.
struct Tally : TextMachine {
  absl::StatusOr<std::string> Apply(const Change& record) override {
    std::string& text = texts[record.slot.value];
    return text = std::to_string(text.empty() ? 1 : std::stoi(text) + 1);
  }
};

struct Day {
  RunResult result;
  std::vector<std::string> notices;

  int Said(const char* words) const {
    int count = 0;
    for (const std::string& notice : notices) count += absl::StrContains(notice, words) ? 1 : 0;
    return count;
  }
};

Day Live(const FaultScript& script, uint16_t first_slot = 0) {
  Day day;
  ServiceUnderTest service;
  service.machine = [] { return std::make_unique<Tally>(); };
  service.request = [first_slot](Rng& rng) {
    const SlotId slot{static_cast<uint16_t>(first_slot + rng.Below(2))};
    return ServiceUnderTest::Request{slot, true, "x"};
  };
  service.moves = false;
  service.options.on_notice = [&](const absl::Status& notice) {
    day.notices.emplace_back(notice.message());
  };
  day.result = RunScript(script, {.workload = RunService(service)});
  for (const Violation& violation : day.result.violations) {
    FAIL_CHECK(violation.rule << ": " << violation.text << "\n" << FormatScript(script));
  }
  return day;
}

// The node timeout is two seconds. At +2s each node has a snapshot of its data and state file.
Day Live(const std::string& steps, const std::string& nodes = "primaries=1 replicas=2",
         int min_copies = 2) {
  std::string text = absl::StrCat("cluster seed=2 ", nodes,
                                  " voting=always safe-writes=on min-copies=", min_copies,
                                  " migration=off"
                                  " node-timeout=2s\n+0s service unattended\n");
  for (const char* node : {"p1", "r1", "r2"}) {
    absl::StrAppend(&text, "+2s data ", node, " saved\n+2s backup ", node, "\n");
  }
  return Live(ParseScript(text + steps).value());
}

TEST_CASE("A primary that comes back with older data says so, and is replaced") {
  const std::string others = GENERATE("", " r1 r2");
  const Day day = Live(absl::StrCat("+4s crash p1", others, "\n+4s data p1 old\n+4s restart p1",
                                    others, "\n+4s service expect\n+9s service check\n"));
  CHECK(day.Said("went back in time") == 1);
}

TEST_CASE("A primary with older data does not make itself the only copy, though one would do") {
  const Day day = Live(
      "+4s crash p1 r1 r2\n+4s data p1 old\n+4s restart p1 r1 r2\n+4s service expect\n"
      "+12s service check\n",
      "primaries=1 replicas=2", /*min_copies=*/1);
  CHECK(day.Said("went back in time") == 1);
}

TEST_CASE("A replica with older data does not lead, whichever replica is back first") {
  const std::string old = GENERATE("r1", "r2");
  Live(absl::StrCat("+4s crash p1 r1 r2\n+4s data ", old,
                    " old\n+5s restart r1 r2\n+5s service expect\n+13s service check\n"));
}

TEST_CASE("A primary whose state file went back, too, is replaced") {
  SECTION("the file has an older term") {
    Live(
        "+3s crash p1\n+3s restart p1\n+8s crash p1 r1 r2\n+8s data p1 old\n+8s restore p1\n"
        "+8s restart p1 r1 r2\n+8s service expect\n+16s service check\n");
  }
  SECTION("the file makes it a replica") {
    Live(
        "+3s failover r1\n+6s crash p1 r1 r2\n+6s data r1 old\n+6s restore r1\n"
        "+6s restart p1 r1 r2\n+6s service expect\n+14s service check\n");
  }
}

TEST_CASE("A primary whose disk hangs is replaced within one node timeout") {
  const std::string state_file = GENERATE("", "+3s disk p1 sync=5s\n");
  const Day day =
      Live(state_file + "+3s service hang-sync p1\n+3.1s service expect\n+5s service check\n");
  CHECK(day.Said("check this node's disk") == 1);
}

TEST_CASE("A primary whose state machine fails is replaced at once") {
  const Day day = Live(
      "+3s service fail-sync p1\n+3.1s service expect\n+3.5s service check\n"
      "+4s crash p1\n+4s service mend p1\n");
  CHECK(day.Said("input/output error") == 1);
}

TEST_CASE("A primary whose port for copies is cut is replaced within one node timeout") {
  const Day day = Live("+3s service cut-port p1\n+3.1s service expect\n+5s service check\n");
  CHECK(day.Said("firewall") == 1);
}

TEST_CASE("Two nodes whose ports for copies are cut do not pass the shard back and forth") {
  const std::string record = GENERATE("on", "off");
  const std::string replica = GENERATE("r1", "r2", "r3", "r4");
  const Day day = Live(absl::StrCat("+3s service cut-port p1\n+3s service cut-port ", replica,
                                    "\n+3.1s service expect\n+8s service check\n"),
                       "primaries=1 replicas=4 record=" + record);
  CHECK(day.result.violations.empty());
}

TEST_CASE("A primary that reaches the other voters and none of its replicas is replaced") {
  Live("+3s split p1 r1\n+3s split p1 r2\n+3.1s service expect\n+11s service check\n",
       "primaries=1 replicas=2 witnesses=3");
}

TEST_CASE("The bad day of a replica causes no election") {
  const std::string trouble = GENERATE("service hang-sync r1", "service cut-port r1",
                                       "crash r1 r2 host-gone", "pause r1 r2");
  const Day day = Live("+3s " + trouble + "\n+12s heal\n", "primaries=1 replicas=2 witnesses=2");
  CHECK(day.Said("steps down") == 0);
}

TEST_CASE("A primary that nobody replaces after it has stepped down leads again") {
  Live(
      "+3s drop r1 stand\n+3s drop r2 stand\n+3s service hang-sync p1\n+6s service mend p1\n"
      "+6s service expect\n+8s service check\n");
}

TEST_CASE("News that reach a node while it clears its data start no second chain of turns") {
  const Day day = Live(
      "+2s service costs call=20us\n+2.5s crash p1\n+2.5s wipe p1\n+2.5s service wipe p1\n"
      "+16s service check\n",
      "primaries=2 replicas=4 latency=3ms jitter=20ms");
  CHECK(day.result.violations.empty());
}

TEST_CASE("A machine that replaces another joins the shard that lacks a copy") {
  const auto script = ParseScript(
      "cluster seed=2 primaries=2 replicas=4 voting=always safe-writes=on min-copies=2 "
      "migration=off node-timeout=2s\n+0s service unattended\n"
      "+3s crash r2\n+3s wipe r2\n+3s service wipe r2\n+3s readdress r2\n+8s restart r2\n"
      "+15s crash p2\n+15.2s service expect\n+23s service check\n");
  Live(script.value(), /*first_slot=*/kSlotCount - 2);
}

TEST_CASE("A service heals from each kind of bad day by itself") {
  const char* kind = GENERATE("data-goes-back", "node-goes-back", "hung-sync", "failed-sync",
                              "data-port-cut", "all-restart", "all-move");
  for (uint64_t seed = 0; seed < 4; ++seed) {
    const Day day = Live(DrawServiceScript(
        seed, /*on_disk=*/true, {.most_nodes = 3, .length = absl::Seconds(4), .kinds = {kind}}));
    CHECK(day.result.writes.acknowledged > 0);
  }
}

}  // namespace
}  // namespace clusterkit::sim
