#include "process/os_process.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/file/files.h"
#include "adapters/uv/later.h"
#include "adapters/uv/own_loop.h"
#include "adapters/uv/serving_thread.h"
#include "admin/log/event_folder.h"
#include "admin/log/server_log.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "base/wildcard.h"
#include "clusterkit/file/file_state_store.h"
#include "clusterkit/uv/uv.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "process/core/process_core.h"
#include "process/core/settings.h"
#include "process/http_monitor.h"
#include "process/line_clients.h"
#include "process/seeds.h"
#include "process/stop_signals.h"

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

// Members are destroyed from the last to the first.
class UvProcess final : public OsProcess, private Observer {
 public:
  UvProcess(const ServerOptions& options, Ownership* group, std::unique_ptr<uv::OwnLoop> loop);

  absl::Status Start(ProcessJob& job, Service::Seeds seeds,
                     absl::FunctionRef<void()> on_node) override;
  int Run(std::function<void()> on_tick) override;
  void Close() override;
  const ServerOptions& options() const override { return options_; }
  uv::Loop& event_loop() override { return loop_; }
  void Later(std::function<void()> then) override { later_.Add(std::move(then)); }
  void Warn(const absl::Status& notice) override { log_.OnNotice(notice); }
  void ReportBusy(absl::Duration held) override { core_->ReportBusy(held); }
  void Stop() override;
  void OnRequest(LineHandler handler) override { clients_.set_handler(std::move(handler)); }
  void OnOperatorRequest(std::string word, LineHandler handler) override {
    clients_.set_operator_handler(std::move(word), std::move(handler));
  }
  Node& node() override { return *node_; }
  uv_loop_t* loop() override { return &uv_; }

 private:
  void OnStampedEvent(const StampedEvent& stamped, Instant now) override;
  void OnEvent(const Event& event, Instant now) override;
  void OnRecordEvent(const RecordEvent& event, Instant now) override;
  void OnWarning(std::string_view text) override;

  void Log(const Event& event);
  void Tick();
  bool IsReady(const ServiceReport& report);

  ServerLog log_;
  ServerOptions options_;
  EventFolder folder_{options_.on_event};
  const std::unique_ptr<uv::OwnLoop> own_loop_;
  uv_loop_t& uv_ = *own_loop_->get();
  uv::Loop loop_;
  uv::Transport bus_;
  LineClients clients_;
  ProtobufCodec codec_;
  std::unique_ptr<FileStateStore> store_;
  uv::Later later_;
  SeedLookups lookups_{&uv_, options_};
  ProcessJob* job_ = nullptr;
  std::optional<ProcessCore> core_;
  std::function<void()> on_tick_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<HttpMonitor> monitor_;
  std::unique_ptr<uv::Ticker> tick_;
  std::optional<StopSignals> signals_;
};

UvProcess::UvProcess(const ServerOptions& options, Ownership* group,
                     std::unique_ptr<uv::OwnLoop> loop)
    : log_(options, group,
           {[this] { return loop_.Now(); }, std::bind_front(&UvProcess::Later, this),
            std::bind_front(&UvProcess::IsReady, this)}),
      options_(WithFixedDirectory(WithListeners(options, log_))),
      own_loop_(std::move(loop)),
      loop_(&uv_),
      bus_(&uv_, options.node, options.security),
      clients_(&uv_, options_, std::bind_front(&UvProcess::Later, this),
               [this] { return node_->options().open_bus; }),
      later_(&uv_) {}

