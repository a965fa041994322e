// What the members of a group tell each other in NodeDetails::metadata, beside their program's own
// pairs. partitions.h has a further tag.

#ifndef CLUSTERKIT_BASE_MEMBER_TAGS_H_
#define CLUSTERKIT_BASE_MEMBER_TAGS_H_

#include <string_view>

#include "clusterkit/options.h"

namespace clusterkit {

// It is there from GroupHandle::YieldSlots until the member can take slots again.
inline constexpr char kYieldsTag[] = "clusterkit:yields";

inline bool Yields(const NodeDetails& details) { return details.metadata.contains(kYieldsTag); }

// Whether the library has set this key, which neither the program nor an operator should see.
inline bool IsInternalTag(std::string_view key) {
  return key.starts_with("clusterkit:") || key == "seeking";  // Nodes of 0.4.0 set the latter.
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_MEMBER_TAGS_H_
