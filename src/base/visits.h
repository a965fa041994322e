// A measure of work that does not depend on the machine.

#ifndef CLUSTERKIT_BASE_VISITS_H_
#define CLUSTERKIT_BASE_VISITS_H_

#include <cstddef>
#include <cstdint>

namespace clusterkit {

// How many entries about nodes this thread has looked at. Only tests and benchmarks read it.
inline thread_local uint64_t nodes_visited = 0;

// Whoever looks a node up, or goes through a list that grows with the cluster, says so here.
inline void CountVisits(size_t nodes) { nodes_visited += nodes; }

// Leaves what happens in its scope out of the count.
class Uncounted {
 public:
  Uncounted() = default;
  Uncounted(const Uncounted&) = delete;
  Uncounted& operator=(const Uncounted&) = delete;
  ~Uncounted() { nodes_visited = before_; }

 private:
  const uint64_t before_ = nodes_visited;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_VISITS_H_
