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
#include "adapters/os/origin.h"
#include "base/disk_space.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "health/thresholds.h"
#include "node/runtime/internals.h"
#include "node/runtime/seed_joining.h"
#include "service/context.h"
#include "service/migration/former_layout.h"
#include "service/requests/read_policy.h"
#include "service/shards/hosted_shards.h"

namespace clusterkit {

static_assert(std::string_view(Service::kCopiesPort) == kCopiesPortKey);
static_assert(Service::kTick == health::kTick);
static_assert(Service::Seeds::kMaxSeeds == SeedOptions::kMaxSeeds &&
              Service::Seeds::kMaxAddresses == SeedOptions::kMaxAddresses &&
              Service::Seeds::kMaxExpect == SeedOptions::kMaxExpect);

// Finds the node's place in a cluster, watches clock and disk, and hands all else to the shards.
class Service::Impl {
 public:
  Impl(const ServiceOptions& options, StateMachines& machines, Ports ports)
      : context_(options, std::move(ports)), machines_(machines) {}

  absl::Status Start(Node* node, const Endpoint& listen);
  absl::Status Join(Seeds seeds);
  void Tick();
  void OnEvent(const Event& event);
  void Submit(Request&& request) {
    const Instant now = request.done.begun = context_.Now();
    shards_.Submit(std::move(request), now);
  }
  void OnClients(size_t waiters) {
    context_.process().has_clients = true;
    waiters_ = waiters;
  }
  Service::Status status() const;
  ServiceReport Report() const;
  ServiceReport::Requests* counts(bool write) { return write ? &write_counts_ : &read_counts_; }
  absl::Time time() const { return context_.WallTime(); }
  HostedShards& shards() { return shards_; }
  std::optional<uint64_t> TokenFor(SlotId slot) const {
    if (origin_.inherited()) return std::nullopt;
    return grants_.table()->Find(slot, context_.ports().now);
  }

 private:
  void WatchClock();
  void WatchSpace();
  void TellHarmfulCalls(Node& node);

