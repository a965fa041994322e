// These functions say what keeps a node with metadata from stopping or leaving.

#include <algorithm>
#include <optional>

#include "core/own_role.h"
#include "core/record/record_decider.h"

namespace clusterkit::record {

// A copy that is not in sync yet counts too, because this node may have the only complete copy, and
// its disk may not come back.
bool RecordDecider::HostedMayHandOver() const {
  const Content& content = metadata_.content();
  return std::ranges::any_of(content.hosted, [&](const Member& other) {
    const Row& row = *content.Find(other.shard);
    const Report* report = metadata_.ReportOf(NodeOf(other));
    return row.primary == ReplicaAt(table_.self_id(), row.shard) && report != nullptr &&
           !report->departs && metadata_.Reaches(report->seat) && !row.in_sync.open() &&
           (row.in_sync.AdmitsCopyAt(other.seat.node) ||
            (other.filling && !other.leaving && content.HasData(row)));
  });
}

// A newcomer that this voter has helped to admit would be left without a majority, so in a group it
// counts before it has spoken here.
bool RecordDecider::AnotherMayStay() const {
  const Content& content = options_.group ? *metadata_.newest().content : metadata_.content();
  return std::ranges::any_of(content.members, [this](const Member& other) {
    const Report* report = metadata_.ReportOf(other.seat.node);
    const KnownNode* node = table_.Find(other.seat.node);
    if (report == nullptr) {
      return options_.group && node != &self() &&
             (node == nullptr || (!node->far && node->health == Health::kOnline));
    }
    return !report->departs && metadata_.Reaches(other.seat);
  });
}

// Members that stop together need their leases, and so the voters, until all have finished their
// work.
bool RecordDecider::WaitsForReleases() const {
  const Content& content = metadata_.content();
  if (!content.group) return false;
  const bool votes = metadata_.newest().HasVoter(metadata_.seat());
  return std::ranges::any_of(content.members, [&](const Member& member) {
    if (content.Find(member.shard)->slots.Empty()) return false;
    if (member.seat == metadata_.seat()) return true;
    return votes && metadata_.Reaches(member.seat) && metadata_.ReportOf(member.seat.node)->departs;
  });
}

void RecordDecider::AdvanceDeparture() {
  const Content& content = metadata_.content();
  const bool member = content.Find(table_.self_id()) != nullptr;
  const bool hosts =
      shard_.handover.leaving() && !metadata_.index().HostedBy(table_.self_id()).empty();
  bool held = false;
  // The controller may reach a majority that this node does not, and only with this node's vote.
  const auto may_commit = [this] {
    const std::optional<NodeId> controller = metadata_.agreement().consensus().controller();
    const Member* other = controller ? metadata_.content().Find(*controller) : nullptr;
    return metadata_.ReachesMajority() ||
           (other != nullptr && other->seat != metadata_.seat() && metadata_.Reaches(other->seat));
  };
  if (shard_.handover.goes() && member && may_commit()) {
    const bool another_stays = AnotherMayStay();
    // The view of a member hides released slots before the controller has freed them.
    const bool releases = content.group && !content.RowOf(table_.self_id())->slots.Empty();
    const bool leaves = shard_.handover.leaving() && !table_.OwnsSlots() && !releases && !hosts &&
                        (IsPrimary() || platform_.role.MayDropCopy());
    if (leaves && another_stays)
      commands_.Add({MetadataCommand::Kind::kForget}, CommandQueue::From::kNode).IgnoreError();
    // One of two voters, or the only one, takes the majority with it.
    const Version& newest = *metadata_.agreement().state().accepted;
    const auto needs_vote = [this](const Version& version) {
      return version.HasVoter(metadata_.seat()) && version.voters.votes() <= 2;
    };
    held = another_stays &&
           (leaves || releases || needs_vote(newest) || needs_vote(metadata_.applied()));
    held = held || HostedMayHandOver() || WaitsForReleases();
  }
  // A voter that left all the same would count against the majority for good. The last members of a
  // group have nobody to pass their votes to, and stop as members.
  const bool votes = (held || !content.group) && member && content.members.size() > 1 &&
                     metadata_.newest().HasVoter(metadata_.seat());
  const bool leaving = shard_.handover.leaving();
  platform_.role.AdvanceDeparture({held, /*copy_released=*/!member, votes, hosts});
  if (leaving && !shard_.handover.leaving()) commands_.Withdraw(MetadataCommand::Kind::kForget);
}

}  // namespace clusterkit::record
