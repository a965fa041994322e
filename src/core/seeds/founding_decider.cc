#include "core/seeds/founding_decider.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "core/connections.h"
#include "core/heartbeats.h"
#include "core/own_role.h"
#include "core/peers.h"
#include "core/record/record_decider.h"
#include "core/seeds/seed_dialer.h"
#include "engine/membership/membership.h"
#include "engine/seeds/arbitration.h"
#include "model/notice_words.h"

namespace clusterkit::record {
namespace {

Saved SavedOf(const FreshStart& start) {
  Saved saved;
  saved.heritage = start.heritage;
  return saved;
}

}  // namespace

FoundingDecider::FoundingDecider(const Platform& platform, std::optional<VoteLedgerState> ledger,
                                 const Saved& saved)
    : Part(platform),
      platform_(platform),
      ledger_(std::move(ledger)),
      sealing_(platform, saved),
      seekers_(platform, saved.heritage) {
  platform.heartbeats.SetSparse(true);
}

FoundingDecider::FoundingDecider(const Platform& platform, const FreshStart& start)
    : FoundingDecider(platform, std::nullopt, SavedOf(start)) {}

// --- What peers say ------------------------------------------------------------------------------

bool FoundingDecider::Hears(Link& link, const Message& message) {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr) return false;
  const Header& header = message.header;
  const std::optional<Note> note = DecodeNote(heartbeat->record);
  if (!note) return true;
  if (!note->knows_swaps) return refusals_.Add(link, Goodbye::Reason::kVersion, kPeerTooOld);
  review_due_ = true;
  const bool shares = sealing_.Shares(header.sender, *note);
  if (!seekers_.OnNote(header.sender, *note) || !note->knows_receiver) return true;
  if (note->report) {
    if (!shares) OnShown(header.sender, *note);
  } else if (const VersionPtr first = sealing_.OnNote(header.sender, *note)) {
    OnOffer(header.sender, *note, first);
  }
  return true;
}

// Nodes that are no members would otherwise pass the metadata of a dead cluster round for ever.
void FoundingDecider::OnShown(const NodeId& from, const Note& note) {
  const VersionPtr& version = note.consensus->commit;
  if (version == nullptr || !version->content->decides() || platform_.seeds.Shuns(version->cluster))
    return;
  const Member* member = version->content->Find(from);
  if (member != nullptr && (!options_.group || member->seat == note.report->seat)) shown_ = version;
}

void FoundingDecider::OnOffer(const NodeId& from, const Note& note, const VersionPtr& first) {
  const bool agrees = seekers_.Backs(from) && first->content->founded_at != 0 &&
                      note.consensus->role == Consensus::Role::kController &&
                      first->content->Find(table_.self_id())->shard == self().shard;
  if (!agrees) return sealing_.Decline(BallotOf(*first));
  sealing_.Begin(first);
  sealing_.Shares(from, note);
}

void FoundingDecider::OnHeader(Link& /*link*/, const Message& message, bool current) {
  const Header& header = message.header;
  if (current && table_.Find(header.sender)->shard != header.shard)
    table_.Edit(header.sender, /*config=*/true).shard = header.shard;
}

// --- What happens here ---------------------------------------------------------------------------

absl::Status FoundingDecider::Execute(const Command& command) {
  if (std::holds_alternative<command::Recover>(command)) return PlanRecovery().status();
  if (options_.group) return absl::FailedPreconditionError("this node has not found its group yet");
  if (!std::holds_alternative<command::Reset>(command))
    return absl::FailedPreconditionError("this node has not found its cluster yet");
  if (sealed()) sealing_.Break();
  fresh_start_ = {"this node was reset", seekers_.heritage()};
  return absl::OkStatus();
}

absl::StatusOr<RecoveryPlan> FoundingDecider::PlanRecovery() {
  if (platform_.arbitration.enabled()) return ArbiterNeedsNoRecovery();
  return absl::FailedPreconditionError(
      "this node is no member of a cluster: ask a member, or use bootstrap if none is left");
}

absl::Status FoundingDecider::Bootstrap(const BootstrapOrder& order) {
  if (platform_.arbitration.enabled()) {
    return absl::FailedPreconditionError(
        "a group with an arbiter begins by itself: if it does not, see what the members log of the "
        "arbiter");
  }
  if (sealed()) return absl::UnavailableError("this node takes part in a bootstrap already");
  review_due_ = true;
  return seekers_.TakeOrder(order);
}

