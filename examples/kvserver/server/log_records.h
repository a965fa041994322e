// The format of a file of the append-only log.
//
// The file begins with the line "kvserver log format 1". Records follow, each of which is replayed
// whole or not at all. A record has four little-endian numbers of 64 bits, and then its commands
// in RESP. The numbers are the size of the commands, the replication offset after them, their
// CRC-64, and the CRC-64 of these three numbers.

#ifndef KVSERVER_SERVER_LOG_RECORDS_H_
#define KVSERVER_SERVER_LOG_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kv {

inline constexpr std::string_view kLogFirstLine = "kvserver log format 1\n";
inline constexpr size_t kLogRecordHeadBytes = 32;

// `record` has kLogRecordHeadBytes of room, and then the commands. This fills that room.
void SealLogRecord(std::string& record, uint64_t offset);

struct LogRecord {
  std::string_view commands;
  uint64_t offset = 0;
  size_t end = 0;  // In the file.
};

// Visits the records of a file, and returns the size of its sound part. That is less than the
// file's size if the last record is torn, as after a crash. DataLoss: data follows a damaged
// record. FailedPrecondition: the file has another format. An error of `visit` ends the reading.
absl::StatusOr<size_t> ReadLogRecords(std::string_view file,
                                      absl::FunctionRef<absl::Status(const LogRecord&)> visit);

}  // namespace kv

#endif  // KVSERVER_SERVER_LOG_RECORDS_H_
