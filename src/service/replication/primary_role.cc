#include "service/replication/primary_role.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "service/wall_time.h"

namespace clusterkit {
namespace {

using health::CommitWatch;

std::string PositionText(const Position& at) {
  return absl::StrCat("entry ", at.offset, " of term ", at.term.value);
}

std::vector<NodeId> OnlineReplicas(const ShardAssignment& assigned) {
  std::vector<NodeId> replicas;
  for (const ShardMembers::Replica& replica : assigned.replicas) {
    if (replica.primary == assigned.self.id && replica.health == Health::kOnline)
      replicas.push_back(replica.id);
  }
  return replicas;
}

absl::Status Explain(const CommitWatch::Trouble& trouble) {
  if (trouble.kind == CommitWatch::Trouble::Kind::kDiskHangs) {
    return absl::UnavailableError(
        "this node steps down, because a sync of its data does not end while a replica has synced "
        "the same entries: check this node's disk");
  }
  return absl::UnavailableError(
      "this node steps down, because its in-sync replicas are alive and do not reach it: check the "
      "network and the firewall before this node's port for copies");
}

}  // namespace

void PrimaryRole::OnElected(const Leadership::Election& election) {
  won_ = election.term;
  if (!election_) since_ = context_.Now();
  election_ = election;
  outvoted_ = false;
  watch_.OnElected(context_.Now());
  if (election.unclean) watch_.Forget();
}

void PrimaryRole::Advance(const ShardAssignment& assigned, bool paused) {
  if (assigned.data_missing && !successors_ &&
      context_.Now() - began_ >= 2 * context_.node().options().node_timeout) {
    context_.Say(absl::DataLossError(
        "the data here is gone, and no other copy has taken over: start a node that has one, or "
        "give the data up with clusterkit-ctl recover"));
  }
  if (!FitToLead(assigned) || assigned.data_missing || copy_.snapshot().clearing()) {
    return StopLeading();
  }
  if (!copy_.whole()) {
    // This node gets a lease only if no other node has the data, or if an operator has decided.
    if (context_.Now() >= assigned.serve_until()) return;
    // No in-sync set may name this copy while the node has to be restarted with the right backup.
    if (const absl::Status begins = Origin(assigned).status(); !begins.ok())
      return context_.Say(begins);
    copy_.Adopt();
  }
  if (copy_.partial() && election_ && DropsIncompleteData(assigned)) return;
  if (won_ && election_ && assigned.self.term == *won_ &&
      (!leader_ || leader_->sender().term() != *won_)) {
    const absl::StatusOr<ShardOrigin> origin = Origin(assigned);
    if (!origin.ok()) return context_.Say(origin.status());
    if (!copy_.Lead(*won_, election_->unclean, *origin)) return StopLeading();
    trust_.diverged = false;
    trust_.EndDispute();
    if (leader_) {
      leader_->sender().OnTerm(*won_);
    } else {
      leader_.emplace(context_, links_, replies_, copy_, trust_, *won_);
      for (const auto& [link, follow] : std::exchange(followers_, {})) {
        leader_->sender().OnFollow(link, follow, context_.Now());
      }
    }
  }
  if (!leader_) return;
  leader_->grants().Advance(assigned);
  if (leader_->AdvanceCommitIndex(assigned)) watch_.OnCommit();
  // During a handover no slot moves, because a move appends entries that the successor would lack.
  if (paused || copy_.loading().backup != 0) return;
  leader_->moves().Advance(assigned, leader_->commit_index(),
                           context_.Now() < assigned.serve_until(), context_.Now());
  if (leader_->grants().changed()) leader_->grants().Advance(assigned);
}

bool PrimaryRole::IsTainted(const ShardAssignment& assigned) const {
  return assigned.copies->agreed.tainted ||
         (election_ && (election_->unclean || election_->in_sync.tainted));
}

// Returns whether this copy has to drop incomplete data before it leads. A shard without an in-sync
// set elects any copy, even one in the middle of a snapshot. Such a shard has had no safe write, so
// it can begin anew. If the copy led instead, its log would claim slots that never arrived. Only an
// operator can make incomplete data count, and only if the backup cannot bring the rest.
bool PrimaryRole::DropsIncompleteData(const ShardAssignment& assigned) {
  const absl::StatusOr<ShardOrigin> origin = Origin(assigned);
  if (!origin.ok()) {
    context_.Say(origin.status());
    return true;
  }
  const bool keeps = IsTainted(assigned) || !copy_.bookmark_status().ok();
  if (keeps && origin->backup == 0) return false;
  // The election was that of another copy, if the snapshot has begun since.
  if (!election_->in_sync.Admits({assigned.self.id, copy_.number()})) return true;
  context_.Say(absl::AbortedError(
      "this copy was elected amid a snapshot, before its shard has had a safe write: the shard "
      "begins anew, from its backup if it has one"));
  copy_.Clear(assigned.self.shard, copy_.number(), context_.NewTimeSlice());
  return true;
}

absl::StatusOr<ShardOrigin> PrimaryRole::Origin(const ShardAssignment& assigned) const {
  if (copy_.log().end() != Position() && !copy_.partial()) return ShardOrigin();
  // A founding gives each shard so many slots at least. A split begins with none.
  constexpr int kFewestInitialSlots = kSlotCount / Service::Seeds::kMaxExpect;
  const int slots = assigned.slot_count;
  if (slots >= kFewestInitialSlots) {
    // An empty log wins a clean election only if the shard has never had a committed entry.
    if (assigned.backup) return ShardOrigin{*assigned.backup};
    if (IsTainted(assigned)) return ShardOrigin();
    CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t backup, InitialLoad::BackupOfBootstrap(context_));
    return ShardOrigin{backup};
  }
  if (slots == 0) return ShardOrigin();
  // Only the clock can tell which writes the former shards of these slots may have executed.
  const uint64_t now = MicrosOf(context_.WallTime());
  if (now == 0) return ShardOrigin{0, copy_.machine().requests().marks()};
  return ShardOrigin{0, {now, std::min(now + 2 * kMostLeadMicros, kLatestTime)}};
}

