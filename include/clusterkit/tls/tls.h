// Links that no stranger reads or joins: TLS 1.3 with certificates at both ends, by OpenSSL.
//
//   auto security = tls::Channels::Load({.ca = "ca.pem", .certificate = "node.pem", .key =
//   "node.pem"}); uv::Transport transport(loop, options, security->get());
//
// docs/security.md tells how to make the files, and how to replace them while the cluster runs.

#ifndef CLUSTERKIT_TLS_TLS_H_
#define CLUSTERKIT_TLS_TLS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/secure_channel.h"

namespace clusterkit::tls {

// Paths of regular PEM files of at most 64 MiB, in ASCII or UTF-8. All may be the same file. Text
// between the blocks is skipped, but a file with a damaged block or with binary data is refused.
// A relative path stays with the working directory of the call that was given it.
struct Files {
  // Whose signature makes a certificate good. May hold several, and lists of the certificates that
  // they have revoked (CRL). Each list counts whatever its dates, and revoking an intermediate CA
  // revokes all below it. An intermediate CA is trusted by itself unless its issuer is here too.
  std::string ca;
  std::string certificate;  // Ours, and behind it what leads from it to the CA.
  std::string key;          // Of the certificate; without a passphrase.
  // For the links that we dial, if that is another certificate. Empty: the same.
  std::string dial_certificate = {}, dial_key = {};
  // A DNS name that the certificate of each peer must bear; ".example.com" stands for all names
  // that end so. Keeps out whoever has a certificate of the same CA for another purpose. Empty:
  // any.
  std::string peer_name = {};
};

// What Accept() asks of whoever dials.
enum class Admission : uint8_t {
  kNodes,    // A certificate; and our own must be one that we would admit.
  kClients,  // A certificate.
  kAnybody,  // Nothing. A certificate is looked at if there is one, and a CA.
};

// Thread-safe; each channel that it makes is for one thread at a time, and may outlive it.
class Channels final : public SecureChannels {
 public:
  // Reads the files. InvalidArgument: one cannot be read; the key is encrypted, is not that of the
  // certificate, or is of a kind that TLS 1.3 cannot sign with.
  // FailedPrecondition: our certificate is not valid now, or, with kNodes, peers with the same
  // files would refuse it. The message names the file, and what is wrong.
  static absl::StatusOr<std::unique_ptr<Channels>> Load(const Files& files,
                                                        Admission admission = Admission::kNodes);
  ~Channels() override;

  // Reads the files anew, perhaps others than before. Errors as for Load(); everything is then as
  // it was. A link that is up stays up if its peer is still trusted, and ends otherwise when one
  // end next says something.
  absl::Status Reload();
  absl::Status Reload(const Files& files, Admission admission);

  std::unique_ptr<SecureChannel> Dial() override;
  std::unique_ptr<SecureChannel> Accept() override;

  // When the first of our certificates expires, or of those that they lead to.
  absl::Time expires() const;

  absl::Time CredentialsEnd() const override { return expires(); }
  absl::Status RenewCredentials() override { return Reload(); }

 private:
  struct Impl;  // Its channels share it.
  explicit Channels(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

  const std::shared_ptr<Impl> impl_;
};

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_TLS_TLS_H_
