// What a worker gets from its GroupHandle: guards, owners, partitions and yielding. The nodes are
// bare, on the simulator's loop.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/node.h"
#include "clusterkit/sim/cluster.h"
#include "slots/partitions.h"
#include "support/catch.h"

namespace clusterkit::group_handle_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using sim::Name;
using Counts = std::multiset<int>;

constexpr SlotId kFirst{0}, kLast{kSlotCount - 1};

struct Recorder final : GroupWorker {
  void OnGained(const Grant& grant) override {
    held.Add(grant.slots);
    config_at_gain = group().Config()->value;
    for (const int partition : group().PartitionsOf(grant)) partitions.insert(partition);
  }
  void OnLost(const Grant& grant) override {
    held.Remove(grant.slots);
    CHECK_FALSE(group().TokenFor(grant.slots.Ranges().at(0).first) == grant.token);
    for (const int partition : group().PartitionsOf(grant)) partitions.erase(partition);
  }
  void OnMembers(const std::vector<MemberInfo>& now) override { members = now; }

  SlotSet held;
  std::set<int> partitions;
  std::string config_at_gain;
  std::vector<MemberInfo> members;
};

struct Team {
  struct Listener : Observer {
    explicit Listener(std::string& all) : said(all) {}
    void OnWarning(std::string_view text) override { said += text; }
    std::string& said;
  };

  explicit Team(int members, int partitions = 0) {
    cluster.SetHostFactory(
        [this](const Name& name, sim::Cluster&) { return std::make_unique<Listener>(said[name]); });
    cluster.AddRecordSink(
        [this](const Name& name, const RecordEvent& event) { said[name] += event.text; });
    for (int i = 0; i < members; ++i) Add(partitions, members);
    cluster.Advance(Seconds(8));
  }
  Name AddNode() {
    Name name = absl::StrCat("n", cluster.names().size());
    REQUIRE(cluster.AddNode(name).ok());
    Options options = cluster.node(name).options();
    options.details.metadata["name"] = name;
    REQUIRE(cluster.node(name).Reconfigure(options).ok());
    return name;
  }
  Name Add(int partitions = 0, int expect = 100) {
    Name name = AddNode();
    REQUIRE(cluster.node(name).JoinGroup({.seeds = {cluster.BusOf("n0")},
                                          .expect = expect,
                                          .worker = &workers[name],
                                          .partitions = partitions,
                                          .bootstrap = BootstrapMode::kAutomatic}) ==
            absl::OkStatus());
    return name;
  }
  GroupHandle& operator[](const Name& name) { return workers.at(name).group(); }
  // Empty: nobody.
  Name Owner(SlotId slot) {
    Name owner;
    for (auto& [name, worker] : workers) {
      if (worker.group().TokenFor(slot)) REQUIRE(std::exchange(owner, name).empty());
    }
    return owner;
  }
  // The number of partitions at each running member. No number has two holders meanwhile.
  Counts After(absl::Duration time) {
    for (; time > absl::ZeroDuration(); time -= Milliseconds(20)) {
      cluster.Advance(Milliseconds(20));
      for (int partition = 0; partition < 8; ++partition) {
        std::vector<uint64_t> tokens;
        for (auto& [name, worker] : workers) {
          if (const auto guard = worker.group().HoldPartition(partition))
            tokens.push_back(guard.token());
        }
        if (tokens.empty()) continue;
        if (tokens.size() > 1 || tokens[0] < std::exchange(greatest[partition], tokens[0]))
          FAIL("partition " << partition << " has two holders, or a smaller token");
      }
    }
    Counts counts;
    for (const auto& [name, worker] : workers) {
      if (cluster.Running(name)) counts.insert(static_cast<int>(worker.partitions.size()));
    }
    return counts;
  }
  bool Said(const Name& name, const char* words) { return absl::StrContains(said[name], words); }

  std::map<Name, std::string> said;
  std::map<Name, Recorder> workers;
  std::map<int, uint64_t> greatest;
  sim::Cluster cluster{1, Options::ForGroup()};
};

