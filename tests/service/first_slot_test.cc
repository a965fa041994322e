// With one shard in each process, a shard has no log until it has claimed its first slot.

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "service/plain_host.h"
#include "support/catch.h"

namespace clusterkit::sim::first_slot_test {
namespace {

constexpr SlotId kSlot{7}, kOther{8};  // Of p1.
constexpr absl::Duration kLimit = absl::Seconds(20);

Options SafeWrites(bool record) {
  Options options = Options::Loopback();
  options.allow_record = record;
  options.safe_writes = true;
  options.min_copies = 1;
  options.allow_replica_migration = false;
  return options;
}

// Three shards with slots, and the node "new" without any.
struct Growing {
  explicit Growing(bool record) : cluster(1, SafeWrites(record)) {
    cluster.SetHostFactory([this](const Name& name, Cluster& /*cluster*/) {
      auto host = std::make_unique<PlainHost>(name, cluster);
      hosts[name] = host.get();
      return host;
    });
    REQUIRE(Form(cluster, {3, 0}).ok());
    Join("new");
  }
  Service& service(const Name& name) { return hosts.at(name)->service; }
  void Join(const Name& name) {
    REQUIRE(cluster.AddNode(name).ok());
    REQUIRE(cluster.node("p1").Meet(cluster.BusOf(name)).ok());
    cluster.Advance(absl::Seconds(5));
  }
  void Replicate(const Name& replica, const Name& primary) {
    REQUIRE(cluster.node(replica).Replicate(cluster.IdOf(primary)).ok());
    cluster.Advance(absl::Seconds(5));
  }
  // Returns as soon as any node knows the new owner.
  void Move(SlotId slot, const Name& from, const Name& to) {
    REQUIRE(service(from).MoveSlots(SlotSet::Of({slot, slot}), cluster.IdOf(to)).ok());
    const auto knows = [&](const Name& name) {
      return cluster.node(name).view()->slots().SlotsOf(cluster.IdOf(to)).Contains(slot);
    };
    REQUIRE(
        cluster.AdvanceUntil([&] { return std::ranges::any_of(cluster.names(), knows); }, kLimit));
  }
  void CutCopies(const Name& from, const Name& to) {
    cluster.SetFaults(from, to, {.refused_port = cluster.node(to).options().client.port});
    cluster.ResetLinks(from, to);
  }
  std::string Write(const Name& name, const std::string& text) {
    std::optional<std::string> answer;
    service(name).Write(kSlot, text, Safety::kSafe, [&](const Outcome& got) { answer = got.text; });
    REQUIRE(cluster.AdvanceUntil([&] { return answer.has_value(); }, kLimit));
    return answer.value_or("");
  }
  // The write leaves the slot empty.
  Receipt WriteOnce(const Name& name, const RequestId& id) {
    std::optional<Receipt> answer;
    service(name).WriteOnce(kSlot, "", Safety::kSafe, id,
                            [&](Receipt got) { answer = std::move(got); });
    REQUIRE(cluster.AdvanceUntil([&] { return answer.has_value(); }, kLimit));
    return answer.value_or(Receipt());
  }

  std::map<Name, PlainHost*> hosts;
  Cluster cluster;
};

TEST_CASE("A late offer of a shard's first slot does not empty the slot after it has moved on") {
  Growing all(/*record=*/GENERATE(false, true));
  all.Move(kSlot, "p1", "p2");  // So the next move has the number two.
  all.cluster.Advance(absl::Seconds(2));
  all.Move(kSlot, "p2", "new");
  all.CutCopies("p2", "new");
  all.cluster.Advance(absl::Seconds(2));
  all.Move(kOther, "p1", "new");
  CHECK(all.Write("new", "data") == "data");
  all.Move(kSlot, "new", "p3");
  all.cluster.Heal();
  all.cluster.Advance(absl::Seconds(10));

  all.Move(kSlot, "p3", "new");
  all.cluster.Advance(absl::Seconds(2));
  CHECK(all.Write("new", "!") == "data!");
}

TEST_CASE("A write to a shard's first slot is not executed again by a node that missed the offer") {
  Growing all(/*record=*/true);
  all.Join("heir");
  all.Replicate("heir", "p1");
  all.WriteOnce("p1", {1, 1, 0, all.service("p1").time()});  // The heir keeps these watermarks.
  all.Replicate("heir", "new");
  const RequestId id{1, 2, 0, all.service("p1").time()};
  REQUIRE(all.WriteOnce("p1", id).outcome.kind == Outcome::Kind::kDone);
  all.CutCopies("p1", "heir");
  // So the primary dies before it hears that its claim has succeeded.
  for (const Name name : {"p1", "p2", "p3", "heir"})
    all.cluster.SetFaults(name, "new", {.latency = absl::Milliseconds(100)});
  all.Move(kSlot, "p1", "new");
  REQUIRE_FALSE(all.service("new").status().leads);
  all.cluster.Crash("new");
  all.cluster.Advance(absl::Seconds(5));
  // A replica that has never had a leader does not stand by itself.
  Node& heir = all.cluster.node("heir");
  REQUIRE(heir.Recover(heir.PlanRecovery().value_or(RecoveryPlan())).ok());
  REQUIRE(all.cluster.AdvanceUntil([&] { return all.service("heir").status().leads; }, kLimit));
  all.cluster.Advance(absl::Seconds(5));
  CHECK(all.WriteOnce("heir", id).use_since.has_value());
}

TEST_CASE("The node that got the offer of a shard's first slot takes new writes at once") {
  Growing all(/*record=*/true);
  all.Move(kSlot, "p1", "new");
  all.cluster.Advance(absl::Seconds(1));
  const RequestId id{1, 1, 0, all.service("p1").time()};
  CHECK(all.WriteOnce("new", id).outcome.kind == Outcome::Kind::kDone);
}

}  // namespace
}  // namespace clusterkit::sim::first_slot_test
