#include "service/replication/restart_check.h"

#include <algorithm>
#include <cstddef>

namespace clusterkit {

void RestartCheck::OnFollow(const FollowMessage& follow) {
  Told told{std::nullopt, follow.committed, follow.copy};
  if (!follow.ends.empty() && follow.ends.front() != Position()) told.end = follow.ends.front();
  told_[follow.node] = told;
}

RestartCheck::Decision RestartCheck::Judge(const Situation& situation) const {
  using Kind = Decision::Kind;
  const ShardMembers::Replica& self = situation.members.self;
  Decision yield{Kind::kBehind};
  size_t members = 1, witnesses = 1;
  bool awaited = false;        // A node that may be alive has not told yet.
  bool member_silent = false;  // An in-sync replica has not told, whether it is alive or not.
  bool further = false, member_further = false;
  for (const ShardMembers::Replica& node : situation.members.replicas) {
    if (node.id == self.id || node.shard != self.shard) continue;
    const bool member = situation.in_sync.AdmitsCopyAt(node.id);
    const bool online = node.health == Health::kOnline;
    members += member ? 1 : 0;
    const auto found = told_.find(node.id);
    if (found == told_.end()) {
      awaited = awaited || node.health != Health::kFail;
      member_silent = member_silent || member;
      continue;
    }
    const Told& told = found->second;
    if (told.committed > situation.own) yield.kind = Kind::kDamaged;
    yield.furthest = std::max({yield.furthest, told.committed, told.end.value_or(Position())});
    if (told.end && *told.end > situation.own) {
      further = true;
      // After a snapshot the node has another copy than the one that the voters would elect.
      const bool known = situation.in_sync.Admits({node.id, told.copy});
      member_further = member_further || (known && online && !node.no_failover);
      if (online) yield.successors.push_back(node.id);
    } else if (told.end && member) {
      ++witnesses;
    }
  }
  if (yield.kind == Kind::kDamaged) return yield;
  const bool proven = 2 * witnesses > members;
  if (!situation.waited) {
    // The set itself may be an old one, if a state file went back too. So all nodes are heard.
    if (awaited) return {Kind::kWait};
    if (further && !(proven && situation.yielded)) return yield;
    return {proven || !member_silent ? Kind::kLead : Kind::kWait};
  }
  if (proven) return {Kind::kLead};
  if (member_further) return yield;
  return {member_silent || further ? Kind::kWait : Kind::kLead};
}

}  // namespace clusterkit