TEST_CASE("a planned move takes the slots without guards, and the others when theirs have ended") {
  Team team(1);
  SlotGuard one = team["n0"].Hold(kLast), two = team["n0"].Hold(kLast);
  const SlotGuard stays = team["n0"].Hold(kFirst);
  const uint64_t token = one.token();
  REQUIRE(team["n0"].TokenFor(kLast) == token);
  team.Add();
  team.After(Seconds(3));
  CHECK_FALSE(team["n0"].Hold(kLast));
  CHECK(team["n0"].Hold(kFirst).token() == stays.token());
  one = {};
  team.After(Seconds(1));
  CHECK(team["n0"].TokenFor(kLast) == token);
  CHECK(team.workers["n0"].held.Count() == kSlotCount / 2 + 1);

  SlotGuard moved = std::move(two);
  moved = {};
  team.After(Milliseconds(60));
  CHECK(team["n1"].Hold(kLast).token() > token);
  CHECK(team.workers["n0"].held.Count() == kSlotCount / 2);
  CHECK_FALSE(team.Said("n0", "guard"));
}

TEST_CASE("revoked is called after the last guard, and so is lost without that handler") {
  const bool has_revoked = GENERATE(false, true);
  Team team(0);
  int calls = 0;
  Ownership ownership{.seeds = {team.cluster.BusOf(team.AddNode())},
                      .bootstrap = BootstrapMode::kAutomatic};
  ownership.grants.lost = [&](const Grant& grant) {
    if (grant.slots.Contains(kLast)) calls += has_revoked ? 100 : 1;
  };
  if (has_revoked) {
    ownership.grants.revoked = [&](const Grant& grant, auto release) {
      grant.slots.Contains(kLast) ? static_cast<void>(++calls) : std::move(release)();
    };
  }
  REQUIRE(team.cluster.node("n0").JoinGroup(ownership).ok());
  team.After(Seconds(5));
  const GroupHandle member = team.cluster.node("n0").group();
  SlotGuard guard = member.Hold(kLast);
  team.Add();
  team.After(Seconds(3));
  CHECK(calls == 0);
  guard = {};
  team.After(Seconds(1));
  CHECK(calls == 1);
  CHECK(member.TokenFor(kLast).has_value() == has_revoked);
  CHECK_FALSE(member.Hold(kLast));
}

TEST_CASE("a move for balance overrules no guard, and seldom refuses others beside it") {
  const int partitions = GENERATE(0, 8);
  Team team(1, partitions);
  const SlotId beside = partitions == 0 ? kLast : SlotId{kSlotCount - 2};
  SlotGuard job = team["n0"].Hold(kLast);
  team.Add(partitions);
  team.After(Seconds(10));
  int refusals = 0;
  for (int second = 0; second < 120; ++second) {
    team.cluster.Advance(Seconds(1));
    REQUIRE(job);
    const SlotGuard request = team["n0"].Hold(beside);
    if (request) CHECK(request.token() == job.token());
    refusals += request ? 0 : 1;
    if (second == 80) team.Add(partitions);
  }
  CHECK(refusals <= 6);
  CHECK_FALSE(team.workers["n1"].held.Empty());
  CHECK_FALSE(team.workers["n2"].held.Empty());
  CHECK_FALSE(team.Said("n0", "guard"));
  CHECK(team.workers["n0"].held.Count() <= kSlotCount / 2 + 1);
}

TEST_CASE("a slot whose jobs follow each other without a gap moves between two of them") {
  Team team(1);
  SlotGuard job = team["n0"].Hold(kLast);
  team.Add();
  team.After(Seconds(20));
  REQUIRE(team["n0"].Hold(kLast));
  job = {};
  CHECK_FALSE(team["n0"].Hold(kLast));
  team.After(Milliseconds(100));
  CHECK(team.Owner(kLast) == "n1");
}

