#include "kvserver/cluster/cluster_host.h"

#include <unistd.h>

#include <algorithm>
#include <future>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clusterkit/file/file_state_store.h"
#include "kvserver/cluster/commands.h"
#include "kvserver/cluster/event_log.h"
#include "kvserver/cluster/foreign_snapshot.h"
#include "kvserver/cluster/options.h"
#include "kvserver/replication/commands.h"
#include "kvserver/server/log.h"
#include "kvserver/server/persistence.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

using clusterkit::ClusterView;
using clusterkit::Instant;
using clusterkit::Node;
using clusterkit::NodeId;
using clusterkit::NodeView;
using clusterkit::Role;
using clusterkit::SlotId;
using clusterkit::redis::BusDialect;

constexpr int64_t kMaxAliveIntervalMs = 1000;
// A process that hands over ends when it was asked nothing for so long, or after so long.
constexpr int64_t kQuietMs = 100;
constexpr int64_t kMostDrainMs = 1000;
constexpr int64_t kBetweenRecoveriesMs = 900;
constexpr std::chrono::milliseconds kBetweenLooks{10};

// Beside the snapshot.
std::string CopyFile(const Config& config) { return config.dbfilename + ".copy"; }

// A replica stays in its stream over a restart. But a server that stops in order closes its log
// after its last snapshot, so that log is not behind.
absl::Status CheckLogIsCurrent(const Persistence& persistence, const Config& config) {
  const std::optional<RdbHead>& saved = persistence.passed_over();
  if (!saved.has_value()) return absl::OkStatus();
  const RdbHead& logged = *persistence.loaded();
  const bool behind =
      saved->shard_id == logged.shard_id &&
      std::tie(logged.history, logged.offset) < std::tie(saved->history, saved->offset) &&
      HasCopyNumber(CopyFile(config), saved->stream_id, saved->offset);
  return behind ? persistence.log().Outdated() : absl::OkStatus();
}

int64_t AliveIntervalMs(const Config& config) {
  return std::clamp<int64_t>(config.cluster_node_timeout / 4, 1, kMaxAliveIntervalMs);
}

// Faults at start in the words that operators know from Redis.
absl::Status StoreFault(const absl::Status& status, const std::string& file) {
  if (absl::IsFailedPrecondition(status)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "Sorry, the cluster configuration file ", file,
        " is already used by a different kvserver node. Please make sure that different nodes use "
        "different cluster configuration files. (",
        status.message(), ")"));
  }
  return absl::Status(status.code(),
                      absl::StrCat("Can't use the cluster config file: ", status.message()));
}

absl::Status NodeFault(const absl::Status& status) {
  if (absl::IsDataLoss(status) && !absl::StrContains(status.message(), "of a newer release")) {
    return absl::Status(
        status.code(),
        absl::StrCat("Unrecoverable error: corrupted cluster config file: ", status.message()));
  }
  return absl::Status(status.code(),
                      absl::StrCat("Can't start the cluster node: ", status.message()));
}

constexpr absl::Duration kFirstLeaseWait = absl::Seconds(1);

}  // namespace

// --- Start and end -------------------------------------------------------------------------------

absl::StatusOr<std::unique_ptr<ClusterHost>> ClusterHost::Start(Server& server) {
  const Config& config = server.config();
  if (config.cluster_port == 0 && config.main_port() > kMaxPort - kBusPortOffset) {
    return absl::InvalidArgumentError(absl::StrCat(
        "The port is too high for cluster mode: the bus uses it plus ", kBusPortOffset,
        ", so use a port up to ", kMaxPort - kBusPortOffset, ", or set cluster-port."));
  }
  if (!config.replicaof.host.empty()) {
    return absl::InvalidArgumentError(
        "replicaof directive not allowed in cluster mode: use CLUSTER REPLICATE.");
  }
  absl::Status status = CheckLogIsCurrent(server.persistence(), config);
  if (!status.ok()) return status;
  std::unique_ptr<ClusterHost> host(new ClusterHost(server));
  host->thread_.Run([&] { status = host->StartNode(config); });
  if (!status.ok()) return status;
  const std::optional<RdbHead>& loaded = server.persistence().loaded();
  if (loaded.has_value() && !host->OwnSnapshot()) {
    status = SettleForeignSnapshot(server.persistence().loaded_paths(), *loaded,
                                   *host->node_->view(), server.keyspace());
    if (!status.ok()) return status;
  }
  host->JoinData();
  return host;
}

