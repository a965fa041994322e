// Simulated servers and their clients, for tests of single calls.

#ifndef CLUSTERKIT_TESTS_SERVICE_READERS_H_
#define CLUSTERKIT_TESTS_SERVICE_READERS_H_

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/service/report.h"
#include "service/deployed.h"
#include "sim/service_client.h"

namespace clusterkit::deployment_test {

using absl::Milliseconds;
using absl::Seconds;

// Queries ask for the text, for the time, or for an error if the text is "bad". The record "lease"
// makes the text end a second later.
struct QueriedTexts : TextMachine {
  explicit QueriedTexts(int* queries) : queries(queries) {}

  absl::StatusOr<std::string> Apply(const Change& record) override {
    if (record.data == "lease") ends[record.slot] = record.time + Seconds(1);
    return TextMachine::Apply(record);
  }
  absl::StatusOr<std::string> ReadAt(SlotId slot, std::string_view query, absl::Time now) override {
    ++*queries;
    std::string text = texts.contains(slot.value) ? texts[slot.value] : "";
    if (query == "time") return absl::StrCat(absl::ToUnixMillis(now));
    if (query == "long") return std::string(text.size() * 100'000, 'x');
    if (query == "fail" && text == "bad" && now > absl::UnixEpoch())
      return absl::NotFoundError("the text is bad");
    return text;
  }
  absl::Time NextWake(SlotId slot) override {
    return ends.contains(slot) ? ends[slot] : absl::InfiniteFuture();
  }
  absl::Status Wake(const Change& record) override {
    ends.erase(record.slot);
    texts.erase(record.slot.value);
    return absl::OkStatus();
  }

  int* queries;
  std::map<SlotId, absl::Time> ends;
};

struct CountedQueries : StateMachines {
  explicit CountedQueries(int* queries) : queries(queries) {}
  absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& /*shard*/) override {
    return std::make_unique<QueriedTexts>(queries);
  }
  int* queries;
};

struct QueryCount {
  int queries = 0;
};

struct Readers : QueryCount, Deployed {
  using Open = std::shared_ptr<std::optional<ClientCore::Result>>;
  static constexpr SlotId kSlot{100};

  explicit Readers(Setup setup = {}) : Deployed(Prepare(std::move(setup), &queries)) {
    asks = true;
    REQUIRE(Settle() == kFine);
    asks = false;
    cluster.Advance(Seconds(1));
    writer = &Connect();
  }
  static Setup Prepare(Setup setup, int* queries) {
    setup.make = [queries] { return std::make_unique<CountedQueries>(queries); };
    setup.node.node_timeout = std::max(setup.node.node_timeout, Seconds(5));
    setup.node.quick_detection = true;
    setup.service.placement.replace_after = absl::Minutes(5);
    return setup;
  }

  // The client has a machine of its own, and is in the zone of `beside`.
  sim::SimulatedClient& Connect(const Name& beside = "n0") {
    machine = absl::StrCat("client", clients.size());
    REQUIRE(cluster.AddMachine(machine).ok());
    clients.push_back(std::make_unique<sim::SimulatedClient>(
        cluster, machine, std::vector<Name>{"n0", "n1", "n2"}, rng.Next(), 0,
        ClientCoreOptions{.zone = site(beside).options.zone}));
    cluster.Advance(Milliseconds(100));
    return *clients.back();
  }
  static Open Begin(sim::SimulatedClient& client, ClientCore::Call call) {
    auto open = std::make_shared<Open::element_type>();
    call.done = [open](ClientCore::Result result) { *open = std::move(result); };
    const absl::Status taken = client.Submit(std::move(call));
    REQUIRE(taken == absl::OkStatus());
    return open;
  }
  // The answer, the error, or "open".
  std::string End(const Open& open, absl::Duration within = Milliseconds(20)) {
    cluster.AdvanceUntil([&] { return open->has_value(); }, within);
    const ClientCore::Result result = open->value_or("open");
    return result.value_or(result.status().ToString());
  }
  std::string Write(const std::string& text, SlotId slot = kSlot) {
    return End(Begin(*writer, {slot, true, false, text}), Seconds(30));
  }
  Open Wait(const std::string& known, SlotId slot = kSlot, const std::string& query = "") {
    return Begin(*clients.back(), {.slot = slot, .data = query, .until_not = known});
  }
  std::string Nearby(absl::Duration max_age, absl::Duration within = Milliseconds(20)) {
    return End(Begin(*clients.back(), {.slot = kSlot, .max_age = max_age}), within);
  }

  Name Primary() {
    for (const placement::Shard& shard : service(Running().back()).shards()) {
      if (shard.slots.Contains(kSlot)) return MachineOf(shard.primary);
    }
    return "";
  }
  Name Replica(int number = 1) { return absl::StrCat("n", (Primary()[1] - '0' + number) % 3); }
  uint64_t ReadsAt(const Name& name) {
    return service(name).Report().reads.outcomes[Outcome::Kind::kDone];
  }
  void Delay(const Name& from, const Name& to, absl::Duration latency) {
    sim::LinkFaults faults = cluster.default_faults();
    faults.latency = latency;
    cluster.SetFaults(from, to, faults);
  }

  std::vector<std::unique_ptr<sim::SimulatedClient>> clients;
  sim::SimulatedClient* writer = nullptr;
  Name machine;  // Of the last client.
};

}  // namespace clusterkit::deployment_test

#endif  // CLUSTERKIT_TESTS_SERVICE_READERS_H_
