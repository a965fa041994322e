#include "service/migration/merge.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "metadata/control_message.h"
#include "service/storage/bookmark.h"
#include "service/storage/copy_disk.h"
#include "service/storage/slot_ledger.h"

namespace clusterkit::migration {
namespace {

constexpr char kOrRecover[] =
    ". If that is impossible, start the cluster with release 0.4.0, repair it there, and run "
    "clusterkit-ctl backup";

absl::Status Refusal(const auto&... why) {
  return absl::FailedPreconditionError(absl::StrCat(why...));
}

std::string NameOf(const ShardId& shard) { return shard.ToHex().substr(0, 8); }

// What the cluster had decided when it stopped.
struct Decisions {
  std::map<ShardId, CopySet> in_sync;
  std::vector<std::optional<ShardId>> owners = std::vector<std::optional<ShardId>>(kSlotCount);
  bool recorded = false;  // In metadata. Gossip may not have spread the last move of a slot.
};

// The addresses of those of `nodes` that have no export.
std::vector<std::string> AddressesOfAbsent(const std::map<NodeId, Endpoint>& nodes,
                                           std::span<const NodeExport> exports) {
  std::vector<std::string> absent;
  for (const auto& [id, address] : nodes) {
    if (std::ranges::none_of(exports, [&](const NodeExport& one) { return one.state.self == id; }))
      absent.push_back(absl::StrCat(address.host, ":", address.port));
  }
  return absent;
}

// A majority of the voters would elect the one with the newest version, which then would commit it.
absl::StatusOr<Decisions> DecisionsOfMetadata(const metadata::Version& newest,
                                              const std::vector<metadata::Raft::State>& states,
                                              std::span<const NodeExport> exports) {
  const metadata::Content& content = *newest.content;
  if (content.group || !content.hosted.empty())
    return Refusal("these nodes have no cluster with one shard in each process: just start them");
  const auto is_there = [&](const metadata::MemberId& voter) {
    return std::ranges::any_of(states, [&](const metadata::Raft::State& state) {
      return state.self == voter && state.accepted->cluster == newest.cluster;
    });
  };
  if (!newest.voters.IsQuorum(is_there)) {
    std::map<NodeId, Endpoint> voters;
    for (const metadata::MemberId& voter : newest.voters)
      voters[voter.node] = content.Find(voter.node)->client;
    return Refusal("the exports lack a majority of the voters, so the in-sync sets are not known: ",
                   "add those of ", absl::StrJoin(AddressesOfAbsent(voters, exports), ", "),
                   kOrRecover);
  }
  Decisions decisions{.recorded = true};
  for (const metadata::ShardDescriptor& shard : content.shards) {
    decisions.in_sync[shard.id] = shard.in_sync;
    SlotSet(shard.slots).ForEach([&](SlotId slot) { decisions.owners[slot.value] = shard.id; });
  }
  return decisions;
}

// A set holds once a majority of the voters has it. Each node without an export may be a voter.
absl::StatusOr<Decisions> DecisionsOfGossip(std::span<const NodeExport> exports) {
  Decisions decisions;
  std::map<NodeId, Endpoint> nodes;
  std::vector<Epoch> epochs(kSlotCount);
  size_t voters = 0;
  for (const NodeExport& one : exports) {
    for (const NodeRecord& node : one.state.nodes) {
      nodes[node.id] = node.client;
      one.state.slots.SlotsOf(node.id).ForEach([&](SlotId slot) {
        if (decisions.owners[slot.value] && node.config_epoch <= epochs[slot.value]) return;
        decisions.owners[slot.value] = node.shard;
        epochs[slot.value] = node.config_epoch;
      });
    }
    if (!one.state.ledger) continue;
    voters += one.state.ledger->voter.admitted ? 1 : 0;
    for (const VoteRecord& vote : one.state.ledger->votes) {
      CopySet& greatest = decisions.in_sync[vote.shard];
      if (CopySet::Compare(vote.copies, greatest) > 0) greatest = vote.copies;
    }
  }
  const std::vector<std::string> absent = AddressesOfAbsent(nodes, exports);
  if (absent.size() <= voters) return decisions;
  return Refusal("the exports may lack half of the voters, so the in-sync sets are not known: add ",
                 "those of ", absl::StrJoin(absent, ", "), kOrRecover);
}

absl::StatusOr<Decisions> DecisionsOf(std::span<const NodeExport> exports) {
  std::vector<metadata::Raft::State> states;
  for (const NodeExport& one : exports) {
    if (one.state.record.empty()) continue;
    const std::optional<metadata::Saved> saved = metadata::DecodeSaved(one.state.record);
    if (!saved)
      return absl::DataLossError(absl::StrCat("the metadata in ", one.name, " is damaged"));
    if (saved->raft) states.push_back(*saved->raft);
  }
  const auto age = [](const metadata::Raft::State& state) {
    const metadata::Content& content = *state.accepted->content;
    return std::tuple(content.decides(), content.generation.count, state.accepted->stamp);
  };
  const auto newest = std::ranges::max_element(states, {}, age);
  if (newest == states.end() || !newest->accepted->content->decides())
    return DecisionsOfGossip(exports);
  const metadata::Version& version = *newest->accepted;
  for (const metadata::Raft::State& state : states) {
    const metadata::Content& content = *state.accepted->content;
    if (content.decides() && content.generation.count == version.content->generation.count &&
        state.accepted->cluster != version.cluster)
      return Refusal("the exports are of two clusters: merge those of each cluster alone");
  }
  return DecisionsOfMetadata(version, states, exports);
}

// Each export must be another node's, and all nodes must have heard of each other.
absl::Status CheckOneCluster(std::span<const NodeExport> exports) {
  std::map<NodeId, const NodeExport*> by_id;
  for (const NodeExport& one : exports) {
    const auto [other, first] = by_id.emplace(one.state.self, &one);
    if (!first)
      return Refusal(one.name, " and ", other->second->name,
                     " are of one node: name only the later");
  }
  std::set<NodeId> known = {exports.front().state.self};
  const auto is_known = [&](const NodeRecord& node) { return known.contains(node.id); };
  for (size_t round = 0; round < exports.size(); ++round) {
    for (const NodeExport& one : exports) {
      if (std::ranges::none_of(one.state.nodes, is_known)) continue;
      for (const NodeRecord& node : one.state.nodes) known.insert(node.id);
    }
  }
  for (const NodeExport& one : exports) {
    if (known.contains(one.state.self)) continue;
    return Refusal(one.name, " and ", exports.front().name,
                   " are of two clusters: merge those of each cluster alone");
  }
  return absl::OkStatus();
}

// A complete copy, as its bookmark describes it.
struct StoredCopy {
  size_t index = 0;  // Of the export.
  CopyId id;
  uint64_t shard = 0;  // See LabelOf().
  TermHistory history;
  Position committed;
  bool doubts = false;  // A failed call may have changed its latest slots.
  SlotLedger ledger;
};

absl::StatusOr<std::vector<StoredCopy>> CopiesOf(std::span<const NodeExport> exports) {
  std::vector<StoredCopy> copies;
  for (size_t index = 0; index < exports.size(); ++index) {
    const NodeExport& one = exports[index];
    if (one.bookmark.empty()) continue;
    const absl::StatusOr<DecodedBookmark> bookmark = DecodeBookmark(one.bookmark);
    SlotLedger ledger;
    if (!bookmark.ok() || !ledger.Decode(bookmark->fields.arriving))
      return absl::DataLossError(absl::StrCat("the bookmark in ", one.name, " is damaged"));
    const BookmarkFields& fields = bookmark->fields;
    copies.push_back({index,
                      {one.state.self, fields.copy},
                      fields.shard,
                      bookmark->history,
                      fields.committed,
                      fields.doubts,
                      std::move(ledger)});
    // Only a restore that has ended makes a shard complete.
    if (fields.loading.backup != 0) copies.pop_back();
  }
  return copies;
}

class Merge {
 public:
  Merge(std::span<const NodeExport> exports, Decisions decisions, std::vector<StoredCopy> copies)
      : exports_(exports), decisions_(std::move(decisions)), copies_(std::move(copies)) {
    for (const auto& [shard, set] : decisions_.in_sync) chosen_.emplace(shard, Choose(shard, set));
    for (const std::optional<ShardId>& owner : decisions_.owners) {
      if (owner && !chosen_.contains(*owner)) chosen_.emplace(*owner, Choose(*owner, CopySet()));
    }
  }

