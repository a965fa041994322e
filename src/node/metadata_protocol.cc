#include "node/metadata_protocol.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/overloaded.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "clusterkit/failure_detector.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/job.h"
#include "membership/membership.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "membership/peers.h"
#include "metadata/bootstrap/arbitration.h"
#include "node/bootstrap_protocol.h"

namespace clusterkit::metadata {
MetadataProtocol::MetadataProtocol(const Parts& parts, Entrance entrance)
    : Part(parts),
      parts_(parts),
      ledger_(std::move(entrance.ledger)),
      metadata_(parts, entrance.saved, std::move(entrance.raft_driver),
                entrance.from == Entrance::From::kDisk),
      leases_(parts, metadata_, entrance.saved, entrance.from == Entrance::From::kDisk),
      status_(parts, metadata_, entrance.from != Entrance::From::kDisk),
      deferred_(std::move(entrance.deferred)) {
  if (!ledger_) ledger_.emplace();
  parts.membership.LiftBans();  // From now on the metadata says who is a member.
  if (entrance.from == Entrance::From::kMaker) metadata_.raft_driver().raft().Found();
}

// --- What peers say ------------------------------------------------------------------------------

bool MetadataProtocol::Hears(Link& link, const Message& message) {
  control_.reset();
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr) return true;
  if (heartbeat->record.empty()) {
    // A node that can keep metadata answers each message with one of its own.
    if (heartbeat->kind != Heartbeat::Kind::kPong || heartbeat->stamp == 0) return true;
    return refusals_.Add(link, Goodbye::Reason::kVersion,
                         "this cluster keeps metadata, and its new nodes must, too: upgrade the "
                         "node, and check CarriesRecord() of its Dialect and its StateStore");
  }
  control_ = DecodeControlMessage(heartbeat->record);
  const NodeId& sender = message.header.sender;
  if (!control_ ||
      (control_->report &&
       (control_->report->id.node != sender || control_->raft->from != control_->report->id)) ||
      !replication_.Unpack(*control_)) {
    return refusals_.Add(link, Goodbye::Reason::kProtocol, "a malformed note about the metadata");
  }
  if (!control_->knows_swaps) return refusals_.Add(link, Goodbye::Reason::kVersion, kPeerTooOld);
  replication_.OnMessage(sender, *control_);
  // A member that was reset still answers pings, and has to be replaced all the same.
  if (!control_->report) {
    if (!control_->raft) metadata_.Untrack(sender);
    return control_->knows_receiver;
  }
  return control_->raft->cluster == metadata_.applied().cluster ||
         HearsOtherCluster(link, *control_);
}

bool MetadataProtocol::HearsOtherCluster(Link& link, const ControlMessage& message) {
  const Raft::Message& said = *message.raft;
  const Version& own = metadata_.applied();
  const Generation& generation = metadata_.content().generation;
  const bool offered = said.commit != nullptr && said.commit->content->decides();
  const bool provisional = metadata_.content().phase == Content::Phase::kProvisional;
  if (offered && Outranks(*said.commit, own) && (provisional || !metadata_.ReachesMajority())) {
    // A node that has just started may be about to reach its voters.
    if (provisional || now_ - began_ >= options_.node_timeout)
      EnterGeneration(said.commit, Entrance::From::kPeer);
    return false;
  }
  // The peer will go over to this generation when it has heard this node.
  const bool behind = (said.cluster == generation.parent && said.committed <= generation.base) ||
                      (offered && Outranks(own, *said.commit));
  const bool has_not_shown = said.committed == Stamp();  // Its version is not durable yet.
  return !message.withholds && !behind && !has_not_shown && refusals_.AddForeign(link);
}

