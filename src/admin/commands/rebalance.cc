// clusterkit-ctl rebalance, pause and resume: the commands about placement.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "admin/commands/commands.h"
#include "base/disk_space.h"
#include "base/status_macros.h"
#include "controller/placement/plan.h"

namespace clusterkit::ctl {
namespace {

// An id that is malformed becomes zero, and placement refuses the layout.
template <typename Id>
Id IdIn(const std::string& hex) {
  return Id::FromHex(hex).value_or(Id());
}

placement::Member MemberOf(const Overview::Node& node) {
  placement::Member member{IdIn<NodeId>(node.id()), node.zone(), node.host()};
  member.capacity = static_cast<int>(placement::kMaxShards);
  member.online = admin::IsOnline(node) && node.slow_ms() == 0;
  member.failed = node.health() == Overview::Node::FAILED;
  if (!member.online) member.since = absl::Milliseconds(node.away_ms());
  if (node.has_own()) member.weight = static_cast<int>(node.own().weight());
  member.leaving = node.own().leaving();
  if (const Overview::Own& own = node.own(); own.disk_bytes() > 0)
    member.free_bytes = RoomForCopies(own.free_bytes(), own.disk_bytes()) / 4 *
                        3;  // As rounded for the controller.
  member.witness = node.witness();
  if (node.own().standby()) member.primaries = placement::Member::Primaries::kLastResort;
  if (node.distant()) member.primaries = placement::Member::Primaries::kNone;
  return member;
}

placement::Shard PlacedShardOf(const Overview::Shard& shard) {
  using State = placement::Copy::State;
  placement::Shard placed{IdIn<ShardId>(shard.id()), admin::SlotsIn(shard.slots()), shard.bytes(),
                          IdIn<NodeId>(shard.primary())};
  for (const Overview::Copy& copy : shard.copies()) {
    const State other = copy.state() == Overview::Copy::FILLING ? State::kFilling : State::kBehind;
    placed.copies.push_back({IdIn<NodeId>(copy.node()),
                             copy.state() == Overview::Copy::IN_SYNC ? State::kInSync : other});
  }
  placed.load = shard.load();
  if (!shard.outgoing().empty()) placed.outgoing = IdIn<NodeId>(shard.outgoing());
  if (!shard.successor().empty()) placed.successor = IdIn<NodeId>(shard.successor());
  if (!shard.split_from().empty()) placed.split_from = IdIn<ShardId>(shard.split_from());
  return placed;
}

absl::StatusOr<placement::Forecast> ForecastOf(const Overview& overview) {
  placement::Layout layout;
  for (const Overview::Node& node : overview.nodes()) layout.nodes.push_back(MemberOf(node));
  for (const Overview::Shard& shard : overview.shards())
    layout.shards.push_back(PlacedShardOf(shard));
  placement::Policy policy;
  policy.copies = static_cast<int>(overview.copies());
  policy.min_copies = static_cast<int>(overview.min_copies());
  policy.node_timeout = absl::Milliseconds(overview.node_timeout_ms());
  policy.replace_after = absl::Milliseconds(overview.placement().replace_after_ms());
  policy.shards_per_node = static_cast<int>(overview.placement().shards_per_node());
  policy.max_moves = static_cast<int>(overview.placement().max_moves());
  policy.bytes_per_second = overview.placement().bytes_per_second();
  const auto needs_two = [](const Overview::Node& node) { return node.own().min_zones() > 1; };
  if (std::ranges::any_of(overview.nodes(), needs_two)) policy.min_zones = 2;
  return placement::PlanToRest(layout, policy);
}

absl::StatusOr<Overview> LookAtPlacement(const Session& session) {
  CLUSTERKIT_ASSIGN_OR_RETURN(Overview overview, session.Look());
  if (overview.group()) return admin::NotForGroups();
  return overview;
}

// Placement names nodes by the beginning of their ids.
void SayWithAddresses(const Session& session, const Overview& overview,
                      const std::vector<std::string>& lines) {
  const admin::Roster roster(overview);
  std::vector<std::pair<std::string, std::string>> names;
  for (const Overview::Node& node : overview.nodes())
    names.emplace_back(admin::ShortId(node.id()), roster.NameOf(node.id()));
  for (const std::string& line : lines) session.Say(absl::StrReplaceAll(line, names));
}

void AddFindings(const placement::Forecast& forecast, std::vector<std::string>& lines) {
  for (const placement::Finding& finding : forecast.findings) {
    if (finding.kind != placement::Finding::Kind::kPaused) lines.push_back("note: " + finding.text);
  }
}

absl::Status ShowPlan(const Session& session, const Overview& overview) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const placement::Forecast forecast, ForecastOf(overview));
  std::vector<std::string> lines;
  for (const admin::Assessment::Move& move : admin::MovesIn(overview))
    lines.push_back(move.text + ", under way");
  for (const placement::Step& step : forecast.steps) lines.push_back(placement::Describe(step));
  AddFindings(forecast, lines);
  lines.push_back(placement::Describe(forecast));
  SayWithAddresses(session, overview, lines);
  return absl::OkStatus();
}

