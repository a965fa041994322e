// Passes the calls of a member on to the program, by way of a HandlerThread.

#ifndef CLUSTERKIT_SRC_SERVER_GROUP_CALLS_H_
#define CLUSTERKIT_SRC_SERVER_GROUP_CALLS_H_

#include <array>
#include <atomic>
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

  // What the node calls instead of the program's functions.
  Ownership Handlers();

  // On the node's thread, before its loop runs. The errors of HandlerThread::Start.
  absl::Status Start(std::shared_ptr<const TokenTable> tokens);
  // As Group::TokenFor. REQUIRES: Start() was called.
  std::optional<uint64_t> TokenFor(SlotId slot) const;
  HandlerThread& thread() { return thread_; }

 private:
  void Revoke(const Grant& grant, absl::AnyInvocable<void() &&> release);
  void PostConfig(uint64_t version, std::string_view value);

  const GrantHandlers grants_;
  const decltype(Ownership::on_config) on_config_;
  std::shared_ptr<const TokenTable> tokens_;
  // By slot: the last token that has ended by `lost` before the node has heard of its release.
  std::array<std::atomic<uint64_t>, kSlotCount> ended_ = {};
  std::mutex mutex_;
  // The newest configuration, while its call waits. Guarded by `mutex_`.
  std::optional<std::pair<uint64_t, std::string>> config_;
  HandlerThread thread_;  // The last, because its calls use the others.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_GROUP_CALLS_H_
