// A blocking connection to one server, for tools and tests. It carries frames, which are whole
// messages (see framed_stream.h), and neither routes nor retries. Applications use Client instead.
//
//   auto connection = clusterkit::client::Connection::Open(address, role, nullptr, timeout);
//   if (!connection.ok()) return connection.status();
//   if (absl::Status sent = (*connection)->Send(frame); !sent.ok()) return sent;
//   absl::StatusOr<std::string> answer = (*connection)->Receive(timeout);

#ifndef CLUSTERKIT_SRC_CLIENT_CONNECTION_H_
#define CLUSTERKIT_SRC_CLIENT_CONNECTION_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/framed_stream.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/types.h"

namespace clusterkit::client {

// Only one thread may use a Connection at a time. Its functions return Unavailable if there is no
// connection, DeadlineExceeded after a timeout, and the errors of FramedStream::Receive(). Each
// error message begins with the server's address.
class Connection {
 public:
  // Connects to the client port of a server. `security` must outlive the connection, or be null for
  // no TLS. `timeout` limits this call, not counting the DNS lookup, and also each later Send(). If
  // the server rejects this side's certificate, the error appears only in the first Receive().
  static absl::StatusOr<std::unique_ptr<Connection>> Open(const Endpoint& address, StreamRole role,
                                                          SecureChannels* security,
                                                          absl::Duration timeout);
  ~Connection();

  // Sends one frame, which must not be empty. After an error the connection is unusable.
  absl::Status Send(std::string_view frame);
  // Waits for the next frame. After DeadlineExceeded you may call Receive again. After any other
  // error the connection is unusable.
  absl::StatusOr<std::string> Receive(absl::Duration timeout);

 private:
  class Impl;
  explicit Connection(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_SRC_CLIENT_CONNECTION_H_
