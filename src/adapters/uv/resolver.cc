#include "adapters/uv/resolver.h"

#include <netdb.h>
#include <pthread.h>
#include <signal.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/time/clock.h"
#include "adapters/os/shortage.h"
#include "adapters/uv/own_loop.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit::uv {
namespace {

constexpr absl::Duration kLateAnswerLife = absl::Seconds(10);

Resolver::Found AddressesIn(const addrinfo* found) {
  std::vector<Address> addresses = Address::FromResolver(found, 0);
  if (addresses.empty()) return absl::UnavailableError("the name has no IP address");
  return addresses;
}

// libuv encodes international names, whatever the locale. Its blocking call needs an idle loop.
Resolver::Found AskThroughLibuv(const std::string& host, const addrinfo& hints) {
  const absl::StatusOr<std::unique_ptr<OwnLoop>> loop = OwnLoop::Open();
  if (!loop.ok()) return absl::UnavailableError(loop.status().message());
  uv_getaddrinfo_t request;
  const int error =
      uv_getaddrinfo((*loop)->get(), &request, nullptr, host.c_str(), nullptr, &hints);
  if (error != 0) return absl::UnavailableError(uv_strerror(error));
  Resolver::Found found = AddressesIn(request.addrinfo);
  uv_freeaddrinfo(request.addrinfo);
  return found;
}

Resolver::Found AskSystem(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  if (!std::all_of(host.begin(), host.end(), absl::ascii_isascii)) {
    return AskThroughLibuv(host, hints);
  }
  addrinfo* list = nullptr;
  const int error = getaddrinfo(host.c_str(), nullptr, &hints, &list);
  if (error == EAI_SYSTEM) return absl::UnavailableError(os::ErrorText(errno));
  if (error != 0) return absl::UnavailableError(gai_strerror(error));
  Resolver::Found found = AddressesIn(list);
  freeaddrinfo(list);
  return found;
}

void Tell(Resolver::Waiter* waiter, Resolver::Found found) {
  waiter->found = std::move(found);
  uv_async_send(waiter->wake);
}

}  // namespace

// A forked child makes its own, because no thread answers the queries that it has inherited.
Resolver& Resolver::Instance() {
  static std::atomic<Resolver*> instance = nullptr;
  Resolver* present = instance;
  if (present != nullptr && !present->origin_.inherited()) return *present;
  std::unique_ptr<Resolver> fresh(new Resolver());
  return instance.compare_exchange_strong(present, fresh.get()) ? *fresh.release() : *present;
}

void Resolver::Join(Waiter* waiter) {
  const std::lock_guard lock(mutex_);
  DropExpiredAnswers();
  if (auto late = late_answers_.extract(waiter->host)) {
    return Tell(waiter, std::move(late.mapped().addresses));
  }
  const auto [query, is_new] = queries_.try_emplace(waiter->host);
  query->second.waiters.push_back(waiter);
  if (is_new && threads_ < Lookup::kMaxNames && !StartThread()) {
    Finish(waiter->host, absl::UnavailableError(os::NoThread(os::ErrorText(EAGAIN)).message()));
  }
}

void Resolver::Leave(Waiter* waiter) {
  const std::lock_guard lock(mutex_);
  const auto query = queries_.find(waiter->host);
  if (query == queries_.end()) return;
  std::erase(query->second.waiters, waiter);
  if (query->second.waiters.empty() && !query->second.running) queries_.erase(query);
}

void Resolver::SetFunctionForTest(Function function) {
  const std::lock_guard lock(mutex_);
  function_ = std::move(function);
  late_answers_.clear();
}

// By pthreads, because std::thread throws when the system has no thread to give.
bool Resolver::StartThread() {
  // The thread inherits the mask, so that signals stay with the host's threads.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread;
  const auto work = [](void* self) -> void* {
    static_cast<Resolver*>(self)->Work();
    return nullptr;
  };
  const int error = pthread_create(&thread, nullptr, work, this);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (error != 0) return false;
  pthread_detach(thread);
  ++threads_;
  return true;
}

void Resolver::Work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    const auto next = std::find_if(queries_.begin(), queries_.end(),
                                   [](const auto& entry) { return !entry.second.running; });
    if (next == queries_.end()) break;
    next->second.running = true;
    const std::string host = next->first;
    const Function function = function_;
    lock.unlock();
    const Found found = function ? function(host) : AskSystem(host);
    lock.lock();
    Finish(host, found);
  }
  --threads_;
}

void Resolver::Finish(const std::string& host, const Found& found) {
  const std::vector<Waiter*> waiters = std::move(queries_.extract(host).mapped().waiters);
  for (Waiter* waiter : waiters) Tell(waiter, found);
  DropExpiredAnswers();
  if (waiters.empty() && found.ok() && late_answers_.size() < Lookup::kMaxNames) {
    late_answers_[host] = {*found, absl::Now() + kLateAnswerLife};
  }
}

void Resolver::DropExpiredAnswers() {
  const absl::Time now = absl::Now();
  std::erase_if(late_answers_, [now](const auto& entry) { return entry.second.expires < now; });
}

}  // namespace clusterkit::uv
