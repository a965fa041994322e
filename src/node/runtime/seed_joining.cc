#include "node/runtime/seed_joining.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "metadata/hosting.h"
#include "node/runtime/internals.h"

namespace clusterkit {
namespace {

// Nodes that start together know each other within this time.
constexpr absl::Duration kIntroductions = absl::Seconds(3);

const metadata::Content* ContentOf(const ClusterView& view) {
  const metadata::Hosting* hosting =
      view.record() != nullptr ? view.record()->hosting.get() : nullptr;
  return hosting != nullptr ? hosting->version->content.get() : nullptr;
}

// Between two lookups of a name, at least.
constexpr absl::Duration kBetweenLookups = absl::Seconds(1);

}  // namespace

absl::StatusOr<SeedOptions> CheckedSeeds(SeedOptions seeds) {
  const auto refuse = [](const auto&... why) {
    return absl::InvalidArgumentError(absl::StrCat(why...));
  };
  std::vector<Endpoint>& buses = seeds.buses;
  for (Endpoint& bus : buses) {
    const auto is_odd = [](unsigned char c) { return !absl::ascii_isgraph(c) || c == ','; };
    if (bus.host.empty() || bus.host.size() > NodeDetails::kMaxHostnameBytes || bus.port == 0 ||
        std::ranges::any_of(bus.host, is_odd)) {
      return refuse("a seed needs a port, and a host of 1 to ", NodeDetails::kMaxHostnameBytes,
                    " printable characters without spaces and commas");
    }
  }
  const auto key = [](const Endpoint& bus) {
    return std::pair(absl::AsciiStrToLower(bus.host), bus.port);
  };
  std::ranges::sort(buses, {}, key);
  const auto same = [&](const Endpoint& a, const Endpoint& b) { return key(a) == key(b); };
  buses.erase(std::unique(buses.begin(), buses.end(), same), buses.end());
  if (buses.empty() || buses.size() > SeedOptions::kMaxSeeds) {
    return refuse(buses.size(), " seeds: name 1 to ", SeedOptions::kMaxSeeds,
                  " of the nodes, which tell of all others");
  }
  if (seeds.expect < 0 || seeds.expect > SeedOptions::kMaxExpect) {
    return refuse("expect is ", seeds.expect, ": a bootstrap can wait for 1 to ",
                  SeedOptions::kMaxExpect, " nodes");
  }
  if (seeds.copies < 1) return refuse("copies is ", seeds.copies, ": a shard needs 1 or more");
  // A name does not list the nodes that have yet to start.
  const bool has_name = std::ranges::any_of(buses, IsDnsName, &Endpoint::host);
  if (seeds.expect == 0) seeds.expect = std::max(static_cast<int>(buses.size()), has_name ? 3 : 1);
  return seeds;
}

bool SeedOptions::IsAutomatic(const std::string& own_host) const {
  if (bootstrap) return *bootstrap == BootstrapMode::kAutomatic;
  return !durable && NamesLoopback(own_host) &&
         std::ranges::all_of(buses, NamesLoopback, &Endpoint::host);
}

absl::Status CheckOrder(const BootstrapOrder& order) {
  if (order.expect >= 0 && order.expect <= SeedOptions::kMaxExpect &&
      order.without.size() <= SeedOptions::kMaxAddresses)
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a bootstrap can wait for 1 to ",
                                                 SeedOptions::kMaxExpect, " nodes, and go without ",
                                                 SeedOptions::kMaxAddresses, " addresses at most"));
}

SeedJoining::SeedJoining(const SeedPorts& ports, const SeedOptions& seeds)
    : ports_(ports), resolver_(ports_, seeds), copies_(seeds.copies), began_(ports.now()) {}

absl::Status SeedJoining::Start() {
  Options options = ports_.node.options();
  if (options.voting == Voting::kWithSlots) {
    return absl::FailedPreconditionError(
        "each new node must vote, or the cluster would not survive the loss of a primary: start "
        "the node with Voting::kAlways or kWitness");
  }
  options.min_copies = std::min(options.min_copies, copies_);
  options.min_copies_rises = true;
  CLUSTERKIT_RETURN_IF_ERROR(ports_.node.Reconfigure(options));
  resolver_.Report();
  return absl::OkStatus();
}

void SeedJoining::OnEvent(const Event& event) {
  const auto* refused = std::get_if<PeerRefused>(&event);
  const bool mendable = refused != nullptr && (refused->reason == Goodbye::Reason::kClusterName ||
                                               refused->reason == Goodbye::Reason::kUntrusted);
  if (mendable && refusal_.empty()) refusal_ = Describe(event);
}

void SeedJoining::Tick() {
  const std::shared_ptr<const ClusterView> view = ports_.node.view();
  resolver_.Tick(*view);
  WatchRemoval(*view);
  if (view->record() == nullptr) return ExplainSearch();
  if (placed_) return;
  if (view->record()->member) {
    placed_ = ports_.node.options().group || metadata::HasHostedShards(*view);
  } else {
    Explain(
        "this node has found its cluster, and waits to be admitted: a majority of the voters must "
        "run");
  }
}

void SeedJoining::Explain(const std::string& why) {
  if (why.empty() || ports_.now() - began_ < kIntroductions) return;
  ports_.say(absl::UnavailableError(why));
}

void SeedJoining::ExplainSearch() {
  if (ports_.now() < next_explanation_) return;
  next_explanation_ = ports_.now() + absl::Milliseconds(500);
  std::string why;
  NodeInternals::UseSeedPort(
      ports_.node, [&](metadata::SeedPort& port, Instant /*now*/) { why = port.WhyNoCluster(); });
  // A healthy bootstrap passes through several of these reasons within moments.
  if (std::exchange(last_reason_, why) != why) return;
  if (!why.empty()) Explain(refusal_.empty() ? why : absl::StrCat(why, "; ", refusal_));
}

// An operator may still call Node::Meet at a member, which takes this node back.
void SeedJoining::WatchRemoval(const ClusterView& view) {
  const metadata::Content* content = ContentOf(view);
  const metadata::Departed* departed =
      content != nullptr ? content->FindDeparted(view.self().id) : nullptr;
  if (departed == nullptr || departed->retired) {
    removal_ = absl::OkStatus();
    return removed_at_.reset();
  }
  removed_at_ = removed_at_.value_or(ports_.now());
  if (ports_.now() - *removed_at_ < 2 * ports_.node.options().HandshakeTimeout()) return;
  removal_ = absl::FailedPreconditionError(
      "an operator has removed this node from its cluster: to add it again, move its state file "
      "and its data aside, and start it");
  ports_.say(removal_);
}

// --- SeedResolver --------------------------------------------------------------------------------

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
      ports_.node, [this](metadata::SeedPort& port, Instant now) { port.OnSeeds(seeds_, now); });
}

void SeedResolver::Tick(const ClusterView& view) {
  NodeInternals::UseSeedPort(ports_.node, [this](metadata::SeedPort& port, Instant /*now*/) {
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
  metadata::Seeds::Seed& seed = seeds_.seeds[index];
  // The former addresses outlast a failure of the resolver.
  if (found.empty() && seed.addresses) return;
  // All nodes keep the same addresses of a long list, so that they meet there.
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  found.resize(std::min(found.size(), SeedOptions::kMaxAddresses));
  const bool lists_self = std::erase(found, ports_.node.view()->self().bus) > 0;
  metadata::Seeds::Seed next{seed.name, std::move(found), lists_self};
  changed_ = changed_ || next != seed;
  seed = std::move(next);
}

}  // namespace clusterkit
