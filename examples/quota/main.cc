// A sharded service that keeps its counts in memory, in front of PostgreSQL. Any member takes any
// request. run.sh starts a database and three members, and docs/groups_tutorial.md explains them.
//
//   export DATABASE_URL=postgresql://user@host/database
//   quota_service 7001 --seeds=7001,7002,7003      (and the same for 7002 and 7003)
//   curl -d tenant=acme localhost:8001/take
//
// CLUSTER_PEM and CLIENT_PEM name files for TLS: see docs/security.md.

#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "clusterkit/postgres/arbiter.h"
#include "clusterkit/server/group.h"
#include "clusterkit/tls/environment.h"
#include "http_api.h"
#include "postgres_ledger.h"
#include "quotas.h"

namespace {

constexpr char kOwnUsage[] = "  --api-port=PORT      for callers (the port of ADDRESS plus 1000)";

absl::StatusOr<uint16_t> ApiPort(const std::vector<std::string>& flags, uint16_t own_port) {
  int port = own_port + 1000;
  for (const std::string& flag : flags) {
    absl::string_view value = flag;
    if (!absl::ConsumePrefix(&value, "--api-port=") || !absl::SimpleAtoi(value, &port) ||
        port < 1 || port > UINT16_MAX)
      return absl::InvalidArgumentError("bad argument: " + flag + ": see --help");
  }
  return static_cast<uint16_t>(port);
}

void ReportLoadUntil(const std::stop_token& stop, Quotas& quotas) {
  std::mutex mutex;
  std::condition_variable_any sleep;
  std::unique_lock lock(mutex);
  while (
      !sleep.wait_for(lock, stop, std::chrono::seconds(5), [&] { return stop.stop_requested(); }))
    quotas.ReportLoad().IgnoreError();  // It fails only when the member has ended.
}

int Fail(const absl::Status& error, int exit_status) {
  const bool is_help = absl::IsCancelled(error);
  (is_help ? std::cout : std::cerr) << error.message() << "\n";
  return is_help ? 0 : exit_status;
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> own_flags;
  auto options = clusterkit::Group::Options::FromCommandLine(argc, argv, &own_flags, kOwnUsage);
  if (!options.ok()) return Fail(options.status(), 2);
  clusterkit::ServerOptions& server = options->server;
  const absl::StatusOr<uint16_t> api_port = ApiPort(own_flags, server.port);
  if (!api_port.ok()) return Fail(api_port.status(), 2);
  const auto tls = clusterkit::tls::FromEnvironment();
  if (!tls.ok()) return Fail(tls.status(), 1);
  const char* const url = std::getenv("DATABASE_URL");
  const std::string database = url != nullptr ? url : "";

  PostgresLedger ledger(database);
  httplib::ThreadPool threads(16);
  Quotas quotas(ledger, [&threads](auto task) { threads.enqueue(std::move(task)); });
  const absl::Cleanup finish_tasks = [&threads] { threads.shutdown(); };
  HttpApi api(quotas, server.open_clients || server.node.open_bus);
  const absl::Status bound = api.Bind(server.listen_host.value_or(server.host), *api_port);
  if (!bound.ok()) return Fail(bound, 1);

  options->worker = &quotas;
  // The names NAME and quota.NAME have one row, so a rollout between them begins no second group.
  const auto name = absl::StripPrefix(server.cluster_name, "quota.");
  options->arbiter = clusterkit::postgres::MakeArbiter(database, absl::StrCat("quota ", name));
  // A caller that asks Client::OwnerOf learns this port, and can go straight to the owner.
  server.node.details.metadata["api-port"] = absl::StrCat(*api_port);
  server.security = tls->nodes.get();
  server.client_security = tls->clients.get();
  const auto group = clusterkit::Group::Start(*options);
  if (!group.ok()) return Fail(group.status(), 1);

  // A member that nobody can call must not keep its tenants.
  api.Serve([] { kill(getpid(), SIGTERM); });
  const std::jthread reporter(ReportLoadUntil, std::ref(quotas));
  const int status = (*group)->Wait();
  if (!api.failed()) return status;
  return Fail(absl::UnavailableError("the API can accept no more connections: restart it"), 1);
}
