#include "membership/job.h"

#include <utility>

#include "membership/connections.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"

namespace clusterkit {

Job::Job(const Parts& parts)
    : Part(parts), departure_(parts.departure), effects_(parts.effects), parts_(parts) {}

void Job::AdvanceDeparture(OwnDeparture::Ties ties) {
  ties.held = ties.held || HasUntoldNews();
  if (auto verdict = departure_.Judge(ties, now_)) EndDeparture(*std::move(verdict));
}

void Job::EndDeparture(absl::Status status) { Carry(departure_.Finish(std::move(status))); }

bool Job::HasUntoldNews() const {
  return parts_.heartbeats.announcing() || parts_.outbox.saves().SyncPending();
}

void Job::Carry(OwnDeparture::End end) {
  if (end.gone) {
    serving_.Revoke();
    Connections& connections = parts_.connections;
    for (const LinkId link : connections.links().All()) {
      if (end.gone == Departure::kLeave)
        connections.Say(link, Goodbye{Goodbye::Reason::kLeaving, "leaves the cluster"});
      connections.Close(link);
    }
    parts_.process.gone = true;
  }
  effects_.Carry(std::move(end.effects));
}

absl::Status RefuseSlotCommand(const Options& options) {
  return absl::FailedPreconditionError(options.group ? "a group shares its slots by itself"
                                                     : "this cluster places its slots by itself");
}

}  // namespace clusterkit
