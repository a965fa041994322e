#include "engine/record/voter_choice.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"

namespace clusterkit::record {
namespace {

using Standing = Contender::Standing;

std::vector<Seat> With(std::vector<Seat> voters, const Seat& seat) {
  voters.insert(std::ranges::lower_bound(voters, seat), seat);
  return voters;
}

std::vector<Seat> Without(std::vector<Seat> voters, const Seat& seat) {
  std::erase(voters, seat);
  return voters;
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

 private:
  using Place = std::pair<std::string_view, std::string_view>;
  static Place HostOf(const Contender& member) { return {member.zone, member.host}; }
  static Place ZoneOf(const Contender& member) {
    return member.zone.empty() ? HostOf(member) : Place(member.zone, {});
  }

  std::map<Place, size_t> in_zone_, on_host_;
};

}  // namespace

std::optional<std::vector<Seat>> NextVoters(const std::vector<Seat>& voters,
                                            const std::vector<Contender>& members,
                                            const Seat& controller, size_t max_voters) {
  CLUSTERKIT_CHECK(max_voters >= 1 && std::ranges::binary_search(voters, controller));
  std::vector<const Contender*> sitting, spares;
  Spread spread;
  for (const Contender& member : members) {
    if (std::ranges::binary_search(voters, member.seat)) {
      sitting.push_back(&member);
      spread.Add(member);
    } else if (member.standing == Standing::kReady) {
      spares.push_back(&member);
    }
  }
  for (const Seat& seat : voters) {
    const auto has_seat = [&](const Contender* member) { return member->seat == seat; };
    if (seat != controller && std::ranges::none_of(sitting, has_seat)) return Without(voters, seat);
  }
  std::erase_if(sitting, [&](const Contender* member) { return member->seat == controller; });
  const auto best_spare = std::ranges::min_element(spares, {}, [&](const Contender* member) {
    return std::make_tuple(spread.Beside(*member), member->seat);
  });
  const auto worst_voter = std::ranges::max_element(sitting, {}, [&](const Contender* member) {
    return std::make_tuple(member->standing, spread.Beside(*member), member->seat);
  });

  const size_t most = std::clamp<size_t>(members.size(), 1, max_voters);
  const size_t wanted = most % 2 == 1 ? most : most - 1;
  if (voters.size() > wanted && !sitting.empty()) return Without(voters, (*worst_voter)->seat);
  if (spares.empty()) return std::nullopt;
  // An even list survives no more failures than the odd one below it, and needs one vote more.
  if (voters.size() < wanted && (voters.size() % 2 == 0 || spares.size() >= 2))
    return With(voters, (*best_spare)->seat);
  if (sitting.empty()) return std::nullopt;

  const Standing worst = (*worst_voter)->standing;
  if (worst == Standing::kAway || (worst == Standing::kReady && voters.size() != wanted))
    return std::nullopt;
  const Contender& leaving = **worst_voter;
  std::erase_if(spares, [&](const Contender* spare) {
    if (worst == Standing::kFailed) return spread.GainsMajority(*spare, leaving, voters.size());
    return spread.BesideInPlaceOf(*spare, leaving) >= spread.BesideInPlaceOf(leaving, leaving);
  });
  const auto successor = std::ranges::min_element(spares, {}, [&](const Contender* spare) {
    return std::make_tuple(spread.BesideInPlaceOf(*spare, leaving), spare->seat);
  });
  if (successor == spares.end()) return std::nullopt;
  // A list of two would lose its majority for good with either disk.
  if (worst == Standing::kFailed && voters.size() > 3) return Without(voters, leaving.seat);
  return With(voters, (*successor)->seat);
}

}  // namespace clusterkit::record
