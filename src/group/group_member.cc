#include "group/group_member.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "clusterkit/placement.h"
#include "controller/assignment/load_estimate.h"
#include "node/runtime/internals.h"
#include "slots/slot_sets.h"

namespace clusterkit {
namespace {

using OwnerState = metadata::OwnerReport::State;

constexpr absl::Duration kWhileSeeking = absl::Milliseconds(50),
                         kOncePlaced = absl::Milliseconds(500);

// A controller that goes by another number of partitions may cut one of this member's.
SlotSet RevokedIn(const metadata::ShardDescriptor& shard, const Partitions& own) {
  return shard.revocation ? own.SlotsOf(own.Touching(shard.revocation->slots)) : SlotSet();
}

std::string PartitionsInWords(const Partitions& partitions) {
  return partitions.stated() == 0 ? "no partitions"
                                  : absl::StrCat(partitions.stated(), " partitions");
}

}  // namespace

absl::Status CheckWeight(int weight) {
  if (weight >= 1 && weight <= placement::kMaxWeight) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("weight is ", weight, ": 1 to ", placement::kMaxWeight, " are allowed"));
}

GroupMember::GroupMember(Ownership ownership, const SeedOptions& seeds, Ports ports,
                         MemberState& state)
    : ports_(std::move(ports)),
      state_(state),
      partitions_(ownership.partitions),
      on_members_(std::move(ownership.on_members)),
      keeps_up_(std::move(ownership.keeps_up)),
      seeds_({ports_.node, [this] { return ports_.loop.Now(); },
              [this](const absl::Status& notice) { Say(notice); }},
             seeds),
      dispatcher_(
          std::move(ownership.grants),
          {[this] { return ports_.loop.Now(); },
           [this](const absl::Status& notice) { Say(notice); }, ports_.wake, &state.guards()},
          state.tokens()),
      links_(ports_.transport, ports_.options,
             {std::bind_front(&GroupMember::OnPacket, this),
              [this](LinkId link, bool in_order) {
                messenger_.OnLinkEnd(link, in_order);
                states_.OnLinkEnd(link);
              }}),
      config_(dispatcher_, std::move(ownership.on_config)) {
  report_.weight = static_cast<uint64_t>(ownership.weight);
  report_.release_timeout = dispatcher_.handlers().release_timeout;
  report_.waits_for_leases = dispatcher_.handlers().wait_for_leases;
  report_.keeps_named_values = true;
  if (ownership.arbiter != nullptr) {
    arbiter_.emplace(ports_.node, ports_.loop, std::move(ownership.arbiter),
                     std::move(ownership.run_aside));
  }
}

// The transport is shut down by now. Only an executor can still run the last callbacks.
GroupMember::~GroupMember() {
  links_.Forget();
  if (ended_) return;
  End();
  calls_.Flush();
}

void GroupMember::End() {
  ended_ = true;
  state_.End();
  for (MemberState::Task& task : state_.TakeTasks()) std::move(task)(*this);
  grants_.LoseAll();
  messenger_.End();
  config_.FailAll(absl::UnknownError("the node has ended, and the change may have taken effect"));
}

absl::Status GroupMember::Start() {
  CLUSTERKIT_RETURN_IF_ERROR(Announce());
  if (arbiter_) CLUSTERKIT_RETURN_IF_ERROR(arbiter_->Start());
  CLUSTERKIT_RETURN_IF_ERROR(seeds_.Start());
  if (arbiter_) arbiter_->Enable();
  state_.Join(partitions_, ports_.wake);
  return absl::OkStatus();
}

absl::Status GroupMember::Announce() {
  return ports_.announce({.partitions = partitions_.stated(),
                          .yields = told_yield_,
                          .weight = static_cast<int>(report_.weight)});
}

