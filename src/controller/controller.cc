#include "controller/controller.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/sweep.h"
#include "clusterkit/failure_detector.h"
#include "membership/heartbeats.h"
#include "membership/job.h"
#include "metadata/pace.h"
#include "metadata/stored_ids.h"
#include "view/zone.h"

namespace clusterkit::metadata {

Controller::Controller(const Parts& parts, MetadataStore& metadata, const Absences& absences,
                       const Relay& relay)
    : Part(parts),
      process_(parts.process),
      detector_(parts.detector),
      heartbeats_(parts.heartbeats),
      metadata_(metadata),
      absences_(absences),
      relay_(relay),
      health_(parts, metadata, absences, relay),
      failover_(parts, metadata, health_),
      placement_(parts, metadata, absences, health_),
      assigner_(parts, metadata, health_),
      tokens_(parts, metadata) {}

void Controller::OnApplied() {
  const Content& content = metadata_.content();
  if (voters_changed_.first != content.voters_at) voters_changed_ = {content.voters_at, now_};
  if (removed_.first != content.removed_at) removed_ = {content.removed_at, now_};
  applied_at_ = now_;
  Wake();
}

void Controller::OnReport(const Report* before, const Report& report) {
  if (metadata_.raft_driver().raft().role() != Raft::Role::kController) return;
  const auto state = [](const Report& of) {
    return std::tuple(of.process, of.departs, of.leaves, of.hosting != nullptr);
  };
  const bool same = before != nullptr && state(*before) == state(report);
  if (!same || before->copy != report.copy) renewed_.insert(report.id.node);
  if (report.owner != nullptr &&
      (!same || before->owner == nullptr || *before->owner != *report.owner ||
       before->expired_fences != report.expired_fences))
    Wake();
  const bool hosts = report.hosting != nullptr || (before != nullptr && before->hosting != nullptr);
  if (!hosts || (same && *before->hosting == *report.hosting)) return;
  failover_.OnReport(report.id.node);
  Wake();
}

void Controller::Advance(const Report& own) {
  put_off_ = false;
  Raft& raft = metadata_.raft_driver().raft();
  if (!raft.MayPropose() || !metadata_.raft_driver().durable() || !metadata_.admitted()) return;
  if (raft.state().committed->stamp != metadata_.applied().stamp) return;
  own_ = &own;
  // A failed node sends no request, so each change of the view has the controller look again.
  if ((!metadata_.content().hosted.empty() || metadata_.content().group) &&
      std::exchange(view_version_, View().version()) != View().version())
    Wake();
  if (now_ < next_proposal_at_) {
    put_off_ = awake_ || own.requests.any() || !metadata_.requesting().empty();
    return;
  }
  const std::vector<const Report*> requesting = Requesting();
  if (!std::exchange(awake_, false) && requesting.empty()) return;
  next_proposal_at_ = now_ + ProposalPause(metadata_.content());
  // What this node has proposed in an earlier term may never have been committed.
  if (std::exchange(term_, raft.state().term) != raft.state().term) {
    edits_.reset();
    metadata_.ForEachReport([this](const Report& report) { renewed_.insert(report.id.node); });
    failover_.LookAnew();
    health_.Restart();
    placement_.Restart();
    assigner_.Restart();
    tokens_.Restart();
  }
  Proposal proposal(metadata_.applied());
  if (metadata_.content().phase == Content::Phase::kProvisional) {
    if (LeasesAreOver(voters_changed_.second)) proposal.Edit().phase = Content::Phase::kInForce;
  } else {
    must_go_ = own.departs;
    // A shard without data may forget its in-sync set when its primary has a new copy. This comes
    // first, because the requests below may begin to move slots to that shard.
    renewed_.insert(table_.self_id());
    for (const NodeId& id : std::exchange(renewed_, {})) {
      const Member* member = proposal.content().members.Find(id);
      if (member == nullptr) continue;
      OpenIdleSet(*member, proposal);
      // A node that has restarted speaks before it counts as online, or is readmitted.
      if (Heard(*member) == nullptr) renewed_.insert(id);
    }
    ApplyRequests(requesting, proposal);
    Reconcile(proposal);
    if (ResignsAsSlow(proposal)) return metadata_.raft_driver().Wake();
    if (!proposal.content().short_promises) proposal.Edit().short_promises = true;
    if (!proposal.changes_voters() && !PassVoteOn(proposal)) ChooseVoters(proposal);
    Tidy(proposal);
  }
  metadata_.raft_driver().Wake();
  if (!proposal.changed() || !raft.MayPropose()) return;
  NoteAddresses(proposal);
  proposal.Edit().mark = DrawMark(process_);
  const Version next{metadata_.applied().cluster, metadata_.applied().stamp, proposal.voters(),
                     proposal.Take()};
  // Only a false peer can have brought an epoch so far that no node would read this version.
  if (IsSound(next, metadata_.content(), &metadata_.index()))
    raft.Propose(next.voters, next.content);
}

void Controller::Reconcile(Proposal& proposal) {
  const auto reached = [&](const NodeId& node) -> const Report* {
    const Member* member = proposal.content().Find(node);
    if (member == nullptr) return nullptr;
    const Report* relayed = relay_.ReportOf(node);
    return relayed != nullptr && relayed->id == member->id ? relayed : Heard(*member);
  };
  if (proposal.content().group) {
    if (tokens_.Advance(reached, proposal)) assigner_.Advance(reached, proposal);
    return;
  }
  placement_.NoteBackup(proposal);
  const HostReport* settings = placement_.Settings(reached);
  if (settings == nullptr) return;
  const auto heard = [&](const NodeId& node) {
    return health_.HasFailed(node) ? nullptr : reached(node);
  };
  health_.Advance(heard, proposal);
  placement_.Advance(*settings, failover_.Advance(heard, proposal), heard, proposal);
}

// A slow controller would be slow to commit its own verdict, so its successor does that. But a
// verdict on one link is committed first, because the successor may be the link's other end, and
// would blame itself. A node that is elected again may be the only one that can be, and stays.
bool Controller::ResignsAsSlow(const Proposal& proposal) {
  const bool commits_first = health_.probations().RestsOnOneLink(table_.self_id());
  const Content& judged = commits_first ? metadata_.content() : proposal.content();
  if (!judged.IsOnProbation(table_.self_id())) return false;
  const auto is_other = [this](const MemberId& voter) {
    return voter != metadata_.id() && metadata_.Reaches(voter);
  };
  if (!metadata_.applied().voters.IsQuorum(is_other) ||
      now_ - resigned_at_ < health::kTimeoutsToRetry * options_.node_timeout)
    return false;
  resigned_at_ = now_;
  metadata_.raft_driver().raft().Resign(now_);
  return true;
}

const Report* Controller::Heard(const Member& member) const {
  if (!metadata_.Reaches(member.id)) return nullptr;
  return member.id.node == table_.self_id() ? own_ : metadata_.ReportOf(member.id.node);
}

// --- Requests ------------------------------------------------------------------------------------

std::vector<const Report*> Controller::Requesting() const {
  std::vector<const Report*> requesting = relay_.Requesting();
  if (own_->requests.any()) requesting.push_back(own_);
  for (const NodeId& peer : metadata_.requesting()) {
    const Report* report = metadata_.ReportOf(peer);
    if (metadata_.Reaches(report->id) && relay_.ReportOf(peer) == nullptr)
      requesting.push_back(report);
  }
  return requesting;
}

void Controller::ApplyRequests(const std::vector<const Report*>& requesting, Proposal& proposal) {
  const auto admitted = [&](const Report* report) {
    const Member* member = proposal.content().Find(report->id.node);
    return member != nullptr && member->id == report->id;
  };
  // Exports and sets come first, because commands and elections are judged by them.
  for (const Report* report : requesting) {
    const Requests& requests = report->requests;
    if (requests.join) {
      const KnownNode& node = *table_.Find(report->id.node);
      proposal.Join({report->id, {}, node.bus, node.client, node.voting == Voting::kWitness},
                    *requests.join, options_.max_nodes);
    }
    if (!admitted(report)) continue;
    if (requests.in_sync) proposal.SetInSync(*report, *requests.in_sync);
    if (requests.exports) proposal.SetExports(report->id.node, *requests.exports);
  }
  for (const Report* report : requesting) {
    const Requests& requests = report->requests;
    if (!admitted(report)) continue;
    if (requests.elect && MayElect(*report, *requests.elect, proposal.content()))
      proposal.Elect(*requests.elect);
    if (!requests.command || !proposal.IsDue(report->id.node, *requests.command)) continue;
    if (requests.command->kind == MetadataCommand::Kind::kForget &&
        !Unseat(requests.command->node, proposal))
      continue;
    proposal.Execute(report->id.node, WithReplicaId(*requests.command, proposal.content()));
  }
}

bool Controller::MayElect(const Report& sender, const ElectRequest& request,
                          const Content& content) {
  const ShardDescriptor& shard = *content.ShardOf(sender.id.node);
  if (request.cause == ElectRequest::Cause::kHandOver) {
    return sender.id.node == shard.primary && content.ShardOf(request.candidate) == &shard;
  }
  if (request.candidate != sender.id.node) return false;
  const KnownNode* primary = table_.Find(shard.primary);
  if (request.cause > ElectRequest::Cause::kPrimaryAsked || primary == nullptr) return true;
  if (primary == &self()) return job_->data().missing;
  // This node cannot check the word of a replica whose primary it does not hear.
  if (request.cause == ElectRequest::Cause::kPrimaryAsked && primary->health != Health::kOnline)
    return true;
  // A primary that only this node still hears gets no lease.
  const auto reporters = static_cast<int>(detector_.Reporters(View(), shard.primary, now_).size());
  return primary->health == Health::kFail || reporters >= View().Quorum() ||
         table_.facts(shard.primary).data_missing;
}

// --- Voters --------------------------------------------------------------------------------------

bool Controller::LeasesAreOver(Instant since) const {
  absl::Duration longest = options_.ServeLease();
  if (now_ < since + SurelyOver(longest)) return false;
  metadata_.ForEachReport([&](const Report& report) { longest = std::max(longest, report.lease); });
  return now_ >= since + SurelyOver(longest);
}

// Two changes apart, lists may have majorities without a common voter. So a list changes only when
// no lease rests on the list before it.
bool Controller::MayChangeVoters(const Proposal& proposal) const {
  if (proposal.changes_voters()) return false;
  if (LeasesAreOver(voters_changed_.second)) return true;
  const auto covered = [this](const Member& member) {
    const Report* report = Heard(member);
    if (report != nullptr) return report->covered >= voters_changed_.first;
    return detector_.ProcessGone(member.id.node);
  };
  return LeasesAreOver(removed_.second) &&
         std::ranges::all_of(metadata_.content().members, covered);
}

bool Controller::Unseat(const NodeId& node, Proposal& proposal) {
  if (!proposal.Votes(node)) return true;
  must_go_ = must_go_ || node == table_.self_id();
  if (node == table_.self_id() || !MayChangeVoters(proposal)) return false;
  const VoterList voters = proposal.voters();
  const MemberId id = *std::ranges::find(voters, node, &MemberId::node);
  if (voters.swap && !voters.swap->Has(id)) return false;  // ChooseVoters() ends the swap first.
  // A list of two would lose its majority for good with either disk.
  const Member* spare = voters.size() == 3 ? SpareToSwapIn(proposal) : nullptr;
  // A spare that has just died would hold a worker up for several leases of its grace period.
  const bool doubtful = spare != nullptr && proposal.content().group && probe_ &&
                        table_.facts(spare->id.node).answered_ping_of < probe_->second;
  if (doubtful && spare_pinged_at_ < probe_->second) {
    heartbeats_.Ping(spare->id.node);
    spare_pinged_at_ = now_;
  }
  if (doubtful && now_ - spare_pinged_at_ < options_.StallTimeout()) return false;
  if (!ChangeVoters(voters.Without(id), proposal)) return false;
  if (spare == nullptr || doubtful) return true;
  // The two other voters have just answered, and are a quorum of the swap too.
  proposal.SetVoters(voters.Swapping(id, spare->id));
  return false;
}

const Member* Controller::SpareToSwapIn(const Proposal& proposal) {
  const Content& content = proposal.content();
  const Member* best = nullptr;
  health::Condition of_best = health::Condition::kAway;
  for (const Member& member : content.members) {
    const Report* report = Heard(member);
    if (report == nullptr || report->departs || proposal.voters().Has(member.id)) continue;
    const health::Condition condition =
        health_.ConditionOfVoter(member.id.node, /*ready=*/true, content);
    if (condition == health::Condition::kHealthy) return &member;
    if (condition >= of_best) continue;
    best = &member;
    of_best = condition;
  }
  return best;
}

// A list without a living majority would commit nothing, not even its own repair. A voter may have
// died unnoticed, so a majority of the new list first has to accept a version that changes nothing.
// Other nodes pass commits on, but no proposals, so that majority also has to answer a ping.
bool Controller::ChangeVoters(VoterList voters, Proposal& proposal) {
  // A greater majority could outvote one that serves behind a broken link, so it needs the answer
  // of each sitting voter that has not failed.
  const auto enough = [&](auto counts) {
    const auto consents = [&](const MemberId& voter) {
      return counts(voter) || health_.AbsenceOf(voter.node).failed;
    };
    const bool grows = voters.size() / 2 > proposal.voters().size() / 2 &&
                       !(voters.swap && health_.AbsenceOf(voters.swap->outgoing.node).failed);
    return voters.IsQuorum(counts) && (!grows || std::ranges::all_of(proposal.voters(), consents));
  };
  if (!enough([this](const MemberId& voter) { return metadata_.Reaches(voter); })) return false;
  if (!probe_ || now_ - probe_->second > options_.node_timeout) {
    // Pings need this node's own links. If it cannot open them, another voter has to do this.
    const auto is_mute = [this](const MemberId& voter) {
      return voter != metadata_.id() && metadata_.Reaches(voter) &&
             table_.facts(voter.node).answered_ping_of < probe_->second;
    };
    if (probe_ && !voters.IsQuorum(std::not_fn(is_mute))) {
      probe_.reset();
      metadata_.raft_driver().raft().Resign(now_);
      return false;
    }
    probe_ = {metadata_.applied().stamp.number + 1, now_};
    proposal.Edit();
    for (const MemberId& voter : voters) heartbeats_.Ping(voter.node);
  }
  const auto answered = [this](const MemberId& voter) {
    return voter == metadata_.id() ||
           (metadata_.Reaches(voter) &&
            metadata_.raft_driver().raft().AcceptedBy(voter).number >= probe_->first &&
            table_.facts(voter.node).answered_ping_of >= probe_->second);
  };
  if (metadata_.applied().stamp.number < probe_->first || !enough(answered)) return false;
  probe_.reset();
  proposal.SetVoters(std::move(voters));
  return true;
}

bool Controller::IsReady(const Member& member) const {
  if (member.id == metadata_.id()) return true;
  const Report* report = Heard(member);
  const Raft& raft = metadata_.raft_driver().raft();
  // In a sparse cluster a node is in no hurry to save a version, until it votes.
  const NodeId& id = member.id.node;
  return report != nullptr &&
         (metadata_.content().sparse ? raft.Informed(id) : raft.UpToDate(id)) == member.id;
}

bool Controller::LacksSpare(const Proposal& proposal) const {
  return std::ranges::none_of(proposal.content().members, [&](const Member& member) {
    const Report* report = Heard(member);
    return report != nullptr && !report->departs && !proposal.Votes(member.id.node);
  });
}

// The controller cannot remove itself, so it resigns. If it is the only voter, it first adds its
// successor. Of two nodes the primary votes, so that the cluster survives the loss of the replica.
// Returns whether the list is left alone for that.
bool Controller::PassVoteOn(Proposal& proposal) {
  const Content& content = proposal.content();
  const auto serves = [&](const NodeId& id) {
    const ShardDescriptor* shard = content.ShardOf(id);
    return shard != nullptr && shard->primary == id && !shard->slots.Empty();
  };
  const bool lone = content.max_voters < 3 || content.members.size() < 3;
  if (!must_go_ && (!lone || serves(table_.self_id()))) return false;
  if (!MayChangeVoters(proposal)) return true;
  const Member* transferee = nullptr;
  for (const Member& member : content.members) {
    const Report* report = Heard(member);
    if (report == nullptr || report == own_ || report->departs) continue;
    if (!must_go_ && !serves(member.id.node)) continue;
    if (transferee == nullptr || proposal.voters().Has(member.id)) transferee = &member;
  }
  if (transferee == nullptr) return false;
  const VoterList& voters = proposal.voters();
  if (voters.Has(transferee->id)) {
    // A worker refuses requests while its slots move, so no election may hold that move up. But
    // a list of two would lose its majority for good if this node were killed amid the move.
    if (content.group && own_->departs && serves(table_.self_id()) && voters.size() > 2)
      return false;
    // Requests that were granted above are committed first.
    if (!proposal.changed()) metadata_.raft_driver().raft().Resign(now_);
  } else if (voters.size() > 1) {
    return false;
  } else if (IsReady(*transferee)) {
    ChangeVoters(voters.With(transferee->id), proposal);
  }
  return true;
}

// Of many members a slice stands beside the voters, and the next one when that has none to offer.
void Controller::ChooseVoters(Proposal& proposal) {
  const VoterList& voters = proposal.voters();
  const SharedList<Member>& members = proposal.content().members;
  const bool one_departs = std::ranges::any_of(voters, [&](const MemberId& voter) {
    const Report* report = Heard(*members.Find(voter.node));
    return report != nullptr && report->departs;
  });
  std::vector<Contender> contenders;
  const auto contend = [&](const Member& member) {
    const bool votes = proposal.Votes(member.id.node);
    const NodeHealth::Absence absence = health_.AbsenceOf(member.id.node);
    if (absence.lasting && !votes) return;
    // One of only three voters stays until its successor has come.
    if ((absence.stopped || absence.gone) && (!votes || voters.size() > 3)) return;
    // A worker that is gone will not return, so beside it a successor would be one more node that
    // the majority needs. Nor must a voter that this node misses keep another voter from leaving:
    // a majority without this node would end with that voter anyway.
    const bool blocks = one_departs && absences_.Failed(member.id.node);
    if (proposal.content().group && (absence.gone || (blocks && LacksSpare(proposal)))) return;
    const KnownNode* node = table_.Find(member.id.node);
    const Report* report = Heard(member);
    // A voter that is merely behind must not go, or it would come back and go again without end.
    const bool ready =
        votes ? report != nullptr : IsReady(member) && (report == nullptr || !report->departs);
    Contender& contender = contenders.emplace_back(Contender{
        member.id, {}, health_.ConditionOfVoter(member.id.node, ready, proposal.content())});
    if (node == nullptr) return;
    contender.host = node->bus.host;
    contender.zone = ZoneKey(node->details);
  };
  for (const MemberId& voter : voters) contend(*members.Find(voter.node));
  const uint64_t most = proposal.content().max_voters;
  size_t looked_at = 0;
  for (; looked_at < members.size() && contenders.size() < std::min(most, kMaxMembers) + kSlice;
       ++looked_at) {
    const Member& member = members.At((first_spare_ + looked_at) % members.size());
    if (!proposal.Votes(member.id.node)) contend(member);
  }
  // No disk keeps a member's zone, so after a restart a dead voter would pass for a zone of its
  // own.
  const auto forfeits_vote = [this](const MemberId& voter) {
    return health_.AbsenceOf(voter.node).gone &&
           (absences_.Replaced(voter.node) || !table_.Find(voter.node)->described);
  };
  const bool failed_return =
      !proposal.content().group && std::ranges::none_of(voters, forfeits_vote);
  const VoterPolicy policy{.max_voters = most, .failed_return = failed_return};
  const auto next = NextVoters(voters, contenders, metadata_.id(), policy);
  if (!next) {
    first_spare_ += looked_at;
  } else if (MayChangeVoters(proposal)) {
    ChangeVoters(*next, proposal);
  }
}

// --- Members and settings ------------------------------------------------------------------------

void Controller::NoteAddresses(Proposal& proposal) {
  const std::optional<uint64_t> since = std::exchange(edits_, table_.edits());
  std::optional<std::vector<NodeId>> edited = since ? table_.EditedSince(*since) : std::nullopt;
  for (const NodeId& id : edited ? *std::move(edited) : table_.Ids()) {
    const KnownNode* node = table_.Find(id);
    const Member* noted = proposal.content().members.Find(id);
    if (node == nullptr || noted == nullptr) continue;
    const bool witness = node->voting == Voting::kWitness;
    if (noted->bus == node->bus && noted->client == node->client && noted->witness == witness)
      continue;
    Member& member = *proposal.Edit().members.Find(id);
    member.bus = node->bus;
    member.client = node->client;
    member.witness = witness;
  }
}

void Controller::OpenIdleSet(const Member& member, Proposal& proposal) const {
  const Report* report = Heard(member);
  if (report != nullptr && report->copy != 0) proposal.OpenIdleSet({member.id.node, report->copy});
}

// These changes are not urgent, so each proposal looks at a slice of the members.
void Controller::Tidy(Proposal& proposal) {
  const SharedList<Member>& members = proposal.content().members;
  std::vector<NodeId> gone;
  for (size_t left = std::min(members.size(), kSlice); left > 0; --left) {
    const Member& member = members.At(next_tidied_++ % members.size());
    if (health_.AbsenceOf(member.id.node).gone) gone.push_back(member.id.node);
    OpenIdleSet(member, proposal);
  }
  std::ranges::sort(gone);
  for (const NodeId& node : gone) {
    if (!proposal.Votes(node) && !proposal.HoldsData(node)) proposal.Remove(node, /*retired=*/true);
  }
  const auto agrees = [this](const Member& member) {
    const Report* report = Heard(member);
    return report == nullptr || report->max_voters == own_->max_voters;
  };
  if (proposal.content().max_voters != own_->max_voters && std::ranges::all_of(members, agrees))
    proposal.Edit().max_voters = own_->max_voters;
  const bool sparse = proposal.content().sparse;
  const size_t most = options_.max_mesh_nodes - (sparse ? options_.max_mesh_nodes / 4 : 0);
  if (sparse != (proposal.content().members.size() > most)) proposal.Edit().sparse = !sparse;
}

}  // namespace clusterkit::metadata
