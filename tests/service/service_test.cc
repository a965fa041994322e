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
#include "service/copy/shard_copy.h"
#include "service/replication/message.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "unit/fake_ports.h"

namespace clusterkit {
namespace {

struct Fixture {
  explicit Fixture(const ServiceOptions& options)
      : service(options, &machine, {&links, [] { return Instant(); }, [](const auto&) {}, 1}) {}
  Log log;
  FakeTransport links{&log};
  TextMachine machine;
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
    service.emplace(ServiceOptions(), &machine,
                    Service::Ports{&copies, [this] { return loop.now; }, [](const auto&) {}, 1});
  }
  absl::Status Start() { return service->Start(node.get(), options.client); }

  TextMachine machine;
  Log log, copies_log;
  FakeLoop loop;
  FakeTransport bus{&log}, copies{&copies_log};
  FakeCodec codec;
  FakeStore store{&log};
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
  Service service({}, &f.machine, ports);
  const absl::Status status =
      service.Start(missing == 3 ? nullptr : f.node.get(), f.options.client);
  CHECK(absl::IsInvalidArgument(status));
}

template <typename Port>
struct WithMetadata : Port {
  using Port::Port;
  bool CarriesRecord() const override { return true; }
};

// One life of a node that is a cluster by itself. What its service posts waits for Step().
struct LoneNode {
  template <typename Data>
  LoneNode(Data&& data, const absl::StatusOr<PersistentState>& state) {
    store.loaded = state;
    store.at_once = absl::OkStatus();
    options.bus = {"10.0.0.1", 17000};
    options.client = {"10.0.0.1", 7000};
    options.safe_writes = true;
    options.min_copies = 1;
    const auto post = [this](std::function<void()> then) { loop.Post(std::move(then)); };
    service.emplace(ServiceOptions(), std::forward<Data>(data),
                    Service::Ports{&copies, [this] { return loop.now; }, post, 1});
    node = Node::Start(options, {&loop, &bus, &codec, &store, &*service}).value();
    REQUIRE(service->Start(node.get(), options.client).ok());
  }
  void Step() {
    loop.now = loop.now + absl::Milliseconds(100);
    loop.Wake();
    service->Tick();
    loop.RunPosted();
  }

  Log log;
  FakeLoop loop;
  FakeTransport bus{&log}, copies{&log};
  WithMetadata<FakeCodec> codec;
  WithMetadata<FakeStore> store{&log};
  Options options;
  std::optional<Service> service;
  std::unique_ptr<Node> node;
};

// The fault was an access to an empty std::optional, which only a checked standard library notices.
TEST_CASE("A service that falls back to one shard drops the work that it posted for many") {
  TextMachine machine;
  LoneNode founder(&machine, absl::NotFoundError("first start"));
  founder.service->Join({founder.options.bus}, 1);
  for (int step = 0; step < 300; ++step) founder.Step();
  REQUIRE(founder.service->status().ready);

  InMemory<TextMachine> machines;
  LoneNode restarted(machines, founder.store.saved.back());
  // A slow save holds back the view which says that the node no longer offers many shards.
  restarted.store.at_once.reset();
  restarted.service->PausePlacement(false);
  restarted.node->SaveState([](const absl::Status&) {});
  restarted.Step();
  restarted.store.at_once = absl::OkStatus();
  while (!restarted.store.pending.empty()) restarted.store.Complete();
  for (int step = 0; step < 300; ++step) restarted.Step();
  CHECK(restarted.service->status().health.ok());
  CHECK(restarted.node->view()->slots().CountOf(restarted.node->view()->self().id) == kSlotCount);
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

TEST_CASE("Data on disk is not dropped because the node has lost its state") {
  StartedNode f;
  f.machine.on_disk = true;
  ShardId shard;
  shard.bytes[0] = 1;
  ShardCopy before(&f.machine, 7, 1000);
  before.Clear(shard, 7);
  before.Adopt();
  REQUIRE(before.Lead(Epoch{1}));
  REQUIRE(before.Execute(SlotId{1}, "data").ok());
  f.service.emplace(ServiceOptions(), &f.machine,
                    Service::Ports{&f.copies, [&] { return f.loop.now; }, [](const auto&) {}, 1});
  CHECK(f.Start().code() == absl::StatusCode::kFailedPrecondition);
  CHECK(f.machine.texts[1] == "data");
}

TEST_CASE(
    "A service does not start on data of a later release, and keeps data that it cannot name") {
  StartedNode f;
  f.machine.on_disk = true;
  f.machine.texts[1] = "data";
  const bool later = GENERATE(false, true);
  f.machine.bookmark = later ? std::string("\x01\x00\x09", 3) : "garbage";
  int notices = 0;
  f.service.emplace(ServiceOptions{.on_notice = [&](const absl::Status&) { ++notices; }},
                    &f.machine,
                    Service::Ports{&f.copies, [&] { return f.loop.now; }, [](const auto&) {}, 1});
  CHECK(absl::IsFailedPrecondition(f.Start()) == later);
  CHECK(notices == (later ? 0 : 1));
  CHECK(f.machine.texts[1] == "data");
}

TEST_CASE("An event may come within any call to the node, so the service does not act within it") {
  StartedNode f;
  std::vector<std::function<void()>> posted;
  f.service.emplace(ServiceOptions(), &f.machine,
                    Service::Ports{&f.copies, [&] { return f.loop.now; },
                                   [&](auto then) { posted.push_back(then); }, 1});
  REQUIRE(f.Start().ok());
  const auto run_posted = [&] {
    while (!posted.empty()) {
      for (const auto& then : std::exchange(posted, {})) then();
    }
  };
  run_posted();
  REQUIRE(f.node->AddSlots(SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}})).ok());
  while (!f.store.pending.empty()) f.store.Complete();
  REQUIRE(f.node->view()->self().slot_count == kSlotCount);
  f.service->OnEvent(SlotsRebound{}, f.loop.now);
  CHECK_FALSE(f.service->status().progress.synced);
  run_posted();
  CHECK(f.service->status().progress.synced);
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
  const std::string frame = std::string(1, '\0') + EncodeCopyMessage(ConfirmMessage{});
  const LinkId own = f.copies.handler->OnAccept("127.0.0.1");
  f.copies.handler->OnFrame(own, frame);
  const LinkId foreign = f.copies.handler->OnAccept("10.0.0.9");
  f.copies.handler->OnFrame(foreign, frame);
  CHECK(f.copies_log == Log{"listen", "close " + FakeTransport::Name(foreign)});
}

}  // namespace
}  // namespace clusterkit
