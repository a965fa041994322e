// Remembers when the processes of a run were stopped, which explains why a replica takes fresh data
// for old.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_SLEEPS_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_SLEEPS_H_

#include <map>

#include "absl/time/time.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/command.h"
#include "clusterkit/time.h"

namespace clusterkit::sim {

// Bytes that a process reads when it wakes may have waited since its sleep began: see OwnCopy.
class Sleeps {
 public:
  // Two sleeps count as one if the process runs for less than `gap` between them.
  void OnCommand(const Command& command, Instant now, absl::Duration gap) {
    if (command.name() == "pause" || command.name() == "suspend") {
      Sleep& sleep = sleeps_[command.words()[0]];
      if (!sleep.lasts && now - sleep.ended > gap + kSlack) sleep.began = now;
      sleep.lasts = true;
    } else if (command.name() == "resume") {
      Sleep& sleep = sleeps_[command.words()[0]];
      sleep = {.began = sleep.began, .ended = now};
    } else if (command.name() == "clock") {
      // To a process, a clock that leaps ahead is a long sleep.
      sleeps_[command.words()[0]] = {.ended = now};
    }
  }

  // The node has woken within `oldest` from a sleep that began before that time.
  bool AgesData(const Name& node, Instant now, absl::Duration oldest) const {
    const auto found = sleeps_.find(node);
    return found != sleeps_.end() && now - found->second.ended <= oldest &&
           now - found->second.began > oldest - kSlack;
  }

 private:
  // A node's clock drifts, and its last input came a little before it was stopped.
  static constexpr absl::Duration kSlack = absl::Seconds(1);

  struct Sleep {
    Instant began = Instant::InfinitePast();
    Instant ended = Instant::InfinitePast();
    bool lasts = false;
  };
  std::map<Name, Sleep> sleeps_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_SLEEPS_H_
