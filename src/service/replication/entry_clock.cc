#include "service/replication/entry_clock.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "service/wall_time.h"

namespace clusterkit {

// The time of entries never goes back. Were it to stand still until the clock reaches a mark that
// is far ahead, no data would end meanwhile. So it goes on from that mark.
uint64_t EntryClock::Time(const ShardAssignment& assigned, Instant now) {
  constexpr absl::Duration kLongestStall = absl::Seconds(5);
  const uint64_t mark = copy_.machine().requests().marks().time;
  if (!context_.ports().wall_clock) return mark;
  absl::Time time = context_.WallTime(now);
  if (ahead_) time = std::max(time, ahead_->first + (now - ahead_->second));
  if (TimeOf(mark) - time > kLongestStall && !AwaitsClocks(assigned)) {
    ahead_ = {TimeOf(mark), now};
    notices_.Set(absl::OutOfRangeError(absl::StrCat(
        "a wrong clock has put the time of this shard ",
        absl::FormatDuration(absl::Trunc(TimeOf(mark) - time, absl::Seconds(1))),
        " ahead. The time goes on from there, so new data still ends after its span")));
  }
  return std::max(MicrosOf(time), mark);
}

// A process that has just started must not stamp a time that no other clock has vouched for.
bool EntryClock::AwaitsClocks(const ShardAssignment& assigned) const {
  return assigned.copies->state == ShardCopies::State::kBeginning && context_.ports().wall_clock &&
         !context_.process().clock.has_peers();
}

}  // namespace clusterkit
