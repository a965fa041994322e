#include "membership/links.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/visits.h"

namespace clusterkit {
namespace {

constexpr absl::Duration kQuickRedial = absl::Milliseconds(50);
constexpr int kQuickRedials = 2;

}  // namespace

std::string PeerName(const Link& link) {
  const std::optional<NodeId>& peer = link.peer ? link.peer : link.target;
  if (!peer) return link.remote_host;
  return absl::StrCat(link.remote_host, " ", peer->ToHex());
}

Link& Links::OpenOutbound(std::optional<NodeId> target, const Endpoint& to, Instant now) {
  LinkId id{next_id_++};
  Link& link = *(links_[id] = std::make_unique<Link>());
  link.id = id;
  link.outbound = true;
  link.remote_host = to.host;
  link.remote_port = to.port;
  link.target = target;
  link.since = now;
  unready_.insert(id);
  if (target) outbound_[*target] = id;
  return link;
}

Link& Links::OpenInbound(const std::string& host, Instant now) {
  LinkId id{next_id_++};
  Link& link = *(links_[id] = std::make_unique<Link>());
  link.id = id;
  link.phase = Link::Phase::kGreeting;
  link.remote_host = host;
  link.since = now;
  unready_.insert(id);
  ++anonymous_;
  return link;
}

Link* Links::Find(LinkId id) {
  auto it = links_.find(id);
  return it == links_.end() ? nullptr : it->second.get();
}

std::optional<LinkId> Links::Bind(Link& link, const NodeId& peer) {
  link.peer = peer;
  link.phase = Link::Phase::kReady;
  unready_.erase(link.id);
  if (link.outbound) {
    StopDialing(peer);
  } else {
    --anonymous_;
    maybe_strangers_.insert(peer);
  }
  auto& index = link.outbound ? outbound_ : inbound_;
  auto [it, added] = index.emplace(peer, link.id);
  if (added || it->second == link.id) return std::nullopt;
  LinkId replaced = it->second;
  it->second = link.id;
  return replaced;
}

void Links::Erase(LinkId id) {
  auto it = links_.find(id);
  if (it == links_.end()) return;
  const Link& link = *it->second;
  auto drop = [id](auto& index, const std::optional<NodeId>& key) {
    if (!key) return;
    auto entry = index.find(*key);
    if (entry != index.end() && entry->second == id) index.erase(entry);
  };
  drop(outbound_, link.target);
  drop(link.outbound ? outbound_ : inbound_, link.peer);
  if (!link.outbound && !link.peer) --anonymous_;
  unready_.erase(id);
  links_.erase(it);
}

Link* Links::Outbound(const NodeId& peer) {
  auto it = outbound_.find(peer);
  if (it == outbound_.end()) return nullptr;
  Link* link = Find(it->second);
  return link != nullptr && link->phase == Link::Phase::kReady ? link : nullptr;
}

Link* Links::Inbound(const NodeId& peer) {
  auto it = inbound_.find(peer);
  return it == inbound_.end() ? nullptr : Find(it->second);
}

Link* Links::Any(const NodeId& peer) {
  Link* link = Outbound(peer);
  return link != nullptr ? link : Inbound(peer);
}

std::vector<LinkId> Links::All() const {
  std::vector<LinkId> ids;
  for (const auto& [id, link] : links_) ids.push_back(id);
  return ids;
}

void Links::ForEachReady(absl::FunctionRef<void(const Link&)> fn) const {
  absl::btree_set<NodeId> peers;
  for (const auto* index : {&outbound_, &inbound_}) {
    for (const auto& [peer, id] : *index) peers.insert(peer);
  }
  for (const NodeId& peer : peers) {
    for (const auto* index : {&outbound_, &inbound_}) {
      const auto entry = index->find(peer);
      if (entry == index->end()) continue;
      const Link& link = *links_.at(entry->second);
      if (link.phase == Link::Phase::kReady) fn(link);
    }
  }
}

std::vector<LinkId> Links::AllOf(const NodeId& peer) const {
  std::vector<LinkId> ids;
  for (const auto* index : {&outbound_, &inbound_}) {
    if (auto it = index->find(peer); it != index->end()) ids.push_back(it->second);
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

std::optional<LinkId> Links::OldestAnonymous() const {
  const auto oldest = std::find_if(unready_.begin(), unready_.end(),
                                   [this](LinkId id) { return !links_.at(id)->outbound; });
  return oldest == unready_.end() ? std::nullopt : std::optional<LinkId>(*oldest);
}

size_t Links::CountStrangers(absl::FunctionRef<bool(const NodeId&)> known) const {
  CountVisits(maybe_strangers_.size());
  absl::erase_if(maybe_strangers_,
                 [&](const NodeId& peer) { return !inbound_.contains(peer) || known(peer); });
  return maybe_strangers_.size();
}

void Links::WantDial(const NodeId& peer, Instant now, bool at_once) {
  if (HasOutbound(peer)) return;
  Redial& redial = redials_[peer];
  if (at_once) redial.failures = 0;
  if (at_once || redial.at == Instant::InfiniteFuture()) Schedule(peer, now);
}

void Links::WantFirstDial(const NodeId& peer, Instant now) {
  WantDial(peer, now + DelayFor(peer), /*at_once=*/true);
}

void Links::SetCrowded(std::vector<NodeId> peers, absl::Duration delay) {
  crowded_ = std::move(peers);
  crowd_delay_ = delay;
}

absl::Duration Links::DelayFor(const NodeId& peer) const {
  return std::ranges::binary_search(crowded_, peer) ? crowd_delay_ : absl::ZeroDuration();
}

void Links::Schedule(const NodeId& peer, Instant at) {
  agenda_.erase({std::exchange(redials_[peer].at, at), peer});
  if (at != Instant::InfiniteFuture()) agenda_.emplace(at, peer);
}

void Links::StopDialing(const NodeId& peer) {
  const auto redial = redials_.find(peer);
  if (redial == redials_.end()) return;
  agenda_.erase({redial->second.at, peer});
  redials_.erase(redial);
}

void Links::DialFailed(const NodeId& peer, Instant now) {
  Redial& redial = redials_[peer];
  const int failures = ++redial.failures;
  if (failures <= kQuickRedials) return Schedule(peer, now + kQuickRedial);
  const absl::Duration longest =
      std::clamp(options_->node_timeout / 4, absl::Milliseconds(250), absl::Seconds(2));
  const absl::Duration backoff = kQuickRedial * (1 << std::min(failures - kQuickRedials, 10));
  Schedule(peer, now + std::min(backoff, longest) + DelayFor(peer));
}

std::vector<NodeId> Links::TakeDueDials(Instant now) {
  std::vector<NodeId> due;
  if (now < NextDial()) return due;
  dials_allowed_ = std::max(dials_allowed_, now - kBetweenDials * (kMostDialsAtOnce - 1));
  const auto take = [&](NodeId peer) {
    Schedule(peer, Instant::InfiniteFuture());
    if (HasOutbound(peer)) return;
    due.push_back(peer);
    dials_allowed_ = dials_allowed_ + kBetweenDials;
  };
  for (const NodeId& peer : crowded_) {
    const auto redial = redials_.find(peer);
    if (redial != redials_.end() && std::max(redial->second.at, dials_allowed_) <= now) take(peer);
  }
  while (NextDial() <= now) take(agenda_.begin()->second);
  std::ranges::sort(due);
  return due;
}

Instant Links::NextDial() const {
  if (agenda_.empty()) return Instant::InfiniteFuture();
  return std::max(agenda_.begin()->first, dials_allowed_);
}

std::vector<LinkId> Links::Overdue(Instant now) const {
  std::vector<LinkId> overdue;
  const absl::Duration limit = options_->HandshakeTimeout();
  for (LinkId id : unready_) {
    if (now - links_.at(id)->since > limit) overdue.push_back(id);
  }
  return overdue;
}

bool Links::RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const {
  return std::all_of(redials_.begin(), redials_.end(),
                     [known](const auto& redial) { return known(redial.first); });
}

}  // namespace clusterkit
