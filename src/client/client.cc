#include "clusterkit/client/client.h"

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/os/origin.h"
#include "adapters/os/random_seed.h"
#include "adapters/os/within_exit.h"
#include "adapters/uv/host_signals.h"
#include "adapters/uv/later.h"
#include "adapters/wire/client_codec.h"
#include "base/framed_stream.h"
#include "base/guarded.h"
#include "base/printable.h"
#include "base/status_macros.h"
#include "clusterkit/client_core.h"
#include "clusterkit/options.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit::client {

// The connections of a Client: sockets, prefaces, TLS and the encoding.
//
// Loop thread only.
class Links : private Transport::Handler {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // None of these may call Links.
    virtual void OnBytes(LinkId link) = 0;
    virtual void OnAnswers(LinkId link, Answers answers) = 0;
    virtual void OnLinkDown(LinkId link, const absl::Status& why) = 0;
    // All that has arrived in this turn of the loop was told.
    virtual void OnQuiet() = 0;
  };

  // `listener` outlives this, and is never called from within a call to this.
  Links(uv_loop_t* loop, const ClientOptions& options, Listener* listener);

  void Dial(LinkId link, const Endpoint& to) { transport_.Dial(link, to); }
  void Send(LinkId link, Requests requests);
  void Close(LinkId link);
  std::vector<LinkId> Open() const;

 private:
  LinkId OnAccept(const std::string& /*peer_host*/) override { return {}; }  // Nothing listens.
  void OnLinkUp(LinkId link) override;
  void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
  void OnFrame(LinkId link, std::string_view bytes) override;
  void OnBadFrame(LinkId link, const absl::Status& error) override { Break(link, error); }

  absl::Status Deliver(LinkId link, FramedStream& stream);
  void EndTurnSoon();
  void Break(LinkId link, const absl::Status& why);

  SecureChannels* const security_;
  Listener* const listener_;
  uv::Transport transport_;
  std::map<LinkId, FramedStream> streams_;
  uv::Later later_;
  bool turn_ends_ = false;
};

namespace {

Options TransportOptions(const ClientCoreOptions& core) {
  constexpr size_t kPlenty = size_t{1} << 30;
  Options options;
  options.node_timeout = std::min(core.silence_timeout, absl::Hours(1));  // Limits a dial.
  options.max_frame_bytes = 2 * FramedStream::kMaxAnswerBytes;
  // A queue holds more than the open calls only if its node has stopped reading.
  const size_t calls = std::min(core.max_calls, kPlenty) + std::min(core.max_waiters, kPlenty);
  options.max_link_queue_bytes =
      options.max_frame_bytes + 2 * std::min(core.max_call_bytes, kPlenty) + calls * kEnvelopeBytes;
  return options;
}

}  // namespace

Links::Links(uv_loop_t* loop, const ClientOptions& options, Listener* listener)
    : security_(options.security),
      listener_(listener),
      transport_(loop, TransportOptions(options.core), nullptr, uv::Framing::kNone),
      later_(loop) {
  transport_.DialOnly(this).IgnoreError();  // Only a transport that was used before fails.
}

void Links::OnLinkUp(LinkId link) {
  std::string wire;
  streams_.emplace(link, FramedStream::Dial(StreamRole::kClient, security_, wire));
  transport_.Send(link, std::move(wire));
}

void Links::Send(LinkId link, Requests requests) {
  const auto stream = streams_.find(link);
  if (stream == streams_.end()) return;
  std::string wire;
  // After an error `wire` is empty, upon which the transport reports the link as down.
  if (!stream->second.Send(Encode(std::move(requests)), wire).ok()) wire.clear();
  transport_.Send(link, std::move(wire));
}

void Links::OnFrame(LinkId link, std::string_view bytes) {
  const auto stream = streams_.find(link);
  if (stream == streams_.end()) return;
  std::string wire;
  listener_->OnBytes(link);
  absl::Status status = stream->second.Receive(bytes, wire);
  if (!wire.empty()) transport_.Send(link, std::move(wire));
  status.Update(Deliver(link, stream->second));
  if (!status.ok()) return Break(link, status);
  EndTurnSoon();
}

// The calls that follow from the answers of all nodes then share one frame to each node.
void Links::EndTurnSoon() {
  if (std::exchange(turn_ends_, true)) return;
  later_.Add([this] {
    turn_ends_ = false;
    listener_->OnQuiet();
  });
}

absl::Status Links::Deliver(LinkId link, FramedStream& stream) {
  while (true) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<std::string_view> frame, stream.Next());
    if (!frame) return absl::OkStatus();
    CLUSTERKIT_ASSIGN_OR_RETURN(Answers answers, DecodeAnswers(*frame));
    listener_->OnAnswers(link, std::move(answers));
  }
}

