#include "node/bootstrap_protocol.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "events/notice_words.h"
#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/job.h"
#include "membership/membership.h"
#include "membership/peers.h"
#include "metadata/bootstrap/arbitration.h"
#include "metadata/bootstrap/seed_dialer.h"
#include "node/metadata_protocol.h"

namespace clusterkit::metadata {
namespace {

Saved SavedOf(const FreshStart& start) {
  Saved saved;
  saved.carry_over = start.carry_over;
  return saved;
}

}  // namespace

BootstrapProtocol::BootstrapProtocol(const Parts& parts, std::optional<VoteLedgerState> ledger,
                                     const Saved& saved)
    : Part(parts),
      parts_(parts),
      ledger_(std::move(ledger)),
      sealing_(parts, saved),
      unjoined_(parts, saved.carry_over) {
  parts.heartbeats.SetSparse(true);
}

BootstrapProtocol::BootstrapProtocol(const Parts& parts, const FreshStart& start)
    : BootstrapProtocol(parts, std::nullopt, SavedOf(start)) {}

// --- What peers say ------------------------------------------------------------------------------

bool BootstrapProtocol::Hears(Link& link, const Message& message) {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr) return false;
  const Header& header = message.header;
  const std::optional<ControlMessage> control = DecodeControlMessage(heartbeat->record);
  if (!control) return true;
  if (!control->knows_swaps) return refusals_.Add(link, Goodbye::Reason::kVersion, kPeerTooOld);
  review_due_ = true;
  const bool shares = sealing_.Shares(header.sender, *control);
  if (!unjoined_.OnMessage(header.sender, *control) || !control->knows_receiver) return true;
  if (control->report) {
    if (!shares) OnShown(header.sender, *control);
  } else if (const VersionPtr first = sealing_.OnMessage(header.sender, *control)) {
    OnOffer(header.sender, *control, first);
  }
  return true;
}

// Nodes that are no members would otherwise pass the metadata of a dead cluster round for ever.
void BootstrapProtocol::OnShown(const NodeId& from, const ControlMessage& message) {
  const VersionPtr& version = message.raft->commit;
  if (version == nullptr || !version->content->decides() || parts_.seeds.Shuns(version->cluster))
    return;
  const Member* member = version->content->Find(from);
  if (member != nullptr && (!options_.group || member->id == message.report->id)) shown_ = version;
}

void BootstrapProtocol::OnOffer(const NodeId& from, const ControlMessage& message,
                                const VersionPtr& first) {
  const bool agrees = unjoined_.Backs(from) && first->content->founded_at != 0 &&
                      message.raft->role == Raft::Role::kController &&
                      first->content->Find(table_.self_id())->shard == self().shard;
  if (!agrees) return sealing_.Decline(BallotOf(*first));
  sealing_.Begin(first);
  sealing_.Shares(from, message);
}

void BootstrapProtocol::OnHeader(Link& /*link*/, const Message& message, bool current) {
  const Header& header = message.header;
  if (current && table_.Find(header.sender)->shard != header.shard)
    table_.Edit(header.sender, /*config=*/true).shard = header.shard;
}

// --- What happens here ---------------------------------------------------------------------------

absl::Status BootstrapProtocol::Execute(const Command& command) {
  if (std::holds_alternative<command::Recover>(command)) return PlanRecovery().status();
  if (options_.group) return absl::FailedPreconditionError("this node has not found its group yet");
  if (!std::holds_alternative<command::Reset>(command))
    return absl::FailedPreconditionError("this node has not found its cluster yet");
  if (sealed()) sealing_.Break();
  fresh_start_ = {"this node was reset", unjoined_.carry_over()};
  return absl::OkStatus();
}

absl::StatusOr<RecoveryPlan> BootstrapProtocol::PlanRecovery() {
  if (parts_.arbitration.enabled()) return ArbiterNeedsNoRecovery();
  return absl::FailedPreconditionError(
      "this node is no member of a cluster: ask a member, or use bootstrap if none is left");
}

absl::Status BootstrapProtocol::Bootstrap(const BootstrapOrder& order) {
  if (parts_.arbitration.enabled()) {
    return absl::FailedPreconditionError(
        "a group with an arbiter begins by itself: if it does not, see what the members log of the "
        "arbiter");
  }
  if (sealed()) return absl::UnavailableError("this node takes part in a bootstrap already");
  review_due_ = true;
  return unjoined_.TakeOrder(order);
}

