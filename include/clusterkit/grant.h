// A grant tells your program that it owns some slots, and comes with a fencing token. The token is
// a number that you pass with each write, so that your database can refuse the late writes of a
// former owner. docs/groups.md and docs/fencing.md are the manual.
//
// The library makes four promises:
// 1. Each new owner of a slot gets a greater token than all earlier owners of that slot.
// 2. At any moment, TokenFor returns a token for a slot in at most one process, provided that the
//    clocks run at nearly the same rate.
// 3. For each slot that was gained, exactly one call of `revoked` or `lost` follows when the
//    ownership ends, unless your program destroys the node first. Slots that stay with their owner
//    keep their token, and cause no call.
// 4. Soon after a fault, each slot has an owner again, provided that a majority of the voters (the
//    nodes that decide on ownership) can reach each other. With an Arbiter, one member that reaches
//    the arbiter is enough.

#ifndef CLUSTERKIT_GRANT_H_
#define CLUSTERKIT_GRANT_H_

#include <cstdint>
#include <functional>

#include "absl/functional/any_invocable.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"

namespace clusterkit {

// Slots that this process owns or has owned, and their fencing token.
struct Grant {
  SlotSet slots;
  uint64_t token = 0;  // Above zero, and below 2^63.
};

// The callbacks that report changes of ownership. Any of them may be null. If a handler throws, the
// library reports a warning and proceeds as if the handler had returned.
//
// A Group calls its handlers in order on a separate thread, where they may block (see
// server/group.h). A Node or a Service calls its handlers on the node's thread. There a handler may
// call the node or the service, but must not destroy them and must not block. A slow handler causes
// a warning.
struct GrantHandlers {
  // Is called when this process has become the owner. TokenFor returns the token already.
  std::function<void(const Grant&)> gained = {};
  // Is called for a planned move, in which the owner hands its slots over in good order, after the
  // last SlotGuard on these slots has been destroyed. Finish your work on the slots, and then call
  // `release` from any thread. The token stays valid until then, unless the owner's lease (the time
  // for which the voters have confirmed it) runs out first. `release` may outlive the node. If this
  // handler is null, a planned move calls `lost` instead.
  std::function<void(const Grant&, absl::AnyInvocable<void() &&> release)> revoked = {};
  // Is called when the ownership has ended. TokenFor no longer returns the token, and another
  // process may own the slots already, so stop working on them at once.
  std::function<void(const Grant&)> lost = {};

  // How long a planned move waits for the guards and for `release` together. After this time the
  // move proceeds, with a warning. A move for balance overrules no guard: it leaves a slot with its
  // owner if the guards outlast half of this time. 1 ms to one hour.
  absl::Duration release_timeout = absl::Seconds(10);
  // If this is false, the successor of an unreachable owner does not wait for that owner's lease to
  // run out. Failover is then faster, but promise 2 no longer holds, so choose false only if your
  // database checks tokens. Give all nodes the same value.
  bool wait_for_leases = true;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GRANT_H_
