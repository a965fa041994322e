// Hosted replicas in the metadata.

#include "controller/failover/replica_reports.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "controller/failover/leaderless_shards.h"
#include "controller/failover/progress_watch.h"
#include "metadata/stored_ids.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

// Nodes 1 to 3 host shard 16, whose primary is at node 1, and whose set lacks the copy at node 3.
struct Fixture {
  Fixture() {
    version = After(TwoShards(), [](Proposal& proposal) {
      proposal.Assign({{Shard(16), Slots(0, 199), {Node(1), Node(2), Node(3)}}});
      proposal.Elect(Shard(16), {ElectRequest::Cause::kOwnPlace, Node(1), 1, 1, {}});
      proposal.SetInSync(At(1), 1, {proposal.content().Find(Shard(16))->term, 1, Copies({1, 2})});
    });
    for (uint8_t n = 1; n <= 3; ++n) Say(n, {.shard = Shard(16), .copy = n, .synced = true});
  }
  static ReplicaId At(uint8_t node) { return {Node(node), Shard(16)}; }
  static std::vector<CopyId> Copies(const std::vector<uint8_t>& nodes) {
    std::vector<CopyId> copies;
    copies.reserve(nodes.size());
    for (const uint8_t n : nodes) copies.push_back({Node(n), n});
    return copies;
  }
  void Say(uint8_t node, const ReplicaReport& replica) {
    auto host = std::make_shared<HostReport>();
    host->replicas = {replica};
    reports[Node(node)] = test::ReportOf(node);
    reports[Node(node)].hosting = host;
  }
  NodeId Successor() const {
    const auto heard = [this](const NodeId& host) { return &reports.at(host); };
    return ChooseSuccessor(*version.content, ShardOf(version, 16), {}, heard)
        .best.value_or(ElectRequest())
        .candidate;
  }
  void Change(const auto& change) {
    version = After(version, change);
    REQUIRE(IsSound(version));
  }

  Version version;
  std::map<NodeId, Report> reports;
};

TEST_CASE("a copy that is known to differ succeeds its primary only if no other can") {
  Fixture f;
  f.Say(2, {.shard = Shard(16), .copy = 2, .synced = true, .offset = 9, .differs = true});
  CHECK(f.Successor() == Node(2));
  f.Change([&](Proposal& proposal) {
    proposal.SetInSync(Fixture::At(1), 1,
                       {ShardOf(f.version, 16).term, 2, Fixture::Copies({1, 2, 3})});
  });
  CHECK(f.Successor() == Node(3));
}

TEST_CASE("only a hosted copy of the in-sync set succeeds its primary, and the freshest first") {
  Fixture f;
  f.Say(3, {.shard = Shard(16), .copy = 3, .synced = true, .offset = 9});
  CHECK(f.Successor() == Node(2));
  f.Change([&](Proposal& proposal) {
    proposal.SetInSync(Fixture::At(1), 1,
                       {ShardOf(f.version, 16).term, 2, Fixture::Copies({1, 2, 3})});
  });
  CHECK(f.Successor() == Node(3));
  f.Say(2, {.shard = Shard(16), .copy = 2, .synced = true, .linked = true});
  CHECK(f.Successor() == Node(2));
  f.Say(2, {.shard = Shard(16), .copy = 7, .synced = true, .linked = true});
  CHECK(f.Successor() == Node(3));
}

// All three copies are in sync, and none of them makes progress as a primary.
struct StalledShard : Fixture {
  StalledShard() {
    Change([&](Proposal& proposal) {
      proposal.SetInSync(At(1), 1, {ShardOf(version, 16).term, 2, Copies({1, 2, 3})});
    });
    for (uint8_t n = 1; n <= 3; ++n)
      Say(n, {.shard = Shard(16), .copy = n, .synced = true, .progress_term = Epoch()});
  }
  // Returns how long it takes until the shard has another primary, or `most`.
  absl::Duration Wait(absl::Duration most) {
    const auto heard = [this](const NodeId& host) {
      return reports.contains(host) ? &reports.at(host) : nullptr;
    };
    for (const Instant began = now; now - began < most; now = now + absl::Milliseconds(100)) {
      const auto elect =
          vacancies.Judge(*version.content, ShardOf(version, 16), false, heard, now).elect;
      if (!elect) continue;
      Change([&](Proposal& proposal) { proposal.Elect(Shard(16), *elect); });
      return now - began;
    }
    return most;
  }

