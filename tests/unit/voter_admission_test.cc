// When a new voter may use its vote: one test for each condition.

#include "clusterkit/voter_admission.h"

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

constexpr Epoch kCurrent{20};

// Primaries 1 to n vote; we are 2.
struct Fixture {
  VoterSets sets;
  ViewBuilder nodes;
  VoterAdmission admission{sets, {}};
  bool sets_matter = false;

  explicit Fixture(int primaries = 3) : nodes(primaries) {}

  std::optional<Epoch> Look(absl::Duration t = {}) {
    sets.Follow(*nodes.As(2));
    return admission.OnView(*nodes.As(2), sets_matter, kCurrent, At(t));
  }
  // Led our shard before, and has not said that it knows of us.
  void AddPredecessor() {
    NodeView& node = nodes[9];
    node.id = TestNode(9);
    node.shard = TestShard(2);
  }
  static Header Settled(uint8_t voter) {
    Header header;
    header.sender = TestNode(voter);
    return header;
  }
  std::optional<Epoch> Answer(const Header& header, bool confirms = true, absl::Duration t = {}) {
    return admission.OnAnswer(*nodes.As(2), header, confirms, At(t), kCurrent);
  }
  std::optional<Epoch> Answer(uint8_t voter) { return Answer(Settled(voter)); }
};

TEST_CASE("a new voter is admitted when a majority besides itself has answered it") {
  Fixture f(5);
  CHECK_FALSE(f.Look());
  CHECK(f.admission.Abstains());
  CHECK_FALSE(f.Answer(1));
  CHECK_FALSE(f.Answer(1));
  CHECK_FALSE(f.Answer(3));
  CHECK(f.Answer(4) == kCurrent);
  CHECK_FALSE(f.admission.Abstains());
  CHECK(f.admission.memory().admitted);
}

TEST_CASE("the only voter has nobody to wait for") {
  Fixture f(2);
  f.nodes.slots().MoveAll(TestNode(1), TestNode(2));
  CHECK(f.Look() == kCurrent);
  CHECK_FALSE(f.admission.Abstains());
}

// The only voter knew alone which copies have the safe writes.
TEST_CASE("who takes over from the only voter without its vote has to hear it, or an operator") {
  Fixture f(2);
  f.sets_matter = true;
  f.nodes.slots().MoveAll(TestNode(1), TestNode(2));
  f.nodes[1].role = Role::kReplica;
  f.nodes[1].primary = TestNode(2);
  f.nodes[1].slot_count = 0;
  const bool elected = GENERATE(false, true);
  f.admission.OnPromoted({TestNode(1), elected, /*was_admitted=*/true});
  CHECK(f.Look().has_value() == elected);
  if (elected) return;
  SECTION("the voter that it replaced tells") { CHECK(f.Answer(1)); }
  SECTION("an operator does without it") {
    CHECK(f.admission.GiveUpLearning());
    CHECK(f.Look());
  }
  SECTION("an operator does without it after a restart") {
    VoterAdmission restarted(f.sets, f.admission.memory());
    f.admission = restarted;
    f.AddPredecessor();
    f.nodes[9].slot_count = 0;
    CHECK_FALSE(f.Look());
    CHECK(f.admission.GiveUpLearning());
    CHECK(f.Look());
  }
}

TEST_CASE("an answer does not help a new voter") {
  Fixture f;
  REQUIRE_FALSE(f.Look(absl::Seconds(1)));
  f.Answer(Fixture::Settled(1), true, absl::Seconds(1));
  Header last = Fixture::Settled(3);
  bool confirms = true;
  absl::Duration sent = absl::Seconds(1);
  SECTION("while a vote of the sender may still be counted") { last.vote_open = true; }
  SECTION("of a sender that counts other voters") { last.voters_digest = 77; }
  SECTION("that does not support its lease") { confirms = false; }
  SECTION("to what was sent before it was a voter") { sent = absl::ZeroDuration(); }
  SECTION("of a node that is no voter") { last.sender = TestNode(9); }
  CHECK_FALSE(f.Answer(last, confirms, sent));
  CHECK(f.Answer(Fixture::Settled(3), true, absl::Seconds(1)));
}

TEST_CASE("answers help a new voter while it counts the voters that it counted then") {
  Fixture f;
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
  Fixture f(5);
  f.Look();
  Header fresh = Fixture::Settled(3);
  const bool confirms = GENERATE(false, true);
  fresh.abstaining = !confirms;
  fresh.lost_voters = confirms;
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
  Fixture f;
  f.AddPredecessor();
  const bool was_admitted = GENERATE(true, false);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, was_admitted});
  f.Look();
  CHECK_FALSE(f.Answer(1));
  CHECK_FALSE(f.Look(absl::Hours(1)));
  f.nodes.Replica(9, 2);  // It says that it follows us.
  CHECK_FALSE(f.Look(absl::Hours(1)));
  Header former = Fixture::Settled(9);
  former.voters_digest = 77;  // It knows of another new voter.
  CHECK_FALSE(f.Answer(former));
  CHECK(f.Answer(9).has_value() == was_admitted);
}