absl::Status UvProcess::Start(ProcessJob& job, Service::Seeds seeds,
                              absl::FunctionRef<void()> on_node) {
  job_ = &job;
  core_.emplace(
      options_, job,
      ProcessCore::Ports{[this] { return loop_.Now(); }, std::bind_front(&UvProcess::Later, this),
                         &clients_.framed(), [this] { uv_stop(&uv_); }});
  const std::string path = StatePathOf(options_);
  CLUSTERKIT_ASSIGN_OR_RETURN(store_, FileStateStore::Open(path, [this](auto work, auto then) {
                                loop_.RunBlocking(std::move(work), std::move(then));
                              }));
  options_.node = NodeOptionsOf(options_);
  CLUSTERKIT_ASSIGN_OR_RETURN(
      node_, Node::Start(options_.node, {&loop_, &bus_, &codec_, store_.get(), this}));
  on_node();
  seeds.look_up = std::bind_front(&SeedLookups::LookUp, &lookups_);
  CLUSTERKIT_RETURN_IF_ERROR(core_->Start(*node_, std::move(seeds)));
  CLUSTERKIT_RETURN_IF_ERROR(
      clients_.Listen({options_.listen_host.value_or(options_.host), options_.port}));
  if (options_.http_port != 0) {
    CLUSTERKIT_ASSIGN_OR_RETURN(
        monitor_, HttpMonitor::Start(options_, {loop_, *node_, *core_->operations()}));
  }
  tick_ = std::make_unique<uv::Ticker>(&uv_, job.tick_interval(), [this] { Tick(); });
  if (options_.handle_signals) signals_.emplace(&uv_, [this] { Stop(); });
  return absl::OkStatus();
}

int UvProcess::Run(std::function<void()> on_tick) {
  on_tick_ = std::move(on_tick);
  ServerLog::ServiceState service;
  if (job_->data() != nullptr)
    service = {[this] { return job_->status().ready; }, [this] { return job_->Report(); }};
  log_.Begin(*node_, std::move(service), job_->tick_interval());
  uv_run(&uv_, UV_RUN_DEFAULT);
  folder_.Flush();
  log_.End(core_->failed());
  return core_->failed() ? 1 : 0;
}

void UvProcess::Stop() {
  log_.OnStop();
  core_->Stop();
}

void UvProcess::Close() {
  signals_.reset();
  tick_.reset();
  monitor_.reset();
  node_.reset();
}

void UvProcess::OnStampedEvent(const StampedEvent& stamped, Instant now) {
  if (monitor_ && !core_->Misleads(stamped.event)) monitor_->OnEvent(stamped);
  OnEvent(stamped.event, now);
}

void UvProcess::OnEvent(const Event& event, Instant now) {
  Log(event);
  core_->OnEvent(event, now);
}

void UvProcess::OnRecordEvent(const RecordEvent& event, Instant /*now*/) {
  if (options_.on_record_event) options_.on_record_event(event);
  if (monitor_) monitor_->OnEvent(event);
  if (Operations* operations = core_->operations()) operations->OnEvent(event);
  log_.OnRecordEvent(event);
}

void UvProcess::OnWarning(std::string_view text) {
  Warn(absl::UnavailableError(std::string(text)));
}

void UvProcess::Log(const Event& event) {
  if (core_->Misleads(event)) return;
  log_.OnEvent(event);
  if (!options_.on_event) return;
  options_.fold_moves ? folder_.Add(event, loop_.Now()) : options_.on_event(event);
}

void UvProcess::Tick() {
  if (on_tick_) on_tick_();
  const absl::Status failure = core_->Tick();
  clients_.Tick();
  folder_.Tick(loop_.Now());
  log_.Tick();
  if (!failure.ok()) Log(Halted{failure});
}

bool UvProcess::IsReady(const ServiceReport& report) {
  const admin::Overview overview = core_->operations()->Look(report);
  return std::ranges::any_of(overview.nodes(), [](const auto& node) { return node.own().ready(); });
}

}  // namespace

absl::StatusOr<Service::Seeds> CheckProcessOptions(const ServerOptions& options) {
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

absl::StatusOr<std::unique_ptr<OsProcess>> OsProcess::Open(const ServerOptions& options,
                                                           Ownership* group) {
  CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<uv::OwnLoop> loop, uv::OwnLoop::Open());
  return std::make_unique<UvProcess>(options, group, std::move(loop));
}

}  // namespace clusterkit
