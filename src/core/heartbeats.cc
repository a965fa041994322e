// What this node says of itself, and how a message is received.

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "core/impl.h"

namespace clusterkit {
namespace {

Epoch GreatestEpochOf(const std::vector<VoteRecord>& records) {
  Epoch greatest;
  for (const VoteRecord& record : records) {
    greatest = std::max({greatest, record.epoch, record.copies.term});
  }
  return greatest;
}

// The greatest epoch that a message shows.
Epoch GreatestEpochIn(const Message& message) {
  const Header& header = message.header;
  const Epoch shown = std::max({header.current_epoch, header.config_epoch, header.term});
  if (const auto* request = std::get_if<FailoverAuthRequest>(&message.body)) {
    return std::max(shown, request->epoch);
  }
  if (const auto* update = std::get_if<SlotUpdate>(&message.body)) {
    return std::max(shown, update->config_epoch);
  }
  if (const auto* proposal = std::get_if<CopiesProposal>(&message.body)) {
    return std::max(shown, proposal->set.term);
  }
  if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body)) {
    return std::max(shown, GreatestEpochOf(heartbeat->copies));
  }
  return shown;
}

uint64_t StampOf(Instant sent) {
  // Zero means "no stamp".
  return static_cast<uint64_t>(std::max<int64_t>(absl::ToInt64Nanoseconds(sent.since_origin), 1));
}

Instant InstantOf(uint64_t stamp) {
  return {absl::Nanoseconds(static_cast<int64_t>(std::min<uint64_t>(stamp, INT64_MAX)))};
}

}  // namespace

Header NodeCore::Impl::MakeHeader() const {
  Header header;
  header.sender = table_.self_id();
  header.shard = self().shard;
  header.role = self().role;
  header.voting = self().voting;
  header.primary = self().primary;
  header.config_epoch = ShownConfigEpoch();
  header.term = self().term;
  header.voter_turn = self().voter_turn;
  header.claim_digest = table_.OwnDigest();
  header.details_digest = self().details_digest;
  // Not the hosts that were learned: they may be out of date, or hold for some peers only.
  header.bus = options_.bus;
  header.client = options_.client;
  header.no_failover = options_.no_failover;
  header.safe_writes = options_.safe_writes;
  header.replica_priority = options_.replica_priority;
  header.leaves_shard = copy_exit_.Asks(now_);
  header.progress_unknown = !copy_.reported();
  header.data_missing = data_guard_.active();
  header.abstaining = coordinator_.Abstaining();
  header.inherits_vote = coordinator_.InheritsVote();
  header.lost_voters = coordinator_.HasLostVoters();
  header.voters_digest = voter_sets_.own();
  header.state = serving_.state();
  header.facts_version = facts_->header.facts_version;
  return header;
}

void NodeCore::Impl::RefreshFacts() {
  CountVoters();
  Header header = MakeHeader();
  // A node that counted a replaced voter again after a restart would make old majorities possible.
  const uint64_t before = facts_->header.voters_digest;
  if (before != 0 && before != header.voters_digest) saves_.Want(/*sync=*/true);
  if (header == facts_->header && slot_marks_.version() == facts_->open_slots_version) return;
  ++header.facts_version;
  facts_ = std::make_shared<Facts>(Facts{std::move(header), table_.OwnSlots(), self().details,
                                         voter_sets_.own_voters(), slot_marks_.open(),
                                         slot_marks_.version()});
  if (!saves_.SyncPending()) durable_facts_ = facts_;
}

