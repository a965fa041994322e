#include "membership/own_departure.h"

#include <algorithm>
#include <utility>

namespace clusterkit {

Effects OwnDeparture::Begin(Departure kind, absl::Duration at_most, Instant now) {
  Effects effects;
  if (kind_) {
    effects.events.emplace_back(
        Departed{*kind_, absl::CancelledError("replaced by another command")});
  }
  kind_ = kind;
  until_ = now + std::max(at_most, absl::ZeroDuration());
  return effects;
}

std::optional<absl::Status> OwnDeparture::Judge(const Ties& ties, Instant now) const {
  const bool waits = now < until_ && (ties.held || !ties.obstacle.ok());
  if (!kind_ || waits) return std::nullopt;
  return ties.obstacle;
}

OwnDeparture::End OwnDeparture::Finish(absl::Status status, Effects effects) {
  End end{std::move(effects), std::nullopt};
  if (!kind_) return end;
  const Departure kind = *std::exchange(kind_, std::nullopt);
  if (kind == Departure::kStop || (kind == Departure::kLeave && status.ok())) end.gone = kind;
  end.effects.events.emplace_back(Departed{kind, std::move(status)});
  return end;
}

}  // namespace clusterkit
