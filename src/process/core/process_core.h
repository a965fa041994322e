// A Server or a Group without its sockets, files and threads.
//
// A process is a node, a job, and a port for clients and operators. ProcessCore connects the three,
// and knows when the process is to end. It does no I/O, so the simulator runs the same code as a
// real process.

#ifndef CLUSTERKIT_PROCESS_CORE_PROCESS_CORE_H_
#define CLUSTERKIT_PROCESS_CORE_PROCESS_CORE_H_

#include <functional>
#include <optional>

#include "clusterkit/server/options.h"
#include "process/core/certificates.h"
#include "process/core/framed_clients.h"
#include "process/core/framed_port.h"
#include "process/core/operations.h"
#include "process/core/process_job.h"

namespace clusterkit {

// Loop thread only. It hears the node's events, and is destroyed after the node and after the job,
// whose waiting requests point here.
class ProcessCore final {
 public:
  struct Ports {
    std::function<Instant()> now;
    std::function<void(std::function<void()>)> post;  // Runs a function later, on the same thread.
    FramedPort* clients = nullptr;
    std::function<void()> exit;  // Ends the loop.
  };

  // `options` and the ports outlive this object. REQUIRES: `options` has an `on_notice`.
  ProcessCore(const ServerOptions& options, ProcessJob& job, Ports ports);

  // `node` runs with NodeOptionsOf(). Returns the errors of the job's start.
  absl::Status Start(Node& node, Service::Seeds seeds);
  // Call it at ProcessJob::tick_interval(). Once it returns the error of a job that has failed.
  absl::Status Tick();
  // See Node::ReportBusy. Does nothing once the loop has been held for too long. REQUIRES: the job
  // holds data.
  void ReportBusy(absl::Duration held);
  // See Server::Stop.
  void Stop();
  void OnEvent(const Event& event, Instant now);
  // The events of roles and slots tell of a shard that a service's node has only for a moment of
  // the bootstrap, or repeat what placement tells. So the program and the log do not hear of them.
  bool Misleads(const Event& event) const;

  bool failed() const { return halted_ || failed_; }
  // Null before Start().
  Operations* operations() { return operations_ ? &*operations_ : nullptr; }

 private:
  const ServerOptions& options_;
  ProcessJob& job_;
  const Ports ports_;
  Node* node_ = nullptr;
  std::optional<FramedClients> clients_;
  std::optional<Operations> operations_;
  Certificates certificates_{options_};
  bool failed_ = false;  // The job has failed.
  bool halted_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_PROCESS_CORE_H_
