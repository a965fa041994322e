// Adapters for libuv: the loop, a timer for the host, TCP, and an optional thread.
//
// A Node reaches its machine only through small interfaces, such as EventLoop and Transport. An
// adapter implements such an interface on one outside library, and holds no rule of the protocol.
// So a program links only the libraries whose adapters it uses, and can replace each of them.

#ifndef CLUSTERKIT_UV_UV_H_
#define CLUSTERKIT_UV_UV_H_

#include <sys/socket.h>
#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/options.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/transport.h"
#include "clusterkit/types.h"

namespace clusterkit::uv {

// An EventLoop on a uv_loop_t that the host owns and runs. Loop thread only, but for Now() and
// Post(). Keeps the uv_loop_t alive with one async handle until it is destroyed; after the
// destruction run the uv_loop_t once more so that it closes the handles.
class Loop : public EventLoop {
 public:
  explicit Loop(uv_loop_t* loop);
  ~Loop() override;

  Instant Now() const override;
  void WakeAt(Instant deadline, absl::AnyInvocable<void()> fn) override;
  void Post(absl::AnyInvocable<void() &&> fn) override;

  // Runs `work` on one of up to four threads of this Loop, then `then` here; the runner for
  // FileStateStore. While the system gives no thread at all, `work` runs within this call. If the
  // Loop is gone when `work` has ended, `then` is dropped.
  void RunBlocking(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then);

 private:
  class Impl;
  Impl* impl_;  // Closes itself when libuv is done with it.
};

// Calls a function again and again: for what a host has to report regularly. The first call comes
// after one interval. Calls for which the loop had no time are not made up for.
// Loop thread only. The function may destroy the Ticker. After the destruction run the uv_loop_t
// once more, as for Loop.
class Ticker {
 public:
  // `interval` is rounded up to milliseconds; at least one.
  Ticker(uv_loop_t* loop, absl::Duration interval, absl::AnyInvocable<void()> fn);
  ~Ticker();  // No call follows.
  Ticker(const Ticker&) = delete;
  Ticker& operator=(const Ticker&) = delete;

 private:
  struct Impl;
  Impl* impl_;  // Closes itself when libuv is done with it.
};

// What is a frame in a stream of bytes.
enum class Framing : uint8_t {
  kLengthPrefix,  // See framing.h.
  kLines,  // A line of text, for people and simple clients. Empty lines are sent, but not heard.
  kNone,   // Bytes as they come, for a protocol with a framing of its own.
};

// TCP with frames, TCP_NODELAY, keepalive. What is in a frame does not matter: a
// second Transport serves for a protocol of the host's own. Limits from the options:
// max_first_frame_bytes, max_frame_bytes, max_link_queue_bytes; a dial gives up after
// HandshakeTimeout().
// With `security` no frame travels in the clear, and the handler hears of no accepted link before
// the peer has proven who it is; HandshakeTimeout() and max_anonymous_links limit those that have
// not. If SIGPIPE would end the process, it gets a handler that does nothing from the construction
// on. After the destruction run the uv_loop_t once more, as for Loop.
class Transport : public clusterkit::Transport {
 public:
  // `security` must live longer; null: none.
  Transport(uv_loop_t* loop, const Options& options, SecureChannels* security = nullptr,
            Framing framing = Framing::kLengthPrefix);
  ~Transport() override;

  absl::Status Listen(const Endpoint& bus, Handler* handler) override;
  struct ListenHost {
    std::string host;
    bool optional = false;  // Passed over if the machine lacks the address, or its family.
  };
  // Before Listen(), which then listens at each of these hosts instead of the one that it is given,
  // and fails if none is left. An IPv6 address takes no IPv4 links, not even "::". An empty list
  // has no effect.
  void ListenOnlyAt(std::vector<ListenHost> hosts);
  // For who dials others, and is dialled by nobody: `handler` hears of the links, and nothing
  // listens. Instead of Listen(). FailedPrecondition: after either.
  absl::Status DialOnly(Handler* handler);
  void Dial(LinkId link, const Endpoint& to) override;
  void Send(LinkId link, std::string frame) override;
  std::string LocalHost(LinkId link) const override;
  std::optional<LinkAddresses> SocketOf(LinkId link) const override;
  size_t QueuedBytes(LinkId link) const override;
  void Close(LinkId link) override;
  bool UseResets() override;
  void Reset(LinkId link) override;
  void Shutdown() override;
  bool ProvesPeers() const override { return proves_peers_; }

