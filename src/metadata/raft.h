// Metadata: one small value that says who the members are and who owns which slots, replicated by
// Raft.
//
// A few members are voters. They elect a leader, which this project calls the controller. The
// metadata is so small that each log entry holds all of it, and is called a version. A new version
// therefore supersedes all earlier ones, and the log is only its newest entry: there is no log
// matching, compaction or snapshot. Nodes that do not vote are learners, and receive committed
// versions.
//
// For the same reason there is only one kind of message, which describes the state of its sender,
// and travels on the ordinary heartbeats. Messages may be lost, repeated and reordered. A message
// tells only of terms, votes and accepted versions that are durable, so no message waits for a
// disk.
//
// content.h defines the value, controller/ chooses each next version, and lease_promises.h makes it
// safe to serve by a version.

#ifndef CLUSTERKIT_METADATA_RAFT_H_
#define CLUSTERKIT_METADATA_RAFT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/sweep.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "clusterkit/time.h"
#include "metadata/version.h"

namespace clusterkit::metadata {

// Raft with pre-votes. The voters change one at a time, or one is swapped for another by joint
// consensus.
//
// Thread-compatible. Models: consensus.pml and pre_votes.pml in verification/.
class Raft {
 public:
  enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kController };

  // What has to outlast a restart.
  struct State {
    MemberId self;
    uint64_t term = 0;
    std::optional<MemberId> vote;    // In that term.
    VersionPtr accepted, committed;  // Never null. `accepted` is not the older one.
  };
  // The state of a node that founds a cluster with this version, or joins one that has committed
  // it.
  static State Join(const MemberId& self, const VersionPtr& committed) {
    return {self, committed->stamp.term, std::nullopt, committed, committed};
  }

  struct Message {
    uint64_t cluster = 0;
    MemberId from;
    uint64_t term = 0;
    Role role = Role::kFollower;
    std::optional<MemberId> vote;
    bool pre_vote = false;  // The sender would vote for the receiver in the next term.
    Stamp accepted, committed;
    // Whole versions, if the receiver seems to lack them. Only a controller sends a proposal.
    VersionPtr proposal, commit;
    uint64_t round = 0;           // Of the sender's request for pre-votes.
    uint64_t answered_round = 0;  // The receiver's round that `pre_vote` answers.
  };

  // `options` outlives this. `state` is durable.
  Raft(const Options& options, State state, Instant now);

  // Makes the node that made the first version the controller of that version's term. REQUIRES: the
  // node has not run with this cluster id before.
  void Found() { Become(Role::kController); }

  // FailedPrecondition: the sender belongs to another cluster, and the message has had no effect.
  absl::Status OnMessage(const Message& message, Instant now);
  // The peer has given up the metadata.
  void Untrack(const NodeId& peer) {
    peers_.erase(peer);
    asking_.erase(peer);
    touched_.insert(peer);
  }
  // If the peer is the controller, it is to be replaced, though it stays online.
  void OnResigned(const NodeId& peer) {
    if (controller_ == peer) controller_heard_ = Instant::InfinitePast();
  }
  // These voters stand after the others when the controller is lost.
  void SetStandLast(std::vector<NodeId> voters) { stand_last_ = std::move(voters); }
  // A state that Advance() has named is durable. Saves end in the order in which they were named.
  void OnSaved(State state);

  struct Situation {
    // The members of the cluster that the failure detector takes for alive, without this node. At
    // most Options::max_nodes, ascending. What is known of other nodes is dropped.
    const std::vector<NodeId>& online;
    Instant now;
    // The caller sends MessageTo() with each ping, so a follower need not repeat its messages.
    bool piggybacks = false;
    // The nodes in which `online` may differ from the call before. Null: any. With both this and
    // `sparse`, a call does not take longer for more members.
    const std::vector<NodeId>* changed = nullptr;
    // Only the controller tells anything unasked to nodes that do not vote, and only in a `wave`.
    // Each call with `wave` reaches a slice of the nodes: see in_wave().
    bool sparse = false, wave = false;
  };
  struct Decision {
    std::optional<State> save;  // To be synced.
    std::vector<std::pair<NodeId, Message>> messages;
  };
  // Call it after each of the other calls, and at least once in each Options::RankUnit().
  Decision Advance(const Situation& situation, Rng& rng);

