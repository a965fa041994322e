// Messages, state that moves with its slots, and named values, in the simulator for a user's
// worker.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/sim/group.h"
#include "support/catch.h"

namespace clusterkit::state_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using Catch::Contains;
using Result = absl::StatusOr<std::string>;

// Appends each message to a text of its slot, and replies with that text.
struct Notes final : StatefulWorker {
  void OnMessage(GroupMessage message) override {
    if (on_message) return on_message(std::move(message));
    message.Reply(texts[message.guard().slot()] += message.data());
  }
  std::optional<std::string> Export(SlotId slot) override {
    if (on_export && texts.contains(slot)) return on_export();
    const auto text = texts.extract(slot);
    return text ? std::optional(text.mapped()) : std::nullopt;
  }
  absl::Status Import(SlotId slot, std::string_view piece) override {
    texts[slot] += piece;
    return piece == "bad" ? absl::InvalidArgumentError("unreadable") : absl::OkStatus();
  }
  void Drop(const SlotSet& slots) override {
    std::erase_if(texts, [&](const auto& text) { return slots.Contains(text.first); });
  }
  void OnGained(const Grant& grant) override { gains.push_back(grant); }

  Grant GainOf(std::string_view key) const {
    for (auto gain = gains.rbegin(); gain != gains.rend(); ++gain) {
      if (gain->slots.Contains(SlotForKey(key))) return *gain;
    }
    return {};
  }

  std::map<SlotId, std::string> texts;
  std::vector<Grant> gains;
  std::function<void(GroupMessage)> on_message;
  std::function<std::string()> on_export;
};

struct Notebook {
  explicit Notebook(const sim::GroupOptions& options = {}) { REQUIRE(group.Start(options).ok()); }

  Notes& Other(std::string_view key) {
    for (Notes* worker : group.workers()) {
      if (worker != group.OwnerOf(key)) return *worker;
    }
    throw std::logic_error("there is no other member");
  }
  template <typename Value>
  Value Await(const std::optional<Value>& result) {
    for (int left = 10000; !result && left > 0; --left)
      REQUIRE(group.Advance(Milliseconds(5)).ok());
    REQUIRE(result.has_value());
    return *result;
  }
  Result Ask(Notes& from, std::string_view key, std::string message) {
    std::optional<Result> result;
    const absl::Status sent =
        from.group().Send(key, std::move(message), [&](const Result& reply) { result = reply; });
    REQUIRE(sent.ok());
    return Await(result);
  }
  Result Ask(std::string_view key, std::string message = "") {
    return Ask(Other(key), key, std::move(message));
  }
  std::string Text(std::string_view key, std::string message = "") {
    const Result result = Ask(key, std::move(message));
    return result.value_or(result.status().ToString());
  }
  absl::Status Swap(Notes& at, std::string name, std::string expected, std::string desired) {
    std::optional<absl::Status> result;
    absl::Status taken =
        at.group().CompareAndSet(std::move(name), std::move(expected), std::move(desired),
                                 [&](const absl::Status& status) { result = status; });
    return taken.ok() ? Await(result) : taken;
  }
  void Replace(const Notes* worker) {
    REQUIRE(group.Stop(worker).ok());
    REQUIRE(group.Settle().ok());
  }

  sim::SimulatedGroup<Notes> group{[] { return std::make_unique<Notes>(); }};
};

TEST_CASE("a message reaches its key's owner from each member, and the state survives a rollout") {
  Notebook f({.members = 3, .partitions = GENERATE(0, 6)});
  for (Notes* worker : f.group.workers()) REQUIRE(f.Ask(*worker, "key", "a").ok());
  for (int i = 0; i < 50; ++i) REQUIRE(f.Text(absl::StrCat(i), absl::StrCat(i)) == absl::StrCat(i));
  const Notes* first = f.group.OwnerOf("key");
  REQUIRE(f.group.RollOut().ok());
  REQUIRE(f.group.Settle().ok());
  CHECK(first->texts.empty());
  CHECK(f.Text("key") == "aaa");
  for (int i = 0; i < 50; ++i) CHECK(f.Text(absl::StrCat(i)) == absl::StrCat(i));
}

