// Which copies must have a safe write: one test for each rule.

#include "metadata/copy_sets.h"

#include <optional>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using State = ShardCopies::State;

// We are the primary 1 of three voters. Replicas 8 and 9 hold the copies 80 and 90, ours is 10.
struct Fixture {
  Options options = Options::Loopback();
  ViewBuilder nodes{3};
  CopySets sets{options};
  ReplicationStatus replication;
  CopySet accepted;
  Epoch voted;
  bool leads = true, hosted = false;
  std::optional<NodeId> leaving;
  absl::Duration now;

  Fixture() {
    options.safe_writes = true;
    nodes.Replica(8, 1).Replica(9, 1);
    nodes[1].term = Epoch{5};
    for (const uint8_t node : {1, 2, 3, 8, 9}) nodes[node].safe_writes = true;
    replication.copy = 10;
    replication.progress = {Epoch{5}, 100, true};
  }

  struct Step : CopySets::Decision {
    std::optional<CopySet> propose;
  };
  Step Advance(absl::Duration later = {}) {
    now += later;
    return {sets.Advance(*nodes.As(1), {replication, voted, accepted,
                                        [this](const NodeId& id) { return id == leaving; }, leads,
                                        At(now), hosted}),
            sets.proposed()};
  }
  // A replica has everything up to there.
  void Confirm(uint8_t replica, uint64_t offset, Epoch term = {5}) {
    const CopyId copy{TestNode(replica), replica * 10u};
    std::erase_if(replication.confirmed,
                  [&](const ConfirmedCopy& told) { return told.copy.node == copy.node; });
    replication.confirmed.push_back({copy, term, offset});
  }
  // The host waits from now on for all that it is told to wait for.
  void Obey() { replication.obeys_copies = sets.copies()->number; }
  // Lets a majority accept what is proposed now.
  void Agree() {
    const auto decision = Advance(options.RankUnit());
    REQUIRE(decision.propose);
    accepted = *decision.propose;
    sets.OnCommitted(accepted);
    Advance();
  }
  // Safe writes are possible, with the replica 8.
  void Begin() {
    sets.OnElected(Epoch{5}, {});
    Confirm(8, 100);
    Advance();
    Obey();
    Agree();
    REQUIRE(sets.copies()->state == State::kReady);
  }
  static std::vector<CopyId> Copies(std::initializer_list<uint8_t> replicas) {
    std::vector<CopyId> copies{{TestNode(1), 10}};
    for (const uint8_t n : replicas) copies.push_back({TestNode(n), n * 10u});
    return copies;
  }
};

TEST_CASE("a primary that was not elected since it began has to stand for its own place") {
  Fixture f;
  f.Confirm(8, 100);
  const auto decision = f.Advance();
  CHECK(decision.stand);
  CHECK_FALSE(decision.propose);
  CHECK(f.sets.copies()->state == State::kBeginning);
}

TEST_CASE("an operator's word for an incomplete copy shows before there are enough copies") {
  Fixture f;
  f.options.min_copies = 3;
  f.sets.OnElected(Epoch{5}, {.any = true, .tainted = true});
  f.Advance();
  CHECK(f.sets.copies()->agreed.tainted);
}

TEST_CASE("writes wait for a hosted copy that has missed the first set once it has come as far") {
  Fixture f;
  f.hosted = true;
  f.Begin();
  f.Confirm(9, 99);
  f.Advance();
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8}));
  f.Confirm(9, 100);
  f.Advance();
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8, 9}));
}

TEST_CASE("a replica that wants to go is left out, if enough copies remain") {
  Fixture f;
  f.options.min_copies = 2;
  f.Begin();
  f.leaving = TestNode(8);
  CHECK_FALSE(f.Advance().propose);
  CHECK_FALSE(f.sets.LeftOut(TestNode(8)));
  f.Confirm(9, 100);
  f.Advance();
  f.Obey();
  f.Agree();
  CHECK(f.accepted.members == Fixture::Copies({9}));
  CHECK(f.sets.copies()->must_have == Fixture::Copies({9}));
  CHECK(f.sets.LeftOut(TestNode(8)));
  CHECK_FALSE(f.sets.LeftOut(TestNode(9)));
  SECTION("also one that was about to enter") {
    f.options.min_copies = 1;
    f.leaving.reset();
    f.Advance();
    REQUIRE_FALSE(f.sets.LeftOut(TestNode(8)));
    f.leaving = TestNode(8);
    f.Advance();
    CHECK(f.sets.LeftOut(TestNode(8)));
  }
}

