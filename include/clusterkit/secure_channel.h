// The port to what proves who is at the other end of a stream, and hides what is said on it.
// clusterkit/tls/tls.h has it by TLS. For transports over TCP-like links.

#ifndef CLUSTERKIT_SECURE_CHANNEL_H_
#define CLUSTERKIT_SECURE_CHANNEL_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace clusterkit {

// One end of one stream. Does no I/O: whoever owns the socket carries the bytes. For one thread at
// a time.
class SecureChannel {
 public:
  virtual ~SecureChannel() = default;

  // Takes bytes that the peer has sent, however they are cut. Call it once without any to begin.
  // Appends to `plain` what they say, and to `wire` what must be sent to the peer: both also if the
  // result is not OK. Then the channel is of no more use. PermissionDenied: one end does not trust
  // the other, or the peer speaks another protocol. OutOfRange: the peer sends nothing more.
  virtual absl::Status Receive(std::string_view bytes, std::string& plain, std::string& wire) = 0;
  // Appends to `wire` what is to be sent instead of `plain`. REQUIRES: ready(). PermissionDenied:
  // the peer is not trusted any more.
  virtual absl::Status Send(std::string_view plain, std::string& wire) = 0;
  // Appends the farewell, after which nothing is sent. Nothing if the channel is not ready.
  virtual void End(std::string& wire) = 0;
  // The peer has proven who it is. Whether the peer trusts this end is known when it says
  // something.
  virtual bool ready() const = 0;
};

class SecureChannels {
 public:
  virtual ~SecureChannels() = default;
  // For a stream that this end has opened, and for one that the peer has.
  virtual std::unique_ptr<SecureChannel> Dial() = 0;
  virtual std::unique_ptr<SecureChannel> Accept() = 0;
  // From when peers will refuse this end. A Server warns from 30 days before, and then calls
  // RenewCredentials() once a minute, on its loop's thread, for credentials that were renewed in
  // place.
  virtual absl::Time CredentialsEnd() const { return absl::InfiniteFuture(); }
  virtual absl::Status RenewCredentials() { return absl::OkStatus(); }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SECURE_CHANNEL_H_
