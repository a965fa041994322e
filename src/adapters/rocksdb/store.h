// A RocksStore over a database that is open.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_STORE_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_STORE_H_

#include <memory>

#include "adapters/rocksdb/database.h"
#include "clusterkit/rocksdb/store.h"

namespace clusterkit::rocks {

// The functions that the user has given.
struct Program {
  RocksStore::ApplyRecord apply;
  RocksStore::AnswerQuery answer;
  decltype(RocksOptions::next_wake) next_wake;
  decltype(RocksOptions::wake) wake;
};
// InvalidArgument: see RocksStore::Open.
absl::StatusOr<Program> ProgramOf(const RocksOptions& options, RocksStore::ApplyRecord apply,
                                  RocksStore::AnswerQuery answer);

// With an absolute path, because the host may change its working directory.
RocksOptions Anchored(RocksOptions options);

std::unique_ptr<RocksStore> NewStore(std::shared_ptr<Database> database, Program program);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_STORE_H_
