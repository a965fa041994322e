// The clients of a Server: a line for each request, and a line for each answer. A connection that
// begins with a preface is passed on to FramedConnections, and stays under the same limits.

#ifndef CLUSTERKIT_PROCESS_LINE_CLIENTS_H_
#define CLUSTERKIT_PROCESS_LINE_CLIENTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "adapters/uv/line_reader.h"
#include "base/repeat_filter.h"
#include "clusterkit/server/options.h"
#include "clusterkit/service/service.h"
#include "clusterkit/uv/uv.h"
#include "process/framed_connections.h"

namespace clusterkit {

// Each request that is executed gets its answer, in the order of the requests: also if the client
// has ended its side of the connection, or sends faster than the service answers.
//
// Loop thread only.
class LineClients : public Transport::Handler {
 public:
  using LineHandler =
      std::function<void(std::string_view line, Service::Done reply)>;  // See Server.

  // `options` outlives this. `later` runs a function when the present call has returned.
  // `bus_is_open` tells Options::open_bus as it is now.
  LineClients(uv_loop_t* loop, const ServerOptions& options,
              std::function<void(std::function<void()>)> later, std::function<bool()> bus_is_open);

  absl::Status Listen(const Endpoint& at) { return transport_.Listen(at, this); }
  void set_handler(LineHandler handler) { handler_ = std::move(handler); }
  void set_operator_handler(std::string word, LineHandler handler);
  FramedConnections& framed() { return framed_; }
  uint16_t port() const { return transport_.port(); }
  // Closes the connections of clients that have ended and got all answers. Call it regularly.
  void Tick();

  LinkId OnAccept(const std::string& peer_host) override;
  void OnLinkUp(LinkId) override {}
  void OnLinkDown(LinkId link, LinkDownCause, const absl::Status&) override { Forget(link); }
  void OnBadFrame(LinkId link, const absl::Status&) override { HangUp(link); }
  void OnFrame(LinkId link, std::string_view bytes) override;

 private:
  struct Client {
    Client(std::string host, size_t max_line_bytes)
        : peer_host(std::move(host)), input(max_line_bytes) {}
    std::string peer_host;
    uv::LineReader input;
    bool decided = false;   // What has arrived is no preface.
    bool skipping = false;  // The rest of a line that was too long is still to come.
    bool paused = false;    // Too many requests wait for their answers.
    bool ended = false;     // The client sends nothing more.
    uint64_t sent = 0;      // Answers.
    std::deque<std::optional<std::string>> answers;  // Empty: not known yet.
    size_t bytes = 0;                                // Of the answers that are known.
  };

  Client* Find(LinkId link);
  // Goes on with lines, if this server takes any.
  void BeginLines(LinkId link, Client& client);
  // Answers with a refusal, and closes the connection.
  void Dismiss(LinkId link, absl::string_view why);
  // Hands the lines that have arrived to the handler, as far as the client has room for answers.
  void Serve(LinkId link);
  void Handle(LinkId link, uint64_t number, std::string_view line);
  // The handler that may hear this line of this client, or the words of the refusal.
  absl::StatusOr<const LineHandler*> HandlerFor(LinkId link, std::string_view line);
  // Keeps the place of the next answer, and returns its number.
  static uint64_t Expect(Client& client);
  void Reply(LinkId link, uint64_t number, std::string line);
  void CountUnread(size_t bytes);
  void CountInput(size_t bytes);
  // Returns the bytes that all connections hold afterwards.
  size_t Bound(size_t most, absl::FunctionRef<size_t(LinkId)> bytes_of);
  void CloseIfDone(LinkId link);
  void HangUp(LinkId link);
  void Forget(LinkId link);

  const ServerOptions* options_;
  std::function<void(std::function<void()>)> later_;
  uv::Transport transport_;
  FramedConnections framed_;
  LineHandler handler_;
  std::map<std::string, LineHandler, std::less<>> operator_handlers_;  // By the first word.
  uint64_t next_link_ = 1;
  std::map<LinkId, Client> clients_;
  std::set<LinkId> ended_;
  // When each new connection must have sent its preface, unless it may send lines. Ascending.
  std::deque<std::pair<Instant, LinkId>> prefaces_due_;
  uv_loop_t* const loop_;
  RepeatFilter said_;
  size_t unread_ = 0;  // At most so many bytes of answers are unread.
  size_t input_ = 0;   // At most so many bytes are in the buffers for requests.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_LINE_CLIENTS_H_
