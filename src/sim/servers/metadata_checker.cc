#include "sim/servers/metadata_checker.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "metadata/control_message.h"
#include "metadata/hosting.h"

namespace clusterkit::sim {
namespace {

const metadata::Hosting* HostingOf(const ClusterView& view) {
  return view.record() != nullptr ? view.record()->hosting.get() : nullptr;
}

}  // namespace

MetadataChecker::MetadataChecker(Deployment& all, Violations& violations,
                                 std::function<void(const Moment&)> on_moment)
    : all_(all), violations_(violations), on_moment_(std::move(on_moment)) {
  all.cluster.AddTurnSink([this](const Name& name) { Look(name); });
  all.cluster.AddEventSink([this](const Cluster::TracedEvent& traced) {
    if (newest_ == nullptr && std::holds_alternative<SlotsRebound>(traced.event))
      on_moment_({"founding", traced.node, all_.cluster.names().back()});
  });
  CheckLeases();
}

bool MetadataChecker::Leads(const Name& name, SlotId slot) const {
  return newest_ != nullptr &&
         std::ranges::any_of(newest_->content->shards, [&](const metadata::ShardDescriptor& shard) {
           return shard.slots.Contains(slot) && shard.primary == all_.cluster.IdOf(name);
         });
}

std::optional<Instant> MetadataChecker::LeftInSyncSetAt(const std::vector<Name>& names,
                                                        SlotId slot) const {
  if (newest_ == nullptr) return std::nullopt;
  std::optional<Instant> first;
  for (const metadata::ShardDescriptor& shard : newest_->content->shards) {
    if (!shard.slots.Contains(slot) || shard.in_sync.open()) continue;
    for (const CopyId& copy : shard.in_sync.members) {
      const Name machine = all_.MachineOf(copy.node);
      if (std::ranges::contains(names, machine)) return std::nullopt;
    }
    for (const Name& name : names) {
      const auto until = in_sync_until_.find({shard.id, name});
      if (until != in_sync_until_.end() && all_.site(name).volume.shards.contains(shard.id))
        first = std::min(first.value_or(until->second), until->second);
    }
  }
  return first;
}

void MetadataChecker::Look(const Name& name) {
  if (!all_.cluster.Running(name)) return;
  const std::shared_ptr<const ClusterView> view = all_.cluster.node(name).view();
  const metadata::Hosting* hosting = HostingOf(*view);
  if (hosting == nullptr) return;
  metadata::VersionPtr& seen = seen_[name];
  if (seen == hosting->version) return;
  seen = hosting->version;
  const std::pair identity(seen->stamp.term, seen->content->mark);
  if (chain_.try_emplace({seen->cluster, seen->stamp.number}, identity).first->second != identity) {
    violations_.push_back(
        {"one-chain", absl::StrCat(name, " has committed another version ", seen->stamp.number)});
  }
  Follow(seen);
}

void MetadataChecker::Follow(const metadata::VersionPtr& version) {
  if (newest_ == nullptr) {
    newest_ = version;
    return;
  }
  const auto age = [](const metadata::Version& of) {
    return std::tuple(of.content->generation.count, of.stamp);
  };
  if (version->cluster != newest_->cluster &&
      version->content->generation.count == newest_->content->generation.count) {
    return violations_.push_back({"one-cluster", "the nodes have founded two clusters"});
  }
  if (age(*version) <= age(*newest_)) return;
  const metadata::VersionPtr before = std::exchange(newest_, version);
  if (before->stamp.term != version->stamp.term) {
    ++terms_;
    all_.Trace(Controller(), absl::StrCat("is the controller of term ", version->stamp.term));
  }
  FollowInSyncSets(*before->content, *version->content);
  CheckZones(*version->content);
  FindMoments(*before, *version);
}

void MetadataChecker::FindMoments(const metadata::Version& before, const metadata::Version& after) {
  const metadata::Content& content = *after.content;
  const auto machine = [&](const NodeId& node) { return all_.MachineOf(node); };
  for (const metadata::MemberId& voter : after.voters) {
    if (!before.HasVoter(voter)) on_moment_({"voters", all_.MachineOf(voter.node), Controller()});
  }
  content.shards.ForEachChange(before.content->shards, [&](const metadata::ShardDescriptor* was,
                                                           const metadata::ShardDescriptor* is) {
    if (is == nullptr) return;
    const Name primary = machine(is->primary);
    if (all_.tracing()) {
      std::string copies;
      for (const CopyId& copy : is->in_sync.members)
        absl::StrAppend(&copies, " ", machine(copy.node));
      all_.Trace(primary, absl::StrCat("leads shard ", is->id.ToHex().substr(0, 8), " with ",
                                       SlotSet(is->slots).Count(), " slots in term ",
                                       is->term.value, "; in sync:", copies));
    }
    if (const metadata::ShardDescriptor* parent = content.Find(is->parent);
        parent != nullptr && (was == nullptr || !(was->slots == is->slots)))
      on_moment_({was == nullptr ? "split" : "handoff", primary, machine(parent->primary)});
    if (was == nullptr) return;
    if (is->revocation && was->revocation != is->revocation)
      on_moment_({"revocation", primary, Controller()});
    if (content.group && was->fenced_at != is->fenced_at)
      on_moment_({"fence", primary, Controller()});
    if (was->primary != is->primary) on_moment_({"election", primary, machine(was->primary)});
    if (was->successor != is->successor && !is->successor.IsZero())
      on_moment_({"handover", machine(is->successor), primary});
  });
  content.hosted.ForEachChange(
      before.content->hosted, [&](const metadata::Replica* was, const metadata::Replica* is) {
        if (was != nullptr || !is->filling) return;
        const metadata::ShardDescriptor& shard = *content.Find(is->id.shard);
        on_moment_({"copy", machine(is->id.node), machine(shard.primary)});
      });
}

void MetadataChecker::FollowInSyncSets(const metadata::Content& before,
                                       const metadata::Content& after) {
  after.shards.ForEachChange(before.shards, [&](const metadata::ShardDescriptor* was,
                                                const metadata::ShardDescriptor* /*is*/) {
    if (was == nullptr) return;
    for (const CopyId& copy : was->in_sync.members) {
      const Name machine = all_.MachineOf(copy.node);
      in_sync_until_[{was->id, machine}] = all_.cluster.now();
    }
  });
}

// A safe write waits for a whole in-sync set, so each set shows which zones have the write.
void MetadataChecker::CheckZones(const metadata::Content& content) {
  if (all_.site(all_.cluster.names().front()).options.service.placement.min_zones < 2) return;
  for (const metadata::ShardDescriptor& shard : content.shards) {
    std::set<std::string> zones;
    for (const CopyId& copy : shard.in_sync.members) {
      const Name machine = all_.MachineOf(copy.node);
      if (all_.Has(machine)) zones.insert(all_.site(machine).options.zone);
    }
    if (shard.in_sync.open() || zones.size() > 1) continue;
    return violations_.push_back(
        {"two-zones",
         absl::StrCat("the in-sync set of shard ", shard.id.ToHex(), " lies within one zone")});
  }
}

// A paused process counts, because it may go on at any time.
void MetadataChecker::CheckLeases() {
  std::map<ShardId, Name> servers;
  for (const Name& name : all_.Running()) {
    const std::shared_ptr<const ClusterView> view = all_.cluster.node(name).view();
    const metadata::Hosting* hosting = HostingOf(*view);
    if (hosting == nullptr) continue;
    const Instant now = all_.cluster.LocalNow(name);
    for (const auto& [shard, held] : hosting->leases) {
      if (held.lease->until() <= now) continue;
      const auto [server, alone] = servers.try_emplace(shard, name);
      if (alone) continue;
      return violations_.push_back(
          {"one-server",
           absl::StrCat(name, " and ", server->second, " have a lease for shard ", shard.ToHex())});
    }
  }
  all_.After(absl::Milliseconds(100), [this] { CheckLeases(); });
}

std::vector<metadata::VersionPtr> MetadataChecker::Possible() const {
  std::vector<metadata::VersionPtr> versions;
  if (newest_ != nullptr) versions.push_back(newest_);
  for (const Name& name : all_.cluster.names()) {
    const std::optional<PersistentState> state = all_.cluster.DiskOf(name);
    const std::optional<metadata::Saved> saved =
        state ? metadata::DecodeSaved(state->record) : std::nullopt;
    if (!saved || !saved->raft) continue;
    const metadata::VersionPtr& accepted = saved->raft->accepted;
    if (newest_ == nullptr ||
        (accepted->cluster == newest_->cluster && accepted->stamp > newest_->stamp))
      versions.push_back(accepted);
  }
  return versions;
}

Name MetadataChecker::Controller() const {
  for (const Name& name : all_.Running()) {
    const std::shared_ptr<const ClusterView> view = all_.cluster.node(name).view();
    const metadata::Hosting* hosting = HostingOf(*view);
    if (hosting != nullptr && view->record()->controller == view->self().id && newest_ != nullptr &&
        hosting->version->stamp.term >= newest_->stamp.term)
      return name;
  }
  return "";
}

}  // namespace clusterkit::sim
