// A log consists of blocks of 32 KiB, and a record of one fragment in each block that it touches. A
// fragment is a checksum in four bytes, a length in two, a type in one, and the data. A record of a
// write-ahead log begins with its sequence number in eight bytes, and its number of keys in four.

#include "rocksdb/log_scan.h"

#include <bit>
#include <memory>
#include <string>
#include <string_view>

#include "base/byte_order.h"
#include "rocksdb/crc32c.h"

namespace clusterkit::rocks {
namespace {

constexpr size_t kLogBlockBytes = 32 << 10, kSectorBytes = 512;
constexpr size_t kLengthAt = 4, kTypeAt = 6, kFragmentHeadBytes = 7, kBatchHeadBytes = 12;

// Any other type is a record of one fragment, in which RocksDB describes the log.
enum FragmentType : uint8_t { kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4, kCompression = 9 };

// In these functions `rest` reaches from the head of a fragment to the end of its block.
size_t FragmentBytes(std::string_view rest) {
  return kFragmentHeadBytes + NumberOf<std::endian::little>(rest.substr(kLengthAt, 2));
}

// The bits in which the fragment's checksum is wrong. Empty: the fragment does not fit.
std::optional<uint32_t> ChecksumError(std::string_view rest, size_t more_head_bytes = 0) {
  constexpr uint32_t kMask = 0xa282ead8;  // RocksDB rotates each checksum, and adds this.
  const size_t bytes = FragmentBytes(rest) + more_head_bytes;
  if (bytes > rest.size()) return std::nullopt;
  const auto stored =
      static_cast<uint32_t>(NumberOf<std::endian::little>(rest.substr(0, kLengthAt)));
  return std::rotl(stored - kMask, 15) ^ Crc32c(rest.substr(kTypeAt, bytes - kTypeAt));
}

bool IsIntact(std::string_view rest) { return rest[kTypeAt] != 0 && ChecksumError(rest) == 0U; }

// Such a fragment has a type of its own, and the number of its log in four more bytes.
bool IsRecyclable(std::string_view rest) {
  return rest[kTypeAt] > kLast && rest[kTypeAt] < kCompression && ChecksumError(rest, 4) == 0U;
}

// A byte that is zero does not count, because it may be all that a lost sector had of the fragment.
bool HasFlippedBit(std::string_view rest) {
  std::string mended(rest);
  for (size_t at = 0; at < kTypeAt; ++at) {
    for (int bit = 0; bit < 8 && rest[at] != 0; ++bit) {
      mended[at] = static_cast<char>(rest[at] ^ (1 << bit));
      if (IsIntact(mended)) return true;
    }
    mended[at] = rest[at];
  }
  const std::optional<uint32_t> error = ChecksumError(rest);
  if (!error) return false;
  // A CRC is linear, so the error that one bit causes depends only on its distance from the end.
  constexpr uint32_t kPolynomial = 0x82f63b78;
  uint32_t caused = 1;
  for (size_t at = FragmentBytes(rest); at-- > kTypeAt;) {
    for (int bit = 0; bit < 8; ++bit) {
      caused = caused >> 1 ^ ((caused & 1) != 0 ? kPolynomial : 0);
      if (caused == *error) return rest[at] != 0;
    }
  }
  return false;
}

class LogScanner {
 public:
  explicit LogScanner(bool has_batches) : has_batches_(has_batches) {}

  void Take(std::string_view block) {
    for (size_t at = 0; at + kFragmentHeadBytes <= block.size() && !scan_.record_follows;) {
      const std::string_view rest = block.substr(at);
      const auto type = static_cast<uint8_t>(rest[kTypeAt]);
      // Behind the break each byte may begin a fragment, and most are ruled out by their type.
      if ((broken_ && type > kLast) || !IsIntact(rest)) {
        if (!broken_) Break(rest, /*room=*/kLogBlockBytes - at);
        ++at;
        continue;
      }
      const std::string_view data = rest.substr(0, FragmentBytes(rest)).substr(kFragmentHeadBytes);
      at += FragmentBytes(rest);
      const bool continues = type == kMiddle || type == kLast;
      if (!broken_ && continues != in_record_) broken_ = scan_.spoilt = true;
      if (broken_) {
        scan_.record_follows = !continues && !IsStale(data);
      } else {
        Accept(type, data, /*end=*/scan_.bytes + at);
      }
    }
    if (const size_t last = block.find_last_not_of('\0'); last != std::string_view::npos)
      zeros_from_ = scan_.bytes + last + 1;
    scan_.bytes += block.size();
  }

  LogScan Finish() {
    const uint64_t border = (zeros_from_ + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
    scan_.spoilt = scan_.spoilt || scan_.record_follows;
    scan_.zeroed = scan_.spoilt && (zeros_from_ <= scan_.whole_bytes || border < scan_.bytes);
    return scan_;
  }

 private:
  void Accept(uint8_t type, std::string_view data, uint64_t end) {
    if (!in_record_) head_.clear();
    head_.append(data.substr(0, kBatchHeadBytes - head_.size()));
    in_record_ = type == kFirst || type == kMiddle;
    if (in_record_) return;
    scan_.whole_bytes = end;
    if (type == kCompression) has_batches_ = false;
    if (!has_batches_ || type > kLast || head_.size() < kBatchHeadBytes) return;
    const uint64_t sequence = NumberOf<std::endian::little>(head_.substr(0, 8));
    if (!scan_.first_sequence) scan_.first_sequence = sequence;
    scan_.next_sequence = sequence + NumberOf<std::endian::little>(head_.substr(8));
  }

  void Break(std::string_view rest, size_t room) {
    broken_ = true;
    scan_.recycled = IsRecyclable(rest);
    scan_.bit_flipped = HasFlippedBit(rest);
    const bool cut = FragmentBytes(rest) > rest.size() && FragmentBytes(rest) <= room;
    scan_.spoilt = !cut || scan_.bit_flipped;
  }

  // A file system may show the blocks of a deleted log in place of those that it has not written.
  bool IsStale(std::string_view data) const {
    return scan_.next_sequence && data.size() >= 8 &&
           NumberOf<std::endian::little>(data.substr(0, 8)) <= *scan_.next_sequence;
  }

  bool has_batches_;
  LogScan scan_;
  bool broken_ = false;
  bool in_record_ = false;  // The last fragment has not ended its record.
  std::string head_;        // The first bytes of that record.
  uint64_t zeros_from_ = 0;
};

}  // namespace

::rocksdb::IOStatus ScanLog(::rocksdb::FSSequentialFile& file, bool has_batches, LogScan& scan) {
  LogScanner scanner(has_batches);
  std::string buffer(kLogBlockBytes, '\0');
  ::rocksdb::Slice block;
  do {
    ::rocksdb::IOStatus read = file.Read(buffer.size(), {}, &block, buffer.data(), nullptr);
    if (!read.ok()) return read;
    scanner.Take({block.data(), block.size()});
  } while (block.size() == buffer.size());
  scan = scanner.Finish();
  return {};
}

}  // namespace clusterkit::rocks
