#include "engine/seeds/seed_book.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clusterkit/describe.h"

namespace clusterkit::record {
namespace {

constexpr size_t kAddressesOfLongName = 64;  // Further ones are cut off: see Service::Seeds.

enum class IpFamily : uint8_t { kV4, kV6, kUnknown };

IpFamily FamilyOf(const std::string& host) {
  if (host.empty()) return IpFamily::kUnknown;
  if (host.contains(':')) return IpFamily::kV6;
  const bool numeric = host.find_first_not_of("0123456789.") == std::string::npos;
  return numeric ? IpFamily::kV4 : IpFamily::kUnknown;
}

bool MayBeOf(const std::string& host, IpFamily family) {
  return FamilyOf(host) == family || FamilyOf(host) == IpFamily::kUnknown;
}

// FNV-1a. Peers compare the result, so it must stay as it is.
uint32_t DigestOfName(const Endpoint& name) {
  uint32_t digest = 2166136261;
  for (const char c : absl::StrCat(absl::AsciiStrToLower(name.host), " ", name.port))
    digest = (digest ^ static_cast<uint8_t>(c)) * 16777619;
  return digest;
}

const std::vector<Endpoint>& AddressesOf(const Seeds::Seed& seed) {
  static const std::vector<Endpoint> kNone;
  return seed.addresses ? *seed.addresses : kNone;
}

bool Lists(const Seeds::Seed& seed, const Endpoint& bus) {
  return std::ranges::binary_search(AddressesOf(seed), bus);
}

bool NamesOneMachine(const Seeds::Seed& seed) {
  const auto count = [&](IpFamily family) {
    return std::ranges::count_if(AddressesOf(seed),
                                 [&](const Endpoint& bus) { return MayBeOf(bus.host, family); });
  };
  return !seed.lists_self && count(IpFamily::kV4) <= 1 && count(IpFamily::kV6) <= 1;
}

}  // namespace

// --- Addresses -----------------------------------------------------------------------------------

void SeedBook::SetSeeds(Seeds seeds, const Endpoint& own, Instant now) {
  seeds_ = std::move(seeds);
  own_ = own;
  names_.clear();
  for (const Seeds::Seed& seed : seeds_->seeds) names_.push_back(DigestOfName(seed.name));
  std::ranges::sort(names_);
  names_.erase(std::unique(names_.begin(), names_.end()), names_.end());
  List(now);
}

void SeedBook::SetLost(std::vector<Endpoint> lost, Instant now) {
  if (lost == lost_) return;
  lost_ = std::move(lost);
  List(now);
}

void SeedBook::OnOwnHost(const std::string& host) {
  const auto address = addresses_.find({host, own_.port});
  if (address != addresses_.end()) address->second.own = true;
}

void SeedBook::List(Instant now) {
  std::set<Endpoint> wanted(lost_.begin(), lost_.end());
  for (const Seeds::Seed& seed : seeds_->seeds)
    wanted.insert(AddressesOf(seed).begin(), AddressesOf(seed).end());
  std::erase_if(addresses_, [&](const auto& entry) { return !wanted.contains(entry.first); });
  for (const Endpoint& bus : wanted) addresses_.try_emplace(bus, Address{now});
}

// --- Answers -------------------------------------------------------------------------------------

SeedGreeting SeedBook::Greeting() const {
  SeedGreeting greeting;
  greeting.names = names_;
  greeting.alone = true;
  for (const Seeds::Seed& seed : seeds_->seeds) {
    const auto beside_self = [&](const Endpoint& bus) {
      return FamilyOf(own_.host) == IpFamily::kUnknown || MayBeOf(bus.host, FamilyOf(own_.host));
    };
    const bool shared = std::ranges::any_of(AddressesOf(seed), beside_self);
    greeting.alone = greeting.alone && seed.lists_self && !shared;
    greeting.shares_name = greeting.shares_name || (seed.lists_self && shared);
  }
  return greeting;
}

bool SeedBook::OnAnswer(const Endpoint& bus, const NodeId& node,
                        const std::optional<SeedGreeting>& theirs, const SeedGreeting& own,
                        Instant now) {
  if (!addresses_.contains(bus)) return false;  // The seeds have dropped it meanwhile.
  OnKnown(bus, node, now);
  Answer& answer = *addresses_.at(bus).answer;
  answer.greeting = theirs;
  const bool same_cluster = theirs && own.cluster != 0 &&
                            (theirs->cluster == own.cluster ||
                             (own.founded_at != 0 && theirs->founded_at == own.founded_at));
  // A node of an earlier release, or one without seeds, gives nothing to judge by.
  answer.trusted = !theirs || same_cluster;
  if (!answer.trusted) Judge(bus, own, answer, now);
  return answer.trusted;
}

void SeedBook::Judge(const Endpoint& bus, const SeedGreeting& own, Answer& answer,
                     Instant now) const {
  const SeedGreeting& theirs = *answer.greeting;
  const bool same_seeds = std::ranges::includes(names_, theirs.names);
  const auto of_their_cluster = [&](const Answer& other) {
    return other.greeting && other.greeting->cluster == theirs.cluster;
  };
  for (const Seeds::Seed& seed : seeds_->seeds) {
    if (!Lists(seed, bus)) continue;
    // Nodes that are listed find each other soon. Until then only a node without a cluster may take
    // the majority's word, and only for a cluster.
    const bool may_count =
        own.cluster == 0 ? !seed.lists_self || theirs.cluster != 0 : !seed.lists_self && same_seeds;
    const bool evident = theirs.leads_back ||
                         (may_count && MajorityOf(seed, /*self_counts=*/false, of_their_cluster));
    const bool stable = FamilyOf(seed.name.host) != IpFamily::kUnknown ||
                        (NamesOneMachine(seed) && !theirs.shares_name) ||
                        now - answer.since >= kLongestCache;
    // The seekers of all applications look alike. So among them a node waits until it is listed,
    // unless the name is too long for that.
    const bool distinct = theirs.leads_back || theirs.cluster != 0 ||
                          AddressesOf(seed).size() >= kAddressesOfLongName;
    answer.trusted = answer.trusted || (evident && (stable || (same_seeds && distinct)));
    answer.doubted = answer.doubted || evident || same_seeds;
  }
  // Without this invitation, a first node that has lost its disk would found a second cluster.
  answer.trusted =
      answer.trusted || (theirs.cluster == 0 && theirs.alone && std::ranges::contains(lost_, bus));
  answer.doubted = answer.doubted && !answer.trusted;
}

void SeedBook::OnKnown(const Endpoint& bus, const NodeId& node, Instant now) {
  Address& address = addresses_.at(bus);
  address.has_answered = true;
  address.own = false;
  const bool same = address.answer && address.answer->node == node;
  address.answer = Answer{node, std::nullopt, same ? address.answer->since : now};
}

void SeedBook::OnSilent(const Endpoint& bus) { addresses_.at(bus).answer.reset(); }

void SeedBook::ForgetAnswers() {
  for (auto& [bus, address] : addresses_) address.answer.reset();
}

// --- Questions -----------------------------------------------------------------------------------

std::optional<size_t> SeedBook::MajorityOf(const Seeds::Seed& seed, bool self_counts,
                                           absl::FunctionRef<bool(const Answer&)> counts) const {
  std::optional<size_t> least;
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6}) {
    size_t all = 0, counted = 0;
    std::set<NodeId> nodes;
    for (const Endpoint& bus : AddressesOf(seed)) {
      if (FamilyOf(bus.host) != family && (family != IpFamily::kV4 || !MayBeOf(bus.host, family)))
        continue;
      // A node counts once, however many addresses it has.
      const std::optional<Answer>& answer = addresses_.at(bus).answer;
      if (addresses_.at(bus).own || (answer && !nodes.insert(answer->node).second)) continue;
      ++all;
      if (answer && counts(*answer)) ++counted;
    }
    const auto is_own = [this](const Endpoint& bus) { return addresses_.at(bus).own; };
    const bool has_self = FamilyOf(own_.host) == IpFamily::kUnknown
                              ? all > 0 || std::ranges::all_of(AddressesOf(seed), is_own)
                              : FamilyOf(own_.host) == family;
    if (seed.lists_self && has_self) {
      ++all;
      if (self_counts) ++counted;
    }
    if (2 * counted > all) least = std::min(least.value_or(all), all / 2 + 1);
  }
  return least;
}

