// A tool that moves slots one by one, and tells each primary itself.

#include <vector>

#include "clusterkit/sim/cluster.h"
#include "membership/heartbeats.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

struct Fixture {
  Fixture() {
    REQUIRE(Form(cluster, {3, 1}).ok());
    left = cluster.node("p1").view()->slots().SlotsOf(cluster.IdOf("p1"));
    BindNext();  // Raises the config epoch, which waits for the disk.
    cluster.Advance(absl::Seconds(1));
  }
  // Tells these nodes that p2 has the next of p1's slots.
  void BindNext(const std::vector<Name>& at = {"p2"}) {
    last = left.Ranges().front().first;
    left.Remove(last);
    for (const Name& name : at)
      REQUIRE(cluster.node(name).BindSlots(SlotSet::Of({last, last}), cluster.IdOf("p2")).ok());
    cluster.Advance(Heartbeats::kBetweenSteps / 4);
  }
  bool Knows(const Name& name) {
    return cluster.node(name).view()->OwnerOf(last)->id == cluster.IdOf("p2");
  }

  Cluster cluster{1, Options()};
  SlotSet left;
  SlotId last;
};

TEST_CASE("slots that are bound in a row share announcements, but replicas hear of each") {
  Fixture f;
  f.BindNext();
  CHECK(f.Knows("p3"));
  f.BindNext();
  CHECK(f.Knows("r2"));
  CHECK(f.Knows("r3"));
  CHECK_FALSE(f.Knows("p3"));
  f.cluster.Advance(Heartbeats::kBetweenSteps);
  CHECK(f.Knows("p3"));
}

TEST_CASE("the last slot of a source is announced at once") {
  Fixture f;
  f.BindNext();
  f.last = f.left.Ranges().front().first;
  REQUIRE(f.cluster.node("p2").BindSlots(f.left, f.cluster.IdOf("p2")).ok());
  f.cluster.Advance(Heartbeats::kBetweenSteps / 4);
  CHECK(f.Knows("p3"));
}

TEST_CASE("the target's marks close while a tool goes on binding slots at all primaries") {
  Fixture f;
  constexpr size_t kSteps = 800;  // Two seconds.
  for (size_t i = 0; i < kSteps; ++i) {
    const SlotId slot = f.left.Ranges().front().first;
    REQUIRE(f.cluster.node("p2").BeginImport(SlotSet::Of({slot, slot}), f.cluster.IdOf("p1")).ok());
    REQUIRE(f.cluster.node("p1").BeginExport(SlotSet::Of({slot, slot}), f.cluster.IdOf("p2")).ok());
    f.BindNext({"p2", "p1", "p3"});
  }
  CHECK(f.cluster.node("p2").view()->open_slots().marks().size() < kSteps / 2);
}

TEST_CASE("a slot that a command has bound to a peer is soon durable") {
  Fixture f;
  f.cluster.Advance(absl::Seconds(15));
  const auto synced = [&] { return f.cluster.node("p3").Measure().saves_synced; };
  const uint64_t before = synced();
  f.BindNext({"p3", "p2"});
  f.cluster.Advance(absl::Milliseconds(300));
  CHECK(synced() > before);
}

}  // namespace
}  // namespace clusterkit::sim
