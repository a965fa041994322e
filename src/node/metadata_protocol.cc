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

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "bare_node/gossip/switch_protocol.h"
#include "bare_node/own_role.h"
#include "bare_node/slot_transfers.h"
#include "base/check.h"
#include "base/overloaded.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "clusterkit/failure_detector.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/membership.h"
#include "membership/outbox.h"
#include "membership/peers.h"
#include "metadata/bootstrap/arbitration.h"
#include "node/bootstrap_protocol.h"

namespace clusterkit::metadata {
MetadataProtocol::MetadataProtocol(const Parts& parts, Entrance entrance)
    : Part(parts),
      parts_(parts),
      shard_(parts.shard),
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
    const std::optional<ElectRequest>& request = control_->report->requests.elect;
    if (request) candidacy_.OnSuccessorRequest(header, *request);
    // In a sparse cluster the messages of nodes that do not vote wait for the periodic tick.
    if (controller_.settling() && (!metadata_.content().sparse || View().IsVoter(header.sender)))
      controller_.Wake();
  }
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
  if (self().primary != header.sender) return;
  shard_.copy_exit.OnPrimarySaid(header.left_out);
  if (header.open_slots && header.role == Role::kPrimary) {
    table_.facts(header.sender).open_slots = *header.open_slots;
  }
  candidacy_.OnPrimaryHeader(header);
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

