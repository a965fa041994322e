// The part of a Node that makes it a member of a group.

#ifndef CLUSTERKIT_SRC_NODE_GRANTS_GROUP_MEMBER_H_
#define CLUSTERKIT_SRC_NODE_GRANTS_GROUP_MEMBER_H_

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/repeat_filter.h"
#include "clusterkit/ownership.h"
#include "node/bootstrap/seed_joining.h"
#include "node/grants/arbiter_caller.h"
#include "node/grants/balance_drain.h"
#include "node/grants/grants.h"
#include "node/grants/member_state.h"
#include "node/grants/shared_config.h"

namespace clusterkit {

// Finds the group by its seeds, turns the node's row into grants, and tells the controller how far
// the host has come. Loop thread only. Model: verification/groups.pml.
class GroupMember {
 public:
  struct Ports {
    Node& node;
    EventLoop& loop;
    std::function<void(std::shared_ptr<const record::OwnerReport>)> report;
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

  // Sets the library's own pairs, which the host's Reconfigure must not drop.
  void PutTags(NodeDetails& details) const;

  // See Node for these.
  absl::Status SetConfig(std::string value, std::optional<uint64_t> if_version,
                         SharedConfig::Done done);
  absl::Status ReportLoad(std::span<const SlotLoad> loads);

 private:
  absl::Status TellTags();
  void CheckPartitions(const ClusterView& view, Instant now);
  void Publish(std::shared_ptr<const ClusterView> view);
  void TakeLoads(std::span<const float> by_slot);
  void BeginReports(const NodeId& id);
  void Follow(const ClusterView& view, const record::Hosting& hosting, Instant now);
  void Hold(const ClusterView& view, const record::Row& row, uint64_t token, Instant now);
  void Resign(const ClusterView& view, const record::Row& row, Instant now);
  SlotSet Leaving(const record::Row& row) const;
  void FollowRevocation(const record::Row& row, Instant now);
  void AnswerRevocation(const ClusterView& view, const record::Row& row);
  void Say(const absl::Status& notice);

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
  GrantDesk desk_;
  Grants grants_{desk_};
  BalanceDrain drain_{state_.guards(), partitions_, desk_.handlers().release_timeout};
  SharedConfig config_;
  NodeId id_;                  // Of the node, which takes another when it gives its group up.
  uint64_t view_version_ = 0;  // That the grants go by.
  Epoch spent_term_;           // Slots have ended in this term, so no more are gained in it.
  record::OwnerReport report_;
  std::shared_ptr<const record::OwnerReport> sent_;
  struct {
    std::optional<record::LoadReport> unsent;
    std::optional<Epoch> measured_since;  // The config epoch at the host's last report.
    Instant sent_at = Instant::InfinitePast();
  } load_;
  bool ended_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_GRANTS_GROUP_MEMBER_H_
