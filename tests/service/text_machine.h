// A state machine whose slots are texts: each record is added at the end. It may be on disk.

#ifndef CLUSTERKIT_TESTS_SERVICE_TEXT_MACHINE_H_
#define CLUSTERKIT_TESTS_SERVICE_TEXT_MACHINE_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/service/state_machine.h"

namespace clusterkit {

struct TextLog final : LogStore {
  std::vector<std::pair<uint64_t, std::string>> entries;

  void AppendEntry(uint64_t index, std::string_view entry) override {
    entries.emplace_back(index, entry);
  }
  void TrimEntries(uint64_t index) override {
    std::erase_if(entries, [index](const auto& entry) { return entry.first <= index; });
  }
  std::vector<std::string> LoadEntries() override {
    std::vector<std::string> all;
    for (const auto& [index, entry] : entries) all.push_back(entry);
    return all;
  }
};

struct TextMachine : StateMachine, LogStore {
  std::map<uint16_t, std::string> texts;
  bool on_disk = false;
  std::string bookmark;
  bool keeps_log = false;
  std::vector<std::pair<uint64_t, std::string>> log;
  bool keeps_requests = true;
  TextLog requests;
  int applied = 0, reads = 0, copied = 0, restored = 0;
  size_t given = 0;  // Bytes, by copies.
  bool broken = false, uncopyable = false, tells_if_empty = false;
  bool saves_despite_error = false;  // A failed Apply() saves its bookmark too.
  size_t piece_bytes = 60000;
  uint64_t bytes_per_change = 0;  // As ChangedBytes() tells.
  bool saved = true;  // Nothing has changed since the last Sync(), which ends on another thread.

  absl::StatusOr<std::string> Apply(const Change& record) override {
    if (saves_despite_error) bookmark = record.bookmark;
    if (broken) return absl::ResourceExhaustedError("the disk is full");
    ++applied;
    std::atomic_ref(saved).store(false);
    bookmark = record.bookmark;
    return texts[record.slot.value] += record.data;
  }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view) override {
    ++reads;
    return texts[slot.value];
  }
  Pieces Copy(SlotId slot) override {
    ++copied;
    if (uncopyable)
      return []() -> absl::StatusOr<std::string> { return absl::OutOfRangeError(""); };
    const auto found = texts.find(slot.value);
    return [this, text = found == texts.end() ? "" : found->second, sent = size_t{0}]() mutable {
      const std::string piece = text.substr(sent, piece_bytes);
      sent += piece.size();
      given += piece.size();
      return piece;
    };
  }
  absl::Status Restore(const Change& piece, bool first) override {
    std::atomic_ref(saved).store(false);
    ++restored;
    bookmark = piece.bookmark;
    if (first) texts.erase(piece.slot.value);
    if (!piece.data.empty()) texts[piece.slot.value] += piece.data;
    return absl::OkStatus();
  }
  bool IsEmpty() override { return tells_if_empty && texts.empty(); }
  std::string Bookmark() override { return on_disk ? bookmark : ""; }
  Wait Sync(std::string_view last) override {
    bookmark = last;
    return [this] {
      std::atomic_ref(saved).store(true);
      return absl::OkStatus();
    };
  }
  uint64_t ChangedBytes() const override {
    return static_cast<uint64_t>(applied) * bytes_per_change;
  }
  LogStore* log_store() override { return keeps_log ? this : nullptr; }
  LogStore* request_store() override { return keeps_requests ? &requests : nullptr; }
  void AppendEntry(uint64_t index, std::string_view entry) override {
    log.emplace_back(index, entry);
  }
  void TrimEntries(uint64_t index) override {
    std::erase_if(log, [index](const auto& entry) { return entry.first <= index; });
  }
  std::vector<std::string> LoadEntries() override {
    std::vector<std::string> entries;
    for (const auto& [index, entry] : log) entries.push_back(entry);
    return entries;
  }
};

// The state machines of a node that gives no shard away, for a test that looks into them.
template <typename Machine = TextMachine>
struct OpenMachines final : StateMachines {
  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& /*shard*/) override {
    auto machine = std::make_unique<Machine>();
    machine->on_disk = on_disk;
    if (bytes_per_change > 0) machine->bytes_per_change = bytes_per_change;
    const std::lock_guard lock(mutex);
    opened.push_back(machine.get());
    return machine;
  }
  absl::StatusOr<std::vector<ShardId>> Stored() override { return stored; }
  bool Durable() const override { return false; }
  std::vector<Machine*> All() const {
    const std::lock_guard lock(mutex);
    return opened;
  }

  bool on_disk = false;
  size_t bytes_per_change = 0;
  std::vector<ShardId> stored;
  mutable std::mutex mutex;
  std::vector<Machine*> opened;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SERVICE_TEXT_MACHINE_H_
