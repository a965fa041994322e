#include "bare_node/handover.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;
using absl::Seconds;

template <typename Type, typename Variant>
std::vector<Type> Of(const std::vector<Variant>& list) {
  std::vector<Type> found;
  for (const Variant& entry : list) {
    if (const Type* value = std::get_if<Type>(&entry)) found.push_back(*value);
  }
  return found;
}

// Primaries 1 to 3, and 8 and 9, the replicas of 1.
struct Fixture {
  Options options = Options::Loopback();
  OwnDeparture departure;
  Handover handover{options, departure};
  NodeTable table;
  ReplicationStatus replication{.progress = kFullCopy};
  bool confirmed = true;
  std::shared_ptr<const ClusterView> view;

  explicit Fixture(uint8_t self) : table(Node(self)) {
    for (uint8_t n : {1, 2, 3, 8, 9}) {
      if (n != self) table.Add(Node(n));
    }
    for (uint8_t n : {1, 2, 3}) table.EditSlots().Bind(ViewBuilder::SlotsOf(n), TestNode(n));
    for (uint8_t n : {8, 9}) {
      if (n != self) Says(n, 100);
    }
  }
  static KnownNode Node(uint8_t n) {
    KnownNode node;
    node.id = TestNode(n);
    node.linked = true;
    if (n >= 8) {
      node.role = Role::kReplica;
      node.primary = TestNode(1);
    }
    return node;
  }
  void Says(uint8_t replica, uint64_t offset) {
    PeerFacts& facts = table.facts(TestNode(replica));
    facts.heard = true;
    facts.progress_unknown = false;
    facts.progress = {Epoch{}, offset, /*synced=*/true};
  }
  CopySet copies, accepted;  // Which may be elected.
  Handover::Situation Now(absl::Duration t = {}) {
    OwnSituation own;
    own.lease = std::make_shared<ServeLease>();
    view = table.BuildView(1, own);
    return {table, *view, replication, copies, accepted, confirmed, At(t)};
  }
  static Header From(uint8_t replica) {
    Header header;
    header.sender = TestNode(replica);
    header.progress = kFullCopy;
    return header;
  }
  // The host obeys the pause that was asked for last.
  void Obey(const Effects& effects) {
    replication.obeys_pause = Of<WritePauseChanged>(effects.events).back().number;
  }
};

TEST_CASE("a replica stands when it has all that its primary had when the writes paused") {
  Fixture f(8);
  const auto begun = f.handover.Begin(TestNode(1), /*force=*/false, /*anyway=*/false, At({}));
  REQUIRE(begun.effects.messages.size() == 1);
  CHECK(begun.effects.messages[0].first == TestNode(1));
  CHECK_FALSE(begun.stand);
  CHECK_FALSE(f.handover.AdvanceReplica(f.Now()).stand);
  CHECK(f.handover.OnPrimaryPaused(TestNode(2), kFullCopy).events.empty());
  f.handover.OnPrimaryPaused(TestNode(1), {Epoch{}, 101, true});
  CHECK_FALSE(f.handover.AdvanceReplica(f.Now()).stand);
  f.replication.progress.offset = 101;
  const auto next = f.handover.AdvanceReplica(f.Now());
  REQUIRE(next.stand);
  CHECK(next.stand->agreed);
  CHECK_FALSE(f.handover.AdvanceReplica(f.Now()).stand);
}

TEST_CASE("a replica that is forced asks nobody") {
  Fixture f(8);
  const auto begun = f.handover.Begin(TestNode(1), /*force=*/true, /*anyway=*/false, At({}));
  CHECK(begun.effects.messages.empty());
  REQUIRE(begun.stand);
  CHECK_FALSE(begun.stand->agreed);
}

TEST_CASE(
    "a replica gives up in time, or when it follows somebody else, and lets the primary go on") {
  Fixture f(8);
  f.handover.Begin(TestNode(1), /*force=*/false, /*anyway=*/false, At({}));
  absl::Duration t = f.options.manual_failover_timeout;
  CHECK_FALSE(f.handover.AdvanceReplica(f.Now(t - Milliseconds(1))).gave_up);
  SECTION("in time") {}
  SECTION("with another primary") {
    t = {};
    f.table.Edit(TestNode(8)).primary = TestNode(2);
  }
  const auto next = f.handover.AdvanceReplica(f.Now(t));
  CHECK(next.gave_up);
  REQUIRE(next.effects.messages.size() == 1);
  CHECK(std::get<PauseRequest>(next.effects.messages[0].second).withdrawn);
}

