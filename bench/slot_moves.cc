// Moves slots between two shards of a replicated service while a client writes to them: how long a
// move takes, and the longest that the client waits for an answer.
//
//   slot_moves [SLOTS] [KILOBYTES]     slots that move, and the data of each (1000, 100)
//                                      one slot of 100 MB: slot_moves 1 100000
//
// Two shards with two copies each, all on this machine, with their data in memory.

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "clusterkit/server/server.h"

namespace {

using Clock = std::chrono::steady_clock;
using clusterkit::SlotId;

constexpr int kNodes = 4;
constexpr int kRecordKilobytes = 50;

// Each slot is a row of texts, to which records are added. A copy shares them.
struct Texts : clusterkit::StateMachine {
  using Text = std::shared_ptr<const std::string>;
  std::array<std::vector<Text>, clusterkit::kSlotCount> texts;
  absl::StatusOr<std::string> Apply(const Change& record) override {
    texts[record.slot.value].push_back(std::make_shared<std::string>(record.data));
    return "OK";
  }
  absl::StatusOr<std::string> Read(SlotId, std::string_view) override { return "OK"; }
  Pieces Copy(SlotId slot) override {
    return [all = texts[slot.value], next = size_t{0}]() mutable {
      std::string piece;
      while (next < all.size() && piece.size() < 60000) piece += *all[next++];
      return piece;
    };
  }
  absl::Status Restore(const Change& piece, bool first) override {
    if (first) texts[piece.slot.value].clear();
    if (!piece.data.empty()) (void)Apply(piece);
    return absl::OkStatus();
  }
};

// Understands ADD slot text, MOVE slots (from 0 on, to the other shard) and LEFT.
int Serve(int port, const std::vector<int>& ports) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  clusterkit::ServerOptions options;
  options.node = clusterkit::Options::Loopback();
  options.port = static_cast<uint16_t>(port);
  for (const int founder : ports) {
    options.founders.push_back({options.host, static_cast<uint16_t>(founder)});
  }
  Texts texts;
  auto server = clusterkit::Server::Start(options, &texts);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  clusterkit::Service& service = (*server)->service();
  (*server)->OnRequest([&](std::string_view line, clusterkit::Service::Done reply) {
    std::istringstream words{std::string(line)};
    std::string command, text;
    uint16_t slot = 0;
    words >> command >> slot >> text;
    if (command == "ADD") {
      return service.Write(SlotId{slot}, text, clusterkit::Safety::kSafe, std::move(reply));
    }
    clusterkit::Outcome outcome;
    if (command == "MOVE") {
      const auto view = (*server)->node().view();
      outcome.text = "no other shard";
      for (const clusterkit::NodeView* owner : view->slot_owners()) {
        if (owner->id == view->self().id) continue;
        const auto slots = clusterkit::SlotSet::Of({SlotId{0}, SlotId{--slot}});
        outcome.text = service.MoveSlots(slots, owner->id).ToString();
      }
    } else {
      outcome.text = std::to_string(service.status().slots_to_move);
    }
    reply(outcome);
  });
  return (*server)->Run();
}

class Client {
 public:
  explicit Client(int port) : port_(port) {}
  // Goes where it is sent. An empty answer: nobody is there.
  std::string Ask(const std::string& line) {
    for (;;) {
      const std::string answer = AskHere(line);
      if (!answer.starts_with("MOVED ")) return answer;
      port_ = std::atoi(answer.c_str() + answer.rfind(' '));
    }
  }

