// Placement while nodes join, leave, restart and die, and steps take their time. The rules are
// checked here without any code of the planner. CLUSTERKIT_SEEDS=A-B chooses other seeds.

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/random.h"
#include "controller/placement/plan.h"
#include "controller/test_placement.h"
#include "support/catch.h"
#include "support/seeds.h"

namespace clusterkit::placement::paper {
namespace {

// Catch's assertions are too slow for so many.
void Demand(bool holds, const char* rule) {
  if (!holds) throw std::runtime_error(rule);
}

class Storm : PaperCluster {
 public:
  // Bits 0 to 7 of `seen` note the reasons that occur, and the next the kinds of findings.
  Storm(uint64_t seed, uint32_t& seen) : rng_(seed), seen_(seen) {
    policy.copies = 1 + Draw(4);
    policy.min_copies = 1 + Draw(std::min(policy.copies, 3));
    policy.max_moves = 1 + Draw(5);
    policy.max_moves_per_node = 1 + Draw(3);
    policy.max_handovers = 1 + Draw(8);
    zones_ = Draw(5);
    capacity_ = std::vector{1, 4, 100, 100}[rng_.Below(4)];
    weighted_ = rng_.Chance(300);
    for (int i = policy.copies + Draw(4); i > 0; --i) JoinOne();
    for (int i = 1 + Draw(6); i > 0; --i) {
      std::vector<size_t> holders;
      for (size_t node = 0; node < nodes.size(); ++node) {
        if (CopiesOn(node) < nodes[node].capacity && rng_.Chance(600)) holders.push_back(node);
      }
      if (!holders.empty()) Found(holders, rng_.Chance(300) ? 0 : rng_.Below(900) * kMiB);
    }
  }

  void Run() {
    for (int round = 0; round < 50; ++round) {
      if (rng_.Chance(400)) Trouble();
      Pass(absl::Seconds(rng_.Chance(100) ? 200 : Draw(12)));
      for (Shard& shard : shards) {
        if (rng_.Chance(400)) End(shard);
      }
      Consult();
    }
    policy.paused = false;
    CheckOrderDoesNotMatter();
    ComeToRest();
    for (size_t node = 0; node < nodes.size(); ++node) {
      if (rng_.Chance(700)) SetOnline(node, true, absl::ZeroDuration());
    }
    Pass(policy.replace_after);
    const absl::StatusOr<Forecast> forecast = PlanToRest(*this, policy);
    Demand(forecast.ok() && NextSteps(forecast->layout, policy)->steps.empty(),
           "a dry run ends at rest");
    CheckRest(ComeToRest());
    CheckShortAbsences();
  }

  // For the report of a failure.
  std::string Picture() const {
    std::string text = absl::StrCat("copies ", policy.copies, ", at least ", policy.min_copies);
    for (const Member& node : nodes) {
      absl::StrAppend(&text, "\nnode ", NumberOf(node.id), " at ", node.zone, "/", node.host,
                      " weight ", node.weight, " capacity ", node.capacity,
                      node.online ? " online " : " away ", absl::FormatDuration(node.since),
                      node.leaving ? " leaving" : "", node.witness ? " witness" : "");
    }
    for (const Shard& shard : shards) {
      absl::StrAppend(&text, "\nshard ", shard.id.ToHex().substr(0, 8), " ", shard.bytes / kMiB,
                      " MiB led by ", NumberOf(shard.primary), shard.split_from ? " (new):" : ":");
      for (const Copy& copy : shard.copies)
        absl::StrAppend(&text, " ", NumberOf(copy.node), copy.state == State::kInSync ? "" : "?");
    }
    for (const Step& step : Ask().steps) absl::StrAppend(&text, "\n", Describe(step));
    return text;
  }

 private:
  int Draw(int bound) { return static_cast<int>(rng_.Below(static_cast<uint64_t>(bound))); }

  void JoinOne() {
    const int zone = Draw(zones_);
    Join(std::string(1, zones_ == 0 ? '.' : static_cast<char>('a' + zone)), capacity_);
    Member& node = nodes.back();
    node.since = absl::ZeroDuration();
    if (weighted_) node.weight = 50 + 50 * Draw(4);
    if (rng_.Chance(100)) node.capacity = 1 + Draw(6);
    // Without zones each host is a zone.
    int domain = zones_ > 0 ? zone : 8 + static_cast<int>(nodes.size());
    if (rng_.Chance(300)) {
      node.host = "shared";
      domain = zone;
    }
    zone_bit_.push_back(uint32_t{1} << domain);
  }

