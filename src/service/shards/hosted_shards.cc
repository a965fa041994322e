#include "service/shards/hosted_shards.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/disk_space.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "controller/failover/replica_reports.h"
#include "metadata/hosting.h"
#include "node/runtime/internals.h"
#include "service/shards/zone_rules.h"

namespace clusterkit {
namespace {

constexpr char kElderClusterAnswers[] =
    "the seeds of this node also lead to an elder cluster: see clusterkit-ctl status";
constexpr absl::Duration kBetweenMeasures = absl::Seconds(1);
// Idle shards work only at every fifth tick, and all at the same one, so they share their frames.
// Busy shards compare their copies no more often, because that reads from the store.
constexpr uint64_t kTicksOfSleep = 5;

absl::Status CheckRange(const char* name, int value, int most) {
  if (value >= 1 && value <= most) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(name, " is ", value, ": 1 to ", most, " are allowed"));
}

}  // namespace

absl::Status HostedShards::CheckCopies(int copies) const {
  if (copies == 1 && context_.options().placement.min_zones > 1)
    return absl::InvalidArgumentError("one copy cannot be in two zones: raise --copies");
  return CheckRange("copies", copies, static_cast<int>(kMaxCopies));
}

absl::Status HostedShards::Start(Node* node, const Endpoint& listen) {
  const PlacementOptions& options = context_.options().placement;
  CLUSTERKIT_RETURN_IF_ERROR(CheckRange("shards", options.shards, PlacementOptions::kMaxShards));
  CLUSTERKIT_RETURN_IF_ERROR(CheckRange("weight", options.weight, placement::kMaxWeight));
  if (options.replace_after <= absl::ZeroDuration())
    return absl::InvalidArgumentError("replace_after must be longer than zero");
  if (options.slow_after < absl::Milliseconds(1))
    return absl::InvalidArgumentError("slow_after must be at least 1 ms, or infinite for never");
  CLUSTERKIT_RETURN_IF_ERROR(CheckRange("min_zones", options.min_zones, 2));
  CLUSTERKIT_RETURN_IF_ERROR(CheckZoneRules(options, node->options().details));
  context_.process().lags.emplace(node->options(), options.slow_after);
  CLUSTERKIT_RETURN_IF_ERROR(stores_.Start());
  // A shard without a primary must not stop the others.
  Options own = node->options();
  own.require_full_coverage = false;
  CLUSTERKIT_RETURN_IF_ERROR(context_.ports().transport->Listen(listen, &links_));
  CLUSTERKIT_RETURN_IF_ERROR(node->Reconfigure(own));
  context_.Start(node);
  NodeInternals::WatchViews(*node, [this, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) UpdateSoon();
  });
  return absl::OkStatus();
}

void HostedShards::OnSeeds(int copies) {
  report_.Offer(copies);
  UpdateSoon();
}

void HostedShards::PausePlacement(bool paused) {
  report_.Pause(paused);
  UpdateSoon();
}

void HostedShards::PauseCluster(bool paused) {
  report_.PauseCluster(paused);
  UpdateSoon();
}

void HostedShards::YieldPrimaries(bool yields) {
  report_.Yield(yields);
  UpdateSoon();
}

void HostedShards::Tick() {
  links_.Tick();
  const bool measures = context_.Now() - measured_at_ >= kBetweenMeasures;
  if (measures) measured_at_ = context_.Now();
  const bool all_due = ++ticks_ % kTicksOfSleep == 0;
  const bool wakes_all = all_due || context_.lags().unsettled();
  for (const auto& [shard, hosted] : replicas_) {
    if (measures) hosted->Measure();
    if (!hosted->MaySleep() || wakes_all) hosted->replica().Tick(/*compares=*/all_due);
  }
  ProbeCopies();
  Update();
  RetryHeld();
  // A process whose data is of no use falls silent, and is replaced.
  if (status().health.ok()) context_.node().ReportHostAlive();
  if (content() != nullptr) stores_.Sweep(*view_, *content());
}

// --- Replicas ------------------------------------------------------------------------------------