 private:
  std::string AskHere(const std::string& line) {
    const auto [at, added] = sockets_.try_emplace(port_, 0);
    if (added) at->second = Connect();
    const std::string request = line + "\n";
    std::string answer;
    char buffer[4096];
    for (size_t sent = 0; sent < request.size();) {
      const ssize_t size =
          send(at->second, request.data() + sent, request.size() - sent, MSG_NOSIGNAL);
      if (size <= 0) return Forget();
      sent += static_cast<size_t>(size);
    }
    while (!answer.ends_with('\n')) {
      const ssize_t size = recv(at->second, buffer, sizeof(buffer), 0);
      if (size <= 0) return Forget();
      answer.append(buffer, static_cast<size_t>(size));
    }
    answer.pop_back();
    return answer;
  }
  int Connect() const {
    const int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<uint16_t>(port_));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    (void)connect(fd, reinterpret_cast<sockaddr*>(&to), sizeof(to));
    return fd;
  }
  std::string Forget() {
    close(sockets_[port_]);
    sockets_.erase(port_);
    return "";
  }

  int port_;
  std::map<int, int> sockets_;
};

double Ms(Clock::duration time) { return std::chrono::duration<double, std::milli>(time).count(); }

}  // namespace

int main(int argc, char** argv) {
  constexpr char kUsage[] = "usage: slot_moves [SLOTS] [KILOBYTES]\n";
  const std::string first_word = argc > 1 ? argv[1] : "";
  if (first_word == "--help" || first_word == "-h") return std::cout << kUsage, 0;
  const int slots = argc > 1 ? std::atoi(argv[1]) : 1000;
  const int kilobytes = argc > 2 ? std::atoi(argv[2]) : 100;
  if (slots < 1 || slots > clusterkit::kSlotCount / 2 || kilobytes < 1) {
    return std::cerr << kUsage, 2;
  }
  std::string directory = std::filesystem::temp_directory_path() / "slot-moves-XXXXXX";
  if (mkdtemp(directory.data()) == nullptr || chdir(directory.c_str()) != 0) return 1;
  std::vector<int> ports;
  const int first = 12000 + getpid() % 1500 * 5;  // Their buses are 10000 above.
  for (int i = 0; i < kNodes; ++i) ports.push_back(first + i);
  std::vector<pid_t> servers;
  for (const int port : ports) {
    servers.push_back(fork());
    if (servers.back() == 0) std::_Exit(Serve(port, ports));
  }
  const auto end = [&] {
    for (const pid_t server : servers) kill(server, SIGKILL), waitpid(server, nullptr, 0);
    std::filesystem::remove_all(directory);
  };
  Client client(ports[0]);
  for (const char* shard : {"ADD 16383 x", "ADD 0 x"}) {
    while (client.Ask(shard) != "OK") std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }

  for (int slot = 0; slot < slots; ++slot) {
    for (int left = kilobytes; left > 0; left -= kRecordKilobytes) {
      const size_t size = static_cast<size_t>(std::min(left, kRecordKilobytes)) << 10;
      client.Ask("ADD " + std::to_string(slot) + " " + std::string(size, 'x'));
    }
  }
  Client source(ports[0]);
  source.Ask("ADD 0 x");
  const std::string moves = source.Ask("MOVE " + std::to_string(slots));
  if (moves != "OK") return end(), std::cerr << "slot_moves: " << moves << "\n", 1;

  const Clock::time_point began = Clock::now();
  Clock::time_point looked = began;
  std::vector<double> waits;
  int failed = 0;
  for (int slot = 0;; slot = (slot + 7) % slots) {
    const Clock::time_point asked = Clock::now();
    if (client.Ask("ADD " + std::to_string(slot) + " x") != "OK") ++failed;
    waits.push_back(Ms(Clock::now() - asked));
    if (Clock::now() - looked < std::chrono::milliseconds(50)) continue;
    looked = Clock::now();
    if (source.Ask("LEFT") == "0") break;
  }
  const double took = Ms(Clock::now() - began);
  std::sort(waits.begin(), waits.end());
  std::cout << slots << " slots of " << kilobytes << " KB moved in " << static_cast<int>(took)
            << " ms; " << waits.size() << " writes meanwhile, " << failed << " failed; median "
            << waits[waits.size() / 2] << " ms, 99% " << waits[waits.size() * 99 / 100]
            << " ms, longest " << waits.back() << " ms" << std::endl;
  end();
  return 0;
}
