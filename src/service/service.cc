#include "clusterkit/service/service.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/status_macros.h"
#include "service/joining.h"
#include "service/move_commands.h"
#include "service/peer_links.h"
#include "service/replies.h"
#include "service/request_queue.h"
#include "service/seed_joining.h"
#include "service/service_host.h"
#include "service/shard_replica.h"

namespace clusterkit {

// A write passes RequestQueue, Leader::Execute, CopyFeed and PeerLinks, and its confirmation passes
// Leader::AdvanceCommitIndex and Replies. This class wires the parts and schedules them.
class Service::Impl final : public PeerLinks::Receiver {
 public:
  Impl(const ServiceOptions& options, StateMachine* machine, Ports ports)
      : host_(options, std::move(ports)), shard_(host_, links_, replies_, machine) {}

  absl::Status Start(Node* node, const Endpoint& listen);
  void Join(Founding founding) {
    if (!seeded_) joining_.emplace(host_, std::move(founding));
  }
  absl::Status Join(Seeds seeds);
  void Tick();
  void OnEvent(const Event& event);
  void Submit(Request request);
  // Runs a command of MoveCommands, and what follows from it.
  template <typename Call>
  auto Move(Call call) {
    auto result = call(moves_);
    if (result.ok()) {
      Advance();
      Flush();
    }
    return result;
  }
  Service::Status status() const;

  void OnLinkUp(LinkId link) override { shard_.OnLinkUp(link); }
  void OnLinkDown(LinkId link) override {
    shard_.OnLinkDown(link);
    ReportStandIn();  // A follower has just reported for itself.
  }
  void OnMessage(LinkId link, CopyMessage message, size_t bytes) override;

 private:
  // Brings the replica and the held requests up to date with the view.
  void Advance();
  // Tells the node what SeedJoining says of this copy. False: it says nothing.
  bool ReportStandIn();
  // Sends the queued messages, and runs the callbacks of the due answers.
  void Flush();
  // Schedules RunBatch() for when the loop has read all pending input. So requests that arrive
  // together share one message to each follower and one sync.
  void ScheduleBatch();
  void RunBatch();
  void Sync();

  ServiceHost host_;
  PeerLinks links_{host_, *this};
  Replies replies_{host_};
  ShardReplica shard_;
  RequestQueue requests_{host_, shard_, replies_};
  MoveCommands moves_{host_, links_, shard_};
  std::optional<Joining> joining_;
  std::optional<SeedJoining> seeded_;