TEST_CASE("a copy whose node is down does not make up for one that wants to go") {
  Fixture f;
  f.options.min_copies = 2;
  f.Begin();
  f.Confirm(9, 100);
  f.Advance();
  f.Obey();
  f.Agree();
  REQUIRE(f.accepted.members == Fixture::Copies({8, 9}));
  f.nodes.Set(9, Health::kFail);
  f.leaving = TestNode(8);
  CHECK_FALSE(f.Advance().propose);
  f.nodes.Set(9, Health::kOnline);
  CHECK(f.Advance().propose);
}

TEST_CASE("a replica that wants to go is needed again when the remaining copy hangs") {
  Fixture f;
  f.options.min_copies = 2;
  f.Begin();
  f.leaving = TestNode(8);
  f.Confirm(9, 100);
  f.Advance();
  f.Obey();
  f.Agree();
  REQUIRE(f.sets.LeftOut(TestNode(8)));
  f.replication.progress.offset = 200;
  f.replication.safe_write_waits = 150;
  f.Confirm(8, 200);
  for (int tick = 0; tick < 30; ++tick) f.Advance(f.options.CopyTimeout() / 10);
  CHECK_FALSE(f.sets.LeftOut(TestNode(8)));
}

TEST_CASE("what a primary has won ends with its role, and with its data") {
  Fixture f;
  f.Begin();
  SECTION("it became a replica, and took over again without votes") { f.sets.OnNewRole(); }
  SECTION("its data was replaced") { f.replication.copy = 11; }
  SECTION("its data was replaced while it did not serve") {
    f.leads = false;
    f.replication.copy = 11;
    f.Advance();
    f.leads = true;
  }
  CHECK(f.Advance().stand);
  CHECK(f.sets.copies()->state == State::kBeginning);
}

TEST_CASE("a copy is proposed when the host waits for it and it has all from before") {
  Fixture f;
  f.sets.OnElected(Epoch{5}, {});
  f.Confirm(8, 100);
  CHECK_FALSE(f.Advance().propose);
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8}));
  f.Confirm(8, 110);
  f.replication.progress.offset = 110;
  CHECK_FALSE(f.Advance().propose);  // The host may still acknowledge without it.
  f.replication.progress.offset = 120;
  f.Obey();
  CHECK_FALSE(f.Advance().propose);  // It may lack what was acknowledged without it.
  f.Confirm(8, 119);
  CHECK_FALSE(f.Advance().propose);
  f.Confirm(8, 120);
  const auto decision = f.Advance();
  REQUIRE(decision.propose);
  CHECK(decision.propose->members == Fixture::Copies({8}));
  CHECK(decision.propose->term == Epoch{5});
}

TEST_CASE("no write is safe before a majority of the voters has accepted the first set") {
  Fixture f;
  f.sets.OnElected(Epoch{5}, {});
  f.Confirm(8, 100);
  f.Advance();
  f.Obey();
  const auto decision = f.Advance();
  REQUIRE(decision.propose);
  f.Advance();
  CHECK_FALSE(f.sets.copies()->SafeUpTo(TestNode(1), 100, f.replication.confirmed));
  f.sets.OnCommitted(*decision.propose);
  f.Advance();
  CHECK(f.sets.copies()->SafeUpTo(TestNode(1), 100, f.replication.confirmed) == 100);
}

TEST_CASE("voters agree to each set anew") {
  Fixture f;
  f.Begin();
  f.Confirm(9, 100);
  f.Advance();
  f.Obey();
  REQUIRE(f.Advance().propose);
  f.Advance();
  CHECK(f.sets.copies()->agreed == f.accepted);
  f.sets.OnCommitted(f.accepted);  // Came late.
  f.Advance();
  CHECK(f.sets.copies()->agreed == f.accepted);
}

TEST_CASE("a safe write waits for the copies of the agreed set and of the proposed one") {
  Fixture f;
  f.Begin();
  f.Confirm(9, 100);
  f.Advance();
  f.Obey();
  const auto decision = f.Advance();
  REQUIRE(decision.propose);
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8, 9}));
  f.Confirm(9, 90);
  CHECK(f.sets.copies()->SafeUpTo(TestNode(1), 100, f.replication.confirmed) == 90);
}

