// The joint change that swaps one voter for another.

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "clusterkit/sim/cluster.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "metadata/control_message.h"
#include "sim/data_plane.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// The messages of the nodes in `older` lack ControlMessage::knows_swaps, as those of release 0.3
// do.
class CodecOfTwoReleases final : public Codec {
 public:
  explicit CodecOfTwoReleases(const std::set<NodeId>& older) : older_(older) {}

  std::string Encode(const Frame& frame) const override {
    Frame sent = frame;
    auto* message = std::get_if<Message>(&sent);
    auto* heartbeat = message != nullptr ? std::get_if<Heartbeat>(&message->body) : nullptr;
    if (heartbeat != nullptr && older_.contains(message->header.sender)) {
      if (std::optional<metadata::ControlMessage> control =
              metadata::DecodeControlMessage(heartbeat->record)) {
        control->knows_swaps = false;
        heartbeat->record = metadata::Encode(*control);
      }
    }
    return codec_.Encode(sent);
  }
  absl::StatusOr<Frame> Decode(std::string_view bytes) const override {
    return codec_.Decode(bytes);
  }
  bool CarriesRecord() const override { return true; }

 private:
  const std::set<NodeId>& older_;
  ProtobufCodec codec_;
};

// One shard of four nodes, of which three vote. `leaving` is a voter that neither leads nor
// controls.
struct Fixture {
  static Options Settings() {
    Options options = Options::Loopback();
    options.safe_writes = true;
    return options;
  }
  Fixture() {
    cluster.SetDialects([this](Transport&) { return std::make_unique<CodecOfTwoReleases>(older); });
    cluster.AddSaveSink([this](Instant, const Name& name, const PersistentState& state) {
      const std::optional<metadata::Saved> saved = metadata::DecodeSaved(state.record);
      if (!saved || !saved->raft) return;
      const metadata::VoterList& voters = saved->raft->accepted->voters;
      if (voters.swap) saved_a_swap.insert(name);
      four_without_swap = four_without_swap || (!voters.swap && voters.size() == 4);
      shortest = std::min(shortest, voters.size());
    });
    REQUIRE(Form(cluster, {1, 3}).ok());
    REQUIRE(Soon([&] { return Status().voters.size() == 3; }));
    cluster.Advance(3 * Settings().node_timeout);
    for (const Name name : {"r1", "r2", "r3"}) {
      if (!Votes(name)) {
        spare = name;
      } else if (leaving.empty() && Status().controller != cluster.IdOf(name)) {
        leaving = name;
      } else {
        staying = name;
      }
    }
  }

  RecordStatus Status() const {
    const std::shared_ptr<const ClusterView> view = cluster.node("p1").view();
    return view->record() != nullptr ? *view->record() : RecordStatus();
  }
  bool Votes(const Name& name) const {
    return cluster.node("p1").view()->IsVoter(cluster.IdOf(name));
  }
  bool Serves() const { return cluster.node("p1").view()->serve_until() > cluster.LocalNow("p1"); }
  bool Soon(const std::function<bool()>& done) {
    return cluster.AdvanceUntil(done, absl::Seconds(10));
  }
  // A machine that hangs may still hold a lease, so the change lasts for one lease length.
  void BeginChange() {
    cluster.Suspend(leaving);
    REQUIRE(Soon([&] { return Votes(spare); }));
  }

  std::set<NodeId> older;
  std::set<Name> saved_a_swap;
  bool four_without_swap = false;
  size_t shortest = 0;  // Of the lists that were saved since a test has set this.
  Name leaving, staying, spare;
  Cluster cluster{1, Settings()};
  DataPlane plane{cluster};
};

TEST_CASE("two of three voters go on when the successor of the third fails as well") {
  Fixture f;
  f.BeginChange();
  CHECK(f.Status().voters.size() == 3);
  CHECK(f.Status().failures_survived == 0);
  f.cluster.Crash(f.spare, /*lose_unsynced=*/true, /*host_gone=*/true);
  CHECK_FALSE(f.cluster.AdvanceUntil([&] { return !f.Serves(); }, absl::Seconds(10)));
  CHECK(f.cluster.node("p1").PlanRecovery().value_or(RecoveryPlan()).lost_voters.empty());
  CHECK(f.Status().controller.has_value());
  CHECK_FALSE(f.four_without_swap);
}

