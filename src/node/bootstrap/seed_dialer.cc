#include "node/bootstrap/seed_dialer.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clusterkit/describe.h"
#include "model/guest.h"
#include "node/bootstrap/seeding.h"

namespace clusterkit {
namespace {

// Between two lookups of a name, and two meetings at an address, at least.
constexpr absl::Duration kBetweenDials = absl::Seconds(1);
constexpr absl::Duration kLongestOwnDial = absl::Seconds(2);
// A voter dials so many lost members. The others need to find the cluster by their seeds.
constexpr size_t kMostLost = 64;

bool IsReached(const NodeView& node) { return node.linked && node.health == Health::kOnline; }

// A lost member may have been a seed of nobody but itself.
std::vector<Endpoint> LostMembers(const ClusterView& view) {
  std::vector<Endpoint> lost;
  if (view.record() == nullptr || !view.IsVoter(view.self().id)) return lost;
  for (const auto& node : view.nodes()) {
    if (!node->linked && !IsGuest(*node) && lost.size() < kMostLost) lost.push_back(node->bus);
  }
  return lost;
}

bool ReachesVoters(const ClusterView& view) {
  const auto reached = [&](const NodeId& id) { return IsReached(*view.Find(id)); };
  return std::ranges::count_if(view.voters(), reached) >= view.Quorum();
}

}  // namespace

SeedDialer::SeedDialer(const SeedPorts& ports, const SeedOptions& seeds)
    : ports_(ports), look_up_(seeds.look_up), began_(ports.now()) {
  for (const Endpoint& bus : seeds.buses) seeds_.push_back({bus, std::nullopt});
}

void SeedDialer::Tick(const ClusterView& view) {
  const bool searches = !KnowsCluster(view) || !ReachesVoters(view);
  if (!searches && !pace_.Due(view.node_count(), ports_.now())) return;
  // A member learns a new address while the node there still listens.
  const absl::Duration interval =
      searches ? kBetweenDials : std::max(kBetweenDials, ports_.node.options().node_timeout / 2);
  for (size_t i = 0; i < seeds_.size(); ++i) LookUp(i, interval);
  const std::vector<Endpoint> lost = LostMembers(view);
  Review(lost, view);
  for (const Seed& seed : seeds_) {
    if (!seed.addresses) continue;
    // A name may have addresses at which nobody ever listens, such as those of IPv6.
    const bool again = searches || !Answers(seed);
    for (const Endpoint& bus : *seed.addresses) Meet(bus, again);
  }
  for (const Endpoint& bus : lost) Meet(bus, /*again=*/true);
}

void SeedDialer::LookUp(size_t index, absl::Duration interval) {
  Seed& seed = seeds_[index];
  if (seed.looking || ports_.now() - seed.looked_at < interval) return;
  if (!look_up_) return OnFound(seed, {seed.name});
  seed.looking = true;
  look_up_(seed.name, [this, index, alive = std::weak_ptr<bool>(alive_)](auto found) {
    if (!alive.expired()) OnFound(seeds_[index], std::move(found));
  });
}

void SeedDialer::OnFound(Seed& seed, std::vector<Endpoint> found) {
  seed.looking = false;
  seed.looked_at = ports_.now();
  // The former addresses outlast a failure of the resolver.
  if (found.empty() && seed.addresses) return;
  is_seed_ = is_seed_ || std::ranges::count(found, ports_.node.view()->self().bus) > 0;
  // All nodes keep the same addresses of a long list, so that they meet there.
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  found.resize(std::min(found.size(), SeedOptions::kMaxAddresses));
  seed.addresses = std::move(found);
}

void SeedDialer::Review(const std::vector<Endpoint>& lost, const ClusterView& view) {
  using State = Address::State;
  const Instant now = ports_.now();
  std::set<Endpoint> wanted(lost.begin(), lost.end());
  for (const Seed& seed : seeds_) {
    if (seed.addresses) wanted.insert(seed.addresses->begin(), seed.addresses->end());
  }
  std::erase_if(addresses_, [&](const auto& entry) { return !wanted.contains(entry.first); });
  // The node dials known peers by itself, and a Meet at the same time could break both links. A
  // node that has taken a peer's address listens for twice as long.
  const absl::Duration timeout = ports_.node.options().HandshakeTimeout();
  const Instant own_dial_ends = now + std::min(timeout / 2, kLongestOwnDial);
  for (const Endpoint& bus : wanted) {
    const bool may_be_known = view.node_count() > 1;
    addresses_.try_emplace(bus, Address{State::kNew, now, may_be_known ? own_dial_ends : now});
  }
  // No event names the address of a Meet that has succeeded, but one names that of each failure.
  const absl::Duration verdict = timeout + kBetweenDials;
  for (auto& [bus, address] : addresses_) {
    if (address.state == State::kNamed) address.state = State::kSilent;
    if (address.state == State::kAsked && now - address.met_at > verdict) {
      address.state = State::kAnswered;
    }
  }
  for (const auto& node : view.nodes()) {
    const auto address = addresses_.find(node->bus);
    if (address == addresses_.end() || !IsReached(*node)) continue;
    address->second.state = State::kNamed;
    address->second.not_before = own_dial_ends;
  }
}

bool SeedDialer::Answers(const Seed& seed) const {
  return std::ranges::any_of(*seed.addresses, [this](const Endpoint& bus) {
    const auto found = addresses_.find(bus);
    return found != addresses_.end() && (found->second.state == Address::State::kNamed ||
                                         found->second.state == Address::State::kAnswered);
  });
}

void SeedDialer::Meet(const Endpoint& bus, bool again) {
  Address& address = addresses_.at(bus);
  const bool due =
      address.state == Address::State::kNew || (again && address.state == Address::State::kSilent);
  if (!due || ports_.now() < address.not_before) return;
  address.met_at = ports_.now();
  address.not_before = address.met_at + kBetweenDials;
  address.state = Address::State::kAsked;
  if (!ports_.node.Meet(bus).ok()) address.state = Address::State::kSilent;
}

void SeedDialer::OnEvent(const Event& event) {
  using State = Address::State;
  if (const auto* failed = std::get_if<MeetFailed>(&event)) {
    const auto address = addresses_.find(failed->bus);
    if (address != addresses_.end()) address->second.state = State::kSilent;
  } else if (std::holds_alternative<NodeRemoved>(event)) {
    // Any of the addresses with other names may have been that node's.
    for (auto& [bus, address] : addresses_) {
      if (address.state == State::kAnswered || address.state == State::kAsked) {
        address.state = State::kSilent;
      }
    }
  } else if (const auto* refused = std::get_if<PeerRefused>(&event)) {
    const bool mendable = refused->reason == Goodbye::Reason::kClusterName ||
                          refused->reason == Goodbye::Reason::kUntrusted;
    if (mendable && refusal_.empty()) refusal_ = Describe(event);
  }
}

bool SeedDialer::Listens() const {
  const Instant long_ago = ports_.now() - ports_.node.options().HandshakeTimeout();
  const auto is_open = [&](const auto& entry) {
    return entry.second.state != Address::State::kNamed && entry.second.since > long_ago;
  };
  return began_ > long_ago || std::ranges::any_of(addresses_, is_open) ||
         std::ranges::any_of(seeds_, [](const Seed& seed) { return !seed.addresses; });
}

std::string SeedDialer::Trouble() const {
  std::vector<std::string> unknown, silent;
  for (const Seed& seed : seeds_) {
    if (!seed.addresses || seed.addresses->empty()) {
      unknown.push_back(seed.name.host);
    } else if (!Answers(seed)) {
      silent.push_back(Describe(seed.name));
    }
  }
  std::string text;
  if (!unknown.empty()) absl::StrAppend(&text, "; no address for ", absl::StrJoin(unknown, ", "));
  if (!silent.empty()) {
    absl::StrAppend(&text, "; no answer yet from the buses at ", absl::StrJoin(silent, ", "));
  }
  if (!refusal_.empty()) absl::StrAppend(&text, "; ", refusal_);
  return text;
}

}  // namespace clusterkit
