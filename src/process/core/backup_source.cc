#include "process/core/backup_source.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit {
namespace {

// Both bound the time for which clients wait.
constexpr uint32_t kSnapshotsAtOnce = 32;
constexpr size_t kBackupAnswerBytes = size_t{256} << 10;

}  // namespace

void BackupSource::Read(LinkId connection, const v1::OperatorRequest::ReadSlots& request,
                        const Answer& answer) {
  if (request.slot() >= kSlotCount) return answer(MakeSlotId(request.slot()).status());
  if (!backups_.contains(connection) && backups_.size() >= kMostBackups) {
    return answer(absl::ResourceExhaustedError(absl::StrCat(
        "a node serves ", kMostBackups, " backups at a time: wait until one of them has ended")));
  }
  std::shared_ptr<Backup>& backup = backups_[connection];
  if (!request.goes_on()) {
    backup = std::make_shared<Backup>();
    backup->next = request.slot();
  } else if (backup == nullptr || backup->next != request.slot()) {
    return answer(absl::InvalidArgumentError("the last answer has not ended at this slot"));
  }
  if (!backup->snapshots.empty()) return answer(NextPieces(*backup));
  TakeSnapshots(backup, answer);
}

void BackupSource::TakeSnapshots(const std::shared_ptr<Backup>& backup, const Answer& answer) {
  const uint32_t first = backup->next, count = std::min(kSnapshotsAtOnce, kSlotCount - first);
  backup->snapshots.resize(count);
  backup->awaited = count;
  const std::weak_ptr<Backup> weak = backup;
  for (uint32_t place = 0; place < count; ++place) {
    service_.Snapshot(SlotId{static_cast<uint16_t>(first + place)},
                      [weak, place, answer](Outcome outcome, StateMachine::Pieces pieces) {
                        const std::shared_ptr<Backup> alive = weak.lock();
                        if (alive == nullptr) return;
                        alive->snapshots[place] = {std::move(outcome), std::move(pieces)};
                        if (--alive->awaited == 0) answer(NextPieces(*alive));
                      });
  }
}

absl::StatusOr<v1::SlotPieces> BackupSource::NextPieces(Backup& backup) {
  v1::SlotPieces all;
  const uint32_t first = backup.next;
  for (size_t bytes = 0; bytes < kBackupAnswerBytes && !backup.snapshots.empty();) {
    Snapshot& snapshot = backup.snapshots.front();
    if (snapshot.outcome.kind != Outcome::Kind::kDone) {
      if (backup.next > first) break;  // The next answer tells.
      const Outcome outcome = std::exchange(backup.snapshots, {}).front().outcome;
      if (outcome.kind != Outcome::Kind::kElsewhere) return absl::UnavailableError(outcome.text);
      all.set_host(outcome.to.host);
      all.set_port(outcome.to.port);
      break;
    }
    absl::StatusOr<std::string> piece = snapshot.pieces();
    if (!piece.ok()) {
      backup.snapshots.clear();
      return piece.status();
    }
    if (piece->empty()) {
      backup.snapshots.pop_front();
      ++backup.next;
      continue;
    }
    bytes += piece->size();
    v1::SlotPieces::Piece& added = *all.add_pieces();
    added.set_slot(backup.next);
    added.set_data(*std::move(piece));
  }
  all.set_complete(backup.next);
  return all;
}

}  // namespace clusterkit
