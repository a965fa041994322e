// Membership: who is in the cluster, how to reach each node, and which nodes have failed.
//
// Each node keeps a table of all nodes that it knows, and pings its peers. Each ping also gossips
// about a few third nodes. A peer that does not answer is suspected (PFAIL), and is marked as
// failed (FAIL) when a majority of the voters suspects it. This is the same in every cluster. What
// follows from a failure is decided elsewhere, behind the interfaces Protocol and Job.
//
// The work is divided among parts, such as Connections, Handshake, Inbox, Heartbeats and Outbox. A
// part does no I/O. It changes the node table, and adds messages, saves and events to the batch in
// ready.h. This header has the base class of all parts, with what each of them needs: the options,
// the time, the table and the telemetry.

#ifndef CLUSTERKIT_MEMBERSHIP_PART_H_
#define CLUSTERKIT_MEMBERSHIP_PART_H_

#include <memory>
#include <utility>

#include "membership/parts.h"
#include "membership/serving.h"
#include "membership/telemetry.h"
#include "membership/topology.h"

namespace clusterkit {

class Part {
 public:
  Part(const Part&) = delete;
  Part& operator=(const Part&) = delete;

 protected:
  explicit Part(const Parts& parts)
      : options_(parts.process.options),
        now_(parts.process.now),
        topology_(parts.topology),
        table_(topology_.table()),
        epoch_(topology_.epoch()),
        telemetry_(parts.telemetry),
        serving_(parts.serving),
        job_(parts.job) {}
  ~Part() = default;

  const KnownNode& self() const { return table_.self(); }
  bool IsPrimary() const { return self().role == Role::kPrimary; }
  bool HostIsStalled() const { return serving_.HostStalled(now_); }
  // The reference is valid until the view is rebuilt. SharedView() keeps a view for longer.
  const ClusterView& View() { return *topology_.View(); }
  std::shared_ptr<const ClusterView> SharedView() { return topology_.View(); }
  void Emit(Event event) { telemetry_.Emit(std::move(event)); }
  // Returns whether a peer's `epoch` is above this node's current epoch. Such a message is ignored,
  // and the peer repeats it.
  bool IsAhead(const Link& link, Epoch epoch) {
    if (epoch <= epoch_.value()) return false;
    telemetry_.Ignore(link, FrameRefusal::kImplausibleEpoch);
    return true;
  }

  const Options& options_;
  const Instant& now_;
  Topology& topology_;
  NodeTable& table_;
  CurrentEpoch& epoch_;
  Telemetry& telemetry_;
  Serving& serving_;
  const std::unique_ptr<Job>& job_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_PART_H_
