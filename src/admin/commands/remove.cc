// clusterkit-ctl remove and handover: the commands about one node.

#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "admin/commands/commands.h"
#include "base/status_macros.h"

namespace clusterkit::ctl {
namespace {

uint64_t LimitInMs(absl::Duration limit) {
  return static_cast<uint64_t>(absl::ToInt64Milliseconds(limit));
}

absl::Status RefuseIfPaused(const Overview& overview) {
  if (!admin::Assess(overview).paused) return absl::OkStatus();
  return absl::FailedPreconditionError("placement is paused, so no copy would move: run " +
                                       admin::CommandLine(overview, "resume"));
}

// A node that has just died counts as online for a while, and as a primary for a little longer.
absl::Duration TimeToSettle(const Overview& overview) {
  return absl::Milliseconds(overview.node_timeout_ms()) * 3 + absl::Seconds(5);
}

absl::StatusOr<Overview> AwaitVerdict(const Session& session, const Overview& first,
                                      const std::string& id) {
  Overview latest = first;
  const auto settled = [&](const Overview& overview) -> absl::StatusOr<bool> {
    latest = overview;
    const Overview::Node* node = admin::Roster(overview).Find(id);
    if (node == nullptr) return true;
    return admin::IsOnline(*node) == node->has_own() &&
           !absl::IsUnavailable(admin::CheckRemoval(overview, id));
  };
  if (settled(first).value_or(false)) return latest;
  const absl::Status waited = session.Await(TimeToSettle(first), "", settled);
  if (!absl::IsDeadlineExceeded(waited)) {
    CLUSTERKIT_RETURN_IF_ERROR(waited);
    return latest;
  }
  const Overview::Node* node = admin::Roster(latest).Find(id);
  if (node == nullptr || admin::IsOnline(*node) == node->has_own()) {
    return absl::FailedPreconditionError(admin::CheckRemoval(latest, id).message());
  }
  if (node->has_own()) {
    return absl::FailedPreconditionError(
        "the node runs, but the cluster does not reach it: mend the network, or stop the node");
  }
  return absl::UnavailableError("the node is online, but does not answer here: " +
                                node->unanswered());
}

// The node that is asked checks the removal of `id` once more. If a shard has changed its primary
// since the tool's own check, that node refuses for a moment.
absl::Status AskToRemove(const Session& session, const Overview& overview,
                         const Overview::Node& asked, const std::string& id,
                         const v1::OperatorRequest& request) {
  absl::Status answer = session.Ask(asked, request).status();
  if (!absl::IsUnavailable(answer)) return answer;
  const auto answered = [&](const Overview& now) {
    const Overview::Node* node = admin::Roster(now).Find(id);
    if (node == nullptr || node->own().leaving()) {
      answer = absl::OkStatus();  // Only the answer was lost.
    } else if (answer = admin::CheckRemoval(now, id);
               answer.ok()) {  // No single node sees as much.
      answer = session.Ask(asked, request).status();
    }
    return !absl::IsUnavailable(answer);
  };
  session.Await(TimeToSettle(overview), "", answered).IgnoreError();  // `answer` says more.
  return answer;
}

absl::Status Empty(Session& session, const Overview& overview, const Overview::Node& node) {
  CLUSTERKIT_RETURN_IF_ERROR(RefuseIfPaused(overview));
  // The node that leaves cannot tell that it has left.
  if (node.id() == overview.self()) {
    const auto other = std::ranges::find_if(overview.nodes(), [&](const Overview::Node& each) {
      return each.id() != node.id() && admin::IsOnline(each) && each.has_own() &&
             !each.own().leaving();
    });
    if (other == overview.nodes().end())
      return absl::UnavailableError("no other node answers here");
    session.set_address(admin::AddressOf(*other));
  }
  const absl::Duration limit = session.TimeLimit(absl::Hours(1));
  v1::OperatorRequest request;
  const absl::Time end = session.console().Now() + limit;
  request.mutable_leave()->set_at_most_ms(LimitInMs(limit));
  CLUSTERKIT_RETURN_IF_ERROR(AskToRemove(session, overview, node, node.id(), request));
  Progress progress(session);
  std::optional<absl::Time> stays_since;
  absl::Time moved_at = session.console().Now();
  const auto left = [&](const Overview& now) -> absl::StatusOr<bool> {
    const admin::Roster roster(now);
    const Overview::Node* leaver = roster.Find(node.id());
    if (leaver == nullptr) return true;
    const Overview::Own& own = leaver->own();
    if (!own.departure_error().empty()) {
      if (session.console().Now() >= end)
        return false;  // The node has given up because the time is up.
      return absl::AbortedError("the node stays: " + own.departure_error());
    }
    if (leaver->has_own() && !own.leaving()) {
      // A node that has just left looks the same, until the node that is asked has heard of that.
      stays_since = stays_since.value_or(session.console().Now());
      if (session.console().Now() - *stays_since < absl::Seconds(1)) return false;
      return absl::AbortedError("the node has restarted, and stays: run the command again");
    }
    if (now.group()) {
      if (own.holding().slots() > 0)
        progress.Show(admin::Counted(own.holding().slots(), "slot", "slots") + " left to release");
      return false;
    }
    // Between two steps nothing moves, which is news only if it lasts.
    const auto moves = admin::MovesIn(now);
    if (!moves.empty()) moved_at = session.console().Now();
    if (moves.empty() && session.console().Now() - moved_at < absl::Seconds(3)) return false;
    progress.Show(absl::StrCat(admin::Counted(roster.LoadOf(node.id()).copies, "copy", "copies"),
                               " left; ", MovesText(moves)));
    return false;
  };
  return session.Await(limit, "the node is not empty, and stays", left);
}

absl::Status ForgetAbsent(const Session& session, const Overview& overview, const std::string& id) {
  v1::OperatorRequest request;
  request.mutable_forget()->set_node(id);
  const Overview::Node& self = *admin::Roster(overview).Find(overview.self());
  CLUSTERKIT_RETURN_IF_ERROR(AskToRemove(session, overview, self, id, request));
  return session.Await(session.TimeLimit(absl::Minutes(2)),
                       "the voters have not removed the node yet",
                       [&](const Overview& now) { return admin::Roster(now).Find(id) == nullptr; });
}

}  // namespace

absl::Status Remove(Session& session, const std::string& name) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview first, session.Look());
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview::Node named, FindNode(first, name));
  const std::string who = absl::StrCat("node ", admin::Roster(first).NameOf(named.id()), " (",
                                       admin::ShortId(named.id()), ")");
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, AwaitVerdict(session, first, named.id()));
  // The cluster may have retired it meanwhile.
  if (const Overview::Node* node = admin::Roster(overview).Find(named.id())) {
    if (const absl::Status allowed = admin::CheckRemoval(overview, node->id()); !allowed.ok()) {
      return absl::FailedPreconditionError(absl::StrCat(who, " stays: ", allowed.message()));
    }
    CLUSTERKIT_RETURN_IF_ERROR(admin::IsOnline(*node)
                                   ? Empty(session, overview, *node)
                                   : ForgetAbsent(session, overview, node->id()));
  }
  session.Say(who + " is removed");
  return absl::OkStatus();
}

