#include "tls/pem_file.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <cerrno>
#include <fstream>
#include <memory>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "tls/errors.h"

namespace clusterkit::tls {
namespace {

// What a file is read for.
struct Role {
  const char* name;
  const char* content;
  const char* label_end;  // Of the line that begins its block.
  const char* from_der;   // The openssl command that converts it.
};
constexpr Role kAuthority{"CA", "certificate", "CERTIFICATE-----", "x509"};
constexpr Role kCertificate{"certificate", "certificate", "CERTIFICATE-----", "x509"};
constexpr Role kKey{"key", "private key", "PRIVATE KEY-----", "pkey"};

absl::Status BadFile(const Role& role, const std::string& file, const std::string& why) {
  ERR_clear_error();
  return absl::InvalidArgumentError(absl::StrCat(role.name, " ", file, ": ", why));
}

// OpenSSL would wait for ever at a pipe, and read a device without end.
absl::Status CheckReadable(const Role& role, const std::string& file) {
  if (file.empty()) return absl::InvalidArgumentError(absl::StrCat("no ", role.name, " is named"));
  struct stat info = {};
  if (stat(file.c_str(), &info) != 0) {
    return BadFile(role, file, std::generic_category().message(errno));
  }
  if (S_ISDIR(info.st_mode)) return BadFile(role, file, "is a directory; name a PEM file");
  if (!S_ISREG(info.st_mode)) return BadFile(role, file, "is not a regular file");
  if (info.st_size == 0) return BadFile(role, file, "is empty");
  if (static_cast<uint64_t>(info.st_size) > kMaxPemFileBytes) {
    return BadFile(role, file, absl::StrCat("is larger than ", kMaxPemFileBytes >> 20, " MiB"));
  }
  return absl::OkStatus();
}

// After OpenSSL has refused the file. Its own words, such as "no start line", come last.
absl::Status Diagnose(const Role& role, const std::string& file) {
  const std::string reason = TakeReason();
  std::ifstream in(file, std::ios::binary);
  if (!in) return BadFile(role, file, reason);
  std::string text(size_t{1} << 20, '\0');
  in.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<size_t>(in.gcount()));

  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return BadFile(role, file, "is saved as UTF-16; save it as ASCII or UTF-8");
  }
  // Both begin with an ASN.1 sequence, whose length takes a byte that text does not have.
  if (text.starts_with("\x30\x81") || text.starts_with("\x30\x82") ||
      (text.starts_with('\x30') && !absl::StrContains(text, "-----BEGIN "))) {
    return BadFile(role, file,
                   absl::StrCat("is DER or PKCS#12, not PEM; convert it with openssl ",
                                role.from_der, " -inform DER, or with openssl pkcs12"));
  }
  if (absl::StrContains(text, "----------BEGIN ")) {
    return BadFile(role, file, "an END line and the next BEGIN line need a line break between");
  }
  if (in.eof() && !absl::StrContains(text, role.label_end)) {
    return BadFile(role, file, absl::StrCat("holds no ", role.content, " in PEM format"));
  }
  return BadFile(role, file, absl::StrCat("its ", role.content, " is unusable: ", reason));
}

std::string AlgorithmOf(const EVP_PKEY* key) {
  const char* name = key == nullptr ? nullptr : EVP_PKEY_get0_type_name(key);
  return name == nullptr ? "unknown" : name;
}

// OpenSSL takes such keys, and then fails every handshake. Empty: TLS 1.3 can sign with `key`.
std::string UnfitForTls13(const EVP_PKEY* key) {
  if (EVP_PKEY_is_a(key, "DSA") == 1) return "DSA";
  char group[64] = {};
  if (EVP_PKEY_is_a(key, "EC") != 1 ||
      EVP_PKEY_get_group_name(key, group, sizeof(group), nullptr) != 1) {
    return "";
  }
  const std::string_view curve = group;
  const bool fit = curve == "prime256v1" || curve == "secp384r1" || curve == "secp521r1" ||
                   curve.starts_with("brainpool");
  return fit ? "" : absl::StrCat("the curve ", group);
}

