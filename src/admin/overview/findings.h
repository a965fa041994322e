// How the parts of Assess() gather what they find.

#ifndef CLUSTERKIT_ADMIN_OVERVIEW_FINDINGS_H_
#define CLUSTERKIT_ADMIN_OVERVIEW_FINDINGS_H_

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "admin/overview/assessment.h"

namespace clusterkit::admin {

class Findings {
 public:
  // `overview` outlives this.
  explicit Findings(const Overview& overview) : overview_(overview) {}

  // `words` are those of the command with which the remedy ends.
  void Add(Assessment::State level, std::string text, std::string remedy = "",
           const std::string& words = "") {
    all_.push_back({level, std::move(text), std::move(remedy),
                    words.empty() ? "" : CommandLine(overview_, words)});
  }
  // The nodes may hold what a recovery would give up.
  void AddRecovery(std::string text, std::string remedy) {
    if (!DamagedFoldersIn(overview_).empty())
      remedy = "first salvage the damaged databases that are named below; then " + remedy;
    Add(Assessment::State::kDown, std::move(text), std::move(remedy), "recover");
  }
  bool HasProblem() const {
    return std::ranges::any_of(
        all_, [](const auto& finding) { return finding.level != Assessment::State::kOk; });
  }
  std::vector<Assessment::Finding> GravestFirst() && {
    std::ranges::stable_sort(all_, std::greater(), &Assessment::Finding::level);
    return std::move(all_);
  }

 private:
  const Overview& overview_;
  std::vector<Assessment::Finding> all_;
};

void LookAtShards(const Overview& overview, const Roster& roster, bool paused, Findings& findings);
void LookAtGroup(const Overview& overview, const Roster& roster, Findings& findings);

}  // namespace clusterkit::admin

#endif  // CLUSTERKIT_ADMIN_OVERVIEW_FINDINGS_H_