void GroupMember::CheckPartitions(const ClusterView& view, Instant now) {
  const SlotSet own = partitions_.stated() != 0 ? view.slots().SlotsOf(view.self().id) : SlotSet();
  if (partitions_.SlotsOf(partitions_.Within(own)) == own) whole_at_ = now;
  if (now - whole_at_ > report_.release_timeout + ports_.node.options().node_timeout) {
    Say(absl::FailedPreconditionError(
        "this member is given slots that are no whole partitions, and nobody serves those: give "
        "all members the same number of partitions"));
  }
  if (view.self().slot_count > 0) return;
  for (const NodeView* owner : view.slot_owners()) {
    const Partitions theirs(owner->job.partitions);
    if (theirs == partitions_ || !owner->linked || owner->health != Health::kOnline) continue;
    return Say(absl::FailedPreconditionError(absl::StrCat(
        "this member has ", PartitionsInWords(partitions_), ", and the owners of the slots have ",
        PartitionsInWords(theirs),
        ". Only the members with the most common number get slots: start all with the same")));
  }
}

void GroupMember::Publish(std::shared_ptr<const ClusterView> view) {
  auto members = state_.roster().Publish(std::move(view));
  if (members == nullptr || !on_members_) return;
  dispatcher_.Post("on_members", [this, members = std::move(members)] { on_members_(*members); });
}

// Terms and versions of the former group could be taken for those of the next.
void GroupMember::BeginReports(const NodeId& id) {
  id_ = id;
  report_ = {.weight = report_.weight,
             .release_timeout = report_.release_timeout,
             .waits_for_leases = report_.waits_for_leases,
             .keeps_named_values = true};
  sent_ = nullptr;
  spent_term_ = {};
  drain_.End();
  load_ = {};
  config_.OnMembershipEnded();
  grants_.Renew(nullptr, Instant::InfinitePast(), ports_.loop.Now());
  states_.Reset();
}

void GroupMember::Say(const absl::Status& notice) {
  std::string text(notice.message());
  if (said_.Passes(text, ports_.loop.Now())) ports_.warn(std::move(text));
}

void GroupMember::OnEvent(const Event& event) {
  seeds_.OnEvent(event);
  const auto* departed = std::get_if<Departed>(&event);
  const bool gone =
      departed != nullptr && (departed->kind == Departure::kStop || departed->status.ok());
  if (!gone && !std::holds_alternative<Halted>(event)) return;
  if (!ended_) states_.TellWhatIsLeft();
  End();
  links_.SayFarewell(ports_.loop.Now());
  dispatcher_.Deliver();
  calls_.Flush();
}

void GroupMember::Advance() {
  if (ended_) return;
  Instant now = ports_.loop.Now();
  if (now >= next_tick_) {
    seeds_.Tick();
    if (const absl::Status told = Announce(); !told.ok()) Say(told);
    CheckPartitions(*ports_.node.view(), now);
    next_tick_ = now + (seeds_.placed() && ports_.node.view()->record() != nullptr ? kOncePlaced
                                                                                   : kWhileSeeking);
  }
  if (arbiter_) arbiter_->Advance();
  const std::shared_ptr<const ClusterView> view = ports_.node.view();
  const metadata::Hosting* hosting =
      view->record() != nullptr ? view->record()->hosting.get() : nullptr;
  if (view->self().id != id_) BeginReports(view->self().id);
  Publish(view);
  links_.Advance(*view, hosting != nullptr ? hosting->process : 0, now);
  // Tasks that these lead to wait for the next turn of the loop, so heartbeats go in between.
  for (MemberState::Task& task : state_.TakeTasks()) std::move(task)(*this);
  const uint64_t durable_config = arbiter_ ? arbiter_->ConfigVersion(*view) : UINT64_MAX;
  // A handler may release at once, or may take long.
  for (;; now = ports_.loop.Now()) {
    config_.Advance(hosting, view->self().id, durable_config, now, report_);
    if (hosting != nullptr) {
      Follow(*view, *hosting, now);
    } else {
      grants_.Renew(nullptr, Instant::InfinitePast(), now);
      drain_.End();
    }
    messenger_.Advance(*view, std::exchange(may_have_gained_, false), now);
    const bool state_news = states_.Advance(*view, now) && hosting != nullptr;
    if (!dispatcher_.Deliver() && !state_news) break;
  }
  links_.Flush(now);
  calls_.Flush();
  AdvanceDeparture(hosting, now);
  // The controller must not give slots to a member that still drains.
  const bool yields =
      state_.yields() || (told_yield_ && !grants_.held().Empty() && report_.term == spent_term_);
  if (std::exchange(told_yield_, yields) != yields) Announce().IgnoreError();  // The tick says why.
  if (const std::vector<float> loads = state_.TakeLoads(); !loads.empty()) TakeLoads(loads);
  if (load_.unsent && now - load_.sent_at >= ports_.node.options().node_timeout / 2) {
    report_.load = std::exchange(load_.unsent, std::nullopt);
    load_.sent_at = now;
  }
  if (sent_ != nullptr && *sent_ == report_) return;
  sent_ = std::make_shared<const metadata::OwnerReport>(report_);
  ports_.report(sent_);
}

