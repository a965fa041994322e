// Clusters with a record, as their hosts and operators see them.

#include "clusterkit/record.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/sim/cluster.h"
#include "metadata/control_message.h"
#include "sim/campaign/losses.h"
#include "sim/metadata_cluster.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

using Kind = RecordEvent::Kind;
using Fixture = MetadataCluster;

TEST_CASE("the view tells the cluster id, the voters, and how many failures are survived") {
  Fixture f({3, 1});
  CHECK(f.Status("p1").cluster_id != 0);
  CHECK(f.Status("p1").cluster_id == f.Status("r3").cluster_id);
  CHECK(f.View("r3")->voters().size() == 5);
  CHECK(f.Status("p2").failures_survived == 2);
  CHECK_FALSE(f.told["p2"].contains(Kind::kWeaker));

  f.cluster.Crash("p1");
  CHECK(f.Soon([&] { return f.told["p2"].contains(Kind::kWeaker); }));
  CHECK(f.Status("p2").failures_survived == 1);
  CHECK(f.cluster.node("p2").Measure().now.failures_survived == 1);
  CHECK(f.cluster.node("p2").Measure().now.record_version == f.Status("p2").version);
  CHECK(f.Soon([&] { return f.Status("p2").failures_survived == 2; }));
  CHECK_FALSE(f.View("p2")->IsVoter(f.cluster.IdOf("p1")));
}

TEST_CASE("max_voters changes when all members have the new value") {
  Fixture f({3, 1});
  for (const Name& name : f.cluster.names()) {
    f.cluster.Advance(absl::Seconds(1));
    CHECK(f.View("p1")->voters().size() == 5);
    Options options = f.cluster.node(name).options();
    options.max_voters = 3;
    REQUIRE(f.cluster.node(name).Reconfigure(options).ok());
  }
  CHECK(f.Soon([&] { return f.View("p1")->voters().size() == 3; }));
}

// The missed voter may serve behind its broken link, where a greater majority could outvote it.
TEST_CASE("the list of voters does not grow while one voter does not answer the controller") {
  Options options = SafeOptions();
  options.max_voters = 3;
  Fixture f({1, 4}, options);
  const RecordStatus before = f.Status("p1");
  REQUIRE(before.voters.size() == 3);
  const Name controller = f.cluster.NameOf(before.controller.value_or(NodeId()));
  const Name missed =
      f.cluster.NameOf(before.voters[before.voters[0] == before.controller ? 1 : 0]);
  const auto allow_five = [&](const Name& name) {
    Options own = f.cluster.node(name).options();
    own.max_voters = 5;
    REQUIRE(f.cluster.node(name).Reconfigure(own).ok());
  };
  for (const Name& name : f.cluster.names()) {
    if (name != controller) allow_five(name);
  }
  f.cluster.Advance(options.node_timeout);
  f.cluster.SetFaults(missed, controller, {.stalled = true});
  allow_five(controller);
  const auto grown = [&] { return f.Status(controller).voters.size() > 3; };
  CHECK_FALSE(f.cluster.AdvanceUntil(grown, options.node_timeout / 2));
  f.cluster.Heal();
  CHECK(f.Soon(grown));
}

TEST_CASE("the ids of lost disks are retired, and the cluster survives the next failure") {
  Fixture f({1, 2});
  for (const Name name : {"r1", "r2"}) {
    const NodeId lost = f.cluster.IdOf(name);
    f.ReplaceDisk(name, "p1");
    CHECK(f.Soon([&] { return f.View("p1")->Find(lost) == nullptr; }));
    CHECK(f.Soon([&] { return f.View("p1")->copies().agreed.members.size() == 3; }));
  }
  CHECK(f.told["p1"].contains(Kind::kRetired));
  f.cluster.Crash("p1");
  CHECK(f.Soon([&] { return f.Serves("r1") || f.Serves("r2"); }));
}

TEST_CASE("a retired node joins again by itself, and a forgotten one when it is introduced") {
  Fixture f({1, 3});
  const NodeId id = f.cluster.IdOf("r3");
  f.cluster.Crash("r3");
  f.cluster.Advance(SafeOptions().RetireAfter() + absl::Seconds(5));
  CHECK(f.View("p1")->Find(id) == nullptr);
  REQUIRE(f.cluster.Restart("r3").ok());
  CHECK(f.Soon([&] { return f.View("p1")->copies().agreed.members.size() == 4; }));

  REQUIRE(f.cluster.node("r1").Forget(id).ok());
  f.cluster.Advance(absl::Seconds(10));
  CHECK(f.View("p1")->Find(id) == nullptr);
  CHECK_FALSE(f.Status("r3").member);
  REQUIRE(f.cluster.node("r2").Meet(f.cluster.BusOf("r3")).ok());
  CHECK(f.Soon([&] { return f.Status("r3").member; }));
}

