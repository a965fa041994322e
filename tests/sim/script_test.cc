// The reader of fault scripts, on text as people write and save it.

#include <string>

#include "clusterkit/sim/campaign.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// The script as it is understood, or why it is refused.
std::string Understood(const std::string& text) {
  const absl::StatusOr<FaultScript> script = ParseScript(text);
  return script.ok() ? FormatScript(*script) : std::string(script.status().message());
}

TEST_CASE("layout and comments make no difference to a script") {
  const std::string text =
      GENERATE(as<std::string>(), "cluster seed=2\r\n+1s crash p1 lose\r\n",
               "cluster seed=2\r+1s crash p1 lose", "# why\ncluster seed=2\n+1s crash p1 lose",
               "cluster seed=2 # safe-writes=on\n  # +2s crash p3\n+1s crash p1 lose #p2\n",
               "  cluster\tseed=2 \n\n\t+1s \tcrash\tp1 lose\t\n");
  CHECK(Understood(text) == "cluster seed=2\n+1.000000s crash p1 lose\n");
}

TEST_CASE("a step that would be misread is refused, with its line") {
  const auto [step, why] = GENERATE(table<std::string, std::string>({
      {"+1s crahs p1", "unknown action crahs"},
      {"+1s crash p1 loose", "there is no node loose"},
      {"+1s crash p4", "there is no node p4"},
      {"+1s restart", "NODE is missing"},
      {"+1s wipe p1 p2", "unexpected word p2"},
      {"+1s failover r1 forse", "unexpected word forse"},
      {"+1s data p1 lost", "unexpected word lost"},
      {"+1s drop p1 pnig", "pnig is no kind of message"},
      {"+1s partition {p1 | q2}", "there is no node q2"},
      {"+1s faults p1 p2 latncy=5ms", "faults has no key latncy"},
      {"+1s faults p1 p2 latency=5", "5 is no time"},
      {"+1s faults p1 p2 latency=-5ms", "-5ms is negative"},
      {"+1s disk p1 fail", "there is no node fail"},
      {"+1s reconfigure p1 node_timeout=1s", "reconfigure has no key node_timeout"},
      {"+1s addslots p1 16384", "16384"},
      {"+1s crash $node", "there is no node $node"},
      {"+1s arm dinner crash $node", "expected arm vote|election|win"},
      {"+1s arm vote", "an action is missing"},
      {"+1s arm vote crash $node ; 30ms restrat $node", "unknown action restrat"},
      {"+1s arm vote crash $node ; settle", "settle needs a delay"},
      {"+1 crash p1", "1 is no time"},
      {"+-1s crash p1", "not negative"},
      {"+inf crash p1", "finite"},
      {"+1s crash\xc2\xa0p1", "unknown action crash\\xc2\\xa0p1"},
  }));
  const std::string refusal = Understood("# one\ncluster\n" + step);
  INFO(refusal);
  CHECK(refusal.starts_with("line 3: "));
  CHECK(refusal.find(why) != std::string::npos);
}

TEST_CASE("a cluster that would be misread is refused, with its line") {
  const auto [line, why] = GENERATE(table<std::string, std::string>({
      {"cluster safe_writes=on", "cluster has no key safe_writes"},
      {"cluster safe-writes", "unexpected word safe-writes"},
      {"cluster safe-writes=true", "true is neither on nor off"},
      {"cluster seed = 3", "has no key"},
      {"cluster primaries=0", "0 primaries"},
      {"cluster drift=-1", "-1 is negative"},
      {"cluster voting=never", "voting=never"},
      {"cluster faults=floods", "there is no kind of fault floods"},
      {std::string("\xff\xfe"
                   "c\0l\0",
                   6),
       "as UTF-8"},
      {"\xef\xbb\xbf# why", "without a byte order mark"},
  }));
  const std::string refusal = Understood(line);
  INFO(refusal);
  CHECK(refusal.starts_with("line 1: "));
  CHECK(refusal.find(why) != std::string::npos);
}

TEST_CASE("every script that is drawn can be read back") {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    const std::string text = FormatScript(DrawScript(seed));
    REQUIRE(Understood(text) == text);
  }
}

TEST_CASE("a script of a mode that is gone is read in today's words, with notices") {
  const auto [text, understood, notices] = GENERATE(table<std::string, std::string, size_t>({
      {"servers seed=1 founders=on faults=move,crash\n+1s move n0\n+1s on election 1ms move n1\n",
       "servers seed=1 faults=crash\n", 2},
      {"servers seed=1 founders=on\n+0s on founding 3ms crash $node\n", "servers seed=1\n", 2},
      {"cluster seed=1 faults=hung-sync\n+1s service hang-sync p1\n", "cluster seed=1\n", 1},
  }));
  const absl::StatusOr<FaultScript> script = ParseScript(text);
  REQUIRE(script.status() == absl::OkStatus());
  CHECK(FormatScript(*script) == understood);
  CHECK(script->notices.size() == notices);
}

}  // namespace
}  // namespace clusterkit::sim
