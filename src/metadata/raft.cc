#include "metadata/raft.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/check.h"
#include "base/visits.h"
#include "health/thresholds.h"

namespace clusterkit::metadata {
namespace {

int64_t RankOf(const Raft::State& state) {
  const VoterList& voters = state.accepted->voters;
  return std::ranges::lower_bound(voters, state.self) - voters.begin();
}

// The voters take the terms in turn. A voter whose state went back in time can vote twice in a
// term, and two controllers of one term would give one stamp to versions that never become one
// again.
uint64_t NextOwnTerm(const Raft::State& state) {
  const uint64_t voters = state.accepted->voters.size();
  const uint64_t next = state.term + 1;
  return next + (static_cast<uint64_t>(RankOf(state)) + voters - (next - 1) % voters) % voters;
}

}  // namespace

Raft::Raft(const Options& options, State state, Instant now)
    : options_(&options), state_(std::move(state)), durable_(state_), rests_until_(now) {
  CLUSTERKIT_CHECK(state_.accepted != nullptr && state_.committed != nullptr);
  // Voters that start together stand one after the other.
  rests_until_ = now + options.RankUnit() * RankOf(state_);
}

// --- What peers say ------------------------------------------------------------------------------

absl::Status Raft::OnMessage(const Message& message, Instant now) {
  if (message.cluster != state_.accepted->cluster) {
    return absl::FailedPreconditionError(
        "the peer belongs to another cluster: reset one of the two nodes");
  }
  // The term comes first, because the rest is judged by it.
  AdoptTerm(message.term);
  const NodeId& from = message.from.node;
  Peer& peer = peers_[from];
  touched_.insert(from);
  if (peer.id != message.from) peer = {message.from, {}, {}};
  peer.accepted = std::max(peer.accepted, message.accepted);
  peer.committed = std::max(peer.committed, message.committed);
  const bool has_asked = std::exchange(peer.asks_pre_vote, message.role == Role::kPreCandidate);
  const bool same_round = std::exchange(peer.round, message.round) == message.round;
  // A new request for pre-votes is answered at once, also by a node that asks for them itself.
  if (!(has_asked && same_round) && peer.asks_pre_vote) peer.due = true;
  if (peer.asks_pre_vote) asking_.insert(from);
  const bool stood = role_ == Role::kCandidate;
  TakeVersions(message);
  // A rival has won in an earlier term, and this node's term will depose that rival. If both stood
  // again, the same could happen again and again.
  if (stood && role_ != Role::kCandidate) rests_until_ = round_ends_;
  // A peer that leads or stands repeats its message until it has an answer.
  const bool waits = message.role == Role::kController ? message.proposal || message.commit
                                                       : message.role != Role::kFollower;
  if (waits && role_ == Role::kFollower) peer.due = true;
  if (message.term != state_.term) return absl::OkStatus();

  if (message.role == Role::kController) {
    controller_ = from;
    controller_heard_ = now;
    lost_rounds_ = 0;
    rests_until_ = now;  // A voter rests so that an election can end, and this one has ended.
    Become(Role::kFollower);
  } else if (controller_ == from && message.role != Role::kCandidate) {
    // The controller has resigned or restarted. A candidate's message would predate its win. All
    // voters get this message at about the same time, so short turns keep them apart.
    DropController(now, std::min(options_->RankUnit(), health::kTick));
  }
  if (message.role == Role::kCandidate) ConsiderVote(message, now);
  // A pre-vote for an earlier round may be older than the present controller.
  const bool current = message.answered_round == round_;
  const bool supports =
      role_ == Role::kPreCandidate ? message.pre_vote && current : message.vote == state_.self;
  if (supports) supporters_.insert(message.from);
  return absl::OkStatus();
}

void Raft::AdoptTerm(uint64_t term) {
  if (term <= state_.term) return;
  state_.term = term;
  state_.vote.reset();
  unsaved_ = true;
  controller_.reset();
  Become(Role::kFollower);
}

void Raft::TakeVersions(const Message& message) {
  const VersionPtr commit =
      message.committed == state_.accepted->stamp ? state_.accepted : message.commit;
  if (commit != nullptr && commit->stamp > state_.committed->stamp) {
    AdoptTerm(commit->stamp.term);
    if (commit->stamp >= state_.accepted->stamp) Accept(commit);
    state_.committed = commit;
    unsaved_ = true;
  }
  // A node that the list does not name could not stand with that version, and would refuse its
  // vote to all nodes that can.
  const VersionPtr& proposal = message.proposal;
  if (proposal != nullptr && proposal->stamp.term == state_.term &&
      proposal->stamp > state_.accepted->stamp && proposal->HasVoter(state_.self)) {
    Accept(proposal);
  }
}

void Raft::Accept(VersionPtr version) {
  // The votes of a candidate were asked for by another list.
  if (version->stamp != state_.accepted->stamp) Become(Role::kFollower);
  state_.accepted = std::move(version);
  unsaved_ = true;
}

// A node votes even if its own list lacks it: the candidate may have a later list.
void Raft::ConsiderVote(const Message& message, Instant now) {
  if (state_.vote || message.accepted < state_.accepted->stamp) return;
  state_.vote = message.from;
  unsaved_ = true;
  Become(Role::kFollower);
  rests_until_ = now + options_->RoundLength();
  // A voter that has resigned may soon be the only one with the newest version. It yields for just
  // one more round, in which a third voter can stand if the winner resigns too.
  yields_until_ = std::min(yields_until_, rests_until_);
}

void Raft::OnSaved(State state) {
  durable_ = std::move(state);
  if (controller_) Tell(*controller_);
  if (durable_.vote) Tell(durable_.vote->node);
  // A request for pre-votes or votes can leave only when its term is durable.
  if (role_ == Role::kPreCandidate || role_ == Role::kCandidate) TellAll();
}

// --- Roles ---------------------------------------------------------------------------------------

Raft::Decision Raft::Advance(const Situation& situation, Rng& rng) {
  FollowOnline(situation);
  if (controller_ && (!peers_.contains(*controller_) ||
                      situation.now - controller_heard_ > options_->node_timeout)) {
    DropController(situation.now, options_->RankUnit());
  }
  if (role_ != Role::kController) Campaign(situation, rng);
  if (role_ == Role::kController) Control(situation.now);

  Decision decision;
  if (std::exchange(unsaved_, false)) decision.save = state_;
  WriteNotes(situation, decision);
  touched_.clear();
  return decision;
}

// The voters stand one `turn` after the other, in the order of the list. If they stood at once,
// each could win and be deposed by the next.
void Raft::DropController(Instant now, absl::Duration turn) {
  const auto place = [this](const MemberId& member_id) {
    return std::pair(std::ranges::contains(stand_last_, member_id.node), member_id);
  };
  const auto precedes = [&](const MemberId& member_id) {
    return place(member_id) < place(state_.self) && member_id.node != *controller_ &&
           peers_.contains(member_id.node);
  };
  const auto rank = std::ranges::count_if(state_.accepted->voters, precedes);
  rests_until_ = std::max(rests_until_, now + turn * rank);
  controller_.reset();
  absl::erase_if(asking_, [this](const NodeId& id) { return !peers_.at(id).asks_pre_vote; });
  for (const NodeId& id : asking_) Tell(id);
}

void Raft::FollowOnline(const Situation& situation) {
  const auto follow = [&](const NodeId& id) {
    if (std::ranges::binary_search(situation.online, id)) {
      peers_.try_emplace(id, Peer{{id}, {}, {}});
    } else {
      peers_.erase(id);
      asking_.erase(id);
    }
  };
  if (situation.changed != nullptr) {
    for (const NodeId& id : *situation.changed) follow(id);
    for (const NodeId& id : touched_) follow(id);
    return;
  }
  CountVisits(peers_.size());
  std::vector<NodeId> changed;
  auto known = peers_.begin();
  for (const NodeId& id : situation.online) {
    for (; known != peers_.end() && known->first < id; ++known) changed.push_back(known->first);
    if (known != peers_.end() && known->first == id) {
      ++known;
    } else {
      changed.push_back(id);
    }
  }
  for (; known != peers_.end(); ++known) changed.push_back(known->first);
  for (const NodeId& id : changed) follow(id);
}

void Raft::WriteNotes(const Situation& situation, Decision& decision) {
  const auto write = [&](const NodeId& id, Peer& peer, bool repeats) {
    const absl::Duration pause = Lags(peer) ? options_->RankUnit() : options_->PingInterval() / 2;
    const bool news = std::exchange(peer.news, news_) != news_;
    if (!std::exchange(peer.due, false) && !news && (!repeats || situation.now - peer.told < pause))
      return;
    peer.told = situation.now;
    decision.messages.emplace_back(id, MessageFor(peer));
  };
  const bool repeats = role_ != Role::kFollower || !situation.piggybacks;
  if (!situation.sparse || role_ != Role::kController) wave_.End();
  if (!situation.sparse) {
    CountVisits(peers_.size());
    for (auto& [id, peer] : peers_) write(id, peer, repeats);
    return;
  }
  // A node that this one has answered may stand by a later list of voters.
  absl::btree_set<NodeId> urgent;
  if (role_ != Role::kController) urgent = touched_;
  if (controller_) urgent.insert(*controller_);
  if (durable_.vote) urgent.insert(durable_.vote->node);
  for (const Version* version : {state_.accepted.get(), state_.committed.get()}) {
    for (const MemberId& voter : version->voters) urgent.insert(voter.node);
  }
  for (const NodeId& id : urgent) {
    if (const auto peer = peers_.find(id); peer != peers_.end()) write(id, peer->second, repeats);
  }
  if (role_ != Role::kController || !situation.wave) return;
  wave_.Step(peers_,
             [&](const NodeId& id, Peer& peer) { write(id, peer, /*repeats=*/Lags(peer)); });
}

void Raft::Campaign(const Situation& situation, Rng& rng) {
  if (controller_ || !state_.accepted->HasVoter(state_.self)) return;
  // A node that cannot dial may still get votes. It would win, give up at once, and win again.
  if (!IsMajorityOnline()) return Become(Role::kFollower);
  const Instant now = situation.now;
  const auto supports = [this](const MemberId& id) {
    if (id != state_.self) return supporters_.contains(id);
    return role_ == Role::kPreCandidate || durable_.term == state_.term;
  };
  // Slow disks make slow votes, so each lost round is followed by a longer one.
  const absl::Duration round = options_->RoundLength() * (1 << lost_rounds_);
  if (role_ == Role::kCandidate && now >= round_ends_) {
    lost_rounds_ = std::min(lost_rounds_ + 1, 3);
    rests_until_ = now + rng.Between(absl::ZeroDuration(), round);
    Become(Role::kFollower);
  }
  if (role_ == Role::kFollower && now >= std::max(rests_until_, yields_until_)) {
    Become(Role::kPreCandidate);
    pre_votes_expire_ = now + options_->RankUnit();
  }
  // By now the next voter may have stood and won. A link that has been down delivers an old
  // pre-vote just before that news, but the answer to a new request comes after the news. The new
  // round does not expire, so that no delay of the network can prevent an election.
  if (role_ == Role::kPreCandidate && now > pre_votes_expire_ && IsMajority(supports)) {
    Become(Role::kFollower);
    Become(Role::kPreCandidate);
    pre_votes_expire_ = Instant::InfiniteFuture();
  }
  if (role_ == Role::kPreCandidate && IsMajority(supports)) {
    AdoptTerm(NextOwnTerm(state_));
    state_.vote = state_.self;
    round_ends_ = now + round;
    Become(Role::kCandidate);
  }
  if (role_ != Role::kCandidate || durable_.term != state_.term || !IsMajority(supports)) return;
  lost_rounds_ = 0;
  round_ends_ = now;
  Become(Role::kController);
  // The first version of a term keeps the list. Its commit voids changes that earlier controllers
  // have begun.
  Publish(state_.accepted->voters, state_.accepted->content);
}

void Raft::Control(Instant now) {
  const auto has_accepted = [this](const MemberId& id) {
    if (id == state_.self) return durable_.accepted->stamp == state_.accepted->stamp;
    const auto peer = peers_.find(id.node);
    return peer != peers_.end() && peer->second.id == id &&
           peer->second.accepted == state_.accepted->stamp;
  };
  if (state_.accepted != state_.committed && IsMajority(has_accepted)) {
    state_.committed = state_.accepted;
    unsaved_ = true;
    TellAll();
  }
  const auto but_for_own_disk = [&](const MemberId& id) {
    return id == state_.self || has_accepted(id);
  };
  if (state_.accepted == state_.committed) {
    proposed_at_.reset();
  } else if (!proposed_at_ || !IsMajority(but_for_own_disk) ||
             state_.accepted->voters.size() == 1) {
    proposed_at_ = proposed_at_.value_or(now);
    others_done_at_ = now;
  } else if (now - others_done_at_ >=
                 options_->StallTimeout() + (others_done_at_ - *proposed_at_) &&
             now - resigned_at_ >= health::kTimeoutsToRetry * options_->node_timeout) {
    // The longer the other disks took, the longer this one may take: all disks may be slow. If no
    // other voter does better, this one returns soon, and stays.
    resigned_at_ = now;
    yields_until_ = now + 2 * options_->RoundLength();
    return Become(Role::kFollower);
  }
  // Voters that still hear this node would otherwise refuse their pre-votes to a better one.
  if (!IsMajorityOnline()) Become(Role::kFollower);
}

bool Raft::IsMajorityOnline() const {
  return IsMajority(
      [this](const MemberId& id) { return id == state_.self || peers_.contains(id.node); });
}

void Raft::Propose(VoterList voters, std::shared_ptr<const Content> content) {
  CLUSTERKIT_CHECK(MayPropose() && std::ranges::is_sorted(voters));
  CLUSTERKIT_CHECK(voters.Has(state_.self) && voters.MayFollow(state_.accepted->voters));
  Publish(std::move(voters), std::move(content));
}

// The version leaves before it is durable here. A controller that restarts never controls the same
// term again, so it cannot make another version with this stamp.
void Raft::Publish(VoterList voters, std::shared_ptr<const Content> content) {
  const Version& last = *state_.accepted;
  state_.accepted = std::make_shared<const Version>(Version{
      last.cluster, {state_.term, last.stamp.number + 1}, std::move(voters), std::move(content)});
  proposed_at_.reset();
  unsaved_ = true;
  TellAll();
}

void Raft::Resign(Instant now) {
  if (role_ != Role::kController) return;
  yields_until_ = now + options_->node_timeout;
  Become(Role::kFollower);
}

// Pre-votes still cross a link that loses packets. If this node stood at once, it would win the
// leadership back, or depose its successor.
void Raft::StepDown(Instant now) {
  if (role_ != Role::kController) return;
  yields_until_ = now + options_->StallTimeout();
  Become(Role::kFollower);
}

void Raft::Become(Role role) {
  if (std::exchange(role_, role) == role) return;
  supporters_.clear();
  if (role == Role::kPreCandidate) ++round_;
  TellAll();
}

bool Raft::IsMajority(absl::FunctionRef<bool(const MemberId&)> counts) const {
  return state_.accepted->voters.IsQuorum(counts);
}

// --- What this node says -------------------------------------------------------------------------

Stamp Raft::AcceptedBy(const MemberId& peer) const {
  const auto found = peers_.find(peer.node);
  return found != peers_.end() && found->second.id == peer ? found->second.accepted : Stamp();
}

std::optional<MemberId> Raft::UpToDate(const NodeId& peer) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end() || found->second.accepted < state_.committed->stamp)
    return std::nullopt;
  return found->second.id;
}

