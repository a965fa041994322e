// What `clusterkit-ctl recover` tells the operator about the slots of a split, before it asks.

#include <string>

#include "admin/commands/commands.h"
#include "admin/scripted_console.h"
#include "service/deployed.h"

namespace clusterkit::recover_plan_test {
namespace {

using v1::Overview;

// The shard "child" is being split from "parent", and the plan concerns the child's slots 10 to 19.
class Split {
 public:
  Split() {
    console_.answer = [this](const v1::OperatorRequest& request, v1::OperatorResponse& response) {
      if (request.has_plan_recovery()) *response.mutable_losses() = plan_;
    };
    console_.overview.add_shards()->set_id("parent");
    child().set_id("child");
    child().set_split_from("parent");
    v1::Losses::Shard& loss = *plan_.add_shards();
    loss.set_id("child");
    admin::PutSlots(SlotSet::Of({SlotId{10}, SlotId{19}}), *loss.mutable_slots());
  }

  void AddSilentCopy() {
    console_.AddNode("b");
    child().add_copies()->set_node("b");
  }
  void ReportAbsent(const std::string& shard, SlotRange slots) {
    Overview::AbsentSlots& absent =
        *console_.overview.mutable_nodes(0)->mutable_own()->add_absent_slots();
    absent.set_shard(shard);
    admin::PutSlots(SlotSet::Of(slots), *absent.mutable_slots());
  }
  std::string Announcement() {
    ctl::Session session(console_, {"host", 1}, absl::ZeroDuration());
    REQUIRE(absl::IsCancelled(ctl::Recover(session)));
    return console_.printed;
  }

 private:
  Overview::Shard& child() {
    if (console_.overview.shards_size() < 2) console_.overview.add_shards();
    return *console_.overview.mutable_shards(1);
  }

  ScriptedConsole console_;
  v1::Losses plan_;
};

TEST_CASE("recover names the slots that the surviving copy of a split's target has not received") {
  Split split;
  split.ReportAbsent("parent", {SlotId{10}, SlotId{19}});
  split.ReportAbsent("child", {SlotId{15}, SlotId{100}});
  CHECK_THAT(split.Announcement(), Catch::Contains("Of those slots, 15-19 may lose all their"));
}

TEST_CASE("recover names no slot if the surviving copy has received all of them") {
  Split split;
  split.ReportAbsent("parent", {SlotId{10}, SlotId{19}});
  split.ReportAbsent("child", {SlotId{20}, SlotId{100}});
  CHECK_THAT(split.Announcement(),
             Catch::Contains("may lack the last writes") && !Catch::Contains("all their data"));
}

TEST_CASE("recover names the slots that a split's source has dropped, if the target is lost") {
  Split split;
  split.ReportAbsent("parent", {SlotId{0}, SlotId{12}});
  CHECK_THAT(split.Announcement(), Catch::Contains("Of those slots, 10-12 may lose all their"));
}

TEST_CASE("recover says so if the node of a surviving copy has not told which slots it lacks") {
  Split split;
  split.AddSilentCopy();
  CHECK_THAT(split.Announcement(), Catch::Contains("Node host:2 has not answered"));
}

}  // namespace
}  // namespace clusterkit::recover_plan_test
