// Handovers of a shard that meet a rare order of events. All times are virtual.

#include <algorithm>
#include <memory>
#include <vector>

#include "service/deployed.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

// Three nodes with one idle shard, which the controller leads.
struct OneShard : Deployed {
  static constexpr SlotId kSlot{7};
  static constexpr absl::Duration kLimit = absl::Seconds(30);

  explicit OneShard(const Options& options = {})
      : Deployed(
            {.zones = 0, .asks = false, .service = {.placement = {.shards = 1}}, .node = options}) {
    REQUIRE(cluster.AdvanceUntil([this] { return !service("n0").shards().empty(); }, kLimit));
    Pause(true);  // Otherwise the shard would be split.
    cluster.Advance(absl::Seconds(2));
    primary = MachineOf(View("n0")->record()->controller.value_or(NodeId()));
    std::erase(replicas, primary);
    HandOverTo(primary);
    REQUIRE(Within(kLimit, [this] { return Leads(primary); }));
    for (const Name& name : replicas) service(name).YieldPrimaries(false);
    cluster.Advance(absl::Seconds(2));
    REQUIRE(service(primary).shards().size() == 1);
  }

  void Pause(bool paused) { service("n0").PausePlacement(paused); }
  bool Leads(const Name& name) { return service(name).status().leads; }
  void HandOverTo(const Name& successor) {
    for (const Name& name : cluster.names()) service(name).YieldPrimaries(name != successor);
  }
  static auto NoteSuccess(const std::shared_ptr<bool>& done) {
    return [done](const Outcome& outcome) { *done = outcome.kind == Outcome::Kind::kDone; };
  }
  // The results become true when the request has succeeded.
  std::shared_ptr<const bool> Write(const Name& name) {
    auto done = std::make_shared<bool>(false);
    service(name).Write(kSlot, kCount, Safety::kSafe, NoteSuccess(done));
    return done;
  }
  std::shared_ptr<const bool> Read(const Name& name) {
    auto done = std::make_shared<bool>(false);
    service(name).Read(kSlot, kCount, Safety::kSafe, NoteSuccess(done));
    return done;
  }

  Name primary;
  std::vector<Name> replicas = cluster.names();
};

TEST_CASE("a handover leaves out a silent replica that holds up a read and a later write") {
  Options options;
  options.copy_timeout = absl::Milliseconds(300);  // Otherwise lateness alone excludes the replica.
  OneShard all(options);
  const Name& successor = all.replicas[0];
  all.cluster.SetFaults(all.primary, all.replicas[1], {.stalled = true});
  const auto read = all.Read(all.primary);
  const auto written = all.Write(all.primary);
  all.HandOverTo(successor);
  all.cluster.Advance(absl::Milliseconds(50));
  REQUIRE_FALSE(*read);
  REQUIRE_FALSE(*written);
  CHECK(all.Within(absl::Seconds(1), [&] { return *read && *written && all.Leads(successor); }));
}

TEST_CASE("a replica that hears of a handover before the successor does holds up no write") {
  OneShard all;
  const Name& successor = all.replicas[0];
  // The successor acts on its election only after a sync, which is quicker at the other nodes.
  all.cluster.SetDiskFaults(successor, {.sync_latency = absl::Milliseconds(2)});
  all.HandOverTo(successor);
  REQUIRE(all.cluster.AdvanceUntil([&] { return all.Leads(successor); }, absl::Seconds(5)));
  const auto done = all.Write(successor);
  all.cluster.Advance(absl::Milliseconds(20));  // A refused replica would wait for a whole tick.
  CHECK(*done);
  const placement::Shard shard = all.service(successor).shards().front();
  CHECK(std::ranges::count(shard.copies, placement::Copy::State::kInSync,
                           &placement::Copy::state) == 3);
}

TEST_CASE("a leaving primary does not hand over again and again to nodes that cannot lead") {
  OneShard all;
  for (const Name& name : all.replicas) all.site(name).faults.port_cut = true;
  all.Pause(false);
  REQUIRE(all.cluster.node(all.primary).Leave(absl::Minutes(5)).ok());
  REQUIRE(all.Within(OneShard::kLimit, [&] { return !all.Leads(all.primary); }));
  // The shard comes back when each replica has failed as its primary, and so backs off.
  REQUIRE(all.Within(OneShard::kLimit, [&] { return all.Leads(all.primary); }));
  CHECK_FALSE(all.Within(Options().node_timeout, [&] { return !all.Leads(all.primary); }));
}

}  // namespace
}  // namespace clusterkit::deployment_test
