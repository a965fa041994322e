#include "clusterkit/service/service.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "engine/health/thresholds.h"
#include "model/disk_space.h"
#include "model/record_content.h"
#include "node/bootstrap/seed_joining.h"
#include "os/origin.h"
#include "service/context.h"
#include "service/hosted/hosted_shards.h"
#include "service/hosted/zone_rules.h"
#include "service/reporting.h"
#include "service/requests/read_policy.h"
#include "service/single/single_shard.h"

namespace clusterkit {

static_assert(std::string_view(Service::kCopiesPort) == kCopiesPortKey &&
              std::string_view(Service::kSeeking) == kSeekingKey &&
              std::string_view(Service::kInitialData) == record::kInitialDataKey);
static_assert(Service::kTick == health::kTick);
static_assert(Service::Seeds::kMaxSeeds == SeedOptions::kMaxSeeds &&
              Service::Seeds::kMaxAddresses == SeedOptions::kMaxAddresses &&
              Service::Seeds::kMaxExpect == SeedOptions::kMaxExpect);

// Finds the node's place in a cluster, watches clock and disk, and hands all else to a DataPlane.
class Service::Impl {
 public:
  Impl(const ServiceOptions& options, StateMachine* machine, Ports ports)
      : context_(options, std::move(ports)), plane_(&single_.emplace(context_, machine, seeded_)) {}
  Impl(const ServiceOptions& options, StateMachines& machines, Ports ports)
      : context_(options, std::move(ports)),
        machines_(&machines),
        plane_(&hosted_.emplace(context_, machines)) {}

  absl::Status Start(Node* node, const Endpoint& listen);
  void Join(std::vector<Endpoint> founders, int copies) {
    if (plane_->JoinFounders(std::move(founders), copies)) copies_ = copies;
  }
  absl::Status Join(Seeds seeds);
  void Tick();
  void OnEvent(const Event& event);
  void Submit(Request&& request) {
    const Instant now = request.done.begun = context_.Now();
    plane_->Submit(std::move(request), now);
  }
  void OnClients(size_t waiters) {
    context_.process().has_clients = true;
    waiters_ = waiters;
  }
  Service::Status status() const;
  ServiceReport Report() const;
  ServiceReport::Requests* counts(bool write) { return write ? &write_counts_ : &read_counts_; }
  absl::Time time() const { return context_.WallTime(); }
  DataPlane& plane() const { return *plane_; }
  std::optional<uint64_t> TokenFor(SlotId slot) const {
    if (origin_.inherited()) return std::nullopt;
    return grants_.table()->Find(slot, context_.ports().now);
  }

 private:
  absl::Status TakeOneShard();
  void WatchClock();
  void WatchSpace();
  void TellHarmfulCalls(Node& node);