TEST_CASE("a slot moves although its requests overlap without an end") {
  Team team(1, 2);
  team.Add(2);
  std::deque<SlotGuard> requests;
  for (int second = 0; second < 10; ++second) {
    for (const int partition : {0, 1}) requests.push_back(team["n0"].HoldPartition(partition));
    while (requests.size() > 6) requests.pop_front();
    team.After(Seconds(1));
  }
  CHECK(team.workers["n1"].partitions.size() == 1);
}

TEST_CASE("a guard that outlasts a yield turns false, is named in a warning, and counts no more") {
  Team team(1);
  SlotGuard forgotten = team["n0"].Hold(kLast);
  team.Add();
  team.After(Seconds(3));
  team["n0"].YieldSlots();
  team.After(Seconds(9));
  CHECK(forgotten);
  team.After(Seconds(3));
  CHECK_FALSE(forgotten);
  CHECK(team["n1"].Hold(kLast).token() > forgotten.token());
  CHECK(team.Said("n0", "a guard of slot 16383 has not ended within 10s"));
  team["n0"].TakeSlots();

  const auto moves_back_and_forth = [&](bool guarded) {
    team["n1"].YieldSlots();
    team.After(Seconds(1));
    const SlotGuard fresh = guarded ? team["n0"].Hold(kLast) : SlotGuard();
    if (guarded) forgotten = {};  // Its end must not count for the fresh guard.
    team["n1"].TakeSlots();
    team.After(Seconds(2));
    return team.Owner(kLast) == "n1";
  };
  CHECK(moves_back_and_forth(false));
  CHECK_FALSE(moves_back_and_forth(true));
}

TEST_CASE("a host without the handler lost hears revoked when a guard has taken all the time") {
  Team team(0);
  int revoked = 0;
  Ownership ownership{.seeds = {team.cluster.BusOf(team.AddNode())},
                      .bootstrap = BootstrapMode::kAutomatic};
  ownership.grants.revoked = [&](const Grant& grant, auto) { revoked += grant.slots.Count(); };
  REQUIRE(team.cluster.node("n0").JoinGroup(ownership).ok());
  team.After(Seconds(5));
  GroupHandle member = team.cluster.node("n0").group();
  const SlotGuard guard = member.Hold(kLast);
  member.YieldSlots();
  team.Add();
  team.After(Seconds(12));
  CHECK(revoked == kSlotCount);
  CHECK(team.Owner(kLast) == "n1");
  CHECK_FALSE(team.cluster.node("n0").TokenFor(kLast));
}

TEST_CASE("a guard does not delay a failover, and outlives its node") {
  Team team(3);
  const Name owner = team.Owner(kLast);
  const SlotGuard guard = team[owner].Hold(kLast);
  GENERATE(false, true) ? team.cluster.Pause(owner) : team.cluster.Crash(owner);
  team.After(Seconds(3));
  CHECK_FALSE(guard);
  CHECK_FALSE(team[owner].Hold(kLast));
  CHECK(team[team.Owner(kLast)].Hold(kLast).token() > guard.token());
}

TEST_CASE("a member that leaves waits for its guards, also amid an earlier move") {
  Team team(1);
  SlotGuard early = team["n0"].Hold(kLast);
  SlotGuard late = team["n0"].Hold(kFirst);
  team.Add();
  team.After(Seconds(6));
  REQUIRE(team.cluster.node("n0").Leave(Seconds(20)).ok());
  team.After(Seconds(1));
  CHECK(early);
  early = {};
  team.After(Seconds(8));
  CHECK(late);
  late = {};
  team.After(Seconds(1));
  CHECK(team.Owner(kFirst) == "n1");
  CHECK(team.Owner(kLast) == "n1");
  // So the requests that are still open can be forwarded.
  REQUIRE(team["n0"].OwnerOf(kFirst) != nullptr);
  CHECK(team["n0"].OwnerOf(kFirst)->id == team.cluster.IdOf("n1"));
}

