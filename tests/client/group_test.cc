// A Group on sockets and threads, as a program uses it.

#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <variant>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/uv/raw_socket.h"
#include "client/pki.h"
#include "clusterkit/client/client.h"
#include "clusterkit/server/group.h"
#include "process/handler_thread.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

bool ComesTrue(const std::function<bool()>& done) {
  const auto late = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!done() && std::chrono::steady_clock::now() < late)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  return done();
}

struct Workers {
  // The first member founds the group alone.
  Group& Start(Group::Options options = {}) {
    options.server.directory = dir.path();
    options.server.expect = members.empty() ? 1 : 100;
    options.server.service.on_notice = [this](const absl::Status& notice) {
      const std::lock_guard lock(mutex);
      said += std::string(notice.message());
    };
    absl::StatusOr<std::unique_ptr<Group>> started = absl::UnavailableError("not tried");
    // Another test may be using one of the member's ports.
    for (int tries = 0; tries < 20 && absl::IsUnavailable(started.status()); ++tries) {
      RawSocket probe;
      options.server.port = static_cast<uint16_t>(10000 + probe.Listen(1) % 40000);
      if (members.empty()) seed = {options.server.host, options.server.port};
      options.server.seeds = {seed};
      options.server.node.details.metadata["rpc"] = absl::StrCat("member ", members.size());
      started = Group::Start(options);
    }
    REQUIRE(started.status() == absl::OkStatus());
    return *members.emplace_back(*std::move(started));
  }
  bool Said(const char* words) {
    const std::lock_guard lock(mutex);
    return absl::StrContains(said, words);
  }

  TempDir dir;
  Endpoint seed;
  std::mutex mutex;
  std::string said;
  std::vector<std::unique_ptr<Group>> members;
};

constexpr SlotId kFirstSlot{0}, kLastSlot{kSlotCount - 1};

TEST_CASE("a client finds the owner and its metadata, also after that member has stopped") {
  Workers workers;
  Group& first = workers.Start();
  REQUIRE(ComesTrue([&] { return first.TokenFor(kLastSlot).has_value(); }));
  Group& second = workers.Start();
  REQUIRE(ComesTrue([&] { return second.TokenFor(kLastSlot).has_value(); }));
  const auto client = Client::Connect({workers.seed});
  REQUIRE(client.ok());
  Client::Owner owner = (*client)->OwnerOf(kLastSlot).value_or(Client::Owner());
  CHECK(owner.metadata["rpc"] == "member 1");
  CHECK(owner.token == second.TokenFor(kLastSlot));
  CHECK(absl::StrContains((*client)->Read("key", "").status().message(), "a group holds no data"));

  second.Stop();
  CHECK(second.Wait() == 0);
  CHECK_FALSE(second.TokenFor(kLastSlot));
  CHECK(absl::IsFailedPrecondition(second.SetConfig("late").status()));
  const Client::Owner next = (*client)->OwnerOf(kLastSlot).value_or(Client::Owner());
  CHECK(next.address == workers.seed);
  CHECK(next.token > owner.token);
}

TEST_CASE("no slot moves under a guard while threads take guards and members yield in turn") {
  struct Counter final : GroupWorker {
    void OnLost(const Grant& grant) override {
      if (grant.slots.Contains(kLastSlot) && open > 0) ++early;
    }
    void OnMembers(const std::vector<MemberInfo>& members) override { heard = members.size(); }
    std::atomic<int> open = 0, early = 0, taken = 0;
    std::atomic<size_t> heard = 0;
  };
  std::array<Counter, 2> counters;
  Workers workers;
  std::vector<std::jthread> threads;
  for (Counter& counter : counters) {
    Group::Options options{.worker = &counter};
    options.server.node.quick_detection = false;  // A busy machine must end no lease.
    options.grants.release_timeout = absl::Hours(1);
    workers.Start(options);
    // The second member expects many others, and would keep the first from its bootstrap.
    REQUIRE(ComesTrue([&] { return counter.heard > 0; }));
    for (int i = 0; i < 3; ++i) {
      threads.emplace_back([&counter](const std::stop_token& stop) {
        for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::microseconds(50))) {
          const auto owner = counter.group().OwnerOf(kLastSlot);
          if (owner != nullptr && owner->address.port == 0) ++counter.early;
          const SlotGuard guard = counter.group().Hold(kLastSlot);
          if (!guard) continue;
          ++counter.open, ++counter.taken;
          std::this_thread::sleep_for(std::chrono::milliseconds(2));
          if (counter.group().TokenFor(kLastSlot) != guard.token()) ++counter.early;
          --counter.open;
        }
      });
    }
  }
  REQUIRE(ComesTrue([&] { return counters[0].heard == 2 && counters[1].heard == 2; }));
  for (size_t round = 0; round < 6; ++round) {
    Counter& next = counters[round % 2];
    const int before = next.taken;
    next.group().TakeSlots();
    counters[1 - round % 2].group().YieldSlots();
    REQUIRE(ComesTrue([&] { return next.taken > before + 10; }));
  }
  CHECK(counters[0].early + counters[1].early == 0);
  CHECK_FALSE(workers.Said("guard"));
}

