// Changes gather in memory, and each sync writes them to the database on its own thread. Reads look
// at the newest changes first, then at those of the last sync, and then at the database.

#include "rocksdb/store.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "base/status_macros.h"
#include "rocksdb/batched_log.h"
#include "rocksdb/changes.h"
#include "rocksdb/damaged_folders.h"
#include "rocksdb/database.h"
#include "rocksdb/opening.h"
#include "rocksdb/slot_cursor.h"
#include "rocksdb/texts.h"

namespace clusterkit::rocks {
namespace {

constexpr size_t kPieceBytes = 60000;

class Store final : public RocksStore {
 public:
  Store(std::shared_ptr<Database> database, Program program)
      : database_(std::move(database)),
        program_(std::move(program)),
        records_(database_->TakeLogs(kRecordLog)),
        requests_(database_->TakeLogs(kRequestLog)) {
    next_.bookmark = database_->bookmark();
  }

  absl::StatusOr<std::string> Apply(const Change& record) override {
    Data data(this, record.slot, record.time);
    std::string answer = program_.apply(data, record.data);
    CLUSTERKIT_RETURN_IF_ERROR(failure_);
    data.Keep();
    next_.bookmark = record.bookmark;
    return answer;
  }

  // The record is tried, and undone.
  bool Frees(const Change& record) override {
    Data data(this, record.slot, record.time);
    program_.apply(data, record.data);
    return data.UndoAndJudge() && failure_.ok();
  }

  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    return ReadAt(slot, query, absl::UnixEpoch());
  }

  absl::StatusOr<std::string> ReadAt(SlotId slot, std::string_view query, absl::Time now) override {
    const Data data(this, slot, now);
    std::string answer = program_.answer(data, query);
    CLUSTERKIT_RETURN_IF_ERROR(failure_);
    return answer;
  }

  absl::Time NextWake(SlotId slot) override {
    if (!program_.next_wake) return absl::InfiniteFuture();
    const absl::Time time = program_.next_wake(Data(this, slot));
    return failure_.ok() ? time : absl::InfinitePast();  // Wake() reports the failure.
  }

  absl::Status Wake(const Change& record) override {
    Data data(this, record.slot, record.time);
    if (program_.wake) program_.wake(data);
    CLUSTERKIT_RETURN_IF_ERROR(failure_);
    data.Keep();
    next_.bookmark = record.bookmark;
    return absl::OkStatus();
  }

  Pieces Copy(SlotId slot) override {
    return [cursor = Walk(slot, "")]() -> absl::StatusOr<std::string> {
      std::string piece;
      for (; piece.size() < kPieceBytes && cursor->Valid(); cursor->Next()) {
        AppendText(piece, cursor->key());
        AppendText(piece, cursor->value());
      }
      CLUSTERKIT_RETURN_IF_ERROR(cursor->status());
      return piece;
    };
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the lambda owns `cursor`.
  }

  absl::Status Restore(const Change& piece, bool first) override {
    gaps_.erase(piece.slot);
    if (first) next_.slots.erase(piece.slot);
    SlotChanges& changes = Edit(piece.slot);
    changes.cleared = changes.cleared || first;
    for (std::string_view rest = piece.data; !rest.empty();) {
      const auto key = TakeText(rest), value = TakeText(rest);
      if (!key || !value) {
        return failure_ = absl::InvalidArgumentError(
                   "a peer has sent a piece that no RocksStore made: run the same program on all "
                   "nodes");
      }
      changes.keys.insert_or_assign(changes.keys.end(), std::string(*key), std::string(*value));
    }
    next_.bookmark = piece.bookmark;
    return absl::OkStatus();
  }

  bool IsEmpty() override {
    const auto range = database_->Seek(Database::Key(0), Database::Key(kSlotCount));
    return next_.slots.empty() && last_->slots.empty() && !range->at->Valid() &&
           range->at->status().ok();
  }

  std::string Bookmark() override { return next_.bookmark; }