void PrimaryRole::StopLeading() {
  if (leader_) leader_->Stop();
  leader_.reset();
}

void PrimaryRole::End() {
  StopLeading();
  for (const auto& [link, follow] : followers_) links_.Close(link);
  if (successors_) context_.control().StepDown(std::nullopt);
}

void PrimaryRole::OnFollow(LinkId link, const FollowMessage& follow) {
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const ShardMembers::Replica& self = assigned->self;
  const ShardMembers::Replica* replica = assigned->Find(follow.node);
  const bool ours =
      replica != nullptr && replica->role == Role::kReplica && replica->shard == self.shard;
  if (self.role != Role::kPrimary || !ours) return links_.HangUp(link);  // The peer tries again.
  links_.Keep(link);
  watch_.OnHeard(follow.node, context_.Now());
  if (leader_) return leader_->sender().OnFollow(link, follow, context_.Now());
  check_.OnFollow(follow);
  std::erase_if(followers_, [&](const auto& former) {
    if (former.second.node != follow.node) return false;
    if (former.first != link) links_.Close(former.first);
    return true;
  });
  followers_[link] = follow;
}

void PrimaryRole::OnLinkDown(LinkId link) {
  followers_.erase(link);
  if (!leader_) return;
  leader_->sender().OnLinkDown(link);
  leader_->moves().departures.targets().OnLinkDown(link);
  leader_->moves().arrivals.OnLinkDown(link);
}

bool PrimaryRole::ChecksRestart() const {
  return election_ && !election_->unclean && copy_.log().MayHaveGoneBack(election_->in_sync.term);
}