TEST_CASE("the voter that was replaced is none of the others that must all have told") {
  Fixture f;
  f.nodes.Replica(9, 2);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/true});
  f.Look();
  CHECK_FALSE(f.Answer(9));
  Header fresh = Fixture::Settled(3);
  fresh.abstaining = true;
  CHECK_FALSE(f.Answer(fresh, /*confirms=*/false));
  CHECK(f.Answer(1));
}

TEST_CASE("while its predecessor may live on, a new voter needs a majority of settled others") {
  Fixture f;
  f.AddPredecessor();
  f.Look();
  Header fresh = Fixture::Settled(3);
  fresh.abstaining = true;
  f.Answer(fresh, /*confirms=*/false);
  CHECK_FALSE(f.Answer(1));  // These are all, but one of them is new itself.
  f.nodes.Replica(9, 2);     // It says that it follows us.
  CHECK(f.Look());
}

TEST_CASE("an elected primary's own answer counts when it is admitted") {
  Fixture f;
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
  Fixture f;
  f.nodes.Replica(2, 1);
  f.Look();
  f.nodes = ViewBuilder(3);
  f.Look();
  CHECK(f.admission.Abstains());
  CHECK(f.admission.SupportsOwnLease());
}

TEST_CASE("of four voters half cannot admit one that took the place of another") {
  Fixture f(4);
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
  Fixture f;
  f.AddPredecessor();
  f.admission.OnPromoted({TestNode(9), /*elected=*/false, /*was_admitted=*/true});
  f.Look();
  CHECK(f.admission.SupportsOwnLease());
  Header fresh = Fixture::Settled(3);  // Took over at the same time.
  fresh.abstaining = true;
  f.Answer(fresh, /*confirms=*/false);
  CHECK(f.Answer(1));
}

TEST_CASE("an admitted voter stays one over a restart, others begin anew") {
  Fixture f;
  VoterAdmission restarted(f.sets, {.admitted = true});
  CHECK_FALSE(restarted.OnView(*f.nodes.As(2), /*sets_matter=*/false, kCurrent, At({})));
  CHECK_FALSE(restarted.Abstains());
  CHECK(restarted.memory().admitted);
}