void MetadataProtocol::OnHeader(Link& /*link*/, const Message& message, bool current) {
  const Header& header = message.header;
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat != nullptr && heartbeat->kind == Heartbeat::Kind::kMeet &&
      metadata_.content().Find(header.sender) != nullptr) {
    metadata_.OnInvited(header.sender);
  }
  if (control_ && control_->report) {
    const Report* before = metadata_.ReportOf(header.sender);
    const bool released = before != nullptr && control_->report->releases > before->releases;
    controller_.OnReport(before, *control_->report);
    metadata_.OnMessage(header.sender, *control_);
    relay_.OnMessage(header.sender, *control_, [this](const Report* former, const Report& relayed) {
      controller_.OnReport(former, relayed);
      controller_.Wake();
    });
    health_publisher_.OnMessage(header.sender, *control_);
    health_subscriber_.OnMessage(header.sender, *control_);
    if (released && (leases_.NeedsAnswers() || leases_.HostedNeedAnswers()) && !HostIsStalled())
      parts_.heartbeats.Ping(header.sender);
    // In a sparse cluster the messages of nodes that do not vote wait for the periodic tick.
    if (controller_.settling() && (!metadata_.content().sparse || View().IsVoter(header.sender)))
      controller_.Wake();
  }
  participant_->OnHeader(header, control_ && control_->report ? &*control_->report : nullptr,
                         current);
  if (!current) return;
  table_.facts(header.sender).claim_digest = header.claim_digest;
  if (table_.Find(header.sender)->safe_writes != header.safe_writes) {
    table_.Edit(header.sender).safe_writes = header.safe_writes;
  }
  const KnownNode& sender = *table_.Find(header.sender);
  if (!sender.described && sender.details_digest == header.details_digest) {
    table_.Edit(sender.id).described = true;
    health_subscriber_.OnPlaced(sender.id);
  }
}

void MetadataProtocol::OnPong(const Header& header, const Heartbeat& /*pong*/, Instant sent) {
  probing_.OnRoundTrip(header.sender, now_ - sent);
  if (!control_) return;
  leases_.OnAnswer(*control_, sent);
  cluster_choice_.OnMandate(*control_, sent);
}

void MetadataProtocol::OnOtherCluster(const Link& link, const Hello& hello, bool trusted) {
  if (trusted || metadata_.content().Find(hello.sender) != nullptr)
    cluster_choice_.OnOtherCluster(*hello.seeds, link.remote_host);
}

// --- What happens here ---------------------------------------------------------------------------

void MetadataProtocol::OnLinked(const NodeId& peer) {
  // An operator has introduced this node to the peer.
  if (table_.Find(peer) == nullptr) return;
  if (!table_.Find(peer)->far && neighbours_.IsFar(peer)) neighbours_.Contact(peer);
  if (std::exchange(table_.facts(peer).met, std::nullopt) >= began_) metadata_.OnInvited(peer);
}

void MetadataProtocol::OnNodeRemoved(const NodeId& node) {
  metadata_.Untrack(node);
  leases_.Untrack(node);
  replication_.Untrack(node);
  health_publisher_.Untrack(node);
  health_subscriber_.Untrack(node);
  probing_.Untrack(node);
  relay_.Untrack(node);
}

void MetadataProtocol::OnNewJob() {
  participant_ = job_->Participate({metadata_, commands_, absences_});
  new_job_ = true;
}

bool MetadataProtocol::OnSaved() {
  metadata_.raft_driver().OnSaved();
  leases_.Wake();
  return true;
}

void MetadataProtocol::OnCron() {
  absences_.Update();
  metadata_.raft_driver().Wake();
  controller_.Wake();
  leases_.Wake();
  participant_->OnCron();
  neighbours_.OnCron();
  health_subscriber_.OnCron();
  cluster_choice_.OnCron();
  if (report_.requests.any() || HasHostedRequest()) {
    metadata_.raft_driver().TellVoters();
    relay_.AskController();
  }
  const bool strangers =
      table_.size() > metadata_.content().members.size() || !metadata_.admitted();
  if (!strangers) return;
  // A member that had no link to a removed process may meet it at a seed, just before its goodbye.
  // Its silence must not be reported as a failure.
  for (const NodeId& peer : parts_.membership.TakeLeft(table_)) {
    if (metadata_.content().Find(peer) == nullptr) projection_.Drop(peer, std::nullopt);
  }
  const std::vector<NodeId>& voters = View().voters();
  std::vector<NodeId> peers;  // Only a peer in trouble can have failed.
  std::ranges::set_union(table_.troubled(), voters, std::back_inserter(peers));
  for (const NodeId& peer : peers) {
    if (peer == table_.self_id() || table_.Find(peer)->far) continue;
    if (metadata_.content().Find(peer) == nullptr) {
      if (absences_.Failed(peer)) projection_.Drop(peer, std::nullopt);
    } else if (report_.requests.join && View().IsVoter(peer) && !HostIsStalled()) {
      // The voters hear requests only from nodes that they know.
      parts_.membership.Introduce(peer);
      if (!parts_.detector.PingOutstandingSince(peer)) parts_.heartbeats.Ping(peer);
    }
  }
}

