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
  return asked_ && now - asked_->proves.as_of > kLongestProbe;
}

absl::Duration ReplicaReads::AgeAt(Instant now) const {
  const bool known = trust_.age && trust_.age->copy == copy_.number();
  return known ? now - trust_.age->as_of : absl::InfiniteDuration();
}

bool ReplicaReads::Take(Request& request, bool linked, Instant now) {
  if (!IsSound()) return false;
  const absl::Duration half = request.As<ReplicaRead>()->max_age / 2;
  if (TryAnswer(request, now)) {
    // So the next reads of this kind need not wait.
    wants_probe_ = wants_probe_ || (linked && !asked_ && AgeAt(now) > half);
    return true;
  }
  const ServiceOptions& options = context_.options();
  if (!linked || IsLate(now) || held_.size() >= options.max_waiting ||
      held_bytes_ + request.data.size() > options.max_waiting_bytes / context_.process().copies)
    return false;
  wants_probe_ = true;
  held_bytes_ += request.data.size();
  held_.push_back(std::move(request));
  return true;
}

bool ReplicaReads::TryAnswer(Request& request, Instant now) {
  const SlotId slot = request.slot;
  const absl::Duration max_age = request.As<ReplicaRead>()->max_age;
  const absl::Duration age = AgeAt(request.done.begun);
  if (!trust_.age || age == absl::InfiniteDuration()) return false;
  if (age > max_age) return false;
  const ShardAssignment& assigned = *trust_.age->assigned;
  if (assigned.ShardOf(slot) != assigned.self.shard || !copy_.ledger().Serves(slot)) return false;
  // A leader, and any copy on disk, applies entries before their commit.
  const uint64_t commit_index = copy_.log().committed().offset;
  if (copy_.log().changes().HasChanged(slot, commit_index)) return false;
  if (context_.process().harmful.Refusal(CallName::Kind::kRead, slot, request.data) ||
      replies_.bytes() >= context_.options().max_waiting_bytes / context_.process().copies)
    return false;
  const uint64_t mark = copy_.machine().requests().marks().time;
  const uint64_t time = std::max(MicrosOf(context_.WallTime(now)), mark);
  // Only the leader can end expired data, or judge an error.
  if (time != 0 && copy_.machine().calls().NextWake(slot).value_or(TimeOf(time)) <= TimeOf(time))
    return false;
  absl::StatusOr<std::string> answer = copy_.machine().Read(slot, request.data, time);
  if (!answer.ok()) return false;
  replies_.Add(request.done, {Outcome::Kind::kDone, *std::move(answer), {}});
  return true;
}

uint64_t ReplicaReads::BeginProbe() {
  if (!wants_probe()) return 0;
  wants_probe_ = false;
  asked_ = {++probes_, {context_.Now(), copy_.number(), context_.Assignment()}};
  return probes_;
}

void ReplicaReads::OnProgress(uint64_t proven) {
  if (!asked_ || asked_->number != proven) return;
  const Instant sent = asked_->proves.as_of;
  trust_.age = std::move(asked_->proves);
  asked_.reset();
  wants_probe_ = false;
  held_bytes_ = 0;
  const Instant turn_ends = context_.Now() + Turn::kForRequests;
  for (Request& request : std::exchange(held_, {})) {
    const Instant now = context_.Now();
    const bool taken =
        now < turn_ends && (request.done.begun > sent ? Take(request, /*linked=*/true, now)
                                                      : IsSound() && TryAnswer(request, now));
    if (!taken) Redirect(request);
  }
}

void ReplicaReads::Tick() {
  // A follower probes even if nobody reads here, because the first read may come in an outage.
  constexpr absl::Duration kBetweenProbes = absl::Seconds(1);
  const Instant now = context_.Now();
  if (IsLate(now)) RedirectAll();
  if (context_.process().has_clients && !asked_ && IsSound() && AgeAt(now) >= kBetweenProbes)
    wants_probe_ = true;
}

void ReplicaReads::Reset() {
  asked_.reset();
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