// A member that has nothing left to hand over takes no more messages to send, and so comes to an
// end. A client's message that crosses the end of its connection is in doubt, so a member that has
// had clients redirects them for a little longer than they pause between two attempts.
void GroupMember::AdvanceDeparture(const metadata::Hosting* hosting, Instant now) {
  const bool departs = hosting != nullptr && hosting->departure;
  const bool exports = states_.Lingers(now);
  const bool has_handed_over = departs && !exports && grants_.held().Empty();
  state_.SetStopsSending(has_handed_over);
  if (!has_handed_over && messenger_.last_call_of_client() > now - absl::Minutes(1))
    redirects_until_ = now + absl::Milliseconds(600);
  if (redirects_until_ && now >= *redirects_until_) redirects_until_.reset();
  report_.lingers = exports || (departs && (messenger_.has_open_calls() || redirects_until_));
}

bool GroupMember::OnPacket(LinkId link, const Packet& packet) {
  if (packet.kind < Packet::Kind::kPull) return messenger_.OnPacket(link, packet);
  return states_.OnPacket(link, packet, ports_.loop.Now());
}

// Overdue messages enter only in the first quarter of a drain, or they could keep it from ending.
SlotGuard GroupMember::Admit(SlotId slot, bool overdue) {
  SlotGuard guard = state_.Hold(slot);
  if (guard.token() != 0) return guard;
  states_.Hurry(slot);
  if (!overdue) return guard;
  const bool balances = !drain_.decided() && drain_.kept().Contains(slot);
  const std::optional<Instant> deadline =
      balances ? drain_.deadline() : grants_.DrainDeadline(slot);
  if (!deadline || *deadline - ports_.loop.Now() < report_.release_timeout * 3 / 4) return guard;
  return state_.HoldClosed(slot);
}

Instant GroupMember::NextDeadline() const {
  if (ended_) return Instant::InfiniteFuture();
  return std::min({next_tick_, grants_.NextDeadline(), drain_.NextDeadline(), links_.NextDeadline(),
                   messenger_.NextDeadline(), redirects_until_.value_or(next_tick_)});
}

void GroupMember::Follow(const ClusterView& view, const metadata::Hosting& hosting, Instant now) {
  const bool was_leased = grants_.leased();
  const bool lease_intact = grants_.Renew(view.grant_lease(), view.grant_lease()->until(), now);
  if (!lease_intact) spent_term_ = report_.term;
  const bool drained = drain_.Advance(grants_.held(), now);
  const bool released = grants_.Collect(now) || drained;
  const bool news = std::exchange(view_version_, view.version()) != view.version();
  const bool was_paused = std::exchange(paused_, keeps_up_ && !keeps_up_());
  const bool yielded = std::exchange(yields_, state_.yields());
  const bool flags_unchanged = was_paused == paused_ && yielded == yields_;
  const bool state_news = states_.TakeNews();
  if (lease_intact && !released && !news && !state_news && was_leased == grants_.leased() &&
      flags_unchanged)
    return;

  const metadata::Content& content = *hosting.version->content;
  const metadata::ShardDescriptor* shard =
      hosting.admitted ? content.ShardOf(view.self().id) : nullptr;
  if (shard == nullptr || shard->term != report_.term || paused_) grants_.LoseAll();
  if (grants_.held().Empty()) drain_.End();
  may_have_gained_ = true;
  states_.Follow(hosting, view.self().id, grants_.held(), now);
  if (paused_) states_.OnHang();
  const absl::Cleanup tell_origins = [&] {
    report_.successions = states_.Successions(shard != nullptr ? shard->slots : SlotRuns());
  };
  report_.state = OwnerState::kAsks;
  if (shard == nullptr) return;
  if (shard->term != report_.term) report_.kept.reset();
  report_.term = shard->term;
  report_.config_epoch = shard->config_epoch;
  // A planned move of all slots runs to its end, even if its cause has passed.
  const bool resigning = shard->term == spent_term_ && !grants_.held().Empty();
  if (hosting.departure || paused_ || yields_ || resigning) return Resign(view, *shard, now);
  if (shard->elected_process != hosting.process || shard->term == spent_term_)
    return grants_.LoseAll();
  Hold(view, *shard, content.token_base + shard->config_epoch.value, now);
}

