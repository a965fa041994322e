// What a Service owes to who asks it, without a cluster.

#include "clusterkit/service/service.h"

#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/node.h"
#include "clusterkit/options.h"
#include "node/fake_ports.h"
#include "service/storage/shard_copy.h"
#include "service/text_machine.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

struct Fixture {
  explicit Fixture(const ServiceOptions& options)
      : service(options, machines, {&links, [] { return Instant(); }, [](const auto&) {}, 1}) {}
  Log log;
  FakeTransport links{&log};
  InMemory<TextMachine> machines;
  Service service;
};

TEST_CASE("Before a service has started requests wait, and beyond the limit they are refused") {
  Fixture f({.max_waiting = 2});
  std::vector<Outcome> outcomes;
  for (int i = 0; i < 3; ++i) {
    f.service.Write(SlotId{1}, "x", Safety::kSafe,
                    [&](Outcome outcome) { outcomes.push_back(std::move(outcome)); });
  }
  REQUIRE(outcomes.size() == 1);
  CHECK(outcomes[0].kind == Outcome::Kind::kRefused);
  CHECK(f.service.status().waiting == 2);
}

TEST_CASE("A request for a slot that does not exist is refused at once") {
  Fixture f({});
  std::optional<Outcome> outcome;
  f.service.Write(SlotId{kSlotCount}, "x", Safety::kSafe, [&](Outcome got) { outcome = got; });
  CHECK((outcome.has_value() && outcome->kind == Outcome::Kind::kRefused));
}

TEST_CASE("Requests that wait are bounded by their bytes, too") {
  Fixture f({.max_waiting_bytes = 10});
  std::vector<Outcome> outcomes;
  for (const char* record : {"12345678", "123", "12"}) {
    f.service.Write(SlotId{1}, record, Safety::kSafe,
                    [&](Outcome outcome) { outcomes.push_back(std::move(outcome)); });
  }
  REQUIRE(outcomes.size() == 1);
  CHECK(outcomes[0].kind == Outcome::Kind::kRefused);
  CHECK(f.service.status().waiting == 2);
}

TEST_CASE("A callback that throws is named, and later requests are answered") {
  std::string said;
  Fixture f({.on_notice = [&](const absl::Status& notice) { said = notice.ToString(); }});
  int answers = 0;
  for (int i = 0; i < 2; ++i) {
    f.service.Read(SlotId{kSlotCount}, "x", Safety::kFast, [&](const Outcome&) {
      ++answers;
      throw std::invalid_argument("stoi");
    });
  }
  CHECK(answers == 2);
  CHECK(said.find("exception: stoi") != std::string::npos);
}

TEST_CASE("A callback may ask again, however often") {
  Fixture f({.max_request_bytes = 0});
  int left = 100000;
  std::function<void()> ask = [&] {
    f.service.Read(SlotId{1}, "x", Safety::kFast, [&](const Outcome&) {
      if (--left > 0) ask();
    });
  };
  ask();
  CHECK(left == 0);
}

// On a node that knows nobody.
struct StartedNode {
  StartedNode() {
    options.bus = {"10.0.0.1", 17000};
    options.client = {"10.0.0.1", 7000};
    options.safe_writes = true;
    node = Node::Start(options, {&loop, &bus, &codec, &store, nullptr}).value();
    service.emplace(ServiceOptions(), machines,
                    Service::Ports{&copies, [this] { return loop.now; }, [](const auto&) {}, 1});
  }
  absl::Status Start() { return service->Start(node.get(), options.client); }

  OpenMachines<> machines;
  Log log, copies_log;
  FakeLoop loop;
  FakeTransport bus{&log}, copies{&copies_log};
  struct : FakeCodec {
    bool CarriesRecord() const override { return true; }
  } codec;
  struct CarryingStore : FakeStore {
    using FakeStore::FakeStore;
    bool CarriesRecord() const override { return true; }
  } store{&log};
  Options options;
  std::unique_ptr<Node> node;
  std::optional<Service> service;
};

TEST_CASE("A service does not start without a node or without one of its ports") {
  StartedNode f;
  Service::Ports ports{&f.copies, [] { return Instant(); }, [](const auto&) {}, 1};
  const int missing = GENERATE(range(0, 4));
  if (missing == 0) ports.transport = nullptr;
  if (missing == 1) ports.now = nullptr;
  if (missing == 2) ports.post = nullptr;
  Service service({}, f.machines, ports);
  const absl::Status status =
      service.Start(missing == 3 ? nullptr : f.node.get(), f.options.client);
  CHECK(absl::IsInvalidArgument(status));
}

TEST_CASE("A new copy clears each slot, unless its state machine says that it is empty") {
  TextMachine machine;
  machine.on_disk = machine.tells_if_empty = true;
  const bool has_data = GENERATE(false, true);
  if (has_data) machine.texts[1] = "stale";
  ShardId shard;
  shard.bytes[0] = 1;
  ShardCopy copy(&machine, 7, 1000);
  copy.Clear(shard, 7);
  CHECK(machine.restored == (has_data ? kSlotCount : 1));
  CHECK(machine.texts.empty());
  CHECK((copy.disk().on_disk() && !copy.snapshot().clearing() && !copy.whole()));
  const ShardCopy restarted(&machine, 8, 1000);
  CHECK((restarted.IsOf(shard) && !restarted.snapshot().clearing()));
}

TEST_CASE("A service refuses the data of a process with one shard, and names the way out") {
  StartedNode f;
  f.machines.stored = {ShardId()};
  const absl::Status status = f.Start();
  CHECK(absl::IsFailedPrecondition(status));
  CHECK(status.ToString().contains("--export"));
  CHECK(f.machines.All().empty());
}

TEST_CASE("Requests are answered within the event that tells of the node's stop") {
  StartedNode f;
  REQUIRE(f.Start().ok());
  std::optional<Outcome> outcome;
  f.service->Write(SlotId{1}, "x", Safety::kSafe, [&](Outcome answer) { outcome = answer; });
  REQUIRE_FALSE(outcome);
  f.service->OnEvent(Departed{Departure::kStop, absl::OkStatus()}, f.loop.now);
  REQUIRE(outcome);
  CHECK(outcome->kind == Outcome::Kind::kRefused);
}

TEST_CASE("Data is open to those machines to which the bus is") {
  StartedNode f;
  f.copies.proves_peers = false;
  REQUIRE(f.Start().ok());
  const LinkId foreign = f.copies.handler->OnAccept("10.0.0.9");
  const LinkId own = f.copies.handler->OnAccept("127.0.0.1");
  f.service->Tick();
  CHECK(std::ranges::contains(f.copies_log, "close " + FakeTransport::Name(foreign)));
  CHECK_FALSE(std::ranges::contains(f.copies_log, "close " + FakeTransport::Name(own)));
}

}  // namespace
}  // namespace clusterkit
