// Joining carries out what founding.h decides: it places this node, and finds peers that moved.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_JOINING_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_JOINING_H_

#include <optional>
#include <set>

#include "base/pass_pace.h"
#include "service/context.h"
#include "service/single/founding.h"

namespace clusterkit {

class Joining {
 public:
  // `context` must outlive this object.
  Joining(ServiceContext& context, Founding founding);

  // What the node refuses now is tried again at the next tick. `has_data`: this node has a
  // complete copy of its shard.
  void Tick(bool has_data);
  bool placed() const { return placed_; }

 private:
  ServiceContext& context_;
  Founding founding_;
  Instant began_;
  bool placed_ = false;
  Instant met_at_ = Instant::InfinitePast();
  Instant asked_until_ = Instant::InfinitePast();  // The voters are still to answer a request.
  PassPace pace_;
  std::set<Endpoint> missing_;
  std::optional<Instant> slots_owned_since_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_JOINING_H_
