// mass_failure [--shards=100] [--replicas=1] [--kill=49] [--node-timeout-ms=2000] [--seed=1]
//              [--crash-evidence=1] [--host-gone=0]
//
// Prints one table: how long a simulated cluster takes to serve every slot again.

#include <cstdint>
#include <iostream>
#include <string>

#include "absl/strings/str_format.h"
#include "arguments.h"
#include "sim/mass_failure_run.h"

namespace {

void Row(const std::string& name, const std::string& value) {
  std::cout << absl::StrFormat("%-28s %s\n", name, value);
}

std::string Seconds(absl::Duration duration) {
  return absl::StrFormat("%.3f s", absl::ToDoubleSeconds(duration));
}

}  // namespace

int main(int argc, char** argv) {
  clusterkit::sim::MassFailure setup;
  int64_t seed = 1, timeout_ms = 2000, crash_evidence = 1, host_gone = 0;
  clusterkit::bench::ReadArguments(argc, argv,
                                   {{"--shards", &setup.shards},
                                    {"--replicas", &setup.replicas_per_shard},
                                    {"--kill", &setup.kill},
                                    {"--seed", &seed},
                                    {"--node-timeout-ms", &timeout_ms},
                                    {"--crash-evidence", &crash_evidence},
                                    {"--host-gone", &host_gone}});
  setup.node_timeout = absl::Milliseconds(timeout_ms);
  setup.crash_evidence = crash_evidence != 0;
  setup.host_gone = host_gone != 0;
  setup.seed = static_cast<uint64_t>(seed);
  const clusterkit::sim::MassFailureResult result = clusterkit::sim::RunMassFailure(setup);

  Row("shards", absl::StrFormat("%d, %d replicas each", setup.shards, setup.replicas_per_shard));
  Row("primaries killed", absl::StrFormat("%d", setup.kill));
  Row("node timeout", Seconds(setup.node_timeout));
  Row("all of them FAIL after", Seconds(result.all_failed));
  Row("all of them replaced after", Seconds(result.all_promoted));
  Row("full coverage after", result.healed.ok()
                                 ? Seconds(result.full_coverage)
                                 : std::string("never: ") + std::string(result.healed.message()));
  Row("elections started, lost",
      absl::StrFormat("%d, %d", result.elections_started, result.elections_lost));
  Row("frames", absl::StrFormat("%d (%.1f MB)", result.frames, result.bytes / 1e6));
  Row("time on this machine", absl::StrFormat("%s to form, %s to heal", Seconds(result.form_wall),
                                              Seconds(result.heal_wall)));
  return result.healed.ok() ? 0 : 1;
}
