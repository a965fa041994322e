// The questions that a worker asks for each request: does this member own the key, and if not,
// which member does? docs/groups.md is the manual.
//
//   if (const clusterkit::SlotGuard guard = group.Hold(key)) return Write(key, guard.token());
//   if (const auto owner = group.OwnerOf(key)) return Forward(owner->address, key);
//   return absl::UnavailableError("the key has no owner at the moment; try again");

#ifndef CLUSTERKIT_GROUP_HANDLE_H_
#define CLUSTERKIT_GROUP_HANDLE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit {

// A grant tells your program that it owns some slots, and comes with a fencing token. The token is
// a number that you pass with each write, so that your database can refuse the late writes of a
// former owner. docs/groups.md and docs/fencing.md are the manual.
//
// The library makes four promises:
// 1. Each new owner of a slot gets a greater token than all earlier owners of that slot.
// 2. At any moment, TokenFor returns a token for a slot in at most one process, provided that the
//    clocks run at nearly the same rate.
// 3. For each slot that was gained, exactly one call of `revoked` or `lost` follows when the
//    ownership ends, unless your program destroys the node first. Slots that stay with their owner
//    keep their token, and cause no call.
// 4. Soon after a fault, each slot has an owner again, provided that a majority of the voters (the
//    nodes that decide on ownership) can reach each other. With an Arbiter, one member that reaches
//    the arbiter is enough.

// Slots that this process owns or has owned, and their fencing token.
struct Grant {
  SlotSet slots;
  uint64_t token = 0;  // Above zero, and below 2^63.
  // These two are set only when a member of a group gains slots. `from` is the former owner, if one
  // is known, and may be this member. `previous_token` is the token under which the slots were last
  // served: what you keep from that token is up to date, because no other process has served the
  // slots since. It is zero after a failure of the former owner, and if the state of a
  // StatefulWorker has not arrived.
  std::optional<NodeId> from = {};
  uint64_t previous_token = 0;
};

// The callbacks that report changes of ownership. Any of them may be null. If a handler throws, the
// library reports a warning and proceeds as if the handler had returned.
//
// A Group calls its handlers in order on a separate thread, where they may block (see
// server/group.h). A Node or a Service calls its handlers on the node's thread. There a handler may
// call the node or the service, but must not destroy them and must not block. A slow handler causes
// a warning.
struct GrantHandlers {
  // Is called when this process has become the owner. TokenFor returns the token already.
  std::function<void(const Grant&)> gained = {};
  // Is called for a planned move, in which the owner hands its slots over in good order, after the
  // last SlotGuard on these slots has been destroyed. Finish your work on the slots, and then call
  // `release` from any thread. The token stays valid until then, unless the owner's lease (the time
  // for which the voters have confirmed it) runs out first. `release` may outlive the node. If this
  // handler is null, a planned move calls `lost` instead.
  std::function<void(const Grant&, absl::AnyInvocable<void() &&> release)> revoked = {};
  // Is called when the ownership has ended. TokenFor no longer returns the token, and another
  // process may own the slots already, so stop working on them at once.
  std::function<void(const Grant&)> lost = {};

  // How long a planned move waits for the guards and for `release` together. After this time the
  // move proceeds, with a warning. A move for balance overrules no guard: it leaves a slot with its
  // owner if the guards outlast half of this time. 1 ms to one hour.
  absl::Duration release_timeout = absl::Seconds(10);
  // If this is false, the successor of an unreachable owner does not wait for that owner's lease to
  // run out. Failover is then faster, but promise 2 no longer holds, so choose false only if your
  // database checks tokens. Give all nodes the same value.
  bool wait_for_leases = true;
};

class GuardLane;
class MemberState;

// Delays a planned move of one slot while a request runs. A move is planned if the owner is alive
// and takes part, as when another member joins. A move for balance waits however long the guard
// lasts. A member that stops or yields waits for GrantHandlers::release_timeout, and a failover
// does not wait: if this process freezes or is cut off, the slot moves anyway. The guard then turns
// false. A process can freeze right after a check, so pass token() with each write, and have your
// database refuse outdated tokens (docs/fencing.md).
//
// Only one thread may use a guard at a time, but any thread may destroy it. A guard may outlive its
// group.
class [[nodiscard]] SlotGuard {
 public:
  SlotGuard() = default;  // An empty guard. A guard that was moved from is empty too.
  SlotGuard(SlotGuard&& other) noexcept { Swap(other); }
  SlotGuard& operator=(SlotGuard other) noexcept {
    Swap(other);
    return *this;
  }
  ~SlotGuard();

  // Whether this member still owns the slot under token(). Once false, it stays false. It takes no
  // lock, so a long job can check it before each step.
  explicit operator bool() const;
  SlotId slot() const { return slot_; }
  // The fencing token, or 0 if the guard is empty. It stays when the guard turns false.
  uint64_t token() const { return token_; }

