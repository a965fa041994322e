#include "group/member_links.h"

#include <algorithm>

#include "base/bytes.h"

namespace clusterkit {
namespace {

// No frame of the bus begins like this.
constexpr std::string_view kMemberGreeting = "clusterkit members 1";
constexpr size_t kShortestFrameLimit = size_t{64} << 10, kLongestFrameUsed = size_t{1} << 20;
constexpr absl::Duration kBetweenDials = absl::Milliseconds(200);
// No request is open for so long, so the end of such a link leaves none in doubt.
constexpr absl::Duration kIdleLink = absl::Minutes(2);

size_t FrameBytes(uint64_t peers_limit, const Options& own) {
  return std::clamp<uint64_t>(std::min<uint64_t>(peers_limit, own.max_frame_bytes),
                              kShortestFrameLimit, kLongestFrameUsed);
}

}  // namespace

bool MemberLinks::IsGreeting(std::string_view frame) { return frame.starts_with(kMemberGreeting); }

std::optional<LinkId> MemberLinks::To(const NodeView& peer, Instant now) {
  if (const auto known = dialled_.find(peer.id); known != dialled_.end()) {
    Link& link = links_.at(known->second);
    link.used = now;
    if (link.frame_bytes == 0 || IsFull(known->second)) return std::nullopt;
    return known->second;
  }
  Instant& next_dial = next_dial_.try_emplace(peer.id, now).first->second;
  if (now < next_dial || peer.health == Health::kFail) return std::nullopt;
  next_dial = now + kBetweenDials;
  const LinkId id{++last_link_};
  links_.emplace(id, Link{.peer = peer.id, .heard = now, .used = now});
  dialled_.emplace(peer.id, id);
  next_check_ = std::min(next_check_, now + options_.node_timeout / 4);
  transport_.Dial(id, peer.bus);
  return std::nullopt;
}

void MemberLinks::OnLinkUp(LinkId link) {
  ByteWriter greeting{std::string(kMemberGreeting)};
  greeting.Id(links_.at(link).peer.value_or(NodeId()));
  greeting.Number(process_);
  greeting.Number(options_.max_frame_bytes);
  transport_.Send(link, greeting.Take());
}

std::vector<LinkId> MemberLinks::Accepted() const {
  std::vector<LinkId> ids;
  for (const auto& [id, link] : links_) {
    if (!link.peer) ids.push_back(id);
  }
  return ids;
}

void MemberLinks::Adopt(LinkId link, std::string_view greeting, Instant now) {
  ByteReader in(greeting.substr(kMemberGreeting.size()));
  NodeId wanted;
  in.Id(wanted);
  const uint64_t process = in.Number(), frame_limit = in.Number();
  if (!in.ok() || wanted != self_ || links_.size() - dialled_.size() >= kMaxAccepted)
    return transport_.Close(link);
  // A request that is late on an earlier link must not follow its own repetition.
  for (const LinkId earlier : Accepted()) {
    if (links_.at(earlier).process == process) HangUp(earlier);
  }
  links_.emplace(link, Link{std::nullopt, process, FrameBytes(frame_limit, options_), now, now});
  next_check_ = std::min(next_check_, now + options_.node_timeout / 4);
  Send(link, {Packet::Kind::kWelcome, 0, options_.max_frame_bytes});
}

void MemberLinks::HangUp(LinkId link, bool in_order) {
  const auto ended = links_.extract(link);
  if (ended.mapped().peer) dialled_.erase(*ended.mapped().peer);
  transport_.Close(link);
  receiver_.on_end(link, in_order);
}

// --- Receiving -----------------------------------------------------------------------------------

void MemberLinks::OnFrame(LinkId link, std::string_view frame, Instant now) {
  constexpr size_t kLongestHead = 40;
  Link& from = links_.at(link);
  from.heard = now;
  std::string joined = std::exchange(from.in, {});
  if (!joined.empty()) frame = joined.append(frame);
  while (!frame.empty()) {
    ByteReader in(frame);
    const uint64_t kind = in.Number(), number = in.Number(), detail = in.Number();
    const std::string_view data = in.Bytes();
    if (!in.ok()) break;  // The rest comes with the next frame.
    const Packet packet{static_cast<Packet::Kind>(kind), number, detail, data};
    if (kind > std::to_underlying(Packet::Kind::kReceipt) || !Take(link, from, packet))
      return HangUp(link, /*in_order=*/kind == std::to_underlying(Packet::Kind::kFarewell));
    frame = in.rest();
  }
  if (frame.size() > kMaxPacketBytes + kLongestHead) return HangUp(link);
  from.in = frame.size() == joined.size() ? std::move(joined) : std::string(frame);
}

bool MemberLinks::Take(LinkId id, Link& link, const Packet& packet) {
  using enum Packet::Kind;
  const bool is_request =
      packet.kind == kMessage || packet.kind == kPull || packet.kind == kReceipt;
  if (link.frame_bytes == 0 && packet.kind != kWelcome) return false;
  if (packet.kind == kPing) {
    if (!link.peer) Send(id, {kPing});
    return true;
  }
  if (packet.kind == kFarewell || is_request == link.peer.has_value()) return false;
  if (packet.kind == kWelcome) link.frame_bytes = FrameBytes(packet.detail, options_);
  return receiver_.on_packet(id, packet);
}

// --- Sending -------------------------------------------------------------------------------------

void MemberLinks::Send(LinkId link, const Packet& packet) {
  const auto found = links_.find(link);
  if (found == links_.end()) return;
  std::string& out = found->second.out;
  if (out.empty()) to_flush_.push_back(link);
  ByteWriter writer(std::move(out));
  writer.Number(std::to_underlying(packet.kind));
  writer.Number(packet.number);
  writer.Number(packet.detail);
  writer.Bytes(packet.data);
  out = writer.Take();
  // Sending now saves the copies of a buffer that grows.
  if (out.size() >= kShortestFrameLimit) Transmit(link, found->second);
}

bool MemberLinks::IsFull(LinkId link) const {
  return links_.at(link).out.size() + transport_.QueuedBytes(link) >= kFullBytes;
}

// The transport would end a link whose queue overflows.
void MemberLinks::Transmit(LinkId id, Link& link) {
  const size_t room = (options_.max_link_queue_bytes - link.frame_bytes) / 2;
  size_t sent = 0;
  while (sent < link.out.size() && transport_.QueuedBytes(id) <= room) {
    if (sent == 0 && link.out.size() <= link.frame_bytes)
      return transport_.Send(id, std::exchange(link.out, {}));
    const size_t bytes = std::min(link.out.size() - sent, link.frame_bytes);
    transport_.Send(id, link.out.substr(sent, bytes));
    sent += bytes;
  }
  link.out.erase(0, sent);
}

void MemberLinks::Flush(Instant now) {
  for (const LinkId id : std::exchange(to_flush_, {})) {
    const auto found = links_.find(id);
    if (found == links_.end()) continue;
    Link& link = found->second;
    Transmit(id, link);
    if (link.out.size() > kMaxUnsentBytes) {
      HangUp(id);
    } else if (!link.out.empty() && !std::ranges::contains(to_flush_, id)) {
      to_flush_.push_back(id);
    }
  }
  if (to_flush_.empty()) {
    next_flush_ = Instant::InfiniteFuture();
  } else if (next_flush_ <= now || next_flush_ == Instant::InfiniteFuture()) {
    next_flush_ = now + absl::Milliseconds(1);
  }
}

void MemberLinks::Advance(const ClusterView& view, uint64_t process, Instant now) {
  process_ = process;
  if (std::exchange(self_, view.self().id) != self_) {
    while (!links_.empty()) HangUp(links_.begin()->first);
  }
  if (now < next_check_) return;
  std::vector<LinkId> ended;
  for (const auto& [id, link] : links_) {
    const absl::Duration silence = now - link.heard;
    if (!link.peer) {
      if (silence > 2 * kIdleLink) ended.push_back(id);
      continue;
    }
    // A peer that has left may be gone from the view before its farewell is here.
    const NodeView* peer = view.Find(*link.peer);
    const bool failed = peer != nullptr && peer->health == Health::kFail;
    if (failed || silence > 2 * options_.node_timeout || now - link.used > kIdleLink) {
      ended.push_back(id);
    } else if (link.frame_bytes != 0 && silence >= options_.node_timeout / 4) {
      Send(id, {Packet::Kind::kPing});
    }
  }
  for (const LinkId id : ended) HangUp(id);
  std::erase_if(next_dial_, [now](const auto& entry) { return entry.second <= now; });
  next_check_ = links_.empty() ? Instant::InfiniteFuture() : now + options_.node_timeout / 4;
}

void MemberLinks::SayFarewell(Instant now) {
  for (const LinkId id : Accepted()) Send(id, {Packet::Kind::kFarewell});
  Flush(now);
  while (!links_.empty()) HangUp(links_.begin()->first);
}

}  // namespace clusterkit
