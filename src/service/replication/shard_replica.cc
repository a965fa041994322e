#include "service/replication/shard_replica.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "service/wall_time.h"

namespace clusterkit {

absl::Status ShardReplica::CheckData(const ClusterView& view) const {
  if (absl::IsFailedPrecondition(copy_.bookmark_status())) return copy_.bookmark_status();
  // Replicas may have lost their state files, too, so this may be the only data there is.
  if (copy_.whole() && !copy_.IsOf(view.self().shard) && view.node_count() == 1) {
    return absl::FailedPreconditionError(
        "the state machine has data of a cluster that this node does not know: bring back the "
        "node's state file, or delete the data and have it copied from the others");
  }
  return absl::OkStatus();
}

void ShardReplica::Start() {
  const NodeView self = context_.View()->self();
  if (!copy_.bookmark_status().ok()) {
    copy_.Ascribe(self.shard);
    context_.Say(absl::DataLossError(
        "the bookmark of this node's data is malformed, so nobody knows which records the data "
        "has: it counts as lost, and stays until a snapshot of another copy replaces it"));
  }
  if (!copy_.IsOf(self.shard)) copy_.Clear(self.shard, context_.Draw(), context_.NewTurn());
  // If another replica has the data, that replica must take over.
  trust_.lost = self.slot_count > 0 && !copy_.whole();
  if (trust_.lost) context_.control().ReportDataPresent(false);
  Report();
}

void ShardReplica::OnEvent(const Event& event) {
  if (const auto* pause = std::get_if<WritePauseChanged>(&event)) {
    pause_ = pause->number;
    return;
  }
  const auto* role = std::get_if<RoleChanged>(&event);
  const auto* ended = std::get_if<ElectionEnded>(&event);
  // A win without votes is an operator's takeover, and another takeover may exist elsewhere.
  const bool elected =
      ended != nullptr && ended->how == ElectionEnded::How::kWon && ended->needed > 0;
  const bool own_role =
      role != nullptr && context_.started() && role->id == context_.View()->self().id;
  if (elected && !context_.started()) events_.clear();
  if (elected || own_role) events_.push_back(event);
  if (own_role) awaited_ = false;
  if (const auto* failover = std::get_if<FailoverProgress>(&event)) {
    awaited_ = failover->step != FailoverProgress::Step::kTimedOut;
  }
}

void ShardReplica::Apply(const Event& event) {
  if (const auto* election = std::get_if<ElectionEnded>(&event)) {
    if (primary() == nullptr) TakeRole(Role::kPrimary);
    primary()->OnElected(*election);
  } else if (follower() != nullptr) {
    follower()->OnNewPrimary();
  } else if (std::get<RoleChanged>(event).to == Role::kReplica) {
    EndRole();
  }
}

void ShardReplica::EndRole() {
  if (primary() != nullptr) primary()->End();
  if (follower() != nullptr) follower()->HangUp();
  role_.emplace<std::monostate>();
}

void ShardReplica::TakeRole(Role role) {
  EndRole();
  if (role == Role::kPrimary) {
    role_.emplace<PrimaryRole>(context_, links_, replies_, copy_, trust_);
  } else {
    role_.emplace<FollowerRole>(context_, links_, copy_, trust_);
  }
}

void ShardReplica::NoteSlowCall() {
  const std::optional<MachineCalls::Slow> slow = copy_.machine().TakeSlow();
  if (!slow) return;
  if (slow->took >= ServiceContext::LongestCall(context_.node().options())) {
    trust_.overlong = *slow;
    // No client gives a wake-up up.
    const bool of_client = slow->request != MachineCalls::HashOf({});
    trust_.overlong_until = context_.Now() + absl::Minutes(of_client ? 1 : 60);
  }
  context_.Say(absl::DeadlineExceededError(absl::StrCat(
      "a call of the state machine for slot ", slow->slot.value, " has held this node for ",
      absl::FormatDuration(absl::Trunc(slow->took, absl::Milliseconds(100))),
      ", and all its shards have waited: make such calls shorter")));
}

void ShardReplica::Tick() {
  copy_.CheckInvariants();
  NoteSlowCall();
  const size_t copies = context_.process().copies;
  copy_.SetLimits(context_.options().max_log_bytes / copies,
                  context_.options().max_remembered_bytes / copies);
  // A node whose data is of no use falls silent, and is replaced.
  if (copy_.health().ok()) context_.control().ReportHostAlive();
  const absl::Time time = std::max(context_.WallTime(), TimeOf(copy_.requests().marks().time));
  copy_.ExpireRequests(MicrosOf(time - context_.options().remember_writes));
  if (leader() != nullptr) {
    if (!paused()) leader()->WatchRounds(*context_.View());
    leader()->Tick(*context_.View());
    leader()->feed().Tick(context_.Now(), MicrosOf(context_.OwnWallTime()));
  } else {
    (void)copy_.GoOnComparing();
  }
  if (follower() != nullptr) follower()->Tick();
  if (primary() != nullptr) primary()->WatchCommits();
}

std::shared_ptr<const ClusterView> ShardReplica::Advance() {
  while (!events_.empty()) {
    for (const Event& event : std::exchange(events_, {})) Apply(event);
  }
  std::shared_ptr<const ClusterView> shared = context_.View();
  const ClusterView& view = *shared;
  if (!copy_.IsOf(view.self().shard)) {
    // The position that this follower has reported to its leader is no longer valid.
    if (follower() != nullptr) follower()->Abandon();
    EndRole();
    copy_.Clear(view.self().shard, context_.Draw(), context_.NewTurn());
    trust_.diverged = false;
    return Advance();  // The node may have answered with another view.
  }
  if (!copy_.health().ok()) {
    context_.Say(
        absl::Status(copy_.health().code(),
                     absl::StrCat("the state machine has failed with an error, and this node gives "
                                  "up its part until the cause is mended and the node restarted: ",
                                  copy_.health().message())));
  }
  if (view.self().role == Role::kPrimary) {
    if (primary() == nullptr) TakeRole(Role::kPrimary);
    primary()->Advance(view, paused());
  } else {
    if (follower() == nullptr) TakeRole(Role::kReplica);
    follower()->Advance(view);
  }
  return shared;
}

void ShardReplica::Work() {
  if (!HasWork()) return;
  const Turn turn = context_.NewTurn();
  copy_.GoOnClearing(turn);
  if (follower() != nullptr) follower()->Work(turn);
  if (leader() == nullptr) return;
  leader()->feed().Feed(turn);
  if (!paused() && leader()->HasWork()) leader()->Work(*context_.View(), turn);
}

bool ShardReplica::HasWork() const {
  const auto* follower = std::get_if<FollowerRole>(&role_);
  return (copy_.clearing() && copy_.health().ok()) ||
         (follower != nullptr && follower->HasWork()) ||
         (leader() != nullptr &&
          (leader()->feed().HasWork() || (!paused() && leader()->HasWork())));
}

// --- Other nodes ---------------------------------------------------------------------------------

void ShardReplica::OnLinkUp(LinkId link) {
  if (leader() != nullptr) leader()->moves().departures.OnLinkUp(link);
  if (follower() != nullptr && follower()->Owns(link)) follower()->OnLinkUp();
}

void ShardReplica::OnLinkDown(LinkId link) {
  if (primary() != nullptr) primary()->OnLinkDown(link);
  if (follower() == nullptr || !follower()->Owns(link)) return;
  follower()->OnLinkDown();
  Report();  // Elections wait for this report.
}

bool ShardReplica::Take(LinkId link, CopyMessage& message, size_t bytes) {
  if (follower() != nullptr && follower()->Owns(link)) {
    follower()->OnMessage(std::move(message), bytes);
    return true;
  }
  if (const auto* follow = std::get_if<FollowMessage>(&message);
      follow != nullptr && primary() != nullptr) {
    primary()->OnFollow(link, *follow);
    return true;
  }
  // The target of a move confirms, too.
  if (const auto* confirm = std::get_if<ConfirmMessage>(&message);
      confirm != nullptr && leader() != nullptr) {
    leader()->OnConfirm(link, *confirm);
  }
  return false;
}

// --- Reports -------------------------------------------------------------------------------------

Progress ShardReplica::OwnProgress() const {
  const Position end = copy_.log().end();
  return {end.term, end.offset, copy_.whole() && copy_.health().ok()};
}

ReplicationStatus ShardReplica::Replication(const ClusterView& view) const {
  ReplicationStatus status;
  status.progress = OwnProgress();
  status.copy = copy_.number();
  status.data_unverified = leader() == nullptr && copy_.MayHaveGoneBack(view.self().term);
  if (view.self().role == Role::kReplica) {
    if (const auto* follower = std::get_if<FollowerRole>(&role_)) follower->Describe(status);
    return status;
  }
  status.obeys_pause = pause_;
  status.obeys_copies = view.copies().number;
  if (leader() == nullptr) return status;
  status.confirmed = leader()->feed().Confirmed();
  status.safe_write_waits = replies_.awaited();
  // A replica that holds up a read, a slot move or a restore is dropped from the in-sync set, too.
  if (!status.safe_write_waits || *status.safe_write_waits <= leader()->commit_index()) {
    // Reads go on during a handover, which must not wait for their rounds.
    if (!replies_.HasWrites()) status.safe_write_waits.reset();
    if (leader()->awaited()) status.safe_write_waits = leader()->awaited();
  }
  if (leader()->patient() && !paused()) status.safe_write_waits.reset();
  return status;
}

bool ShardReplica::HasNews(const ClusterView& view) const {
  const ReplicationStatus status = Replication(view);
  const ReplicationStatus& told = reported_;
  if (status.copy != told.copy || status.linked_to != told.linked_to ||
      status.progress.synced != told.progress.synced || status.obeys_pause != told.obeys_pause ||
      status.obeys_copies != told.obeys_copies || status.data_unverified != told.data_unverified) {
    return true;
  }
  if (awaited_ && status.progress != told.progress) return true;
  if (paused() && status != told) return true;
  const ShardCopies& copies = view.copies();
  const bool settled = copies.state == ShardCopies::State::kReady &&
                       copies.agreed.members == copies.must_have &&
                       copies.must_have.size() == status.confirmed.size() + 1;
  return !settled && status.confirmed != told.confirmed;
}

void ShardReplica::Report() {
  reported_ = Replication(*context_.View());
  context_.control().ReportReplication(reported_);
}

bool ShardReplica::IsReady() const {
  if (trust_.diverged || !copy_.health().ok() || copy_.loading().backup != 0) return false;

  const std::shared_ptr<const ClusterView> view = context_.View();
  if (view->state() != ClusterState::kOk || view->data_missing()) return false;
  const NodeView* owner = view->PrimaryOf(view->self().shard);
  if (owner == nullptr) return true;  // The shard has no slots, and so no data.
  return copy_.whole() &&
         (owner->id != view->self().id || (primary() != nullptr && !primary()->ChecksRestart()));
}

void ShardReplica::Describe(Service::Status& status) const {
  status.health = copy_.health();
  status.agreement = trust_.agreement;
  status.leads = leader() != nullptr && context_.Now() < context_.View()->safe_until();
  status.restoring = copy_.loading().backup != 0;
  status.progress = OwnProgress();
  status.safe = leader() != nullptr ? leader()->commit_index() : copy_.applied().offset;
  if (leader() == nullptr) return;
  status.bytes_copied = leader()->moves().departures.bytes_copied();
  for (const CopyFeed::Progress& replica : leader()->feed().ProgressOfAll()) {
    status.replicas.push_back({replica.node, replica.confirmed, static_cast<int>(replica.slots)});
  }
}

}  // namespace clusterkit
