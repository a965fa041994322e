#include "sim/pods/orchestrator.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/pods/process.h"

namespace clusterkit::sim {

// A pod that is terminating counts for nothing, so its successor starts beside it.
void Orchestrator::Reconcile() {
  std::vector<Pod*> old, current;
  for (Pod* pod : world_.Living(app_)) {
    if (!pod->terminating) (pod->number < first_of_revision_ ? old : current).push_back(pod);
  }
  const auto take_any = [this](std::vector<Pod*>& pods) -> Pod& {
    std::swap(pods[world_.rng().Below(pods.size())], pods.back());
    Pod& pod = *pods.back();
    pods.pop_back();
    return pod;
  };
  while (std::ssize(current) > replicas_) Delete(take_any(current), grace_);
  const auto ready = std::ranges::count_if(current, [this](Pod* pod) { return IsAvailable(*pod); });
  while (!old.empty() && ready + std::ssize(old) > replicas_ - strategy_.unavailable)
    Delete(take_any(old), grace_);
  if (world_.now() < creates_from_) return;
  const auto wanted = std::min<int64_t>(replicas_, replicas_ + strategy_.surge - std::ssize(old));
  for (auto count = std::ssize(current); count < wanted; ++count) Create();
}

bool Orchestrator::IsAvailable(const Pod& pod) const {
  return hooks_.is_ready(pod) || world_.now() - pod.created_at >= strategy_.wait;
}

bool Orchestrator::IsDone() const {
  const std::vector<Pod*>& pods = world_.Living(app_);
  return std::ssize(pods) == replicas_ && std::ranges::all_of(pods, [this](const Pod* pod) {
           return !pod->terminating && pod->number >= first_of_revision_;
         });
}

void Orchestrator::Create() {
  Pod& pod = world_.Create(app_);
  if (!to_restore_.empty()) {
    const Volume& volume = to_restore_.front();
    world_.Trace(pod.name, "gets the snapshot of " + volume.of->name);
    pod.machine->disk().Restore(volume.state, volume.identity);
    to_restore_.pop_front();
  }
  const absl::Duration delay = world_.rng().Between({}, world_.setup().start);
  world_.After(delay, [this, &pod] { world_.Start(pod); });
}

void Orchestrator::Scale(int replicas, absl::Duration grace) {
  replicas_ = replicas;
  grace_ = grace;
}

void Orchestrator::RollOut(const Strategy& strategy, absl::Duration grace) {
  strategy_ = strategy;
  grace_ = grace;
  first_of_revision_ = world_.pods().size();
}

void Orchestrator::Hesitate(absl::Duration time) {
  creates_from_ = std::max(creates_from_, world_.now() + time);
}

void Orchestrator::Delete(Pod& pod, absl::Duration grace) {
  if (std::exchange(pod.terminating, true)) return;
  if (!pod.Runs()) return End(pod, /*in_good_order=*/false);
  world_.Trace(pod.name, "gets SIGTERM");
  deleted_at_[&pod] = world_.now();
  pod.process->Terminate();
  world_.After(grace, [this, &pod] {
    if (!pod.Runs()) return;
    world_.Trace(pod.name, "gets SIGKILL");
    End(pod, /*in_good_order=*/false);
  });
}

void Orchestrator::OnExit(Pod& pod) {
  if (!pod.terminating) return world_.Break("members-run", pod.name + " has ended by itself");
  world_.Trace(pod.name, "exits");
  // A member cannot pass its vote on while a fault keeps it from the others.
  const auto hindered = [&](const Pod* one) { return one->troubled_until >= deleted_at_.at(&pod); };
  End(pod, std::ranges::none_of(world_.Living(app_), hindered));
}

// The kernel of the pod outlasts its process for a moment, and tells the peers.
void Orchestrator::End(Pod& pod, bool in_good_order) {
  pod.machine->Crash(/*lose_unsynced=*/false, /*host_gone=*/false);
  if (!in_good_order) hooks_.on_death(pod);
  world_.After(world_.rng().Between({}, absl::Milliseconds(500)), [this, &pod] {
    if (!pod.exists) return;
    world_.Remove(pod);
    world_.Unlist(pod);
  });
}

void Orchestrator::Lose(Pod& pod, absl::Duration listed) {
  if (pod.Runs() || !pod.terminating) hooks_.on_death(pod);
  world_.Remove(pod);
  world_.After(listed, [this, &pod] { world_.Unlist(pod); });
}

void Orchestrator::Crash(Pod& pod, absl::Duration down, bool power) {
  if (!pod.Runs()) return;
  world_.Trace(pod.name, power ? "loses its power" : "is killed");
  pod.machine->Crash(/*lose_unsynced=*/power, /*host_gone=*/power);
  if (pod.terminating) return End(pod, /*in_good_order=*/false);
  world_.Trouble(pod, down);
  world_.After(down, [this, &pod] { world_.Start(pod); });
}

void Orchestrator::Snapshot() {
  snapshots_.clear();
  for (Pod* pod : world_.Living(app_)) {
    const Disk& disk = pod->machine->disk();
    if (pod->Runs() && disk.durable())
      snapshots_.push_back({pod, *disk.durable(), disk.Identity()});
  }
}

bool Orchestrator::RestoreAll(bool same_identity) {
  if (snapshots_.empty()) return false;
  for (Pod* pod : std::vector(world_.Living(app_))) Lose(*pod, absl::ZeroDuration());
  to_restore_.assign(snapshots_.begin(), snapshots_.end());
  for (Volume& volume : to_restore_) {
    if (!same_identity) volume.identity.reset();
  }
  replicas_ = static_cast<int>(snapshots_.size());
  return true;
}

bool Orchestrator::RestoreOne(bool same_identity) {
  std::vector<const Volume*> usable;
  for (const Volume& volume : snapshots_) {
    if (volume.of->Runs() && !volume.of->terminating) usable.push_back(&volume);
  }
  if (usable.empty()) return false;
  const Volume& volume = *usable[world_.rng().Below(usable.size())];
  Pod& pod = *volume.of;
  Crash(pod, absl::Seconds(1), /*power=*/false);
  hooks_.on_death(pod);
  world_.Trace(pod.name, "gets its snapshot");
  pod.machine->disk().Restore(volume.state, same_identity ? volume.identity : std::nullopt);
  return true;
}

}  // namespace clusterkit::sim
