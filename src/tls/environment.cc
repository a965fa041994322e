#include "clusterkit/tls/environment.h"

#include <cstdlib>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace clusterkit::tls {
namespace {

absl::StatusOr<std::unique_ptr<Channels>> LoadNamedBy(const char* variable) {
  const char* file = std::getenv(variable);
  if (file == nullptr) return nullptr;
  // A script whose own variable is missing must not switch TLS off.
  if (*file == '\0') {
    return absl::InvalidArgumentError(
        absl::StrCat(variable, " is empty: name a PEM file, or unset it to go without TLS"));
  }
  absl::StatusOr<std::unique_ptr<Channels>> loaded = Channels::Load({file, file, file});
  if (loaded.ok()) return loaded;
  return absl::Status(loaded.status().code(),
                      absl::StrCat(variable, ": ", loaded.status().message()));
}

// Tries a handshake in memory. The caller's own verdict counts too, so this finds one file under
// two names, and two files of one authority.
bool Admits(Channels& guard, Channels& caller) {
  const std::unique_ptr<SecureChannel> accepts = guard.Accept(), dials = caller.Dial();
  std::string there, back, plain;
  for (int flight = 0; flight < 3; ++flight) {
    if (!dials->Receive(std::exchange(back, {}), plain, there).ok()) return false;
    if (!accepts->Receive(std::exchange(there, {}), plain, back).ok()) return false;
  }
  return accepts->ready();
}

}  // namespace

absl::StatusOr<Security> FromEnvironment() {
  Security security;
  CLUSTERKIT_ASSIGN_OR_RETURN(security.nodes, LoadNamedBy("CLUSTER_PEM"));
  CLUSTERKIT_ASSIGN_OR_RETURN(security.clients, LoadNamedBy("CLIENT_PEM"));
  if (security.nodes && security.clients && Admits(*security.nodes, *security.clients)) {
    return absl::InvalidArgumentError(
        "CLUSTER_PEM trusts the certificate of CLIENT_PEM, so each client could operate the "
        "cluster and join it: make another file for clients, as docs/security.md shows");
  }
  return security;
}

}  // namespace clusterkit::tls
