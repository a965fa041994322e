#include "sim/machine_on_disk.h"

#include <utility>

namespace clusterkit::sim {

MachineOnDisk::MachineOnDisk(std::function<std::unique_ptr<StateMachine>()> make, bool keeps_log)
    : make_(std::move(make)), machine_(make_()), keeps_log_(keeps_log) {}

void MachineOnDisk::Restart(Rng& rng) {
  // What is left may only be in the cache of the machine, so the next restart can still lose it.
  const size_t left = durable_ + rng.Below(journal_.size() - durable_ + 1);
  if (left == journal_.size()) return;
  journal_.resize(left);
  Replay();
}

bool MachineOnDisk::RollBack() {
  if (!snapshot_) return false;
  journal_ = *snapshot_;
  durable_ = journal_.size();
  log_ = Log();
  requests_ = requests_of_snapshot_;
  Replay();
  return true;
}

void MachineOnDisk::Log::AppendEntry(uint64_t index, std::string_view entry) {
  entries_.emplace_back(index, entry);
}

void MachineOnDisk::Log::TrimEntries(uint64_t index) {
  while (!entries_.empty() && entries_.front().first <= index) entries_.pop_front();
}

std::vector<std::string> MachineOnDisk::Log::LoadEntries() {
  std::vector<std::string> entries;
  for (const auto& [index, entry] : entries_) entries.push_back(entry);
  return entries;
}

void MachineOnDisk::Replay() {
  machine_ = make_();
  for (const Entry& entry : journal_) {
    const Change change = {entry.slot, entry.data, entry.bookmark, entry.time};
    // The service has heard the results already.
    if (entry.kind == Entry::Kind::kRecord) {
      (void)machine_->Apply(change);
    } else if (entry.kind == Entry::Kind::kWake) {
      (void)machine_->Wake(change);
    } else if (entry.kind == Entry::Kind::kFirstPiece || entry.kind == Entry::Kind::kPiece) {
      (void)machine_->Restore(change, entry.kind == Entry::Kind::kFirstPiece);
    }
  }
}

void MachineOnDisk::Note(Entry::Kind kind, const Change& change) {
  journal_.push_back(
      {kind, change.slot, std::string(change.data), std::string(change.bookmark), change.time});
}

absl::StatusOr<std::string> MachineOnDisk::Apply(const Change& record) {
  used_.Add(record.slot);
  Note(Entry::Kind::kRecord, record);
  return machine_->Apply(record);
}

absl::Status MachineOnDisk::Wake(const Change& record) {
  used_.Add(record.slot);
  Note(Entry::Kind::kWake, record);
  return machine_->Wake(record);
}

absl::StatusOr<std::string> MachineOnDisk::ReadAt(SlotId slot, std::string_view query,
                                                  absl::Time now) {
  return machine_->ReadAt(slot, query, now);
}

StateMachine::Pieces MachineOnDisk::Copy(SlotId slot) { return machine_->Copy(slot); }

absl::Status MachineOnDisk::Restore(const Change& piece, bool first) {
  if (!piece.data.empty() || used_.Contains(piece.slot)) {
    used_.Add(piece.slot);
    Note(first ? Entry::Kind::kFirstPiece : Entry::Kind::kPiece, piece);
    return machine_->Restore(piece, first);
  }
  // Each full copy empties thousands of slots that are empty already. They share one entry.
  if (journal_.size() > durable_ && journal_.back().kind == Entry::Kind::kEmptySlots) {
    journal_.back().bookmark = piece.bookmark;
  } else {
    Note(Entry::Kind::kEmptySlots, piece);
  }
  return absl::OkStatus();
}

std::string MachineOnDisk::Bookmark() { return journal_.empty() ? "" : journal_.back().bookmark; }

StateMachine::Wait MachineOnDisk::Sync(std::string_view bookmark) {
  Note(Entry::Kind::kSync, {SlotId{}, "", bookmark});
  return [this, synced = journal_.size()] {
    durable_ = synced;
    return absl::OkStatus();
  };
}

}  // namespace clusterkit::sim
