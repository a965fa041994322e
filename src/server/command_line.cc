// The options of a Server from the arguments of a program.

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "clusterkit/server/server.h"
#include "ops/address_text.h"
#include "server/seeds.h"

namespace clusterkit {
namespace {

constexpr char kArguments[] = R"( ADDRESS [ADDRESS OF EACH FOUNDER]... [OPTION]...
  an address is HOST:PORT, or a PORT of 127.0.0.1; founders may be joined by commas
  --seeds=ADDRESS,...  instead of founders: join the cluster of these nodes, or found one with them
  --expect=N           a founding by seeds waits for so many nodes (the number of seeds)
  --shards=N           a founding by seeds divides the slots into so many shards (12)
  --replace-after=TIME the copies of a node that is away for so long are made anew (5m)
  --slow-after=TIME    a node that often holds writes up for so long is set aside (100ms, or inf)
  --weight=N           with seeds: this node's share of the data, beside that of others (100)
  --zone=NAME          nodes of one zone may fail together
  --cluster-name=NAME  nodes of different names refuse each other
  --copies=N           of each shard's data (2; with seeds 3)
  --copies-port=PORT   where other nodes copy data from this one (any free port)
  --directory=PATH     for the files of this node (.)
  --http-port=PORT     for /metrics, /healthz, /readyz and the status page (none)
  --listen=HOST        where to listen, if not at the HOST of the first address; * for everywhere
  --no-crash-evidence  take no refused connection for a crash: for a firewall that rejects them
  --no-operators       refuse clusterkit-ctl, which is admitted as other nodes are
  --no-record          keep the rules of release 0.1, so that the cluster can go back to it
  --node-timeout=TIME  a node that is silent for so long is replaced (15s; at 127.0.0.1 1s)
  --open-bus           trust every machine that reaches this one
  --quick-detection=on|off  replace a silent node within a second (on, up to a timeout of 15s)
  --reads=auto|confirmed|lease  by a round trip to the other copies, or by the clock (auto)
  --restore=DIR        found a new cluster from this backup; a member of a cluster ignores it
  --help               print this)";

bool ParsePort(absl::string_view text, uint16_t& port) {
  uint32_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || number > UINT16_MAX) return false;
  port = static_cast<uint16_t>(number);
  return true;
}

absl::Status TakeAddresses(absl::string_view list, std::vector<Endpoint>& addresses) {
  const size_t before = addresses.size();
  for (absl::string_view text :
       absl::StrSplit(list, absl::ByAnyChar(",; \t\r\n"), absl::SkipEmpty())) {
    CLUSTERKIT_ASSIGN_OR_RETURN(Endpoint address, ReadAddress(text));
    addresses.push_back(std::move(address));
  }
  if (addresses.size() > before) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "say addresses that are joined by commas, each HOST:PORT or PORT");
}

bool IsForPlacement(absl::string_view name) {
  return name == "--shards" || name == "--replace-after" || name == "--weight" ||
         name == "--slow-after";
}

const char* TakePlacement(absl::string_view name, absl::string_view value,
                          PlacementOptions& options) {
  const auto take = [&](int& number, int most) {
    return absl::SimpleAtoi(value, &number) && number >= 1 && number <= most;
  };
  static_assert(PlacementOptions::kMaxShards == 512 && placement::kMaxWeight == 10000);
  if (name == "--shards") {
    return take(options.shards, PlacementOptions::kMaxShards) ? nullptr : "a number from 1 to 512";
  }
  if (name == "--weight") {
    return take(options.weight, placement::kMaxWeight) ? nullptr : "a number from 1 to 10000";
  }
  if (name == "--slow-after") {
    const bool good = absl::ParseDuration(value, &options.slow_after) &&
                      options.slow_after >= absl::Milliseconds(1);
    return good ? nullptr : "a time of at least 1ms with its unit, or inf";
  }
  const bool good = absl::ParseDuration(value, &options.replace_after) &&
                    options.replace_after > absl::ZeroDuration();
  return good ? nullptr : "a time above zero with its unit, such as 30s or 5m";
}

const char* TakeListenHost(absl::string_view value, ServerOptions& options) {
  const absl::StatusOr<Endpoint> address = ReadAddress(absl::StrCat(value, ":1"));
  // A resolver would take a bare port for an IPv4 address.
  const bool is_port = value != "0" && value.find_first_not_of("0123456789") == value.npos;
  if (!address.ok() || is_port) return "one host without a port, such as 0.0.0.0, [::] or *";
  options.listen_host = address->host == "*" ? "" : address->host;
  return nullptr;
}

bool TakesValue(absl::string_view name) {
  if (name == "--http-port" || name == "--quick-detection" || name == "--reads") return true;
  return name == "--copies" || name == "--copies-port" || name == "--directory" ||
         name == "--listen" || name == "--restore" || name == "--node-timeout" ||
         name == "--seeds" || name == "--expect" || name == "--zone" || name == "--cluster-name" ||
         IsForPlacement(name);
}

