// The settings of a replicated service. docs/options.md is the manual.

#ifndef CLUSTERKIT_SERVICE_OPTIONS_H_
#define CLUSTERKIT_SERVICE_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"

namespace clusterkit {

// For a service. See docs/placement.md.
struct PlacementOptions {
  static constexpr int kMaxShards = 512;

  // Into how many shards a bootstrap divides the slots, from 1 to kMaxShards. Fewer are made if the
  // shards would have more than 2,048 copies in all. Later, shards are split while there are fewer
  // than two for each node.
  int shards = 12;
  // This node's share of data and primaries, beside that of others. 1 to 10,000.
  int weight = 100;
  // The copies of a node that is away for so long are made anew elsewhere. Longer than zero, and in
  // effect at least Options::node_timeout. The controller goes by its own value.
  absl::Duration replace_after = absl::Minutes(5);
  // At most four copies are filled at a time, and each snapshot that this node sends gets a quarter
  // of this. 0: no limit.
  uint64_t bytes_per_second = uint64_t{256} << 20;
  // A copy is late for a write that it confirms so much later than three times what the other
  // copies took. Writes then stop waiting for its node, and a node that is late again and again is
  // set aside: see docs/placement.md. At least 1 ms; infinite for never. Each primary goes by its
  // own value.
  absl::Duration slow_after = absl::Milliseconds(25);
  // The zones whose nodes should be the primaries. Empty: all. Other nodes lead a shard only while
  // no node of these zones can. Give all nodes the same list, and each a zone.
  std::vector<std::string> primary_zones = {};
  // In so many zones a safe write must be: 1 or 2. With 2 this node needs a zone, and its shards
  // refuse safe requests while no copy in another zone follows. Each primary goes by its own value.
  int min_zones = 1;
};

// The data with which a new cluster begins. See docs/backup.md.
struct InitialData {
  uint64_t id = 0;  // Of the backup. Zero: there is none.
  // The pieces that Service::Snapshot gave for a slot. Called on the loop's thread. After an error
  // the slot is asked for again.
  std::function<StateMachine::Pieces(SlotId)> pieces = {};
  // Not OK: there should be a backup, and it cannot be opened. A bootstrap then waits, and says so.
  absl::Status status = {};
};

// How a leader knows that no successor has acknowledged a write that a read should show.
enum class ReadMode : uint8_t {
  // kConfirmed with Options::QuickDetection(), otherwise kByLease. But fast reads rest on the
  // lease, so a process reads by lease for a minute after each, and the first takes a round trip.
  kAuto,
  // Safe reads wait for one round trip to the in-sync replicas, which many reads share, and need no
  // clock. The successor of a silent leader serves at once. A fast read at a leader that is cut
  // off or was paused may then miss the successor's writes, for up to Options::ServeLease().
  kConfirmed,
  // Reads need no round trip. The successor of a silent leader waits for about node_timeout, or
  // for about 2.5 s with Options::quick_detection set.
  kByLease,
};

// A write that no failover takes back. The views last for the call of on_committed.
struct Committed {
  SlotId slot;
  std::string_view record, answer;
  uint64_t token = 0;  // This leader's for the slot, also while TokenFor does not answer.
};

struct ServiceOptions {
  // How long a request waits for a primary, or for the other copies. In an overloaded shard, a
  // request may wait three times as long for its turn, and then this long again for the copies. A
  // request of a Client waits for a primary until its own timeout instead.
  absl::Duration patience = absl::Seconds(5);
  // Requests that may wait at a time. More are refused.
  size_t max_waiting = 10000;
  // And their bytes, then those of their answers.
  size_t max_waiting_bytes = size_t{64} << 20;
  // Of a record or a query. Must fit into a frame of the transport, with 64 KiB to spare.
  size_t max_request_bytes = size_t{512} << 10;
  // Records that are kept in memory for copies that were away. A replica that missed more gets a
  // snapshot of the slots that have changed. Large records of mixed sizes may take twice as much.
  size_t max_log_bytes = size_t{64} << 20;
  // For a log: hears once of each trouble of this node, with its cause and the way out. It is
  // called on the loop's thread, and must neither block nor call the service. May be null.
  std::function<void(const absl::Status&)> on_notice = {};
  // `max_waiting` holds for each shard, and the shards of a process share the limits in bytes.
  PlacementOptions placement = {};
  // The answers of WriteOnce() are remembered for so long, and in about so much memory. A
  // write takes some 250 bytes and its answer, until its client's next write to that slot.
  absl::Duration remember_writes = absl::Minutes(10);
  size_t max_remembered_bytes = size_t{64} << 20;
  // The shards of a new cluster load this data before they serve. A cluster that was bootstrapped
  // without the data never loads it. All nodes of the bootstrap need the same data until all shards
  // have loaded it, and each shard needs 16 slots or more.
  InitialData initial_data = {};
  // Nodes may differ in this.
  ReadMode reads = ReadMode::kAuto;
  // Tell of the slots whose shards this node leads. A handover or a move of slots waits for the
  // release, and the slots take requests meanwhile. A leader that regains slots which nobody
  // else has had may get its former token.
  GrantHandlers grants = {};
  // Hears, in order and under the rules of GrantHandlers, of each write that this node has executed
  // as the leader, once it is committed. A write that commits as its leader fails may be told
  // nowhere, so note in the data what is left to do, and look for that in `gained`. May be null.
  std::function<void(const Committed&)> on_committed = {};
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_OPTIONS_H_
