#include "sim/campaign/healing.h"

#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/strings.h"
#include "clusterkit/describe.h"
#include "metadata/control_message.h"

namespace clusterkit::sim {
namespace {

// A replica whose disk takes longer cannot be expected to be elected in time.
constexpr absl::Duration kGoodDisk = absl::Milliseconds(20);

std::vector<Name> Awake(const Cluster& cluster) {
  std::vector<Name> awake;
  for (const Name& name : cluster.names()) {
    if (cluster.Running(name) && !cluster.Paused(name)) awake.push_back(name);
  }
  return awake;
}

bool GoodLink(const Cluster& cluster, const Name& from, const Name& to) {
  const LinkFaults faults = cluster.FaultsBetween(from, to);
  const LinkFaults& usual = cluster.default_faults();
  return !faults.cut && !faults.stalled && !faults.refused && faults.reset_per_mille == 0 &&
         faults.latency <= usual.latency && faults.jitter <= usual.jitter;
}

// A node that has moved is not found where it was.
bool KnowsAddress(const Cluster& cluster, const Name& from, const Name& to) {
  const auto view = cluster.node(from).view();
  const NodeView* known = view->Find(cluster.IdOf(to));
  return known != nullptr && known->bus == cluster.BusOf(to);
}

bool GoodPair(const Cluster& cluster, const Name& a, const Name& b) {
  return GoodLink(cluster, a, b) && GoodLink(cluster, b, a) && KnowsAddress(cluster, a, b) &&
         KnowsAddress(cluster, b, a);
}

// No frame of one arrives at the other.
bool Apart(const Cluster& cluster, const Name& a, const Name& b) {
  return cluster.FaultsBetween(a, b).cut && cluster.FaultsBetween(b, a).cut;
}

// As many as can be found, by beginning with `first`, that all reach each other.
std::set<Name> Clique(const Cluster& cluster, const std::vector<Name>& awake, const Name& first) {
  std::set<Name> clique = {first};
  for (const Name& name : awake) {
    const bool fits = std::all_of(clique.begin(), clique.end(), [&](const Name& member) {
      return name == member || GoodPair(cluster, name, member);
    });
    if (fits && cluster.DiskFaultsOf(name).sync_latency <= kGoodDisk &&
        !cluster.DiskFaultsOf(name).fail) {
      clique.insert(name);
    }
  }
  return clique;
}

// It came back with an old state file.
bool OthersKnowGreaterEpoch(const Cluster& cluster, const std::vector<Name>& awake,
                            const NodeView& self) {
  return std::any_of(awake.begin(), awake.end(), [&](const Name& name) {
    const auto view = cluster.node(name).view();
    const NodeView* known = view->Find(self.id);
    return known != nullptr && known->role == Role::kPrimary && self.role == Role::kPrimary &&
           known->config_epoch > self.config_epoch;
  });
}

// Two may follow each other if one of them came back with an old state file.
bool FollowsReplica(const ClusterView& view) {
  const NodeView* primary = view.self().primary ? view.Find(*view.self().primary) : nullptr;
  return primary != nullptr && primary->role == Role::kReplica;
}

// A lost replica stays in the record, and in its in-sync set, until its shard has enough copies
// without it.
bool MustStay(const NodeView& node, const ClusterView& view, const Cluster& cluster,
              int min_copies) {
  if (view.record() == nullptr || node.health != Health::kFail || !node.primary) return false;
  const std::vector<Name> names = cluster.names();
  const auto runs_it = [&](const Name& name) { return cluster.IdOf(name) == node.id; };
  const auto living = std::ranges::count_if(view.nodes(), [&](const auto& other) {
    return other->shard == node.shard && other->health == Health::kOnline;
  });
  return std::ranges::none_of(names, runs_it) && !view.IsVoter(node.id) && living < min_copies;
}

// The node waits for the outcome of a switch to the record, which lost voters will not tell.
bool IsSealed(const Cluster& cluster, const Name& name) {
  const auto saved = metadata::DecodeSaved(cluster.DiskOf(name).value_or(PersistentState()).record);
  return saved && saved->raft && cluster.node(name).view()->record() == nullptr;
}

// A node that was given slots while it was alone has begun a cluster of its own, which the first
// refuses to meet. The operator resets the nodes of the smaller cluster, as the refusal says.
void ResetRivals(Cluster& cluster, const std::vector<Name>& awake) {
  if (awake.empty()) return;
  const auto size = [&](const Name& name) {
    const auto view = cluster.node(name).view();
    return std::pair(view->node_count(), view->slots().AssignedCount());
  };
  const auto largest = cluster.node(std::ranges::max(awake, {}, size)).view();
  SlotSet owned;
  for (const NodeView* owner : largest->slot_owners())
    owned.Add(largest->slots().SlotsOf(owner->id));
  for (const Name& name : awake) {
    const auto view = cluster.node(name).view();
    const auto is_shared = [&](const NodeView* owner) {
      return std::ranges::contains(largest->nodes(), owner->shard, &NodeView::shard);
    };
    const auto contests = [&](const NodeView* owner) {
      return owned.Intersects(view->slots().SlotsOf(owner->id));
    };
    if (std::ranges::any_of(view->slot_owners(), contests) &&
        std::ranges::none_of(view->slot_owners(), is_shared))
      (void)cluster.node(name).Reset(ResetMode::kSoft);
  }
}

absl::Status Wrong(const Name& observer, const std::string& what) {
  return absl::FailedPreconditionError(absl::StrCat(observer, ": ", what));
}

// Whether a majority of the voters that `member` knows is in the clique, and votes. A new voter
// that still abstains does not help, nor does it count beside the one that it replaces.
bool HasMajority(const Cluster& cluster, const std::set<Name>& clique, const Name& member) {
  const auto view = cluster.node(member).view();
  const auto is_here = [&](const NodeId& id) {
    return std::any_of(clique.begin(), clique.end(),
                       [&](const Name& name) { return cluster.IdOf(name) == id; });
  };
  // A list of voters counts from when it is accepted.
  const auto saved =
      metadata::DecodeSaved(cluster.DiskOf(member).value_or(PersistentState()).record);
  if (saved && saved->raft) {
    const auto sits_here = [&](const metadata::MemberId& member_id) {
      return is_here(member_id.node);
    };
    if (!saved->raft->accepted->voters.IsQuorum(sits_here)) return false;
  }
  int voting = 0;
  auto all = static_cast<int>(view->voters().size());
  for (const Name& name : clique) {
    const NodeId id = cluster.IdOf(name);
    if (!view->IsVoter(id)) continue;
    // A node that was reset has given its slots up, whatever the others believe.
    if (!cluster.node(name).view()->IsVoter(id)) continue;
    if (!cluster.node(name).Measure().now.abstaining) {
      ++voting;
      continue;
    }
    const auto replaced = [&](const NodeView* owner) {
      return owner->shard == view->Find(id)->shard && !is_here(owner->id);
    };
    if (std::any_of(view->slot_owners().begin(), view->slot_owners().end(), replaced)) --all;
  }
  return 2 * voting > all;
}

// Whether a voter is being swapped, and the clique lacks a majority of the former list or of the
// next. A view shows only the next. The latest version decides, because the others must follow it.
bool LacksQuorumOfSwap(const Cluster& cluster, const std::set<Name>& clique) {
  std::shared_ptr<const metadata::Version> latest;
  std::set<NodeId> here;
  for (const Name& name : clique) {
    here.insert(cluster.IdOf(name));
    const auto saved =
        metadata::DecodeSaved(cluster.DiskOf(name).value_or(PersistentState()).record);
    if (!saved || !saved->raft) continue;
    const auto& accepted = saved->raft->accepted;
    if (latest == nullptr || latest->stamp < accepted->stamp) latest = accepted;
  }
  const auto sits_here = [&](const metadata::MemberId& id) { return here.contains(id.node); };
  return latest != nullptr && latest->voters.swap && !latest->voters.IsQuorum(sits_here);
}

// A primary serves its slots if each node of its clique finds a majority of its voters there.
absl::Status CheckPrimariesServe(const Cluster& cluster, const Workload& workload,
                                 const std::vector<Name>& awake) {
  for (const Name& name : awake) {
    const auto view = cluster.node(name).view();
    if (view->self().role != Role::kPrimary || view->self().slot_count == 0) continue;
    if (view->data_missing() || view->serve_until() > cluster.LocalNow(name)) continue;
    // Such a host takes slots at any time, and then its heartbeats wait for its disk.
    const bool slow = cluster.DiskFaultsOf(name).sync_latency > kGoodDisk;
    if (slow && workload.GuardsMovingSlots()) continue;
    // With safe writes the only voter waits for a successor that it has voted for.
    if (cluster.node(name).options().safe_writes && view->voters().size() == 1) continue;
    const std::set<Name> clique = Clique(cluster, awake, name);
    const bool enough = std::all_of(clique.begin(), clique.end(), [&](const Name& member) {
      return HasMajority(cluster, clique, member);
    });
    if (enough) return Wrong(name, "owns slots, and does not serve them with a majority at hand");
  }
  return absl::OkStatus();
}

}  // namespace

bool SlotsMove(const Cluster& cluster) {
  const std::vector<Name> names = cluster.names();
  return std::any_of(names.begin(), names.end(), [&](const Name& name) {
    return cluster.node(name).view()->open_slots().plan().has_value();
  });
}

bool KnowsFailedNode(const Cluster& cluster) {
  return std::ranges::any_of(cluster.names(), [&](const Name& name) {
    if (!cluster.Running(name)) return false;
    const auto view = cluster.node(name).view();
    return std::ranges::count(view->nodes(), Health::kFail, &NodeView::health) > 0;
  });
}

bool DataIsMissing(const Cluster& cluster) {
  return std::ranges::any_of(cluster.names(), [&](const Name& name) {
    return cluster.Running(name) && cluster.node(name).view()->data_missing();
  });
}

std::vector<Name> ReplicasOfEmptyPrimaries(const Cluster& cluster) {
  std::vector<Name> replicas;
  for (const Name& name : cluster.names()) {
    if (!cluster.Running(name) || !cluster.node(name).view()->data_missing()) continue;
    for (const Name& replica : cluster.names()) {
      if (cluster.Running(replica) &&
          cluster.node(replica).view()->self().primary == cluster.IdOf(name))
        replicas.push_back(replica);
    }
  }
  return replicas;
}

absl::Status CheckWhole(Cluster& cluster) {
  for (const Name& name : cluster.names()) {
    if (!cluster.Running(name) || cluster.Paused(name)) return Wrong(name, "does not run");
  }
  CLUSTERKIT_RETURN_IF_ERROR(CheckAgreement(cluster));
  std::map<Epoch, Name> epochs;
  for (const Name& name : cluster.names()) {
    const auto view = cluster.node(name).view();
    for (const auto& node : view->nodes()) {
      if (MustStay(*node, *view, cluster, cluster.node(name).options().min_copies)) continue;
      if (node->health != Health::kOnline) {
        return Wrong(name,
                     absl::StrCat(cluster.NameOf(node->id), " is ", Av(Describe(node->health))));
      }
      const Name subject = cluster.NameOf(node->id);
      const std::vector<Name> names = cluster.names();
      if (std::find(names.begin(), names.end(), subject) == names.end() ||
          cluster.IdOf(subject) != node->id) {
        return Wrong(name, absl::StrCat("knows ", subject, ", which is no more"));
      }
    }
    const NodeView& self = view->self();
    if (FollowsReplica(*view)) return Wrong(name, "follows a replica");
    if (view->data_missing()) return Wrong(name, "owns slots without their data");
    if (self.role != Role::kPrimary || self.slot_count == 0) continue;
    const auto [other, unique] = epochs.try_emplace(self.config_epoch, name);
    if (!unique) {
      return Wrong(name, absl::StrCat("config epoch ", self.config_epoch.value, " is also ",
                                      other->second, "'s"));
    }
  }
  return absl::OkStatus();
}

SlotSet Repair(Cluster& cluster, Workload& workload) {
  const std::vector<Name> awake = Awake(cluster);
  ResetRivals(cluster, awake);
  std::set<NodeId> alive;
  for (const Name& name : awake) alive.insert(cluster.IdOf(name));
  for (const Name& name : awake) {
    Node& node = cluster.node(name);
    const auto view = node.view();
    const bool held_back = view->data_missing() || IsSealed(cluster, name);
    if (held_back && node.OverruleDataGuard().ok()) workload.OnOverruled(name);
    if (OthersKnowGreaterEpoch(cluster, awake, view->self())) (void)node.BumpEpoch();
    if (FollowsReplica(*view)) (void)node.Failover(FailoverMode::kTakeover);
    for (const auto& known : view->nodes()) {
      if (alive.contains(known->id)) continue;
      if (node.Forget(known->id).ok()) continue;
      // The last of a shard whose primary is no more begins anew.
      (void)node.Reset(ResetMode::kSoft);
      break;
    }
    for (const Name& other : awake) {
      if (other == name) continue;
      const auto now = node.view();  // Commands changed it.
      const NodeView* known = now->Find(cluster.IdOf(other));
      // Known, but silent: at another address, perhaps.
      if (known == nullptr || known->health != Health::kOnline) {
        (void)node.Meet(cluster.BusOf(other));
      }
    }
  }
  SlotSet nobodys = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
  std::optional<Name> taker;
  for (const Name& name : awake) {
    const auto view = cluster.node(name).view();
    if (view->self().role != Role::kPrimary || view->self().voting == Voting::kWitness) continue;
    nobodys.Remove(view->slots().SlotsOf(view->self().id));
    if (!taker) taker = name;
  }
  if (nobodys.Empty() || awake.empty()) return {};
  for (const Name& name : awake) {
    if (taker || cluster.node(name).view()->self().voting == Voting::kWitness) continue;
    taker = name;
    (void)cluster.node(name).Reset(ResetMode::kSoft);
  }
  if (!taker) return {};
  (void)cluster.node(*taker).CompleteImport(nobodys);
  return nobodys;
}

absl::Status CheckHealedInSpite(Cluster& cluster, const Workload& workload,
                                const std::set<Name>& halted, const std::set<Name>& too_old) {
  std::vector<Name> awake = Awake(cluster);
  std::erase_if(
      awake, [&](const Name& name) { return halted.contains(name) || !workload.HostAlive(name); });
  for (const Name& replica : awake) {
    const auto view = cluster.node(replica).view();
    const NodeView& self = view->self();
    if (self.role != Role::kReplica || self.no_failover || !self.primary) continue;
    if (too_old.contains(replica)) continue;
    const std::optional<Progress> progress = workload.ProgressOf(replica);
    if (!progress || !progress->synced) continue;
    const NodeView* primary = view->Find(*self.primary);
    if (primary == nullptr || primary->slot_count == 0) continue;
    const std::set<Name> clique = Clique(cluster, awake, replica);
    // Dead, stopped, hanging, or out of reach of everybody here.
    const Name owner = cluster.NameOf(primary->id);
    const bool lost =
        !cluster.Running(owner) || cluster.Paused(owner) || !workload.HostAlive(owner) ||
        std::all_of(clique.begin(), clique.end(),
                    [&](const Name& member) { return Apart(cluster, owner, member); });
    if (!lost) continue;
    int voters = 0;
    bool agreed = true;
    for (const Name& member : clique) {
      const auto theirs = cluster.node(member).view();
      // A new voter that still abstains may wait for somebody who is lost, too.
      const bool votes = !cluster.node(member).Measure().now.abstaining;
      if (votes && view->IsVoter(cluster.IdOf(member))) ++voters;
      agreed = agreed && theirs->voters() == view->voters() && !theirs->data_missing();
    }
    if (!agreed || voters < view->Quorum() || LacksQuorumOfSwap(cluster, clique)) continue;
    return Wrong(replica, absl::StrCat("follows ", owner, ", which is lost, with ", voters, " of ",
                                       view->voters().size(), " voters at hand"));
  }
  return CheckPrimariesServe(cluster, workload, awake);
}

}  // namespace clusterkit::sim
