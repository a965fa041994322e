// Two processes with one node id, and restarts that must not be taken for that.

#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

constexpr absl::Duration kRedialPause = absl::Milliseconds(50);

TEST_CASE("a second process of a peer is refused while the first one answers") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const std::optional<LinkId> first = node.LinkTo(2);
  for (int attempt = 0; attempt < 3; ++attempt) {
    node.DialIn(2, /*incarnation=*/2);
    CHECK_FALSE(node.Bears(2));
    node.Advance(kRedialPause);
  }
  REQUIRE_FALSE(node.Events<PeerRefused>().empty());
  CHECK(node.Events<PeerRefused>()[0].text.starts_with("two processes have one node id"));
  CHECK(node.LinkTo(2) == first);
}

TEST_CASE("a restarted peer is admitted when the link to its former process breaks") {
  CoreWithPeers node(ViewBuilder(3), 1);
  node.Silence(2);
  node.DialIn(2, /*incarnation=*/2);
  CHECK_FALSE(node.Bears(2));
  node.Refuse(2);
  node.BreakLink(2, LinkDownCause::kReset);
  node.DialIn(2, /*incarnation=*/2);
  CHECK(node.Bears(2));
  CHECK(node.Events<PeerRefused>().empty());
}

TEST_CASE("a restarted peer is admitted when its former process is silent for one round") {
  CoreWithPeers node(ViewBuilder(3), 1);
  node.Silence(2);
  node.DialIn(2, /*incarnation=*/2);
  node.Advance(node.core().options().RoundLength() - kRedialPause);
  node.DialIn(2, /*incarnation=*/2);
  CHECK_FALSE(node.Bears(2));
  node.Advance(kRedialPause);
  node.DialIn(2, /*incarnation=*/2);
  CHECK(node.Bears(2));
  CHECK(node.Events<PeerRefused>().empty());
}

TEST_CASE("a node ends if a member says that it is a twin, and not if a stranger does") {
  CoreWithPeers node(ViewBuilder(3), 1);
  node.Advance(absl::Seconds(3));
  const Goodbye twin{Goodbye::Reason::kProtocol, "two processes have one node id: elsewhere"};
  node.HearOn(node.core().OnAccept("10.0.9.9", node.now()), twin);
  CHECK(node.Events<Halted>().empty());
  CHECK(node.core().view().serve_until() > node.now());

  node.HearOn(*node.LinkTo(2), twin);
  REQUIRE(node.Events<Halted>().size() == 1);
  CHECK(absl::IsAlreadyExists(node.Events<Halted>()[0].cause));
  node.Advance(absl::Seconds(1));
  CHECK(node.core().view().serve_until() <= node.now());
  CHECK(node.Status().links.empty());
}

}  // namespace
}  // namespace clusterkit