bool FoundingDecider::OnSaved() {
  sealing_.OnSaved();
  return true;
}

void FoundingDecider::OnCron() {
  review_due_ = true;
  DropLostPeers();
  if (!sealed()) return;
  sealing_.agreement()->Wake();
  // If the first group has come about after all, the two merge.
  if (options_.group && sealing_.SealedFor() >= 4 * options_.HandshakeTimeout()) {
    fresh_start_ = {"the other nodes have not completed the bootstrap, so this node gives it up",
                    seekers_.heritage()};
  }
}

// A peer is lost if it is silent or has dropped this node. The seeds or another peer lead to it
// again, unless the seeds have been corrected meanwhile. A fellow founder is needed, and stays.
void FoundingDecider::DropLostPeers() {
  // While no seed answers, a former peer may be the only sign of a living cluster.
  const auto is_linked_seed = [this](const NodeId& peer) {
    return table_.Find(peer)->linked && platform_.seeds.book().LeadsTo(peer);
  };
  const bool has_seed =
      platform_.seeds.has_seeds() && std::ranges::any_of(table_.Peers(), is_linked_seed);
  for (const NodeId& peer : table_.Peers()) {
    // A peer may also be about to learn of this node, by its introduction.
    const bool has_dropped = seekers_.IsUnknownTo(peer) && !platform_.membership.Introduces(peer);
    if (sealed() && TakesPart(sealing_.first(), peer)) {
      if (has_dropped) platform_.membership.Introduce(peer);
    } else if (table_.Find(peer)->health != Health::kOnline || (has_dropped && has_seed)) {
      platform_.peers.Remove(peer, std::nullopt);
    }
  }
}

void FoundingDecider::Decide() {
  refusals_.Carry();
  if (shown_ != nullptr || fresh_start_) return;
  if (Agreement* agreement = sealing_.agreement()) {
    agreement->Advance();
    const Content::Phase phase = sealing_.first().content->phase;
    if (phase == Content::Phase::kInForce) return;
    if (phase == Content::Phase::kAbandoned) sealing_.Decline(sealing_.ballot());
  }
  platform_.role.AdvanceDeparture();
  if (platform_.process.gone) return;
  if (!sealed() && platform_.seeds.has_seeds()) {
    if (platform_.arbitration.enabled()) return AskArbiter();
    if (std::exchange(review_due_, false)) Propose();
  }
  if (!sealed()) return;
  LinkToFounders();
  Control();
  sealing_.agreement()->Advance();
  sealing_.agreement()->Flush();
}

void FoundingDecider::AskArbiter() {
  Arbitration& arbitration = platform_.arbitration;
  arbitration.Advance(
      {.known = seekers_.heritage().value_or(Heritage()), .clock = platform_.process.Clock()}, now_,
      platform_.process.rng);
  if (!arbitration.won()) return;
  FoundAlone(*arbitration.won());
  arbitration.OnFounded();
}

void FoundingDecider::Propose() {
  if (seekers_.Review()) platform_.heartbeats.Announce();
  std::optional<Seekers::Plan> plan = seekers_.PlanFounding(sealing_.ballot());
  if (!plan || HostIsStalled() || !sealing_.MayPropose()) return;
  plan->charter.ballot.cluster = platform_.process.rng.Next() | 1;
  const VersionPtr first = FoundingVersion(plan->founders, plan->charter, options_);
  // Copies of one state file would have one shard.
  if (first != nullptr && IsSound(*first)) sealing_.Propose(first);
}

void FoundingDecider::FoundAlone(const Charter& charter) {
  const VersionPtr first = FoundingVersion(seekers_.PlanAlone().founders, charter, options_);
  if (first == nullptr) return;
  Version version = *first;
  version.content = std::make_shared<Content>(FoundingInForce(*first->content, options_));
  own_ = std::make_shared<const Version>(std::move(version));
}

// If the proposer fails, the voters need each other to abandon the founding, and the others need
// the voters to hear of that.
void FoundingDecider::LinkToFounders() {
  for (const Seat& voter : sealing_.first().voters)
    seekers_.LinkTo(voter.node, sealing_.first().content->Find(voter.node)->bus);
}