ClusterHost::ClusterHost(Server& server)
    : server_(server),
      loop_(thread_.event_loop()),
      replication_(server, *this),
      message_links_(server),
      slot_sender_(*this),
      slot_run_(*this),
      mode_(server.config()),
      alive_timer_(server.loop(), [this] { ReportAlive(); }),
      lost_slots_timer_(server.loop(), [this] { DropLostKeys(); }) {}

ClusterHost::~ClusterHost() {
  const Persistence& saved = server_.persistence();
  const bool whole = saved.saves() > 0 && saved.last_ok() && saved.changes_since_save() == 0;
  if (whole && server_.config().safe_writes_in_force() != SafeWritesMode::kNo) {
    KeepCopyNumber(CopyFile(server_.config()), replication_.data());
  }
  server_.executor().set_gate(nullptr);
  server_.executor().set_cluster(nullptr);
  server_.executor().set_message_relay(nullptr);
  views_.reset();
  thread_.Run([this] {
    node_.reset();
    redis_bus_.reset();
    transport_.reset();
    store_.reset();
  });
}

absl::Status ClusterHost::StartNode(const Config& config) {
  auto store = clusterkit::FileStateStore::Open(
      config.cluster_config_file,
      // A slow disk must not hold up the answers to our peers.
      [this](absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then) {
        loop_.RunBlocking(std::move(work), std::move(then));
      });
  if (!store.ok()) return StoreFault(store.status(), config.cluster_config_file);
  store_ = *std::move(store);
  if (absl::Status status = CheckCopyFormat(CopyFile(config)); !status.ok()) return status;
  // The data thread waits for this function.
  if (absl::Status status = mode_.Load(); !status.ok()) return NodeFault(status);
  clusterkit::Options options = OptionsFor(config);
  options.bus_listen = BusListenAddress(config);
  const bool redis = config.cluster_bus == ClusterBus::kRedis;
  using clusterkit::uv::Framing;
  transport_ =
      std::make_unique<clusterkit::uv::Transport>(thread_.loop(), options, server_.security().bus(),
                                                  redis ? Framing::kNone : Framing::kLengthPrefix);
  transport_->ListenOnlyAt(BusListenHosts(config));
  clusterkit::Dialect* dialect = &codec_;
  if (redis) {
    redis_bus_ = std::make_unique<BusDialect>(
        transport_.get(), BusDialect::Part::kMember,
        [this](const BusDialect::Message& message) { OnRedisMessage(message); });
    dialect = redis_bus_.get();
  }
  auto node = Node::Start(options, {&loop_, transport_.get(), dialect, store_.get(), this});
  if (!node.ok()) return NodeFault(node.status());
  node_ = *std::move(node);
  // Who owns slots at start has lost what was in them, or has it as old as its snapshot. A replica
  // may have more, so this is said before any peer hears of us.
  if (OwnSnapshot()) {
    const RdbHead& head = *server_.persistence().loaded();
    kept_copy_ = TakeCopyNumber(CopyFile(config), head.stream_id, head.offset);
    const bool safe = config.safe_writes_in_force() != SafeWritesMode::kNo;
    if (safe && kept_copy_ == 0) kept_copy_ = server_.persistence().log().kept_copy();
    clusterkit::ReplicationStatus status;
    status.progress = {clusterkit::Epoch{head.history}, head.offset, /*synced=*/true};
    status.copy = kept_copy_;
    node_->ReportReplication(status);
  }
  if (node_->view()->self().slot_count > 0) node_->ReportDataPresent(kept_copy_ != 0);
  return absl::OkStatus();
}

