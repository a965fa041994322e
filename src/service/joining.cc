// How this node finds its place, and its peers after a move: what founding.h decides, carried out.

#include <utility>
#include <variant>

#include "service/impl.h"

namespace clusterkit {
namespace {

// Nodes that start together know each other by then.
constexpr absl::Duration kAcquaintance = absl::Seconds(3);
// Links to peers that have kept their addresses are up by then.
constexpr absl::Duration kFirstDials = absl::Milliseconds(500);

}  // namespace

void Service::Impl::Join(Founding founding) {
  joining_ = Joining{std::move(founding), Now()};
  if (node_ == nullptr) return;
  const std::optional<std::string> tag = FounderTag(joining_->founding, node_->options().bus);
  if (!tag) return;
  Options options = node_->options();
  options.details.metadata[kFounder] = *tag;
  // If the metadata has no room, the other founders go by the order of their own lists.
  (void)node_->Reconfigure(options);
}

void Service::Impl::TakePlace() {
  Joining& joining = *joining_;
  const std::shared_ptr<const ClusterView> view = View();
  const Instant now = Now();
  const auto meet = [&](const std::vector<Endpoint>& buses) {
    if (buses.empty() || now - joining.met_at < node_->options().HandshakeTimeout()) return;
    joining.met_at = now;
    for (const Endpoint& bus : buses) (void)node_->Meet(bus);
  };
  const auto explain = [&](const std::string& why) {
    if (!why.empty() && now - joining.began > kAcquaintance) Say(absl::UnavailableError(why));
  };
  if (view->nodes().size() > 1 && now - joining.began > kFirstDials) {
    meet(FoundersToMeetAgain(joining.founding, *view));
  }
  if (joining.placed) return;
  if (!joining.slots_owned_since && view->slots().AssignedCount() == kSlotCount) {
    joining.slots_owned_since = now;
  }
  joining.founding.patient = now - joining.slots_owned_since.value_or(now) < kAcquaintance;
  const FoundingStep step = NextFoundingStep(joining.founding, node_->options().bus, *view);
  if (const auto* nodes = std::get_if<MeetNodes>(&step)) {
    meet(nodes->buses);
    explain(nodes->why);
  } else if (const auto* wait = std::get_if<WaitForOthers>(&step)) {
    explain(wait->why);
  } else if (const auto* take = std::get_if<TakeSlots>(&step)) {
    (void)node_->AddSlots(take->slots);
  } else if (const auto* follow = std::get_if<FollowPrimary>(&step)) {
    (void)node_->Replicate(follow->primary);
  } else {
    joining.placed = true;
  }
}

}  // namespace clusterkit
