// The answers to requests: those that wait for the commit index, and those that are due.

#ifndef CLUSTERKIT_SERVICE_REPLIES_H_
#define CLUSTERKIT_SERVICE_REPLIES_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/callback.h"
#include "service/service_host.h"

namespace clusterkit {

class Replies {
 public:
  // The answer to a request that was executed.
  struct Pending {
    uint64_t offset = 0;  // A safe answer leaves when the commit index has come this far.
    bool write = false;
    std::string answer;
    Callback done;
    Instant until;
    // Of a read that no lease covers: the answer also waits for this round of the leader's feed.
    uint64_t round = 0;
  };

  explicit Replies(const ServiceHost& host) : host_(host) {}  // `host` must outlive this object.

  void Add(Callback& done, Outcome&& outcome);
  void Add(Pending&& pending, Safety safety, uint64_t commit_index);
  // Reports the outcome of a write as unknown, and a read as refused.
  void Fail(Pending& pending, const char* why);

  void OnCommit(uint64_t commit_index, uint64_t confirmed_round = 0);
  void FailAll(const char* why);
  void FailLate();
  // Runs the callbacks of the due answers. A callback may make further requests.
  void Deliver();

  size_t waiting() const { return waiting_.size(); }
  // The offset for which the oldest answer waits.
  std::optional<uint64_t> awaited() const {
    return waiting_.empty() ? std::nullopt : std::optional(waiting_.front().offset);
  }
  bool HasWrites() const { return std::ranges::any_of(waiting_, &Pending::write); }
  // The round for which the oldest answer waits. Zero: none.
  uint64_t awaited_round() const { return waiting_.empty() ? 0 : waiting_.front().round; }
  size_t bytes() const { return bytes_; }

 private:
  void Finish(Pending& pending, bool committed);

  const ServiceHost& host_;
  // These vectors keep their memory while requests keep coming.
  std::vector<Pending> waiting_;  // Ascending by offset.
  std::vector<std::pair<Callback, Outcome>> due_, in_delivery_;
  size_t bytes_ = 0;  // Of both.
  bool delivering_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_REPLIES_H_
