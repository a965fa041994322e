#include "service/requests/request_queue.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/routing.h"

namespace clusterkit {

size_t RequestQueue::ShareBytes() {
  constexpr size_t kStep = 16 << 10;  // Small requests rarely touch what threads share.
  const size_t bytes = held_bytes_ + gathered_bytes_ + replies_.bytes();
  if (const size_t rounded = bytes / kStep * kStep; rounded != shared_bytes_)
    context_.process().waiting_bytes += rounded - std::exchange(shared_bytes_, rounded);
  return bytes;
}

// Each shard may always use its share, so that one without a leader does not stop the others.
bool RequestQueue::IsFull(const Request& request) {
  const size_t own = ShareBytes(), most = context_.options().max_waiting_bytes;
  const ServiceContext::Process& process = context_.process();
  const size_t others = process.waiting_bytes - shared_bytes_, wanted = own + request.data.size();
  return held() + replies_.waiting() >= context_.options().max_waiting ||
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
  gathered_bytes_ = 0;
  for (Request& request : std::exchange(gathered_, {})) Submit(std::move(request), context_.Now());
}

void RequestQueue::Submit(Request&& request, Instant now) {
  request.until = now + context_.options().patience;
  const bool full = IsFull(request);
  if (request.data.size() > context_.options().max_request_bytes) {
    Refuse(request, absl::StrCat("longer than ", context_.options().max_request_bytes, " bytes"));
  } else if ((full && request.safety == Safety::kSafe) || held_slots_.contains(request.slot) ||
             !Try(request, now)) {
    if (full) {
      Refuse(request, context_.TooManyWait());
    } else {
      Hold(std::move(request));
    }
  }
}

bool RequestQueue::Try(Request& request, Instant now) {
  if (!context_.started()) return false;
  context_.control().Refresh(view_);
  const ClusterView* view = view_.get();
  RouteQuery query;
  query.slots = {&request.slot, 1};
  query.write = request.write;
  query.confirmed = true;
  const RouteDecision decision = Route(*view, query, now);
  if (const auto* moved = std::get_if<Moved>(&decision)) {
    replies_.Add(request.done, {Outcome::Kind::kElsewhere, "", moved->to});
    return true;
  }
  if (shard_.HasSteppedDown()) {
    Refuse(request, "this node has stepped down: ask another one");
    return true;
  }
  Leader* leader = shard_.leader();
  if (!std::holds_alternative<Serve>(decision) || leader == nullptr) return false;
  if (shard_.copy().loading().backup != 0) {
    Refuse(request, "the shard is being restored from a backup");
    return true;
  }
  if (request.id.client != 0 && !leader->WritesHeaders(*view)) {
    Refuse(request,
           "a write counts once only in a cluster with a record: upgrade all nodes, and start them "
           "without --no-record");
    return true;
  }
  // An answer may be much longer than its request.
  const size_t answers = replies_.bytes(), most = context_.options().max_waiting_bytes;
  if (answers >= most / context_.process().copies &&
      answers + (context_.process().waiting_bytes - shared_bytes_) >= most)
    return false;
  // A predecessor may still answer fast requests. A fast read also waits for ReadPolicy.
  const bool fast_read = !request.write && request.safety == Safety::kFast;
  if (fast_read) context_.WishLease(ServiceContext::LeaseWish::kFastRead);
  const bool unleased =
      fast_read && now >= view->reads_until() && context_.options().reads != ReadMode::kConfirmed;
  if (request.safety == Safety::kFast && (unleased || !MayAcknowledge(*view, now))) {
    if (view->copies().state != ShardCopies::State::kReady) return false;
    request.safety = Safety::kSafe;
  }
  if (request.safety == Safety::kSafe && view->copies().state == ShardCopies::State::kTooFew) {
    Refuse(request, "too few copies of the data are there");
    return true;
  }
  if (leader->Execute(request, *view, shard_.paused(), now)) return true;
  lacked_room_ = lacked_room_ || shard_.paused() || !leader->HasRoom();
  return false;
}

void RequestQueue::Refuse(Request& request, std::string why) {
  replies_.Add(request.done, {Outcome::Kind::kRefused, std::move(why), {}});
}

void RequestQueue::Hold(Request request) {
  ++held_slots_[request.slot];
  held_bytes_ += request.data.size();
  held_.push_back(std::move(request));
}

void RequestQueue::Release(SlotId slot, size_t bytes) {
  held_bytes_ -= bytes;
  if (--held_slots_[slot] == 0) held_slots_.erase(slot);
}

// Under overload this ends with the first write that finds no room, however many wait behind it.
void RequestQueue::RetryHeld() {
  lacked_room_ = false;
  if (held_.empty()) return;
  std::vector<Request> waiting;
  SlotSet blocked;
  while (!held_.empty()) {
    Request request = std::move(held_.front());
    held_.pop_front();
    const size_t bytes = request.data.size();
    if (!blocked.Contains(request.slot) && Try(request, context_.Now())) {
      Release(request.slot, bytes);
      continue;
    }
    blocked.Add(request.slot);
    waiting.push_back(std::move(request));
    if (lacked_room_ && shard_.leader() != nullptr && !shard_.leader()->HasRoom()) break;
  }
  std::move(waiting.rbegin(), waiting.rend(), std::front_inserter(held_));
  ShareBytes();
}

void RequestQueue::RefuseAll() {
  const std::shared_ptr<const ClusterView> view = context_.View();
  for (Request& request : std::exchange(gathered_, {})) held_.push_back(std::move(request));
  held_slots_.clear();
  held_bytes_ = gathered_bytes_ = 0;
  for (Request& request : std::exchange(held_, {})) {
    const NodeView* owner = view->OwnerOf(request.slot);
    if (owner == nullptr || owner == &view->self()) {
      Refuse(request, "this node has stopped");
    } else {
      replies_.Add(request.done, {Outcome::Kind::kElsewhere, "", owner->client});
    }
  }
}

void RequestQueue::RefuseLate() {
  view_.reset();  // An idle shard would keep an old one alive.
  const Instant now = context_.Now();
  std::erase_if(held_, [&](Request& request) {
    if (request.until > now) return false;
    Release(request.slot, request.data.size());
    Refuse(request,
           lacked_room_ ? "the shard is overloaded" : "nobody serves this slot at present");
    return true;
  });
  ShareBytes();
}

}  // namespace clusterkit
