#include "process/core/certificates.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit {

absl::Time ExpiryOf(const ServerOptions& options) {
  absl::Time first = absl::InfiniteFuture();
  for (const SecureChannels* channels : {options.security, options.client_security}) {
    if (channels != nullptr) first = std::min(first, channels->CredentialsEnd());
  }
  return first;
}

void Certificates::Tick(absl::Time time, Instant now) {
  if (now - looked_at_ < absl::Minutes(1)) return;
  looked_at_ = now;
  absl::Status reloaded;
  for (SecureChannels* channels : {options_.security, options_.client_security}) {
    if (channels != nullptr && channels->CredentialsEnd() - time < kCertificateWarning)
      reloaded.Update(channels->RenewCredentials());
  }
  const absl::Time end = ExpiryOf(options_);
  const bool news = std::exchange(expired_, end <= time) != (end <= time);
  if (end - time >= kCertificateWarning || (!news && now - warned_at_ < absl::Hours(24))) return;
  warned_at_ = now;
  // The first of the three steps presents the old certificate, which no longer loads after its end.
  const char* advice =
      expired_ ? "Replace the file on all nodes at once, and on all clients if it is theirs"
               : "A certificate of the same authority can simply replace it. A file that all nodes "
                 "share, or a new authority, takes the three steps in docs/security.md: if it is "
                 "replaced at once, the nodes refuse each other";
  options_.service.on_notice(absl::FailedPreconditionError(absl::StrCat(
      "a TLS certificate of this node ", expired_ ? "has expired" : "expires", " at ",
      absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", end, absl::UTCTimeZone()),
      ", and then no new link comes about. ", advice, ". The files are read once a minute",
      reloaded.ok() ? "" : "; at present: ", reloaded.message())));
}

}  // namespace clusterkit
