// SharedLinks carries the links of all replicas of a process over one connection to each peer.

#ifndef CLUSTERKIT_SERVICE_SHARDS_SHARED_LINKS_H_
#define CLUSTERKIT_SERVICE_SHARDS_SHARED_LINKS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "clusterkit/transport.h"
#include "service/context.h"
#include "service/replication/pings.h"

namespace clusterkit {

// What a replica dials to reach that of another shard in the process at `process`.
Endpoint ReplicaAddress(const ShardId& shard, const Endpoint& process);

// What the replicas send within one turn of the loop leaves in one frame.
// docs/internals/wire_format.md has the bytes.
class SharedLinks final : public Transport::Handler {
 public:
  static constexpr size_t kMaxConnections = 4096;
  static constexpr size_t kMaxChannels = 4096;      // Of one connection.
  static constexpr size_t kMaxPingedRounds = 4096;  // That await an answer on one connection.

  // The transport of one replica. A dial reaches the replica of the same shard at that address,
  // unless the address names another shard.
  class Port final : public Transport, public Pings {
   public:
    using OnPong = std::function<void(LinkId, uint64_t round)>;

    // `links` outlives this, and has no other port for the shard.
    Port(SharedLinks& links, const ShardId& shard, OnPong on_pong)
        : links_(links), shard_(shard), on_pong_(std::move(on_pong)) {}
    ~Port() override { Shutdown(); }

    absl::Status Listen(const Endpoint& /*shared*/, Handler* handler) override;
    void Dial(LinkId link, const Endpoint& replica) override;
    void Send(LinkId link, std::string frame) override;
    bool ProvesPeers() const override { return links_.transport_->ProvesPeers(); }
    void Close(LinkId link) override;
    void Shutdown() override;
    bool Ping(LinkId link, uint64_t round) override;

   private:
    friend SharedLinks;
    SharedLinks& links_;
    const ShardId shard_;
    const OnPong on_pong_;
    Handler* handler_ = nullptr;
    std::map<LinkId, std::pair<LinkId, uint64_t>> channels_;  // The connection, and the number.
  };

  // `context` outlives this.
  explicit SharedLinks(ServiceContext& context)
      : context_(context), transport_(context.ports().transport) {}

  // Call it before the ports are destroyed with their process: the loop may take no more work.
  void StopSending() { flush_posted_ = true; }
  // Runs `work`, and sends what the replicas have said without waiting for another turn of the
  // loop.
  void SendAfter(absl::FunctionRef<void()> work);
  // Closes silent connections, and sends what had to wait.
  void Tick();

  LinkId OnAccept(const std::string& peer_host) override;
  void OnLinkUp(LinkId link) override;
  void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
  void OnFrame(LinkId link, std::string_view frame) override;
  void OnBadFrame(LinkId link, const absl::Status& error) override;

 private:
  enum Kind : uint8_t { kOpen = 0, kData = 1, kClose = 2, kPing = 3, kPong = 4 };
  struct Channel {
    Port* port;
    LinkId link;
  };
  struct PingedRound {
    uint64_t ping, channel, round;
  };
  struct Connection {
    std::optional<Endpoint> dialled;  // Only the end that has dialled opens channels.
    std::string peer_host;
    bool welcome = true;
    bool up = false;  // Connected, or greeted if it was accepted.
    Instant heard;
    std::map<uint64_t, Channel> channels = {};
    std::vector<uint64_t> opening = {};  // Their ports have not heard yet that they are up.
    std::string out = {}, in = {};
    uint64_t pings = 0;  // The number of the last one that was sent.
    std::deque<PingedRound> pinged = {};
  };

  void Put(Connection& connection, Kind kind, uint64_t channel, std::string_view bytes);
  void FlushSoon();
  void Flush();
  // Returns false if the peer breaks the format.
  bool Take(LinkId link, Connection& connection, uint64_t kind, uint64_t channel,
            std::string_view bytes);
  static bool TakePong(Connection& connection, uint64_t ping);
  void HangUp(LinkId link);

  ServiceContext& context_;
  Transport* transport_;  // Service::Start refuses null.
  std::map<ShardId, Port*> ports_;
  std::map<LinkId, Connection> connections_;
  uint64_t next_link_ = 1;
  uint64_t next_channel_ = 1;
  bool flush_posted_ = false;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SHARDS_SHARED_LINKS_H_
