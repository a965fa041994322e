#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/workload.h"
#include "sim/pods/setup.h"
#include "sim/servers/setup.h"

namespace clusterkit::sim {
namespace {

constexpr char kMixed[] = "several kinds";
constexpr char kWithArbiter[] = "pods, an arbiter", kWithoutArbiter[] = "pods, no arbiter";

}  // namespace

void CampaignReport::Row::Add(const Row& other) {
  runs += other.runs;
  steps += other.steps;
  writes.acknowledged += other.writes.acknowledged;
  writes.lost += other.writes.lost;
  doubled += other.doubled;
  slowest = std::max(slowest, other.slowest);
  pause = std::max(pause, other.pause);
}

void CampaignReport::Add(const FaultScript& script, const RunResult& result) {
  ++runs_;
  if (!result.violations.empty()) ++failed_;
  if (!result.excuses.empty()) ++excused_;
  if (result.repaired) ++repaired_;
  for (const std::string& excuse : result.excuses) ++runs_by_excuse_[excuse];
  frames_ += result.frames;
  time_ += result.length;
  node_time_ += result.length * static_cast<double>(result.nodes);
  coverage_.Merge(result.coverage);
  Row row;
  row.runs = 1;
  row.steps = script.steps.size();
  row.writes = result.writes;
  row.doubled = result.doubled;
  if (result.healing_bound > absl::ZeroDuration()) {
    row.slowest = absl::FDivDuration(result.healed_after, result.healing_bound);
  }
  const absl::StatusOr<std::vector<FaultKind>> kinds = KindsOf(script);
  if (IsOfPods(script)) {
    row.pause = result.doubled;
    const bool arbiter = Command::Parse(script.cluster).Switch("arbiter", false).value_or(false);
    return server_rows_[arbiter ? kWithArbiter : kWithoutArbiter].Add(row);
  }
  if (IsOfServers(script)) {
    row.pause = result.longest_pause;
    const bool single = kinds.ok() && kinds->size() == 1 && row.pause > absl::ZeroDuration();
    return server_rows_[single ? kinds->front().name : kMixed].Add(row);
  }
  rows_[kinds.ok() && kinds->size() == 1 ? kinds->front().name : kMixed].Add(row);
}

void CampaignReport::Merge(const CampaignReport& other) {
  runs_ += other.runs_;
  failed_ += other.failed_;
  excused_ += other.excused_;
  repaired_ += other.repaired_;
  for (const auto& [excuse, runs] : other.runs_by_excuse_) runs_by_excuse_[excuse] += runs;
  frames_ += other.frames_;
  time_ += other.time_;
  node_time_ += other.node_time_;
  coverage_.Merge(other.coverage_);
  for (const auto& [name, row] : other.rows_) rows_[name].Add(row);
  for (const auto& [name, row] : other.server_rows_) server_rows_[name].Add(row);
}

std::string CampaignReport::Table() const {
  std::string table = absl::StrFormat(
      "%d runs, %d failed; %.1f virtual hours, %.1f node-hours, %d frames\n", runs_, failed_,
      absl::ToDoubleHours(time_), absl::ToDoubleHours(node_time_), frames_);
  if (!server_rows_.empty()) {
    const bool pods = server_rows_.contains(kWithArbiter) || server_rows_.contains(kWithoutArbiter);
    absl::StrAppendFormat(&table, "\n%-18s %8s %9s %9s %14s %9s\n", "runs with", "runs", "steps",
                          "answers", pods ? "longest merge" : "longest pause", "healing");
    for (const auto& [name, row] : server_rows_) {
      const std::string pause =
          name == kMixed ? "" : absl::StrFormat("%.2f s", absl::ToDoubleSeconds(row.pause));
      absl::StrAppendFormat(&table, "%-18s %8d %9d %9d %14s %8.0f%%\n", name, row.runs, row.steps,
                            row.writes.acknowledged, pause, 100 * row.slowest);
    }
    table +=
        pods ? "(merge: two owners that could find each other; healing: the longest wait for an "
               "owner\nafter the faults, as a share of what is allowed)\n"
             : "(a pause is measured for a single fault with the default timeouts; healing: the "
               "longest\nwait once a majority is healed, as a share of what is allowed)\n";
  }
  const auto share = [&](const std::string& name, uint64_t runs) {
    const double part = runs_ == 0 ? 0 : static_cast<double>(runs) / static_cast<double>(runs_);
    absl::StrAppendFormat(&table, "%-40s %8d %5.1f%%\n", name, runs, 100 * part);
  };
  share("repaired by the operator", repaired_);
  share("excused", excused_);
  for (const auto& [excuse, runs] : runs_by_excuse_) share("  " + excuse, runs);
  if (rows_.empty() && !server_rows_.empty()) return table;
  absl::StrAppendFormat(&table, "\n%-18s %8s %9s %13s %9s %13s %9s\n", "runs with", "runs", "steps",
                        "writes acked", "lost", "two servers", "healing");
  const auto print = [&](const std::string& name, const Row& row) {
    absl::StrAppendFormat(&table, "%-18s %8d %9d %13d %9d %11.3f s %8.0f%%\n", name, row.runs,
                          row.steps, row.writes.acknowledged, row.writes.lost,
                          absl::ToDoubleSeconds(row.doubled), 100 * row.slowest);
  };
  for (const FaultKind& kind : FaultKinds()) {
    if (const auto row = rows_.find(kind.name); row != rows_.end()) print(row->first, row->second);
  }
  if (const auto row = rows_.find(kMixed); row != rows_.end()) print(row->first, row->second);
  return table + "(healing: the slowest, as a share of what is allowed)\n";
}

}  // namespace clusterkit::sim
