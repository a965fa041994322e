#include "service/single/founding.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "clusterkit/describe.h"
#include "clusterkit/service/service.h"
#include "model/guest.h"

namespace clusterkit {
namespace {

const NodeView* FindByBus(const ClusterView& view, const Endpoint& bus) {
  for (const auto& node : view.nodes()) {
    if (node->bus == bus) return node.get();
  }
  return nullptr;
}

SlotSet ShareOf(size_t index, size_t shards) {
  const auto begin = [&](size_t i) { return static_cast<uint16_t>(kSlotCount * i / shards); };
  return SlotSet::Of({SlotId{begin(index)}, SlotId{static_cast<uint16_t>(begin(index + 1) - 1)}});
}

bool SomebodyOwns(const ClusterView& view, const SlotSet& slots) {
  bool owned = false;
  slots.ForEach([&](SlotId slot) { owned = owned || view.OwnerOf(slot) != nullptr; });
  return owned;
}

// Of the primaries with the fewest replicas the one with the smallest id. A guest counts as a copy
// that is missing. REQUIRES: one owns slots.
const NodeView* Neediest(const ClusterView& view) {
  std::map<NodeId, int> replicas;
  for (const auto& node : view.nodes()) {
    // A node that has lost its disk is still known by its former id.
    if (node->primary && node->health == Health::kOnline && node->linked && !IsGuest(*node) &&
        !CannotDial(*node))
      ++replicas[*node->primary];
    if (!node->primary && IsGuest(*node)) --replicas[node->id];
  }
  const std::vector<const NodeView*>& owners = view.slot_owners();
  return *std::min_element(owners.begin(), owners.end(), [&](auto* a, auto* b) {
    return std::pair(replicas[a->id], a->id) < std::pair(replicas[b->id], b->id);
  });
}

// A primary that fails before the record may have lost its disk, so that its shard has to begin
// anew. Its replica would wait for ever, and with all founders placed no shard begins.
FoundingStep FollowNeediest(const Founding& founding, const ClusterView& view) {
  const std::vector<const NodeView*>& owners = view.slot_owners();
  const auto failed = std::ranges::find(owners, Health::kFail, &NodeView::health);
  if (!founding.allow_record || view.record() != nullptr || failed == owners.end())
    return FollowPrimary{Neediest(view)->id};
  return WaitForOthers{absl::StrCat("this node waits for the failed primary whose bus is at ",
                                    Describe((*failed)->bus), ": start that node")};
}

// The founders that a node knows so far.
struct Roll {
  std::vector<const NodeView*> founders;  // In their order, if they are complete.
  bool complete = false;
  std::vector<Endpoint> strangers;  // No known node names itself so.
  std::string trouble;              // Why the founders are not complete.
};

// A node that gossip has named, or that is still starting, may have a tag that is unknown here.
bool HasSpoken(const NodeView& node) {
  const auto port = node.details.metadata.find(Service::kCopiesPort);
  const bool starts = port != node.details.metadata.end() && port->second == "0";
  return node.linked && !node.shard.IsZero() && !starts;
}

// A founder's place in its own list, and the length of that list.
std::optional<std::pair<size_t, size_t>> TagOf(const NodeView& node) {
  const auto tag = node.details.metadata.find(Service::kFounder);
  if (tag == node.details.metadata.end()) return std::nullopt;
  const std::pair<std::string, std::string> parts = absl::StrSplit(tag->second, '/');
  std::pair<size_t, size_t> place;
  if (!absl::SimpleAtoi(parts.first, &place.first)) return std::nullopt;
  if (!absl::SimpleAtoi(parts.second, &place.second)) return std::nullopt;
  return place;
}

Roll CallRoll(const std::vector<Endpoint>& list, const Endpoint& self, const ClusterView& view) {
  Roll roll;
  for (const Endpoint& bus : list) {
    if (bus != self && FindByBus(view, bus) == nullptr) roll.strangers.push_back(bus);
  }
  std::vector<std::pair<size_t, const NodeView*>> places;
  bool spoken = true;
  for (const auto& node : view.nodes()) {
    const bool own = node->id == view.self().id;
    const auto listed = std::find(list.begin(), list.end(), own ? self : node->bus);
    const auto tag = TagOf(*node);
    if (!tag && listed == list.end()) continue;
    if (tag && tag->second != list.size()) {
      roll.trouble = absl::StrCat("the founder ", Describe(node->client), " was given ",
                                  tag->second, " founders, and this node ", list.size(),
                                  ": start all founders with the same list");
      return roll;
    }
    spoken = spoken && (own || HasSpoken(*node));
    // A founder of release 0.1 has no tag, and was given the same order.
    places.emplace_back(tag ? tag->first : static_cast<size_t>(listed - list.begin()), node.get());
  }
  roll.complete = spoken && places.size() == list.size();
  std::sort(places.begin(), places.end(),
            [](const auto& a, const auto& b) { return a.first < b.first; });
  bool fit = true;
  for (const auto& [place, node] : places) {
    fit = fit && place == roll.founders.size();
    roll.founders.push_back(node);
  }
  if (!fit) {
    std::sort(roll.founders.begin(), roll.founders.end(),
              [](auto* a, auto* b) { return std::tie(a->bus, a->id) < std::tie(b->bus, b->id); });
  }
  if (places.size() > list.size()) {
    roll.trouble = absl::StrCat(places.size(),
                                " nodes take themselves for founders, and the list "
                                "has ",
                                list.size(), ": start all founders with the same list");
  } else if (!roll.strangers.empty()) {
    const auto name = [](std::string* out, const Endpoint& bus) { *out += Describe(bus); };
    roll.trouble = absl::StrCat("this node waits for the founders whose buses are at ",
                                absl::StrJoin(roll.strangers, ", ", name),
                                ": start them, or correct the list");
  }
  return roll;
}

// Founders that have only swapped their addresses are no more than the list has.
bool HasSurplusFounder(const Founding& founding, const ClusterView& view) {
  const std::vector<Endpoint>& list = founding.founders;
  return CallRoll(list, view.self().bus, view).founders.size() > list.size();
}

// Whether the founding is unfinished, and no node has a copy of what `lost` may have owned.
bool LeftNoCopy(const ClusterView& view, const NodeId& lost) {
  bool unfinished = false;
  for (const auto& node : view.nodes()) {
    if (node->id == lost || node->id == view.self().id) continue;
    if (!HasSpoken(*node) || node->primary == lost) return false;
    const bool waits = node->primary ? node->primary == view.self().id : node->slot_count == 0;
    unfinished = unfinished || (TagOf(*node) && waits);
  }
  return unfinished;
}

size_t CountNodes(const ClusterView& view, const ShardId& shard) {
  const auto in_shard = [&](const auto& node) { return node->shard == shard && !IsGuest(*node); };
  return static_cast<size_t>(std::count_if(view.nodes().begin(), view.nodes().end(), in_shard));
}

}  // namespace

std::optional<std::string> FounderTag(const Founding& founding, const Endpoint& self) {
  const std::vector<Endpoint>& list = founding.founders;
  const auto found = std::find(list.begin(), list.end(), self);
  if (found == list.end()) return std::nullopt;
  return absl::StrCat(found - list.begin(), "/", list.size());
}

std::vector<Endpoint> FoundersToMeetAgain(const Founding& founding, const ClusterView& view) {
  const auto reached = [&](const NodeId& id) { return view.Find(id)->linked; };
  if (std::count_if(view.voters().begin(), view.voters().end(), reached) >= view.Quorum())
    return {};
  std::vector<Endpoint> buses;
  for (const Endpoint& bus : founding.founders) {
    const NodeView* node = FindByBus(view, bus);
    if (node == nullptr || !node->linked) buses.push_back(bus);
  }
  return buses;
}

void NoteMissingFounders(const Founding& founding, const ClusterView& view,
                         std::set<Endpoint>& missing) {
  for (const Endpoint& bus : founding.founders) {
    const auto answers = [&](const auto& node) { return node->bus == bus && node->linked; };
    const NodeView* known = FindByBus(view, bus);
    if (std::ranges::any_of(view.nodes(), answers)) {
      missing.erase(bus);
    } else if (known != nullptr) {
      missing.insert(bus);
    }
  }
}

std::optional<NodeId> FormerSelf(const Founding& founding, const ClusterView& view) {
  if (!founding.allow_record) return std::nullopt;
  if (view.record() != nullptr || !TagOf(view.self())) return std::nullopt;
  if (!HasSurplusFounder(founding, view)) return std::nullopt;
  // Gossip tells no slots, so those that have no owner here may be the former self's.
  const bool covered = view.slots().AssignedCount() == kSlotCount;
  for (const auto& node : view.nodes()) {
    if (node->bus == view.self().bus && node->health == Health::kFail && node->slot_count == 0 &&
        (covered || LeftNoCopy(view, node->id)))
      return node->id;
  }
  return std::nullopt;
}

std::optional<NodeId> ReturnedPrimary(const Founding& founding, const ClusterView& view) {
  const NodeView& self = view.self();
  if (!founding.allow_record || view.record() != nullptr || !self.primary || self.term.value != 0)
    return std::nullopt;
  const NodeView* lost = view.Find(*self.primary);
  if (lost == nullptr || lost->health != Health::kFail) return std::nullopt;
  for (const auto& node : view.nodes()) {
    if (node.get() == lost || node->bus != lost->bus || !HasSpoken(*node) || !TagOf(*node))
      continue;
    // Tags are not stored, so a replica that has restarted does not know its lost primary's tag.
    if (TagOf(*lost) ? TagOf(*node) == TagOf(*lost) : HasSurplusFounder(founding, view))
      return node->id;
  }
  return std::nullopt;
}

absl::Status CheckFoundingSpares(const std::vector<Endpoint>& founders, const ClusterView& view,
                                 const NodeId& leaving) {
  const NodeView* node = view.Find(leaving);
  if (view.record() != nullptr || view.slots().AssignedCount() == kSlotCount || node == nullptr)
    return absl::OkStatus();
  const bool founds = TagOf(*node) || std::ranges::contains(founders, node->bus);
  // The former id of a founder that has lost its disk is what holds the founding up.
  const auto succeeds = [&](const auto& other) {
    return other->id != leaving && other->bus == node->bus &&
           (other->linked || other->id == view.self().id);
  };
  if (!founds || std::ranges::any_of(view.nodes(), succeeds)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the other founders wait for that node until all slots have an owner: start the founders "
      "that are away, with empty disks if their own are lost");
}

FoundingStep NextFoundingStep(const Founding& founding, const Endpoint& self,
                              const ClusterView& view) {
  if (view.self().role == Role::kReplica || view.self().slot_count > 0) {
    return HasItsPlace();
  }
  const Roll roll = CallRoll(founding.founders, self, view);
  // Who has met one node of a cluster knows all of them soon.
  if (view.node_count() == 1 && !roll.strangers.empty()) {
    return MeetNodes{roll.strangers, roll.trouble};
  }
  const bool covered = view.slots().AssignedCount() == kSlotCount;
  if (!FounderTag(founding, self)) {
    if (covered) return FollowNeediest(founding, view);
    return WaitForOthers{
        "this node is no founder, and waits until the founders have shared out the slots: if it "
        "is meant to be one, list its own address among them"};
  }
  if (!roll.complete) {
    if (covered && !founding.patient) return FollowNeediest(founding, view);
    // Once all slots have owners, gossip names every founder that is still a member. Meeting a
    // removed one would lift its ban at this node only, and the nodes could not agree on a record.
    if (!covered && !roll.strangers.empty()) return MeetNodes{roll.strangers, roll.trouble};
    return WaitForOthers{roll.trouble};
  }
  const std::vector<const NodeView*>& founders = roll.founders;
  const size_t shards =
      std::max<size_t>(1, founders.size() / static_cast<size_t>(std::max(1, founding.copies)));
  const auto index = static_cast<size_t>(std::find(founders.begin(), founders.end(), &view.self()) -
                                         founders.begin());
  if (index < shards) {
    const SlotSet share = ShareOf(index, shards);
    if (!SomebodyOwns(view, share)) {
      return founding.listens ? FoundingStep(WaitForOthers()) : TakeSlots{share};
    }
  } else if (const NodeView* primary = founders[(index + index / shards) % shards];
             primary->slot_count > 0) {
    // Founders that all looked for the fewest copies at once would all find the same shard.
    const bool has_room = CountNodes(view, primary->shard) * shards < founders.size();
    if (has_room || !covered) return FollowPrimary{primary->id};
  }
  // If the slots all have owners, this cluster is older than the node.
  if (covered) return FollowNeediest(founding, view);
  return WaitForOthers();
}

}  // namespace clusterkit
