// A planned stop or leave of this node, from the command to the event Departed.

#ifndef CLUSTERKIT_MEMBERSHIP_OWN_DEPARTURE_H_
#define CLUSTERKIT_MEMBERSHIP_OWN_DEPARTURE_H_

#include <optional>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/event.h"
#include "clusterkit/time.h"
#include "membership/effects.h"

namespace clusterkit {

// A departure waits until nothing ties the node to its cluster, or until its time is up. A node
// that is to stop then goes in any case. A node that is to leave stays if the cluster needs it.
//
// Thread-compatible.
class OwnDeparture {
 public:
  struct Ties {
    bool held = false;  // The node waits, but may go when its time is up.
    // Not OK: the node waits, and the departure ends with this error when its time is up.
    absl::Status obstacle = absl::OkStatus();
  };
  struct End {
    Effects effects;
    std::optional<Departure> gone;  // This node is to say and to do nothing more.
  };

  // Replaces a departure that is under way.
  Effects Begin(Departure kind, absl::Duration at_most, Instant now);
  // Returns how the departure is to end now, or nothing if it goes on.
  std::optional<absl::Status> Judge(const Ties& ties, Instant now) const;
  // Adds the end of the departure to `effects`, if one is under way.
  End Finish(absl::Status status, Effects effects = {});

  bool under_way() const { return kind_.has_value(); }
  bool leaving() const { return kind_ == Departure::kLeave; }  // The node goes for good.
  bool goes() const { return leaving() || kind_ == Departure::kStop; }
  Instant deadline() const { return kind_ ? until_ : Instant::InfiniteFuture(); }

 private:
  std::optional<Departure> kind_;
  Instant until_;
};

// The obstacle for a node whose copies the in-sync sets cannot spare.
inline absl::Status TooFewCopiesWouldBeLeft() {
  return absl::FailedPreconditionError("too few copies of safe writes would be left");
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_OWN_DEPARTURE_H_
