// A sharded, replicated service around a state machine: the data plane of one node.
//
// The slots are divided into shards, and a node holds copies of many shards. One copy of each shard
// is its primary, also called its leader here: it executes writes, and sends them to the other
// copies. If the primary dies, a copy that has every write that was acknowledged as safe takes
// over. Server (server/server.h) runs a Service in a process, with sockets and files: see
// examples/sharded_counter. The simulator runs the same code: see
// examples/servers_under_simulation.

#ifndef CLUSTERKIT_SERVICE_SERVICE_H_
#define CLUSTERKIT_SERVICE_SERVICE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/node.h"
#include "clusterkit/observer.h"
#include "clusterkit/options.h"
#include "clusterkit/placement.h"
#include "clusterkit/service/options.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/transport.h"
#include "clusterkit/types.h"

namespace clusterkit {

enum class Safety : uint8_t {
  // Answered when no failover can take back the write, or what was read. Takes a round trip to the
  // other copies.
  kSafe,
  // Answered at once. May be lost if the node dies. Until the lease of a silent predecessor is
  // over, a leader treats the request as a safe one.
  kFast,
};

// What became of a request.
struct Outcome {
  enum class Kind : uint8_t {
    kDone,       // `text` is the answer of the state machine.
    kElsewhere,  // Nothing was done. `to` serves the slot; an empty host means the same as here.
    kRefused,    // Nothing was done, and `text` says why. It may work later.
    kUnknown,    // A write: it was done, or will be, or never. `text` says why nobody knows.
  } kind = Kind::kDone;
  std::string text;
  Endpoint to;  // A client endpoint.
  // With kRefused. Not kOk: a repeat will not help by itself. This is the code of the state
  // machine's error, Internal for its exception, or ResourceExhausted for full disks.
  absl::StatusCode error = absl::StatusCode::kOk;
  friend bool operator==(const Outcome&, const Outcome&) = default;
};

// Names a write, so that its repeats count once. clusterkit::Client fills this in by itself.
struct RequestId {
  uint64_t client = 0;  // Random, and not zero. A client that restarts draws another one.
  uint64_t number = 0;  // Each write of the client has a greater one.
  // The client repeats no write with a lower number. At most `number`; it may rise between repeats.
  uint64_t answered_below = 0;
  // About what Service::time() said when the write was first sent. The same in each repeat.
  absl::Time since = absl::UnixEpoch();
};

// What became of one attempt of Service::WriteOnce.
struct Receipt {
  Outcome outcome;
  // Set if the attempt was refused for its RequestId::since: the shard has forgotten writes of that
  // age, or the time is more than a minute ahead. If no earlier attempt may have been executed,
  // send the write again with this time. Otherwise its outcome is unknown. If this time is earlier
  // than RequestId::since, a later repeat with the unchanged id may still tell that outcome.
  std::optional<absl::Time> use_since = std::nullopt;
};

struct ClientRequest;  // Private to the library.
struct ServiceReport;  // See report.h.

// Lives on the thread of the node's loop, as the state machine does.
class Service : public Observer {
 public:
  // How often Tick() is to be called.
  static constexpr absl::Duration kTick = absl::Milliseconds(50);
  // In the metadata of a node: the port at which other copies reach it, or 0 while it has none.
  // Without it they use the client endpoint.
  static constexpr char kCopiesPort[] = "copies-port";

  // Hears of each call to a state machine that executes a request, on the thread of that call.
  class CallWatch {
   public:
    virtual ~CallWatch() = default;
    virtual void Begin() = 0;
    // Returns how long the call has taken, or zero if that was less than about 100 ms.
    virtual absl::Duration End() = 0;

    // Memory of kNoteWords words that the node's next process finds as this one has left it, such
    // as a mapped file. The service notes its running calls there, and so learns to refuse a call
    // that kills processes (docs/service.md). Start() asks once. The memory may hold anything at
    // first, and outlives the service. Empty: no call is noted.
    static constexpr size_t kNoteWords = 1088;
    virtual std::span<uint64_t> Notes() { return {}; }
  };

