#include "clusterkit/uv/uv.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "adapters/uv/address.h"
#include "adapters/uv/dialer.h"
#include "adapters/uv/errors.h"
#include "base/check.h"

namespace clusterkit::uv {
namespace {

constexpr size_t kMostKnown = 1000;  // Addresses.
// A handshake takes a few. Whoever sends single bytes must not keep others waiting.
constexpr int kMostSteps = 64;

template <typename Handle>
void CloseAndDeleteHandle(Handle* handle) {
  uv_close(reinterpret_cast<uv_handle_t*>(handle),
           [](uv_handle_t* closed) { delete reinterpret_cast<Handle*>(closed); });
}

std::string NetworkOf(const uv_tcp_t& socket) {
  const std::optional<Address> peer = Address::Peer(socket);
  return peer ? peer->Network() : "";
}

}  // namespace

class Handshakes::Impl {
 public:
  Impl(uv_loop_t* loop, absl::Duration timeout, size_t max_accepted);
  ~Impl();

  Number Begin(uv_tcp_t* socket, bool accepted, std::unique_ptr<SecureChannel> channel, Done done);
  void Cancel(Number number) { Take(number); }

 private:
  // An address from which peers have begun handshakes that are under way.
  struct Origin {
    size_t streams = 0;
    uint64_t last_turn = 0;
    bool known = false;  // A peer has proven itself from there.
  };
  using Origins = std::map<std::string, Origin>;

  struct Stream {
    ~Stream();

    Impl* owner;
    Number number;
    uv_tcp_t* socket;  // Closed with the stream, unless it is null by then.
    std::unique_ptr<SecureChannel> channel;
    Done done;
    uint64_t deadline_ms;
    std::optional<Origins::iterator> from;  // Of one that the peer has begun.
    bool answered = false;                  // The peer has got something to go on with.
    bool due = false;                       // There is something to look at, or to begin with.
    int steps = 0;                          // So far.
    std::string received;                   // To be looked at in the stream's next step.
    std::array<char, size_t{4} << 10> buffer;
  };

  static bool IsKnown(const Stream& stream) { return (*stream.from)->second.known; }
  void MakeRoom();
  static int Read(Stream& stream);
  void OnRead(Stream& stream, ssize_t size);
  void StepSoon(Stream& stream);
  Stream* Next() const;
  void Step();
  void Expire();
  void Remember(const std::string& network);
  void AwaitDeadline();
  void Fail(Number number, LinkDownCause cause, absl::Status error);
  std::unique_ptr<Stream> Take(Number number);

