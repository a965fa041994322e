#include "sim/servers/kinds.h"

#include <algorithm>
#include <vector>

#include "clusterkit/sim/servers.h"

namespace clusterkit::sim {
namespace {

constexpr ServerKind kServerKinds[] = {
    {"crash", "a process is killed", "crash N", 2},
    {"power-cut", "a machine stops, and its peers are not told", "crash N power", 2},
    {"reboot", "the same, and it is back within 0.6 s", "crash N power", 2},
    {"stop", "SIGTERM", "stop N", 2},
    {"pause", "SIGSTOP", "pause N", 2},
    {"suspend", "a machine stands still", "suspend N", 2},
    {"all-restart", "all machines lose their power", "", 0},
    {"stranded", "a primary keeps its last writes to itself, and the others restart", "", 0},
    {"new-address", "a machine returns at another address", "new-address N", 2},
    {"partition", "some nodes reach only each other", "partition N", 2},
    {"cut-link", "two nodes do not reach each other", "link N M cut", 2},
    {"one-way-cut", "what one node sends to another is lost", "link N M cut out", 2},
    {"mute", "all that a node sends is lost", "link N all cut out", 2},
    {"deaf", "all that is sent to a node is lost", "link N all cut in", 2},
    {"stall", "the bytes of a link wait", "link N M stalls", 2},
    {"no-dial", "a node cannot open connections", "link N all refuses out", 2},
    {"no-bus-dial", "the same for the bus alone", "link N all refuses-bus out", 2},
    {"few-dials", "a node can open connections to the controller only",
     "link N $controller refuses out others", 2},
    {"no-accept", "a firewall lets no connection to a node begin", "link N all refuses in", 2},
    {"cut-port", "nothing passes a node's port for copies", "cut-port N", 2},
    {"loss", "a link loses packets", "link N M loses", 2},
    {"latency", "the links of a node are slow", "link N all slow", 2},
    {"client-link", "clients do not reach a node", "link N clients cut", 0},
    {"slow-disk", "the syncs of a node take long", "disk N slow", 2},
    {"grey", "a node stays slow: by its disk, pauses, latency, loss or a flapping link", "", 8},
    {"hung-disk", "the syncs of a node's data do not end", "disk N hangs", 2},
    {"failed-disk", "the syncs of a node's data fail", "disk N fails", 2},
    {"failed-state", "a node cannot save its state", "disk N state-fails", 2},
    {"failed-calls", "a node's state machine fails each call", "disk N calls-fail", 2},
    {"full-disk", "a node's disk is down to its reserve", "disk N full", 2},
    {"slow-call", "a call of a state machine holds its node", "busy N", 0},
    {"late-peers", "a node stalls, and its peers answer late when it wakes", "", 0},
    {"bad-request", "each copy fails some requests", "", 0},
    {"burst", "clients send a thousand writes at once", "", 0},
    {"mass-expiry", "the sessions of many slots end together, in parts", "", 0},
    {"lost-disk", "a node returns with empty disks", "wipe N", 2},
    {"lost-machine", "a machine never returns", "lose N", 2},
    {"newcomer", "a voter is down, and the node that gets its vote fails as well", "", 5},
    {"old-disk", "a node returns with a snapshot of its disks", "", 0},
    {"clock", "a wall clock is wrong", "clock N", 2},
    {"join", "a node joins, so that copies move and shards are split", "", 0},
    {"fill", "a slot grows large", "", 0},
    {"operator", "clusterkit-ctl handover, rebalance, pause, resume and remove", "", 0},
    {"backup", "clusterkit-ctl backup, and a restore", "", 0},
    {"restore", "the cluster begins with a backup, amid restarts that may lack it", "", 0},
    {"aimed", "a fault at a founding, split, hand-off, handover, election or new copy", "", 2},
    {"disaster", "too many machines are lost, and clusterkit-ctl recover runs", "", 0},
    {"overload", "clients keep sending more than the disks can take", "", 0},
    {"busy-shards", "a few slots get most of the writes", "", 0},
    {"distance", "a sound node is far from the others", "", 0},
    {"noise", "all links lose a few packets, and each process pauses once", "", 0},
    {"scale-in", "SIGTERM, and the member never returns", "leave N", 2},
    {"group-restart", "all members stop or crash, with their files or without", "", 0},
    {"config", "members change the configuration", "", 0},
    {"load", "members report a skewed load, or an absurd one", "", 0},
};

const std::vector<FaultKind>* NewKinds(bool group) {
  auto* all = new std::vector<FaultKind>;
  for (const ServerKind& kind : kServerKinds) {
    if (Applies(kind, group)) all->push_back({kind.name, kind.what});
  }
  return all;
}

}  // namespace

std::span<const ServerKind> AllServerKinds() { return kServerKinds; }

const ServerKind& KindNamed(std::string_view name) {
  return *std::ranges::find_if(kServerKinds,
                               [&](const ServerKind& kind) { return kind.name == name; });
}

bool Applies(const ServerKind& kind, bool group) {
  constexpr std::string_view kOfServices[] = {
      "stranded",  "cut-port",  "client-link", "hung-disk", "failed-disk", "failed-calls",
      "full-disk", "slow-call", "bad-request", "burst",     "mass-expiry", "fill",
      "operator",  "backup",    "clock",       "grey",      "late-peers",  "restore",
      "newcomer",  "overload",  "busy-shards", "distance",  "noise"};
  constexpr std::string_view kOfGroups[] = {"scale-in", "group-restart", "config", "load"};
  return (group ? std::ranges::count(kOfServices, kind.name)
                : std::ranges::count(kOfGroups, kind.name)) == 0;
}

// A member that still answers pings first has a node timeout to take up its grants.
double GapOf(std::string_view kind) {
  if (kind == "crash" || kind == "stop" || kind == "scale-in" || kind == "lost-disk") return 0.5;
  const bool silent = kind == "power-cut" || kind == "pause" || kind == "suspend" ||
                      kind == "partition" || kind == "reboot" || kind == "new-address" ||
                      kind == "lost-machine";
  return silent ? 3 : 5;
}

const std::vector<FaultKind>& ServerFaultKinds() {
  static const auto* const kinds = NewKinds(/*group=*/false);
  return *kinds;
}

const std::vector<FaultKind>& GroupFaultKinds() {
  static const auto* const kinds = NewKinds(/*group=*/true);
  return *kinds;
}

}  // namespace clusterkit::sim
