// A group: workers that share slots and hold no data.
//
// The controller writes into the metadata which slots each member owns. GroupMember compares that
// with what its program holds, and turns the difference into grants: it calls `gained` for new
// slots, `revoked` for slots that the controller wants back, and `lost` when its lease ends. Each
// grant has a fencing token that is greater than all earlier ones for its slots. In a planned move
// the member reports its release to the controller, which only then gives those slots to another
// member.
//
// Requests do not pass through the node's thread. They read the tokens from a TokenTable, and count
// themselves in GuardCounts, both without a lock. Messages between members do pass through it, in
// the Messenger, and so does the state that moves with the slots, in SlotStates.

#ifndef CLUSTERKIT_GROUP_GROUP_MEMBER_H_
#define CLUSTERKIT_GROUP_GROUP_MEMBER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "absl/time/time.h"
#include "base/repeat_filter.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "group/arbiter_caller.h"
#include "group/grants.h"
#include "group/guard_counts.h"
#include "group/member_state.h"
#include "group/messenger.h"
#include "group/shared_config.h"
#include "group/slot_states.h"
#include "node/runtime/seed_joining.h"
#include "slots/partitions.h"

namespace clusterkit {

// Which slots a member gives up when the controller asks for them.
//
// A move for balance overrules no guard. The member closes the slots, gives up those that drain,
// and opens the others again. The controller then asks anew for what it still wants.
//
// Slots that have not drained in half of the release timeout are only half-open in the next moves:
// they admit a new guard while they have another one. They are closed at growing intervals, which
// guards that overlap without an end need.
//
// Loop thread only.
class BalanceDrain {
 public:
  // The slots that have drained wait so long for the others, so that one move takes most slots.
  static constexpr absl::Duration kForStragglers = absl::Milliseconds(250);

  // `guards` outlives this.
  BalanceDrain(GuardCounts& guards, Partitions partitions, absl::Duration release_timeout)
      : guards_(guards), partitions_(partitions), release_timeout_(release_timeout) {}

  // Begins to drain `slots` for the revocation `at`. They are whole partitions, and held.
  void Begin(uint64_t at, const SlotSet& slots, Instant now);
  // Call it after the end of a guard, and at NextDeadline(). Returns whether it has just decided.
  bool Advance(const SlotSet& held, Instant now);
  // Decides at once, and opens no slot: the member gives all slots up.
  void Hurry();
  // There is no revocation, or no slot is held. Opens the slots that were still draining.
  void End();

  uint64_t at() const { return at_; }  // Zero after End().
  bool decided() const { return decided_; }
  const SlotSet& kept() const { return kept_; }  // All slots of Begin() until the decision.
  Instant deadline() const { return began_ + release_timeout_; }  // For the host's release.
  Instant NextDeadline() const { return decided_ ? Instant::InfiniteFuture() : next_look_; }

 private:
  SlotSet Guarded() const { return partitions_.SlotsOf(guards_.Guarded(kept_)); }

  GuardCounts& guards_;
  const Partitions partitions_;
  const absl::Duration release_timeout_;
  uint64_t at_ = 0;
  bool decided_ = true;
  SlotSet kept_;
  Instant began_, next_look_;
  // The slots that have outlasted a whole drain, and until when they are not closed again.
  SlotSet busy_;
  Instant spared_until_;
  absl::Duration spared_for_;
};

absl::Status CheckWeight(int weight);  // InvalidArgument, with the range.

// Finds the group by its seeds, turns the node's shard into grants, and tells the controller how
// far the host has come. Loop thread only. Model: verification/groups.pml.
class GroupMember {
 public:
  struct Ports {
    Node& node;
    EventLoop& loop;
    Transport& transport;
    const Options& options;  // Of the node.
    std::function<void(std::shared_ptr<const metadata::OwnerReport>)> report;
    std::function<absl::Status(const JobDetails&)> announce;
    std::function<void(std::string)> warn;
    std::function<void()> wake;  // Any thread. Has Advance() called.
  };

