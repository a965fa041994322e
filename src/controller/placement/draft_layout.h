// The layout as it will be when the steps under way have ended, and the passes that improve it.
//
// Of each shard's copies some are *kept*: those that are meant to stay. Loads count kept copies
// only, so a move counts as done from its beginning. Each step that adds something strictly lowers
//
//   (missing copies, pairs of copies in a zone, pairs on a host, missing shards,
//    sum of load^2 / weight, primaries of last resort, sum of requests^2 / weight,
//    sum of primaries^2 / weight),
//
// compared from the left, and the other steps clear away what is not kept. So the cluster comes to
// rest. The one exception is the copy for a shard below min_copies, of which there is at most one
// for each absence. A short absence changes none of these terms; it only rules steps out.

#ifndef CLUSTERKIT_CONTROLLER_PLACEMENT_DRAFT_LAYOUT_H_
#define CLUSTERKIT_CONTROLLER_PLACEMENT_DRAFT_LAYOUT_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "controller/placement/plan.h"

namespace clusterkit::placement {

// Indexes into DraftLayout::sites and DraftLayout::shards, which are in the order of their ids.
using SiteIndex = size_t;
using ShardIndex = size_t;

// Above kMaxWeight, so that a division by a weight loses less than one unit of size.
inline constexpr int64_t kLevelScale = 16384;

// With how many other copies a copy shares its zone, and its host.
struct Crowding {
  int zone = 0;
  int host = 0;
  friend auto operator<=>(const Crowding&, const Crowding&) = default;
};

struct Site {
  const Member* member = nullptr;
  size_t zone = 0;
  size_t host = 0;
  bool online = false;
  bool settled = false;   // Online for a node timeout.
  bool silent = false;    // Failed, or away for a node timeout.
  bool gone = false;      // Away for replace_after.
  bool leaving = false;   // Asked to leave, or a witness.
  bool refused = false;   // Leaving, but needed.
  bool may_lead = false;  // Settled, and to be given primaries for the sake of balance.
  int held = 0;           // Copies, kept or not.
  int kept = 0;
  int64_t load = 0;  // The sum of DraftShard::size over the kept copies.
  int leads = 0;
  int moves = 0;
  uint64_t incoming = 0;  // Bytes of the copies that are being filled.

  bool Keeps() const { return !gone && (!leaving || refused); }
  bool Stays() const { return !gone && !leaving; }
  // It could take a copy, if perhaps only after its return or after a removal.
  bool Open() const { return Stays() && kept < member->capacity; }
  bool CanTakeNow() const { return Stays() && online && held < member->capacity; }
  // A store needs the room of its data once more, for its log and its compactions.
  bool Fits(uint64_t bytes) const { return MayFit(incoming + bytes); }
  bool MayFit(uint64_t bytes) const { return bytes < member->free_bytes / 2; }
  // The load for each unit of weight, with `extra` added. Below 2^57 by the limits of the input.
  int64_t Level(int64_t extra = 0) const { return (load + extra) * kLevelScale / member->weight; }
  // The same for primaries, halfway to one more (+1) or one fewer (-1). A handover lowers the sum
  // of squares if the giver's value for -1 is above the taker's for +1.
  int64_t LeadLevel(int change) const {
    return (int64_t{2} * leads + change) * (int64_t{1} << 32) / member->weight;
  }
};

struct Holder {
  SiteIndex site = 0;
  Copy::State state = Copy::State::kInSync;
};

struct DraftShard {
  const Shard* input = nullptr;
  std::vector<Holder> holders;  // Ascending.
  std::vector<SiteIndex> kept;
  SiteIndex primary = 0;
  SiteIndex leader = 0;  // The primary, or its successor.
  int64_t size = 0;      // In units of 64 KiB.
  bool taken = false;    // It has its step, or a handover runs.
  bool splitting = false;
  bool stalled = false;  // Its split waits for a repair or for a node.

