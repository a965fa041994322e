#include "clusterkit/server/server.h"

#include <sys/resource.h>

#include <algorithm>
#include <csignal>
#include <deque>
#include <map>
#include <random>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "clusterkit/event.h"
#include "clusterkit/file/file_state_store.h"
#include "clusterkit/uv/uv.h"
#include "clusterkit/wire/protobuf_codec.h"

namespace clusterkit {
namespace {

// Of one client, without an answer.
constexpr size_t kMostRequests = 1000;
constexpr uint16_t kBusAbove = 10000;
// What SIGTERM has to be given, at most, before the process ends.
constexpr absl::Duration kFarewell = absl::Seconds(5);

Endpoint BusOf(const Endpoint& client) {
  return {client.host, static_cast<uint16_t>(client.port + kBusAbove)};
}

absl::Status CheckPort(uint16_t port) {
  if (port > 0 && port <= UINT16_MAX - kBusAbove) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("port ", port, ": 1 to ", UINT16_MAX - kBusAbove, " are allowed"));
}

absl::Status CheckAddresses(const ServerOptions& options) {
  const bool closed = options.security == nullptr && !options.node.open_bus;
  for (const Endpoint& founder : options.founders) {
    CLUSTERKIT_RETURN_IF_ERROR(CheckPort(founder.port));
    const bool self = founder == Endpoint{options.host, options.port};
    if (!closed || self || IsLoopback(founder.host) || founder.host == "localhost") continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "a founder is at ", founder.host, ", and this node takes links from loopback addresses",
        " only: use TLS (ServerOptions::security), or trust the network (--open-bus)"));
  }
  return CheckPort(options.port);
}

size_t MostOpenFiles() {
  rlimit files{};
  return getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : SIZE_MAX;
}

uint64_t RandomSeed() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

std::string ToLine(Outcome outcome) {
  switch (outcome.kind) {
    case Outcome::Kind::kDone:
      return std::move(outcome.text);
    case Outcome::Kind::kElsewhere:
      return absl::StrCat("MOVED ", outcome.to.host, " ", outcome.to.port);
    case Outcome::Kind::kRefused:
      return absl::StrCat("REFUSED ", outcome.text);
    case Outcome::Kind::kUnknown:
      break;
  }
  return absl::StrCat("UNKNOWN ", outcome.text);
}

}  // namespace

// Members are destroyed from the last to the first.
class Server::Impl : public Observer, public Transport::Handler {
 public:
  Impl(const ServerOptions& options, StateMachine* machine)
      : options_(options),
        loop_(&uv_),
        bus_(&uv_, options.node, options.security),
        copies_(&uv_, options.node, options.security),
        clients_(&uv_, options.node, nullptr, uv::Framing::kLines),
        later_(&uv_),
        service_(options.service, machine,
                 {&copies_, [this] { return loop_.Now(); },
                  [this](std::function<void()> then) { later_.Add(std::move(then)); }, RandomSeed(),
                  [this](auto work, auto then) {
                    loop_.RunBlocking(std::move(work), std::move(then));
                  }}) {}

  absl::Status Start() {
    const std::string listen_host = options_.listen_host.value_or(options_.host);
    const std::string path = absl::StrCat(options_.directory, "/nodes-", options_.port, ".conf");
    CLUSTERKIT_ASSIGN_OR_RETURN(store_, FileStateStore::Open(path, [this](auto work, auto then) {
                                  loop_.RunBlocking(std::move(work), std::move(then));
                                }));
    Options& node = options_.node;
    node.client = {options_.host, options_.port};
    node.bus = BusOf(node.client);
    node.bus_listen = {listen_host, node.bus.port};
    std::string& copies_port = node.details.metadata[Service::kCopiesPort];
    copies_port = absl::StrCat(0);  // Not known yet.
    node.safe_writes = true;
    // With a single copy there is none to wait for.
    node.min_copies = std::min(node.min_copies, std::max(1, options_.copies));
    if (node.voting == Voting::kWithSlots) node.voting = Voting::kAlways;
    CLUSTERKIT_ASSIGN_OR_RETURN(node_,
                                Node::Start(node, {&loop_, &bus_, &codec_, store_.get(), this}));
    CLUSTERKIT_RETURN_IF_ERROR(service_.Start(node_.get(), {listen_host, options_.copies_port}));
    copies_port = absl::StrCat(copies_.port());
    CLUSTERKIT_RETURN_IF_ERROR(node_->Reconfigure(node));
    CLUSTERKIT_RETURN_IF_ERROR(clients_.Listen({listen_host, options_.port}, this));
    if (!options_.founders.empty()) {
      std::vector<Endpoint> buses;
      for (const Endpoint& founder : options_.founders) buses.push_back(BusOf(founder));
      service_.Join(std::move(buses), options_.copies);
    }
    tick_ = std::make_unique<uv::Ticker>(&uv_, Service::kTick, [this] { service_.Tick(); });
    for (const int number : {SIGTERM, SIGINT}) {
      auto signal = std::make_unique<Signal>(&uv_, number, [this] { Stop(); });
      signals_.push_back(std::move(signal));
    }
    return absl::OkStatus();
  }

