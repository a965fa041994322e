#include "adapters/tls/pem_file.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "adapters/os/shortage.h"
#include "adapters/tls/errors.h"
#include "base/printable.h"
#include "base/status_macros.h"
#include "base/strings.h"

namespace clusterkit::tls {

// The blocks of a PEM file. OpenSSL skips a block that it does not recognise, so that a damaged
// revocation list would count for nothing, and nobody would be told.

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

namespace {

absl::Status BadLine(size_t line, const auto&... why) {
  return absl::InvalidArgumentError(absl::StrCat("line ", line, " ", why...));
}

// In base64, DER begins with MI, and PEM with LS0t.
bool BeginsBareBase64(absl::string_view line) {
  constexpr size_t kLongerThanWords = 40;
  line = absl::StripAsciiWhitespace(line);
  std::string decoded;
  return (absl::StartsWith(line, "MI") || absl::StartsWith(line, "LS0t")) &&
         line.size() >= kLongerThanWords && !absl::StrContains(line, ' ') &&
         absl::Base64Unescape(line, &decoded);
}

absl::StatusOr<PemBlock::Kind> KindOf(const PemBlock& block) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(
      BIO_new_mem_buf(block.text.data(), static_cast<int>(block.text.size())), BIO_free);
  char *name = nullptr, *header = nullptr;
  unsigned char* data = nullptr;
  long size = 0;
  if (in == nullptr || PEM_read_bio(in.get(), &name, &header, &data, &size) != 1) {
    return BadLine(block.line, "begins a block that cannot be read (", TakeReason(),
                   "); copy the whole block again, with its BEGIN and its END each alone on a ",
                   "line and not indented");
  }
  const std::string label = name;
  OPENSSL_free(name);
  OPENSSL_free(header);
  OPENSSL_clear_free(data, static_cast<size_t>(size));
  if (label == "CERTIFICATE" || label == "TRUSTED CERTIFICATE" || label == "X509 CERTIFICATE")
    return PemBlock::Kind::kCertificate;
  if (label == "X509 CRL") return PemBlock::Kind::kRevocations;
  if (label.ends_with("PRIVATE KEY")) return PemBlock::Kind::kKey;
  for (const char* end : {"PARAMETERS", "PUBLIC KEY", "CERTIFICATE REQUEST"}) {
    if (label.ends_with(end)) return PemBlock::Kind::kHarmless;
  }
  return BadLine(block.line, "begins a block of ", PrintableAscii(label.substr(0, 40)),
                 ", which is no CERTIFICATE, X509 CRL or PRIVATE KEY; convert or remove it");
}

}  // namespace

absl::StatusOr<std::vector<PemBlock>> ReadPemBlocks(std::string_view bytes) {
  const auto is_control = [](unsigned char c) { return c < ' ' && c != '\t' && c != '\r'; };
  std::vector<PemBlock> blocks;
  size_t number = 0;
  bool awaits_end = false;
  for (const absl::string_view piece : absl::StrSplit(Av(bytes), '\n')) {
    const std::string_view line = Sv(piece);
    ++number;
    if (std::ranges::any_of(line, is_control)) {
      return BadLine(number, "is not plain text; save UTF-16 as UTF-8, and convert DER or PKCS#12 ",
                     "with openssl x509, crl or pkey and -inform DER, or with openssl pkcs12");
    }
    // Where CR alone ends the lines, a comment would swallow the blocks behind it.
    if (line.starts_with('#') && line.find('\r') >= line.size() - 1) continue;
    if (line.contains("----------BEGIN "))
      return BadLine(number, "has an END and the next BEGIN, which need a line break between");
    // A list that was copied from a web page may have other dashes and spaces.
    if (line.contains("-BEGIN") || (line.contains("BEGIN") && line.contains("CRL"))) {
      blocks.push_back({.line = number, .text = ""});
      awaits_end = true;
    }
    if (!awaits_end && BeginsBareBase64(piece)) {
      return BadLine(number, "is base64 without BEGIN; copy the whole block again, or decode ",
                     "the text with base64 -d");
    }
    if (line.contains("-END ") && !std::exchange(awaits_end, false))
      return BadLine(number, "ends a block that has no BEGIN; copy the whole block again");
    if (!blocks.empty()) absl::StrAppend(&blocks.back().text, piece, "\n");
  }
  for (PemBlock& block : blocks) {
    CLUSTERKIT_ASSIGN_OR_RETURN(block.kind, KindOf(block));
  }
  return blocks;
}

