// Tests your GroupWorker in a simulated group, under virtual time. A simulated orchestrator starts
// and replaces the members, as Kubernetes does with the pods of a Deployment. Link clusterkit::sim.
// docs/testing_a_worker.md is the manual.
//
//   clusterkit::sim::SimulatedGroup<Cache> group([&] { return std::make_unique<Cache>(store); });
//   REQUIRE(group.Start({.members = 3}).ok());
//   REQUIRE(group.Crash(group.OwnerOf("key")).ok());
//   REQUIRE(group.Settle().ok());
//
// Each member runs the same code as a real Group, but everything happens on your test's thread. A
// worker's handlers run inside the functions that let time pass, such as Settle(), and take no
// virtual time. So never let time pass while a worker holds a lock that its handlers take, unless
// that worker is frozen.

#ifndef CLUSTERKIT_SIM_GROUP_H_
#define CLUSTERKIT_SIM_GROUP_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/group_worker.h"
#include "clusterkit/random.h"

namespace clusterkit::sim {

struct GroupOptions {
  int members = 3;       // How many members start, from 1 to 32.
  int partitions = 0;    // See Ownership::partitions.
  bool arbiter = false;  // Whether the group has an Arbiter, which the simulator supplies.
  // The NodeDetails::metadata of each member.
  std::map<std::string, std::string> metadata = {};
  // See GrantHandlers::release_timeout.
  absl::Duration release_timeout = GrantHandlers().release_timeout;
  uint64_t seed = 0;  // The same seed gives the same run. A campaign chooses its own seeds.
};

// The faults of one run of a campaign, which is a series of runs under random faults. See
// GroupCampaignMain.
class CampaignRun;

// The part of SimulatedGroup that does not depend on the worker's class. Only one thread may use a
// simulation at a time.
//
// The simulation checks the promises of Grant continuously. Each function that returns a status
// may return these errors:
// - Internal: a promise was broken, or the factory of workers has failed. The simulation has ended.
// - FailedPrecondition: the group has not started, or the caller is a handler or the factory. Code
//   that runs in a request from your test to a worker may call all functions.
// - InvalidArgument: a number is out of range, a worker is null, or the worker's process has ended.
class GroupSimulation {
 public:
  GroupSimulation(const GroupSimulation&) = delete;
  GroupSimulation& operator=(const GroupSimulation&) = delete;

  // Starts the members and calls Settle(). Returns FailedPrecondition if the group was started
  // before.
  absl::Status Start(const GroupOptions& options = {});

  // --- These let time pass ---------------------------------------------------------------------
  absl::Status Advance(absl::Duration time);  // Runs the group for `time`, from zero to 24 hours.
  // Runs the group until it is stable. Stable means that the orchestrator has nothing left to do,
  // and that the workers which are not frozen, cut off or hung share all slots, know each other,
  // and have moved no slot for five seconds.
  //
  // Returns DeadlineExceeded if the group is not stable after three minutes plus `release_timeout`.
  // The message says what is missing, for example that most voters are frozen in a group without an
  // arbiter.
  absl::Status Settle();
  // Calls Node::SetConfig at one member, and returns the result after the other members have had
  // time to receive the value. Returns Unavailable if no member is reachable.
  absl::StatusOr<uint64_t> SetConfig(std::string value);

  // --- These return at once --------------------------------------------------------------------
  absl::Status Scale(int members);  // Sets the number of members, from 0 to 32.
  absl::Status RollOut();           // Replaces all members, one at a time.
  // Stops the worker's process as SIGTERM does, and kills it if it still runs 30 s later. A new
  // member takes its place.
  absl::Status Stop(const GroupWorker* worker);
  // Kills the worker's process as SIGKILL does. A second later, a new process starts with the same
  // address and disk.
  absl::Status Crash(const GroupWorker* worker);
  // These pause and continue the worker's process, as SIGSTOP and SIGCONT do. They cannot interrupt
  // a request that is running, because the request continues as soon as your test's code returns to
  // it. To delay a request's next step, call both from test code that the request calls, such as
  // your fake database.
  absl::Status Freeze(const GroupWorker* worker);
  absl::Status Resume(const GroupWorker* worker);
  // Stops the executor of the worker's handlers until Resume(), while its member goes on. After
  // five seconds the member gives up its slots, as a Group with an executor does.
  absl::Status Hang(const GroupWorker* worker);
  // Partitions the network: until Heal(), these members reach only each other and the arbiter.
  absl::Status Cut(const std::vector<const GroupWorker*>& workers);
  absl::Status Heal();

