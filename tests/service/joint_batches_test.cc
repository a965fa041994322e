// What the shards of a process share for each batch, and what a write costs them.

#include <algorithm>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/wire/allocation_meter.h"
#include "service/deployed.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

// One of each shard that the node leads. The callers of Deployed do not use these.
std::vector<SlotId> SlotsLedBy(Deployed& fleet, const Name& name) {
  std::vector<SlotId> slots;
  for (const placement::Shard& shard : fleet.service(name).shards()) {
    if (shard.primary == fleet.cluster.IdOf(name)) slots.push_back(shard.slots.Ranges()[0].first);
  }
  return slots;
}

// All that the clients of a cluster are told while it loses a node, and when.
std::string AnswersWith(const decltype(Service::Ports::run_together)& run_together) {
  Deployed fleet({.prepare = [&](sim::Site& site) {
    site.volume.apply_threads = 4;
    site.run_together = run_together;
  }});
  REQUIRE(fleet.Settle() == kFine);
  const std::vector<SlotId> slots = SlotsLedBy(fleet, "n0");
  std::string answers;
  const auto note = [&](const Outcome& outcome) {
    absl::StrAppend(&answers, absl::FormatDuration(fleet.cluster.now().since_origin), " ",
                    outcome.text, "\n");
  };
  for (int round = 0; round < 40; ++round) {
    if (round == 20) fleet.cluster.Crash("n2", /*lose_unsynced=*/true);
    for (const SlotId slot : slots) {
      fleet.service("n0").Write(slot, kCount, Safety::kSafe, note);
      fleet.service("n0").Read(slot, kCount, Safety::kSafe, note);
    }
    fleet.cluster.Advance(absl::Milliseconds(100));
  }
  CHECK(fleet.CheckHistories() == kFine);
  CHECK(answers.ends_with(" 40\n"));
  return answers;
}

TEST_CASE("shards that execute at the same time give the answers that they give in turn") {
  const std::string in_turn = AnswersWith(nullptr);
  size_t most = 0;
  CHECK(in_turn == AnswersWith([&most](size_t count, absl::FunctionRef<void(size_t)> job) {
          most = std::max(most, count);
          std::vector<std::thread> threads;
          while (count-- > 0) threads.emplace_back(job, count);
          for (std::thread& thread : threads) thread.join();
        }));
  CHECK(most > 1);
}

TEST_CASE("gathered requests keep their order and their limit, and are answered at a stop") {
  Deployed fleet({.nodes = 1, .prepare = [](sim::Site& site) { site.volume.apply_threads = 2; }});
  REQUIRE(fleet.Settle() == kFine);
  Service& service = fleet.service("n0");
  const size_t limit = ServiceOptions().max_waiting;
  size_t answered = 0, in_order = 0;
  const auto write = [&] {
    service.Write(SlotId{0}, kCount, Safety::kFast, [&](const Outcome& outcome) {
      in_order += outcome.text == absl::StrCat(++answered) ? 1 : 0;
    });
  };
  for (size_t i = 0; i < limit; ++i) write();
  CHECK(answered == 0);
  write();
  CHECK(in_order == limit + 1);

  write();
  service.OnEvent(Departed{Departure::kStop, absl::OkStatus()}, fleet.cluster.now());
  CHECK(answered == limit + 2);
  CHECK(in_order == limit + 1);
}

TEST_CASE("shards with one thread for their syncs wait for the disk together") {
  const auto count_waits = [](int sync_threads) {
    Deployed fleet(
        {.nodes = 1, .prepare = [=](sim::Site& site) { site.volume.sync_threads = sync_threads; }});
    REQUIRE(fleet.Settle() == kFine);
    fleet.asks = false;
    fleet.cluster.Advance(absl::Seconds(1));
    const int before = fleet.site("n0").asides;
    int done = 0;
    for (const SlotId slot : SlotsLedBy(fleet, "n0")) {
      fleet.service("n0").Write(slot, kCount, Safety::kSafe, [&done](const Outcome& outcome) {
        done += outcome.kind == Outcome::Kind::kDone ? 1 : 0;
      });
    }
    CHECK(fleet.Within(absl::Seconds(1), [&] { return done == 6; }));
    return fleet.site("n0").asides - before;
  };
  CHECK(count_waits(1) == 1);
  CHECK(count_waits(2) == 6);
}

TEST_CASE("a safe write with three copies needs no allocation of its own") {
  constexpr size_t kWrites = 4000;
  Deployed fleet({.on_disk = false});
  REQUIRE(fleet.Settle() == kFine);
  fleet.asks = false;
  const SlotId slot = SlotsLedBy(fleet, "n0").front();
  const auto count_allocations = [&](size_t writes) {
    const testing::AllocationMeter meter;
    size_t done = 0;
    for (size_t i = 0; i < writes; ++i) {
      fleet.service("n0").Write(slot, kCount, Safety::kSafe, [&done](const Outcome& outcome) {
        done += outcome.kind == Outcome::Kind::kDone ? 1 : 0;
      });
    }
    fleet.cluster.Advance(absl::Seconds(1));
    CHECK(done == writes);
    return meter.allocations();
  };
  const size_t idle = count_allocations(0);
  CHECK(count_allocations(kWrites) < idle + kWrites / 4);
}

}  // namespace
}  // namespace clusterkit::deployment_test
