// A framed connection to the client port of a Server, without the socket: a preface, a line that
// answers it, perhaps a TLS handshake, and then frames as in framing.h.
// docs/internals/wire_format.md has the bytes.

#ifndef CLUSTERKIT_BASE_FRAMED_STREAM_H_
#define CLUSTERKIT_BASE_FRAMED_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/framing.h"
#include "clusterkit/secure_channel.h"

namespace clusterkit {

// What the dialling end comes for. Each role has its own guard and its own messages.
enum class StreamRole : uint8_t { kClient, kOperator };

// Either end of one connection. It does no I/O: each call appends to `wire` what its owner must
// send, also if the call fails. For one thread at a time.
class FramedStream {
 public:
  // Of a frame from the accepting end.
  static constexpr size_t kMaxAnswerBytes = size_t{15} << 20;
  // What a server without room says, before it knows which protocol the peer speaks.
  static constexpr char kTooManyClients[] = "REFUSED too many clients are connected";

  // What the first bytes of a connection are.
  struct Preface {
    enum class Kind : uint8_t {
      kIncomplete,   // More bytes will tell.
      kAbsent,       // The peer speaks another protocol.
      kUnsupported,  // A preface of a version or a role that this release does not know.
      kValid,
    } kind = Kind::kAbsent;
    StreamRole role = StreamRole::kClient;  // If it is valid.
    size_t bytes = 0;                       // If it is valid.
  };
  static Preface ReadPreface(std::string_view first_bytes);
  // The line that refuses a preface. The dialling end gets the message of `why`, and its code if
  // that is PermissionDenied or ResourceExhausted; any other code becomes FailedPrecondition.
  static std::string Refusal(const absl::Status& why);

  // The dialling end. `security` outlives it. With `security` it never goes on in the clear, and
  // without it never with TLS.
  static FramedStream Dial(StreamRole role, SecureChannels* security, std::string& wire);
  // The accepting end, once it has read and admitted a preface. `security` may be null. It takes
  // frames of up to `max_frame_bytes`.
  static FramedStream Accept(SecureChannels* security, size_t max_frame_bytes, std::string& wire);

  // Takes bytes from the peer, however they are cut. After an error the stream is of no more use,
  // except that Next() still gives what came before. PermissionDenied: one end does not admit the
  // other, or only one has TLS. ResourceExhausted: the server has no room now. FailedPrecondition:
  // the server does not speak this protocol, or not with this role. Unavailable: the peer has ended
  // the stream.
  absl::Status Receive(std::string_view bytes, std::string& wire);
  // As FrameReader::Next(). The view is valid until the next Receive().
  absl::StatusOr<std::optional<std::string_view>> Next() { return frames_.Next(); }
  // See FrameReader::Trim.
  size_t Trim() { return frames_.Trim(); }
  // FailedPrecondition: the stream is not ready. InvalidArgument: the frame is empty, or has more
  // than kMaxAnswerBytes. PermissionDenied: the peer is not trusted any more.
  absl::Status Send(std::string_view frame, std::string& wire);

  // Frames may be sent. With TLS the dialling end learns whether the server accepts its certificate
  // only from the next Receive().
  bool ready() const { return answered_ && (channel_ == nullptr || channel_->ready()); }

 private:
  FramedStream(std::unique_ptr<SecureChannel> channel, size_t max_frame_bytes, bool answered);
  absl::Status TakeAnswer(std::string_view& bytes);

  std::unique_ptr<SecureChannel> channel_;  // Null: frames travel in the clear.
  FrameReader frames_;
  bool answered_;       // The answer to the preface is sent, or has admitted this end.
  std::string answer_;  // As much of it as has arrived.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_FRAMED_STREAM_H_
