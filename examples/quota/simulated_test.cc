// Quotas under virtual time, without sockets, threads or a database server.
//
//   quota_simulated_test                 freezes an owner just before its write
//   quota_simulated_test --seeds 0-99    makes requests under random faults
//
// With NO_FENCE_ON_LOAD=1 in the environment, the random faults meet a ledger with a mistake.

#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "clusterkit/sim/group.h"
#include "quotas.h"

namespace {

namespace sim = clusterkit::sim;

// The workers and their database.
struct World : Ledger {
  explicit World(bool fences) : fences_on_load(fences) {}

  absl::StatusOr<int64_t> FenceAndLoad(const std::string& tenant, uint64_t token) override {
    Row& row = rows[tenant];
    if (token < row.token) return absl::UnavailableError("the token is too old");
    if (fences_on_load) row.token = token;
    return row.used;
  }
  // No write arrives late here, so the token alone has to protect the count.
  absl::Status Save(const std::string& tenant, uint64_t token, int64_t /*before*/,
                    int64_t after) override {
    if (before_next_save) std::exchange(before_next_save, nullptr)();
    group.MayFreeze();
    Row& row = rows[tenant];
    if (token < row.token) return absl::UnavailableError("the token is too old");
    row = {token, after};
    return absl::OkStatus();
  }

  // Lets time pass until the answer has come. A worker that crashes never gives one.
  absl::Status Take(Quotas& worker, const std::string& tenant, uint32_t amount) {
    const auto result = std::make_shared<std::optional<absl::Status>>();
    worker.Take(tenant, amount, [result](const Quotas::Answer& used) { *result = used.status(); });
    for (int step = 0; step < 1000 && !*result; ++step)
      group.Advance(absl::Milliseconds(5)).IgnoreError();
    return result->value_or(absl::UnknownError("no answer has come"));
  }

  struct Row {
    uint64_t token = 0;
    int64_t used = 0;
  };
  const bool fences_on_load;
  std::map<std::string, Row> rows;
  std::function<void()> before_next_save;
  sim::SimulatedGroup<Quotas> group{
      [this] { return std::make_unique<Quotas>(*this, [](const auto& task) { task(); }); }};
};

void Must(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status << "\n";
  std::exit(1);
}

// Takes one unit three times, and returns the count that the ledger has in the end.
int64_t FreezeBeforeWrite(bool fences_on_load) {
  World world(fences_on_load);
  sim::SimulatedGroup<Quotas>& group = world.group;
  Must(group.Start({.members = 3}));
  Quotas* first = group.OwnerOf("acme");
  Must(world.Take(*first, "acme", 1));

  // The owner holds its guard, and is about to write the count 2.
  world.before_next_save = [&] {
    Must(group.Freeze(first));
    Must(group.Settle());                                 // Another worker gains the tenant,
    Must(world.Take(*group.OwnerOf("acme"), "acme", 0));  // and loads the count 1.
    Must(group.Resume(first));
  };
  // If the ledger refuses the late write, the caller tries again at the new owner.
  if (!world.Take(*first, "acme", 1).ok()) Must(world.Take(*group.OwnerOf("acme"), "acme", 1));
  Must(world.Take(*group.OwnerOf("acme"), "acme", 1));
  return world.rows["acme"].used;
}

absl::Status NoWriteIsLost(sim::CampaignRun& run) {
  World world(/*fences=*/std::getenv("NO_FENCE_ON_LOAD") == nullptr);
  std::map<std::string, int64_t> acknowledged, in_doubt;
  absl::Status played = world.group.Play(run, [&](Quotas& worker, clusterkit::Rng& rng) {
    const std::string tenant = absl::StrCat("tenant-", rng.Below(20));
    const uint32_t amount = rng.Chance(200) ? 1 : 0;  // Most requests only read.
    const absl::Status result = world.Take(worker, tenant, amount);
    acknowledged[tenant] += result.ok() ? amount : 0;
    in_doubt[tenant] += absl::IsUnknown(result) ? amount : 0;
    return result.ok();
  });
  if (!played.ok()) return played;
  for (const auto& [tenant, sum] : acknowledged) {
    const int64_t used = world.rows[tenant].used;
    if (used >= sum && used <= sum + in_doubt[tenant]) continue;
    return absl::DataLossError(absl::StrCat("the ledger has ", used, " for ", tenant, ", and ", sum,
                                            " were acknowledged"));
  }
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc > 1) return sim::GroupCampaignMain(argc, argv, NoWriteIsLost, {.arbiter = true});
  const int64_t fenced = FreezeBeforeWrite(true), unfenced = FreezeBeforeWrite(false);
  std::cout << "A ledger that fences on load keeps " << fenced << " of 3 acknowledged writes.\n"
            << "A ledger that does not keeps " << unfenced << " of 3.\n";
  return fenced == 3 && unfenced == 2 ? 0 : 1;
}