TEST_CASE("a member whose links to most voters are closed gives up its slots at once") {
  Team team(3);
  const SlotGuard guard = team["n0"].Hold(team.workers["n0"].held.Ranges().at(0).first);
  team.cluster.Crash("n1");
  team.After(Milliseconds(20));
  CHECK(guard);
  team.cluster.Crash("n2");
  team.After(Milliseconds(20));
  CHECK_FALSE(guard);
}

TEST_CASE("each member knows the owners, the members and the configuration") {
  const int size = GENERATE(3, 20);
  Team team(size);
  const std::string long_key(size_t{1} << 20, '\0');
  const auto check = [&](size_t members) {
    for (const auto& [name, worker] : team.workers) {
      if (!team.cluster.Running(name)) continue;
      CHECK(worker.members.size() == members);
      CHECK(worker.members == worker.group().Members());
      for (const std::string& key : {std::string(), std::string("acme"), long_key}) {
        const Name owner = team.Owner(SlotForKey(key));
        const auto told = worker.group().OwnerOf(key);
        REQUIRE(told != nullptr);
        CHECK(*told == MemberInfo{team.cluster.IdOf(owner),
                                  team.cluster.node(owner).options().client,
                                  {{"name", owner}},
                                  owner == name});
      }
    }
  };
  check(size);
  CHECK(team["n1"].Config()->version == 0);
  REQUIRE(team.cluster.node("n0").SetConfig("5", {}, nullptr).ok());
  team.After(Seconds(1));
  const Name late = team.Add();
  CHECK(team[late].OwnerOf(kFirst) == nullptr);
  CHECK(team[late].Members().empty());
  team.After(Seconds(3));
  CHECK(team.workers[late].config_at_gain == "5");
  check(size + 1);
  team.cluster.Crash(team.Owner(SlotForKey("acme")));
  team.After(Seconds(5));
  check(size);
  CHECK(team[late].OwnerOf(SlotId{kSlotCount}) == nullptr);
  CHECK_FALSE(team[late].Hold(SlotId{kSlotCount}));
}

TEST_CASE("each slot is in one partition, and the partitions differ by one slot at most") {
  const Partitions partitions(GENERATE(0, 1, 6, 7, 1000, 3000, Partitions::kMax));
  std::vector<SlotSet> slots(partitions.count() == kSlotCount ? 0 : partitions.count());
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    if (slot < partitions.count() && partitions.Of({slot}) != slot) FAIL(slot);
    if (!slots.empty()) slots.at(partitions.Of({slot})).Add(SlotId{slot});
  }
  for (size_t i = 0; i < slots.size(); ++i) {
    const auto number = static_cast<uint16_t>(i);
    const SlotSet one = SlotSet::Of({{number}, {number}});
    SlotSet part = slots[number];
    part.Remove(part.Ranges().back().last);
    const int more = slots[number].Count() - kSlotCount / partitions.count();
    const bool good = partitions.SlotsOf(one) == slots[number] && (more == 0 || more == 1) &&
                      partitions.Within(slots[number]) == one && partitions.Touching(part) == one &&
                      partitions.Within(part).Empty();
    if (!good) FAIL("partition " << number << " of " << partitions.count());
  }
  const SlotSet all = SlotSet::Of({kFirst, kLast});
  CHECK(partitions.Within(all).Count() == partitions.count());
}

