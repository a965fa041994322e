#include "clusterkit/client_core.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "base/printable.h"
#include "base/status_macros.h"
#include "client/rules/backoff.h"
#include "client/rules/directory.h"
#include "clusterkit/describe.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "slots/by_slot.h"

namespace clusterkit::client {

// How old the data of a replica may be, if a slot is not to go back in time for this client.
//
// Data that is younger than an answer has all that the answer showed, in whichever shard and term.
// The answers on one link need no such care, since the data of one process only advances.
class LastAnswers {
 public:
  void Note(SlotId slot, LinkId link, Instant now) {
    Slot& last = slots_[slot];
    if (last.link != link) last = {.link = link, .elsewhere = last.at};
    last.at = now;
  }
  // A read that was sent at `sent` has been answered on the link of the slot's last answer. So that
  // link's data has all that the client had seen before.
  void NoteCaughtUp(SlotId slot, Instant sent) { slots_[slot].caught_up = sent; }
  void NoteAll(Instant now) { all_ = now; }

  absl::Duration MaxAge(SlotId slot, LinkId link, Instant now) {
    const Slot& last = slots_[slot];
    const bool same = last.link == link;
    const Instant seen = std::max(all_, same ? last.elsewhere : last.at);
    if (same && last.caught_up > seen) return absl::InfiniteDuration();
    // The replica measures the age, and its clock may be slower. chrony slews by up to a twelfth.
    return (now - seen) / 10 * 9;
  }

 private:
  struct Slot {
    LinkId link;
    Instant at = Instant::InfinitePast();
    Instant elsewhere = Instant::InfinitePast();  // The last answer on another link.
    Instant caught_up = Instant::InfinitePast();
  };

  BySlot<Slot> slots_;
  Instant all_ = Instant::InfinitePast();
};

}  // namespace clusterkit::client

namespace clusterkit {

namespace client {

struct OpenCall {
  ClientCore::Call call;
  std::optional<LinkId> link = {};  // Where the attempt is whose answer is awaited.
  std::vector<LinkId> left = {};    // Where earlier attempts are that have no answer yet.
  // With a link: when that attempt was sent. Without: when the next one may be.
  Instant at = Instant::InfinitePast();
  std::optional<absl::Time> since = {};  // Of a write that counts once, while it must not change.
  bool in_doubt = false;                 // An earlier attempt may have been executed.
  bool to_leader = false;                // Of a read with a `max_age`: it is the leader's turn.
  size_t attempts = 0, copies_tried = 0;
  Instant spent_at = Instant::InfiniteFuture();  // When the node gives the last attempt up.
  // Of a read that waits: the links whose nodes watch it, and when a node last found no change.
  std::vector<LinkId> watchers = {};
  Instant renewed_at = Instant::InfinitePast();
  Instant untimely_at = Instant::InfiniteFuture();  // The first kUntimely while in doubt.
  int hops = 0;
  Backoff backoff = {};
  std::string reason = {};  // Why the last attempt has failed.
};

struct OpenCalls {
  void SweepBy(Instant at) { sweep_at = std::min(sweep_at, at); }
  Instant next_sweep() const { return std::max(sweep_at, sweep_after); }

  std::map<uint64_t, OpenCall> by_number;
  size_t bytes = 0;
  Instant sweep_at = Instant::InfinitePast();  // Before this, no older call needs a look.
  Instant sweep_after = Instant::InfinitePast();
};

inline size_t BytesOf(const ClientCore::Call& call) {
  return call.data.size() + (call.until_not ? call.until_not->size() : 0);
}

}  // namespace client

class ClientCore::Impl {
  using KnownNode = client::KnownNode;
  using OpenCall = client::OpenCall;
  using Calls = std::map<uint64_t, OpenCall>;

 public:
  Impl(const std::vector<Endpoint>& seeds, const ClientCoreOptions& options, uint64_t random)
      : options_(options),
        rng_(random),
        id_(std::max<uint64_t>(rng_.Next(), 1)),
        directory_(seeds) {
    // Clients with the same seeds do not all begin with the same one.
    for (uint64_t skip = rng_.Below(seeds.size()); skip > 0; --skip) directory_.NextInTurn();
  }

  absl::StatusOr<CallId> Submit(Call& call);
  void Cancel(CallId call);
  void OnAnswers(LinkId link, client::Answers answers, Instant now);
  void OnBytes(LinkId link, Instant now) {
    KnownNode* const node = directory_.Find(link);
    if (node != nullptr && node->ready()) node->awaited_since = std::max(node->awaited_since, now);
  }
  void OnLinkDown(LinkId link, const absl::Status& why, Instant now) {
    if (KnownNode* node = directory_.Find(link)) Lose(*node, why, now);
  }
  void Shutdown(Instant now);
  Effects Poll(Instant now);
  absl::Status contact() const;

 private:
  struct Batch {
    size_t send = 0;  // An index of Effects::sends.
    size_t bytes = 0;
  };
  struct Hint {
    absl::Time clock_origin;
    Instant until;
  };

