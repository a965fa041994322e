#include "ops/assessment.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "clusterkit/copy_set.h"
#include "clusterkit/describe.h"
#include "model/disk_space.h"
#include "model/zone.h"

namespace clusterkit::ops {
namespace {

using State = Assessment::State;

// "shard a", "shards a, b", "shards a, b, c and 9 more".
std::string ShardsText(const std::vector<std::string>& ids) {
  constexpr size_t kMost = 3;
  std::string text = ids.size() == 1 ? "shard" : "shards";
  for (size_t i = 0; i < std::min(ids.size(), kMost); ++i)
    absl::StrAppend(&text, i == 0 ? " " : ", ", ShortId(ids[i]));
  if (ids.size() > kMost) absl::StrAppend(&text, " and ", ids.size() - kMost, " more");
  return text;
}

std::string SpanText(uint64_t ms) { return absl::FormatDuration(absl::Seconds(ms / 1000)); }

class Assessor {
 public:
  explicit Assessor(const Overview& overview) : overview_(overview), roster_(overview) {}

  Assessment Run() && {
    result_.paused = std::ranges::any_of(overview_.nodes(), [](const Overview::Node& node) {
      return IsOnline(node) && node.own().paused();
    });
    if (LookAtCluster()) overview_.group() ? LookAtOwners() : LookAtShards();
    LookAtOtherClusters();
    for (const Overview::Node& node : overview_.nodes()) LookAt(node);
    for (const std::string& folder : damaged_) {
      Add(State::kOk, folder,
          absl::StrCat("delete it once all shards are in sync; if a shard has no other copy, ",
                       kHowToSalvage));
    }
    LookAtZones();
    LookAtVoters();
    if (result_.paused) {
      Add(State::kOk, "placement is paused: nothing is repaired or moved", "to go on", "resume");
    }
    std::ranges::stable_sort(result_.findings, std::greater(), &Assessment::Finding::level);
    if (!result_.findings.empty()) result_.state = result_.findings.front().level;
    if (result_.state != State::kDown) result_.survives = CountSurvived();
    result_.survives_zone = SurvivesZone();
    result_.moves = MovesIn(overview_);
    return std::move(result_);
  }

 private:
  void Add(State level, std::string text, std::string remedy = "", const std::string& words = "") {
    result_.findings.push_back({level, std::move(text), std::move(remedy),
                                words.empty() ? "" : CommandLine(overview_, words)});
  }
  // The nodes may hold what a recovery would give up.
  void AddRecovery(std::string text, std::string remedy) {
    if (!damaged_.empty())
      remedy = "first salvage the damaged databases that are named below; then " + remedy;
    Add(State::kDown, std::move(text), std::move(remedy), "recover");
  }
  int min_copies() const { return static_cast<int>(overview_.min_copies()); }

  // Returns whether there is a cluster.
  bool LookAtCluster() {
    const bool outside = overview_.has_record() && !overview_.record().member();
    if ((overview_.shards().empty() && !(overview_.group() && overview_.has_record())) || outside) {
      constexpr char kWait[] =
          "wait for the founding or the admission; the node's log says what it waits for";
      const bool may_found = overview_.group() && !has_arbiter_;
      Add(State::kDown,
          outside             ? "this node is no member of its cluster"
          : overview_.group() ? "no group exists yet"
                              : "no shard exists yet",
          absl::StrCat(kWait, may_found ? "; if no member runs anywhere, and none will come" : ""),
          may_found ? "recover" : "");
      return false;
    }
    constexpr char kWayOut[] =
        "start the nodes that are away; if they or their data are gone for good";
    constexpr char kNoMajority[] = "no majority of the voters is within reach";
    if (overview_.spare_voters() < 0 && !overview_.has_record()) {
      Add(State::kDown, kNoMajority, "start the nodes that are away");
    } else if (overview_.spare_voters() < 0 && has_arbiter_) {
      Add(State::kDown, kNoMajority, "wait: a member that reaches the arbiter goes on alone");
    } else if (overview_.spare_voters() < 0) {
      AddRecovery(kNoMajority, kWayOut);
    } else if (overview_.record().needs_recovery()) {
      AddRecovery("some slots have no in-sync copy within reach", kWayOut);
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
        Add(State::kDegraded, text + ", so slots may have two owners",
            "wait: the two merge within seconds");
        continue;
      }
      Add(State::kDegraded,
          absl::StrCat(text, ", which was founded apart from this one and has data of its own",
                       other.elder() ? ", so this cluster is not ready" : ""),
          absl::StrCat("back up what is needed of ", other.elder() ? "this" : "that",
                       " cluster, stop all its nodes, and start them again without their data; if "
                       "two clusters are meant, give them different seeds and --cluster-name"));
    }
    const Overview::Record& record = overview_.record();
    if (record.groups_merged() == 0) return;
    Add(State::kOk,
        absl::StrCat(record.groups_merged(),
                     record.groups_merged() == 1 ? " other group has" : " other groups have",
                     " merged into this one, and ",
                     record.config_dropped() ? "the configuration of the last one was dropped"
                                             : "the last merge has dropped no configuration"),
        record.config_dropped() ? "set the configuration again if that one was wanted" : "");
  }

