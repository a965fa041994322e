#include "clusterkit/redis/watcher.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/os/origin.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "clusterkit/file/memory_state_store.h"
#include "clusterkit/node.h"
#include "clusterkit/redis/bus_dialect.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit::redis {
namespace {

// Servers that do not answer are asked again this often, until one does.
constexpr absl::Duration kMeetAgain = absl::Seconds(1);
// A node that is down, and that no server has spoken of for so long, was removed from the cluster.
constexpr int kForgetAfter = 60;  // Times kMeetAgain.

// Bytes as they come, and nobody listens.
class Links final : public uv::Transport {
 public:
  Links(uv_loop_t* loop, const Options& options)
      : Transport(loop, options, nullptr, uv::Framing::kNone) {}
  absl::Status Listen(const Endpoint&, Handler* handler) override { return DialOnly(handler); }
};

absl::StatusOr<Options> NodeOptions(const WatcherOptions& options) {
  if (options.servers.empty()) return absl::InvalidArgumentError("watch no servers: name one");
  if (options.node_timeout < absl::Milliseconds(100)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "node_timeout is ", absl::FormatDuration(options.node_timeout), ", at least 100ms"));
  }
  if (options.interval < absl::Milliseconds(10) || options.interval > options.node_timeout / 2) {
    return absl::InvalidArgumentError(
        absl::StrCat("interval is ", absl::FormatDuration(options.interval), ", 10ms to ",
                     absl::FormatDuration(options.node_timeout / 2)));
  }
  for (const Endpoint& server : options.servers) {
    if (server.port == 0 || server.port + options.bus_above > 65535) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the bus of ", Describe(server), " would be at port ", server.port + options.bus_above));
    }
  }
  Options node;
  node.bus = node.client = {"127.0.0.1", 1};  // Nobody dials a watcher.
  node.open_bus = true;
  node.node_timeout = options.node_timeout;
  node.ping_interval = options.interval;
  return node;
}

}  // namespace

// All but the thread and the view lives on the thread.
class Watcher::Impl final : public Observer {
 public:
  Impl(WatcherOptions options, Listener listener, uv::LoopThread thread)
      : options_(std::move(options)), listener_(std::move(listener)), thread_(std::move(thread)) {}
  ~Impl() override {
    thread_.Run([this] {
      ticker_.reset();
      node_.reset();
      dialect_.reset();
      links_.reset();
    });
  }

  absl::Status Start(const Options& node) {
    absl::Status status;
    thread_.Run([&] { status = Begin(node); });
    return status;
  }
  std::shared_ptr<const ClusterView> view() const { return node_->view(); }
  bool inherited() const { return origin_.inherited(); }

 private:
  absl::Status Begin(const Options& options) {
    links_ = std::make_unique<Links>(thread_.loop(), options);
    dialect_ = std::make_unique<BusDialect>(links_.get(), BusDialect::Part::kWatcher);
    CLUSTERKIT_ASSIGN_OR_RETURN(node_, Node::Start(options, {&thread_.event_loop(), links_.get(),
                                                             dialect_.get(), &store_, this}));
    MeetServers();
    ticker_ = std::make_unique<uv::Ticker>(thread_.loop(), kMeetAgain, [this] { Tick(); });
    return absl::OkStatus();
  }

  void MeetServers() {
    for (const Endpoint& server : options_.servers) {
      // An address that is being tried already is refused.
      (void)node_->Meet({server.host, static_cast<uint16_t>(server.port + options_.bus_above)});
    }
  }

  void Tick() {
    const std::shared_ptr<const ClusterView> view = node_->view();
    if (view->nodes().size() == 1) MeetServers();
    if (++ticks_ % kForgetAfter != 0) return;
    const std::vector<NodeId> mentioned = dialect_->TakeMentioned();  // Ascending.
    for (const auto& node : view->nodes()) {
      const bool there =
          node->linked || std::binary_search(mentioned.begin(), mentioned.end(), node->id);
      if (!there) (void)node_->Forget(node->id);
    }
  }

  void OnEvent(const Event& event, Instant) override {
    // Of the watcher's own epoch, which means nothing to anybody.
    if (std::holds_alternative<ConfigEpochChanged>(event)) return;
    listener_(event, *node_->view());
  }

  const os::Origin origin_;
  const WatcherOptions options_;
  const Listener listener_;
  MemoryStateStore store_;
  uv::LoopThread thread_;
  std::unique_ptr<Links> links_;
  std::unique_ptr<BusDialect> dialect_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<uv::Ticker> ticker_;
  int ticks_ = 0;
};

Watcher::Watcher(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Watcher::~Watcher() {
  if (impl_->inherited()) std::ignore = impl_.release();  // Its sockets are the parent's.
}

absl::StatusOr<std::unique_ptr<Watcher>> Watcher::Start(const WatcherOptions& options,
                                                        Listener listener) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Options node, NodeOptions(options));
  CLUSTERKIT_ASSIGN_OR_RETURN(uv::LoopThread thread, uv::LoopThread::Start());
  auto impl = std::make_unique<Impl>(options, std::move(listener), std::move(thread));
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(node));
  return std::unique_ptr<Watcher>(new Watcher(std::move(impl)));
}

std::shared_ptr<const ClusterView> Watcher::view() const { return impl_->view(); }

}  // namespace clusterkit::redis
