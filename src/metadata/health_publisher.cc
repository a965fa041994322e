#include "metadata/health_publisher.h"

#include <algorithm>

#include "absl/container/btree_set.h"
#include "metadata/pace.h"

namespace clusterkit::metadata {
namespace {

// So that a node which cannot use a bulletin yet is not asked again and again.
constexpr absl::Duration kShortestWavePause = absl::Milliseconds(20);

}  // namespace

void HealthPublisher::OnMessage(const NodeId& peer, const ControlMessage& message) {
  if (!message.subscription || !source_) return Untrack(peer);
  const Subscription& held = subscribers_[peer] = *message.subscription;
  if (!source_->HasNewsFor(held)) return;
  // A node that begins, or is in the midst of the profiles, waits for no wave.
  const bool has_members = message.raft->committed >= metadata_.applied().stamp;
  if (has_members && (!source_->HasTaken(held) || held.digest == 0)) {
    metadata_.raft_driver().Tell(peer);
  } else {
    lagging_ = true;
  }
}

void HealthPublisher::Follow() {
  const Content& content = metadata_.content();
  auto since = table_.EditedSince(std::exchange(edits_, table_.edits()));
  std::vector<NodeId> edited = since ? *std::move(since) : table_.Ids();
  if (posted_.get() != &content) {
    content.members.ForEachChange(posted_->members, [&](const Member* was, const Member* is) {
      if (was != nullptr && is != nullptr) return;
      source_->OnOtherMembers();
      if (was != nullptr) source_->Remove(was->id.node);
      if (is != nullptr) edited.push_back(is->id.node);
    });
    posted_ = metadata_.applied().content;
  }
  for (const NodeId& id : edited) {
    const KnownNode* node = table_.Find(id);
    if (node != nullptr && content.members.Find(id) != nullptr)
      source_->Post(*node, node == &self());
  }
}

void HealthPublisher::Advance(bool informs) {
  if (informs != source_.has_value()) {
    edits_ = table_.edits();
    wave_.End();
    subscribers_.clear();
    source_.reset();
    if (informs) source_.emplace(DrawMark(process_));
    posted_ = std::make_shared<Content>();
  }
  if (!informs) return;
  Follow();
  if (now_ < NextWave()) return;
  if (!wave_.under_way()) {
    waved_ = source_->changes();
    waved_at_ = now_;
    lagging_ = false;
  }
  sliced_at_ = now_;
  wave_.Step(subscribers_, [this](const NodeId& peer, const Subscription& held) {
    if (source_->HasNewsFor(held) && !table_.troubled().contains(peer))
      metadata_.raft_driver().Tell(peer);
  });
}

Instant HealthPublisher::NextWave() const {
  if (wave_.under_way()) return sliced_at_ + kSlicePause;
  if (subscribers_.empty() || (waved_ == source_->changes() && !lagging_))
    return Instant::InfiniteFuture();
  return waved_at_ + std::max(WavePause(metadata_.content()), kShortestWavePause);
}

void HealthPublisher::Complete(ControlMessage& message, const NodeId& peer) {
  const auto subscriber = subscribers_.find(peer);
  if (subscriber == subscribers_.end() || !source_->HasNewsFor(subscriber->second)) return;
  // A whole version may fill most of the frame. While a version is being applied, the source still
  // goes by the members of the one before.
  const Raft::Message& said = *message.raft;
  if (said.commit || said.proposal || message.newest || posted_ != metadata_.applied().content) {
    lagging_ = true;
    return;
  }
  message.bulletin = std::make_shared<Bulletin>(source_->Write(
      subscriber->second, table_, metadata_.applied(), options_.max_frame_bytes / 8));
}

}  // namespace clusterkit::metadata
