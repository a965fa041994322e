// A primary that is to be replaced by plan: for whom it pauses, and what its vote means.

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

// Shard 1 has the replicas 8 and 9, whose copies are complete.
struct Primary : CoreWithPeers {
  explicit Primary(uint8_t voters = 3, const Options& options = Options::Loopback())
      : CoreWithPeers(Nodes(voters), 1, options) {
    Report({.progress = kFullCopy});
  }
  static ViewBuilder Nodes(uint8_t voters) {
    ViewBuilder nodes(voters);
    nodes.Replica(8, 1).Replica(9, 1);
    return nodes;
  }
  // Whom the primary pauses for; empty: nobody.
  std::optional<NodeId> PausesFor() const {
    const auto pauses = Events<WritePauseChanged>();
    return pauses.empty() ? std::nullopt : pauses.back().successor;
  }
  bool Serves() const { return core().view().serve_until() > now(); }
  // What comes of the request of replica 8, which was agreed on.
  VoteRefusal Ask(const Progress& progress) {
    FailoverAuthRequest request = RequestFor(1);
    request.epoch = Epoch{20};
    request.claim_epoch = core().view().self().config_epoch;
    request.primary_consents = request.agreed = true;
    Header header = HeaderOf(8);
    header.progress = progress;
    Hear(header, request);
    return Events<VoteCast>().back().reason;
  }
};

TEST_CASE("a primary pauses for the replica that asked last, until that gives up") {
  Primary primary;
  primary.Hear(8, PauseRequest{});
  CHECK(primary.PausesFor() == TestNode(8));
  primary.Hear(9, PauseRequest{});
  CHECK(primary.PausesFor() == TestNode(9));
  primary.Hear(8, PauseRequest{.withdrawn = true});
  CHECK(primary.PausesFor() == TestNode(9));
  primary.Hear(9, PauseRequest{.withdrawn = true});
  CHECK_FALSE(primary.PausesFor());
}

TEST_CASE("a primary pauses for longer than its successor counts votes, but not for ever") {
  Primary primary;
  const absl::Duration round = primary.core().options().manual_failover_timeout;
  primary.Hear(8, PauseRequest{});
  primary.Advance(round + round / 2);
  CHECK(primary.PausesFor() == TestNode(8));
  primary.Advance(round);
  CHECK_FALSE(primary.PausesFor());
}

TEST_CASE("a primary says that it has paused when its host obeys that very pause") {
  Primary primary;
  const auto says_so = [&] {
    primary.Hear(8);
    return primary.ToldTo<Heartbeat>(8).back().header.writes_paused;
  };
  primary.Hear(8, PauseRequest{});
  CHECK_FALSE(says_so());
  primary.Hear(8, PauseRequest{.withdrawn = true});
  primary.Hear(8, PauseRequest{});
  primary.Report({.progress = kFullCopy, .obeys_pause = 1});
  CHECK_FALSE(says_so());
  primary.Report({.progress = kFullCopy, .obeys_pause = 2});
  CHECK(says_so());
}

TEST_CASE("a primary that goes asks its replicas in turn, of those that may stand") {
  Primary primary;
  primary.Hear(9);
  Header first = primary.HeaderOf(8);
  const absl::Duration patience = primary.core().options().manual_failover_timeout;
  const auto hand_over = [&](NodeCore& core, Instant now) {
    return core.Depart(Departure::kHandOver, 10 * patience, now);
  };
  SECTION("the first does not take over") {
    primary.Hear(first);
    REQUIRE(primary.Do(hand_over).ok());
    CHECK(primary.PausesFor() == TestNode(8));
    primary.Advance(patience);
  }
  SECTION("the first may not stand") {
    first.no_failover = true;
    primary.Hear(first);
    REQUIRE(primary.Do(hand_over).ok());
  }
  CHECK(primary.PausesFor() == TestNode(9));
}

TEST_CASE("a primary does not pause for a successor that could not be elected") {
  Primary primary;
  Header replica = primary.HeaderOf(8);
  SECTION("without a complete copy") { replica.progress.synced = false; }
  SECTION("while the other voters abstain") {
    for (const uint8_t n : {2, 3}) {
      Header voter = primary.HeaderOf(n);
      voter.abstaining = true;
      primary.Hear(voter);
    }
  }
  SECTION("while nobody confirms the primary itself") {
    for (const uint8_t n : {2, 3}) primary.Silence(n);
    primary.Advance(primary.core().options().ServeLease());
  }
  primary.Hear(replica, PauseRequest{});
  CHECK_FALSE(primary.PausesFor());
}

TEST_CASE("a primary votes for its successor when that has all that the host paused at") {
  Primary primary;
  primary.Hear(8, PauseRequest{});
  SECTION("not before the host has paused") {
    CHECK(primary.Ask(kFullCopy) == VoteRefusal::kPrimaryNotFailed);
  }
  SECTION("not for a replica that lags") {
    primary.Report({.progress = kFullCopy, .obeys_pause = 1});
    CHECK(primary.Ask({Epoch{}, 99, true}) == VoteRefusal::kPrimaryNotFailed);
  }
  SECTION("then it does") {
    primary.Report({.progress = kFullCopy, .obeys_pause = 1});
    CHECK(primary.Ask(kFullCopy) == VoteRefusal::kNone);
  }
}

TEST_CASE("from its vote on a primary does not serve before it hears that nobody took its place") {
  // The only voter needs nobody to confirm it.
  const uint8_t voters = GENERATE(uint8_t{1}, uint8_t{3});
  Primary primary(voters);
  REQUIRE(primary.Serves());
  primary.Hear(8, PauseRequest{});
  primary.Report({.progress = kFullCopy, .obeys_pause = 1});
  REQUIRE(primary.Ask(kFullCopy) == VoteRefusal::kNone);
  CHECK_FALSE(primary.Serves());
  const absl::Duration round = primary.core().options().RoundLength();
  SECTION("what the successor answered during the round is no such news") {
    primary.Advance(round / 2);
    primary.Silence(8);
  }
  SECTION("nor is the answer of a winner that waits for its disk") {
    Header winner = primary.HeaderOf(8);
    winner.taking_over = true;
    primary.Hear(winner);
  }
  primary.Advance(2 * round);
  CHECK_FALSE(primary.Serves());
  Header loser = primary.HeaderOf(8);
  loser.taking_over = false;
  primary.Hear(loser, FailoverAuthWithdraw{TestShard(1), Epoch{20}});
  CHECK(primary.Serves());
}

TEST_CASE("a primary whose old state file makes it a replica keeps its slots for a successor") {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1);
  CoreWithPeers voter(nodes, 2);
  Header header = voter.HeaderOf(1);
  Header old = header;
  header.config_epoch = header.term = header.current_epoch = Epoch{7};
  voter.Hear(header);
  REQUIRE(voter.core().view().Find(TestNode(1))->term == Epoch{7});
  old.role = Role::kReplica;
  old.primary = TestNode(8);
  old.claim = SlotSet();
  old.claim_digest = SlotSet().Digest();
  voter.Hear(old);
  CHECK(voter.core().view().Find(TestNode(1))->role == Role::kPrimary);
  CHECK(voter.core().view().Find(TestNode(1))->slot_count > 0);
}

}  // namespace
}  // namespace clusterkit
