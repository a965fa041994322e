#ifndef KVSERVER_DATA_RDB_DECODER_H_
#define KVSERVER_DATA_RDB_DECODER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvserver/data/keyspace.h"
#include "kvserver/data/rdb_encoder.h"
#include "kvserver/data/value_codec.h"

namespace kv {

struct RdbContents {
  RdbHead head;
  size_t keys = 0;
};

// Reads a snapshot as it comes in, written by kvserver, Redis or Valkey, into an empty
// keyspace. Keys that have expired are loaded too: whoever follows this data set has them as well,
// until it is told of their end. So the keyspace must be in mode kIgnore.
class RdbDecoder {
 public:
  explicit RdbDecoder(Keyspace* keyspace) : keyspace_(*keyspace) {}

  // Takes what is complete of the input, at most about a megabyte, and returns how many bytes that
  // was; the next input begins behind them. 0: more is needed. An error names the offset and what
  // is wrong there; then the keyspace holds what came before and must not be used. Unimplemented:
  // that is something which kvserver has not; DataLoss: anything else.
  absl::StatusOr<size_t> Read(std::string_view input);

  // Whether the head was read, and all.
  bool has_head() const { return stage_ >= Stage::kItems; }
  bool complete() const { return stage_ == Stage::kComplete; }
  const RdbContents& contents() const { return contents_; }
  uint64_t offset() const { return offset_; }  // of the next input

 private:
  enum class Stage : uint8_t { kVersion, kHead, kItems, kChecksum, kComplete };
  struct Unfinished {
    std::string key;
    ValueReader value;
  };

  // Each takes one step. False: more is needed, or `fault_` is set.
  bool Step(RdbReader& reader);
  bool ReadVersion(RdbReader& reader);
  bool ReadItem(RdbReader& reader);
  bool ReadAux(RdbReader& reader);
  bool ReadExpiry(RdbReader& reader, size_t width, int64_t unit_ms);
  bool BeginEntry(RdbReader& reader, uint8_t type);
  bool ReadEntry(RdbReader& reader);
  bool ReadChecksum(RdbReader& reader);

  bool Damaged(const std::string& what);
  bool Lacking(const std::string& what);

  Keyspace& keyspace_;
  Stage stage_ = Stage::kVersion;
  uint64_t offset_ = 0;
  uint64_t item_ = 0;  // where the one that is being read began
  uint64_t checksum_ = 0;
  bool has_checksum_ = true;
  std::optional<int64_t> expires_at_ms_;  // of the next entry
  std::optional<Unfinished> entry_;
  RdbContents contents_;
  absl::Status fault_;
};

// Reads all of a file's contents. An error is that of RdbDecoder. `progress` hears of the bytes
// read so far, now and then.
absl::StatusOr<RdbContents> DecodeRdb(std::string_view file, Keyspace& keyspace,
                                      absl::FunctionRef<void(size_t)> progress);

// Calls `read` with the contents of a file, and returns its result. NotFound if there is no file.
absl::Status WithMappedFile(const std::string& path,
                            absl::FunctionRef<absl::Status(std::string_view bytes)> read);

// Reads no more than the head. Nothing if the file is missing, or has no sound head.
std::optional<RdbHead> HeadOfRdbFile(const std::string& path);

// DecodeRdb for the file of that path; NotFound if there is none.
absl::StatusOr<RdbContents> LoadRdbFile(const std::string& path, Keyspace& keyspace,
                                        absl::FunctionRef<void(size_t read, size_t all)> progress);

}  // namespace kv

#endif  // KVSERVER_DATA_RDB_DECODER_H_
