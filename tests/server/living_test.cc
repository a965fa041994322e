// Signals, children and exit() in a process with running servers, members and clients.

#include <spawn.h>
#include <sys/signalfd.h>
#include <uv.h>

#include <array>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>

#include "absl/strings/match.h"
#include "server/failing_calls.h"
#include "server/hosts.h"
#include "support/certificates.h"

namespace clusterkit::hosts {
namespace {

std::set<std::string> DescriptorsOf(pid_t process) {
  std::set<std::string> targets;
  const std::string folder = absl::StrCat("/proc/", process, "/fd");
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    std::error_code gone;
    const std::string target = std::filesystem::read_symlink(entry, gone);
    // The loader of a new program has libraries open for a moment.
    if (!gone && !absl::StrContains(target, "/lib") && !absl::StartsWith(target, "/etc/")) {
      targets.insert(target);
    }
  }
  return targets;
}

// Starts a program, and returns what it has inherited.
std::string Inheritance() {
  pid_t job = 0;
  std::string program = "sleep", seconds = "60";
  const std::array<char*, 3> words = {program.data(), seconds.data(), nullptr};
  Need(posix_spawnp(&job, "sleep", nullptr, nullptr, words.data(), environ) == 0, "no sleep");
  std::string found;
  std::ifstream status(absl::StrCat("/proc/", job, "/status"));
  for (std::string line; std::getline(status, line);) {
    if (absl::StartsWith(line, "SigBlk") || absl::StartsWith(line, "SigIgn")) found += line + " ";
  }
  for (const std::string& target : DescriptorsOf(job)) found += target + " ";
  EndOf(job, 0);
  return found;
}

// Compares what programs inherit with what they did before the library was started.
class Jobs {
 public:
  Jobs() {
    sigset_t own;
    sigemptyset(&own);
    sigaddset(&own, SIGUSR1);
    pthread_sigmask(SIG_BLOCK, &own, nullptr);
    usual_ = Inheritance();
  }
  void From(const std::string& caller) {
    const std::lock_guard lock(mutex_);
    if (!callers_.insert(caller).second) return;
    if (const std::string found = Inheritance(); found != usual_) Say(caller + ": " + found);
  }
  void Await(size_t callers) {
    const auto all = [&] {
      const std::lock_guard lock(mutex_);
      return callers_.size() == callers;
    };
    Need(Soon(all), "a callback is missing");
  }

