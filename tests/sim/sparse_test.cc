// Large clusters with a record: their links, and what still reaches every node.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "clusterkit/sim/cluster.h"
#include "metadata/control_message.h"
#include "metadata/replication.h"
#include "sim/data_plane.h"
#include "sim/zones.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// Two for each peer: five voters, these and two nodes of the shard, or all others of 24.
constexpr uint64_t kVoterLinks = 10, kShardLinks = 14, kMeshLinks = 46;

Options ZoneOptions() {
  Options options;
  options.safe_writes = options.confirms_reads = true;
  return options;
}

struct Fixture {
  explicit Fixture(int nodes, const Options& options = ZoneOptions())
      : cluster(1, options), zones(cluster, nodes) {
    cluster.SetThorough(nodes <= 30);
    REQUIRE(zones.Form().ok());
    cluster.Advance(options.node_timeout);
    for (const Name& name : cluster.names())
      (View("n0")->IsVoter(cluster.IdOf(name)) ? voters : others).push_back(name);
  }

  std::shared_ptr<const ClusterView> View(const Name& name) const {
    return cluster.node(name).view();
  }
  uint64_t Links(const Name& name) const { return cluster.node(name).Measure().now.links_up; }
  bool Soon(const std::function<bool()>& done) { return zones.RunUntil(done, absl::Minutes(2)); }
  // Whether each running node soon sees `subject` so.
  bool AllSee(const Name& subject, const std::function<bool(const NodeView&)>& fits) {
    return Soon([&] {
      return std::ranges::all_of(cluster.names(), [&](const Name& name) {
        if (!cluster.Running(name)) return true;
        const auto view = View(name);
        const NodeView* node = view->Find(cluster.IdOf(subject));
        return node != nullptr && fits(*node);
      });
    });
  }
  void Wait(absl::Duration time) {
    zones.RunUntil([] { return false; }, time);
  }
  // For what takes less than a turn of the hosts.
  bool Within(absl::Duration limit, const std::function<bool()>& done) {
    for (const Instant end = cluster.now() + limit; !done();) {
      if (cluster.now() >= end) return false;
      cluster.Advance(absl::Microseconds(200));
    }
    return true;
  }
  Health HealthAt(const Name& observer, const Name& subject) const {
    return View(observer)->Find(cluster.IdOf(subject))->health;
  }
  uint64_t VersionAt(const Name& name) const { return View(name)->record()->version; }
  Name Controller() const { return cluster.NameOf(View(others[0])->record()->controller.value()); }
  Name OtherVoter() const { return voters[voters[0] == Controller() ? 1 : 0]; }
  // The nodes of this node's shard.
  std::vector<Name> Shard(const Name& name) const {
    const auto view = View(name);
    std::vector<Name> names;
    for (const NodeView* node : view->shard_nodes()) names.push_back(cluster.NameOf(node->id));
    return names;
  }
  // A node that is no voter, and whose shard has none. `skipped` such nodes come before it.
  Name Remote(Role role, int skipped = 0) const {
    const auto is_remote = [&](const Name& name) {
      const auto view = View(name);
      const auto votes = [&](const NodeView* node) { return view->IsVoter(node->id); };
      return view->self().role == role && std::ranges::none_of(view->shard_nodes(), votes) &&
             skipped-- == 0;
    };
    const auto found = std::ranges::find_if(others, is_remote);
    REQUIRE(found != others.end());
    return *found;
  }
  // Counts how often any node takes `subject` as FAIL from now on.
  std::shared_ptr<int> CountFails(const Name& subject) {
    auto count = std::make_shared<int>(0);
    cluster.AddEventSink([count, id = cluster.IdOf(subject)](const Cluster::TracedEvent& traced) {
      const auto* change = std::get_if<HealthChanged>(&traced.event);
      if (change != nullptr && change->id == id && change->to == Health::kFail) ++*count;
    });
    return count;
  }
  // Makes commits that concern one primary alone.
  void Commit(const Name& at, size_t versions) {
    const uint64_t goal = View(at)->record()->version + versions;
    const SlotSet own = View(at)->slots().SlotsOf(cluster.IdOf(at));
    const SlotId first = own.Ranges().front().first;
    while (View(at)->record()->version < goal) {
      const uint64_t before = View(at)->record()->version;
      REQUIRE(cluster.node(at).CompleteImport(SlotSet::Of({first, first})).ok());
      REQUIRE(Soon([&] { return View(at)->record()->version > before; }));
    }
  }
  // Counts the whole versions that nodes send from now on.
  std::shared_ptr<int> CountWholeVersions() {
    auto count = std::make_shared<int>(0);
    cluster.AddFrameSink([count](const Cluster::TracedFrame& traced) {
      const auto* message = std::get_if<Message>(traced.frame);
      const auto* heartbeat = message ? std::get_if<Heartbeat>(&message->body) : nullptr;
      const auto control =
          heartbeat ? metadata::DecodeControlMessage(heartbeat->record) : std::nullopt;
      if (control && control->raft && (control->raft->commit || control->raft->proposal)) ++*count;
      return true;
    });
    return count;
  }

