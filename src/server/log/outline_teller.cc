#include "server/log/outline_teller.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace clusterkit {
namespace {

// "holds copies of 9 of 12 shards, and is the primary of 4".
std::string OwnShardsInWords(const Scene& scene) {
  const Outline& outline = scene.outline;
  const auto led = std::ranges::count_if(
      outline.primaries, [&](const auto& entry) { return entry.second == scene.self; });
  return absl::StrCat("holds copies of ", outline.held, " of ",
                      Counted(outline.primaries.size(), "shard"), ", and is the primary of ", led);
}

}  // namespace

void OutlineTeller::Say(LogLevel level, const auto&... words) const {
  write_(level, AsSentence(absl::StrCat(words...)));
}

void OutlineTeller::NoteChange(Instant now) {
  first_change_ = first_change_.value_or(now);
  last_change_ = now;
}

void OutlineTeller::See(const Scene& scene, Instant now) {
  if (!first_seen_) first_seen_ = now;
  if (scene.outline.ready) awaits_readiness_ = false;
  if (now - *first_seen_ >= kSlowStart && std::exchange(awaits_readiness_, false)) {
    Say(LogLevel::kWarning, "this node is still not ready: clusterkit-ctl ",
        scene.NameOf(scene.self), " status tells why");
  }
  if (scene.outline != seen_) {
    seen_ = scene.outline;
    NoteChange(now);
  }
  if (first_change_ && (now - last_change_ >= kRest || now - *first_change_ >= kLongestWait))
    Flush(scene);
}

void OutlineTeller::OnStep(const std::string& text, Instant now) {
  if (steps_++ == 0) first_step_ = text;
  NoteChange(now);
}

void OutlineTeller::Flush(const Scene& scene) {
  first_change_.reset();
  TellVoters(scene);
  TellSteps();
  TellShards(scene);
  const std::optional<NodeId> last_controller = told_.controller;
  told_ = scene.outline;
  if (!told_.controller) told_.controller = last_controller;
  was_ready_ = was_ready_ || told_.ready;
}

void OutlineTeller::TellVoters(const Scene& scene) const {
  const Outline& outline = scene.outline;
  if (outline.controller && outline.voters != told_.voters) {
    std::vector<std::string> names;
    names.reserve(outline.voters.size());
    for (const NodeId& voter : outline.voters) names.push_back(scene.NameOf(voter));
    std::ranges::sort(names);
    Say(LogLevel::kInfo, names.size() == 1 ? "the only voter is " : "the voters are ",
        InWords(names), ", and the controller is ", scene.NameOf(*outline.controller));
  } else if (outline.controller && outline.controller != told_.controller) {
    Say(LogLevel::kInfo, "the new controller is ", scene.NameOf(*outline.controller));
  }
  if (outline.at_risk == told_.at_risk || !scene.has_majority) return;
  if (outline.at_risk) {
    Say(LogLevel::kWarning, "the failure of one more voter would leave the ", nouns_.cluster,
        " without a majority");
  } else if (outline.voters.size() >= 3) {  // Fewer voters survive no failure either.
    Say(LogLevel::kInfo, "the majority of the voters is no longer at risk");
  }
}

void OutlineTeller::TellSteps() {
  if (steps_ == 0) return;
  Say(LogLevel::kInfo, "as the controller, this node has begun ", Counted(steps_, "step"),
      " of placement", steps_ == 1 ? ", for " : ", the first for ", first_step_);
  steps_ = 0;
}

void OutlineTeller::TellShards(const Scene& scene) const {
  const Outline& outline = scene.outline;
  if (!was_ready_ && !outline.ready) return;
  std::map<std::string, size_t> gains;
  size_t changed = 0;
  for (const auto& [shard, primary] : outline.primaries) {
    const auto before = told_.primaries.find(shard);
    if (!was_ready_ || (before != told_.primaries.end() && before->second == primary)) continue;
    ++gains[scene.NameOf(primary)];
    ++changed;
  }
  if (changed > 0) {
    std::vector<std::string> parts;
    parts.reserve(gains.size());
    for (const auto& [name, count] : gains) parts.push_back(absl::StrCat(count, " at ", name));
    Say(LogLevel::kInfo, Counted(changed, "shard"), changed == 1 ? " has" : " have",
        " a new primary: ", InWords(parts), ". This node ", OwnShardsInWords(scene));
  } else if (was_ready_ && outline.held != told_.held) {
    Say(LogLevel::kInfo, "this node now ", OwnShardsInWords(scene));
  }
  const size_t degraded_before = was_ready_ ? told_.degraded : 0;
  if (outline.degraded != degraded_before && outline.degraded == 0) {
    Say(LogLevel::kInfo, "all copies are in sync");
  } else if (outline.degraded != degraded_before) {
    Say(LogLevel::kInfo, outline.degraded, " of ", Counted(outline.primaries.size(), "shard"),
        outline.degraded == 1 ? " has" : " have", " a copy that has failed or is not in sync");
  }
  if (outline.ready == told_.ready) return;
  if (!was_ready_) return Say(LogLevel::kInfo, "this node is ready. It ", OwnShardsInWords(scene));
  if (outline.ready) return Say(LogLevel::kInfo, "this node is ready again");
  Say(LogLevel::kWarning, "this node is no longer ready: clusterkit-ctl ", scene.NameOf(scene.self),
      " status tells why");
}

}  // namespace clusterkit
