// How nodes find their places in a new cluster, and in one that is there already.

#include "service/single/founding.h"

#include <string>
#include <vector>

#include "clusterkit/service/service.h"
#include "model/guest.h"
#include "node/bootstrap/seeding.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

// Six founders, none of which has a place.
struct Fixture {
  ViewBuilder nodes{6};
  Founding founding{{}, /*copies=*/2};

  Fixture() {
    for (uint8_t n = 1; n <= 6; ++n) {
      nodes.slots().Release(TestNode(n));
      nodes[n].slot_count = 0;
      founding.founders.push_back(nodes[n].bus);
    }
  }
  FoundingStep Next(uint8_t n) {
    const auto view = nodes.As(n);
    return NextFoundingStep(founding, view->self().bus, *view);
  }
  void Own(uint8_t n, uint16_t first, uint16_t last) {
    nodes.slots().Bind(SlotSet::Of({SlotId{first}, SlotId{last}}), TestNode(n));
    nodes[n].slot_count = last - first + 1;
  }
};

TEST_CASE("The first founders share the slots, and the others replicate them") {
  Fixture f;
  SlotSet taken;
  for (uint8_t n = 1; n <= 3; ++n) {
    const SlotSet share = std::get<TakeSlots>(f.Next(n)).slots;
    CHECK_FALSE(share.Intersects(taken));
    taken.Add(share);
  }
  CHECK(taken.Count() == kSlotCount);
  CHECK(std::holds_alternative<WaitForOthers>(f.Next(4)));
  for (uint8_t n = 1; n <= 3; ++n) f.Own(n, n, n);
  // Not 1: in a list that goes around three machines, the first and the fourth share one.
  CHECK(std::get<FollowPrimary>(f.Next(4)).primary == TestNode(2));
  CHECK(std::get<FollowPrimary>(f.Next(5)).primary == TestNode(3));
  CHECK(std::get<FollowPrimary>(f.Next(6)).primary == TestNode(1));
}

TEST_CASE("Founders wait for each other") {
  Fixture f;
  f.nodes[6].linked = false;
  CHECK(std::holds_alternative<WaitForOthers>(f.Next(1)));
  f.nodes.Remove(6);
  CHECK(std::get<MeetNodes>(f.Next(1)).buses == std::vector<Endpoint>{f.founding.founders[5]});
}

TEST_CASE("A node that comes later replicates where there are the fewest copies") {
  Fixture f;
  f.Own(1, 0, 8000);
  f.Own(2, 8001, 16383);
  f.nodes.Replica(9, 1);
  CHECK(std::get<FollowPrimary>(f.Next(3)).primary == TestNode(2));
  f.founding.founders.clear();
  CHECK(std::get<FollowPrimary>(f.Next(3)).primary == TestNode(2));
}

TEST_CASE("A new node goes to the shard whose replica cannot dial") {
  Fixture f;
  f.Own(1, 0, 8000);
  f.Own(2, 8001, 16383);
  f.nodes.Replica(8, 1).Replica(9, 2);
  f.nodes[9].details.metadata[kCannotDialKey] = "1";
  f.founding.founders.clear();
  CHECK(std::get<FollowPrimary>(f.Next(3)).primary == TestNode(2));
  CHECK(NextSeedStep({}, *f.nodes.As(3)).tell.follows == TestNode(2));
}

TEST_CASE("A founder without its former state takes no slots that have an owner") {
  Fixture f;
  f.Own(2, 0, 100);
  CHECK(std::holds_alternative<WaitForOthers>(f.Next(1)));
}

TEST_CASE("Founders with different orders and spellings share the slots all the same") {
  Fixture f;
  for (uint8_t n = 1; n <= 6; ++n) f.nodes[n].details.metadata[Service::kFounder] = "0/6";
  SlotSet taken;
  for (uint8_t n = 1; n <= 6; ++n) {
    f.founding.founders = {f.nodes[n].bus};
    for (uint16_t other = 1; other <= 5; ++other) f.founding.founders.push_back({"name", other});
    const FoundingStep step = f.Next(n);
    REQUIRE(std::holds_alternative<TakeSlots>(step) == (n <= 3));
    if (n <= 3) taken.Add(std::get<TakeSlots>(step).slots);
  }
  CHECK(taken.Count() == kSlotCount);
}

TEST_CASE("Founders whose lists have different lengths say so") {
  Fixture f;
  f.nodes[2].details.metadata[Service::kFounder] = "1/5";
  CHECK(std::get<WaitForOthers>(f.Next(1)).why.find("the same list") != std::string::npos);
}

TEST_CASE("Founders keep to their shards when the slots have owners before they ask") {
  Fixture f;
  f.Own(1, 0, 5000);
  f.Own(2, 5001, 10000);
  f.Own(3, 10001, 16383);
  CHECK(std::get<FollowPrimary>(f.Next(4)).primary == TestNode(2));
  CHECK(std::get<FollowPrimary>(f.Next(5)).primary == TestNode(3));
  f.nodes[6].linked = false;
  f.founding.patient = true;
  CHECK(std::holds_alternative<WaitForOthers>(f.Next(4)));
}

TEST_CASE("Once the slots have owners, a founder does not meet one that may have been removed") {
  Fixture f;
  f.nodes.Remove(6);
  f.founding.patient = true;
  f.Own(1, 0, 8000);
  CHECK(std::holds_alternative<MeetNodes>(f.Next(4)));
  f.Own(2, 8001, 16383);
  CHECK(std::holds_alternative<WaitForOthers>(f.Next(4)));
}