  absl::Status CheckHello(const client::Hello& hello);
  // FailedPrecondition: the node is of another cluster than the first that has shown its id.
  absl::Status Pin(const std::optional<client::Version>& version);
  std::optional<Calls::iterator> Find(uint64_t number);
  // `behind`: the node's redirections are older than what this client knows.
  void OnAnswer(KnownNode& node, client::Answer& answer, bool behind, Instant now);
  void NoteSeen(const OpenCall& open, const KnownNode& node, client::Answer::Kind kind,
                Instant now);
  void Retry(Calls::iterator entry, std::string reason, bool at_once, Instant now);
  void Finish(Calls::iterator entry, Result result);
  void Fail(Calls::iterator entry, absl::StatusCode code, const std::string& why);
  bool IsWatched(const OpenCall& open, Instant now) const;
  void Expire(Calls::iterator entry, Instant now);
  void Lose(KnownNode& node, const absl::Status& why, Instant now);

  void Advance(client::OpenCalls& calls, Instant now);
  void SweepLinks(Instant now);
  void Advance(Calls::iterator entry, Instant now);
  void Suspect(Calls::iterator entry, KnownNode& node, Instant now);
  bool IsPrompt(const KnownNode& node, Instant now) const {
    return node.trouble.ok() && now < node.awaited_since + options_.suspect_after;
  }
  KnownNode* NextNode(const OpenCall& open, Instant now);
  KnownNode* NextCopy(const OpenCall& open, Instant now);
  void SendCancels(Instant now);
  void Attempt(Calls::iterator entry, KnownNode& node, Instant now);
  client::Requests& FrameFor(KnownNode& node, size_t bytes, Instant now);
  void Dial(KnownNode& node, Instant now);
  void AskForTable(Instant now);
  void Watch(Instant now);
  client::OpenCalls& CallsLike(const Call& call) { return call.until_not ? waiters_ : calls_; }
  void SweepBy(Instant at) { calls_.SweepBy(at); }  // Links are swept with these calls.
  void OnRoutes(Instant now) {
    calls_.SweepBy(now);
    waiters_.SweepBy(now);
  }

