// What a node tells of itself: events with their causes, metrics, and traces of decisions.

#ifndef CLUSTERKIT_MEMBERSHIP_TELEMETRY_H_
#define CLUSTERKIT_MEMBERSHIP_TELEMETRY_H_

#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "membership/causes.h"
#include "membership/links.h"
#include "membership/meter.h"
#include "membership/ready.h"
#include "membership/topology.h"

namespace clusterkit {

class Telemetry {
 public:
  // All arguments must outlive this object.
  Telemetry(Topology& topology, Ready& ready, const Instant& now)
      : topology_(topology), ready_(ready), now_(now) {}

  void BeginInput() { causes_.BeginInput(); }
  void Emit(Event event);
  void Tell(RecordEvent event) { ready_.record_events.push_back(std::move(event)); }
  // Records that the frame just received on `link` is ignored.
  void Ignore(const Link& link, FrameRefusal reason) { Ignore(link.id, link.peer, reason); }
  void Ignore(LinkId link, const std::optional<NodeId>& peer, FrameRefusal reason);
  void Forget(const NodeId& node) { causes_.Forget(node); }
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const {
    return causes_.RemembersOnly(known) && meter_.RemembersOnly(known);
  }

  Meter& meter() { return meter_; }
  const Meter& meter() const { return meter_; }

  // A trace record costs copies, so callers ask first.
  bool tracing() const { return tracing_; }
  void SetTracing(bool on) { tracing_ = on; }
  template <typename Detail>
  void Trace(Detail detail) {
    ready_.trace.push_back({now_, causes_.last(), std::move(detail)});
  }

 private:
  Topology& topology_;
  Ready& ready_;
  const Instant& now_;
  Causes causes_;
  Meter meter_;
  bool tracing_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_TELEMETRY_H_
