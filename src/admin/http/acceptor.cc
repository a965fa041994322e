#include "admin/http/acceptor.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/os/shortage.h"
#include "adapters/os/standard_files.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"

namespace clusterkit::http {
namespace {

// Connections that wait for a thread. Beyond them the kernel keeps some more, and refuses others.
constexpr size_t kMaxWaiting = 16;
constexpr int kBacklog = 5;
// An answer of this size leaves its thread at once, however slowly it is read, if the system allows
// for so much (net.core.wmem_max).
constexpr int kAnswerBytes = 1 << 20;
constexpr std::chrono::milliseconds kPauseAfterError{20};

// Returns the socket, or an error number below zero.
int ListenAt(const addrinfo& address) {
  const int listener = socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (listener < 0) return -errno;
  const int yes = 1, no = 0;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  // Connections inherit this.
  setsockopt(listener, SOL_SOCKET, SO_SNDBUF, &kAnswerBytes, sizeof(kAnswerBytes));
  if (address.ai_family == AF_INET6)
    setsockopt(listener, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof(no));
  if (bind(listener, address.ai_addr, address.ai_addrlen) == 0 && listen(listener, kBacklog) == 0) {
    return listener;
  }
  const int error = errno;
  close(listener);
  return -error;
}

// A forked child may have the socket too, and would keep the peer waiting for the end.
void HangUp(int socket) {
  shutdown(socket, SHUT_RDWR);
  close(socket);
}

}  // namespace

Acceptor::~Acceptor() {
  if (listener_ < 0) return;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  shutdown(listener_, SHUT_RDWR);  // It ends the wait in accept4().
  accepting_.Join();
  for (os::Thread& worker : workers_) worker.Join();
  for (const int socket : queue_) HangUp(socket);
  close(listener_);
}

absl::Status Acceptor::Start(const std::string& address, int port, Serve serve) {
  serve_ = std::move(serve);
  CLUSTERKIT_RETURN_IF_ERROR(Listen(address, port));
  for (os::Thread& worker : workers_) {
    CLUSTERKIT_RETURN_IF_ERROR(worker.Start("ck-http", [this] { Work(); }));
  }
  return accepting_.Start("ck-http-accept", [this] { Accept(); });
}

absl::Status Acceptor::Listen(const std::string& address, int port) {
  const auto refusal = [&](const std::string& why) {
    return absl::UnavailableError(absl::StrCat(
        "Could not listen for HTTP on ",
        Describe(clusterkit::Endpoint{address, static_cast<uint16_t>(port)}), ": ", why));
  };
  os::ReserveStandardFiles();
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(address.empty() ? nullptr : address.c_str(),
                                    absl::StrCat(port).c_str(), &hints, &found)) {
    return refusal(error == EAI_SYSTEM ? os::ErrorText(errno) : gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  for (const addrinfo* next = found; next != nullptr && listener_ < 0; next = next->ai_next) {
    listener_ = ListenAt(*next);
  }
  return listener_ >= 0 ? absl::OkStatus() : refusal(os::ErrorText(-listener_));
}

void Acceptor::Accept() {
  while (!stopping_) {
    const int socket = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    std::unique_lock lock(mutex_);
    if (socket < 0) {  // Descriptors may be short for a while.
      changed_.wait_for(lock, kPauseAfterError, [this] { return stopping_.load(); });
      continue;
    }
    changed_.wait(lock, [this] { return stopping_ || queue_.size() < kMaxWaiting; });
    queue_.push_back(socket);
    waiting_ = queue_.size();
    changed_.notify_all();
  }
}

void Acceptor::Work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return stopping_ || !queue_.empty(); });
    if (stopping_) return;
    const int socket = queue_.front();
    queue_.pop_front();
    waiting_ = queue_.size();
    changed_.notify_all();
    lock.unlock();
    serve_(socket, stopping_, waiting_);
    HangUp(socket);
    lock.lock();
  }
}

}  // namespace clusterkit::http
