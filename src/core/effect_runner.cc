#include "core/effect_runner.h"

#include <utility>

#include "core/heartbeats.h"
#include "core/outbox.h"

namespace clusterkit {

EffectRunner::EffectRunner(const Platform& platform)
    : Part(platform), outbox_(platform.outbox), heartbeats_(platform.heartbeats) {}

void EffectRunner::Carry(Effects effects) {
  if (effects.save_first) outbox_.SaveFirst();
  for (Event& event : effects.events) Emit(std::move(event));
  for (auto& [to, body] : effects.messages) outbox_.SendTo(to, std::move(body));
  for (const NodeId& peer : effects.pings) heartbeats_.Ping(peer);
}

}  // namespace clusterkit
