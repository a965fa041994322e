#ifndef CLUSTERKIT_HTTP_EVENT_RING_H_
#define CLUSTERKIT_HTTP_EVENT_RING_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/event.h"
#include "clusterkit/record.h"

namespace clusterkit::http {

// The latest events of the cluster, for readers in any thread.
class EventRing {
 public:
  static constexpr size_t kCapacity = 2000;

  struct Entry {
    uint64_t number = 0, cause = 0;
    int64_t time_ms = 0;  // Wall clock.
    std::string_view kind;
    std::string text;
    std::vector<NodeId> nodes;  // That it is about, the foremost first.
  };
  // Numbers of the oldest and the newest that are here; zeros: none.
  struct Range {
    uint64_t first = 0, last = 0;
  };

  // Events come in the order of their numbers.
  void Add(const StampedEvent& stamped, int64_t time_ms);
  // A RecordEvent has no number of its own. It takes the next one, and later events and their
  // causes are renumbered to make room.
  void Add(const RecordEvent& event, int64_t time_ms);
  Range range() const;
  // Those with numbers above, oldest first.
  std::vector<Entry> After(uint64_t number, size_t at_most) const;

 private:
  void Keep(Entry entry);

  mutable std::mutex mutex_;
  std::deque<Entry> entries_;
  std::map<uint64_t, uint64_t> renumbered_;  // From the node's numbers to ours, since they differ.
  uint64_t inserted_ = 0, first_shifted_ = UINT64_MAX;
};

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_HTTP_EVENT_RING_H_
