// SharedListener lets a guest use a port of its host, so that a firewall needs no further rule.
//
// The first frame of a link tells a bus from a stream of entries. So the guest has its bus at the
// host's port for copies, and its port for copies at the host's bus. Peers dial it as any node.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_SHARED_LISTENER_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_SHARED_LISTENER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "clusterkit/transport.h"

namespace clusterkit {

// The host's transport. The host accepts each link, so its limits on silent peers hold for all.
class SharedListener final : public Transport, private Transport::Handler {
 public:
  enum class Traffic : uint8_t { kBus, kCopies };

  // The guest's transport.
  class Side final : public Transport {
   public:
    // `shared` outlives this, and has no other side.
    explicit Side(SharedListener& shared) : shared_(shared) {}
    ~Side() override { Shutdown(); }

    absl::Status Listen(const Endpoint& /*shared*/, Handler* handler) override;
    void Dial(LinkId link, const Endpoint& to) override;
    void Send(LinkId link, std::string frame) override;
    bool ProvesPeers() const override { return shared_.ProvesPeers(); }
    std::string LocalHost(LinkId link) const override;
    std::optional<LinkAddresses> SocketOf(LinkId link) const override;
    size_t QueuedBytes(LinkId link) const override;
    void Close(LinkId link) override;
    bool UseResets() override { return shared_.UseResets(); }
    void Reset(LinkId link) override;
    void Shutdown() override;

   private:
    SharedListener& shared_;
  };

  // `transport` outlives this. `hosts`: what the host's own links carry.
  SharedListener(Transport& transport, Traffic hosts) : transport_(transport), hosts_(hosts) {}

  // While no side listens: whether links for a guest are closed in silence. Otherwise the host
  // gets them, and reports a peer that breaks its protocol.
  void ExpectGuest(bool expected) { expected_ = expected; }

  absl::Status Listen(const Endpoint& at, Transport::Handler* handler) override;
  void Dial(LinkId link, const Endpoint& to) override { transport_.Dial(link, to); }
  void Send(LinkId link, std::string frame) override;
  bool ProvesPeers() const override { return transport_.ProvesPeers(); }
  std::string LocalHost(LinkId link) const override { return transport_.LocalHost(link); }
  std::optional<LinkAddresses> SocketOf(LinkId link) const override {
    return transport_.SocketOf(link);
  }
  size_t QueuedBytes(LinkId link) const override { return transport_.QueuedBytes(link); }
  void Close(LinkId link) override;
  bool UseResets() override { return transport_.UseResets(); }
  void Reset(LinkId link) override;
  void Shutdown() override { transport_.Shutdown(); }

 private:
  LinkId OnAccept(const std::string& peer_host) override;
  void OnLinkUp(LinkId link) override;
  void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
  void OnFrame(LinkId link, std::string_view frame) override;
  void OnBadFrame(LinkId link, const absl::Status& error) override;
  void OnStranger(const std::string& peer_host, const absl::Status& why) override {
    context_->OnStranger(peer_host, why);
  }
  void PassOn(LinkId link, const std::string& peer_host);

  Transport& transport_;
  const Traffic hosts_;
  Transport::Handler* context_ = nullptr;
  Transport::Handler* guest_ = nullptr;
  bool expected_ = false;
  std::map<LinkId, std::string> silent_;  // Accepted links without a frame, and their peers.
  // The links of the guest: from the transport's names to the guest's, and back.
  std::map<LinkId, LinkId> to_guest_, from_guest_;
  uint64_t next_dial_ = uint64_t{1} << 62;  // Far from the names that the host gives out.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_SHARED_LISTENER_H_
