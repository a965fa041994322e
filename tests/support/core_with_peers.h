// One core, and peers that the test speaks for.

#ifndef CLUSTERKIT_TESTS_SUPPORT_CORE_WITH_PEERS_H_
#define CLUSTERKIT_TESTS_SUPPORT_CORE_WITH_PEERS_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/voter_sets.h"
#include "membership/handshake.h"
#include "node/core/node_core.h"
#include "support/view_builder.h"

namespace clusterkit {

// The cluster of a ViewBuilder as one of its nodes sees it after a restart. Peers are dialled with
// success, dial in turn, and answer pings; whatever else they say the test has them say. Saves are
// durable at once, unless the disk is slow.
class CoreWithPeers {
 public:
  CoreWithPeers(const ViewBuilder& nodes, uint8_t self, Options options = Options::Loopback(),
                std::vector<VoteRecord> votes = {})
      : view_(nodes.As(self)) {
    options.bus = options.client = view_->self().bus;
    PersistentState state;
    state.self = view_->self().id;
    state.ledger.emplace();
    state.ledger->voter.admitted = true;
    state.ledger->votes = std::move(votes);
    state.slots = view_->slots();
    for (const auto& node : view_->nodes()) {
      NodeRecord record;
      record.id = node->id;
      record.shard = node->shard;
      record.bus = record.client = node->bus;
      record.role = node->role;
      record.primary = node->primary;
      record.config_epoch = node->config_epoch;
      record.term = node->term;
      state.current_epoch = std::max(state.current_epoch, node->config_epoch);
      state.nodes.push_back(std::move(record));
    }
    core_ = *NodeCore::Create(options, std::move(state), /*seed=*/1, now_);
    core_->SetThorough(true);
    for (const auto& node : view_->nodes()) {
      if (node->id == view_->self().id) continue;
      const LinkId link = core_->OnAccept(node->bus.host, now_);
      inbound_[node->id] = link;
      core_->OnFrame(link, HelloOf(*node), now_);
    }
    CarryOut();
    Advance(absl::Milliseconds(10));  // Links are dialled in a tick.
  }

  NodeCore& core() { return *core_; }
  const NodeCore& core() const { return *core_; }
  Instant now() const { return now_; }
  CoreStatus Status() const { return core_->Status(now_); }

