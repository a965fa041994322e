#include "sim/pods/group_watch.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "model/record_content.h"

namespace clusterkit::sim {

const FoundedGroup* GroupWatch::Look(Pod& pod) {
  if (pod.Runs()) by_id_[pod.machine->node()->view()->self().id] = &pod;
  const std::shared_ptr<const record::Hosting> metadata = pod.Metadata();
  Seen& seen = seen_[&pod];
  if (metadata == nullptr || !metadata->version->content->decides()) {
    seen = {};
    return nullptr;
  }
  const FoundedGroup& group = GroupOf(pod, *metadata->version);
  const FoundedGroup* member_of = metadata->admitted ? &group : nullptr;
  if (std::exchange(seen.member_of, member_of) != member_of) seen.member_since = world_.now();
  if (std::exchange(seen.version, metadata->version) == metadata->version) return &group;
  for (const record::Member& member : seen.version->content->members) {
    const Pod* other = PodOf(member.seat.node);
    if (other != nullptr && other->app != pod.app) {
      world_.Break("applications-stay-apart",
                   absl::StrCat(pod.name, " has metadata in which ", other->name, " is a member"));
    }
  }
  return &group;
}

// A process may have taken its id since the last look at it.
const Pod* GroupWatch::PodOf(const NodeId& id) {
  if (!by_id_.contains(id)) {
    for (const Pod& pod : world_.pods()) {
      if (pod.Runs()) by_id_[pod.machine->node()->view()->self().id] = &pod;
    }
  }
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

const FoundedGroup& GroupWatch::GroupOf(const Pod& pod, const record::Version& version) {
  const FoundedGroup*& known = by_cluster_[version.cluster];
  if (known != nullptr) return *known;
  const record::Content& content = *version.content;
  if (const auto parent = by_cluster_.find(content.generation.parent);
      content.generation.count > 0 && parent != by_cluster_.end())
    return *(known = parent->second);
  FoundedGroup& group = groups_.emplace_back();
  group.number = groups_.size();
  group.app = pod.app;
  group.seen_at = world_.now();
  std::string names;
  for (const record::Member& member : content.members) {
    const Pod* founder = PodOf(member.seat.node);
    if (founder == nullptr) continue;
    group.founders.push_back(founder);
    absl::StrAppend(&names, " ", founder->name);
  }
  world_.Trace("", absl::StrCat("# group ", group.number, " is founded by", names));
  JudgeFounding(group);
  return *(known = &group);
}

void GroupWatch::JudgeFounding(FoundedGroup& group) const {
  const std::vector<const Pod*>& founders = group.founders;
  // A lookup, a dial that has to time out first, and the ballot take no longer.
  const Instant now = world_.now(), lately = now - 2 * world_.node_timeout();
  // A fault may have come between the founders' decision and its end.
  const bool troubled = std::ranges::any_of(
      founders, [&](const Pod* pod) { return !pod->Runs() || pod->troubled_until > lately; });
  group.not_before = now - (troubled ? absl::Seconds(30) : absl::Milliseconds(500));
  const bool overruled = std::ranges::any_of(founders, &Pod::overruled);
  group.too_few = !overruled && std::ssize(founders) < world_.setup().expect;
  for (const Pod* member : world_.Living(group.app)) {
    const auto seen = seen_.find(member);
    if (seen == seen_.end() || seen->second.member_of == nullptr) continue;
    // A member in the names of all founders stops them, whether it answers or not.
    const auto lists_member = [&](const Pod* founder) {
      return founder != member &&
             PodWorld::ListedSince(*founder, *member) <=
                 std::max(group.not_before - 2 * world_.node_timeout(), founder->started_at);
    };
    if (!overruled && seen->second.member_since < group.not_before - 2 * world_.node_timeout() &&
        std::ranges::all_of(founders, lists_member)) {
      group.overlooked[seen->second.member_of->number] =
          absl::StrCat("all founders had the member ", member->name, " in their name");
    }
    for (const Pod* founder : founders) {
      const Instant findable =
          std::max({PodWorld::InTouchSince(*founder, *member), seen->second.member_since,
                    PodWorld::ListedSince(*founder, *member)});
      if (founder == member || findable > std::max(lately, founder->started_at)) continue;
      group.overlooked[seen->second.member_of->number] =
          absl::StrCat("the founder ", founder->name, " had the member ", member->name,
                       " in its name and within reach");
    }
  }
}

std::string GroupWatch::WhyAvoidable(const FoundedGroup& one, const FoundedGroup& other) {
  const FoundedGroup& younger = one.number > other.number ? one : other;
  const FoundedGroup& elder = one.number > other.number ? other : one;
  if (const auto found = younger.overlooked.find(elder.number); found != younger.overlooked.end())
    return found->second;
  return younger.too_few || elder.too_few ? "there were fewer founders than expected" : "";
}

std::vector<const Pod*> GroupWatch::HeardBy(const Pod& pod) const {
  const std::shared_ptr<const record::Hosting> own = pod.Metadata();
  std::vector<const Pod*> heard;
  for (const Pod* other : world_.Living(pod.app)) {
    const std::shared_ptr<const record::Hosting> theirs = other->Metadata();
    if (own != nullptr && theirs != nullptr && theirs->version->cluster == own->version->cluster &&
        (other == &pod || (theirs->admitted && world_.Reach(pod, *other))))
      heard.push_back(other);
  }
  return heard;
}

}  // namespace clusterkit::sim
