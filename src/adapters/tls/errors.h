// What OpenSSL says went wrong, in words for an operator.

#ifndef CLUSTERKIT_ADAPTERS_TLS_ERRORS_H_
#define CLUSTERKIT_ADAPTERS_TLS_ERRORS_H_

#include <openssl/x509.h>

#include <string>

namespace clusterkit::tls {

// The cause of the errors that this thread has collected, which are forgotten then.
std::string TakeReason();

// Why `check` has failed: "certificate has expired (/CN=node-3)".
std::string Objection(const X509_STORE_CTX* check);
// Has the handshake that is under way fail with this as its reason.
void RaiseObjection(const X509_STORE_CTX* check);

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_ADAPTERS_TLS_ERRORS_H_
