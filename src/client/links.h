// The connections of a Client: sockets, prefaces, TLS and the encoding.

#ifndef CLUSTERKIT_SRC_CLIENT_LINKS_H_
#define CLUSTERKIT_SRC_CLIENT_LINKS_H_

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/client/client.h"
#include "clusterkit/client_protocol.h"
#include "clusterkit/uv/uv.h"
#include "uv/later.h"
#include "wire/framed_stream.h"

namespace clusterkit::client {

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

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_SRC_CLIENT_LINKS_H_
