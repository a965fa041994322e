// What nodes ask their arbiter, and what they conclude from its answers.

#include "metadata/bootstrap/arbitration.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "clusterkit/arbiter.h"
#include "metadata/bootstrap/carry_over.h"
#include "support/catch.h"

namespace clusterkit::metadata::arbitration_test {
namespace {

constexpr absl::Duration kTerm = absl::Seconds(10);
constexpr uint64_t kGroup = 7;

std::string ValueOf(uint64_t cluster, uint64_t ceiling) {
  return ToText({"", cluster, /*generation=*/3, /*counter=*/1, ceiling, kTerm});
}

// One node and its shard.
struct Asker {
  explicit Asker(const std::string& pod = "") { node.Enable({pod, {"10.0.0.1", 17000}}); }

  // Returns how long it has taken until the node has won, or `length`.
  absl::Duration Run(absl::Duration length) {
    const Instant began = now;
    for (; now < began + length && !node.won(); now = now + absl::Milliseconds(100)) {
      node.Advance(standing, now, rng);
      while (const std::optional<ArbiterCall> call = node.TakeCall(now)) {
        node.OnAnswer(Answer(*call), now);
        node.Advance(standing, now, rng);
      }
    }
    return now - began;
  }
  ArbiterAnswer Answer(const ArbiterCall& call) {
    if (fails) return {absl::UnavailableError("no\nroute")};
    lists += call.lists_pods ? 1 : 0;
    if (!call.desired) return {.value = shard, .pods = pods};
    if (read_only) return {absl::PermissionDeniedError("read only")};
    if (shard != call.expected) return {};
    shard = *call.desired;
    ++swaps;
    if (std::exchange(loses_answer, false)) return {absl::DeadlineExceededError("late")};
    return {.swapped = true};
  }
  void BecomeMember(absl::Duration mandate) {
    standing = {.cluster = kGroup, .backed = true, .controls = true, .known = {100}};
    shard = ValueOf(kGroup, kEpochGap);
    node.OnMandate(kGroup, {mandate, kEpochGap, 0}, now);
  }
  // These pods hold the mandate of the group, which has a long term.
  void SetHolders(const std::vector<std::string>& holders) {
    ArbiterValue value{"", kGroup, 3, 1, kEpochGap, Arbitration::kTermWithHolders};
    value.holders.emplace();
    for (const std::string& pod : holders) value.holders->push_back({pod, {"fd00::1", 17000}});
    shard = ToText(value);
  }
  void BecomeHolder() {
    BecomeMember(Arbitration::kTermWithHolders);
    standing.leased = true;
    SetHolders({"other"});
    Run(absl::Milliseconds(100));
  }
  std::string Holders() const {
    std::string all;
    for (const Holder& one : Value().holders.value_or(std::vector<Holder>())) all += one.pod + " ";
    return all;
  }
  bool MayOwn() const { return node.LeaseLimit(kGroup, 100) > now; }
  ArbiterValue Value() const { return ParseArbiterValue(shard).value_or(ArbiterValue()); }

