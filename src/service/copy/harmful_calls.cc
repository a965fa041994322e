#include "service/copy/harmful_calls.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit {
namespace {

std::string CallText(CallName name) {
  constexpr std::array<const char*, 8> kKinds = {"",         "Apply", "Read",    "Wake",
                                                 "NextWake", "Copy",  "Restore", ""};
  std::string text = absl::StrCat("StateMachine::", kKinds[static_cast<size_t>(name.kind())],
                                  " for slot ", name.slot().value);
  if (name.kind() <= CallName::Kind::kRead)
    absl::StrAppend(&text, " (request ", absl::Hex(name.word >> 31, absl::kZeroPad8), ")");
  return name.replayed() ? text + " at a replica" : text;
}

}  // namespace

void HarmfulCalls::Start(const NodeId& self, std::span<uint64_t> memory, Instant now) {
  self_ = self;
  for (const CallName name : notes_.Open(memory)) {
    notices_.push_back(absl::StrCat("the last process of this node has ended within ",
                                    CallText(name),
                                    ": unless it was killed from outside, look for a crash there"));
  }
  if (!notes_.suspects().empty()) told_[self] = {notes_.suspects(), now + kSuspectFor};
  Judge();
}

void HarmfulCalls::Tick(Instant now) {
  notes_.Tick();
  const size_t ended =
      std::erase_if(told_, [&](const auto& told) { return told.second.until <= now; }) +
      std::erase_if(overlong_, [&](const Overlong& call) { return call.until <= now; });
  if (ended == 0) return;
  if (!told_.contains(self_)) notes_.SetSuspects({});
  Judge();
}

void HarmfulCalls::Hear(const NodeId& node, const NodeDetails& details, Instant now) {
  if (node == self_) return;
  const auto tag = details.metadata.find(kTag);
  if (tag == details.metadata.end()) {
    if (told_.erase(node) > 0) Judge();
    return;
  }
  const auto known = told_.find(node);
  if (known != told_.end() ? known->second.suspects == tag->second : told_.size() >= kMostNodes)
    return;
  told_[node] = {tag->second, now + kSuspectFor};  // The node may not live to take it back.
  Judge();
}

void HarmfulCalls::OnOverlong(CallName name, absl::Duration took, Instant now) {
  if (name.kind() > CallName::Kind::kWake) return;
  if (overlong_.size() == kMostOverlong) overlong_.erase(overlong_.begin());
  // No client gives a wake-up up.
  const bool of_client = name.kind() != CallName::Kind::kWake;
  overlong_.push_back({name.Original(), took, now + absl::Minutes(of_client ? 1 : 60)});
  Judge();
}

std::vector<std::string> HarmfulCalls::TakeNotices() { return std::exchange(notices_, {}); }

void HarmfulCalls::Judge() {
  refused_.clear();
  for (const Overlong& call : overlong_) {
    refused_[call.name] = absl::DeadlineExceededError(
        absl::StrCat("the same request has just held this node for ",
                     absl::ToInt64Seconds(call.took), " s: split it into shorter ones"));
  }
  std::map<CallName, SuspectCall> sums;
  for (const auto& [node, told] : told_) {
    for (const auto& [name, deaths, alone] : ParseSuspects(told.suspects)) {
      SuspectCall& sum = sums[name];
      sum.deaths = name.refusable() ? sum.deaths + deaths : std::max(sum.deaths, deaths);
      sum.alone = sum.alone || alone;
    }
  }
  const std::vector<std::string> before = std::exchange(findings_, {});
  isolates_ = false;
  for (const auto& [name, sum] : sums) {
    if (sum.deaths < 2) continue;
    if (!sum.alone) {
      isolates_ = true;
      continue;
    }
    std::string finding = absl::StrCat("processes have died within ", CallText(name),
                                       name.refusable() ? ", so that call is refused for an hour"
                                                        : ", and that call cannot be refused");
    std::string advice = finding + ": correct the program at all nodes, and restart them";
    if (name.refusable()) refused_[name] = absl::FailedPreconditionError(advice);
    if (findings_.size() == kMostFindings) continue;
    if (!std::ranges::contains(before, finding) && notices_.size() < 2 * kMostFindings)
      notices_.push_back(std::move(advice));
    findings_.push_back(std::move(finding));
  }
}

}  // namespace clusterkit
