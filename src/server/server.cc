#include "clusterkit/server/server.h"

#include <algorithm>
#include <csignal>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "base/wildcard.h"
#include "clusterkit/event.h"
#include "clusterkit/file/file_state_store.h"
#include "clusterkit/uv/uv.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "file/files.h"
#include "server/apply_threads.h"
#include "server/busy_watch.h"
#include "server/disk_threads.h"
#include "server/event_folder.h"
#include "server/single/founders.h"
#include "server/single/guest_room.h"
#include "server/line_clients.h"
#include "server/print_notice.h"
#include "server/restore.h"
#include "server/seeds.h"
#include "server/watching.h"
#include "server_core/server_core.h"
#include "server_core/settings.h"

namespace clusterkit {
namespace {

uint64_t RandomSeed() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

// Most events reach all nodes, so a listener that throws would end them all.
template <typename News>
void Contain(std::function<void(const News&)>& listener, const char* name,
             std::function<void(const absl::Status&)> complain) {
  if (!listener) return;
  listener = [inner = std::move(listener), name, complain = std::move(complain),
              told = std::make_shared<bool>(false)](const News& news) {
    const absl::Status thrown = GuardedCall(inner, news);
    if (thrown.ok() || std::exchange(*told, true)) return;
    complain(absl::InternalError(absl::StrCat(name, " has thrown, and the server goes on (",
                                              thrown.message(), "): catch exceptions there")));
  };
}

ServerOptions WithListeners(ServerOptions options) {
  Contain(options.service.on_notice, "on_notice", PrintNotice);
  if (!options.service.on_notice) options.service.on_notice = PrintNotice;
  Contain(options.on_event, "on_event", options.service.on_notice);
  Contain(options.on_record_event, "on_record_event", options.service.on_notice);
  return options;
}

// A guest's state file is opened long after the start.
ServerOptions WithFixedDirectory(ServerOptions options) {
  options.directory = file::AbsolutePath(options.directory);
  return options;
}

absl::StatusOr<ServerCore::Contacts> PeersOf(const ServerOptions& options) {
  if (IsWildcard(options.host)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "nobody can call this node at ", options.host, ": give it an address at which others ",
        "reach it, and add --listen=", options.host, " (ServerOptions::listen_host)"));
  }
  if (options.directory.empty()) {
    return absl::InvalidArgumentError("ServerOptions::directory is empty: name one, such as \".\"");
  }
  CLUSTERKIT_RETURN_IF_ERROR(CheckSeedOptions(options));
  if (options.security != nullptr && options.security == options.client_security) {
    return absl::InvalidArgumentError(
        "with `security` as client_security each client could operate the cluster and join it: "
        "load other files for clients, as docs/security.md shows");
  }
  ServerCore::Contacts peers;
  CLUSTERKIT_ASSIGN_OR_RETURN(peers.founders, FounderBuses(options));
  if (!options.seeds.empty()) {
    CLUSTERKIT_ASSIGN_OR_RETURN(peers.seeds, SeedBuses(options));
  }
  return peers;
}

// Null unless an option is set that only a service has a use for.
const char* FlagForData(const ServerOptions& options) {
  const ServiceOptions usual;
  const PlacementOptions& placement = options.service.placement;
  if (options.copies_with_seeds) return "--copies";
  if (options.copies_port != 0) return "--copies-port";
  if (options.service.reads != usual.reads) return "--reads";
  if (placement.shards != usual.placement.shards) return "--shards";
  if (placement.slow_after != usual.placement.slow_after) return "--slow-after";
  return placement.replace_after != usual.placement.replace_after ? "--replace-after" : nullptr;
}

// The one shard and a guest do not wait for each other.
int SyncThreadsOf(const ServerData& data) {
  if (data.group) return 1;
  return data.one != nullptr ? 4 : data.machines->SyncThreads();
}
int ApplyThreadsOf(const ServerData& data) {
  return data.one != nullptr || data.group ? 1 : data.machines->ApplyThreads();
}

}  // namespace

// Members are destroyed from the last to the first.
class Server::Impl : public Observer {
 public:
  Impl(const ServerOptions& options, ServerData data)
      : data_(std::move(data)),
        apply_threads_(ApplyThreadsOf(data_)),
        options_(WithFixedDirectory(WithListeners(options))),
        loop_(&uv_),
        bus_(&uv_, options.node, options.security),
        copies_(&uv_, options.node, options.security),
        room_(&uv_, options_, bus_, copies_, data_.machines),
        clients_(
            &uv_, options_, [this](auto then) { later_.Add(std::move(then)); },
            [this] { return node_->options().open_bus; }),
        later_(&uv_),
        core_(
            options_, data_,
            {{room_.copies(), [this] { return loop_.Now(); },
              [this](std::function<void()> then) { later_.Add(std::move(then)); }, RandomSeed(),
              [this](auto work, auto then) { disk_threads_.Run(std::move(work), std::move(then)); },
              [] { return absl::Now(); }, room_.ports(),
              [this](size_t count, auto job) {
                busy_.RunTogether([&] { apply_threads_.Run(count, job); });
              },
              &busy_},
             &clients_.framed(),
             [this] { uv_stop(&uv_); }}) {}

  ~Impl() override { running_ = false; }

