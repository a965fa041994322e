#include "service/storage/harmful_calls.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "clusterkit/options.h"
#include "clusterkit/service/service.h"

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

constexpr uint64_t kRoutineMark = uint64_t{1} << 63;
// A checksum, and then the text with zeros after it.
constexpr size_t kSuspectWords = 1 + NodeDetails::kMaxValueBytes / sizeof(uint64_t);
static_assert(kSuspectWords + CallNotes::kLanes == Service::CallWatch::kNoteWords);
static_assert(SuspectCall::kMost * sizeof("18446744073709551615:999:1") <=
              NodeDetails::kMaxValueBytes);

std::string_view SuspectBytes(std::span<uint64_t> list) {
  return {reinterpret_cast<const char*>(&list[1]), NodeDetails::kMaxValueBytes};
}

uint64_t SuspectChecksum(std::span<uint64_t> list) {
  return std::hash<std::string_view>()(SuspectBytes(list));
}

void CountDeath(CallName name, bool alone, std::vector<SuspectCall>& suspects) {
  SuspectCall suspect{name};
  if (const auto known = std::ranges::find(suspects, name, &SuspectCall::name);
      known != suspects.end()) {
    suspect = *known;
    suspects.erase(known);
  } else if (suspects.size() == SuspectCall::kMost) {
    // The oldest goes, but calls that may only have been bystanders go first.
    suspects.erase(std::ranges::min_element(suspects, {}, &SuspectCall::alone));
  }
  suspects.push_back(
      {name, std::min(suspect.deaths + 1, SuspectCall::kMostDeaths), suspect.alone || alone});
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

void HarmfulCalls::Hear(const NodeId& node, const std::string& suspects, Instant now) {
  if (node == self_) return;
  if (suspects.empty()) {
    if (told_.erase(node) > 0) Judge();
    return;
  }
  const auto known = told_.find(node);
  if (known != told_.end() ? known->second.suspects == suspects : told_.size() >= kMostNodes)
    return;
  told_[node] = {suspects, now + kSuspectFor};  // The node may not live to take it back.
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

// --- CallNotes -----------------------------------------------------------------------------------

std::string FormatSuspects(const std::vector<SuspectCall>& suspects) {
  std::string text;
  for (const auto& [name, deaths, alone] : suspects)
    absl::StrAppend(&text, text.empty() ? "" : " ", name.word, ":", deaths, alone ? ":1" : ":0");
  return text;
}

std::vector<SuspectCall> ParseSuspects(std::string_view text) {
  std::vector<SuspectCall> suspects;
  for (const absl::string_view item : absl::StrSplit(std::string(text), ' ')) {
    const std::vector<absl::string_view> parts = absl::StrSplit(item, ':');
    SuspectCall one;
    if (parts.size() >= 3 && absl::SimpleAtoi(parts[0], &one.name.word) && one.name.valid() &&
        absl::SimpleAtoi(parts[1], &one.deaths) && one.deaths > 0 &&
        one.deaths <= SuspectCall::kMostDeaths && absl::SimpleAtob(parts[2], &one.alone))
      suspects.push_back(one);
    if (suspects.size() == SuspectCall::kMost) break;
  }
  return suspects;
}

CallNotes::Lane::Lane(CallNotes& notes) : notes_(notes) {
  while (number_ < kLanes && notes.taken_[number_]) ++number_;
  if (number_ >= notes.lanes_.size()) return;
  notes.taken_[number_] = true;
  // Copies run on different threads, so the first 128 get a cache line each. kLanes is odd.
  word_ = &notes.lanes_[number_ * 8 % kLanes];
}

CallNotes::Lane::~Lane() {
  if (word_ != nullptr) notes_.taken_[number_] = false;
}

void CallNotes::Lane::Begin(CallName name) {
  if (word_ != nullptr) *word_ = name.word | (IsRoutine(name) ? kRoutineMark : 0);
}

// A call that was seen before has returned, or this process would be dead.
bool CallNotes::Lane::IsRoutine(CallName name) {
  // In ticks: 200 ms, a second and a minute. A frequent call keeps its place against rare ones.
  constexpr uint32_t kSurvived = 4, kKeepsPlace = 20, kLately = 1200;
  if (name.kind() >= CallName::Kind::kCopy) return false;  // These sweep over all slots.
  const uint32_t now = notes_.ticks_;
  Seen& seen = seen_[name.word * 0x9E3779B97F4A7C15 >> 56];
  if (seen.name == name && now - seen.last <= kLately) {
    seen.last = now;
    return now - seen.first >= kSurvived;
  }
  if (!seen.name.valid() || now - seen.last > kKeepsPlace) seen = {name, now, now};
  return false;
}

std::vector<CallName> CallNotes::Open(std::span<uint64_t> memory) {
  if (memory.size() < Service::CallWatch::kNoteWords) return {};
  list_ = memory.first(kSuspectWords);
  lanes_ = memory.subspan(kSuspectWords, kLanes);
  std::vector<CallName> running;
  if (list_[0] == SuspectChecksum(list_)) {
    for (const uint64_t word : lanes_) {
      if (CallName{word}.valid()) running.push_back({word});
    }
  }
  std::vector<SuspectCall> suspects;
  const std::string_view bytes = SuspectBytes(list_);
  if (!running.empty()) suspects = ParseSuspects(bytes.substr(0, bytes.find('\0')));
  for (CallName& name : running) {
    if ((name.word & kRoutineMark) == 0) CountDeath(name, running.size() == 1, suspects);
    name.word &= ~kRoutineMark;
  }
  std::ranges::fill(lanes_, 0);
  SetSuspects(suspects);
  running.resize(std::min(running.size(), SuspectCall::kMost));
  return running;
}

void CallNotes::SetSuspects(const std::vector<SuspectCall>& suspects) {
  if (list_.empty()) return;
  suspects_ = FormatSuspects(suspects);
  std::ranges::fill(list_, 0);
  suspects_.copy(reinterpret_cast<char*>(&list_[1]), NodeDetails::kMaxValueBytes);
  list_[0] = SuspectChecksum(list_);
}

}  // namespace clusterkit
