// A user's worker in a SimulatedGroup, and in its campaign.

#include "clusterkit/sim/group.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "sim/pods/worker_campaign.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

using Catch::Contains;

struct Recorder : GroupWorker {
  void OnGained(const Grant& grant) override {
    slots.Add(grant.slots);
    if (on_gained) on_gained();
  }
  void OnLost(const Grant& grant) override { slots.Remove(grant.slots); }
  void OnConfig(uint64_t /*version*/, std::string_view value) override { config = value; }
  void OnMembers(const std::vector<MemberInfo>& heard) override { members = heard; }
  size_t partitions() const { return group().PartitionsOf({slots}).size(); }

  SlotSet slots;
  std::string config;
  std::vector<MemberInfo> members;
  std::function<void()> on_gained;
};

std::unique_ptr<Recorder> MakeRecorder() { return std::make_unique<Recorder>(); }

struct Fixture {
  absl::Status Ping(const Endpoint& address) {
    return group.CallAt(address, [](Recorder& /*worker*/) { return absl::OkStatus(); });
  }
  std::vector<size_t> Shares() const {
    std::vector<size_t> shares;
    for (const Recorder* worker : group.workers()) shares.push_back(worker->partitions());
    std::ranges::sort(shares);
    return shares;
  }

  const absl::Status ok;
  SimulatedGroup<Recorder> group{MakeRecorder};
};

TEST_CASE_METHOD(Fixture, "simulated workers share partitions through scaling and a rollout") {
  REQUIRE(group.Start({.partitions = 6, .metadata = {{"port", "80"}}}) == ok);
  CHECK(Shares() == std::vector<size_t>{2, 2, 2});
  REQUIRE(group.SetConfig("fast").value_or(0) == 1);
  const std::vector<Recorder*> first = group.workers();
  CHECK(first.back()->config == "fast");
  REQUIRE(group.RollOut() == ok);
  REQUIRE(group.Scale(7) == ok);
  REQUIRE(group.Settle() == ok);
  CHECK(Shares() == std::vector<size_t>{0, 1, 1, 1, 1, 1, 1});
  for (const Recorder* worker : group.workers()) {
    CHECK(std::ranges::count(first, worker) == 0);
    CHECK(worker->config == "fast");
    REQUIRE(worker->members.size() == 7);
    CHECK(worker->members.front().metadata.at("port") == "80");
  }
  for (const Recorder* worker : first) CHECK(worker->slots.Empty());
}

TEST_CASE_METHOD(Fixture, "a crashed worker loses its tokens at once, and a new one follows it") {
  REQUIRE(group.Start() == ok);
  Recorder* const crashed = group.OwnerOf("key");
  const SlotGuard guard = crashed->group().Hold("key");
  REQUIRE(group.Crash(crashed) == ok);
  CHECK(!crashed->group().TokenFor("key"));
  CHECK(group.OwnerOf("key") == nullptr);
  CHECK(absl::IsInvalidArgument(group.Crash(crashed)));
  REQUIRE(group.Settle() == ok);
  CHECK(group.workers().size() == 3);
  CHECK(std::ranges::count(group.workers(), crashed) == 0);
  CHECK(group.OwnerOf("key")->group().TokenFor("key") > guard.token());
}

TEST_CASE_METHOD(Fixture, "a stopped worker keeps its slot while it holds a guard") {
  REQUIRE(group.Start() == ok);
  Recorder* const stopped = group.OwnerOf("key");
  SlotGuard guard = stopped->group().Hold("key");
  REQUIRE(group.Stop(stopped) == ok);
  REQUIRE(group.Advance(absl::Seconds(9)) == ok);
  CHECK(group.OwnerOf("key") == stopped);
  CHECK(!stopped->group().Hold("key"));
  guard = {};
  REQUIRE(group.Advance(absl::Milliseconds(50)) == ok);
  CHECK(group.OwnerOf("key") != nullptr);
  CHECK(group.OwnerOf("key") != stopped);
}

