#include "kvserver/replication/first_release_snapshot.h"

#include <utility>

#include "kvserver/data/little_endian.h"

namespace kv {
namespace first_release {
namespace {

constexpr std::string_view kMagic = "KVSNAP1\n";
constexpr size_t kHeaderBytes = kMagic.size() + 8;
constexpr size_t kRecordHeadBytes = 1 + 8 + 4 + 8;
constexpr size_t kEndBytes = 1 + 8 + 8;
constexpr uint64_t kMostValueBytes = uint64_t{1} << 40;
constexpr size_t kPieceBytes = size_t{64} << 10;
constexpr uint64_t kChecksumStart = 0xcbf29ce484222325;

// Kinds of records.
constexpr char kEnd = 0, kString = 1, kContainer = 2, kMoreString = 3, kMoreMembers = 4;

uint64_t Checksum(uint64_t seed, std::string_view bytes) {
  constexpr uint64_t kPrime = 0x9e3779b97f4a7c15;
  uint64_t sum = seed ^ (bytes.size() * kPrime);
  for (size_t i = 0; i < bytes.size();) {
    const bool word = i + 8 <= bytes.size();
    sum ^= word ? GetLittleEndian<uint64_t>(bytes, i) : static_cast<unsigned char>(bytes[i]);
    sum *= kPrime;
    sum ^= sum >> 29;
    i += word ? 8 : 1;
  }
  return sum;
}

}  // namespace
}  // namespace first_release

FirstReleaseEncoder::FirstReleaseEncoder(std::string* out, uint64_t history) : out_(*out) {
  std::string header(first_release::kMagic);
  PutLittleEndian(header, history);
  checksum_ = first_release::Checksum(first_release::kChecksumStart, header);
  out_ += header;
}

bool FirstReleaseEncoder::Add(const Entry& entry, bool whole) {
  if (unfinished_ == &entry) {
    if (!AddPieces(entry, *pieces_, whole)) unfinished_ = nullptr;
    return unfinished_ != nullptr;
  }
  ++keys_;
  if (ValuePieces::Needed(entry.value)) {
    ValuePieces pieces(entry.value);
    if (!AddPieces(entry, pieces, whole)) return false;
    unfinished_ = &entry;
    pieces_.emplace(pieces);
    return true;
  }
  std::string value;
  if (entry.value.type() == ValueType::kString) {
    value = entry.value.string();
  } else {
    AppendValue(value, entry.value);
  }
  AddRecord(entry, /*first=*/true, value);
  return false;
}

bool FirstReleaseEncoder::AddPieces(const Entry& entry, ValuePieces& pieces, bool whole) {
  do {
    const bool first = pieces.left() == pieces.size();
    std::string elements, head;
    const size_t count = pieces.Append(elements, first_release::kPieceBytes);
    if (entry.value.type() != ValueType::kString) pieces.AppendHead(head, count);
    AddRecord(entry, first, head + elements);
  } while (whole && pieces.left() > 0);
  return pieces.left() > 0;
}

void FirstReleaseEncoder::AddRecord(const Entry& entry, bool first, std::string_view value) {
  const size_t start = out_.size();
  if (entry.value.type() == ValueType::kString) {
    out_ += first ? first_release::kString : first_release::kMoreString;
  } else {
    out_ += first ? first_release::kContainer : first_release::kMoreMembers;
  }
  PutLittleEndian(out_, static_cast<uint64_t>(entry.expires_at_ms));
  PutLittleEndian(out_, entry.key_size);
  PutLittleEndian(out_, uint64_t{value.size()});
  out_.append(entry.key()).append(value);
  checksum_ = first_release::Checksum(checksum_, std::string_view(out_).substr(start));
}

void FirstReleaseEncoder::Finish() {
  out_ += first_release::kEnd;
  PutLittleEndian(out_, keys_);
  PutLittleEndian(out_, checksum_);
}

absl::StatusOr<size_t> FirstReleaseDecoder::Read(std::string_view input) {
  if (!has_head_) return ReadHeader(input);
  if (input.empty()) return 0;
  return input[0] == first_release::kEnd ? ReadEnd(input) : ReadRecord(input);
}

absl::StatusOr<size_t> FirstReleaseDecoder::ReadHeader(std::string_view input) {
  if (input.size() < first_release::kHeaderBytes) return 0;
  if (!input.starts_with(first_release::kMagic)) return absl::DataLossError("no snapshot");
  contents_.head.history = GetLittleEndian<uint64_t>(input, first_release::kMagic.size());
  checksum_ = first_release::Checksum(first_release::kChecksumStart,
                                      input.substr(0, first_release::kHeaderBytes));
  has_head_ = true;
  return first_release::kHeaderBytes;
}

absl::StatusOr<size_t> FirstReleaseDecoder::ReadRecord(std::string_view input) {
  const char kind = input[0];
  const bool is_string = kind == first_release::kString || kind == first_release::kMoreString;
  const bool first = kind == first_release::kString || kind == first_release::kContainer;
  if (!is_string && !first && kind != first_release::kMoreMembers) {
    return absl::DataLossError("a record of an unknown kind");
  }
  if (input.size() < first_release::kRecordHeadBytes) return 0;
  const auto expires_at_ms = static_cast<int64_t>(GetLittleEndian<uint64_t>(input, 1));
  const auto key_size = GetLittleEndian<uint32_t>(input, 9);
  const auto value_size = GetLittleEndian<uint64_t>(input, 13);
  if (value_size > first_release::kMostValueBytes) return absl::DataLossError("too large a value");
  const size_t size = first_release::kRecordHeadBytes + key_size + value_size;
  if (input.size() < size) return 0;
  checksum_ = first_release::Checksum(checksum_, input.substr(0, size));

  const std::string_view bytes = input.substr(size - value_size, value_size);
  absl::StatusOr<Value> value = is_string ? Value() : ParseValue(bytes);
  if (!value.ok()) return absl::DataLossError("a malformed value");
  if (is_string) value->string().assign(bytes);
  bool created = false;
  Entry* entry =
      keyspace_.Upsert(input.substr(first_release::kRecordHeadBytes, key_size), &created);
  if (created != first) return absl::DataLossError("a key begins twice, or not at all");
  if (!first) {
    if (entry->value.Append(*std::move(value))) return size;
    return absl::DataLossError("a piece does not fit its value");
  }
  entry->value = *std::move(value);
  if (expires_at_ms != kNoExpiry) keyspace_.SetExpiry(entry, expires_at_ms);
  ++contents_.keys;
  return size;
}

absl::StatusOr<size_t> FirstReleaseDecoder::ReadEnd(std::string_view input) {
  if (input.size() < first_release::kEndBytes) return 0;
  if (GetLittleEndian<uint64_t>(input, 1) != contents_.keys ||
      GetLittleEndian<uint64_t>(input, 9) != checksum_) {
    return absl::DataLossError("the number of keys or the checksum is wrong");
  }
  complete_ = true;
  return first_release::kEndBytes;
}

}  // namespace kv