  const os::Origin origin_;
  ServiceContext context_;
  GrantDispatcher& grants_ = context_.process().grants.emplace(
      context_.options().grants,
      GrantDispatcher::Ports{context_.ports().now,
                       [this](const absl::Status& notice) { context_.Say(notice); }},
      std::make_shared<TokenTable>());
  ServiceReport::Requests read_counts_, write_counts_;
  size_t waiters_ = 0;
  ReadPolicy reads_{context_};
  StateMachines& machines_;
  bool found_shards_ = false;  // An earlier process has left data.
  std::optional<StateMachines::Space> space_;
  std::optional<SeedJoining> seeded_;  // From Join() on.
  HostedShards shards_{context_, machines_};
  absl::Status fits_;  // Not OK: the cluster has a layout that this release cannot serve.
  JobDetails announced_;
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
  context_.process().on_committed = &context_.options().on_committed;
  CLUSTERKIT_RETURN_IF_ERROR(CheckHandlers(grants_.handlers()));
  if (const InitialData& data = context_.options().initial_data;
      data.id != 0 || !data.status.ok()) {
    // The others must not take a node that cannot open its backup for one that has none.
    announced_.backup = data.id;
    CLUSTERKIT_RETURN_IF_ERROR(NodeInternals::Announce(*node, announced_));
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored,
                              Guarded([this] { return machines_.Stored(); }));
  CLUSTERKIT_RETURN_IF_ERROR(migration::CheckLayout(stored));
  CLUSTERKIT_RETURN_IF_ERROR(migration::CheckLayout(*node->view()));
  found_shards_ = !stored.empty();
  if (ports.calls != nullptr)
    context_.process().harmful.Start(node->view()->self().id, ports.calls->Notes(), context_.Now());
  TellHarmfulCalls(*node);  // The first call may end this process, too.
  NodeInternals::BecomeServiceNode(*node);
  CLUSTERKIT_RETURN_IF_ERROR(shards_.Start(node, listen));
  Tick();
  return absl::OkStatus();
}

absl::Status Service::Impl::Join(Seeds seeds) {
  if (!context_.started() || seeded_) {
    return absl::FailedPreconditionError("call Join() once, after Start()");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(
      SeedOptions checked,
      CheckedSeeds({std::move(seeds.buses), seeds.expect, seeds.copies, std::move(seeds.look_up)}));
  CLUSTERKIT_RETURN_IF_ERROR(shards_.CheckCopies(checked.copies));
  checked.keeps_data = found_shards_;
  checked.bootstrap = seeds.bootstrap;
  checked.durable = machines_.Durable();
  const SeedPorts ports{context_.node(), [this] { return context_.Now(); },
                        [this](const absl::Status& notice) { context_.Say(notice); }};
  absl::Status started = seeded_.emplace(ports, checked).Start();
  if (!started.ok()) {
    seeded_.reset();
    return started;
  }
  shards_.OnSeeds(checked.copies);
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
  space_ = machines_.space();
  if (space_) shards_.OnSpace(*space_);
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
  if (left_ || suspects == announced_.suspected_calls) return;
  JobDetails details = announced_;
  details.suspected_calls = suspects;
  // Without room in its metadata, a node still counts its own deaths.
  if (NodeInternals::Announce(node, details).ok()) announced_ = std::move(details);
}

void Service::Impl::Tick() {
  if (!context_.started()) return;
  ServiceContext::Process& process = context_.process();
  const absl::Duration ran = process.running.Tick(context_.Now());
  context_.lags().OnPending(process.waiting_bytes + process.uncommitted_bytes, context_.Now());
  context_.lags().Tick(ran, context_.Now());
  WatchClock();
  WatchSpace();
  context_.process().harmful.Tick(context_.Now());
  TellHarmfulCalls(context_.node());
  if (!left_) reads_.Tick();
  fits_.Update(migration::CheckLayout(*context_.View()));
  if (!fits_.ok()) return context_.Say(fits_);
  if (seeded_ && !left_) seeded_->Tick();
  shards_.Tick();
  grants_.Deliver();  // A shard that has moved away delivers nothing itself.
}

void Service::Impl::OnEvent(const Event& event) {
  const auto* departed = std::get_if<Departed>(&event);
  if (departed != nullptr) {
    left_ = left_ || departed->kind == Departure::kStop ||
            (departed->kind == Departure::kLeave && departed->status.ok());
  }
  left_ = left_ || std::holds_alternative<Halted>(event);
  if (seeded_) seeded_->OnEvent(event);
  if (left_) {
    grants_.LoseAll();
    grants_.Deliver();
  }
  if (!context_.started() || !left_ || departed == nullptr) return;
  // The host may end its loop now, so the answers cannot wait for the next batch.
  shards_.FailRequests("this node has stopped");
}

Service::Status Service::Impl::status() const {
  Service::Status status = shards_.status();
  const bool placed = !seeded_ || seeded_->placed();
  status.health.Update(fits_);
  if (seeded_) status.health.Update(seeded_->removal());
  status.ready = status.ready && !left_ && placed && fits_.ok();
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
  shards_.AddTo(report);
  return report;
}

Service::Service(const ServiceOptions& options, StateMachines& machines, Ports ports)
    : impl_(std::make_unique<Impl>(options, machines, std::move(ports))) {}
Service::~Service() = default;

absl::Status Service::Start(Node* node, const Endpoint& listen) {
  return impl_->Start(node, listen);
}
absl::Status Service::Join(Seeds seeds) { return impl_->Join(std::move(seeds)); }
void Service::PausePlacement(bool paused) { impl_->shards().PausePlacement(paused); }
void Service::PauseCluster(bool paused) { impl_->shards().PauseCluster(paused); }
void Service::YieldPrimaries(bool yields) { impl_->shards().YieldPrimaries(yields); }
ServiceReport Service::Report() const { return impl_->Report(); }
std::vector<placement::Shard> Service::shards() const { return impl_->shards().shards(); }
std::string Service::DescribeShards() const { return impl_->shards().DescribeShards(); }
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
