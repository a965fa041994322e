// What one voter does when it gets certain messages.

#include "metadata/raft.h"

#include <cstdint>
#include <memory>
#include <set>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::metadata {
namespace {

// Voter 1 of three, which holds version 4 of term 2, and a message of voter 2.
struct OneVoter {
  static MemberId SeatOf(uint8_t n) { return {TestNode(n), n}; }
  static VersionPtr VersionAt(Stamp stamp) {
    return std::make_shared<const Version>(
        Version{1, stamp, {SeatOf(1), SeatOf(2), SeatOf(3)}, nullptr});
  }
  OneVoter() {
    message.cluster = 1;
    message.from = SeatOf(2);
  }
  const Raft::State& Hear() {
    Raft::Message said = message;
    if (said.answered_round == 0) said.answered_round = voter.MessageTo(TestNode(2)).round;
    REQUIRE(voter.OnMessage(said, Instant()).ok());
    return voter.state();
  }
  // Becomes the controller by the vote of node 2, and has not saved its first version yet.
  void Win(Rng& rng) {
    const std::vector<NodeId> online = {TestNode(2)};
    message.pre_vote = true;
    message.vote = SeatOf(1);
    for (int messages = 0; messages < 3; ++messages) {
      voter.OnSaved(voter.state());
      message.term = voter.state().term;
      Hear();
      voter.Advance({online, Instant()}, rng);
    }
    REQUIRE(voter.role() == Raft::Role::kController);
  }

  const Options options = Options::Loopback();
  Raft voter{options, Raft::Join(SeatOf(1), VersionAt({2, 4})), Instant()};
  Raft::Message message;
};

TEST_CASE("a note of another cluster is refused, and changes nothing") {
  OneVoter f;
  f.message.cluster = 2;
  f.message.term = 9;
  CHECK(absl::IsFailedPrecondition(f.voter.OnMessage(f.message, Instant())));
  CHECK(f.voter.state().term == 2);
}

TEST_CASE("a voter votes for no candidate with an older record, and then accepts no older term") {
  OneVoter f;
  f.message.role = Raft::Role::kCandidate;
  f.message.term = 3;
  f.message.accepted = {2, 3};
  CHECK_FALSE(f.Hear().vote);
  f.message.accepted = {2, 4};
  CHECK(f.Hear().vote == OneVoter::SeatOf(2));

  f.message.from = OneVoter::SeatOf(3);
  f.message.role = Raft::Role::kController;
  f.message.term = 2;
  f.message.proposal = OneVoter::VersionAt({2, 5});
  CHECK(f.Hear().accepted->stamp == Stamp{2, 4});
}

TEST_CASE("a voter votes once in a term") {
  OneVoter f;
  f.message.role = Raft::Role::kCandidate;
  f.message.term = 3;
  f.message.accepted = {2, 4};
  REQUIRE(f.Hear().vote == OneVoter::SeatOf(2));
  f.message.from = OneVoter::SeatOf(3);
  CHECK(f.Hear().vote == OneVoter::SeatOf(2));
}

TEST_CASE("the vote of a node that has lost its disk does not count for its former seat") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  const uint64_t storage_id = GENERATE(2, 7);
  f.message.from.storage_id = storage_id;
  f.message.term = 2;
  f.message.pre_vote = true;
  f.voter.Advance({online, Instant()}, rng);
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  CHECK((f.voter.role() == Raft::Role::kCandidate) == (storage_id == 2));
}

TEST_CASE("a pre-vote counts only for the round that it answers") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  const auto stands = [&](uint64_t term, uint64_t round) {
    f.message.term = term;
    f.message.pre_vote = true;
    f.message.answered_round = round;
    for (int messages = 0; messages < 2; ++messages) {
      f.Hear();
      f.voter.Advance({online, Instant()}, rng);
    }
    return f.voter.role() == Raft::Role::kCandidate;
  };
  REQUIRE(stands(2, 1));
  CHECK_FALSE(stands(6, 1));
  CHECK(stands(6, f.voter.MessageTo(TestNode(2)).round));
}

