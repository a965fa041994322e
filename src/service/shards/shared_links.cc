#include "service/shards/shared_links.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/loopback.h"
#include "service/bytes.h"

namespace clusterkit {
namespace {

constexpr std::string_view kGreeting = "clusterkit shards 1";
// This text in a close of channel 0 announces pings, without which a node of 0.4.0 sends none.
constexpr std::string_view kAnswersPings = "pings";
// Of a kind, a channel and a length.
constexpr size_t kLongestHead = 30;

}  // namespace

// No host has an @ in its name.
Endpoint ReplicaAddress(const ShardId& shard, const Endpoint& process) {
  return {shard.ToHex() + '@' + process.host, process.port};
}

// --- A replica's end -----------------------------------------------------------------------------

absl::Status SharedLinks::Port::Listen(const Endpoint& /*shared*/, Handler* handler) {
  handler_ = handler;
  links_.ports_[shard_] = this;
  return absl::OkStatus();
}

void SharedLinks::Port::Dial(LinkId link, const Endpoint& replica) {
  Endpoint to = replica;
  ShardId target = shard_;
  if (const size_t at = to.host.find('@'); at != std::string::npos) {
    target = ShardId::FromHex(std::string_view(to.host).substr(0, at)).value_or(ShardId());
    to.host.erase(0, at + 1);
  }
  auto& all = links_.connections_;
  auto found = std::ranges::find_if(all, [&](const auto& one) { return one.second.dialled == to; });
  if (found == all.end()) {
    const LinkId id{links_.next_link_++};
    found = all.emplace(id, Connection{to, {}, true, false, links_.context_.Now()}).first;
    links_.Put(found->second, kClose, 0, kAnswersPings);
    links_.transport_->Dial(id, to);
  }
  Connection& connection = found->second;
  const uint64_t number = links_.next_channel_++;
  connection.channels[number] = {this, link};
  connection.opening.push_back(number);
  channels_[link] = {found->first, number};
  BytesWriter shard;
  shard.Id(target);
  links_.Put(connection, kOpen, number, shard.Take());
}

void SharedLinks::Port::Send(LinkId link, std::string frame) {
  const auto found = channels_.find(link);
  if (found == channels_.end()) return;
  links_.Put(links_.connections_.at(found->second.first), kData, found->second.second, frame);
}

void SharedLinks::Port::Close(LinkId link) {
  const auto closed = channels_.extract(link);
  if (closed.empty()) return;
  const auto [id, number] = closed.mapped();
  Connection& connection = links_.connections_.at(id);
  connection.channels.erase(number);
  links_.Put(connection, kClose, number, {});
}

bool SharedLinks::Port::Ping(LinkId link, uint64_t round) {
  const auto found = channels_.find(link);
  if (found == channels_.end()) return false;
  Connection& connection = links_.connections_.at(found->second.first);
  if (connection.dialled || connection.pinged.size() == kMaxPingedRounds) return false;
  connection.pinged.push_back({connection.pings + 1, found->second.second, round});
  links_.FlushSoon();
  return true;
}

void SharedLinks::Port::Shutdown() {
  while (!channels_.empty()) Close(channels_.begin()->first);
  if (std::exchange(handler_, nullptr) != nullptr) links_.ports_.erase(shard_);
}

// --- Sending -------------------------------------------------------------------------------------

void SharedLinks::Put(Connection& connection, Kind kind, uint64_t channel, std::string_view bytes) {
  BytesWriter out(std::move(connection.out));
  out.Number(kind);
  out.Number(channel);
  out.Bytes(bytes);
  connection.out = out.Take();
  FlushSoon();
}

void SharedLinks::SendAfter(absl::FunctionRef<void()> work) {
  flush_posted_ = true;
  work();
  Flush();
}

void SharedLinks::FlushSoon() {
  if (std::exchange(flush_posted_, true)) return;
  context_.ports().post([this, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) Flush();
  });
}

// Each channel has a window of its own, and all of them together may exceed the transport's queue.
void SharedLinks::Flush() {
  const Options& options = context_.node().options();
  for (auto& [id, connection] : connections_) {
    if (!connection.up) continue;
    if (!connection.pinged.empty() && connection.pinged.back().ping > connection.pings)
      Put(connection, kPing, ++connection.pings, {});
    for (const uint64_t number : std::exchange(connection.opening, {})) {
      const auto channel = connection.channels.find(number);
      if (channel != connection.channels.end())
        channel->second.port->handler_->OnLinkUp(channel->second.link);
    }
  }
  flush_posted_ = false;
  for (auto& [id, connection] : connections_) {
    if (connection.up && !connection.opening.empty()) FlushSoon();
    size_t sent = 0;
    const size_t room = (options.max_link_queue_bytes - options.max_frame_bytes) / 2;
    while (connection.up && sent < connection.out.size() && transport_->QueuedBytes(id) <= room) {
      const size_t bytes = std::min(connection.out.size() - sent, options.max_frame_bytes);
      transport_->Send(id, connection.out.substr(sent, bytes));
      sent += bytes;
    }
    connection.out.erase(0, sent);
  }
}