void ClusterHost::JoinData() {
  views_.emplace(&node_->views());
  server_.executor().set_gate(this);
  server_.executor().set_cluster(this);
  server_.executor().set_message_relay(this);
  server_.AddCron([this] { FollowView(); });
  server_.AddCron([this] { FollowMode(); });
  server_.OnClientClosed([this](const Client& client) { slot_run_.EndIfOf(client.id); });
  AddClusterCommands(server_.commands());
  AddReplicationCommands(server_.commands());
  AddReplicationInfo(server_, replication_);
  server_.OnConfigChange([this](std::string_view directive) { OnDirective(directive); });
  server_.pause().OnChange([this] { ReportPause(); });
  server_.OnShutdown([this](std::function<void()> done) { Leave(std::move(done)); });

  const bool adopted = OwnSnapshot();
  if (adopted) {
    replication_.Adopt(*server_.persistence().loaded());
    if (kept_copy_ != 0) replication_.TakeUpCopy(kept_copy_);
  }
  replication_.StartPersistence(adopted);
  const NodeView& self = view().self();
  if (self.role == Role::kReplica && self.primary.has_value()) {
    replication_.Follow(*self.primary, /*other_shard=*/!adopted);
  } else {
    replication_.StartAsPrimary(/*has_data=*/self.slot_count == 0 || kept_copy_ != 0);
  }
  ReportAlive();
}

// Whether a snapshot was loaded that is a copy of our shard's data, as of some time. Of one from
// before this node changed its shard nothing is true any more.
bool ClusterHost::OwnSnapshot() const {
  const std::optional<RdbHead>& head = server_.persistence().loaded();
  return head.has_value() && !head->stream_id.empty() &&
         head->shard_id == node_->view()->self().shard.ToHex();
}

// --- Data thread to node -------------------------------------------------------------------------

void ClusterHost::Post(absl::AnyInvocable<void(Node&) &&> work) {
  loop_.Post([this, work = std::move(work)]() mutable {
    if (node_ != nullptr) std::move(work)(*node_);
  });
}

void ClusterHost::PostInTurn(absl::AnyInvocable<void(Node&) &&> work) {
  if (!slot_run_.Settles()) return Post(std::move(work));
  const auto waiting = std::make_shared<absl::AnyInvocable<void(Node&) &&>>(std::move(work));
  server_.RunAfter(kBetweenLooks, [this, waiting] { PostInTurn(std::move(*waiting)); });
}

void ClusterHost::Ask(Client& client, absl::AnyInvocable<Answer(Node&) &&> work, Shown shown) {
  slot_run_.Interrupt();
  // A change of slots can end the lease until the voters have committed that change.
  if (view().record() != nullptr && view().self().slot_count > 0) ExpectLease();
  AskAmidRun(client, std::move(work), std::move(shown));
}

void ClusterHost::AskAmidRun(Client& client, absl::AnyInvocable<Answer(Node&) &&> work,
                             Shown shown) {
  client.Block();
  server_.busy_poll().AwaitAnswer();
  PostInTurn(
      [this, id = client.id, work = std::move(work), shown = std::move(shown)](Node& node) mutable {
        Answer answer = std::move(work)(node);
        if (shown != nullptr && shown(*node.view())) return PostAnswer(id, std::move(answer));
        node.AfterEffects([this, id, answer = std::move(answer)]() mutable {
          PostAnswer(id, std::move(answer));
        });
      });
}

bool ClusterHost::Tell(absl::AnyInvocable<void(Node&) &&> work) {
  if (told_ >= kMostTold) return false;
  ++told_;
  Post([this, work = std::move(work)](Node& node) mutable {
    std::move(work)(node);
    --told_;
  });
  return true;
}

void ClusterHost::SaveState(Client& client) {
  client.Block();
  Post([this, id = client.id](Node& node) {
    node.SaveState([this, id](const absl::Status& status) {
      PostAnswer(id, [status](ReplyWriter& reply) {
        if (status.ok()) return reply.Ok();
        reply.Error(absl::StrCat("ERR error saving the cluster node config: ", status.message()));
      });
    });
  });
}