  Cluster cluster;
  Zones zones;
  std::vector<Name> voters, others;
};

TEST_CASE("beyond max_mesh_nodes a node links only to the voters and to its shard") {
  Options options = ZoneOptions();
  options.max_mesh_nodes = GENERATE(23, 24);
  Fixture f(24, options);
  REQUIRE(f.voters.size() == 5);
  CHECK(f.Links(f.voters.front()) == kMeshLinks);
  CHECK(f.Links(f.Remote(Role::kReplica)) ==
        (options.max_mesh_nodes == 24 ? kMeshLinks : kShardLinks));
}

TEST_CASE("the mesh returns at three quarters of max_mesh_nodes") {
  Fixture f(24);
  const Name remote = f.Remote(Role::kReplica);
  for (const size_t most : {30, 32}) {
    for (const Name& name : f.cluster.names()) {
      Options options = f.cluster.node(name).options();
      options.max_mesh_nodes = most;
      REQUIRE(f.cluster.node(name).Reconfigure(options).ok());
    }
    f.cluster.Advance(absl::Seconds(3));
    CHECK(f.Links(remote) == (most == 32 ? kMeshLinks : kShardLinks));
  }
}

TEST_CASE("the health, details and address of a far node reach all nodes") {
  Fixture f(24);
  const Name far = f.Remote(Role::kReplica);
  CHECK(f.AllSee(far, [](const NodeView& node) { return node.linked && node.safe_writes; }));
  Options options = f.cluster.node(far).options();
  options.details.metadata["rack"] = std::string(NodeDetails::kMaxValueBytes, 'r');
  REQUIRE(f.cluster.node(far).Reconfigure(options).ok());
  CHECK(f.AllSee(far, [&](const NodeView& node) { return node.details == options.details; }));

  f.cluster.Crash(far);
  CHECK(f.AllSee(
      far, [](const NodeView& node) { return node.health == Health::kFail && !node.linked; }));
  f.cluster.Readdress(far);
  REQUIRE(f.cluster.Restart(far).ok());
  CHECK(f.AllSee(far, [&](const NodeView& node) {
    return node.health == Health::kOnline && node.linked && node.bus == f.cluster.BusOf(far);
  }));
}

TEST_CASE("a node joins a sparse cluster through a member that is no voter") {
  Fixture f(24);
  const Name member = f.Remote(Role::kReplica);
  // A node of a fourth zone would become a voter.
  const auto set_zone = [](Options& options) { options.details.metadata["zone"] = "zone-0"; };
  REQUIRE(f.cluster.AddNode("new", {set_zone, std::nullopt}).ok());
  REQUIRE(f.cluster.node("new").Meet(f.cluster.BusOf(member)).ok());
  CHECK(f.AllSee("new", [](const NodeView& node) { return node.linked; }));
  CHECK(f.Soon([&] { return f.View("new")->record()->member && f.Links("new") == kVoterLinks; }));
  CHECK(f.Links(member) == kShardLinks);
}

