// These are the host's commands. Each command checks everything first, so an error changes nothing.

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "membership/job_details.h"
#include "node/core/impl.h"

namespace clusterkit {

absl::Status NodeCore::Impl::Run(Instant now, absl::FunctionRef<absl::Status()> change) {
  Begin(now);
  CLUSTERKIT_RETURN_IF_ERROR(change());
  Settle();
  outbox_.HurrySave();  // The caller may wait for the effects of its command.
  return absl::OkStatus();
}

absl::Status NodeCore::Impl::Execute(const Command& command, Instant now) {
  return Run(now, [&] { return protocol_->Execute(command); });
}

absl::Status NodeCore::Impl::RunMove(Instant now,
                                     absl::FunctionRef<absl::Status(SlotTransfers&)> change) {
  if (bare_ == nullptr) return RefuseSlotCommand(process_.options);
  return Run(now, [&] { return change(bare_->parts().moves); });
}

absl::Status NodeCore::Impl::Meet(const Endpoint& bus, Instant now) {
  return Run(now, [&] { return peers_.Meet(bus); });
}

absl::Status NodeCore::Impl::KillLinks(const NodeId& peer, LinksWith which, Instant now) {
  return Run(now, [&] { return connections_.Kill(peer, which); });
}

absl::Status NodeCore::Impl::BeginExport(const SlotSet& slots, const NodeId& to, Instant now) {
  return RunMove(now, [&](SlotTransfers& moves) { return moves.BeginExport(slots, to); });
}

absl::Status NodeCore::Impl::BeginImport(const SlotSet& slots, const NodeId& from, Instant now) {
  return RunMove(now, [&](SlotTransfers& moves) { return moves.BeginImport(slots, from); });
}

absl::Status NodeCore::Impl::EndMigration(const SlotSet& slots, Instant now) {
  return RunMove(now, [&](SlotTransfers& moves) { return moves.EndMigration(slots); });
}

absl::Status NodeCore::Impl::MoveSlots(const SlotSet& slots, const NodeId& to, Instant now) {
  return RunMove(now, [&](SlotTransfers& moves) { return moves.Move(slots, to); });
}

absl::Status NodeCore::Impl::CancelMove(Instant now) {
  return RunMove(now, [&](SlotTransfers& moves) { return moves.Cancel(); });
}

absl::Status NodeCore::Impl::AddSlots(const SlotSet& slots, Instant now) {
  return Execute(command::AddSlots{slots}, now);
}

absl::Status NodeCore::Impl::RemoveSlots(const SlotSet& slots, Instant now) {
  return Execute(command::RemoveSlots{slots}, now);
}

absl::Status NodeCore::Impl::CompleteImport(const SlotSet& slots, Instant now) {
  return Execute(command::CompleteImport{slots}, now);
}

absl::Status NodeCore::Impl::FinishImport(const SlotSet& slots, Instant now) {
  return Execute(command::FinishImport{slots}, now);
}

absl::Status NodeCore::Impl::Recover(const RecoveryPlan& plan, Instant now) {
  return Execute(command::Recover{plan}, now);
}

absl::Status NodeCore::Impl::BindSlots(const SlotSet& slots, const NodeId& owner, Instant now) {
  return Execute(command::BindSlots{slots, owner}, now);
}

absl::Status NodeCore::Impl::Forget(const NodeId& node, Instant now) {
  return Execute(command::Forget{node}, now);
}

absl::Status NodeCore::Impl::Reset(ResetMode mode, Instant now) {
  return Execute(command::Reset{mode}, now);
}

absl::Status NodeCore::Impl::OverruleDataGuard(Instant now) {
  return Execute(command::OverruleDataGuard{}, now);
}

bool NodeCore::Impl::BumpEpoch(Instant now) { return Execute(command::BumpEpoch{}, now).ok(); }

absl::Status NodeCore::Impl::Replicate(const NodeId& primary, Instant now) {
  Begin(now);
  if (bare_ == nullptr) return RefuseSlotCommand(process_.options);
  if (primary == table().self_id()) return absl::InvalidArgumentError("cannot replicate myself");
  if (process_.options.voting == Voting::kWitness) {
    return absl::FailedPreconditionError("a witness cannot be a replica");
  }
  const KnownNode* node = table().Find(primary);
  if (node == nullptr) return absl::NotFoundError(absl::StrCat("unknown node ", primary.ToHex()));
  if (node->role == Role::kReplica) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", primary.ToHex(), " is a replica, not a primary"));
  }
  if (node->voting == Voting::kWitness) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", primary.ToHex(), " is a witness, which has no data to replicate"));
  }
  if (self().primary == primary) {
    bare_->parts().shard.copy_exit.Follow(std::nullopt);
    return absl::OkStatus();
  }
  if (table().OwnsSlots()) {
    return absl::FailedPreconditionError(
        absl::StrCat("this node owns ", table().OwnSlots().Count(), " slots"));
  }
  return Execute(command::Replicate{primary}, now);
}