absl::Status HandOver(const Session& session, const std::optional<std::string>& name) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, session.Look());
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview::Node node,
                              FindNode(overview, name.value_or(overview.self())));
  const admin::Roster roster(overview);
  if (!node.has_own())
    return absl::UnavailableError("the node does not answer: " + node.unanswered());
  CLUSTERKIT_RETURN_IF_ERROR(admin::CheckHandOver(overview, node.id()));
  const absl::Duration limit = session.TimeLimit(absl::Minutes(1));
  v1::OperatorRequest request;
  request.mutable_hand_over();
  CLUSTERKIT_RETURN_IF_ERROR(session.Ask(node, request).status());
  const auto handed_over = [&](const Overview& now) {
    const admin::Roster present(now);
    return std::ranges::none_of(now.shards(), [&](const Overview::Shard& shard) {
      const Overview::Node* primary = present.Find(shard.primary());
      const bool starts = primary != nullptr && primary->has_own() && !shard.led();
      return shard.primary() == node.id() || shard.successor() == node.id() || starts;
    });
  };
  CLUSTERKIT_RETURN_IF_ERROR(session.Await(limit, "the handover has not ended", handed_over));
  session.Say(absl::StrCat("node ", roster.NameOf(node.id()), " leads no shard"));
  session.Say("it gets primaries again after its restart, or by " +
              admin::CommandLine(overview, "rebalance"));
  return absl::OkStatus();
}

}  // namespace clusterkit::ctl
