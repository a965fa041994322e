#include "engine/hosted/slow_nodes.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"

namespace clusterkit::record {
namespace {

constexpr uint64_t kMostDoublings = 4;
// So much keeps a node from returning. Less may be the hiccup of a healthy one.
constexpr uint64_t kStillSlow = Holdup::kTooMuch / 3;
// After so many node timeouts without a relapse, a node begins with a clean slate.
constexpr int kTimeoutsToForgive = 64;
// A few retransmissions of TCP, which no option changes.
constexpr absl::Duration kWaitForOtherLinks = absl::Seconds(2);

struct Suspect {
  uint64_t blame = 0;
  bool proven = false;
  absl::Duration wait;
  absl::btree_set<NodeId> other_ends;  // Of its slow links. The node itself stands for its disk.
};

struct Evidence {
  absl::btree_map<NodeId, Suspect> suspects;  // None of them is set aside.
  absl::btree_set<NodeId> still_slow;
  size_t nodes = 0, aside = 0;
};

void Weigh(const NodeId& sender, const Holdup& holdup, const Content& content, Evidence& evidence) {
  if (content.members.Find(holdup.node) == nullptr) return;
  if (content.IsSetAside(holdup.node)) {
    if (holdup.level >= kStillSlow) evidence.still_slow.insert(holdup.node);
    return;
  }
  if (content.IsSetAside(sender)) return;
  const auto blame = [&](const NodeId& node, const NodeId& other_end, uint64_t quarters) {
    Suspect& suspect = evidence.suspects[node];
    if (holdup.level >= kStillSlow) suspect.other_ends.insert(other_end);
    suspect.blame += quarters * holdup.level;
    suspect.proven = suspect.proven || holdup.level >= Holdup::kTooMuch;
    suspect.wait = std::max(suspect.wait, holdup.wait);
  };
  blame(holdup.node, sender, 4);
  if (sender != holdup.node) blame(sender, holdup.node, 3);
}

Evidence Gather(const Content& content, HeardFrom heard) {
  Evidence evidence;
  for (const Member& member : content.members) {
    const NodeId& id = member.seat.node;
    evidence.nodes += member.witness ? 0 : 1;
    evidence.aside += content.IsSetAside(id) ? 1 : 0;
    const Report* report = heard(id);
    if (report == nullptr || report->hosting == nullptr) {
      if (content.IsSetAside(id)) evidence.still_slow.insert(id);
      continue;
    }
    for (const Holdup& holdup : report->hosting->holdups) Weigh(id, holdup, content, evidence);
  }
  return evidence;
}

// The proven suspect with the most blame, if one more node may be set aside.
std::optional<NodeId> Worst(const Evidence& evidence) {
  const auto worst = std::ranges::max_element(evidence.suspects, {}, [](const auto& entry) {
    return std::pair(entry.second.proven, entry.second.blame);
  });
  if (2 * (evidence.aside + 1) >= evidence.nodes || worst == evidence.suspects.end() ||
      !worst->second.proven)
    return std::nullopt;
  return worst->first;
}

void SetAside(const NodeId& id, absl::Duration wait, std::vector<SlowNode>& slow) {
  auto at = std::ranges::lower_bound(slow, id, {}, &SlowNode::node);
  if (at == slow.end() || at->node != id) at = slow.insert(at, {id, 0, std::nullopt});
  *at = {id, std::min(at->times, kMostDoublings) + 1, wait};
}

}  // namespace

std::vector<NodeId> SlowNodes::Advance(HeardFrom heard, Proposal& proposal, Instant now) {
  const Content& content = proposal.content();
  const Evidence evidence = Gather(content, heard);
  const absl::btree_map<NodeId, Instant> before = std::exchange(well_since_, {});
  std::vector<SlowNode> slow;
  std::vector<NodeId> returned;
  for (const SlowNode& node : content.slow) {
    if (content.members.Find(node.node) == nullptr) continue;
    const bool well = !evidence.still_slow.contains(node.node);
    const auto known = before.find(node.node);
    const Instant since = well && known != before.end() ? known->second : now;
    const int timeouts =
        node.wait ? 1 << std::min(node.times - 1, kMostDoublings) : kTimeoutsToForgive;
    if (now - since < timeouts * options_.node_timeout) {
      slow.push_back(node);
      if (well) well_since_[node.node] = since;
    } else if (node.wait) {
      slow.push_back({node.node, node.times, std::nullopt});
      returned.push_back(node.node);
    }
  }
  bool changed = !returned.empty() || slow.size() != content.slow.size();
  absl::erase_if(proven_at_,
                 [&](const auto& entry) { return !evidence.suspects.contains(entry.first); });
  for (const auto& [id, suspect] : evidence.suspects) {
    if (suspect.proven) proven_at_.try_emplace(id, now);
  }
  if (const std::optional<NodeId> worst = Worst(evidence)) {
    const Suspect& suspect = evidence.suspects.at(*worst);
    const bool one_link = suspect.other_ends.size() == 1 && !suspect.other_ends.contains(*worst);
    if (!one_link || now - proven_at_.at(*worst) >= kWaitForOtherLinks) {
      SetAside(*worst, suspect.wait, slow);
      well_since_.erase(*worst);
      changed = true;
    }
  }
  if (changed) proposal.Edit().slow = std::move(slow);
  return returned;
}

}  // namespace clusterkit::record
