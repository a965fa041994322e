#include "adapters/rocksdb/crc32c.h"

#include <rocksdb/file_checksum.h>

#include <cstring>
#include <memory>

#include "base/byte_order.h"

namespace clusterkit::rocks {

#ifdef __x86_64__
namespace {

// Distributions build RocksDB for the oldest processors, and so without this instruction.
[[gnu::target("sse4.2")]] uint32_t ByInstruction(std::string_view bytes) {
  uint64_t crc = UINT32_MAX;
  for (uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
    std::memcpy(&word, bytes.data(), sizeof word);
    crc = __builtin_ia32_crc32di(crc, word);
  }
  for (const char byte : bytes) crc = __builtin_ia32_crc32qi(crc, byte);
  return ~static_cast<uint32_t>(crc);
}

}  // namespace
#endif

uint32_t Crc32c(std::string_view bytes) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("sse4.2")) return ByInstruction(bytes);
#endif
  // RocksDB's own pointer is destroyed at exit(), while a global server may still sync.
  static const auto* const kFactory = new auto(::rocksdb::GetFileChecksumGenCrc32cFactory());
  const std::unique_ptr<::rocksdb::FileChecksumGenerator> crc =
      (*kFactory)->CreateFileChecksumGenerator({});
  crc->Update(bytes.data(), bytes.size());
  crc->Finalize();
  return static_cast<uint32_t>(NumberOf<std::endian::big>(crc->GetChecksum()));
}

}  // namespace clusterkit::rocks
