#include "group/worker_calls.h"

#include "group/group_member.h"

namespace clusterkit {

void WorkerCalls::Add(const char* name, absl::AnyInvocable<void()> call) {
  if (!state_.program().executor) return dispatcher_.Post(name, std::move(call));
  batch_.emplace_back(name, std::move(call));
  // A long task would look like a program that hangs.
  constexpr size_t kCallsInTask = 32;
  if (batch_.size() == kCallsInTask) Flush();
}

void WorkerCalls::Flush() {
  if (batch_.empty()) return;
  state_.program().executor(
      [state = state_.shared_from_this(), batch = std::exchange(batch_, {})]() mutable {
        for (auto& [name, call] : batch) {
          // A handler may have destroyed its Group, and then no further one is called.
          if (state->abandoned()) return;
          const absl::Status notice = CallHandler(name, std::exchange(call, nullptr));
          if (notice.ok()) continue;
          state->Post([notice](GroupMember& member) { member.Say(notice); }).IgnoreError();
        }
      });
}

}  // namespace clusterkit
