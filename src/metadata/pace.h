// How often a sparse cluster does work that grows with its members.
//
// Each pause grows alike, so the work takes the same share of a second at any size. A mesh has no
// pauses.

#ifndef CLUSTERKIT_METADATA_PACE_H_
#define CLUSTERKIT_METADATA_PACE_H_

#include "absl/time/time.h"
#include "metadata/content.h"

namespace clusterkit::metadata {

inline absl::Duration ForEachMember(absl::Duration each, const Content& content) {
  return content.sparse ? each * content.members.size() : absl::ZeroDuration();
}

// Between two slices of a wave, so that a wave does not hold up what arrives meanwhile.
inline constexpr absl::Duration kSlicePause = absl::Milliseconds(1);

// Between two rounds in which a voter tells all nodes its news.
inline absl::Duration WavePause(const Content& content) {
  return ForEachMember(absl::Microseconds(100), content);
}

// Between two drafts of the next version.
inline absl::Duration ProposalPause(const Content& content) {
  return ForEachMember(absl::Microseconds(10), content);
}

// Between two plans of where the hosted replicas belong.
inline absl::Duration PlanPause(const Content& content) {
  return ForEachMember(absl::Microseconds(500), content);
}

// Over which the nodes spread their dials to a voter.
inline absl::Duration DialSpread(const Content& content) {
  return ForEachMember(absl::Microseconds(250), content);
}

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_PACE_H_
