// RaftDriver connects Raft to the disk and the links of this node.

#ifndef CLUSTERKIT_METADATA_RAFT_DRIVER_H_
#define CLUSTERKIT_METADATA_RAFT_DRIVER_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "membership/part.h"
#include "metadata/raft.h"

namespace clusterkit::metadata {

class RaftDriver : private Part {
 public:
  // Unless `state` was `loaded`, the node neither speaks nor decides before the state is durable.
  RaftDriver(const Parts& parts, Raft::State state, bool loaded);

  Raft& raft() { return raft_; }
  const Raft& raft() const { return raft_; }
  const Raft::State& state() const { return raft_.state(); }
  bool durable() const { return !first_save_; }

  // REQUIRES: the message is of this cluster.
  void OnMessage(const Raft::Message& message);
  // Damage or malice may show any term, and must not use up the terms of the cluster.
  bool IsPlausible(uint64_t term) const { return term <= state().term + (uint64_t{1} << 24); }
  void OnSaved();
  // Makes the next Advance() look at the time, and at changes that were made through raft().
  void Wake() { awake_ = true; }
  void Advance();

  Raft::Message MessageTo(const NodeId& peer) const;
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
  Raft raft_;
  std::optional<uint64_t> first_save_;
  std::deque<std::pair<uint64_t, Raft::State>> saving_;  // With the number of the save.
  std::vector<NodeId> online_;
  uint64_t view_version_ = 0;
  uint64_t edits_ = 0;  // NodeTable::edits() of `online_`.
  // Where `online_` may have changed since the last Raft::Advance(). Empty: anywhere.
  std::optional<std::vector<NodeId>> changed_;
  Instant sliced_at_ = Instant::InfinitePast();  // Of the wave that began at:
  Instant waved_at_ = Instant::InfinitePast();
  Stamp waved_;  // The commit of that wave.
  absl::btree_set<NodeId> due_;
  bool awake_ = true;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_RAFT_DRIVER_H_
