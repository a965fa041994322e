#include "clusterkit/cluster_view.h"

#include <algorithm>

namespace clusterkit {

std::optional<uint64_t> ShardCopies::SafeUpTo(const NodeId& self, uint64_t own,
                                              const std::vector<ConfirmedCopy>& confirmed) const {
  if (state != State::kReady) return std::nullopt;
  uint64_t safe = own;
  for (const CopyId& copy : must_have) {
    if (copy.node == self) continue;
    const auto told = std::find_if(confirmed.begin(), confirmed.end(), [&](const auto& known) {
      return known.copy == copy && known.term == term;
    });
    safe = std::min(safe, told == confirmed.end() ? 0 : told->offset);
  }
  return safe;
}

}  // namespace clusterkit
