// Which copy is elected in a shard with safe writes, and who may decide that.

#include <initializer_list>
#include <set>
#include <utility>
#include <vector>

#include "clusterkit/failover_coordinator.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;

// The primary 1 holds the copy 10, its replicas 8 and 9 hold 80 and 90.
CopySet Set(uint64_t version, std::initializer_list<uint8_t> nodes) {
  CopySet set{Epoch{5}, version, {}};
  for (const uint8_t n : nodes) set.members.push_back({TestNode(n), n * 10u});
  return set;
}
const CopySet kWithUs = Set(1, {1, 8}), kWithoutUs = Set(2, {1, 9});

template <typename Step>
const Step* Find(const std::vector<ElectionStep>& steps) {
  for (const ElectionStep& step : steps) {
    if (const Step* found = std::get_if<Step>(&step)) return found;
  }
  return nullptr;
}

// A voter that was admitted long ago, and holds this set for the shard 1.
VoteLedgerState Holding(const CopySet& set) {
  VoteLedgerState ledger;
  ledger.voter.admitted = true;
  ledger.votes = {{TestShard(1), set.term, TestNode(1), set}};
  return ledger;
}

// Voters 1, 2, 3; the primary 1 has failed. We are its replica 8, and nobody knows how old our data
// is.
struct Fixture {
  Options options = Options::Loopback();
  ViewBuilder nodes{3};
  VoterSets voters;
  Rng rng{1};
  Epoch current{5};
  absl::Duration t = absl::Seconds(10);
  FailoverCoordinator self;

  explicit Fixture(std::optional<VoteLedgerState> ledger = std::nullopt)
      : self(options, voters, std::move(ledger), At({})) {
    options.safe_writes = true;
    nodes.Replica(8, 1).Set(1, Health::kFail);
    nodes[8].term = Epoch{5};
    voters.Follow(*nodes.As(8));
    self.OnOwnCopy(80);
    self.OnOwnProgress({Epoch{1}, 100, true}, Instant::InfinitePast());
  }
  std::vector<ElectionStep> Advance() { return self.Advance(*nodes.As(8), current, At(t), rng); }
  // What comes of an election in which these voters vote, each with the set that it holds.
  std::vector<ElectionStep> Stand(std::initializer_list<std::pair<uint8_t, CopySet>> votes) {
    const auto steps = Advance();
    const auto* start = Find<StartElection>(steps);
    REQUIRE(start != nullptr);
    for (const auto& [voter, set] : votes) {
      self.OnAck(TestNode(voter), 0, {TestShard(1), start->request.epoch, set}, At(t));
    }
    return Advance();
  }
  bool WinsWith(std::initializer_list<std::pair<uint8_t, CopySet>> votes) {
    return Find<Promote>(Stand(votes)) != nullptr;
  }
};

TEST_CASE("a winner remembers the set that its voters told") {
  Fixture f;
  REQUIRE(f.WinsWith({{2, kWithUs}, {3, kWithUs}}));
  CHECK(f.self.ledger().CopiesOf(TestShard(1)) == kWithUs);
}

TEST_CASE("a copy wins that is in the greatest set of a majority of its voters, however old") {
  Fixture f;
  SECTION("all name it") { CHECK(f.WinsWith({{2, kWithUs}, {3, kWithUs}})); }
  SECTION("none does") { CHECK_FALSE(f.WinsWith({{2, kWithoutUs}, {3, kWithoutUs}})); }
  SECTION("the later set does not") { CHECK_FALSE(f.WinsWith({{2, kWithUs}, {3, kWithoutUs}})); }
  SECTION("the later set does not, but the others are a majority") {
    CHECK(f.WinsWith({{1, kWithUs}, {2, kWithUs}, {3, kWithoutUs}}));
  }
  SECTION("they name the data that was lost here") {
    f.self.OnOwnCopy(81);
    CHECK_FALSE(f.WinsWith({{2, kWithUs}, {3, kWithUs}}));
  }
}

