// Dials to host names, with a name server of the test's own that may keep silent.

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "adapters/uv/dialer.h"
#include "adapters/uv/raw_socket.h"
#include "adapters/uv/resolver.h"
#include "adapters/uv/uv_runner.h"
#include "clusterkit/uv/uv.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

// Names that begin with "slow" get their answer only after Speak().
class NameServer {
 public:
  explicit NameServer(const std::vector<std::string>& hosts) {
    uv::Resolver::Instance().SetFunctionForTest([state = state_, hosts](const std::string& name) {
      std::unique_lock lock(state->mutex);
      ++state->asked[name];
      state->changed.wait(lock, [&] { return state->speaks || !name.starts_with("slow"); });
      std::vector<uv::Address> addresses;
      addresses.reserve(hosts.size());
      for (const std::string& host : hosts) addresses.push_back(*uv::Address::FromLiteral(host, 0));
      return addresses;
    });
  }
  ~NameServer() {
    Speak();
    uv::Resolver::Instance().SetFunctionForTest(nullptr);
  }

  void Speak() {
    const std::lock_guard lock(state_->mutex);
    state_->speaks = true;
    state_->changed.notify_all();
  }
  std::map<std::string, int> asked() const {
    const std::lock_guard lock(state_->mutex);
    return state_->asked;
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable changed;
    std::map<std::string, int> asked;
    bool speaks = false;
  };
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

struct Fixture {
  // The error, or "connected".
  std::string Dial(const std::string& host, absl::Duration timeout = absl::Minutes(1)) {
    std::string result;
    uv::Dialer::Start(runner.loop(), {host, port}, timeout, [&](const uv::Dialer::Outcome& ended) {
      cause = ended.cause;
      result = ended.socket == nullptr ? std::string(ended.error.message()) : "connected";
      if (ended.socket != nullptr) uv::CloseAndDelete(ended.socket);
    });
    REQUIRE(runner.RunUntil([&] { return !result.empty(); }, 120'000));
    return result;
  }
  // For what happens on other threads, which does not wake the loop.
  bool Eventually(const std::function<bool()>& done) {
    for (int i = 0; i < 6000; ++i) {
      if (runner.RunUntil(done, 10)) return true;
    }
    return false;
  }

  UvRunner runner;
  RawSocket listener;
  uint16_t port = listener.Listen(16);
  LinkDownCause cause = LinkDownCause::kLocal;
};

TEST_CASE("names without an answer hold up no other name, no file and no end of the loop") {
  const NameServer server({"127.0.0.1"});
  Fixture f;  // Its loop must end while the server is still silent.
  for (int i = 0; i < 8; ++i) {
    const std::string refusal = f.Dial("slow-" + std::to_string(i), absl::Milliseconds(1));
    CHECK(refusal.find("no answer from the name server") != std::string::npos);
    CHECK(f.cause == LinkDownCause::kTimeout);
  }
  CHECK(f.Dial("quick") == "connected");
  uv::Loop loop(f.runner.loop());
  bool synced = false;
  loop.RunBlocking([] {}, [&] { synced = true; });
  CHECK(f.runner.RunUntil([&] { return synced; }, 60'000));
}

TEST_CASE("a name is asked for once, and an answer that comes late serves the next dial") {
  NameServer server({"127.0.0.1"});
  Fixture f;
  {
    const uv::Lookup first(f.runner.loop(), "slow", 1, [](const auto&) { FAIL("cancelled"); });
    REQUIRE(f.Eventually([&] { return server.asked().contains("slow"); }));
  }
  for (int i = 0; i < 5; ++i) CHECK(f.Dial("slow", absl::Milliseconds(1)) != "connected");
  server.Speak();
  f.runner.RunUntil([] { return false; }, 50);  // Whether the answer is in by then or not.
  CHECK(f.Dial("slow") == "connected");
  CHECK(server.asked().at("slow") == 1);
}

TEST_CASE("one name more than the limit waits for its turn") {
  NameServer server({"127.0.0.1"});
  Fixture f;
  size_t answered = 0;
  std::vector<std::unique_ptr<uv::Lookup>> lookups;
  for (size_t i = 0; i <= uv::Lookup::kMaxNames; ++i) {
    lookups.push_back(std::make_unique<uv::Lookup>(
        f.runner.loop(), "slow-of-many-" + std::to_string(i), 7,
        [&](const uv::Lookup::Answer& answer) { answered += answer.ok() ? 1 : 0; }));
  }
  REQUIRE(f.Eventually([&] { return server.asked().size() >= uv::Lookup::kMaxNames; }));
  f.runner.RunUntil([] { return false; }, 20);
  CHECK(server.asked().size() == uv::Lookup::kMaxNames);
  server.Speak();
  CHECK(f.runner.RunUntil([&] { return answered == lookups.size(); }, 60'000));
}

TEST_CASE("addresses that drop packets do not hide one that answers") {
  // More of them than a dial keeps under way.
  std::vector<std::string> hosts(GENERATE(1, 9), "127.0.0.2");
  hosts.emplace_back("127.0.0.1");
  const NameServer server(hosts);
  Fixture f;
  // A listener whose queue is full drops what comes, as a firewall does.
  const RawSocket deaf, filler;
  const uv::Address address = *uv::Address::FromLiteral("127.0.0.2", f.port);
  REQUIRE(bind(deaf.fd(), address.get(), sizeof(sockaddr_in)) == 0);
  REQUIRE(listen(deaf.fd(), 0) == 0);
  REQUIRE(connect(filler.fd(), address.get(), sizeof(sockaddr_in)) == 0);
  CHECK(f.Dial("several") == "connected");

  // A refusal at one address is no evidence of a crash while another is silent.
  f.listener.Close();
  CHECK(f.Dial("several", absl::Milliseconds(100)) != "connected");
  CHECK(f.cause == LinkDownCause::kTimeout);
}

TEST_CASE("a name whose addresses all refuse is refused") {
  const NameServer server({"127.0.0.2", "127.0.0.1"});
  Fixture f;
  f.listener.Close();
  CHECK(f.Dial("gone") != "connected");
  CHECK(f.cause == LinkDownCause::kRefused);
}

}  // namespace
}  // namespace clusterkit
