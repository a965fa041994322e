// The voter's side of FailoverCoordinator: one test for each reason to refuse.

#include "bare_node/gossip/vote_ledger.h"
#include "clusterkit/failover_coordinator.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;
// Voters 1, 2, 3; shard 1 has lost its primary 1 and has the replicas 8 and 9. We are voter 2.
struct Fixture {
  Options options = Options::Loopback();
  ViewBuilder nodes{3};
  VoterSets sets;
  FailoverCoordinator voter{options, sets, std::nullopt, At(absl::ZeroDuration())};
  absl::Duration t = absl::Seconds(10);

  Fixture() {
    nodes.Replica(8, 1).Replica(9, 1).Set(1, Health::kFail);
    sets.Follow(*nodes.As(2));
    voter.OnView(*nodes.As(2), Epoch{3}, At(t));
    for (uint8_t n : {1, 3}) Answer(voter, n, Epoch{3});
    REQUIRE_FALSE(voter.Abstaining());
  }
  // Another voter answers what we have just sent.
  bool Answer(FailoverCoordinator& coordinator, uint8_t n, Epoch epoch) {
    Header header;
    header.sender = TestNode(n);
    return coordinator.OnVoterAnswered(*nodes.As(2), header, Heartbeat(), At(t), epoch);
  }
  Header Candidate(uint8_t n, uint8_t shard = 1) {
    Header header;
    header.sender = TestNode(n);
    header.shard = TestShard(shard);
    header.role = Role::kReplica;
    header.primary = TestNode(1);
    header.progress = {Epoch{1}, 100, true};
    return header;
  }
  FailoverAuthRequest Request(uint64_t epoch) {
    FailoverAuthRequest request;
    request.epoch = Epoch{epoch};
    request.primary = TestNode(1);
    request.claim_epoch = Epoch{1};
    request.slots = ViewBuilder::SlotsOf(1);
    request.round = options.RoundLength();
    return request;
  }
  VoteRefusal Ask(uint8_t n, const FailoverAuthRequest& request, ShardServed serves = {}) {
    return voter.ConsiderVote(*nodes.As(2), Candidate(n), request, serves, At(t)).refusal;
  }
  VoteRefusal Ask(uint8_t n, uint64_t epoch) { return Ask(n, Request(epoch)); }
};

TEST_CASE("a voter grants a request for a failed primary's slots and remembers it") {
  Fixture f;
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
  CHECK(f.voter.ledger().LastEpoch(TestShard(1)) == Epoch{10});
  CHECK(f.voter.RoundOpen(TestShard(1), At(f.t)));
}

TEST_CASE("a voter votes once per shard and epoch") {
  Fixture f;
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
  CHECK(f.Ask(8, 10) == VoteRefusal::kOldEpoch);
  CHECK(f.Ask(9, 10) == VoteRefusal::kOldEpoch);
  CHECK(f.Ask(9, 9) == VoteRefusal::kOldEpoch);
}

TEST_CASE("the same epoch is free in another shard") {
  Fixture f;
  f.nodes.Replica(10, 3).Set(3, Health::kFail);
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
  FailoverAuthRequest request = f.Request(10);
  request.primary = TestNode(3);
  request.claim_epoch = Epoch{3};
  request.slots = ViewBuilder::SlotsOf(3);
  Header candidate = f.Candidate(10, 3);
  candidate.primary = TestNode(3);
  CHECK(f.voter.ConsiderVote(*f.nodes.As(2), candidate, request, {}, At(f.t)).refusal ==
        VoteRefusal::kNone);
}

TEST_CASE("another candidate must wait until the round of the first is surely over") {
  Fixture f;
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
  VoteDecision decision =
      f.voter.ConsiderVote(*f.nodes.As(2), f.Candidate(9), f.Request(11), {}, At(f.t));
  CHECK(decision.refusal == VoteRefusal::kRoundOpen);
  CHECK(decision.retry_after > f.options.RoundLength());
  f.t += decision.retry_after;
  CHECK(f.Ask(9, 11) == VoteRefusal::kNone);
}

TEST_CASE("the same candidate may be granted again, and a withdrawal frees the vote") {
  Fixture f;
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
  CHECK(f.Ask(8, 11) == VoteRefusal::kNone);
  f.voter.OnWithdraw(TestNode(8), {TestShard(1), Epoch{10}});
  CHECK(f.Ask(9, 12) == VoteRefusal::kRoundOpen);
  f.voter.OnWithdraw(TestNode(8), {TestShard(1), Epoch{11}});
  CHECK(f.Ask(9, 12) == VoteRefusal::kNone);
}

TEST_CASE("being below the voter's current epoch is no reason to refuse") {
  Fixture f;  // The voter's current epoch is no input at all: only ledger, floor and owners count.
  CHECK(f.Ask(8, 4) == VoteRefusal::kNone);
}

