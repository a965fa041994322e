#include "node/bootstrap/seed_resolver.h"
#include "node/internals.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

// Between two lookups of a name, at least.
constexpr absl::Duration kBetweenLookups = absl::Seconds(1);

}  // namespace

SeedResolver::SeedResolver(const SeedPorts& ports, const SeedOptions& seeds)
    : ports_(ports),
      look_up_(seeds.look_up),
      seeds_{{},
             seeds.expect,
             seeds.copies,
             seeds.keeps_data,
             seeds.IsAutomatic(ports.node.view()->self().bus.host)},
      lookups_(seeds.buses.size()) {
  for (const Endpoint& bus : seeds.buses) seeds_.seeds.push_back({bus});
}

void SeedResolver::Report() {
  if (!std::exchange(changed_, false)) return;
  NodeInternals::UseSeedPort(
      ports_.node, [this](record::SeedPort& port, Instant now) { port.OnSeeds(seeds_, now); });
}

void SeedResolver::Tick(const ClusterView& view) {
  NodeInternals::UseSeedPort(ports_.node, [this](record::SeedPort& port, Instant /*now*/) {
    hurries_ = port.TakeLookupWish() || hurries_;
  });
  const bool searches = view.record() == nullptr || view.record()->failures_survived < 0;
  // A member learns a new address while the node there still listens for a cluster.
  const absl::Duration interval =
      searches || hurries_ ? kBetweenLookups
                           : std::max(kBetweenLookups, ports_.node.options().node_timeout / 2);
  for (size_t i = 0; i < lookups_.size(); ++i) {
    if (!lookups_[i].under_way && ports_.now() - lookups_[i].ended >= interval) LookUp(i);
  }
  Report();
}

void SeedResolver::LookUp(size_t index) {
  hurries_ = false;
  const Endpoint& name = seeds_.seeds[index].name;
  if (!look_up_) return OnFound(index, {name});
  lookups_[index].under_way = true;
  look_up_(name, [this, index, alive = std::weak_ptr<bool>(alive_)](auto found) {
    if (!alive.expired()) OnFound(index, std::move(found));
  });
}

void SeedResolver::OnFound(size_t index, std::vector<Endpoint> found) {
  lookups_[index] = {/*under_way=*/false, ports_.now()};
  record::Seeds::Seed& seed = seeds_.seeds[index];
  // The former addresses outlast a failure of the resolver.
  if (found.empty() && seed.addresses) return;
  // All nodes keep the same addresses of a long list, so that they meet there.
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  found.resize(std::min(found.size(), SeedOptions::kMaxAddresses));
  const bool lists_self = std::erase(found, ports_.node.view()->self().bus) > 0;
  record::Seeds::Seed next{seed.name, std::move(found), lists_self};
  changed_ = changed_ || next != seed;
  seed = std::move(next);
}

}  // namespace clusterkit
