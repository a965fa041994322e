#include "service/requests/request_queue.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/replication/shard_replica.h"

namespace clusterkit {

size_t RequestQueue::ShareBytes() {
  constexpr size_t kStep = 16 << 10;  // Small requests rarely touch what threads share.
  const size_t bytes = held_.bytes() + gathered_bytes_ + replies_.bytes();
  if (const size_t rounded = bytes / kStep * kStep; rounded != shared_bytes_)
    context_.process().waiting_bytes += rounded - std::exchange(shared_bytes_, rounded);
  return bytes;
}

// Each shard may always use its share, so that one without a leader does not stop the others.
bool RequestQueue::IsFull(const Request& request) {
  const size_t own = ShareBytes(), most = request.ShareOf(context_.options().max_waiting_bytes);
  const ServiceContext::Process& process = context_.process();
  const size_t others = process.waiting_bytes - shared_bytes_, wanted = own + request.data.size();
  return held() + replies_.waiting() >= request.ShareOf(context_.options().max_waiting) ||
         (others + wanted > most && wanted > most / process.copies);
}

void RequestQueue::Gather(Request&& request, Instant now) {
  if (IsFull(request)) {
    ExecuteGathered();
    return Submit(std::move(request), now);
  }
  gathered_bytes_ += request.data.size();
  gathered_.push_back(std::move(request));
}

void RequestQueue::ExecuteGathered() {
  if (awaits_turn_) RetryHeld();
  gathered_bytes_ = 0;
  for (Request& request : std::exchange(gathered_, {})) Submit(std::move(request), context_.Now());
}

void RequestQueue::Submit(Request&& request, Instant now) {
  request.BeginWait(now, context_.options().patience);
  // A program may make any number of fast requests in one go.
  if (awaits_turn_ && request.safety == Safety::kFast && IsFull(request)) {
    EndTurn();
    slice_.Seize(now);
    RetryHeld();
  }
  const bool full = IsFull(request);
  if (TryAtAnyCopy(request, now)) {
    // The read was taken, ahead of the requests that wait for a primary.
  } else if ((full && request.safety == Safety::kSafe) || held_.Has(request.slot) ||
             !Try(request, now)) {
    if (full) {
      Refuse(request, context_.TooManyWait());
    } else {
      held_.Add(std::move(request));
    }
  }
}

bool RequestQueue::HasTurn(Instant now) {
  awaits_turn_ = awaits_turn_ || !slice_.Take(now) || (turn_ends_ && now >= *turn_ends_);
  return !awaits_turn_;
}

// A turn begins with a request that was taken, so those that have to wait use up no turn.
void RequestQueue::OnTaken(Instant began) {
  if (!turn_ends_) turn_ends_ = began + TimeSlice::kForRequests;
}

bool RequestQueue::TryAtAnyCopy(Request& request, Instant now) {
  if (request.As<ReplicaRead>() == nullptr || !context_.started()) return false;
  const ShardAssignment& assigned = *context_.control().assignment();
  if (assigned.ShardOf(request.slot) != assigned.self.shard || !HasTurn(now) ||
      !shard_.ReadAtAnyCopy(request, now))
    return false;
  OnTaken(now);
  return true;
}

bool RequestQueue::Try(Request& request, Instant now) {
  if (!context_.started()) return false;
  if (const auto& latest = context_.control().assignment(); latest != assigned_) assigned_ = latest;
  const ShardAssignment* assigned = assigned_.get();
  const bool open = assigned->primary_alive;
  const bool owned = assigned->slots.Contains(request.slot);
  // This copy may be able to answer in the next turn.
  if (request.As<ReplicaRead>() != nullptr && awaits_turn_) return false;
  // A request does not wait for this shard's next primary if a split has taken its slot away.
  const bool elsewhere =
      !owned && (open || assigned->ShardOf(request.slot) != assigned->self.shard);
  if (std::optional<Endpoint> owner = elsewhere ? assigned->ServerOf(request.slot) : std::nullopt) {
    replies_.Add(request.done, {Outcome::Kind::kElsewhere, "", *std::move(owner)});
    return true;
  }
  if (shard_.HasSteppedDown()) {
    Refuse(request, "this node has stepped down: ask another one");
    return true;
  }
  Leader* leader = shard_.leader();
  if (leader == nullptr || !open || !owned || assigned->data_missing) return false;
  if (now >= assigned->safe_until()) return false;
  if (shard_.copy().loading().backup != 0) {
    Refuse(request, "the shard is being restored from a backup");
    return true;
  }
  // An answer may be much longer than its request.
  const size_t answers = replies_.bytes(), most = context_.options().max_waiting_bytes;
  if (answers >= most / context_.process().copies &&
      answers + (context_.process().waiting_bytes - shared_bytes_) >= most)
    return false;
  // A predecessor may still answer fast requests. A fast read also waits for ReadPolicy.
  const bool fast_read = !request.write && request.safety == Safety::kFast;
  if (fast_read) context_.RequestLease(ServiceContext::LeaseRequest::kFastRead);
  const bool unleased = fast_read && now >= assigned->reads_until() &&
                        context_.options().reads != ReadMode::kConfirmed;
  if (request.safety == Safety::kFast && (unleased || now >= assigned->serve_until())) {
    if (assigned->copies->state != ShardCopies::State::kReady) return false;
    request.safety = Safety::kSafe;
  }
  if (request.safety == Safety::kSafe && assigned->copies->state == ShardCopies::State::kTooFew) {
    Refuse(request, "too few copies of the data are there");
    return true;
  }
  if (!HasTurn(now)) return false;
  if (request.IsOver(now, /*grace=*/absl::InfiniteDuration())) {
    Refuse(request, "the request's time has run out before the shard could take it");
    return true;
  }
  // An executed request gets the whole patience for its commit. The wait for a silent replica is
  // what gets that replica dropped, and under overload the write would only be sent again.
  const Instant until = request.until;
  if (request.has_deadline || IsCrowded(now)) request.until = now + context_.options().patience;
  if (leader->Execute(request, *assigned, shard_.paused(), now)) return OnTaken(now), true;
  request.until = until;
  lacked_room_ = lacked_room_ || shard_.paused() || !leader->HasRoom();
  return false;
}

void RequestQueue::Refuse(Request& request, std::string why) {
  replies_.Add(request.done, {Outcome::Kind::kRefused, std::move(why), {}});
}

// Under overload this ends with the first write that finds no room, however many wait behind it.
void RequestQueue::RetryHeld() {
  lacked_room_ = awaits_turn_ = false;
  const size_t before = held_.size();
  if (before == 0) return;
  const auto take = [this](Request& request) {
    const Instant now = context_.Now();
    return TryAtAnyCopy(request, now) || Try(request, now);
  };
  held_.Retry(take, [this] {
    return awaits_turn_ ||
           (lacked_room_ && shard_.leader() != nullptr && !shard_.leader()->HasRoom());
  });
  if (held_.size() < before && (lacked_room_ || awaits_turn_)) last_progress_at_ = context_.Now();
  ShareBytes();
}

void RequestQueue::RefuseAll() {
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  for (Request& request : std::exchange(gathered_, {})) held_.Add(std::move(request));
  gathered_bytes_ = 0;
  for (Request& request : held_.TakeDue(Instant::InfiniteFuture())) {
    const std::optional<Endpoint> owner = assigned->ServerOf(request.slot);
    if (!owner || assigned->slots.Contains(request.slot)) {
      Refuse(request, "this node has stopped");
    } else {
      replies_.Add(request.done, {Outcome::Kind::kElsewhere, "", *owner});
    }
  }
}

void RequestQueue::RefuseLate() {
  assigned_.reset();  // An idle shard would keep an old one alive.
  // The caller of a request without a deadline may still wait. If it is refused, the request comes
  // again at the end of the queue, and may never get its turn. But without a limit, the shard would
  // work only for callers that have given up.
  const Instant now = context_.Now();
  const absl::Duration grace = context_.options().patience * (IsCrowded(now) ? 2 : 0);
  for (Request& request : held_.TakeDue(now, grace)) {
    Refuse(request, lacked_room_ || awaits_turn_ ? "the shard is overloaded"
                                                 : "nobody serves this slot at present");
  }
  ShareBytes();
}

}  // namespace clusterkit
