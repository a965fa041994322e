// A Group on sockets and threads, as a program uses it.

#include <atomic>
#include <chrono>
#include <csignal>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/pki.h"
#include "clusterkit/client/client.h"
#include "clusterkit/server/group.h"
#include "contract/raw_socket.h"
#include "contract/temp_dir.h"
#include "support/catch.h"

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

TEST_CASE("any thread sets the configuration and releases slots, and a slow handler is told") {
  std::atomic<Group*> self = nullptr;
  std::atomic<bool> refused = false;
  std::vector<std::jthread> releasers;
  Workers workers;
  Group::Options options;
  options.on_config = [&](uint64_t, std::string_view) {
    refused = absl::IsFailedPrecondition(self.load()->SetConfig("within").status());
    std::this_thread::sleep_for(std::chrono::milliseconds(150));
  };
  options.grants.release_timeout = absl::Hours(1);
  options.grants.revoked = [&](const Grant&, absl::AnyInvocable<void() &&> release) {
    releasers.emplace_back([release = std::move(release)]() mutable { std::move(release)(); });
  };
  Group& first = workers.Start(options);
  self = &first;
  CHECK(first.SetConfig("a", 0).value_or(0) == 1);
  CHECK(refused);
  CHECK(ComesTrue([&] { return workers.Said("the handler on_config has held"); }));
  CHECK(absl::IsAborted(first.SetConfig("b", 0).status()));
  CHECK(absl::IsInvalidArgument(first.ReportLoad(std::vector<SlotLoad>{{kFirstSlot, -1}})));
  Group& second = workers.Start();
  CHECK(ComesTrue([&] { return second.TokenFor(kLastSlot).has_value(); }));

  REQUIRE(std::raise(SIGTERM) == 0);
  CHECK(first.Wait() == 0);
  CHECK(second.Wait() == 0);
  CHECK_FALSE(first.TokenFor(kFirstSlot));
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

TEST_CASE("a group without seeds is refused") {
  CHECK(absl::StrContains(Group::Start({}).status().message(), "--seeds"));
}

}  // namespace

}  // namespace clusterkit
