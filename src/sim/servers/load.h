// The clients of a deployment, and the checks of what they hear.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_LOAD_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_LOAD_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "clusterkit/sim/servers.h"
#include "sim/history.h"
#include "sim/servers/metadata_checker.h"
#include "sim/service_client.h"

namespace clusterkit::sim {

// Most calls have no deadline, so each waits for as long as its slot does not serve. Some are the
// requests of the service. The others add one to the ballast of a slot or read it, in any slot, and
// must count exactly.
class Load {
 public:
  static constexpr size_t kClients = 2;
  // What is known of the count of a slot.
  struct Count {
    uint64_t least = 0;  // A client has heard this value.
    uint64_t most = 0;   // So many additions were begun.
    std::set<uint64_t> answers = {};
    std::map<Instant, uint64_t> least_since = {};
    std::array<uint64_t, kClients> heard = {};    // The greatest value, by client.
    std::map<uint64_t, uint64_t> committed = {};  // The token that on_committed told, by value.
  };
  using Counts = std::map<SlotId, Count>;

  // All references outlive this. `seeds` are for the clients.
  Load(Deployment& all, const MetadataChecker& record, const SimulatedService& service,
       const std::vector<Name>& seeds, Violations& violations);

  // From now on each of a few callers waits for up to `think` between its calls.
  void Run(absl::Duration think);
  void Stop() { think_.reset(); }
  // Also reads within the processes are fast ones.
  void ReadFast() { inner_safety_ = Safety::kFast; }
  // Clients also wait for changes of the counts, read them at replicas, and read them in pages.
  void UseAllReads() { all_reads_ = true; }
  // Checks what ServiceOptions::on_committed tells at that machine.
  void OnCommitted(const Name& name, const Committed& write);
  // Adds to the first and the last slot of each run of slots in the metadata, or reads the slots
  // that have a count.
  void WriteToAllShards();
  void ReadAllCounts();
  void ReadAllSlots();
  // Requests that each copy fails, and that must end with that error.
  void CallBadly();
  void Burst();
  // Adds a caller that writes to the first `slots` of the usual slots until then, and waits for up
  // to `think` between its calls.
  void Flood(uint64_t slots, absl::Duration think, Instant until);
  void EndFloods() { floods_ended_ = all_.cluster.now(); }
  int backlog() const { return backlog_; }  // The open calls of bursts and floods.
  // Sessions in many slots, which end together.
  void OpenSessions();
  // A write that begins before `until` may be refused for lack of space.
  void ExpectFullDisks(Instant until) { full_until_ = until; }
  // From now on a shard may be unable to tell a repeat from a new write, which ends with Unknown.
  void ExpectForgetting() { remembered_ = absl::ZeroDuration(); }
  // Most counts are in these slots, so that calls meet.
  static std::vector<SlotId> UsualSlots();
  // A backup gives each of the usual slots this count. Call it before the first call.
  void ExpectRestored(uint64_t count);
  // Ballast that no count knows.
  void Fill(SlotId slot, uint64_t bytes);
  // A recovery has given up writes to these slots. Each must have at least what `kept` says.
  void GiveUp(const SlotSet& slots, const Counts& kept, bool all_data);

  // No call is open, but for reads that wait for a count which nobody knows to have changed.
  bool idle() const { return open_.empty() && !OverdueWaiter(); }
  // Times before now do not count for what follows.
  void BeginMeasure();
  // The longest that a call has waited, whether it is answered or not, and its slot.
  std::pair<absl::Duration, SlotId> LongestWait() const;
  const Counts& counts() const { return counts_; }
  // What a recovery must keep if only these machines survive, unless it gives up all data.
  Counts CountsKeptBy(const std::vector<Name>& names) const;
  std::vector<SlotId> UsedSlots() const;
  uint64_t answered() const { return answered_; }
  void CheckHistories();

 private:
  using Done = std::function<void()>;

  void Think(int caller);
  SlotId DrawSlot();
  void Call(ClientCore::Call call, std::function<void(const ClientCore::Result&)> done,
            std::optional<size_t> client = std::nullopt);
  void CallService(const Done& done);
  void CallCount(SlotId slot, bool write, const Done& done);
  void CallWithin(SlotId slot);
  struct Start {
    uint64_t least = 0;  // The count when the call began.
    Instant at;
  };
  Start StartOf(SlotId slot) const;
  // Judges an answer, and notes it.
  void Count(SlotId slot, Start start, bool write, const std::string& answer,
             const std::string& what);
  void Judge(SlotId slot, Start start, const std::string& answer, const std::string& what);

  // --- Reads that wait, reads at replicas, pages and impatient writes ----------------------------
  void Hear(size_t client, SlotId slot, const std::string& answer);
  void ReadAround(size_t client, SlotId slot);
  void ReadAmidWrite(SlotId slot);
  void Wait(size_t client, SlotId slot);
  void CheckUnchanged(SlotId slot, uint64_t known);
  void WriteImpatiently(size_t client, SlotId slot);
  std::optional<SlotId> OverdueWaiter() const;
  void ReadAtReplica(size_t client, SlotId slot, int times);
  void ReadPages(SlotId first, int pages);

  Deployment& all_;
  const MetadataChecker& record_;
  const SimulatedService& service_;
  Violations& violations_;
  Rng rng_;
  std::vector<std::unique_ptr<SimulatedClient>> clients_;
  std::optional<absl::Duration> think_;
  int callers_ = 0, backlog_ = 0;
  Instant floods_ended_ = Instant::InfinitePast();
  Instant full_until_ = Instant::InfinitePast();
  // A margin allows for the clocks, which agree within a second.
  absl::Duration remembered_ = service_.options.remember_writes - absl::Seconds(5);
  bool all_reads_ = false, has_read_all_ = false;
  std::map<uint64_t, std::pair<SlotId, uint64_t>> waiters_;  // With the count that they know.
  Safety inner_safety_ = Safety::kSafe;
  std::map<uint64_t, std::pair<Instant, SlotId>> open_;  // In the order of their beginning.
  uint64_t calls_ = 0, answered_ = 0;
  Instant measured_from_;
  std::pair<absl::Duration, SlotId> longest_;
  Counts counts_;
  std::map<SlotId, History> histories_;
  SlotSet filled_, given_up_;
  std::map<SlotId, Start> floors_;  // What a recovery has left of each count at least, and when.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_LOAD_H_
