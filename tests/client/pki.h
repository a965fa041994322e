// TLS for tests: an authority, and ends that it has signed.

#ifndef CLUSTERKIT_TESTS_CLIENT_PKI_H_
#define CLUSTERKIT_TESTS_CLIENT_PKI_H_

#include <fstream>
#include <memory>
#include <string>

#include "clusterkit/tls/tls.h"
#include "support/catch.h"
#include "support/certificates.h"
#include "support/temp_dir.h"

namespace clusterkit {

class Pki {
 public:
  // An end with the certificate of `name`, which asks its peers for `peer_name`.
  std::unique_ptr<tls::Channels> End(const std::string& name, const std::string& peer_name = "",
                                     tls::Admission admission = tls::Admission::kClients) {
    const std::string ca = dir_.path() + "/ca.pem";
    const std::string own = dir_.path() + "/own.pem";
    std::ofstream(ca) << authority_.certificate();
    std::ofstream(own) << authority_.Issue({.name = name});
    auto end = tls::Channels::Load(
        {.ca = ca, .certificate = own, .key = own, .peer_name = peer_name}, admission);
    REQUIRE(end.status() == absl::OkStatus());
    return *std::move(end);
  }

 private:
  TempDir dir_;
  Authority authority_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_CLIENT_PKI_H_