void GroupMember::FollowRevocation(const metadata::ShardDescriptor& shard, Instant now) {
  if (report_.kept && (!shard.revocation || shard.revocation->at != report_.kept->at))
    report_.kept.reset();
  if (!shard.revocation) return drain_.End();
  if (shard.revocation->at == drain_.at()) return;
  drain_.Begin(shard.revocation->at, Common(RevokedIn(shard, partitions_), grants_.held()), now);
}

SlotSet GroupMember::Leaving(const metadata::ShardDescriptor& shard) const {
  SlotSet leaving = RevokedIn(shard, partitions_);
  leaving.Remove(drain_.kept());
  return leaving;
}

void GroupMember::Hold(const ClusterView& view, const metadata::ShardDescriptor& shard,
                       uint64_t token, Instant now) {
  FollowRevocation(shard, now);
  drain_.Advance(grants_.held(), now);
  const SlotSet leaving = Leaving(shard);
  SlotSet kept = partitions_.SlotsOf(partitions_.Within(shard.slots));
  kept.Remove(leaving);
  grants_.Assign(states_.Prepare(kept, grants_.held()), leaving, token, drain_.deadline());
  report_.state = grants_.leased() ? OwnerState::kHolds : OwnerState::kUnleased;
  AnswerRevocation(view, shard, now);
}

void GroupMember::AnswerRevocation(const ClusterView& view, const metadata::ShardDescriptor& shard,
                                   Instant now) {
  if (!shard.revocation || !drain_.decided() || grants_.held().Intersects(Leaving(shard))) return;
  const uint64_t at = shard.revocation->at;
  const SlotSet kept = Common(shard.revocation->slots, drain_.kept());
  SlotRuns released = shard.revocation->slots;
  released.Remove(kept);
  if (!states_.Release(released, now)) return;
  report_.released_slots = {at, released};
  if (released.Intersects(view.slots().SlotsOf(view.self().id))) return;
  if (kept.Empty()) {
    report_.released = at;
  } else {
    report_.kept = {at, kept};
  }
}

// A member that departs needs nobody's word to release its slots.
void GroupMember::Resign(const ClusterView& view, const metadata::ShardDescriptor& shard,
                         Instant now) {
  const Instant deadline = now + dispatcher_.handlers().release_timeout;
  // A later revocation must not make slots half-open that are closed for good.
  drain_.Hurry();
  FollowRevocation(shard, now);
  drain_.Hurry();
  const SlotSet leaving = Leaving(shard);
  SlotSet others = grants_.held();
  others.Remove(leaving);
  grants_.Assign(others, leaving, 0, deadline);
  grants_.Assign({}, SlotSet(grants_.held()), 0, deadline);
  report_.state = OwnerState::kHolds;
  spent_term_ = shard.term;
  // An earlier move does not wait for the guards of the other slots.
  AnswerRevocation(view, shard, now);
  if (!grants_.held().Empty()) return;
  if (!states_.Release(shard.slots, now)) return;
  report_.resigned_term = shard.term;
  if (view.self().slot_count == 0) report_.state = OwnerState::kResigned;
}

absl::Status GroupMember::SetConfig(std::string value, std::optional<uint64_t> if_version,
                                    SharedConfig::Done done) {
  if (ended_) return absl::FailedPreconditionError("this node has stopped");
  SharedConfig::Done then = [this,
                             done = std::move(done)](absl::StatusOr<uint64_t> result) mutable {
    if (done) dispatcher_.Post("of SetConfig", std::bind_front(std::move(done), std::move(result)));
  };
  return config_.Add({.if_version = if_version, .value = {std::move(value)}}, then,
                     ConfigDeadline());
}