TEST_CASE("a voter that has waited long for its pre-votes asks once more before it stands") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  Instant now;
  const auto hear = [&] {
    REQUIRE(f.voter.OnMessage(f.message, now).ok());
    f.voter.Advance({online, now}, rng);
  };
  const auto hear_late_pre_vote = [&] {
    now = now + 2 * f.options.RankUnit();
    f.message.answered_round = f.voter.MessageTo(TestNode(2)).round;
    hear();
  };
  f.voter.Advance({online, now}, rng);
  const uint64_t term = f.message.term = f.voter.state().term;
  f.message.pre_vote = true;
  hear_late_pre_vote();
  hear();  // A repetition of the same answer counts no more.
  REQUIRE(f.voter.role() == Role::kPreCandidate);

  SECTION("and does not depose the controller that was elected meanwhile") {
    f.message.term = term + 1;
    f.message.role = Role::kController;
    f.message.pre_vote = false;
    hear();
    CHECK(f.voter.state().term == term + 1);
    CHECK(f.voter.controller() == TestNode(2));
  }
  SECTION("and stands however late the second answer comes") {
    hear_late_pre_vote();
    CHECK(f.voter.role() == Role::kCandidate);
  }
}

TEST_CASE("a voter that asks for pre-votes itself answers each new request at once") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.message.term = f.voter.state().term;
  f.message.role = Raft::Role::kPreCandidate;
  const auto answers = [&](uint64_t round) {
    f.message.round = round;
    f.Hear();
    return !f.voter.Advance({online, Instant()}, rng).messages.empty();
  };
  REQUIRE(answers(1));
  REQUIRE(f.voter.role() == Raft::Role::kPreCandidate);
  CHECK_FALSE(answers(1));
  CHECK(answers(2));
  // Until its term is durable, the other voter names its new round in the role of a follower.
  f.message.role = Raft::Role::kFollower;
  CHECK_FALSE(answers(3));
  f.message.role = Raft::Role::kPreCandidate;
  CHECK(answers(3));
}

TEST_CASE("a voter stands as soon as its candidate has won and resigned, unless it resigned too") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  const auto hear = [&](Role role, uint64_t term) {
    f.message.role = role;
    f.message.term = term;
    f.message.accepted = f.voter.state().accepted->stamp;
    f.Hear();
    f.voter.Advance({online, Instant()}, rng);
    f.voter.OnSaved(f.voter.state());
  };
  const bool resigned = GENERATE(false, true);
  if (resigned) {
    f.message.pre_vote = true;
    f.message.vote = OneVoter::SeatOf(1);
    for (int messages = 0; messages < 3; ++messages) hear(Role::kFollower, f.voter.state().term);
    REQUIRE(f.voter.role() == Role::kController);
    f.voter.Resign(Instant());
  }
  const Role last = GENERATE(Role::kFollower, Role::kCandidate);
  for (const Role role : {Role::kCandidate, Role::kController, last}) hear(role, 8);
  CHECK((f.voter.role() == Role::kPreCandidate) == (last == Role::kFollower && !resigned));
  f.voter.Advance({online, Instant() + f.options.RoundLength()}, rng);
  CHECK((f.voter.role() == Role::kPreCandidate) == (last == Role::kFollower));
}

TEST_CASE("the voters stand in short turns after their controller has resigned") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  const Options defaults;
  Raft last(defaults, Raft::Join(OneVoter::SeatOf(3), OneVoter::VersionAt({2, 4})), Instant());
  const bool first_is_online = GENERATE(false, true);
  std::vector<NodeId> online = {TestNode(2)};
  if (first_is_online) online.insert(online.begin(), TestNode(1));
  f.message.term = 2;
  for (const Role role : {Role::kController, Role::kFollower}) {
    f.message.role = role;
    REQUIRE(last.OnMessage(f.message, Instant()).ok());
    last.Advance({online, Instant()}, rng);
  }
  CHECK(last.role() == (first_is_online ? Role::kFollower : Role::kPreCandidate));
  // A whole RankUnit would delay each graceful stop during which the first voter is slow.
  last.Advance({online, Instant() + defaults.RankUnit() / 10}, rng);
  CHECK(last.role() == Role::kPreCandidate);
}

