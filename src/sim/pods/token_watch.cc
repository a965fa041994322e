#include "sim/pods/token_watch.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"

namespace clusterkit::sim {
namespace {

constexpr char kWrongClock[] = "a wrong clock was not outvoted";

}  // namespace

// The lower of two clocks counts, so it takes two right clocks to outvote one that is behind.
void TokenWatch::NoteClocks(const std::vector<const Pod*>& compared) {
  const size_t enough = world_.setup().wall_error < absl::ZeroDuration() ? 3 : 2;
  if (compared.size() < enough && std::ranges::any_of(compared, &Pod::wrong_clock))
    clock_has_decided_ = true;
}

// A controller reads the clocks at the beginning of its term, and waits a node timeout for them.
void TokenWatch::WatchControllers(int app) {
  if (world_.setup().wall_error == absl::ZeroDuration()) return;
  for (const Pod* pod : world_.Living(app)) {
    const std::shared_ptr<const record::Hosting> metadata = pod->Metadata();
    if (metadata == nullptr) continue;
    const std::shared_ptr<const ClusterView> view = pod->machine->node()->view();
    if (view->record()->controller != view->self().id) continue;
    const auto term = std::tuple(pod, metadata->version->cluster, metadata->version->stamp.term);
    const Instant began = terms_.try_emplace(term, world_.now()).first->second;
    if (world_.now() - began <= 2 * world_.node_timeout()) NoteClocks(groups_.HeardBy(*pod));
  }
}

void TokenWatch::OnGained(const Pod& pod, const FoundedGroup& group, const Grant& grant) {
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
void TokenWatch::Inherit(const Pod& pod, const Past& past, const FoundedGroup& group) {
  uint64_t& inherited = inherited_[&group];
  for (const Gain& gain : gains_) {
    if (gain.group == past.group && gain.at > restored_at_ &&
        (gain.pod == &pod || gain.at < past.owned_at - world_.node_timeout()))
      inherited = std::max(inherited, gain.grant.token);
  }
}

void TokenWatch::JudgeFall(const Gain& before, const Gain& gain) {
  std::string text = absl::StrCat(gain.pod->name, " gains slots with token ", gain.grant.token,
                                  ", which ", before.pod->name, " had with ", before.grant.token);
  const bool apart = before.group != gain.group && before.pod != gain.pod;
  const bool restored = before.at <= restored_at_;
  if (!world_.setup().arbiter && (apart || restored)) {
    if (clock_has_decided_) return world_.Excuse(kWrongClock);
    // Groups that live side by side know nothing of each other's tokens.
    if (!restored && before.at > gain.group->not_before) {
      const std::string why = GroupWatch::WhyAvoidable(*before.group, *gain.group);
      if (why.empty()) return world_.Excuse("a second group was unavoidable");
      absl::StrAppend(&text, " in another group, although ", why);
    }
  }
  world_.Break("tokens-grow", text);
}

std::string TokenWatch::WhyTooSmall(const FoundedGroup& group, uint64_t token) const {
  const auto found = inherited_.find(&group);
  if (found == inherited_.end() || token > found->second) return "";
  return absl::StrCat("token ", token, " is not above ", found->second, " of a merged group");
}

}  // namespace clusterkit::sim
