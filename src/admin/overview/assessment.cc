#include "admin/overview/assessment.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "admin/overview/findings.h"
#include "base/disk_space.h"
#include "clusterkit/describe.h"
#include "view/zone.h"

namespace clusterkit::admin {
namespace {

using State = Assessment::State;

std::string SpanText(uint64_t ms) { return absl::FormatDuration(absl::Seconds(ms / 1000)); }

class Assessor {
 public:
  explicit Assessor(const Overview& overview) : overview_(overview), roster_(overview) {}

  Assessment Run() && {
    result_.paused = std::ranges::any_of(overview_.nodes(), [](const Overview::Node& node) {
      return IsOnline(node) && node.own().paused();
    });
    result_.group = overview_.group();
    if (LookAtCluster()) {
      overview_.group() ? LookAtGroup(overview_, roster_, findings_)
                        : LookAtShards(overview_, roster_, result_.paused, findings_);
    }
    LookAtOtherClusters();
    for (const Overview::Node& node : overview_.nodes()) LookAt(node);
    for (const std::string& folder : DamagedFoldersIn(overview_)) {
      findings_.Add(
          State::kOk, folder,
          absl::StrCat("delete it once all shards are in sync; if a shard has no other copy, ",
                       kHowToSalvage));
    }
    LookAtFatalCalls();
    LookAtZones();
    LookAtVoters();
    LookAtBootstrap();
    if (result_.paused) {
      findings_.Add(State::kOk, "placement is paused: nothing is repaired or moved", "to go on",
                    "resume");
    }
    result_.findings = std::move(findings_).GravestFirst();
    if (!result_.findings.empty()) result_.state = result_.findings.front().level;
    if (result_.state != State::kDown) result_.survives = CountSurvived();
    result_.survives_zone = SurvivesZone();
    result_.moves = MovesIn(overview_);
    return std::move(result_);
  }

 private:
  const char* whole() const { return overview_.group() ? "group" : "cluster"; }
  int min_copies() const { return static_cast<int>(overview_.min_copies()); }

  // Returns whether there is a cluster.
  bool LookAtCluster() {
    const bool outside = overview_.has_record() && !overview_.record().member();
    if ((overview_.shards().empty() && !(overview_.group() && overview_.has_record())) || outside) {
      constexpr char kWait[] =
          "wait for the founding or the admission; the node's log says what it waits for";
      const Overview::Node* self = roster_.Find(overview_.self());
      const bool needs_order =
          !outside && !overview_.has_record() && self != nullptr && self->own().manual_bootstrap();
      findings_.Add(State::kDown,
                    outside             ? absl::StrCat("this node is no member of its ", whole())
                    : overview_.group() ? "no group exists yet"
                                        : "no shard exists yet",
                    needs_order ? "this node has found no member at its seeds, and its log says "
                                  "more; if this is the first start, or no member will ever return"
                                : kWait,
                    needs_order ? "bootstrap" : "");
      return false;
    }
    const char* const way_out =
        overview_.group()
            ? "start the members that are away; if they are gone for good"
            : "start the nodes that are away; if they or their data are gone for good";
    constexpr char kNoMajority[] = "no majority of the voters is within reach";
    if (overview_.spare_voters() < 0 && !overview_.has_record()) {
      findings_.Add(State::kDown, kNoMajority, "start the nodes that are away");
    } else if (overview_.spare_voters() < 0 && has_arbiter_) {
      findings_.Add(State::kDown, kNoMajority,
                    "wait: a member that reaches the arbiter goes on alone");
    } else if (overview_.spare_voters() < 0) {
      findings_.AddRecovery(kNoMajority, way_out);
    } else if (overview_.record().needs_recovery() && !overview_.group()) {
      findings_.AddRecovery("some slots have no in-sync copy within reach", way_out);
    }
    return true;
  }

