// What clients of a Server can make it hold, and what they are told.

#include "clusterkit/server/server.h"

#include <uv.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/uv/blocking_threads.h"
#include "adapters/uv/raw_socket.h"
#include "base/framed_stream.h"
#include "clusterkit/uv/uv.h"
#include "server/apply_threads.h"
#include "server/busy_watch.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

// A cluster of one node, on the thread of the test.
struct TestServer {
  explicit TestServer(ServerOptions options = ServerOptions(), StateMachines* machines = nullptr) {
    options.node = Options::Loopback();
    options.directory = dir.path();
    options.copies = 1;
    absl::StatusOr<std::unique_ptr<Server>> started = absl::UnavailableError("not tried");
    // Another test may be using one of the server's ports.
    for (int tries = 0; tries < 20 && absl::IsUnavailable(started.status()); ++tries) {
      RawSocket probe;
      // The bus has a port 10000 above.
      port = options.port = static_cast<uint16_t>(10000 + probe.Listen(1) % 40000);
      if (options.http_port != 0) options.http_port = port + 1;
      options.seeds = {{options.host, options.port}};
      started = Server::Start(options, machines != nullptr ? *machines : own);
    }
    INFO(started.status());
    REQUIRE(started.ok());
    server = *std::move(started);
  }
  bool RunUntil(const std::function<bool()>& done) const {
    const auto late = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    bool is_done = false;
    while (!(is_done = done()) && std::chrono::steady_clock::now() < late) {
      uv_run(server->loop(), UV_RUN_ONCE);  // The service has a timer.
    }
    return is_done;
  }
  // What the client gets until there is a line, or the end.
  std::string Hear(const RawSocket& client) const {
    std::string text;
    RunUntil([&] {
      char c = 0;
      ssize_t got = 0;
      while (!text.ends_with('\n') && (got = recv(client.fd(), &c, 1, MSG_DONTWAIT)) == 1) {
        text += c;
      }
      return text.ends_with('\n') || got == 0 || (got < 0 && errno != EAGAIN);
    });
    return text;
  }

  TempDir dir;
  OpenMachines<> own;
  std::unique_ptr<Server> server;
  uint16_t port = 0;
};

void Echo(std::string_view line, Service::Done reply) {
  reply({Outcome::Kind::kDone, std::string(line), {}});
}

TEST_CASE("A client that sends much at once and ends its side gets all its answers") {
  TestServer f;
  std::vector<Service::Done> replies;
  f.server->OnRequest(
      [&](std::string_view, Service::Done reply) { replies.push_back(std::move(reply)); });
  RawSocket client;
  client.Connect(f.port);
  std::string lines;
  for (int i = 0; i < 2500; ++i) lines += "x\n";
  client.Send(lines + "cut off");
  shutdown(client.fd(), SHUT_WR);
  for (size_t i = 0; i < 2500; ++i) {
    REQUIRE(f.RunUntil([&] { return replies.size() > i; }));
    REQUIRE(replies.size() <= i + 1000);
    replies[i]({Outcome::Kind::kDone, std::to_string(i), {}});
    REQUIRE(f.Hear(client) == std::to_string(i) + "\n");
  }
  CHECK(f.Hear(client) == "REFUSED the last request does not end with a line break\n");
  CHECK(f.Hear(client).empty());
}

TEST_CASE("A line that is too long is refused in words, and the next one is served") {
  TestServer f;
  f.server->OnRequest(Echo);
  RawSocket client;
  client.Connect(f.port);
  const std::string text = "first\n" + std::string(3000000, 'x') + "\nlast\n";
  std::string_view rest = text;
  REQUIRE(f.RunUntil([&] {
    const ssize_t sent = send(client.fd(), rest.data(), rest.size(), MSG_DONTWAIT);
    rest.remove_prefix(static_cast<size_t>(std::max<ssize_t>(sent, 0)));
    return rest.empty();
  }));
  CHECK(f.Hear(client) == "first\n");
  CHECK(f.Hear(client) == "REFUSED a line may have 1048576 bytes at most\n");
  CHECK(f.Hear(client) == "last\n");
}

TEST_CASE("A line whose handler throws gets one answer, and the next one is served") {
  TestServer f;
  Service::Done kept;
  f.server->OnRequest([&](std::string_view line, Service::Done reply) {
    if (line == "late") kept({Outcome::Kind::kDone, "too late", {}});
    if (line == "keep") {
      kept = std::move(reply);
    } else {
      Echo(line, std::move(reply));
    }
    if (line != "late") throw std::invalid_argument("stoi");
  });
  RawSocket client;
  client.Connect(f.port);
  client.Send("keep\nanswer\nlate\n");
  CHECK(f.Hear(client) == "UNKNOWN exception: stoi\n");
  CHECK(f.Hear(client) == "answer\n");
  CHECK(f.Hear(client) == "late\n");
}