bool NodeCore::Impl::SendBody(Link& link, MessageBody body, Path path) {
  if (link.phase != Link::Phase::kReady) {
    ++meter_.counts().frames_dropped[FrameDrop::kNoLink];
    return false;
  }
  const Facts& facts = path == Path::kPrompt ? *durable_facts_ : *facts_;
  if (facts.header.sender != table_.self_id()) return false;  // Our identity is not durable yet.
  auto& queue = path == Path::kPrompt ? ready_.prompt : ready_.sends;
  // Built in its place: a message is a large value.
  queue.push_back({link.id, Frame(std::in_place_type<Message>)});
  Message& message = std::get<Message>(queue.back().frame);
  message.header = facts.header;
  message.body = std::move(body);
  message.header.current_epoch = epoch_.value();
  message.header.progress = copy_.progress();
  // Also while a save hangs: without this word the successors would give up their election.
  if (data_guard_.steps_down()) message.header.data_missing = true;
  message.header.writes_paused = handover_.Paused(copy_.status());
  const bool leaves =
      link.peer && table_.Find(*link.peer) != nullptr && table_.facts(*link.peer).leaves_shard;
  message.header.left_out = leaves && copy_sets_.LeftOut(*link.peer);
  message.header.vote_open = !ledger().OpenRounds(now_).empty();
  message.header.taking_over =
      IsPrimary() && (facts.header.role == Role::kReplica || facts.header.term < self().term);
  if (std::holds_alternative<Heartbeat>(message.body)) {
    const bool digest_will_do = (link.features & kFeatureDigestHeartbeat) != 0 &&
                                link.claim_sent.value_or(0) == facts.header.claim_digest;
    if (!digest_will_do) {
      message.header.claim = facts.claim;
      link.claim_sent = facts.header.claim_digest;
    }
    if ((link.features & kFeatureNodeDetails) != 0 &&
        link.details_sent.value_or(0) != facts.header.details_digest) {
      message.header.details = facts.details;
      link.details_sent = facts.header.details_digest;
    }
    const KnownNode* peer = table_.Find(*link.peer);
    const bool replica_of_ours = peer != nullptr && peer->primary == table_.self_id();
    // Each time: there are few, and what is lost on the way is not missed by anybody.
    if (replica_of_ours) message.header.open_slots = *facts.open_slots;
  }
  if (tracing_) Trace(FrameSaid{link.id, link.peer, KindOf(message), path == Path::kDurable});
  return true;
}

bool NodeCore::Impl::SendTo(const NodeId& to, MessageBody body, Path path) {
  Link* link = links_.Any(to);
  if (link != nullptr) return SendBody(*link, std::move(body), path);
  ++meter_.counts().frames_dropped[FrameDrop::kNoLink];
  return false;
}

bool NodeCore::Impl::SendHeartbeat(Link& link, Heartbeat::Kind kind, uint64_t stamp, Path path,
                                   const Heartbeat* asked) {
  Heartbeat heartbeat;
  heartbeat.kind = kind;
  heartbeat.stamp = stamp;
  if (const KnownNode* node = table_.Find(*link.peer)) {
    const PeerFacts& facts = table_.facts(*link.peer);
    // The peer relies on what is known here, so it must outlast a power cut.
    const bool awaited = path == Path::kDurable && saves_.IsAwaited(facts.claim_saved_by);
    heartbeat.known_claim_digest = awaited ? facts.claim_digest : DurableClaimOf(*link.peer);
    heartbeat.known_details_digest = node->details_digest;
    heartbeat.withholds_lease = kind == Heartbeat::Kind::kPong && WithholdsLease(*node);
    if (kind == Heartbeat::Kind::kPong && !heartbeat.withholds_lease) {
      table_.facts(*link.peer).supported = now_;
    }
    heartbeat.asks_voters = kind == Heartbeat::Kind::kPing &&
                            !voter_sets_.Knows(table_.facts(*link.peer).voters_digest);
    heartbeat.asks_copies = kind != Heartbeat::Kind::kPong && coordinator_.MustHearVoters();
    if (heartbeat.asks_copies) heartbeat.copies_after = coordinator_.HeardUpTo(*link.peer);
  } else {
    heartbeat.withholds_lease = true;  // No voter of ours, whatever it believes.
  }
  if (asked != nullptr && asked->asks_copies) {
    heartbeat.copies = ledger().CopiesAfter(asked->copies_after, kMaxCopySets);
    heartbeat.more_copies = heartbeat.copies.size() == kMaxCopySets;
    // The peer relies on it.
    if (!heartbeat.copies.empty()) path = Path::kDurable;
  }
  if (asked != nullptr && asked->asks_voters) {
    heartbeat.voters = (path == Path::kPrompt ? durable_facts_ : facts_)->voters;
  }
  heartbeat.forgotten = membership_.BansFor(*link.peer, now_, rng_);
  heartbeat.gossip = gossip_.BuildGossip(View(), *link.peer, now_, rng_);
  return SendBody(link, std::move(heartbeat), path);
}