  void LookAtOtherClusters() {
    std::set<uint64_t> told;
    for (const Overview::Node& node : overview_.nodes()) {
      const Overview::OtherCluster& other = node.own().other_cluster();
      if (!node.own().has_other_cluster() || !told.insert(other.cluster_id()).second) continue;
      const std::string text =
          absl::StrCat("the seeds also lead to ", other.elder() ? "an elder " : "a younger ",
                       overview_.group() ? "group (" : "cluster (",
                       ClusterIdText(other.cluster_id()), ") at ", Printable(other.host()));
      if (overview_.group()) {
        findings_.Add(State::kDegraded, text + ", so slots may have two owners",
                      "wait: the two merge within seconds");
        continue;
      }
      findings_.Add(
          State::kDegraded,
          absl::StrCat(text, ", which was founded apart from this one and has data of its own",
                       other.elder() ? ", so this cluster is not ready" : ""),
          absl::StrCat("back up what is needed of ", other.elder() ? "this" : "that",
                       " cluster, stop all its nodes, and start them again without their data; if "
                       "two clusters are meant, give them different seeds and --cluster-name"));
    }
    const Overview::Record& record = overview_.record();
    if (record.groups_merged() == 0) return;
    findings_.Add(
        State::kOk,
        absl::StrCat(record.groups_merged(),
                     record.groups_merged() == 1 ? " other group has" : " other groups have",
                     " merged into this one, and ",
                     record.config_dropped() ? "the configuration of the last one was dropped"
                                             : "the last merge has dropped no configuration"),
        record.config_dropped() ? "set the configuration again if that one was wanted" : "");
  }

  void LookAt(const Overview::Node& node) {
    const std::string name = absl::StrCat(noun_, " ", roster_.NameOf(node.id()));
    const Overview::Own& own = node.own();
    if (node.slow_ms() > 0) {
      findings_.Add(
          State::kDegraded,
          absl::StrCat(name, " is set aside, because it has held writes up again and again, for ",
                       "up to ", absl::FormatDuration(absl::Milliseconds(node.slow_ms()))),
          "check its disk, processor and network; it returns by itself when it keeps up");
    }
    if (!IsOnline(node)) return LookAtAbsent(node, name);
    if (node.distant()) {
      findings_.Add(
          State::kOk,
          name + " is far away, so it leads no shard, and writes wait for it only where they must",
          "to let all writes wait for it, raise --slow-after");
    }
    if (!node.unanswered().empty()) {
      findings_.Add(State::kDegraded,
                    absl::StrCat(name, " counts as online, but does not answer here: ",
                                 Printable(node.unanswered())),
                    "ask again in a moment, or check the way from this machine to its port");
    }
    if (!own.failure().empty() && overview_.group()) {
      findings_.Add(
          State::kDegraded, absl::StrCat(name, " takes no slots: ", Printable(own.failure())),
          "find the handler that blocks; the member takes its share again when that returns");
    } else if (!own.failure().empty()) {
      findings_.Add(State::kDegraded,
                    absl::StrCat(name, " has given up: ", Printable(own.failure())),
                    "mend the cause, and start the node again");
    }
    if (!own.disagreement().empty()) {
      findings_.Add(State::kDegraded, absl::StrCat(name, ": ", Printable(own.disagreement())));
    }
    if (!own.arbiter_trouble().empty()) {
      findings_.Add(
          State::kDegraded, absl::StrCat(name, ": ", Printable(own.arbiter_trouble())),
          "check the arbiter's store and the way to it; no slot has an owner while no member can "
          "use the arbiter");
    }
    LookAtMachine(own, name);
    if (node.has_own() && !own.ready() && !findings_.HasProblem()) {
      findings_.Add(State::kDegraded, name + " is not ready",
                    overview_.group() ? "wait until it has joined and has a lease, unless its "
                                        "program has called SetReady(false)"
                                      : "wait until it has caught up");
    }
    if (overview_.group()) return;  // LookAtGroup has told the rest.
    if (own.leaving()) findings_.Add(State::kOk, name + " is being emptied, and will leave");
    if (own.yields()) {
      findings_.Add(State::kOk, name + " takes no primaries",
                    "restart it, or give it its share again", "rebalance");
    }
  }

