// The programs of bench/replication.py, which measures replication alone: safe writes to a state
// machine that keeps nothing, made within the process of the primary.
//
//   replication [--work=STEPS] [--threads=N] ADDRESS [OPTION]...   a node
//   replication --peer PORT                                        the far end of the floor
//   replication --floor echo|ack IN_FLIGHT BYTES MILLIS PORT...    the floor
//
// A node answers the line "LOAD IN_FLIGHT BYTES MILLIS" by writing to the slots that it leads, and
// "LEADS" with the number of those slots. With --work each record costs the state machine so many
// steps of arithmetic, and --threads is for StateMachines::ApplyThreads.
//
// The floor sends IN_FLIGHT times BYTES to each peer over a blocking socket, waits for all answers,
// and begins again. A peer answers with the same bytes (echo), or with one byte (ack).
//
// Both tell: the writes, the microseconds that they took together, the median and the 99th
// percentile of their latency in microseconds, and the number that failed.

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/server/server.h"
#include "empty_machine.h"

namespace clusterkit {
namespace {

using Clock = std::chrono::steady_clock;

struct Shape {
  int in_flight = 0;
  int bytes = 0;
  int millis = 0;
};

class Tally {
 public:
  explicit Tally(const Shape& shape) : until_(began_ + std::chrono::milliseconds(shape.millis)) {}

  void Sample(Clock::time_point began) {
    const Clock::time_point now = Clock::now();
    micros_.push_back((now - began) / std::chrono::microseconds(1));
    over_ = now >= until_;
  }
  bool over() const { return over_; }

  std::string Summary(int64_t done, int64_t failed) {
    const int64_t took = (Clock::now() - began_) / std::chrono::microseconds(1);
    if (micros_.empty()) micros_.push_back(0);
    std::ranges::sort(micros_);
    return absl::StrCat(done, " ", took, " ", micros_[micros_.size() / 2], " ",
                        micros_[micros_.size() * 99 / 100], " ", failed);
  }

 private:
  const Clock::time_point began_ = Clock::now();
  const Clock::time_point until_;
  std::vector<int64_t> micros_;
  bool over_ = false;
};

// --- A node --------------------------------------------------------------------------------------

class EmptyMachines final : public StateMachines {
 public:
  EmptyMachines(int steps, int threads) : steps_(steps), threads_(threads) {}

  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& /*shard*/) override {
    return std::unique_ptr<StateMachine>(std::make_unique<EmptyMachine>(steps_));
  }
  int ApplyThreads() const override { return threads_; }

 private:
  const int steps_, threads_;
};

// Keeps writes in flight for a time.
class Load {
 public:
  Load(Service& service, std::vector<SlotId> slots, const Shape& shape, Service::Done report)
      : service_(service),
        slots_(std::move(slots)),
        record_(shape.bytes, 'x'),
        report_(std::move(report)),
        tally_(shape),
        open_(shape.in_flight) {
    for (int i = 0; i < shape.in_flight; ++i) Begin();
  }

 private:
  // Reading the clock twice for each write would be a good part of what is measured.
  static constexpr uint64_t kBetweenSamples = 61;

  void Begin() {
    const SlotId slot = slots_[next_];
    if (++next_ == slots_.size()) next_ = 0;
    const bool sampled = begun_++ % kBetweenSamples == 0;
    service_.Write(
        slot, record_, Safety::kSafe,
        [this, began = sampled ? Clock::now() : Clock::time_point()](const Outcome& outcome) {
          OnEnd(outcome.kind == Outcome::Kind::kDone, began);
        });
  }

  void OnEnd(bool done, Clock::time_point began) {
    ++(done ? done_ : failed_);
    if (began != Clock::time_point()) tally_.Sample(began);
    if (done && !tally_.over()) return Begin();
    if (--open_ == 0) report_({Outcome::Kind::kDone, tally_.Summary(done_, failed_), {}});
  }

