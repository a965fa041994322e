// These functions take NodeCore's inputs, draw their consequences, and hand out the batch.

#include "node/core/node_core.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "metadata/control_message.h"
#include "node/core/impl.h"

namespace clusterkit {
namespace {

// Returns how often silence, links and pings are checked: a small fraction of node_timeout.
absl::Duration CronInterval(const Options& options) {
  return std::clamp(options.node_timeout / 20, absl::Milliseconds(5), absl::Milliseconds(100));
}

// Returns the interval while all nodes are healthy, so that an idle node rarely wakes. Peers are
// still pinged early enough for the lease. A short node_timeout leaves little to gain.
absl::Duration RestInterval(const Options& options) {
  const absl::Duration rest = std::min(options.node_timeout / 15, absl::Seconds(1));
  return rest >= 2 * CronInterval(options) ? rest : CronInterval(options);
}

Goodbye::Reason ReasonFor(const absl::Status& error) {
  if (absl::IsPermissionDenied(error)) return Goodbye::Reason::kUntrusted;
  return absl::IsResourceExhausted(error) ? Goodbye::Reason::kLimit : Goodbye::Reason::kProtocol;
}

}  // namespace

void NodeCore::Impl::Begin(Instant now) {
  telemetry_.BeginInput();
  if (bare_ != nullptr && now - process_.now > process_.options.HandshakeTimeout()) {
    bare_->parts().shard.copy.OnSleep(process_.now, now);
  }
  process_.now = std::max(process_.now, now);
}

void NodeCore::Impl::Settle() {
  health_.EvaluateTouched();
  protocol_->Decide();
  while (std::unique_ptr<Protocol> next = protocol_->TakeSuccessor()) {
    protocol_ = std::move(next);
    protocol_->Decide();
  }
  for (std::string& news : arbitration_.TakeNews())
    telemetry_.Tell({RecordEvent::Kind::kArbiter, std::move(news)});
  const bool marks_changed = bare_ != nullptr && bare_->parts().shard.slot_marks.TakeChanged();
  if (marks_changed) {
    outbox_.SaveLater();
    outbox_.HurrySave();  // No peer could tell this node its marks.
  }
  const ClusterState before = serving_.state();
  if (serving_.Evaluate(*topology_.View(), process_.now)) {
    if (telemetry_.tracing()) TraceServing();
    if (serving_.state() != before)
      telemetry_.Emit(ClusterStateChanged{serving_.state(), serving_.reason()});
  }
  if (!process_.gone && serving_.MayServe(*topology_.View(), process_.now)) {
    if (const auto ends = protocol_->LeaseEnd()) serving_.Extend(*ends);
  }
  if (process_.gone) protocol_->EndAuthority();
  health_.FlushReports();
  outbox_.Refresh();
  heartbeats_.Flush();
  if (marks_changed) heartbeats_.TellReplicas();
  settled_version_ = topology_.View()->version();
  CheckInvariants();
}

void NodeCore::Impl::SettleAfterProbe() {
  if (!protocol_->OnlyProbe() || !health_.idle() || topology_.View()->version() != settled_version_)
    Settle();
}

void NodeCore::Impl::OnTick(Instant now) {
  Begin(now);
  if (process_.gone) return;
  if (topology_.record() != nullptr && process_.now < NextOwnDeadline()) return SettleAfterProbe();
  outbox_.OnTime();
  connections_.DialDue();
  if (process_.now >= last_cron_ + CronInterval(process_.options)) {
    last_cron_ = process_.now;
    Cron();
  }
  Settle();
}

void NodeCore::Impl::Cron() {
  connections_.Expire();
  connections_.ResetDeaf();
  addresses_.FollowLeads();
  seeds_.Advance();
  const bool stalled = serving_.HostStalled(process_.now);
  if (stalled != host_was_stalled_) telemetry_.Emit(HostStalled{stalled});
  host_was_stalled_ = stalled;
  if (!stalled) {
    heartbeats_.SendPings();
    heartbeats_.AskVoters();
  }
  job_->OnCron();
  topology_.View();
  for (const NodeId& id : table().troubled()) {
    const KnownNode& node = *table().Find(id);
    if (node.health != Health::kOnline) health_.Touch(id);
    if (!node.linked && !node.bus.host.empty()) connections_.WantDial(id, /*at_once=*/false);
  }
  protocol_->OnCron();
  // Among online peers, time alone can change the health only of the doubtful ones.
  for (const NodeId& peer : detector_.Doubtful()) health_.Touch(peer);
  membership_.ExpireBans(process_.now);
}

void NodeCore::Impl::OnFrame(LinkId id, const Frame& frame, Instant now) {
  Begin(now);
  Link* link = connections_.Find(id);
  if (link == nullptr || process_.gone)
    return telemetry_.Ignore(id, std::nullopt, FrameRefusal::kUnknownLink);
  if (telemetry_.tracing())
    telemetry_.Trace(FrameHeard{id, link->peer, std::make_shared<const Frame>(frame)});
  if (const auto* hello = std::get_if<Hello>(&frame)) {
    handshake_.OnHello(*link, *hello);
  } else if (const auto* goodbye = std::get_if<Goodbye>(&frame)) {
    handshake_.OnGoodbye(*link, *goodbye);
  } else {
    const auto& message = std::get<Message>(frame);
    inbox_.OnMessage(*link, message);
    const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
    if (heartbeat != nullptr && metadata::IsProbe(heartbeat->record)) return SettleAfterProbe();
  }
  Settle();
}

LinkId NodeCore::Impl::OnAccept(const std::string& peer_host, Instant now) {
  Begin(now);
  return connections_.Accept(peer_host);
}

void NodeCore::Impl::OnSocket(LinkId id, const Endpoint& local, const Endpoint& remote) {
  if (Link* link = connections_.Find(id)) Handshake::OnSocket(*link, local, remote);
}

void NodeCore::Impl::OnLinkUp(LinkId id, Instant now) {
  Begin(now);
  Link* link = connections_.Find(id);
  if (link == nullptr || link->phase != Link::Phase::kDialing) return;
  handshake_.OnLinkUp(*link);
  Settle();
}

void NodeCore::Impl::OnLinkDown(LinkId id, LinkDownCause cause, Instant now) {
  Begin(now);
  Link* link = connections_.Find(id);
  if (link == nullptr) return;

  const bool proved_own_host = !link->outbound && !link->own_host.empty();
  if (const auto suspect = connections_.OnDown(*link, cause)) health_.Touch(*suspect);
  if (proved_own_host) addresses_.LearnOwnHost();
  connections_.DialDue();
  Settle();
}

void NodeCore::Impl::OnBadFrame(LinkId id, const absl::Status& error, Instant now) {
  Begin(now);
  if (connections_.Find(id) == nullptr) return;
  connections_.Refuse(id, {ReasonFor(error), std::string(error.message())});
  Settle();
}

void NodeCore::Impl::OnStranger(const std::string& peer_host, const absl::Status& why,
                                Instant now) {
  Begin(now);
  telemetry_.Emit(PeerRefused{peer_host, Goodbye::Reason::kUntrusted, std::string(why.message())});
}

void NodeCore::Impl::OnSaved(uint64_t number, Instant now) {
  Begin(now);
  outbox_.OnSaved(number);
  if (protocol_->OnSaved() && !process_.gone) Settle();
}

void NodeCore::Impl::ReportReplication(const ReplicationStatus& status, Instant now) {
  Begin(now);
  if (bare_ == nullptr) return;
  bare_->OnReplication(status);
  Settle();
}

std::vector<Outbound> NodeCore::Impl::BusyFrames(absl::Duration held) const {
  std::vector<Outbound> frames;
  if (topology_.record() == nullptr || process_.gone) return frames;
  const std::string probe = metadata::Encode(
      metadata::Probe{metadata::Probe::Kind::kBusy, {}, held >= process_.options.StallTimeout()});
  connections_.links().ForEachReady(
      [&](const Link& link) { outbox_.AddProbe(link, probe, frames); });
  return frames;
}

void NodeCore::Impl::ReportHostAlive(Instant now) {
  Begin(now);
  const bool was_stalled = serving_.HostStalled(process_.now);
  serving_.OnHostAlive(process_.now);
  if (!was_stalled) return;  // This usual case has no consequences.
  if (serving_.HostStalled(process_.now))
    return;  // The node is silent because it steps down.
  host_was_stalled_ = false;
  telemetry_.Emit(HostStalled{false});
  Settle();
}

void NodeCore::Impl::ReportDataPresent(bool present, Instant now) {
  Begin(now);
  if (bare_ == nullptr) return;
  bare_->parts().shard.data_guard.OnReport(present);
  Settle();
}

void NodeCore::Impl::ReportStepDown(const std::optional<std::vector<NodeId>>& successors,
                                    Instant now) {
  Begin(now);
  if (bare_ != nullptr && bare_->OnStepDown(successors)) Settle();
}

void NodeCore::Impl::ReportSlotsTransferred(uint64_t number, const SlotSet& slots, Instant now) {
  Begin(now);
  if (bare_ == nullptr) return;
  if (bare_->parts().shard.slot_mover.OnTransferred(number, slots, process_.now)) Settle();
}

void NodeCore::Impl::ReportHosting(std::shared_ptr<const metadata::HostReport> report,
                                   Instant now) {
  Begin(now);
  service_->OnReport(std::move(report));
  if (!process_.gone) Settle();
}

void NodeCore::Impl::ReportOwner(std::shared_ptr<const metadata::OwnerReport> report, Instant now) {
  Begin(now);
  group_->OnReport(std::move(report));
  if (!process_.gone) Settle();
}

Ready NodeCore::Impl::TakeReady() {
  return outbox_.Take([this] { return MakeState(); });
}

Instant NodeCore::Impl::NextOwnDeadline() const {
  const Instant cron =
      last_cron_ + (AtRest() ? RestInterval(process_.options) : CronInterval(process_.options));
  return std::min({cron, connections_.links().NextDial(), job_->NextDeadline(),
                   departure_.deadline(), outbox_.saves().sync_at(), heartbeats_.NextDeadline()});
}

Instant NodeCore::Impl::NextDeadline() const {
  if (process_.gone) return Instant::InfiniteFuture();
  const Instant next = std::min(NextOwnDeadline(), protocol_->NextDeadline());
  // A deadline that has passed without effect must not make the host spin.
  return std::max(next, process_.now + absl::Milliseconds(1));
}

// Returns whether time alone advances nothing but the next pings.
bool NodeCore::Impl::AtRest() const {
  const ClusterView* view = topology_.last_view().get();
  if (view == nullptr || table().view_outdated() || !table().all_well()) return false;
  return !detector_.HasDoubts() && view->state() == ClusterState::kOk && job_->AtRest() &&
         !departure_.under_way() && protocol_->AtRest() &&
         !serving_.NeedsAnswers(*view, process_.now) && membership_.invitations().empty() &&
         !addresses_.leads().AnyUntried();
}

}  // namespace clusterkit
