// Starts in a process that lacks something: each gives a status or works, and leaves nothing
// behind.

#include <uv.h>

#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "client/connection.h"
#include "server/failing_calls.h"
#include "server/hosts.h"
#include "support/certificates.h"

namespace clusterkit::hosts {
namespace {

// RocksDB keeps the threads of its pools for the whole process.
std::string Holdings() {
  namespace fs = std::filesystem;
  int threads = 0;
  for (const fs::directory_entry& task : fs::directory_iterator("/proc/self/task")) {
    std::string name;
    std::ifstream(task.path() / "comm") >> name;
    threads += !absl::StartsWith(name, "rocksdb:");
  }
  return absl::StrCat(threads, " threads and ", EntriesOf("/proc/self/fd"), " descriptors");
}

// Starts something, tells `started` the result, tries what it has got, and destroys it.
using Started = std::function<bool(const absl::Status&)>;  // Returns whether that is OK.
using Attempt = std::function<void(const Started& started)>;

void CheckWords(const absl::Status& status, const failing::Call& call) {
  const std::string text = absl::AsciiStrToLower(status.message());
  const auto has = [&](const char* words) { return absl::StrContains(text, words); };
  bool clear = !text.empty();
  if (call.error == EMFILE) clear = has("too many open files") && has("ulimit -n");
  if (call.error == EAGAIN) clear = has("cannot start a thread") && has("ulimit -u");
  Need(clear, "no cause or way out in: " + status.ToString());
}

// Fails each call of `attempt` in turn. The same process must then be able to start after all.
// Only one call in `stride` fails, unless CLUSTERKIT_FAIL_EACH_CALL is set, as it is at night.
void FailEachCall(
    const char* name, const Attempt& attempt, const std::function<void()>& reset = [] {},
    int stride = 1) {
  if (std::getenv("CLUSTERKIT_FAIL_EACH_CALL") != nullptr) stride = 1;
  int calls = 0, refusals = 0, aborts = 0;
  for (const bool lasting : {false, true}) {
    for (int number = lasting ? stride / 2 : 0;; number += stride) {
      reset();
      const std::string end = RunHost([&] {
        uv_default_loop();  // libuv aborts if its one pipe fails. The test with limits covers that.
        const std::string before = Holdings();
        failing::Call call;
        bool refused = false;
        failing::Begin(number, lasting);
        attempt([&](const absl::Status& status) {
          call = failing::End();
          Say(call.function != nullptr ? call.function : "none");
          refused = !status.ok();
          if (refused) CheckWords(status, call);
          return status.ok();
        });
        Need(Soon([&] { return Holdings() == before; }, 10), before + " have become " + Holdings());
        if (!refused) return;
        Say("refused");
        attempt([](const absl::Status& status) {
          Need(status.ok(), "the next start: " + status.ToString());
          return true;
        });
      });
      if (end == "none; exit 0") break;
      ++calls;
      refusals += absl::StrContains(end, "refused; ");
      aborts += absl::StrContains(end, "signal ");
      INFO(name << ": call " << number << (lasting ? " and later ones" : ""));
      CHECK_THAT(end, Catch::Matchers::EndsWith("exit 0"));
      REQUIRE_THAT(end, !Catch::Matchers::StartsWith("none"));
    }
  }
  std::cout << name << ": " << calls << " calls made to fail, " << refusals << " starts refused, "
            << aborts << " aborts" << std::endl;
  CHECK(refusals > 0);
}

// A member whose first save has failed halts, and then takes no more calls.
bool Halted(Group& group) { return absl::IsFailedPrecondition(group.ReportLoad({})); }

Attempt GroupAttempt(const Place& place) {
  return [&place](const Started& started) {
    const auto tls = place.LoadTls();
    if (!tls.ok()) return static_cast<void>(started(tls.status()));
    Group::Options options = place.Member();
    options.server.security = tls->get();
    options.server.http_port = 7401;
    const auto group = Group::Start(options);
    if (!started(group.status())) return;
    Need(Soon([&] { return (*group)->TokenFor("key") || Halted(**group); }), "no slots");
  };
}

Attempt ClientAttempt(const Place& place) {
  return [&place](const Started& started) {
    const auto client =
        Client::Connect({{place.host, 7400}}, {.connect_timeout = absl::Seconds(2)});
    if (started(client.status())) Need((*client)->OwnerOf("key").ok(), "no answer");
  };
}

// Serves until the test ends.
struct Neighbour {
  explicit Neighbour(const Place& place)
      : pid(StartHost([&] {
          const auto group = Must(Group::Start(place.Member()));
          Idle();
        })) {
    REQUIRE(RunHost([&] { Must(place.Connect()->OwnerOf("key")); }) == "exit 0");
  }
  ~Neighbour() { EndOf(pid, 0); }
  const pid_t pid;
};

void EraseState(const Place& place) {
  for (const std::string& name : place.dir.Names()) {
    if (!absl::EndsWith(name, ".pem")) std::filesystem::remove_all(place.dir.File(name));
  }
}

TEST_CASE("each call of a client's start may fail") {
  const Place place;
  const Neighbour neighbour(place);
  FailEachCall("Client::Connect", ClientAttempt(place));
  FailEachCall("client::Connection::Open", [&](const Started& started) {
    const auto connection = client::Connection::Open({place.host, 7400}, StreamRole::kClient,
                                                     nullptr, absl::Seconds(30));
    if (started(connection.status())) Must((*connection)->Receive(absl::Seconds(30)));
  });
}

TEST_CASE("each call of a member's start may fail, with TLS and HTTP") {
  const Place place;
  place.MakeCertificate();
  FailEachCall("Group::Start", GroupAttempt(place), [&] { EraseState(place); });
}

struct SilentArbiter final : Arbiter {
  absl::StatusOr<std::string> Read() override { return absl::UnavailableError("no route"); }
  absl::StatusOr<bool> CompareAndSet(std::string_view /*expected*/,
                                     std::string_view /*desired*/) override {
    return absl::UnavailableError("no route");
  }
};

TEST_CASE("each call of a member's start may fail, with an arbiter") {
  const Place place;
  const auto attempt = [&](const Started& started) {
    Group::Options options = place.Member();
    options.arbiter = std::make_shared<SilentArbiter>();
    started(Group::Start(options).status());
  };
  FailEachCall("Group::Start with an arbiter", attempt, [&] { EraseState(place); });
}

TEST_CASE("each call of a server's start may fail, and its store keeps the data") {
  const Place place;
  REQUIRE(RunHost([&] {
            const auto stores = place.Stores();
            const auto server = Must(ServerThread::Start(place.Alone(), *stores));
            Must(place.Connect()->Write("key", "kept"));
          }) == "exit 0");
  const TempDir saved;
  constexpr auto kAll = std::filesystem::copy_options::recursive;
  std::filesystem::copy(place.dir.File("data.shards"), saved.path(), kAll);
  const auto attempt = [&](const Started& started) {
    auto stores = place.Stores();
    if (!started(ServerThread::Start(place.Alone(), *stores).status())) return;
    // The store itself is asked, since a node takes long to serve after a restart.
    stores = nullptr;
    stores = place.Stores();
    const std::vector<ShardId> shards = Must(stores->Stored());
    Need(shards.size() == 1, "the shard is gone");
    Need(Must(Must(stores->Open(shards[0]))->Read(SlotForKey("key"), "")) == "kept", "no data");
  };
  const auto reset = [&] {
    std::filesystem::remove_all(place.dir.File("data.shards"));
    std::filesystem::copy(saved.path(), place.dir.File("data.shards"), kAll);
  };
  FailEachCall("ServerThread::Start", attempt, reset, /*stride=*/10);
}

TEST_CASE("a process with few free descriptors gets a status, also for its first loop") {
  const Place place;
  const Neighbour neighbour(place);
  Place other;
  other.host = "127.63" + place.host.substr(place.host.find('.', 4));
  other.MakeCertificate();
  for (const Attempt& attempt : {ClientAttempt(place), GroupAttempt(other)}) {
    std::string end;
    for (int spare = 0; end != "exit 0"; ++spare) {
      EraseState(other);
      end = RunHost([&] {
        const rlimit limit = {128, 128};
        setrlimit(RLIMIT_NOFILE, &limit);
        std::vector<int> files;
        for (int file = 0; (file = open("/dev/null", O_RDONLY)) >= 0;) files.push_back(file);
        for (int i = 0; i < spare; ++i, files.pop_back()) close(files.back());
        attempt([&](const absl::Status& status) {
          for (const int file : files) close(file);
          if (!status.ok()) CheckWords(status, {.error = EMFILE});
          if (!status.ok()) Say("refused");
          return status.ok();
        });
      });
      INFO(spare << " descriptors are free");
      REQUIRE_THAT(end, Catch::Matchers::EndsWith(spare == 0 ? "refused; exit 0" : "exit 0"));
      REQUIRE(spare < 64);
    }
  }
}

TEST_CASE("nothing of the library gets the number of a closed standard file") {
  const int last = GENERATE(STDIN_FILENO, STDERR_FILENO);
  const Place place;
  CHECK(RunHost([&] {
          for (int number = 0; number <= last; ++number) close(number);
          const auto stores = place.Stores();
          const auto server = Must(ServerThread::Start(place.Alone(), *stores));
          const auto group = Must(Group::Start(place.Member(7410)));
          Must(place.Connect()->Write("key", "x"));
          for (int number = 0; number <= last; ++number) {
            Need(write(number, "12345678", 8) == -1 && errno == EBADF, "it takes a write");
          }
          raise(SIGTERM);
          Need(group->Wait() == 0, "the member has halted");
        }) == "exit 0");
}

TEST_CASE("a server that gets no further threads syncs on its own") {
  const Place place;
  CHECK(RunHost([&] {
          OpenMachines<> machines;
          machines.on_disk = true;
          ServerOptions options = place.Alone();
          options.copies = 1;
          const auto client = Must(Client::Connect(options.seeds, {.connect_timeout = {}}));
          const auto server = Must(ServerThread::Start(
              options, machines, [](Server&) { failing::Only("pthread_create"); }));
          Say(Must(client->Write("key", "written")));
          Say(failing::End().function);
        }) == "written; pthread_create; exit 0");
}

TEST_CASE("without random numbers a start says what to allow") {
  const Place place;
  const std::string end = RunHost([&] {
    failing::Only("getentropy");
    Say(Client::Connect({{place.host, 7400}}).status().ToString());
  });
  CHECK_THAT(end, Catch::Contains("allow this process to call getrandom()"));
  CHECK_THAT(end, Catch::Matchers::EndsWith("exit 0"));
}

}  // namespace
}  // namespace clusterkit::hosts
