// clusterkit-ctl config, set-config, yield and take: the commands that only a group has.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "admin/commands/commands.h"
#include "admin/overview/group_summary.h"
#include "base/status_macros.h"

namespace clusterkit::ctl {
namespace {

bool OthersTakeSlots(const admin::GroupSummary& group, const std::string& id) {
  return std::ranges::any_of(group.members, [&](const admin::GroupSummary::Member& member) {
    return member.node->id() != id && member.TakesSlots();
  });
}

// The move has ended when the others hold the slots, so that a script may go on to the next member.
absl::Status AwaitYield(const Session& session, const std::string& id) {
  const auto moved = [&](const Overview& now) -> absl::StatusOr<bool> {
    const admin::GroupSummary group = admin::SummaryOfGroup(now);
    const admin::GroupSummary::Member* member = group.Find(id);
    if (member == nullptr) return true;
    if (member->node->has_own() && !member->yields)
      return absl::AbortedError("the member takes slots again: it has restarted, or was told so");
    return member->slots.Empty() && member->releasing == 0 &&
           (group.unowned == 0 || !OthersTakeSlots(group, id));
  };
  return session.Await(session.TimeLimit(absl::Minutes(1)),
                       "the slots have not all moved; the member goes on yielding", moved);
}

}  // namespace

absl::Status Yield(const Session& session, const std::optional<std::string>& name, bool yields) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, session.Look());
  if (!overview.group()) return admin::NoYieldInService();
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview::Node node,
                              FindNode(overview, name.value_or(overview.self())));
  if (!node.has_own())
    return absl::UnavailableError("the member does not answer: " + node.unanswered());
  if (yields) CLUSTERKIT_RETURN_IF_ERROR(admin::CheckGroupDecides(overview));
  if (yields && !node.own().yields() &&
      !OthersTakeSlots(admin::SummaryOfGroup(overview), node.id())) {
    session.Say("No other member takes slots, so no slot will have an owner.");
    CLUSTERKIT_RETURN_IF_ERROR(session.console().Confirm("Stop all work of the group?"));
  }
  v1::OperatorRequest request;
  request.mutable_yield()->set_yields(yields);
  const bool is_first = node.id() == overview.self();
  CLUSTERKIT_RETURN_IF_ERROR(
      (is_first ? session.AskFirst(overview, request) : session.Ask(node, request)).status());
  const std::string who = "member " + admin::Roster(overview).NameOf(node.id());
  if (!yields) {
    session.Say(who + " takes slots again");
    return absl::OkStatus();
  }
  CLUSTERKIT_RETURN_IF_ERROR(AwaitYield(session, node.id()));
  session.Say(who + " has no slots");
  session.Say("it takes a share again after its restart, or by " +
              admin::CommandLine(overview, "take " + admin::ShortId(node.id())));
  return absl::OkStatus();
}

absl::StatusOr<HeardConfig> GetConfig(const Session& session) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, session.Glance());
  if (!overview.group()) return admin::NoConfigInService();
  v1::OperatorRequest request;
  request.mutable_get_config();
  const absl::StatusOr<v1::OperatorResponse> answer = session.AskFirst(overview, request);
  if (!answer.ok()) return answer.status();
  return HeardConfig{answer->config(), overview.spare_voters() < 0};
}

absl::StatusOr<uint64_t> SetConfig(const Session& session, std::string value,
                                   std::optional<uint64_t> if_version) {
  CLUSTERKIT_RETURN_IF_ERROR(admin::CheckConfigSize(value.size()));
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, session.Glance());
  if (!overview.group()) return admin::NoConfigInService();
  v1::OperatorRequest request;
  v1::OperatorRequest::SetConfig& change = *request.mutable_set_config();
  change.set_value(std::move(value));
  change.set_conditional(if_version.has_value());
  change.set_if_version(if_version.value_or(0));
  // The member itself gives up after four node timeouts, and says why.
  const absl::Duration limit =
      session.TimeLimit(4 * absl::Milliseconds(overview.node_timeout_ms()) + Session::kForAnAnswer);
  const absl::StatusOr<v1::OperatorResponse> answer = session.AskFirst(overview, request, limit);
  if (answer.ok()) return answer->config().version();
  const absl::Status& error = answer.status();
  const std::string look = admin::CommandLine(overview, "config");
  if (absl::IsAborted(error)) {
    return absl::AbortedError(
        absl::StrCat(error.message(), ", so nothing was changed: begin again with ", look));
  }
  if (!absl::IsUnavailable(error)) return error;
  return absl::UnavailableError(
      absl::StrCat(error.message(), "; the change may take effect or not: see ", look));
}

}  // namespace clusterkit::ctl
