// Simulated servers of which some are slow or far, and what their metadata says of that.

#ifndef CLUSTERKIT_TESTS_SERVICE_GREY_NODES_H_
#define CLUSTERKIT_TESTS_SERVICE_GREY_NODES_H_

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "metadata/hosting.h"
#include "service/deployed.h"
#include "sim/servers/operator.h"

namespace clusterkit::deployment_test {

struct GreyNodes : Deployed {
  explicit GreyNodes(int nodes, absl::Duration replace_after = absl::Minutes(5),
                     absl::Duration timeout = absl::Seconds(1))
      : GreyNodes(SetupOf(nodes, replace_after, timeout)) {}
  explicit GreyNodes(Setup setup) : Deployed(std::move(setup)) { REQUIRE(Settle() == kFine); }
  static Setup SetupOf(int nodes, absl::Duration replace_after, absl::Duration timeout) {
    Setup setup{.nodes = nodes, .zones = 0};
    setup.service.placement.replace_after = replace_after;
    setup.node.node_timeout = timeout;
    setup.node.quick_detection = true;
    return setup;
  }

  void SetSync(const Name& name, int millis) {
    sim::DiskFaults disk = cluster.DiskFaultsOf(name);
    disk.sync_latency = absl::Milliseconds(millis);
    cluster.SetDiskFaults(name, disk);
  }
  std::set<Name> OnProbation() {
    std::set<Name> aside;
    for (const auto& node : View(Running().back())->record()->hosting->version->content->slow) {
      if (node.wait) aside.insert(MachineOf(node.node));
    }
    return aside;
  }
  void PutOnProbation(const Name& name) {
    SetSync(name, 300);
    REQUIRE(Within(absl::Seconds(10),
                   [&] { return OnProbation() == std::set{name} && Leads(name) == 0; }));
    cluster.Advance(absl::Seconds(1));
  }
  std::vector<placement::Shard> Shards() { return service(Running().back()).shards(); }
  int64_t Leads(const Name& name) {
    return std::ranges::count(Shards(), cluster.IdOf(name), &placement::Shard::primary);
  }
  int64_t Holds(const Name& name, bool in_sync) {
    return std::ranges::count_if(Shards(), [&](const placement::Shard& shard) {
      const auto copy = std::ranges::find(shard.copies, cluster.IdOf(name), &placement::Copy::node);
      return copy != shard.copies.end() &&
             (!in_sync || copy->state == placement::Copy::State::kInSync);
    });
  }
  bool IsReady(const Name& name) {
    return std::ranges::any_of(person.At(name).Glance().value().nodes(),
                               [](const auto& node) { return node.own().ready(); });
  }
  Name Controller() { return MachineOf(View("n0")->record()->controller.value_or(NodeId())); }
  // The nodes with copies of a shard that `name` has too, the primary first.
  std::vector<Name> Neighbours(const Name& name) {
    for (const placement::Shard& shard : Shards()) {
      std::vector<Name> others = {MachineOf(shard.primary)};
      for (const placement::Copy& copy : shard.copies) {
        if (copy.node != shard.primary) others.push_back(MachineOf(copy.node));
      }
      if (std::erase(others, name) > 0) return others;
    }
    return {};
  }

  sim::Operator person{*this};
};

}  // namespace clusterkit::deployment_test

#endif  // CLUSTERKIT_TESTS_SERVICE_GREY_NODES_H_
