#include "service/single/guest_keeper.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "engine/hosted/hosting.h"
#include "model/guest.h"
#include "model/min_copies.h"
#include "service/reporting.h"

namespace clusterkit {
namespace {

// After a failure, other processes have so many turns before this one tries again.
constexpr int kTurnsOfRest = 5;

// A process that has lost its disk has another id than its former guest names.
bool IsGuestHere(const NodeView& node, const ClusterView& view) {
  return node.client == view.self().client && IsGuest(node);
}

}  // namespace

GuestKeeper::GuestKeeper(ServiceContext& context, int copies)
    : context_(context),
      ports_(context.ports().guest),
      copies_(copies),
      files_(ports_ != nullptr ? FindFiles(*ports_) : Files::kNone) {}

GuestKeeper::Files GuestKeeper::FindFiles(GuestPorts& ports) {
  if (ports.HasState()) return Files::kNeeded;
  const auto stored = Guarded([&] { return ports.machines().Stored(); });
  const bool stray = stored.ok() && std::ranges::contains(*stored, GuestStoreId());
  return stray ? Files::kStray : Files::kNone;
}

GuestPolicy GuestKeeper::Policy(const ClusterView& view) const {
  const Options& options = context_.node().options();
  const int min_copies = MinCopies(options, view);
  return {std::max(copies_, min_copies), min_copies, options.node_timeout,
          context_.options().placement.replace_after};
}

void GuestKeeper::Tick(Instant replicated_at) {
  const std::shared_ptr<const ClusterView> view = context_.View();
  replicated_at_ = std::max(replicated_at_, replicated_at);
  UpdateTags(*view);
  const RecordStatus* record = view->record();
  const GuestPolicy policy = Policy(*view);
  GuestPlan::Decision decision;
  if (record != nullptr && record->member && record->failures_survived >= 0) {
    decision = plan_.Advance(*view, policy, context_.Now());
  } else {
    plan_.Reset();
  }
  if (decision.unmended && view->node_count() > 1) Explain(*decision.unmended, policy);
  if (ports_ == nullptr) return;
  const auto here = [&](const auto& node) { return IsGuestHere(*node, *view); };
  if (std::exchange(listed_in_, view->version()) != view->version())
    listed_ = std::ranges::any_of(view->nodes(), here);
  ports_->ExpectLinks(files_ != Files::kNone || listed_);
  if (guest_ != nullptr) {
    guest_->Tick(policy.copies);
    if (guest_->end()) Close();
  }
  if (guest_ != nullptr || busy_ || !in_use_.expired() || context_.Now() < not_before_) return;
  if (files_ == Files::kObsolete) return Erase();
  // A guest could draw a host that has lost its state into a cluster that is no more. It does not
  // wait for the host's admission, which may need a word from each member.
  if (record == nullptr || record->hosting == nullptr) return;
  const std::optional<Departure>& departure = record->hosting->departure;
  if (departure == Departure::kStop) return;
  if (files_ != Files::kNone || (decision.host && !departure)) Open(decision.host);
}

void GuestKeeper::UpdateTags(const ClusterView& view) {
  const Instant now = context_.Now();
  const absl::Duration timeout = context_.node().options().node_timeout;
  const auto dialled = [&](const NodeId& voter) { return view.Find(voter)->linked; };
  if (view.record() == nullptr || std::ranges::count_if(view.voters(), dialled) >= view.Quorum())
    could_dial_at_ = now;
  SetTag(kCannotDialKey, now - could_dial_at_ >= timeout);
  // The time runs on while this node leads, because two nodes without a link lead by turns.
  const bool follows = view.self().role == Role::kReplica;
  if (!follows && view.self().slot_count == 0) replicated_at_ = now;
  SetTag(kNotReplicatingKey, follows && now - replicated_at_ >= timeout);
}

void GuestKeeper::SetTag(const char* key, bool holds) {
  Node& node = context_.node();
  if (holds == node.options().details.metadata.contains(key)) return;
  Options options = node.options();
  options.details.metadata.erase(key);
  if (holds) options.details.metadata[key] = absl::StrCat(1);
  if (const absl::Status set = node.Reconfigure(options); !set.ok()) context_.Say(set);
}

void GuestKeeper::Explain(int copies, const GuestPolicy& policy) {
  context_.Say(absl::UnavailableError(
      absl::StrCat("the shard of this node has ", copies, " of its ", policy.copies, " copies",
                   copies < policy.min_copies ? " and takes no safe writes" : "",
                   ", and no process of another shard has room for one: start another node",
                   ports_ != nullptr ? ""
                                     : ". A program has such room if it gives its StateMachines to "
                                       "Server::Start, and not a single StateMachine")));
}

void GuestKeeper::RunAside(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then) {
  busy_ = true;
  auto done = [this, alive = std::weak_ptr<bool>(alive_), then = std::move(then)]() mutable {
    if (alive.expired()) return;
    busy_ = false;
    then();
  };
  if (context_.ports().run_aside)
    return context_.ports().run_aside(std::move(work), std::move(done));
  work();
  done();
}

void GuestKeeper::Rest() {
  not_before_ = context_.Now() + kTurnsOfRest * GuestPlan::TurnLength(Policy(*context_.View()));
}

void GuestKeeper::Fail(const char* what, const absl::Status& error) {
  Rest();
  context_.Say(absl::Status(error.code(), absl::StrCat(what, error.message())));
}

void GuestKeeper::Open(const std::optional<ShardId>& shard) {
  auto result = std::make_shared<absl::StatusOr<std::unique_ptr<StateMachine>>>();
  RunAside(
      [result, &machines = ports_->machines()] {
        *result = Guarded([&] { return machines.Open(GuestStoreId()); });
      },
      [this, result, shard] {
        const absl::Status started =
            result->ok() ? Start(std::move(**result), shard) : result->status();
        if (!started.ok()) Fail("cannot start a guest for another shard: ", started);
      });
}

absl::Status GuestKeeper::Start(std::unique_ptr<StateMachine> opened,
                                const std::optional<ShardId>& shard) {
  if (opened == nullptr) return absl::InternalError("StateMachines::Open has returned null");
  const std::shared_ptr<StateMachine> machine = std::move(opened);
  in_use_ = machine;
  if (files_ == Files::kStray) {
    // A store with data has lost its state file in another way, and an operator may want that data.
    // Data without a bookmark counts as none, because any copy would replace such data.
    const auto empty = Guarded(
        [&] { return absl::StatusOr<bool>(machine->IsEmpty() || machine->Bookmark().empty()); });
    files_ = empty.value_or(false) ? Files::kObsolete : Files::kNone;
    return absl::OkStatus();
  }
  // A guest that resumes has its shard, or leaves.
  const bool is_new = std::exchange(files_, Files::kNeeded) == Files::kNone;
  CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<GuestPorts::Wiring> wiring, ports_->Wire());
  auto guest =
      std::make_unique<Guest>(context_, std::move(wiring), machine, is_new ? shard : std::nullopt);
  CLUSTERKIT_RETURN_IF_ERROR(guest->Start());
  guest_ = std::move(guest);
  if (is_new && shard) {
    context_.Say(absl::UnavailableError(
        absl::StrCat("shard ", shard->ToHex().substr(0, 8),
                     " is short of nodes, so this process keeps a copy of it as a guest: start "
                     "another node to relieve it")));
  }
  return absl::OkStatus();
}