TEST_CASE("a node that is no member yet learns the address of a voter that has moved") {
  Fixture f(24);
  const Name member = f.Remote(Role::kReplica), moved = f.OtherVoter();
  REQUIRE(f.cluster.AddNode("new").ok());
  // The new node reaches a majority of the voters, but the controller cannot admit it.
  for (const Name& voter : {f.Controller(), moved})
    f.cluster.SetFaults("new", voter, {.cut = true});
  REQUIRE(f.cluster.node("new").Meet(f.cluster.BusOf(member)).ok());
  REQUIRE(f.Soon([&] { return f.View("new")->record() != nullptr; }));
  f.Wait(absl::Seconds(5));
  f.cluster.Crash(moved);
  f.cluster.Readdress(moved);
  REQUIRE(f.cluster.Restart(moved).ok());
  CHECK(f.AllSee(moved, [&](const NodeView& node) { return node.bus == f.cluster.BusOf(moved); }));
  CHECK_FALSE(f.View("new")->record()->member);
}

TEST_CASE("a sparse cluster whose addresses have all changed comes together at one seed") {
  Fixture f(24);
  const Name seed = f.Remote(Role::kReplica);
  for (const Name& name : f.cluster.names()) f.cluster.Crash(name);
  for (const Name& name : f.cluster.names()) f.cluster.Readdress(name);
  for (int zone = 0; zone < Zones::kZones; ++zone) REQUIRE(f.zones.Restart(zone).ok());
  for (const Name& name : f.cluster.names()) {
    if (name != seed) REQUIRE(f.cluster.node(name).Meet(f.cluster.BusOf(seed)).ok());
  }
  CHECK(f.Soon([&] { return f.zones.Whole(); }));
}

TEST_CASE("a node of a sparse cluster hears all members before it recovers the lost voters") {
  Fixture f(24);
  const Name at = f.Remote(Role::kReplica);
  for (const Name& voter : f.voters) f.cluster.Crash(voter);
  f.cluster.Advance(absl::Seconds(20));
  Node& node = f.cluster.node(at);
  // A status page asks for the plan, too, so the plan alone makes no links.
  const RecoveryPlan plan = node.PlanRecovery().value_or(RecoveryPlan());
  CHECK(plan.lost_voters.size() == 5);
  f.cluster.Advance(absl::Seconds(1));

  CHECK(f.Links(at) < f.others.size() - 1);

  CHECK(absl::IsUnavailable(node.Recover(plan)));
  f.cluster.Advance(absl::Seconds(16));
  REQUIRE(node.Recover(node.PlanRecovery().value_or(RecoveryPlan())).ok());
  f.cluster.Advance(absl::Minutes(1));
  for (const Name& name : f.others) CHECK(f.View(name)->record()->generation == 1);
}

TEST_CASE("a recovery goes by what the members say now, not by the last bulletin") {
  Fixture f(30);
  const Name at = f.Remote(Role::kPrimary);
  const std::vector<Name> returning = f.Shard(f.Remote(Role::kPrimary, 1));
  const std::vector<Name> lost = f.Shard(f.Remote(Role::kPrimary, 2));
  const ShardId lost_shard = f.View(lost[0])->self().shard;
  const ShardId returning_shard = f.View(returning[0])->self().shard;
  for (const Name& name : returning) f.cluster.Crash(name);
  for (const Name& name : returning)
    REQUIRE(f.Soon([&] { return f.HealthAt(at, name) == Health::kFail; }));
  for (const auto& names : {f.voters, lost}) {
    for (const Name& name : names) f.cluster.Crash(name, true, /*host_gone=*/true);
  }
  for (const Name& name : returning) REQUIRE(f.cluster.Restart(name).ok());
  f.Wait(absl::Seconds(20));
  Node& node = f.cluster.node(at);
  const auto gives_up = [&](const ShardId& shard) {
    const RecoveryPlan plan = node.PlanRecovery().value_or(RecoveryPlan());
    return std::ranges::count(plan.shards, shard, &RecoveryPlan::Shard::id) > 0;
  };
  CHECK_FALSE(gives_up(returning_shard));
  CHECK_FALSE(gives_up(lost_shard));

  // These are the steps of `clusterkit-ctl recover`.
  REQUIRE(f.Soon([&] { return !absl::IsUnavailable(node.Recover({})); }));
  CHECK_FALSE(gives_up(returning_shard));
  CHECK(gives_up(lost_shard));
  REQUIRE(node.Recover(node.PlanRecovery().value_or(RecoveryPlan())).ok());
  const auto is_recovered = [&](const Name& name) {
    if (!f.cluster.Running(name)) return true;
    const auto view = f.View(name);
    return view->record()->generation == 1 && view->state() == ClusterState::kOk;
  };
  CHECK(f.Soon([&] { return std::ranges::all_of(f.others, is_recovered); }));
}

