// Safe writes as a whole node does them.

#include <algorithm>
#include <variant>
#include <vector>

#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

const CopySet kSet{Epoch{5}, 1, {{TestNode(1), 10}, {TestNode(8), 80}}};

Options SafeWrites() {
  Options options = Options::Loopback();
  options.safe_writes = true;
  return options;
}

// One of three primaries, or the replica 8 of the first. All have safe writes switched on.
struct Member : CoreWithPeers {
  explicit Member(uint8_t self) : CoreWithPeers(Nodes(), self, SafeWrites()) {
    for (const uint8_t n : {1, 2, 3, 8}) {
      if (n == self) continue;
      Header header = HeaderOf(n);
      header.safe_writes = true;
      Hear(header);
    }
  }
  static ViewBuilder Nodes() {
    ViewBuilder nodes(3);
    nodes.Replica(8, 1);
    return nodes;
  }

  int Elections(ElectionStarted::Cause cause) const {
    int count = 0;
    for (const ElectionStarted& started : Events<ElectionStarted>())
      count += started.cause == cause;
    return count;
  }
  bool StoodForItsPlace() const { return Elections(ElectionStarted::Cause::kOwnPlace) > 0; }
  // Voters vote in the election that has begun last. They hold this set.
  void HearVotes(std::initializer_list<uint8_t> voters, const CopySet& set = {}) {
    REQUIRE_FALSE(Events<ElectionStarted>().empty());
    const Epoch epoch = Events<ElectionStarted>().back().epoch;
    for (const uint8_t n : voters) Hear(n, FailoverAuthAck{TestShard(1), epoch, set});
  }
  // A voter answers the last ping, and tells of this set.
  void HearCopies(uint8_t voter, VoteRecord told) {
    Heartbeat pong;
    pong.kind = Heartbeat::Kind::kPong;
    pong.stamp = ToldTo<Heartbeat>(voter).back().body.stamp;
    pong.copies = {std::move(told)};
    HearOn(*LinkTo(voter), Message{HeaderOf(voter), std::move(pong)});
  }
  // What comes of one message, before anything of it is carried out.
  Ready ReadyAfter(uint8_t from, MessageBody body) {
    core().OnFrame(*LinkTo(from), Message{HeaderOf(from), std::move(body)}, now());
    return core().TakeReady();
  }
};

template <typename Body>
std::vector<Body> In(const std::vector<Outbound>& queue) {
  std::vector<Body> found;
  for (const Outbound& out : queue) {
    const Message* message = std::get_if<Message>(&out.frame);
    const Body* body = message != nullptr ? std::get_if<Body>(&message->body) : nullptr;
    if (body != nullptr) found.push_back(*body);
  }
  return found;
}

// --- The replica ------------------------------------------------------------------------------

// Its primary has safe writes.
Header HearTerm5(Member& replica) {
  Header primary = replica.HeaderOf(1);
  primary.safe_writes = true;
  primary.term = Epoch{5};
  replica.Hear(primary);
  return primary;
}

TEST_CASE("a replica follows another primary when no safe write depends on its copy") {
  Member replica(8);
  Header primary = HearTerm5(replica);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1), .copy = 80});
  const auto follow = [](NodeCore& core, Instant now) { return core.Replicate(TestNode(2), now); };
  REQUIRE(replica.Do(follow).ok());
  CHECK(replica.core().view().self().primary == TestNode(1));
  CHECK(replica.ToldTo<Heartbeat>(1).back().header.leaves_shard);
  primary.left_out = true;
  replica.Hear(primary);
  replica.Advance(absl::Milliseconds(200));
  CHECK(replica.core().view().self().primary == TestNode(2));
}

TEST_CASE("a replica with safe writes hears from its primary that the shard has no slots left") {
  Member replica(8);
  Header primary = HearTerm5(replica);
  const uint64_t copy = GENERATE(0, 80);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1), .copy = copy});
  replica.HearClaim(2, SlotSet::Of({{0}, {kSlotCount - 1}}), Epoch{9});
  CHECK(replica.core().view().self().primary == TestNode(copy == 0 ? 2 : 1));
  primary.role = Role::kReplica;
  primary.primary = TestNode(2);
  primary.claim.reset();
  primary.claim_digest = 0;
  replica.Hear(primary);
  CHECK(replica.core().view().self().primary == TestNode(2));
}

// --- The primary ------------------------------------------------------------------------------

// The primary 1 with the copy 10. Its replica 8 has the copy 80.
struct Primary1 : Member {
  ReplicationStatus status{.progress = kFullCopy, .copy = 10};