  Wait Sync(std::string_view bookmark) override {
    if (!failure_.ok()) return [failure = failure_] { return failure; };
    next_.bookmark = bookmark;
    next_.logs = {records_.TakeChanges(), requests_.TakeChanges()};
    auto changes = std::make_shared<const Changes>(std::exchange(next_, Changes()));
    next_.bookmark = bookmark;
    // The sync before has ended, so the database has its changes. They are freed off the loop.
    return [write = database_->Write(changes), earlier = std::exchange(last_, changes)]() mutable {
      earlier.reset();
      return write();
    };
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the lambda owns `write`.
  }

  bool Throttled() override { return database_->Throttled(); }
  std::vector<std::string> DamagedFolders() const override {
    return UnsalvagedFolders(database_->path());
  }
  LogStore* log_store() override { return &records_; }
  LogStore* request_store() override { return &requests_; }
  uint64_t Bytes() override { return database_->Bytes(); }

 private:
  // Its changes are undone unless they are kept, and so when the program's function throws.
  class Data final : public SlotData {
   public:
    Data(Store* store, SlotId slot, absl::Time time = absl::UnixEpoch())
        : store_(store), slot_(slot), time_(time) {}

    ~Data() override { Undo(); }

    void Keep() { undo_.clear(); }
    // Whether the changes would have halved what they touch. An overwrite takes space for a while.
    bool UndoAndJudge() {
      std::set<std::string> keys;
      for (const Former& former : undo_) keys.insert(former.key);
      const auto measure = [&] {
        int64_t bytes = 0;
        for (const std::string& key : keys) {
          if (const auto value = Get(key)) bytes += std::ssize(key) + std::ssize(*value);
        }
        return bytes;
      };
      const int64_t after = measure();
      Undo();
      return 2 * after <= measure();
    }

    SlotId slot() const override { return slot_; }
    absl::Time time() const override { return time_; }
    std::optional<std::string> Get(std::string_view key) const override {
      return store_->Get(slot_, key);
    }
    void Scan(std::string_view from,
              absl::FunctionRef<bool(std::string_view, std::string_view)> visit) const override {
      const std::unique_ptr<SlotCursor> cursor = store_->WalkPastGap(slot_, from);
      while (cursor->Valid() && visit(cursor->key(), cursor->value())) cursor->Next();
      store_->failure_.Update(cursor->status());
    }
    void Put(std::string_view key, std::string_view value) override {
      store_->CloseGap(slot_, key);
      Set(key, std::string(value));
    }
    void Delete(std::string_view key) override { Set(key, std::nullopt); }

   private:
    struct Former {
      std::string key;
      bool pending = false;  // The key had a change, which was:
      std::optional<std::string> value;
    };

    void Set(std::string_view key, std::optional<std::string> value) {
      const auto [entry, added] = store_->Edit(slot_).keys.try_emplace(std::string(key));
      undo_.push_back({entry->first, !added, std::exchange(entry->second, std::move(value))});
    }
    void Undo() {
      if (undo_.empty()) return;
      store_->gaps_.erase(slot_);
      auto& keys = store_->Edit(slot_).keys;
      for (; !undo_.empty(); undo_.pop_back()) {
        Former& former = undo_.back();
        if (former.pending) {
          keys[former.key] = std::move(former.value);
        } else {
          keys.erase(former.key);
        }
      }
    }

    Store* store_;
    SlotId slot_;
    absl::Time time_;
    absl::InlinedVector<Former, 4> undo_;
  };

  // No key of a slot lies from `first` up to `end`.
  struct Gap {
    std::string first, end;
  };

  // A queue is scanned from its beginning, where the tombstones of all that it has held pile up.
  std::unique_ptr<SlotCursor> WalkPastGap(SlotId slot, std::string_view from) {
    constexpr size_t kMostKeyBytes = 128;
    const auto gap = gaps_.find(slot);
    const bool skips = gap != gaps_.end() && gap->second.first <= from && from < gap->second.end;
    std::unique_ptr<SlotCursor> cursor = Walk(slot, skips ? gap->second.end : from);
    if (from.size() > kMostKeyBytes || !cursor->status().ok()) return cursor;
    std::string end(cursor->Valid() ? cursor->key().substr(0, kMostKeyBytes) : "\xff");
    if (skips) {
      gap->second.end = std::max(gap->second.end, end);
    } else if (from < end) {
      gaps_[slot] = {std::string(from), std::move(end)};
    }
    return cursor;
  }
  void CloseGap(SlotId slot, std::string_view key) {
    const auto gap = gaps_.empty() ? gaps_.end() : gaps_.find(slot);
    if (gap != gaps_.end() && gap->second.first <= key && key < gap->second.end)
      gap->second.end = key;
  }

