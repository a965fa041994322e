#include "process/core/operations.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "admin/overview/assessment.h"
#include "base/status_macros.h"
#include "process/core/settings.h"

namespace clusterkit {
namespace {

absl::Duration TimeOfRequest(uint64_t ms) {
  constexpr uint64_t kYear = uint64_t{365} * 24 * 3600 * 1000;
  return absl::Milliseconds(std::min(ms, kYear));
}

v1::Losses LossesOf(const RecoveryPlan& plan) {
  v1::Losses losses;
  losses.set_cluster_id(plan.cluster_id);
  for (const NodeId& voter : plan.lost_voters) losses.add_lost_voters(voter.ToHex());
  for (const RecoveryPlan::Shard& lost : plan.shards) {
    v1::Losses::Shard& shard = *losses.add_shards();
    shard.set_id(lost.id.ToHex());
    admin::PutSlots(lost.slots, *shard.mutable_slots());
    shard.set_all_data(lost.all_data);
  }
  return losses;
}

// An operator must not decide by an estimate. The empty plan only has the node hear all members.
absl::StatusOr<RecoveryPlan> PlanHavingHeardAll(Node& node) {
  if (absl::Status heard = node.Recover({}); absl::IsUnavailable(heard)) return heard;
  return node.PlanRecovery();
}

}  // namespace

Operations::Operations(const ServerOptions& options, Node& node, ProcessJob& job,
                       std::function<Instant()> now, FramedPort& connections)
    : options_(options),
      node_(node),
      job_(job),
      service_(job.data()),
      now_(std::move(now)),
      connections_(connections) {
  if (service_ != nullptr) backups_.emplace(*service_);
  connections_.Serve(StreamRole::kOperator, this);
}

admin::Overview Operations::Look(const ServiceReport& report) const {
  const bool behind = service_ != nullptr && service_->IsBehind(report);
  admin::Overview overview =
      OverviewOf(node_, job_.status(), report, options_, departure_, job_.time(), behind);
  if (service_ == nullptr) PutGroup(node_, now_(), overview);
  for (admin::Overview::Node& node : *overview.mutable_nodes()) {
    if (!node.has_own()) continue;
    node.mutable_own()->set_manual_bootstrap(manual_bootstrap_);
    if (service_ != nullptr) continue;
    node.mutable_own()->set_has_arbiter(job_.group()->arbiter != nullptr);
    if (!overview.has_record()) node.mutable_own()->set_arbiter_trouble(arbiter_trouble_);
  }
  return overview;
}

void Operations::OnEvent(const Event& event) {
  const auto* departed = std::get_if<Departed>(&event);
  if (departed == nullptr) return;
  // A leave that another one has replaced says nothing of the one that runs.
  if (absl::IsCancelled(departed->status)) return;
  departure_ = {false, std::string(departed->status.message())};
}

void Operations::OnEvent(const RecordEvent& event) {
  if (event.kind != RecordEvent::Kind::kArbiter) return;
  // Only the news of a trouble goes on with its consequence.
  const size_t end = event.text.rfind("; no slot has an owner");
  arbiter_trouble_ = end != std::string::npos ? event.text.substr(0, end) : "";
}

void Operations::OnFrame(LinkId connection, std::string_view frame) {
  v1::OperatorRequest request;
  v1::OperatorResponse response;
  const absl::Status status = request.ParseFromArray(frame.data(), static_cast<int>(frame.size()))
                                  ? Execute(request, response)
                                  : absl::InvalidArgumentError("the frame is no OperatorRequest");
  if (status.ok() && request.has_read_slots()) return ReadSlots(connection, request.read_slots());
  if (status.ok() && request.has_set_config()) return SetConfig(connection, request.set_config());
  Answer(connection, status, std::move(response));
}

// The answer may come later, and the next request waits for it.
void Operations::ReadSlots(LinkId connection, const v1::OperatorRequest::ReadSlots& request) {
  if (!backups_) return;  // Execute() has refused.
  connections_.SetReading(connection, false);
  backups_->Read(connection, request, [this, connection](absl::StatusOr<v1::SlotPieces> pieces) {
    v1::OperatorResponse response;
    if (pieces.ok()) {
      const std::shared_ptr<const ClusterView> view = node_.view();
      pieces->set_cluster_id(view->record() != nullptr ? view->record()->cluster_id : 0);
      *response.mutable_slot_pieces() = std::move(*pieces);
    }
    Answer(connection, pieces.status(), std::move(response));
    connections_.SetReading(connection, true);
  });
}

// As with ReadSlots, the next request waits, so a connection has one change under way at most.
void Operations::SetConfig(LinkId connection, const v1::OperatorRequest::SetConfig& request) {
  const auto done = [this, connection,
                     bytes = request.value().size()](const absl::StatusOr<uint64_t>& version) {
    // The value may be a secret, so the log gets only its size.
    const std::string size = admin::Counted(static_cast<int64_t>(bytes), "byte", "bytes");
    v1::OperatorResponse response;
    if (version.ok()) {
      response.mutable_config()->set_version(*version);
      Tell(absl::StrCat("has set version ", *version, " of the configuration, with ", size));
    } else if (absl::IsDeadlineExceeded(version.status()) || absl::IsUnknown(version.status())) {
      Tell(absl::StrCat("has sent a configuration of ", size, ", which may take effect or not"));
    }
    Answer(connection, version.status(), std::move(response));
    connections_.SetReading(connection, true);
  };
  connections_.SetReading(connection, false);
  const absl::Status taken = node_.SetConfig(
      request.value(), request.conditional() ? std::optional(request.if_version()) : std::nullopt,
      done);
  if (!taken.ok()) done(taken);
}

void Operations::OnBadFrame(LinkId connection, const absl::Status& why) {
  Answer(connection, why, {});
}

void Operations::Answer(LinkId connection, const absl::Status& status,
                        v1::OperatorResponse response) {
  if (!status.ok()) response.clear_result();
  response.set_code(static_cast<uint32_t>(status.code()));
  response.set_text(status.ok() ? "done" : std::string(status.message()));  // No frame is empty.
  connections_.Send(connection, response.SerializeAsString());
}

absl::Status Operations::CheckKind(const v1::OperatorRequest& request) const {
  if (service_ == nullptr) {
    const bool of_data = request.has_hand_over() || request.has_take_primaries() ||
                         request.has_pause() || request.has_read_slots();
    return of_data ? admin::NotForGroups() : absl::OkStatus();
  }
  if (request.has_yield()) return admin::NoYieldInService();
  return request.has_get_config() || request.has_set_config() ? admin::NoConfigInService()
                                                              : absl::OkStatus();
}

absl::Status Operations::Execute(const v1::OperatorRequest& request,
                                 v1::OperatorResponse& response) {
  using Request = v1::OperatorRequest;
  const std::string self = node_.view()->self().id.ToHex();
  if (!request.node().empty() && request.node() != self) {
    return absl::NotFoundError(
        absl::StrCat("node ", admin::ShortId(self), " has this address now"));
  }
  CLUSTERKIT_RETURN_IF_ERROR(CheckKind(request));
  switch (request.command_case()) {
    case Request::kStatus:
      *response.mutable_overview() = Look();
      return absl::OkStatus();
    case Request::kLeave:
      return Leave(TimeOfRequest(request.leave().at_most_ms()));
    case Request::kForget:
      return Forget(request.forget().node());
    case Request::kHandOver:
      return HandOver();
    case Request::kTakePrimaries:
      service_->YieldPrimaries(false);
      return absl::OkStatus();
    case Request::kPause:
      return Pause(request.pause().paused());
    case Request::kBootstrap:
      return Bootstrap(request.bootstrap());
    case Request::kPlanRecovery:
      return PlanRecovery(*response.mutable_losses());
    case Request::kRecover:
      return Recover(request.recover());
    case Request::kReadSlots:
      return absl::OkStatus();  // See OnFrame().
    case Request::kYield:
      Yield(request.yield().yields());
      return absl::OkStatus();
    case Request::kGetConfig:
      return GetConfig(*response.mutable_config());
    case Request::kSetConfig:
      // A change that waited for a majority would take effect when nobody expects it any more.
      return admin::CheckGroupDecides(Look());  // See OnFrame().
    case Request::kDescribeOwner: {
      CLUSTERKIT_ASSIGN_OR_RETURN(*response.mutable_owner(),
                                  DescribeOwner(node_, request.describe_owner()));
      return absl::OkStatus();
    }
    case Request::COMMAND_NOT_SET:
      break;
  }
  return absl::UnimplementedError("this node does not know the command: it is of an older release");
}

absl::Status Operations::GetConfig(v1::GroupConfig& config) const {
  const std::shared_ptr<const ClusterView> view = node_.view();
  // A script must not take this for a group in which no value was ever set.
  if (view->record() == nullptr || !view->record()->member) {
    return absl::FailedPreconditionError(
        "this node is no member of a group yet, and so has no configuration: ask a member");
  }
  const std::shared_ptr<const VersionedConfig> known = node_.group().Config();
  config.set_version(known->version);
  config.set_value(known->value);
  return absl::OkStatus();
}

void Operations::Yield(bool yields) {
  GroupHandle member = node_.group();
  if (member.yields() == yields) return;
  yields ? member.YieldSlots() : member.TakeSlots();
  Tell(yields ? "has told this member to yield its slots"
              : "has told this member to take slots again");
}

absl::Status Operations::Leave(absl::Duration at_most) {
  const admin::Overview overview = Look();
  CLUSTERKIT_RETURN_IF_ERROR(admin::CheckRemoval(overview, overview.self()));
  CLUSTERKIT_RETURN_IF_ERROR(node_.Leave(at_most));
  departure_ = {true, ""};
  Tell("has told this node to leave");
  return absl::OkStatus();
}

absl::Status Operations::Forget(const std::string& id) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const NodeId node, NodeId::FromHex(id));
  const admin::Overview overview = Look();
  if (admin::Roster(overview).IsOnline(id)) {
    return absl::UnavailableError("the node is online: tell it to leave instead");
  }
  CLUSTERKIT_RETURN_IF_ERROR(admin::CheckRemoval(overview, id));
  CLUSTERKIT_RETURN_IF_ERROR(node_.Forget(node));
  Tell(absl::StrCat("has removed node ", node.ToHex()));
  return absl::OkStatus();
}

