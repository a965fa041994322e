#include "clusterkit/gossip_engine.h"
#include "base/visits.h"

#include <algorithm>

namespace clusterkit {
namespace {

constexpr absl::Duration kRandomPingEvery = absl::Seconds(1);
constexpr int kRandomPingSample = 5;
constexpr size_t kMinGossip = 3;
constexpr size_t kFewVoters = 16;
// So many peers are looked at in turn, whatever the agenda says. They are all in a small cluster.
constexpr size_t kPeerWindow = 64;
// Gossip chooses each entry from so many nodes, at most.
constexpr size_t kChoicePerEntry = 21;

bool Reachable(const NodeView& node) { return !node.bus.host.empty() && node.bus.port != 0; }

}  // namespace

std::vector<GossipEngine::Peer>::iterator GossipEngine::Position(const NodeId& id) {
  CountVisits(1);
  return std::lower_bound(peers_.begin(), peers_.end(), id,
                          [](const Peer& peer, const NodeId& key) { return peer.id < key; });
}

GossipEngine::Peer* GossipEngine::Find(const NodeId& id) {
  const auto at = Position(id);
  return at != peers_.end() && at->id == id ? &*at : nullptr;
}

const GossipEngine::Roster& GossipEngine::RosterOf(const ClusterView& view) {
  if (roster_.view && roster_.view->version() == view.version() &&
      &roster_.view->self() == &view.self() && roster_.view->node_count() == view.node_count()) {
    return roster_;
  }
  if (roster_.view && roster_.view->self().id != view.self().id) roster_ = {};
  const auto list_of = [&](const NodeView* node) -> std::vector<const NodeView*>* {
    if (node == nullptr || node->id == view.self().id || !Reachable(*node)) return nullptr;
    if (node->health == Health::kPfail) return &roster_.suspects;
    const bool told = node->linked || node->slot_count > 0 || node->health == Health::kFail;
    return told ? &roster_.well : nullptr;
  };
  const auto follow = [&](const NodeView* was, const NodeView* is) {
    if (was != nullptr && was->health != Health::kOnline) --roster_.not_online;
    if (is != nullptr && is->health != Health::kOnline) ++roster_.not_online;
    const auto place = [id = (is != nullptr ? is : was)->id](std::vector<const NodeView*>& list) {
      return std::ranges::lower_bound(list, id, {}, &NodeView::id);
    };
    std::vector<const NodeView*>* from = list_of(was);
    std::vector<const NodeView*>* to = list_of(is);
    if (from != nullptr && from == to) {
      *place(*to) = is;
      return;
    }
    if (from != nullptr) from->erase(place(*from));
    if (to != nullptr) to->insert(place(*to), is);
  };
  if (roster_.view) {
    view.ForEachChange(*roster_.view, follow);
  } else {
    for (const auto& node : view.nodes()) follow(nullptr, node.get());
  }
  roster_.view = view;
  return roster_;
}

void GossipEngine::Track(const NodeId& peer, Instant now) {
  const auto at = Position(peer);
  if (at != peers_.end() && at->id == peer) return;
  newest_ = now;
  // As if it had answered long ago: it is pinged as soon as its link is up.
  const Instant long_ago = now - options_->node_timeout;
  peers_.insert(at, {peer, long_ago, long_ago, std::nullopt, long_ago});
  agenda_.emplace(long_ago, peer);
}

void GossipEngine::Untrack(const NodeId& peer) {
  const Peer* found = Find(peer);
  if (found == nullptr) return;
  agenda_.erase({found->listed, peer});
  peers_.erase(Position(peer));
}

void GossipEngine::OnPingSent(const NodeId& peer, Instant now) {
  if (Peer* found = Find(peer)) found->pinged = now;
}

void GossipEngine::OnPong(const NodeId& peer, Instant now) {
  Peer* found = Find(peer);
  if (found == nullptr) return;
  *found = {peer, now, now, std::nullopt, found->listed};
  if (peers_.size() > kPeerWindow) List(*found, now);
}

void GossipEngine::OnLinkDown(const NodeId& peer) {
  if (Peer* found = Find(peer)) found->pinged.reset();
}

Instant GossipEngine::QuietSince(const ClusterView& view, const Peer& peer) {
  const Instant answered = NeedsOwnAnswer(view, peer.id) ? peer.answered_us : peer.answered;
  // A peer may pass over a ping, when its host is stalled; ask again.
  return std::max(answered, peer.pinged.value_or(answered));
}

void GossipEngine::List(Peer& peer, Instant at) {
  agenda_.erase({peer.listed, peer.id});
  agenda_.emplace(peer.listed = at, peer.id);
}

std::vector<NodeId> GossipEngine::PickDue(const ClusterView& view, Instant now,
                                          std::vector<const Peer*>* idle) {
  std::vector<NodeId> targets;
  const Instant due = now - options_->PingInterval();
  const auto is_linked = [&](const Peer& peer) {
    const NodeView* node = view.Find(peer.id);
    return node != nullptr && node->linked;
  };
  const size_t window = std::min(peers_.size(), kPeerWindow);
  const size_t first =
      window == peers_.size() ? 0 : std::exchange(next_window_, next_window_ + window);
  CountVisits(window);
  for (size_t i = 0; i < window; ++i) {
    const Peer& peer = peers_[(first + i) % peers_.size()];
    // The usual case; an answer to us does for all.
    if (idle == nullptr && peer.answered_us > due) continue;
    if (!is_linked(peer) || (peer.pinged && *peer.pinged > due)) continue;
    if (QuietSince(view, peer) <= due) {
      targets.push_back(peer.id);
    } else if (idle != nullptr) {
      idle->push_back(&peer);
    }
  }
  if (window == peers_.size()) return targets;
  while (agenda_.begin()->first <= due) {
    Peer& peer = *Find(agenda_.begin()->second);
    const Instant since = QuietSince(view, peer);
    if (since <= due && is_linked(peer)) targets.push_back(peer.id);
    // A peer without a link is pinged when its link comes up.
    List(peer, since <= due ? now : since);
  }
  std::ranges::sort(targets);
  targets.erase(std::unique(targets.begin(), targets.end()), targets.end());
  return targets;
}

std::vector<NodeId> GossipEngine::PickDuePings(const ClusterView& view, Instant now) {
  return PickDue(view, now, nullptr);
}

std::vector<NodeId> GossipEngine::PickPingTargets(const ClusterView& view, Instant now, Rng& rng) {
  if (now < next_random_ping_) return PickDuePings(view, now);
  std::vector<const Peer*> idle;
  std::vector<NodeId> targets = PickDue(view, now, &idle);
  next_random_ping_ = now + kRandomPingEvery;
  const Peer* oldest = nullptr;
  for (int i = 0; i < kRandomPingSample && !idle.empty(); ++i) {
    const Peer* peer = idle[rng.Below(idle.size())];
    if (oldest == nullptr || peer->answered < oldest->answered) oldest = peer;
  }
  if (oldest != nullptr) targets.push_back(oldest->id);
  return targets;
}

bool GossipEngine::NeedsOwnAnswer(const ClusterView& view, const NodeId& peer) {
  return view.voters().size() <= kFewVoters && view.IsVoter(peer) && view.IsVoter(view.self().id);
}

std::vector<NodeId> GossipEngine::PickVoters(const ClusterView& view) const {
  if (view.voters().size() <= kFewVoters) return view.voters();
  CountVisits(peers_.size());
  std::vector<const Peer*> voters;
  for (const Peer& peer : peers_) {
    if (view.IsVoter(peer.id)) voters.push_back(&peer);
  }
  const auto later = [](const Peer* a, const Peer* b) {
    return a->answered_us != b->answered_us ? a->answered_us > b->answered_us : a->id < b->id;
  };
  const size_t enough = std::min(voters.size(), static_cast<size_t>(view.Quorum()));
  std::partial_sort(voters.begin(), voters.begin() + static_cast<ptrdiff_t>(enough), voters.end(),
                    later);
  std::vector<NodeId> picked;
  for (size_t i = 0; i < enough; ++i) picked.push_back(voters[i]->id);
  return picked;
}

bool GossipEngine::PingsBack(const ClusterView& view, const NodeId& peer, Instant now) {
  const Peer* found = Find(peer);
  if (found == nullptr || found->pinged || !NeedsOwnAnswer(view, peer)) return false;
  // From half of the interval on, two that ping each other soon do so at the same time.
  return found->answered_us <= now - options_->PingInterval() / 2;
}

std::vector<GossipEntry> GossipEngine::BuildGossip(const ClusterView& view, const NodeId& to,
                                                   Instant now, Rng& rng) {
  const Roster& roster = RosterOf(view);
  struct Choice {
    const NodeView* node;
    const Peer* peer;  // Null if not tracked.
  };
  std::vector<Choice> chosen;
  auto next = peers_.end();
  const auto choose = [&](const NodeView* node) {
    // Both lists ascend, so the peer is mostly the one after the last.
    if (next == peers_.end() || next->id != node->id) next = Position(node->id);
    const Peer* peer = next != peers_.end() && next->id == node->id ? &*next++ : nullptr;
    if (node->id != to) chosen.push_back({node, peer});
  };

  const bool no_news = options_->GossipHasAges() && roster.not_online == 0 &&
                       now - newest_ >= options_->node_timeout;
  size_t share = 10;
  // Voters ask each other for their leases, and so hear much. Others hear less often.
  if (no_news) share = view.IsVoter(to) ? 20 : 5;
  const size_t usual =
      std::min(std::max(kMinGossip, view.node_count() / share), options_->max_gossip_entries);
  const size_t choice = std::min(roster.well.size(), (usual + 1) * kChoicePerEntry);
  const size_t first =
      choice == roster.well.size() ? 0 : std::exchange(next_told_, next_told_ + choice);
  chosen.reserve(choice);
  CountVisits(choice);
  for (size_t i = 0, at = choice == 0 ? 0 : first % roster.well.size(); i < choice; ++i) {
    choose(roster.well[at]);
    if (++at == roster.well.size()) at = 0;
  }
  const size_t wanted = std::min(usual, chosen.size());
  if (no_news) {
    // The latest answers save the receiver the most pings.
    const auto answered = [](const Choice& entry) {
      return entry.peer == nullptr ? Instant::InfinitePast() : entry.peer->answered;
    };
    const auto later = [&](const Choice& a, const Choice& b) {
      if (answered(a) != answered(b)) return answered(a) > answered(b);
      return a.node->id < b.node->id;
    };
    std::partial_sort(chosen.begin(), chosen.begin() + static_cast<ptrdiff_t>(wanted), chosen.end(),
                      later);
    // Each of the others has its turn: a node that was away may know nothing of it.
    if (wanted > 0) {
      const size_t others = chosen.size() - wanted + 1;
      std::swap(chosen[wanted - 1], chosen[wanted - 1 + turns_++ % others]);
    }
  } else {
    // A partial Fisher-Yates shuffle: the first `wanted` are a uniform sample.
    for (size_t i = 0; i < wanted; ++i) {
      std::swap(chosen[i], chosen[i + rng.Below(chosen.size() - i)]);
    }
  }
  chosen.resize(wanted);
  for (const NodeView* suspect : roster.suspects) {
    if (chosen.size() >= options_->max_gossip_entries) break;
    choose(suspect);
  }
  std::vector<GossipEntry> entries;
  entries.reserve(chosen.size());
  for (const auto& [node, peer] : chosen) {
    absl::Duration age = peer == nullptr ? absl::Hours(1) : now - peer->answered;
    age = absl::Trunc(std::clamp(age, absl::ZeroDuration(), absl::Hours(1)), absl::Milliseconds(1));
    entries.push_back(
        {node->id, node->bus, node->client, node->role, node->health, age, node->voting});
  }
  return entries;
}

GossipMerge GossipEngine::Merge(const ClusterView& view, const NodeId& from,
                                const std::vector<GossipEntry>& entries, Instant now) {
  GossipMerge merge;
  const bool from_voter = view.IsVoter(from);
  for (const GossipEntry& entry : entries) {
    if (entry.id == view.self().id || entry.id == from) continue;
    const NodeView* node = view.Find(entry.id);
    if (node == nullptr) {
      if (!entry.bus.host.empty() && entry.bus.port != 0) merge.unknown.push_back(entry);
      continue;
    }
    Peer* peer = Find(entry.id);
    const bool healthy = entry.health == Health::kOnline;
    if (from_voter) merge.reports.push_back({entry.id, !healthy});
    if (healthy && node->health != Health::kOnline && !entry.bus.host.empty() &&
        entry.bus != node->bus) {
      merge.moved.push_back(entry);
    }
    if (peer != nullptr && healthy && node->health == Health::kOnline && !peer->pinged) {
      peer->answered = std::max(peer->answered, now - entry.pong_age);
    }
  }
  return merge;
}

bool GossipEngine::RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const {
  return std::all_of(peers_.begin(), peers_.end(),
                     [known](const Peer& peer) { return known(peer.id); });
}

}  // namespace clusterkit
