// The rules of a client, one input at a time, and the encoding of what it says.

#include "clusterkit/client_core.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "adapters/wire/client_codec.h"
#include "clusterkit/random.h"
#include "support/catch.h"

namespace clusterkit::client {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using Kind = Answer::Kind;

constexpr absl::Time kNoon = absl::FromUnixSeconds(1'700'000'000);
constexpr SlotId kSlot{7};

// A repeat has less time than the original, and is otherwise the same.
bool IsRepeat(Request repeat, const Request& original) {
  return std::exchange(repeat.timeout, original.timeout) < original.timeout && repeat == original;
}

// A client, and three nodes at the ports 1 to 3. They greet and tell tables by themselves, and
// leave requests to the test.
struct Fixture {
  struct Arrival {
    uint16_t port;
    Request request;
    uint64_t answered_below;
  };

  explicit Fixture(const ClientCoreOptions& options = {}, bool new_nodes = true)
      : core(ClientCore::Create({{"h", 1}, {"h", 2}}, options, 1).value()),
        tracks_calls(new_nodes) {
    Pass(Milliseconds(1));
  }

  absl::Status Submit(bool write = true, std::string data = "x",
                      absl::Duration timeout = Seconds(30)) {
    ClientCore::Call call{
        kSlot,         write,
        false,         std::move(data),
        now + timeout, [this](const ClientCore::Result& result) { results.push_back(result); }};
    absl::Status status = core->Submit(call);
    poll_at = now;
    return status;
  }
  absl::Status Submit(ClientCore::Call call) {
    call.done = [this](const ClientCore::Result& result) { results.push_back(result); };
    poll_at = now;
    return core->Submit(call);
  }
  void Tell(uint16_t port, Answers answers) {
    answers.time = kNoon + now.since_origin;
    if (versions.contains(port)) answers.version = versions[port];
    core->OnAnswers(links.at(port), DecodeAnswers(Encode(std::move(answers))).value(), now);
    poll_at = now;
  }
  // Waits for the next request, and answers it.
  Arrival Reply(Kind kind, Answer answer = {}) {
    Arrival arrival = Next();
    answer.number = arrival.request.number;
    answer.kind = kind;
    Tell(arrival.port, {.answers = {std::move(answer)}});
    Pass(absl::ZeroDuration());
    return arrival;
  }
  Arrival Next() {
    for (int i = 0; i < 10'000 && arrivals.empty(); ++i) Pass(Milliseconds(i == 0 ? 0 : 1));
    REQUIRE_FALSE(arrivals.empty());
    Arrival first = arrivals.front();
    arrivals.erase(arrivals.begin());
    return first;
  }
  void Kill(uint16_t port) {
    dead.insert(port);
    core->OnLinkDown(links.at(port), absl::UnavailableError("reset"), now);
    poll_at = now;
  }
  // The core is polled only after inputs, and when it has asked for that.
  void Pass(absl::Duration time) {
    const Instant end = now + time;
    while (poll_at <= end) {
      now = std::max(now, poll_at);
      Poll();
    }
    now = end;
  }
  void Poll() {
    ++polls;
    ClientCore::Effects effects = core->Poll(now);
    poll_at = effects.poll_at;
    const Table table{{{"", 1}, {"h", 2}, {"h", 3}}, {{{SlotId{0}, SlotId{99}}, leader - 1U}}};
    for (const auto& [link, to] : effects.dials) {
      ++dials;
      links[to.port] = link;
      ports[link] = to.port;
      if (dead.contains(to.port)) {
        Kill(to.port);
      } else if (!silent.contains(to.port)) {
        Tell(to.port, {.hello = Hello{names[to.port], 1000, 2000, tracks_calls}, .table = table});
      }
    }
    for (auto& [link, sent] : effects.sends) {
      const uint16_t port = ports.at(link);
      const std::string frame = Encode(std::move(sent));
      CHECK(frame.size() <= 2000);
      ++frames;
      const Requests requests = DecodeRequests(frame).value();
      for (const Request& request : requests.requests) {
        arrivals.push_back({port, request, requests.answered_below});
      }
      for (const uint64_t number : requests.cancel) cancels.emplace_back(port, number);
      if (silent.contains(port)) continue;
      if (requests.wants_table) Tell(port, {.table = table});
      if (requests.ping || !requests.cancel.empty()) Tell(port, {});
    }
    notices.insert(notices.end(), effects.notices.begin(), effects.notices.end());
    for (auto& [done, result] : effects.finished) done(std::move(result));
  }
  bool Failed(absl::StatusCode code, const char* words) const {
    if (results.empty()) return false;
    const absl::Status& status = results.back().status();
    UNSCOPED_INFO(status);
    return status.code() == code && absl::StrContains(status.message(), words);
  }

  std::unique_ptr<ClientCore> core;
  bool tracks_calls;
  Instant now{Seconds(100)};
  Instant poll_at = now;
  uint16_t leader = 1;
  std::set<uint16_t> dead, silent;
  std::map<uint16_t, std::string> names;
  std::map<uint16_t, Version> versions;
  std::map<uint16_t, LinkId> links;
  std::map<LinkId, uint16_t> ports;
  std::vector<Arrival> arrivals;
  std::vector<std::pair<uint16_t, uint64_t>> cancels;
  std::vector<absl::Status> notices;
  std::vector<ClientCore::Result> results;
  int dials = 0, frames = 0, polls = 0;
};

TEST_CASE("Calls share frames, and tell the cluster's time and what will not be repeated") {
  Fixture f;
  CHECK(f.Submit().ok());
  CHECK(f.Reply(Kind::kDone, {.text = "one"}).request.since == kNoon + f.now.since_origin);
  CHECK(f.results.at(0).value() == "one");
  f.Pass(Seconds(1));
  f.frames = 0;
  for (int i = 0; i < 100; ++i) CHECK(f.Submit().ok());
  CHECK(f.Next().answered_below == 2);
  CHECK(f.arrivals.size() == 99);
  CHECK(f.frames == 4);  // Of the size that the hello allows.
}

TEST_CASE("A write goes to the successor of a dead leader soon, with its number and its time") {
  Fixture f;
  CHECK(f.Submit().ok());
  const Fixture::Arrival first = f.Next();
  const Instant killed = f.now;
  f.Kill(1);
  f.Pass(Milliseconds(100));
  f.leader = 3;
  const Fixture::Arrival second = f.Reply(Kind::kDone);
  CHECK(second.port == 3);
  CHECK(IsRepeat(second.request, first.request));
  CHECK(f.now - killed <= Milliseconds(130));
  CHECK(f.results.at(0).ok());
}

TEST_CASE("A silent leader is left when another node names its successor") {
  Fixture f;
  CHECK(f.Submit().ok());
  const Fixture::Arrival first = f.Next();
  f.silent = {1};
  f.Pass(Seconds(1));
  CHECK(f.arrivals.empty());
  f.leader = 2;
  const Instant replaced = f.now;
  CHECK(IsRepeat(f.Next().request, first.request));
  CHECK(f.now - replaced <= Milliseconds(500));
  // What the first node says late about its own attempt does not settle the second.
  f.Tell(1, {.answers = {{first.request.number, Kind::kInvalid}}});
  f.Pass(Seconds(1));
  CHECK(f.results.empty());
  f.Tell(1, {.answers = {{first.request.number, Kind::kDone}}});
  f.Pass(Seconds(1));
  CHECK(f.results.at(0).ok());
}

TEST_CASE("An idle client keeps a link, also when only a node that is no seed is left") {
  Fixture f;
  f.dead = {1, 2};
  f.Kill(f.links.begin()->first);
  f.Pass(Seconds(2));
  CHECK(f.links.contains(3));
}

TEST_CASE("Nodes that disagree about the leader each get a request once") {
  Fixture f;
  CHECK(f.Submit().ok());
  for (const uint16_t leader : {1, 2, 3, 1, 2, 3, 1}) {
    f.leader = leader;
    f.Pass(Seconds(1));
  }
  CHECK(f.arrivals.size() == 3);
  // A node that has answered may be asked again, whether or not its answer was awaited.
  const uint16_t port = GENERATE(1, 2);
  f.Tell(port, {.answers = {{f.arrivals.at(0).request.number, Kind::kRefused}}});
  f.arrivals.clear();
  f.leader = port;
  CHECK(f.Reply(Kind::kDone).port == port);
  CHECK(f.results.at(0).ok());
}

TEST_CASE("While one call is late, the others cause no looks of their own at all calls") {
  Fixture f;
  CHECK(f.Submit().ok());
  f.Pass(Seconds(3));
  for (int i = 0; i < 100; ++i) {
    CHECK(f.Submit().ok());
    f.Pass(Milliseconds(1));
  }
  f.polls = 0;
  f.Pass(Milliseconds(300));
  CHECK(f.polls < 10);
}

TEST_CASE("A connection outlasts a slow answer, but not the silence of its node") {
  Fixture f;
  CHECK(f.Submit().ok());
  f.Next();
  const LinkId link = f.links.at(1);
  f.Pass(Seconds(10));
  CHECK(f.links.at(1) == link);
  f.silent = {1};
  f.Pass(Seconds(4));
  CHECK(f.links.at(1) != link);
}

TEST_CASE("An error tells whether a write may have been executed") {
  Fixture f;
  const bool write = GENERATE(true, false);
  const auto or_unknown = [&](absl::StatusCode code) {
    return write ? absl::StatusCode::kUnknown : code;
  };
  CHECK(f.Submit(write, "x", Seconds(1)).ok());
  SECTION("all attempts were refused") {
    f.Reply(Kind::kRefused, {.text = "too few\x1b copies"});
    f.Kill(1);
    f.Pass(Seconds(1));
    CHECK(f.Failed(absl::StatusCode::kDeadlineExceeded, "h:1: too few? copies"));
  }
  SECTION("an attempt has no answer") {
    f.Pass(Milliseconds(1001));
    CHECK(f.Failed(or_unknown(absl::StatusCode::kDeadlineExceeded), "deadline"));
  }
  SECTION("a later refusal ends no doubt") {
    f.Reply(Kind::kUnknown);
    f.Reply(Kind::kInvalid, {.text = "never"});
    CHECK(f.Failed(or_unknown(absl::StatusCode::kInvalidArgument), "never"));
  }
  SECTION("the answer is too long") {
    f.Reply(Kind::kTooLong, {.text = "long"});
    CHECK(f.Failed(or_unknown(absl::StatusCode::kOutOfRange), "long"));
  }
  SECTION("the client is shut down") {
    f.Next();
    f.core->Shutdown(f.now);
    f.Poll();
    CHECK(f.Failed(or_unknown(absl::StatusCode::kCancelled), "shut down"));
    CHECK(absl::IsCancelled(f.Submit()));
  }
  CHECK(f.results.size() == 1);
}

TEST_CASE("A write takes the time that its shard names, unless an attempt is in doubt") {
  Fixture f;
  const absl::Time named = kNoon + absl::Hours(5);
  CHECK(f.Submit().ok());
  f.Reply(Kind::kUntimely, {.use_since = named});
  CHECK(f.Reply(Kind::kDone).request.since == named);
  f.Pass(Seconds(2));
  CHECK(f.Submit().ok());
  CHECK(f.Reply(Kind::kUnknown).request.since == named + Seconds(2));
  CHECK(f.Reply(Kind::kUntimely, {.use_since = kNoon}).request.since == named + Seconds(2));
  // A time that is too far ahead does not end the write at once, because the shard may catch up
  // with it.
  CHECK(f.results.size() == 1);
  const bool too_old = GENERATE(false, true);
  if (!too_old) f.Pass(Seconds(5));
  const absl::Time use_since = too_old ? named + Seconds(3) : kNoon;
  CHECK(f.Reply(Kind::kUntimely, {.use_since = use_since}).request.since == named + Seconds(2));
  CHECK(f.Failed(absl::StatusCode::kUnknown, "too old to tell"));
}

TEST_CASE("A redirection is followed at once, and refusals and failed dials ever more slowly") {
  Fixture f;
  CHECK(f.Submit(true, "x", absl::Minutes(1)).ok());
  f.Next();
  f.leader = 3;
  f.Tell(1, {.answers = {{1, Kind::kElsewhere, "", {"", 3}}}});
  const Instant began = f.now;
  CHECK(f.Reply(Kind::kRefused).port == 3);
  CHECK(f.now == began);
  int attempts = 0;
  for (; f.now < began + Seconds(10); ++attempts) f.Reply(Kind::kRefused);
  CHECK((attempts > 20 && attempts < 80));
  f.dials = 0;
  f.Kill(3);
  f.Pass(Seconds(10));
  CHECK((f.dials > 20 && f.dials < 80));
}

TEST_CASE("Calls past a limit are refused at once, by its name") {
  Fixture f({.max_calls = 2, .max_call_bytes = 1500});
  CHECK(absl::IsInvalidArgument(f.Submit(true, std::string(1501, 'x'))));
  CHECK(f.Submit(true, std::string(1001, 'x')).ok());
  f.Pass(absl::ZeroDuration());
  CHECK(f.Failed(absl::StatusCode::kInvalidArgument, "1000 (ServiceOptions::max_request_bytes)"));
  CHECK(f.Submit(true, std::string(1000, 'x')).ok());
  CHECK(absl::StrContains(f.Submit(true, std::string(501, 'x')).message(), "max_call_bytes"));
  CHECK(f.Submit(true, std::string(500, 'x')).ok());
  CHECK(absl::StrContains(f.Submit(true, "").message(), "max_calls"));
  f.Reply(Kind::kLimited, {.text = "slow down"});
  CHECK(f.Failed(absl::StatusCode::kResourceExhausted, "slow down"));
  CHECK(f.Submit().ok());
}

TEST_CASE("Reads that wait take no room from other calls, and keep no answer remembered") {
  Fixture f({.max_calls = 1, .max_waiters = 2});
  for (int i = 0; i < 2; ++i)
    CHECK(f.Submit({.slot = kSlot, .deadline = f.now + Seconds(90), .until_not = "a"}).ok());
  CHECK(absl::StrContains(f.Submit({.slot = kSlot, .until_not = "a"}).message(), "max_waiters"));
  CHECK(f.Next().request.wait == kLongestWait);
  f.Reply(Kind::kDone, {.text = "a"});  // The node's time is up.
  CHECK(f.Next().request.until_not == "a");
  f.Tell(1, {.waiting = {1, 2}});
  CHECK(f.Submit().ok());
  CHECK(f.Reply(Kind::kDone).answered_below == 3);
  f.frames = 0;
  f.Pass(Seconds(10));
  CHECK(f.frames <= 10 * 2 * 3);  // Two frames a second for each node.
  CHECK(f.arrivals.empty());
  f.Pass(Seconds(80));
  CHECK(f.results.size() == 3);
  CHECK(f.Failed(absl::StatusCode::kDeadlineExceeded, "no other answer"));
  CHECK(IsUnchanged(f.results.back().status()));
}

TEST_CASE("A call is refused in words if its options contradict, or the node is too old") {
  Fixture f({}, /*new_nodes=*/false);
  CHECK(absl::IsInvalidArgument(f.Submit({.slot = kSlot, .write = true, .until_not = ""})));
  CHECK(absl::IsInvalidArgument(f.Submit({.slot = kSlot, .fast = true, .max_age = Seconds(1)})));
  CHECK(absl::IsInvalidArgument(f.Submit({.slot = kSlot, .until_not = "", .page = true})));
  CHECK(absl::IsInvalidArgument(f.Submit({.slot = kSlot, .max_age = Seconds(-1)})));
  CHECK(f.Submit().ok());
  f.Pass(absl::Minutes(1));
  CHECK(f.arrivals.empty());
  REQUIRE(f.results.size() == 1);
  CHECK(f.results[0].status().ToString().contains("before 0.4.0"));
}

TEST_CASE("The new kinds of read survive their encoding, and a malformed page is refused") {
  const Requests requests{{{.number = 1, .slot = kSlot, .until_not = "", .wait = Seconds(2)},
                           {.number = 2, .slot = kSlot, .max_age = absl::ZeroDuration()},
                           {.number = 3, .slot = kSlot, .page = true}}};
  CHECK(DecodeRequests(Encode(requests)).value() == requests);
  Answers answers{.table = Table{{{"h", 1}, {"h", 2}}, {{{kSlot, kSlot}, 0, {1}}}, {"", "b"}}};
  CHECK(DecodeAnswers(Encode(answers)).value() == answers);
  const auto decodes = [](std::vector<uint32_t> replicas) {
    const Table table{{{"h", 1}}, {{{kSlot, kSlot}, 0, std::move(replicas)}}};
    return DecodeAnswers(Encode(Answers{.table = table})).ok();
  };
  CHECK(decodes(std::vector<uint32_t>(kMaxRunReplicas)));
  CHECK_FALSE(decodes(std::vector<uint32_t>(kMaxRunReplicas + 1)));
  CHECK_FALSE(decodes({1}));

  const Page page{{{kSlot, "a"}, {SlotId{300}, std::string(300, '\xff')}}, kSlotCount};
  const std::string text = FormatPage(page);
  CHECK(ParsePage(text, kSlot).value() == page);
  CHECK_FALSE(ParsePage(text, SlotId{8}).ok());
  CHECK_FALSE(ParsePage(text.substr(0, text.size() - 1), kSlot).ok());
  CHECK_FALSE(ParsePage(FormatPage({{}, kSlot.value}), kSlot).ok());
  CHECK_FALSE(ParsePage(FormatPage({{{kSlot, "a"}, {kSlot, "b"}}, 9}), kSlot).ok());
}

TEST_CASE("A node that is behind leads a client nowhere, for as long as a later one is connected") {
  Fixture f;
  f.versions = {{1, {7, 1, 10}}, {2, GENERATE(Version{7, 1, 9}, Version{8, 0, 20})}};
  REQUIRE(f.Submit().ok());
  f.Reply(Kind::kElsewhere, {.to = {"h", 2}});
  CHECK(f.Reply(Kind::kElsewhere, {.to = {"h", 3}}).port == 2);
  const uint16_t next = f.Reply(Kind::kDone).port;
  CHECK(next != 3);

  const Table to_third{{{"h", 3}}, {{{SlotId{0}, SlotId{99}}, 0}}};
  const auto leader_after_table = [&] {
    f.Tell(2, {.table = to_third});
    REQUIRE(f.Submit().ok());
    return f.Reply(Kind::kDone).port;
  };
  CHECK(leader_after_table() == next);
  f.Kill(1);
  f.leader = 3;
  f.silent = {2};
  CHECK(leader_after_table() == 3);
}

TEST_CASE("Attempts that nobody awaits are cancelled") {
  Fixture f;
  ClientCore::Call call{.slot = kSlot, .done = [&](const ClientCore::Result& result) {
                          f.results.push_back(result);
                        }};
  const ClientCore::CallId id = f.core->Begin(call).value();
  f.poll_at = f.now;
  const Request first = f.Next().request;
  CHECK(first.timeout == kLongestWait);
  f.leader = 2;
  CHECK(f.Next().port == 2);
  using Cancels = decltype(f.cancels);
  Cancels expected = {{1, first.number}};
  SECTION("by the caller") {
    f.core->Cancel(id);
    f.Poll();
    CHECK(f.Failed(absl::StatusCode::kCancelled, "cancelled"));
    expected.emplace_back(2, first.number);
  }
  SECTION("by the answer of another node") { f.Tell(2, {.answers = {{first.number}}}); }
  f.core->Cancel(id);
  f.Pass(Seconds(10));
  CHECK(f.results.size() == 1);
  CHECK(f.cancels == expected);
  CHECK(f.notices.empty());
}

TEST_CASE("A node that stays away is logged once") {
  Fixture f;
  REQUIRE(f.Submit().ok());
  f.Kill(f.Next().port);
  f.Pass(Seconds(10));
  CHECK(f.notices == std::vector{absl::UnavailableError("h:1: reset")});
}

TEST_CASE("A node of another cluster at a known address gets no request") {
  Fixture f;
  f.names[3] = "other";
  f.leader = 3;
  CHECK(f.Submit(true, "x", Seconds(1)).ok());
  f.Reply(Kind::kElsewhere, {.to = {"h", 3}});
  f.Pass(Seconds(1));
  CHECK(f.arrivals.empty());
  CHECK(f.Failed(absl::StatusCode::kDeadlineExceeded, "of the cluster \"other\""));
}

TEST_CASE("A client stays with the first cluster that has shown its id") {
  Fixture f;
  for (const uint16_t port : {1, 2, 3}) f.versions[port] = {.cluster = 5, .lasting_id = 5};
  CHECK(f.Submit().ok());
  f.Reply(Kind::kDone);
  f.results.clear();
  const bool recovered = GENERATE(false, true);
  for (const uint16_t port : {1, 2, 3}) {
    f.versions[port] = {.cluster = 7, .lasting_id = recovered ? 5U : 7U};
    if (f.links.contains(port)) f.Kill(port);
  }
  f.dead.clear();
  CHECK(f.Submit(true, "x", Seconds(1)).ok());
  f.Pass(Seconds(1));
  CHECK(f.arrivals.empty() == !recovered);
  if (!recovered) CHECK(f.Failed(absl::StatusCode::kFailedPrecondition, "make a new client"));
}

TEST_CASE("Messages of clients survive their encoding, and lists have limits") {
  Requests requests{{{9, kSlot, std::string("\0\xff", 2), true, true, kNoon}}, 5, 4, true, true};
  CHECK(DecodeRequests(Encode(requests)).value() == requests);
  CHECK(DecodeRequests(Encode(Requests())).value() == Requests());
  CHECK_FALSE(Encode(Requests()).empty());
  requests.requests[0].timeout = Seconds(3);
  requests.lasting_id = UINT64_MAX;
  requests.cancel.resize(kMaxBatch + 1, 8);
  CHECK(absl::IsResourceExhausted(DecodeRequests(Encode(requests)).status()));
  requests.cancel.pop_back();
  CHECK(DecodeRequests(Encode(requests)).value() == requests);
  requests.requests.resize(kMaxBatch);
  CHECK(DecodeRequests(Encode(requests)).ok());
  requests.requests.emplace_back();
  CHECK(absl::IsResourceExhausted(DecodeRequests(Encode(requests)).status()));
  CHECK_FALSE(DecodeRequests(Encode(Requests{{{1, SlotId{kSlotCount}}}})).ok());

  Answers answers{{{1, Kind::kElsewhere, "", {"h", 2}}, {2, Kind::kUntimely, "t", {}, kNoon}},
                  kNoon,
                  Hello{"c", 1, 2},
                  Table{{{"h", 1}}, {{{SlotId{1}, SlotId{2}}, 0}}},
                  "bye",
                  Version{1, 2, 3},
                  {4, 5}};
  answers.table->leaderless = {{{SlotId{3}, SlotId{4}}, 0}};
  const std::string frame = Encode(answers);
  CHECK(DecodeAnswers(frame).value() == answers);
  const auto with_table = [](Table table) {
    return DecodeAnswers(Encode(Answers{.table = std::move(table)})).status();
  };
  CHECK_FALSE(with_table({{{"h", 1}}, {{{SlotId{1}, SlotId{2}}, 1}}}).ok());
  CHECK_FALSE(with_table({{{"h", 1}}, {{{SlotId{1}, SlotId{kSlotCount}}, 0}}}).ok());
  CHECK(with_table({std::vector<Endpoint>(kMaxTableNodes + kSlotCount)}).ok());
  CHECK(absl::IsResourceExhausted(
      with_table({std::vector<Endpoint>(kMaxTableNodes + kSlotCount + 1)})));

  // Whatever a damaged frame decodes to, it encodes to the same again.
  Rng rng(1);
  for (int i = 0; i < 2000; ++i) {
    std::string damaged = frame.substr(0, frame.size() - rng.Below(3));
    damaged[rng.Below(damaged.size())] = static_cast<char>(rng.Next());
    const absl::StatusOr<Answers> decoded = DecodeAnswers(damaged);
    if (decoded.ok()) REQUIRE(DecodeAnswers(Encode(*decoded)).value() == *decoded);
  }
}

}  // namespace
}  // namespace clusterkit::client