void ClusterHost::PostAnswer(ClientId id, Answer answer) {
  server_.PostToDataThread([this, id, answer = std::move(answer)]() mutable {
    server_.busy_poll().OnAnswer();
    server_.Resume(id, [&answer](ReplyWriter& reply) { answer(reply); });
  });
}

void ClusterHost::AskReport(Client& client,
                            absl::AnyInvocable<void(const ClusterReport&, ReplyWriter&)> write) {
  client.Block();
  slot_run_.EndIfOf(client.id);
  PostInTurn([this, id = client.id, type = server_.config().cluster_preferred_endpoint_type,
              write = std::move(write)](Node& node) mutable {
    // Only the copy is made on the node's thread; printing a large cluster takes longer.
    PostAnswer(id,
               [report = ClusterReport{node.Status(), node.Measure(), node.view(), type},
                write = std::move(write)](ReplyWriter& reply) mutable { write(report, reply); });
  });
}

std::optional<ClusterReport> ClusterHost::TakeReport(std::chrono::milliseconds at_most) {
  const auto report = std::make_shared<std::promise<ClusterReport>>();
  std::future<ClusterReport> taken = report->get_future();
  Post([report](Node& node) {
    report->set_value({node.Status(), node.Measure(), node.view(), EndpointType::kIp});
  });
  if (taken.wait_for(at_most) != std::future_status::ready) return std::nullopt;
  return taken.get();
}

void ClusterHost::ReportAlive() {
  Post([](Node& node) { node.ReportHostAlive(); });
  const auto interval = static_cast<uint64_t>(AliveIntervalMs(server_.config()));
  alive_timer_.Start(std::min(interval, MsToNextSecond(server_.loop())), 0);
}

void ClusterHost::ReportReplication(const clusterkit::ReplicationStatus& status) {
  Post([status](Node& node) { node.ReportReplication(status); });
}

void ClusterHost::ReportDataPresent() {
  Post([](Node& node) { node.ReportDataPresent(true); });
}

void ClusterHost::ReportSlotsTransferred(uint64_t number, const clusterkit::SlotSet& slots) {
  Post([number, slots](Node& node) { node.ReportSlotsTransferred(number, slots); });
}

void ClusterHost::FollowMode() {
  if (mode_.Follow(view(), NowMs())) OnDirective("safe-writes");
  if (view().copies().state != clusterkit::ShardCopies::State::kOff) unsafe_since_.reset();
  const Config& config = server_.config();
  if (config.safe_writes == SafeWritesMode::kAuto && config.cluster_has_safe_writes &&
      view().data_missing() && NowMs() >= next_recovery_ms_) {
    next_recovery_ms_ = NowMs() + kBetweenRecoveriesMs;
    Post([this](Node& node) {
      const std::string awaited = GoOnIfAllCopiesAreLost(node);
      if (std::exchange(awaited_, awaited) != awaited && !awaited.empty()) {
        Log(LogLevel::kWarning, awaited);
      }
    });
  }
}

void ClusterHost::OnDirective(std::string_view directive) {
  const bool ours = directive.substr(0, 8) == "cluster-" || directive == "replica-priority" ||
                    directive.substr(0, 11) == "safe-writes";
  if (!ours) return;
  if (const absl::Status status = mode_.Store(); !status.ok()) {
    Log(LogLevel::kWarning, absl::StrCat("Can't store the mode of writes: ", status.message()));
  }
  ReportAlive();
  Post([this, options = OptionsFor(server_.config())](Node& node) mutable {
    transport_->LimitQueues(options.max_link_queue_bytes);
    options.max_link_queue_bytes = node.options().max_link_queue_bytes;
    options.seed = node.options().seed;
    const absl::Status status = node.Reconfigure(options);
    if (status.ok()) return;
    Log(LogLevel::kWarning, absl::StrCat("The node keeps its options: ", status.ToString()));
  });
}

// --- Node to data thread -------------------------------------------------------------------------

