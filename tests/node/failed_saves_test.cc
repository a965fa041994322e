// A node whose disk is full halts only if it could not keep a promise.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/node.h"
#include "node/fake_ports.h"
#include "node/runtime/promises.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

// Restarts as node 1. Nodes 1 and 2 own slots, and node 8 is a replica of node 2.
struct Fixture : Observer {
  Log log;
  FakeLoop loop;
  FakeTransport transport{&log};
  FakeCodec codec;
  FakeStore store{&log};
  Options options = Options::Loopback();
  PersistentState state;
  std::unique_ptr<Node> node;
  std::vector<std::string> warnings, refusals;
  bool halted = false;

  Fixture() {
    for (const uint8_t n : {1, 2, 8}) {
      NodeRecord& record = state.nodes.emplace_back();
      record.id = TestNode(n);
      record.shard = TestShard(n == 8 ? 2 : n);
      record.bus = record.client = {"10.0.0." + std::to_string(n), 17000};
      if (n != 8) state.slots.Bind(ViewBuilder::SlotsOf(n), record.id);
    }
    state.nodes[2].role = Role::kReplica;
    state.nodes[2].primary = TestNode(2);
    state.self = TestNode(1);
    state.ledger.emplace().voter.admitted = true;
    options.bus = options.client = state.nodes[0].bus;
    store.at_once = absl::UnavailableError("no space left on device");
  }
  void Start() {
    store.loaded = state;
    auto started = Node::Start(options, {&loop, &transport, &codec, &store, this});
    REQUIRE(started.status() == absl::OkStatus());
    node = *std::move(started);
    loop.RunPosted();
  }
  void Pass(absl::Duration time) {
    for (const Instant end = loop.now + time; loop.wake_at <= end;) {
      loop.now = std::max(loop.now, loop.wake_at);
      loop.Wake();
      loop.RunPosted();
    }
  }
  absl::Status SaveState() {
    std::optional<absl::Status> result;
    node->SaveState([&result](const absl::Status& status) { result = status; });
    loop.RunPosted();
    REQUIRE(result.has_value());
    return *result;
  }
  void OnWarning(std::string_view text) override { warnings.emplace_back(text); }
  void OnEvent(const Event& event, Instant /*now*/) override {
    halted = halted || std::holds_alternative<Halted>(event);
    if (const auto* refused = std::get_if<PeerRefused>(&event)) refusals.push_back(refused->text);
  }
};

TEST_CASE("a node starts and goes on with a full disk, says so once, and saves when it can") {
  Fixture f;
  f.Start();
  REQUIRE(f.node->Forget(TestNode(8)) == absl::OkStatus());
  CHECK(f.node->view()->Find(TestNode(8)) == nullptr);
  f.Pass(absl::Seconds(30));
  CHECK(f.SaveState() == *f.store.at_once);
  CHECK_FALSE(f.halted);
  CHECK(f.store.saved.size() < 45);
  REQUIRE(f.warnings.size() == 1);
  CHECK(f.warnings[0].starts_with("cannot save the state: no space left on device"));

  f.store.at_once = absl::OkStatus();
  f.store.saved.clear();
  f.Pass(absl::Seconds(2));
  REQUIRE_FALSE(f.store.saved.empty());
  CHECK(f.store.saved[0].nodes.size() == 2);
  CHECK(f.warnings.back() == "the state is saved again");
  f.store.saved.clear();
  CHECK(f.SaveState() == absl::OkStatus());
  CHECK(f.store.saved.size() == 1);
}

TEST_CASE("an epoch that cannot be saved halts a node that went on without other saves") {
  Fixture f;
  f.Start();
  REQUIRE(f.node->BumpEpoch());
  CHECK(f.halted);
  CHECK(f.node->view()->self().config_epoch == Epoch{});
}

TEST_CASE("a node halts if it cannot take back a change that was saved without a sync") {
  Fixture f;
  const absl::Status full = *std::exchange(f.store.at_once, absl::OkStatus());
  f.Start();
  REQUIRE(f.node->BeginImport(ViewBuilder::SlotsOf(2), TestNode(2)) == absl::OkStatus());
  f.Pass(absl::Seconds(1));
  f.store.at_once = full;
  REQUIRE(f.node->EndMigration(ViewBuilder::SlotsOf(2)) == absl::OkStatus());
  f.Pass(absl::Seconds(1));
  CHECK(f.halted);
}

TEST_CASE("epochs, votes, slots and voters are promises; health, addresses and replicas are not") {
  const Fixture f;
  const auto keeps = [&f](void (*change)(PersistentState&)) {
    PersistentState now = f.state;
    change(now);
    return KeepsPromises(f.state, now);
  };
  CHECK(keeps([](PersistentState& s) { s.nodes[1].health = Health::kFail; }));
  CHECK(keeps([](PersistentState& s) { s.nodes[1].bus.host = "elsewhere"; }));
  CHECK(keeps([](PersistentState& s) { s.nodes[2].primary = TestNode(1); }));
  CHECK_FALSE(keeps([](PersistentState& s) { s.current_epoch = Epoch{1}; }));
  CHECK_FALSE(keeps([](PersistentState& s) { s.ledger->votes.emplace_back(); }));
  CHECK_FALSE(keeps([](PersistentState& s) { s.slots.Bind(ViewBuilder::SlotsOf(3), s.self); }));
  CHECK_FALSE(keeps([](PersistentState& s) { s.nodes[1].config_epoch = Epoch{1}; }));
  CHECK_FALSE(keeps([](PersistentState& s) { s.nodes[2].voting = Voting::kAlways; }));
  CHECK_FALSE(keeps([](PersistentState& s) { s.nodes[0].role = Role::kReplica; }));
}

TEST_CASE("a node that remembers peers on other machines says at its start what opens its bus") {
  Fixture f;
  f.transport.proves_peers = false;
  f.options.open_bus = GENERATE(false, true);
  f.Start();
  REQUIRE(f.refusals.size() == (f.options.open_bus ? 0 : 1));
  if (!f.options.open_bus) CHECK(f.refusals[0].find("open_bus") != std::string::npos);
}

}  // namespace
}  // namespace clusterkit
