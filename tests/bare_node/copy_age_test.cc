// How old the copy of a replica counts, so whether it may stand for election.

#include "clusterkit/replication_status.h"
#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

// Shard 1 has the replicas 8 and 9.
ViewBuilder Nodes() {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1).Replica(9, 1);
  return nodes;
}

// What became of the election after the primary failed.
bool Stands(const CoreWithPeers& replica) {
  const bool stands = !replica.Events<ElectionScheduled>().empty();
  const auto refusals = replica.Events<ElectionNotEligible>();
  if (!stands) {
    REQUIRE(refusals.size() == 1);
    CHECK(refusals[0].reason == Ineligible::kDataTooOld);
  }
  return stands;
}

TEST_CASE("a replica whose link to its primary was up stands with its copy") {
  CoreWithPeers replica(Nodes(), 8);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  replica.Report({.progress = kFullCopy});
  replica.HearOfFailure(1, 2, 3);
  CHECK(Stands(replica));
}

TEST_CASE("after a start a copy is infinitely old until the link to the primary was up") {
  CoreWithPeers replica(Nodes(), 8);
  replica.Report({.progress = kFullCopy});  // The last byte came just now, says the host.
  replica.HearOfFailure(1, 2, 3);
  CHECK_FALSE(Stands(replica));
}

TEST_CASE("a report about another node's link says nothing of the age of a copy") {
  CoreWithPeers replica(Nodes(), 8);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(2)});
  replica.Report({.progress = kFullCopy});
  replica.HearOfFailure(1, 2, 3);
  CHECK_FALSE(Stands(replica));
}

TEST_CASE("the age of a copy is counted from the last byte, as told when the link broke") {
  CoreWithPeers replica(Nodes(), 8);
  const absl::Duration limit = replica.core().options().ReplicaValidity();
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  const absl::Duration silence = GENERATE(absl::Seconds(0), absl::Seconds(1));
  replica.Report(
      {.progress = kFullCopy, .since_last_io = limit - absl::Milliseconds(500) + silence});
  replica.Report({.progress = kFullCopy});  // Nothing can have come since.
  replica.HearOfFailure(1, 2, 3);
  CHECK(Stands(replica) == (silence == absl::ZeroDuration()));
}

TEST_CASE("a primary that was replaced does not know what its data lacks") {
  CoreWithPeers replaced(Nodes(), 1);
  replaced.Report({.progress = kFullCopy});
  Header successor = replaced.ClaimOf(8, ViewBuilder::SlotsOf(1), Epoch{7});
  successor.current_epoch = Epoch{7};
  replaced.Hear(successor);
  REQUIRE(replaced.core().Status(replaced.now()).role == Role::kReplica);
  replaced.Report({.progress = kFullCopy});
  replaced.HearOfFailure(8, 2, 3);
  CHECK_FALSE(Stands(replaced));
}

TEST_CASE("with another primary the age of a copy is unknown anew") {
  CoreWithPeers replica(Nodes(), 8);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  Header successor = replica.HeaderOf(9);
  successor.role = Role::kPrimary;
  successor.primary.reset();
  successor.config_epoch = successor.current_epoch = Epoch{7};
  successor.claim = ViewBuilder::SlotsOf(1);
  successor.claim_digest = successor.claim->Digest();
  replica.Hear(successor);
  // Was under way when the primary changed.
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  const bool linked = GENERATE(false, true);
  if (linked) replica.Report({.progress = kFullCopy, .linked_to = TestNode(9)});
  replica.Report({.progress = kFullCopy});
  replica.HearOfFailure(9, 2, 3);
  CHECK(Stands(replica) == linked);
}

TEST_CASE("what a host reads right after a long sleep does not make its copy younger") {
  CoreWithPeers replica(Nodes(), 8);
  const absl::Duration limit = replica.core().options().ReplicaValidity();
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  replica.Sleep(limit + absl::Seconds(1));
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  const bool goes_on = GENERATE(false, true);
  if (goes_on) {
    replica.Advance(absl::Seconds(2));
    replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  }
  replica.Report({.progress = kFullCopy});
  replica.HearOfFailure(1, 2, 3);
  CHECK(Stands(replica) == goes_on);
}

TEST_CASE("a copy whose first bytes are read right after a sleep is as old as that sleep") {
  CoreWithPeers replica(Nodes(), 8);
  const Options& options = replica.core().options();
  const absl::Duration stall = options.HandshakeTimeout() + absl::Milliseconds(200);
  const bool long_sleep = GENERATE(false, true);
  replica.Sleep(long_sleep ? options.ReplicaValidity() + absl::Seconds(1) : stall);
  if (GENERATE(false, true)) {  // The process stalls again before it has emptied its buffers.
    replica.Report({});
    replica.Sleep(stall);
  }
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  replica.Report({.progress = kFullCopy});
  replica.HearOfFailure(1, 2, 3);
  CHECK(Stands(replica) == !long_sleep);
}

TEST_CASE("a report that has waited through a sleep keeps the silence before that sleep") {
  CoreWithPeers replica(Nodes(), 8);
  const Options& options = replica.core().options();
  const absl::Duration silence = options.ReplicaValidity() - absl::Seconds(1);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1), .since_last_io = silence});
  replica.Sleep(options.HandshakeTimeout() + absl::Seconds(2));
  replica.Report({.progress = kFullCopy, .since_last_io = silence});
  replica.HearOfFailure(1, 2, 3);
  CHECK_FALSE(Stands(replica));
}

TEST_CASE("a silence that includes a sleep does not count that sleep twice") {
  CoreWithPeers replica(Nodes(), 8);
  const absl::Duration sleep = replica.core().options().ReplicaValidity() * 3 / 4;
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  replica.Sleep(sleep);
  replica.Report({.progress = kFullCopy, .since_last_io = sleep});
  replica.HearOfFailure(1, 2, 3);
  CHECK(Stands(replica));
}

TEST_CASE("a link that is made after a long sleep makes a copy young at once") {
  CoreWithPeers replica(Nodes(), 8);
  const absl::Duration limit = replica.core().options().ReplicaValidity();
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  replica.Sleep(limit + absl::Seconds(1));
  const bool made_anew = GENERATE(false, true);
  if (made_anew) replica.Report({.progress = kFullCopy, .since_last_io = limit + absl::Seconds(1)});
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  replica.Report({.progress = kFullCopy});
  replica.HearOfFailure(1, 2, 3);
  CHECK(Stands(replica) == made_anew);
}

TEST_CASE("an operator may have a copy of unknown age elected") {
  CoreWithPeers replica(Nodes(), 8);
  replica.Report({.progress = kFullCopy});
  REQUIRE(
      replica
          .Do([](NodeCore& core, Instant now) { return core.Failover(FailoverMode::kForce, now); })
          .ok());
  CHECK(replica.Events<ElectionStarted>().size() == 1);
}

}  // namespace
}  // namespace clusterkit