// The digest of the latest claim of a peer that is on the disk, or is that no more because of a
// later one.
uint64_t NodeCore::Impl::DurableClaimOf(const NodeId& peer) {
  PeerFacts& facts = table_.facts(peer);
  if (saves_.IsDurable(facts.claim_saved_by)) return facts.claim_digest;
  if (facts.claim_to_disk.saved_by != 0 && saves_.IsDurable(facts.claim_to_disk.saved_by)) {
    facts.claim_on_disk = facts.claim_to_disk.digest;
    facts.claim_to_disk = {};
  }
  return facts.claim_on_disk;
}

bool NodeCore::Impl::WithholdsLease(const KnownNode& node) {
  if (node.health == Health::kFail || table_.slots().CountOf(node.id) == 0) return true;
  return coordinator_.Abstaining() || ledger().BlockedFor(node.shard, node.id, now_).has_value() ||
         PredecessorMayServe(node);
}

// We supported the lease of the primary that this one replaced, and that primary has not said since
// that it knows. Of two leases in one shard the first has to be over.
bool NodeCore::Impl::PredecessorMayServe(const KnownNode& node) {
  // A majority has told a new voter that it counts it, and that this is over.
  const PeerFacts& said = table_.facts(node.id);
  if (node.voting == Voting::kWithSlots && said.claims_slots && !said.abstaining) return false;
  for (const NodeView* other : View().primaries_without_slots()) {
    if (other->shard != node.shard || other->id == table_.self_id()) continue;
    if (SupportLastsFor(other->id) > absl::ZeroDuration()) return true;
  }
  return false;
}

// How long a primary that may have been replaced can go on to serve because we supported its lease.
absl::Duration NodeCore::Impl::SupportLastsFor(const NodeId& primary) {
  const PeerFacts& facts = table_.facts(primary);
  // Of a replica that others say has won, its own last word tells nothing.
  const bool knows = facts.heard && facts.role == Role::kPrimary && !facts.claims_slots;
  if (knows || detector_.ProcessGone(primary)) return absl::ZeroDuration();
  return std::max(facts.supported + SurelyOver(options_.ServeLease()) - now_, absl::ZeroDuration());
}

void NodeCore::Impl::Ping(const NodeId& peer) {
  Link* link = links_.Outbound(peer);
  if (link == nullptr) return;
  const auto kind = membership_.Introduces(peer) ? Heartbeat::Kind::kMeet : Heartbeat::Kind::kPing;
  if (!SendHeartbeat(*link, kind, StampOf(now_), Path::kPrompt)) return;
  detector_.OnPingSent(peer, now_);
  gossip_.OnPingSent(peer, now_);
}

void NodeCore::Impl::SendPings() {
  for (const NodeId& peer : gossip_.PickPingTargets(View(), now_, rng_)) Ping(peer);
}

// Sooner than the next ping is due.
void NodeCore::Impl::AskVoters() {
  const bool must_hear_all = coordinator_.MustHearVoters();
  if (!must_hear_all && !serving_.NeedsAnswers(View(), now_)) return;
  if (now_ < next_question_) return;
  // Those that were asked last did not answer, or their answers are not enough.
  const Instant lease = serving_.lease()->until();
  const bool again = std::exchange(lease_when_asked_, lease) == lease;
  next_question_ = now_ + options_.RankUnit();
  const std::vector<NodeId> voters =
      must_hear_all || again ? View().voters() : gossip_.PickVoters(View());
  for (const NodeId& voter : voters) {
    if (!detector_.PingOutstandingSince(voter)) Ping(voter);
  }
  for (const NodeId& former : coordinator_.FormerVoters()) {
    if (!detector_.PingOutstandingSince(former)) Ping(former);
  }
}

