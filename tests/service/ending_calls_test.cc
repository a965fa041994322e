// Calls that are cancelled, or run out of time, at simulated servers.

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "service/readers.h"

namespace clusterkit::deployment_test {
namespace {

struct Cancellable {
  Cancellable(sim::SimulatedClient& by, ClientCore::Call call) : client(by) {
    call.done = [result = open](ClientCore::Result told) { *result = std::move(told); };
    id = client.Begin(std::move(call)).value();
  }
  void Cancel() const { client.Cancel(id); }

  sim::SimulatedClient& client;
  Readers::Open open = std::make_shared<Readers::Open::element_type>();
  ClientCore::CallId id;
};

// The primary then holds all requests, because it has no lease. It gets one when the cut ends.
Name CutAllOff(Readers& all) {
  Name primary = all.Primary();
  for (const char* from : {"n0", "n1", "n2"}) {
    for (const char* to : {"n0", "n1", "n2"}) {
      if (Name(from) != to) all.cluster.SetFaults(from, to, {.cut = true});
    }
  }
  all.cluster.Advance(Seconds(20));
  return primary;
}

TEST_CASE("A cancelled read gives its place to the next one, and the node counts those that wait") {
  Readers all({.prepare = [](sim::Site& site) { site.options.max_waiters = 2; }});
  const Name primary = all.Primary();
  const auto waiters = [&] {
    all.cluster.Advance(2 * Service::kTick);
    return all.service(primary).Report().waiters;
  };
  for (int i = 0; i < 20; ++i) {
    const Cancellable read(*all.writer, {.slot = Readers::kSlot, .until_not = ""});
    REQUIRE(all.End(read.open) == "open");
    read.Cancel();
    CHECK(absl::StartsWith(all.End(read.open), "CANCELLED"));
  }
  CHECK(waiters() == 0);
  const Readers::Open last = all.Wait("");
  CHECK(all.End(last, Seconds(2)) == "open");
  CHECK(waiters() == 1);
  CHECK(all.Write("a") == "a");
  CHECK(all.End(last) == "a");
  CHECK(waiters() == 0);
}

TEST_CASE("A node drops a write that is cancelled while it waits for a primary") {
  Readers all;
  CHECK(all.Write("a") == "a");
  const Name primary = CutAllOff(all);
  const Cancellable write(*all.writer, {Readers::kSlot, true, false, "b"});
  CHECK(all.End(write.open, Seconds(1)) == "open");
  CHECK(all.service(primary).status().waiting == 1);
  write.Cancel();
  CHECK(absl::StartsWith(all.End(write.open), "UNKNOWN"));
  all.cluster.Advance(2 * Service::kTick);
  CHECK(all.service(primary).status().waiting == 0);
  all.cluster.Heal();
  CHECK(all.Write("c") == "ac");
}

TEST_CASE("A node drops the requests of a client that has gone") {
  Readers all;
  all.writer = &all.Connect();
  CHECK(all.Write("a") == "a");
  const Name primary = CutAllOff(all);
  CHECK(all.End(Readers::Begin(*all.writer, {Readers::kSlot, true, false, "b"})) == "open");
  CHECK(all.service(primary).status().waiting == 1);
  all.cluster.ResetLinks(all.machine, primary);
  all.cluster.Partition({{all.machine}});
  all.cluster.Advance(2 * Service::kTick);
  CHECK(all.service(primary).status().waiting == 0);
}

TEST_CASE("A caller with a short timeout gets a stalled replica dropped, too") {
  Readers all({.service = {.placement = {.shards = 6, .slow_after = absl::InfiniteDuration()}}});
  all.writer = &all.Connect();
  CHECK(all.Write("a") == "a");
  const bool write = GENERATE(true, false);
  CAPTURE(write);
  all.cluster.SetFaults(all.Primary(), all.Replica(), {.stalled = true});
  bool served = false;
  for (int tries = 0; tries < 40 && !served; ++tries) {
    const Instant deadline = all.cluster.LocalNow(all.machine) + Milliseconds(40);
    const auto call = Readers::Begin(*all.writer, {Readers::kSlot, write, false, "", deadline});
    served = all.End(call, Seconds(1)) == "a";
    all.cluster.Advance(Milliseconds(20));
  }
  CHECK(served);
}

TEST_CASE(
    "A node keeps a request for the time of its caller, who then hears why nothing was done") {
  Readers all;
  all.writer = &all.Connect();
  CHECK(all.Write("a") == "a");
  const Name primary = CutAllOff(all);
  const auto refusals = [&] {
    return all.service(primary).Report().writes.outcomes[Outcome::Kind::kRefused];
  };
  const uint64_t before = refusals();
  const absl::Duration timeout = GENERATE(Seconds(1), Seconds(20));
  const Readers::Open write = Readers::Begin(
      *all.writer, {Readers::kSlot, true, false, "b", all.cluster.LocalNow(all.machine) + timeout});
  CHECK(all.End(write, timeout - Milliseconds(300)) == "open");
  CHECK(refusals() == before);
  const std::string end = all.End(write, Milliseconds(310));
  CAPTURE(end);
  CHECK(absl::StartsWith(end, "DEADLINE_EXCEEDED"));
  CHECK(absl::StrContains(end, "nobody serves this slot"));
  CHECK(refusals() == before + 1);
  all.cluster.Heal();
  CHECK(all.Write("c") == "ac");
}

TEST_CASE("Requests beyond half of a connection's limit wait only for the node's patience") {
  Readers all;
  all.writer = &all.Connect();
  CHECK(all.Write("a") == "a");
  const Name primary = CutAllOff(all);
  const auto refusals = [&] {
    return all.service(primary).Report().writes.outcomes[Outcome::Kind::kRefused];
  };
  const uint64_t before = refusals();
  const uint64_t beyond = GENERATE(0, 2);
  const std::string record(size_t{400} << 10, 'x');  // Five of these stay below 2 MiB.
  const Instant deadline = all.cluster.LocalNow(all.machine) + Seconds(20);
  std::vector<Readers::Open> writes;
  while (writes.size() < 5 + beyond)
    writes.push_back(Readers::Begin(*all.writer, {Readers::kSlot, true, false, record, deadline}));
  CHECK(all.End(writes.back(), ServiceOptions().patience + Seconds(1)) == "open");
  CHECK(refusals() == before + beyond);
}

}  // namespace
}  // namespace clusterkit::deployment_test