  // `state` and what `ports` refers to outlive this. `seeds` come from CheckedSeeds().
  GroupMember(Ownership ownership, const SeedOptions& seeds, Ports ports, MemberState& state);
  GroupMember(const GroupMember&) = delete;
  GroupMember& operator=(const GroupMember&) = delete;
  ~GroupMember();

  absl::Status Start();
  // Call it after each input of the node, and at NextDeadline().
  void Advance();
  Instant NextDeadline() const;
  void OnEvent(const Event& event);

  // See Node for these.
  absl::Status SetConfig(std::string value, std::optional<uint64_t> if_version,
                         SharedConfig::Done done);
  absl::Status ReportLoad(std::span<const SlotLoad> loads);

  // These carry out the calls of GroupHandle.
  void Configure(metadata::ConfigRequest request, SharedConfig::Done done);
  void SetWeight(int weight);
  void SetMetadata(const std::string& key, const std::string& value);
  void Say(const absl::Status& notice);

  Messenger& messenger() { return messenger_; }
  MemberLinks& links() { return links_; }

 private:
  void End();
  bool OnPacket(LinkId link, const Packet& packet);
  SlotGuard Admit(SlotId slot, bool overdue);
  void AdvanceDeparture(const metadata::Hosting* hosting, Instant now);
  Instant ConfigDeadline() const;
  absl::Status Announce();
  void CheckPartitions(const ClusterView& view, Instant now);
  void Publish(std::shared_ptr<const ClusterView> view);
  void TakeLoads(std::span<const float> by_slot);
  void BeginReports(const NodeId& id);
  void Follow(const ClusterView& view, const metadata::Hosting& hosting, Instant now);
  void Hold(const ClusterView& view, const metadata::ShardDescriptor& shard, uint64_t token,
            Instant now);
  void Resign(const ClusterView& view, const metadata::ShardDescriptor& shard, Instant now);
  SlotSet Leaving(const metadata::ShardDescriptor& shard) const;
  void FollowRevocation(const metadata::ShardDescriptor& shard, Instant now);
  void AnswerRevocation(const ClusterView& view, const metadata::ShardDescriptor& shard,
                        Instant now);

  const Ports ports_;
  MemberState& state_;
  const Partitions partitions_;
  const decltype(Ownership::on_members) on_members_;
  const std::function<bool()> keeps_up_;
  bool paused_ = false;      // The host does not keep up.
  bool yields_ = false;      // As the grants have last heard it.
  bool told_yield_ = false;  // It lasts until the slots that the member has yielded are released.
  Instant whole_at_ = ports_.loop.Now();  // When the member last had only whole partitions.
  RepeatFilter said_;
  SeedJoining seeds_;
  std::optional<ArbiterCaller> arbiter_;
  Instant next_tick_ = Instant::InfinitePast();
  std::optional<Instant> redirects_until_;  // A member that stops answers its clients so long.
  GrantDispatcher dispatcher_;
  WorkerCalls calls_{state_, dispatcher_};
  MemberLinks links_;
  Messenger messenger_{links_, calls_, std::bind_front(&GroupMember::Admit, this)};
  SlotStates states_{links_, calls_, partitions_, dispatcher_.handlers().release_timeout};
  Grants grants_{dispatcher_,
                 {std::bind_front(&SlotStates::OnGained, &states_),
                  std::bind_front(&SlotStates::Withhold, &states_)}};
  BalanceDrain drain_{state_.guards(), partitions_, dispatcher_.handlers().release_timeout};
  SharedConfig config_;
  NodeId id_;                  // Of the node, which takes another when it gives its group up.
  uint64_t view_version_ = 0;  // That the grants go by.
  Epoch spent_term_;           // Slots have ended in this term, so no more are gained in it.
  metadata::OwnerReport report_;
  std::shared_ptr<const metadata::OwnerReport> sent_;
  struct {
    std::optional<metadata::LoadReport> unsent;
    std::optional<Epoch> measured_since;  // The config epoch at the host's last report.
    Instant sent_at = Instant::InfinitePast();
  } load_;
  bool may_have_gained_ = false;  // Since the messenger has last heard of it.
  bool ended_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_GROUP_MEMBER_H_