void MetadataProtocol::Decide() {
  if (reset_ || next_generation_ || cluster_choice_.fresh_start()) return;
  for (const NodeId& peer : refusals_.Carry()) {
    const bool stranger = table_.Find(peer) != nullptr && metadata_.content().Find(peer) == nullptr;
    if (stranger) projection_.Drop(peer, std::nullopt);
  }
  probing_.Advance();
  if (probing_.ControllerHearsNoQuorum()) {
    metadata_.raft_driver().raft().StepDown(now_);
    metadata_.raft_driver().Wake();
  }
  const bool other_slots = participant_->TakeSlotChanges();
  const bool outdated = std::exchange(new_job_, false) || other_slots;
  if (outdated) projection_.Invalidate();
  if (metadata_.Advance() || outdated) Apply();
  Relink();
  health_subscriber_.Advance();
  leases_.Advance();
  cluster_choice_.Advance();
  AdvanceDeparture();
  UpdateReport(participant_->Decide());
  controller_.Advance(report_);
  metadata_.raft_driver().Advance();
  PublishStatus();
  replication_.Remember();
  health_publisher_.Advance(metadata_.content().sparse && neighbours_.votes());
  metadata_.raft_driver().Flush();
}

// Hosts take a controller for the sign that the health of far members is up to date.
void MetadataProtocol::PublishStatus() {
  std::optional<NodeId> controller = metadata_.raft_driver().raft().controller();
  const bool subscribes =
      metadata_.content().sparse && !neighbours_.votes() && metadata_.admitted();
  if (controller && subscribes && !health_subscriber_.InformedBy(*controller)) controller.reset();
  status_.Publish(controller, participant_->exporting(), leases_.hosted().hosting(),
                  cluster_choice_.other_cluster());
}

void MetadataProtocol::Relink() {
  for (const NodeId& peer : neighbours_.Advance()) {
    health_subscriber_.OnPlaced(peer);
    // What a peer said before it became far is out of date when it is near again.
    if (parts_.connections.Any(peer) != nullptr) continue;
    metadata_.Untrack(peer);
    replication_.Untrack(peer);
  }
}

void MetadataProtocol::Apply() {
  const RecordStatus* before = topology_.record().get();
  const bool was_member = before != nullptr && before->member;
  // The view names only voters that the table has, also while the table changes.
  if (before != nullptr) topology_.ShowMetadata(nullptr);
  forgets_lost_ = false;
  leases_.OnApplied();
  const std::vector<NodeId> concerned = neighbours_.OnApplied();
  // The other nodes hear of the commit in the next wave.
  if (metadata_.raft_driver().raft().role() == Raft::Role::kController) {
    for (const NodeId& node : concerned) metadata_.raft_driver().Tell(node);
  }
  projection_.Apply(*participant_);
  controller_.OnApplied();
  relay_.OnApplied();
  PublishStatus();
  const Departed* departed = metadata_.content().FindDeparted(table_.self_id());
  if (was_member && !metadata_.admitted()) commands_.Clear();
  if (was_member && departed != nullptr && !departed->retired && !parts_.departure.leaving()) {
    Emit(ForgottenByPeer{metadata_.applied().voters.ids.front().node, options_.forget_ban});
  }
  for (const Command& command : std::exchange(deferred_, {})) {
    const absl::Status status = Execute(command);
    if (!status.ok()) telemetry_.Tell({RecordEvent::Kind::kRefused, std::string(status.message())});
  }
}

bool MetadataProtocol::HasHostedRequest() const {
  const auto requests = [](const ReplicaReport& replica) {
    return replica.elect || replica.in_sync || replica.taken != nullptr;
  };
  return report_.hosting != nullptr && std::ranges::any_of(report_.hosting->replicas, requests);
}

