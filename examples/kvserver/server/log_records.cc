#include "kvserver/server/log_records.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "kvserver/data/crc64.h"
#include "kvserver/data/little_endian.h"

namespace kv {
namespace {

// The checksum of zeros must not be zero.
constexpr uint64_t kLogChecksumSeed = 1;

// After a power cut a file can have its new size without its new content.
bool IsBlank(std::string_view bytes) { return bytes.find_first_not_of('\0') == std::string::npos; }

absl::Status LogDamageAt(size_t position) {
  return absl::DataLossError(absl::StrCat("is damaged at offset ", position,
                                          ". Restore the file, or truncate it to ", position,
                                          " bytes to do without the later writes"));
}

}  // namespace

void SealLogRecord(std::string& record, uint64_t offset) {
  const std::string_view commands = std::string_view(record).substr(kLogRecordHeadBytes);
  std::string head;
  PutLittleEndian<uint64_t>(head, commands.size());
  PutLittleEndian(head, offset);
  PutLittleEndian(head, Crc64(commands, kLogChecksumSeed));
  PutLittleEndian(head, Crc64(head, kLogChecksumSeed));
  std::ranges::copy(head, record.begin());
}

absl::StatusOr<size_t> ReadLogRecords(std::string_view file,
                                      absl::FunctionRef<absl::Status(const LogRecord&)> visit) {
  if (!file.starts_with(kLogFirstLine)) {
    if (kLogFirstLine.starts_with(file) || IsBlank(file)) return 0;
    if (!file.starts_with("kvserver log format ")) return LogDamageAt(0);
    return absl::FailedPreconditionError(
        "has the format of a newer release; this release reads format 1. Start the release that "
        "wrote the file");
  }
  size_t position = kLogFirstLine.size();
  while (file.size() - position >= kLogRecordHeadBytes) {
    const std::string_view head = file.substr(position, kLogRecordHeadBytes);
    std::string_view rest = file.substr(position + kLogRecordHeadBytes);
    const auto number = [head](size_t index) { return GetLittleEndian<uint64_t>(head, 8 * index); };
    bool sound = number(3) == Crc64(head.substr(0, 24), kLogChecksumSeed);
    if (sound && number(0) > rest.size()) break;
    const std::string_view commands = rest.substr(0, sound ? number(0) : 0);
    rest.remove_prefix(commands.size());
    sound = sound && number(2) == Crc64(commands, kLogChecksumSeed);
    if (!sound && IsBlank(rest)) break;
    if (!sound) return LogDamageAt(position);
    position = file.size() - rest.size();
    if (absl::Status status = visit({commands, number(1), position}); !status.ok()) return status;
  }
  return position;
}

}  // namespace kv
