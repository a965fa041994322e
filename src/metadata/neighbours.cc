#include "metadata/neighbours.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/job.h"
#include "membership/outbox.h"
#include "membership/peers.h"
#include "metadata/pace.h"

namespace clusterkit::metadata {

Neighbours::Neighbours(const Parts& parts, const MetadataStore& metadata)
    : Part(parts), parts_(parts), metadata_(metadata) {
  OnApplied();
}

bool Neighbours::IsFar(const NodeId& node) const {
  return !all_ && !needed_.contains(node) && metadata_.content().members.Find(node) != nullptr;
}

std::vector<NodeId> Neighbours::Concerned(const NodeId& node) const {
  // No replica waits for the news of a failed member, but the voters do.
  if (!metadata_.content().sparse) return options_.group ? table_.Near() : std::vector<NodeId>();
  std::vector<NodeId> nodes;
  std::ranges::set_union(metadata_.index().Around(node), voters_, std::back_inserter(nodes));
  return nodes;
}

std::vector<NodeId> Neighbours::OnApplied() {
  const Content& content = metadata_.content();
  const std::shared_ptr<const Content> before =
      std::exchange(followed_, metadata_.applied().content);
  Choose();
  std::vector<NodeId> concerned;
  if (!content.sparse || !votes_) return concerned;
  content.members.ForEachChange(before->members, [&](const Member* was, const Member* is) {
    concerned.push_back(ListKey(is != nullptr ? *is : *was));
  });
  content.hosted.ForEachChange(before->hosted, [&](const Replica* was, const Replica* is) {
    concerned.push_back((is != nullptr ? is : was)->id.node);
  });
  content.shards.ForEachChange(before->shards,
                               [&](const ShardDescriptor* was, const ShardDescriptor* is) {
                                 const std::vector<NodeId> nodes =
                                     metadata_.index().NodesOf(ListKey(is != nullptr ? *is : *was));
                                 concerned.insert(concerned.end(), nodes.begin(), nodes.end());
                               });
  return concerned;
}

void Neighbours::Choose() {
  const Content& content = metadata_.content();
  const NodeId& own = table_.self_id();
  must_choose_ = false;
  must_relink_ = true;
  // A node that has lost its storage id may get it back, so voters count by their ids alone.
  absl::btree_set<NodeId> voters;
  const Version* accepted = metadata_.raft_driver().state().accepted.get();
  for (const Version* version : {&metadata_.applied(), accepted, metadata_.shown()}) {
    if (version == nullptr) continue;
    for (const MemberId& voter : version->voters) voters.insert(voter.node);
  }
  voters_.assign(voters.begin(), voters.end());
  absl::erase_if(last_gossiped_, [&](const auto& entry) { return !voters.contains(entry.first); });
  votes_ = voters.contains(own);
  if (!all_) all_since_ = now_;
  all_ = !content.sparse || votes_ || now_ < surveys_until_;
  parts_.heartbeats.SetSparse(content.sparse);
  // Without a swap, one of three voters is replaced only when a spare has saved the last version.
  const auto reached = [this](const MemberId& voter) { return metadata_.Reaches(voter); };
  const VoterList& ids = metadata_.applied().voters;
  const bool needs_spare = ids.size() == 3 && std::ranges::count_if(ids, reached) == 2;
  const absl::Duration usual = SavePause(content.sparse ? content.members.size() : 0, options_);
  parts_.outbox.SetSavePause(needs_spare ? std::min(WavePause(content), usual) : usual);
  const int share = votes_ ? 0 : own.bytes.back();
  parts_.connections.SetCrowded(voters_, DialSpread(content) * share / 256);
  needed_ = std::move(voters);
  if (all_) return;
  for (const NodeId& id : metadata_.index().Around(own)) needed_.insert(id);
  for (const NodeId& id : content.RingAround(own)) needed_.insert(id);
  // A node that is no member goes on following its shard.
  for (const NodeId& id : metadata_.index().NodesOf(self().shard)) needed_.insert(id);
  if (self().primary) needed_.insert(*self().primary);
  const OpenSlots& open = *job_->data().open_slots;
  // A reshard comes back to its peers, so their links outlast the marks.
  for (const auto& [slot, mark] : open.marks()) Keep(mark.peer);
  if (open.plan()) Keep(open.plan()->target);
  for (const auto& [id, until] : contacts_) needed_.insert(id);
  needed_.insert(searched_.begin(), searched_.end());
}

void Neighbours::End() {
  parts_.heartbeats.SetSparse(false);
  parts_.outbox.SetSavePause(absl::ZeroDuration());
  parts_.connections.SetCrowded({}, absl::ZeroDuration());
}

void Neighbours::Keep(const NodeId& member) {
  contacts_[member] = now_ + 2 * options_.node_timeout;
}

void Neighbours::Contact(const NodeId& member) {
  if (all_) return;
  Keep(member);
  must_choose_ = must_choose_ || !needed_.contains(member);
}

bool Neighbours::Survey() {
  if (!metadata_.content().sparse) return true;
  // Between two questions an operator's tool may wait for seconds for nodes that are lost.
  surveys_until_ = now_ + std::max(4 * options_.node_timeout, absl::Seconds(15));
  if (!all_) {
    // No input settles after a command that is refused, so the next tick does the rest.
    must_choose_ = true;
    return false;
  }
  // Until then the health of a member may be what a voter said long ago.
  const bool judged = now_ - all_since_ >= options_.node_timeout;
  const auto is_known = [&](const NodeId& id) {
    return table_.Find(id)->health == Health::kOnline ? table_.facts(id).heard : judged;
  };
  return std::ranges::all_of(table_.Near(), is_known) && !metadata_.raft_driver().raft().IsBehind();
}

// The voters that this node knows may have moved, or have been replaced, while it was away.
void Neighbours::Search() {
  searches_ = metadata_.content().sparse && !metadata_.ReachesMajority();
  if (!searches_) {
    next_search_ = now_ + options_.RoundLength();
    must_choose_ = must_choose_ || !searched_.empty();
    searched_.clear();
  }
  if (now_ < next_search_ || all_) return;
  next_search_ = now_ + std::max(options_.node_timeout / 2, options_.RoundLength());
  searched_.clear();
  const SharedList<Member>& members = metadata_.content().members;
  for (int i = 0; i < kSearched; ++i)
    searched_.push_back(members.At(parts_.process.rng.Below(members.size())).id.node);
  must_choose_ = true;
}

void Neighbours::OnCron() {
  Search();
  const size_t before = contacts_.size();
  // A seed that has answered may be the only node to hear where the voters are now.
  if (!searches_)
    absl::erase_if(contacts_, [this](const auto& contact) { return now_ >= contact.second; });
  const bool surveyed = surveys_until_ != Instant::InfinitePast() && now_ >= surveys_until_;
  if (surveyed) surveys_until_ = Instant::InfinitePast();
  must_choose_ = must_choose_ || surveyed || contacts_.size() != before;
}

std::vector<NodeId> Neighbours::Advance() {
  const Version* shown = metadata_.shown();
  const std::tuple by(metadata_.raft_driver().state().accepted->stamp,
                      shown != nullptr ? shown->stamp : Stamp(), job_->data().open_slots,
                      self().details_digest);
  if (std::exchange(chosen_by_, by) != by || must_choose_) Choose();
  if (!std::exchange(must_relink_, false)) return {};
  std::vector<NodeId> peers;
  if (!all_) {
    peers = table_.Near();
    peers.insert(peers.end(), needed_.begin(), needed_.end());
  } else if (table_.near_count() + 1 < table_.size()) {
    peers = table_.Peers();
  }
  std::vector<NodeId> changed;
  for (const NodeId& id : peers) {
    const KnownNode* node = table_.Find(id);
    if (node == nullptr || node == &self() || node->far == IsFar(id)) continue;
    parts_.peers.SetFar(id, !node->far);
    changed.push_back(id);
  }
  parts_.connections.DialDue();
  return changed;
}

std::vector<GossipEntry> Neighbours::GossipFor(const NodeId& peer, bool peer_searches) {
  std::vector<GossipEntry> entries;

  const auto tell = [&](const KnownNode& node) {
    if (node.id == peer || node.bus.host.empty() || node.bus.port == 0) return;
    // The age is so great that it puts off no ping.
    entries.push_back(
        {node.id, node.bus, node.client, node.role, node.health, absl::Hours(1), node.voting});
  };
  // A peer without bulletins may have no other way to learn that a voter has moved. A new node
  // needs the controller's address in order to become a member. A peer that reaches no majority
  // also hears which voters are PFAIL or FAIL here, or health::VotersAreThere() would count them.
  const bool lacks_bulletins = peer_searches || metadata_.content().Find(peer) == nullptr;
  for (const NodeId& id : lacks_bulletins ? voters_ : std::vector<NodeId>()) {
    const KnownNode* node = table_.Find(id);
    if (node == nullptr) continue;
    if (node->health == Health::kOnline ? node->linked : peer_searches) tell(*node);
  }
  // Voters tell each other of a suspicion at once. This repeats it, because reports expire.
  if (!votes_ || !std::ranges::binary_search(voters_, peer)) return entries;
  View();
  const absl::btree_set<NodeId>& troubled = table_.troubled();
  auto next = troubled.upper_bound(last_gossiped_[peer]);
  for (size_t left = std::min(troubled.size(), kMostGossip); left > 0; --left, ++next) {
    if (next == troubled.end()) next = troubled.begin();
    last_gossiped_[peer] = *next;
    const KnownNode& node = *table_.Find(*next);
    if (node.health != Health::kOnline) tell(node);
  }
  return entries;
}

}  // namespace clusterkit::metadata
