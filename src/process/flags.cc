#include "process/flags.h"

#include <climits>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "admin/overview/address_text.h"
#include "base/status_macros.h"
#include "clusterkit/placement.h"

namespace clusterkit {
namespace {

using FlagText = absl::string_view;

absl::Status NeedsUnless(bool good, FlagText needed) {
  return good ? absl::OkStatus() : absl::InvalidArgumentError(absl::StrCat("needs ", needed));
}

template <typename Number>
absl::Status TakeNumber(FlagText value, FlagText noun, int least, int most, Number& number) {
  int read = 0;
  const bool good = absl::SimpleAtoi(value, &read) && read >= least && read <= most;
  number = static_cast<Number>(read);
  return NeedsUnless(good, most == INT_MAX ? absl::StrCat(noun, ", ", least, " or more")
                                           : absl::StrCat(noun, " from ", least, " to ", most));
}

absl::Status TakeText(FlagText value, FlagText noun, std::string& text) {
  text = std::string(value);
  return NeedsUnless(!value.empty(), noun);
}

absl::Status TakeAddresses(absl::string_view list, std::vector<Endpoint>& addresses) {
  const size_t before = addresses.size();
  for (absl::string_view text :
       absl::StrSplit(list, absl::ByAnyChar(",; \t\r\n"), absl::SkipEmpty())) {
    CLUSTERKIT_ASSIGN_OR_RETURN(Endpoint address, ReadAddress(text));
    addresses.push_back(std::move(address));
  }
  if (addresses.size() > before) return absl::OkStatus();
  return absl::InvalidArgumentError("join them by commas, each HOST:PORT or PORT");
}

absl::Status TakeListenHost(FlagText value, Group::Options& options) {
  const absl::StatusOr<Endpoint> address = ReadAddress(absl::StrCat(value, ":1"));
  // A resolver would take a bare port for an IPv4 address.
  const bool is_port = value != "0" && value.find_first_not_of("0123456789") == value.npos;
  if (address.ok()) options.server.listen_host = address->host == "*" ? "" : address->host;
  return NeedsUnless(address.ok() && !is_port,
                     "one host without a port, such as 0.0.0.0, [::] or *");
}

absl::Status TakeHostname(FlagText value, Group::Options& options) {
  NodeDetails& details = options.server.node.details;
  details.hostname = std::string(value);
  return NeedsUnless(!value.empty() && details.Validate().ok(),
                     absl::StrCat("a DNS name without a port, of at most ",
                                  NodeDetails::kMaxHostnameBytes, " letters, digits, '-' and '.'"));
}

absl::Status TakeNodeTimeout(FlagText value, Group::Options& options) {
  absl::Duration& timeout = options.server.node.node_timeout;
  return NeedsUnless(absl::ParseDuration(value, &timeout) && timeout >= absl::Milliseconds(1) &&
                         timeout < absl::InfiniteDuration(),
                     "a finite time of at least 1ms with its unit, such as 2s or 2000ms");
}

absl::Status TakeLogLevel(FlagText value, Group::Options& options) {
  for (const LogLevel level :
       {LogLevel::kDebug, LogLevel::kInfo, LogLevel::kWarning, LogLevel::kError}) {
    if (!absl::EqualsIgnoreCase(value, std::string(Describe(level)))) continue;
    options.server.log_level = level;
    return absl::OkStatus();
  }
  return NeedsUnless(false, "debug, info, warning or error");
}

absl::Status TakePrimaryZones(FlagText value, Group::Options& options) {
  std::vector<std::string>& zones = options.server.service.placement.primary_zones;
  zones = absl::StrSplit(value, ',', absl::SkipWhitespace());
  return NeedsUnless(!zones.empty(), "the names of zones, such as east-1,east-2");
}

absl::Status TakeReads(FlagText value, Group::Options& options) {
  ReadMode& reads = options.server.service.reads;
  reads = value == "confirmed" ? ReadMode::kConfirmed
          : value == "lease"   ? ReadMode::kByLease
                               : ReadMode::kAuto;
  return NeedsUnless(reads != ReadMode::kAuto || value == "auto", "auto, confirmed or lease");
}

absl::Status SetFlag(bool& field, bool value) {
  field = value;
  return absl::OkStatus();
}

constexpr char kNoUse[] = "";
constexpr char kHelpOfListen[] = "where to listen (the HOST of ADDRESS); * for all addresses";
constexpr char kHelpOfHostname[] =
    "a DNS name of this process, by which HTTP requests may reach it (none)";
constexpr char kHelpOfHttpPort[] = "serves /metrics, /healthz, /readyz and the status page (none)";
constexpr char kHelpOfLogLevel[] =
    "debug, info, warning or error; lower levels are left out (info)";
constexpr char kHelpOfOpenBus[] =
    "trust every machine that reaches this one; without this or TLS, only\n"
    "processes on this machine are admitted";
constexpr char kHelpOfOpenClients[] =
    "serve every machine that reaches this one; without this, TLS or\n"
    "--open-bus, only clients on this machine are admitted";
constexpr char kHelpOfNoOperators[] = "refuse clusterkit-ctl";
constexpr char kHelpOfNoCrashEvidence[] =
    "do not take closed and refused connections as proof of a crash; pass\n"
    "this behind a transparent proxy";

constexpr Flag kServerFlags[] = {
    {"--seeds", "ADDRESS,...", "some nodes, or a DNS name of all; this node joins their cluster",
     "some members, or a DNS name of all; this member joins their group",
     [](FlagText value, Group::Options& options) {
       const absl::Status taken = TakeAddresses(value, options.server.seeds);
       return NeedsUnless(taken.ok(), absl::StrCat("addresses: ", taken.message()));
     }},
    {"--bootstrap", "MODE",
     "manual: a new cluster waits for clusterkit-ctl ADDRESS bootstrap;\n"
     "automatic: it begins when all seeds have answered as new nodes\n"
     "(manual; automatic with loopback seeds and data in memory)",
     "manual: a new group waits for clusterkit-ctl ADDRESS bootstrap;\n"
     "automatic: it begins when all seeds have answered as new members\n"
     "(manual; automatic with loopback seeds)",
     [](FlagText value, Group::Options& options) {
       options.server.bootstrap =
           value == "automatic" ? BootstrapMode::kAutomatic : BootstrapMode::kManual;
       return NeedsUnless(value == "manual" || value == "automatic", "manual or automatic");
     }},
    {"--expect", "N", "a bootstrap needs so many nodes (the number of seeds; 3 for a DNS name)",
     "a bootstrap needs so many members (the number of seeds; 3 for a name)",
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a number of nodes", 1, INT_MAX, options.server.expect);
     }},
    {"--partitions", "N", kNoUse,
     "divides the keys into so many partitions, which move whole; give all\n"
     "members the same number (none: each of the 16384 slots moves alone)",
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a number", 1, Ownership::kMaxPartitions, options.partitions);
     }},
    {"--shards", "N", "a bootstrap divides the slots into so many shards (12)", kNoUse,
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a number", 1, PlacementOptions::kMaxShards,
                         options.server.service.placement.shards);
     }},
    {"--copies", "N", "the copies of each shard's data (3)", kNoUse,
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a number of copies", 1, INT_MAX, options.server.copies);
     }},
    {"--weight", "N", "this node's share of the data, relative to the other nodes (100)",
     "this member's share of the slots, relative to the other members (100)",
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a number", 1, placement::kMaxWeight,
                         options.server.service.placement.weight);
     }},
    {"--zone", "NAME", "nodes of one zone may fail together, so copies and voters are spread",
     "members of one zone may fail together, so the voters are spread",
     [](FlagText value, Group::Options& options) {
       return TakeText(value, "a name", options.server.zone);
     }},
    {"--cluster-name", "NAME", "nodes with different names refuse each other (none)",
     "members with different names refuse each other (none)",
     [](FlagText value, Group::Options& options) {
       return TakeText(value, "a name", options.server.cluster_name);
     }},
    {"--directory", "PATH", "where this node keeps its files (.)",
     "where this member keeps its state file (.)",
     [](FlagText value, Group::Options& options) {
       return TakeText(value, "a path", options.server.directory);
     }},
    {"--restore", "DIR", "bootstrap from this backup; a member of a cluster ignores it", kNoUse,
     [](FlagText value, Group::Options& options) {
       return TakeText(value, "a path", options.server.restore);
     }},
    {"--listen", "HOST", kHelpOfListen, kHelpOfListen, TakeListenHost},
    {"--hostname", "NAME", kHelpOfHostname, kHelpOfHostname, TakeHostname},
    {"--http-port", "PORT", kHelpOfHttpPort, kHelpOfHttpPort,
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a port", 1, UINT16_MAX, options.server.http_port);
     }},
    {"--copies-port", "PORT", "where other nodes copy data from this one (any free port)", kNoUse,
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a port", 0, UINT16_MAX, options.server.copies_port);
     }},
    {"--log-level", "LEVEL", kHelpOfLogLevel, kHelpOfLogLevel, TakeLogLevel},
    {"--node-timeout", "TIME",
     "a node that is silent for so long has failed (15s; at 127.0.0.1 1s)",
     "a member that is silent for so long has failed (2.5s)", TakeNodeTimeout},
    {"--quick-detection", "on|off",
     "replace a silent node within a second (on, up to a timeout of 15s)",
     "notice a silent member within a second (on, up to a timeout of 15s)",
     [](FlagText value, Group::Options& options) {
       options.server.node.quick_detection = value == "on";
       return NeedsUnless(value == "on" || value == "off", "on or off");
     }},
    {"--replace-after", "TIME", "the copies of a node that has failed are replaced after (5m)",
     kNoUse,
     [](FlagText value, Group::Options& options) {
       absl::Duration& after = options.server.service.placement.replace_after;
       return NeedsUnless(absl::ParseDuration(value, &after) && after > absl::ZeroDuration(),
                          "a time above zero with its unit, such as 30s or 5m");
     }},
    {"--slow-after", "TIME",
     "writes stop waiting for a node that delays them for so long\n"
     "(25ms); inf for never",
     kNoUse,
     [](FlagText value, Group::Options& options) {
       absl::Duration& after = options.server.service.placement.slow_after;
       return NeedsUnless(absl::ParseDuration(value, &after) && after >= absl::Milliseconds(1),
                          "a time of at least 1ms with its unit, or inf");
     }},
    {"--primary-zones", "NAMES", "the zones that should lead, with commas between them (all)",
     kNoUse, TakePrimaryZones},
    {"--min-zones", "1|2", "a safe write must reach so many zones (1)", kNoUse,
     [](FlagText value, Group::Options& options) {
       return TakeNumber(value, "a number", 1, 2, options.server.service.placement.min_zones);
     }},
    {"--reads", "MODE",
     "confirmed: by a round trip to the other copies; lease: by the clock;\n"
     "auto: confirmed while quick detection is on (auto)",
     kNoUse, TakeReads},
    {"--open-bus", "", kHelpOfOpenBus, kHelpOfOpenBus,
     [](FlagText value, Group::Options& options) {
       return SetFlag(options.server.node.open_bus, value == "on");
     }},
    {"--open-clients", "", kHelpOfOpenClients, kHelpOfOpenClients,
     [](FlagText value, Group::Options& options) {
       return SetFlag(options.server.open_clients, value == "on");
     }},
    {"--no-operators", "", kHelpOfNoOperators, kHelpOfNoOperators,
     [](FlagText value, Group::Options& options) {
       return SetFlag(options.server.serve_operators, value == "off");
     }},
    {"--no-crash-evidence", "", kHelpOfNoCrashEvidence, kHelpOfNoCrashEvidence,
     [](FlagText value, Group::Options& options) {
       return SetFlag(options.server.node.crash_evidence, value == "off");
     }},
    {"--export", "DIR",
     "start no node, but save the data of a stopped one that had one shard,\n"
     "for clusterkit-ctl merge",
     kNoUse,
     [](FlagText value, Group::Options& options) {
       return TakeText(value, "a path", options.server.export_to);
     }},
};

}  // namespace

std::span<const Flag> ServerFlags() { return kServerFlags; }

}  // namespace clusterkit
