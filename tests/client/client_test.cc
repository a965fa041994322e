// A Client and a ServerThread in one process, over sockets.

#include "clusterkit/client/client.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <future>
#include <latch>
#include <memory>
#include <set>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "adapters/uv/raw_socket.h"
#include "client/pki.h"
#include "clusterkit/server/server_thread.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

// A query that is a number asks for an answer of that length.
struct SizedAnswers : TextMachine {
  absl::StatusOr<std::string> Apply(const Change& record) override {
    absl::StatusOr<std::string> answer = TextMachine::Apply(record);
    if (record.data == "!") answer->resize(1 << 20);
    return answer;
  }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    size_t size = 0;
    if (absl::SimpleAtoi(std::string(query), &size)) return std::string(size, 'x');
    return TextMachine::Read(slot, query);
  }
  Wait Sync(std::string_view bookmark) override {
    most_in_a_sync = std::max(most_in_a_sync.load(), applied - std::exchange(synced, applied));
    return TextMachine::Sync(bookmark);
  }

  int synced = 0;
  std::atomic<int> most_in_a_sync = 0;
};

ServerOptions ForClients() {
  ServerOptions options;
  options.node = Options::Loopback();
  options.serve_clients = true;
  return options;
}

// A cluster of one node.
struct OneNode {
  explicit OneNode(ServerOptions options = ForClients(), bool on_disk = false) {
    machines.on_disk = on_disk;
    machines.bytes_per_change = 1 << 20;
    options.directory = dir.path();
    options.copies = 1;
    absl::StatusOr<std::unique_ptr<ServerThread>> started = absl::UnavailableError("not tried");
    // Another test may be using one of the server's ports. The bus has one 10000 above.
    for (int tries = 0; tries < 20 && absl::IsUnavailable(started.status()); ++tries) {
      options.port = static_cast<uint16_t>(10000 + RawSocket().Listen(1) % 40000);
      options.seeds = seeds = {{options.host, options.port}};
      started = ServerThread::Start(options, machines);
    }
    REQUIRE(started.status() == absl::OkStatus());
    server = *std::move(started);
  }
  std::unique_ptr<Client> Connect(ClientOptions options = {}) const {
    options.connect_timeout = absl::Seconds(30);
    auto client = Client::Connect(seeds, options);
    REQUIRE(client.status() == absl::OkStatus());
    return *std::move(client);
  }

  TempDir dir;
  OpenMachines<SizedAnswers> machines;
  std::vector<Endpoint> seeds;
  std::unique_ptr<ServerThread> server;
};

bool IsError(const absl::Status& status, absl::StatusCode code, const char* words) {
  UNSCOPED_INFO(status);
  return status.code() == code && absl::StrContains(status.message(), words);
}

TEST_CASE("Small writes with large changes wait for the disk") {
  const OneNode node(ForClients(), /*on_disk=*/true);
  std::latch answered(500);
  std::atomic<int> done = 0;
  const auto client = node.Connect();
  const auto count = [&](const Client::Result& answer) {
    done += answer.ok() ? 1 : 0;
    answered.count_down();
  };
  for (int i = 0; i < 500; ++i) REQUIRE(client->WriteAsync("a", "x", count).ok());
  answered.wait();
  CHECK(done == 500);
  for (const SizedAnswers* machine : node.machines.All())
    CHECK(machine->most_in_a_sync <= 17);  // The limit of 16 MiB, and the write that passes it.
}

TEST_CASE("A record that the server's check refuses is not written") {
  ServerOptions options = ForClients();
  options.check_record = [](std::string_view record) {
    if (record == "wild") throw std::runtime_error("too wild");
    return record == "bad" ? absl::OutOfRangeError("too bad") : absl::OkStatus();
  };
  const OneNode node(options);
  const auto client = node.Connect();
  constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
  CHECK(IsError(client->Write("a", "bad").status(), kInvalid, "too bad"));
  CHECK(IsError(client->Write("a", "wild").status(), kInvalid, "too wild"));
  CHECK(client->Write("a", "good").ok());
  CHECK(client->Read("a", "bad").value_or("") == "good");
}

