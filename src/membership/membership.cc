#include "membership/membership.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"

namespace clusterkit {
namespace {

// In one heartbeat. Of more bans each heartbeat carries others.
constexpr size_t kMostBansTold = 64;

}  // namespace

// --- Invitations -------------------------------------------------------------------------------

bool Membership::Invites(const Endpoint& bus) const {
  return std::any_of(invitations_.begin(), invitations_.end(),
                     [&](const Invitation& invitation) { return invitation.bus == bus; });
}

absl::Status Membership::CheckRoomFor(const Endpoint& bus, size_t known) const {
  if (invitations_.size() < kMaxInvitations && known + invitations_.size() < options_->max_nodes) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(
      absl::StrCat("cannot meet ", Describe(bus), ": ", known, " nodes known and ",
                   invitations_.size(), " handshakes under way, limit ", options_->max_nodes));
}

void Membership::Invite(const Endpoint& bus, LinkId link, Instant now) {
  invitations_.push_back({bus, link, link, now});
}

void Membership::OnDialFailed(LinkId link) {
  for (Invitation& invitation : invitations_) invitation.dial_failed |= invitation.link == link;
}

std::optional<Instant> Membership::InvitedAt(LinkId link) const {
  for (const Invitation& invitation : invitations_) {
    if (invitation.link == link) return invitation.since;
  }
  return std::nullopt;
}

void Membership::DialAgain(Instant now, absl::FunctionRef<LinkId(const Endpoint& bus)> dial) {
  for (Invitation& invitation : invitations_) {
    const bool expired = now - invitation.since > options_->HandshakeTimeout();
    if (std::exchange(invitation.dial_failed, false) && !expired) {
      invitation.link = dial(invitation.bus);
    }
  }
}

std::vector<Membership::Invitation> Membership::TakeFailed(
    Instant now, absl::FunctionRef<bool(LinkId)> is_open) {
  const auto failed = std::stable_partition(
      invitations_.begin(), invitations_.end(), [&](const Invitation& invitation) {
        return now - invitation.since <= options_->HandshakeTimeout() && is_open(invitation.link);
      });
  std::vector<Invitation> taken(failed, invitations_.end());
  invitations_.erase(failed, invitations_.end());
  return taken;
}

std::vector<Membership::Invitation> Membership::TakeAll() {
  return std::exchange(invitations_, {});
}

void Membership::OnInvitationDone(LinkId link) {
  std::erase_if(invitations_,
                [link](const Invitation& invitation) { return invitation.link == link; });
}

bool Membership::MayJoin(const NodeId& node, std::optional<Instant> invited) const {
  const auto ban = bans_.find(node);
  return ban == bans_.end() || (invited && *invited >= ban->second.since);
}

// --- Forgetting --------------------------------------------------------------------------------

void Membership::OnForgotten(const NodeId& node, const Ban& ban) {
  if (bans_.contains(node) || bans_.size() < options_->max_nodes) bans_[node] = ban;
}

bool Membership::Banned(const NodeId& node, Instant now) const {
  const auto ban = bans_.find(node);
  return ban != bans_.end() && now < ban->second.until;
}

void Membership::ExpireBans(Instant now) {
  absl::erase_if(bans_, [now](const auto& ban) { return now >= ban.second.until; });
}

std::vector<ForgottenNode> Membership::BansFor(const NodeId& peer, Instant now, Rng& rng) const {
  std::vector<ForgottenNode> told;
  for (const auto& [id, ban] : bans_) {
    // Rounded down, so that a ban that is passed on never outlives the one that it comes from.
    const absl::Duration remaining = absl::Trunc(ban.until - now, absl::Seconds(1));
    if (remaining <= absl::ZeroDuration()) continue;
    told.push_back({id, remaining, absl::Ceil(now - ban.since, absl::Milliseconds(1))});
  }
  if (told.size() <= kMostBansTold) return told;
  const auto start = static_cast<ptrdiff_t>(rng.Below(told.size()));
  std::rotate(told.begin(), told.begin() + start, told.end());
  const auto receiver = std::find_if(told.begin(), told.end(),
                                     [&](const ForgottenNode& node) { return node.id == peer; });
  if (receiver != told.end()) std::iter_swap(told.begin(), receiver);
  told.resize(kMostBansTold);
  return told;
}

std::optional<Membership::Ban> Membership::OnBanHeard(const NodeId& peer, const ForgottenNode& told,
                                                      const NodeTable& table, Instant now) const {
  if (told.id == peer || table.self().primary == told.id || table.Find(told.id) == nullptr) {
    return std::nullopt;
  }
  const Ban ban{now - told.age, now + told.remaining};
  // An operator introduced the node here after it was forgotten elsewhere.
  const std::optional<Instant> met = table.facts(told.id).met;
  if (met && ban.since <= *met) return std::nullopt;
  return ban;
}

bool Membership::OnForgottenBy(const NodeId& peer, bool forgotten) {
  if (forgotten) return forgotten_by_.insert(peer).second;
  forgotten_by_.erase(peer);
  return false;
}

// --- Leaving -----------------------------------------------------------------------------------

std::vector<NodeId> Membership::TakeLeft(const NodeTable& table) {
  std::vector<NodeId> left;
  for (const NodeId& id : leaving_) {
    if (table.slots().CountOf(id) == 0 && table.self().primary != id) left.push_back(id);
  }
  for (const NodeId& id : left) leaving_.erase(id);
  return left;
}

void Membership::Untrack(const NodeId& node) {
  introduced_.erase(node);
  forgotten_by_.erase(node);
  leaving_.erase(node);
}

bool Membership::IsConsistent(absl::FunctionRef<bool(const NodeId&)> known) const {
  const auto all_known = [known](const absl::btree_set<NodeId>& nodes) {
    return std::all_of(nodes.begin(), nodes.end(), known);
  };
  return invitations_.size() <= kMaxInvitations && bans_.size() <= options_->max_nodes &&
         all_known(introduced_) && all_known(forgotten_by_) && all_known(leaving_) &&
         std::none_of(bans_.begin(), bans_.end(),
                      [known](const auto& ban) { return known(ban.first); });
}

}  // namespace clusterkit