TEST_CASE(
    "a voter that takes the place of another waits as a new one, unless both keep their vote") {
  Fixture f;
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
  Fixture f;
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

// --- Shards with safe writes ---------------------------------------------------------------------

// Voters 1 to n; 2 has been admitted long ago.
struct Admitted : Fixture {
  explicit Admitted(int primaries) : Fixture(primaries) {
    sets_matter = true;
    admission = VoterAdmission(sets, {.admitted = true});
    Look();
  }
  void Lose(uint8_t voter) { nodes.Remove(voter); }
  // Returns what the new voter answers.
  Header AddWitness(uint8_t voter) {
    nodes[voter].id = TestNode(voter);
    nodes[voter].voting = Voting::kWitness;
    Look();
    Header header = Settled(voter);
    header.abstaining = true;
    return header;
  }
};

TEST_CASE("a voter that takes over without an election first hears which sets there are") {
  Admitted f(3);
  f.nodes[1].voting = Voting::kAlways;  // So the voters stay the same.
  const bool elected = GENERATE(false, true);
  f.admission.OnPromoted({TestNode(1), elected, /*was_admitted=*/true});
  f.Look();
  CHECK(f.admission.inherits() == !elected);
  f.Answer(3);
  f.Look();
  CHECK_FALSE(f.admission.inherits());
}

TEST_CASE("who loses voters hears half of those that there were, itself included") {
  Admitted f(5);
  f.Lose(4);
  f.Lose(5);
  f.Look();
  CHECK(f.admission.MustHear());
  CHECK_FALSE(f.admission.Abstains());
  f.Answer(1);
  CHECK(f.admission.MustHear());
  SECTION("another one") {
    f.Answer(3);
    CHECK_FALSE(f.admission.MustHear());
  }
  SECTION("the same one") {
    f.Answer(1);
    CHECK(f.admission.MustHear());
  }
  SECTION("one that counts a lost voter still") {
    Header header = Fixture::Settled(3);
    header.voters_digest = 77;
    f.Answer(header);
    CHECK(f.admission.MustHear());
  }
  SECTION("one that knows of the loss, and doubts a voter") {
    std::vector<Voter> doubting = f.sets.own_voters();
    doubting.front() = {TestNode(1), 0};
    Header header = Fixture::Settled(3);
    header.voters_digest = VoterSets::Digest(doubting);
    REQUIRE(header.voters_digest != f.sets.own());
    f.sets.Learn(doubting);
    f.Answer(header);
    CHECK_FALSE(f.admission.MustHear());
  }
  SECTION("one that is new itself") {
    Header header = Fixture::Settled(3);
    header.abstaining = true;
    f.Answer(header);
    CHECK(f.admission.MustHear());
  }
}

// It may have been answered without a word about sets: nobody had asked.
TEST_CASE("after a loss of voters, answers to what was sent before tell nothing") {
  Admitted f(3);
  f.Lose(3);
  f.Look(absl::Seconds(2));
  f.Answer(Fixture::Settled(1), true, absl::Seconds(1));
  CHECK(f.admission.MustHear());
  f.Answer(Fixture::Settled(1), true, absl::Seconds(2));
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("after each loss of voters the others have to be heard anew") {
  Admitted f(5);
  f.Lose(5);
  f.Look();
  f.Answer(1);
  f.Answer(3);
  REQUIRE_FALSE(f.admission.MustHear());
  f.nodes = ViewBuilder(5);
  f.Look(absl::Seconds(1));
  f.Lose(5);
  f.Look(absl::Seconds(2));
  f.Answer(Fixture::Settled(1), true, absl::Seconds(2));
  CHECK(f.admission.MustHear());
  f.Answer(Fixture::Settled(3), true, absl::Seconds(2));
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("who has heard enough of lost voters is not asked to after a restart") {
  Admitted f(5);
  f.Lose(4);
  f.Lose(5);
  f.Look();
  VoterAdmission restarted(f.sets, f.admission.memory());
  CHECK(restarted.MustHear());
}

TEST_CASE("of two voters the one that is left knows all that both had decided") {
  Admitted f(2);
  f.Lose(1);
  f.Look();
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("a voter that was never admitted is not one of those of whom half must be heard") {
  const int voters = GENERATE(2, 3);
  Admitted f(voters);
  Header witness = f.AddWitness(7);
  f.Lose(1);
  f.Look();
  REQUIRE(f.admission.MustHear());
  bool enough = false;
  SECTION("as it says") { enough = voters == 2; }
  SECTION("unless it took the place of a voter") { witness.inherits_vote = true; }
  SECTION("unless a restart has hidden how many voters were lost") {
    f.admission = VoterAdmission(f.sets, f.admission.memory());
    f.Look();
    witness = f.AddWitness(8);
  }
  f.Answer(witness);
  CHECK(f.admission.MustHear() == !enough);
}

TEST_CASE("a new voter that came as another went counts among those of whom half must be heard") {
  Admitted f(3);
  f.Lose(3);
  const Header witness = f.AddWitness(7);
  f.Lose(1);
  f.Look();
  f.Answer(witness);
  CHECK(f.admission.MustHear());
}

TEST_CASE("a new voter is not admitted by voters that miss what lost voters knew") {
  Fixture f(2);
  f.sets_matter = true;
  f.Look();
  Header survivor = Fixture::Settled(1);
  survivor.lost_voters = true;
  CHECK_FALSE(f.Answer(survivor));
  CHECK(f.Answer(1));
}

TEST_CASE("a witness does not admit itself before it has met its cluster") {
  Fixture f;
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

TEST_CASE("without safe writes the loss of voters asks for nothing") {
  Fixture f(5);
  f.admission = VoterAdmission(f.sets, {.admitted = true});
  f.Look();
  f.nodes.Remove(5);
  f.Look();
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("a voter that took the place of another is not admitted by new ones alone") {
  Fixture f;
  f.sets_matter = GENERATE(true, false);
  f.nodes.Replica(9, 2);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/false});
  f.Look();
  Header fresh = Fixture::Settled(3);
  fresh.abstaining = true;
  f.Answer(fresh, /*confirms=*/false);
  fresh.sender = TestNode(1);
  CHECK(f.Answer(fresh, /*confirms=*/false).has_value() == !f.sets_matter);
  // Unless an operator has it go on without what nobody knows any more.
  CHECK(f.admission.GiveUpLearning() == f.sets_matter);
  f.Look();
  CHECK_FALSE(f.admission.Abstains());
  CHECK(f.admission.memory().gave_up == f.sets_matter);
}

}  // namespace
}  // namespace clusterkit
