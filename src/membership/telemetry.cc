#include "membership/telemetry.h"

#include <optional>
#include <utility>

namespace clusterkit {

// Uses the last built view, so that an event is not taken for its own cause.
void Telemetry::Emit(Event event) {
  const ClusterView& view =
      topology_.last_view() != nullptr ? *topology_.last_view() : *topology_.View();
  meter_.OnEvent(event, view, now_);
  if (std::holds_alternative<ElectionEnded>(event) && meter_.HasJustWon())
    meter_.Await(topology_.table().Near(), view);
  ready_.events.push_back(causes_.Stamp(std::move(event), view, now_));
}

void Telemetry::Ignore(LinkId link, const std::optional<NodeId>& peer, FrameRefusal reason) {
  ++meter_.counts().frames_refused[reason];
  if (tracing_) Trace(FrameRefused{link, peer, reason});
}

}  // namespace clusterkit
