// Whom a voter has to hear so that no set of copies is lost while voters come and go.

#include "clusterkit/voter_hearing.h"

#include "support/catch.h"
#include "support/new_voter.h"

namespace clusterkit {
namespace {

// Voters 1 to n; 2 has been admitted long ago.
struct Admitted : NewVoter {
  explicit Admitted(int primaries) : NewVoter(primaries) {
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
    return Newcomer(voter);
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
    Header header = NewVoter::Settled(3);
    header.voters_digest = 77;
    f.Answer(header);
    CHECK(f.admission.MustHear());
  }
  SECTION("one that knows of the loss, and doubts a voter") {
    std::vector<Voter> doubting = f.sets.own_voters();
    doubting.front() = {TestNode(1), 0};
    Header header = NewVoter::Settled(3);
    header.voters_digest = VoterSets::Digest(doubting);
    REQUIRE(header.voters_digest != f.sets.own());
    f.sets.Learn(doubting);
    f.Answer(header);
    CHECK_FALSE(f.admission.MustHear());
  }
  SECTION("one that is new in the place of another") {
    Header header = NewVoter::Newcomer(3);
    header.inherits_vote = true;
    f.Answer(header);
    CHECK(f.admission.MustHear());
  }
}

// It may have been answered without a word about sets: nobody had asked.
TEST_CASE("after a loss of voters, answers to what was sent before tell nothing") {
  Admitted f(3);
  f.Lose(3);
  f.Look(absl::Seconds(2));
  f.Answer(NewVoter::Settled(1), true, absl::Seconds(1));
  CHECK(f.admission.MustHear());
  f.Answer(NewVoter::Settled(1), true, absl::Seconds(2));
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
  f.Answer(NewVoter::Settled(1), true, absl::Seconds(2));
  CHECK(f.admission.MustHear());
  f.Answer(NewVoter::Settled(3), true, absl::Seconds(2));
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("a hearing goes on after a restart") {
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
  SECTION("also after a restart") {
    f.Restart();
    enough = voters == 2;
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

TEST_CASE("a voter with a successor in its shard is not lost") {
  Admitted f(3);
  f.Swap(3, 7);
  f.nodes[7].shard = TestShard(3);
  f.Look();
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("when two of three voters give their slots to new ones, one of the two must be heard") {
  Admitted f(3);
  f.Swap(1, 7);
  f.Swap(3, 8);
  f.Look();
  if (GENERATE(false, true)) f.Restart();
  CHECK(f.admission.FormerVoters() == std::vector{TestNode(1), TestNode(3)});
  f.Answer(NewVoter::Newcomer(7));
  f.Answer(NewVoter::Newcomer(8));
  Header former = NewVoter::Settled(3);
  former.inherits_vote = true;  // It never learned what the voter before it knew.
  f.Answer(former);
  CHECK(f.admission.MustHear());
  former.inherits_vote = false;
  former.lost_voters = true;  // We have seen that loss, too.
  f.Answer(former);
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("a new voter that is left alone waits for a lost voter, or for an operator") {
  NewVoter f(2);
  f.sets_matter = true;
  f.Look();
  f.nodes.slots().MoveAll(TestNode(1), TestNode(2));
  f.sets_matter = GENERATE(true, false);  // Perhaps only the lost voter had safe writes.
  CHECK_FALSE(f.Look());
  if (GENERATE(false, true)) f.Restart();
  Header former = NewVoter::Settled(1);
  former.lost_voters = true;  // Perhaps before we came.
  CHECK_FALSE(f.Answer(former));
  CHECK_FALSE(f.Look());
  const bool overruled = GENERATE(false, true);
  if (overruled) {
    CHECK(f.admission.GiveUpLearning());
  } else {
    f.Answer(1);
  }
  CHECK(f.Look());
  CHECK(f.admission.memory().gave_up == overruled);
}

TEST_CASE("a node that ceases to be a voter goes on to say what it lacks") {
  Admitted f(5);
  f.Lose(4);
  f.Lose(5);
  f.nodes[1].voting = Voting::kAlways;
  f.admission.OnPromoted({TestNode(1), /*elected=*/false, /*was_admitted=*/true});
  f.Look();
  f.nodes.slots().MoveAll(TestNode(2), TestNode(3));
  f.Look();
  CHECK(f.admission.MustHear());
  CHECK(f.admission.inherits());
}

TEST_CASE("a hearing ends when half of the present voters have ended theirs") {
  Admitted f(5);
  for (const uint8_t voter : {3, 4, 5}) f.Lose(voter);
  f.Look();
  Header other = NewVoter::Settled(1);
  other.lost_voters = GENERATE(true, false);
  f.Answer(other);
  CHECK(f.admission.MustHear() == other.lost_voters);
}

TEST_CASE("a list of lost voters that is full neither grows nor shrinks") {
  Admitted f(3);
  LostVoters lost{.to_hear = 9};
  for (size_t i = 0; i + 1 < LostVoters::kMostUnheard; ++i) {
    NodeId& id = lost.unheard.emplace_back(TestNode(200));
    id.bytes[10] = static_cast<uint8_t>(i);
  }
  f.admission = VoterAdmission(f.sets, {.admitted = true, .lost = lost});
  f.Look();
  f.Swap(1, 7);
  f.Swap(3, 8);
  f.Look();
  f.Answer(1);
  CHECK(f.admission.FormerVoters().size() == LostVoters::kMostUnheard);
}

TEST_CASE("a node that got slots before it met its cluster is a new voter there") {
  NewVoter f;
  f.sets_matter = true;
  f.nodes.Remove(1);
  f.nodes.Remove(3);
  REQUIRE(f.Look());
  ViewBuilder cluster(3);
  cluster[1].term = Epoch{5};
  bool is_new = true;
  SECTION("also after a restart") { f.Restart(); }
  SECTION("also if it has met another such node") {
    f.nodes = cluster;
    f.nodes.Remove(1);
    f.Look();
    f.Answer(3);
  }
  SECTION("unless no shard there has had safe writes") {
    cluster[1].term = Epoch{};
    is_new = false;
  }
  SECTION("unless it has seen owners of these slots before") {
    f.nodes = ViewBuilder(3);
    f.Swap(1, 7);
    f.Look();
    is_new = false;
  }
  REQUIRE_FALSE(f.admission.Abstains());
  f.nodes = cluster;
  f.Look();
  CHECK(f.admission.Abstains() == is_new);
}

TEST_CASE("a node that has seen owners for all slots is admitted for good, unless it is alone") {
  NewVoter f;
  f.nodes[2].slot_count = kSlotCount - f.nodes[1].slot_count - f.nodes[3].slot_count;
  f.Look();
  f.nodes.Remove(3);
  f.Look();
  REQUIRE(f.Answer(1));
  CHECK_FALSE(f.admission.provisional());
  f.nodes.Remove(1);
  f.Look();
  CHECK(f.admission.provisional());
}

TEST_CASE("former voters that have lost each other hear each other, also after a restart") {
  Admitted f(2);
  f.Swap(1, 7);
  f.Swap(2, 8);
  f.Look();
  f.Restart();
  f.Answer(NewVoter::Newcomer(7));
  f.Answer(NewVoter::Newcomer(8));
  REQUIRE(f.admission.MustHear());
  Header former = NewVoter::Settled(1);
  former.lost_voters = true;
  f.Answer(former);
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("two heirs among four voters are admitted when all voters have told") {
  NewVoter f(4);
  f.sets_matter = true;
  f.nodes.Replica(9, 2);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/false});
  f.Look();
  CHECK_FALSE(f.Answer(1));
  CHECK_FALSE(f.Answer(3));
  Header heir = NewVoter::Newcomer(4);
  heir.inherits_vote = true;
  CHECK(f.Answer(heir));
}

TEST_CASE("a voter that doubts another helps a new voter only by an operator's word") {
  NewVoter f;
  f.sets_matter = true;
  f.Look();
  std::vector<Voter> doubting = f.sets.own_voters();
  doubting.front().turn = 0;
  f.sets.Learn(doubting);
  Header doubter = NewVoter::Settled(3);
  doubter.voters_digest = VoterSets::Digest(doubting);
  f.Answer(1);
  CHECK_FALSE(f.Answer(doubter));
  CHECK(f.admission.GiveUpLearning());
  CHECK(f.Answer(doubter));
}

TEST_CASE("a new voter is not admitted by voters that miss what lost voters knew") {
  NewVoter f(2);
  f.sets_matter = true;
  f.Look();
  Header survivor = NewVoter::Settled(1);
  survivor.lost_voters = true;
  CHECK_FALSE(f.Answer(survivor));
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

TEST_CASE("without safe writes the loss of voters asks for nothing") {
  NewVoter f(5);
  f.admission = VoterAdmission(f.sets, {.admitted = true});
  f.Look();
  f.nodes.Remove(5);
  f.Look();
  CHECK_FALSE(f.admission.MustHear());
}

TEST_CASE("a voter that took the place of another is not admitted by new ones alone") {
  NewVoter f;
  f.sets_matter = GENERATE(true, false);
  f.nodes.Replica(9, 2);
  f.admission.OnPromoted({TestNode(9), /*elected=*/true, /*was_admitted=*/false});
  f.Look();
  Header fresh = NewVoter::Settled(3);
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