TEST_CASE("any thread sets the configuration and releases slots") {
  std::atomic<Group*> self = nullptr;
  std::atomic<bool> refused = false;
  std::vector<std::jthread> releasers;
  Workers workers;
  Group::Options options;
  options.on_config = [&](uint64_t, std::string_view) {
    std::this_thread::sleep_for(std::chrono::milliseconds(150));
    refused = absl::IsFailedPrecondition(self.load()->SetConfig("within").status());
  };
  options.grants.release_timeout = absl::Hours(1);
  options.grants.revoked = [&](const Grant&, absl::AnyInvocable<void() &&> release) {
    releasers.emplace_back([release = std::move(release)]() mutable { std::move(release)(); });
  };
  Group& first = workers.Start(options);
  self = &first;
  CHECK(first.SetConfig("a", 0).value_or(0) == 1);
  CHECK(refused);
  CHECK(absl::IsAborted(first.SetConfig("b", 0).status()));
  CHECK(absl::IsInvalidArgument(first.ReportLoad(std::vector<SlotLoad>{{kFirstSlot, -1}})));
  Group& second = workers.Start();
  CHECK(ComesTrue([&] { return second.TokenFor(kLastSlot).has_value(); }));

  REQUIRE(std::raise(SIGTERM) == 0);
  CHECK(first.Wait() == 0);
  CHECK(second.Wait() == 0);
  CHECK_FALSE(first.TokenFor(kFirstSlot));
}

// Handlers that note their calls, and stay in `gained` until they are let go.
struct HeldHandlers {
  Group::Options Options() {
    Group::Options options;
    options.grants.gained = [this](const Grant& grant) {
      Note('G', grant.slots.Count());
      held.wait(true);
    };
    options.grants.lost = [this](const Grant& grant) { Note('L', -grant.slots.Count()); };
    return options;
  }
  void Note(char call, int slots) {
    const std::lock_guard lock(mutex);
    calls += call;
    owned += slots;
  }
  std::string Calls() {
    const std::lock_guard lock(mutex);
    return calls;
  }
  void LetGo() {
    held = false;
    held.notify_all();
  }
  // Declare the result after the members, so that a failed test does not hang.
  auto LetGoAtExit() {
    return absl::Cleanup([this] { LetGo(); });
  }

  std::atomic<bool> held = true;
  std::atomic<int> owned = 0;
  std::mutex mutex;
  std::string calls;
};

TEST_CASE("slots move while a handler runs, and all calls come before Wait returns") {
  HeldHandlers handlers;
  Group::Options options = handlers.Options();
  const bool revokes = GENERATE(false, true);
  options.grants.release_timeout = absl::Milliseconds(50);
  if (revokes) options.grants.revoked = [&](const Grant&, auto) { handlers.Note('R', 0); };
  Workers workers;
  const auto let_go = handlers.LetGoAtExit();
  Group& first = workers.Start(options);
  REQUIRE(ComesTrue([&] { return handlers.Calls() == "G"; }));
  Group& second = workers.Start();
  REQUIRE(ComesTrue([&] { return second.TokenFor(kLastSlot) && first.TokenFor(kFirstSlot); }));
  CHECK_FALSE(first.TokenFor(kLastSlot));
  first.Stop();
  REQUIRE(ComesTrue([&] { return absl::IsFailedPrecondition(first.ReportLoad({})); }));
  CHECK(handlers.Calls() == "G");

  const std::jthread later([&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    handlers.LetGo();
  });
  CHECK(first.Wait() == 0);
  CHECK(handlers.owned == 0);
  CHECK_FALSE(absl::StrContains(handlers.Calls(), 'R'));  // They have come too late, as `lost`.
}