bool BootstrapProtocol::OnSaved() {
  sealing_.OnSaved();
  return true;
}

void BootstrapProtocol::OnCron() {
  review_due_ = true;
  DropLostPeers();
  if (!sealed()) return;
  sealing_.raft_driver()->Wake();
  // If the first group has come about after all, the two merge.
  if (options_.group && sealing_.SealedFor() >= 4 * options_.HandshakeTimeout()) {
    fresh_start_ = {"the other nodes have not completed the bootstrap, so this node gives it up",
                    unjoined_.carry_over()};
  }
}

// A peer is lost if it is silent or has dropped this node. The seeds or another peer lead to it
// again, unless the seeds have been corrected meanwhile. A fellow founder is needed, and stays.
void BootstrapProtocol::DropLostPeers() {
  // While no seed answers, a former peer may be the only sign of a living cluster.
  const auto is_linked_seed = [this](const NodeId& peer) {
    return table_.Find(peer)->linked && parts_.seeds.book().LeadsTo(peer);
  };
  const bool has_seed =
      parts_.seeds.has_seeds() && std::ranges::any_of(table_.Peers(), is_linked_seed);
  for (const NodeId& peer : table_.Peers()) {
    // A peer may also be about to learn of this node, by its introduction.
    const bool has_dropped = unjoined_.IsUnknownTo(peer) && !parts_.membership.Introduces(peer);
    if (sealed() && TakesPart(sealing_.first(), peer)) {
      if (has_dropped) parts_.membership.Introduce(peer);
    } else if (table_.Find(peer)->health != Health::kOnline || (has_dropped && has_seed)) {
      parts_.peers.Remove(peer, std::nullopt);
    }
  }
}

void BootstrapProtocol::Decide() {
  refusals_.Carry();
  if (shown_ != nullptr || fresh_start_) return;
  if (RaftDriver* raft_driver = sealing_.raft_driver()) {
    raft_driver->Advance();
    const Content::Phase phase = sealing_.first().content->phase;
    if (phase == Content::Phase::kInForce) return;
    if (phase == Content::Phase::kAbandoned) sealing_.Decline(sealing_.ballot());
  }
  job_->AdvanceDeparture({});
  if (parts_.process.gone) return;
  if (!sealed() && parts_.seeds.has_seeds()) {
    if (parts_.arbitration.enabled()) return AskArbiter();
    if (std::exchange(review_due_, false)) Propose();
  }
  if (!sealed()) return;
  LinkToFounders();
  Control();
  sealing_.raft_driver()->Advance();
  sealing_.raft_driver()->Flush();
}

void BootstrapProtocol::AskArbiter() {
  Arbitration& arbitration = parts_.arbitration;
  arbitration.Advance(
      {.known = unjoined_.carry_over().value_or(CarryOver()), .clock = parts_.process.Clock()},
      now_, parts_.process.rng);
  if (!arbitration.won()) return;
  FoundAlone(*arbitration.won());
  arbitration.OnFounded();
}

void BootstrapProtocol::Propose() {
  if (unjoined_.Review()) parts_.heartbeats.Announce();
  std::optional<UnjoinedPeers::Plan> plan = unjoined_.PlanBootstrap(sealing_.ballot());
  if (!plan || HostIsStalled() || !sealing_.MayPropose()) return;
  plan->charter.ballot.cluster = parts_.process.rng.Next() | 1;
  const VersionPtr first = BootstrapVersion(plan->founders, plan->charter, options_);
  // Copies of one state file would have one shard.
  if (first != nullptr && IsSound(*first)) sealing_.Propose(first);
}

void BootstrapProtocol::FoundAlone(const Charter& charter) {
  const VersionPtr first = BootstrapVersion(unjoined_.PlanAlone().founders, charter, options_);
  if (first == nullptr) return;
  Version version = *first;
  version.content = std::make_shared<Content>(BootstrapInForce(*first->content, options_));
  own_ = std::make_shared<const Version>(std::move(version));
}

// If the proposer fails, the voters need each other to abandon the bootstrap, and the others need
// the voters to hear of that.
void BootstrapProtocol::LinkToFounders() {
  for (const MemberId& voter : sealing_.first().voters)
    unjoined_.LinkTo(voter.node, sealing_.first().content->Find(voter.node)->bus);
}

