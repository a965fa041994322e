// A pass over many nodes, in slices of a fixed size.

#ifndef CLUSTERKIT_BASE_SWEEP_H_
#define CLUSTERKIT_BASE_SWEEP_H_

#include <cstddef>
#include <optional>

#include "base/visits.h"

namespace clusterkit {

// No more entries than these are looked at in one input, only in case that something is to be done.
inline constexpr size_t kSlice = 64;

// The map may change between two steps. A pass visits each entry that was there throughout.
template <typename Key>
class Sweep {
 public:
  bool under_way() const { return last_.has_value(); }
  void End() { last_.reset(); }

  // Calls `visit(key, value)` for the next slice of an ordered map. Begins a pass if none is under
  // way. `visit` must not add or remove entries.
  template <typename Map, typename Visit>
  void Step(Map& map, Visit visit) {
    auto at = last_ ? map.upper_bound(*last_) : map.begin();
    for (size_t left = kSlice; left > 0 && at != map.end(); --left, ++at) {
      CountVisits(1);
      last_ = at->first;
      visit(at->first, at->second);
    }
    if (at == map.end()) End();
  }

 private:
  std::optional<Key> last_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_SWEEP_H_
