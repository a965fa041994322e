// These functions carry out a host's commands in a cluster with metadata.

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "core/own_role.h"
#include "core/peers.h"
#include "core/record/record_decider.h"
#include "engine/seeds/arbitration.h"

namespace clusterkit::record {

absl::Status RecordDecider::Execute(const Command& command) {
  const bool concerns_members = std::holds_alternative<command::Forget>(command) ||
                                std::holds_alternative<command::Recover>(command);
  if (options_.group && !concerns_members)
    return absl::FailedPreconditionError("a group shares its slots by itself");
  const Overloaded execute{
      [&](const command::AddSlots& add) { return commands_.AddSlots(add.slots); },
      [&](const command::RemoveSlots& remove) { return commands_.RemoveSlots(remove.slots); },
      [&](const command::CompleteImport& import) { return commands_.CompleteImport(import.slots); },
      [&](const command::FinishImport& import) { return commands_.FinishImport(import.slots); },
      [&](const command::BindSlots& bind) { return commands_.BindSlots(bind.slots, bind.owner); },
      [&](const command::Replicate& replicate) {
        commands_.Replicate(replicate.primary, RoleChanged::Cause::kCommand);
        return absl::OkStatus();
      },
      [&](const command::Forget& forget) { return Forget(forget.node); },
      [&](const command::Reset& reset) { return Reset(reset.mode); },
      [&](const command::Failover& failover) {
        candidacy_.Failover(failover.mode, failover.primary);
        if (candidacy_.takes_over() && !metadata_.ReachesMajority()) {
          neighbours_.Survey();
          journal_.Tell({RecordEvent::Kind::kRefused,
                         "a takeover needs a majority of the voters: if the others are gone for "
                         "good, overrule the data guard at this node"});
        }
        return absl::OkStatus();
      },
      [&](const command::SetConfigEpoch& set) {
        return commands_.Add({MetadataCommand::Kind::kRaiseEpoch, {}, {}, set.epoch.value});
      },
      [&](const command::BumpEpoch&) {
        return absl::AlreadyExistsError("the record gives out the epochs");
      },
      [&](const command::OverruleDataGuard&) { return Overrule(); },
      [&](const command::Recover& recover) { return Recover(recover.plan); }};
  return std::visit(execute, command);
}

absl::Status RecordDecider::Forget(const NodeId& node) {
  if (node == table_.self_id()) return absl::InvalidArgumentError("cannot forget myself");
  // A node with replicas follows a primary only as a remnant of the founding, without its data.
  if (self().primary == node && metadata_.content().hosted.empty()) {
    return absl::FailedPreconditionError(absl::StrCat("node ", node.ToHex(), " is our primary"));
  }
  if (metadata_.content().Find(node) != nullptr) {
    forgets_lost_ = !metadata_.ReachesMajority();
    if (forgets_lost_) neighbours_.Survey();
    return commands_.Add({MetadataCommand::Kind::kForget, {}, node});
  }
  if (table_.Find(node) != nullptr) {
    projection_.Drop(node, std::nullopt);
  } else if (metadata_.content().FindDeparted(node) == nullptr) {
    return absl::NotFoundError(absl::StrCat("unknown node ", node.ToHex()));
  }
  return absl::OkStatus();
}

// The members find that this node has given up the metadata, and replace and retire it.
absl::Status RecordDecider::Reset(ResetMode mode) {
  candidacy_.OnHandover(shard_.handover.GiveUp());
  topology_.ShowRecord(nullptr);
  platform_.peers.Disconnect();
  platform_.peers.RemoveAll();
  neighbours_.End();
  const ShardId before = self().shard;
  platform_.role.Reset(mode, [] {});
  if (self().shard == before) platform_.role.FoundShard();
  ledger_->voter = {};
  if (mode == ResetMode::kHard) ledger_.reset();
  reset_ = true;
  return absl::OkStatus();
}

// --- Recovery ------------------------------------------------------------------------------------

// kvserver's operators recover a cluster by a takeover, or by forgetting the lost voters, which
// they follow with an overrule.
absl::Status RecordDecider::Overrule() {
  const bool prepared = candidacy_.takes_over() || forgets_lost_;
  // The takeover, or an overrule at another node, may have done everything already.
  if (!prepared && !shard_.data_guard.active() && in_sync_.recorded().tainted)
    return absl::OkStatus();
  if (!prepared || metadata_.own_row() == nullptr) return shard_.data_guard.Overrule();
  Recovery recovery = AssessLosses();
  if (recovery.plan.lost_voters.empty()) {
    return candidacy_.takes_over() ? absl::OkStatus() : shard_.data_guard.Overrule();
  }
  CLUSTERKIT_RETURN_IF_ERROR(Survey());
  std::erase_if(recovery.commands, [](const MetadataCommand& command) {
    return command.kind != MetadataCommand::Kind::kWaive;
  });
  if (candidacy_.takes_over())
    recovery.commands.push_back({MetadataCommand::Kind::kWaive, {}, table_.self_id()});
  MakeGeneration(recovery.commands);
  return absl::OkStatus();
}

const Report* RecordDecider::LastReportOf(const NodeId& node) const {
  if (node == table_.self_id()) return &report_;
  return table_.Find(node)->far ? nullptr : metadata_.ReportOf(node);
}

Recovery RecordDecider::AssessLosses() const {
  Survivors survivors;
  for (const Member& member : metadata_.newest().content->members) {
    const KnownNode* node = table_.Find(member.seat.node);
    if (node == nullptr) continue;
    if (node->health != Health::kOnline && (!node->far || health_subscriber_.informed())) continue;
    // A member that has not spoken yet may have everything.
    Survivor survivor{member.seat, 0, {{}, 0, /*synced=*/true}};
    if (node == &self()) {
      survivor = {metadata_.seat(), shard_.copy.status().copy, shard_.copy.progress()};
    } else if (const Report* report = node->far ? nullptr : metadata_.ReportOf(node->id)) {
      survivor = {report->seat, report->copy, table_.facts(node->id).progress};
    }
    survivors.emplace(node->id, survivor);
  }
  for (const Member& member : metadata_.newest().content->hosted) {
    const auto survived = survivors.find(NodeOf(member));
    if (survived == survivors.end()) continue;
    const auto heard = [this](const NodeId& id) { return LastReportOf(id); };
    // A replica that no in-sync set names may be so new that its node has never opened it. An open
    // set admits any replica, but vouches for none.
    const CopySet& set = metadata_.newest().content->Find(member.shard)->in_sync;
    const bool in_sync =
        set.open() ? heard(NodeOf(member)) == nullptr : set.AdmitsCopyAt(member.seat.node);
    Survivor survivor{{member.seat.node, survived->second.seat.life}, 0, {{}, 0, in_sync}};
    if (const ReplicaReport* report = ReportOf(member, heard)) {
      survivor.copy = report->copy;
      survivor.progress = {report->history, report->offset, report->synced};
      survivor.unverified = report->unverified;
    }
    survivors.emplace(member.seat.node, survivor);
  }
  return record::PlanRecovery(metadata_.newest(), survivors);
}

absl::StatusOr<RecoveryPlan> RecordDecider::PlanRecovery() {
  if (metadata_.own_row() == nullptr) {
    return absl::FailedPreconditionError("this node is no member: ask a member of the cluster");
  }
  RecoveryPlan plan = AssessLosses().plan;
  if (!plan.empty() && platform_.arbitration.enabled()) return ArbiterNeedsNoRecovery();
  // A version that takes this node's vote away does not come here before it is committed.
  const Consensus& consensus = metadata_.agreement().consensus();
  if (!plan.lost_voters.empty() || consensus.controller()) return plan;
  for (const Seat& voter : metadata_.newest().voters) {
    if (consensus.AcceptedBy(voter) <= consensus.state().accepted->stamp) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("there is no controller, and node ", voter.node.ToHex(),
                     " holds a later version of the metadata: ask that node"));
  }
  return plan;
}