 private:
  std::string usual_;
  std::mutex mutex_;
  std::set<std::string> callers_;
};

TEST_CASE("a program that a member's callback starts inherits from the host alone") {
  struct Spawning : Arbiter {
    absl::StatusOr<std::string> Read() override {
      jobs->From("arbiter");
      return value;
    }
    absl::StatusOr<bool> CompareAndSet(std::string_view old, std::string_view next) override {
      if (value != old) return false;
      value = next;
      return true;
    }
    Jobs* jobs = nullptr;
    std::string value;
  };
  const Place place;
  CHECK(RunHost([&] {
          Jobs jobs;
          const auto arbiter = std::make_shared<Spawning>();
          arbiter->jobs = &jobs;
          Group::Options options = place.Member();
          options.arbiter = arbiter;
          options.grants.gained = [&](const Grant&) {
            jobs.From("gained");
            std::thread([&] { jobs.From("a thread of gained"); }).join();
          };
          options.server.on_record_event = [&](const RecordEvent&) { jobs.From("event"); };
          const auto group = Must(Group::Start(options));
          jobs.Await(4);
        }) == "exit 0");
}

TEST_CASE("a program that a server's or a client's callback starts inherits from the host alone") {
  const Place place;
  CHECK(RunHost([&] {
          Jobs jobs;
          ServerOptions options = place.Alone();
          options.http_port = 7401;
          options.service.grants.gained = [&](const Grant&) { jobs.From("gained"); };
          options.service.on_committed = [&](const auto&) { jobs.From("on_committed"); };
          const auto stores = place.Stores();
          const auto server = Must(ServerThread::Start(options, *stores, [&](Server& own) {
            jobs.From("setup");
            own.OnRequest([&](std::string_view, Service::Done) { jobs.From("line"); });
          }));
          const auto client = place.Connect();
          Need(client->WriteAsync("key", "x", [&](const auto&) { jobs.From("done"); }).ok(), "");
          Need(server->Call([&](Server&) { jobs.From("task"); }).ok(), "no task");
          Dial(place.host, 7400, "line\n");
          jobs.Await(6);
          const size_t before = DescriptorsOf(getpid()).size();
          Dial(place.host, 7401, "GET /");
          Need(Soon([&] { return DescriptorsOf(getpid()).size() >= before + 2; }), "no accept");
          jobs.From("beside an HTTP request");
        }) == "exit 0");
}

TEST_CASE("a host may block a signal after the start, and read it when it likes") {
  const Place place;
  CHECK(RunHost([&] {
          InMemory<TextMachine> machines;
          const auto server = Must(ServerThread::Start(place.Alone(), machines));
          const auto client = place.Connect();
          sigset_t term;
          sigemptyset(&term);
          sigaddset(&term, SIGTERM);
          pthread_sigmask(SIG_BLOCK, &term, nullptr);
          kill(getpid(), SIGTERM);
          Must(client->Write("key", "x"));
          Need(server->Call([](Server&) {}).ok(), "no task");
          signalfd_siginfo info = {};
          Need(read(signalfd(-1, &term, 0), &info, sizeof(info)) > 0, "no signal");
        }) == "exit 0");
}

TEST_CASE("a write to a closed pipe leaves SIGPIPE unblocked for the programs of later tasks") {
  const Place place;
  CHECK(RunHost([&] {
          static uv_timer_t timer;
          static std::atomic<bool> written = false;
          const uv_timer_cb write_in_vain = [](uv_timer_t*) {
            std::array<int, 2> ends = {};
            Need(pipe(ends.data()) == 0 && close(ends[0]) == 0, "no pipe");
            Need(write(ends[1], "x", 1) == -1 && close(ends[1]) == 0, "written");
            uv_close(reinterpret_cast<uv_handle_t*>(&timer), nullptr);
            written = true;
          };
          Jobs jobs;
          InMemory<TextMachine> machines;
          const auto server = Must(ServerThread::Start(place.Alone(), machines, [&](Server& own) {
            uv_timer_init(own.loop(), &timer);
            uv_timer_start(&timer, write_in_vain, 0, 0);
          }));
          Need(Soon([] { return written.load(); }), "no timer");
          Need(server->Call([&](Server&) { jobs.From("task"); }).ok(), "no task");
        }) == "exit 0");
}

TEST_CASE("the thread of a client without callbacks never unblocks a signal") {
  const Place place;
  const pid_t server = StartHost([&] {
    InMemory<TextMachine> machines;
    Must(Server::Start(place.Alone(), machines))->Run();
  });
  CHECK(RunHost([&] {
          const auto client = place.Connect();
          Need(client->WriteAsync("key", "x", nullptr).ok(), "no write");
          Must(client->Write("key", "x"));
          Say(absl::StrCat(failing::MaskChanges()));
        }) == "0; exit 0");
  EndOf(server, 0);
}

TEST_CASE("a batch of tasks changes the signal mask once") {
  const Place place;
  CHECK(RunHost([&] {
          std::set<int> seen;
          InMemory<TextMachine> machines;
          const auto server = Must(ServerThread::Start(place.Alone(), machines));
          const auto look = [&](Server&) { seen.insert(failing::MaskChanges()); };
          const auto post = [&](Server&) {
            for (int i = 0; i < 10; ++i) Need(server->Post(look).ok(), "no task");
          };
          Need(server->Call(post).ok() && server->Call([](Server&) {}).ok(), "no task");
          Say(absl::StrCat(seen.size()));
        }) == "1; exit 0");
}

TEST_CASE("jobs of the host that fill libuv's pool hold up no save") {
  const Place place;
  CHECK(RunHost([&] {
          std::array<uv_work_t, 4> jobs = {};
          for (uv_work_t& job : jobs) {
            uv_queue_work(uv_default_loop(), &job, [](uv_work_t*) { Idle(); }, nullptr);
          }
          const auto group = Must(Group::Start(place.Member()));
          AwaitSlots(*group);
          std::_Exit(0);  // exit() would wait for the jobs.
        }) == "exit 0");
}

TEST_CASE("SIGTERM stops a server and a member, and then the host has its handler back") {
  const bool member_first = GENERATE(false, true);
  const Place place;
  CHECK(RunHost([&] {
          static std::atomic<int> heard = 0;
          signal(SIGTERM, [](int) { ++heard; });
          InMemory<TextMachine> machines;
          std::unique_ptr<Group> group;
          if (member_first) group = Must(Group::Start(place.Member()));
          auto server = Must(Server::Start(place.Alone(7410), machines));
          if (!member_first) group = Must(Group::Start(place.Member()));
          raise(SIGTERM);
          Need(server->Run() == 0 && group->Wait() == 0, "one has halted");
          server.reset();
          raise(SIGTERM);
          Need(heard == 0, "the handler is back too early");
          group.reset();
          raise(SIGTERM);
          Need(heard == 1, "the handler is not back");
        }) == "exit 0");
}

TEST_CASE("a host that hears SIGTERM through libuv does so beside a member, and after it") {
  const Place place;
  CHECK(RunHost([&] {
          auto group = Must(Group::Start(place.Member()));
          uv_signal_t own;
          uv_signal_init(uv_default_loop(), &own);
          uv_signal_start(&own, [](uv_signal_t*, int) { Say("heard"); }, SIGTERM);
          raise(SIGTERM);
          uv_run(uv_default_loop(), UV_RUN_ONCE);
          group->Wait();
          group.reset();
          raise(SIGTERM);
          uv_run(uv_default_loop(), UV_RUN_ONCE);
        }) == "heard; heard; exit 0");
}

TEST_CASE("a forked child owns no slot, and neither its signals nor its end harm the parent") {
  const Place place;
  CHECK(RunHost([&] {
          static std::unique_ptr<Group> group;
          Group::Options options = place.Member();
          options.server.http_port = 7401;
          group = Must(Group::Start(options));
          AwaitSlots(*group);
          Say(EndOf(Fork([] { std::exit(127); }), 10));
          Say(EndOf(Fork([] {
                      Need(!group->TokenFor("key"), "the child has a token");
                      Need(absl::IsFailedPrecondition(group->SetConfig("x").status()), "a config");
                      group->Stop();
                      Need(group->Wait() == 1, "the child has waited");
                      group.reset();
                    }),
                    10));
          const pid_t worker = Fork(Idle);
          kill(worker, SIGTERM);
          Say(EndOf(worker, 10));
          Must(group->SetConfig("the parent goes on"));
          AwaitSlots(*group);
          char answer = 0;
          Need(read(Dial(place.host, 7401, "GET /healthz HTTP/1.1\r\n\r\n"), &answer, 1) == 1, "");
        }) == "exit 127; exit 0; signal 15; exit 0");
}

TEST_CASE("a forked child may destroy a server and its store, and connect a client of its own") {
  const Place place;
  CHECK(RunHost([&] {
          ServerOptions options = place.Alone();
          options.service.grants.gained = [](const Grant&) {};
          auto stores = place.Stores();
          Service* service = nullptr;
          auto server = Must(ServerThread::Start(options, *stores,
                                                 [&](Server& own) { service = &own.service(); }));
          const auto client = place.Connect();
          Must(client->Write("key", "a"));
          Need(Soon([&] { return service->TokenFor("key").has_value(); }), "no token");
          Say(EndOf(Fork([&] {
                      Need(!service->TokenFor("key"), "the child has a token");
                      Need(absl::IsFailedPrecondition(server->Call([](Server&) {})), "a task");
                      server.reset();
                      stores.reset();
                      Must(place.Connect()->Write("key", "b"));
                      std::exit(5);
                    }),
                    10));
          Say(Must(client->Write("key", "c")));
        }) == "exit 5; abc; exit 0");
}

TEST_CASE("SIGTERM stops a forked child's own server and member, and not its parent's") {
  const Place place;
  CHECK(RunHost([&] {
          const auto parent = Must(Group::Start(place.Member()));
          AwaitSlots(*parent);
          Say(EndOf(Fork([&] {
            InMemory<TextMachine> machines;
            auto group = Must(Group::Start(place.Member(7410)));
            auto server = Must(Server::Start(place.Alone(7420), machines));
            raise(SIGTERM);
            Need(server->Run() == 0 && group->Wait() == 0, "one has halted");
            Say("stopped");
            server.reset();
            group.reset();
            raise(SIGINT);
          })));
          Must(parent->SetConfig("the parent goes on"));
          AwaitSlots(*parent);
        }) == "stopped; signal 2; exit 0");
}

TEST_CASE("a forked child of a process that had a store is told that it can open none") {
  const Place place;
  CHECK(RunHost([&] {
          const auto open_store = [&](const char* name) {
            const auto apply = [](SlotData&, std::string_view) { return std::string(); };
            const auto answer = [](const SlotData&, std::string_view) { return std::string(); };
            return RocksStore::Open({.path = place.dir.File(name)}, apply, answer);
          };
          Must(open_store("parent"));
          Say(EndOf(Fork([&] {
                      const absl::Status status = open_store("child").status();
                      Say(absl::StatusCodeToString(status.code()));
                      Need(absl::StrContains(status.message(), "fork before"), "no way out");
                    }),
                    10));
        }) == "FAILED_PRECONDITION; exit 0; exit 0");
}

// Ends the program from a callback, once the object is in its global variable.
struct Ender {
  void operator()() const {
    Need(Soon([] { return armed.load(); }), "not armed");
    if (std::exchange(used, true)) return;
    if (by_exit) std::exit(7);
    destroy();
    destroyed = true;
  }
  // The rest of the main thread. A destroyed object leaves no thread behind.
  [[noreturn]] static void Await() {
    armed = true;
    Need(Soon([&] { return destroyed && EntriesOf("/proc/self/task") == 1; }, 20),
         "the threads go on");
    std::exit(7);
  }

