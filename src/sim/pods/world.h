// The facts of a run of pods: which pods there are, who reaches whom, and what DNS answers.

#ifndef CLUSTERKIT_SRC_SIM_PODS_WORLD_H_
#define CLUSTERKIT_SRC_SIM_PODS_WORLD_H_

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "clusterkit/group_worker.h"
#include "metadata/control_message.h"
#include "metadata/hosting.h"
#include "sim/machine.h"
#include "sim/pods/setup.h"

namespace clusterkit::sim {

class PodProcess;

// The addresses of a name, from some time on.
struct Listing {
  Instant at;
  std::vector<std::string> addresses;
};

// A pod keeps its address and its disk while its processes come and go.
struct Pod {
  bool Runs() const { return machine->node() != nullptr; }
  bool IsAwake() const { return Runs() && !machine->paused(); }
  GroupHandle Member() const { return Runs() ? machine->node()->group() : GroupHandle(); }
  // The cluster metadata that its process goes by. Null: there is none, or no process.
  std::shared_ptr<const metadata::Hosting> Metadata() const;
  // What its disk holds of the cluster metadata. Empty: nothing.
  std::optional<metadata::Saved> Saved() const;

  size_t number = 0;  // Counts the pods of both applications, from 0.
  int app = 0;
  Name name;
  std::string address;
  std::unique_ptr<Machine> machine;
  PodProcess* process = nullptr;  // Valid while Runs().
  // These two are of its last process. Null: it runs no worker of a user.
  GroupWorker* worker = nullptr;
  int partitions = 0;
  bool frozen = false;  // The process is paused, and nobody knows yet for how long.
  bool proxied = false, wrong_clock = false;
  absl::Duration name_lag, gained_takes, release_takes;

  Instant created_at, started_at = Instant::InfinitePast();  // The second is of its last process.
  bool exists = true, listed = true, terminating = false;
  // Until this time a fault may keep the process from a peer, or keeps it from running.
  Instant troubled_until = Instant::InfinitePast();
  // Pods reach each other if they are on the same side. Side 0 is that of the pods without a fault.
  uint32_t side = 0;
  Instant side_until = Instant::InfinitePast();
  // Connections to the pod, and from it, are refused until these times.
  Instant no_way_in_until = Instant::InfinitePast(), no_way_out_until = Instant::InfinitePast();
  // The executor of its program stands still in this time.
  Instant hung_since = Instant::InfinitePast(), hung_until = Instant::InfinitePast();
  bool overruled = false;  // An operator has had it bootstrap without the pods that are cut off.
};

class PodWorld final : private Machine::World, private Scheduler::Target {
 public:
  static constexpr uint16_t kPort = 7000;

  // `result` outlives this, and gets the violations, the digest and, with `trace`, the trace.
  PodWorld(const PodSetup& setup, RunResult& result, bool trace);

  const PodSetup& setup() const { return setup_; }
  absl::Duration node_timeout() const { return node_timeout_; }
  Rng& rng() { return rng_; }
  Instant now() const { return scheduler.now(); }
  absl::Time TrueWallClock() const;
  absl::Time WallClock(const Pod& pod) const;
  void After(absl::Duration delay, std::function<void()> then);
  void Advance(absl::Duration time);

  // Adds a pod without a process, and lists it in the name of its application.
  Pod& Create(int app);
  // Starts a process in the pod, unless the pod is gone or has one.
  void Start(Pod& pod);
  // The pod ends without a word to its peers.
  void Remove(Pod& pod);
  // Takes a removed pod out of its name, and frees its address.
  void Unlist(Pod& pod);
  void EndProcesses();
  // REQUIRES: no call of a process is on the stack. Advance() does this by itself.
  void DestroyDeadProcesses() { graveyard_.clear(); }
  std::deque<Pod>& pods() { return pods_; }  // All that have ever been.
  const std::vector<Pod*>& Living(int app) const { return living_[app]; }  // Oldest first.