namespace {

using PemText = std::vector<PemBlock>;

// What a file is read for.
struct Role {
  const char* name;
  const char* content;
  PemBlock::Kind kind;  // Of that content.
};
constexpr Role kAuthority{"CA", "certificate", PemBlock::Kind::kCertificate};
constexpr Role kCertificate{"certificate", "certificate", PemBlock::Kind::kCertificate};
constexpr Role kKey{"key", "private key", PemBlock::Kind::kKey};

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

absl::StatusOr<std::string> ReadBytes(const Role& role, const std::string& file) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckReadable(role, file));
  std::FILE* in = std::fopen(file.c_str(), "rbe");
  if (in == nullptr) return BadFile(role, file, os::ErrorText(errno));
  std::string bytes;
  char buffer[4096];
  while (const size_t size = std::fread(buffer, 1, sizeof(buffer), in)) bytes.append(buffer, size);
  const int error = std::ferror(in) != 0 ? errno : 0;
  std::fclose(in);
  if (error != 0) return BadFile(role, file, std::generic_category().message(error));
  return bytes;
}

// The result has at least one block of the role's kind.
absl::StatusOr<PemText> ReadPem(const Role& role, const std::string& file) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::string bytes, ReadBytes(role, file));
  absl::StatusOr<PemText> text = ReadPemBlocks(bytes);
  if (!text.ok()) return BadFile(role, file, std::string(text.status().message()));
  if (std::ranges::contains(*text, role.kind, &PemBlock::kind)) return text;
  return BadFile(role, file, absl::StrCat("holds no ", role.content, " in PEM format"));
}

// Without a callback OpenSSL would ask the terminal.
int NoPassphrase(char* /*buffer*/, int /*size*/, int /*writes*/, void* asked) {
  if (asked != nullptr) *static_cast<bool*>(asked) = true;
  return 0;
}

// Null: OpenSSL refuses the block.
template <typename T>
std::unique_ptr<T, void (*)(T*)> Decode(const PemBlock& block,
                                        T* (*read)(BIO*, T**, pem_password_cb*, void*),
                                        void (*release)(T*), bool* encrypted = nullptr) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(
      BIO_new_mem_buf(block.text.data(), static_cast<int>(block.text.size())), BIO_free);
  return {in == nullptr ? nullptr : read(in.get(), nullptr, NoPassphrase, encrypted), release};
}

// After OpenSSL has refused the block. Its own words come last.
absl::Status Unusable(const Role& role, const std::string& file, const PemBlock& block) {
  const char* content =
      block.kind == PemBlock::Kind::kRevocations ? "revocation list" : role.content;
  return BadFile(
      role, file,
      absl::StrCat("its ", content, " at line ", block.line, " is unusable: ", TakeReason()));
}

// A file may serve in several roles, so a list is astray only if the CA file lacks it.
absl::Status CheckNoListIsAstray(const Authorities& trusted, const Role& role,
                                 const std::string& file, const PemText& text) {
  for (const PemBlock& block : text) {
    if (block.kind != PemBlock::Kind::kRevocations) continue;
    const auto list = Decode(block, PEM_read_bio_X509_CRL, X509_CRL_free);
    if (list == nullptr) return Unusable(role, file, block);
    const auto is_same = [&](const auto& obeyed) {
      return X509_CRL_match(obeyed.get(), list.get()) == 0;
    };
    // Without a CA no peer is judged.
    if (trusted.certificates.empty() || std::ranges::any_of(trusted.lists, is_same)) continue;
    return BadFile(role, file,
                   absl::StrCat("its revocation list at line ", block.line,
                                " has no effect here; move it to the CA file"));
  }
  return absl::OkStatus();
}

