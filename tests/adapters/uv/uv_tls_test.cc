// uv::Transport with secure channels.

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "adapters/transport_contract.h"
#include "adapters/uv/address.h"
#include "adapters/uv/raw_socket.h"
#include "adapters/uv/uv_runner.h"
#include "clusterkit/tls/tls.h"
#include "clusterkit/uv/uv.h"
#include "support/catch.h"
#include "support/certificates.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

using tls::Admission;
using tls::Files;

// The one file of a cluster.
struct Secret {
  Secret() { WriteTextFile(files.ca, Authority("cluster").OneForAll()); }
  std::unique_ptr<tls::Channels> Load() const {
    auto loaded = tls::Channels::Load(files);
    REQUIRE(loaded.status() == absl::OkStatus());
    return *std::move(loaded);
  }

  TempDir dir;
  Files files{dir.File("c.pem"), dir.File("c.pem"), dir.File("c.pem")};
};

class SecureTransports : public TransportsUnderTest {
 public:
  explicit SecureTransports(const Options& options)
      : security_(Secret().Load()),
        a_(runner_.loop(), options, security_.get()),
        b_(runner_.loop(), options, security_.get()) {}
  Transport& a() override { return a_; }
  Transport& b() override { return b_; }
  Endpoint ListenA() override { return {"127.0.0.1", 0}; }
  Endpoint ListenB() override { return {"127.0.0.1", 0}; }
  Endpoint ReachA() override { return {"127.0.0.1", a_.port()}; }
  Endpoint Nobody() override { return {"127.0.0.1", nobody_}; }
  bool RunUntil(const std::function<bool()>& done) override { return runner_.RunUntil(done); }

 private:
  UvRunner runner_;
  const std::unique_ptr<tls::Channels> security_;
  uv::Transport a_, b_;
  RawSocket refusing_;
  const uint16_t nobody_ = refusing_.Bind();
};

TEST_CASE("uv::Transport with TLS is a transport") {
  TestTransport([](const Options& options) { return std::make_unique<SecureTransports>(options); });
}

class StrangersToo : public RecordingHandler {
 public:
  void OnStranger(const std::string& peer_host, const absl::Status& why) override {
    strangers.emplace_back(peer_host + ": " + std::string(why.message()));
  }
  std::vector<std::string> strangers;
};

Options OptionsWith(absl::Duration node_timeout) {
  Options options = TransportTestOptions();
  options.node_timeout = node_timeout;
  return options;
}

// For tests in which a crowd takes its time to come, and no handshake may time out meanwhile.
constexpr absl::Duration kPatient = absl::Minutes(1);

struct Fixture {
  explicit Fixture(absl::Duration node_timeout = TransportTestOptions().node_timeout)
      : options(OptionsWith(node_timeout)) {
    REQUIRE(transport.Listen({"127.0.0.1", 0}, &handler) == absl::OkStatus());
  }
  Endpoint Here() const { return {"127.0.0.1", transport.port()}; }
  const RecordingHandler::Down& WaitForDown(RecordingHandler& of, LinkId link) {
    REQUIRE(runner.RunUntil([&] { return of.FindDown(link) != nullptr; }));
    return *of.FindDown(link);
  }

  Secret secret;
  std::unique_ptr<tls::Channels> security = secret.Load();
  UvRunner runner;
  StrangersToo handler;
  Options options;
  uv::Transport transport{runner.loop(), options, security.get()};
};

TEST_CASE("a handler hears of no link of a stranger, and of strangers now and then") {
  Fixture f;
  const auto foreign = Secret().Load();
  RecordingHandler at_stranger;
  uv::Transport stranger(f.runner.loop(), f.options, foreign.get());
  REQUIRE(stranger.DialOnly(&at_stranger) == absl::OkStatus());
  for (uint64_t i = 1; i <= 5; ++i) {
    stranger.Dial(LinkId{i}, f.Here());
    CHECK(f.WaitForDown(at_stranger, LinkId{i}).cause == LinkDownCause::kUntrusted);
  }
  CHECK(f.handler.accepted.empty());
  // The dialler has refused us first, and says so.
  REQUIRE(f.handler.strangers.size() == 1);
  CHECK(f.handler.strangers[0].find("127.0.0.1: TLS: it refuses this end") == 0);
}

TEST_CASE("an end that speaks TLS and one that does not tell each other apart") {
  Fixture f;
  StrangersToo at_open;
  uv::Transport open(f.runner.loop(), f.options);
  REQUIRE(open.Listen({"127.0.0.1", 0}, &at_open) == absl::OkStatus());
  SECTION("in the clear to TLS") {
    open.Dial(LinkId{1}, f.Here());
    REQUIRE(f.runner.RunUntil([&] { return at_open.IsUp(LinkId{1}); }));
    open.Send(LinkId{1}, "hello");
    REQUIRE(f.runner.RunUntil([&] { return !f.handler.strangers.empty(); }));
    CHECK(f.handler.strangers[0] == "127.0.0.1: TLS: it does not speak TLS");
    CHECK(f.handler.accepted.empty());
  }
  SECTION("TLS to in the clear") {
    f.transport.Dial(LinkId{1}, {"127.0.0.1", open.port()});
    REQUIRE(f.runner.RunUntil([&] { return !at_open.bad_frames.empty(); }));
    CHECK(std::string(at_open.bad_frames[0].second.message()).find("speaks TLS") !=
          std::string::npos);
    open.Close(at_open.bad_frames[0].first);
    CHECK(f.WaitForDown(f.handler, LinkId{1}).cause == LinkDownCause::kReset);
    CHECK_FALSE(f.handler.IsUp(LinkId{1}));
  }
}