  const Options options;
  health::BackOffs back_offs{options};
  LeaderlessShards vacancies{options, back_offs};
  Instant now;
};

TEST_CASE("a shard that no copy can serve tries each in turn, ever more slowly") {
  StalledShard f;
  std::vector<NodeId> primaries = {Node(1)};
  for (const int milliseconds : {500, 1000, 2000, 4000, 8000, 15000, 15000}) {
    CHECK(f.Wait(absl::Minutes(1)) == absl::Milliseconds(milliseconds));
    primaries.push_back(ShardOf(f.version, 16).primary);
  }
  for (size_t i = 0; i + 2 < primaries.size(); ++i)
    CHECK(std::set(primaries.begin() + i, primaries.begin() + i + 3).size() == 3);
}

TEST_CASE("an agreeing copy at a doubtful node succeeds before a copy that differs") {
  StalledShard f;
  f.Say(2,
        {.shard = Shard(16), .copy = 2, .synced = true, .progress_term = Epoch(), .differs = true});
  f.back_offs.Begin(Node(3), f.now);
  f.now = f.now + absl::Seconds(1);
  REQUIRE(f.Wait(absl::Minutes(1)) < absl::Minutes(1));
  CHECK(ShardOf(f.version, 16).primary == Node(3));
}

TEST_CASE("the copy that a recovery has chosen stays, and no copy without data succeeds it") {
  StalledShard f;
  f.Change([](Proposal& proposal) { proposal.Waive(Fixture::At(1)); });
  CHECK(f.Wait(absl::Minutes(1)) == absl::Minutes(1));
  f.Say(2, {.shard = Shard(16), .copy = 2});
  CHECK(f.Successor() == Node(3));
  f.Say(3, {.shard = Shard(16), .copy = 3});
  CHECK(f.Successor() == NodeId());
}

TEST_CASE("a primary that has stepped down is tried again only after the other copies") {
  StalledShard f;
  f.reports.at(Node(3)).unheard = true;
  f.Say(1, {.shard = Shard(16),
            .copy = 1,
            .synced = true,
            .gives_up = ShardOf(f.version, 16).term,
            .successors = {Node(2)}});
  CHECK(f.Wait(absl::Minutes(1)) == absl::ZeroDuration());
  REQUIRE(ShardOf(f.version, 16).primary == Node(2));
  f.Wait(absl::Minutes(1));
  CHECK(ShardOf(f.version, 16).primary == Node(3));
}

TEST_CASE("a healthy copy succeeds a stalled primary before a fresher one on probation") {
  StalledShard f;
  f.Say(2, {.shard = Shard(16), .copy = 2, .synced = true, .offset = 9});
  f.Change([](Proposal& proposal) { proposal.Edit().slow = {{Node(2), 1, absl::Seconds(1)}}; });
  f.Wait(absl::Minutes(1));
  CHECK(ShardOf(f.version, 16).primary == Node(3));
}

TEST_CASE("a primary stays while it serves, and if its release does not tell") {
  StalledShard f;
  const auto serves =
      GENERATE(true, false) ? std::optional(ShardOf(f.version, 16).term) : std::nullopt;
  f.Say(1, {.shard = Shard(16), .copy = 1, .synced = true, .progress_term = serves});
  CHECK(f.Wait(absl::Minutes(1)) == absl::Minutes(1));
  CHECK(f.vacancies.shards().empty());
}

TEST_CASE("a primary has its time anew when another copy returns, and a relayed host comes last") {
  StalledShard f;
  const auto all = std::exchange(f.reports, {{Node(1), f.reports.at(Node(1))}});
  CHECK(f.Wait(absl::Seconds(5)) == absl::Seconds(5));
  f.reports = all;
  const uint8_t relayed = GENERATE(2, 3);
  f.reports.at(Node(relayed)).unheard = true;
  CHECK(f.Wait(absl::Seconds(5)) == absl::Milliseconds(400));
  CHECK(ShardOf(f.version, 16).primary == Node(5 - relayed));
}

