// Messages between two members of a group beside gRPC's unary calls, and the handover of a member's
// state beside a bare socket. docs/performance.md has the results.
//
//   messages [SECONDS FOR EACH ROW, 2]
//
// Both ends of each pair are in this process, and talk over loopback without TLS.

#include <arpa/inet.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <malloc.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <latch>
#include <memory>
#include <mutex>
#include <optional>
#include <print>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/numbers.h"
#include "clusterkit/server/group.h"

namespace {

namespace ck = clusterkit;
using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;
using namespace std::chrono_literals;

constexpr uint16_t kFirstPort = 7451;
constexpr size_t kObjectBytes = 10'000;

[[noreturn]] void Die(std::string_view why) {
  std::println(stderr, "messages: {}", why);
  std::_Exit(1);
}

// Echoes each message, and keeps objects of equal size.
class Echo final : public ck::StatefulWorker {
 public:
  void OnMessage(ck::GroupMessage message) override { message.Reply(message.data()); }
  std::optional<std::string> Export(ck::SlotId slot) override {
    std::vector<std::string>& objects = slots[slot.value];
    if (objects.empty()) return std::nullopt;
    std::string last = std::move(objects.back());
    objects.pop_back();
    return last;
  }
  absl::Status Import(ck::SlotId slot, std::string_view piece) override {
    slots[slot.value].emplace_back(piece);
    imported += piece.size();
    return absl::OkStatus();
  }
  void Drop(const ck::SlotSet& dropped) override {
    dropped.ForEach([this](ck::SlotId slot) { slots[slot.value].clear(); });
  }

  std::vector<std::vector<std::string>> slots{ck::kSlotCount};
  std::atomic<size_t> imported = 0;
};

void AwaitAllSlots(const ck::Group& group) {
  for (uint16_t slot = 0; slot < ck::kSlotCount; ++slot) {
    while (!group.TokenFor(ck::SlotId{slot})) std::this_thread::sleep_for(200us);
  }
}

// Two members, of which the first has all slots.
struct Pair {
  Pair(const std::string& directory, uint16_t port, bool in_place) {
    ck::Group::Options options;
    options.server.seeds = {{"127.0.0.1", port}, {"127.0.0.1", static_cast<uint16_t>(port + 1)}};
    options.server.directory = directory;
    options.server.log_level = ck::LogLevel::kError;
    options.server.handle_signals = false;
    if (in_place) options.executor = [](auto task) { task(); };
    for (size_t i = 0; i < members.size(); ++i) {
      options.server.port = options.server.seeds[i].port;
      options.worker = &workers.at(i);
      auto started = ck::Group::Start(options);
      if (!started.ok()) Die(started.status().ToString());
      members.at(i) = *std::move(started);
    }
    members[1]->YieldSlots();
    AwaitAllSlots(*members[0]);
  }

  std::array<Echo, 2> workers;
  std::array<std::unique_ptr<ck::Group>, 2> members;
};

// Begins one call, and runs its argument at the call's end.
using Call = std::function<void(std::function<void()>)>;

struct Figures {
  double rate = 0, p99_us = 0, longest_ms = 0;
};

// Keeps `in_flight` calls open while `meanwhile` runs.
Figures Drive(const Call& call, int in_flight, const std::function<void()>& meanwhile) {
  std::mutex mutex;
  std::vector<double> times;
  std::atomic<bool> over = false;
  std::latch ended(in_flight);
  std::function<void()> next = [&] {
    if (over) return ended.count_down();
    call([&, began = Clock::now()] {
      {
        const std::lock_guard lock(mutex);
        times.push_back(Seconds(Clock::now() - began).count());
      }
      next();
    });
  };
  const Clock::time_point began = Clock::now();
  for (int i = 0; i < in_flight; ++i) next();
  meanwhile();
  over = true;
  ended.wait();
  const double took = Seconds(Clock::now() - began).count();
  std::ranges::sort(times);
  return {static_cast<double>(times.size()) / took, times[times.size() * 99 / 100] * 1e6,
          times.back() * 1e3};
}

Call MessagesOf(const ck::Group& sender, size_t bytes) {
  return [&sender, payload = std::string(bytes, 'x'),
          turn = std::make_shared<std::atomic<uint32_t>>()](std::function<void()> then) {
    const ck::SlotId slot{static_cast<uint16_t>((*turn += 7919) % ck::kSlotCount)};
    const absl::Status sent = sender.Send(
        slot, payload,
        [then = std::move(then), bytes = payload.size()](const absl::StatusOr<std::string>& reply) {
          if (!reply.ok() || reply->size() != bytes) Die(reply.status().ToString());
          then();
        },
        absl::Minutes(1));
    if (!sent.ok()) Die(sent.ToString());
  };
}

// gRPC gets raw bytes, so it pays for no serialization. One thread polls each completion queue,
// which is the fastest way to use it on few cores.
class GrpcEcho {
 public:
  GrpcEcho() {
    grpc::ServerBuilder builder;
    int port = 0;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
    builder.RegisterAsyncGenericService(&service_);
    served_ = builder.AddCompletionQueue();
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) Die("gRPC does not start");
    stub_.emplace(grpc::CreateChannel("127.0.0.1:" + std::to_string(port),
                                      grpc::InsecureChannelCredentials()));
    for (int i = 0; i < 128; ++i) Accept();
    for (grpc::CompletionQueue* queue :
         {static_cast<grpc::CompletionQueue*>(served_.get()), &called_})
      pollers_.emplace_back(Poll, queue);
  }
  ~GrpcEcho() {
    server_->Shutdown();
    served_->Shutdown();
    called_.Shutdown();
  }

