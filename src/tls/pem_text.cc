#include "tls/pem_text.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/printable.h"
#include "base/status_macros.h"
#include "base/strings.h"

namespace clusterkit::tls {
namespace {

constexpr char kConvert[] =
    "convert it to PEM with openssl x509, crl, pkey or pkcs7 and -inform DER, or with openssl "
    "pkcs12";

absl::Status BadLine(size_t line, const auto&... why) {
  return absl::InvalidArgumentError(absl::StrCat("line ", line, " ", why...));
}

// PEM is ASCII, so UTF-16 in either byte order only adds a zero to each character. Longer runs of
// zeros are damage, and stay.
std::string WithoutEncoding(std::string_view bytes) {
  const absl::string_view zeros("\0\0\0", 3);
  return absl::StrReplaceAll(Av(bytes), {{"\xef\xbb\xbf", ""},
                                         {"\xff\xfe", ""},
                                         {"\xfe\xff", ""},
                                         {zeros, zeros},
                                         {zeros.substr(0, 1), ""}});
}

// The tags of DER are control characters.
bool IsBinary(absl::string_view line) {
  return std::ranges::any_of(line, [](unsigned char c) { return c < ' ' && c != '\t'; });
}

bool IsBareBase64(absl::string_view line) {
  const auto is_digit = [](char c) { return absl::ascii_isalnum(c) || c == '+' || c == '/'; };
  const absl::string_view digits =
      line.substr(0, static_cast<size_t>(std::ranges::find_if_not(line, is_digit) - line.begin()));
  // How DER begins in base64, and how PEM does.
  const bool is_known = absl::StartsWith(line, "MI") || absl::StartsWith(line, "LS0tLS1");
  constexpr size_t kLongerThanWords = 40, kFullLine = 60;
  // A fingerprint is as long, but its letters have one case.
  return digits.size() >= (is_known ? kLongerThanWords : kFullLine) &&
         std::ranges::any_of(digits, absl::ascii_islower) &&
         std::ranges::any_of(digits, absl::ascii_isupper);
}

// A lone tag is not enough, because OpenSSL explains with words such as <EMPTY>.
bool IsMarkup(absl::string_view line) {
  return absl::StartsWith(line, "<!") || absl::StartsWith(line, "<?") ||
         absl::StartsWithIgnoreCase(line, "<html") ||
         (line.front() == '<' && absl::StrContains(line.substr(1), "</"));
}

// Brackets alone, or before a string. A heading such as [staging] is no JSON.
bool IsJson(absl::string_view line) {
  const size_t content = line.find_first_not_of("[]{} ");
  return (line.front() == '{' || line.front() == '[') &&
         (content == absl::string_view::npos || line[content] == '"');
}

std::optional<PemBlock::Kind> KindOfLabel(absl::string_view label) {
  if (label == "CERTIFICATE" || label == "TRUSTED CERTIFICATE" || label == "X509 CERTIFICATE") {
    return PemBlock::Kind::kCertificate;
  }
  if (label == "X509 CRL") return PemBlock::Kind::kRevocations;
  if (absl::EndsWith(label, "PRIVATE KEY")) return PemBlock::Kind::kKey;
  for (const char* end : {"PARAMETERS", "PUBLIC KEY", "CERTIFICATE REQUEST"}) {
    if (absl::EndsWith(label, end)) return PemBlock::Kind::kHarmless;
  }
  return std::nullopt;
}

class PemSplitter {
 public:
  absl::Status Take(absl::string_view line) {
    ++number_;
    if (absl::StartsWith(line, absl::string_view("\0", 1))) {
      return BadLine(number_, "is a run of zeros, as after a power cut; copy the file again");
    }
    if (absl::StrContains(line, "-----\r")) {
      return BadLine(number_, "is broken by CR alone; save the file with LF or CRLF");
    }
    if (IsBinary(line)) return BadLine(number_, "is DER, PKCS#12 or other binary data; ", kConvert);
    if (absl::StrContains(line, "----------BEGIN ")) {
      return BadLine(number_, "has an END and the next BEGIN, which need a line break between");
    }
    return end_.empty() ? TakeOutside(line) : TakeInside(line);
  }

  absl::StatusOr<PemText> Finish() && {
    if (!end_.empty()) return CutOff();
    return std::move(text_);
  }

 private:
  absl::Status TakeOutside(absl::string_view line) {
    if (line.empty() || line.front() == '#') return absl::OkStatus();
    absl::string_view label = line;
    if (absl::ConsumePrefix(&label, "-----BEGIN ") && absl::ConsumeSuffix(&label, "-----") &&
        !absl::StrContains(label, "--")) {
      return Begin(line, label);
    }
    if (absl::StrContains(line, "-BEGIN ") || absl::StrContains(line, "-END ")) {
      return BadLine(number_, "belongs to a damaged block; a block begins with a line that has ",
                     "only -----BEGIN, its label and -----");
    }
    if (IsBareBase64(line)) {
      return BadLine(number_, "is base64 without BEGIN and END lines; decode it with base64 -d, ",
                     "and if that gives DER, ", kConvert);
    }
    if (IsMarkup(line) || IsJson(line)) {
      return BadLine(number_, "is HTML, XML or JSON, as a failed download leaves it; put the ",
                     "certificate or revocation list there as PEM, or begin a comment with #");
    }
    return absl::OkStatus();
  }

  absl::Status Begin(absl::string_view line, absl::string_view label) {
    const std::optional<PemBlock::Kind> kind = KindOfLabel(label);
    if (!kind) {
      return BadLine(number_, "begins a block of ", PrintableAscii(Sv(label.substr(0, 40))),
                     ", which is no CERTIFICATE, X509 CRL or PRIVATE KEY; convert or remove it");
    }
    text_.blocks.push_back({*kind, number_, absl::StrCat(line, "\n")});
    end_ = absl::StrCat("-----END ", label, "-----");
    return absl::OkStatus();
  }

  absl::Status TakeInside(absl::string_view line) {
    absl::StrAppend(&text_.blocks.back().text, line, "\n");
    if (line == end_) {
      end_.clear();
    } else if (absl::StartsWith(line, end_)) {
      return BadLine(number_, "goes on behind its END; only PEM may follow, on a new line");
    } else if (absl::StrContains(line, "-----")) {
      return CutOff();
    }
    return absl::OkStatus();
  }

  absl::Status CutOff() const {
    return BadLine(text_.blocks.back().line, "begins a block that lacks its line ", end_,
                   "; copy the whole block again");
  }

  PemText text_;
  size_t number_ = 0;
  std::string end_;  // The line that ends the present block. Empty between blocks.
};

}  // namespace

absl::StatusOr<PemText> SplitPem(std::string_view bytes) {
  const std::string text = WithoutEncoding(bytes);
  PemSplitter splitter;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    CLUSTERKIT_RETURN_IF_ERROR(splitter.Take(absl::StripAsciiWhitespace(line)));
  }
  return std::move(splitter).Finish();
}

}  // namespace clusterkit::tls
