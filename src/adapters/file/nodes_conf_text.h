// What writing and reading the state file share: limits, words, and texts of single fields.
// docs/internals/state_file.md has the format.

#ifndef CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_TEXT_H_
#define CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_TEXT_H_

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace clusterkit::file {

// More than the largest cluster needs: Options::max_nodes is at most 65535.
inline constexpr size_t kMaxLines = 70000;
inline constexpr size_t kMaxFileBytes = size_t{64} << 20;
// As long as a DNS name may be. A longer one is no address and is written as unknown.
inline constexpr size_t kMaxHostBytes = 255;
// Redis copies the address column into a buffer of 46 bytes.
inline constexpr size_t kMaxAddressColumnHost = 45;

// Pairs of the vars line. Redis writes and reads the first two and skips the others. Those from
// `hosts` to `voter-turns` appear only when needed.
// - `currentEpoch`: the greatest epoch seen.
// - `lastVoteEpoch`: the greatest epoch in the ledger; written for Redis, and ignored on reading.
// - `hosts`: `id=bus-host,client-host;...` where the two differ, or exceed Redis's 45 bytes.
// - `move`: `target:slots` that are still to be moved.
// - `voting`: `id=always;id=witness;...`.
// - `terms`: `id=epoch;...`, with safe writes the term of each node's primary.
// - `voter-turns`: `id=number;...`, the incarnation of nodes that ceased to be voters before.
// - `ledger-floor`: no vote is given at or below this epoch.
// - `ledger-settled`: the voter's admission. 0: it abstains. 2: it abstains, and has replaced
//   another voter. 1: it is admitted. 3: an operator admitted it, and it has not learned what its
//   predecessor knew. 4 and 5: as 1 and 3, but it took over by command and has not yet learned the
//   in-sync sets. 6: it is admitted provisionally, as it has never seen an owner for every slot. 70
//   to 76: as 0 to 6, and the file has `ledger-record`; 0.1.0 refuses the 7.
// - `ledger-former`: while the node abstains, the voter that it replaced.
// - `ledger-to-hear`: after voters were lost, the number of voters, this one included, whose
//   in-sync sets the node must learn; `?` follows if the node was not admitted.
// - `ledger-unheard`: the ids of lost voters that have not reported their sets, ascending, joined
//   by `;`.
// - `ledger`: `-`, or the last vote in each shard as `shard:epoch:candidate`, ascending by shard
//   and joined by `;`. An accepted in-sync set follows as
//   `:term.version:node.number,node.number...`, with `!` after the version if the set is tainted.
//   The epoch may be followed by `/undecided/before/leader`: the elections that this vote may have
//   decided, and the primary that is therefore not counted as a voter.
// - `ledger-record`: the cluster metadata and this node's promises, in base64. It overrides the
//   roles and slots in the lines of the nodes.
// - `ledger-checksum`: of the pairs from `ledger-floor` up to here, so that edits elsewhere leave
//   the votes verified. Format 1 lacks it, so its votes are taken as they are.
// - `format`: kFormatVersion.
// - `checksum`: always last; in 16 hex digits the CRC-64/XZ (`123456789` gives 995dc9bbdf1939fa) of
//   all bytes up to and including the space after the word.
// `ledger-floor`, `ledger-settled` and `ledger` appear together or not at all. Without them the
// node abstains like a new voter. A file counts as cut off if it has no vars line, or if that line
// has no newline and does not end with `checksum`, `format` or `lastVoteEpoch`.
inline constexpr std::string_view kCurrentEpoch = "currentEpoch";
inline constexpr std::string_view kLastVoteEpoch = "lastVoteEpoch";
inline constexpr std::string_view kHosts = "hosts";
inline constexpr std::string_view kMove = "move";
inline constexpr std::string_view kVoting = "voting";
inline constexpr std::string_view kVotesAlways = "always", kWitness = "witness";  // Its values.
inline constexpr std::string_view kTerms = "terms";
inline constexpr std::string_view kVoterTurns = "voter-turns";
inline constexpr std::string_view kLedgerFormer = "ledger-former";
inline constexpr std::string_view kLedgerUnheard = "ledger-unheard";
inline constexpr std::string_view kLedgerToHear = "ledger-to-hear";
inline constexpr std::string_view kLedgerFloor = "ledger-floor";
inline constexpr std::string_view kLedgerSettled = "ledger-settled";
inline constexpr std::string_view kLedger = "ledger";
inline constexpr std::string_view kLedgerRecord = "ledger-record";
inline constexpr std::string_view kLedgerChecksum = "ledger-checksum";
inline constexpr std::string_view kFormat = "format";
inline constexpr std::string_view kChecksum = "checksum";

// The format that is written, and the newest that is read. A file without the mark has format 1.
// Raise it when an older release would misread a file, not for a pair that it may skip.
inline constexpr uint32_t kFormatVersion = 2;

// The text with LF for each CRLF.
std::string WithPlainLines(std::string_view text);

// Bytes with a meaning in the format, or unprintable ones, as %XX: a peer that chooses an odd host
// must not be able to make our own file unreadable.
std::string EscapeHost(std::string_view host);
// Empty if an escape is broken or the host is too long.
std::optional<std::string> UnescapeHost(std::string_view text);

// Decimal digits only, in range.
template <typename Unsigned>
std::optional<Unsigned> ParseNumber(std::string_view text) {
  Unsigned value = 0;
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, value);
  if (text.empty() || error != std::errc() || stop != end) return std::nullopt;
  return value;
}

// For error messages: a short, printable part of what the file says.
std::string Quote(std::string_view text);

}  // namespace clusterkit::file

#endif  // CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_TEXT_H_
