// clusterkit-ctl recover.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "admin/commands/commands.h"
#include "base/status_macros.h"
#include "slots/slot_sets.h"

namespace clusterkit::ctl {
namespace {

// A node with a later version of the metadata would refuse the new generation.
const Overview::Node& NewestNode(const Overview& overview) {
  const Overview::Node* newest = admin::Roster(overview).Find(overview.self());
  for (const Overview::Node& node : overview.nodes()) {
    if (node.own().record_version() > newest->own().record_version()) newest = &node;
  }
  return *newest;
}

// The plan goes by the cluster's verdicts. They must agree with what this machine finds.
absl::Status CompareVerdicts(const Overview& overview) {
  const admin::Roster roster(overview);
  for (const Overview::Node& node : overview.nodes()) {
    if (admin::IsOnline(node) || (!node.has_own() && !node.refuses())) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("node ", roster.NameOf(node.id()),
                     " counts as lost, but it runs, and a recovery could leave ",
                     "two clusters: mend the network, or stop that node"));
  }
  return absl::OkStatus();
}

// A verdict may be out of date for a moment: a late FAIL notice marks a survivor as failed until
// that survivor answers a ping. Returns Aborted if the verdicts have changed, and now agree.
absl::Status CheckVerdicts(Session& session, const Overview& overview) {
  absl::Status differ = CompareVerdicts(overview);
  if (differ.ok()) return differ;
  const absl::Status agree = session.Await(
      absl::Milliseconds(overview.node_timeout_ms()), "",
      [](const Overview& now) -> absl::StatusOr<bool> { return CompareVerdicts(now).ok(); });
  return agree.ok() ? absl::AbortedError(differ.message()) : differ;
}

// The slots that some surviving copy of the shard lacks, as far as its node has answered.
SlotSet AbsentFrom(const std::string& shard, const Overview& overview) {
  SlotSet slots;
  for (const Overview::Node& node : overview.nodes()) {
    for (const Overview::AbsentSlots& absent : node.own().absent_slots()) {
      if (absent.shard() == shard) slots.Add(admin::SlotsIn(absent.slots()));
    }
  }
  return slots;
}

// After a split the surviving metadata can give a slot to a shard whose surviving copy has not
// received the slot yet, or has given it away already. The plan does not say which copy goes on.
void SayAbsentSlots(const Session& session, const v1::Losses::Shard& loss,
                    const Overview& overview) {
  const auto shard = std::ranges::find_if(
      overview.shards(), [&](const Overview::Shard& one) { return one.id() == loss.id(); });
  SlotSet absent = AbsentFrom(loss.id(), overview);
  if (shard != overview.shards().end()) {
    // If no copy of a split's target is left, the slots stay with the source.
    if (absent.Empty()) absent = AbsentFrom(shard->split_from(), overview);
    const admin::Roster roster(overview);
    for (const Overview::Copy& copy : shard->copies()) {
      if (!roster.IsOnline(copy.node()) || roster.Find(copy.node())->has_own()) continue;
      session.Say(absl::StrCat("Node ", roster.NameOf(copy.node()), " has not answered, so it is ",
                               "not known whether its copy lacks whole slots."));
    }
  }
  admin::SlotBounds lost;
  admin::PutSlots(Common(absent, admin::SlotsIn(loss.slots())), lost);
  if (lost.empty()) return;
  session.Say(
      absl::StrCat("Of those slots, ", admin::RangesText(lost), " may lose all their data, ",
                   "because a surviving copy has no record of holding them after a split."));
}

void SayLosses(const Session& session, const v1::Losses& losses, const Overview& overview) {
  const admin::Roster roster(overview);
  if (!losses.lost_voters().empty()) {
    session.Say(absl::StrCat(
        "No majority is left. These voters are given up, and must never run with their ",
        overview.group() ? "state files" : "data", " again:"));
    for (const std::string& voter : losses.lost_voters())
      session.Say(absl::StrCat("  ", roster.NameOf(voter), " (", admin::ShortId(voter), ")"));
    session.Say(overview.group()
                    ? "The last changes of the configuration may be lost, if the others made some "
                      "without the nodes that are left."
                    : "Any shard may lose the last writes, if the others took some without the "
                      "nodes that are left.");
  }
  std::string last;
  for (const v1::Losses::Shard& shard : losses.shards()) {
    // A lost shard has a second entry for the slots that were moving to it.
    if (std::exchange(last, shard.id()) == shard.id() && !shard.slots().empty()) {
      session.Say(absl::StrCat("The slots ", admin::RangesText(shard.slots()),
                               " were moving to that shard, whose copies are forgotten. These ",
                               "slots stay where they are, and may lack the last writes."));
    } else {
      session.Say(absl::StrCat("Shard ", admin::ShortId(shard.id()), " with the slots ",
                               admin::RangesText(shard.slots()),
                               shard.all_data()
                                   ? " loses all its data."
                                   : " goes on from a copy that may lack the last writes."));
    }
    if (!shard.all_data()) SayAbsentSlots(session, shard, overview);
  }
}

void SayDamagedFolders(const Session& session, const Overview& overview) {
  const std::vector<std::string> folders = admin::DamagedFoldersIn(overview);
  if (folders.empty()) return;
  session.Say("Some of this data may still be there:");
  for (const std::string& folder : folders) session.Say("  " + folder);
  session.Say(absl::StrCat("To keep what such a folder has, do not go on: ", admin::kHowToSalvage,
                           ". Then run recover again."));
}

// A node answers only when it has heard what each member holds.
absl::StatusOr<v1::OperatorResponse> AskUntilHeard(Session& session, const Overview::Node& node,
                                                   const v1::OperatorRequest& request,
                                                   const Overview& overview) {
  absl::StatusOr<v1::OperatorResponse> answer = session.Ask(node, request);
  if (!absl::IsUnavailable(answer.status())) return answer;
  session.Say(std::string(answer.status().message()));
  const auto answered = [&](const Overview& now) -> absl::StatusOr<bool> {
    // A plan that gives something up is void once a lost node runs again.
    if (request.has_recover()) CLUSTERKIT_RETURN_IF_ERROR(CheckVerdicts(session, now));
    answer = session.Ask(node, request);
    return !absl::IsUnavailable(answer.status());
  };
  const absl::Status waited =
      session.Await(session.TimeLimit(absl::Milliseconds(overview.node_timeout_ms()) * 4),
                    "the node has not heard all members", answered);
  if (absl::IsDeadlineExceeded(waited)) {
    // Of a node that does not answer, the last error says more.
    CLUSTERKIT_ASSIGN_OR_RETURN(const Overview last, session.Look());
    const Overview::Node* seen = admin::Roster(last).Find(node.id());
    if (seen == nullptr || !seen->has_own()) return answer;
    return absl::DeadlineExceededError(
        absl::StrCat(waited.message(), ": ", answer.status().message()));
  }
  CLUSTERKIT_RETURN_IF_ERROR(waited);
  return answer;
}

// The overview has only applied versions. A node that knows of a later version that is accepted
// elsewhere refuses and names its holder, which then becomes `node`.
absl::StatusOr<v1::OperatorResponse> AskForPlan(Session& session, Overview::Node& node,
                                                const Overview& overview) {
  v1::OperatorRequest request;
  request.mutable_plan_recovery();
  for (int left = overview.nodes_size();; --left) {
    absl::StatusOr<v1::OperatorResponse> plan = AskUntilHeard(session, node, request, overview);
    if (!absl::IsFailedPrecondition(plan.status()) || left == 0) return plan;
    const auto named = std::ranges::find_if(overview.nodes(), [&](const Overview::Node& other) {
      return other.id() != node.id() && other.has_own() &&
             absl::StrContains(plan.status().message(), other.id());
    });
    if (named == overview.nodes().end()) return plan;
    node = *named;
  }
}

// Aborted: the node has another plan by now, and has done nothing.
absl::Status PlanAndRecover(Session& session) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Overview overview, session.Look());
  // A node that has just died counts as online for a while, and the plan would rely on it.
  const auto judged = [&](const Overview& now) -> absl::StatusOr<bool> {
    overview = now;
    return std::ranges::none_of(now.nodes(), [](const Overview::Node& node) {
      return admin::IsOnline(node) && !node.has_own();
    });
  };
  const absl::Status waited =
      session.Await(absl::Milliseconds(overview.node_timeout_ms()) * 2, "", judged);
  if (!absl::IsDeadlineExceeded(waited)) CLUSTERKIT_RETURN_IF_ERROR(waited);

  Overview::Node node = NewestNode(overview);
  CLUSTERKIT_ASSIGN_OR_RETURN(const v1::OperatorResponse plan, AskForPlan(session, node, overview));
  const v1::Losses& losses = plan.losses();
  if (losses.lost_voters().empty() && losses.shards().empty()) {
    session.Say(absl::StrCat("nothing is to be recovered: a majority of the voters ",
                             overview.group() ? "runs" : "and an in-sync copy of each shard run"));
    return absl::OkStatus();
  }
  // Only that node has judged all members by now.
  if (node.id() != overview.self()) session.set_address(admin::AddressOf(node));
  CLUSTERKIT_ASSIGN_OR_RETURN(overview, session.Look());
  CLUSTERKIT_RETURN_IF_ERROR(CheckVerdicts(session, overview));
  SayLosses(session, losses, overview);
  SayDamagedFolders(session, overview);
  CLUSTERKIT_RETURN_IF_ERROR(session.console().Confirm("Give this up for good?"));
  // A node that was started while the operator thought about it makes the plan void.
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview latest, session.Look());
  CLUSTERKIT_RETURN_IF_ERROR(CheckVerdicts(session, latest));
  v1::OperatorRequest request;
  *request.mutable_recover() = losses;
  CLUSTERKIT_RETURN_IF_ERROR(AskUntilHeard(session, node, request, latest).status());

  const auto recovered = [&](const Overview& now) -> absl::StatusOr<bool> {
    const admin::Roster roster(now);
    const auto is_led = [&](const Overview::Shard& shard) {
      return shard.slots().empty() || roster.IsOnline(shard.primary());
    };
    if (now.spare_voters() < 0 || now.record().needs_recovery() ||
        !std::ranges::all_of(now.shards(), is_led))
      return false;
    session.Say("the cluster is recovered");
    SayVerdict(session, admin::Assess(now));
    return true;
  };
  const absl::Duration usual =
      absl::Minutes(1) + absl::Milliseconds(overview.node_timeout_ms()) * 4;
  return session.Await(session.TimeLimit(usual), "the recovery has begun, but has not ended",
                       recovered);
}

}  // namespace

absl::Status Recover(Session& session) {
  constexpr int kMostPlans = 3;
  for (int plans = 1;; ++plans) {
    absl::Status status = PlanAndRecover(session);
    if (!absl::IsAborted(status) || plans == kMostPlans) return status;
    session.Say(
        "The cluster has changed since that plan, so nothing was done. A new plan follows.");
  }
}

}  // namespace clusterkit::ctl
