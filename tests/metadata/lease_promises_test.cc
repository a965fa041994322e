// Whom a voter backs, and what a primary makes of the answers.

#include "metadata/lease_promises.h"

#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

Instant At(int seconds) { return Instant() + absl::Seconds(seconds); }

Raft::State StateOf(const Version& version) {
  return Raft::Join(SeatOf(4), std::make_shared<const Version>(version));
}

// A voter that has backed node 1 until second 10.
struct Voter {
  explicit Voter(const Report& first = ReportOf(1, 10)) {
    CHECK(promises.Back(first, before, before, At(10), At(2)) >= Grade::kServe);
  }
  bool Backs(const Report& primary, const Version& version, int now) {
    return GradeOf(primary, version, now) != Grade::kNone;
  }
  Grade GradeOf(const Report& primary, const Version& version, int now) {
    return promises.Back(primary, version, version, At(now + 10), At(now));
  }

  const Version before = TwoShards();
  const Version elected = After(before, [](Proposal& proposal) { proposal.Elect(Elect(2)); });
  Promises promises{StateOf(before), {}, At(1)};
};

TEST_CASE("a successor is backed when the promise to its predecessor is over") {
  Voter voter;
  CHECK_FALSE(voter.Backs(ReportOf(1, 10), voter.elected, 3));
  CHECK_FALSE(voter.Backs(ReportOf(2, 11), voter.elected, 9));
  CHECK(voter.Backs(ReportOf(4, 10), voter.elected, 9));
  CHECK_FALSE(voter.Backs(ReportOf(2, 10), voter.elected, 10));
  CHECK(voter.Backs(ReportOf(2, 11), voter.elected, 10));
}

Report Confirming(uint8_t node, uint64_t told) {
  Report report = ReportOf(node, told);
  report.read_mode = 1;
  return report;
}

TEST_CASE(
    "the successor of a primary that confirms its reads is backed for safe requests at once") {
  Voter voter(Confirming(1, 10));
  CHECK(voter.GradeOf(Confirming(2, 11), voter.elected, 3) == Grade::kSafe);
  CHECK(voter.GradeOf(Confirming(2, 11), voter.elected, 10) == Grade::kServe);
  CHECK(voter.GradeOf(ReportOf(2, 11), voter.elected, 10) == Grade::kReads);
}

TEST_CASE("a successor waits for the whole lease if its predecessor does not wait for it") {
  Voter voter(Confirming(1, 10));
  Version next = voter.elected;
  SECTION("the predecessor has gone back to reads by lease") {
    CHECK(voter.GradeOf(ReportOf(1, 10), voter.before, 3) == Grade::kReads);
  }
  SECTION("the voter has restarted") {
    voter.promises = Promises(StateOf(voter.before), {}, At(10));
  }
  SECTION("the successor is not in sync") {
    next = After(voter.before, [](Proposal& proposal) {
      ElectRequest request = Elect(2);
      request.copy = 99;
      request.anyway = true;
      proposal.Elect(request);
    });
  }
  SECTION("the successor was appointed, and not elected") {
    next = After(voter.before, [](Proposal& proposal) { proposal.Waive({Node(2), Shard(1)}); });
  }
  REQUIRE(ShardOf(next, 1).primary == Node(2));
  CHECK(voter.GradeOf(Confirming(2, 11), next, 4) == Grade::kNone);
}

TEST_CASE("a shard that takes slots from a new primary goes on with safe requests") {
  Voter voter(Confirming(1, 10));
  const bool exported = GENERATE(true, false);
  const Version moved = After(voter.elected, [&](Proposal& proposal) {
    if (exported)
      proposal.Edit().Find(Shard(1))->exports = {{ShardOf(voter.elected, 4).id, Slots(0, 0)}};
    proposal.Transfer(Slots(0, 0), {Node(4), Shard(4)});
  });
  CHECK(voter.GradeOf(Confirming(4, 12), moved, 3) == (exported ? Grade::kSafe : Grade::kNone));
}

TEST_CASE("each part of a lease needs its own majority") {
  const VoterList voters = TwoShards().voters;
  Backing backing;
  backing.OnAnswer(voters.ids[0], {1, 10}, At(9), Grade::kSafe);
  backing.OnAnswer(voters.ids[1], {1, 10}, At(8), Grade::kReads);
  backing.OnAnswer(voters.ids[2], {1, 10}, At(7), Grade::kServe);
  CHECK(backing.Ends(voters).safe == At(8));
  CHECK(backing.Ends(voters).serve == At(7));
  CHECK(backing.Ends(voters).reads == Instant::InfinitePast());
  backing.OnAnswer(voters.ids[0], {1, 10}, At(6), Grade::kReads);
  CHECK(backing.Ends(voters).reads == At(6));
  backing.EndReads();
  CHECK(backing.Ends(voters).reads == Instant::InfinitePast());
}

TEST_CASE("during a swap a lease needs a majority of the former list and of the next one") {
  const VoterList voters = TwoShards().voters.Swapping(SeatOf(4), SeatOf(3));
  const auto backs = [&](std::initializer_list<uint8_t> nodes) {
    Backing backing;
    for (const uint8_t node : nodes) backing.OnAnswer(SeatOf(node), {1, 10}, At(node));
    return backing.Ends(voters).serve;
  };
  CHECK(backs({1, 2}) == At(1));
  CHECK(backs({2, 3, 4}) == At(2));
  CHECK(backs({1, 3}) == Instant::InfinitePast());
  CHECK(backs({1, 4}) == Instant::InfinitePast());
  CHECK(backs({3, 4}) == Instant::InfinitePast());
}