  Primary1() : Member(1) {}
  Epoch term() const { return core().view().self().term; }
  void BeElected() {
    Report(status);
    HearVotes({2});
    REQUIRE(term() == Events<ElectionStarted>().back().epoch);
  }
  // The host waits for the replica, too, which has everything.
  ReplicationStatus Followed() {
    status.confirmed = {{{TestNode(8), 80}, term(), 100}};
    Report(status);
    status.obeys_copies = core().view().copies().number;
    return status;
  }
};

TEST_CASE("a primary is elected to its own place, and asks the voters to accept a set") {
  Primary1 primary;
  primary.BeElected();
  const ReplicationStatus status = primary.Followed();
  primary.core().ReportReplication(status, primary.now());
  const Ready ready = primary.core().TakeReady();
  // It is a voter itself: its own acceptance is on the disk first.
  REQUIRE(ready.save);
  CHECK(ready.save->must_sync);
  const auto proposals = In<CopiesProposal>(ready.sends);
  REQUIRE(proposals.size() == 2);
  CHECK(proposals[0].set.term == primary.term());
  CHECK(proposals[0].set.members == std::vector<CopyId>{{TestNode(1), 10}, {TestNode(8), 80}});
}

TEST_CASE("a primary that was replaced, and keeps other slots, begins a shard of its own") {
  Primary1 primary;
  primary.BeElected();
  const SlotSet own = ViewBuilder::SlotsOf(1);
  SlotSet kept, taken = own;
  kept.Add(own.Ranges().front().first);
  taken.Remove(kept);
  Header successor = primary.HeaderOf(8);
  successor.term = Epoch{primary.term().value + 1};
  primary.Hear(successor);
  CHECK(primary.core().view().self().shard == TestShard(1));
  successor.role = Role::kPrimary;
  successor.primary.reset();
  successor.config_epoch = successor.term;
  successor.claim = taken;
  successor.claim_digest = taken.Digest();
  // Node 3 has other slots than before, and has not said yet which.
  const Header complete = primary.HeaderOf(3);
  Header third = complete;
  third.claim.reset();
  third.claim_digest = 1;
  primary.Hear(third);
  primary.Hear(successor);
  primary.Advance(absl::Seconds(1));
  CHECK(primary.core().view().self().shard == TestShard(1));  // Node 3 may own the slot.
  primary.Hear(complete);
  primary.Advance(absl::Seconds(1));
  CHECK(primary.core().view().self().shard != TestShard(1));
  CHECK(primary.core().view().slots().SlotsOf(TestNode(1)) == kept);
  primary.Advance(absl::Seconds(2));
  CHECK(primary.Elections(ElectionStarted::Cause::kOwnPlace) > 1);  // To have safe writes again.
}

TEST_CASE("a primary that is about to be replaced does not stand for its own place") {
  Primary1 primary;
  SECTION("it hands over") {
    primary.Hear(8);  // A replica with a copy.
    const auto hand_over = [](NodeCore& core, Instant now) {
      return core.Depart(Departure::kHandOver, absl::Seconds(5), now);
    };
    REQUIRE(primary.Do(hand_over).ok());
  }
  SECTION("its host hangs") {
    primary.core().ReportHostAlive(primary.now());
    primary.Sleep(primary.core().options().HostStallTimeout() + absl::Milliseconds(1));
  }
  primary.Report(primary.status);
  CHECK_FALSE(primary.StoodForItsPlace());
}

TEST_CASE("a primary whose data was replaced serves no more, until an operator has it elected") {
  Primary1 primary;
  primary.BeElected();
  primary.Report(primary.Followed());
  const CopySet held = primary.ToldTo<CopiesProposal>(2).back().body.set;
  primary.status.copy = 11;
  primary.Report(primary.status);
  primary.HearVotes({2, 3}, held);
  CHECK(primary.core().view().data_missing());
  primary.ForgetEvents();
  const auto overrule = [](NodeCore& core, Instant now) { return core.OverruleDataGuard(now); };
  REQUIRE(primary.Do(overrule).ok());
  for (int i = 0; i < 100 && !primary.StoodForItsPlace(); ++i) {
    primary.Advance(primary.core().options().RankUnit());
  }
  primary.HearVotes({2, 3}, held);
  CHECK(primary.term() == primary.Events<ElectionStarted>().back().epoch);
}

// --- The replica ------------------------------------------------------------------------------