TEST_CASE("Threads share a client, with any bytes, in the clear and with TLS") {
  Pki pki;
  const auto server_end = pki.End("node");
  const auto client_end = pki.End("client", "node");
  const bool tls = GENERATE(false, true);
  ServerOptions options = ForClients();
  options.client_security = tls ? server_end.get() : nullptr;
  const OneNode node(options);
  const auto client = node.Connect({.security = tls ? client_end.get() : nullptr});
  const std::string bytes("\0\n\xff", 3);
  std::atomic<int> right = 0;
  std::vector<std::thread> threads;
  for (const char* key : {"a", "b", "c", "d"}) {
    threads.emplace_back([&, key] {
      std::string all;
      for (int i = 0; i < 50; ++i)
        right += client->Write(key, bytes).value_or("") == (all += bytes);
      right += client->Read(SlotForKey(key), "").value_or("") == all;
    });
  }
  for (std::thread& thread : threads) thread.join();
  CHECK(right == 4 * 51);

  const auto stranger = Pki().End("client");
  CHECK(IsError(Client::Connect(node.seeds,
                                {.security = stranger.get(), .connect_timeout = absl::Seconds(30)})
                    .status(),
                absl::StatusCode::kPermissionDenied, "TLS"));
}

TEST_CASE("A client that cannot connect says why, for each seed") {
  ServerOptions lines_only = ForClients();
  lines_only.serve_clients = false;
  const OneNode node(lines_only);
  CHECK(IsError(Client::Connect(node.seeds, {.connect_timeout = absl::Seconds(30)}).status(),
                absl::StatusCode::kFailedPrecondition, "serve_clients"));
  CHECK(absl::IsInvalidArgument(Client::Connect({}).status()));

  RawSocket mute;
  const std::vector<Endpoint> seeds = {{"127.0.0.1", mute.Listen(8)}};
  CHECK(IsError(Client::Connect(seeds, {.connect_timeout = absl::Milliseconds(50)}).status(),
                absl::StatusCode::kUnavailable, std::to_string(seeds[0].port).c_str()));
  auto patient = Client::Connect(seeds, {.connect_timeout = absl::ZeroDuration()}).value();
  CHECK(IsError(patient->Write("a", "x", {.timeout = absl::Milliseconds(50)}).status(),
                absl::StatusCode::kDeadlineExceeded, "no node is reached"));
  absl::Status last;
  CHECK(patient->WriteAsync("a", "x", [&](const auto& result) { last = result.status(); }).ok());
  patient.reset();
  CHECK(absl::IsCancelled(last));
}

TEST_CASE("A callback may make further calls, but not wait for one") {
  const OneNode node;
  const auto client = node.Connect();
  std::promise<std::pair<absl::Status, Client::Result>> heard;
  const auto first = [&](const Client::Result&) {
    const absl::Status blocked = client->Read("a", "").status();
    const auto second = [&, blocked](const Client::Result& read) {
      heard.set_value({blocked, read});
    };
    client->ReadAsync("a", "", second).IgnoreError();
  };
  REQUIRE(client->WriteAsync("a", "x", first).ok());
  const auto [blocked, read] = heard.get_future().get();
  CHECK(absl::IsFailedPrecondition(blocked));
  CHECK(read.value_or("") == "x");
}

TEST_CASE("Requests and answers may be as long as their limits, and longer ones are named") {
  const OneNode node;
  const auto client = node.Connect();
  const size_t most = ServiceOptions().max_request_bytes;
  CHECK(client->Write("a", std::string(most, 'x')).value_or("").size() == most);
  CHECK(IsError(client->Write("a", std::string(most + 1, 'x')).status(),
                absl::StatusCode::kInvalidArgument, "max_request_bytes"));
  CHECK(client->Read("a", "8388608").value_or("").size() == 8388608);
  CHECK(IsError(client->Read("a", "8388609").status(), absl::StatusCode::kOutOfRange, "8388608"));

  // Together these are several times what a connection may leave unread.
  std::vector<std::promise<size_t>> sizes(48);
  for (std::promise<size_t>& size : sizes) {
    const auto done = [&size](const auto& answer) { size.set_value(answer.value_or("").size()); };
    REQUIRE(client->ReadAsync("a", "1000000", done).ok());
  }
  for (std::promise<size_t>& size : sizes) CHECK(size.get_future().get() == 1000000);
}

