#include "sim/pods/setup.h"

#include <map>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "base/status_macros.h"
#include "clusterkit/group_worker.h"
#include "sim/campaign/syntax.h"

namespace clusterkit::sim {
namespace {

constexpr char kPodKeys[] =
    "seed=NUMBER replicas=COUNT expect=COUNT arbiter=SWITCH named=SWITCH alike=SWITCH reuse=SWITCH"
    " proxied=COUNT name-lag=TIME start=TIME gained=TIME release=TIME wall=OFFSET latency=TIME"
    " jitter=TIME drift=COUNT partitions=COUNT guards=TIME metadata=SWITCH zones=COUNT"
    " state=SWITCH api-server=SWITCH faults=TEXT bootstrap=automatic|manual";
constexpr char kWho[] = "all|all-but-one|any|controller|newest|oldest|voter count=COUNT";
// A run lasts until its faults are over.
constexpr absl::Duration kLongestPodTime = absl::Hours(1);

// See syntax.cc of the campaign for the notation. Each step may have the word `other`.
const std::map<std::string, std::string>& PodForms() {
  static const auto* const forms = new std::map<std::string, std::string>{
      {"arbiter", "applies-late|fails|hangs|loses-answers|slow|unreachable WHO for=TIME"},
      {"bootstrap", "WHO"},
      {"config", "WHO [if]"},
      {"crash", "WHO [power] for=TIME"},
      {"cut", "WHO for=TIME"},
      {"delete", "WHO grace=TIME replaced=TIME"},
      {"end-proxy", "WHO [in] for=TIME"},
      {"flags", "partitions=COUNT"},
      {"foreign-value", "for=TIME"},
      {"freeze-request", "for=TIME"},
      {"hang", "WHO for=TIME"},
      {"hold", "WHO for=TIME"},
      {"late-routes", "for=TIME"},
      {"load", "hot=COUNT"},
      {"lose", "WHO [for-good] listed=TIME replaced=TIME"},
      {"pause", "WHO for=TIME"},
      {"reject", "WHO [in] [closes] for=TIME"},
      {"restore", "all|one [same-identity]"},
      {"rollout", "surge=COUNT unavailable=COUNT wait=TIME grace=TIME"},
      {"scale", "replicas=COUNT grace=TIME"},
      {"snapshot", ""},
      {"take", "WHO"},
      {"yield", "WHO"},
  };
  return *forms;
}

absl::Status CheckKeyRange(const Command& command, const char* key, int64_t least, int64_t most) {
  return CheckRange(key, command.Number(key, least).value_or(least), least, most);
}

absl::Status CheckTimes(const Command& command) {
  for (const auto& [key, value] : command.named()) {
    const absl::Duration most = key == "wall" ? absl::Hours(24 * 365) : kLongestPodTime;
    if (absl::AbsDuration(ParseTime(value).value_or(absl::ZeroDuration())) <= most) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(key, " is ", value, ": at most ", absl::FormatDuration(most), " are allowed"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckRange(const char* name, int64_t value, int64_t least, int64_t most) {
  if (value >= least && value <= most) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(name, " is ", value, ": ", least, " to ", most, " are allowed"));
}

absl::StatusOr<PodSetup> ReadPodSetup(const std::string& line, PodSetup setup) {
  const Command command = Command::Parse(line);
  CLUSTERKIT_RETURN_IF_ERROR(CheckForm(command, kPodKeys));
  CLUSTERKIT_RETURN_IF_ERROR(CheckTimes(command));
  CLUSTERKIT_RETURN_IF_ERROR(KindsOf({line, {}}).status());
  absl::Status status;
  const auto number = [&](const char* key, auto& field, int64_t least, int64_t most) {
    status.Update(CheckKeyRange(command, key, least, most));
    using Field = std::decay_t<decltype(field)>;
    field = static_cast<Field>(command.Number(key, static_cast<int64_t>(field)).value_or(0));
  };
  // The form has checked these values.
  const auto time = [&](const char* key, absl::Duration& field) {
    field = command.Time(key, field).value_or(field);
  };
  const auto flag = [&](const char* key, bool& field) {
    field = command.Switch(key, field).value_or(field);
  };
  number("seed", setup.seed, INT64_MIN, INT64_MAX);
  number("replicas", setup.replicas, 1, PodSetup::kMaxReplicas);
  number("expect", setup.expect, 0, PodSetup::kMaxReplicas);
  number("zones", setup.zones, 0, PodSetup::kMaxReplicas);
  number("proxied", setup.proxied, 0, 100);
  number("drift", setup.drift_ppm, 0, 10000);
  number("partitions", setup.partitions, 0, Ownership::kMaxPartitions);
  if (command.Switch("metadata", false).value_or(false)) setup.metadata["rpc-port"] = "9000";
  if (command.named().contains("bootstrap"))
    setup.manual = command.Named("bootstrap", "") == "manual";
  flag("arbiter", setup.arbiter);
  flag("api-server", setup.api_server);
  flag("named", setup.named);
  flag("alike", setup.alike);
  flag("reuse", setup.reuse);
  flag("state", setup.state);
  time("name-lag", setup.name_lag);
  time("start", setup.start);
  time("gained", setup.gained);
  time("release", setup.release);
  time("guards", setup.guards);
  time("wall", setup.wall_error);
  time("latency", setup.links.latency);
  time("jitter", setup.links.jitter);
  CLUSTERKIT_RETURN_IF_ERROR(status);
  if (setup.api_server && !setup.arbiter)
    return absl::InvalidArgumentError("api-server=on needs arbiter=on");
  return setup;
}

absl::Status CheckPodStep(const std::string& line, const PodSetup& setup) {
  const Command step = Command::Parse(line);
  const auto form = PodForms().find(step.name());
  if (form == PodForms().end()) {
    const auto name_of = [](std::string* out, const auto& entry) { *out += entry.first; };
    return absl::InvalidArgumentError(absl::StrCat("there is no action ", step.name(),
                                                   " for pods (there are ",
                                                   absl::StrJoin(PodForms(), " ", name_of), ")"));
  }
  CLUSTERKIT_RETURN_IF_ERROR(
      CheckForm(step, absl::StrReplaceAll(form->second, {{"WHO", kWho}}) + " [other]"));
  CLUSTERKIT_RETURN_IF_ERROR(CheckTimes(step));
  for (const char* key : {"count", "replicas", "surge", "unavailable"})
    CLUSTERKIT_RETURN_IF_ERROR(CheckKeyRange(step, key, 0, PodSetup::kMaxReplicas));
  CLUSTERKIT_RETURN_IF_ERROR(CheckKeyRange(step, "partitions", 0, Ownership::kMaxPartitions));
  CLUSTERKIT_RETURN_IF_ERROR(CheckKeyRange(step, "hot", 0, kSlotCount));
  if (step.name() == "flags" && !step.named().contains("partitions"))
    return absl::InvalidArgumentError("partitions=COUNT is missing");
  if (form->second.ends_with("for=TIME") && !step.named().contains("for"))
    return absl::InvalidArgumentError("for=TIME is missing: each fault of pods ends by itself");
  if (step.name() == "scale" && !step.named().contains("replicas"))
    return absl::InvalidArgumentError("replicas=COUNT is missing");
  if (step.name() == "rollout" && step.Number("surge", 1).value_or(1) == 0 &&
      step.Number("unavailable", 0).value_or(0) == 0)
    return absl::InvalidArgumentError("a rollout needs a surge, or a pod that may be unavailable");
  if ((step.name() == "arbiter" || step.name() == "foreign-value") && !setup.arbiter)
    return absl::InvalidArgumentError("this step needs arbiter=on in the first line");
  if (step.name() == "end-proxy" && setup.proxied == 0)
    return absl::InvalidArgumentError("this step needs proxied=PERCENT in the first line");
  return absl::OkStatus();
}

absl::StatusOr<PodSetup> CheckPodScript(const FaultScript& script, const PodSetup& setup) {
  CLUSTERKIT_ASSIGN_OR_RETURN(PodSetup read, ReadPodSetup(script.cluster, setup));
  for (const FaultScript::Step& step : script.steps)
    CLUSTERKIT_RETURN_IF_ERROR(CheckPodStep(step.line, read));
  return read;
}

}  // namespace clusterkit::sim
