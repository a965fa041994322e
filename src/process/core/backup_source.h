// Gives the slots that this node serves to `clusterkit-ctl backup`.

#ifndef CLUSTERKIT_PROCESS_CORE_BACKUP_SOURCE_H_
#define CLUSTERKIT_PROCESS_CORE_BACKUP_SOURCE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "absl/status/statusor.h"
#include "admin/overview/overview.h"
#include "clusterkit/service/service.h"
#include "process/core/process_job.h"

namespace clusterkit {

// A snapshot of a slot is a safe read, and waits for a commit. So those of several slots are taken
// together, and then read piece by piece, as fast as the tool asks.
//
// Loop thread only.
class BackupSource {
 public:
  static constexpr size_t kMostBackups = 4;  // At a time.
  using Answer = std::function<void(absl::StatusOr<v1::SlotPieces>)>;

  explicit BackupSource(DataService& service)
      : service_(service) {}  // `service` outlives each call.

  // `answer` is called once, perhaps at once, unless the connection closes. REQUIRES: the last
  // request of this connection is answered.
  void Read(LinkId connection, const v1::OperatorRequest::ReadSlots& request, const Answer& answer);
  void OnClosed(LinkId connection) { backups_.erase(connection); }

 private:
  struct Snapshot {
    Outcome outcome;
    StateMachine::Pieces pieces;
  };
  struct Backup {
    uint32_t next = 0;  // The slot of the first snapshot.
    std::deque<Snapshot> snapshots;
    size_t awaited = 0;
  };

  void TakeSnapshots(const std::shared_ptr<Backup>& backup, const Answer& answer);
  static absl::StatusOr<v1::SlotPieces> NextPieces(Backup& backup);

  DataService& service_;
  std::map<LinkId, std::shared_ptr<Backup>> backups_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_BACKUP_SOURCE_H_
