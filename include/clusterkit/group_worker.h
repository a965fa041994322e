// The base class for your code in a member of a group. The same subclass runs in a Group, on a Node
// with your own event loop, and in the simulator. docs/writing_a_worker.md is the manual.
//
//   class Cache : public clusterkit::GroupWorker {
//    public:
//     void OnGained(const clusterkit::Grant& grant) override { Load(grant.slots, grant.token); }
//     void OnLost(const clusterkit::Grant& grant) override { Drop(grant.slots); }
//   };

#ifndef CLUSTERKIT_GROUP_WORKER_H_
#define CLUSTERKIT_GROUP_WORKER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "clusterkit/arbiter.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/options.h"
#include "clusterkit/types.h"

namespace clusterkit {

class StatefulWorker;

// Put a pointer to your worker into Group::Options::worker or Ownership::worker. A worker serves
// one member at a time, and must outlive that Group or Node. The functions whose names begin with
// On are handlers: GrantHandlers says on which thread they run and what they may do.
class GroupWorker {
 public:
  GroupWorker() = default;
  GroupWorker(const GroupWorker&) = delete;
  GroupWorker& operator=(const GroupWorker&) = delete;
  virtual ~GroupWorker() = default;

  // Returns the handle on this worker's member. The handle is set before the first handler runs.
  // Your own threads may call group() once Group::Start or Node::JoinGroup has returned.
  GroupHandle& group() { return group_; }
  const GroupHandle& group() const { return group_; }

  // Is called when this member has become the owner of the slots. See GrantHandlers::gained.
  virtual void OnGained(const Grant& /*grant*/) {}
  // Is called for a planned move, after the last guard on these slots has been destroyed. Override
  // it if you have to save something while the token is still valid, and call `release` afterwards.
  // The default implementation ends the token, calls OnLost, and then calls `release`.
  virtual void OnRevoked(const Grant& grant, absl::AnyInvocable<void() &&> release);
  // Is called when this member no longer owns the slots. Stop working on them at once.
  virtual void OnLost(const Grant& /*grant*/) {}
  // Is called with each new shared configuration. See Ownership::on_config.
  virtual void OnConfig(uint64_t /*version*/, std::string_view /*value*/) {}
  // Is called when the list of members has changed. See Ownership::on_members.
  virtual void OnMembers(const std::vector<MemberInfo>& /*members*/) {}
  // Is called with each message that GroupHandle::Send or Client::Send has sent to a key of this
  // member. The default implementation replies Unimplemented.
  virtual void OnMessage(GroupMessage message);

 private:
  friend class StatefulWorker;
  friend class WorkerCalls;
  virtual StatefulWorker* stateful() { return nullptr; }

  GroupHandle group_;
};

// A worker that keeps the state of its slots in memory. The library moves that state with the slots
// in each planned move, and a member gains a slot only when the slot's state is complete. A member
// that regains slots which nobody else has served keeps their state. After a failure of its owner,
// a slot begins empty. docs/state_in_memory.md is the manual.
//
// These three functions are handlers too. The member has no token for the slots that they get. Do
// not erase state in OnLost or OnRevoked, because it may still be needed.
class StatefulWorker : public GroupWorker {
 public:
  // A slot whose export exceeds one of these limits, or lasts longer than
  // GrantHandlers::release_timeout, begins empty at its next owner, and both members log why.
  static constexpr size_t kMaxPieceBytes = size_t{4} << 20;
  static constexpr size_t kMaxSlotBytes = size_t{1} << 30;

  // Removes one piece of the slot's state, such as one object, and returns it as bytes. Return
  // nullopt when nothing is left. The library asks only as fast as the next owner imports.
  virtual std::optional<std::string> Export(SlotId slot) = 0;
  // Adds a piece that Export has returned at the former owner, which may run another release of
  // your program. Pieces come in their order. After an error or an exception the slot begins empty.
  virtual absl::Status Import(SlotId slot, std::string_view piece) = 0;
  // Erases all state of these slots, which may have none.
  virtual void Drop(const SlotSet& slots) = 0;