TEST_CASE("the death of a primary's former process does not end the lease of the present one") {
  Options options = ZoneOptions();
  options.no_failover = true;  // So that the primary is still the primary when it is back.
  Fixture f(24, options);
  const Name primary = f.Remote(Role::kPrimary), successor = f.Remote(Role::kReplica);
  REQUIRE(f.View(successor)->self().primary == f.cluster.IdOf(primary));
  const auto serves = [&](const Name& name) {
    return f.View(name)->serve_until() > f.cluster.LocalNow(name);
  };
  f.cluster.Crash(primary);
  f.Wait(absl::Seconds(1));
  // All voters but the controller hear the new process only on the link that it dials.
  for (const Name& voter : f.voters) {
    if (voter != f.Controller()) f.cluster.SetFaults(voter, primary, {.refused = true});
  }
  REQUIRE(f.cluster.Restart(primary).ok());
  REQUIRE(f.Soon([&] { return serves(primary); }));

  f.cluster.Partition({{primary}});
  REQUIRE(f.cluster.node(successor).Failover(FailoverMode::kForce).ok());
  REQUIRE(f.Soon([&] { return serves(successor); }));
  CHECK_FALSE(serves(primary));
}

TEST_CASE("a notice fails a near node, but no far one, whose answer would never come") {
  Fixture f(24);
  const Name at = f.Remote(Role::kPrimary), voter = f.OtherVoter();
  const auto last = std::make_shared<std::optional<Message>>();
  f.cluster.AddFrameSink([=](const Cluster::TracedFrame& traced) {
    const auto* message = std::get_if<Message>(traced.frame);
    if (message != nullptr && traced.from == voter && traced.to == at) *last = *message;
    return true;
  });
  REQUIRE(f.Soon([&] { return last->has_value(); }));
  const Name near = f.Remote(Role::kReplica), far = f.Remote(Role::kPrimary, 1);
  for (const Name& subject : {near, far}) {
    const std::shared_ptr<int> fails = f.CountFails(subject);
    Message notice = last->value_or(Message());
    notice.body = FailNotice{f.cluster.IdOf(subject), f.View(at)->voters()};
    REQUIRE(f.cluster.Inject(voter, at, notice).ok());
    f.Wait(absl::Seconds(1));
    CHECK(*fails == (subject == near ? 1 : 0));
    CHECK(f.HealthAt(at, subject) == Health::kOnline);
  }
}

TEST_CASE("a node that has forgotten the base of a difference says at once what it holds") {
  Fixture f(24);
  const Name at = f.Remote(Role::kReplica), mate = f.Remote(Role::kPrimary);
  const Name controller = f.Controller();
  const SlotId slot = f.View(mate)->slots().SlotsOf(f.cluster.IdOf(mate)).Ranges().front().first;
  // All this takes less time than the node's next save, of which the controller would hear.
  const absl::Duration moment = absl::Milliseconds(5);
  const auto commit = [&] {
    const uint64_t before = f.VersionAt(mate);
    REQUIRE(f.cluster.node(mate).CompleteImport(SlotSet::Of({slot, slot})).ok());
    REQUIRE(f.Within(moment, [&] { return f.VersionAt(mate) > before; }));
  };
  const auto catches_up = [&](absl::Duration limit) {
    return f.Within(limit, [&] { return f.VersionAt(at) == f.VersionAt(mate); });
  };
  f.cluster.SetFaults(controller, at, {.stalled = true});
  for (size_t i = 0; i <= metadata::MetadataReplication::kKeptIfSparse; ++i) {
    commit();
    f.cluster.ResetLinks(at, mate);  // The first messages on a new link bring the commit.
    REQUIRE(catches_up(moment));
  }
  commit();
  REQUIRE(f.VersionAt(at) < f.VersionAt(mate));
  const auto answered = std::make_shared<bool>(false);
  f.cluster.AddDeliverySink([=](const Cluster::TracedFrame& traced) {
    *answered = *answered || (traced.from == at && traced.to == controller);
  });
  f.cluster.SetFaults(controller, at, {});
  CHECK(f.Within(moment, [&] { return *answered; }));
  CHECK(catches_up(absl::Seconds(1)));
}