Instant GroupMember::ConfigDeadline() const {
  return ports_.loop.Now() + 4 * ports_.options.HandshakeTimeout();
}

void GroupMember::Configure(metadata::ConfigRequest request, SharedConfig::Done done) {
  SharedConfig::Done then = [this,
                             done = std::move(done)](absl::StatusOr<uint64_t> result) mutable {
    if (done) calls_.Add("of a change", std::bind_front(std::move(done), std::move(result)));
  };
  const absl::Status taken = config_.Add(std::move(request), then, ConfigDeadline());
  if (!taken.ok()) then(taken);
}

void GroupMember::SetWeight(int weight) {
  report_.weight = static_cast<uint64_t>(weight);
  next_tick_ = ports_.loop.Now();  // The tick announces it.
}

void GroupMember::SetMetadata(const std::string& key, const std::string& value) {
  if (ended_) return;
  Options options = ports_.options;
  options.details.metadata[key] = value;
  if (value.empty()) options.details.metadata.erase(key);
  if (const absl::Status changed = ports_.node.Reconfigure(options); !changed.ok())
    Say(absl::InvalidArgumentError(absl::StrCat("SetMetadata has no effect: ", changed.message())));
}

absl::Status GroupMember::ReportLoad(std::span<const SlotLoad> loads) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<float> by_slot, LoadsBySlot(loads));
  TakeLoads(by_slot);
  return absl::OkStatus();
}

void GroupMember::TakeLoads(std::span<const float> by_slot) {
  const std::shared_ptr<const ClusterView> view = ports_.node.view();
  const Epoch epoch = view->self().config_epoch;
  const bool whole = std::exchange(load_.measured_since, epoch).value_or(epoch) == epoch;
  load_.unsent = {whole ? epoch : Epoch(),
                  metadata::Condense(view->slots().SlotsOf(view->self().id), by_slot)};
}

// --- BalanceDrain --------------------------------------------------------------------------------

void BalanceDrain::Begin(uint64_t at, const SlotSet& slots, Instant now) {
  End();
  at_ = at;
  decided_ = false;
  kept_ = slots;
  began_ = now;
  busy_ = Common(busy_, slots);
  if (busy_.Empty()) spared_for_ = absl::ZeroDuration();
  if (now >= spared_until_) busy_ = {};
  SlotSet others = slots;
  others.Remove(busy_);
  guards_.Close(others);
  guards_.SetHalfOpen(busy_);
}

bool BalanceDrain::Advance(const SlotSet& held, Instant now) {
  if (decided_) return false;
  kept_ = Common(kept_, held);
  const Instant end = began_ + release_timeout_ / 2;
  const Instant stragglers_end = std::min(began_ + kForStragglers, end);
  next_look_ = now < stragglers_end ? stragglers_end : end;
  const SlotSet guarded = Guarded();
  const bool fruitless = !guarded.Empty() && guarded == kept_;
  const bool has_stragglers = Common(guarded, busy_) != guarded;
  if (fruitless ? now < end : has_stragglers && now < stragglers_end) return false;
  if (fruitless && busy_ != kept_) {
    busy_ = kept_;
    spared_for_ = std::clamp(2 * spared_for_, 6 * release_timeout_, 60 * release_timeout_);
    spared_until_ = now + spared_for_;
  }
  // A slot that is half-open may have got a guard since the count.
  SlotSet drained = kept_;
  drained.Remove(guarded);
  guards_.Close(drained);
  drained.Remove(partitions_.SlotsOf(guards_.Guarded(drained)));
  kept_.Remove(drained);
  guards_.Open(kept_);
  decided_ = true;
  return true;
}

void BalanceDrain::Hurry() {
  busy_ = {};
  if (decided_) return;
  guards_.Close(kept_);
  kept_ = Guarded();
  decided_ = true;
}

void BalanceDrain::End() {
  if (at_ == 0) return;
  if (!decided_) guards_.Open(kept_);
  at_ = 0;
  decided_ = true;
  kept_ = {};
}

}  // namespace clusterkit
