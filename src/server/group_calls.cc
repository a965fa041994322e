#include "server/group_calls.h"

#include "uv/boot_time.h"

namespace clusterkit {
namespace {

using CallKind = HandlerThread::Kind;

// Null if `listener` is, which must outlive the result.
template <typename News>
std::function<void(const News&)> Queued(HandlerThread& thread, CallKind kind, const char* name,
                                        const std::function<void(const News&)>& listener) {
  if (!listener) return nullptr;
  return [&thread, kind, name, &listener](const News& news) {
    thread.Post(kind, name, [&listener, news] { listener(news); });
  };
}

}  // namespace

GroupCalls::GroupCalls(const Group::Options& options)
    : grants_(options.grants),
      on_config_(options.on_config),
      on_event_(options.server.on_event),
      on_record_event_(options.server.on_record_event),
      thread_({Group::kMaxWaitingCalls, options.handler_timeout},
              options.server.service.on_notice) {}

Ownership GroupCalls::Handlers() {
  Ownership ownership{.grants = grants_};
  ownership.grants.gained = Queued(thread_, CallKind::kHandler, "gained", grants_.gained);
  ownership.grants.lost = Queued(thread_, CallKind::kHandler, "lost", grants_.lost);
  if (grants_.revoked) {
    ownership.grants.revoked = [this](const Grant& grant, absl::AnyInvocable<void() &&> release) {
      thread_.Post(CallKind::kHandler, "revoked",
                   [this, grant, release = std::move(release)]() mutable {
                     Revoke(grant, std::move(release));
                   });
    };
  }
  if (on_config_) ownership.on_config = std::bind_front(&GroupCalls::PostConfig, this);
  ownership.keeps_up = [this] { return thread_.KeepsUp(); };
  return ownership;
}

ServerOptions GroupCalls::WithListeners(ServerOptions options) {
  options.service.on_notice = [this](const absl::Status& notice) { thread_.Tell(notice); };
  options.on_event = Queued(thread_, CallKind::kLog, "on_event", on_event_);
  options.on_record_event = Queued(thread_, CallKind::kLog, "on_record_event", on_record_event_);
  return options;
}

void GroupCalls::Start(std::shared_ptr<const TokenTable> tokens) {
  tokens_ = std::move(tokens);
  thread_.Start();
}

// While the call has waited, the slots may have moved on. Then there is nothing left to finish.
void GroupCalls::Revoke(const Grant& grant, absl::AnyInvocable<void() &&> release) {
  const SlotId slot = grant.slots.Ranges().front().first;
  const bool ended =
      tokens_ != nullptr && tokens_->Find(slot, [] { return uv::BootNanos(); }) != grant.token;
  if (!ended || !grants_.lost) return grants_.revoked(grant, std::move(release));
  std::move(release)();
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