TEST_CASE("one introduction brings back a node that was forgotten while it was down") {
  Fixture f({1, 3});
  const NodeId id = f.cluster.IdOf("r3");
  f.cluster.Crash("r3");
  if (GENERATE(false, true)) f.cluster.SetDisk("r3", f.cluster.DiskOf("r3"));  // As a backup.
  REQUIRE(f.cluster.node("r1").Forget(id).ok());
  f.cluster.Advance(absl::Seconds(10));
  REQUIRE(f.View("p1")->Find(id) == nullptr);
  REQUIRE(f.cluster.Restart("r3").ok());
  f.cluster.Advance(absl::Seconds(2));
  REQUIRE(f.cluster.node("r2").Meet(f.cluster.BusOf("r3")).ok());
  f.cluster.Advance(absl::Seconds(5));
  CHECK(f.Status("r3").member);

  // An introduction from before a removal does not undo that removal.
  REQUIRE(f.cluster.node("r2").Meet(f.cluster.BusOf("r3")).ok());
  f.cluster.Advance(absl::Milliseconds(50));
  REQUIRE(f.cluster.node("r1").Forget(id).ok());
  f.cluster.Advance(absl::Seconds(10));
  CHECK(f.View("p1")->Find(id) == nullptr);
}

TEST_CASE("a node whose state went back in time is readmitted") {
  Fixture f({1, 2});
  const std::optional<PersistentState> backup = f.cluster.DiskOf("r2");
  REQUIRE(f.cluster.node("r1").Failover(FailoverMode::kCatchUp).ok());
  REQUIRE(f.Soon([&] { return f.Serves("r1"); }));
  f.cluster.Advance(absl::Seconds(1));
  f.cluster.Crash("r2");
  f.Restore("r2", backup, /*copied=*/GENERATE(true, false));
  REQUIRE(f.cluster.Restart("r2").ok());
  CHECK(f.Soon([&] { return f.told["r2"].contains(Kind::kReadmitting); }));
  CHECK(f.Soon([&] { return f.Status("r2").member && f.Status("r1").failures_survived == 1; }));
}

TEST_CASE("a replica with a greater term than its shard's takes the shard's term") {
  Fixture f({1, 2});
  REQUIRE(f.Soon([&] { return f.Serves("p1"); }));
  const Epoch term = f.View("p1")->self().term;
  f.cluster.Crash("r2");
  // A takeover just before the switch to the record can leave such a state.
  PersistentState state = f.cluster.DiskOf("r2").value_or(PersistentState());
  const auto self = std::ranges::find(state.nodes, state.self, &NodeRecord::id);
  REQUIRE(self != state.nodes.end());
  self->term = {++state.current_epoch.value};
  f.Restore("r2", state, /*copied=*/false);
  REQUIRE(f.cluster.Restart("r2").ok());
  CHECK(f.Soon([&] { return f.View("r2")->self().term == term; }));
  CHECK(f.View("p1")->self().term == term);
}

TEST_CASE("the only voter resumes its seat with a state from before the switch") {
  Options options = Options::Loopback();
  Fixture f({1, 1}, options);
  const std::optional<PersistentState> backup = f.cluster.DiskOf("p1");
  for (const Name name : {"r1", "p1"}) f.Upgrade(name);
  REQUIRE(f.Soon([&] { return f.Status("r1").member && f.Serves("p1"); }));
  f.cluster.Crash("p1");
  f.Restore("p1", backup, /*copied=*/true);
  REQUIRE(f.cluster.Restart("p1").ok());
  CHECK(f.Soon([&] { return f.Status("p1").member && (f.Serves("p1") || f.Serves("r1")); }));
}

TEST_CASE("the copies that a safe write needs rise with the cluster, and no failure lowers them") {
  Options options = SafeOptions();
  options.min_copies_rises = true;
  Fixture f({1, 0}, options);
  CHECK(f.Soon([&] { return f.Serves("p1"); }));
  CHECK(f.Status("p1").min_copies == 1);
  REQUIRE(f.cluster.AddNode("r1").ok());
  f.ReplaceDisk("r1", "p1");
  CHECK(f.Soon([&] { return f.Status("p1").min_copies == 2; }));
  f.cluster.Crash("r1");
  f.cluster.Advance(options.RetireAfter() + absl::Seconds(2));
  CHECK(f.View("p1")->copies().state == ShardCopies::State::kTooFew);
}

