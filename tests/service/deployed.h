// Simulated servers for a directed test: their options, callers that count, and ways to wait.
// CLUSTERKIT_TRACE=1 prints what happens.

#ifndef CLUSTERKIT_TESTS_SERVICE_DEPLOYED_H_
#define CLUSTERKIT_TESTS_SERVICE_DEPLOYED_H_

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/text_machine.h"
#include "sim/ballast.h"
#include "sim/history.h"
#include "sim/servers/deployment.h"
#include "sim/servers/rest.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {

using sim::Name;

// Checks return what is wrong, in words. A test that compares them with this prints those words.
inline const std::string kFine;
// As a record it adds one to the count of its slot. As a record or a query it tells that count.
// NOLINTNEXTLINE(bugprone-throwing-static-initialization): a test may end without memory.
inline const std::string kCount = sim::WithBallast::Record(1, 0);

// The machines are n0, n1 and so on, and machine n is in zone n modulo `zones`.
class Deployed : public sim::Deployment {
 public:
  struct Setup {
    uint64_t seed = 1;
    int nodes = 3, zones = 3;
    bool on_disk = true, asks = true;
    ServiceOptions service = {.placement = {.shards = 6, .replace_after = absl::Seconds(5)}};
    Options node = Options::Loopback();
    std::function<void(sim::Site&)> prepare = nullptr;  // For each machine, before its first start.
    sim::MakeMachines make = [] { return std::make_unique<InMemory<TextMachine>>(); };
  };
  // The callers use so many slots, and none of them is the first of a shard.
  static constexpr size_t kSlots = 24;
  static SlotId CountedSlot(uint64_t number) {
    return {static_cast<uint16_t>(number % kSlots * (kSlotCount / kSlots) + 7)};
  }

  explicit Deployed(Setup setup)
      : Deployment(setup.seed, setup.make, setup.on_disk, Tracer()),
        asks(setup.asks),
        setup_(std::move(setup)) {
    cluster.AddRecordSink([this](const Name& /*name*/, const RecordEvent& event) {
      if (event.kind == RecordEvent::Kind::kPlaced) ++steps;
    });
    cluster.AddStartSink([this](const Name& name) {
      AskSoon(name, rng.Below(2 * kSlots), std::make_shared<std::set<SlotId>>());
    });
    for (int i = 0; i < setup_.nodes; ++i) Grow();
  }

  Name Grow() {
    const auto number = static_cast<int>(cluster.names().size());
    ServerOptions options;
    options.node = setup_.node;
    // A test with a short timeout is about the slow detector, unless it asks for the quick one.
    if (options.node.node_timeout < Options().node_timeout)
      options.node.quick_detection = options.node.quick_detection.value_or(false);
    options.service = setup_.service;
    if (setup_.zones > 0) options.zone = absl::StrCat("zone-", number % setup_.zones);
    options.seeds = {{kAll, 1}};
    options.bootstrap = BootstrapMode::kAutomatic;
    options.expect = std::max(setup_.nodes, number + 1);
    Name name = absl::StrCat("n", number);
    REQUIRE(Add(name, options, setup_.prepare) == absl::OkStatus());
    return name;
  }
  // Kills the process first, if one runs.
  void Restart(const Name& name) {
    cluster.Crash(name);
    REQUIRE(cluster.Restart(name) == absl::OkStatus());
  }
  // Returns how the departure has ended. `at_end` runs at that moment, while the process is there.
  absl::Status Depart(const Name& name, Departure kind, absl::Duration timeout,
                      const std::function<void()>& at_end = nullptr) {
    const auto result = std::make_shared<std::optional<absl::Status>>();
    cluster.AddEventSink([=](const sim::Cluster::TracedEvent& traced) {
      const auto* departed = std::get_if<Departed>(&traced.event);
      if (departed == nullptr || traced.node != name || result->has_value()) return;
      *result = departed->status;
      if (at_end) at_end();
    });
    Node& node = cluster.node(name);
    REQUIRE((kind == Departure::kStop ? node.Stop(timeout) : node.Leave(timeout)).ok());
    REQUIRE(cluster.AdvanceUntil([&] { return result->has_value(); }, timeout + absl::Seconds(1)));
    return result->value_or(absl::OkStatus());
  }

