#include "membership/serving.h"

#include <algorithm>
#include <memory>

#include "bare_node/gossip/lease_quorum.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;

// This is primary 1, as long after its start as a test says.
struct Fixture {
  Options options = Options::Loopback();
  ViewBuilder nodes;
  VoterSets sets;
  Serving serving{options, /*restarted=*/false, At({})};
  LeaseQuorum quorum{options, sets};
  std::shared_ptr<const ClusterView> view;

  explicit Fixture(int primaries) : nodes(primaries) { Look(); }
  void Look() {
    view = nodes.As(1);
    sets.Follow(*view);
  }
  void Answers(uint8_t voter, absl::Duration sent) {
    quorum.OnVoterAnswered(TestNode(voter), sets.own(), At(sent));
  }
  // For how long after `t` this node may serve.
  absl::Duration LeaseAt(absl::Duration t) {
    const auto end = quorum.LeaseEnd(*view, At(t));
    if (end && serving.MayServe(*view, At(t))) serving.Extend({*end});
    return std::max(serving.lease()->until() - At(t), absl::ZeroDuration());
  }
};

TEST_CASE("a lease begins when a majority was asked, not when it answered") {
  Fixture f(5);
  f.Answers(2, Milliseconds(10));
  CHECK(f.LeaseAt(Milliseconds(50)) == absl::ZeroDuration());
  f.Answers(3, Milliseconds(20));
  CHECK(f.LeaseAt(Milliseconds(50)) == f.options.ServeLease() - Milliseconds(40));
  f.Answers(4, Milliseconds(50));
  CHECK(f.LeaseAt(Milliseconds(50)) == f.options.ServeLease() - Milliseconds(30));
}

TEST_CASE("the last voter needs nobody's answer, as soon as it counts itself alone") {
  Fixture f(2);
  f.nodes.Remove(2);
  f.view = f.nodes.As(1);
  CHECK_FALSE(f.quorum.Confirmed(*f.view, At({})));
  f.sets.Follow(*f.view);
  CHECK(f.quorum.Confirmed(*f.view, At({})));
}

TEST_CASE("answers to another role are no reason to serve") {
  Fixture f(3);
  f.Answers(2, Milliseconds(10));
  CHECK(f.quorum.Confirmed(*f.view, At(Milliseconds(20))));
  f.quorum.OnNewRole(At(Milliseconds(20)));
  f.Answers(2, Milliseconds(15));  // On its way at that moment.
  CHECK_FALSE(f.quorum.Confirmed(*f.view, At(Milliseconds(20))));
}

TEST_CASE("who voted for its successor serves again when the successor has lost") {
  Fixture f(3);
  f.nodes.Replica(9, 1);
  f.Look();
  f.quorum.OnVotedForSuccessor(TestNode(9), /*until=*/At(Milliseconds(100)));
  f.Answers(2, Milliseconds(110));
  CHECK(f.LeaseAt(Milliseconds(120)) == absl::ZeroDuration());
  Header replica;
  replica.sender = TestNode(9);
  replica.role = Role::kReplica;
  f.quorum.OnSuccessorSpoke(replica, /*asked=*/At(Milliseconds(90)));
  CHECK(f.LeaseAt(Milliseconds(120)) == absl::ZeroDuration());  // It may have won since.
  f.quorum.OnSuccessorSpoke(replica, /*asked=*/At(Milliseconds(110)));
  CHECK(f.LeaseAt(Milliseconds(120)) > absl::ZeroDuration());
}

TEST_CASE("a node whose host hangs gets no lease") {
  Fixture f(1);
  f.serving.OnHostAlive(At({}));
  CHECK(f.LeaseAt(f.options.HostStallTimeout()) > absl::ZeroDuration());
  const absl::Duration later = f.options.HostStallTimeout() + f.options.ServeLease();
  CHECK(f.LeaseAt(later) == absl::ZeroDuration());
}

}  // namespace
}  // namespace clusterkit
