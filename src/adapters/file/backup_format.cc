#include "adapters/file/backup_format.h"

#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "adapters/file/checksum.h"
#include "base/byte_order.h"

namespace clusterkit::file {
namespace {

constexpr uint64_t kBackupVersion = 1;
constexpr size_t kWordsBeforeSlots = 8, kSlotsInLine = 16;
constexpr uint64_t kMostBackupBytes = uint64_t{1} << 62;

// The checksum covers the words alone, so that a tool may change the ends of the lines.
std::vector<std::string> WordsOf(std::string_view text) {
  return absl::StrSplit(absl::string_view(text.data(), text.size()), absl::ByAnyChar(" \t\r\n"),
                        absl::SkipEmpty());
}

}  // namespace

std::string FormatBackupIndex(const BackupIndex& index) {
  std::string text = absl::StrCat("clusterkit backup ", kBackupVersion, "\nid ", index.info.id,
                                  "\nbegan ", absl::ToUnixSeconds(index.info.began), "\nslots");
  for (size_t slot = 0; slot < kSlotCount; ++slot) {
    absl::StrAppend(&text, slot % kSlotsInLine == 0 ? "\n" : " ",
                    index.begins[slot + 1] - index.begins[slot]);
  }
  return absl::StrCat(text, "\nchecksum ", ChecksumText(absl::StrJoin(WordsOf(text), " ")), "\n");
}

absl::StatusOr<BackupIndex> ParseBackupIndex(std::string_view text) {
  const std::vector<std::string> words = WordsOf(text);
  uint64_t version = 0;
  if (words.size() < 3 || words[0] != "clusterkit" || words[1] != "backup" ||
      !absl::SimpleAtoi(words[2], &version)) {
    return absl::DataLossError(
        absl::StrCat("is not the index of a backup, which is ASCII: it begins with \"",
                     absl::CHexEscape(std::string(text.substr(0, 20))), "\""));
  }
  if (version > kBackupVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "has format version ", version, ", and this release reads up to ", kBackupVersion));
  }
  if (words.size() != kWordsBeforeSlots + kSlotCount + 2 ||
      words.back() != ChecksumText(absl::StrJoin(words.begin(), words.end() - 2, " "))) {
    return absl::DataLossError("is damaged or cut off");
  }
  BackupIndex index{{}, {0}};
  int64_t began = 0;
  bool sound = absl::SimpleAtoi(words[4], &index.info.id) && index.info.id != 0 &&
               absl::SimpleAtoi(words[6], &began);
  for (size_t slot = 0; sound && slot < kSlotCount; ++slot) {
    uint64_t bytes = 0;
    sound = absl::SimpleAtoi(words[kWordsBeforeSlots + slot], &bytes) &&
            bytes < kMostBackupBytes - index.begins.back();
    index.begins.push_back(index.begins.back() + bytes);
  }
  if (!sound) return absl::DataLossError("has a number that is out of range");
  index.info.began = absl::FromUnixSeconds(began);
  index.info.bytes = index.begins.back();
  return index;
}

std::string PieceHead(uint64_t backup, uint64_t offset, std::string_view piece) {
  std::string head;
  AppendNumber<std::endian::little>(head, piece.size(), 4);
  AppendNumber<std::endian::little>(head, Checksum(piece) ^ backup ^ offset, 8);
  return head;
}

size_t PieceLength(std::string_view head) {
  return NumberOf<std::endian::little>(head.substr(0, 4));
}

}  // namespace clusterkit::file