  ClientCoreOptions options_;
  Rng rng_;
  const uint64_t id_;
  client::Directory directory_;
  // Reads that wait are kept apart, so that they cost the other calls neither room nor time.
  client::OpenCalls calls_, waiters_;
  client::LastAnswers last_answers_;
  uint64_t next_number_ = 1;
  uint64_t first_unseen_ = 1;  // Poll() has not looked at the calls from this number on.
  std::map<SlotId, Hint> hints_;
  std::vector<std::pair<LinkId, uint64_t>> cancels_;  // Attempts of calls that have ended.
  bool uses_replicas_ = false;                        // Since the last Watch().
  size_t watches_ = 0;
  Instant watch_at_ = Instant::InfiniteFuture();
  bool wants_table_ = false;
  client::Backoff table_backoff_;
  Instant table_at_ = Instant::InfinitePast();  // No table is asked for before this.
  bool greeted_ = false;
  uint64_t lasting_id_ = 0;  // Zero: no cluster has answered yet.
  bool shut_down_ = false;
  Effects effects_;
  std::map<LinkId, Batch> batches_;  // The frames in `effects_` that still take requests.
};

namespace client {
namespace {

// Redirections of one call that are followed without a pause.
constexpr int kFreeHops = 2;
// A slot's own time overrides that of its leader's clock for so long.
constexpr absl::Duration kHintLife = absl::Minutes(1);
// A write in doubt that is ahead of its shard's time is repeated for so long. Peers soon correct a
// shard's late clock, but nothing corrects a write that has got its time from a wrong clock.
constexpr absl::Duration kClockPatience = absl::Seconds(5);
constexpr char kUnchanged[] = "clusterkit/unchanged";  // The payload behind IsUnchanged().

std::string TroubleOf(const KnownNode& node) {
  return Quote(node, node.trouble.ok() ? "no answer yet" : std::string(node.trouble.message()));
}

bool IsRejection(const absl::Status& status) {
  return absl::IsPermissionDenied(status) || absl::IsFailedPrecondition(status);
}

}  // namespace
}  // namespace client

// --- Inputs --------------------------------------------------------------------------------------

absl::StatusOr<ClientCore::CallId> ClientCore::Impl::Submit(Call& call) {
  if (shut_down_) return absl::CancelledError("the client has been shut down");
  CLUSTERKIT_RETURN_IF_ERROR(MakeSlotId(call.slot.value).status());
  const int kinds = (call.until_not ? 1 : 0) + (call.max_age ? 1 : 0) + (call.page ? 1 : 0);
  if (kinds > (call.write || call.fast || call.owner ? 0 : 1)) {
    return absl::InvalidArgumentError(
        "until_not, max_age, ReadAll and fast exclude each other, and only a Read takes the first "
        "two: leave one out");
  }
  if (call.max_age && *call.max_age < absl::ZeroDuration())
    return absl::InvalidArgumentError("max_age must not be below zero");
  const size_t bytes = client::BytesOf(call);
  if (bytes > options_.max_call_bytes) {
    return absl::InvalidArgumentError(absl::StrCat("a request of ", bytes, " bytes, the limit is ",
                                                   options_.max_call_bytes,
                                                   " (ClientCoreOptions::max_call_bytes)"));
  }
  client::OpenCalls& calls = CallsLike(call);
  if (const size_t most = call.until_not ? options_.max_waiters : options_.max_calls;
      calls.by_number.size() >= most) {
    return absl::ResourceExhaustedError(absl::StrCat(
        most, " calls are open (ClientCoreOptions::", call.until_not ? "max_waiters" : "max_calls",
        "): wait for answers"));
  }
  if (bytes > options_.max_call_bytes - calls.bytes) {
    return absl::ResourceExhaustedError(
        absl::StrCat("open calls may hold ", options_.max_call_bytes,
                     " bytes (ClientCoreOptions::max_call_bytes): wait for answers"));
  }
  calls.bytes += bytes;
  calls.by_number.emplace_hint(calls.by_number.end(), next_number_, OpenCall{std::move(call)});
  return CallId{next_number_++};
}

void ClientCore::Impl::Cancel(CallId call) {
  if (const auto entry = Find(call.value))
    Fail(*entry, absl::StatusCode::kCancelled, "the call has been cancelled");
}

std::optional<ClientCore::Impl::Calls::iterator> ClientCore::Impl::Find(uint64_t number) {
  for (Calls* calls : {&calls_.by_number, &waiters_.by_number}) {
    if (const auto entry = calls->find(number); entry != calls->end()) return entry;
  }
  return std::nullopt;
}

void ClientCore::Impl::OnAnswers(LinkId link, client::Answers answers, Instant now) {
  KnownNode* const node = directory_.Find(link);
  if (node == nullptr) return;
  const bool is_first = !node->ready();
  absl::Status usable;
  if (is_first) {
    usable = answers.hello ? CheckHello(*answers.hello)
                           : absl::FailedPreconditionError("the node has sent no hello");
  }
  if (usable.ok()) usable = Pin(answers.version);
  if (!usable.ok()) return Lose(*node, usable, now);
  if (is_first) {
    node->hello = std::move(answers.hello);
    node->trouble = absl::OkStatus();
    greeted_ = true;
    OnRoutes(now);
  }
  node->awaited_since = Instant::InfiniteFuture();
  node->pinged = false;
  node->clock_origin = answers.time - now.since_origin;
  if (answers.version) node->version = answers.version;
  const bool behind = answers.version && directory_.IsBehind(*node);
  if (answers.table && !behind) {
    directory_.Learn(*answers.table, *node);
    OnRoutes(now);
  }
  for (const uint64_t number : answers.waiting) {
    const auto entry = waiters_.by_number.find(number);
    if (entry != waiters_.by_number.end() && !std::ranges::contains(entry->second.watchers, link))
      entry->second.watchers.push_back(link);
  }
  for (client::Answer& answer : answers.answers) OnAnswer(*node, answer, behind, now);
  if (!answers.farewell.empty()) Lose(*node, absl::UnavailableError(answers.farewell), now);
}

absl::Status ClientCore::Impl::CheckHello(const client::Hello& hello) {
  if (!hello.tracks_calls)
    return absl::FailedPreconditionError("this node runs a release before 0.4.0: upgrade it");
  if (!options_.cluster_name) options_.cluster_name = hello.cluster_name;
  if (hello.cluster_name != *options_.cluster_name) {
    return absl::FailedPreconditionError(
        absl::StrCat("this node is of the cluster \"", hello.cluster_name.substr(0, 64),
                     "\", and not of \"", options_.cluster_name->substr(0, 64), "\""));
  }
  return absl::OkStatus();
}

absl::Status ClientCore::Impl::Pin(const std::optional<client::Version>& version) {
  if (!version || version->lasting_id == 0) return absl::OkStatus();
  if (lasting_id_ == 0) lasting_id_ = version->lasting_id;
  if (version->lasting_id == lasting_id_) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "this node is of another cluster than ", absl::Hex(lasting_id_, absl::kZeroPad16),
      ", which this client has used: to use that other one, make a new client"));
}

// Notes which answers have shown data of the slot. An error of the state machine is one of them.
void ClientCore::Impl::NoteSeen(const OpenCall& open, const KnownNode& node,
                                client::Answer::Kind kind, Instant now) {
  using Kind = client::Answer::Kind;
  if (kind != Kind::kDone && kind != Kind::kInvalid && kind != Kind::kTooLong) return;
  if (open.call.page) return last_answers_.NoteAll(now);
  last_answers_.Note(open.call.slot, node.link.value_or(LinkId()), now);
  // After several attempts, `open.at` may be later than the request that was answered.
  if (kind == Kind::kDone && open.call.max_age && open.attempts == 1)
    last_answers_.NoteCaughtUp(open.call.slot, open.at);
}

