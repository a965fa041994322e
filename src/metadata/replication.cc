#include "metadata/replication.h"

#include <algorithm>
#include <memory>

namespace clusterkit::metadata {
namespace {

constexpr size_t kMostDifferences = 8;

}  // namespace

void MetadataReplication::Remember() {
  const Raft::State& state = metadata_.raft_driver().state();
  const std::pair stamps(state.committed->stamp, state.accepted->stamp);
  if (std::exchange(remembered_, stamps) == stamps) return;
  size_t most = state.committed->content->sparse ? kKeptIfSparse : kKeptInMesh;
  if (state.accepted->HasVoter(state.self)) most = kKeptByVoter;
  history_.Remember(state.committed->content, most);
  history_.Remember(state.accepted->content, most);
  differences_.clear();
}

const Content* MetadataReplication::Find(uint64_t mark) const {
  if (mark == 0) return nullptr;
  const Raft::State& state = metadata_.raft_driver().state();
  for (const Content* own : {state.committed->content.get(), state.accepted->content.get()}) {
    if (own->mark == mark) return own;
  }
  return history_.Find(mark);
}

// --- Receiving -----------------------------------------------------------------------------------

bool MetadataReplication::Unpack(ControlMessage& message) {
  const Raft::State& state = metadata_.raft_driver().state();
  if (!message.raft || message.raft->cluster != state.committed->cluster) return true;
  Raft::Message& said = *message.raft;
  const auto unpack = [&](const DifferencePtr& difference, VersionPtr& version) {
    if (difference == nullptr) return true;
    const Content* base = Find(difference->base);
    if (base == nullptr && said.commit != nullptr && said.commit->content->mark == difference->base)
      base = said.commit->content.get();
    if (base == nullptr) return true;  // The next message of this node names other contents.
    // Several peers bring the same news.
    for (const VersionPtr& own : {state.committed, state.accepted}) {
      const Version& told = difference->changed;
      if (told.content == nullptr || told.content->mark == 0) continue;
      if (own->stamp != told.stamp || own->content->mark != told.content->mark) continue;
      version = own;
      return true;
    }
    version = Add(*base, *difference, &metadata_.index());
    return version != nullptr && version->cluster == said.cluster;
  };
  return unpack(message.commit, said.commit) && unpack(message.proposal, said.proposal) &&
         unpack(message.newest_changes, message.newest) &&
         (said.commit == nullptr || said.commit->stamp == said.committed);
}

MetadataReplication::Held MetadataReplication::HeldBy(const ControlMessage& message) const {
  // A node without metadata cannot ask.
  if (!message.report) return {0, 0, message.knows_receiver};
  if (message.raft->cluster != metadata_.applied().cluster) return {0, 0, message.wants_whole};
  return {message.holds_committed, message.holds_accepted, message.wants_whole};
}

bool MetadataReplication::NeedsWhole(const ControlMessage& message) {
  const Raft::Message& said = *message.raft;
  const Raft::State& state = metadata_.raft_driver().state();
  if (said.cluster != state.committed->cluster) {
    const Generation& generation = state.committed->content->generation;
    return said.cluster != generation.parent || said.committed > generation.base;
  }
  if (metadata_.recovering() && message.newest == nullptr) return true;
  const bool behind = said.committed > state.committed->stamp && said.commit == nullptr;
  if (said.role == Raft::Role::kController)
    return behind || said.accepted > std::max(state.accepted->stamp, said.committed);
  if (!behind) return false;
  // The controller remembers more than other peers, and may yet send a difference.
  if (!behind_ || behind_->first != state.committed->stamp)
    behind_ = {state.committed->stamp, now_};
  return now_ - behind_->second >= options_.RoundLength();
}

void MetadataReplication::OnMessage(const NodeId& peer, const ControlMessage& message) {
  const Held held = HeldBy(message);
  const bool first = held_.insert_or_assign(peer, held).second;
  const bool withheld = metadata_.content().sparse || metadata_.applied().voters.swap;
  if (!message.report) return;
  // The first messages on a link cross, and neither sender knows yet what the other lacks.
  const bool lags = message.raft->cluster == metadata_.applied().cluster &&
                    message.raft->committed < metadata_.applied().stamp;
  // The peer goes on sending differences from a forgotten content until it hears of another.
  const bool skipped = message.commit != nullptr && message.raft->commit == nullptr &&
                       message.raft->committed > metadata_.raft_driver().state().committed->stamp;
  if (held.wants_whole || skipped || (withheld && first && lags))
    metadata_.raft_driver().Tell(peer);
  if (asked_ && asked_->first == peer && !message.withholds) asked_.reset();
  if (asked_ && now_ - asked_->second < options_.RoundLength()) return;
  asked_.reset();
  if (!message.withholds || !NeedsWhole(message)) return;
  asked_ = {peer, now_};
  request_sent_ = false;
  metadata_.raft_driver().Tell(peer);
}

// --- Sending -------------------------------------------------------------------------------------

DifferencePtr MetadataReplication::DifferenceOf(const VersionPtr& version, const Content& base) {
  for (const DifferencePtr& made : differences_) {
    if (made->base == base.mark && made->changed.stamp == version->stamp) return made;
  }
  if (differences_.size() == kMostDifferences) differences_.pop_back();
  return differences_.emplace_front(std::make_shared<Difference>(Subtract(*version, base)));
}

void MetadataReplication::Pack(ControlMessage& message, const NodeId& peer,
                               const ControlMessage* stranger) {
  const Raft::State& state = metadata_.raft_driver().state();
  message.holds_committed = state.committed->content->mark;
  if (state.accepted->content->mark != message.holds_committed)
    message.holds_accepted = state.accepted->content->mark;
  message.wants_whole = asked_ && asked_->first == peer && !std::exchange(request_sent_, true);
  Held held;
  const auto known = held_.find(peer);
  if (stranger != nullptr) {
    held = HeldBy(*stranger);
    held.wants_whole = true;  // This node keeps no state about it, and so hears no request.
  } else if (known != held_.end()) {
    held = known->second;
  }
  const Content* base = Find(held.accepted);
  if (base == nullptr) base = Find(held.committed);
  bool sent_whole = false;
  const auto pack = [&](VersionPtr& version, DifferencePtr& difference) {
    if (version == nullptr) return;
    const bool is_too_large =
        base == nullptr && version->content->sparse && (sent_whole || !held.wants_whole);
    // A peer that is yet to be refused for its release would save the version without the swap.
    const bool is_unheard = version->voters.swap && stranger == nullptr && known == held_.end();
    if (is_too_large || is_unheard) {
      version = nullptr;
      message.withholds = true;
    } else if (base != nullptr) {
      difference = DifferenceOf(std::exchange(version, nullptr), *base);
    } else {
      sent_whole = true;
    }
  };
  VersionPtr& commit = message.raft->commit;
  pack(commit, message.commit);
  if (commit != nullptr && commit->content->sparse && commit->content->mark != 0)
    base = commit->content.get();
  pack(message.raft->proposal, message.proposal);
  pack(message.newest, message.newest_changes);
  if (sent_whole && known != held_.end()) known->second.wants_whole = false;
}

}  // namespace clusterkit::metadata