// Such a voter could win by the links that the others have opened, and would then give up at once.
TEST_CASE("a voter that takes the other voters for failed does not stand for controller") {
  Fixture f({1, 2});
  REQUIRE(f.Soon([&] { return f.Status("p1").voters.size() == 3; }));
  const Name controller = f.cluster.NameOf(f.Status("p1").controller.value_or(NodeId()));
  std::vector<Name> others = f.cluster.names();
  std::erase(others, controller);
  if (GENERATE(false, true)) std::swap(others[0], others[1]);
  const Name isolated = others[0], healthy = others[1];
  bool stood = false;
  f.cluster.AddSaveSink([&](Instant, const Name& name, const PersistentState& state) {
    const std::optional<metadata::Saved> saved = metadata::DecodeSaved(state.record);
    if (name != isolated || !saved || !saved->raft || f.cluster.Running(controller)) return;
    stood = stood || saved->raft->vote == saved->raft->self;
  });
  for (const Name& peer : {controller, healthy}) {
    f.cluster.SetFaults(isolated, peer, {.refused = true});
    f.cluster.ResetLinks(isolated, peer);
  }
  f.cluster.Advance(2 * SafeOptions().node_timeout);
  f.cluster.Crash(controller);
  CHECK(f.Soon([&] { return f.Status(healthy).controller == f.cluster.IdOf(healthy); }));
  CHECK_FALSE(stood);
}

TEST_CASE("voters are chosen from all zones") {
  Options options = SafeOptions();
  options.max_voters = 3;
  Fixture f({3, 1}, options);
  std::set<NodeId> apart;
  for (const Name& name : f.cluster.names()) {
    const NodeId id = f.cluster.IdOf(name);
    const bool alone = apart.size() < 2 && !f.View("p1")->IsVoter(id);
    if (alone) apart.insert(id);
    options = f.cluster.node(name).options();
    options.details.metadata[NodeDetails::kZone] = alone ? name : "crowded";
    REQUIRE(f.cluster.node(name).Reconfigure(options).ok());
  }
  CHECK(f.Soon([&] {
    const std::vector<NodeId> voters = f.Status("p1").voters;
    return voters.size() == 3 && std::ranges::includes(voters, apart);
  }));
}

TEST_CASE("the campaign's operator goes by the disks, and not by what a node asks for") {
  Fixture f({1, 2});
  const auto losses = [&] { return CountLosses(f.Status("r2").cluster_id, f.cluster, f.plane); };
  for (const Name name : {"p1", "r1"}) f.cluster.Crash(name);
  f.cluster.Advance(absl::Seconds(3));
  const RecoveryPlan plan = f.cluster.node("r2").PlanRecovery().value_or(RecoveryPlan());
  REQUIRE_FALSE(plan.empty());
  f.cluster.SetDisk("p1", std::nullopt);
  CHECK_FALSE(losses().Justify(plan));
  f.plane.SetDataPresent("r2", false);
  CHECK(losses().slots.Empty());
  f.cluster.SetDisk("r1", std::nullopt);
  CHECK(losses().Justify(plan));
  CHECK(losses().slots.Count() == kSlotCount);
}

TEST_CASE("a cluster whose states are all copies goes on when all members are there") {
  Fixture f({1, 2});
  for (const Name& name : f.cluster.names()) f.cluster.Crash(name);
  for (const Name& name : f.cluster.names()) {
    const std::optional<PersistentState> state = f.cluster.DiskOf(name);
    for (int i = 0; i < 2; ++i) f.cluster.SetDisk(name, state);
  }
  for (const Name name : {"p1", "r1"}) REQUIRE(f.cluster.Restart(name).ok());
  CHECK_FALSE(f.Soon([&] { return f.Serves("p1") || f.Serves("r1"); }));
  REQUIRE(f.cluster.Restart("r2").ok());
  CHECK(f.Soon([&] { return f.Serves("p1") || f.Serves("r1") || f.Serves("r2"); }));
}

TEST_CASE("a twin ends, and does not start again") {
  Fixture f({1, 2});
  REQUIRE(f.cluster.AddNode("twin", {nullptr, f.cluster.DiskOf("p1")}).ok());
  CHECK(f.Soon([&] { return !f.halted.empty(); }));
  CHECK(f.halted == std::set<Name>{"twin"});
  f.cluster.Crash("twin");
  CHECK(absl::IsAlreadyExists(f.cluster.Restart("twin")));
  CHECK(f.Serves("p1"));
}

