#ifndef KVSERVER_DATA_VALUE_CODEC_H_
#define KVSERVER_DATA_VALUE_CODEC_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvserver/data/rdb_strings.h"
#include "kvserver/data/value.h"

namespace kv {

// Values as bytes, in the encoding that Redis has for them in its RDB files and DUMP payloads, so
// that data can move between kvserver and Redis either way.

// The versions of it that are read. Up to these, newer ones have only added types.
inline constexpr uint16_t kNewestRedisRdbVersion = 14;  // Redis 8.8
inline constexpr uint16_t kValkeyRdbVersion = 80;       // Valkey 9.0 and 9.1

// What DUMP answers: the value, the version of the encoding (that of Redis 7.0), a checksum.
std::string DumpPayload(const Value& value);

// Reads what Redis up to 8.8 or Valkey up to 9.1 dumped of a string, list, set, hash
// or sorted set. DataLoss:
// the checksum is wrong, or the version is too new. InvalidArgument: anything else is wrong, or the
// value is of a type that kvserver has not. The messages are what RESTORE answers behind "ERR ".
absl::StatusOr<Value> ParsePayload(std::string_view payload);

// The same without version and checksum, where something else takes care of them.
void AppendValue(std::string& out, const Value& value);
absl::StatusOr<Value> ParseValue(std::string_view bytes);

// A value that is written a piece at a time, because it may be huge: AppendHead, and behind it the
// elements, of which a string's bytes are. It must not change meanwhile.
class ValuePieces {
 public:
  explicit ValuePieces(const Value& value);
  // Whether a value is worth the trouble.
  static bool Needed(const Value& value);

  size_t size() const { return size_; }  // in elements
  size_t left() const { return size_ - done_; }
  // Of a value of so many elements.
  void AppendHead(std::string& out, size_t elements) const;
  // Adds about `bytes` of elements, and returns how many elements those are.
  size_t Append(std::string& out, size_t bytes);

 private:
  void AppendNext(std::string& out);

  const Value& value_;
  const size_t size_;
  size_t done_ = 0;
  const ScoredMember* member_ = nullptr;  // the next one of a sorted set
};

// Reads a value as its bytes come in, the type's number having been read before. Only elements that
// are there take memory.
class ValueReader {
 public:
  static bool Knows(uint8_t type);
  // Requires a known type.
  explicit ValueReader(uint8_t type);
  // Takes the elements that are complete. True: that was all. False: the rest is still to come if
  // the reader is cut off, and else malformed.
  bool Read(RdbReader& reader);
  // What was read.
  Value& value() { return value_; }

 private:
  // An element, or several that are packed together.
  bool ReadPart(RdbReader& reader);

  uint8_t type_;
  Value value_;
  std::string name_, text_;       // Kept, so that not each element needs memory of its own.
  std::optional<uint64_t> left_;  // elements, or packs of them; nothing: their count comes next
};

// What makes a payload of any content: version and checksum behind it. DataLoss as above.
void SealPayload(std::string& out);
absl::StatusOr<std::string_view> OpenPayload(std::string_view payload);

}  // namespace kv

#endif  // KVSERVER_DATA_VALUE_CODEC_H_
