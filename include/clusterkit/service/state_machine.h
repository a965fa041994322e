// What a team brings to a replicated service: what a change does, and what a copy looks like.

#ifndef CLUSTERKIT_SERVICE_STATE_MACHINE_H_
#define CLUSTERKIT_SERVICE_STATE_MACHINE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Keeps the records that are not committed yet beside the data of a state machine on disk. After a
// restart of all nodes the replicas then get those records. Without a LogStore they get the slots
// that those records have changed, which takes longer if the slots are large.
//
// All calls come on the thread of the state machine. A lost entry costs time, and never data.
class LogStore {
 public:
  virtual ~LogStore() = default;
  // Saves an entry together with the next change or Sync(). Indexes may repeat, and have gaps.
  virtual void AppendEntry(uint64_t index, std::string_view entry) = 0;
  // The entries appended so far with at most this index may be deleted.
  virtual void TrimEntries(uint64_t index) = 0;
  // The entries that earlier processes left, in the order of their appending. Called at most once,
  // before the other calls.
  virtual std::vector<std::string> LoadEntries() = 0;
};

// The data of one copy of one shard, in independent parts: one for each slot.
//
// All calls come on one thread, unless StateMachines::ApplyThreads allows more. Each should be done
// within milliseconds, as the loop waits meanwhile.
//
// An error or an exception of Apply(), Read() or Wake() must leave the slot as it was. The other
// copies then try the same call. If the call fails there too, the request is at fault, and its
// caller gets the error. Otherwise, and after an error of any other call, this copy cannot go on:
// the node gives up its part in the cluster, and another copy takes over. docs/service.md names
// the errors of Read() and Copy() that never count against a copy.
// A function that cannot return an error must not throw, except NextWake(), Frees(), Copy() and
// Sync().
class StateMachine {
 public:
  struct Change {
    SlotId slot;
    std::string_view data;
    // For data on disk; see Bookmark().
    std::string_view bookmark;
    // Of a record: the wall clock of the leader that wrote it, in whole microseconds. It is the
    // same at each copy, and never goes back from one record of a slot to the next. The Unix epoch
    // for pieces.
    absl::Time time = absl::UnixEpoch();
  };

  virtual ~StateMachine() = default;

  // Executes a record, and answers who wrote it. Each copy of the data gets the same records in the
  // same order. So the result must follow from the data of this slot and from the record alone: not
  // from a clock other than `record.time`, a random number, the order of a hash table, or another
  // slot.
  virtual absl::StatusOr<std::string> Apply(const Change& record) = 0;

  // Answers a question without changing anything.
  virtual absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) = 0;
  // The service calls this instead of Read(). Override it if answers tell the time, such as what is
  // left of a lease. `now` is by the clock of Change::time, and not before the slot's last record.
  virtual absl::StatusOr<std::string> ReadAt(SlotId slot, std::string_view query,
                                             absl::Time /*now*/) {
    return Read(slot, query);
  }

  // The data of a slot as it is now, for Restore() at another node. Each call gives the next piece,
  // and an empty one after the last. Calls come over seconds while the slot changes: what they give
  // does not. Equal data gives equal bytes, all pieces together. Some 64 KiB each are best:
  // this thread does nothing else while a piece is made, and a piece is in memory as a whole.
  using Pieces = absl::AnyInvocable<absl::StatusOr<std::string>()>;
  virtual Pieces Copy(SlotId slot) = 0;

  // Adds a piece from Copy() of another node to a slot. `first`: nothing that the slot had before
  // stays. An empty first piece: the slot has no data.
  virtual absl::Status Restore(const Change& piece, bool first) = 0;
  // True only if no slot has data. Otherwise a new copy begins with an empty Restore() of each of
  // the 16,384 slots, which delays a process that opens hundreds of shards. Must not throw.
  virtual bool IsEmpty() { return false; }

  // --- For data that expires -------------------------------------------------------------------
  // When the slot is to be woken next, as follows from its data. The leader asks after each change
  // of a slot, and once for each slot when it begins to lead.
  virtual absl::Time NextWake(SlotId /*slot*/) { return absl::InfiniteFuture(); }
  // Does what is due at `record.time`, which is NextWake() or later, or some milliseconds' worth of
  // that: the slot is woken until NextWake() is later, and requests for the slot wait so long. This
  // is a record without data, so each copy gets it, in order, and the rules of Apply() hold. It
  // comes before any later request for the slot, and otherwise within about Service::kTick.
  virtual absl::Status Wake(const Change& /*record*/) { return absl::OkStatus(); }

  // --- For data on disk ------------------------------------------------------------------------
  // Save the bookmark of each change together with the change, so that a crash leaves both or
  // neither, and return the last one here. After a restart the node then copies only what it
  // missed, and its copy still counts as one that has all safe writes. A bookmark has some 50 to
  // 200 bytes, two for each slot with an uncommitted change (2,048 at most), some 10 for each slot
  // that is arriving (1,000 at most), and 30 for each run of slots that have moved together.
  // Empty: there is no data yet, or it ends with the process.
  //
  // If Apply(), Wake() or Restore() fails or throws, it must not save the bookmark of its change.
  // After a restart the node would take that change for applied, and would not fetch it again.
  virtual std::string Bookmark() { return {}; }
  // Saves this bookmark, too, and returns what waits for the disk. Another thread calls that, while
  // other calls go on here; when it has returned, the bookmark and all changes before it survive
  // what the data is to survive: the end of the process, or also a power cut. Null: they do
  // already. One is called for many changes, before they count as safe, and the next one after it
  // has ended.
  //
  // If a power cut can take changes back, Bookmark() must not return the saved bookmark after one,
  // because this copy may lack what it has confirmed. Return an empty one, and the node replaces
  // the data. (A RocksStore keeps its data, under the bookmark of a copy that is not in sync.)
  using Wait = absl::AnyInvocable<absl::Status()>;
  virtual Wait Sync(std::string_view /*bookmark*/) { return nullptr; }
  // True while the store delays its syncs on purpose and the disk makes progress, as in a write
  // stall of RocksDB. A primary whose sync is late is then not taken for one with a hung disk.
  virtual bool Throttled() { return false; }
  // How many bytes all calls of Apply() and Wake() on this object have changed so far, roughly. It
  // never falls, and is asked around each such call. The service slows writers down, and keeps the
  // disk's reserve, by the growth of this number or by the size of the record, whichever is larger.
  // So implement it if a small record can make a large change.
  virtual uint64_t ChangedBytes() const { return 0; }
  // Null: no log is kept on disk. The result lives as long as the state machine.
  virtual LogStore* log_store() { return nullptr; }
  // A second LogStore, for the answers that Service::WriteOnce remembers. Without it a copy that
  // has restarted cannot tell whether it has executed a write from before, and refuses its repeats.
  virtual LogStore* request_store() { return nullptr; }

  // --- For placement ---------------------------------------------------------------------------
  // Roughly how much data there is, so that shards are spread by their size. Called once a second.
  // Shards that say less than 16 MiB are spread by their number.
  virtual uint64_t Bytes() { return 0; }
  // Whether Apply() would free space, or take none. While too few copies of the shard have free
  // space, only such records are executed. Must change nothing.
  virtual bool Frees(const Change& /*record*/) { return false; }
};

