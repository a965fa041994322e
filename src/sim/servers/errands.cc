#include "sim/servers/errands.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "sim/addresses.h"
#include "sim/ballast.h"

namespace clusterkit::sim {
namespace {

// So that an operator does not hold the run up.
constexpr absl::Duration kCommandTimeout = absl::Seconds(3);

// What `recover` has printed before its question.
struct Announced {
  void Read(const std::string& line) {
    if (absl::StartsWith(line, "Any shard may lose")) any_shard = true;
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    if (absl::StartsWith(line, "Of those slots, ") && absl::StrContains(line, "all their data"))
      all_data.Add(ParseSlots(words[3]).value_or(SlotSet()));
    if (words.size() < 6 || words[0] != "Shard") return;
    (absl::StrContains(line, "loses all its data") ? all_data : last_writes)
        .Add(ParseSlots(words[5]).value_or(SlotSet()));
  }

  SlotSet all_data, last_writes;
  bool any_shard = false;
};

}  // namespace

void Errands::RunCommand(const Command& step) {
  const std::string& command = step.words()[1];
  if (!Run(step.words(), kCommandTimeout).ok() && command != "remove") failed_.insert(command);
}

void Errands::RepeatFailedCommands(absl::Duration limit) {
  if (failed_.contains("pause")) failed_.insert("resume");
  for (const char* command : {"pause", "resume", "backup", "handover", "rebalance"}) {
    if (!failed_.contains(command)) continue;
    absl::Status status = absl::DeadlineExceededError("");
    // A node that was removed amid the faults may still be about to leave.
    for (const Instant end = all_.cluster.now() + limit; !status.ok() && all_.cluster.now() < end;
         all_.cluster.Advance(absl::Seconds(1))) {
      status = Run({all_.Running().front(), command}, limit);
    }
    if (!status.ok())
      return violations_.push_back(
          {"commands-work", absl::StrCat(command, ": ", status.ToString())});
  }
}

absl::Status Errands::Run(const std::vector<std::string>& words, absl::Duration timeout) {
  const std::string& command = words[1];
  const Name& subject = words.size() > 2 ? words[2] : words[0];
  ctl::Session session = operator_.At(words[0], timeout);
  absl::Status status;
  if (command == "backup") {
    status = BackUp(session);
  } else if (command == "handover") {
    status = ctl::HandOver(session, operator_.AddressOf(subject));
  } else if (command == "rebalance") {
    status = ctl::Rebalance(session, /*dry_run=*/false);
  } else if (command == "remove") {
    status = Remove(session, subject);
  } else {
    status = ctl::SetPaused(session, command == "pause");
  }
  all_.Trace("ctl", absl::StrCat(command, ": ", status.ToString()));
  return status;
}

// The node may go at any moment, so no other loss is allowed until the cluster is whole again.
absl::Status Errands::Remove(ctl::Session& session, const Name& name) {
  const std::vector<Name> names = all_.cluster.names();
  if (!allowance_.MayLose() ||
      std::ranges::count_if(names, [this](const Name& one) { return !faults_.gone(one); }) < 4)
    return absl::CancelledError("left out");
  allowance_.OnHiddenLoss();
  allowance_.set_removing(true);
  absl::Status status = ctl::Remove(session, operator_.AddressOf(name));
  all_.cluster.Advance(absl::Milliseconds(500));
  allowance_.set_removing(false);
  return status;
}

absl::Status Errands::BackUp(const ctl::Session& session) {
  const Load::Counts before = load_.counts();
  CLUSTERKIT_ASSIGN_OR_RETURN(const Operator::Backup backup, Operator::BackUp(session));
  CheckRestore(backup, before);
  return absl::OkStatus();
}

void Errands::CheckRestore(const Operator::Backup& backup, const Load::Counts& before) {
  ServerOptions options;
  options.node = Options::Loopback();
  options.seeds = {{"n0", ClientEndpoint(0).port}};
  options.bootstrap = BootstrapMode::kAutomatic;
  options.expect = 1;
  options.service.placement.shards = 2;
  options.service.initial_data.id = 1;
  options.service.initial_data.pieces = [&backup](SlotId slot) -> StateMachine::Pieces {
    const auto found = backup.find(slot);
    if (found == backup.end()) return [] { return std::string(); };
    return [&pieces = found->second, next = size_t{0}]() mutable {
      return next < pieces.size() ? pieces[next++] : "";
    };
  };
  std::map<SlotId, std::string> restored;
  Deployment fresh(setup_.seed, all_.make(), /*on_disk=*/false);
  fresh.Add("n0", options).IgnoreError();
  fresh.cluster.AdvanceUntil(
      [&] {
        if (!fresh.Serves("n0") || !fresh.service("n0").status().ready) return false;
        for (const auto& [slot, count] : load_.counts()) {
          if (restored.contains(slot)) continue;
          fresh.service("n0").Read(slot, WithBallast::Record(0, 0), Safety::kSafe,
                                   [&restored, at = slot](const Outcome& outcome) {
                                     if (outcome.kind == Outcome::Kind::kDone)
                                       restored[at] = outcome.text;
                                   });
        }
        return restored.size() == load_.counts().size();
      },
      absl::Seconds(30));
  for (const auto& [slot, count] : load_.counts()) {
    const uint64_t least = before.contains(slot) ? before.at(slot).least : 0;
    if (uint64_t value = 0;
        absl::SimpleAtoi(restored[slot], &value) && value >= least && value <= count.most)
      continue;
    return violations_.push_back(
        {"backup-restores",
         absl::StrCat("slot ", slot.value, " of the backup counts \"", restored[slot],
                      "\" instead of ", least, " to ", count.most)});
  }
}

void Errands::Disaster(const Command& step) {
  std::vector<Name> lost = step.words(), left = all_.Running();
  std::erase(lost, "isolated");
  std::erase_if(left, [&](const Name& name) { return step.HasWord(name); });
  if (std::ssize(left) < setup_.options.node.min_copies)
    return all_.LeaveOut("disaster", "too few nodes would be left");
  const Load::Counts kept = load_.CountsKeptBy(left);
  if (step.HasWord("isolated")) {
    faults_.Strike(Command::Parse("partition " + absl::StrJoin(lost, " ")));
    all_.cluster.Advance(absl::Seconds(3));
  }
  for (const Name& name : lost) faults_.Abandon(name);
  faults_.HealAllBut({});
  Announced said;
  operator_.on_line = [&](const std::string& line) { said.Read(line); };
  // Only the slots that were named may lose a write. Without a majority that holds for any shard,
  // but only for writes that the others took without the nodes that are left.
  operator_.on_question = [&](const std::string& /*question*/) {
    if (said.any_shard && step.HasWord("isolated"))
      said.last_writes = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
    load_.GiveUp(said.last_writes, kept, /*all_data=*/false);
    load_.GiveUp(said.all_data, kept, /*all_data=*/true);
  };
  ctl::Session session = operator_.At(left.front());
  const absl::Status status = ctl::Recover(session);
  operator_.on_line = operator_.on_question = nullptr;
  if (!status.ok()) violations_.push_back({"recovers", status.ToString()});
  // A node that only the isolated side has admitted refuses the new generation until it is reset.
  for (const Name& name : all_.Running()) {
    if (!status.ok() || !step.HasWord("isolated") || std::ranges::contains(left, name)) continue;
    const std::shared_ptr<const ClusterView> own = all_.cluster.node(name).view(),
                                             survivor = all_.cluster.node(left.front()).view();
    if (own->record() == nullptr || !own->record()->member ||
        own->record()->generation >= survivor->record()->generation)
      continue;
    all_.Trace(name, "# is reset");
    allowance_.OnLost(name);
    faults_.Wipe(name);
  }
}

}  // namespace clusterkit::sim