  Message MessageTo(const NodeId& peer) const;

  // --- The controller --------------------------------------------------------------------------
  // This node is the controller, and has committed all its versions, also the first of its term.
  bool MayPropose() const {
    return role_ == Role::kController && state_.accepted == state_.committed;
  }
  // Begins to replicate the next version. REQUIRES: MayPropose(); `voters` has this node, and may
  // follow the present list.
  void Propose(VoterList voters, std::shared_ptr<const Content> content);
  // Lets another voter take over, as before this node is removed from the list.
  void Resign(Instant now);
  // The same for a controller that hears no majority. That node yields only briefly, because it may
  // be the only one with the newest version.
  void StepDown(Instant now);
  // The newest version that an online peer has told to have accepted with this id.
  Stamp AcceptedBy(const MemberId& peer) const;
  // The id of an online peer whose messages show that it holds the newest committed version.
  std::optional<MemberId> UpToDate(const NodeId& peer) const;
  // The same for a peer that has a recent commit, saved or not.
  std::optional<MemberId> Informed(const NodeId& peer) const;

  bool IsBehind() const;                              // An online peer has told of a later commit.
  bool in_wave() const { return wave_.under_way(); }  // The last wave has not reached all nodes.
  Role role() const { return role_; }
  const State& state() const { return state_; }
  const State& durable() const { return durable_; }
  std::optional<NodeId> controller() const {
    return role_ == Role::kController ? std::optional(state_.self.node) : controller_;
  }

 private:
  // The latest that a peer has said. Terms and stamps never fall within one storage id.
  struct Peer {
    MemberId id;
    Stamp accepted, committed;
    bool asks_pre_vote = false;
    bool due = true;  // This node has news for the peer.
    Instant told = Instant::InfinitePast();
    uint64_t news = 0;   // `news_` at that time.
    uint64_t round = 0;  // Message::round.
  };

  void AdoptTerm(uint64_t term);
  void TakeVersions(const Message& message);
  void Accept(VersionPtr version);
  void ConsiderVote(const Message& message, Instant now);
  void DropController(Instant now, absl::Duration turn);
  void FollowOnline(const Situation& situation);
  void WriteNotes(const Situation& situation, Decision& decision);
  void Campaign(const Situation& situation, Rng& rng);
  void Control(Instant now);
  void Publish(VoterList voters, std::shared_ptr<const Content> content);
  void Become(Role role);
  bool IsMajority(absl::FunctionRef<bool(const MemberId&)> counts) const;
  bool IsMajorityOnline() const;
  bool Lags(const Peer& peer) const;
  Message MessageFor(const Peer& peer) const;
  void TellAll() { ++news_; }
  void Tell(const NodeId& peer);

  const Options* options_;
  State state_, durable_;
  bool unsaved_ = false;
  Role role_ = Role::kFollower;
  std::optional<NodeId> controller_;  // Another node, while it seems to control this term.
  Instant controller_heard_;
  absl::btree_set<MemberId> supporters_;           // Their pre-votes or votes, as the role says.
  Instant rests_until_;                            // This node does not stand before.
  Instant resigned_at_ = Instant::InfinitePast();  // For its slow disk.
  Instant round_ends_ = Instant::InfinitePast();   // Of the last candidacy.
  uint64_t round_ = 0;                             // Message::round.
  // After this time, a majority of pre-votes only begins a second round.
  Instant pre_votes_expire_;
  int lost_rounds_ = 0;
  Instant yields_until_ = Instant::InfinitePast();  // The end of the rest after a resignation.
  // Of the controller's version that is not committed: since when, and until when other voters had
  // their part in the wait.
  std::optional<Instant> proposed_at_;
  Instant others_done_at_;
  std::vector<NodeId> stand_last_;
  absl::btree_map<NodeId, Peer> peers_;
  absl::btree_set<NodeId> asking_;  // The peers that may have `asks_pre_vote`.
  uint64_t news_ = 0;               // Counts the news for all peers.
  Sweep<NodeId> wave_;
  absl::btree_set<NodeId> touched_;  // Heard or dropped since the last Advance().
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_RAFT_H_