TEST_CASE("silent strangers keep nobody out, and are gone after a while") {
  Fixture f;
  std::vector<RawSocket> silent(f.options.max_anonymous_links + 44);
  for (RawSocket& each : silent) {
    each.Connect(f.transport.port());
    uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  }
  f.transport.Dial(LinkId{1}, f.Here());
  REQUIRE(f.runner.RunUntil([&] { return f.handler.IsUp(LinkId{1}); }));
  REQUIRE(f.runner.RunUntil([&] { return f.handler.accepted.size() == 1; }));
  f.transport.Send(LinkId{1}, "hello");
  REQUIRE(f.runner.RunUntil([&] { return f.handler.frames.size() == 1; }));
  // The oldest had to go; the others time out.
  CHECK(silent.front().Receive(1).empty());
  REQUIRE(f.runner.RunUntil([&] { return !f.handler.strangers.empty(); }));
  CHECK(f.handler.strangers[0] == "127.0.0.1: the peer has not proven who it is in time");
  CHECK(f.handler.accepted.size() == 1);
}

TEST_CASE("who knocks without pause keeps out nobody but himself") {
  Fixture f;
  RawSocket far_away;
  far_away.Connect(f.transport.port());
  std::vector<RawSocket> crowd(f.options.max_anonymous_links + 44);
  for (RawSocket& each : crowd) {
    each.ComeFrom(2);
    each.Connect(f.transport.port());
    uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  }
  CHECK(crowd.front().Receive(1).empty());
  char byte = 0;
  CHECK(recv(far_away.fd(), &byte, 1, MSG_DONTWAIT) < 0);  // Zero if it had been closed.
}

// The other end of a handshake, step by step.
struct HalfProven {
  HalfProven(Fixture& f, uint8_t host) : channel(f.security->Dial()) {
    socket.ComeFrom(host);
    socket.Connect(f.transport.port());
  }
  void SayHello() { Go({}); }
  void GoOn() { Go(socket.Receive(Waiting())); }
  void Go(const std::string& received) {
    std::string plain, wire;
    REQUIRE(channel->Receive(received, plain, wire) == absl::OkStatus());
    socket.Send(wire);
  }
  // Bytes to receive; -1: none, 0: it was closed.
  ssize_t Waiting() const {
    char bytes[8192];
    return recv(socket.fd(), bytes, sizeof(bytes), MSG_PEEK | MSG_DONTWAIT);
  }

  std::unique_ptr<SecureChannel> channel;
  RawSocket socket;
};

TEST_CASE("a crowd of the same address pushes out nobody who has got on") {
  Fixture f(kPatient);
  HalfProven honest(f, 1);
  honest.SayHello();
  REQUIRE(f.runner.RunUntil([&] { return honest.Waiting() > 0; }));
  std::vector<RawSocket> silent(f.options.max_anonymous_links + 44);
  for (RawSocket& each : silent) {
    each.Connect(f.transport.port());
    uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  }
  honest.GoOn();
  CHECK(f.runner.RunUntil([&] { return f.handler.accepted.size() == 1; }));
}

TEST_CASE("those who begin a handshake and do not end it keep nobody out") {
  Fixture f(kPatient);
  std::vector<std::unique_ptr<HalfProven>> crowd;
  for (size_t i = 0; i < f.options.max_anonymous_links; ++i) {
    crowd.push_back(std::make_unique<HalfProven>(f, 1));
    crowd.back()->SayHello();
    REQUIRE(f.runner.RunUntil([&] { return crowd.back()->Waiting() > 0; }));
  }
  f.transport.Dial(LinkId{1}, f.Here());
  CHECK(f.runner.RunUntil([&] { return f.handler.accepted.size() == 1; }));
}

TEST_CASE("where a node was before strangers of many addresses do not take its place or its turn") {
  Fixture f(kPatient);
  f.transport.Dial(LinkId{1}, f.Here());
  REQUIRE(f.runner.RunUntil([&] { return f.handler.accepted.size() == 1; }));
  std::vector<std::unique_ptr<HalfProven>> strangers;
  const auto come = [&](uint8_t host) {
    strangers.push_back(std::make_unique<HalfProven>(f, host));
    uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  };
  for (uint8_t host = 2; host < 30; ++host) come(host);
  HalfProven node(f, 1);
  uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  SECTION("turn") {
    for (const auto& each : strangers) each->SayHello();
    node.SayHello();
    REQUIRE(f.runner.RunUntil([&] { return node.Waiting() > 0; }));
    const auto heard = std::count_if(strangers.begin(), strangers.end(),
                                     [](const auto& each) { return each->Waiting() > 0; });
    CHECK(heard < 10);
  }
  SECTION("place") {
    const HalfProven second(f, 1), third(f, 1), fourth(f, 1);
    for (size_t i = 0; i < 2 * f.options.max_anonymous_links; ++i) {
      come(static_cast<uint8_t>(30 + i % 200));
    }
    CHECK(node.Waiting() < 0);
  }
}

