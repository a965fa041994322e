#include "membership/effect_runner.h"

#include <utility>

#include "membership/heartbeats.h"
#include "membership/outbox.h"

namespace clusterkit {

EffectRunner::EffectRunner(const Parts& parts)
    : Part(parts), outbox_(parts.outbox), heartbeats_(parts.heartbeats) {}

void EffectRunner::Carry(Effects effects) {
  if (effects.save_first) outbox_.SaveFirst();
  for (Event& event : effects.events) Emit(std::move(event));
  for (auto& [to, body] : effects.messages) outbox_.SendTo(to, std::move(body));
  for (const NodeId& peer : effects.pings) heartbeats_.Ping(peer);
}

}  // namespace clusterkit
