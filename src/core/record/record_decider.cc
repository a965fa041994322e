#include "core/record/record_decider.h"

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
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/overloaded.h"
#include "clusterkit/failure_detector.h"
#include "core/effect_runner.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_role.h"
#include "core/record/switching_decider.h"
#include "core/seeds/founding_decider.h"
#include "core/slot_transfers.h"
#include "engine/membership/membership.h"
#include "engine/seeds/arbitration.h"

namespace clusterkit::record {
RecordDecider::RecordDecider(const Platform& platform, Entrance entrance)
    : Part(platform),
      platform_(platform),
      shard_(platform.shard),
      ledger_(std::move(entrance.ledger)),
      metadata_(platform, entrance.saved, std::move(entrance.agreement),
                entrance.from == Entrance::From::kDisk),
      leases_(platform, metadata_, entrance.saved, entrance.from == Entrance::From::kDisk),
      status_(platform, metadata_, entrance.from != Entrance::From::kDisk),
      deferred_(std::move(entrance.deferred)) {
  if (!ledger_) ledger_.emplace();
  platform.membership.LiftBans();  // From now on the metadata says who is a member.
  if (entrance.from == Entrance::From::kMaker) metadata_.agreement().consensus().Found();
}

// --- What peers say ------------------------------------------------------------------------------

bool RecordDecider::Hears(Link& link, const Message& message) {
  note_.reset();
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr) return true;
  if (heartbeat->record.empty()) {
    // A node that can keep metadata answers each note with one of its own.
    if (heartbeat->kind != Heartbeat::Kind::kPong || heartbeat->stamp == 0) return true;
    return refusals_.Add(link, Goodbye::Reason::kVersion,
                         "this cluster keeps metadata, and its new nodes must, too: upgrade the "
                         "node, and check CarriesRecord() of its Dialect and its StateStore");
  }
  note_ = DecodeNote(heartbeat->record);
  const NodeId& sender = message.header.sender;
  if (!note_ ||
      (note_->report &&
       (note_->report->seat.node != sender || note_->consensus->from != note_->report->seat)) ||
      !replication_.Unpack(*note_)) {
    return refusals_.Add(link, Goodbye::Reason::kProtocol, "a malformed note about the metadata");
  }
  if (!note_->knows_swaps) return refusals_.Add(link, Goodbye::Reason::kVersion, kPeerTooOld);
  replication_.OnNote(sender, *note_);
  // A member that was reset still answers pings, and has to be replaced all the same.
  if (!note_->report) {
    if (!note_->consensus) metadata_.Untrack(sender);
    return note_->knows_receiver;
  }
  return note_->consensus->cluster == metadata_.applied().cluster ||
         HearsOtherCluster(link, *note_);
}

bool RecordDecider::HearsOtherCluster(Link& link, const Note& note) {
  const Consensus::Note& said = *note.consensus;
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
  return !note.withholds && !behind && !has_not_shown && refusals_.AddForeign(link);
}

