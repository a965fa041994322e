#include "clusterkit/service/service.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/routing.h"
#include "service/impl.h"

namespace clusterkit {

absl::Status Service::Impl::Start(Node* node, const Endpoint& listen) {
  if (!node->options().safe_writes) {
    return absl::InvalidArgumentError("a Service needs Options::safe_writes");
  }
  if (absl::IsFailedPrecondition(copy_.bookmark_status())) return copy_.bookmark_status();
  // Replicas may have lost their state files, too, so this may be the only data there is.
  const std::shared_ptr<const ClusterView> view = node->view();
  if (copy_.whole() && !copy_.IsOf(view->self().shard) && view->nodes().size() == 1) {
    return absl::FailedPreconditionError(
        "the state machine has data of a cluster that this node does not know: bring back the "
        "node's state file, or delete the data and have it copied from the others");
  }
  if (const absl::Status status = ports_.transport->Listen(listen, this); !status.ok()) {
    return status;
  }
  node_ = node;
  silence_ = std::clamp(node->options().node_timeout, absl::Seconds(1), absl::Seconds(5));
  last_io_ = Now();
  const NodeView self = View()->self();
  if (!copy_.bookmark_status().ok()) {
    copy_.Ascribe(self.shard);
    Say(absl::DataLossError(
        "the bookmark of this node's data is malformed, so nobody knows which records the data "
        "has: it counts as lost, and stays until a snapshot of another copy replaces it"));
  }
  if (!copy_.IsOf(self.shard)) copy_.Clear(self.shard, Draw(), Turn(&ports_.now));
  // If another copy has the data, that one shall take over.
  lost_ = self.slot_count > 0 && !copy_.whole();
  if (lost_) node_->ReportDataPresent(false);
  Report();
  Tick();
  return absl::OkStatus();
}

void Service::Impl::Tick() {
  if (node_ == nullptr) return;
  copy_.CheckInvariants();
  if (joining_ && !left_) TakePlace();
  // A node whose data is of no use falls silent, and is replaced.
  if (copy_.health().ok()) node_->ReportHostAlive();
  if (feed_) {
    feed_->Tick(Now());
  } else {
    (void)copy_.GoOnComparing();
  }
  // A replica whose disk keeps it from confirming is still there.
  if (upstream_ && (confirm_due_ || upstream_->intake.behind())) Confirm();
  EndStrangers();
  WatchCommits();
  Look();
  TryHeld();
  GiveUpLate();
  Report();
  Deliver();
}

void Service::Impl::OnEvent(const Event& event) {
  if (const auto* ended = std::get_if<ElectionEnded>(&event)) {
    // Without any votes an operator has decided, and perhaps another one elsewhere.
    if (ended->how == ElectionEnded::How::kWon && ended->needed > 0) OnElected(*ended);
  } else if (const auto* pause = std::get_if<WritePauseChanged>(&event)) {
    pause_ = pause->number;
  } else if (const auto* failover = std::get_if<FailoverProgress>(&event)) {
    awaited_ = failover->step != FailoverProgress::Step::kTimedOut;
  } else if (const auto* role = std::get_if<RoleChanged>(&event)) {
    if (node_ != nullptr && role->id == View()->self().id) {
      awaited_ = false;
      last_io_ = Now();
      if (role->to == Role::kReplica) EndTenure();
    }
  } else if (const auto* departed = std::get_if<Departed>(&event)) {
    left_ = left_ || departed->kind == Departure::kStop ||
            (departed->kind == Departure::kLeave && departed->status.ok());
  } else if (std::holds_alternative<Halted>(event)) {
    left_ = true;
  }
  if (node_ == nullptr) return;
  Look();
  Deliver();
}

void Service::Impl::Say(const absl::Status& notice) {
  constexpr absl::Duration kNewAfter = absl::Minutes(1);
  constexpr size_t kMostRemembered = 64;
  if (!options_.on_notice) return;
  const Instant now = Now();
  std::erase_if(said_, [&](const auto& said) { return now - said.second > kNewAfter; });
  std::string text(notice.message());
  if (said_.size() >= kMostRemembered && !said_.contains(text)) return;
  if (said_.insert_or_assign(std::move(text), now).second) options_.on_notice(notice);
}

bool Service::Impl::Ready() const {
  if (node_ == nullptr || left_ || diverged_ || !copy_.health().ok()) return false;
  if (joining_ && !joining_->placed) return false;
  const std::shared_ptr<const ClusterView> view = View();
  if (view->state() != ClusterState::kOk || view->data_missing()) return false;
  const NodeView* owner = view->PrimaryOf(view->self().shard);
  if (owner == nullptr) return true;  // The shard has no slots, and so no data.
  return copy_.whole() && (owner->id != view->self().id || !ChecksRestart());
}

absl::Status Service::Impl::MoveSlots(const SlotSet& slots, const NodeId& to) {
  if (const absl::Status status = CheckMayMove(); !status.ok()) return status;
  const std::shared_ptr<const ClusterView> view = View();
  const NodeView* target = view->Find(to);
  if (target == nullptr) return absl::NotFoundError("unknown node");
  if (target->role != Role::kPrimary || target->shard == view->self().shard) {
    return absl::InvalidArgumentError("the target must be the primary of another shard");
  }
  const int copies = CountCopies(*view, target->shard), least = node_->options().min_copies;
  if (copies < least) {
    return absl::FailedPreconditionError(absl::StrCat("the target's shard has ", copies,
                                                      " nodes, and safe writes need ", least,
                                                      ": give it replicas first"));
  }
  SlotSet foreign = slots;
  foreign.Remove(view->slots().SlotsOf(view->self().id));
  if (!foreign.Empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("slot ", foreign.Ranges().front().first.value, " is not here"));
  }
  copy_.Write(Record::Kind::kPlan, {}, EncodePlan(slots, target->shard));
  Look();
  Deliver();
  return absl::OkStatus();
}