const metadata::Content* HostedShards::content() const {
  const RecordStatus* status = view_ != nullptr ? view_->record() : nullptr;
  if (status == nullptr || status->hosting == nullptr) return nullptr;
  return status->hosting->version->content.get();
}

void HostedShards::UpdateSoon() {
  if (!context_.started() || std::exchange(update_posted_, true)) return;
  context_.ports().post([this, alive = std::weak_ptr<bool>(alive_)] {
    if (alive.expired()) return;
    update_posted_ = false;
    Update();
  });
}

void HostedShards::Update() {
  const size_t before = replicas_.size();
  std::vector<std::unique_ptr<HostedShard>> closed;
  const std::shared_ptr<const ClusterView> former = std::exchange(view_, context_.View());
  const bool news = former != view_;
  if (news) HearSuspects(former.get());
  for (auto next = replicas_.begin(); news && next != replicas_.end();) {
    const auto hosted = next++;
    if (content() != nullptr && content()->Has({view_->self().id, hosted->first})) {
      hosted->second->OnView(view_);
    } else {
      closed.push_back(std::move(replicas_.extract(hosted).mapped()));
    }
  }
  OpenReplicas();
  report_.FollowPause(content());
  const bool changed = news || replicas_.size() != before;
  if (changed) FindRoutes();
  // Reports and answers come last, because an observer or a callback may call the service.
  Report();
  if (!changed) return;
  for (const auto& hosted : closed) hosted->replica().FailRequests("the shard has moved");
  RetryHeld();
}

void HostedShards::HearSuspects(const ClusterView* before) {
  const auto hear = [this](const NodeView* was, const NodeView* is) {
    if (is != nullptr && (was == nullptr || was->job != is->job))
      context_.process().harmful.Hear(is->id, is->job.suspected_calls, context_.Now());
  };
  if (before != nullptr) return view_->ForEachChange(*before, hear);
  for (const auto& node : view_->nodes()) hear(nullptr, node.get());
}

void HostedShards::OpenReplicas() {
  if (content() == nullptr || !health_.ok()) return;
  const metadata::VersionPtr& version = view_->record()->hosting->version;
  if (std::exchange(wanted_by_, version) != version) {
    wanted_ = content()->HostedBy(view_->self().id);
    context_.process().copies = std::max<size_t>(wanted_.size(), 1);
    stores_.Expect(wanted_);
    report_.FollowSlowNodes(*content());
  }
  for (const ShardId& shard : wanted_) {
    if (replicas_.contains(shard)) continue;
    std::shared_ptr<StateMachine> machine = stores_.Open(shard);
    if (machine == nullptr) continue;
    auto hosted = std::make_unique<HostedShard>(
        context_, links_, batches_, shard, std::move(machine), view_, [this] { UpdateSoon(); });
    health_ = hosted->Start();
    if (!health_.ok()) return context_.Say(health_);
    replicas_.emplace(shard, std::move(hosted));
  }
}

void HostedShards::OnDiskFree() {
  for (const auto& [shard, hosted] : replicas_) hosted->replica().OnDiskFree();
}

void HostedShards::ProbeCopies() {
  if (context_.options().placement.slow_after == absl::InfiniteDuration()) return;
  health::IdleProbe::Writes writes;
  std::vector<ShardReplica*> led;
  for (const auto& [shard, hosted] : replicas_) {
    ShardReplica& replica = hosted->replica();
    (replica.leads() ? writes.led : writes.followed) += replica.written_weight();
    if (replica.leads()) led.push_back(&replica);
  }
  if (probe_.IsDue(writes, context_.Now()) && !led.empty())
    led[probe_.NextOf(led.size())]->ProbeAllCopies();
  health::LagScores& lags = context_.lags();
  if (probe_.follows_burst()) lags.OnBurst(context_.Now());
  if (!lags.unsettled() && !lags.has_probations()) return;
  for (ShardReplica* replica : led) replica->ProbeLateCopies();
}