  std::shared_ptr<const ClusterView> View(const Name& name) { return cluster.node(name).view(); }
  // Whether any process has given such a notice or warning.
  bool Said(std::string_view words) {
    return std::ranges::any_of(cluster.names(), [&](const Name& name) {
      return site(name).notices.find(words) != std::string::npos;
    });
  }

  bool Within(absl::Duration time, const std::function<bool()>& done) {
    const Instant end = cluster.now() + time;
    while (!done() && cluster.now() < end) cluster.Advance(absl::Milliseconds(100));
    return done();
  }
  // Whether each slot of the callers takes a write within that time.
  bool TakesWrites(absl::Duration time = absl::Seconds(5)) {
    written_.clear();
    return Within(time, [this] { return written_.size() == kSlots; });
  }
  // Waits for rest, and then for a while in which no step begins. Returns what is
  // wrong.
  std::string Settle() {
    const Instant end = cluster.now() + absl::Seconds(60);
    const auto rests = [this] { return sim::WhyNotAtRest(*this).empty(); };
    while (Within(end - cluster.now(), rests)) {
      const int before = steps;
      cluster.Advance(absl::Seconds(2));
      if (steps == before && rests()) return TakesWrites() ? "" : "a slot takes no writes";
      if (cluster.now() >= end) return "steps go on";
    }
    return sim::WhyNotAtRest(*this);
  }
  // Returns why the answers to the callers are not linearizable.
  std::string CheckHistories() const {
    const auto model = [](std::string& state, const std::string& request) {
      if (request == "write") state = absl::StrCat(std::stoull(state) + 1);
      return state;
    };
    for (const auto& [slot, history] : histories_) {
      const absl::Status status = history.CheckLinearizable(model, "0");
      if (!status.ok()) return absl::StrCat("slot ", slot.value, ": ", status.message());
    }
    return "";
  }

  bool asks;  // Each process has a caller, which writes and reads the slots in turn.
  Safety read_safety = Safety::kSafe;
  int steps = 0;      // Of placement.
  int answered = 0;   // Reads and writes of the callers.
  int unknown = 0;    // Writes whose outcome no caller knows.
  int sent_back = 0;  // Requests that a process has redirected to itself.

 private:
  using Waiting = std::shared_ptr<std::set<SlotId>>;

  static std::function<void(const std::string&)> Tracer() {
    if (std::getenv("CLUSTERKIT_TRACE") == nullptr) return nullptr;
    return [](const std::string& line) { std::cout << line; };
  }
  void AskSoon(const Name& name, uint64_t turn, const Waiting& waiting) {
    constexpr uint64_t kEachTick = 3;
    cluster.After(name, Service::kTick, [=, this] {
      for (uint64_t at = turn; asks && at < turn + kEachTick; ++at)
        Ask(name, CountedSlot(at), /*write=*/(at + at / kSlots) % 2 == 0, waiting);
      AskSoon(name, turn + kEachTick, waiting);
    });
  }
  void Ask(const Name& name, SlotId slot, bool write, const Waiting& waiting) {
    // The check of a history takes long if many of its requests overlap.
    if (!waiting->insert(slot).second) return;
    const size_t number = histories_[slot].Call(write ? "write" : "read");
    auto done = [=, this, here = View(name)->self().client](const Outcome& outcome) {
      waiting->erase(slot);
      if (outcome.kind == Outcome::Kind::kDone) {
        histories_[slot].Return(number, outcome.text);
        ++answered;
        if (write) written_.insert(slot);
      } else if (outcome.kind == Outcome::Kind::kUnknown) {
        ++unknown;
      } else {
        histories_[slot].Refuse(number);
        if (outcome.kind == Outcome::Kind::kElsewhere && outcome.to == here) ++sent_back;
      }
    };
    if (write) return service(name).Write(slot, kCount, Safety::kSafe, std::move(done));
    service(name).Read(slot, kCount, read_safety, std::move(done));
  }

  const Setup setup_;
  std::map<SlotId, sim::History> histories_;
  std::set<SlotId> written_;
};

}  // namespace clusterkit::deployment_test

#endif  // CLUSTERKIT_TESTS_SERVICE_DEPLOYED_H_
