// The engines, driven through the functions of the first release.

#include <optional>
#include <variant>
#include <vector>

#include "clusterkit/failover_coordinator.h"
#include "clusterkit/failure_detector.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

// Voters 1, 2 and 3. Shard 1 has lost its primary, and has the replica 8.
struct Fixture {
  Options options = Options::Loopback();
  ViewBuilder nodes{3};
  Rng rng{1};
  const Instant start = At(absl::ZeroDuration()), later = At(absl::Seconds(3));

  Fixture() { nodes.Replica(8, 1).Set(1, Health::kFail); }

  VoteRefusal Ask(FailoverCoordinator& voter, Instant now, bool answers = false,
                  bool confirmed = true) const {
    Header candidate;
    candidate.sender = TestNode(8);
    candidate.shard = TestShard(1);
    candidate.progress = kFullCopy;
    FailoverAuthRequest request;
    request.epoch = Epoch{10};
    request.primary = TestNode(1);
    request.claim_epoch = Epoch{1};
    request.round = options.RoundLength();
    return voter.ConsiderVote(*nodes.As(2), candidate, request, answers, confirmed, now).refusal;
  }
  bool Answer(FailoverCoordinator& voter, uint8_t from, Instant sent) const {
    Header header;
    header.sender = TestNode(from);
    return voter.OnVoterAnswered(*nodes.As(2), header, true, sent, Epoch{4}, sent);
  }
  template <typename Step>
  bool Takes(FailoverCoordinator& candidate) {
    const std::vector<ElectionStep> steps =
        candidate.Advance(*nodes.As(8), Epoch{3}, start, rng, OwnVote{});
    return !steps.empty() && std::holds_alternative<Step>(steps.back());
  }
};

TEST_CASE("a new voter of the first release waits, hears the others, and then votes") {
  Fixture f;
  FailoverCoordinator voter(f.options, std::nullopt);
  voter.OnView(*f.nodes.As(2), f.start);
  CHECK(voter.AbstainsFor(f.start) == SurelyOver(kLongestRound));
  CHECK_FALSE((f.Answer(voter, 1, f.start) || f.Answer(voter, 3, f.start)));
  CHECK_FALSE(voter.WantsAnswers(f.start));
  CHECK(voter.WantsAnswers(f.later));
  CHECK_FALSE(voter.WantsAnswers(f.later));
  CHECK(f.Ask(voter, f.later) == VoteRefusal::kAbstaining);

  CHECK_FALSE(f.Answer(voter, 1, f.later));
  CHECK(f.Answer(voter, 3, f.later));
  CHECK(voter.ledger().settled());
  CHECK(voter.ledger().floor() == Epoch{4});
  CHECK(f.Ask(voter, f.later, /*answers=*/true) == VoteRefusal::kPrimaryAnswers);
  CHECK(f.Ask(voter, f.later, false, /*confirmed=*/false) == VoteRefusal::kNotConfirmed);
  CHECK(f.Ask(voter, f.later) == VoteRefusal::kNone);

  FailoverCoordinator restarted(f.options, voter.ledger().state());
  restarted.OnView(*f.nodes.As(2), f.start);
  CHECK(f.Ask(restarted, f.start) == VoteRefusal::kAbstaining);
  CHECK(restarted.AbstainsFor(f.later) == std::nullopt);
  CHECK(f.Ask(restarted, f.later) == VoteRefusal::kOldEpoch);
}

TEST_CASE("a successor waits longer while the voter that it replaced may live") {
  Fixture f;
  const bool gone = GENERATE(true, false);
  FailoverCoordinator voter(f.options, std::nullopt);
  voter.OnPromoted(TestNode(9), gone);
  voter.OnView(*f.nodes.As(2), f.start);
  CHECK((voter.AbstainsFor(f.start) == SurelyOver(kLongestRound)) == gone);
}

TEST_CASE("a candidate of the first release needs a majority of the most voters that it is told") {
  Fixture f;
  const uint32_t voters = GENERATE(0U, 3U, 4U);
  FailoverCoordinator candidate(f.options, std::nullopt);
  candidate.OnOwnStatus({kFullCopy, false, absl::ZeroDuration(), 0}, f.start);
  REQUIRE(f.Takes<StartElection>(candidate));
  const FailoverAuthAck ack{.shard = TestShard(1), .epoch = Epoch{4}, .voters = voters};
  CHECK(candidate.OnAck(TestNode(2), ack, f.start));
  CHECK(candidate.OnAck(TestNode(3), ack, f.start));
  CHECK(f.Takes<Promote>(candidate) == (voters < 4));
}

TEST_CASE("a replica with old data stands only when it is asked or commanded to") {
  Fixture f;
  FailoverCoordinator candidate(f.options, std::nullopt);
  candidate.OnOwnStatus({kFullCopy, false, absl::Hours(1), 0}, f.start);
  CHECK(f.Takes<ReportIneligible>(candidate));
  SECTION("asked") { candidate.OnStandRequest(TestNode(1), f.start); }
  SECTION("commanded") { candidate.OnCommand(TestNode(1), /*agreed=*/false, f.later); }
  CHECK(f.Takes<StartElection>(candidate));
  CHECK(candidate.Advance(*f.nodes.As(8), Epoch{3}, f.start, f.rng, {}).empty());
}

TEST_CASE("a withdrawn vote ends its round") {
  VoteLedger ledger({}, 10);
  ledger.Grant(TestShard(1), Epoch{5}, TestNode(8), At(absl::Seconds(1)));
  ledger.Withdraw(TestShard(1), Epoch{5}, TestNode(8));
  CHECK_FALSE(ledger.RoundOpen(TestShard(1), At(absl::ZeroDuration())));
  ledger.SetSettled(true);
  CHECK(VoteLedger(ledger.state(), 10).settled());
}

TEST_CASE("a peer seems alive for a node timeout after it was heard") {
  const Fixture f;
  FailureDetector detector(f.options);
  detector.Track(TestNode(1), f.start);
  detector.OnHeard(TestNode(1), f.start);
  CHECK(detector.SeemsAlive(TestNode(1), f.start));
  CHECK_FALSE(detector.SeemsAlive(TestNode(1), f.start + f.options.node_timeout));
}

}  // namespace
}  // namespace clusterkit
