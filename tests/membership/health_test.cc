// What a node concludes about the health of its peers, and whom it tells.

#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

Health HealthOf(const CoreWithPeers& node, uint8_t peer) {
  return node.core().view().Find(TestNode(peer))->health;
}

TEST_CASE("refused connections are evidence against a peer that broke its link, not otherwise") {
  const auto [cause, expected] = GENERATE(table<LinkDownCause, HealthChanged::Cause>(
      {{LinkDownCause::kReset, HealthChanged::Cause::kCrashEvidence},
       {LinkDownCause::kOverflow, HealthChanged::Cause::kSilence},
       {LinkDownCause::kLocal, HealthChanged::Cause::kSilence}}));
  CoreWithPeers node(ViewBuilder(3), 1);
  node.Refuse(2);
  node.BreakLink(2, cause);
  node.Advance(2 * node.core().options().node_timeout);
  const auto changes = node.Events<HealthChanged>();
  REQUIRE_FALSE(changes.empty());
  CHECK(changes[0].id == TestNode(2));
  CHECK(changes[0].cause == expected);
}

TEST_CASE("a link that brings no answers is dialled anew, though the peer speaks on its own link") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const std::optional<LinkId> first = node.LinkTo(2);
  const bool answers = GENERATE(true, false);
  if (!answers) node.Silence(2);
  for (int i = 0; i < 8; ++i) {
    node.Hear(2);
    node.Advance(node.core().options().node_timeout / 4);
  }
  CHECK((node.LinkTo(2) == first) == answers);
}

TEST_CASE("a suspected peer that speaks on its own link does not delay the new dial") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const absl::Duration timeout = node.core().options().node_timeout;
  node.Advance(2 * timeout);
  const std::optional<LinkId> first = node.LinkTo(2);
  node.Silence(2);
  node.HearOfFailure(2, 3, 1);
  const auto pinged = [&] { return node.Status().nodes[1].ping_age.has_value(); };
  for (int i = 0; i < 8 && !pinged(); ++i) node.Advance(timeout / 8);
  REQUIRE(pinged());
  for (int i = 0; i < 5; ++i) {
    node.Hear(2);
    node.Advance(timeout / 8);
  }
  CHECK(node.LinkTo(2) != first);
}

TEST_CASE("the status tells when a peer last spoke, even if that peer answers no ping") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const auto silence_of = [&](uint8_t peer) {
    const std::vector<NodeStatus> nodes = node.Status().nodes;
    const auto id_of = [](const NodeStatus& entry) { return entry.view.id; };
    return std::ranges::find(nodes, TestNode(peer), id_of)->silence;
  };
  node.Silence(2);
  node.Advance(node.core().options().node_timeout);
  node.Hear(2);
  node.Advance(absl::Milliseconds(100));
  CHECK(silence_of(2) == absl::Milliseconds(100));
  CHECK_FALSE(silence_of(1).has_value());
}

TEST_CASE("an answer on a new link to what was asked on an old one is no answer") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const auto answered = [&] {
    const auto nodes = node.Status().nodes;
    return std::any_of(nodes.begin(), nodes.end(), [](const NodeStatus& entry) {
      return entry.view.id == TestNode(2) && entry.pong_age == absl::ZeroDuration();
    });
  };
  node.Silence(2);
  node.Advance(node.core().options().node_timeout * 3 / 4);
  Heartbeat answer;
  answer.kind = Heartbeat::Kind::kPong;
  answer.stamp = node.ToldTo<Heartbeat>(2).back().body.stamp;
  const Message message{node.HeaderOf(2), answer};
  SECTION("the old link") {
    node.HearOn(*node.LinkTo(2), message);
    CHECK(answered());
  }
  SECTION("a new link") {
    node.BreakLink(2, LinkDownCause::kReset);
    node.Advance(absl::Milliseconds(100));
    node.HearOn(*node.LinkTo(2), message);
    CHECK_FALSE(answered());
  }
}

TEST_CASE("a voter tells the replicas of a suspect what it thinks, and when that has changed") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 2);
  CoreWithPeers voter(nodes, 1);
  const auto told = [&] {
    std::vector<bool> suspected;
    for (const auto& report : voter.ToldTo<SuspicionReport>(9)) {
      for (const auto& item : report.body.items) suspected.push_back(item.suspected);
    }
    return suspected;
  };
  voter.Silence(2);
  voter.Advance(2 * voter.core().options().node_timeout);
  CHECK(told() == std::vector<bool>{true});
  voter.EndSilence(2);
  voter.Advance(2 * voter.core().options().node_timeout);
  CHECK(told() == std::vector<bool>{true, false});
}

TEST_CASE("what a node reported as a voter is void when it has lost its vote, for good") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 2);
  CoreWithPeers node(nodes, 1);
  const auto reports = [&] {
    for (const NodeStatus& entry : node.Status().nodes) {
      if (entry.view.id == TestNode(2)) return entry.failure_reports;
    }
    return -1;
  };
  Header reporter = node.HeaderOf(9);
  const auto say = [&](Voting voting) {
    reporter.voting = voting;
    node.Hear(reporter);
  };
  say(Voting::kAlways);
  node.Hear(9, SuspicionReport{{{TestNode(2), /*suspected=*/true}}});
  REQUIRE(reports() == 1);
  say(Voting::kWithSlots);
  say(Voting::kAlways);
  CHECK(reports() == 0);
}

TEST_CASE("a failed primary that answers again stays failed while a vote against it may count") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 2);
  CoreWithPeers voter(nodes, 1);
  const absl::Duration timeout = voter.core().options().node_timeout;
  voter.HearOfFailure(2, 3, 1);
  voter.Advance(timeout);
  FailoverAuthRequest request = voter.RequestFor(2);
  request.round = kLongestRound;
  voter.Hear(9, request);
  REQUIRE(voter.Events<VoteCast>().back().reason == VoteRefusal::kNone);
  voter.EndSilence(2);
  voter.Advance(kLongestRound);
  CHECK(HealthOf(voter, 2) == Health::kFail);
  voter.Hear(9, FailoverAuthWithdraw{TestShard(2), request.epoch});
  voter.Advance(timeout);
  CHECK(HealthOf(voter, 2) == Health::kOnline);
}

}  // namespace
}  // namespace clusterkit
