#include "service/replication/shard_replica.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "service/hosted/joint_batches.h"
#include "service/wall_time.h"

namespace clusterkit {

ShardReplica::ShardReplica(ServiceContext& context, StateMachine* machine, JointBatches& joint,
                           Pings& pings)
    : context_(context),
      joint_(joint),
      links_(context, *this, &pings),
      copy_(machine, context.Draw(), context.options().max_log_bytes,
            context.options().max_remembered_bytes),
      turn_(joint.pass()) {
  copy_.machine().calls().Watch(context.ports().calls, [&context] { context.NoteHeld(); });
  copy_.disk().ShareRoom(context.process().disk);
}

absl::Status ShardReplica::Start(Node* node, ShardControl* control) {
  if (absl::IsFailedPrecondition(copy_.bookmark_status())) return copy_.bookmark_status();
  CLUSTERKIT_RETURN_IF_ERROR(context_.ports().transport->Listen({}, &links_));
  context_.Start(node, control);
  copy_.machine().calls().NoteIn(context_.process().harmful);
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const ShardMembers::Replica& self = assigned->self;
  if (!copy_.bookmark_status().ok()) {
    copy_.Ascribe(self.shard);
    context_.Say(absl::DataLossError(
        "the bookmark of this node's data is malformed, so nobody knows which writes the data "
        "has: it counts as lost, and stays until a snapshot of another copy replaces it"));
  }
  if (!copy_.IsOf(self.shard)) copy_.Clear(self.shard, context_.Draw(), context_.NewTurn());
  Report();
  return absl::OkStatus();
}

// Returns false if there was no news. The calls may bring another assignment.
bool ShardReplica::FollowLeadership() {
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const Leadership& leadership = assigned->leadership;
  if (std::exchange(followings_, leadership.followings) != leadership.followings) {
    follower() != nullptr ? follower()->OnNewPrimary() : EndRole();
    return true;
  }
  if (!leadership.election ||
      std::exchange(elections_, leadership.elections) == leadership.elections)
    return false;
  if (primary() == nullptr) TakeRole(Role::kPrimary);
  primary()->OnElected(*leadership.election);
  return true;
}

void ShardReplica::EndRole() {
  if (primary() != nullptr) primary()->End();
  if (follower() != nullptr) follower()->HangUp();
  FailReads("another node has taken over");
  role_.emplace<std::monostate>();
}

void ShardReplica::FailReads(const char* why) {
  if (leader() != nullptr) leader()->waiters().RefuseAllBut({}, why);
  reads_.Reset();
}

void ShardReplica::TakeRole(Role role) {
  FollowerRole::EarlyFollowers early;
  if (follower() != nullptr) early = follower()->TakeEarlyFollowers();
  EndRole();
  if (role == Role::kPrimary) {
    role_.emplace<PrimaryRole>(context_, links_, replies_, copy_, trust_);
    for (const auto& [link, one] : early) primary()->OnFollow(link, one.follow);
  } else {
    role_.emplace<FollowerRole>(context_, links_, reads_, copy_, trust_);
  }
}

void ShardReplica::NoteSlowCall() {
  const std::optional<MachineCalls::Slow> slow = copy_.machine().calls().TakeSlow();
  if (!slow) return;
  if (slow->took >= ServiceContext::LongestCall(context_.node().options()))
    context_.process().harmful.OnOverlong(slow->name, slow->took, context_.Now());
  context_.Say(absl::DeadlineExceededError(absl::StrCat(
      "a call of the state machine for slot ", slow->name.slot().value, " has held this node for ",
      absl::FormatDuration(absl::Trunc(slow->took, absl::Milliseconds(100))),
      ", and all its shards have waited: make such calls shorter")));
}

void ShardReplica::TickRole(bool compares) {
  copy_.CheckInvariants();
  NoteSlowCall();
  const size_t copies = context_.process().copies;
  copy_.log().SetLimit(context_.options().max_log_bytes / copies);
  copy_.machine().LimitRequests(context_.options().max_remembered_bytes / copies);
  copy_.disk().ShareBacklog(copies);
  const absl::Time time =
      std::max(context_.WallTime(), TimeOf(copy_.machine().requests().marks().time));
  copy_.machine().ExpireRequests(MicrosOf(time - context_.options().remember_writes));
  if (leader() != nullptr) {
    // A handover waits for the answers to writes, and those may be queued behind a read's round.
    if (!paused() || replies_.HasWrites()) leader()->WatchRounds(*context_.Assignment());
    leader()->Tick(*context_.Assignment());
    // Beyond so many copies the shards take turns, so that comparing costs a process no more.
    constexpr size_t kComparedAtOnce = 16;
    const size_t every = (copies + kComparedAtOnce - 1) / kComparedAtOnce;
    compares = (compares || copy_.comparison().under_way()) &&
               (++ticks_as_leader_ + copy_.number() / 2) % every == 0;
    leader()->sender().Tick(context_.Now(), MicrosOf(context_.OwnWallTime()), compares);
  } else {
    (void)copy_.comparison().GoOn();
  }
  if (follower() != nullptr) follower()->Tick();
  if (primary() != nullptr) primary()->WatchCommits();
}

std::shared_ptr<const ShardAssignment> ShardReplica::AdvanceRole() {
  while (FollowLeadership()) {
  }
  std::shared_ptr<const ShardAssignment> shared = context_.Assignment();
  const ShardAssignment& assigned = *shared;
  if (!copy_.IsOf(assigned.self.shard)) {
    // The position that this follower has reported to its leader is no longer valid.
    if (follower() != nullptr) follower()->Abandon();
    EndRole();
    copy_.Clear(assigned.self.shard, context_.Draw(), context_.NewTurn());
    trust_.diverged = false;
    return AdvanceRole();  // The control may have answered with another assignment.
  }
  if (!copy_.health().ok()) {
    context_.Say(
        absl::Status(copy_.health().code(),
                     absl::StrCat("the state machine has failed with an error, and this node gives "
                                  "up its part until the cause is removed and the node restarted: ",
                                  copy_.health().message())));
  }
  if (assigned.self.role == Role::kPrimary) {
    if (primary() == nullptr) TakeRole(Role::kPrimary);
    primary()->Advance(assigned, paused());
  } else {
    if (follower() == nullptr) TakeRole(Role::kReplica);
    follower()->Advance(assigned);
  }
  return shared;
}

void ShardReplica::Work() {
  const Turn turn = context_.NewTurn();
  copy_.GoOnClearing(turn);
  if (follower() != nullptr) follower()->Work(turn);
  if (leader() == nullptr) return;
  leader()->ReviewWaiters(*context_.Assignment());
  leader()->sender().Feed(turn);
  if (!paused() && leader()->HasWork()) leader()->Work(*context_.Assignment(), turn);
}

bool ShardReplica::HasWork() const {
  const auto* follower = std::get_if<FollowerRole>(&role_);
  return (copy_.snapshot().clearing() && copy_.health().ok()) ||
         (follower != nullptr && follower->HasWork()) ||
         (leader() != nullptr && (leader()->sender().HasWork() || leader()->waiters().has_stale() ||
                                  (!paused() && leader()->HasWork())));
}

bool ShardReplica::IsIdle(const ShardAssignment& assigned) {
  if (!copy_.whole() || !copy_.health().ok() || copy_.comparison().under_way() ||
      copy_.machine().calls().slow() || copy_.loading().backup != 0)
    return false;
  if (leader() == nullptr) return follower() != nullptr && follower()->IsIdle();
  const ShardCopies& copies = *assigned.copies;
  return copies.state == ShardCopies::State::kReady && copies.agreed.members == copies.must_have &&
         assigned.leadership.pause == 0 && leader()->IsIdle();
}

// --- Other nodes ---------------------------------------------------------------------------------

void ShardReplica::OnLinkUp(LinkId link) {
  if (leader() != nullptr) leader()->moves().departures.targets().OnLinkUp(link);
  if (follower() != nullptr && follower()->Owns(link)) follower()->OnLinkUp();
}

void ShardReplica::OnLinkDown(LinkId link) {
  if (primary() != nullptr) primary()->OnLinkDown(link);
  if (follower() != nullptr) follower()->ForgetEarlyFollower(link);
  if (follower() == nullptr || !follower()->Owns(link)) return;
  follower()->OnLinkDown();
  Report();  // Elections wait for this report.
}

bool ShardReplica::GiveToRole(LinkId link, CopyMessage& message, size_t bytes) {
  if (follower() != nullptr && follower()->Owns(link)) {
    follower()->OnMessage(std::move(message), bytes);
    return true;
  }
  if (const auto* follow = std::get_if<FollowMessage>(&message)) {
    if (primary() == nullptr)
      return follower() != nullptr && follower()->KeepEarlyFollower(link, *follow);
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

}  // namespace clusterkit
