#include "admin/log/server_log.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/loopback.h"
#include "base/strings.h"
#include "clusterkit/describe.h"
#include "clusterkit/service/report.h"
#include "metadata/hosting.h"

namespace clusterkit {
namespace {

// What happens within this time is told together.
constexpr absl::Duration kBetweenLooks = absl::Milliseconds(250);
constexpr absl::Duration kLifeOfDegradedScene = absl::Seconds(1);

Narrator::Setup NarratorSetupOf(const ServerOptions& options, const Ownership* group) {
  Narrator::Setup setup{group != nullptr, group != nullptr && group->partitions != 0,
                        Describe(Endpoint{options.host, options.port})};
  for (const Endpoint& seed : options.seeds) setup.seeds.push_back(Describe(seed));
  setup.loopback = IsLoopback(options.host) || options.host == "localhost";
  return setup;
}

std::string AddressInLog(const NodeView& node) {
  if (node.client.port == 0) return Describe(node.bus);  // The node has not told the other yet.
  return Describe(
      Endpoint{node.client.host.empty() ? node.bus.host : node.client.host, node.client.port});
}

bool TookPartInBootstrap(const ClusterView& view) {
  if (view.record()->hosting == nullptr) return false;
  const metadata::Member* own = view.record()->hosting->version->content->Find(view.self().id);
  return own != nullptr && own->id.storage_id == metadata::kInitialStorageId;
}

}  // namespace

void AddShardsToScene(const ServiceReport& report, const ClusterView& view, Scene& scene) {
  using placement::Copy;
  // A far copy is outside its in-sync set on purpose.
  const auto is_behind = [&](const Copy& copy) {
    return copy.state == Copy::State::kBehind &&
           !std::ranges::contains(report.far_nodes, copy.node);
  };
  const auto is_amiss = [&](const Copy& copy) {
    const NodeView* node = view.Find(copy.node);
    return is_behind(copy) || node == nullptr || node->health == Health::kFail;
  };
  Outline& outline = scene.outline;
  for (const ServiceReport::Shard& shard : report.shards) {
    const placement::Shard& placed = shard.placed;
    if (placed.slots.Empty()) continue;
    outline.primaries[placed.id] = placed.primary;
    outline.degraded += std::ranges::any_of(placed.copies, is_amiss) ? 1 : 0;
    outline.held += std::ranges::count(placed.copies, scene.self, &Copy::node);
  }
}

ServerLog::ServerLog(const ServerOptions& options, Ownership* group, Ports ports)
    : sink_(SinkOf(options)),
      ports_(std::move(ports)),
      narrator_(NarratorSetupOf(options, group), std::bind_front(&ServerLog::Add, this)) {
  if (group != nullptr) Watch(group->grants);
}

void ServerLog::Watch(GrantHandlers& grants) {
  using Change = Narrator::GrantChange;
  const auto pass_on = [this](Change change, std::function<void(const Grant&)> handler) {
    return [this, change, handler = std::move(handler)](const Grant& grant) {
      OnGrant(change, grant);
      if (handler) handler(grant);
    };
  };
  // Without `lost`, the node calls `revoked` in more cases, so that handler has to stay null.
  polls_losses_ = grants.revoked && !grants.lost;
  // A Group leaves `revoked` null only if `lost` is null too, so that nobody waits for the move.
  grants.revoked = [this, handler = std::move(grants.revoked)](
                       const Grant& grant, absl::AnyInvocable<void() &&> release) {
    OnGrant(Change::kRevoked, grant);
    handler ? handler(grant, std::move(release)) : std::move(release)();
  };
  grants.gained = pass_on(Change::kGained, std::move(grants.gained));
  if (!polls_losses_) grants.lost = pass_on(Change::kLost, std::move(grants.lost));
}

void ServerLog::Begin(Node& node, ServiceState service, absl::Duration tick_interval) {
  if (!sink_.Takes(LogLevel::kError)) return;
  node_ = &node;
  service_ = std::move(service);
  member_ = node.group();
  may_bootstrap_ = node.view()->record() == nullptr;
  tick_interval_ = tick_interval;
  tick_due_ = ports_.now() + tick_interval;
  narrator_.OnStart();
  Deliver();
}

void ServerLog::Tick() {
  if (node_ == nullptr) return;
  NotePause();
  tick_due_ = ports_.now() + tick_interval_;
  if (ports_.now() - looked_at_ >= kBetweenLooks) Look();
  Deliver();
}

void ServerLog::OnStop() {
  if (node_ == nullptr) return;
  Look();
  narrator_.OnStop();
  Deliver();
}

void ServerLog::End(bool failed) {
  if (std::exchange(node_, nullptr) != nullptr) narrator_.OnEnd(failed);
  Deliver();
}

void ServerLog::OnEvent(const Event& event) {
  if (node_ == nullptr) return;
  NotePause();
  if (sink_.Takes(LogLevel::kDebug)) {
    const std::shared_ptr<const ClusterView> view = node_->view();
    Add(LogLevel::kDebug, Describe(event, [&](const NodeId& id) {
          const NodeView* node = view->Find(id);
          return node != nullptr ? AddressInLog(*node) : narrator_.NameOf(id);
        }));
  }
  narrator_.OnEvent(event, ports_.now());
  if (ports_.now() - looked_at_ >= kBetweenLooks) LookSoon();
  Deliver();
}

void ServerLog::OnRecordEvent(const RecordEvent& event) {
  if (event.IsWarning()) {
    const absl::Status notice = absl::UnavailableError(event.text);
    node_ != nullptr ? sink_.Notify(notice) : sink_.Warn(notice);
  }
  if (node_ == nullptr) return;
  Add(LogLevel::kDebug, event.text);
  if (event.IsWarning()) Look();
  narrator_.OnRecordEvent(event, ports_.now());
  Deliver();
}

// It must not look at the service, which may be the caller.
void ServerLog::OnNotice(const absl::Status& notice) {
  if (node_ == nullptr) return sink_.Warn(notice);
  sink_.Notify(notice);
  NotePause();
  narrator_.OnNotice(Sv(notice.message()), ports_.now());
  Deliver();
}

void ServerLog::Add(LogLevel level, const std::string& text) {
  if (sink_.Takes(level)) lines_.push_back(MakeLogLine(level, text));
}

// A logger may call the server, and so cause further lines. The narrator is at rest by then.
void ServerLog::Deliver() {
  if (std::exchange(delivering_, true)) return;
  for (; !lines_.empty(); lines_.pop_front()) sink_.Write(lines_.front());
  delivering_ = false;
}

void ServerLog::OnGrant(Narrator::GrantChange change, const Grant& grant) {
  if (node_ == nullptr) return;
  if (polls_losses_) {
    if (change == Narrator::GrantChange::kGained) {
      PollLosses();
      held_[grant.token].Add(grant.slots);
    } else {
      held_[grant.token].Remove(grant.slots);
    }
  }
  narrator_.OnGrant(change, member_.PartitionsOf(grant).size(), grant.token);
  LookSoon();
}

void ServerLog::PollLosses() {
  for (auto& [token, slots] : held_) {
    Grant lost{{}, token};
    slots.ForEach([&](SlotId slot) {
      if (member_.TokenFor(slot) != lost.token) lost.slots.Add(slot);
    });
    if (lost.slots.Empty()) continue;
    slots.Remove(lost.slots);
    narrator_.OnGrant(Narrator::GrantChange::kLost, member_.PartitionsOf(lost).size(), token);
  }
  std::erase_if(held_, [](const auto& entry) { return entry.second.Empty(); });
}

// The pause is to stand in the log before its effects.
void ServerLog::NotePause() {
  const Instant now = ports_.now();
  if (now - tick_due_ < Narrator::kLongPause) return;
  narrator_.OnPause(now - std::exchange(tick_due_, now));
}

void ServerLog::LookSoon() {
  if (std::exchange(look_is_posted_, true)) return;
  ports_.post([this] {
    look_is_posted_ = false;
    if (node_ != nullptr) Look();
    Deliver();
  });
}

void ServerLog::Look() {
  NotePause();
  looked_at_ = ports_.now();
  const std::shared_ptr<const ClusterView> view = node_->view();
  const Gist gist{view->version(), member_.Config()->version,
                  service_.is_ready && service_.is_ready(), member_.yields(),
                  !service_.report && looked_at_ < view->grant_lease()->until()};
  if (std::exchange(gist_, gist) == gist && looked_at_ < scene_expires_)
    return narrator_.Tick(looked_at_);
  PollLosses();  // A loss changes the view, or comes with the end of the lease.
  Scene scene = MakeScene(*view);
  const bool degraded = service_.report && (scene.outline.degraded > 0 || !scene.outline.ready);
  scene_expires_ = degraded ? looked_at_ + kLifeOfDegradedScene : Instant::InfiniteFuture();
  narrator_.See(std::move(scene), looked_at_);
}

Scene ServerLog::MakeScene(const ClusterView& view) const {
  Scene scene;
  scene.self = view.self().id;
  for (const auto& node : view.nodes()) {
    const auto zone = node->details.metadata.find(NodeDetails::kZone);
    scene.members[node->id] = {AddressInLog(*node),
                               zone != node->details.metadata.end() ? zone->second : "",
                               node->health == Health::kFail};
  }
  scene.config_version = gist_.config_version;
  scene.yields = gist_.yields;
  scene.leased = gist_.leased;
  if (service_.report) {
    const ServiceReport report = service_.report();
    AddShardsToScene(report, view, scene);
    scene.outline.ready = ports_.is_ready(report);
  }
  const RecordStatus* record = view.record();
  if (record == nullptr) return scene;
  scene.admitted = record->member;
  scene.bootstrapped = may_bootstrap_ && TookPartInBootstrap(view);
  scene.cluster_id = record->cluster_id;
  scene.has_majority = record->failures_survived >= 0;
  scene.outline.voters = record->voters;
  scene.outline.controller = record->controller;
  scene.outline.at_risk = record->failures_survived == 0 &&
                          std::ranges::any_of(record->voters, [&](const NodeId& voter) {
                            return view.Find(voter)->health == Health::kFail;
                          });
  return scene;
}

}  // namespace clusterkit
