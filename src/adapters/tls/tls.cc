#include "clusterkit/tls/tls.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <mutex>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/tls/context.h"
#include "adapters/tls/errors.h"
#include "base/check.h"
#include "base/status_macros.h"

namespace clusterkit::tls {
namespace {

// Whoever has proven nothing yet is not listened to for longer. A chain of certificates with RSA
// keys takes less than half of it.
constexpr size_t kMaxHandshakeBytes = size_t{16} << 10;
constexpr size_t kReadBytes = size_t{16} << 10;  // What a record holds at most.

// Where OpenSSL reads and writes while it is called: no byte is copied on the way, or kept.
struct Wire {
  std::string_view in;
  std::string* out = nullptr;
  size_t allowance = kMaxHandshakeBytes;  // Of bytes to read.
};

Wire& WireOf(BIO* bio) { return *static_cast<Wire*>(BIO_get_data(bio)); }

int ReadWire(BIO* bio, char* to, int size) {
  BIO_clear_retry_flags(bio);
  Wire& wire = WireOf(bio);
  const size_t count = std::min({static_cast<size_t>(size), wire.in.size(), wire.allowance});
  if (count == 0) {
    if (wire.allowance > 0) BIO_set_retry_read(bio);
    return -1;
  }
  wire.in.copy(to, count);
  wire.in.remove_prefix(count);
  wire.allowance -= count;
  return static_cast<int>(count);
}

int WriteWire(BIO* bio, const char* from, int size) {
  WireOf(bio).out->append(from, static_cast<size_t>(size));
  return size;
}

const BIO_METHOD* WireMethod() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "clusterkit wire");
    CLUSTERKIT_CHECK(made != nullptr);
    BIO_meth_set_read(made, ReadWire);
    BIO_meth_set_write(made, WriteWire);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return made;
  }();
  return method;
}

// Links are not resolved, because a renewal may point them at other files.
Files WithAbsolutePaths(Files files) {
  for (std::string* path :
       {&files.ca, &files.certificate, &files.key, &files.dial_certificate, &files.dial_key}) {
    std::error_code error;
    const std::filesystem::path whole = std::filesystem::absolute(*path, error);
    if (!path->empty() && !error) *path = whole.string();
  }
  return files;
}

}  // namespace

// What Channels and its channels share, so that a channel notices new files.
struct Channels::Impl {
  class Channel;

  // Of `context`; read without the lock.
  std::atomic<uint64_t> version{1};
  std::mutex mutex;
  std::shared_ptr<const Context> context;
  Files files;
  Admission admission = Admission::kNodes;

  std::shared_ptr<const Context> Get(uint64_t* of) {
    const std::lock_guard<std::mutex> lock(mutex);
    *of = version.load(std::memory_order_relaxed);
    return context;
  }
};