  SlotChanges& Edit(SlotId slot) {
    std::shared_ptr<SlotChanges>& changes = next_.slots[slot];
    if (changes == nullptr) changes = std::make_shared<SlotChanges>();
    if (changes.use_count() > 1) changes = std::make_shared<SlotChanges>(*changes);
    return *changes;
  }

  PendingChanges PendingOf(SlotId slot) const {
    const auto find = [slot](const Changes& changes) {
      const auto found = changes.slots.find(slot);
      return found == changes.slots.end() ? nullptr : found->second;
    };
    return {find(next_), find(*last_)};
  }

  std::optional<std::string> Get(SlotId slot, std::string_view key) {
    for (const auto& changes : PendingOf(slot)) {
      if (changes == nullptr) continue;
      const auto found = changes->keys.find(key);
      if (found != changes->keys.end()) return found->second;
      if (changes->cleared) return std::nullopt;
    }
    absl::StatusOr<std::optional<std::string>> stored =
        database_->Get(Database::Key(slot.value, key));
    failure_.Update(stored.status());
    return std::move(stored).value_or(std::nullopt);
  }

  std::unique_ptr<SlotCursor> Walk(SlotId slot, std::string_view from) const {
    return std::make_unique<SlotCursor>(database_, slot, from, PendingOf(slot));
  }

  const std::shared_ptr<Database> database_;  // Syncs and cursors may outlive the store.
  const Program program_;
  Changes next_;
  absl::btree_map<SlotId, Gap> gaps_;
  std::shared_ptr<const Changes> last_ = std::make_shared<Changes>();  // Of the last sync.
  absl::Status failure_;  // Not OK: `next_` may hold half a record, and is never written.
  BatchedLog records_, requests_;
};

}  // namespace

std::unique_ptr<RocksStore> NewStore(std::shared_ptr<Database> database, Program program) {
  return std::make_unique<Store>(std::move(database), std::move(program));
}

RocksOptions Anchored(RocksOptions options) {
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::absolute(options.path, error);
  if (!options.path.empty() && !error) options.path = whole;
  return options;
}

absl::StatusOr<Program> ProgramOf(const RocksOptions& options, RocksStore::ApplyRecord apply,
                                  RocksStore::AnswerQuery answer) {
  if (options.path.empty() || !apply || !answer) {
    return absl::InvalidArgumentError("a RocksStore needs a path, and both of its functions");
  }
  if (!options.next_wake != !options.wake) {
    return absl::InvalidArgumentError("set both RocksOptions::next_wake and wake, or neither");
  }
  return Program{std::move(apply), std::move(answer), options.next_wake, options.wake};
}

}  // namespace clusterkit::rocks

namespace clusterkit {

absl::StatusOr<std::unique_ptr<RocksStore>> RocksStore::Open(const RocksOptions& options,
                                                             ApplyRecord apply,
                                                             AnswerQuery answer) {
  CLUSTERKIT_ASSIGN_OR_RETURN(rocks::Program program,
                              rocks::ProgramOf(options, std::move(apply), std::move(answer)));
  CLUSTERKIT_ASSIGN_OR_RETURN(
      std::shared_ptr<rocks::Folder> folder,
      rocks::OpenForStores(rocks::Anchored(options), rocks::Folder::Use::kOneStore));
  CLUSTERKIT_ASSIGN_OR_RETURN(
      std::shared_ptr<rocks::Database> database,
      rocks::Database::Open(std::move(folder), ::rocksdb::kDefaultColumnFamilyName));
  return rocks::NewStore(std::move(database), std::move(program));
}

}  // namespace clusterkit