  const os::Origin origin_;
  ServiceContext context_;
  GrantDesk& grants_ = context_.process().grants.emplace(
      context_.options().grants,
      GrantDesk::Ports{context_.ports().now,
                       [this](const absl::Status& notice) { context_.Say(notice); }},
      std::make_shared<TokenTable>());
  ServiceReport::Requests read_counts_, write_counts_;
  size_t waiters_ = 0;
  ReadPolicy reads_{context_};
  StateMachines* machines_ = nullptr;
  std::unique_ptr<StateMachine> machine_;  // From `machines_`, for `single_`.
  absl::Status opened_;
  bool found_shards_ = false;  // An earlier process has left data.
  std::optional<StateMachines::Space> space_;
  std::optional<int> copies_;  // From Join() on.
  std::optional<SeedJoining> seeded_;
  std::optional<SingleShard> single_;
  std::optional<HostedShards> hosted_;  // It keeps the listener if it gives way to `single_`.
  DataPlane* plane_;
  bool left_ = false;  // This node has stopped, or has left the cluster.
};

absl::Status Service::Impl::Start(Node* node, const Endpoint& listen) {
  const Ports& ports = context_.ports();
  if (node == nullptr || ports.transport == nullptr || !ports.now || !ports.post) {
    return absl::InvalidArgumentError("a Service needs a node, and Ports::transport, now and post");
  }
  if (!node->options().safe_writes) {
    return absl::InvalidArgumentError("a Service needs Options::safe_writes");
  }
  if (single_) CLUSTERKIT_RETURN_IF_ERROR(RefuseZoneRules(context_.options().placement));
  context_.process().on_committed = &context_.options().on_committed;
  CLUSTERKIT_RETURN_IF_ERROR(CheckHandlers(grants_.handlers()));
  if (const InitialData& data = context_.options().initial_data;
      data.id != 0 || !data.status.ok()) {
    if (data.id != 0 && !node->options().allow_record)
      return absl::InvalidArgumentError("initial data needs Options::allow_record");
    Options options = node->options();
    // The others must not take a node that cannot open its backup for one that has none.
    options.details.metadata[kInitialData] = data.id != 0 ? absl::StrCat(data.id) : "unknown";
    CLUSTERKIT_RETURN_IF_ERROR(node->Reconfigure(options));
  }
  if (machines_ != nullptr) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored,
                                Guarded([this] { return machines_->Stored(); }));
    found_shards_ = !stored.empty();
  }
  if (ports.calls != nullptr)
    context_.process().harmful.Start(node->view()->self().id, ports.calls->Notes(), context_.Now());
  TellHarmfulCalls(*node);  // The first call may end this process, too.
  node->ReportDataPresent(true);  // A copy that finds its data lost says so when it is opened.
  CLUSTERKIT_RETURN_IF_ERROR(plane_->Start(node, listen));
  Tick();
  return absl::OkStatus();
}