  int Run() {
    uv_run(&uv_, UV_RUN_DEFAULT);
    return halted_ ? 1 : 0;
  }

  // --- Observer ------------------------------------------------------------------------------
  void OnEvent(const Event& event, Instant now) override {
    if (options_.on_event) options_.on_event(event);
    service_.OnEvent(event, now);
    halted_ = halted_ || std::holds_alternative<Halted>(event);
    if (halted_ || std::holds_alternative<Departed>(event)) uv_stop(&uv_);
  }

  // --- Transport::Handler, for clients -------------------------------------------------------
  LinkId OnAccept(const std::string&) override {
    const LinkId client{next_client_++};
    if (replies_.size() < std::min(options_.max_clients, MostOpenFiles() / 2)) {
      replies_[client];
      return client;
    }
    later_.Add([this, client] {  // Nothing can be sent before this returns.
      clients_.Send(client, "REFUSED too many clients are connected");
      clients_.Close(client);
    });
    return client;
  }
  void OnLinkUp(LinkId) override {}
  void OnLinkDown(LinkId client, LinkDownCause, const absl::Status&) override {
    replies_.erase(client);
  }
  void OnBadFrame(LinkId client, const absl::Status&) override { HangUp(client); }
  void OnFrame(LinkId client, std::string_view line) override {
    const auto found = replies_.find(client);
    if (found == replies_.end()) return;  // It is refused.
    Replies& replies = found->second;
    if (!handler_ || replies.lines.size() >= kMostRequests) return HangUp(client);
    const uint64_t number = replies.sent + replies.lines.size();
    replies.lines.emplace_back();
    handler_(line, [this, client, number](Outcome outcome) {
      Reply(client, number, ToLine(std::move(outcome)));
    });
  }

  void set_handler(Server::Handler handler) { handler_ = std::move(handler); }
  Service& service() { return service_; }
  Node& node() { return *node_; }
  uv_loop_t* loop() { return &uv_; }

 private:
  // Closes everything at the end of all that uses it.
  struct UvLoop : uv_loop_t {
    UvLoop() { uv_loop_init(this); }
    ~UvLoop() {
      uv_run(this, UV_RUN_DEFAULT);
      uv_loop_close(this);
    }
  };
  class Signal {
   public:
    Signal(uv_loop_t* loop, int number, std::function<void()> then)
        : state_(new State{{}, std::move(then)}) {
      uv_signal_init(loop, &state_->handle);
      state_->handle.data = state_;
      uv_signal_start(
          &state_->handle,
          [](uv_signal_t* handle, int) { static_cast<State*>(handle->data)->then(); }, number);
    }
    ~Signal() {
      uv_close(reinterpret_cast<uv_handle_t*>(&state_->handle),
               [](uv_handle_t* handle) { delete static_cast<State*>(handle->data); });
    }

   private:
    struct State {
      uv_signal_t handle;
      std::function<void()> then;
    };
    State* state_;  // Deletes itself when libuv is done with it.
  };

