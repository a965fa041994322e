// The work for one input, counted in the entries about nodes that it looks at.
//
// This work has to see all nodes:
// - A save, because the state file lists all nodes. A large cluster paces the saves that nothing
//   waits for.
// - A change of voters, with its election. Under gossip the digest of the voters covers all
//   primaries, and with cluster metadata each member's lease has to rest on the new list. While
//   more than 64 voters disagree, a node counts their answers at most once in 0.1 ms for each
//   voter.
// - A plan of placement, because balance is a property of all nodes. It is paced.
// - A command that moves slots or members between shards, at the controller. It searches the
//   metadata, whose next version goes to all nodes anyway.
// - A start, a new controller's first draft, a first bulletin, a departure and a recovery.
// - A draft while `max_voters` differs between nodes, or is below 3. It is paced.
// - A slot that a node takes under gossip, because its config epoch must be the greatest.
// - A service's look for lost seeds and copies: beyond 64 nodes, once in 0.5 ms for each
//   node.
// - A service's routes and the roles of its copies, at each new view.
// - A timer while peers are away, which looks at each near peer that is in trouble.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/visits.h"
#include "clusterkit/sim/cluster.h"
#include "sim/zones.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// The most visits for each kind of node and of input.
using Worst = std::map<std::string, int64_t>;

// Finds the worst inputs, beyond an allowance for what each input carries and sends.
class Watch {
 public:
  // Nodes without a kind are left out.
  Watch(Cluster& cluster, std::map<Name, std::string> kinds)
      : cluster_(cluster), kinds_(std::move(kinds)) {
    cluster.AddTurnSink([this](const Name& name) {
      EndTurn();
      turn_ = {name, nodes_visited, cluster_.steps_run(), cluster_.frames_sent(),
               cluster_.bytes_sent()};
    });
    cluster.AddDeliverySink([this](const Cluster::TracedFrame& frame) {
      if (turn_) turn_->bytes_in = frame.bytes;
    });
  }

  // The condition for running the cluster so long. What its caller does in between is not counted.
  std::function<bool()> For(absl::Duration length) {
    return [this, end = cluster_.now() + length] {
      EndTurn();
      return cluster_.now() >= end;
    };
  }
  const Worst& worst() const { return worst_; }

 private:
  static constexpr uint64_t kBytesPerVisit = 4, kVisitsPerFrame = 48;

  struct Turn {
    Name node;
    uint64_t visits, steps, frames, bytes;
    size_t bytes_in = 0;
  };

  // A turn lasts until the next frame or timer, so it includes the steps of disks and links.
  void EndTurn() {
    const std::optional<Turn> turn = std::exchange(turn_, std::nullopt);
    if (!turn || !kinds_.contains(turn->node)) return;
    const uint64_t bytes = turn->bytes_in + cluster_.bytes_sent() - turn->bytes;
    const uint64_t allowance =
        bytes / kBytesPerVisit + kVisitsPerFrame * (cluster_.frames_sent() - turn->frames);
    const uint64_t visits = std::max(nodes_visited - turn->visits, allowance) - allowance;
    const uint64_t steps = std::max<uint64_t>(cluster_.steps_run() - turn->steps, 1);
    int64_t& worst = worst_[kinds_[turn->node] + (turn->bytes_in > 0 ? ", frame" : ", timer")];
    worst = std::max(worst, static_cast<int64_t>(visits / steps));
  }

  Cluster& cluster_;
  std::map<Name, std::string> kinds_;
  std::optional<Turn> turn_;
  Worst worst_;
};

// One pass over all nodes in any input would add the whole difference of the sizes.
void CheckNoPass(const std::function<Worst(int)>& run, int few, int many) {
  Worst among_few = run(few);
  const Worst among_many = run(many);
  REQUIRE(among_many.size() == among_few.size());
  for (const auto& [kind, visits] : among_many) {
    INFO(kind << ": " << among_few[kind] << " visits, and then " << visits);
    CHECK(visits - among_few[kind] < (many - few) / 2);
  }
}

// A replica and then a primary crash and return.
Worst WithRecord(int nodes) {
  Options options;
  options.safe_writes = options.confirms_reads = true;
  Cluster cluster(1, options);
  cluster.SetThorough(false);
  Zones zones(cluster, nodes);
  REQUIRE(zones.Form().ok());
  cluster.Advance(options.node_timeout);
  std::map<Name, std::string> kinds;
  std::map<Role, Name> victims;
  for (const Name& name : cluster.names()) {
    const auto view = cluster.node(name).view();
    const auto votes = [&](const NodeView* node) { return view->IsVoter(node->id); };
    kinds[name] = view->record()->controller == view->self().id ? "the controller"
                  : votes(&view->self())                        ? "a voter"
                                                                : "another node";
    if (std::ranges::none_of(view->shard_nodes(), votes)) victims[view->self().role] = name;
  }
  // A node that starts has to read of all nodes.
  for (const auto& [role, name] : victims) kinds.erase(name);
  Watch watch(cluster, kinds);
  const auto run = [&] { zones.RunUntil(watch.For(absl::Seconds(2)), absl::Minutes(1)); };
  for (const Role role : {Role::kReplica, Role::kPrimary}) {
    cluster.Crash(victims.at(role));
    run();
    REQUIRE(zones.Writable());
    REQUIRE(cluster.Restart(victims.at(role)).ok());
    run();
  }
  return watch.worst();
}

// A primary fails and returns, and a slot changes its owner. The voters stay the same, because
// replicas without a host have no data to stand with.
Worst UnderGossip(int nodes) {
  Options options;
  options.max_gossip_entries = 1;
  options.node_timeout = absl::Seconds(4);
  Cluster cluster(1, options);
  cluster.SetThorough(false);
  cluster.SetHostFactory([](const Name&, Cluster&) { return nullptr; });
  REQUIRE(Form(cluster, {nodes / 2, /*replicas_per_primary=*/1, /*preloaded=*/true}).ok());
  std::map<Name, std::string> kinds;
  for (const Name& name : cluster.names())
    kinds[name] = cluster.node(name).view()->IsVoter(cluster.IdOf(name)) ? "a voter" : "a replica";
  // These two announce a change to all nodes, and their frames leave only after a save.
  kinds.erase("p1");
  kinds.erase("p4");
  Watch watch(cluster, kinds);
  const auto run = [&] { cluster.AdvanceUntil(watch.For(absl::Seconds(1)), absl::Minutes(1)); };
  const auto seen = [&] { return cluster.node("p3").view(); };
  cluster.Crash("p4");
  run();
  REQUIRE(seen()->Find(cluster.IdOf("p4"))->health == Health::kFail);
  REQUIRE(cluster.Restart("p4").ok());
  run();
  const SlotId slot = seen()->slots().SlotsOf(cluster.IdOf("p1")).Ranges().front().first;
  REQUIRE(cluster.node("p2").BindSlots(SlotSet::Of({slot, slot}), cluster.IdOf("p2")).ok());
  run();
  REQUIRE(seen()->OwnerOf(slot)->id == cluster.IdOf("p2"));
  return watch.worst();
}

TEST_CASE("with a record no frame and no timer visits more nodes in a larger cluster") {
  CheckNoPass(WithRecord, 132, 264);
}

TEST_CASE("under gossip no frame and no timer visits more nodes in a larger cluster") {
  CheckNoPass(UnderGossip, 80, 160);
}

}  // namespace
}  // namespace clusterkit::sim
