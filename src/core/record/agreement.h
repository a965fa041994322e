// Agreement connects Consensus to the disk and the links of this node.

#ifndef CLUSTERKIT_CORE_RECORD_AGREEMENT_H_
#define CLUSTERKIT_CORE_RECORD_AGREEMENT_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "core/part.h"
#include "engine/record/consensus.h"

namespace clusterkit::record {

class Agreement : private Part {
 public:
  // Unless `state` was `loaded`, the node neither speaks nor decides before the state is durable.
  Agreement(const Platform& platform, Consensus::State state, bool loaded);

  Consensus& consensus() { return consensus_; }
  const Consensus& consensus() const { return consensus_; }
  const Consensus::State& state() const { return consensus_.state(); }
  bool durable() const { return !first_save_; }

  // REQUIRES: the note is of this cluster.
  void OnNote(const Consensus::Note& note);
  // Damage or malice may show any term, and must not use up the terms of the cluster.
  bool IsPlausible(uint64_t term) const { return term <= state().term + (uint64_t{1} << 24); }
  void OnSaved();
  // Makes the next Advance() look at the time, and at changes that were made through consensus().
  void Wake() { awake_ = true; }
  void Advance();

  Consensus::Note NoteTo(const NodeId& peer) const;
  // The peer gets a heartbeat in Flush().
  void Tell(const NodeId& peer) { due_.insert(peer); }
  void TellVoters();
  void Flush();
  bool AtRest() const;
  // When the controller of a sparse cluster has a commit to tell to the nodes that do not vote.
  Instant NextWave() const;

 private:
  void FollowHealth();

  Process& process_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  Consensus consensus_;
  std::optional<uint64_t> first_save_;
  std::deque<std::pair<uint64_t, Consensus::State>> saving_;  // With the number of the save.
  std::vector<NodeId> online_;
  uint64_t view_version_ = 0;
  uint64_t edits_ = 0;  // NodeTable::edits() of `online_`.
  // Where `online_` may have changed since the last Consensus::Advance(). Empty: anywhere.
  std::optional<std::vector<NodeId>> changed_;
  Instant sliced_at_ = Instant::InfinitePast();  // Of the wave that began at:
  Instant waved_at_ = Instant::InfinitePast();
  Stamp waved_;  // The commit of that wave.
  absl::btree_set<NodeId> due_;
  bool awake_ = true;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_AGREEMENT_H_
