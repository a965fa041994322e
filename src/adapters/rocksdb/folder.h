// One RocksDB: how it is opened, its column families, and what becomes of damage.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_FOLDER_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_FOLDER_H_

#include <rocksdb/db.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "adapters/rocksdb/reclaimer.h"
#include "adapters/rocksdb/recovery_env.h"
#include "adapters/rocksdb/wal_entries.h"
#include "adapters/rocksdb/writer.h"
#include "clusterkit/rocksdb/store.h"

namespace clusterkit::rocks {

// Column families have one write-ahead log, so their writes can share a sync.
//
// Families(), Family(), Create() and Drop() are for one thread at a time. The rest is thread-safe.
class Folder {
 public:
  enum class Use { kOneStore, kManyStores };
  using FamilyPtr = std::shared_ptr<::rocksdb::ColumnFamilyHandle>;  // Must not outlive the folder.
  using Check = absl::FunctionRef<absl::Status(const std::shared_ptr<Folder>&)>;

  // See RocksStore::Open. Damage that `check` finds counts as any other. If `check` fails, it must
  // have kept no reference to the folder.
  static absl::StatusOr<std::shared_ptr<Folder>> Open(const RocksOptions& options, Use use,
                                                      Check check);

  // Syncs what is not synced yet.
  ~Folder();

  const std::string& path() const { return path_; }
  const ::rocksdb::Options& options() const { return options_; }
  ::rocksdb::Env& base_env() const { return *env_->target(); }  // As the program has set it.
  // The last process did not sync its writes, and they may not all be here. Only `check` can act on
  // this, because the evidence is gone afterwards.
  bool may_have_lost_writes() const { return may_have_lost_writes_; }
  ::rocksdb::DB& db() const { return *db_; }
  Reclaimer& reclaimer() { return *reclaimer_; }
  Writer& writer() { return writer_; }
  // Null: log entries are keys. Its Take() is for the thread of Family().
  WalEntries* wal_entries() {
    return options_.wal_filter == &wal_entries_ ? &wal_entries_ : nullptr;
  }

  std::vector<std::string> Families() const;
  // Creates the family if there is none of that name.
  absl::StatusOr<FamilyPtr> Family(const std::string& name);
  // Creates those that are missing. RocksDB writes the options of all families after each call.
  absl::Status Create(std::vector<std::string> names);
  // Atomic and durable. The files go with the last FamilyPtr.
  absl::Status Drop(const std::string& name);

  // For `check`. It syncs, whatever the options say.
  absl::Status WriteDurably(::rocksdb::WriteBatch& batch);
  // RocksDB holds writes back, and its flushes or compactions make progress.
  bool Throttled() const;
  // Damage is also noted in the folder, so that the next start sets the database aside.
  absl::Status Judge(const ::rocksdb::Status& status) const;

 private:
  class StallWatch;

  explicit Folder(const RocksOptions& options);
  static absl::StatusOr<std::shared_ptr<Folder>> OpenOnce(const RocksOptions& options, Use use,
                                                          Check check);
  ::rocksdb::Status OpenFamilies(const std::vector<std::string>& names);
  void Add(::rocksdb::ColumnFamilyHandle* handle);
  void TellDropped(const RocksOptions& options, const std::string& what) const;

  const std::string path_;
  const std::shared_ptr<StallWatch> stalls_;
  WalEntries wal_entries_;
  std::unique_ptr<RecoveryEnv> env_;
  bool may_have_lost_writes_ = false;
  bool in_use_ = false;  // Open() has returned it.
  ::rocksdb::Options options_;
  std::unique_ptr<::rocksdb::DB> db_;
  std::map<std::string, FamilyPtr> families_;  // Destroyed before the database.
  std::optional<Reclaimer> reclaimer_;
  Writer writer_;  // Last, because its thread uses the rest.
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_FOLDER_H_