std::optional<MemberId> Raft::Informed(const NodeId& peer) const {
  const auto found = peers_.find(peer);
  // While commits follow each other closely, no wave brings the last one in time.
  constexpr uint64_t kRecent = 64;
  if (found == peers_.end() || found->second.committed == Stamp() ||
      found->second.committed.number + kRecent < state_.committed->stamp.number) {
    return std::nullopt;
  }
  return found->second.id;
}

bool Raft::IsBehind() const {
  return std::ranges::any_of(
      peers_, [this](const auto& peer) { return peer.second.committed > state_.committed->stamp; });
}

// Whether this node waits for the peer.
bool Raft::Lags(const Peer& peer) const {
  const bool votes = state_.accepted->HasVoter(peer.id);
  if (role_ != Role::kController) return role_ != Role::kFollower && votes;
  return peer.committed < state_.committed->stamp ||
         (votes && peer.accepted < state_.accepted->stamp);
}

Raft::Message Raft::MessageTo(const NodeId& peer) const {
  const auto found = peers_.find(peer);
  return MessageFor(found != peers_.end() ? found->second : Peer{{peer}, {}, {}});
}

Raft::Message Raft::MessageFor(const Peer& peer) const {
  Message message;
  message.cluster = state_.accepted->cluster;
  message.from = state_.self;
  message.term = durable_.term;
  // A role belongs to a term, and counts only once that term is durable.
  message.role = durable_.term == state_.term ? role_ : Role::kFollower;
  message.vote = durable_.vote;
  message.pre_vote = peer.asks_pre_vote && !controller_ && role_ != Role::kController &&
                     peer.accepted >= state_.accepted->stamp;
  message.round = round_;
  message.answered_round = peer.round;
  message.accepted = durable_.accepted->stamp;
  message.committed = state_.committed->stamp;
  const bool lacks = state_.accepted->HasVoter(peer.id) && peer.accepted < state_.accepted->stamp;
  if (role_ == Role::kController && lacks) message.proposal = state_.accepted;
  if (peer.committed < message.committed && peer.accepted != message.committed)
    message.commit = state_.committed;
  return message;
}

void Raft::Tell(const NodeId& peer) {
  if (const auto found = peers_.find(peer); found != peers_.end()) found->second.due = true;
}

}  // namespace clusterkit::metadata
