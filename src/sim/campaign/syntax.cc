#include "sim/campaign/syntax.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/status_macros.h"
#include "clusterkit/message.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/workload.h"
#include "sim/campaign/actions.h"
#include "sim/campaign/setup.h"

namespace clusterkit::sim {
namespace {

using Tokens = std::vector<std::string>;

// What ApplyOptions reads, for `cluster` and `reconfigure`.
constexpr char kOptionKeys[] =
    " cluster-name=TEXT node-timeout=TIME crash-evidence=SWITCH crash-evidence-grace=TIME"
    " host-stall=TIME validity-factor=COUNT validity-base=TIME no-failover=SWITCH"
    " ping-interval=TIME priority=COUNT voting=TEXT migration=SWITCH barrier=COUNT guard=SWITCH"
    " safe-writes=SWITCH min-copies=COUNT full-coverage=SWITCH hostname=TEXT name=TEXT tag=TEXT"
    " forget-ban=TIME max-voters=COUNT"
    " use-record=SWITCH max-mesh=COUNT retire-after=TIME"
    " quick-detection=SWITCH confirms-reads=SWITCH";
constexpr char kClusterKeys[] =
    "seed=NUMBER primaries=COUNT replicas=COUNT witnesses=COUNT uneven=SWITCH preloaded=SWITCH"
    " latency=TIME jitter=TIME drift=COUNT faults=TEXT excuse-known-defects=SWITCH";

// What follows the name of each action. A word in capitals is a kind of value, a|b is a choice,
// and ... repeats a word. What stands in brackets, and every key=VALUE, may be left out.
const std::map<std::string, std::string>& ActionForms() {
  static const auto* const forms = new std::map<std::string, std::string>{
      {"addslots", "NODE SLOTS"},
      {"backup", "NODE"},
      {"bind", "NODE SLOTS NODE"},
      {"bump", "NODE"},
      {"cancel-move", "NODE"},
      {"clock", "NODE... ahead=OFFSET drift=NUMBER"},
      {"crash", "NODE... [lose] [host-gone]"},
      {"cut", "NODE NODE"},
      {"damage", "NODE"},
      {"data", "NODE present|missing|saved|old"},
      {"delslots", "NODE SLOTS"},
      {"disk", "NODE... sync=TIME fail=SWITCH"},
      {"drop", "NODE [MESSAGE...] close=SWITCH"},
      {"export", "NODE SLOTS NODE"},
      {"failover", "NODE [force] [takeover] [anyway]"},
      {"faults",
       "NODE NODE latency=TIME jitter=TIME cut=SWITCH stalled=SWITCH refused=SWITCH"
       " reset-per-mille=COUNT"},
      {"forget", "NODE NODE"},
      {"handover", "NODE within=TIME"},
      {"heal", ""},
      {"host-alive", "NODE SWITCH"},
      {"import", "NODE SLOTS"},
      {"kill-links", "NODE NODE [to] [from] [all]"},
      {"leave", "NODE within=TIME"},
      {"meet", "NODE [NODE...]"},
      {"move", "NODE SLOTS NODE"},
      {"overrule", "NODE"},
      {"partition", "[GROUP...]"},
      {"pause", "NODE..."},
      {"readdress", "NODE..."},
      {"receive", "NODE SLOTS NODE"},
      {"reconfigure",
       absl::StrCat("NODE client-host=TEXT client-port=COUNT bus-host=TEXT", kOptionKeys)},
      {"recover", "NODE"},
      {"replicate", "NODE NODE"},
      {"reset", "NODE [hard] [soft]"},
      {"reset-links", "NODE NODE"},
      {"restart", "NODE..."},
      {"restore", "NODE"},
      {"resume", "NODE..."},
      {"safe-writes", "NODE..."},
      {"set-config-epoch", "NODE epoch=NUMBER"},
      {"settle", ""},
      {"split", "NODE NODE"},
      {"stable", "NODE SLOTS"},
      {"stop", "NODE within=TIME"},
      {"suspend", "NODE..."},
      {"tell-epoch", "NODE NODE ahead=COUNT times=COUNT"},
      {"wipe", "NODE"},
  };
  return *forms;
}

template <typename... Parts>
absl::Status Nonsense(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

// Compares the words and keys of commands with a form.
class FormChecker {
 public:
  // `struck`: $node stands for a node.
  FormChecker(const Topology& nodes, bool struck) : nodes_(nodes), struck_(struck) {}

  absl::Status Check(const Command& command, const std::string& form) const {
    Tokens places, words = command.words();
    std::map<std::string, std::string> keys;
    for (const absl::string_view token : absl::StrSplit(form, ' ', absl::SkipEmpty())) {
      const std::pair<std::string, std::string> key = absl::StrSplit(token, '=');
      if (!key.second.empty()) {
        keys.insert(key);
      } else if (token.front() == '[' && token[1] >= 'a') {
        std::erase(words, token.substr(1, token.size() - 2));  // A flag may stand anywhere.
      } else {
        places.emplace_back(token);
      }
    }
    CLUSTERKIT_RETURN_IF_ERROR(CheckKeys(command, keys));
    absl::Status fits = CheckWords(words, places);
    if (fits.ok()) return fits;
    const bool long_form = keys.size() > 6;
    return Nonsense(fits.message(), " (", command.name(), form.empty() ? "" : " ",
                    long_form ? absl::StrJoin(places, " ") + " KEY=VALUE..." : form, ")");
  }

 private:
  absl::Status CheckKeys(const Command& command,
                         const std::map<std::string, std::string>& keys) const {
    for (const auto& [key, value] : command.named()) {
      if (const auto kind = keys.find(key); kind != keys.end()) {
        CLUSTERKIT_RETURN_IF_ERROR(CheckValue(value, kind->second));
        continue;
      }
      std::string known;
      for (const auto& entry : keys) absl::StrAppend(&known, " ", entry.first);
      return Nonsense(command.name(), " has no key ", key,
                      known.empty() ? "" : absl::StrCat(" (its keys are", known, ")"));
    }
    return absl::OkStatus();
  }

  absl::Status CheckWords(const Tokens& words, const Tokens& places) const {
    size_t next = 0;
    for (absl::string_view kind : places) {
      const bool optional = absl::ConsumePrefix(&kind, "[") && absl::ConsumeSuffix(&kind, "]");
      const bool repeated = absl::ConsumeSuffix(&kind, "...");
      if (next == words.size() && !optional) return Nonsense(kind, " is missing");
      for (const size_t end = repeated ? words.size() : next + 1; next < end; ++next) {
        CLUSTERKIT_RETURN_IF_ERROR(CheckValue(words[next], kind));
      }
    }
    return next == words.size() ? absl::OkStatus() : Nonsense("unexpected word ", words[next]);
  }

  absl::Status CheckValue(const std::string& text, absl::string_view kind) const {
    if (kind == "TEXT") return absl::OkStatus();
    if (kind == "NODE") return CheckNode(text);
    if (kind == "PEER" && (text == "all" || text == "clients")) return absl::OkStatus();
    if (kind == "SERVER" || kind == "PEER") return CheckServer(text);
    if (kind == "SLOTS") return ParseSlots(text).status();
    if (kind == "SWITCH") return ParseSwitch(text).status();
    if (kind == "MESSAGE") return CheckMessageKind(text);
    if (kind == "GROUP") {
      std::string name = text;
      std::erase_if(name, [](char c) { return c == '{' || c == '}'; });
      return name.empty() || name == "|" ? absl::OkStatus() : CheckNode(name);
    }
    if (kind == "TIME" || kind == "OFFSET") {
      CLUSTERKIT_ASSIGN_OR_RETURN(const absl::Duration time, ParseTime(text));
      const bool fits = kind == "OFFSET" || time >= absl::ZeroDuration();
      return fits ? absl::OkStatus() : Nonsense(text, " is negative");
    }
    if (kind == "NUMBER" || kind == "COUNT") {
      int64_t number = 0;
      if (!absl::SimpleAtoi(text, &number)) return Nonsense(text, " is no number");
      return kind == "NUMBER" || number >= 0 ? absl::OkStatus() : Nonsense(text, " is negative");
    }
    const Tokens choices = absl::StrSplit(kind, '|');
    const bool chosen = std::ranges::contains(choices, text);
    return chosen ? absl::OkStatus() : Nonsense("unexpected word ", text);
  }

  absl::Status CheckNode(const std::string& text) const {
    if (struck_ && text == "$node") return absl::OkStatus();
    const std::pair<const char*, int> roles[] = {
        {"p", nodes_.primaries}, {"r", nodes_.replicas.value_or(0)}, {"w", nodes_.witnesses}};
    int number = 0;
    if (absl::SimpleAtoi(text.substr(1), &number)) {
      for (const auto& [letter, count] : roles) {
        if (number >= 1 && number <= count && text == absl::StrCat(letter, number)) {
          return absl::OkStatus();
        }
      }
    }
    return Nonsense("there is no node ", text);
  }

  static absl::Status CheckServer(const std::string& text) {
    const bool named = text.size() == 2 && text[0] == 'n' && text[1] >= '0' && text[1] <= '9';
    if (named || text == "$node" || text == "$other" || text == "$controller")
      return absl::OkStatus();
    return Nonsense("there is no node ", text, ": the nodes are n0 to n9");
  }

  static absl::Status CheckMessageKind(const std::string& text) {
    for (size_t kind = 0; kind < kMessageKinds; ++kind) {
      if (text == MessageKindName(static_cast<MessageKind>(kind))) return absl::OkStatus();
    }
    return text == "all" ? absl::OkStatus() : Nonsense(text, " is no kind of message");
  }

  const Topology& nodes_;
  const bool struck_;
};

absl::Status CheckAction(const std::string& line, const Topology& nodes, bool struck) {
  const Command command = Command::Parse(line);
  if (const auto form = ActionForms().find(command.name()); form != ActionForms().end()) {
    return FormChecker(nodes, struck).Check(command, form->second);
  }
  // An action without a form checks its own words when it runs.
  Actions actions(nullptr, nullptr);
  return actions.Knows(command.name()) ? absl::OkStatus() : actions.Run(command).status();
}

// One part of `arm EVENT ACTION ; TIME ACTION ...`, which may itself arm.
absl::Status CheckStrike(const std::string& part, const Topology& nodes) {
  const Tokens words = absl::StrSplit(part, ' ', absl::SkipEmpty());
  size_t at = 0;
  bool delayed = false;
  for (;;) {
    delayed = at < words.size() && ParseTime(words[at]).ok();
    if (delayed) ++at;
    if (at == words.size() || words[at] != "arm") break;
    const std::string event = at + 1 < words.size() ? words[at + 1] : "";
    if (event != "vote" && event != "election" && event != "win") {
      return Nonsense("expected arm vote|election|win ACTION");
    }
    at += 2;
  }
  if (at == words.size()) return Nonsense("an action is missing");
  // Time cannot be advanced from within the call of a node.
  if (words[at] == "settle" && !delayed) return Nonsense("settle needs a delay before it");
  const auto begin = words.begin() + static_cast<std::ptrdiff_t>(at);
  return CheckAction(absl::StrJoin(begin, words.end(), " "), nodes, /*struck=*/true);
}

}  // namespace

absl::StatusOr<Topology> CheckClusterLine(const std::string& line) {
  const Command command = Command::Parse(line);
  CLUSTERKIT_RETURN_IF_ERROR(FormChecker(Topology(), /*struck=*/false)
                                 .Check(command, absl::StrCat(kClusterKeys, kOptionKeys)));
  CLUSTERKIT_RETURN_IF_ERROR(KindsOf({line, {}}).status());
  CLUSTERKIT_ASSIGN_OR_RETURN(const Setup setup, ReadSetup(command));
  return setup.topology;
}

absl::Status CheckForm(const Command& command, const std::string& form, bool node_options) {
  return FormChecker(Topology(), /*struck=*/false)
      .Check(command, form + (node_options ? kOptionKeys : ""));
}

absl::Status CheckStep(const std::string& line, const Topology& nodes) {
  const Command command = Command::Parse(line);
  if (command.name() == "arm") {
    for (const absl::string_view part : absl::StrSplit(line, " ; ")) {
      CLUSTERKIT_RETURN_IF_ERROR(CheckStrike(std::string(part), nodes));
    }
    return absl::OkStatus();
  }
  return CheckAction(line, nodes, /*struck=*/false);
}

}  // namespace clusterkit::sim