TEST_CASE("a healthy node succeeds before one that does not reach the voters") {
  StalledShard f;
  const uint8_t isolated = GENERATE(2, 3);
  auto host = std::make_shared<HostReport>(*f.reports.at(Node(isolated)).hosting);
  host->isolated = true;
  f.reports.at(Node(isolated)).hosting = host;
  f.Wait(absl::Seconds(5));
  CHECK(ShardOf(f.version, 16).primary == Node(5 - isolated));
}

TEST_CASE("after a recovery the freshest copy succeeds, also at a suspected node") {
  StalledShard f;
  f.Change([](Proposal& proposal) { proposal.Waive(Fixture::At(1)); });
  f.Say(1, {.shard = Shard(16), .copy = 1, .gives_up = ShardOf(f.version, 16).term});
  f.Say(2, {.shard = Shard(16), .copy = 2, .synced = true, .offset = 1});
  f.Say(3, {.shard = Shard(16), .copy = 3, .synced = true, .offset = 9});
  f.reports.at(Node(3)).unheard = true;
  f.Wait(absl::Seconds(5));
  CHECK(ShardOf(f.version, 16).primary == Node(3));
}

TEST_CASE("the successors of shards that stall together do not depend on the order of the shards") {
  Fixture f;
  const uint8_t other = GENERATE(2, 3);
  f.version = After(TwoShards(), [&](Proposal& proposal) {
    proposal.Assign({{Shard(16), Slots(0, 99), {Node(1), Node(2), Node(3)}},
                     {Shard(32), Slots(100, 199), {Node(other), Node(5 - other), Node(1)}}});
  });
  for (uint8_t n = 1; n <= 3; ++n) {
    auto host = std::make_shared<HostReport>();
    // The copy at node `other` is the freshest.
    for (const ShardId& shard : {Shard(16), Shard(32)}) {
      host->replicas.push_back(
          {.shard = shard, .copy = n, .synced = true, .offset = n == other ? 9U : 1U});
      host->replicas.back().progress_term = Epoch();
    }
    f.reports[Node(n)].hosting = host;
  }
  const auto heard = [&](const NodeId& host) { return &f.reports.at(host); };
  const auto successors = [&](const std::vector<uint8_t>& order) {
    const Options options;
    health::BackOffs back_offs(options);
    LeaderlessShards vacancies(options, back_offs);
    std::map<uint8_t, NodeId> elected;
    for (Instant now; elected.empty(); now = now + absl::Milliseconds(100)) {
      REQUIRE(now < Instant{absl::Minutes(1)});
      for (const uint8_t shard : order) {
        const ShardDescriptor& descriptor = ShardOf(f.version, shard);
        if (const auto elect =
                vacancies.Judge(*f.version.content, descriptor, false, heard, now).elect)
          elected[shard] = elect->candidate;
      }
    }
    REQUIRE(elected.size() == 2);
    return elected;
  };
  CHECK(successors({16, 32}) == successors({32, 16}));
}

TEST_CASE("a primary takes its word back after a stall timeout without progress") {
  using health::ProgressWatch;
  using Obstacle = ProgressWatch::Obstacle;
  const Options options;
  ProgressWatch watch(options);
  ProgressWatch::Work work{.leads = true, .synced = 5, .synced_elsewhere = 5};
  ProgressWatch::Standing standing{Epoch{3}, /*leased=*/true, /*lease_due=*/true};
  Instant now{absl::Hours(1)};
  bool reached = true;
  const auto run = [&](int ticks) {
    Obstacle last = Obstacle::kNone;
    while (ticks-- > 0) {
      now = now + absl::Milliseconds(50);
      if (reached) work.reached = now;
      last = watch.Judge(work, standing, now);
    }
    return last;
  };
  run(2);
  Obstacle expected = Obstacle::kNone;
  SECTION("a disk behind a replica's") { work.synced_elsewhere = 6, expected = Obstacle::kDisk; }
  SECTION("a store that throttles") { work.synced_elsewhere = 6, work.throttled = true; }
  SECTION("no lease") { standing.leased = false, expected = Obstacle::kVoters; }
  SECTION("a predecessor's lease") { standing.leased = standing.lease_due = false; }
  SECTION("a set that is not granted") { standing.set_waits = true, expected = Obstacle::kVoters; }
  SECTION("no replicas") { reached = false, expected = Obstacle::kReplicas; }
  SECTION("a silent target") { work.split_stands = true, expected = Obstacle::kSplit; }
  SECTION("a disk that has hung for another shard long ago") {
    work.disk_hung = now - absl::Seconds(2);
  }
  SECTION("a pause of the process") { now = now + absl::Seconds(10); }
  CHECK(run(8) == Obstacle::kNone);
  CHECK(watch.serves() == Epoch{3});
  CHECK(run(4) == expected);
  CHECK(watch.serves() == (expected == Obstacle::kNone ? Epoch{3} : Epoch()));
  CHECK(watch.awaits_target() == (expected == Obstacle::kSplit ? Epoch{3} : Epoch()));
}

