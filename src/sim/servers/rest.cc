#include "sim/servers/rest.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "metadata/hosting.h"
#include "sim/ballast.h"
#include "sim/servers/metadata_checker.h"
#include "sim/slot_text.h"

namespace clusterkit::sim {
namespace {

// As the first node that runs has it. Null: there is none.
metadata::VersionPtr AppliedVersion(Deployment& all) {
  const std::vector<Name> running = all.Running();
  if (running.empty()) return nullptr;
  const std::shared_ptr<const ClusterView> view = all.cluster.node(running.front()).view();
  return view->record() != nullptr && view->record()->hosting != nullptr
             ? view->record()->hosting->version
             : nullptr;
}

// The machine at which this node runs now, or an empty name.
Name RunsAt(Deployment& all, const NodeId& id) {
  const Name name = all.MachineOf(id);
  return all.Serves(name) && all.cluster.IdOf(name) == id ? name : "";
}

struct Tally {
  std::map<NodeId, std::string> zones;  // Of the nodes that run.
  std::map<NodeId, size_t> held, led;
};

std::string WhyMisplaced(const placement::Shard& shard, size_t wanted, Tally& tally) {
  std::set<std::string> used, zones;
  for (const auto& [id, zone] : tally.zones) zones.insert(zone);
  const size_t copies = std::min(wanted, tally.zones.size());
  size_t living = 0;
  for (const placement::Copy& copy : shard.copies) {
    // A copy on a lost node stays listed while no node could replace it.
    if (!tally.zones.contains(copy.node) && copies < wanted) continue;
    if (!tally.zones.contains(copy.node)) return "has a copy at a node that is gone";
    used.insert(tally.zones[copy.node]);
    ++tally.held[copy.node];
    ++living;
  }
  if (shard.split_from) return "takes slots";
  if (living != copies) return absl::StrCat("has ", living, " copies");
  if (used.size() != std::min(copies, zones.size())) return "uses too few zones";
  if (shard.successor || !tally.zones.contains(shard.primary)) return "changes its primary";
  ++tally.led[shard.primary];
  return "";
}

std::string WhyHostedNotAtRest(Deployment& all, const std::vector<Name>& running, size_t copies) {
  Tally tally;
  for (const Name& name : running)
    tally.zones[all.cluster.IdOf(name)] = all.site(name).options.zone;
  const std::vector<placement::Shard> shards = all.service(running.front()).shards();
  if (shards.size() < 2 * running.size()) return "there are too few shards";
  for (const placement::Shard& shard : shards) {
    if (const std::string why = WhyMisplaced(shard, copies, tally); !why.empty())
      return absl::StrCat("shard ", shard.id.ToHex(), " ", why);
  }
  for (const Name& name : running) {
    const NodeId id = all.cluster.IdOf(name);
    if (tally.led[id] > (shards.size() + running.size() - 1) / running.size() + 1)
      return absl::StrCat(name, " leads ", tally.led[id], " shards");
    for (const auto& [other, zone] : tally.zones) {
      // Placement bears a difference of 15 %.
      const size_t most = std::max(tally.held[other] + 1, tally.held[other] * 115 / 100);
      if (zone == tally.zones[id] && tally.held[id] > most)
        return name + " has more copies than another node of its zone";
    }
    // A node keeps the data of a shard that a recovery has dropped, and says so.
    const auto is_untold = [&](const auto& stored) {
      return !absl::StrContains(all.site(name).notices,
                                "keeps data of shard " + stored.first.ToHex()) ||
             std::ranges::contains(shards, stored.first, &placement::Shard::id);
    };
    const auto kept = std::ranges::count_if(all.site(name).volume.shards, is_untold);
    if (all.on_disk() && static_cast<size_t>(kept) != tally.held[id])
      return name + " keeps the data of a shard that has moved";
  }
  return "";
}

std::shared_ptr<StateMachine> MachineAt(Deployment& all, const NodeId& holder,
                                        const metadata::ShardDescriptor& shard) {
  const Name name = RunsAt(all, holder);
  if (name.empty()) return nullptr;
  return all.site(name).volume.Opened(shard.id);
}

}  // namespace

std::string WhyNotWhole(Deployment& all) {
  const metadata::VersionPtr version = AppliedVersion(all);
  if (version == nullptr) return "there is no record";
  const metadata::Content& content = *version->content;
  for (const Name& name : all.Running()) {
    if (!content.group && !all.service(name).status().ready) return name + " is not ready";
    const std::shared_ptr<const ClusterView> view = all.cluster.node(name).view();
    if (view->record() == nullptr || !view->record()->member) return name + " is no member";
    if (view->record()->version != version->stamp.number)
      return name + " has another version of the record";
  }
  for (const metadata::MemberId& voter : version->voters) {
    if (content.Find(voter.node)->id != voter) return "a voter has another life";
  }
  if (content.group) return "";
  if (content.hosted.empty()) return "there are no shards";
  for (const metadata::Replica& replica : content.hosted) {
    const metadata::ShardDescriptor& shard = *content.Find(replica.id.shard);
    const Name name = RunsAt(all, replica.id.node);
    if (name.empty() || !content.HasData(shard)) continue;
    if (shard.in_sync.open() || !shard.in_sync.AdmitsCopyAt(replica.id.node))
      return absl::StrCat("the copy of shard ", shard.id.ToHex(), " at ", name, " is not in sync");
  }
  return "";
}

std::string WhyNotAtRest(Deployment& all) {
  if (std::string why = WhyNotWhole(all); !why.empty()) return why;
  const metadata::VersionPtr version = AppliedVersion(all);
  return WhyHostedNotAtRest(all, all.Running(), version->content->copies);
}

std::string WhyCopiesDiffer(Deployment& all, const std::vector<SlotId>& slots) {
  for (const Name& name : all.Running()) {
    const absl::Status agreement = all.service(name).status().agreement;
    if (!agreement.ok()) return absl::StrCat(name, ": ", agreement.message());
  }
  const metadata::VersionPtr version = AppliedVersion(all);
  if (version == nullptr) return "there is no record";
  const metadata::Content& content = *version->content;
  for (const metadata::ShardDescriptor& shard : content.shards) {
    const SlotSet own = shard.slots;
    std::map<SlotId, std::pair<Name, std::string>> first;
    for (const CopyId& copy : shard.in_sync.members) {
      const NodeId holder = copy.node;
      const Name name = RunsAt(all, holder);
      if (name.empty()) continue;
      const std::shared_ptr<StateMachine> machine = MachineAt(all, holder, shard);
      if (machine == nullptr) return name + " has not opened an in-sync copy";
      for (const SlotId slot : slots) {
        if (!own.Contains(slot)) continue;
        const std::string data = TakeOut(*machine, slot);
        const auto& [other, theirs] = first.try_emplace(slot, name, data).first->second;
        if (data != theirs)
          return absl::StrCat("slot ", slot.value, " at ", name, " differs from that at ", other);
      }
    }
  }
  return "";
}

std::string WhySessionsStay(Deployment& all, const std::vector<SlotId>& slots) {
  const metadata::VersionPtr version = AppliedVersion(all);
  if (version == nullptr) return "there is no record";
  for (const metadata::ShardDescriptor& shard : version->content->shards) {
    const NodeId holder = shard.primary;
    const auto machine = MachineAt(all, holder, shard);
    const SlotSet own = shard.slots;
    for (const SlotId slot : slots) {
      if (machine == nullptr || !own.Contains(slot)) continue;
      const std::string left = machine->Read(slot, WithBallast::Sessions(0)).value_or("0");
      if (left != "0") return absl::StrCat("slot ", slot.value, " keeps ", left, " sessions");
    }
  }
  return "";
}

}  // namespace clusterkit::sim
