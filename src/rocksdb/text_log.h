// RocksDB's text log, the file LOG.

#ifndef CLUSTERKIT_SRC_ROCKSDB_TEXT_LOG_H_
#define CLUSTERKIT_SRC_ROCKSDB_TEXT_LOG_H_

#include <rocksdb/env.h>

#include <memory>
#include <string>

namespace clusterkit::rocks {

// A thread-safe logger that drops the lines which it cannot write, and all if it cannot create the
// file. RocksDB's own logger fails an assertion at the first line after a failed write.
std::shared_ptr<::rocksdb::Logger> OpenTextLog(const std::string& path);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_TEXT_LOG_H_
