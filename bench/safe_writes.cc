// Writes that are on several nodes when they are acknowledged: how many a second, and how long each
// takes. Each client waits for its answer before it goes on.
//
//   safe_writes KIND PORT CLIENTS SECONDS [tagged]
//
//   counter   INCR of examples/sharded_counter
//   store     SET of examples/sharded_rocksdb
//   redis     SET, then WAIT 1, in one round trip
//   etcd      put, by HTTP
//
// With `tagged` the keys of each client have one slot, and the client goes where that slot is.
//
// bench/safe_writes.py starts the servers and prints a table.

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "arguments.h"

namespace {

using Clock = std::chrono::steady_clock;

class Client {
 public:
  Client(const std::string& kind, uint16_t port, int number, bool tagged)
      : kind_(kind), tag_(tagged ? "{" + std::to_string(number) + "}" : ""), number_(number) {
    Connect(port);
  }
  void Connect(uint16_t port) {
    socket_ = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const int on = 1;
    setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (connect(socket_, reinterpret_cast<sockaddr*>(&to), sizeof(to)) != 0) Fail("cannot connect");
  }
  ~Client() { close(socket_); }

  // One write, acknowledged.
  void Write() {
    const std::string key = tag_ + "key" + std::to_string(number_ * 1000 + turn_++ % 1000);
    if (kind_ == "counter") {
      Ask("INCR " + key + "\n", "\n", "");
    } else if (kind_ == "store") {
      Ask("SET " + key + " value\n", "\n", "OK");
    } else if (kind_ == "redis") {
      Ask("SET " + key + " value\r\nWAIT 1 0\r\n", "\r\n:1\r\n", "+OK");
    } else if (kind_ == "set") {
      Ask("SET " + key + " value\r\n", "\r\n", "+OK");
    } else {
      // In base64, as its gateway wants it: four characters for three, so that any such text will
      // do.
      const std::string body = "{\"key\":\"" + std::string("a2V5") +
                               Digits(number_ * 1000 + turn_ % 1000) + "\",\"value\":\"dmFsdWU=\"}";
      Ask("POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: " + std::to_string(body.size()) +
              "\r\n\r\n" + body,
          "}}", "HTTP/1.1 200");
    }
  }

 private:
  static std::string Digits(int number) {
    std::string digits = std::to_string(number);
    return std::string(8 - digits.size(), '0') + digits;
  }
  void Ask(const std::string& request, const std::string& end, const std::string& begin) {
    if (send(socket_, request.data(), request.size(), 0) < 0) Fail("cannot send");
    std::string answer;
    char buffer[4096];
    while (!answer.ends_with(end)) {
      const ssize_t size = recv(socket_, buffer, sizeof(buffer), 0);
      if (size <= 0) Fail("the connection is gone");
      answer.append(buffer, static_cast<size_t>(size));
    }
    if (!tag_.empty() && answer.starts_with("MOVED ")) {
      close(socket_);
      Connect(static_cast<uint16_t>(std::stoi(answer.substr(answer.rfind(' ')))));
      return Ask(request, end, begin);
    }
    const bool number = kind_ != "counter" || std::isdigit(answer[0]) != 0;
    if (!answer.starts_with(begin) || !number) Fail(answer);
  }
  [[noreturn]] static void Fail(const std::string& why) {
    std::cerr << "safe_writes: " << why << "\n";
    std::exit(1);
  }

  const std::string kind_, tag_;
  const int number_;
  int turn_ = 0;
  int socket_;
};

}  // namespace

int main(int argc, char** argv) {
  std::string kind, tag;
  int port_number = 0, clients = 0, seconds = 0;
  clusterkit::bench::ReadArguments(argc, argv,
                                   {{"kind", &kind},
                                    {"port", &port_number, 1, 65535},
                                    {"clients", &clients, 1},
                                    {"seconds", &seconds, 1},
                                    {.name = "[keys]", .value = &tag, .choices = {"tagged"}}});
  const bool tagged = !tag.empty();
  const auto port = static_cast<uint16_t>(port_number);
  const Clock::time_point end = Clock::now() + std::chrono::seconds(seconds);
  std::vector<std::vector<double>> took(static_cast<size_t>(clients));
  std::vector<std::thread> threads;
  for (int i = 0; i < clients; ++i) {
    threads.emplace_back([&, i] {
      Client client(kind, port, i, tagged);
      for (Clock::time_point now = Clock::now(); now < end;) {
        client.Write();
        const Clock::time_point then = std::exchange(now, Clock::now());
        took[static_cast<size_t>(i)].push_back(
            std::chrono::duration<double, std::micro>(now - then).count());
      }
    });
  }
  std::vector<double> all;
  for (size_t i = 0; i < threads.size(); ++i) {
    threads[i].join();
    all.insert(all.end(), took[i].begin(), took[i].end());
  }
  std::sort(all.begin(), all.end());
  const auto at = [&](size_t per_mille) { return all[(all.size() - 1) * per_mille / 1000]; };
  std::cout << all.size() / static_cast<size_t>(seconds) << " writes/s, median "
            << static_cast<int>(at(500)) << " us, 99% " << static_cast<int>(at(990)) << " us\n";
  return 0;
}