TEST_CASE("a new voter does not take the controller's suspicion for its own") {
  Fixture f(24);
  const Name suspect = f.Remote(Role::kReplica);
  const std::vector<Name> shard = f.Shard(suspect);
  const std::shared_ptr<int> fails = f.CountFails(suspect);
  // The new voter is one of these, and has to wait a whole node timeout for the suspect.
  std::set<Name> spares(f.others.begin(), f.others.end());
  for (const Name& name : shard) spares.erase(name);
  // Two of five voters suspect it, too, so that one more would make a majority.
  std::set<Name> cut = spares;
  cut.insert({f.Controller(), f.OtherVoter()});
  for (const Name& name : cut) {
    f.cluster.SetFaults(name, suspect, {.cut = true});
    f.cluster.SetFaults(suspect, name, {.cut = true});
  }
  REQUIRE(f.Soon([&] {
    return std::ranges::all_of(
        cut, [&](const Name& name) { return f.HealthAt(name, suspect) == Health::kPfail; });
  }));
  f.cluster.Crash(
      *std::ranges::find_if(f.voters, [&](const Name& name) { return !cut.contains(name); }));
  const auto votes = [&](const Name& name) { return f.View(name)->IsVoter(f.cluster.IdOf(name)); };
  REQUIRE(f.Soon([&] { return std::ranges::any_of(spares, votes); }));
  f.Wait(absl::Seconds(10));
  CHECK(*fails == 0);
}

TEST_CASE("a returned node that only the controller misses is FAIL at no far node") {
  Fixture f(24);
  const Name returned = f.Remote(Role::kReplica), controller = f.Controller();
  f.cluster.Crash(returned);
  REQUIRE(f.AllSee(returned, [](const NodeView& node) { return node.health == Health::kFail; }));
  f.cluster.SetFaults(controller, returned, {.cut = true});
  f.cluster.SetFaults(returned, controller, {.cut = true});
  REQUIRE(f.cluster.Restart(returned).ok());
  CHECK(f.AllSee(returned, [](const NodeView& node) { return node.health != Health::kFail; }));
  CHECK(f.Controller() == controller);
}

TEST_CASE("one of three voters is replaced without waiting for a save that was put off") {
  Options options = ZoneOptions();
  options.max_voters = 3;
  Fixture f(60, options);
  const Name controller = f.Controller(), dead = f.OtherVoter();
  f.cluster.Crash(dead);
  f.Wait(absl::Seconds(14));
  // The controller first commits a version that changes nothing, to see who answers.
  const uint64_t before = f.VersionAt(controller);
  REQUIRE(f.Within(absl::Seconds(3), [&] { return f.VersionAt(controller) > before; }));
  // With 60 members a save is put off for 120 ms.
  CHECK(f.Within(absl::Milliseconds(40),
                 [&] { return !f.View(controller)->IsVoter(f.cluster.IdOf(dead)); }));
  CHECK(f.View(controller)->voters().size() == 3);
}

TEST_CASE("a restarted node shows a controller only together with its word on far nodes") {
  Fixture f(24);
  const Name at = f.Remote(Role::kPrimary), far = f.Remote(Role::kPrimary, 1);
  f.cluster.Crash(far);
  f.Wait(absl::Seconds(2));
  f.cluster.Crash(at);
  REQUIRE(f.cluster.Restart(far).ok());
  f.Wait(absl::Seconds(2));
  for (const Name& voter : f.voters) f.cluster.SetFaults(at, voter, {absl::Milliseconds(20)});
  REQUIRE(f.cluster.Restart(at).ok());
  REQUIRE(f.HealthAt(at, far) == Health::kFail);
  // A service that takes slots back relies on this: it does not ask shards that have failed.
  REQUIRE(f.Within(absl::Seconds(2), [&] { return f.View(at)->record()->controller.has_value(); }));
  CHECK(f.HealthAt(at, far) == Health::kOnline);
}