void Links::OnLinkDown(LinkId link, LinkDownCause /*cause*/, const absl::Status& detail) {
  Break(link, absl::UnavailableError(detail.message()));
}

void Links::Break(LinkId link, const absl::Status& why) {
  Close(link);
  listener_->OnLinkDown(link, why);
  listener_->OnQuiet();
}

void Links::Close(LinkId link) {
  streams_.erase(link);
  transport_.Close(link);
}

std::vector<LinkId> Links::Open() const {
  std::vector<LinkId> open;
  open.reserve(streams_.size());
  for (const auto& [link, stream] : streams_) open.push_back(link);
  return open;
}

}  // namespace clusterkit::client

namespace clusterkit {

// Callers hand their calls to the core under a lock. The client's thread does all else, and holds
// the lock neither for I/O nor for callbacks.
class Client::Impl : private client::Links::Listener {
 public:
  Impl(std::unique_ptr<ClientCore> core, const ClientOptions& options, uv::LoopThread thread)
      : timeout_(options.timeout),
        silence_timeout_(options.core.silence_timeout),
        on_notice_(options.on_notice),
        core_(std::move(core)),
        thread_(std::move(thread)) {
    thread_.Run([&] {
      uv::LeaveSignalsToHost();
      thread_id_ = std::this_thread::get_id();
      links_.emplace(thread_.loop(), options, static_cast<Listener*>(this));
      Pump();
    });
  }

  ~Impl() override {
    thread_.Run([this] { Shutdown(); });
  }

  // A callback that destroys the client returns into this object, which so must stay for that long.
  // Returns whether this is such a case; the object then deletes itself.
  bool EndFromCallback() {
    if (std::this_thread::get_id() != thread_id_) return false;
    Shutdown();
    thread_.event_loop().Post([this] { delete this; });
    return true;
  }

  // Returns whether the process exits, and a callback keeps the thread from shutting down.
  bool StuckAtExit() {
    if (!os::WithinExit()) return false;
    std::promise<void> alive;  // It breaks when the task has run.
    const std::future<void> gone = alive.get_future();
    thread_.event_loop().Post([this, alive = std::move(alive)] { Shutdown(); });
    return gone.wait_for(os::kPatienceAtExit) == std::future_status::timeout;
  }

  absl::Status AwaitContact(absl::Duration timeout) {
    std::unique_lock lock(mutex_);
    const auto decided = [this] { return !absl::IsUnavailable(core_->contact()); };
    contact_.wait_for(lock, absl::ToChronoMilliseconds(std::min(timeout, absl::Hours(24 * 365))),
                      decided);
    return core_->contact();
  }

  // A forked child has the parent's identity and sockets, but not its thread.
  bool inherited() const { return origin_.inherited(); }

  absl::Status Submit(ClientCore::Call call, const CallOptions& options) {
    if (inherited()) {
      return absl::FailedPreconditionError(
          "this Client belongs to the process that made it: connect a new one after fork()");
    }
    call.fast = options.fast;
    call.deadline = Now() + options.timeout.value_or(timeout_);
    call.until_not = options.until_not;
    call.max_age = options.max_age;
    Cancellation* const cancellation = Attach(options.stop, call.done);
    const std::lock_guard lock(mutex_);
    if (options.stop.stop_requested()) return absl::CancelledError("the call has been cancelled");
    CLUSTERKIT_ASSIGN_OR_RETURN(const ClientCore::CallId id, core_->Begin(call));
    if (cancellation != nullptr) cancellation->call = id;
    PumpSoon();
    return absl::OkStatus();
  }

  absl::Status SubmitAsync(ClientCore::Call call, const CallOptions& options) {
    if (call.done) {
      call.done = [this, done = std::move(call.done)](Result result) mutable {
        EnterHostCode();
        done(std::move(result));
      };
    }
    return Submit(std::move(call), options);
  }

  Result Await(ClientCore::Call call, const CallOptions& options) {
    if (std::this_thread::get_id() == thread_id_) {
      return absl::FailedPreconditionError(
          "a callback of a Client must not wait for it: use WriteAsync or ReadAsync");
    }
    std::promise<Result> promise;
    std::future<Result> result = promise.get_future();
    call.done = [promise = std::move(promise)](Result answer) mutable {
      promise.set_value(std::move(answer));
    };
    CLUSTERKIT_RETURN_IF_ERROR(Submit(std::move(call), options));
    return result.get();
  }

 private:
  struct Cancellation {
    ClientCore::CallId call;  // Guarded by `mutex_`.
    std::optional<std::stop_callback<std::function<void()>>> on_stop;
  };

