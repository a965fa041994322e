// Simulated processes with many shards, each with a client that counts in a few slots.

#ifndef CLUSTERKIT_TESTS_SERVICE_HOSTING_NODES_H_
#define CLUSTERKIT_TESTS_SERVICE_HOSTING_NODES_H_

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "clusterkit/service/service.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/history.h"
#include "sim/machine_on_disk.h"

namespace clusterkit::hosting_test {

using sim::Name;

// Checks return what is wrong, in words. A test that compares them with this prints those words.
inline const std::string kFine;

// Each record adds its length to the number of its slot, and a copy has that many bytes.
class Sums : public StateMachine {
 public:
  absl::StatusOr<std::string> Apply(const Change& record) override {
    return absl::StrCat(sums_[record.slot] += record.data.size());
  }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view /*query*/) override {
    return absl::StrCat(Of(slot));
  }
  Pieces Copy(SlotId slot) override {
    return [rest = Of(slot)]() mutable {
      const size_t size = std::min<size_t>(rest, 60000);
      rest -= size;
      return std::string(size, 'x');
    };
  }
  absl::Status Restore(const Change& piece, bool first) override {
    if (first) sums_.erase(piece.slot);
    if (!piece.data.empty()) sums_[piece.slot] += piece.data.size();
    return absl::OkStatus();
  }

 private:
  size_t Of(SlotId slot) const {
    const auto found = sums_.find(slot);
    return found == sums_.end() ? 0 : found->second;
  }
  std::map<SlotId, size_t> sums_;
};

// What a process has opened of a disk that outlives it.
class Opened final : public StateMachine {
 public:
  explicit Opened(std::shared_ptr<StateMachine> disk) : disk_(std::move(disk)) {}
  absl::StatusOr<std::string> Apply(const Change& record) override { return disk_->Apply(record); }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    return disk_->Read(slot, query);
  }
  Pieces Copy(SlotId slot) override { return disk_->Copy(slot); }
  absl::Status Restore(const Change& piece, bool first) override {
    return disk_->Restore(piece, first);
  }
  std::string Bookmark() override { return disk_->Bookmark(); }
  Wait Sync(std::string_view bookmark) override { return disk_->Sync(bookmark); }
  LogStore* log_store() override { return disk_->log_store(); }
  LogStore* request_store() override { return disk_->request_store(); }

 private:
  const std::shared_ptr<StateMachine> disk_;
};

class Volume final : public StateMachines {
 public:
  Volume(bool on_disk, Rng& rng, int sync_threads = 32, int apply_threads = 1)
      : on_disk_(on_disk), rng_(rng), sync_threads_(sync_threads), apply_threads_(apply_threads) {}
  int SyncThreads() const override { return sync_threads_; }
  int ApplyThreads() const override { return apply_threads_; }
  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& shard) override {
    if (full) return absl::ResourceExhaustedError("the disk is full");
    const auto make = [] { return std::unique_ptr<StateMachine>(std::make_unique<Sums>()); };
    if (!on_disk_) return make();
    std::shared_ptr<sim::MachineOnDisk>& disk = shards[shard];
    if (disk == nullptr) {
      disk = std::make_shared<sim::MachineOnDisk>(make, /*keeps_log=*/rng_.Chance(500));
    } else {
      disk->Restart(rng_);
    }
    return std::unique_ptr<StateMachine>(std::make_unique<Opened>(disk));
  }
  absl::StatusOr<std::vector<ShardId>> Stored() override {
    std::vector<ShardId> ids;
    ids.reserve(shards.size());
    for (const auto& [id, disk] : shards) ids.push_back(id);
    return ids;
  }
  absl::Status Erase(const ShardId& shard) override {
    shards.erase(shard);
    return absl::OkStatus();
  }

  std::map<ShardId, std::shared_ptr<sim::MachineOnDisk>> shards;
  bool full = false, syncs_hang = false;
  bool unreachable = false;  // The next process listens for replicas where nobody dials.

 private:
  const bool on_disk_;
  Rng& rng_;
  const int sync_threads_, apply_threads_;
};

// Node n is in zone n modulo `zones`. Each process has all nodes so far as its seeds.
// CLUSTERKIT_TRACE=1 prints what happens.
class Fleet {
 public:
  struct Setup {
    uint64_t seed = 1;
    int founders = 3, zones = 3;
    bool on_disk = true;
    PlacementOptions placement = {.shards = 6, .replace_after = absl::Seconds(5)};
    Options node = Options::Loopback();
    ReadMode reads = ReadMode::kAuto;
    int sync_threads = 32, apply_threads = 1;
    decltype(Service::Ports::run_together) run_together = nullptr;
  };

