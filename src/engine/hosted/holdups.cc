#include "engine/hosted/holdups.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace clusterkit::record {
namespace {

// The end of a standstill that has not shown for so long will not be told any more.
constexpr absl::Duration kForgetAfter = absl::Minutes(1);

}  // namespace

std::vector<NodeId> Holdups::OnSetAside(std::vector<NodeId> nodes) {
  std::vector<NodeId> added;
  std::ranges::set_difference(nodes, aside_, std::back_inserter(added));
  // A slow leader finds fault with its followers, so no account outlasts a verdict.
  if (nodes != aside_) accounts_.clear();
  aside_ = std::move(nodes);
  return added;
}

bool Holdups::IsSetAside(const NodeId& node) const {
  return std::ranges::binary_search(aside_, node);
}

void Holdups::OnLate(const NodeId& node, Instant since, Instant now) {
  Account& account = accounts_[node];
  account.standstill += now - std::max(since, std::exchange(account.counted, now));
  account.longest = std::max(account.longest, now - since);
}

void Holdups::OnProgress(const NodeId& node, Instant now, bool overloaded) {
  const auto found = accounts_.find(node);
  if (found == accounts_.end()) return;
  Account& account = found->second;
  Drain(account, now);
  const absl::Duration standstill = std::exchange(account.standstill, {}) / (overloaded ? 4 : 1);
  account.lost += std::min(standstill, longest_standstill());
  // A node that is set aside has only to show that it is well again, so its account stays small.
  const uint64_t most = IsSetAside(node) ? Holdup::kTooMuch / 2 : Holdup::kTooMuch + 1;
  account.lost = std::min(account.lost, most * level());
}

void Holdups::Excuse(const NodeId& node, Instant now) {
  Account& account = accounts_[node];
  account.standstill = {};
  account.counted = now;
}

void Holdups::Drain(Account& account, Instant now) {
  const absl::Duration passed = now - std::exchange(account.drained, now);
  account.lost = std::max(account.lost - passed / 50, absl::ZeroDuration());
}

std::vector<Holdup> Holdups::Report(Instant now) {
  std::vector<Holdup> holdups;
  for (auto& [node, account] : accounts_) {
    Drain(account, now);
    if (account.lost < level()) continue;
    holdups.push_back({node, static_cast<uint64_t>(account.lost / level()),
                       absl::Trunc(account.longest, absl::Milliseconds(10))});
  }
  absl::erase_if(accounts_, [now](const auto& entry) {
    const Account& account = entry.second;
    return account.lost == absl::ZeroDuration() && now - account.counted > kForgetAfter;
  });
  return holdups;
}

}  // namespace clusterkit::record