  struct Ports {
    // Between the copies of a shard, so not that of the node. Not owned, and outlives this.
    Transport* transport = nullptr;
    std::function<Instant()> now;  // The clock of the node's loop.
    // Runs a function later, on the same thread.
    std::function<void(std::function<void()>)> post;
    uint64_t seed = 0;  // Random, and another one at each start of the process.
    // Runs `work` on another thread, and `then` on this one, unless the node's loop has ended.
    // Null: this thread waits for the disk.
    std::function<void(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then)>
        run_aside = {};
    // For StateMachine::Change::time. It may jump. Null: the time of records stands still.
    std::function<absl::Time()> wall_clock = {};
    // For StateMachines::ApplyThreads. Calls `job` once with each number below `count`, on any
    // threads, and returns when all calls have ended. The jobs call `now` and `wall_clock`. Null:
    // this thread runs them in turn, with the same results, as the simulator does.
    std::function<void(size_t count, absl::FunctionRef<void(size_t)> job)> run_together = {};
    // For a host that calls Node::ReportBusy. Outlives this. Null: no slow call is noticed.
    CallWatch* calls = nullptr;
  };

  // Where a node looks for its cluster, and how a new one begins.
  struct Seeds {
    static constexpr size_t kMaxSeeds = 64;
    // Of one seed. Of more, those are used that come first as text.
    static constexpr size_t kMaxAddresses = 64;
    static constexpr int kMaxExpect = 1024;

    // The buses of some nodes, present or future, in any order and spelling. This node may be among
    // them. 1 to kMaxSeeds, not counting repetitions.
    std::vector<Endpoint> buses = {};
    // How many distinct nodes a bootstrap needs, this one included. At most kMaxExpect. 0 means the
    // number of distinct seeds, and at least three if a seed is a DNS name.
    int expect = 0;
    // The number of copies of each shard, counting the primary. 1 or more, and the same at all
    // nodes. PlacementOptions::shards sets the number of shards.
    int copies = 3;
    // Finds the buses that a seed stands for now, and spells this node's own as Options::bus does.
    // It is called on the loop's thread, once a second at most for each seed, and must not block.
    // It calls `found` once on that thread, at once or later, and with nothing if the lookup fails.
    // `found` may outlive the service. Null: each seed is one bus, which the transport finds.
    using Found = std::function<void(std::vector<Endpoint>)>;
    std::function<void(const Endpoint& seed, Found found)> look_up = {};
    // Unset means kManual, unless the node and all seeds have loopback addresses and the state
    // machines are not StateMachines::Durable().
    std::optional<BootstrapMode> bootstrap = std::nullopt;
  };

  // This process leads some shards, and follows others. The cluster places, moves and replaces
  // their copies by itself. `machines` outlives this, and the work that Ports::run_aside has begun.
  //
  // The node's view shows which node leads each slot, and shards() has all copies. Node::Stop hands
  // over all primaries, Node::Leave waits until all copies have moved, and Node::Recover covers all
  // shards. Start() switches Options::require_full_coverage off.
  Service(const ServiceOptions& options, StateMachines& machines, Ports ports);
  // Requests that wait are dropped without an answer.
  ~Service() override;

  // Once `node` runs, with Options::safe_writes. The node outlives this, and its events come to
  // OnEvent(), also those from before this call. `listen`: where other copies reach this node. The
  // error of Transport::Listen; InvalidArgument without safe_writes, `node`, or Ports::transport,
  // now or post; FailedPrecondition if the data or the node's state is of a cluster with one
  // shard in each process (docs/versioning.md).
  absl::Status Start(Node* node, const Endpoint& listen);
  // Makes this node join the cluster that a seed belongs to. The cluster then moves copies of
  // shards to the node (docs/placement.md).
  //
  // A new cluster begins by Node::Bootstrap, or as Seeds::bootstrap says, and only after no cluster
  // has answered or dialled its nodes for Options::HandshakeTimeout(). ServiceOptions::on_notice
  // reports what the node waits for. A node that has its place from before a restart keeps it.
  // Members go on dialling each address of their seeds at which they know nobody.
  //
  // Sets Options::min_copies_rises, and lowers min_copies to `copies`. So base each
  // Node::Reconfigure on Node::options(). The node's Dialect and StateStore must carry a record
  // (the cluster metadata), or the bootstrap never ends.
  //
  // An error changes nothing. InvalidArgument: `seeds` is out of range. FailedPrecondition:
  // before Start(), after another Join(), or with Voting::kWithSlots.
  absl::Status Join(Seeds seeds);
  void Tick();
  void OnEvent(const Event& event, Instant now) override;