void PrimaryRole::HeedReplicas() {
  const std::optional<SlotId> slot = leader_ ? leader_->sender().TakeOutvoted() : std::nullopt;
  if (!slot || !trust_.MayBeReplaced(context_.Now())) return;
  outvoted_ = true;
  trust_.differing = copy_.number();
  trust_.distrusted_at = context_.Now();
  trust_.agreement = absl::DataLossError(
      absl::StrCat("slot ", slot->value,
                   " differed from that of most replicas, so this node steps down and its ",
                   "copy is replaced; if that happens again, correct Apply() or Copy()"));
  context_.Say(trust_.agreement);
  copy_.comparison().Distrust();
}

bool PrimaryRole::FitToLead(const ShardAssignment& assigned) {
  HeedReplicas();
  // Replicas that run and are not elected have lost their data, so this copy is the last one. If
  // they still have it, they outvote this copy again.
  if (outvoted_ && successors_ && !successors_->empty() &&
      context_.Now() - stepped_down_ >= 2 * context_.node().options().node_timeout) {
    outvoted_ = false;
    trust_.distrusted_at = Instant::InfinitePast();
  }
  if (!copy_.health().ok() || outvoted_) return StepDown(OnlineReplicas(assigned));
  if (const auto& trouble = watch_.trouble()) {
    context_.Say(Explain(*trouble));
    return StepDown(trouble->successors);
  }
  using Kind = RestartCheck::Decision::Kind;
  RestartCheck::Decision decision{Kind::kLead};
  if (ChecksRestart()) {
    const Options& options = context_.node().options();
    const bool waited = context_.Now() - since_ >= options.ReportValidity();
    decision = check_.Judge({assigned, election_->in_sync, copy_.log().end(), waited,
                             trust_.yields > (successors_ ? 1 : 0)});
    if (decision.kind == Kind::kWait && waited) {
      context_.Say(absl::UnavailableError(
          "this node has restarted, and serves when another in-sync replica has shown that the "
          "data here is current: start the other nodes of its shard, or run clusterkit-ctl recover "
          "if they are gone for good"));
    }
  }
  if (decision.kind == Kind::kDamaged) {
    context_.Say(absl::DataLossError(absl::StrCat(
        "the data of this node went back in time, by damage or a restored snapshot: it ends at ",
        PositionText(copy_.log().end()), ", and a replica has committed entries beyond that. This ",
        "node steps down, and catches up from its successor")));
  } else if (decision.kind == Kind::kBehind) {
    context_.Say(absl::UnavailableError(absl::StrCat(
        "this node steps down, because it has restarted with data up to ",
        PositionText(copy_.log().end()), ", and a replica has ", PositionText(decision.furthest))));
  }
  if (decision.kind == Kind::kDamaged || decision.kind == Kind::kBehind) {
    trust_.yields += successors_ ? 0 : 1;
    return StepDown(decision.successors);
  }
  if (std::exchange(successors_, std::nullopt)) context_.control().StepDown(std::nullopt);
  return decision.kind != Kind::kWait;
}

bool PrimaryRole::StepDown(std::vector<NodeId> successors) {
  StopLeading();
  if (successors_ == successors) return false;
  if (!successors_) {
    stepped_down_ = context_.Now();
    won_.reset();
  }
  successors_ = std::move(successors);
  context_.control().StepDown(std::vector(*successors_));
  return false;
}

// A shard that has no in-sync set, or is being restored, serves no safe request yet, and a
// successor would have to repeat what this node has loaded and sent. So its replicas need only come
// further.
bool PrimaryRole::FillsReplicas(const ShardAssignment& assigned) const {
  if (!leader_ || !election_) return false;
  const bool has_set = !election_->in_sync.open() || !assigned.copies->agreed.open();
  return (!has_set || copy_.loading().backup != 0) &&
         leader_->sender().advanced() > context_.Now() - health::kLongestFillStep;
}

