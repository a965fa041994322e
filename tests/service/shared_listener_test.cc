// Which links of a shared listener reach the host, and which its guest.

#include "service/single/shared_listener.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

// Both note each call in `log`, with the number of its link.
struct NotedHandler final : Transport::Handler {
  NotedHandler(std::string& log, const char* name, uint64_t next)
      : log(log), name(name), next(next) {}
  void Note(const char* what, LinkId link) const {
    absl::StrAppend(&log, name, " ", what, " ", static_cast<uint64_t>(link), "; ");
  }
  LinkId OnAccept(const std::string& peer_host) override {
    Note(peer_host.c_str(), LinkId{next});
    return LinkId{next++};
  }
  void OnLinkUp(LinkId link) override { Note("up", link); }
  void OnLinkDown(LinkId link, LinkDownCause /*cause*/, const absl::Status& /*why*/) override {
    Note("down", link);
  }
  void OnFrame(LinkId link, std::string_view /*frame*/) override { Note("frame", link); }
  void OnBadFrame(LinkId link, const absl::Status& /*error*/) override { Note("bad", link); }

  std::string& log;
  const char* name;
  uint64_t next;
};

struct NotedTransport final : Transport {
  absl::Status Listen(const Endpoint& /*at*/, Handler* listener) override {
    handler = listener;
    return absl::OkStatus();
  }
  void Dial(LinkId link, const Endpoint& /*to*/) override { dialled = link; }
  void Send(LinkId link, std::string /*frame*/) override {
    absl::StrAppend(&log, "send ", static_cast<uint64_t>(link), "; ");
  }
  void Close(LinkId link) override {
    absl::StrAppend(&log, "close ", static_cast<uint64_t>(link), "; ");
  }
  void Shutdown() override {}

  std::string log;
  Handler* handler = nullptr;
  LinkId dialled{};
};

// The port for copies of a host, where its guest has its bus.
struct SharedPort {
  SharedPort() { REQUIRE(shared.Listen({}, &host).ok()); }
  std::string Call(std::string_view first_frame) {
    wire.handler->OnFrame(wire.handler->OnAccept("peer"), first_frame);
    return Noted();
  }
  std::string Noted() { return std::exchange(wire.log, {}); }

  const std::string hello = ProtobufCodec().Encode(Hello()), follow = std::string(2, '\0');
  NotedTransport wire;
  NotedHandler host{wire.log, "host", 1}, guest{wire.log, "guest", 50};
  SharedListener shared{wire, SharedListener::Traffic::kCopies};
};

TEST_CASE("without a guest the host gets each link, but for those to a guest that is expected") {
  SharedPort f;
  CHECK(f.Call(f.hello) == "host peer 1; host frame 1; ");
  f.shared.ExpectGuest(true);
  CHECK(f.Call(f.hello) == "host peer 2; close 2; host down 2; ");
  CHECK(f.Call(f.follow) == "host peer 3; host frame 3; ");
}

TEST_CASE("the first frame alone gives a link to the guest, and the guest's end closes it") {
  SharedPort f;
  SharedListener::Side side(f.shared);
  REQUIRE(side.Listen({}, &f.guest).ok());
  CHECK(f.Call(f.follow) == "host peer 1; host frame 1; ");
  CHECK(f.Call(f.hello) == "host peer 2; guest peer 50; host down 2; guest frame 50; ");
  f.wire.handler->OnFrame(LinkId{1}, f.hello);
  f.wire.handler->OnFrame(LinkId{2}, f.follow);
  f.wire.handler->OnBadFrame(LinkId{2}, absl::DataLossError(""));
  CHECK(f.Noted() == "host frame 1; guest frame 50; guest bad 50; ");

  f.shared.Send(LinkId{2}, "late");
  f.shared.Close(LinkId{2});
  side.Send(LinkId{50}, "answer");
  CHECK(f.Noted() == "send 2; ");

  side.Dial(LinkId{1}, {});
  f.wire.handler->OnLinkUp(f.wire.dialled);
  f.wire.handler->OnLinkDown(f.wire.dialled, LinkDownCause::kReset, absl::OkStatus());
  side.Shutdown();
  CHECK(f.Noted() == "guest up 1; guest down 1; close 2; ");
}

}  // namespace
}  // namespace clusterkit
