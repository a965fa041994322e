// An established link: frames in, frames out.

#ifndef CLUSTERKIT_ADAPTERS_UV_CONNECTION_H_
#define CLUSTERKIT_ADAPTERS_UV_CONNECTION_H_

#include <uv.h>

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "adapters/uv/line_reader.h"
#include "clusterkit/framing.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/transport.h"
#include "clusterkit/types.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit::uv {

// libuv fills it and hands it on in one go, so all connections of a loop share one.
using ReadBuffer = std::array<char, size_t{64} << 10>;

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  // Called from the loop only, never from a call to the connection.
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void OnFrame(LinkId link, std::string_view frame) = 0;
    virtual void OnBadFrame(LinkId link, const absl::Status& error) = 0;
    virtual void OnBroken(LinkId link, LinkDownCause cause, const absl::Status& detail) = 0;
    // The peer sends nothing more. True: the link stays up for sending.
    virtual bool OnEndOfInput(LinkId link) = 0;
    // Report() has something to say, from a later turn of the loop.
    virtual void ReportSoon(LinkId link) = 0;
  };

  struct Limits {
    size_t max_first_frame_bytes = 0;  // From the peer.
    size_t max_frame_bytes = 0;
    size_t max_queue_bytes = 0;
    absl::Duration keepalive;
    Framing framing = Framing::kLengthPrefix;
    bool resets = false;  // See Transport::UseResets.
  };

  // Takes a connected or accepted socket over and begins to read. `channel` is ready, or null: then
  // frames travel as they are.
  static std::shared_ptr<Connection> Open(uv_tcp_t* socket, LinkId link, Owner* owner,
                                          const Limits& limits,
                                          std::shared_ptr<ReadBuffer> read_buffer,
                                          std::unique_ptr<SecureChannel> channel);

  // What the peer has said before the connection was opened. From the loop, and before anything is
  // read.
  void Take(std::string_view plain);
  void Send(std::string frame);
  void SetReading(bool reading);
  // Empty: the connection is gone.
  std::string LocalHost() const;
  std::optional<clusterkit::Transport::LinkAddresses> Addresses() const;
  size_t queued_bytes() const { return queued_bytes_; }
  void set_max_queue_bytes(size_t bytes) { limits_.max_queue_bytes = bytes; }
  // Tells the owner of a break that Send() found. After ReportSoon() only.
  void Report();
  // Makes Close() reset the connection.
  void PrepareReset();
  // Whether all frames were handed to the system.
  bool HasSentAll() const { return queued_bytes_ == 0 && write_error_ == 0 && !broken_; }
  // No call to the owner follows.
  void Close();

 private:
  struct Write;

  Connection(uv_tcp_t* socket, LinkId link, Owner* owner, const Limits& limits,
             std::shared_ptr<ReadBuffer> read_buffer, std::unique_ptr<SecureChannel> channel);
  void Start();
  void StartReading();
  void OnRead(ssize_t size);
  bool HasGotFin() const;
  void Decrypt(std::string_view bytes);
  absl::StatusOr<std::optional<std::string_view>> NextFrame();
  // False: the connection is of no more use.
  bool Deliver(std::string_view plain);
  // False: the peer is not trusted any more.
  bool Encrypt(Write& write);
  void Submit(std::unique_ptr<Write> write);
  void Queue(std::unique_ptr<Write> write);
  void OnWritten(size_t size, int error);
  void OnWriteError(int error);
  void BreakSoon(LinkDownCause cause, absl::Status detail);
  uv_stream_t* stream() { return reinterpret_cast<uv_stream_t*>(socket_); }

  uv_tcp_t* socket_;  // Deletes itself when closed.
  const LinkId link_;
  Owner* owner_;  // Null once closed.
  Limits limits_;
  const std::shared_ptr<ReadBuffer> read_buffer_;
  const std::unique_ptr<SecureChannel> channel_;
  // At most one of the two is used.
  FrameReader reader_;
  LineReader lines_;
  size_t queued_bytes_ = 0;
  // What writing found. Nothing is sent any more, but what has arrived is still to be read.
  int write_error_ = 0;
  bool paused_ = false, input_ended_ = false;
  bool broken_ = false;  // Found in Send(), to be reported.
  LinkDownCause cause_ = LinkDownCause::kLocal;
  absl::Status detail_;
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_CONNECTION_H_
