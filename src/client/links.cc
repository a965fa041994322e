#include "client/links.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/status_macros.h"
#include "clusterkit/options.h"
#include "wire/client_codec.h"

namespace clusterkit::client {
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