void ClientCore::Impl::OnAnswer(KnownNode& node, client::Answer& answer, bool behind, Instant now) {
  using Kind = client::Answer::Kind;
  const std::optional<Calls::iterator> found = Find(answer.number);
  if (!found) return;
  const auto entry = *found;
  OpenCall& open = entry->second;
  NoteSeen(open, node, answer.kind, now);
  std::erase(open.left, node.link);
  std::erase(open.watchers, node.link);
  const bool latest = open.link == node.link;
  if (latest) open.link.reset();
  if (answer.kind == Kind::kDone && answer.text != open.call.until_not) {
    // Not at the hello: a node that greets and hangs up must not be dialled in a tight loop.
    node.backoff.Reset();
    return Finish(entry, std::move(answer.text));
  }
  if (!latest) return;
  if (answer.kind == Kind::kDone) {
    Retry(entry, "", /*at_once=*/false, now);
    open.renewed_at = now;
    return;
  }
  std::string reason = client::Quote(node, answer.text);
  switch (answer.kind) {
    case Kind::kElsewhere: {
      if (behind) {
        wants_table_ = true;
        return Retry(entry, client::Quote(node, "this node is behind the others"), false, now);
      }
      const KnownNode* const known = directory_.LeaderOf(open.call.slot);
      directory_.Redirect(open.call.slot, answer.to, node);
      // A replica that passes a read on to the known leader has no news.
      if (!open.call.max_age || known != directory_.LeaderOf(open.call.slot)) wants_table_ = true;
      return Retry(entry, client::Quote(node, "the slot is at " + Describe(answer.to)),
                   ++open.hops <= client::kFreeHops, now);
    }
    case Kind::kUntimely:
      if (open.in_doubt) {
        open.untimely_at = std::min(open.untimely_at, now);
        if (answer.use_since < open.since && now - open.untimely_at < client::kClockPatience) break;
        return Fail(entry, absl::StatusCode::kUnknown, "it is too old to tell: " + reason);
      }
      hints_[open.call.slot] = {answer.use_since - now.since_origin, now + client::kHintLife};
      Retry(entry, std::move(reason), ++open.hops <= client::kFreeHops, now);
      open.since = answer.use_since;
      return;
    case Kind::kInvalid:
      if (answer.error != absl::StatusCode::kOk) return Fail(entry, answer.error, reason);
      return Fail(entry, absl::StatusCode::kInvalidArgument, reason);
    case Kind::kTooLong:
      open.in_doubt = open.call.write;
      return Fail(entry, absl::StatusCode::kOutOfRange, reason);
    case Kind::kLimited:
      // A write in doubt goes on, since only a repeat can tell what became of it.
      if (!open.in_doubt) return Fail(entry, absl::StatusCode::kResourceExhausted, reason);
      break;
    case Kind::kUnknown:
      open.in_doubt = open.call.write;
      [[fallthrough]];
    case Kind::kRefused:
    case Kind::kDone:
      wants_table_ = true;
  }
  // One more attempt could not end in time, and a write would then be in doubt without need.
  if (answer.kind == Kind::kRefused && now >= open.spent_at) {
    open.reason = std::move(reason);
    open.renewed_at = Instant::InfinitePast();
    open.at = open.call.deadline;
    return;
  }
  Retry(entry, std::move(reason), /*at_once=*/false, now);
}

void ClientCore::Impl::Lose(KnownNode& node, const absl::Status& why, Instant now) {
  const std::optional<LinkId> link = node.link;
  const bool was_ready = node.ready();
  if (link) effects_.closes.push_back(*link);
  directory_.Unlink(node);
  const absl::Status before = std::exchange(
      node.trouble, why.ok() ? absl::UnavailableError("the connection has ended") : why);
  if (node.trouble != before && !shut_down_)
    effects_.notices.emplace_back(node.trouble.code(), client::TroubleOf(node));
  node.dial_at = node.backoff.Next(now, rng_);
  OnRoutes(now);
  if (!was_ready) return;
  // This may be a new failover, whatever other trouble has lasted.
  table_backoff_.Reset();
  table_at_ = std::min(table_at_, now + client::Backoff::kShortest);
  const std::string trouble = client::TroubleOf(node);
  for (Calls* calls : {&calls_.by_number, &waiters_.by_number}) {
    for (auto next = calls->begin(); next != calls->end();) {
      const auto entry = next++;
      if (entry->second.link != link) continue;
      entry->second.in_doubt = entry->second.call.write;
      Retry(entry, trouble, /*at_once=*/true, now);
    }
  }
}

