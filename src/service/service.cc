#include "clusterkit/service/service.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "model/disk_space.h"
#include "node/bootstrap/seed_joining.h"
#include "service/context.h"
#include "service/hosted/hosted_shards.h"
#include "service/replication/shard_service.h"
#include "service/reporting.h"
#include "service/requests/read_policy.h"
#include "service/single/guest_keeper.h"
#include "service/single/joining.h"
#include "service/single/node_control.h"
#include "service/wall_time.h"

namespace clusterkit {

// Finds the node's place in a cluster, and hands all else to its one shard or to its many.
class Service::Impl final : private NodeControl {
 public:
  Impl(const ServiceOptions& options, StateMachine* machine, Ports ports)
      : context_(options, std::move(ports)) {
    one_.emplace(context_, machine);
  }
  Impl(const ServiceOptions& options, StateMachines& machines, Ports ports)
      : context_(options, std::move(ports)), machines_(&machines) {
    many_.emplace(context_, machines);
  }

  absl::Status Start(Node* node, const Endpoint& listen);
  void Join(Founding founding);
  absl::Status Join(Seeds seeds);
  void Tick();
  void OnEvent(const Event& event);
  void Submit(Request&& request) {
    const Instant now = request.done.begun = context_.Now();
    if (one_ && keeper_ && keeper_->Take(request)) return;
    one_ ? one_->Submit(std::move(request), now) : many_->Submit(std::move(request), now);
  }
  template <typename Call>
  std::invoke_result_t<Call, MoveCommands&> Move(Call call) {
    if (guest() != nullptr && guest()->status().leads) {
      return EitherMove(one_->Move(call), guest()->Move(call));
    }
    if (one_) return one_->Move(call);
    return absl::FailedPreconditionError(
        "a service with many shards moves whole shards, by itself");
  }
  Service::Status status() const;
  ServiceReport Report() const;
  ServiceReport::Requests* counts(bool write) { return write ? &write_counts_ : &read_counts_; }
  absl::Time time() const { return context_.WallTime(); }
  HostedShards* many() { return one_ ? nullptr : &*many_; }

 private:
  void TakeOneShard();
  void WatchClock();
  void WatchSpace();

  // The node is the control of its one shard.
  void ReportReplication(const ReplicationStatus& status) override {
    node_->ReportReplication(seeded_ ? seeded_->StandIn().value_or(status) : status);
  }
  ShardService* guest() const { return keeper_ ? keeper_->service() : nullptr; }

