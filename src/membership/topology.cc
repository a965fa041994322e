#include "membership/topology.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "membership/job.h"

namespace clusterkit {

const std::shared_ptr<const ClusterView>& Topology::View() {
  const Job::OwnData data = job_->data();
  const bool awaits_copy =
      table_.self().role == Role::kReplica && !data.replication.progress.synced;
  const bool current =
      view_ != nullptr && !table_.view_outdated() && view_->state() == serving_.state() &&
      view_->down_reason() == serving_.reason() && view_->data_missing() == data.missing &&
      lease_ == serving_.lease().get() && &view_->open_slots() == data.open_slots.get() &&
      &view_->copies() == data.copies.get() && view_->record() == record_.get() &&
      view_->awaits_copy() == awaits_copy;
  if (current) return view_;
  lease_ = serving_.lease().get();
  view_ = table_.BuildView(
      ++version_, {serving_.state(), serving_.reason(), data.missing,
                   options_.allow_reads_when_down, serving_.lease(), data.open_slots, data.copies,
                   record_, serving_.grant_lease(), awaits_copy});
  return view_;
}

std::shared_ptr<const ClusterView> Topology::Publish() {
  if (View() == published_) return nullptr;
  published_ = view_;
  return view_;
}

std::optional<NodeId> Topology::ShardHead() const {
  return table_.self().role == Role::kPrimary ? std::optional<NodeId>(table_.self_id())
                                              : table_.self().primary;
}

Epoch Topology::ShownConfigEpoch() const {
  std::optional<NodeId> head = ShardHead();
  return head ? table_.ConfigEpochOf(*head) : Epoch{};
}

Epoch Topology::GreatestEpoch() const {
  Epoch greatest = epoch_.value();
  for (const NodeId& id : table_.Ids()) greatest = std::max(greatest, table_.ConfigEpochOf(id));
  return greatest;
}

// Unlike in Redis, having the greatest epoch is not enough, because another primary may share it.
bool Topology::OwnEpochIsUniqueMaximum() const {
  const Epoch mine = table_.self().config_epoch;
  if (mine.value == 0 || mine != GreatestEpoch()) return false;
  const std::vector<NodeId> peers = table_.Peers();
  return std::none_of(peers.begin(), peers.end(), [&](const NodeId& id) {
    return table_.Find(id)->role == Role::kPrimary && table_.ConfigEpochOf(id) == mine;
  });
}

}  // namespace clusterkit