absl::Status Operations::HandOver() {
  if (departure_.leaving) return absl::FailedPreconditionError("the node is leaving already");
  const admin::Overview overview = Look();
  CLUSTERKIT_RETURN_IF_ERROR(admin::CheckHandOver(overview, overview.self()));
  service_->YieldPrimaries(true);
  departure_ = {};
  Tell("has told this node to hand over");
  return absl::OkStatus();
}

absl::Status Operations::Pause(bool paused) {
  const ServiceReport report = job_.Report();
  if (report.policy.paused != paused)
    Tell(paused ? "has paused placement" : "has resumed placement");
  service_->PauseCluster(paused);
  return absl::OkStatus();
}

absl::Status Operations::Bootstrap(const v1::OperatorRequest::Bootstrap& request) {
  BootstrapOrder order{.expect = request.expect()};
  for (const auto& address : request.without())
    order.without.push_back(BusOf({address.host(), static_cast<uint16_t>(address.port())}));
  CLUSTERKIT_RETURN_IF_ERROR(node_.Bootstrap(order));
  if (!std::exchange(told_bootstrap_, true)) Tell("has ordered a bootstrap");
  return absl::OkStatus();
}

absl::Status Operations::PlanRecovery(v1::Losses& losses) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const RecoveryPlan plan, PlanHavingHeardAll(node_));
  losses = LossesOf(plan);
  return absl::OkStatus();
}

absl::Status Operations::Recover(const v1::Losses& accepted) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const RecoveryPlan plan, PlanHavingHeardAll(node_));
  if (LossesOf(plan).SerializeAsString() != accepted.SerializeAsString()) {
    return absl::AbortedError("the cluster has changed since the plan: run it again");
  }
  CLUSTERKIT_RETURN_IF_ERROR(node_.Recover(plan));
  Tell(absl::StrCat("has begun a recovery: ", Describe(plan)));
  return absl::OkStatus();
}

void Operations::Tell(const std::string& deed) const {
  options_.service.on_notice(absl::AbortedError("an operator " + deed));
}

}  // namespace clusterkit