void MetadataProtocol::UpdateReport(Requests requests) {
  // A worker that stops joins no group. But if the worker's disk was restored, only its readmission
  // lets the vote of its former storage id pass on.
  if (!options_.group || !parts_.departure.goes() || metadata_.recovering())
    requests.join = metadata_.RequestToJoin();
  const auto urgent = [](const Report& report) {
    return std::make_tuple(report.id, report.floor, report.covered, report.departs, report.leaves,
                           report.leads, report.hosting, report.unheard, report.owner,
                           report.expired_fences);
  };
  const auto before = urgent(report_);
  leases_.Describe(report_);
  report_.id = metadata_.id();
  report_.process = parts_.process.incarnation;
  participant_->Describe(report_);
  report_.max_voters = static_cast<uint64_t>(options_.max_voters);
  report_.departs = parts_.departure.goes();
  report_.leaves = parts_.departure.leaving();
  report_.recovering = metadata_.recovering();
  report_.carry_over = metadata_.carry_over();
  report_.has_arbiter = parts_.arbitration.enabled();
  const bool steered = report_.hosting != nullptr || report_.owner != nullptr;
  report_.unheard = relay_.Advance(steered || requests.any());
  if (requests == report_.requests && urgent(report_) == before) return;
  report_.requests = std::move(requests);
  controller_.Wake();
  metadata_.raft_driver().TellVoters();
  if (steered) relay_.AskController();
  if (report_.requests.elect && self().primary) metadata_.raft_driver().Tell(*self().primary);
}

std::unique_ptr<Protocol> MetadataProtocol::TakeSuccessor() {
  if (reset_) return parts_.protocol_after_reset(ledger_);
  if (const std::optional<FreshStart>& start = cluster_choice_.fresh_start()) {
    StartOver(parts_, *start);
    neighbours_.End();
    return std::make_unique<BootstrapProtocol>(parts_, *start);
  }
  if (!next_generation_) return nullptr;
  return std::make_unique<MetadataProtocol>(parts_, *std::move(next_generation_));
}

std::optional<ServeLease::Ends> MetadataProtocol::LeaseEnd() {
  if (participant_->standing().withholds_lease || leases_.ends().safe <= now_) return std::nullopt;
  const auto& [reads, serve, safe] = leases_.ends();
  const Instant limit = cluster_choice_.LeaseLimit();
  return ServeLease::Ends{std::min(reads, limit), std::min(serve, limit), std::min(safe, limit)};
}

// --- What this node says -------------------------------------------------------------------------

void MetadataProtocol::Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                                bool /*durable*/) {
  ControlMessage message;
  message.serial = ++parts_.process.messages;
  message.knows_swaps = true;
  message.report = report_;
  message.report->id = metadata_.id();
  metadata_.Address(message, peer);
  message.searches = neighbours_.searches();
  if (options_.group) message.clock = parts_.process.Clock();
  if (asked != nullptr)
    message.mandate = parts_.arbitration.MandateOf(metadata_.applied().cluster, now_);
  std::optional<ControlMessage> theirs;
  bool former_member = false;
  if (const KnownNode* node = table_.Find(peer)) {
    message.knows_receiver = true;
    heartbeat.known_claim_digest = table_.facts(node->id).claim_digest;
    const Report* report = metadata_.ReportOf(peer);
    if (asked != nullptr && report != nullptr) leases_.Back(*report, message);
  } else {
    // An unknown node gets the metadata only if it holds an older version of that metadata.
    if (asked != nullptr) theirs = DecodeControlMessage(asked->record);
    const Raft::Message* said = theirs && theirs->raft ? &*theirs->raft : nullptr;
    former_member = said != nullptr && (said->cluster == message.raft->cluster ||
                                        said->cluster == metadata_.content().generation.parent);
    const bool lags = former_member && said->committed < message.raft->committed;
    if (!lags) message.raft->commit = nullptr;
  }
  replication_.Pack(message, peer, theirs ? &*theirs : nullptr);
  health_publisher_.Complete(message, peer);
  health_subscriber_.Complete(message, peer);
  relay_.Complete(message, peer);
  if (metadata_.content().sparse && heartbeat.stamp != 0 &&
      (message.knows_receiver || former_member)) {
    heartbeat.gossip =
        neighbours_.GossipFor(peer, asked != nullptr && control_ && control_->searches);
  }
  heartbeat.withholds_lease = heartbeat.kind == Heartbeat::Kind::kPong && !message.backs;
  heartbeat.record = Encode(message);
}

Protocol::Questions MetadataProtocol::WhomToHear() const {
  Questions questions{(leases_.NeedsAnswers() && serving_.WantsLease(*topology_.View())) ||
                      leases_.HostedNeedAnswers()};
  questions.repeats = leases_.HostedNeedAnswers();
  // The view no longer shows an outgoing voter, but a lease may need its answer.
  if (const std::optional<VoterSwap>& swap = metadata_.applied().voters.swap)
    questions.others = {swap->outgoing.node};
  return questions;
}