TEST_CASE("without revoked, a planned move ends the token, and then waits for lost to return") {
  std::atomic<Group*> self = nullptr;
  std::atomic<bool> had_token = false, returned = false;
  Workers workers;
  Group::Options options;
  options.grants.release_timeout = absl::Hours(1);
  options.grants.lost = [&](const Grant&) {
    if (returned) return;
    had_token = self.load()->TokenFor(kLastSlot).has_value();
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
    returned = true;
  };
  self = &workers.Start(options);
  REQUIRE(ComesTrue([&] { return self.load()->TokenFor(kLastSlot).has_value(); }));
  Group& second = workers.Start();
  REQUIRE(ComesTrue([&] { return second.TokenFor(kLastSlot).has_value(); }));
  CHECK(returned);
  CHECK_FALSE(had_token);
}

TEST_CASE("neither SetConfig nor events wait for a handler that hangs") {
  HeldHandlers handlers;
  std::atomic<int> added = 0;
  Group::Options options = handlers.Options();
  options.on_config = [](uint64_t, std::string_view) {};
  options.server.on_event = [&](const Event& event) {
    added += std::holds_alternative<NodeAdded>(event) ? 1 : 0;
  };
  Workers workers;
  std::atomic<bool> done = false;
  std::jthread setter;
  const auto let_go = handlers.LetGoAtExit();
  Group& first = workers.Start(options);
  REQUIRE(ComesTrue([&] { return handlers.Calls() == "G"; }));
  setter = std::jthread([&] {
    done = first.SetConfig("a", 0).ok() && absl::IsAborted(first.SetConfig("b", 0).status());
  });
  CHECK(ComesTrue([&] { return done.load(); }));
  workers.Start();
  CHECK(ComesTrue([&] { return added > 0; }));
}

TEST_CASE("a member whose handler hangs gives up its slots and keeps its vote, until it returns") {
  HeldHandlers handlers;
  Group::Options options = handlers.Options();
  options.handler_timeout = absl::Milliseconds(200);
  Workers workers;
  const auto let_go = handlers.LetGoAtExit();
  Group& first = workers.Start(options);
  REQUIRE(ComesTrue([&] { return handlers.Calls() == "G"; }));
  Group& second = workers.Start();
  REQUIRE(ComesTrue([&] { return second.TokenFor(kFirstSlot) && second.TokenFor(kLastSlot); }));
  CHECK_FALSE(first.TokenFor(kFirstSlot));
  handlers.LetGo();
  CHECK(ComesTrue([&] { return workers.Said("the handler gained has run for more than 200ms"); }));
  CHECK(ComesTrue([&] { return handlers.owned == kSlotCount / 2 && first.TokenFor(kLastSlot); }));
}

TEST_CASE("a handler may throw, report load and stop its member") {
  std::atomic<Group*> self = nullptr;
  absl::Status reported = absl::UnknownError("not tried");
  int lost = 0;
  Workers workers;
  Group::Options options;
  options.grants.gained = [&](const Grant&) {
    self.wait(nullptr);
    reported = self.load()->ReportLoad(std::vector<SlotLoad>{{kFirstSlot, 1}});
    self.load()->Stop();
    throw std::runtime_error("out of luck");
  };
  options.grants.lost = [&](const Grant& grant) { lost += grant.slots.Count(); };
  self = &workers.Start(options);
  self.notify_all();
  CHECK(self.load()->Wait() == 0);
  CHECK(reported == absl::OkStatus());
  CHECK(lost == kSlotCount);
  CHECK(workers.Said("the handler gained has ended in an exception: out of luck"));
}

TEST_CASE("at their limit waiting handlers make the member pause, and notices are dropped") {
  using Kind = HandlerThread::Kind;
  std::atomic<bool> entered = false, held = true;
  size_t calls = 0, notices = 0;
  std::string said;
  HandlerThread thread({Group::kMaxWaitingCalls, absl::Hours(1)}, [&](const absl::Status& notice) {
    ++notices;
    said = std::string(notice.message());
  });
  REQUIRE(thread.Start().ok());
  thread.Post(Kind::kHandler, "first", [&] {
    entered = true;
    held.wait(true);
  });
  CHECK(ComesTrue([&] { return entered.load(); }));
  for (size_t n = 0; n <= Group::kMaxWaitingCalls; ++n) thread.Tell(absl::UnknownError("news"));
  for (size_t n = 1; n < Group::kMaxWaitingCalls; ++n)
    thread.Post(Kind::kHandler, "next", [&] { ++calls; });
  CHECK(thread.KeepsUp());
  thread.Post(Kind::kHandler, "last", [&] { ++calls; });
  CHECK_FALSE(thread.KeepsUp());
  thread.Post(Kind::kHandler, "beyond", [&] { ++calls; });
  held = false;
  held.notify_all();
  thread.Drain();
  CHECK(thread.KeepsUp());
  CHECK(calls == Group::kMaxWaitingCalls + 1);
  CHECK(notices == Group::kMaxWaitingCalls + 1);
  CHECK(absl::StartsWith(said, "2 notices were dropped"));
}

