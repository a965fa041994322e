// Each sync hands its changes to the folder's Writer. They stay in memory until RocksDB has them,
// in two generations. Reads look at the young one first, then at the old one, and then at the
// database.

#include "adapters/rocksdb/store.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/container/inlined_vector.h"
#include "adapters/rocksdb/batched_log.h"
#include "adapters/rocksdb/changes.h"
#include "adapters/rocksdb/damaged_folders.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/opening.h"
#include "adapters/rocksdb/slot_cursor.h"
#include "adapters/rocksdb/texts.h"
#include "base/status_macros.h"

namespace clusterkit::rocks {
namespace {

constexpr size_t kPieceBytes = 60000;

class Store final : public RocksStore {
 public:
  Store(std::shared_ptr<Database> database, Program program)
      : database_(std::move(database)),
        program_(std::move(program)),
        records_(kRecordLog, database_->TakeLogs(kRecordLog)),
        requests_(kRequestLog, database_->TakeLogs(kRequestLog)) {}

  absl::StatusOr<std::string> Apply(const Change& record) override {
    Data data(this, record.slot, record.time);
    std::string answer = program_.apply(data, record.data);
    CLUSTERKIT_RETURN_IF_ERROR(failure_);
    CLUSTERKIT_RETURN_IF_ERROR(data.Keep());
    bookmark_ = record.bookmark;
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
    CLUSTERKIT_RETURN_IF_ERROR(data.Keep());
    bookmark_ = record.bookmark;
    return absl::OkStatus();
  }

  Pieces Copy(SlotId slot) override {
    if (!failure_.ok()) return [failure = failure_] { return failure; };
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
    if (first) young_->Clear(piece.slot);
    for (std::string_view rest = piece.data; !rest.empty();) {
      const auto key = TakeText(rest), value = TakeText(rest);
      if (!key || !value) {
        return failure_ = absl::InvalidArgumentError(
                   "a peer has sent a piece that no RocksStore made: run the same program on all "
                   "nodes");
      }
      young_->Set(piece.slot, *key, std::string(*value));
    }
    bookmark_ = piece.bookmark;
    return absl::OkStatus();
  }

  bool IsEmpty() override {
    const auto range = database_->Seek(Database::Key(0), Database::Key(kSlotCount));
    return young_->empty() && old_ == nullptr && !range->at->Valid() && range->at->status().ok();
  }

  std::string Bookmark() override { return bookmark_; }

  Wait Sync(std::string_view bookmark) override {
    if (!failure_.ok()) return [failure = failure_] { return failure; };
    bookmark_ = bookmark;
    constexpr size_t kRoomForHeads = 128;
    std::string changes;
    changes.reserve(kRoomForHeads + bookmark.size() + young_->UnsyncedBytes() +
                    records_.unsynced_bytes() + requests_.unsynced_bytes());
    database_->BeginChanges(bookmark, changes);
    young_->TakeChanges(changes);
    records_.TakeChanges(changes);
    requests_.TakeChanges(changes);
    Writer::Queued queued = database_->Write(std::move(changes));
    young_write_ = queued.number;
    std::shared_ptr<PendingKeys> dropped = DropInserted();
    if (dropped == nullptr) return std::move(queued.wait);
    // A large generation takes long to free, so that happens off the loop.
    return [wait = std::move(queued.wait), dropped = std::move(dropped)]() mutable {
      dropped.reset();
      return wait();
    };
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the lambda owns `wait`.
  }

  uint64_t ChangedBytes() const override { return changed_bytes_; }
  bool Throttled() override { return database_->Throttled(); }
  LogStore* log_store() override { return &records_; }
  LogStore* request_store() override { return &requests_; }
  // This call comes regularly, so an idle store gives its memory back, too.
  uint64_t Bytes() override {
    DropInserted();
    return database_->Bytes();
  }

 private:
  // Its changes are undone unless they are kept, and so when the program's function throws.
  class Data final : public SlotData {
   public:
    Data(Store* store, SlotId slot, absl::Time time = absl::UnixEpoch())
        : store_(store), slot_(slot), time_(time) {}