// A member may hold a later version than this node, or have lost its data.
absl::Status RecordDecider::Survey() {
  if (!neighbours_.Survey()) {
    return absl::UnavailableError(absl::StrCat(
        "this node is asking all ", metadata_.content().members.size(),
        " members what they hold: try again in ", absl::FormatDuration(options_.node_timeout)));
  }
  // A node that has restarted speaks before it has opened its copies, which may be the freshest.
  const auto heard = [this](const NodeId& id) { return LastReportOf(id); };
  for (const auto& lost : AssessLosses().plan.shards) {
    for (const NodeId& id : metadata_.index().NodesOf(lost.id)) {
      const Member* replica = metadata_.newest().content->hosted.Find(ReplicaAt(id, lost.id));
      const KnownNode* node = table_.Find(id);
      if (replica == nullptr || node == nullptr || node->health != Health::kOnline || node->far ||
          ReportOf(*replica, heard) != nullptr)
        continue;
      return absl::UnavailableError(absl::StrCat(
          "node ", clusterkit::Describe(node->client),
          " is still opening its data: try again soon, or stop that node if its disk hangs"));
    }
  }
  return absl::OkStatus();
}

absl::Status RecordDecider::Recover(const RecoveryPlan& plan) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const RecoveryPlan present, PlanRecovery());
  CLUSTERKIT_RETURN_IF_ERROR(Survey());
  if (present.empty() || present != plan) {
    return absl::FailedPreconditionError(absl::StrCat("by now ", clusterkit::Describe(present)));
  }
  const std::vector<MetadataCommand> commands = AssessLosses().commands;
  if (!plan.lost_voters.empty()) {
    MakeGeneration(commands);
    return absl::OkStatus();
  }
  for (const MetadataCommand& command : commands)
    CLUSTERKIT_RETURN_IF_ERROR(commands_.Add(command));
  return absl::OkStatus();
}

void RecordDecider::MakeGeneration(const std::vector<MetadataCommand>& commands) {
  EnterGeneration(NextGeneration(metadata_.newest(), metadata_.seat(),
                                 platform_.process.rng.Next() | 1, commands),
                  Entrance::From::kMaker);
}

void RecordDecider::EnterGeneration(const VersionPtr& first, Entrance::From from) {
  Saved saved = metadata_.ToSave();
  leases_.Save(saved);
  saved.consensus = Consensus::Join(metadata_.seat(), first);
  if (from == Entrance::From::kMaker) saved.consensus->vote = metadata_.seat();
  shard_.serving.Revoke();
  next_generation_ = Entrance{from, std::move(saved), ledger_};
}

}  // namespace clusterkit::record
