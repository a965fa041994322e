#include "base/framed_stream.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/printable.h"
#include "base/status_macros.h"
#include "base/strings.h"

namespace clusterkit {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view kPrefaceStem = "\0clusterkit/"sv;
constexpr std::string_view kClientPreface = "\0clusterkit/1 client\n"sv;
constexpr std::string_view kOperatorPreface = "\0clusterkit/1 operator\n"sv;
constexpr size_t kMaxPrefaceBytes = 64;

constexpr std::string_view kGoOnPlain = "clusterkit/1 plain";
constexpr std::string_view kGoOnTls = "clusterkit/1 tls";
constexpr std::string_view kDenied = "clusterkit/1 denied ";
constexpr std::string_view kBusy = "clusterkit/1 busy ";
constexpr std::string_view kUnsupported = "clusterkit/1 unsupported ";
constexpr size_t kMaxAnswerLineBytes = 1024;

bool FitsPreface(char c) { return absl::ascii_isdigit(c) || absl::ascii_islower(c) || c == ' '; }

// Whether the dialling end goes on after this line.
absl::Status JudgeAnswer(std::string_view line, bool has_tls) {
  if (line == (has_tls ? kGoOnTls : kGoOnPlain)) return absl::OkStatus();
  if (line == kGoOnTls) {
    return absl::PermissionDeniedError("the server requires TLS: connect with a certificate");
  }
  if (line == kGoOnPlain) {
    return absl::PermissionDeniedError(
        "the server offers no TLS for this role, and this end does not fall back to plain text: "
        "give TLS to the server, or connect without");
  }
  const auto after = [line](std::string_view stem) {
    return PrintableAscii(line.substr(stem.size()));
  };
  if (line.starts_with(kDenied)) return absl::PermissionDeniedError(after(kDenied));
  if (line.starts_with(kBusy)) return absl::ResourceExhaustedError(after(kBusy));
  if (line.starts_with(kUnsupported)) return absl::FailedPreconditionError(after(kUnsupported));
  if (line == FramedStream::kTooManyClients) {
    return absl::ResourceExhaustedError(
        "too many clients are connected (ServerOptions::max_clients, and half of ulimit -n)");
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "this is not the client port of a clusterkit server, or its release knows no framed "
      "connections; it says: ",
      PrintableAscii(line.substr(0, 80))));
}

}  // namespace

FramedStream::Preface FramedStream::ReadPreface(std::string_view first_bytes) {
  using Kind = Preface::Kind;
  if (first_bytes.starts_with(kClientPreface)) {
    return {Kind::kValid, StreamRole::kClient, kClientPreface.size()};
  }
  if (first_bytes.starts_with(kOperatorPreface)) {
    return {Kind::kValid, StreamRole::kOperator, kOperatorPreface.size()};
  }
  if (kPrefaceStem.starts_with(first_bytes)) return {Kind::kIncomplete};
  if (!first_bytes.starts_with(kPrefaceStem)) return {Kind::kAbsent};
  for (const char c : first_bytes.substr(0, kMaxPrefaceBytes).substr(kPrefaceStem.size())) {
    if (c == '\n') return {Kind::kUnsupported};
    if (!FitsPreface(c)) return {Kind::kAbsent};
  }
  return {first_bytes.size() < kMaxPrefaceBytes ? Kind::kIncomplete : Kind::kAbsent};
}

std::string FramedStream::Refusal(const absl::Status& why) {
  std::string line(kUnsupported);
  if (absl::IsPermissionDenied(why)) line = kDenied;
  if (absl::IsResourceExhausted(why)) line = kBusy;
  line += PrintableAscii(Sv(why.message()));
  line.resize(std::min(line.size(), kMaxAnswerLineBytes));
  return line + '\n';
}

FramedStream::FramedStream(std::unique_ptr<SecureChannel> channel, size_t max_frame_bytes,
                           bool answered)
    : channel_(std::move(channel)), frames_(max_frame_bytes), answered_(answered) {}

FramedStream FramedStream::Dial(StreamRole role, SecureChannels* security, std::string& wire) {
  wire += role == StreamRole::kClient ? kClientPreface : kOperatorPreface;
  return {security == nullptr ? nullptr : security->Dial(), kMaxAnswerBytes, /*answered=*/false};
}

FramedStream FramedStream::Accept(SecureChannels* security, size_t max_frame_bytes,
                                  std::string& wire) {
  wire += security == nullptr ? kGoOnPlain : kGoOnTls;
  wire += '\n';
  return {security == nullptr ? nullptr : security->Accept(), max_frame_bytes, /*answered=*/true};
}

absl::Status FramedStream::TakeAnswer(std::string_view& bytes) {
  const size_t end = bytes.find('\n');
  answer_.append(bytes.substr(0, std::min(end, kMaxAnswerLineBytes + 1)));
  const bool complete = end != std::string_view::npos;
  bytes.remove_prefix(complete ? end + 1 : bytes.size());
  if (!complete && answer_.size() <= kMaxAnswerLineBytes) return absl::OkStatus();
  CLUSTERKIT_RETURN_IF_ERROR(JudgeAnswer(answer_, channel_ != nullptr));
  answered_ = true;
  return absl::OkStatus();
}

absl::Status FramedStream::Receive(std::string_view bytes, std::string& wire) {
  if (!answered_) {
    CLUSTERKIT_RETURN_IF_ERROR(TakeAnswer(bytes));
    if (!answered_) return absl::OkStatus();
  }
  if (channel_ == nullptr) {
    frames_.Append(bytes);
    return absl::OkStatus();
  }
  std::string plain;
  absl::Status status = channel_->Receive(bytes, plain, wire);
  frames_.Append(plain);
  if (absl::IsOutOfRange(status)) return absl::UnavailableError(status.message());
  return status;
}

absl::Status FramedStream::Send(std::string_view frame, std::string& wire) {
  if (!ready()) return absl::FailedPreconditionError("the connection is not open yet");
  if (frame.empty() || frame.size() > kMaxAnswerBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "a frame of ", frame.size(), " bytes cannot be sent; allowed are 1 to ", kMaxAnswerBytes));
  }
  std::string plain;
  std::string& out = channel_ == nullptr ? wire : plain;
  AppendFramePrefix(frame.size(), out);
  out += frame;
  return channel_ == nullptr ? absl::OkStatus() : channel_->Send(plain, wire);
}

}  // namespace clusterkit
