// A chat server on Asio whose rooms are spread over its processes, and survive each rollout. Any
// member takes any request, as a line of text at the port of its address plus 1000. run.sh starts
// three members, and docs/state_in_memory.md explains them.
//
//   rooms 7001 --seeds=7001,7002,7003      (and the same for 7002 and 7003)
//   echo SAY lobby hello | nc -N localhost 8001
//
// Callers are admitted from this machine, or with --open-clients from all. The chat port has no
// TLS. CLUSTER_PEM and CLIENT_PEM name the files for the library's ports: see docs/security.md.
// In a pod, ARBITER_CONFIG_MAP names the group's arbiter: see docs/deploying_a_group.md.

// Asio 1.22 does not know that clang has coroutines, and uses std::exchange without its header.
#define ASIO_HAS_CO_AWAIT 1
#include <utility>
//
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read_until.hpp>
#include <asio/redirect_error.hpp>
#include <asio/steady_timer.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>

#include "clusterkit/kubernetes/arbiter.h"
#include "clusterkit/server/group.h"
#include "clusterkit/tls/environment.h"
#include "rooms.h"

namespace {

using asio::use_awaitable;
using asio::ip::tcp;
using Answer = absl::StatusOr<std::string>;

constexpr size_t kMaxLineBytes = 1024;
constexpr long kMaxSessions = 500;  // NOLINT(google-runtime-int): the type of use_count().

// GroupHandle::Send for a coroutine.
asio::awaitable<Answer> Ask(const clusterkit::GroupHandle& group, tcp::socket& caller,
                            std::string line) {
  asio::steady_timer done(caller.get_executor(), asio::steady_timer::time_point::max());
  Answer answer;
  const std::string_view room = CutWord(CutWord(line).second).first;
  const absl::Status sent = group.Send(room, line, [&](Answer reply) {
    answer = std::move(reply);
    done.cancel();
  });
  if (!sent.ok()) co_return sent;
  asio::error_code cancelled;
  co_await done.async_wait(asio::redirect_error(use_awaitable, cancelled));
  co_return answer;
}

// Each session holds a copy of `sessions`, which counts them.
asio::awaitable<void> Converse(const clusterkit::GroupHandle& group, tcp::socket socket,
                               std::shared_ptr<int> /*sessions*/) {
  socket.set_option(tcp::no_delay(true));
  for (std::string input;;) {
    const size_t end = co_await asio::async_read_until(
        socket, asio::dynamic_buffer(input, kMaxLineBytes), '\n', use_awaitable);
    std::string line = input.substr(0, end - 1);
    input.erase(0, end);
    if (line.ends_with('\r')) line.pop_back();
    const Answer answer = co_await Ask(group, socket, std::move(line));
    const std::string output = (answer.ok() ? "OK " + *answer : answer.status().ToString()) + "\n";
    co_await asio::async_write(socket, asio::buffer(output), use_awaitable);
  }
}

asio::awaitable<void> Accept(const clusterkit::GroupHandle& group, tcp::acceptor& acceptor,
                             bool open_to_all) {
  const auto sessions = std::make_shared<int>();
  for (asio::error_code error;;) {
    tcp::endpoint peer;
    tcp::socket socket(acceptor.get_executor());
    co_await acceptor.async_accept(socket, peer, asio::redirect_error(use_awaitable, error));
    if (error) {  // The process may be out of descriptors.
      asio::steady_timer pause(acceptor.get_executor(), std::chrono::milliseconds(100));
      co_await pause.async_wait(use_awaitable);
    }
    if (error || sessions.use_count() > kMaxSessions) continue;
    if (!open_to_all && !peer.address().is_loopback()) continue;
    asio::co_spawn(acceptor.get_executor(), Converse(group, std::move(socket), sessions),
                   asio::detached);
  }
}

int Fail(const absl::Status& error, int exit_status) {
  const bool is_help = absl::IsCancelled(error);
  (is_help ? std::cout : std::cerr) << error.message() << "\n";
  return is_help ? 0 : exit_status;
}

}  // namespace

int main(int argc, char** argv) try {
  auto options = clusterkit::Group::Options::FromCommandLine(argc, argv);
  if (!options.ok()) return Fail(options.status(), 2);
  clusterkit::ServerOptions& server = options->server;
  const auto tls = clusterkit::tls::FromEnvironment();
  if (!tls.ok()) return Fail(tls.status(), 1);
  server.security = tls->nodes.get();
  server.client_security = tls->clients.get();
  if (const char* const config_map = std::getenv("ARBITER_CONFIG_MAP")) {
    const auto arbiter = clusterkit::kubernetes::MakeArbiter({.config_map = config_map});
    if (!arbiter.ok()) return Fail(arbiter.status(), 1);
    options->arbiter = *arbiter;
  }

  asio::io_context io(1);
  const tcp family = server.host.contains(':') ? tcp::v6() : tcp::v4();
  const auto addresses =
      tcp::resolver(io).resolve(family, server.listen_host.value_or(server.host),
                                std::to_string(server.port + 1000), tcp::resolver::passive);
  tcp::acceptor acceptor(io, *addresses.begin());

  Rooms rooms;
  int exit_status = 0;
  options->worker = &rooms;
  options->executor = [&io](auto task) { asio::post(io, std::move(task)); };
  options->on_stopped = [&](int status) {
    exit_status = status;
    asio::post(io, [&io] { io.stop(); });  // Behind the last answers to callers.
  };
  const auto group = clusterkit::Group::Start(*options);
  if (!group.ok()) return Fail(group.status(), 1);
  asio::co_spawn(io, Accept(**group, acceptor, server.open_clients), asio::detached);
  io.run();
  return exit_status;
} catch (const std::exception& error) {
  std::cerr << "the chat port, which is the member's port plus 1000: " << error.what() << "\n";
  return 1;
}
