#include "engine/voter_choice.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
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

}  // namespace

std::optional<std::vector<Seat>> NextVoters(const std::vector<Seat>& voters,
                                            const std::vector<Contender>& members,
                                            const Seat& controller, size_t max_voters) {
  CLUSTERKIT_CHECK(max_voters >= 1 && std::ranges::binary_search(voters, controller));
  std::vector<const Contender*> sitting, spares;
  std::map<std::string_view, size_t> on_host;
  for (const Contender& member : members) {
    if (std::ranges::binary_search(voters, member.seat)) {
      sitting.push_back(&member);
      ++on_host[member.host];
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
    return std::make_tuple(on_host[member->host], member->seat);
  });
  const auto worst_voter = std::ranges::max_element(sitting, {}, [&](const Contender* member) {
    return std::make_tuple(member->standing, on_host[member->host], member->seat);
  });

  const size_t most = std::clamp<size_t>(members.size(), 1, max_voters);
  const size_t wanted = most % 2 == 1 ? most : most - 1;
  if (voters.size() > wanted && !sitting.empty()) return Without(voters, (*worst_voter)->seat);
  if (spares.empty()) return std::nullopt;
  const Contender& spare = **best_spare;
  // An even list survives no more failures than the odd one below it, and needs one vote more.
  if (voters.size() < wanted && (voters.size() % 2 == 0 || spares.size() >= 2))
    return With(voters, spare.seat);
  if (sitting.empty()) return std::nullopt;

  const Contender& worst = **worst_voter;
  const size_t beside_spare = on_host[spare.host];
  if (worst.standing == Standing::kFailed) {
    const bool gains_majority = spare.host != worst.host && beside_spare == voters.size() / 2;
    if (gains_majority) return std::nullopt;
    // A list of two would lose its majority for good with either disk.
    return voters.size() > 3 ? Without(voters, worst.seat) : With(voters, spare.seat);
  }
  if (worst.standing == Standing::kReady && voters.size() == wanted &&
      beside_spare + 1 < on_host[worst.host]) {
    return With(voters, spare.seat);
  }
  return std::nullopt;
}

}  // namespace clusterkit::record
