#include "bare_node/data_guard.h"

#include <algorithm>
#include <utility>

#include "health/thresholds.h"

namespace clusterkit {

absl::Status DataGuard::Overrule() {
  if (!active()) return absl::FailedPreconditionError("no data guard is active");
  overruled_ = true;
  return absl::OkStatus();
}

bool DataGuard::OnStepDown(const std::optional<std::vector<NodeId>>& successors) {
  const bool begins = successors && !successors_;
  successors_ = successors;
  if (!begins) return false;
  stepped_down_ = true;
  EndOverruling();
  return true;
}

bool DataGuard::HeedsStandRequest(const NodeTable& table, const ClusterView& view,
                                  const Progress& own, const Header& request, Instant now) {
  const NodeView& self = view.self();
  const Progress& theirs = request.progress;
  if (std::exchange(asked_in_, request.config_epoch) != request.config_epoch) first_asked_ = now;
  const bool lately = now < last_stepped_down_ + health::kLongestDistrust * options_->node_timeout;
  const bool primary_has_less = !theirs.synced || Progress::Compare(own, theirs) > 0;
  if (!lately || self.term.value == 0) return true;
  const auto may_stand = [&](const NodeView* node) {
    if (node->id == self.id || node->role != Role::kReplica || node->no_failover) return false;
    // The fault may be at this node, which then knows nothing recent of a suspected replica's data.
    if (node->health != Health::kOnline) return node->health == Health::kPfail;
    const Progress& other = table.facts(node->id).progress;
    return other.synced && (!primary_has_less || Progress::Compare(other, own) >= 0);
  };
  return now >= first_asked_ + options_->RoundLength() ||
         std::ranges::none_of(view.shard_nodes(), may_stand);
}

DataGuard::Situation DataGuard::AssessSuccessors(const NodeTable& table) const {
  Situation found;
  found.stage = Stage::kActive;
  bool suspected = false;
  for (const NodeId& id : *successors_) {
    const KnownNode* node = table.Find(id);
    if (node == nullptr || node->primary != table.self_id() || node->no_failover) continue;
    suspected = suspected || node->health == Health::kPfail;
    if (node->health != Health::kOnline) continue;
    found.able.push_back(id);
    if (!found.successor || table.IsBetterSuccessor(id, *found.successor)) found.successor = id;
  }
  found.silent = suspected && found.able.empty();
  return found;
}

DataGuard::Situation DataGuard::Assess(const NodeTable& table, const ClusterView& view,
                                       const Progress& own, SafeWrites safe_writes,
                                       Instant now) const {
  const bool missing = safe_writes == SafeWrites::kMissing;
  Situation found;
  if (missing) found.stage = Stage::kActive;
  // A replica that has not spoken may hold the data. One that is gone, or stays silent for long,
  // does not count.
  const bool patient = now - *guarded_since_ < options_->ReportValidity();
  for (const NodeView* node : view.shard_nodes()) {
    if (node->role != Role::kReplica || node->primary != table.self_id()) continue;
    const PeerFacts& facts = table.facts(node->id);
    if (!facts.heard || facts.progress_unknown) {
      if (found.stage == Stage::kOff && patient && !facts.failed) found.stage = Stage::kWaiting;
      continue;
    }
    const bool has_more = facts.progress.synced &&
                          (!own.synced || missing || Progress::Compare(facts.progress, own) > 0);
    if (!has_more) continue;
    found.stage = Stage::kActive;
    if (node->health != Health::kOnline || node->no_failover) continue;
    found.able.push_back(node->id);
    if (!found.successor || table.IsBetterSuccessor(node->id, *found.successor)) {
      found.successor = node->id;
    }
  }
  return found;
}

DataGuard::Decision DataGuard::Advance(const NodeTable& table, const ClusterView& view,
                                       const Progress& own, const Authority& authority,
                                       Instant now) {
  Decision decision;
  const bool lacks = authority.safe_writes != SafeWrites::kThere;
  const bool has_slots = table.slots().CountOf(table.self_id()) > 0;
  const bool lost = ((!present_ && has_slots) || lacks) && view.self().role == Role::kPrimary &&
                    !options_->redis_peers;
  const bool stepped_down = stepped_down_ && has_slots;
  if (overruled_ && (lacks || successors_) && options_->safe_writes) waives_safe_writes_ = true;
  Situation found;
  if (stepped_down && successors_ && !overruled_ && authority.safe_writes != SafeWrites::kMissing) {
    found = AssessSuccessors(table);
    last_stepped_down_ = now;
  } else if (lost && (options_->guard_missing_data || lacks) && !overruled_) {
    // Safe writes are guarded whatever the option says.
    if (!guarded_since_) guarded_since_ = now;
    found = Assess(table, view, own, authority.safe_writes, now);
  } else {
    guarded_since_.reset();
  }
  // A primary that was replaced without its knowledge must not outbid its successor.
  const bool goes_on =
      (lost || stepped_down) && found.stage == Stage::kOff && (goes_on_ || authority.confirmed);
  decision.begins_history = goes_on && !goes_on_;
  decision.silent = found.silent;
  if (goes_on && !successors_) stepped_down_ = false;
  // This node has begun to serve what there is: that is the data now. With safe writes the voters
  // have to agree to that first.
  if (goes_on_ && goes_on && authority.serves && !lacks) OnReport(/*present=*/true);
  goes_on_ = goes_on;
  if (found.stage != stage_ || found.successor != successor_) {
    decision.changed = true;
    stage_ = found.stage;
    successor_ = found.successor;
    next_request_ = now;
  }
  if (stage_ == Stage::kActive && !found.able.empty() && now >= next_request_) {
    next_request_ = now + options_->PingInterval();
    // All that have more: the copy of the freshest may be too old to stand with. Which of the
    // others goes first they settle among themselves, as in any election.
    decision.ask = std::move(found.able);
  }
  return decision;
}

}  // namespace clusterkit
