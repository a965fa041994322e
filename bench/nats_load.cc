// NATS's side of bench/beside_etcd.py: puts into the key-value bucket "b", over one connection.
//
//   nats_load put IN_FLIGHT SECONDS HOST

#include <deque>
#include <iostream>
#include <string>
#include <string_view>

#include "arguments.h"
#include "load.h"
#include "plain_socket.h"

namespace clusterkit::bench {
namespace {

// A stream acknowledges the puts of one connection in their order.
void RunNatsLoad(int in_flight, int seconds, const std::string& host) {
  PlainSocket server = PlainSocket::Dial(host, 4222);
  server.out = "CONNECT {\"verbose\":false}\r\nSUB ack 1\r\n";
  std::deque<Load::Clock::time_point> open;
  Load load(seconds, [&](Load& /*own*/, const std::string& key, auto began) {
    const std::string_view value = NextValue();
    absl::StrAppend(&server.out, "PUB $KV.b.", key, " ack ", value.size(), "\r\n");
    server.out.append(value).append("\r\n");
    open.push_back(began);
  });
  load.Start(in_flight, [](const std::string& summary) { std::cout << summary << "\n"; });
  while (!open.empty()) {
    pollfd wanted = server.Flush();
    if (poll(&wanted, 1, 30'000) != 1 || !server.Receive()) GiveUp("NATS does not answer");
    std::string_view rest = server.in;
    for (size_t end = 0; (end = rest.find('\n')) != std::string::npos;
         rest.remove_prefix(end + 1)) {
      const std::string_view line = rest.substr(0, end);
      if (line.starts_with("PING")) server.out += "PONG\r\n";
      if (!line.starts_with('{') || open.empty()) continue;
      load.OnEnd(line.find("\"error\"") == std::string::npos, open.front());
      open.pop_front();
    }
    server.in.erase(0, server.in.size() - rest.size());
  }
}

}  // namespace
}  // namespace clusterkit::bench

int main(int argc, char** argv) {
  std::string mode, host;
  int in_flight = 0, seconds = 0;
  clusterkit::bench::ReadArguments(argc, argv,
                                   {{.name = "mode", .value = &mode, .choices = {"put"}},
                                    {"in-flight", &in_flight},
                                    {"seconds", &seconds},
                                    {"host", &host}});
  clusterkit::bench::RunNatsLoad(in_flight, seconds, host);
  return 0;
}
