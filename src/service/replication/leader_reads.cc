// How a leader answers reads: single ones, pages, and those that wait.

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "clusterkit/client_protocol.h"
#include "service/replication/leader.h"

namespace clusterkit {

bool Leader::Read(Request& request, const ShardAssignment& assigned, bool may_write, uint64_t time,
                  Instant began) {
  absl::StatusOr<std::string> answer = copy_.machine().Read(request.slot, request.data, time);
  // A read that begins to wait shows nothing, so it needs no round. But if this node may have been
  // cut off, the read takes the way of any safe read, whose failure tells the client of the outage.
  if (auto* read = request.As<WaitingRead>();
      read != nullptr && answer.ok() && *answer == read->until_not && HasLedLately(began)) {
    waiters_.Add(request, *read);
    return true;
  }
  if (request.As<PageRead>() != nullptr && answer.ok())
    answer = ReadPage(request, *std::move(answer), assigned, time, began);
  // Amid a rolling upgrade, a follower may know a query that this healthy copy does not.
  const bool unknown =
      absl::IsInvalidArgument(answer.status()) || absl::IsUnimplemented(answer.status());
  if (!answer.ok() && !unknown && copy_.health().ok()) {
    if (assigned.CommitsAlone()) {
      if (!FailedCalls::BlamesRequest(answer.status())) copy_.machine().Remember(answer.status());
    } else {
      request.safety = Safety::kSafe;
      if (!may_write) return false;
      if (!copy_.machine().failed().IsUsual(answer.status(), began)) {
        copy_.Refer(request.slot, request.data, time);
        window_.OnWritten(request.data.size());
        OnFailed(request.slot, "Read", answer.status(), /*changes=*/false, assigned);
      }
    }
  }
  AnswerRead(request, std::move(answer), assigned, began);
  return true;
}

// A slot that needs more than its query ends the page. The next request begins with that slot, and
// takes the way of any read.
std::string Leader::ReadPage(const Request& request, std::string first,
                             const ShardAssignment& assigned, uint64_t time, Instant began) {
  constexpr size_t kHeadBytes = 8;  // Of an answer in a page, with that of the page.
  const size_t most = std::min(request.As<PageRead>()->max_bytes, size_t{256} << 10);
  size_t bytes = first.empty() ? 0 : first.size() + kHeadBytes, last = bytes;
  client::Page page{.next = request.slot.value + 1U};
  if (!first.empty()) page.answers.emplace_back(request.slot, std::move(first));
  // A query whose answer finds no room runs again, so the last answer stands for the next one.
  for (; page.next < kSlotCount && bytes + last <= most; ++page.next) {
    const SlotId slot{static_cast<uint16_t>(page.next)};
    const Instant now = context_.Now();
    if (now - began >= Turn::kForRequests || !Serves(slot, assigned) || wakes_.IsDue(slot, time) ||
        context_.process().harmful.Refusal(CallName::Kind::kRead, slot, request.data))
      break;
    absl::StatusOr<std::string> answer = copy_.machine().Read(slot, request.data, time);
    if (!answer.ok()) break;
    if (answer->empty()) continue;
    last = answer->size() + kHeadBytes;
    if (bytes > 0 && bytes + last > most) break;
    bytes += last;
    page.answers.emplace_back(slot, *std::move(answer));
  }
  return client::FormatPage(page);
}

// This runs before the entries of a batch are sent, so a changed answer leaves with that of its
// write.
void Leader::ReviewWaiters(const ShardAssignment& assigned) {
  if (!waiters_.has_stale()) return;
  const Turn turn = context_.NewTurn();
  const Instant now = context_.Now();
  const uint64_t time = clock_.Time(assigned, now);
  const ServiceOptions& options = context_.options();
  const auto review = [&](SlotId slot, const std::string& query, const std::string& known,
                          Waiters::Group& group) {
    if (!Serves(slot, assigned) ||
        context_.process().harmful.Refusal(CallName::Kind::kRead, slot, query) ||
        2 * replies_.waiting() >= options.max_waiting ||
        2 * replies_.bytes() >= options.max_waiting_bytes / context_.process().copies)
      return waiters_.Refuse(group, "the slot has changed: ask again");
    if (wakes_.IsDue(slot, time)) return wakes_.QueueForRequest(slot), waiters_.Postpone(slot);
    absl::StatusOr<std::string> answer = copy_.machine().Read(slot, query, time);
    if (!answer.ok()) return waiters_.Refuse(group, "the query has failed: ask again");
    if (*answer == known) return;
    Request all(false, slot, "", Safety::kSafe, Waiters::Join(group), nullptr);
    all.until = now + options.patience;
    AnswerRead(all, std::move(answer), assigned, now);
  };
  for (Turn::Steps steps(turn); waiters_.has_stale();) {
    waiters_.ReviewNext(review);
    if (steps.Over()) return;
  }
}

// The tick sends each idle replica a message anyway, so this round costs next to nothing.
void Leader::AskIfLeading(Instant now) {
  constexpr absl::Duration kBetweenRounds = absl::Milliseconds(250);
  if (!context_.process().has_clients || rounds_.asked || now - rounds_.led_at < kBetweenRounds)
    return;
  rounds_.asked = {sender_.BeginRound(), {now, copy_.number(), context_.Assignment()}};
}

void Leader::NoteIfLeading(const ShardAssignment& assigned) {
  if (!rounds_.asked) return;
  auto& [round, proof] = *rounds_.asked;
  const Instant now = context_.Now();
  if (now >= assigned.safe_until() || (round > rounds_.confirmed && now >= assigned.reads_until()))
    return;
  rounds_.led_at = proof.as_of;
  trust_.age = std::move(proof);
  rounds_.asked.reset();
}

void Leader::WatchWaiters(const ShardAssignment& assigned, Instant now) {
  SlotSet served = now < assigned.safe_until() && HasLedLately(now) ? assigned.slots : SlotSet();
  served.Remove(copy_.ledger().away());
  waiters_.RefuseAllBut(served, "another node may have taken over");
  waiters_.Tick(now);
}

// The clock is read after the data, so a lease that still holds has covered the read. If the lease
// has ended since the read `began`, a round shows that no successor had taken over by then.
void Leader::AnswerRead(Request& request, absl::StatusOr<std::string> answer,
                        const ShardAssignment& assigned, Instant began) {
  const bool may_be_stale = request.safety == Safety::kFast &&
                            context_.options().reads == ReadMode::kConfirmed &&
                            context_.Now() < assigned.serve_until();
  if (may_be_stale || context_.Now() < assigned.reads_until())
    return Answer(request, std::move(answer));
  if (assigned.copies->state == ShardCopies::State::kOff || began >= assigned.safe_until())
    return replies_.Add(request.done,
                        {Outcome::Kind::kRefused, "another node may have taken over", {}});
  request.safety = Safety::kSafe;
  Answer(request, std::move(answer), sender_.BeginRound());
}

}  // namespace clusterkit
