#include "service/founded_nodes.h"

#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/wire/protobuf_codec.h"
#include "engine/hosting.h"
#include "model/guest.h"
#include "service/guest_ports.h"
#include "service/shared_listener.h"

namespace clusterkit::hosting_test {
namespace {

// The guest's bus shares the host's port for copies, as in a Server. The simulator owns the host's
// bus, so the guest's copies have a port of their own.
class SimulatedWiring final : public GuestPorts::Wiring, private EventLoop, private StateStore {
 public:
  SimulatedWiring(Founders& all, const Name& name, SharedListener& shared,
                  std::function<void(const NodeId&)> on_id)
      : all_(all),
        name_(name),
        on_id_(std::move(on_id)),
        bus_(shared),
        copies_(all.cluster.NewTransport(name)) {
    node = {this, &bus_, &codec_, this, nullptr, nullptr, /*thorough=*/true};
    copies = copies_.get();
    bus_port = all.cluster.node(name).options().client.port;
    copies_port = 7000;
  }

 private:
  void After(absl::Duration delay, absl::AnyInvocable<void() &&> then) {
    all_.cluster.After(name_, delay,
                       [alive = std::weak_ptr<bool>(alive_),
                        job = std::make_shared<decltype(then)>(std::move(then))] {
                         if (!alive.expired()) std::move (*job)();
                       });
  }
  Instant Now() const override { return all_.cluster.LocalNow(name_); }
  void Post(absl::AnyInvocable<void() &&> fn) override { After({}, std::move(fn)); }
  void WakeAt(Instant deadline, absl::AnyInvocable<void()> fn) override {
    on_wake_ = std::move(fn);
    if (std::exchange(deadline_, deadline) == deadline || deadline == Instant::InfiniteFuture())
      return;
    After(std::max(deadline - Now(), absl::ZeroDuration()), [this, deadline] {
      if (deadline_ != deadline) return;
      deadline_ = Instant::InfiniteFuture();
      std::exchange(on_wake_, nullptr)();
    });
  }

  absl::StatusOr<PersistentState> Load() override {
    const std::optional<PersistentState>& state = all_.machine(name_).guest_state;
    if (!state) return absl::NotFoundError("there is no state");
    return *state;
  }
  // Half of the saves without a sync never reach the disk.
  void Save(const PersistentState& state, bool sync, Done done) override {
    on_id_(state.self);
    const absl::Duration latency = all_.cluster.DiskFaultsOf(name_).sync_latency;
    After(sync ? latency : absl::ZeroDuration(),
          [this, state, sync, done = std::move(done)]() mutable {
            if (sync || all_.rng.Chance(500)) all_.machine(name_).guest_state = state;
            done(absl::OkStatus());
          });
  }
  bool CarriesRecord() const override { return true; }

  Founders& all_;
  const Name name_;
  const std::function<void(const NodeId&)> on_id_;
  SharedListener::Side bus_;
  const std::unique_ptr<Transport> copies_;
  ProtobufCodec codec_;
  Instant deadline_ = Instant::InfiniteFuture();
  absl::AnyInvocable<void()> on_wake_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

Options FounderOptions(bool allow_record) {
  Options options = Options::Loopback();
  options.safe_writes = options.open_bus = true;
  options.voting = Voting::kAlways;
  options.allow_record = allow_record;
  return options;
}

}  // namespace

class Founders::Process final : public Observer, private GuestPorts {
 public:
  Process(Founders& all, const Name& name)
      : all_(all),
        name_(name),
        machine_(all.machine(name)),
        transport_(all.cluster.NewTransport(name)),
        shared_(*transport_, SharedListener::Traffic::kCopies),
        data_(*machine_.volume.Open(ShardId())),
        service_({.on_notice =
                      [this](const absl::Status& notice) {
                        absl::StrAppend(&machine_.notices, notice.message(), "\n");
                        all_.Trace(name_, notice.ToString());
                      },
                  .placement = {.replace_after = all.setup_.replace_after}},
                 data_.get(), Ports()) {
    machine_.service = &service_;
    After({}, [this] { Start(); });
  }

  void OnEvent(const Event& event, Instant now) override {
    if (all_.tracing_) all_.Trace(name_, Describe(event));
    service_.OnEvent(event, now);
  }

