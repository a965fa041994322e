// What a server keeps for clients that have had their answers.

#include <malloc.h>
#include <uv.h>

#include <string>
#include <tuple>

#include "adapters/wire/client_codec.h"
#include "client/connection.h"
#include "process/framed_connections.h"
#include "server/hosts.h"
#include "support/certificates.h"

namespace clusterkit::hosts {
namespace {

size_t AllocatedBytes() {
  const struct mallinfo2 info = mallinfo2();
  return info.uordblks + info.hblkhd;
}

void AskInFrames(const Place& place, SecureChannels* security, const std::string& query) {
  auto connection = Must(client::Connection::Open({place.host, 7400}, StreamRole::kClient, security,
                                                  absl::Seconds(30)));
  const client::Requests requests{.requests = {{.number = 1, .slot = SlotId{1}, .data = query}}};
  Need(connection->Send(client::Encode(requests)).ok(), "not sent");
  while (
      Must(client::DecodeAnswers(Must(connection->Receive(absl::Seconds(30))))).answers.empty()) {
  }
  std::ignore = connection.release();
}

void AskInALine(const Place& place, const std::string& query) {
  char answer = 0;
  Need(read(Dial(place.host, 7400, query + "\n"), &answer, 1) == 1, "no answer");
}

TEST_CASE("an idle client holds no memory for the requests that it has made") {
  constexpr size_t kClients = 200;
  const std::string kind = GENERATE("lines", "frames", "TLS");
  const size_t request_bytes = GENERATE(60'000, 500'000);
  CAPTURE(kind, request_bytes);
  const Place place;
  place.MakeCertificate();
  const std::string end = RunHost([&] {
    const auto tls = kind == "TLS" ? Must(place.LoadTls()) : nullptr;
    InMemory<TextMachine> machines;
    ServerOptions options = place.Alone();
    options.client_security = tls.get();
    const auto server = Must(ServerThread::Start(options, machines, [](Server& own) {
      own.OnRequest([](std::string_view, Service::Done reply) { reply({}); });
    }));
    Must(place.Connect(tls.get())->Write("key", "x"));
    const pid_t clients = Fork([&] {
      const std::string query(request_bytes, 'q');
      for (size_t i = 0; i < kClients; ++i) {
        kind == "lines" ? AskInALine(place, query) : AskInFrames(place, tls.get(), query);
      }
      raise(SIGSTOP);
    });
    int status = 0;
    Need(waitpid(clients, &status, WUNTRACED) == clients && WIFSTOPPED(status), "no clients");
    // What the server frees when the clients go is what it has held for them.
    const auto at_rest = [&] {
      size_t bytes = 0;
      Need(server->Call([&](Server&) { bytes = AllocatedBytes(); }).ok(), "no task");
      return bytes;
    };
    const size_t held = at_rest();
    EndOf(clients, 0);
    Need(Soon([&] { return EntriesOf("/proc/self/fd") < kClients / 4; }), "the clients stay");
    const size_t each = (held - std::min(held, at_rest())) / kClients;
    if (each >= (tls != nullptr ? 32U : 4U) << 10) Say(absl::StrCat(each, " bytes each"));
  });
  CHECK(end == "exit 0");
}

TEST_CASE("a connection that its last frame has paused holds no memory for that frame") {
  struct Pausing : FrameHandler {
    void OnFrame(LinkId link, std::string_view /*frame*/) override {
      Say("frame");
      port->SetReading(link, false);
    }
    void OnClosed(LinkId /*link*/) override {}
    FramedPort* port = nullptr;
  };
  CHECK(RunHost([] {
          const ServerOptions options;
          uv::Transport transport(uv_default_loop(), options.node);
          FramedConnections connections(options, {.transport = &transport,
                                                  .now = [] { return Instant(); },
                                                  .later = [](const auto& then) { then(); },
                                                  .bus_is_open = [] { return true; },
                                                  .on_sent = [](size_t) {}});
          Pausing handler;
          handler.port = &connections;
          connections.Serve(StreamRole::kClient, &handler);
          std::string preface, frame;
          FramedStream::Dial(StreamRole::kClient, nullptr, preface);
          connections.Adopt(LinkId{1}, "", FramedStream::ReadPreface(preface), preface);
          AppendFramePrefix(500'000, frame);
          frame.append(500'000, 'q');
          const size_t before = AllocatedBytes();
          connections.OnBytes(LinkId{1}, frame);
          connections.SetReading(LinkId{1}, true);
          Need(AllocatedBytes() < before + 4096, "the frame is held");
        }) == "frame; exit 0");
}

TEST_CASE("a link between nodes keeps its buffer for the next frame") {
  struct Counting : Transport::Handler {
    LinkId OnAccept(const std::string& /*peer_host*/) override { return LinkId{1}; }
    void OnLinkUp(LinkId /*link*/) override {}
    void OnLinkDown(LinkId /*link*/, LinkDownCause, const absl::Status& /*why*/) override {}
    void OnFrame(LinkId /*link*/, std::string_view /*frame*/) override { ++frames; }
    void OnBadFrame(LinkId /*link*/, const absl::Status& why) override {
      Need(false, why.ToString());
    }
    int frames = 0;
  };
  const Place place;
  CHECK(RunHost([&] {
          constexpr size_t kFrameBytes = 30'000;
          Counting handler;
          uv::Transport transport(uv_default_loop(), Options());
          Need(transport.Listen({place.host, 7400}, &handler).ok(), "no port");
          std::string frames;
          for (const size_t size : {size_t{1}, kFrameBytes}) {
            AppendFramePrefix(size, frames);
            frames.append(size, 'q');
          }
          const size_t before = AllocatedBytes();
          Dial(place.host, 7400, frames);
          while (handler.frames < 2) uv_run(uv_default_loop(), UV_RUN_ONCE);
          Need(AllocatedBytes() >= before + kFrameBytes, "the buffer is gone");
        }) == "exit 0");
}

}  // namespace
}  // namespace clusterkit::hosts
