// What a server advises when its certificate ends.

#include "process/core/certificates.h"

#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

struct EndsAtEpoch final : SecureChannels {
  std::unique_ptr<SecureChannel> Dial() override { return nullptr; }
  std::unique_ptr<SecureChannel> Accept() override { return nullptr; }
  absl::Time CredentialsEnd() const override { return absl::UnixEpoch(); }
  absl::Status RenewCredentials() override { return absl::OkStatus(); }
};

TEST_CASE("the three steps are advised only while the old certificate is valid") {
  EndsAtEpoch channels;
  std::string said;
  ServerOptions options;
  options.security = &channels;
  options.service.on_notice = [&](const absl::Status& notice) {
    said = std::string(notice.message());
  };
  Certificates certificates(options);
  certificates.Tick(absl::UnixEpoch() - absl::Minutes(1), Instant());
  CHECK(absl::StrContains(said, "three steps"));
  certificates.Tick(absl::UnixEpoch(), Instant() + absl::Minutes(1));
  CAPTURE(said);
  CHECK(absl::StrContains(said, "has expired"));
  CHECK(absl::StrContains(said, "on all nodes at once"));
  CHECK_FALSE(absl::StrContains(said, "three steps"));
}

}  // namespace
}  // namespace clusterkit
