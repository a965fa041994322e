#include "service/single/shared_listener.h"

#include <string>
#include <string_view>
#include <utility>

namespace clusterkit {
namespace {

// PeerLinks begins each frame with 0 or 1. A frame of the bus begins with a tag of protobuf, whose
// lowest three bits are no part of the field's number, and no field has the number 0.
SharedListener::Traffic TrafficOf(std::string_view frame) {
  const bool has_tag = !frame.empty() && static_cast<unsigned char>(frame.front()) >> 3 != 0;
  return has_tag ? SharedListener::Traffic::kBus : SharedListener::Traffic::kCopies;
}

}  // namespace

// --- The host ------------------------------------------------------------------------------------

absl::Status SharedListener::Listen(const Endpoint& at, Transport::Handler* handler) {
  context_ = handler;
  return transport_.Listen(at, this);
}

void SharedListener::Send(LinkId link, std::string frame) {
  if (!to_guest_.contains(link)) transport_.Send(link, std::move(frame));
}

void SharedListener::Close(LinkId link) {
  silent_.erase(link);
  if (!to_guest_.contains(link)) transport_.Close(link);
}

void SharedListener::Reset(LinkId link) {
  silent_.erase(link);
  if (!to_guest_.contains(link)) transport_.Reset(link);
}

// --- The guest -----------------------------------------------------------------------------------

absl::Status SharedListener::Side::Listen(const Endpoint& /*shared*/, Handler* handler) {
  shared_.guest_ = handler;
  return absl::OkStatus();
}

void SharedListener::Side::Dial(LinkId link, const Endpoint& to) {
  if (shared_.guest_ == nullptr) return;
  const LinkId dialled{shared_.next_dial_++};
  shared_.to_guest_[dialled] = link;
  shared_.from_guest_[link] = dialled;
  shared_.transport_.Dial(dialled, to);
}

void SharedListener::Side::Send(LinkId link, std::string frame) {
  const auto found = shared_.from_guest_.find(link);
  if (found != shared_.from_guest_.end()) shared_.transport_.Send(found->second, std::move(frame));
}

std::optional<Transport::LinkAddresses> SharedListener::Side::SocketOf(LinkId link) const {
  const auto found = shared_.from_guest_.find(link);
  if (found == shared_.from_guest_.end()) return std::nullopt;
  return shared_.transport_.SocketOf(found->second);
}

std::string SharedListener::Side::LocalHost(LinkId link) const {
  const auto found = shared_.from_guest_.find(link);
  return found == shared_.from_guest_.end() ? "" : shared_.transport_.LocalHost(found->second);
}

size_t SharedListener::Side::QueuedBytes(LinkId link) const {
  const auto found = shared_.from_guest_.find(link);
  return found == shared_.from_guest_.end() ? 0 : shared_.transport_.QueuedBytes(found->second);
}

void SharedListener::Side::Close(LinkId link) {
  const auto closed = shared_.from_guest_.extract(link);
  if (closed.empty()) return;
  shared_.to_guest_.erase(closed.mapped());
  shared_.transport_.Close(closed.mapped());
}

void SharedListener::Side::Reset(LinkId link) {
  const auto closed = shared_.from_guest_.extract(link);
  if (closed.empty()) return;
  shared_.to_guest_.erase(closed.mapped());
  shared_.transport_.Reset(closed.mapped());
}

void SharedListener::Side::Shutdown() {
  while (!shared_.from_guest_.empty()) Close(shared_.from_guest_.begin()->first);
  shared_.guest_ = nullptr;
}

// --- The network ---------------------------------------------------------------------------------

LinkId SharedListener::OnAccept(const std::string& peer_host) {
  const LinkId link = context_->OnAccept(peer_host);
  silent_[link] = peer_host;
  return link;
}

void SharedListener::OnLinkUp(LinkId link) {
  const auto found = to_guest_.find(link);
  found == to_guest_.end() ? context_->OnLinkUp(link) : guest_->OnLinkUp(found->second);
}

void SharedListener::OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) {
  silent_.erase(link);
  const auto ended = to_guest_.extract(link);
  if (ended.empty()) return context_->OnLinkDown(link, cause, detail);
  from_guest_.erase(ended.mapped());
  guest_->OnLinkDown(ended.mapped(), cause, detail);
}

void SharedListener::OnBadFrame(LinkId link, const absl::Status& error) {
  const auto found = to_guest_.find(link);
  if (found == to_guest_.end()) return context_->OnBadFrame(link, error);
  guest_->OnBadFrame(found->second, error);
}

void SharedListener::OnFrame(LinkId link, std::string_view frame) {
  const auto first = silent_.extract(link);
  const bool passes =
      !first.empty() && (guest_ != nullptr || expected_) && TrafficOf(frame) != hosts_;
  if (passes) PassOn(link, first.mapped());
  if (const auto found = to_guest_.find(link); found != to_guest_.end()) {
    guest_->OnFrame(found->second, frame);
  } else if (!passes) {
    context_->OnFrame(link, frame);
  }
}

void SharedListener::PassOn(LinkId link, const std::string& peer_host) {
  if (guest_ == nullptr) {
    transport_.Close(link);
  } else {
    const LinkId accepted = guest_->OnAccept(peer_host);
    to_guest_[link] = accepted;
    from_guest_[accepted] = link;
  }
  context_->OnLinkDown(link, LinkDownCause::kLocal, absl::OkStatus());
}

}  // namespace clusterkit
