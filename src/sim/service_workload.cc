#include "clusterkit/sim/service_workload.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/sim/history.h"
#include "sim/machine_on_disk.h"

namespace clusterkit::sim {
namespace {

constexpr absl::Duration kBetweenRequests = absl::Milliseconds(20);
// Requests after which their slot moves.
constexpr uint32_t kMovesPerMille = 5;
// Moves that are called off, at most this much later.
constexpr uint32_t kCancelsPerMille = 200;
constexpr absl::Duration kLatestCancel = absl::Milliseconds(200);
// Of one client.
constexpr int kMostPending = 3;
// Of a disk. Requests come and go meanwhile.
constexpr uint64_t kSlowestSyncMs = 10;
// For a cluster that is whole and idle.
constexpr absl::Duration kSoon = absl::Seconds(10);

// All pieces of a slot as one text.
std::string TakeOut(StateMachine& machine, SlotId slot) {
  std::string text;
  StateMachine::Pieces pieces = machine.Copy(slot);
  for (absl::StatusOr<std::string> piece = pieces(); piece.ok() && !piece->empty();
       piece = pieces()) {
    absl::StrAppend(&text, piece->size(), " ", *piece);
  }
  return text;
}
void PutBack(StateMachine& machine, SlotId slot, std::string_view text) {
  (void)machine.Restore({slot, "", ""}, /*first=*/true);
  while (!text.empty()) {
    const size_t space = text.find(' ');
    uint64_t size = 0;
    (void)absl::SimpleAtoi(std::string(text.substr(0, space)), &size);
    (void)machine.Restore({slot, text.substr(space + 1, size), ""}, /*first=*/false);
    text.remove_prefix(space + 1 + size);
  }
}

// So that a history knows reads from writes.
std::string Describe(const ServiceUnderTest::Request& request) {
  return (request.write ? "write " : "read ") + request.data;
}

class ServiceWorkload : public Workload {
 public:
  ServiceWorkload(Cluster& cluster, ServiceUnderTest service)
      : cluster_(cluster), service_(std::move(service)), rng_(cluster.seed() ^ 0x636c69656e74) {
    cluster.SetHostFactory([this](const Name& name, Cluster&) {
      auto process = std::make_unique<Process>(this, name);
      processes_[name] = process.get();
      return process;
    });
  }

  std::optional<Progress> ProgressOf(const Name& name) const override {
    if (!cluster_.Running(name)) return std::nullopt;
    return processes_.at(name)->service().status().progress;
  }

  // The log decides who serves them, and the histories show whether that is right.
  bool GuardsMovingSlots() const override { return true; }

  void AtRest() override {
    // First the moves end, so that clients see what each move has left.
    moving_ = false;
    if (!cluster_.AdvanceUntil([&] { return !AnyHas(&Service::Status::slots_to_move); }, kSoon)) {
      Broken("moves-end", "slots still move when the faults are long over");
    }
    std::set<SlotId> silent;
    for (const auto& [slot, history] : histories_) silent.insert(slot);
    answered_ = &silent;
    if (!cluster_.AdvanceUntil([&] { return silent.empty(); }, kSoon)) {
      Broken("serves-again", absl::StrCat("slot ", silent.begin()->value,
                                          " does not answer when the faults are over"));
    }
    answered_ = nullptr;
    stopped_ = true;
    const auto idle = [&] { return !AnyHas(&Service::Status::waiting) && !FindDifference(); };
    (void)cluster_.AdvanceUntil(idle, kSoon);
    if (const auto difference = FindDifference()) Broken("copies-agree", *difference);
    for (const auto& [name, process] : processes_) {
      if (!cluster_.Running(name)) continue;
      const absl::Status agreement = process->service().status().agreement;
      if (!agreement.ok()) Broken("copies-agree", absl::StrCat(name, ": ", agreement.message()));
    }
    for (const auto& [slot, history] : histories_) CheckHistory(slot, history);
  }

  Violations violations() const override { return violations_; }
  Writes CountWrites() const override { return writes_; }

