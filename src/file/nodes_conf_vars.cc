#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/strings.h"
#include "file/checksum.h"
#include "file/nodes_conf_parser.h"
#include "file/nodes_conf_text.h"

namespace clusterkit::file {
namespace {

absl::Status Reason(std::string_view text) { return absl::DataLossError(Av(text)); }

absl::Status ParseEpoch(std::string_view key, std::string_view value, Epoch& epoch) {
  const std::optional<uint64_t> number = ParseNumber<uint64_t>(value);
  if (!number) return Reason(absl::StrCat(Av(key), " ", Quote(value), " is not a number"));
  epoch.value = *number;
  return absl::OkStatus();
}

absl::Status ParseHosts(std::string_view value, Vars& vars) {
  for (std::string_view entry : Split(value, ';')) {
    const auto malformed = [&] { return Reason(absl::StrCat("bad hosts entry ", Quote(entry))); };
    const Fields sides = Split(entry, '=');
    if (sides.size() != 2) return malformed();
    const Fields hosts = Split(sides[1], ',');
    const absl::StatusOr<NodeId> id = NodeId::FromHex(sides[0]);
    if (!id.ok() || hosts.size() != 2) return malformed();
    std::optional<std::string> bus = UnescapeHost(hosts[0]), client = UnescapeHost(hosts[1]);
    if (!bus || !client) return malformed();
    const bool added = vars.hosts.try_emplace(*id, *std::move(bus), *std::move(client)).second;
    if (!added) return Reason(absl::StrCat("hosts of node ", id->ToHex(), " listed twice"));
  }
  return absl::OkStatus();
}

absl::Status ParseMove(std::string_view value, SlotMovePlan& plan) {
  const Fields sides = Split(value, ':');
  const absl::StatusOr<NodeId> target = NodeId::FromHex(sides[0]);
  if (sides.size() != 2 || !target.ok()) return Reason(absl::StrCat("bad move ", Quote(value)));
  plan.target = *target;
  for (std::string_view field : Split(sides[1], ',')) {
    SlotRange range;
    if (const std::string reason = ParseRange(field, range); !reason.empty()) {
      return Reason(absl::StrCat("move: ", reason));
    }
    plan.slots.Add(range);
  }
  return absl::OkStatus();
}

absl::Status ParseVoting(std::string_view value, Vars& vars) {
  for (std::string_view entry : Split(value, ';')) {
    const Fields sides = Split(entry, '=');
    const bool whole = sides.size() == 2 && (sides[1] == kVotesAlways || sides[1] == kWitness);
    const absl::StatusOr<NodeId> id = NodeId::FromHex(sides[0]);
    if (!whole || !id.ok()) return Reason(absl::StrCat("bad voting entry ", Quote(entry)));
    const Voting voting = sides[1] == kWitness ? Voting::kWitness : Voting::kAlways;
    if (!vars.voting.try_emplace(*id, voting).second) {
      return Reason(absl::StrCat("voting of node ", id->ToHex(), " listed twice"));
    }
  }
  return absl::OkStatus();
}

absl::Status ParseUnheard(std::string_view value, std::vector<NodeId>& unheard) {
  for (std::string_view entry : Split(value, ';')) {
    const absl::StatusOr<NodeId> id = NodeId::FromHex(entry);
    if (!id.ok() || (!unheard.empty() && *id <= unheard.back())) {
      return Reason(absl::StrCat("bad ledger-unheard entry ", Quote(entry),
                                 ": expected node ids in ascending order"));
    }
    unheard.push_back(*id);
  }
  return absl::OkStatus();
}

absl::Status ParseNumbers(std::string_view key, std::string_view value,
                          absl::btree_map<NodeId, uint64_t>& numbers) {
  for (std::string_view entry : Split(value, ';')) {
    const Fields sides = Split(entry, '=');
    const absl::StatusOr<NodeId> id = NodeId::FromHex(sides[0]);
    const std::optional<uint64_t> number =
        sides.size() == 2 ? ParseNumber<uint64_t>(sides[1]) : std::nullopt;
    if (!id.ok() || !number || !numbers.try_emplace(*id, *number).second) {
      return Reason(absl::StrCat("bad entry of ", Av(key), " ", Quote(entry)));
    }
  }
  return absl::OkStatus();
}

// "term.version", with "!" if it is tainted.
bool ParseCopiesName(std::string_view text, CopySet& set) {
  set.tainted = !text.empty() && text.back() == '!';
  if (set.tainted) text.remove_suffix(1);
  const Fields parts = Split(text, '.');
  if (parts.size() != 2) return false;
  const std::optional<uint64_t> term = ParseNumber<uint64_t>(parts[0]);
  const std::optional<uint64_t> version = ParseNumber<uint64_t>(parts[1]);
  set.term.value = term.value_or(0);
  set.version = version.value_or(0);
  return set.term.value != 0 && version.has_value();
}

bool ParseCopies(std::string_view text, CopySet& set) {
  if (text.empty()) return true;
  for (std::string_view entry : Split(text, ',')) {
    const Fields parts = Split(entry, '.');
    const absl::StatusOr<NodeId> node = NodeId::FromHex(parts[0]);
    const std::optional<uint64_t> number =
        parts.size() == 2 ? ParseNumber<uint64_t>(parts[1]) : std::nullopt;
    if (!node.ok() || !number || set.members.size() == kMaxCopies) return false;
    const CopyId copy{*node, *number};
    if (!set.members.empty() && copy <= set.members.back()) return false;
    set.members.push_back(copy);
  }
  return true;
}

bool ParseVoteEpoch(std::string_view text, VoteRecord& vote) {
  const Fields parts = Split(text, '/');
  const std::optional<uint64_t> epoch = ParseNumber<uint64_t>(parts[0]);
  if (!epoch || (parts.size() != 1 && parts.size() != 4)) return false;
  vote.epoch = vote.doubt.undecided = Epoch{*epoch};
  if (parts.size() == 1) return true;
  const std::optional<uint64_t> undecided = ParseNumber<uint64_t>(parts[1]);
  const std::optional<uint64_t> before = ParseNumber<uint64_t>(parts[2]);
  const absl::StatusOr<NodeId> leader = NodeId::FromHex(parts[3]);
  if (!undecided || !before || !leader.ok()) return false;
  vote.doubt = {Epoch{*undecided}, Epoch{*before}, *leader};
  return true;
}

absl::StatusOr<VoteRecord> ParseVote(std::string_view entry) {
  const Fields parts = Split(entry, ':');
  if (parts.size() == 3 || parts.size() == 5) {
    const absl::StatusOr<ShardId> shard = ShardId::FromHex(parts[0]);
    const absl::StatusOr<NodeId> candidate = NodeId::FromHex(parts[2]);
    VoteRecord vote;
    CopySet copies;
    const bool whole =
        parts.size() == 3 || (ParseCopiesName(parts[3], copies) && ParseCopies(parts[4], copies));
    if (shard.ok() && candidate.ok() && ParseVoteEpoch(parts[1], vote) && whole) {
      vote.shard = *shard;
      vote.candidate = *candidate;
      vote.copies = std::move(copies);
      return vote;
    }
  }
  return Reason(absl::StrCat("bad ledger entry ", Quote(entry)));
}

absl::Status ParseVotes(std::string_view value, std::vector<VoteRecord>& votes) {
  if (value == "-") return absl::OkStatus();
  for (std::string_view entry : Split(value, ';')) {
    CLUSTERKIT_ASSIGN_OR_RETURN(VoteRecord vote, ParseVote(entry));
    if (!votes.empty() && votes.back().shard >= vote.shard) {
      return Reason("ledger entries are not in ascending order of their shards");
    }
    votes.push_back(std::move(vote));
  }
  return absl::OkStatus();
}

// `value` is a view into `text`: what stands before its key is covered.
absl::Status CompareChecksum(std::string_view value, std::string_view text) {
  const size_t begin = static_cast<size_t>(value.data() - text.data());
  if (text.substr(begin + value.size()) != "\n") return Reason("text follows the checksum");
  const std::string expected = ChecksumText(text.substr(0, begin));
  if (value == expected) return absl::OkStatus();
  return Reason(absl::StrCat("checksum is ", expected, ", the file says ", Quote(value)));
}

// `key` is a view into `text`: the pairs of the ledger stand before it.
absl::Status CompareLedgerChecksum(std::string_view key, std::string_view value,
                                   std::string_view text) {
  const std::string_view before = text.substr(0, key.data() - text.data() - 1);
  const size_t begin = before.rfind(kLedgerFloor);
  if (begin != std::string_view::npos && value == ChecksumText(before.substr(begin))) {
    return absl::OkStatus();
  }
  return Reason(
      "the record of this node's votes does not match ledger-checksum. Restore the file, or delete "
      "everything from ' ledger-floor' to the end of the line: the node then waits as a new voter");
}

// The pair's key and value, and whether the key was there before.
struct Seen {
  bool current_epoch = false, last_vote_epoch = false, hosts = false, move = false, voting = false,
       terms = false, voter_turns = false, floor = false, settled = false, to_hear = false,
       unheard = false, former = false, ledger = false, record = false, checksum = false;
};

absl::Status ParsePair(std::string_view key, std::string_view value, std::string_view text,
                       Origin origin, Vars& vars, VoteLedgerState& ledger, Seen& seen) {
  const auto once = [key](bool& flag) {
    return std::exchange(flag, true) ? Reason(absl::StrCat(Av(key), " given twice"))
                                     : absl::OkStatus();
  };
  if (key == kCurrentEpoch) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.current_epoch));
    return ParseEpoch(key, value, vars.current_epoch);
  }
  if (key == kLastVoteEpoch) {
    // Only checked: it is one epoch for all shards, the ledger has one for each.
    Epoch ignored;
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.last_vote_epoch));
    return ParseEpoch(key, value, ignored);
  }
  if (key == kHosts) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.hosts));
    return ParseHosts(value, vars);
  }
  if (key == kMove) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.move));
    return ParseMove(value, vars.move.emplace());
  }
  if (key == kVoting) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.voting));
    return ParseVoting(value, vars);
  }
  if (key == kTerms) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.terms));
    return ParseNumbers(key, value, vars.terms);
  }
  if (key == kVoterTurns) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.voter_turns));
    return ParseNumbers(key, value, vars.voter_turns);
  }
  if (key == kLedgerFormer) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.former));
    const absl::StatusOr<NodeId> former = NodeId::FromHex(value);
    if (!former.ok()) return Reason(absl::StrCat("bad ledger-former ", Quote(value)));
    ledger.voter.former = *former;
    return absl::OkStatus();
  }
  if (key == kLedgerToHear) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.to_hear));
    const bool was_new = value.ends_with('?');
    const auto number = ParseNumber<uint32_t>(value.substr(0, value.size() - (was_new ? 1 : 0)));
    if (number.value_or(0) == 0) return Reason(absl::StrCat("bad ledger-to-hear ", Quote(value)));
    ledger.voter.lost.was_admitted = !was_new;
    ledger.voter.lost.to_hear = *number;
    return absl::OkStatus();
  }
  if (key == kLedgerUnheard) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.unheard));
    return ParseUnheard(value, ledger.voter.lost.unheard);
  }
  if (key == kLedgerFloor) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.floor));
    return ParseEpoch(key, value, ledger.floor);
  }
  if (key == kLedgerSettled) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.settled));
    if (value.size() == 2 && value[0] == '7') value.remove_prefix(1);
    if (value.size() != 1 || value[0] < '0' || value[0] > '6') {
      return Reason(absl::StrCat("bad ledger-settled ", Quote(value)));
    }
    ledger.voter.admitted = value != "0" && value != "2";
    ledger.voter.inherits = value == "2" || value == "4" || value == "5";
    ledger.voter.provisional = value == "6";
    ledger.voter.gave_up = value == "3" || value == "5";
    return absl::OkStatus();
  }
  if (key == kLedger) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.ledger));
    return ParseVotes(value, ledger.votes);
  }
  if (key == kLedgerRecord) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.record));
    return absl::Base64Unescape(Av(value), &vars.record) ? absl::OkStatus()
                                                         : Reason("ledger-record is no base64");
  }
  if (key == kChecksum) {
    CLUSTERKIT_RETURN_IF_ERROR(once(seen.checksum));
    return origin == Origin::kEdited ? absl::OkStatus() : CompareChecksum(value, text);
  }
  if (key == kLedgerChecksum) return CompareLedgerChecksum(key, value, text);
  return absl::OkStatus();  // As Redis does: a pair for somebody else.
}

}  // namespace