TEST_CASE("Long answers to many writes wait for their client, and each write counts once") {
  ServerOptions options = ForClients();
  options.service.max_remembered_bytes *= 12;  // One shard's share is to hold all the answers.
  const OneNode node(options);
  const std::unique_ptr<Client> client = node.Connect();
  std::atomic<int> ended = 0, done = 0;
  for (int i = 0; i < 40; ++i) {
    const auto count = [&](const Client::Result& answer) {
      done += answer.ok() && answer->size() == 1 << 20 ? 1 : 0;
      ++ended;
    };
    REQUIRE(client->WriteAsync("key", "!", count).ok());
  }
  while (ended < 40) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  CHECK(done == 40);
  CHECK(client->Read("key", "all").value() == std::string(40, '!'));
}

TEST_CASE("A client past the server's rate is refused by name, and nothing is written") {
  ServerOptions options = ForClients();
  options.max_client_rate = 5;
  const OneNode node(options);
  REQUIRE(node.Connect()->Write("b", "x").ok());
  const auto client = node.Connect();
  size_t written = 0;
  absl::Status status;
  while (written < 1000 && (status = client->Write("a", "x").status()).ok()) ++written;
  CHECK(written >= 5);
  CHECK(IsError(status, absl::StatusCode::kResourceExhausted, "max_client_rate"));
  CHECK(node.Connect()->Read("a", "").value_or("").size() == written);
}

TEST_CASE("A thread waits for another's write, and ReadAll streams more than an answer may have") {
  const OneNode node;
  const auto client = node.Connect();
  auto waiting =
      std::async(std::launch::async, [&] { return client->Read("a", "", {.until_not = ""}); });
  CHECK(IsError(client->Read("a", "", {.timeout = absl::Seconds(1), .until_not = ""}).status(),
                absl::StatusCode::kDeadlineExceeded, "deadline"));
  CHECK(client->Write("a", "x").ok());
  CHECK(waiting.get().value_or("") == "x");

  size_t slots = 0;
  const auto visit = [&](SlotId slot, const std::string& answer) {
    return slot.value == slots++ && answer.size() == 1000;
  };
  CHECK(client->ReadAll("1000", visit) == absl::OkStatus());
  CHECK(slots == kSlotCount);
  slots = 0;
  CHECK(client->ReadAll("1", visit) == absl::OkStatus());
  CHECK(slots == 1);
  CHECK(absl::IsOutOfRange(client->ReadAll("9000000", visit)));
}

TEST_CASE("A stop request ends a call of another thread, and frees its place at the node") {
  ServerOptions options = ForClients();
  options.max_waiters = 1;
  const OneNode node(options);
  const auto client = node.Connect();
  REQUIRE(client->Write("k", "a").ok());
  for (int i = 0; i < 3; ++i) {
    std::stop_source source;
    auto waiting = std::async(std::launch::async, [&] {
      return client->Read("k", "", {.until_not = "a", .stop = source.get_token()}).status();
    });
    CHECK(waiting.wait_for(std::chrono::milliseconds(50 * i)) == std::future_status::timeout);
    source.request_stop();
    CHECK(IsError(waiting.get(), absl::StatusCode::kCancelled, "cancelled"));
    CHECK(absl::IsCancelled(client->Write("k", "b", {.stop = source.get_token()}).status()));
  }
  const std::stop_source unused;
  CHECK(client->Write("k", "c", {.stop = unused.get_token()}).value_or("") == "ac");
}

TEST_CASE("An exception in a callback goes to the log, and the client goes on") {
  const OneNode node;
  // Not a Status, because TSan does not see how the system's Abseil counts its references.
  std::promise<std::string> logged;
  const auto log = [&](const absl::Status& notice) { logged.set_value(notice.ToString()); };
  const auto client = node.Connect({.on_notice = log});
  const auto throws = [](const Client::Result& /*result*/) { throw std::runtime_error("oh\n"); };
  REQUIRE(client->WriteAsync("k", "a", throws).ok());
  const std::string notice = logged.get_future().get();
  CHECK(absl::StartsWith(notice, "INTERNAL"));
  CHECK(absl::StrContains(notice, "exception: oh"));
  CHECK(client->Read("k", "").value_or("") == "a");
}

