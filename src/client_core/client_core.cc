#include "clusterkit/client_core.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "client_core/impl.h"
#include "clusterkit/describe.h"

namespace clusterkit {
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
    return Finish(entry, absl::UnknownError("the write may have been executed: " + why));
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

}  // namespace clusterkit
