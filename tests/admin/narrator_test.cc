// What the log says of a series of scenes and events.

#include "admin/log/narrator.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/log/server_log.h"
#include "events/notice_words.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using LogTexts = std::vector<std::string>;

template <typename Id = NodeId>
Id NumberedId(int number) {
  return *Id::FromHex(absl::StrFormat("%08x%032x", 0xab000000U + number, 1));
}

// The narrator of node 1, which has told of a cluster of three.
struct Fixture {
  explicit Fixture(bool group, bool partitions = false, bool ready = true)
      : narrator({group, partitions, "n1:7000", {"all:7000"}},
                 [this](LogLevel level, const std::string& text) {
                   lines.push_back(absl::StrCat(std::string(Describe(level)), " ", text));
                 }) {
    narrator.OnStart();
    scene.self = NumberedId(1);
    scene.admitted = scene.leased = true;
    scene.cluster_id = 0xc1;
    for (int number = 1; number <= 3; ++number) {
      Add(number);
      scene.outline.voters.push_back(NumberedId(number));
    }
    scene.outline.controller = NumberedId(2);
    for (int shard = 0; shard < 12 && !group; ++shard) Lead(shard, shard % 3 + 1);
    scene.outline.held = scene.outline.primaries.size();
    scene.outline.ready = !group && ready;
    start = Rest();
  }

  void Add(int number) { scene.members[NumberedId(number)].address = absl::StrCat("n", number); }
  void Lead(int shard, int node) {
    scene.outline.primaries[NumberedId<ShardId>(100 + shard)] = NumberedId(node);
  }
  void Hear(int node, Health health, HealthChanged::Cause cause) {
    narrator.OnEvent(HealthChanged{cause, NumberedId(node), Health::kOnline, health, {}}, now);
    scene.members[NumberedId(node)].failed = health == Health::kFail;
  }
  LogTexts Look(absl::Duration after = absl::Milliseconds(250)) {
    now = now + after;
    narrator.See(scene, now);
    return std::exchange(lines, {});
  }
  LogTexts Rest() {
    lines = Look();
    return Look(OutlineTeller::kRest);
  }

  LogTexts lines, start;
  Narrator narrator;
  Scene scene;
  Instant now;
};

TEST_CASE("The log of a healthy start has a few lines, and a cluster at rest adds none") {
  Fixture service(/*group=*/false);
  CHECK(service.start ==
        LogTexts{"INFO This node listens at n1:7000, and looks for its cluster at all:7000.",
                 "INFO This node has joined the cluster 00000000000000c1, which has 3 nodes: n1, "
                 "n2 and n3.",
                 "INFO The voters are n1, n2 and n3, and the controller is n2.",
                 "INFO This node is ready. It holds copies of 12 of 12 shards, and is the primary "
                 "of 4."});
  CHECK(service.Rest().empty());
}

TEST_CASE("The log takes shards without copies in sync for a start, unless that lasts") {
  Fixture f(/*group=*/false, /*partitions=*/false, /*ready=*/false);
  const auto find = [&](const char* shards) {
    f.narrator.OnRecordEvent({RecordEvent::Kind::kMisplaced, absl::StrCat(shards, kTooFewInSync)},
                             f.now);
  };
  find("all");
  CHECK(f.Rest().empty());
  CHECK(f.Look(OutlineTeller::kSlowStart) ==
        LogTexts{absl::StrCat("WARNING Notice: all", kTooFewInSync, "."),
                 "WARNING This node is still not ready: clusterkit-ctl n1 status tells why."});
  f.scene.outline.ready = true;
  CHECK(f.Rest().size() == 1);
  find("two");
  find("one");
  CHECK(f.Rest() == LogTexts{absl::StrCat("WARNING Notice: two", kTooFewInSync, ".")});
  CHECK(f.Look(OutlineTeller::kLongestWait).empty());  // All copies are in sync again.
}

TEST_CASE("The log does not tell a finding of the start when a copy falls behind later") {
  Fixture f(/*group=*/false, /*partitions=*/false, /*ready=*/false);
  f.narrator.OnRecordEvent({RecordEvent::Kind::kMisplaced, absl::StrCat("all", kTooFewInSync)},
                           f.now);
  f.scene.outline.ready = true;
  f.Rest();
  f.scene.outline.degraded = 1;
  const LogTexts said = f.Look(OutlineTeller::kLongestWait);
  CHECK(std::ranges::count(said, absl::StrCat("WARNING Notice: all", kTooFewInSync, ".")) == 0);
}

