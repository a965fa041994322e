#include "membership/health_monitor.h"

#include <optional>
#include <utility>
#include <vector>

#include "clusterkit/failure_detector.h"
#include "membership/heartbeats.h"
#include "membership/job.h"
#include "membership/outbox.h"
#include "membership/protocol.h"
#include "metadata/hosting.h"

namespace clusterkit {

HealthMonitor::HealthMonitor(const Parts& parts)
    : Part(parts),
      detector_(parts.detector),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      protocol_(parts.protocol) {}

void HealthMonitor::Untrack(const NodeId& node) {
  touched_.erase(node);
  reports_.erase(node);
}

void HealthMonitor::OnSuspicion(const Header& header, const SuspicionReport& report) {
  if (!View().IsVoter(header.sender)) return;
  for (const SuspicionReport::Item& item : report.items) {
    if (table_.Find(item.subject) == nullptr || item.subject == table_.self_id()) continue;
    detector_.OnReport(header.sender, item.subject, item.suspected, now_);
    if (!item.suspected) OnAnsweredElsewhere(item.subject, now_);
    Emit(SuspicionHeard{header.sender, item.subject, item.suspected});
    Touch(item.subject);
  }
}

void HealthMonitor::OnGossip(const NodeId& from, const std::vector<GossipEntry>& entries) {
  if (!View().IsVoter(from)) return;
  for (const GossipEntry& entry : entries) {
    if (entry.health == Health::kOnline) OnAnsweredElsewhere(entry.id, now_ - entry.pong_age);
  }
}

// A primary with one shard goes by its own view of who has failed, so a failure must end there also
// behind a cut link. A controller judges for hosted shards and groups (see Relay), and a cluster
// without a record keeps the rule of Redis.
bool HealthMonitor::FailFallsBack() {
  return View().record() != nullptr && !options_.group && !metadata::HasHostedShards(View());
}

void HealthMonitor::OnAnsweredElsewhere(const NodeId& subject, Instant when) {
  const KnownNode* node = table_.Find(subject);
  if (node != nullptr && node->health == Health::kFail && FailFallsBack())
    detector_.OnAnsweredElsewhere(subject, when);
}

// Differs from Redis, which believes any node's FAIL: here the notice carries its proof.
void HealthMonitor::OnFailNotice(const FailNotice& notice) {
  const KnownNode* node = table_.Find(notice.subject);
  if (node == nullptr || notice.subject == table_.self_id()) return;
  if (node->far) return;  // No answer of a far node could end the failure. Bulletins tell of it.
  if (!detector_.Proves(View(), notice)) return;
  Fail(notice.subject, notice.reporters, HealthChanged::Cause::kNotice);
}

void HealthMonitor::OnFoundSilent(const NodeId& subject, std::vector<NodeId> voters) {
  if (table_.Find(subject) != nullptr)
    Fail(subject, std::move(voters), HealthChanged::Cause::kReports);
}

void HealthMonitor::Fail(const NodeId& subject, std::vector<NodeId> reporters,
                         HealthChanged::Cause cause) {
  if (table_.Find(subject)->health == Health::kFail) return detector_.OnFailedAgain(subject);
  detector_.OnFailedByNotice(subject, now_);
  HealthChanged change;
  change.cause = cause;
  change.id = subject;
  change.from = table_.Find(subject)->health;
  change.to = Health::kFail;
  change.reporters = std::move(reporters);
  change.needed = View().Quorum();
  ApplyHealth(change);
  Touch(subject);
  // The node may only be paused. It then answers this ping first thing, and is online again.
  if (View().record() != nullptr && !detector_.PingOutstandingSince(subject) && !HostIsStalled())
    heartbeats_.Ping(subject);
}

void HealthMonitor::OnTold(const NodeId& subject, Health health, const NodeId& voter) {
  using Cause = HealthChanged::Cause;
  const KnownNode& node = *table_.Find(subject);
  if (node.health == Health::kFail && health == Health::kFail) detector_.OnFailedAgain(subject);
  if (node.health == health) return;
  const bool was_failed = node.health == Health::kFail;
  if (was_failed && health == Health::kPfail && !FailFallsBack()) return;
  HealthChanged change{Cause::kNotice, subject, node.health, health, {voter}};
  if (health != Health::kFail) {
    change.cause = health == Health::kPfail ? Cause::kSilence : Cause::kAnswered;
    change.reporters.clear();
  }
  if (!node.far) {
    detector_.OnFailedByNotice(subject, now_);
    return ApplyHealth(change);
  }
  table_.Edit(subject).health = health;
  Emit(std::move(change));
  if (health != Health::kPfail || was_failed) outbox_.SaveLater();
}

// A node that wakes reads old reports first, and their withdrawals later. After a pause that is too
// short for a stall, the subject's next answer ends such a FAIL. A primary that steps down only
// pretends to stall, and must learn that its successors have failed.
bool HealthMonitor::MayReadOldReports() {
  return HostIsStalled() && !job_->data().steps_down && View().record() != nullptr;
}

void HealthMonitor::EvaluateTouched() {
  while (!touched_.empty()) {
    const NodeId subject = *touched_.begin();
    touched_.erase(touched_.begin());
    const KnownNode* node = table_.Find(subject);
    if (node == nullptr || subject == table_.self_id()) continue;
    // While this node's vote for a replica may still count, the failed primary stays FAIL even if
    // it answers again: the election has to end first.
    const bool hold_fail = protocol_->ElectionIsOpen(node->shard);
    std::optional<HealthChanged> change = detector_.Evaluate(View(), subject, hold_fail, now_);
    if (change && change->to == Health::kFail && MayReadOldReports()) change.reset();
    if (telemetry_.tracing()) TraceHealth(*node, change ? change->to : node->health, hold_fail);
    if (!change) continue;
    ApplyHealth(*change);
    Touch(subject);  // PFAIL becomes FAIL at once if enough voters already suspect the node.
  }
}

void HealthMonitor::FlushReports() {
  auto reports = std::exchange(reports_, {});
  for (auto& [target, items] : reports) {
    outbox_.SendTo(target, SuspicionReport{std::move(items)});
  }
}

void HealthMonitor::ApplyHealth(const HealthChanged& change) {
  table_.Edit(change.id).health = change.to;
  table_.facts(change.id).failed = change.to == Health::kFail;
  Emit(change);
  if (change.to == Health::kPfail) {
    if (change.from == Health::kFail) outbox_.SaveLater();
    QueueReports(change.id, true);
    return;
  }
  outbox_.SaveLater();
  if (change.to == Health::kOnline) {
    QueueReports(change.id, false);
    return;
  }
  if (change.cause == HealthChanged::Cause::kReports) {
    const std::vector<NodeId> concerned = protocol_->WhomItConcerns(change.id);
    for (const NodeId& peer : concerned.empty() ? table_.Near() : concerned) {
      if (peer == change.id || peer == table_.self_id()) continue;
      outbox_.SendTo(peer, FailNotice{change.id, change.reporters});
    }
  }
  if (self().primary == change.id) job_->OnPrimaryFailed();
}

// Only a voter's report counts. The report goes straight to the suspect's replicas, which need it.
void HealthMonitor::QueueReports(const NodeId& subject, bool suspected) {
  if (!View().IsVoter(table_.self_id())) return;
  const std::vector<NodeId> concerned = protocol_->WhomItConcerns(subject);
  for (const NodeId& peer : concerned) {
    if (peer != subject && peer != table_.self_id()) reports_[peer].push_back({subject, suspected});
  }
  if (!concerned.empty()) return;
  for (const NodeView* node : table_.ReplicasOf(subject)) {
    if (node->id != table_.self_id()) reports_[node->id].push_back({subject, suspected});
  }
}

void HealthMonitor::TraceHealth(const KnownNode& node, Health to, bool vote_open) {
  HealthJudged judged;
  judged.subject = node.id;
  judged.from = node.health;
  judged.to = to;
  judged.silence = now_ - detector_.LastHeard(node.id).value_or(now_);
  if (const auto since = detector_.PingOutstandingSince(node.id)) judged.ping_age = now_ - *since;
  judged.process_gone = detector_.ProcessGone(node.id);
  judged.reporters = detector_.Reporters(View(), node.id, now_);
  judged.needed = View().Quorum();
  judged.vote_open = vote_open;
  telemetry_.Trace(std::move(judged));
}

}  // namespace clusterkit
