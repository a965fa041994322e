// Draws the configuration and the faults of a run of servers from its seed.

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "clusterkit/random.h"
#include "clusterkit/sim/servers.h"
#include "sim/servers/kinds.h"

namespace clusterkit::sim {

// Draws strains: conditions that are hard on a cluster, and are no fault of any node.

inline constexpr std::string_view kStrains[] = {"overload", "busy-shards", "distance", "noise"};

struct Strain {
  std::string_view kind;  // One of kStrains.
  uint64_t nodes = 3;
  absl::Duration at, length;
  bool alone = false;  // No fault comes with the strain, so the run may judge the verdicts.
};

// Appends the steps of the strain, and adds the settings that it needs to the first line.
void DrawStrain(const Strain& strain, Rng& rng, FaultScript& script);

// Writes wait for a far node that has a shard's only copy in a second zone. A run that expects
// them not to wait therefore needs three zones, or none.
void AvoidTwoZones(FaultScript& script);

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

namespace {

using absl::Milliseconds;
using absl::Seconds;
using absl::StrAppend;
using absl::StrCat;

std::string TimeText(absl::Duration time) { return StrCat(absl::ToInt64Milliseconds(time), "ms"); }

bool IsStrain(std::string_view kind) { return std::ranges::contains(kStrains, kind); }

class Drawing {
 public:
  Drawing(uint64_t seed, const DrawOptions& options, bool group);
  FaultScript Script();

 private:
  template <typename T>
  T OneOf(std::initializer_list<T> all) {
    return all.begin()[rng_.Below(all.size())];
  }
  std::string Delays() {
    const int jitter = OneOf({0, 100, 1000, 3000});
    return StrCat(" latency=", OneOf({100, 100, 500, 2000}), "us jitter=", jitter, "us");
  }
  std::string AnyNode() {
    return rng_.Chance(250) ? "$controller" : StrCat("n", rng_.Below(nodes_));
  }
  void Add(absl::Duration at, std::string line) { script_.steps.push_back({at, std::move(line)}); }

  void Configure();
  void ConfigureGroup();
  std::string Fault(const ServerKind& kind, const std::string& victim, bool ends);
  void Other(std::string_view kind, absl::Duration at);
  void Aim(absl::Duration at, const std::string& moment, bool ends);
  // Returns how long the cluster may take to set the victim aside.
  absl::Duration Grey(absl::Duration at, const std::string& victim, absl::Duration length);
  void StallBesideLatePeers(absl::Duration at);
  // Returns when all nodes have the right backup again.
  absl::Duration InterruptRestore();
  void FailNewcomer(absl::Duration at);
  void SingleFault(const ServerKind& kind);
  void SingleStrain(std::string_view kind);
  void LastingRefusal();
  void Age();
  void Storm();