  Options options = Options::ForGroup();
  Arbitration node{options};
  Arbitration::Standing standing;
  Instant now;
  Rng rng{1};
  std::string shard;
  absl::StatusOr<std::vector<std::string>> pods = std::vector<std::string>{"own", "other"};
  int swaps = 0, lists = 0;
  bool fails = false, read_only = false, loses_answer = false;
};

TEST_CASE("the greatest value of an arbiter is printable, fits its limit, and reads as written") {
  std::string bytes(kMaxConfigBytes, '\0');
  for (size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<char>(i);
  const ArbiterValue value{std::string(64, '\n'),
                           UINT64_MAX,
                           kGreatestToldToken,
                           UINT64_MAX,
                           kGreatestToldToken,
                           ArbiterValue::kLongestTerm,
                           std::make_shared<GroupConfig>(GroupConfig{kGreatestToldToken, {bytes}})};
  const std::string text = ToText(value);
  CHECK(text.size() <= Arbiter::kMaxValueBytes);
  CHECK(std::ranges::all_of(text, absl::ascii_isprint));
  const ArbiterValue read = ParseArbiterValue(text + " later=1\r\n").value_or(ArbiterValue());
  CHECK(ToText(read) == text);
}

TEST_CASE("the text of an arbiter's value stays readable") {
  const ArbiterValue value =
      ParseArbiterValue(
          "clusterkit-group-1 name=YQ cluster=9 generation=2 counter=5 ceiling=700 "
          "term_ms=10000 config_version=4 config=aGk")
          .value_or(ArbiterValue());
  CHECK((value.name == "a" && value.cluster == 9 && value.generation == 2 && value.counter == 5));
  CHECK((value.ceiling == 700 && value.term == kTerm));
  CHECK(
      (value.config != nullptr && value.config->version == 4 && value.config->value.bytes == "hi"));
}

TEST_CASE(
    "a node takes over a value that has stood still for a term and a margin, above its tokens") {
  Asker asker;
  asker.shard = ValueOf(kGroup, 5000);
  asker.Run(kTerm);
  asker.shard = ValueOf(kGroup, 6000);
  asker.loses_answer = GENERATE(false, true);
  const absl::Duration waited = asker.Run(3 * kTerm);
  CHECK((waited >= SurelyOver(kTerm) && waited < absl::Seconds(14)));
  const Charter won = asker.node.won().value_or(Charter());
  CHECK((won.token_base == 6000 && won.generation == 4));
  CHECK(asker.Value().cluster == won.ballot.cluster);
  CHECK(asker.node.LeaseLimit(won.ballot.cluster, 6001) > asker.now);
}

TEST_CASE("the time in which the arbiter could not be read does not count towards a takeover") {
  Asker asker;
  asker.shard = ValueOf(kGroup, 5000);
  asker.Run(absl::Seconds(1));
  asker.fails = true;
  asker.Run(2 * kTerm);
  CHECK(asker.node.trouble() == "the arbiter fails (no\\x0aroute)");
  CHECK(asker.node.TakeNews().size() == 1);
  asker.fails = false;
  CHECK(asker.Run(3 * kTerm) >= SurelyOver(kTerm));
  CHECK(asker.node.trouble().empty());
}

TEST_CASE("an arbiter that can only be read is in trouble until its value has changed") {
  Asker asker;
  asker.BecomeMember(kTerm);
  asker.read_only = true;
  asker.Run(kTerm / 2);
  for (int step = 0; step < 300; ++step) {
    asker.Run(absl::Milliseconds(100));
    REQUIRE(asker.node.trouble() == "the arbiter fails (read only)");
  }
  CHECK(asker.node.TakeNews().size() == 1);
  const bool by_another = GENERATE(false, true);
  asker.read_only = by_another;
  if (by_another) asker.shard = ValueOf(kGroup, kEpochGap + 1);
  asker.Run(kTerm / 4);
  CHECK(asker.node.trouble().empty());
}

TEST_CASE("a foreign value is left as it is, and the node says so") {
  Asker asker;
  const std::string foreign = GENERATE(std::string("leader=3"), std::string("clusterkit-group-2"),
                                       ToText({"other", kGroup, 0, 1, 1, kTerm}));
  asker.BecomeMember(kTerm);
  asker.shard = foreign;
  asker.Run(5 * kTerm);
  CHECK(asker.shard == foreign);
  CHECK(absl::StrContains(asker.node.trouble(), "give this group a value of its own"));
  CHECK(asker.node.LeaseLimit(kGroup, 100) < asker.now);
}

TEST_CASE("the controller renews a few times in a term, and another member only in its place") {
  Asker asker;
  asker.BecomeMember(kTerm);
  asker.standing.controls = GENERATE(true, false);
  asker.Run(0.45 * kTerm);
  CHECK(asker.swaps == (asker.standing.controls ? 1 : 0));
  asker.Run(10 * kTerm);
  CHECK(asker.swaps <= 42);
  CHECK(asker.node.LeaseLimit(kGroup, 100) > asker.now + kTerm / 4);
  CHECK(asker.node.LeaseLimit(kGroup, 100) <= asker.now + kTerm);
}

TEST_CASE("tokens above the ceiling have no mandate until the arbiter knows of them") {
  Asker asker;
  asker.BecomeMember(kTerm);
  asker.standing.known = {5 * kEpochGap, std::make_shared<GroupConfig>(GroupConfig{3, {"x"}})};
  CHECK(asker.node.LeaseLimit(kGroup, 5 * kEpochGap) < asker.now);
  asker.Run(absl::Milliseconds(200));
  CHECK(asker.node.LeaseLimit(kGroup, 5 * kEpochGap) > asker.now);
  CHECK(asker.Value().ceiling > 5 * kEpochGap);
  CHECK(asker.node.MandateOf(kGroup, asker.now).value_or(Mandate()).config == 3);
}

TEST_CASE("a mandate that has ended is not renewed, unless other members have no arbiter yet") {
  Asker asker;
  asker.BecomeMember(absl::ZeroDuration());
  asker.standing.mixed = GENERATE(false, true);
  asker.Run(kTerm);
  CHECK(asker.swaps == 0);
  asker.Run(kTerm / 2);
  CHECK(asker.node.won().has_value() == !asker.standing.mixed);
  CHECK((asker.Value().cluster == kGroup) == asker.standing.mixed);
}

TEST_CASE("a group that is at work claims an empty value at once") {
  Asker asker;
  asker.standing = {.cluster = kGroup, .backed = true, .known = {100}};
  asker.Run(absl::Milliseconds(200));
  CHECK(asker.node.LeaseLimit(kGroup, 100) > asker.now);
}

TEST_CASE("a call that hangs is told") {
  Asker asker;
  asker.node.Advance(asker.standing, asker.now, asker.rng);
  REQUIRE(asker.node.TakeCall(asker.now));
  asker.Run(kTerm);
  CHECK(absl::StrContains(asker.node.trouble(), "hangs"));
}

TEST_CASE("the holders in an arbiter's value stay readable, and the largest group's fit") {
  const std::string text =
      "clusterkit-group-1 name=YQ cluster=9 generation=2 counter=5 ceiling=700 term_ms=900000 "
      "holders=a-1@17000@10.0.0.1,b@17001@fd00::1";
  ArbiterValue value = ParseArbiterValue(text).value_or(ArbiterValue());
  CHECK(ToText(value) == text);
  CHECK(value.holders.value_or(std::vector<Holder>(2))[1].bus == Endpoint{"fd00::1", 17001});
  CHECK(!ParseArbiterValue(text + ",c@70000@h"));
  CHECK(!ParseArbiterValue(text + ",c"));

  value.config = std::make_shared<GroupConfig>(GroupConfig{1, {std::string(kMaxConfigBytes, 'x')}});
  const Holder longest{std::string(64, 'p'), {std::string(128, 'f'), 65535}};
  value.holders = std::vector<Holder>(Arbitration::kMostHolders, longest);
  CHECK(ToText(value).size() <= Arbiter::kMaxValueBytesWithPods);
}

TEST_CASE("a member uses a mandate only after its own entry, and then outlasts the arbiter") {
  Asker asker("own");
  asker.BecomeMember(Arbitration::kTermWithHolders);
  asker.SetHolders({"own", "other"});  // The entry is that of a former process.
  asker.read_only = true;
  asker.Run(absl::Seconds(1));
  CHECK(!asker.MayOwn());
  asker.read_only = false;
  asker.Run(absl::Seconds(1));
  CHECK(asker.Holders() == "other own ");
  asker.fails = true;
  asker.standing.backed = false;  // A gap in the lease costs nothing either.
  asker.Run(absl::Minutes(14));
  CHECK(asker.MayOwn());
  asker.Run(absl::Minutes(1));
  CHECK(!asker.MayOwn());
}

TEST_CASE("a holder without a lease withdraws, also if the answer is lost") {
  Asker asker("own");
  asker.BecomeHolder();
  asker.standing.backed = asker.standing.leased = false;
  asker.loses_answer = GENERATE(false, true);
  asker.Run(absl::Seconds(1));
  CHECK(asker.MayOwn());
  asker.Run(absl::Seconds(3));
  CHECK(asker.Holders() == "other ");
  CHECK(!asker.MayOwn());
}

TEST_CASE("a takeover waits for each holder, until its pod has ended or the term is over") {
  Asker asker("own");
  asker.SetHolders({"other", "ended"});
  asker.Run(absl::Minutes(1));
  CHECK(!asker.node.won());
  CHECK(absl::StrContains(asker.node.trouble(), "in the pod other is silent"));
  CHECK(asker.node.referral() == Referral{{"fd00::1", 17000}, kGroup});
  if (GENERATE(false, true)) {
    asker.pods = std::vector<std::string>{"own"};
    const absl::Duration waited = asker.Run(absl::Minutes(1));
    CHECK((waited >= kTerm / 2 && waited < 2 * kTerm));
  } else {
    const absl::Duration waited = absl::Minutes(1) + asker.Run(absl::Minutes(20));
    CHECK((waited >= SurelyOver(Arbitration::kTermWithHolders) && waited < absl::Minutes(17)));
  }
  CHECK(asker.node.won());
  CHECK(asker.Holders() == "own ");
}

TEST_CASE("the controller drops holders that have ended, and lists the pods only now and then") {
  Asker asker("own");
  asker.BecomeHolder();
  asker.pods = std::vector<std::string>{"own"};
  asker.Run(absl::Minutes(5));
  CHECK(asker.Holders() == "own ");
  CHECK(asker.lists <= 6);
}

TEST_CASE("a holder enters itself again if the value has lost it, and stops for another group") {
  Asker asker("own");
  asker.BecomeHolder();
  asker.standing.controls = false;
  for (int second = 0; second < 11 && asker.swaps < 2; ++second) {
    asker.SetHolders({"other"});
    asker.node.OnMandate(kGroup, {Arbitration::kTermWithHolders, 2 * kEpochGap, 0}, asker.now);
    asker.Run(absl::Seconds(1));
  }
  CHECK(asker.Holders() == "other own ");
  asker.shard = ValueOf(kGroup + 1, 3 * kEpochGap);
  asker.Run(kTerm);
  CHECK(!asker.MayOwn());
}

TEST_CASE(
    "a group that has seen its successor does not claim a value that is deleted or restored") {
  Asker asker("own");
  asker.BecomeHolder();
  const std::string backup = asker.shard;
  asker.standing.leased = false;
  asker.shard = ValueOf(kGroup + 1, 3 * kEpochGap);
  asker.Run(kTerm / 2);
  asker.shard = GENERATE(false, true) ? backup : "";
  asker.Run(kTerm / 2);
  CHECK(!asker.MayOwn());
}

TEST_CASE("a group that began without holders gets none, because some members would be missing") {
  Asker asker("own");
  asker.BecomeMember(kTerm);
  asker.Run(10 * kTerm);
  CHECK((asker.MayOwn() && asker.swaps <= 42));
  CHECK((!asker.Value().holders && asker.Value().term == kTerm));
}

TEST_CASE("a list of pods that fails is told, and delays a takeover only until the term is over") {
  Asker asker("own");
  asker.SetHolders({"ended"});
  asker.pods = absl::UnavailableError("too slow");
  asker.Run(absl::Minutes(1));
  CHECK(asker.node.trouble() == "the arbiter cannot list the pods (too slow)");
  asker.Run(absl::Minutes(16));
  CHECK(asker.node.won());
}

TEST_CASE("a member for which the value has no room owns nothing, and says so") {
  Asker asker("own");
  asker.BecomeMember(Arbitration::kTermWithHolders);
  asker.SetHolders(std::vector<std::string>(Arbitration::kMostHolders, "other"));
  asker.Run(absl::Seconds(1));
  CHECK((!asker.MayOwn() && asker.swaps == 0));
  CHECK(absl::StrContains(asker.node.trouble(), "room for 2048 members"));
}

TEST_CASE("one wrong clock does not raise the agreed time") {
  CHECK(AgreedTime({10, 9000}) == 10);
  CHECK(AgreedTime({9000, 10, 11}) == 11);
  CHECK(AgreedTime({0, 10, 11}) == 10);
}

}  // namespace
}  // namespace clusterkit::metadata::arbitration_test