TEST_CASE("Requests that many clients do not finish are bounded in total") {
  ServerOptions options;
  options.max_unread_bytes = 20000000;
  options.serve_clients = true;
  std::string said;
  options.service.on_notice = [&](const absl::Status& notice) { said += notice.ToString(); };
  TestServer f(options);
  f.server->OnRequest(Echo);
  std::string text;
  if (GENERATE(false, true)) {
    FramedStream::Dial(StreamRole::kClient, nullptr, text);
    AppendFramePrefix(1000000, text);
  }
  text.append(990000, 'x');
  std::vector<RawSocket> clients(21);
  const auto is_ended = [](const RawSocket& client) {
    char c = 0;
    ssize_t got = 1;
    while (got > 0) got = recv(client.fd(), &c, 1, MSG_DONTWAIT);
    return got == 0 || errno == ECONNRESET;
  };
  for (RawSocket& client : clients) client.Connect(f.port);
  for (const RawSocket& client : clients) {
    REQUIRE(std::ranges::none_of(clients, is_ended));
    std::string_view rest = text;
    REQUIRE(f.RunUntil([&] {
      const ssize_t sent = send(client.fd(), rest.data(), rest.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      rest.remove_prefix(static_cast<size_t>(std::max<ssize_t>(sent, 0)));
      return rest.empty() || is_ended(client);
    }));
  }
  CHECK(f.RunUntil([&] { return std::ranges::any_of(clients, is_ended); }));
  CHECK(std::ranges::count_if(clients, is_ended) < 10);
  CHECK(absl::StrContains(said, "max_unread_bytes"));
}

TEST_CASE("Listeners that throw are named once, and the server goes on") {
  InMemory<TextMachine> machines;
  ServerOptions options;
  std::vector<std::string> said;
  options.on_event = [](const Event&) { throw std::invalid_argument("stoi"); };
  options.on_record_event = [](const RecordEvent&) { throw std::invalid_argument("stoi"); };
  options.service.on_notice = [&](const absl::Status& notice) {
    said.emplace_back(notice.message());
    throw std::invalid_argument("stoi");
  };
  const TestServer f(options, &machines);
  REQUIRE(f.RunUntil([&] { return f.server->service().status().leads; }));
  for (const char* name : {"on_event has thrown", "on_record_event has thrown"})
    CHECK(std::ranges::count_if(said, [&](const auto& line) { return line.starts_with(name); }) ==
          1);
}

TEST_CASE("A node tells of no slots of its own") {
  InMemory<TextMachine> machines;
  ServerOptions options;
  options.http_port = 1;
  bool told = false;
  options.on_event = [&](const Event& event) {
    told = told || std::holds_alternative<SlotsRebound>(event);
  };
  const TestServer f(options, &machines);
  REQUIRE(f.RunUntil([&] { return f.server->service().status().leads; }));
  CHECK_FALSE(told);
  RawSocket browser;
  browser.Connect(f.port + 1);
  browser.Send("GET /events?since=0 HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n");
  std::string page;
  for (std::string line; !(line = f.Hear(browser)).empty();) page += line;
  CHECK(absl::StrContains(page, "200 OK"));
  CHECK_FALSE(absl::StrContains(page, "SlotsRebound"));
}

TEST_CASE("A server ends with 1 when its state machine fails") {
  ServerOptions options;
  std::vector<Event> events;
  options.on_event = [&](const Event& event) { events.push_back(event); };
  std::string said;
  options.service.on_notice = [&](const absl::Status& notice) { said += notice.ToString(); };
  TestServer f(options);
  Service& service = f.server->service();
  REQUIRE(f.RunUntil([&] { return service.status().ready && service.status().leads; }));
  for (TextMachine* machine : f.own.All()) machine->broken = true;
  service.Write(SlotId{1}, "x", Safety::kFast, [](const Outcome&) {});
  CHECK(f.server->Run() == 1);
  CHECK_FALSE(service.status().ready);
  CHECK(said.find("the disk is full") != std::string::npos);
  CHECK(std::count(events.begin(), events.end(), Event(Halted{service.status().health})) == 1);
}

TEST_CASE("Clients beyond the limit are told so, and have room when others leave") {
  ServerOptions options;
  options.max_clients = 2;
  TestServer f(options);
  f.server->OnRequest(Echo);
  std::vector<RawSocket> clients(3);
  for (int i = 0; i < 2; ++i) {
    clients[i].Connect(f.port);
    clients[i].Send("hello\n");
    CHECK(f.Hear(clients[i]) == "hello\n");
  }
  clients[2].Connect(f.port);
  clients[2].Send("hello\n");
  CHECK(f.Hear(clients[2]) == "REFUSED too many clients are connected\n");
  CHECK(f.Hear(clients[2]).empty());

  clients[0].Close();
  std::vector<RawSocket> next;
  const auto served = [&] {
    next.emplace_back();
    next.back().Connect(f.port);
    next.back().Send("hello\n");
    return f.Hear(next.back()) == "hello\n";
  };
  CHECK(f.RunUntil(served));
}

TEST_CASE("A client that does not read its answers is hung up on") {
  TestServer f;
  int asked = 0;
  f.server->OnRequest([&](std::string_view, Service::Done reply) {
    ++asked;
    reply({Outcome::Kind::kDone, std::string(1000000, 'x'), {}});
  });
  RawSocket client;
  client.Connect(f.port);
  bool ended = false;
  CHECK(f.RunUntil([&] {
    ended = ended || send(client.fd(), "more\n", 5, MSG_NOSIGNAL) < 0;
    return ended;
  }));
  CHECK(asked < 100);
}

TEST_CASE("Answers that many clients do not read are bounded in total") {
  ServerOptions options;
  options.max_unread_bytes = 10000000;
  TestServer f(options);
  f.server->OnRequest([](std::string_view line, Service::Done reply) {
    reply({Outcome::Kind::kDone, std::string(line == "much" ? 900000 : 4, 'x'), {}});
  });
  RawSocket modest;
  modest.Connect(f.port);
  std::vector<RawSocket> clients(6);  // With 9 MB each.
  for (RawSocket& client : clients) {
    client.Connect(f.port);
    for (int i = 0; i < 10; ++i) client.Send("much\n");
    modest.Send("little\n");
    CHECK(f.Hear(modest) == "xxxx\n");
  }
  int ended = 0;
  std::vector<char> buffer(1 << 20);
  for (const RawSocket& client : clients) {
    size_t heard = 0;
    CHECK(f.RunUntil([&] {
      ssize_t got = 0;
      while ((got = recv(client.fd(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0) {
        heard += static_cast<size_t>(got);
      }
      ended += got == 0 || errno == ECONNRESET ? 1 : 0;
      return heard == 9000010 || got == 0 || errno == ECONNRESET;
    }));
  }
  CHECK(ended >= 3);
  CHECK(ended < 6);
}

TEST_CASE("No client is hung up on while the unread answers of all are within the limit") {
  ServerOptions options;
  options.max_unread_bytes = 10000000;
  TestServer f(options);
  Service::Done first;
  f.server->OnRequest([&](std::string_view line, Service::Done reply) {
    if (line == "first") {
      first = std::move(reply);
    } else {
      reply({Outcome::Kind::kDone, std::string(900000, 'x'), {}});
    }
  });
  RawSocket patient, busy;
  patient.Connect(f.port);
  patient.Send("first\n");
  for (int i = 0; i < 9; ++i) patient.Send("more\n");  // These wait for the first answer.
  busy.Connect(f.port);
  for (int i = 0; i < 3; ++i) {
    busy.Send("more\n");
    CHECK(f.Hear(busy).size() == 900001);
  }
  REQUIRE(first);
  first({Outcome::Kind::kDone, "at last", {}});
  CHECK(f.Hear(patient) == "at last\n");
}

TEST_CASE("Answers that wait for an earlier one are bounded by their bytes") {
  TestServer f;
  std::vector<Service::Done> first;
  int answered = 0;
  f.server->OnRequest([&](std::string_view, Service::Done reply) {
    if (first.empty()) return first.push_back(std::move(reply));
    ++answered;
    reply({Outcome::Kind::kDone, std::string(1000000, 'x'), {}});
  });
  RawSocket client;
  client.Connect(f.port);
  for (int i = 0; i < 100; ++i) client.Send("more\n");
  CHECK(f.Hear(client).empty());
  CHECK(answered == 17);  // 16 MiB, and the one that is too much.
}

TEST_CASE("Requests wait while the answers of others take all the room") {
  ServerOptions options;
  options.service.patience = absl::Seconds(30);
  options.service.max_waiting_bytes = 2500;
  TestServer f(options);
  Service& service = f.server->service();
  int answered = 0;
  int most_answers = 0;  // The answers that the service has held at one time.
  const auto count = [&](const Outcome& outcome) {
    CHECK(outcome.kind == Outcome::Kind::kDone);
    int executed = 0;
    for (const TextMachine* machine : f.own.All()) executed += machine->applied + machine->reads;
    most_answers = std::max(most_answers, executed - answered++);
  };
  service.Write(SlotId{1}, std::string(1000, 'x'), Safety::kSafe, count);
  for (int i = 0; i < 9; ++i) service.Read(SlotId{1}, "", Safety::kSafe, count);
  CHECK(f.RunUntil([&] { return answered == 10; }));
  CHECK(most_answers == 3);  // Each has 1,000 bytes, so the third one exceeds the limit.
}

// Apply() tells whether another call of it has been under way at the same time.
class Meeting final : public TextMachine {
 public:
  absl::StatusOr<std::string> Apply(const Change& /*record*/) override {
    std::unique_lock lock(mutex);
    ++arrived;
    changed.notify_all();
    const bool met = changed.wait_for(lock, std::chrono::seconds(20), [] { return arrived == 2; });
    return met ? "met" : "alone";
  }

  static inline std::mutex mutex;
  static inline std::condition_variable changed;
  static inline int arrived = 0;
};

TEST_CASE("Two shards execute at the same time if their state machines allow it") {
  InMemory<Meeting> machines(/*apply_threads=*/2);
  ServerOptions options;
  options.service.placement.shards = 2;
  const TestServer f(options, &machines);
  Service& service = f.server->service();
  const std::vector<SlotId> slots = {SlotId{0}, SlotId{kSlotCount - 1}};
  std::vector<Outcome> outcomes;
  const std::thread::id loop = std::this_thread::get_id();
  const auto note = [&](Outcome outcome) {
    CHECK(std::this_thread::get_id() == loop);
    outcomes.push_back(std::move(outcome));
  };
  REQUIRE(f.RunUntil([&] { return service.status().ready; }));
  for (const SlotId slot : slots) service.Read(slot, "", Safety::kSafe, note);
  REQUIRE(f.RunUntil([&] { return outcomes.size() == 2; }));

  outcomes.clear();
  for (const SlotId slot : slots) service.Write(slot, "x", Safety::kSafe, note);
  REQUIRE(f.RunUntil([&] { return outcomes.size() == 2; }));
  CHECK(outcomes[0].text == "met");
  CHECK(outcomes[1].text == "met");
}

TEST_CASE("A wait for the disk that has not begun is still called when the threads end") {
  uv_loop_t uv;
  uv_loop_init(&uv);
  int calls = 0;
  {
    uv::Loop loop(&uv);
    uv::BlockingThreads threads(1, [&loop](auto then) { loop.Post(std::move(then)); });
    for (int i = 0; i < 1000; ++i) threads.Run([&calls] { ++calls; }, [] {});
  }
  uv_run(&uv, UV_RUN_DEFAULT);
  uv_loop_close(&uv);
  CHECK(calls == 1000);
}

TEST_CASE("Another thread speaks for a loop that a call holds, and for no other") {
  std::atomic<int> reports = 0;
  bool in_call = false, outside = false;
  BusyWatch watch([&](absl::Duration /*held*/) {
    outside = outside || !in_call;
    ++reports;
  });
  REQUIRE(watch.Start().ok());
  std::this_thread::sleep_for(std::chrono::milliseconds(300));
  in_call = true;
  watch.Begin();
  while (reports < 3) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  CHECK(watch.End() >= absl::Milliseconds(100));
  in_call = false;
  CHECK_FALSE(outside);
}

TEST_CASE("Apply threads run each job once, and return when all have ended") {
  for (const int most : {-1, 1, 3}) {
    ApplyThreads threads(most);
    std::vector<int> runs(8);
    for (size_t round = 0; round < 900; ++round)
      threads.Run(round % 9, [&runs](size_t job) { ++runs[job]; });
    CHECK(runs == std::vector<int>{800, 700, 600, 500, 400, 300, 200, 100});
  }
}

TEST_CASE("A node does not start without seeds") {
  InMemory<TextMachine> machines;
  CHECK(Server::Start(ServerOptions(), machines).status().ToString().contains("give --seeds"));
}

}  // namespace
}  // namespace clusterkit