 private:
  void After(absl::Duration delay, std::function<void()> then) {
    all_.cluster.After(name_, delay, std::move(then));
  }
  using Job = std::pair<absl::AnyInvocable<void()>, absl::AnyInvocable<void()>>;
  void RunAside(const std::shared_ptr<Job>& job) {
    const bool hangs = machine_.volume.syncs_hang;
    After(hangs ? Service::kTick : absl::Milliseconds(all_.rng.Below(5)), [this, job] {
      if (machine_.volume.syncs_hang) return RunAside(job);
      job->first();
      job->second();
    });
  }
  Service::Ports Ports() {
    Service::Ports ports;
    ports.transport = &shared_;
    ports.now = [this] { return all_.cluster.LocalNow(name_); };
    ports.post = [this](std::function<void()> then) { After({}, std::move(then)); };
    ports.seed = all_.rng.Next();
    ports.run_aside = [this](auto work, auto then) {
      RunAside(std::make_shared<Job>(std::move(work), std::move(then)));
    };
    if (machine_.has_room) ports.guest = this;
    return ports;
  }

  StateMachines& machines() override { return machine_.volume; }
  absl::StatusOr<std::unique_ptr<Wiring>> Wire() override {
    return std::unique_ptr<Wiring>(
        std::make_unique<SimulatedWiring>(all_, name_, shared_, [this](const NodeId& id) {
          if (!all_.guests_.emplace(id, name_).second) return;
          all_.Trace(name_, "# has the guest " + id.ToHex());
        }));
  }
  bool HasState() override { return machine_.guest_state.has_value(); }
  absl::Status EraseState() override {
    all_.Trace(name_, "# erases its guest");
    machine_.guest_state.reset();
    return absl::OkStatus();
  }
  void ExpectLinks(bool expected) override { shared_.ExpectGuest(expected); }

  void Start() {
    Node& node = all_.cluster.node(name_);
    if (!service_.Start(&node, node.options().client).ok()) return;
    std::vector<Endpoint> founders;
    founders.reserve(static_cast<size_t>(all_.setup_.founders));
    for (int i = 0; i < all_.setup_.founders; ++i)
      founders.push_back(all_.cluster.BusOf(absl::StrCat("n", i)));
    service_.Join(std::move(founders), all_.setup_.copies);
    Tick();
  }
  void Tick() {
    service_.Tick();
    all_.Watch(*all_.View(name_));
    for (int i = 0; i < 2; ++i) Ask();
    After(Service::kTick, [this] { Tick(); });
  }
  void Ask() {
    const SlotId slot{static_cast<uint16_t>(all_.rng.Below(kSlots) * (kSlotCount / kSlots) + 7)};
    // The check of a history takes long if many of its requests overlap.
    if (!waiting_.insert(slot).second) return;
    const bool write = all_.rng.Chance(700);
    const size_t number = all_.histories_[slot].Call(write ? "write" : "read");
    const Endpoint here = all_.View(name_)->self().client;
    auto done = [this, slot, write, number, here](const Outcome& outcome) {
      waiting_.erase(slot);
      if (outcome.kind == Outcome::Kind::kDone) {
        all_.histories_[slot].Return(number, outcome.text);
        if (write) all_.written_.insert(slot);
      } else if (outcome.kind != Outcome::Kind::kUnknown) {
        all_.histories_[slot].Refuse(number);
      }
      if (outcome.kind == Outcome::Kind::kElsewhere && outcome.to == here) ++all_.sent_back;
    };
    if (write) return service_.Write(slot, "+", Safety::kSafe, std::move(done));
    service_.Read(slot, "", Safety::kSafe, std::move(done));
  }