TEST_CASE("a primary that has not failed here, or that answers, is not replaced") {
  Fixture f;
  CHECK(f.Ask(8, f.Request(10), {Milliseconds(1), {}}) == VoteRefusal::kPrimaryAnswers);
  f.nodes.Set(1, Health::kPfail);
  CHECK(f.Ask(8, 10) == VoteRefusal::kPrimaryNotFailed);
  FailoverAuthRequest request = f.Request(10);
  request.primary_consents = true;
  SECTION("unless it consents") {
    CHECK(f.Ask(8, request, {Milliseconds(1), {}}) == VoteRefusal::kNone);
  }
  SECTION("nor with its consent, while another primary of the shard may serve") {
    CHECK(f.Ask(8, request, {{}, Milliseconds(1)}) == VoteRefusal::kPrimaryAnswers);
  }
  SECTION("nor with the consent that it gave before it was replaced") {
    f.nodes[1].role = Role::kReplica;
    CHECK(f.Ask(8, request) == VoteRefusal::kPrimaryNotFailed);
  }
}

TEST_CASE("a claim that is older than what the voter knows is refused, naming the newer owner") {
  Fixture f;
  f.nodes[3].config_epoch = Epoch{7};
  FailoverAuthRequest request = f.Request(10);
  request.slots.Add(ViewBuilder::SlotsOf(3));
  VoteDecision decision =
      f.voter.ConsiderVote(*f.nodes.As(2), f.Candidate(8), request, {}, At(f.t));
  CHECK(decision.refusal == VoteRefusal::kStaleClaim);
  CHECK(decision.newer_owner == TestNode(3));
}

TEST_CASE("slots that their owner does not claim any more stand in no candidate's way") {
  Fixture f;
  f.nodes[3].config_epoch = Epoch{7};
  f.nodes.slots().Disclaim(ViewBuilder::SlotsOf(3));
  FailoverAuthRequest request = f.Request(10);
  request.slots.Add(ViewBuilder::SlotsOf(3));
  CHECK(f.Ask(8, request) == VoteRefusal::kNone);
}

TEST_CASE("a candidate replaces the primary that it follows, as the voter knows it") {
  Fixture f;
  VoteRefusal expected = VoteRefusal::kNone;
  SECTION("not another one") {
    f.nodes[8].primary = TestNode(3);
    expected = VoteRefusal::kUnknownCandidate;
  }
  SECTION("also one that died before the voter heard of its shard") {
    f.nodes[1].shard = ShardId();
  }
  CHECK(f.Ask(8, 10) == expected);
}

TEST_CASE("the epoch must exceed the config epoch of every owner of the claimed slots") {
  Fixture f;
  f.nodes[1].config_epoch = Epoch{10};
  FailoverAuthRequest request = f.Request(10);
  request.claim_epoch = Epoch{10};
  CHECK(f.Ask(8, request) == VoteRefusal::kOldEpoch);
  request.epoch = Epoch{11};
  CHECK(f.Ask(8, request) == VoteRefusal::kNone);
}

TEST_CASE("strangers, other shards' replicas and never-synced ones get no vote") {
  Fixture f;
  f.nodes.Replica(10, 3);
  CHECK(f.Ask(77, 10) == VoteRefusal::kUnknownCandidate);
  CHECK(f.Ask(10, 10) == VoteRefusal::kUnknownCandidate);
  Header empty = f.Candidate(8);
  empty.progress.synced = false;
  CHECK(f.voter.ConsiderVote(*f.nodes.As(2), empty, f.Request(10), {}, At(f.t)).refusal ==
        VoteRefusal::kNeverSynced);
}

TEST_CASE("only voters vote, and only in rounds of lawful length") {
  Fixture f;
  CHECK(f.voter.ConsiderVote(*f.nodes.As(9), f.Candidate(8), f.Request(10), {}, At(f.t)).refusal ==
        VoteRefusal::kNotVoter);
  FailoverAuthRequest request = f.Request(10);
  request.round = kLongestRound + Milliseconds(1);
  CHECK(f.Ask(8, request) == VoteRefusal::kRoundTooLong);
}

TEST_CASE("a fresher sibling is not awaited for ever when a living primary asks for a successor") {
  Fixture f;
  f.nodes.Set(1, Health::kOnline);
  f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, true}, TestNode(1));
  FailoverAuthRequest request = f.Request(10);
  request.primary_consents = true;
  CHECK(f.Ask(8, request) == VoteRefusal::kFresherSibling);
  f.t += f.options.RankUnit() * 4 + f.options.RoundLength() + Milliseconds(1);
  f.voter.OnView(*f.nodes.As(2), Epoch{3}, At(f.t));
  CHECK(f.Ask(8, request) == VoteRefusal::kNone);
}

TEST_CASE("a fresher sibling is preferred for four rank units and one round, not for ever") {
  Fixture f;
  f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, true}, TestNode(1));
  CHECK(f.Ask(8, 10) == VoteRefusal::kFresherSibling);
  f.t += f.options.RankUnit() * 4 + f.options.RoundLength();
  CHECK(f.Ask(8, 10) == VoteRefusal::kFresherSibling);
  f.t += Milliseconds(1);
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
}

