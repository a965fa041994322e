// Reads the files of certificates and keys, and says in plain words what is wrong with one.

#ifndef CLUSTERKIT_SRC_TLS_PEM_FILE_H_
#define CLUSTERKIT_SRC_TLS_PEM_FILE_H_

#include <openssl/ssl.h>

#include <cstdint>
#include <string>

#include "absl/status/status.h"

namespace clusterkit::tls {

inline constexpr uint64_t kMaxPemFileBytes = uint64_t{64} << 20;

// Every error is InvalidArgument, and names the file, the cause and the way out.

// Makes `context` trust the CAs in `file`, and obey the revocation lists there.
absl::Status LoadAuthorities(SSL_CTX* context, const std::string& file);
// Makes `context` show this certificate and prove it with this key. Call it after the above.
absl::Status LoadIdentity(SSL_CTX* context, const std::string& certificate, const std::string& key);

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_SRC_TLS_PEM_FILE_H_
