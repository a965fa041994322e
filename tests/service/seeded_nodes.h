// Simulated machines that are all started alike, with seeds, and nothing else.

#ifndef CLUSTERKIT_TESTS_SERVICE_SEEDED_NODES_H_
#define CLUSTERKIT_TESTS_SERVICE_SEEDED_NODES_H_

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/describe.h"
#include "clusterkit/service/service.h"
#include "clusterkit/sim/cluster.h"
#include "service/text_machine.h"
#include "support/catch.h"

namespace clusterkit::sim {

// The host of a seed is the name of a machine, or "all" for each machine that was added.
class SeededNodes {
 public:
  struct Machine {
    Service::Seeds seeds;
    std::unique_ptr<TextMachine> data;
    Service* service = nullptr;
    std::string notices;
  };

  explicit SeededNodes(uint64_t seed = 1) : cluster(seed, BaseOptions()), rng(seed) {
    cluster.SetHostFactory(
        [this](const Name& name, Cluster&) { return std::make_unique<Process>(*this, name); });
    cluster.AddRecordSink([this](const Name& name, const RecordEvent& event) {
      if (event.kind == RecordEvent::Kind::kAdopted) clusters.insert(event.text);
      machines[name].notices += event.text + "\n";
    });
    if (std::getenv("CLUSTERKIT_TRACE") != nullptr) Trace();
  }

  void Add(const Name& name, const std::vector<Name>& seeds, int expect = 0,
           const std::string& zone = "") {
    Service::Seeds& own = machines[name].seeds;
    for (const Name& seed : seeds) own.buses.push_back({seed, 1});
    own.expect = expect;
    const auto adjust = [zone](Options& options) {
      if (!zone.empty()) options.details.metadata[NodeDetails::kZone] = zone;
    };
    REQUIRE(cluster.AddNode(name, {adjust, std::nullopt}).ok());
  }
  void Wipe(const Name& name) {
    if (cluster.Running(name)) cluster.Crash(name);
    cluster.SetDisk(name, std::nullopt);
    wiped_.insert(name);
  }
  void Restart(const Name& name) { REQUIRE(cluster.Restart(name).ok()); }
  std::shared_ptr<const ClusterView> View(const Name& name) { return cluster.node(name).view(); }

  // Whether all nodes that run are ready members of one cluster, with the same owners of slots.
  bool Whole() {
    std::set<std::vector<NodeId>> owners;
    for (const Name& name : cluster.names()) {
      if (!cluster.Running(name)) continue;
      const auto view = View(name);
      if (view->record() == nullptr || !machines[name].service->status().ready) return false;
      std::vector<NodeId> ids;
      for (const NodeView* owner : view->slot_owners()) ids.push_back(owner->id);
      owners.insert(ids);
    }
    return owners.size() == 1;
  }
  bool BecomesWhole(absl::Duration limit = absl::Seconds(30)) {
    return cluster.AdvanceUntil([this] { return Whole(); }, limit);
  }
  // Appends to a slot at each node that takes it, and notes in `acknowledged` what was done.
  void WriteEverywhere(SlotId slot, const std::string& text) {
    for (const Name& name : cluster.names()) {
      if (!cluster.Running(name) || cluster.Paused(name)) continue;
      machines[name].service->Write(slot, text, Safety::kSafe, [=, this](const Outcome& outcome) {
        if (outcome.kind == Outcome::Kind::kDone) acknowledged[text] = outcome.text;
      });
    }
  }
  // The content of the slot after a safe write. Empty: none was acknowledged.
  std::string Write(SlotId slot = SlotId{0}, int tries = 50) {
    const std::string text = "<" + std::to_string(++writes_) + ">";
    for (int i = 0; i < tries && !acknowledged.contains(text); ++i) {
      WriteEverywhere(slot, text);
      cluster.Advance(absl::Milliseconds(200));
    }
    return acknowledged.contains(text) ? acknowledged[text] : "";
  }

  // These outlive the processes.
  std::map<Name, Machine> machines;
  std::map<std::string, std::string> acknowledged;  // Records, with their answers.
  std::set<std::string> clusters;                   // All that any node has ever belonged to.
  std::set<Name> unlisted;                          // Only these machines themselves find these.
  Cluster cluster;
  Rng rng;

 private:
  class Process : public Observer {
   public:
    Process(SeededNodes& nodes, const Name& name)
        : nodes_(nodes),
          name_(name),
          machine_(nodes.machines[name]),
          transport_(nodes.cluster.NewTransport(name)),
          service_(ServiceOptions{.on_notice =
                                      [this](const absl::Status& notice) {
                                        machine_.notices += notice.ToString() + "\n";
                                      }},
                   Disk(),
                   {transport_.get(), [this] { return nodes_.cluster.LocalNow(name_); },
                    [this](std::function<void()> then) { After({}, std::move(then)); },
                    nodes.rng.Next()}) {
      machine_.service = &service_;
      After({}, [this] {
        Node& node = nodes_.cluster.node(name_);
        REQUIRE(service_.Start(&node, node.options().client).ok());
        Service::Seeds seeds = machine_.seeds;
        seeds.look_up = [this](const Endpoint& seed, const Service::Seeds::Found& found) {
          After(nodes_.rng.Between({}, absl::Milliseconds(100)),
                [=, this] { found(AddressesOf(seed.host)); });
        };
        if (!seeds.buses.empty()) REQUIRE(service_.Join(seeds).ok());
        Tick();
      });
    }
    void OnEvent(const Event& event, Instant now) override { service_.OnEvent(event, now); }

   private:
    StateMachine* Disk() {
      if (nodes_.wiped_.erase(name_) > 0 || machine_.data == nullptr) {
        machine_.data = std::make_unique<TextMachine>();
        machine_.data->on_disk = true;
      }
      return machine_.data.get();
    }
    std::vector<Endpoint> AddressesOf(const std::string& host) const {
      std::vector<Endpoint> buses;
      for (const Name& name : nodes_.cluster.names()) {
        const bool listed = name == name_ || !nodes_.unlisted.contains(name);
        if (listed && (host == name || host == "all")) buses.push_back(nodes_.cluster.BusOf(name));
      }
      return buses;
    }
    void After(absl::Duration delay, std::function<void()> then) {
      nodes_.cluster.After(name_, delay, std::move(then));
    }
    void Tick() {
      service_.Tick();
      After(Service::kTick, [this] { Tick(); });
    }

    SeededNodes& nodes_;
    const Name name_;
    Machine& machine_;
    std::unique_ptr<Transport> transport_;
    Service service_;
  };

  void Trace() {
    const auto print = [this](const Name& name, const std::string& text) {
      std::printf("%.3f %s %s\n", absl::ToDoubleSeconds(cluster.now().since_origin), name.c_str(),
                  text.c_str());
    };
    cluster.AddEventSink([=](const auto& traced) { print(traced.node, Describe(traced.event)); });
    cluster.AddRecordSink([=](const Name& name, const auto& event) { print(name, event.text); });
    cluster.AddStartSink([=, this](const Name& name) { print(name, cluster.IdOf(name).ToHex()); });
  }
  static Options BaseOptions() {
    Options options = Options::Loopback();
    options.safe_writes = true;
    options.voting = Voting::kAlways;
    return options;
  }

  std::set<Name> wiped_;
  int writes_ = 0;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_TESTS_SERVICE_SEEDED_NODES_H_