 private:
  StatefulWorker* stateful() final { return this; }
};

// The settings with which a Node becomes a member of a group. A program that uses Group sets
// Group::Options instead, whose fields of the same names have the meanings that are given here.
//
//   // `node` was started with Options::ForGroup().
//   absl::Status joined = node->JoinGroup({.seeds = bus_addresses, .worker = &my_worker});

// The argument of Node::JoinGroup.
struct Ownership {
  static constexpr size_t kMaxConfigBytes = 16 << 10;  // The longest value for SetConfig.
  static constexpr size_t kMaxConfigRequests = 64;     // Pending SetConfig calls at one member.
  static constexpr int kMaxPartitions = 4096;

  // The bus addresses (Options::bus) of 1 to 64 present or future members, which may include this
  // node. The node joins their group. See `bootstrap` for how a new group begins.
  std::vector<Endpoint> seeds = {};
  // The callbacks for gained and lost slots, and the timeout of a planned move.
  GrantHandlers grants = {};
  // Is called with the configuration that SetConfig shares among the members, under the same rules
  // as the GrantHandlers. Versions only increase. Some may be skipped, but the last call always has
  // the newest version. May be null.
  std::function<void(uint64_t version, std::string_view value)> on_config = {};
  // This member's share of the slots, relative to the weights of the others. 1 to 10,000.
  int weight = 100;
  // How many nodes a bootstrap needs, up to 1,024. 0 means the number of seeds, and at least three
  // if a seed is a DNS name. It has no effect with an arbiter.
  int expect = 0;
  // Resolves a seed to the bus addresses that it stands for, under the rules of
  // Service::Seeds::look_up. If this is null, each seed is one address, which the transport
  // resolves.
  std::function<void(const Endpoint& seed, std::function<void(std::vector<Endpoint>)> found)>
      look_up = {};
  // With an arbiter (see arbiter.h), a single surviving member keeps the group going. If this is
  // null, the group needs a majority of its voters, which are the few members that decide who owns
  // what. If a call to the arbiter hangs, the arbiter object stays alive after the node is
  // destroyed.
  std::shared_ptr<Arbiter> arbiter = nullptr;
  // Runs `work`, which calls the arbiter, on another thread, and afterwards runs `then` on the
  // node's event loop. Both functions may outlive the node. If this is null, the node starts one
  // thread of its own for the purpose.
  std::function<void(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then)> run_aside =
      {};
  // For an application that queues the calls of its handlers for another thread. Return false while
  // that thread is too far behind. The member then gives up its slots with a call of `lost` and
  // takes no new slots, but keeps its vote. The node calls this function on its event loop, at
  // least twice a second. Null means that the application always keeps up.
  std::function<bool()> keeps_up = {};
  // Is called with the result of GroupHandle::Members() when that list has changed, under the same
  // rules as the GrantHandlers. Some changes may be skipped, but the last call always has the
  // newest list. May be null.
  std::function<void(const std::vector<MemberInfo>& members)> on_members = {};
  // An object to call instead of the handlers in `grants`, `on_config` and `on_members`. See
  // group_worker.h. Not owned, and must outlive the node. May be null.
  GroupWorker* worker = nullptr;
  // Divides the slots into this many partitions, from 1 to kMaxPartitions. A partition always moves
  // as a whole, and the members share the partitions evenly. With 0, each slot moves by itself.
  //
  // Give all members the same number.
  // While the numbers differ, only the members with the most common number own slots. The setting
  // takes up one entry of NodeDetails::metadata.
  int partitions = 0;
  // Unset means kAutomatic if the node and all seeds have loopback addresses, and kManual
  // otherwise. It has no effect with an arbiter, which decides when a group begins.
  std::optional<BootstrapMode> bootstrap = std::nullopt;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_WORKER_H_
