#include "base/check.h"
#include "base/successor_rank.h"
#include "base/visits.h"
#include "membership/job_details.h"
#include "membership/node_table.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace clusterkit {

bool KnownNode::SetDetails(NodeDetails to) {
  const NodeDetails before = std::exchange(details, std::move(to));
  details_digest = details.Digest();
  job = JobsPart(details);
  return ProgramsPart(before) != ProgramsPart(details);
}

NodeTable::NodeTable(KnownNode self, uint64_t edits) : self_(self.id), edits_(edits + 1) {
  std::unique_ptr<Entry>& entry = nodes_[self_];
  entry = std::make_unique<Entry>();
  entry->node = std::move(self);
  self_entry_ = entry.get();
  Outdate(*entry);
}

NodeTable::Entry* NodeTable::Lookup(const NodeId& id) const {
  CountVisits(1);
  Entry*& recent = recent_[id.bytes.back()];
  if (recent != nullptr && recent->node.id == id) return recent;
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : recent = found->second.get();
}

NodeTable::Entry& NodeTable::At(const NodeId& id) const {
  Entry* entry = Lookup(id);
  CLUSTERKIT_CHECK(entry != nullptr);
  return *entry;
}

const KnownNode* NodeTable::Find(const NodeId& id) const {
  const Entry* entry = Lookup(id);
  return entry == nullptr ? nullptr : &entry->node;
}

void NodeTable::ForEach(absl::FunctionRef<void(const KnownNode&)> visit) const {
  CountVisits(size());
  for (const auto& [id, entry] : nodes_) visit(entry->node);
}

PeerFacts& NodeTable::facts(const NodeId& id) {
  std::unique_ptr<PeerFacts>& facts = At(id).facts;
  if (facts == nullptr) facts = std::make_unique<PeerFacts>();
  return *facts;
}

const PeerFacts& NodeTable::facts(const NodeId& id) const {
  static const auto* const none = new PeerFacts();
  const std::unique_ptr<PeerFacts>& facts = At(id).facts;
  return facts != nullptr ? *facts : *none;
}

std::vector<NodeId> NodeTable::Near() const {
  CountVisits(near_.size());
  return {near_.begin(), near_.end()};
}

std::vector<NodeId> NodeTable::Ids() const {
  CountVisits(size());
  std::vector<NodeId> ids;
  ids.reserve(nodes_.size());
  for (const auto& [id, entry] : nodes_) ids.push_back(id);
  return ids;
}

std::vector<NodeId> NodeTable::Peers() const {
  CountVisits(size());
  std::vector<NodeId> ids;
  ids.reserve(nodes_.size());
  for (const auto& [id, entry] : nodes_) {
    if (id != self_) ids.push_back(id);
  }
  return ids;
}

void NodeTable::Add(KnownNode node) {
  NodeId id = node.id;
  std::unique_ptr<Entry>& entry = nodes_[id];
  if (entry == nullptr) entry = std::make_unique<Entry>();
  entry->node = std::move(node);
  if (!entry->node.far && id != self_) near_.insert(id);
  Outdate(*entry);
  ++generation_;
}

void NodeTable::Remove(const NodeId& id) {
  if (slots_->CountOf(id) > 0) EditSlots(SlotSet()).Release(id);
  Outdate(*nodes_.at(id));
  ++generation_;
  near_.erase(id);
  recent_[id.bytes.back()] = nullptr;
  nodes_.erase(id);
}

void NodeTable::Outdate(Entry& entry) {
  if (!std::exchange(entry.outdated, true)) outdated_.push_back(entry.node.id);
  ++edits_;
  last_edits_.push_back(entry.node.id);
  while (last_edits_.size() > 4 * near_.size() + 64) last_edits_.pop_front();
  view_outdated_ = true;
}

KnownNode& NodeTable::Edit(const NodeId& id, bool config) {
  Entry& entry = At(id);
  Outdate(entry);
  if (config) ++generation_;
  return entry.node;
}

void NodeTable::SetFar(const NodeId& id, bool far) {
  Edit(id).far = far;
  if (far) {
    near_.erase(id);
  } else {
    near_.insert(id);
  }
}