// --- Questions -----------------------------------------------------------------------------------

const CopySet& MetadataProtocol::AcceptedSet() const {
  const ShardDescriptor* shard = metadata_.own_shard();
  return shard == nullptr ? no_set_ : shard->in_sync;
}

bool MetadataProtocol::AtRest() const {
  return metadata_.raft_driver().AtRest() && metadata_.admitted() && !report_.requests.any() &&
         participant_->standing().at_rest && controller_.AtRest() && !commands_.Awaited() &&
         !HasHostedRequest() && !leases_.HostedNeedAnswers();
}

Instant MetadataProtocol::NextDeadline() const {
  return std::min(probing_.NextDeadline(), NextPacedWork());
}

Instant MetadataProtocol::NextPacedWork() const {
  return std::min({metadata_.raft_driver().NextWave(), controller_.NextProposal(),
                   health_publisher_.NextWave()});
}

bool MetadataProtocol::OnlyProbe() {
  if (now_ >= NextPacedWork()) return false;
  probing_.Advance();
  return !probing_.ControllerHearsNoQuorum();
}

bool MetadataProtocol::AwaitsCommit() const {
  const Participant::Standing standing = participant_->standing();
  const bool takes_over = standing.takes_over && report_.requests.elect;
  return (commands_.Awaited() || standing.awaits_exports || takes_over) && status_.HasMajority();
}

void MetadataProtocol::Save(PersistentState& state) const {
  Saved saved = metadata_.ToSave();
  leases_.Save(saved);
  state.ledger = ledger_;
  // The next process begins as a bare node, which would take its saved slots for its own data.
  if (!metadata_.content().hosted.empty()) state.slots = SlotMap();
  state.record = Encode(std::move(saved));
}

void MetadataProtocol::Measure(Metrics::Gauges& gauges) const {
  gauges.campaigning = report_.requests.elect.has_value();
  gauges.abstaining = metadata_.recovering();
  const RecordStatus* status = topology_.record().get();
  if (status == nullptr) return;
  gauges.record_version = status->version;
  gauges.record_generation = status->generation;
  gauges.failures_survived = status->failures_survived;
  gauges.controller = status->controller == table_.self_id();
}

void MetadataProtocol::CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) {
  CLUSTERKIT_CHECK(IsSound(*metadata_.raft_driver().state().accepted));
  metadata_.ForEachReport([&](const Report& report) { CLUSTERKIT_CHECK(known(report.id.node)); });
}

// A newcomer that this voter has helped to admit would be left without a majority, so in a group it
// counts before it has spoken here.
bool MetadataProtocol::AnotherMayStay() const {
  const Content& content = options_.group ? *metadata_.newest().content : metadata_.content();
  return std::ranges::any_of(content.members, [this](const Member& other) {
    const Report* report = metadata_.ReportOf(other.id.node);
    const KnownNode* node = table_.Find(other.id.node);
    if (report == nullptr) {
      return options_.group && node != &self() &&
             (node == nullptr || (!node->far && node->health == Health::kOnline));
    }
    return !report->departs && metadata_.Reaches(other.id);
  });
}

// The controller may reach a majority that this node does not, and only with this node's vote.
bool MetadataProtocol::MayCommit() const {
  const std::optional<NodeId> controller = metadata_.raft_driver().raft().controller();
  const Member* other = controller ? metadata_.content().Find(*controller) : nullptr;
  return metadata_.ReachesMajority() ||
         (other != nullptr && other->id != metadata_.id() && metadata_.Reaches(other->id));
}

OwnDeparture::Ties MetadataProtocol::TiesOfMember() {
  const bool leaving = parts_.departure.leaving();
  auto [needs_membership, ties, needs_peers] = participant_->NeedsBeforeDeparture();
  if (needs_peers && AnotherMayStay()) needs_membership = ties.held = true;
  if (MayCommit()) {
    const bool another_stays = AnotherMayStay();
    const bool leaves = leaving && !needs_membership;
    if (leaves && another_stays)
      commands_.Add({MetadataCommand::Kind::kForget}, CommandQueue::From::kNode).IgnoreError();
    // One of two voters, or the only one, takes the majority with it.
    const auto needs_vote = [this](const Version& version) {
      return version.HasVoter(metadata_.id()) && version.voters.votes() <= 2;
    };
    const bool needed = leaves || needs_vote(*metadata_.raft_driver().state().accepted) ||
                        needs_vote(metadata_.applied());
    ties.held = ties.held || (another_stays && needed);
  } else {
    ties.held = false;  // Nothing that the node waits for could be committed.
  }
  // A voter that left all the same would count against the majority for good. The last members of a
  // group have nobody to pass their votes to, and stop as members.
  const Content& content = metadata_.content();
  if (leaving && (ties.held || !content.group) && content.members.size() > 1 &&
      metadata_.newest().HasVoter(metadata_.id())) {
    ties.obstacle.Update(absl::FailedPreconditionError(
        "this node still votes: check that a majority of the other voters runs, and leave again"));
  }
  return ties;
}

