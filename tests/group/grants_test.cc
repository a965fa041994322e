// What the hosts of groups and services hear of their slots, in the simulator.

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "clusterkit/routing.h"
#include "service/deployed.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using ReleaseCall = absl::AnyInvocable<void() &&>;

// Notes the calls that one process gets.
struct Diary {
  GrantHandlers Handlers() {
    return {[this](const Grant& grant) {
              held.Add(grant.slots);
              gained += grant.slots.Count();
              if (throws) throw std::runtime_error("no connection");
            },
            [this](const Grant& grant, ReleaseCall release) {
              held.Remove(grant.slots);
              revoked.Add(grant.slots);
              holds_back ? void(releases.push_back(std::move(release))) : std::move(release)();
            },
            [this](const Grant& grant) {
              held.Remove(grant.slots);
              lost += grant.slots.Count();
            }};
  }
  void Release() {
    holds_back = false;
    for (ReleaseCall& release : std::exchange(releases, {})) std::move(release)();
  }
  SlotId AnyHeld() const { return held.Ranges().at(0).first; }
  SlotId AnyRevoked() const { return revoked.Ranges().at(0).first; }

  SlotSet held, revoked;
  int gained = 0, lost = 0;
  bool holds_back = false, throws = false, keeps_up = true;
  std::vector<ReleaseCall> releases;
  std::vector<std::pair<uint64_t, std::string>> configs;
};

// Bare nodes, as a host with its own loop and transport has them.
struct BareGroup {
  explicit BareGroup(int members) {
    cluster.AddRecordSink(
        [this](const Name&, const RecordEvent& event) { said += event.text + "\n"; });
    cluster.SetHostFactory(
        [this](const Name&, sim::Cluster&) { return std::make_unique<Listener>(said); });
    for (int i = 0; i < members; ++i) Add(members);
    REQUIRE(cluster.AdvanceUntil([this] { return IsEven(); }, Seconds(10)));
    cluster.Advance(Seconds(5));
  }
  struct Listener : Observer {
    explicit Listener(std::string& all) : said(all) {}
    void OnWarning(std::string_view text) override { said += text; }
    std::string& said;
  };

  Name Add(int expect = 100, const Name& seed = "n0") {
    Name name = absl::StrCat("n", cluster.names().size());
    REQUIRE(cluster.AddNode(name).ok());
    Diary& diary = diaries[name];
    const auto hear = [&diary](uint64_t version, std::string_view value) {
      diary.configs.emplace_back(version, value);
    };
    Ownership ownership{{cluster.BusOf(seed)}, diary.Handlers(), hear, 100, expect};
    ownership.bootstrap = BootstrapMode::kAutomatic;
    ownership.keeps_up = [&diary] { return diary.keeps_up; };
    REQUIRE(cluster.node(name).JoinGroup(ownership) == absl::OkStatus());
    return name;
  }
  bool IsEven() {
    const std::vector<Name> names = Awake();
    int total = 0;
    for (const Name& name : names) {
      total += diaries[name].held.Count();
      if (diaries[name].held.Count() < kSlotCount / std::ssize(names)) return false;
    }
    return total == kSlotCount;
  }
  bool EvensOut(absl::Duration within) {
    return cluster.AdvanceUntil([this] { return IsEven(); }, within);
  }
  std::vector<Name> Awake() const {
    std::vector<Name> names = cluster.names();
    std::erase_if(
        names, [this](const Name& name) { return !cluster.Running(name) || cluster.Paused(name); });
    return names;
  }
  // Zero: no node answers.
  uint64_t Token(SlotId slot) const {
    uint64_t token = 0;
    for (const Name& name : cluster.names()) {
      const auto own = cluster.Running(name) ? cluster.node(name).TokenFor(slot) : std::nullopt;
      if (own) REQUIRE(std::exchange(token, *own) == 0);
    }
    return token;
  }
  absl::StatusOr<uint64_t> SetConfig(const Name& name, std::string value,
                                     std::optional<uint64_t> if_version = {}) {
    std::optional<absl::StatusOr<uint64_t>> result;
    absl::Status taken = cluster.node(name).SetConfig(std::move(value), if_version,
                                                      [&](auto done) { result = std::move(done); });
    if (!taken.ok()) return taken;
    REQUIRE(cluster.AdvanceUntil([&] { return result.has_value(); }, Seconds(20)));
    return result.value_or(0);
  }

  std::string said;
  std::map<Name, Diary> diaries;
  sim::Cluster cluster{1, Options::ForGroup()};
};