TEST_CASE("members with TLS share the slots, and a client needs their authority") {
  Pki pki;
  const auto bus = pki.End("node", "node", tls::Admission::kNodes), for_clients = pki.End("node");
  const auto known = pki.End("client", "node"), stranger = Pki().End("client");
  Workers workers;
  Group::Options options;
  options.server.security = bus.get();
  options.server.client_security = for_clients.get();
  Group& first = workers.Start(options);
  REQUIRE(ComesTrue([&] { return first.TokenFor(kLastSlot).has_value(); }));
  Group& second = workers.Start(options);
  REQUIRE(ComesTrue([&] { return second.TokenFor(kLastSlot).has_value(); }));
  const auto client = Client::Connect({workers.seed}, {.security = known.get()});
  REQUIRE(client.status() == absl::OkStatus());
  CHECK((*client)->OwnerOf(kLastSlot).value_or(Client::Owner()).token ==
        second.TokenFor(kLastSlot));
  CHECK(absl::IsPermissionDenied(
      Client::Connect({workers.seed}, {.security = stranger.get()}).status()));
}

TEST_CASE("an arbiter that hangs is told, and does not keep its member from ending") {
  struct Hanging final : Arbiter {
    absl::StatusOr<std::string> Read() override {
      ComesTrue([this] { return freed.load(); });
      returned = true;
      return absl::CancelledError("freed");
    }
    absl::StatusOr<bool> CompareAndSet(std::string_view /*expected*/,
                                       std::string_view /*desired*/) override {
      return false;
    }
    std::atomic<bool> freed = false, returned = false;
  };
  const auto arbiter = std::make_shared<Hanging>();
  Workers workers;
  Group::Options options{.arbiter = arbiter};
  options.server.node.node_timeout = absl::Seconds(1);
  const Group& group = workers.Start(std::move(options));
  CHECK(ComesTrue([&] { return workers.Said("a call to the arbiter hangs"); }));
  CHECK_FALSE(group.TokenFor(kFirstSlot));
  workers.members.clear();
  CHECK_FALSE(arbiter->returned);
  arbiter->freed = true;
  CHECK(ComesTrue([&] { return arbiter.use_count() == 1; }));
}

// A program's event loop, which can hang.
struct HostLoop {
  void Post(absl::AnyInvocable<void()> task) {
    const std::lock_guard lock(mutex);
    tasks.push_back(std::move(task));
  }
  void Run(const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::microseconds(200))) {
      std::unique_lock lock(mutex);
      if (hangs) continue;
      auto due = std::exchange(tasks, {});
      lock.unlock();
      for (auto& task : due) task();
    }
  }

  std::mutex mutex;
  std::vector<absl::AnyInvocable<void()>> tasks;
  std::atomic<bool> hangs = false;
  std::jthread thread{[this](const std::stop_token& stop) { Run(stop); }};
};

// Counts the messages for each slot, and says whether it runs on its loop.
struct Tally final : StatefulWorker {
  void OnMessage(GroupMessage message) override {
    if (std::this_thread::get_id() != loop.thread.get_id()) return;
    message.Reply(counts[message.guard().slot()] += "|");
  }
  std::optional<std::string> Export(SlotId slot) override {
    const auto count = counts.extract(slot);
    return count ? std::optional(count.mapped()) : std::nullopt;
  }
  absl::Status Import(SlotId slot, std::string_view piece) override {
    counts[slot] = piece;
    return absl::OkStatus();
  }
  void Drop(const SlotSet& slots) override {
    std::erase_if(counts, [&](const auto& count) { return slots.Contains(count.first); });
  }
  Group::Options OnLoop() {
    Group::Options options{.worker = this};
    options.server.node.quick_detection = false;  // A busy machine must end no lease.
    options.executor = [this](absl::AnyInvocable<void()> task) { loop.Post(std::move(task)); };
    options.on_stopped = [this](int status) { exit_status = status; };
    return options;
  }

  std::map<SlotId, std::string> counts;
  std::atomic<int> exit_status = -1;
  HostLoop loop;
};