  Call Calls(size_t bytes) {
    return [this, payload = std::string(bytes, 'x')](std::function<void()> then) {
      struct Open {
        grpc::ClientContext context;
        grpc::ByteBuffer reply;
        grpc::Status status;
      };
      const auto open = std::make_shared<Open>();
      const grpc::Slice slice(payload);
      const auto call =
          stub_->PrepareUnaryCall(&open->context, "/Echo/Echo", {&slice, 1}, &called_);
      call->StartCall();
      call->Finish(&open->reply, &open->status, Step([open, then = std::move(then)] {
        if (!open->status.ok()) Die(open->status.error_message());
        then();
      }));
    };
  }

 private:
  static void* Step(std::function<void()> step) {
    return new std::function<void()>(std::move(step));
  }
  static void Poll(grpc::CompletionQueue* queue) {
    void* tag = nullptr;
    for (bool ok = false; queue->Next(&tag, &ok);) {
      const std::unique_ptr<std::function<void()>> step(static_cast<std::function<void()>*>(tag));
      if (ok) (*step)();
    }
  }
  void Accept() {
    struct Open {
      grpc::GenericServerContext context;
      grpc::GenericServerAsyncReaderWriter stream{&context};
      grpc::ByteBuffer bytes;
    };
    const auto open = std::make_shared<Open>();
    const auto reply = [open] {
      open->stream.WriteAndFinish(open->bytes, {}, grpc::Status::OK, Step([open] {}));
    };
    service_.RequestCall(&open->context, &open->stream, served_.get(), served_.get(),
                         Step([this, open, reply] {
                           Accept();
                           open->stream.Read(&open->bytes, Step(reply));
                         }));
  }

  grpc::AsyncGenericService service_;
  std::unique_ptr<grpc::ServerCompletionQueue> served_;
  grpc::CompletionQueue called_;
  std::unique_ptr<grpc::Server> server_;
  std::optional<grpc::GenericStub> stub_;
  std::vector<std::jthread> pollers_;
};

// Returns the seconds in which one thread sends so many bytes to another. If that one `keeps`
// them, it pays for new memory as an import does.
double BareSocket(size_t bytes, bool keeps) {
  sockaddr_in address{
      .sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  socklen_t size = sizeof address;
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  const int listener = socket(AF_INET, SOCK_STREAM, 0), out = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, any, size) != 0 || listen(listener, 1) != 0 ||
      getsockname(listener, any, &size) != 0 || connect(out, any, size) != 0)
    Die("no socket on loopback");
  const int in = accept(listener, nullptr, nullptr);
  const std::string data(bytes, 'x');
  const Clock::time_point began = Clock::now();
  std::jthread writer([&] {
    for (std::string_view rest = data; !rest.empty();) {
      const ssize_t sent = write(out, rest.data(), std::min<size_t>(rest.size(), 256 << 10));
      if (sent <= 0) Die("a write has failed");
      rest.remove_prefix(static_cast<size_t>(sent));
    }
    close(out);
  });
  std::string buffer(256 << 10, 0);
  std::vector<std::string> kept;
  for (ssize_t got = 0; (got = read(in, buffer.data(), buffer.size())) > 0;) {
    for (size_t at = 0; keeps && std::cmp_less(at, got); at += kObjectBytes)
      kept.emplace_back(buffer, at, std::min(kObjectBytes, static_cast<size_t>(got) - at));
  }
  const double took = Seconds(Clock::now() - began).count();
  close(in);
  close(listener);
  return took;
}