void NodeCore::Impl::Announce() {
  if (serving_.HostStalled(now_)) return;
  for (const NodeId& peer : table_.Peers()) {
    Link* link = links_.Outbound(peer);
    if (link == nullptr) continue;
    if (ask_voters_ && View().IsVoter(peer)) {
      // A new primary needs their answers to the same news, for its lease and for its vote.
      SendHeartbeat(*link, Heartbeat::Kind::kPing, StampOf(now_), Path::kDurable);
      detector_.OnPingSent(peer, now_);
      gossip_.OnPingSent(peer, now_);
    } else {
      SendHeartbeat(*link, Heartbeat::Kind::kPong, 0, Path::kDurable);
    }
  }
  ask_voters_ = false;
}

void NodeCore::Impl::Ignore(LinkId link, FrameRefusal reason) {
  ++meter_.counts().frames_refused[reason];
  if (!tracing_) return;
  const Link* found = links_.Find(link);
  Trace(FrameRefused{link, found != nullptr ? found->peer : std::nullopt, reason});
}

void NodeCore::Impl::RefuseFrame(const Link& link, FrameRefusal reason, Goodbye goodbye) {
  const LinkId id = link.id;
  Ignore(id, reason);
  Refuse(id, std::move(goodbye));
}

// Whether the sender may be heard at all, and is known after this.
bool NodeCore::Impl::AdmitSender(Link& link, const Message& message) {
  const Header& header = message.header;
  if (link.phase != Link::Phase::kReady) {
    RefuseFrame(link, FrameRefusal::kNoHello, {Goodbye::Reason::kProtocol, "message before hello"});
    return false;
  }
  if (header.sender != *link.peer) {
    RefuseFrame(link, FrameRefusal::kWrongSender,
                {Goodbye::Reason::kProtocol, "sender changed within a link"});
    return false;
  }
  if (header.primary == header.sender) {
    RefuseFrame(link, FrameRefusal::kWrongSender,
                {Goodbye::Reason::kProtocol, "a node is its own primary"});
    return false;
  }
  if (table_.Find(header.sender) != nullptr) return true;
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr || heartbeat->kind == Heartbeat::Kind::kPong) {
    Ignore(link.id, FrameRefusal::kStranger);
    return false;
  }
  if (heartbeat->kind == Heartbeat::Kind::kPing || membership_.Banned(header.sender, now_)) {
    // Not one of us, as far as we know. It may be as far as it knows, so it gets an answer. If it
    // was forgotten, that says so, and asking to be introduced does not change it.
    if (!serving_.HostStalled(now_)) {
      SendHeartbeat(link, Heartbeat::Kind::kPong, heartbeat->stamp, Path::kPrompt);
    }
    Ignore(link.id, FrameRefusal::kStranger);
    return false;
  }
  if (table_.size() >= options_.max_nodes) {
    RefuseFrame(link, FrameRefusal::kTooManyNodes, {Goodbye::Reason::kLimit, "too many nodes"});
    return false;
  }
  KnownNode node;
  node.id = header.sender;
  node.shard = header.shard;
  node.bus = header.bus;
  node.client = header.client;
  if (node.bus.host.empty()) node.bus.host = link.remote_host;
  if (node.client.host.empty()) node.client.host = node.bus.host;
  AddNode(std::move(node), NodeAdded::By::kMeet);
  DialDue();
  return true;
}

bool NodeCore::Impl::LoseByInjection(const Link& link, const Message& message) {
  if (!faults_.drop.test(static_cast<size_t>(KindOf(message)))) return false;
  Ignore(link.id, FrameRefusal::kInjected);
  if (faults_.close_link_on_drop) CloseLink(link.id);
  return true;
}