TEST_CASE("The log calls the shards of a far node whole") {
  using State = placement::Copy::State;
  const bool far = GENERATE(false, true);
  ServiceReport report;
  placement::Shard& shard = report.shards.emplace_back().placed;
  shard.slots = ViewBuilder::SlotsOf(1);
  shard.copies = {{TestNode(1), State::kInSync}, {TestNode(2), State::kBehind}};
  if (far) report.far_nodes = {TestNode(2)};
  Scene scene;
  scene.self = TestNode(2);
  AddShardsToScene(report, *ViewBuilder(2).As(2), scene);
  CHECK((scene.outline.degraded == 0) == far);
}

TEST_CASE("The log warns of a bootstrap that lasts, or whose seeds are in trouble") {
  Fixture f(/*group=*/true);
  f.scene = {};
  f.Look();
  f.narrator.OnNotice(absl::StrCat(kBootstrapGoesOn, "it waits; if this lasts, look"), f.now);
  CHECK_THAT(f.Look().at(0), Catch::Matchers::StartsWith("INFO"));
  CHECK(f.Look(Narrator::kLongBootstrap) ==
        LogTexts{"WARNING This member still has no group: it waits; if this lasts, look."});
  f.narrator.OnNotice(absl::StrCat(kBootstrapGoesOn, "it listens; no address for all"), f.now);
  CHECK_THAT(f.Look().at(0), Catch::Matchers::StartsWith("WARNING"));
}

TEST_CASE("A replaced member is no warning, and strangers silence none") {
  Fixture f(/*group=*/true);
  const std::string id = NumberedId(2).ToHex();
  f.narrator.OnEvent(PeerRefused{"host " + id, Goodbye::Reason::kProtocol, "dialled node " + id},
                     f.now);
  CHECK(f.Look() == LogTexts{"INFO A new member has taken the place of the one at n2."});
  for (int host = 0; host < 100; ++host)
    f.narrator.OnEvent(PeerRefused{absl::StrCat(host), Goodbye::Reason::kUntrusted, ""}, f.now);
  CHECK(f.Look().size() < 100);
  f.narrator.OnEvent(ForgottenByPeer{}, f.now);
  f.narrator.OnRecordEvent({RecordEvent::Kind::kWeaker, "a new generation begins"}, f.now);
  CHECK(f.Look() == LogTexts{"WARNING This member was removed from its group.",
                             "WARNING Notice: a new generation begins."});
}

TEST_CASE("Fifty members that join together take one line of the log") {
  Fixture f(/*group=*/true);
  for (int number = 10; number < 60; ++number) f.Add(number);
  CHECK(f.Rest() == LogTexts{"INFO The members n10, n11, n12 and 47 more have joined. The group "
                             "now has 53 members."});
  f.scene.members.erase(NumberedId(10));
  CHECK(f.Rest() == LogTexts{"INFO The member n10 has left. The group now has 52 members."});
}

TEST_CASE("The log tells a failure with its cause, even if it ends between two scenes") {
  Fixture f(/*group=*/true);
  f.Hear(3, Health::kPfail, HealthChanged::Cause::kCrashEvidence);
  CHECK(f.Look().empty());
  f.Hear(3, Health::kFail, HealthChanged::Cause::kReports);
  f.Hear(3, Health::kOnline, HealthChanged::Cause::kAnswered);
  CHECK(f.Look() == LogTexts{"WARNING The member n3 has failed: its port refuses connections.",
                             "INFO The member n3 is back."});
  f.Hear(3, Health::kPfail, HealthChanged::Cause::kSilence);
  f.Hear(3, Health::kFail, HealthChanged::Cause::kReports);
  CHECK(f.Look() == LogTexts{"WARNING The member n3 has failed: no answer has come in time."});
  CHECK(f.Look().empty());
  f.scene.members.erase(NumberedId(3));
  CHECK(f.Look() == LogTexts{"INFO The member n3 was removed after a failure. The group now has 2 "
                             "members."});
}