  void LookAtOwners() {
    int owned = 0;
    for (const Overview::Shard& shard : overview_.shards()) {
      const Overview::Node* owner = roster_.Find(shard.primary());
      if (owner != nullptr && IsOnline(*owner) && (shard.led() || !owner->has_own()))
        owned += SlotsIn(shard.slots()).Count();
    }
    if (owned == kSlotCount) return;
    Add(State::kDegraded, absl::StrCat(kSlotCount - owned, " slots have no owner just now"),
        overview_.spare_voters() < 0 ? "" : "wait until a lease has run out");
  }

  void LookAtShards() {
    const int holders = static_cast<int>(std::ranges::count_if(
        overview_.nodes(), [](const Overview::Node& node) { return !node.witness(); }));
    const int wanted = static_cast<int>(std::min<size_t>(overview_.copies(), kMaxCopies));
    std::vector<std::string> lost, weak, unled, lacking, few, tainted, restoring;
    SlotSet owned;
    for (const Overview::Shard& shard : overview_.shards()) {
      if (shard.slots().empty()) continue;  // No client depends on it yet.
      owned.Add(SlotsIn(shard.slots()));
      const int living = roster_.CountLiving(shard);
      const Overview::Node* primary = roster_.Find(shard.primary());
      // A copy that is handed over counts as led, since its clients only wait for a moment.
      const bool idle = primary != nullptr && primary->has_own() && !shard.led();
      const int possible = overview_.has_placement() ? holders : shard.copies_size();
      if (living < min_copies()) {
        (living == 0 ? lost : weak).push_back(shard.id());
      } else if (!roster_.IsOnline(shard.primary()) || (idle && shard.successor().empty())) {
        unled.push_back(shard.id());
      } else if (living < std::min(wanted, possible)) {
        lacking.push_back(shard.id());
      } else if (living < wanted) {
        few.push_back(shard.id());
      }
      if (shard.restoring()) restoring.push_back(shard.id());
      if (shard.tainted()) tainted.push_back(shard.id());
    }
    if (owned.Count() < kSlotCount) {
      AddRecovery(absl::StrCat(kSlotCount - owned.Count(), " slots have no shard"),
                  "wait for the founding; if their shard is gone for good");
    }
    if (!restoring.empty()) {
      Add(State::kDown, absl::StrCat("the restore of ", ShardsText(restoring), " has not ended"),
          "wait; if a primary's log says that it lacks the backup, start it with the same "
          "--restore");
    }
    if (!lost.empty()) {
      AddRecovery(absl::StrCat("no copy of ", ShardsText(lost), " is online and in sync"),
                  "start a node that has one; if all are gone for good");
    }
    if (!weak.empty()) {
      const bool all_here = std::ranges::all_of(overview_.nodes(), ops::IsOnline);
      const auto here = std::ranges::count_if(overview_.nodes(), [](const Overview::Node& node) {
        return ops::IsOnline(node) && !node.witness();
      });
      Add(State::kDown,
          absl::StrCat("fewer than ", min_copies(), " copies of ", ShardsText(weak),
                       " are online and in sync, so safe requests are refused"),
          all_here && holders >= min_copies() ? "wait until the copies have caught up"
          : overview_.has_placement() && here >= min_copies() && !result_.paused
              ? "wait: other nodes get copies; or start the nodes that are away"
              : "start the nodes that are away, or a new node; copies then catch up by themselves");
    }
    if (!unled.empty()) {
      Add(State::kDegraded, absl::StrCat("no primary serves ", ShardsText(unled), " just now"),
          "wait for the failover");
    }
    if (!lacking.empty()) {
      Add(State::kDegraded,
          absl::StrCat("fewer than ", wanted, " copies of ", ShardsText(lacking),
                       " are online and in sync"),
          result_.paused ? "no copy is made while placement is paused" : "",
          result_.paused ? "resume" : "");
    }
    if (!few.empty()) {
      Add(State::kOk, absl::StrCat("too few nodes for ", wanted, " copies of ", ShardsText(few)),
          "start another node");
    }
    if (!tainted.empty()) {
      Add(State::kOk, absl::StrCat("a recovery may have given up writes of ", ShardsText(tainted)));
    }
  }

