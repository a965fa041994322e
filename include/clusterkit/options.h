// Every knob of a node, with unit, range and formula.

#ifndef CLUSTERKIT_OPTIONS_H_
#define CLUSTERKIT_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// What people and clients call a node, and what an operator attaches to it.
//
// It reaches every node, which shows it in its view. The protocol acts only on the zone.

struct NodeDetails {
  static constexpr size_t kMaxHostnameBytes = 255;
  static constexpr size_t kMaxNameBytes = 128;
  static constexpr size_t kMaxPairs = 32;
  static constexpr size_t kMaxKeyBytes = 64;
  static constexpr size_t kMaxValueBytes = 512;
  static constexpr size_t kMaxMetadataBytes = 4096;  // Of all keys and values.
  // A key of `metadata`. Nodes with the same value may fail together, as those of a rack or an
  // availability zone do. A cluster with a record spreads its voters over the zones.
  static constexpr char kZone[] = "zone";

  // What clients may be redirected to instead of the address. Letters, digits, '-' and '.'.
  std::string hostname;
  // For people. Letters, digits, and - _ . / (Redis can read them in a state file).
  std::string name;
  // Keys: one byte or more, letters, digits, and - _ . / :
  // Those that begin with "clusterkit:" are reserved, and no view shows them.
  // Values: UTF-8 without ASCII control characters.
  std::map<std::string, std::string> metadata;

  bool Empty() const { return hostname.empty() && name.empty() && metadata.empty(); }
  // Names the content; zero if and only if it is empty.
  uint64_t Digest() const;
  // InvalidArgument naming what is wrong.
  absl::Status Validate() const;
  friend bool operator==(const NodeDetails&, const NodeDetails&) = default;
};

// How a new cluster begins. A node that finds no cluster at its seeds cannot tell a first start
// from a broken network or lost disks. So a new node only joins. A cluster begins when an operator
// or an arbiter says so, or if the program has chosen BootstrapMode::kAutomatic.

// In both modes a bootstrap needs the expected number of nodes, and a new node at each address to
// which the seeds lead. Only the first 64 addresses of a name count, and of them only those of the
// node's own IP family.
enum class BootstrapMode : uint8_t {
  kManual,  // By `clusterkit-ctl ADDRESS bootstrap`, Node::Bootstrap or Group::Bootstrap.
  // Also as soon as those conditions hold. A cluster whose nodes have all lost their files then
  // begins again, empty, and nobody is asked.
  kAutomatic,
};

// The argument of Node::Bootstrap and Group::Bootstrap.
struct BootstrapOrder {
  // How many nodes must take part, up to 1,024. 0 means the number that the node was told to
  // expect, less one for each seed or address that `without` excludes.
  int expect = 0;
  // Seeds, or addresses to which seeds lead, that need not answer. At most 64, with ports of the
  // same kind as those of the seeds. If a member runs at one of them, there will be two clusters.
  std::vector<Endpoint> without = {};
};

struct Options {
  // --- Identity and addresses -------------------------------------------------------------

  // Nodes of different names refuse each other. At most 64 bytes; may be empty.
  std::string cluster_name;

  // Where peers reach this node, and where clients reach it. A port is required. With an empty bus
  // host, peers know this node under the address at which it answers them, and look for it where
  // its links come from when it has moved. An empty client host is that of the bus. A set host is
  // announced as is: at most 255 printable ASCII characters, without those that part fields of the
  // state file (space , @ =). A Node listens at a wildcard such as 0.0.0.0, and otherwise takes it
  // for an empty host. Both can change at run time, but the node goes on listening where it did.
  Endpoint bus, client;
  // Where the node listens for its peers, if that is not `bus`: behind NAT a node cannot listen at
  // the address that peers dial. An empty host means all addresses of the machine. Read once, by
  // Node::Start.
  std::optional<Endpoint> bus_listen = std::nullopt;
  // Whoever reaches the bus port of a node controls the cluster, unless the transport proves who
  // peers are (Transport::ProvesPeers; clusterkit/tls/tls.h has certificates). Without such a
  // transport a node takes links from its own machine's loopback addresses only. True: from
  // everywhere; for networks that no stranger reaches. Can change at run time.
  bool open_bus = false;

