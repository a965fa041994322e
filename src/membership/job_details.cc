#include "membership/job_details.h"

#include <map>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/placement.h"
#include "slots/partitions.h"

namespace clusterkit {
namespace {

// These keys are a format, which the nodes of release 0.4.0 read too.
constexpr char kReservedPrefix[] = "clusterkit:";
constexpr char kPartitionsKey[] = "clusterkit:partitions", kYieldsKey[] = "clusterkit:yields",
               kSuspectsKey[] = "clusterkit:died-in", kWeightKey[] = "clusterkit:weight";
// A program may use this key on a bare node, so views do not hide it.
constexpr char kBackupKey[] = "initial-data";

}  // namespace

NodeDetails ToWire(NodeDetails details, const JobDetails& job) {
  std::map<std::string, std::string>& pairs = details.metadata;
  for (const char* key : {kPartitionsKey, kYieldsKey, kSuspectsKey, kWeightKey}) pairs.erase(key);
  if (job.partitions != 0) pairs[kPartitionsKey] = absl::StrCat(job.partitions);
  if (job.weight != JobDetails().weight) pairs[kWeightKey] = absl::StrCat(job.weight);
  if (job.yields) pairs[kYieldsKey] = "yes";
  if (job.backup) pairs[kBackupKey] = *job.backup != 0 ? absl::StrCat(*job.backup) : "unknown";
  if (!job.suspected_calls.empty()) pairs[kSuspectsKey] = job.suspected_calls;
  return details;
}

JobDetails JobsPart(const NodeDetails& wire) {
  JobDetails job;
  for (const auto& [key, value] : wire.metadata) {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(value, &number)) number = 0;
    if (key == kPartitionsKey && number <= Partitions::kMax)
      job.partitions = static_cast<int>(number);
    if (key == kWeightKey && number >= 1 && number <= placement::kMaxWeight)
      job.weight = static_cast<int>(number);
    if (key == kYieldsKey) job.yields = true;
    if (key == kBackupKey) job.backup = number;
    if (key == kSuspectsKey) job.suspected_calls = value;
  }
  return job;
}

NodeDetails ProgramsPart(NodeDetails wire) {
  std::erase_if(wire.metadata,
                [](const auto& pair) { return pair.first.starts_with(kReservedPrefix); });
  return wire;
}

}  // namespace clusterkit