  // `done` is called once, perhaps before this returns. It may make further requests.
  using Done = absl::AnyInvocable<void(Outcome)>;
  // Has the state machine apply a record.
  void Write(SlotId slot, std::string record, Safety safety, Done done);
  // Asks the state machine. The answer shows all writes that were acknowledged before the request;
  // ReadMode::kConfirmed has an exception for fast reads.
  void Read(SlotId slot, std::string query, Safety safety, Done done);
  // As Write(), but a repeat with the same `id` is not executed, and gets the first answer: also at
  // another node after a failover, a restart, a move of the slot or a restore. Refused for an `id`
  // that breaks its rules.
  void WriteOnce(SlotId slot, std::string record, Safety safety, const RequestId& id,
                 absl::AnyInvocable<void(Receipt)> done);
  // The token of a slot that this node leads at this moment: see Grant. Any thread may call this,
  // if it may call Ports::now. It takes no lock.
  std::optional<uint64_t> TokenFor(SlotId slot) const;
  std::optional<uint64_t> TokenFor(std::string_view key) const { return TokenFor(SlotForKey(key)); }
  // What Ports::wall_clock says, unless the clocks of the other nodes contradict it. Without a
  // clock, the Unix epoch.
  absl::Time time() const;

  // A safe read of a whole slot, for InitialData. With kDone, `pieces` gives the data as it was at
  // one moment, and the answers that WriteOnce() remembers. Use it on this thread. It returns
  // Aborted when the copy has left this node, and OutOfRange for a piece of more than 8 MiB.
  void Snapshot(SlotId slot, absl::AnyInvocable<void(Outcome, StateMachine::Pieces pieces)> done);

  // While any node that is online has paused it, the cluster begins no move and no repair.
  // Failovers go on. The pause ends with this process.
  void PausePlacement(bool paused);
  // The same for the cluster as a whole: the voters keep this pause until it is ended, whichever
  // nodes restart. Ending it also ends this node's own pause.
  void PauseCluster(bool paused);
  // While this is set, the node hands its primaries over to in-sync copies on nodes that take them,
  // and gets nothing for the sake of balance. It keeps its copies, and still leads a shard that no
  // other node can. The setting ends with this process.
  void YieldPrimaries(bool yields);
  // Where the shards are, ascending by id. Shard::bytes is known for the shards with a copy here.
  // Empty until the cluster has bootstrapped.
  std::vector<placement::Shard> shards() const;
  // The same in one line for an operator. Shards are parted by "; ". Each has the first digits of
  // its id, its slots, and the client address of each copy with its role: primary, in-sync, behind
  // or filling, and then ",away" if that node is not online.
  std::string DescribeShards() const;

  // Of all copies at this node.
  struct Status {
    // Not OK: the state machine has failed, and this node has given up its part in the cluster. Or
    // the node was removed while it was away, or its cluster has one shard in each process.
    absl::Status health;
    // DataLoss: since the process began, this copy was once found to have other data than its
    // leader after the same records. The message says where, and what to do. Copies are compared
    // all the time, a few slots at once. Also DataLoss while this copy keeps committed records that
    // its leader lacks.
    absl::Status agreement;
    // For a readiness probe: the cluster serves all slots, and this node is a healthy member that
    // has the data of its shards.
    bool ready = false;
    bool leads = false;  // It takes writes for some slots.
    size_t waiting = 0;  // Requests.
  };
  Status status() const;
  // All shards and the requests so far, for an operator. Its cost grows with the shards.
  ServiceReport Report() const;

 private:
  friend class ServiceJob;
  void Submit(ClientRequest&& request);
  // Says that this node serves clients. `waiters` is for ServiceReport::waiters.
  void OnClients(size_t waiters);

  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SERVICE_H_
