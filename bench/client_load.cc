// The programs of bench/client.py. All writes are safe, have 256 bytes, and go to one slot after
// the other of a state machine that does nothing.
//
//   client_load ADDRESS [OPTION]...                    a node
//   client_load --client IN_FLIGHT SECONDS PORT...     writes through one Client
//
// A node answers the line "LOAD IN_FLIGHT SECONDS" by writing from within its own process, which is
// the cost of replication alone. Both print: writes a second, the median and the 99th percentile of
// their latency in microseconds, the longest latency in milliseconds, and the number that failed.

#include <algorithm>
#include <chrono>
#include <functional>
#include <future>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/client/client.h"
#include "clusterkit/server/server.h"
#include "empty_machine.h"

namespace clusterkit {
namespace {

using Clock = std::chrono::steady_clock;

// Keeps writes in flight for a time. It lives on the thread on which they end.
class Load {
 public:
  // Begins a write, at whose end OnEnd() is called with `began`.
  using Write = std::function<void(Load&, SlotId, const std::string&, Clock::time_point began)>;

  Load(int seconds, Write write, absl::AnyInvocable<void(std::string)> report)
      : until_(began_ + std::chrono::seconds(seconds)),
        write_(std::move(write)),
        report_(std::move(report)) {}

  void Start(int in_flight) {
    open_ = in_flight;
    for (int i = 0; i < in_flight; ++i) Begin(Clock::now());
  }

  void OnEnd(bool done, Clock::time_point began) {
    const Clock::time_point now = Clock::now();
    if (done) micros_.push_back((now - began) / std::chrono::microseconds(1));
    failed_ += done ? 0 : 1;
    if (done && now < until_) return Begin(now);
    if (--open_ == 0) report_(Summary(now));
  }

 private:
  void Begin(Clock::time_point now) {
    write_(*this, SlotId{static_cast<uint16_t>(begun_++ % kSlotCount)}, record_, now);
  }

  std::string Summary(Clock::time_point now) {
    if (micros_.empty()) return "no write was done";
    std::ranges::sort(micros_);
    const double seconds = std::chrono::duration<double>(now - began_).count();
    return absl::StrCat(static_cast<int64_t>(micros_.size() / seconds), " ",
                        micros_[micros_.size() / 2], " ", micros_[micros_.size() * 99 / 100], " ",
                        micros_.back() / 1000, " ", failed_);
  }

  const std::string record_ = std::string(256, 'x');
  const Clock::time_point began_ = Clock::now();
  const Clock::time_point until_;
  const Write write_;
  absl::AnyInvocable<void(std::string)> report_;
  std::vector<int64_t> micros_;
  uint64_t begun_ = 0;
  int open_ = 0;
  int failed_ = 0;
};

int RunNode(int argc, char** argv) {
  auto options = ServerOptions::FromCommandLine(argc, argv);
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  options->serve_clients = true;
  InMemory<EmptyMachine> machines;
  std::vector<std::unique_ptr<Load>> loads;
  const auto server = Server::Start(*options, machines);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  Service& service = (*server)->service();
  const auto write = [&](Load& load, SlotId slot, const std::string& record, auto began) {
    service.Write(slot, record, Safety::kSafe, [&load, began](const Outcome& outcome) {
      load.OnEnd(outcome.kind == Outcome::Kind::kDone, began);
    });
  };
  (*server)->OnRequest([&](std::string_view line, Service::Done reply) {
    std::istringstream words{std::string(line)};
    std::string verb;
    int in_flight = 0;
    int seconds = 0;
    if (words >> verb >> in_flight >> seconds && in_flight > 0) {
      auto report = [reply = std::move(reply)](std::string summary) mutable {
        reply({Outcome::Kind::kDone, std::move(summary), {}});
      };
      loads.emplace_back(std::make_unique<Load>(seconds, write, std::move(report)));
      return loads.back()->Start(in_flight);
    }
    const bool leads_three = service.status().ready && service.status().leads &&
                             (*server)->node().view()->copies().must_have.size() == 3;
    const std::string answer = verb == "SHARDS" ? service.DescribeShards()
                               : leads_three    ? "1"
                                                : "0";
    reply({Outcome::Kind::kDone, answer, {}});
  });
  return (*server)->Run();
}

int RunClient(int argc, char** argv) {
  std::vector<Endpoint> seeds;
  for (int i = 4; i < argc; ++i) {
    seeds.push_back({"127.0.0.1", static_cast<uint16_t>(std::stoi(argv[i]))});
  }
  const auto client = Client::Connect(seeds);
  if (!client.ok()) return std::cerr << client.status() << "\n", 1;
  const auto write = [&](Load& load, SlotId slot, const std::string& record, auto began) {
    const auto done = [&load, began](const Client::Result& result) {
      load.OnEnd(result.ok(), began);
    };
    if (!(*client)->WriteAsync(slot, record, done).ok()) load.OnEnd(false, began);
  };
  std::promise<std::string> summary;
  std::unique_ptr<Load> load;
  const auto start = [&](const Client::Result& /*first*/) {
    load = std::make_unique<Load>(std::stoi(argv[3]), write,
                                  [&](std::string text) { summary.set_value(std::move(text)); });
    load->Start(std::max(1, std::stoi(argv[2])));
  };
  if (!(*client)->WriteAsync(SlotId{0}, "", start).ok()) return 1;
  std::cout << summary.get_future().get() << "\n";
  return 0;
}

}  // namespace
}  // namespace clusterkit

int main(int argc, char** argv) {
  const bool is_client = argc > 4 && std::string_view(argv[1]) == "--client";
  return is_client ? clusterkit::RunClient(argc, argv) : clusterkit::RunNode(argc, argv);
}