  void Trouble() {
    const size_t node = rng_.Below(nodes.size());
    const int kind = Draw(20);
    if (kind < 5) {
      if (nodes.size() == 12) return;
      JoinOne();
      nodes.back().witness = rng_.Chance(100);
    } else if (kind < 7) {
      nodes[node].leaving = !nodes[node].leaving;
    } else if (kind < 14) {
      SetOnline(node, !nodes[node].online, absl::ZeroDuration());
    } else if (kind < 17) {
      const bool online = !nodes[node].online;
      for (size_t other = 0; other < nodes.size(); ++other) {
        if (zone_bit_[other] == zone_bit_[node]) SetOnline(other, online, absl::ZeroDuration());
      }
    } else if (kind < 19) {
      if (!shards.empty()) shards[rng_.Below(shards.size())].bytes = rng_.Below(900) * kMiB;
    } else {
      policy.paused = !policy.paused && rng_.Chance(300);
    }
  }

  void Pass(absl::Duration time) {
    for (Member& node : nodes) node.since += time;
    for (Shard& shard : shards) {
      if (Living(shard) < policy.min_copies) continue;
      for (Copy& copy : shard.copies) {
        if (copy.state == State::kInSync && !Online(copy.node)) copy.state = State::kBehind;
      }
    }
  }

  bool Stays(size_t index) const {
    const Member& node = nodes[index];
    return !node.leaving && !node.witness && (node.online || node.since < policy.replace_after);
  }
  bool HasRoomFor(size_t node, const Shard& shard) const {
    return Stays(node) && !Holds(shard, node) && CopiesOn(node) < nodes[node].capacity;
  }
  // The zones of the copies on nodes that stay, but for the one on `except`.
  uint32_t Zones(const Shard& shard, const std::optional<NodeId>& except = {}) const {
    uint32_t zones = 0;
    for (const Copy& copy : shard.copies) {
      const size_t node = NumberOf(copy.node);
      if (Stays(node) && copy.node != except) zones |= zone_bit_[node];
    }
    return zones;
  }
  int Staying(const Shard& shard) const {
    int staying = 0;
    for (const Copy& copy : shard.copies) staying += Stays(NumberOf(copy.node)) ? 1 : 0;
    return staying;
  }
  int Responsive(const Shard& shard) const {
    int responsive = 0;
    for (const Copy& copy : shard.copies) {
      const Member& node = nodes[NumberOf(copy.node)];
      responsive += node.online || node.since < policy.node_timeout ? 1 : 0;
    }
    return responsive;
  }

  Plan Consult() {
    Plan plan = Ask();
    refusing_ = std::ranges::count(plan.findings, Finding::Kind::kLeaveRefused, &Finding::kind) > 0;
    Demand(!policy.paused || plan.steps.empty(), "a pause stops all steps");
    for (size_t i = 0; i < plan.steps.size(); ++i) {
      const Step& step = plan.steps[i];
      seen_ |= 1U << static_cast<int>(step.reason);
      for (size_t k = 0; k < i; ++k) Demand(plan.steps[k].shard != step.shard, "one step a shard");
      const Shard& shard = Find(step.shard);
      Demand(Online(shard.primary) && !shard.successor, "a step needs a primary");
      std::vector<NodeId> occupied;
      std::visit([&](const auto& action) { occupied = Check(shard, action, step.reason); },
                 step.action);
      Begin(step);
      CheckLimits(occupied, std::holds_alternative<HandOver>(step.action));
    }
    for (const Finding& finding : plan.findings) seen_ |= 256U << static_cast<int>(finding.kind);
    const auto moves = static_cast<uint64_t>(CheckLimits({}, false));
    Demand(moves * plan.bytes_per_second_per_move <= policy.bytes_per_second, "the rate is kept");
    return plan;
  }

  // Each of these returns the nodes that the step occupies.
  std::vector<NodeId> Check(const Shard& shard, const AddCopy& add, Reason reason) const {
    const size_t to = NumberOf(add.node);
    Demand(nodes[to].online && HasRoomFor(to, shard), "a copy goes to a node with room");
    Demand((reason == Reason::kBelowMinCopies) == (Responsive(shard) < policy.min_copies),
           "a copy is urgent after a node timeout below min_copies");
    if (reason == Reason::kBalance || reason == Reason::kSpread) {
      Demand(Living(shard) == policy.copies, "only a whole shard is rearranged");
      Demand(
          std::popcount(Zones(shard, add.replaces) | zone_bit_[to]) >= std::popcount(Zones(shard)),
          "a move keeps the number of zones");
    } else if (reason != Reason::kBelowMinCopies) {
      Demand(Staying(shard) < policy.copies, "only a copy that is missing is repaired");
      // The zone of a node that may not leave counts as used.
      for (size_t node = 0;
           node < nodes.size() && !refusing_ && (Zones(shard) & zone_bit_[to]) != 0; ++node) {
        Demand((Zones(shard) & zone_bit_[node]) != 0 || !HasRoomFor(node, shard),
               "a repair prefers a new zone, even one that is briefly away");
      }
    }
    return {add.node, shard.primary};
  }

