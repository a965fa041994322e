// Splits the bytes of a PEM file into its blocks. OpenSSL skips whatever it does not recognise, so
// that a revocation list in another format would count for nothing, and nobody would be told.

#ifndef CLUSTERKIT_SRC_TLS_PEM_TEXT_H_
#define CLUSTERKIT_SRC_TLS_PEM_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace clusterkit::tls {

struct PemBlock {
  enum class Kind : uint8_t {
    kCertificate,
    kRevocations,
    kKey,
    kHarmless,  // What tools leave beside a key: parameters, a public key or a request.
  };
  Kind kind;
  size_t line;       // Of its BEGIN, from 1.
  std::string text;  // From BEGIN to END, as ASCII with clean lines.
};

struct PemText {
  std::vector<PemBlock> blocks;
};

// Reads ASCII, UTF-8 and UTF-16, also mixed, with any byte order marks, CRLF and indentation.
// InvalidArgument: the message names the line, the cause and the way out, but not the file.
absl::StatusOr<PemText> SplitPem(std::string_view bytes);

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_SRC_TLS_PEM_TEXT_H_