TEST_CASE("a join and a crash concern only the slots that move, and views show the owners") {
  const int members = GENERATE(3, 20);
  BareGroup group(members);
  const SlotId stays = group.diaries["n1"].AnyHeld();
  const uint64_t token = group.Token(stays);
  const Name late = group.Add();
  REQUIRE(group.EvensOut(Seconds(1)));
  int revoked = 0;
  for (auto& [name, diary] : group.diaries) revoked += diary.revoked.Count();
  CHECK(revoked == group.diaries[late].gained);

  const SlotId moves = group.diaries[late].AnyHeld();
  const uint64_t before = group.Token(moves);
  group.cluster.Crash(late);
  REQUIRE(group.EvensOut(Milliseconds(300)));
  CHECK(group.Token(moves) > before);
  CHECK(group.Token(stays) == token);
  group.cluster.Advance(Seconds(1));
  for (const Name& name : group.Awake()) {
    CHECK(group.diaries[name].lost == 0);
    const auto view = group.cluster.node(name).view();
    CHECK(view->slots().SlotsOf(group.cluster.IdOf("n1")) == group.diaries["n1"].held);
    const Instant now = group.cluster.LocalNow(name);
    const std::optional<Authority> authority = AuthorityFor(*view, stays, now);
    CHECK(authority.has_value() == (name == "n1"));
    if (authority) CHECK(authority->token.value >= token);
    const RouteDecision route = Route(*view, {.slots = {&stays, 1}, .write = true}, now);
    CHECK(std::holds_alternative<Serve>(route) == (name == "n1"));
    if (name != "n1") CHECK(std::get<Moved>(route).owner == group.cluster.IdOf("n1"));
  }
}

TEST_CASE("the events of a member add up to the owners in its view") {
  BareGroup group(3);
  SlotMap told = group.cluster.node("n1").view()->slots();
  group.cluster.AddEventSink([&](const sim::Cluster::TracedEvent& traced) {
    const auto* rebound = std::get_if<SlotsRebound>(&traced.event);
    if (rebound == nullptr || traced.node != "n1") return;
    for (const SlotRebind& change : rebound->changes)
      told.Bind(SlotSet::Of({change.slot, change.slot}), change.to);
  });
  const auto check = [&] {
    REQUIRE(group.EvensOut(Seconds(5)));
    group.cluster.Advance(Seconds(1));
    for (const Name& name : group.Awake())
      CHECK(told.SlotsOf(group.cluster.IdOf(name)) == group.diaries[name].held);
  };
  group.Add();
  check();
  group.cluster.Crash("n2");
  check();
}

TEST_CASE("a frozen member has no token when it thaws, and its successor has waited for that") {
  BareGroup group(GENERATE(3, 20));
  const SlotId slot = group.diaries["n2"].AnyHeld();
  const int held = group.diaries["n2"].held.Count();
  const uint64_t before = group.Token(slot);
  group.cluster.Pause("n2");
  REQUIRE(group.cluster.AdvanceUntil([&] { return group.Token(slot) > before; }, Seconds(3)));
  CHECK(group.diaries["n2"].lost == 0);
  group.cluster.Resume("n2");
  group.cluster.Advance(Milliseconds(1));
  CHECK(group.diaries["n2"].lost == held);
  CHECK(group.EvensOut(Seconds(10)));
}

TEST_CASE("without quick detection, a pause of three quarters of a lease costs a member nothing") {
  BareGroup group(3);
  for (const Name& name : group.cluster.names()) {
    Options options = group.cluster.node(name).options();
    options.quick_detection = false;
    REQUIRE(group.cluster.node(name).Reconfigure(options).ok());
  }
  const int lost = group.diaries["n0"].lost + group.diaries["n1"].lost + group.diaries["n2"].lost;
  for (int round = 0; round < 60; ++round) {
    group.cluster.Advance(Seconds(3) + Milliseconds(37 * round));
    const Name name = absl::StrCat("n", round % 3);
    group.cluster.Pause(name);
    group.cluster.Advance(Options::ForGroup().ServeLease() * 3 / 4);
    group.cluster.Resume(name);
  }
  CHECK(group.diaries["n0"].lost + group.diaries["n1"].lost + group.diaries["n2"].lost == lost);
}