void GuestKeeper::Close() {
  // The answers may lead to further requests, which must not reach this guest.
  const std::unique_ptr<Guest> guest = std::move(guest_);
  guest->replica().FailRequests("the copy in this process has ended");
  if (guest->end() == Guest::End::kLeft) files_ = Files::kObsolete;
  if (guest->end() == Guest::End::kFailed) Rest();
}

// The state goes last. After a crash in between, the guest resumes and leaves once more.
void GuestKeeper::Erase() {
  auto result = std::make_shared<absl::Status>();
  RunAside(
      [result, &machines = ports_->machines()] {
        *result = Guarded([&] { return machines.Erase(GuestStoreId()); });
      },
      [this, result] {
        if (result->ok()) *result = ports_->EraseState();
        if (!result->ok()) return Fail("cannot erase the guest that has left: ", *result);
        files_ = Files::kNone;
      });
}

bool GuestKeeper::Take(Request& request) {
  if ((files_ == Files::kNone && !listed_) || request.slot.value >= kSlotCount) return false;
  const std::shared_ptr<const ClusterView> view = context_.View();
  const NodeView* owner = view->OwnerOf(request.slot);
  if (owner == nullptr) return false;
  const std::shared_ptr<const ClusterView> guests = guest_ != nullptr ? guest_->view() : nullptr;
  const bool leads = guests != nullptr && owner->id == guests->self().id;
  if (!leads && IsGuestHere(*owner, *view)) {
    // A redirection would lead back to this process.
    context_.ports().post([this, alive = std::weak_ptr<bool>(alive_),
                           refused = std::make_shared<Request>(std::move(request))] {
      if (alive.expired()) return;
      refused->done({Outcome::Kind::kRefused, "nobody serves this slot at present", {}},
                    context_.Now());
    });
    return true;
  }
  // A guest that follows gets the requests, too, because it hears first of its own election.
  const bool follows = guests != nullptr && owner->shard == guests->self().shard &&
                       owner->shard != view->self().shard;
  if (!leads && !follows) return false;
  guest_->replica().Submit(std::move(request), context_.Now());
  return true;
}

void GuestKeeper::AddTo(Service::Status& status) const {
  if (guest_ == nullptr) return;
  const Service::Status guests = guest_->replica().status();
  status.agreement.Update(guests.agreement);
  status.leads = status.leads || guests.leads;
  status.slots_to_move += guests.slots_to_move;
  status.bytes_copied += guests.bytes_copied;
  status.waiting += guests.waiting;
}

void GuestKeeper::AddTo(ServiceReport& report) const {
  if (guest_ == nullptr) return;
  for (ServiceReport::Shard& shard : report.shards) {
    if (shard.placed.id == guest_->view()->self().shard) AddLead(guest_->replica().status(), shard);
  }
}

// FailedPrecondition mostly says that the command was meant for the other one.
absl::Status EitherMove(const absl::Status& hosts, const absl::Status& guests) {
  return guests.ok() || absl::IsFailedPrecondition(hosts) ? guests : hosts;
}

absl::StatusOr<SlotSet> EitherMove(absl::StatusOr<SlotSet> hosts, absl::StatusOr<SlotSet> guests) {
  if (!guests.ok()) return hosts;
  if (hosts.ok()) guests->Add(*hosts);
  return guests;
}

}  // namespace clusterkit
