// Takes the changes of all stores of a folder to the disk.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_WRITER_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_WRITER_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "adapters/os/thread.h"
#include "adapters/rocksdb/intent_log.h"
#include "adapters/rocksdb/reclaimer.h"
#include "clusterkit/service/state_machine.h"

namespace clusterkit::rocks {

class Folder;

// Without an intent log, each sync is one write to RocksDB. With one, a sync only writes a frame of
// that log. A thread later inserts the changes of many syncs, as one synced write to RocksDB, and
// so frees their frames. That thread reads the same bytes by the same code as a recovery does.
//
// Thread-safe. After any error all further writes fail, because they would leave a hole.
class Writer {
 public:
  struct Queued {
    uint64_t number;
    // The first Wait that is called writes all that is queued. It waits for the disk, and for a
    // stall to end. Changes whose Wait is destroyed before that are not written.
    StateMachine::Wait wait;
  };

  Writer(Folder& folder, bool sync) : folder_(folder), sync_(sync) {}  // `folder` outlives this.
  ~Writer() { StopThread(); }

  // The changes of a column family that is not known, or is dropped, are left out.
  void OnCreated(const Reclaimer::FamilyPtr& family);
  void OnDropped(const Reclaimer::FamilyPtr& family);

  // These two come before the first write. Recover() inserts what an earlier process has left in an
  // intent log, and returns whether an unfinished write was dropped. DataLoss: that log is damaged.
  absl::StatusOr<bool> Recover();
  absl::Status UseIntentLog();
  // Inserts the rest, and deletes the intent log. No write may follow.
  absl::Status Close();

  // `changes` are those of one sync: see StoredChange.
  static Queued Queue(std::shared_ptr<Writer> writer, std::string changes);
  // Whether reads of RocksDB see the write with this number, and all earlier ones.
  bool HasInserted(uint64_t number) const { return inserted_number_ >= number; }
  // Inserts all that is synced.
  absl::Status Drain();

 private:
  struct Write {
    std::shared_ptr<Writer> writer;
    std::string changes;
    std::optional<absl::Status> result;  // Guarded by `writing_`.
  };
  // Changes that are in the intent log alone.
  struct Backlog {
    std::string changes;
    uint64_t number = 0;  // Of the last write.
    IntentLog::Mark end;
  };
  enum class Marking : uint8_t { kNone, kPut, kDelete };

  // These three REQUIRE: `writing_` is held.
  void WriteQueued();
  absl::Status WriteFrame(IntentLog& log, uint64_t number);
  absl::Status WriteThrough(uint64_t number);
  // These two REQUIRE: `inserting_` is held.
  absl::Status InsertBacklog();
  absl::Status Insert(const std::vector<std::string_view>& changes, Marking marking,
                      const IntentLog::Mark& mark = {}, bool recovers = false);
  absl::Status Remember(const absl::Status& status);  // Returns the first error so far.
  bool IsDue() const;                                 // REQUIRES: `mutex_` is held.
  void InsertInBackground();
  void StopThread();

  Folder& folder_;
  const bool sync_;
  std::atomic<uint64_t> inserted_number_ = 0, inserted_position_ = 0;

  // The three mutexes are taken in this order, and each guards the members below it.
  std::mutex writing_;
  std::optional<IntentLog> log_;
  std::vector<std::shared_ptr<Write>> writes_;
  std::string frame_;

  std::mutex inserting_;
  std::map<uint32_t, Reclaimer::FamilyPtr> families_;
  Backlog taken_;

  std::mutex mutex_;  // Is never held for long.
  std::vector<std::weak_ptr<Write>> queued_;
  uint64_t last_number_ = 0;
  Backlog backlog_;
  absl::Status failure_;
  bool ending_ = false;

  std::condition_variable wake_;
  os::Thread thread_;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_WRITER_H_
