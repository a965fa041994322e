// Calls the program for messages, for state, and with the results of its own calls.

#ifndef CLUSTERKIT_GROUP_WORKER_CALLS_H_
#define CLUSTERKIT_GROUP_WORKER_CALLS_H_

#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "clusterkit/group_worker.h"
#include "group/grant_dispatcher.h"
#include "group/member_state.h"

namespace clusterkit {

// The calls run one at a time and in their order, on the program's executor or else on the loop.
// An executor gets several calls of one turn of the loop as one task. Loop thread only.
class WorkerCalls {
 public:
  // Both arguments outlive this.
  WorkerCalls(MemberState& state, GrantDispatcher& dispatcher)
      : state_(state), dispatcher_(dispatcher) {}

  // Each is null if the program has none.
  GroupWorker* worker() const { return state_.program().worker; }
  StatefulWorker* stateful() const { return worker() != nullptr ? worker()->stateful() : nullptr; }
  MemberState& state() const { return state_; }
  void Say(const absl::Status& notice) const { dispatcher_.Say(notice); }

  // `name` is that of the handler, for warnings.
  void Add(const char* name, absl::AnyInvocable<void()> call);
  // Runs `work` as a call, and then passes its result to `then` on the loop, if the member still
  // runs. `work` must not throw.
  template <typename Work, typename Then>
  void Ask(const char* name, Work work, Then then) {
    Add(name, [state = state_.shared_from_this(), work = std::move(work),
               then = std::move(then)]() mutable {
      state
          ->Post([result = work(), then = std::move(then)](GroupMember& /*member*/) mutable {
            then(std::move(result));
          })
          .IgnoreError();
    });
  }
  void Flush();

 private:
  MemberState& state_;
  GrantDispatcher& dispatcher_;
  std::vector<std::pair<const char*, absl::AnyInvocable<void()>>> batch_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_WORKER_CALLS_H_
