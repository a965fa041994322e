// Both ends of secure channels, without a network between them.

#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <utility>

#include "clusterkit/tls/tls.h"
#include "support/catch.h"
#include "support/certificates.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

using tls::Admission;
using tls::Channels;
using tls::Files;

bool Says(const absl::Status& status, const std::string& words) {
  return std::string(status.message()).find(words) != std::string::npos;
}

// An authority, and files that it signed.
struct Pki {
  explicit Pki(const std::string& name = "authority") : authority(name) {}

  std::string File(const std::string& text) {
    const std::string path = dir.File(std::to_string(++files) + ".pem");
    WriteTextFile(path, text);
    return path;
  }
  Files Node(const Authority::Wanted& wanted = {}) {
    const std::string own = File(authority.Issue(wanted));
    return {File(authority.certificate()), own, own};
  }
  std::unique_ptr<Channels> Load(const Files& files, Admission admission = Admission::kNodes) {
    absl::StatusOr<std::unique_ptr<Channels>> loaded = Channels::Load(files, admission);
    REQUIRE(loaded.status() == absl::OkStatus());
    return *std::move(loaded);
  }

  TempDir dir;
  int files = 0;
  Authority authority;
};

// One end, with what came out of it.
struct End {
  explicit End(std::unique_ptr<SecureChannel> made) : channel(std::move(made)) {}

  void Receive(std::string_view bytes) {
    if (status.ok()) status = channel->Receive(bytes, heard, wire);
  }
  void Say(std::string_view plain) {
    if (status.ok()) status = channel->Send(plain, wire);
  }

  std::unique_ptr<SecureChannel> channel;
  std::string heard, wire;
  absl::Status status;
};

// Carries bytes in pieces until none are left.
void Carry(End& a, End& b, size_t piece = SIZE_MAX) {
  while (!a.wire.empty() || !b.wire.empty()) {
    for (auto [from, to] : {std::pair{&a, &b}, std::pair{&b, &a}}) {
      const std::string bytes = std::exchange(from->wire, {});
      for (size_t at = 0; at < bytes.size(); at += std::min(piece, bytes.size() - at)) {
        to->Receive(std::string_view(bytes).substr(at, piece));
      }
    }
  }
}

struct Pair {
  Pair(Channels& dials, Channels& accepts, size_t piece = SIZE_MAX)
      : dialler(dials.Dial()), acceptor(accepts.Accept()) {
    dialler.Receive({});
    acceptor.Receive({});
    Carry(dialler, acceptor, piece);
  }
  bool Trusting() const {
    return dialler.status.ok() && acceptor.status.ok() && dialler.channel->ready() &&
           acceptor.channel->ready();
  }

  End dialler, acceptor;
};

