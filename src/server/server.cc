#include "clusterkit/server/server.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <optional>
#include <random>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "clusterkit/event.h"
#include "clusterkit/file/file_state_store.h"
#include "clusterkit/uv/uv.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "server/apply_threads.h"
#include "server/disk_threads.h"
#include "server/event_folder.h"
#include "server/founders.h"
#include "server/framed_clients.h"
#include "server/guest_room.h"
#include "server/line_clients.h"
#include "server/operations.h"
#include "server/restore.h"
#include "server/seeds.h"
#include "server/watching.h"

namespace clusterkit {
namespace {

// What SIGTERM has to be given, at most, before the process ends.
constexpr absl::Duration kFarewell = absl::Seconds(5);
// A primary whose state machine has failed waits so long for a successor before its process ends.
constexpr absl::Duration kLastWait = absl::Seconds(1);

uint64_t RandomSeed() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

ServerOptions WithNotices(ServerOptions options) {
  if (options.service.on_notice) return options;
  options.service.on_notice = [](const absl::Status& notice) {
    std::string line(notice.message());
    std::replace_if(
        line.begin(), line.end(), [](unsigned char c) { return c < ' '; }, ' ');
    std::fprintf(stderr, "clusterkit: %s\n", line.c_str());
  };
  return options;
}

struct Peers {
  std::vector<Endpoint> founders;
  std::optional<Service::Seeds> seeds = std::nullopt;
};

absl::StatusOr<Peers> PeersOf(const ServerOptions& options) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckSeedOptions(options));
  if (options.security != nullptr && options.security == options.client_security) {
    return absl::InvalidArgumentError(
        "with `security` as client_security each client could operate the cluster and join it: "
        "load other files for clients, as docs/security.md shows");
  }
  Peers peers;
  CLUSTERKIT_ASSIGN_OR_RETURN(peers.founders, FounderBuses(options));
  if (!options.seeds.empty()) {
    CLUSTERKIT_ASSIGN_OR_RETURN(peers.seeds, SeedBuses(options));
  }
  return peers;
}

// The one shard and a guest do not wait for each other.
int SyncThreadsOf(const StateMachine* /*one*/) { return 4; }
int SyncThreadsOf(const StateMachines& machines) { return machines.SyncThreads(); }
int ApplyThreadsOf(const StateMachine* /*one*/) { return 1; }
int ApplyThreadsOf(const StateMachines& machines) { return machines.ApplyThreads(); }

}  // namespace

// Members are destroyed from the last to the first.
class Server::Impl : public Observer {
 public:
  // `machine` is a StateMachine*, or StateMachines. `owned` is null, or that state machine.
  // `for_guest` is null, or where a guest gets its own.
  template <typename Machine>
  Impl(const ServerOptions& options, Machine&& machine, StateMachines* for_guest = nullptr,
       std::unique_ptr<StateMachine> owned = nullptr)
      : owned_(std::move(owned)),
        sync_threads_(SyncThreadsOf(machine)),
        apply_threads_(ApplyThreadsOf(machine)),
        options_(WithNotices(options)),
        loop_(&uv_),
        bus_(&uv_, options.node, options.security),
        copies_(&uv_, options.node, options.security),
        room_(&uv_, options_, bus_, copies_, for_guest),
        clients_(
            &uv_, options_, [this](auto then) { later_.Add(std::move(then)); },
            [this] { return node_->options().open_bus; }),
        later_(&uv_),
        service_(
            options_.service, std::forward<Machine>(machine),
            {room_.copies(), [this] { return loop_.Now(); },
             [this](std::function<void()> then) { later_.Add(std::move(then)); }, RandomSeed(),
             [this](auto work, auto then) { disk_threads_.Run(std::move(work), std::move(then)); },
             [] { return absl::Now(); }, room_.ports(),
             [this](size_t count, auto job) { apply_threads_.Run(count, job); }}) {}