  // These pods reach only each other for that time.
  void Cut(const std::vector<Pod*>& pods, absl::Duration time);
  void CutUntilHealed(const std::vector<Pod*>& pods);
  void Heal();  // Ends those cuts, and no others.
  // The pods that are created within that time reach only each other until its end.
  void DelayRoutes(absl::Duration time);
  // All links of the pod break, and new ones to it are refused; with `outwards` also those from it.
  // With `pod_closes` it is the pod's own process that ends its links.
  void Reject(Pod& pod, absl::Duration time, bool outwards, bool pod_closes);
  void Trouble(Pod& pod, absl::Duration time);
  void Hang(Pod& pod, absl::Duration time);  // Stops the executor of its program.

  // What DNS tells this pod now.
  std::vector<std::string> LookUp(Pod& pod);
  bool Reach(const Pod& one, const Pod& other) const;  // Each other, now.
  // From this time on both have run without a fault. It may be in the future.
  static Instant InTouchSince(const Pod& one, const Pod& other);
  // From this time on each lookup at `viewer` lists the living pod `listed`.
  static Instant ListedSince(const Pod& viewer, const Pod& listed);
  // From this time on no pod of the application has come, gone or been troubled.
  Instant CalmSince(int app) const;
  // From this time on each lookup returns exactly the living pods of the application.
  Instant NameIsTrueSince(int app) const;
  Instant ListIsTrueSince(int app) const;  // The same at the API server, which has no cache.

  bool tracing() const { return tracing_; }
  void Trace(const Name& name, const std::string& text);
  // Only the first violation of a run is kept, because the others may follow from it.
  void Break(const char* rule, const std::string& text);
  void Excuse(const char* excuse) { result_.excuses.insert(excuse); }
  RunResult& result() { return result_; }

  // Makes the host of each process. Set it before the first Start().
  std::function<std::unique_ptr<PodProcess>(Pod&)> make_process;

 private:
  class Tap final : public FrameTap {
   public:
    explicit Tap(PodWorld& world) : world_(world) {}
    bool OnFrameSent(HostId from, HostId to, const std::string& frame) override;
    void OnFrameReceived(HostId /*from*/, HostId /*to*/, const std::string& /*frame*/) override {}

   private:
    PodWorld& world_;
  };

  std::unique_ptr<Observer> MakeHost(const Name& name) override;
  std::unique_ptr<Dialect> MakeDialect(Transport& /*transport*/) override { return nullptr; }
  void OnEvent(Machine& machine, const StampedEvent& stamped) override;
  void OnRecordEvent(Machine& machine, const RecordEvent& event) override;
  void OnTrace(Machine& /*machine*/, const TraceRecord& /*record*/) override {}
  bool Traces() const override { return false; }
  void OnDurable(Machine& /*machine*/, const PersistentState& /*state*/) override {}
  void OnTurn(Machine& /*machine*/) override {}
  void Bury(std::shared_ptr<void> process) override { graveyard_.push_back(std::move(process)); }
  void OnScheduled(uint64_t what, uint64_t which) override;

  const Pod* TakeFormerHolder(int app);
  bool MayPassOn(const Pod& former) const;
  void DrawHabits(Pod& pod);
  void Publish(int app);
  void Rewire();
  void ResetLinks(const Pod& pod, uint32_t side);

  const PodSetup& setup_;
  RunResult& result_;
  const bool tracing_;
  const absl::Duration node_timeout_ = Options::ForGroup().node_timeout;
  Rng rng_{setup_.seed};
  Tap tap_{*this};
  std::map<uint64_t, std::function<void()>> timers_;
  uint64_t timers_made_ = 0;
  std::array<std::vector<Pod*>, kApplications> living_;
  std::array<std::vector<Listing>, kApplications> names_;
  std::array<Instant, kApplications> changed_at_ = {};
  std::vector<const Pod*> freed_;  // The last holders of the addresses that are free.
  uint32_t sides_ = 0, late_side_ = 0;
  Instant late_until_ = Instant::InfinitePast();
  std::deque<Pod> pods_;
  std::vector<std::shared_ptr<void>> graveyard_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_PODS_WORLD_H_