TEST_CASE("two nodes prove who they are, and what they say arrives however it is cut") {
  Pki pki;
  const auto a = pki.Load(pki.Node()), b = pki.Load(pki.Node());
  const size_t piece = GENERATE(size_t{1}, size_t{7}, SIZE_MAX);
  Pair link(*a, *b, piece);
  REQUIRE(link.Trusting());
  const std::string large(100'000, 'x');
  link.dialler.Say("to the acceptor");
  link.dialler.Say(large);
  link.acceptor.Say("to the dialler");
  CHECK(link.dialler.wire.find("acceptor") == std::string::npos);
  Carry(link.dialler, link.acceptor, piece);
  CHECK((link.acceptor.heard == "to the acceptor" + large));
  CHECK(link.dialler.heard == "to the dialler");

  link.dialler.channel->End(link.dialler.wire);
  Carry(link.dialler, link.acceptor, piece);
  CHECK(link.acceptor.status.code() == absl::StatusCode::kOutOfRange);
}

TEST_CASE("what was changed on the way, or is said once more, ends the link") {
  Pki pki;
  const auto node = pki.Load(pki.Node());
  Pair link(*node, *node);
  link.dialler.Say("one");
  std::string bytes = std::exchange(link.dialler.wire, {});
  SECTION("changed") { bytes.back() = static_cast<char>(bytes.back() ^ 1); }
  SECTION("repeated") { link.acceptor.Receive(bytes); }
  link.acceptor.heard.clear();
  link.acceptor.Receive(bytes);
  CHECK(link.acceptor.status.code() == absl::StatusCode::kPermissionDenied);
  CHECK(link.acceptor.heard.empty());
}

// Shows a certificate that no honest node would, and takes any.
class Impostor {
 public:
  Impostor(const std::string& file, bool dials)
      : context_(SSL_CTX_new(TLS_method()), SSL_CTX_free) {
    if (!file.empty()) {
      REQUIRE(SSL_CTX_use_certificate_chain_file(context_.get(), file.c_str()) == 1);
      REQUIRE(SSL_CTX_use_PrivateKey_file(context_.get(), file.c_str(), SSL_FILETYPE_PEM) == 1);
    }
    ssl_.reset(SSL_new(context_.get()));
    SSL_set_bio(ssl_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    dials ? SSL_set_connect_state(ssl_.get()) : SSL_set_accept_state(ssl_.get());
  }
  std::string Answer(const std::string& bytes) {
    if (!bytes.empty())
      BIO_write(SSL_get_rbio(ssl_.get()), bytes.data(), static_cast<int>(bytes.size()));
    SSL_do_handshake(ssl_.get());
    char* out = nullptr;
    const long size = BIO_get_mem_data(SSL_get_wbio(ssl_.get()), &out);
    const std::string answer(out, static_cast<size_t>(size));
    (void)BIO_reset(SSL_get_wbio(ssl_.get()));
    return answer;
  }

 private:
  std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context_;
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_{nullptr, SSL_free};
};

// What an honest end says of an impostor.
absl::Status Judgement(std::unique_ptr<SecureChannel> honest, Impostor impostor) {
  End end(std::move(honest));
  end.Receive({});
  std::string bytes = impostor.Answer(std::exchange(end.wire, {}));
  for (int i = 0; i < 5 && !bytes.empty(); ++i) {
    end.Receive(bytes);
    bytes = impostor.Answer(std::exchange(end.wire, {}));
  }
  CHECK(end.channel->ready() == end.status.ok());
  CHECK(end.heard.empty());
  return end.status;
}

TEST_CASE("a peer with a bad certificate is refused, whoever dialled") {
  Pki pki;
  const Authority other("another authority");
  Files files = pki.Node({.name = "nodes.example"});
  files.peer_name = "nodes.example";
  const auto honest = pki.Load(files);
  struct Case {
    const char* what;
    std::string pem;
    std::string when_it_dials, when_it_accepts;  // Words of the refusal; empty: it is let in.
  };
  const std::string name = "nodes.example";
  const Case cases[] = {
      {"good", pki.authority.Issue({.name = name}), "", ""},
      {"expired", pki.authority.Issue({.name = name, .from_days = -9, .until_days = -1}),
       "certificate has expired", "certificate has expired"},
      {"of the future", pki.authority.Issue({.name = name, .from_days = 1}), "not yet valid",
       "not yet valid"},
      {"self-signed", Authority(name).OneForAll(), "self-signed", "self-signed"},
      {"of another authority", other.Issue({.name = name}), "issuer certificate",
       "issuer certificate"},
      {"for servers only", pki.authority.Issue({.name = name, .usage = "serverAuth"}), "purpose",
       ""},
      {"for clients only", pki.authority.Issue({.name = name, .usage = "clientAuth"}), "",
       "purpose"},
      {"of another name", pki.authority.Issue({.name = "app.example"}), "hostname mismatch",
       "hostname mismatch"},
      {"of all names", pki.authority.Issue({.name = "*.example"}), "hostname mismatch",
       "hostname mismatch"},
  };
  for (const Case& c : cases) {
    INFO(c.what);
    const std::string file = pki.File(c.pem);
    for (const bool dials : {true, false}) {
      const absl::Status status =
          Judgement(dials ? honest->Accept() : honest->Dial(), Impostor(file, dials));
      const std::string& words = dials ? c.when_it_dials : c.when_it_accepts;
      INFO((dials ? "it dials: " : "it accepts: ") << status.message());
      CHECK(status.code() ==
            (words.empty() ? absl::StatusCode::kOk : absl::StatusCode::kPermissionDenied));
      CHECK(Says(status, words));
      CHECK((words.empty() || Says(status, "(/CN=")));  // Whose certificate it is.
    }
  }
  const absl::Status none = Judgement(honest->Accept(), Impostor("", /*dials=*/true));
  CHECK(none.code() == absl::StatusCode::kPermissionDenied);
}

TEST_CASE("a name with a dot in front stands for all names that end so") {
  Pki pki;
  Files a = pki.Node({.name = "one.nodes.example"}), b = pki.Node({.name = "two.nodes.example"});
  a.peer_name = b.peer_name = ".nodes.example";
  const auto one = pki.Load(a), two = pki.Load(b);
  CHECK(Pair(*one, *two).Trusting());
  CHECK_FALSE(Judgement(one->Accept(),
                        Impostor(pki.File(pki.authority.Issue({.name = "app.example"})), true))
                  .ok());
}

TEST_CASE("an end that is refused hears why") {
  Pki pki, others("another authority");
  const auto node = pki.Load(pki.Node());
  const auto stranger = others.Load(others.Node());
  Pair link(*stranger, *node);
  CHECK(link.dialler.status.code() == absl::StatusCode::kPermissionDenied);
  CHECK(link.acceptor.status.code() == absl::StatusCode::kPermissionDenied);
  CHECK(Says(link.acceptor.status, "it refuses this end: unknown CA"));
}

TEST_CASE("who speaks something else is refused") {
  Pki pki;
  const auto node = pki.Load(pki.Node());
  End end(node->Accept());
  end.Receive(std::string("\0\0\0\x20 a frame in the clear", 26));
  CHECK(Says(end.status, "it does not speak TLS"));
}

TEST_CASE("before it has proven anything a peer may say so much and no more") {
  Pki pki;
  const auto node = pki.Load(pki.Node());
  End end(node->Accept());
  // A greeting of 64 KiB, in records.
  std::string record("\x16\x03\x01\x10\x00", 5);
  end.Receive(record + std::string("\x01\x01\x00\x00", 4) + std::string(4092, 'x'));
  for (int sent = 1; sent < 3; ++sent) {
    end.Receive(record + std::string(4096, 'x'));
    CHECK(end.status.ok());
  }
  end.Receive(record + std::string(4096, 'x'));
  CHECK(end.status.code() == absl::StatusCode::kPermissionDenied);
  CHECK(Says(end.status, "longer than 16384 bytes"));
}

TEST_CASE("one file for all nodes does") {
  Pki pki;
  const std::string file = pki.File(Authority("my-cluster").OneForAll());
  const Files files{file, file, file, {}, {}, "my-cluster"};
  const auto a = pki.Load(files), b = pki.Load(files);
  CHECK(Pair(*a, *b).Trusting());
  const std::string foreign = pki.File(Authority("my-cluster").OneForAll());
  const auto stranger = pki.Load({foreign, foreign, foreign});
  CHECK_FALSE(Pair(*stranger, *a).Trusting());
  CHECK_FALSE(Pair(*a, *stranger).Trusting());
}

TEST_CASE("clients are admitted as is said") {
  Pki pki, others;
  const Files files = pki.Node({.name = "server", .usage = "serverAuth"});
  const std::string good = pki.File(pki.authority.Issue({.name = "app", .usage = "clientAuth"}));
  const std::string foreign = pki.File(others.authority.Issue({}));
  const auto judge = [&](Admission admission, const std::string& file) {
    return Judgement(pki.Load(files, admission)->Accept(), Impostor(file, /*dials=*/true)).ok();
  };
  CHECK(judge(Admission::kClients, good));
  CHECK_FALSE(judge(Admission::kClients, ""));
  CHECK(judge(Admission::kAnybody, good));
  CHECK(judge(Admission::kAnybody, ""));
  CHECK_FALSE(judge(Admission::kAnybody, foreign));
  Files no_ca = files;
  no_ca.ca.clear();
  const auto unasked = pki.Load(no_ca, Admission::kAnybody);
  CHECK(Judgement(unasked->Accept(), Impostor(foreign, /*dials=*/true)).ok());
  // But whom we dial ourselves we always ask.
  CHECK_FALSE(Judgement(unasked->Dial(), Impostor(foreign, /*dials=*/false)).ok());
}

TEST_CASE("files that cannot work are refused at once, with the file's name") {
  Pki pki;
  Files files = pki.Node();
  absl::StatusCode code = absl::StatusCode::kInvalidArgument;
  std::string words;
  SECTION("missing") {
    files.certificate = pki.dir.File("none.pem");
    words = "none.pem: No such file";
  }
  SECTION("no PEM") { words = files.ca = pki.File("junk"); }
  SECTION("another's key") { words = files.key = pki.File(pki.authority.Issue({})); }
  SECTION("no CA") {
    files.ca.clear();
    words = "CA";
  }
  SECTION("expired") {
    files = pki.Node({.from_days = -9, .until_days = -1});
    code = absl::StatusCode::kFailedPrecondition;
    words = files.certificate;
  }
  SECTION("of an authority that the peers do not know") {
    files.certificate = files.key = pki.File(Authority("other").Issue({}));
    code = absl::StatusCode::kFailedPrecondition;
    words = "peers with the same files would refuse it";
  }
  SECTION("for servers only, while a node also dials") {
    files = pki.Node({.usage = "serverAuth"});
    code = absl::StatusCode::kFailedPrecondition;
    words = "purpose";
  }
  SECTION("without the name that peers look for") {
    files.peer_name = "other.example";
    code = absl::StatusCode::kFailedPrecondition;
    words = "hostname mismatch";
  }
  const absl::Status status = Channels::Load(files).status();
  INFO(status.message());
  CHECK(status.code() == code);
  CHECK(Says(status, words));
}

TEST_CASE("the time of expiry is that of what ends first") {
  Pki pki;
  const absl::Duration left = pki.Load(pki.Node({.until_days = 20}))->expires() - absl::Now();
  CHECK(left > absl::Hours(24 * 19));
  CHECK(left <= absl::Hours(24 * 20));
  const Authority dying(Authority::Wanted{"authority", -1, 5, ""});
  const std::string own = pki.File(dying.Issue({}));
  const auto node = pki.Load({pki.File(dying.certificate()), own, own});
  CHECK(node->expires() - absl::Now() <= absl::Hours(24 * 5));
}

TEST_CASE("a certificate lasts no longer than what leads from it to the CA") {
  Pki pki;
  const Authority between(Authority::Wanted{"between", -1, 5, ""});
  const std::string chain = pki.File(between.Issue({}) + between.certificate());
  Files files = pki.Node();
  SECTION("shown to those who dial") { files.certificate = files.key = chain; }
  SECTION("shown to those who are dialled") { files.dial_certificate = files.dial_key = chain; }
  // Nobody judges it here, as its peers may know other authorities.
  const auto loaded = Channels::Load(files, Admission::kClients);
  REQUIRE(loaded.status() == absl::OkStatus());
  CHECK((*loaded)->expires() - absl::Now() <= absl::Hours(24 * 5));
}

TEST_CASE("new files are taken together or not at all, and end the links that they do not trust") {
  Pki pki, others;
  Files files = pki.Node();
  const auto node = pki.Load(files), peer = pki.Load(pki.Node());
  Pair link(*node, *peer);
  const std::string before = ReadTextFile(files.certificate);

  WriteTextFile(files.certificate, "junk");
  CHECK(node->Reload().code() == absl::StatusCode::kInvalidArgument);
  link.dialler.Say("still up");
  Carry(link.dialler, link.acceptor);
  CHECK(link.acceptor.heard == "still up");
  CHECK(Pair(*node, *peer).Trusting());

  // The same authority: the peer is trusted as before.
  WriteTextFile(files.certificate, before);
  REQUIRE(node->Reload() == absl::OkStatus());
  link.dialler.Say(", still");
  Carry(link.dialler, link.acceptor);
  CHECK(link.acceptor.heard == "still up, still");

  const Files foreign = others.Node();
  REQUIRE(node->Reload(foreign, Admission::kNodes) == absl::OkStatus());
  link.acceptor.Say("not heard");
  SECTION("found by listening") { Carry(link.dialler, link.acceptor); }
  SECTION("found by speaking") { link.dialler.Say("not said"); }
  CHECK(link.dialler.status.code() == absl::StatusCode::kPermissionDenied);
  CHECK(link.dialler.heard.empty());
  CHECK(link.dialler.wire.empty());
}

TEST_CASE("a node whose certificate is revoked is out, and stays so") {
  Pki pki;
  const Authority other("another authority");
  Files files = pki.Node();
  const auto node = pki.Load(files), good = pki.Load(pki.Node());
  const Files stolen = pki.Node();
  const auto thief = pki.Load(stolen);
  Pair link(*thief, *node);
  REQUIRE(link.Trusting());
  const int until_days = GENERATE(30, -1);
  WriteTextFile(files.ca, pki.authority.certificate() + other.certificate() +
                              pki.authority.Revoke(ReadTextFile(stolen.certificate), until_days));
  REQUIRE(node->Reload() == absl::OkStatus());
  link.dialler.Say("not heard");
  Carry(link.dialler, link.acceptor);
  CHECK(Says(link.acceptor.status, "certificate revoked"));
  CHECK(Says(Pair(*thief, *node).acceptor.status, "certificate revoked"));
  CHECK(Says(Pair(*node, *thief).dialler.status, "certificate revoked"));
  CHECK(Pair(*good, *node).Trusting());
  CHECK(Pair(*node, *good).Trusting());
  // There is no list for this authority.
  const std::string own = pki.File(other.Issue({}));
  CHECK(Pair(*pki.Load({files.ca, own, own}), *node).Trusting());
}

TEST_CASE("an authority is replaced in three steps, and neighbours among them trust each other") {
  Pki pki;
  const Authority next("next authority");
  const std::string old_own = pki.File(pki.authority.Issue({}));
  const std::string new_own = pki.File(next.Issue({}));
  const std::string old_ca = pki.File(pki.authority.certificate());
  const std::string new_ca = pki.File(next.certificate());
  const std::string both = pki.File(pki.authority.certificate() + next.certificate());
  const Files steps[] = {{old_ca, old_own, old_own},
                         {both, old_own, old_own},
                         {both, new_own, new_own},
                         {new_ca, new_own, new_own}};
  for (int i = 0; i < 4; ++i) {
    for (int j = 0; j < 4; ++j) {
      INFO(i << " dials " << j);
      const auto a = pki.Load(steps[i]), b = pki.Load(steps[j]);
      // 0 does not know the new authority that 2 shows, nor 3 the old one that 1 shows.
      CHECK(Pair(*a, *b).Trusting() == (std::abs(i - j) <= 1));
    }
  }
}

}  // namespace
}  // namespace clusterkit