TEST_CASE("an idle primary gives up when the disk of its node hangs for another shard") {
  using Obstacle = health::ProgressWatch::Obstacle;
  const Options options;
  health::ProgressWatch watch(options);
  const health::ProgressWatch::Standing standing{Epoch{3}, /*leased=*/true, /*lease_due=*/true};
  Instant now{absl::Hours(1)};
  health::ProgressWatch::Work work{.leads = true, .synced = 5, .reached = now};
  REQUIRE(watch.Judge(work, standing, now) == Obstacle::kNone);
  work.disk_hung = work.reached = now = now + options.StallTimeout();
  work.synced = GENERATE(5, 6);
  CHECK(watch.Judge(work, standing, now) ==
        (work.synced == 5 ? Obstacle::kNodesDisk : Obstacle::kNone));
}

TEST_CASE("a note relays a limited number of reports") {
  ControlMessage message;
  message.relayed.resize(kMostRelayed, {7, test::ReportOf(2)});
  message.relayed.back().report.unheard = true;
  const ControlMessage read = DecodeControlMessage(Encode(message)).value_or(ControlMessage());
  REQUIRE(read.relayed.size() == kMostRelayed);
  CHECK(read.relayed.back().report.unheard);
  message.relayed.push_back(message.relayed.back());
  CHECK_FALSE(DecodeControlMessage(Encode(message)).has_value());
}

TEST_CASE("no in-sync set names a replica that was evicted") {
  Fixture f;
  f.Change([&](Proposal& proposal) {
    proposal.Evict(Fixture::At(3));
    proposal.SetInSync(Fixture::At(1), 1,
                       {ShardOf(f.version, 16).term, 2, Fixture::Copies({1, 3})});
  });
  CHECK(ShardOf(f.version, 16).in_sync.members == Fixture::Copies({1, 2}));
}

TEST_CASE("replicas follow their host into a new life, and out of the cluster") {
  Fixture f;
  const Epoch term = ShardOf(f.version, 16).term;
  f.Change([](Proposal& proposal) { proposal.Reassign({Node(1), 99}); });
  CHECK(f.version.content->hosted.Find(Fixture::At(1))->storage_id == 99);
  CHECK(ShardOf(f.version, 16).term > term);
  f.Change([](Proposal& proposal) {
    CHECK(proposal.HoldsData(Node(3)));
    proposal.Remove(Node(3), /*retired=*/false);
  });
  CHECK(f.version.content->hosted.size() == 2);
}

TEST_CASE("a new shard takes only the slots that its parent exports, without a taint") {
  Fixture f;
  f.Change([](Proposal& proposal) {
    proposal.Split(Shard(16), {Shard(32), Slots(100, 199), {Node(2)}});
    proposal.Claim(Shard(32), Slots(50, 149));
  });
  CHECK(ShardOf(f.version, 32).slots == Slots(100, 149));
  CHECK(f.version.content->IsSplitting(ShardOf(f.version, 32)));
  f.Change([](Proposal& proposal) { proposal.Claim(Shard(32), Slots(150, 199)); });
  CHECK_FALSE(f.version.content->IsSplitting(ShardOf(f.version, 32)));
  CHECK_FALSE(ShardOf(f.version, 32).in_sync.tainted);
}

// Release 0.4.0 has stored these ids, and its nodes expect them in messages.
bool HasStoredId(const std::string& bytes, uint8_t node) {
  const NodeId stored = Node(node ^ 16);
  return bytes.contains(std::string(stored.bytes.begin(), stored.bytes.end()));
}