  std::vector<NodeId> Check(const Shard& shard, const RemoveCopy& remove, Reason) const {
    Demand(remove.node != shard.primary && Holds(shard, NumberOf(remove.node)), "a replica goes");
    int living = 0;
    uint32_t zones = 0;
    for (const Copy& copy : shard.copies) {
      if (copy.node == remove.node || !Lives(copy)) continue;
      ++living;
      zones |= zone_bit_[NumberOf(copy.node)];
    }
    Demand(living >= policy.min_copies, "a removal leaves min_copies living copies");
    if (nodes[NumberOf(remove.node)].leaving) {
      for (size_t node = 0; node < nodes.size() && living < policy.copies; ++node)
        Demand(!HasRoomFor(node, shard), "a leaving copy is replaced if it can be");
      return {};
    }
    Demand(living >= policy.copies, "a removal leaves all wanted copies living");
    Demand(std::popcount(zones) >= std::min(std::popcount(Zones(shard)), policy.copies),
           "a removal keeps the number of zones");
    return {};
  }

  std::vector<NodeId> Check(const Shard& shard, const HandOver& handover, Reason) const {
    Demand(handover.node != shard.primary && Online(handover.node) &&
               std::ranges::count(shard.copies, Copy{handover.node, State::kInSync}) == 1,
           "a successor is a living replica");
    return {};
  }

  std::vector<NodeId> Check(const Shard& shard, const Split& split, Reason) const {
    uint32_t zones = 0;
    for (const NodeId& node : split.nodes) {
      Demand(Online(node) && HasRoomFor(NumberOf(node), Shard()), "a new shard has room");
      zones |= zone_bit_[NumberOf(node)];
    }
    Demand(static_cast<int>(split.nodes.size()) >= Living(shard) &&
               std::popcount(zones) >= std::popcount(Zones(shard)),
           "the slots of a split survive as much as before");
    Demand(shards.size() < 2 * nodes.size(), "two shards for each node are enough");
    std::vector<NodeId> occupied = split.nodes;
    occupied.push_back(shard.primary);
    return occupied;
  }

  // The return of a node can put a count above its limit, so only a new step is held to them.
  int CheckLimits(const std::vector<NodeId>& occupied, bool handed_over) {
    int moves = 0, handovers = 0;
    int at[16] = {};
    for (const Shard& shard : shards) {
      handovers += shard.successor ? 1 : 0;
      for (const Copy& copy : shard.copies) {
        if (copy.state != State::kFilling || !Online(copy.node) || !Online(shard.primary)) continue;
        ++moves;
        ++at[NumberOf(copy.node)];
        ++at[NumberOf(shard.primary)];
      }
      if (!shard.split_from || !SplitRuns(shard)) continue;
      ++moves;
      for (const Copy& copy : shard.copies)
        at[NumberOf(copy.node)] += copy.state == State::kFilling ? 0 : 1;
      const size_t sender = NumberOf(Find(*shard.split_from).primary);
      at[sender] += Holds(shard, sender) ? 0 : 1;
    }
    Demand(!handed_over || handovers <= policy.max_handovers, "few handovers at a time");
    Demand(occupied.empty() || moves <= policy.max_moves, "few moves at a time");
    for (const NodeId& node : occupied)
      Demand(at[NumberOf(node)] <= policy.max_moves_per_node, "few moves at a node");
    return moves;
  }

  Plan ComeToRest() {
    for (int round = 0; round < 1000; ++round) {
      bool ended = false;
      for (Shard& shard : shards) ended = End(shard) || ended;
      Plan plan = Consult();
      if (plan.steps.empty() && !ended) return plan;
    }
    throw std::runtime_error("the cluster comes to rest");
  }

  void CheckOrderDoesNotMatter() const {
    PaperCluster reversed = *this;
    std::ranges::reverse(reversed.nodes);
    std::ranges::reverse(reversed.shards);
    for (Shard& shard : reversed.shards) std::ranges::reverse(shard.copies);
    Demand(reversed.Ask() == Ask(), "the order of the input does not matter");
  }