void HostedShards::Report() {
  std::vector<metadata::ReplicaReport> reports;
  reports.reserve(replicas_.size());
  for (const auto& [shard, hosted] : replicas_) reports.push_back(hosted->report());
  report_.Send(std::move(reports));
}

// --- Requests ------------------------------------------------------------------------------------

void HostedShards::FindRoutes() {
  routes_.clear();
  std::ranges::fill(route_of_, kNoRoute);
  if (content() == nullptr) return;
  for (const metadata::ShardDescriptor& shard : content()->shards) {
    if (!shard.hosted) continue;
    for (const SlotRange& range : shard.slots.Ranges()) {
      std::fill(route_of_.begin() + range.first.value, route_of_.begin() + range.last.value + 1,
                static_cast<uint16_t>(routes_.size()));
    }
    Route& route = routes_.emplace_back();
    const auto hosted = replicas_.find(shard.id);
    if (hosted != replicas_.end()) route.hosted = hosted->second.get();
    const NodeView* node = view_->Find(shard.primary);
    if (node != nullptr && node != &view_->self() && node->health != Health::kFail)
      route.primary = node->client;
  }
}

const HostedShards::Route* HostedShards::RouteOf(SlotId slot) const {
  const uint16_t index = slot.value < kSlotCount ? route_of_[slot.value] : kNoRoute;
  return index != kNoRoute && routes_[index].served() ? &routes_[index] : nullptr;
}

void HostedShards::Forward(Request&& request, const Route& route, Instant now) {
  if (route.hosted != nullptr) return route.hosted->replica().Submit(std::move(request), now);
  replies_.Add(request.done, {Outcome::Kind::kElsewhere, "", route.primary.value_or(Endpoint())});
}

// Only one of two clusters may go on answering, or their clients would never see each other's
// writes. The data of this one can still be backed up.
bool HostedShards::KnowsElderCluster() const {
  const RecordStatus* record = view_ != nullptr ? view_->record() : nullptr;
  return record != nullptr && record->other_cluster && record->other_cluster->elder;
}

void HostedShards::Submit(Request&& request, Instant now) {
  const ServiceOptions& options = context_.options();
  const Route* route = RouteOf(request.slot);
  if (request.slot.value >= kSlotCount) {
    replies_.Add(
        request.done,
        {Outcome::Kind::kRefused, absl::StrCat("there is no slot ", request.slot.value), {}});
  } else if (request.data.size() > options.max_request_bytes) {
    replies_.Add(request.done, {Outcome::Kind::kRefused,
                                absl::StrCat("longer than ", options.max_request_bytes, " bytes"),
                                {}});
  } else if (request.pieces == nullptr && KnowsElderCluster()) {
    replies_.Add(request.done, {Outcome::Kind::kRefused, kElderClusterAnswers, {}});
  } else if (route != nullptr && !held_.Has(request.slot)) {
    // A client may send a request before the last one was answered, and none overtakes another.
    Forward(std::move(request), *route, now);
  } else if (held_.size() >= request.ShareOf(options.max_waiting) ||
             held_.bytes() + request.data.size() > request.ShareOf(options.max_waiting_bytes)) {
    replies_.Add(request.done, {Outcome::Kind::kRefused, context_.TooManyWait(), {}});
  } else {
    request.BeginWait(now, options.patience);
    held_.Add(std::move(request));
  }
  replies_.Deliver();
}

void HostedShards::RetryHeld() {
  const auto forward = [this](Request& request) {
    const Route* route = RouteOf(request.slot);
    if (route != nullptr) Forward(std::move(request), *route, context_.Now());
    return route != nullptr;
  };
  held_.Retry(forward, [] { return false; });
  RefuseHeld(context_.Now(), "nobody serves this slot at present");
}

void HostedShards::RefuseHeld(Instant due, const char* why) {
  for (Request& request : held_.TakeDue(due))
    replies_.Add(request.done, {Outcome::Kind::kRefused, why, {}});
  replies_.Deliver();
}

void HostedShards::FailRequests(const char* why) {
  for (const auto& [shard, hosted] : replicas_) hosted->replica().FailRequests(why);
  RefuseHeld(Instant::InfiniteFuture(), why);
}

