// An epoch out of all proportion, wherever in a message it stands, uses up few epochs and parts
// nobody from the others.

#include <cstdint>
#include <limits>
#include <memory>
#include <utility>

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

constexpr uint64_t kStep = uint64_t{1} << 32;
constexpr uint64_t kGreatest = std::numeric_limits<uint64_t>::max();
// All that peers show; see CoreWithPeers.
constexpr uint64_t kUsual = 9;

SlotUpdate UpdateAt(uint64_t epoch) {
  return {TestNode(2), TestShard(2), Epoch{epoch}, ViewBuilder::SlotsOf(2)};
}

FailoverAuthRequest RequestAt(uint64_t epoch) {
  FailoverAuthRequest request;
  request.epoch = Epoch{epoch};
  request.primary = TestNode(2);
  return request;
}

Epoch CurrentEpochOf(const CoreWithPeers& node) { return node.Status().current_epoch; }

Epoch ConfigEpochOf(const CoreWithPeers& node, uint8_t n) {
  return node.core().view().Find(TestNode(n))->config_epoch;
}

TEST_CASE("an epoch within a step is adopted at once") {
  CoreWithPeers node(ViewBuilder(3), 1);
  REQUIRE(CurrentEpochOf(node) == Epoch{kUsual});
  node.Hear(3, UpdateAt(kUsual + kStep));
  CHECK(CurrentEpochOf(node) == Epoch{kUsual + kStep});
  CHECK(ConfigEpochOf(node, 2) == Epoch{kUsual + kStep});
}

TEST_CASE("of a greater epoch only a step is adopted, however often it is shown") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const uint64_t epoch = GENERATE(kUsual + kStep + 1, kGreatest);
  Header header = node.HeaderOf(3);
  header.current_epoch = Epoch{epoch};
  for (int i = 0; i < 3; ++i) {
    node.Hear(3, UpdateAt(epoch));
    node.Hear(3, RequestAt(epoch));
    node.Hear(header);
  }
  CHECK(CurrentEpochOf(node) == Epoch{kUsual + kStep});
  CHECK(ConfigEpochOf(node, 2) == Epoch{2});
  CHECK(node.Bears(3));
  CHECK(node.Events<PeerRefused>().empty());
  CHECK(node.Events<VoteCast>().empty());
  CHECK(node.Do([](NodeCore& core, Instant now) {
              return core.BumpEpoch(now) ? absl::OkStatus() : absl::InternalError("no room");
            })
            .ok());
}

// Node 2 was lifted by lies, then won an election.
TEST_CASE("a node that is steps ahead is heard all the time, and caught up with") {
  constexpr uint64_t kSteps = 3;
  CoreWithPeers node(ViewBuilder(3), 1);
  Header lifted = node.HeaderOf(2);
  lifted.config_epoch = lifted.current_epoch = Epoch{kUsual + kSteps * kStep};
  SlotSet more = ViewBuilder::SlotsOf(2);
  more.Add(ViewBuilder::SlotsOf(3));
  lifted.claim = more;
  lifted.claim_digest = more.Digest();
  node.Hear(lifted);
  CHECK(node.core().view().slots().CountOf(TestNode(2)) == 100);
  node.Advance(kSteps * node.core().options().HandshakeTimeout());
  CHECK(node.core().view().slots().CountOf(TestNode(2)) == 200);
  CHECK(ConfigEpochOf(node, 2) == lifted.config_epoch);
  CHECK(node.Events<HealthChanged>().empty());
}

TEST_CASE("an operator cannot set a config epoch that peers would take long to follow") {
  Options options = Options::Loopback();
  options.bus = options.client = {"10.0.0.1", 17000};
  const Instant now = At(absl::ZeroDuration());
  const std::unique_ptr<NodeCore> core = *NodeCore::Create(options, std::nullopt, 1, now);
  for (const uint64_t epoch : {kStep + 1, kGreatest}) {
    CHECK(core->SetConfigEpoch(Epoch{epoch}, now).code() == absl::StatusCode::kInvalidArgument);
  }
  CHECK(core->SetConfigEpoch(Epoch{kStep}, now).ok());
}

TEST_CASE("a state with an epoch that leaves no room is refused") {
  Options options = Options::Loopback();
  options.bus = options.client = {"10.0.0.1", 17000};
  PersistentState state;
  state.self = TestNode(1);
  state.nodes.resize(1);
  state.nodes[0].id = state.self;
  state.ledger.emplace();
  const Instant now = At(absl::ZeroDuration());
  REQUIRE(NodeCore::Create(options, state, 1, now).ok());
  SECTION("current epoch") { state.current_epoch = Epoch{kGreatest}; }
  SECTION("config epoch") { state.nodes[0].config_epoch = Epoch{kGreatest}; }
  SECTION("floor") { state.ledger->floor = Epoch{kGreatest}; }
  SECTION("vote") { state.ledger->votes = {{TestShard(1), Epoch{kGreatest}, TestNode(2)}}; }
  CHECK(NodeCore::Create(options, state, 1, now).status().code() ==
        absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace clusterkit
