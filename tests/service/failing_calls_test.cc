// A call of the state machine that fails or is slow harms no other.

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/runtime/internals.h"
#include "service/moody_nodes.h"
#include "service/storage/harmful_calls.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using absl::StatusCode;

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

TEST_CASE("a leader that alone cannot copy a slot gives up") {
  MoodyNodes nodes;
  const Name leader = nodes.Leader();
  Moody::whole = true;
  REQUIRE(nodes.Ask(true, "break").text == "ok");
  REQUIRE(nodes.Within(Seconds(5), [&] { return !nodes.cluster.Running(leader); }));
  CHECK(nodes.Said("no UTF-8"));
  CHECK(nodes.Running().size() == 2);
}

TEST_CASE("each piece of a copy is watched like a call") {
  struct Watch final : Service::CallWatch {
    void Begin() override { watches = true; }
    absl::Duration End() override {
      watches = false;
      return absl::ZeroDuration();
    }
    bool watches = false;
  } watch;
  MoodyNodes nodes(
      [&](auto& setup) { setup.prepare = [&](sim::Site& site) { site.calls = &watch; }; });
  int watched = 0, unwatched = 0;
  Moody::on_piece = [&] { ++(watch.watches ? watched : unwatched); };
  nodes.Grow();
  nodes.cluster.Advance(Seconds(5));
  Moody::on_piece = nullptr;
  CHECK(watched > 0);
  CHECK(unwatched == 0);
}

