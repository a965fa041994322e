// Certificates for tests, good and bad.

#ifndef CLUSTERKIT_TESTS_SUPPORT_CERTIFICATES_H_
#define CLUSTERKIT_TESTS_SUPPORT_CERTIFICATES_H_

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>

#include "base/check.h"

namespace clusterkit {

class Authority {
 public:
  struct Wanted {
    std::string name = "node";  // Common name, and DNS name.
    int from_days = -1, until_days = 100;
    std::string usage = "serverAuth,clientAuth";
    std::string curve = "P-256";
  };

  explicit Authority(const std::string& name = "authority")
      : Authority(Wanted{name, -1, 1000, ""}) {}
  explicit Authority(const Wanted& own) : key_(EVP_EC_gen("P-256"), EVP_PKEY_free) {
    certificate_ = Make(own, key_.get(), nullptr);
  }
  // An intermediate CA.
  Authority(const Wanted& own, const Authority& parent) : key_(EVP_EC_gen("P-256"), EVP_PKEY_free) {
    certificate_ = parent.Make(own, key_.get(), parent.certificate_.get(), /*is_ca=*/true);
  }

  // Takes `made` over, and encrypts it if there is a passphrase.
  static std::string KeyPem(EVP_PKEY* made, std::string passphrase = "") {
    const Key key(made, EVP_PKEY_free);
    return Written([&](BIO* out) {
      const EVP_CIPHER* cipher = passphrase.empty() ? nullptr : EVP_aes_128_cbc();
      return PEM_write_bio_PrivateKey(out, made, cipher, nullptr, 0, nullptr, passphrase.data());
    });
  }

  // What a CA file holds.
  std::string certificate() const { return PemOf(*certificate_); }
  // Certificate and key in one.
  std::string Issue(const Wanted& wanted) const {
    const Key key(EVP_EC_gen(wanted.curve.c_str()), EVP_PKEY_free);
    return PemOf(*Make(wanted, key.get(), certificate_.get())) + PemOf(key.get());
  }
  // A list, until then, that has the certificate in `pem`. With `no_cas` its scope excludes CAs.
  std::string Revoke(const std::string& pem, int until_days, bool no_cas = false) const {
    const std::unique_ptr<BIO, decltype(&BIO_free)> in(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
    const Certificate revoked(PEM_read_bio_X509(in.get(), nullptr, nullptr, nullptr), X509_free);
    const std::unique_ptr<X509_CRL, decltype(&X509_CRL_free)> list(X509_CRL_new(), X509_CRL_free);
    const auto time = [](int days) {
      return std::unique_ptr<ASN1_TIME, decltype(&ASN1_TIME_free)>(
          X509_gmtime_adj(nullptr, days * kDay), ASN1_TIME_free);
    };
    X509_CRL_set_version(list.get(), X509_CRL_VERSION_2);
    X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(certificate_.get()));
    X509_CRL_set1_lastUpdate(list.get(), time(-9).get());
    X509_CRL_set1_nextUpdate(list.get(), time(until_days).get());
    X509_REVOKED* entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked.get()));
    X509_REVOKED_set_revocationDate(entry, time(-9).get());
    X509_CRL_add0_revoked(list.get(), entry);
    if (no_cas) {
      ISSUING_DIST_POINT* scope = ISSUING_DIST_POINT_new();
      scope->onlyuser = 0xff;
      X509_CRL_add1_ext_i2d(list.get(), NID_issuing_distribution_point, scope, /*crit=*/1, 0);
      ISSUING_DIST_POINT_free(scope);
    }
    CLUSTERKIT_CHECK(X509_CRL_sign(list.get(), key_.get(), EVP_sha256()) > 0);
    return Written([&](BIO* out) { return PEM_write_bio_X509_CRL(out, list.get()); });
  }
  // The authority's own, which makes it the one file for all nodes.
  std::string OneForAll() const { return certificate() + PemOf(key_.get()); }

 private:
  using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
  using Certificate = std::shared_ptr<X509>;

  static constexpr long kDay = 24 * 60 * 60;

  static void Extend(X509* certificate, X509* issuer, int kind, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str());
    CLUSTERKIT_CHECK(extension != nullptr);
    X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
  }

  Certificate Make(const Wanted& wanted, EVP_PKEY* key, X509* issuer, bool is_ca = false) const {
    static long serial = 0;
    const Certificate made(X509_new(), X509_free);
    X509* certificate = made.get();
    X509_set_version(certificate, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), ++serial);
    X509_gmtime_adj(X509_getm_notBefore(certificate), wanted.from_days * kDay);
    X509_gmtime_adj(X509_getm_notAfter(certificate), wanted.until_days * kDay);
    X509_set_pubkey(certificate, key);
    const std::unique_ptr<X509_NAME, decltype(&X509_NAME_free)> name(X509_NAME_new(),
                                                                     X509_NAME_free);
    X509_NAME_add_entry_by_txt(name.get(), "CN", MBSTRING_ASC,
                               reinterpret_cast<const unsigned char*>(wanted.name.c_str()), -1, -1,
                               0);
    X509_set_subject_name(certificate, name.get());
    if (issuer == nullptr) issuer = certificate;
    X509_set_issuer_name(certificate, X509_get_subject_name(issuer));
    Extend(certificate, issuer, NID_subject_key_identifier, "hash");
    Extend(certificate, issuer, NID_basic_constraints,
           is_ca || issuer == certificate ? "critical,CA:TRUE" : "CA:FALSE");
    if (!wanted.usage.empty()) Extend(certificate, issuer, NID_ext_key_usage, wanted.usage);
    if (issuer != certificate) {
      Extend(certificate, issuer, NID_subject_alt_name, "DNS:" + wanted.name);
    }
    CLUSTERKIT_CHECK(X509_sign(certificate, key_.get(), EVP_sha256()) > 0);
    return made;
  }

  template <typename Fn>
  static std::string Written(Fn write) {
    const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
    CLUSTERKIT_CHECK(write(out.get()) == 1);
    char* text = nullptr;
    const long size = BIO_get_mem_data(out.get(), &text);
    return std::string(text, static_cast<size_t>(size));
  }
  static std::string PemOf(X509& certificate) {
    return Written([&](BIO* out) { return PEM_write_bio_X509(out, &certificate); });
  }
  static std::string PemOf(EVP_PKEY* key) {
    return Written([&](BIO* out) {
      return PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
    });
  }

  Key key_;
  Certificate certificate_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SUPPORT_CERTIFICATES_H_
