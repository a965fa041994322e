#include "sim/campaign/former_words.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "sim/pods/setup.h"
#include "sim/servers/setup.h"

namespace clusterkit::sim {
namespace {

constexpr char kOneShardIsGone[] = "no process has only one shard any more";
constexpr char kOneProtocol[] = "safe writes always use metadata";

void Notice(FaultScript& script, const auto&... text) {
  const std::string notice = absl::StrCat(text...);
  if (!std::ranges::contains(script.notices, notice)) script.notices.push_back(notice);
}

bool HadFounders(const FaultScript& script) {
  return std::ranges::any_of(
      script.notices, [](const std::string& notice) { return notice.starts_with("founders=on"); });
}

// The key `faults` only names what the script was drawn from.
std::string WithPresentKinds(const std::string& word, bool of_servers) {
  constexpr std::string_view kOfNodes[] = {"data-goes-back", "node-goes-back", "hung-sync",
                                           "failed-sync",    "data-port-cut",  "all-restart",
                                           "all-move"};
  std::vector<std::string> kinds = absl::StrSplit(word.substr(word.find('=') + 1), ',');
  std::erase_if(kinds, [&](const std::string& kind) {
    return of_servers ? kind == "move" : std::ranges::contains(kOfNodes, kind);
  });
  return kinds.empty() ? "" : "faults=" + absl::StrJoin(kinds, ",");
}

std::string WithPresentMessages(const std::string& line, std::vector<std::string> words,
                                FaultScript& script) {
  if (std::erase(words, "copies") + std::erase(words, "copies-answer") == 0) return line;
  Notice(script, "the messages copies and copies-answer are left out, because ", kOneProtocol);
  // After the node, no kind at all means that nothing is dropped.
  return absl::StrJoin(words, " ");
}

}  // namespace

std::string InPresentWords(const std::string& line, FaultScript& script) {
  std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
  const FaultScript first{script.cluster.empty() ? line : script.cluster, {}};
  if (IsOfPods(first) || words.size() < 2) return line;
  const bool of_servers = IsOfServers(first);
  if (!script.cluster.empty()) {
    const std::string& action = words[words[1] == "on" && words.size() > 4 ? 4 : 1];
    if (action == "upgrade" && !of_servers) {
      Notice(script, "the steps upgrade are left out, because ", kOneProtocol);
      return "";
    }
    // Founders took their slots at once. A bootstrap comes a node timeout later, when the script
    // has long healed the fault that it had aimed at them.
    if (words.size() > 4 && words[1] == "on" && words[2] == "founding" && HadFounders(script)) {
      Notice(script, "the steps on founding are left out, because they were aimed at founders");
      return "";
    }
    if (action == "drop" && !of_servers) return WithPresentMessages(line, words, script);
    if (action != (of_servers ? "move" : "service")) return line;
    Notice(script, "the steps ", action, " are left out, because ", kOneShardIsGone);
    return "";
  }
  const std::vector<std::string> before = words;
  const bool had_founders = std::ranges::contains(before, "founders=on");
  for (std::string& word : words) {
    if (had_founders && word.starts_with("pause-limit=")) {
      Notice(script, word, " is left out, because it was a limit for founders and their guests");
      word.clear();
    }
    if (word.starts_with("faults=")) word = WithPresentKinds(word, of_servers);
    if (word == "record=off") Notice(script, word, " is left out, because ", kOneProtocol);
    if (word == "record=off" || word == "record=on") word.clear();
    if (!of_servers || !word.starts_with("founders=")) continue;
    Notice(script, word, " is left out, and the nodes have seeds, because ", kOneShardIsGone);
    word.clear();
  }
  if (words == before) return line;
  std::erase(words, "");
  return absl::StrJoin(words, " ");
}

}  // namespace clusterkit::sim
