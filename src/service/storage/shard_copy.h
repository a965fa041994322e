// The copy of a shard's data that this node holds: a state machine, and the log before it.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SHARD_COPY_H_
#define CLUSTERKIT_SERVICE_STORAGE_SHARD_COPY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"
#include "service/storage/copy_comparison.h"
#include "service/storage/copy_disk.h"
#include "service/storage/copy_log.h"
#include "service/storage/copy_machine.h"
#include "service/storage/slot_entries.h"
#include "service/storage/snapshot_install.h"
#include "service/time_slice.h"

namespace clusterkit {

// A leader executes records at once. A follower keeps them, and executes those that no failover can
// take back: so it has nothing to undo when another copy is elected that lacks the last ones. But
// if the data is on disk, it executes them at once, too, because only that makes them last.
//
// Thread-compatible.
class ShardCopy {
 public:
  // `machine` outlives this. `number` names the data, unless it has a name; see CopyId. The limits
  // are those of CopyLog and of CopyMachine::requests().
  ShardCopy(StateMachine* machine, uint64_t number, size_t max_log_bytes,
            size_t max_request_bytes = size_t{64} << 20);
  ShardCopy(const ShardCopy&) = delete;
  ShardCopy& operator=(const ShardCopy&) = delete;

  CopyLog& log() { return log_; }
  const CopyLog& log() const { return log_; }
  CopyMachine& machine() { return machine_; }
  const CopyMachine& machine() const { return machine_; }
  SnapshotInstall& snapshot() { return snapshot_; }
  const SnapshotInstall& snapshot() const { return snapshot_; }
  CopyDisk& disk() { return disk_; }
  CopyComparison& comparison() { return comparison_; }
  const absl::Status& health() const { return machine_.health(); }

  // Not OK: the bookmark could not be read; see DecodeBookmark(). The data is of no use then.
  const absl::Status& bookmark_status() const { return bookmark_status_; }
  // Whether the data is of this shard. If not, only Clear() helps. Data whose bookmark could not be
  // read may be of any shard, and stays until a snapshot replaces it.
  bool IsOf(const ShardId& shard) const { return label_.shard == LabelOf(shard); }
  void Ascribe(const ShardId& shard) { label_.shard = LabelOf(shard); }
  // Begins to drop the data. What comes is of this shard.
  void Clear(const ShardId& shard, uint64_t number, const TimeSlice& slice = TimeSlice());
  void GoOnClearing(const TimeSlice& slice);

  uint64_t number() const { return label_.number; }
  // What the executed records say of slots that have moved.
  const SlotLedger& ledger() const { return label_.ledger; }
  const Loading& loading() const { return label_.loading; }
  // All data of the shard is here, up to the end of the log.
  bool whole() const { return whole_; }
  // A snapshot has begun and not ended, and no leader has written to what Adopt() has made of it.
  bool partial() const;

  // --- As the leader -------------------------------------------------------------------------
  // What is here is all data of the shard from now on. Amid a snapshot, the slot that was arriving
  // becomes empty, and a load or a move whose slots may be missing begins again.
  void Adopt();
  // Writes the first record of the term. False: there are records of a later term here, or the
  // state machine has failed. `unclean`: an operator has given up what this copy lacks.
  // REQUIRES: whole().
  bool Lead(Epoch term, bool unclean = false, const ShardOrigin& origin = {});
  // After an error of the state machine the record is in the log as RecordHeader::failed.
  // REQUIRES: since Lead() nothing was called of the section below.
  absl::StatusOr<std::string> Execute(SlotId slot, std::string_view data,
                                      const RecordHeader& header = {});
  // Puts a query that has failed here at `time` into the log.
  void Refer(SlotId slot, std::string_view query, uint64_t time = 0);
  // Writes a record of another kind, and returns its offset.
  uint64_t Write(Record::Kind kind, SlotId slot, std::string_view data,
                 const RecordHeader& header = {});

  // --- As a follower -------------------------------------------------------------------------
  // The positions to which this copy can go back; see ShardLog::EndsDownTo. Empty: to none, because
  // a part of the data is of one time and a part of another.
  std::vector<Position> Ends() const;
  // The leader has everything up to here, and goes on from here. False: it cannot be done.
  bool GoBack(uint64_t offset);
  // False: it is not the next one. `encoded`: see ShardLog::Append.
  bool Append(const RecordView& record, std::string_view encoded = {});
  // See ShardLog::AppendRun. It executes nothing, so it takes no record that must be executed now.
  size_t AppendRun(std::string_view encoded);
  void ApplyUpTo(uint64_t offset);

  // --- Installing a snapshot: see SnapshotInstall -----------------------------------------------
  // The leader's `slots` replace those here, in ascending order, and then this copy has the
  // leader's `history`. Meanwhile records change the slots that are not missing.
  // REQUIRES: `slots` has all of snapshot().missing().
  void BeginReplacement(uint64_t number, TermHistory history, SlotLedger ledger,
                        const SlotSet& slots, const Loading& loading = {});
  // These two REQUIRE: snapshot().active().
  void ReplaceNext(const SlotPiece& piece);
  // The slot has no more pieces. Applies one deferred record, or else goes on to the next slot.
  void EndSlot();

  // Ends the process if the fields contradict each other, which no input can cause.
  void CheckInvariants() const;

 private:
  using Answer = CopyMachine::Answer;

  absl::Status Load(std::string_view text);
  // `record` is the one after the applied ones. Only a leader gives `answer`.
  void ApplyNext(const RecordView& record, Answer* answer = nullptr);
  // `complete`: see BookmarkFields. False: the state machine has failed.
  bool Carry(SlotId slot, const MachineCall& call, uint32_t complete, Answer* answer = nullptr);
  void TrimLog();
  void RestartAt(TermHistory history);

  CopyLabel label_;
  CopyLog log_;
  CopyMachine machine_;
  SnapshotInstall snapshot_;
  CopyDisk disk_{label_, log_, snapshot_, machine_};
  CopyComparison comparison_{log_, snapshot_, machine_};
  bool whole_ = false;
  absl::Status bookmark_status_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SHARD_COPY_H_
