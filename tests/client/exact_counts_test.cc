// Increments through kills, pauses, cuts, moves and restarts of all nodes count exactly once.
//
// CLUSTERKIT_INCREMENTS=1000000 makes a long run, and CLUSTERKIT_SEED=N another one.

#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "service/hosting_nodes.h"
#include "sim/service_client.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;

uint64_t NumberFromEnvironment(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::stoull(text);
}

// Nodes with their data on disk, and a client on a machine that nothing happens to.
class CountingCluster {
 public:
  CountingCluster(uint64_t seed, bool many_shards, int in_flight, absl::Duration pace)
      : many_shards_(many_shards), pace_(pace), rng_(seed), cluster_(seed, NodeOptions()) {
    cluster_.SetHostFactory([this](const Name& name, Cluster&) -> std::unique_ptr<Observer> {
      if (name == kOutside) return nullptr;
      auto process = std::make_unique<Process>(*this, name);
      processes_[name] = process.get();
      return process;
    });
    while (nodes_.size() < (many_shards ? 3 : 6)) Add();
    REQUIRE(cluster_.AddNode(kOutside).ok());
    REQUIRE(cluster_.AdvanceUntil([this] { return IsWhole(); }, Seconds(60)));
    client_.emplace(cluster_, kOutside, rng_.Next());
    for (int i = 0; i < in_flight; ++i) Increment();
  }
  ~CountingCluster() { client_.reset(); }

  void RoundOfFaults() {
    for (const bool host_gone : {false, true}) {
      const Name name = AnyLeader();
      cluster_.Crash(name, /*lose_unsynced=*/true, host_gone);
      Pass(Seconds(3));
      REQUIRE(cluster_.Restart(name).ok());
      Recover();
    }
    Name name = AnyLeader();
    cluster_.Pause(name);
    Pass(Seconds(4));
    cluster_.Resume(name);
    Recover();

    Move();
    name = AnyLeader();
    cluster_.Partition({{name}});
    Pass(Seconds(4));
    cluster_.Heal();
    Recover();

    Move();
    for (int i = 0; i < 10; ++i) {
      cluster_.ResetLinks(kOutside, AnyLeader());
      Pass(Milliseconds(100));
    }
    for (const Name& node : nodes_) cluster_.Crash(node);
    Pass(Seconds(1));
    for (const Name& node : nodes_) REQUIRE(cluster_.Restart(node).ok());
    Recover();
  }

  void CheckCounters() {
    stopped_ = true;
    REQUIRE(cluster_.AdvanceUntil([this] { return open_ == 0; }, Seconds(60)));
    CAPTURE(errors_);
    CHECK(errors_.empty());
    for (const auto& [slot, answers] : answers_) {
      std::optional<ClientCore::Result> read;
      REQUIRE(client_->Submit({.slot = slot, .done = [&](auto result) { read = result; }}).ok());
      REQUIRE(cluster_.AdvanceUntil([&] { return read.has_value(); }, Seconds(60)));
      INFO("slot " << slot.value);
      CHECK(read->value_or("nothing") == std::to_string(acknowledged_[slot]));
      // Each call has heard a count of its own, so each repeat has got the first answer.
      CHECK(answers.size() == acknowledged_[slot]);
    }
  }

  uint64_t acknowledged = 0;
  int moves = 0;

 private:
  static constexpr char kOutside[] = "outside";
  static constexpr int kSlots = 24;

  class Process : public Observer {
   public:
    Process(CountingCluster& all, const Name& name)
        : all_(all),
          name_(name),
          transport_(all.cluster_.NewTransport(name)),
          clock_error_(all.rng_.Between(absl::ZeroDuration(), Seconds(200))) {
      hosting_test::Volume& volume = all.volumes_.try_emplace(name, true, all.rng_).first->second;
      const ServiceOptions options{.placement = {.shards = 6}};
      if (all.many_shards_) {
        service.emplace(options, volume, Ports());
      } else {
        machine_ = volume.Open(ShardId()).value();
        service.emplace(options, machine_.get(), Ports());
      }
      all.cluster_.After(name, absl::ZeroDuration(), [this, options] { Start(options); });
    }
    void OnEvent(const Event& event, Instant now) override { service->OnEvent(event, now); }

   private:
    Service::Ports Ports() {
      Cluster& cluster = all_.cluster_;
      return {transport_.get(),
              [this, &cluster] { return cluster.LocalNow(name_); },
              [this, &cluster](auto then) { cluster.After(name_, absl::ZeroDuration(), then); },
              all_.rng_.Next(),
              [this, &cluster](auto work, auto then) {
                const auto job = std::make_shared<std::pair<decltype(work), decltype(then)>>(
                    std::move(work), std::move(then));
                cluster.After(name_, Milliseconds(all_.rng_.Below(5)), [job] {
                  job->first();
                  job->second();
                });
              },
              [this, &cluster] {
                return absl::FromUnixSeconds(1'700'000'000) + cluster.now().since_origin +
                       clock_error_;
              }};
    }
    void Start(const ServiceOptions& options) {
      Node& node = all_.cluster_.node(name_);
      REQUIRE(service->Start(&node, node.options().client) == absl::OkStatus());
      std::vector<Endpoint> buses;
      for (const Name& name : all_.nodes_) buses.push_back(all_.cluster_.BusOf(name));
      if (all_.many_shards_) {
        REQUIRE(service->Join({.buses = buses}) == absl::OkStatus());
      } else {
        service->Join(buses, /*copies=*/3);
      }
      gateway_.emplace(all_.cluster_, name_, &*service, options);
      Tick();
    }
    void Tick() {
      service->Tick();
      all_.cluster_.After(name_, Service::kTick, [this] { Tick(); });
    }

    CountingCluster& all_;
    const Name name_;
    const std::unique_ptr<Transport> transport_;
    const absl::Duration clock_error_;
    std::unique_ptr<StateMachine> machine_;
    std::optional<SimulatedGateway> gateway_;

   public:
    std::optional<Service> service;
  };

