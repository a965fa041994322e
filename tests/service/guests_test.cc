// Clusters with one shard in each process heal by guests, with no operator.

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "engine/hosted/hosting.h"
#include "model/guest.h"
#include "service/deployed.h"
#include "service/single/guest_ports.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

constexpr SlotId kLow{7}, kHigh{kSlotCount - 1};
constexpr absl::Duration kHealing = absl::Seconds(10);

struct Founded {
  int nodes = 4, copies = 2;
  bool allow_record = true;
  absl::Duration replace_after = absl::Seconds(20);
};

Deployed::Setup SetupOf(const Founded& founded) {
  Deployed::Setup setup{.nodes = founded.nodes, .zones = 0, .founder_copies = founded.copies};
  setup.service = {.placement = {.replace_after = founded.replace_after}};
  setup.node.allow_record = founded.allow_record;
  return setup;
}

struct Formed : Deployed {
  explicit Formed(const Founded& founded = {}) : Deployed(SetupOf(founded)) {
    Watch();
    REQUIRE(TakesWrites(absl::Seconds(20)));
    cluster.Advance(absl::Seconds(3));
  }
  // The running nodes of the shard with that slot, its primary first if that is no guest.
  std::vector<Name> NodesOf(SlotId slot) {
    std::vector<Name> names;
    for (const Name& name : Running()) {
      const auto view = View(name);
      const NodeView* owner = view->OwnerOf(slot);
      if (owner == nullptr || owner->shard != view->self().shard) continue;
      names.insert(owner == &view->self() ? names.begin() : names.end(), name);
    }
    return names;
  }
  // The running processes that have files of a guest.
  std::vector<Name> Hosts() {
    std::vector<Name> names = Running();
    std::erase_if(names, [this](const Name& name) {
      return !site(name).guest_state && !site(name).volume.shards.contains(GuestStoreId());
    });
    return names;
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
  // Returns what has ever been wrong: a guest that voted, a process that counted twice, or a
  // history.
  std::string Check() const { return broken_.empty() ? CheckHistories() : broken_; }

 private:
  void Watch() {
    After(Service::kTick, [this] { Watch(); });
    if (GuestsBegun() == 0) return;
    for (const Name& name : Running()) {
      const auto view = View(name);
      if (view->record() != nullptr && view->record()->hosting != nullptr)
        Judge(*view->record()->hosting->version);
    }
  }
  void Judge(const record::Version& version) {
    for (const record::Seat& voter : version.voters) {
      if (site(MachineOf(voter.node)).guests.contains(voter.node)) broken_ = "a guest has voted";
    }
    for (const record::Row& row : version.content->rows) {
      std::set<Name> machines;
      for (const CopyId& copy : row.in_sync.members) machines.insert(MachineOf(copy.node));
      if (machines.size() == 1) broken_ = "an in-sync set was on one machine";
    }
  }

  std::string broken_;
};

TEST_CASE("a shard that has lost one of two nodes takes writes after one node timeout") {
  const bool primary = GENERATE(false, true);
  Formed f;
  const std::vector<Name> nodes = f.NodesOf(kLow);
  const Name& lost = primary ? nodes.front() : nodes.back();
  f.cluster.Crash(lost);
  f.cluster.Advance(absl::Milliseconds(900));
  CHECK(f.GuestsBegun() == 0);
  CHECK(f.TakesWrites(absl::Seconds(3)));
  CHECK(f.Settle() == kFine);

  f.Restart(lost);
  CHECK(f.Settle() == kFine);
  CHECK(f.Hosts().empty());
  CHECK(f.View(lost)->nodes().size() == 4);
  CHECK(f.GuestsBegun() == 1);
  CHECK(f.Check() == kFine);
}

TEST_CASE("a guest stands in while the two nodes of a shard do not reach each other") {
  Formed f;
  const std::vector<Name> nodes = f.NodesOf(kLow);
  f.cluster.SetFaults(nodes[0], nodes[1], {.cut = true});
  if (GENERATE(false, true)) f.cluster.SetFaults(nodes[1], nodes[0], {.cut = true});
  REQUIRE(f.Within(kHealing, [&] { return f.GuestsBegun() == 1; }));
  CHECK(f.TakesWrites(kHealing));
  f.cluster.Advance(3 * kHealing);
  CHECK(f.Hosts().size() == 1);
  CHECK(f.TakesWrites());

  f.cluster.Heal();
  CHECK(f.Within(3 * kHealing, [&] { return f.Hosts().empty(); }));
  CHECK(f.Settle() == kFine);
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
    if (f.site(name).guest_state) f.Restart(name);
  }
  CHECK(f.TakesWrites(kHealing));
  f.sent_back = 0;  // A request that waited for the guest's start is sent back once.
  CHECK(f.TakesWrites());
  CHECK(f.sent_back == 0);

  f.Grow();
  f.cluster.Advance(absl::Seconds(5));
  f.Grow();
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
  for (const Name& name : running) f.Restart(name);
  CHECK(f.TakesWrites(2 * kHealing));
  CHECK(f.GuestsBegun() == 1);
  CHECK(f.Check() == kFine);
}

TEST_CASE("a guest whose state is lost keeps its data, and says so") {
  Formed f;
  f.LoseOne();
  const Name host = f.Hosts().front();
  f.cluster.Crash(host);
  f.site(host).guest_state.reset();
  f.Restart(host);
  CHECK(f.TakesWrites(2 * kHealing));
  f.cluster.Advance(2 * kHealing);
  CHECK(absl::StrContains(f.site(host).notices, "bring back the node's state file"));
  CHECK_FALSE(f.site(host).volume.shards.at(GuestStoreId())->Bookmark().empty());
  CHECK(f.Check() == kFine);
}