TEST_CASE("a sibling counts as fresher only while it could stand and its progress is final") {
  Fixture f;
  auto fresher = [&] { f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, true}, TestNode(1)); };
  SECTION("not final") { f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, true}, std::nullopt); }
  SECTION("final, but under another primary") {
    f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, true}, TestNode(3));
  }
  SECTION("never synced") { f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, false}, TestNode(1)); }
  SECTION("itself failing") {
    fresher();
    f.nodes.Set(9, Health::kPfail);
  }
  SECTION("not allowed to stand") {
    fresher();
    f.nodes[9].no_failover = true;
  }
  SECTION("taken back by later progress") {
    fresher();
    f.voter.OnProgress(TestNode(9), {Epoch{1}, 102, true}, std::nullopt);
  }
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
}

TEST_CASE("an older statement on another link does not take a final word back") {
  Fixture f;
  f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, true}, TestNode(1));
  f.voter.OnProgress(TestNode(9), {Epoch{1}, 90, true}, std::nullopt);
  CHECK(f.Ask(8, 10) == VoteRefusal::kFresherSibling);
}

TEST_CASE("patience with a fresher sibling begins anew with each failure") {
  Fixture f;
  auto fresher = [&] { f.voter.OnProgress(TestNode(9), {Epoch{1}, 101, true}, TestNode(1)); };
  fresher();
  CHECK(f.Ask(8, 10) == VoteRefusal::kFresherSibling);
  f.nodes.Set(1, Health::kOnline);
  f.voter.OnView(*f.nodes.As(2), Epoch{10}, At(f.t));
  f.nodes.Set(1, Health::kFail);
  f.t += absl::Hours(1);
  CHECK(f.Ask(8, 11) == VoteRefusal::kFresherSibling);
}

TEST_CASE("a later history beats a greater offset") {
  Fixture f;
  f.voter.OnProgress(TestNode(9), {Epoch{2}, 5, true}, TestNode(1));
  CHECK(f.Ask(8, 10) == VoteRefusal::kFresherSibling);
}

TEST_CASE("a voter knows whose round is over because it was won") {
  Fixture f;
  CHECK(f.Ask(8, 10) == VoteRefusal::kNone);
  f.nodes[8].role = Role::kPrimary;
  f.nodes[8].config_epoch = Epoch{9};  // Of something else.
  f.voter.OnView(*f.nodes.As(2), Epoch{10}, At(f.t));
  CHECK(f.voter.RoundOpen(TestShard(1), At(f.t)));
  f.nodes[8].config_epoch = Epoch{10};
  f.voter.OnView(*f.nodes.As(2), Epoch{10}, At(f.t));
  CHECK_FALSE(f.voter.RoundOpen(TestShard(1), At(f.t)));
}

TEST_CASE("a voter that restarts with its ledger votes at once, but for rounds that may be open") {
  Fixture f;
  VoteLedgerState ledger;
  ledger.floor = Epoch{2};
  ledger.voter.admitted = true;
  ledger.votes = {{TestShard(1), Epoch{10}, TestNode(8)}};
  FailoverCoordinator restarted(f.options, f.sets, ledger, At(absl::ZeroDuration()));
  const auto view = f.nodes.As(2);
  restarted.OnView(*view, Epoch{10}, At(absl::ZeroDuration()));
  const auto ask = [&](uint8_t candidate, uint64_t epoch, absl::Duration t) {
    return restarted.ConsiderVote(*view, f.Candidate(candidate), f.Request(epoch), {}, At(t))
        .refusal;
  };
  CHECK(ask(8, 10, Milliseconds(1)) == VoteRefusal::kOldEpoch);
  CHECK(ask(9, 11, kLongestRound) == VoteRefusal::kRoundOpen);
  CHECK(ask(8, 11, Milliseconds(1)) == VoteRefusal::kNone);
  CHECK(ask(9, 12, absl::Seconds(3)) == VoteRefusal::kNone);
}

TEST_CASE("a new voter refuses everybody until it is admitted, and then every older epoch") {
  Fixture f;
  FailoverCoordinator fresh(f.options, f.sets, std::nullopt, At(absl::ZeroDuration()));
  const auto ask = [&](uint64_t epoch) {
    return fresh.ConsiderVote(*f.nodes.As(2), f.Candidate(8), f.Request(epoch), {}, At(f.t))
        .refusal;
  };
  CHECK_FALSE(fresh.OnView(*f.nodes.As(2), Epoch{3}, At(f.t)));
  CHECK(ask(30) == VoteRefusal::kAbstaining);
  CHECK_FALSE(fresh.state().voter.admitted);
  CHECK_FALSE(f.Answer(fresh, 3, Epoch{20}));
  CHECK(f.Answer(fresh, 1, Epoch{20}));
  CHECK(fresh.state().voter.admitted);
  CHECK(ask(20) == VoteRefusal::kOldEpoch);
  CHECK(ask(21) == VoteRefusal::kNone);
}

}  // namespace
}  // namespace clusterkit