  // Null: the slot is empty.
  absl::StatusOr<const StoredCopy*> SourceOf(SlotId slot) const {
    const std::optional<ShardId>& owner = decisions_.owners[slot.value];
    CLUSTERKIT_ASSIGN_OR_RETURN(const StoredCopy* const own, owner ? CopyOf(*owner) : nullptr);
    const std::optional<SlotLedger::Entry> entry =
        own != nullptr ? own->ledger.Find(slot) : std::nullopt;
    const uint64_t number = entry ? entry->number : 0;
    CLUSTERKIT_ASSIGN_OR_RETURN(const Claim last, LastClaim(slot));
    if (owner && (own == nullptr || own->ledger.Serves(slot))) {
      // A shard hands a slot off before another takes it. The first slot of a new shard was empty,
      // and is served before the shard's log has taken it.
      if (last.taken && last.number > number) return Disputed(slot);
      return own;
    }
    if (last.copy == nullptr || last.number < number) {
      if (owner ||
          std::ranges::any_of(copies_, [&](const auto& one) { return HasData(one, slot); }))
        return Disputed(slot);
      return nullptr;
    }
    if (last.taken) return last.copy;
    // The slot was handed off, and no copy has taken it. Metadata shows whether it was claimed.
    const ShardId target = last.copy->ledger.Find(slot)->peer;
    if (decisions_.recorded && last.copy == own) return own;
    // The target may have taken writes before it was forgotten.
    if (decisions_.recorded && !owner) return Disputed(slot);
    CLUSTERKIT_ASSIGN_OR_RETURN(const StoredCopy* const other, CopyOf(target));
    if (other != nullptr && other->ledger.Serves(slot) && HasData(*other, slot))
      return Disputed(slot);
    return last.copy;
  }