TEST_CASE("the link of a far node stays while that node speaks, and ends when it is silent") {
  Fixture f(24);
  const Name at = f.Remote(Role::kPrimary), far = f.Remote(Role::kPrimary, 1);
  const uint64_t closed = f.cluster.node(at).Measure().links_closed;
  // A node that is asked to recover links to all members.
  for (int i = 0; i < 3; ++i) {
    REQUIRE_FALSE(f.cluster.node(far).Recover({}).ok());
    f.Wait(absl::Seconds(15));
  }
  CHECK(f.Links(at) == kShardLinks + 1);
  CHECK(f.cluster.node(at).Measure().links_closed == closed);
  f.cluster.Crash(far, true, /*host_gone=*/true);
  f.Wait(absl::Seconds(40));
  CHECK(f.Links(at) == kShardLinks);
}

TEST_CASE("commits travel as differences, but for a node that is too far behind") {
  Fixture f(24);
  const Name busy = f.Remote(Role::kPrimary);
  const Name away = *std::ranges::find_if(f.others, [&](const Name& name) {
    const auto view = f.View(name);
    return view->self().role == Role::kReplica && view->self().shard != f.View(busy)->self().shard;
  });
  const std::shared_ptr<int> whole = f.CountWholeVersions();
  const uint64_t held = f.View(away)->record()->version;
  f.cluster.Pause(away);
  const size_t behind = metadata::MetadataReplication::kKeptByVoter - GENERATE(1, 0);
  f.Wait(absl::Seconds(5));
  while (f.View(busy)->record()->version < held + behind) f.Commit(busy, 1);
  // What was sent to the paused node is lost with its process.
  f.cluster.Crash(away);
  *whole = 0;
  REQUIRE(f.cluster.Restart(away).ok());
  REQUIRE(f.cluster.AdvanceUntil([&] { return f.View(away)->record()->version >= held + behind; },
                                 absl::Seconds(10)));
  f.cluster.Advance(absl::Seconds(5));
  CHECK(*whole == (behind < metadata::MetadataReplication::kKeptByVoter ? 0 : 1));
}

TEST_CASE("a lost zone is replaced, and its return causes no storm of dials") {
  Fixture f(60);
  f.zones.Silence(1);
  REQUIRE(f.Soon([&] { return f.zones.Writable(); }));
  f.Wait(absl::Seconds(40));
  const auto dials = [&](const std::vector<Name>& names) {
    uint64_t sum = 0;
    for (const Name& name : names)
      sum += f.cluster.Running(name) ? f.cluster.node(name).Measure().links_dialled : 0;
    return sum;
  };
  std::vector<Name> back = f.others;
  std::erase_if(back, [&](const Name& name) { return f.cluster.Running(name); });
  const uint64_t before = dials(f.cluster.names());
  const std::shared_ptr<int> whole = f.CountWholeVersions();
  REQUIRE(f.zones.Restart(1).ok());
  // The nodes dial their shards at once, and the voters bit by bit.
  f.cluster.Advance(absl::Microseconds(50));
  CHECK(dials(back) < 3 * back.size());
  REQUIRE(f.Soon([&] { return f.zones.Whole(); }));
  // A mesh would need 2 x 20 x 40 dials between the zones.
  CHECK(dials(f.cluster.names()) - before < 600);
  CHECK(*whole == 0);
}

TEST_CASE("use_record gives a cluster without safe writes a record, which replaces a primary") {
  Options options = Options::Loopback();
  options.use_record = true;
  Cluster cluster(1, options);
  REQUIRE(Form(cluster, {2, 1}).ok());
  const auto view = [&](const Name& name) { return cluster.node(name).view(); };
  REQUIRE(view("r1")->record() != nullptr);
  CHECK(view("p1")->copies().state == ShardCopies::State::kOff);
  CHECK(view("p1")->serve_until() > cluster.LocalNow("p1"));
  // Under gossip two primaries could not replace one of them.
  cluster.Crash("p1");
  CHECK(cluster.AdvanceUntil([&] { return view("r1")->serve_until() > cluster.LocalNow("r1"); },
                             absl::Seconds(10)));
  CHECK(view("r1")->copies().agreed.open());
}

}  // namespace
}  // namespace clusterkit::sim
