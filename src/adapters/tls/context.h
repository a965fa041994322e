// What the files say, ready for use.

#ifndef CLUSTERKIT_ADAPTERS_TLS_CONTEXT_H_
#define CLUSTERKIT_ADAPTERS_TLS_CONTEXT_H_

#include <openssl/ssl.h>

#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/tls/tls.h"

namespace clusterkit::tls {

struct Free {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(SSL* ssl) const { SSL_free(ssl); }
  void operator()(X509_STORE_CTX* store) const { X509_STORE_CTX_free(store); }
};

// Immutable, so that threads share it.
class Context {
 public:
  static absl::StatusOr<std::shared_ptr<const Context>> Load(const Files& files,
                                                             Admission admission);

  SSL_CTX* dial() const { return dial_.get(); }
  SSL_CTX* accept() const { return accept_.get(); }
  absl::Time expires() const { return expires_; }

  // Whether the peer of a link that is up would be let in now. PermissionDenied.
  absl::Status Judge(const SSL* ssl) const;

 private:
  absl::Status LookAtOurs(SSL_CTX* shown, SSL_CTX* judge, const std::string& file);

  std::unique_ptr<SSL_CTX, Free> dial_, accept_;
  absl::Time expires_ = absl::InfiniteFuture();
};

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_ADAPTERS_TLS_CONTEXT_H_