absl::Status LoadChain(SSL_CTX* context, const std::string& file, const PemText& text) {
  bool is_ours = true;
  for (const PemBlock& block : text) {
    if (block.kind != PemBlock::Kind::kCertificate) continue;
    const auto certificate = Decode(block, PEM_read_bio_X509_AUX, X509_free);
    const bool taken = certificate != nullptr &&
                       (is_ours ? SSL_CTX_use_certificate(context, certificate.get())
                                : SSL_CTX_add1_chain_cert(context, certificate.get())) == 1;
    if (!taken) return Unusable(kCertificate, file, block);
    is_ours = false;
  }
  return absl::OkStatus();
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

absl::Status LoadKey(SSL_CTX* context, const std::string& certificate, const std::string& file,
                     const PemText& text) {
  const PemBlock& block = *std::ranges::find(text, kKey.kind, &PemBlock::kind);
  bool encrypted = false;
  const auto key = Decode(block, PEM_read_bio_PrivateKey, EVP_PKEY_free, &encrypted);
  if (key == nullptr && encrypted) {
    return BadFile(kKey, file,
                   "is encrypted with a passphrase, which is not supported; write a copy without "
                   "one by openssl pkey -in FILE -out COPY");
  }
  if (key == nullptr) return Unusable(kKey, file, block);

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
void AnchorIntermediates(const Authorities& trusted) {
  for (const auto& owned : trusted.certificates) {
    X509* authority = owned.get();
    // A certificate with trust settings of its own keeps them.
    if (X509_check_ca(authority) == 0 || X509_trusted(authority)) continue;
    const auto has_issued = [authority](const auto& other) {
      return X509_check_issued(other.get(), authority) == X509_V_OK;
    };
    if (std::ranges::none_of(trusted.certificates, has_issued))
      X509_add1_trust_object(authority, OBJ_nid2obj(NID_anyExtendedKeyUsage));
  }
}

}  // namespace

absl::StatusOr<Authorities> LoadAuthorities(SSL_CTX* context, const std::string& file) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const PemText text, ReadPem(kAuthority, file));
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  Authorities trusted;
  for (const PemBlock& block : text) {
    bool taken = true;
    if (block.kind == PemBlock::Kind::kCertificate) {
      const auto& authority =
          trusted.certificates.emplace_back(Decode(block, PEM_read_bio_X509_AUX, X509_free));
      taken = authority != nullptr && X509_STORE_add_cert(store, authority.get()) == 1;
    } else if (block.kind == PemBlock::Kind::kRevocations) {
      const auto& list =
          trusted.lists.emplace_back(Decode(block, PEM_read_bio_X509_CRL, X509_CRL_free));
      taken = list != nullptr && X509_STORE_add_crl(store, list.get()) == 1;
    }
    if (!taken) return Unusable(kAuthority, file, block);
  }
  AnchorIntermediates(trusted);  // The store shares these objects.
  return trusted;
}

absl::Status LoadIdentity(SSL_CTX* context, const Authorities& trusted,
                          const std::string& certificate, const std::string& key) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const PemText chain, ReadPem(kCertificate, certificate));
  CLUSTERKIT_RETURN_IF_ERROR(CheckNoListIsAstray(trusted, kCertificate, certificate, chain));
  CLUSTERKIT_RETURN_IF_ERROR(LoadChain(context, certificate, chain));
  CLUSTERKIT_ASSIGN_OR_RETURN(const PemText secret, ReadPem(kKey, key));
  CLUSTERKIT_RETURN_IF_ERROR(CheckNoListIsAstray(trusted, kKey, key, secret));
  return LoadKey(context, certificate, key, secret);
}

}  // namespace clusterkit::tls
