// Clusters with one shard in each process heal by guests, with no operator.
// CLUSTERKIT_SEEDS=A-B chooses other seeds for the campaign than the usual ones.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "engine/hosting.h"
#include "model/guest.h"
#include "service/founded_nodes.h"
#include "service/guest_ports.h"
#include "support/catch.h"
#include "support/seeds.h"

namespace clusterkit::hosting_test {
namespace {

constexpr SlotId kLow{7}, kHigh{kSlotCount - 1};
constexpr absl::Duration kHealing = absl::Seconds(10);

struct Formed : Founders {
  explicit Formed(const Setup& setup = {}) : Founders(setup) {
    REQUIRE(Serves(absl::Seconds(20)));
    cluster.Advance(absl::Seconds(3));
  }
  // Leaves the shard of kLow with one ordinary node and a guest. Returns the node that has died.
  Name LoseOne() {
    Name lost = NodesOf(kLow).back();
    cluster.Crash(lost);
    REQUIRE(Settle() == kFine);
    REQUIRE(Hosts().size() == 1);
    return lost;
  }
  bool GuestLeads() { return IsGuest(*View(Running().front())->OwnerOf(kLow)); }
  // Returns how the departure has ended.
  absl::Status Depart(const Name& name, Departure kind) {
    const auto result = std::make_shared<std::optional<absl::Status>>();
    cluster.AddEventSink([=](const sim::Cluster::TracedEvent& traced) {
      const auto* departed = std::get_if<Departed>(&traced.event);
      if (departed != nullptr && traced.node == name) *result = departed->status;
    });
    Node& node = cluster.node(name);
    REQUIRE((kind == Departure::kStop ? node.Stop(kHealing) : node.Leave(kHealing)).ok());
    REQUIRE(cluster.AdvanceUntil([&] { return result->has_value(); }, 2 * kHealing));
    return result->value_or(absl::OkStatus());
  }
};

TEST_CASE("a shard that has lost one of two nodes takes writes after one node timeout") {
  const bool primary = GENERATE(false, true);
  Formed f;
  const std::vector<Name> nodes = f.NodesOf(kLow);
  const Name& lost = primary ? nodes.front() : nodes.back();
  f.cluster.Crash(lost);
  f.cluster.Advance(absl::Milliseconds(900));
  CHECK(f.GuestsBegun() == 0);
  CHECK(f.Serves(absl::Seconds(3)));
  CHECK(f.Settle() == kFine);

  REQUIRE(f.cluster.Restart(lost).ok());
  CHECK(f.Settle() == kFine);
  CHECK(f.Hosts().empty());
  CHECK(f.View(lost)->nodes().size() == 4);
  CHECK(f.GuestsBegun() == 1);
  CHECK(f.Check() == kFine);
}

TEST_CASE("guests keep a shard whose last founder dies, also through a restart of all") {
  Formed f;
  f.LoseOne();
  f.cluster.Crash(f.NodesOf(kLow).front());
  CHECK(f.Settle() == kFine);
  CHECK(f.Hosts().size() == 2);
  for (const Name& name : f.Hosts()) f.cluster.Crash(name);
  for (const Name& name : f.cluster.names()) {
    if (f.machine(name).guest_state) REQUIRE(f.cluster.Restart(name).ok());
  }
  CHECK(f.Serves(kHealing));
  f.sent_back = 0;  // A request that waited for the guest's start is sent back once.
  CHECK(f.Serves());
  CHECK(f.sent_back == 0);

  f.Add();
  f.cluster.Advance(absl::Seconds(5));
  f.Add();
  CHECK(f.Within(3 * kHealing, [&] { return f.Hosts().empty(); }));
  CHECK(f.Settle() == kFine);
  CHECK(f.GuestsBegun() == 2);
  CHECK(f.Check() == kFine);
}

TEST_CASE("a cluster with a guest starts from copies of its files, at other addresses") {
  Formed f;
  f.LoseOne();
  const std::vector<Name> running = f.Running();
  REQUIRE(f.Within(3 * kHealing, [&] { return f.View(running.front())->nodes().size() == 4; }));
  f.cluster.Advance(absl::Seconds(6));
  for (const Name& name : running) f.cluster.Crash(name);
  for (const Name& name : running) {
    f.cluster.SetDisk(name, f.cluster.DiskOf(name));
    f.cluster.Readdress(name);
  }
  for (const Name& name : running) REQUIRE(f.cluster.Restart(name).ok());
  CHECK(f.Serves(2 * kHealing));
  CHECK(f.GuestsBegun() == 1);
  CHECK(f.Check() == kFine);
}

TEST_CASE("a guest whose state is lost keeps its data, and says so") {
  Formed f;
  f.LoseOne();
  const Name host = f.Hosts().front();
  f.cluster.Crash(host);
  f.machine(host).guest_state.reset();
  REQUIRE(f.cluster.Restart(host).ok());
  CHECK(f.Serves(2 * kHealing));
  f.cluster.Advance(2 * kHealing);
  CHECK(absl::StrContains(f.machine(host).notices, "bring back the node's state file"));
  CHECK_FALSE(f.machine(host).volume.shards.at(GuestStoreId())->Bookmark().empty());
  CHECK(f.Check() == kFine);
}

TEST_CASE("a shard that still takes writes gets a guest only after replace_after") {
  Formed f({.founders = 6, .copies = 3, .replace_after = absl::Seconds(8)});
  const std::vector<Name> nodes = f.NodesOf(kLow);
  // Each node is back in time, although the shard is never complete.
  f.cluster.Crash(nodes[1]);
  f.cluster.Advance(absl::Seconds(6));
  REQUIRE(f.cluster.Restart(nodes[1]).ok());
  f.cluster.Crash(nodes[2]);
  f.cluster.Advance(absl::Seconds(7));
  CHECK(f.GuestsBegun() == 0);
  CHECK(f.Within(absl::Seconds(3), [&] { return f.GuestsBegun() == 1; }));
  CHECK(f.Settle() == kFine);
  CHECK(f.Check() == kFine);
}

TEST_CASE(
    "the next process takes the guest if the first one cannot, and the last word is a notice") {
  Formed f;
  const std::vector<Name> low = f.NodesOf(kLow), high = f.NodesOf(kHigh);
  f.machine(high.back()).volume.full = true;
  SECTION("one has room") {
    f.cluster.Crash(low.back());
    CHECK(f.Serves(kHealing));
    CHECK(f.Hosts() == std::vector<Name>{high.front()});
    CHECK(absl::StrContains(f.machine(high.back()).notices, "cannot start a guest"));
  }
  SECTION("none has") {
    for (const Name& name : {low.front(), high.front()}) {
      f.machine(name).has_room = false;
      f.cluster.Crash(name);
      REQUIRE(f.cluster.Restart(name).ok());
      REQUIRE(f.Settle() == kFine);
    }
    f.cluster.Crash(low.back());
    CHECK_FALSE(f.Serves(kHealing + absl::Seconds(2)));
    CHECK(absl::StrContains(f.machine(low.front()).notices, "has 1 of its 2 copies"));
    CHECK(absl::StrContains(f.machine(low.front()).notices, "not a single StateMachine"));
    f.machine(high.back()).volume.full = false;
    CHECK(f.Serves(2 * kHealing));
  }
}

TEST_CASE("a cluster without a record gets no guest") {
  Formed f({.allow_record = false});
  f.cluster.Crash(f.NodesOf(kLow).back());
  f.cluster.Advance(kHealing);
  CHECK(f.GuestsBegun() == 0);
}

TEST_CASE("a host that stops has its guest hand over first") {
  Formed f({.founders = 6});
  f.LoseOne();
  const Name host = f.Hosts().front();
  f.cluster.Crash(f.NodesOf(kLow).front());
  REQUIRE(f.Settle() == kFine);
  const auto leader = [&] { return ProcessOf(*f.View(f.Running().back())->OwnerOf(kLow)); };
  REQUIRE(leader() == f.cluster.IdOf(host));
  CHECK(f.Depart(host, Departure::kStop).ok());
  f.cluster.Crash(host, /*lose_unsynced=*/true, /*host_gone=*/true);
  f.cluster.Advance(absl::Milliseconds(50));
  CHECK(leader() != f.cluster.IdOf(host));
  CHECK(f.Check() == kFine);
}

TEST_CASE("a host leaves only when its guest has been replaced") {
  Formed f({.founders = 6, .copies = 3, .replace_after = absl::Hours(1)});
  const std::vector<Name> low = f.NodesOf(kLow);
  // Otherwise a node of the other shard comes over.
  for (const Name& name : f.Running()) {
    Options options = f.cluster.node(name).options();
    options.allow_replica_migration = false;
    REQUIRE(f.cluster.node(name).Reconfigure(options).ok());
  }
  f.cluster.Crash(low[1]);
  f.cluster.Advance(absl::Seconds(5));
  f.cluster.Crash(low[2]);
  f.cluster.Advance(absl::Seconds(1));
  REQUIRE(f.Serves(kHealing));
  const Name host = f.Hosts().at(0);
  const auto [room, guest_runs] =
      GENERATE(std::pair(true, true), std::pair(false, true), std::pair(false, false));
  for (const Name& name : f.Running()) f.machine(name).volume.full = !room;
  if (!guest_runs) {
    f.cluster.Crash(host);
    f.machine(host).has_room = f.machine(host).volume.full = false;
    REQUIRE(f.cluster.Restart(host).ok());
    f.cluster.Advance(absl::Seconds(3));
    CHECK_FALSE(f.Depart(host, Departure::kLeave).ok());
    return;
  }
  CHECK(f.Depart(host, Departure::kLeave).ok() == room);
  if (room) f.cluster.Crash(host);
  CHECK(f.Serves(absl::Seconds(2)));
  CHECK(f.Hosts().size() == 1);
  CHECK(f.Check() == kFine);
}

TEST_CASE("a guest and its host count as one copy") {
  Formed f;
  f.LoseOne();
  const Name host = f.Hosts().front();
  f.cluster.Crash(f.NodesOf(kLow).front());
  REQUIRE(f.Settle() == kFine);
  REQUIRE(f.GuestLeads());
  // The shard of the host gives all its slots to the guest, and then follows it.
  const auto view = f.View(host);
  const NodeId source = view->OwnerOf(kHigh)->id;
  Service& service = *f.machine(f.cluster.NameOf(source)).service;
  REQUIRE(service.MoveSlots(view->slots().SlotsOf(source), view->OwnerOf(kLow)->id).ok());
  const bool cut = GENERATE(false, true);
  REQUIRE(f.Within(6 * kHealing, [&] { return f.NodesOf(kLow).size() == 2; }));
  if (cut) {
    // The other machine still votes, but takes no more records.
    const Name other = f.Running().front() == host ? f.Running().back() : f.Running().front();
    f.machine(other).volume.syncs_hang = true;
    CHECK_FALSE(f.Serves(kHealing));
    f.machine(other).volume.syncs_hang = false;
  }
  CHECK(f.Settle() == kFine);
  CHECK(f.Hosts().empty());
  CHECK(f.Check() == kFine);
}

TEST_CASE("slots move from and to a shard that a guest leads") {
  Formed f;
  f.LoseOne();
  const Name host = f.Hosts().front();
  f.cluster.Crash(f.NodesOf(kLow).front());
  REQUIRE(f.Settle() == kFine);
  REQUIRE(f.GuestLeads());
  const NodeId guest = f.View(host)->OwnerOf(kLow)->id, other = f.View(host)->OwnerOf(kHigh)->id;
  const SlotSet moving = SlotSet::Of({SlotId{0}, SlotId{9}});
  const auto moved_to = [&](const NodeId& to) {
    return f.Within(kHealing, [&] { return f.View(host)->OwnerOf(kLow)->id == to; });
  };
  REQUIRE(f.machine(host).service->MoveSlots(moving, other).ok());
  CHECK(moved_to(other));
  CHECK(f.Serves());
  REQUIRE(f.machine(f.cluster.NameOf(other)).service->MoveSlots(moving, guest).ok());
  CHECK(moved_to(guest));
  CHECK(f.Settle() == kFine);
  CHECK(f.Check() == kFine);
}

class GuestStorm {
 public:
  explicit GuestStorm(uint64_t seed)
      : on_disk_(seed % 4 != 0),
        copies_(seed % 5 == 4 ? 3 : 2),
        nodes_({seed, copies_ == 3 ? 6 : 4 + static_cast<int>(seed / 5 % 3), copies_, on_disk_,
                /*allow_record=*/true, absl::Seconds(3)}) {
    cluster_.SetDefaultFaults(
        {.latency = absl::Milliseconds(1), .jitter = absl::Milliseconds(rng_.Below(5))});
  }

