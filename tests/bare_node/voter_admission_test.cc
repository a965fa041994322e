// When a new voter may use its vote: one test for each condition.

#include "bare_node/gossip/voter_admission.h"

#include "support/catch.h"
#include "support/new_voter.h"

namespace clusterkit {
namespace {

TEST_CASE("a new voter is admitted when a majority besides itself has answered it") {
  NewVoter f(5);
  CHECK_FALSE(f.Look());
  CHECK(f.admission.Abstains());
  CHECK_FALSE(f.Answer(1));
  CHECK_FALSE(f.Answer(1));
  CHECK_FALSE(f.Answer(3));
  CHECK(f.Answer(4) == NewVoter::kCurrent);
  CHECK_FALSE(f.admission.Abstains());
  CHECK(f.admission.memory().admitted);
}

TEST_CASE("the only voter has nobody to wait for") {
  NewVoter f(2);
  f.nodes.slots().MoveAll(TestNode(1), TestNode(2));
  CHECK(f.Look() == NewVoter::kCurrent);
  CHECK_FALSE(f.admission.Abstains());
}

TEST_CASE("an answer does not help a new voter") {
  NewVoter f;
  REQUIRE_FALSE(f.Look(absl::Seconds(1)));
  f.Answer(NewVoter::Settled(1), true, absl::Seconds(1));
  Header last = NewVoter::Settled(3);
  bool confirms = true;
  absl::Duration sent = absl::Seconds(1);
  SECTION("while a vote of the sender may still be counted") { last.vote_open = true; }
  SECTION("of a sender that counts other voters") { last.voters_digest = 77; }
  SECTION("that does not support its lease") { confirms = false; }
  SECTION("to what was sent before it was a voter") { sent = absl::ZeroDuration(); }
  SECTION("of a node that is no voter") { last.sender = TestNode(9); }
  CHECK_FALSE(f.Answer(last, confirms, sent));
  CHECK(f.Answer(NewVoter::Settled(3), true, absl::Seconds(1)));
}

TEST_CASE("answers help a new voter while it counts the voters that it counted then") {
  NewVoter f;
  f.Look();
  f.Answer(1);
  NodeView& witness = f.nodes[4];
  witness.id = TestNode(4);
  witness.voting = Voting::kWitness;
  f.Look();
  CHECK_FALSE(f.Answer(3));
  CHECK_FALSE(f.Answer(4));
  CHECK(f.Answer(1));
}

TEST_CASE("voters that have to hear others tell nothing, unless nobody else is there") {
  NewVoter f(5);
  f.Look();
  Header fresh = NewVoter::Settled(3);
  const bool confirms = false;
  fresh.abstaining = true;
  CHECK_FALSE(f.Answer(fresh, confirms));
  fresh.sender = TestNode(4);
  CHECK_FALSE(f.Answer(fresh, confirms));
  CHECK_FALSE(f.Answer(5));
  SECTION("a majority of others") {
    CHECK_FALSE(f.Answer(4));
    CHECK(f.Answer(1));
  }
  SECTION("everybody") {
    fresh.sender = TestNode(1);
    CHECK(f.Answer(fresh, confirms));
  }
}

TEST_CASE("with a voter missing, the one that was replaced may tell in its place") {
  NewVoter f;
  f.AddPredecessor();
  const bool was_admitted = GENERATE(true, false);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, was_admitted});
  f.Look();
  CHECK_FALSE(f.Answer(1));
  CHECK_FALSE(f.Look(absl::Hours(1)));
  f.nodes.Replica(9, 2);  // It says that it follows us.
  CHECK_FALSE(f.Look(absl::Hours(1)));
  Header former = NewVoter::Settled(9);
  former.voters_digest = 77;  // It knows of another new voter.
  CHECK_FALSE(f.Answer(former));
  CHECK(f.Answer(9).has_value() == was_admitted);
}

TEST_CASE("the voter that was replaced is none of the others that must all have told") {
  NewVoter f;
  f.nodes.Replica(9, 2);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/true});
  f.Look();
  CHECK_FALSE(f.Answer(9));
  Header fresh = NewVoter::Settled(3);
  fresh.abstaining = true;
  CHECK_FALSE(f.Answer(fresh, /*confirms=*/false));
  CHECK(f.Answer(1));
}

