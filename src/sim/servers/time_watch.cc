#include "sim/servers/time_watch.h"

#include "absl/strings/str_cat.h"

namespace clusterkit::sim {

// A leader applies a record as it gives it its time. Other copies may do so much later.
void TimeWatch::OnApply(const Name& name, absl::Time time) {
  if (time == absl::UnixEpoch() || !seen_.insert(time).second || faults_.wrong_clocks() > 1) return;
  const absl::Duration lead = time - all_.WallClock();
  // Of two clocks that differ from the start the earlier one counts, even if it is the wrong one.
  if (lead < absl::ZeroDuration() && faults_.clock_was_behind()) return;
  if (absl::AbsDuration(lead) < absl::Seconds(faults_.wrong_clocks() == 0 ? 1 : 2)) return;
  violations_.push_back(
      {"time-is-agreed", absl::StrCat(name, " has applied a record that is ",
                                      absl::FormatDuration(absl::AbsDuration(lead)),
                                      lead < absl::ZeroDuration() ? " behind" : " ahead")});
}

}  // namespace clusterkit::sim