 private:
  // One process: the service, and a client of it.
  class Process : public Observer {
   public:
    Process(ServiceWorkload* workload, const Name& name)
        : workload_(*workload),
          cluster_(workload->cluster_),
          name_(name),
          transport_(cluster_.NewTransport(name)),
          service_(workload->service_.options, workload->StartMachine(name),
                   {transport_.get(), [this] { return cluster_.LocalNow(name_); },
                    [this](std::function<void()> then) {
                      cluster_.After(name_, absl::ZeroDuration(), std::move(then));
                    },
                    workload->rng_.Next(),
                    [this](auto work, auto then) {
                      const absl::Duration slow =
                          cluster_.DiskFaultsOf(name_).sync_latency +
                          absl::Milliseconds(workload_.rng_.Below(kSlowestSyncMs));
                      cluster_.After(
                          name_, slow,
                          [job = std::make_shared<Job>(Job{std::move(work), std::move(then)})] {
                            job->work();
                            job->then();
                          });
                    }}) {
      cluster_.After(name, absl::ZeroDuration(), [this] {
        Node& node = cluster_.node(name_);
        // If the port is taken nobody reaches us; there is nobody to tell.
        (void)service_.Start(&node, node.options().client);
        Tick();
        Ask();
      });
    }

    Service& service() { return service_; }
    void OnEvent(const Event& event, Instant now) override { service_.OnEvent(event, now); }

   private:
    struct Job {
      absl::AnyInvocable<void()> work, then;
    };

    void Tick() {
      service_.Tick();
      cluster_.After(name_, Service::kTick, [this] { Tick(); });
    }

    void Ask() {
      cluster_.After(name_, kBetweenRequests, [this] { Ask(); });
      if (workload_.stopped_ || pending_ >= kMostPending) return;
      const ServiceUnderTest::Request request = workload_.service_.request(workload_.rng_);
      const auto view = cluster_.node(name_).view();
      const NodeView* owner = view->OwnerOf(request.slot);
      // Another client is closer to the owner.
      if (owner == nullptr || owner->id != view->self().id) return;
      if (workload_.moving_ && workload_.rng_.Chance(kMovesPerMille)) Move(request.slot);
      ++pending_;
      const size_t number = workload_.histories_[request.slot].Call(Describe(request));
      auto done = [this, slot = request.slot, number](const Outcome& outcome) {
        --pending_;
        workload_.OnOutcome(slot, number, outcome);
      };
      if (request.write) {
        service_.Write(request.slot, request.data, workload_.service_.safety, std::move(done));
      } else {
        service_.Read(request.slot, request.data, workload_.service_.safety, std::move(done));
      }
    }

    void Move(SlotId slot) {
      const auto view = cluster_.node(name_).view();
      const std::vector<const NodeView*>& owners = view->slot_owners();
      const NodeView* to = owners[workload_.rng_.Below(owners.size())];
      SlotSet slots;
      slots.Add(slot);
      // Refused if that is this node, or it does not lead yet.
      if (!service_.MoveSlots(slots, to->id).ok()) return;
      if (!workload_.rng_.Chance(kCancelsPerMille)) return;
      cluster_.After(name_, workload_.rng_.Between(absl::ZeroDuration(), kLatestCancel),
                     [this] { (void)service_.CancelMove(); });
    }

    ServiceWorkload& workload_;
    Cluster& cluster_;
    const Name name_;
    const std::unique_ptr<Transport> transport_;
    Service service_;
    int pending_ = 0;
  };

  // For a new process.
  StateMachine* StartMachine(const Name& name) {
    std::unique_ptr<StateMachine>& machine = machines_[name];
    if (!service_.on_disk) {
      machine = service_.machine();
    } else if (machine == nullptr) {
      machine = std::make_unique<MachineOnDisk>(service_.machine);
    } else {
      static_cast<MachineOnDisk&>(*machine).Restart(rng_);
    }
    return machine.get();
  }

  void OnOutcome(SlotId slot, size_t number, const Outcome& outcome) {
    if (outcome.kind == Outcome::Kind::kUnknown) return;
    if (outcome.kind != Outcome::Kind::kDone) return histories_[slot].Refuse(number);
    histories_[slot].Return(number, outcome.text);
    ++writes_.acknowledged;
    if (answered_ != nullptr) answered_->erase(slot);
  }

  template <typename Count>
  bool AnyHas(Count Service::Status::*count) const {
    return std::any_of(processes_.begin(), processes_.end(), [&](const auto& process) {
      return cluster_.Running(process.first) && process.second->service().status().*count > 0;
    });
  }