std::optional<std::vector<NodeId>> NodeTable::EditedSince(uint64_t since) const {
  const uint64_t count = edits_ - since;
  if (count > last_edits_.size()) return std::nullopt;
  CountVisits(count);
  std::vector<NodeId> ids(last_edits_.end() - static_cast<ptrdiff_t>(count), last_edits_.end());
  std::ranges::sort(ids);
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

SlotMap& NodeTable::EditSlots() {
  slots_changed_ = true;
  return EditSlots(SlotSet());
}

SlotMap& NodeTable::EditSlots(const SlotSet& slots, const std::optional<NodeId>& to) {
  const NodeId* last = nullptr;
  slots.ForEach([&](SlotId slot) {
    const NodeId* owner = slots_->OwnerOf(slot);
    if (owner != nullptr && std::exchange(last, owner) != owner) Edit(*owner);
  });
  if (to) Edit(*to);
  if (slots_shared_) {
    slots_ = std::make_shared<SlotMap>(*slots_);
    slots_shared_ = false;
  }
  view_outdated_ = true;
  ++generation_;
  return *slots_;
}

const SlotSet* NodeTable::PresentClaim(const NodeId& id) const {
  const PeerFacts& said = facts(id);
  return said.claim && said.settled_epoch == Find(id)->config_epoch ? &*said.claim : nullptr;
}

bool NodeTable::HasRenounced(const NodeId& id, SlotId slot) const {
  const SlotSet* claim = PresentClaim(id);
  return claim != nullptr && !claim->Contains(slot);
}

SlotSet NodeTable::CarryOver(const NodeId& id) const {
  SlotSet left = slots_->SlotsOf(id);
  if (const SlotSet* claim = PresentClaim(id)) {
    SlotSet renounced = left;
    renounced.Remove(*claim);
    left.Remove(renounced);
  }
  return left;
}

bool NodeTable::IsBetterSuccessor(const NodeId& node, const NodeId& than) const {
  const auto rank_of = [this](const NodeId& id) {
    return SuccessorRank::Of(facts(id).progress, Find(id)->replica_priority);
  };
  return rank_of(node).Precedes(rank_of(than));
}

const SlotSet& NodeTable::OwnSlots() const {
  if (own_slots_generation_ != generation_) {
    own_slots_ = slots_->SlotsOf(self_);
    owns_slots_ = !own_slots_.Empty();
    own_digest_ = own_slots_.Digest();
    own_slots_generation_ = generation_;
  }
  return own_slots_;
}

bool NodeTable::OwnsSlots() const {
  OwnSlots();
  return owns_slots_;
}

uint64_t NodeTable::OwnDigest() const {
  OwnSlots();
  return own_digest_;
}

Epoch NodeTable::ConfigEpochOf(const NodeId& id) const {
  const KnownNode* node = Find(id);
  return node == nullptr ? Epoch{} : node->config_epoch;
}

Epoch NodeTable::EpochAgainst(const NodeId& owner, const NodeId& claimant) const {
  const KnownNode* holds = Find(owner);
  const KnownNode* claims = Find(claimant);
  if (holds == nullptr || claims == nullptr) return ConfigEpochOf(owner);
  if (holds->shard != claims->shard || holds->term == claims->term) return holds->config_epoch;
  return holds->term > claims->term ? Epoch{UINT64_MAX} : Epoch{};
}

// Brings the entry of `shown_`, and what is kept about all entries, up to date.
void NodeTable::Show(const NodeId& id) {
  const auto* found = std::as_const(shown_).Find(id);
  const std::shared_ptr<const NodeView> before = found != nullptr ? *found : nullptr;
  troubled_.erase(id);
  of_shard_.erase(id);
  Entry* entry = Lookup(id);
  if (entry == nullptr) {
    shown_.Erase(id);
    return Index(before.get(), nullptr, /*far=*/false);
  }
  entry->outdated = false;
  const KnownNode& node = entry->node;
  auto view = std::make_shared<NodeView>();
  view->id = node.id;
  view->shard = node.shard;
  view->bus = node.bus;
  view->client = node.client;
  view->role = node.role;
  view->voting = node.voting;
  view->primary = node.primary;
  view->health = node.health;
  view->config_epoch = node.config_epoch;
  view->term = node.term;
  view->voter_turn = node.voter_turn;
  view->safe_writes = node.safe_writes;
  view->no_failover = node.no_failover;
  view->replica_priority = node.replica_priority;
  view->linked = node.linked || id == self_;
  view->slot_count = slots_->CountOf(id);
  view->details = ProgramsPart(node.details);
  view->job = node.job;
  if (node.shard == self().shard || node.primary == self_) of_shard_.insert(id);
  if (!node.far && (!view->linked || view->health != Health::kOnline)) troubled_.insert(id);
  Index(before.get(), shown_.Insert(std::move(view)).get(), node.far);
}

void NodeTable::Index(const NodeView* was, const NodeView* is, bool far) {
  const auto seat = [](const NodeView* node) {
    const bool votes = node != nullptr && VotesByGossip(*node);
    return votes ? std::optional(std::tuple(node->shard, node->role, node->term, node->voter_turn,
                                            node->safe_writes))
                 : std::nullopt;
  };
  other_voters_ = other_voters_ || seat(was) != seat(is);
  if (was != nullptr) {
    failed_owners_ -= IsFailedOwner(*was) ? 1 : 0;
    online_voters_ -= VotesByGossip(*was) && was->health == Health::kOnline ? 1 : 0;
    by_shard_.erase({was->shard, was->id});
    if (was->primary) by_primary_.erase({*was->primary, was->id});
  }
  if (is != nullptr) {
    failed_owners_ += IsFailedOwner(*is) ? 1 : 0;
    online_voters_ += VotesByGossip(*is) && is->health == Health::kOnline ? 1 : 0;
    if (!far) by_shard_.emplace(is->shard, is->id);
    if (!far && is->primary) by_primary_.emplace(*is->primary, is->id);
  }
  if (was != nullptr && contested_.contains(was->shard)) JudgeShard(was->shard);
  if (is != nullptr && !far && IsOwner(*is) && !is->shard.IsZero()) JudgeShard(is->shard);
}

void NodeTable::JudgeShard(const ShardId& shard) {
  const auto owns = [](const NodeView* node) { return IsOwner(*node); };
  if (std::ranges::count_if(NodesOf(shard), owns) > 1) {
    contested_.insert(shard);
  } else {
    contested_.erase(shard);
  }
}

template <typename Key>
std::vector<const NodeView*> NodeTable::Shown(const absl::btree_set<std::pair<Key, NodeId>>& index,
                                              const Key& key) const {
  std::vector<const NodeView*> nodes;
  for (auto at = index.lower_bound({key, {}}); at != index.end() && at->first == key; ++at)
    nodes.push_back(shown_.Find(at->second)->get());
  return nodes;
}

std::vector<const NodeView*> NodeTable::NodesOf(const ShardId& shard) const {
  return Shown(by_shard_, shard);
}

std::vector<const NodeView*> NodeTable::ReplicasOf(const NodeId& primary) const {
  return Shown(by_primary_, primary);
}

const NodeView* NodeTable::PrimaryOf(const ShardId& shard) const {
  const NodeView* best = nullptr;
  for (const NodeView* node : NodesOf(shard)) {
    if (IsOwner(*node) && (best == nullptr || LeadsBefore(*node, *best))) best = node;
  }
  return best;
}

std::shared_ptr<const ViewedNodes> NodeTable::ViewNodes(uint64_t version) {
  const bool other_shard = viewed_ != nullptr && viewed_->self->shard != self().shard;
  if (std::exchange(slots_changed_, false) || other_shard) {
    for (const auto& node : std::as_const(shown_)) {
      const bool concerned = node->shard == self().shard || of_shard_.contains(node->id);
      if ((other_shard && concerned) || node->slot_count != slots_->CountOf(node->id))
        outdated_.push_back(node->id);
    }
  }
  for (const NodeId& id : std::exchange(outdated_, {})) Show(id);
  auto viewed = std::make_shared<ViewedNodes>();
  viewed->all = shown_;
  viewed->slots = slots_;
  viewed->failed_owners = failed_owners_;
  viewed->online_voters = online_voters_;
  if (std::exchange(other_voters_, false)) {
    auto voters = std::make_shared<ViewedNodes::Voters>();
    voters->since = version;
    viewed->voters = std::move(voters);
  } else {
    viewed->voters = viewed_->voters;
  }
  for (const NodeId& id : of_shard_) {
    viewed->of_shard.push_back(std::as_const(shown_).Find(id)->get());
    if (id == self_) viewed->self = viewed->of_shard.back();
  }
  slots_shared_ = true;
  return viewed;
}

std::shared_ptr<const ClusterView> NodeTable::BuildView(uint64_t version, OwnSituation own) {
  if (std::exchange(view_outdated_, false)) viewed_ = ViewNodes(version);
  return std::make_shared<ClusterView>(ClusterView(version, viewed_, std::move(own)));
}

}  // namespace clusterkit
