// Passes the calls of a member on to the program, by way of a HandlerThread.

#ifndef CLUSTERKIT_SRC_SERVER_GROUP_CALLS_H_
#define CLUSTERKIT_SRC_SERVER_GROUP_CALLS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "clusterkit/server/group.h"
#include "model/token_table.h"
#include "server/handler_thread.h"

namespace clusterkit {

// Must outlive the node to which it gives its functions.
class GroupCalls {
 public:
  explicit GroupCalls(const Group::Options& options);

  // What the node and the server call instead of the program's functions. The listeners take the
  // same thread as the handlers, because a program may share state between both without a lock.
  Ownership Handlers();
  ServerOptions WithListeners(ServerOptions options);

  // On the node's thread, before its loop runs.
  void Start(std::shared_ptr<const TokenTable> tokens);
  HandlerThread& thread() { return thread_; }

 private:
  void Revoke(const Grant& grant, absl::AnyInvocable<void() &&> release);
  void PostConfig(uint64_t version, std::string_view value);

  const GrantHandlers grants_;
  const decltype(Ownership::on_config) on_config_;
  const decltype(ServerOptions::on_event) on_event_;
  const decltype(ServerOptions::on_record_event) on_record_event_;
  std::shared_ptr<const TokenTable> tokens_;
  std::mutex mutex_;
  // The newest configuration, while its call waits. Guarded by `mutex_`.
  std::optional<std::pair<uint64_t, std::string>> config_;
  HandlerThread thread_;  // The last, because its calls use the others.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_GROUP_CALLS_H_
