// Candidacy decides when this node asks the controller for an election.

#ifndef CLUSTERKIT_BARE_NODE_CANDIDACY_H_
#define CLUSTERKIT_BARE_NODE_CANDIDACY_H_

#include <optional>

#include "bare_node/handover.h"
#include "bare_node/own_shard.h"
#include "clusterkit/node_status.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class Candidacy : private Part {
 public:
  Candidacy(const BareParts& parts, MetadataStore& metadata);

  // --- At a replica ----------------------------------------------------------------------------
  void Failover(FailoverMode mode, const NodeId& primary);
  void OnHandover(Handover::Next next);
  void OnPrimaryHeader(const Header& header);
  void OnStandRequest(const Header& header);
  // An operator has had this node take over, and the node is not elected yet.
  bool takes_over() const { return takeover_; }

  // --- At a primary ----------------------------------------------------------------------------
  // A replica for which this node has paused may be asking to be elected.
  void OnSuccessorRequest(const Header& header, const ElectRequest& request);
  // This primary goes on without all of its data.
  void BeginHistory();
  bool begins_history() const { return history_after_.has_value(); }
  // An election that this node has asked for may still replace it, or void its history.
  bool WithholdsLease() const { return gave_way_ || history_after_; }

  void OnNewRole();
  void OnWon() { standing_.reset(); }
  // `own_place`: this primary needs an election before it may make in-sync sets.
  std::optional<ElectRequest> Advance(bool own_place);
  bool AtRest() const { return !standing_ && !command_ && !WithholdsLease(); }

 private:
  std::optional<ElectRequest> AsPrimary(const ShardDescriptor& shard, bool own_place);
  std::optional<ElectRequest> AsReplica(const ShardDescriptor& shard);
  bool MayStand(const ShardDescriptor& shard, ElectRequest::Cause cause, bool anyway);
  int Rank(const ShardDescriptor& shard);
  ElectRequest Own(ElectRequest::Cause cause, Epoch rests_on, bool anyway) const;
  void Announce(const std::optional<ElectRequest>& request);

  Process& process_;
  OwnShard& shard_;
  EffectRunner& effects_;
  MetadataStore& metadata_;
  std::optional<Handover::Candidacy> command_;
  bool takeover_ = false;
  Instant asked_until_ = Instant::InfinitePast();  // By a primary without its data.
  std::optional<Instant> wanted_since_;            // The primary is to be replaced.
  Ineligible told_ineligible_ = Ineligible::kNone;
  std::optional<Epoch> told_out_of_sync_;
  std::optional<Epoch> standing_;  // In the term after this one.
  std::optional<ElectRequest> gave_way_;
  std::optional<Epoch> history_after_;  // The config epoch that is to be raised.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_BARE_NODE_CANDIDACY_H_
