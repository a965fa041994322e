// What the metrics and the overview of a member say in the moments that processes pass too quickly.

#include "process/core/group_status.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "admin/overview/assessment.h"
#include "admin/overview/group_summary.h"
#include "clusterkit/sim/cluster.h"
#include "group/member_access.h"
#include "process/core/status.h"
#include "support/catch.h"

namespace clusterkit::group_status_test {
namespace {

using absl::Seconds;
using Catch::Contains;

struct WatchedGroup {
  struct Worker {
    uint64_t gained = 0, ended = 0;
    std::vector<Grant> revoked;
    std::vector<absl::AnyInvocable<void() &&>> releases;
  };

  WatchedGroup() {
    for (const char* name : {"a", "b", "c"}) Add(name);
    cluster.Advance(Seconds(10));
  }
  void Add(const sim::Name& name) {
    REQUIRE(cluster.AddNode(name).ok());
    Worker& worker = workers[name];
    Ownership ownership{
        .seeds = {cluster.BusOf("a")}, .expect = 3, .bootstrap = BootstrapMode::kAutomatic};
    ownership.grants.gained = [&worker](const Grant& grant) {
      worker.gained += grant.slots.Count();
    };
    ownership.grants.lost = [&worker](const Grant& grant) { worker.ended += grant.slots.Count(); };
    ownership.grants.revoked = [&worker](const Grant& grant, auto release) {
      worker.ended += grant.slots.Count();
      worker.revoked.push_back(grant);
      worker.releases.push_back(std::move(release));
    };
    REQUIRE(cluster.node(name).JoinGroup(ownership).ok());
  }
  void Release() {
    for (auto& [name, worker] : workers) {
      for (auto& release : std::exchange(worker.releases, {})) std::move(release)();
    }
    cluster.Advance(Seconds(1));
  }
  admin::Overview Look(const sim::Name& name) {
    Node& node = cluster.node(name);
    const Instant now = cluster.LocalNow(name);
    admin::Overview overview = OverviewOf(node, StatusOfGroup(node, {}, now), ReportOfGroup(node),
                                          {}, {}, absl::UnixEpoch());
    PutGroup(node, now, overview);
    return overview;
  }
  std::string Findings(const sim::Name& name) {
    std::string all;
    for (const auto& finding : admin::Assess(Look(name)).findings) all += finding.text + "\n";
    return all;
  }
  int Releasing(const sim::Name& seen_by) {
    const admin::Overview overview = Look(seen_by);
    int slots = 0;
    for (const auto& member : admin::SummaryOfGroup(overview).members) slots += member.releasing;
    return slots;
  }
  void CheckMetrics(const sim::Name& name) {
    const Metrics metrics = cluster.node(name).Measure();
    CHECK(metrics.slots_gained == workers[name].gained);
    CHECK(metrics.slots_lost == workers[name].ended);
    CHECK(metrics.now.slots_owned == workers[name].gained - workers[name].ended);
  }

  std::map<sim::Name, Worker> workers;
  sim::Cluster cluster{1, Options::ForGroup()};
};

TEST_CASE("the metrics of a member count what its handlers hear, also when a lease runs out") {
  WatchedGroup group;
  group.cluster.Pause("b");
  group.cluster.Pause("c");
  group.cluster.Advance(Seconds(10));
  REQUIRE(group.workers["a"].ended > 0);
  group.CheckMetrics("a");
  CHECK(group.cluster.node("a").Measure().now.slots_covered == 0);
  CHECK(admin::SummaryOfGroup(group.Look("a")).unowned == kSlotCount);
  group.cluster.Resume("b");
  group.cluster.Resume("c");
  for (int i = 0; i < 20; ++i) group.Release();
  for (const char* name : {"a", "b", "c"}) group.CheckMetrics(name);
  CHECK(group.cluster.node("a").Measure().now.slots_owned >= kSlotCount / 3);
  CHECK(group.cluster.node("a").Measure().now.slots_covered == kSlotCount);
}

TEST_CASE("a group in which no slot has an owner is down, although its voters are there") {
  WatchedGroup group;
  admin::Overview overview = group.Look("a");
  REQUIRE(admin::Assess(overview).state == admin::Assessment::State::kOk);
  for (admin::Overview::Node& node : *overview.mutable_nodes()) {
    node.mutable_own()->mutable_holding()->set_slots(0);
    node.mutable_own()->set_has_arbiter(true);
    node.mutable_own()->set_arbiter_trouble("the arbiter does not answer");
  }
  const admin::Assessment assessment = admin::Assess(overview);
  CHECK(assessment.state == admin::Assessment::State::kDown);
  CHECK(assessment.survives == -1);
  CHECK_THAT(assessment.findings.at(0).remedy, Contains("arbiter"));
}

TEST_CASE("each member shows the slots that wait for a release, after a join and in a yield") {
  WatchedGroup group;
  CHECK(group.Releasing("a") == 0);
  group.Add("d");
  REQUIRE(group.cluster.AdvanceUntil([&] { return group.Releasing("d") > 0; }, Seconds(10)));
  group.cluster.Advance(Seconds(1));
  for (const char* name : {"a", "d"}) CHECK(group.Releasing(name) == kSlotCount / 4);
  CHECK_THAT(group.Findings("d"), Contains("has yet to release 1365 slots"));
  group.Release();
  CHECK(group.Releasing("a") == 0);
  group.cluster.node("b").group().YieldSlots();
  group.cluster.Advance(Seconds(1));
  for (const char* name : {"a", "b"}) {
    CHECK(group.Releasing(name) == kSlotCount / 4);
    CHECK_THAT(group.Findings(name), Contains("yields, so it takes no slots"));
  }
  group.Release();
  CHECK(group.Releasing("a") == 0);
  CHECK(admin::Assess(group.Look("a")).state == admin::Assessment::State::kOk);
}

TEST_CASE("a member stays ready while its handlers drop the slots of a planned move") {
  WatchedGroup group;
  // A Group ends the tokens so before it calls the handler `lost`, and releases the slots after it.
  const auto stays_ready = [&](const sim::Name& name) {
    Node& node = group.cluster.node(name);
    REQUIRE_FALSE(group.workers[name].revoked.empty());
    for (const Grant& grant : std::exchange(group.workers[name].revoked, {}))
      MemberAccess::EndTokens(node.group(), grant);
    return StatusOfGroup(node, {}, group.cluster.LocalNow(name)).ready;
  };
  group.Add("d");
  REQUIRE(group.cluster.AdvanceUntil([&] { return group.Releasing("d") > 0; }, Seconds(10)));
  group.cluster.Advance(Seconds(1));
  for (const char* name : {"a", "b", "c"}) CHECK(stays_ready(name));
  group.Release();
  group.cluster.node("b").group().YieldSlots();
  group.cluster.Advance(Seconds(1));
  CHECK(stays_ready("b"));
}

TEST_CASE("the slots of a frozen member are shown while they wait for its lease") {
  WatchedGroup group;
  group.cluster.Pause("c");
  REQUIRE(group.cluster.AdvanceUntil(
      [&] { return admin::SummaryOfGroup(group.Look("a")).fenced > 0; }, Seconds(10)));
  CHECK(admin::SummaryOfGroup(group.Look("a")).unowned ==
        static_cast<int>(group.workers["c"].gained));
  CHECK_THAT(group.Findings("a"),
             Contains("slots wait for the end of the lease of member") && !Contains("no owner"));
  group.cluster.Advance(Seconds(5));
  CHECK(admin::SummaryOfGroup(group.Look("a")).unowned == 0);
}

}  // namespace
}  // namespace clusterkit::group_status_test