  // --- Inputs ------------------------------------------------------------------------------------
  absl::Status Do(absl::FunctionRef<absl::Status(NodeCore& core, Instant now)> command) {
    absl::Status status = command(*core_, now_);
    CarryOut();
    return status;
  }
  void Report(const ReplicationStatus& status) {
    core_->ReportReplication(status, now_);
    CarryOut();
  }
  void Advance(absl::Duration time) {
    const Instant end = now_ + time;
    while (now_ < end) {
      now_ = std::min(end, std::max(core_->NextDeadline(), now_ + absl::Milliseconds(1)));
      core_->OnTick(now_);
      CarryOut();
    }
  }
  // The process is stopped for a while.
  void Sleep(absl::Duration time) { now_ = now_ + time; }
  // A peer answers pings no more.
  void Silence(uint8_t peer) { silent_.insert(TestNode(peer)); }
  // Saves that are begun from now on end with the next call.
  void EndSaves() {
    slow_disk_ = true;
    core_->OnSaved(last_save_, now_);
    CarryOut();
  }
  // The process of a peer is gone: its links break, and its address refuses new ones.
  void Kill(uint8_t peer, LinkDownCause cause = LinkDownCause::kClosed) {
    const NodeId id = TestNode(peer);
    refusing_.insert(id);
    std::vector<LinkId> broken = {inbound_.at(id)};
    for (const auto& [link, to] : outbound_) {
      if (to == id) broken.push_back(link);
    }
    inbound_.erase(id);
    std::erase_if(outbound_, [&id](const auto& link) { return link.second == id; });
    for (const LinkId link : broken) core_->OnLinkDown(link, cause, now_);
    CarryOut();
  }
  void EndSilence(uint8_t peer) { silent_.erase(TestNode(peer)); }
  // From now on this process of a peer answers the core's dials.
  void Listen(uint8_t peer, uint64_t incarnation) { listening_[TestNode(peer)] = incarnation; }
  // Nobody listens at a peer's address any more.
  void Refuse(uint8_t peer) { refusing_.insert(TestNode(peer)); }
  // The link that the core dialled ends.
  void BreakLink(uint8_t peer, LinkDownCause cause) {
    const LinkId link = *LinkTo(peer);
    outbound_.erase(link);
    core_->OnLinkDown(link, cause, now_);
    CarryOut();
  }
  // A process of a node dials, be the node a peer or not. Links that the core dialled stay as they
  // are.
  void DialIn(uint8_t from, uint64_t incarnation = 1) {
    Hello hello;
    hello.sender = TestNode(from);
    if (const NodeView* peer = view_->Find(hello.sender)) hello.shard = peer->shard;
    hello.incarnation = incarnation;
    const LinkId link = core_->OnAccept("10.0.9.9", now_);
    inbound_[hello.sender] = link;
    HearOn(link, hello);
  }
  // What a node last said of itself; at first, that it is as the core remembers it.
  Header HeaderOf(uint8_t n) const { return HeaderOf(TestNode(n)); }
  void Hear(const Header& header, MessageBody body = Heartbeat()) {
    said_[header.sender] = header;
    HearOn(inbound_.at(header.sender), Message{header, std::move(body)});
  }
  void Hear(uint8_t from, MessageBody body = Heartbeat()) { Hear(HeaderOf(from), std::move(body)); }
  void HearOn(LinkId link, const Frame& frame) {
    core_->OnFrame(link, frame, now_);
    CarryOut();
  }
  // What a node says that is a primary and owns these slots and no others.
  Header ClaimOf(uint8_t owner, const SlotSet& slots, Epoch config_epoch) const {
    Header header = HeaderOf(owner);
    header.role = Role::kPrimary;
    header.primary.reset();
    header.config_epoch = config_epoch;
    header.claim = slots;
    header.claim_digest = slots.Digest();
    return header;
  }
  void HearClaim(uint8_t owner, const SlotSet& slots, Epoch config_epoch) {
    Hear(ClaimOf(owner, slots, config_epoch));
  }
  // A replica of a primary asks for votes, to take all that the primary has at first.
  FailoverAuthRequest RequestFor(uint8_t primary) const {
    const NodeView& node = *view_->Find(TestNode(primary));
    FailoverAuthRequest request;
    request.epoch = Epoch{10};
    request.primary = node.id;
    request.claim_epoch = node.config_epoch;
    request.slots = view_->slots().SlotsOf(node.id);
    request.round = core_->options().RoundLength();
    return request;
  }
  // From now on a peer answers that it counts these voters.
  void Counts(uint8_t peer, std::vector<Voter> voters) {
    Header header = HeaderOf(peer);
    header.voters_digest = VoterSets::Digest(voters);
    said_[header.sender] = header;
    counts_[header.sender] = std::move(voters);
  }
  // A majority agreed that a node has failed; one of these voters tells.
  void HearOfFailure(uint8_t node, uint8_t from, uint8_t and_by) {
    Silence(node);
    FailNotice notice{TestNode(node), {TestNode(from), TestNode(and_by)}};
    std::sort(notice.reporters.begin(), notice.reporters.end());
    Hear(from, std::move(notice));
  }

  // --- What came of them -------------------------------------------------------------------------
  template <typename Type>
  std::vector<Type> Events() const {
    std::vector<Type> found;
    for (const Event& event : events_) {
      if (const Type* value = std::get_if<Type>(&event)) found.push_back(*value);
    }
    return found;
  }
  void ForgetEvents() { events_.clear(); }
  // What the core told a peer, in order.
  template <typename Body>
  struct Told {
    Header header;
    Body body;
  };
  template <typename Body>
  std::vector<Told<Body>> ToldTo(uint8_t peer) const {
    std::vector<Told<Body>> found;
    for (const auto& [to, message] : told_) {
      const Body* body = std::get_if<Body>(&message.body);
      if (to == TestNode(peer) && body != nullptr) found.push_back({message.header, *body});
    }
    return found;
  }
  // The link that the core dialled.
  std::optional<LinkId> LinkTo(uint8_t peer) const {
    for (const auto& [link, to] : outbound_) {
      if (to == TestNode(peer)) return link;
    }
    return std::nullopt;
  }
  // How often the core had to have something on the disk.
  int synced_saves() const { return synced_saves_; }
  // Whether the link that a peer dialled is still open.
  bool Bears(uint8_t peer) const { return inbound_.contains(TestNode(peer)); }

