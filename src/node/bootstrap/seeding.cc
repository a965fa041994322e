#include "node/bootstrap/seeding.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "clusterkit/describe.h"
#include "model/guest.h"
#include "model/zone.h"
#include "node/bootstrap/seeds.h"

namespace clusterkit {
namespace {

// A node, and what it has told.
struct Seeker {
  const NodeView* node;
  SeedTag tag;
};
using Nodes = std::vector<const NodeView*>;

// A node that has lost its disk is online by its former id, until that is suspected.
bool IsLiving(const NodeView& node) { return node.health == Health::kOnline && node.linked; }

// --- Founding ------------------------------------------------------------------------------------

uint64_t PledgeTo(const std::vector<Seeker>& founders) {
  uint64_t digest = 0;
  for (const Seeker& founder : founders) {
    for (const uint8_t byte : founder.node->id.bytes) {
      digest = (digest ^ byte ^ digest >> 32) * 0x100000001b3;
    }
  }
  return digest | 1;
}

// The nodes of each shard, with the primary first. Founders are dealt out like cards that were
// sorted by zone and host, so no shard gets a second node of a zone before all have one.
std::vector<Nodes> DealShards(std::vector<Seeker> founders, int copies) {
  std::erase_if(founders, [](const Seeker& one) { return one.node->voting == Voting::kWitness; });
  if (founders.empty()) return {};
  std::ranges::sort(founders, {}, [](const Seeker& one) {
    return std::make_tuple(ZoneKey(one.node->details), one.tag.host, one.node->bus.port,
                           one.node->id);
  });
  std::vector<Nodes> shards(std::max<size_t>(1, founders.size() / static_cast<size_t>(copies)));
  for (size_t i = 0; i < founders.size(); ++i)
    shards[i % shards.size()].push_back(founders[i].node);
  // The first nodes of all shards are in one zone, which must not have all primaries.
  for (size_t i = 0; i < shards.size(); ++i) {
    std::swap(shards[i].front(), shards[i][i % shards[i].size()]);
  }
  return shards;
}

// Primaries take their shares one after the other, and give nothing back. So the rule also
// completes a founding that another set of founders has begun.
SeedStep ShareOutSlots(const std::vector<Nodes>& shards, const ClusterView& view) {
  const std::vector<const NodeView*>& owners = view.slot_owners();
  const size_t lacking = shards.size() - std::min(shards.size(), owners.size());
  const auto is_idle = [](const Nodes& shard) { return shard.front()->slot_count == 0; };
  const NodeView* taker =
      lacking == 0 ? owners.front() : std::ranges::find_if(shards, is_idle)->front();
  const auto unowned = static_cast<size_t>(kSlotCount - view.slots().AssignedCount());
  if (unowned == 0) {
    return WaitForOthers{"the founders have shared out the slots, and wait for their record"};
  }
  if (taker != &view.self()) {
    return WaitForOthers{absl::StrCat("this node waits until the founder ", Describe(taker->client),
                                      " takes slots")};
  }
  SlotSet share;
  size_t wanted = std::max<size_t>(1, unowned / std::max<size_t>(1, lacking));
  for (SlotId slot{0}; wanted > 0; ++slot.value) {
    if (view.slots().OwnerOf(slot) != nullptr) continue;
    share.Add(slot);
    --wanted;
  }
  return TakeSlots{share};
}

// Empty: nothing keeps this node from a pledge to these founders.
std::string WhyNoPledge(const BootstrapState& state, const std::vector<Seeker>& founders) {
  int expect = 1;
  for (const auto& [node, tag] : founders) {
    if (tag.copies != state.told.copies) {
      return absl::StrCat("the founder ", Describe(node->client), " was told to keep ", tag.copies,
                          " copies, and this node ", state.told.copies,
                          ": start all founders with the same number");
    }
    expect = std::max(expect, tag.expect);
  }
  if (std::cmp_less(founders.size(), expect)) {
    return absl::StrCat("this node has found no cluster, and ", founders.size(), " of the ", expect,
                        " distinct nodes that a founding needs: start more nodes, correct the "
                        "seeds, or expect fewer (--expect)");
  }
  if (founders.size() == 1 && !state.is_seed) {
    return "this node is none of its seeds, and waits for one of them: start a seed, or list this "
           "node's own address if it is to found a cluster";
  }
  return state.listens ? "this node listens for a cluster before it founds one" : "";
}

SeedDecision FoundCluster(const BootstrapState& state, const ClusterView& view) {
  SeedTag tell = state.told;
  tell.pledge = 0;
  std::vector<Seeker> founders;
  std::vector<NodeId> failed;
  for (const auto& node : view.nodes()) {
    const std::optional<SeedTag> tag = node.get() == &view.self() ? tell : SeedTag::Of(*node);
    // Gossip brings a forgotten id back from a founder that still knows it. If each founder waited
    // for that id anew, they could pass it round for ever.
    const bool hearsay = !tag && !node->linked && std::ranges::count(state.forgotten, node->id) > 0;
    if (node->health != Health::kOnline || hearsay) {
      failed.push_back(node->id);
    } else if (tag) {
      founders.push_back({node.get(), *tag});
    } else {
      return {WaitForOthers{absl::StrCat(
                  "this node waits to hear from the node whose bus is at ", Describe(node->bus),
                  ": check that the two reach each other, and that it was started with seeds")},
              tell};
    }
  }
  if (std::string why = WhyNoPledge(state, founders); !why.empty()) {
    return {WaitForOthers{std::move(why)}, tell};
  }
  const std::vector<Nodes> shards = DealShards(founders, tell.copies);
  if (shards.empty()) {
    return {WaitForOthers{"all founders are witnesses: start a node that holds data"}, tell};
  }
  tell.pledge = PledgeTo(founders);
  // Nodes that come after the first slots were taken do not change the plan.
  if (view.slot_owners().empty()) {
    tell.follows.reset();
    for (const Nodes& shard : shards) {
      if (std::ranges::count(shard, &view.self()) > 0) tell.follows = shard.front()->id;
    }
  }
  // A founder that disagrees for long may have forgotten this node while it was away.
  MeetNodes others;
  for (const auto& [node, tag] : founders) {
    if (node != &view.self() && tag.pledge != tell.pledge) others.buses.push_back(node->bus);
  }
  if (!others.buses.empty()) {
    others.why = absl::StrCat("this node waits until the node whose bus is at ",
                              Describe(others.buses.front()), " has listened, and knows the same ",
                              founders.size(), " founders: all nodes must reach each other");
    return {std::move(others), tell};
  }
  if (!failed.empty()) return {ForgetNodes{std::move(failed)}, tell};
  return {ShareOutSlots(shards, view), tell};
}

// --- Following -----------------------------------------------------------------------------------

bool NeedsRelief(const NodeView& node) {
  // A guest only stands in until a new node comes.
  return IsGuest(node) || CannotDial(node);
}

// The living copies of each shard with slots, in the order of ClusterView::slot_owners().
class Copies {
 public:
  explicit Copies(const ClusterView& view) : view_(view), copies_(view.slot_owners().size()) {
    for (const auto& node : view.nodes()) {
      if (NeedsRelief(*node)) continue;
      if (const auto shard = IndexOf(node->id); shard && IsLiving(*node)) Add(*shard, *node);
    }
  }

