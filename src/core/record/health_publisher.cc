#include "core/record/health_publisher.h"

#include <algorithm>

#include "absl/container/btree_set.h"
#include "core/record/pace.h"

namespace clusterkit::record {
namespace {

// So that a node which cannot use a bulletin yet is not asked again and again.
constexpr absl::Duration kShortestWavePause = absl::Milliseconds(20);

}  // namespace

void HealthPublisher::OnNote(const NodeId& peer, const Note& note) {
  if (!note.subscription || !board_) return Untrack(peer);
  const Subscription& held = subscribers_[peer] = *note.subscription;
  if (!board_->HasNewsFor(held)) return;
  // A node that begins, or is in the midst of the profiles, waits for no wave.
  const bool has_members = note.consensus->committed >= metadata_.applied().stamp;
  if (has_members && (!board_->HasTaken(held) || held.digest == 0)) {
    metadata_.agreement().Tell(peer);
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
      board_->OnOtherMembers();
      if (was != nullptr) board_->Remove(was->seat.node);
      if (is != nullptr) edited.push_back(is->seat.node);
    });
    posted_ = metadata_.applied().content;
  }
  for (const NodeId& id : edited) {
    const KnownNode* node = table_.Find(id);
    if (node != nullptr && content.members.Find(id) != nullptr)
      board_->Post(*node, node == &self());
  }
}

void HealthPublisher::Advance(bool informs) {
  if (informs != board_.has_value()) {
    edits_ = table_.edits();
    wave_.End();
    subscribers_.clear();
    board_.reset();
    if (informs) board_.emplace(DrawMark(process_));
    posted_ = std::make_shared<Content>();
  }
  if (!informs) return;
  Follow();
  if (now_ < NextWave()) return;
  if (!wave_.under_way()) {
    waved_ = board_->changes();
    waved_at_ = now_;
    lagging_ = false;
  }
  sliced_at_ = now_;
  wave_.Step(subscribers_, [this](const NodeId& peer, const Subscription& held) {
    if (board_->HasNewsFor(held) && !table_.troubled().contains(peer))
      metadata_.agreement().Tell(peer);
  });
}

Instant HealthPublisher::NextWave() const {
  if (wave_.under_way()) return sliced_at_ + kSlicePause;
  if (subscribers_.empty() || (waved_ == board_->changes() && !lagging_))
    return Instant::InfiniteFuture();
  return waved_at_ + std::max(WavePause(metadata_.content()), kShortestWavePause);
}

void HealthPublisher::Complete(Note& note, const NodeId& peer) {
  const auto subscriber = subscribers_.find(peer);
  if (subscriber == subscribers_.end() || !board_->HasNewsFor(subscriber->second)) return;
  // A whole version may fill most of the frame. While a version is being applied, the board still
  // goes by the members of the one before.
  const Consensus::Note& said = *note.consensus;
  if (said.commit || said.proposal || note.newest || posted_ != metadata_.applied().content) {
    lagging_ = true;
    return;
  }
  note.bulletin = std::make_shared<Bulletin>(
      board_->Write(subscriber->second, table_, metadata_.applied(), options_.max_frame_bytes / 8));
}

}  // namespace clusterkit::record