void ClusterHost::OnStampedEvent(const clusterkit::StampedEvent& stamped, Instant) {
  if (IsLogged(LogLevel::kVerbose) || !IsStepOfOneSlot(stamped.event)) {
    const LogLine line = LineFor(stamped.event, *node_->view());
    Log(line.level, line.text);
  }
  const absl::Time now = absl::Now();
  events_.Add(stamped, absl::ToUnixMillis(now));
  slot_jobs_.OnEvent(stamped.event, absl::ToUnixSeconds(now));
  Act(stamped.event);
}

void ClusterHost::OnRecordEvent(const clusterkit::RecordEvent& event, clusterkit::Instant) {
  Log(event.IsWarning() ? LogLevel::kWarning : LogLevel::kNotice, event.text);
}

void ClusterHost::OnWarning(std::string_view text) { Log(LogLevel::kWarning, text); }

void ClusterHost::Act(const clusterkit::Event& event) {
  const NodeId self = node_->view()->self().id;
  if (const auto* role = std::get_if<clusterkit::RoleChanged>(&event)) {
    if (role->id != self) return;
    server_.PostToDataThread([this, changed = *role] { OnOwnRole(changed); });
  } else if (const auto* slots = std::get_if<clusterkit::SlotsRebound>(&event)) {
    const auto is_ours = [&, head = node_->view()->self().primary.value_or(self)](
                             const auto& slot) { return slot.from == self || slot.from == head; };
    if (slots->changes.size() == 1 && !is_ours(slots->changes.front())) return;
    server_.PostToDataThread([this, changes = slots->changes] { OnSlotsRebound(changes); });
  } else if (const auto* marks = std::get_if<clusterkit::SlotMigrationChanged>(&event)) {
    server_.PostToDataThread([this, changed = *marks] {
      slot_sender_.OnMarks(changed);
      if (!changed.mark.has_value()) OnMarksClosed(changed.slots);
    });
  } else if (const auto* health = std::get_if<clusterkit::HealthChanged>(&event)) {
    if (health->to == clusterkit::Health::kOnline) return;
    server_.PostToDataThread([this, id = health->id] { slot_run_.OnSuspected(id); });
  } else if (const auto* due = std::get_if<clusterkit::SlotTransferDue>(&event)) {
    server_.PostToDataThread([this, due = *due] { slot_sender_.OnDue(due); });
  } else if (std::holds_alternative<clusterkit::CopiesChanged>(event)) {
    server_.PostToDataThread([this] { replication_.OnCopiesChanged(view()); });
  } else if (std::holds_alternative<clusterkit::SlotMoveEnded>(event)) {
    server_.PostToDataThread([this] { slot_sender_.OnEnded(); });
  } else if (const auto* pause = std::get_if<clusterkit::WritePauseChanged>(&event)) {
    server_.PostToDataThread([this, changed = *pause] { OnWritePause(changed); });
  } else if (const auto* failover = std::get_if<clusterkit::FailoverProgress>(&event)) {
    const bool catches_up = failover->step == clusterkit::FailoverProgress::Step::kPaused;
    server_.PostToDataThread([this, catches_up] { replication_.Hurry(catches_up); });
  } else if (std::holds_alternative<clusterkit::Departed>(event)) {
    server_.PostToDataThread([this] {
      if (left_) Drain(server_.pause().now_ms() + kMostDrainMs, server_.stats().requests);
    });
  } else if (std::holds_alternative<clusterkit::Halted>(event)) {
    // A node that can save nothing can promise nothing. It is replaced soonest if it is gone. And a
    // twin must not write a snapshot.
    _exit(1);
  }
}

void ClusterHost::OnOwnRole(const clusterkit::RoleChanged& event) {
  lease_due_ = {};
  unsafe_since_.reset();
  slot_run_.End();
  if (left_) return;  // About to end; what it holds does not matter any more.
  if (event.shard_changed) server_.persistence().SetAside();
  if (event.to == Role::kReplica) {
    if (event.primary.has_value()) replication_.Follow(*event.primary, event.shard_changed);
  } else if (event.cause == clusterkit::RoleChanged::Cause::kElected) {
    replication_.Promote(event.config_epoch.value);
    first_lease_due_ = Now() + kFirstLeaseWait;
  } else {
    replication_.BecomeEmpty();
  }
}