TEST_CASE("votes from before a loss of voters are no majority of those that remain") {
  Fixture f;
  f.nodes = ViewBuilder(4);
  f.nodes.Replica(8, 1).Set(1, Health::kFail);
  f.voters.Follow(*f.nodes.As(8));
  f.self.OnOwnProgress({Epoch{1}, 100, true}, At(f.t));
  const auto steps = f.Advance();
  REQUIRE(Find<StartElection>(steps) != nullptr);
  const Epoch epoch = Find<StartElection>(steps)->request.epoch;
  for (const uint8_t n : {2, 3}) {
    f.self.OnAck(TestNode(n), f.voters.own(), {TestShard(1), epoch}, At(f.t));
  }
  f.nodes.Remove(4);
  f.voters.Follow(*f.nodes.As(8));
  for (const uint8_t n : {2, 3}) f.self.OnCounts(TestNode(n), f.voters.own());
  CHECK(Find<Promote>(f.Advance()) == nullptr);
}

TEST_CASE("where the voters hold no set, the age of the data matters") {
  Fixture f;
  const bool young = GENERATE(false, true);
  if (young) f.self.OnOwnProgress({Epoch{1}, 100, true}, At(f.t));
  CHECK(f.WinsWith({{2, {}}, {3, {}}}) == young);
}

TEST_CASE("an operator can have a copy elected that is in no set") {
  Fixture f;
  const bool anyway = GENERATE(false, true);
  f.self.OnCommand(TestNode(1), /*agreed=*/false, anyway, At(f.t + absl::Seconds(5)));
  const auto steps = f.Stand({{2, kWithoutUs}, {3, kWithoutUs}});
  REQUIRE((Find<Promote>(steps) != nullptr) == anyway);
  if (anyway) CHECK(Find<Promote>(steps)->before.tainted);
}

TEST_CASE("a candidate that lacks safe writes leaves others the time to stand") {
  Fixture f;
  const auto steps = f.Stand({{2, kWithoutUs}, {3, kWithoutUs}});
  REQUIRE(Find<WithdrawElection>(steps) != nullptr);
  CHECK(Find<WithdrawElection>(steps)->how == ElectionEnded::How::kNotInSync);
  CHECK(f.self.NextDeadline() >= At(f.t + f.options.RoundLength() * 2));
}

TEST_CASE("a replica that took over by command has nothing to wait for after a lost election") {
  Fixture f;
  f.Stand({{2, kWithoutUs}, {3, kWithoutUs}});
  f.nodes[8].role = Role::kPrimary;
  f.nodes[8].primary.reset();
  f.t += absl::Hours(1);
  f.Advance();
  CHECK(f.self.NextDeadline() == Instant::InfiniteFuture());
}

TEST_CASE("a candidate that is a voter looks at the set that it holds itself") {
  const CopySet held = GENERATE(kWithUs, kWithoutUs);
  Fixture f(Holding(held));
  f.nodes[8].voting = Voting::kAlways;
  f.voters.Follow(*f.nodes.As(8));
  f.self.OnView(*f.nodes.As(8), f.current, At(f.t));
  CHECK(f.WinsWith({{2, kWithUs}, {3, kWithUs}}) == (held == kWithUs));
}

TEST_CASE("primaries that stand for their own places at once ask for different epochs") {
  Fixture f;
  std::set<uint64_t> epochs;
  for (const uint8_t n : {1, 2, 3}) {
    FailoverCoordinator primary(f.options, f.voters, std::nullopt, At({}));
    const auto stand = [&] {
      return primary.StandForOwnPlace(*f.nodes.As(n), /*anyway=*/false, f.current, {}, At(f.t));
    };
    CHECK(stand().empty());  // Without a complete copy it has nothing to stand with.
    primary.OnOwnProgress({Epoch{1}, 100, true}, At(f.t));
    const auto steps = stand();
    REQUIRE(Find<StartElection>(steps) != nullptr);
    epochs.insert(Find<StartElection>(steps)->request.epoch.value);
  }
  CHECK(epochs.size() == 3);
}

// --- Voters --------------------------------------------------------------------------------------

