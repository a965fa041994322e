#include "service/replication/peer_links.h"

#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/loopback.h"
#include "metadata/stored_ids.h"

namespace clusterkit {
namespace {

// At most this many accepted links may be open without a follower's request.
constexpr size_t kMostStrangers = 1000;

// A frame's first byte says whether more frames follow. The size limit is for a whole message,
// which must hold all that StateMachine::Copy() gives for a moving slot.
constexpr char kMoreFollows = 1, kLastPiece = 0;
constexpr size_t kMostMessageBytes = size_t{32} << 20;

}  // namespace

LinkId PeerLinks::OnAccept(const std::string& peer_host) {
  const LinkId link = NewId();
  const bool welcome =
      transport_->ProvesPeers() || context_.node().options().open_bus || IsLoopback(peer_host);
  strangers_[link] = welcome ? context_.Now() : Instant::InfinitePast();
  return link;
}

// The transport has dropped what was sent before.
void PeerLinks::OnLinkUp(LinkId link) {
  unspoken_.insert(link);
  receiver_.OnLinkUp(link);
}

void PeerLinks::Forget(LinkId link) {
  strangers_.erase(link);
  unspoken_.erase(link);
  pieces_.erase(link);
}

void PeerLinks::OnLinkDown(LinkId link, LinkDownCause, const absl::Status&) {
  Forget(link);
  receiver_.OnLinkDown(link);
}

void PeerLinks::OnFrame(LinkId link, std::string_view frame) {
  const auto stranger = strangers_.find(link);
  if (stranger != strangers_.end() && stranger->second == Instant::InfinitePast()) {
    return HangUp(link);
  }
  std::string pieces;
  if (auto earlier = pieces_.extract(link)) pieces = std::move(earlier.mapped());
  if (pieces.size() + frame.size() > kMostMessageBytes) return HangUp(link);
  std::string_view whole = frame.substr(1);
  if (frame[0] == kMoreFollows || !pieces.empty()) whole = pieces += whole;
  if (frame[0] == kMoreFollows) return void(pieces_[link] = std::move(pieces));
  const size_t bytes = whole.size();
  absl::StatusOr<CopyMessage> message = DecodeCopyMessage(whole);
  if (absl::IsFailedPrecondition(message.status())) context_.Say(message.status());
  if (!message.ok()) return HangUp(link);
  if (auto* follow = std::get_if<FollowMessage>(&*message)) *follow = Toggled(std::move(*follow));
  receiver_.OnMessage(link, *std::move(message), bytes);
}

FollowMessage PeerLinks::Toggled(FollowMessage follow) const {
  follow.node = metadata::ToggleStoredId(follow.node, context_.control().assignment()->self.shard);
  return follow;
}

void PeerLinks::Send(LinkId link, const CopyMessage& message) {
  const Options& options = context_.node().options();
  const bool first = unspoken_.erase(link) > 0;
  size_t most = (first ? options.max_first_frame_bytes : options.max_frame_bytes) - 1;
  const auto* follow = std::get_if<FollowMessage>(&message);
  std::string bytes = follow != nullptr
                          ? EncodeCopyMessage(Toggled(*follow), std::string(1, kLastPiece))
                          : EncodeCopyMessage(message, std::string(1, kLastPiece));
  if (bytes.size() - 1 <= most) return transport_->Send(link, std::move(bytes));
  for (size_t at = 1; at < bytes.size();) {
    std::string frame(1, at + most < bytes.size() ? kMoreFollows : kLastPiece);
    transport_->Send(link, frame.append(bytes, at, most));
    at += most;
    most = options.max_frame_bytes - 1;
  }
}

void PeerLinks::Close(LinkId link) {
  transport_->Close(link);
  Forget(link);
}

void PeerLinks::HangUp(LinkId link) {
  Close(link);
  OnLinkDown(link, LinkDownCause::kLocal, absl::OkStatus());
}

void PeerLinks::KeepForNow(LinkId link) {
  if (const auto stranger = strangers_.find(link); stranger != strangers_.end())
    stranger->second = context_.Now();
}

void PeerLinks::EndStrangers() {
  std::vector<LinkId> late;
  for (const auto& [link, since] : strangers_) {
    if (context_.Now() - since > context_.silence() || strangers_.size() > kMostStrangers)
      late.push_back(link);
  }
  for (const LinkId link : late) HangUp(link);
}

}  // namespace clusterkit