void SharedLinks::Tick() {
  const size_t window = 4 * context_.node().options().max_link_queue_bytes;
  std::vector<LinkId> ended;
  for (const auto& [id, connection] : connections_) {
    // A peer that reads nothing may still open and close channels.
    const bool deaf = connection.out.size() > window * (connection.channels.size() + 1);
    if (deaf || !connection.welcome || context_.Now() - connection.heard > context_.silence())
      ended.push_back(id);
    if (!connection.out.empty()) FlushSoon();
  }
  for (const LinkId id : ended) HangUp(id);
}

// --- Receiving -----------------------------------------------------------------------------------

void SharedLinks::OnBadFrame(LinkId link, const absl::Status& /*error*/) { HangUp(link); }

LinkId SharedLinks::OnAccept(const std::string& peer_host) {
  const bool trusted =
      transport_->ProvesPeers() || context_.node().options().open_bus || IsLoopback(peer_host);
  const bool welcome = trusted && connections_.size() < kMaxConnections;
  const LinkId id{next_link_++};
  connections_.emplace(id, Connection{std::nullopt, peer_host, welcome, false, context_.Now()});
  return id;
}

void SharedLinks::OnLinkUp(LinkId link) {
  const auto found = connections_.find(link);
  if (found == connections_.end() || !found->second.dialled) return;
  found->second.up = true;
  found->second.heard = context_.Now();  // The first answer takes a round trip of its own.
  transport_->Send(link, std::string(kGreeting));
  FlushSoon();
}

void SharedLinks::OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) {
  auto ended = connections_.extract(link);
  if (ended.empty()) return;
  // No handler may find a channel of this connection any more.
  for (const auto& [number, channel] : ended.mapped().channels)
    channel.port->channels_.erase(channel.link);
  for (const auto& [number, channel] : ended.mapped().channels)
    channel.port->handler_->OnLinkDown(channel.link, cause, detail);
}

void SharedLinks::HangUp(LinkId link) {
  transport_->Close(link);
  OnLinkDown(link, LinkDownCause::kLocal, absl::OkStatus());
}

void SharedLinks::OnFrame(LinkId link, std::string_view frame) {
  const auto found = connections_.find(link);
  if (found == connections_.end()) return;
  Connection& connection = found->second;
  connection.heard = context_.Now();
  if (!connection.up) {
    if (!connection.welcome || frame != kGreeting) return HangUp(link);
    connection.up = true;
    return;
  }
  std::string joined = std::exchange(connection.in, {});
  if (!joined.empty()) frame = joined.append(frame);
  while (!frame.empty()) {
    BytesReader in(frame);
    const uint64_t kind = in.Number(), channel = in.Number();
    const std::string_view bytes = in.Bytes();
    if (!in.ok()) break;  // The rest comes with the next frame.
    if (!Take(link, connection, kind, channel, bytes)) return HangUp(link);
    frame = in.rest();
  }
  if (frame.size() > context_.node().options().max_frame_bytes + kLongestHead) return HangUp(link);
  connection.in = frame;
  if (!connection.out.empty()) FlushSoon();
}

bool SharedLinks::TakePong(Connection& connection, uint64_t ping) {
  if (ping > connection.pings) return false;
  auto& pinged = connection.pinged;
  for (; !pinged.empty() && pinged.front().ping <= ping; pinged.pop_front()) {
    const auto open = connection.channels.find(pinged.front().channel);
    if (open != connection.channels.end())
      open->second.port->on_pong_(open->second.link, pinged.front().round);
  }
  return true;
}

bool SharedLinks::Take(LinkId link, Connection& connection, uint64_t kind, uint64_t channel,
                       std::string_view bytes) {
  if (kind == kPong) return TakePong(connection, channel);
  if (kind == kPing && connection.dialled) {
    Put(connection, kPong, channel, {});  // Behind all closes so far.
    return true;
  }
  const auto known = connection.channels.find(channel);
  if (kind == kOpen) {
    ShardId shard;
    BytesReader in(bytes);
    in.Id(shard);
    if (!in.ok() || connection.dialled || known != connection.channels.end()) return false;
    const auto port = ports_.find(shard);
    if (port == ports_.end() || connection.channels.size() == kMaxChannels) {
      Put(connection, kClose, channel, {});
      return true;
    }
    const LinkId accepted = port->second->handler_->OnAccept(connection.peer_host);
    connection.channels[channel] = {port->second, accepted};
    port->second->channels_[accepted] = {link, channel};
    return true;
  }
  if (kind > kClose || (kind == kData && bytes.empty())) return false;
  if (known == connection.channels.end()) return true;  // This end has closed it.
  const Channel to = known->second;
  if (kind == kData) {
    to.port->handler_->OnFrame(to.link, bytes);
    return true;
  }
  connection.channels.erase(known);
  to.port->channels_.erase(to.link);
  to.port->handler_->OnLinkDown(to.link, LinkDownCause::kLocal, absl::OkStatus());
  return true;
}

}  // namespace clusterkit
