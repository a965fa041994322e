#include "service/hosted/node_report.h"

#include <memory>
#include <string>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "engine/hosted/hosting.h"
#include "model/disk_space.h"
#include "node/internals.h"
#include "service/hosted/zone_rules.h"

namespace clusterkit {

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
  NodeInternals::ReportHosting(context_.node(), std::make_shared<record::HostReport>(*sent_));
}

// Until the metadata has the pause this node keeps it. A request lapses, or a node that was cut off
// would undo what an operator has said since.
void NodeReport::PauseCluster(bool paused) {
  if (context_.started())
    pause_request_ = {paused, context_.Now() + context_.node().options().HandshakeTimeout()};
  paused_ = paused;
}

void NodeReport::FollowPause(const record::Content* content) {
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

void NodeReport::FollowSlowNodes(const record::Content& content) {
  const NodeId self = context_.node().view()->self().id;
  for (const record::SlowNode& slow : context_.lags().OnProbations(content.slow, self)) {
    const record::Member* member = content.Find(slow.node);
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

void NodeReport::Send(std::vector<record::ReplicaReport> replicas) {
  if (!sent_) return;
  const std::optional<bool> pause =
      pause_request_ ? std::optional(pause_request_->first) : std::nullopt;
  std::vector<record::LagReport> lag_reports = context_.lags().Report();
  const bool isolated = !record::LinksToMajority(*context_.View());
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
  NodeInternals::ReportHosting(context_.node(), std::make_shared<record::HostReport>(*sent_));
}

}  // namespace clusterkit