  const Holder* On(SiteIndex site) const;
  bool Keeps(SiteIndex site) const;
  bool busy() const { return input->load >= kBusyLoad; }
};

int64_t SizeOf(uint64_t bytes);

// The `count` highest of `slots`.
SlotSet UpperSlots(const SlotSet& slots, int count);

// Checks what can be checked without looking up an id.
absl::Status CheckRanges(const Layout& layout, const Policy& policy);

class DraftLayout {
 public:
  // Both arguments must outlive the draft.
  static absl::StatusOr<DraftLayout> Make(const Layout& layout, const Policy& policy);

  const Policy& policy() const { return *policy_; }
  size_t wanted() const { return static_cast<size_t>(policy_->copies); }
  size_t needed() const { return static_cast<size_t>(policy_->min_copies); }
  const NodeId& IdOf(SiteIndex site) const { return sites[site].member->id; }
  std::optional<ShardIndex> FindShard(const ShardId& id) const;

  // Of a copy on `site` among `others`. `site` itself and `without` are not counted.
  Crowding CrowdingAt(SiteIndex site, const std::vector<SiteIndex>& others,
                      std::optional<SiteIndex> without = std::nullopt) const;
  // Online and in sync.
  bool Lives(const DraftShard& shard, SiteIndex site) const;
  size_t Living(const DraftShard& shard) const;
  // Safe writes need a second zone, and no responsive copy of the shard is in one.
  bool LacksZone(const DraftShard& shard) const;
  // Nothing but steps under way keeps the shard from being rearranged.
  bool Healthy(const DraftShard& shard) const;
  // No step of the shard is under way.
  bool Idle(const DraftShard& shard) const;
  // A new primary would have to begin a move of the shard anew.
  bool MayHandOver(const DraftShard& shard) const;
  // How many open sites, up to `most`, have no copy of the shard.
  size_t PlacesFor(const DraftShard& shard, size_t most) const;

  bool MayBeginMove() const { return moves < policy_->max_moves; }
  bool Busy(SiteIndex site) const { return sites[site].moves >= policy_->max_moves_per_node; }
  // Whether the limits allow a copy from the shard's primary to `site`.
  bool MayFill(const DraftShard& shard, SiteIndex site) const {
    return MayBeginMove() && !Busy(site) && !Busy(shard.primary);
  }

  // These append a step, and change the draft to what it will be afterwards.
  void BeginCopy(DraftShard& shard, SiteIndex to, std::optional<SiteIndex> from, Reason reason);
  void BeginRemoval(DraftShard& shard, SiteIndex site, Reason reason);
  void BeginHandover(DraftShard& shard, SiteIndex to, Reason reason);

  std::vector<Site> sites;
  std::vector<DraftShard> shards;
  std::vector<SiteIndex> open;     // The sites that were open before the first step.
  std::vector<size_t> open_zones;  // Their zones.
  std::vector<ShardIndex> pinned;  // The shards for whose sake a leave is refused.
  int moves = 0;
  int handovers = 0;
  std::vector<Step> steps;

 private:
  explicit DraftLayout(const Policy& policy) : policy_(&policy) {}

  absl::Status ReadNodes(const Layout& layout);
  absl::Status ReadShards(const Layout& layout);
  absl::Status ReadCopies(DraftShard& shard) const;
  absl::Status ReadSplits();
  std::optional<SiteIndex> FindSite(const NodeId& id) const;
  void ChooseKept();
  void Unkeep(DraftShard& shard, SiteIndex site);
  bool RefuseLeaves();
  void CountStepsUnderWay();

  const Policy* policy_;
};

// The passes, in their order. One that returns false has work that waits for a step under way, and
// no later pass may then move data.
bool Repair(DraftLayout& draft);
void ClearAway(DraftLayout& draft);
bool SpreadCopies(DraftLayout& draft);
bool SplitShards(DraftLayout& draft);
void BalanceCopies(DraftLayout& draft);
void RelieveLastResorts(DraftLayout& draft);
void BalanceRequests(DraftLayout& draft);
void BalancePrimaries(DraftLayout& draft);

std::vector<Finding> FindingsOf(const DraftLayout& draft);

}  // namespace clusterkit::placement

#endif  // CLUSTERKIT_CONTROLLER_PLACEMENT_DRAFT_LAYOUT_H_
