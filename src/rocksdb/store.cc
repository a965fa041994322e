// Changes gather in memory, and each sync writes them to the database on its own thread. Reads look
// at the newest changes first, then at those of the last sync, and then at the database.

#include "rocksdb/store.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "rocksdb/changes.h"
#include "rocksdb/database.h"
#include "rocksdb/slot_cursor.h"

namespace clusterkit::rocks {
namespace {

constexpr size_t kPieceBytes = 60000;

// Four bytes of length, the low one first, and the text. A piece is keys and values in turn.
void AppendText(std::string& out, std::string_view text) {
  for (int shift = 0; shift < 32; shift += 8)
    out.push_back(static_cast<char>(text.size() >> shift));
  out.append(text);
}

std::optional<std::string_view> TakeText(std::string_view& in) {
  if (in.size() < 4) return std::nullopt;
  size_t size = 0;
  for (int byte = 3; byte >= 0; --byte) size = size << 8 | static_cast<uint8_t>(in[byte]);
  if (in.size() - 4 < size) return std::nullopt;
  const std::string_view text = in.substr(4, size);
  in.remove_prefix(4 + size);
  return text;
}

class Store final : public RocksStore, private LogStore {
 public:
  Store(std::shared_ptr<Database> database, ApplyRecord apply, AnswerQuery answer)
      : database_(std::move(database)), apply_(std::move(apply)), answer_(std::move(answer)) {
    next_.bookmark = database_->bookmark();
    for (const auto& [number, log] : database_->TakeLogs()) {
      std::string_view rest = log;
      while (const auto entry = TakeText(rest)) found_entries_.emplace_back(*entry);
      found_logs_.push_back(number);
      next_log_ = number + 1;
    }
  }

  absl::StatusOr<std::string> Apply(const Change& record) override {
    Data data(this, record.slot);
    std::string answer = apply_(data, record.data);
    CLUSTERKIT_RETURN_IF_ERROR(failure_);
    next_.bookmark = record.bookmark;
    return answer;
  }

  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    const Data data(this, slot);
    std::string answer = answer_(data, query);
    CLUSTERKIT_RETURN_IF_ERROR(failure_);
    return answer;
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
  }

  absl::Status Restore(const Change& piece, bool first) override {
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

  std::string Bookmark() override { return next_.bookmark; }

  Wait Sync(std::string_view bookmark) override {
    if (!failure_.ok()) return [failure = failure_] { return failure; };
    next_.bookmark = bookmark;
    if (!next_.log.empty()) logs_[next_.log_number = next_log_++] = last_index_;
    auto changes = std::make_shared<const Changes>(std::exchange(next_, Changes()));
    next_.bookmark = bookmark;
    last_index_ = 0;
    // The sync before has ended, so the database has its changes. They are freed off the loop.
    return [write = database_->Write(changes), earlier = std::exchange(last_, changes)]() mutable {
      earlier.reset();
      return write();
    };
  }

  bool Throttled() override { return database_->Throttled(); }
  LogStore* log_store() override { return this; }
  uint64_t Bytes() override { return database_->Bytes(); }

 private:
  class Data final : public SlotData {
   public:
    Data(Store* store, SlotId slot) : store_(store), slot_(slot) {}

    SlotId slot() const override { return slot_; }
    std::optional<std::string> Get(std::string_view key) const override {
      return store_->Get(slot_, key);
    }
    void Scan(std::string_view from,
              absl::FunctionRef<bool(std::string_view, std::string_view)> visit) const override {
      const std::unique_ptr<SlotCursor> cursor = store_->Walk(slot_, from);
      while (cursor->Valid() && visit(cursor->key(), cursor->value())) cursor->Next();
      store_->failure_.Update(cursor->status());
    }
    void Put(std::string_view key, std::string_view value) override {
      store_->Edit(slot_).keys.insert_or_assign(std::string(key), std::string(value));
    }
    void Delete(std::string_view key) override {
      store_->Edit(slot_).keys.insert_or_assign(std::string(key), std::nullopt);
    }

   private:
    Store* store_;
    SlotId slot_;
  };

  void AppendEntry(uint64_t index, std::string_view entry) override {
    AppendText(next_.log, entry);
    last_index_ = std::max(last_index_, index);
  }

  void TrimEntries(uint64_t index) override {
    if (last_index_ <= index) next_.log.clear();
    // The indexes of what an earlier process wrote are not known, but those of later logs are
    // greater.
    bool trims_found = index == UINT64_MAX;
    std::erase_if(logs_, [&](const auto& log) {
      if (log.second > index) return false;
      next_.trimmed_logs.push_back(log.first);
      return trims_found = true;
    });
    if (!trims_found) return;
    for (const uint64_t log : std::exchange(found_logs_, {})) next_.trimmed_logs.push_back(log);
  }

  std::vector<std::string> LoadEntries() override { return std::exchange(found_entries_, {}); }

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
  const ApplyRecord apply_;
  const AnswerQuery answer_;
  Changes next_;
  std::shared_ptr<const Changes> last_ = std::make_shared<Changes>();  // Of the last sync.
  absl::Status failure_;  // Not OK: `next_` may hold half a record, and is never written.
  uint64_t next_log_ = 0;
  uint64_t last_index_ = 0;            // The greatest one in `next_.log`.
  std::map<uint64_t, uint64_t> logs_;  // The greatest index in each log that this process wrote.
  std::vector<uint64_t> found_logs_;
  std::vector<std::string> found_entries_;
};

}  // namespace

std::unique_ptr<RocksStore> NewStore(std::shared_ptr<Database> database,
                                     RocksStore::ApplyRecord apply,
                                     RocksStore::AnswerQuery answer) {
  return std::make_unique<Store>(std::move(database), std::move(apply), std::move(answer));
}

}  // namespace clusterkit::rocks

namespace clusterkit {

absl::StatusOr<std::unique_ptr<RocksStore>> RocksStore::Open(const RocksOptions& options,
                                                             ApplyRecord apply,
                                                             AnswerQuery answer) {
  if (options.path.empty() || !apply || !answer) {
    return absl::InvalidArgumentError("a RocksStore needs a path, and both of its functions");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(std::shared_ptr<rocks::Database> database,
                              rocks::Database::Open(options));
  return rocks::NewStore(std::move(database), std::move(apply), std::move(answer));
}

}  // namespace clusterkit
