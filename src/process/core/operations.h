// Carries out what operators ask of this node. proto/clusterkit/v1/operator.proto has the messages.

#ifndef CLUSTERKIT_PROCESS_CORE_OPERATIONS_H_
#define CLUSTERKIT_PROCESS_CORE_OPERATIONS_H_

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "process/core/backup_source.h"
#include "process/core/framed_port.h"
#include "process/core/group_status.h"
#include "process/core/process_job.h"
#include "process/core/status.h"

namespace clusterkit {

// Loop thread only.
class Operations final : public FrameHandler {
 public:
  // The references must outlive each call. It serves the operators of `connections`.
  Operations(const ServerOptions& options, Node& node, ProcessJob& job,
             std::function<Instant()> now, FramedPort& connections);

  // See Overview::Own::manual_bootstrap.
  void set_manual_bootstrap(bool manual) { manual_bootstrap_ = manual; }
  void OnEvent(const Event& event);
  void OnEvent(const RecordEvent& event);
  ServiceReport Report() const { return job_.Report(); }
  admin::Overview Look() const { return Look(Report()); }
  admin::Overview Look(const ServiceReport& report) const;

 private:
  void OnFrame(LinkId connection, std::string_view frame) override;
  void OnClosed(LinkId connection) override {
    if (backups_) backups_->OnClosed(connection);
  }
  void OnBadFrame(LinkId connection, const absl::Status& why) override;
  void Answer(LinkId connection, const absl::Status& status, v1::OperatorResponse response);

  absl::Status Execute(const v1::OperatorRequest& request, v1::OperatorResponse& response);
  void ReadSlots(LinkId connection, const v1::OperatorRequest::ReadSlots& request);
  absl::Status CheckKind(const v1::OperatorRequest& request) const;
  void SetConfig(LinkId connection, const v1::OperatorRequest::SetConfig& request);
  absl::Status GetConfig(v1::GroupConfig& config) const;
  void Yield(bool yields);
  absl::Status Leave(absl::Duration at_most);
  absl::Status Forget(const std::string& id);
  absl::Status HandOver();
  absl::Status Pause(bool paused);
  absl::Status Bootstrap(const v1::OperatorRequest::Bootstrap& request);
  absl::Status PlanRecovery(v1::Losses& losses);
  absl::Status Recover(const v1::Losses& accepted);
  void Tell(const std::string& deed) const;

  const ServerOptions& options_;
  Node& node_;
  const ProcessJob& job_;
  DataService* const service_;  // Null in a group.
  const std::function<Instant()> now_;
  FramedPort& connections_;
  DepartureState departure_;
  bool manual_bootstrap_ = false;
  bool told_bootstrap_ = false;  // The tool repeats its order, and the log needs it once.
  std::string arbiter_trouble_;  // For a node that has no cluster metadata, and so no RecordStatus.
  std::optional<BackupSource> backups_;  // With a service.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_OPERATIONS_H_