TEST_CASE("A server on its own thread runs tasks, leaves signals alone, and stops on request") {
  struct sigaction before{}, during{};
  sigaction(SIGTERM, nullptr, &before);
  const OneNode node;
  sigaction(SIGTERM, nullptr, &during);
  CHECK(during.sa_handler == before.sa_handler);

  std::string order;
  sigset_t blocked;
  CHECK(node.server->Post([&](Server&) { order += "posted"; }).ok());
  CHECK(node.server
            ->Call([&](Server&) {
              pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
              node.server->Call([&](Server&) { order += ", nested"; }).IgnoreError();
            })
            .ok());
  CHECK(order == "posted, nested");
  CHECK(sigismember(&blocked, SIGTERM) == 0);  // A program that the task starts inherits this.

  ServerOptions same_port = ForClients();
  same_port.port = node.seeds[0].port;
  const TempDir other;
  same_port.directory = other.path();
  same_port.seeds = node.seeds;
  InMemory<TextMachine> machines;
  CHECK(absl::IsUnavailable(ServerThread::Start(same_port, machines).status()));

  std::thread([&] { node.server->Stop(); }).join();
  CHECK(node.server->Wait() == 0);
  CHECK(absl::IsFailedPrecondition(node.server->Call([](Server&) {})));
  node.server->Stop();
}

TEST_CASE("A forked child is refused by the client of its parent, and may destroy it") {
  const OneNode node;
  std::unique_ptr<Client> client = node.Connect();
  REQUIRE(client->Write("key", "a").value_or("") == "a");
  const pid_t child = fork();
  if (child == 0) {
    alarm(20);
    const bool refused = absl::IsFailedPrecondition(client->WriteAsync("key", "b", nullptr)) &&
                         absl::IsFailedPrecondition(client->Write("key", "b").status());
    client.reset();
    _exit(refused ? 0 : 1);
  }
  int status = -1;
  REQUIRE(waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  CHECK(client->Write("key", "c").value_or("") == "ac");
}

TEST_CASE("The default log escapes what could control a terminal, and keeps other text") {
  const TempDir dir;
  ServerOptions options = ForClients();
  options.on_event = [](const Event& /*event*/) {
    throw std::runtime_error("Z\xc3\xbcrich \x1b[1m\n\xc2\x9b\x7f\xff");
  };
  const int saved = dup(STDERR_FILENO);
  const int log = open(dir.File("log").c_str(), O_WRONLY | O_CREAT, 0600);
  dup2(log, STDERR_FILENO);
  const bool written = OneNode(options).Connect()->Write("key", "a").ok();
  dup2(saved, STDERR_FILENO);
  close(saved);
  close(log);
  CHECK(written);
  CHECK_THAT(ReadTextFile(dir.File("log")),
             Catch::Contains("Z\xc3\xbcrich \\x1b[1m\\x0a\\xc2\\x9b\\x7f\\xff"));
}

TEST_CASE(
    "An exception in a task or in the setup of a ServerThread is reported, and ends nothing") {
  const auto fail = [](Server& /*server*/) { throw std::runtime_error("no luck"); };
  std::atomic<int> told = 0;
  ServerOptions options = ForClients();
  options.service.on_notice = [&](const absl::Status& notice) {
    if (notice.message() == "a posted task has ended in an exception: no luck") ++told;
  };
  OneNode node(options);
  CHECK(node.server->Post(fail).ok());
  CHECK(IsError(node.server->Call(fail), absl::StatusCode::kInternal, "no luck"));
  CHECK(told == 1);
  CHECK(node.server->Call([](Server& /*server*/) {}).ok());

  node.server = nullptr;
  options.directory = node.dir.path();
  options.port = node.seeds[0].port;
  options.seeds = node.seeds;
  CHECK(IsError(ServerThread::Start(options, node.machines, fail).status(),
                absl::StatusCode::kInternal, "the setup has ended in an exception: no luck"));
  CHECK(ServerThread::Start(options, node.machines).ok());
}

TEST_CASE("An exception in the listing of the stored shards is the error of the start") {
  struct Unlisted final : StateMachines {
    absl::StatusOr<std::unique_ptr<StateMachine>> Open(const ShardId& /*shard*/) override {
      return absl::UnimplementedError("");
    }
    absl::StatusOr<std::vector<ShardId>> Stored() override { throw std::runtime_error("no luck"); }
  } machines;
  ServerOptions options = ForClients();
  options.port = 7000;  // The start ends before it listens.
  options.seeds = {{"127.0.0.1", options.port}};
  CHECK(IsError(Server::Start(options, machines).status(), absl::StatusCode::kInternal, "no luck"));
}

}  // namespace
}  // namespace clusterkit
