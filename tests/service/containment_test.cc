// What goes wrong in one node, one client, one clock or one disk stays there.

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "service/agreed_clock.h"
#include "service/moody_nodes.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using absl::StatusCode;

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
  const auto copies = [&] { return nodes.ShardOf(kSlot).in_sync.members; };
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

TEST_CASE("the shards of a process share the limit of changes that wait for the disk") {
  Deployed nodes({.nodes = 1, .asks = false, .service = {.placement = {.shards = 32}}});
  nodes.cluster.Advance(Seconds(10));
  nodes.site("n0").faults.sync_hangs = true;
  int done = 0;
  for (int left = 20; left > 0; --left) {
    nodes.service("n0").Write(
        kSlot, std::string(400000, 'x'), Safety::kFast,
        [&](const Outcome& told) { done += told.kind == Outcome::Kind::kDone; });
  }
  CHECK(done == 3);  // The share is 2 MiB, and a write counts with its log entry.
  nodes.site("n0").faults.sync_hangs = false;
  CHECK(nodes.Within(Seconds(2), [&] { return done == 20; }));
}

TEST_CASE("many shards compare no more slots in a second than sixteen do") {
  MoodyNodes nodes([](auto& setup) { setup.service.placement.shards = 48; });
  int pieces = 0;
  Moody::on_piece = [&] { ++pieces; };
  // Shards with writes work at each tick, but compare no more often than idle ones.
  for (int tick = 0; tick < 60; ++tick) {
    for (const placement::Shard& shard : nodes.service("n0").shards()) {
      nodes.service(nodes.MachineOf(shard.primary))
          .Write(shard.slots.Ranges().front().first, kCount, Safety::kSafe, [](const Outcome&) {});
    }
    nodes.cluster.Advance(Service::kTick);
  }
  Moody::on_piece = nullptr;
  // In 12 of the 60 ticks, two copies of 16 shards look at 16 slots.
  CHECK(pieces == Approx(12 * 2 * 16 * 16).epsilon(0.1));
}

TEST_CASE("a request that has waited for its shard gets no further patience there") {
  const absl::Duration patience = Milliseconds(1600);  // The shards begin after 1.3 s.
  Deployed nodes({.asks = false, .service = {.patience = patience, .placement = {.shards = 6}}});
  int ended = 0;
  for (const Name& name : nodes.Running())
    nodes.service(name).Write(kSlot, "x", Safety::kSafe, [&](const Outcome&) { ++ended; });
  const Instant due = nodes.cluster.now() + patience + 2 * Service::kTick;
  // The others redirect at once, and the primary is still without its in-sync set.
  REQUIRE(nodes.cluster.AdvanceUntil([&] { return ended > 0; }, patience - Service::kTick));
  for (const Name& name : nodes.Running()) nodes.cluster.SetDiskFaults(name, {Seconds(60)});
  nodes.cluster.Advance(due - nodes.cluster.now());
  CHECK(ended == 3);
}

TEST_CASE("under overload a request keeps its place, and no executed write is given up") {
  const auto [writes, all_done] = GENERATE(std::pair(1000, true), std::pair(3000, false));
  // About 130 writes are on their way to the copies at a time.
  Deployed nodes({.service = {.patience = Seconds(1), .max_log_bytes = 8 << 20}});
  REQUIRE(nodes.Settle() == kFine);
  nodes.asks = false;
  for (const Name& name : nodes.Running()) nodes.cluster.SetDiskFaults(name, {Milliseconds(200)});
  nodes.cluster.Advance(Seconds(1));
  std::map<Outcome::Kind, int> ended;
  for (const Name& name : nodes.Running()) {
    for (int i = 0; i < writes; ++i) {
      nodes.service(name).Write(kSlot, kCount, Safety::kSafe,
                                [&](const Outcome& outcome) { ++ended[outcome.kind]; });
    }
  }
  nodes.cluster.Advance(Seconds(4));
  CHECK(ended[Outcome::Kind::kUnknown] == 0);
  CHECK(ended[Outcome::Kind::kDone] + ended[Outcome::Kind::kRefused] == writes);
  CHECK((ended[Outcome::Kind::kDone] == writes) == all_done);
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
  const metadata::ShardDescriptor before = nodes.ShardOf(kSlot);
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
  CHECK(nodes.ShardOf(kSlot).term == before.term);
  CHECK(nodes.ShardOf(kSlot).in_sync.members == before.in_sync.members);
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
  clock.Hear(NodeId(), {start, Instant()}, start, Instant());
  const Instant now{Seconds(1)};
  const absl::Time right = start + Seconds(1), own = own_jumps ? right + jump : right;
  clock.Hear(NodeId(), {own_jumps ? right : right + jump, now}, own, now);
  clock.Tick(own, now);
  CHECK(absl::AbsDuration(clock.Time(own, now) - right) <= AgreedClock::kTolerance);
}

TEST_CASE("of two clocks that differ from the start, neither is blamed") {
  const absl::Time own = absl::FromUnixSeconds(1800000000);
  AgreedClock clock;
  clock.Hear(NodeId(), {own - absl::Hours(1), Instant()}, own, Instant());
  for (const absl::Duration later : {Seconds(1), Seconds(3)})
    clock.Tick(own + later, Instant{later});
  CHECK(clock.error() == absl::ZeroDuration());
}

TEST_CASE("a precise sample that corrects a vague one changes the time before the next tick") {
  const Instant now{Seconds(10)};
  const absl::Time right = absl::FromUnixSeconds(1800000000), own = right + Seconds(2.5);
  NodeId paused, sound;
  paused.bytes[0] = 1;
  AgreedClock clock;
  clock.Hear(paused, {right, now - Seconds(3)}, own, now);
  clock.Hear(sound, {right, now}, own, now);
  REQUIRE(clock.Time(own, now) == own);
  clock.Hear(paused, {right, now}, own, now);
  CHECK(clock.Time(own, now) <= right + AgreedClock::kTolerance);
}

