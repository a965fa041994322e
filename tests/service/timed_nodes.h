// A simulated service with many shards, whose machines have wall clocks that disagree.

#ifndef CLUSTERKIT_TESTS_SERVICE_TIMED_NODES_H_
#define CLUSTERKIT_TESTS_SERVICE_TIMED_NODES_H_

#include <functional>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/service/service.h"
#include "clusterkit/sim/cluster.h"
#include "sim/machine_on_disk.h"

namespace clusterkit::timed_test {

using sim::Name;

// A record "lease" holds its slot for five seconds. Other records count, and add their bytes. A
// read tells the count, the expired leases, whether the time ever went back, and the bytes.
class Leases : public StateMachine {
 public:
  absl::StatusOr<std::string> Apply(const Change& record) override {
    Slot& slot = Visit(record);
    if (record.data == "lease") {
      slot.until = slot.time + 5'000'000;
      return "held";
    }
    slot.bytes += static_cast<int64_t>(record.data.size());
    return absl::StrCat(++slot.count);
  }
  absl::Time NextWake(SlotId id) override {
    const auto slot = slots_.find(id);
    if (slot == slots_.end() || slot->second.until == 0) return absl::InfiniteFuture();
    return absl::FromUnixMicros(slot->second.until);
  }
  absl::Status Wake(const Change& record) override {
    Slot& slot = Visit(record);
    if (slot.until == 0 || slot.time < slot.until) return absl::InternalError("woken too early");
    slot.until = 0;
    ++slot.expired;
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> Read(SlotId id, std::string_view /*query*/) override {
    const Slot slot = slots_.contains(id) ? slots_[id] : Slot();
    return absl::StrCat(slot.count, " ", slot.expired, " ", slot.went_back, " ", slot.bytes);
  }
  Pieces Copy(SlotId id) override {
    if (!slots_.contains(id)) return [] { return std::string(); };
    const Slot& s = slots_[id];
    return
        [head = absl::StrCat(s.count, " ", s.expired, " ", s.went_back, " ", s.time, " ", s.until),
         rest = s.bytes]() mutable {
          if (!head.empty()) return std::exchange(head, "");
          const int64_t size = std::min<int64_t>(rest, 60000);
          rest -= size;
          return std::string(static_cast<size_t>(size), 'x');
        };
  }
  absl::Status Restore(const Change& piece, bool first) override {
    if (first) slots_.erase(piece.slot);
    if (piece.data.empty()) return absl::OkStatus();
    Slot& s = slots_[piece.slot];
    if (!first) s.bytes += static_cast<int64_t>(piece.data.size());
    std::istringstream in{std::string(piece.data.substr(0, 100))};
    if (first) in >> s.count >> s.expired >> s.went_back >> s.time >> s.until;
    return absl::OkStatus();
  }

 private:
  struct Slot {
    int64_t count = 0, expired = 0, went_back = 0, time = 0, until = 0, bytes = 0;
  };
  Slot& Visit(const Change& record) {
    Slot& slot = slots_[record.slot];
    const int64_t time = absl::ToUnixMicros(record.time);
    if (time < std::exchange(slot.time, time) || time == 0) slot.went_back = 1;
    return slot;
  }
  std::map<SlotId, Slot> slots_;
};

// A process owns this, and the disk outlives the process.
class Mounted final : public StateMachine {
 public:
  explicit Mounted(std::shared_ptr<StateMachine> disk) : disk_(std::move(disk)) {}
  absl::StatusOr<std::string> Apply(const Change& record) override { return disk_->Apply(record); }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    return disk_->Read(slot, query);
  }
  absl::Time NextWake(SlotId slot) override { return disk_->NextWake(slot); }
  absl::Status Wake(const Change& record) override { return disk_->Wake(record); }
  Pieces Copy(SlotId slot) override { return disk_->Copy(slot); }
  absl::Status Restore(const Change& piece, bool first) override {
    return disk_->Restore(piece, first);
  }
  std::string Bookmark() override { return disk_->Bookmark(); }
  Wait Sync(std::string_view bookmark) override { return disk_->Sync(bookmark); }
  LogStore* request_store() override { return disk_->request_store(); }

 private:
  const std::shared_ptr<StateMachine> disk_;
};

class Nodes {
 public:
  struct Machine final : StateMachines {
    absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& shard) override {
      std::shared_ptr<sim::MachineOnDisk>& disk = disks[shard];
      if (disk == nullptr)
        disk = std::make_shared<sim::MachineOnDisk>([] { return std::make_unique<Leases>(); });
      disk->Restart(rng);
      return std::unique_ptr<StateMachine>(std::make_unique<Mounted>(disk));
    }
    absl::StatusOr<std::vector<ShardId>> Stored() override {
      std::vector<ShardId> ids;
      ids.reserve(disks.size());
      for (const auto& [id, disk] : disks) ids.push_back(id);
      return ids;
    }
    absl::Status Erase(const ShardId& shard) override {
      disks.erase(shard);
      return absl::OkStatus();
    }

