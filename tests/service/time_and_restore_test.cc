// The time of records, wake-ups, repeated writes and initial data, in simulated clusters.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/service/report.h"
#include "service/deployed.h"
#include "sim/servers/operator.h"
#include "support/catch.h"
#include "support/seeds.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Seconds;
using Backup = std::map<SlotId, std::vector<std::string>>;

constexpr int kUsedSlots = 16;
SlotId UsedSlot(uint64_t number) {
  return SlotId{static_cast<uint16_t>(number % kUsedSlots * (kSlotCount / kUsedSlots) + 3)};
}

// A record "lease" holds its slot for five seconds. Other records count, and add their bytes. A
// read tells the count, the expired leases, whether the time ever went back, and the bytes.
class Leases : public StateMachine {
 public:
  absl::StatusOr<std::string> Apply(const Change& record) override {
    Slot& slot = Visit(record);
    if (record.data == "lease") {
      slot.until = slot.time + 5'000'000;
      return "held";
    }
    slot.bytes += static_cast<int64_t>(record.data.size());
    return absl::StrCat(++slot.count);
  }
  absl::Time NextWake(SlotId id) override {
    const auto slot = slots_.find(id);
    if (slot == slots_.end() || slot->second.until == 0) return absl::InfiniteFuture();
    return absl::FromUnixMicros(slot->second.until);
  }
  absl::Status Wake(const Change& record) override {
    Slot& slot = Visit(record);
    if (slot.until == 0 || slot.time < slot.until) return absl::InternalError("woken too early");
    slot.until = 0;
    ++slot.expired;
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> Read(SlotId id, std::string_view /*query*/) override {
    const Slot slot = slots_.contains(id) ? slots_[id] : Slot();
    return absl::StrCat(slot.count, " ", slot.expired, " ", slot.went_back, " ", slot.bytes);
  }
  Pieces Copy(SlotId id) override {
    if (!slots_.contains(id)) return [] { return std::string(); };
    const Slot& s = slots_[id];
    return
        [head = absl::StrCat(s.count, " ", s.expired, " ", s.went_back, " ", s.time, " ", s.until),
         rest = s.bytes]() mutable {
          if (!head.empty()) return std::exchange(head, "");
          const int64_t size = std::min<int64_t>(rest, 60000);
          rest -= size;
          return std::string(static_cast<size_t>(size), 'x');
        };
  }
  absl::Status Restore(const Change& piece, bool first) override {
    if (first) slots_.erase(piece.slot);
    if (piece.data.empty()) return absl::OkStatus();
    Slot& s = slots_[piece.slot];
    if (!first) s.bytes += static_cast<int64_t>(piece.data.size());
    std::istringstream in{std::string(piece.data.substr(0, 100))};
    if (first) in >> s.count >> s.expired >> s.went_back >> s.time >> s.until;
    return absl::OkStatus();
  }

 private:
  struct Slot {
    int64_t count = 0, expired = 0, went_back = 0, time = 0, until = 0, bytes = 0;
  };
  Slot& Visit(const Change& record) {
    Slot& slot = slots_[record.slot];
    const int64_t time = absl::ToUnixMicros(record.time);
    if (time < std::exchange(slot.time, time) || time == 0) slot.went_back = 1;
    return slot;
  }
  std::map<SlotId, Slot> slots_;
};

Deployed::Setup WithLeases(uint64_t seed, int nodes, ServiceOptions options) {
  options.placement.shards = 2;
  return {.seed = seed,
          .nodes = nodes,
          .zones = 0,
          .asks = false,
          .service = std::move(options),
          .make = [] { return std::make_unique<InMemory<Leases>>(); }};
}

struct TimedNodes : Deployed {
  TimedNodes(uint64_t seed, int nodes, ServiceOptions options = {})
      : Deployed(WithLeases(seed, nodes, std::move(options))) {}