  // The result belongs to `done`. Its end waits for a stop request that is under way, and so `done`
  // must never be destroyed under `mutex_`. Null: no stop can be requested.
  Cancellation* Attach(const std::stop_token& stop, Done& done) {
    if (!stop.stop_possible()) return nullptr;
    auto owned = std::make_unique<Cancellation>();
    Cancellation* const cancellation = owned.get();
    cancellation->on_stop.emplace(stop, [this, cancellation] {
      if (inherited()) return;
      const std::lock_guard lock(mutex_);
      core_->Cancel(cancellation->call);
      PumpSoon();
    });
    done = [owned = std::move(owned), inner = std::move(done)](Result result) mutable {
      owned.reset();
      if (inner) inner(std::move(result));
    };
    return cancellation;
  }

  // Calls that come until the thread gets to it travel in one frame. REQUIRES: `mutex_` is held.
  void PumpSoon() {
    if (!std::exchange(pump_due_, true)) thread_.event_loop().Post([this] { Pump(); });
  }

  // The mask stays for the rest of the batch.
  void EnterHostCode() {
    if (!signals_) signals_.emplace(host_mask_);
  }

  void Say(const absl::Status& notice) {
    if (!on_notice_) return;
    EnterHostCode();
    GuardedCall(on_notice_, notice).IgnoreError();  // Nobody is left to tell.
  }

  void Finish(ClientCore::Effects::Finished call) {
    const absl::Status thrown = Guarded([&call] {
      if (call.done) call.done(std::move(call.result));
      return absl::OkStatus();
    });
    if (thrown.ok()) return;
    Say(absl::InternalError(absl::StrCat("the callback of a call has ended in an ",
                                         PrintableAscii(std::string(thrown.message())))));
  }

  // A callback that destroys the client gets here again, and so makes the calls that are still due.
  void RunCallbacks() {
    const bool nested = signals_.has_value();
    while (!notices_.empty()) Say(TakeFirst(notices_));
    while (!finished_.empty()) Finish(TakeFirst(finished_));
    if (!nested) signals_.reset();
  }

  template <typename T>
  static T TakeFirst(std::deque<T>& queue) {
    T first = std::move(queue.front());
    queue.pop_front();
    return first;
  }

  Instant Now() { return thread_.event_loop().Now(); }

  void Shutdown() {
    if (!links_) return;
    {
      const std::lock_guard lock(mutex_);
      core_->Shutdown(Now());
    }
    Pump();
    links_.reset();
  }

  void OnBytes(LinkId link) override {
    const std::lock_guard lock(mutex_);
    core_->OnBytes(link, Now());
  }
  void OnAnswers(LinkId link, client::Answers answers) override {
    const bool greets = answers.hello.has_value();
    const std::lock_guard lock(mutex_);
    core_->OnAnswers(link, std::move(answers), Now());
    if (greets) contact_.notify_all();
  }
  void OnLinkDown(LinkId link, const absl::Status& why) override {
    const std::lock_guard lock(mutex_);
    core_->OnLinkDown(link, why, Now());
    contact_.notify_all();
  }
  void OnQuiet() override { Pump(); }

  // The second round sends the calls that callbacks have made. What its own callbacks ask for waits
  // for the next turn of the loop, so that calls which fail at once cannot keep the sockets
  // waiting.
  void Pump() {
    if (links_ && PumpOnce(/*last=*/false) && links_) PumpOnce(/*last=*/true);
  }

  // Returns whether another round must follow.
  bool PumpOnce(bool last) {
    std::unique_lock lock(mutex_);
    const Instant now = Now();
    if (now - kStall > wake_at_) {
      // This process has stood still, so answers may be waiting in the sockets. Each node gets at
      // least as much time again, up to a whole timeout.
      const Instant heard = std::min(now, now + (now - wake_at_) - silence_timeout_);
      for (const LinkId link : links_->Open()) core_->OnBytes(link, heard);
    }
    ClientCore::Effects effects = core_->Poll(now);
    const bool again = !last && !effects.finished.empty();
    pump_due_ = again;
    lock.unlock();
    for (const LinkId link : effects.closes) links_->Close(link);
    for (const auto& [link, to] : effects.dials) links_->Dial(link, to);
    for (auto& [link, requests] : effects.sends) links_->Send(link, std::move(requests));
    const bool rests = effects.poll_at == Instant::InfiniteFuture();
    if (rests || wake_at_ <= now || effects.poll_at < wake_at_) {
      wake_at_ = rests ? effects.poll_at : std::min(effects.poll_at, now + kTick);
      thread_.event_loop().WakeAt(wake_at_, [this] { Pump(); });
    }
    for (absl::Status& notice : effects.notices) notices_.push_back(std::move(notice));
    for (auto& call : effects.finished) finished_.push_back(std::move(call));
    RunCallbacks();
    return again;
  }

