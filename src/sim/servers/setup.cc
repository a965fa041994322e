#include "sim/servers/setup.h"

#include <algorithm>
#include <map>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "process/core/settings.h"
#include "sim/addresses.h"
#include "sim/campaign/syntax.h"
#include "sim/servers/metadata_checker.h"

namespace clusterkit::sim {
namespace {

constexpr char kServerKeys[] =
    "seed=NUMBER nodes=COUNT zones=COUNT copies=COUNT shards=COUNT on-disk=SWITCH"
    " replace-after=TIME reads=auto|confirmed|lease fast-reads=SWITCH sync-threads=COUNT"
    " apply-threads=COUNT log-bytes=COUNT remembered-bytes=COUNT latency=TIME jitter=TIME"
    " drift=COUNT rests=SWITCH pause-limit=TIME faults=TEXT group=SWITCH releases=SWITCH"
    " wait-for-leases=SWITCH weights=SWITCH all-reads=SWITCH restore=COUNT min-zones=COUNT"
    " primary-zones=TEXT bootstrap=automatic|manual";

// See syntax.cc of the campaign for the notation.
const std::map<std::string, std::string>& ServerForms() {
  static const auto* const forms = new std::map<std::string, std::string>{
      {"bad-requests", ""},
      {"blameless", "for=TIME"},
      {"burst", ""},
      {"busy", "SERVER for=TIME"},
      {"clock", "SERVER wall=OFFSET for=TIME"},
      {"config", "SERVER [if]"},
      {"crash", "SERVER... [power] for=TIME"},
      {"ctl", "SERVER backup|handover|pause|rebalance|remove|resume [SERVER...]"},
      {"cut-port", "SERVER for=TIME"},
      {"disaster", "SERVER... [isolated] [replaced]"},
      {"disk", "SERVER slow|hangs|fails|state-fails|calls-fail|full sync=TIME for=TIME"},
      {"fast", "SERVER for=TIME"},
      {"fill", "SLOTS bytes=COUNT"},
      {"flood", "callers=COUNT slots=COUNT think=TIME for=TIME"},
      {"give-backup", "SERVER right|none|other"},
      {"heal", ""},
      {"heal-majority", "[SERVER...]"},
      {"mass-expiry", ""},
      {"join", ""},
      {"leave", "SERVER"},
      {"link",
       "SERVER PEER cut|stalls|loses|slow|blocks|refuses|refuses-bus [out] [in] [others] "
       "loss=COUNT latency=TIME for=TIME"},
      {"load", "[absurd]"},
      {"lose", "SERVER"},
      {"measure", ""},
      {"new-address", "SERVER for=TIME"},
      {"old-disk", "SERVER for=TIME"},
      {"partition", "SERVER... for=TIME"},
      {"pause", "SERVER for=TIME"},
      {"restart-all", "stop|crash|wipe"},
      {"snapshot", "SERVER"},
      {"stop", "SERVER for=TIME"},
      {"suspend", "SERVER for=TIME"},
      {"wipe", "SERVER for=TIME"},
      {"write", ""},
  };
  return *forms;
}

absl::Status ReadNumbers(const Command& command, ServerSetup& setup) {
  absl::Status status;
  const auto read = [&](const char* key, auto& field, int64_t least, int64_t most) {
    if (!command.named().contains(key)) return;
    const int64_t value = command.Number(key, 0).value_or(0);
    if (value < least || value > most)
      status.Update(absl::InvalidArgumentError(
          absl::StrCat(key, " is ", value, ": ", least, " to ", most, " are allowed")));
    field = static_cast<std::decay_t<decltype(field)>>(value);
  };
  ServiceOptions& service = setup.options.service;
  read("seed", setup.seed, INT64_MIN, INT64_MAX);
  read("nodes", setup.nodes, 1, 10);
  read("zones", setup.zones, 0, 10);
  read("min-zones", service.placement.min_zones, 1, 2);
  read("copies", setup.options.copies, 1, 10);
  read("shards", service.placement.shards, 1, PlacementOptions::kMaxShards);
  read("sync-threads", setup.sync_threads, 1, 256);
  read("apply-threads", setup.apply_threads, 1, 256);
  read("log-bytes", service.max_log_bytes, 1, INT64_MAX);
  read("remembered-bytes", service.max_remembered_bytes, 1, INT64_MAX);
  read("restore", setup.restored_bytes, 2, 1 << 20);
  read("drift", setup.drift_ppm, 0, 10000);
  return status;
}

}  // namespace

ServerOptions ServerSetup::OptionsOf(int number) const {
  ServerOptions own = options;
  for (int i = 0; i < nodes; ++i)
    own.seeds.push_back({absl::StrCat("n", i), ClientEndpoint(0).port});
  own.bootstrap = manual ? BootstrapMode::kManual : BootstrapMode::kAutomatic;
  // Without an operator, a later node counts all earlier ones. Otherwise new nodes at the
  // addresses of all seeds could begin a second cluster.
  own.expect = manual ? nodes : std::max(nodes, number + 1);
  // The first members may all leave.
  if (group) own.seeds = {{Deployment::kAll, ClientEndpoint(0).port}};
  if (weights) own.service.placement.weight *= 1 + number % 3;
  if (zones > 0) own.zone = absl::StrCat("zone-", number % zones);
  return own;
}

absl::StatusOr<ServerSetup> ReadServerSetup(const std::string& line,
                                            const ServiceOptions& service) {
  const Command command = Command::Parse(line);
  CLUSTERKIT_RETURN_IF_ERROR(CheckForm(command, kServerKeys, /*node_options=*/true));
  CLUSTERKIT_RETURN_IF_ERROR(KindsOf({line, {}}).status());
  ServerSetup setup;
  setup.options.service = service;
  CLUSTERKIT_RETURN_IF_ERROR(ApplyOptions(command, setup.options.node));
  CLUSTERKIT_RETURN_IF_ERROR(ReadNumbers(command, setup));
  // The form has checked these values.
  const auto time = [&](const char* key, absl::Duration& field) {
    field = command.Time(key, field).value_or(field);
  };
  const auto flag = [&](const char* key, bool& field) {
    field = command.Switch(key, field).value_or(field);
  };
  time("replace-after", setup.options.service.placement.replace_after);
  time("latency", setup.links.latency);
  time("jitter", setup.links.jitter);
  time("pause-limit", setup.pause_limit);
  setup.manual = command.Named("bootstrap", "automatic") == "manual";
  flag("on-disk", setup.on_disk);
  flag("fast-reads", setup.fast_reads);
  flag("all-reads", setup.all_reads);
  flag("rests", setup.rests);
  flag("group", setup.group);
  flag("releases", setup.releases);
  flag("wait-for-leases", setup.waits_for_leases);
  flag("weights", setup.weights);
  if (const std::string zones = command.Named("primary-zones", ""); !zones.empty())
    setup.options.service.placement.primary_zones = absl::StrSplit(zones, ',');
  if (setup.group && setup.restored_bytes > 0)
    return absl::InvalidArgumentError("a group has no data to restore");
  if (setup.group && !command.named().contains("node-timeout"))
    setup.options.node.node_timeout = Options::ForGroup().node_timeout;
  if (setup.group) setup.options = ForGroup(setup.options);
  if (const std::string reads = command.Named("reads", ""); !reads.empty()) {
    setup.options.service.reads = reads == "lease"  ? ReadMode::kByLease
                                  : reads == "auto" ? ReadMode::kAuto
                                                    : ReadMode::kConfirmed;
  }
  CLUSTERKIT_RETURN_IF_ERROR(NodeOptionsOf(setup.OptionsOf(0)).Validate());
  return setup;
}

absl::StatusOr<Ambush> Ambush::Parse(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
  if (words.size() < 4) return absl::InvalidArgumentError("expected on MOMENT DELAY ACTION");
  CLUSTERKIT_RETURN_IF_ERROR(CheckForm(Command::Parse(absl::StrCat("on ", words[1], " ", words[2])),
                                       absl::StrCat(MetadataChecker::kMoments, " TIME")));
  return Ambush{words[1], ParseTime(words[2]).value_or(absl::ZeroDuration()),
                absl::StrJoin(words.begin() + 3, words.end(), " ")};
}

absl::Status CheckServerStep(const std::string& line) {
  const bool aimed = Command::Parse(line).name() == "on";
  Ambush step{"", {}, line};
  if (aimed) {
    CLUSTERKIT_ASSIGN_OR_RETURN(step, Ambush::Parse(line));
  }
  const Command command = Command::Parse(step.action);
  const auto form = ServerForms().find(command.name());
  if (form == ServerForms().end()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "there is no action ", command.name(), " for servers (there are on ",
        absl::StrJoin(ServerForms(), " ",
                      [](std::string* out, const auto& entry) { *out += entry.first; }),
        ")"));
  }
  if (!aimed && (absl::StrContains(line, "$node") || absl::StrContains(line, "$other")))
    return absl::InvalidArgumentError("$node and $other need on MOMENT DELAY before the action");
  return CheckForm(command, form->second);
}

