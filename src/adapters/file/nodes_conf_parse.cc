#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "adapters/file/checksum.h"
#include "adapters/file/nodes_conf.h"
#include "adapters/file/nodes_conf_parser.h"
#include "adapters/file/nodes_conf_text.h"
#include "base/status_macros.h"
#include "base/strings.h"
#include "clusterkit/options.h"

namespace clusterkit::file {
namespace {

// Columns of a node's line; slots follow.
enum Column : size_t {
  kId,
  kAddress,
  kFlags,
  kPrimary,
  kPingSent,
  kPongReceived,
  kConfigEpoch,
  kLinkState,
  kSlots
};

// Redis's rule where the line does not name the port of the bus.
constexpr uint32_t kBusPortOffset = 10000;

// Redis takes any number of spaces between fields.
Fields SplitLine(std::string_view line) {
  Fields fields = Split(line, ' ');
  std::erase_if(fields, [](std::string_view field) { return field.empty(); });
  return fields;
}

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

Fields Split(std::string_view text, char separator) {
  Fields pieces;
  while (true) {
    const size_t at = text.find(separator);
    pieces.push_back(text.substr(0, at));
    if (at == std::string_view::npos) return pieces;
    text.remove_prefix(at + 1);
  }
}

std::string ParseRange(std::string_view field, SlotRange& range) {
  const size_t dash = field.find('-');
  const std::string_view texts[] = {
      field.substr(0, dash), dash == std::string_view::npos ? field : field.substr(dash + 1)};
  SlotId* const ends[] = {&range.first, &range.last};
  for (int i = 0; i < 2; ++i) {
    const std::optional<uint64_t> slot = ParseNumber<uint64_t>(texts[i]);
    if (!slot) return absl::StrCat("bad slot ", Quote(field));
    if (*slot >= kSlotCount) return absl::StrCat("slot ", *slot, " out of range");
    ends[i]->value = static_cast<uint16_t>(*slot);
  }
  return range.last < range.first ? absl::StrCat("bad slot range ", Quote(field)) : "";
}

absl::Status Parser::Damaged(std::string_view reason) const {
  return absl::DataLossError(absl::StrCat("nodes.conf line ", line_, ": ", Av(reason)));
}

absl::StatusOr<PersistentState> Parser::Parse() && {
  if (text_.size() > kMaxFileBytes) {
    return absl::DataLossError(absl::StrCat("nodes.conf: ", text_.size(), " bytes; more than ",
                                            kMaxFileBytes, " are no state"));
  }
  // First, because the lines of a newer format may look damaged.
  CLUSTERKIT_RETURN_IF_ERROR(CheckFormat(text_));
  CLUSTERKIT_RETURN_IF_ERROR(ParseLines());
  CLUSTERKIT_RETURN_IF_ERROR(Assemble());
  return std::move(state_);
}

absl::Status Parser::ParseLines() {
  size_t written_lines = 0;
  for (std::string_view rest = text_; !rest.empty();) {
    ++line_;
    const size_t end = rest.find('\n');
    // The vars line is written last: a file that lost its end is found here.
    if (end == std::string_view::npos)
      return Damaged("no newline at the end: the file was cut off");
    const std::string_view line = rest.substr(0, end);
    rest.remove_prefix(end + 1);
    if (line.empty()) continue;  // Redis 7.0 fills up with empty lines.
    if (++written_lines > kMaxLines)
      return Damaged(absl::StrCat("more than ", kMaxLines, " lines"));
    CLUSTERKIT_RETURN_IF_ERROR(ParseLine(line));
  }
  return absl::OkStatus();
}

absl::Status Parser::ParseLine(std::string_view line) {
  const Fields fields = SplitLine(line);
  if (fields.empty()) return absl::OkStatus();
  if (fields[0] != "vars") return ParseNode(fields);
  if (vars_) return Damaged(absl::StrCat("second vars line, the first is line ", vars_line_));
  absl::StatusOr<Vars> vars = ParseVars(fields, text_, origin_);
  if (!vars.ok()) return Damaged(Sv(vars.status().message()));
  vars_ = *std::move(vars);
  vars_line_ = line_;
  return absl::OkStatus();
}

absl::Status Parser::ParseNode(const Fields& fields) {
  if (fields.size() < kSlots) {
    return Damaged(absl::StrCat(fields.size(), " fields; a node has at least 8"));
  }
  NodeRecord node;
  const absl::StatusOr<NodeId> id = NodeId::FromHex(fields[kId]);
  if (!id.ok()) return Damaged(absl::StrCat("bad node id ", Quote(fields[kId])));
  node.id = *id;
  CLUSTERKIT_RETURN_IF_ERROR(ParseAddress(fields[kAddress], node));
  bool self = false, handshake = false;
  CLUSTERKIT_RETURN_IF_ERROR(ParseFlags(fields[kFlags], node, self, handshake));
  if (fields[kPrimary] != "-") {
    const absl::StatusOr<NodeId> primary = NodeId::FromHex(fields[kPrimary]);
    if (!primary.ok()) return Damaged(absl::StrCat("bad primary id ", Quote(fields[kPrimary])));
    if (node.role == Role::kPrimary) return Damaged("a master has a primary");
    if (*primary == node.id) return Damaged("a node is its own primary");
    node.primary = *primary;
  }
  for (Column column : {kPingSent, kPongReceived, kConfigEpoch}) {
    const std::optional<uint64_t> number = ParseNumber<uint64_t>(fields[column]);
    if (!number) return Damaged(absl::StrCat(Quote(fields[column]), " is not a number"));
    if (column != kConfigEpoch) continue;
    greatest_epoch_ = std::max(greatest_epoch_, Epoch{*number});
    if (node.role == Role::kPrimary) node.config_epoch = {*number};
  }
  if (fields[kLinkState] != "connected" && fields[kLinkState] != "disconnected") {
    return Damaged(absl::StrCat("bad link state ", Quote(fields[kLinkState])));
  }
  // Its id is a placeholder, drawn for the time of an introduction.
  if (handshake) return absl::OkStatus();
  return AddNode(node, self, fields);
}

absl::Status Parser::AddNode(const NodeRecord& node, bool self, const Fields& fields) {
  const auto [known, added] = nodes_.try_emplace(node.id, line_, node);
  if (!added)
    return Damaged(absl::StrCat("node listed twice, first in line ", known->second.first));
  if (self) {
    if (self_line_ != 0)
      return Damaged(absl::StrCat("second myself, the first is line ", self_line_));
    self_line_ = line_;
    state_.self = node.id;
  }
  for (size_t i = kSlots; i < fields.size(); ++i) {
    CLUSTERKIT_RETURN_IF_ERROR(ParseSlots(fields[i], node.id));
  }
  return absl::OkStatus();
}

// host:port[@bus-port][,hostname[,key=value...]]; the host of an IPv6 node has colons too.
absl::Status Parser::ParseAddress(std::string_view field, NodeRecord& node) const {
  const auto malformed = [&] { return Damaged(absl::StrCat("bad address ", Quote(field))); };
  const size_t comma = field.find(',');
  const std::string_view address = field.substr(0, comma);
  const size_t colon = address.rfind(':');
  if (colon == std::string_view::npos) return malformed();
  const std::string_view ports = address.substr(colon + 1);
  const size_t at = ports.find('@');
  const std::optional<uint16_t> client_port = ParseNumber<uint16_t>(ports.substr(0, at));
  if (!client_port) return malformed();
  std::optional<uint16_t> bus_port;
  if (at != std::string_view::npos) {
    bus_port = ParseNumber<uint16_t>(ports.substr(at + 1));
  } else if (*client_port + kBusPortOffset <= UINT16_MAX) {
    bus_port = static_cast<uint16_t>(*client_port + kBusPortOffset);
  }
  const std::optional<std::string> host = UnescapeHost(address.substr(0, colon));
  if (!bus_port || !host) return malformed();
  node.client = {*host, *client_port};
  node.bus = {*host, *bus_port};
  if (comma == std::string_view::npos) return absl::OkStatus();
  return ParseAttributes(field.substr(comma + 1), node);
}

// The first is the announced hostname. Of the others the shard and the name are ours.
absl::Status Parser::ParseAttributes(std::string_view text, NodeRecord& node) const {
  const Fields attributes = Split(text, ',');
  // Names are for people: what another program accepted and we would not is dropped.
  const auto take = [](std::string_view value, std::string NodeDetails::*field, std::string& out) {
    NodeDetails details;
    details.*field = std::string(value);
    if (details.Validate().ok()) out = std::string(value);
  };
  take(attributes[0], &NodeDetails::hostname, node.hostname);
  for (size_t i = 1; i < attributes.size(); ++i) {
    const std::string_view attribute = attributes[i];
    const size_t equals = attribute.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      return Damaged(absl::StrCat("bad attribute ", Quote(attribute)));
    }
    const std::string_view key = attribute.substr(0, equals), value = attribute.substr(equals + 1);
    if (key == "nodename") take(value, &NodeDetails::name, node.name);
    if (key != "shard-id") continue;
    const absl::StatusOr<ShardId> shard = ShardId::FromHex(value);
    if (!shard.ok()) return Damaged(absl::StrCat("bad shard id ", Quote(attribute)));
    node.shard = *shard;
  }
  return absl::OkStatus();
}

absl::Status Parser::ParseFlags(std::string_view field, NodeRecord& node, bool& self,
                                bool& handshake) const {
  bool primary = false, replica = false;
  for (std::string_view flag : Split(field, ',')) {
    if (flag == "myself") {
      self = true;
    } else if (flag == "master") {
      primary = true;
    } else if (flag == "slave") {
      replica = true;
    } else if (flag == "fail") {
      node.health = Health::kFail;
    } else if (flag == "fail?") {
      if (node.health != Health::kFail) node.health = Health::kPfail;
    } else if (flag == "handshake") {
      handshake = true;
    } else if (flag == "nofailover") {
      node.no_failover = true;
    } else if (flag != "noaddr" && flag != "noflags") {
      return Damaged(absl::StrCat("unknown flag ", Quote(flag)));
    }
  }
  if ((primary && replica) || (self && handshake)) {
    return Damaged(absl::StrCat("contradictory flags ", Quote(field)));
  }
  if (replica) node.role = Role::kReplica;
  return absl::OkStatus();
}

absl::Status Parser::ParseSlots(std::string_view field, const NodeId& owner) {
  if (field.front() == '[') return ParseOpenSlot(field, owner);
  SlotRange range;
  CLUSTERKIT_RETURN_IF_ERROR(ParseRange(field, range));
  for (size_t slot = range.first.value; slot <= range.last.value; ++slot) {
    if (slot_lines_[slot] != 0) {
      return Damaged(
          absl::StrCat("slot ", slot, " is owned by the node of line ", slot_lines_[slot]));
    }
    slot_lines_[slot] = line_;
  }
  slots_[owner].Add(range);
  return absl::OkStatus();
}

// [93-<-id] or [77->-id]: a migration that was under way. Only our own line has them.
absl::Status Parser::ParseOpenSlot(std::string_view field, const NodeId& node) {
  const auto malformed = [&] { return Damaged(absl::StrCat("bad open slot ", Quote(field))); };
  constexpr std::string_view kExporting = "->-", kImporting = "-<-";
  const size_t arrow = field.find('-');
  if (field.back() != ']' || arrow == std::string_view::npos) return malformed();
  const std::string_view direction = field.substr(arrow, kExporting.size());
  if (direction != kExporting && direction != kImporting) return malformed();
  const std::optional<uint64_t> slot = ParseNumber<uint64_t>(field.substr(1, arrow - 1));
  std::string_view hex = field.substr(arrow + kExporting.size());
  hex.remove_suffix(1);
  const absl::StatusOr<NodeId> peer = NodeId::FromHex(hex);
  if (!slot || *slot >= kSlotCount || !peer.ok()) return malformed();
  if (self_line_ != line_) return absl::OkStatus();
  if (*peer == node) return Damaged(absl::StrCat("open slot ", *slot, " from the node to itself"));
  SlotSet one;
  one.Add(SlotId{static_cast<uint16_t>(*slot)});
  state_.open_slots.Open(
      one,
      {direction == kImporting ? SlotMigration::kImporting : SlotMigration::kExporting, *peer});
  return absl::OkStatus();
}

absl::Status Parser::ParseRange(std::string_view field, SlotRange& range) const {
  const std::string reason = file::ParseRange(field, range);
  return reason.empty() ? absl::OkStatus() : Damaged(reason);
}

absl::Status Parser::Assemble() {
  if (!vars_) return Damaged("no vars line: the file was cut off");
  if (self_line_ == 0) return Damaged("no node is marked as myself");
  if (origin_ == Origin::kEdited) DropDeletedNodes();
  CLUSTERKIT_RETURN_IF_ERROR(ApplyHosts());
  CLUSTERKIT_RETURN_IF_ERROR(ApplyVoting());
  CLUSTERKIT_RETURN_IF_ERROR(ApplyNumbers());
  AdoptShards();
  for (auto& [id, node] : nodes_) state_.nodes.push_back(std::move(node.second));
  for (const auto& [owner, slots] : slots_) state_.slots.Bind(slots, owner);
  // Redis does the same: an epoch that was seen is never too great.
  state_.current_epoch = std::max(vars_->current_epoch, greatest_epoch_);
  state_.ledger = std::move(vars_->ledger);
  state_.record = std::move(vars_->record);
  state_.open_slots.SetPlan(std::move(vars_->move));
  return absl::OkStatus();
}

void Parser::DropDeletedNodes() {
  const auto deleted = [this](const auto& entry) { return !nodes_.contains(entry.first); };
  absl::erase_if(vars_->hosts, deleted);
  absl::erase_if(vars_->voting, deleted);
  absl::erase_if(vars_->terms, deleted);
  absl::erase_if(vars_->voter_turns, deleted);
}

absl::Status Parser::ApplyHosts() {
  line_ = vars_line_;
  for (auto& [id, hosts] : vars_->hosts) {
    const auto node = nodes_.find(id);
    if (node == nodes_.end()) {
      return Damaged(absl::StrCat("hosts of node ", id.ToHex(), ", which has no line"));
    }
    node->second.second.bus.host = std::move(hosts.first);
    node->second.second.client.host = std::move(hosts.second);
  }
  return absl::OkStatus();
}

absl::Status Parser::ApplyVoting() {
  line_ = vars_line_;
  for (const auto& [id, voting] : vars_->voting) {
    const auto node = nodes_.find(id);
    if (node == nodes_.end()) {
      return Damaged(absl::StrCat("voting of node ", id.ToHex(), ", which has no line"));
    }
    node->second.second.voting = voting;
  }
  return absl::OkStatus();
}

absl::Status Parser::ApplyNumbers() {
  line_ = vars_line_;
  const auto apply = [this](const absl::btree_map<NodeId, uint64_t>& numbers, const auto& set) {
    for (const auto& [id, number] : numbers) {
      const auto node = nodes_.find(id);
      if (node == nodes_.end()) {
        return Damaged(absl::StrCat("a number of node ", id.ToHex(), ", which has no line"));
      }
      set(node->second.second, number);
    }
    return absl::OkStatus();
  };
  CLUSTERKIT_RETURN_IF_ERROR(
      apply(vars_->terms, [](NodeRecord& node, uint64_t term) { node.term = {term}; }));
  return apply(vars_->voter_turns, [](NodeRecord& node, uint64_t turn) { node.voter_turn = turn; });
}

// Redis 7.0 knows no shards: what belongs together is told by the primaries.
void Parser::AdoptShards() {
  for (auto& [id, entry] : nodes_) {
    NodeRecord& node = entry.second;
    if (!node.shard.IsZero() || !node.primary) continue;
    const auto primary = nodes_.find(*node.primary);
    if (primary != nodes_.end()) node.shard = primary->second.second.shard;
  }
}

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

namespace clusterkit {

absl::StatusOr<PersistentState> ParseNodesConf(std::string_view text) {
  return file::Parser(file::WithPlainLines(text), file::Origin::kWritten).Parse();
}

}  // namespace clusterkit
