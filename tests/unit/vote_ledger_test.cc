#include "clusterkit/vote_ledger.h"

#include "clusterkit/options.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

constexpr absl::Duration kRound = absl::Milliseconds(250);

TEST_CASE("a ledger remembers the last epoch of each shard and not of others") {
  VoteLedger ledger({}, 10);
  ledger.Grant(TestShard(1), Epoch{5}, TestNode(7), At(kRound));
  CHECK(ledger.LastEpoch(TestShard(1)) == Epoch{5});
  CHECK(ledger.LastEpoch(TestShard(2)) == Epoch{0});
  CHECK(ledger.LastVoteEpoch() == Epoch{5});
}

TEST_CASE("a vote blocks other candidates until its round is over, but not the same one") {
  VoteLedger ledger({}, 10);
  ledger.Grant(TestShard(1), Epoch{5}, TestNode(7), At(kRound));
  CHECK(ledger.BlockedFor(TestShard(1), TestNode(8), At(kRound / 2)) == kRound / 2);
  CHECK_FALSE(ledger.BlockedFor(TestShard(1), TestNode(7), At(kRound / 2)));
  CHECK_FALSE(ledger.BlockedFor(TestShard(2), TestNode(8), At(kRound / 2)));
  CHECK_FALSE(ledger.BlockedFor(TestShard(1), TestNode(8), At(kRound)));
}

TEST_CASE("a withdrawal ends the round of that candidate and epoch only") {
  VoteLedger ledger({}, 10);
  ledger.Grant(TestShard(1), Epoch{5}, TestNode(7), At(kRound));
  ledger.EndRound(TestShard(1), Epoch{4}, TestNode(7));
  ledger.EndRound(TestShard(1), Epoch{5}, TestNode(8));
  CHECK(ledger.RoundOpen(TestShard(1), At(absl::ZeroDuration())));
  ledger.EndRound(TestShard(1), Epoch{5}, TestNode(7));
  CHECK_FALSE(ledger.RoundOpen(TestShard(1), At(absl::ZeroDuration())));
  CHECK(ledger.LastEpoch(TestShard(1)) == Epoch{5});
}

TEST_CASE("what a full ledger forgets stays promised through its floor") {
  VoteLedger ledger({}, 2);
  ledger.Grant(TestShard(1), Epoch{3}, TestNode(7), At(kRound));
  ledger.Grant(TestShard(2), Epoch{9}, TestNode(7), At(kRound * 2));
  ledger.Grant(TestShard(3), Epoch{10}, TestNode(7), At(kRound * 3));
  CHECK(ledger.state().votes.size() == 2);
  CHECK(ledger.LastEpoch(TestShard(1)) == Epoch{3});
  CHECK(ledger.LastEpoch(TestShard(4)) == Epoch{3});
}

TEST_CASE("a ledger names the votes that may still be counted") {
  VoteLedger ledger({}, 10);
  CHECK(ledger.OpenRounds(At(absl::ZeroDuration())).empty());
  ledger.Grant(TestShard(1), Epoch{5}, TestNode(7), At(kRound));
  ledger.Grant(TestShard(2), Epoch{6}, TestNode(8), At(kRound * 2));
  CHECK(ledger.OpenRounds(At(kRound)) ==
        std::vector<VoteRecord>{{TestShard(2), Epoch{6}, TestNode(8)}});
  ledger.EndRound(TestShard(2), Epoch{6}, TestNode(8));
  CHECK(ledger.OpenRounds(At(kRound)).empty());
}

TEST_CASE("a ledger restored from its state keeps every promise, and takes each round for open") {
  VoteLedger before({}, 10);
  before.RaiseFloor(Epoch{2});
  before.Grant(TestShard(1), Epoch{5}, TestNode(7), At(kRound));
  VoteLedger after(before.state(), 10, At(kLongestRound));
  CHECK(after.state() == before.state());
  CHECK(after.LastEpoch(TestShard(1)) == Epoch{5});
  CHECK(after.LastEpoch(TestShard(2)) == Epoch{2});
  CHECK(after.RoundOpen(TestShard(1), At(kRound)));
  CHECK_FALSE(after.RoundOpen(TestShard(1), At(kLongestRound)));
}