  // While the core waits for something, the thread looks at the clock at each tick.
  static constexpr absl::Duration kTick = absl::Milliseconds(250), kStall = absl::Milliseconds(500);

  const os::Origin origin_;
  const uv::HostMask host_mask_;
  const absl::Duration timeout_, silence_timeout_;
  const std::function<void(const absl::Status&)> on_notice_;
  std::mutex mutex_;
  std::condition_variable contact_;
  const std::unique_ptr<ClientCore> core_;  // Guarded by `mutex_`.
  bool pump_due_ = false;                   // Likewise. The core will be polled without a nudge.
  std::thread::id thread_id_;
  std::optional<client::Links> links_;
  std::deque<absl::Status> notices_;
  std::deque<ClientCore::Effects::Finished> finished_;
  std::optional<uv::HostMask::Scope> signals_;
  Instant wake_at_ = Instant::InfiniteFuture();
  uv::LoopThread thread_;  // Last, so that it ends first.
};

absl::StatusOr<std::unique_ptr<Client>> Client::Connect(const std::vector<Endpoint>& seeds,
                                                        const ClientOptions& options) {
  if (options.timeout <= absl::ZeroDuration() || options.connect_timeout < absl::ZeroDuration()) {
    return absl::InvalidArgumentError(
        "ClientOptions::timeout must be above zero, and connect_timeout not below");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t random, os::RandomSeed());
  CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<ClientCore> core,
                              ClientCore::Create(seeds, options.core, random));
  CLUSTERKIT_ASSIGN_OR_RETURN(uv::LoopThread thread, uv::LoopThread::Start());
  auto impl = std::make_unique<Impl>(std::move(core), options, std::move(thread));
  if (options.connect_timeout > absl::ZeroDuration()) {
    CLUSTERKIT_RETURN_IF_ERROR(impl->AwaitContact(options.connect_timeout));
  }
  return std::unique_ptr<Client>(new Client(std::move(impl)));
}

Client::Client(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Client::~Client() {
  // A child would wait for a thread that it lacks, and must leave the parent's sockets alone.
  if (impl_->inherited() || impl_->EndFromCallback() || impl_->StuckAtExit()) {
    std::ignore = impl_.release();
  }
}

Client::Result Client::Write(Target target, std::string record, const CallOptions& options) {
  return impl_->Await({.slot = target.slot, .write = true, .data = std::move(record)}, options);
}
Client::Result Client::Read(Target target, std::string query, const CallOptions& options) {
  return impl_->Await({.slot = target.slot, .data = std::move(query)}, options);
}
absl::Status Client::ReadAll(const std::string& query,
                             absl::FunctionRef<bool(SlotId slot, std::string answer)> visit,
                             const CallOptions& options) {
  for (uint32_t next = 0; next < kSlotCount;) {
    const SlotId first{static_cast<uint16_t>(next)};
    CLUSTERKIT_ASSIGN_OR_RETURN(
        const std::string text,
        impl_->Await({.slot = first, .data = query, .page = true}, options));
    CLUSTERKIT_ASSIGN_OR_RETURN(client::Page page, client::ParsePage(text, first));
    for (auto& [slot, answer] : page.answers) {
      if (!visit(slot, std::move(answer))) return absl::OkStatus();
    }
    next = page.next;
  }
  return absl::OkStatus();
}
absl::StatusOr<Client::Owner> Client::OwnerOf(Target target, const CallOptions& options) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::string text,
                              impl_->Await({.slot = target.slot, .owner = true}, options));
  return client::ParseOwner(text);
}
Client::Result Client::Send(Target target, std::string message, const CallOptions& options) {
  return impl_->Await(
      {.slot = target.slot, .write = true, .data = std::move(message), .message = true}, options);
}
absl::Status Client::SendAsync(Target target, std::string message, Done done,
                               const CallOptions& options) {
  return impl_->SubmitAsync({.slot = target.slot,
                             .write = true,
                             .data = std::move(message),
                             .done = std::move(done),
                             .message = true},
                            options);
}
absl::Status Client::WriteAsync(Target target, std::string record, Done done,
                                const CallOptions& options) {
  return impl_->SubmitAsync(
      {.slot = target.slot, .write = true, .data = std::move(record), .done = std::move(done)},
      options);
}
absl::Status Client::ReadAsync(Target target, std::string query, Done done,
                               const CallOptions& options) {
  return impl_->SubmitAsync(
      {.slot = target.slot, .data = std::move(query), .done = std::move(done)}, options);
}

}  // namespace clusterkit