void ClientCore::Impl::Shutdown(Instant now) {
  shut_down_ = true;
  for (Calls* calls : {&calls_.by_number, &waiters_.by_number}) {
    while (!calls->empty())
      Fail(calls->begin(), absl::StatusCode::kCancelled, "the client has been shut down");
  }
  while (!directory_.linked().empty()) {
    Lose(*directory_.linked().begin()->second, absl::CancelledError("shut down"), now);
  }
}

// --- The end of an attempt, and of a call --------------------------------------------------------

void ClientCore::Impl::Retry(Calls::iterator entry, std::string reason, bool at_once, Instant now) {
  OpenCall& open = entry->second;
  if (open.call.message && open.in_doubt) return Fail(entry, absl::StatusCode::kUnknown, reason);
  open.link.reset();
  open.renewed_at = Instant::InfinitePast();
  if (!open.in_doubt) open.since.reset();  // No shard has seen it, so it is as good as new.
  open.reason = std::move(reason);
  // An attempt that has waited at a node, for a change or for a failover, has had its pause.
  if (now - open.at > client::Backoff::kLongest) {
    open.backoff.Reset();
    open.hops = 0;
  }
  open.at = at_once ? now : open.backoff.Next(now, rng_);
  CallsLike(open.call).SweepBy(open.at);
}

void ClientCore::Impl::Finish(Calls::iterator entry, Result result) {
  client::OpenCalls& calls = CallsLike(entry->second.call);
  calls.bytes -= client::BytesOf(entry->second.call);
  for (const LinkId link : entry->second.left) cancels_.emplace_back(link, entry->first);
  if (const auto& link = entry->second.link) cancels_.emplace_back(*link, entry->first);
  effects_.finished.push_back({std::move(entry->second.call.done), std::move(result)});
  calls.by_number.erase(entry);
}

// The one place where an error is chosen, so that no write in doubt passes for one not done.
void ClientCore::Impl::Fail(Calls::iterator entry, absl::StatusCode code, const std::string& why) {
  const OpenCall& open = entry->second;
  if (open.call.write && (open.in_doubt || open.link)) {
    return Finish(entry,
                  absl::UnknownError((open.call.message ? "the message may have been handled: "
                                                        : "the write may have been executed: ") +
                                     why));
  }
  Finish(entry, absl::Status(code, why));
}

bool ClientCore::Impl::IsWatched(const OpenCall& open, Instant now) const {
  // For so long a node may be silent, or the next attempt of a read may be on its way.
  constexpr absl::Duration kGap = absl::Seconds(1);
  if (!open.call.until_not) return false;
  if (now < open.renewed_at + kGap) return true;
  const KnownNode* const node = open.link ? directory_.Find(*open.link) : nullptr;
  if (node == nullptr || !node->hello || now >= node->awaited_since + kGap) return false;
  return std::ranges::contains(open.watchers, open.link);
}

void ClientCore::Impl::Expire(Calls::iterator entry, Instant now) {
  const OpenCall& open = entry->second;
  const KnownNode* node =
      open.link ? directory_.Find(*open.link) : directory_.LeaderOf(open.call.slot);
  std::string why = absl::StrCat("the deadline has passed for slot ", open.call.slot.value);
  if (IsWatched(open, now)) {
    absl::Status unchanged = absl::DeadlineExceededError(why + "; no other answer has come");
    unchanged.SetPayload(client::kUnchanged, absl::Cord());
    return Finish(entry, std::move(unchanged));
  }
  if (!open.reason.empty()) absl::StrAppend(&why, "; ", open.reason);
  if (node == nullptr && open.reason.empty()) {
    absl::StrAppend(&why, "; no node is reached. ", contact().message());
  } else if (node != nullptr && (open.link || !node->ready())) {
    const std::string trouble = client::TroubleOf(*node);
    if (trouble != open.reason) absl::StrAppend(&why, "; ", trouble);
  }
  // No later call will fare better while only other clusters answer.
  const auto nodes = directory_.nodes() | std::views::values;
  const auto foreign = std::ranges::find_if(nodes, [](const KnownNode& other) {
    return other.seed && absl::IsFailedPrecondition(other.trouble);
  });
  if (foreign != nodes.end() && directory_.AnyReady() == nullptr) {
    return Fail(entry, absl::StatusCode::kFailedPrecondition,
                absl::StrCat("no node of this client's cluster answers for slot ",
                             open.call.slot.value, "; ", client::TroubleOf(*foreign)));
  }
  Fail(entry, absl::StatusCode::kDeadlineExceeded, why);
}

absl::Status ClientCore::Impl::contact() const {
  if (greeted_) return absl::OkStatus();
  std::string why;
  absl::StatusCode code = absl::StatusCode::kOk;
  for (const auto& [address, node] : directory_.nodes()) {
    absl::StrAppend(&why, why.empty() ? "" : "; ", client::TroubleOf(node));
    if (code == absl::StatusCode::kUnavailable) continue;
    code = client::IsRejection(node.trouble) ? node.trouble.code() : absl::StatusCode::kUnavailable;
  }
  return {code, why};
}

