// How a leader executes a request, and what it answers.

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/replication/leader.h"
#include "service/wall_time.h"

namespace clusterkit {

bool Leader::Execute(Request& request, const ShardAssignment& assigned, bool paused, Instant now) {
  const SlotId slot = request.slot;
  // A slot that was handed off waits for its new owner.
  if (!copy_.ledger().Serves(slot)) return false;
  const uint64_t time = clock_.Time(assigned, now);
  const auto may_write = [&] {
    return !paused && TakesWrites(slot) && !clock_.AwaitsClocks(assigned);
  };
  if (wakes_.IsDue(slot, time)) {
    if (!may_write()) return false;
    // Work() goes on with a slot that one wake-up has not finished.
    if (!wakes_.IsUnfinished(slot) && (!commits_ || wakes_.HasTimeForRequest())) {
      const Instant began = context_.Now();
      Wake(slot, time, assigned);
      wakes_.OnWokenForRequest(context_.Now() - began);
    }
    if (wakes_.IsDue(slot, time)) return wakes_.QueueForRequest(slot), false;
  }
  if (request.pieces != nullptr) {
    *request.pieces = copy_.machine().Lend(slot);
    AnswerRead(request, std::string(), assigned, now);
    return true;
  }
  if (!request.write) return Refuses(request) || Read(request, assigned, may_write(), time, now);
  if (!may_write()) return false;
  if (request.id.client != 0 && AnswersRepeat(request, time)) return true;
  if (Refuses(request)) return true;
  if (!LacksSpace(assigned, now) ||
      copy_.machine().calls().Frees({slot, request.data, {}, TimeOf(time)})) {
    Write(request, assigned, time);
    return true;
  }
  // A refusal is final for the client, and the disks may have got room while this node was paused.
  if (AwaitsNews(now)) return false;
  replies_.Add(request.done,
               {Outcome::Kind::kRefused,
                "the disks of this shard are nearly full: delete data, add a node, or enlarge them",
                {},
                absl::StatusCode::kResourceExhausted});
  return true;
}

bool Leader::AnswersRepeat(Request& request, uint64_t time) {
  using Kind = RequestTable::Verdict::Kind;
  const RequestTable::Verdict verdict = copy_.machine().requests().Judge(request.slot, request.id);
  if (verdict.kind == Kind::kRepeat) {
    // The first attempt may not be committed yet, so its answer waits as a new one would.
    Answer(request, std::string(verdict.answer));
    return true;
  }
  if (verdict.kind == Kind::kAnswered) {
    replies_.Add(request.done, {Outcome::Kind::kUnknown, "the client has given this write up", {}});
    return true;
  }
  // A write from the far future would take the horizon there when it is forgotten.
  const uint64_t fresh = std::max(time, copy_.machine().requests().marks().horizon + 1);
  const bool early = request.id.since > std::max(fresh, time + kMostLeadMicros);
  if (verdict.kind == Kind::kNew && !early) return false;
  *request.use_since = TimeOf(fresh);
  replies_.Add(request.done, {Outcome::Kind::kRefused,
                              early ? "the write's time is more than a minute ahead of the shard's"
                                    : "the write is too old to tell whether it was executed",
                              {}});
  return true;
}

bool Leader::Refuses(Request& request) {
  const CallName::Kind kind = request.write ? CallName::Kind::kApply : CallName::Kind::kRead;
  const absl::Status* harm = context_.process().harmful.Refusal(kind, request.slot, request.data);
  if (harm == nullptr) return false;
  replies_.Add(request.done,
               {Outcome::Kind::kRefused, std::string(harm->message()), {}, harm->code()});
  return true;
}

void Leader::Write(Request& request, const ShardAssignment& assigned, uint64_t time) {
  const bool timed = time > 0 || request.id.client != 0;
  absl::StatusOr<std::string> answer = copy_.Execute(
      request.slot, request.data,
      {timed ? RecordHeader::Form::kTimed : RecordHeader::Form::kPlain, time, request.id});
  window_.OnWritten(std::max(request.data.size(), copy_.disk().last_change_bytes()));
  waiters_.OnChange(request.slot);
  if (answer.ok()) grants_.OnWritten(copy_.log().end().offset, request.slot, request.data, *answer);
  if (!answer.ok() && copy_.health().ok()) {
    OnFailed(request.slot, "Apply", answer.status(), /*changes=*/true, assigned);
    if (!assigned.CommitsAlone()) request.safety = Safety::kSafe;
  }
  Answer(request, std::move(answer));
}

void Leader::OnFailed(SlotId slot, const char* call, const absl::Status& error, bool changes,
                      const ShardAssignment& assigned) {
  FailedCalls& failed = copy_.machine().failed();
  failed.OnFailed(copy_.log().end().offset, error);
  if (changes) failed.Doubt(slot, copy_.log().end().offset);
  if (assigned.CommitsAlone()) copy_.machine().Remember(failed.JudgeAlone());
  // For a query, an error may be an everyday answer.
  if (changes || absl::IsInternal(error)) notices_.NoteFailure(slot, call, error);
}

void Leader::Answer(Request& request, absl::StatusOr<std::string> answer, uint64_t round) {
  if (!copy_.health().ok())
    return replies_.Fail(request.done, request.write, "the data of this node is damaged");
  // The request waits for the other copies, and has not waited while it ran.
  if (const auto& slow = copy_.machine().calls().slow()) request.until = request.until + slow->took;
  if (request.write && request.safety == Safety::kFast && commits_) {
    // A long call may outlast the exclusive part of the lease. A commit still settles the write.
    const ShardAssignment& assigned = *context_.control().assignment();
    const Instant now = context_.Now();
    if (now >= assigned.serve_until() && now < assigned.safe_until())
      request.safety = Safety::kSafe;
  }
  constexpr size_t kMostErrorBytes = 4096;
  const absl::StatusCode error = answer.status().code();
  replies_.Add(request.done,
               answer.ok() ? *std::move(answer)
                           : std::string(answer.status().message().substr(0, kMostErrorBytes)),
               {copy_.log().applied().offset, request.write, request.until, round, error},
               request.safety, commit_index_);
}

}  // namespace clusterkit