TEST_CASE("AfterEffects waits for the commit, and an event tells of a refusal") {
  Fixture f({2, 1});
  const SlotSet slot = SlotSet::Of({SlotId{0}, SlotId{0}});
  REQUIRE(f.cluster.node("p1").RemoveSlots(slot).ok());
  std::optional<int> assigned;
  f.cluster.node("p1").AfterEffects([&] { assigned = f.View("p1")->slots().AssignedCount(); });
  f.cluster.Advance(absl::Seconds(1));
  CHECK(assigned == kSlotCount - 1);

  REQUIRE(f.cluster.node("p2").AddSlots(slot).ok());
  REQUIRE(f.cluster.node("p2").Forget(f.cluster.IdOf("r1")).ok());
  REQUIRE(f.cluster.node("p2").CompleteImport(slot).ok());
  f.cluster.Partition({{"p2"}});
  CHECK(f.Soon([&] { return f.told["p2"].contains(Kind::kRefused); }));
}

TEST_CASE("a node holds at most 1024 commands") {
  Fixture f({2, 1});
  absl::Status status;
  uint16_t given = 0;
  for (; status.ok(); ++given) {
    const SlotSet slot = SlotSet::Of({SlotId{given}, SlotId{given}});
    Node& node = f.cluster.node("p1");
    status = given % 2 == 0 ? node.RemoveSlots(slot) : node.CompleteImport(slot);
  }
  CHECK(absl::IsResourceExhausted(status));
  CHECK(given == 1025);
}

TEST_CASE("of two nodes the primary votes, and a planned stop moves the vote") {
  Options options = SafeOptions();
  options.min_copies = 1;
  Fixture f({1, 1}, options);
  CHECK(f.View("r1")->voters() == std::vector<NodeId>{f.cluster.IdOf("p1")});
  bool stopped = false;
  f.cluster.AddEventSink([&](const Cluster::TracedEvent& traced) {
    stopped = stopped || std::holds_alternative<Departed>(traced.event);
  });
  REQUIRE(f.cluster.node("p1").Stop(absl::Seconds(5)).ok());
  REQUIRE(f.Soon([&] { return stopped; }));
  f.cluster.Crash("p1");
  f.cluster.Advance(absl::Seconds(3));
  CHECK(f.Serves("r1"));
}

TEST_CASE("one call recovers a cluster that has lost most voters, and says first what it costs") {
  Options options = SafeOptions();
  options.min_copies = 1;
  Fixture f({1, 2}, options);
  CHECK(f.cluster.node("r2").PlanRecovery().value_or(RecoveryPlan{0, {NodeId()}}).empty());
  f.cluster.Crash("p1");
  f.cluster.Crash("r1");
  CHECK_FALSE(f.Soon([&] { return f.Serves("r2"); }));
  const RecoveryPlan plan = f.cluster.node("r2").PlanRecovery().value_or(RecoveryPlan());
  CHECK(plan.lost_voters.size() == 2);
  RecoveryPlan outdated = plan;
  outdated.lost_voters.pop_back();
  CHECK(absl::IsFailedPrecondition(f.cluster.node("r2").Recover(outdated)));
  REQUIRE(f.cluster.node("r2").Recover(plan).ok());
  CHECK(f.Soon([&] { return f.Serves("r2"); }));
  CHECK(f.View("r2")->copies().agreed.tainted);

  REQUIRE(f.cluster.Restart("p1").ok());
  CHECK(f.Soon([&] { return f.Status("p1").generation == 1; }));
  CHECK(f.View("p1")->self().primary == f.cluster.IdOf("r2"));
}

TEST_CASE("a takeover and an overrule recover it, too") {
  Options options = SafeOptions();
  options.min_copies = 1;
  Fixture f({1, 2}, options);
  f.cluster.Crash("p1");
  f.cluster.Crash("r1");
  f.cluster.Advance(absl::Seconds(3));
  CHECK_FALSE(f.cluster.node("r2").OverruleDataGuard().ok());
  REQUIRE(f.cluster.node("r2").Failover(FailoverMode::kTakeover).ok());
  f.cluster.Advance(absl::Seconds(30));
  REQUIRE(f.cluster.node("r2").OverruleDataGuard().ok());
  CHECK(f.Soon([&] { return f.Serves("r2"); }));
}