TEST_CASE_METHOD(Fixture, "a frozen or cut worker is out of reach for as long as the test says") {
  const bool freeze = GENERATE(false, true);
  REQUIRE(group.Start() == ok);
  Recorder* const away = group.OwnerOf("key");
  const Endpoint address = away->group().OwnerOf("key")->address;
  CHECK(Ping(address) == ok);
  REQUIRE((freeze ? group.Freeze(away) : group.Cut({away})) == ok);
  CHECK(absl::IsUnavailable(Ping(address)));
  REQUIRE(group.Advance(absl::Seconds(8)) == ok);
  for (const Recorder* other : group.workers()) {
    if (other != away) CHECK(other->members.size() == 2);  // Long before the member is retired.
  }
  REQUIRE(group.Settle() == ok);
  REQUIRE(group.Advance(absl::Minutes(2)) == ok);
  CHECK(group.OwnerOf("key") != away);
  CHECK(away->slots.Empty() == !freeze);  // A frozen worker has not heard of its loss.
  REQUIRE((freeze ? group.Resume(away) : group.Heal()) == ok);
  REQUIRE(group.Settle() == ok);
  CHECK(Ping(address) == ok);
  CHECK(Shares() == std::vector<size_t>{5461, 5461, 5462});
}

TEST_CASE_METHOD(Fixture, "one simulated worker of three settles only with an arbiter") {
  const bool arbiter = GENERATE(false, true);
  REQUIRE(group.Start({.arbiter = arbiter}) == ok);
  REQUIRE(group.Freeze(group.workers()[0]) == ok);
  REQUIRE(group.Freeze(group.workers()[1]) == ok);
  const absl::Status settled = group.Settle();
  CHECK(settled.code() == (arbiter ? absl::StatusCode::kOk : absl::StatusCode::kDeadlineExceeded));
  if (!arbiter) CHECK_THAT(std::string(settled.message()), Contains("16384 slots have no owner"));
}

TEST_CASE_METHOD(Fixture, "a simulated group whose members are all frozen does not settle") {
  REQUIRE(group.Start({.members = 1}) == ok);
  REQUIRE(group.Freeze(group.workers()[0]) == ok);
  CHECK_THAT(std::string(group.Settle().message()), Contains("each member is frozen or cut off"));
}

TEST_CASE_METHOD(Fixture, "simulated workers settle when they yield, or report uneven loads") {
  REQUIRE(group.Start({.partitions = 6}) == ok);
  for (Recorder* worker : group.workers()) worker->group().YieldSlots();
  REQUIRE(group.Settle() == ok);
  REQUIRE(group.Advance(absl::Minutes(1)) == ok);
  CHECK(Shares() == std::vector<size_t>{0, 0, 0});
  for (Recorder* worker : group.workers()) worker->group().TakeSlots();
  REQUIRE(group.Settle() == ok);
  const Recorder* const busy = group.workers().front();
  std::vector<SlotLoad> loads;
  loads.reserve(6);
  for (uint16_t number = 0; number < 6; ++number)
    loads.push_back({{number}, busy->slots.Contains({number}) ? 9.0 : 1.0});
  for (int round = 0; round < 3; ++round) {
    for (Recorder* worker : group.workers()) REQUIRE(worker->group().ReportLoad(loads) == ok);
    REQUIRE(group.Advance(absl::Seconds(5)) == ok);
  }
  REQUIRE(group.Settle() == ok);
  CHECK(busy->partitions() == 1);
}

TEST_CASE_METHOD(Fixture, "a simulated group answers each misuse with a status") {
  CHECK(absl::IsFailedPrecondition(group.Settle()));
  CHECK(absl::IsFailedPrecondition(group.Cut({})));
  CHECK(absl::IsUnavailable(Ping({"nowhere", 1})));
  CHECK(group.OwnerOf("key") == nullptr);
  group.MayFreeze();
  CHECK(absl::IsInvalidArgument(group.Start({.members = 33})));
  CHECK(absl::IsInvalidArgument(group.Start({.partitions = 4097})));
  CHECK(absl::IsInvalidArgument(group.Start({.metadata = {{"a", std::string(1 << 20, 'x')}}})));
  CHECK(absl::IsInvalidArgument(group.Start({.release_timeout = absl::ZeroDuration()})));
  REQUIRE(group.Start({.members = 2}) == ok);
  CHECK(absl::IsFailedPrecondition(group.Start()));
  CHECK(absl::IsInvalidArgument(group.Freeze(nullptr)));
  CHECK(absl::IsInvalidArgument(group.Scale(-1)));
  CHECK(absl::IsInvalidArgument(group.Advance(absl::InfiniteDuration())));
  CHECK(absl::IsInvalidArgument(group.SetConfig(std::string(1 << 20, 'x')).status()));
  CHECK(group.Advance(absl::Nanoseconds(1) / 4) == ok);
  absl::Status from_handler;
  group.workers()[0]->on_gained = [&] { from_handler = group.Advance(absl::Seconds(1)); };
  REQUIRE(group.Stop(group.workers()[1]) == ok);
  REQUIRE(group.Settle() == ok);
  CHECK(absl::IsFailedPrecondition(from_handler));
  REQUIRE(group.Scale(0) == ok);
  REQUIRE(group.Settle() == ok);
  CHECK(absl::IsUnavailable(group.SetConfig("").status()));

  CHECK(absl::IsInvalidArgument(SimulatedGroup<Recorder>(nullptr).Start()));
  SimulatedGroup<Recorder> barren([] { return nullptr; });
  CHECK_THAT(std::string(barren.Start().message()), Contains("the factory has made no worker"));
}