 private:
  friend class MemberState;
  void Swap(SlotGuard& other) noexcept {
    lane_.swap(other.lane_);
    std::swap(token_, other.token_);
    std::swap(round_, other.round_);
    std::swap(slot_, other.slot_);
    std::swap(counted_at_, other.counted_at_);
  }

  std::shared_ptr<GuardLane> lane_;
  uint64_t token_ = 0;
  uint32_t round_ = 0;
  SlotId slot_, counted_at_;
};

// A message for a key that this member owns: see GroupHandle::Send and GroupWorker::OnMessage. It
// holds a guard on the key's slot until you reply, which you may do later and from any thread.
//
// Only one thread may use a message at a time. A message may outlive its group.
class GroupMessage {
 public:
  static constexpr size_t kMaxBytes = size_t{1} << 20;  // Of a message, and of a reply.

  GroupMessage(GroupMessage&& other) noexcept = default;
  GroupMessage& operator=(GroupMessage other) noexcept {
    member_.swap(other.member_);
    std::swap(guard_, other.guard_);
    data_.swap(other.data_);
    std::swap(number_, other.number_);
    return *this;
  }
  ~GroupMessage();  // If you have not replied, the sender gets Unknown.

  const std::string& data() const { return data_; }
  // If you wait for something before you reply, check the guard before you touch your state again.
  const SlotGuard& guard() const { return guard_; }
  // Sends the answer or the error to the sender, and ends the guard. If the guard is false by now,
  // or the error is DeadlineExceeded or Cancelled, the sender gets Unknown instead. Further calls
  // have no effect.
  void Reply(absl::StatusOr<std::string> answer);

 private:
  friend class Messenger;
  GroupMessage() = default;

  std::shared_ptr<MemberState> member_;  // Null after the reply.
  SlotGuard guard_;
  std::string data_;
  uint64_t number_ = 0;
};

// Describes one member of the group.
struct MemberInfo {
  NodeId id;
  Endpoint address;  // The member's ServerOptions::host and port (for a Node, Options::client).
  // What the member publishes in NodeDetails::metadata, for example the port of your own protocol.
  // The map may still be empty for a moment after the member has joined.
  std::map<std::string, std::string> metadata;
  bool self = false;  // Whether this is the local member.
  int weight = 100;   // See GroupHandle::SetWeight.
  friend bool operator==(const MemberInfo&, const MemberInfo&) = default;
};

// The value that SetConfig shares among the members.
struct VersionedConfig {
  uint64_t version = 0;  // 0 if no value was set yet, or if this member has not received one.
  std::string value;
};

// The load on one slot, for GroupHandle::ReportLoad.
struct SlotLoad {
  static constexpr double kMax = 1e15;

  SlotId slot;
  double load = 0;  // 0 to kMax, in any unit that all members share.
};

// A handle on the local member of a group. Group derives from this class, and GroupWorker::group()
// and Node::group() return a handle. Copies are cheap, and refer to the same member.
//
// Any thread and any handler may call these functions. None of them waits for the network or for
// the member's thread. A key may have any length and contain any bytes.
//
// Before the member has joined, and in a forked child, the handle reports no owned slots and no
// members. After the member has left, the handle keeps the member's last view of the group.
class GroupHandle {
 public:
  static constexpr size_t kMaxOpenMessages = 4096;  // That a member has sent, and that it handles.
  static constexpr size_t kMaxOpenMessageBytes = size_t{64} << 20;  // Likewise.

  using OnReply = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;

  GroupHandle() = default;  // A handle that belongs to no group.

  // Returns a guard with the slot's token if this member owns the slot now and no planned move of
  // the slot has begun. Otherwise returns an empty guard, which converts to false. Hold takes no
  // lock.
  //
  // A move for balance takes the slots that have no guard. The others stay under their token, and
  // move when their last guard has ended. Hold refuses such a slot for at most half of
  // GrantHandlers::release_timeout at a time, and ever more rarely. A guard keeps a whole
  // partition. When the member stops or yields, Hold refuses all slots, and guards are overruled
  // after release_timeout: the member writes a warning and calls `lost`.
  SlotGuard Hold(SlotId slot) const;
  SlotGuard Hold(std::string_view key) const { return Hold(SlotForKey(key)); }
  // Returns the slot's fencing token (see Grant) if this member owns the slot at this moment, and
  // nullopt otherwise. TokenFor takes no lock and delays no move. Unlike Hold, it still returns the
  // token during a planned move, until the slot is released.
  std::optional<uint64_t> TokenFor(SlotId slot) const;
  std::optional<uint64_t> TokenFor(std::string_view key) const { return TokenFor(SlotForKey(key)); }