void MetadataProtocol::OnBody(Link& link, const Message& message) {
  const Header& header = message.header;
  const Overloaded dispatch{
      [&](const StandRequest& body) {
        if (self().primary != header.sender) return;
        if (!body.catch_up) return candidacy_.OnStandRequest(header);
        candidacy_.OnHandover(
            shard_.handover.Begin(header.sender, /*force=*/false, /*anyway=*/false, now_));
      },
      [&](const PauseRequest& body) {
        parts_.effects.Carry(
            shard_.handover.OnPauseRequest(header, body, parts_.role.HandoverSituation()));
      },
      [&](const SlotMoveStep& body) {
        SlotMarks::Reply reply = shard_.slot_marks.OnStep(header.sender, body, table_);
        parts_.effects.Carry(reply);
        if (!reply.due.Empty()) commands_.FinishImport(reply.due).IgnoreError();
        parts_.outbox.Send(link, std::move(reply.answer));
      },
      [&](const SlotMoveAnswer& body) { parts_.moves.OnAnswer(header, body); },
      [](const auto& /*of_release_0_1*/) {}};
  std::visit(dispatch, message.body);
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
  commands_.OnCron();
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
  const bool released = projection_.TakeReleases();
  const bool unhides = commands_.EndHiding() || released;
  if (unhides) projection_.Invalidate();
  if (metadata_.Advance() || unhides) Apply();
  Relink();
  health_subscriber_.Advance();
  leases_.Advance();
  cluster_choice_.Advance();
  Requests requests;
  DecideOwnPart(requests);
  UpdateReport(std::move(requests));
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
  status_.Publish(controller, exports_.exporting(), leases_.hosted().hosting(),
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
  const Projection::Outcome outcome =
      projection_.Apply({candidacy_.begins_history(), commands_.move_cause()});
  if (outcome.elected) candidacy_.OnWon();
  if (outcome.successor) commands_.OnLastSlotTaken(*outcome.successor);
  controller_.OnApplied();
  relay_.OnApplied();
  PublishStatus();
  const Departed* departed = metadata_.content().FindDeparted(table_.self_id());
  if (was_member && !metadata_.admitted()) commands_.Clear();
  if (was_member && departed != nullptr && !departed->retired && !shard_.handover.leaving()) {
    Emit(ForgottenByPeer{metadata_.applied().voters.ids.front().node, options_.forget_ban});
  }
  for (const Command& command : std::exchange(deferred_, {})) {
    const absl::Status status = Execute(command);
    if (!status.ok()) telemetry_.Tell({RecordEvent::Kind::kRefused, std::string(status.message())});
  }
}

void MetadataProtocol::DecideOwnPart(Requests& requests) {
  candidacy_.OnHandover(shard_.handover.AdvanceReplica(parts_.role.HandoverSituation()));
  AdvanceDeparture();
  parts_.effects.Carry(shard_.slot_marks.Advance(table_, View(), now_));
  in_sync_.Guard(Confirmed());
  // A slot that moved without its data would lose safe writes, and nothing would say so.
  if (!shard_.data_guard.active()) parts_.moves.Advance(Confirmed());
  requests.elect = candidacy_.Advance(/*own_place=*/in_sync_.Advance());
  // A worker that stops joins no group. But if the worker's disk was restored, only its readmission
  // lets the vote of its former storage id pass on.
  if (!options_.group || !shard_.handover.goes() || metadata_.recovering())
    requests.join = metadata_.RequestToJoin();
  if (metadata_.admitted()) requests.in_sync = shard_.copy_sets.proposed();
  exports_.Advance();
  requests.exports = exports_.request();
  // A slot that an operator gives away right after its export must not count as seized.
  const std::optional<MetadataCommand> command = commands_.Advance();
  if (!exports_.pending() || (command && command->kind != MetadataCommand::Kind::kGiveSlots))
    requests.command = command;
}

bool MetadataProtocol::HasHostedRequest() const {
  const auto requests = [](const ReplicaReport& replica) {
    return replica.elect || replica.in_sync || replica.taken != nullptr;
  };
  return report_.hosting != nullptr && std::ranges::any_of(report_.hosting->replicas, requests);
}

void MetadataProtocol::UpdateReport(Requests requests) {
  const auto urgent = [](const Report& report) {
    return std::make_tuple(report.id, report.floor, report.covered, report.departs, report.leaves,
                           report.leads, report.hosting, report.unheard, report.owner,
                           report.expired_fences);
  };
  const auto before = urgent(report_);
  leases_.Describe(report_);
  report_.id = metadata_.id();
  report_.process = parts_.process.incarnation;
  report_.copy = shard_.copy.status().copy;
  report_.max_voters = static_cast<uint64_t>(options_.max_voters);
  report_.departs = shard_.handover.goes();
  report_.leaves = shard_.handover.leaving();
  report_.hosting = parts_.process.host;
  report_.recovering = metadata_.recovering();
  report_.owner = parts_.process.owner;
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
  if (reset_) return std::make_unique<SwitchProtocol>(parts_, ledger_, Saved());
  if (const std::optional<FreshStart>& start = cluster_choice_.fresh_start()) {
    StartOver(parts_, *start);
    neighbours_.End();
    return std::make_unique<BootstrapProtocol>(parts_, *start);
  }
  if (!next_generation_) return nullptr;
  return std::make_unique<MetadataProtocol>(parts_, *std::move(next_generation_));
}

std::optional<ServeLease::Ends> MetadataProtocol::LeaseEnd() {
  if (candidacy_.WithholdsLease() || exports_.calls_off() || leases_.ends().safe <= now_)
    return std::nullopt;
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
  Questions questions{(leases_.NeedsAnswers() && (table_.OwnsSlots() || options_.group)) ||
                      leases_.HostedNeedAnswers()};
  questions.repeats = leases_.HostedNeedAnswers();
  // The view no longer shows an outgoing voter, but a lease may need its answer.
  if (const std::optional<VoterSwap>& swap = metadata_.applied().voters.swap)
    questions.others = {swap->outgoing.node};
  return questions;
}

// --- Questions -----------------------------------------------------------------------------------

bool MetadataProtocol::AtRest() const {
  return metadata_.raft_driver().AtRest() && metadata_.admitted() && !report_.requests.any() &&
         candidacy_.AtRest() && controller_.AtRest() && !commands_.Awaited() &&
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
  const bool takes_over = candidacy_.takes_over() && report_.requests.elect;
  return (commands_.Awaited() || exports_.pending() || takes_over) && status_.HasMajority();
}

void MetadataProtocol::Save(PersistentState& state) const {
  Saved saved = metadata_.ToSave();
  leases_.Save(saved);
  state.ledger = ledger_;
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

// A copy that is not in sync yet counts too, because this node may have the only complete copy, and
// its disk may not come back.
bool MetadataProtocol::HostedMayHandOver() const {
  const Content& content = metadata_.content();
  return std::ranges::any_of(content.hosted, [&](const Member& other) {
    const ShardDescriptor& shard = *content.Find(other.shard);
    const Report* report = metadata_.ReportOf(NodeOf(other));
    return shard.primary == ReplicaAt(table_.self_id(), shard.id) && report != nullptr &&
           !report->departs && metadata_.Reaches(report->id) && !shard.in_sync.open() &&
           (shard.in_sync.AdmitsCopyAt(other.id.node) ||
            (other.filling && !other.leaving && content.HasData(shard)));
  });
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

// Members that stop together need their leases, and so the voters, until all have finished their
// work.
bool MetadataProtocol::WaitsForReleases() const {
  const Content& content = metadata_.content();
  if (!content.group) return false;
  const bool votes = metadata_.newest().HasVoter(metadata_.id());
  return std::ranges::any_of(content.members, [&](const Member& member) {
    if (content.Find(member.shard)->slots.Empty()) return false;
    if (member.id == metadata_.id()) return true;
    return votes && metadata_.Reaches(member.id) && metadata_.ReportOf(member.id.node)->departs;
  });
}

void MetadataProtocol::AdvanceDeparture() {
  const Content& content = metadata_.content();
  const bool member = content.Find(table_.self_id()) != nullptr;
  const bool hosts =
      shard_.handover.leaving() && !metadata_.index().HostedBy(table_.self_id()).empty();
  bool held = false;
  // The controller may reach a majority that this node does not, and only with this node's vote.
  const auto may_commit = [this] {
    const std::optional<NodeId> controller = metadata_.raft_driver().raft().controller();
    const Member* other = controller ? metadata_.content().Find(*controller) : nullptr;
    return metadata_.ReachesMajority() ||
           (other != nullptr && other->id != metadata_.id() && metadata_.Reaches(other->id));
  };
  if (shard_.handover.goes() && member && may_commit()) {
    const bool another_stays = AnotherMayStay();
    // The view of a member hides released slots before the controller has freed them.
    const bool releases = content.group && !content.ShardOf(table_.self_id())->slots.Empty();
    const bool leaves = shard_.handover.leaving() && !table_.OwnsSlots() && !releases && !hosts &&
                        (IsPrimary() || parts_.role.MayDropCopy());
    if (leaves && another_stays)
      commands_.Add({MetadataCommand::Kind::kForget}, CommandQueue::From::kNode).IgnoreError();
    // One of two voters, or the only one, takes the majority with it.
    const Version& newest = *metadata_.raft_driver().state().accepted;
    const auto needs_vote = [this](const Version& version) {
      return version.HasVoter(metadata_.id()) && version.voters.votes() <= 2;
    };
    held = another_stays &&
           (leaves || releases || needs_vote(newest) || needs_vote(metadata_.applied()));
    held = held || HostedMayHandOver() || WaitsForReleases();
  }
  // A voter that left all the same would count against the majority for good. The last members of a
  // group have nobody to pass their votes to, and stop as members.
  const bool votes = (held || !content.group) && member && content.members.size() > 1 &&
                     metadata_.newest().HasVoter(metadata_.id());
  const bool leaving = shard_.handover.leaving();
  parts_.role.AdvanceDeparture({held, /*copy_released=*/!member, votes, hosts});
  if (leaving && !shard_.handover.leaving()) commands_.Withdraw(MetadataCommand::Kind::kForget);
}

absl::Status MetadataProtocol::Execute(const Command& command) {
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
          telemetry_.Tell({RecordEvent::Kind::kRefused,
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

absl::Status MetadataProtocol::Forget(const NodeId& node) {
  if (node == table_.self_id()) return absl::InvalidArgumentError("cannot forget myself");
  // A node with replicas follows a primary only as a remnant of the bootstrap, without its data.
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
absl::Status MetadataProtocol::Reset(ResetMode mode) {
  candidacy_.OnHandover(shard_.handover.GiveUp());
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
  return absl::OkStatus();
}

// --- Recovery ------------------------------------------------------------------------------------

// kvserver's operators recover a cluster by a takeover, or by forgetting the lost voters, which
// they follow with an overrule.
absl::Status MetadataProtocol::Overrule() {
  const bool prepared = candidacy_.takes_over() || forgets_lost_;
  // The takeover, or an overrule at another node, may have done everything already.
  if (!prepared && !shard_.data_guard.active() && in_sync_.recorded().tainted)
    return absl::OkStatus();
  if (!prepared || metadata_.own_shard() == nullptr) return shard_.data_guard.Overrule();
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

const Report* MetadataProtocol::LastReportOf(const NodeId& node) const {
  if (node == table_.self_id()) return &report_;
  return table_.Find(node)->far ? nullptr : metadata_.ReportOf(node);
}

Recovery MetadataProtocol::AssessLosses() const {
  Survivors survivors;
  for (const Member& member : metadata_.newest().content->members) {
    const KnownNode* node = table_.Find(member.id.node);
    if (node == nullptr) continue;
    if (node->health != Health::kOnline && (!node->far || health_subscriber_.informed())) continue;
    // A member that has not spoken yet may have everything.
    Survivor survivor{member.id, 0, {{}, 0, /*synced=*/true}};
    if (node == &self()) {
      survivor = {metadata_.id(), shard_.copy.status().copy, shard_.copy.progress()};
    } else if (const Report* report = node->far ? nullptr : metadata_.ReportOf(node->id)) {
      survivor = {report->id, report->copy, table_.facts(node->id).progress};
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
        set.open() ? heard(NodeOf(member)) == nullptr : set.AdmitsCopyAt(member.id.node);
    Survivor survivor{{member.id.node, survived->second.id.storage_id}, 0, {{}, 0, in_sync}};
    if (const ReplicaReport* report = ReportOf(member, heard)) {
      survivor.copy = report->copy;
      survivor.progress = {report->history, report->offset, report->synced};
      survivor.unverified = report->unverified;
    }
    survivors.emplace(member.id.node, survivor);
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
  shard_.serving.Revoke();
  next_generation_ = Entrance{from, std::move(saved), ledger_};
}

}  // namespace clusterkit::metadata
