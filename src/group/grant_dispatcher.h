// What the grants of a process share: the table of tokens, and the calls to the host.

#ifndef CLUSTERKIT_GROUP_GRANT_DISPATCHER_H_
#define CLUSTERKIT_GROUP_GRANT_DISPATCHER_H_

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "clusterkit/group_handle.h"
#include "group/loop_waker.h"
#include "group/token_table.h"

namespace clusterkit {

class Grants;
class GuardCounts;

// InvalidArgument, with the range.
absl::Status CheckHandlers(const GrantHandlers& handlers);

// Returns the warning to give if the handler throws.
absl::Status CallHandler(const char* name, absl::AnyInvocable<void()> call);

// Calls wait in a queue until Deliver(), because a handler may call the node or the service. Loop
// thread only.
class GrantDispatcher {
 public:
  struct Ports {
    std::function<Instant()> now;
    std::function<void(const absl::Status&)> say;
    // Any thread calls this after a release. Null: the loop looks for releases by itself.
    std::function<void()> wake = {};
    GuardCounts* guards = nullptr;  // Outlives the dispatcher. Null: the host takes no guards.
  };
  // The slots of a revocation, until the host or the loop ends them. Thread-safe.
  class Release {
   public:
    Release(std::shared_ptr<TokenTable> table, TokenTable::Holder holder, const SlotSet& slots)
        : table_(std::move(table)), holder_(holder), slots_(slots) {}

    // After it TokenFor answers no more, so the host can begin no work on slots that it has
    // released.
    void Give() {
      const std::lock_guard lock(mutex_);
      table_->Clear(std::exchange(slots_, {}), holder_);
      given_ = true;
    }
    // The loop has ended these slots itself, and may gain them again.
    void Withdraw(const SlotSet& slots) {
      const std::lock_guard lock(mutex_);
      slots_.Remove(slots);
    }
    bool given() const { return given_; }

   private:
    const std::shared_ptr<TokenTable> table_;
    const TokenTable::Holder holder_;
    std::mutex mutex_;
    SlotSet slots_;  // Guarded by `mutex_`.
    std::atomic<bool> given_ = false;
  };

  GrantDispatcher(GrantHandlers handlers, Ports ports, std::shared_ptr<TokenTable> table);
  GrantDispatcher(const GrantDispatcher&) = delete;
  GrantDispatcher& operator=(const GrantDispatcher&) = delete;
  ~GrantDispatcher();

  const GrantHandlers& handlers() const { return handlers_; }
  const std::shared_ptr<TokenTable>& table() const { return table_; }
  void Say(const absl::Status& notice) const { ports_.say(notice); }

  // Queues a call of the host's code. `name` is that of the handler, for warnings.
  void Post(const char* name, absl::AnyInvocable<void()> call);
  // Returns whether there was a call.
  bool Deliver() { return !calls_.empty() && !delivering_ && DeliverAll(); }
  // The node has ended.
  void LoseAll();

 private:
  friend class Grants;
  struct Call {
    const char* name;
    absl::AnyInvocable<void()> run;
  };

  TokenTable::Holder Enter(Grants* holder);
  void Gained(const Grant& grant);
  std::shared_ptr<Release> Revoked(const Grant& grant, TokenTable::Holder holder);
  void Lost(const Grant& grant);
  bool DeliverAll();

  const GrantHandlers handlers_;
  const Ports ports_;
  const std::shared_ptr<TokenTable> table_;
  const std::shared_ptr<LoopWaker> waker_ =
      std::make_shared<LoopWaker>();  // A release may outlive this.
  std::vector<Grants*> holders_;      // By their numbers. Null: the number is free.
  std::deque<Call> calls_;
  std::shared_ptr<Grant> last_lost_;  // Of the last call in the queue, which can take more slots.
  bool delivering_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_GRANT_DISPATCHER_H_
