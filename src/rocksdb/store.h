// A RocksStore over a database that is open.

#ifndef CLUSTERKIT_SRC_ROCKSDB_STORE_H_
#define CLUSTERKIT_SRC_ROCKSDB_STORE_H_

#include <memory>

#include "clusterkit/rocksdb/store.h"
#include "rocksdb/database.h"

namespace clusterkit::rocks {

std::unique_ptr<RocksStore> NewStore(std::shared_ptr<Database> database,
                                     RocksStore::ApplyRecord apply, RocksStore::AnswerQuery answer);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_STORE_H_