void MetadataProtocol::AdvanceDeparture() {
  const OwnDeparture& departure = parts_.departure;
  const bool leaving = departure.leaving();
  const bool tied = departure.goes() && metadata_.content().Find(table_.self_id()) != nullptr;
  job_->AdvanceDeparture(tied ? TiesOfMember() : OwnDeparture::Ties());
  if (leaving && !departure.leaving()) commands_.Withdraw(MetadataCommand::Kind::kForget);
}

absl::Status MetadataProtocol::Execute(const Command& command) {
  if (const auto* forget = std::get_if<command::Forget>(&command)) return Forget(forget->node);
  if (const auto* recover = std::get_if<command::Recover>(&command)) return Recover(recover->plan);
  if (std::holds_alternative<command::OverruleDataGuard>(command) && !options_.group) {
    if (std::optional<absl::Status> recovered = RecoverByOverrule()) return *recovered;
  }
  CLUSTERKIT_RETURN_IF_ERROR(participant_->Execute(command));
  if (const auto* reset = std::get_if<command::Reset>(&command)) Reset(reset->mode);
  if (std::holds_alternative<command::Failover>(command) && participant_->standing().takes_over &&
      !metadata_.ReachesMajority()) {
    neighbours_.Survey();
    telemetry_.Tell({RecordEvent::Kind::kRefused,
                     "a takeover needs a majority of the voters: if the others are gone for "
                     "good, overrule the data guard at this node"});
  }
  return absl::OkStatus();
}

