#include "sim/campaign/strikes.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {
namespace {

// What a line can wait for; empty: nothing.
std::string OccasionOf(const Event& event) {
  if (std::holds_alternative<ElectionStarted>(event)) return "election";
  if (const auto* vote = std::get_if<VoteCast>(&event)) {
    return vote->reason == VoteRefusal::kNone ? "vote" : "";
  }
  const auto* ended = std::get_if<ElectionEnded>(&event);
  return ended != nullptr && ended->how == ElectionEnded::How::kWon ? "win" : "";
}

}  // namespace

absl::Status Strikes::Arm(const std::string& line) {
  const std::string tight = absl::StrJoin(absl::StrSplit(line, ' ', absl::SkipEmpty()), " ");
  const std::vector<std::string> words = absl::StrSplit(tight, absl::MaxSplits(' ', 2));
  static const auto* const occasions = new std::set<std::string>{"vote", "election", "win"};
  if (words.size() < 3 || !occasions->contains(words[1])) {
    return absl::InvalidArgumentError(line + ": arm vote, election or win ACTION");
  }
  Armed armed{words[1], absl::StrSplit(words[2], " ; ")};
  // It strikes from within a call of a node, where time cannot be advanced.
  if (Command::Parse(armed.lines[0]).name() == "settle") {
    return absl::InvalidArgumentError(line + ": settle cannot strike");
  }
  armed_.push_back(std::move(armed));
  return absl::OkStatus();
}

Strikes::Struck Strikes::OnEvent(const Event& event, const Name& node, Instant now) {
  if (armed_.empty()) return {};
  Struck struck{OccasionOf(event), {}};
  const auto armed = std::find_if(armed_.begin(), armed_.end(), [&](const Armed& candidate) {
    return candidate.occasion == struck.occasion;
  });
  if (armed == armed_.end()) return {};
  for (const std::string& line : armed->lines) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    const absl::StatusOr<absl::Duration> delay = ParseTime(parts.first);
    std::string text = absl::StrReplaceAll(delay.ok() ? parts.second : line, {{"$node", node}});
    if (delay.ok()) {
      later_.emplace(now + *delay, std::move(text));
    } else {
      struck.lines.push_back(std::move(text));
    }
  }
  armed_.erase(armed);
  return struck;
}

std::optional<Instant> Strikes::NextDue() const {
  if (later_.empty()) return std::nullopt;
  return later_.begin()->first;
}

std::optional<Instant> Strikes::LastDue() const {
  if (later_.empty()) return std::nullopt;
  return later_.rbegin()->first;
}

std::string Strikes::TakeNext() {
  CLUSTERKIT_CHECK(!later_.empty());
  return std::move(later_.extract(later_.begin()).mapped());
}

void Strikes::Clear() {
  armed_.clear();
  later_.clear();
}

}  // namespace clusterkit::sim
