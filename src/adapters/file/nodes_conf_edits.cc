#include "adapters/file/nodes_conf_edits.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "adapters/file/checksum.h"
#include "adapters/file/nodes_conf.h"
#include "adapters/file/nodes_conf_parser.h"
#include "adapters/file/nodes_conf_text.h"
#include "base/status_macros.h"
#include "base/strings.h"

namespace clusterkit::file {
namespace {

constexpr size_t kNowhere = std::string_view::npos;
// File systems lose the end of a file in multiples of this.
constexpr size_t kSectorBytes = 512;

// A node writes ASCII first, and a power cut leaves zeros. So this is the work of an editor.
bool BeginsWithOtherBytes(std::string_view text) {
  return !text.empty() && !absl::ascii_isascii(static_cast<unsigned char>(text.front()));
}

// White space as it is written: single spaces, LF after each line, and no empty line at the end.
std::string Tidy(std::string_view text) {
  const std::string plain = WithPlainLines(text);
  std::string tidy;
  for (const absl::string_view line : absl::StrSplit(plain, absl::ByAnyChar("\r\n"))) {
    const auto fields = absl::StrSplit(line, absl::ByAnyChar(" \t"), absl::SkipEmpty());
    absl::StrAppend(&tidy, absl::StrJoin(fields, " "), "\n");
  }
  while (tidy.ends_with("\n\n")) tidy.pop_back();
  return tidy;
}

// Empty if there is no such line. Views into `tidy`.
Fields VarsOf(std::string_view tidy) {
  size_t begin = 0;
  if (!tidy.starts_with("vars ")) {
    begin = tidy.find("\nvars ");
    if (begin++ == kNowhere) return {};
  }
  return Split(tidy.substr(begin, tidy.find('\n', begin) - begin), ' ');
}

// Without a last newline, the vars line has to end where a whole one can end: with the checksum,
// or where it ends when an operator has deleted the checksum, or all pairs but those of Redis.
bool LacksItsEnd(std::string_view text, std::string_view tidy) {
  const Fields vars = VarsOf(tidy);
  if (vars.empty()) return true;
  const bool vars_are_last =
      vars.back().data() + vars.back().size() + 1 == tidy.data() + tidy.size();
  if (text.ends_with('\n') || text.ends_with('\r') || !vars_are_last) return false;
  if (vars.size() % 2 == 0) return true;
  const std::string_view key = vars[vars.size() - 2];
  if (key == kChecksum) return vars.back().size() < ChecksumText("").size();
  return (key != kLastVoteEpoch && key != kFormat) || text.size() % kSectorBytes == 0;
}

// The host, the ports and the hostname of a node's line, or a host in the pair `hosts`.
bool InAddress(std::string_view tidy, size_t at) {
  const std::string_view before = tidy.substr(0, at);
  const Fields fields = Split(before.substr(before.rfind('\n') + 1), ' ');
  if (fields[0] != "vars") return fields.size() == 2 && std::ranges::count(fields[1], ',') < 2;
  return fields.size() > 2 && fields[fields.size() - 2] == kHosts &&
         Split(fields.back(), ';').back().find('=') != kNowhere;
}

absl::Status RefuseChangedByte(std::string_view tidy) {
  const Fields vars = VarsOf(tidy);
  if (vars.size() < 3 || vars[vars.size() - 2] != kChecksum) return absl::OkStatus();
  const std::string_view covered = tidy.substr(0, vars.back().data() - tidy.data());
  const std::optional<size_t> at = FindChangedByte(covered, vars.back());
  if (!at || InAddress(tidy, *at)) return absl::OkStatus();
  const std::string_view before = tidy.substr(0, *at);
  return absl::DataLossError(absl::StrCat(
      "nodes.conf line ", std::ranges::count(before, '\n') + 1, ": by the checksum, the byte in ",
      "column ", *at - (before.rfind('\n') + 1) + 1, " has changed. Restore the file; if the ",
      "change is meant, delete the word 'checksum' and its value from the last line"));
}

}  // namespace

bool SpoiltByPowerCut(std::string_view text) {
  if (text.find(std::string(64, '\0')) != kNowhere) return true;
  return !BeginsWithOtherBytes(text) && (text.ends_with('\0') || LacksItsEnd(text, Tidy(text)));
}

absl::StatusOr<Reading> ReadWithEdits(std::string_view text) {
  if (BeginsWithOtherBytes(text)) {
    return absl::DataLossError(
        "nodes.conf does not begin with ASCII: save it as UTF-8 without a byte order mark");
  }
  const std::string tidy = Tidy(text);
  CLUSTERKIT_RETURN_IF_ERROR(CheckFormat(tidy));
  if (!VarsOf(tidy).empty() && LacksItsEnd(text, tidy)) {
    return absl::DataLossError(
        absl::StrCat("nodes.conf line ", std::ranges::count(tidy, '\n'),
                     ": no newline at the end: the file was cut off. If the line is whole, end it "
                     "with a newline"));
  }
  if (absl::StatusOr<PersistentState> state = ParseNodesConf(tidy); state.ok()) {
    return Reading{*std::move(state), /*edited=*/false};
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(PersistentState state, Parser(tidy, Origin::kEdited).Parse());
  CLUSTERKIT_RETURN_IF_ERROR(RefuseChangedByte(tidy));
  return Reading{std::move(state), /*edited=*/true};
}

}  // namespace clusterkit::file
