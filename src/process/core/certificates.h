// Keeps an eye on the credentials of a server.

#ifndef CLUSTERKIT_PROCESS_CORE_CERTIFICATES_H_
#define CLUSTERKIT_PROCESS_CORE_CERTIFICATES_H_

#include "absl/time/time.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/server/options.h"
#include "clusterkit/time.h"

namespace clusterkit {

inline constexpr absl::Duration kCertificateWarning = absl::Hours(30 * 24);

// When the first of the server's certificates expires.
absl::Time ExpiryOf(const ServerOptions& options);

// Reads the files of a certificate anew when its end is near, and warns if that does not help.
class Certificates {
 public:
  explicit Certificates(const ServerOptions& options) : options_(options) {}  // Outlives this.
  void Tick(absl::Time time, Instant now);

 private:
  const ServerOptions& options_;
  Instant looked_at_ = Instant::InfinitePast(), warned_at_ = Instant::InfinitePast();
  bool expired_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_CERTIFICATES_H_