// --- Questions -----------------------------------------------------------------------------------

Service::Status HostedShards::status() const {
  Service::Status status;
  status.health = health_.ok() ? stores_.health() : health_;
  status.waiting = held_.size();
  status.ready = !routes_.empty() && view_->record()->member &&
                 view_->record()->failures_survived >= 0 &&
                 std::ranges::all_of(routes_, &Route::served);
  for (const auto& [shard, hosted] : replicas_) {
    const ShardReplica::Status own = hosted->replica().status();
    status.health.Update(own.health);
    status.agreement.Update(own.agreement);
    // A replica that is being filled keeps no client from the others.
    const auto* replica = content()->hosted.Find(metadata::ReplicaId{view_->self().id, shard});
    status.ready = status.ready && (own.ready || (replica != nullptr && replica->filling));
    status.leads = status.leads || own.leads;
    status.waiting += own.waiting;
  }
  status.ready = status.ready && status.health.ok();
  return status;
}

std::vector<placement::Shard> HostedShards::shards() const {
  if (content() == nullptr) return {};
  metadata::Report own;
  if (report_.sent()) own.hosting = std::make_shared<metadata::HostReport>(*report_.sent());
  return metadata::ShardsToPlace(
      *content(), [&](const NodeId& node) { return node == view_->self().id ? &own : nullptr; });
}

void HostedShards::AddTo(ServiceReport& report) const {
  const std::shared_ptr<const ClusterView> latest = context_.View();
  const RecordStatus* record = latest->record();
  report.leaving = record != nullptr && record->hosting != nullptr &&
                   record->hosting->departure == Departure::kLeave;
  report.yields = report_.yields();
  report.standby = report_.sent() && report_.sent()->standby;
  report.damaged_folders = stores_.DamagedFolders();
  if (content() != nullptr) {
    const PlacementOptions& options = context_.options().placement;
    report.policy =
        metadata::PolicyOf(context_.node().options(), options.replace_after, *content());
    report.policy.min_zones = options.min_zones;
    report.policy.bytes_per_second = options.bytes_per_second;
    for (const metadata::SlowNode& slow : content()->slow) {
      if (content()->IsFar(slow.node)) {
        report.far_nodes.push_back(slow.node);
      } else if (slow.wait) {
        report.slow_nodes[slow.node] = *slow.wait;
      }
    }
  }
  report.policy.paused = report_.paused() || (content() != nullptr && content()->paused);
  if (report_.sent()) report.copies = static_cast<int>(report_.sent()->copies);
  for (placement::Shard& placed : shards()) {
    ServiceReport::Shard& shard = report.shards.emplace_back();
    shard.tainted = content()->Find(placed.id)->in_sync.tainted;
    shard.placed = std::move(placed);
    const auto hosted = replicas_.find(shard.placed.id);
    if (hosted == replicas_.end()) continue;
    const CopySet& set = content()->Find(shard.placed.id)->in_sync;
    const CopyId own{view_->self().id, hosted->second->report().copy};
    shard.lost_here = !set.open() && set.AdmitsCopyAt(own.node) && !set.Admits(own);
    if (ShardReplica::Status lead = hosted->second->replica().status(); lead.leads) {
      shard.led_here = true;
      shard.records = lead.records;
      shard.replicas = std::move(lead.replicas);
      shard.slots_to_move = lead.slots_to_move;
      shard.restoring = lead.restoring;
    }
    hosted->second->AddTrafficTo(shard);
    shard.absent_here = hosted->second->AbsentSlots();
  }
}