struct Replica8 : Member {
  Replica8() : Member(8) { Report({.progress = kFullCopy, .linked_to = TestNode(1), .copy = 80}); }
  absl::Status Failover(FailoverMode mode) {
    return Do([mode](NodeCore& core, Instant now) { return core.Failover(mode, now); });
  }
};

TEST_CASE("FORCE keeps to the sets that the voters hold, kElectAnyway does not") {
  const auto mode = GENERATE(FailoverMode::kForce, FailoverMode::kElectAnyway);
  Replica8 replica;
  REQUIRE(replica.Failover(mode).ok());
  replica.HearVotes({2, 3}, {Epoch{1}, 1, {{TestNode(1), 10}}});
  const bool elected = replica.core().view().self().role == Role::kPrimary;
  CHECK(elected == (mode == FailoverMode::kElectAnyway));
}

TEST_CASE("a replica that took over without votes hears of the sets first, and then stands") {
  Replica8 replica;
  SECTION("before") {
    REQUIRE(replica.core().Failover(FailoverMode::kTakeover, replica.now()).ok());
    CHECK(replica.core().TakeReady().view->data_missing());
    CHECK_FALSE(replica.StoodForItsPlace());
  }
  SECTION("after the voters have answered") {
    REQUIRE(replica.Failover(FailoverMode::kTakeover).ok());
    CHECK_FALSE(replica.core().view().data_missing());
    CHECK(replica.StoodForItsPlace());
  }
}

// That set may be one that no majority has accepted.
TEST_CASE("a winner has all safe writes, whatever set its own ledger learns of") {
  Replica8 replica;
  REQUIRE(replica.Failover(FailoverMode::kForce).ok());
  for (const uint8_t n : {2, 3}) replica.Silence(n);
  replica.HearVotes({2, 3});
  REQUIRE(replica.core().view().self().role == Role::kPrimary);
  const CopySet without{Epoch{5}, 2, {{TestNode(1), 10}}};
  replica.HearCopies(2, {TestShard(1), Epoch{5}, TestNode(1), without});
  CHECK_FALSE(replica.core().view().data_missing());
}

TEST_CASE("a new voter learns of no vote in an epoch that is out of reach") {
  Replica8 replica;
  for (const uint8_t n : {2, 3}) replica.Silence(n);
  REQUIRE(replica.Failover(FailoverMode::kTakeover).ok());
  replica.HearCopies(2, {TestShard(2), Epoch{uint64_t{1} << 50}, TestNode(2), kSet});
  CHECK(replica.Status().last_vote_epoch < Epoch{100});
}

TEST_CASE("a replica follows its primary to later terms, and never back") {
  Replica8 replica;
  Header header = replica.HeaderOf(1);
  const auto hear = [&](uint64_t term) {
    header.term = Epoch{term};
    const int saves = replica.synced_saves();
    replica.Hear(header);
    return replica.synced_saves() > saves;
  };
  CHECK(hear(5));  // Its host may confirm something by this term.
  CHECK(replica.core().view().self().term == Epoch{5});
  CHECK_FALSE(hear(4));
  CHECK(replica.core().view().self().term == Epoch{5});
}

// --- Voters -----------------------------------------------------------------------------------

TEST_CASE("a voter accepts a set when that is on its disk") {
  Member voter(2);
  const Ready ready = voter.ReadyAfter(1, CopiesProposal{kSet});
  REQUIRE(ready.save);
  CHECK(ready.save->must_sync);
  CHECK(In<CopiesAnswer>(ready.prompt).empty());
  CHECK(In<CopiesAnswer>(ready.sends) == std::vector<CopiesAnswer>{{TestShard(1), Epoch{5}, 1}});
}

TEST_CASE("a voter accepts no set of a term that is out of reach") {
  Member voter(2);
  CopySet far = kSet;
  far.term = Epoch{uint64_t{1} << 50};
  voter.Hear(1, CopiesProposal{far});
  CHECK(voter.ToldTo<CopiesAnswer>(1).empty());
}