  Name Any() { return absl::StrCat("n", rng.Below(cluster.names().size())); }
  // Asks one node after the other until one answers, or "no answer" after half a minute.
  std::string Ask(const std::function<void(Service&, Service::Done)>& call) {
    const auto answer = std::make_shared<std::optional<std::string>>();
    for (const Instant end = cluster.now() + Seconds(30);
         !answer->has_value() && cluster.now() < end;) {
      if (const Name name = Any(); Serves(name)) {
        call(service(name), [answer](const Outcome& outcome) {
          if (outcome.kind == Outcome::Kind::kDone) *answer = outcome.text;
        });
      }
      if (!answer->has_value()) cluster.Advance(absl::Milliseconds(20));
    }
    return answer->value_or("no answer");
  }
  std::string Read(SlotId slot) {
    return Ask([&](Service& at, Service::Done done) {
      at.Read(slot, "", Safety::kSafe, std::move(done));
    });
  }
  std::string Write(SlotId slot, const std::string& record, const RequestId& id) {
    return Ask([&](Service& at, Service::Done done) {
      at.WriteOnce(slot, record, Safety::kSafe, id,
                   [done = std::move(done)](const Receipt& got) mutable { done(got.outcome); });
    });
  }
};

Backup BackUp(TimedNodes& nodes) {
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
    TimedNodes nodes(1, 1);
    since = nodes.WallClock();
    for (uint64_t number = 0; number < kUsedSlots; ++number) {
      REQUIRE(nodes.Write(UsedSlot(number), std::string(bytes, 'x'), {1, 1, 0, since}) == "1");
      REQUIRE(nodes.Write(UsedSlot(number), "lease", {1, 2, 0, since}) == "held");
    }
    backup = BackUp(nodes);
  }
  absl::Time since;
  Backup backup;
};

TEST_CASE("a slot is woken without a request, and before any request that comes later") {
  TimedNodes nodes(1, 1);
  const SlotId slot = UsedSlot(0);
  REQUIRE(nodes.Write(slot, "lease", {1, 1, 0, nodes.WallClock()}) == "held");
  nodes.cluster.Advance(Seconds(4));
  CHECK(nodes.Read(slot) == "0 0 0 0");
  nodes.cluster.Advance(Seconds(1.2));
  int expired = 0;
  for (const auto& [id, disk] : nodes.site("n0").volume.shards)
    expired += disk->Read(slot, "").value() == "0 1 0 0" ? 1 : 0;
  CHECK(expired == 1);

  REQUIRE(nodes.Write(slot, "lease", {1, 2, 0, nodes.WallClock()}) == "held");
  nodes.site("n0").wall_error = Seconds(6);
  CHECK(nodes.Read(slot) == "0 2 0 0");
}

TEST_CASE("a write that is too old or too early is refused with a time that is taken") {
  TimedNodes nodes(1, 1, {.remember_writes = Seconds(3)});
  const SlotId slot = UsedSlot(0);
  RequestId id{1, 1, 0, nodes.WallClock()};
  REQUIRE(nodes.Write(slot, "+", id) == "1");
  nodes.cluster.Advance(Seconds(4));
  if (GENERATE(false, true)) id = {1, 2, 0, nodes.WallClock() + Seconds(61)};
  Receipt receipt;
  nodes.service("n0").WriteOnce(slot, "+", Safety::kSafe, id,
                                [&](Receipt got) { receipt = std::move(got); });
  CHECK(receipt.outcome.kind == Outcome::Kind::kRefused);
  REQUIRE(receipt.use_since == nodes.WallClock());
  CHECK(nodes.Read(slot) == "1 0 0 1");
  CHECK(nodes.Write(slot, "+", {1, 3, 0, nodes.WallClock() + Seconds(59)}) == "2");
}

TEST_CASE("through crashes, splits and jumping clocks a write counts once, and time goes on") {
  const SeedRange seeds = SeedsToRun(1);
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    INFO("repeat with CLUSTERKIT_TRACE=1 CLUSTERKIT_SEEDS=" << seed << "-" << seed);
    TimedNodes nodes(seed, 3);
    std::vector<std::pair<RequestId, std::string>> written;
    for (uint64_t number = 0; number < uint64_t{12} * kUsedSlots; ++number) {
      const RequestId id{1 + number % 3, number, 0, nodes.WallClock()};
      if (number < kUsedSlots) {
        REQUIRE(nodes.Write(UsedSlot(number), "lease", id) == "held");
        continue;
      }
      if (nodes.rng.Chance(100))
        nodes.site(nodes.Any()).wall_error = Seconds(nodes.rng.Below(40)) - Seconds(20);
      if (number == 30 || number == 90) nodes.Grow();
      // The first attempt is on its way when the fault strikes.
      for (const Name& name : nodes.cluster.names()) {
        if (!nodes.cluster.Running(name)) continue;
        nodes.service(name).WriteOnce(UsedSlot(number), "+", Safety::kSafe, id,
                                      [](const Receipt&) {});
      }
      nodes.cluster.Advance(absl::Microseconds(nodes.rng.Below(1500)));
      if (nodes.rng.Chance(40)) nodes.Restart(nodes.Any());
      if (number == 140) {
        for (const Name& name : nodes.cluster.names()) nodes.Restart(name);
      }
      written.emplace_back(id, nodes.Write(UsedSlot(number), "+", id));
      REQUIRE(written.back().second == absl::StrCat(number / kUsedSlots));
    }
    REQUIRE(nodes.Within(Seconds(60), [&] { return nodes.service("n0").shards().size() >= 10; }));
    for (const Name& name : nodes.cluster.names()) nodes.site(name).wall_error = Seconds(30);
    for (const auto& [id, answer] : written)
      REQUIRE(nodes.Write(UsedSlot(id.number), "+", id) == answer);
    for (uint64_t number = 0; number < kUsedSlots; ++number)
      CHECK(nodes.Read(UsedSlot(number)) == "11 1 0 11");
  }
}