TEST_CASE("The log folds the grants of one move, and tells why they end") {
  using Change = Narrator::GrantChange;
  Fixture f(/*group=*/true, /*partitions=*/true);
  f.narrator.OnGrant(Change::kGained, 4, 7);
  CHECK(f.Look() == LogTexts{"INFO This member has gained 4 partitions with token 7, and owns 4."});
  f.narrator.OnGrant(Change::kGained, 2, 9);
  f.narrator.OnGrant(Change::kRevoked, 1, 9);
  f.narrator.OnGrant(Change::kRevoked, 2, 7);
  CHECK(f.Look().at(1) ==
        "INFO This member releases 3 partitions with tokens from 7 to 9 in a "
        "planned move, and keeps 3.");
  f.scene.yields = true;
  f.narrator.OnGrant(Change::kRevoked, 1, 9);
  CHECK(f.Look() ==
        LogTexts{"INFO The program has told this member to yield, so it gives up its slots.",
                 "INFO This member releases 1 partition with token 9 because it yields, and keeps "
                 "2."});
  f.scene.leased = false;
  f.narrator.OnGrant(Change::kLost, 2, 7);
  CHECK(f.Look() == LogTexts{"WARNING This member has lost 2 partitions with token 7 because its "
                             "lease has ended, and keeps none."});
}

TEST_CASE("The log tells a new version of the configuration, and a new controller") {
  Fixture f(/*group=*/true);
  f.scene.config_version = 5;
  f.scene.outline.controller.reset();
  CHECK(f.Rest() == LogTexts{"INFO The group's configuration has version 5."});
  f.scene.outline.controller = NumberedId(2);
  CHECK(f.Rest().empty());
  f.scene.outline.controller = NumberedId(3);
  CHECK(f.Rest() == LogTexts{"INFO The new controller is n3."});
}

TEST_CASE("Shards that change in steps take one line, which does not wait for ever") {
  Fixture f(/*group=*/false);
  for (const int shard : {2, 5, 8, 11}) {
    f.Lead(shard, shard % 2 + 1);
    CHECK(f.Look().empty());
  }
  CHECK(f.Rest() == LogTexts{"INFO 4 shards have a new primary: 2 at n1 and 2 at n2. This node "
                             "holds copies of 12 of 12 shards, and is the primary of 6."});
  const Instant began = f.now;
  for (size_t step = 1; step < 100; ++step) {
    f.scene.outline.degraded = step % 12 + 1;
    if (!f.Look().empty()) break;
  }
  CHECK(f.now - began == OutlineTeller::kLongestWait + absl::Milliseconds(250));
}

TEST_CASE("The log folds the notices and steps of many shards, and names nodes by address") {
  Fixture f(/*group=*/false);
  for (int shard = 10; shard < 22; ++shard) {
    const std::string name = absl::StrCat("shard 000000", shard, ": ");
    f.narrator.OnNotice(name + "start node " + NumberedId(2).ToHex(), f.now);
    f.narrator.OnRecordEvent({RecordEvent::Kind::kPlaced, name + "hand over to node ab000003"},
                             f.now);
  }
  CHECK(f.Rest() ==
        LogTexts{
            "WARNING Notice of the shards 00000010, 00000011, 00000012 and 9 more: start node n2.",
            "INFO As the controller, this node has begun 12 steps of placement, the first "
            "for shard 00000010: hand over to node n3."});
}

TEST_CASE("The log warns of a lost majority, and not of a voter that has left in order") {
  Fixture f(/*group=*/true);
  f.narrator.OnRecordEvent({RecordEvent::Kind::kWeaker, "the cluster survives less"}, f.now);
  CHECK(f.Rest().empty());
  f.scene.has_majority = false;
  f.Look();
  f.narrator.OnRecordEvent({RecordEvent::Kind::kWeaker, "no majority of 3 is in reach"}, f.now);
  CHECK_THAT(f.Rest().at(0),
             Catch::Matchers::StartsWith("WARNING No majority of 3 is in reach. The voters "
                                         "are n1, n2 and n3."));
  f.scene.has_majority = true;
  CHECK(f.Rest() == LogTexts{"INFO A majority of the voters is within reach again."});
}

TEST_CASE("Each kind of trouble has its level in the log, and a refusal is not repeated") {
  Fixture f(/*group=*/true);
  f.narrator.OnNotice(absl::StrCat(kBootstrapGoesOn, "it listens"), f.now);
  f.narrator.OnNotice("on_event has thrown", f.now);
  for (int again = 0; again < 3; ++again)
    f.narrator.OnEvent(PeerRefused{"10.0.0.9", Goodbye::Reason::kClusterName, ""}, f.now);
  f.narrator.OnEvent(Halted{absl::DataLossError("the disk is gone")}, f.now);
  f.narrator.OnEnd(/*failed=*/true);
  CHECK(f.lines ==
        LogTexts{"INFO The start is under way: it listens.", "WARNING Notice: on_event has thrown.",
                 "WARNING A connection with 10.0.0.9 is closed, because the cluster names differ.",
                 "ERROR This member cannot go on, and stops: the disk is gone."});
}

}  // namespace
}  // namespace clusterkit
