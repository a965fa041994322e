// Framed connections to the client port: who is admitted, and what a peer can make a server hold.

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/match.h"
#include "adapters/uv/raw_socket.h"
#include "client/connection.h"
#include "client/pki.h"
#include "process/line_clients.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

using client::Connection;
using namespace std::string_literals;

constexpr absl::Duration kLong = absl::Seconds(30);

// A client port whose handlers echo. It takes each peer to be at `peer_host`.
class EchoPort : public FrameHandler {
 public:
  explicit EchoPort(ServerOptions options = {}, const std::string& peer_host = "127.0.0.1")
      : options_(std::move(options)) {
    thread_.Run([&] {
      clients_ = std::make_unique<Port>(
          thread_.loop(), options_,
          [this](std::function<void()> then) {
            thread_.event_loop().Post([this, then = std::move(then)] {
              if (clients_ != nullptr) then();
            });
          },
          [this] { return options_.node.open_bus; });
      clients_->peer_host = peer_host;
      clients_->set_handler([](std::string_view line, Service::Done reply) {
        reply({Outcome::Kind::kDone, std::string(line), {}});
      });
      clients_->framed().Serve(StreamRole::kOperator, this);
      if (options_.serve_clients) clients_->framed().Serve(StreamRole::kClient, this);
      tick_ = std::make_unique<uv::Ticker>(thread_.loop(), absl::Milliseconds(5),
                                           [this] { clients_->Tick(); });
      clients_->Listen({"127.0.0.1", 0}).IgnoreError();
      port = clients_->port();
    });
    REQUIRE(port != 0);
  }
  ~EchoPort() override {
    thread_.Run([this] {
      tick_.reset();
      clients_.reset();
    });
  }

