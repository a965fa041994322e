#include "controller/probations.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "health/thresholds.h"

namespace clusterkit::health {
namespace {

using metadata::Content;
using metadata::HeardFrom;
using metadata::LagReport;
using metadata::SlowNode;

constexpr auto kStillSlow = static_cast<uint64_t>(LagReport::kTooMuch * kShareStillSlow);

struct Suspect {
  double blame = 0;
  absl::Duration wait;
  // Of its links whose score has reached the limit. The node itself stands for its disk.
  absl::btree_set<NodeId> other_ends;

  bool proven() const { return !other_ends.empty(); }
};

struct StillSlow {
  absl::Duration wait;  // The longest LagReport::wait.
  std::vector<NodeId> senders;
};

struct Charges {
  absl::btree_map<NodeId, Suspect> suspects;  // None of them is on probation.
  absl::btree_map<NodeId, StillSlow> still_slow;
  size_t nodes = 0, on_probation = 0;
};

// `mutual`: the fault may as well be the sender's.
void Weigh(const NodeId& sender, const LagReport& lag, bool mutual, const Content& content,
           Charges& charges) {
  if (content.members.Find(lag.node) == nullptr) return;
  if (content.IsOnProbation(lag.node)) {
    if (lag.level < kStillSlow) return;
    StillSlow& still = charges.still_slow[lag.node];
    still.wait = std::max(still.wait, lag.wait);
    still.senders.push_back(sender);
    return;
  }
  if (content.IsOnProbation(sender)) return;
  const auto blame = [&](const NodeId& node, const NodeId& other_end, double share) {
    Suspect& suspect = charges.suspects[node];
    if (lag.level >= LagReport::kTooMuch) suspect.other_ends.insert(other_end);
    suspect.blame += share * static_cast<double>(lag.level);
    if (lag.level >= kStillSlow) suspect.wait = std::max(suspect.wait, lag.wait);
  };
  blame(lag.node, sender, 1);
  if (mutual) blame(sender, lag.node, kShareOfSender);
}

const metadata::HostReport* HostingOf(const NodeId& node, HeardFrom heard) {
  const metadata::Report* report = heard(node);
  return report != nullptr ? report->hosting.get() : nullptr;
}

Charges Gather(const Content& content, HeardFrom heard) {
  Charges charges;
  for (const metadata::Member& member : content.members) {
    const NodeId& id = member.id.node;
    charges.nodes += member.witness ? 0 : 1;
    charges.on_probation += content.IsOnProbation(id) ? 1 : 0;
    const metadata::HostReport* sender = HostingOf(id, heard);
    if (sender == nullptr) continue;
    for (const LagReport& lag : sender->lag_reports) {
      // The zones that should lead are the centre, from which distances count.
      const metadata::HostReport* accused = HostingOf(lag.node, heard);
      const bool outward = lag.wait == absl::ZeroDuration() && accused != nullptr &&
                           accused->standby != sender->standby;
      if (outward && sender->standby) continue;
      Weigh(id, lag, /*mutual=*/id != lag.node && !outward, content, charges);
    }
  }
  return charges;
}

// The proven suspect with the most blame.
std::optional<NodeId> Worst(const Charges& charges) {
  const auto worst = std::ranges::max_element(charges.suspects, {}, [](const auto& entry) {
    return std::pair(entry.second.proven(), entry.second.blame);
  });
  if (worst == charges.suspects.end() || !worst->second.proven()) return std::nullopt;
  return worst->first;
}

// Whether the suspect may be put on probation beside so many `others`.
bool HasRoom(const Suspect& suspect, size_t others, size_t nodes) {
  // Far nodes keep their copies, so two nodes that lead are enough.
  const bool far = suspect.wait == absl::ZeroDuration();
  return far ? others + 2 < nodes : 2 * (others + 1) < nodes;
}

void PutOnProbation(const NodeId& id, absl::Duration wait, std::vector<SlowNode>& slow) {
  auto at = std::ranges::lower_bound(slow, id, {}, &SlowNode::node);
  if (at == slow.end() || at->node != id) at = slow.insert(at, {id, 0, std::nullopt});
  *at = {id, at->times + 1, wait};
}

}  // namespace

void Probations::Strike(const NodeId& node, Instant now) {
  Strikes& strikes = strikes_[node];
  if (now - strikes.last < kSampleValidity) return;
  strikes = {std::min(strikes.count + 1, kStrikesOfOneLink), now};
}

// For a second, lost packets can look like distance, and writes may wait for a far node. So a slow
// node becomes far only if it has mostly seemed far. That holds for a far node after a hiccup.
bool Probations::JudgeFar(const NodeId& node, bool was_far, bool seems_far, absl::Duration passed) {
  const absl::Duration most = options_.node_timeout;
  absl::Duration& balance =
      far_balances_.try_emplace(node, was_far ? absl::ZeroDuration() : -most).first->second;
  balance = std::clamp(balance + (seems_far ? passed : -passed), -most, most);
  return seems_far && (was_far || balance >= absl::ZeroDuration());
}

// The nodes that return if `accuser` is put on probation. They include those of which a new
// controller knows no accuser at all, because a controller that loses packets often resigns.
std::vector<NodeId> Probations::AccusedByNoneBut(const NodeId& accuser,
                                                 const std::vector<SlowNode>& slow) const {
  std::vector<NodeId> accused;
  for (const SlowNode& node : slow) {
    const auto found = accusers_.find(node.node);
    const bool others =
        found != accusers_.end() && found->second != absl::btree_set<NodeId>{accuser};
    if (node.wait && !others) accused.push_back(node.node);
  }
  return accused;
}

std::vector<NodeId> Probations::Advance(HeardFrom heard, metadata::Proposal& proposal,
                                        Instant now) {
  const Content& content = proposal.content();
  const Charges charges = Gather(content, heard);
  const absl::Duration passed = now - std::exchange(advanced_, now).value_or(now);
  const absl::Duration timeout = options_.node_timeout;
  auto before = std::exchange(recoveries_, {});
  const auto is_free = [&](const auto& entry) { return !content.IsOnProbation(entry.first); };
  absl::erase_if(far_balances_, is_free);
  absl::erase_if(accusers_, is_free);
  std::vector<SlowNode> slow;
  std::vector<NodeId> returned;
  bool changed = false;
  for (SlowNode node : content.slow) {
    if (content.members.Find(node.node) == nullptr) continue;
    if (const auto still = charges.still_slow.find(node.node); still != charges.still_slow.end()) {
      const bool was_far = content.IsFar(node.node);
      const auto& [wait, senders] = still->second;
      if (was_far != JudgeFar(node.node, was_far, wait == absl::ZeroDuration(), passed)) {
        node.wait = wait;
        changed = true;
      }
      absl::btree_set<NodeId>& accusers = accusers_[node.node];
      if (accusers.size() < 2) accusers.insert(senders.begin(), senders.end());
      slow.push_back(node);
      continue;
    }
    Recovery recovery = before[node.node];
    if (std::exchange(recovery.heard, HostingOf(node.node, heard) != nullptr) && recovery.heard)
      recovery.well_for += passed;
    const absl::Duration due = node.wait
                                   ? BackOff(timeout, node.times - 1, kLongestDistrust * timeout)
                                   : kTimeoutsToForgive * timeout;
    if (recovery.well_for < due) {
      slow.push_back(node);
      recoveries_[node.node] = recovery;
    } else if (node.wait) {
      slow.push_back({node.node, node.times, std::nullopt});
      returned.push_back(node.node);
    }
  }
  changed = changed || !returned.empty() || slow.size() != content.slow.size();
  // The scores of a node that pauses again and again fall to zero between its pauses.
  absl::erase_if(strikes_, [&](const auto& one) { return now - one.second.last > kHabitWithin; });
  for (const auto& [id, suspect] : charges.suspects) {
    if (suspect.proven()) Strike(id, now);
  }
  if (const std::optional<NodeId> worst = Worst(charges)) {
    const Suspect& suspect = charges.suspects.at(*worst);
    const bool one_link = suspect.other_ends.size() == 1 && !suspect.other_ends.contains(*worst);
    const std::vector<NodeId> wronged = AccusedByNoneBut(*worst, slow);
    if (HasRoom(suspect, charges.on_probation - wronged.size(), charges.nodes) &&
        (!one_link || strikes_.at(*worst).count == kStrikesOfOneLink)) {
      for (const NodeId& node : wronged) {
        std::ranges::find(slow, node, &SlowNode::node)->wait.reset();
        recoveries_.erase(node);
        returned.push_back(node);
      }
      PutOnProbation(*worst, suspect.wait, slow);
      accusers_[*worst] = suspect.other_ends;
      recoveries_.erase(*worst);
      strikes_.clear();  // The verdict may explain the evidence against other nodes.
      changed = true;
    }
  }
  if (changed) proposal.Edit().slow = std::move(slow);
  return returned;
}

}  // namespace clusterkit::health