absl::Status MetadataProtocol::Forget(const NodeId& node) {
  if (node == table_.self_id()) return absl::InvalidArgumentError("cannot forget myself");
  if (self().primary == node) {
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
void MetadataProtocol::Reset(ResetMode mode) {
  topology_.ShowMetadata(nullptr);
  parts_.peers.Disconnect();
  parts_.peers.RemoveAll();
  neighbours_.End();
  const ShardId before = self().shard;
  parts_.role.Reset(mode, [] {});
  if (self().shard == before) parts_.role.FoundShard();
  ledger_->voter = {};
  if (mode == ResetMode::kHard) ledger_.reset();
  reset_ = true;
}

// --- Recovery ------------------------------------------------------------------------------------

// kvserver's operators recover a cluster by a takeover, or by forgetting the lost voters, which
// they follow with an overrule.
std::optional<absl::Status> MetadataProtocol::RecoverByOverrule() {
  const bool takes_over = participant_->standing().takes_over;
  if ((!takes_over && !forgets_lost_) || metadata_.own_shard() == nullptr) return std::nullopt;
  Recovery recovery = AssessLosses();
  if (recovery.plan.lost_voters.empty())
    return takes_over ? std::optional(absl::OkStatus()) : std::nullopt;
  CLUSTERKIT_RETURN_IF_ERROR(Survey());
  std::erase_if(recovery.commands, [](const MetadataCommand& command) {
    return command.kind != MetadataCommand::Kind::kWaive;
  });
  if (takes_over)
    recovery.commands.push_back({MetadataCommand::Kind::kWaive, {}, table_.self_id()});
  MakeGeneration(recovery.commands);
  return absl::OkStatus();
}

const Report* MetadataProtocol::LastReportOf(const NodeId& node) const {
  if (node == table_.self_id()) return &report_;
  return table_.Find(node)->far ? nullptr : metadata_.ReportOf(node);
}

Recovery MetadataProtocol::AssessLosses() const {
  const Content& content = *metadata_.newest().content;
  Survivors survivors;
  absl::btree_map<NodeId, MemberId> survived;
  for (const Member& member : content.members) {
    const KnownNode* node = table_.Find(member.id.node);
    if (node == nullptr) continue;
    if (node->health != Health::kOnline && (!node->far || health_subscriber_.informed())) continue;
    // A member that has not spoken yet may have everything.
    Survivor survivor{member.id, member.shard, 0, {{}, 0, /*synced=*/true}};
    if (node == &self()) {
      const ReplicationStatus& own = job_->data().replication;
      survivor = {metadata_.id(), member.shard, own.copy, own.progress};
    } else if (const Report* report = node->far ? nullptr : metadata_.ReportOf(node->id)) {
      survivor = {report->id, member.shard, report->copy, table_.facts(node->id).progress};
    }
    survivors.push_back(survivor);
    survived.emplace(node->id, survivor.id);
  }
  const auto heard = [this](const NodeId& id) { return LastReportOf(id); };
  for (const Replica& replica : content.hosted) {
    const auto& [node, shard] = replica.id;
    if (!survived.contains(node)) continue;
    // A replica that no in-sync set names may be so new that its node has never opened it. An open
    // set admits any replica, but vouches for none.
    const CopySet& set = content.Find(shard)->in_sync;
    const bool in_sync = set.open() ? heard(node) == nullptr : set.AdmitsCopyAt(node);
    Survivor survivor{survived.at(node), shard, 0, {{}, 0, in_sync}};
    if (const ReplicaReport* report = ReportOf(replica.id, heard)) {
      survivor.copy = report->copy;
      survivor.progress = {report->history, report->offset, report->synced};
      survivor.unverified = report->unverified;
    }
    survivors.push_back(survivor);
  }
  return metadata::PlanRecovery(metadata_.newest(), survivors);
}

absl::StatusOr<RecoveryPlan> MetadataProtocol::PlanRecovery() {
  if (metadata_.own_shard() == nullptr) {
    return absl::FailedPreconditionError("this node is no member: ask a member of the cluster");
  }
  RecoveryPlan plan = AssessLosses().plan;
  if (!plan.empty() && parts_.arbitration.enabled()) return ArbiterNeedsNoRecovery();
  // A version that takes this node's vote away does not come here before it is committed.
  const Raft& raft = metadata_.raft_driver().raft();
  if (!plan.lost_voters.empty() || raft.controller()) return plan;
  for (const MemberId& voter : metadata_.newest().voters) {
    if (raft.AcceptedBy(voter) <= raft.state().accepted->stamp) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("there is no controller, and node ", voter.node.ToHex(),
                     " holds a later version of the metadata: ask that node"));
  }
  return plan;
}

// A member may hold a later version than this node, or have lost its data.
absl::Status MetadataProtocol::Survey() {
  if (!neighbours_.Survey()) {
    return absl::UnavailableError(absl::StrCat(
        "this node is asking all ", metadata_.content().members.size(),
        " members what they hold: try again in ", absl::FormatDuration(options_.node_timeout)));
  }
  // A node that has restarted speaks before it has opened its copies, which may be the freshest.
  const auto heard = [this](const NodeId& id) { return LastReportOf(id); };
  for (const auto& lost : AssessLosses().plan.shards) {
    for (const NodeId& id : metadata_.index().NodesOf(lost.id)) {
      const Replica* replica = metadata_.newest().content->hosted.Find(ReplicaId{id, lost.id});
      const KnownNode* node = table_.Find(id);
      if (replica == nullptr || node == nullptr || node->health != Health::kOnline || node->far ||
          ReportOf(replica->id, heard) != nullptr)
        continue;
      return absl::UnavailableError(absl::StrCat(
          "node ", clusterkit::Describe(node->client),
          " is still opening its data: try again soon, or stop that node if its disk hangs"));
    }
  }
  return absl::OkStatus();
}

absl::Status MetadataProtocol::Recover(const RecoveryPlan& plan) {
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

void MetadataProtocol::MakeGeneration(const std::vector<MetadataCommand>& commands) {
  EnterGeneration(
      NextGeneration(metadata_.newest(), metadata_.id(), parts_.process.rng.Next() | 1, commands),
      Entrance::From::kMaker);
}

void MetadataProtocol::EnterGeneration(const VersionPtr& first, Entrance::From from) {
  Saved saved = metadata_.ToSave();
  leases_.Save(saved);
  saved.raft = Raft::Join(metadata_.id(), first);
  if (from == Entrance::From::kMaker) saved.raft->vote = metadata_.id();
  serving_.Revoke();
  next_generation_ = Entrance{from, std::move(saved), ledger_};
}

}  // namespace clusterkit::metadata
