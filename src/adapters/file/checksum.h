// CRC-64/XZ: finds every burst of damage up to 64 bits, and others but for a chance of 2^-64.

#ifndef CLUSTERKIT_ADAPTERS_FILE_CHECKSUM_H_
#define CLUSTERKIT_ADAPTERS_FILE_CHECKSUM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace clusterkit::file {

uint64_t Checksum(std::string_view bytes);
// As the state file has it: 16 hex digits.
std::string ChecksumText(std::string_view bytes);
// The position of the byte, if `bytes` differs in exactly one from a text whose ChecksumText was
// `written`.
std::optional<size_t> FindChangedByte(std::string_view bytes, std::string_view written);

}  // namespace clusterkit::file

#endif  // CLUSTERKIT_ADAPTERS_FILE_CHECKSUM_H_
