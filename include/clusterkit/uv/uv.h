// Adapters for libuv: the loop, a timer for the host, TCP, and an optional thread.

#ifndef CLUSTERKIT_UV_UV_H_
#define CLUSTERKIT_UV_UV_H_

#include <uv.h>

#include <cstddef>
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

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_UV_UV_H_
