#include "adapters/tls/context.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/tls/errors.h"
#include "adapters/tls/pem_file.h"
#include "base/status_macros.h"

namespace clusterkit::tls {
namespace {

absl::Time TimeOf(const ASN1_TIME* time) {
  std::tm utc{};
  if (ASN1_TIME_to_tm(time, &utc) != 1) return absl::InfinitePast();
  return absl::FromTM(utc, absl::UTCTimeZone());
}

// An intermediate CA as the anchor: nothing here has the key that signed the list of its issuer.
bool IsAtAnchorWithoutIssuer(X509_STORE_CTX* check) {
  const STACK_OF(X509)* path = X509_STORE_CTX_get0_chain(check);
  const int last = sk_X509_num(path) - 1;
  return X509_STORE_CTX_get_error_depth(check) == last &&
         X509_self_signed(sk_X509_value(path, last), /*verify_signature=*/0) == 0;
}

// OpenSSL consults one list of each issuer: the one whose dates fit best, and never a delta.
bool IsOnAnyList(X509_STORE_CTX* check) {
  X509* certificate = X509_STORE_CTX_get_current_cert(check);
  const X509* issuer = X509_STORE_CTX_get0_current_issuer(check);
  if (certificate == nullptr || issuer == nullptr) return false;
  ERR_set_mark();
  STACK_OF(X509_CRL)* lists = X509_STORE_CTX_get1_crls(check, X509_get_issuer_name(certificate));
  bool listed = false;
  for (int i = 0; i < sk_X509_CRL_num(lists) && !listed; ++i) {
    X509_CRL* list = sk_X509_CRL_value(lists, i);
    // An old and a new CA may have the same name, and use the same serial numbers.
    listed = X509_CRL_get0_by_cert(list, nullptr, certificate) == 1 &&
             X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1;
  }
  sk_X509_CRL_pop_free(lists, X509_CRL_free);
  ERR_pop_to_mark();
  return listed;
}

// What a list of revoked certificates says counts, whatever its dates, and if there is none for
// another CA: nodes must not fall apart because nobody has renewed it.
int Tolerate(int good, X509_STORE_CTX* check) {
  if (good == 1 && IsOnAnyList(check)) {
    X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REVOKED);
    return 0;
  }
  switch (X509_STORE_CTX_get_error(check)) {
    case X509_V_ERR_CRL_HAS_EXPIRED:
    case X509_V_ERR_CRL_NOT_YET_VALID:
    case X509_V_ERR_UNABLE_TO_GET_CRL:
      break;
    case X509_V_ERR_DIFFERENT_CRL_SCOPE:  // A list for end entities says nothing about CAs.
      if (X509_STORE_CTX_get_error_depth(check) == 0) return good;
      break;
    case X509_V_ERR_CRL_SIGNATURE_FAILURE:
    case X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER:
      if (!IsAtAnchorWithoutIssuer(check)) return good;
      ERR_clear_error();
      break;
    default:
      return good;
  }
  X509_STORE_CTX_set_error(check, X509_V_OK);
  return 1;
}

// What speaks against `certificate`, as the settings of `judge` ask it of a peer that accepts or
// that dials; empty if it is good. `on_path` sees each certificate up to that of the CA.
template <typename Fn>
std::string Verify(SSL_CTX* judge, bool of_dialler, X509* certificate, STACK_OF(X509) * others,
                   Fn on_path) {
  const std::unique_ptr<X509_STORE_CTX, Free> check(X509_STORE_CTX_new());
  if (X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(judge), certificate, others) != 1) {
    return X509_verify_cert_error_string(X509_V_ERR_OUT_OF_MEM);
  }
  X509_STORE_CTX_set_default(check.get(), of_dialler ? "ssl_client" : "ssl_server");
  X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(check.get()), SSL_CTX_get0_param(judge));
  X509_STORE_CTX_set_verify_cb(check.get(), Tolerate);
  if (X509_verify_cert(check.get()) != 1) return Objection(check.get());
  const STACK_OF(X509)* path = X509_STORE_CTX_get0_chain(check.get());
  for (int i = 0; i < sk_X509_num(path); ++i) on_path(sk_X509_value(path, i));
  return "";
}

// OpenSSL forgets whose certificate it refuses during a handshake.
int NoteRefused(int good, X509_STORE_CTX* check) {
  good = Tolerate(good, check);
  if (good != 1) RaiseObjection(check);
  return good;
}

struct Shown {
  const std::string& certificate;
  const std::string& key;
};

