// One framed connection to one server, with calls that block: for tools and tests.

#ifndef CLUSTERKIT_CLIENT_CONNECTION_H_
#define CLUSTERKIT_CLIENT_CONNECTION_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/framed_stream.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/types.h"

namespace clusterkit::client {

// For one thread at a time. Its errors begin with the server's address, and are those of
// FramedStream::Receive(), or Unavailable if there is no connection, or DeadlineExceeded.
class Connection {
 public:
  // `address` is a client port. `security` outlives the connection; null: no TLS. `timeout` limits
  // this call, apart from the lookup of a name, and each Send(). That a server does not accept this
  // end's certificate shows only in the first Receive().
  static absl::StatusOr<std::unique_ptr<Connection>> Open(const Endpoint& address, StreamRole role,
                                                          SecureChannels* security,
                                                          absl::Duration timeout);
  ~Connection();

  // The frame is not empty. After an error the connection is of no more use.
  absl::Status Send(std::string_view frame);
  // The next frame. The connection outlives DeadlineExceeded, and no other error.
  absl::StatusOr<std::string> Receive(absl::Duration timeout);

 private:
  class Impl;
  explicit Connection(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_CLIENT_CONNECTION_H_
