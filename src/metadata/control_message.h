// What nodes tell each other about the metadata, and what they save of it.

#ifndef CLUSTERKIT_METADATA_CONTROL_MESSAGE_H_
#define CLUSTERKIT_METADATA_CONTROL_MESSAGE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "metadata/bulletin.h"
#include "metadata/content.h"
#include "metadata/difference.h"
#include "metadata/host_report.h"
#include "metadata/owner_report.h"
#include "metadata/probe.h"
#include "metadata/raft.h"
#include "metadata/requests.h"

namespace clusterkit::metadata {

// A shard whose primary a node hosts, and Report::floor for that primary.
struct Lead {
  ShardId shard;
  Stamp floor;
  friend bool operator==(const Lead&, const Lead&) = default;
};

// What a node with metadata says of itself, to all peers alike.
struct Report {
  MemberId id;
  uint64_t process = 0;
  uint64_t told = 0;     // The number of the version that the node has applied.
  Stamp floor;           // No lease of the node rests on answers from before this version.
  uint64_t covered = 0;  // Nor on a list of voters from before this version.
  absl::Duration lease;  // Options::ServeLease().
  uint64_t copy = 0;     // ReplicationStatus::copy.
  uint64_t max_voters = 0;
  bool departs = false;     // The node is about to stop or to leave.
  bool recovering = false;  // The node may have forgotten promises.
  Requests requests;
  uint64_t releases = 0;  // Grows when the node, a voter, may back a primary that it has refused.
  std::shared_ptr<const HostReport> hosting;  // Null: the node hosts no replicas, and wants none.
  std::vector<Lead> leads;                    // Ascending by shard.
  Stamp applied;                              // The floor of all shards that `leads` lacks.
  bool leaves = false;                        // The node departs for good.
  // How often Options::confirms_reads has changed in this process, from off. So odd means on.
  uint64_t read_mode = 0;
  bool unheard = false;  // The controller does not answer, so the voters are to relay this report.
  std::shared_ptr<const OwnerReport> owner;  // Of a member of a group.
  // Fence::at of the fences whose members this voter backs no longer, and never will. Ascending.
  std::vector<uint64_t> expired_fences;
  std::optional<CarryOver> carry_over;  // Until the group has taken it over.
  bool has_arbiter = false;
  bool short_leases = false;  // Always sent as true, which nodes of 0.4.0 need to hear.

  bool confirms_reads() const { return read_mode % 2 == 1; }
};

// The report of another node, with the ControlMessage::serial that it came with.
struct Relayed {
  uint64_t serial = 0;
  Report report;
};
inline constexpr size_t kMostRelayed = 16;  // In one message.

struct HeldSet {
  ShardId shard;
  CopySet set;
};

// What a sealed node knows of the in-sync sets.
struct Seal {
  Epoch epoch, config_epoch;
  bool admitted = false;       // The node is a voter whose ledger can be trusted.
  std::vector<HeldSet> sets;   // From its ledger.
  uint64_t former_voters = 0;  // How many voters there were when those sets were stored.
};

// What a node says that has seeds, and no cluster. See metadata/bootstrap/first_version.h.
struct Seeking {
  enum class Stance : uint8_t {
    kJoins,      // The sender takes part in a bootstrap that others want.
    kDoubts,     // Not all of its seeds have answered as new nodes.
    kAgrees,     // All have, and the sender bootstraps automatically.
    kOrders,     // All have, and an operator has ordered the bootstrap at the sender.
    kOverrules,  // That operator has also named addresses that need not answer.
  };

  NodeId proposer;  // The node that is to found a cluster with the sender.
  Endpoint proposer_bus;
  uint64_t needs = 0;  // So many founders, at least. Zero: the sender is not ready for a bootstrap.
  uint64_t copies = 0;
  std::optional<CarryOver> carry_over = {};  // To the proposer.
  Stance stance = Stance::kJoins;
  friend bool operator==(const Seeking&, const Seeking&) = default;
};

// What the arbiter has allowed the sender's group. See metadata/bootstrap/arbitration.h.
struct Mandate {
  absl::Duration remaining;  // Zero: the mandate has ended.
  uint64_t ceiling = 0;      // Of the tokens.
  uint64_t config = 0;       // The version of the configuration that the arbiter holds.
};

// Travels in Heartbeat::record.
struct ControlMessage {
  uint64_t serial = 0;  // Orders the messages of one process.
  bool knows_receiver = false;
  std::optional<Raft::Message> raft;

