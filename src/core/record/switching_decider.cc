#include "core/record/switching_decider.h"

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

#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_role.h"
#include "core/own_shard.h"
#include "core/peers.h"
#include "core/seeds/founding_decider.h"
#include "core/seeds/seed_dialer.h"
#include "engine/membership/membership.h"
#include "engine/record/switch.h"

namespace clusterkit::record {
namespace {

constexpr char kLacksVoters[] =
    "half of the voters or more are gone, or a shard has no clear primary. Start the nodes. If "
    "they "
    "are lost, let a replica take over from each lost primary, and forget them";

bool WantsRecord(const Options& options) { return options.safe_writes || options.use_record; }

}  // namespace

SwitchingDecider::SwitchingDecider(const Platform& platform, std::optional<VoteLedgerState> ledger,
                                   const Saved& saved)
    : GossipDecider(platform, ledger),
      platform_(platform),
      sealing_(platform, saved),
      stored_(std::move(ledger)) {
  if (!options_.safe_writes) stored_.reset();
}

void SwitchingDecider::OnRestart() {
  // A node without a vote has no set, and knows only by their terms that shards have had some.
  const auto has_term = [](const auto& node) { return node->term.value != 0; };
  const auto has_set = [](const VoteRecord& vote) { return !vote.copies.open(); };
  if (!stored_) return;
  if (std::ranges::none_of(View().nodes(), has_term) &&
      std::ranges::none_of(stored_->votes, has_set))
    return stored_.reset();
  stored_voters_ = View().voters();
}

const CopySet& SwitchingDecider::AcceptedSet() const {
  if (!Frozen()) return GossipDecider::AcceptedSet();
  const auto vote = std::ranges::find(stored_->votes, self().shard, &VoteRecord::shard);
  return vote != stored_->votes.end() ? vote->copies : GossipDecider::AcceptedSet();
}

// --- What peers say ------------------------------------------------------------------------------

bool SwitchingDecider::Hears(Link& link, const Message& message) {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  const NodeId& sender = message.header.sender;
  if (heartbeat != nullptr && heartbeat->record.empty()) {
    heard_.erase(sender);
    unwilling_.insert(sender);
  } else if (const auto note =
                 heartbeat != nullptr ? DecodeNote(heartbeat->record) : std::nullopt) {
    if (!note->knows_swaps && (note->report || WantsRecord(options_)))
      return refusals_.Add(link, Goodbye::Reason::kVersion, kPeerTooOld);
    const bool ours = sealing_.Shares(sender, *note);
    // The claims of a node with metadata are not for gossip.
    if (note->report) return ours || OnRecordShown(link, *note);
    OnSwitchNote(sender, *note);
  }
  return sealed() || GossipDecider::Hears(link, message);
}

bool SwitchingDecider::OnRecordShown(Link& link, const Note& note) {
  const VersionPtr& version = note.consensus->commit;
  if (version == nullptr || !version->content->decides() || !note.knows_receiver) return false;
  if (IsForeign(*version->content)) return refusals_.AddForeign(link);
  shown_ = version;
  return false;
}

// Metadata that lacks this node is another cluster's if it gives away slots whose safe writes are
// in a shard that it lacks, too. A primary that was reset passes its new shard's id on to its
// former replicas, so the metadata must also know the term of the shard's primary.
bool SwitchingDecider::IsForeign(const Content& content) {
  const auto lacks_shard = [&](const auto& node) {
    const Row* row = content.Find(node.shard);
    return row == nullptr || (row->term < node.term && content.Find(node.id) == nullptr);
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

void SwitchingDecider::OnSwitchNote(const NodeId& from, const Note& note) {
  unwilling_.erase(from);
  Heard& heard = heard_[from];
  const uint64_t incarnation = table_.facts(from).incarnation;
  if (heard.incarnation == incarnation && note.serial < heard.serial) return;
  heard = {incarnation,
           note.serial,
           note.knows_receiver && !note.seal ? note.ready : 0,
           note.ballot,
           {}};
  if (!note.knows_receiver) return;
  if (sealed() && note.ballot == BallotOf(sealing_.first())) heard.seal = note.seal;
  const VersionPtr first = sealing_.OnNote(from, note);
  if (first == nullptr) return;
  const uint64_t digest = Readiness();
  if (digest == 0 || digest != note.ready || !MayAgreeTo(*first)) {
    return sealing_.Decline(BallotOf(*first));
  }
  sealing_.Begin(first);
  OnSealed();
  sealing_.Shares(from, note);
}

void SwitchingDecider::OnHeader(Link& link, const Message& message, bool current) {
  if (!sealed()) GossipDecider::OnHeader(link, message, current);
}

void SwitchingDecider::OnPong(const Header& header, const Heartbeat& pong, Instant sent) {
  if (!sealed()) GossipDecider::OnPong(header, pong, sent);
}

void SwitchingDecider::OnBody(Link& link, const Message& message) {
  if (!sealed()) GossipDecider::OnBody(link, message);
}

// --- The attempt ---------------------------------------------------------------------------------

uint64_t SwitchingDecider::Digest() {
  if (digest_.second != table_.generation()) {
    const uint64_t digest = DigestOfConfiguration(View());
    if (digest != digest_.first) changed_at_ = now_;
    digest_ = {digest, table_.generation()};
  }
  return digest_.first;
}

uint64_t SwitchingDecider::Readiness() {
  if (!WantsRecord(options_)) return 0;
  const uint64_t digest = Digest();
  const ClusterView& view = View();
  const absl::Duration quiet = now_ - changed_at_;
  // Nodes that have only a part of the slots may be about to meet those that have the rest.
  const int covered = view.slots().AssignedCount();
  const bool whole = covered == kSlotCount || (!options_.require_full_coverage && covered > 0 &&
                                               table_.size() > 1 && quiet >= options_.node_timeout);
  const FailoverCoordinator& coordinator = voters().coordinator();
  // The switch would drop an operator's failover, also between two of its rounds.
  const Handover& handover = platform_.shard.handover;
  const bool busy = coordinator.RoundStartedAt() || handover.busy() || handover.replaces_primary();
  // Silent voters may have a majority by a list that lacks this node, or names its predecessor.
  const auto may_differ = [&](const NodeId& id) {
    return absences_.Failed(id) && (coordinator.InheritsVote() || !absences_.Replaced(id));
  };
  const bool unconfirmed = view.IsVoter(table_.self_id()) &&
                           (coordinator.InheritsVote() || coordinator.Abstaining()) &&
                           std::ranges::any_of(view.voters(), may_differ);
  return whole && !busy && !unconfirmed && !platform_.process.gone ? digest : 0;
}

// A node that is left out must hold no lease by this node's word, and a forgotten one stays so.
bool SwitchingDecider::MayAgreeTo(const Version& first) {
  const auto fits = [&](const Member& member) {
    const NodeId& id = member.seat.node;
    if (table_.Find(id) == nullptr) return !platform_.membership.Banned(id, now_);
    return TakesPart(first, id) || absences_.Failed(id);
  };
  return AgreesWithSelf(*first.content, View()) &&
         std::ranges::all_of(first.content->members, fits);
}

// A node that cannot keep metadata could never return, so only the loss of its disk leaves it out.
bool SwitchingDecider::TakesPartNow(const NodeId& node) {
  const bool away = absences_.Gone(node) || (absences_.Failed(node) && MayLeaveOutEarly(node));
  return !away || (unwilling_.contains(node) && !table_.facts(node).stranger);
}

// A silent node may be unable to keep metadata, so the switch waits until that node is gone. A
// process that began empty and has heard only willing peers takes its cluster for new. The node
// must leave no slots without a primary, and the other voters must survive a failure.
bool SwitchingDecider::MayLeaveOutEarly(const NodeId& node) {
  if (Frozen()) return true;  // Nobody serves meanwhile.
  constexpr int kFewestVoters = 3;
  const auto remains = [this](const NodeId& id) { return !absences_.Failed(id); };
  return platform_.process.began_empty && unwilling_.empty() && table_.slots().CountOf(node) == 0 &&
         std::ranges::count_if(View().voters(), remains) >= kFewestVoters;
}

void SwitchingDecider::Explain(const std::string& why) {
  if (now_ - changed_at_ < 2 * options_.node_timeout || std::exchange(explained_, true)) return;
  journal_.Tell({RecordEvent::Kind::kNotCarried,
                 absl::StrCat("the cluster has no metadata yet, and so ",
                              Frozen() ? "serves no slot: " : "takes no safe write: ", why)});
}

void SwitchingDecider::Found() {
  const std::shared_ptr<const ClusterView> view = SharedView();
  const auto takes_part = [this](const NodeId& id) { return TakesPartNow(id); };
  const auto founder = std::ranges::find_if(view->voters(), takes_part);
  if (founder == view->voters().end()) return Explain(kLacksVoters);
  if (*founder != table_.self_id()) {
    // The founder hears at once that this node is ready.
    Link* link =
        now_ - changed_at_ < options_.node_timeout ? platform_.connections.Any(*founder) : nullptr;
    if (link != nullptr) platform_.heartbeats.Send(*link, Heartbeat::Kind::kPong, 0);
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
      FirstVersion(*view, {round + 1, platform_.process.rng.Next() | 1}, takes_part);
  if (first == nullptr || !AgreesWithSelf(*first->content, *view)) {
    return Explain(kLacksVoters);
  }
  sealing_.Propose(first);
  OnSealed();
}

void SwitchingDecider::OnSealed() {
  ready_ = digest_.first;
  for (auto& [id, heard] : heard_) heard.seal.reset();
}

Seal SwitchingDecider::OwnSeal() {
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

void SwitchingDecider::Control() {
  Consensus& consensus = sealed()->consensus();
  const Version& first = *consensus.state().committed;
  if (!sealed()->durable() || !consensus.MayPropose()) return;
  absl::btree_map<NodeId, Seal> seals{{table_.self_id(), OwnSeal()}};
  bool all = true;
  for (const Member& member : first.content->members) {
    const NodeId& id = member.seat.node;
    if (id == table_.self_id() || !TakesPart(first, id)) continue;
    const auto heard = heard_.find(id);
    all = all && heard != heard_.end() && heard->second.seal;
    if (all) seals.emplace(id, *heard->second.seal);
  }
  if (!all && !sealing_.IsOverdue()) return;  // No lease is renewed meanwhile.
  Content next = all ? InForce(*first.content, seals, View().voters().size()) : *first.content;
  next.max_voters = static_cast<uint64_t>(options_.max_voters);
  next.group = options_.group;
  next.token_base = platform_.process.Clock();
  if (!all || !IsSound(Version{first.cluster, {}, first.voters, std::make_shared<Content>(next)})) {
    next = *first.content;
    next.phase = Content::Phase::kAbandoned;
  }
  consensus.Propose(first.voters, std::make_shared<Content>(std::move(next)));
  sealed()->Wake();
}

// --- What happens here ---------------------------------------------------------------------------

// A voter that was away when the attempt began has no seat in it, though it is back.
bool SwitchingDecider::SealLacksMajority() const {
  const auto is_sealed = [this](const Seat& seat) {
    if (seat.node == table_.self_id()) return true;
    const auto heard = heard_.find(seat.node);
    return heard != heard_.end() && heard->second.seal &&
           table_.Find(seat.node)->health == Health::kOnline;
  };
  return sealing_.SealedFor() >= options_.RetireAfter() &&
         !sealed()->state().committed->voters.IsQuorum(is_sealed);
}

absl::Status SwitchingDecider::Execute(const Command& command) {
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
    return GossipDecider::Execute(command);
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

void SwitchingDecider::OnNodeRemoved(const NodeId& node) {
  GossipDecider::OnNodeRemoved(node);
  heard_.erase(node);
  unwilling_.erase(node);
}

bool SwitchingDecider::OnSaved() {
  sealing_.OnSaved();
  return sealed() || GossipDecider::OnSaved();
}

void SwitchingDecider::OnCron() {
  if (sealed()) {
    if (sealing_.SealedFor() >= options_.RetireAfter() && !std::exchange(explained_seal_, true)) {
      journal_.Tell({RecordEvent::Kind::kNotCarried,
                     "the switch to the record waits for a majority of the voters: start them, or, "
                     "if they are gone for good, forget them and overrule the data guard"});
    }
    return sealed()->Wake();
  }
  GossipDecider::OnCron();
  if (!WantsRecord(options_)) return;
  absences_.Update();
  // The configuration has to hold from one cron to the next.
  const uint64_t before = std::exchange(ready_, Readiness());
  if (ready_ != 0 && ready_ == before && !HostIsStalled()) Found();
}

void SwitchingDecider::Decide() {
  for (const NodeId& peer : refusals_.Carry()) {
    const bool needed = table_.Find(peer) == nullptr || self().primary == peer;
    if (!needed && table_.slots().CountOf(peer) == 0) platform_.peers.Remove(peer, std::nullopt);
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
    return platform_.role.AdvanceDeparture();
  }
  ExecuteDeferred();
  GossipDecider::Decide();
}

void SwitchingDecider::ExecuteDeferred() {
  for (const Command& command : std::exchange(deferred_, {})) {
    const absl::Status status = GossipDecider::Execute(command);
    if (!status.ok()) journal_.Tell({RecordEvent::Kind::kRefused, std::string(status.message())});
  }
}

std::optional<VoteLedgerState> SwitchingDecider::Ledger() const {
  if (Frozen()) {
    // After a restart this node would not know how many voters there were, of which half must tell.
    VoteLedgerState ledger = *stored_;
    ledger.voter.admitted = ledger.voter.admitted && !lost_voters_;
    return ledger;
  }
  PersistentState state;
  GossipDecider::Save(state);
  return std::move(state.ledger);
}

bool SwitchingDecider::HasNothingToSwitch() {
  if (!platform_.seeds.has_seeds() || sealed() || table_.slots().AssignedCount() > 0) return false;
  return std::ranges::none_of(View().nodes(), [](const auto& node) {
    return node->term.value != 0 || node->role == Role::kReplica;
  });
}

std::unique_ptr<Decider> SwitchingDecider::TakeSuccessor() {
  const bool switched = sealed() && sealed()->state().committed->content->decides();
  if (!switched && shown_ == nullptr) {
    if (!HasNothingToSwitch()) return nullptr;
    return std::make_unique<FoundingDecider>(platform_, Ledger(), sealing_.ToSave());
  }
  Entrance entrance{switched ? Entrance::From::kSwitch : Entrance::From::kPeer, {}, Ledger()};
  Saved& saved = entrance.saved;
  saved.store = switched ? sealing_.store() : *platform_.process.store;
  saved.admitted = switched;
  entrance.deferred = std::move(deferred_);
  if (switched) {
    entrance.agreement = sealing_.TakeAgreement();
  } else {
    for (const Member& named : shown_->content->members) {
      if (!platform_.membership.Banned(named.seat.node, now_)) continue;
      journal_.Tell({RecordEvent::Kind::kRefused,
                     absl::StrCat("node ", named.seat.node.ToHex(),
                                  " was forgotten here while a majority switched to a record that "
                                  "names it: forget it again")});
    }
    const Member* member = shown_->content->Find(table_.self_id());
    saved.consensus = Consensus::Join({table_.self_id(), DrawLife(platform_.process.rng)}, shown_);
    saved.invited = true;
    saved.anew = member != nullptr && member->shard != self().shard;
    // The record knows no in-sync set of these slots, so nothing would tell that they lack data.
    const CopyId own{table_.self_id(), platform_.shard.copy.status().copy};
    const bool lost = platform_.shard.data_guard.active() && !AcceptedSet().Admits(own) &&
                      table_.ReplicasOf(own.node).empty();
    if (member == nullptr && lost) {
      journal_.Tell({RecordEvent::Kind::kShardWaits,
                     "this node joins without its slots, because the copy with their safe writes "
                     "is gone: assign those slots anew"});
    }
    if ((member == nullptr || saved.anew) && !lost) saved.slots = table_.OwnSlots();
    // The node took part in the switch, so its state is a copy from before the switch.
    if (!saved.anew && TakesPart(*shown_, table_.self_id())) saved.former_life = kFoundingLife;
  }
  return std::make_unique<RecordDecider>(platform_, std::move(entrance));
}

std::optional<ServeLease::Ends> SwitchingDecider::LeaseEnd() {
  return sealed() ? std::nullopt : GossipDecider::LeaseEnd();
}

// --- What this node says -------------------------------------------------------------------------

void SwitchingDecider::Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* asked,
                                bool durable) {
  if (sealed()) {
    heartbeat.withholds_lease = heartbeat.kind == Heartbeat::Kind::kPong;
  } else {
    GossipDecider::Complete(heartbeat, peer, asked, durable);
  }
  const bool was_asked = asked != nullptr && !asked->record.empty();
  if (!WantsRecord(options_) && !was_asked && sealing_.ballot() == Ballot()) return;
  Note note;
  note.knows_swaps = true;
  note.serial = ++platform_.process.notes;
  note.knows_receiver = table_.Find(peer) != nullptr;
  sealing_.Address(note, peer, durable);
  note.ready = ready_;
  if (note.consensus) {
    note.ready = Digest();
    note.seal = OwnSeal();
  }
  heartbeat.record = Encode(note);
}

bool SwitchingDecider::AtRest() const {
  const bool may_switch = WantsRecord(options_) && now_ - changed_at_ < options_.node_timeout;
  return !sealed() && !Frozen() && !may_switch && GossipDecider::AtRest();
}

Instant SwitchingDecider::NextDeadline() const {
  return sealed() ? Instant::InfiniteFuture() : GossipDecider::NextDeadline();
}

void SwitchingDecider::Save(PersistentState& state) const {
  state.ledger = Ledger();
  if (sealing_.ballot() != Ballot()) state.record = Encode(sealing_.ToSave());
}

}  // namespace clusterkit::record