absl::Status Service::Impl::CancelMove() {
  if (const absl::Status status = CheckMayMove(); !status.ok()) return status;
  SlotSet stay;
  for (const SlotId slot : copy_.ledger().leaving()) stay.Add(slot);
  copy_.Write(Record::Kind::kPlan, {}, EncodePlan(stay, ShardId()));
  (void)node_->EndMigration(stay);  // Some may be marked.
  Look();
  Deliver();
  return absl::OkStatus();
}

absl::StatusOr<SlotSet> Service::Impl::TakeBackSlots() {
  CLUSTERKIT_RETURN_IF_ERROR(CheckMayMove());
  const std::shared_ptr<const ClusterView> view = View();
  // What a node that is cut off knows of the other shard may be old.
  if (!MayAcknowledge(*view, Now())) {
    return absl::FailedPreconditionError("this node does not reach a majority of the voters");
  }
  const SlotSet back = moves_->departures.TakeBack(*view);
  if (back.Empty()) {
    return absl::FailedPreconditionError(
        "no slot waits for a shard whose nodes have all failed or were forgotten");
  }
  Look();
  Deliver();
  return back;
}

Service::Status Service::Impl::status() const {
  Service::Status status;
  status.health = copy_.health();
  status.agreement = agreement_;
  status.leads = feed_.has_value();
  status.progress = OwnProgress();
  status.ready = Ready();
  status.safe = feed_ ? safe_ : copy_.applied().offset;
  status.slots_to_move = CountSlotsToMove();
  status.waiting = held_.size() + waiting_.size();
  if (!feed_) return status;
  status.bytes_copied = moves_->departures.bytes_copied();
  for (const CopyFeed::Progress& replica : feed_->ProgressOfAll()) {
    status.replicas.push_back({replica.node, replica.confirmed, static_cast<int>(replica.slots)});
  }
  return status;
}

// A shard that has given away all its slots has no leader that could hear that they were taken.
int Service::Impl::CountSlotsToMove() const {
  const SlotLedger& ledger = copy_.ledger();
  if (node_ == nullptr) return 0;
  const std::shared_ptr<const ClusterView> view = View();
  const auto waits = [&](SlotId slot) {
    const NodeView* owner = view->OwnerOf(slot);
    return owner == nullptr || owner->shard == view->self().shard;
  };
  const auto handed_off =
      std::count_if(ledger.handed_off().begin(), ledger.handed_off().end(), waits);
  return static_cast<int>(ledger.leaving().size()) + static_cast<int>(handed_off);
}

absl::Status Service::Impl::CheckMayMove() const {
  if (!moves_) return absl::FailedPreconditionError("this node does not lead its shard");
  if (pause_ == 0) return absl::OkStatus();
  return absl::FailedPreconditionError("another node is about to lead this shard: ask that one");
}

Service::Service(const ServiceOptions& options, StateMachine* machine, Ports ports)
    : impl_(std::make_unique<Impl>(options, machine, std::move(ports))) {}
Service::~Service() = default;

absl::Status Service::Start(Node* node, const Endpoint& listen) {
  return impl_->Start(node, listen);
}
void Service::Join(std::vector<Endpoint> founders, int copies) {
  impl_->Join({std::move(founders), copies});
}
absl::Status Service::MoveSlots(const SlotSet& slots, const NodeId& to) {
  return impl_->MoveSlots(slots, to);
}
absl::Status Service::CancelMove() { return impl_->CancelMove(); }
absl::StatusOr<SlotSet> Service::TakeBackSlots() { return impl_->TakeBackSlots(); }
void Service::Tick() { impl_->Tick(); }
void Service::OnEvent(const Event& event, Instant) { impl_->OnEvent(event); }
void Service::Write(SlotId slot, std::string record, Safety safety, Done done) {
  impl_->Submit({true, slot, std::move(record), safety, std::move(done), {}});
}
void Service::Read(SlotId slot, std::string query, Safety safety, Done done) {
  impl_->Submit({false, slot, std::move(query), safety, std::move(done), {}});
}
Service::Status Service::status() const { return impl_->status(); }

}  // namespace clusterkit