  void LookAt(const Overview::Node& node) {
    const std::string name = absl::StrCat("node ", roster_.NameOf(node.id()));
    const Overview::Own& own = node.own();
    if (node.slow_ms() > 0) {
      Add(State::kDegraded,
          absl::StrCat(name, " is set aside, because it has held writes up again and again, for ",
                       "up to ", absl::FormatDuration(absl::Milliseconds(node.slow_ms()))),
          "check its disk, processor and network; it returns by itself when it keeps up");
    }
    if (!IsOnline(node)) return LookAtAbsent(node, name);
    if (!node.unanswered().empty()) {
      Add(State::kDegraded,
          absl::StrCat(
              name, " counts as online, but does not answer here: ", Printable(node.unanswered())),
          "ask again in a moment, or check the way from this machine to its port");
    }
    if (!own.failure().empty()) {
      Add(State::kDegraded, absl::StrCat(name, " has given up: ", Printable(own.failure())),
          "mend the cause, and start the node again");
    }
    if (!own.disagreement().empty()) {
      Add(State::kDegraded, absl::StrCat(name, ": ", Printable(own.disagreement())));
    }
    if (!own.arbiter_trouble().empty()) {
      Add(State::kDegraded, absl::StrCat(name, ": ", Printable(own.arbiter_trouble())),
          "check the arbiter's store and the way to it; no slot has an owner while no member can "
          "use the arbiter");
    }
    LookAtMachine(own, name);
    const auto is_note = [](const auto& finding) { return finding.level == State::kOk; };
    if (node.has_own() && !own.ready() && std::ranges::all_of(result_.findings, is_note)) {
      Add(State::kDegraded, name + " is not ready", "wait until it has caught up");
    }
    if (own.leaving()) Add(State::kOk, name + " is being emptied, and will leave");
    if (own.yields()) {
      Add(State::kOk, name + " takes no primaries", "restart it, or give it its share again",
          "rebalance");
    }
  }

