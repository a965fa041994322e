#include "clusterkit/tls/environment.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <cstdlib>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "adapters/tls/context.h"
#include "base/check.h"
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

// Tries a handshake in memory. The caller believes any guard, as the holder of its key could
// choose to, so that only the guard's verdict counts.
absl::StatusOr<bool> AdmitsHolderOf(Channels& guard, const std::string& file) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::shared_ptr<const Context> context,
                              Context::Load({file, file, file}, Admission::kClients));
  const std::unique_ptr<SSL, Free> caller(SSL_new(context->dial()));
  BIO* in = BIO_new(BIO_s_mem());
  BIO* out = BIO_new(BIO_s_mem());
  CLUSTERKIT_CHECK(caller != nullptr && in != nullptr && out != nullptr);  // Memory has run out.
  SSL_set_bio(caller.get(), in, out);                                      // Owns them.
  SSL_set_verify(caller.get(), SSL_VERIFY_NONE, [](int, X509_STORE_CTX*) { return 1; });

  const std::unique_ptr<SecureChannel> accepts = guard.Accept();
  for (int flight = 0; flight < 3 && !accepts->ready(); ++flight) {
    SSL_connect(caller.get());
    std::string there(BIO_ctrl_pending(out), '\0'), back, plain;
    BIO_read(out, there.data(), static_cast<int>(there.size()));
    if (!accepts->Receive(there, plain, back).ok()) break;
    BIO_write(in, back.data(), static_cast<int>(back.size()));
  }
  ERR_clear_error();
  return accepts->ready();
}

}  // namespace

absl::StatusOr<Security> FromEnvironment() {
  Security security;
  CLUSTERKIT_ASSIGN_OR_RETURN(security.nodes, LoadNamedBy("CLUSTER_PEM"));
  CLUSTERKIT_ASSIGN_OR_RETURN(security.clients, LoadNamedBy("CLIENT_PEM"));
  const char* for_clients = std::getenv("CLIENT_PEM");
  if (!security.nodes || for_clients == nullptr) return security;
  CLUSTERKIT_ASSIGN_OR_RETURN(const bool admitted, AdmitsHolderOf(*security.nodes, for_clients));
  if (admitted) {
    return absl::InvalidArgumentError(
        "CLUSTER_PEM trusts the certificate of CLIENT_PEM, so each client could operate the "
        "cluster and join it: give clients a file of their own, as docs/security.md shows, and "
        "keep its certificate and its authority out of CLUSTER_PEM");
  }
  return security;
}

}  // namespace clusterkit::tls
