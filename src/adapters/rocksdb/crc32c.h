// The checksum of RocksDB's logs, and of the intent log.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_CRC32C_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_CRC32C_H_

#include <cstdint>
#include <string_view>

namespace clusterkit::rocks {

uint32_t Crc32c(std::string_view bytes);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_CRC32C_H_