void BootstrapProtocol::Control() {
  RaftDriver& raft_driver = *sealing_.raft_driver();
  if (!raft_driver.durable() || !raft_driver.raft().MayPropose()) return;
  const Version& first = sealing_.first();
  const bool all = std::ranges::all_of(first.content->members, [&](const Member& member) {
    const NodeId& id = member.id.node;
    return id == table_.self_id() || unjoined_.HasSealed(id, first.cluster);
  });
  if (first.content->phase != Content::Phase::kSealing || (!all && !sealing_.IsOverdue())) return;
  Content next = BootstrapInForce(*first.content, options_);
  next.mark = DrawMark(parts_.process);
  if (!all) {
    next = *first.content;
    next.phase = Content::Phase::kAbandoned;
  }
  raft_driver.raft().Propose(first.voters, std::make_shared<Content>(std::move(next)));
  raft_driver.Wake();
}

std::unique_ptr<Protocol> BootstrapProtocol::TakeSuccessor() {
  Entrance entrance{Entrance::From::kPeer, {}, ledger_};
  Saved& saved = entrance.saved;
  saved.store = *parts_.process.store;
  saved.carry_over = unjoined_.carry_over();
  if (sealed() && sealing_.first().content->decides()) {
    entrance.from = Entrance::From::kSwitch;
    saved.store = sealing_.store();
    saved.admitted = true;
    entrance.raft_driver = sealing_.TakeAgreement();
  } else if (own_ != nullptr) {
    entrance.from = Entrance::From::kMaker;
    saved.raft = Raft::Join(own_->voters.ids.front(), own_);
    saved.raft->vote = saved.raft->self;
  } else if (shown_ != nullptr) {
    const Member* member = shown_->content->Find(table_.self_id());
    saved.raft = Raft::Join({table_.self_id(), DrawStorageId(parts_.process.rng)}, shown_);
    saved.invited = true;
    saved.newcomer = member == nullptr;
    saved.anew = member != nullptr && member->shard != self().shard;
    // The node was a founder, so its state is a copy from before the bootstrap.
    if (!saved.anew && TakesPart(*shown_, table_.self_id()))
      saved.former_storage_id = kInitialStorageId;
  } else if (fresh_start_) {
    StartOver(parts_, *fresh_start_);
    return std::make_unique<BootstrapProtocol>(parts_, *fresh_start_);
  } else {
    return nullptr;
  }
  return std::make_unique<MetadataProtocol>(parts_, std::move(entrance));
}

// --- What this node says -------------------------------------------------------------------------

void BootstrapProtocol::Complete(Heartbeat& heartbeat, const NodeId& peer,
                                 const Heartbeat* /*asked*/, bool durable) {
  ControlMessage message;
  message.knows_swaps = true;
  message.serial = ++parts_.process.messages;
  message.knows_receiver = table_.Find(peer) != nullptr;
  message.clock = parts_.process.Clock();
  sealing_.Address(message, peer, durable);
  // Until a proposer can show its version, its followers must not look for another.
  message.seeking = message.raft ? Seeking() : unjoined_.own();
  if (message.seeking->proposer == peer && message.seeking->needs > 0)
    message.seeking->carry_over = unjoined_.carry_over();
  // The version grows with the founders, so as a rule only the proposer sends it.
  if (message.raft && message.raft->role != Raft::Role::kController && !sealing_.IsOverdue())
    message.raft->commit = nullptr;
  heartbeat.withholds_lease = heartbeat.kind == Heartbeat::Kind::kPong;
  heartbeat.record = Encode(message);
}

std::string BootstrapProtocol::WhyNoCluster() const {
  if (!parts_.seeds.has_seeds()) return "";
  if (sealed()) {
    if (sealing_.SealedFor() < options_.HandshakeTimeout()) return "";
    return "this node has agreed to a bootstrap, and waits until most of the nodes that took part "
           "have completed or abandoned it: start them, or if they are lost, delete this node's "
           "files";
  }
  const std::string why =
      parts_.arbitration.enabled()
          ? absl::StrCat(kBootstrapGoesOn, "this node has found no group, and bootstraps one ",
                         "once the arbiter shows that no group is running")
          : unjoined_.WhyNoBootstrap();
  return why.empty() ? why : why + parts_.seeds.book().Trouble();
}

void BootstrapProtocol::Save(PersistentState& state) const {
  state.ledger = ledger_.value_or(VoteLedgerState());
  Saved saved = sealing_.ToSave();
  saved.carry_over = unjoined_.carry_over();
  if (saved.ballot != Ballot() || saved.carry_over) state.record = Encode(std::move(saved));
}

}  // namespace clusterkit::metadata