size_t HeapBytes() {
  const struct mallinfo2 heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

// `from` has all slots, and no handler of it runs. Afterwards the same is true again.
void HandOver(ck::Group& from, Echo& giver, ck::Group& to, Echo& taker, size_t bytes) {
  for (size_t i = 0; i < bytes / kObjectBytes; ++i)
    giver.slots[i * 7919 % ck::kSlotCount].emplace_back(kObjectBytes, 'x');
  const auto move = [&](ck::Group& owner, ck::Group& next, Echo& worker) {
    worker.imported = 0;
    const Clock::time_point began = Clock::now();
    owner.YieldSlots();
    next.TakeSlots();
    AwaitAllSlots(next);
    if (worker.imported != bytes) Die("state is lost");
    return Seconds(Clock::now() - began).count();
  };
  const double took = move(from, to, taker);
  malloc_trim(0);
  const double kept_in = BareSocket(bytes, /*keeps=*/true);
  // The way back has a caller, and a thread that watches the heap.
  const size_t before = HeapBytes();
  size_t most = before;
  std::jthread watcher([&most](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(20ms))
      most = std::max(most, HeapBytes());
  });
  const Figures calls = Drive(MessagesOf(from, 100), 1, [&] { move(to, from, giver); });
  watcher = {};
  for (auto& objects : giver.slots) objects.clear();
  const double megabytes = static_cast<double>(bytes) / 1e6;
  std::println("{:8.0f} {:9.0f} {:18.0f} {:14.0f} {:17.1f} {:10.1f}", megabytes, megabytes / took,
               megabytes / kept_in, megabytes / BareSocket(bytes, /*keeps=*/false),
               calls.longest_ms, static_cast<double>(most - before) / (1 << 20));
}

}  // namespace

int main(int argc, char** argv) {
  double seconds = 2;
  if (argc > 2 || (argc == 2 && (!absl::SimpleAtod(argv[1], &seconds) || !(seconds > 0)))) {
    const bool help = std::string_view(argv[1]) == "--help";
    std::println(help ? stdout : stderr, "usage: messages [SECONDS FOR EACH ROW]");
    return help ? 0 : 2;
  }
  std::string directory = std::filesystem::temp_directory_path() / "clusterkit-XXXXXX";
  if (mkdtemp(directory.data()) == nullptr) Die("no temporary directory");
  const absl::Cleanup remove = [&directory] { std::filesystem::remove_all(directory); };
  Pair usual(directory, kFirstPort, /*in_place=*/false);
  const Pair in_place(directory, kFirstPort + 2, /*in_place=*/true);

  std::println("calls a second, and their 99th percentile in microseconds");
  std::println("   bytes in flight |  handlers' thread | executor in place |              gRPC");
  GrpcEcho grpc;
  const auto wait = [seconds] { std::this_thread::sleep_for(Seconds(seconds)); };
  for (const size_t bytes : {size_t{100}, size_t{64} << 10}) {
    for (const int in_flight : {1, 64}) {
      std::print("{:8} {:9}", bytes, in_flight);
      for (const Call& call : {MessagesOf(*usual.members[1], bytes),
                               MessagesOf(*in_place.members[1], bytes), grpc.Calls(bytes)}) {
        const Figures figures = Drive(call, in_flight, wait);
        std::print(" | {:9.0f} {:7.0f}", figures.rate, figures.p99_us);
      }
      std::println("");
    }
  }
  std::println(
      "\nstate MB      MB/s  socket that keeps  that discards  longest pause ms  extra MiB");
  for (const size_t bytes : {size_t{10'000'000}, size_t{1'000'000'000}})
    HandOver(*usual.members[0], usual.workers[0], *usual.members[1], usual.workers[1], bytes);
}