TEST_CASE("a voter that voted in a later election counts no successor from an earlier one") {
  VoteLedger ledger({}, 10);
  const auto counts = [&](uint8_t leader, uint64_t term) {
    ledger.Doubt(TestShard(1), TestNode(leader), Epoch{term});
    return ledger.Counts(TestShard(1), TestNode(leader), Epoch{term});
  };
  CHECK(counts(8, 1));  // It gave no vote.
  ledger.Grant(TestShard(1), Epoch{5}, TestNode(7), At(kRound));
  CHECK_FALSE(counts(8, 4));
  CHECK(counts(8, 5));
  CHECK(counts(7, 4));  // An operator had it take over.
  ledger.Grant(TestShard(1), Epoch{9}, TestNode(9), At(kRound * 2));
  CHECK_FALSE(counts(8, 8));
  SECTION("unless that candidate gave up, and then by the vote before") {
    ledger.OnLost(TestShard(1), Epoch{9}, TestNode(9));
    CHECK(counts(8, 5));
    CHECK_FALSE(counts(8, 4));
  }
  SECTION("until the successor wins again, and then for good") {
    const uint64_t term = GENERATE(8, 10);
    ledger.EndDoubt(TestShard(1), TestNode(8), Epoch{term});
    ledger.Grant(TestShard(1), Epoch{11}, TestNode(9), At(kRound * 3));
    CHECK(ledger.Counts(TestShard(1), TestNode(8), Epoch{term}) == (term == 10));
  }
  SECTION("or was forgotten") {
    ledger.OnForgotten(TestNode(9));
    CHECK(counts(8, 5));
  }
  SECTION("or answers later that it has won nothing") {
    ledger.OnCandidateSpoke(TestShard(1), TestNode(9), Epoch{5}, At(kRound));
    CHECK_FALSE(counts(8, 5));
    ledger.OnCandidateSpoke(TestShard(1), TestNode(9), Epoch{9}, At(kRound * 3));
    CHECK_FALSE(counts(8, 5));
    ledger.OnCandidateSpoke(TestShard(1), TestNode(9), Epoch{5}, At(kRound * 3));
    CHECK(counts(8, 5));
  }
  SECTION("also after a restart") {
    VoteLedger restarted(ledger.state(), 10);
    CHECK_FALSE(restarted.Counts(TestShard(1), TestNode(8), Epoch{8}));
    restarted.OnLost(TestShard(1), Epoch{9}, TestNode(9));
    CHECK(restarted.Counts(TestShard(1), TestNode(8), Epoch{5}));
  }
  SECTION("a shard without terms is left alone") { CHECK(counts(8, 0)); }
}

// --- Sets of copies
// --------------------------------------------------------------------------------

CopySet Set(uint64_t term, uint64_t version, std::vector<CopyId> members = {{TestNode(7), 1}}) {
  return {Epoch{term}, version, std::move(members)};
}

TEST_CASE("a voter accepts later sets only, and the same one again") {
  VoteLedger ledger({}, 10);
  const auto accept = [&](const CopySet& set) {
    return ledger.Accept(TestShard(1), TestNode(7), set).refusal;
  };
  CHECK(accept(Set(5, 2)) == CopiesRefusal::kNone);
  CHECK(accept(Set(5, 2)) == CopiesRefusal::kNone);
  CHECK(accept(Set(5, 1)) == CopiesRefusal::kHoldsLater);
  CHECK(accept(Set(5, 3)) == CopiesRefusal::kNone);
  CHECK(accept(Set(6, 1)) == CopiesRefusal::kNone);
  CHECK(ledger.CopiesOf(TestShard(1)) == Set(6, 1));
}

TEST_CASE("a vote in a later election ends the sets of the primary before, and a set is a vote") {
  VoteLedger ledger({}, 10);
  ledger.Accept(TestShard(1), TestNode(7), Set(5, 1));
  CHECK(ledger.LastEpoch(TestShard(1)) == Epoch{5});
  ledger.Grant(TestShard(1), Epoch{6}, TestNode(8), At(kRound));
  for (const uint64_t version : {1, 2}) {
    CHECK(ledger.Accept(TestShard(1), TestNode(7), Set(5, version)).refusal ==
          CopiesRefusal::kVotedLater);
  }
  CHECK(ledger.CopiesOf(TestShard(1)) == Set(5, 1));
  const VoteLedger restarted(ledger.state(), 10);
  CHECK(restarted.CopiesOf(TestShard(1)) == Set(5, 1));
}

TEST_CASE("a ledger never drops a set for want of room, and takes no more than it can hold") {
  VoteLedger ledger({}, 2);
  ledger.Accept(TestShard(1), TestNode(7), Set(1, 1));
  ledger.Accept(TestShard(2), TestNode(7), Set(1, 1));
  for (uint8_t n = 3; n < 9; ++n) ledger.Grant(TestShard(n), Epoch{n}, TestNode(7), At(kRound * n));
  CHECK(ledger.CopiesOf(TestShard(1)) == Set(1, 1));
  CHECK(ledger.CopiesOf(TestShard(2)) == Set(1, 1));
  CHECK(ledger.state().votes.size() == 4);
  CHECK(ledger.Accept(TestShard(9), TestNode(7), Set(99, 1)).refusal == CopiesRefusal::kNoRoom);
}

TEST_CASE("a ledger learns no more from others than it can hold") {
  VoteLedger ledger({}, 2);
  const CopySet set = GENERATE(Set(1, 1), CopySet());
  for (uint8_t n = 1; n <= 9; ++n) ledger.Learn({TestShard(n), Epoch{1}, TestNode(7), set});
  CHECK(ledger.state().votes.size() <= 2);
}

TEST_CASE("what others hold is learned if it is later, in pages") {
  VoteLedger teller({}, 10), learner({}, 10);
  for (uint8_t n = 1; n <= 5; ++n) teller.Accept(TestShard(n), TestNode(7), Set(n, 2));
  teller.Grant(TestShard(6), Epoch{9}, TestNode(7), At(kRound));  // Has no set.
  learner.Accept(TestShard(1), TestNode(8), Set(1, 3));
  const std::vector<VoteRecord> first = teller.CopiesAfter(std::nullopt, 3);
  const std::vector<VoteRecord> second = teller.CopiesAfter(first.back().shard, 3);
  REQUIRE(first.size() + second.size() == 5);
  for (const auto* page : {&first, &second}) {
    for (const VoteRecord& record : *page) learner.Learn(record);
  }
  CHECK(learner.CopiesOf(TestShard(1)) == Set(1, 3));
  CHECK(learner.CopiesOf(TestShard(5)) == Set(5, 2));
  CHECK(learner.VotedIn(TestShard(5)) == Epoch{5});
}

}  // namespace
}  // namespace clusterkit
