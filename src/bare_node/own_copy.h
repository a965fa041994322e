// This node's copy of its shard's data: how far it has come, and how old it is.

#ifndef CLUSTERKIT_BARE_NODE_OWN_COPY_H_
#define CLUSTERKIT_BARE_NODE_OWN_COPY_H_

#include <optional>

#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// The host reports, and this class draws the conclusions that elections need. Thread-compatible.
class OwnCopy {
 public:
  explicit OwnCopy(const Options& options) : options_(&options) {}  // Outlives this.

  const ReplicationStatus& status() const { return status_; }
  const Progress& progress() const { return status_.progress; }
  bool reported() const { return reported_; }  // Since this process began.
  // The last byte from the present primary came no earlier than this. InfinitePast if the link to
  // that primary was never up.
  Instant current_at() const { return current_at_; }
  // The replication link leads to `primary`, which this node follows, and is up.
  bool Replicates(const std::optional<NodeId>& primary) const {
    return status_.linked_to.has_value() && status_.linked_to == primary;
  }

  // The process was stopped, or its machine asleep, between these two times.
  void OnSleep(Instant since, Instant until);
  // `primary`: the one that this node follows. True if nothing more will come from that primary for
  // now: those that compare copies for an election are to know how far this one has come.
  bool OnReport(const ReplicationStatus& status, const std::optional<NodeId>& primary, Instant now);
  // This node has another role, or another primary. `data_kept`: its data is still of its shard.
  void OnNewRole(bool data_kept);
  void BeginHistory(Epoch epoch) { status_.progress.history = epoch; }

  // The progress is told to others. `final`: nothing more comes from the primary. False if they
  // have been told that already.
  bool OnTelling(bool final);

 private:
  // The host may still be reading bytes that arrived while the process slept.
  bool HasJustWoken(Instant now) const { return now - woke_at_ <= options_->HandshakeTimeout(); }

  const Options* options_;
  ReplicationStatus status_;
  bool reported_ = false;
  bool told_final_ = false;
  Instant current_at_ = Instant::InfinitePast();
  Instant slept_at_ = Instant::InfinitePast();
  Instant woke_at_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_OWN_COPY_H_
