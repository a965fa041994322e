#ifndef KVSERVER_REPLICATION_NEWER_COMMANDS_H_
#define KVSERVER_REPLICATION_NEWER_COMMANDS_H_

#include "absl/functional/function_ref.h"
#include "kvserver/commands/command.h"
#include "kvserver/data/keyspace.h"

namespace kv {

// Redis 8 and Valkey 9 replicate commands that kvserver has not, also for old ones: HINCRBYFLOAT
// arrives as HSETEX. Calls `execute` with each of kvserver's commands that it takes to have the
// effect of `args`; mostly that is `args` itself. Conditions are left out, because a primary sends
// only what took effect. False as soon as `execute` is.
//
// `slots`: the keyspace, if it has an index of slots; otherwise null.
bool ApplyInKnownCommands(Args args, Keyspace* slots, absl::FunctionRef<bool(Args)> execute);

}  // namespace kv

#endif  // KVSERVER_REPLICATION_NEWER_COMMANDS_H_
