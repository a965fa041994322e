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

struct Suspect {
  uint64_t blame = 0;
  bool proven = false;
  absl::Duration wait;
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
  const auto blame = [&](const NodeId& node, uint64_t quarters) {
    Suspect& suspect = evidence.suspects[node];
    suspect.blame += quarters * holdup.level;
    suspect.proven = suspect.proven || holdup.level >= Holdup::kTooMuch;
    suspect.wait = std::max(suspect.wait, holdup.wait);
  };
  blame(holdup.node, 4);
  if (sender != holdup.node) blame(sender, 3);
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

// Returns the node that it has set aside.
std::optional<NodeId> SetWorstAside(const Evidence& evidence, std::vector<SlowNode>& slow) {
  const auto worst = std::ranges::max_element(evidence.suspects, {}, [](const auto& entry) {
    return std::pair(entry.second.proven, entry.second.blame);
  });
  if (2 * (evidence.aside + 1) >= evidence.nodes || worst == evidence.suspects.end() ||
      !worst->second.proven)
    return std::nullopt;
  const NodeId& id = worst->first;
  auto at = std::ranges::lower_bound(slow, id, {}, &SlowNode::node);
  if (at == slow.end() || at->node != id) at = slow.insert(at, {id, 0, std::nullopt});
  *at = {id, std::min(at->times, kMostDoublings) + 1, worst->second.wait};
  return id;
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
  const std::optional<NodeId> worst = SetWorstAside(evidence, slow);
  if (worst) well_since_.erase(*worst);
  if (worst || !returned.empty() || slow.size() != content.slow.size())
    proposal.Edit().slow = std::move(slow);
  return returned;
}

}  // namespace clusterkit::record