  void LookAtMachine(const Overview::Own& own, const std::string& name) {
    if (own.free_bytes() < DiskMargin(own.disk_bytes())) {
      const bool low = own.free_bytes() < DiskReserve(own.disk_bytes());
      Add(low ? State::kDegraded : State::kOk,
          absl::StrCat("the disk of ", name, " has only ", own.free_bytes() >> 20, " of ",
                       own.disk_bytes() >> 20, " MiB free, so ",
                       low ? "writes may be refused" : "it gets only small copies"),
          "delete data, add a node, or enlarge the disk");
    }
    if (const absl::Duration error = absl::Milliseconds(own.clock_error_ms());
        error != absl::ZeroDuration()) {
      Add(State::kOk,
          absl::StrCat("the clock of ", name, " is ",
                       SpanText(absl::ToInt64Milliseconds(absl::AbsDuration(error))),
                       error > absl::ZeroDuration() ? " ahead" : " behind", ", and does not count"),
          "set it");
    }
    constexpr int64_t kMonth = int64_t{30} * 24 * 3600;
    if (const int64_t left = own.certificate_left_s(); left != 0 && left < kMonth) {
      Add(left < 0 ? State::kDegraded : State::kOk,
          absl::StrCat("a TLS certificate of ", name,
                       left < 0 ? " has expired"
                                : " expires in " + absl::FormatDuration(absl::Seconds(left))),
          "replace its files; the node reads them within a minute");
    }
    if (own.copies() != 0 && overview_.copies() != 0 && own.copies() != overview_.copies()) {
      Add(State::kOk,
          absl::StrCat(name, " was told to keep ", own.copies(), " copies, and the cluster keeps ",
                       overview_.copies()),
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
    Add(State::kOk,
        absl::StrCat("after a stop of all nodes, the cluster needs ", voters.size() / 2 + 1,
                     " of its voters: ", absl::StrJoin(voters, ", ")));
  }

  void LookAtAbsent(const Overview::Node& node, const std::string& name) {
    std::string text = absl::StrCat(name, " (", ShortId(node.id()), ") is away");
    if (node.away_ms() >= 1000) absl::StrAppend(&text, ", silent for ", SpanText(node.away_ms()));
    if (node.has_own()) {
      return Add(State::kDegraded, text + ", although it answers here",
                 "check the network between the nodes");
    }
    const bool removable = CheckRemoval(overview_, node.id()).ok();
    if (!removable) return Add(State::kDegraded, text, "start it again, or a new node");
    Add(State::kDegraded, text, "start it again; if it is gone for good",
        "remove " + ShortId(node.id()));
  }

  void LookAtZones() {
    std::map<std::string, std::set<std::string>> spellings;
    for (const Overview::Node& node : overview_.nodes())
      spellings[ZoneKey(node.zone())].insert(Printable(node.zone()));
    for (const auto& [zone, names] : spellings) {
      if (names.size() == 1) continue;
      Add(State::kOk,
          absl::StrCat("'", absl::StrJoin(names, "' and '"),
                       "' count as one zone, because only their spelling differs"),
          "if several zones are meant, restart their nodes with different names");
    }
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
      survived = std::min(survived, roster_.CountLiving(shard) - std::max(min_copies(), 1));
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
      std::map<std::string, int> copies;
      for (const Overview::Copy& copy : shard.copies()) {
        if (roster_.Lives(copy)) ++copies[ZoneKey(roster_.Find(copy.node())->zone())];
      }
      return shard.slots().empty() || overview_.group() ||
             at_most(copies, roster_.CountLiving(shard) - min_copies());
    };
    return result_.survives > 0 && at_most(voters, overview_.spare_voters()) &&
           std::ranges::all_of(overview_.shards(), survives);
  }

  const Overview& overview_;
  const Roster roster_;
  const std::vector<std::string> damaged_ = DamagedFoldersIn(overview_);
  const bool has_arbiter_ = HasArbiter(overview_);
  Assessment result_;
};

absl::Status Refusal(const auto&... why) {
  return absl::FailedPreconditionError(absl::StrCat(why...));
}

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

std::vector<Assessment::Move> MovesIn(const Overview& overview) {
  const Roster roster(overview);
  std::set<std::string> parents;
  for (const Overview::Shard& shard : overview.shards()) parents.insert(shard.split_from());
  std::vector<Assessment::Move> moves;
  for (const Overview::Shard& shard : overview.shards()) {
    const auto add = [&](const char* kind, const auto&... text) -> Assessment::Move& {
      return moves.emplace_back(Assessment::Move{
          kind, Printable(shard.id()), absl::StrCat("shard ", ShortId(shard.id()), ": ", text...)});
    };
    const int64_t slots = SlotsIn(shard.slots()).Count();
    for (const Overview::Copy& copy : shard.copies()) {
      if (copy.state() != Overview::Copy::FILLING && copy.slots_to_copy() == 0) continue;
      // The copy waits until its node is back, or is no longer set aside, or is replaced.
      if (!roster.IsOnline(copy.node())) continue;
      if (copy.slots_to_copy() == 0 && roster.Find(copy.node())->slow_ms() > 0) continue;
      Assessment::Move& move = add("copy", "copy to ", roster.NameOf(copy.node()));
      if (!copy.follows() || slots == 0) continue;
      move.percent =
          static_cast<int>(100 * std::max<int64_t>(slots - copy.slots_to_copy(), 0) / slots);
    }
    if (!shard.successor().empty())
      add("handover", "handover to ", roster.NameOf(shard.successor()));
    if (!shard.split_from().empty()) {
      Assessment::Move& move = add("split", "split from shard ", ShortId(shard.split_from()));
      const auto parent =
          std::ranges::find(overview.shards(), shard.split_from(), &Overview::Shard::id);
      if (parent != overview.shards().end() && parent->slots_to_move() > 0)
        move.percent = static_cast<int>(100 * slots / (slots + parent->slots_to_move()));
    }
    if (shard.slots_to_move() > 0 && !parents.contains(shard.id()))
      add("slots", Counted(shard.slots_to_move(), "slot is", "slots are"), " left to move");
  }
  return moves;
}

absl::Status CheckRemoval(const Overview& overview, const std::string& node) {
  const Roster roster(overview);
  if (roster.Find(node) == nullptr) return absl::NotFoundError("the cluster has no such node");
  if (overview.spare_voters() < 0) {
    return Refusal("no majority of the voters is within reach: start the nodes that are away, or ",
                   "if they are gone for good run ", CommandLine(overview, "recover"));
  }
  const auto stays = [&](const Overview::Node& other) {
    return other.id() != node && IsOnline(other) && !other.witness() && !other.own().leaving();
  };
  const int64_t others = std::ranges::count_if(overview.nodes(), stays);
  const bool empties = overview.has_placement() && roster.IsOnline(node);
  for (const Overview::Shard& shard : overview.shards()) {
    if (overview.group() || std::ranges::count(shard.copies(), node, &Overview::Copy::node) == 0)
      continue;
    const int64_t living = std::ranges::count_if(shard.copies(), [&](const Overview::Copy& copy) {
      return roster.Lives(copy) && stays(*roster.Find(copy.node()));
    });
    const bool needed = !roster.IsOnline(node) && !shard.slots().empty();
    if (needed && living == 0) {
      return Refusal("the data of shard ", ShortId(shard.id()), " would be lost: start the node ",
                     "again, or give that data up with ", CommandLine(overview, "recover"));
    }
    // A node that is emptied has its copies made anew before it goes.
    const int64_t left = empties || shard.slots().empty() ? others : living;
    if (left < overview.min_copies()) {
      // After each change of the primary, its replicas take a moment to confirm.
      const int64_t listed = std::ranges::count_if(shard.copies(), [&](const Overview::Copy& copy) {
        return roster.StateOf(copy) == Overview::Copy::IN_SYNC && roster.IsOnline(copy.node()) &&
               stays(*roster.Find(copy.node()));
      });
      return {listed >= overview.min_copies() ? absl::StatusCode::kUnavailable
                                              : absl::StatusCode::kFailedPrecondition,
              absl::StrCat("shard ", ShortId(shard.id()), " would have ",
                           Counted(left, "copy", "copies"), ", and safe writes need ",
                           overview.min_copies(),
                           " (min_copies): start another node first, and let it catch up")};
    }
    if (needed && shard.primary() == node) {
      return absl::UnavailableError(absl::StrCat("the node is still the primary of shard ",
                                                 ShortId(shard.id()), ": wait for the failover"));
    }
    // Copies that have restarted empty stay in the set of a shard that nobody leads.
    const Overview::Node* primary = roster.Find(shard.primary());
    const bool unled = primary != nullptr && primary->has_own() && !shard.led();
    if (needed && (unled || overview.record().needs_recovery())) {
      return absl::UnavailableError(absl::StrCat("the node may have the only data of shard ",
                                                 ShortId(shard.id()), ", which nobody serves ",
                                                 "for certain: start the node again, or see ",
                                                 CommandLine(overview, "status")));
    }
  }
  if (others == 0) return Refusal("no other node is online: stop this one instead");
  return absl::OkStatus();
}

absl::Status NotForGroups() {
  return Refusal("a group holds no data and shares its slots by itself: its commands are status, ",
                 "remove and recover");
}

absl::Status CheckHandOver(const Overview& overview, const std::string& node) {
  if (overview.group()) return NotForGroups();
  const Roster roster(overview);
  if (overview.spare_voters() < 0) return Refusal("no majority of the voters is within reach");
  const auto may_succeed = [&](const Overview::Copy& copy) {
    if (copy.node() == node || !roster.Lives(copy)) return false;
    const Overview::Own& own = roster.Find(copy.node())->own();
    return !own.yields() && !own.leaving() && roster.Find(copy.node())->slow_ms() == 0;
  };
  for (const Overview::Shard& shard : overview.shards()) {
    if (shard.primary() != node) continue;
    const auto own = std::ranges::find(shard.copies(), node, &Overview::Copy::node);
    if (own != shard.copies().end() && own->guest()) {
      return Refusal("a guest of the node leads shard ", ShortId(shard.id()),
                     ", and hands over only when the node is stopped or removed");
    }
    if (std::ranges::any_of(shard.copies(), may_succeed)) continue;
    return Refusal("shard ", ShortId(shard.id()),
                   " has no other in-sync copy on a node that takes ", "primaries: see ",
                   CommandLine(overview, "status"));
  }
  return absl::OkStatus();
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

}  // namespace clusterkit::ops