// Asks each node that is online, also after one has failed to answer.
absl::Status AskAll(const Session& session, const Overview& overview,
                    const v1::OperatorRequest& request) {
  absl::Status all;
  for (const Overview::Node& node : overview.nodes()) {
    if (!admin::IsOnline(node) && !node.has_own()) continue;
    const absl::Status asked = session.Ask(node, request).status();
    if (asked.ok()) continue;
    all.Update({asked.code(), absl::StrCat("node ", admin::Roster(overview).NameOf(node.id()),
                                           " was not told: ", asked.message())});
  }
  return all;
}

absl::Status AwaitRest(const Session& session) {
  Progress progress(session);
  int calm = 0;
  std::vector<std::string> last_words;
  Overview last;
  const auto rests = [&](const Overview& overview) -> absl::StatusOr<bool> {
    const admin::Assessment assessment = admin::Assess(overview);
    if (assessment.paused) {
      return absl::FailedPreconditionError("placement is paused: run " +
                                           admin::CommandLine(overview, "resume"));
    }
    if (overview.record().needs_recovery() && overview.spare_voters() < 0) {
      return absl::FailedPreconditionError("nothing moves without a majority of the voters: see " +
                                           admin::CommandLine(overview, "status"));
    }
    const absl::StatusOr<placement::Forecast> forecast = ForecastOf(overview);
    if (overview.shards().empty() || !forecast.ok()) return false;  // The founding has not ended.
    const admin::Roster roster(overview);
    const bool catches_up =
        std::ranges::any_of(overview.shards(), [&](const Overview::Shard& shard) {
          return std::ranges::any_of(shard.copies(), [&](const Overview::Copy& copy) {
            return roster.IsOnline(copy.node()) && !roster.IsUsable(copy) &&
                   roster.Find(copy.node())->slow_ms() == 0;
          });
        });
    // Nodes answer at different moments, so one calm look may fall between two steps.
    calm = forecast->steps.empty() && assessment.moves.empty() && !catches_up ? calm + 1 : 0;
    const auto steps = static_cast<int64_t>(forecast->steps.size());
    if (calm == 0) {
      progress.Show(absl::StrCat(MovesText(assessment.moves), "; ",
                                 admin::Counted(steps, "step", "steps"), " with ",
                                 BytesText(forecast->bytes), " yet to begin"));
    }
    if (calm < 2) return false;
    if (assessment.state == admin::Assessment::State::kDown) {
      return absl::FailedPreconditionError("nothing moves, but the cluster is down: see " +
                                           admin::CommandLine(overview, "status"));
    }
    AddFindings(*forecast, last_words);
    last = overview;
    return true;
  };
  CLUSTERKIT_RETURN_IF_ERROR(session.Await(session.TimeLimit(absl::Hours(1)),
                                           "the cluster is not at rest; it goes on by itself",
                                           rests));
  last_words.emplace_back("the cluster is at rest");
  SayWithAddresses(session, last, last_words);
  return absl::OkStatus();
}

}  // namespace

absl::Status Rebalance(const Session& session, bool dry_run) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, LookAtPlacement(session));
  if (dry_run) return ShowPlan(session, overview);
  v1::OperatorRequest request;
  request.mutable_take_primaries();
  const bool paused =
      admin::Assess(overview).paused;  // Then the wait refuses, and nothing changes.
  for (const Overview::Node& node : overview.nodes()) {
    if (node.own().yields() && !paused)
      CLUSTERKIT_RETURN_IF_ERROR(session.Ask(node, request).status());
  }
  return AwaitRest(session);
}

// A pause holds while any node has it, so all are told.
absl::Status SetPaused(const Session& session, bool paused) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, LookAtPlacement(session));
  v1::OperatorRequest request;
  request.mutable_pause()->set_paused(paused);
  CLUSTERKIT_RETURN_IF_ERROR(AskAll(session, overview, request));
  CLUSTERKIT_RETURN_IF_ERROR(session.Await(
      session.TimeLimit(absl::Seconds(15)), "the voters have not taken that yet: run it again",
      [paused](const Overview& now) { return admin::Assess(now).paused == paused; }));
  session.Say(paused ? "placement is paused: no move or repair begins, and failovers go on"
                     : "placement goes on");
  return absl::OkStatus();
}

}  // namespace clusterkit::ctl
