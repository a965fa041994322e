#include "server/group_calls.h"

#include "absl/cleanup/cleanup.h"
#include "uv/boot_time.h"

namespace clusterkit {
namespace {

using CallKind = HandlerThread::Kind;

// Null if `handler` is, which must outlive the result.
std::function<void(const Grant&)> Queued(HandlerThread& thread, const char* name,
                                         const std::function<void(const Grant&)>& handler) {
  if (!handler) return nullptr;
  return [&thread, name, &handler](const Grant& grant) {
    thread.Post(CallKind::kHandler, name, [&handler, grant] { handler(grant); });
  };
}

}  // namespace

GroupCalls::GroupCalls(const Group::Options& options)
    : grants_(options.grants),
      on_config_(options.on_config),
      thread_({Group::kMaxWaitingCalls, options.handler_timeout},
              options.server.service.on_notice) {}

Ownership GroupCalls::Handlers() {
  Ownership ownership{.grants = grants_};
  ownership.grants.gained = Queued(thread_, "gained", grants_.gained);
  ownership.grants.lost = Queued(thread_, "lost", grants_.lost);
  // Also without `revoked`, a planned move waits until the program has heard of it.
  if (grants_.revoked || grants_.lost) {
    ownership.grants.revoked = [this](const Grant& grant, absl::AnyInvocable<void() &&> release) {
      thread_.Post(CallKind::kHandler, grants_.revoked ? "revoked" : "lost",
                   [this, grant, release = std::move(release)]() mutable {
                     Revoke(grant, std::move(release));
                   });
    };
  }
  if (on_config_) ownership.on_config = std::bind_front(&GroupCalls::PostConfig, this);
  ownership.keeps_up = [this] { return thread_.KeepsUp(); };
  return ownership;
}

absl::Status GroupCalls::Start(std::shared_ptr<const TokenTable> tokens) {
  tokens_ = std::move(tokens);
  return thread_.Start();
}

std::optional<uint64_t> GroupCalls::TokenFor(SlotId slot) const {
  const std::optional<uint64_t> token = tokens_->Find(slot, [] { return uv::BootNanos(); });
  return token && *token != ended_[slot.value] ? token : std::nullopt;
}

void GroupCalls::Revoke(const Grant& grant, absl::AnyInvocable<void() &&> release) {
  // While the call has waited, the slots may have moved on. Then there is nothing left to finish.
  const bool gone =
      tokens_ != nullptr && TokenFor(grant.slots.Ranges().front().first) != grant.token;
  if (grants_.revoked && (!gone || !grants_.lost))
    return grants_.revoked(grant, std::move(release));
  grant.slots.ForEach([&](SlotId slot) { ended_[slot.value] = grant.token; });
  const absl::Cleanup then = [&release] { std::move(release)(); };  // Also if `lost` throws.
  grants_.lost(grant);
}

// One call waits at most, so that other members cannot fill the queue.
void GroupCalls::PostConfig(uint64_t version, std::string_view value) {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(config_, std::pair(version, std::string(value))).has_value()) return;
  }
  thread_.Post(CallKind::kHandler, "on_config", [this] {
    std::unique_lock lock(mutex_);
    const auto config = std::exchange(config_, std::nullopt);
    lock.unlock();
    if (config) on_config_(config->first, config->second);
  });
}

}  // namespace clusterkit