// --- ClientCore ----------------------------------------------------------------------------------

bool IsUnchanged(const absl::Status& status) {
  return absl::IsDeadlineExceeded(status) && status.GetPayload(client::kUnchanged).has_value();
}

absl::StatusOr<std::unique_ptr<ClientCore>> ClientCore::Create(const std::vector<Endpoint>& seeds,
                                                               const ClientCoreOptions& options,
                                                               uint64_t random) {
  const auto incomplete = [](const Endpoint& seed) { return seed.host.empty() || seed.port == 0; };
  if (seeds.empty() || std::ranges::any_of(seeds, incomplete)) {
    return absl::InvalidArgumentError("a client needs at least one seed, each with host and port");
  }
  if (options.max_calls == 0 || options.max_waiters == 0 || options.max_call_bytes == 0 ||
      std::min(options.suspect_after, options.silence_timeout) <= absl::ZeroDuration()) {
    return absl::InvalidArgumentError(
        "max_calls, max_waiters, max_call_bytes, suspect_after and silence_timeout must be above "
        "zero");
  }
  return std::unique_ptr<ClientCore>(
      new ClientCore(std::make_unique<Impl>(seeds, options, random)));
}

ClientCore::ClientCore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ClientCore::~ClientCore() = default;

absl::Status ClientCore::Submit(Call& call) { return impl_->Submit(call).status(); }
absl::StatusOr<ClientCore::CallId> ClientCore::Begin(Call& call) { return impl_->Submit(call); }
void ClientCore::Cancel(CallId call) { impl_->Cancel(call); }
void ClientCore::OnAnswers(LinkId link, client::Answers answers, Instant now) {
  impl_->OnAnswers(link, std::move(answers), now);
}
void ClientCore::OnBytes(LinkId link, Instant now) { impl_->OnBytes(link, now); }
void ClientCore::OnLinkDown(LinkId link, const absl::Status& why, Instant now) {
  impl_->OnLinkDown(link, why, now);
}
void ClientCore::Shutdown(Instant now) { impl_->Shutdown(now); }
ClientCore::Effects ClientCore::Poll(Instant now) { return impl_->Poll(now); }
absl::Status ClientCore::contact() const { return impl_->contact(); }

namespace client {
namespace {

// A frame is cut here, so that the node begins with it while the next one is on its way.
constexpr size_t kBatchBytes = size_t{64} << 10;
constexpr absl::Duration kBetweenWatches = absl::Milliseconds(500);

// A node gives an attempt up a little before the caller does, so that the caller hears the cause.
absl::Duration TimeForAttempt(absl::Duration remaining) {
  return remaining - std::min(remaining / 8, absl::Milliseconds(250));
}

}  // namespace
}  // namespace client

ClientCore::Effects ClientCore::Impl::Poll(Instant now) {
  if (!shut_down_) {
    const bool sweeps = now >= calls_.next_sweep();
    if (sweeps) SweepLinks(now);
    Advance(calls_, now);
    if (sweeps && !wants_table_) table_backoff_.Reset();
    Advance(waiters_, now);
    first_unseen_ = next_number_;
    if (now >= watch_at_) Watch(now);
    if (wants_table_) AskForTable(now);
    SendCancels(now);
    effects_.poll_at = std::min({calls_.next_sweep(), waiters_.next_sweep(), watch_at_});
  }
  for (Effects::Send& send : effects_.sends) {
    send.requests.client = id_;
    send.requests.lasting_id = lasting_id_;
    send.requests.answered_below =
        calls_.by_number.empty() ? next_number_ : calls_.by_number.begin()->first;
  }
  batches_.clear();
  return std::exchange(effects_, {});
}

void ClientCore::Impl::SweepLinks(Instant now) {
  for (auto next = directory_.linked().begin(); next != directory_.linked().end();) {
    KnownNode& node = *(next++)->second;
    if (now < node.awaited_since + options_.silence_timeout) continue;
    Lose(node,
         absl::UnavailableError("silent for " + absl::FormatDuration(options_.silence_timeout)),
         now);
  }
  // An idle client keeps a link, too, on which it hears of the nodes that replace those it knows.
  wants_table_ = wants_table_ || directory_.AnyReady() == nullptr;
}

// Calls are bounded, and most end before any timer of theirs is due. So one look at all of them now
// and then costs less than a timer for each.
void ClientCore::Impl::Advance(client::OpenCalls& calls, Instant now) {
  const bool sweeps = now >= calls.next_sweep();
  if (sweeps) calls.sweep_at = Instant::InfiniteFuture();
  auto next = calls.by_number.lower_bound(sweeps ? 0 : first_unseen_);
  while (next != calls.by_number.end()) Advance(next++, now);
  if (!sweeps) return;
  for (const auto& [link, node] : directory_.linked())
    SweepBy(node->awaited_since + options_.silence_timeout);
  calls.sweep_at = std::max(calls.sweep_at, now + absl::Milliseconds(1));
  // Under overload some timer is always due, and looks at all calls would take a whole core.
  calls.sweep_after = now + absl::Milliseconds(calls.by_number.size() / 128);
}