TEST_CASE("a primary pauses its writes for a replica that can be elected") {
  Fixture f(1);
  const bool pauses = GENERATE(true, false);
  if (pauses) {
    SECTION("any, without safe writes") {}
    SECTION("one in a set that this node has missed as a voter") {
      f.accepted = {Epoch{4}, 1, {{TestNode(9), 90}}};
      f.copies = {Epoch{4}, 2, {{TestNode(8), 80}, {TestNode(9), 90}}};
    }
  } else {
    SECTION("not for one whose copy is not complete") {
      f.table.facts(TestNode(8)).progress.synced = false;
    }
    SECTION("not for somebody else's") { f.table.Edit(TestNode(8)).primary = TestNode(2); }
    SECTION("not for one that lacks safe writes") { f.copies.members = {{TestNode(9), 90}}; }
    SECTION("not for one that some voters have left out") {
      f.copies = {Epoch{4}, 1, {{TestNode(8), 80}, {TestNode(9), 90}}};
      f.accepted = {Epoch{4}, 2, {{TestNode(9), 90}}};
    }
    SECTION("not for one whose copy was replaced since the voters heard of it") {
      f.copies.members = {{TestNode(8), 80}};
      f.replication.confirmed = {{{TestNode(8), 81}, Epoch{}, 100}};
    }
    SECTION("not without a majority that confirms the primary") { f.confirmed = false; }
    SECTION("not if too few voters may vote") {
      f.table.facts(TestNode(2)).abstaining = true;
      f.table.Edit(TestNode(3)).health = Health::kPfail;
    }
  }
  f.handover.OnPauseRequest(Fixture::From(8), {}, f.Now());
  CHECK(f.handover.pausing() == pauses);
}

TEST_CASE("a pause that Redis asked for too early begins when the replica can be elected") {
  Fixture f(1);
  f.options.redis_peers = true;
  f.confirmed = false;
  f.handover.OnPauseRequest(Fixture::From(8), {}, f.Now());
  f.handover.AdvancePrimary(f.Now(Seconds(1)), {});
  CHECK_FALSE(f.handover.pausing());
  f.confirmed = true;
  absl::Duration t = Seconds(1);
  bool pauses = true;
  SECTION("unless the replica has given up") {
    f.handover.OnPauseRequest(Fixture::From(8), {.withdrawn = true}, f.Now());
    pauses = false;
  }
  SECTION("unless the replica must have given up") {
    t = f.options.manual_failover_timeout;
    pauses = false;
  }
  SECTION("at once") {}
  f.handover.AdvancePrimary(f.Now(t), {});
  CHECK(f.handover.pausing() == pauses);
}

TEST_CASE("with redis-servers a primary that is to leave can ask nobody") {
  Fixture f(1);
  f.options.redis_peers = true;
  CHECK_FALSE(f.handover.CheckMayDepart(Departure::kLeave, f.Now()).ok());
  f.handover.Depart(Departure::kStop, Seconds(60), At({}));
  const auto end = f.handover.AdvancePrimary(f.Now(), {});
  CHECK(end.effects.messages.empty());
  CHECK(end.gone == Departure::kStop);
}

TEST_CASE("a replica does not leave the cluster with a copy that is needed") {
  Fixture f(8);
  f.handover.Depart(Departure::kLeave, Seconds(5), At({}));
  CHECK_FALSE(f.handover.AdvancePrimary(f.Now(), {.obstacle = TooFewCopiesWouldBeLeft()}).gone);
  const auto late =
      f.handover.AdvancePrimary(f.Now(Seconds(5)), {.obstacle = TooFewCopiesWouldBeLeft()});
  CHECK_FALSE(late.gone);
  REQUIRE(Of<Departed>(late.effects.events).size() == 1);
  CHECK_FALSE(Of<Departed>(late.effects.events)[0].status.ok());
}

TEST_CASE("a replica asks again if the pause had ended when it stood") {
  Fixture f(8);
  f.handover.Begin(TestNode(1), /*force=*/false, /*anyway=*/false, At({}));
  f.handover.OnPrimaryPaused(TestNode(1), kFullCopy);
  REQUIRE(f.handover.AdvanceReplica(f.Now()).stand);
  CHECK(f.handover.Repeat(f.replication).messages.empty());
  CHECK(f.handover.OnPrimaryRefused(TestNode(1)).gave_up);
  CHECK(f.handover.Repeat(f.replication).messages.size() == 1);
  CHECK_FALSE(f.handover.AdvanceReplica(f.Now()).stand);
}

TEST_CASE("a primary does not say that it has paused while its successor cannot be elected") {
  Fixture f(1);
  f.Obey(f.handover.OnPauseRequest(Fixture::From(8), {}, f.Now()));
  REQUIRE(f.handover.Paused(f.replication));
  f.copies.members = {{TestNode(1), 10}};
  f.handover.AdvancePrimary(f.Now(), {});
  CHECK_FALSE(f.handover.Paused(f.replication));
  f.copies.members = {{TestNode(1), 10}, {TestNode(8), 80}};
  CHECK(f.handover.AdvancePrimary(f.Now(), {}).effects.pings.size() == 1);
  CHECK(f.handover.Paused(f.replication));
}

