// What changes for the engines when nodes of the cluster are redis-servers.

#include <string>
#include <vector>

#include "clusterkit/failover_coordinator.h"
#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

Options WithRedis() {
  Options options;
  options.bus = {"10.0.0.1", 17000};
  options.client = {"10.0.0.1", 7000};
  options.node_timeout = absl::Seconds(15);
  options.redis_peers = true;
  options.guard_missing_data = false;
  return options;
}

TEST_CASE("what Redis has no words for cannot be had together with its servers") {
  REQUIRE(WithRedis().Validate().ok());
  Options options = WithRedis();
  std::string field;
  SECTION("safe writes") {
    options.safe_writes = true;
    field = "safe_writes";
  }
  SECTION("the guard of missing data") {
    options.guard_missing_data = true;
    field = "guard_missing_data";
  }
  SECTION("the name of the cluster") {
    options.cluster_name = "mine";
    field = "cluster_name";
  }
  SECTION("witnesses") {
    options.voting = Voting::kWitness;
    field = "voting";
  }
  const absl::Status status = options.Validate();
  CHECK(absl::IsInvalidArgument(status));
  CHECK(std::string(status.message()).starts_with(field + ": "));
}

TEST_CASE("a node that had safe writes does not start beside redis-servers") {
  PersistentState state;
  NodeRecord self;
  self.id = state.self = TestNode(1);
  state.nodes = {self};
  CHECK(NodeCore::Create(WithRedis(), state, 1, At({})).ok());
  state.nodes[0].term = Epoch{4};
  CHECK(absl::IsInvalidArgument(NodeCore::Create(WithRedis(), state, 1, At({})).status()));
}

// Node 2 is a voter, 8 and 9 are replicas of 1, and 10 is one of 3.
struct VoterBesideRedis {
  const Options options = WithRedis();
  ViewBuilder nodes{3};
  VoterSets sets;
  FailoverCoordinator self{options, sets, VoterLedgerOfOldVoter(), At({})};

  static VoteLedgerState VoterLedgerOfOldVoter() {
    VoteLedgerState state;
    state.voter.admitted = true;
    return state;
  }
  VoterBesideRedis() {
    nodes.Replica(8, 1).Replica(9, 1).Replica(10, 3).Set(1, Health::kFail).Set(3, Health::kFail);
    sets.Follow(*nodes.As(2));
    self.OnView(*nodes.As(2), Epoch{3}, At({}));
    REQUIRE_FALSE(self.Abstaining());
  }
  VoteRefusal Ask(uint8_t candidate, uint8_t primary, uint64_t epoch, absl::Duration t,
                  bool consents = false) {
    Header header;
    header.sender = TestNode(candidate);
    header.shard = TestShard(primary);
    header.progress = {Epoch{1}, 100, true};
    FailoverAuthRequest request;
    request.epoch = Epoch{epoch};
    request.primary = TestNode(primary);
    request.claim_epoch = Epoch{primary};
    request.slots = ViewBuilder::SlotsOf(primary);
    request.round = kLongestRound;
    request.primary_consents = consents;
    return self.ConsiderVote(*nodes.As(2), header, request, {}, At(t)).refusal;
  }
};

TEST_CASE("a voter votes once in an epoch, whatever the shard") {
  VoterBesideRedis voter;
  CHECK(voter.Ask(8, 1, 10, {}) == VoteRefusal::kNone);
  CHECK(voter.Ask(10, 3, 10, {}) == VoteRefusal::kOldEpoch);
  CHECK(voter.Ask(10, 3, 11, {}) == VoteRefusal::kNone);
}

TEST_CASE("a vote binds for as long as a redis-server counts it") {
  VoterBesideRedis voter;
  const bool commanded = GENERATE(false, true);
  const absl::Duration length = commanded ? absl::Seconds(5) : 2 * voter.options.node_timeout;
  REQUIRE(voter.Ask(8, 1, 10, {}, commanded) == VoteRefusal::kNone);
  CHECK(voter.Ask(9, 1, 11, length - absl::Milliseconds(1)) == VoteRefusal::kRoundOpen);
  CHECK(voter.Ask(9, 1, 11, length) == VoteRefusal::kNone);
}

// Node 8 is a replica of 1.
struct CandidateBesideRedis {
  const Options options = WithRedis();
  ViewBuilder nodes{3};
  Rng rng{1};
  VoterSets sets;
  FailoverCoordinator self{options, sets, std::nullopt, At({})};

  CandidateBesideRedis() {
    nodes.Replica(8, 1).Set(1, Health::kFail);
    sets.Follow(*nodes.As(8));
    self.OnOwnProgress({Epoch{1}, 100, true}, At({}));
  }
  // Whether it asks for votes at this time.
  bool StandsAt(absl::Duration t) {
    for (const ElectionStep& step : self.Advance(*nodes.As(8), Epoch{5}, At(t), rng)) {
      if (std::holds_alternative<StartElection>(step)) return true;
    }
    return false;
  }
};

TEST_CASE("a replica waits for its siblings to tell how far they are, as they do") {
  CandidateBesideRedis candidate;
  SECTION("but not if there are none") { CHECK(candidate.StandsAt({})); }
  SECTION("half a second to a whole one") {
    candidate.nodes.Replica(9, 1);
    CHECK_FALSE(candidate.StandsAt({}));
    CHECK_FALSE(candidate.StandsAt(absl::Milliseconds(499)));
    CHECK(candidate.StandsAt(absl::Seconds(1)));
  }
  SECTION("and a second more for each that is ahead") {
    candidate.nodes.Replica(9, 1);
    CHECK_FALSE(candidate.StandsAt({}));
    candidate.self.OnProgress(TestNode(9), {Epoch{1}, 200, true}, std::nullopt);
    CHECK_FALSE(candidate.StandsAt(absl::Milliseconds(1499)));
    CHECK(candidate.StandsAt(absl::Seconds(2)));
  }
}

TEST_CASE("a candidate that got too few votes rests until its voters may vote again") {
  CandidateBesideRedis candidate;
  REQUIRE(candidate.StandsAt({}));
  const bool voted = GENERATE(false, true);
  if (voted) {
    const Epoch epoch{6};
    REQUIRE(candidate.self.OnAck(TestNode(2), 0, {TestShard(1), epoch}, At({})));
  }
  CHECK_FALSE(candidate.StandsAt(candidate.options.RoundLength()));
  const absl::Duration again = candidate.self.NextDeadline() - At(candidate.options.RoundLength());
  CHECK((again >= 2 * candidate.options.node_timeout) == voted);
}

}  // namespace
}  // namespace clusterkit
