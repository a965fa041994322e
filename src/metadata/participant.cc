#include "metadata/participant.h"

#include <algorithm>
#include <utility>

#include "membership/heartbeats.h"
#include "membership/job.h"
#include "membership/own_role.h"
#include "metadata/command_queue.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

Participant::Participant(const Parts& parts, const ParticipantContext& context)
    : Part(parts),
      departure_(parts.departure),
      heartbeats_(parts.heartbeats),
      role_(parts.role),
      metadata_(context.metadata),
      commands_(context.commands) {}

void Participant::Assume(SlotsRebound rebound, const SlotSet& /*lost*/) {
  // A service that was founded before release 0.4 has stored some of its nodes as replicas.
  if (!IsPrimary()) role_.BecomePrimary(self().config_epoch, self().term);
  const ShardDescriptor* shard = metadata_.own_shard();
  if (shard != nullptr && shard->primary == table_.self_id()) {
    if (self().shard != shard->id) role_.RenameShard(shard->id);
    FollowEpochs(*shard, ConfigEpochChanged::Cause::kImport);
  }
  if (!rebound.changes.empty()) Emit(std::move(rebound));
}

void Participant::FollowEpochs(const ShardDescriptor& shard, ConfigEpochChanged::Cause cause) {
  if (shard.term > self().term) {
    role_.SetTerm(shard.term);
    heartbeats_.Announce();
  }
  if (shard.config_epoch > self().config_epoch)
    role_.SetConfigEpoch(shard.config_epoch, cause, std::nullopt);
}

Requests Participant::Decide() {
  commands_.EndFinished();
  Requests requests;
  requests.command = commands_.Next();
  return requests;
}

absl::Status Participant::Execute(const Command& /*command*/) {
  return RefuseSlotCommand(options_);
}

}  // namespace clusterkit::metadata