TEST_CASE("A member meets the founders again only while it reaches no majority") {
  ViewBuilder nodes(3);
  const Founding founding{{nodes[1].bus, {"10.9.0.2", 17000}, {"10.9.0.3", 17000}}};
  nodes[2].linked = false;
  CHECK(FoundersToMeetAgain(founding, *nodes.As(1)).empty());
  nodes[3].linked = false;
  CHECK(FoundersToMeetAgain(founding, *nodes.As(1)).size() == 2);
}

TEST_CASE("A founding spares each node but a founder whose address has no other node") {
  Fixture f;
  const auto spares = [&](uint8_t n) {
    return CheckFoundingSpares(f.founding.founders, *f.nodes.As(1), TestNode(n)).ok();
  };
  f.nodes[6].linked = false;
  CHECK_FALSE(spares(6));
  SECTION("the list has changed") {
    f.founding.founders.pop_back();
    CHECK(spares(6));
    f.nodes[6].details.metadata[Service::kFounder] = "5/6";
    CHECK_FALSE(spares(6));
  }
  SECTION("the founder has returned with an empty disk") {
    const uint8_t successor = GENERATE(1, 5);
    f.nodes[6].bus = f.nodes[successor].bus;
    CHECK(spares(6));
    CHECK_FALSE(spares(successor));
  }
  SECTION("all slots have an owner") {
    f.Own(1, 0, 16383);
    CHECK(spares(6));
  }
}

TEST_CASE("A founder forgets its former id amid the founding, unless a node may have its data") {
  Fixture f;
  f.nodes.Replica(7, 1);
  f.nodes[7].primary.reset();
  f.nodes[7].role = Role::kPrimary;
  f.nodes[7].bus = f.nodes[1].bus;
  f.nodes[7].health = Health::kFail;
  f.nodes[7].linked = false;
  for (uint8_t n = 1; n <= 6; ++n)
    f.nodes[n].details.metadata[Service::kFounder] = std::to_string(n - 1) + "/6";
  const auto former = [&] { return FormerSelf(f.founding, *f.nodes.As(1)); };
  CHECK(former() == TestNode(7));
  SECTION("a node replicates the former id") { f.nodes[6].primary = TestNode(7); }
  SECTION("there will be no record") { f.founding.allow_record = false; }
  SECTION("a node is away") { f.nodes[6].linked = false; }
  SECTION("all other founders have their places") {
    f.Own(2, 0, 9);
    for (uint8_t n = 3; n <= 6; ++n) f.nodes[n].primary = TestNode(2);
  }
  CHECK(former() == std::nullopt);
}

TEST_CASE("A replica without a term follows the founder that has returned for its primary") {
  Fixture f;
  f.nodes.Replica(7, 1);
  f.nodes[7].primary.reset();
  f.nodes[7].role = Role::kPrimary;
  f.nodes[7].bus = f.nodes[1].bus;
  f.nodes[7].health = Health::kFail;
  f.nodes[6].primary = TestNode(7);
  f.nodes[1].details.metadata[Service::kFounder] = "0/6";
  f.nodes[7].details.metadata[Service::kFounder] = "0/6";
  const auto returned = [&] { return ReturnedPrimary(f.founding, *f.nodes.As(6)); };
  CHECK(returned() == TestNode(1));
  SECTION("the replica knows of a term") { f.nodes[6].term = Epoch{1}; }
  SECTION("the primary is only suspected") { f.nodes[7].health = Health::kPfail; }
  SECTION("another founder has taken the address") {
    f.nodes[1].details.metadata[Service::kFounder] = "1/6";
  }
  SECTION("there will be no record") { f.founding.allow_record = false; }
  CHECK(returned() == std::nullopt);
}

TEST_CASE("A replica that has forgotten its primary's tag follows only a surplus founder") {
  Fixture f;
  f.nodes[1].details.metadata[Service::kFounder] = "0/6";
  f.nodes[6].primary = TestNode(2);
  f.nodes[2].health = Health::kFail;
  f.nodes[2].bus = f.nodes[1].bus;
  const auto returned = [&] { return ReturnedPrimary(f.founding, *f.nodes.As(6)); };
  CHECK(returned() == std::nullopt);  // The two founders may have swapped their addresses.
  f.nodes.Replica(7, 3);
  f.nodes[7].bus = f.founding.founders[1];
  CHECK(returned() == TestNode(1));
}

TEST_CASE("Before the record, no node chooses a shard while a primary has failed") {
  Fixture f;
  f.Own(1, 0, 8000);
  f.Own(2, 8001, 16383);
  NodeView& primary = f.nodes[GENERATE(1, 2)];
  primary.linked = false;
  primary.health = Health::kFail;
  CHECK(std::holds_alternative<WaitForOthers>(f.Next(4)));
  SECTION("only this node misses the primary") { primary.health = Health::kPfail; }
  SECTION("there will be no record") { f.founding.allow_record = false; }
  CHECK(std::holds_alternative<FollowPrimary>(f.Next(4)));
}

TEST_CASE("A node that has its place keeps it") {
  Fixture f;
  f.Own(1, 0, 0);
  f.nodes.Replica(9, 1);
  CHECK(std::holds_alternative<HasItsPlace>(f.Next(1)));
  CHECK(std::holds_alternative<HasItsPlace>(f.Next(9)));
}

}  // namespace
}  // namespace clusterkit