// The state machines of a process: one for each shard that has a copy there.
//
// Calls come one at a time. Open() and Erase() may take long, and come on another thread if the
// service has one (Service::Ports::run_aside, as in a Server). A state machine is used on the
// thread of the service, and destroyed before its shard is opened again, or erased.
class StateMachines {
 public:
  virtual ~StateMachines() = default;

  // The state machine with what is stored of this shard, or an empty one. After an error the node
  // gives up its part in the cluster. Only ServerOptions::export_to asks for the ids that had
  // the data of a process with one shard: zero, and all bits set for its copy of a second shard.
  virtual absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& shard) = 0;
  // The shards of which earlier processes have left data. An error keeps the service from starting.
  virtual absl::StatusOr<std::vector<ShardId>> Stored() { return std::vector<ShardId>(); }
  // Whether the data outlasts the process. A cluster of such nodes begins only by an operator's
  // word even on loopback addresses, because a node in the wrong directory looks like a new one.
  virtual bool Durable() const { return true; }
  // Deletes the data of a shard that has moved to other nodes. After an error it is called again.
  virtual absl::Status Erase(const ShardId& /*shard*/) { return absl::OkStatus(); }
  // On how many threads a Server runs Open(), Erase() and the waits of Sync(), in the order in
  // which they came. From 1 to 256, and else clamped. State machines that share a log do best with
  // 1, if the first wait syncs for all of them.
  virtual int SyncThreads() const { return 32; }
  // How many state machines a Server may call at the same time, on as many threads, of which the
  // loop's is one. From 1 to 256, and else clamped; asked at the start. Above 1, the calls of one
  // state machine and of its LogStores still come one at a time, in the same order, and each sees
  // what the earlier ones did. But they may come on any of those threads, beside the calls of other
  // shards: so state machines must lock what they share, and must not call the service. The loop's
  // thread waits meanwhile, so no callback or other code of the program runs beside them there.
  //
  // Requests are then gathered for the next batch, as far as ServiceOptions::max_waiting allows. So
  // Service::Done may still be called before a request returns. More threads pay if a batch of a
  // shard takes some 50 microseconds or more.
  virtual int ApplyThreads() const { return 1; }
  // These shards are about to be opened, for stores that create many at less cost than each alone.
  // Comes as Open() does.
  virtual void Prepare(const std::vector<ShardId>& /*shards*/) {}

  struct Space {
    uint64_t free = 0, total = 0;  // Bytes.
  };
  // Of the disk with the data. Empty: not known, and then the service keeps no reserve. Unlike the
  // other calls it comes at each Service::kTick on the thread of the service, perhaps beside them.
  virtual std::optional<Space> space() const { return std::nullopt; }
  // The paths of damaged data that was set aside, and that an operator may yet salvage. `status`
  // and `recover` of clusterkit-ctl name the first 16. It comes with each Service::Report(), on the
  // thread of the service and perhaps beside the other calls. Must not throw.
  virtual std::vector<std::string> DamagedFolders() const { return {}; }
};

// For a state machine whose data ends with the process.
template <typename Machine>
class InMemory final : public StateMachines {
 public:
  InMemory() = default;
  explicit InMemory(int apply_threads) : apply_threads_(apply_threads) {}

  bool Durable() const override { return false; }
  int ApplyThreads() const override { return apply_threads_; }
  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& /*shard*/) override {
    return std::unique_ptr<StateMachine>(std::make_unique<Machine>());
  }

 private:
  int apply_threads_ = 1;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STATE_MACHINE_H_
