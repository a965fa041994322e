// What goes wrong in one call, one client, one clock or one disk stays there.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/service/report.h"
#include "engine/hosted/hosting.h"
#include "service/agreed_clock.h"
#include "service/deployed.h"

#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using absl::StatusCode;

constexpr SlotId kSlot{7}, kOtherSlot{8};

// Requests "error" and "throw" fail. A record "timers N" sets so many timers, of which each wake-up
// ends one, or fails if N is -1; with -2 NextWake() throws, and with -3 Copy(). The record "time"
// tells its own, and a query the timers.
class Moody : public StateMachine {
 public:
  static inline std::function<absl::Status()> on_hook;  // Executes the requests "hook...".

  absl::StatusOr<std::string> Apply(const Change& record) override {
    if (const absl::Status mood = MoodFor(record.data); !mood.ok()) return mood;
    if (record.data == "time") return absl::StrCat(absl::ToUnixSeconds(record.time));
    if (record.data.starts_with("timers "))
      timers_[record.slot] = std::stoi(std::string(record.data.substr(7)));
    return "ok";
  }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    if (const absl::Status mood = MoodFor(query); !mood.ok()) return mood;
    return absl::StrCat(TimersOf(slot));
  }
  absl::Time NextWake(SlotId slot) override {
    if (TimersOf(slot) == -2) throw std::invalid_argument("stoi");
    if (TimersOf(slot) == -3) return absl::InfiniteFuture();
    return TimersOf(slot) != 0 ? absl::InfinitePast() : absl::InfiniteFuture();
  }
  absl::Status Wake(const Change& record) override {
    if (TimersOf(record.slot) < 0) return absl::OutOfRangeError("no such timer");
    --timers_[record.slot];
    return absl::OkStatus();
  }
  Pieces Copy(SlotId slot) override {
    if (TimersOf(slot) == -3) throw std::invalid_argument("no UTF-8");
    return [text = TimersOf(slot) == 0 ? "" : absl::StrCat(TimersOf(slot))]() mutable {
      return std::exchange(text, "");
    };
  }
  absl::Status Restore(const Change& piece, bool /*first*/) override {
    timers_.erase(piece.slot);
    if (!piece.data.empty()) timers_[piece.slot] = std::stoi(std::string(piece.data));
    return absl::OkStatus();
  }

 private:
  static absl::Status MoodFor(std::string_view request) {
    if (request.starts_with("hook")) return on_hook();
    if (request == "throw") throw std::invalid_argument("stoi");
    return request == "error" ? absl::DataLossError("no such account") : absl::OkStatus();
  }
  int TimersOf(SlotId slot) const { return timers_.contains(slot) ? timers_.at(slot) : 0; }

  std::map<SlotId, int> timers_;
};

Deployed::Setup WithMoods(const std::function<void(Deployed::Setup&)>& change) {
  Deployed::Setup setup{.asks = false, .make = [] { return std::make_unique<InMemory<Moody>>(); }};
  setup.node.quick_detection = true;
  if (change) change(setup);
  return setup;
}

struct MoodyNodes : Deployed {
  explicit MoodyNodes(const std::function<void(Setup&)>& change = nullptr)
      : Deployed(WithMoods(change)) {
    REQUIRE(Within(Seconds(60), [this] { return sim::WhyNotAtRest(*this).empty(); }));
    cluster.Advance(Seconds(3));
  }