TEST_CASE("a shard that still takes writes gets a guest only after replace_after") {
  Formed f({.nodes = 6, .copies = 3, .replace_after = absl::Seconds(8)});
  const std::vector<Name> nodes = f.NodesOf(kLow);
  // Each node is back in time, although the shard is never complete.
  f.cluster.Crash(nodes[1]);
  f.cluster.Advance(absl::Seconds(6));
  f.Restart(nodes[1]);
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
  f.site(high.back()).volume.full = true;
  SECTION("one has room") {
    f.cluster.Crash(low.back());
    CHECK(f.TakesWrites(kHealing));
    CHECK(f.Hosts() == std::vector<Name>{high.front()});
    CHECK(absl::StrContains(f.site(high.back()).notices, "cannot start a guest"));
  }
  SECTION("none has") {
    for (const Name& name : {low.front(), high.front()}) {
      f.site(name).has_room = false;
      f.Restart(name);
      REQUIRE(f.Settle() == kFine);
    }
    f.cluster.Crash(low.back());
    CHECK_FALSE(f.TakesWrites(kHealing + absl::Seconds(2)));
    CHECK(absl::StrContains(f.site(low.front()).notices, "has 1 of its 2 copies"));
    CHECK(absl::StrContains(f.site(low.front()).notices, "not a single StateMachine"));
    f.site(high.back()).volume.full = false;
    CHECK(f.TakesWrites(2 * kHealing));
  }
}

TEST_CASE("a cluster without a record gets no guest") {
  Formed f({.allow_record = false});
  f.cluster.Crash(f.NodesOf(kLow).back());
  f.cluster.Advance(kHealing);
  CHECK(f.GuestsBegun() == 0);
}

TEST_CASE("a host that stops has its guest hand over first") {
  Formed f({.nodes = 6});
  f.LoseOne();
  const Name host = f.Hosts().front();
  f.cluster.Crash(f.NodesOf(kLow).front());
  REQUIRE(f.Settle() == kFine);
  const auto leader = [&] { return ProcessOf(*f.View(f.Running().back())->OwnerOf(kLow)); };
  REQUIRE(leader() == f.cluster.IdOf(host));
  // The others would notice an ordinary exit, and replace the guest by themselves.
  const auto cut_power = [&] { f.cluster.Crash(host, /*lose_unsynced=*/true, /*host_gone=*/true); };
  CHECK(f.Depart(host, Departure::kStop, kHealing, cut_power).ok());
  f.cluster.Advance(absl::Milliseconds(50));
  CHECK(leader() != f.cluster.IdOf(host));
  CHECK(f.Check() == kFine);
}

TEST_CASE("a host leaves only when its guest has been replaced") {
  Formed f({.nodes = 6, .copies = 3, .replace_after = absl::Hours(1)});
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
  REQUIRE(f.TakesWrites(kHealing));
  const Name host = f.Hosts().at(0);
  const auto [room, guest_runs] =
      GENERATE(std::pair(true, true), std::pair(false, true), std::pair(false, false));
  for (const Name& name : f.Running()) f.site(name).volume.full = !room;
  if (!guest_runs) {
    f.cluster.Crash(host);
    f.site(host).has_room = f.site(host).volume.full = false;
    f.Restart(host);
    f.cluster.Advance(absl::Seconds(3));
    CHECK_FALSE(f.Depart(host, Departure::kLeave, kHealing).ok());
    return;
  }
  CHECK(f.Depart(host, Departure::kLeave, kHealing).ok() == room);
  CHECK(f.cluster.Running(host) == !room);
  CHECK(f.TakesWrites(absl::Seconds(2)));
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
  Service& service = f.service(f.cluster.NameOf(source));
  REQUIRE(service.MoveSlots(view->slots().SlotsOf(source), view->OwnerOf(kLow)->id).ok());
  const bool cut = GENERATE(false, true);
  REQUIRE(f.Within(6 * kHealing, [&] { return f.NodesOf(kLow).size() == 2; }));
  if (cut) {
    // The other machine still votes, but takes no more records.
    const Name other = f.Running().front() == host ? f.Running().back() : f.Running().front();
    f.site(other).faults.sync_hangs = true;
    CHECK_FALSE(f.TakesWrites(kHealing));
    f.site(other).faults.sync_hangs = false;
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
  REQUIRE(f.service(host).MoveSlots(moving, other).ok());
  CHECK(moved_to(other));
  CHECK(f.TakesWrites());
  REQUIRE(f.service(f.cluster.NameOf(other)).MoveSlots(moving, guest).ok());
  CHECK(moved_to(guest));
  CHECK(f.Settle() == kFine);
  CHECK(f.Check() == kFine);
}

TEST_CASE("A primary that was reset leads again when it wins the same term number") {
  Deployed::Setup setup{.nodes = 1, .founder_copies = 1};
  setup.node.allow_record = false;
  Deployed nodes(setup);
  REQUIRE(nodes.TakesWrites());
  const Epoch term = nodes.View("n0")->self().term;
  Node& node = nodes.cluster.node("n0");
  REQUIRE(node.Reset(ResetMode::kHard).ok());
  nodes.cluster.Advance(absl::Seconds(1));
  REQUIRE(node.AddSlots(SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}})).ok());
  CHECK(nodes.TakesWrites());
  CHECK(nodes.View("n0")->self().term == term);
}

}  // namespace
}  // namespace clusterkit::deployment_test
