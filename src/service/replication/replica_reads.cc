#include "service/replication/replica_reads.h"

#include <algorithm>
#include <string>
#include <utility>

#include "service/wall_time.h"

namespace clusterkit {

bool ReplicaReads::IsSound() const {
  return copy_.whole() && copy_.health().ok() && copy_.loading().backup == 0 &&
         !copy_.machine().failed().doubts() && trust_.agreement.ok();
}

// The leader is silent, cannot commit, or is of a release that answers no probes.
bool ReplicaReads::IsLate(Instant now) const {
  constexpr absl::Duration kLongestProbe = absl::Milliseconds(100);
  return asked_ && now - asked_->sent > kLongestProbe;
}

bool ReplicaReads::Take(Request& request, uint64_t commit_index, Instant now) {
  if (!IsSound()) return false;
  if (TryAnswer(request, commit_index, now)) return true;
  const ServiceOptions& options = context_.options();
  if (IsLate(now) || held_.size() >= options.max_waiting ||
      held_bytes_ + request.data.size() > options.max_waiting_bytes / context_.process().copies)
    return false;
  wants_probe_ = true;
  held_bytes_ += request.data.size();
  held_.push_back(std::move(request));
  return true;
}

bool ReplicaReads::TryAnswer(Request& request, uint64_t commit_index, Instant now) {
  const SlotId slot = request.slot;
  const absl::Duration max_age = request.As<ReplicaRead>()->max_age;
  if (!proven_) return false;
  const absl::Duration age = request.done.begun - proven_->sent;
  if (age > max_age) return false;
  const ShardAssignment& assigned = *proven_->assigned;
  if (assigned.ShardOf(slot) != assigned.self.shard || !copy_.ledger().Serves(slot)) return false;
  // A copy on disk applies entries before their commit.
  if (copy_.log().changes().HasChanged(slot, commit_index)) return false;
  if (trust_.WasOverlong(slot, request.data, now) ||
      replies_.bytes() >= context_.options().max_waiting_bytes / context_.process().copies)
    return false;
  const uint64_t mark = copy_.machine().requests().marks().time;
  const uint64_t time =
      assigned.recorded() ? std::max(MicrosOf(context_.WallTime(now)), mark) : mark;
  // Only the leader can end expired data, or judge an error.
  if (time != 0 && copy_.machine().calls().NextWake(slot).value_or(TimeOf(time)) <= TimeOf(time))
    return false;
  absl::StatusOr<std::string> answer = copy_.machine().Read(slot, request.data, time);
  if (!answer.ok()) return false;
  replies_.Add(request.done, {Outcome::Kind::kDone, *std::move(answer), {}});
  // So the next reads of this kind need not wait.
  wants_probe_ = wants_probe_ || (age > max_age / 2 && !asked_);
  return true;
}

uint64_t ReplicaReads::BeginProbe() {
  if (!wants_probe()) return 0;
  wants_probe_ = false;
  asked_ = {++probes_, context_.Now(), context_.Assignment()};
  return probes_;
}

void ReplicaReads::OnProgress(uint64_t proven, uint64_t commit_index) {
  if (!asked_ || asked_->number != proven) return;
  const Instant sent = asked_->sent;
  proven_ = std::exchange(asked_, std::nullopt);
  wants_probe_ = false;
  held_bytes_ = 0;
  const Instant turn_ends = context_.Now() + Turn::kForRequests;
  for (Request& request : std::exchange(held_, {})) {
    const Instant now = context_.Now();
    const bool taken =
        now < turn_ends &&
        (request.done.begun > sent ? Take(request, commit_index, now)
                                   : IsSound() && TryAnswer(request, commit_index, now));
    if (!taken) Redirect(request);
  }
}

void ReplicaReads::Tick() {
  if (IsLate(context_.Now())) RedirectAll();
}

void ReplicaReads::Reset() {
  asked_.reset();
  proven_.reset();
  wants_probe_ = false;
  RedirectAll();
}

void ReplicaReads::RedirectAll() {
  held_bytes_ = 0;
  for (Request& request : std::exchange(held_, {})) Redirect(request);
}

void ReplicaReads::Redirect(Request& request) {
  const std::optional<Endpoint> leader = context_.Assignment()->ServerOf(request.slot);
  if (!leader) return replies_.Fail(request.done, /*write=*/false, "the slot has moved");
  replies_.Add(request.done, {Outcome::Kind::kElsewhere, "", *leader});
}

}  // namespace clusterkit
