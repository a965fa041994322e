// Makes a node a member of a cluster of redis-server 7.0 or valkey-server 8.0.

#ifndef CLUSTERKIT_REDIS_BUS_DIALECT_H_
#define CLUSTERKIT_REDIS_BUS_DIALECT_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/codec.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/transport.h"

namespace clusterkit::redis {

// The protocol of Redis's cluster bus. Give it to the Node as its dialect, and set
// Options::redis_peers. Then servers take this node for one of theirs, and this node takes them
// for nodes of its own kind: it can own slots, vote, replicate, be elected, and only watch.
//
// All nodes of such a cluster speak this protocol, also those that use clusterkit. What the
// protocol has no words for, a mixed cluster does not have: Options::redis_peers lists it.
// Whoever is introduced to a node of another cluster merges the two clusters, because the protocol
// does not name clusters.
//
// Loop thread only.
class BusDialect final : public Dialect {
 public:
  enum class Part {
    kMember,
    // Only asks. Servers answer, but do not know the node, and no tool shows it.
    kWatcher,
  };
  struct Message {
    bool sharded = false;  // SPUBLISH
    std::string_view channel, text;
  };
  // Hears of each message that a client has published at another server.
  using OnMessage = std::function<void(const Message&)>;

  // `transport`: of the node. It hands on bytes as they come (uv::Framing::kNone), knows the
  // addresses of its links (Transport::LocalHost), and outlives the dialect.
  explicit BusDialect(Transport* transport, Part part = Part::kMember,
                      OnMessage on_message = nullptr);
  ~BusDialect() override;

  // Sends a message to all servers, for their subscribers, once the node runs. A message that is
  // longer than kLongestMessage with its channel is not sent: InvalidArgument.
  static constexpr size_t kLongestMessage = size_t{512} << 10;
  absl::Status Publish(const Message& message);

  // For a watcher: the nodes that servers have spoken of since the last call; ascending,
  // kMostMentioned at most.
  static constexpr size_t kMostMentioned = 100000;
  std::vector<NodeId> TakeMentioned();

  // Dialect. OnOptions: InvalidArgument if a member has no Options::redis_peers.
  absl::Status OnOptions(const Options& options) override;
  void OnDial(const Dial& dial) override;
  void OnClosed(LinkId link) override;
  void OnView(std::shared_ptr<const ClusterView> view) override;
  void Say(LinkId link, const Frame& frame, std::vector<std::string>& out) override;
  absl::Status Hear(LinkId link, std::string_view bytes, Instant now,
                    std::vector<Frame>& in) override;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

// Where a replica reaches a server. That is NodeView::client, unless the server is a Valkey that
// tells clients another address (cluster-announce-client-*). Any thread.
Endpoint ServerEndpoint(const NodeView& node);

}  // namespace clusterkit::redis

#endif  // CLUSTERKIT_REDIS_BUS_DIALECT_H_