  absl::Status Start(Peers peers) {
    auto& [founders, seeds] = peers;
    const std::string listen_host = options_.listen_host.value_or(options_.host);
    const std::string path = StatePathOf(options_);
    CLUSTERKIT_ASSIGN_OR_RETURN(store_, FileStateStore::Open(path, [this](auto work, auto then) {
                                  loop_.RunBlocking(std::move(work), std::move(then));
                                }));
    Options& node = options_.node;
    node.client = {options_.host, options_.port};
    node.bus = BusOf(node.client);
    node.bus_listen = {listen_host, node.bus.port};
    node.details.metadata[Service::kCopiesPort] = absl::StrCat(0);  // Not known yet.
    if (!options_.zone.empty()) node.details.metadata[NodeDetails::kZone] = options_.zone;
    if (!options_.cluster_name.empty()) node.cluster_name = options_.cluster_name;
    node.safe_writes = true;
    if (!node.quick_detection && node.node_timeout == options_.default_node_timeout)
      node.quick_detection = node.crash_evidence_grace == absl::ZeroDuration();
    // With a single copy there is none to wait for.
    const int copies = seeds ? seeds->copies : options_.copies;
    node.min_copies = std::min(node.min_copies, std::max(1, copies));
    if (seeds) node.min_copies_rises = true;
    if (node.voting == Voting::kWithSlots) node.voting = Voting::kAlways;
    CLUSTERKIT_ASSIGN_OR_RETURN(
        node_, Node::Start(node, {&loop_, room_.bus(), &codec_, store_.get(), this}));
    CLUSTERKIT_RETURN_IF_ERROR(service_.Start(node_.get(), {listen_host, options_.copies_port}));
    // Other founders take a node with a port for one that has told whether it is a founder.
    if (!founders.empty()) service_.Join(std::move(founders), options_.copies);
    if (seeds) {
      seeds->look_up = [this](const Endpoint& seed, Service::Seeds::Found found) {
        lookups_.LookUp(seed, std::move(found));
      };
      CLUSTERKIT_RETURN_IF_ERROR(service_.Join(*std::move(seeds)));
    }
    node = node_->options();
    node.details.metadata[Service::kCopiesPort] = absl::StrCat(copies_.port());
    CLUSTERKIT_RETURN_IF_ERROR(node_->Reconfigure(node));
    CLUSTERKIT_RETURN_IF_ERROR(clients_.Listen({listen_host, options_.port}));
    if (options_.serve_clients) {
      framed_clients_ = std::make_unique<FramedClients>(
          options_, &clients_.framed(), &service_, node_.get(), [this] { return loop_.Now(); },
          [this](auto then) { later_.Add(std::move(then)); });
    }
    operations_.emplace(options_, *node_, service_, clients_.framed());
    if (options_.http_port != 0) {
      CLUSTERKIT_ASSIGN_OR_RETURN(
          watching_, Watching::Start(options_, {loop_, *node_, service_, *operations_}));
    }
    tick_ = std::make_unique<uv::Ticker>(&uv_, Service::kTick, [this] { Tick(); });
    for (const int number : {SIGTERM, SIGINT}) {
      if (!options_.handle_signals) break;
      auto signal = std::make_unique<Signal>(&uv_, number, [this] { Stop(); });
      signals_.push_back(std::move(signal));
    }
    return absl::OkStatus();
  }

  int Run() {
    uv_run(&uv_, UV_RUN_DEFAULT);
    folder_.Flush();
    return halted_ || failed_at_ ? 1 : 0;
  }

  // The second signal does not wait for a successor.
  void Stop() {
    if (std::exchange(stopping_, true) || !node_->Stop(kFarewell).ok()) uv_stop(&uv_);
  }

  // --- Observer ------------------------------------------------------------------------------
  void OnStampedEvent(const StampedEvent& stamped, Instant now) override {
    if (watching_) watching_->OnEvent(stamped);
    if (operations_) operations_->OnEvent(stamped.event);
    OnEvent(stamped.event, now);
  }

  void OnEvent(const Event& event, Instant now) override {
    Log(event);
    service_.OnEvent(event, now);
    halted_ = halted_ || std::holds_alternative<Halted>(event);
    // After HandOver, and after a Leave that was refused, the node is a member as before.
    const auto* departed = std::get_if<Departed>(&event);
    const bool gone =
        departed != nullptr && (departed->kind == Departure::kStop ||
                                (departed->kind == Departure::kLeave && departed->status.ok()));
    if (halted_ || gone) uv_stop(&uv_);
  }

