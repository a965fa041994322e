// Carries out what an engine has decided.

#ifndef CLUSTERKIT_CORE_EFFECT_RUNNER_H_
#define CLUSTERKIT_CORE_EFFECT_RUNNER_H_

#include "core/part.h"
#include "engine/effects.h"

namespace clusterkit {

class EffectRunner : private Part {
 public:
  explicit EffectRunner(const Platform& platform);

  void Carry(Effects effects);

 private:
  Outbox& outbox_;
  Heartbeats& heartbeats_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_EFFECT_RUNNER_H_
