// What the cluster says of this node, carried out: lead, follow, tell the node.

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "clusterkit/routing.h"
#include "service/impl.h"

namespace clusterkit {
namespace {

// Between two requests to a leader that lacks what this copy has. Each begins a snapshot in vain.
constexpr absl::Duration kAfterDivergence = absl::Seconds(5);

}  // namespace

void Service::Impl::Look() {
  const std::shared_ptr<const ClusterView> shared = View();
  const ClusterView& view = *shared;
  if (!copy_.IsOf(view.self().shard)) {
    StopLeading();
    // What this copy has told its leader of itself is true no more.
    if (upstream_) Close(std::exchange(upstream_, std::nullopt)->link);
    copy_.Clear(view.self().shard, Draw(), Turn(&ports_.now));
    diverged_ = false;
    EndTenure();
    return Look();  // The node may have answered with another view.
  }
  if (!copy_.health().ok()) {
    Say(absl::Status(copy_.health().code(),
                     absl::StrCat("the state machine has failed with an error, and this node gives "
                                  "up its part until the cause is mended and the node restarted: ",
                                  copy_.health().message())));
  }
  if (view.self().role == Role::kPrimary) {
    if (upstream_) HangUp(upstream_->link);
    Lead(view);
  } else {
    StopLeading();
    Follow(view);
  }
  // Whoever waits for this node to serve, or for another one, need not wait for a tick.
  const auto situation =
      std::make_pair(view.version(), feed_ && pause_ == 0 && !copy_.backlogged());
  if (std::exchange(seen_, situation) != situation) TryHeld();
  if (feed_) feed_->Feed(Turn::Spent());
  if (copy_.MustSync() || HasWork()) Soon();
  if (NewsForNode(view)) Report();
}

void Service::Impl::Lead(const ClusterView& view) {
  const NodeView& self = view.self();
  if (self.slot_count == 0 || !FitToLead(view) || view.data_missing() || copy_.clearing()) {
    return StopLeading();
  }
  if (!copy_.whole()) {
    // That this node may serve means that nobody else has the data, or that an operator has
    // decided.
    if (Now() >= view.serve_until()) return;
    copy_.Adopt();
    if (std::exchange(lost_, false)) node_->ReportDataPresent(true);
  }
  if (won_ && tenure_.election && self.term == *won_ && (!feed_ || feed_->term() != *won_)) {
    if (!copy_.Lead(*won_, tenure_.election->unclean)) return StopLeading();
    diverged_ = false;
    if (feed_) {
      feed_->OnTerm(*won_);
    } else {
      feed_.emplace(&copy_, *won_, silence_);
      moves_.emplace(
          &copy_, [this] { return LinkId{next_link_++}; }, node_->options().min_copies,
          node_->options().CopyTimeout());
      feed_->OnInSync({});
      for (const auto& [link, follow] : std::exchange(tenure_.followers, {})) {
        feed_->OnFollow(link, follow, Now());
      }
    }
  }
  if (!feed_) return;
  Settle(view);
  // A successor that is about to be elected must have all records, and outbid all claims.
  if (pause_ == 0) moves_->Advance(view, safe_, MayAcknowledge(view, Now()), Now());
}

void Service::Impl::Settle(const ClusterView& view) {
  const ShardCopies& copies = view.copies();
  if (copies.state == ShardCopies::State::kReady && copies.term == feed_->term()) {
    const auto safe = copies.SafeUpTo(view.self().id, copy_.kept(), feed_->Confirmed()).value_or(0);
    if (safe > safe_) watch_.OnCommit();
    safe_ = std::max(safe_, safe);
    copy_.Commit(safe_);
    feed_->OnSafe(safe_);
    feed_->OnInSync(copies.agreed.members);
  }
  while (!waiting_.empty() && waiting_.front().offset <= safe_) {
    Finish(waiting_.front(), /*safe=*/true);
    waiting_.pop_front();
  }
  if (copies.state != ShardCopies::State::kTooFew) return;
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    AnswerUnsafe(waiting, "too few copies of the data are there");
  }
}

void Service::Impl::StopLeading() {
  if (!feed_) return;
  for (const CopyFeed::Progress& replica : feed_->ProgressOfAll()) {
    Close(replica.link);
  }
  for (const LinkId link : moves_->departures.links()) Close(link);
  feed_.reset();
  moves_.reset();
  safe_ = 0;
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    AnswerUnsafe(waiting, "another node has taken over");
  }
}

void Service::Impl::Follow(const ClusterView& view) {
  const auto& id = view.self().primary;
  const NodeView* leader = id ? view.Find(*id) : nullptr;
  const Endpoint to = leader == nullptr ? Endpoint() : CopiesEndpoint(*leader);
  const bool silent = Now() - std::max(last_io_, last_try_) > silence_ &&
                      !(upstream_ && upstream_->intake.behind());
  if (upstream_ &&
      (silent || !copy_.health().ok() || id != upstream_->leader || to != upstream_->address)) {
    HangUp(upstream_->link);
  }
  if (upstream_) {
    // The leader waits for a word of its term.
    const Epoch term = upstream_->intake.Confirmation().term;
    if (term != confirmed_term_ && term == view.copies().term) Confirm();
    return;
  }
  if (to.host.empty() || !copy_.health().ok() || copy_.clearing()) return;
  // Whoever refused us a moment ago may not know yet that it leads.
  if (id == tried_ && Now() - last_try_ < (diverged_ ? kAfterDivergence : kTick)) return;
  tried_ = id;
  last_try_ = Now();
  upstream_.emplace(
      Upstream{LinkId{next_link_++}, *id, to, CopyIntake(&copy_, [this] { return Draw(); })});
  ports_.transport->Dial(upstream_->link, to);
}

Progress Service::Impl::OwnProgress() const {
  const Position end = copy_.log().end();
  return {end.term, end.offset, copy_.whole() && copy_.health().ok()};
}

ReplicationStatus Service::Impl::Replication(const ClusterView& view) const {
  const bool replica = view.self().role == Role::kReplica;
  ReplicationStatus status;
  status.progress = OwnProgress();
  if (replica && upstream_ && upstream_->intake.begun()) status.linked_to = upstream_->leader;
  status.since_last_io = replica ? Now() - last_io_ : absl::ZeroDuration();
  status.copy = copy_.number();
  if (replica) return status;
  status.obeys_pause = pause_;
  status.obeys_copies = view.copies().number;
  if (feed_) status.confirmed = feed_->Confirmed();
  if (!waiting_.empty()) {
    status.safe_write_waits = waiting_.front().offset;
  } else if (moves_ && moves_->awaited() > 0) {
    status.safe_write_waits = moves_->awaited();  // A copy that hangs is left out for this, too.
  }
  return status;
}

bool Service::Impl::NewsForNode(const ClusterView& view) {
  const ReplicationStatus status = Replication(view);
  const ReplicationStatus& told = reported_;
  if (status.copy != told.copy || status.linked_to != told.linked_to ||
      status.progress.synced != told.progress.synced || status.obeys_pause != told.obeys_pause ||
      status.obeys_copies != told.obeys_copies) {
    return true;
  }
  if (awaited_ && status.progress != told.progress) return true;
  const ShardCopies& copies = view.copies();
  const bool settled = copies.state == ShardCopies::State::kReady &&
                       copies.agreed.members == copies.must_have &&
                       copies.must_have.size() == status.confirmed.size() + 1;
  return !settled && status.confirmed != told.confirmed;
}

void Service::Impl::Report() {
  reported_ = Replication(*View());
  node_->ReportReplication(reported_);
}

}  // namespace clusterkit
