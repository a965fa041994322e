#include "tls/pem_blocks.h"

#include <openssl/pem.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/printable.h"
#include "base/status_macros.h"
#include "base/strings.h"
#include "tls/errors.h"

namespace clusterkit::tls {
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

}  // namespace clusterkit::tls
