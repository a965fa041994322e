// MetadataStore holds this node's copy of the metadata, and the node's own standing in it.

#ifndef CLUSTERKIT_METADATA_STORE_H_
#define CLUSTERKIT_METADATA_STORE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "base/visits.h"
#include "clusterkit/record.h"
#include "membership/part.h"
#include "metadata/bootstrap/carry_over.h"
#include "metadata/control_message.h"
#include "metadata/raft_driver.h"
#include "metadata/shard_index.h"

namespace clusterkit::metadata {

// A node that may have forgotten a promise draws a new storage id, with which it is no voter until
// a commit readmits it. If no majority is left for that commit, the node resumes its former storage
// id when all members have told it what they hold. Model: RESTORE in verification/consensus.pml.
class MetadataStore : private Part {
 public:
  // `raft_driver` is null unless the node comes from the switch.
  MetadataStore(const Parts& parts, Saved saved, std::unique_ptr<RaftDriver> raft_driver,
                bool loaded);

  RaftDriver& raft_driver() { return *raft_driver_; }
  const RaftDriver& raft_driver() const { return *raft_driver_; }
  const MemberId& id() const { return raft_driver_->state().self; }
  // The newest committed version that the node acts on.
  const Version& applied() const { return *applied_; }
  const VersionPtr& shared_applied() const { return applied_; }
  const Content& content() const { return *applied_->content; }
  const ShardIndex& index() const { return index_; }  // Of that content.
  // The newest version that names this node, committed or not. A recovery begins from it.
  const Version& newest() const {
    const Version& accepted = *raft_driver_->state().accepted;
    return accepted.content->Find(table_.self_id()) != nullptr ? accepted : applied();
  }
  // The shard in which this node has its place. Null: it is no member, or has given its place up.
  const ShardDescriptor* own_shard() const;
  // The metadata names this node with its present storage id.
  bool admitted() const { return saved_.admitted; }
  bool recovering() const { return saved_.former_storage_id != 0; }
  bool newcomer() const { return saved_.newcomer; }  // See Saved, as the next.
  const std::optional<CarryOver>& carry_over() const { return saved_.carry_over; }
  // The newest version that a peer has shown to this recovering node. Null: none.
  const Version* shown() const { return recovering() ? newest_.get() : nullptr; }
  // A node that has resumed its storage id does not know whom that storage id has backed, or
  // whether another process holds its lease.
  bool MayUseLeases() const { return now_ >= leases_from_; }
  // What a peer said last. Null: nothing, since this process began.
  const Report* ReportOf(const NodeId& peer) const;
  // The ControlMessage::serial of that report. REQUIRES: there is one.
  uint64_t SerialOf(const NodeId& peer) const { return peers_.at(peer).serial; }
  // The peer's clock for tokens. Empty: it has told none.
  std::optional<uint64_t> ClockOf(const NodeId& peer) const;
  void ForEachReport(absl::FunctionRef<void(const Report&)> visit) const {
    CountVisits(peers_.size());
    for (const auto& [id, peer] : peers_) visit(peer.report);
  }
  // The peers whose reports have requests.
  const absl::btree_set<NodeId>& requesting() const { return requesting_; }
  // The members that offer to host replicas.
  const absl::btree_set<NodeId>& hosting() const { return hosting_; }
  // The peer is online, and has spoken with that storage id.
  bool Reaches(const MemberId& peer) const;
  bool ReachesMajority() const;

  // REQUIRES: the message has a report, and is of this cluster.
  void OnMessage(const NodeId& from, const ControlMessage& message);
  void OnInvited(const NodeId& by);
  void OnTwin();
  void Untrack(const NodeId& peer) {
    peers_.erase(peer);
    requesting_.erase(peer);
    hosting_.erase(peer);
    raft_driver_->raft().Untrack(peer);
  }
  // Moves on to the newest committed version. Returns whether there is one, or another storage id.
  bool Advance();
  std::optional<JoinRequest> RequestToJoin() const;

  // Fills in what the message says of consensus, and of the receiver.
  void Address(ControlMessage& message, const NodeId& peer) const;
  Saved ToSave() const;

 private:
  struct Peer {
    uint64_t serial = 0;
    Report report;
    uint64_t term = 0;  // The furthest that the peer has come in its present storage id, with:
    Stamp accepted;
    bool informed = false;  // The peer has told this recovering node what it holds.
    std::optional<TokenClock> clock;
  };

  void Recover(const std::string& why);
  void Resume();
  void BeginStorageId(Raft::State state, uint64_t storage_id);
  void JudgeStanding();

  const Parts& parts_;
  Saved saved_;  // Without the state of consensus, which `raft_driver_` has.
  std::unique_ptr<RaftDriver> raft_driver_;
  VersionPtr applied_;
  ShardIndex index_;
  bool renewed_ = true;  // The node has begun a storage id since the last Advance().
  absl::btree_map<NodeId, Peer> peers_;
  absl::btree_set<NodeId> requesting_, hosting_;
  std::optional<NodeId> inviter_;  // Its next message tells `invited_as_of_`.
  Stamp invited_as_of_;            // The version that the last inviter had.
  // While recovering: since when, and the newest that members hold.
  Instant recovering_since_ = now_;
  bool told_wait_ = false;
  Instant leases_from_ = now_;
  uint64_t newest_term_ = 0;
  VersionPtr newest_;
};

// Never zero or kInitialStorageId.
inline uint64_t DrawStorageId(Rng& rng) { return rng.Next() | 2; }

// Never zero. A generator of its own leaves the draws of the process as they are.
inline uint64_t DrawMark(Process& process) {
  return Rng(process.incarnation + ++process.messages).Next() | 1;
}

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_STORE_H_
