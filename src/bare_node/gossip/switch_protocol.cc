#include "bare_node/gossip/switch_protocol.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

#include "bare_node/gossip/switch.h"
#include "bare_node/own_shard.h"
#include "membership/heartbeats.h"
#include "membership/membership.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "membership/peers.h"
#include "metadata/bootstrap/seed_dialer.h"

namespace clusterkit::metadata {
namespace {

constexpr char kLacksVoters[] =
    "half of the voters or more are gone, or a shard has no clear primary. Start the nodes. If "
    "they "
    "are lost, let a replica take over from each lost primary, and forget them";

bool WantsMetadata(const Options& options) { return options.safe_writes || options.use_record; }

}  // namespace

SwitchProtocol::SwitchProtocol(const BareParts& parts, std::optional<VoteLedgerState> ledger,
                               const Saved& saved)
    : GossipProtocol(parts, ledger),
      parts_(parts),
      sealing_(parts.lasting, saved),
      stored_(std::move(ledger)) {
  if (!options_.safe_writes) stored_.reset();
}

void SwitchProtocol::OnRestart() {
  // A node without a vote has no set, and knows only by their terms that shards have had some.
  const auto has_term = [](const auto& node) { return node->term.value != 0; };
  const auto has_set = [](const VoteRecord& vote) { return !vote.copies.open(); };
  if (!stored_) return;
  if (std::ranges::none_of(View().nodes(), has_term) &&
      std::ranges::none_of(stored_->votes, has_set))
    return stored_.reset();
  stored_voters_ = View().voters();
}

const CopySet& SwitchProtocol::AcceptedSet() const {
  if (!Frozen()) return GossipProtocol::AcceptedSet();
  const auto vote = std::ranges::find(stored_->votes, self().shard, &VoteRecord::shard);
  return vote != stored_->votes.end() ? vote->copies : GossipProtocol::AcceptedSet();
}

// --- What peers say ------------------------------------------------------------------------------

bool SwitchProtocol::Hears(Link& link, const Message& message) {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  const NodeId& sender = message.header.sender;
  if (heartbeat != nullptr && heartbeat->record.empty()) {
    heard_.erase(sender);
    unwilling_.insert(sender);
  } else if (const auto control =
                 heartbeat != nullptr ? DecodeControlMessage(heartbeat->record) : std::nullopt) {
    if (!control->knows_swaps && (control->report || WantsMetadata(options_)))
      return refusals_.Add(link, Goodbye::Reason::kVersion, kPeerTooOld);
    const bool ours = sealing_.Shares(sender, *control);
    // The claims of a node with metadata are not for gossip.
    if (control->report) return ours || OnMetadataShown(link, *control);
    OnSwitchMessage(sender, *control);
  }
  return sealed() || GossipProtocol::Hears(link, message);
}

bool SwitchProtocol::OnMetadataShown(Link& link, const ControlMessage& message) {
  const VersionPtr& version = message.raft->commit;
  if (version == nullptr || !version->content->decides() || !message.knows_receiver) return false;
  if (IsForeign(*version->content)) return refusals_.AddForeign(link);
  shown_ = version;
  return false;
}

// Metadata that lacks this node is another cluster's if it gives away slots whose safe writes are
// in a shard that it lacks, too. A primary that was reset passes its new shard's id on to its
// former replicas, so the metadata must also know the term of the shard's primary.
bool SwitchProtocol::IsForeign(const Content& content) {
  const auto lacks_shard = [&](const auto& node) {
    const ShardDescriptor* shard = content.Find(node.shard);
    return shard == nullptr || (shard->term < node.term && content.Find(node.id) == nullptr);
  };
  const auto lacks = [&](const auto& node) {
    return lacks_shard(node) && content.Find(node.id) == nullptr;
  };
  const SlotSet owned = content.Owned();
  return lacks(self()) && std::ranges::any_of(View().slot_owners(), [&](const NodeView* owner) {
           return owner->term.value != 0 && lacks_shard(*owner) &&
                  table_.slots().SlotsOf(owner->id).Intersects(owned) &&
                  (owner->shard == self().shard || lacks(*owner));
         });
}

void SwitchProtocol::OnSwitchMessage(const NodeId& from, const ControlMessage& message) {
  unwilling_.erase(from);
  Heard& heard = heard_[from];
  const uint64_t incarnation = table_.facts(from).incarnation;
  if (heard.incarnation == incarnation && message.serial < heard.serial) return;
  heard = {incarnation,
           message.serial,
           message.knows_receiver && !message.seal ? message.ready : 0,
           message.ballot,
           {}};
  if (!message.knows_receiver) return;
  if (sealed() && message.ballot == BallotOf(sealing_.first())) heard.seal = message.seal;
  const VersionPtr first = sealing_.OnMessage(from, message);
  if (first == nullptr) return;
  const uint64_t digest = Readiness();
  if (digest == 0 || digest != message.ready || !MayAgreeTo(*first)) {
    return sealing_.Decline(BallotOf(*first));
  }
  sealing_.Begin(first);
  OnSealed();
  sealing_.Shares(from, message);
}

void SwitchProtocol::OnHeader(Link& link, const Message& message, bool current) {
  if (!sealed()) GossipProtocol::OnHeader(link, message, current);
}

void SwitchProtocol::OnPong(const Header& header, const Heartbeat& pong, Instant sent) {
  if (!sealed()) GossipProtocol::OnPong(header, pong, sent);
}

void SwitchProtocol::OnBody(Link& link, const Message& message) {
  if (!sealed()) GossipProtocol::OnBody(link, message);
}

// --- The attempt ---------------------------------------------------------------------------------

uint64_t SwitchProtocol::Digest() {
  if (digest_.second != table_.generation()) {
    const uint64_t digest = DigestOfConfiguration(View());
    if (digest != digest_.first) changed_at_ = now_;
    digest_ = {digest, table_.generation()};
  }
  return digest_.first;
}

uint64_t SwitchProtocol::Readiness() {
  if (!WantsMetadata(options_)) return 0;
  const uint64_t digest = Digest();
  const ClusterView& view = View();
  const absl::Duration quiet = now_ - changed_at_;
  // Nodes that have only a part of the slots may be about to meet those that have the rest.
  const int covered = view.slots().AssignedCount();
  const bool whole = covered == kSlotCount || (!options_.require_full_coverage && covered > 0 &&
                                               table_.size() > 1 && quiet >= options_.node_timeout);
  const FailoverCoordinator& coordinator = voters().coordinator();
  // The switch would drop an operator's failover, also between two of its rounds.
  const Handover& handover = parts_.shard.handover;
  const bool busy = coordinator.RoundStartedAt() || handover.busy() || handover.replaces_primary();
  // Silent voters may have a majority by a list that lacks this node, or names its predecessor.
  const auto may_differ = [&](const NodeId& id) {
    return absences_.Failed(id) && (coordinator.InheritsVote() || !absences_.Replaced(id));
  };
  const bool unconfirmed = view.IsVoter(table_.self_id()) &&
                           (coordinator.InheritsVote() || coordinator.Abstaining()) &&
                           std::ranges::any_of(view.voters(), may_differ);
  return whole && !busy && !unconfirmed && !parts_.process.gone ? digest : 0;
}

// A node that is left out must hold no lease by this node's word, and a forgotten one stays so.
bool SwitchProtocol::MayAgreeTo(const Version& first) {
  const auto fits = [&](const Member& member) {
    const NodeId& id = member.id.node;
    if (table_.Find(id) == nullptr) return !parts_.membership.Banned(id, now_);
    return TakesPart(first, id) || absences_.Failed(id);
  };
  return AgreesWithSelf(*first.content, View()) &&
         std::ranges::all_of(first.content->members, fits);
}

// A node that cannot keep metadata could never return, so only the loss of its disk leaves it out.
bool SwitchProtocol::TakesPartNow(const NodeId& node) {
  const bool away = absences_.Gone(node) || (absences_.Failed(node) && MayLeaveOutEarly(node));
  return !away || (unwilling_.contains(node) && !table_.facts(node).stranger);
}

// A silent node may be unable to keep metadata, so the switch waits until that node is gone. A
// process that began empty and has heard only willing peers takes its cluster for new. The node
// must leave no slots without a primary, and the other voters must survive a failure.
bool SwitchProtocol::MayLeaveOutEarly(const NodeId& node) {
  if (Frozen()) return true;  // Nobody serves meanwhile.
  constexpr int kFewestVoters = 3;
  const auto remains = [this](const NodeId& id) { return !absences_.Failed(id); };
  return parts_.process.began_empty && unwilling_.empty() && table_.slots().CountOf(node) == 0 &&
         std::ranges::count_if(View().voters(), remains) >= kFewestVoters;
}

void SwitchProtocol::Explain(const std::string& why) {
  if (now_ - changed_at_ < 2 * options_.node_timeout || std::exchange(explained_, true)) return;
  telemetry_.Tell({RecordEvent::Kind::kNotCarried,
                   absl::StrCat("the cluster has no metadata yet, and so ",
                                Frozen() ? "serves no slot: " : "takes no safe write: ", why)});
}

void SwitchProtocol::Found() {
  const std::shared_ptr<const ClusterView> view = SharedView();
  const auto takes_part = [this](const NodeId& id) { return TakesPartNow(id); };
  const auto founder = std::ranges::find_if(view->voters(), takes_part);
  if (founder == view->voters().end()) return Explain(kLacksVoters);
  if (*founder != table_.self_id()) {
    // The founder hears at once that this node is ready.
    Link* link =
        now_ - changed_at_ < options_.node_timeout ? parts_.connections.Any(*founder) : nullptr;
    if (link != nullptr) parts_.heartbeats.Send(*link, Heartbeat::Kind::kPong, 0);
    return;
  }
  uint64_t round = sealing_.ballot().round;
  for (const NodeId& peer : table_.Peers()) {
    if (!takes_part(peer)) continue;
    const auto heard = heard_.find(peer);
    if (heard == heard_.end() || heard->second.ready != ready_ ||
        table_.Find(peer)->health != Health::kOnline) {
      return Explain(
          absl::StrCat("node ", peer.ToHex(),
                       " is not ready for a record. Start it with safe writes or use_record, or "
                       "forget it"));
    }
    round = std::max(round, heard->second.ballot.round);
  }
  if (!sealing_.MayPropose()) return;
  const VersionPtr first =
      FirstVersion(*view, {round + 1, parts_.process.rng.Next() | 1}, takes_part);
  if (first == nullptr || !AgreesWithSelf(*first->content, *view)) {
    return Explain(kLacksVoters);
  }
  sealing_.Propose(first);
  OnSealed();
}

void SwitchProtocol::OnSealed() {
  ready_ = digest_.first;
  for (auto& [id, heard] : heard_) heard.seal.reset();
}

Seal SwitchProtocol::OwnSeal() {
  Seal seal;
  seal.epoch = epoch_.value();
  seal.config_epoch = self().config_epoch;
  seal.admitted = View().IsVoter(table_.self_id()) && !voters().coordinator().Abstaining();
  if (!Frozen()) return seal;
  const VoterMemory& voter = stored_->voter;
  seal.admitted = std::ranges::contains(stored_voters_, table_.self_id()) && voter.admitted &&
                  !voter.inherits && voter.lost.to_hear == 0;
  seal.former_voters = stored_voters_.size();
  for (const VoteRecord& vote : stored_->votes) {
    if (vote.copies.term.value != 0 && seal.sets.size() < kMaxMembers)
      seal.sets.push_back({vote.shard, vote.copies});
  }
  return seal;
}

void SwitchProtocol::Control() {
  Raft& raft = sealed()->raft();
  const Version& first = *raft.state().committed;
  if (!sealed()->durable() || !raft.MayPropose()) return;
  absl::btree_map<NodeId, Seal> seals{{table_.self_id(), OwnSeal()}};
  bool all = true;
  for (const Member& member : first.content->members) {
    const NodeId& id = member.id.node;
    if (id == table_.self_id() || !TakesPart(first, id)) continue;
    const auto heard = heard_.find(id);
    all = all && heard != heard_.end() && heard->second.seal;
    if (all) seals.emplace(id, *heard->second.seal);
  }
  if (!all && !sealing_.IsOverdue()) return;  // No lease is renewed meanwhile.
  Content next = all ? InForce(*first.content, seals, View().voters().size()) : *first.content;
  next.max_voters = static_cast<uint64_t>(options_.max_voters);
  next.token_base = parts_.process.Clock();
  if (!all || !IsSound(Version{first.cluster, {}, first.voters, std::make_shared<Content>(next)})) {
    next = *first.content;
    next.phase = Content::Phase::kAbandoned;
  }
  raft.Propose(first.voters, std::make_shared<Content>(std::move(next)));
  sealed()->Wake();
}

// --- What happens here ---------------------------------------------------------------------------

// A voter that was away when the attempt began has no vote in it, though it is back.
bool SwitchProtocol::SealLacksMajority() const {
  const auto is_sealed = [this](const MemberId& id) {
    if (id.node == table_.self_id()) return true;
    const auto heard = heard_.find(id.node);
    return heard != heard_.end() && heard->second.seal &&
           table_.Find(id.node)->health == Health::kOnline;
  };
  return sealing_.SealedFor() >= options_.RetireAfter() &&
         !sealed()->state().committed->voters.IsQuorum(is_sealed);
}

absl::Status SwitchProtocol::Execute(const Command& command) {
  const bool resets = std::holds_alternative<command::Reset>(command);
  // Without a majority no controller will end the seal.
  const bool overrules = std::holds_alternative<command::OverruleDataGuard>(command);
  if (sealed() && (resets || (overrules && (InMinority() || SealLacksMajority()))))
    sealing_.Break();
  if (resets) stored_.reset();
  const auto* failover = std::get_if<command::Failover>(&command);
  if (Frozen() && failover != nullptr && failover->mode != FailoverMode::kTakeover) {
    return absl::FailedPreconditionError(
        "no replica is elected until the cluster has metadata, which tells who has all safe "
        "writes: "
        "start the other nodes; if half of the voters are lost, take over, which may lose writes");
  }
  if (!sealed()) {
    ExecuteDeferred();
    return GossipProtocol::Execute(command);
  }
  if (std::holds_alternative<command::BumpEpoch>(command)) {
    return absl::AlreadyExistsError("the record gives out the epochs");
  }
  if (deferred_.size() == CommandQueue::kMostWaiting) {
    return absl::ResourceExhaustedError("too many commands wait for the switch to the record");
  }
  deferred_.push_back(command);
  return absl::OkStatus();
}

void SwitchProtocol::OnNodeRemoved(const NodeId& node) {
  GossipProtocol::OnNodeRemoved(node);
  heard_.erase(node);
  unwilling_.erase(node);
}

bool SwitchProtocol::OnSaved() {
  sealing_.OnSaved();
  return sealed() || GossipProtocol::OnSaved();
}

void SwitchProtocol::OnCron() {
  if (sealed()) {
    if (sealing_.SealedFor() >= options_.RetireAfter() && !std::exchange(explained_seal_, true)) {
      telemetry_.Tell(
          {RecordEvent::Kind::kNotCarried,
           "the switch to the record waits for a majority of the voters: start them, or, "
           "if they are gone for good, forget them and overrule the data guard"});
    }
    return sealed()->Wake();
  }
  GossipProtocol::OnCron();
  if (!WantsMetadata(options_)) return;
  absences_.Update();
  // The configuration has to hold from one cron to the next.
  const uint64_t before = std::exchange(ready_, Readiness());
  if (ready_ != 0 && ready_ == before && !HostIsStalled()) Found();
}

void SwitchProtocol::Decide() {
  for (const NodeId& peer : refusals_.Carry()) {
    const bool needed = table_.Find(peer) == nullptr || self().primary == peer;
    if (!needed && table_.slots().CountOf(peer) == 0) parts_.peers.Remove(peer, std::nullopt);
  }
  if (!options_.safe_writes) stored_.reset();  // Elections by gossip outdate the sets.
  const auto votes = [this](const NodeId& id) { return View().IsVoter(id); };
  lost_voters_ = lost_voters_ || (Frozen() && !std::ranges::all_of(stored_voters_, votes));
  if (shown_ != nullptr) return;
  if (sealed()) {
    sealed()->Advance();
    const Content::Phase phase = sealed()->state().committed->content->phase;
    if (phase == Content::Phase::kAbandoned) sealing_.Decline(sealing_.ballot());
    if (phase == Content::Phase::kInForce) return;
  }
  if (sealed()) {
    Control();
    sealed()->Advance();
    sealed()->Flush();
    return AdvanceDeparture();
  }
  ExecuteDeferred();
  GossipProtocol::Decide();
}

void SwitchProtocol::ExecuteDeferred() {
  for (const Command& command : std::exchange(deferred_, {})) {
    const absl::Status status = GossipProtocol::Execute(command);
    if (!status.ok()) telemetry_.Tell({RecordEvent::Kind::kRefused, std::string(status.message())});
  }
}

std::optional<VoteLedgerState> SwitchProtocol::Ledger() const {
  if (Frozen()) {
    // After a restart this node would not know how many voters there were, of which half must tell.
    VoteLedgerState ledger = *stored_;
    ledger.voter.admitted = ledger.voter.admitted && !lost_voters_;
    return ledger;
  }
  PersistentState state;
  GossipProtocol::Save(state);
  return std::move(state.ledger);
}

std::unique_ptr<Protocol> SwitchProtocol::TakeSuccessor() {
  const bool switched = sealed() && sealed()->state().committed->content->decides();
  if (!switched && shown_ == nullptr) return nullptr;
  Entrance entrance{switched ? Entrance::From::kSwitch : Entrance::From::kPeer, {}, Ledger()};
  Saved& saved = entrance.saved;
  saved.store = switched ? sealing_.store() : *parts_.process.store;
  saved.admitted = switched;
  entrance.deferred = std::move(deferred_);
  if (switched) {
    entrance.raft_driver = sealing_.TakeAgreement();
  } else {
    for (const Member& named : shown_->content->members) {
      if (!parts_.membership.Banned(named.id.node, now_)) continue;
      telemetry_.Tell(
          {RecordEvent::Kind::kRefused,
           absl::StrCat("node ", named.id.node.ToHex(),
                        " was forgotten here while a majority switched to a record that "
                        "names it: forget it again")});
    }
    const Member* member = shown_->content->Find(table_.self_id());
    saved.raft = Raft::Join({table_.self_id(), DrawStorageId(parts_.process.rng)}, shown_);
    saved.invited = true;
    saved.anew = member != nullptr && member->shard != self().shard;
    // The metadata knows no in-sync set of these slots, so nothing would tell that they lack data.
    const CopyId own{table_.self_id(), parts_.shard.copy.status().copy};
    const bool lost = parts_.shard.data_guard.active() && !AcceptedSet().Admits(own) &&
                      table_.ReplicasOf(own.node).empty();
    if (member == nullptr && lost) {
      telemetry_.Tell({RecordEvent::Kind::kShardWaits,
                       "this node joins without its slots, because the copy with their safe writes "
                       "is gone: assign those slots anew"});
    }
    if ((member == nullptr || saved.anew) && !lost) saved.slots = table_.OwnSlots();
    // The node took part in the switch, so its state is a copy from before the switch.
    if (!saved.anew && TakesPart(*shown_, table_.self_id()))
      saved.former_storage_id = kInitialStorageId;
  }
  return std::make_unique<MetadataProtocol>(parts_.lasting, std::move(entrance));
}

std::optional<ServeLease::Ends> SwitchProtocol::LeaseEnd() {
  return sealed() ? std::nullopt : GossipProtocol::LeaseEnd();
}

// --- What this node says -------------------------------------------------------------------------

void SwitchProtocol::Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                              bool durable) {
  if (sealed()) {
    heartbeat.withholds_lease = heartbeat.kind == Heartbeat::Kind::kPong;
  } else {
    GossipProtocol::Complete(heartbeat, peer, asked, durable);
  }
  const bool was_asked = asked != nullptr && !asked->record.empty();
  if (!WantsMetadata(options_) && !was_asked && sealing_.ballot() == Ballot()) return;
  ControlMessage message;
  message.knows_swaps = true;
  message.serial = ++parts_.process.messages;
  message.knows_receiver = table_.Find(peer) != nullptr;
  sealing_.Address(message, peer, durable);
  message.ready = ready_;
  if (message.raft) {
    message.ready = Digest();
    message.seal = OwnSeal();
  }
  heartbeat.record = Encode(message);
}

bool SwitchProtocol::AtRest() const {
  const bool may_switch = WantsMetadata(options_) && now_ - changed_at_ < options_.node_timeout;
  return !sealed() && !Frozen() && !may_switch && GossipProtocol::AtRest();
}

Instant SwitchProtocol::NextDeadline() const {
  return sealed() ? Instant::InfiniteFuture() : GossipProtocol::NextDeadline();
}

void SwitchProtocol::Save(PersistentState& state) const {
  state.ledger = Ledger();
  if (sealing_.ballot() != Ballot()) state.record = Encode(sealing_.ToSave());
}

}  // namespace clusterkit::metadata
