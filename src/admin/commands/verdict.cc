// The words for what a cluster survives, and for what moves.

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/commands/commands.h"

namespace clusterkit::ctl {

void SayVerdict(const Session& session, const admin::Assessment& assessment) {
  using State = admin::Assessment::State;
  std::string survives =
      assessment.group ? "no slot has an owner" : "some slots take no safe writes";
  if (assessment.survives >= 0) {
    survives = "survives " + admin::Counted(assessment.survives, "more failure", "more failures");
    if (assessment.survives > 0 && assessment.survives_zone.has_value())
      survives +=
          *assessment.survives_zone ? ", or the loss of a zone" : ", but not the loss of a zone";
  }
  session.Say(absl::StrCat(admin::Word(assessment.state), ": ", survives));
  for (const admin::Assessment::Finding& finding : assessment.findings) {
    session.Say(
        absl::StrCat(finding.level == State::kOk ? "  note: " : "  problem: ", finding.text));
    if (finding.remedy.empty()) continue;
    session.Say(
        absl::StrCat("    ", finding.remedy, finding.command.empty() ? "" : ": ", finding.command));
  }
}

std::string MovesText(const std::vector<admin::Assessment::Move>& moves) {
  std::vector<std::string> parts;
  parts.reserve(moves.size());
  for (const admin::Assessment::Move& move : moves) {
    parts.push_back(move.percent ? absl::StrCat(move.kind, " ", *move.percent, " %") : move.kind);
  }
  return parts.empty() ? "nothing moves" : "under way: " + absl::StrJoin(parts, ", ");
}

}  // namespace clusterkit::ctl
