// The answers to requests: those that wait for the commit index, and those that are due.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_REPLIES_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_REPLIES_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "service/context.h"
#include "service/requests/callback.h"
#include "service/requests/traffic.h"

namespace clusterkit {

class Replies {
 public:
  // What the answer to an executed request waits for.
  struct Pending {
    uint64_t offset = 0;  // A safe answer leaves when the commit index has come this far.
    bool write = false;
    Instant until;
    // Of a read that no lease covers: the answer also waits for this round of CopySender.
    uint64_t round = 0;
    absl::StatusCode error =
        absl::StatusCode::kOk;  // Of the state machine. The answer is its text.
  };

  explicit Replies(ServiceContext& context)
      : context_(context) {}  // `context` must outlive this object.

  void Add(Callback& done, Outcome&& outcome);
  void Add(Callback& done, std::string&& answer, const Pending& pending, Safety safety,
           uint64_t commit_index);
  // Reports the outcome of a write as unknown, and a read as refused.
  void Fail(Callback& done, bool write, const char* why);

  void OnCommit(uint64_t commit_index, uint64_t confirmed_round = 0);
  void FailAll(const char* why);
  // Fails the waiting answers that are errors of the state machine, unless they `stand`.
  void FailErrors(bool (*stand)(const absl::Status&), const char* why);
  void FailLate();
  // Runs the callbacks of the due answers. A callback may make further requests.
  void Deliver() {
    // A request that a callback makes is answered after the callback returns.
    if (!due_.empty() && !delivering_) DeliverDue();
  }

  size_t waiting() const { return waiting_.size(); }
  // The offset for which the oldest answer waits.
  std::optional<uint64_t> awaited() const {
    return waiting_.empty() ? std::nullopt : std::optional(waiting_.front()->offset);
  }
  bool HasWrites() const { return std::ranges::any_of(waiting_, &Pending::write); }
  // The round for which the oldest answer waits. Zero: none.
  uint64_t awaited_round() const { return waiting_.empty() ? 0 : waiting_.front()->round; }
  size_t bytes() const { return bytes_; }
  const Traffic& traffic() const { return traffic_; }

 private:
  struct Reply : Pending {
    Callback done;
    Outcome::Kind kind = Outcome::Kind::kDone;
    std::string text;
    std::optional<Endpoint> to;
  };
  using Queue = std::deque<Reply*>;

  Reply& Append(Queue& queue, Callback& done, Outcome::Kind kind, std::string&& text);
  void AddSlab();
  void CheckLease(Reply& reply, bool committed);
  void Spoil(Reply& reply, const char* why);
  void DeliverDue();

  ServiceContext& context_;
  // A reply is too large to be moved from queue to queue. While requests keep coming, its memory
  // serves the next one.
  Queue waiting_;  // Ascending by offset.
  Queue due_;
  std::vector<Reply*> spare_;
  std::vector<std::vector<Reply>> slabs_;  // They own the replies, and never grow.
  size_t bytes_ = 0;                       // Of the texts that wait or are due.
  bool delivering_ = false;
  Traffic traffic_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_REPLIES_H_