  const DrawOptions& options_;
  Rng rng_;
  const char* const bootstrap_;
  const bool defaults_, group_, releases_, aged_, strained_, refused_;
  std::vector<const ServerKind*> kinds_;
  FaultScript script_;
  uint64_t nodes_ = 3;
  absl::Duration timeout_ = Options().node_timeout;
  absl::Duration stall_ends_;
  bool measures_ = false;
  std::vector<std::string> victims_;  // The last one first.
};

Drawing::Drawing(uint64_t seed, const DrawOptions& options, bool group)
    : options_(options),
      rng_(seed ^ 0x73657276657273),
      bootstrap_(seed % 5 == 3 ? "automatic" : "manual"),
      defaults_(seed % 2 == 0),
      group_(group),
      releases_(group ? seed % 8 > 1 : seed % 8 > 5),
      aged_(!group && seed % 4 == 2),
      strained_(!group && seed % 16 / 2 == 6),
      refused_(!group && seed % 32 == 9 && options.kinds.empty()) {
  script_.cluster = StrCat("servers seed=", static_cast<int64_t>(seed));
  if (!group && seed % 3 == 2) StrAppend(&script_.cluster, " all-reads=on");
  for (const ServerKind& kind : AllServerKinds()) {
    if (std::ranges::contains(options.kinds, kind.name) && Applies(kind, group))
      kinds_.push_back(&kind);
  }
}

// Small limits make rare paths common.
void Drawing::Configure() {
  std::string& line = script_.cluster;
  const auto sometimes = [&](uint32_t per_mille, const auto&... words) {
    if (rng_.Chance(per_mille)) StrAppend(&line, " ", words...);
  };
  nodes_ = OneOf<uint64_t>({3, 3, 3, 3, 3, 4, 5, 5});
  StrAppend(&line, " nodes=", nodes_, Delays());
  StrAppend(&line, " bootstrap=", bootstrap_);
  sometimes(300, "zones=", 2 + rng_.Below(2));
  sometimes(300, "drift=", rng_.Below(1000));
  sometimes(300, "sync-threads=32");
  sometimes(100, "on-disk=off");
  if (defaults_) return;
  if (rng_.Chance(800)) {
    timeout_ = Seconds(1 + rng_.Below(3));
    StrAppend(&line, " node-timeout=", TimeText(timeout_), " replace-after=", 3 + rng_.Below(8),
              "s");
    sometimes(600, "quick-detection=on");
    sometimes(300, "rests=on");
  }
  StrAppend(&line, " shards=", 1 + rng_.Below(6));
  // A fast read may be stale if the reads are confirmed.
  const std::string reads = OneOf({"auto", "auto", "auto", "confirmed", "lease"});
  StrAppend(&line, " reads=", reads);
  sometimes(reads == "confirmed" ? 0 : 200, "fast-reads=on");
  sometimes(300, "log-bytes=", OneOf({300, 3000}));
  sometimes(200, "remembered-bytes=", OneOf({1000, 5000}));
  sometimes(200, "apply-threads=2");
  sometimes(200, "max-mesh=2");
  sometimes(200, "max-voters=3");
  if (!refused_ && !rng_.Chance(600)) StrAppend(&line, " crash-evidence=off");
  // The check for rest expects the primaries to be spread over all nodes.
  if (absl::StrContains(line, " zones=") && !absl::StrContains(line, " rests="))
    sometimes(400, "primary-zones=zone-", rng_.Below(2));
}

void Drawing::ConfigureGroup() {
  std::string& line = script_.cluster;
  const auto sometimes = [&](uint32_t per_mille, const auto&... words) {
    if (rng_.Chance(per_mille)) StrAppend(&line, " ", words...);
  };
  nodes_ = OneOf<uint64_t>({3, 3, 3, 4, 4, 5, 6});
  timeout_ = Options::ForGroup().node_timeout;
  StrAppend(&line, " group=on bootstrap=", bootstrap_, " nodes=", nodes_, Delays());
  sometimes(300, "zones=", 2 + rng_.Below(2));
  sometimes(300, "drift=", rng_.Below(10000));
  sometimes(300, "weights=on");
  sometimes(300, "rests=on");
  if (defaults_) return;
  if (rng_.Chance(500))
    StrAppend(&line, " node-timeout=", TimeText(timeout_ = Seconds(1 + rng_.Below(4))));
  sometimes(200, "quick-detection=off");
  sometimes(200, "wait-for-leases=off");
  sometimes(400, "max-mesh=2");
  sometimes(400, "max-voters=3");
  if (!rng_.Chance(600)) StrAppend(&line, " crash-evidence=off");
}

std::string Drawing::Fault(const ServerKind& kind, const std::string& victim, bool ends) {
  const std::string_view name = kind.name;
  std::string other = AnyNode();
  while (other == victim) other = AnyNode();
  // A moment is about two nodes, and so about the link between them.
  if (victim == "$node" || victim == "$other") other = victim == "$node" ? "$other" : "$node";
  std::string line = absl::StrReplaceAll(kind.step, {{"N", victim}, {"M", other}});
  const bool single = measures_;
  // A firewall may also drop what it does not let pass.
  if (!measures_ && !refused_ && script_.steps.size() % 3 == 0)
    absl::StrReplaceAll({{"refuses-bus", "blocks"}, {"refuses", "blocks"}}, &line);
  if (name == "partition" && !single && rng_.Chance(400)) StrAppend(&line, " ", other);
  if (name == "loss") StrAppend(&line, " loss=", 10 + rng_.Below(single ? 40 : 200));
  if (name == "latency") StrAppend(&line, " latency=", 10 + rng_.Below(single ? 90 : 400), "ms");
  if (name == "slow-disk")
    StrAppend(&line, " sync=", 20 + rng_.Below(single || rng_.Chance(600) ? 280 : 3000), "ms");
  if (name == "clock") StrAppend(&line, " wall=", OneOf({"-1h", "-2m", "-5s", "5s", "2m", "1h"}));
  victims_.insert(victims_.begin(), victim);
  if (name == "reboot") return StrCat(line, " for=", 1 + rng_.Below(600), "ms");
  if (!ends || name == "lost-machine" || name == "scale-in") return line;
  return StrCat(
      line, " for=",
      TimeText(rng_.Between(Milliseconds(1), OneOf({Seconds(1), Seconds(3), Seconds(8)}))));
}

void Drawing::Aim(absl::Duration at, const std::string& moment, bool ends) {
  const ServerKind& kind =
      KindNamed(OneOf({"crash", "power-cut", "reboot", "pause", group_ ? "pause" : "stop",
                       "partition", "cut-link", "cut-link", group_ ? "slow-disk" : "hung-disk"}));
  const absl::Duration delay =
      rng_.Between({}, OneOf({Milliseconds(1), Milliseconds(20), Milliseconds(200)}));
  Add(at, StrCat("on ", moment, " ", TimeText(delay), " ",
                 Fault(kind, OneOf({"$node", "$node", "$other", "$controller"}), ends)));
  victims_.erase(victims_.begin());
}

absl::Duration Drawing::Grey(absl::Duration at, const std::string& victim, absl::Duration length) {
  const auto lasting = [&](const auto&... words) {
    Add(at, StrCat(words..., " for=", TimeText(length)));
  };
  const auto repeated = [&](const char* action, absl::Duration down, absl::Duration up) {
    for (absl::Duration from; from < length; from += down + up)
      Add(at + from, StrCat(action, victim, " for=", TimeText(down)));
  };
  victims_.insert(victims_.begin(), victim);
  switch (rng_.Below(6)) {
    case 0:
      lasting("disk ", victim, " slow sync=", 200 + rng_.Below(200), "ms");
      return Seconds(6);
    case 1:
      lasting("disk ", victim, " slow sync=", 1000 + rng_.Below(2000), "ms");
      return Seconds(14);
    case 2:
      if (measures_) AvoidTwoZones(script_);
      lasting("link ", victim, " all slow latency=", 100 + rng_.Below(100), "ms");
      return Seconds(8);
    case 3:
      lasting("link ", victim, " all loses loss=", 100 + rng_.Below(100));
      return Seconds(15);
    case 4:
      repeated("pause ", Milliseconds(250 + rng_.Below(150)), Milliseconds(200));
      return Seconds(10);
    default:
      repeated("partition ", Seconds(2), Seconds(4));
      return Seconds(25);
  }
}

// The woken node reads what has waited for it, and takes writes before it hears anything newer.
void Drawing::StallBesideLatePeers(absl::Duration at) {
  // The end of one stall would end all others.
  if (at < stall_ends_) return;
  const uint64_t victim = rng_.Below(nodes_);
  const absl::Duration stall = rng_.Between(Seconds(OneOf({1, 4, 4})), Milliseconds(4800));
  const absl::Duration late = rng_.Between(Milliseconds(250), Milliseconds(600));
  stall_ends_ = at + stall + late;
  Add(at, StrCat(OneOf({"busy", "busy", "pause"}), " n", victim, " for=", TimeText(stall)));
  for (uint64_t node = 0; node < nodes_; ++node) {
    if (node != victim)
      Add(at + stall - Milliseconds(10), StrCat("pause n", node, " for=", TimeText(late)));
  }
  for (absl::Duration after; after < late; after += Milliseconds(100))
    Add(at + stall + after, "write");
}

// While the ports for copies are cut, no shard gets an in-sync set. A restart empties the logs, so
// the replicas then need snapshots, which slow links draw out until their sender fails.
absl::Duration Drawing::InterruptRestore() {
  StrAppend(&script_.cluster, " restore=", OneOf({100, 30000, 200000}));
  const auto at_all = [this](absl::Duration at, const char* action, const auto&... words) {
    for (uint64_t node = 0; node < nodes_; ++node) Add(at, StrCat(action, " n", node, words...));
  };
  const bool cut = rng_.Chance(700);
  const std::string given = OneOf({"right", "right", "none", "other"});
  absl::Duration at = timeout_ + rng_.Between({}, Seconds(cut ? 3 : 1));
  if (cut) at_all({}, "cut-port");
  // A node whose disk hangs has no trace of its load after a restart.
  const uint32_t hangs = OneOf({0, 0, 300, given == "right" ? 0 : 1000});
  for (uint64_t node = 0; node < nodes_; ++node) {
    if (rng_.Chance(hangs)) Add(Milliseconds(1), StrCat("disk n", node, " hangs"));
  }
  if (given != "right") at_all(at, "give-backup", " ", given);
  for (uint64_t left = 1 + rng_.Below(3); left > 0; --left) {
    at_all(at, "crash", " power for=100ms");
    if (cut) at_all(at + Milliseconds(101), "cut-port");
    at += rng_.Between(Milliseconds(200), OneOf({Seconds(1), timeout_ + Seconds(3)}));
  }
  if (given != "right") {
    // The nodes get time to serve what they should not.
    Add(at, "heal");
    at += timeout_ + Seconds(3);
    at_all(at, "give-backup", " right");
    at_all(at, "crash", " for=100ms");
    return at + Seconds(1);
  }
  Add(at, "heal");
  at_all(at, "link", " all slow latency=", 50 + rng_.Below(50), "ms for=3s");
  at += rng_.Between(Milliseconds(400), Milliseconds(1100));
  const uint64_t sender = rng_.Below(nodes_);
  Add(at, StrCat("crash n", sender, " for=", TimeText(rng_.Between(Seconds(1), 2 * timeout_))));
  return at;
}

void Drawing::FailNewcomer(absl::Duration at) {
  const std::string voter = StrCat("n", rng_.Below(nodes_));
  const ServerKind& first = KindNamed(OneOf({"power-cut", "suspend", "partition", "crash"}));
  Add(at, Fault(first, voter, /*ends=*/false));
  if (nodes_ < 7) {
    Add(at + rng_.Between({}, timeout_), "join");
    ++nodes_;
  }
  const ServerKind& second =
      KindNamed(OneOf({"crash", "power-cut", "pause", "partition", "lost-disk", "lost-machine"}));
  const absl::Duration delay = rng_.Between({}, rng_.Chance(300) ? Milliseconds(20) : timeout_);
  const bool ends = rng_.Chance(300);
  Add(at, StrCat("on voters ", TimeText(delay), " ", Fault(second, "$node", ends)));
  victims_.erase(victims_.begin());
}

void Drawing::Other(std::string_view kind, absl::Duration at) {
  if (kind == "all-restart") {
    for (uint64_t node = 0; node < nodes_; ++node)
      Add(at, Fault(KindNamed("power-cut"), StrCat("n", node), /*ends=*/true));
  } else if (kind == "stranded") {
    const uint64_t victim = rng_.Below(nodes_);
    for (uint64_t node = 0; node < nodes_; ++node) {
      if (node != victim)
        Add(at + Milliseconds(300), Fault(KindNamed("reboot"), StrCat("n", node), /*ends=*/true));
    }
    Add(at, Fault(KindNamed("cut-port"), StrCat("n", victim), /*ends=*/false));
    Add(at + Milliseconds(50), "write");
  } else if (kind == "grey") {
    const absl::Duration length = rng_.Between(Seconds(2), Seconds(10));
    Grey(at, StrCat("n", rng_.Below(nodes_)), length);
  } else if (IsStrain(kind)) {
    DrawStrain({kind, nodes_, at, rng_.Between(Seconds(2), Seconds(8))}, rng_, script_);
  } else if (kind == "late-peers") {
    StallBesideLatePeers(at);
  } else if (kind == "newcomer") {
    FailNewcomer(at);
  } else if (kind == "old-disk") {
    const std::string victim = StrCat("n", rng_.Below(nodes_));
    Add(timeout_ + Seconds(2), "snapshot " + victim);
    Add(at, StrCat("old-disk ", victim, " for=", 1 + rng_.Below(1000), "ms"));
  } else if (kind == "join" && nodes_ < 7) {
    Add(at, "join");
    ++nodes_;
  } else if (kind == "bad-request") {
    Add(at, "bad-requests");
  } else if (kind == "burst" || kind == "mass-expiry") {
    Add(at, std::string(kind));
  } else if (kind == "fill") {
    const uint64_t bytes = 1 + rng_.Below(500000);
    Add(at, StrCat("fill ", rng_.Below(kSlotCount), " bytes=", bytes));
  } else if (kind == "operator") {
    const std::string command =
        OneOf({"handover", "handover", "remove", "remove", "rebalance", "pause", "resume"});
    const std::string whom = command == "remove" ? " " + AnyNode() : "";
    Add(at, StrCat("ctl ", AnyNode(), " ", command, whom));
  } else if (kind == "backup") {
    if (std::ranges::none_of(script_.steps,
                             [](const auto& step) { return step.line.ends_with("backup"); }))
      Add(at, StrCat("ctl ", AnyNode(), " backup"));
  } else if (kind == "group-restart") {
    Add(at, StrCat("restart-all ", OneOf({"stop", "stop", "crash", "wipe"})));
  } else if (kind == "config") {
    for (uint64_t left = 1 + rng_.Below(4); left > 0; --left) {
      const std::string condition = OneOf({"", " if"}), node = AnyNode();
      Add(at + rng_.Between({}, Milliseconds(left * left)), StrCat("config ", node, condition));
    }
  } else if (kind == "load") {
    Add(at, OneOf({"load", "load", "load absurd"}));
  } else if (kind == "aimed" && group_) {
    const std::string moment =
        OneOf({"founding", "revocation", "revocation", "fence", "fence", "voters"});
    Aim(moment == "founding" ? absl::ZeroDuration() : at, moment, rng_.Chance(800));
  } else if (kind == "aimed") {
    const std::string moment = OneOf({"founding", "split", "handoff", "handoff", "handover",
                                      "election", "election", "copy", "voters"});
    const bool ends = rng_.Chance(800);
    Aim(moment == "founding" || rng_.Chance(500) ? absl::ZeroDuration() : at, moment, ends);
  }
}

void Drawing::SingleFault(const ServerKind& kind) {
  const absl::Duration at = timeout_ + Seconds(3) + rng_.Between({}, Seconds(1));
  StrAppend(&script_.cluster, " pause-limit=", group_ ? GapOf(kind.name) : kind.pause, "s");
  Add(timeout_ + Seconds(1), "measure");
  if (kind.name == std::string_view("grey")) {
    const std::string victim = StrCat("n", rng_.Below(nodes_));
    const absl::Duration settled = at + Grey(at, victim, Seconds(33));
    Add(settled, StrCat("fast ", victim, " for=7s"));
    std::erase_if(script_.steps, [&](const auto& step) { return step.at > settled + Seconds(7); });
    return Add(settled + Seconds(8), "heal");
  }
  if (kind.name == std::string_view("newcomer")) {
    // Among more nodes, the two that fail could hold most copies of a shard.
    absl::StrReplaceAll({{StrCat(" nodes=", std::exchange(nodes_, 3)), " nodes=3"}},
                        &script_.cluster);
    FailNewcomer(at);
    return Add(at + 2 * timeout_ + Seconds(10), "heal");
  }
  if (kind.name == std::string_view("aimed") && group_) {
    Add(at, "join");
    Aim(at, "revocation", /*ends=*/false);
    return Add(at + 2 * timeout_, "heal");
  }
  if (kind.name == std::string_view("aimed")) {
    // With so few shards the new node makes the cluster split some, once it has been there for a
    // node timeout.
    StrAppend(&script_.cluster, " shards=", 2 * nodes_);
    Add(timeout_ + Seconds(1), "join");
    Aim(at, OneOf({"split", "handoff", "handoff", "copy"}), /*ends=*/false);
    return Add(at + timeout_ + Seconds(3), "heal");
  }
  const bool ends = rng_.Chance(600);
  // The controller may change, so a fault that stays names its node.
  Add(at, Fault(kind, ends ? AnyNode() : StrCat("n", rng_.Below(nodes_)), ends));
  ends ? Add(at + Seconds(4), "heal") : Add(at, "heal-majority " + victims_.front());
}

void Drawing::SingleStrain(std::string_view kind) {
  const Strain strain{kind, nodes_, timeout_ + Seconds(3), Seconds(20), /*alone=*/true};
  Add(timeout_ + Seconds(1), "measure");
  DrawStrain(strain, rng_, script_);
  Add(strain.at + strain.length + Seconds(1), "heal");
}

// One node's connections are refused until all faults end, with crash evidence on. A storm's
// faults may end, and SingleFault() has only default options.
void Drawing::LastingRefusal() {
  const absl::Duration at = timeout_ + Seconds(3) + rng_.Between({}, Seconds(1));
  Add(at, Fault(*kinds_.front(), StrCat("n", rng_.Below(nodes_)), /*ends=*/false));
  Add(at, "heal-majority " + victims_.front());
}

// In a new cluster the first voter is the controller, and equal disks end each race in one order.
void Drawing::Age() {
  const absl::Duration formed = timeout_ + Seconds(1);
  // A restarted voter makes successors wait for a node timeout.
  const absl::Duration rested = formed + timeout_ + Seconds(1);
  for (FaultScript::Step& step : script_.steps) step.at += rested - formed;
  Add(formed, "stop $controller for=100ms");
  const uint64_t sync_ms = 5 + rng_.Below(26);
  Add(rested - Seconds(1), StrCat("disk n", rng_.Below(nodes_), " slow sync=", sync_ms, "ms"));
}

void Drawing::Storm() {
  const absl::Duration begin = rng_.Chance(300) ? timeout_ - Seconds(1) : timeout_ + Seconds(2);
  absl::Duration end = begin + rng_.Between(options_.length / 4, options_.length);
  if (std::ranges::contains(kinds_, &KindNamed("restore"))) end = std::max(end, InterruptRestore());
  std::vector<std::pair<absl::Duration, const ServerKind*>> episodes(2 + rng_.Below(10));
  for (auto& [at, kind] : episodes) {
    at = rng_.Between(rng_.Chance(begin < timeout_ ? 200 : 0) ? absl::ZeroDuration() : begin, end);
    kind = kinds_[rng_.Below(kinds_.size())];
  }
  std::ranges::stable_sort(episodes, {}, [](const auto& episode) { return episode.first; });
  for (const auto& [at, kind] : episodes) {
    // Faults that gather at one node can stay when the others are healed.
    const std::string victim = !victims_.empty() && rng_.Chance(300) ? victims_.front() : AnyNode();
    *kind->step == '\0' ? Other(kind->name, at) : Add(at, Fault(*kind, victim, rng_.Chance(600)));
  }
  if (std::ranges::contains(kinds_, &KindNamed("disaster"))) {
    std::string lost;
    const uint64_t first = rng_.Below(nodes_);
    for (uint64_t left = std::max<uint64_t>(nodes_ - 2 - rng_.Below(2), 1); left > 0; --left)
      StrAppend(&lost, " n", (first + left) % nodes_);
    const bool replaced = group_ && rng_.Chance(500);
    return Add(end, StrCat("disaster", lost, rng_.Chance(400) ? " isolated" : "",
                           replaced ? " replaced" : ""));
  }
  for (uint64_t node = 0, first = rng_.Below(nodes_); node < nodes_; ++node)
    victims_.push_back(StrCat("n", (first + node) % nodes_));
  std::vector<std::string> wanted;
  for (const std::string& victim : victims_) {
    if (!std::ranges::contains(wanted, victim)) wanted.push_back(victim);
  }
  Add(end, "heal-majority " + absl::StrJoin(wanted, " "));
}

FaultScript Drawing::Script() {
  group_ ? ConfigureGroup() : Configure();
  const bool measures = defaults_ && kinds_.size() <= 1 && rng_.Chance(500);
  if (refused_) kinds_ = {&KindNamed(OneOf({"no-dial", "no-bus-dial", "few-dials"}))};
  const bool adds_strain = strained_ && kinds_.empty();
  while (kinds_.empty()) {
    for (const ServerKind& kind : AllServerKinds()) {
      if (!Applies(kind, group_) || IsStrain(kind.name)) continue;
      const std::string_view name = kind.name;
      const bool likely = name == "aimed" || name == "join";
      const uint32_t chance = name == "disaster"                       ? (nodes_ > 3 ? 150 : 0)
                              : name == "backup" || name == "stranded" ? 60
                              : likely                                 ? 600
                                                                       : 150;
      if (measures ? kind.pause > 0 : rng_.Chance(chance)) kinds_.push_back(&kind);
    }
    if (measures && rng_.Chance(150)) kinds_ = {&KindNamed("aimed")};
    if (measures) kinds_ = {kinds_[rng_.Below(kinds_.size())]};
  }
  if (adds_strain) {
    if (defaults_) kinds_.clear();
    kinds_.push_back(&KindNamed(kStrains[rng_.Below(std::size(kStrains))]));
  }
  const bool only_strain = defaults_ && kinds_.size() == 1 && IsStrain(kinds_.front()->name);
  StrAppend(&script_.cluster,
            " faults=", absl::StrJoin(kinds_, ",", [](std::string* out, const ServerKind* kind) {
              *out += kind->name;
            }));
  measures_ = measures && kinds_.front()->pause > 0;
  // A slow release holds up the calls of a service, and the time for it is the host's choice.
  if (releases_ && !only_strain && (group_ || !measures_))
    StrAppend(&script_.cluster, " releases=on");
  if (only_strain) {
    SingleStrain(kinds_.front()->name);
  } else if (refused_) {
    LastingRefusal();
  } else {
    measures_ ? SingleFault(*kinds_.front()) : Storm();
  }
  // The promise about a grey node is for a cluster whose other nodes are fast. The past of a
  // cluster with a newcomer would pass the first vote on, and so spring the aimed fault.
  if (measures_ && aged_ && kinds_.front() != &KindNamed("grey") &&
      kinds_.front() != &KindNamed("newcomer"))
    Age();
  // The checks expect answers from any majority, and a single zone rightly gives none. With two
  // zones, or after a disaster, a single zone is often all that is left.
  if (!defaults_ && !group_ && absl::StrContains(script_.cluster, " zones=3") &&
      !std::ranges::contains(kinds_, &KindNamed("disaster")) && rng_.Chance(500))
    StrAppend(&script_.cluster, " min-zones=2");
  std::ranges::stable_sort(script_.steps, {}, &FaultScript::Step::at);
  return std::move(script_);
}

}  // namespace

FaultScript DrawServerScript(uint64_t seed, const DrawOptions& options) {
  return Drawing(seed, options, /*group=*/false).Script();
}

FaultScript DrawGroupScript(uint64_t seed, const DrawOptions& options) {
  return Drawing(seed, options, /*group=*/true).Script();
}

}  // namespace clusterkit::sim