  // Names and tags, for people and clients. Can change at run time.
  NodeDetails details;

  // --- Failure detection ------------------------------------------------------------------

  // A peer that says nothing for this long is suspected (PFAIL), if a ping to it has been
  // unanswered for a quarter of this time. Other times follow from this one, x: the interval
  // between pings is x/2, failure reports are valid for 2x, an election lasts x/4 (250 ms to 2 s),
  // candidates stand x/30 apart (20 ms to 500 ms), and a lease lasts 0.8x. Make it much longer than
  // a round trip, and than the longest time in which the process may not run. At least 1 ms.
  absl::Duration node_timeout = absl::Seconds(15);
  // Each peer gets a ping at least this often; unset means node_timeout/2. At least 1 ms, and at
  // most node_timeout/2, because a lease is renewed only by answers to pings.
  std::optional<absl::Duration> ping_interval;

  // A link that the peer broke, followed by refused reconnects to the same address, is taken as
  // the death of its process: PFAIL at once instead of after node_timeout. Its lease ends early
  // only if its system has closed the link in good order: see Transport::UseResets. A link whose
  // two ends see different socket addresses, as through a proxy, proves nothing. Switch off behind
  // a transparent proxy, which keeps both addresses and both ports.
  bool crash_evidence = true;
  // Extra wait between the evidence and PFAIL, for hosts whose supervisor restarts them quickly.
  absl::Duration crash_evidence_grace = absl::ZeroDuration();

  // The host tells the node that it is alive (Node::ReportHostAlive). When these reports stop for
  // this long, the host hangs. The node then stops answering pings, so that a replica takes over.
  // Zero switches that off; unset means 3 x node_timeout.
  std::optional<absl::Duration> host_stall_timeout;

  // --- Failover ---------------------------------------------------------------------------

  // A replica does not stand for election with data older than ReplicaValidity(), which follows
  // from these two. Factor 0: data is never too old. See ReplicationStatus for what its age is.
  int replica_validity_factor = 10;
  absl::Duration replica_validity_base = absl::Seconds(10);
  // This node never stands for election by itself.
  bool no_failover = false;
  // How long a failover by command may take. Its primary pauses writes for at most twice as long.
  // At least 1 ms.
  absl::Duration manual_failover_timeout = absl::Seconds(5);
  // Of replicas with equal progress the one with the smaller number stands first; equal numbers
  // leave it to the smaller id. Node::StepDown has an exception. 0 to 1,000,000.
  int replica_priority = kUsualReplicaPriority;
  // A primary that lost its last slot to a node of another shard follows that node. And a replica
  // moves to a primary that has had no working replica for five seconds, from one that has more
  // than migration_barrier of them. Spec: "Replica migration".
  bool allow_replica_migration = true;
  // 0 or more; the last replica of a primary never moves.
  int migration_barrier = 1;
  // A slot owner that comes back without its data, while a replica of its shard has it, neither
  // serves nor feeds replicas, and asks the freshest replica to stand. Off: Redis's behaviour,
  // the shard is served empty. Safe writes are guarded all the same.
  bool guard_missing_data = true;

  // Nodes of the cluster are redis-servers or valkey-servers: see clusterkit/redis/bus_dialect.h.
  // Elections then keep to the rules of those. A voter votes once in each epoch, whatever the
  // shard, and is bound by its vote for 2 x node_timeout. A candidate that got votes, but too few,
  // rests for as long. Set it alike on all nodes that use this library; it cannot change at run
  // time.
  // Such a cluster cannot have safe_writes, guard_missing_data, a cluster_name, or another `voting`
  // than kWithSlots. Its nodes cannot hand over by themselves, leave, or use MoveSlots.
  bool redis_peers = false;

  // --- Safe writes: docs/safe_writes.md ------------------------------------------------------

