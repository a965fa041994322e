#include "service/replies.h"

#include <cstdint>
#include <utility>

#include "clusterkit/routing.h"

namespace clusterkit {

void Replies::Add(Callback& done, Outcome&& outcome) {
  bytes_ += outcome.text.size();
  due_.emplace_back(std::move(done), std::move(outcome));
}

void Replies::Add(Pending&& pending, Safety safety, uint64_t commit_index) {
  bytes_ += pending.answer.size();
  if (safety == Safety::kSafe && (pending.offset > commit_index || pending.round > 0)) {
    waiting_.push_back(std::move(pending));
  } else {
    Finish(pending, /*committed=*/safety == Safety::kSafe);
  }
}

// The lease is checked again, because a round trip or a pause of the process may have outlasted it.
// A committed write needs no lease, because any successor has the write, too. Nor does a confirmed
// read, because any successor was still a follower after the read had come.
void Replies::Finish(Pending& pending, bool committed) {
  if (!(committed && (pending.write || pending.round > 0)) &&
      !MayAcknowledge(*host_.View(), host_.Now())) {
    return Fail(pending, "another node may have taken over");
  }
  bytes_ -= pending.answer.size();
  Add(pending.done, {Outcome::Kind::kDone, std::move(pending.answer), {}});
}

void Replies::Fail(Pending& pending, const char* why) {
  bytes_ -= pending.answer.size();
  Add(pending.done, {pending.write ? Outcome::Kind::kUnknown : Outcome::Kind::kRefused, why, {}});
}

void Replies::OnCommit(uint64_t commit_index, uint64_t confirmed_round) {
  auto next = waiting_.begin();
  for (; next != waiting_.end() && next->offset <= commit_index && next->round <= confirmed_round;
       ++next) {
    Finish(*next, /*committed=*/true);
  }
  waiting_.erase(waiting_.begin(), next);
}

void Replies::FailAll(const char* why) {
  for (Pending& pending : std::exchange(waiting_, {})) Fail(pending, why);
}

void Replies::FailLate() {
  const Instant now = host_.Now();
  std::erase_if(waiting_, [&](Pending& pending) {
    if (pending.until > now) return false;
    Fail(pending, "other copies do not answer");
    return true;
  });
  if (!waiting_.empty() || !due_.empty() || delivering_) return;
  waiting_.shrink_to_fit();
  due_.shrink_to_fit();
  in_delivery_.shrink_to_fit();
}

void Replies::Deliver() {
  // A request that a callback makes is answered after the callback returns.
  if (std::exchange(delivering_, true)) return;
  while (!due_.empty()) {
    const Instant now = host_.Now();
    in_delivery_.swap(due_);
    for (auto& [done, outcome] : in_delivery_) {
      bytes_ -= outcome.text.size();
      done(std::move(outcome), now);
    }
    in_delivery_.clear();
  }
  delivering_ = false;
}

}  // namespace clusterkit
