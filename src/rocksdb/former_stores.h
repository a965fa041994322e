// The databases of a process with one shard, for their export: PATH, and that of a guest in
// PATH.shards. See service/migration/former_layout.h.

#ifndef CLUSTERKIT_SRC_ROCKSDB_FORMER_STORES_H_
#define CLUSTERKIT_SRC_ROCKSDB_FORMER_STORES_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/rocksdb/store.h"

namespace clusterkit::rocks {

// RocksDB rewrites a database as it opens it, and the store completes it from its intent log. So
// this class opens copies, which it keeps in PATH.export-scratch.
class FormerStores {
 public:
  explicit FormerStores(const RocksOptions& options) : options_(options) {}  // They outlive this.
  FormerStores(const FormerStores&) = delete;
  FormerStores& operator=(const FormerStores&) = delete;
  ~FormerStores();

  static bool Has(const ShardId& id);
  // Opens nothing. Empty: the process has no such databases, or has gone on to many shards.
  std::vector<ShardId> Stored() const;
  // REQUIRES: Has(id), and the store of the last call is gone.
  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& id,
                                                     const RocksStore::ApplyRecord& apply,
                                                     const RocksStore::AnswerQuery& answer);

 private:
  // Copies the database in `path`, and returns the options that lead to the copy.
  RocksOptions CopyOf(const std::string& path);

  const RocksOptions& options_;
  std::string scratch_;  // Empty: nothing was copied.
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_FORMER_STORES_H_
