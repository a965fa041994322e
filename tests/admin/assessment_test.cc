// What an overview of a cluster means: the cases that processes do not reach at will.

#include "admin/overview/assessment.h"

#include <string>

#include "admin/overview/group_summary.h"
#include "admin/overview/overview_json.h"
#include "support/catch.h"

namespace clusterkit::admin {
namespace {

using Catch::Contains;
using State = Assessment::State;

// Nodes a, b, c and so on all vote, and have a zone each. One shard has a copy at each of
// `holders`.
Overview Cluster(int nodes, const std::string& holders) {
  Overview overview;
  overview.set_self("a");
  overview.set_copies(static_cast<uint32_t>(holders.size()));
  overview.set_min_copies(2);
  overview.set_spare_voters((nodes - 1) / 2);
  overview.mutable_record()->set_member(true);
  overview.mutable_placement();
  for (int i = 0; i < nodes; ++i) {
    Overview::Node& node = *overview.add_nodes();
    node.set_id(std::string(1, static_cast<char>('a' + i)));
    node.set_zone(node.id());
    node.set_host(node.id());
    node.set_port(7000);
    node.set_voter(true);
  }
  Overview::Shard& shard = *overview.add_shards();
  shard.set_id("s");
  shard.add_slots(0);
  shard.add_slots(kSlotCount - 1);
  shard.set_primary(holders.substr(0, 1));
  for (const char holder : holders) shard.add_copies()->set_node(std::string(1, holder));
  return overview;
}

void Kill(char node, Overview& overview) {
  overview.mutable_nodes(node - 'a')->set_health(Overview::Node::FAILED);
  overview.set_spare_voters(overview.spare_voters() - 1);
}

std::string WhyNot(const absl::Status& status) { return std::string(status.message()); }

TEST_CASE("the weaker of the voters and the copies says what is survived") {
  CHECK(Assess(Cluster(3, "abc")).survives == 1);
  CHECK(Assess(Cluster(5, "abc")).survives == 1);
  CHECK(Assess(Cluster(5, "abcde")).survives == 2);
  CHECK(Assess(Cluster(3, "ab")).survives == 0);
  Overview overview = Cluster(5, "abc");
  Kill('d', overview);
  CHECK(Assess(overview).survives == 1);
  Kill('e', overview);
  CHECK(Assess(overview).survives == 0);
}

TEST_CASE("a service in which no shard has a primary is down") {
  Overview overview = Cluster(3, "abc");
  Kill('a', overview);
  CHECK(Assess(overview).state == State::kDown);
  CHECK(Assess(overview).survives == -1);
}

TEST_CASE("a damaged database is named, and its salvage is advised before a recovery") {
  Overview overview = Cluster(3, "abc");
  Overview::Own& own = *overview.mutable_nodes(1)->mutable_own();
  own.set_ready(true);
  own.add_damaged_folders("/data/\x1bstore.damaged-1");
  Assessment assessment = Assess(overview);
  CHECK(assessment.state == State::kOk);
  REQUIRE(assessment.findings.size() == 1);
  CHECK(assessment.findings[0].text ==
        "node b:7000 keeps a damaged database in /data/\\x1bstore.damaged-1");
  CHECK_THAT(assessment.findings[0].remedy, Contains("SALVAGE"));

  overview.mutable_record()->set_needs_recovery(true);
  assessment = Assess(overview);
  CHECK_THAT(assessment.findings[0].command, Contains("recover"));
  CHECK_THAT(assessment.findings[0].remedy, Contains("first salvage"));
  own.clear_damaged_folders();
  CHECK_THAT(Assess(overview).findings[0].remedy, !Contains("salvage"));
}

TEST_CASE("a fatal call is named once, and holds no rolling restart up") {
  Overview overview = Cluster(3, "abc");
  for (const int node : {1, 2}) {
    Overview::Own& own = *overview.mutable_nodes(node)->mutable_own();
    own.set_ready(true);
    own.add_fatal_calls("processes have died\x1b");
  }
  const Assessment assessment = Assess(overview);
  CHECK(assessment.state == State::kOk);
  REQUIRE(assessment.findings.size() == 1);
  CHECK(assessment.findings[0].text == "processes have died\\x1b");
}

TEST_CASE("a second cluster is told of once, with the one that is to be given up") {
  const bool elder = GENERATE(false, true);
  Overview overview = Cluster(3, "abc");
  for (const int node : {1, 2}) {
    Overview::Own& own = *overview.mutable_nodes(node)->mutable_own();
    own.set_ready(!elder);
    own.mutable_other_cluster()->set_cluster_id(0xab);
    own.mutable_other_cluster()->set_host("x\x1b");
    own.mutable_other_cluster()->set_elder(elder);
  }
  const Assessment assessment = Assess(overview);
  CHECK(assessment.state == State::kDegraded);
  REQUIRE(assessment.findings.size() == 1);
  CHECK_THAT(assessment.findings[0].text, Contains("(00000000000000ab) at x\\x1b"));
  CHECK_THAT(assessment.findings[0].remedy,
             Contains(elder ? "of this cluster" : "of that cluster"));
  CHECK_THAT(OverviewJson(overview, assessment), Contains("\"00000000000000ab\""));
}

Overview GroupOf(int members, bool has_arbiter) {
  Overview overview = Cluster(members, "a");
  overview.set_group(true);
  overview.mutable_shards(0)->set_led(true);
  overview.mutable_nodes(0)->mutable_own()->set_ready(true);
  overview.mutable_nodes(0)->mutable_own()->set_has_arbiter(has_arbiter);
  return overview;
}

TEST_CASE("a merge that is over is only a note, also if a configuration was dropped") {
  Overview overview = GroupOf(3, false);
  overview.mutable_record()->set_groups_merged(1);
  overview.mutable_record()->set_config_dropped(true);
  const Assessment assessment = Assess(overview);
  CHECK(assessment.state == State::kOk);
  REQUIRE(assessment.findings.size() == 1);
  CHECK_THAT(assessment.findings[0].text, Contains("merged") && Contains("was dropped"));
}

TEST_CASE("with an arbiter a group survives all members but one, and is never told to recover") {
  const bool has_arbiter = GENERATE(false, true);
  Overview overview = GroupOf(5, has_arbiter);
  CHECK(Assess(overview).survives == (has_arbiter ? 4 : 2));
  for (const char node : {'b', 'c', 'd'}) Kill(node, overview);
  CHECK(Assess(overview).findings.at(0).command.empty() == has_arbiter);
  overview.clear_record();
  overview.clear_shards();
  for (Overview::Node& node : *overview.mutable_nodes())
    node.mutable_own()->set_manual_bootstrap(!has_arbiter);
  CHECK(Assess(overview).findings.at(0).command.ends_with(" bootstrap") == !has_arbiter);
}

TEST_CASE("a member that has not been heard differs in nothing, and false figures do no harm") {
  Overview overview = GroupOf(3, false);
  for (Overview::Node& node : *overview.mutable_nodes()) {
    node.mutable_member()->set_heard(node.id() != "c");
    node.mutable_member()->set_partitions(node.id() != "c" ? 6 : 0);
  }
  CHECK(Assess(overview).findings.empty());
  overview.mutable_nodes(1)->mutable_member()->set_partitions(UINT32_MAX);
  overview.mutable_nodes(0)->mutable_own()->mutable_holding()->set_slots(UINT32_MAX);
  for (int i = 0; i < 2; ++i) overview.mutable_group_state()->add_fences()->set_slots(UINT32_MAX);
  CHECK_THAT(OverviewJson(overview, Assess(overview)),
             Contains("\"partitions\": 6,") && Contains("\"slots_unowned\": 0,") &&
                 Contains("\"slots_awaiting_lease\": 16384,"));
}

TEST_CASE("a group is degraded while some slots are between two owners, and down while all are") {
  Overview overview = GroupOf(3, false);
  overview.mutable_shards(0)->set_slots(1, 0);
  CHECK(Assess(overview).state == State::kDegraded);
  CHECK(Assess(overview).survives == 1);
  overview.clear_shards();
  CHECK(Assess(overview).state == State::kDown);
  CHECK(Assess(overview).survives == -1);
}

TEST_CASE("a member whose handlers do not keep up takes no slots") {
  Overview overview = GroupOf(2, false);
  overview.mutable_nodes(1)->mutable_own()->set_failure("its handlers do not keep up");
  CHECK(SummaryOfGroup(overview).Find("a")->TakesSlots());
  CHECK_FALSE(SummaryOfGroup(overview).Find("b")->TakesSlots());
}

TEST_CASE("a removal waits for an in-sync copy that has yet to confirm to a new primary") {
  Overview overview = Cluster(3, "abc");
  Kill('c', overview);
  overview.mutable_shards(0)->mutable_copies(1)->set_unconfirmed(true);
  CHECK(absl::IsUnavailable(CheckRemoval(overview, "c")));
  overview.mutable_shards(0)->mutable_copies(1)->set_state(Overview::Copy::BEHIND);
  CHECK(absl::IsFailedPrecondition(CheckRemoval(overview, "c")));
}

TEST_CASE("a copy counts only while it is in sync, and a move is no fault") {
  Overview overview = Cluster(5, "abc");
  Overview::Copy& added = *overview.mutable_shards(0)->add_copies();
  added.set_node("d");
  added.set_state(Overview::Copy::FILLING);
  added.set_follows(true);
  added.set_slots_to_copy(kSlotCount / 4);
  CHECK(Assess(overview).state == State::kOk);
  CHECK(Assess(overview).survives == 1);
  CHECK(Assess(overview).moves.at(0).percent == 75);
  overview.mutable_shards(0)->mutable_copies(1)->set_state(Overview::Copy::BEHIND);
  CHECK(Assess(overview).state == State::kDegraded);
  CHECK(Assess(overview).survives == 0);
  Kill('c', overview);
  CHECK(Assess(overview).state == State::kDown);
  CHECK(Assess(overview).survives == -1);
}

TEST_CASE("a copy that waits for its node is no move") {
  Overview overview = Cluster(5, "abc");
  Overview::Copy& added = *overview.mutable_shards(0)->add_copies();
  added.set_node("d");
  added.set_state(Overview::Copy::FILLING);
  REQUIRE(MovesIn(overview).size() == 1);
  SECTION("the node is dead") { Kill('d', overview); }
  SECTION("the node is set aside") { overview.mutable_nodes(3)->set_slow_ms(400); }
  CHECK(MovesIn(overview).empty());
}

TEST_CASE("a far node degrades nothing while its copies follow") {
  Overview overview = Cluster(3, "abc");
  overview.mutable_nodes(2)->set_distant(true);
  Overview::Copy& copy = *overview.mutable_shards(0)->mutable_copies(2);
  copy.set_state(GENERATE(Overview::Copy::BEHIND, Overview::Copy::FILLING));
  const Assessment assessment = Assess(overview);
  CHECK(assessment.state == State::kOk);
  CHECK(assessment.survives == 1);
  CHECK(assessment.survives_zone == true);
  CHECK(assessment.moves.empty());
  REQUIRE(assessment.findings.size() == 1);
  CHECK_THAT(assessment.findings[0].text, Contains("node c:7000 is far away"));
  copy.set_unconfirmed(true);
  CHECK(Assess(overview).state == State::kDegraded);
  CHECK(Assess(overview).survives == 0);
}

TEST_CASE("rules about zones that cannot be met are named") {
  Overview overview = Cluster(3, "abc");
  overview.mutable_nodes(1)->set_zone("a");
  overview.mutable_shards(0)->set_led(true);
  for (Overview::Node& node : *overview.mutable_nodes()) {
    node.mutable_own()->set_ready(true);
    node.mutable_own()->set_min_zones(2);
    node.mutable_own()->set_standby(true);
  }
  CHECK(Assess(overview).survives == 0);
  CHECK_THAT(Assess(overview).findings.at(0).text, Contains("--primary-zones"));
  Kill('c', overview);
  CHECK(Assess(overview).state == State::kDown);
  CHECK_THAT(Assess(overview).findings.at(0).text, Contains("no second zone"));
}

TEST_CASE("two spellings of a zone count as one zone, and are named") {
  Overview overview = Cluster(3, "abc");
  overview.mutable_nodes(1)->set_zone("A ");
  const Assessment assessment = Assess(overview);
  CHECK(assessment.survives_zone == false);
  REQUIRE(assessment.findings.size() == 1);
  CHECK_THAT(assessment.findings[0].text, Contains("'A ' and 'a' count as one zone"));
}

TEST_CASE("a node's disk, clock, certificate, slowness and settings are each named once") {
  Overview overview = Cluster(3, "abc");
  Overview::Own& own = *overview.mutable_nodes(1)->mutable_own();
  own.set_ready(true);
  own.set_disk_bytes(uint64_t{100} << 30);
  own.set_free_bytes(uint64_t{50} << 30);
  own.set_certificate_left_s(int64_t{31} * 24 * 3600);
  own.set_copies(3);
  REQUIRE(Assess(overview).findings.empty());
  const auto check = [&](State state, const std::string& words) {
    const Assessment assessment = Assess(overview);
    CHECK(assessment.state == state);
    REQUIRE(assessment.findings.size() == 1);
    CHECK_THAT(assessment.findings[0].text, Contains("node b:7000") && Contains(words));
  };
  SECTION("slowness") {
    overview.mutable_nodes(1)->set_slow_ms(300);
    check(State::kDegraded, "is set aside");
  }
  SECTION("disk") {
    own.set_free_bytes(600 << 20);
    check(State::kOk, "600 of 102400 MiB free, so it gets only small copies");
    own.set_free_bytes(100 << 20);
    check(State::kDegraded, "writes may be refused");
  }
  SECTION("clock") {
    own.set_clock_error_ms(-7000);
    check(State::kOk, "7s behind");
  }
  SECTION("certificate") {
    own.set_certificate_left_s(7200);
    check(State::kOk, "expires in 2h");
    CHECK_THAT(Assess(overview).findings[0].remedy, Contains("three steps"));
    own.set_certificate_left_s(-1);
    check(State::kDegraded, "has expired");
  }
  SECTION("settings") {
    own.set_copies(5);
    check(State::kOk, "was told to keep 5 copies, and the cluster keeps 3");
  }
}

TEST_CASE("the voters that a restart needs are named after a vote was passed on") {
  Overview overview = Cluster(4, "abc");
  overview.mutable_nodes(3)->set_voter(false);
  overview.mutable_nodes(3)->set_health(Overview::Node::FAILED);
  std::string all;
  for (const auto& finding : Assess(overview).findings) all += finding.text;
  CHECK_THAT(all, Contains("needs 2 of its voters: a:7000, b:7000, c:7000"));
}

TEST_CASE("a command for a node with an IPv6 address can be pasted into a shell") {
  Overview overview = Cluster(3, "abc");
  overview.mutable_nodes(0)->set_host("fd00::10");
  CHECK(CommandLine(overview, "status") == "clusterkit-ctl '[fd00::10]:7000' status");
}

TEST_CASE("the loss of a zone is survived only if it takes neither two copies nor a majority") {
  Overview overview = Cluster(5, "abc");
  CHECK(Assess(overview).survives_zone == true);
  overview.mutable_nodes(3)->set_zone("a");
  CHECK(Assess(overview).survives_zone == true);
  overview.mutable_nodes(4)->set_zone("a");
  CHECK(Assess(overview).survives_zone == false);
  overview = Cluster(5, "abc");
  overview.mutable_nodes(1)->set_zone("a");
  CHECK(Assess(overview).survives_zone == false);
  overview.mutable_nodes(1)->clear_zone();
  CHECK_FALSE(Assess(overview).survives_zone.has_value());
}

TEST_CASE("a dead node is not removed while a shard needs its copy") {
  Overview overview = Cluster(7, "bcd");
  Kill('b', overview);
  CHECK_THAT(WhyNot(CheckRemoval(overview, "b")), Contains("wait for the failover"));
  overview.mutable_shards(0)->set_primary("c");
  CHECK(CheckRemoval(overview, "b").ok());
  Kill('d', overview);
  CHECK_THAT(WhyNot(CheckRemoval(overview, "b")), Contains("min_copies"));
  Kill('c', overview);
  CHECK_THAT(WhyNot(CheckRemoval(overview, "c")), Contains("would be lost"));
  CHECK(Assess(overview).findings.at(0).command == "clusterkit-ctl a:7000 recover");
}

TEST_CASE("a dead node is not removed while the other copies may have restarted empty") {
  Overview overview = Cluster(3, "abc");
  Kill('c', overview);
  REQUIRE(CheckRemoval(overview, "c").ok());
  if (GENERATE(false, true)) {
    overview.mutable_record()->set_needs_recovery(true);
  } else {
    overview.mutable_nodes(0)->mutable_own();
  }
  CHECK_THAT(WhyNot(CheckRemoval(overview, "c")), Contains("only data"));
  for (const auto& finding : Assess(overview).findings)
    CHECK_THAT(finding.command, !Contains("remove"));
}

TEST_CASE("nothing is survived by a copy that has confirmed nothing, or during a restore") {
  Overview overview = Cluster(3, "abc");
  overview.mutable_shards(0)->mutable_copies(1)->set_unconfirmed(true);
  CHECK(Assess(overview).survives == 0);
  overview.mutable_shards(0)->set_restoring(true);
  CHECK(Assess(overview).survives == -1);
  CHECK_THAT(Assess(overview).findings.at(0).remedy, Contains("--restore"));
}

TEST_CASE("a node that leaves or yields is no stand-in for another") {
  Overview overview = Cluster(3, "abc");
  CHECK(CheckRemoval(overview, "a").ok());
  overview.mutable_nodes(1)->mutable_own()->set_leaving(true);
  CHECK_FALSE(CheckRemoval(overview, "a").ok());
  CHECK(CheckHandOver(overview, "a").ok());
  overview.mutable_nodes(2)->mutable_own()->set_yields(true);
  CHECK_FALSE(CheckHandOver(overview, "a").ok());
}

TEST_CASE("an overview that contradicts itself is shown, and puts nothing into a shell") {
  Overview overview = Cluster(3, "xyz");
  overview.mutable_nodes(0)->set_host("$(x)\x1b");
  overview.mutable_shards(0)->set_slots(1, 1U << 31);
  overview.mutable_shards(0)->set_split_from("nothing");
  const Assessment assessment = Assess(overview);
  CHECK(assessment.state == State::kDown);
  CHECK(assessment.findings.at(0).command == "clusterkit-ctl ADDRESS recover");
  CHECK_THAT(OverviewJson(overview, assessment), Contains(R"($(x)\\x1b)"));
}

TEST_CASE("printable text keeps letters of all scripts, and no control") {
  CHECK(Printable("z\xc3\xbcrich \xf0\x9f\x98\x80") == "z\xc3\xbcrich \xf0\x9f\x98\x80");
  CHECK(Printable("\x1b\n\x7f") == R"(\x1b\x0a\x7f)");
  CHECK(Printable("\xc2\x9b") == R"(\xc2\x9b)");
  CHECK(Printable("\xc0\xaf\xed\xa0\x80\xc3") == R"(\xc0\xaf\xed\xa0\x80\xc3)");
}

}  // namespace
}  // namespace clusterkit::admin