absl::Status CheckFormat(std::string_view text) {
  const size_t vars = text.starts_with("vars ") ? 0 : text.find("\nvars ");
  if (vars == std::string_view::npos) return absl::OkStatus();
  const std::string_view line = text.substr(vars, text.find('\n', vars + 1) - vars);
  const std::string key = absl::StrCat(" ", Av(kFormat), " ");
  const size_t mark = line.find(key);
  if (mark == std::string_view::npos) return absl::OkStatus();
  const std::string_view value = Split(line.substr(mark + key.size()), ' ')[0];
  const std::optional<uint32_t> format = ParseNumber<uint32_t>(value);
  if (value.empty() || (format && *format <= kFormatVersion)) return absl::OkStatus();
  return Reason(absl::StrCat("nodes.conf has format ", Quote(value), ", of a newer release; this ",
                             "release reads formats up to ", kFormatVersion,
                             ". Start the node with the release that wrote the file"));
}

absl::StatusOr<Vars> ParseVars(const Fields& fields, std::string_view text, Origin origin) {
  if (fields.size() % 2 == 0) return Reason("a key of the vars line has no value");
  Vars vars;
  VoteLedgerState ledger;
  Seen seen;
  for (size_t i = 1; i < fields.size(); i += 2) {
    CLUSTERKIT_RETURN_IF_ERROR(
        ParsePair(fields[i], fields[i + 1], text, origin, vars, ledger, seen));
  }
  if (!seen.current_epoch) return Reason("currentEpoch is missing");
  if (seen.floor != seen.ledger || seen.settled != seen.ledger) {
    return Reason("ledger, ledger-floor and ledger-settled belong together");
  }
  if (seen.record && !seen.ledger) return Reason("ledger-record without a ledger");
  // Redis drops the ledger when it saves; only damage or an editor leaves it without a checksum.
  if (seen.ledger && !seen.checksum && origin == Origin::kWritten) {
    return Reason("a ledger without a checksum");
  }
  if (seen.ledger) vars.ledger = std::move(ledger);
  return vars;
}

}  // namespace clusterkit::file