  absl::Status Start(ServerCore::Contacts peers) {
    const std::string path = StatePathOf(options_);
    CLUSTERKIT_ASSIGN_OR_RETURN(store_, FileStateStore::Open(path, [this](auto work, auto then) {
                                  loop_.RunBlocking(std::move(work), std::move(then));
                                }));
    options_.node = NodeOptionsOf(options_);
    CLUSTERKIT_ASSIGN_OR_RETURN(
        node_, Node::Start(options_.node, {&loop_, room_.bus(), &codec_, store_.get(), this}));
    if (peers.seeds) {
      peers.seeds->look_up = [this](const Endpoint& seed, Service::Seeds::Found found) {
        lookups_.LookUp(seed, std::move(found));
      };
    }
    CLUSTERKIT_RETURN_IF_ERROR(
        core_.Start(node_.get(), std::move(peers), [this] { return copies_.port(); }));
    CLUSTERKIT_RETURN_IF_ERROR(
        clients_.Listen({options_.listen_host.value_or(options_.host), options_.port}));
    if (options_.http_port != 0) {
      CLUSTERKIT_ASSIGN_OR_RETURN(
          watching_, Watching::Start(options_, {loop_, *node_, *core_.operations()}));
    }
    tick_ = std::make_unique<uv::Ticker>(&uv_, core_.tick_interval(), [this] { Tick(); });
    for (const int number : {SIGTERM, SIGINT}) {
      if (!options_.handle_signals) break;
      auto signal = std::make_unique<Signal>(&uv_, number, [this] { Stop(); });
      signals_.push_back(std::move(signal));
    }
    running_ = true;
    return absl::OkStatus();
  }

  int Run() {
    busy_.Tick();
    uv_run(&uv_, UV_RUN_DEFAULT);
    folder_.Flush();
    return core_.failed() ? 1 : 0;
  }

  void Stop() { core_.Stop(); }

  // --- Observer ------------------------------------------------------------------------------
  void OnStampedEvent(const StampedEvent& stamped, Instant now) override {
    if (watching_ && !core_.Misleads(stamped.event)) watching_->OnEvent(stamped);
    OnEvent(stamped.event, now);
  }

  void OnEvent(const Event& event, Instant now) override {
    Log(event);
    core_.OnEvent(event, now);
  }

  void OnRecordEvent(const RecordEvent& event, Instant now) override {
    if (options_.on_record_event) options_.on_record_event(event);
    if (watching_) watching_->OnEvent(event);
    if (Operations* operations = core_.operations()) operations->OnEvent(event);
    Observer::OnRecordEvent(event, now);
  }

  void OnWarning(std::string_view text) override {
    options_.service.on_notice(absl::UnavailableError(std::string(text)));
  }

  LineClients& clients() { return clients_; }
  Service& service() { return *core_.service(); }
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
    if (!options_.on_event || core_.Misleads(event)) return;
    options_.fold_moves ? folder_.Add(event, loop_.Now()) : options_.on_event(event);
  }

  void Tick() {
    busy_.Tick();
    const absl::Status failure = core_.Tick();
    clients_.Tick();
    folder_.Tick(loop_.Now());
    if (!failure.ok()) Log(Halted{failure});
  }

  const ServerData data_;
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
  // It acts only within a call of the service, and only while the node lives.
  BusyWatch busy_{[this](absl::Duration held) {
    if (running_) core_.ReportBusy(held);
  }};
  bool running_ = false;
  ServerCore core_;
  DiskThreads disk_threads_{loop_, SyncThreadsOf(data_)};
  std::unique_ptr<Node> node_;
  std::unique_ptr<Watching> watching_;
  std::unique_ptr<uv::Ticker> tick_;
  std::vector<std::unique_ptr<Signal>> signals_;
};

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() = default;

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      StateMachine* machine) {
  const bool has_data = !options.restore.empty() && !machine->Bookmark().empty();
  CLUSTERKIT_ASSIGN_OR_RETURN(const ServerOptions whole,
                              WithRestore(WithListeners(options), has_data));
  CLUSTERKIT_ASSIGN_OR_RETURN(ServerCore::Contacts peers, PeersOf(options));
  auto impl = std::make_unique<Impl>(whole, ServerData{.one = machine});
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(peers)));
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      StateMachines& machines) {
  CLUSTERKIT_ASSIGN_OR_RETURN(ServerCore::Contacts peers, PeersOf(options));
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored, machines.Stored());
  CLUSTERKIT_ASSIGN_OR_RETURN(const ServerOptions whole,
                              WithRestore(WithListeners(options), !stored.empty()));
  CLUSTERKIT_ASSIGN_OR_RETURN(ServerData data,
                              ServerData::Open(machines, stored, peers.seeds.has_value()));
  auto impl = std::make_unique<Impl>(whole, std::move(data));
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(peers)));
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

absl::StatusOr<std::unique_ptr<Server>> Server::StartMember(const ServerOptions& options,
                                                            Ownership ownership) {
  if (options.seeds.empty() || !options.restore.empty()) {
    return absl::InvalidArgumentError(
        "a group holds no data, and finds its members by seeds: give --seeds, and no --restore");
  }
  if (const char* flag = FlagForData(options)) {
    WithListeners(options).service.on_notice(absl::InvalidArgumentError(
        absl::StrCat("a group holds no data, so ", flag, " has no effect: leave it out")));
  }
  const ServerOptions own = ForGroup(options);
  CLUSTERKIT_ASSIGN_OR_RETURN(ServerCore::Contacts peers, PeersOf(own));
  auto impl = std::make_unique<Impl>(own, ServerData{.group = std::move(ownership)});
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(peers)));
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

void Server::OnRequest(Handler handler) { impl_->clients().set_handler(std::move(handler)); }
void Server::OnOperatorRequest(std::string word, Handler handler) {
  impl_->clients().set_operator_handler(std::move(word), std::move(handler));
}
int Server::Run() { return impl_->Run(); }
void Server::Stop() { impl_->Stop(); }
Service& Server::service() { return impl_->service(); }
Node& Server::node() { return impl_->node(); }
uv_loop_t* Server::loop() { return impl_->loop(); }

}  // namespace clusterkit