  ServiceReport::Shard ShardOf(SlotId slot, const Name& at) {
    for (const ServiceReport::Shard& shard : service(at).Report().shards) {
      if (shard.placed.slots.Contains(slot)) return shard;
    }
    return {};
  }
  Name Leader(SlotId slot = kSlot) {
    return MachineOf(ShardOf(slot, Running().back()).placed.primary);
  }
  std::shared_ptr<std::optional<Outcome>> Send(bool write, const std::string& data,
                                               SlotId slot = kSlot) {
    auto end = std::make_shared<std::optional<Outcome>>();
    const auto done = [end](const Outcome& outcome) { *end = outcome; };
    Service& at = service(Leader(slot));
    write ? at.Write(slot, data, Safety::kSafe, done) : at.Read(slot, data, Safety::kSafe, done);
    return end;
  }
  Outcome Ask(bool write, const std::string& data, SlotId slot = kSlot) {
    const auto end = Send(write, data, slot);
    cluster.AdvanceUntil([&] { return end->has_value(); }, Seconds(10));
    return end->value_or(Outcome{Outcome::Kind::kUnknown, "no answer", {}});
  }
  // By how much the time of a record is ahead of the true one.
  absl::Duration Lead() {
    int64_t seconds = 0;
    REQUIRE(absl::SimpleAtoi(Ask(true, "time").text, &seconds));
    return absl::FromUnixSeconds(seconds) - WallClock();
  }
  record::Row RowOf(SlotId slot) {
    const Name at = Running().back();
    return *View(at)->record()->hosting->version->content->Find(ShardOf(slot, at).placed.id);
  }
  // Counts the elections and the changes of in-sync sets.
  uint64_t RecordVersion() { return View(Running().back())->record()->version; }
};

TEST_CASE("a request that each copy fails gets its error, and changes nothing else") {
  const bool write = GENERATE(false, true), on_disk = GENERATE(false, true);
  const std::string request = GENERATE("error", "throw");
  MoodyNodes nodes([&](auto& setup) { setup.on_disk = on_disk; });
  const uint64_t version = nodes.RecordVersion();
  for (int round = 0; round < 5; ++round) {
    const Outcome outcome = nodes.Ask(write, request);
    CHECK(outcome.kind == Outcome::Kind::kRefused);
    CHECK(outcome.error == (request == "error" ? StatusCode::kDataLoss : StatusCode::kInternal));
    CHECK(outcome.text == (request == "error" ? "no such account" : "exception: stoi"));
    CHECK(nodes.Ask(true, "fine").text == "ok");
    nodes.cluster.Advance(Milliseconds(600));
  }
  CHECK(nodes.Running().size() == 3);
  CHECK(nodes.RecordVersion() == version);
  CHECK(nodes.Said("for slot 7, and the shard goes on") == (write || request == "throw"));
}