bool PrimaryRole::ReportWork(const ShardAssignment& assigned) {
  const Options& options = context_.node().options();
  health::ProgressWatch::Work work{.leads = leader_.has_value(),
                                   .throttled = copy_.machine().throttled(),
                                   .synced = copy_.disk().durable_offset()};
  work.checks_restart = !leader_ && !successors_ && ChecksRestart() &&
                        context_.Now() - since_ < options.ReportValidity();
  if (hung_at_ && *hung_at_ != work.synced) {
    hung_at_.reset();
    context_.process().disk_hung = Instant::InfinitePast();
  }
  work.disk_hung = context_.process().disk_hung;
  work.overloaded = context_.lags().overloaded();
  std::vector<Instant> heard = {context_.Now()};
  std::vector<CopySender::Progress> replicas;
  const bool fills = FillsReplicas(assigned);
  if (leader_) {
    replicas = leader_->sender().ProgressOfAll();
    work.too_few = assigned.copies->state == ShardCopies::State::kTooFew && !fills;
    work.split_stands = leader_->moves().departures.TakeStall(assigned, context_.Now());
    for (CopySender::Progress& replica : replicas) {
      if (leader_->in_grace()) replica.heard = context_.Now();
      heard.push_back(replica.heard);
      work.synced_elsewhere = std::max(work.synced_elsewhere, replica.confirmed);
    }
  }
  std::ranges::sort(heard, std::greater());
  auto needed = static_cast<size_t>(std::max(assigned.MinCopies(options), 1));
  if (fills) needed = std::min<size_t>(needed, 2);  // Replicas may get their snapshots in turn.
  if (needed <= heard.size()) work.reached = heard[needed - 1];
  for (const CopySender::Progress& replica : replicas) {
    if (replica.heard + health::StallLimit(options, work.overloaded) <= work.reached)
      work.silent.push_back(replica.node);
  }

  using Obstacle = health::ProgressWatch::Obstacle;
  const std::optional<Obstacle> obstacle = context_.control().ReportWork(work);
  if (obstacle == Obstacle::kDisk) {
    context_.process().disk_hung = context_.Now();
    hung_at_ = work.synced;
    context_.Say(absl::UnavailableError(
        "this node is about to lose the shard, because a sync of its data does not end while a "
        "replica has synced the same entries: check this node's disk"));
  } else if (obstacle == Obstacle::kReplicas && !OnlineReplicas(assigned).empty()) {
    context_.Say(absl::UnavailableError(
        "this node may lose the shard, because its replicas do not reach it: check the network and "
        "the firewall before this node's port for copies"));
  } else if (obstacle == Obstacle::kSplit) {
    context_.Say(absl::UnavailableError(
        "this node may lose the shard, because the new shard of its split does not answer: check "
        "the network to the node that leads the new shard, and the disks of that shard"));
  }
  return obstacle == Obstacle::kNone;
}

