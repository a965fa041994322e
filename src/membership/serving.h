// Whether this node may serve, and until when.

#ifndef CLUSTERKIT_MEMBERSHIP_SERVING_H_
#define CLUSTERKIT_MEMBERSHIP_SERVING_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Thread-compatible.
class Serving {
 public:
  // `options` outlives this. `restarted`: this node served before, and may have been
  // replaced without knowing it yet.
  Serving(const Options& options, bool restarted, Instant now);

  // --- Lease ---------------------------------------------------------------------------------
  // The primaries that this node hosts have leases of their own, so the node needs none.
  void LeaveLeasesToReplicas() { hosts_replicas_ = true; }
  bool WantsLease(const ClusterView& view) const;
  // Whether a lease may be extended: this node owns slots, has their data, and its host runs.
  bool MayServe(const ClusterView& view, Instant now) const;
  void Extend(const ServeLease::Ends& ends);
  // This node owns slots, and its lease ends soon: ask the voters again.
  bool NeedsAnswers(const ClusterView& view, Instant now) const;
  // Ends the authority of every view given out so far.
  void Revoke();
  // The same, but a group's member keeps the grants of the slots that it has not released.
  void OnSlotsLost();
  // This node was elected with votes that it had asked for at `asked`. Until that round is over
  // nobody else can win.
  void OnElected(Instant asked);
  const std::shared_ptr<ServeLease>& lease() const { return lease_; }
  const std::shared_ptr<ServeLease>& grant_lease() const { return grant_lease_; }  // Of a member.

  // --- Cluster state -------------------------------------------------------------------------
  // True if state or reason changed. Spec: "Cluster state", with Redis's delays before a primary
  // goes back to ok.
  bool Evaluate(const ClusterView& view, Instant now);
  ClusterState state() const { return state_; }
  DownReason reason() const { return reason_; }

  // --- The host ------------------------------------------------------------------------------
  void OnHostAlive(Instant now) { host_alive_ = now; }
  // While `silent`, the host counts as stalled whatever it reports.
  void FallSilent(bool silent) { silent_ = silent; }
  bool HostStalled(Instant now) const;

 private:

  const Options* options_;
  Instant started_;
  bool restarted_;
  std::shared_ptr<ServeLease> lease_ = std::make_shared<ServeLease>();
  std::shared_ptr<ServeLease> grant_lease_ =
      options_->group ? std::make_shared<ServeLease>() : nullptr;
  ClusterState state_ = ClusterState::kFail;
  DownReason reason_ = DownReason::kStarting;
  std::optional<Instant> minority_since_;  // Last moment in a minority.
  std::optional<Instant> host_alive_;
  bool silent_ = false;
  bool hosts_replicas_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_SERVING_H_
