#include "core/seeds/seekers.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "core/connections.h"
#include "core/peers.h"
#include "core/seeds/seed_dialer.h"
#include "engine/membership/membership.h"
#include "model/notice_words.h"
#include "model/zone.h"

namespace clusterkit::record {

Seekers::Seekers(const Platform& platform, std::optional<Heritage> heritage)
    : Part(platform), platform_(platform), heritage_(std::move(heritage)) {}

// --- Peers ---------------------------------------------------------------------------------------

bool Seekers::OnNote(const NodeId& from, const Note& note) {
  Peer& peer = peers_[from];
  const uint64_t incarnation = table_.facts(from).incarnation;
  if (peer.incarnation == incarnation && note.serial < peer.serial) return false;
  peer = {incarnation, note.serial};
  // A peer that has yet to know this node cannot have counted it.
  if (note.seeking) peer.seeking = note.knows_receiver ? *note.seeking : Seeking();
  if (note.clock) peer.clock = TokenClock{*note.clock, now_};
  peer.ballot = note.ballot;
  peer.cluster = note.consensus ? note.consensus->cluster : 0;
  peer.has_metadata = note.report.has_value();
  peer.knows_this_node = note.knows_receiver;
  return true;
}

bool Seekers::IsReached(const NodeId& peer) const {
  const KnownNode* node = table_.Find(peer);
  return node != nullptr && node->linked && node->health == Health::kOnline &&
         peers_.contains(peer);
}

bool Seekers::IsSeeker(const NodeId& peer) const {
  if (!IsReached(peer)) return false;
  const std::optional<Seeking>& seeking = peers_.at(peer).seeking;
  return seeking && !seeking->proposer.IsZero();
}

bool Seekers::IsOlderSeeker(const NodeId& peer) const {
  return IsReached(peer) && !peers_.at(peer).seeking && peers_.at(peer).cluster == 0 &&
         table_.Find(peer)->details.metadata.contains(kSeekingKey);
}

bool Seekers::ReachesOlderSeeker() const {
  return std::ranges::any_of(peers_,
                             [this](const auto& peer) { return IsOlderSeeker(peer.first); });
}

bool Seekers::Backs(const NodeId& proposer) const { return backed_.contains(proposer); }

bool Seekers::IsUnknownTo(const NodeId& peer) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && !found->second.knows_this_node;
}

bool Seekers::HasSealed(const NodeId& peer, uint64_t cluster) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second.cluster == cluster;
}

void Seekers::LinkTo(const NodeId& node, const Endpoint& bus) {
  if (table_.Find(node) != nullptr || table_.size() >= options_.max_nodes) return;
  KnownNode known;
  known.id = node;
  known.bus = bus;
  platform_.membership.Introduce(node);
  platform_.peers.Add(std::move(known), NodeAdded::By::kGossip);
  platform_.connections.DialDue();
}

// --- This node -----------------------------------------------------------------------------------

bool Seekers::Review() {
  const SeedBook& book = platform_.seeds.book();
  Seeking next{table_.self_id(), self().bus, 0, static_cast<uint64_t>(book.seeds()->copies)};
  const Seeking* least = nullptr;
  for (const auto& [id, peer] : peers_) {
    if (!IsSeeker(id)) continue;
    if (id < next.proposer) next = {id, table_.Find(id)->bus, 0, next.copies};
    if (least == nullptr || peer.seeking->proposer < least->proposer) least = &*peer.seeking;
  }
  if (least != nullptr && least->proposer < next.proposer)
    LinkTo(least->proposer, least->proposer_bus);
  objection_ = FindObjection();
  // A cluster may still answer at a seed, or dial this node.
  const Instant long_ago = now_ - options_.HandshakeTimeout();
  if (!listens_since_) listens_since_ = now_;
  const bool listens = *listens_since_ > long_ago || book.HasNewsSince(long_ago);
  if (!listens && objection_.empty()) next.needs = needs_;
  absl::erase_if(backed_, [&](const auto& backed) { return listens || backed.second < long_ago; });
  if (next.needs > 0) backed_[next.proposer] = now_;
  return std::exchange(own_, std::move(next)) != own_;
}

std::string Seekers::FindObjection() {
  const auto seeks = [this](const NodeId& id) { return IsSeeker(id) || IsOlderSeeker(id); };
  SeedBook::Prospect prospect = platform_.seeds.book().Survey(seeks);
  needs_ = prospect.needs;
  for (const auto& [id, peer] : peers_) {
    if (!IsReached(id)) continue;
    if (peer.has_metadata) {
      listens_since_ = now_;
      return absl::StrCat("the node at ", clusterkit::Describe(table_.Find(id)->client),
                          " knows of a cluster, and this node waits to reach a member of it");
    }
    const auto copies = static_cast<uint64_t>(platform_.seeds.book().seeds()->copies);
    if (IsSeeker(id) && peer.seeking->copies != copies) {
      return absl::StrCat("the node at ", clusterkit::Describe(table_.Find(id)->client),
                          " was told to keep ", peer.seeking->copies, " copies, and this node ",
                          copies, ": start all nodes with the same --copies");
    }
  }
  return std::move(prospect.objection);
}

