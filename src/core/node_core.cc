// Inputs, the consequences of each, and the batch that comes out.

#include "clusterkit/node_core.h"

#include <algorithm>
#include <utility>

#include "core/impl.h"

namespace clusterkit {
namespace {

// How often silence, links and pings are looked at. Fine enough against node_timeout.
absl::Duration CronInterval(const Options& options) {
  return std::clamp(options.node_timeout / 20, absl::Milliseconds(5), absl::Milliseconds(100));
}

// The same while everybody is well, so that an idle node rarely wakes. Peers are still pinged early
// enough for the lease. With a short node_timeout there is little to gain.
absl::Duration RestInterval(const Options& options) {
  const absl::Duration rest = std::min(options.node_timeout / 15, absl::Seconds(1));
  return rest >= 2 * CronInterval(options) ? rest : CronInterval(options);
}

}  // namespace

NodeCore::Impl::Impl(const Options& options, KnownNode self, uint64_t seed, bool restarted,
                     std::optional<VoteLedgerState> ledger, Instant now)
    : options_(options),
      rng_(seed),
      incarnation_(rng_.Next() | 1),  // Never zero: zero means "not heard yet".
      now_(now),
      table_(std::move(self)),
      links_(options_),
      leads_(options_),
      detector_(options_),
      gossip_(options_),
      coordinator_(options_, voter_sets_, std::move(ledger), now),
      serving_(options_, voter_sets_, restarted, now),
      migration_(options_),
      data_guard_(options_),
      membership_(options_),
      handover_(options_),
      copy_(options_),
      copy_sets_(options_),
      copy_exit_(options_),
      slot_marks_(options_),
      slot_mover_(options_),
      next_question_(now) {}

Instant NodeCore::Impl::Begin(Instant now) {
  causes_.BeginInput();
  if (now - now_ > options_.HandshakeTimeout()) copy_.OnWake(now);
  now_ = std::max(now_, now);
  return now_;
}

void NodeCore::Impl::Settle() {
  EvaluateTouched();
  FollowVoters();
  Apply(handover_.AdvanceReplica(HandoverSituation()));
  AdvanceElection();
  ForgetLeaving();
  const bool copy_needed = handover_.leaving() && !IsPrimary() && !MayDropCopy();
  Apply(handover_.AdvancePrimary(HandoverSituation(), announce_ || saves_.SyncPending(),
                                 copy_needed));
  PassOnFromDead();
  SettleOpenSlots();
  AdvanceMove();
  const bool marks_changed = slot_marks_.TakeChanged();
  if (marks_changed) saves_.Want(/*sync=*/false);
  FollowVoters();  // A promotion makes us a voter now, not at the next input.
  LeaveLostShard();
  LeaveEmptyShard();
  AdvanceDataGuard();
  AdvanceCopies();
  const ClusterState before = serving_.state();
  if (serving_.Evaluate(View(), now_)) {
    extras_changed_ = true;
    if (tracing_) TraceServing();
    if (serving_.state() != before) {
      Emit(ClusterStateChanged{serving_.state(), serving_.reason()});
    }
  }
  // Not while our vote for a successor may still count.
  const bool vote_open = ledger().BlockedFor(self().shard, table_.self_id(), now_).has_value();
  if (!gone_ && !vote_open) serving_.Renew(View(), now_);
  FlushReports();
  RefreshFacts();
  if (announce_) Announce();
  announce_ = false;
  if (marks_changed) TellReplicas();
  CheckInvariants();
}

void NodeCore::Impl::FollowVoters() {
  const bool votes = View().IsVoter(table_.self_id());
  if (std::exchange(votes_, votes) && !votes) {
    // What it answered until now is not to be counted with what it answers as a voter again.
    ++table_.Edit(table_.self_id()).voter_turn;
    saves_.Want(/*sync=*/true);
    announce_ = true;
  }
  CountVoters();
  const bool provisional = coordinator_.VotesProvisionally();
  if (coordinator_.OnView(View(), epoch_.value(), now_)) OnAdmitted();
  // The cluster that this node has joined knows neither its term nor its set of copies.
  if (provisional && coordinator_.Abstaining()) copy_sets_.OnNewRole();
  serving_.CountOwnAnswer(coordinator_.SupportsOwnLease());
}

void NodeCore::Impl::CountVoters() {
  const ClusterView& view = View();
  const auto version = std::make_pair(view.version(), ledger().doubts_version());
  if (std::exchange(voters_as_of_, version) == version) return;
  const auto counts = [this](const NodeView& node) {
    return ledger().Counts(node.shard, node.id, node.term);
  };
  const std::vector<Voter> before = voter_sets_.own_voters();
  if (!voter_sets_.Follow(view, counts)) return;
  coordinator_.OnVoters(view, before);
  voter_sets_.Follow(view, counts);  // Some of them may be in doubt now.
  detector_.OnVoters(view.voters());
}

void NodeCore::Impl::OnTick(Instant now) {
  Begin(now);
  if (gone_) return;
  saves_.OnTime(now_);
  DialDue();
  if (now_ >= last_cron_ + CronInterval(options_)) {
    last_cron_ = now_;
    Cron();
  }
  Settle();
}

void NodeCore::Impl::Cron() {
  ExpireLinks();
  ResetDeafLinks();
  FollowLeads();
  const bool stalled = serving_.HostStalled(now_);
  if (stalled != host_was_stalled_) Emit(HostStalled{stalled});
  host_was_stalled_ = stalled;
  if (!stalled) {
    SendPings();
    AskVoters();
  }
  Apply(handover_.Repeat(copy_.status()));  // A lost request costs a tick.
  const std::shared_ptr<const ClusterView> view = SharedView();
  if (!table_.all_well()) {
    for (const auto& node : view->nodes()) {
      if (node->health != Health::kOnline) Touch(node->id);
      if (!node->linked && !node->bus.host.empty()) {
        links_.WantDial(node->id, now_, /*at_once=*/false);
      }
    }
  }
  const std::optional<NodeId> orphan = migration_.Evaluate(*view, now_);
  if (orphan && MayDropCopy()) BecomeReplica(*orphan, RoleChanged::Cause::kOrphan);
  FollowNextPrimary();
  // Of those who are online, time alone changes the health of no others.
  for (const NodeId& peer : detector_.Doubtful()) Touch(peer);
  membership_.ExpireBans(now_);
  if (!IsPrimary()) return;
  for (auto& [owner, slots] : slot_marks_.ForgottenByOwners(table_)) {
    SendTo(owner, SlotMoveStep{SlotMoveStep::Step::kOpen, std::move(slots)}, Path::kPrompt);
  }
}

void NodeCore::Impl::OnFrame(LinkId id, const Frame& frame, Instant now) {
  Begin(now);
  Link* link = links_.Find(id);
  if (link == nullptr || gone_) return Ignore(id, FrameRefusal::kUnknownLink);
  if (tracing_) Trace(FrameHeard{id, link->peer, std::make_shared<const Frame>(frame)});
  if (const auto* hello = std::get_if<Hello>(&frame)) {
    OnHello(*link, *hello);
  } else if (const auto* goodbye = std::get_if<Goodbye>(&frame)) {
    OnGoodbye(*link, *goodbye);
  } else {
    OnMessage(*link, std::get<Message>(frame));
  }
  Settle();
}

void NodeCore::Impl::ReportReplication(const ReplicationStatus& status, Instant now) {
  Begin(now);
  const bool final = copy_.OnReport(status, self().primary, now_);
  coordinator_.OnOwnProgress(copy_.progress(), copy_.current_at());
  coordinator_.OnOwnCopy(status.copy);
  if (final && !IsPrimary()) SendProgress(/*final=*/true);
  Apply(handover_.OnReplicationReported(copy_.status()));
  Settle();
}

void NodeCore::Impl::ReportHostAlive(Instant now) {
  Begin(now);
  const bool was_stalled = serving_.HostStalled(now_);
  serving_.OnHostAlive(now_);
  if (!was_stalled) return;  // The usual case, several times a second: no consequences.
  if (serving_.HostStalled(now_)) return;  // The node is silent because it steps down.
  host_was_stalled_ = false;
  Emit(HostStalled{false});
  Settle();
}

void NodeCore::Impl::ReportDataPresent(bool present, Instant now) {
  Begin(now);
  data_guard_.OnReport(present);
  Settle();
}

void NodeCore::Impl::ReportStepDown(const std::optional<std::vector<NodeId>>& successors,
                                    Instant now) {
  Begin(now);
  if (successors && (!IsPrimary() || table_.OwnSlots().Empty() || options_.redis_peers)) return;
  // A successor may be elected without this node's knowledge, so its term is over.
  if (data_guard_.OnStepDown(successors)) copy_sets_.OnNewRole();
  Settle();
}

// By the view as it was: what happened is not to explain itself.
void NodeCore::Impl::Emit(Event event) {
  const std::shared_ptr<const ClusterView> view = view_ != nullptr ? view_ : SharedView();
  meter_.OnEvent(event, *view, now_);
  ready_.events.push_back(causes_.Stamp(std::move(event), *view, now_));
}

void NodeCore::Impl::EmitAll(std::vector<Event> events) {
  for (Event& event : events) Emit(std::move(event));
}

const ClusterView& NodeCore::Impl::View() {
  const bool current = view_ != nullptr && !table_.view_outdated() && !extras_changed_ &&
                       &view_->open_slots() == slot_marks_.open().get() &&
                       &view_->copies() == copy_sets_.copies().get();
  if (!current) {
    extras_changed_ = false;
    view_ = table_.BuildView(
        ++view_version_,
        {serving_.state(), serving_.reason(), data_guard_.active(), options_.allow_reads_when_down,
         serving_.lease(), slot_marks_.open(), copy_sets_.copies()});
  }
  return *view_;
}

std::shared_ptr<const ClusterView> NodeCore::Impl::SharedView() {
  View();
  return view_;
}

Ready NodeCore::Impl::TakeReady() {
  meter_.counts().links_dialled += ready_.dials.size();
  meter_.counts().links_closed += ready_.hangups.size();
  if (const auto next = saves_.Take(now_)) {
    ready_.save = SaveRequest{next->number, MakeState(), next->sync};
  }
  View();
  if (view_ != published_view_) {
    published_view_ = view_;
    ready_.view = view_;
  }
  return std::exchange(ready_, Ready{});
}

Instant NodeCore::Impl::NextDeadline() const {
  if (gone_) return Instant::InfiniteFuture();
  const Instant cron = last_cron_ + (AtRest() ? RestInterval(options_) : CronInterval(options_));
  // While the host is stalled, elections stand still.
  const Instant election =
      serving_.HostStalled(now_) ? Instant::InfiniteFuture() : coordinator_.NextDeadline();
  const Instant next =
      std::min({cron, links_.NextDial(), election, handover_.NextDeadline(), saves_.sync_at()});
  // A deadline that has passed without effect must not make the host spin.
  return std::max(next, now_ + absl::Milliseconds(1));
}

// Nothing is under way that the mere passing of time brings forward, but for the next pings.
bool NodeCore::Impl::AtRest() const {
  if (view_ == nullptr || table_.view_outdated() || !table_.all_well()) return false;
  const bool slots_move = !view_->open_slots().marks().empty() || view_->open_slots().plan();
  const bool vote_open = ledger().BlockedFor(self().shard, table_.self_id(), now_).has_value();
  // Whoever keeps it waiting is to be left out in time.
  const bool write_waits = copy_.status().safe_write_waits.has_value();
  return !detector_.HasDoubts() && view_->state() == ClusterState::kOk && !view_->data_missing() &&
         !slots_move && !vote_open && !write_waits && !coordinator_.MustHearVoters() &&
         !serving_.NeedsAnswers(*view_, now_) && membership_.invitations().empty() &&
         handover_.NextDeadline() == Instant::InfiniteFuture() && !leads_.AnyUntried();
}

std::optional<NodeId> NodeCore::Impl::ShardHead() const {
  return IsPrimary() ? std::optional<NodeId>(table_.self_id()) : self().primary;
}

Epoch NodeCore::Impl::ShownConfigEpoch() const {
  std::optional<NodeId> head = ShardHead();
  return head ? table_.ConfigEpochOf(*head) : Epoch{};
}

void NodeCore::Impl::FollowEpoch(Epoch shown) {
  epoch_.Follow(shown, options_.HandshakeTimeout(), now_);
}

bool NodeCore::Impl::AheadOfUs(const Link& link, Epoch epoch) {
  if (epoch <= epoch_.value()) return false;
  Ignore(link.id, FrameRefusal::kImplausibleEpoch);
  return true;
}

void NodeCore::Impl::AddNode(KnownNode node, NodeAdded::By by) {
  const NodeId id = node.id;
  const Endpoint bus = node.bus;
  table_.Add(std::move(node));
  table_.facts(id).supported = now_;  // Perhaps, by the process before this one.
  detector_.Track(id, now_);
  gossip_.Track(id, now_);
  membership_.OnAdded(id);
  // It may have greeted us before we knew it.
  if (const Link* link = links_.Any(id)) table_.facts(id).incarnation = link->incarnation;
  links_.WantDial(id, now_, /*at_once=*/true);
  // What gossip told us it will tell again; an operator introduces a node once.
  saves_.Want(/*sync=*/by == NodeAdded::By::kMeet);
  Emit(NodeAdded{by, id, bus});
}

void NodeCore::Impl::RemoveNode(const NodeId& id, std::optional<NodeId> told_by) {
  for (LinkId link : links_.AllOf(id)) CloseLink(link);
  links_.StopDialing(id);
  leads_.Drop(id);
  detector_.Untrack(id);
  gossip_.Untrack(id);
  coordinator_.Untrack(id);
  serving_.Untrack(id);
  membership_.Untrack(id);
  touched_.erase(id);
  reports_.erase(id);
  table_.Remove(id);
  saves_.Want(/*sync=*/false);
  Emit(NodeRemoved{id, told_by});
}

CoreStatus NodeCore::Impl::Status(Instant now) const {
  CoreStatus status;
  status.role = self().role;
  status.current_epoch = epoch_.value();
  status.my_epoch = ShownConfigEpoch();
  status.last_vote_epoch = coordinator_.ledger().LastVoteEpoch();
  for (const auto& node : published_view_->nodes()) {
    NodeStatus entry;
    entry.view = *node;
    entry.self = node->id == table_.self_id();
    auto age = [now](std::optional<Instant> at) {
      return at ? std::optional<absl::Duration>(std::max(now - *at, absl::ZeroDuration()))
                : std::nullopt;
    };
    entry.ping_age = age(detector_.PingOutstandingSince(node->id));
    entry.pong_age = age(detector_.LastPong(node->id));
    entry.failure_reports =
        static_cast<int>(detector_.Reporters(*published_view_, node->id, now).size());
    if (entry.self) {
      entry.progress = copy_.progress();
    } else if (table_.Find(node->id) != nullptr) {
      entry.progress = table_.facts(node->id).progress;
    }
    entry.shown_epoch = node->role == Role::kReplica && node->primary
                            ? table_.ConfigEpochOf(*node->primary)
                            : node->config_epoch;
    status.nodes.push_back(std::move(entry));
  }
  links_.ForEachReady([&](const Link& link) {
    if (table_.Find(*link.peer) == nullptr) return;
    status.links.push_back(
        {link.id, *link.peer, link.outbound, std::max(now - link.since, absl::ZeroDuration()), 0});
  });
  for (const Membership::Invitation& meet : membership_.invitations()) {
    NodeStatus entry;
    entry.handshake = true;
    // A handshake has no id yet.
    for (size_t i = 0; i < 8; ++i) {
      entry.view.id.bytes[NodeId::kSize - 1 - i] =
          static_cast<uint8_t>(static_cast<uint64_t>(meet.name) >> (8 * i));
    }
    entry.view.bus = meet.bus;
    status.nodes.push_back(std::move(entry));
  }
  return status;
}

}  // namespace clusterkit
