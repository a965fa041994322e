// The scripts of servers: their first line, the form of their steps, and their run.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_SETUP_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_SETUP_H_

#include <cstdint>
#include <string>
#include <vector>

#include "clusterkit/server/server.h"
#include "clusterkit/sim/servers.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

struct ServerSetup {
  uint64_t seed = 0;
  int nodes = 3;  // At the start.
  int zones = 0;  // Node n is in zone n modulo this. Zero: no node has a zone.
  bool on_disk = true, fast_reads = false;
  bool all_reads = false;  // Clients also wait for changes, read at replicas, and read pages.
  bool manual = false;     // The nodes wait for the operator's bootstrap.
  bool group = false;      // The processes are members of a Group.
  bool releases = false;   // The hosts have a handler for revocations, and may take long in it.
  bool waits_for_leases = true;
  bool weights = false;   // Node n has n modulo three, plus one, times the usual weight.
  ServerOptions options;  // Without seeds and zone.
  int sync_threads = 1, apply_threads = 1;
  LinkFaults links;
  int64_t drift_ppm = 0;  // Of each clock, at most.
  bool rests = false;     // The run waits until placement has come to rest.
  // The cluster begins with a backup in which some slots have so much ballast. Zero: with none.
  uint64_t restored_bytes = 0;
  absl::Duration pause_limit = absl::InfiniteDuration();

  // Of the node with this number.
  ServerOptions OptionsOf(int number) const;
};

inline bool IsOfServers(const FaultScript& script) {
  return Command::Parse(script.cluster).name() == "servers";
}

inline bool IsOfGroup(const FaultScript& script) {
  return IsOfServers(script) &&
         Command::Parse(script.cluster).Switch("group", false).value_or(false);
}

// Both return InvalidArgument, without the line.
absl::StatusOr<ServerSetup> ReadServerSetup(const std::string& line, const ServiceOptions& service);
absl::Status CheckServerStep(const std::string& line);
// For what no single line shows.
absl::Status CheckServerScript(const FaultScript& script);

// A step `on MOMENT DELAY ACTION`.
struct Ambush {
  static absl::StatusOr<Ambush> Parse(const std::string& line);

  std::string moment;
  absl::Duration delay;
  std::string action;
};

// The time within which each call is answered once a majority is healed.
absl::Duration ServingBound(const Options& options);

RunResult RunServers(const FaultScript& script, const RunOptions& options);
// REQUIRES: the steps are checked.
RunResult RunGroup(ServerSetup setup, const std::vector<FaultScript::Step>& steps, bool trace);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_SETUP_H_
