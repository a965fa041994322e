#include "sim/servers/allowance.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "clusterkit/service/report.h"
#include "service/copy/bookmark.h"
#include "sim/servers/rest.h"

namespace clusterkit::sim {

void Allowance::Watch(bool calm) {
  if (!calm || removing_ || !WhyNotWhole(all_).empty()) return whole_since_.reset();
  whole_since_ = whole_since_.value_or(all_.cluster.now());
  if (Steady()) hidden_loss_ = false;
}

bool Allowance::Steady() const {
  return whole_since_ && all_.cluster.now() - *whole_since_ >= absl::Seconds(1);
}

Name Allowance::Keeper(const NodeId& id) const {
  return lost_.contains(id) ? Name() : all_.MachineOf(id);
}

void Allowance::OnLost(const Name& name) {
  lost_.insert(all_.cluster.IdOf(name));
  whole_since_.reset();
}

// The metadata goes on naming a copy that a snapshot is replacing, while no other set has enough.
bool Allowance::IsIntact(const CopyId& copy, const record::Row& row,
                         const record::Content& content) const {
  const Name name = Keeper(RecordWatch::HolderOf(copy.node, row, content));
  if (name.empty()) return false;
  // Data in memory has no bookmark, so its process has to tell.
  if (!all_.on_disk() && all_.Serves(name)) {
    return std::ranges::none_of(all_.service(name).Report().shards, [&](const auto& shard) {
      return shard.placed.id == row.shard && shard.lost_here;
    });
  }
  const auto& stored = all_.site(name).volume.shards;
  const auto disk = stored.find(row.shard);
  if (disk == stored.end()) return true;
  const std::string text = disk->second->Bookmark();
  const absl::StatusOr<DecodedBookmark> bookmark = DecodeBookmark(text);
  return bookmark.ok() && bookmark->fields.copy == copy.number;
}

bool Allowance::SurvivesLoss(const record::Version& version) const {
  const record::Content& content = *version.content;
  const auto kept = [this](const record::Seat& voter) { return !Keeper(voter.node).empty(); };
  if (version.voters.size() < 3 || !std::ranges::all_of(version.voters, kept)) return false;
  return content.decides() && std::ranges::all_of(content.rows, [&](const record::Row& row) {
           if (content.group || !content.HasData(row)) return true;
           const auto is_kept = [&](const CopyId& copy) { return IsIntact(copy, row, content); };
           // A set that is open has had no safe write, and its first one may be on its way.
           if (row.in_sync.open())
             return content.IsHosted(row.primary) && row.most_copies >= 2 && lost_.empty();
           // The last of two copies waits for an operator if it restarts.
           const size_t needed = restarts_ && content.IsHosted(row.primary) ? 3 : 2;
           return row.in_sync.members.size() >= needed &&
                  std::ranges::all_of(row.in_sync.members, is_kept);
         });
}

bool Allowance::MayLose() const {
  const std::vector<record::VersionPtr> versions = record_.Possible();
  if (versions.empty()) return lost_.empty() && all_.cluster.names().size() >= 3;
  return !hidden_loss_ && std::ranges::all_of(versions, [this](const auto& version) {
    return SurvivesLoss(*version);
  });
}

bool Allowance::ServesWithout(const record::Version& version, const std::set<Name>& broken,
                              bool all_down) const {
  const record::Content& content = *version.content;
  const auto healed = [&](const NodeId& id) {
    return !Keeper(id).empty() && !broken.contains(Keeper(id));
  };
  const auto is_healed = [&](const record::Seat& voter) { return healed(voter.node); };
  if (!version.voters.IsQuorum(is_healed)) return false;
  std::vector<Name> voters;
  for (const record::Seat& voter : version.voters) {
    if (is_healed(voter)) voters.push_back(Keeper(voter.node));
  }
  if (content.group) return true;
  if (content.Owned().Count() < kSlotCount) return false;
  const ServerOptions& options = all_.site(all_.cluster.names().front()).options;
  const auto suffice = [&](const auto& machines) {
    std::set<std::string> zones;
    for (const Name& name : machines) zones.insert(all_.site(name).options.zone);
    return std::ssize(machines) >= options.node.min_copies &&
           std::ssize(zones) >= options.service.placement.min_zones;
  };
  return std::ranges::all_of(content.rows, [&](const record::Row& row) {
    if (!content.HasData(row)) return true;
    if (!content.IsHosted(row.primary)) return false;  // The first shards have yet to be made.
    std::set<Name> holders;
    size_t in_sync = 0;
    bool never_restarted = false;
    for (const record::Member& member : content.hosted) {
      const NodeId holder = RecordWatch::HolderOf(member.seat.node, row, content);
      if (member.shard != row.shard || member.leaving || !healed(holder)) continue;
      holders.insert(Keeper(holder));
      const auto named = std::ranges::find(row.in_sync.members, member.seat.node, &CopyId::node);
      if (!row.in_sync.open() &&
          (named == row.in_sync.members.end() || !IsIntact(*named, row, content)))
        continue;
      ++in_sync;
      never_restarted =
          never_restarted || (starts_.at(Keeper(holder)) == 1 && all_.Serves(Keeper(holder)));
    }
    const bool vouched = never_restarted || 2 * in_sync > row.in_sync.members.size();
    return in_sync > 0 && vouched && (suffice(holders) || (all_down && suffice(voters)));
  });
}

std::vector<record::VersionPtr> Allowance::WithLateSets(std::vector<record::VersionPtr> versions,
                                                        const std::set<Name>* led_by) const {
  if (record_.newest() == nullptr) return versions;
  for (record::VersionPtr& version : versions) {
    auto content = std::make_shared<record::Content>(*version->content);
    for (record::Row& row : content->rows) {
      const Name primary = Keeper(RecordWatch::HolderOf(row.primary, row, *version->content));
      if (led_by != nullptr && !led_by->contains(primary)) continue;
      const record::Row* later = std::as_const(*record_.newest()->content).Find(row.shard);
      if (later != nullptr && later->in_sync.term == row.term) row.in_sync = later->in_sync;
    }
    version = std::make_shared<record::Version>(
        record::Version{version->cluster, version->stamp, version->voters, std::move(content)});
  }
  return versions;
}

std::set<Name> Allowance::MayStayBroken(std::vector<Name> wanted, const std::set<Name>& down,
                                        const std::vector<record::VersionPtr>& versions) const {
  if (hidden_loss_ || record_.newest() == nullptr) return {};
  std::set<Name> broken;
  for (Name& name : wanted) {
    std::set<Name> more = broken;
    more.insert(std::move(name));
    const bool all_down = std::ranges::includes(down, more);
    const auto serves = [&](const auto& version) {
      return ServesWithout(*version, more, all_down);
    };
    if (std::ranges::all_of(versions, serves)) broken = std::move(more);
  }
  return broken;
}

}  // namespace clusterkit::sim
