#include "service/agreed_clock.h"

#include <algorithm>
#include <vector>

namespace clusterkit {

// A sample puts the peer's origin into a range that is as wide as the sample may be old. So it
// changes what was believed only as far as it contradicts that.
void AgreedClock::Hear(const NodeId& peer, const Sample& sample, absl::Time own, Instant now) {
  const auto known = peers_.find(peer);
  if (sample.not_before > now || (known == peers_.end() && peers_.size() == kMostPeers)) return;
  const absl::Time earliest = sample.time - now.since_origin;
  const absl::Time latest = sample.time - sample.not_before.since_origin;
  const absl::Time believed =
      known != peers_.end() ? known->second.origin : Time(own, now) - now.since_origin;
  // A belief that is far off says nothing of where in the range the origin is.
  const absl::Time origin =
      believed > latest + kTolerance ? earliest : std::clamp(believed, earliest, latest);
  const bool is_new = peers_.insert_or_assign(peer, Peer{origin, now}).second;
  if (is_new || origin != believed) FindMedian(own, now);
}

void AgreedClock::FindMedian(absl::Time own, Instant now) {
  // A node that is cut off goes by what it has last heard.
  Instant newest = now - absl::Minutes(10);
  for (const auto& [id, peer] : peers_) newest = std::max(newest, peer.heard);
  std::erase_if(peers_,
                [&](const auto& peer) { return newest - peer.second.heard > absl::Seconds(5); });
  if (peers_.empty()) {
    *this = AgreedClock();
    return;
  }
  std::vector<absl::Time> origins;
  origins.reserve(peers_.size() + 1);
  for (const auto& [id, peer] : peers_) origins.push_back(peer.origin);
  // At first the earlier clock counts, because data that ends late can still end.
  const absl::Time earliest = std::min(own - now.since_origin, std::ranges::min(origins));
  guessed_ = origins.size() == 1 &&
             (guessed_ || (!course_ && own - now.since_origin - earliest > kTolerance));
  if (origins.size() % 2 == 1) origins.push_back(course_.value_or(earliest));
  std::ranges::sort(origins);
  least_ = origins[origins.size() / 2 - 1];
  greatest_ = origins[origins.size() / 2];
  course_ = std::clamp(own - now.since_origin, least_, greatest_);
}

void AgreedClock::Tick(absl::Time own, Instant now) {
  FindMedian(own, now);
  const absl::Duration error = course_ ? own - now.since_origin - *course_ : absl::ZeroDuration();
  const bool wrong = !guessed_ && absl::AbsDuration(error) >= absl::Seconds(5);
  error_ = wrong ? error : absl::ZeroDuration();
}

absl::Time AgreedClock::Time(absl::Time own, Instant now) const {
  return std::clamp(own, least_ + now.since_origin - kTolerance,
                    greatest_ + now.since_origin + kTolerance);
}

}  // namespace clusterkit
