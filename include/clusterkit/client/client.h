// Calls a replicated service from any thread of any machine.
//
//   auto client = clusterkit::Client::Connect({{"10.0.0.1", 7001}, {"10.0.0.2", 7001}});
//   if (!client.ok()) return client.status();
//   absl::StatusOr<std::string> answer = (*client)->Write("apples", record);
//
// The servers need ServerOptions::serve_clients. docs/client.md is the manual.

#ifndef CLUSTERKIT_CLIENT_CLIENT_H_
#define CLUSTERKIT_CLIENT_CLIENT_H_

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/client_core.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit {

struct ClientOptions {
  // TLS, for servers with ServerOptions::client_security. Outlives the client. Null: no TLS.
  SecureChannels* security = nullptr;
  // How long Connect() waits for the first node. Zero: it returns at once, and calls wait instead.
  absl::Duration connect_timeout = absl::Seconds(5);
  // Of a call that states none. It should outlast a failover: see Options::node_timeout.
  absl::Duration timeout = absl::Seconds(30);
  ClientCoreOptions core = {};
  // For a log: hears why a connection has ended or failed, and of an exception in a callback. It is
  // called on the client's thread, and must not block. Null: nothing is logged.
  std::function<void(const absl::Status&)> on_notice = {};
};

struct CallOptions {
  // From now, for all attempts together. May be infinite. Unset: ClientOptions::timeout.
  std::optional<absl::Duration> timeout = {};
  // As Safety::kFast: the leader answers without the other copies, so a failover may undo a write.
  bool fast = false;
  // A read may have one of the next two, and is then not `fast`.
  //
  // The read waits until its answer differs from this, and otherwise ends with DeadlineExceeded.
  // IsUnchanged() tells whether that means "no change", or an outage.
  // The query runs again after each write to its slot and each StateMachine::Wake. A change that is
  // undone at once may be missed. This text and the query together must fit into a request.
  std::optional<std::string> until_not = {};
  // A replica may answer, in ClientCoreOptions::zone if possible. The answer shows committed writes
  // only: at least those acknowledged so long before the call, and those that this client has made
  // or seen. Zero or more; may be infinite. In an outage, copies answer for as long as this allows.
  std::optional<absl::Duration> max_age = {};
  // A stop request, from any thread, ends the call at once and frees its place at the node. The
  // result is Cancelled, or Unknown for a write that has been sent.
  std::stop_token stop = {};
};

// Thread-safe, and meant to be shared: it has one thread, and one connection to each node in use.
//
// A call follows moves and failovers, and is repeated until its timeout; a write still counts once.
// Without `max_age`, a call sees all safe writes that had returned when it began. Calls that are
// open at the same time may take effect in any order, even if one thread made them.
//
// A client's identity belongs to one process. A forked child may destroy a client that it has
// inherited, and connects a new one for its own calls.
//
// Errors:
//   Unknown             a write may have been executed, or may still be
// After all others nothing was changed:
//   DeadlineExceeded    the message says what the last attempt met
//   InvalidArgument     the request is too large, or its options contradict each other
//   ResourceExhausted   a limit, here or at the server, or full disks; the message says which
//   OutOfRange          the answer to a read is too long
//   Cancelled           by CallOptions::stop, or the client was destroyed
//   FailedPrecondition  a blocking call was made from a callback, or any call in a forked child
//   Unimplemented       the node is of an earlier release, which lacks this kind of call
//   any code            the state machine has failed the request with it
class Client {
 public:
  using Result = absl::StatusOr<std::string>;  // The answer of the state machine.
  using Done = ClientCore::Done;

  // A slot, or a key that stands for its slot. The key itself is not sent.
  struct Target {
    // NOLINTBEGIN(google-explicit-constructor): a call takes any of these.
    Target(SlotId id) : slot(id) {}
    Target(std::string_view key) : slot(SlotForKey(key)) {}
    Target(const std::string& key) : slot(SlotForKey(key)) {}
    Target(const char* key) : slot(SlotForKey(key)) {}
    // NOLINTEND(google-explicit-constructor)
    SlotId slot;
  };

  // `seeds` are the addresses that some nodes were started with; one that answers is enough.
  // docs/process.md tells what a client does with threads and signals.
  // InvalidArgument: a seed or an option is out of range. Unavailable: no seed has answered in
  // time. PermissionDenied, FailedPrecondition: all seeds refuse this client, or the system gives
  // no random numbers; the message says which. ResourceExhausted: no descriptor or thread is left.
  static absl::StatusOr<std::unique_ptr<Client>> Connect(const std::vector<Endpoint>& seeds,
                                                         const ClientOptions& options = {});
  // Finishes the open calls with Cancelled or Unknown, and waits for their callbacks. A callback
  // may destroy the client, but no other thread may still be able to begin a call.
  ~Client();

  // Has the state machine apply a record, or answer a query, and waits for the result.
  Result Write(Target target, std::string record, const CallOptions& options = {});
  Result Read(Target target, std::string query, const CallOptions& options = {});

  // Runs a query in each slot once, also while slots move, and gives the answers that are not empty
  // to `visit`: ascending, on the caller's thread, until it returns false. The answers come in
  // pages of one shard and about 256 KiB. Each page is a safe read with a timeout of its own, so
  // the whole is no snapshot. After an error the slots before the failed one have been visited.
  absl::Status ReadAll(const std::string& query,
                       absl::FunctionRef<bool(SlotId slot, std::string answer)> visit,
                       const CallOptions& options = {});

  // Asks who holds the grant of a slot, in a Group or a service: see grant.h. The owner itself
  // answers, so the call waits while the slot has none. Unimplemented: a node is of release 0.2.
  using Owner = client::Owner;
  absl::StatusOr<Owner> OwnerOf(Target target, const CallOptions& options = {});

  // Write and Read without waiting. If these return OK, `done` is called once, on the client's
  // thread. It must not block, and may make further asynchronous calls. It may be null. An
  // exception of `done` is caught, and goes to ClientOptions::on_notice. After an error nothing was
  // sent, and `done` is not called.
  absl::Status WriteAsync(Target target, std::string record, Done done,
                          const CallOptions& options = {});
  absl::Status ReadAsync(Target target, std::string query, Done done,
                         const CallOptions& options = {});

 private:
  class Impl;
  explicit Client(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CLIENT_CLIENT_H_
