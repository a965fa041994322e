// The counters of ../sharded_counter under the simulator's faults: many clusters in virtual time,
// with clients whose every answer is checked. The first run that breaks a promise is shortened to
// the steps that it takes, and printed.

#include <cstdint>
#include <fstream>
#include <iostream>
#include <iterator>
#include <memory>
#include <string>

#include "absl/strings/numbers.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/service_workload.h"
#include "sharded_counter/counters.h"

namespace sim = clusterkit::sim;

namespace {

sim::ServiceUnderTest::Request CountOrRead(clusterkit::Rng& rng) {
  // Keys with the same {tag} are in one slot.
  const std::string key = "{" + std::to_string(rng.Below(5)) + "}" + std::to_string(rng.Below(3));
  return {clusterkit::SlotForKey(key), /*write=*/rng.Chance(700), key};
}

// A mistake that is easily made: to answer before other copies have the write.
sim::RunOptions RunCounters(bool mistake, bool on_disk) {
  sim::ServiceUnderTest service;
  service.on_disk = on_disk;
  service.machine = [] {
    auto counters = std::make_unique<Counters>();
    counters->piece_bytes = 1;  // So that a slot is copied in several.
    return counters;
  };
  service.request = CountOrRead;
  if (mistake) service.safety = clusterkit::Safety::kFast;
  sim::RunOptions options;
  options.workload = sim::RunService(service);
  return options;
}

// Prints all that happens.
int Replay(const std::string& path, sim::RunOptions options) {
  std::ifstream file(path);
  if (file.peek(); !file) return std::cerr << "cannot read " << path << "\n", 2;
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  const absl::StatusOr<sim::FaultScript> script = sim::ParseScript(text);
  if (!script.ok()) return std::cerr << path << ": " << script.status() << "\n", 2;
  options.trace = true;
  const sim::RunResult result = RunScript(*script, options);
  std::cout << result.trace;
  for (const auto& [rule, why] : result.violations) std::cout << rule << ": " << why << "\n";
  std::cout << result.writes.acknowledged << " answers\n";
  for (const auto& violation : result.violations) {
    if (violation.rule == "script") return 2;
  }
  return result.violations.empty() ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  uint64_t first = 0, last = 19;
  bool mistake = false, on_disk = true;
  std::string replay;
  sim::DrawOptions size = {.large = false};
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (word == "--mistake") {
      mistake = true;
    } else if (word == "--memory") {
      on_disk = false;
    } else if (word == "--small") {
      size.most_nodes = 4;
      size.length = absl::Seconds(4);
    } else if (word == "--replay" && i + 1 < argc) {
      replay = argv[++i];
    } else if (const auto dash = word.find('-'); !absl::SimpleAtoi(word.substr(0, dash), &first) ||
                                                 !absl::SimpleAtoi(word.substr(dash + 1), &last)) {
      const bool help = word == "--help" || word == "-h";
      (help ? std::cout : std::cerr)
          << "usage: service_under_simulation [SEED[-SEED] [--small] | --replay SCRIPT]\n"
             "                                [--mistake] [--memory]\n";
      return help ? 0 : 2;
    }
  }
  const sim::RunOptions options = RunCounters(mistake, on_disk);
  if (!replay.empty()) return Replay(replay, options);
  sim::CampaignReport report;
  for (uint64_t seed = first; seed <= last && report.failed() == 0; ++seed) {
    const sim::FaultScript script = sim::DrawServiceScript(seed, on_disk, size);
    const sim::RunResult result = RunScript(script, options);
    report.Add(script, result);
    if (report.runs() % 100 == 0) std::cerr << report.runs() << " seeds\n";
    if (result.violations.empty()) continue;
    const auto& [rule, text] = result.violations.front();
    std::cout << "seed " << seed << " breaks " << rule << ": " << text << "\n";
    const sim::FaultScript shortest = Minimise(script, rule, options);
    std::cout << shortest.steps.size() << " of its " << script.steps.size() << " steps suffice:\n"
              << FormatScript(shortest);
  }
  std::cout << report.Table();
  return report.failed() == 0 ? 0 : 1;
}
