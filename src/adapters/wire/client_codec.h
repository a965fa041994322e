// The messages of client_core.h as Protocol Buffers. Any thread may call these functions.

#ifndef CLUSTERKIT_ADAPTERS_WIRE_CLIENT_CODEC_H_
#define CLUSTERKIT_ADAPTERS_WIRE_CLIENT_CODEC_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "clusterkit/client_core.h"

namespace clusterkit::client {

// The result is one frame, and never empty.
std::string Encode(Requests requests);
std::string Encode(Answers answers);

// InvalidArgument: the frame is no such message, or a slot, port or index is out of range.
// ResourceExhausted: a list is too long, which is found before memory is spent on it.
absl::StatusOr<Requests> DecodeRequests(std::string_view frame);
absl::StatusOr<Answers> DecodeAnswers(std::string_view frame);

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_ADAPTERS_WIRE_CLIENT_CODEC_H_