// We are the voter 2, and are asked to vote for the replica 8, or to accept a set of the primary 3.
struct Voter2 : Fixture {
  explicit Voter2(std::optional<VoteLedgerState> ledger = Holding(kWithUs))
      : Fixture(std::move(ledger)) {
    Look();
  }
  void Look() {
    voters.Follow(*nodes.As(2));
    self.OnView(*nodes.As(2), current, At(t));
  }
  VoteRefusal AskForVote() {
    Header candidate;
    candidate.sender = TestNode(8);
    candidate.shard = TestShard(1);
    candidate.progress = {Epoch{1}, 100, true};
    FailoverAuthRequest request;
    request.epoch = Epoch{10};
    request.primary = TestNode(1);
    request.claim_epoch = Epoch{1};
    request.round = options.RoundLength();
    return self.ConsiderVote(*nodes.As(2), candidate, request, {}, At(t)).refusal;
  }
  CopiesRefusal Propose(uint8_t to = 2) {
    const CopySet set{Epoch{6}, 1, {{TestNode(3), 30}}};
    return self.ConsiderCopies(*nodes.As(to), TestShard(3), TestNode(3), set).refusal;
  }
  // The voter 1 answers what was sent just now.
  void Answer(Heartbeat pong = {}) {
    Header header;
    header.sender = TestNode(1);
    self.OnVoterAnswered(*nodes.As(2), header, pong, At(t), current);
  }
};

TEST_CASE("a voter that was admitted accepts sets, others do not") {
  CHECK(Voter2().Propose() == CopiesRefusal::kNone);
  CHECK(Voter2().Propose(/*to=*/8) == CopiesRefusal::kNotVoter);
  CHECK(Voter2(std::nullopt).Propose() == CopiesRefusal::kAbstaining);
}

TEST_CASE("after a loss of voters a voter decides nothing until it has heard of all sets") {
  Voter2 f;
  f.nodes.Remove(3);
  f.Look();
  CHECK(f.self.state().voter.lost.to_hear == 2);  // So a restart changes nothing.
  const auto abstains = [&f] {
    CHECK((f.AskForVote() == VoteRefusal::kAbstaining) == f.self.MustHearVoters());
    return f.self.MustHearVoters() && f.Propose() == CopiesRefusal::kAbstaining;
  };
  CHECK(abstains());
  Heartbeat pong;
  pong.copies = {{TestShard(1), Epoch{5}, TestNode(1), kWithoutUs}};
  pong.more_copies = true;
  f.Answer(pong);
  CHECK(abstains());
  CHECK(f.self.HeardUpTo(TestNode(1)) == TestShard(1));
  f.Answer();
  CHECK_FALSE(abstains());
  CHECK(f.self.ledger().CopiesOf(TestShard(1)) == kWithoutUs);
}

TEST_CASE("a voter that has told a part of its sets is not asked on when nobody needs the rest") {
  Voter2 f;
  f.nodes.Remove(3);
  f.Look();
  Heartbeat pong;
  pong.copies = {{TestShard(1), Epoch{5}, TestNode(1), kWithoutUs}};
  pong.more_copies = true;
  f.Answer(pong);
  REQUIRE(f.self.HeardUpTo(TestNode(1)));
  REQUIRE(f.self.GiveUpLearning());
  f.Answer();
  CHECK_FALSE(f.self.HeardUpTo(TestNode(1)));
}

TEST_CASE("a voter that went on without knowing the sets says so with its votes") {
  Voter2 f(std::nullopt);
  CHECK_FALSE(f.self.CopiesToTell(TestShard(1)).tainted);
  REQUIRE(f.self.GiveUpLearning());
  CHECK(f.self.CopiesToTell(TestShard(1)).tainted);
}

TEST_CASE("a voter that goes on by an operator's word marks the sets that reach it later, too") {
  Voter2 f(std::nullopt);
  REQUIRE(f.self.GiveUpLearning());
  Heartbeat pong;
  pong.copies = {{TestShard(1), Epoch{5}, TestNode(1), kWithUs}};
  f.Answer(pong);
  CHECK(f.self.CopiesToTell(TestShard(1)).tainted);

  VoteLedger ledger = f.self.ledger();
  REQUIRE(ledger.Accept(TestShard(1), TestNode(1), kWithoutUs).changed);
  CHECK(ledger.CopiesOf(TestShard(1)).tainted);
}

TEST_CASE("a candidate that has to hear of sets has no vote for itself") {
  VoteLedgerState ledger = Holding(kWithUs);
  ledger.voter.lost.to_hear = 2;
  Fixture f(ledger);
  f.nodes[8].voting = Voting::kAlways;
  f.voters.Follow(*f.nodes.As(8));
  f.self.OnView(*f.nodes.As(8), f.current, At(f.t));
  const auto steps = f.Advance();
  REQUIRE(Find<StartElection>(steps) != nullptr);
  CHECK(Find<StartElection>(steps)->own_vote == VoteRefusal::kAbstaining);
}

}  // namespace
}  // namespace clusterkit