TEST_CASE("a client's messages follow the state from one program's loop to the next") {
  std::array<Tally, 2> tallies;
  Workers workers;
  Group& first = workers.Start(tallies[0].OnLoop());
  REQUIRE(ComesTrue([&] { return first.TokenFor(kLastSlot).has_value(); }));
  const auto client = Client::Connect({workers.seed});
  REQUIRE(client.ok());
  CHECK((*client)->Send(kLastSlot, "") == Client::Result("|"));
  Group& second = workers.Start(tallies[1].OnLoop());
  REQUIRE(ComesTrue([&] { return second.TokenFor(kLastSlot).has_value(); }));
  CHECK((*client)->Send(kLastSlot, "") == Client::Result("||"));
  CHECK(absl::IsInvalidArgument((*client)->Write(kLastSlot, "").status()));
  const auto stopped_at = std::chrono::steady_clock::now();
  second.Stop();
  REQUIRE(ComesTrue([&] { return tallies[1].exit_status == 0; }));
  // The member has redirected its clients for longer than they pause between two attempts.
  CHECK(std::chrono::steady_clock::now() - stopped_at > std::chrono::milliseconds(500));
  CHECK(absl::IsFailedPrecondition(second.Send(kLastSlot, "", nullptr)));
  CHECK((*client)->Send(kLastSlot, "") == Client::Result("|||"));

  std::atomic<uint64_t> version = 0;
  const auto note = [&](const absl::StatusOr<uint64_t>& result) { version = result.value_or(0); };
  REQUIRE(first.SetConfigAsync("value", 0, note).ok());
  CHECK(ComesTrue([&] { return version == 1; }));
}

TEST_CASE("a member whose loop hangs gives up its slots, and does not wait for that loop to end") {
  Tally tally;
  Workers workers;
  Group::Options options = tally.OnLoop();
  options.handler_timeout = absl::Seconds(1);
  Group& member = workers.Start(options);
  const auto owns = [&] { return member.TokenFor(kLastSlot).has_value(); };
  REQUIRE(ComesTrue(owns));
  const auto client = Client::Connect({workers.seed});
  REQUIRE(client.ok());
  CHECK((*client)->Send(kLastSlot, "") == Client::Result("|"));
  const SlotGuard guard = member.Hold(kFirstSlot);
  tally.loop.hangs = true;
  REQUIRE(ComesTrue(std::not_fn(owns)));
  CHECK_FALSE(guard);
  CHECK(ComesTrue([&] { return workers.Said("until its executor runs again"); }));

  // Nobody else has served the slot.
  tally.loop.hangs = false;
  CHECK((*client)->Send(kLastSlot, "") == Client::Result("||"));
  tally.loop.hangs = true;
  workers.members.clear();
  tally.loop.hangs = false;
  std::this_thread::sleep_for(std::chrono::milliseconds(20));
  CHECK(tally.exit_status == -1);
}

TEST_CASE("the HTTP port shows the program's metrics, its readiness, and a loop that hangs") {
  Tally tally;
  Workers workers;
  Group::Options options = tally.OnLoop();
  options.handler_timeout = absl::Seconds(1);
  options.server.http_port = ReservePort();
  options.server.metrics = [] { return "rooms_open 7\n"; };
  const auto shows = [&](const char* path, const char* text) {
    return ComesTrue([&] {
      RawSocket socket;
      socket.Connect(options.server.http_port);
      socket.Send(
          absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"));
      return absl::StrContains(socket.Receive(1 << 20), text);
    });
  };
  Group& member = workers.Start(options);
  REQUIRE(shows("/readyz", "HTTP/1.1 200"));
  CHECK(shows("/metrics", "\nrooms_open 7\n"));
  member.SetReady(false);
  CHECK(shows("/readyz", "HTTP/1.1 503"));
  member.SetReady(true);
  CHECK(shows("/readyz", "HTTP/1.1 200"));
  CHECK(shows("/healthz", "HTTP/1.1 200"));
  tally.loop.hangs = true;
  CHECK(shows("/healthz", "HTTP/1.1 503"));
  tally.loop.hangs = false;
  CHECK(shows("/healthz", "HTTP/1.1 200"));
}

TEST_CASE("a group without seeds is refused") {
  CHECK(absl::StrContains(Group::Start({}).status().message(), "--seeds"));
}

TEST_CASE("a handler_timeout of zero is refused") {
  const absl::Status refusal = Group::Start({.handler_timeout = absl::ZeroDuration()}).status();
  CHECK(absl::StrContains(refusal.message(), "handler_timeout"));
}

}  // namespace

}  // namespace clusterkit