absl::Status CheckServerScript(const FaultScript& script) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const ServerSetup setup, ReadServerSetup(script.cluster, {}));
  const auto count = [&](const char* action) {
    return std::ranges::count_if(script.steps, [action](const FaultScript::Step& step) {
      return absl::StrContains(step.line, action);
    });
  };
  if (setup.pause_limit != absl::InfiniteDuration() && count("measure") == 0)
    return absl::InvalidArgumentError("pause-limit needs a step measure, from which it counts");
  if (setup.restored_bytes == 0 && count("give-backup") > 0)
    return absl::InvalidArgumentError("give-backup needs restore=BYTES in the first line");
  const int64_t nodes = setup.nodes + count("join");
  for (const FaultScript::Step& step : script.steps) {
    const Command command = Command::Parse(step.line);
    const auto is_among = [&](std::initializer_list<const char*> actions) {
      return std::ranges::any_of(
          actions, [&](const char* one) { return command.name() == one || command.HasWord(one); });
    };
    if (setup.group ? is_among({"bad-requests", "blameless", "burst", "busy", "ctl", "fast", "fill",
                                "flood", "mass-expiry", "write"})
                    : is_among({"config", "leave", "load", "replaced", "restart-all"})) {
      return absl::InvalidArgumentError(absl::StrCat(
          setup.group ? "a group has no such step: " : "this step needs group=on: ", step.line));
    }
    for (const std::string& word : command.words()) {
      if (word.size() == 2 && word[0] == 'n' && word[1] - '0' >= nodes &&
          command.name() != "heal-majority")
        return absl::InvalidArgumentError(
            absl::StrCat("the last node is n", nodes - 1, ": ", step.line));
    }
  }
  return absl::OkStatus();
}

// A dial or a silent link is given up after a node timeout. A restarted primary waits two for
// replicas that it does not reach, and a missing copy is added after one.
absl::Duration ServingBound(const Options& options) {
  return 6 * options.node_timeout + absl::Seconds(15);
}

}  // namespace clusterkit::sim
