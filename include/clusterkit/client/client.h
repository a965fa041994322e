// The client of a replicated service. It sends each request to the right node, and retries across
// failovers.
//
//   auto client = clusterkit::Client::Connect({{"10.0.0.1", 7001}, {"10.0.0.2", 7001}});
//   if (!client.ok()) return client.status();
//   absl::StatusOr<std::string> written = (*client)->Write("apples", request);
//   absl::StatusOr<std::string> answer = (*client)->Read("apples", query);
//
// The key, here "apples", only selects the slot, and with it the shard. The request and the query
// are bytes in your own format, which the service passes to your state machine.
//
// Link clusterkit::client. The servers must set ServerOptions::serve_clients. docs/client.md is the
// manual.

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

// The settings of a Client, for Client::Connect.
struct ClientOptions {
  // The TLS configuration, for servers that set ServerOptions::client_security. Not owned, and must
  // outlive the client. If this is null, the client uses no TLS.
  SecureChannels* security = nullptr;
  // How long Connect() waits for the first node to answer. With zero, Connect() returns at once,
  // and the first calls wait for the connection instead.
  absl::Duration connect_timeout = absl::Seconds(5);
  // The timeout of each call that does not set CallOptions::timeout. Make it longer than a failover
  // takes (see Options::node_timeout), so that callers see a delay instead of an error.
  absl::Duration timeout = absl::Seconds(30);
  // The limits on open calls, the client's zone, and further settings. See client_core.h.
  ClientCoreOptions core = {};
  // Is called with a message for your log when a connection has ended or failed, and when one of
  // your callbacks has thrown. It runs on the client's thread, and must not block. If this is null,
  // nothing is logged.
  std::function<void(const absl::Status&)> on_notice = {};
};

// The settings of one call. A read may set only one of `fast`, `until_not` and `max_age`. A write
// may set neither `until_not` nor `max_age`.
struct CallOptions {
  // The time for all attempts together, counted from the start of the call. May be infinite. If
  // this is unset, ClientOptions::timeout applies.
  std::optional<absl::Duration> timeout = {};
  // If true, the primary answers without waiting for its replicas, so a failover may undo the write
  // (see Safety::kFast). By default a call is safe: no failover undoes what it wrote or read.
  bool fast = false;
  // Makes a read wait until its answer differs from this text. Pass the last answer to watch for a
  // change. If the timeout comes first, the read returns DeadlineExceeded, and IsUnchanged() says
  // whether nothing changed or the service was unreachable.
  //
  // The server runs the query again after each write to the slot and after each StateMachine::Wake.
  // It may miss a change that is undone at once. This text and the query together must fit into one
  // request (ServiceOptions::max_request_bytes).
  std::optional<std::string> until_not = {};
  // Lets a replica answer a read with data that is at most this old. The client prefers a replica
  // in ClientCoreOptions::zone. The answer shows only committed writes. It includes every write
  // that was acknowledged at least `max_age` before the call, and every write that this client has
  // made or seen. During an outage, nodes keep answering for as long as their data is young enough.
  // Zero or more, and may be infinite.
  std::optional<absl::Duration> max_age = {};
  // Cancels the call. A stop request from any thread ends the call at once, and frees what the call
  // holds at the node. The result is Cancelled, or Unknown for a write that was already sent.
  std::stop_token stop = {};
};

// A Client is thread-safe, and one is enough for a process. It has one background thread, and one
// connection to each node that it uses.
//
// The client follows slots that move and primaries that fail over, and retries each call until the
// call's timeout. A write is executed at most once, however often it is retried. A call without
// `max_age` sees every safe write that had returned before the call began. Calls that are open at
// the same time may take effect in any order, even if one thread made them.
//
// A client's identity, by which servers recognize retries, belongs to one process. A forked child
// may destroy a client that it has inherited, but must connect a new client for its own calls.
//
// One error leaves the outcome open:
// - Unknown: the write may have been executed, or may still be executed later.
//
// After any other error, the call has changed nothing:
// - DeadlineExceeded: the timeout has passed. The message says why the last attempt failed.
// - InvalidArgument: the request is too large, or its options contradict each other.
// - ResourceExhausted: the client or the server has reached a limit, or the disks are full. The
//   message says which.
// - OutOfRange: the answer to a read is too long.
// - Cancelled: CallOptions::stop has ended the call, or the client was destroyed.
// - FailedPrecondition: a callback made a blocking call, or a forked child made any call.
// - Any code with which your state machine has failed the request.
class Client {
 public:
  using Result = absl::StatusOr<std::string>;  // The answer of the state machine.
  using Done = ClientCore::Done;

