#include "clusterkit/client_core.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/printable.h"
#include "base/status_macros.h"
#include "client_core/backoff.h"
#include "client_core/directory.h"
#include "clusterkit/describe.h"

namespace clusterkit {
namespace client {
namespace {

// A frame is cut here, so that the node begins with it while the next one is on its way.
constexpr size_t kBatchBytes = size_t{64} << 10;
// Redirections of one call that are followed without a pause.
constexpr int kFreeHops = 2;
// A slot's own time overrides that of its leader's clock for so long.
constexpr absl::Duration kHintLife = absl::Minutes(1);
constexpr size_t kMaxReasonBytes = 512;

struct OpenCall {
  ClientCore::Call call;
  std::optional<LinkId> link = {};  // Where the attempt is whose answer is awaited.
  // With a link: when that attempt was sent. Without: when the next one may be.
  Instant at = Instant::InfinitePast();
  std::optional<absl::Time> since = {};  // Of a write that counts once, while it must not change.
  bool in_doubt = false;                 // An earlier attempt may have been executed.
  int hops = 0;
  Backoff backoff = {};
  std::string reason = {};  // Why the last attempt has failed.
};

std::string Quote(const KnownNode& node, std::string_view words) {
  return PrintableAscii(
      absl::StrCat(Describe(node.address), ": ", std::string(words.substr(0, kMaxReasonBytes))));
}

std::string TroubleOf(const KnownNode& node) {
  return Quote(node, node.trouble.ok() ? "no answer yet" : std::string(node.trouble.message()));
}

bool IsRejection(const absl::Status& status) {
  return absl::IsPermissionDenied(status) || absl::IsFailedPrecondition(status);
}

}  // namespace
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

  absl::Status Submit(Call& call);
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

  absl::Status Greet(KnownNode& node, client::Hello hello);
  void OnAnswer(KnownNode& node, client::Answer& answer, Instant now);
  void Retry(Calls::iterator entry, std::string reason, bool at_once, Instant now);
  void Finish(Calls::iterator entry, Result result);
  void Fail(Calls::iterator entry, absl::StatusCode code, const std::string& why);
  void Expire(Calls::iterator entry);
  void Lose(KnownNode& node, const absl::Status& why, Instant now);

  void Sweep(Instant now);
  void Advance(Calls::iterator entry, Instant now);
  void Suspect(Calls::iterator entry, KnownNode& node, Instant now);
  void Attempt(Calls::iterator entry, KnownNode& node, Instant now);
  client::Requests& FrameFor(KnownNode& node, size_t bytes, Instant now);
  void Dial(KnownNode& node, Instant now);
  void AskForTable(Instant now);
  void SweepBy(Instant at) { sweep_at_ = std::min(sweep_at_, at); }

