#include "metadata/voter_choice.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"

namespace clusterkit::metadata {
namespace {

// Any condition that is better than kAway lets a member vote, and so counts as healthy here.
health::Condition Availability(const Contender& member) {
  return member.condition < health::Condition::kAway ? health::Condition::kHealthy
                                                     : member.condition;
}
bool IsReady(const Contender& member) {
  return Availability(member) == health::Condition::kHealthy;
}

// Counts the voters that would fail together with a member.
class Spread {
 public:
  void Add(const Contender& voter) {
    ++in_zone_[ZoneOf(voter)];
    ++on_host_[HostOf(voter)];
  }
  std::pair<size_t, size_t> Beside(const Contender& member) {
    return {in_zone_[ZoneOf(member)], on_host_[HostOf(member)]};
  }
  // How many other voters would share the zone and the host of `spare` in the place of `voter`.
  std::pair<size_t, size_t> BesideInPlaceOf(const Contender& spare, const Contender& voter) {
    const auto [in_zone, on_host] = Beside(spare);
    return {in_zone - (ZoneOf(spare) == ZoneOf(voter) ? 1 : 0),
            on_host - (HostOf(spare) == HostOf(voter) ? 1 : 0)};
  }
  bool GainsMajority(const Contender& spare, const Contender& voter, size_t voters) {
    const auto [in_zone, on_host] = Beside(spare);
    return (ZoneOf(spare) != ZoneOf(voter) && in_zone == voters / 2) ||
           (HostOf(spare) != HostOf(voter) && on_host == voters / 2);
  }
  size_t zones() const {
    return std::ranges::count_if(in_zone_, [](const auto& zone) { return zone.second > 0; });
  }

 private:
  using Place = std::pair<std::string_view, std::string_view>;
  static Place HostOf(const Contender& member) { return {member.zone, member.host}; }
  static Place ZoneOf(const Contender& member) {
    return member.zone.empty() ? HostOf(member) : Place(member.zone, {});
  }

  std::map<Place, size_t> in_zone_, on_host_;
};

// The members, by their place in the list.
struct Census {
  Census(const VoterList& voters, const std::vector<Contender>& members) {
    for (const Contender& member : members) {
      if (voters.Has(member.id)) {
        sitting.push_back(&member);
        spread.Add(member);
      } else if (IsReady(member)) {
        spares.push_back(&member);
      }
      if (member.condition != health::Condition::kFailed) ++living;
      if (IsReady(member)) spread_of_ready.Add(member);
    }
  }
  // Null: no member has that id.
  const Contender* Sitting(const MemberId& id) const {
    const auto found = std::ranges::find(sitting, id, &Contender::id);
    return found == sitting.end() ? nullptr : *found;
  }

  std::vector<const Contender*> sitting, spares;
  size_t living = 0;
  Spread spread, spread_of_ready;
};

// Whether a list without the failed voters would lie in fewer than three zones. It would not
// survive the outage of another zone after the repair of the first.
bool NeedsZonesOfFailed(const Census& census, const VoterPolicy& policy) {
  return policy.failed_return &&
         census.spread_of_ready.zones() < std::min<size_t>(census.spread.zones(), 3);
}

size_t WantedLength(const Census& census, const VoterPolicy& policy) {
  const auto odd = [&](size_t most) {
    return (std::clamp<size_t>(most, 1, policy.max_voters) - 1) | 1;
  };
  const size_t by_living = odd(census.living);
  if (by_living >= 3 && !NeedsZonesOfFailed(census, policy)) return by_living;
  return std::max(by_living, odd(census.sitting.size()));
}

// The voter that the list can spare best. Null: only the controller votes.
const Contender* WorstVoter(Census& census, const MemberId& controller, bool spread_comes_first) {
  const auto rank = [&](const Contender* member) {
    const std::pair<size_t, size_t> beside = census.spread.Beside(*member);
    return std::make_tuple(member->id != controller, spread_comes_first ? beside.first : 0,
                           Availability(*member), beside, member->condition, member->id);
  };
  const auto worst = std::ranges::max_element(census.sitting, {}, rank);
  return worst == census.sitting.end() || (*worst)->id == controller ? nullptr : *worst;
}

// A swap is called off if the outgoing voter is better off than the incoming one.
VoterList EndSwap(const VoterList& voters, const Census& census, const MemberId& controller) {
  const auto trouble = [&](const MemberId& id) {
    const Contender* member = census.Sitting(id);
    return std::tuple(id != controller, member == nullptr,
                      member != nullptr ? Availability(*member) : health::Condition::kHealthy);
  };
  const auto& [outgoing, incoming] = *voters.swap;
  return voters.Without(trouble(outgoing) < trouble(incoming) ? incoming : outgoing);
}

// Null: no spare should take the place of `leaving`.
const Contender* SuccessorOf(const Contender& leaving, Census& census, bool keeps_spread) {
  Spread& spread = census.spread;
  std::vector<const Contender*> spares = census.spares;
  std::erase_if(spares, [&](const Contender* spare) {
    if (leaving.condition == health::Condition::kFailed)
      return keeps_spread && spread.GainsMajority(*spare, leaving, census.sitting.size());
    return spread.BesideInPlaceOf(*spare, leaving) >= spread.BesideInPlaceOf(leaving, leaving);
  });
  const auto best = std::ranges::min_element(spares, {}, [&](const Contender* spare) {
    return std::make_tuple(spread.BesideInPlaceOf(*spare, leaving), spare->condition, spare->id);
  });
  return best == spares.end() ? nullptr : *best;
}

}  // namespace

std::optional<VoterList> NextVoters(const VoterList& voters, const std::vector<Contender>& members,
                                    const MemberId& controller, const VoterPolicy& policy) {
  CLUSTERKIT_CHECK(policy.max_voters >= 1 && voters.Has(controller));
  Census census(voters, members);
  if (voters.swap) return EndSwap(voters, census, controller);
  for (const MemberId& id : voters) {
    if (id != controller && census.Sitting(id) == nullptr) return voters.Without(id);
  }
  const size_t wanted = WantedLength(census, policy);
  const Contender* worst =
      WorstVoter(census, controller, voters.size() > wanted && NeedsZonesOfFailed(census, policy));
  if (voters.size() > wanted && worst != nullptr) return voters.Without(worst->id);
  if (census.spares.empty()) return std::nullopt;

  // An even list survives no more failures than the odd one below it, and needs one vote more. If
  // one of its voters is missing, that vote has to be the newcomer's.
  const bool grows = voters.size() < wanted;
  const bool all_ready = worst == nullptr || IsReady(*worst);
  if (grows && (voters.size() % 2 == 0 || (all_ready && census.spares.size() >= 2))) {
    const auto best = std::ranges::min_element(census.spares, {}, [&](const Contender* spare) {
      return std::make_tuple(census.spread.Beside(*spare), spare->condition, spare->id);
    });
    return voters.With((*best)->id);
  }
  if (worst == nullptr || worst->condition == health::Condition::kAway || (all_ready && grows))
    return std::nullopt;

  // In a list that grows, the later voters can restore the spread.
  const Contender* successor = SuccessorOf(*worst, census, policy.failed_return && !grows);
  if (successor == nullptr) return std::nullopt;
  return voters.Swapping(worst->id, successor->id);
}

}  // namespace clusterkit::metadata