  // Of the shard of this node. Empty: that has no slots.
  std::optional<size_t> IndexOf(const std::optional<NodeId>& id) const {
    const NodeView* node = id ? view_.Find(*id) : nullptr;
    for (size_t i = 0; node != nullptr && i < copies_.size(); ++i) {
      if (view_.slot_owners()[i]->shard == node->shard) return i;
    }
    return std::nullopt;
  }
  size_t Count(size_t shard) const { return copies_[shard].size(); }
  void Add(size_t shard, const NodeView& node) { copies_[shard].push_back(&node); }

  size_t NeediestFor(const NodeView& node) const {
    const auto need = [&](size_t shard) {
      const auto in_zone = [&](const NodeView* copy) {
        return ZoneKey(copy->details) == ZoneKey(node.details);
      };
      const auto on_host = [&](const NodeView* copy) { return copy->bus.host == node.bus.host; };
      return std::make_tuple(Count(shard), std::ranges::count_if(copies_[shard], in_zone),
                             std::ranges::count_if(copies_[shard], on_host),
                             view_.slot_owners()[shard]->shard);
    };
    size_t neediest = 0;
    for (size_t shard = 1; shard < copies_.size(); ++shard) {
      if (need(shard) < need(neediest)) neediest = shard;
    }
    return neediest;
  }