bool SeedBook::LeadsTo(const NodeId& node) const {
  return std::ranges::any_of(seeds_->seeds, [&](const Seeds::Seed& seed) {
    return std::ranges::any_of(AddressesOf(seed), [&](const Endpoint& bus) {
      const std::optional<Answer>& answer = addresses_.at(bus).answer;
      return answer && answer->node == node;
    });
  });
}

bool SeedBook::ListsSelf() const {
  return std::ranges::any_of(seeds_->seeds, &Seeds::Seed::lists_self);
}

bool SeedBook::IsSoleAddress(const Endpoint& bus) const {
  return std::ranges::any_of(seeds_->seeds, [&](const Seeds::Seed& seed) {
    return Lists(seed, bus) && NamesOneMachine(seed);
  });
}

bool SeedBook::HasNewsSince(Instant since) const {
  const auto is_new = [&](const auto& entry) {
    return !entry.second.answer && entry.second.listed_at > since;
  };
  return std::ranges::any_of(addresses_, is_new) ||
         std::ranges::any_of(seeds_->seeds, [](const auto& seed) { return !seed.addresses; });
}

SeedBook::Prospect SeedBook::Survey(absl::FunctionRef<bool(const NodeId&)> is_seeker) const {
  Prospect prospect{static_cast<size_t>(seeds_->expect), ""};
  // A new cluster would be empty and healthy, and its clients would take their data for deleted.
  if (seeds_->keeps_data) {
    prospect.objection =
        "this node has found no cluster, and bootstraps none because it keeps the data of an "
        "earlier one: start that cluster's other nodes; or stop this node, and put its state file "
        "back or move its data and state file aside";
    return prospect;
  }
  for (const auto& [bus, address] : addresses_) {
    const std::optional<Answer>& answer = address.answer;
    if (!answer || !answer->doubted || answer->greeting->cluster == 0 || is_seeker(answer->node))
      continue;
    prospect.objection = absl::StrCat(
        "a cluster answers at ", Describe(bus),
        ", and this node waits to see whether it is of the same application: give all nodes the "
        "same seeds, and let a name list all of them");
    return prospect;
  }
  const auto seeks = [&](const Answer& answer) { return is_seeker(answer.node); };
  for (const Seeds::Seed& seed : seeds_->seeds) {
    if (!seed.lists_self) continue;
    const std::optional<size_t> majority = MajorityOf(seed, /*self_counts=*/true, seeks);
    prospect.needs = std::max(prospect.needs, majority.value_or(0));
    if (majority) continue;
    prospect.objection = absl::StrCat(
        "this node has found no cluster, and bootstraps none before it reaches more than half ",
        "of the ", AddressesOf(seed).size() + 1, " addresses of ", seed.name.host,
        ": check the network, or take the addresses of lost nodes out of that name");
  }
  return prospect;
}

std::string SeedBook::Trouble() const {
  std::vector<std::string> unknown, silent, foreign;
  for (const Seeds::Seed& seed : seeds_->seeds) {
    const auto answers = [this](const Endpoint& bus) {
      return addresses_.at(bus).answer.has_value();
    };
    if (seed.lists_self) continue;
    if (AddressesOf(seed).empty()) {
      unknown.push_back(seed.name.host);
    } else if (std::ranges::none_of(AddressesOf(seed), answers)) {
      silent.push_back(Describe(seed.name));
    }
  }
  for (const auto& [bus, address] : addresses_) {
    const std::optional<Answer>& answer = address.answer;
    if (answer && answer->greeting && !answer->trusted && !answer->doubted)
      foreign.push_back(Describe(bus));
  }
  std::string text;
  const auto add = [&](const char* what, const std::vector<std::string>& names) {
    if (!names.empty()) absl::StrAppend(&text, "; ", what, absl::StrJoin(names, ", "));
  };
  add("no address for ", unknown);
  add("there is no answer yet from the cluster ports ", silent);
  add("nodes with other seeds answer at ", foreign);
  return text;
}

}  // namespace clusterkit::record
