// Members and types that the releases spell differently: both spellings compile, and mean the same.

#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "clusterkit/file/nodes_conf.h"
#include "clusterkit/node.h"
#include "clusterkit/sim/checkers.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "engine/shard/own_copy.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

TEST_CASE("ReplicationStatus is filled by position and by name as in either release") {
  const absl::Duration age = absl::Seconds(3);
  const ReplicationStatus first{kFullCopy, true, age, 7};
  CHECK(first.link_up == true);
  CHECK(first.since_last_io == age);
  CHECK(first.obeys_pause == 7);
  CHECK(first ==
        ReplicationStatus{
            .progress = kFullCopy, .link_up = true, .since_last_io = age, .obeys_pause = 7});
  CHECK(ReplicationStatus{kFullCopy, false, age} == ReplicationStatus{kFullCopy, {}, age});

  ReplicationStatus second{kFullCopy, TestNode(1), age, 7, 9};
  const bool up = second.link_up;
  CHECK(up);
  CHECK(second.linked_to == TestNode(1));
  CHECK(second.copy == 9);
  CHECK(second != ReplicationStatus{kFullCopy, TestNode(2), age, 7, 9});
  second.link_up = false;
  CHECK(second == ReplicationStatus{kFullCopy, std::nullopt, age, 7, 9});
}

// Shard 1 has the replicas 8 and 9.
ViewBuilder ShardOfThree() {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1).Replica(9, 1);
  return nodes;
}

TEST_CASE("a replica whose host reports link_up stands for election") {
  CoreWithPeers replica(ShardOfThree(), 8);
  const bool was_up = GENERATE(true, false);
  replica.Report({kFullCopy, was_up});
  replica.Report({kFullCopy, false});
  replica.HearOfFailure(1, 2, 3);
  CHECK(replica.Events<ElectionScheduled>().empty() == !was_up);
}

TEST_CASE("link_up from before a change of the primary does not make a copy look fresh") {
  const Options options = Options::Loopback();
  OwnCopy copy(options);
  const Instant now = At(absl::ZeroDuration());
  copy.OnReport({kFullCopy, true}, TestNode(1), now);
  CHECK(copy.current_at() == now);
  copy.OnNewRole(/*data_kept=*/true);
  copy.OnReport({kFullCopy, true}, TestNode(9), now);
  copy.OnReport({kFullCopy, false}, TestNode(9), now);
  CHECK(copy.current_at() == Instant::InfinitePast());
  copy.OnReport({kFullCopy, true}, TestNode(9), now);
  CHECK(copy.current_at() == now);
}

TEST_CASE("Node::Deps::codec is the dialect") {
  const auto codec = std::make_unique<ProtobufCodec>();
  const Node::Deps named{.codec = codec.get()};
  CHECK(named.dialect == codec.get());
  Node::Deps assigned;
  assigned.codec = codec.get();
  CHECK(assigned.dialect == codec.get());
  const Node::Deps by_position{nullptr, nullptr, codec.get()};
  CHECK(by_position.codec == codec.get());
}

TEST_CASE(
    "VoteLedgerState is filled by name as in either release, and by position as in the last") {
  const VoteRecord vote{TestShard(1), Epoch{5}, TestNode(8)};
  const std::vector<VoteRecord> votes = {vote};
  const VoteLedgerState first{.floor = Epoch{2}, .settled = true, .votes = votes};
  CHECK(first == VoteLedgerState{.floor = Epoch{2}, .voter = {.admitted = true}, .votes = votes});
  CHECK(first == VoteLedgerState{Epoch{2}, {.admitted = true}, votes});
  CHECK(first == VoteLedgerState{Epoch{2}, {true}, {vote}});
  CHECK(first == VoteLedgerState{Epoch{2}, {true}, {{TestShard(1), Epoch{5}, TestNode(8)}}});
  CHECK(first != VoteLedgerState{Epoch{2}, {}, votes});
  CHECK(VoteLedgerState{Epoch{2}, {}, {}}.votes.empty());
}