TEST_CASE("a grant names the former owner, and its token unless that owner has failed") {
  Notebook f;
  Notes* const first = f.group.OwnerOf("key");
  REQUIRE(f.Text("key", "a") == "a");
  const NodeId id = first->group().OwnerOf("key")->id;
  const uint64_t token = first->group().TokenFor("key").value_or(0);
  first->group().YieldSlots();
  REQUIRE(f.group.Advance(Seconds(1)).ok());
  Notes* const second = f.group.OwnerOf("key");
  CHECK(second->GainOf("key").from == id);
  CHECK(second->GainOf("key").previous_token == token);

  const NodeId second_id = second->group().OwnerOf("key")->id;
  REQUIRE(f.group.Freeze(second).ok());
  REQUIRE(f.group.Advance(Seconds(5)).ok());
  CHECK(f.group.OwnerOf("key")->GainOf("key").from == second_id);
  CHECK(f.group.OwnerOf("key")->GainOf("key").previous_token == 0);
  CHECK(f.Ask(*first, "key", "b") == Result("b"));

  // The member that wakes has older state, and must not use it.
  REQUIRE(f.group.Resume(second).ok());
  for (Notes* worker : f.group.workers()) {
    if (worker != second) worker->group().YieldSlots();
  }
  REQUIRE(f.group.Settle().ok());
  CHECK(f.Ask(*second, "key", "") == Result("b"));
}

TEST_CASE("a member keeps its state through a stall of the others") {
  Notebook f;
  Notes* const owner = f.group.OwnerOf("key");
  REQUIRE(f.Text("key", "a") == "a");
  const uint64_t token = owner->group().TokenFor("key").value_or(0);
  for (Notes* worker : f.group.workers()) {
    if (worker != owner) REQUIRE(f.group.Freeze(worker).ok());
  }
  REQUIRE(f.group.Advance(Milliseconds(2500)).ok());
  REQUIRE_FALSE(owner->group().TokenFor("key"));
  for (Notes* worker : f.group.workers()) {
    if (worker != owner) REQUIRE(f.group.Resume(worker).ok());
  }
  REQUIRE(f.group.Settle().ok());
  CHECK(f.Text("key") == "a");
  CHECK(owner->GainOf("key").previous_token == token);
}

TEST_CASE("a worker that hangs loses its slots, and never serves its old state again") {
  Notebook f;
  Notes* const owner = f.group.OwnerOf("key");
  REQUIRE(f.Text("key", "a") == "a");
  REQUIRE(f.group.Hang(owner).ok());
  REQUIRE(f.group.Advance(Seconds(1)).ok());
  CHECK(f.group.OwnerOf("key") == owner);
  CHECK_THAT(f.Text("key", "b"), Contains("UNKNOWN"));
  REQUIRE(f.group.Settle() == absl::OkStatus());
  REQUIRE(f.group.OwnerOf("key") != owner);
  CHECK(owner->texts[SlotForKey("key")] == "a");
  CHECK(f.Text("key", "c") == "c");

  REQUIRE(f.group.Resume(owner).ok());
  for (Notes* worker : f.group.workers()) {
    if (worker != owner) worker->group().YieldSlots();
  }
  REQUIRE(f.group.Advance(Seconds(30)).ok());
  REQUIRE(f.group.OwnerOf("key") == owner);
  CHECK(f.Text("key") == "c");
}