// Returns what the option needs instead of this value, or null if the value is good.
const char* TakeOption(absl::string_view name, absl::string_view value, ServerOptions& options) {
  if (IsForPlacement(name)) return TakePlacement(name, value, options.service.placement);
  if (name == "--copies") {
    const bool good = absl::SimpleAtoi(value, &options.copies) && options.copies > 0;
    options.copies_with_seeds = options.copies;
    return good ? nullptr : "a number of copies, 1 or more";
  }
  if (name == "--expect") {
    const bool good = absl::SimpleAtoi(value, &options.expect) && options.expect > 0;
    return good ? nullptr : "a number of nodes, 1 or more";
  }
  if (name == "--zone" || name == "--cluster-name") {
    (name == "--zone" ? options.zone : options.cluster_name) = std::string(value);
    return value.empty() ? "a name" : nullptr;
  }
  if (name == "--copies-port") {
    return ParsePort(value, options.copies_port) ? nullptr : "a port from 0 to 65535";
  }
  if (name == "--http-port") {
    const bool good = ParsePort(value, options.http_port) && options.http_port != 0;
    return good ? nullptr : "a port from 1 to 65535";
  }
  if (name == "--node-timeout") {
    absl::Duration& timeout = options.node.node_timeout;
    const bool good = absl::ParseDuration(value, &timeout) && timeout >= absl::Milliseconds(1) &&
                      timeout < absl::InfiniteDuration();
    options.default_node_timeout = absl::ZeroDuration();  // Which no node_timeout equals.
    return good ? nullptr : "a finite time of at least 1ms with its unit, such as 2s or 2000ms";
  }
  if (name == "--quick-detection") {
    options.node.quick_detection = value == "on";
    return value == "on" || value == "off" ? nullptr : "on or off";
  }
  if (name == "--reads") {
    options.service.reads = value == "confirmed" ? ReadMode::kConfirmed
                            : value == "lease"   ? ReadMode::kByLease
                                                 : ReadMode::kAuto;
    const bool good = options.service.reads != ReadMode::kAuto || value == "auto";
    return good ? nullptr : "auto, confirmed or lease";
  }
  if (name == "--directory" || name == "--restore") {
    (name == "--restore" ? options.restore : options.directory) = std::string(value);
    return value.empty() ? "a path" : nullptr;
  }
  return TakeListenHost(value, options);
}

bool IsSwitch(absl::string_view name) {
  return name == "--open-bus" || name == "--no-operators" || name == "--no-record" ||
         name == "--no-crash-evidence";
}

std::optional<bool> ReadSwitch(absl::string_view value) {
  bool on = absl::EqualsIgnoreCase(value, "on");
  if (on || absl::EqualsIgnoreCase(value, "off") || absl::SimpleAtob(value, &on)) return on;
  return std::nullopt;
}

void SetSwitch(absl::string_view name, bool on, ServerOptions& options) {
  if (name == "--open-bus") options.node.open_bus = on;
  if (name == "--no-operators") options.serve_operators = !on;
  if (name == "--no-crash-evidence") options.node.crash_evidence = !on;
  if (name == "--no-record") options.node.allow_record = !on;
}

}  // namespace

absl::StatusOr<ServerOptions> ServerOptions::FromCommandLine(int argc, const char* const* argv) {
  const std::string usage = absl::StrCat("usage: ", argc > 0 ? argv[0] : "server", kArguments);
  const auto refuse = [&](const auto&... why) {
    return absl::InvalidArgumentError(absl::StrCat(why..., "\n", usage));
  };
  for (int i = 1; i < argc; ++i) {
    const absl::string_view word = argv[i];
    if (word == "--help" || word == "-h") return absl::CancelledError(usage);
  }
  const absl::StatusOr<Endpoint> own = ReadAddress(argc > 1 ? argv[1] : "");
  if (!own.ok()) {
    return refuse("the first argument must be the address of this node, and no other; ",
                  own.status().message());
  }
  ServerOptions options;
  options.host = own->host;
  options.port = own->port;
  if (IsLoopback(own->host) || own->host == "localhost") options.node = Options::Loopback();
  options.default_node_timeout = options.node.node_timeout;
  std::string needs_seeds;
  for (int i = 2; i < argc; ++i) {
    std::string word = argv[i];
    if (TakesValue(word) && i + 1 < argc && !absl::StartsWith(argv[i + 1], "--")) {
      absl::StrAppend(&word, "=", argv[++i]);
    }
    const std::pair<std::string, std::string> parts = absl::StrSplit(word, absl::MaxSplits('=', 1));
    if (parts.first == "--shards" || parts.first == "--weight") needs_seeds = parts.first;
    if (parts.first == "--seeds") {
      if (const absl::Status taken = TakeAddresses(parts.second, options.seeds); !taken.ok())
        return refuse("bad argument: ", word, ": ", taken.message());
    } else if (TakesValue(parts.first)) {
      if (const char* needed = TakeOption(parts.first, parts.second, options)) {
        return refuse("bad argument: ", word, ": ", parts.first, " needs ", needed);
      }
    } else if (IsSwitch(parts.first)) {
      // The next word would pass for a founder, and "--open-bus 0" would open the bus.
      if (word == parts.first && i + 1 < argc && ReadSwitch(argv[i + 1]))
        return refuse("bad argument: ", word, " ", argv[i + 1], ": write ", word, "=", argv[i + 1]);
      const std::optional<bool> on = word == parts.first ? true : ReadSwitch(parts.second);
      if (!on) return refuse("bad argument: ", word, ": ", parts.first, " takes true or false");
      SetSwitch(parts.first, *on, options);
    } else if (absl::StartsWith(word, "-")) {
      return refuse("bad argument: ", word, ": there is no such option");
    } else if (!word.empty() && word.find_first_not_of(", \t") == word.npos) {
      continue;  // A list of founders whose variables are all empty.
    } else if (const absl::Status taken = TakeAddresses(word, options.founders); !taken.ok()) {
      return refuse("bad argument: ", word, ": ", taken.message());
    }
  }
  if (const absl::Status fit = CheckSeedOptions(options); !fit.ok()) return refuse(fit.message());
  if (options.seeds.empty()) {
    if (!needs_seeds.empty()) return refuse(needs_seeds, " has no effect without --seeds");
    options.copies_with_seeds.reset();
  } else {
    options.copies = options.copies_with_seeds.value_or(Service::Seeds().copies);
  }
  return options;
}

}  // namespace clusterkit
