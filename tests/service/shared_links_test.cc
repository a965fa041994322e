// What a peer can make the shared links of a process hold.

#include "service/hosted/shared_links.h"

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "service/bytes.h"
#include "service/deployed.h"
#include "service/replication/peer_links.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

// Dials the only node of a cluster, as another process with many shards would.
struct Caller final : Transport::Handler {
  explicit Caller(const std::string& greeting = "clusterkit shards 1") {
    REQUIRE(fleet.Settle() == kFine);
    const Endpoint node = {fleet.cluster.BusOf("n0").host, kCopiesPort};
    transport = fleet.cluster.NewTransport("n0");
    REQUIRE(transport->Listen({node.host, 1}, this).ok());
    transport->Dial(LinkId{1}, node);
    Send("");
    Send(greeting);
  }
  void Send(const std::string& frame) {
    if (!frame.empty()) transport->Send(LinkId{1}, frame);
    fleet.cluster.Advance(absl::Milliseconds(2));
  }
  static std::string Part(uint64_t kind, uint64_t channel, std::string_view bytes) {
    BytesWriter out;
    out.Number(kind);
    out.Number(channel);
    out.Bytes(bytes);
    return out.Take();
  }
  std::string Open(uint64_t channel) const {
    const std::string id(shard.bytes.begin(), shard.bytes.end());
    return Part(0, channel, id);
  }

  LinkId OnAccept(const std::string& /*peer_host*/) override { return LinkId{2}; }
  void OnLinkUp(LinkId /*link*/) override {}
  void OnLinkDown(LinkId /*link*/, LinkDownCause /*cause*/, const absl::Status& /*why*/) override {
    hung_up = true;
  }
  void OnFrame(LinkId /*link*/, std::string_view frame) override { heard += frame; }
  void OnBadFrame(LinkId /*link*/, const absl::Status& /*error*/) override {}

  static constexpr uint16_t kCopiesPort = 7001;
  Deployed fleet{
      {.nodes = 1, .prepare = [](sim::Site& site) { site.options.copies_port = kCopiesPort; }}};
  std::unique_ptr<Transport> transport;
  ShardId shard;
  std::string heard;
  bool hung_up = false;
};

TEST_CASE("shared links hang up on a peer that breaks their format, or says nothing") {
  CHECK(Caller("hello").hung_up);
  Caller caller;
  CHECK_FALSE(caller.hung_up);
  SECTION("an unknown kind") { caller.Send(Caller::Part(3, 1, "x")); }
  SECTION("a part longer than a frame") {
    const std::string part = Caller::Part(1, 1, std::string(size_t{3} << 20, 'x'));
    caller.Send(part.substr(0, size_t{1} << 20));
    CHECK_FALSE(caller.hung_up);
    caller.Send(part.substr(size_t{1} << 20, 100));
  }
  SECTION("silence") { caller.fleet.cluster.Advance(absl::Seconds(2)); }
  CHECK(caller.hung_up);
  CHECK(caller.fleet.TakesWrites());
}

TEST_CASE("shared links close a channel to an unknown shard, and one beyond the limit") {
  Caller caller;
  caller.Send(caller.Open(9999));
  CHECK(std::exchange(caller.heard, "") == Caller::Part(2, 9999, ""));
  caller.shard = caller.fleet.service("n0").shards().front().id;
  std::string opens;
  for (uint64_t n = 0; n <= SharedLinks::kMaxChannels; ++n) opens += caller.Open(n);
  caller.Send(opens);
  CHECK(caller.heard.starts_with(Caller::Part(2, SharedLinks::kMaxChannels, "")));
  CHECK_FALSE(caller.hung_up);
}

// Both ends of a PeerLinks.
struct FrameSizes final : Transport, PeerLinks::Receiver {
  absl::Status Listen(const Endpoint& /*at*/, Handler* /*handler*/) override { return {}; }
  void Dial(LinkId /*link*/, const Endpoint& /*to*/) override {}
  void Send(LinkId /*link*/, std::string frame) override { sizes.push_back(frame.size()); }
  void Close(LinkId /*link*/) override {}
  void Shutdown() override {}
  void OnLinkUp(LinkId /*link*/) override { sizes.clear(); }
  void OnLinkDown(LinkId /*link*/) override {}
  void OnMessage(LinkId /*link*/, CopyMessage /*message*/, size_t /*bytes*/) override {}

  std::vector<size_t> sizes;
};

TEST_CASE("only the first frame after a link is up is short, whatever was sent before") {
  Deployed fleet({.nodes = 1});
  Node& node = fleet.cluster.node("n0");
  FrameSizes frames;
  ServiceContext context({}, {&frames, nullptr, nullptr});
  context.Start(&node);
  PeerLinks links(context, frames);
  const LinkId link = links.NewId();
  const SlotsMessage message{{{SlotId{1}, std::string(10000, 'x')}}};
  links.Dial(link, {});
  links.Send(link, ConfirmMessage());
  links.OnLinkUp(link);
  links.Send(link, message);
  links.Send(link, message);
  REQUIRE(frames.sizes.size() == 3);
  CHECK(frames.sizes[0] == node.options().max_first_frame_bytes);
  CHECK(frames.sizes[2] > 10000);
}

}  // namespace
}  // namespace clusterkit::deployment_test
