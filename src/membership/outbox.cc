#include "membership/outbox.h"

#include <string>
#include <tuple>
#include <utility>
#include <variant>

#include "base/overloaded.h"
#include "membership/connections.h"
#include "membership/job.h"
#include "membership/protocol.h"

namespace clusterkit {
namespace {

// Whether peers and the host rely on a change in what a node says of itself, so that a power cut
// must not take the change back.
bool Binds(const Header& before, const Header& after) {
  if (before.facts_version == 0) return false;  // The node has just started.
  const auto role = [](const Header& header) {
    return std::tie(header.sender, header.shard, header.role, header.primary, header.term,
                    header.voter_turn);
  };
  if (role(before) != role(after)) return true;
  if (after.role == Role::kPrimary && before.config_epoch != after.config_epoch) return true;
  // A node that counted a replaced voter again after a restart would make old majorities possible.
  return before.voters_digest != 0 && before.voters_digest != after.voters_digest;
}

}  // namespace

Outbox::Outbox(const Parts& parts)
    : Part(parts),
      ready_(parts.ready),
      connections_(parts.connections),
      protocol_(parts.protocol) {}

void Outbox::OnSaved(uint64_t number) {
  saves_.OnSaved(number);
  if (!saves_.SyncPending()) durable_facts_ = facts_;
}

void Outbox::Discard() {
  ready_ = Ready{};
  saves_.WantNone();
}

Ready Outbox::Take(absl::FunctionRef<PersistentState()> state) {
  telemetry_.meter().counts().links_dialled += ready_.dials.size();
  telemetry_.meter().counts().links_closed += ready_.hangups.size();
  if (const auto next = saves_.Take(now_)) {
    ready_.save = SaveRequest{next->number, state(), next->sync};
  }
  ready_.view = topology_.Publish();
  return std::exchange(ready_, Ready{});
}

void Outbox::Refresh() {
  Header header = MakeHeader();
  const uint64_t promises = protocol_->Promises();
  if (std::exchange(promises_, promises) != promises || Binds(facts_->header, header)) SaveFirst();
  const std::shared_ptr<const OpenSlots>& open_slots = job_->data().open_slots;
  if (header == facts_->header && open_slots == facts_->open_slots) return;
  ++header.facts_version;
  facts_ = std::make_shared<Facts>(Facts{std::move(header), table_.OwnSlots(), self().details,
                                         protocol_->CountedVoters(), open_slots});
  if (!saves_.SyncPending()) durable_facts_ = facts_;
}

bool Outbox::WaitsForSave(const MessageBody& body) const {
  const Overloaded waits{
      [](const Heartbeat&) { return false; },
      // News of other owners goes ahead of any pong, so that a stale primary knows better before
      // it can count the pong towards its lease.
      [this](const SlotUpdate& update) { return update.owner == table_.self_id(); },
      // A primary may step down because its disk hangs.
      [this](const StandRequest& stand) { return !stand.catch_up && !job_->data().steps_down; },
      [](const SuspicionReport&) { return false; }, [](const FailNotice&) { return false; },
      [](const ProgressReport&) { return false; }, [](const PauseRequest&) { return false; },
      [](const FailoverAuthRefusal&) { return false; }, [](const auto&) { return true; }};
  return std::visit(waits, body);
}

bool Outbox::Send(Link& link, MessageBody body) {
  const bool durable = WaitsForSave(body);
  if (durable) Refresh();
  return Enqueue(link, std::move(body), durable);
}

bool Outbox::SendNews(Link& link, Heartbeat heartbeat) {
  return Enqueue(link, std::move(heartbeat), /*durable=*/true);
}

bool Outbox::Enqueue(Link& link, MessageBody body, bool durable) {
  if (link.phase != Link::Phase::kReady) {
    ++telemetry_.meter().counts().frames_dropped[FrameDrop::kNoLink];
    return false;
  }
  const Facts& facts = durable ? *facts_ : *durable_facts_;
  if (facts.header.sender != table_.self_id()) return false;  // The new id is not durable yet.
  auto& queue = durable ? ready_.sends : ready_.prompt;
  // The message is built in place because it is large.
  queue.push_back({link.id, Frame(std::in_place_type<Message>)});
  Message& message = std::get<Message>(queue.back().frame);
  message.header = facts.header;
  message.body = std::move(body);
  message.header.current_epoch = epoch_.value();
  job_->Complete(message.header, link.peer);
  message.header.vote_open = protocol_->HasOpenVote();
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
    // Every heartbeat carries the open slots: they are few, and a lost message then does no harm.
    if (replica_of_ours) message.header.open_slots = *facts.open_slots;
  }
  if (telemetry_.tracing())
    telemetry_.Trace(FrameSaid{link.id, link.peer, KindOf(message), durable});
  return true;
}

void Outbox::AddProbe(const Link& link, std::string probe, std::vector<Outbound>& frames) const {
  const Header& said = durable_facts_->header;
  if (link.phase != Link::Phase::kReady || said.sender != table_.self_id()) return;
  frames.push_back({link.id, Frame(std::in_place_type<Message>)});
  Message& message = std::get<Message>(frames.back().frame);
  message.header.sender = said.sender;
  message.header.shard = said.shard;
  message.header.bus.port = said.bus.port;
  message.header.client.port = said.client.port;
  Heartbeat& heartbeat = message.body.emplace<Heartbeat>();
  heartbeat.kind = Heartbeat::Kind::kPong;
  heartbeat.record = std::move(probe);
}

bool Outbox::SendTo(const NodeId& to, MessageBody body) {
  Link* link = connections_.Any(to);
  if (link != nullptr) return Send(*link, std::move(body));
  ++telemetry_.meter().counts().frames_dropped[FrameDrop::kNoLink];
  return false;
}

Header Outbox::MakeHeader() const {
  Header header;
  header.sender = table_.self_id();
  header.shard = self().shard;
  header.role = self().role;
  header.voting = self().voting;
  header.primary = self().primary;
  header.config_epoch = topology_.ShownConfigEpoch();
  header.term = self().term;
  header.voter_turn = self().voter_turn;
  header.claim_digest = table_.OwnDigest();
  header.details_digest = self().details_digest;
  // Learned hosts are not announced: they may be out of date, or valid for some peers only.
  header.bus = options_.bus;
  header.client = options_.client;
  header.no_failover = options_.no_failover;
  header.safe_writes = options_.safe_writes;
  header.replica_priority = options_.replica_priority;
  job_->Describe(header);
  protocol_->Describe(header);
  header.state = serving_.state();
  header.facts_version = facts_->header.facts_version;
  return header;
}

}  // namespace clusterkit