void ClientCore::Impl::Advance(Calls::iterator entry, Instant now) {
  OpenCall& open = entry->second;
  client::OpenCalls& calls = CallsLike(open.call);
  if (now >= open.call.deadline) return Expire(entry, now);
  calls.SweepBy(open.call.deadline);
  const Instant due = open.link ? open.at + options_.suspect_after : open.at;
  if (now < due) {
    // A call that is late at its leader would only ask for a table. If another call has done so,
    // AskForTable() brings the next look. Under overload, some call becomes late all the time.
    const KnownNode* const leader = open.link && wants_table_ && &calls == &calls_
                                        ? directory_.LeaderOf(open.call.slot)
                                        : nullptr;
    if (leader == nullptr || leader->link != open.link) calls.SweepBy(due);
    return;
  }
  if (open.link) return Suspect(entry, *directory_.Find(*open.link), now);
  KnownNode* node = NextNode(open, now);
  // Any node holds the request until the slot has a leader, or says why it has none.
  if (node == nullptr) node = directory_.AnyReady();
  if (node != nullptr && node->ready()) return Attempt(entry, *node, now);
  if (node != nullptr) Dial(*node, now);
  calls.SweepBy(now + options_.suspect_after);
  wants_table_ = true;
}

// The node may be slow, stopped, or cut off from a cluster that has replaced it.
void ClientCore::Impl::Suspect(Calls::iterator entry, KnownNode& node, Instant now) {
  OpenCall& open = entry->second;
  if (!open.call.until_not) {  // Watch() does this for all reads that wait.
    wants_table_ = true;
    if (now >= table_at_ && !std::exchange(node.pinged, true)) FrameFor(node, 0, now).ping = true;
  }
  KnownNode* const next = NextNode(open, now);
  if (next == nullptr || next == &node || open.call.message) return;
  if (!next->ready()) return Dial(*next, now);
  open.in_doubt = open.call.write;
  Attempt(entry, *next, now);
}

// The attempts of a read with a `max_age` go to a copy and to the leader in turn, since in an
// outage only a copy answers. Null: no node is known for the slot.
client::KnownNode* ClientCore::Impl::NextNode(const OpenCall& open, Instant now) {
  KnownNode* const leader = directory_.LeaderOf(open.call.slot);
  if (!open.call.max_age || (open.to_leader && leader != nullptr && IsPrompt(*leader, now)))
    return leader;
  KnownNode* const copy = NextCopy(open, now);
  return copy != nullptr ? copy : leader;
}

// A client keeps to one copy of a shard, whose data then never has to be younger than the caller
// asks for. Clients differ in that copy. Null: no copy is known to be of use.
client::KnownNode* ClientCore::Impl::NextCopy(const OpenCall& open, Instant now) {
  uses_replicas_ = true;
  watch_at_ = std::min(watch_at_, now + client::kBetweenWatches);
  absl::InlinedVector<KnownNode*, 4> near, far;
  for (KnownNode* node : directory_.CopiesOf(open.call.slot)) {
    const bool is_near =
        open.copies_tried == 0 && !options_.zone.empty() && node->zone == options_.zone;
    if (!node->trouble.ok()) Dial(*node, now);
    if (IsPrompt(*node, now) && (!open.link || node->link != open.link))
      (is_near ? near : far).push_back(node);
  }
  const auto& best = near.empty() ? far : near;
  return best.empty() ? nullptr : best[(id_ + open.copies_tried) % best.size()];
}