// Two peers whose clocks are right.
struct HeardClock : AgreedClock {
  static absl::Time Right(absl::Duration at) { return absl::FromUnixSeconds(1800000000) + at; }
  // The peers read their clocks at `read`, which is known to be no earlier than `not_before`.
  void HearAll(absl::Duration not_before, absl::Duration read, absl::Duration now) {
    for (const uint8_t number : {1, 2}) {
      NodeId peer;
      peer.bytes[0] = number;
      Hear(peer, {Right(read), Instant{not_before}}, Right(now) + own_error, Instant{now});
    }
    Tick(Right(now) + own_error, Instant{now});
  }
  absl::Duration Lead(absl::Duration now) const {
    return Time(Right(now) + own_error, Instant{now}) - Right(now);
  }

  absl::Duration own_error;
};

TEST_CASE("samples that have waited do not overrule a clock that is right") {
  HeardClock clock;
  if (GENERATE(false, true)) clock.HearAll(Seconds(9.9), Seconds(10), Seconds(10));
  // Without an echo, all that is known is the beginning of the link.
  clock.HearAll(Seconds(GENERATE(10, 0)), Seconds(10.1), Seconds(20));
  CHECK(clock.Lead(Seconds(20)) == absl::ZeroDuration());
  CHECK(clock.error() == absl::ZeroDuration());
}

TEST_CASE("samples of an unknown age neither overrule a clock nor vouch for it") {
  HeardClock clock;
  const bool heard_before = GENERATE(false, true);
  if (heard_before) clock.HearAll(Seconds(9.9), Seconds(10), Seconds(10));
  clock.HearAll(absl::InfiniteDuration(), Seconds(10.1), Seconds(14));
  CHECK(clock.Lead(Seconds(14)) == absl::ZeroDuration());
  CHECK(clock.has_peers() == heard_before);
}

TEST_CASE("samples that have waited do not excuse a clock that is wrong") {
  HeardClock clock;
  clock.own_error = Seconds(GENERATE(-3600, -6, 6, 3600));
  clock.HearAll(Seconds(10), Seconds(10), Seconds(10));
  clock.HearAll(Seconds(GENERATE(10, 0)), Seconds(10.1), Seconds(20));
  CHECK(absl::AbsDuration(clock.Lead(Seconds(20))) <= AgreedClock::kTolerance);
  CHECK(clock.error() == clock.own_error);
}

TEST_CASE("a node that only follows notices that all clocks were set back") {
  MoodyNodes nodes([](auto& setup) { setup.service.placement.shards = 1; });
  for (const Name& name : nodes.Running()) nodes.service(name).PauseCluster(true);
  nodes.cluster.Advance(Seconds(10));
  for (const Name& name : nodes.Running()) nodes.site(name).wall_error = Seconds(-6);
  nodes.cluster.Advance(Seconds(1));
  for (const Name& name : nodes.Running())
    CHECK(nodes.service(name).time() == nodes.WallClock() - Seconds(6));
}

TEST_CASE("founders with full disks give each shard all its copies") {
  MoodyNodes nodes(
      [](auto& setup) { setup.prepare = [](sim::Site& site) { site.faults.disk_full = true; }; });
  CHECK(nodes.ShardOf(kSlot).in_sync.members.size() == 3);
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

TEST_CASE("a primary that wakes from a pause judges writes by the space that there is by then") {
  const bool still_full = GENERATE(false, true), confirmations_wait = GENERATE(false, true);
  MoodyNodes nodes([](auto& setup) { setup.node = Options(); });
  const Name leader = nodes.Leader();
  nodes.cluster.SetDefaultFaults({.latency = Milliseconds(5)});
  for (const Name& name : nodes.cluster.names()) nodes.site(name).faults.disk_full = name != leader;
  nodes.cluster.Advance(Seconds(1));
  REQUIRE(nodes.Ask(true, "fine").error == StatusCode::kResourceExhausted);
  // The replicas answer this heartbeat while the primary is paused, and then pause too.
  if (confirmations_wait) {
    for (int tick = 0; tick < 5; ++tick) nodes.service(leader).Tick();
    nodes.cluster.Advance(Milliseconds(1));
  }
  nodes.cluster.Pause(leader);
  nodes.cluster.Advance(Milliseconds(20));
  for (const Name& name : nodes.cluster.names()) {
    if (name != leader) nodes.cluster.Pause(name);
    if (!still_full) nodes.site(name).faults.disk_full = false;
  }
  nodes.cluster.Advance(Milliseconds(1500));

  std::vector<std::optional<Outcome>> ends(2);
  nodes.cluster.Resume(leader);
  for (std::optional<Outcome>& end : ends) {  // The first write comes before the first tick.
    nodes.service(leader).Write(kSlot, "fine", Safety::kSafe,
                                [&end](const Outcome& outcome) { end = outcome; });
    nodes.cluster.Advance(Milliseconds(100));
  }
  // Replicas that repeat a slow call of the primary are silent for as long as the primary was.
  nodes.cluster.Advance(Milliseconds(1100));
  for (const Name& name : nodes.cluster.names()) {
    if (name != leader) nodes.cluster.Resume(name);
  }
  nodes.cluster.Advance(Seconds(2));
  for (const std::optional<Outcome>& end : ends) {
    REQUIRE(end.has_value());
    INFO(end->text);
    CHECK((still_full ? end->error == StatusCode::kResourceExhausted : end->text == "ok"));
  }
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
  CHECK(nodes.Said("the first nodes differ in --shards"));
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