TEST_CASE("while its predecessor may live on, a new voter needs a majority of settled others") {
  NewVoter f;
  f.AddPredecessor();
  f.Look();
  Header fresh = NewVoter::Settled(3);
  fresh.abstaining = true;
  f.Answer(fresh, /*confirms=*/false);
  CHECK_FALSE(f.Answer(1));  // These are all, but one of them is new itself.
  f.nodes.Replica(9, 2);     // It says that it follows us.
  CHECK(f.Look());
}

TEST_CASE("an elected primary's own answer counts when it is admitted") {
  NewVoter f;
  CHECK(f.admission.SupportsOwnLease());
  f.AddPredecessor();
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/true});
  f.Look();
  f.nodes.Replica(9, 2);  // It says that it follows us, but not whom it counts among the voters.
  f.Look();
  CHECK_FALSE(f.admission.SupportsOwnLease());
  f.Answer(1);
  CHECK_FALSE(f.admission.SupportsOwnLease());
  SECTION("by the others") { f.Answer(3); }
  SECTION("by the one before it") { f.Answer(9); }
  CHECK(f.admission.SupportsOwnLease());
}

TEST_CASE("the own answer of a primary in nobody's place counts at once") {
  NewVoter f;
  f.nodes.Replica(2, 1);
  f.Look();
  f.nodes = ViewBuilder(3);
  f.Look();
  CHECK(f.admission.Abstains());
  CHECK(f.admission.SupportsOwnLease());
}

TEST_CASE("of four voters half cannot admit one that took the place of another") {
  NewVoter f(4);
  const bool replaces = GENERATE(true, false);
  if (replaces) {
    f.AddPredecessor();
    f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/true});
  } else {
    f.nodes.Replica(2, 1);
    f.Look();
    f.nodes = ViewBuilder(4);
  }
  f.Look();
  CHECK_FALSE(f.Answer(1));
  CHECK(f.Answer(3).has_value() != replaces);
  if (replaces) CHECK(f.Answer(4));
}

TEST_CASE("an operator who lets a replica take over answers for it that the primary is gone") {
  NewVoter f;
  f.AddPredecessor();
  f.admission.OnPromoted({TestNode(9), /*elected=*/false, /*was_admitted=*/true});
  f.Look();
  CHECK(f.admission.SupportsOwnLease());
  Header fresh = NewVoter::Settled(3);  // Took over at the same time.
  fresh.abstaining = true;
  f.Answer(fresh, /*confirms=*/false);
  CHECK(f.Answer(1));
}

TEST_CASE("a witness does not admit itself before it has met its cluster") {
  NewVoter f;
  f.nodes.slots().Release(TestNode(2));
  f.nodes[2].voting = Voting::kWitness;
  const ViewBuilder cluster = f.nodes;
  f.nodes.Remove(1);
  f.nodes.Remove(3);
  CHECK_FALSE(f.Look());
  CHECK(f.admission.Abstains());
  f.nodes = cluster;
  CHECK_FALSE(f.Look());
  CHECK_FALSE(f.Answer(1));
  CHECK(f.Answer(3));
}

TEST_CASE("an admitted voter stays one over a restart, others begin anew") {
  NewVoter f;
  VoterAdmission restarted(f.sets, {.admitted = true});
  CHECK_FALSE(restarted.OnView(*f.nodes.As(2), NewVoter::kCurrent, At({})));
  CHECK_FALSE(restarted.Abstains());
  CHECK(restarted.memory().admitted);
}

TEST_CASE(
    "a voter that takes the place of another waits as a new one, unless both keep their vote") {
  NewVoter f;
  f.Look();
  f.Answer(1);
  f.Answer(3);
  f.AddPredecessor();
  f.nodes[9].voting = GENERATE(Voting::kWithSlots, Voting::kAlways);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/true});
  f.Look();
  CHECK(f.admission.Abstains() == (f.nodes[9].voting == Voting::kWithSlots));
}

TEST_CASE("a voter that was replaced and becomes one again waits as a new one") {
  NewVoter f;
  f.Look();
  f.Answer(1);
  f.Answer(3);
  REQUIRE(f.admission.memory().admitted);
  f.nodes.slots().MoveAll(TestNode(2), TestNode(3));
  f.Look();
  CHECK_FALSE(f.admission.memory().admitted);
  f.nodes.slots().Bind(ViewBuilder::SlotsOf(2), TestNode(2));
  f.Look();
  CHECK(f.admission.Abstains());
}

}  // namespace
}  // namespace clusterkit