  ServiceContext context_;
  ServiceReport::Requests read_counts_, write_counts_;
  ReadPolicy reads_{context_};
  StateMachines* machines_ = nullptr;
  std::unique_ptr<StateMachine> machine_;  // From `machines_`, for `one_`.
  absl::Status opened_;
  std::optional<StateMachines::Space> space_;
  std::optional<ShardService> one_;
  std::optional<HostedShards> many_;
  std::optional<Joining> joining_;
  std::optional<SeedJoining> seeded_;
  std::optional<GuestKeeper> keeper_;  // From Join() on. It acts only with one shard.
  bool left_ = false;  // This node has stopped, or has left the cluster.
};

absl::Status Service::Impl::Start(Node* node, const Endpoint& listen) {
  if (!node->options().safe_writes) {
    return absl::InvalidArgumentError("a Service needs Options::safe_writes");
  }
  if (const uint64_t backup = context_.options().initial_data.id; backup != 0) {
    if (!node->options().allow_record)
      return absl::InvalidArgumentError("initial data needs Options::allow_record");
    Options options = node->options();
    options.details.metadata[kInitialData] = absl::StrCat(backup);
    CLUSTERKIT_RETURN_IF_ERROR(node->Reconfigure(options));
  }
  node_ = node;
  CLUSTERKIT_RETURN_IF_ERROR(one_ ? one_->Start(node, this, listen)
                                  : many_->Start(node, this, listen));
  Tick();
  return absl::OkStatus();
}

void Service::Impl::Join(Founding founding) {
  if (!one_) {
    return context_.Say(absl::InvalidArgumentError(
        "a service with many shards finds its cluster by seeds, and not by founders"));
  }
  if (seeded_) return;
  if (!keeper_) keeper_.emplace(context_, founding.copies);
  joining_.emplace(context_, std::move(founding));
}

absl::Status Service::Impl::Join(Seeds seeds) {
  if (!context_.started() || joining_ || seeded_) {
    return absl::FailedPreconditionError("call Join() once, after Start()");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(seeds, CheckedSeeds(std::move(seeds)));
  if (!one_) CLUSTERKIT_RETURN_IF_ERROR(HostedShards::CheckCopies(seeds.copies));
  absl::Status started = seeded_.emplace(context_, seeds).Start();
  if (!started.ok()) {
    seeded_.reset();
    return started;
  }
  keeper_.emplace(context_, seeds.copies);
  one_ ? one_->Report() : many_->Offer(seeds.copies);
  return absl::OkStatus();
}

void Service::Impl::TakeOneShard() {
  absl::StatusOr<std::unique_ptr<StateMachine>> machine =
      Guarded([this] { return machines_->Open(ShardId()); });
  opened_ = machine.ok() && *machine == nullptr ? absl::InternalError("there is no state machine")
                                                : machine.status();
  if (opened_.ok()) {
    machine_ = *std::move(machine);
    opened_ = one_.emplace(context_, machine_.get()).Start(node_, this, std::nullopt);
  }
  if (opened_.ok()) return many_->GiveWay(one_->links());
  one_.reset();
  context_.Say(opened_);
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
  if (!one_) many_->OnSpace(space_);
  const bool low = space_ && space_->free < DiskReserve(space_->total);
  context_.process().low_on_space = low;
  if (!space_ || space_->free >= DiskMargin(space_->total)) return;
  context_.Say(absl::ResourceExhaustedError(absl::StrCat(
      low ? "the disk of this node is down to its reserve, and a shard without enough copies "
            "elsewhere takes only writes that free space"
          : "the disk of this node is nearly full, and gets only small copies",
      ": delete data, add a node, or enlarge the disk")));
}

void Service::Impl::Tick() {
  if (!context_.started()) return;
  WatchClock();
  WatchSpace();
  if (!left_) reads_.Tick();
  if (!one_ && opened_.ok() && many_->IsOutOfPlace()) TakeOneShard();
  if (!opened_.ok()) return;
  if (joining_ && !left_) joining_->Tick();
  if (seeded_ && !left_) seeded_->Tick(!one_ || one_->has_data());
  one_ ? one_->Tick() : many_->Tick();
  if (one_ && keeper_ && !left_) keeper_->Tick();
}

void Service::Impl::OnEvent(const Event& event) {
  const auto* departed = std::get_if<Departed>(&event);
  if (departed != nullptr) {
    left_ = left_ || departed->kind == Departure::kStop ||
            (departed->kind == Departure::kLeave && departed->status.ok());
  }
  left_ = left_ || std::holds_alternative<Halted>(event);
  if (one_) one_->OnEvent(event);
  if (seeded_) seeded_->OnEvent(event);
  if (!context_.started() || !left_ || departed == nullptr) return;
  // The host may end its loop now, so the answers cannot wait for the next batch.
  constexpr char kWhy[] = "this node has stopped";
  one_ ? one_->FailRequests(kWhy) : many_->FailRequests(kWhy);
  if (guest() != nullptr) guest()->FailRequests(kWhy);
}

Service::Status Service::Impl::status() const {
  Service::Status status = one_ ? one_->status() : many_->status();
  const bool placed = (!joining_ || joining_->placed()) && (!seeded_ || seeded_->placed());
  status.health.Update(opened_);
  if (seeded_) status.health.Update(seeded_->removal());
  if (keeper_) keeper_->AddTo(status);
  status.ready = status.ready && !left_ && placed && opened_.ok();
  return status;
}

ServiceReport Service::Impl::Report() const {
  ServiceReport report;
  report.reads = read_counts_;
  report.writes = write_counts_;
  report.space = space_;
  report.clock_error = context_.process().clock.error();
  if (!context_.started()) return report;
  one_ ? AddShardsOfNodes(*node_, one_->status(), report) : many_->AddTo(report);
  if (keeper_) keeper_->AddTo(report);
  report.leaving = IsLeaving(*view());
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
  impl_->Join(Founding{std::move(founders), copies});
}
absl::Status Service::Join(Seeds seeds) { return impl_->Join(std::move(seeds)); }
absl::Status Service::MoveSlots(const SlotSet& slots, const NodeId& to) {
  return impl_->Move([&](MoveCommands& moves) { return moves.MoveSlots(slots, to); });
}
absl::Status Service::CancelMove() {
  return impl_->Move([](MoveCommands& moves) { return moves.CancelMove(); });
}
absl::StatusOr<SlotSet> Service::TakeBackSlots() {
  return impl_->Move([](MoveCommands& moves) { return moves.TakeBackSlots(); });
}
void Service::PausePlacement(bool paused) {
  if (HostedShards* many = impl_->many()) many->Pause(paused);
}
void Service::PauseCluster(bool paused) {
  if (HostedShards* many = impl_->many()) many->PauseCluster(paused);
}
void Service::YieldPrimaries(bool yields) {
  if (HostedShards* many = impl_->many()) many->Yield(yields);
}
ServiceReport Service::Report() const { return impl_->Report(); }
std::vector<placement::Shard> Service::shards() const {
  const HostedShards* many = impl_->many();
  return many != nullptr ? many->shards() : std::vector<placement::Shard>();
}
std::string Service::DescribeShards() const {
  const HostedShards* many = impl_->many();
  return many != nullptr ? many->Describe() : "";
}
void Service::Tick() { impl_->Tick(); }
void Service::OnEvent(const Event& event, Instant) { impl_->OnEvent(event); }
void Service::Write(SlotId slot, std::string record, Safety safety, Done done) {
  impl_->Submit({true, slot, std::move(record), safety, std::move(done), impl_->counts(true)});
}
void Service::Read(SlotId slot, std::string query, Safety safety, Done done) {
  impl_->Submit({false, slot, std::move(query), safety, std::move(done), impl_->counts(false)});
}
void Service::WriteOnce(SlotId slot, std::string record, Safety safety, const RequestId& id,
                        absl::AnyInvocable<void(Receipt)> done) {
  if (id.client == 0 || id.answered_below > id.number) {
    return done({{Outcome::Kind::kRefused,
                  "a write's id needs a client that is not zero, and a number that is not below "
                  "answered_below",
                  {}}});
  }
  Request request(true, slot, std::move(record), safety, nullptr, impl_->counts(true));
  request.id = {id.client, id.number, id.answered_below, MicrosOf(id.since)};
  struct Waiting {
    absl::AnyInvocable<void(Receipt)> done;
    std::optional<absl::Time> use_since = std::nullopt;
  };
  auto waiting = std::make_unique<Waiting>(Waiting{std::move(done)});
  request.use_since = &waiting->use_since;
  request.done.done = [waiting = std::move(waiting)](Outcome outcome) {
    waiting->done({std::move(outcome), waiting->use_since});
  };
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
absl::Time Service::time() const { return impl_->time(); }
Service::Status Service::status() const { return impl_->status(); }

}  // namespace clusterkit
