// Files of certificates and keys as operators make them: with intermediate CAs, and with mistakes.

#include <sys/stat.h>

#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "clusterkit/tls/tls.h"
#include "support/catch.h"
#include "support/certificates.h"
#include "support/temp_dir.h"
#include "support/working_directory.h"

namespace clusterkit {
namespace {

struct Fixture {
  std::string File(const std::string& text) {
    std::string path = dir.File(std::to_string(++files) + ".pem");
    WriteTextFile(path, text);
    return path;
  }
  tls::Files FilesOf(const std::string& trusted, const std::string& own) {
    const std::string path = File(own);
    return {File(trusted), path, path};
  }
  static std::string Refusal(const tls::Files& files) {
    return std::string(tls::Channels::Load(files).status().message());
  }
  // What a node that trusts `trusted` and shows `own` says to a peer that shows `peer`.
  std::string Verdict(const std::string& trusted, const std::string& own, const std::string& peer) {
    const auto accepts = tls::Channels::Load(FilesOf(trusted, own));
    const auto dials = tls::Channels::Load(FilesOf(root.certificate(), peer));
    REQUIRE(accepts.status() == absl::OkStatus());
    REQUIRE(dials.status() == absl::OkStatus());
    const std::unique_ptr<SecureChannel> acceptor = (*accepts)->Accept(),
                                         dialler = (*dials)->Dial();
    std::string there, back, plain;
    for (int flight = 0; flight < 3; ++flight) {
      REQUIRE(dialler->Receive(std::exchange(back, {}), plain, there) == absl::OkStatus());
      const absl::Status status = acceptor->Receive(std::exchange(there, {}), plain, back);
      if (!status.ok()) return std::string(status.message());
    }
    return acceptor->ready() ? "admitted" : "undecided";
  }