  static Options NodeOptions() {
    Options options = Options::Loopback();
    options.safe_writes = options.open_bus = true;
    options.voting = Voting::kAlways;
    return options;
  }

  void Add() {
    nodes_.push_back("n" + std::to_string(nodes_.size()));
    REQUIRE(cluster_.AddNode(nodes_.back()).ok());
  }
  Service& ServiceOf(const Name& name) { return *processes_.at(name)->service; }
  SlotId AnySlot() {
    return {static_cast<uint16_t>(rng_.Below(kSlots) * (kSlotCount / kSlots) + 7)};
  }
  Name AnyLeader() {
    Name name = nodes_[rng_.Below(nodes_.size())];
    for (int i = 0; i < 50 && !ServiceOf(name).status().leads; ++i) {
      name = nodes_[rng_.Below(nodes_.size())];
    }
    return name;
  }
  bool IsWhole() {
    return std::ranges::all_of(nodes_, [this](const Name& name) {
      return ServiceOf(name).status().ready && cluster_.node(name).view()->record() != nullptr;
    });
  }
  void Pass(absl::Duration most) { cluster_.Advance(rng_.Between(most / 8, most)); }
  void Recover() {
    const uint64_t before = acknowledged;
    cluster_.Advance(Milliseconds(500));
    REQUIRE(cluster_.AdvanceUntil([&] { return IsWhole() && acknowledged > before; }, Seconds(60)));
  }

  // With many shards a new node makes the cluster split shards, and move copies and primaries.
  void Move() {
    if (many_shards_ && nodes_.size() < 6) {
      const size_t before = ServiceOf("n0").shards().size();
      Add();
      const auto splits = [&] { return ServiceOf("n0").shards().size() > before; };
      moves += cluster_.AdvanceUntil(splits, Seconds(30)) ? 1 : 0;
    }
    for (int i = 0; !many_shards_ && i < 8; ++i) {
      const SlotId slot = AnySlot();
      const Name from = AnyLeader();
      const NodeId to = cluster_.IdOf(AnyLeader());
      moves += ServiceOf(from).MoveSlots(SlotSet::Of({slot, slot}), to).ok() ? 1 : 0;
      Pass(Milliseconds(50));
    }
  }

  void Increment() {
    if (stopped_) return;
    const SlotId slot = AnySlot();
    const auto done = [this, slot](const ClientCore::Result& result) {
      --open_;
      if (!result.ok()) return errors_.push_back(result.status());
      ++acknowledged;
      ++acknowledged_[slot];
      answers_[slot].insert(std::stoull(*result));
      cluster_.After(kOutside, rng_.Between(absl::ZeroDuration(), pace_), [this] { Increment(); });
    };
    ++open_;
    const absl::Status taken =
        client_->Submit({.slot = slot, .write = true, .data = "+", .done = done});
    if (!taken.ok()) done(taken);
  }

  const bool many_shards_;
  const absl::Duration pace_;
  Rng rng_;
  std::vector<Name> nodes_;
  std::map<Name, hosting_test::Volume> volumes_;
  std::map<Name, Process*> processes_;
  std::map<SlotId, uint64_t> acknowledged_;
  std::map<SlotId, std::set<uint64_t>> answers_;
  std::vector<absl::Status> errors_;
  int open_ = 0;
  bool stopped_ = false;
  Cluster cluster_;
  std::optional<SimulatedClient> client_;
};

TEST_CASE("Counters equal the acknowledged increments, whatever happens to the nodes") {
  const bool many_shards = GENERATE(true, false);
  const uint64_t increments = NumberFromEnvironment("CLUSTERKIT_INCREMENTS", 0);
  const uint64_t seed = NumberFromEnvironment("CLUSTERKIT_SEED", 1);
  INFO("CLUSTERKIT_SEED=" << seed << (many_shards ? ", many shards" : ", one shard") << " a node");
  CountingCluster cluster(seed, many_shards, increments > 0 ? 128 : 32, Milliseconds(30));
  uint64_t rounds = 0;
  for (; rounds < 1 || cluster.moves == 0 || cluster.acknowledged < increments; ++rounds) {
    REQUIRE(rounds < 10 + increments / 1000);
    cluster.RoundOfFaults();
  }
  cluster.CheckCounters();
  if (increments == 0) return;
  std::cout << cluster.acknowledged << " increments, " << rounds << " rounds of faults, "
            << cluster.moves << (many_shards ? " growths with splits\n" : " moves of slots\n");
}

}  // namespace
}  // namespace clusterkit::sim