  Founders& all_;
  const Name name_;
  Machine& machine_;
  const std::unique_ptr<Transport> transport_;
  SharedListener shared_;
  const std::unique_ptr<StateMachine> data_;
  std::set<SlotId> waiting_;
  Service service_;
};

// With the seed of the cluster, guests would draw the ids of ordinary nodes.
Founders::Founders(const Setup& setup)
    : rng(~setup.seed), setup_(setup), cluster(setup.seed, FounderOptions(setup.allow_record)) {
  cluster.SetHostFactory([this](const Name& name, sim::Cluster& /*cluster*/) {
    return std::make_unique<Process>(*this, name);
  });
  cluster.AddRecordSink(
      [this](const Name& name, const RecordEvent& event) { Trace(name, event.text); });
  cluster.AddStartSink([this](const Name& name) { Trace(name, cluster.IdOf(name).ToHex()); });
  for (int i = 0; i < setup.founders; ++i) Add();
}

Name Founders::Add() {
  Name name = absl::StrCat("n", cluster.names().size());
  cluster.AddNode(name).IgnoreError();
  return name;
}

void Founders::Wipe(const Name& name) {
  cluster.Crash(name);
  cluster.SetDisk(name, std::nullopt);
  machine(name).volume.shards.clear();
  machine(name).guest_state.reset();
}

Founders::Machine& Founders::machine(const Name& name) {
  if (const auto found = machines_.find(name); found != machines_.end()) return found->second;
  return machines_.emplace(name, Machine{Volume(setup_.on_disk, rng)}).first->second;
}

std::vector<Name> Founders::Running() const {
  std::vector<Name> names = cluster.names();
  std::erase_if(names, [this](const Name& name) { return !cluster.Running(name); });
  return names;
}

std::vector<Name> Founders::NodesOf(SlotId slot) {
  std::vector<Name> names;
  for (const Name& name : Running()) {
    const auto view = View(name);
    const NodeView* owner = view->OwnerOf(slot);
    if (owner == nullptr || owner->shard != view->self().shard) continue;
    names.insert(owner == &view->self() ? names.begin() : names.end(), name);
  }
  return names;
}

std::vector<Name> Founders::Hosts() {
  std::vector<Name> names = Running();
  std::erase_if(names, [this](const Name& name) {
    return !machine(name).guest_state && !machine(name).volume.shards.contains(GuestStoreId());
  });
  return names;
}

int Founders::GuestsBegun() const { return static_cast<int>(guests_.size()); }

bool Founders::Within(absl::Duration time, const std::function<bool()>& done) {
  const Instant end = cluster.now() + time;
  while (!done() && cluster.now() < end) cluster.Advance(absl::Milliseconds(100));
  return done();
}

bool Founders::Serves(absl::Duration time) {
  written_.clear();
  return Within(time, [this] { return written_.size() == kSlots; });
}

void Founders::Watch(const ClusterView& view) {
  if (view.record() == nullptr || view.record()->hosting == nullptr || guests_.empty()) return;
  const record::Version& version = *view.record()->hosting->version;
  for (const record::Seat& voter : version.voters) {
    if (guests_.contains(voter.node)) broken_ = "a guest has voted";
  }
  for (const record::Row& row : version.content->rows) {
    std::set<Name> machines;
    for (const CopyId& copy : row.in_sync.members) {
      const auto guest = guests_.find(copy.node);
      machines.insert(guest != guests_.end() ? guest->second : cluster.NameOf(copy.node));
    }
    if (machines.size() == 1) broken_ = "an in-sync set was on one machine";
  }
}

std::string Founders::Unrest() {
  const std::vector<Name> running = Running(), hosts = Hosts();
  const auto view = View(running.front());
  if (view->slots().AssignedCount() != kSlotCount) return "slots have no owner";
  size_t guests = 0;
  for (const NodeView* owner : view->slot_owners()) {
    std::set<Name> ordinary, all;
    for (const auto& node : view->nodes()) {
      if (node->shard != owner->shard || node->health != Health::kOnline) continue;
      const Name name = cluster.NameOf(ProcessOf(*node));
      if (!all.insert(name).second) return name + " has two copies of one shard";
      if (!IsGuest(*node)) ordinary.insert(name);
    }
    guests += all.size() - ordinary.size();
    const auto copies = static_cast<size_t>(setup_.copies);
    if (all.size() > std::max(copies, ordinary.size())) return "a guest is needless";
    const auto has_room = [&](const Name& name) {
      return !all.contains(name) && std::ranges::count(hosts, name) == 0;
    };
    if (all.size() < copies && std::ranges::any_of(running, has_room)) return "a copy is missing";
  }
  if (guests != hosts.size()) return "a guest has files, and no shard";
  for (const Name& name : running) {
    if (!machine(name).service->status().ready) return name + " is not ready";
  }
  return "";
}

std::string Founders::Settle(absl::Duration time) {
  const Instant end = cluster.now() + time;
  while (Within(end - cluster.now(), [this] { return Unrest().empty(); })) {
    const int before = GuestsBegun();
    cluster.Advance(absl::Seconds(4));
    if (GuestsBegun() == before && Unrest().empty())
      return Serves() ? "" : "a slot takes no writes";
    if (cluster.now() >= end) return "guests come and go";
  }
  return Unrest();
}

std::string Founders::Check() const {
  const auto model = [](std::string& state, const std::string& request) {
    if (request == "write") state = absl::StrCat(std::stoull(state) + 1);
    return state;
  };
  for (const auto& [slot, history] : histories_) {
    const absl::Status status = history.CheckLinearizable(model, "0");
    if (!status.ok()) return absl::StrCat("slot ", slot.value, ": ", status.message());
  }
  return broken_;
}

void Founders::Trace(const Name& name, const std::string& text) const {
  if (tracing_) std::cout << cluster.now().since_origin << " " << name << " " << text << "\n";
}

}  // namespace clusterkit::hosting_test