  Service& service_;
  const std::vector<SlotId> slots_;
  const std::string record_;
  Service::Done report_;
  Tally tally_;
  int open_;
  size_t next_ = 0;
  uint64_t begun_ = 0;
  int64_t done_ = 0, failed_ = 0;
};

// Each shard's slots ascend, and the shards take turns.
std::vector<SlotId> LedSlots(Server& server) {
  const std::shared_ptr<const ClusterView> view = server.node().view();
  std::vector<SlotSet> shards;
  for (const placement::Shard& shard : server.service().shards()) {
    if (shard.primary == view->self().id) shards.push_back(shard.slots);
  }
  std::vector<std::pair<int, SlotId>> ranked;
  for (const SlotSet& shard : shards) {
    int rank = 0;
    shard.ForEach([&](SlotId slot) { ranked.emplace_back(rank++, slot); });
  }
  std::ranges::sort(ranked);
  std::vector<SlotId> slots(ranked.size());
  std::ranges::transform(ranked, slots.begin(), [](const auto& entry) { return entry.second; });
  return slots;
}

// Ends the program if the argument is no number.
int NumberIn(const char* argument) {
  int number = 0;
  if (absl::SimpleAtoi(argument, &number)) return number;
  std::cerr << "replication: expected a whole number, and got \"" << argument << "\"\n";
  std::exit(2);
}

// Removes the flag from `words`, and returns its value.
int TakeFlag(std::vector<const char*>& words, std::string_view flag, int otherwise) {
  const auto found =
      std::ranges::find_if(words, [flag](std::string_view word) { return word.starts_with(flag); });
  if (found == words.end()) return otherwise;
  const int value = NumberIn(*found + flag.size());
  words.erase(found);
  return value;
}

int RunNode(std::vector<const char*> words) {
  const int steps = TakeFlag(words, "--work=", 0);
  const int threads = TakeFlag(words, "--threads=", 1);
  const auto options = ServerOptions::FromCommandLine(static_cast<int>(words.size()), words.data());
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  std::vector<std::unique_ptr<Load>> loads;
  EmptyMachines machines(steps, threads);
  const auto server = Server::Start(*options, machines);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  Service& service = (*server)->service();
  (*server)->OnRequest([&](std::string_view line, Service::Done reply) {
    std::vector<SlotId> slots = LedSlots(**server);
    std::istringstream in{std::string(line)};
    std::string verb;
    Shape shape;
    in >> verb >> shape.in_flight >> shape.bytes >> shape.millis;
    if (verb == "LOAD" && shape.in_flight > 0 && shape.bytes >= 0 && !slots.empty()) {
      loads.push_back(std::make_unique<Load>(service, std::move(slots), shape, std::move(reply)));
      return;
    }
    if (verb == "SHARDS") return reply({Outcome::Kind::kDone, service.DescribeShards(), {}});
    reply({Outcome::Kind::kDone, absl::StrCat(slots.size()), {}});
  });
  return (*server)->Run();
}

// --- The floor -----------------------------------------------------------------------------------

// What the sender tells a peer first.
struct Round {
  uint32_t bytes = 0, answer_bytes = 0;
};

sockaddr_in Loopback(const char* port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(NumberIn(port)));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

void SetOption(int socket, int level, int option) {
  const int on = 1;
  setsockopt(socket, level, option, &on, sizeof(on));
}

bool SendAll(int socket, const void* bytes, size_t size) {
  return send(socket, bytes, size, MSG_NOSIGNAL) == static_cast<ssize_t>(size);
}

bool ReceiveAll(int socket, void* bytes, size_t size) {
  return recv(socket, bytes, size, MSG_WAITALL) == static_cast<ssize_t>(size);
}

int RunPeer(const char* port) {
  const sockaddr_in address = Loopback(port);
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  SetOption(listener, SOL_SOCKET, SO_REUSEADDR);
  if (bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 ||
      listen(listener, 1) != 0) {
    return std::cerr << "cannot listen on port " << port << "\n", 1;
  }
  std::cout << "listening" << std::endl;
  const int link = accept(listener, nullptr, nullptr);
  SetOption(link, IPPROTO_TCP, TCP_NODELAY);
  Round round;
  if (!ReceiveAll(link, &round, sizeof(round))) return 1;
  std::string bytes(std::max(round.bytes, round.answer_bytes), 0);
  while (ReceiveAll(link, bytes.data(), round.bytes)) {
    if (!SendAll(link, bytes.data(), round.answer_bytes)) return 1;
  }
  return 0;
}

int RunFloor(const std::vector<const char*>& words) {
  const Shape shape{NumberIn(words[3]), NumberIn(words[4]), NumberIn(words[5])};
  std::string bytes(static_cast<size_t>(std::max(1, shape.in_flight * shape.bytes)), 'x');
  const auto size = static_cast<uint32_t>(bytes.size());
  const Round round{size, std::string_view(words[2]) == "echo" ? size : 1};
  std::vector<int> links;
  for (size_t i = 6; i < words.size(); ++i) {
    const sockaddr_in address = Loopback(words[i]);
    const int link = links.emplace_back(socket(AF_INET, SOCK_STREAM, 0));
    SetOption(link, IPPROTO_TCP, TCP_NODELAY);
    if (connect(link, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 ||
        !SendAll(link, &round, sizeof(round))) {
      return std::cerr << "no peer listens on port " << words[i] << "\n", 1;
    }
  }
  const auto send_to = [&](int link) { return SendAll(link, bytes.data(), round.bytes); };
  const auto hear = [&](int link) { return ReceiveAll(link, bytes.data(), round.answer_bytes); };
  Tally tally(shape);
  int64_t done = 0;
  for (; !tally.over(); done += shape.in_flight) {
    const Clock::time_point began = Clock::now();
    if (!std::ranges::all_of(links, send_to) || !std::ranges::all_of(links, hear)) {
      return std::cerr << "a peer has gone\n", 1;
    }
    tally.Sample(began);
  }
  std::cout << tally.Summary(done, 0) << "\n";
  return 0;
}

}  // namespace
}  // namespace clusterkit

int main(int argc, char** argv) {
  std::vector<const char*> words(argv, argv + argc);
  const std::string_view mode = argc > 1 ? argv[1] : "";
  if (mode == "--peer" && argc == 3) return clusterkit::RunPeer(argv[2]);
  if (mode == "--floor" && argc > 6) return clusterkit::RunFloor(words);
  return clusterkit::RunNode(std::move(words));
}