TEST_CASE("a crowd of one address does not take the turns of another") {
  Fixture f(kPatient);
  std::vector<std::unique_ptr<HalfProven>> crowd;
  for (int i = 0; i < 30; ++i) {
    crowd.push_back(std::make_unique<HalfProven>(f, 2));
    uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  }
  HalfProven honest(f, 3);
  uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  for (const auto& each : crowd) each->SayHello();
  honest.SayHello();
  REQUIRE(f.runner.RunUntil([&] { return honest.Waiting() > 0; }));
  const auto heard = std::count_if(crowd.begin(), crowd.end(),
                                   [](const auto& each) { return each->Waiting() > 0; });
  CHECK(heard < 10);
}

TEST_CASE("a crowd at the address of a node keeps no newcomer out") {
  Fixture f(kPatient);
  f.transport.Dial(LinkId{1}, f.Here());
  REQUIRE(f.runner.RunUntil([&] { return f.handler.accepted.size() == 1; }));
  HalfProven newcomer(f, 2);
  std::vector<std::unique_ptr<HalfProven>> crowd;
  for (size_t i = 0; i < f.options.max_anonymous_links + 44; ++i) {
    crowd.push_back(std::make_unique<HalfProven>(f, 1));
    uv_run(f.runner.loop(), UV_RUN_NOWAIT);
  }
  CHECK(newcomer.Waiting() < 0);  // Its place.
  for (size_t i = crowd.size() - 30; i < crowd.size(); ++i) crowd[i]->SayHello();
  newcomer.SayHello();
  REQUIRE(f.runner.RunUntil([&] { return newcomer.Waiting() > 0; }));
  const auto heard = std::count_if(crowd.begin(), crowd.end(),
                                   [](const auto& each) { return each->Waiting() > 0; });
  CHECK(heard < 10);  // Its turn.
}

TEST_CASE("the addresses among which one machine may choose are one network") {
  const auto network = [](const std::string& host) {
    return uv::Address::FromLiteral(host, 1)->Network();
  };
  CHECK(network("192.0.2.7") == "192.0.2.7");
  CHECK(network("::ffff:192.0.2.7") == "192.0.2.7");
  CHECK(network("2001:db8:1:2:3:4:5:6") == "2001:db8:1:2::");
}

TEST_CASE("who proves himself, speaks and ends in one breath is heard") {
  Fixture f;
  HalfProven peer(f, 1);
  peer.SayHello();
  REQUIRE(f.runner.RunUntil([&] { return peer.Waiting() > 0; }));
  std::string plain, wire;
  REQUIRE(peer.channel->Receive(peer.socket.Receive(peer.Waiting()), plain, wire) ==
          absl::OkStatus());
  REQUIRE(peer.channel->Send(Framed("last words"), wire) == absl::OkStatus());
  peer.channel->End(wire);
  peer.socket.Send(wire);
  peer.socket.Close();
  REQUIRE(f.runner.RunUntil([&] { return f.handler.frames.size() == 1; }));
  CHECK(f.handler.frames[0].second == "last words");
}

TEST_CASE("a peer that stops in the middle of the handshake is given up") {
  Fixture f;
  RawSocket listener;
  const uint16_t port = listener.Listen(1);
  f.transport.Dial(LinkId{1}, {"127.0.0.1", port});
  CHECK(f.WaitForDown(f.handler, LinkId{1}).cause == LinkDownCause::kTimeout);
  CHECK_FALSE(f.handler.IsUp(LinkId{1}));
}

TEST_CASE("links end when new files do not trust their peers") {
  Fixture f;
  const auto peer_security = f.secret.Load();
  RecordingHandler at_peer;
  uv::Transport peer(f.runner.loop(), f.options, peer_security.get());
  REQUIRE(peer.DialOnly(&at_peer) == absl::OkStatus());
  peer.Dial(LinkId{1}, f.Here());
  REQUIRE(
      f.runner.RunUntil([&] { return at_peer.IsUp(LinkId{1}) && f.handler.accepted.size() == 1; }));
  const Secret other;
  REQUIRE(f.security->Reload(other.files, Admission::kNodes) == absl::OkStatus());
  peer.Send(LinkId{1}, "not heard");
  CHECK(f.WaitForDown(f.handler, f.handler.accepted[0]).cause == LinkDownCause::kUntrusted);
  CHECK(f.handler.frames.empty());
}

}  // namespace
}  // namespace clusterkit
