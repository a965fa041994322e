// How a hosted primary hands its shard over to the successor that the controller has named.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_LEADERSHIP_TRANSFER_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_LEADERSHIP_TRANSFER_H_

#include <cstdint>
#include <optional>

#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "engine/hosted/hosting.h"

namespace clusterkit {

// Writes pause until the successor has all of them, and all are answered. The primary then consents
// to the successor's election. If that takes long, the attempt fails, and the primary asks to be
// re-elected. The new term makes the consent void.
//
// Thread-compatible.
class LeadershipTransfer {
 public:
  struct Situation {
    const record::Row& row;
    const ReplicationStatus& status;
    bool may_begin = false;  // This replica is the primary, and its in-sync set is ready.
    // The successor has not been heard for a stall timeout. An idle shard keeps a silent replica in
    // its in-sync set, so placement may choose that replica.
    bool successor_silent = false;
    Instant now;
  };

  explicit LeadershipTransfer(const Options& options) : options_(options) {}  // Outlives this.

  void Advance(const Situation& situation);
  void OnNewTerm() { attempt_.reset(); }

  bool under_way() const { return attempt_.has_value(); }
  bool failed() const { return attempt_ && attempt_->failed; }
  uint64_t pause() const { return attempt_ ? attempt_->pause : 0; }  // For Leadership::pause.
  std::optional<record::ElectRequest> consent() const {
    return attempt_ && !attempt_->failed ? attempt_->consent : std::nullopt;
  }

 private:
  struct Attempt {
    NodeId to;
    Instant until;
    uint64_t pause = 0;
    // Once given, the consent may reach the controller at any time, until the term is over.
    std::optional<record::ElectRequest> consent = {};
    bool failed = false;
  };

  const Options& options_;
  std::optional<Attempt> attempt_;
  uint64_t pauses_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_LEADERSHIP_TRANSFER_H_