TEST_CASE("settled is saved, loaded and taken back as voter.admitted is") {
  PersistentState state;
  state.self = TestNode(1);
  state.nodes.emplace_back().id = state.self;
  std::istringstream("1") >> state.ledger.emplace().settled;
  VoteLedgerState loaded = *ParseNodesConf(FormatNodesConf(state))->ledger;
  CHECK((loaded.settled && loaded.voter.admitted));
  SECTION("by its first name") { loaded.settled = false; }
  SECTION("by its present name") { loaded.voter.admitted = false; }
  CHECK_FALSE(loaded.GetVoter().admitted);
}

TEST_CASE("the number of voters and the refusal of the first release cross the wire") {
  const auto codec = std::make_unique<ProtobufCodec>();
  Message message;
  message.header.sender = TestNode(1);
  message.header.shard = TestShard(1);
  FailoverAuthAck ack{.shard = TestShard(1), .epoch = Epoch{7}, .voters = 300};
  CHECK(ack == FailoverAuthAck{TestShard(1), Epoch{7}, 300});
  const CopySet set{Epoch{3}, 1, {}};
  CHECK(FailoverAuthAck{TestShard(1), Epoch{7}, set}.copies == set);
  message.body = ack;
  const std::string bytes = codec->Encode(message);
  CHECK(bytes.ends_with("\x10\x07\x18\xac\x02"));  // Fields 2 and 3, both varints.
  CHECK(*codec->Decode(bytes) == Frame(message));
  message.body = FailoverAuthRefusal{TestShard(1), Epoch{7}, VoteRefusal::kNotConfirmed, {}};
  CHECK(*codec->Decode(codec->Encode(message)) == Frame(message));
}

TEST_CASE("counters can be named with the sizes of the first release") {
  Metrics metrics;
  metrics.frames_refused[FrameRefusal::kInjected] = 2;
  metrics.links_ended[LinkDownCause::kLocal] = 3;
  const CountBy<FrameRefusal, kFrameRefusals>& refused = metrics.frames_refused;
  const CountBy<FrameDrop, kFrameDrops>& dropped = metrics.frames_dropped;
  const CountBy<LinkDownCause, 5> ended = metrics.links_ended;
  CHECK(refused.Total() == 2);
  CHECK(dropped.Total() == 0);
  CHECK(ended[LinkDownCause::kLocal] == 3);
}

TEST_CASE("a claim takes no slot that is to be kept") {
  SlotMap map;
  map.Bind(ViewBuilder::SlotsOf(1), TestNode(1));
  map.Bind(ViewBuilder::SlotsOf(2), TestNode(2));
  SlotSet kept = ViewBuilder::SlotsOf(1);
  kept.Add(ViewBuilder::SlotsOf(2));
  SlotClaim claim;
  claim.owner = TestNode(2);
  claim.config_epoch = Epoch{9};
  claim.slots = kept;
  claim.slots.Add(ViewBuilder::SlotsOf(3));
  const auto epoch_of = [](const NodeId&) { return Epoch{1}; };
  CHECK(map.ApplyClaim(claim, epoch_of, kept).size() == 100);
  CHECK(map.SlotsOf(TestNode(1)) == ViewBuilder::SlotsOf(1));
  CHECK(map.unclaimed().Empty());
  CHECK(OpenSlots().Empty());
}

TEST_CASE("checkers take the truth about copies in the form of either release") {
  const sim::Checkers::Truth first = [](const sim::Name&) { return kFullCopy; };
  const Progress progress = first("p1");
  CHECK(progress == kFullCopy);
  CHECK(first("p1").age == absl::ZeroDuration());
  const sim::Checkers::Truth second = [](const sim::Name&) {
    return sim::CandidateIsYoung::Copy{kFullCopy, absl::Seconds(1)};
  };
  CHECK(second("p1").age == absl::Seconds(1));
  CHECK(sim::Checkers::Truth(std::function<Progress(const sim::Name&)>()) == nullptr);
}

}  // namespace
}  // namespace clusterkit