  // The host can have writes that no failover loses. Set it alike on all nodes. It may change at
  // run time, on one node after the other: a shard has safe writes when all voters and all its
  // nodes have this option.
  bool safe_writes = false;
  // A safe write is on at least so many copies before it is acknowledged. 1 to 16. With 1, a shard
  // goes on with safe writes when its last replica has died; if the primary then dies for good, the
  // shard waits for an operator.
  int min_copies = 2;
  // A copy that keeps a safe write waiting for longer is left behind, until it has caught up. At
  // least 1 ms. Unset: RoundLength(), or in a Service the limits of docs/internals/rules.md.
  std::optional<absl::Duration> copy_timeout = std::nullopt;

  // With a record only kWitness matters, because the cluster chooses its voters. Without one:
  // whether this node votes while it owns no slots. With one primary and one replica that vote
  // always, and one witness, a cluster survives the loss of any of them. Set it alike on all nodes
  // that own slots or replicate, and change it at run time on one node at a time.
  Voting voting = Voting::kWithSlots;

  // --- Serving ----------------------------------------------------------------------------

  // Any slot without a live owner puts the whole cluster in state kFail.
  bool require_full_coverage = true;
  // In state kFail, reads of own slots are still served.
  bool allow_reads_when_down = false;

  // --- Limits: what a peer can make us hold -------------------------------------------------

  // Known nodes, this one included. Beyond it MEET and gossip additions are refused. 3 to 65535.
  size_t max_nodes = 16384;
  // A larger frame, in either direction, closes the link. 64 KiB to 4 GiB - 1.
  size_t max_frame_bytes = size_t{1} << 20;
  // Bytes queued on one link; more closes it. At least max_frame_bytes.
  size_t max_link_queue_bytes = size_t{16} << 20;
  // The first frame on an accepted link, a hello: nobody knows yet who sends it. 1 KiB to
  // max_frame_bytes.
  size_t max_first_frame_bytes = size_t{4} << 10;
  // Accepted links that have not yet said hello. The oldest makes room for one more.
  size_t max_anonymous_links = 256;
  // Gossip entries in one heartbeat, whatever the size of the cluster. 1 to 4096.
  size_t max_gossip_entries = 1024;
  // For how long Forget keeps a node from coming back, here and at the peers that hear of it. Peers
  // hear of whole seconds. Does not outlast the process.
  absl::Duration forget_ban = absl::Seconds(60);

  // Tests and simulations set it; otherwise Node::Start draws one from the operating system.
  std::optional<uint64_t> seed;

  // --- The record: docs/safe_writes.md ---------------------------------------------------------

  // The cluster chooses the greatest odd number of voters up to this. 1 to 15. The record holds the
  // value in force, which changes when all members that are online have another, equal value.
  int max_voters = 5;
  // A member that is gone for so long is retired, unless it votes or holds an in-sync copy. It
  // joins again by itself if it returns. Unset means 20 x node_timeout. At least 1 ms.
  std::optional<absl::Duration> retire_after = std::nullopt;
  // For a cluster that may begin with fewer nodes than `min_copies`. A safe write then needs only
  // as many copies as the bootstrap had nodes, or as the largest in-sync set has ever had, up to
  // `min_copies`. So the number rises as nodes join, and no failure lowers it.
  bool min_copies_rises = false;
  // The cluster keeps a record also without `safe_writes`, for ownership and failover alone. Set it
  // alike on all nodes. It cannot be combined with `redis_peers`.
  bool use_record = false;
  // In a cluster with a record, a node that falls silent fails after about 0.7 s, or later where
  // the network or the machines have lately been uneven. This node then sends five small messages a
  // second to each of two peers, and a voter also to the other voters. It is the setting of the
  // silent node that counts. Unset: on, unless `node_timeout` or `crash_evidence_grace` is above
  // its default; but off while the node is a primary without `confirms_reads`, whose successor
  // would have to wait anyway. Can change at run time.
  std::optional<bool> quick_detection = std::nullopt;
  // The host's promise: after ClusterView::reads_until() it answers a safe read only when all of
  // ShardCopies::must_have have confirmed its term anew. In a cluster with a record, its successor
  // then takes safe requests without waiting for the end of this node's lease. A Service sets this
  // by itself: see ServiceOptions::reads. Can change at run time.
  bool confirms_reads = false;
  // In a cluster with a record and more members than this, a node that is no voter has links only
  // to the voters and to the nodes of its shards. All nodes link to all again at three quarters of
  // this number. The controller's value counts. Can change at run time.
  size_t max_mesh_nodes = 16;