  // Returns what is wrong.
  std::string Run() {
    if (!nodes_.Serves(absl::Seconds(20))) return "the cluster does not form";
    cluster_.Advance(absl::Seconds(2));
    for (int i = 0; i < 16; ++i) {
      Strike();
      cluster_.Advance(rng_.Between({}, absl::Milliseconds(rng_.Chance(300) ? 100 : 3000)));
    }
    nodes_.Trace("", "# calm");
    Mend();
    if (std::string wrong = nodes_.Settle(); !wrong.empty()) return wrong;
    return nodes_.Check();
  }
  int guests() const { return nodes_.GuestsBegun(); }

 private:
  std::vector<Name> Present() const {
    std::vector<Name> names = cluster_.names();
    std::erase_if(names, [this](const Name& name) { return gone_.contains(name); });
    return names;
  }
  void Mend() {
    cluster_.Heal();
    for (const Name& name : Present()) {
      cluster_.SetDiskFaults(name, {});
      if (cluster_.Paused(name)) cluster_.Resume(name);
      if (!cluster_.Running(name)) cluster_.Restart(name).IgnoreError();
    }
  }
  // One more loss needs no operator if all voters are there, and each shard has just taken writes.
  bool MayLose() {
    for (const Name& name : Present()) {
      if (!cluster_.Running(name) || cluster_.Paused(name)) return false;
      const auto view = nodes_.View(name);
      const auto runs = [&](const NodeId& id) {
        const Name voter = cluster_.NameOf(id);
        return cluster_.Running(voter) && cluster_.IdOf(voter) == id;
      };
      if (view->voters().size() < 3 || !std::ranges::all_of(view->voters(), runs)) return false;
    }
    return nodes_.Serves(absl::Seconds(2));
  }