RunResult PlayWorkers(const std::string& text,
                      const std::function<absl::Status(CampaignRun&)>& test) {
  const absl::StatusOr<FaultScript> script = ParseScript(text);
  REQUIRE(script.status() == absl::OkStatus());
  return RunWorkers(*script, /*trace=*/false, {}, test);
}

TEST_CASE("a campaign freezes the worker that a request has reached, and serves others meanwhile") {
  int freezes = 0, requests = 0;
  const auto test = [&](CampaignRun& run) {
    SimulatedGroup<Recorder> group(MakeRecorder);
    const auto write = [&](Recorder& worker) {
      const SlotGuard guard = worker.group().Hold("key");
      const int before = requests;
      if (guard) group.MayFreeze();
      if (requests == before) return absl::OkStatus();
      ++freezes;
      CHECK(!worker.group().TokenFor("key"));
      CHECK(group.OwnerOf("key")->group().TokenFor("key") > guard.token());
      return absl::OkStatus();
    };
    return group.Play(run, [&](Recorder& worker, Rng& /*rng*/) {
      ++requests;
      const auto owner = worker.group().OwnerOf("key");
      return owner != nullptr && group.CallAt(owner->address, write).ok();
    });
  };
  const std::string script = "pods\n+10s freeze-request for=6s\n+30s freeze-request for=6s";
  const RunResult result = PlayWorkers(script, test);
  CHECK(result.violations.empty());
  CHECK(freezes == 2);
  CHECK(result.writes.acknowledged > 100);
  CHECK(PlayWorkers(script, test).digest == result.digest);
}

TEST_CASE("a run ends although a request has left a member frozen or cut off") {
  const bool freeze = GENERATE(false, true);
  const RunResult result = PlayWorkers("pods\n+10s scale replicas=3", [&](CampaignRun& run) {
    SimulatedGroup<Recorder> group(MakeRecorder);
    bool struck = false;
    return group.Play(run, [&](Recorder& worker, Rng& /*rng*/) {
      if (group.elapsed() < absl::Seconds(9) || struck) return false;
      struck = (freeze ? group.Freeze(&worker) : group.Cut({&worker})).ok();
      return struck;
    });
  });
  CHECK(result.violations.empty());
  CHECK(result.writes.acknowledged == 1);
}

TEST_CASE("a run fails if the user's test fails, throws, or plays nothing") {
  const auto rule_of = [](const std::function<absl::Status(CampaignRun&)>& test) {
    const RunResult result = PlayWorkers("pods replicas=1", test);
    return result.violations.empty() ? "" : result.violations.front().rule;
  };
  CHECK(rule_of([](CampaignRun& /*run*/) { return absl::OkStatus(); }) == "script");
  CHECK(rule_of([](CampaignRun& /*run*/) { return absl::DataLossError(""); }) == "your-test");
  CHECK(rule_of([](CampaignRun& run) {
          SimulatedGroup<Recorder> group(MakeRecorder);
          const auto request = [](Recorder&, Rng&) -> bool { throw std::runtime_error("no"); };
          group.Play(run, request).IgnoreError();
          return absl::OkStatus();
        }) == "your-test");
}

TEST_CASE("a script for a user's workers keeps their options, and has no second application") {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    const GroupOptions options{.members = 4, .partitions = 6, .arbiter = seed % 3 == 0};
    const FaultScript script = DrawWorkerScript(seed, {}, *SetupOfWorkers(options));
    const absl::StatusOr<PodSetup> setup = CheckPodScript(script);
    REQUIRE(setup.status() == absl::OkStatus());
    REQUIRE((setup->replicas == 4 && setup->partitions == 6 && setup->arbiter == options.arbiter));
    REQUIRE_THAT(FormatScript(script), Contains("freeze-request") && !Contains(" other"));
  }
}

}  // namespace
}  // namespace clusterkit::sim