void PrimaryRole::WatchCommits() {
  // The controller usually replaces a stalled primary first. But a hung disk may hide that from
  // this node. And a controller waits for the primary to step down after a recovery.
  if (ReportWork(*context_.Assignment()) && !watch_.trouble()) return watch_.Rest(context_.Now());
  if (!election_ || (!leader_ && !ChecksRestart() && !watch_.trouble())) return;
  if (successors_ && !watch_.trouble()) return;
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const Options& options = context_.node().options();
  const Instant now = context_.Now();
  const CopySet& agreed = assigned->copies->agreed;
  const CopySet& in_sync = agreed.open() ? election_->in_sync : agreed;
  // Before a restarted primary may lead, a majority of the in-sync set must vouch for its data.
  const int supporters = leader_ ? 0 : static_cast<int>(in_sync.members.size() / 2);
  CommitWatch::Situation situation{options.node_timeout,
                                   {},
                                   std::max(assigned->MinCopies(options) - 1, supporters),
                                   copy_.disk().durable_offset(),
                                   copy_.machine().throttled(),
                                   now < assigned->safe_until(),
                                   now};
  const std::vector<CopySender::Progress> fed =
      leader_ ? leader_->sender().ProgressOfAll() : std::vector<CopySender::Progress>();
  std::optional<std::vector<ShardControl::Contact>> bus;
  for (const ShardMembers::Replica& member : assigned->replicas) {
    if (member.primary != assigned->self.id) continue;
    if (!leader_ && !in_sync.AdmitsCopyAt(member.id)) continue;  // It cannot vouch.
    CommitWatch::Replica replica{member.id, in_sync.AdmitsCopyAt(member.id) && !member.no_failover,
                                 member.health};
    if (!leader_ && check_.Heard(member.id)) watch_.OnHeard(member.id, now);
    for (const CopySender::Progress& progress : fed) {
      if (progress.node != member.id) continue;
      watch_.OnHeard(member.id, progress.heard);
      replica.confirmed = progress.confirmed;
    }
    const bool matters = replica.may_succeed && member.health != Health::kFail;
    if (matters && watch_.Misses(member.id, options.node_timeout, now)) {
      if (!bus) bus = context_.control().AskBus();
      for (const ShardControl::Contact& contact : *bus) {
        if (contact.node != member.id) continue;
        if (contact.pong_age) replica.answered = now - *contact.pong_age;
        replica.failure_reports = contact.failure_reports;
      }
    }
    situation.replicas.push_back(replica);
  }
  watch_.Judge(situation);
}

// --- RestartCheck --------------------------------------------------------------------------------

void RestartCheck::OnFollow(const FollowMessage& follow) {
  Told told{std::nullopt, follow.committed, follow.copy};
  if (!follow.ends.empty() && follow.ends.front() != Position()) told.end = follow.ends.front();
  told_[follow.node] = told;
}

RestartCheck::Decision RestartCheck::Judge(const Situation& situation) const {
  using Kind = Decision::Kind;
  const ShardMembers::Replica& self = situation.members.self;
  Decision yield{Kind::kBehind};
  size_t members = 1, supporters = 1;
  bool awaited = false;        // A node that may be alive has not told yet.
  bool member_silent = false;  // An in-sync replica has not told, whether it is alive or not.
  bool further = false, member_further = false;
  for (const ShardMembers::Replica& node : situation.members.replicas) {
    if (node.id == self.id || node.shard != self.shard) continue;
    const bool member = situation.in_sync.AdmitsCopyAt(node.id);
    const bool online = node.health == Health::kOnline;
    members += member ? 1 : 0;
    const auto found = told_.find(node.id);
    if (found == told_.end()) {
      awaited = awaited || node.health != Health::kFail;
      member_silent = member_silent || member;
      continue;
    }
    const Told& told = found->second;
    if (told.committed > situation.own) yield.kind = Kind::kDamaged;
    yield.furthest = std::max({yield.furthest, told.committed, told.end.value_or(Position())});
    if (told.end && *told.end > situation.own) {
      further = true;
      // After a snapshot the node has another copy than the one that the voters would elect.
      const bool known = situation.in_sync.Admits({node.id, told.copy});
      member_further = member_further || (known && online && !node.no_failover);
      if (online) yield.successors.push_back(node.id);
    } else if (told.end && member) {
      ++supporters;
    }
  }
  if (yield.kind == Kind::kDamaged) return yield;
  const bool proven = 2 * supporters > members;
  if (!situation.waited) {
    // The set itself may be an old one, if a state file went back too. So all nodes are heard.
    if (awaited) return {Kind::kWait};
    if (further && !(proven && situation.yielded)) return yield;
    return {proven || !member_silent ? Kind::kLead : Kind::kWait};
  }
  if (proven) return {Kind::kLead};
  if (member_further) return yield;
  return {member_silent || further ? Kind::kWait : Kind::kLead};
}

}  // namespace clusterkit
