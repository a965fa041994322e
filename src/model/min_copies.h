// How many copies a safe write needs now.

#ifndef CLUSTERKIT_MODEL_MIN_COPIES_H_
#define CLUSTERKIT_MODEL_MIN_COPIES_H_

#include <algorithm>

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"

namespace clusterkit {

inline int MinCopies(const Options& options, const ClusterView& view) {
  if (!options.min_copies_rises || view.record() == nullptr) return options.min_copies;
  return std::min(options.min_copies, view.record()->min_copies);
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_MODEL_MIN_COPIES_H_
