// What of a copy is durable: its bookmarks, its stored log, and its syncs.

#ifndef CLUSTERKIT_SERVICE_STORAGE_COPY_DISK_H_
#define CLUSTERKIT_SERVICE_STORAGE_COPY_DISK_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/storage/copy_log.h"
#include "service/storage/copy_machine.h"
#include "service/storage/disk_room.h"
#include "service/storage/scratch.h"
#include "service/storage/slot_ledger.h"
#include "service/storage/snapshot_install.h"

namespace clusterkit {

// What a bookmark says of a copy beside its log and its requests.
struct CopyLabel {
  uint64_t shard = 0;   // The first eight bytes of its id.
  uint64_t number = 0;  // See CopyId.
  SlotLedger ledger = {};
  Loading loading = {};
};
uint64_t LabelOf(const ShardId& shard);

// Thread-compatible. For a state machine in memory it does nothing.
class CopyDisk {
 public:
  // All arguments outlive this.
  CopyDisk(const CopyLabel& label, const CopyLog& log, const SnapshotInstall& snapshot,
           CopyMachine& machine)
      : label_(label), log_(log), snapshot_(snapshot), machine_(machine) {}
  CopyDisk(const CopyDisk&) = delete;
  CopyDisk& operator=(const CopyDisk&) = delete;
  ~CopyDisk() { room_->OnSettled(unsynced_ + syncing_bytes_); }

  // The data outlives the process.
  bool on_disk() const { return on_disk_; }
  // The entries up to this offset are as durable as this copy gets: synced, if it has a disk.
  uint64_t durable_offset() const { return on_disk_ ? synced_ : log_.end().offset; }
  bool MustSync() const {
    return on_disk_ && !syncing_ && machine_.health().ok() &&
           (synced_ != log_.applied().offset || unsynced_ > 0 ||
            (saved_doubt_ && !machine_.failed().doubts()));
  }
  // Begins a sync of all applied entries. The result takes its time, on any thread, and EndSync()
  // is owed what it returns. Null: there is nothing to wait for, or the last sync has not ended.
  StateMachine::Wait BeginSync();
  void EndSync(const absl::Status& status);
  // So much waits for the disk that no more changes should come for now.
  bool backlogged() const { return on_disk_ && unsynced_ + syncing_bytes_ > most_unsynced_; }
  // The process has so many copies, which share one limit.
  void ShareBacklog(size_t copies) {
    most_unsynced_ = std::min(kMostUnsyncedBytes, kMostUnsyncedBytesOfAll / copies);
  }
  // They also share a disk. REQUIRES: nothing has changed yet.
  void ShareRoom(std::shared_ptr<DiskRoom> room) { room_ = std::move(room); }
  // What the last call has changed, if the state machine tells: see StateMachine::ChangedBytes.
  size_t last_change_bytes() const { return last_change_bytes_; }
  // The most that one call has changed since the sync before the last one began.
  size_t largest_change_bytes() const { return std::max(largest_change_, largest_change_before_); }

  void CheckInvariants() const;

 private:
  friend class ShardCopy;
  static constexpr size_t kMostUnsyncedBytes = size_t{16} << 20;
  static constexpr size_t kMostUnsyncedBytesOfAll = size_t{64} << 20;

  // Whether the data is on disk shows when the state machine has got a bookmark.
  void OfferBookmarks() { on_disk_ = true; }
  void Attach(bool on_disk);
  // `complete`: see BookmarkFields. `ahead`: see RequestJournal::Bookmark. `marked`: of a change
  // that has failed at the leader. The result lasts until the next call.
  std::string_view Bookmark(uint32_t complete, uint64_t ahead, bool marked);
  void Store(const RecordView& entry, Epoch previous);
  // After a call of the state machine with so many bytes.
  void CountCall(size_t bytes);
  void Count(size_t bytes);
  // The stored entries that lead up to the applied one without a gap, the latest first. `before`
  // becomes the position before them.
  std::vector<Record> LoadEntries(Position& before) const;
  void DropEntries();
  void OnTruncated(uint64_t offset);
  // What is on disk, or soon will be, has no position that counts.
  void ForgetSync() {
    synced_ = 0;
    synced_soon_.reset();
  }

  const CopyLabel& label_;
  const CopyLog& log_;
  const SnapshotInstall& snapshot_;
  CopyMachine& machine_;
  bool on_disk_ = false;
  LogStore* log_store_ = nullptr;  // Null: the log is in memory only.
  std::string bookmark_;
  Scratch entry_;
  uint64_t synced_ = 0;
  bool syncing_ = false;
  // The last sync has saved a doubt, which would cost snapshots after a restart.
  bool saved_doubt_ = false;
  std::optional<uint64_t> synced_soon_;
  // Bytes of changes, roughly: since the last sync began, and in the sync that is under way.
  size_t unsynced_ = 0, syncing_bytes_ = 0;
  size_t most_unsynced_ = kMostUnsyncedBytes;
  uint64_t changed_bytes_ = 0;  // As the state machine has told last.
  size_t last_change_bytes_ = 0, largest_change_ = 0, largest_change_before_ = 0;
  std::shared_ptr<DiskRoom> room_ = std::make_shared<DiskRoom>();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_COPY_DISK_H_
