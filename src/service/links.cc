// Links with other nodes of the service: who may speak, and whole messages from pieces.

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/loopback.h"
#include "clusterkit/routing.h"
#include "service/impl.h"

namespace clusterkit {
namespace {

// Links on which nobody has asked for a copy yet.
constexpr size_t kMostStrangers = 1000;

// Of all pieces. What StateMachine::Copy() gives for a slot that moves is in a single message.
constexpr char kMoreFollows = 1, kLastPiece = 0;
constexpr size_t kMostMessageBytes = size_t{32} << 20;

// Of this copy, because it differs from the leader's.
constexpr absl::Duration kBetweenReplacements = absl::Hours(1);

absl::Status PeerIsNewer() {
  return absl::FailedPreconditionError(
      absl::StrCat("a peer needs a later version of the replication stream than ", kStreamVersion,
                   ", and is refused: upgrade this node"));
}

}  // namespace

LinkId Service::Impl::OnAccept(const std::string& peer_host) {
  const LinkId link{next_link_++};
  const bool welcome =
      ports_.transport->ProvesPeers() || node_->options().open_bus || IsLoopback(peer_host);
  strangers_[link] = welcome ? Now() : Instant::InfinitePast();
  return link;
}

void Service::Impl::OnLinkUp(LinkId link) {
  if (moves_) moves_->departures.OnLinkUp(link);
  if (!upstream_ || link != upstream_->link) return;
  Send(link, upstream_->intake.Request(View()->self().id));
}

void Service::Impl::OnLinkDown(LinkId link, LinkDownCause, const absl::Status&) {
  strangers_.erase(link);
  pieces_.erase(link);
  tenure_.followers.erase(link);
  if (feed_) feed_->OnLinkDown(link);
  if (moves_) moves_->departures.OnLinkDown(link);
  if (moves_) moves_->arrivals.OnLinkDown(link);
  if (!upstream_ || link != upstream_->link) return;
  // The last words of a leader that died may be records that no other copy has.
  if (upstream_->intake.begun()) (void)upstream_->intake.Work(Turn(&ports_.now));
  upstream_.reset();
  Report();  // Elections wait for this.
}

void Service::Impl::OnFrame(LinkId link, std::string_view frame) {
  const auto stranger = strangers_.find(link);
  if (stranger != strangers_.end() && stranger->second == Instant::InfinitePast()) {
    return HangUp(link);
  }
  std::string& pieces = pieces_[link];
  if (pieces.size() + frame.size() > kMostMessageBytes) return HangUp(link);
  pieces += frame.substr(1);
  if (frame[0] == kMoreFollows) return;
  const size_t bytes = pieces.size();
  absl::StatusOr<CopyMessage> message = DecodeCopyMessage(std::exchange(pieces, {}));
  if (absl::IsUnimplemented(message.status())) Say(PeerIsNewer());
  if (!message.ok()) return HangUp(link);
  if (upstream_ && link == upstream_->link) {
    OnLeader(*std::move(message), bytes);
  } else if (const auto* follow = std::get_if<FollowMessage>(&*message)) {
    OnFollow(link, *follow);
  } else if (const auto* confirm = std::get_if<ConfirmMessage>(&*message)) {
    if (feed_) feed_->OnConfirm(link, *confirm, Now());
    if (moves_) moves_->departures.OnConfirm(link, *confirm, Now());
  } else if (const auto* offer = std::get_if<OfferMessage>(&*message)) {
    OnOffer(link, *offer);
  } else if (const auto* parts = std::get_if<PartsMessage>(&*message)) {
    if (!moves_ || pause_ != 0) return HangUp(link);  // The source asks again what is here.
    moves_->arrivals.OnParts(link, *parts, *View(), Now());
  } else if (const auto* has = std::get_if<HasMessage>(&*message)) {
    if (moves_) moves_->departures.OnHas(link, *has);
  } else if (const auto* taken = std::get_if<TakenMessage>(&*message)) {
    if (moves_ && pause_ == 0) moves_->departures.OnTaken(link, *taken);  // It is said again.
  } else {
    return HangUp(link);
  }
  Soon();
}

void Service::Impl::Send(LinkId link, const CopyMessage& message) {
  const std::string bytes = EncodeCopyMessage(message);
  size_t most = node_->options().max_first_frame_bytes - 1;
  for (size_t at = 0; at < bytes.size();) {
    std::string frame(1, at + most < bytes.size() ? kMoreFollows : kLastPiece);
    ports_.transport->Send(link, frame.append(bytes, at, most));
    at += most;
    most = node_->options().max_frame_bytes - 1;
  }
}

void Service::Impl::Close(LinkId link) {
  ports_.transport->Close(link);
  strangers_.erase(link);
  pieces_.erase(link);
}

void Service::Impl::HangUp(LinkId link) {
  Close(link);
  OnLinkDown(link, LinkDownCause::kLocal, absl::OkStatus());
}

void Service::Impl::EndStrangers() {
  std::vector<LinkId> late;
  for (const auto& [link, since] : strangers_) {
    if (Now() - since > silence_ || strangers_.size() > kMostStrangers) late.push_back(link);
  }
  for (const LinkId link : late) HangUp(link);
}

void Service::Impl::OnFollow(LinkId link, const FollowMessage& follow) {
  if (follow.least_version > kStreamVersion) {
    Say(PeerIsNewer());
    return HangUp(link);
  }
  const std::shared_ptr<const ClusterView> view = View();
  const NodeView& self = view->self();
  const NodeView* replica = view->Find(follow.node);
  const bool ours =
      replica != nullptr && replica->role == Role::kReplica && replica->shard == self.shard;
  if (self.role != Role::kPrimary || !ours) return HangUp(link);  // It tries again.
  strangers_.erase(link);
  watch_.OnHeard(follow.node, Now());
  if (feed_) return feed_->OnFollow(link, follow, Now());
  tenure_.check.OnFollow(follow);
  std::erase_if(tenure_.followers, [&](const auto& former) {
    if (former.second.node != follow.node) return false;
    if (former.first != link) Close(former.first);
    return true;
  });
  tenure_.followers[link] = follow;
}

void Service::Impl::OnOffer(LinkId link, const OfferMessage& offer) {
  if (const auto stranger = strangers_.find(link); stranger != strangers_.end()) {
    stranger->second = Now();
  }
  if (pause_ != 0) return;  // It is offered again.
  const std::shared_ptr<const ClusterView> view = View();
  if (moves_) {
    return moves_->arrivals.OnOffer(link, offer, *view, MayAcknowledge(*view, Now()), Now());
  }
  const NodeView self = view->self();
  if (self.role != Role::kPrimary || self.slot_count > 0) return;
  const auto known = copy_.ledger().Find(offer.slot);
  const uint64_t number = known ? known->number : 0;
  if (offer.stage == OfferMessage::Stage::kLost) {
    return Send(link, HasMessage{offer.slot, number, offer.at});
  }
  if (offer.stage != OfferMessage::Stage::kEmpty || number >= offer.number) return;
  SlotSet first;
  first.Add(offer.slot);
  (void)node_->CompleteImport(first);  // It is offered again.
}

void Service::Impl::OnLeader(CopyMessage message, size_t bytes) {
  if (!upstream_->intake.Queue(std::move(message), bytes).ok()) return HangUp(upstream_->link);
  last_io_ = Now();
}

void Service::Impl::TakeFromLeader(const Turn& turn) {
  if (const absl::Status taken = upstream_->intake.Work(turn); !taken.ok()) {
    if (absl::IsDataLoss(taken) && copy_.health().ok()) {
      diverged_ = true;
      agreement_ = taken;
      Say(taken);
    }
    return HangUp(upstream_->link);
  }
  if (upstream_->intake.begun() && std::exchange(diverged_, false)) agreement_ = absl::OkStatus();
  last_io_ = Now();
  if (Disagrees()) return HangUp(upstream_->link);  // The next link begins with a copy.
  confirm_due_ = true;
  // The node may answer with an event that ends this link.
  if (copy_.whole() && std::exchange(lost_, false)) node_->ReportDataPresent(true);
}

// To be copied anew mends what was damaged here. It does not mend a state machine that makes copies
// differ again and again, and there is one copy less meanwhile.
bool Service::Impl::Disagrees() {
  const auto difference = copy_.TakeDifference();
  if (!difference) return false;
  const std::shared_ptr<const ClusterView> view = View();
  const bool again = Now() - distrusted_at_ < kBetweenReplacements;
  // Of two copies nobody can tell which one is right, and one would be the last.
  const bool others = CountCopies(*view, view->self().shard) > 2;
  const bool first = agreement_.ok();
  agreement_ = absl::DataLossError(absl::StrCat(
      "slot ", difference->slot.value, " was other than the leader's after record ",
      difference->offset, ": ",
      again    ? "Apply() or Copy() does not depend on the records alone, and must be mended"
      : others ? "this copy is replaced; if that happens again, mend Apply() or Copy()"
               : "there are only two copies, so this one stays: find out which one is right"));
  if (first) Say(agreement_);
  if (again || !others) return false;
  distrusted_at_ = Now();
  copy_.Distrust();
  return true;
}

void Service::Impl::Confirm() {
  ConfirmMessage confirm = upstream_->intake.Confirmation();
  if (confirm.term != View()->copies().term) confirm.term = Epoch{};
  confirmed_term_ = confirm.term;
  confirm_due_ = false;
  Send(upstream_->link, confirm);
}

}  // namespace clusterkit