TEST_CASE("partitions are shared evenly, and move whole") {
  Team team(3, 6);
  CHECK(team.After(Seconds(1)) == Counts{2, 2, 2});
  team.Add(6);
  CHECK(team.After(Seconds(2)) == Counts{1, 1, 2, 2});
  team.cluster.Crash("n1");
  CHECK(team.After(Seconds(2)) == Counts{2, 2, 2});
  for (int i = 0; i < 4; ++i) team.Add(6);
  CHECK(team.After(Seconds(5)) == Counts{0, 1, 1, 1, 1, 1, 1});
  for (int i = 0; i < 100; ++i) {
    const std::string key = absl::StrCat(i);
    const int partition = team["n0"].PartitionOf(key);
    const Name owner = team.Owner(SlotForKey(key));
    CHECK(team[owner].HoldPartition(partition).token() == team[owner].Hold(key).token());
    CHECK(team["n0"].OwnerOfPartition(partition)->metadata ==
          std::map<std::string, std::string>{{"name", owner}});
  }
  CHECK(team["n0"].partitions() == 6);
  for (const int number : {-1, 6, 65536}) {
    for (const auto& [name, worker] : team.workers)
      CHECK_FALSE(worker.group().HoldPartition(number));
    CHECK(team["n0"].OwnerOfPartition(number) == nullptr);
  }
}