  ClientCoreOptions options_;
  Rng rng_;
  const uint64_t id_;
  client::Directory directory_;
  Calls calls_;  // By number.
  size_t call_bytes_ = 0;
  uint64_t next_number_ = 1;
  uint64_t first_unseen_ = 1;  // Poll() has not looked at the calls from this number on.
  std::map<SlotId, Hint> hints_;
  Instant sweep_at_ = Instant::InfinitePast();  // Before this, no older call or link needs a look.
  Instant sweep_after_ = Instant::InfinitePast();
  bool wants_table_ = false;
  client::Backoff table_backoff_;
  Instant table_at_ = Instant::InfinitePast();  // No table is asked for before this.
  bool greeted_ = false;
  bool shut_down_ = false;
  Effects effects_;
  std::map<LinkId, Batch> batches_;  // The frames in `effects_` that still take requests.
};

// --- Inputs --------------------------------------------------------------------------------------

absl::Status ClientCore::Impl::Submit(Call& call) {
  if (shut_down_) return absl::CancelledError("the client has been shut down");
  CLUSTERKIT_RETURN_IF_ERROR(MakeSlotId(call.slot.value).status());
  if (call.data.size() > options_.max_call_bytes) {
    return absl::InvalidArgumentError(absl::StrCat("a request of ", call.data.size(),
                                                   " bytes, the limit is ", options_.max_call_bytes,
                                                   " (ClientCoreOptions::max_call_bytes)"));
  }
  if (calls_.size() >= options_.max_calls) {
    return absl::ResourceExhaustedError(absl::StrCat(
        options_.max_calls, " calls are open (ClientCoreOptions::max_calls): wait for answers"));
  }
  if (call.data.size() > options_.max_call_bytes - call_bytes_) {
    return absl::ResourceExhaustedError(
        absl::StrCat("open calls may hold ", options_.max_call_bytes,
                     " bytes (ClientCoreOptions::max_call_bytes): wait for answers"));
  }
  call_bytes_ += call.data.size();
  calls_.emplace_hint(calls_.end(), next_number_++, OpenCall{std::move(call)});
  return absl::OkStatus();
}

void ClientCore::Impl::OnAnswers(LinkId link, client::Answers answers, Instant now) {
  KnownNode* const node = directory_.Find(link);
  if (node == nullptr) return;
  if (!node->ready()) {
    const absl::Status greeted = answers.hello
                                     ? Greet(*node, *std::move(answers.hello))
                                     : absl::FailedPreconditionError("the node has sent no hello");
    if (!greeted.ok()) return Lose(*node, greeted, now);
    SweepBy(now);
  }
  node->awaited_since = Instant::InfiniteFuture();
  node->pinged = false;
  node->clock_origin = answers.time - now.since_origin;
  node->lacks_once = answers.lacks_once;
  if (answers.table) {
    directory_.Learn(*answers.table, *node);
    SweepBy(now);
  }
  for (client::Answer& answer : answers.answers) OnAnswer(*node, answer, now);
  if (!answers.farewell.empty()) Lose(*node, absl::UnavailableError(answers.farewell), now);
}

absl::Status ClientCore::Impl::Greet(KnownNode& node, client::Hello hello) {
  if (!options_.cluster_name) options_.cluster_name = hello.cluster_name;
  if (hello.cluster_name != *options_.cluster_name) {
    return absl::FailedPreconditionError(
        absl::StrCat("this node is of the cluster \"", hello.cluster_name.substr(0, 64),
                     "\", and not of \"", options_.cluster_name->substr(0, 64), "\""));
  }
  node.hello = std::move(hello);
  node.trouble = absl::OkStatus();
  greeted_ = true;
  return absl::OkStatus();
}

void ClientCore::Impl::OnAnswer(KnownNode& node, client::Answer& answer, Instant now) {
  using Kind = client::Answer::Kind;
  const auto entry = calls_.find(answer.number);
  if (entry == calls_.end()) return;
  OpenCall& open = entry->second;
  if (answer.kind == Kind::kDone) {
    // Not at the hello: a node that greets and hangs up must not be dialled in a tight loop.
    node.backoff.Reset();
    return Finish(entry, std::move(answer.text));
  }
  if (open.link != node.link) return;  // A later attempt is under way.
  open.link.reset();
  std::string reason = client::Quote(node, answer.text);
  switch (answer.kind) {
    case Kind::kElsewhere:
      directory_.Redirect(open.call.slot, answer.to, node);
      wants_table_ = true;
      return Retry(entry, client::Quote(node, "the slot is at " + Describe(answer.to)),
                   ++open.hops <= client::kFreeHops, now);
    case Kind::kUntimely:
      if (open.in_doubt) {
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
  Retry(entry, std::move(reason), /*at_once=*/false, now);
}

void ClientCore::Impl::Lose(KnownNode& node, const absl::Status& why, Instant now) {
  const std::optional<LinkId> link = node.link;
  const bool was_ready = node.ready();
  if (link) effects_.closes.push_back(*link);
  directory_.Unlink(node);
  node.trouble = why.ok() ? absl::UnavailableError("the connection has ended") : why;
  node.dial_at = node.backoff.Next(now, rng_);
  SweepBy(now);
  if (!was_ready) return;
  // This may be a new failover, whatever other trouble has lasted.
  table_backoff_.Reset();
  table_at_ = std::min(table_at_, now + client::Backoff::kShortest);
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto entry = next++;
    if (entry->second.link != link) continue;
    entry->second.in_doubt = entry->second.call.write;
    Retry(entry, client::TroubleOf(node), /*at_once=*/true, now);
  }
}

void ClientCore::Impl::Shutdown(Instant now) {
  shut_down_ = true;
  while (!calls_.empty()) {
    Fail(calls_.begin(), absl::StatusCode::kCancelled, "the client has been shut down");
  }
  while (!directory_.linked().empty()) {
    Lose(*directory_.linked().begin()->second, absl::CancelledError("shut down"), now);
  }
}

// --- The end of an attempt, and of a call --------------------------------------------------------

void ClientCore::Impl::Retry(Calls::iterator entry, std::string reason, bool at_once, Instant now) {
  OpenCall& open = entry->second;
  open.link.reset();
  if (open.in_doubt && !open.since) {
    return Fail(entry, absl::StatusCode::kUnknown,
                reason + "; a cluster without a record cannot tell a repeat from a new write");
  }
  if (!open.in_doubt) open.since.reset();  // No shard has seen it, so it is as good as new.
  open.reason = std::move(reason);
  open.at = at_once ? now : open.backoff.Next(now, rng_);
  SweepBy(open.at);
}

void ClientCore::Impl::Finish(Calls::iterator entry, Result result) {
  call_bytes_ -= entry->second.call.data.size();
  effects_.finished.push_back({std::move(entry->second.call.done), std::move(result)});
  calls_.erase(entry);
}

// The one place where an error is chosen, so that no write in doubt passes for one not done.
void ClientCore::Impl::Fail(Calls::iterator entry, absl::StatusCode code, const std::string& why) {
  const OpenCall& open = entry->second;
  if (open.call.write && (open.in_doubt || open.link)) {
    return Finish(entry, absl::UnknownError("the write may have been executed: " + why));
  }
  Finish(entry, absl::Status(code, why));
}

void ClientCore::Impl::Expire(Calls::iterator entry) {
  const OpenCall& open = entry->second;
  const KnownNode* node =
      open.link ? directory_.Find(*open.link) : directory_.LeaderOf(open.call.slot);
  std::string why = absl::StrCat("the deadline has passed for slot ", open.call.slot.value);
  if (!open.reason.empty()) absl::StrAppend(&why, "; ", open.reason);
  if (node == nullptr && open.reason.empty()) {
    absl::StrAppend(&why, "; no node is reached. ", contact().message());
  } else if (node != nullptr && (open.link || !node->ready())) {
    const std::string trouble = client::TroubleOf(*node);
    if (trouble != open.reason) absl::StrAppend(&why, "; ", trouble);
  }
  Fail(entry, absl::StatusCode::kDeadlineExceeded, why);
}

// --- What is due ---------------------------------------------------------------------------------

ClientCore::Effects ClientCore::Impl::Poll(Instant now) {
  if (!shut_down_) {
    sweep_at_ = std::max(sweep_at_, sweep_after_);
    if (now >= sweep_at_) {
      Sweep(now);
    } else {
      for (auto next = calls_.lower_bound(first_unseen_); next != calls_.end();) {
        Advance(next++, now);
      }
    }
    first_unseen_ = next_number_;
    if (wants_table_) AskForTable(now);
    effects_.poll_at = std::max(sweep_at_, sweep_after_);
  }
  for (Effects::Send& send : effects_.sends) {
    send.requests.client = id_;
    send.requests.answered_below = calls_.empty() ? next_number_ : calls_.begin()->first;
  }
  batches_.clear();
  return std::exchange(effects_, {});
}

// Calls are bounded, and most end before any timer of theirs is due. So one look at all of them now
// and then costs less than a timer for each.
void ClientCore::Impl::Sweep(Instant now) {
  for (auto next = directory_.linked().begin(); next != directory_.linked().end();) {
    KnownNode& node = *(next++)->second;
    if (now < node.awaited_since + options_.silence_timeout) continue;
    Lose(node,
         absl::UnavailableError("silent for " + absl::FormatDuration(options_.silence_timeout)),
         now);
  }
  sweep_at_ = Instant::InfiniteFuture();
  for (const auto& [link, node] : directory_.linked()) {
    SweepBy(node->awaited_since + options_.silence_timeout);
  }
  // An idle client keeps a link, too, on which it hears of the nodes that replace those it knows.
  wants_table_ = wants_table_ || directory_.AnyReady() == nullptr;
  for (auto next = calls_.begin(); next != calls_.end();) Advance(next++, now);
  if (!wants_table_) table_backoff_.Reset();
  sweep_at_ = std::max(sweep_at_, now + absl::Milliseconds(1));
  // Under overload some timer is always due, and looks at all calls would take a whole core.
  sweep_after_ = now + absl::Milliseconds(calls_.size() / 128);
}

void ClientCore::Impl::Advance(Calls::iterator entry, Instant now) {
  OpenCall& open = entry->second;
  if (now >= open.call.deadline) return Expire(entry);
  SweepBy(open.call.deadline);
  const Instant due = open.link ? open.at + options_.suspect_after : open.at;
  if (now < due) return SweepBy(due);
  if (open.link) return Suspect(entry, *directory_.Find(*open.link), now);
  KnownNode* node = directory_.LeaderOf(open.call.slot);
  // Any node holds the request until the slot has a leader, or says why it has none.
  if (node == nullptr) node = directory_.AnyReady();
  if (node != nullptr && node->ready()) return Attempt(entry, *node, now);
  if (node != nullptr) Dial(*node, now);
  wants_table_ = true;
}

// The node may be slow, stopped, or cut off from a cluster that has replaced it.
void ClientCore::Impl::Suspect(Calls::iterator entry, KnownNode& node, Instant now) {
  OpenCall& open = entry->second;
  wants_table_ = true;
  if (now >= table_at_ && !std::exchange(node.pinged, true)) FrameFor(node, 0, now).ping = true;
  KnownNode* const leader = directory_.LeaderOf(open.call.slot);
  if (leader == nullptr || leader == &node || (open.call.write && !open.since)) return;
  if (!leader->ready()) return Dial(*leader, now);
  open.in_doubt = open.call.write;
  Attempt(entry, *leader, now);
}

void ClientCore::Impl::Attempt(Calls::iterator entry, KnownNode& node, Instant now) {
  OpenCall& open = entry->second;
  const Call& call = open.call;
  const uint64_t most = node.hello.value_or(client::Hello()).max_request_bytes;
  if (call.data.size() > most) {
    return Fail(entry, absl::StatusCode::kInvalidArgument,
                absl::StrCat("a request of ", call.data.size(), " bytes, the limit is ", most,
                             " (ServiceOptions::max_request_bytes)"));
  }
  if (call.owner && !node.hello.value_or(client::Hello()).names_owners) {
    return Fail(entry, absl::StatusCode::kUnimplemented,
                client::Quote(node, "this node names no owners: upgrade it to release 0.3"));
  }
  if (call.write && !open.since && !node.lacks_once) {
    const auto hint = hints_.find(call.slot);
    const bool hinted = hint != hints_.end() && now < hint->second.until;
    open.since = (hinted ? hint->second.clock_origin : node.clock_origin) + now.since_origin;
  }
  open.link = node.link;
  open.at = now;
  SweepBy(now + options_.suspect_after);
  FrameFor(node, call.data.size() + client::kEnvelopeBytes, now)
      .requests.push_back(
          {entry->first, call.slot, call.data, call.write, call.fast, open.since, call.owner});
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

absl::StatusOr<std::unique_ptr<ClientCore>> ClientCore::Create(const std::vector<Endpoint>& seeds,
                                                               const ClientCoreOptions& options,
                                                               uint64_t random) {
  const auto incomplete = [](const Endpoint& seed) { return seed.host.empty() || seed.port == 0; };
  if (seeds.empty() || std::ranges::any_of(seeds, incomplete)) {
    return absl::InvalidArgumentError("a client needs at least one seed, each with host and port");
  }
  if (options.max_calls == 0 || options.max_call_bytes == 0 ||
      std::min(options.suspect_after, options.silence_timeout) <= absl::ZeroDuration()) {
    return absl::InvalidArgumentError(
        "max_calls, max_call_bytes, suspect_after and silence_timeout must be above zero");
  }
  return std::unique_ptr<ClientCore>(
      new ClientCore(std::make_unique<Impl>(seeds, options, random)));
}

ClientCore::ClientCore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ClientCore::~ClientCore() = default;

absl::Status ClientCore::Submit(Call& call) { return impl_->Submit(call); }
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