  void LookAtMachine(const Overview::Own& own, const std::string& name) {
    if (own.free_bytes() < DiskMargin(own.disk_bytes())) {
      const bool low = own.free_bytes() < DiskReserve(own.disk_bytes());
      findings_.Add(low ? State::kDegraded : State::kOk,
                    absl::StrCat("the disk of ", name, " has only ", own.free_bytes() >> 20, " of ",
                                 own.disk_bytes() >> 20, " MiB free, so ",
                                 low ? "writes may be refused" : "it gets only small copies"),
                    "delete data, add a node, or enlarge the disk");
    }
    if (const absl::Duration error = absl::Milliseconds(own.clock_error_ms());
        error != absl::ZeroDuration()) {
      findings_.Add(
          State::kOk,
          absl::StrCat("the clock of ", name, " is ",
                       SpanText(absl::ToInt64Milliseconds(absl::AbsDuration(error))),
                       error > absl::ZeroDuration() ? " ahead" : " behind", ", and does not count"),
          "set it");
    }
    constexpr int64_t kMonth = int64_t{30} * 24 * 3600;
    if (const int64_t left = own.certificate_left_s(); left != 0 && left < kMonth) {
      findings_.Add(
          left < 0 ? State::kDegraded : State::kOk,
          absl::StrCat("a TLS certificate of ", name,
                       left < 0 ? " has expired"
                                : " expires in " + absl::FormatDuration(absl::Seconds(left))),
          left < 0 ? "replace its files; the node reads them within a minute"
                   : "renew it; a file that all nodes share takes the three steps in "
                     "docs/security.md, or the nodes refuse each other");
    }
    if (own.copies() != 0 && overview_.copies() != 0 && own.copies() != overview_.copies()) {
      findings_.Add(State::kOk,
                    absl::StrCat(name, " was told to keep ", own.copies(),
                                 " copies, and the cluster keeps ", overview_.copies()),
                    "the number changes when all nodes have been restarted with the same --copies");
    }
  }

  // A node that is stopped passes its vote on, so the nodes that founded the cluster may not do.
  void LookAtVoters() {
    std::vector<std::string> voters;
    bool passed_on = false;
    for (const Overview::Node& node : overview_.nodes()) {
      if (node.voter()) voters.push_back(roster_.NameOf(node.id()));
      passed_on = passed_on || (!node.voter() && !IsOnline(node));
    }
    if (!passed_on || !overview_.has_record() || has_arbiter_) return;
    findings_.Add(State::kOk, absl::StrCat("after a stop of all ", noun_, "s, the ", whole(),
                                           " needs ", voters.size() / 2 + 1,
                                           " of its voters: ", absl::StrJoin(voters, ", ")));
  }

  void LookAtBootstrap() {
    const auto is_manual = [](const Overview::Node& node) { return node.own().manual_bootstrap(); };
    if (!overview_.group() || !overview_.record().member() ||
        std::ranges::none_of(overview_.nodes(), is_manual))
      return;
    findings_.Add(State::kOk,
                  "the group has no arbiter, so it needs a new bootstrap if all members are lost");
  }

  void LookAtAbsent(const Overview::Node& node, const std::string& name) {
    std::string text = absl::StrCat(name, " (", ShortId(node.id()), ") is away");
    if (node.away_ms() >= 1000) absl::StrAppend(&text, ", silent for ", SpanText(node.away_ms()));
    if (node.has_own()) {
      return findings_.Add(State::kDegraded, text + ", although it answers here",
                           absl::StrCat("check the network between the ", noun_, "s"));
    }
    const bool removable = CheckRemoval(overview_, node.id()).ok();
    if (!removable) {
      // A group lacks nothing but its majority then, and without one it admits nobody.
      return findings_.Add(State::kDegraded, text,
                           overview_.group() ? "start it again" : "start it again, or a new node");
    }
    findings_.Add(State::kDegraded, text, "start it again; if it is gone for good",
                  "remove " + ShortId(node.id()));
  }

  // These are notes, because the remedy is a rolling restart, which waits while there is a problem.
  void LookAtFatalCalls() {
    std::set<std::string> calls;
    for (const Overview::Node& node : overview_.nodes())
      calls.insert(node.own().fatal_calls().begin(), node.own().fatal_calls().end());
    for (const std::string& fatal_call : calls) {
      findings_.Add(State::kOk, Printable(fatal_call),
                    "correct the program at all nodes, and restart them");
    }
  }

  void LookAtZones() {
    const auto is_standby = [](const Overview::Node& node) { return node.own().standby(); };
    if (!overview_.nodes().empty() && std::ranges::all_of(overview_.nodes(), is_standby)) {
      findings_.Add(State::kOk,
                    "no node is in a zone that --primary-zones names, so all nodes lead",
                    "correct the names, and restart the nodes one by one");
    }
    std::map<std::string, std::set<std::string>> spellings;
    for (const Overview::Node& node : overview_.nodes())
      spellings[ZoneKey(node.zone())].insert(Printable(node.zone()));
    for (const auto& [zone, names] : spellings) {
      if (names.size() == 1) continue;
      findings_.Add(State::kOk,
                    absl::StrCat("'", absl::StrJoin(names, "' and '"),
                                 "' count as one zone, because only their spelling differs"),
                    "if several zones are meant, restart their nodes with different names");
    }
  }