TEST_CASE("a replica that was away passes a failed record when it catches up") {
  MoodyNodes nodes;
  const Name replica = nodes.Leader() == "n0" ? "n1" : "n0";
  nodes.cluster.Crash(replica);
  nodes.cluster.Advance(Seconds(1));
  CHECK(nodes.Ask(true, "error").error == StatusCode::kDataLoss);
  nodes.Restart(replica);
  CHECK(nodes.Within(Seconds(20), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
  CHECK_FALSE(nodes.Said("gives up"));
}

TEST_CASE("a leader that alone fails a request gives up, and returns with the right data") {
  const bool write = GENERATE(false, true);
  MoodyNodes nodes;
  const Name leader = nodes.Leader();
  // A bad request with the same code must not make the leader careless.
  if (write && GENERATE(false, true)) nodes.Ask(true, "throw");
  nodes.site(leader).faults.calls_fail = true;
  const auto first = nodes.Send(write, "timers -1");
  nodes.site(leader).faults.calls_fail = false;
  const auto second = nodes.Send(true, "fine", kOtherSlot);
  REQUIRE(nodes.Within(Seconds(5), [&] { return !nodes.cluster.Running(leader); }));
  CHECK(nodes.Said("input/output error"));
  CHECK(first->value().error == StatusCode::kOk);
  CHECK(first->value().kind == (write ? Outcome::Kind::kUnknown : Outcome::Kind::kRefused));
  nodes.Restart(leader);
  REQUIRE(nodes.Within(Seconds(20), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
  CHECK(sim::WhyCopiesDiffer(nodes, {kSlot}) == kFine);
}

TEST_CASE("a replica that executes what the others have failed takes the slot anew") {
  MoodyNodes nodes([](auto& setup) { setup.on_disk = GENERATE(false, true); });
  const Name replica = nodes.Leader() == "n0" ? "n1" : "n0";
  nodes.cluster.Pause(replica);
  nodes.cluster.Advance(Seconds(2));
  const auto fail = [&](bool fails) {
    for (const Name& name : nodes.Running()) nodes.site(name).faults.calls_fail = fails;
  };
  const auto send = [&] {
    fail(true);
    Outcome outcome = nodes.Ask(true, "timers -1");
    fail(false);
    return outcome;
  };
  REQUIRE(send().error == StatusCode::kInternal);
  nodes.cluster.Resume(replica);
  nodes.cluster.Advance(Seconds(2));
  REQUIRE(nodes.Within(Seconds(20), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
  CHECK(sim::WhyCopiesDiffer(nodes, {kSlot}) == kFine);
}

TEST_CASE("a query that only the upgraded replicas know ends no node") {
  MoodyNodes nodes;
  const StatusCode code = GENERATE(StatusCode::kInvalidArgument, StatusCode::kUnimplemented);
  absl::Status at_leader(code, "no such query");
  Moody::on_hook = [&] { return std::exchange(at_leader, absl::OkStatus()); };
  CHECK(nodes.Ask(false, "hook").error == code);
  nodes.cluster.Advance(Seconds(5));
  CHECK(nodes.Running().size() == 3);
}

TEST_CASE("a slot that no node can copy is named, and travels once its data is mended") {
  const bool splits = GENERATE(false, true);
  MoodyNodes nodes([&](auto& setup) {
    setup.on_disk = false;
    setup.service.max_log_bytes = 6000;
  });
  // A split moves one of the two.
  std::vector<SlotId> slots;
  for (const ServiceReport::Shard& shard : nodes.service("n0").Report().shards) {
    slots.push_back(shard.placed.slots.Ranges().front().first);
    slots.push_back(shard.placed.slots.Ranges().back().last);
  }
  for (const SlotId slot : slots) REQUIRE(nodes.Ask(true, "timers -3", slot).text == "ok");
  nodes.cluster.Advance(Seconds(1));  // The copies compare the slots.
  // The log forgets those writes, so a replica without data needs a snapshot.
  for (int left = 3; left > 0; --left) nodes.Ask(true, std::string(2000, 'x'));
  for (int left = splits ? 3 : 0; left > 0; --left) nodes.Grow();
  if (!splits) nodes.Restart(nodes.Leader() == "n0" ? "n1" : "n0");
  nodes.cluster.Advance(Seconds(8));
  REQUIRE(nodes.Running().size() == nodes.cluster.names().size());
  CHECK(nodes.Said("StateMachine::Copy has failed a call for slot"));
  for (const SlotId slot : slots) {
    CHECK(nodes.Ask(false, "", slot).text == "-3");
    CHECK(nodes.Within(Seconds(5), [&] { return nodes.Ask(true, "timers 0", slot).text == "ok"; }));
  }
  CHECK(nodes.Within(Seconds(90), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
}

TEST_CASE("many slow requests take turns with the rest of the loop, and keep their order") {
  MoodyNodes nodes;
  const Name leader = nodes.Leader();
  int executed = 0, at_once = 0, most_at_once = 0;
  Moody::on_hook = [&] {
    most_at_once = std::max(most_at_once, ++at_once);
    nodes.cluster.After(leader, absl::ZeroDuration(), [&] { at_once = 0; });
    nodes.cluster.SetClock(leader, ++executed * Milliseconds(6), 0);
    return absl::OkStatus();
  };
  std::vector<int> answered;
  for (int number = 0; number < 20; ++number) {
    nodes.service(leader).Read(number % 2 == 0 ? kSlot : kOtherSlot, "hook", Safety::kSafe,
                               [&answered, number](const Outcome& outcome) {
                                 if (outcome.text == "0") answered.push_back(number);
                               });
  }
  CHECK(nodes.Within(Milliseconds(100), [&] { return answered.size() == 20; }));
  CHECK(most_at_once == 2);
  CHECK(std::ranges::is_sorted(answered));
}

TEST_CASE("requests that take too long in turns are each refused, up to sixteen of them") {
  struct Watch final : Service::CallWatch {
    void Begin() override {}
    absl::Duration End() override { return std::exchange(took, absl::ZeroDuration()); }
    absl::Duration took;
  } watch;
  MoodyNodes nodes(
      [&](auto& setup) { setup.prepare = [&](sim::Site& site) { site.calls = &watch; }; });
  Moody::on_hook = [&] {
    watch.took = Seconds(6);
    return absl::OkStatus();
  };
  const auto ask = [&](int number) {
    nodes.cluster.Advance(2 * Service::kTick);
    return nodes.Ask(false, absl::StrCat("hook ", number)).error;
  };
  for (int number = 0; number <= 16; ++number) REQUIRE(ask(number) == StatusCode::kOk);
  for (int number = 1; number <= 16; ++number)
    REQUIRE(ask(number) == StatusCode::kDeadlineExceeded);
  CHECK(ask(0) == StatusCode::kOk);
}

TEST_CASE("bad writes do not hold up the good ones between them") {
  MoodyNodes nodes;
  nodes.cluster.SetDefaultFaults({.latency = Milliseconds(10)});
  for (int left = 50; left > 0; --left) nodes.Send(true, left % 2 == 0 ? "error" : "throw");
  const auto good = nodes.Send(true, "fine");
  CHECK(nodes.Within(Milliseconds(200), [&] { return good->has_value(); }));
}

TEST_CASE("a slot that stays due keeps no other from being woken, and serves after a minute") {
  MoodyNodes nodes;
  nodes.cluster.SetDefaultFaults({.latency = Milliseconds(50)});
  REQUIRE(nodes.Ask(true, "timers 2000000000").text == "ok");
  nodes.cluster.Advance(Seconds(1));
  REQUIRE(nodes.Ask(true, "timers 200", kOtherSlot).text == "ok");
  nodes.cluster.Advance(Seconds(61));
  CHECK(nodes.Ask(false, "", kOtherSlot).text == "0");
  CHECK(nodes.Ask(true, "timers 0").text == "ok");
  CHECK(nodes.Said("the same past time for a minute"));
}

TEST_CASE("a slot whose NextWake throws is named, and serves on") {
  MoodyNodes nodes;
  CHECK(nodes.Ask(true, "timers -2").text == "ok");
  nodes.cluster.Advance(Seconds(1));
  CHECK(nodes.Said("StateMachine::NextWake has failed a call for slot 7"));
  CHECK(nodes.Ask(true, "timers 0").text == "ok");
}

TEST_CASE("a wake-up that fails is named, and its slot serves on") {
  MoodyNodes nodes;
  CHECK(nodes.Ask(true, "timers -1").text == "ok");
  nodes.cluster.Advance(Seconds(1));
  CHECK(nodes.Ask(false, "").text == "-1");
  CHECK(nodes.Said("StateMachine::Wake has failed a call for slot 7"));
  CHECK(nodes.Running().size() == 3);
}

TEST_CASE("a slot is woken until nothing is due, and only its own requests wait for that") {
  MoodyNodes nodes([](auto& setup) { setup.service.max_log_bytes = 3000000; });
  const uint64_t version = nodes.RecordVersion();
  REQUIRE(nodes.Ask(true, "timers 5000").text == "ok");
  const auto own = nodes.Send(false, "");
  CHECK(nodes.Ask(true, "fine", kOtherSlot).text == "ok");
  CHECK_FALSE(own->has_value());
  REQUIRE(nodes.Within(Seconds(4), [&] { return own->has_value(); }));
  CHECK(own->value().text == "0");
  CHECK(nodes.RecordVersion() == version);
}

TEST_CASE("a burst of many times the log waits, and no copy falls out of sync") {
  MoodyNodes nodes([](auto& setup) { setup.service.max_log_bytes = size_t{6} << 20; });
  const uint64_t version = nodes.RecordVersion();
  std::vector<std::shared_ptr<std::optional<Outcome>>> ends;
  ends.reserve(50);
  while (ends.size() < 50) ends.push_back(nodes.Send(true, std::string(400000, 'x')));
  nodes.cluster.Advance(Seconds(2));
  CHECK(std::ranges::all_of(ends, [](const auto& end) { return *end && (*end)->text == "ok"; }));
  CHECK(nodes.RecordVersion() == version);
}

TEST_CASE("a burst that waits for a new leader throws no copy out of sync") {
  MoodyNodes nodes([](auto& setup) { setup.service.max_log_bytes = size_t{6} << 20; });
  nodes.cluster.SetDefaultFaults({.latency = Milliseconds(5)});
  const Name former = nodes.Leader();
  nodes.service(former).YieldPrimaries(true);
  Name leader;
  const auto takes_over = [&] {
    for (const Name& name : nodes.Running()) {
      if (name != former && nodes.MachineOf(nodes.ShardOf(kSlot, name).placed.primary) == name)
        leader = name;
    }
    return !leader.empty();
  };
  REQUIRE(nodes.cluster.AdvanceUntil(takes_over, Seconds(5)));
  const auto copies = [&] { return nodes.RowOf(kSlot).in_sync.members; };
  const std::vector<CopyId> before = copies();
  int done = 0;
  for (int left = 20; left > 0; --left) {
    nodes.service(leader).Write(kSlot, std::string(400000, 'x'), Safety::kSafe,
                                [&](const Outcome& outcome) { done += outcome.text == "ok"; });
  }
  nodes.cluster.Advance(Seconds(3));
  CHECK(done == 20);
  CHECK(copies() == before);
}

TEST_CASE("the shards of a process share the limit of bytes that wait, and each keeps its share") {
  MoodyNodes nodes([](auto& setup) {
    setup.service.max_waiting_bytes = 6000000;
    setup.service.max_log_bytes = 6000;
  });
  const Name leader = nodes.Leader();
  std::vector<SlotId> slots;
  for (const ServiceReport::Shard& shard : nodes.service(leader).Report().shards) {
    if (shard.led_here) slots.push_back(shard.placed.slots.Ranges().front().first);
  }
  REQUIRE(slots.size() == 2);
  const auto taken = [&](SlotId slot) {
    int count = 0;
    while (count < 100 && !nodes.Send(true, std::string(100000, 'x'), slot)->has_value()) ++count;
    return count;
  };
  CHECK(taken(slots[0]) == Approx(60).margin(1));
  CHECK(taken(slots[1]) == Approx(10).margin(1));
}

TEST_CASE("a node that a call holds is not replaced, unless the call takes too long") {
  MoodyNodes nodes;
  const Name busy = nodes.MachineOf(nodes.View("n0")->record()->controller.value());
  const Name other = busy == "n0" ? "n1" : "n0";
  const auto leads = [&] {
    return std::ranges::count(nodes.service(other).shards(), nodes.cluster.IdOf(busy),
                              &placement::Shard::primary);
  };
  nodes.Hold(busy);
  nodes.cluster.Advance(Seconds(3));
  CHECK(leads() == 2);
  CHECK(nodes.View(other)->record()->controller.value_or(nodes.cluster.IdOf(busy)) !=
        nodes.cluster.IdOf(busy));
  nodes.cluster.Advance(Seconds(4));
  CHECK(leads() == 0);
}

TEST_CASE("a write that holds the leader, and then its followers, replaces nobody") {
  MoodyNodes nodes;
  const Name leader = nodes.Leader();
  const record::Row before = nodes.RowOf(kSlot);
  const auto hold = [&](bool followers) {
    std::vector<Name> names = nodes.Running();
    std::erase_if(names, [&](const Name& name) { return (name != leader) != followers; });
    for (const Name& name : names) nodes.Hold(name);
    return names;
  };
  hold(/*followers=*/false);
  nodes.cluster.Advance(Seconds(3));
  const std::vector<Name> followers = hold(/*followers=*/true);
  std::optional<Outcome> end;
  nodes.cluster.After(leader, absl::ZeroDuration(), [&] {
    nodes.service(leader).Write(kSlot, "fine", Safety::kSafe,
                                [&](const Outcome& told) { end = told; });
  });
  nodes.cluster.Resume(leader);
  nodes.cluster.Advance(Seconds(3));
  for (const Name& name : followers) nodes.cluster.Resume(name);
  nodes.cluster.Advance(Seconds(3));
  CHECK(nodes.RowOf(kSlot).term == before.term);
  CHECK(nodes.RowOf(kSlot).in_sync.members == before.in_sync.members);
  REQUIRE(end);
  CHECK(end->text == "ok");
}

TEST_CASE("a leader with a wrong clock goes by the time of the other nodes, and is named") {
  const absl::Duration error = absl::Hours(24 * 365) * GENERATE(1, -1);
  const bool restarts = GENERATE(false, true);
  MoodyNodes nodes;
  const Name wrong = nodes.Leader();
  nodes.site(wrong).wall_error = error;
  if (restarts) nodes.Restart(wrong);
  nodes.cluster.Advance(restarts ? Seconds(10) : absl::ZeroDuration());
  for (int round = 0; round < 3; ++round) {
    CHECK(absl::AbsDuration(nodes.Lead()) < Seconds(3));
    nodes.cluster.Advance(Seconds(3));
  }
  for (const Name& name : nodes.Running()) {
    const absl::Duration told = nodes.service(name).Report().clock_error;
    CHECK(absl::AbsDuration(told - (name == wrong ? error : absl::ZeroDuration())) < Seconds(1));
  }
  CHECK(nodes.Said("set the clock"));
}

TEST_CASE("after all clocks were ahead, the time of a shard goes on from where it is") {
  MoodyNodes nodes;
  for (const absl::Duration error : {absl::Hours(1), absl::ZeroDuration()}) {
    for (const Name& name : nodes.Running()) nodes.site(name).wall_error = error;
    nodes.cluster.Advance(Seconds(1));
    nodes.Lead();
  }
  nodes.cluster.Advance(Seconds(20));
  CHECK(absl::AbsDuration(nodes.Lead() - absl::Hours(1)) < Seconds(3));
  CHECK(nodes.Said("a wrong clock has put the time of this shard"));
}

TEST_CASE("of two clocks the one counts that has not jumped") {
  const absl::Time start = absl::FromUnixSeconds(1800000000);
  const absl::Duration jump = absl::Hours(GENERATE(1, -1));
  const bool own_jumps = GENERATE(false, true);
  AgreedClock clock;
  clock.Hear(NodeId(), start, start, Instant());
  const Instant now{Seconds(1)};
  const absl::Time right = start + Seconds(1), own = own_jumps ? right + jump : right;
  clock.Hear(NodeId(), own_jumps ? right : right + jump, own, now);
  clock.Tick(own, now);
  CHECK(absl::AbsDuration(clock.Time(own, now) - right) <= AgreedClock::kTolerance);
}

TEST_CASE("of two clocks that differ from the start, neither is blamed") {
  const absl::Time own = absl::FromUnixSeconds(1800000000);
  AgreedClock clock;
  clock.Hear(NodeId(), own - absl::Hours(1), own, Instant());
  for (const absl::Duration later : {Seconds(1), Seconds(3)})
    clock.Tick(own + later, Instant{later});
  CHECK(clock.error() == absl::ZeroDuration());
}

TEST_CASE("founders with full disks give each shard all its copies") {
  MoodyNodes nodes(
      [](auto& setup) { setup.prepare = [](sim::Site& site) { site.faults.disk_full = true; }; });
  CHECK(nodes.RowOf(kSlot).in_sync.members.size() == 3);
}

TEST_CASE("writes are refused while too few copies have space, and reads go on") {
  MoodyNodes nodes;
  const auto fill = [&](const Name& name, bool full) {
    nodes.site(name).faults.disk_full = full;
    nodes.cluster.Advance(Milliseconds(300));
  };
  fill("n0", true);
  CHECK(nodes.Ask(true, "fine").text == "ok");
  fill("n1", true);
  CHECK(nodes.Ask(true, "fine").error == StatusCode::kResourceExhausted);
  CHECK(nodes.Ask(false, "").text == "0");
  CHECK(nodes.Said("down to its reserve"));
  fill("n1", false);
  CHECK(nodes.Ask(true, "fine").text == "ok");
}

TEST_CASE("a node gets no copy until its disk has room") {
  MoodyNodes nodes;
  const Name late = nodes.Grow();
  nodes.site(late).faults.disk_full = true;
  nodes.cluster.Advance(Seconds(10));
  CHECK(nodes.site(late).volume.shards.empty());
  nodes.site(late).faults.disk_full = false;
  CHECK(nodes.Within(Seconds(10), [&] { return !nodes.site(late).volume.shards.empty(); }));
}

TEST_CASE("a pause of the cluster outlasts a restart of all nodes, until it is ended") {
  MoodyNodes nodes;
  for (const bool paused : {true, false}) {
    nodes.service("n1").PauseCluster(paused);
    nodes.cluster.Advance(Seconds(1));
    for (const Name& name : nodes.cluster.names()) nodes.Restart(name);
    nodes.cluster.Advance(Seconds(5));
    CHECK(nodes.service("n2").Report().policy.paused == paused);
  }
}

TEST_CASE("five nodes that are stopped one by one keep a majority down to two") {
  MoodyNodes nodes([](auto& setup) {
    setup.nodes = 5;
    setup.seed = GENERATE(1, 2, 3);
    setup.service.placement.replace_after = absl::Minutes(5);
  });
  for (const char* name : {"n4", "n3", "n2"}) {
    nodes.Terminate(name);
    nodes.cluster.Advance(Seconds(5));
  }
  nodes.asks = true;
  CHECK(nodes.TakesWrites());
}

TEST_CASE("a node that was removed while it was away ends with the reason") {
  MoodyNodes nodes([](auto& setup) { setup.nodes = 4; });
  const NodeId removed = nodes.cluster.IdOf("n3");
  nodes.site("n3").listed = false;
  nodes.cluster.Crash("n3");
  nodes.cluster.Advance(Seconds(10));
  REQUIRE(nodes.cluster.node("n0").Forget(removed).ok());
  nodes.cluster.Advance(Seconds(5));
  nodes.Restart("n3");
  const auto is_member = [&] {
    return nodes.View("n0")->Find(removed) != nullptr && nodes.service("n3").status().ready;
  };
  REQUIRE(nodes.Within(Seconds(20), [&] { return !nodes.cluster.Running("n3") || is_member(); }));
  CHECK(nodes.Said("an operator has removed this node") != nodes.cluster.Running("n3"));
}

TEST_CASE("copies whose data has ended with their processes say so, and name the way out") {
  MoodyNodes nodes([](auto& setup) { setup.on_disk = false; });
  REQUIRE(nodes.Ask(true, "fine").text == "ok");
  CHECK_FALSE(nodes.ShardOf(kSlot, "n0").lost_here);
  for (const Name& name : nodes.cluster.names()) nodes.Restart(name);
  nodes.cluster.Advance(Seconds(5));
  for (const Name& name : nodes.cluster.names()) CHECK(nodes.ShardOf(kSlot, name).lost_here);
  CHECK(nodes.Said("clusterkit-ctl recover"));
}

TEST_CASE("founders that differ in their number of shards are told") {
  int shards = 4;
  MoodyNodes nodes([&](auto& setup) {
    setup.prepare = [&](sim::Site& site) { site.options.service.placement.shards = shards += 2; };
  });
  CHECK(nodes.Said("the founders differ in --shards"));
}

struct Expiring final : SecureChannels {
  std::unique_ptr<SecureChannel> Dial() override { return nullptr; }
  std::unique_ptr<SecureChannel> Accept() override { return nullptr; }
  absl::Time CredentialsEnd() const override { return loaded; }
  absl::Status RenewCredentials() override {
    loaded = in_files;
    return absl::OkStatus();
  }
  absl::Time loaded = absl::InfiniteFuture(), in_files = loaded;
};

TEST_CASE("a certificate near its end is announced, and read anew") {
  Expiring channels;
  MoodyNodes nodes([&](auto& setup) {
    setup.prepare = [&](sim::Site& site) { site.options.client_security = &channels; };
  });
  channels.loaded = channels.in_files = nodes.WallClock() + absl::Hours(24);
  CHECK(nodes.Within(Seconds(61),
                     [&] { return nodes.Said("a TLS certificate of this node expires"); }));
  channels.in_files = absl::InfiniteFuture();
  CHECK(nodes.Within(Seconds(61), [&] { return channels.loaded == channels.in_files; }));
}

}  // namespace
}  // namespace clusterkit::deployment_test
