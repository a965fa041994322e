// Strikes at the moments at which a vote or a lease hangs in the balance.

#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "sim/campaign/draft.h"

namespace clusterkit::sim {
namespace {

// Two sides, with `first` on one and `second` on the other.
std::string Sides(Draft& d, const std::string& first, const std::string& second) {
  std::string with_first = first, with_second;
  for (const std::string& name : d.Everybody()) {
    if (name != first) absl::StrAppend(d.rng.Chance(500) ? &with_first : &with_second, " ", name);
  }
  // The last word counts, should `second` turn out to be one of those named before.
  return absl::StrCat("partition {", with_first, " |", with_second, " ", second, "}");
}

std::string Strike(Draft& d) {
  const std::string back = Draft::Ms(d.rng.Between(absl::Milliseconds(1), absl::Milliseconds(400)));
  const std::string slow = Draft::Ms(d.rng.Between(absl::ZeroDuration(), absl::Seconds(2)));
  switch (d.rng.Below(7)) {
    case 0:
    case 1:
      return absl::StrCat("crash $node lose ; ", back, " restart $node");
    case 2:
      return absl::StrCat("pause $node ; ", back, " resume $node");
    case 3:
      return absl::StrCat("heal ; ", back, " crash $node ; 2s restart $node");
    case 4:
      return absl::StrCat("reset-links $node ", d.Any(), " ; ", back, " heal");
    case 5: {
      const std::string other = d.Any();
      return absl::StrCat("partition {$node ", d.Any(), " | ", other, "} ; ", back, " heal");
    }
    default:
      return absl::StrCat("disk $node sync=", slow, " ; ", slow, " disk $node");
  }
}

// The moments at which a vote or a lease hangs in the balance are too short to be hit by chance.
void AtElection(Draft& d) {
  static const char* const kOccasions[] = {"vote", "vote", "election", "win"};
  const std::string strike = Strike(d);
  d.Now(absl::StrCat("arm ", kOccasions[d.rng.Below(std::size(kOccasions))], " ", strike));
  // An election needs a reason.
  const std::string victim = d.AnyPrimary();
  switch (d.rng.Below(5)) {
    case 0:
    case 1:
      d.Now("crash " + victim);
      d.After(d.rng.Between(absl::Milliseconds(100), absl::Seconds(4)), "restart " + victim);
      break;
    case 2:
    case 3:
      d.Now("pause " + victim);
      d.After(d.rng.Between(d.node_timeout, 3 * d.node_timeout), "resume " + victim);
      break;
    default:
      d.Now("handover " + victim);
  }
}

// A primary is cut off and replaced. Before the news has spread the partition changes, and it meets
// voters that have not heard.
void NewsCut(Draft& d) {
  static const char* const kOccasions[] = {"vote", "win", "win"};
  const std::string victim = d.AnyPrimary();
  const absl::Duration length = d.rng.Between(2 * d.node_timeout, 8 * d.node_timeout);
  const std::string sides = Sides(d, victim, "$node");
  d.Now(absl::StrCat("arm ", kOccasions[d.rng.Below(std::size(kOccasions))], " ", sides, " ; ",
                     Draft::Ms(length), " heal"));
  d.Now(absl::StrCat("partition {", victim, "}"));
  d.After(2 * d.node_timeout + length, "heal");
  d.Undisturbed(2 * d.node_timeout + length);
}

}  // namespace

std::vector<DrawnFault> FaultsOfElections() {
  return {
      {{"at-election", "a voter, candidate or winner is struck at that very moment"}, AtElection},
      {{"news-cut", "a partition changes as a replica wins, before the news has spread"}, NewsCut},
  };
}

}  // namespace clusterkit::sim
