// The messages of quick detection. metadata/control_message.h encodes them.

#ifndef CLUSTERKIT_METADATA_PROBE_H_
#define CLUSTERKIT_METADATA_PROBE_H_

#include <cstdint>
#include <vector>

#include "clusterkit/types.h"

namespace clusterkit::metadata {

// Travels in Heartbeat::record instead of a ControlMessage. See health/quick_detector.h.
struct Probe {
  enum class Kind : uint8_t {
    kBeat,      // The receiver is to watch the sender.
    kLastBeat,  // The receiver is to watch the sender no longer.
    kAlert,     // To the voters: the beats of `subjects` are overdue.
    kQuestion,  // A voter asks for a sign of life.
    kAnswer,
    kVerdict,  // Between voters: `subjects` have not answered.
    kBusy,     // The sender lives, and answers nothing until a call of its host has ended.
  } kind = Kind::kBeat;
  std::vector<NodeId> subjects = {};  // At most kMaxMembers.
  bool resigns = false;  // With kBusy: for so long that the voters need another controller.
  friend bool operator==(const Probe&, const Probe&) = default;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_PROBE_H_
