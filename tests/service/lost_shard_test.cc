// Shards that end while slots are on their way: the target is lost for good, or the source is
// empty.

#include <memory>
#include <string>
#include <utility>

#include "clusterkit/service/service.h"
#include "clusterkit/sim/cluster.h"
#include "service/plain_host.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

constexpr SlotId kSlot{7};  // Of p1.

// Three shards of one copy each.
struct Shards {
  explicit Shards(const Options& options) : cluster(1, options) {
    cluster.SetHostFactory([this](const Name& name, Cluster&) {
      auto host = std::make_unique<PlainHost>(name, cluster);
      if (name == "p1") source = &host->service;
      return host;
    });
    REQUIRE(Form(cluster, {3, 0}).ok());
  }
  Cluster cluster;
  Service* source = nullptr;
};

TEST_CASE("A shard that is cut off answers no safe read, though its whole in-sync set agrees") {
  Options options = Options::Loopback();
  options.safe_writes = options.allow_reads_when_down = true;
  options.min_copies = 1;
  Shards shards(options);
  shards.cluster.Advance(absl::Seconds(2));
  const auto read = [&] {
    Outcome::Kind kind = Outcome::Kind::kUnknown;
    shards.source->Read(kSlot, "", Safety::kSafe, [&](const Outcome& got) { kind = got.kind; });
    shards.cluster.Advance(absl::Seconds(6));
    return kind;
  };
  CHECK(read() == Outcome::Kind::kDone);
  shards.cluster.Partition({{"p1"}});
  shards.cluster.Advance(absl::Seconds(3));
  CHECK(read() == Outcome::Kind::kRefused);
}

TEST_CASE("A slot on its way to a lost shard is served again") {
  Options options;
  options.allow_record = GENERATE(false, true);
  options.node_timeout = absl::Seconds(1);
  options.safe_writes = true;
  options.min_copies = 1;
  options.require_full_coverage = false;
  Shards shards(options);
  Cluster& cluster = shards.cluster;
  Service& source = *shards.source;
  std::string answer;
  const auto keep = [&](Outcome outcome) { answer = std::move(outcome.text); };
  source.Write(kSlot, "data", Safety::kSafe, keep);
  REQUIRE(cluster.AdvanceUntil([&] { return answer == "data"; }, absl::Seconds(10)));

  // So that the target dies between the two records that move the slot.
  LinkFaults slow;
  slow.latency = absl::Milliseconds(100);
  cluster.SetFaults("p1", "p2", slow);
  SlotSet slots;
  slots.Add(kSlot);
  REQUIRE(source.MoveSlots(slots, cluster.IdOf("p2")).ok());
  const auto waits = [&] {
    source.Read(kSlot, "", Safety::kFast, [](const Outcome&) {});
    return source.status().waiting > 0;
  };
  REQUIRE(cluster.AdvanceUntil(waits, absl::Seconds(10)));
  CHECK(absl::IsFailedPrecondition(source.TakeBackSlots().status()));
  cluster.Crash("p2");

  const auto taken_back = [&] { return source.TakeBackSlots().ok(); };
  // With a record, the source calls the move off by itself.
  if (!options.allow_record) REQUIRE(cluster.AdvanceUntil(taken_back, absl::Seconds(30)));
  answer.clear();
  source.Write(kSlot, "!", Safety::kSafe, keep);
  CHECK(cluster.AdvanceUntil([&] { return answer == "data!"; }, absl::Seconds(2)));
  CHECK(source.status().slots_to_move == (options.allow_record ? 1 : 0));
}

TEST_CASE("A shard that has given all its slots away has none left to move") {
  Options options;
  options.safe_writes = true;
  options.min_copies = 1;
  options.allow_replica_migration = false;  // So that its node stays a primary.
  Shards shards(options);
  Cluster& cluster = shards.cluster;
  Service& source = *shards.source;
  REQUIRE(cluster.AdvanceUntil([&] { return source.status().leads; }, absl::Seconds(10)));
  const auto slots = [&] { return cluster.node("p1").view()->self().slot_count; };
  const SlotSet all = cluster.node("p1").view()->slots().SlotsOf(cluster.IdOf("p1"));
  REQUIRE(source.MoveSlots(all, cluster.IdOf("p2")).ok());
  REQUIRE(cluster.AdvanceUntil([&] { return slots() <= 100; }, absl::Minutes(10)));
  // So that the third shard is the first to tell who has the last slots.
  LinkFaults slow;
  slow.latency = absl::Milliseconds(500);
  cluster.SetFaults("p1", "p2", slow);
  cluster.SetFaults("p2", "p1", slow);
  REQUIRE(cluster.AdvanceUntil([&] { return slots() == 0; }, absl::Minutes(10)));
  CHECK(cluster.AdvanceUntil([&] { return source.status().slots_to_move == 0; }, absl::Seconds(5)));
}

}  // namespace
}  // namespace clusterkit::sim
