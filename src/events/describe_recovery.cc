#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clusterkit/record.h"

namespace clusterkit {

std::string Describe(const RecoveryPlan& plan) {
  if (plan.empty()) return "nothing needs a recovery";
  std::vector<std::string> parts;
  if (!plan.lost_voters.empty()) {
    const auto name = [](std::string* out, const NodeId& id) { *out += id.ToHex(); };
    parts.push_back(absl::StrCat("the voters ", absl::StrJoin(plan.lost_voters, ", ", name),
                                 " are given up, and any shard may lose its latest safe writes"));
  }
  for (const RecoveryPlan::Shard& shard : plan.shards) {
    parts.push_back(absl::StrCat(
        shard.slots.Count(), " slots ",
        shard.id.IsZero() ? "without an owner" : "of shard " + shard.id.ToHex(),
        shard.all_data ? " lose all their data" : " may lose their latest safe writes"));
  }
  return absl::StrJoin(parts, "; ");
}

}  // namespace clusterkit
