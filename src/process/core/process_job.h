// What a process does beside being a node: it is a member of a group, or a node of a service.
//
// Both kinds of process have the same flags, ports, log and operator's commands, which ProcessCore
// and OsProcess provide. All that differs lies behind this interface. So a program with a Group
// links no replication.

#ifndef CLUSTERKIT_PROCESS_CORE_PROCESS_JOB_H_
#define CLUSTERKIT_PROCESS_CORE_PROCESS_JOB_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/service/report.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

// What clients and operators can ask only of a process that holds data. Service describes the
// functions of the same names.
class DataService {
 public:
  virtual void Submit(ClientRequest&& request) = 0;
  virtual void OnClients(size_t waiters) = 0;
  virtual std::optional<uint64_t> TokenFor(SlotId slot) const = 0;
  virtual void Snapshot(SlotId slot,
                        absl::AnyInvocable<void(Outcome, StateMachine::Pieces)> done) = 0;
  virtual void PauseCluster(bool paused) = 0;
  virtual void YieldPrimaries(bool yields) = 0;
  virtual std::vector<placement::Shard> shards() const = 0;
  virtual absl::Time time() const = 0;

  // Whether the cluster cannot rely on this node's copies yet: see Readiness.
  virtual bool IsBehind(const ServiceReport& report) const = 0;
  // The peers take a node for failed if a call of its state machine lasts longer.
  virtual absl::Duration LongestCall() const = 0;

 protected:
  ~DataService() = default;
};

// Loop thread only.
class ProcessJob {
 public:
  enum class Next : uint8_t { kGoOn, kExit };

  // A process that is told to stop has at least this long to hand its work over.
  static constexpr absl::Duration kShutdownGrace = absl::Seconds(5);

  virtual ~ProcessJob() = default;

  // Exactly one of these is not null.
  virtual DataService* data() { return nullptr; }
  virtual const Ownership* group() const { return nullptr; }

  // Whether a new cluster with these seeds waits for an operator's order.
  virtual bool NeedsBootstrapOrder(const Service::Seeds& seeds) const = 0;
  // `node` runs with NodeOptionsOf(). Its events may come before this call.
  virtual absl::Status Start(Node& node, Service::Seeds seeds) = 0;
  virtual Next OnEvent(const Event& event, Instant now) = 0;
  // Begins a graceful shutdown. A second call does not wait for a successor.
  virtual Next Stop() = 0;

  // Tick() and then CheckHealth() are called at this interval. An error ends the process.
  virtual absl::Duration tick_interval() const = 0;
  virtual void Tick() {}
  virtual absl::Status CheckHealth() { return absl::OkStatus(); }

  // For operators.
  virtual Service::Status status() const = 0;
  virtual ServiceReport Report() const = 0;
  virtual absl::Time time() const = 0;
};

// After a handover, and after a leave that was refused, the node is a member as before.
inline bool IsLastEvent(const Event& event) {
  const auto* departed = std::get_if<Departed>(&event);
  if (departed == nullptr) return std::holds_alternative<Halted>(event);
  return departed->kind == Departure::kStop ||
         (departed->kind == Departure::kLeave && departed->status.ok());
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_PROCESS_JOB_H_