TEST_CASE("a handler may send to another slot of the same move") {
  Notebook f;
  Notes* const owner = f.group.OwnerOf("key");
  std::string second = "0";
  while (f.group.OwnerOf(second) != owner) second += "0";
  std::optional<GroupMessage> open;
  std::optional<Result> outer;
  owner->on_message = [&](GroupMessage message) { open = std::move(message); };
  REQUIRE(f.Other("key").group().Send("key", "", [&](const Result& reply) { outer = reply; }).ok());
  REQUIRE(f.group.Advance(Milliseconds(50)).ok());
  owner->on_message = nullptr;
  REQUIRE(f.group.Stop(owner).ok());
  REQUIRE(f.group.Advance(Milliseconds(300)).ok());
  REQUIRE_FALSE(owner->group().Hold(second));
  open.value().Reply(f.Ask(*owner, second, "inner"));
  CHECK(f.Await(outer) == Result("inner"));
  REQUIRE(f.group.Settle().ok());
  CHECK(f.Text(second) == "inner");
}

TEST_CASE("a message past a limit, or without a reply, ends in a clear error") {
  Notebook f;
  Notes* const owner = f.group.OwnerOf("key");
  const GroupHandle& sender = f.Other("key").group();
  const std::string longest(GroupMessage::kMaxBytes, 'x');
  CHECK(f.Text("key", longest).size() == longest.size());
  CHECK_THAT(f.Text("key", "x"), Contains("UNKNOWN") && Contains("its reply has 1048577 bytes"));
  CHECK(absl::IsInvalidArgument(sender.Send("key", longest + "x", nullptr)));
  CHECK(absl::IsInvalidArgument(sender.Send("key", "", nullptr, absl::Minutes(2))));
  CHECK(absl::IsInvalidArgument(sender.Send(SlotId{kSlotCount}, "", nullptr)));
  CHECK(absl::IsFailedPrecondition(GroupHandle().Send("key", "", nullptr)));

  owner->on_message = [](GroupMessage message) { message.Reply(absl::NotFoundError("no")); };
  CHECK(f.Text("key") == "NOT_FOUND: no");
  owner->on_message = [](GroupMessage /*dropped*/) { throw std::runtime_error("oops"); };
  CHECK_THAT(f.Text("key"), Contains("UNKNOWN") && Contains("call Reply"));

  std::vector<GroupMessage> kept;
  owner->on_message = [&](GroupMessage message) { kept.push_back(std::move(message)); };
  CHECK_THAT(f.Text("key"), Contains("UNKNOWN") && Contains("the handler has not replied"));
  for (size_t i = 0; i < GroupHandle::kMaxOpenMessages; ++i)
    REQUIRE(sender.Send("key", "", nullptr, Seconds(1)).ok());
  CHECK(absl::IsResourceExhausted(sender.Send("key", "", nullptr)));
  REQUIRE(f.group.Advance(Seconds(2)).ok());
  CHECK(kept.size() == GroupHandle::kMaxOpenMessages);
  CHECK_THAT(std::string(f.Ask(*owner, "key", "").status().message()),
             Contains("no handler has got the message") && Contains("too many messages"));
}

TEST_CASE("a slot whose state cannot move begins empty, and the other slots keep theirs") {
  Notebook f({.release_timeout = Seconds(2)});
  Notes* const owner = f.group.OwnerOf("key");
  std::string second = "0";
  while (f.group.OwnerOf(second) != owner) second += "0";
  REQUIRE(f.Text(second, "kept") == "kept");
  REQUIRE(f.Text("key", "a") == "a");
  std::string reason;
  SlotGuard guard;
  const auto export_only = [&](const std::function<std::string()>& piece) {
    owner->texts.erase(SlotForKey(second));
    owner->on_export = piece;
    second = "";
  };
  SECTION("a piece is too long") {
    export_only([] { return std::string(StatefulWorker::kMaxPieceBytes + 1, 'x'); });
    reason = "cut the state into smaller pieces";
  }
  SECTION("the export never ends") {
    export_only([] { return ""; });
    reason = "remove each piece that you return";
  }
  SECTION("the import fails") {
    owner->texts[SlotForKey("key")] = "bad";
    reason = "unreadable";
  }
  SECTION("a guard is overruled") {
    guard = owner->group().Hold("key");
    reason = "has not handed over";
  }
  f.Replace(owner);
  CHECK_THAT(f.group.trace(), Contains(reason));
  CHECK(f.Text("key").empty());
  if (!second.empty()) CHECK(f.Text(second) == "kept");
}

