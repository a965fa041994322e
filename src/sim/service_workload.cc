#include "clusterkit/sim/service_workload.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server_core/framed_clients.h"
#include "sim/ballast.h"
#include "sim/history.h"
#include "sim/machine_on_disk.h"
#include "sim/service_client.h"
#include "sim/service_faults.h"
#include "sim/slot_text.h"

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
constexpr absl::Duration kCallTimeout = absl::Seconds(5);
// Clients on other machines than the slot's primary outlive that primary, and repeat their writes.
// Each has one call open, and a slot has few of them, so that its history can still be checked.
constexpr int kMostGuests = 2;
constexpr uint32_t kGuestsPerMille = 250;
// Ticks at which a machine's wall clock jumps.
constexpr uint32_t kJumpsPerMille = 2;
// Of a disk. Requests come and go meanwhile.
constexpr uint64_t kSlowestSyncMs = 10;
// For a cluster that is whole and idle.
constexpr absl::Duration kSoon = absl::Seconds(10);
// For which a process may hold its loop, by the costs of its calls to the state machine.
constexpr absl::Duration kLongestTurn = absl::Milliseconds(20);
// Ballast: writes that fill slots at each request of a client, and the size of a large slot.
constexpr int kFillsAtOnce = 256;
constexpr uint64_t kLargeSlotBytes = uint64_t{4} << 20;