  absl::StatusOr<std::unique_ptr<Connection>> Open(StreamRole role,
                                                   SecureChannels* security = nullptr) const {
    return Connection::Open({"127.0.0.1", port}, role, security, kLong);
  }
  // The error that a peer gets who asks for an echo.
  absl::Status Try(StreamRole role, SecureChannels* security = nullptr) const {
    const auto connection = Open(role, security);
    if (!connection.ok()) return connection.status();
    const std::string frame = "\0\n"s + std::string(100'000, 'x');
    (*connection)->Send(frame).IgnoreError();
    const absl::StatusOr<std::string> echo = (*connection)->Receive(kLong);
    return !echo.ok() || *echo == frame ? echo.status() : absl::DataLossError("another echo");
  }
  RawSocket Say(const std::string& bytes) const {
    RawSocket peer;
    peer.Connect(port);
    peer.Send(bytes);
    return peer;
  }
  bool AwaitClosed(int count) const {
    for (int i = 0; i < 30'000 && closed < count; ++i) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return closed == count;
  }

  void OnFrame(LinkId link, std::string_view frame) override {
    FramedConnections& framed = clients_->framed();
    for (int i = 0; frame == "flood" && i < 14; ++i) framed.Send(link, std::string(1 << 20, 'x'));
    framed.Send(link, frame);
    if (frame == "bye") framed.Close(link);
  }
  void OnBadFrame(LinkId link, const absl::Status& why) override {
    clients_->framed().Send(link, std::string(why.message()));
  }
  void OnClosed(LinkId /*link*/) override { ++closed; }

  uint16_t port = 0;
  std::atomic<int> closed = 0;

 private:
  struct Port : LineClients {
    using LineClients::LineClients;
    LinkId OnAccept(const std::string& /*real*/) override {
      return LineClients::OnAccept(peer_host);
    }
    std::string peer_host;
  };

  const ServerOptions options_;
  std::unique_ptr<Port> clients_;
  std::unique_ptr<uv::Ticker> tick_;
  uv::LoopThread thread_;
};

bool Says(const absl::Status& status, absl::StatusCode code, const char* words) {
  UNSCOPED_INFO(status);
  return status.code() == code && absl::StrContains(status.message(), words);
}

TEST_CASE("Frames and lines share a port, and only a preface at the very start makes frames") {
  const EchoPort server;
  CHECK(server.Try(StreamRole::kOperator) == absl::OkStatus());
  CHECK(server.AwaitClosed(1));
  for (const std::string& line :
       {"\0\n"s, "\0clusterkit\n"s, "\0clusterkit/1 Client\n"s,
        "\0clusterkit/"s + std::string(80, 'a') + "\n", "a\n\0clusterkit/1 operator\n"s}) {
    CHECK(server.Say(line).Receive(line.size()) == line);
  }
  RawSocket ends = server.Say("\0cluster"s);
  shutdown(ends.fd(), SHUT_WR);
  CHECK(ends.Receive(100) == "REFUSED the last request does not end with a line break\n");

  RawSocket slow = server.Say("");
  for (const char c : "\0clusterkit/1 operator\n"s + Framed("bye")) slow.Send({c});
  CHECK(slow.Receive(100) == "clusterkit/1 plain\n" + Framed("bye"));
}

TEST_CASE("A later version, and a role that is not served, are refused with the way out") {
  const EchoPort server;
  CHECK(absl::StartsWith(server.Say("\0clusterkit/2 client\n"s).Receive(1000),
                         "clusterkit/1 unsupported this server speaks version 1"));
  CHECK(Says(server.Try(StreamRole::kClient), absl::StatusCode::kFailedPrecondition,
             "ServerOptions::serve_clients"));
}

TEST_CASE("An operator on another machine needs an open bus or a certificate") {
  ServerOptions options;
  options.serve_clients = true;
  const EchoPort closed(options, "192.0.2.1");
  CHECK(Says(closed.Try(StreamRole::kOperator), absl::StatusCode::kPermissionDenied, "--open-bus"));
  options.open_clients = true;
  CHECK(absl::IsPermissionDenied(EchoPort(options, "192.0.2.1").Try(StreamRole::kOperator)));
  options.node.open_bus = true;
  CHECK(EchoPort(options, "192.0.2.1").Try(StreamRole::kOperator) == absl::OkStatus());
  options.serve_operators = false;
  CHECK(Says(EchoPort(options).Try(StreamRole::kOperator), absl::StatusCode::kPermissionDenied,
             "--no-operators"));
}

TEST_CASE("A client on another machine is refused unless the port was opened") {
  ServerOptions options;
  options.serve_clients = true;
  options.node.node_timeout = absl::Seconds(2);
  const EchoPort closed(options, "192.0.2.1");
  CHECK(
      Says(closed.Try(StreamRole::kClient), absl::StatusCode::kPermissionDenied, "--open-clients"));
  CHECK_THAT(closed.Say("a\n").Receive(1000),
             Catch::Matchers::StartsWith("REFUSED ") && Catch::Contains("--open-clients"));
  CHECK(closed.Say("").Receive(1).empty());  // A silent one does not keep its connection.

  (GENERATE(false, true) ? options.open_clients : options.node.open_bus) = true;
  const EchoPort open(options, "192.0.2.1");
  CHECK(open.Try(StreamRole::kClient) == absl::OkStatus());
  CHECK(open.Say("a\n").Receive(2) == "a\n");
}

TEST_CASE("No line of a browser's request is executed") {
  ServerOptions options;
  options.node.max_frame_bytes = 64 << 10;
  const EchoPort server(options);
  for (const std::string& first :
       {"POST / HTTP/1.1"s, "SET /a HTTP/1.1"s, "OPTIONS * HTTP/1.0"s, "\x16\x03\x01"s,
        "POST /" + std::string(70'000, 'a') + " HTTP/1.1"}) {
    CHECK(server.Say(first + "\r\nHost: a\r\n\r\nLEAVE\n").Receive(1000) ==
          "REFUSED this port speaks neither HTTP nor HTTPS: see --http-port\n");
  }
  for (const std::string& lines : {"SET version HTTP/1.1\n"s, "GET /a\n"s, "a\nGET / HTTP/1.1\n"s})
    CHECK(server.Say(lines).Receive(lines.size()) == lines);
}

TEST_CASE("Where clients need TLS, the node's own machine makes no operator") {
  Pki pki;
  const auto for_clients = pki.End("node");
  ServerOptions options;
  options.client_security = for_clients.get();
  CHECK(Says(EchoPort(options).Try(StreamRole::kOperator), absl::StatusCode::kPermissionDenied,
             "CLUSTER_PEM"));
}

TEST_CASE("Where clients need TLS, a stranger neither operates nor keeps a connection") {
  Pki pki;
  const auto for_clients = pki.End("node");
  ServerOptions options;
  options.client_security = for_clients.get();
  options.node.open_bus = true;
  options.node.node_timeout = absl::Seconds(1);
  options.max_clients = 2;
  const EchoPort server(options, "192.0.2.1");
  RawSocket silent = server.Say("\0"s), other = server.Say("\0clu"s);
  CHECK(silent.Receive(1).empty());
  CHECK(other.Receive(1).empty());
  CHECK(Says(server.Try(StreamRole::kOperator), absl::StatusCode::kPermissionDenied, "TLS"));
}

TEST_CASE("With TLS a client's certificate makes no operator, and nobody goes on in the clear") {
  Pki pki;
  const auto node = pki.End("node", "node", tls::Admission::kNodes);
  const auto for_clients = pki.End("node");
  const auto client = pki.End("client", "node");
  ServerOptions options;
  options.serve_clients = true;
  constexpr auto kDenied = absl::StatusCode::kPermissionDenied;
  CHECK(Says(EchoPort(options).Try(StreamRole::kClient, client.get()), kDenied, "offers no TLS"));

  options.security = node.get();
  options.client_security = for_clients.get();
  const EchoPort server(options, GENERATE("127.0.0.1", "192.0.2.1"));
  CHECK(server.Try(StreamRole::kOperator, node.get()) == absl::OkStatus());
  CHECK(server.Try(StreamRole::kClient, client.get()) == absl::OkStatus());
  CHECK(Says(server.Try(StreamRole::kOperator, client.get()), kDenied, "TLS"));
  CHECK(Says(server.Try(StreamRole::kClient, Pki().End("client").get()), kDenied, "TLS"));
  CHECK(Says(server.Try(StreamRole::kOperator), kDenied, "requires TLS"));
  CHECK(Says(server.Try(StreamRole::kClient), kDenied, "requires TLS"));
  CHECK(server.Say("a\n").Receive(100) ==
        "REFUSED this server takes framed clients with TLS only\n");
}

TEST_CASE("Handshakes are limited in number and in time") {
  Pki pki;
  const auto node = pki.End("node");
  ServerOptions options;
  options.security = node.get();
  options.node.node_timeout = absl::Seconds(2);
  options.node.max_anonymous_links = 1;
  const EchoPort server(options);
  RawSocket silent = server.Say("\0clusterkit/1 operator\n"s);
  CHECK(silent.Receive(17) == "clusterkit/1 tls\n");
  CHECK(Says(server.Try(StreamRole::kOperator, node.get()), absl::StatusCode::kResourceExhausted,
             "max_anonymous_links"));
  CHECK(silent.Receive(1).empty());
  CHECK(server.Try(StreamRole::kOperator, node.get()) == absl::OkStatus());
}

TEST_CASE("A frame may be as long as the limit, and the next longer one is refused by name") {
  const EchoPort server;
  const auto connection = server.Open(StreamRole::kOperator);
  REQUIRE(connection.ok());
  const std::string longest(Options().max_frame_bytes, 'x');
  CHECK(absl::IsDeadlineExceeded((*connection)->Receive(absl::Milliseconds(1)).status()));
  CHECK((*connection)->Send(longest).ok());
  CHECK(((*connection)->Receive(kLong).value_or("") == longest));
  CHECK((*connection)->Send(longest + "x").ok());
  CHECK((*connection)->Receive(kLong).value_or("") ==
        "a frame of 1048577 bytes, the limit is 1048576");
  CHECK(absl::IsUnavailable((*connection)->Receive(kLong).status()));
}

TEST_CASE("Framed connections count among the clients, and their unread bytes too") {
  ServerOptions options;
  options.max_clients = 1;
  options.max_unread_bytes = 1 << 20;
  const EchoPort server(options);
  const auto first = server.Open(StreamRole::kOperator);
  REQUIRE(first.ok());
  CHECK(
      Says(server.Try(StreamRole::kOperator), absl::StatusCode::kResourceExhausted, "max_clients"));
  CHECK((*first)->Send("flood").ok());
  CHECK(server.AwaitClosed(1));
  CHECK(server.Try(StreamRole::kOperator) == absl::OkStatus());
}

TEST_CASE("A server that does not know the preface is named as such, and its words stay text") {
  std::string wire;
  FramedStream stream = FramedStream::Dial(StreamRole::kClient, nullptr, wire);
  CHECK(Says(stream.Receive("-ERR \x1b[2J\n", wire), absl::StatusCode::kFailedPrecondition,
             "it says: -ERR ?[2J"));
  stream = FramedStream::Dial(StreamRole::kClient, nullptr, wire);
  CHECK(stream.Receive(std::string(1024, 'x'), wire).ok());
  CHECK(absl::IsFailedPrecondition(stream.Receive("x", wire)));
}

}  // namespace
}  // namespace clusterkit