TEST_CASE("the greatest number of partitions is shared, and an absurd one is refused") {
  Team team(3, Ownership::kMaxPartitions);
  CHECK(team.After(Seconds(1)) == Counts{1365, 1365, 1366});
  Node& node = team.cluster.node(team.AddNode());
  for (const int number : {-1, Ownership::kMaxPartitions + 1, 1'000'000'000}) {
    const absl::Status refused =
        node.JoinGroup({.seeds = {team.cluster.BusOf("n0")}, .partitions = number});
    CHECK(absl::IsInvalidArgument(refused));
    CHECK(absl::StrContains(refused.message(), "give 1 to 4096"));
  }
}

TEST_CASE("a member with another number of partitions gets none, until that is the most common") {
  const int before = GENERATE(0, 6);
  Team team(3, before);
  const uint64_t token = team[team.Owner(kLast)].Hold(kLast).token();
  for (int i = 0; i < 3; ++i) team.Add(8);
  CHECK(team.After(Seconds(5)).count(0) == 3);
  CHECK(team[team.Owner(kLast)].Hold(kLast).token() == token);
  CHECK(team.Said("n3", "this member has 8 partitions, and the owners of the slots have "));
  CHECK_FALSE(team.Said("n1", "partitions"));

  team.Add(8);
  CHECK(team.After(Seconds(5)) == Counts{0, 0, 0, 2, 2, 2, 2});
  CHECK(team.Said("n1", "the owners of the slots have 8 partitions"));
}

TEST_CASE("members that yield do not decide the number of partitions") {
  Team team(2, 6);
  for (int i = 0; i < 3; ++i) team[team.Add(8)].YieldSlots();
  CHECK(team.After(Seconds(5)) == Counts{0, 0, 0, 3, 3});
}

TEST_CASE("a host that sets its own options again keeps its partitions") {
  Team team(2, 6);
  const Name owner = team.Owner(kFirst);
  const std::optional<uint64_t> token = team[owner].TokenFor(kFirst);
  Options own = team.cluster.node(owner).options();
  own.details.metadata = {{"name", "another"}};
  REQUIRE(team.cluster.node(owner).Reconfigure(own).ok());
  CHECK(team.After(Seconds(2)) == Counts{3, 3});
  for (const Name& name : team.cluster.names()) {
    const std::shared_ptr<const ClusterView> view = team.cluster.node(name).view();
    const NodeView& seen = *view->Find(team.cluster.IdOf(owner));
    CHECK(seen.job.partitions == 6);
    CHECK(seen.details == own.details);
  }
  CHECK(team[owner].TokenFor(kFirst) == token);
}

TEST_CASE("partitions move for their load") {
  Team team(2, 8);
  const std::set<int> busy = team.workers["n0"].partitions;
  std::vector<SlotLoad> loads;
  loads.reserve(busy.size());
  for (const int partition : busy) loads.push_back({{static_cast<uint16_t>(partition)}, 100});
  for (int round = 0; round < 10; ++round) {
    for (const char* name : {"n0", "n1"}) REQUIRE(team[name].ReportLoad(loads).ok());
    team.After(Seconds(2));
  }
  const auto is_busy = [&](int partition) { return busy.contains(partition); };
  for (const auto& [name, worker] : team.workers)
    CHECK(std::ranges::count_if(worker.partitions, is_busy) == 2);
}

TEST_CASE("a member that yields keeps its vote, and takes a share again") {
  Team team(3, 6);
  SlotGuard guard = team["n1"].HoldPartition(*team.workers["n1"].partitions.begin());
  team["n1"].YieldSlots();
  CHECK(team.After(Seconds(1)) == Counts{2, 2, 2});
  // A member that drains must not be given the partitions of another.
  team["n2"].YieldSlots();
  CHECK(team.After(Seconds(1)) == Counts{0, 2, 4});
  guard = {};
  CHECK(team.After(Seconds(1)) == Counts{0, 0, 6});
  team.cluster.Crash("n0");
  CHECK(team.After(Seconds(30)) == Counts{0, 0});
  CHECK(team["n1"].yields());
  CHECK(team["n1"].Members().size() == 2);
  team["n1"].TakeSlots();
  CHECK(team.After(Seconds(1)) == Counts{0, 6});
  team["n2"].TakeSlots();
  CHECK(team.After(Seconds(1)) == Counts{3, 3});
}

TEST_CASE("a yield that is taken back still waits for the guards") {
  Team team(2);
  const Name owner = team.Owner(kLast);
  SlotGuard guard = team[owner].Hold(kLast);
  team[owner].YieldSlots();
  team.After(Seconds(1));
  team[owner].TakeSlots();
  team.After(Seconds(3));
  CHECK(team[owner].TokenFor(kLast) == guard.token());
  guard = {};
  CHECK(team.After(Seconds(2)) == Counts{kSlotCount / 2, kSlotCount / 2});
}

TEST_CASE("a handle of no group owns nothing, and a worker excludes handlers") {
  GroupHandle none;
  CHECK_FALSE(none.Hold("key"));
  CHECK(none.OwnerOf("key") == nullptr);
  CHECK(none.Config()->version == 0);
  CHECK(absl::IsFailedPrecondition(none.ReportLoad({})));
  Team team(0);
  Node& node = team.cluster.node(team.AddNode());
  CHECK(absl::IsFailedPrecondition(node.group().ReportLoad({})));
  Ownership both{.seeds = {team.cluster.BusOf("n0")}, .worker = &team.workers["n0"]};
  both.grants.lost = [](const Grant&) {};
  CHECK(absl::IsInvalidArgument(node.JoinGroup(both)));
}

TEST_CASE("a member that has left is not met again or reported as failed, although it is a seed") {
  Team team(3);
  sim::Cluster& cluster = team.cluster;
  const NodeId leaver = cluster.IdOf("n0");
  bool departed = false, failed = false, met_again = false;
  cluster.AddEventSink([&](const sim::Cluster::TracedEvent& traced) {
    const auto* health = std::get_if<HealthChanged>(&traced.event);
    const auto* added = std::get_if<NodeAdded>(&traced.event);
    met_again = met_again || (added != nullptr && added->id == leaver);
    departed = departed || std::holds_alternative<Departed>(traced.event);
    failed = failed || (health != nullptr && health->id == leaver && health->to == Health::kFail);
  });
  // The last save keeps the leaver running while the others dial their seed again.
  cluster.SetDiskFaults("n0", {.sync_latency = Milliseconds(GENERATE(20, 100, 300))});
  if (GENERATE(false, true)) cluster.Crash("n2");
  cluster.Advance(Seconds(5));
  REQUIRE(cluster.node("n0").Leave(Seconds(20)).ok());
  REQUIRE(cluster.AdvanceUntil([&] { return departed; }, Seconds(20)));
  cluster.Crash("n0");
  cluster.Advance(Seconds(10));
  CHECK_FALSE(met_again);
  CHECK_FALSE(failed);
  CHECK(cluster.node("n1").view()->Find(leaver) == nullptr);
}

}  // namespace
}  // namespace clusterkit::group_handle_test