// Two changes apart, the voters that back a grant need not include one of those that end it.
TEST_CASE("the voters do not change again while a grant rests on their former list") {
  BareGroup group(3);
  sim::Cluster& cluster = group.cluster;
  const Name controller =
      cluster.NameOf(cluster.node("n0").view()->record()->controller.value_or(NodeId()));
  const Name member = controller == "n1" ? "n2" : "n1";  // Not the seed.
  group.diaries[member].holds_back = true;
  const auto cut_from_others = [&] {
    for (const Name& other : cluster.names()) {
      if (other == controller || other == member) continue;
      cluster.SetFaults(member, other, {.cut = true});
      cluster.SetFaults(other, member, {.cut = true});
    }
  };
  // The grant must rest on two voters only, because all three are also a majority of four.
  cut_from_others();
  const Instant backed_by_all = cluster.node(member).view()->grant_lease()->until();
  REQUIRE(cluster.AdvanceUntil(
      [&] { return cluster.node(member).view()->grant_lease()->until() > backed_by_all; },
      Seconds(2)));
  group.Add();
  group.Add();
  cut_from_others();
  const auto voters = [&] { return cluster.node(controller).view()->voters().size(); };
  for (int i = 0; i < 100'000 && voters() == 3; ++i) cluster.Advance(absl::Microseconds(100));
  REQUIRE(voters() == 4);
  const auto lease = cluster.node(member).view()->grant_lease();
  REQUIRE(
      cluster.AdvanceUntil([&] { return !group.diaries[member].releases.empty(); }, Seconds(1)));
  group.diaries[member].Release();  // That renews the member's own lease, and not its grants.
  REQUIRE(cluster.AdvanceUntil([&] { return voters() != 4; }, Seconds(20)));
  CHECK(lease->until() <= cluster.LocalNow(member));
}

TEST_CASE("a successor waits for the release, or for the time limit, which is told") {
  BareGroup group(3);
  Diary& slow = group.diaries["n0"];
  slow.holds_back = true;
  group.Add();
  group.cluster.Advance(Seconds(5));
  const SlotId slot = slow.AnyRevoked();
  const std::optional<uint64_t> token = group.cluster.node("n0").TokenFor(slot);
  REQUIRE(token);
  if (GENERATE(true, false)) {
    slow.Release();
    CHECK(group.Token(slot) == 0);
    CHECK(group.EvensOut(Milliseconds(20)));
    CHECK_FALSE(absl::StrContains(group.said, "release_timeout"));
  } else {
    CHECK(group.EvensOut(Seconds(6)));
    CHECK(absl::StrContains(group.said, "has not called release in time"));
    slow.Release();
  }
  CHECK(group.Token(slot) > token);
  CHECK(slow.lost == 0);
}

TEST_CASE("a release that comes after the loss of its slots does not end their next grant") {
  BareGroup group(3);
  Diary& slow = group.diaries["n0"];
  slow.holds_back = true;
  const Name late = group.Add();
  group.cluster.Advance(Seconds(12));
  group.cluster.Crash(late);
  REQUIRE(group.EvensOut(Seconds(1)));
  REQUIRE(slow.held.Intersects(slow.revoked));
  slow.Release();
  slow.held.ForEach([&](SlotId slot) {
    if (!group.cluster.node("n0").TokenFor(slot)) FAIL("slot " << slot.value << " has no token");
  });
}

TEST_CASE("a handler that throws is told, and its member keeps the slots") {
  BareGroup group(3);
  group.diaries["n0"].throws = true;
  group.cluster.Crash("n2");
  CHECK(group.EvensOut(Seconds(1)));
  CHECK(
      absl::StrContains(group.said, "the handler gained has ended in an exception: no connection"));
}

TEST_CASE("a member whose host does not keep up has no slots, and later gets greater tokens") {
  BareGroup group(3);
  Diary& slow = group.diaries["n1"];
  const uint64_t before = group.Token(slow.AnyHeld());
  slow.keeps_up = false;
  group.cluster.Advance(Seconds(1));
  CHECK(group.diaries["n0"].held.Count() + group.diaries["n2"].held.Count() == kSlotCount);
  CHECK(slow.lost == slow.gained);
  group.cluster.Crash("n2");
  group.cluster.Advance(Seconds(10));
  CHECK(group.diaries["n0"].held.Count() == kSlotCount);  // So the slow member has voted.
  slow.keeps_up = true;
  REQUIRE(group.EvensOut(Seconds(2)));
  CHECK(group.Token(slow.AnyHeld()) > before);
}

TEST_CASE("members leave one by one, and the last one owns all slots") {
  BareGroup group(5);
  bool departed = false;
  group.cluster.AddEventSink([&](const sim::Cluster::TracedEvent& traced) {
    if (const auto* end = std::get_if<Departed>(&traced.event)) departed = end->status.ok();
  });
  for (const Name name : {"n0", "n1", "n2", "n3"}) {
    departed = false;
    REQUIRE(group.cluster.node(name).Leave(Seconds(10)).ok());
    REQUIRE(group.cluster.AdvanceUntil([&] { return departed; }, Seconds(5)));
    group.cluster.Crash(name);
    REQUIRE(group.EvensOut(Milliseconds(500)));
    CHECK(group.diaries[name].lost == 0);
  }
  CHECK(group.cluster.node("n4").view()->node_count() == 1);
}

// Returns when the member has left.
void LeaveGroup(BareGroup& group, const Name& name) {
  REQUIRE(group.cluster.node(name).Leave(Seconds(10)).ok());
  const NodeId id = group.cluster.IdOf(name);
  const auto knows = [&](const Name& other) {
    return other != name && group.cluster.node(other).view()->Find(id) != nullptr;
  };
  REQUIRE(group.cluster.AdvanceUntil([&] { return std::ranges::none_of(group.Awake(), knows); },
                                     Seconds(10)));
  group.cluster.Advance(Milliseconds(100));
  group.cluster.Crash(name);
}

TEST_CASE("in a rollout a newcomer gets the slots of the next member that leaves") {
  const auto [members, surge, most_moves] =
      GENERATE(table<int, bool, double>({{3, true, 1.2}, {8, true, 1.2}, {8, false, 1.4}}));
  BareGroup group(members);
  for (auto& [name, diary] : group.diaries) diary.gained = 0;
  for (const Name& old : group.Awake()) {
    if (!surge) LeaveGroup(group, old);
    group.Add(100, group.Awake().back());
    group.cluster.Advance(Seconds(3));
    if (surge) LeaveGroup(group, old);
  }
  REQUIRE(group.EvensOut(Seconds(6)));
  int gained = 0;
  for (const auto& [name, diary] : group.diaries) gained += diary.gained;
  CHECK(gained < most_moves * kSlotCount);
}

TEST_CASE("after a departure a newcomer gets its share, also while others keep coming") {
  BareGroup group(3);
  LeaveGroup(group, "n2");
  const Name first = group.Add();
  for (int joins = 0; joins < 11; ++joins) {
    group.cluster.Advance(Seconds(3));
    if (joins < 8) CHECK(group.diaries[first].gained == 0);
    group.Add();
  }
  CHECK(group.diaries[first].gained > 0);
  CHECK(group.EvensOut(Seconds(6)));
}

TEST_CASE("a member that stops at once tells its host of the loss, whatever its disk does") {
  BareGroup group(3);
  sim::DiskFaults slow;
  slow.sync_latency = absl::Hours(1);
  group.cluster.SetDiskFaults("n0", slow);
  group.Add();
  group.cluster.Advance(Milliseconds(300));
  REQUIRE_FALSE(group.diaries["n0"].held.Empty());
  if (GENERATE(false, true)) REQUIRE(group.cluster.node("n0").Leave(Seconds(10)).ok());
  group.cluster.node("n0").Stop(absl::ZeroDuration()).IgnoreError();
  CHECK(group.diaries["n0"].held.Empty());
}

TEST_CASE("all members hear the configuration in order, and a change may name its version") {
  BareGroup group(3);
  CHECK(group.SetConfig("n0", "a", 0).value_or(0) == 1);
  CHECK(absl::IsAborted(group.SetConfig("n1", "b", 0).status()));
  const std::string longest(Ownership::kMaxConfigBytes, 'c');
  CHECK(group.SetConfig("n1", longest, 1).value_or(0) == 2);
  CHECK(absl::IsInvalidArgument(group.SetConfig("n2", longest + "c").status()));
  const Name late = group.Add();
  group.cluster.Advance(Seconds(1));
  using Heard = std::vector<std::pair<uint64_t, std::string>>;
  CHECK(group.diaries["n2"].configs == Heard{{1, "a"}, {2, longest}});
  CHECK(group.diaries[late].configs == Heard{{2, longest}});

  group.cluster.Partition({{"n0"}});
  for (size_t i = 1; i < Ownership::kMaxConfigRequests; ++i)
    REQUIRE(group.cluster.node("n0").SetConfig("d", {}, nullptr).ok());
  absl::Status last;
  REQUIRE(group.cluster.node("n0")
              .SetConfig("d", {}, [&](const auto& result) { last = result.status(); })
              .ok());
  CHECK(absl::IsResourceExhausted(group.SetConfig("n0", "d").status()));
  group.cluster.Advance(Seconds(11));
  CHECK(absl::IsDeadlineExceeded(last));
}

TEST_CASE("reported load moves slots until rest, a hot slot is named, and absurd load is refused") {
  BareGroup group(3);
  std::vector<SlotLoad> loads;
  group.diaries["n0"].held.ForEach([&](SlotId slot) { loads.push_back({slot, 1}); });
  const auto report = [&](int seconds) {
    for (; seconds > 0; --seconds, group.cluster.Advance(Seconds(1))) {
      for (const Name& name : group.Awake())
        REQUIRE(group.cluster.node(name).ReportLoad(loads).ok());
    }
  };
  report(10);
  for (const Name& name : group.Awake()) {
    const auto own = std::ranges::count_if(
        loads, [&](SlotLoad one) { return group.diaries[name].held.Contains(one.slot); });
    CHECK(own < 1.25 * static_cast<double>(loads.size()) / 3);
  }
  const auto gains = [&] {
    return group.diaries["n0"].gained + group.diaries["n1"].gained + group.diaries["n2"].gained;
  };
  const int at_rest = gains();
  report(20);
  CHECK(gains() == at_rest);
  loads.push_back({SlotId{77}, SlotLoad::kMax});
  report(10);
  CHECK(absl::StrContains(group.said, "slot 77 alone has more load"));
  for (const double absurd : {-1.0, 2 * SlotLoad::kMax, double{NAN}}) {
    loads.back().load = absurd;
    CHECK(
        absl::StrContains(group.cluster.node("n0").ReportLoad(loads).message(), "load of slot 77"));
  }
}

TEST_CASE("a group refuses other nodes, their state, their commands, and bad options") {
  BareGroup group(3);
  Node& member = group.cluster.node("n0");
  CHECK(absl::IsFailedPrecondition(member.CompleteImport(group.diaries["n1"].held)));
  CHECK(absl::IsFailedPrecondition(member.Reset(ResetMode::kHard)));
  CHECK(absl::IsFailedPrecondition(member.JoinGroup({{group.cluster.BusOf("n1")}})));

  REQUIRE(
      group.cluster.AddNode("other", {[](Options& options) { options.group = false; }, {}}).ok());
  Node& other = group.cluster.node("other");
  CHECK(absl::IsFailedPrecondition(other.JoinGroup({{group.cluster.BusOf("n0")}})));
  CHECK(absl::IsFailedPrecondition(other.ReportLoad({})));
  REQUIRE(other.Meet(group.cluster.BusOf("n0")).ok());
  group.cluster.Advance(Seconds(5));
  CHECK(other.view()->node_count() == 1);
  const absl::Status started = group.cluster.AddNode(
      "copy", {[](Options& options) { options.group = false; }, group.cluster.DiskOf("n0")});
  CHECK(absl::StrContains(started.message(), "the file is of a group"));

  REQUIRE(group.cluster.AddNode("new").ok());
  Ownership ownership{{group.cluster.BusOf("n0")}};
  ownership.weight = 0;
  CHECK(absl::StrContains(group.cluster.node("new").JoinGroup(ownership).message(), "weight"));
  ownership.weight = 1;
  ownership.grants.release_timeout = absl::InfiniteDuration();
  CHECK(absl::StrContains(group.cluster.node("new").JoinGroup(ownership).message(),
                          "release_timeout"));
}

// A service whose processes keep diaries.
struct Leaders {
  Leaders()
      : all({.asks = false, .prepare = [this](sim::Site& site) {
               Diary& diary = diaries[absl::StrCat("n", diaries.size())];
               site.options.service.grants = diary.Handlers();
               site.options.service.on_committed = [this](const Committed& write) {
                 committed.emplace_back(write.answer, write.token);
               };
             }}) {
    REQUIRE(all.Within(Seconds(10), [this] { return Held() == kSlotCount; }));
    all.cluster.Advance(Seconds(3));
  }
  int Held() {
    int held = 0;
    for (const Name& name : all.Running()) held += diaries[name].held.Count();
    return held;
  }
  Name OwnerOf(SlotId slot) const {
    for (const Name& name : all.Running()) {
      if (all.TokenFor(name, slot)) return name;
    }
    return "";
  }
  bool Counts(const Name& name, SlotId slot) {
    std::optional<Outcome::Kind> kind;
    all.service(name).Write(slot, kCount, Safety::kSafe,
                            [&](const Outcome& done) { kind = done.kind; });
    REQUIRE(all.Within(Seconds(10), [&] { return kind.has_value(); }));
    return kind == Outcome::Kind::kDone;
  }

  std::map<Name, Diary> diaries;
  std::vector<std::pair<std::string, uint64_t>> committed;
  Deployed all;
};

TEST_CASE("a handover waits for the release, while the leader still takes writes") {
  Leaders service;
  const SlotId slot{7};
  const Name first = service.OwnerOf(slot);
  const uint64_t token = service.all.TokenFor(first, slot).value_or(0);
  service.diaries[first].holds_back = true;
  service.all.Terminate(first);
  service.all.cluster.Advance(Milliseconds(1500));
  CHECK(service.diaries[first].revoked.Contains(slot));
  REQUIRE(service.OwnerOf(slot) == first);
  CHECK(service.Counts(first, slot));
  service.diaries[first].Release();
  REQUIRE(service.all.Within(Seconds(1), [&] { return !service.OwnerOf(slot).empty(); }));
  const Name second = service.OwnerOf(slot);
  CHECK(second != first);
  CHECK(service.Counts(second, slot));
  const uint64_t next = service.all.TokenFor(second, slot).value_or(0);
  CHECK(next > token);
  CHECK(service.committed == decltype(service.committed){{"1", token}, {"2", next}});
  CHECK(service.diaries[first].lost == 0);
}

TEST_CASE("a leader that is cut off loses its slots, and hears of no write that does not commit") {
  Leaders service;
  const SlotId slot{7};
  const Name first = service.OwnerOf(slot);
  const uint64_t token = service.all.TokenFor(first, slot).value_or(0);
  service.all.cluster.Partition({{first}});
  CHECK_FALSE(service.Counts(first, slot));
  REQUIRE(service.all.Within(Seconds(10), [&] { return service.diaries[first].held.Empty(); }));
  REQUIRE(service.all.Within(Seconds(10), [&] { return service.Held() == kSlotCount; }));
  CHECK(service.all.TokenFor(service.OwnerOf(slot), slot) > token);
  CHECK(service.committed.empty());
}

TEST_CASE("a hosted primary keeps to the exclusive part of its lease, also while it is frozen") {
  Deployed::Setup setup{.asks = false};
  setup.node.node_timeout = Seconds(15);
  setup.service.grants.gained = [](const Grant&) {};
  Deployed all(setup);
  all.cluster.Advance(Seconds(20));
  const auto owners = [&] {
    std::vector<Name> names = all.Running();
    std::erase_if(names, [&](const Name& name) { return !all.TokenFor(name, SlotId{7}); });
    return names;
  };
  const Name first = owners().at(0);
  all.cluster.Pause(first);
  REQUIRE(
      all.Within(Seconds(4), [&] { return !owners().empty() && owners() != std::vector{first}; }));
  CHECK(owners().size() == 1);
}

TEST_CASE("the first tokens of founders are above the floor, like all later ones") {
  std::vector<uint64_t> tokens;
  const auto prepare = [&](sim::Site& site) {
    site.options.service.grants.gained = [&](const Grant& grant) { tokens.push_back(grant.token); };
  };
  const int nodes = GENERATE(1, 3);
  Deployed all({.nodes = nodes, .asks = false, .prepare = prepare});
  all.cluster.Advance(Seconds(10));
  REQUIRE_FALSE(tokens.empty());
  CHECK(tokens.front() > 100);  // The simulator's floor is its time in microseconds.
}

TEST_CASE("a split takes no slot before its release") {
  Leaders service;
  for (auto& [name, diary] : service.diaries) diary.holds_back = true;
  service.all.Grow();
  const auto splits = [&] {
    const std::vector<placement::Shard> shards = service.all.service("n0").shards();
    const auto child =
        std::ranges::find_if(shards, [](const auto& one) { return one.split_from.has_value(); });
    return child == shards.end() ? -1 : child->slots.Count();
  };
  REQUIRE(service.all.Within(Seconds(10), [&] { return splits() == 0; }));
  service.all.cluster.Advance(Seconds(3));
  CHECK(splits() == 0);
  for (auto& [name, diary] : service.diaries) diary.Release();
  CHECK(service.all.Within(Seconds(30),
                           [&] { return splits() == -1 && service.Held() == kSlotCount; }));
  for (auto& [name, diary] : service.diaries) CHECK(diary.lost == 0);
}

}  // namespace

}  // namespace clusterkit::deployment_test