 private:
  const ClusterView& view_;
  std::vector<Nodes> copies_;
};

// Nodes that look for a place at once would all find the same shard. So each counts those that
// have told their choice, and leaves the first choice to the smaller ids. Empty: it is too early.
std::optional<size_t> ChooseShard(const BootstrapState& state, const ClusterView& view) {
  const size_t shards = view.slot_owners().size();
  if (shards == 1) return 0;
  const NodeView& self = view.self();
  std::vector<Seeker> rivals;
  size_t holders = 0;
  bool all_spoke = true;
  for (const auto& node : view.nodes()) {
    if (node->health != Health::kOnline || node->voting == Voting::kWitness) continue;
    if (IsGuest(*node)) continue;
    ++holders;
    if (node.get() == &self) continue;
    all_spoke = all_spoke && node->linked && node->safe_writes;
    const std::optional<SeedTag> tag = SeedTag::Of(*node);
    if (tag && node->linked && node->role == Role::kPrimary && node->slot_count == 0) {
      rivals.push_back({node.get(), *tag});
    }
  }
  Copies copies(view);
  const std::optional<size_t> meant = copies.IndexOf(state.told.follows);
  size_t ahead = meant ? copies.Count(*meant) : 0;
  for (const auto& [node, tag] : rivals) {
    const std::optional<size_t> shard = copies.IndexOf(tag.follows);
    if (shard) copies.Add(*shard, *node);
    if (shard == meant && node->id < self.id) ++ahead;
  }
  if (meant && ahead * shards < holders) return meant;
  if (state.patient && !all_spoke) return std::nullopt;
  for (const auto& [node, tag] : rivals) {
    if (node->id > self.id || copies.IndexOf(tag.follows)) continue;
    copies.Add(copies.NeediestFor(*node), *node);
  }
  return copies.NeediestFor(self);
}

SeedDecision FindPlace(const BootstrapState& state, const ClusterView& view) {
  const NodeView& self = view.self();
  SeedTag tell = state.told;
  tell.pledge = 0;
  if (view.record() != nullptr && !view.record()->member) {
    return {WaitForOthers{"this node has found its cluster, and waits to be admitted: a majority "
                          "of the voters must run"},
            tell};
  }
  if (self.role == Role::kReplica || self.slot_count > 0 || self.voting == Voting::kWitness) {
    return {HasItsPlace(), tell};
  }
  if (view.slots().AssignedCount() < kSlotCount) {
    return {WaitForOthers{"this node has found its cluster, and waits until all slots have owners"},
            tell};
  }
  const std::optional<size_t> shard = ChooseShard(state, view);
  if (!shard) return {WaitForOthers(), tell};
  tell.follows = view.slot_owners()[*shard]->id;
  return {FollowPrimary{*tell.follows}, tell};
}

}  // namespace

std::string SeedTag::ToText() const {
  return absl::StrCat(expect, " ", copies, " ", pledge, " ", follows ? follows->ToHex() : "-", " ",
                      host);
}

std::optional<SeedTag> SeedTag::Of(const NodeView& node) {
  const auto text = node.details.metadata.find(kSeekingKey);
  if (text == node.details.metadata.end()) return std::nullopt;
  // A later release may add words.
  const std::vector<std::string> words = absl::StrSplit(text->second, ' ');
  SeedTag tag;
  if (words.size() < 5 || !absl::SimpleAtoi(words[0], &tag.expect) ||
      !absl::SimpleAtoi(words[1], &tag.copies) || !absl::SimpleAtoi(words[2], &tag.pledge)) {
    return std::nullopt;
  }
  if (const auto id = NodeId::FromHex(words[3]); id.ok()) tag.follows = *id;
  tag.host = words[4];
  return tag;
}

// Founders with seeds hold no election and follow nobody before their metadata begins.
bool KnowsCluster(const ClusterView& view) {
  return view.record() != nullptr || std::ranges::any_of(view.nodes(), [](const auto& node) {
           return node->term.value != 0 || node->role == Role::kReplica;
         });
}

SeedDecision NextSeedStep(const BootstrapState& state, const ClusterView& view) {
  return KnowsCluster(view) ? FindPlace(state, view) : FoundCluster(state, view);
}

}  // namespace clusterkit