  explicit Fleet(const Setup& setup)
      : rng(setup.seed), setup_(setup), cluster(setup.seed, NodeOptions(setup.node)) {
    cluster.SetHostFactory([this](const Name& name, sim::Cluster& /*cluster*/) {
      auto process = std::make_unique<Process>(*this, name);
      processes_[name] = process.get();
      return process;
    });
    cluster.AddRecordSink([this](const Name& name, const RecordEvent& event) {
      if (event.kind == RecordEvent::Kind::kPlaced) ++steps;
      if (event.IsWarning()) warnings += event.text + "\n";
      Trace(name, event.text);
    });
    for (int i = 0; i < setup.founders; ++i) Add();
  }

  Name Add() {
    const auto number = static_cast<int>(cluster.names().size());
    Name name = absl::StrCat("n", number);
    const auto adjust = [zone = ZoneOf(number)](Options& options) {
      options.details.metadata[NodeDetails::kZone] = zone;
    };
    cluster.AddNode(name, {adjust, std::nullopt}).IgnoreError();
    return name;
  }
  // REQUIRES: the node does not run.
  void Wipe(const Name& name) {
    cluster.SetDisk(name, std::nullopt);
    volume(name).shards.clear();
  }
  std::string ZoneOf(int number) const { return absl::StrCat("zone-", number % setup_.zones); }
  Service& service(const Name& name) { return processes_.at(name)->service; }
  Volume& volume(const Name& name) {
    return volumes_
        .try_emplace(name, setup_.on_disk, rng, setup_.sync_threads, setup_.apply_threads)
        .first->second;
  }
  std::vector<Name> Running() const {
    std::vector<Name> names = cluster.names();
    std::erase_if(names, [this](const Name& name) { return !cluster.Running(name); });
    return names;
  }
  bool Within(absl::Duration time, const std::function<bool()>& done) {
    const Instant end = cluster.now() + time;
    while (!done() && cluster.now() < end) cluster.Advance(absl::Milliseconds(100));
    return done();
  }
  void Trace(const Name& name, const std::string& text) const {
    if (tracing_) std::cout << cluster.now().since_origin << " " << name << " " << text << "\n";
  }

  // Why the running nodes are not at rest with all shards well placed. Empty: they are.
  std::string Unrest();
  // Waits for that, and then for a while in which no step begins. Returns what is wrong.
  std::string Settle(absl::Duration time = absl::Seconds(60));
  // Whether each slot of the clients answers within that time.
  bool Serves(absl::Duration time = absl::Seconds(5)) {
    answered_.clear();
    return Within(time, [this] { return answered_.size() == kSlots; });
  }
  absl::Status CheckHistories() const;

  Rng rng;
  int steps = 0;     // Of placement.
  int unknown = 0;   // Writes whose outcome no client knows.
  int asides = 0;    // Calls of Service::Ports::run_aside.
  bool asks = true;  // The clients make requests.
  std::string warnings;
  Safety read_safety = Safety::kSafe;

 private:
  static constexpr size_t kSlots = 24;

  class Process : public Observer {
   public:
    Process(Fleet& fleet, const Name& name);
    void OnEvent(const Event& event, Instant now) override {
      if (fleet_.tracing_) fleet_.Trace(name_, Describe(event));
      service.OnEvent(event, now);
    }

   private:
    void Start();
    void Tick();
    void Ask();
    void RunAside(
        const std::shared_ptr<std::pair<absl::AnyInvocable<void()>, absl::AnyInvocable<void()>>>&
            job);

    Fleet& fleet_;
    const Name name_;
    const std::unique_ptr<Transport> transport_;
    int pending_ = 0;

   public:
    Service service;
  };

  static Options NodeOptions(Options options) {
    options.safe_writes = options.open_bus = true;
    options.voting = Voting::kAlways;
    return options;
  }

  const Setup setup_;
  const bool tracing_ = std::getenv("CLUSTERKIT_TRACE") != nullptr;
  std::map<Name, Volume> volumes_;
  std::map<Name, Process*> processes_;
  std::map<SlotId, sim::History> histories_;
  std::set<SlotId> answered_;

 public:
  sim::Cluster cluster;  // Last, because its processes use the rest.
};

}  // namespace clusterkit::hosting_test

#endif  // CLUSTERKIT_TESTS_SERVICE_HOSTING_NODES_H_
