// Both ends of test_exact_counts.py.
//
//   exact_counter ADDRESS [OPTION]...   a node with a counter for each slot, on RocksDB
//   exact_counter --client PORT...      increments without a deadline. For each line of input it
//                                       prints how many are acknowledged; at the end, its verdict

#include <array>
#include <atomic>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include "clusterkit/client/client.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/server.h"

namespace clusterkit {
namespace {

std::string CountOf(const SlotData& data, std::string_view /*query*/) {
  return data.Get("count").value_or("0");
}

std::string CountUp(SlotData& data, std::string_view /*record*/) {
  std::string count = std::to_string(std::stoull(CountOf(data, "")) + 1);
  data.Put("count", count);
  return count;
}

int RunNode(int argc, char** argv) {
  auto options = ServerOptions::FromCommandLine(argc, argv);
  if (!options.ok()) return std::cerr << options.status() << "\n", 2;
  options->serve_clients = true;
  const auto stores = RocksStore::ForEachShard(
      {.path = "counts-" + std::to_string(options->port), .sync = false}, CountUp, CountOf);
  const auto server = Server::Start(*options, *stores);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  (*server)->OnRequest([&](std::string_view /*line*/, Service::Done reply) {
    reply({Outcome::Kind::kDone, (*server)->service().DescribeShards(), {}});
  });
  return (*server)->Run();
}

class Increments {
 public:
  explicit Increments(Client& client) : client_(client), open_(kInFlight) {
    for (size_t i = 0; i < kInFlight; ++i) Begin(i % kCounters);
  }

  uint64_t acknowledged() const { return acknowledged_; }

  // Whether each counter is at its acknowledged calls, and these have heard 1, 2, 3, and so on.
  bool Finish() {
    stopped_ = true;
    while (open_ > 0) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    bool exact = errors_ == 0;
    for (size_t counter = 0; counter < kCounters; ++counter) {
      const auto [calls, sum] = heard_[counter];
      const Client::Result read = client_.Read(SlotOf(counter), "", {absl::Minutes(2)});
      if (read.value_or("") == std::to_string(calls) && sum == calls * (calls + 1) / 2) continue;
      std::cerr << "counter " << counter << " is " << read.value_or(read.status().ToString())
                << " after " << calls << " acknowledged calls\n";
      exact = false;
    }
    return exact;
  }

 private:
  static constexpr size_t kCounters = 64;
  static constexpr size_t kInFlight = 256;
  struct Heard {
    uint64_t calls = 0, sum = 0;
  };

  static SlotId SlotOf(size_t counter) {
    return {static_cast<uint16_t>(counter * (kSlotCount / kCounters))};
  }

  void Begin(size_t counter) {
    const auto done = [this, counter](const Client::Result& count) {
      if (count.ok()) {
        ++acknowledged_;
        ++heard_[counter].calls;
        heard_[counter].sum += std::stoull(*count);
      } else {
        ++errors_;
        std::cerr << count.status() << "\n";
      }
      if (count.ok() && !stopped_) return Begin(counter);
      --open_;
    };
    const absl::Status taken =
        client_.WriteAsync(SlotOf(counter), "+", done, {absl::InfiniteDuration()});
    if (!taken.ok()) done(taken);
  }

  Client& client_;
  std::array<Heard, kCounters> heard_;
  std::atomic<uint64_t> acknowledged_ = 0, errors_ = 0, open_;
  std::atomic<bool> stopped_ = false;
};

int RunClient(int argc, char** argv) {
  std::vector<Endpoint> seeds;
  for (int i = 2; i < argc; ++i) {
    seeds.push_back({"127.0.0.1", static_cast<uint16_t>(std::stoi(argv[i]))});
  }
  const auto client = Client::Connect(seeds, {.connect_timeout = absl::Minutes(1)});
  if (!client.ok()) return std::cerr << client.status() << "\n", 1;
  Increments increments(**client);
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << increments.acknowledged() << std::endl;
  }
  const bool exact = increments.Finish();
  std::cout << (exact ? "exact" : "NOT EXACT") << " after " << increments.acknowledged() << "\n";
  return exact ? 0 : 1;
}

}  // namespace
}  // namespace clusterkit

int main(int argc, char** argv) {
  const bool is_client = argc > 1 && std::string_view(argv[1]) == "--client";
  return is_client ? clusterkit::RunClient(argc, argv) : clusterkit::RunNode(argc, argv);
}
