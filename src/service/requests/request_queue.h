// Requests: from their arrival at a shard until they are answered.
//
// A request may come too early: while the shard has no leader, while its slot moves, or while too
// many writes are uncommitted. Refusing it would turn each short failover into errors for the
// clients. So RequestQueue holds such a request for a bounded time, and tries it again when the
// shard's state changes. It redirects a request that belongs to another node. After the execution,
// Replies holds the answer to a safe request until the commit index has passed what the request
// wrote or read.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_QUEUE_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_QUEUE_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "service/context.h"
#include "service/requests/held_requests.h"
#include "service/requests/replies.h"

namespace clusterkit {

class ShardReplica;

class RequestQueue {
 public:
  // All arguments must outlive this object.
  RequestQueue(const ServiceContext& context, ShardReplica& shard, Replies& replies,
               ShardTimeSlice& slice)
      : context_(context), shard_(shard), replies_(replies), slice_(slice) {}

  ~RequestQueue() { context_.process().waiting_bytes -= shared_bytes_; }

  void Submit(Request&& request, Instant now);
  // Leaves the request to ExecuteGathered(), unless that would exceed the limits.
  void Gather(Request&& request, Instant now);
  // Submits the gathered requests in their order. Like Submit() it runs no callback, and changes
  // nothing outside this shard.
  void ExecuteGathered();
  bool has_gathered() const { return !gathered_.empty(); }
  void RetryHeld();
  void RefuseLate();
  // Redirects the held requests that another node serves, and refuses the others.
  void RefuseAll();
  // A held request has found the leader without room for writes.
  bool lacked_room() const { return lacked_room_; }
  Instant moved_at() const { return last_progress_at_; }
  // Requests are executed for Turn::kForRequests at a time, so that many slow ones keep the loop
  // from neither its peers nor other shards. The others are held for the next turn.
  bool awaits_turn() const { return awaits_turn_; }
  void EndTurn() {
    turn_ends_.reset();
    slice_.End();
  }
  size_t held() const { return held_.size() + gathered_.size(); }

 private:
  // Returns false if the request has to wait.
  bool Try(Request& request, Instant now);
  bool TryAtAnyCopy(Request& request, Instant now);
  bool HasTurn(Instant now);
  void OnTaken(Instant began);
  bool IsFull(const Request& request);
  // Requests wait behind others that are being executed, and not for a fault to end.
  bool IsCrowded(Instant now) const {
    return now - last_progress_at_ < context_.options().patience / 2;
  }
  // Returns the bytes that wait in this shard, and has the process count them.
  size_t ShareBytes();
  void Refuse(Request& request, std::string why);

  const ServiceContext& context_;
  ShardReplica& shard_;
  Replies& replies_;
  ShardTimeSlice& slice_;
  std::shared_ptr<const ShardAssignment> assigned_;  // Of the last request.
  std::vector<Request> gathered_;                    // Later than all that are held.
  size_t gathered_bytes_ = 0;
  HeldRequests held_;
  size_t shared_bytes_ = 0;  // This shard's part of ServiceContext::Process::waiting_bytes.
  bool lacked_room_ = false;
  std::optional<Instant> turn_ends_;  // Empty: the next request begins a turn.
  bool awaits_turn_ = false;
  Instant last_progress_at_ =
      Instant::InfinitePast();  // Some held requests were taken, and others not.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_REQUEST_QUEUE_H_