TEST_CASE("a new cluster has the data, the answers and the wake-ups of its backup") {
  const Saved saved(400000);
  int asked = 0;
  TimedNodes nodes(2, GENERATE(1, 4), Restoring(saved.backup, [&] {
                     ++asked;
                     return absl::OkStatus();
                   }));
  // Each leader is interrupted in the middle of its load.
  const Instant end = nodes.cluster.now() + Seconds(30);
  while (asked < 5 && nodes.cluster.now() < end) nodes.cluster.Advance(absl::Microseconds(200));
  REQUIRE(asked < kUsedSlots);
  for (const Name& name : nodes.cluster.names()) nodes.Restart(name);
  for (uint64_t number = 0; number < kUsedSlots; ++number) {
    CHECK(nodes.Write(UsedSlot(number), "again", {1, 1, 0, saved.since}) == "1");
    CHECK(nodes.Write(UsedSlot(number), "+", {1, 3, 0, nodes.WallClock()}) == "2");
  }
  // The option stays, and does nothing any more.
  nodes.Grow();
  for (const Name& name : nodes.cluster.names()) nodes.Restart(name);
  nodes.cluster.Advance(Seconds(12));
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    CHECK(nodes.Read(UsedSlot(number)) == "2 1 0 400001");
}

TEST_CASE("a cluster that was founded without a backup takes none later, though it is empty") {
  const Saved saved(10);
  TimedNodes nodes(2, 3);
  REQUIRE(nodes.Read(UsedSlot(0)) == "0 0 0 0");
  REQUIRE(nodes.Read(UsedSlot(kUsedSlots - 1)) == "0 0 0 0");
  for (const Name& name : nodes.cluster.names()) {
    nodes.site(name).options.service.initial_data = Restoring(saved.backup).initial_data;
    nodes.Restart(name);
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
  TimedNodes nodes(2, 2, restoring);
  if (lacks) nodes.site("n1").options.service.initial_data = {};
  nodes.Restart("n1");
  const std::string cause = lacks ? "same --restore" : "bad checksum";
  REQUIRE(nodes.Within(Seconds(20), [&] { return nodes.Said(cause); }));
  CHECK_FALSE(nodes.service("n1").status().ready);
  reading = absl::OkStatus();
  nodes.site("n1").options.service.initial_data = restoring.initial_data;
  nodes.Restart("n1");
  nodes.cluster.Advance(Seconds(12));
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    CHECK(nodes.Read(UsedSlot(number)) == "1 1 0 10");
}

TEST_CASE("a sole founder that cannot open its backup waits, and restores after a restart") {
  const Saved saved(10);
  TimedNodes nodes(2, 1, {.initial_data = {.status = absl::NotFoundError("not mounted")}});
  nodes.cluster.Advance(Seconds(8));
  CHECK(nodes.Said("not mounted"));
  CHECK_FALSE(nodes.service("n0").status().ready);
  nodes.site("n0").options.service.initial_data = Restoring(saved.backup).initial_data;
  nodes.Restart("n0");
  CHECK(nodes.Read(UsedSlot(0)) == "1 1 0 10");
}

// Returns when the slots are divided into shards, of which no node has opened one.
void AwaitShards(TimedNodes& nodes) {
  for (const Name& name : nodes.cluster.names()) nodes.site(name).faults.sync_hangs = true;
  REQUIRE(nodes.Within(Seconds(20), [&] { return !nodes.service("n0").shards().empty(); }));
}

void RestartAll(TimedNodes& nodes, const InitialData& data) {
  for (const Name& name : nodes.cluster.names()) {
    nodes.site(name).faults.sync_hangs = false;
    nodes.site(name).options.service.initial_data = data;
    nodes.Restart(name);
  }
}

TEST_CASE("nodes that all return without their backup, or with another, serve nothing") {
  const Saved saved(10), other(20);
  const InitialData right = Restoring(saved.backup).initial_data;
  TimedNodes nodes(2, 3, {.initial_data = right});
  AwaitShards(nodes);
  InitialData wrong;
  if (GENERATE(false, true)) wrong = {43, Restoring(other.backup).initial_data.pieces};
  RestartAll(nodes, wrong);
  CHECK(nodes.Read(UsedSlot(0)) == "no answer");
  CHECK(nodes.Said("lacks its backup"));
  int restoring = 0;
  for (const Name& name : nodes.cluster.names()) {
    CHECK_FALSE(nodes.service(name).status().ready);
    for (const auto& shard : nodes.service(name).Report().shards) restoring += shard.restoring;
  }
  CHECK(restoring == 2);
  RestartAll(nodes, right);
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    CHECK(nodes.Read(UsedSlot(number)).ends_with(" 0 10"));
}

TEST_CASE("founders load nothing before their metadata can note the backup") {
  const Saved saved(10);
  std::optional<Deployed> nodes;
  int early = 0, asked = 0;
  Deployed::Setup setup = WithLeases(2, 1, Restoring(saved.backup, [&] {
                                       ++asked;
                                       early += nodes->View("n0")->record() == nullptr ? 1 : 0;
                                       return absl::OkStatus();
                                     }));
  nodes.emplace(std::move(setup));
  CHECK(nodes->Within(Seconds(20), [&] { return asked == kUsedSlots; }));
  CHECK(early == 0);
}

TEST_CASE("shards that were founded without a backup take none, though they have not begun") {
  const Saved saved(10);
  TimedNodes nodes(2, 3);
  AwaitShards(nodes);
  RestartAll(nodes, Restoring(saved.backup).initial_data);
  CHECK(nodes.Read(UsedSlot(0)) == "0 0 0 0");
}

TEST_CASE("a recovery amid a restore leaves no shard empty that had not begun") {
  const Saved saved(10);
  const InitialData right = Restoring(saved.backup).initial_data;
  TimedNodes nodes(2, 5, {.initial_data = right});
  AwaitShards(nodes);
  // The two nodes that are left have a copy of each shard.
  std::set<Name> left;
  for (const placement::Shard& shard : nodes.service("n0").shards())
    left.insert(nodes.MachineOf(shard.primary));
  REQUIRE(left.size() == 2);
  for (const Name& name : nodes.cluster.names()) {
    nodes.site(name).faults.sync_hangs = false;
    left.contains(name) ? nodes.Restart(name) : nodes.cluster.Crash(name);
  }
  nodes.cluster.Advance(Seconds(5));
  sim::Operator person(nodes);
  ctl::Session session = person.At(*left.begin());
  REQUIRE(ctl::Recover(session) == absl::OkStatus());
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    CHECK(nodes.Read(UsedSlot(number)).ends_with(" 0 10"));
}

// Three nodes whose power was cut when their primaries had loaded a part of the backup that no
// replica had got. A snapshot of that part takes ten node timeouts.
struct SlowRestore : TimedNodes {
  explicit SlowRestore(const Backup& backup, int min_copies = 2) : TimedNodes(2, 3, Slow(backup)) {
    cluster.AddRecordSink([this](const Name& /*name*/, const RecordEvent& event) {
      deposed += event.text.find("makes no progress") != std::string::npos ? 1 : 0;
    });
    for (const Name& name : cluster.names()) site(name).faults.port_cut = true;
    REQUIRE(Within(Seconds(20), [this] { return CountRestoring() == 2; }));
    cluster.Advance(absl::Milliseconds(300));
    for (const Name& name : cluster.names()) {
      site(name).faults.port_cut = false;
      site(name).options.node.min_copies = min_copies;
      Restart(name);
    }
  }
  static ServiceOptions Slow(const Backup& backup) {
    ServiceOptions options = Restoring(backup);
    options.max_log_bytes = 1 << 20;
    options.placement.bytes_per_second = uint64_t{4} * 200000;
    return options;
  }
  int CountRestoring() {
    int shards = 0;
    for (const Name& name : Running()) {
      for (const auto& shard : service(name).Report().shards) shards += shard.restoring ? 1 : 0;
    }
    return shards;
  }
  void CheckEnds() {
    REQUIRE(Within(Seconds(120), [this] { return sim::WhyNotAtRest(*this).empty(); }));
    for (uint64_t number = 0; number < kUsedSlots; ++number)
      CHECK(Read(UsedSlot(number)).ends_with(" 0 400000"));
  }

  int deposed = 0;
};

TEST_CASE("a restore keeps its primaries while their replicas catch up slowly") {
  const Saved saved(400000);
  SlowRestore nodes(saved.backup, /*min_copies=*/GENERATE(2, 3));
  nodes.CheckEnds();
  CHECK(nodes.deposed == 0);
}

TEST_CASE("a restoring primary is replaced soon when its replicas no longer reach it") {
  const Saved saved(400000);
  SlowRestore nodes(saved.backup);
  nodes.cluster.Advance(Seconds(5));
  const NodeId stuck = nodes.service("n0").shards().front().primary;
  nodes.site(nodes.MachineOf(stuck)).faults.port_cut = true;
  CHECK(nodes.Within(Seconds(3),
                     [&] { return nodes.service("n0").shards().front().primary != stuck; }));
  nodes.site(nodes.MachineOf(stuck)).faults.port_cut = false;
  nodes.CheckEnds();
}

TEST_CASE("a restoring primary is replaced when its replicas answer and come no further") {
  const Saved saved(400000);
  SlowRestore nodes(saved.backup);
  nodes.cluster.Advance(Seconds(5));
  for (const Name& name : nodes.cluster.names()) nodes.site(name).faults.sync_hangs = true;
  CHECK_FALSE(nodes.Within(Seconds(50), [&] { return nodes.deposed > 0; }));
  CHECK(nodes.Within(Seconds(50), [&] { return nodes.deposed > 0; }));
  for (const Name& name : nodes.cluster.names()) nodes.site(name).faults.sync_hangs = false;
  nodes.CheckEnds();
}

TEST_CASE("a snapshot outlives its node") {
  TimedNodes nodes(1, 1);
  REQUIRE(nodes.Write(UsedSlot(0), "+", {1, 1, 0, nodes.WallClock()}) == "1");
  StateMachine::Pieces kept;
  nodes.service("n0").Snapshot(
      UsedSlot(0), [&](const Outcome&, StateMachine::Pieces pieces) { kept = std::move(pieces); });
  REQUIRE(nodes.Within(Seconds(1), [&] { return kept != nullptr; }));
  nodes.cluster.Crash("n0");
  nodes.cluster.Advance(Seconds(1));
  CHECK(absl::IsAborted(kept().status()));
}

TEST_CASE("a split keeps to the limit of bytes a second") {
  TimedNodes nodes(1, 1, {.placement = {.bytes_per_second = uint64_t{4} * 200000}});
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    REQUIRE(nodes.Write(UsedSlot(number), std::string(200000, 'x'), {1, 1, 0, nodes.WallClock()}) ==
            "1");
  nodes.Grow();
  const auto splits = [&] {
    return std::ranges::any_of(nodes.service("n0").shards(),
                               [](const auto& shard) { return shard.split_from.has_value(); });
  };
  REQUIRE(nodes.Within(Seconds(60), splits));
  // Half of a shard's eight slots move.
  CHECK_FALSE(nodes.Within(Seconds(3), [&] { return !splits(); }));
  CHECK(nodes.Within(Seconds(30), [&] { return !splits(); }));
}

// `recover` rests on this report when it names the slots that a surviving copy lacks.
TEST_CASE("a copy of a split's target reports the slots that it has not received") {
  TimedNodes nodes(1, 1, {.placement = {.bytes_per_second = uint64_t{4} * 200000}});
  for (uint64_t number = 0; number < kUsedSlots; ++number)
    REQUIRE(nodes.Write(UsedSlot(number), std::string(200000, 'x'), {1, 1, 0, nodes.WallClock()}) ==
            "1");
  nodes.Grow();
  std::optional<ServiceReport::Shard> early;
  Name holder;
  REQUIRE(nodes.Within(Seconds(60), [&] {
    for (const Name& name : nodes.Running()) {
      for (const ServiceReport::Shard& shard : nodes.service(name).Report().shards) {
        if (early || !shard.placed.split_from || shard.absent_here.Empty()) continue;
        early = shard;
        holder = name;
      }
    }
    return early.has_value();
  }));
  ServiceReport::Shard late;
  REQUIRE(nodes.Within(Seconds(30), [&] {
    for (const ServiceReport::Shard& shard : nodes.service(holder).Report().shards) {
      if (shard.placed.id == early->placed.id) late = shard;
    }
    return !late.placed.split_from;
  }));
  REQUIRE_FALSE(late.placed.slots.Empty());
  const auto lacks_own_slots = [&](const SlotSet& absent) {
    SlotSet present = late.placed.slots;
    present.Remove(absent);
    return present != late.placed.slots;
  };
  CHECK(lacks_own_slots(early->absent_here));
  CHECK_FALSE(lacks_own_slots(late.absent_here));
}

}  // namespace
}  // namespace clusterkit::deployment_test