  // --- Grants: docs/groups.md ------------------------------------------------------------------

  // The node is a member of a group: it owns slots and holds no data. Set it by ForGroup(). Members
  // of a group and other nodes refuse each other. It cannot change at run time.
  bool group = false;
  // This number, plus the microseconds since the node's start, is the node's clock for tokens. The
  // tokens of a new cluster, and those of each new controller of a group, begin above the median of
  // the nodes' clocks. At most 2^61. Unset: Node::Start takes the microseconds since 1970, so that
  // tokens grow even if state files are lost or restored. Read once, at the start.
  std::optional<uint64_t> token_floor = std::nullopt;

  // The defaults above: one data centre.
  static Options Lan();
  // Lan() with node_timeout 30 s: links with a long or uneven round trip.
  static Options Wan();
  // Lan() with node_timeout 1 s: demos and tests on one machine.
  static Options Loopback();
  // Lan() for Node::JoinGroup, with node_timeout 2.5 s, and so a lease of 2 s.
  static Options ForGroup();

  // InvalidArgument naming field, value and allowed range.
  absl::Status Validate() const;

  // Derived lengths, in one place so that all parts agree.
  absl::Duration PingInterval() const;    // ping_interval or its default
  absl::Duration ReportValidity() const;  // 2 x node_timeout
  // How old the data of a replica may be that stands for election:
  // replica_validity_base + (replica_validity_factor + 1) x node_timeout; infinite with factor 0.
  absl::Duration ReplicaValidity() const;
  absl::Duration RoundLength() const;  // clamp(node_timeout / 4, 250 ms, 2 s); redis_peers: 2 s
  absl::Duration RankUnit() const;     // clamp(node_timeout / 30, 20 ms, 500 ms)
  // Replicas of one primary stand for election this far apart, and not before StandAfter().
  absl::Duration StandApart() const;  // RankUnit(); with redis_peers 1 s
  absl::Duration StandAfter() const;  // 0; with redis_peers 500 ms
  // For how long a vote binds the voter, if the candidate counts votes for `round`. `consents`: the
  // primary, or an operator, asked for the election.
  absl::Duration VoteLength(absl::Duration round, bool consents) const;
  // How long a candidate rests at least that got votes, but too few.
  absl::Duration ElectionRest() const;  // 0; with redis_peers 2 x node_timeout
  // A voter votes once in each epoch, and not once for each shard: with redis_peers.
  bool OneVoteForAllShards() const { return redis_peers; }
  // Peers can be asked to take over, to expect slots, and to forget this node: not with
  // redis_peers.
  bool PeersTakeRequests() const { return !redis_peers; }
  // Gossip tells how long ago others have answered: not with redis_peers.
  bool GossipHasAges() const { return !redis_peers; }
  absl::Duration ServeLease() const;        // 0.8 x node_timeout
  absl::Duration RejoinDelay() const;       // clamp(node_timeout, 500 ms, 5 s)
  absl::Duration HandshakeTimeout() const;  // max(node_timeout, 1 s)
  absl::Duration CopyTimeout() const;       // copy_timeout or its default
  absl::Duration HostStallTimeout() const;  // host_stall_timeout or its default
  absl::Duration RetireAfter() const;       // retire_after or its default
  bool QuickDetection() const;              // quick_detection or its default
  absl::Duration StallTimeout() const;      // node_timeout / 3; with quick detection 500 ms at most
};

// No round is longer than this, whatever a candidate's node_timeout.
inline constexpr absl::Duration kLongestRound = absl::Seconds(2);

// How long to wait until a length of time has surely passed for another node, whose clock may run
// slower by an eighth.
inline absl::Duration SurelyOver(absl::Duration length) { return length + length / 8; }

}  // namespace clusterkit

#endif  // CLUSTERKIT_OPTIONS_H_
