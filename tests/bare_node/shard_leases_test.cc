// A voter elects nobody while a primary of the shard may serve because of this voter.

#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

constexpr Epoch kWon{7};

// Shard 1 has the replicas 8 and 9. Its primary was replaced by 8, and may not know. We are 2.
struct Supporter : CoreWithPeers {
  Supporter() : CoreWithPeers(Nodes(), 2) {
    Advance(core().options().node_timeout * 2);  // What a process before this one said is over.
  }
  static ViewBuilder Nodes() {
    ViewBuilder nodes(3);
    nodes.Replica(8, 1).Replica(9, 1);
    return nodes;
  }

  // The answer supports its lease, if it has one.
  void Support(uint8_t primary) {
    Heartbeat ping;
    ping.kind = Heartbeat::Kind::kPing;
    ping.stamp = 1;
    Hear(primary, ping);
  }
  // By the word of another voter, for nobody else heard that.
  void HearThatEightWon() {
    Hear(3, SlotUpdate{TestNode(8), TestShard(1), kWon, ViewBuilder::SlotsOf(1)});
  }
  void HearThatOneFollowsEight() {
    Header replaced = HeaderOf(1);
    replaced.role = Role::kReplica;
    replaced.primary = TestNode(8);
    replaced.config_epoch = kWon;
    replaced.claim.reset();
    replaced.claim_digest = 0;
    Hear(replaced);
  }
  VoteRefusal Ask(uint8_t candidate, uint8_t primary, uint64_t epoch, bool consents = false) {
    FailoverAuthRequest request;
    request.epoch = Epoch{epoch};
    request.primary = TestNode(primary);
    request.claim_epoch = primary == 8 ? kWon : Epoch{1};
    request.slots = ViewBuilder::SlotsOf(1);
    request.round = core().options().RoundLength();
    request.primary_consents = consents;
    Header header = HeaderOf(candidate);
    header.primary = TestNode(primary);
    header.config_epoch = request.claim_epoch;
    Hear(header, request);
    return Events<VoteCast>().back().reason;
  }
};

// Eight wins unheard, and fails when everybody takes it for dead.
struct HeirStands : Supporter {
  HeirStands() {
    Silence(8);
    Advance(core().options().node_timeout * 2);
  }
  VoteRefusal AskAsHeir(uint64_t epoch = 10) {
    HearThatEightWon();
    HearOfFailure(8, 3, 2);
    return Ask(9, 8, epoch);
  }
};

TEST_CASE("the heir of a winner is elected when support for the primary before it is over") {
  HeirStands voter;
  voter.Support(1);
  CHECK(voter.AskAsHeir() == VoteRefusal::kPrimaryAnswers);
  voter.Advance(voter.core().options().node_timeout);
  CHECK(voter.Ask(9, 8, 11) == VoteRefusal::kNone);
}

TEST_CASE("a new primary gets no lease while support for the old one lasts") {
  Supporter voter;
  voter.Support(1);
  voter.Silence(1);
  voter.Silence(8);
  const auto withholds = [&] {
    Header winner = voter.ClaimOf(8, ViewBuilder::SlotsOf(1), kWon);
    winner.role = Role::kPrimary;
    winner.primary.reset();
    winner.voting = Voting::kAlways;
    Heartbeat ping;
    ping.kind = Heartbeat::Kind::kPing;
    voter.Hear(winner, ping);
    auto told = voter.ToldTo<Heartbeat>(8);
    std::erase_if(told, [](const auto& one) { return one.body.kind != Heartbeat::Kind::kPong; });
    REQUIRE_FALSE(told.empty());
    return told.back().body.withholds_lease;
  };
  CHECK(withholds());
  voter.Advance(voter.core().options().node_timeout * 2);
  CHECK_FALSE(withholds());
}

TEST_CASE("support for the primary of another shard is no reason to refuse") {
  HeirStands voter;
  voter.Support(3);
  // What it claims under its latest epoch it has not said itself yet.
  voter.Hear(1, SlotUpdate{TestNode(3), TestShard(3), Epoch{9}, ViewBuilder::SlotsOf(3)});
  CHECK(voter.AskAsHeir() == VoteRefusal::kNone);
}

TEST_CASE("a primary that says that it owns no slots any more does not serve") {
  HeirStands voter;
  voter.Support(1);
  voter.HearThatEightWon();
  Header replaced = voter.HeaderOf(1);
  replaced.claim = SlotSet();
  replaced.claim_digest = 0;
  voter.Hear(replaced);
  CHECK(voter.AskAsHeir() == VoteRefusal::kNone);
}

TEST_CASE("a vote supports the lease that it wins") {
  Supporter voter;
  REQUIRE(voter.Ask(8, 1, kWon.value, /*consents=*/true) == VoteRefusal::kNone);
  voter.Hear(8);  // It has not won yet. This tells nothing of the time after.
  voter.Silence(8);
  const bool won = GENERATE(true, false);
  if (won) {
    voter.HearThatOneFollowsEight();
  } else {
    voter.Hear(8, FailoverAuthWithdraw{TestShard(1), kWon});
  }
  voter.Kill(1);
  voter.Advance(absl::Milliseconds(150));
  voter.HearOfFailure(1, 3, 2);
  CHECK(voter.Ask(9, 1, 10) == (won ? VoteRefusal::kPrimaryAnswers : VoteRefusal::kNone));
}

TEST_CASE("a process that is gone does not serve") {
  HeirStands voter;
  voter.Support(1);
  voter.Kill(1);
  voter.Advance(absl::Milliseconds(150));
  CHECK(voter.AskAsHeir() == VoteRefusal::kNone);
}

TEST_CASE("a process whose links were reset may serve, although its address refuses new ones") {
  HeirStands voter;
  voter.Support(1);
  voter.Kill(1, LinkDownCause::kReset);
  voter.Advance(absl::Milliseconds(150));
  CHECK(voter.AskAsHeir() == VoteRefusal::kPrimaryAnswers);
}

TEST_CASE("a primary can consent to the end of its own lease, and of no other") {
  Supporter voter;
  voter.Support(1);
  SECTION("its own") { CHECK(voter.Ask(8, 1, 10, /*consents=*/true) == VoteRefusal::kNone); }
  SECTION("a candidate that lost has none") {
    REQUIRE(voter.Ask(8, 1, 10, /*consents=*/true) == VoteRefusal::kNone);
    voter.Hear(8, FailoverAuthWithdraw{TestShard(1), Epoch{10}});
    CHECK(voter.Ask(9, 1, 11, /*consents=*/true) == VoteRefusal::kNone);
  }
}

}  // namespace
}  // namespace clusterkit
