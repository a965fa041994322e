// A group is a set of processes, its members, that divide keys among themselves without an external
// coordinator. Each key hashes to one of 16,384 slots, and each slot is owned by one member at a
// time. When a member joins, leaves or fails, the group moves slots between the members.
//
//   auto options = clusterkit::Group::Options::FromCommandLine(argc, argv);
//   if (!options.ok()) {
//     std::cerr << options.status().message() << "\n";  // Includes the usage.
//     return 2;
//   }
//   options->worker = &my_worker;  // Your subclass of GroupWorker.
//   auto group = clusterkit::Group::Start(*options);
//   if (!group.ok()) {
//     std::cerr << group.status() << "\n";
//     return 1;
//   }
//   return (*group)->Wait();
//
// Link clusterkit::group. docs/groups.md is the manual. A program that brings its own event loop,
// sockets or files uses Node::JoinGroup instead.

#ifndef CLUSTERKIT_SERVER_GROUP_H_
#define CLUSTERKIT_SERVER_GROUP_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/arbiter.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/server/options.h"

namespace clusterkit {

// Runs one member of a group on a background thread. All functions are thread-safe. The functions
// for requests, such as Hold, TokenFor and OwnerOf, are inherited from GroupHandle. docs/process.md
// describes signals and fork().
//
// Your handlers are the functions of GroupWorker, or the callbacks `grants`, `on_config` and
// `on_members`. A second thread calls the handlers, `on_notice` and `on_log`, one at a time and in
// order. A handler may therefore take seconds: it delays only the calls that are queued behind it.
// Other calls overtake queued log lines, but a slow `on_log` delays the queue as a slow handler
// does. `on_event` and `on_record_event` are different: they run on the member's own thread,
// concurrently with the handlers, and must not block.
//
// Because calls are queued, keep these rules in mind:
// - A handler reports what has happened, perhaps a while ago. Only TokenFor says what is true now.
//   TokenFor returns a token while `gained` is still queued, and has stopped returning one while
//   `lost` is still queued.
// - The time that `revoked` spends in the queue counts toward GrantHandlers::release_timeout. If
//   the slots are gone before `revoked` gets its turn, `lost` is called instead, unless `lost` is
//   null.
// - If you set no `revoked` handler, a planned move waits until `lost` has returned.
class Group : public GroupHandle {
 public:
  // The limit of the second thread's queue. While this many handler calls are queued, the member
  // gives up its slots, as described at Options::handler_timeout. While this many notices are
  // queued, further notices are dropped, and a later notice says how many. Log lines are limited in
  // the same way, separately for each level.
  static constexpr size_t kMaxWaitingCalls = 1024;

  struct Options {
    // Parses the arguments of main(), which have the form `ADDRESS --seeds=ADDRESS,...
    // [OPTION]...`. Run the program with --help for the list of options.
    //
    // If your program has flags of its own, pass `others`. The arguments that a group does not use
    // are then appended to `others` in their order, and the usage has `own_usage` after the group's
    // options. Without `others`, an unknown argument is an error, except that a flag which only a
    // service uses is accepted, and Start warns that the flag has no effect.
    //
    // Errors:
    // - InvalidArgument: an argument is bad. The message names the argument and includes the usage.
    // - Cancelled: --help was given. The message is the usage.
    static absl::StatusOr<Options> FromCommandLine(int argc, const char* const* argv,
                                                   std::vector<std::string>* others = nullptr,
                                                   std::string_view own_usage = {});

