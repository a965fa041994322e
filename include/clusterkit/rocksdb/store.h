// A state machine that keeps its data in RocksDB. You write two functions over the keys and values
// of one slot: one executes a write request, which the API calls a record, and one answers a query.
// The store takes care of snapshots, restarts, disk syncs, write stalls and damaged files.
//
//   std::string Apply(clusterkit::SlotData& data, std::string_view record);
//   std::string Answer(const clusterkit::SlotData& data, std::string_view query);
//
//   auto machines = clusterkit::RocksStore::ForEachShard({.path = "data"}, Apply, Answer);
//   auto server = clusterkit::Server::Start(options, *machines);
//
// Link clusterkit::rocksdb. docs/durable_store.md is the manual.

#ifndef CLUSTERKIT_ROCKSDB_STORE_H_
#define CLUSTERKIT_ROCKSDB_STORE_H_

#include <cstddef>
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

// The keys and values of one slot. Both may contain any bytes. The object is valid only during the
// call of your function that receives it. A read sees all earlier changes.
//
// Your code need not handle disk errors. If a read from the disk fails, the read finds nothing, the
// store discards the changes and the answer of your function, and the node stops serving. If your
// function throws, the store discards its changes, and the caller of the request gets an error.
// If the memory runs out within Put() or Delete(), the node may stop serving too.
class SlotData {
 public:
  virtual ~SlotData() = default;

  virtual SlotId slot() const = 0;
  // Returns the key's value, or nullopt if the slot has no such key.
  virtual std::optional<std::string> Get(std::string_view key) const = 0;
  // Calls `visit` for each key from `from` on, in ascending byte order, until `visit` returns
  // false. The scan does not see changes that `visit` makes. Keep a scan short, because the
  // server's event loop waits for it.
  virtual void Scan(
      std::string_view from,
      absl::FunctionRef<bool(std::string_view key, std::string_view value)> visit) const = 0;
  // Keep a key with its value well below 8 MiB, or backups and moves of the slot fail. A key or a
  // value of more than 4,095 MiB fails the whole write with OutOfRange.
  virtual void Put(std::string_view key, std::string_view value) = 0;
  virtual void Delete(std::string_view key) = 0;
  // Returns the time of the current write or query. Use it instead of the system clock, because all
  // replicas get the same time for a write. See StateMachine::Change::time and ReadAt.
  virtual absl::Time time() const { return absl::UnixEpoch(); }
};

struct RocksOptions {
  // The folder of the database. The store creates the folder, but not its parent, and closes it to
  // other users. A relative path is resolved against the working directory when Open() or
  // ForEachShard() is called.
  std::string path;
  // If true, each write waits for the disks, and an acknowledged safe write survives a power cut of
  // all copies (the primary and its replicas).
  //
  // If false, such a write survives the crash of all processes, but a power cut of only a minority
  // of the copies. After a power cut, the copies on this machine do not count as in sync until they
  // have caught up. A shard that has no other copy waits for `clusterkit-ctl recover`, and then
  // continues without its last writes. A reboot counts as a power cut, unless the store was
  // destroyed before the reboot.
  bool sync = true;
  // Lets you tune RocksDB after the store has set its own options. It cannot switch a safety off:
  // the store sets such options back, and names them to `on_notice`. Options that would reorder or
  // drop data are invalid. docs/durable_store.md lists both kinds. May be null.
  std::function<void(::rocksdb::Options&)> configure = {};
  // Is called during Open() with a message for your log in these cases: a damaged database was set
  // aside or salvaged, the incomplete end of a write-ahead log was dropped (code Aborted),
  // writes without `sync` may have been lost, or an option of `configure` is ignored. May be null.
  std::function<void(const absl::Status&)> on_notice = {};
  // For data that expires. `next_wake` returns when something in the slot is next due, and `wake`
  // then does what is due. Set both or neither. See docs/expiry.md and StateMachine::NextWake.
  std::function<absl::Time(const SlotData& data)> next_wake = {};
  std::function<void(SlotData& data)> wake = {};
  // How many threads may run your functions, with ForEachShard only. Above 1, your functions are
  // called for different shards at the same time. See StateMachines::ApplyThreads.
  int apply_threads = 1;
  // The size of RocksDB's block cache in bytes, for all shards together. Any value is allowed. It
  // has no effect if `configure` sets another table factory.
  size_t cache_bytes = size_t{64} << 20;
  // If true, a sync writes only to a small file of the store, and RocksDB gets the changes up to a
  // second later, in large batches. That is as safe and much faster. The store does this only for
  // PATH.shards, with `sync`, and if `configure` sets neither `env` nor `wal_dir`. You may change
  // this option at any restart.
  bool intent_log = true;
};

// The threading rules of StateMachine apply. The store writes to RocksDB on other threads, so
// a write stall slows writers down but never blocks the server's event loop.
class RocksStore : public StateMachine {
 public:
  // Your function that executes a write and returns the answer for the client, as
  // StateMachine::Apply() does. Each replica runs it too, so the result must depend only on
  // `record` and `data`. While the disks are nearly full, the store also calls the function as a
  // trial, to find out whether the write would free space.
  using ApplyRecord = std::function<std::string(SlotData& data, std::string_view record)>;
  // Your function that answers a query, as StateMachine::Read() does.
  using AnswerQuery = std::function<std::string(const SlotData& data, std::string_view query)>;

  // Opens or creates a database for a single state machine. A Server needs ForEachShard() instead.
  //
  // A write that a power cut interrupted before its sync is dropped. A damaged database is renamed
  // to PATH.damaged-N and replaced with an empty one, which the other copies then fill. Delete the
  // damaged folder after the node has caught up. If a damaged folder contains a file named SALVAGE,
  // Open copies back what is still readable (see docs/durable_store.md).
  //
  // Errors:
  // - InvalidArgument: a function is null, or the options are invalid.
  // - FailedPrecondition: the folder holds the data of another program or of a later release, or
  //   the caller is a forked child of a process that has opened a store.
  // - DataLoss: the database is damaged, and three damaged folders exist already.
  // - Unavailable: RocksDB has reported an error, for example that another process uses the folder.
  // - ResourceExhausted: the operating system refuses to start a thread.
  static absl::StatusOr<std::unique_ptr<RocksStore>> Open(const RocksOptions& options,
                                                          ApplyRecord apply, AnswerQuery answer);
  // Returns the state machines for Server::Start, one for each shard on this node. Each shard is a
  // column family of one database in PATH.shards, so the shards share disk syncs, the block cache
  // and 256 MiB for memtables. If that database is damaged, all of its shards are set aside.
  //
  // This call opens nothing yet. The errors of Open() are returned later by StateMachines::Stored()
  // and StateMachines::Open(), and `configure` and `on_notice` run on the threads of those calls.
  static std::unique_ptr<StateMachines> ForEachShard(RocksOptions options, ApplyRecord apply,
                                                     AnswerQuery answer);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ROCKSDB_STORE_H_