  // Returns the member to forward a request to, according to this member's latest information.
  // Returns null if the slot is between two owners or its owner has failed. During a move, the
  // result may be a member that refuses the request, or even this member. In that case, try again a
  // few milliseconds later.
  std::shared_ptr<const MemberInfo> OwnerOf(SlotId slot) const;
  std::shared_ptr<const MemberInfo> OwnerOf(std::string_view key) const {
    return OwnerOf(SlotForKey(key));
  }
  // Returns the members that have not failed, sorted by id, including those that own no slot.
  std::vector<MemberInfo> Members() const;
  // Returns the newest shared configuration that this member has received, and never null. A
  // joining member receives the configuration before it owns a slot.
  std::shared_ptr<const VersionedConfig> Config() const;

  // --- Calls that end later ----------------------------------------------------------------------
  // If one of these returns OK, `done` is called once, like a handler, unless handlers have ceased
  // because you have destroyed the Node or the Group (see ~Group). `done` may be null. If the call
  // returns an error, nothing has happened, and `done` is not called. FailedPrecondition means that
  // the member has not been started, or is about to end.
  //
  // Sends `message` to GroupWorker::OnMessage at the owner of the key, which may be this member.
  // The key itself is not sent. While the slot moves, the call waits. A message is handled at most
  // once, and messages may overtake each other. `timeout` is from 1 ms to one minute.
  //
  // `done` gets the handler's reply, or one of these errors:
  // - Unknown: the message may have been handled, or may still be.
  // - DeadlineExceeded or Cancelled: no handler has got the message, and the text says why.
  // Send returns InvalidArgument for a message above GroupMessage::kMaxBytes, and ResourceExhausted
  // at the limits on open messages.
  absl::Status Send(SlotId slot, std::string message, OnReply done,
                    absl::Duration timeout = absl::Seconds(5)) const;
  absl::Status Send(std::string_view key, std::string message, OnReply done,
                    absl::Duration timeout = absl::Seconds(5)) const {
    return Send(SlotForKey(key), std::move(message), std::move(done), timeout);
  }
  // Works like Node::SetConfig, from any thread. `done` gets the errors of its limits too.
  absl::Status SetConfigAsync(std::string value, std::optional<uint64_t> if_version,
                              absl::AnyInvocable<void(absl::StatusOr<uint64_t>)> done) const;
  // Replaces a named value that all members share, if it is `expected` now. A value that was never
  // set is empty, and an empty value takes no room. A name has 1 to 255 bytes. Up to 256 values and
  // their names share the 16 KiB of the configuration. Each change is a decision of the voters, so
  // make a few in a second at most.
  //
  // `done` gets OK, Aborted if the value was another, or ResourceExhausted at a limit. After
  // DeadlineExceeded and Unknown, the change may take effect or not.
  absl::Status CompareAndSet(std::string name, std::string expected, std::string desired,
                             absl::AnyInvocable<void(absl::Status)> done) const;
  // Returns the newest value of that name that this member has received.
  std::string Value(std::string_view name) const;

  // --- Partitions: see Ownership::partitions ---------------------------------------------------
  // A partition is a fixed set of slots that always move together. Partitions are numbered from 0.
  // In a group without partitions, each slot counts as one partition.
  int partitions() const;
  int PartitionOf(std::string_view key) const;
  std::vector<int> PartitionsOf(const Grant& grant) const;  // In ascending order.
  // These work like Hold and OwnerOf, but take the number of a partition. All keys of a partition
  // have the same owner and the same token. A number that is out of range has no owner. The guard's
  // slot() has the number of the partition.
  SlotGuard HoldPartition(int partition) const;
  std::shared_ptr<const MemberInfo> OwnerOfPartition(int partition) const;

  // --- This member's share -----------------------------------------------------------------------
  // Gives up all slots by a planned move, for example while the worker cannot reach its database.
  // The member stays in the group, keeps its vote, and can still forward requests. If all members
  // yield, no slot has an owner. The call returns at once, and its effect lasts until TakeSlots()
  // is called or the process ends.
  void YieldSlots();
  // Undoes YieldSlots(), so that the member gets its share of the slots again.
  void TakeSlots();
  // Returns whether YieldSlots() is in effect.
  bool yields() const;
  // These two change what the member was started with, until its process ends. The other members
  // learn of the change a moment later. `weight` is from 1 to 10,000: see Ownership::weight. An
  // empty `value` removes the key from MemberInfo::metadata, whose limits NodeDetails has. Both
  // return InvalidArgument, and FailedPrecondition as ReportLoad does.
  absl::Status SetWeight(int weight);
  absl::Status SetMetadata(std::string key, std::string value);
  // While this is false, a Group fails the probe /readyz. The member keeps its slots.
  void SetReady(bool ready);
  // Reports the load on this member's slots, so that the group balances load instead of the number
  // of slots. Call it every few seconds, as Node::ReportLoad describes. Returns InvalidArgument if
  // an entry is out of range (see SlotLoad), and FailedPrecondition if the member has not joined or
  // has ended.
  absl::Status ReportLoad(std::span<const SlotLoad> loads);

 private:
  friend class MemberState;
  std::shared_ptr<MemberState> state_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_HANDLE_H_
