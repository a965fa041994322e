// What TLS costs between nodes, in processor time of both ends together: all nodes of a cluster
// connecting to each other at once, as after a power cut, and heartbeats there and back.
//
//   links NODES [cluster.pem]     with the file of docs/security.md; without it in the clear

#include <sys/resource.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "arguments.h"
#include "clusterkit/tls/tls.h"
#include "clusterkit/uv/uv.h"

namespace {

using clusterkit::Endpoint;
using clusterkit::LinkId;

constexpr size_t kHeartbeatBytes = 270;
constexpr int kHeartbeats = 100'000;

struct Node : clusterkit::Transport::Handler {
  Node(const clusterkit::Options& options, clusterkit::SecureChannels* security, int& events)
      : transport(uv_default_loop(), options, security), seen(events) {
    if (!transport.Listen({"127.0.0.1", 0}, this).ok()) std::abort();
  }
  LinkId OnAccept(const std::string&) override {
    ++seen;
    return LinkId{next++};
  }
  void OnLinkUp(LinkId) override { ++seen; }
  void OnLinkDown(LinkId, clusterkit::LinkDownCause, const absl::Status& detail) override {
    std::cerr << detail << "\n";
    std::exit(1);
  }
  void OnFrame(LinkId link, std::string_view frame) override {
    ++seen;
    if (answers) transport.Send(link, std::string(frame));
  }
  void OnBadFrame(LinkId, const absl::Status&) override { std::abort(); }

  clusterkit::uv::Transport transport;
  int& seen;
  uint64_t next = 1'000'000;
  bool answers = true;
};

double ProcessorSeconds() {
  rusage use{};
  getrusage(RUSAGE_SELF, &use);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  return seconds(use.ru_utime) + seconds(use.ru_stime);
}

}  // namespace

int main(int argc, char** argv) {
  int count = 0;
  std::string pem;
  clusterkit::bench::ReadArguments(argc, argv, {{"nodes", &count, 2}, {"[pem-file]", &pem}});
  std::unique_ptr<clusterkit::tls::Channels> security;
  if (!pem.empty()) {
    auto loaded = clusterkit::tls::Channels::Load({pem, pem, pem});
    if (!loaded.ok()) return std::cerr << loaded.status() << "\n", 1;
    security = *std::move(loaded);
  }
  clusterkit::Options options;
  int seen = 0;
  std::vector<std::unique_ptr<Node>> nodes;
  for (int i = 0; i < count; ++i) {
    nodes.push_back(std::make_unique<Node>(options, security.get(), seen));
  }
  const int links = count * (count - 1);
  const double begun = ProcessorSeconds();
  const uint64_t started = uv_hrtime();
  for (const auto& from : nodes) {
    for (const auto& to : nodes) {
      if (from != to)
        from->transport.Dial(LinkId{from->next++}, {"127.0.0.1", to->transport.port()});
    }
  }
  while (seen < 2 * links) uv_run(uv_default_loop(), UV_RUN_ONCE);
  const double connected = ProcessorSeconds();
  std::cout << links << " links: " << (connected - begun) * 1e3 / links << " ms each, "
            << (connected - begun) * 1e3 / count << " ms for each node; all up after "
            << static_cast<double>(uv_hrtime() - started) / 1e6 << " ms on one core" << std::endl;

  seen = 0;
  Node& first = *nodes[0];
  first.answers = false;
  const double before = ProcessorSeconds();
  for (int i = 0; i < kHeartbeats; ++i) {
    first.transport.Send(LinkId{1'000'000}, std::string(kHeartbeatBytes, 'x'));
    while (seen < 2 * (i + 1)) uv_run(uv_default_loop(), UV_RUN_ONCE);
  }
  std::cout << "a heartbeat of " << kHeartbeatBytes
            << " bytes and its answer: " << (ProcessorSeconds() - before) * 1e6 / kHeartbeats
            << " us" << std::endl;
  std::_Exit(0);
}