void NodeCore::Impl::OnMessage(Link& link, const Message& message) {
  if (LoseByInjection(link, message)) return;
  if (!AdmitSender(link, message)) return;
  const Header& header = message.header;
  // Another process has taken the sender's place: what this one says is history.
  if (link.incarnation != table_.facts(header.sender).incarnation) {
    Ignore(link.id, FrameRefusal::kWrongSender);
    return CloseLink(link.id);
  }
  if (AwaitsReplacement(header)) return Ignore(link.id, FrameRefusal::kImplausibleEpoch);
  detector_.OnHeard(header.sender, now_);
  if (!link.outbound) membership_.OnSpokenTo(header.sender);
  FollowEpoch(GreatestEpochIn(message));
  ApplyHeader(link, header);
  // The header may have changed who votes. The body is judged and answered by the new voters.
  if (View().version() != voters_as_of_.first) FollowVoters();

  struct Dispatch {
    Impl* core;
    Link& link;
    const Header& header;
    void operator()(const Heartbeat& body) { core->OnHeartbeat(link, header, body); }
    void operator()(const SuspicionReport& body) { core->OnSuspicion(header, body); }
    void operator()(const FailNotice& body) { core->OnFailNotice(body); }
    void operator()(const ProgressReport& body) {
      core->coordinator_.OnProgress(
          header.sender, header.progress,
          body.final ? std::optional<NodeId>(body.primary) : std::nullopt);
    }
    void operator()(const FailoverAuthRequest& body) {
      if (!core->AheadOfUs(link, body.epoch)) core->OnAuthRequest(link, header, body);
    }
    void operator()(const FailoverAuthAck& body) { core->OnAuthAck(header, body); }
    void operator()(const FailoverAuthRefusal& body) { core->OnAuthRefusal(header, body); }
    void operator()(const FailoverAuthWithdraw& body) { core->OnWithdraw(header, body); }
    void operator()(const SlotUpdate& body) {
      if (!core->AheadOfUs(link, body.config_epoch)) core->OnUpdate(body);
    }
    void operator()(const StandRequest& body) {
      if (core->self().primary != header.sender) return;
      if (body.catch_up) {
        core->Apply(
            core->handover_.Begin(header.sender, /*force=*/false, /*anyway=*/false, core->now_));
      } else {
        core->coordinator_.OnStandRequest(header.sender, header.config_epoch, header.progress,
                                          core->now_);
      }
    }
    void operator()(const PauseRequest& body) {
      core->Apply(core->handover_.OnPauseRequest(header, body, core->HandoverSituation()));
    }
    void operator()(const SlotMoveStep& body) { core->OnSlotMoveStep(link, header, body); }
    void operator()(const SlotMoveAnswer& body) { core->OnSlotMoveAnswer(header, body); }
    void operator()(const CopiesProposal& body) {
      if (!core->AheadOfUs(link, body.set.term)) core->OnCopiesProposal(link, header, body);
    }
    void operator()(const CopiesAnswer& body) { core->OnCopiesAnswer(header, body); }
  };
  std::visit(Dispatch{this, link, header}, message.body);
}

void NodeCore::Impl::OnHeartbeat(Link& link, const Header& header, const Heartbeat& heartbeat) {
  if (table_.Find(header.sender) != nullptr) {
    table_.facts(header.sender).known_claim_digest = heartbeat.known_claim_digest;
    if (meter_.AwaitsNodes() && heartbeat.known_claim_digest == table_.OwnDigest()) {
      meter_.OnClaimHeld(header.sender, View(), now_);
    }
  }
  // The peer does not hold what we claim, or what we are called: say it in full on the next
  // occasion.
  const Header& said = durable_facts_->header;
  const bool claim_missing = heartbeat.known_claim_digest != said.claim_digest;
  const bool details_missing = heartbeat.known_details_digest != said.details_digest;
  if (claim_missing || details_missing) {
    for (LinkId id : links_.AllOf(header.sender)) {
      if (claim_missing) links_.Find(id)->claim_sent.reset();
      if (details_missing) links_.Find(id)->details_sent.reset();
    }
  }
  if (heartbeat.kind == Heartbeat::Kind::kPong) {
    OnPong(link, header, heartbeat);
  } else if (!serving_.HostStalled(now_)) {
    // Who has just taken slots of ours sees in the answer that we know.
    if (table_.OwnDigest() != facts_->header.claim_digest) RefreshFacts();
    SendHeartbeat(link, Heartbeat::Kind::kPong, heartbeat.stamp, Path::kPrompt, &heartbeat);
    if (gossip_.PingsBack(View(), header.sender, now_)) Ping(header.sender);
  }
  ApplyForgotten(header.sender, heartbeat.forgotten);
  MergeGossip(header.sender, heartbeat.gossip);
}

