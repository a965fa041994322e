// Reads the files of certificates and keys, and says in plain words what is wrong with one.

#ifndef CLUSTERKIT_ADAPTERS_TLS_PEM_FILE_H_
#define CLUSTERKIT_ADAPTERS_TLS_PEM_FILE_H_

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace clusterkit::tls {

inline constexpr uint64_t kMaxPemFileBytes = uint64_t{64} << 20;

// What a CA file holds. It is empty without such a file.
struct Authorities {
  std::vector<std::unique_ptr<X509, void (*)(X509*)>> certificates;
  std::vector<std::unique_ptr<X509_CRL, void (*)(X509_CRL*)>> lists;
};

// Every error is InvalidArgument, and names the file, the cause and the way out.

// Makes `context` trust the CAs in `file`, and know the revocation lists there.
absl::StatusOr<Authorities> LoadAuthorities(SSL_CTX* context, const std::string& file);
// Makes `context` show this certificate and prove it with this key.
absl::Status LoadIdentity(SSL_CTX* context, const Authorities& trusted,
                          const std::string& certificate, const std::string& key);

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_ADAPTERS_TLS_PEM_FILE_H_
