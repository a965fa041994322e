#include "engine/hosted/holdups.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace clusterkit::record {
namespace {

// The end of a standstill that has not shown for so long will not be told any more.
constexpr absl::Duration kForgetAfter = absl::Minutes(1);
// With less of either, chance sets one of three equal nodes aside every few hours.
constexpr int kSlowAftersOfHistory = 6000, kTimesPeers = 3;
constexpr int kSlowAftersOfRecent = 100;

}  // namespace

std::vector<NodeId> Holdups::OnSetAside(std::vector<NodeId> nodes) {
  std::vector<NodeId> added;
  std::ranges::set_difference(nodes, aside_, std::back_inserter(added));
  if (nodes == aside_) return added;
  aside_ = std::move(nodes);
  // A slow leader finds fault with its followers, so no evidence outlasts a verdict. Only the loss
  // that a node has in common with its peers is remembered.
  for (auto& [node, account] : accounts_) {
    Account clean;
    clean.history = clean.history_of_peers = std::min(account.history, account.history_of_peers);
    // A node that is set aside is reported again at its first standstill.
    if (IsSetAside(node)) clean.history *= kTimesPeers;
    clean.drained = account.drained;
    account = clean;
  }
  return added;
}

bool Holdups::IsSetAside(const NodeId& node) const {
  return std::ranges::binary_search(aside_, node);
}

void Holdups::OnLate(const NodeId& node, std::span<const NodeId> copies, Instant since,
                     Instant now) {
  Account& account = accounts_[node];
  account.standstill += now - std::max(since, std::exchange(account.counted, now));
  account.longest = std::max(account.longest, now - since);
  for (const NodeId& peer : copies) {
    if (peer != node && std::ranges::count(account.peers, peer) == 0) account.peers.push_back(peer);
  }
}

void Holdups::OnProgress(const NodeId& node, Instant now, bool overloaded) {
  const auto found = accounts_.find(node);
  if (found == accounts_.end() || found->second.standstill == absl::ZeroDuration()) return;
  Account& account = Drained(node, now);
  const absl::Duration standstill =
      std::min(std::exchange(account.standstill, {}) / (overloaded ? 4 : 1), longest_standstill());
  const absl::Duration weighted =
      standstill * (1 + absl::FDivDuration(account.recent, 10 * slow_after_));
  account.recent += standstill;
  const std::vector<NodeId> peers = std::exchange(account.peers, {});

  // A node that is set aside is no measure for its peers, and neither is the leader alone.
  const auto is_measure = [this](const NodeId& peer) { return !IsSetAside(peer); };
  const bool judged = std::ranges::count_if(peers, is_measure) >= 2, aside = IsSetAside(node);
  // A node that is set aside has only to show that it is well again, so its account stays small.
  const absl::Duration most = (aside ? Holdup::kTooMuch / 2 : Holdup::kTooMuch + 1) * level();
  if (judged) {
    account.lost = std::min(account.lost + standstill, most);
    account.history += weighted;
  }
  if (aside) {
    account.history = std::min(account.history, kTimesPeers * account.history_of_peers + most);
    return;
  }
  for (const NodeId& peer : peers) {
    if (judged || IsSetAside(peer)) Drained(peer, now).history_of_peers += weighted;
  }
}

void Holdups::Excuse(const NodeId& node, Instant now) {
  Account& account = accounts_[node];
  account.standstill = {};
  account.peers.clear();
  account.counted = now;
}

Holdups::Account& Holdups::Drained(const NodeId& node, Instant now) {
  Account& account = accounts_[node];
  const absl::Duration passed = now - std::exchange(account.drained, now);
  account.lost = std::max(account.lost - passed / 50, absl::ZeroDuration());
  const double slow_afters = absl::FDivDuration(passed, slow_after_);
  account.recent /= 1 + slow_afters / kSlowAftersOfRecent;
  account.history /= 1 + slow_afters / kSlowAftersOfHistory;
  account.history_of_peers /= 1 + slow_afters / kSlowAftersOfHistory;
  return account;
}

std::vector<Holdup> Holdups::Report(Instant now) {
  std::vector<Holdup> holdups;
  for (auto entry = accounts_.begin(); entry != accounts_.end();) {
    Account& account = Drained(entry->first, now);
    const absl::Duration unusual =
        std::min(account.lost, account.history - kTimesPeers * account.history_of_peers);
    if (unusual >= level()) {
      holdups.push_back({entry->first, static_cast<uint64_t>(unusual / level()),
                         absl::Trunc(account.longest, absl::Milliseconds(10))});
    }
    const bool quiet = account.lost == absl::ZeroDuration() && now - account.counted > kForgetAfter;
    if (quiet) account.longest = account.standstill = {};
    const bool faded = account.history + account.history_of_peers < slow_after_ / 10;
    entry = quiet && faded ? accounts_.erase(entry) : std::next(entry);
  }
  return holdups;
}

}  // namespace clusterkit::record