TEST_CASE("slow requests for many shards hold the loop one at a time, and the shards take turns") {
  MoodyNodes nodes([](auto& setup) {
    setup.service.placement.shards = 12;
    setup.node.node_timeout = Seconds(15);
  });
  const Name leader = nodes.Leader();
  std::vector<SlotId> slots;
  for (const ServiceReport::Shard& shard : nodes.service(leader).Report().shards) {
    if (shard.led_here) slots.push_back(shard.placed.slots.Ranges().front().first);
  }
  REQUIRE(slots.size() == 4);
  int executed = 0, at_once = 0, most_at_once = 0;
  SlotId last;
  Moody::on_hook = [&] {
    if (executed == 6) return absl::OkStatus();  // The followers come later.
    last = Moody::applied;
    most_at_once = std::max(most_at_once, ++at_once);
    nodes.cluster.After(leader, absl::ZeroDuration(), [&] { at_once = 0; });
    nodes.cluster.SetClock(leader, ++executed * Milliseconds(1001), 0);
    return absl::OkStatus();
  };
  std::vector<SlotId> answered;
  for (const SlotId slot : {slots[0], slots[0], slots[0], slots[1], slots[2], slots[3]}) {
    nodes.service(leader).Write(slot, "hook", Safety::kFast, [&, slot](const Outcome& outcome) {
      if (outcome.text == "ok") answered.push_back(slot);
    });
  }
  REQUIRE(nodes.Within(Seconds(1), [&] { return answered.size() == 6; }));
  CHECK(most_at_once == 1);
  CHECK(last == slots[0]);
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

TEST_CASE("a slot whose NextWake has killed processes is not woken") {
  MoodyNodes nodes;
  const JobDetails details{.suspected_calls = FormatSuspects(
                               {{CallName::Of(CallName::Kind::kNextWake, SlotId{7}), 2, true}})};
  for (const Name& name : nodes.Running())
    REQUIRE(NodeInternals::Announce(nodes.cluster.node(name), details).ok());
  nodes.cluster.Advance(Seconds(1));
  CHECK(nodes.Ask(true, "timers 1").text == "ok");
  nodes.cluster.Advance(Seconds(12));
  CHECK(nodes.Ask(false, "").text == "1");
}

TEST_CASE("a wake-up that fails is named, and its slot serves on") {
  MoodyNodes nodes;
  CHECK(nodes.Ask(true, "timers -1").text == "ok");
  nodes.cluster.Advance(Seconds(1));
  CHECK(nodes.Ask(false, "").text == "-1");
  CHECK(nodes.Said("StateMachine::Wake has failed a call for slot 7"));
  CHECK(nodes.Running().size() == 3);
}

// One shard with 300 slots that are due. A commit takes 20 ms, and a wake-up 0.6 ms at the leader.
struct SlowWakeUps : MoodyNodes {
  SlowWakeUps() : MoodyNodes([](auto& setup) { setup.service.placement.shards = 1; }) {
    cluster.SetDefaultFaults({.latency = Milliseconds(10)});
    Moody::on_wake = [this, leader = Leader()](SlotId slot) {
      if (++calls[slot] > 1 && slot != kLong) return;  // A follower repeats it.
      cluster.SetClock(leader, ++woken * absl::Microseconds(600), 0);
    };
    for (uint16_t slot = 0; slot < 300; ++slot) Send(true, "timers 1", {slot});
    REQUIRE(Within(Seconds(1), [&] { return woken > 0; }));
  }
  ~SlowWakeUps() { Moody::on_wake = nullptr; }

  static constexpr SlotId kLong{1000};
  std::map<SlotId, int> calls;
  int woken = 0;
};

TEST_CASE("slow wake-ups go one to a commit, and first those for which requests wait") {
  SlowWakeUps nodes;
  int before = nodes.woken;
  nodes.cluster.Advance(Seconds(1));
  CHECK(nodes.woken - before <= 50);
  std::vector<std::shared_ptr<std::optional<Outcome>>> reads;
  before = nodes.woken;
  for (uint16_t slot = 280; slot < 300; ++slot) reads.push_back(nodes.Send(false, "", {slot}));
  CHECK(nodes.woken == before + 1);
  CHECK(nodes.Within(Milliseconds(300), [&] {
    return std::ranges::all_of(reads, [](const auto& read) { return read->has_value(); });
  }));
}

TEST_CASE("a slot that a request waits for gets most wake-ups, but not all") {
  SlowWakeUps nodes;
  REQUIRE(nodes.Ask(true, "timers 1000", SlowWakeUps::kLong).text == "ok");
  const size_t before = nodes.calls.size();
  nodes.Send(false, "", SlowWakeUps::kLong);
  nodes.cluster.Advance(Seconds(1));
  CHECK(nodes.calls[SlowWakeUps::kLong] > 3 * 80);
  CHECK(nodes.calls.size() > before + 20);
}

TEST_CASE("slots are woken although more writes wait than the leader has room for") {
  MoodyNodes nodes([](auto& setup) { setup.service.placement.shards = 1; });
  nodes.cluster.SetDefaultFaults({.latency = Milliseconds(10)});
  std::map<SlotId, int> wakes;
  Moody::on_wake = [&](SlotId slot) { ++wakes[slot]; };
  constexpr SlotId kUnasked{9};
  nodes.Send(true, "timers 100");
  nodes.Send(true, "timers 100", kUnasked);
  std::vector<std::shared_ptr<std::optional<Outcome>>> writes(300);
  int written = 0;
  const auto overload = [&] {
    for (auto& write : writes) {
      if (write != nullptr && !write->has_value()) continue;
      written += write != nullptr && (*write)->kind == Outcome::Kind::kDone ? 1 : 0;
      write = nodes.Send(true, std::string(64 << 10, 'x'), kOtherSlot);
    }
  };
  overload();
  const auto read = nodes.Send(false, "");
  CHECK(nodes.cluster.AdvanceUntil(
      [&] { return overload(), read->has_value() && wakes[kUnasked] == 3 * 100; }, Seconds(1)));
  CHECK(read->value_or(Outcome()).text == "0");
  CHECK(written > std::ssize(writes));
  Moody::on_wake = nullptr;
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

}  // namespace
}  // namespace clusterkit::deployment_test