  // Says which slot a call goes to. Pass a SlotId, or a key, which is hashed to its slot. The key
  // itself is not sent, so put it into the request too if your state machine needs it.
  struct Target {
    // NOLINTBEGIN(google-explicit-constructor): a call takes any of these.
    Target(SlotId id) : slot(id) {}
    Target(std::string_view key) : slot(SlotForKey(key)) {}
    Target(const std::string& key) : slot(SlotForKey(key)) {}
    Target(const char* key) : slot(SlotForKey(key)) {}
    // NOLINTEND(google-explicit-constructor)
    SlotId slot;
  };

  // Creates a client. `seeds` are the addresses (ServerOptions::host and port) of some nodes. One
  // seed that answers is enough, because the client learns the other nodes from it. docs/process.md
  // describes the client's use of threads and signals.
  //
  // Errors:
  // - InvalidArgument: a seed or an option is out of range.
  // - Unavailable: no seed has answered within ClientOptions::connect_timeout.
  // - PermissionDenied or FailedPrecondition: all seeds refuse this client, or the operating system
  //   provides no random numbers. The message says which.
  // - ResourceExhausted: the process can get no further file descriptor or thread.
  static absl::StatusOr<std::unique_ptr<Client>> Connect(const std::vector<Endpoint>& seeds,
                                                         const ClientOptions& options = {});
  // Ends the open calls with Cancelled or Unknown, and waits for their callbacks. A callback may
  // destroy the client. Make sure that no other thread can still begin a call.
  ~Client();

  // Passes `record` to StateMachine::Apply in the target's shard, and blocks until the answer
  // comes.
  Result Write(Target target, std::string record, const CallOptions& options = {});
  // Passes `query` to StateMachine::Read in the target's shard, and blocks until the answer comes.
  Result Read(Target target, std::string query, const CallOptions& options = {});

  // Runs `query` once in every slot, even while slots move. Calls `visit` with each answer that is
  // not empty, on the caller's thread and in ascending order of slots, until `visit` returns false.
  //
  // The answers are fetched in pages of about 256 KiB, each from one shard. Each page is a separate
  // safe read with its own timeout, so the pages together are not a snapshot of one moment. After
  // an error, all slots before the failed one have been visited.
  absl::Status ReadAll(const std::string& query,
                       absl::FunctionRef<bool(SlotId slot, std::string answer)> visit,
                       const CallOptions& options = {});

  // The address, id, fencing token and metadata of a slot's owner. See client_core.h.
  using Owner = client::Owner;
  // Asks which process owns a slot, in a Group or in a service (see Grant). The owner itself
  // answers, so the call waits while the slot has no owner.
  absl::StatusOr<Owner> OwnerOf(Target target, const CallOptions& options = {});

  // Passes `message` to GroupWorker::OnMessage at the slot's owner in a Group, and blocks until the
  // reply comes. The call waits through a move. Unlike a write, a message is never repeated once it
  // may have arrived, so the failure of its owner ends the call in Unknown. Any error but
  // DeadlineExceeded and Cancelled may be the reply of a handler that has run.
  Result Send(Target target, std::string message, const CallOptions& options = {});

  // These work like Write, Read and Send, but do not block. If they return OK, `done` is called
  // exactly once with the result, on the client's thread. If they return an error, nothing was sent
  // and `done` is not called.
  //
  // `done` may be null. It must not block, but may make further asynchronous calls. If it throws,
  // the exception is caught and reported to ClientOptions::on_notice.
  absl::Status WriteAsync(Target target, std::string record, Done done,
                          const CallOptions& options = {});
  absl::Status ReadAsync(Target target, std::string query, Done done,
                         const CallOptions& options = {});
  absl::Status SendAsync(Target target, std::string message, Done done,
                         const CallOptions& options = {});

 private:
  class Impl;
  explicit Client(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CLIENT_CLIENT_H_
