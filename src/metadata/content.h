// What the metadata says of members and shards.

#ifndef CLUSTERKIT_METADATA_CONTENT_H_
#define CLUSTERKIT_METADATA_CONTENT_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "absl/time/time.h"
#include "base/shared_list.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "metadata/group_content.h"
#include "metadata/version.h"
#include "slots/slot_runs.h"

namespace clusterkit::metadata {

// A version of this size fits into a frame of the usual limit, with host names of up to 128 bytes.
inline constexpr size_t kMaxMembers = 2048;
inline constexpr size_t kMaxHosted = 2048;   // Replicas, in all processes together.
inline constexpr size_t kMaxDeparted = 256;  // The oldest entries go first.
inline constexpr size_t kMaxExports = 64;    // Targets of one shard.
// The storage id of each node that has taken part in the switch to the metadata.
inline constexpr uint64_t kInitialStorageId = 1;
// Puts new epochs above those that nodes out of reach may have given out unseen.
inline constexpr uint64_t kEpochGap = uint64_t{1} << 20;

struct Member {
  MemberId id;  // Storage id zero: the node was away at the switch.
  ShardId shard;
  Endpoint bus, client;  // For nodes that have not heard the member itself.
  bool witness = false;
  uint64_t last_command = 0;  // The id of the last command that was carried out or refused.
  std::string refusal = {};   // Of that command.
  std::optional<ConfigAnswer> config_answer = {};  // In a group.
  friend bool operator==(const Member&, const Member&) = default;
};
inline const NodeId& ListKey(const Member& member) { return member.id.node; }

// Names one copy of one shard. Within a shard, such as in its in-sync set, the node alone does.
struct ReplicaId {
  NodeId node;
  ShardId shard;

  const ShardId& leading() const { return shard; }  // See SharedList.
  friend bool operator==(const ReplicaId&, const ReplicaId&) = default;
  friend std::strong_ordering operator<=>(const ReplicaId& a, const ReplicaId& b) {
    return std::tie(a.shard, a.node) <=> std::tie(b.shard, b.node);
  }
};

// A replica that the node of a service hosts. See hosting.h.
struct Replica {
  ReplicaId id;
  uint64_t storage_id = 0;  // That of its node.
  bool leaving = false;     // It is to go.
  bool filling = false;     // No in-sync set has named it yet.
  friend bool operator==(const Replica&, const Replica&) = default;
};
inline const ReplicaId& ListKey(const Replica& replica) { return replica.id; }

// Slots that another shard may take without a taint, because their data goes ahead.
struct Export {
  ShardId to;
  SlotSet slots;
  friend bool operator==(const Export&, const Export&) = default;
};

// A shard. Fields that end in `_at` are numbers of versions.
struct ShardDescriptor {
  ShardId id;
  NodeId primary;  // The node of the copy that leads.
  Epoch term = {}, config_epoch = {};
  SlotRuns slots = {};
  CopySet in_sync = {};
  // The election of `term` holds for this process and this copy only. Zero: for none.
  uint64_t elected_process = 0, elected_copy = 0;
  bool unclean = false;              // That election may have lost safe writes.
  uint64_t fenced_at = 0;            // The last change of the primary, or loss of slots by force.
  uint64_t seized_at = 0;            // The last gain of slots that another node may still serve.
  std::vector<Export> exports = {};  // Ascending by target.
  uint64_t exports_at = 0, called_off_at = 0;
  uint64_t most_copies = 0;  // As in Content. Zero: no primary was ever elected.
  // Of a shard with hosted replicas. Zero ids mean none.
  NodeId successor = {};  // The node to which the primary is to hand over.
  NodeId outgoing = {};   // The node whose replica the latest new one replaces.
  ShardId parent = {};    // The shard that this one was split from.
  // The last change of the slots' primary that no in-sync set stood behind. Earlier primaries do
  // not wait for the new one's confirmations, so only the end of their leases stops them.
  uint64_t unvouched_at = 0;
  std::optional<Revocation> revocation = {};  // In a group.
  // The InitialData::id with which the shard was founded, whatever its nodes are started with
  // later. Zero: with none. Empty: a release before 0.4 has founded the shard.
  std::optional<uint64_t> backup = {};
  // In a group: names a time in which one process has had this shard, has lost no slot by force,
  // and has got each further slot by an entry of `arrivals`. Zero: nothing is known. A controller
  // of release 0.4 drops both fields when it changes the shard.
  uint64_t tenure = 0;
  std::vector<Succession> arrivals = {};  // Each stays until the member has confirmed its epoch.
  // The shard's copies are among Content::hosted. Otherwise they are the members with this shard.
  bool hosted = false;

  ReplicaId primary_id() const { return {primary, id}; }