  // The version of the view, and whether writes were executed, when held requests were last tried.
  std::pair<uint64_t, bool> tried_ = {0, false};
  bool scheduled_ = false;
  bool news_ = false;  // An event has come since Advance() last began.
  bool left_ = false;  // This node has stopped, or has left the cluster.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

absl::Status Service::Impl::Start(Node* node, const Endpoint& listen) {
  if (!node->options().safe_writes) {
    return absl::InvalidArgumentError("a Service needs Options::safe_writes");
  }
  CLUSTERKIT_RETURN_IF_ERROR(shard_.CheckData(*node->view()));
  CLUSTERKIT_RETURN_IF_ERROR(host_.ports().transport->Listen(listen, &links_));
  host_.Start(node);
  shard_.Start();
  Tick();
  return absl::OkStatus();
}

absl::Status Service::Impl::Join(Seeds seeds) {
  if (!host_.started() || joining_ || seeded_) {
    return absl::FailedPreconditionError("call Join() once, after Start()");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(seeds, CheckedSeeds(std::move(seeds)));
  absl::Status started = seeded_.emplace(host_, seeds).Start();
  if (!started.ok()) seeded_.reset();
  ReportStandIn();
  return started;
}

bool Service::Impl::ReportStandIn() {
  const std::optional<ReplicationStatus> status = seeded_ ? seeded_->StandIn() : std::nullopt;
  if (status) host_.node().ReportReplication(*status);
  return status.has_value();
}

void Service::Impl::Tick() {
  if (!host_.started()) return;
  if (joining_ && !left_) joining_->Tick();
  if (seeded_ && !left_) seeded_->Tick(shard_.copy().whole());
  shard_.Tick();
  links_.EndStrangers();
  Advance();
  requests_.RetryHeld();
  replies_.FailLate();
  requests_.RefuseLate();
  if (!ReportStandIn()) shard_.Report();
  Flush();
}

void Service::Impl::OnEvent(const Event& event) {
  if (const auto* departed = std::get_if<Departed>(&event)) {
    left_ = left_ || departed->kind == Departure::kStop ||
            (departed->kind == Departure::kLeave && departed->status.ok());
  }
  left_ = left_ || std::holds_alternative<Halted>(event);
  shard_.OnEvent(event);
  if (seeded_) seeded_->OnEvent(event);
  if (!host_.started()) return;
  news_ = true;
  // The host may end its loop now, so the answers cannot wait for the next batch.
  if (left_ && std::holds_alternative<Departed>(event)) {
    replies_.FailAll("this node has stopped");
    requests_.RefuseAll();
    replies_.Deliver();
  }
  ScheduleBatch();
}

void Service::Impl::Submit(Request request) {
  requests_.Submit(std::move(request));
  if (shard_.leader() != nullptr) ScheduleBatch();
  Flush();
}

void Service::Impl::OnMessage(LinkId link, CopyMessage message, size_t bytes) {
  if (!shard_.Take(link, message, bytes) && !moves_.OnMessage(link, message))
    return links_.HangUp(link);
  ScheduleBatch();
}

void Service::Impl::Advance() {
  news_ = false;
  const std::shared_ptr<const ClusterView> view = shard_.Advance();
  // A held request is retried as soon as the view or the leader's state changes, not at a tick.
  const bool writable =
      shard_.leader() != nullptr && !shard_.paused() && !shard_.copy().backlogged();
  const auto situation = std::make_pair(view->version(), writable);
  if (std::exchange(tried_, situation) != situation) requests_.RetryHeld();
  if (Leader* leader = shard_.leader()) leader->feed().Feed(Turn::Spent());
  if (shard_.copy().MustSync() || shard_.HasWork()) ScheduleBatch();
  if (shard_.HasNews(*view) && !ReportStandIn()) shard_.Report();
}

void Service::Impl::Flush() {
  moves_.CarryOut();
  if (Leader* leader = shard_.leader()) leader->SendRecords();
  replies_.Deliver();
}

void Service::Impl::ScheduleBatch() {
  if (std::exchange(scheduled_, true)) return;
  host_.ports().post([this, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) RunBatch();
  });
}

void Service::Impl::RunBatch() {
  const ShardCopy& copy = shard_.copy();
  scheduled_ = false;
  if (news_) Advance();  // A role that has ended does no more work.
  shard_.Work();
  const uint64_t kept = copy.kept();
  scheduled_ = true;  // The sync that Advance() asks for begins right below.
  Advance();
  scheduled_ = false;
  Flush();  // The followers work while this copy syncs.
  Sync();
  // A follower confirms after the sync, but a snapshot should not wait for each sync.
  const bool synced = copy.kept() == copy.log().end().offset;
  if (shard_.follower() != nullptr && (synced || !copy.whole())) shard_.follower()->ConfirmIfDue();
  if (news_ || shard_.HasWork()) ScheduleBatch();
  if (copy.kept() == kept && copy.health().ok()) return;
  Advance();
  Flush();
}

// With Ports::run_aside, the loop goes on serving peers and clients during the sync.
void Service::Impl::Sync() {
  StateMachine::Wait wait = shard_.copy().BeginSync();
  if (!wait) return;
  if (!host_.ports().run_aside) return shard_.copy().EndSync(wait());
  auto result = std::make_shared<absl::Status>();
  host_.ports().run_aside([wait = std::move(wait), result]() mutable { *result = wait(); },
                          [this, alive = std::weak_ptr<bool>(alive_), result] {
                            if (alive.expired()) return;
                            shard_.copy().EndSync(*result);
                            if (shard_.follower() != nullptr) shard_.follower()->Confirm();
                            ScheduleBatch();  // The next batch syncs newer records.
                          });
}

Service::Status Service::Impl::status() const {
  Service::Status status;
  shard_.Describe(status);
  const bool placed = (!joining_ || joining_->placed()) && (!seeded_ || seeded_->placed());
  status.ready = host_.started() && !left_ && placed && shard_.IsReady();
  status.slots_to_move = moves_.CountSlotsToMove();
  status.waiting = requests_.held() + replies_.waiting();
  return status;
}

Service::Service(const ServiceOptions& options, StateMachine* machine, Ports ports)
    : impl_(std::make_unique<Impl>(options, machine, std::move(ports))) {}
Service::~Service() = default;

absl::Status Service::Start(Node* node, const Endpoint& listen) {
  return impl_->Start(node, listen);
}
void Service::Join(std::vector<Endpoint> founders, int copies) {
  impl_->Join(Founding{std::move(founders), copies});
}
absl::Status Service::Join(Seeds seeds) { return impl_->Join(std::move(seeds)); }
absl::Status Service::MoveSlots(const SlotSet& slots, const NodeId& to) {
  return impl_->Move([&](MoveCommands& moves) { return moves.MoveSlots(slots, to); });
}
absl::Status Service::CancelMove() {
  return impl_->Move([](MoveCommands& moves) { return moves.CancelMove(); });
}
absl::StatusOr<SlotSet> Service::TakeBackSlots() {
  return impl_->Move([](MoveCommands& moves) { return moves.TakeBackSlots(); });
}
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
