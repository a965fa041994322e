// Keys and values in RocksDB, as a state machine.

#ifndef CLUSTERKIT_EXAMPLES_SHARDED_ROCKSDB_STORE_H_
#define CLUSTERKIT_EXAMPLES_SHARDED_ROCKSDB_STORE_H_

#include <rocksdb/db.h>

#include <algorithm>
#include <memory>
#include <string>

#include "clusterkit/service/state_machine.h"

// Records are "SET key value" and "DEL key", queries are keys. In the database a key begins with
// its slot, so that the data of a slot lies together.
class Store : public clusterkit::StateMachine {
 public:
  // Creates the database if there is none. `power_cuts`: what was acknowledged survives even that
  // all copies lose their power at once, and each write takes as long as their disks. Without it,
  // delete the database of a node that lost its power: it may lack what the node has confirmed.
  static absl::StatusOr<std::unique_ptr<Store>> Open(const std::string& path, bool power_cuts) {
    rocksdb::Options options;
    options.create_if_missing = true;
    rocksdb::DB* db = nullptr;
    if (auto opened = ToStatus(rocksdb::DB::Open(options, path, &db)); !opened.ok()) return opened;
    std::unique_ptr<Store> store(new Store(db, power_cuts));
    // Without a bookmark the data would count for none, and be dropped.
    if (auto read = ToStatus(db->Get({}, kBookmark, &store->bookmark_)); !read.ok()) return read;
    return store;
  }

  absl::StatusOr<std::string> Apply(const Change& record) override {
    const std::string_view words = record.data.substr(4), key = words.substr(0, words.find(' '));
    if (record.data.starts_with("SET ")) {
      next_.Put(Key(record.slot.value, key), words.substr(std::min(words.size(), key.size() + 1)));
    } else {
      next_.Delete(Key(record.slot.value, key));
    }
    bookmark_ = record.bookmark;
    if (auto saved = SaveBeyond(kMostInMemory); !saved.ok()) return saved;
    return "OK";
  }

  absl::StatusOr<std::string> Read(clusterkit::SlotId slot, std::string_view key) override {
    if (auto saved = SaveBeyond(0); !saved.ok()) return saved;
    std::string value;
    const rocksdb::Status found = db_->Get({}, Key(slot.value, key), &value);
    if (auto status = ToStatus(found); !status.ok()) return status;
    return found.ok() ? "VALUE " + value : "NONE";
  }

  // An iterator shows the database as it was when the iterator was made.
  Pieces Copy(clusterkit::SlotId slot) override {
    if (auto saved = SaveBeyond(0); !saved.ok()) return [saved] { return saved; };
    std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator({}));
    at->Seek(Key(slot.value));
    return [at = std::move(at), head = Key(slot.value)]() -> absl::StatusOr<std::string> {
      std::string piece;
      for (; piece.size() < kPieceBytes && at->Valid() && at->key().starts_with(head); at->Next()) {
        AppendText(piece, at->key().ToStringView().substr(head.size()));
        AppendText(piece, at->value().ToStringView());
      }
      if (auto status = ToStatus(at->status()); !status.ok()) return status;
      return piece;
    };
  }

  absl::Status Restore(const Change& piece, bool first) override {
    if (first) {
      const absl::StatusOr<std::string> before = Copy(piece.slot)();
      if (!before.ok()) return before.status();
      if (!before->empty()) next_.DeleteRange(Key(piece.slot.value), Key(piece.slot.value + 1));
    }
    for (std::string_view rest = piece.data; !rest.empty();) {
      const std::string_view key = TakeText(rest), value = TakeText(rest);
      next_.Put(Key(piece.slot.value, key), value);
    }
    bookmark_ = piece.bookmark;
    return SaveBeyond(kMostInMemory);
  }

  std::string Bookmark() override { return bookmark_; }

  Wait Sync(std::string_view bookmark) override {
    bookmark_ = bookmark;
    const absl::Status saved = Save();
    if (saved.ok() && !power_cuts_) return nullptr;
    return [this, saved] { return saved.ok() ? ToStatus(db_->SyncWAL()) : saved; };
  }

 private:
  static constexpr char kBookmark[] = "\xff\xff";  // Behind all slots.
  static constexpr size_t kPieceBytes = 60000, kMostInMemory = 1000000;

  Store(rocksdb::DB* db, bool power_cuts) : db_(db), power_cuts_(power_cuts) {}

  // Many changes and the last bookmark are one write: a crash loses all of them, or none.
  absl::Status Save() {
    next_.Put(kBookmark, bookmark_);
    const rocksdb::Status saved = db_->Write({}, &next_);
    next_.Clear();
    return ToStatus(saved);
  }
  absl::Status SaveBeyond(size_t bytes) {
    return next_.Count() > 0 && next_.GetDataSize() > bytes ? Save() : absl::OkStatus();
  }

  static std::string Key(int slot, std::string_view key = "") {
    return std::string{static_cast<char>(slot >> 8), static_cast<char>(slot & 0xff)} += key;
  }
  static absl::Status ToStatus(const rocksdb::Status& status) {
    if (status.ok() || status.IsNotFound()) return absl::OkStatus();
    return absl::DataLossError(status.ToString());
  }
  static void AppendText(std::string& piece, std::string_view text) {
    const auto size = static_cast<uint32_t>(text.size());
    piece.append(reinterpret_cast<const char*>(&size), sizeof(size)).append(text);
  }
  static std::string_view TakeText(std::string_view& piece) {
    uint32_t size = 0;
    piece.remove_prefix(piece.copy(reinterpret_cast<char*>(&size), sizeof(size)));
    const std::string_view text = piece.substr(0, size);
    piece.remove_prefix(text.size());
    return text;
  }

  const std::unique_ptr<rocksdb::DB> db_;
  const bool power_cuts_;
  rocksdb::WriteBatch next_;  // Changes that are not in the database yet.
  std::string bookmark_;      // Of the last change.
};

#endif  // CLUSTERKIT_EXAMPLES_SHARDED_ROCKSDB_STORE_H_