absl::StatusOr<std::unique_ptr<SSL_CTX, Free>> MakeContext(const Files& files, const Shown& shown,
                                                           int verify) {
  std::unique_ptr<SSL_CTX, Free> made(SSL_CTX_new(TLS_method()));
  SSL_CTX* context = made.get();
  if (context == nullptr) return absl::InternalError(TakeReason());
  SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  // Each link proves itself anew: a ticket would outlast the trust in a certificate.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);

  Authorities trusted;
  if (!files.ca.empty()) {
    CLUSTERKIT_ASSIGN_OR_RETURN(trusted, LoadAuthorities(context, files.ca));
  }
  CLUSTERKIT_RETURN_IF_ERROR(LoadIdentity(context, trusted, shown.certificate, shown.key));
  X509_VERIFY_PARAM* param = SSL_CTX_get0_param(context);
  if (!files.peer_name.empty() &&
      X509_VERIFY_PARAM_set1_host(param, files.peer_name.data(), files.peer_name.size()) != 1) {
    return absl::InvalidArgumentError(absl::StrCat("peer_name ", files.peer_name, ": no name"));
  }
  // A certificate for all names of a domain is not meant for this one.
  X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_WILDCARDS);
  if (!trusted.lists.empty()) {
    X509_VERIFY_PARAM_set_flags(param, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  }
  SSL_CTX_set_verify(context, verify, NoteRefused);
  return made;
}

int VerifyMode(const Files& files, Admission admission) {
  if (admission != Admission::kAnybody) return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  return files.ca.empty() ? SSL_VERIFY_NONE : SSL_VERIFY_PEER;
}

}  // namespace

absl::StatusOr<std::shared_ptr<const Context>> Context::Load(const Files& files,
                                                             Admission admission) {
  // Otherwise exit() frees OpenSSL while threads still use it, and before a global node ends.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  if (files.ca.empty() && admission != Admission::kAnybody) {
    return absl::InvalidArgumentError("a file with the CA of the peers is missing");
  }
  if (files.dial_certificate.empty() && !files.dial_key.empty()) {
    return absl::InvalidArgumentError("dial_key has no effect without dial_certificate: name both");
  }
  const Shown accepts{files.certificate, files.key};
  const bool same = files.dial_certificate.empty();
  const Shown dials = same ? accepts : Shown{files.dial_certificate, files.dial_key};
  auto made = std::make_shared<Context>();
  CLUSTERKIT_ASSIGN_OR_RETURN(made->accept_,
                              MakeContext(files, accepts, VerifyMode(files, admission)));
  CLUSTERKIT_ASSIGN_OR_RETURN(made->dial_, MakeContext(files, dials, SSL_VERIFY_PEER));
  SSL_CTX* accept = made->accept_.get();
  SSL_CTX* dial = made->dial_.get();
  // Peers have the same files: what this node would refuse, they do.
  const bool nodes = admission == Admission::kNodes;
  CLUSTERKIT_RETURN_IF_ERROR(made->LookAtOurs(accept, nodes ? dial : nullptr, accepts.certificate));
  CLUSTERKIT_RETURN_IF_ERROR(made->LookAtOurs(dial, nodes ? accept : nullptr, dials.certificate));
  return std::shared_ptr<const Context>(std::move(made));
}

absl::Status Context::LookAtOurs(SSL_CTX* shown, SSL_CTX* judge, const std::string& file) {
  X509* certificate = SSL_CTX_get0_certificate(shown);
  const absl::Time now = absl::Now();
  const absl::Time from = TimeOf(X509_get0_notBefore(certificate));
  const absl::Time until = TimeOf(X509_get0_notAfter(certificate));
  if (now < from || now > until) {
    return absl::FailedPreconditionError(absl::StrCat("certificate ", file, " is valid from ",
                                                      absl::FormatTime(from), " until ",
                                                      absl::FormatTime(until), ", not now"));
  }
  expires_ = std::min(expires_, until);
  STACK_OF(X509)* others = nullptr;
  SSL_CTX_get0_chain_certs(shown, &others);
  for (int i = 0; i < sk_X509_num(others); ++i) {
    expires_ = std::min(expires_, TimeOf(X509_get0_notAfter(sk_X509_value(others, i))));
  }
  if (judge == nullptr) return absl::OkStatus();
  const std::string objection = Verify(
      judge, /*of_dialler=*/judge == accept(), certificate, others, [this](const X509* on_path) {
        expires_ = std::min(expires_, TimeOf(X509_get0_notAfter(on_path)));
      });
  if (objection.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "certificate ", file, ": peers with the same files would refuse it: ", objection));
}

absl::Status Context::Judge(const SSL* ssl) const {
  X509* certificate = SSL_get0_peer_certificate(ssl);
  const bool dialled_us = SSL_is_server(ssl) == 1;
  SSL_CTX* judge = dialled_us ? accept() : dial();
  const int asked = SSL_CTX_get_verify_mode(judge);
  if (asked == SSL_VERIFY_NONE) return absl::OkStatus();
  if (certificate == nullptr) {
    if ((asked & SSL_VERIFY_FAIL_IF_NO_PEER_CERT) == 0) return absl::OkStatus();
    return absl::PermissionDeniedError("it has shown no certificate, which is asked for now");
  }
  const std::string objection =
      Verify(judge, dialled_us, certificate, SSL_get_peer_cert_chain(ssl), [](const X509*) {});
  if (objection.empty()) return absl::OkStatus();
  return absl::PermissionDeniedError(
      absl::StrCat("its certificate is not trusted any more: ", objection));
}

}  // namespace clusterkit::tls