void FoundingDecider::Control() {
  Agreement& agreement = *sealing_.agreement();
  if (!agreement.durable() || !agreement.consensus().MayPropose()) return;
  const Version& first = sealing_.first();
  const bool all = std::ranges::all_of(first.content->members, [&](const Member& member) {
    const NodeId& id = member.seat.node;
    return id == table_.self_id() || seekers_.HasSealed(id, first.cluster);
  });
  if (first.content->phase != Content::Phase::kSealing || (!all && !sealing_.IsOverdue())) return;
  Content next = FoundingInForce(*first.content, options_);
  next.mark = DrawMark(platform_.process);
  if (!all) {
    next = *first.content;
    next.phase = Content::Phase::kAbandoned;
  }
  agreement.consensus().Propose(first.voters, std::make_shared<Content>(std::move(next)));
  agreement.Wake();
}

std::unique_ptr<Decider> FoundingDecider::TakeSuccessor() {
  Entrance entrance{Entrance::From::kPeer, {}, ledger_};
  Saved& saved = entrance.saved;
  saved.store = *platform_.process.store;
  saved.heritage = seekers_.heritage();
  if (sealed() && sealing_.first().content->decides()) {
    entrance.from = Entrance::From::kSwitch;
    saved.store = sealing_.store();
    saved.admitted = true;
    entrance.agreement = sealing_.TakeAgreement();
  } else if (own_ != nullptr) {
    entrance.from = Entrance::From::kMaker;
    saved.consensus = Consensus::Join(own_->voters.seats.front(), own_);
    saved.consensus->vote = saved.consensus->self;
  } else if (shown_ != nullptr) {
    const Member* member = shown_->content->Find(table_.self_id());
    saved.consensus = Consensus::Join({table_.self_id(), DrawLife(platform_.process.rng)}, shown_);
    saved.invited = true;
    saved.newcomer = member == nullptr;
    saved.anew = member != nullptr && member->shard != self().shard;
    // The node was a founder, so its state is a copy from before the founding.
    if (!saved.anew && TakesPart(*shown_, table_.self_id())) saved.former_life = kFoundingLife;
  } else if (fresh_start_) {
    StartOver(platform_, *fresh_start_);
    return std::make_unique<FoundingDecider>(platform_, *fresh_start_);
  } else {
    return nullptr;
  }
  return std::make_unique<RecordDecider>(platform_, std::move(entrance));
}

// --- What this node says -------------------------------------------------------------------------

void FoundingDecider::Complete(Heartbeat& heartbeat, const NodeId& peer, const Heartbeat* /*asked*/,
                               bool durable) {
  Note note;
  note.knows_swaps = true;
  note.serial = ++platform_.process.notes;
  note.knows_receiver = table_.Find(peer) != nullptr;
  note.clock = platform_.process.Clock();
  sealing_.Address(note, peer, durable);
  // Until a proposer can show its version, its followers must not look for another.
  note.seeking = note.consensus ? Seeking() : seekers_.own();
  if (note.seeking->proposer == peer && note.seeking->needs > 0)
    note.seeking->heritage = seekers_.heritage();
  // The version grows with the founders, so as a rule only the proposer sends it.
  if (note.consensus && note.consensus->role != Consensus::Role::kController &&
      !sealing_.IsOverdue())
    note.consensus->commit = nullptr;
  heartbeat.withholds_lease = heartbeat.kind == Heartbeat::Kind::kPong;
  heartbeat.record = Encode(note);
}

std::string FoundingDecider::WhyNoCluster() const {
  if (!platform_.seeds.has_seeds()) return "";
  if (sealed()) {
    if (sealing_.SealedFor() < options_.HandshakeTimeout()) return "";
    return "this node has agreed to a bootstrap, and waits until most of the nodes that took part "
           "have completed or abandoned it: start them, or if they are lost, delete this node's "
           "files";
  }
  const std::string why =
      platform_.arbitration.enabled()
          ? absl::StrCat(kBootstrapGoesOn, "this node has found no group, and bootstraps one ",
                         "once the arbiter shows that no group is running")
          : seekers_.WhyNoFounding();
  return why.empty() ? why : why + platform_.seeds.book().Trouble();
}

void FoundingDecider::Save(PersistentState& state) const {
  state.ledger = ledger_.value_or(VoteLedgerState());
  Saved saved = sealing_.ToSave();
  saved.heritage = seekers_.heritage();
  if (saved.ballot != Ballot() || saved.heritage) state.record = Encode(std::move(saved));
}

}  // namespace clusterkit::record
