#include "kvserver/server/security.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "kvserver/server/log.h"

namespace kv {
namespace {

using clusterkit::tls::Admission;
using clusterkit::tls::Channels;
using clusterkit::tls::Files;

constexpr absl::Duration kWarnBefore = absl::Hours(30 * 24);
constexpr absl::Duration kWarnEvery = absl::Hours(24);

// New rules in place of old ones, which links that are up then follow; or the first ones.
absl::Status Apply(const Files& files, Admission admission, std::unique_ptr<Channels>& channels) {
  if (channels != nullptr) return channels->Reload(files, admission);
  absl::StatusOr<std::unique_ptr<Channels>> loaded = Channels::Load(files, admission);
  if (loaded.ok()) channels = *std::move(loaded);
  return loaded.status();
}

// Directives that only work together, by their names.
absl::Status CheckFiles(const Config& config) {
  const char* fault = nullptr;
  if (config.tls_cert_file.empty() || config.tls_key_file.empty()) {
    fault = "tls-port needs tls-cert-file and tls-key-file";
  } else if (config.tls_client_cert_file.empty() != config.tls_client_key_file.empty()) {
    fault = "tls-client-cert-file and tls-client-key-file are given together, or neither";
  } else if (config.tls_ca_cert_file.empty() && config.tls_auth_clients == TlsClients::kYes) {
    fault = "tls-ca-cert-file is missing: set it, or tls-auth-clients no";
  } else if (config.tls_ca_cert_file.empty() && config.tls_between_servers()) {
    fault = "tls-ca-cert-file is missing, by which this server knows other servers";
  }
  return fault == nullptr ? absl::OkStatus() : absl::InvalidArgumentError(fault);
}

}  // namespace

absl::Status Security::Load(const Config& config) {
  if (config.tls_port == 0) {
    if (!config.tls_cluster && !config.tls_replication) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "tls-cluster and tls-replication need a tls-port, by which servers reach each other");
  }
  if (absl::Status status = CheckFiles(config); !status.ok()) return status;
  // Of other servers a certificate with the expected name is asked for, of clients any or none.
  Files files{config.tls_ca_cert_file,     config.tls_cert_file,       config.tls_key_file,
              config.tls_client_cert_file, config.tls_client_key_file, {}};
  Files of_clients = files;
  if (config.tls_auth_clients == TlsClients::kNo) of_clients.ca.clear();
  const bool asked = config.tls_auth_clients == TlsClients::kYes;
  files.peer_name = config.tls_expected_peer_name;
  const Admission of_servers = config.tls_cluster ? Admission::kNodes : Admission::kClients;

  // Both or none: what can fail is tried first.
  if (config.tls_between_servers()) {
    absl::Status status = Channels::Load(files, of_servers).status();
    if (!status.ok()) return status;
  }
  absl::Status status =
      Apply(of_clients, asked ? Admission::kClients : Admission::kAnybody, clients_);
  if (!status.ok() || !config.tls_between_servers()) return status;
  between_servers_ = true;
  bus_ = config.tls_cluster;
  return Apply(files, of_servers, servers_);
}

absl::Time Security::expires() const {
  absl::Time first = absl::InfiniteFuture();
  for (const Channels* channels : {clients_.get(), servers_.get()}) {
    if (channels != nullptr) first = std::min(first, channels->expires());
  }
  return first;
}

void Security::WarnOfExpiry(absl::Time now) {
  const absl::Duration left = expires() - now;
  if (left > kWarnBefore || now - warned_ < kWarnEvery) return;
  warned_ = now;
  Log(LogLevel::kWarning,
      absl::StrCat("A TLS certificate expires ", absl::FormatTime(expires()),
                   ". Then other servers and clients refuse this one. Replace the files, then "
                   "CONFIG SET tls-cert-file. A file that all servers share, or a new authority, "
                   "takes the three steps in docs/security.md. After the expiry, replace the files "
                   "on all servers at once instead."));
}

}  // namespace kv
