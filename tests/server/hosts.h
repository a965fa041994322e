// Programs that embed the library. Each runs in a forked child, so that the test sees how it ends.
// The test's own process starts no thread, and uses neither libuv nor OpenSSL nor RocksDB.

#ifndef CLUSTERKIT_TESTS_SERVER_HOSTS_H_
#define CLUSTERKIT_TESTS_SERVER_HOSTS_H_

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/uv/raw_socket.h"
#include "clusterkit/client/client.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/group.h"
#include "clusterkit/server/server_thread.h"
#include "clusterkit/tls/tls.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "support/certificates.h"
#include "support/temp_dir.h"

namespace clusterkit::hosts {

inline bool Soon(const std::function<bool()>& done, int seconds = 30) {
  const auto late = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  while (!done()) {
    if (std::chrono::steady_clock::now() > late) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return true;
}

inline size_t EntriesOf(const char* folder) {
  return std::distance(std::filesystem::directory_iterator(folder), {});
}

[[noreturn]] inline void Idle() {
  while (true) pause();
}

// What children tell the test. It is shared memory, so it needs no descriptor.
struct Board {
  std::atomic<size_t> size;
  char text[size_t{1} << 16];
};
inline Board& TheBoard() {
  static void* const memory =
      mmap(nullptr, sizeof(Board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  return *static_cast<Board*>(memory);
}
inline void Say(const std::string& words) {
  const std::string line = words + "; ";
  const size_t at = TheBoard().size.fetch_add(line.size());
  if (at + line.size() <= sizeof(Board::text)) line.copy(TheBoard().text + at, line.size());
}
inline void Need(bool holds, const std::string& complaint) {
  if (holds) return;
  Say(complaint);
  std::_Exit(99);
}
template <typename T>
T Must(absl::StatusOr<T> result) {
  Need(result.ok(), result.status().ToString());
  return *std::move(result);
}

// "exit 0", "signal 15" or "no end".
inline std::string EndOf(pid_t child, int seconds = 30) {
  int status = 0;
  if (!Soon([&] { return waitpid(child, &status, WNOHANG) == child; }, seconds)) {
    kill(child, SIGKILL);
    waitpid(child, &status, 0);
    return "no end";
  }
  return WIFEXITED(status) ? absl::StrCat("exit ", WEXITSTATUS(status))
                           : absl::StrCat("signal ", WTERMSIG(status));
}

// The child ends by exit(), as after main().
inline pid_t Fork(const std::function<void()>& program) {
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child != 0) return child;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  [&]() noexcept { program(); }();
  std::exit(0);
}

// Without the signal handlers of the test framework.
inline pid_t StartHost(const std::function<void()>& program) {
  TheBoard().size = 0;
  return Fork([&] {
    for (const int number : {SIGABRT, SIGINT, SIGPIPE, SIGSEGV, SIGTERM}) signal(number, SIG_DFL);
    const rlimit none = {};
    setrlimit(RLIMIT_CORE, &none);
    program();
  });
}

// What the program has said, and how it has ended: "gained; exit 0".
inline std::string RunHost(const std::function<void()>& program) {
  const std::string end = EndOf(StartHost(program), 60);
  return std::string(TheBoard().text, std::min(TheBoard().size.load(), sizeof(Board::text))) + end;
}

// A folder, and a loopback address that no other test has.
struct Place {
  // Of a node that founds a cluster alone.
  ServerOptions Alone(uint16_t port = 7400) const {
    ServerOptions options;
    options.node = Options::Loopback();
    options.host = host;
    options.port = port;
    options.seeds = {{host, port}};
    options.bootstrap = BootstrapMode::kAutomatic;  // Also with data on disk.
    options.directory = dir.path();
    options.serve_clients = true;
    options.service.placement.shards = 1;
    options.service.on_notice = [](const absl::Status&) {};
    return options;
  }
  Group::Options Member(uint16_t port = 7400) const { return {.server = Alone(port)}; }
  std::unique_ptr<Client> Connect(SecureChannels* security = nullptr) const {
    return Must(Client::Connect({{host, 7400}},
                                {.security = security, .connect_timeout = absl::Seconds(30)}));
  }

  // Each record is added to the text of its slot.
  std::unique_ptr<StateMachines> Stores() const {
    return RocksStore::ForEachShard(
        {.path = dir.File("data")},
        [](SlotData& data, std::string_view record) {
          std::string text = data.Get("text").value_or("").append(record);
          data.Put("text", text);
          return text;
        },
        [](const SlotData& data, std::string_view) { return data.Get("text").value_or(""); });
  }

  void MakeCertificate() const {
    REQUIRE(RunHost([this] {
              Authority authority;
              std::ofstream(dir.File("ca.pem")) << authority.certificate();
              std::ofstream(dir.File("own.pem")) << authority.Issue({.name = "node"});
            }) == "exit 0");
  }
  absl::StatusOr<std::unique_ptr<tls::Channels>> LoadTls() const {
    return tls::Channels::Load({dir.File("ca.pem"), dir.File("own.pem"), dir.File("own.pem")});
  }

  TempDir dir;
  std::string host =
      absl::StrCat("127.", 64 + (getpid() >> 16), ".", getpid() >> 8 & 255, ".", getpid() & 255);
};

// Returns the socket, on which `words` have been sent.
inline int Dial(const std::string& host, uint16_t port, const std::string& words) {
  sockaddr_in address = LoopbackAddress(port);
  inet_pton(AF_INET, host.c_str(), &address.sin_addr);
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  Need(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0, "no connection");
  Need(write(fd, words.data(), words.size()) == static_cast<ssize_t>(words.size()), "no write");
  return fd;
}

inline void AwaitSlots(const Group& group) {
  Need(Soon([&] { return group.TokenFor("key").has_value(); }), "no slots");
}

}  // namespace clusterkit::hosts

#endif  // CLUSTERKIT_TESTS_SERVER_HOSTS_H_
