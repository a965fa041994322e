// The blocks of a PEM file. OpenSSL skips a block that it does not recognise, so that a damaged
// revocation list would count for nothing, and nobody would be told.

#ifndef CLUSTERKIT_SRC_TLS_PEM_BLOCKS_H_
#define CLUSTERKIT_SRC_TLS_PEM_BLOCKS_H_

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
  Kind kind = Kind::kHarmless;
  size_t line = 0;   // Of its BEGIN, from 1.
  std::string text;  // From that line to the next block.
};

// Each BEGIN and each END outside a comment has to be part of a block that OpenSSL reads.
// InvalidArgument: the message names the line, the cause and the way out, but not the file.
absl::StatusOr<std::vector<PemBlock>> ReadPemBlocks(std::string_view bytes);

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_SRC_TLS_PEM_BLOCKS_H_