 private:
  // A ledger says that its copy has the slot's data as of the move with this number.
  struct Claim {
    const StoredCopy* copy = nullptr;
    uint64_t number = 0;
    bool taken = false;  // Otherwise the copy has handed the slot off.
  };

  // The ledger of a shard without a usable copy may be what is missing.
  absl::Status Disputed(SlotId slot) const {
    for (const auto& [shard, copy] : chosen_) CLUSTERKIT_RETURN_IF_ERROR(copy.status());
    return Refusal("the shards contradict each other about who has slot ", slot.value,
                   ": export all nodes anew, after all have stopped", kOrRecover);
  }

  bool HasData(const StoredCopy& copy, SlotId slot) const {
    return exports_[copy.index].has_data(slot);
  }

  // Null: the shard has never had a safe write, and none of its nodes has a copy.
  absl::StatusOr<const StoredCopy*> Choose(const ShardId& shard, const CopySet& set) const {
    const auto rank = [](const StoredCopy& copy) {
      return std::pair(!copy.doubts, copy.history.end());
    };
    const StoredCopy* best = nullptr;
    for (const StoredCopy& copy : copies_) {
      if (copy.shard != LabelOf(shard) || !set.Admits(copy.id)) continue;
      if (best == nullptr || rank(copy) > rank(*best)) best = &copy;
    }
    if (best == nullptr) {
      std::map<NodeId, Endpoint> holders;
      for (const NodeExport& one : exports_) {
        for (const NodeRecord& node : one.state.nodes) {
          if (set.open() ? node.shard == shard : set.AdmitsCopyAt(node.id))
            holders[node.id] = node.client;
        }
      }
      const std::vector<std::string> absent = AddressesOfAbsent(holders, exports_);
      if (set.open() && absent.empty()) return nullptr;
      return Refusal("no export has a complete in-sync copy of shard ", NameOf(shard), ": ",
                     absent.empty() ? "its in-sync copies are damaged or not known, so restore "
                                      "their files and export them anew"
                                    : "add that of one of " + absl::StrJoin(absent, ", "),
                     kOrRecover);
    }
    for (const StoredCopy& copy : copies_) {
      if (copy.shard != best->shard || !best->history.Lacks(copy.committed)) continue;
      return Refusal(exports_[best->index].name, " lacks a committed entry of shard ",
                     NameOf(shard), " that ", exports_[copy.index].name,
                     " has: export all nodes anew, after all have stopped", kOrRecover);
    }
    return best;
  }

  absl::StatusOr<const StoredCopy*> CopyOf(const ShardId& shard) const {
    const auto found = chosen_.find(shard);
    return found != chosen_.end() ? found->second : nullptr;
  }

  absl::StatusOr<Claim> LastClaim(SlotId slot) const {
    Claim last;
    bool tied = false;
    for (const auto& [shard, copy] : chosen_) {
      const std::optional<SlotLedger::Entry> entry =
          copy.ok() && *copy != nullptr ? (*copy)->ledger.Find(slot) : std::nullopt;
      if (!entry || entry->number == 0 || entry->state == SlotLedger::State::kGone) continue;
      const Claim claim{*copy, entry->number, entry->state != SlotLedger::State::kHandedOff};
      const auto order = std::tie(claim.number, claim.taken) <=> std::tie(last.number, last.taken);
      if (order < 0) continue;
      tied = order == 0;
      last = claim;
    }
    if (tied) return Disputed(slot);
    return last;
  }

  const std::span<const NodeExport> exports_;
  const Decisions decisions_;
  const std::vector<StoredCopy> copies_;
  // An error counts only if a slot depends on that shard.
  std::map<ShardId, absl::StatusOr<const StoredCopy*>> chosen_;
};

}  // namespace

absl::StatusOr<std::vector<SlotSet>> PlanMerge(std::span<const NodeExport> exports) {
  if (exports.empty()) return Refusal("there is no export: name the folder of each node's");
  CLUSTERKIT_RETURN_IF_ERROR(CheckOneCluster(exports));
  CLUSTERKIT_ASSIGN_OR_RETURN(Decisions decisions, DecisionsOf(exports));
  CLUSTERKIT_ASSIGN_OR_RETURN(std::vector<StoredCopy> copies, CopiesOf(exports));
  const Merge merge(exports, std::move(decisions), std::move(copies));
  std::vector<SlotSet> slots(exports.size());
  for (SlotId slot; slot.value < kSlotCount; ++slot.value) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const StoredCopy* const source, merge.SourceOf(slot));
    if (source != nullptr) slots[source->index].Add(slot);
  }
  return slots;
}

}  // namespace clusterkit::migration
