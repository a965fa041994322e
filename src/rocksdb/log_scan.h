// How far a write-ahead log or a MANIFEST of RocksDB is whole, and what lies behind that point.

#ifndef CLUSTERKIT_SRC_ROCKSDB_LOG_SCAN_H_
#define CLUSTERKIT_SRC_ROCKSDB_LOG_SCAN_H_

#include <rocksdb/file_system.h>

#include <cstdint>
#include <optional>

namespace clusterkit::rocks {

struct LogScan {
  uint64_t bytes = 0;        // Of the file.
  uint64_t whole_bytes = 0;  // The records up to here are intact.

  // The rest holds other bytes than were written. Otherwise it is the beginning of one record.
  bool spoilt = false;
  // The rest ends in zeros that begin with it, or at the border of a sector.
  bool zeroed = false;
  // The first broken record differs from an intact one in a single bit.
  bool bit_flipped = false;
  // A record begins behind the broken one, and was written after it.
  bool record_follows = false;
  // The file has the format of recycled logs, which releases up to 0.4 let a program choose. The
  // fields above, but for `bytes`, then mean nothing.
  bool recycled = false;

  // Of a write-ahead log: the sequence number of its first record, and of the record that would
  // follow the intact ones. They are empty without such records, and if the log is compressed.
  std::optional<uint64_t> first_sequence, next_sequence;
};

// Reads `file` to its end. `has_batches`: it is a write-ahead log.
::rocksdb::IOStatus ScanLog(::rocksdb::FSSequentialFile& file, bool has_batches, LogScan& scan);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_LOG_SCAN_H_
