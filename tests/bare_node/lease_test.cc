// Whom a voter supports, and what a primary does that lacks support.

#include <vector>

#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

// Whether the voter's answer to a ping of the peer counts towards the peer's lease.
bool Supports(CoreWithPeers& voter, uint8_t peer) {
  voter.Hear(peer);
  return !voter.ToldTo<Heartbeat>(peer).back().body.withholds_lease;
}

TEST_CASE("a voter supports owners of slots, as it knows them, and nobody else") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 2);
  CoreWithPeers voter(nodes, 1);
  CHECK(Supports(voter, 2));
  CHECK_FALSE(Supports(voter, 9));
  voter.HearClaim(3, ViewBuilder::SlotsOf(2), Epoch{9});
  CHECK_FALSE(Supports(voter, 2));  // It still claims its slots.
}

TEST_CASE("a voter does not support a primary while its vote for a successor may count") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 2);
  CoreWithPeers voter(nodes, 1);
  FailoverAuthRequest request = voter.RequestFor(2);
  request.primary_consents = true;
  voter.Hear(9, request);
  CHECK_FALSE(Supports(voter, 2));
  voter.Hear(9, FailoverAuthWithdraw{TestShard(2), request.epoch});
  CHECK(Supports(voter, 2));
}

TEST_CASE("a primary whose lease is about to end asks voters again that do not support it") {
  CoreWithPeers primary(ViewBuilder(3), 1);
  const Options& options = primary.core().options();
  for (const uint8_t voter : {2, 3}) primary.Silence(voter);
  const auto pings = [&](uint8_t voter) { return primary.ToldTo<Heartbeat>(voter); };
  const absl::Duration lease = primary.core().view().serve_until() - primary.now();
  REQUIRE(lease > options.ServeLease() / 4);
  primary.Advance(lease - options.ServeLease() / 8);
  for (const uint8_t voter : {2, 3}) {
    Heartbeat pong;
    pong.kind = Heartbeat::Kind::kPong;
    pong.stamp = pings(voter).back().body.stamp;
    pong.withholds_lease = true;
    primary.HearOn(*primary.LinkTo(voter), Message{primary.HeaderOf(voter), pong});
  }
  const size_t before[] = {pings(2).size(), pings(3).size()};
  primary.Advance(options.RankUnit() * 2);
  CHECK(pings(2).size() > before[0]);
  CHECK(pings(3).size() > before[1]);
}

TEST_CASE("of many voters a majority is asked, and all if those do not answer") {
  constexpr uint8_t kVoters = 20;
  CoreWithPeers primary(ViewBuilder(kVoters), 1);
  const absl::Duration lease = primary.core().options().ServeLease();
  const auto pings = [&] {
    std::vector<size_t> sent;
    for (uint8_t n = 2; n <= kVoters; ++n) sent.push_back(primary.ToldTo<Heartbeat>(n).size());
    return sent;
  };
  // How many are pinged at once, the next time that it is more than one.
  const auto asked = [&] {
    for (;;) {
      const std::vector<size_t> before = pings();
      primary.Advance(absl::Milliseconds(1));
      const std::vector<size_t> after = pings();
      int more = 0;
      for (size_t i = 0; i < before.size(); ++i) more += after[i] > before[i] ? 1 : 0;
      if (more > 1) return more;
    }
  };
  primary.Advance(lease);
  CHECK(asked() < kVoters - 1);
  for (uint8_t n = 2; n <= kVoters / 2; ++n) primary.Silence(n);
  primary.Advance(2 * lease);
  CHECK(primary.core().view().serve_until() > primary.now());
}

}  // namespace
}  // namespace clusterkit