 private:
  // See Hello::socket.
  static uint64_t SocketDigest(const std::string& host, uint16_t port, const Endpoint& to) {
    Link link;
    link.outbound = true;
    Handshake::OnSocket(link, {host, port}, to);
    return link.socket;
  }
  Hello HelloOf(const NodeView& peer, uint64_t socket = 0) const {
    Hello hello;
    hello.features |= kFeatureResets;
    hello.socket = socket;
    hello.sender = peer.id;
    hello.shard = peer.shard;
    hello.incarnation = listening_.contains(peer.id) ? listening_.at(peer.id) : 1;
    return hello;
  }
  Header HeaderOf(const NodeId& id) const {
    if (const auto said = said_.find(id); said != said_.end()) return said->second;
    const NodeView& node = *view_->Find(id);
    Header header;
    header.sender = node.id;
    header.shard = node.shard;
    header.role = node.role;
    header.primary = node.primary;
    header.bus = header.client = node.bus;
    const NodeView* head = node.primary ? view_->Find(*node.primary) : &node;
    header.config_epoch = head->config_epoch;
    header.current_epoch = Epoch{9};
    header.progress = {Epoch{}, 100, true};
    if (node.slot_count > 0) {
      header.claim = view_->slots().SlotsOf(node.id);
      header.claim_digest = header.claim->Digest();
    }
    return header;
  }

  void CarryOut() {
    for (Ready ready = core_->TakeReady(); !ready.empty(); ready = core_->TakeReady()) {
      for (StampedEvent& stamped : ready.events) events_.push_back(std::move(stamped.event));
      for (const LinkId closed : ready.hangups) {
        outbound_.erase(closed);
        std::erase_if(inbound_, [closed](const auto& link) { return link.second == closed; });
      }
      if (ready.save) {
        synced_saves_ += ready.save->must_sync ? 1 : 0;
        last_save_ = ready.save->number;
        if (!slow_disk_) core_->OnSaved(last_save_, now_);
      }
      for (const Dial& dial : ready.dials) {
        for (const auto& node : view_->nodes()) {
          if (node->bus != dial.to || node->id == view_->self().id) continue;
          if (refusing_.contains(node->id)) {
            core_->OnLinkDown(dial.link, LinkDownCause::kRefused, now_);
            continue;
          }
          outbound_[dial.link] = node->id;
          core_->OnSocket(dial.link, {"10.0.9.9", 40000}, dial.to);
          core_->OnLinkUp(dial.link, now_);
          core_->OnFrame(dial.link, HelloOf(*node, SocketDigest("10.0.9.9", 40000, dial.to)), now_);
        }
      }
      for (const auto* sent : {&ready.prompt, &ready.sends}) {
        for (const Outbound& out : *sent) {
          Record(out);
          Answer(out);
        }
      }
    }
  }
  void Record(const Outbound& out) {
    const Message* message = std::get_if<Message>(&out.frame);
    if (message == nullptr) return;
    if (const auto link = outbound_.find(out.link); link != outbound_.end()) {
      told_.push_back({link->second, *message});
    }
    for (const auto& [peer, link] : inbound_) {
      if (link == out.link) told_.push_back({peer, *message});
    }
  }
  void Answer(const Outbound& out) {
    const auto link = outbound_.find(out.link);
    const Message* message = std::get_if<Message>(&out.frame);
    if (link == outbound_.end() || message == nullptr || silent_.contains(link->second)) return;
    const auto* ping = std::get_if<Heartbeat>(&message->body);
    if (ping == nullptr || ping->kind == Heartbeat::Kind::kPong) return;
    Heartbeat pong;
    pong.kind = Heartbeat::Kind::kPong;
    pong.stamp = ping->stamp;
    pong.known_claim_digest = message->header.claim_digest;
    if (const auto counts = counts_.find(link->second); counts != counts_.end()) {
      pong.voters = counts->second;
    }
    core_->OnFrame(out.link, Message{HeaderOf(link->second), pong}, now_);
  }

  const std::shared_ptr<const ClusterView> view_;
  Instant now_ = At(absl::ZeroDuration());
  std::unique_ptr<NodeCore> core_;
  std::map<NodeId, LinkId> inbound_;
  std::map<LinkId, NodeId> outbound_;
  std::set<NodeId> silent_, refusing_;
  std::map<NodeId, uint64_t> listening_;
  std::map<NodeId, Header> said_;
  std::map<NodeId, std::vector<Voter>> counts_;
  std::vector<Event> events_;
  int synced_saves_ = 0;
  uint64_t last_save_ = 0;
  bool slow_disk_ = false;
  std::vector<std::pair<NodeId, Message>> told_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SUPPORT_CORE_WITH_PEERS_H_