void RecordDecider::OnHeader(Link& /*link*/, const Message& message, bool current) {
  const Header& header = message.header;
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat != nullptr && heartbeat->kind == Heartbeat::Kind::kMeet &&
      metadata_.content().Find(header.sender) != nullptr) {
    metadata_.OnInvited(header.sender);
  }
  if (note_ && note_->report) {
    const Report* before = metadata_.ReportOf(header.sender);
    const bool released = before != nullptr && note_->report->releases > before->releases;
    controller_.OnReport(before, *note_->report);
    metadata_.OnNote(header.sender, *note_);
    relay_.OnNote(header.sender, *note_, [this](const Report* former, const Report& relayed) {
      controller_.OnReport(former, relayed);
      controller_.Wake();
    });
    health_publisher_.OnNote(header.sender, *note_);
    health_subscriber_.OnNote(header.sender, *note_);
    if (released && (leases_.NeedsAnswers() || leases_.HostedNeedAnswers()) && !HostIsStalled())
      platform_.heartbeats.Ping(header.sender);
    const std::optional<ElectRequest>& request = note_->report->requests.elect;
    if (request) candidacy_.OnSuccessorRequest(header, *request);
    // In a sparse cluster the cron does for the notes of all other nodes.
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

void RecordDecider::OnPong(const Header& header, const Heartbeat& /*pong*/, Instant sent) {
  probing_.OnRoundTrip(header.sender, now_ - sent);
  if (!note_) return;
  leases_.OnAnswer(*note_, sent);
  allegiance_.OnMandate(*note_, sent);
}

void RecordDecider::OnOtherCluster(const Link& link, const Hello& hello, bool trusted) {
  if (trusted || metadata_.content().Find(hello.sender) != nullptr)
    allegiance_.OnOtherCluster(*hello.seeds, link.remote_host);
}

void RecordDecider::OnBody(Link& link, const Message& message) {
  const Header& header = message.header;
  const Overloaded dispatch{
      [&](const StandRequest& body) {
        if (self().primary != header.sender) return;
        if (!body.catch_up) return candidacy_.OnStandRequest(header);
        candidacy_.OnHandover(
            shard_.handover.Begin(header.sender, /*force=*/false, /*anyway=*/false, now_));
      },
      [&](const PauseRequest& body) {
        platform_.effects.Carry(
            shard_.handover.OnPauseRequest(header, body, platform_.role.HandoverSituation()));
      },
      [&](const SlotMoveStep& body) {
        SlotMarks::Reply reply = shard_.slot_marks.OnStep(header.sender, body, table_);
        platform_.effects.Carry(reply);
        if (!reply.due.Empty()) commands_.FinishImport(reply.due).IgnoreError();
        platform_.outbox.Send(link, std::move(reply.answer));
      },
      [&](const SlotMoveAnswer& body) { platform_.moves.OnAnswer(header, body); },
      [](const auto& /*of_release_0_1*/) {}};
  std::visit(dispatch, message.body);
}

// --- What happens here ---------------------------------------------------------------------------

void RecordDecider::OnLinked(const NodeId& peer) {
  // An operator has introduced this node to the peer.
  if (table_.Find(peer) == nullptr) return;
  if (!table_.Find(peer)->far && neighbours_.IsFar(peer)) neighbours_.Contact(peer);
  if (std::exchange(table_.facts(peer).met, std::nullopt) >= began_) metadata_.OnInvited(peer);
}

void RecordDecider::OnNodeRemoved(const NodeId& node) {
  metadata_.Untrack(node);
  leases_.Untrack(node);
  replication_.Untrack(node);
  health_publisher_.Untrack(node);
  health_subscriber_.Untrack(node);
  probing_.Untrack(node);
  relay_.Untrack(node);
}

bool RecordDecider::OnSaved() {
  metadata_.agreement().OnSaved();
  leases_.Wake();
  return true;
}

void RecordDecider::OnCron() {
  absences_.Update();
  metadata_.agreement().Wake();
  controller_.Wake();
  leases_.Wake();
  commands_.OnCron();
  neighbours_.OnCron();
  health_subscriber_.OnCron();
  allegiance_.OnCron();
  if (report_.requests.any() || HasHostedRequest()) {
    metadata_.agreement().TellVoters();
    relay_.AskController();
  }
  const bool strangers =
      table_.size() > metadata_.content().members.size() || !metadata_.admitted();
  if (!strangers) return;
  // A member that had no link to a removed process may meet it at a seed, just before its goodbye.
  // Its silence must not be reported as a failure.
  for (const NodeId& peer : platform_.membership.TakeLeft(table_)) {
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
      platform_.membership.Introduce(peer);
      if (!platform_.detector.PingOutstandingSince(peer)) platform_.heartbeats.Ping(peer);
    }
  }
}

void RecordDecider::Decide() {
  if (reset_ || next_generation_ || allegiance_.fresh_start()) return;
  for (const NodeId& peer : refusals_.Carry()) {
    const bool stranger = table_.Find(peer) != nullptr && metadata_.content().Find(peer) == nullptr;
    if (stranger) projection_.Drop(peer, std::nullopt);
  }
  probing_.Advance();
  if (probing_.ControlsDeaf()) {
    metadata_.agreement().consensus().StepDown(now_);
    metadata_.agreement().Wake();
  }
  const bool released = projection_.TakeReleases();
  const bool unhides = commands_.EndHiding() || released;
  if (unhides) projection_.Doubt();
  if (metadata_.Advance() || unhides) Apply();
  Relink();
  health_subscriber_.Advance();
  leases_.Advance();
  allegiance_.Advance();
  Requests requests;
  DecideOwnPart(requests);
  UpdateReport(std::move(requests));
  controller_.Advance(report_);
  metadata_.agreement().Advance();
  PublishStatus();
  replication_.Remember();
  health_publisher_.Advance(metadata_.content().sparse && neighbours_.votes());
  metadata_.agreement().Flush();
}

// Hosts take a controller for the sign that the health of far members is up to date.
void RecordDecider::PublishStatus() {
  std::optional<NodeId> controller = metadata_.agreement().consensus().controller();
  const bool subscribes =
      metadata_.content().sparse && !neighbours_.votes() && metadata_.admitted();
  if (controller && subscribes && !health_subscriber_.InformedBy(*controller)) controller.reset();
  status_.Publish(controller, exports_.exporting(), leases_.hosted().hosting(),
                  allegiance_.other_cluster());
}

void RecordDecider::Relink() {
  for (const NodeId& peer : neighbours_.Advance()) {
    health_subscriber_.OnPlaced(peer);
    // What a peer said before it became far is out of date when it is near again.
    if (platform_.connections.Any(peer) != nullptr) continue;
    metadata_.Untrack(peer);
    replication_.Untrack(peer);
  }
}

