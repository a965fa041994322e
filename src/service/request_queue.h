// Requests of clients until they are executed: limits, routing, and waiting for a leader.

#ifndef CLUSTERKIT_SERVICE_REQUEST_QUEUE_H_
#define CLUSTERKIT_SERVICE_REQUEST_QUEUE_H_

#include <deque>
#include <set>
#include <string>

#include "service/replies.h"
#include "service/service_host.h"
#include "service/shard_replica.h"

namespace clusterkit {

class RequestQueue {
 public:
  // All arguments must outlive this object.
  RequestQueue(const ServiceHost& host, ShardReplica& shard, Replies& replies)
      : host_(host), shard_(shard), replies_(replies) {}

  void Submit(Request request);
  void RetryHeld();
  void RefuseLate();
  // Redirects the held requests that another node serves, and refuses the others.
  void RefuseAll();
  size_t held() const { return held_.size(); }

 private:
  // Returns false if the request has to wait.
  bool Try(Request& request);
  // A client may send a request before the last one was answered. So no request overtakes another
  // one for the same slot.
  void Hold(Request request);
  void Refuse(Request& request, std::string why);

  const ServiceHost& host_;
  ShardReplica& shard_;
  Replies& replies_;
  std::deque<Request> held_;
  size_t held_bytes_ = 0;
  std::set<SlotId> held_slots_;  // Of the held requests, and perhaps more until the next tick.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_REQUEST_QUEUE_H_
