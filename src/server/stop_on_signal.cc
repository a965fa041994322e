#include "server/stop_on_signal.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <mutex>
#include <thread>

namespace clusterkit {
namespace {

constexpr std::array kStopSignals = {SIGTERM, SIGINT};

struct Listeners {
  std::array<std::atomic<ServerThread*>, StopOnSignal::kMost> servers = {};
  std::atomic<int> handling = 0;  // Signals, at this moment.
  std::mutex mutex;               // Guards the rest, and changes of `servers`.
  size_t count = 0;
  std::array<struct sigaction, kStopSignals.size()> former = {};
};
constinit Listeners listeners;

void StopListeners(int /*signal*/) {
  ++listeners.handling;
  for (const std::atomic<ServerThread*>& entry : listeners.servers) {
    if (ServerThread* const server = entry) server->Stop();
  }
  --listeners.handling;
}

}  // namespace

StopOnSignal::StopOnSignal(ServerThread& server) : server_(&server) {
  const std::lock_guard lock(listeners.mutex);
  auto* const place = std::find(listeners.servers.begin(), listeners.servers.end(), nullptr);
  if (place != listeners.servers.end()) *place = server_;
  if (listeners.count++ > 0) return;
  struct sigaction action = {};
  action.sa_handler = StopListeners;
  action.sa_flags = SA_RESTART;
  for (size_t i = 0; i < kStopSignals.size(); ++i)
    sigaction(kStopSignals[i], &action, &listeners.former[i]);
}

StopOnSignal::~StopOnSignal() {
  const std::lock_guard lock(listeners.mutex);
  std::replace(listeners.servers.begin(), listeners.servers.end(), server_,
               static_cast<ServerThread*>(nullptr));
  while (listeners.handling > 0) std::this_thread::yield();
  if (--listeners.count > 0) return;
  for (size_t i = 0; i < kStopSignals.size(); ++i)
    sigaction(kStopSignals[i], &listeners.former[i], nullptr);
}

}  // namespace clusterkit
