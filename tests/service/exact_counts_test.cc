// A busy client hears no error through kills, pauses, cuts, moves and restarts of all nodes, and
// each of its increments counts once. The campaign has few calls at a time, and lets a write fail.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "service/deployed.h"
#include "sim/service_client.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;

class Counting : Deployed {
 public:
  Counting()
      : Deployed({.nodes = 3, .zones = 0, .asks = false, .service = {.placement = {.shards = 6}}}),
        client_(cluster, kOutside, cluster.names(), rng.Next()) {
    const auto misset = [this](const Name& name) {
      site(name).wall_error = rng.Between({}, Seconds(200));
    };
    for (const Name& name : cluster.names()) misset(name);
    cluster.AddStartSink(misset);
    REQUIRE(Within(Seconds(60), [this] { return IsReady(); }));
    for (int i = 0; i < 32; ++i) Increment();
  }

  void RoundOfFaults() {
    for (const bool host_gone : {false, true}) {
      const Name name = AnyLeader();
      cluster.Crash(name, /*lose_unsynced=*/true, host_gone);
      Pass(Seconds(3));
      Restart(name);
      Recover();
    }
    const Name paused = AnyLeader();
    cluster.Pause(paused);
    Pass(Seconds(4));
    cluster.Resume(paused);
    Recover();

    Move();
    cluster.Partition({{AnyLeader()}});
    Pass(Seconds(4));
    cluster.Heal();
    Recover();

    Move();
    for (int i = 0; i < 10; ++i) {
      cluster.ResetLinks(kOutside, AnyLeader());
      Pass(Milliseconds(100));
    }
    for (const Name& name : cluster.names()) cluster.Crash(name);
    Pass(Seconds(1));
    for (const Name& name : cluster.names()) Restart(name);
    Recover();
  }

  void CheckCounts() {
    stopped_ = true;
    REQUIRE(Within(Seconds(60), [this] { return open_ == 0; }));
    CAPTURE(errors_);
    CHECK(errors_.empty());
    for (const auto& [slot, answers] : answers_) {
      std::optional<ClientCore::Result> read;
      const auto done = [&read](const ClientCore::Result& result) { read = result; };
      REQUIRE(client_.Submit({.slot = slot, .data = kCount, .done = done}).ok());
      REQUIRE(cluster.AdvanceUntil([&] { return read.has_value(); }, Seconds(60)));
      INFO("slot " << slot.value);
      CHECK(read.value_or("").value_or("nothing") == std::to_string(answers.size()));
      // Each call has heard a count of its own, so each repeat has got the first answer.
      CHECK(std::set(answers.begin(), answers.end()).size() == answers.size());
    }
  }

  int moves = 0;

 private:
  SlotId AnySlot() { return CountedSlot(rng.Below(kSlots)); }
  Name AnyLeader() {
    const std::vector<Name> names = Running();
    Name name = names[rng.Below(names.size())];
    for (int i = 0; i < 50 && !service(name).status().leads; ++i)
      name = names[rng.Below(names.size())];
    return name;
  }
  bool IsReady() {
    return std::ranges::all_of(cluster.names(), [this](const Name& name) {
      return Serves(name) && service(name).status().ready && View(name)->record() != nullptr;
    });
  }
  void Pass(absl::Duration most) { cluster.Advance(rng.Between(most / 8, most)); }
  void Recover() {
    const uint64_t before = acknowledged_;
    cluster.Advance(Milliseconds(500));
    REQUIRE(cluster.AdvanceUntil([&] { return IsReady() && acknowledged_ > before; }, Seconds(60)));
  }

  // A new node makes the cluster split shards, and move copies and primaries.
  void Move() {
    if (cluster.names().size() < 6) {
      const size_t before = service("n0").shards().size();
      Grow();
      const auto splits = [&] { return service("n0").shards().size() > before; };
      moves += cluster.AdvanceUntil(splits, Seconds(30)) ? 1 : 0;
    }
  }

  void Increment() {
    if (stopped_) return;
    const SlotId slot = AnySlot();
    const auto done = [this, slot](const ClientCore::Result& result) {
      --open_;
      if (!result.ok()) return errors_.push_back(result.status());
      ++acknowledged_;
      answers_[slot].push_back(*result);
      After(rng.Between({}, Milliseconds(30)), [this] { Increment(); });
    };
    ++open_;
    const absl::Status taken =
        client_.Submit({.slot = slot, .write = true, .data = kCount, .done = done});
    if (!taken.ok()) done(taken);
  }

  std::map<SlotId, std::vector<std::string>> answers_;
  std::vector<absl::Status> errors_;
  uint64_t acknowledged_ = 0;
  int open_ = 0;
  bool stopped_ = false;
  sim::SimulatedClient client_;
};

TEST_CASE("Counters equal the acknowledged increments, whatever happens to the nodes") {
  Counting counting;
  for (int round = 0; counting.moves == 0; ++round) {
    REQUIRE(round < 10);
    counting.RoundOfFaults();
  }
  counting.CheckCounts();
}

}  // namespace
}  // namespace clusterkit::deployment_test