// --- The proposer --------------------------------------------------------------------------------

std::vector<NodeId> Seekers::Followers() const {
  std::vector<NodeId> followers;
  for (const auto& [id, peer] : peers_) {
    if (IsSeeker(id) && peer.seeking->proposer == table_.self_id() &&
        followers.size() + 1 < std::min(options_.max_nodes, kMaxMembers))
      followers.push_back(id);
  }
  return followers;
}

std::string Seekers::WhyNotWith(const std::vector<NodeId>& followers) const {
  uint64_t needs = needs_, count = followers.size() + 1;
  for (const NodeId& id : followers) needs = std::max(needs, peers_.at(id).seeking->needs);
  for (const auto& [id, peer] : peers_) count += IsOlderSeeker(id) ? 1 : 0;
  if (count < needs) {
    return absl::StrCat("this node has found no cluster, and only ", count, " of the ", needs,
                        " distinct nodes that a bootstrap needs have met: start more nodes, "
                        "correct the seeds, or expect fewer (--expect)");
  }
  if (count == 1 && !platform_.seeds.book().ListsSelf()) {
    return "this node is none of its seeds, and waits for one of them: start a seed, or list this "
           "node's own address if it is to bootstrap a cluster";
  }
  if (own_.needs == 0) {
    return absl::StrCat(kBootstrapGoesOn,
                        "this node listens for an existing cluster before it bootstraps one");
  }
  bool has_holder = self().voting != Voting::kWitness;
  for (const NodeId& id : followers) {
    const KnownNode& node = *table_.Find(id);
    has_holder = has_holder || node.voting != Voting::kWitness;
    if (peers_.at(id).seeking->needs > 0) continue;
    return absl::StrCat(kBootstrapGoesOn, "this node waits until the node at ",
                        clusterkit::Describe(node.client),
                        " is ready for a bootstrap; if this lasts, see the log of that node");
  }
  return has_holder ? "" : "all new nodes are witnesses: start a node that holds data";
}

std::string Seekers::WhyNoFounding() const {
  if (!objection_.empty()) return objection_;
  if (own_.proposer == table_.self_id()) return WhyNotWith(Followers());
  std::vector<NodeId> reached;
  for (const auto& [id, peer] : peers_) {
    if (IsSeeker(id)) reached.push_back(id);
  }
  if (std::string why = WhyNotWith(reached); !why.empty()) return why;
  return absl::StrCat("this node waits until the node whose bus is at ",
                      clusterkit::Describe(own_.proposer_bus),
                      " bootstraps a cluster: all new nodes must reach that node");
}

std::optional<Seekers::Plan> Seekers::PlanFounding(const Ballot& own_ballot) const {
  if (own_.proposer != table_.self_id() || own_.needs == 0) return std::nullopt;
  const std::vector<NodeId> followers = Followers();
  if (!WhyNotWith(followers).empty()) return std::nullopt;
  Plan plan = PlanWith(followers);
  plan.charter.ballot.round = std::max(plan.charter.ballot.round, own_ballot.round + 1);
  return plan;
}

Seekers::Plan Seekers::PlanWith(const std::vector<NodeId>& followers) const {
  Plan plan;
  const auto add = [&](const KnownNode& node) {
    plan.founders.push_back({{{node.id, kFoundingLife},
                              node.shard,
                              node.bus,
                              node.client,
                              node.voting == Voting::kWitness},
                             ZoneKey(node.details)});
  };
  add(self());
  std::optional<Heritage> known = heritage_;
  std::vector<uint64_t> clocks{platform_.process.Clock()};
  Charter& charter = plan.charter;
  charter.ballot.round = 1;
  for (const NodeId& id : followers) {
    const Peer& peer = peers_.at(id);
    add(*table_.Find(id));
    if (peer.seeking->heritage) known = Combine(known, *peer.seeking->heritage);
    if (peer.clock) clocks.push_back(peer.clock->Read(now_));
    charter.ballot.round = std::max(charter.ballot.round, peer.ballot.round + 1);
  }
  charter.token_base = AgreedTime(std::move(clocks));
  charter.founded_at = std::max<uint64_t>(charter.token_base, 1);
  if (!known) return plan;
  charter.token_base = std::max(charter.token_base, known->token + kEpochGap);
  charter.config = CarriedOver(known->config);
  return plan;
}

}  // namespace clusterkit::record
