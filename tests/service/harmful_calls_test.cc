// Which deaths of processes make a call fatal, and for how long.

#include "service/storage/harmful_calls.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/service/service.h"
#include "membership/job_details.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

CallName WriteCalled(const std::string& request) {
  return CallName::Of(CallName::Kind::kApply, {7}, request);
}

struct MortalNode {
  explicit MortalNode(uint8_t number = 1) {
    id.bytes[0] = number;
    Restart();
  }
  void Restart() { calls.emplace().Start(id, memory, now); }
  void DieIn(const std::vector<CallName>& running) {
    std::list<CallNotes::Lane> lanes;
    for (const CallName name : running) lanes.emplace_back(calls->notes()).Begin(name);
    lanes.clear();
    Restart();
  }
  void Hear(MortalNode& other) {
    const std::string& suspects = other.calls->notes().suspects();
    REQUIRE(ToWire({}, {.suspected_calls = suspects}).Validate().ok());
    calls->Hear(other.id, suspects, now);
  }
  bool Refuses(const std::string& request) const {
    return calls->Refusal(CallName::Kind::kApply, {7}, request) != nullptr;
  }

  NodeId id;
  Instant now;
  std::vector<uint64_t> memory = std::vector<uint64_t>(Service::CallWatch::kNoteWords);
  std::optional<HarmfulCalls> calls;
};

TEST_CASE("a call is refused after its second death, and no other call is") {
  MortalNode node;
  node.DieIn({WriteCalled("x")});
  CHECK_FALSE(node.Refuses("x"));
  CHECK_THAT(node.calls->TakeNotices().at(0), Catch::Contains("StateMachine::Apply for slot 7"));
  node.DieIn({WriteCalled("x")});
  CHECK(node.Refuses("x"));
  CHECK_FALSE(node.Refuses("y"));
  CHECK(node.calls->Refusal(CallName::Kind::kApply, {8}, "x") == nullptr);
  CHECK(node.calls->Refusal(CallName::Kind::kRead, {7}, "x") == nullptr);
}

TEST_CASE("the deaths of two nodes add up, until an hour has passed or one restarts in order") {
  MortalNode a(1), b(2);
  a.DieIn({WriteCalled("x")});
  b.DieIn({WriteCalled("x")});
  a.Hear(b);
  a.calls->Tick(a.now + absl::Minutes(59));
  REQUIRE(a.Refuses("x"));
  if (GENERATE(false, true)) {
    a.calls->Tick(a.now + absl::Hours(1));
    CHECK(a.calls->notes().suspects().empty());
  } else {
    b.Restart();
    a.Hear(b);
  }
  CHECK_FALSE(a.Refuses("x"));
  CHECK(a.calls->findings().empty());
}

TEST_CASE("a frequent call is not blamed for kills, unless each comes soon after its first run") {
  const int ticks = GENERATE(1, 10);
  MortalNode node;
  for (int kills = 0; kills < 3; ++kills, node.Restart()) {
    CallNotes::Lane lane(node.calls->notes());
    for (int tick = 0; tick < ticks; ++tick, node.calls->Tick(node.now)) {
      for (int call = 0; call < 2000; ++call, lane.End())
        lane.Begin(WriteCalled(call == 0 ? "x" : std::to_string(tick * 2000 + call)));
    }
    lane.Begin(WriteCalled("x"));
  }
  CHECK(node.Refuses("x") == (ticks == 1));
}

TEST_CASE("a call that has only run beside a fatal one is not refused") {
  MortalNode node;
  for (int deaths = 0; deaths < 2; ++deaths) {
    CHECK_FALSE(node.calls->isolates());
    node.DieIn({WriteCalled("x"), WriteCalled("y")});
  }
  CHECK(node.calls->isolates());
  node.DieIn({WriteCalled("x")});
  CHECK(node.Refuses("x"));
  CHECK_FALSE(node.Refuses("y"));
}

TEST_CASE("an entry is named when one replica has died of it twice, and is never refused") {
  MortalNode a(1), b(2);
  a.DieIn({WriteCalled("x").Replayed()});
  b.DieIn({WriteCalled("x").Replayed()});
  a.Hear(b);
  CHECK(a.calls->findings().empty());
  b.DieIn({WriteCalled("x").Replayed()});
  a.Hear(b);
  CHECK_THAT(a.calls->findings().at(0), Catch::Contains("at a replica"));
  CHECK_FALSE(a.Refuses("x"));
}

TEST_CASE("a node keeps sixteen suspects, and hears those of 64 nodes") {
  MortalNode node, listener(100);
  for (uint8_t number = 0; number <= 64; ++number) {
    const std::string request = std::to_string(number);
    MortalNode other(number);
    for (MortalNode* dying : {&node, &node, &other, &other}) dying->DieIn({WriteCalled(request)});
    listener.Hear(other);
    CHECK(node.Refuses("0") == (number < 16));
    CHECK(listener.Refuses(request) == (number < 64));
  }
  CHECK(listener.calls->findings().size() == 16);
  CHECK(ParseSuspects(node.calls->notes().suspects() + " 16391:1:1").size() == 16);
}

TEST_CASE("each of 1,023 copies has its own note, and a further one has none") {
  MortalNode node;
  std::list<CallNotes::Lane> lanes;
  for (int copy = 0; copy < 1024; ++copy)
    lanes.emplace_back(node.calls->notes()).Begin(WriteCalled("x"));
  CHECK(std::ranges::count(node.memory, WriteCalled("x").word) == 1023);
}

TEST_CASE("damaged notes and malformed suspects refuse nothing") {
  MortalNode node;
  Rng random(1);
  for (size_t at = GENERATE(0, 1, 100); at < node.memory.size(); ++at)
    node.memory[at] = random.Next();
  node.memory.resize(node.memory.size() - GENERATE(0, 1));
  node.Restart();
  node.DieIn({WriteCalled("x")});
  CHECK(node.calls->findings().empty());
  CHECK(ParseSuspects(" x :: 7:2:1 16391:2 16391:-2:1 16391:1000:1 16391:2:7").empty());
}

TEST_CASE("an overlong request is refused for a minute, and a wake-up for an hour") {
  MortalNode node;
  node.calls->OnOverlong(WriteCalled("x").Replayed(), absl::Seconds(6), node.now);
  node.calls->OnOverlong(CallName::Of(CallName::Kind::kWake, {7}), absl::Seconds(6), node.now);
  for (const int minutes : {0, 1, 59, 60}) {
    node.calls->Tick(node.now + absl::Minutes(minutes));
    CHECK(node.Refuses("x") == (minutes < 1));
    CHECK((node.calls->Refusal(CallName::Kind::kWake, {7}) != nullptr) == (minutes < 60));
  }
}

}  // namespace
}  // namespace clusterkit
