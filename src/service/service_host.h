// What the parts of a service need of their process: the node, the clock, and a log.

#ifndef CLUSTERKIT_SERVICE_SERVICE_HOST_H_
#define CLUSTERKIT_SERVICE_SERVICE_HOST_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "base/check.h"
#include "clusterkit/random.h"
#include "clusterkit/service/service.h"
#include "service/shard_control.h"
#include "service/turn.h"

namespace clusterkit {

class ServiceHost {
 public:
  ServiceHost(ServiceOptions options, Service::Ports ports)
      : options_(std::move(options)), ports_(std::move(ports)), rng_(ports_.seed) {}

  // Both outlive this object.
  void Start(Node* node, ShardControl* control) {
    node_ = node;
    control_ = control;
    silence_ = std::clamp(node->options().node_timeout, absl::Seconds(1), absl::Seconds(5));
  }
  bool started() const { return node_ != nullptr; }
  Node& node() const {
    CLUSTERKIT_CHECK(started());
    return *node_;
  }
  ShardControl& control() const {
    CLUSTERKIT_CHECK(started());
    return *control_;
  }
  std::shared_ptr<const ClusterView> View() const { return control().view(); }
  // Of each snapshot that a leader sends, in bytes a second. Zero: no limit.
  void LimitSnapshots(uint64_t rate) { snapshot_rate_ = rate; }
  uint64_t snapshot_rate() const { return snapshot_rate_; }

  const ServiceOptions& options() const { return options_; }
  const Service::Ports& ports() const { return ports_; }
  // A link that is silent for this long is closed.
  absl::Duration silence() const { return silence_; }
  Instant Now() const { return ports_.now(); }
  absl::Time WallTime() const {
    return ports_.wall_clock ? ports_.wall_clock() : absl::UnixEpoch();
  }
  Turn NewTurn() const { return Turn(&ports_.now); }
  uint64_t Draw() { return rng_.Next() | 1; }

  // A read would do better with a lease. The hosts of all copies in a process share this wish.
  enum class LeaseWish : uint8_t { kNone, kSilentCopy, kFastRead };
  void WishLease(LeaseWish wish) const {
    LeaseWish known = *lease_wish_;
    while (known < wish && !lease_wish_->compare_exchange_weak(known, wish)) {
    }
  }
  LeaseWish TakeLeaseWish() { return lease_wish_->exchange(LeaseWish::kNone); }
  void ShareLeaseWish(ServiceHost& process) { lease_wish_ = process.lease_wish_; }

  // Why a request is refused that would have to wait.
  std::string TooManyWait() const;
  // Tells the program of a trouble, unless the same was told a short while ago.
  void Say(const absl::Status& notice);

 private:
  const ServiceOptions options_;
  const Service::Ports ports_;
  Rng rng_;
  Node* node_ = nullptr;
  ShardControl* control_ = nullptr;
  uint64_t snapshot_rate_ = 0;
  absl::Duration silence_;
  // Atomic, because shards may execute reads at the same time.
  std::shared_ptr<std::atomic<LeaseWish>> lease_wish_ = std::make_shared<std::atomic<LeaseWish>>();
  std::map<std::string, Instant> said_;  // Notices, and when each was last due.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SERVICE_HOST_H_
