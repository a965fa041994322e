// The full copy that kvserver's first release sends to its replicas, and expects from its primary.
// It never reaches a disk. Later releases send an RDB file.
//
// A header ("KVSNAP1\n", history), records (kind, expiry, size of the key, size of the value, key,
// value) and an end (kind 0, number of keys, checksum). Integers are little endian. A large value
// takes several records, and records of other keys may come between them.

#ifndef KVSERVER_REPLICATION_FIRST_RELEASE_SNAPSHOT_H_
#define KVSERVER_REPLICATION_FIRST_RELEASE_SNAPSHOT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvserver/data/entry.h"
#include "kvserver/data/keyspace.h"
#include "kvserver/data/rdb_decoder.h"
#include "kvserver/data/value_codec.h"

namespace kv {

// Used as RdbEncoder is, but the end has its checksum already.
class FirstReleaseEncoder {
 public:
  // Writes the header. `out` must outlive the encoder.
  FirstReleaseEncoder(std::string* out, uint64_t history);
  bool Add(const Entry& entry, bool whole);
  void Finish();

 private:
  // True if pieces are left.
  bool AddPieces(const Entry& entry, ValuePieces& pieces, bool whole);
  void AddRecord(const Entry& entry, bool first, std::string_view value);

  std::string& out_;
  uint64_t keys_ = 0;
  uint64_t checksum_;
  const Entry* unfinished_ = nullptr;
  std::optional<ValuePieces> pieces_;  // Of that entry.
};

// Used as RdbDecoder is. Of the head only the history is known.
class FirstReleaseDecoder {
 public:
  // Whether a snapshot with this first byte is one of these. An RDB file begins otherwise.
  static bool Begins(char first) { return first == 'K'; }

  explicit FirstReleaseDecoder(Keyspace* keyspace) : keyspace_(*keyspace) {}
  absl::StatusOr<size_t> Read(std::string_view input);
  bool has_head() const { return has_head_; }
  bool complete() const { return complete_; }
  const RdbContents& contents() const { return contents_; }

 private:
  absl::StatusOr<size_t> ReadHeader(std::string_view input);
  absl::StatusOr<size_t> ReadRecord(std::string_view input);
  absl::StatusOr<size_t> ReadEnd(std::string_view input);

  Keyspace& keyspace_;
  RdbContents contents_;
  uint64_t checksum_ = 0;
  bool has_head_ = false, complete_ = false;
};

}  // namespace kv

#endif  // KVSERVER_REPLICATION_FIRST_RELEASE_SNAPSHOT_H_
