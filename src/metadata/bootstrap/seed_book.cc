#include "metadata/bootstrap/seed_book.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/loopback.h"
#include "base/printable.h"
#include "clusterkit/describe.h"

namespace clusterkit::metadata {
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

void SeedBook::SetReferral(const std::optional<Referral>& referral, Instant now) {
  if (std::exchange(referral_, referral) != referral) List(now);
}

void SeedBook::OnOwnHost(const std::string& host) {
  const auto address = addresses_.find({host, own_.port});
  if (address != addresses_.end()) address->second.own = true;
}

void SeedBook::List(Instant now) {
  std::set<Endpoint> wanted(lost_.begin(), lost_.end());
  if (referral_ && !referral_->bus.host.empty() && referral_->bus != own_)
    wanted.insert(referral_->bus);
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
  // Two applications may share a value by mistake, but then hardly their seeds.
  const bool referred =
      theirs && referral_ && theirs->cluster == referral_->cluster && theirs->names == names_;
  // A node without seeds gives nothing to judge by.
  answer.trusted = !theirs || same_cluster || referred;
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
    // the majority's word, and only for a cluster. A member takes a new node in only if their seeds
    // are the same: another installation at a lost address, which lists itself, must get no data.
    const bool is_kin = theirs.cluster != 0 ? same_seeds : names_ == theirs.names && !theirs.alone;
    const bool may_count =
        own.cluster == 0 ? !seed.lists_self || theirs.cluster != 0 : !seed.lists_self && is_kin;
    const bool evident = theirs.leads_back || (may_count && HoldsForMost(seed, of_their_cluster));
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
  answer.doubted = answer.doubted && !answer.trusted;
}

void SeedBook::OnKnown(const Endpoint& bus, const NodeId& node, Instant now) {
  Address& address = addresses_.at(bus);
  address.own = false;
  const bool same = address.answer && address.answer->node == node;
  address.answer = Answer{node, std::nullopt, same ? address.answer->since : now};
}

void SeedBook::OnSilent(const Endpoint& bus) { addresses_.at(bus).answer.reset(); }

void SeedBook::ForgetAnswers() {
  for (auto& [bus, address] : addresses_) address.answer.reset();
  invitation_.reset();
}

// --- Questions -----------------------------------------------------------------------------------

std::vector<Endpoint> SeedBook::AddressesInUse(const Seeds::Seed& seed) const {
  std::vector<Endpoint> all = AddressesOf(seed);
  const auto is_own = [this](const Endpoint& bus) { return addresses_.at(bus).own; };
  const bool has_self = std::erase_if(all, is_own) > 0 || seed.lists_self;
  const auto answers_in = [&](IpFamily family) {
    return std::ranges::any_of(all, [&](const Endpoint& bus) {
      return FamilyOf(bus.host) == family && addresses_.at(bus).answer;
    });
  };
  const IpFamily own = FamilyOf(own_.host);
  const bool by_v6 = own == IpFamily::kUnknown
                         ? answers_in(IpFamily::kV6) && !answers_in(IpFamily::kV4)
                         : own == IpFamily::kV6;
  std::vector<Endpoint> used = all;
  std::erase_if(used, [&](const Endpoint& bus) {
    return !MayBeOf(bus.host, by_v6 ? IpFamily::kV6 : IpFamily::kV4);
  });
  return used.empty() && (!has_self || own == IpFamily::kUnknown) ? all : used;
}

bool SeedBook::HoldsForMost(const Seeds::Seed& seed,
                            absl::FunctionRef<bool(const Answer&)> counts) const {
  size_t all = seed.lists_self ? 1 : 0, counted = 0;
  std::set<NodeId> nodes;
  for (const Endpoint& bus : AddressesInUse(seed)) {
    // A node counts once, however many addresses it has.
    const std::optional<Answer>& answer = addresses_.at(bus).answer;
    if (answer && !nodes.insert(answer->node).second) continue;
    ++all;
    if (answer && counts(*answer)) ++counted;
  }
  return 2 * counted > all;
}

bool SeedBook::LeadsTo(const NodeId& node) const {
  return std::ranges::any_of(seeds_->seeds, [&](const Seeds::Seed& seed) {
    return std::ranges::any_of(AddressesOf(seed), [&](const Endpoint& bus) {
      const std::optional<Answer>& answer = addresses_.at(bus).answer;
      return answer && answer->node == node;
    });
  });
}

bool SeedBook::HasNewsSince(Instant since) const {
  const auto is_new = [&](const auto& entry) {
    return !entry.second.answer && entry.second.listed_at > since;
  };
  return std::ranges::any_of(addresses_, is_new) ||
         std::ranges::any_of(seeds_->seeds, [](const auto& seed) { return !seed.addresses; });
}

std::string SeedBook::SignOfCluster(Instant since,
                                    absl::FunctionRef<bool(const NodeId&)> is_unjoined) const {
  for (const auto& [bus, address] : addresses_) {
    const std::optional<Answer>& answer = address.answer;
    if (!answer || !answer->doubted || answer->greeting->cluster == 0 || is_unjoined(answer->node))
      continue;
    return absl::StrCat(
        "a cluster answers at ", Describe(bus),
        ", and this node waits to see whether it is of the same application: give all nodes the "
        "same seeds, and let a name list all of them");
  }
  if (!invitation_ || invitation_->at < since) return "";
  return absl::StrCat("a cluster at ", PrintableAscii(invitation_->host),
                      " looks for a node of its own at this address: to join it, add its nodes to "
                      "the seeds; to stay apart, use another address or --cluster-name");
}

bool SeedBook::IsStranded() const {
  const auto is_fixed = [](const Seeds::Seed& seed) { return !IsDnsName(seed.name.host); };
  return invitation_ && Greeting().alone && std::ranges::all_of(seeds_->seeds, is_fixed);
}

SeedBook::RollCall SeedBook::CallRoll(const BootstrapOrder& order,
                                      absl::FunctionRef<bool(const NodeId&)> is_unjoined) const {
  std::set<Endpoint> excluded, missing;
  std::set<NodeId> present;
  const auto excludes = [&](const Endpoint& bus) {
    const bool named = std::ranges::any_of(order.without, [&](const Endpoint& other) {
      return other.port == bus.port && absl::EqualsIgnoreCase(other.host, bus.host);
    });
    if (named) excluded.insert(bus);
    return named;
  };
  for (const Seeds::Seed& seed : seeds_->seeds) {
    if (!seed.lists_self && excludes(seed.name)) continue;
    // A balancer may lead back to this node at one time, and to a member at another.
    const std::vector<Endpoint> in_use = AddressesInUse(seed);
    const auto is_own_port = [this](const Endpoint& bus) {
      return IsLoopback(bus.host) && bus.port == own_.port && addresses_.at(bus).own;
    };
    if (!seed.lists_self && in_use.empty() && std::ranges::none_of(AddressesOf(seed), is_own_port))
      missing.insert(seed.name);
    // A node that is cut off the end of a long name gets to know only some of the listed ones.
    const bool beyond = !seed.lists_self && AddressesOf(seed).size() >= kAddressesOfLongName;
    for (const Endpoint& bus : in_use) {
      const std::optional<Answer>& answer = addresses_.at(bus).answer;
      const bool says_new = answer && answer->greeting && answer->greeting->cluster == 0;
      if (answer && is_unjoined(answer->node)) {
        present.insert(answer->node);
      } else if (!(beyond && says_new) && !excludes(bus)) {
        missing.insert(bus);
      }
    }
  }
  const int expect =
      order.expect > 0 ? order.expect : seeds_->expect - static_cast<int>(excluded.size());
  return {std::max(present.size() + 1, static_cast<size_t>(std::max(expect, 1))),
          {missing.begin(), missing.end()}};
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

}  // namespace clusterkit::metadata