void RecordDecider::Apply() {
  const RecordStatus* before = topology_.record().get();
  const bool was_member = before != nullptr && before->member;
  // The view names only voters that the table has, also while the table changes.
  if (before != nullptr) topology_.ShowRecord(nullptr);
  forgets_lost_ = false;
  leases_.OnApplied();
  const std::vector<NodeId> concerned = neighbours_.OnApplied();
  // The other nodes hear of the commit in the next wave.
  if (metadata_.agreement().consensus().role() == Consensus::Role::kController) {
    for (const NodeId& node : concerned) metadata_.agreement().Tell(node);
  }
  const Projection::Outcome outcome =
      projection_.Apply({candidacy_.begins_history(), commands_.move_cause()});
  if (outcome.elected) candidacy_.OnWon();
  if (outcome.heir) commands_.OnLastSlotTaken(*outcome.heir);
  controller_.OnApplied();
  relay_.OnApplied();
  PublishStatus();
  const Departed* departed = metadata_.content().FindDeparted(table_.self_id());
  if (was_member && !metadata_.admitted()) commands_.Clear();
  if (was_member && departed != nullptr && !departed->retired && !shard_.handover.leaving()) {
    Emit(ForgottenByPeer{metadata_.applied().voters.seats.front().node, options_.forget_ban});
  }
  for (const Command& command : std::exchange(deferred_, {})) {
    const absl::Status status = Execute(command);
    if (!status.ok()) journal_.Tell({RecordEvent::Kind::kRefused, std::string(status.message())});
  }
}

void RecordDecider::DecideOwnPart(Requests& requests) {
  candidacy_.OnHandover(shard_.handover.AdvanceReplica(platform_.role.HandoverSituation()));
  AdvanceDeparture();
  platform_.effects.Carry(shard_.slot_marks.Advance(table_, View(), now_));
  in_sync_.Guard(Confirmed());
  // A slot that moved without its data would lose safe writes, and nothing would say so.
  if (!shard_.data_guard.active()) platform_.moves.Advance(Confirmed());
  requests.elect = candidacy_.Advance(/*own_place=*/in_sync_.Advance());
  // A worker that stops joins no group. But if the worker's disk was restored, only its readmission
  // lets the vote of its former life pass on.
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

bool RecordDecider::HasHostedRequest() const {
  const auto requests = [](const ReplicaReport& replica) {
    return replica.elect || replica.in_sync || replica.taken != nullptr;
  };
  return report_.hosting != nullptr && std::ranges::any_of(report_.hosting->replicas, requests);
}

void RecordDecider::UpdateReport(Requests requests) {
  const auto urgent = [](const Report& report) {
    return std::make_tuple(report.seat, report.floor, report.covered, report.departs, report.leaves,
                           report.leads, report.hosting, report.unheard, report.owner,
                           report.drained);
  };
  const auto before = urgent(report_);
  leases_.Describe(report_);
  report_.seat = metadata_.seat();
  report_.process = platform_.process.incarnation;
  report_.copy = shard_.copy.status().copy;
  report_.max_voters = static_cast<uint64_t>(options_.max_voters);
  report_.departs = shard_.handover.goes();
  report_.leaves = shard_.handover.leaving();
  report_.hosting = platform_.process.host;
  report_.recovering = metadata_.recovering();
  report_.owner = platform_.process.owner;
  report_.heritage = metadata_.heritage();
  report_.has_arbiter = platform_.arbitration.enabled();
  const bool steered = report_.hosting != nullptr || report_.owner != nullptr;
  report_.unheard = relay_.Advance(steered || requests.any());
  if (requests == report_.requests && urgent(report_) == before) return;
  report_.requests = std::move(requests);
  controller_.Wake();
  metadata_.agreement().TellVoters();
  if (steered) relay_.AskController();
  if (report_.requests.elect && self().primary) metadata_.agreement().Tell(*self().primary);
}

std::unique_ptr<Decider> RecordDecider::TakeSuccessor() {
  if (reset_) return std::make_unique<SwitchingDecider>(platform_, ledger_, Saved());
  if (const std::optional<FreshStart>& start = allegiance_.fresh_start()) {
    StartOver(platform_, *start);
    neighbours_.End();
    return std::make_unique<FoundingDecider>(platform_, *start);
  }
  if (!next_generation_) return nullptr;
  return std::make_unique<RecordDecider>(platform_, *std::move(next_generation_));
}

std::optional<ServeLease::Ends> RecordDecider::LeaseEnd() {
  if (candidacy_.WithholdsLease() || exports_.calls_off() || leases_.ends().safe <= now_)
    return std::nullopt;
  const auto& [reads, serve, safe] = leases_.ends();
  const Instant limit = allegiance_.LeaseLimit();
  return ServeLease::Ends{std::min(reads, limit), std::min(serve, limit), std::min(safe, limit)};
}

// --- What this node says -------------------------------------------------------------------------

void RecordDecider::Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                             bool /*durable*/) {
  Note note;
  note.serial = ++platform_.process.notes;
  note.knows_swaps = true;
  note.report = report_;
  note.report->seat = metadata_.seat();
  metadata_.Address(note, peer);
  note.searches = neighbours_.searches();
  if (options_.group) note.clock = platform_.process.Clock();
  if (asked != nullptr)
    note.mandate = platform_.arbitration.MandateOf(metadata_.applied().cluster, now_);
  std::optional<Note> theirs;
  bool former_member = false;
  if (const KnownNode* node = table_.Find(peer)) {
    note.knows_receiver = true;
    heartbeat.known_claim_digest = table_.facts(node->id).claim_digest;
    const Report* report = metadata_.ReportOf(peer);
    if (asked != nullptr && report != nullptr) leases_.Back(*report, note);
  } else {
    // An unknown node gets the metadata only if it holds an older version of that metadata.
    if (asked != nullptr) theirs = DecodeNote(asked->record);
    const Consensus::Note* said = theirs && theirs->consensus ? &*theirs->consensus : nullptr;
    former_member = said != nullptr && (said->cluster == note.consensus->cluster ||
                                        said->cluster == metadata_.content().generation.parent);
    const bool lags = former_member && said->committed < note.consensus->committed;
    if (!lags) note.consensus->commit = nullptr;
  }
  replication_.Pack(note, peer, theirs ? &*theirs : nullptr);
  health_publisher_.Complete(note, peer);
  health_subscriber_.Complete(note, peer);
  relay_.Complete(note, peer);
  if (metadata_.content().sparse && heartbeat.stamp != 0 &&
      (note.knows_receiver || former_member)) {
    heartbeat.gossip = neighbours_.GossipFor(peer, asked != nullptr && note_ && note_->searches);
  }
  heartbeat.withholds_lease = heartbeat.kind == Heartbeat::Kind::kPong && !note.backs;
  heartbeat.record = Encode(note);
}