TEST_CASE("while a version is being saved, the voter backs neither primary") {
  Voter voter;
  CHECK(voter.promises.Back(ReportOf(1, 10), voter.before, voter.elected, At(30), At(20)) ==
        Grade::kNone);
  CHECK(voter.promises.Back(ReportOf(2, 11), voter.before, voter.elected, At(30), At(20)) ==
        Grade::kNone);
}

TEST_CASE("a shard that has taken slots by force waits for their former owner") {
  Voter voter;
  const Version seized =
      After(voter.before, [](Proposal& d) { d.Transfer(Slots(0, 0), {Node(4), Shard(4)}); });
  CHECK_FALSE(voter.Backs(ReportOf(4, 11), seized, 3));
  CHECK(voter.Backs(ReportOf(1, 11), seized, 3));
  CHECK(voter.Backs(ReportOf(4, 11), seized, 3));
}

TEST_CASE("a promise outlasts a restart") {
  Voter voter;
  voter.promises =
      Promises(StateOf(voter.elected), voter.promises.ToSave(voter.elected, At(3)), At(15));
  CHECK_FALSE(voter.Backs(ReportOf(2, 11), voter.elected, 14));
  voter.promises = Promises(StateOf(voter.before), {}, At(15));
  CHECK_FALSE(voter.Backs(ReportOf(2, 11), voter.elected, 14));
}

// Nodes 1 and 2 host a shard, which node 1 leads. Promises last 10 s, and short ones 2 s.
struct HostsVoter {
  Grade Back(uint8_t node, const Version& version, int now) {
    return promises.Back(ReportOf(node, version.stamp.number), version, version, At(now + 10),
                         At(now), At(now + 2), Shard(16));
  }
  void Restart(const Version& version, int now) {
    promises =
        Promises(StateOf(version), promises.ToSave(version, At(now)), At(now + 10), At(now + 2));
  }
  static Version Elected(const Version& version, uint64_t copy = 2) {
    return After(version, [&](Proposal& proposal) {
      proposal.Elect(Shard(16),
                     {ElectRequest::Cause::kForced, Node(2), 2, copy, ShardOf(version, 16).term,
                      /*anyway=*/true});
    });
  }

  const Version mixed = After(TwoShards(), [](Proposal& proposal) {
    proposal.Assign({{Shard(16), Slots(0, 199), {Node(1), Node(2)}}});
    proposal.Elect(Shard(16), {ElectRequest::Cause::kOwnPlace, Node(1), 1, 1, {}});
    proposal.SetInSync({Node(1), Shard(16)}, 1,
                       {proposal.content().Find(Shard(16))->term, 1, {{Node(1), 1}, {Node(2), 2}}});
  });
  const Version upgraded =
      After(mixed, [](Proposal& proposal) { proposal.Edit().short_promises = true; });
  Promises promises{StateOf(mixed), {}, At(0)};
};

TEST_CASE("only an in-sync successor of a hosted primary waits for no more than the short lease") {
  HostsVoter voter;
  REQUIRE(voter.Back(1, voter.upgraded, 1) == Grade::kReads);
  if (GENERATE(false, true)) voter.Restart(voter.upgraded, 1);
  const bool in_sync = GENERATE(false, true);
  const Version elected = HostsVoter::Elected(voter.upgraded, in_sync ? 2 : 99);
  CHECK(voter.Back(2, elected, in_sync ? 2 : 10) == Grade::kNone);
  CHECK(voter.Back(2, elected, in_sync ? 3 : 11) == Grade::kReads);
}

TEST_CASE("a long lease that stored metadata implies holds, also if the voter restarts again") {
  HostsVoter voter;
  voter.Restart(voter.mixed, 1);
  const Version& last = GENERATE(false, true) ? voter.upgraded : voter.mixed;
  if (GENERATE(false, true)) voter.Restart(last, 1);
  CHECK(voter.Back(2, HostsVoter::Elected(last), 10) == Grade::kNone);
  CHECK(voter.Back(2, HostsVoter::Elected(last), 11) == Grade::kReads);
}

TEST_CASE("a primary that goes by a former list of voters is not backed") {
  Voter voter;
  const Version fewer =
      After(voter.before, [](Proposal& d) { d.SetVoters({SeatOf(2), SeatOf(4)}); });
  CHECK_FALSE(voter.Backs(ReportOf(1, 10), fewer, 3));
  CHECK(voter.Backs(ReportOf(1, 11), fewer, 3));
}

TEST_CASE("a lease needs a majority of the seats, by versions from its floor on") {
  const VoterList voters = TwoShards().voters;
  Backing backing;
  backing.RaiseFloor({1, 10});
  backing.OnAnswer(SeatOf(1), {1, 10}, At(9));
  backing.OnAnswer(SeatOf(2), {1, 9}, At(9));
  backing.OnAnswer({Node(4), 99}, {1, 10}, At(9));
  CHECK(backing.Ends(voters).serve == Instant::InfinitePast());
  backing.OnAnswer(SeatOf(2), {2, 9}, At(7));
  CHECK(backing.Ends(voters).serve == At(7));
}

}  // namespace
}  // namespace clusterkit::metadata::test