void ClientCore::Impl::Attempt(Calls::iterator entry, KnownNode& node, Instant now) {
  OpenCall& open = entry->second;
  const Call& call = open.call;
  if (!node.hello || !node.link) return;
  const client::Hello& hello = *node.hello;
  const LinkId link = *node.link;
  const size_t bytes = client::BytesOf(call);
  if (bytes > hello.max_request_bytes) {
    return Fail(entry, absl::StatusCode::kInvalidArgument,
                absl::StrCat("a request of ", bytes, " bytes, the limit is ",
                             hello.max_request_bytes, " (ServiceOptions::max_request_bytes)"));
  }
  if (call.message && lasting_id_ % 2 == 1) {  // The id of a group is even.
    return Fail(entry, absl::StatusCode::kInvalidArgument,
                "a service takes no messages: call Write or Read");
  }
  if (call.write && !call.message && !open.since) {
    const auto hint = hints_.find(call.slot);
    const bool hinted = hint != hints_.end() && now < hint->second.until;
    open.since = (hinted ? hint->second.clock_origin : node.clock_origin) + now.since_origin;
  }
  if (open.link) open.left.push_back(*open.link);
  open.link = link;
  open.at = now;
  open.spent_at = Instant::InfiniteFuture();
  ++open.attempts;
  if (call.max_age) {
    const bool at_leader = &node == directory_.LeaderOf(call.slot);
    if (!at_leader || !open.to_leader) ++open.copies_tried;
    open.to_leader = !at_leader;
  }
  CallsLike(call).SweepBy(now + options_.suspect_after);
  for (std::vector<LinkId>* links : {&open.left, &open.watchers})
    std::erase_if(*links, [this](LinkId other) { return directory_.Find(other) == nullptr; });
  // Nodes may disagree about the leader for long, and repeats would pile up at each.
  if (std::erase(open.left, link) > 0) return;
  client::Request& request =
      FrameFor(node, bytes + client::kEnvelopeBytes, now)
          .requests.emplace_back(client::Request{entry->first, call.slot, call.data, call.write,
                                                 call.fast, open.since, call.owner});
  request.page = call.page;
  const absl::Duration time = client::TimeForAttempt(call.deadline - now);
  request.timeout = std::min(time, client::kLongestWait);
  open.spent_at = now + time - absl::Milliseconds(1);  // The wire has whole milliseconds.
  if (call.until_not) {
    request.until_not = call.until_not;
    request.wait = std::min(call.deadline - now + absl::Milliseconds(1), client::kLongestWait);
    watch_at_ = std::min(watch_at_, now + client::kBetweenWatches);
  } else if (call.max_age) {
    request.max_age = std::min(*call.max_age, last_answers_.MaxAge(call.slot, link, now));
  }
}

// Reads that wait get no answer which would show a new leader or a dead link, and reads at replicas
// none which would show a nearer copy. So the client asks, once for all of them.
void ClientCore::Impl::Watch(Instant now) {
  const bool waits = !waiters_.by_number.empty();
  const bool goes_on = std::exchange(uses_replicas_, false) || waits;
  watch_at_ = goes_on ? now + client::kBetweenWatches : Instant::InfiniteFuture();
  absl::InlinedVector<KnownNode*, 4> answering;
  for (const auto& [link, node] : directory_.linked()) {
    if (!node->ready()) continue;
    if (now < node->awaited_since + options_.suspect_after) answering.push_back(node);
    if (waits && !std::exchange(node->pinged, true)) FrameFor(*node, 0, now).ping = true;
  }
  // A few links are enough for one to be outside a minority.
  if (answering.size() < std::clamp<size_t>(directory_.listed(), 1, 3)) {
    wants_table_ = true;
  } else {
    FrameFor(*answering[watches_++ % answering.size()], 0, now).wants_table = true;
  }
}

void ClientCore::Impl::SendCancels(Instant now) {
  constexpr size_t kNumberBytes = 16;
  static_assert(client::kBatchBytes / kNumberBytes <= client::kMaxBatch);
  for (const auto& [link, number] : std::exchange(cancels_, {})) {
    KnownNode* const node = directory_.Find(link);
    if (node != nullptr && node->hello) FrameFor(*node, kNumberBytes, now).cancel.push_back(number);
  }
}

// REQUIRES: the node is ready.
client::Requests& ClientCore::Impl::FrameFor(KnownNode& node, size_t bytes, Instant now) {
  static_assert(client::kBatchBytes / client::kEnvelopeBytes <= client::kMaxBatch);
  const LinkId link = node.link.value_or(LinkId());
  const uint64_t most =
      std::min<uint64_t>(client::kBatchBytes, node.hello ? node.hello->max_frame_bytes : 0);
  const auto [entry, is_new] = batches_.try_emplace(link);
  Batch& batch = entry->second;
  if (is_new || batch.bytes + bytes > most) {
    batch = {effects_.sends.size(), client::kEnvelopeBytes};
    effects_.sends.push_back({link, {}});
    node.awaited_since = std::min(node.awaited_since, now);
    SweepBy(node.awaited_since + options_.silence_timeout);
  }
  batch.bytes += bytes;
  return effects_.sends[batch.send].requests;
}

void ClientCore::Impl::Dial(KnownNode& node, Instant now) {
  if (node.link) return;
  if (now < node.dial_at) return SweepBy(node.dial_at);
  effects_.dials.push_back({directory_.Link(node), node.address});
  node.awaited_since = now;
  SweepBy(now + options_.silence_timeout);
}

// The nodes take turns, since any one of them may be behind.
void ClientCore::Impl::AskForTable(Instant now) {
  if (now < table_at_) return SweepBy(table_at_);
  wants_table_ = false;
  table_at_ = table_backoff_.Next(now, rng_);
  SweepBy(table_at_);
  for (size_t left = directory_.nodes().size(); left > 0; --left) {
    KnownNode& node = directory_.NextInTurn();
    if (node.ready() && now < node.awaited_since + options_.suspect_after) {
      FrameFor(node, 0, now).wants_table = true;
      return;
    }
    if (node.link || now < node.dial_at) continue;
    Dial(node, now);  // The hello brings a table.
    if (node.trouble.ok()) return;
  }
}

}  // namespace clusterkit
