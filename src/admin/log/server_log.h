// The log of a Server or a Group. docs/logs.md is the manual.

#ifndef CLUSTERKIT_ADMIN_LOG_SERVER_LOG_H_
#define CLUSTERKIT_ADMIN_LOG_SERVER_LOG_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "admin/log/narrator.h"
#include "admin/log/sink.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/node.h"
#include "clusterkit/server/options.h"
#include "clusterkit/service/report.h"

namespace clusterkit {

// Fills in what the outline says of a service's shards.
void AddShardsToScene(const ServiceReport& report, const ClusterView& view, Scene& scene);

// Shows a Narrator what becomes of a node. Loop thread only.
class ServerLog {
 public:
  struct Ports {
    std::function<Instant()> now;
    // Runs a function when the loop has handled what has arrived.
    std::function<void(std::function<void()>)> post;
    // What /readyz would answer for the service that has made this report.
    std::function<bool(const ServiceReport&)> is_ready;
  };

  // `group` is null in a service. Its grants get handlers that pass through this object.
  ServerLog(const ServerOptions& options, Ownership* group, Ports ports);
  ServerLog(const ServerLog&) = delete;
  ServerLog& operator=(const ServerLog&) = delete;

  // How to ask the node's service. Both are null in a group.
  struct ServiceState {
    std::function<bool()> is_ready;  // See Service::Status.
    std::function<ServiceReport()> report;
  };
  // The node and the service are used until End(). Tick() is then to be called at `tick_interval`.
  void Begin(Node& node, ServiceState service, absl::Duration tick_interval);
  void Tick();
  void OnStop();
  void End(bool failed);

  void OnEvent(const Event& event);
  // These two also tell ServiceOptions::on_notice what it is to hear.
  void OnRecordEvent(const RecordEvent& event);
  void OnNotice(const absl::Status& notice);

 private:
  // A scene costs a pass over the members and shards, so it is made only if one of these differs.
  struct Gist {
    uint64_t view_version = 0, config_version = 0;
    bool ready = false, yields = false, leased = false;
    friend bool operator==(const Gist&, const Gist&) = default;
  };

  void Watch(GrantHandlers& grants);
  void OnGrant(Narrator::GrantChange change, const Grant& grant);
  void Add(LogLevel level, const std::string& text);
  void Deliver();
  void PollLosses();
  void NotePause();
  void LookSoon();
  void Look();
  Scene MakeScene(const ClusterView& view) const;

  const LogSink sink_;
  const Ports ports_;
  Narrator narrator_;
  Node* node_ = nullptr;  // Null before Begin(), after End(), and if nobody takes the lines.
  ServiceState service_;
  GroupHandle member_;
  bool may_bootstrap_ = false;  // The node has begun without a cluster.
  std::deque<LogLine> lines_;   // Until Deliver().
  bool delivering_ = false, look_is_posted_ = false;
  // For a program without a handler `lost`: its slots by token, to compare with TokenFor.
  bool polls_losses_ = false;
  std::map<uint64_t, SlotSet> held_;
  Gist gist_;
  // Readiness can change while the gist does not: a grace period ends, or a certificate is renewed.
  Instant scene_expires_ = Instant::InfiniteFuture();
  absl::Duration tick_interval_;
  Instant tick_due_, looked_at_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADMIN_LOG_SERVER_LOG_H_