TEST_CASE("a state file names a hosted replica by its stored id, which is converted on loading") {
  Fixture f;
  f.Change([](Proposal& proposal) { proposal.Edit().Find(Shard(16))->successor = Node(2); });
  Saved saved;
  saved.raft = Raft::Join(SeatOf(1), std::make_shared<const Version>(f.version));
  saved.promises = {{.to = SeatOf(4), .shard = Shard(16), .stamp = {}, .hosted = true},
                    {.to = SeatOf(4), .shard = Shard(4), .stamp = {}}};
  const std::string bytes = Encode(saved);
  for (uint8_t n = 1; n <= 4; ++n) CHECK(HasStoredId(bytes, n));
  const Saved loaded = DecodeSaved(bytes).value_or(Saved());
  REQUIRE(loaded.promises.size() == 2);
  const Content& content = *loaded.raft.value_or(Raft::State()).committed->content;
  CHECK(std::ranges::equal(content.shards, f.version.content->shards));
  CHECK(std::ranges::equal(content.hosted, f.version.content->hosted));
  CHECK((loaded.promises[0].to == SeatOf(4) && loaded.promises[0].hosted));
  CHECK((loaded.promises[1].to == SeatOf(4) && !loaded.promises[1].hosted));
}

TEST_CASE("a difference that lacks the primary's replica is converted with the help of its base") {
  Fixture f;
  const Version base = f.version;
  f.Change([](Proposal& proposal) {
    proposal.Evict(Fixture::At(3));
    proposal.Waive(Fixture::At(2));
  });
  ControlMessage message;
  message.commit = std::make_shared<Difference>(Subtract(f.version, *base.content));
  const std::string bytes = Encode(message);
  CHECK((HasStoredId(bytes, 2) && HasStoredId(bytes, 3)));
  const DifferencePtr read = DecodeControlMessage(bytes).value_or(ControlMessage()).commit;
  REQUIRE(read != nullptr);
  const VersionPtr sum = Add(*base.content, *read);
  REQUIRE(sum != nullptr);
  CHECK(ShardOf(*sum, 16) == ShardOf(f.version, 16));
  CHECK(std::ranges::equal(sum->content->hosted, f.version.content->hosted));
}

TEST_CASE("reports and commands name a hosted replica by its stored id") {
  Fixture f;
  f.Say(1, {.shard = Shard(16),
            .successors = {Node(2)},
            .elect = Elect(3),
            .in_sync = CopySet{{9}, 1, Fixture::Copies({1})}});
  const MetadataCommand waive{
      .kind = MetadataCommand::Kind::kWaive, .node = Node(2), .shard = Shard(16)};
  ControlMessage message;
  Report& sent = message.relayed.emplace_back(1, f.reports.at(Node(1))).report;
  sent.requests.command = waive;
  const std::string bytes = Encode(message);
  for (uint8_t n = 1; n <= 3; ++n) CHECK(HasStoredId(bytes, n));
  const Report read = DecodeControlMessage(bytes).value_or(ControlMessage()).relayed.at(0).report;
  CHECK(*read.hosting == *sent.hosting);
  CHECK(WithReplicaId(read.requests.command.value_or(MetadataCommand()), *f.version.content) ==
        waive);
}

TEST_CASE("a record holds at most 2048 hosted replicas") {
  Fixture f;
  Proposal proposal(f.version);
  Rng rng(1);
  const auto is_sound = [&] {
    return IsSound(
        Version{7, {}, proposal.voters(), std::make_shared<Content>(proposal.content())});
  };
  while (proposal.content().hosted.size() < kMaxHosted) {
    const ShardId shard = ShardId::Random(rng);
    for (uint8_t n = 1; n <= 4 && proposal.content().hosted.size() < kMaxHosted; ++n)
      proposal.Host(Node(n), shard, /*filling=*/false);
  }
  Begin({Shard(16), placement::AddCopy{Node(4)}}, proposal, rng);
  CHECK(is_sound());
  proposal.Host(Node(4), Shard(16), /*filling=*/true);
  CHECK_FALSE(is_sound());
}

}  // namespace
}  // namespace clusterkit::metadata::test