  void OnRecordEvent(const RecordEvent& event, Instant now) override {
    if (options_.on_record_event) options_.on_record_event(event);
    if (watching_) watching_->OnEvent(event);
    Observer::OnRecordEvent(event, now);
  }

  void OnWarning(std::string_view text) override {
    options_.service.on_notice(absl::UnavailableError(std::string(text)));
  }

  void set_handler(Server::Handler handler) { clients_.set_handler(std::move(handler)); }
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

  void Log(const Event& event) {
    if (!options_.on_event) return;
    options_.fold_moves ? folder_.Add(event, loop_.Now()) : options_.on_event(event);
  }

  // A node whose state machine has failed is of no more use. A supervisor may start it anew.
  void Tick() {
    service_.Tick();
    clients_.Tick();
    folder_.Tick(loop_.Now());
    const absl::Status health = service_.status().health;
    if (health.ok()) return;
    if (!failed_at_) {
      failed_at_ = loop_.Now();
      Log(Halted{health});
    }
    const bool replaced = node_->view()->self().slot_count == 0;
    if (replaced || loop_.Now() - *failed_at_ >= kLastWait) uv_stop(&uv_);
  }

  const std::unique_ptr<StateMachine> owned_;
  const int sync_threads_;
  ApplyThreads apply_threads_;
  ServerOptions options_;
  EventFolder folder_{options_.on_event};
  UvLoop uv_;
  uv::Loop loop_;
  uv::Transport bus_, copies_;
  GuestRoom room_;
  LineClients clients_;
  ProtobufCodec codec_;
  std::unique_ptr<FileStateStore> store_;
  Later later_;
  SeedLookups lookups_{&uv_, options_};
  std::unique_ptr<FramedClients> framed_clients_;
  Service service_;
  DiskThreads disk_threads_{loop_, sync_threads_};
  std::unique_ptr<Node> node_;
  std::optional<Operations> operations_;
  std::unique_ptr<Watching> watching_;
  std::unique_ptr<uv::Ticker> tick_;
  std::vector<std::unique_ptr<Signal>> signals_;
  std::optional<Instant> failed_at_;  // When the state machine was found to have failed.
  bool stopping_ = false, halted_ = false;
};

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() = default;

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      StateMachine* machine) {
  const bool has_data = !options.restore.empty() && !machine->Bookmark().empty();
  CLUSTERKIT_ASSIGN_OR_RETURN(const ServerOptions whole,
                              WithRestore(WithNotices(options), has_data));
  CLUSTERKIT_ASSIGN_OR_RETURN(Peers peers, PeersOf(options));
  auto impl = std::make_unique<Impl>(whole, machine);
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(peers)));
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      StateMachines& machines) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Peers peers, PeersOf(options));
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored, machines.Stored());
  CLUSTERKIT_ASSIGN_OR_RETURN(const ServerOptions whole,
                              WithRestore(WithNotices(options), !stored.empty()));
  const bool had_many = std::ranges::any_of(
      stored, [](const ShardId& id) { return !id.IsZero() && id != GuestStoreId(); });
  if (had_many && !peers.seeds) {
    return absl::FailedPreconditionError(
        "this node has data of a cluster with many shards in a process: start it with --seeds");
  }
  std::unique_ptr<Impl> impl;
  if (peers.seeds && (had_many || stored.empty())) {
    impl = std::make_unique<Impl>(whole, machines, &machines);
  } else {
    CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<StateMachine> owned, machines.Open(ShardId()));
    StateMachine* machine = owned.get();
    if (machine == nullptr) return absl::InternalError("StateMachines::Open has returned null");
    impl = std::make_unique<Impl>(whole, machine, &machines, std::move(owned));
  }
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(peers)));
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

void Server::OnRequest(Handler handler) { impl_->set_handler(std::move(handler)); }
int Server::Run() { return impl_->Run(); }
void Server::Stop() { impl_->Stop(); }
Service& Server::service() { return impl_->service(); }
Node& Server::node() { return impl_->node(); }
uv_loop_t* Server::loop() { return impl_->loop(); }

}  // namespace clusterkit
