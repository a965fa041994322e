#include "admin/log/narrator.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/overloaded.h"
#include "base/strings.h"
#include "clusterkit/describe.h"
#include "events/notice_words.h"

namespace clusterkit {
namespace {

constexpr size_t kShortId = 8;  // Hexadecimal digits.

struct ShardText {
  std::string_view shard, rest;
};

// Reads "shard 1a2b3c4d: rest", as the notices of a copy and the steps of placement are written.
std::optional<ShardText> ReadShardText(std::string_view text) {
  constexpr std::string_view kBefore = "shard ", kAfter = ": ";
  constexpr size_t kEnd = kBefore.size() + kShortId;
  if (!text.starts_with(kBefore) || text.find(kAfter) != kEnd) return std::nullopt;
  return ShardText{text.substr(kBefore.size(), kShortId), text.substr(kEnd + kAfter.size())};
}

// Such trouble follows the reason for a wait, after a semicolon, as its advice does.
bool NamesTroubleOfSeeds(std::string_view text) {
  const size_t last = text.rfind("; ");
  return last != std::string_view::npos && !text.substr(last).starts_with("; if this lasts");
}

std::string WithZone(const Scene::Member& member) {
  if (member.zone.empty()) return member.address;
  return absl::StrCat(member.address, " (zone ", member.zone, ")");
}

const char* RefusalInWords(Goodbye::Reason reason) {
  switch (reason) {
    case Goodbye::Reason::kClusterName:
      return "the cluster names differ";
    case Goodbye::Reason::kVersion:
      return "the two sides have no version of the protocol in common";
    case Goodbye::Reason::kLimit:
      return "it exceeds a limit";
    case Goodbye::Reason::kLeaving:
      return "one side is leaving";
    case Goodbye::Reason::kUntrusted:
      return "one side does not trust the other";
    case Goodbye::Reason::kProtocol:
      break;
  }
  return "it breaks the protocol";
}

std::string MoveInWords(const SlotMoveEnded& move) {
  switch (move.how) {
    case SlotMoveEnded::How::kDone:
      return "is complete";
    case SlotMoveEnded::How::kCancelled:
      return "was cancelled";
    case SlotMoveEnded::How::kTargetGone:
      return "has ended, because that node was removed";
    case SlotMoveEnded::How::kLost:
      return "has ended, because the slots have another primary";
    case SlotMoveEnded::How::kRefused:
      break;
  }
  return "was refused: " + move.text;
}

// "holds copies of 9 of 12 shards, and is the primary of 4".
std::string OwnShardsInWords(const Scene& scene) {
  const Outline& outline = scene.outline;
  const auto led = std::ranges::count_if(
      outline.primaries, [&](const auto& entry) { return entry.second == scene.self; });
  return absl::StrCat("holds copies of ", outline.held, " of ",
                      Counted(outline.primaries.size(), "shard"), ", and is the primary of ", led);
}

}  // namespace

Narrator::Narrator(Setup setup, const LogWriter& write)
    : setup_(std::move(setup)),
      nouns_(LogNouns::Of(setup_.group)),
      write_(write),
      outline_(setup_.group, write) {}

void Narrator::Say(LogLevel level, const auto&... words) const {
  write_(level, AsSentence(absl::StrCat(words...)));
}

std::string Narrator::NameOf(const NodeId& id) const {
  return (told_ && !scene_.members.contains(id) ? *told_ : scene_).NameOf(id);
}

std::string Narrator::WithAddresses(std::string_view text) const {
  const auto is_alphanumeric = [](char c) { return absl::ascii_isalnum(c); };
  std::string result;
  while (!text.empty()) {
    const auto size =
        static_cast<size_t>(std::ranges::find_if_not(text, is_alphanumeric) - text.begin());
    const std::string_view word = text.substr(0, std::max<size_t>(size, 1));
    text.remove_prefix(word.size());
    const auto is_meant = [&](const auto& entry) { return entry.first.ToHex().starts_with(word); };
    const bool may_be_id =
        word.size() >= kShortId && std::ranges::all_of(word, absl::ascii_isxdigit);
    const auto meant =
        may_be_id ? std::ranges::find_if(scene_.members, is_meant) : scene_.members.end();
    result += meant != scene_.members.end() ? std::string_view(meant->second.address) : word;
  }
  return result;
}

// --- The life of the process ---------------------------------------------------------------------

void Narrator::OnStart() {
  Say(LogLevel::kInfo, "this ", nouns_.node, " listens at ", setup_.address,
      setup_.seeds.empty()
          ? ""
          : absl::StrCat(", and looks for its ", nouns_.cluster, " at ", InWords(setup_.seeds)));
}

void Narrator::OnPause(absl::Duration pause) {
  if (pause < kLongPause) return;
  Say(LogLevel::kWarning, "this ", nouns_.node, " has stood still for about ",
      absl::StrFormat("%.1f", absl::ToDoubleSeconds(pause)),
      " s: its process was frozen, or its thread was blocked or got no processor");
}

void Narrator::OnStop() {
  if (told_ && !stopping_) outline_.Flush(scene_);
  if (std::exchange(stopping_, true))
    return Say(LogLevel::kInfo, "this ", nouns_.node,
               " is told again to stop, and waits no longer");
  Say(LogLevel::kInfo, "this ", nouns_.node, " is told to stop",
      !told_         ? ""
      : setup_.group ? ", so it releases its slots and leaves the group"
                     : ", so it hands its primaries over");
}

void Narrator::OnEnd(bool failed) {
  TellGrants();
  TellShardNotices();
  if (failed) return;  // Halted has told the cause.
  Say(LogLevel::kInfo, "this ", nouns_.node, " has ",
      left_ ? absl::StrCat("left its ", nouns_.cluster, ", and has ") : "", "stopped");
}

// --- Scenes --------------------------------------------------------------------------------------

void Narrator::See(Scene scene, Instant now) {
  const auto is_whole = [](const Scene& of) {
    return of.outline.ready && of.outline.degraded == 0;
  };
  if (is_whole(scene) && !is_whole(scene_)) too_few_copies_.text.clear();
  scene_ = std::move(scene);
  if (told_ && told_->cluster_id != 0 && told_->cluster_id != scene_.cluster_id) told_.reset();
  // A node that restarts knows its cluster from its disk, but has not reached it yet.
  const bool reached = scene_.outline.controller || scene_.cluster_id == 0;
  if (!told_ && scene_.admitted && reached) TellJoin();
  if (told_ && scene_.admitted) {
    TellMembers();
    TellOwnPart();
    told_ = scene_;
  }
  failures_.clear();
  std::erase_if(suspicions_, [&](const auto& one) { return !scene_.members.contains(one.first); });
  Tick(now);
}

void Narrator::Tick(Instant now) {
  TellGrants();
  TellWhatLasts(now);
  if (now >= shard_notices_due_) TellShardNotices();
  // What a stop does to this node's part is no news.
  if (told_ && scene_.admitted && !stopping_) outline_.See(scene_, now);
}

void Narrator::TellJoin() {
  std::vector<std::string> names;
  told_.emplace().members = scene_.members;
  for (auto& [id, member] : told_->members) {
    names.push_back(WithZone(member));
    member.failed = false;
  }
  std::ranges::sort(names);
  const std::string id = scene_.cluster_id == 0
                             ? ""
                             : absl::StrCat(" ", absl::Hex(scene_.cluster_id, absl::kZeroPad16));
  Say(LogLevel::kInfo, "this ", nouns_.node, " has ",
      scene_.bootstrapped ? "bootstrapped the new " : "joined the ", nouns_.cluster, id,
      ", which has ", Counted(names.size(), nouns_.node), ": ", InWords(names));
}

void Narrator::TellMembers() {
  TellFailures();
  std::vector<std::string> joined, back, moved, left, removed;
  for (const auto& [id, member] : scene_.members) {
    const auto before = told_->members.find(id);
    if (before == told_->members.end()) {
      if (!member.failed) joined.push_back(WithZone(member));
    } else if (before->second.address != member.address) {
      moved.push_back(absl::StrCat(member.address, " (formerly ", before->second.address, ")"));
    } else if (before->second.failed && !member.failed) {
      back.push_back(member.address);
    }
  }
  for (const auto& [id, member] : told_->members) {
    if (!scene_.members.contains(id)) (member.failed ? removed : left).push_back(member.address);
  }
  const auto failed = static_cast<size_t>(
      std::ranges::count_if(scene_.members, [](const auto& one) { return one.second.failed; }));
  const std::string size = absl::StrCat(
      ". The ", nouns_.cluster, " now has ", Counted(scene_.members.size(), nouns_.node),
      failed == 0 ? ""
                  : absl::StrCat(", of which ", failed, failed == 1 ? " has" : " have", " failed"));
  const auto tell = [&](std::vector<std::string> names, const char* singular, const char* plural,
                        const std::string& rest) {
    if (names.empty()) return;
    Say(LogLevel::kInfo, Subject(nouns_.node, std::move(names), singular, plural), rest);
  };
  tell(std::move(left), "has", "have", " left" + size);
  tell(std::move(removed), "was", "were", " removed after a failure" + size);
  tell(std::move(joined), "has", "have", " joined" + size);
  tell(std::move(moved), "has", "have", " a new address");
  tell(std::move(back), "is", "are", " back");
}

// A failure is told even if it has ended before this scene.
void Narrator::TellFailures() {
  for (const auto& [id, member] : scene_.members) {
    if (member.failed) failures_.push_back(id);
  }
  constexpr std::array<const char*, 3> kCauses = {": its port refuses connections",
                                                  ": no answer has come in time",
                                                  ": the voters get no answer"};
  std::array<std::vector<std::string>, kCauses.size()> by_cause;
  for (const NodeId& id : failures_) {
    const auto known = told_->members.find(id);
    if (known == told_->members.end() || std::exchange(known->second.failed, true)) continue;
    const auto suspicion = suspicions_.extract(id);
    const size_t cause = !suspicion                                                   ? 2
                         : suspicion.mapped() == HealthChanged::Cause::kCrashEvidence ? 0
                                                                                      : 1;
    by_cause[cause].push_back(known->second.address);
  }
  for (size_t cause = 0; cause < kCauses.size(); ++cause) {
    if (by_cause[cause].empty()) continue;
    Say(LogLevel::kWarning, Subject(nouns_.node, std::move(by_cause[cause]), "has", "have"),
        " failed", kCauses[cause]);
  }
}

void Narrator::TellOwnPart() {
  if (scene_.has_majority && std::exchange(lacks_majority_, false))
    Say(LogLevel::kInfo, "a majority of the voters is within reach again");
  if (scene_.config_version != told_->config_version)
    Say(LogLevel::kInfo, "the group's configuration has version ", scene_.config_version);
  if (scene_.yields == told_->yields) return;
  Say(LogLevel::kInfo, scene_.yields
                           ? "the program has told this member to yield, so it gives up its slots"
                           : "this member yields no longer, and takes slots again");
}

void Narrator::TellGrants() {
  for (const GrantNews& news : std::exchange(grants_, {})) TellGrant(news);
}

void Narrator::TellShardNotices() {
  for (auto& [notice, shards] : std::exchange(shards_by_notice_, {}))
    Say(LogLevel::kWarning, "notice of ", Subject("shard", std::move(shards)), ": ", notice);
}

// --- Grants --------------------------------------------------------------------------------------

// A member may hold many tokens, and each has a call of its own.
void Narrator::OnGrant(GrantChange change, size_t count, uint64_t token) {
  if (grants_.empty() || grants_.back().change != change)
    grants_.push_back({change, 0, token, token});
  GrantNews& news = grants_.back();
  news.count += count;
  news.least_token = std::min(news.least_token, token);
  news.greatest_token = std::max(news.greatest_token, token);
}

void Narrator::TellGrant(const GrantNews& news) {
  const std::string grant = absl::StrCat(
      Counted(news.count, setup_.partitions ? "partition" : "slot"),
      news.least_token == news.greatest_token
          ? absl::StrCat(" with token ", news.least_token)
          : absl::StrCat(" with tokens from ", news.least_token, " to ", news.greatest_token));
  if (news.change == GrantChange::kGained) {
    owned_ += news.count;
    return Say(LogLevel::kInfo, "this member has gained ", grant, ", and owns ", owned_);
  }
  owned_ -= std::min(owned_, news.count);
  const std::string kept = owned_ == 0 ? "none" : absl::StrCat(owned_);
  if (news.change == GrantChange::kRevoked) {
    return Say(LogLevel::kInfo, "this member releases ", grant,
               stopping_       ? " because it stops"
               : scene_.yields ? " because it yields"
                               : " in a planned move",
               ", and keeps ", kept);
  }
  Say(LogLevel::kWarning, "this member has lost ", grant,
      stopping_       ? " because it stops without a handover"
      : scene_.leased ? ""
                      : " because its lease has ended",
      ", and keeps ", kept);
}

// --- Events and notices --------------------------------------------------------------------------

void Narrator::OnEvent(const Event& event, Instant now) {
  const Overloaded tell{
      [&](const HealthChanged& change) {
        if (change.to == Health::kFail) return failures_.push_back(change.id);
        if (change.to != Health::kOnline) suspicions_[change.id] = change.cause;
        if (change.to == Health::kOnline && !std::ranges::contains(failures_, change.id))
          suspicions_.erase(change.id);
      },
      [&](const PeerRefused& refused) { TellRefusal(refused, now); },
      [&](const ForgottenByPeer&) {
        if (!stopping_ && removals_.Passes("removed", now))
          Say(LogLevel::kWarning, "this ", nouns_.node, " was removed from its ", nouns_.cluster);
      },
      [&](const DataGuardChanged& guard) {
        if (guard.active && !guard.steps_down)
          Say(LogLevel::kWarning, "this node lacks the data of its slots, so it serves none");
      },
      [&](const SlotMoveEnded& move) {
        const bool fine =
            move.how == SlotMoveEnded::How::kDone || move.how == SlotMoveEnded::How::kCancelled;
        Say(fine ? LogLevel::kInfo : LogLevel::kWarning, "the move of slots to ",
            NameOf(move.target), " ", MoveInWords(move));
      },
      [&](const Departed& departed) {
        left_ = departed.kind == Departure::kLeave && departed.status.ok();
        // A member that stops tells of its trouble in a notice.
        if (departed.status.ok() || absl::IsCancelled(departed.status) ||
            (setup_.group && stopping_))
          return;
        Say(LogLevel::kWarning, "this ", nouns_.node,
            departed.kind == Departure::kLeave ? " could not leave: "
                                               : " could not hand all of its slots over: ",
            WithAddresses(Sv(departed.status.message())));
      },
      [&](const Halted& halted) {
        TellShardNotices();  // They may hold the cause.
        Say(LogLevel::kError, "this ", nouns_.node,
            " cannot go on, and stops: ", WithAddresses(Sv(halted.cause.message())));
      },
      [](const auto&) {}};
  std::visit(tell, event);
}

void Narrator::OnRecordEvent(const RecordEvent& event, Instant now) {
  using Kind = RecordEvent::Kind;
  if (event.kind == Kind::kPlaced) {
    if (ReadShardText(event.text)) return outline_.OnStep(WithAddresses(event.text), now);
    return Say(LogLevel::kInfo, WithAddresses(event.text));
  }
  if (!event.IsWarning()) return;
  // Scenes show this, and know whether the loss of a voter was planned.
  if (event.text.starts_with("the cluster survives ")) return;
  if (event.text.starts_with("no majority of ") && !std::exchange(lacks_majority_, true))
    return TellLostMajority(event.text);
  if (event.text.ends_with(kCopiesCrowded) && setup_.loopback) return;
  if (!event.text.ends_with(kTooFewInSync)) return OnNotice(event.text, now);
  // New shards have no copy in sync, and the finding comes again for each shard that recovers.
  if (outline_.was_ready() && now >= too_few_copies_.due) {
    too_few_copies_ = {"", now + OutlineTeller::kLongestWait};
    return OnNotice(event.text, now);
  }
  if (now >= too_few_copies_.due) too_few_copies_.due = now + OutlineTeller::kLongestWait;
  too_few_copies_.text = event.text;
}

void Narrator::TellWhatLasts(Instant now) {
  if (!too_few_copies_.text.empty() && now >= too_few_copies_.due) {
    const std::string text = std::exchange(too_few_copies_.text, "");
    if (!scene_.outline.ready || scene_.outline.degraded > 0) OnNotice(text, now);
  }
  if (told_) slow_start_ = {};
  if (slow_start_.text.empty() || now < slow_start_.due) return;
  Say(LogLevel::kWarning, "this ", nouns_.node, " still has no ", nouns_.cluster, ": ",
      std::exchange(slow_start_.text, ""));
}

void Narrator::TellRefusal(const PeerRefused& refused, Instant now) {
  if (refused.reason == Goodbye::Reason::kLeaving) return;
  // The peer is a host, or a host and an id.
  const std::string last = refused.peer.substr(refused.peer.rfind(' ') + 1);
  const std::string known = WithAddresses(last);
  const std::string peer = known != last ? known : refused.peer.substr(0, refused.peer.find(' '));
  const bool has_own_cause = refused.reason == Goodbye::Reason::kProtocol && !refused.text.empty();
  const bool replaced = has_own_cause && refused.text.starts_with("dialled node ");
  const std::string text =
      replaced ? absl::StrCat("a new ", nouns_.node, " has taken the place of the one at ", peer)
               : absl::StrCat("a connection with ", peer, " is closed",
                              has_own_cause ? "" : ", because ",
                              has_own_cause ? "" : RefusalInWords(refused.reason),
                              refused.text.empty() ? "" : ": ", WithAddresses(refused.text));
  if (refusals_.Passes(text, now)) Say(replaced ? LogLevel::kInfo : LogLevel::kWarning, text);
}

void Narrator::TellLostMajority(const std::string& text) {
  std::vector<std::string> voters;
  voters.reserve(scene_.outline.voters.size());
  for (const NodeId& voter : scene_.outline.voters) voters.push_back(NameOf(voter));
  std::ranges::sort(voters);
  Say(LogLevel::kWarning, text, ". The voters are ", InWords(voters),
      ". Without a majority of them, leases run out and nothing fails over");
}

void Narrator::OnNotice(std::string_view text, Instant now) {
  const std::optional<ShardText> of_shard = ReadShardText(text);
  if (text.starts_with(kBootstrapGoesOn) && !NamesTroubleOfSeeds(text)) {
    if (slow_start_.text.empty()) slow_start_.due = now + kLongBootstrap;
    slow_start_.text = text.substr(std::string_view(kBootstrapGoesOn).size());
    return Say(LogLevel::kInfo, Av(text));
  }
  if (!of_shard) return write_(LogLevel::kWarning, NoticeInLog(WithAddresses(text)));
  if (shards_by_notice_.empty()) shard_notices_due_ = now + OutlineTeller::kRest;
  shards_by_notice_[WithAddresses(of_shard->rest)].emplace_back(of_shard->shard);
}

// --- OutlineTeller -------------------------------------------------------------------------------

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
