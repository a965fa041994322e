// Whether this primary is fit to lead: what RestartCheck and CommitWatch decide, carried out.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clusterkit/routing.h"
#include "service/impl.h"

namespace clusterkit {
namespace {

std::string PositionText(const Position& at) {
  return absl::StrCat("record ", at.offset, " of term ", at.term.value);
}

std::vector<NodeId> OnlineReplicas(const ClusterView& view) {
  std::vector<NodeId> replicas;
  for (const auto& node : view.nodes()) {
    const bool ours = node->primary == view.self().id;
    if (ours && node->health == Health::kOnline) replicas.push_back(node->id);
  }
  return replicas;
}

absl::Status Explain(const CommitWatch::Trouble& trouble) {
  if (trouble.kind == CommitWatch::Trouble::Kind::kDiskHangs) {
    return absl::UnavailableError(
        "this node steps down, because a sync of its data does not end while a replica has synced "
        "the same records: check this node's disk");
  }
  return absl::UnavailableError(
      "this node steps down, because its in-sync replicas are alive and do not reach it: check the "
      "network and the firewall before this node's port for copies");
}

}  // namespace

void Service::Impl::OnElected(const ElectionEnded& election) {
  won_ = election.epoch;
  if (!tenure_.election) tenure_.since = Now();
  tenure_.election = election;
  watch_.OnElected(Now());
  if (election.unclean) watch_.Forget();
}

void Service::Impl::EndTenure() {
  StopLeading();
  for (const auto& [link, follow] : tenure_.followers) Close(link);
  const bool stepped_down = tenure_.successors.has_value();
  tenure_ = Tenure();
  watch_.Forget();
  if (stepped_down) node_->CancelStepDown();
}

bool Service::Impl::ChecksRestart() const {
  const std::optional<ElectionEnded>& election = tenure_.election;
  return election && !election->unclean && copy_.MayHaveGoneBack(election->in_sync.term);
}

bool Service::Impl::FitToLead(const ClusterView& view) {
  if (!copy_.health().ok()) return StepDown(OnlineReplicas(view));
  if (const auto& trouble = watch_.trouble()) {
    Say(Explain(*trouble));
    return StepDown(trouble->successors);
  }
  using Kind = RestartCheck::Decision::Kind;
  RestartCheck::Decision decision{Kind::kLead};
  if (ChecksRestart()) {
    const Options& options = node_->options();
    const bool waited = Now() - tenure_.since >= options.ReportValidity();
    decision = tenure_.check.Judge(
        {view, tenure_.election->in_sync, copy_.log().end(), options.min_copies, waited});
    if (decision.kind == Kind::kWait && waited) {
      Say(absl::UnavailableError(
          "this node has restarted, and serves when another in-sync replica has shown that the "
          "data here is current: start the other nodes of its shard, or add a replica"));
    }
  }
  if (decision.kind == Kind::kDamaged) {
    Say(absl::DataLossError(absl::StrCat(
        "the data of this node went back in time, by damage or a restored snapshot: it ends at ",
        PositionText(copy_.log().end()), ", and a replica has committed records beyond that. This ",
        "node steps down, and catches up from its successor")));
  } else if (decision.kind == Kind::kBehind) {
    Say(absl::UnavailableError(absl::StrCat(
        "this node steps down, because it has restarted with data up to ",
        PositionText(copy_.log().end()), ", and a replica has ", PositionText(decision.furthest))));
  } else if (decision.kind == Kind::kLeadUnproven) {
    Say(absl::UnavailableError(
        "this node leads after its restart without word from the other in-sync replicas; if its "
        "data went back in time, they will refuse to follow it"));
  }
  if (decision.kind == Kind::kDamaged || decision.kind == Kind::kBehind) {
    return StepDown(decision.successors);
  }
  if (std::exchange(tenure_.successors, std::nullopt)) node_->CancelStepDown();
  return decision.kind != Kind::kWait;
}

// The node may answer with events, which come back in here. So the state changes first.
bool Service::Impl::StepDown(std::vector<NodeId> successors) {
  StopLeading();
  if (tenure_.successors == successors) return false;
  if (!tenure_.successors) {
    tenure_.stepped_down = Now();
    won_.reset();
  }
  tenure_.successors = std::move(successors);
  node_->StepDown(std::vector(*tenure_.successors));
  return false;
}

void Service::Impl::WatchCommits() {
  if (!tenure_.election || (!feed_ && !ChecksRestart() && !watch_.trouble())) return;
  if (tenure_.successors && !watch_.trouble()) return;
  const std::shared_ptr<const ClusterView> view = View();
  const Options& options = node_->options();
  const Instant now = Now();
  const CopySet& agreed = view->copies().agreed;
  const CopySet& in_sync = agreed.open() ? tenure_.election->in_sync : agreed;
  // Before it may lead, a restarted copy needs a majority of the in-sync set as its witnesses.
  const int witnesses = feed_ ? 0 : static_cast<int>(in_sync.members.size() / 2);
  CommitWatch::Situation situation{options.node_timeout,
                                   {},
                                   std::max(options.min_copies - 1, witnesses),
                                   copy_.kept(),
                                   copy_.throttled(),
                                   MayAcknowledge(*view, now),
                                   now};
  const std::vector<CopyFeed::Progress> fed =
      feed_ ? feed_->ProgressOfAll() : std::vector<CopyFeed::Progress>();
  std::optional<CoreStatus> bus;
  for (const auto& node : view->nodes()) {
    if (node->primary != view->self().id) continue;
    CommitWatch::Replica replica{node->id, in_sync.AdmitsCopyAt(node->id) && !node->no_failover,
                                 node->health};
    if (!feed_ && tenure_.check.Heard(node->id)) watch_.OnHeard(node->id, now);
    for (const CopyFeed::Progress& progress : fed) {
      if (progress.node != node->id) continue;
      watch_.OnHeard(node->id, progress.heard);
      replica.confirmed = progress.confirmed;
    }
    const bool matters = replica.may_succeed && node->health != Health::kFail;
    if (matters && watch_.Misses(node->id, options.node_timeout, now)) {
      if (!bus) bus = node_->Status();
      for (const NodeStatus& status : bus->nodes) {
        if (status.view.id != node->id) continue;
        replica.may_succeed = status.progress.synced;
        if (status.pong_age) replica.answered = now - *status.pong_age;
        replica.failure_reports = status.failure_reports;
      }
    }
    situation.replicas.push_back(replica);
  }
  watch_.Judge(situation);
}

}  // namespace clusterkit