    ServiceOptions options;  // Of its next process.
    absl::Duration skew;
    Rng rng{1};
    std::map<ShardId, std::shared_ptr<sim::MachineOnDisk>> disks;
  };

  Nodes(uint64_t seed, int founders, ServiceOptions options = {})
      : rng(seed), options_(std::move(options)), founders_(founders), cluster(seed, NodeOptions()) {
    options_.placement.shards = 2;
    options_.on_notice = [this](const absl::Status& notice) {
      notices += notice.ToString() + "\n";
    };
    cluster.SetHostFactory([this](const Name& name, sim::Cluster& /*cluster*/) {
      auto process = std::make_unique<Process>(*this, name);
      services_[name] = &process->service;
      return process;
    });
    for (int i = 0; i < founders; ++i) Add();
  }

  void Add() {
    const Name name = absl::StrCat("n", machines.size());
    machines[name].options = options_;
    machines[name].rng = Rng(rng.Next());
    cluster.AddNode(name).IgnoreError();
  }
  Service& service(const Name& name) { return *services_.at(name); }
  Name Any() { return absl::StrCat("n", rng.Below(machines.size())); }
  bool Within(absl::Duration time, const std::function<bool()>& done) {
    const Instant end = cluster.now() + time;
    while (!done() && cluster.now() < end) cluster.Advance(absl::Milliseconds(20));
    return done();
  }
  // Asks one node after the other until one answers, or "no answer" after half a minute.
  std::string Ask(const std::function<void(Service&, Service::Done)>& call) {
    const auto answer = std::make_shared<std::optional<std::string>>();
    Within(absl::Seconds(30), [&] {
      const Name name = Any();
      if (answer->has_value() || !cluster.Running(name)) return answer->has_value();
      call(service(name), [answer](const Outcome& outcome) {
        if (outcome.kind == Outcome::Kind::kDone) *answer = outcome.text;
      });
      return answer->has_value();
    });
    return answer->value_or("no answer");
  }
  std::string Read(SlotId slot) {
    return Ask([&](Service& at, Service::Done done) {
      at.Read(slot, "", Safety::kSafe, std::move(done));
    });
  }
  std::string Write(SlotId slot, const std::string& record, const RequestId& id) {
    return Ask([&](Service& at, Service::Done done) {
      at.WriteOnce(slot, record, Safety::kSafe, id,
                   [done = std::move(done)](const Receipt& got) mutable { done(got.outcome); });
    });
  }
  absl::Time Now() const { return absl::FromUnixSeconds(1'000'000) + cluster.now().since_origin; }

  Rng rng;
  std::string notices;
  std::map<Name, Machine> machines;

 private:
  class Process : public Observer {
   public:
    Process(Nodes& nodes, const Name& name)
        : nodes_(nodes),
          name_(name),
          transport_(nodes.cluster.NewTransport(name)),
          service(
              nodes.machines[name].options, nodes.machines[name],
              {transport_.get(), [this] { return nodes_.cluster.LocalNow(name_); },
               [this](std::function<void()> then) { After({}, std::move(then)); }, nodes.rng.Next(),
               nullptr, [this] { return nodes_.Now() + nodes_.machines[name_].skew; }}) {
      After({}, [this] { Start(); });
    }
    void OnEvent(const Event& event, Instant now) override { service.OnEvent(event, now); }

   private:
    void After(absl::Duration time, std::function<void()> then) {
      nodes_.cluster.After(name_, time, std::move(then));
    }
    void Start() {
      Node& node = nodes_.cluster.node(name_);
      if (!service.Start(&node, node.options().client).ok()) return;
      Service::Seeds seeds;
      for (const Name& name : nodes_.cluster.names())
        seeds.buses.push_back(nodes_.cluster.BusOf(name));
      seeds.expect = std::max(nodes_.founders_, static_cast<int>(seeds.buses.size()));
      service.Join(std::move(seeds)).IgnoreError();
      Tick();
    }
    void Tick() {
      service.Tick();
      After(Service::kTick, [this] { Tick(); });
    }

    Nodes& nodes_;
    const Name name_;
    const std::unique_ptr<Transport> transport_;

   public:
    Service service;
  };

  static Options NodeOptions() {
    Options options = Options::Loopback();
    options.safe_writes = options.open_bus = true;
    options.voting = Voting::kAlways;
    return options;
  }

  ServiceOptions options_;
  const int founders_;
  std::map<Name, Service*> services_;

 public:
  sim::Cluster cluster;  // Last, because its processes use the rest.
};

}  // namespace clusterkit::timed_test

#endif  // CLUSTERKIT_TESTS_SERVICE_TIMED_NODES_H_
