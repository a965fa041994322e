#include "service/requests/replies.h"

#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/printable.h"

namespace clusterkit {
namespace {

Outcome::Kind FailureOf(bool write) {
  return write ? Outcome::Kind::kUnknown : Outcome::Kind::kRefused;
}

}  // namespace

void Replies::AddSlab() {
  constexpr size_t kRepliesOfSlab = 32;
  for (Reply& reply : slabs_.emplace_back(kRepliesOfSlab)) spare_.push_back(&reply);
}

Replies::Reply& Replies::Append(Queue& queue, Callback& done, Outcome::Kind kind,
                                std::string&& text) {
  if (spare_.empty()) AddSlab();
  Reply& reply = *queue.emplace_back(spare_.back());
  spare_.pop_back();
  bytes_ += text.size();
  reply.done = std::move(done);
  reply.kind = kind;
  reply.text = std::move(text);
  reply.to.reset();
  reply.error = absl::StatusCode::kOk;
  return reply;
}

void Replies::Add(Callback& done, Outcome&& outcome) {
  Reply& reply = Append(due_, done, outcome.kind, std::move(outcome.text));
  reply.to = std::move(outcome.to);
  reply.error = outcome.error;
}

void Replies::Add(Callback& done, std::string&& answer, const Pending& pending, Safety safety,
                  uint64_t commit_index) {
  const bool safe = safety == Safety::kSafe;
  const bool waits = safe && (pending.offset > commit_index || pending.round > 0);
  const Outcome::Kind kind =
      pending.error == absl::StatusCode::kOk ? Outcome::Kind::kDone : Outcome::Kind::kRefused;
  Reply& reply = Append(waits ? waiting_ : due_, done, kind, std::move(answer));
  static_cast<Pending&>(reply) = pending;
  if (!waits) CheckLease(reply, /*committed=*/safe);
}

// The lease is checked again, because a round trip or a pause of the process may have outlasted it.
// A committed write needs no lease, because any successor has the write, too. Nor does a confirmed
// read, because any successor was still a follower after the read had come.
void Replies::CheckLease(Reply& reply, bool committed) {
  if (committed && (reply.write || reply.round > 0)) return;
  if (context_.Now() >= context_.Assignment()->serve_until())
    Spoil(reply, "another node may have taken over");
}

void Replies::Fail(Callback& done, bool write, const char* why) {
  Append(due_, done, FailureOf(write), why);
}

void Replies::Spoil(Reply& reply, const char* why) {
  reply.kind = FailureOf(reply.write);
  reply.error = absl::StatusCode::kOk;
  bytes_ -= std::exchange(reply.text, why).size();
  bytes_ += reply.text.size();
}

void Replies::OnCommit(uint64_t commit_index, uint64_t confirmed_round) {
  for (; !waiting_.empty(); waiting_.pop_front()) {
    Reply* reply = waiting_.front();
    if (reply->offset > commit_index || reply->round > confirmed_round) return;
    CheckLease(*due_.emplace_back(reply), /*committed=*/true);
  }
}

void Replies::FailAll(const char* why) {
  for (Reply* reply : waiting_) Spoil(*due_.emplace_back(reply), why);
  waiting_.clear();
}

void Replies::FailErrors(bool (*stand)(const absl::Status&), const char* why) {
  for (Reply* reply : waiting_) {
    if (reply->error != absl::StatusCode::kOk && !stand({reply->error, reply->text}))
      Spoil(*reply, why);
  }
}

void Replies::FailLate() {
  const Instant now = context_.Now();
  std::erase_if(waiting_, [&](Reply* reply) {
    if (reply->until > now) return false;
    Spoil(*due_.emplace_back(reply), "other copies do not answer");
    return true;
  });
  if (!waiting_.empty() || !due_.empty()) return;
  slabs_.clear();
  spare_.clear();
  spare_.shrink_to_fit();
}

void Replies::DeliverDue() {
  delivering_ = true;
  while (!due_.empty()) {
    const Instant now = context_.Now();
    for (size_t left = due_.size(); left > 0; --left) {
      Reply& reply = *due_.front();
      bytes_ -= reply.text.size();
      const int64_t took = reply.done.Count(reply.kind, now);
      if (reply.kind == Outcome::Kind::kDone && reply.done.counts != nullptr) traffic_.Add(took);
      const absl::Status thrown = Guarded([&reply] {
        reply.done.done({reply.kind, std::move(reply.text),
                         reply.to ? std::move(*reply.to) : Endpoint(), reply.error});
        return absl::OkStatus();
      });
      if (!thrown.ok()) {
        context_.Say(absl::InternalError(absl::StrCat("the callback of a request has ended in an ",
                                                      PrintableAscii(std::string(thrown.message())),
                                                      "; its caller may get no answer")));
      }
      reply.done.done = nullptr;
      spare_.push_back(&reply);
      due_.pop_front();
    }
  }
  delivering_ = false;
}

}  // namespace clusterkit