    // The member's address, TLS, log and other settings that a group shares with a Server.
    // - `seeds` is required. The member finds its group at these addresses.
    // - Of `service`, only `on_notice`, `placement.weight` and `max_request_bytes`, which limits
    //   the messages of clients, have an effect.
    // - The node timeout is 2.5 s by default. If you assign a whole ServerOptions, begin with
    //   ServerOptions::ForGroup() to keep that.
    // - Clients may send messages to GroupWorker::OnMessage, and may ask who owns a key. That
    // answer
    //   includes the owner's `node.details.metadata`.
    // - With `handle_signals`, SIGTERM and SIGINT call Stop() on every Group of the process that
    //   has this option, until the last such Group is destroyed.
    ServerOptions server = ServerOptions::ForGroup();
    // The callbacks for gained and lost slots, and the timeout of a planned move.
    GrantHandlers grants = {};
    // Is called with each new shared configuration. See Ownership::on_config.
    std::function<void(uint64_t version, std::string_view value)> on_config = {};
    // Lets the group survive the loss of all members but one. May be null. See Ownership::arbiter.
    std::shared_ptr<Arbiter> arbiter = nullptr;
    // Protects the group from a program that hangs. If one call has run for this long and a handler
    // call is queued behind it, or if `executor` has let a task wait for this long, the member
    // gives up its slots and fails /healthz until all calls have ended. The member keeps its vote,
    // and writes a warning, which also goes to standard error. At least 1 ms. Unset means one
    // minute, or five seconds with an `executor`.
    std::optional<absl::Duration> handler_timeout = std::nullopt;
    // Is called when the list of members has changed. See Ownership::on_members.
    std::function<void(const std::vector<MemberInfo>& members)> on_members = {};
    // Your worker, as an alternative to the callbacks. Not owned, and must outlive the Group.
    GroupWorker* worker = nullptr;
    // The number of partitions, or 0 if each slot moves by itself. See Ownership::partitions.
    int partitions = 0;
    // Runs the handlers on your own event loop or thread pool, instead of the second thread. It
    // gets one task at a time, from any thread, and must run that task. `on_notice` and
    // `on_log` stay on the second thread. May be null. For Asio:
    //
    //   options.executor = [&io](auto task) { asio::post(io, std::move(task)); };
    std::function<void(absl::AnyInvocable<void()> task)> executor = {};
    // Is called as the last handler when the member has ended, with the result of Wait(). Keep the
    // executor running until then. May be null.
    std::function<void(int exit_status)> on_stopped = {};
  };

  // Starts the member, and returns as soon as the member listens, which may be before it has
  // joined. Handlers may be called before Start returns. Returns the errors of Server::Start and
  // Node::JoinGroup, and InvalidArgument if `handler_timeout` is out of range.
  static absl::StatusOr<std::unique_ptr<Group>> Start(Options options);
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;
  // Stops the member if it still runs, and waits for the member and its handlers. During exit(),
  // the wait for the handlers lasts at most `handler_timeout`.
  //
  // If a handler destroys the Group, or if it has an `executor`, a member that still runs ends
  // without handing its slots over, and no further handler is called. If `on_event` or
  // `on_record_event` destroys the Group, the same happens after that callback has returned.
  ~Group();

  // Begins a new group, as `clusterkit-ctl ADDRESS bootstrap` does. Call it at one member, for a
  // first start, and never from code that runs at each start. `order.without` has addresses like
  // those of ServerOptions::seeds. The call does not wait until the group exists. Returns the
  // errors of Node::Bootstrap, and FailedPrecondition if the member has ended.
  absl::Status Bootstrap(BootstrapOrder order = {});

  // Replaces the configuration that all members share, and returns its new version. With
  // `if_version`, the call returns Aborted unless the configuration has that version. The call
  // blocks until the result is known. After a success it also waits up to one second for this
  // member's `on_config`, unless that runs on an `executor`. Returns the errors of Node::SetConfig,
  // and FailedPrecondition if the caller is a handler or the member has ended.
  absl::StatusOr<uint64_t> SetConfig(std::string value, std::optional<uint64_t> if_version = {});

  // Begins a graceful shutdown: the member releases its slots, gives up its vote, and leaves the
  // group. A second call makes the member end without waiting for those steps. Stop returns at
  // once, and may be called from a handler or a signal handler.
  void Stop();
  // Blocks until the member has ended and, without an `executor`, all handler calls have returned.
  // Returns the exit status
  // for main(): 0 normally, or 1 if the node has halted after an error. In a handler, and in a
  // forked child, Wait returns 1 at once.
  int Wait();

 private:
  class Impl;
  explicit Group(std::shared_ptr<Impl> impl);
  const std::shared_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_GROUP_H_
