#include "group/member_access.h"

#include <functional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "clusterkit/group_worker.h"
#include "group/member_state.h"
#include "group/messenger.h"

namespace clusterkit {

absl::Status MemberAccess::UseWorker(Ownership& ownership) {
  GroupWorker* const worker = ownership.worker;
  if (worker == nullptr) return absl::OkStatus();
  GrantHandlers& grants = ownership.grants;
  if (grants.gained || grants.revoked || grants.lost || ownership.on_config ||
      ownership.on_members) {
    return absl::InvalidArgumentError(
        "a worker and a handler are both set: override the worker's function instead");
  }
  grants.gained = std::bind_front(&GroupWorker::OnGained, worker);
  grants.revoked = std::bind_front(&GroupWorker::OnRevoked, worker);
  grants.lost = std::bind_front(&GroupWorker::OnLost, worker);
  ownership.on_config = std::bind_front(&GroupWorker::OnConfig, worker);
  ownership.on_members = std::bind_front(&GroupWorker::OnMembers, worker);
  return absl::OkStatus();
}

void MemberAccess::Attach(const GroupHandle& member, GroupWorker* worker,
                          std::function<void(absl::AnyInvocable<void()>)> executor) {
  if (worker != nullptr) worker->group() = member;
  if (MemberState* state = MemberState::Behind(member))
    state->program() = {worker, std::move(executor)};
}

absl::Status MemberAccess::SendForClient(const GroupHandle& member, SlotId slot,
                                         std::string message, GroupHandle::OnReply done,
                                         absl::Duration timeout) {
  return Messenger::Submit(*MemberState::Behind(member),
                           {slot, std::move(message), std::move(done), timeout, /*on_loop=*/true});
}

bool MemberAccess::IsReady(const GroupHandle& member) {
  const MemberState* state = MemberState::Behind(member);
  return state != nullptr && state->ready();
}

bool MemberAccess::AwaitsState(const GroupHandle& member) {
  const MemberState* state = MemberState::Behind(member);
  return state != nullptr && state->awaits_state();
}

void MemberAccess::Abandon(const GroupHandle& member) {
  if (MemberState* state = MemberState::Behind(member)) state->Abandon();
}

void MemberAccess::UseClock(const GroupHandle& member, int64_t (*clock)()) {
  if (MemberState* state = MemberState::Behind(member)) state->guards().gate().clock = clock;
}

void MemberAccess::EndTokens(const GroupHandle& member, const Grant& grant) {
  if (MemberState* state = MemberState::Behind(member))
    state->tokens()->ClearToken(grant.slots, grant.token);
}

void GroupWorker::OnMessage(GroupMessage message) { message.Reply(NoMessageHandler()); }

void GroupWorker::OnRevoked(const Grant& grant, absl::AnyInvocable<void() &&> release) {
  MemberAccess::EndTokens(group_, grant);
  const absl::Cleanup then = [&release] { std::move(release)(); };  // Also if OnLost throws.
  OnLost(grant);
}

}  // namespace clusterkit