TEST_CASE("a shard without an in-sync copy waits, says why, and is recovered") {
  Fixture f({3, 1});
  for (const Name name : {"p1", "r1"}) f.cluster.Crash(name);
  for (const Name name : {"p1", "r1"}) {
    f.plane.SetDataPresent(name, false);
    REQUIRE(f.cluster.Restart(name).ok());
  }
  CHECK(f.Soon([&] { return f.told["p1"].contains(Kind::kShardWaits); }));
  const RecoveryPlan plan = f.cluster.node("p2").PlanRecovery().value_or(RecoveryPlan());
  REQUIRE(plan.shards.size() == 1);
  CHECK(plan.shards[0].all_data);
  REQUIRE(f.cluster.node("p2").Recover(plan).ok());
  CHECK(f.Soon([&] { return f.Serves("p1") || f.Serves("r1"); }));
  CHECK_FALSE(f.View("p2")->copies().agreed.tainted);
}

TEST_CASE("a forced failover keeps to the in-sync set, and kElectAnyway does not") {
  const auto mode = GENERATE(FailoverMode::kForce, FailoverMode::kElectAnyway);
  Options options = SafeOptions();
  options.min_copies = 1;
  Fixture f({3, 1}, options);
  REQUIRE(f.Soon([&] { return f.View("p1")->copies().agreed.members.size() == 2; }));
  f.cluster.Pause("r1");
  REQUIRE(f.Soon([&] { return f.View("p1")->copies().agreed.members.size() == 1; }));
  f.cluster.Crash("p1");
  f.cluster.Resume("r1");
  f.cluster.Advance(absl::Seconds(2));
  REQUIRE(f.cluster.node("r1").Failover(mode).ok());
  CHECK(f.Soon([&] { return f.View("r1")->self().role == Role::kPrimary; }) ==
        (mode == FailoverMode::kElectAnyway));
}

TEST_CASE("two clusters refuse each other") {
  Fixture f({1, 2});
  REQUIRE(f.cluster.AddNode("other").ok());
  REQUIRE(f.cluster.node("other").AddSlots(SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}})).ok());
  REQUIRE(f.Soon([&] { return f.Status("other").member; }));
  REQUIRE(f.cluster.node("other").Meet(f.cluster.BusOf("p1")).ok());
  f.cluster.Advance(absl::Seconds(5));
  CHECK(f.refusals.find("two clusters") != std::string::npos);
  CHECK(f.View("other")->self().slot_count == kSlotCount);
}

TEST_CASE("a cluster without safe writes keeps no record, and says nothing of one") {
  Fixture f({2, 1}, Options::Loopback());
  size_t bytes = 0;
  f.cluster.AddFrameSink([&](const Cluster::TracedFrame& traced) {
    const auto* message = std::get_if<Message>(traced.frame);
    const auto* heartbeat = message == nullptr ? nullptr : std::get_if<Heartbeat>(&message->body);
    bytes += heartbeat == nullptr ? 0 : heartbeat->record.size();
    return true;
  });
  f.cluster.Advance(absl::Seconds(5));
  CHECK(f.View("p1")->record() == nullptr);
  CHECK(bytes == 0);
  CHECK(absl::IsFailedPrecondition(f.cluster.node("p1").PlanRecovery().status()));
}

TEST_CASE("damaged notes end no process") {
  Fixture f({2, 1});
  std::vector<Cluster::TracedFrame> heard;
  std::vector<Frame> frames;
  f.cluster.AddFrameSink([&](const Cluster::TracedFrame& traced) {
    const auto* message = std::get_if<Message>(traced.frame);
    const auto* heartbeat = message == nullptr ? nullptr : std::get_if<Heartbeat>(&message->body);
    if (heartbeat != nullptr && !heartbeat->record.empty() && frames.size() < 200) {
      heard.push_back(traced);
      frames.push_back(*traced.frame);
    }
    return true;
  });
  REQUIRE(f.cluster.node("r1").Failover(FailoverMode::kCatchUp).ok());
  REQUIRE(f.Soon([&] { return frames.size() == 200; }));
  Rng rng(1);
  int injected = 0;
  for (int i = 0; i < 3000; ++i) {
    const size_t which = rng.Below(frames.size());
    Frame frame = frames[which];
    std::string& note = std::get<Heartbeat>(std::get<Message>(frame).body).record;
    note[rng.Below(note.size())] = static_cast<char>(rng.Below(256));
    injected += f.cluster.Inject(heard[which].from, heard[which].to, frame).ok() ? 1 : 0;
    f.cluster.Advance(absl::Milliseconds(2));
  }
  CHECK(injected > 1000);
}

}  // namespace
}  // namespace clusterkit::sim
