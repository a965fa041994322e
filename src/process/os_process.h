// The process of a Server or a Group: its event loop, sockets, state file, log and signals.
//
// ProcessCore decides what the process does, and OsProcess gives it a real machine. A request comes
// in through LineClients, which hands the frames of a Client to FramedConnections. Those go on to
// the ClientGateway in core/, and from there to the job.

#ifndef CLUSTERKIT_PROCESS_OS_PROCESS_H_
#define CLUSTERKIT_PROCESS_OS_PROCESS_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "clusterkit/server/options.h"
#include "clusterkit/uv/uv.h"
#include "process/core/process_job.h"

namespace clusterkit {

// Checks the options that each process needs, and returns its seeds.
absl::StatusOr<Service::Seeds> CheckProcessOptions(const ServerOptions& options);

// Loop thread only. Its owner makes the job from options(), and calls Close() before it destroys
// that job.
class OsProcess {
 public:
  using LineHandler = std::function<void(std::string_view line, Service::Done reply)>;

  // `group` is null in a service. It outlives the result, and its handlers then pass through the
  // log. Returns an error if the system has no event loop to give.
  static absl::StatusOr<std::unique_ptr<OsProcess>> Open(const ServerOptions& options,
                                                         Ownership* group);
  virtual ~OsProcess() = default;

  // Starts the node and the job, and begins to listen. `on_node` is called between the first two.
  virtual absl::Status Start(ProcessJob& job, Service::Seeds seeds,
                             absl::FunctionRef<void()> on_node) = 0;
  // Runs the loop until the process is to end, and returns the status for main(). `on_tick` is
  // called at the job's interval.
  virtual int Run(std::function<void()> on_tick) = 0;
  // Destroys the node, after which nothing calls the job.
  virtual void Close() = 0;

  // The program's options, with callbacks that pass through this object.
  virtual const ServerOptions& options() const = 0;
  virtual uv::Loop& event_loop() = 0;
  // Runs a function when the present call has returned.
  virtual void Later(std::function<void()> then) = 0;
  virtual void Warn(const absl::Status& notice) = 0;
  virtual void ReportBusy(absl::Duration held) = 0;  // See ProcessCore.

  // See Server for these.
  virtual void Stop() = 0;
  virtual void OnRequest(LineHandler handler) = 0;
  virtual void OnOperatorRequest(std::string word, LineHandler handler) = 0;
  virtual Node& node() = 0;
  virtual uv_loop_t* loop() = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_OS_PROCESS_H_