TEST_CASE("a primary gives way only to the replica that it paused for, with all of the data") {
  Fixture f(1);
  const auto effects = f.handover.OnPauseRequest(Fixture::From(8), {}, f.Now());
  Header candidate = Fixture::From(8);
  CHECK_FALSE(f.handover.MayGiveWayTo(candidate, f.replication));  // The host writes on.
  f.Obey(effects);
  CHECK(f.handover.MayGiveWayTo(candidate, f.replication));
  CHECK_FALSE(f.handover.MayGiveWayTo(Fixture::From(9), f.replication));
  candidate.progress.offset = 99;
  CHECK_FALSE(f.handover.MayGiveWayTo(candidate, f.replication));
}

TEST_CASE("a pause ends by itself, later than the replica gives up") {
  Fixture f(1);
  f.handover.OnPauseRequest(Fixture::From(8), {}, f.Now());
  const absl::Duration end = f.options.manual_failover_timeout * 2;
  CHECK(f.handover.NextDeadline() == At(end));
  f.handover.AdvancePrimary(f.Now(end - Milliseconds(1)), {});
  CHECK(f.handover.pausing());
  f.handover.AdvancePrimary(f.Now(end), {});
  CHECK_FALSE(f.handover.pausing());
}

TEST_CASE("a primary that is to go tries its replicas in turn, the freshest first") {
  Fixture f(1);
  f.Says(9, 101);
  f.handover.Depart(Departure::kStop, Seconds(60), At({}));
  const auto asked = [&](absl::Duration t) {
    const auto end = f.handover.AdvancePrimary(f.Now(t), {});
    REQUIRE(end.effects.messages.size() == 1);
    return end.effects.messages[0].first;
  };
  CHECK(asked({}) == TestNode(9));
  CHECK(f.handover.AdvancePrimary(f.Now(Seconds(1)), {}).effects.messages.empty());
  CHECK(asked(f.options.manual_failover_timeout) == TestNode(8));
  const auto end = f.handover.AdvancePrimary(f.Now(f.options.manual_failover_timeout * 2), {});
  const auto departed = Of<Departed>(end.effects.events);
  REQUIRE(departed.size() == 1);
  CHECK(std::string(departed[0].status.message()) == "no replica can take over");
  CHECK(end.gone == Departure::kStop);
  CHECK_FALSE(f.handover.busy());
}

TEST_CASE("a primary that is to go asks no replica that lacks safe writes") {
  Fixture f(1);
  f.Says(9, 101);
  f.copies.members = {{TestNode(1), 10}, {TestNode(8), 80}};
  f.handover.Depart(Departure::kStop, Seconds(60), At({}));
  const auto end = f.handover.AdvancePrimary(f.Now(), {});
  REQUIRE(end.effects.messages.size() == 1);
  CHECK(end.effects.messages[0].first == TestNode(8));
}

TEST_CASE("a node that leaves stays if nobody can take its slots") {
  Fixture f(1);
  f.handover.Depart(Departure::kLeave, Seconds(1), At({}));
  const auto end = f.handover.AdvancePrimary(f.Now(Seconds(1)), {});
  CHECK(Of<Departed>(end.effects.events).size() == 1);
  CHECK_FALSE(end.gone);
  f.table.Edit(TestNode(8)).no_failover = f.table.Edit(TestNode(9)).no_failover = true;
  CHECK_FALSE(f.handover.CheckMayDepart(Departure::kLeave, f.Now()).ok());
  CHECK(f.handover.CheckMayDepart(Departure::kStop, f.Now()).ok());
}

TEST_CASE("a node without slots goes as soon as its peers know what it is") {
  Fixture f(8);
  f.handover.Depart(Departure::kStop, Seconds(10), At({}));
  CHECK_FALSE(f.handover.AdvancePrimary(f.Now(), {.held = true}).gone);
  CHECK(f.handover.AdvancePrimary(f.Now(), {}).gone == Departure::kStop);
}

TEST_CASE("requests of a handover are repeated until they are answered") {
  Fixture replica(8);
  replica.handover.Begin(TestNode(1), /*force=*/false, /*anyway=*/false, At({}));
  CHECK(replica.handover.Repeat(replica.replication).messages.size() == 1);
  replica.handover.OnPrimaryPaused(TestNode(1), kFullCopy);
  CHECK(replica.handover.Repeat(replica.replication).messages.empty());

  Fixture primary(1);
  primary.Obey(primary.handover.OnPauseRequest(Fixture::From(8), {}, primary.Now()));
  CHECK(primary.handover.Repeat(primary.replication).pings == std::vector{TestNode(8)});
}

}  // namespace
}  // namespace clusterkit