  // Marks a point at which a campaign may freeze the worker that runs the current request. Time
  // then passes, and other workers get requests. Call MayFreeze in your fake database just before a
  // write takes effect, to test that late writes are refused. Outside a campaign's request, the
  // call does nothing.
  void MayFreeze();

  absl::Duration elapsed() const;  // Virtual time since the start.
  // Returns one line for each grant, fault and log message so far. A campaign keeps this trace only
  // if it runs with --trace.
  const std::string& trace() const;

 protected:
  explicit GroupSimulation(std::function<std::unique_ptr<GroupWorker>()> factory);
  ~GroupSimulation();

  absl::Status PlayRun(CampaignRun& run, const std::function<bool(GroupWorker&, Rng&)>& request);
  std::vector<GroupWorker*> Running() const;
  GroupWorker* FindOwner(SlotId slot) const;
  void Visit(const Endpoint& address, const std::function<void(GroupWorker&)>& call);

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

// A simulated group whose members each run one `Worker`, which is your subclass of GroupWorker.
template <typename Worker>
class SimulatedGroup final : public GroupSimulation {
 public:
  // `factory` is called to make the worker of each new process. All workers live as long as the
  // group, so a pointer to a worker stays valid after its process has ended. Declare the objects
  // that the workers use before the group, so that those objects are destroyed after the workers.
  explicit SimulatedGroup(std::function<std::unique_ptr<Worker>()> factory)
      : GroupSimulation(std::move(factory)) {}

  // In a campaign, call Play instead of Start(). Play injects the faults of `run`, and returns when
  // the group has settled after them.
  //
  // Meanwhile `request` is called about twenty times per virtual second, each time with a random
  // worker that is not frozen. Return whether the request got an answer, which the campaign counts
  // for its summary. Take all randomness from the Rng, or a failure cannot be replayed. If
  // `request` itself lets time pass, no other request begins meanwhile. Freezes and cuts that
  // `request` has made are undone when the run stops making requests.
  absl::Status Play(CampaignRun& run, const std::function<bool(Worker&, Rng&)>& request) {
    if (!request) return absl::InvalidArgumentError("the request is null");
    return PlayRun(run, [&request](GroupWorker& worker, Rng& rng) {
      return request(static_cast<Worker&>(worker), rng);
    });
  }

  // Returns the workers whose processes run, including frozen ones. Those of older pods come first.
  std::vector<Worker*> workers() const {
    std::vector<Worker*> all;
    for (GroupWorker* worker : Running()) all.push_back(static_cast<Worker*>(worker));
    return all;
  }
  // Returns the worker whose TokenFor returns a token for the slot now, or null if there is none.
  Worker* OwnerOf(SlotId slot) const { return static_cast<Worker*>(FindOwner(slot)); }
  Worker* OwnerOf(std::string_view key) const { return OwnerOf(SlotForKey(key)); }

  // Simulates your own protocol between members, for example to forward a request. Calls `call`
  // with the worker at `address` (a MemberInfo::address), and returns the Status or StatusOr of
  // `call`. Returns Unavailable without calling if no process runs at the address, or if that
  // process is frozen or cut off from the caller. Outside a campaign's request, the caller never
  // counts as cut off.
  template <typename Call>
  std::invoke_result_t<Call&, Worker&> CallAt(const Endpoint& address, Call call) {
    std::invoke_result_t<Call&, Worker&> result = absl::UnavailableError("no worker answers there");
    Visit(address, [&](GroupWorker& worker) { result = call(static_cast<Worker&>(worker)); });
    return result;
  }
};

// The main() of a program that runs your workers under random faults, or replays a script of
// faults. Run the program with --help for its arguments. `test` is called once for each run. It
// should create a fresh database and a SimulatedGroup, call Play() once, and return an error if the
// database ends up wrong. With --jobs above 1, `test` is called on several threads at once.
//
// The function prints to standard output and standard error. For each failure it writes a shortened
// script and that script's trace. When a script is replayed, its first line overrides `members`,
// `partitions` and `arbiter` of `options`.
//
// Returns 0 if all runs passed, 1 if a run failed, and 2 for a bad argument, option or script.
int GroupCampaignMain(int argc, char** argv, const std::function<absl::Status(CampaignRun&)>& test,
                      const GroupOptions& options = {});

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_GROUP_H_
