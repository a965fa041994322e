// A cluster that speaks the protocol of Redis, under random faults in virtual time.

#include <memory>
#include <string>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/redis/bus_dialect.h"
#include "clusterkit/sim/cluster.h"
#include "sim/data_plane.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

struct Fixture {
  explicit Fixture(uint64_t seed, const Topology& topology = {})
      : cluster(seed, OptionsOfAll()), plane(cluster) {
    cluster.SetDialects(
        [](Transport& transport) { return std::make_unique<redis::BusDialect>(&transport); });
    const absl::Status formed = Form(cluster, topology);
    INFO(formed.message());
    REQUIRE(formed.ok());
  }
  static Options OptionsOfAll() {
    Options options = Options::Loopback();
    options.redis_peers = true;
    options.guard_missing_data = false;
    return options;
  }
  const NodeView& Self(const Name& name) { return cluster.node(name).view()->self(); }
  // All agree, and keep to it.
  void ExpectPeace() {
    absl::Status status;
    const bool agreed = cluster.AdvanceUntil(
        [&] { return (status = CheckAgreement(cluster)).ok(); }, absl::Minutes(2));
    INFO(status.message());
    REQUIRE(agreed);
  }

  Cluster cluster;
  DataPlane plane;
};

TEST_CASE("nodes that speak as redis-servers do form a cluster, and elect a replica") {
  Fixture f(1);
  f.cluster.Crash("p1");
  REQUIRE(f.cluster.AdvanceUntil([&] { return f.Self("r1").role == Role::kPrimary; },
                                 absl::Seconds(10)));
  REQUIRE(f.cluster.Restart("p1").ok());
  f.ExpectPeace();
  CHECK(f.Self("p1").primary == f.cluster.IdOf("r1"));
}

TEST_CASE("a replica that an operator chooses takes over, and loses nothing") {
  Fixture f(2);
  REQUIRE(f.cluster.node("r2").Failover(FailoverMode::kCatchUp).ok());
  REQUIRE(f.cluster.AdvanceUntil([&] { return f.Self("r2").role == Role::kPrimary; },
                                 absl::Seconds(10)));
  f.ExpectPeace();
  f.plane.AtRest();
  CHECK(f.plane.violations().empty());
}

TEST_CASE("a hundred nodes meet at once") {
  Fixture f(3, {.primaries = 50, .replicas_per_primary = 1});
  f.cluster.Crash("p7");
  CHECK(f.cluster.AdvanceUntil([&] { return f.Self("r7").role == Role::kPrimary; },
                               absl::Seconds(10)));
}

// One of the things that happen to servers.
void Strike(Fixture& f, Rng& rng) {
  Cluster& cluster = f.cluster;
  const std::vector<Name> names = cluster.names();
  const Name& victim = names[rng.Below(names.size())];
  const Name& other = names[rng.Below(names.size())];
  switch (rng.Below(6)) {
    case 0:
      if (cluster.Running(victim)) cluster.Crash(victim, rng.Chance(500), rng.Chance(500));
      break;
    case 1:
      if (!cluster.Running(victim)) CHECK(cluster.Restart(victim).ok());
      break;
    case 2:
      cluster.Partition({{victim, other}});
      break;
    case 3:
      cluster.Heal();
      break;
    case 4:
      if (victim != other) cluster.ResetLinks(victim, other);
      break;
    case 5:
      if (cluster.Running(victim)) (void)cluster.node(victim).Failover(FailoverMode::kCatchUp);
      break;
  }
}

TEST_CASE("whatever happens to the servers, they find one configuration again") {
  const auto seed = static_cast<uint64_t>(GENERATE(range(100, 140)));
  CAPTURE(seed);
  Fixture f(seed);
  Rng rng(seed);
  for (int strikes = 0; strikes < 15; ++strikes) {
    Strike(f, rng);
    f.cluster.Advance(rng.Between(absl::ZeroDuration(), absl::Seconds(3)));
  }
  f.cluster.Heal();
  for (const Name& name : f.cluster.names()) {
    if (!f.cluster.Running(name)) REQUIRE(f.cluster.Restart(name).ok());
  }
  f.ExpectPeace();
}

}  // namespace
}  // namespace clusterkit::sim