// The node counts its own time from before this, so the pause lasts at least as long here.
void ClusterHost::OnWritePause(const clusterkit::WritePauseChanged& event) {
  write_pause_ = event.number;
  Pause& pause = server_.pause();
  if (event.number == 0) {
    pause.End(Pause::Reason::kManualFailover);
  } else {
    pause.Begin(Pause::Reason::kManualFailover, Pause::Kind::kWrites,
                pause.now_ms() + absl::ToInt64Milliseconds(event.at_most));
  }
  ReportPause();
}

// With the next turn: what was executed before the pause is acknowledged in this one, and must be
// before the node may be replaced.
void ClusterHost::ReportPause() {
  server_.RunAfter(std::chrono::milliseconds(0), [this] {
    // Timers run before the turn's replies leave, and only then is it known which writes wait.
    server_.FlushAll();
    const Pause& pause = server_.pause();
    const bool obeyed = pause.has(Pause::Reason::kManualFailover) && pause.in_effect();
    if (obeyed && replication_.HastenSafeWrites()) {
      return server_.RunAfter(kBetweenLooks, [this] { ReportPause(); });
    }
    replication_.ObeyPause(obeyed ? write_pause_ : 0);
  });
}

// Before the process ends a replica takes over, if there is one and time.
void ClusterHost::Leave(std::function<void()> done) {
  slot_run_.End();
  const NodeView& self = view().self();
  // One of only two voters of a record, or the only one, passes its vote on.
  const bool vote_needed =
      view().record() != nullptr && view().IsVoter(self.id) && view().voters().size() <= 2;
  if ((self.role == Role::kReplica || self.slot_count == 0) && !vote_needed) return done();
  if (server_.config().cluster_bus == ClusterBus::kRedis) {
    // A redis-server cannot be asked to take over. But it shall have all that was acknowledged.
    const uint64_t offset = replication_.AskReplicas();
    Pause& pause = server_.pause();
    const int64_t until_ms = pause.now_ms() + server_.config().shutdown_timeout * 1000;
    pause.Begin(Pause::Reason::kManualFailover, Pause::Kind::kWrites, until_ms);
    return AwaitReplicas(offset, until_ms, std::move(done));
  }
  left_ = std::move(done);
  Log(LogLevel::kNotice, "Handing over to a replica before shutting down.");
  Post([within = absl::Seconds(server_.config().shutdown_timeout)](Node& node) {
    (void)node.Stop(within);  // Ends in Departed, however it goes.
  });
}

void ClusterHost::AwaitReplicas(uint64_t offset, int64_t until_ms, std::function<void()> done) {
  if (replication_.ReplicasHave(offset) || server_.pause().now_ms() >= until_ms) return done();
  server_.RunAfter(kBetweenLooks, [this, offset, until_ms, done = std::move(done)]() mutable {
    AwaitReplicas(offset, until_ms, std::move(done));
  });
}

// Who is still connected is told where to go, until nobody asks any more.
void ClusterHost::Drain(int64_t until_ms, uint64_t requests_before) {
  server_.RunAfter(std::chrono::milliseconds(kQuietMs), [this, until_ms, requests_before] {
    const uint64_t requests = server_.stats().requests;
    if (requests == requests_before || server_.pause().now_ms() >= until_ms) {
      std::exchange(left_, nullptr)();
    } else {
      Drain(until_ms, requests);
    }
  });
}

clusterkit::Endpoint ClusterHost::PrimaryAddress() {
  const ClusterView& view = this->view();
  if (!view.self().primary.has_value()) return {};
  const NodeView* primary = view.Find(*view.self().primary);
  if (primary == nullptr) return {};
  return redis_bus_ != nullptr ? clusterkit::redis::ServerEndpoint(*primary) : primary->client;
}

}  // namespace kv