TEST_CASE("what a copy confirmed to another leader of the shard does not count") {
  Fixture f;
  f.Begin();
  f.Confirm(8, 100, Epoch{4});
  CHECK(f.sets.copies()->SafeUpTo(TestNode(1), 100, f.replication.confirmed) == 0);
  f.Confirm(9, 100, Epoch{4});
  f.Advance();
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8}));
}

TEST_CASE("a replica confirms nothing to a primary of an earlier term than it knows") {
  Fixture f;
  f.nodes[8].term = Epoch{5};
  const auto term = [&f] {
    f.sets.Advance(*f.nodes.As(8),
                   {f.replication, f.voted, f.accepted, [](const NodeId&) { return false; },
                    /*leads=*/false, At(f.now)});
    return f.sets.copies()->term;
  };
  CHECK(term() == Epoch{5});
  f.nodes[8].term = Epoch{6};
  CHECK(term() == Epoch{0});
}

TEST_CASE("nobody waits for a copy that is far behind, until it has come near") {
  Fixture f;
  f.sets.OnElected(Epoch{5}, {});
  f.replication.progress.offset = 1000;
  f.Advance();
  f.Advance(f.options.CopyTimeout());
  f.Confirm(8, 999);
  f.Advance();
  CHECK(f.sets.copies()->must_have == Fixture::Copies({}));
  f.Confirm(8, 1000);
  f.Advance();
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8}));
}

TEST_CASE("how far the data had come in an earlier role does not matter") {
  Fixture f;
  f.Begin();
  f.Advance(f.options.CopyTimeout());
  f.sets.OnElected(Epoch{5}, {});
  f.replication.progress.offset = 10;
  f.Confirm(8, 10);
  f.Advance(f.options.CopyTimeout());
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8}));
}

TEST_CASE("a copy leaves the set when it keeps a safe write waiting, and not otherwise") {
  Fixture f;
  f.Begin();
  f.options.min_copies = 1;
  f.replication.progress.offset = 200;
  CHECK_FALSE(f.Advance().propose);
  CHECK_FALSE(f.Advance(absl::Hours(1)).propose);
  f.replication.safe_write_waits = 150;
  CHECK_FALSE(f.Advance().propose);
  SECTION("too slow") {
    CHECK_FALSE(f.Advance(f.options.CopyTimeout() - absl::Milliseconds(1)).propose);
    f.Advance(absl::Milliseconds(1));
  }
  SECTION("its node has failed") { f.nodes.Set(8, Health::kPfail); }
  const auto decision = f.Advance(f.options.RankUnit());
  REQUIRE(decision.propose);
  CHECK(decision.propose->members == Fixture::Copies({}));
  // Until the voters agree it may still be elected.
  CHECK(f.sets.copies()->must_have == Fixture::Copies({8}));
  f.sets.OnCommitted(*decision.propose);
  f.Advance();
  CHECK(f.sets.copies()->must_have == Fixture::Copies({}));
}

TEST_CASE("with too few copies there are no safe writes, until one has caught up") {
  Fixture f;
  f.Begin();
  f.replication.safe_write_waits = 150;
  f.Advance();
  const auto decision = f.Advance(f.options.CopyTimeout());
  CHECK_FALSE(decision.propose);
  CHECK(f.sets.copies()->state == State::kTooFew);
  f.replication.safe_write_waits.reset();
  f.Advance(absl::Hours(1));
  CHECK(f.sets.copies()->state == State::kTooFew);
  f.Confirm(8, 150);
  f.Advance();
  CHECK(f.sets.copies()->state == State::kReady);
}

TEST_CASE("a new primary that too few copies follow says so") {
  Fixture f;
  f.sets.OnElected(Epoch{5}, {});
  f.Advance();
  SECTION("when the others had time to hear of the election") {
    f.Advance(f.options.node_timeout - absl::Milliseconds(1));
    CHECK(f.sets.copies()->state == State::kBeginning);
    f.Advance(absl::Milliseconds(1));
  }
  SECTION("at once if the shard has no other node") {
    f.nodes.Set(8, Health::kPfail).Set(9, Health::kFail);
    f.Advance();
    f.nodes.Set(8, Health::kOnline);
  }
  CHECK(f.sets.copies()->state == State::kTooFew);
  f.Confirm(8, 100);
  f.Advance();
  f.Obey();
  f.Agree();
  CHECK(f.sets.copies()->state == State::kReady);
}