  std::map<std::string, int> CopiesByZone(const Overview::Shard& shard,
                                          bool with_far = true) const {
    std::map<std::string, int> copies;
    for (const Overview::Copy& copy : shard.copies()) {
      if (with_far ? roster_.IsUsable(copy) : roster_.Lives(copy))
        ++copies[ZoneKey(roster_.Find(copy.node())->zone())];
    }
    return copies;
  }

  int CountSurvived() const {
    int survived = overview_.spare_voters();
    if (has_arbiter_) {
      const auto goes_on = [](const Overview::Node& node) {
        return IsOnline(node) && node.own().arbiter_trouble().empty();
      };
      return std::max(static_cast<int>(std::ranges::count_if(overview_.nodes(), goes_on)) - 1, 0);
    }
    if (overview_.group()) return survived;
    for (const Overview::Shard& shard : overview_.shards()) {
      if (shard.slots().empty()) continue;
      // A far copy can make up the number for a write, but only an in-sync copy can be elected.
      survived = std::min(
          {survived, roster_.CountUsable(shard) - min_copies(), roster_.CountLiving(shard) - 1});
      if (!needs_two_zones_) continue;
      for (const auto& [zone, copies] : CopiesByZone(shard))
        survived = std::min(survived, std::max(roster_.CountUsable(shard) - copies - 1, 0));
    }
    return survived;
  }

  std::optional<bool> SurvivesZone() const {
    std::map<std::string, int> voters;
    for (const Overview::Node& node : overview_.nodes()) {
      const std::string zone = ZoneKey(node.zone());
      if (zone.empty()) return std::nullopt;
      voters[zone] += node.voter() && IsOnline(node) ? 1 : 0;
    }
    if (has_arbiter_) {
      std::set<std::string> zones;
      for (const Overview::Node& node : overview_.nodes()) {
        if (IsOnline(node)) zones.insert(ZoneKey(node.zone()));
      }
      return result_.survives > 0 && zones.size() > 1;
    }
    const auto at_most = [](const std::map<std::string, int>& by_zone, int spare) {
      return std::ranges::all_of(by_zone,
                                 [spare](const auto& zone) { return zone.second <= spare; });
    };
    const auto survives = [&](const Overview::Shard& shard) {
      if (shard.slots().empty() || overview_.group()) return true;
      const std::map<std::string, int> copies = CopiesByZone(shard);
      return at_most(copies, roster_.CountUsable(shard) - min_copies()) &&
             CopiesByZone(shard, /*with_far=*/false).size() > 1 &&
             (!needs_two_zones_ || copies.size() > 2);
    };
    return result_.survives > 0 && at_most(voters, overview_.spare_voters()) &&
           std::ranges::all_of(overview_.shards(), survives);
  }

  const Overview& overview_;
  const Roster roster_;
  const char* const noun_ = overview_.group() ? "member" : "node";
  const bool has_arbiter_ = HasArbiter(overview_);
  const bool needs_two_zones_ = std::ranges::any_of(
      overview_.nodes(), [](const Overview::Node& node) { return node.own().min_zones() > 1; });
  Findings findings_{overview_};
  Assessment result_;
};

}  // namespace

Assessment Assess(const Overview& overview) { return Assessor(overview).Run(); }

const char* Word(State state) {
  if (state == State::kOk) return "ok";
  return state == State::kDegraded ? "degraded" : "down";
}

std::vector<std::string> DamagedFoldersIn(const Overview& overview) {
  const Roster roster(overview);
  std::vector<std::string> sentences;
  for (const Overview::Node& node : overview.nodes()) {
    for (const std::string& folder : node.own().damaged_folders()) {
      sentences.push_back(absl::StrCat("node ", roster.NameOf(node.id()),
                                       " keeps a damaged database in ", Printable(folder)));
    }
  }
  return sentences;
}

std::string CommandLine(const Overview& overview, const std::string& words) {
  // An operator pastes this into a shell.
  const auto self = std::ranges::find(overview.nodes(), overview.self(), &Overview::Node::id);
  const auto plain = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_' || c == ':';
  };
  if (self == overview.nodes().end() || !std::ranges::all_of(self->host(), plain))
    return "clusterkit-ctl ADDRESS " + words;
  const char* quote = absl::StrContains(self->host(), ':') ? "'" : "";
  return absl::StrCat("clusterkit-ctl ", quote, Describe(AddressOf(*self)), quote, " ", words);
}

}  // namespace clusterkit::admin
