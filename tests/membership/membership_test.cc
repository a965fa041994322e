#include "membership/membership.h"

#include <string>
#include <vector>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;
using absl::Seconds;

const Endpoint kBus{"10.0.0.9", 16379};
constexpr LinkId kLink{7}, kNextLink{8};

// This is node 1, a replica of node 2, and knows node 3.
struct Fixture {
  Options options = Options::Loopback();
  Membership membership{options};
  NodeTable table{Node(1)};
  Rng rng{1};

  Fixture() {
    table.Add(Node(2));
    table.Add(Node(3));
    table.Edit(TestNode(1)).role = Role::kReplica;
    table.Edit(TestNode(1)).primary = TestNode(2);
  }
  static KnownNode Node(uint8_t n) {
    KnownNode node;
    node.id = TestNode(n);
    return node;
  }
  std::vector<Membership::Invitation> Failed(absl::Duration t, bool open = true) {
    return membership.TakeFailed(At(t), [open](LinkId) { return open; });
  }
};

TEST_CASE("an invited address is dialled again while nobody listens there, up to a time limit") {
  Fixture f;
  f.membership.Invite(kBus, kLink, At({}));
  CHECK(f.membership.Invites(kBus));
  int dials = 0;
  const auto dial = [&dials](const Endpoint&) {
    ++dials;
    return kNextLink;
  };
  f.membership.DialAgain(At(Milliseconds(100)), dial);
  CHECK(dials == 0);
  f.membership.OnDialFailed(kLink);
  f.membership.DialAgain(At(Milliseconds(100)), dial);
  CHECK(dials == 1);
  CHECK(f.membership.InvitedAt(kNextLink) == At({}));
  CHECK(f.Failed(f.options.HandshakeTimeout()).empty());
  const auto failed = f.Failed(f.options.HandshakeTimeout() + Milliseconds(1));
  REQUIRE(failed.size() == 1);
  CHECK(failed[0].name == kLink);
  CHECK_FALSE(f.membership.Invites(kBus));
}

TEST_CASE("an invitation fails when its link is gone, and is over when the node has answered") {
  Fixture f;
  f.membership.Invite(kBus, kLink, At({}));
  const bool answered = GENERATE(true, false);
  if (answered) f.membership.OnInvitationDone(kLink);
  CHECK(f.Failed({}, /*open=*/false).empty() == answered);
}

TEST_CASE("known and invited nodes together are no more than max_nodes") {
  Fixture f;
  f.options.max_nodes = 4;
  CHECK(f.membership.CheckRoomFor(kBus, f.table.size()).ok());
  f.membership.Invite(kBus, kLink, At({}));
  const absl::Status status = f.membership.CheckRoomFor(kBus, f.table.size());
  CHECK(absl::IsResourceExhausted(status));
  CHECK(std::string(status.message()) ==
        "cannot meet 10.0.0.9:16379: 3 nodes known and 1 handshakes under way, limit 4");
}

TEST_CASE("a forgotten node joins again only if it was invited after that") {
  Fixture f;
  f.membership.OnForgotten(TestNode(9), f.membership.NewBan(At(Seconds(10))));
  CHECK_FALSE(f.membership.MayJoin(TestNode(9), std::nullopt));
  CHECK_FALSE(f.membership.MayJoin(TestNode(9), At(Seconds(9))));
  CHECK(f.membership.MayJoin(TestNode(9), At(Seconds(10))));
  const absl::Duration end = Seconds(10) + f.options.forget_ban;
  CHECK(f.membership.Banned(TestNode(9), At(end - Milliseconds(1))));
  CHECK_FALSE(f.membership.Banned(TestNode(9), At(end)));
  f.membership.ExpireBans(At(end));
  CHECK(f.membership.MayJoin(TestNode(9), std::nullopt));
}

TEST_CASE("a ban that is passed on ends no later than the one that it comes from") {
  Fixture f;
  f.membership.OnForgotten(TestNode(3), {At({}), At(Seconds(60))});
  const auto told = f.membership.BansFor(TestNode(2), At(Milliseconds(1500)), f.rng);
  REQUIRE(told.size() == 1);
  CHECK(told[0] == ForgottenNode{TestNode(3), Seconds(58), Milliseconds(1500)});
  const auto ban = f.membership.OnBanHeard(TestNode(2), told[0], f.table, At(Seconds(100)));
  REQUIRE(ban);
  CHECK(ban->until == At(Seconds(158)));
  CHECK(ban->since == At(Milliseconds(98500)));
}

TEST_CASE("a ban that a peer tells of does not apply here") {
  Fixture f;
  ForgottenNode told{TestNode(3), Seconds(58), Seconds(2)};
  NodeId peer = TestNode(2);
  SECTION("to the peer itself") { peer = TestNode(3); }
  SECTION("to the primary of this node") {
    told.id = TestNode(2);
    peer = TestNode(3);
  }
  SECTION("to a node that is not known") { told.id = TestNode(9); }
  SECTION("to a node that an operator introduced here later") {
    f.table.facts(TestNode(3)).met = At(Seconds(98));
  }
  CHECK_FALSE(f.membership.OnBanHeard(peer, told, f.table, At(Seconds(100))));
}

TEST_CASE("of many bans a heartbeat tells some, that of its receiver always") {
  Fixture f;
  f.options.max_nodes = 200;
  for (uint8_t n = 10; n < 110; ++n) {
    f.membership.OnForgotten(TestNode(n), f.membership.NewBan(At({})));
  }
  const auto told = f.membership.BansFor(TestNode(77), At({}), f.rng);
  CHECK(told.size() == 64);
  CHECK(told[0].id == TestNode(77));
}

TEST_CASE("a node that has left is forgotten when nothing points to it any more") {
  Fixture f;
  f.membership.OnLeaving(TestNode(2));
  f.membership.OnLeaving(TestNode(3));
  f.table.EditSlots().Bind(ViewBuilder::SlotsOf(3), TestNode(3));
  CHECK(f.membership.TakeLeft(f.table).empty());
  f.table.EditSlots().Bind(ViewBuilder::SlotsOf(3), TestNode(2));
  CHECK(f.membership.TakeLeft(f.table) == std::vector<NodeId>{TestNode(3)});
  CHECK(f.membership.TakeLeft(f.table).empty());
}

TEST_CASE("this node introduces itself to a node until that one speaks") {
  Fixture f;
  f.membership.Introduce(TestNode(3));
  CHECK(f.membership.Introduces(TestNode(3)));
  f.membership.OnSpokenTo(TestNode(3));
  CHECK_FALSE(f.membership.Introduces(TestNode(3)));
}

}  // namespace
}  // namespace clusterkit