    ~Data() override { Undo(); }

    absl::Status Keep() {
      if (too_large_)
        return absl::OutOfRangeError("a key or a value has more than 4,095 MiB: store it in parts");
      undo_.clear();
      store_->changed_bytes_ += bytes_;
      return absl::OkStatus();
    }
    // Whether the changes would have halved what they touch. An overwrite takes space for a while.
    bool UndoAndJudge() {
      std::set<std::string> keys;
      for (const Former& former : undo_) keys.emplace(former.entry->key());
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
      if (!Fits(key) || !Fits(value)) return;
      store_->CloseGap(slot_, key);
      Set(key, std::string(value));
    }
    void Delete(std::string_view key) override {
      if (Fits(key)) Set(key, std::nullopt);
    }

   private:
    using Former = PendingKeys::Former;

    // The intent log and RocksDB have 32 bits for a length.
    bool Fits(std::string_view text) {
      const bool fits = text.size() <= size_t{4095} << 20;
      too_large_ = too_large_ || !fits;
      return fits;
    }
    void Set(std::string_view key, std::optional<std::string> value) {
      // A failed allocation can leave the pending keys half changed, beyond any undoing.
      absl::Cleanup give_up = [this] {
        undo_.clear();
        store_->failure_ = store_->out_of_memory_;
      };
      bytes_ += sizeof(PendingKeys::Entry) + key.size() + (value ? value->size() : 0);
      undo_.push_back(store_->young_->Set(slot_, key, std::move(value)));
      std::move(give_up).Cancel();
    }
    void Undo() {
      if (!undo_.empty()) store_->gaps_.erase(slot_);
      for (; !undo_.empty(); undo_.pop_back()) store_->young_->Undo(std::move(undo_.back()));
    }

    Store* store_;
    SlotId slot_;
    absl::Time time_;
    absl::InlinedVector<Former, 4> undo_;
    uint64_t bytes_ = 0;  // Of the changes.
    bool too_large_ = false;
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

  // Returns the generation that is not needed any more, if there is one.
  std::shared_ptr<PendingKeys> DropInserted() {
    std::shared_ptr<PendingKeys> dropped;
    if (database_->HasInserted(old_write_)) dropped.swap(old_);
    if (old_ != nullptr || young_->empty() || young_->has_unsynced()) return dropped;
    old_ = std::exchange(young_, std::make_shared<PendingKeys>());
    old_write_ = young_write_;
    return dropped;
  }

  std::optional<std::string> Get(SlotId slot, std::string_view key) {
    for (const PendingKeys* keys : {young_.get(), old_.get()}) {
      if (const auto* value = keys != nullptr ? keys->Find(slot, key) : nullptr) return *value;
    }
    absl::StatusOr<std::optional<std::string>> stored =
        database_->Get(Database::Key(slot.value, key));
    failure_.Update(stored.status());
    return std::move(stored).value_or(std::nullopt);
  }

  std::unique_ptr<SlotCursor> Walk(SlotId slot, std::string_view from) const {
    return std::make_unique<SlotCursor>(database_, slot, from, PendingChanges{young_, old_});
  }

  const std::shared_ptr<Database> database_;  // Syncs and cursors may outlive the store.
  const Program program_;
  std::string bookmark_ = database_->bookmark();
  std::shared_ptr<PendingKeys> young_ = std::make_shared<PendingKeys>(), old_;
  uint64_t young_write_ = 0, old_write_ = 0;  // The last write with changes of each generation.
  uint64_t changed_bytes_ = 0;
  absl::btree_map<SlotId, Gap> gaps_;
  // Made in advance, because its text needs memory.
  const absl::Status out_of_memory_ = absl::ResourceExhaustedError(
      "the memory has run out amid a write: restart the node with more memory");
  absl::Status failure_;  // Not OK: `young_` may hold half a record, and is never written.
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
