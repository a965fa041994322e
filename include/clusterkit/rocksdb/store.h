// A state machine on RocksDB. You write what a record does and what a query answers, against the
// keys and values of one slot. Snapshots, bookmarks, syncs, stalls and damage are handled here.
//
//   std::string Apply(clusterkit::SlotData& data, std::string_view record);
//   std::string Answer(const clusterkit::SlotData& data, std::string_view query);
//
//   auto store = clusterkit::RocksStore::Open({.path = "data"}, Apply, Answer);
//   auto server = clusterkit::Server::Start(options, store->get());

#ifndef CLUSTERKIT_ROCKSDB_STORE_H_
#define CLUSTERKIT_ROCKSDB_STORE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"

namespace rocksdb {
struct Options;
}

namespace clusterkit {

// The keys and values of one slot, which may be any bytes. Valid during the call that it is given
// to. A read sees all earlier changes. If a read fails, it finds nothing, the changes and the
// answer of the call are void, and the node gives up its part: so your code handles no errors of
// the disk. If your function throws, its changes are void, and its caller gets an error.
class SlotData {
 public:
  virtual ~SlotData() = default;

  virtual SlotId slot() const = 0;
  virtual std::optional<std::string> Get(std::string_view key) const = 0;
  // Visits the keys from `from` on in ascending order of their bytes, until `visit` returns false.
  // Changes that `visit` makes are not visited. The loop waits meanwhile, so keep a scan short.
  virtual void Scan(
      std::string_view from,
      absl::FunctionRef<bool(std::string_view key, std::string_view value)> visit) const = 0;
  virtual void Put(std::string_view key, std::string_view value) = 0;
  virtual void Delete(std::string_view key) = 0;
  // Of the record that is executed, or of the query; see StateMachine::Change::time and ReadAt.
  virtual absl::Time time() const { return absl::UnixEpoch(); }
};

struct RocksOptions {
  // The folder of the database, which is created if its parent exists. A relative path is taken
  // from the working directory at the call of Open() or ForEachShard().
  std::string path;
  // True: an acknowledged safe write survives a power cut of all copies, and each write waits for
  // the disks. False: it survives the end of all processes, and a power cut of a minority.
  // After a power cut the copies here are then not in sync until they have caught up. A shard that
  // has no other copy waits for `clusterkit-ctl recover`, and goes on without its last writes. A
  // restart of the machine counts as a power cut unless the store was destroyed before.
  bool sync = true;
  // Changes the options of RocksDB, which the store has set before. The order of keys must stay
  // bytewise, and there must be no prefix extractor. With another wal_recovery_mode, RocksDB alone
  // judges a synced log. The store switches avoid_flush_during_recovery off, and without `sync`
  // also the compression and the recycling of logs. May be null.
  std::function<void(::rocksdb::Options&)> configure = {};
  // Hears that a damaged database was set aside or salvaged, that the torn end of a log was dropped
  // (Aborted), or that writes without `sync` may be lost. Called within Open(). May be null.
  std::function<void(const absl::Status&)> on_notice = {};
  // For data that expires: see StateMachine::NextWake and Wake. Set both, or neither.
  std::function<absl::Time(const SlotData& data)> next_wake = {};
  std::function<void(SlotData& data)> wake = {};
  // For ForEachShard: see StateMachines::ApplyThreads. Above 1, your functions are called for
  // different shards at the same time.
  int apply_threads = 1;
};

// Calls come as for any StateMachine. RocksDB is written on the thread that waits for a
// sync, so a stall slows writers down and never holds the loop.
class RocksStore : public StateMachine {
 public:
  // Executes a record, and returns the answer for its client; see StateMachine::Apply(). The result
  // must follow from the record and the slot's data alone. While disks are nearly full, it is also
  // called on trial, to see whether the record frees space.
  using ApplyRecord = std::function<std::string(SlotData& data, std::string_view record)>;
  using AnswerQuery = std::function<std::string(const SlotData& data, std::string_view query)>;

  // Opens the database, or creates it. A write that a power cut has torn before its sync is
  // dropped. A database that is damaged is renamed to PATH.damaged-N, and an empty one takes its
  // place, which the other copies then fill. Delete such a folder when the node has caught up. If
  // such a folder has a file named SALVAGE, this call copies back what can be read: see
  // docs/durable_store.md. InvalidArgument: a function is null, or the options do not fit.
  // FailedPrecondition: the folder holds the data of another program or of a later release, or this
  // is a forked child of a process that has opened a store. DataLoss: three damaged folders are
  // there already. Unavailable: RocksDB's error, for example that another process has the folder.
  // ResourceExhausted: the system gives no thread.
  static absl::StatusOr<std::unique_ptr<RocksStore>> Open(const RocksOptions& options,
                                                          ApplyRecord apply, AnswerQuery answer);
  // For a process with many shards. Each shard is a column family of one database in PATH.shards,
  // so the shards share disk syncs, the block cache and 256 MiB for memtables. Damage sets all of
  // them aside. The one shard of a Server without seeds is in PATH. The errors of Open() come from
  // StateMachines::Stored() and Open(), on whose threads `configure` and `on_notice` are called.
  static std::unique_ptr<StateMachines> ForEachShard(RocksOptions options, ApplyRecord apply,
                                                     AnswerQuery answer);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ROCKSDB_STORE_H_