Decider::Questions RecordDecider::WhomToHear() const {
  Questions questions{(leases_.NeedsAnswers() && (table_.OwnsSlots() || options_.group)) ||
                      leases_.HostedNeedAnswers()};
  questions.repeats = leases_.HostedNeedAnswers();
  // The view no longer shows an outgoing voter, but a lease may need its answer.
  if (const std::optional<VoterSwap>& swap = metadata_.applied().voters.swap)
    questions.others = {swap->outgoing.node};
  return questions;
}

// --- Questions -----------------------------------------------------------------------------------

bool RecordDecider::AtRest() const {
  return metadata_.agreement().AtRest() && metadata_.admitted() && !report_.requests.any() &&
         candidacy_.AtRest() && controller_.AtRest() && !commands_.Awaited() &&
         !HasHostedRequest() && !leases_.HostedNeedAnswers();
}

Instant RecordDecider::NextDeadline() const {
  return std::min(probing_.NextDeadline(), NextPacedWork());
}

Instant RecordDecider::NextPacedWork() const {
  return std::min(
      {metadata_.agreement().NextWave(), controller_.NextProposal(), health_publisher_.NextWave()});
}

bool RecordDecider::OnlyProbe() {
  if (now_ >= NextPacedWork()) return false;
  probing_.Advance();
  return !probing_.ControlsDeaf();
}

bool RecordDecider::AwaitsCommit() const {
  const bool takes_over = candidacy_.takes_over() && report_.requests.elect;
  return (commands_.Awaited() || exports_.pending() || takes_over) && status_.HasMajority();
}

void RecordDecider::Save(PersistentState& state) const {
  Saved saved = metadata_.ToSave();
  leases_.Save(saved);
  state.ledger = ledger_;
  state.record = Encode(std::move(saved));
}

void RecordDecider::Measure(Metrics::Gauges& gauges) const {
  gauges.campaigning = report_.requests.elect.has_value();
  gauges.abstaining = metadata_.recovering();
  const RecordStatus* status = topology_.record().get();
  if (status == nullptr) return;
  gauges.record_version = status->version;
  gauges.record_generation = status->generation;
  gauges.failures_survived = status->failures_survived;
  gauges.controller = status->controller == table_.self_id();
}

void RecordDecider::CheckThoroughly(absl::FunctionRef<bool(const NodeId&)> known) {
  CLUSTERKIT_CHECK(IsSound(*metadata_.agreement().state().accepted));
  metadata_.ForEachReport([&](const Report& report) { CLUSTERKIT_CHECK(known(report.seat.node)); });
}

}  // namespace clusterkit::record
