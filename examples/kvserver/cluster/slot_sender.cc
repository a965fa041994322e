#include "kvserver/cluster/slot_sender.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "clusterkit/routing.h"
#include "kvserver/cluster/cluster_host.h"
#include "kvserver/cluster/migrator.h"
#include "kvserver/server/log.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

using clusterkit::NodeId;
using clusterkit::NodeView;
using clusterkit::SlotId;
using clusterkit::SlotMigration;
using clusterkit::SlotSet;

// Writes to these wait while they travel, so there are not many.
constexpr size_t kKeysAtATime = 100;
// Without any progress.
constexpr int64_t kTimeoutMs = 1000;
constexpr uint64_t kRetryWhileStillMs = 10;  // While the data must stand still.
constexpr uint64_t kRetryAfterFailureMs = 100;

}  // namespace

SlotSender::SlotSender(ClusterHost& cluster)
    : cluster_(cluster), step_(cluster.server().loop(), [this] { Step(); }) {}

void SlotSender::OnDue(const clusterkit::SlotTransferDue& due) {
  due.slots.ForEach([&](SlotId slot) {
    due_[slot] = {due.number, due.target, opened_here_.Contains(slot)};
  });
  Step();
}

void SlotSender::OnMarks(const clusterkit::SlotMigrationChanged& changed) {
  if (!changed.mark) {
    opened_here_.Remove(changed.slots);
  } else if (changed.cause == clusterkit::SlotMigrationChanged::Cause::kMove) {
    opened_here_.Add(changed.slots);
  }
  changed.slots.ForEach([&](SlotId slot) {
    const auto found = due_.find(slot);
    if (found == due_.end()) return;
    const bool still_due = changed.mark && changed.mark->direction == SlotMigration::kExporting &&
                           changed.mark->peer == found->second.target;
    if (still_due) return;
    due_.erase(found);
    if (wanted_ != nullptr) *wanted_ = false;
  });
}

void SlotSender::OnEnded() {
  due_.clear();
  if (wanted_ != nullptr) *wanted_ = false;
}

void SlotSender::Step() {
  if (wanted_ != nullptr) return;
  ReportEmptySlots();
  if (due_.empty()) return;
  Batch batch = NextBatch();
  if (batch.keys.empty()) return step_.Start(kRetryWhileStillMs, 0);
  Send(std::move(batch));
}

bool SlotSender::InDoubt(std::string_view key) const {
  return in_doubt_.contains(key) && due_.contains(clusterkit::SlotForKey(key));
}

void SlotSender::ReportEmptySlots() {
  SlotSet doubtful;
  for (const std::string& key : in_doubt_) doubtful.Add(clusterkit::SlotForKey(key));
  std::map<uint64_t, SlotSet> empty;
  for (auto next = due_.begin(); next != due_.end();) {
    const auto slot = next++;
    if (doubtful.Contains(slot->first)) continue;
    if (cluster_.server().keyspace().CountInSlot(slot->first) > 0) continue;
    empty[slot->second.number].Add(slot->first);
    due_.erase(slot);
  }
  for (const auto& [number, slots] : empty) cluster_.ReportSlotsTransferred(number, slots);
}

SlotSender::Batch SlotSender::NextBatch() {
  Server& server = cluster_.server();
  // Who may have been replaced must not send old values to where its successor sends new ones.
  if (!cluster_.ServesUnder() || server.pause().active()) return {};
  Batch batch;
  for (const std::string& key : std::exchange(in_doubt_, {})) {
    const auto slot = due_.find(clusterkit::SlotForKey(key));
    if (slot == due_.end()) continue;
    batch.target = slot->second.target;
    batch.keys.push_back(key);
  }
  batch.repeated = batch.replace = !batch.keys.empty();
  if (batch.repeated) return batch;
  batch.target = due_.begin()->second.target;
  batch.replace = due_.begin()->second.opened_here;
  for (const auto& [slot, transfer] : due_) {
    const bool alike = transfer.target == batch.target && transfer.opened_here == batch.replace;
    if (batch.keys.size() >= kKeysAtATime || !alike) break;
    server.keyspace().ForEachInSlot(slot, kKeysAtATime - batch.keys.size(), [&](Entry& entry) {
      batch.keys.emplace_back(entry.key());
    });
  }
  return batch;
}

// Without `replace` a key that the target has is deleted here as if it had been sent.
void SlotSender::Send(Batch batch) {
  const NodeView* node = cluster_.view().Find(batch.target);
  const clusterkit::Endpoint to = node == nullptr ? clusterkit::Endpoint() : node->client;
  const Config& config = cluster_.server().config();
  MigrateRequest request;
  request.host = to.host;
  request.port = absl::StrCat(to.port);
  request.node_id = batch.target.ToHex();
  request.timeout_ms = kTimeoutMs;
  request.replace = batch.replace;
  request.delete_missing = batch.repeated;
  request.busy_is_sent = !batch.replace;
  if (!config.masteruser.empty()) request.user = config.masteruser;
  if (!config.masterauth.empty()) request.password = config.masterauth;
  request.keys = batch.keys;
  under_way_ = std::move(batch.keys);
  wanted_ = std::make_shared<bool>(true);
  request.wanted = wanted_;
  cluster_.server().executor().migrator()->Send(
      std::move(request), [this](const std::string& error) { OnSent(error); });
}

// What was under way when a transfer failed may be there as well, and may change here, or go, until
// it is sent again.
void SlotSender::OnSent(const std::string& error) {
  const bool sure = error.empty() && *wanted_;
  wanted_.reset();
  if (!sure) in_doubt_.insert(under_way_.begin(), under_way_.end());
  under_way_.clear();
  if (!std::exchange(failing_, !error.empty()) && failing_) {
    Log(LogLevel::kWarning,
        absl::StrCat("Sending the keys of moving slots fails, and is repeated: ", error));
  }
  step_.Start(failing_ ? kRetryAfterFailureMs : 0, 0);
}

}  // namespace kv
