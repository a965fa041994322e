// What a ClientCore begins when it is polled: attempts, dials, and requests for tables.

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/strings/str_cat.h"
#include "client_core/impl.h"

namespace clusterkit {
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
  if (next == nullptr || next == &node) return;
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
  if (call.write && !open.since) {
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
