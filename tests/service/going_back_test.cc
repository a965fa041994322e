// A copy that went back in time does no harm.

#include <string>
#include <vector>

#include "service/replication/primary_role.h"
#include "service/test_copies.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

using Verdict = RestartCheck::Decision::Kind;

// Node 1 has restarted with record 100 of term 3, and has won. Its replicas are 8 and 9.
struct Fixture {
  ViewBuilder nodes{1};
  CopySet in_sync{Epoch{3}, 1, {{TestNode(1), 1}, {TestNode(8), 8}, {TestNode(9), 9}}};
  RestartCheck check;

  Fixture() { nodes.Replica(8, 1).Replica(9, 1); }
  void Tells(uint8_t node, uint64_t end, uint64_t committed = 0) {
    FollowMessage follow{TestNode(node), {{Epoch{3}, end}}, /*copy=*/node};
    follow.committed = {Epoch{3}, committed};
    check.OnFollow(follow);
  }
  RestartCheck::Decision Judge(bool waited = false) const {
    return check.Judge({ShardMembers::Of(*nodes.As(1)), in_sync, {Epoch{3}, 100}, waited, yielded});
  }
  bool yielded = false;
};

TEST_CASE("A restarted winner leads when all others have told that they have no more") {
  Fixture f;
  CHECK(f.Judge().kind == Verdict::kWait);
  f.Tells(8, 100);
  CHECK(f.Judge().kind == Verdict::kWait);
  SECTION("the last one tells") {
    f.Tells(9, 90);
    CHECK(f.Judge().kind == Verdict::kLead);
  }
  SECTION("the last one has failed") {
    f.nodes.Set(9, Health::kFail);
    CHECK(f.Judge().kind == Verdict::kLead);
  }
  SECTION("the wait is over") { CHECK(f.Judge(/*waited=*/true).kind == Verdict::kLead); }
}

TEST_CASE("A restarted winner gives way to a copy that has come further") {
  Fixture f;
  f.Tells(8, 100);
  f.Tells(9, 101);
  CHECK(f.Judge().kind == Verdict::kBehind);
  CHECK(f.Judge().successors == std::vector{TestNode(9)});
  // If that copy cannot take over, the other one is witness enough.
  CHECK(f.Judge(/*waited=*/true).kind == Verdict::kLead);
  f.Tells(8, 101);
  CHECK(f.Judge(/*waited=*/true).kind == Verdict::kBehind);
}

TEST_CASE("A restarted winner does not give way for ever to a copy that makes no progress") {
  Fixture f;
  f.Tells(8, 100);
  f.Tells(9, 101);
  f.yielded = true;
  CHECK(f.Judge().kind == Verdict::kLead);
  // Without a majority of witnesses, the further copies may have a write that was acknowledged.
  f.Tells(8, 101);
  const bool waited = GENERATE(false, true);
  CHECK(f.Judge(waited).kind == Verdict::kBehind);
  f.Tells(8, 101, /*committed=*/101);
  CHECK(f.Judge(waited).kind == Verdict::kDamaged);
}

TEST_CASE(
    "A restarted winner waits for a recovery beside a further copy that no voter would elect") {
  Fixture f;
  f.nodes.Remove(9);
  f.check.OnFollow({TestNode(8), {{Epoch{3}, 101}}, /*copy=*/77});
  CHECK(f.Judge().kind == Verdict::kBehind);
  CHECK(f.Judge(/*waited=*/true).kind == Verdict::kWait);
}

TEST_CASE("A winner that lacks a committed record never leads") {
  Fixture f;
  f.Tells(8, 100);
  f.Tells(9, 150, /*committed=*/101);
  CHECK(f.Judge().kind == Verdict::kDamaged);
  CHECK(f.Judge(/*waited=*/true).kind == Verdict::kDamaged);
}

TEST_CASE("A copy outside of the in-sync set is no witness") {
  Fixture f;
  f.in_sync.members.pop_back();
  f.nodes.Set(8, Health::kFail);
  CHECK(f.Judge(/*waited=*/true).kind == Verdict::kWait);
  f.Tells(9, 50);
  CHECK(f.Judge().kind == Verdict::kWait);
  CHECK(f.Judge(/*waited=*/true).kind == Verdict::kWait);
  f.nodes.Set(8, Health::kOnline);
  CHECK(f.Judge(/*waited=*/true).kind == Verdict::kWait);
}

TEST_CASE("A restarted replica is trusted when it has caught up with the leader of the set") {
  TestCopy leader(1);
  DiskCopy replica(2);
  leader.Lead(3);
  Follow(replica, leader);
  CHECK_FALSE(replica.copy.log().MayHaveGoneBack(Epoch{3}));
  replica.Restart();
  leader.Write(1, "a");
  Connect(replica, leader);
  REQUIRE(Take(replica, *leader.feed->Take().back().message).ok());
  CHECK(replica.copy.log().MayHaveGoneBack(Epoch{3}));
  Talk(leader, replica);
  CHECK_FALSE(replica.copy.log().MayHaveGoneBack(Epoch{3}));
  CHECK(replica.copy.log().MayHaveGoneBack(Epoch{4}));
}

TEST_CASE("A replica keeps committed records that its leader lacks, but for an unclean election") {
  DiskCopy leader(1), replica(2);
  leader.Lead(1);
  leader.Write(1, "a");
  const auto old_texts = leader.machine.texts;
  const std::string old_bookmark = leader.machine.bookmark;
  leader.Write(1, "b");
  Follow(replica, leader);
  MakeSafe(leader, replica, leader.end());
  leader.Write(1, "c");  // The commit index goes to the disk with the next record.
  Talk(leader, replica);
  replica.Restart();
  leader.machine.texts = old_texts;
  leader.machine.bookmark = old_bookmark;
  leader.Restart();
  const bool unclean = GENERATE(false, true);
  REQUIRE(leader.copy.Lead(Epoch{2}, unclean));
  leader.feed.emplace(&leader.copy, Epoch{2}, kPatience);
  Follow(replica, leader);
  CHECK(absl::IsDataLoss(replica.broken) == !unclean);
  CHECK(replica.machine.texts[1] == (unclean ? "a" : "abc"));
}

TEST_CASE("A history misses no record of a term that is older than all that it names") {
  TermHistory history;
  for (uint64_t term = 1; term <= 20; ++term) history.Extend({Epoch{2 * term}, 10 * term});
  CHECK(history.ends.size() == TermHistory::kMostTerms);
  CHECK_FALSE(history.Lacks({Epoch{2}, 99}));
  CHECK_FALSE(history.Lacks({Epoch{20}, 100}));
  CHECK(history.Lacks({Epoch{20}, 101}));
  CHECK(history.Lacks({Epoch{21}, 101}));
}

}  // namespace
}  // namespace clusterkit