TEST_CASE("only a member that ends with state says that the state is lost") {
  Notebook f;
  REQUIRE(f.Text("key", "a") == "a");
  f.Replace(f.group.OwnerOf("key"));
  CHECK_THAT(f.group.trace(), !Contains("ends with the state"));
  REQUIRE(f.group.Scale(0).ok());
  REQUIRE(f.group.Advance(Seconds(60)).ok());
  CHECK_THAT(f.group.trace(), Contains("ends with the state"));
}

TEST_CASE("of the members that claim a run, one gets it, and the configuration stays") {
  Notebook f({.arbiter = GENERATE(false, true)});
  const uint64_t version = f.group.SetConfig("config").value_or(0);
  int won = 0, lost = 0;
  for (Notes* worker : f.group.workers()) {
    const auto count = [&](const absl::Status& status) { ++(status.ok() ? won : lost); };
    REQUIRE(worker->group().CompareAndSet("billing", "", "monday", count).ok());
  }
  REQUIRE(f.group.Advance(Seconds(8)).ok());
  CHECK(std::pair(won, lost) == std::pair(1, 2));
  REQUIRE(f.group.RollOut().ok());
  REQUIRE(f.group.Settle().ok());
  Notes& worker = *f.group.workers().back();
  CHECK(worker.group().Value("billing") == "monday");
  CHECK(worker.group().Config()->version == version);
  CHECK(absl::IsAborted(f.Swap(worker, "billing", "", "tuesday")));
  CHECK(f.Swap(worker, "large", "", std::string(10000, 'x')).ok());
  CHECK(absl::IsResourceExhausted(f.Swap(worker, "larger", "", std::string(10000, 'x'))));
  CHECK(absl::IsInvalidArgument(f.Swap(worker, "", "", "x")));
  CHECK(f.Swap(worker, "billing", "monday", "").ok());
  CHECK(worker.group().Value("billing").empty());
}

TEST_CASE("an arbiter keeps the named values when all members are lost") {
  Notebook f({.arbiter = true});
  for (int i = 0; i < 256; ++i)
    REQUIRE(f.Swap(*f.group.workers()[0], absl::StrCat(1000 + i), "", std::string(60, 'x')).ok());
  CHECK(absl::IsResourceExhausted(f.Swap(*f.group.workers()[0], "one more", "", "x")));
  REQUIRE(f.group.Scale(0).ok());
  REQUIRE(f.group.Settle().ok());
  REQUIRE(f.group.Scale(2).ok());
  REQUIRE(f.group.Settle().ok());
  CHECK(f.group.workers()[0]->group().Value("1255") == std::string(60, 'x'));
  CHECK(f.group.workers()[0]->group().Config()->version == 0);
}

TEST_CASE("a member changes its weight and its metadata while it runs") {
  Notebook f;
  GroupHandle& member = f.group.workers()[0]->group();
  CHECK(absl::IsInvalidArgument(member.SetWeight(0)));
  CHECK(absl::IsInvalidArgument(member.SetMetadata("no spaces", "x")));
  REQUIRE(member.SetWeight(200).ok());
  REQUIRE(member.SetMetadata("release", "2").ok());
  REQUIRE(f.group.Advance(Seconds(5)).ok());
  int owned = 0;
  SlotId own;
  for (SlotId slot; slot.value < kSlotCount; ++slot.value) {
    if (!member.TokenFor(slot)) continue;
    ++owned;
    own = slot;
  }
  CHECK(owned == kSlotCount / 2);
  const auto seen = f.group.workers()[1]->group().OwnerOf(own);
  CHECK(seen->weight == 200);
  CHECK(seen->metadata == std::map<std::string, std::string>{{"release", "2"}});
}

}  // namespace
}  // namespace clusterkit::state_test