TEST_CASE("a voter does not wait for the turn of an earlier voter that is to stand last") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  const Options defaults;
  Raft third(defaults, Raft::Join(OneVoter::SeatOf(3), OneVoter::VersionAt({2, 4})), Instant());
  const bool both_stand_last = GENERATE(false, true);  // The order of the list then holds again.
  std::vector<NodeId> stand_last = {TestNode(1)};
  if (both_stand_last) stand_last.push_back(TestNode(3));
  third.SetStandLast(stand_last);
  const std::vector<NodeId> online = {TestNode(1), TestNode(2)};
  f.message.term = 2;
  for (const Role role : {Role::kController, Role::kFollower}) {
    f.message.role = role;
    REQUIRE(third.OnMessage(f.message, Instant()).ok());
    third.Advance({online, Instant()}, rng);
  }
  CHECK(third.role() == (both_stand_last ? Role::kFollower : Role::kPreCandidate));
}

TEST_CASE("a controller that has heard no majority lets the other voters stand first") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.Win(rng);
  f.voter.StepDown(Instant());
  f.voter.Advance({online, Instant() + f.options.StallTimeout() / 2}, rng);
  CHECK(f.voter.role() == Role::kFollower);
  f.voter.Advance({online, Instant() + f.options.StallTimeout()}, rng);
  CHECK(f.voter.role() == Role::kPreCandidate);
}

TEST_CASE("a controller resigns when a commit waits for its own disk alone") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.Win(rng);
  const bool other_has_saved = GENERATE(false, true);
  if (other_has_saved) f.message.accepted = f.voter.state().accepted->stamp;
  f.Hear();
  f.voter.Advance({online, Instant() + f.options.StallTimeout()}, rng);
  CHECK((f.voter.role() == Raft::Role::kController) == !other_has_saved);
}

TEST_CASE("a voter's rest ends with its candidate's win, so a winner that hangs is replaced") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  f.message.term = 8;
  f.message.accepted = f.voter.state().accepted->stamp;
  const Role last = GENERATE(Role::kCandidate, Role::kController);
  for (const Role role : {Role::kCandidate, last}) {
    f.message.role = role;
    f.Hear();
  }
  const std::vector<NodeId> without_the_winner = {TestNode(3)};
  f.voter.Advance({without_the_winner, Instant()}, rng);
  CHECK((f.voter.role() == Role::kPreCandidate) == (last == Role::kController));
}

TEST_CASE("a candidate that a rival has overtaken sits out its round") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.voter.Advance({online, Instant()}, rng);
  f.message.term = f.voter.state().term;
  f.message.pre_vote = true;
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  REQUIRE(f.voter.role() == Role::kCandidate);
  f.message.role = Role::kController;
  f.message.term = f.voter.state().term - 1;
  f.message.commit = OneVoter::VersionAt({f.message.term, 5});
  f.message.committed = f.message.commit->stamp;
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  CHECK(f.voter.role() == Role::kFollower);
  f.voter.Advance({online, Instant() + f.options.RoundLength()}, rng);
  CHECK(f.voter.role() == Role::kPreCandidate);
}

TEST_CASE("a deposed controller asks for pre-votes as soon as the later term is durable") {
  using Role = Raft::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.Win(rng);
  ++f.message.term;
  f.message.vote.reset();
  f.message.pre_vote = false;
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  f.voter.OnSaved(f.voter.state());
  const Raft::Decision decision = f.voter.Advance({online, Instant()}, rng);
  REQUIRE(decision.messages.size() == 1);
  CHECK(decision.messages.front().second.role == Role::kPreCandidate);
}

TEST_CASE("two voters never stand in the same term") {
  const Options options = Options::Loopback();
  const std::vector<NodeId> online = {TestNode(1), TestNode(2), TestNode(3)};
  Rng rng(1);
  std::set<uint64_t> terms;
  for (uint8_t n = 1; n <= 3; ++n) {
    Raft voter(options, Raft::Join(OneVoter::SeatOf(n), OneVoter::VersionAt({2, 4})), Instant());
    const Instant later = Instant() + options.node_timeout;
    voter.Advance({online, later}, rng);
    Raft::Message message;
    message.cluster = 1;
    message.from = OneVoter::SeatOf(n == 1 ? 2 : 1);
    message.term = 2;
    message.pre_vote = true;
    message.answered_round = voter.MessageTo(message.from.node).round;
    REQUIRE(voter.OnMessage(message, later).ok());
    voter.Advance({online, later}, rng);
    REQUIRE(voter.role() == Raft::Role::kCandidate);
    terms.insert(voter.state().term);
  }
  CHECK(terms == std::set<uint64_t>{3, 4, 5});
}

}  // namespace
}  // namespace clusterkit::metadata