// Most clocks are nearly right, and some are wrong by more than a shard remembers writes.
absl::Duration DrawClockError(Rng& rng) {
  const absl::Duration most = rng.Chance(800)   ? absl::Milliseconds(100)
                              : rng.Chance(700) ? absl::Minutes(2)
                                                : absl::Hours(1);
  return rng.Between(absl::ZeroDuration(), 2 * most) - most;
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

  void TakeSnapshot(const Name& name) override {
    if (MachineOnDisk* disk = DiskOf(name)) disk->TakeSnapshot();
  }
  bool RollBack(const Name& name) override {
    MachineOnDisk* disk = DiskOf(name);
    return disk != nullptr && disk->RollBack();
  }

  absl::Status RunServiceLine(const Command& command) override {
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::string what, command.Word(0, "what the service does"));
    if (command.named().size() > (what == "costs" ? command.named().count("call") : 0)) {
      return absl::InvalidArgumentError("the only key is that of service costs call=TIME");
    }
    if (what == "unattended") {
      unattended_ = true;
    } else if (what == "load") {
      load_ = true;
    } else if (what == "costs") {
      CLUSTERKIT_ASSIGN_OR_RETURN(const absl::Duration cost, command.Time("call", {}));
      for (const Name& name : cluster_.names()) faults_[name].call_cost = cost;
    } else if (what == "expect") {
      expected_.clear();
      for (const auto& [slot, history] : histories_) expected_.insert(slot);
    } else if (what == "check") {
      if (expected_.empty()) return absl::OkStatus();
      Broken("serves-by-itself",
             absl::StrCat("slot ", expected_.begin()->value, " has not answered in time"));
    } else {
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::string word, command.Word(1, "a node, or slots"));
      return what == "fill" ? Fill(word) : Strike(what, word);
    }
    return absl::OkStatus();
  }
  void EndServiceFaults() override {
    for (auto& [name, faults] : faults_) faults = {.call_cost = faults.call_cost};
  }
  bool Unattended() const override { return unattended_; }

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
    const auto idle = [&] {
      return !AnyCalls() && !AnyHas(&Service::Status::waiting) && !FindDifference();
    };
    (void)cluster_.AdvanceUntil(idle, kSoon);
    if (!ballast_slots_.Empty()) cluster_.Advance(absl::Seconds(1));
    if (const auto difference = FindDifference(ballast_slots_)) Broken("copies-agree", *difference);
    for (const auto& [name, process] : processes_) {
      if (!cluster_.Running(name)) continue;
      const absl::Status agreement = process->service().status().agreement;
      if (!agreement.ok()) Broken("copies-agree", absl::StrCat(name, ": ", agreement.message()));
    }
    for (const auto& [slot, history] : histories_) {
      if (const auto broken = CheckHistory(slot, history, *service_.machine()))
        Broken(broken->rule, broken->text);
    }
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
          restarted_(workload->machines_.contains(name)),
          faults_(workload->faults_[name]),
          clock_error_(DrawClockError(workload->clock_rng_)),
          transport_(cluster_.NewTransport(name), &faults_),
          machine_(workload->StartMachine(name), &faults_,
                   [this] { return cluster_.LocalNow(name_); }),
          service_(workload->service_.options, &machine_,
                   {&transport_, [this] { return machine_.Now(); },
                    [this](std::function<void()> then) {
                      cluster_.After(name_, machine_.Busy(), std::move(then));
                    },
                    workload->rng_.Next(),
                    [this](auto work, auto then) {
                      const absl::Duration slow =
                          cluster_.DiskFaultsOf(name_).sync_latency +
                          absl::Milliseconds(workload_.rng_.Below(kSlowestSyncMs));
                      Finish(std::make_shared<Job>(Job{std::move(work), std::move(then)}), slow);
                    },
                    [this] { return WallClock(); }}) {
      cluster_.After(name, absl::ZeroDuration(), [this] {
        node_ = &cluster_.node(name_);
        // If the port is taken nobody reaches us; there is nobody to tell.
        (void)service_.Start(node_, node_->options().client);
        if (restarted_ && workload_.unattended_) JoinAgain();
        if (!cluster_.Running(name_)) return;  // A save has failed.
        ServerOptions limits;
        limits.node = node_->options();
        limits.service = workload_.service_.options;
        clients_.emplace(
            limits, &port_, &service_, node_, [this] { return cluster_.LocalNow(name_); },
            [this](std::function<void()> then) {
              cluster_.After(name_, absl::ZeroDuration(), std::move(then));
            });
        client_.emplace(cluster_, name_, cluster_.names(), workload_.rng_.Next());
        Tick();
        Ask();
      });
    }

    Service& service() { return service_; }
    bool calls() const { return pending_ > 0 || guest_at_; }
    bool IsGuestAt(SlotId slot) const { return guest_at_ == slot; }
    void OnEvent(const Event& event, Instant now) override { service_.OnEvent(event, now); }

   private:
    struct Job {
      absl::AnyInvocable<void()> work, then;
    };

    absl::Time WallClock() const {
      constexpr absl::Time kStart = absl::FromUnixSeconds(1'700'000'000);
      return kStart + cluster_.now().since_origin + clock_error_;
    }

    void Finish(const std::shared_ptr<Job>& job, absl::Duration after) {
      cluster_.After(name_, after, [this, job] {
        if (faults_.sync_hangs) return Finish(job, Service::kTick);
        job->work();
        job->then();
      });
    }

    // As a process does that has the present addresses of all nodes on its command line.
    void JoinAgain() {
      std::vector<Endpoint> buses;
      for (const Name& name : cluster_.names()) buses.push_back(cluster_.BusOf(name));
      // The cluster was formed with one shard for each of p1, p2 and so on.
      const auto founded = [](const Name& name) { return name.starts_with('p'); };
      const auto shards = std::max<int64_t>(1, std::ranges::count_if(cluster_.names(), founded));
      const auto copies = static_cast<int>(std::ssize(buses) / shards);
      service_.Join(std::move(buses), copies);
    }

    void WriteBallast(SlotId slot, uint64_t bytes) {
      workload_.ballast_slots_.Add(slot);
      service_.Write(slot, WithBallast::Record(bytes, workload_.rng_.Next()), Safety::kSafe,
                     [](const Outcome&) {});
    }

    // Writes that nobody waits for, so that many records are uncommitted at each fault.
    void AddBallast() {
      if (!service_.status().leads) return;
      const auto view = node_->view();
      const auto ours = [&](SlotId slot) { return view->OwnerOf(slot) == &view->self(); };
      std::deque<std::pair<SlotId, uint64_t>>& fills = workload_.fills_;
      for (int i = 0; i < kFillsAtOnce && !fills.empty() && ours(fills.front().first); ++i) {
        const auto [slot, bytes] = fills.front();
        fills.pop_front();
        WriteBallast(slot, bytes);
      }
      for (int i = 0; i < 4 && workload_.load_; ++i) {
        Rng& rng = workload_.rng_;
        const SlotId slot{static_cast<uint16_t>(i == 0 ? 0 : rng.Below(kSlotCount))};
        if (ours(slot)) WriteBallast(slot, 1);
      }
    }

    void Tick() {
      if (machine_.longest_busy() > kLongestTurn && !std::exchange(held_loop_, true)) {
        workload_.Broken("turns-are-short",
                         absl::StrCat(name_, " has held its loop for ",
                                      absl::FormatDuration(machine_.longest_busy())));
      }
      Rng& clock_rng = workload_.clock_rng_;
      if (clock_rng.Chance(kJumpsPerMille)) clock_error_ = DrawClockError(clock_rng);
      transport_.Tick();
      service_.Tick();
      cluster_.After(name_, Service::kTick, [this] { Tick(); });
    }

    void Ask() {
      cluster_.After(name_, kBetweenRequests, [this] { Ask(); });
      if (!workload_.stopped_ && (workload_.load_ || !workload_.fills_.empty())) AddBallast();
      if (workload_.stopped_ || pending_ >= kMostPending) return;
      const ServiceUnderTest::Request request = workload_.service_.request(workload_.rng_);
      const auto view = node_->view();
      const NodeView* owner = view->OwnerOf(request.slot);
      // Most requests come from the machine of a node that takes itself for the owner, so that one
      // which is cut off has clients, too.
      if (owner != nullptr && owner->id == view->self().id) {
        if (workload_.moving_ && workload_.rng_.Chance(kMovesPerMille)) Move(request.slot);
        ++pending_;
        Call(request, [this] { --pending_; });
      } else if (!guest_at_ && workload_.rng_.Chance(kGuestsPerMille) &&
                 workload_.GuestsAt(request.slot) < kMostGuests) {
        guest_at_ = request.slot;
        Call(request, [this] { guest_at_.reset(); });
      }
    }

    void Call(const ServiceUnderTest::Request& request, std::function<void()> then) {
      const size_t number =
          workload_.histories_[request.slot].Call(RequestText(request.write, request.data));
      const auto done = [this, slot = request.slot, number,
                         then = std::move(then)](const ClientCore::Result& result) {
        then();
        workload_.OnResult(slot, number, result);
      };
      const absl::Status taken =
          client_->Submit({request.slot, request.write, workload_.service_.safety == Safety::kFast,
                           request.data, cluster_.LocalNow(name_) + kCallTimeout, done});
      if (!taken.ok()) done(taken);
    }

    void Move(SlotId slot) {
      const auto view = node_->view();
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
    Node* node_ = nullptr;  // Outlasts a call in which the node crashes, unlike Cluster::node().
    const bool restarted_;
    const ServiceFaults& faults_;
    absl::Duration clock_error_;
    CuttablePort transport_;
    FaultyMachine machine_;
    SimulatedPort port_{cluster_, name_};
    std::optional<FramedClients> clients_;
    Service service_;
    std::optional<SimulatedClient> client_;
    int pending_ = 0;                 // Calls for slots that were here.
    std::optional<SlotId> guest_at_;  // The slot of the call for another one.
    bool held_loop_ = false;
  };

  MachineOnDisk* DiskOf(const Name& name) {
    const auto found = machines_.find(name);
    if (!service_.on_disk || found == machines_.end()) return nullptr;
    return static_cast<MachineOnDisk*>(found->second.get());
  }

  absl::Status Fill(const std::string& slots) {
    if (slots == "large-slot") {
      fills_.emplace_back(SlotId{0}, kLargeSlotBytes);
    } else if (slots == "all-slots") {
      for (uint16_t slot = 0; slot < kSlotCount; ++slot) fills_.emplace_back(SlotId{slot}, 1);
    } else {
      return absl::InvalidArgumentError("a service fills all-slots or a large-slot");
    }
    return absl::OkStatus();
  }

  absl::Status Strike(const std::string& what, const Name& name) {
    if (!machines_.contains(name)) return absl::InvalidArgumentError("there is no node " + name);
    ServiceFaults& faults = faults_[name];
    if (what == "hang-sync") {
      faults.sync_hangs = true;
    } else if (what == "fail-sync") {
      faults.sync_fails = true;
    } else if (what == "cut-port") {
      faults.port_cut = true;
    } else if (what == "wipe") {
      if (cluster_.Running(name)) return absl::FailedPreconditionError(name + " runs");
      wiped_.insert(name);
    } else if (what == "mend") {
      faults = {.call_cost = faults.call_cost};
    } else {
      return absl::InvalidArgumentError("a service does not know " + what);
    }
    return absl::OkStatus();
  }

  // For a new process.
  StateMachine* StartMachine(const Name& name) {
    std::unique_ptr<StateMachine>& machine = machines_[name];
    const auto make = [this] { return std::make_unique<WithBallast>(service_.machine()); };
    const bool wiped = wiped_.erase(name) > 0;
    if (!service_.on_disk) {
      machine = make();
    } else if (machine == nullptr || wiped) {
      machine = std::make_unique<MachineOnDisk>(make, /*keeps_log=*/cluster_.seed() % 4 >= 2);
    } else {
      static_cast<MachineOnDisk&>(*machine).Restart(rng_);
    }
    return machine.get();
  }

  void OnResult(SlotId slot, size_t number, const ClientCore::Result& result) {
    if (absl::IsUnknown(result.status())) return;
    if (!result.ok()) return histories_[slot].Refuse(number);
    histories_[slot].Return(number, *result);
    ++writes_.acknowledged;
    expected_.erase(slot);
    if (answered_ != nullptr) answered_->erase(slot);
  }

  int GuestsAt(SlotId slot) const {
    return static_cast<int>(std::ranges::count_if(processes_, [&](const auto& process) {
      return cluster_.Running(process.first) && process.second->IsGuestAt(slot);
    }));
  }

  bool AnyCalls() const {
    return std::ranges::any_of(processes_, [&](const auto& process) {
      return cluster_.Running(process.first) && process.second->calls();
    });
  }

  template <typename Count>
  bool AnyHas(Count Service::Status::*count) const {
    return std::any_of(processes_.begin(), processes_.end(), [&](const auto& process) {
      return cluster_.Running(process.first) && process.second->service().status().*count > 0;
    });
  }

  // Between a replica and its primary, in these slots and those that clients have asked for.
  std::optional<std::string> FindDifference(SlotSet more = {}) const {
    for (const auto& [slot, history] : histories_) more.Add(slot);
    std::vector<SlotId> slots;
    more.ForEach([&](SlotId slot) { slots.push_back(slot); });
    for (const auto& [name, machine] : machines_) {
      if (!cluster_.Running(name)) continue;
      const auto view = cluster_.node(name).view();
      for (const SlotId slot : slots) {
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

  void Broken(const std::string& rule, const std::string& text) {
    constexpr size_t kMostKept = 20;
    if (violations_.size() < kMostKept) violations_.push_back({rule, text});
  }

  Cluster& cluster_;
  const ServiceUnderTest service_;
  Rng rng_;
  Rng clock_rng_{cluster_.seed() ^ 0x636c6f636b};
  std::map<Name, std::unique_ptr<StateMachine>> machines_;
  std::set<Name> wiped_;                // Their next processes find no data.
  std::map<Name, Process*> processes_;  // Of a node that runs.
  std::map<SlotId, History> histories_;
  std::set<SlotId>* answered_ = nullptr;
  std::set<SlotId> expected_;  // These have not answered since `service expect`.
  std::map<Name, ServiceFaults> faults_;
  std::deque<std::pair<SlotId, uint64_t>> fills_;  // Ballast that is still to be written.
  SlotSet ballast_slots_;
  bool moving_ = service_.moves, stopped_ = false, load_ = false, unattended_ = false;
  Writes writes_;
  Violations violations_;
};

}  // namespace

WorkloadFactory RunService(ServiceUnderTest service) {
  return [service = std::move(service)](Cluster& cluster) {
    return std::make_unique<ServiceWorkload>(cluster, service);
  };
}

}  // namespace clusterkit::sim