  // Runs functions when all that has arrived was read. Unlike Loop::Post() without system calls.
  class Later {
   public:
    explicit Later(uv_loop_t* loop) : state_(new State) {
      uv_idle_init(loop, &state_->idle);
      uv_check_init(loop, &state_->check);
      state_->check.data = state_->idle.data = state_;
    }
    ~Later() {
      const auto closed = [](uv_handle_t* handle) {
        auto* state = static_cast<State*>(handle->data);
        if (--state->open == 0) delete state;
      };
      uv_close(reinterpret_cast<uv_handle_t*>(&state_->idle), closed);
      uv_close(reinterpret_cast<uv_handle_t*>(&state_->check), closed);
    }
    void Add(std::function<void()> then) {
      state_->all.push_back(std::move(then));
      if (state_->all.size() > 1) return;
      uv_idle_start(&state_->idle, [](uv_idle_t*) {});  // So that nobody waits for more.
      uv_check_start(&state_->check, [](uv_check_t* check) {
        auto* state = static_cast<State*>(check->data);
        uv_idle_stop(&state->idle);
        uv_check_stop(check);
        for (const auto& next : std::exchange(state->all, {})) next();
      });
    }

   private:
    struct State {
      uv_idle_t idle;
      uv_check_t check;
      int open = 2;
      std::vector<std::function<void()>> all;
    };
    State* state_;  // Deletes itself when libuv is done with it.
  };

  // Answers leave in the order of the requests.
  struct Replies {
    uint64_t sent = 0;
    std::deque<std::optional<std::string>> lines;  // Empty: not known yet.
    size_t bytes = 0;                              // Of those that are known.
  };

  void Reply(LinkId client, uint64_t number, std::string line) {
    const auto found = replies_.find(client);
    if (found == replies_.end()) return;  // It has gone.
    Replies& replies = found->second;
    std::replace(line.begin(), line.end(), '\n', ' ');  // One request, one line.
    if (line.size() > options_.node.max_frame_bytes) line = "UNKNOWN the answer is too long";
    replies.bytes += line.size();
    unread_ += line.size();
    replies.lines[number - replies.sent] = std::move(line);
    while (!replies.lines.empty() && replies.lines.front()) {
      replies.bytes -= replies.lines.front()->size();
      clients_.Send(client, *std::move(replies.lines.front()));
      replies.lines.pop_front();
      ++replies.sent;
    }
    if (replies.bytes > options_.node.max_link_queue_bytes) HangUp(client);
    if (unread_ > options_.max_unread_bytes) BoundUnread();
  }
  // Clients read without a word, so what is left is counted when it may be too much. If it is, room
  // is made for some more answers, so that this is seldom.
  void BoundUnread() {
    std::multimap<size_t, LinkId> by_size;
    unread_ = 0;
    for (const auto& [client, replies] : replies_) {
      const size_t bytes = replies.bytes + clients_.QueuedBytes(client);
      by_size.emplace(bytes, client);
      unread_ += bytes;
    }
    if (unread_ <= options_.max_unread_bytes) return;
    for (auto most = by_size.rbegin();
         most != by_size.rend() && unread_ > options_.max_unread_bytes / 4 * 3; ++most) {
      unread_ -= most->first;
      HangUp(most->second);
    }
  }
  void HangUp(LinkId client) {
    clients_.Close(client);
    replies_.erase(client);
  }

  // The second signal does not wait for a successor.
  void Stop() {
    if (std::exchange(stopping_, true) || !node_->Stop(kFarewell).ok()) uv_stop(&uv_);
  }

  ServerOptions options_;
  UvLoop uv_;
  uv::Loop loop_;
  uv::Transport bus_, copies_, clients_;
  ProtobufCodec codec_;
  std::unique_ptr<FileStateStore> store_;
  Later later_;
  Service service_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<uv::Ticker> tick_;
  std::vector<std::unique_ptr<Signal>> signals_;
  Server::Handler handler_;
  uint64_t next_client_ = 1;
  std::map<LinkId, Replies> replies_;
  size_t unread_ = 0;  // At most so many bytes of answers are unread.
  bool stopping_ = false, halted_ = false;
};

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() = default;

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      StateMachine* machine) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckAddresses(options));
  auto impl = std::make_unique<Impl>(options, machine);
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start());
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

void Server::OnRequest(Handler handler) { impl_->set_handler(std::move(handler)); }
int Server::Run() { return impl_->Run(); }
Service& Server::service() { return impl_->service(); }
Node& Server::node() { return impl_->node(); }
uv_loop_t* Server::loop() { return impl_->loop(); }

}  // namespace clusterkit
