#include "service/single/joining.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace clusterkit {
namespace {

// Nodes that start together know each other within this time.
constexpr absl::Duration kAcquaintance = absl::Seconds(3);
// Links to peers that have kept their addresses are up within this time.
constexpr absl::Duration kFirstDials = absl::Milliseconds(500);
// Members dial the address of a missing founder ten times a second, or more.
constexpr absl::Duration kLongestListening = absl::Seconds(2);

}  // namespace

Joining::Joining(ServiceContext& context, Founding founding)
    : context_(context), founding_(std::move(founding)), began_(context.Now()) {
  if (!context_.started()) return;
  const std::optional<std::string> tag = FounderTag(founding_, context_.node().options().bus);
  if (!tag) return;
  Options options = context_.node().options();
  options.details.metadata[Service::kFounder] = *tag;
  // If the metadata has no room, the other founders go by the order of their own lists.
  (void)context_.node().Reconfigure(options);
}

void Joining::Tick(bool has_data) {
  const std::shared_ptr<const ClusterView> view = context_.View();
  const Instant now = context_.Now();
  founding_.allow_record = context_.node().options().allow_record;
  const auto meet = [&](const std::vector<Endpoint>& buses) {
    if (buses.empty() || now - met_at_ < context_.node().options().HandshakeTimeout()) return;
    met_at_ = now;
    for (const Endpoint& bus : buses) (void)context_.node().Meet(bus);
  };
  const auto explain = [&](const std::string& why) {
    if (!why.empty() && now - began_ > kAcquaintance) context_.Say(absl::UnavailableError(why));
  };
  if (view->node_count() > 1 && now - began_ > kFirstDials && pace_.Due(view->node_count(), now)) {
    meet(FoundersToMeetAgain(founding_, *view));
    if (view->record() != nullptr && view->record()->member)
      NoteMissingFounders(founding_, *view, missing_);
    meet({missing_.begin(), missing_.end()});
    if (const auto former = FormerSelf(founding_, *view)) (void)context_.node().Forget(*former);
    // A replica with data is elected instead.
    const auto primary = has_data ? std::nullopt : ReturnedPrimary(founding_, *view);
    if (primary) (void)context_.node().Replicate(*primary);
  }
  if (placed_) return;
  if (!slots_owned_since_ && view->slots().AssignedCount() == kSlotCount) {
    slots_owned_since_ = now;
  }
  founding_.patient = now - slots_owned_since_.value_or(now) < kAcquaintance;
  founding_.listens =
      founding_.founders.size() == 1 &&
      now - began_ < std::min(context_.node().options().node_timeout, kLongestListening);
  if (now < asked_until_ && view->self().role == Role::kPrimary) return;
  const FoundingStep step = NextFoundingStep(founding_, context_.node().options().bus, *view);
  if (const auto* nodes = std::get_if<MeetNodes>(&step)) {
    meet(nodes->buses);
    explain(nodes->why);
  } else if (const auto* wait = std::get_if<WaitForOthers>(&step)) {
    explain(wait->why);
  } else if (const auto* take = std::get_if<TakeSlots>(&step)) {
    (void)context_.node().AddSlots(take->slots);
  } else if (const auto* follow = std::get_if<FollowPrimary>(&step)) {
    (void)context_.node().Replicate(follow->primary);
    if (view->record() != nullptr) asked_until_ = now + context_.node().options().RoundLength();
  } else {
    placed_ = true;
  }
}

}  // namespace clusterkit
