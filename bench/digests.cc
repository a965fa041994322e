// Prints a digest of each simulated run: of its frames, and of its trace of events. A change that
// only moves code leaves the output as it was.
//
//   digests nodes 0 499 > before.txt
//   digests servers 0 99 >> before.txt

#include <cstdint>
#include <iostream>
#include <string>
#include <utility>

#include "absl/strings/str_format.h"
#include "arguments.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/servers.h"
#include "sim/pods/setup.h"

namespace sim = clusterkit::sim;

namespace {

uint64_t DigestOf(const std::string& text) {
  uint64_t digest = 0xcbf29ce484222325;
  for (const char c : text) digest = (digest ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  return digest;
}

sim::FaultScript Draw(const std::string& kind, uint64_t seed) {
  if (kind == "servers") return sim::DrawServerScript(seed);
  if (kind == "groups") return sim::DrawGroupScript(seed);
  return kind == "pods" ? sim::DrawPodScript(seed) : sim::DrawScript(seed, {.large = false});
}

}  // namespace

int main(int argc, char** argv) {
  std::string kind;
  int64_t first = 0, last = 0;
  clusterkit::bench::ReadArguments(
      argc, argv,
      {{.name = "kind", .value = &kind, .choices = {"nodes", "servers", "groups", "pods"}},
       {"first-seed", &first},
       {"last-seed", &last}});
  sim::RunOptions options;
  options.trace = true;
  for (auto seed = static_cast<uint64_t>(first); std::cmp_less_equal(seed, last); ++seed) {
    const sim::RunResult result = sim::RunScript(Draw(kind, seed), options);
    std::cout << absl::StrFormat("%s %d frames %016x events %016x broken %d\n", kind, seed,
                                 result.digest, DigestOf(result.trace), result.violations.size());
  }
  return 0;
}
