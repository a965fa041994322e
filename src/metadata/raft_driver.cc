#include "metadata/raft_driver.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "metadata/pace.h"

namespace clusterkit::metadata {
namespace {

// While a disk hangs, further states replace the last one that waits.
constexpr size_t kMostSaving = 16;

// Peers wait for a vote, and for a voter to accept a version. A commit is no promise: a node that
// forgets one learns it again, and Outbox syncs a change of the node's own role by itself.
bool IsAwaited(const Raft::State& before, const Raft::State& after) {
  const bool votes = before.accepted->HasVoter(after.self) || after.accepted->HasVoter(after.self);
  const bool looks_on = !votes && !after.vote && after.committed->content->sparse;
  if (!looks_on && (before.term != after.term || before.vote != after.vote)) return true;
  return votes && before.accepted->stamp != after.accepted->stamp;
}

}  // namespace

RaftDriver::RaftDriver(const Parts& parts, Raft::State state, bool loaded)
    : Part(parts),
      process_(parts.process),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      raft_(options_, std::move(state), now_) {
  if (loaded) return;
  outbox_.SaveFirst();
  first_save_ = outbox_.saves().next();
}

void RaftDriver::OnMessage(const Raft::Message& message) {
  uint64_t term = std::max({message.term, message.accepted.term, message.committed.term});
  if (message.proposal != nullptr) term = std::max(term, message.proposal->stamp.term);
  if (!IsPlausible(term)) return;
  raft_.OnMessage(message, now_).IgnoreError();
  Wake();
}

void RaftDriver::OnSaved() {
  const Saves& saves = outbox_.saves();
  if (first_save_ && saves.IsDurable(*first_save_)) first_save_.reset();
  for (; !saving_.empty() && saves.IsDurable(saving_.front().first); saving_.pop_front()) {
    raft_.OnSaved(std::move(saving_.front().second));
  }
  Wake();
}

void RaftDriver::FollowHealth() {
  const auto is_online = [this](const NodeId& id) {
    const KnownNode* node = table_.Find(id);
    return node != nullptr && node != &self() && !node->far && node->health == Health::kOnline;
  };
  const auto edited = table_.EditedSince(std::exchange(edits_, table_.edits()));
  if (!edited || !changed_ || changed_->size() > table_.near_count()) {
    changed_.reset();
    online_ = table_.Near();
    std::erase_if(online_, std::not_fn(is_online));
    return;
  }
  for (const NodeId& id : *edited) {
    const auto place = std::ranges::lower_bound(online_, id);
    const bool listed = place != online_.end() && *place == id;
    if (listed == is_online(id)) continue;
    changed_->push_back(id);
    if (listed) {
      online_.erase(place);
    } else {
      online_.insert(place, id);
    }
  }
}

void RaftDriver::Advance() {
  if (const uint64_t version = View().version(); std::exchange(view_version_, version) != version) {
    FollowHealth();
    Wake();
  }
  const bool wave_due = now_ >= NextWave();
  if (wave_due) Wake();
  if (!durable() || process_.gone || !std::exchange(awake_, false)) return;
  // A node whose host hangs is silent, and must not stay the controller.
  if (HostIsStalled()) raft_.Resign(now_);
  const Content& content = *state().committed->content;
  std::vector<NodeId> on_probation;  // Such a voter would resign as soon as it had won.
  for (const MemberId& voter : state().committed->voters) {
    if (content.IsOnProbation(voter.node)) on_probation.push_back(voter.node);
  }
  raft_.SetStandLast(std::move(on_probation));
  // Messages that were lost are repeated in a wave, too.
  const bool begins =
      !raft_.in_wave() &&
      (wave_due || now_ >= waved_at_ + std::max(WavePause(content), options_.RankUnit()));
  const bool wave = begins || wave_due;
  Raft::Decision decision = raft_.Advance(
      {online_, now_, /*piggybacks=*/true, changed_ ? &*changed_ : nullptr, content.sparse, wave},
      process_.rng);
  changed_.emplace();
  if (wave) sliced_at_ = now_;
  if (begins) {
    waved_at_ = now_;
    waved_ = state().committed->stamp;
  }
  if (decision.save) {
    const Raft::State& before = saving_.empty() ? raft_.durable() : saving_.back().second;
    if (IsAwaited(before, *decision.save)) {
      outbox_.SaveFirst();
    } else {
      outbox_.SaveSoon();
    }
    const bool same_save = !saving_.empty() && saving_.back().first == outbox_.saves().next();
    if (same_save || saving_.size() == kMostSaving) saving_.pop_back();
    saving_.emplace_back(outbox_.saves().next(), *std::move(decision.save));
  }
  for (const auto& [peer, message] : decision.messages) Tell(peer);
}

Raft::Message RaftDriver::MessageTo(const NodeId& peer) const {
  if (durable()) return raft_.MessageTo(peer);
  Raft::Message blank;
  blank.cluster = state().committed->cluster;
  blank.from = state().self;
  return blank;
}

void RaftDriver::TellVoters() {
  for (const MemberId& voter : state().committed->voters) Tell(voter.node);
  if (const std::optional<NodeId> controller = raft_.controller()) Tell(*controller);
}

void RaftDriver::Flush() {
  for (const NodeId& peer : std::exchange(due_, {})) {
    Link* link = HostIsStalled() ? nullptr : connections_.Any(peer);
    if (link != nullptr) heartbeats_.Send(*link, Heartbeat::Kind::kPong, 0);
  }
}

Instant RaftDriver::NextWave() const {
  if (raft_.in_wave()) return sliced_at_ + kSlicePause;
  const Version& committed = *state().committed;
  const bool due = committed.content->sparse && committed.stamp != waved_ &&
                   raft_.role() == Raft::Role::kController;
  return due ? waved_at_ + WavePause(*committed.content) : Instant::InfiniteFuture();
}

bool RaftDriver::AtRest() const {
  return raft_.controller() && state().accepted->stamp == state().committed->stamp;
}

}  // namespace clusterkit::metadata
