// Remembers when the processes of a run were stopped, which explains why a replica takes fresh data
// for old.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_SLEEPS_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_SLEEPS_H_

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"
#include "clusterkit/time.h"

namespace clusterkit::sim {

// Bytes that a process reads when it wakes may have waited since its sleep began: see OwnCopy.
class Sleeps {
 public:
  // Two sleeps count as one if the process runs for less than `gap` between them.
  void OnCommand(const Command& command, Instant now, absl::Duration gap) {
    const std::string& name = command.name();
    if (name == "pause" || name == "suspend") {
      stopped_at_.try_emplace(command.words()[0], now);
    } else if (name == "clock") {
      // To a process, a clock that leaps ahead is a long sleep.
      sleeps_[command.words()[0]].push_back({Instant::InfinitePast(), now});
    } else if (name == "resume") {
      const auto stopped = stopped_at_.extract(command.words()[0]);
      if (stopped.empty()) return;
      std::vector<Sleep>& own = sleeps_[stopped.key()];
      const bool continues = !own.empty() && stopped.mapped() - own.back().ended <= gap + kSlack;
      own.push_back({continues ? own.back().began : stopped.mapped(), now});
    }
  }

  // The node has woken within `oldest` from a sleep that began before that time.
  bool AgesData(const Name& node, Instant now, absl::Duration oldest) const {
    const auto found = sleeps_.find(node);
    return found != sleeps_.end() && std::ranges::any_of(found->second, [&](const Sleep& sleep) {
             return now - sleep.ended <= oldest && now - sleep.began > oldest - kSlack;
           });
  }

 private:
  // A node's clock drifts, and its last input came a little before it was stopped.
  static constexpr absl::Duration kSlack = absl::Seconds(1);

  struct Sleep {
    Instant began, ended;
  };
  std::map<Name, Instant> stopped_at_;
  std::map<Name, std::vector<Sleep>> sleeps_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_SLEEPS_H_