  void Strike() {
    const std::vector<Name> present = Present(), hosts = nodes_.Hosts();
    const std::vector<Name>& targets = !hosts.empty() && rng_.Chance(400) ? hosts : present;
    const Name& name = targets[rng_.Below(targets.size())];
    const bool awake = cluster_.Running(name) && !cluster_.Paused(name);
    const auto does = [&](const char* what) { nodes_.Trace(name, absl::StrCat("# ", what)); };
    const uint64_t fault = rng_.Below(20);
    if (fault < 5) {
      nodes_.Trace("", "# mend");
      Mend();
    } else if (fault < 6) {
      if (present.size() < 7) nodes_.Trace(nodes_.Add(), "# joins");
    } else if (fault < 8) {
      does("is partitioned");
      std::vector<Name> side = present;
      std::erase_if(side, [&](const Name& other) { return other != name && rng_.Chance(800); });
      cluster_.Partition({side});
    } else if (fault < 9) {
      does("is cut from one node");
      const Name& other = present[rng_.Below(present.size())];
      if (other != name) cluster_.SetFaults(name, other, {.cut = true});
    } else if (fault < 10) {
      does("has a slow disk");
      cluster_.SetDiskFaults(name, {.sync_latency = absl::Milliseconds(rng_.Below(700))});
    } else if (fault < 11) {
      if (!awake) return;
      does("pauses");
      cluster_.Pause(name);
    } else if (fault < 15) {
      if (!awake || !(on_disk_ || MayLose())) return;
      does("crashes");
      cluster_.Crash(name, /*lose_unsynced=*/true, /*host_gone=*/rng_.Chance(300));
    } else if (MayLose()) {
      const bool for_good = present.size() > 3 && rng_.Chance(600);
      does(for_good ? "is gone" : "loses its disk");
      nodes_.Wipe(name);
      if (for_good) gone_.insert(name);
    }
  }

  const bool on_disk_;
  const int copies_;
  std::set<Name> gone_;
  Founders nodes_;
  sim::Cluster& cluster_ = nodes_.cluster;
  Rng& rng_ = nodes_.rng;
};

TEST_CASE("founders stay linearizable under faults, and come to rest without a needless guest") {
  const SeedRange seeds = SeedsToRun(5);
  int guests = 0;
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    INFO("repeat with CLUSTERKIT_TRACE=1 CLUSTERKIT_SEEDS=" << seed << "-" << seed);
    GuestStorm storm(seed);
    CHECK(storm.Run() == kFine);
    guests += storm.guests();
  }
  CHECK(std::cmp_greater_equal(guests, (seeds.last - seeds.first) / 2));
}

}  // namespace
}  // namespace clusterkit::hosting_test