std::string HostedShards::DescribeShards() const {
  constexpr std::array<const char*, 3> kStates = {"in-sync", "behind", "filling"};
  std::string line;
  for (const placement::Shard& shard : shards()) {
    const auto range = [](std::string* out, const SlotRange& slots) {
      absl::StrAppend(out, slots.first.value, "-", slots.last.value);
    };
    absl::StrAppend(&line, line.empty() ? "" : "; ", shard.id.ToHex().substr(0, 8), " ",
                    absl::StrJoin(shard.slots.Ranges(), ",", range));
    for (const placement::Copy& copy : shard.copies) {
      const NodeView* node = view_->Find(copy.node);
      if (node == nullptr) continue;
      absl::StrAppend(
          &line, " ", clusterkit::Describe(node->client), "=",
          copy.node == shard.primary ? "primary" : kStates[static_cast<size_t>(copy.state)],
          node->health == Health::kOnline ? "" : ",away");
    }
  }
  return line;
}

// --- NodeReport ----------------------------------------------------------------------------------

void NodeReport::Offer(int copies) {
  const PlacementOptions& options = context_.options().placement;
  sent_ = {static_cast<uint64_t>(options.shards),
           static_cast<uint64_t>(copies),
           static_cast<uint64_t>(options.weight),
           options.replace_after,
           paused_,
           {},
           yields_};
  sent_->needs_two_zones = options.min_zones > 1;
  sent_->standby = !IsPrimaryZone(ZoneKey(context_.node().options().details), options);
  NodeInternals::ReportHosting(context_.node(), std::make_shared<metadata::HostReport>(*sent_));
}

// Until the metadata has the pause this node keeps it. A request lapses, or a node that was cut off
// would undo what an operator has said since.
void NodeReport::PauseCluster(bool paused) {
  if (context_.started())
    pause_request_ = {paused, context_.Now() + context_.node().options().HandshakeTimeout()};
  paused_ = paused;
}

void NodeReport::FollowPause(const metadata::Content* content) {
  if (pause_request_ && content != nullptr && content->paused == pause_request_->first) {
    pause_request_.reset();
    paused_ = false;
  } else if (pause_request_ && !paused_ && context_.Now() >= pause_request_->second) {
    pause_request_.reset();  // A late resume must not end a later pause.
  }
}

// Each new figure is news for the controller, so small changes are not told.
void NodeReport::OnSpace(const StateMachines::Space& space) {
  const uint64_t room = RoomForCopies(space.free, space.total);
  if (!free_bytes_ || room < *free_bytes_ || room - room / 4 > *free_bytes_)
    free_bytes_ = room - room / 8;
}

void NodeReport::FollowSlowNodes(const metadata::Content& content) {
  const NodeId self = context_.node().view()->self().id;
  for (const metadata::SlowNode& slow : context_.lags().OnProbations(content.slow, self)) {
    const metadata::Member* member = content.Find(slow.node);
    if (member == nullptr) continue;
    const std::string what =
        content.IsFar(slow.node)
            ? " is far away: it keeps its copies and hands its primaries over, and writes wait for "
              "it only where a shard needs it"
            : absl::StrCat(" is set aside, because it has held writes up again and again, for up ",
                           "to ", absl::FormatDuration(*slow.wait),
                           ": check its disk, processor and network");
    context_.Say(absl::UnavailableError(absl::StrCat("node ", Describe(member->client), what)));
  }
}

void NodeReport::Send(std::vector<metadata::ReplicaReport> replicas) {
  if (!sent_) return;
  const std::optional<bool> pause =
      pause_request_ ? std::optional(pause_request_->first) : std::nullopt;
  std::vector<metadata::LagReport> lag_reports = context_.lags().Report();
  const bool isolated = !metadata::LinksToMajority(*context_.View());
  if (std::tie(replicas, paused_, yields_, free_bytes_, pause, lag_reports, isolated) ==
      std::tie(sent_->replicas, sent_->paused, sent_->yields, sent_->free_bytes, sent_->pause,
               sent_->lag_reports, sent_->isolated))
    return;
  sent_->lag_reports = std::move(lag_reports);
  sent_->free_bytes = free_bytes_;
  sent_->isolated = isolated;
  sent_->pause = pause;
  sent_->replicas = std::move(replicas);
  sent_->paused = paused_;
  sent_->yields = yields_;
  NodeInternals::ReportHosting(context_.node(), std::make_shared<metadata::HostReport>(*sent_));
}

}  // namespace clusterkit
