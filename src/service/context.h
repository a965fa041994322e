// What the parts of a service need of their process: the node, the clock, and a log.

#ifndef CLUSTERKIT_SRC_SERVICE_CONTEXT_H_
#define CLUSTERKIT_SRC_SERVICE_CONTEXT_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "base/check.h"
#include "base/repeat_filter.h"
#include "clusterkit/node.h"
#include "clusterkit/random.h"
#include "clusterkit/service/service.h"
#include "group/grant_dispatcher.h"
#include "health/lag_scores.h"
#include "health/running_clock.h"
#include "service/agreed_clock.h"
#include "service/replication/shard_control.h"
#include "service/storage/disk_room.h"
#include "service/storage/harmful_calls.h"
#include "service/time_slice.h"

namespace clusterkit {

class ServiceContext {
 public:
  ServiceContext(ServiceOptions options, Service::Ports ports)
      : options_(std::move(options)), ports_(std::move(ports)), rng_(ports_.seed) {}

  // Both outlive this object. Only the context of a replica has a `control`.
  void Start(Node* node, ShardControl* control = nullptr) {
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
    CLUSTERKIT_CHECK(control_ != nullptr);
    return *control_;
  }
  std::shared_ptr<const ClusterView> View() const { return node().view(); }
  std::shared_ptr<const ShardAssignment> Assignment() const { return control().assignment(); }
  // Of each snapshot that a leader sends, in bytes a second. Zero: no limit.
  void LimitSnapshots(uint64_t rate) { snapshot_rate_ = rate; }
  uint64_t snapshot_rate() const { return snapshot_rate_; }

  const ServiceOptions& options() const { return options_; }
  const Service::Ports& ports() const { return ports_; }
  // A link that is silent for this long is closed.
  absl::Duration silence() const { return silence_; }
  Instant Now() const { return ports_.now(); }
  absl::Time OwnWallTime() const {
    return ports_.wall_clock ? ports_.wall_clock() : absl::UnixEpoch();
  }
  // As agreed with the peers.
  absl::Time WallTime() const { return WallTime(Now()); }
  absl::Time WallTime(Instant now) const {
    return ports_.wall_clock ? process_->clock.Time(ports_.wall_clock(), now) : absl::UnixEpoch();
  }
  // `node` has told the time of its wall clock, in microseconds, which it has read no earlier than
  // `not_before`.
  void HearTime(const NodeId& node, uint64_t time, Instant not_before);
  // A call of the state machine may take so long without the node being replaced.
  static absl::Duration LongestCall(const Options& node) {
    return std::max(node.node_timeout, absl::Seconds(5));
  }
  TimeSlice NewTimeSlice() const { return TimeSlice(&ports_.now); }
  uint64_t Draw() { return rng_.Next() | 1; }

  // A read would do better with a lease.
  enum class LeaseRequest : uint8_t { kNone, kSilentCopy, kFastRead };
  // What the contexts of all copies in a process share. Shards may execute requests at the same
  // time, and then change only the atomic parts.
  struct Process {
    std::atomic<LeaseRequest> lease_request = LeaseRequest::kNone;
    std::atomic<size_t> waiting_bytes = 0;      // Roughly; see RequestQueue.
    std::atomic<size_t> uncommitted_bytes = 0;  // See Leader::HasRoom().
    size_t copies = 1;                          // Among which the limits in bytes are shared out.
    AgreedClock clock;
    health::RunningClock running{Instant()};
    const std::shared_ptr<DiskRoom> disk = std::make_shared<DiskRoom>();
    bool has_clients = false;  // Only clients read at replicas, which needs CopyTrust::age.
    Instant disk_hung = Instant::InfinitePast();  // See ProgressWatch.
    std::optional<health::LagScores> lags;        // From Service::Start on.
    std::atomic<int64_t> held_at_ms = INT64_MIN;  // When a long call last ended.
    std::optional<GrantDispatcher> grants;        // From the construction of the Service on.
    const decltype(ServiceOptions::on_committed)* on_committed = nullptr;  // Outlives all shards.
    HarmfulCalls harmful;
  };
  Process& process() const { return *process_; }
  health::LagScores& lags() const { return *process_->lags; }  // REQUIRES: started().
  // This is the context of a replica in the process of `other`.
  void JoinProcess(ServiceContext& other) { process_ = other.process_; }
  void RequestLease(LeaseRequest request) const {
    LeaseRequest known = process_->lease_request;
    while (known < request && !process_->lease_request.compare_exchange_weak(known, request)) {
    }
  }
  // A call of a state machine has just held the process, as it would have held any other.
  void NoteHeld() const { process_->held_at_ms = absl::ToInt64Milliseconds(Now().since_origin); }
  bool WasJustHeld() const {
    const int64_t at = process_->held_at_ms;
    return at != INT64_MIN && Now().since_origin - absl::Milliseconds(at) < 2 * Service::kTick;
  }
  LeaseRequest TakeLeaseRequest() { return process_->lease_request.exchange(LeaseRequest::kNone); }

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
  std::shared_ptr<Process> process_ = std::make_shared<Process>();

  RepeatFilter said_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_CONTEXT_H_
