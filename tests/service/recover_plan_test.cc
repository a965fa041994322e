// What `clusterkit-ctl recover` tells the operator about the slots of a split, before it asks.

#include <memory>
#include <string>
#include <string_view>

#include "commands/commands.h"
#include "service/deployed.h"

namespace clusterkit::recover_plan_test {
namespace {

using v1::Overview;

// The node "a" gives these answers, other nodes give none, and the operator does not agree.
class ScriptedConsole final : public ctl::Console {
 public:
  Overview overview;
  v1::Losses plan;
  std::string printed;

  absl::StatusOr<std::unique_ptr<Channel>> Open(const Endpoint& node,
                                                absl::Duration /*timeout*/) override {
    if (node.port != 1) return absl::UnavailableError("no answer");
    return std::make_unique<Answers>(*this);
  }
  absl::Time Now() override { return now_; }
  void Sleep(absl::Duration time) override { now_ += time; }
  void InParallel(int /*count*/, absl::FunctionRef<void()> work) override { work(); }
  void Print(const std::string& line) override { printed += line + "\n"; }
  absl::Status Confirm(const std::string& /*question*/) override { return absl::CancelledError(); }

 private:
  class Answers final : public Channel {
   public:
    explicit Answers(const ScriptedConsole& console) : console_(console) {}
    absl::Status Send(std::string_view frame) override {
      REQUIRE(request_.ParseFromString(std::string(frame)));
      return absl::OkStatus();
    }
    absl::StatusOr<std::string> Receive(absl::Duration /*timeout*/) override {
      v1::OperatorResponse response;
      if (request_.has_status()) *response.mutable_overview() = console_.overview;
      if (request_.has_plan_recovery()) *response.mutable_losses() = console_.plan;
      return response.SerializeAsString();
    }

   private:
    const ScriptedConsole& console_;
    v1::OperatorRequest request_;
  };

  absl::Time now_;
};

// The shard "child" is being split from "parent", and the plan concerns the child's slots 10 to 19.
class Split {
 public:
  Split() {
    console_.overview.set_self("a");
    AddNode("a").mutable_own();
    console_.overview.add_shards()->set_id("parent");
    child().set_id("child");
    child().set_split_from("parent");
    v1::Losses::Shard& loss = *console_.plan.add_shards();
    loss.set_id("child");
    ops::PutSlots(SlotSet::Of({SlotId{10}, SlotId{19}}), *loss.mutable_slots());
  }

  void AddSilentCopy() {
    AddNode("b");
    child().add_copies()->set_node("b");
  }
  void ReportAbsent(const std::string& shard, SlotRange slots) {
    Overview::AbsentSlots& absent =
        *console_.overview.mutable_nodes(0)->mutable_own()->add_absent_slots();
    absent.set_shard(shard);
    ops::PutSlots(SlotSet::Of(slots), *absent.mutable_slots());
  }
  std::string Announcement() {
    ctl::Session session(console_, {"host", 1}, absl::ZeroDuration());
    REQUIRE(absl::IsCancelled(ctl::Recover(session)));
    return console_.printed;
  }

 private:
  Overview::Node& AddNode(const std::string& id) {
    Overview::Node& node = *console_.overview.add_nodes();
    node.set_id(id);
    node.set_host("host");
    node.set_port(static_cast<uint32_t>(console_.overview.nodes_size()));
    return node;
  }
  Overview::Shard& child() {
    if (console_.overview.shards_size() < 2) console_.overview.add_shards();
    return *console_.overview.mutable_shards(1);
  }

  ScriptedConsole console_;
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
