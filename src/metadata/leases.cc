#include "metadata/leases.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "clusterkit/failure_detector.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"

namespace clusterkit::metadata {

Leases::Leases(const Parts& parts, MetadataStore& metadata, const Saved& saved, bool loaded)
    : Part(parts),
      detector_(parts.detector),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      metadata_(metadata),
      promises_(metadata.raft_driver().state(), saved.promises,
                now_ + SurelyOver(std::max(saved.lease, options_.ServeLease())),
                now_ + SurelyOver(ExclusivePart(std::max(saved.lease, options_.ServeLease())))),
      hosted_(parts, metadata),
      listens_until_(loaded ? now_ + 2 * options_.RankUnit() : now_),
      longest_(options_.ServeLease()),
      scope_(LeaseScope{{table_.self_id(), kInitialStorageId}, self().shard}) {}

std::optional<LeaseScope> Leases::LeaseScopeNow() const {
  const ShardDescriptor* shard = metadata_.admitted() ? metadata_.own_shard() : nullptr;
  if (shard == nullptr || shard->primary != table_.self_id()) return std::nullopt;
  return LeaseScope{metadata_.id(), shard->id, shard->fenced_at, shard->seized_at};
}

void Leases::OnApplied() {
  const std::optional<LeaseScope> scope = LeaseScopeNow();
  const bool other_voters =
      std::exchange(voters_at_, metadata_.content().voters_at) != metadata_.content().voters_at;
  const bool other_leads = hosted_.OnApplied();
  applied_ = metadata_.applied().stamp;
  own_answer_due_ = true;
  // A promise from before that version would keep a successor waiting.
  uint64_t unvouched = scope ? metadata_.own_shard()->unvouched_at : 0;
  for (const Lead& lead : hosted_.leads())
    unvouched = std::max(unvouched, metadata_.content().Find(lead.shard)->unvouched_at);
  if (std::exchange(unvouched_at_, unvouched) < unvouched && options_.confirms_reads)
    heartbeats_.AnnounceToVoters();
  if ((other_leads || other_voters) && !hosted_.leads().empty()) heartbeats_.AnnounceToVoters();
  if (std::exchange(scope_, scope) != scope) {
    serving_.Revoke();
    backing_.RaiseFloor(metadata_.applied().stamp);
  } else if (!other_voters) {
    return;
  }
  if (scope) heartbeats_.AnnounceToVoters();
}

bool Leases::MayBack() const {
  // Only the other voters can tell this one that its state file went back in time.
  const auto heard = [this](const MemberId& voter) {
    return voter.node == table_.self_id() || metadata_.ReportOf(voter.node) != nullptr;
  };
  if (now_ < listens_until_ && !std::ranges::all_of(metadata_.applied().voters, heard))
    return false;
  const RaftDriver& raft_driver = metadata_.raft_driver();
  return raft_driver.durable() && metadata_.MayUseLeases() &&
         raft_driver.raft().durable().accepted->HasVoter(metadata_.id());
}

Grade Leases::PromiseTo(const Report& primary, const ShardId& hosted) {
  const RaftDriver& raft_driver = metadata_.raft_driver();
  longest_ = std::max(longest_, options_.ServeLease());
  return promises_.Back(primary, *raft_driver.raft().durable().accepted,
                        *raft_driver.state().accepted, now_ + SurelyOver(options_.ServeLease()),
                        now_, now_ + SurelyOver(ExclusivePart(options_.ServeLease())), hosted);
}

void Leases::Back(const Report& peer, ControlMessage& answer) {
  if (!MayBack()) return;
  DropPromises();
  answer.read_mode = peer.read_mode;
  BackOwnShard(peer, answer);
  BackHosted(peer, answer);
}

void Leases::BackOwnShard(const Report& peer, ControlMessage& answer) {
  const Grade grade = PromiseTo(peer);
  if (grade == Grade::kNone) return;
  (grade == Grade::kSafe ? answer.backs_safe : answer.backs) =
      metadata_.raft_driver().raft().durable().accepted->stamp;
}

void Leases::BackHosted(const Report& peer, ControlMessage& answer) {
  if (peer.leads.empty()) return;
  answer.backed_by = metadata_.raft_driver().raft().durable().accepted->stamp;
  for (const Lead& lead : peer.leads) {
    const Grade grade = PromiseTo(peer, lead.shard);
    if (grade == Grade::kNone) continue;
    (grade == Grade::kSafe ? answer.backed_safe : answer.backed).push_back(lead.shard);
  }
}

void Leases::OnAnswer(const ControlMessage& message, Instant sent) {
  if (!message.report) return;
  Take(message.report->id, message, sent, std::min(message.report->lease, options_.ServeLease()));
}

void Leases::Take(const MemberId& voter, const ControlMessage& answer, Instant sent,
                  absl::Duration lease) {
  const Instant until = sent + lease;
  // A voter that went by an earlier mode may yet hear that this node confirms its reads.
  const bool reads = answer.read_mode == read_mode_ && read_mode_ % 2 == 0;
  const Grade full = reads ? Grade::kReads : Grade::kServe;
  if (answer.backs) backing_.OnAnswer(voter, *answer.backs, until, full);
  if (answer.backs_safe) backing_.OnAnswer(voter, *answer.backs_safe, until, Grade::kSafe);
  hosted_.OnAnswer(voter, answer.backed_by, answer.backed, sent + ExclusivePart(lease), full);
  hosted_.OnAnswer(voter, answer.backed_by, answer.backed, until, Grade::kSafe);
  hosted_.OnAnswer(voter, answer.backed_by, answer.backed_safe, until, Grade::kSafe);
}

// Reads by lease end here before any voter hears that they have.
void Leases::FollowReadMode() {
  if (options_.confirms_reads == (read_mode_ % 2 == 1)) return;
  ++read_mode_;
  backing_.EndReads();
  serving_.lease()->EndReads();
  hosted_.EndReads();
  own_answer_due_ = true;
  if (scope_ || !hosted_.leads().empty()) heartbeats_.AnnounceToVoters();
}

// A transparent proxy that ends closes the links at both sides, so these voters may live and take
// this node for dead. Safe requests rest on the in-sync set, and can go on.
void Leases::HeedClosedLinks() {
  const auto has_closed = [this](const MemberId& voter) { return detector_.HasClosed(voter.node); };
  if (!metadata_.applied().voters.IsQuorum(has_closed)) return;
  backing_.EndExclusion();
  serving_.lease()->EndExclusion();
  if (options_.group) serving_.grant_lease()->EndExclusion();
  hosted_.EndExclusion();
}

// Whether no lease rests on the promise any more.
bool Leases::IsVoid(const Promise& promise) const {
  const MemberId& holder = promise.to;
  const auto floor_of = [&](const std::vector<Lead>& leads, Stamp applied) {
    const auto lead = std::ranges::lower_bound(leads, promise.shard, {}, &Lead::shard);
    return lead != leads.end() && lead->shard == promise.shard ? lead->floor : applied;
  };
  if (holder.node == table_.self_id()) {
    const Stamp floor = promise.hosted ? floor_of(hosted_.leads(), applied_) : backing_.floor();
    return holder == metadata_.id() && floor > promise.stamp;
  }
  if (detector_.ProcessGone(holder.node)) return true;
  const Report* said = metadata_.ReportOf(holder.node);
  return said != nullptr && said->id == holder &&
         (promise.hosted ? floor_of(said->leads, said->applied) : said->floor) > promise.stamp;
}

void Leases::DropPromises() {
  const auto is_void = [this](const Promise& promise) { return IsVoid(promise); };
  if (!promises_.Drop(*metadata_.raft_driver().state().accepted, now_, is_void)) return;
  outbox_.SaveLater();
  ++releases_;
  own_answer_due_ = true;
  const Promises::Waiters released = promises_.TakeReleased();
  if (metadata_.content().sparse) {
    for (const NodeId& primary : released) metadata_.raft_driver().Tell(primary);
    return;
  }
  for (const NodeView* owner : View().slot_owners()) metadata_.raft_driver().Tell(owner->id);
  for (const ShardDescriptor& descriptor : metadata_.content().shards) {
    if (descriptor.hosted) metadata_.raft_driver().Tell(descriptor.primary);
  }
}

// With a fence on its disk, a voter never again backs a lease from before that fence.
void Leases::ExpireFences() {
  const std::vector<Fence>& fences = metadata_.content().fences;
  if (fences.empty()) return expired_fences_.clear();
  if (now_ < next_fence_check_ || !MayBack() ||
      metadata_.raft_driver().raft().durable().accepted->stamp < metadata_.applied().stamp)
    return;
  next_fence_check_ = now_ + absl::Milliseconds(fences.size() / 16);
  absl::btree_map<uint64_t, bool> upheld;
  for (const Fence& fence : fences) {
    upheld[fence.at] |=
        promises_.Upholds(fence, now_, [this](const Promise& promise) { return IsVoid(promise); });
  }
  expired_fences_.clear();
  for (const auto& [at, holds] : upheld) {
    if (!holds) expired_fences_.push_back(at);
  }
}

void Leases::Advance() {
  FollowReadMode();
  HeedClosedLinks();
  DropPromises();
  ExpireFences();
  const bool leads = scope_ && metadata_.MayUseLeases();
  const bool hosts = std::exchange(own_answer_due_, false) && !hosted_.leads().empty();
  if ((leads || hosts) && MayBack()) {
    Report own;
    own.id = metadata_.id();
    Describe(own);
    ControlMessage answer;
    answer.read_mode = read_mode_;
    if (leads) BackOwnShard(own, answer);
    if (hosts) BackHosted(own, answer);
    Take(own.id, answer, now_, options_.ServeLease());
  }
  ends_ = leads ? backing_.Ends(metadata_.applied().voters) : ServeLease::Ends();
  hosted_.Advance();
  if (covered_ == voters_at_ || !hosted_.RestOnPresentVoters()) return;
  if (IsWithin(options_.group ? *serving_.grant_lease() : *serving_.lease(), ends_, now_))
    covered_ = voters_at_;
}

bool Leases::HostedNeedAnswers() const {
  return !hosted_.leads().empty() && (hosted_.NeedAnswers() || covered_ != voters_at_);
}

bool Leases::NeedsAnswers() const {
  const Instant end = options_.confirms_reads ? ends_.serve : ends_.reads;
  return scope_ && (end <= now_ || covered_ != voters_at_);
}

void Leases::Describe(Report& report) const {
  report.told = metadata_.applied().stamp.number;
  report.floor = backing_.floor();
  report.leads = hosted_.leads();
  report.applied = applied_;
  report.covered = covered_;
  report.releases = releases_;
  report.read_mode = read_mode_;
  report.lease = options_.ServeLease();
  report.short_leases = true;
  report.expired_fences = expired_fences_;
}

void Leases::Save(Saved& saved) const {
  saved.lease = std::max(longest_, options_.ServeLease());
  saved.promises = promises_.ToSave(*metadata_.raft_driver().state().accepted, now_);
}

}  // namespace clusterkit::metadata