TEST_CASE("data that is made anew enters as another copy, and the old one leaves") {
  Fixture f;
  f.Begin();
  const CopyId anew{TestNode(8), 81};
  f.replication.confirmed = {{anew, Epoch{5}, 100}};
  f.Advance();
  CHECK(f.sets.copies()->must_have.size() == 3);
  f.Obey();
  const auto decision = f.Advance(f.options.RankUnit());
  REQUIRE(decision.propose);
  CHECK(decision.propose->members == std::vector<CopyId>{{TestNode(1), 10}, anew});
}

TEST_CASE("a primary whose voters voted later stands again, and goes on meanwhile") {
  Fixture f;
  f.Begin();
  f.voted = Epoch{6};
  CHECK(f.Advance().stand);
  CHECK(f.sets.copies()->state == State::kReady);
  f.sets.OnElected(Epoch{7}, {});
  f.nodes[1].term = Epoch{7};
  f.voted = Epoch{7};
  CHECK_FALSE(f.Advance().stand);
  CHECK(f.sets.copies()->state == State::kBeginning);
}

TEST_CASE("switched off, the shard gets an open set, so that any copy can be elected again") {
  Fixture f;
  f.Begin();
  f.options.safe_writes = false;
  const auto decision = f.Advance(f.options.RankUnit());
  REQUIRE(decision.propose);
  CHECK(decision.propose->open());
  CHECK(f.sets.copies()->state == State::kOff);
  f.sets.OnCommitted(*decision.propose);
  f.accepted = *decision.propose;
  CHECK_FALSE(f.Advance(absl::Hours(1)).propose);
}

TEST_CASE("safe writes begin when all voters and the whole shard have them switched on") {
  Fixture f;
  f.nodes[GENERATE(3, 8)].safe_writes = false;
  f.Confirm(8, 100);
  CHECK_FALSE(f.Advance().stand);
  CHECK(f.sets.copies()->state == State::kOff);
  SECTION("and then they do not end because another node has them off") {
    f.accepted = {Epoch{4}, 1, Fixture::Copies({8})};
  }
  SECTION("nor is that forgotten with the last primary") {
    f.sets.OnElected(Epoch{5}, {.any = true});
  }
  f.Advance();
  CHECK(f.sets.copies()->state == State::kBeginning);
}

TEST_CASE("what the voters have agreed to holds, though this primary had no vote then") {
  Fixture f;
  f.Begin();
  f.accepted = {};
  SECTION("when another node has safe writes off") {
    f.nodes[3].safe_writes = false;
    f.Advance();
    CHECK(f.sets.copies()->state == State::kReady);
  }
  SECTION("until safe writes are switched off here") {
    f.options.safe_writes = false;
    const auto decision = f.Advance(f.options.RankUnit());
    REQUIRE(decision.propose);
    CHECK(decision.propose->open());
  }
}

TEST_CASE("a set after an election in spite of the voters' knowledge says so") {
  Fixture f;
  f.sets.OnElected(Epoch{5}, {.tainted = true});
  f.Confirm(8, 100);
  f.Advance();
  f.Obey();
  const auto decision = f.Advance();
  REQUIRE(decision.propose);
  CHECK(decision.propose->tainted);
}

TEST_CASE("a restarted primary shows its taint before it is elected") {
  Fixture f;
  f.accepted = {Epoch{5}, 1, Fixture::Copies({8}), /*tainted=*/true};
  CHECK(f.Advance().stand);
  CHECK(f.sets.copies()->agreed.tainted);
}

TEST_CASE("a primary that goes on without what lost voters knew says so, and tells the voters") {
  Fixture f;
  f.Begin();
  f.accepted.tainted = true;
  const auto decision = f.Advance();
  CHECK(f.sets.copies()->agreed.tainted);
  REQUIRE(decision.propose);
  CHECK(decision.propose->tainted);
  f.Agree();
  CHECK_FALSE(f.Advance(f.options.RankUnit()).propose);
}

TEST_CASE("no more copies are waited for than a set can have") {
  Fixture f;
  f.sets.OnElected(Epoch{5}, {});
  for (uint8_t n = 20; n < 20 + kMaxCopies; ++n) {
    f.nodes.Replica(n, 1);
    f.nodes[n].safe_writes = true;
    f.Confirm(n, 100);
  }
  f.Advance();
  CHECK(f.sets.copies()->must_have.size() == kMaxCopies);
}

}  // namespace
}  // namespace clusterkit
