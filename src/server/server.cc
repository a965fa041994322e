#include "clusterkit/server/server.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <tuple>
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
#include "os/origin.h"
#include "os/random_seed.h"
#include "server/apply_threads.h"
#include "server/busy_watch.h"
#include "server/event_folder.h"
#include "server/export.h"
#include "server/line_clients.h"
#include "server/log/server_log.h"
#include "server/restore.h"
#include "server/seeds.h"
#include "server/serving_thread.h"
#include "server/stop_signals.h"
#include "server/watching.h"
#include "server_core/server_core.h"
#include "server_core/settings.h"
#include "service/migration/former_layout.h"
#include "uv/blocking_threads.h"
#include "uv/later.h"
#include "uv/own_loop.h"

namespace clusterkit {
namespace {

template <typename Result, typename... Arguments>
void MarkAsHostCall(std::function<Result(Arguments...)>& callback) {
  if (!callback) return;
  callback = [inner = std::move(callback)](Arguments... arguments) {
    const HostCall call;
    return inner(std::forward<Arguments>(arguments)...);
  };
}

// Most events reach all nodes, so a listener that throws would end them all.
template <typename News>
void Contain(std::function<void(const News&)>& listener, const char* name,
             std::function<void(const absl::Status&)> complain) {
  if (!listener) return;
  MarkAsHostCall(listener);
  listener = [inner = std::move(listener), name, complain = std::move(complain),
              told = std::make_shared<bool>(false)](const News& news) {
    const absl::Status thrown = GuardedCall(inner, news);
    if (thrown.ok() || std::exchange(*told, true)) return;
    complain(absl::InternalError(absl::StrCat(name, " has thrown, and the server goes on (",
                                              thrown.message(), "): catch exceptions there")));
  };
}

// `log` passes the notices on to the program.
ServerOptions WithListeners(ServerOptions options, ServerLog& log) {
  options.service.on_notice = std::bind_front(&ServerLog::OnNotice, &log);
  Contain(options.on_event, "on_event", options.service.on_notice);
  Contain(options.on_record_event, "on_record_event", options.service.on_notice);
  MarkAsHostCall(options.check_record);
  MarkAsHostCall(options.service.on_committed);
  MarkAsHostCall(options.service.grants.gained);
  MarkAsHostCall(options.service.grants.revoked);
  MarkAsHostCall(options.service.grants.lost);
  return options;
}

ServerOptions WithFixedDirectory(ServerOptions options) {
  options.directory = file::AbsolutePath(options.directory);
  return options;
}

absl::StatusOr<Service::Seeds> PeersOf(const ServerOptions& options) {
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
  return SeedBuses(options);
}

// The options that are set, and that only a service has a use for.
std::vector<const char*> FlagsForData(const ServerOptions& options) {
  const ServiceOptions usual;
  const PlacementOptions& placement = options.service.placement;
  std::vector<const char*> flags;
  if (options.copies != ServerOptions().copies) flags.push_back("--copies");
  if (options.copies_port != 0) flags.push_back("--copies-port");
  if (options.service.reads != usual.reads) flags.push_back("--reads");
  if (placement.shards != usual.placement.shards) flags.push_back("--shards");
  if (placement.slow_after != usual.placement.slow_after) flags.push_back("--slow-after");
  if (!placement.primary_zones.empty()) flags.push_back("--primary-zones");
  if (placement.min_zones != usual.placement.min_zones) flags.push_back("--min-zones");
  if (placement.replace_after != usual.placement.replace_after) flags.push_back("--replace-after");
  return flags;
}

int SyncThreadsOf(const ServerData& data) { return data.group ? 1 : data.machines->SyncThreads(); }

int ApplyThreadsOf(const ServerData& data) {
  return data.group ? 1 : data.machines->ApplyThreads();
}

}  // namespace

// Members are destroyed from the last to the first.
class Server::Impl : public Observer {
 public:
  static absl::StatusOr<std::unique_ptr<Server>> Open(const ServerOptions& options, ServerData data,
                                                      Service::Seeds seeds) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t seed, os::RandomSeed());
    CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<uv::OwnLoop> loop, uv::OwnLoop::Open());
    auto impl = std::make_unique<Impl>(options, std::move(data), std::move(loop), seed);
    CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(seeds)));
    return std::unique_ptr<Server>(new Server(std::move(impl)));
  }

  Impl(const ServerOptions& options, ServerData data, std::unique_ptr<uv::OwnLoop> loop,
       uint64_t seed)
      : data_(std::move(data)),
        apply_threads_(ApplyThreadsOf(data_)),
        log_(options, data_.group ? &*data_.group : nullptr,
             {[this] { return loop_.Now(); },
              [this](std::function<void()> then) { later_.Add(std::move(then)); },
              std::bind_front(&Impl::IsReady, this)}),
        options_(WithFixedDirectory(WithListeners(options, log_))),
        own_loop_(std::move(loop)),
        loop_(&uv_),
        bus_(&uv_, options.node, options.security),
        copies_(&uv_, options.node, options.security),
        clients_(
            &uv_, options_, [this](auto then) { later_.Add(std::move(then)); },
            [this] { return node_->options().open_bus; }),
        later_(&uv_),
        core_(options_, data_,
              {{&copies_, [this] { return ServiceTime(); },
                [this](std::function<void()> then) { later_.Add(std::move(then)); }, seed,
                [this](auto work, auto then) { RunAside(std::move(work), std::move(then)); },
                [] { return absl::Now(); },
                [this](size_t count, auto job) { RunTogether(count, job); }, &busy_},
               &clients_.framed(),
               [this] { uv_stop(&uv_); }}) {}

  ~Impl() override { running_ = false; }

  absl::Status Start(Service::Seeds seeds) {
    CLUSTERKIT_RETURN_IF_ERROR(busy_.Start());
    const std::string path = StatePathOf(options_);
    CLUSTERKIT_ASSIGN_OR_RETURN(store_, FileStateStore::Open(path, [this](auto work, auto then) {
                                  loop_.RunBlocking(std::move(work), std::move(then));
                                }));
    options_.node = NodeOptionsOf(options_);
    CLUSTERKIT_ASSIGN_OR_RETURN(
        node_, Node::Start(options_.node, {&loop_, &bus_, &codec_, store_.get(), this}));
    if (!data_.group) OpenNotes();
    seeds.look_up = [this](const Endpoint& seed, Service::Seeds::Found found) {
      lookups_.LookUp(seed, std::move(found));
    };
    CLUSTERKIT_RETURN_IF_ERROR(
        core_.Start(node_.get(), std::move(seeds), [this] { return copies_.port(); }));
    CLUSTERKIT_RETURN_IF_ERROR(
        clients_.Listen({options_.listen_host.value_or(options_.host), options_.port}));
    if (options_.http_port != 0) {
      CLUSTERKIT_ASSIGN_OR_RETURN(
          watching_, Watching::Start(options_, {loop_, *node_, *core_.operations()}));
    }
    tick_ = std::make_unique<uv::Ticker>(&uv_, core_.tick_interval(), [this] { Tick(); });
    if (options_.handle_signals) signals_.emplace(&uv_, [this] { Stop(); });
    running_ = true;
    return absl::OkStatus();
  }

  // Deletes this object if the Server was destroyed meanwhile.
  int Run() {
    if (origin_.inherited()) {
      PrintLogLine(MakeLogLine(
          LogLevel::kError,
          "This Server belongs to the process that started it: call Start() after fork()."));
      return 1;
    }
    std::unique_lock lock(run_mutex_);
    runner_ = std::this_thread::get_id();
    lock.unlock();
    busy_.Tick();
    log_.Begin(*node_, core_.service(), core_.tick_interval());
    uv_run(&uv_, UV_RUN_DEFAULT);
    folder_.Flush();
    log_.End(core_.failed());
    const int status = core_.failed() ? 1 : 0;
    lock.lock();
    runner_.reset();
    const bool abandoned = abandoned_;
    lock.unlock();
    if (abandoned) delete this;
    return status;
  }

  // Returns whether this object may be deleted now. exit() destroys a global Server within Run().
  bool End() {
    if (origin_.inherited()) return false;
    std::unique_lock lock(run_mutex_);
    if (!runner_) return true;
    abandoned_ = true;
    if (runner_ == std::this_thread::get_id()) {
      uv_stop(&uv_);
      return false;
    }
    // The caller's next step may be to destroy the state machines, so the loop must come to rest.
    // The wait has a limit, because the end of this object waits for a caller on a disk's thread.
    loop_.Post([this] { uv_stop(&uv_); });
    const std::future<void> gone = alive_.get_future();
    lock.unlock();
    gone.wait_for(std::chrono::seconds(1));
    return false;
  }

  void Stop() {
    if (origin_.inherited()) return;
    log_.OnStop();
    core_.Stop();
  }

  // --- Observer ------------------------------------------------------------------------------
  void OnStampedEvent(const StampedEvent& stamped, Instant now) override {
    if (watching_ && !core_.Misleads(stamped.event)) watching_->OnEvent(stamped);
    OnEvent(stamped.event, now);
  }

  void OnEvent(const Event& event, Instant now) override {
    Log(event);
    core_.OnEvent(event, now);
  }

  void OnRecordEvent(const RecordEvent& event, Instant /*now*/) override {
    if (options_.on_record_event) options_.on_record_event(event);
    if (watching_) watching_->OnEvent(event);
    if (Operations* operations = core_.operations()) operations->OnEvent(event);
    log_.OnRecordEvent(event);
  }

  void OnWarning(std::string_view text) override {
    log_.OnNotice(absl::UnavailableError(std::string(text)));
  }

  LineClients& clients() { return clients_; }
  Service& service() { return *core_.service(); }
  Node& node() { return *node_; }
  uv_loop_t* loop() { return &uv_; }

 private:
  // The lock of the state file covers the notes, too. A node can serve without them.
  void OpenNotes() {
    const absl::Status opened =
        busy_.OpenNotes(absl::StrCat(options_.directory, "/nodes-", options_.port, ".calls"));
    if (opened.ok()) return;
    log_.OnNotice(absl::UnavailableError(absl::StrCat(
        "this node cannot note its running calls, so a call that crashes it may do so again (",
        opened.message(), "): remove the cause, and restart the node")));
  }

  // In a forked child every lease has ended, so that Service::TokenFor gives nothing.
  Instant ServiceTime() const {
    return origin_.inherited() ? Instant::InfiniteFuture() : loop_.Now();
  }

  void RunAside(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then) {
    disk_threads_.Run(
        [this, work = std::move(work)]() mutable {
          ServingThread::Current().owner = owner_;
          work();
        },
        std::move(then));
  }

  void RunTogether(size_t count, absl::FunctionRef<void(size_t)> job) {
    busy_.RunTogether([&] {
      apply_threads_.Run(count, [&](size_t number) {
        ServingThread::Current().owner = owner_;
        job(number);
      });
    });
  }

  void Log(const Event& event) {
    if (core_.Misleads(event)) return;
    log_.OnEvent(event);
    if (!options_.on_event) return;
    options_.fold_moves ? folder_.Add(event, loop_.Now()) : options_.on_event(event);
  }

  void Tick() {
    busy_.Tick();
    const absl::Status failure = core_.Tick();
    clients_.Tick();
    folder_.Tick(loop_.Now());
    log_.Tick();
    if (!failure.ok()) Log(Halted{failure});
  }

  bool IsReady(const ServiceReport& report) {
    const ops::Overview overview = core_.operations()->Look(report);
    return std::ranges::any_of(overview.nodes(),
                               [](const auto& node) { return node.own().ready(); });
  }

  const os::Origin origin_;
  const void* const owner_ = ServingThread::Current().owner;
  std::promise<void> alive_;               // It breaks when the members below are gone.
  std::mutex run_mutex_;                   // Guards the next two.
  std::optional<std::thread::id> runner_;  // The thread that is within Run().
  bool abandoned_ = false;
  ServerData data_;
  ApplyThreads apply_threads_;
  ServerLog log_;
  ServerOptions options_;
  EventFolder folder_{options_.on_event};
  const std::unique_ptr<uv::OwnLoop> own_loop_;
  uv_loop_t& uv_ = *own_loop_->get();
  uv::Loop loop_;
  uv::Transport bus_, copies_;
  LineClients clients_;
  ProtobufCodec codec_;
  std::unique_ptr<FileStateStore> store_;
  uv::Later later_;
  SeedLookups lookups_{&uv_, options_};
  // It acts only within a call of the service, and only while the node lives.
  BusyWatch busy_{[this](absl::Duration held) {
    if (running_) core_.ReportBusy(held);
  }};
  bool running_ = false;
  ServerCore core_;
  // Apart from those of `loop_`, so that a data disk that hangs does not hold up the node's vote.
  uv::BlockingThreads disk_threads_{SyncThreadsOf(data_),
                                    [this](auto then) { loop_.Post(std::move(then)); }};
  std::unique_ptr<Node> node_;
  std::unique_ptr<Watching> watching_;
  std::unique_ptr<uv::Ticker> tick_;
  std::optional<StopSignals> signals_;
};

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() {
  if (!impl_->End()) std::ignore = impl_.release();
}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      StateMachines& machines) {
  if (!options.export_to.empty()) return ExportNode(options, machines);
  CLUSTERKIT_ASSIGN_OR_RETURN(Service::Seeds seeds, PeersOf(options));
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored,
                              Guarded([&] { return machines.Stored(); }));
  // The service would refuse too, but only after the node has rewritten its state file.
  CLUSTERKIT_RETURN_IF_ERROR(migration::CheckLayout(stored));
  CLUSTERKIT_ASSIGN_OR_RETURN(const ServerOptions whole, WithRestore(options, !stored.empty()));
  return Impl::Open(whole, ServerData{.machines = &machines}, std::move(seeds));
}

absl::StatusOr<std::unique_ptr<Server>> Server::StartMember(const ServerOptions& options,
                                                            Ownership ownership) {
  if (options.seeds.empty() || !options.restore.empty() || !options.export_to.empty()) {
    return absl::InvalidArgumentError(
        "a group holds no data, and finds its members by seeds: give --seeds, and no --restore "
        "or --export");
  }
  for (const char* flag : FlagsForData(options)) {
    SinkOf(options).Warn(absl::InvalidArgumentError(
        absl::StrCat("a group holds no data, so ", flag, " has no effect: leave it out")));
  }
  const ServerOptions own = ForGroup(options);
  CLUSTERKIT_ASSIGN_OR_RETURN(Service::Seeds seeds, PeersOf(own));
  return Impl::Open(own, ServerData{.group = std::move(ownership)}, std::move(seeds));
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
