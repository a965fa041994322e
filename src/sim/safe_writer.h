// Safe writes of a simulated host: which wait, and which are acknowledged.

#ifndef CLUSTERKIT_SRC_SIM_SAFE_WRITER_H_
#define CLUSTERKIT_SRC_SIM_SAFE_WRITER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "clusterkit/cluster_view.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit::sim {

// What each host with safe writes has to do, and nothing else. At the primary.
class SafeWriter {
 public:
  struct Write {
    uint64_t offset;
    std::shared_ptr<const SlotSet> slots;  // Those that the primary served when it executed it.
  };

  // A replica has confirmed something, on this link; and the link is gone.
  void OnConfirmed(LinkId link, const ConfirmedCopy& confirmed) { confirmed_[link] = confirmed; }
  void OnLinkDown(LinkId link) { confirmed_.erase(link); }
  // The data has come to `write.offset`, and a client wants that to be safe.
  void OnWrite(const ClusterView& view, Write write);
  // The last write that can be acknowledged now. `own`: how far the data here has come.
  std::optional<Write> Acknowledge(const ClusterView& view, uint64_t own);
  // This node is a primary no longer, or again.
  void Reset() { *this = SafeWriter(); }

  void Report(ReplicationStatus& status) const;

 private:
  std::map<LinkId, ConfirmedCopy> confirmed_;
  std::deque<Write> waiting_;  // Ascending.
  uint64_t obeys_ = 0;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SAFE_WRITER_H_