TEST_CASE("a voter tells candidates and new voters which set it holds, when that is on its disk") {
  Member voter(2);
  voter.Hear(1, CopiesProposal{kSet});
  SECTION("with its vote") {
    FailoverAuthRequest request = voter.RequestFor(1);
    request.primary_consents = true;
    const Ready ready = voter.ReadyAfter(8, request);
    CHECK(In<FailoverAuthAck>(ready.prompt).empty());
    REQUIRE(In<FailoverAuthAck>(ready.sends).size() == 1);
    CHECK(In<FailoverAuthAck>(ready.sends)[0].copies == kSet);
  }
  SECTION("with its answer to a ping") {
    Heartbeat ping;
    ping.asks_copies = true;
    const Ready ready = voter.ReadyAfter(3, ping);
    CHECK(In<Heartbeat>(ready.prompt).empty());
    REQUIRE(In<Heartbeat>(ready.sends).size() == 1);
    const std::vector<VoteRecord> told = In<Heartbeat>(ready.sends)[0].copies;
    CHECK(told == std::vector<VoteRecord>{{TestShard(1), Epoch{5}, TestNode(1), kSet}});
  }
}

TEST_CASE("a new voter asks the others which sets they hold") {
  Replica8 replica;
  REQUIRE(replica.Failover(FailoverMode::kTakeover).ok());
  const auto told = replica.ToldTo<Heartbeat>(2);
  CHECK(std::any_of(told.begin(), told.end(),
                    [](const auto& ping) { return ping.body.asks_copies; }));
}

TEST_CASE("a new voter asks for the sets when it introduces itself, too") {
  Replica8 replica;
  replica.Silence(3);
  REQUIRE(replica.Failover(FailoverMode::kTakeover).ok());
  const Endpoint bus = replica.core().view().Find(TestNode(2))->bus;
  REQUIRE(replica.Do([&](NodeCore& core, Instant now) { return core.Meet(bus, now); }).ok());
  replica.Advance(absl::Milliseconds(200));
  CHECK(std::ranges::any_of(replica.ToldTo<Heartbeat>(2), [](const auto& told) {
    return told.body.kind == Heartbeat::Kind::kMeet && told.body.asks_copies;
  }));
}

TEST_CASE("a primary with safe writes that is reset begins another shard") {
  Member primary(1);
  const auto reset = [](NodeCore& core, Instant now) { return core.Reset(ResetMode::kSoft, now); };
  REQUIRE(primary.Do(reset).ok());
  CHECK(primary.core().view().self().shard != TestShard(1));
}

TEST_CASE("an answer by which a voter gives up its vote does not count as that of a voter") {
  ViewBuilder nodes(4);
  CoreWithPeers voter(nodes, 1, SafeWrites());
  voter.Silence(4);
  for (const uint8_t n : {2, 3}) {
    const auto forget = [n](NodeCore& core, Instant now) { return core.Forget(TestNode(n), now); };
    REQUIRE(voter.Do(forget).ok());
  }
  voter.Advance(absl::Milliseconds(200));
  Heartbeat pong;
  pong.kind = Heartbeat::Kind::kPong;
  pong.stamp = voter.ToldTo<Heartbeat>(4).back().body.stamp;
  REQUIRE(voter.ToldTo<Heartbeat>(4).back().body.asks_copies);
  Header replica = voter.ClaimOf(4, SlotSet(), Epoch{});
  replica.role = Role::kReplica;
  replica.primary = TestNode(1);
  voter.HearOn(*voter.LinkTo(4), Message{replica, pong});
  voter.Hear(replica);
  CHECK(voter.ToldTo<Heartbeat>(4).back().header.lost_voters);
}

TEST_CASE("the former only voter leaves when the new owner of its slots is admitted") {
  ViewBuilder nodes(2);
  nodes.slots().MoveAll(TestNode(2), TestNode(1));
  CoreWithPeers former(nodes, 1, SafeWrites());
  Header owner = former.ClaimOf(2, nodes.slots().SlotsOf(TestNode(1)), Epoch{9});
  owner.abstaining = true;
  former.Hear(owner);
  const auto leave = [](NodeCore& core, Instant now) {
    return core.Depart(Departure::kLeave, absl::Seconds(5), now);
  };
  REQUIRE(former.Do(leave).ok());
  former.Advance(absl::Seconds(1));
  CHECK(former.Events<Departed>().empty());
  owner.abstaining = GENERATE(false, true);
  former.Hear(owner);
  former.Silence(2);
  former.Advance(absl::Seconds(5));
  REQUIRE(former.Events<Departed>().size() == 1);
  CHECK(former.Events<Departed>()[0].status.ok() == !owner.abstaining);
}

TEST_CASE("a voter that was replaced counts as another one when it votes again") {
  Member voter(3);
  voter.HearClaim(2, ViewBuilder::SlotsOf(3), Epoch{9});
  voter.Hear(1);
  CHECK(voter.ToldTo<Heartbeat>(1).back().header.voter_turn == 2);
}

}  // namespace
}  // namespace clusterkit