class Channels::Impl::Channel final : public SecureChannel {
 public:
  Channel(std::shared_ptr<Impl> impl, bool dials) : impl_(std::move(impl)) {
    const std::shared_ptr<const Context> context = impl_->Get(&version_);
    ssl_.reset(SSL_new(dials ? context->dial() : context->accept()));
    BIO* bio = BIO_new(WireMethod());
    CLUSTERKIT_CHECK(ssl_ != nullptr && bio != nullptr);  // Memory has run out.
    BIO_set_data(bio, &wire_);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl_.get(), bio, bio);  // Owns it.
    if (dials) {
      SSL_set_connect_state(ssl_.get());
    } else {
      SSL_set_accept_state(ssl_.get());
    }
  }

  absl::Status Receive(std::string_view bytes, std::string& plain, std::string& wire) override {
    CLUSTERKIT_RETURN_IF_ERROR(CheckTrust());
    ERR_clear_error();
    wire_.in = bytes;
    wire_.out = &wire;
    if (!ready_) {
      const int result = SSL_do_handshake(ssl_.get());
      if (result != 1) return Judge(result);
      ready_ = true;
      wire_.allowance = SIZE_MAX;
      CLUSTERKIT_RETURN_IF_ERROR(CheckTrust());  // The files may have changed since it began.
    }
    char buffer[kReadBytes];
    for (;;) {
      const int size = SSL_read(ssl_.get(), buffer, sizeof(buffer));
      if (size <= 0) return Judge(size);
      plain.append(buffer, static_cast<size_t>(size));
    }
  }

  absl::Status Send(std::string_view plain, std::string& wire) override {
    CLUSTERKIT_CHECK(ready_);
    CLUSTERKIT_RETURN_IF_ERROR(CheckTrust());
    ERR_clear_error();
    wire_.in = {};
    wire_.out = &wire;
    size_t written = 0;
    // It always takes all: nothing makes it wait.
    if (plain.empty() || SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &written) == 1) {
      return absl::OkStatus();
    }
    return Break(TakeReason());
  }

  void End(std::string& wire) override {
    if (!ready_ || !broken_.ok()) return;
    wire_.in = {};
    wire_.out = &wire;
    SSL_shutdown(ssl_.get());
    ERR_clear_error();
  }

  bool ready() const override { return ready_; }

 private:
  // Whether the files that were read since still trust the peer.
  absl::Status CheckTrust() {
    if (!broken_.ok() || version_ == impl_->version.load(std::memory_order_acquire)) {
      return broken_;
    }
    if (ready_) broken_ = impl_->Get(&version_)->Judge(ssl_.get());
    return broken_;
  }

  // After a call that has not done what was wanted.
  absl::Status Judge(int result) {
    switch (SSL_get_error(ssl_.get(), result)) {
      case SSL_ERROR_WANT_READ:
        return absl::OkStatus();
      case SSL_ERROR_ZERO_RETURN:
        return absl::OutOfRangeError("the peer has ended the link");
      default:
        break;
    }
    if (!ready_ && wire_.allowance == 0) {
      return Break(absl::StrCat("its handshake is longer than ", kMaxHandshakeBytes, " bytes"));
    }
    return Break(TakeReason());
  }

  absl::Status Break(const std::string& reason) {
    return broken_ = absl::PermissionDeniedError(absl::StrCat("TLS: ", reason));
  }

  const std::shared_ptr<Impl> impl_;
  uint64_t version_ = 0;  // Of the trust that the peer was judged by.
  Wire wire_;
  std::unique_ptr<SSL, Free> ssl_;
  bool ready_ = false;
  absl::Status broken_;
};

absl::StatusOr<std::unique_ptr<Channels>> Channels::Load(const Files& files, Admission admission) {
  std::unique_ptr<Channels> made(new Channels(std::make_shared<Impl>()));
  CLUSTERKIT_RETURN_IF_ERROR(made->Reload(files, admission));
  return made;
}

Channels::~Channels() = default;

absl::Status Channels::Reload() {
  std::unique_lock<std::mutex> lock(impl_->mutex);
  const Files files = impl_->files;
  const Admission admission = impl_->admission;
  lock.unlock();
  return Reload(files, admission);
}

absl::Status Channels::Reload(const Files& files, Admission admission) {
  CLUSTERKIT_ASSIGN_OR_RETURN(std::shared_ptr<const Context> context,
                              Context::Load(files, admission));
  const std::lock_guard<std::mutex> lock(impl_->mutex);
  impl_->files = WithAbsolutePaths(files);
  impl_->admission = admission;
  impl_->context = std::move(context);
  impl_->version.fetch_add(1, std::memory_order_release);
  return absl::OkStatus();
}

std::unique_ptr<SecureChannel> Channels::Dial() {
  return std::make_unique<Impl::Channel>(impl_, true);
}
std::unique_ptr<SecureChannel> Channels::Accept() {
  return std::make_unique<Impl::Channel>(impl_, false);
}

absl::Time Channels::expires() const {
  uint64_t version = 0;
  return impl_->Get(&version)->expires();
}

}  // namespace clusterkit::tls
