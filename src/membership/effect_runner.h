// Carries out what an engine has decided.

#ifndef CLUSTERKIT_MEMBERSHIP_EFFECT_RUNNER_H_
#define CLUSTERKIT_MEMBERSHIP_EFFECT_RUNNER_H_

#include "membership/effects.h"
#include "membership/part.h"

namespace clusterkit {

class EffectRunner : private Part {
 public:
  explicit EffectRunner(const Parts& parts);

  void Carry(Effects effects);

 private:
  Outbox& outbox_;
  Heartbeats& heartbeats_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_EFFECT_RUNNER_H_
