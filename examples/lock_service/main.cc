// Locks with queues, leases and fencing tokens, replicated and on disk. README.md describes them,
// and locks.py is a caller. CLUSTER_PEM and CLIENT_PEM name files for TLS: see docs/security.md.
// MAX_LEASE is the longest lease in seconds, and the wait before a restore.

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/server.h"
#include "clusterkit/tls/environment.h"
#include "lock_rules.h"

namespace ck = clusterkit;

namespace {

absl::StatusOr<int> MaxLease() {
  const char* const text = std::getenv("MAX_LEASE");
  int seconds = 30;
  if (text == nullptr || (absl::SimpleAtoi(text, &seconds) && seconds >= 1 &&
                          seconds <= lock_service::kMaxWaitSeconds))
    return seconds;
  return absl::InvalidArgumentError(
      absl::StrCat("MAX_LEASE takes whole seconds from 1 to ", lock_service::kMaxWaitSeconds));
}

// A backup lacks the locks that were taken after it, and their holders count on their leases. A
// node gets its state file only after this wait, so it does not wait twice.
void OutlastForgottenLeases(const ck::ServerOptions& options, int max_lease) {
  const std::string state = absl::StrCat(options.directory, "/nodes-", options.port, ".conf");
  std::error_code absent;
  if (options.restore.empty() || (std::filesystem::file_size(state, absent) > 0 && !absent)) return;
  const absl::Duration wait = absl::Seconds(max_lease) + lock_service::kClockStep;
  std::cerr << "the restore begins in " << wait << ", when the old cluster's leases have ended\n";
  std::this_thread::sleep_for(absl::ToChronoSeconds(wait));
}

}  // namespace

int main(int argc, char** argv) {
  auto options = ck::ServerOptions::FromCommandLine(argc, argv);
  if (IsCancelled(options.status())) return std::cout << options.status().message() << "\n", 0;
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  const absl::StatusOr<int> max_lease = MaxLease();
  if (!max_lease.ok()) return std::cerr << max_lease.status().message() << "\n", 2;
  const auto tls = ck::tls::FromEnvironment();
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  options->security = tls->nodes.get();
  options->client_security = tls->clients.get();
  options->serve_clients = true;
  options->node.details.metadata["lock-queues"] = "yes";  // Nodes of 0.4.0 look for it.
  options->check_record = [most = *max_lease](std::string_view record) {
    return lock_service::CheckLease(record, most);
  };
  OutlastForgottenLeases(*options, *max_lease);

  const std::string path = absl::StrCat(options->directory, "/locks-", options->port);
  const auto stores = ck::RocksStore::ForEachShard(
      {.path = path,
       .on_notice = [](const absl::Status& notice) { std::cerr << notice << "\n"; },
       .next_wake = lock_service::NextEnd,
       .wake = lock_service::Expire},
      lock_service::Apply, lock_service::Answer);
  const auto server = ck::Server::Start(*options, *stores);
  if (!server.ok())
    return std::cerr << server.status() << "\n", IsCancelled(server.status()) ? 0 : 1;
  return (*server)->Run();
}