absl::Status Service::Impl::Join(Seeds seeds) {
  if (!context_.started() || copies_) {
    return absl::FailedPreconditionError("call Join() once, after Start()");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(
      SeedOptions checked,
      CheckedSeeds({std::move(seeds.buses), seeds.expect, seeds.copies, std::move(seeds.look_up)}));
  CLUSTERKIT_RETURN_IF_ERROR(plane_->CheckCopies(checked.copies));
  checked.keeps_data = found_shards_;
  checked.bootstrap = seeds.bootstrap;
  checked.durable = machines_ != nullptr && machines_->Durable();
  const SeedPorts ports{context_.node(), [this] { return context_.Now(); },
                        [this](const absl::Status& notice) { context_.Say(notice); }};
  absl::Status started = seeded_.emplace(ports, checked).Start();
  if (!started.ok()) {
    seeded_.reset();
    return started;
  }
  copies_ = checked.copies;
  plane_->OnSeeds(checked.copies);
  return absl::OkStatus();
}

absl::Status Service::Impl::TakeOneShard() {
  CLUSTERKIT_RETURN_IF_ERROR(RefuseZoneRules(context_.options().placement));
  CLUSTERKIT_ASSIGN_OR_RETURN(machine_, Guarded([this] { return machines_->Open(ShardId()); }));
  if (machine_ == nullptr) return absl::InternalError("there is no state machine");
  plane_ = &single_.emplace(context_, machine_.get(), seeded_);
  const absl::StatusOr<Transport::Handler*> links = single_->TakeOver();
  if (!links.ok()) {
    plane_ = &*hosted_;
    single_.reset();
    return links.status();
  }
  hosted_->GiveWay(*links);
  if (copies_) single_->OnSeeds(*copies_);
  return absl::OkStatus();
}

void Service::Impl::WatchClock() {
  AgreedClock& clock = context_.process().clock;
  clock.Tick(context_.OwnWallTime(), context_.Now());
  if (clock.error() == absl::ZeroDuration()) return;
  context_.Say(absl::OutOfRangeError(
      absl::StrCat("the wall clock of this machine is ",
                   clock.error() > absl::ZeroDuration() ? "ahead of" : "behind",
                   " those of the other nodes, whose time counts instead: set the clock")));
}

void Service::Impl::WatchSpace() {
  if (machines_ != nullptr) space_ = machines_->space();
  if (space_) plane_->OnSpace(*space_);
  const StateMachines::Space space = space_.value_or(StateMachines::Space{UINT64_MAX, 0});
  context_.process().disk->Measure(space.free, DiskReserve(space.total));
  const bool low = context_.process().disk->low();
  if (!low && space.free >= DiskMargin(space.total)) return;
  context_.Say(absl::ResourceExhaustedError(absl::StrCat(
      low ? "the disk of this node is down to its reserve, and a shard without enough copies "
            "elsewhere takes only writes that free space"
          : "the disk of this node is nearly full, and gets only small copies",
      ": delete data, add a node, or enlarge the disk")));
}

void Service::Impl::TellHarmfulCalls(Node& node) {
  HarmfulCalls& harmful = context_.process().harmful;
  for (const std::string& notice : harmful.TakeNotices()) context_.Say(absl::AbortedError(notice));
  const std::string& suspects = harmful.notes().suspects();
  if (left_ || suspects.empty() != node.options().details.metadata.contains(HarmfulCalls::kTag))
    return;
  Options options = node.options();
  options.details.metadata[HarmfulCalls::kTag] = suspects;
  if (suspects.empty()) options.details.metadata.erase(HarmfulCalls::kTag);
  // The tag must leave room for the one that Join() adds. Without room in its metadata, a node
  // still counts its own deaths.
  constexpr size_t kRoomOfSeeking = 384;  // For three numbers, an id and a host.
  NodeDetails joining = options.details;
  joining.metadata.try_emplace(kSeeking, std::string(kRoomOfSeeking, '0'));
  if (suspects.empty() || joining.Validate().ok()) node.Reconfigure(options).IgnoreError();
}

void Service::Impl::Tick() {
  if (!context_.started()) return;
  ServiceContext::Process& process = context_.process();
  const absl::Duration ran = process.running.Tick(context_.Now());
  if (process.lags) {
    process.lags->OnPending(process.waiting_bytes + process.uncommitted_bytes, context_.Now());
    process.lags->Tick(ran, context_.Now());
  }
  WatchClock();
  WatchSpace();
  context_.process().harmful.Tick(context_.Now());
  TellHarmfulCalls(context_.node());
  if (!left_) reads_.Tick();
  if (!single_ && opened_.ok() && hosted_->IsOutOfPlace()) {
    opened_ = TakeOneShard();
    if (!opened_.ok()) context_.Say(opened_);
  }
  if (!opened_.ok()) return;
  if (seeded_ && !left_) seeded_->Tick();
  plane_->Tick(left_);
  grants_.Deliver();  // A shard that has moved away delivers nothing itself.
}

void Service::Impl::OnEvent(const Event& event) {
  const auto* departed = std::get_if<Departed>(&event);
  if (departed != nullptr) {
    left_ = left_ || departed->kind == Departure::kStop ||
            (departed->kind == Departure::kLeave && departed->status.ok());
  }
  left_ = left_ || std::holds_alternative<Halted>(event);
  if (const auto* changed = std::get_if<NodeDetailsChanged>(&event))
    context_.process().harmful.Hear(changed->id, changed->details, context_.Now());
  plane_->OnEvent(event);
  if (seeded_) seeded_->OnEvent(event);
  if (left_) {
    grants_.LoseAll();
    grants_.Deliver();
  }
  if (!context_.started() || !left_ || departed == nullptr) return;
  // The host may end its loop now, so the answers cannot wait for the next batch.
  plane_->FailRequests("this node has stopped");
}

Service::Status Service::Impl::status() const {
  Service::Status status = plane_->status();
  const bool placed = !seeded_ || seeded_->placed();
  status.health.Update(opened_);
  if (seeded_) status.health.Update(seeded_->removal());
  status.ready = status.ready && !left_ && placed && opened_.ok();
  return status;
}

ServiceReport Service::Impl::Report() const {
  ServiceReport report;
  report.reads = read_counts_;
  report.writes = write_counts_;
  report.waiters = waiters_;
  report.space = space_;
  report.fatal_calls = context_.process().harmful.findings();
  report.clock_error = context_.process().clock.error();
  if (!context_.started()) return report;
  plane_->AddTo(report);
  report.leaving = IsLeaving(*context_.View());
  return report;
}

Service::Service(const ServiceOptions& options, StateMachine* machine, Ports ports)
    : impl_(std::make_unique<Impl>(options, machine, std::move(ports))) {}
Service::Service(const ServiceOptions& options, StateMachines& machines, Ports ports)
    : impl_(std::make_unique<Impl>(options, machines, std::move(ports))) {}
Service::~Service() = default;

absl::Status Service::Start(Node* node, const Endpoint& listen) {
  return impl_->Start(node, listen);
}
void Service::Join(std::vector<Endpoint> founders, int copies) {
  impl_->Join(std::move(founders), copies);
}
absl::Status Service::Join(Seeds seeds) { return impl_->Join(std::move(seeds)); }
absl::Status Service::MoveSlots(const SlotSet& slots, const NodeId& to) {
  return impl_->plane().MoveSlots(slots, to);
}
absl::Status Service::CancelMove() { return impl_->plane().CancelMove(); }
absl::StatusOr<SlotSet> Service::TakeBackSlots() { return impl_->plane().TakeBackSlots(); }
void Service::PausePlacement(bool paused) { impl_->plane().PausePlacement(paused); }
void Service::PauseCluster(bool paused) { impl_->plane().PauseCluster(paused); }
void Service::YieldPrimaries(bool yields) { impl_->plane().YieldPrimaries(yields); }
ServiceReport Service::Report() const { return impl_->Report(); }
std::vector<placement::Shard> Service::shards() const { return impl_->plane().shards(); }
std::string Service::DescribeShards() const { return impl_->plane().DescribeShards(); }
void Service::Tick() { impl_->Tick(); }
void Service::OnEvent(const Event& event, Instant) { impl_->OnEvent(event); }
void Service::Write(SlotId slot, std::string record, Safety safety, Done done) {
  impl_->Submit({true, slot, std::move(record), safety, std::move(done), impl_->counts(true)});
}
void Service::Read(SlotId slot, std::string query, Safety safety, Done done) {
  impl_->Submit({false, slot, std::move(query), safety, std::move(done), impl_->counts(false)});
}
void Service::Submit(ClientRequest&& request) {
  // The time that a read waits for a change is no latency.
  if (request.As<WaitingRead>() == nullptr) request.done.counts = impl_->counts(request.write);
  impl_->Submit(std::move(request));
}
void Service::OnClients(size_t waiters) { impl_->OnClients(waiters); }
void Service::WriteOnce(SlotId slot, std::string record, Safety safety, const RequestId& id,
                        absl::AnyInvocable<void(Receipt)> done) {
  if (id.client == 0 || id.answered_below > id.number) {
    return done({{Outcome::Kind::kRefused,
                  "a write's id needs a client that is not zero, and a number that is not below "
                  "answered_below",
                  {}}});
  }
  Request request(true, slot, std::move(record), safety, nullptr, impl_->counts(true));
  request.CountOnce(id, std::move(done));
  impl_->Submit(std::move(request));
}
void Service::Snapshot(SlotId slot, absl::AnyInvocable<void(Outcome, StateMachine::Pieces)> done) {
  Request request(false, slot, "", Safety::kSafe, nullptr, nullptr);
  auto pieces = std::make_unique<StateMachine::Pieces>();
  request.pieces = pieces.get();
  request.done.done = [done = std::move(done),
                       pieces = std::move(pieces)](Outcome outcome) mutable {
    if (outcome.kind != Outcome::Kind::kDone) *pieces = nullptr;
    done(std::move(outcome), std::move(*pieces));
  };
  impl_->Submit(std::move(request));
}
std::optional<uint64_t> Service::TokenFor(SlotId slot) const { return impl_->TokenFor(slot); }
absl::Time Service::time() const { return impl_->time(); }
Service::Status Service::status() const { return impl_->status(); }

}  // namespace clusterkit