  void CheckRest(const Plan& plan) const {
    const auto says = [&](Finding::Kind kind) {
      return std::ranges::count(plan.findings, kind, &Finding::kind) > 0;
    };
    for (const Shard& shard : shards) {
      if (!Online(shard.primary)) continue;
      Demand(Living(shard) <= policy.copies, "no surplus is left");
      Demand(Living(shard) == policy.copies || says(Finding::Kind::kTooFewNodes),
             "a missing copy is reported");
      bool whole = Living(shard) == policy.copies && !shard.split_from &&
                   std::ranges::count(shards, std::optional(shard.id), &Shard::split_from) == 0;
      for (const Copy& copy : shard.copies) {
        if (!nodes[NumberOf(copy.node)].leaving) continue;
        Demand(says(Finding::Kind::kLeaveRefused), "a leaving node is emptied, or refused");
        whole = false;
      }
      for (size_t node = 0; node < nodes.size(); ++node) {
        if (!HasRoomFor(node, shard)) continue;
        Demand(Living(shard) == policy.copies, "no copy is missing while a node has room");
        if (whole) CheckNoBetterPlace(shard, node);
      }
      if (shard.split_from) continue;
      const size_t giver = NumberOf(shard.primary);
      for (const Copy& copy : shard.copies) {
        const size_t taker = NumberOf(copy.node);
        Demand(!Lives(copy) || says(Finding::Kind::kNoLivingCopy) ||
                   says(Finding::Kind::kBelowMinCopies) ||
                   (2 * PrimariesOn(giver) - 1) * nodes[taker].weight <=
                       (2 * PrimariesOn(taker) + 1) * nodes[giver].weight,
               "no handover is left that would even out the primaries");
      }
    }
  }

  void CheckNoBetterPlace(const Shard& shard, size_t to) const {
    Demand(std::popcount(Zones(shard)) == policy.copies || (Zones(shard) & zone_bit_[to]) != 0,
           "no zone is unused while copies share one");
    const auto size = [](const Shard& of) { return std::max(of.bytes, kSmallShardBytes); };
    const auto level = [&](size_t node, double extra) {
      for (const Shard& other : shards) {
        // What such a shard will weigh on a node is not decided yet.
        if (other.split_from || !Online(other.primary)) return 0.0;
        if (Holds(other, node)) extra += static_cast<double>(size(other));
      }
      return extra / nodes[node].weight;
    };
    if (!nodes[to].host.empty()) return;
    for (const Copy& copy : shard.copies) {
      const size_t from = NumberOf(copy.node);
      if (zone_bit_[from] != zone_bit_[to] && (Zones(shard) & zone_bit_[to]) != 0) continue;
      const double most = 0.7 * static_cast<double>(size(shard));
      Demand(level(from, 0) <= 1.2 * level(to, 0) || level(from, -most) <= level(to, most),
             "no move is left that would clearly even out the bytes");
    }
  }

  void CheckShortAbsences() const {
    // An urgent copy can let a part of a refused leave go ahead.
    if (refusing_) return;
    for (size_t node = 0; node < nodes.size(); ++node) {
      if (!nodes[node].online) continue;
      PaperCluster without = *this;
      without.SetOnline(node, false, policy.replace_after - absl::Seconds(1));
      for (const Step& step : without.Settle()) {
        Demand(
            std::holds_alternative<HandOver>(step.action) || step.reason == Reason::kBelowMinCopies,
            "a short absence moves no data");
      }
    }
  }

  Rng rng_;
  uint32_t& seen_;
  int zones_ = 0;
  int capacity_ = 0;
  bool weighted_ = false;
  bool refusing_ = false;           // The latest plan refuses a leave.
  std::vector<uint32_t> zone_bit_;  // Of each node.
};

TEST_CASE("placement keeps its rules under random trouble, and comes to rest") {
  const SeedRange seeds = SeedsToRun(149);
  uint32_t seen = 0;
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    INFO("repeat with CLUSTERKIT_SEEDS=" << seed << "-" << seed);
    Storm storm(seed, seen);
    try {
      storm.Run();
    } catch (const std::runtime_error& broken) {
      FAIL_CHECK("broken rule: " << broken.what() << "\n" << storm.Picture());
    }
  }
  // Every reason and every kind of finding has occurred.
  if (!seeds.chosen) CHECK(seen == 0x7fff);
}

}  // namespace
}  // namespace clusterkit::placement::paper