  // Between a replica and its primary.
  std::optional<std::string> FindDifference() const {
    for (const auto& [name, machine] : machines_) {
      if (!cluster_.Running(name)) continue;
      const auto view = cluster_.node(name).view();
      for (const auto& [slot, history] : histories_) {
        const NodeView* owner = view->OwnerOf(slot);
        if (owner == nullptr || view->self().primary != owner->id) continue;
        const Name leader = cluster_.NameOf(owner->id);
        if (TakeOut(*machine, slot) == TakeOut(*machines_.at(leader), slot)) continue;
        return absl::StrCat("slot ", slot.value, " of ", name, " is not what its primary ", leader,
                            " has");
      }
    }
    return std::nullopt;
  }

  // The state of the model is the copy of a slot.
  void CheckHistory(SlotId slot, const History& history) {
    const std::unique_ptr<StateMachine> machine = service_.machine();
    const absl::Status status = history.CheckLinearizable(
        [&](std::string& state, const std::string& request) -> std::string {
          PutBack(*machine, slot, state);
          const bool write = request.starts_with("write ");
          const std::string data = request.substr(request.find(' ') + 1);
          const auto answer = write ? machine->Apply({slot, data, ""}) : machine->Read(slot, data);
          state = TakeOut(*machine, slot);
          return answer.value_or("");
        });
    if (absl::IsResourceExhausted(status)) {
      Broken("history-checked", absl::StrCat("slot ", slot.value, ": ", status.message(),
                                             "; spread the requests over more slots"));
    } else if (!status.ok()) {
      Broken("linearizable", absl::StrCat("slot ", slot.value, ": ", status.message()));
    }
  }

  void Broken(const std::string& rule, const std::string& text) {
    constexpr size_t kMostKept = 20;
    if (violations_.size() < kMostKept) violations_.push_back({rule, text});
  }

  Cluster& cluster_;
  const ServiceUnderTest service_;
  Rng rng_;
  std::map<Name, std::unique_ptr<StateMachine>> machines_;
  std::map<Name, Process*> processes_;  // Of a node that runs.
  std::map<SlotId, History> histories_;
  std::set<SlotId>* answered_ = nullptr;
  bool moving_ = service_.moves, stopped_ = false;
  Writes writes_;
  Violations violations_;
};

}  // namespace

WorkloadFactory RunService(ServiceUnderTest service) {
  return [service = std::move(service)](Cluster& cluster) {
    return std::make_unique<ServiceWorkload>(cluster, service);
  };
}

FaultScript DrawServiceScript(uint64_t seed, bool on_disk, DrawOptions options) {
  // Missing are those that take disks away, those with which operators decide against the data, and
  // moves of slots.
  std::vector<std::string> kinds = {
      "partition", "one-way-cut", "partial-partition", "latency", "stall",    "refuse", "reset",
      "pause",     "suspend",     "slow-disk",         "clock",   "handover", "meet"};
  if (on_disk) {
    kinds.insert(kinds.end(), {"crash", "power-cut", "at-election", "failing-disk", "stop"});
  }
  if (options.kinds.empty()) options.kinds = std::move(kinds);
  options.safe_writes = true;
  FaultScript script = DrawScript(seed, options);
  const auto drawn = [&](const std::string& name) {
    const size_t at = script.cluster.find(name) + name.size();
    int value = 0;
    (void)absl::SimpleAtoi(script.cluster.substr(at, script.cluster.find(' ', at) - at), &value);
    return value;
  };
  if (on_disk) {
    // The drawn min-copies holds if each shard can have two copies.
    script.cluster += drawn(" replicas=") >= drawn(" primaries=") ? " uneven=off" : " min-copies=1";
    return script;
  }
  const int primaries = drawn(" primaries="),
            replicas = std::max(drawn(" replicas="), 2 * primaries);
  script.cluster += absl::StrCat(" min-copies=2 uneven=off replicas=", replicas);
  // With two deaths a shard could lose all copies that may be elected.
  Rng rng(seed);
  const std::string victim = absl::StrCat("p", 1 + rng.Below(static_cast<uint64_t>(primaries)));
  const absl::Duration at = rng.Between(absl::ZeroDuration(), options.length);
  script.steps.push_back({at, "crash " + victim});
  script.steps.push_back(
      {at + rng.Between(absl::Milliseconds(10), absl::Seconds(5)), "restart " + victim});
  std::stable_sort(script.steps.begin(), script.steps.end(),
                   [](const auto& a, const auto& b) { return a.at < b.at; });
  return script;
}

}  // namespace clusterkit::sim
