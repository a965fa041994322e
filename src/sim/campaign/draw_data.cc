// Copies of the data that are not the latest, and how one of them may come to be all there is.

#include <string>

#include "absl/strings/str_cat.h"
#include "sim/campaign/draft.h"

namespace clusterkit::sim {
namespace {

void LoseData(Draft& d) {
  const std::string name = d.Any();
  d.Now("crash " + name);
  d.Now(absl::StrCat("data ", name, " missing"));
  d.Later("restart " + name);
}

void OldData(Draft& d) {
  const std::string name = d.Any();
  d.Now(absl::StrCat("data ", name, " saved"));
  const absl::Duration length = d.Length();
  d.After(length, "crash " + name);
  d.After(length, absl::StrCat("data ", name, " old"));
  d.After(length + d.Length(), "restart " + name);
}

// A primary is replaced, perhaps several times over, and comes back when the last successor is
// gone.
void PrimaryLeftBehind(Draft& d, absl::Duration behind, absl::Duration gap, absl::Duration rest) {
  const std::string primary = d.AnyPrimary();
  const bool restarts = d.rng.Chance(500);
  const char* const stop = restarts ? " crash $node ; " : " pause $node ; ";
  const char* const go_on = restarts ? " restart $node" : " resume $node";
  const std::string first = Draft::Ms(behind), then = Draft::Ms(behind + gap),
                    last = Draft::Ms(behind + gap + rest);
  const int before = d.rng.Chance(700) ? 0 : 1 + static_cast<int>(d.rng.Below(2));
  for (int i = 0; i < before; ++i) {
    d.Now(absl::StrCat("arm win ", first, stop, last, go_on));
  }
  d.Now(absl::StrCat(
      "arm win ", first, stop, then,
      restarts ? absl::StrCat(" data ", primary, " old ; ", then, " restart ") : " resume ",
      primary, " ; ", last, go_on));
  if (restarts) d.Now(absl::StrCat("data ", primary, " saved"));
  d.Now((restarts ? "crash " : "pause ") + primary);
  // The calm does not begin before all of this has happened.
  const absl::Duration length = (2 * d.node_timeout + behind) * (before + 1) + gap + rest;
  d.After(length, "resume " + primary);
  d.Undisturbed(length);
}

// A replica is away, and comes back when its primary is gone.
void ReplicaLeftBehind(Draft& d, absl::Duration behind, absl::Duration gap, absl::Duration rest) {
  const uint64_t index = d.rng.Below(Draft::Size(d.replicas));
  const std::string replica = absl::StrCat("r", index + 1),
                    primary = absl::StrCat("p", index % Draft::Size(d.primaries) + 1);
  d.Now(absl::StrCat("data ", replica, " saved"));
  d.Now("crash " + replica);
  d.After(behind, "crash " + primary);
  if (d.rng.Chance(500)) d.After(behind, absl::StrCat("data ", replica, " old"));
  d.After(behind + gap, "restart " + replica);
  d.After(behind + gap + rest, "restart " + primary);
  d.Undisturbed(behind + gap + rest);
}

void LeftBehind(Draft& d) {
  // Now and then for several times as long as a copy may be old.
  const int factor = d.rng.Chance(125) ? 6 : 1;
  const absl::Duration behind = d.Length() * factor, gap = d.Length() / 8,
                       rest = d.rng.Between(2 * d.node_timeout, 6 * d.node_timeout);
  if (d.replicas > 0 && d.rng.Chance(330)) return ReplicaLeftBehind(d, behind, gap, rest);
  PrimaryLeftBehind(d, behind, gap, rest);
}

}  // namespace

std::vector<DrawnFault> FaultsOfData() {
  return {
      {{"lose-data", "a process dies and comes back without its data"}, LoseData},
      {{"old-data", "a process dies and comes back with data as old as its snapshot"}, OldData},
      {{"left-behind", "an old copy of the data comes back when the latest is gone"}, LeftBehind},
  };
}

}  // namespace clusterkit::sim