  TempDir dir;
  int files = 0;
  const Authority root{"root"}, good{{"good", -1, 100, ""}, root}, old{{"old", -1, 100, ""}, root};
  const std::string under_good = good.Issue({}) + good.certificate();
  const std::string under_old = old.Issue({}) + old.certificate();
};

bool Mentions(const std::string& text, const std::string& words) {
  UNSCOPED_INFO(text);
  return text.find(words) != std::string::npos;
}

TEST_CASE("revoking an intermediate CA revokes the nodes below it") {
  Fixture f;
  std::string trusted = f.root.certificate() + f.root.Revoke(f.old.certificate(), 9);
  SECTION("if the peer shows that CA") {}
  SECTION("if the CA file still has it") { trusted += f.old.certificate(); }
  CHECK(f.Verdict(trusted, f.under_good, f.under_good) == "admitted");
  const std::string verdict = f.Verdict(trusted, f.under_good, f.under_old);
  CHECK(Mentions(verdict, "certificate revoked"));
  CHECK(Mentions(verdict, "its CA /CN=old"));
  CHECK(Mentions(f.Refusal(f.FilesOf(trusted, f.under_old)), "certificate revoked"));
}

TEST_CASE("a revocation list for end entities alone is no objection to its CA") {
  Fixture f;
  const std::string own = f.root.Issue({}), revoked = f.root.Issue({});
  const std::string trusted = f.root.certificate() + f.root.Revoke(revoked, 9, /*no_cas=*/true);
  CHECK(f.Verdict(trusted, own, f.root.Issue({})) == "admitted");
  CHECK(Mentions(f.Verdict(trusted, own, revoked), "certificate revoked"));
}

TEST_CASE("an intermediate CA alone admits its own nodes and no others") {
  Fixture f;
  const std::string revoked = f.good.Issue({}) + f.good.certificate();
  std::string trusted = f.good.certificate() + f.good.Revoke(revoked, 9);
  SECTION("with its own revocation list") {}
  SECTION("and with that of the absent root") { trusted += f.root.Revoke(f.old.certificate(), 9); }
  CHECK(f.Verdict(trusted, f.good.Issue({}), f.under_good) == "admitted");
  CHECK(Mentions(f.Verdict(trusted, f.under_good, revoked), "certificate revoked"));
  CHECK(Mentions(f.Verdict(trusted, f.under_good, f.under_old), "is refused"));
  CHECK(Mentions(f.Verdict(trusted, f.under_good, f.root.Issue({})), "is refused"));
}

TEST_CASE("a node's certificate in the CA file is no CA") {
  Fixture f;
  const std::string own = f.root.Issue({});
  CHECK(Mentions(f.Refusal(f.FilesOf(own, own)), "peers with the same files would refuse it"));
}

TEST_CASE("a fault of the path to the CA names the CA") {
  Fixture f;
  CHECK(Mentions(f.Refusal(f.FilesOf(f.root.certificate(), f.good.Issue({}))),
                 "/CN=good is neither in the CA file nor behind the certificate"));
  const Authority expired({"expired", -9, -1, ""}, f.root);
  CHECK(Mentions(
      f.Refusal(f.FilesOf(f.root.certificate(), expired.Issue({}) + expired.certificate())),
      "has expired (/CN=node): the fault is with its CA /CN=expired"));
}

TEST_CASE("a file that cannot work is refused in plain words, and the old files stay in use") {
  Fixture f;
  const std::string own = f.root.Issue({});
  tls::Files files = f.FilesOf(f.root.certificate(), own);
  const auto channels = tls::Channels::Load(files);
  REQUIRE(channels.ok());
  std::string words;
  SECTION("a key of another algorithm") {
    files.key = f.File(Authority::KeyPem(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")));
    words = "the key is ED25519, the certificate is for EC";
  }
  SECTION("the same for the links that are dialled") {
    files.dial_certificate = files.certificate;
    files.dial_key = f.File(Authority::KeyPem(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")));
    words = "does not match";
  }
  SECTION("the CA before the node's certificate") {
    files.certificate = f.File(f.root.certificate() + own);
    words = "must be this node's own";
  }
  SECTION("an encrypted key") {
    files.key = f.File(Authority::KeyPem(EVP_EC_gen("P-256"), "passphrase"));
    words = "is encrypted with a passphrase";
  }
  SECTION("a curve that TLS 1.3 does not have") {
    files.certificate = files.key = f.File(f.root.Issue({.curve = "secp256k1"}));
    words = "cannot sign with the curve secp256k1";
  }
  SECTION("a certificate for a key") {
    files.key = files.ca;
    words = "holds no private key";
  }
  SECTION("a key for a certificate") {
    files.certificate = f.File(Authority::KeyPem(EVP_EC_gen("P-256")));
    words = "holds no certificate";
  }
  SECTION("no key") {
    files.key.clear();
    words = "no key is named";
  }
  SECTION("DER") {
    files.ca = f.File("\x30\x82\x01\x7f");
    words = "convert DER";
  }
  SECTION("UTF-16") {
    files.ca = f.File(std::string("\xff\xfe-\0", 4));
    words = "UTF-16";
  }
  SECTION("joined without a line break") {
    const std::string first = f.root.certificate();
    files.ca = f.File(first.substr(0, first.size() - 1) + f.good.certificate());
    words = "need a line break";
  }
  SECTION("empty") {
    files.certificate = f.File("");
    words = "is empty";
  }
  SECTION("a directory") {
    files.ca = f.dir.File(".");
    words = "is a directory";
  }
  SECTION("a pipe, which would be waited for") {
    files.key = f.dir.File("pipe");
    REQUIRE(mkfifo(files.key.c_str(), 0600) == 0);
    words = "not a regular file";
  }
  SECTION("huge") {
    std::filesystem::resize_file(files.ca, (64 << 20) + 1);
    words = "larger than 64 MiB";
  }
  const absl::Status status = (*channels)->Reload(files, tls::Admission::kNodes);
  CHECK(status.code() == absl::StatusCode::kInvalidArgument);
  CHECK(Mentions(std::string(status.message()), words));
  std::string plain, hello;
  CHECK((*channels)->Dial()->Receive({}, plain, hello) == absl::OkStatus());
  CHECK_FALSE(hello.empty());
}

TEST_CASE("files with a byte order mark, CRLF and no last line break read like clean ones") {
  Fixture f;
  const auto saved = [](const std::string& pem) {
    std::string text = "\xef\xbb\xbf";
    for (const char c : pem) text += c == '\n' ? "\r\n" : std::string(1, c);
    return text.substr(0, text.size() - 2);
  };
  const std::string own = f.root.Issue({});
  const size_t key = own.find("-----BEGIN PRIVATE");
  CHECK(f.Refusal({f.File(saved(f.root.certificate())), f.File(saved(own.substr(0, key))),
                   f.File(saved(own.substr(key)))})
            .empty());
}

std::string AsUtf16(const std::string& text, bool big_endian) {
  std::string wide = big_endian ? "\xfe\xff" : "\xff\xfe";
  for (const char c : text) wide += big_endian ? std::string{'\0', c} : std::string{c, '\0'};
  return wide;
}

// The lines between BEGIN and END.
std::string BodyOf(const std::string& pem) {
  const size_t begin = pem.find('\n') + 1;
  return pem.substr(begin, pem.find("-----END") - begin);
}

std::string AsDer(const std::string& pem) {
  std::string der;
  REQUIRE(absl::Base64Unescape(BodyOf(pem), &der));
  return der;
}

TEST_CASE("a revocation list counts however its text was saved") {
  Fixture f;
  const std::string own = f.root.Issue({}), stolen = f.root.Issue({}), ca = f.root.certificate();
  const std::string list = f.root.Revoke(stolen, 9);
  const std::string crlf = absl::StrReplaceAll(list, {{"\n", "\r\n"}});
  const std::vector<std::string> forms = {
      ca + "\xef\xbb\xbf" + crlf, ca + absl::StrReplaceAll(list, {{"\n", " \n"}}),
      ca + "# -----BEGIN X509 CRL-----\r\n# -----END X509 CRL-----\r\n" + list,
      "Z\xc3\xbcrich's CA\n====\n" + ca + "Revoked:\n    01\n" + list + "\n# The end.\n"};
  const std::string& trusted = forms[GENERATE(range(0, 4))];
  CAPTURE(absl::CEscape(trusted));
  CHECK(f.Verdict(trusted, own, own) == "admitted");
  CHECK(Mentions(f.Verdict(trusted, own, stolen), "certificate revoked"));
}

TEST_CASE("no part of a file is skipped that may be meant to count") {
  Fixture f;
  const std::string own = f.root.Issue({}), ca = f.root.certificate();
  const std::string list = f.root.Revoke(f.root.Issue({}), 9);
  const std::vector<std::pair<std::string, std::string>> parts = {
      {AsDer(list), "convert DER"},
      {AsDer(f.good.certificate()), "convert DER"},
      {AsUtf16(list, false), "save UTF-16 as UTF-8"},
      {AsUtf16(list, true), "save UTF-16 as UTF-8"},
      {std::string(500, '\0'), "is not plain text"},
      {list.substr(0, list.size() / 2) + "\n", "cannot be read"},
      {list.substr(1), "cannot be read"},
      {list.substr(list.find('\n') + 1), "base64 without BEGIN"},
      {list.substr(list.find("-----END")), "has no BEGIN"},
      {BodyOf(list), "base64 without BEGIN"},
      {absl::Base64Escape(list) + "\n", "base64 without BEGIN"},
      {"> " + list, "cannot be read"},
      {absl::StrReplaceAll(list, {{"BEGIN ", "BEGIN\u00a0"}, {"END ", "END\u00a0"}}),
       "cannot be read"},
      {absl::StrReplaceAll(list, {{"-----", "\u2014\u2013"}}), "cannot be read"},
      {"  " + absl::StrReplaceAll(list, {{"\n", "\n  "}}) + "\n", "not indented"},
      {absl::StrReplaceAll(list, {{"\n", "\\n"}}) + "\n", "cannot be read"},
      {absl::StrReplaceAll(list, {{"\n", "\r"}}) + "\n", "cannot be read"},
      {"# Revoked:\r" + absl::StrReplaceAll(list, {{"\n", "\r"}}) + "\n", "cannot be read"},
      {absl::StrReplaceAll(list, {{"X509 CRL", "PKCS7"}}), "a block of PKCS7"},
      {absl::StrReplaceAll(list, {{"CRL-----\nM", "CRL-----\nA"}}), "revocation list at line"}};
  for (const auto& [part, words] : parts) {
    CAPTURE(words);
    CHECK(Mentions(f.Refusal(f.FilesOf(ca + part, own)), words));
    CHECK(Mentions(f.Refusal(f.FilesOf(absl::StrCat(ca, part, ca), own)), words));
    CHECK(Mentions(f.Refusal(f.FilesOf(part + ca, own)), words));
    CHECK(Mentions(f.Refusal({f.File(ca), f.File(own + part), f.File(own)}), words));
    CHECK(Mentions(f.Refusal({f.File(ca), f.File(own), f.File(own + part)}), words));
  }
  CHECK(Mentions(f.Refusal(f.FilesOf(ca, own + list)), "move it to the CA file"));
  CHECK(f.Refusal(f.FilesOf(ca + list, own + list)).empty());
  tls::Files files = f.FilesOf(ca, own);
  files.dial_key = files.key;
  CHECK(Mentions(f.Refusal(files), "without dial_certificate"));
}

TEST_CASE("what tools and people write around the blocks is skipped") {
  Fixture f;
  const std::string own = f.root.Issue({}), stolen = f.root.Issue({});
  const std::string text = GENERATE(
      as<std::string>(),
      "---\nServer certificate\nsubject=CN = root\n---\nSSL-Session:\n    Session-ID-ctx: \n"
      "    0000 - 3c 21 7b 22 3c 2f 61 3e-00 01 02 03 04 05 06 07   <!{\"</a>........\nDONE\n",
      "Private-Key: (256 bit)\npriv:\n    5f:0c:9a:41:7e:d2:33:b8:10:6a:c4:e9:27:85:fb:\n",
      "X509v3 Subject Alternative Name:\n    <EMPTY>\n", "[staging]\n<ca>\n</ca>\n",
      "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08\n" + std::string(70, '=') +
          "\n");
  CAPTURE(text);
  const std::string trusted = text + f.root.certificate() + text + f.root.Revoke(stolen, 9) + text;
  CHECK(f.Verdict(trusted, text + own + text, own) == "admitted");
  CHECK(Mentions(f.Verdict(trusted, own, stolen), "certificate revoked"));
}

TEST_CASE("each revocation list of a CA counts, and none of its namesake") {
  Fixture f;
  const std::string own = f.root.Issue({}), first = f.root.Issue({}), second = f.root.Issue({});
  const std::string trusted =
      f.root.certificate() + f.root.Revoke(first, 9) + f.root.Revoke(second, GENERATE(9, -1));
  CHECK(f.Verdict(trusted + Authority("root").Revoke(own, -1), own, own) == "admitted");
  CHECK(Mentions(f.Verdict(trusted, own, first), "certificate revoked"));
  CHECK(Mentions(f.Verdict(trusted, own, second), "certificate revoked"));
}

TEST_CASE("a reload reads the same files after a change of directory, and follows a new link") {
  Fixture f;
  const WorkingDirectory first(f.dir.path());
  std::filesystem::create_symlink(f.File(Authority({"a", -1, 5, ""}).OneForAll()), "all.pem");
  const auto channels = tls::Channels::Load({"all.pem", "all.pem", "all.pem"});
  REQUIRE(channels.status() == absl::OkStatus());
  const absl::Time before = (*channels)->expires();
  std::filesystem::remove("all.pem");
  std::filesystem::create_symlink(f.File(f.root.OneForAll()), "all.pem");
  const WorkingDirectory second("/");
  CHECK((*channels)->Reload() == absl::OkStatus());
  CHECK((*channels)->expires() > before);
}

}  // namespace
}  // namespace clusterkit
