// What a node leaves undone while its host hangs.

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

// Shard 1 has the replica 8.
struct Hanging : CoreWithPeers {
  Hanging(uint8_t primaries, uint8_t self) : CoreWithPeers(Nodes(primaries), self) {
    ReportAlive();
    Report({.progress = {Epoch{}, 100, true}, .linked_to = TestNode(1)});
    Advance(core().options().HostStallTimeout() + absl::Milliseconds(1));
  }
  static ViewBuilder Nodes(uint8_t primaries) {
    ViewBuilder nodes(primaries);
    nodes.Replica(8, 1);
    return nodes;
  }
  void ReportAlive() {
    REQUIRE(Do([](NodeCore& core, Instant now) {
              core.ReportHostAlive(now);
              return absl::OkStatus();
            }).ok());
  }
};

TEST_CASE("the lease of a primary ends while its host hangs, even if nobody else votes") {
  Hanging primary(1, 1);
  primary.Advance(primary.core().options().ServeLease());
  CHECK(primary.core().view().serve_until() <= primary.now());
  primary.ReportAlive();
  CHECK(primary.core().view().serve_until() > primary.now());
}

TEST_CASE("a replica whose host hangs does not stand for election") {
  Hanging replica(3, 8);
  replica.HearOfFailure(1, 2, 3);
  CHECK(replica.Events<ElectionScheduled>().empty());
  replica.ReportAlive();
  CHECK(replica.Events<ElectionScheduled>().size() == 1);
}

TEST_CASE("a primary that steps down falls silent while it suspects all of its successors") {
  CoreWithPeers primary(Hanging::Nodes(3), 1);
  const bool answers = GENERATE(true, false);
  if (!answers) primary.Silence(8);
  primary.Advance(2 * primary.core().options().node_timeout);
  REQUIRE(primary
              .Do([](NodeCore& core, Instant now) {
                core.ReportStepDown(std::vector{TestNode(8)}, now);
                return absl::OkStatus();
              })
              .ok());
  primary.Advance(absl::Milliseconds(200));
  CHECK(primary.Events<HostStalled>().size() == (answers ? 0 : 1));
}

TEST_CASE("a node whose host hangs answers no pings") {
  Hanging node(3, 1);
  Hello hello;
  hello.sender = TestNode(2);
  hello.shard = TestShard(2);
  hello.incarnation = 1;
  const LinkId link = node.core().OnAccept("10.0.0.2", node.now());
  node.core().OnFrame(link, hello, node.now());
  node.core().TakeReady();
  const auto answers = [&] {
    node.core().OnFrame(link, Message{node.HeaderOf(2), Heartbeat()}, node.now());
    return !node.core().TakeReady().prompt.empty();
  };
  CHECK_FALSE(answers());
  node.ReportAlive();
  CHECK(answers());
}

}  // namespace
}  // namespace clusterkit