TEST_CASE("a living voter that is removed is swapped, so that no list has only two voters") {
  Fixture f;
  f.shortest = 3;
  if (GENERATE(false, true)) f.cluster.SetDiskFaults(f.leaving, {.sync_latency = absl::Hours(1)});
  const NodeId removed = f.cluster.IdOf(f.leaving);
  REQUIRE(f.cluster.node("p1").Forget(removed).ok());
  REQUIRE(f.Soon([&] { return f.cluster.node("p1").view()->Find(removed) == nullptr; }));
  REQUIRE(f.Soon([&] { return f.Votes(f.spare) && f.Status().failures_survived == 1; }));
  CHECK(f.shortest == 3);
  CHECK_FALSE(f.four_without_swap);
}

TEST_CASE("an outgoing voter that returns stands in for another voter during the swap") {
  Fixture f;
  f.BeginChange();
  f.cluster.Crash(f.staying, /*lose_unsynced=*/true, /*host_gone=*/true);
  f.cluster.Resume(f.leaving);
  f.cluster.Advance(absl::Seconds(10));
  CHECK(f.Serves());
  CHECK(f.Status().failures_survived == 1);
  CHECK_FALSE(f.Votes(f.staying));
}

TEST_CASE("a controller swaps a failed voter that it has never heard") {
  Fixture f;
  for (const Name& name : f.cluster.names()) f.cluster.Crash(name, false, /*host_gone=*/true);
  for (const Name& name : {Name("p1"), f.staying, f.spare}) REQUIRE(f.cluster.Restart(name).ok());
  CHECK(f.Soon([&] { return f.Votes(f.spare) && !f.Votes(f.leaving); }));
  CHECK_FALSE(f.saved_a_swap.empty());
}

TEST_CASE("one of five voters is swapped although the controller alone misses another") {
  Cluster cluster(1, Fixture::Settings());
  const DataPlane plane(cluster);
  REQUIRE(Form(cluster, {1, 5}).ok());
  cluster.Advance(3 * Fixture::Settings().node_timeout);
  const RecordStatus status = *cluster.node("p1").view()->record();
  const Name controller = cluster.NameOf(status.controller.value_or(NodeId()));
  std::vector<Name> others;
  for (const NodeId& id : status.voters) {
    if (cluster.NameOf(id) != controller) others.push_back(cluster.NameOf(id));
  }
  REQUIRE(others.size() == 4);
  cluster.SetFaults(controller, others[2], {.cut = true});
  cluster.SetFaults(others[2], controller, {.cut = true});
  cluster.Crash(others[3]);
  const auto replaced = [&] {
    const std::shared_ptr<const ClusterView> view = cluster.node(controller).view();
    return view->voters().size() == 5 && !view->IsVoter(cluster.IdOf(others[3]));
  };
  CHECK(cluster.AdvanceUntil(replaced, 3 * Fixture::Settings().node_timeout));
}

TEST_CASE("a node of release 0.3 is refused with a message, and gets no version with a swap") {
  Fixture f;
  std::string refusals;
  f.cluster.AddEventSink([&](const Cluster::TracedEvent& traced) {
    if (const auto* refused = std::get_if<PeerRefused>(&traced.event)) refusals += refused->text;
  });
  f.BeginChange();
  f.older = {f.cluster.IdOf(f.leaving)};
  for (const Name& name : f.cluster.names()) f.cluster.Crash(name, false, /*host_gone=*/true);
  for (const Name& name : f.cluster.names()) REQUIRE(f.cluster.Restart(name).ok());
  f.cluster.Advance(absl::Seconds(5));
  CHECK(refusals.contains("0.4.0 or later"));
  CHECK_FALSE(f.Votes(f.leaving));
  CHECK(f.saved_a_swap.contains(f.spare));
  CHECK_FALSE(f.saved_a_swap.contains(f.leaving));
}

}  // namespace
}  // namespace clusterkit::sim
