#include "sim/campaign/draw_bad_days.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/campaign/draft.h"

namespace clusterkit::sim {
namespace {

// The first primary leads at first, and primaries are the more interesting victims.
std::string Victim(Draft& d) { return d.rng.Chance(400) ? d.AnyPrimary() : d.Any(); }

// All slots have to answer between now and `limit`, and the draft goes on after that.
void ExpectService(Draft& d, absl::Duration limit) {
  d.Now("service expect");
  d.at += limit;
  d.Now("service check");
}

void CrashAll(Draft& d) {
  const bool power_cut = d.rng.Chance(500);
  for (const std::string& name : d.Everybody()) d.Now("crash " + name + (power_cut ? " lose" : ""));
}

// A voter that has restarted waits for the longest round, and a node that went back in time may
// have to be found failed first.
absl::Duration AfterRestart(const Draft& d) { return 4 * d.node_timeout + absl::Seconds(5); }

void RestartAll(Draft& d) {
  d.at += d.Length() / 8;
  for (const std::string& name : d.Everybody()) {
    d.After(d.rng.Between(absl::ZeroDuration(), d.node_timeout / 2), "restart " + name);
  }
  d.at += d.node_timeout / 2;
  ExpectService(d, AfterRestart(d));
}

void GoBack(Draft& d, bool with_state_file) {
  const std::string name = Victim(d);
  // Otherwise the snapshot from the beginning of the run comes back, which is some terms old.
  if (d.rng.Chance(600)) {
    d.Now(absl::StrCat("data ", name, " saved"));
    d.Now("backup " + name);
    if (d.rng.Chance(400)) d.After(absl::Milliseconds(20), "handover " + d.Any());
    d.at += d.Length() / 4;
  }
  const bool all = d.rng.Chance(500);
  if (all) {
    CrashAll(d);
  } else {
    d.Now("crash " + name);
  }
  d.Now(absl::StrCat("data ", name, " old"));
  if (with_state_file) d.Now("restore " + name);
  if (all) return RestartAll(d);
  d.at += d.Length() / 4;
  d.Now("restart " + name);
  ExpectService(d, AfterRestart(d));
}

void DataGoesBack(Draft& d) { GoBack(d, /*with_state_file=*/false); }
void MachineGoesBack(Draft& d) { GoBack(d, /*with_state_file=*/true); }

// The service has to answer again while the trouble lasts.
void Endure(Draft& d, const std::string& trouble, const std::string& name) {
  d.Now(absl::StrCat("service ", trouble, " ", name));
  d.at += absl::Milliseconds(200);  // Answers that were on their way do not count.
  ExpectService(d, 2 * d.node_timeout + absl::Seconds(2));
  d.Now("service mend " + name);
}

void HungSync(Draft& d) {
  const std::string name = Victim(d);
  const bool state_file_too = d.rng.Chance(500);
  const absl::Duration length = 2 * d.node_timeout + absl::Milliseconds(2200);
  if (state_file_too) d.Now(absl::StrCat("disk ", name, " sync=", Draft::Ms(length)));
  Endure(d, "hang-sync", name);
  if (!state_file_too) return;
  d.Now("disk " + name);
  d.at += length;  // The last save that hangs may have begun only now.
}

void FailedSync(Draft& d) {
  const std::string name = Victim(d);
  Endure(d, "fail-sync", name);
  d.Now("crash " + name);  // As a supervisor would.
  d.After(d.Length() / 8, "restart " + name);
  d.at += absl::Seconds(3);
}

void DataPortCut(Draft& d) { Endure(d, "cut-port", Victim(d)); }

void AllRestart(Draft& d) {
  CrashAll(d);
  RestartAll(d);
}

void AllMove(Draft& d) {
  CrashAll(d);
  for (const std::string& name : d.Everybody()) d.Now("readdress " + name);
  RestartAll(d);
}

// The replacement finds its place by itself, and is in sync before the next fault.
void Replace(Draft& d, bool machine) {
  const std::string name = Victim(d);
  d.Now(absl::StrCat("crash ", name, " lose", machine ? " host-gone" : ""));
  d.Now("wipe " + name);
  d.Now("service wipe " + name);
  if (machine) d.Now("readdress " + name);
  d.at += d.Length() / 4;
  d.Now("restart " + name);
  ExpectService(d, AfterRestart(d));
  // Its snapshot is of a node that is no more.
  d.Now(absl::StrCat("data ", name, " saved"));
  d.Now("backup " + name);
}

void LostDisk(Draft& d) { Replace(d, /*machine=*/false); }
void ReplacedMachine(Draft& d) { Replace(d, /*machine=*/true); }

const std::vector<DrawnFault>& BadDays() {
  static const auto* const days = new std::vector<DrawnFault>{
      {{"data-goes-back", "one node's data goes back in time"}, DataGoesBack},
      {{"node-goes-back", "one node's data and state file go back in time"}, MachineGoesBack},
      {{"hung-sync", "the syncs of one node never end"}, HungSync},
      {{"failed-sync", "a sync of one node's data fails"}, FailedSync},
      {{"data-port-cut", "nothing reaches the port for copies of one node"}, DataPortCut},
      {{"all-restart", "all nodes end at once under load, and start again"}, AllRestart},
      {{"all-move", "all nodes come back at new addresses"}, AllMove},
      {{"lost-disk", "one node starts again with an empty disk"}, LostDisk},
      {{"replaced-machine", "one machine is gone, and another starts at a new address"},
       ReplacedMachine},
  };
  return *days;
}

std::vector<const DrawnFault*> ChooseBadDays(Draft& d, const std::vector<std::string>& wanted) {
  std::vector<const DrawnFault*> kinds;
  for (const DrawnFault& day : BadDays()) {
    const bool named = std::ranges::contains(wanted, day.kind.name);
    if (named || wanted.empty()) kinds.push_back(&day);
  }
  if (wanted.empty() && d.rng.Chance(300)) return {kinds[d.rng.Below(kinds.size())]};
  return kinds;
}

}  // namespace

const std::vector<FaultKind>& BadDayKinds() {
  static const auto* const kinds = [] {
    auto* all = new std::vector<FaultKind>();
    for (const DrawnFault& day : BadDays()) all->push_back(day.kind);
    return all;
  }();
  return *kinds;
}

FaultScript DrawBadDays(uint64_t seed, const DrawOptions& options) {
  Draft d(seed);
  d.primaries = options.most_nodes >= 6 && d.rng.Chance(300) ? 2 : 1;
  d.replicas = 2 * d.primaries;
  d.node_timeout = d.rng.Between(absl::Milliseconds(500), absl::Seconds(2));
  const std::vector<const DrawnFault*> kinds = ChooseBadDays(d, options.kinds);
  const auto name = [](std::string* out, const DrawnFault* day) { *out += day->kind.name; };
  const absl::Duration latency = d.rng.Between(absl::Milliseconds(1), absl::Milliseconds(5));
  const absl::Duration jitter = d.rng.Between(absl::ZeroDuration(), absl::Milliseconds(20));
  const bool crash_evidence = d.rng.Chance(700);
  d.script.cluster =
      absl::StrCat("cluster seed=", seed, " primaries=", d.primaries, " replicas=", d.replicas,
                   " voting=always safe-writes=on min-copies=2 migration=off node-timeout=",
                   Draft::Ms(d.node_timeout), " latency=", Draft::Ms(latency),
                   " jitter=", Draft::Ms(jitter), " crash-evidence=", crash_evidence ? "on" : "off",
                   " faults=", absl::StrJoin(kinds, ",", name));
  d.Now("service unattended");
  if (d.rng.Chance(500)) d.Now("service costs call=20us");
  const uint64_t data = d.rng.Below(8);
  if (data == 0) d.Now("service fill all-slots");
  if (data == 1) d.Now("service fill large-slot");
  if (data <= 3) d.Now("service load");
  d.at = absl::Seconds(2);
  for (const std::string& node : d.Everybody()) {
    d.Now(absl::StrCat("data ", node, " saved"));
    d.Now("backup " + node);
  }
  d.at += absl::Milliseconds(500);
  for (const absl::Duration end = d.at + options.length; d.at < end;) {
    kinds[d.rng.Below(kinds.size())]->strike(d);
    d.at += 2 * d.node_timeout;  // The victim is an in-sync replica again by then.
  }
  std::stable_sort(d.script.steps.begin(), d.script.steps.end(),
                   [](const auto& a, const auto& b) { return a.at < b.at; });
  return std::move(d.script);
}

}  // namespace clusterkit::sim