  // What an empty log of this shard has to load. Data that a recovery has given up does not return
  // from a backup, which may be years old.
  std::optional<uint64_t> BackupToLoad() const {
    return in_sync.tainted && in_sync.term != Epoch() ? 0 : backup;
  }
  friend bool operator==(const ShardDescriptor&, const ShardDescriptor&) = default;
};
inline const ShardId& ListKey(const ShardDescriptor& shard) { return shard.id; }

struct Departed {
  NodeId id;
  bool retired = false;  // Otherwise the node was forgotten, and needs an invitation to return.
  friend bool operator==(const Departed&, const Departed&) = default;
};

// A node that is on probation ("set aside"), or lately was. See controller/probations.h.
struct SlowNode {
  NodeId node;
  uint64_t times = 0;  // How often it has lately been on probation.
  // For so long the node has held a write up. Zero: it is only far away. Empty: it is back.
  std::optional<absl::Duration> wait;
};

// Orders the attempts to switch a cluster to metadata.
struct Ballot {
  uint64_t round = 0, cluster = 0;
  friend auto operator<=>(const Ballot&, const Ballot&) = default;
};

struct Generation {
  uint64_t count = 0;
  uint64_t parent = 0;  // The cluster id before.
  Stamp base;           // The parent's version that this generation began from.
  uint64_t first = 0;   // The cluster id of the first generation. See LastingId().
};

struct Content {
  enum class Phase : uint8_t {
    kSealing,      // The nodes are agreeing to a bootstrap, or to the switch from gossip.
    kAbandoned,    // The attempt has failed.
    kProvisional,  // A new generation waits until the leases of its parent are over.
    kInForce,
  } phase = Phase::kInForce;
  uint64_t round = 0;  // Of the ballot.
  Generation generation;
  Epoch epoch;  // The greatest that was given out.
  uint64_t max_voters = 5;
  SharedList<Member> members;
  SharedList<ShardDescriptor> shards;
  std::vector<Departed> departed;
  SlotSet orphaned;         // Have lost their owner, and with it their data.
  uint64_t voters_at = 0;   // The last change of voters.
  uint64_t removed_at = 0;  // The last removal of a member id that may hold a lease.
  // The founders that hold data, or the size of the largest in-sync set since, if that is more.
  uint64_t most_copies = 0;
  SharedList<Replica> hosted;
  uint64_t copies = 0;  // That each hosted shard is to have.

  // Names this content, so that a later one can travel as its difference from it. Zero: no name.
  uint64_t mark = 0;
  bool sparse = false;  // The members are too many for a mesh: see Options::max_mesh_nodes.
  bool paused = false;  // See Service::PauseCluster.

  // The token of a grant is this number plus the config epoch of the shard at that time.
  uint64_t token_base = 0;
  // Each member has a shard of its own, and holds no data: see Options::group.
  bool group = false;
  std::vector<Fence> fences;                  // Ascending by version.
  std::shared_ptr<const GroupConfig> config;  // Null: none was ever set.
  std::vector<SlowNode> slow;                 // Ascending.
  // The voters promise hosted primaries only short exclusive leases: see metadata/lease_promises.h.
  // Each controller sets it. Metadata that a release before 0.4 has stored lacks it.
  bool short_promises = false;
  // The founders' clock for tokens. Zero: the cluster has switched from gossip, or a release
  // before 0.4 has founded it.
  uint64_t founded_at = 0;
  uint64_t renewed_above = 0;  // In a group: each grant that still lasts has a greater token.
  Merge merge;
  std::vector<Succession> vacancies;  // In a group: of slots that are free or fenced.

  uint64_t GreatestToken() const { return token_base + epoch.value; }
  bool decides() const { return phase >= Phase::kProvisional; }
  // Whether the shard has a copy at the node: a hosted replica, or the member itself.
  bool Has(const ReplicaId& id) const;
  std::span<const Replica> ReplicasOf(const ShardId& shard) const {
    return hosted.RunFrom(ReplicaId{{}, shard});
  }
  // SlowNode::wait, if the node is on probation.
  std::optional<absl::Duration> SlownessOf(const NodeId& node) const;
  bool IsFar(const NodeId& node) const { return SlownessOf(node) == absl::ZeroDuration(); }
  bool IsOnProbation(const NodeId& node) const { return SlownessOf(node).has_value(); }
  std::vector<ShardId> HostedBy(const NodeId& node) const;
  // In a group: the members before and after this one, which watch it as replicas would.
  std::vector<NodeId> RingAround(const NodeId& member) const;
  const Member* Find(const NodeId& id) const;
  Member* Find(const NodeId& id);
  const ShardDescriptor* Find(const ShardId& shard) const;
  ShardDescriptor* Find(const ShardId& shard);
  const ShardDescriptor* ShardOf(const NodeId& member) const;  // Null: no member.
  const Departed* FindDeparted(const NodeId& id) const;
  SlotSet Owned() const;
  // The shard has slots, or slots are on their way to it.
  bool HasData(const ShardDescriptor& shard) const;
  // A member has served slots itself, so the cluster has one shard in each process.
  bool HasOneShardEach() const;
  // The parent of the shard still exports slots to it.
  bool IsSplitting(const ShardDescriptor& shard) const;
};

// See RecordStatus::lasting_id. A recovery by release 0.4 has stored only the parent.
inline uint64_t LastingId(const Version& version) {
  const Generation& generation = version.content->generation;
  if (generation.first != 0) return generation.first;
  return generation.parent != 0 ? generation.parent : version.cluster;
}

class ShardIndex;

// The set of a shard of which nobody can prove which copies are in sync. It admits no copy.
CopySet UnprovenSet(Epoch term);

// Whether a version from a peer or a disk keeps all rules that the fields above state.
bool IsSound(const Version& version);
// The same for a version that was made from a sound content, in the time of their difference. If
// `index` is null or of another content, a removal or a slot's first owner costs a whole check.
bool IsSound(const Version& version, const Content& made_from, const ShardIndex* index = nullptr);
bool IsSound(const CopySet& set);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_CONTENT_H_