  // Changes for all links how many bytes may wait to be sent, at first max_link_queue_bytes. A link
  // that has more goes down with its next frame.
  void LimitQueues(size_t max_link_queue_bytes);
  // Stops or resumes the reading of a link, so that a fast peer is slowed down by TCP. Frames that
  // were read already still arrive.
  void SetReading(LinkId link, bool reading);
  // From now on a link whose peer has ended its side stays up, so that it can still be answered.
  // `on_end` is called instead of OnLinkDown, and the handler closes the link.
  void KeepHalfClosed(std::function<void(LinkId)> on_end);
  // Where it listens; the port the system chose if 0 was asked for. Zero before Listen().
  uint16_t port() const;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
  const bool proves_peers_;
};

// A uv_loop_t running on a thread of its own, for hosts whose own thread may be slow.
class LoopThread {
 public:
  // ResourceExhausted: the process lacks descriptors or a thread; the message says which.
  static absl::StatusOr<LoopThread> Start();
  // Prefer Start(): this ends the process where that returns an error.
  LoopThread();
  LoopThread(LoopThread&& other) noexcept;  // `other` may only be destroyed afterwards.
  // Runs `fn` on the thread and waits for it. On the thread itself it runs `fn` at once, and in a
  // forked child not at all.
  void Run(absl::AnyInvocable<void() &&> fn);
  // Stops the loop and joins. Everything that lives on the loop must have been destroyed through
  // Run() before. On the thread itself, and in a forked child, it does not wait.
  ~LoopThread();

  uv_loop_t* loop();   // For what is constructed inside Run().
  Loop& event_loop();  // Post() from any thread.

 private:
  class Impl;
  explicit LoopThread(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// Resolves a host name without holding up anything else.
//
// uv_getaddrinfo() runs in libuv's thread pool, two lookups at a time, and a loop cannot end while
// one waits for the name server. Here each name has a thread of its own for as long as the system's
// resolver takes. That thread belongs to no loop, and a process may exit while it waits.
//
// One question to the resolver. Create and destroy it on the thread of its loop. Lookups of one
// name that overlap in time share one query, in the whole process.
class Lookup {
 public:
  // Names that are resolved at a time. Further names wait their turn.
  static constexpr size_t kMaxNames = 256;

  // At least one IPv4 or IPv6 address, with the port, in the resolver's order. InvalidArgument: the
  // host cannot be a name. Unavailable: the name has no address, or the resolver failed.
  using Answer = absl::StatusOr<std::vector<sockaddr_storage>>;
  using Done = absl::AnyInvocable<void(Answer) &&>;

  // `done` is called once, from `loop` and never from here, and may destroy this Lookup. There is
  // no timeout but that of the system's resolver.
  Lookup(uv_loop_t* loop, const std::string& host, uint16_t port, Done done);
  // Cancels without waiting. The loop needs one more turn before it can be closed.
  ~Lookup();

  Lookup(const Lookup&) = delete;
  Lookup& operator=(const Lookup&) = delete;

 private:
  struct Impl;
  Impl* impl_;  // Outlives this until libuv has closed its handle.
};

// Streams on which both ends still prove who they are: for servers with sockets and a protocol of
// their own. uv::Transport has this inside.
//
//   uv::Handshakes handshakes(loop, absl::Seconds(5), 256);
//   handshakes.Accept(socket, security->Accept(), [](uv::Handshakes::Outcome peer) { ... });
//
// A step of a handshake takes up to a millisecond of processor time. One is done in each turn of
// the loop, so that whatever else the loop serves waits for one step at most, however many knock.
//
// Loop thread only. After the destruction run the uv_loop_t once more, as for Loop.
class Handshakes {
 public:
  struct Outcome {
    // Null: the handshake failed. Otherwise the socket is the receiver's to close and to delete.
    uv_tcp_t* socket = nullptr;
    std::unique_ptr<SecureChannel> channel;  // Ready.
    // What the peer has said already. What follows, or that nothing does, Receive() tells.
    std::string plain;
    // Of a failure. kUntrusted: one end does not trust the other; kTimeout: the peer took too long;
    // others: the connection has ended.
    LinkDownCause cause = LinkDownCause::kLocal;
    absl::Status error;
  };
  using Done = absl::AnyInvocable<void(Outcome) &&>;
  enum class Number : uint64_t {};  // Of one handshake.

  // Each handshake ends within `timeout`. Of those that peers have begun there are `max_accepted`
  // at most; each takes some 45 KB with TLS. One more, and another makes room: of the address that
  // has most of them. Addresses take turns, too. So a crowd delays whoever shares its address, and
  // others hardly; a crowd of many addresses delays no peer whose address has proven itself before.
  // For IPv6 an address is a network of 64 bits, in which a single machine chooses freely.
  Handshakes(uv_loop_t* loop, absl::Duration timeout, size_t max_accepted);
  ~Handshakes();  // Closes the streams; no call follows.
  Handshakes(const Handshakes&) = delete;
  Handshakes& operator=(const Handshakes&) = delete;

  // For a connected socket that was made by new, which is the Handshakes' from here on: of a peer
  // that has connected, or connected to one. `done` is called once, from the loop and not from
  // here, unless the handshake was cancelled or made room. It may destroy the Handshakes.
  Number Accept(uv_tcp_t* socket, std::unique_ptr<SecureChannel> channel, Done done);
  Number Dial(uv_tcp_t* socket, std::unique_ptr<SecureChannel> channel, Done done);
  // Closes the stream. Nothing if the handshake has ended.
  void Cancel(Number number);

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_UV_UV_H_
