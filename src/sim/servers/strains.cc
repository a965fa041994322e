#include "sim/servers/strains.h"

#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace clusterkit::sim {

void AvoidTwoZones(FaultScript& script) {
  absl::StrReplaceAll({{" zones=2", " zones=3"}}, &script.cluster);
}

void DrawStrain(const Strain& strain, Rng& rng, FaultScript& script) {
  const auto add = [&](absl::Duration after, absl::Duration length, const auto&... words) {
    script.steps.push_back(
        {strain.at + after,
         absl::StrCat(words..., " for=", absl::ToInt64Milliseconds(length), "ms")});
  };
  const auto lasting = [&](const auto&... words) { add({}, strain.length, words...); };
  if (strain.alone) lasting("blameless");

  if (strain.kind == "overload") {
    // Slow disks and a short log let a few hundred callers exceed what the shards can take.
    if (!absl::StrContains(script.cluster, "log-bytes")) script.cluster += " log-bytes=1000000";
    for (uint64_t node = 0; node < strain.nodes; ++node)
      lasting("disk n", node, " slow sync=", 40 + rng.Below(30), "ms");
    lasting("flood callers=300 slots=24 think=200ms");
  } else if (strain.kind == "busy-shards") {
    lasting("flood callers=4 think=40ms slots=", 1 + rng.Below(4));
  } else if (strain.kind == "distance") {
    const uint64_t far = rng.Below(strain.nodes);
    lasting("link n", far, " all slow latency=", 55 + rng.Below(50), "ms");
    if (!strain.alone) return;
    AvoidTwoZones(script);
    add(strain.length / 2, strain.length / 2, "fast n", far);
  } else {
    const uint64_t loss = 1 + rng.Below(5);
    for (uint64_t node = 0; node < strain.nodes; ++node) {
      lasting("link n", node, " all loses loss=", loss);
      const absl::Duration after = rng.Between({}, strain.length);
      add(after, rng.Between(absl::Milliseconds(1), absl::Milliseconds(300)), "pause n", node);
    }
  }
}

}  // namespace clusterkit::sim