  uv_loop_t* const loop_;
  const uint64_t timeout_ms_;
  const size_t max_accepted_;
  absl::btree_map<Number, std::unique_ptr<Stream>> streams_;  // The oldest first.
  Origins origins_;
  size_t accepted_ = 0;
  uint64_t last_ = 0, turns_ = 0;
  absl::btree_set<std::string> known_;  // Addresses.
  bool known_are_next_ = true;
  // Delete themselves when closed.
  uv_idle_t* turn_;  // Runs while something is due, so that the loop does not sleep.
  uv_timer_t* timer_;
};

Handshakes::Impl::Impl(uv_loop_t* loop, absl::Duration timeout, size_t max_accepted)
    : loop_(loop),
      timeout_ms_(static_cast<uint64_t>(
          absl::ToInt64Milliseconds(absl::Ceil(timeout, absl::Milliseconds(1))))),
      max_accepted_(max_accepted),
      turn_(new uv_idle_t),
      timer_(new uv_timer_t) {
  CLUSTERKIT_CHECK(uv_idle_init(loop, turn_) == 0 && uv_timer_init(loop, timer_) == 0);
  turn_->data = timer_->data = this;
}

Handshakes::Impl::Stream::~Stream() {
  if (socket != nullptr) CloseAndDelete(socket);
}

Handshakes::Impl::~Impl() {
  CloseAndDeleteHandle(turn_);
  CloseAndDeleteHandle(timer_);
}

Handshakes::Number Handshakes::Impl::Begin(uv_tcp_t* socket, bool accepted,
                                           std::unique_ptr<SecureChannel> channel, Done done) {
  const Number number{++last_};
  uv_tcp_nodelay(socket, 1);
  uv_update_time(loop_);  // libuv counts from its cached time.
  streams_[number] = std::unique_ptr<Stream>(new Stream{.owner = this,
                                                        .number = number,
                                                        .socket = socket,
                                                        .channel = std::move(channel),
                                                        .done = std::move(done),
                                                        .deadline_ms = uv_now(loop_) + timeout_ms_,
                                                        .from = std::nullopt,
                                                        .received = {},
                                                        .buffer = {}});
  Stream& stream = *streams_[number];
  if (streams_.size() == 1) AwaitDeadline();
  if (!accepted) {
    StepSoon(stream);
    return number;
  }
  const auto [origin, is_new] = origins_.try_emplace(NetworkOf(*socket));
  if (is_new) origin->second.known = known_.contains(origin->first);
  ++origin->second.streams;
  stream.from = origin;
  ++accepted_;
  // The peer has the first word. If there is nothing to read from, the first step finds the same.
  if (Read(stream) != 0) StepSoon(stream);
  if (accepted_ > max_accepted_) MakeRoom();
  return number;
}

// Addresses that are known have one half of the room, and strange ones the other, unless there are
// fewer of one kind. So it is with newcomers and those who have got on. Of these the address with
// most streams loses one. There may be an honest peer among many at that address, so whoever is
// silent goes first.
void Handshakes::Impl::MakeRoom() {
  size_t sizes[2][2] = {};  // By whether it is known, and answered.
  for (const auto& [number, stream] : streams_) {
    if (stream->from) ++sizes[IsKnown(*stream)][stream->answered];
  }
  const bool known = sizes[true][false] + sizes[true][true] > accepted_ / 2;
  const bool answered = sizes[known][true] > sizes[known][false];
  const auto may_go = [&](const Stream& stream) {
    return stream.from && IsKnown(stream) == known && stream.answered == answered;
  };
  size_t most = 0;
  for (const auto& [number, stream] : streams_) {
    if (may_go(*stream)) most = std::max(most, (*stream->from)->second.streams);
  }
  Number goes{};  // The oldest that is silent, or else the newest.
  for (const auto& [number, stream] : streams_) {
    if (!may_go(*stream) || (*stream->from)->second.streams < most) continue;
    goes = number;
    if (!stream->due) break;
  }
  Take(goes);  // Nobody asks for news of it.
}

// --- One step after the other -----------------------------------------------------------------

void Handshakes::Impl::StepSoon(Stream& stream) {
  stream.due = true;
  uv_idle_start(turn_, [](uv_idle_t* handle) { static_cast<Impl*>(handle->data)->Step(); });
}

// Ours come first. In those of peers, addresses that are known take turns with strange ones, and
// each address with others of its kind; who has got on comes before newcomers.
Handshakes::Impl::Stream* Handshakes::Impl::Next() const {
  const auto rank = [this](const Stream& stream) {
    if (!stream.from) return std::tuple(0, false, uint64_t{0});
    const Origin& from = (*stream.from)->second;
    return std::tuple(from.known == known_are_next_ ? 1 : 2, !stream.answered, from.last_turn);
  };
  Stream* next = nullptr;
  for (const auto& [number, stream] : streams_) {
    if (!stream->due) continue;
    if (next == nullptr || rank(*stream) < rank(*next)) next = stream.get();
  }
  return next;
}

void Handshakes::Impl::Step() {
  Stream* const next = Next();
  if (next == nullptr) {
    uv_idle_stop(turn_);
    return;
  }
  Stream& stream = *next;
  stream.due = false;
  if (++stream.steps > kMostSteps) {
    return Fail(stream.number, LinkDownCause::kUntrusted,
                absl::ResourceExhaustedError("a handshake in too many pieces"));
  }
  if (stream.from) {
    (*stream.from)->second.last_turn = ++turns_;
    known_are_next_ = !IsKnown(stream);
  }
  std::string plain, wire;
  absl::Status status = stream.channel->Receive(std::exchange(stream.received, {}), plain, wire);
  if (!wire.empty()) {
    // A few kilobytes, for which a new socket has room.
    const uv_buf_t buffer = uv_buf_init(wire.data(), static_cast<unsigned>(wire.size()));
    const int sent = uv_try_write(reinterpret_cast<uv_stream_t*>(stream.socket), &buffer, 1);
    if (status.ok() && sent != static_cast<int>(wire.size())) {
      const int error = sent < 0 ? sent : UV_ENOBUFS;
      return Fail(stream.number, CauseOf(error), absl::UnavailableError(uv_strerror(error)));
    }
  }
  // Whoever has proven himself may have had his say already, and ended.
  const bool ended = stream.channel->ready() && absl::IsOutOfRange(status);
  if (!status.ok() && !ended) {
    const bool untrusted = absl::IsPermissionDenied(status);
    return Fail(stream.number, untrusted ? LinkDownCause::kUntrusted : LinkDownCause::kReset,
                std::move(status));
  }
  if (!stream.channel->ready()) {
    stream.answered |= !wire.empty();
    const int error = Read(stream);
    if (error == 0) return;
    return Fail(stream.number, CauseOf(error), absl::UnavailableError(uv_strerror(error)));
  }
  Remember(NetworkOf(*stream.socket));
  const std::unique_ptr<Stream> proven = Take(stream.number);
  std::move(proven->done)({std::exchange(proven->socket, nullptr),
                           std::move(proven->channel),
                           std::move(plain),
                           LinkDownCause::kLocal,
                           {}});
}

// --- Bytes --------------------------------------------------------------------------------------

int Handshakes::Impl::Read(Stream& stream) {
  stream.socket->data = &stream;
  return uv_read_start(
      reinterpret_cast<uv_stream_t*>(stream.socket),
      [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
        auto& room = static_cast<Stream*>(handle->data)->buffer;
        *buffer = uv_buf_init(room.data(), static_cast<unsigned>(room.size()));
      },
      [](uv_stream_t* handle, ssize_t size, const uv_buf_t*) {
        auto* read = static_cast<Stream*>(handle->data);
        read->owner->OnRead(*read, size);
      });
}

void Handshakes::Impl::OnRead(Stream& stream, ssize_t size) {
  if (size == 0) return;
  if (size < 0) {
    const int error = static_cast<int>(size);
    return Fail(stream.number, CauseOf(error),
                absl::UnavailableError(absl::StrCat("during the handshake: ", uv_strerror(error))));
  }
  // What comes next waits in the system until this was looked at.
  uv_read_stop(reinterpret_cast<uv_stream_t*>(stream.socket));
  stream.received.assign(stream.buffer.data(), static_cast<size_t>(size));
  StepSoon(stream);
}

void Handshakes::Impl::Remember(const std::string& network) {
  const auto origin = origins_.find(network);
  if (origin != origins_.end()) origin->second.known = true;
  if (known_.insert(network).second && known_.size() > kMostKnown) known_.erase(known_.begin());
}

// --- Ends ---------------------------------------------------------------------------------------

std::unique_ptr<Handshakes::Impl::Stream> Handshakes::Impl::Take(Number number) {
  const auto found = streams_.find(number);
  if (found == streams_.end()) return nullptr;
  std::unique_ptr<Stream> taken = std::move(found->second);
  streams_.erase(found);
  if (taken->from) {
    --accepted_;
    if (--(*taken->from)->second.streams == 0) origins_.erase(*taken->from);
  }
  return taken;
}

void Handshakes::Impl::Fail(Number number, LinkDownCause cause, absl::Status error) {
  const std::unique_ptr<Stream> failed = Take(number);
  std::move(failed->done)({nullptr, nullptr, {}, cause, std::move(error)});
}

// All have the same time, so the oldest is the first whose time is over.
void Handshakes::Impl::AwaitDeadline() {
  if (streams_.empty()) return;
  const uint64_t now = uv_now(loop_), due = streams_.begin()->second->deadline_ms;
  uv_timer_start(
      timer_, [](uv_timer_t* timer) { static_cast<Impl*>(timer->data)->Expire(); },
      due > now ? due - now : 0, 0);
}

void Handshakes::Impl::Expire() {
  AwaitDeadline();  // Before the call, which may destroy this.
  if (streams_.empty() || streams_.begin()->second->deadline_ms > uv_now(loop_)) return;
  Fail(streams_.begin()->first, LinkDownCause::kTimeout,
       absl::UnavailableError("the peer has not proven who it is in time"));
}

// --- The face -----------------------------------------------------------------------------------

Handshakes::Handshakes(uv_loop_t* loop, absl::Duration timeout, size_t max_accepted)
    : impl_(std::make_unique<Impl>(loop, timeout, max_accepted)) {}
Handshakes::~Handshakes() = default;

Handshakes::Number Handshakes::Accept(uv_tcp_t* socket, std::unique_ptr<SecureChannel> channel,
                                      Done done) {
  return impl_->Begin(socket, /*accepted=*/true, std::move(channel), std::move(done));
}
Handshakes::Number Handshakes::Dial(uv_tcp_t* socket, std::unique_ptr<SecureChannel> channel,
                                    Done done) {
  return impl_->Begin(socket, /*accepted=*/false, std::move(channel), std::move(done));
}
void Handshakes::Cancel(Number number) { impl_->Cancel(number); }

}  // namespace clusterkit::uv