absl::Status NodeCore::Impl::SetConfigEpoch(Epoch epoch, Instant now) {
  Begin(now);
  if (table().size() > 1) {
    return absl::FailedPreconditionError(
        absl::StrCat("this node knows ", table().size() - 1, " others"));
  }
  if (self().config_epoch.value != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("the config epoch is ", self().config_epoch.value, " already"));
  }
  if (epoch > topology_.epoch().value() &&
      epoch.value - topology_.epoch().value().value > CurrentEpoch::kStep) {
    return absl::InvalidArgumentError(absl::StrCat("epoch ", epoch.value, " is more than ",
                                                   CurrentEpoch::kStep, " above the current one, ",
                                                   topology_.epoch().value().value));
  }
  return Execute(command::SetConfigEpoch{epoch}, now);
}

absl::Status NodeCore::Impl::Failover(FailoverMode mode, Instant now) {
  Begin(now);
  // A takeover needs no votes, so nothing else keeps a node that has left from claiming slots.
  if (process_.gone) return absl::FailedPreconditionError("this node has stopped");
  if (IsPrimary()) return absl::FailedPreconditionError("this node is a primary");
  const KnownNode* primary = self().primary ? table().Find(*self().primary) : nullptr;
  if (primary == nullptr) return absl::NotFoundError("the primary of this node is not known");
  const bool reachable =
      primary->health != Health::kFail && connections_.Any(primary->id) != nullptr;
  if (mode == FailoverMode::kCatchUp && !reachable) {
    return absl::UnavailableError(
        absl::StrCat("primary ", primary->id.ToHex(), " has failed or is not connected"));
  }
  return Execute(command::Failover{mode, primary->id}, now);
}

absl::Status NodeCore::Impl::Depart(Departure kind, absl::Duration at_most, Instant now) {
  Begin(now);
  if (process_.gone) return absl::FailedPreconditionError("this node has stopped");
  CLUSTERKIT_RETURN_IF_ERROR(job_->Depart(kind, at_most));
  Settle();
  return absl::OkStatus();
}

void NodeCore::Impl::SetOwnDetails(const NodeDetails& details) {
  if (details == self().details || !topology_.table().Edit(table().self_id()).SetDetails(details))
    return;
  telemetry_.Emit(NodeDetailsChanged{NodeDetailsChanged::Cause::kCommand, table().self_id(),
                                     ProgramsPart(details)});
}

absl::Status NodeCore::Impl::Announce(const JobDetails& details, Instant now) {
  if (details == process_.job_details) return absl::OkStatus();
  Begin(now);
  const NodeDetails told = ToWire(process_.options.details, details);
  CLUSTERKIT_RETURN_IF_ERROR(told.Validate());
  process_.job_details = details;
  SetOwnDetails(told);
  heartbeats_.Announce();
  Settle();
  return absl::OkStatus();
}

absl::Status NodeCore::Impl::Reconfigure(const Options& options, Instant now) {
  Begin(now);
  if (absl::Status status = options.Validate(); !status.ok()) return status;
  CLUSTERKIT_RETURN_IF_ERROR(CheckCarried(options, process_.store));
  if (options.cluster_name != process_.options.cluster_name ||
      options.max_nodes != process_.options.max_nodes ||
      options.max_first_frame_bytes != process_.options.max_first_frame_bytes ||
      options.max_frame_bytes != process_.options.max_frame_bytes ||
      options.max_link_queue_bytes != process_.options.max_link_queue_bytes ||
      options.redis_peers != process_.options.redis_peers ||
      options.group != process_.options.group ||
      options.seed != process_.options.seed) {
    return absl::InvalidArgumentError(
        "name, seed, redis_peers, group, and limits of nodes, frames and queues are fixed at the "
        "start");
  }
  if (options.voting == Voting::kWitness && service_ == nullptr &&
      (!IsPrimary() || table().OwnsSlots() || !job_->data().open_slots->HasNoMarks())) {
    return absl::FailedPreconditionError("voting: a witness owns no slots and follows nobody");
  }
  const NodeDetails details = ToWire(options.details, process_.job_details);
  CLUSTERKIT_RETURN_IF_ERROR(details.Validate());
  // A host that is no longer announced is learned anew.
  Endpoint bus = options.bus.host != process_.options.bus.host ? options.bus : self().bus;
  bus.port = options.bus.port;
  Endpoint client =
      options.client.host != process_.options.client.host ? options.client : self().client;
  client.port = options.client.port;
  addresses_.Set(table().self_id(), bus, client, AddressChanged::Cause::kCommand);
  if (options.voting != process_.options.voting) {
    telemetry_.Emit(VotingChanged{table().self_id(), process_.options.voting, options.voting});
  }
  SetOwnDetails(details);
  process_.options = options;
  KnownNode& me = topology_.table().Edit(table().self_id());
  me.no_failover = options.no_failover;
  me.safe_writes = options.safe_writes;
  me.replica_priority = options.replica_priority;
  outbox_.Save(/*sync=*/me.voting != options.voting);
  me.voting = options.voting;
  heartbeats_.Announce();
  Settle();
  return absl::OkStatus();
}

}  // namespace clusterkit