absl::Status LoadKey(SSL_CTX* context, const std::string& certificate, const std::string& file) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(BIO_new_file(file.c_str(), "r"), BIO_free);
  if (in == nullptr) return BadFile(kKey, file, TakeReason());
  bool encrypted = false;
  // Without a callback OpenSSL would ask the terminal.
  const auto no_passphrase = [](char*, int, int, void* asked) {
    *static_cast<bool*>(asked) = true;
    return 0;
  };
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(in.get(), nullptr, no_passphrase, &encrypted), EVP_PKEY_free);
  if (key == nullptr && encrypted) {
    return BadFile(kKey, file,
                   "is encrypted with a passphrase, which is not supported; write a copy without "
                   "one by openssl pkey -in FILE -out COPY");
  }
  if (key == nullptr) return Diagnose(kKey, file);

  // OpenSSL itself compares only a key and a certificate of the same algorithm.
  const X509* shown = SSL_CTX_get0_certificate(context);
  if (X509_check_private_key(shown, key.get()) != 1) {
    const std::string has = AlgorithmOf(key.get()), needs = AlgorithmOf(X509_get0_pubkey(shown));
    return BadFile(kKey, file,
                   absl::StrCat("does not match the first certificate in ", certificate,
                                has == needs ? ", which must be this node's own"
                                             : absl::StrCat(": the key is ", has,
                                                            ", the certificate is for ", needs)));
  }
  if (const std::string unfit = UnfitForTls13(key.get()); !unfit.empty()) {
    return BadFile(kKey, file,
                   absl::StrCat("TLS 1.3 cannot sign with ", unfit,
                                "; use RSA, Ed25519, P-256, P-384 or P-521"));
  }
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1) return BadFile(kKey, file, TakeReason());
  ERR_clear_error();
  return absl::OkStatus();
}

// A CA whose issuer is not in the file is where trust begins. X509_V_FLAG_PARTIAL_CHAIN would end
// every path at the first CA of the file, and so overlook that the root has revoked that CA.
void AnchorIntermediates(SSL_CTX* context) {
  const STACK_OF(X509_OBJECT)* known = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  const auto at = [known](int i) { return X509_OBJECT_get0_X509(sk_X509_OBJECT_value(known, i)); };
  const int count = sk_X509_OBJECT_num(known);
  for (int i = 0; i < count; ++i) {
    X509* authority = at(i);
    // A certificate with trust settings of its own keeps them.
    if (authority == nullptr || X509_check_ca(authority) == 0 || X509_trusted(authority)) continue;
    bool has_issuer = false;
    for (int j = 0; j < count && !has_issuer; ++j) {
      has_issuer = at(j) != nullptr && X509_check_issued(at(j), authority) == X509_V_OK;
    }
    if (!has_issuer) X509_add1_trust_object(authority, OBJ_nid2obj(NID_anyExtendedKeyUsage));
  }
}

}  // namespace

absl::Status LoadAuthorities(SSL_CTX* context, const std::string& file) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckReadable(kAuthority, file));
  if (SSL_CTX_load_verify_file(context, file.c_str()) != 1) return Diagnose(kAuthority, file);
  AnchorIntermediates(context);
  return absl::OkStatus();
}

absl::Status LoadIdentity(SSL_CTX* context, const std::string& certificate,
                          const std::string& key) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckReadable(kCertificate, certificate));
  if (SSL_CTX_use_certificate_chain_file(context, certificate.c_str()) != 1) {
    return Diagnose(kCertificate, certificate);
  }
  CLUSTERKIT_RETURN_IF_ERROR(CheckReadable(kKey, key));
  return LoadKey(context, certificate, key);
}

}  // namespace clusterkit::tls