  // Before the switch.
  Ballot ballot;       // The greatest that the sender has saved.
  uint64_t ready = 0;  // The digest of the configuration that the sender would switch with.
  std::optional<Seal> seal;

  // After it.
  std::optional<Report> report;
  std::optional<Stamp> backs;  // A pong backs the receiver's lease, by this durable version.
  // The furthest that the receiver was heard to have come. A receiver that is behind went back.
  uint64_t seen_storage_id = 0, seen_term = 0;
  Stamp seen_accepted;
  // For a receiver that is recovering: what the sender holds, durable or not.
  uint64_t newest_term = 0;
  VersionPtr newest;
  // As `backs`, for these shards of the receiver's Report::leads.
  std::vector<ShardId> backed;
  Stamp backed_by;
  // As `backs` and `backed`, but for safe requests only.
  std::optional<Stamp> backs_safe;
  std::vector<ShardId> backed_safe;
  uint64_t read_mode = 0;  // That of the receiver, by which this node has backed it.

  // Content::mark of the sender's committed version, and of its accepted one if that is another.
  uint64_t holds_committed = 0, holds_accepted = 0;
  // In the place of Raft::Message::commit and proposal, and of `newest`.
  DifferencePtr commit, proposal, newest_changes;
  bool withholds = false;    // The receiver may lack a version, and gets it whole if it asks.
  bool wants_whole = false;  // The sender asks for that.
  // In a sparse cluster.
  bool searches = false;                     // The sender reaches no majority of the voters.
  std::optional<Subscription> subscription;  // The receiver is to inform the sender.
  std::shared_ptr<const Bulletin> bulletin;

  std::vector<Relayed> relayed;  // From a voter to the controller.
  // Always set. A peer that lacks it runs a release before 0.4, and is refused.
  bool knows_swaps = false;

  std::optional<uint64_t> clock;  // For tokens, of a founder or of a node of a group.
  std::optional<Seeking> seeking;
  std::optional<Mandate> mandate;  // In a pong.
};

// A voter has backed a primary, and backs no rival for one lease length.
struct Promise {
  MemberId to;
  ShardId shard;
  uint64_t told = 0;    // Report::told of the primary.
  Stamp stamp;          // ControlMessage::backs of the answer.
  bool hosted = false;  // The primary is a replica that the member hosts.
};

// Is kept in PersistentState::record.
struct Saved {
  Ballot ballot;
  std::optional<Raft::State> raft;
  uint64_t store = 0;              // StateStore::Identity().
  uint64_t former_storage_id = 0;  // While the node is recovering.
  bool admitted = false;           // A version has named the node with its present storage id.
  bool invited = false;            // The node may ask to be admitted.
  bool anew = false;               // See JoinRequest, as the next.
  SlotSet slots;
  bool twin = false;     // A peer has refused this copy of the state, because the original runs.
  absl::Duration lease;  // The longest that the node may have promised.
  std::vector<Promise> promises;  // Those that the accepted version does not imply.
  bool newcomer = false;          // The node has come by seeds, and was never a member.
  std::optional<CarryOver> carry_over;
};

std::string Encode(const ControlMessage& message);
std::string Encode(Saved saved);
std::string Encode(const Probe& probe);
bool IsProbe(std::string_view bytes);
// Empty: the bytes are malformed, or of a later format, or a version in them is not sound.
std::optional<ControlMessage> DecodeControlMessage(std::string_view bytes);
// For a peer whose message lacks ControlMessage::knows_swaps.
inline constexpr char kPeerTooOld[] =
    "a node with metadata needs peers of release 0.4.0 or later: upgrade the cluster to 0.4.0 "
    "first, or stop all its nodes and start them with this release";
std::optional<Saved> DecodeSaved(std::string_view bytes);
std::optional<Probe> DecodeProbe(std::string_view bytes);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_CONTROL_MESSAGE_H_
