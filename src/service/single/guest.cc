#include "service/single/guest.h"

#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/strings.h"
#include "engine/hosted/hosting.h"
#include "model/guest.h"
#include "service/single/guest_plan.h"

namespace clusterkit {
namespace {

static_assert(std::string_view(Service::kGuestOf) == kGuestOfKey);

// Of equally fresh replicas an ordinary one is elected, because operators address those.
constexpr int kGuestPriority = 1000000;
// A guest that has not entered its shard or found its cluster within so many handshake timeouts
// is not going to.
constexpr int kTimeoutsToArrive = 10;

ServiceOptions GuestServiceOptions(ServiceContext& process) {
  ServiceOptions options = process.options();
  options.on_notice = [&process](const absl::Status& notice) {
    process.Say(absl::Status(notice.code(), absl::StrCat("guest: ", notice.message())));
  };
  return options;
}

const record::Hosting* HostingIn(const ClusterView& view) {
  return view.record() != nullptr ? view.record()->hosting.get() : nullptr;
}

std::optional<Departure> DepartureIn(const ClusterView& view) {
  return HostingIn(view) != nullptr ? HostingIn(view)->departure : std::nullopt;
}

}  // namespace

Guest::Guest(ServiceContext& process, std::unique_ptr<GuestPorts::Wiring> wiring,
             std::shared_ptr<StateMachine> machine, const std::optional<ShardId>& shard)
    : process_(process),
      wiring_(std::move(wiring)),
      machine_(std::move(machine)),
      to_join_(shard),
      began_(process.Now()),
      needed_at_(began_),
      at_home_at_(began_),
      healthy_at_(began_),
      context_(GuestServiceOptions(process), OwnPorts()) {
  context_.JoinProcess(process);
}

Service::Ports Guest::OwnPorts() {
  Service::Ports ports = process_.ports();
  ports.transport = wiring_->copies;
  ports.seed = process_.Draw();
  if (!ports.run_aside) return ports;
  // The guest may end while its state machine syncs.
  ports.run_aside = [this, aside = ports.run_aside](auto work, auto then) {
    aside(
        [machine = machine_, work = std::move(work)]() mutable { std::exchange(work, nullptr)(); },
        [machine = machine_, then = std::move(then)]() mutable { then(); });
  };
  return ports;
}

Options Guest::OwnOptions() const {
  const std::shared_ptr<const ClusterView> hosts = process_.View();
  Options options = process_.node().options();
  options.bus.port = wiring_->bus_port;
  options.bus_listen.reset();
  options.voting = Voting::kWithSlots;  // Alone, the guest is no voter of a cluster of its own.
  options.allow_replica_migration = false;
  options.replica_priority = kGuestPriority;
  auto& metadata = options.details.metadata;
  std::erase_if(metadata, [](const auto& pair) {
    return pair.first != NodeDetails::kZone && pair.first != Service::kInitialData &&
           pair.first != kCannotDialKey;
  });
  metadata[Service::kCopiesPort] = absl::StrCat(wiring_->copies_port);
  metadata[kGuestOfKey] = hosts->self().id.ToHex();
  if (DepartureIn(*hosts) == Departure::kLeave) metadata[kGuestLeavesKey] = absl::StrCat(1);
  return options;
}

absl::Status Guest::Start() {
  Options options = OwnOptions();
  options.seed = process_.Draw();
  Node::Deps deps = wiring_->node;
  deps.observer = this;
  CLUSTERKIT_ASSIGN_OR_RETURN(own_node_, Node::Start(options, deps));
  node_ = own_node_.get();
  return replica_.Start(node_, this, Endpoint{options.bus.host, wiring_->copies_port});
}

// A host that is reconfigured takes its guest along, in what the cluster needs alike or an operator
// relies on.
void Guest::FollowOptions() {
  const auto shared = [](const Options& options) {
    return std::tie(options.bus, options.client, options.details, options.open_bus,
                    options.node_timeout, options.min_copies, options.max_voters,
                    options.no_failover, options.quick_detection, options.confirms_reads);
  };
  Options options = OwnOptions();
  if (shared(options) == shared(node_->options())) return;
  options.seed = node_->options().seed;
  if (const absl::Status set = node_->Reconfigure(options); !set.ok()) context_.Say(set);
}

void Guest::Tick(int copies) {
  if (end_) return;
  FollowOptions();
  replica_.Tick();
  const std::shared_ptr<const ClusterView> own = view(), hosts = process_.View();
  const Options& options = node_->options();
  if (replica_.status().health.ok()) {
    healthy_at_ = context_.Now();
  } else if (own->self().slot_count == 0 || context_.Now() - healthy_at_ > options.node_timeout) {
    end_ = End::kFailed;
    return;
  }
  if (DepartureIn(*hosts) == Departure::kStop) {
    if (std::exchange(departing_, Departure::kStop) == Departure::kStop) return;
    if (!node_->Stop(options.manual_failover_timeout).ok()) end_ = End::kStopped;
  } else if (DepartureIn(*hosts) == Departure::kLeave) {
    Leave();
  } else if (!departing_) {
    FindCluster(*own, *hosts);
    if (!JoinShard(*own)) LeaveIfSurplus(*own, copies);
  }
}

// The host knows where the cluster is: all nodes may have moved, or the guest may be new.
void Guest::FindCluster(const ClusterView& own, const ClusterView& hosts) {
  const RecordStatus* ours = own.record();
  const RecordStatus* theirs = hosts.record();
  if (theirs == nullptr || (ours == nullptr && !to_join_)) return;
  const Instant now = context_.Now();
  const absl::Duration timeout = node_->options().HandshakeTimeout();
  if (ours == nullptr || ours->cluster_id == theirs->cluster_id) at_home_at_ = now;
  if (now - at_home_at_ > kTimeoutsToArrive * timeout) {
    return context_.Say(absl::FailedPreconditionError(
        "its files belong to another cluster than those of this node: if that cluster is gone, "
        "stop this node and delete them"));
  }
  if (ours != nullptr && ours->member && ours->failures_survived >= 0) {
    next_meet_ = now + timeout;  // The guest's own dials go first.
  }
  if (now < next_meet_) return;
  next_meet_ = now + timeout;
  for (const NodeId& id : hosts.voters()) {
    const NodeView& voter = *hosts.Find(id);
    if (voter.linked && voter.health == Health::kOnline) node_->Meet(voter.bus).IgnoreError();
  }
}

bool Guest::JoinShard(const ClusterView& own) {
  const Instant now = context_.Now();
  const bool late = now - began_ > kTimeoutsToArrive * node_->options().HandshakeTimeout();
  if (late || own.self().shard == to_join_) to_join_.reset();
  if (!to_join_) return false;
  needed_at_ = now;
  const NodeView* primary = own.PrimaryOf(*to_join_);
  if (primary != nullptr && own.record() != nullptr && own.record()->member && now >= next_order_) {
    next_order_ = now + node_->options().RoundLength();
    node_->Replicate(primary->id).IgnoreError();
  }
  return true;
}

void Guest::LeaveIfSurplus(const ClusterView& own, int copies) {
  const record::Hosting* hosting = HostingIn(own);
  const record::Row* row =
      hosting != nullptr ? hosting->version->content->Find(own.self().shard) : nullptr;
  // Without a majority the view may be outdated. Without cluster metadata the guest has never had
  // data.
  const bool informed = own.record() == nullptr || own.record()->failures_survived >= 0;
  if (!informed || !IsSurplus(own, row != nullptr ? row->in_sync : CopySet(), copies)) {
    needed_at_ = context_.Now();
  }
  if (context_.Now() - needed_at_ >= node_->options().node_timeout) Leave();
}

// The node refuses, at once or in the end, if safe writes still depend on its copy.
void Guest::Leave() {
  if (departing_) return;
  departing_ = Departure::kLeave;
  const Options& options = node_->options();
  if (!node_->Leave(options.node_timeout + options.manual_failover_timeout).ok()) {
    departing_.reset();
  }
}

void Guest::OnEvent(const Event& event, Instant /*now*/) {
  Follow(event);
  replica_.OnAssignment();
  if (const auto* halted = std::get_if<Halted>(&event)) {
    context_.Say(halted->cause);
    end_ = End::kFailed;
  }
  const auto* departed = std::get_if<Departed>(&event);
  if (departed == nullptr) return;
  if (departed->kind == departing_) departing_.reset();
  if (departed->kind == Departure::kStop) end_ = End::kStopped;
  if (departed->kind == Departure::kLeave && departed->status.ok()) end_ = End::kLeft;
}

void Guest::OnWarning(std::string_view text) { context_.Say(absl::UnavailableError(Av(text))); }

// The host tells of all that concerns the cluster as a whole.
void Guest::OnRecordEvent(const RecordEvent& event, Instant /*now*/) {
  if (event.kind == RecordEvent::Kind::kShardWaits) OnWarning(event.text);
}

}  // namespace clusterkit
