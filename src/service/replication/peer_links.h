// PeerLinks connects the services of different nodes: it admits peers and reassembles messages.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_PEER_LINKS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_PEER_LINKS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "clusterkit/transport.h"
#include "service/context.h"
#include "service/replication/message.h"
#include "service/replication/pings.h"

namespace clusterkit {

class PeerLinks final : public Transport::Handler {
 public:
  class Receiver {
   public:
    virtual ~Receiver() = default;
    virtual void OnLinkUp(LinkId link) = 0;
    virtual void OnLinkDown(LinkId link) = 0;
    // `bytes`: the length of the message on the wire.
    virtual void OnMessage(LinkId link, CopyMessage message, size_t bytes) = 0;
  };

  // The arguments must outlive this object. `pings` may be null.
  PeerLinks(ServiceContext& context, Receiver& receiver, Pings* pings = nullptr)
      : context_(context),
        transport_(context.ports().transport),
        receiver_(receiver),
        pings_(pings) {}

  Pings* pings() const { return pings_; }
  LinkId NewId() { return LinkId{next_id_++}; }
  void Dial(LinkId link, const Endpoint& to) { transport_->Dial(link, to); }
  // A long message goes in several frames. The first frame of a dialled link is short.
  void Send(LinkId link, const CopyMessage& message);
  void Close(LinkId link);
  // Closes the link, and tells the receiver.
  void HangUp(LinkId link);

  // An accepted link is closed after some silence, unless Keep() was called for the link.
  void Keep(LinkId link) { strangers_.erase(link); }
  void KeepForNow(LinkId link);
  void EndStrangers();

  // A peer that may not speak on the bus may not read or replace the data either; see
  // Options::open_bus. Its link ends with its first frame, or at the next tick.
  LinkId OnAccept(const std::string& peer_host) override;
  void OnLinkUp(LinkId link) override;
  void OnLinkDown(LinkId link, LinkDownCause, const absl::Status&) override;
  void OnBadFrame(LinkId link, const absl::Status&) override { HangUp(link); }
  void OnFrame(LinkId link, std::string_view frame) override;

 private:
  // On the wire the message names its replica by a stored id. This converts in both directions.
  FollowMessage Toggled(FollowMessage follow) const;
  void Forget(LinkId link);

  ServiceContext& context_;
  Transport* transport_;  // Service::Start refuses null.
  Receiver& receiver_;
  Pings* const pings_;
  uint64_t next_id_ = 1;
  std::map<LinkId, Instant> strangers_;
  std::set<LinkId> unspoken_;             // Dialled and up, and nothing was sent since.
  std::map<LinkId, std::string> pieces_;  // Of messages that have not arrived as a whole.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_PEER_LINKS_H_