  bool by_exit;
  std::function<void()> destroy;
  static inline std::atomic<bool> armed = false, destroyed = false;
  static inline bool used = false;
};

TEST_CASE("a callback of a global member may call exit(), or destroy the member") {
  const bool by_exit = GENERATE(true, false);
  const std::string callback = GENERATE("gained", "lost", "event");
  CAPTURE(by_exit, callback);
  const Place place;
  CHECK(RunHost([&] {
          static std::unique_ptr<Group> group;
          const auto end = [ender = Ender{by_exit, [] { group.reset(); }}](const auto&) {
            ender();
          };
          Group::Options options = place.Member();
          options.grants.release_timeout = absl::Hours(1);
          if (callback == "gained") options.grants.gained = end;
          if (callback == "lost") options.grants.lost = end;
          if (callback == "event") options.server.on_record_event = end;
          group = Must(Group::Start(options));
          if (callback == "lost") {
            AwaitSlots(*group);
            group->Stop();
          }
          Ender::Await();
        }) == "exit 7");
}

TEST_CASE("a handler may call exit() while main() waits for its global member, which has TLS") {
  const Place place;
  place.MakeCertificate();
  CHECK(RunHost([&] {
          static std::unique_ptr<Group> group;
          static std::atomic<bool> armed = false;
          SecureChannels* const tls_end = Must(place.LoadTls()).release();
          Group::Options options = place.Member();
          options.server.security = tls_end;
          options.grants.gained = [](const Grant&) {
            Soon([] { return armed.load(); });
            std::exit(7);
          };
          group = Must(Group::Start(options));
          Group& member = *group;
          armed = true;
          member.Wait();
        }) == "exit 7");
}

// Newer versions of glibc block a second call of exit() in this way.
TEST_CASE("a handler that never returns does not keep a global member's process from its end") {
  const Place place;
  CHECK(RunHost([&] {
          Group::Options options = place.Member();
          options.handler_timeout = options.grants.release_timeout = absl::Milliseconds(100);
          options.grants.lost = [](const Grant&) { Idle(); };
          static const auto kGroup = Must(Group::Start(options));
          AwaitSlots(*kGroup);
          alarm(15);
        }) == "exit 0");
}

TEST_CASE("a callback that never returns does not hold up exit() under a global server or client") {
  const Place place;
  const pid_t with_server = StartHost([&] {
    static InMemory<TextMachine> machines;
    static std::atomic<bool> blocked = false;
    static const auto kServer = Must(ServerThread::Start(place.Alone(), machines));
    const auto block = [](Server&) {
      blocked = true;
      Idle();
    };
    Need(kServer->Post(block).ok() && Soon([] { return blocked.load(); }), "no task");
  });
  const pid_t with_client = StartHost([&] {
    static const auto kClient =
        Must(Client::Connect({{place.host, 7410}}, {.connect_timeout = {}}));
    Need(kClient->ReadAsync("key", "", [](const auto&) { Idle(); }).ok(), "no read");
  });
  CHECK(EndOf(with_server) == "exit 0");
  CHECK(EndOf(with_client) == "exit 0");
}

TEST_CASE("a member that is no global waits for a handler beyond handler_timeout") {
  const Place place;
  CHECK(RunHost([&] {
          Group::Options options = place.Member();
          options.handler_timeout = options.grants.release_timeout = absl::Milliseconds(10);
          options.grants.lost = [](const Grant&) {
            std::this_thread::sleep_for(std::chrono::seconds(1));
            Say("returned");
          };
          AwaitSlots(*Must(Group::Start(options)));
          Say("destroyed");
        }) == "returned; destroyed; exit 0");
}

TEST_CASE("a global member that releases its slots loses none when main() returns") {
  const Place place;
  CHECK(RunHost([&] {
          Group::Options options = place.Member();
          options.grants.revoked = [](const Grant&, auto release) { std::move(release)(); };
          options.grants.lost = [](const Grant&) { std::_Exit(1); };
          static const auto kGroup = Must(Group::Start(options));
          AwaitSlots(*kGroup);
        }) == "exit 0");
}

TEST_CASE("a task of a global server may call exit(), or destroy the server") {
  const bool by_exit = GENERATE(true, false);
  const Place place;
  CHECK(RunHost([&] {
          static InMemory<TextMachine> machines;
          static std::unique_ptr<ServerThread> server;
          server = Must(ServerThread::Start(place.Alone(), machines));
          const Ender ender{by_exit, [] { server.reset(); }};
          Need(server->Post([&](Server&) { ender(); }).ok(), "no task");
          Ender::Await();
        }) == "exit 7");
}

struct Failing : TextMachine {
  Failing() { on_disk = true; }
  Wait Sync(std::string_view last) override {
    if (applied == 0) return TextMachine::Sync(last);
    return []() -> absl::Status { std::exit(7); };
  }
};

TEST_CASE("a wait for the disk may call exit() under a global server") {
  const Place place;
  CHECK(RunHost([&] {
          static InMemory<Failing> machines;
          static const auto kServer = Must(ServerThread::Start(place.Alone(), machines));
          place.Connect()->Write("key", "x").IgnoreError();
          Idle();
        }) == "exit 7");
}

TEST_CASE("exit() on a disk's thread stops Run() before the older globals are destroyed") {
  const Place place;
  CHECK(RunHost([&] {
          static InMemory<Failing> machines;
          static uv_timer_t timer;
          static std::atomic<int> turns = 0;
          std::atexit([] {
            const int before = turns;
            std::this_thread::sleep_for(std::chrono::milliseconds(300));
            Need(turns == before, "the loop goes on");
          });
          static const auto kServer = Must(Server::Start(place.Alone(), machines));
          uv_timer_init(kServer->loop(), &timer);
          uv_timer_start(&timer, [](uv_timer_t*) { ++turns; }, 5, 5);
          std::thread([&] { place.Connect()->Write("key", "x").IgnoreError(); }).detach();
          kServer->Run();
        }) == "exit 7");
}

TEST_CASE("a handler may call exit() within Run() of a global server with a store") {
  const Place place;
  CHECK(RunHost([&] {
          static std::unique_ptr<StateMachines> stores;
          static std::unique_ptr<Server> server;
          stores = place.Stores();
          ServerOptions options = place.Alone();
          options.service.grants.gained = [](const Grant&) { std::exit(7); };
          server = Must(Server::Start(options, *stores));
          server->Run();
        }) == "exit 7");
}

TEST_CASE("a callback of a global client may call exit(), or destroy the client") {
  const bool by_exit = GENERATE(true, false);
  const bool answered = GENERATE(true, false);
  CAPTURE(by_exit, answered);
  const Place place;
  const pid_t server = !answered ? 0 : StartHost([&] {
    InMemory<TextMachine> machines;
    Must(Server::Start(place.Alone(), machines))->Run();
  });
  CHECK(RunHost([&] {
          static std::unique_ptr<Client> client;
          client = Must(Client::Connect({{place.host, 7400}}, {.connect_timeout = {}}));
          const Ender ender{by_exit, [] { client.reset(); }};
          const auto tell = [](const Client::Result& result) {
            Say(absl::StatusCodeToString(result.status().code()));
          };
          Need(client->ReadAsync("key", "", tell, {.until_not = ""}).ok(), "no read");
          const CallOptions patience = {.timeout = absl::Milliseconds(answered ? 30000 : 50)};
          Need(client->ReadAsync("other", "", [&](const auto&) { ender(); }, patience).ok(), "");
          Ender::Await();
        }) == "CANCELLED; exit 7");
  if (answered) EndOf(server, 0);
}

TEST_CASE("a client that its callback destroys first finishes the other calls of that batch") {
  const bool by_exit = GENERATE(true, false);
  const Place place;
  CHECK(RunHost([&] {
          static std::unique_ptr<Client> client;
          static std::stop_source stop;
          client = Must(Client::Connect({{place.host, 7400}}, {.connect_timeout = {}}));
          const Ender ender{by_exit, [] {
                              client.reset();
                              Say("destroyed");
                            }};
          const auto done = [&](const auto&) {
            Say("done");
            ender();
          };
          for (int i = 0; i < 2; ++i) {
            Need(client->ReadAsync("key", "", done, {.stop = stop.get_token()}).ok(), "no read");
          }
          // On the client's thread, so that both end before its next turn.
          const auto cancel = [](const auto&) { stop.request_stop(); };
          Need(client->ReadAsync("key", "", cancel, {.timeout = absl::Milliseconds(1)}).ok(), "");
          Ender::Await();
        }) == (by_exit ? "done; done; exit 7" : "done; done; destroyed; exit 7"));
}

}  // namespace
}  // namespace clusterkit::hosts
