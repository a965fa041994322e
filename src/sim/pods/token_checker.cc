#include "sim/pods/token_checker.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "metadata/content.h"

namespace clusterkit::sim {
namespace {

constexpr char kWrongClock[] = "a wrong clock was not outvoted";

}  // namespace

// The lower of two clocks counts, so it takes two right clocks to outvote one that is behind.
void TokenChecker::NoteClocks(const std::vector<const Pod*>& compared) {
  const size_t enough = world_.setup().wall_error < absl::ZeroDuration() ? 3 : 2;
  if (compared.size() < enough && std::ranges::any_of(compared, &Pod::wrong_clock))
    clock_has_decided_ = true;
}

// A controller reads the clocks at the beginning of its term, and waits a node timeout for them.
void TokenChecker::WatchControllers(int app) {
  if (world_.setup().wall_error == absl::ZeroDuration()) return;
  for (const Pod* pod : world_.Living(app)) {
    const std::shared_ptr<const metadata::Hosting> metadata = pod->Metadata();
    if (metadata == nullptr) continue;
    const std::shared_ptr<const ClusterView> view = pod->machine->node()->view();
    if (view->record()->controller != view->self().id) continue;
    const auto term = std::tuple(pod, metadata->version->cluster, metadata->version->stamp.term);
    const Instant began = terms_.try_emplace(term, world_.now()).first->second;
    if (world_.now() - began <= 2 * world_.node_timeout()) NoteClocks(groups_.HeardBy(*pod));
  }
}

void TokenChecker::OnGained(const Pod& pod, const FoundedGroup& group, const Grant& grant) {
  WatchControllers(pod.app);
  NoteClocks(group.founders);
  Past& past = pasts_[&pod];
  if (past.group != nullptr && past.group != &group) Inherit(pod, past, group);
  past = {&group, world_.now()};
  const Gain gain{world_.now(), &pod, &group, grant};
  for (const Gain& before : gains_) {
    if (before.grant.token >= grant.token && before.grant.slots.Intersects(grant.slots))
      JudgeFall(before, gain);
  }
  gains_.push_back(gain);
  const absl::Duration ahead =
      absl::FromUnixMicros(static_cast<int64_t>(grant.token)) - world_.TrueWallClock();
  if (ahead <= absl::Minutes(1) || world_.setup().arbiter) return;
  if (clock_has_decided_) return world_.Excuse(kWrongClock);
  world_.Break("one-clock-is-outvoted",
               absl::StrCat(pod.name, " gains a token that is ", absl::FormatDuration(ahead),
                            " ahead of the time"));
}

// A member knows its own tokens, and those that were given out a lease before it last had one.
void TokenChecker::Inherit(const Pod& pod, const Past& past, const FoundedGroup& group) {
  uint64_t& inherited = inherited_[&group];
  for (const Gain& gain : gains_) {
    if (gain.group == past.group && gain.at > restored_at_ &&
        (gain.pod == &pod || gain.at < past.owned_at - world_.node_timeout()))
      inherited = std::max(inherited, gain.grant.token);
  }
}

void TokenChecker::JudgeFall(const Gain& before, const Gain& gain) {
  std::string text = absl::StrCat(gain.pod->name, " gains slots with token ", gain.grant.token,
                                  ", which ", before.pod->name, " had with ", before.grant.token);
  const bool apart = before.group != gain.group && before.pod != gain.pod;
  const bool restored = before.at <= restored_at_;
  if (!world_.setup().arbiter && (apart || restored)) {
    if (clock_has_decided_) return world_.Excuse(kWrongClock);
    // Groups that live side by side know nothing of each other's tokens.
    if (!restored && before.at > gain.group->not_before) {
      const std::string why = GroupChecker::WhyAvoidable(*before.group, *gain.group);
      if (why.empty()) return world_.Excuse("a second group was unavoidable");
      absl::StrAppend(&text, " in another group, although ", why);
    }
  }
  world_.Break("tokens-grow", text);
}

std::string TokenChecker::WhyTooSmall(const FoundedGroup& group, uint64_t token) const {
  const auto found = inherited_.find(&group);
  if (found == inherited_.end() || token > found->second) return "";
  return absl::StrCat("token ", token, " is not above ", found->second, " of a merged group");
}

// --- GroupChecker
// ----------------------------------------------------------------------------------

const FoundedGroup* GroupChecker::Look(Pod& pod) {
  if (pod.Runs()) by_id_[pod.machine->node()->view()->self().id] = &pod;
  const std::shared_ptr<const metadata::Hosting> metadata = pod.Metadata();
  Seen& seen = seen_[&pod];
  if (metadata == nullptr || !metadata->version->content->decides()) {
    seen = {};
    return nullptr;
  }
  const FoundedGroup& group = GroupOf(pod, *metadata->version);
  const FoundedGroup* member_of = metadata->admitted ? &group : nullptr;
  if (std::exchange(seen.member_of, member_of) != member_of) seen.member_since = world_.now();
  if (std::exchange(seen.version, metadata->version) == metadata->version) return &group;
  for (const metadata::Member& member : seen.version->content->members) {
    const Pod* other = PodOf(member.id.node);
    if (other != nullptr && other->app != pod.app) {
      world_.Break("applications-stay-apart",
                   absl::StrCat(pod.name, " has metadata in which ", other->name, " is a member"));
    }
  }
  return &group;
}

// A process may have taken its id since the last look at it.
const Pod* GroupChecker::PodOf(const NodeId& id) {
  if (!by_id_.contains(id)) {
    for (const Pod& pod : world_.pods()) {
      if (pod.Runs()) by_id_[pod.machine->node()->view()->self().id] = &pod;
    }
  }
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

const FoundedGroup& GroupChecker::GroupOf(const Pod& pod, const metadata::Version& version) {
  const FoundedGroup*& known = by_cluster_[version.cluster];
  if (known != nullptr) return *known;
  const metadata::Content& content = *version.content;
  if (const auto parent = by_cluster_.find(content.generation.parent);
      content.generation.count > 0 && parent != by_cluster_.end())
    return *(known = parent->second);
  FoundedGroup& group = groups_.emplace_back();
  group.number = groups_.size();
  group.app = pod.app;
  group.seen_at = world_.now();
  std::string names;
  for (const metadata::Member& member : content.members) {
    const Pod* founder = PodOf(member.id.node);
    if (founder == nullptr) continue;
    group.founders.push_back(founder);
    absl::StrAppend(&names, " ", founder->name);
  }
  world_.Trace("", absl::StrCat("# group ", group.number, " is founded by", names));
  JudgeBootstrap(group);
  return *(known = &group);
}

void GroupChecker::JudgeBootstrap(FoundedGroup& group) const {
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

std::string GroupChecker::WhyAvoidable(const FoundedGroup& one, const FoundedGroup& other) {
  const FoundedGroup& younger = one.number > other.number ? one : other;
  const FoundedGroup& elder = one.number > other.number ? other : one;
  if (const auto found = younger.overlooked.find(elder.number); found != younger.overlooked.end())
    return found->second;
  return younger.too_few || elder.too_few ? "there were fewer founders than expected" : "";
}

std::vector<const Pod*> GroupChecker::HeardBy(const Pod& pod) const {
  const std::shared_ptr<const metadata::Hosting> own = pod.Metadata();
  std::vector<const Pod*> heard;
  for (const Pod* other : world_.Living(pod.app)) {
    const std::shared_ptr<const metadata::Hosting> theirs = other->Metadata();
    if (own != nullptr && theirs != nullptr && theirs->version->cluster == own->version->cluster &&
        (other == &pod || (theirs->admitted && world_.Reach(pod, *other))))
      heard.push_back(other);
  }
  return heard;
}

}  // namespace clusterkit::sim
