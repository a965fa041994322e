// Simulated founders with one shard in each process, room for a guest, and a client in each.

#ifndef CLUSTERKIT_TESTS_SERVICE_FOUNDED_NODES_H_
#define CLUSTERKIT_TESTS_SERVICE_FOUNDED_NODES_H_

#include <cstdint>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/history.h"
#include "service/hosting_nodes.h"

namespace clusterkit::hosting_test {

// CLUSTERKIT_TRACE=1 prints what happens.
class Founders {
 public:
  struct Setup {
    uint64_t seed = 1;
    int founders = 4, copies = 2;
    bool on_disk = true, allow_record = true;
    absl::Duration replace_after = absl::Seconds(20);
  };
  struct Machine {
    Volume volume;
    std::optional<PersistentState> guest_state = std::nullopt;
    bool has_room = true;  // False: the next process is one with a single StateMachine.
    Service* service = nullptr;
    std::string notices = {};
  };

  explicit Founders(const Setup& setup);

  Name Add();
  // Ends the process, if it runs, and empties the disk.
  void Wipe(const Name& name);
  Machine& machine(const Name& name);
  std::shared_ptr<const ClusterView> View(const Name& name) { return cluster.node(name).view(); }
  std::vector<Name> Running() const;
  // The running nodes of the shard with that slot, its primary first if that is no guest.
  std::vector<Name> NodesOf(SlotId slot);
  // The running processes that have files of a guest.
  std::vector<Name> Hosts();
  int GuestsBegun() const;

  bool Within(absl::Duration time, const std::function<bool()>& done);
  // Whether each slot of the clients takes a write within that time.
  bool Serves(absl::Duration time = absl::Seconds(5));
  // Waits until each shard has its copies, as far as there is room, no guest is needless, and none
  // begins any more. Returns what is wrong.
  std::string Settle(absl::Duration time = absl::Seconds(90));
  // Returns what has ever been wrong: a history, a guest that voted, or a process that counted
  // twice.
  std::string Check() const;
  void Trace(const Name& name, const std::string& text) const;

  Rng rng;
  int sent_back = 0;  // Requests that a process has redirected to itself.

 private:
  class Process;
  static constexpr size_t kSlots = 12;
  std::string Unrest();
  void Watch(const ClusterView& view);

  const Setup setup_;
  const bool tracing_ = std::getenv("CLUSTERKIT_TRACE") != nullptr;
  std::map<Name, Machine> machines_;
  std::map<SlotId, sim::History> histories_;
  std::set<SlotId> written_;
  std::map<NodeId, Name> guests_;  // All that have ever run, with their machines.
  std::string broken_;

 public:
  sim::Cluster cluster;  // Last, because its processes use the rest.
};

}  // namespace clusterkit::hosting_test

#endif  // CLUSTERKIT_TESTS_SERVICE_FOUNDED_NODES_H_
