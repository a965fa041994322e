// The time of records, wake-ups, repeated writes and initial data, in simulated clusters.

#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "service/timed_nodes.h"
#include "support/catch.h"

namespace clusterkit::timed_test {
namespace {

using absl::Seconds;
using Backup = std::map<SlotId, std::vector<std::string>>;

constexpr int kUsedSlots = 16;
SlotId UsedSlot(uint64_t number) {
  return SlotId{static_cast<uint16_t>(number % kUsedSlots * (kSlotCount / kUsedSlots) + 3)};
}

Backup BackUp(Nodes& nodes) {
  const auto backup = std::make_shared<Backup>();
  for (int number = 0; number < kUsedSlots; ++number) {
    const SlotId slot = UsedSlot(number);
    const std::string answer = nodes.Ask([&](Service& at, Service::Done done) {
      at.Snapshot(slot, [backup, slot, done = std::move(done)](
                            const Outcome& outcome, StateMachine::Pieces pieces) mutable {
        if (pieces) (*backup)[slot].clear();
        for (std::string piece; pieces && !(piece = pieces().value()).empty();)
          (*backup)[slot].push_back(piece);
        done(outcome);
      });
    });
    REQUIRE(answer.empty());
  }
  return *backup;
}

// `asked` hears of each slot with data.
ServiceOptions Restoring(const Backup& backup, const std::function<absl::Status()>& asked = {}) {
  ServiceOptions options;
  options.initial_data.id = 42;
  options.initial_data.pieces = [&backup, asked](SlotId slot) -> StateMachine::Pieces {
    if (!backup.contains(slot)) return [] { return std::string(); };
    return [pieces = &backup.at(slot), next = size_t{0},
            status = asked ? asked() : absl::OkStatus()]() mutable -> absl::StatusOr<std::string> {
      if (!status.ok()) return status;
      return next < pieces->size() ? (*pieces)[next++] : "";
    };
  };
  return options;
}

// What is left of a cluster in which each slot has so many bytes, and a lease.
struct Saved {
  explicit Saved(size_t bytes) {
    Nodes nodes(1, 1);
    since = nodes.Now();
    for (uint64_t number = 0; number < kUsedSlots; ++number) {
      REQUIRE(nodes.Write(UsedSlot(number), std::string(bytes, 'x'), {1, 1, 0, since}) == "1");
      REQUIRE(nodes.Write(UsedSlot(number), "lease", {1, 2, 0, since}) == "held");
    }
    backup = BackUp(nodes);
  }
  absl::Time since;
  Backup backup;
};

void Restart(Nodes& nodes, const Name& name) {
  if (nodes.cluster.Running(name)) nodes.cluster.Crash(name);
  nodes.cluster.Restart(name).IgnoreError();
}

TEST_CASE("a slot is woken without a request, and before any request that comes later") {
  Nodes nodes(1, 1);
  const SlotId slot = UsedSlot(0);
  REQUIRE(nodes.Write(slot, "lease", {1, 1, 0, nodes.Now()}) == "held");
  nodes.cluster.Advance(Seconds(4));
  CHECK(nodes.Read(slot) == "0 0 0 0");
  nodes.cluster.Advance(Seconds(1.2));
  int expired = 0;
  for (const auto& [id, disk] : nodes.machines["n0"].disks)
    expired += disk->Read(slot, "").value() == "0 1 0 0" ? 1 : 0;
  CHECK(expired == 1);

  REQUIRE(nodes.Write(slot, "lease", {1, 2, 0, nodes.Now()}) == "held");
  nodes.machines["n0"].skew = Seconds(6);
  CHECK(nodes.Read(slot) == "0 2 0 0");
}

TEST_CASE("a write that is too old or too early is refused with a time that is taken") {
  Nodes nodes(1, 1, {.remember_writes = Seconds(3)});
  const SlotId slot = UsedSlot(0);
  RequestId id{1, 1, 0, nodes.Now()};
  REQUIRE(nodes.Write(slot, "+", id) == "1");
  nodes.cluster.Advance(Seconds(4));
  if (GENERATE(false, true)) id = {1, 2, 0, nodes.Now() + Seconds(61)};
  Receipt receipt;
  nodes.service("n0").WriteOnce(slot, "+", Safety::kSafe, id,
                                [&](Receipt got) { receipt = std::move(got); });
  CHECK(receipt.outcome.kind == Outcome::Kind::kRefused);
  REQUIRE(receipt.use_since == nodes.Now());
  CHECK(nodes.Read(slot) == "1 0 0 1");
  CHECK(nodes.Write(slot, "+", {1, 3, 0, nodes.Now() + Seconds(59)}) == "2");
}

TEST_CASE("through crashes, splits and jumping clocks a write counts once, and time goes on") {
  uint64_t seeds = 2;
  if (const char* text = std::getenv("CLUSTERKIT_RUNS")) REQUIRE(absl::SimpleAtoi(text, &seeds));
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    Nodes nodes(seed, 3);
    std::vector<std::pair<RequestId, std::string>> written;
    for (uint64_t number = 0; number < uint64_t{12} * kUsedSlots; ++number) {
      const RequestId id{1 + number % 3, number, 0, nodes.Now()};
      if (number < kUsedSlots) {
        REQUIRE(nodes.Write(UsedSlot(number), "lease", id) == "held");
        continue;
      }
      if (nodes.rng.Chance(100))
        nodes.machines[nodes.Any()].skew = Seconds(nodes.rng.Below(40)) - Seconds(20);
      if (number == 30 || number == 90) nodes.Add();
      // The first attempt is on its way when the fault strikes.
      for (const auto& [name, machine] : nodes.machines) {
        if (!nodes.cluster.Running(name)) continue;
        nodes.service(name).WriteOnce(UsedSlot(number), "+", Safety::kSafe, id,
                                      [](const Receipt&) {});
      }
      nodes.cluster.Advance(absl::Microseconds(nodes.rng.Below(1500)));
      if (nodes.rng.Chance(40)) Restart(nodes, nodes.Any());
      if (number == 140) {
        for (const auto& [name, machine] : nodes.machines) Restart(nodes, name);
      }
      written.emplace_back(id, nodes.Write(UsedSlot(number), "+", id));
      REQUIRE(written.back().second == absl::StrCat(number / kUsedSlots));
    }
    REQUIRE(nodes.Within(Seconds(60), [&] { return nodes.service("n0").shards().size() >= 10; }));
    for (auto& [name, machine] : nodes.machines) machine.skew = Seconds(30);
    for (const auto& [id, answer] : written)
      REQUIRE(nodes.Write(UsedSlot(id.number), "+", id) == answer);
    for (uint64_t number = 0; number < kUsedSlots; ++number)
      CHECK(nodes.Read(UsedSlot(number)) == "11 1 0 11");
  }
}

TEST_CASE("a new cluster has the data, the answers and the wake-ups of its backup") {
  const Saved saved(400000);
  int asked = 0;
  Nodes nodes(2, GENERATE(1, 4), Restoring(saved.backup, [&] {
                ++asked;
                return absl::OkStatus();
              }));
  // Each leader is interrupted in the middle of its load.
  const Instant end = nodes.cluster.now() + Seconds(30);
  while (asked < 5 && nodes.cluster.now() < end) nodes.cluster.Advance(absl::Microseconds(200));
  REQUIRE(asked < kUsedSlots);
  for (const auto& [name, machine] : nodes.machines) Restart(nodes, name);
  for (uint64_t number = 0; number < kUsedSlots; ++number) {
    CHECK(nodes.Write(UsedSlot(number), "again", {1, 1, 0, saved.since}) == "1");
    CHECK(nodes.Write(UsedSlot(number), "+", {1, 3, 0, nodes.Now()}) == "2");
  }
  // The option stays, and does nothing any more.
  nodes.Add();
  for (const auto& [name, machine] : nodes.machines) Restart(nodes, name);
  nodes.cluster.Advance(Seconds(12));
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    CHECK(nodes.Read(UsedSlot(number)) == "2 1 0 400001");
}

TEST_CASE("a cluster that was founded without a backup takes none later, though it is empty") {
  const Saved saved(10);
  Nodes nodes(2, 3);
  REQUIRE(nodes.Read(UsedSlot(0)) == "0 0 0 0");
  REQUIRE(nodes.Read(UsedSlot(kUsedSlots - 1)) == "0 0 0 0");
  for (auto& [name, machine] : nodes.machines) {
    machine.options.initial_data = Restoring(saved.backup).initial_data;
    Restart(nodes, name);
  }
  nodes.cluster.Advance(Seconds(8));
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    CHECK(nodes.Read(UsedSlot(number)) == "0 0 0 0");
}

TEST_CASE("no shard serves without its part while a founder lacks the backup, or cannot read it") {
  const Saved saved(10);
  const bool lacks = GENERATE(true, false);
  absl::Status reading = lacks ? absl::OkStatus() : absl::DataLossError("bad checksum");
  const ServiceOptions restoring = Restoring(saved.backup, [&] { return reading; });
  Nodes nodes(2, 2, restoring);
  if (lacks) nodes.machines["n1"].options.initial_data = {};
  Restart(nodes, "n1");
  const std::string cause = lacks ? "same --restore" : "bad checksum";
  REQUIRE(
      nodes.Within(Seconds(20), [&] { return nodes.notices.find(cause) != std::string::npos; }));
  CHECK_FALSE(nodes.service("n1").status().ready);
  reading = absl::OkStatus();
  nodes.machines["n1"].options.initial_data = restoring.initial_data;
  Restart(nodes, "n1");
  nodes.cluster.Advance(Seconds(12));
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    CHECK(nodes.Read(UsedSlot(number)) == "1 1 0 10");
}

TEST_CASE("a sole founder that cannot open its backup waits, and restores after a restart") {
  const Saved saved(10);
  Nodes nodes(2, 1, {.initial_data = {.status = absl::NotFoundError("not mounted")}});
  nodes.cluster.Advance(Seconds(8));
  CHECK_THAT(nodes.notices, Catch::Contains("not mounted"));
  CHECK_FALSE(nodes.service("n0").status().ready);
  nodes.machines["n0"].options.initial_data = Restoring(saved.backup).initial_data;
  Restart(nodes, "n0");
  CHECK(nodes.Read(UsedSlot(0)) == "1 1 0 10");
}

TEST_CASE("a snapshot outlives its node") {
  Nodes nodes(1, 1);
  REQUIRE(nodes.Write(UsedSlot(0), "+", {1, 1, 0, nodes.Now()}) == "1");
  StateMachine::Pieces kept;
  nodes.service("n0").Snapshot(
      UsedSlot(0), [&](const Outcome&, StateMachine::Pieces pieces) { kept = std::move(pieces); });
  REQUIRE(nodes.Within(Seconds(1), [&] { return kept != nullptr; }));
  nodes.cluster.Crash("n0");
  nodes.cluster.Advance(Seconds(1));
  CHECK(absl::IsAborted(kept().status()));
}

TEST_CASE("a split keeps to the limit of bytes a second") {
  Nodes nodes(1, 1, {.placement = {.bytes_per_second = uint64_t{4} * 200000}});
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    REQUIRE(nodes.Write(UsedSlot(number), std::string(200000, 'x'), {1, 1, 0, nodes.Now()}) == "1");
  nodes.Add();
  const auto splits = [&] {
    return std::ranges::any_of(nodes.service("n0").shards(),
                               [](const auto& shard) { return shard.split_from.has_value(); });
  };
  REQUIRE(nodes.Within(Seconds(60), splits));
  // Half of a shard's eight slots move.
  CHECK_FALSE(nodes.Within(Seconds(3), [&] { return !splits(); }));
  CHECK(nodes.Within(Seconds(30), [&] { return !splits(); }));
}

}  // namespace
}  // namespace clusterkit::timed_test