void NodeCore::Impl::OnPong(Link& link, const Header& header, const Heartbeat& heartbeat) {
  if (!link.outbound || heartbeat.stamp == 0) return;
  const Instant sent = InstantOf(heartbeat.stamp);
  if (sent > now_ || sent < link.since) return;  // Not a stamp that we sent on this link.
  if (AheadOfUs(link, GreatestEpochOf(heartbeat.copies))) return;
  detector_.OnPong(*link.peer, now_);
  table_.facts(*link.peer).answered_ping_of = sent;
  serving_.OnSuccessorSpoke(header, sent);
  gossip_.OnPong(*link.peer, now_);
  meter_.OnPingAnswered(sent, now_);
  if (!heartbeat.voters.empty()) voter_sets_.Learn(heartbeat.voters);
  coordinator_.OnCounts(header.sender, header.voters_digest);
  const bool leads = IsPrimary() && !table_.OwnSlots().Empty() && !data_guard_.active();
  if (leads && voter_sets_.Doubts(header.voters_digest, table_.self_id())) StandForOwnPlace();
  if (!heartbeat.withholds_lease) serving_.OnVoterAnswered(*link.peer, header.voters_digest, sent);
  if (coordinator_.OnVoterAnswered(View(), header, heartbeat, sent, epoch_.value())) {
    OnAdmitted();
  }
  if (coordinator_.HeardUpTo(header.sender)) Ping(header.sender);  // There is more.
  Touch(*link.peer);
}

void NodeCore::Impl::MergeGossip(const NodeId& from, const std::vector<GossipEntry>& entries) {
  GossipMerge merge = gossip_.Merge(View(), from, entries, now_);
  for (const SuspicionReport::Item& item : merge.reports) {
    detector_.OnReport(from, item.subject, item.suspected, now_);
    if (item.suspected) Touch(item.subject);
  }
  for (const GossipEntry& entry : merge.moved) {
    const bool narrower = ScopeOf(entry.bus.host) < ScopeOf(table_.Find(entry.id)->bus.host);
    if (IsLocalTo(from, entry) && narrower) continue;
    SetAddress(entry.id, entry.bus, entry.client, AddressChanged::Cause::kGossip);
    for (LinkId id : links_.AllOf(entry.id)) {
      if (links_.Find(id)->outbound) CloseLink(id);
    }
    detector_.OnLinkUp(entry.id);  // Refusals at the old address say nothing about the new one.
    links_.WantDial(entry.id, now_, /*at_once=*/true);
    saves_.Want(/*sync=*/false);
  }
  for (const GossipEntry& entry : merge.unknown) {
    if (membership_.Banned(entry.id, now_) || table_.size() >= options_.max_nodes) continue;
    if (table_.Find(entry.id) != nullptr) continue;  // Twice in one message.
    KnownNode node;
    node.id = entry.id;
    node.bus = entry.bus;
    node.client = entry.client;
    node.role = entry.role;
    node.voting = entry.voting;
    AddNode(std::move(node), NodeAdded::By::kGossip);
    if (IsLocalTo(from, entry)) leads_.Add(entry.id, table_.Find(from)->bus.host, now_);
  }
  DialDue();
}

}  // namespace clusterkit
