// Who is alive: PFAIL from this node's own observation, FAIL from a majority of voters.

#ifndef CLUSTERKIT_FAILURE_DETECTOR_H_
#define CLUSTERKIT_FAILURE_DETECTOR_H_

#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Observations in, health changes out; the caller applies them to its view and passes that view
// in again. Thread-compatible. Spec: "Failure detection".
class FailureDetector {
 public:
  explicit FailureDetector(const Options& options) : options_(&options) {}  // Outlives this.

  // Starts and ends the observation of a peer. Untracked peers are ignored everywhere.
  void Track(const NodeId& peer, Instant now);
  void Untrack(const NodeId& peer);

  // --- Own observation -----------------------------------------------------------------------
  void OnPingSent(const NodeId& peer, Instant now);  // Keeps an older outstanding ping.
  void OnHeard(const NodeId& peer, Instant now);     // Any message that came from it directly.
  void OnPong(const NodeId& peer, Instant now);      // An answer to our ping.
  // The same as OnHeard, from the run of the peer that has this Hello::incarnation.
  void OnHeardFrom(const NodeId& peer, uint64_t process, Instant now);
  // Some process of the peer has begun a link, so the end of earlier links proves nothing.
  void OnHello(const NodeId& peer);
  // A link of ours to it completed; the evidence against it is void.
  void OnLinkUp(const NodeId& peer);
  // This node votes in the place of another from now on. That node may have heard anybody until
  // now, and confirmed its lease. So everybody who is not known to be dead counts as heard for
  // MayServeFor.
  void OnVoteTakenOver(Instant now) { vote_taken_over_ = now; }
  // A completed link was broken by the peer (not by us, not by a timeout).
  void OnBrokenByPeer(const NodeId& peer, Instant now);
  // The peer's system has closed a link of `process`, which would have said goodbye or reset that
  // link if it could still hold a lease. Counts only if no other process of the peer can hold one.
  void OnClosedByPeer(const NodeId& peer, uint64_t process, Instant now);
  // The address of the broken link refused a connection. Counts after OnBrokenByPeer, once per
  // 50 ms.
  void OnRefused(const NodeId& peer, Instant now);

  // --- Others' observation -------------------------------------------------------------------
  // From a voter, directly or by gossip.
  void OnReport(const NodeId& reporter, const NodeId& subject, bool suspected, Instant now);
  // For a voter, the subject was answering or not FAIL at that time. After that word, a FAIL that
  // has lasted a node_timeout falls back to PFAIL, unless a majority still reports the subject. So
  // a cut link does not keep a failure alive that is over for the other nodes.
  void OnAnsweredElsewhere(const NodeId& subject, Instant when);
  // A majority has failed a subject anew that is still FAIL here. Those answers are void.
  void OnFailedAgain(const NodeId& subject);
  // The voters have changed. Reports of a node that lost its vote are void, also if that node votes
  // again later: it does not take them back any more. `voters`: ascending.
  void OnVoters(const std::vector<NodeId>& voters);
  // Whether the notice proves FAIL: its reporters include a quorum of the voters of `view`.
  bool Proves(const ClusterView& view, const FailNotice& notice) const;

  // --- Conclusions ---------------------------------------------------------------------------
  // Changes for one subject, or for all. At most one step each: online -> PFAIL -> FAIL, or back.
  // `hold_fail`: a vote for the subject's shard may still count, so its FAIL is not cleared yet.
  std::optional<HealthChanged> Evaluate(const ClusterView& view, const NodeId& subject,
                                        bool hold_fail, Instant now);
  // Peers that owe an answer, or broke their link: of all those who are online, only they can
  // become PFAIL by the mere passing of time.
  std::vector<NodeId> Doubtful() const { return {doubtful_.begin(), doubtful_.end()}; }
  bool HasDoubts() const { return !doubtful_.empty(); }
  // The caller believed a FailNotice.
  void OnFailedByNotice(const NodeId& subject, Instant now);

  // --- Figures -------------------------------------------------------------------------------
  // Unexpired reports of others that count in `view`.
  std::vector<NodeId> Reporters(const ClusterView& view, const NodeId& subject, Instant now) const;
  // Since the subject failed here, it answered one of our pings.
  bool AnsweredSinceFail(const NodeId& peer) const;
  // What we said to a peer may still extend its lease: we heard it directly within node_timeout,
  // and its process is not known to be gone. For how long yet, if it stays silent; zero: no.
  absl::Duration MayServeFor(const NodeId& peer, Instant now) const;
  // OnClosedByPeer has counted, and the peer has begun no link since.
  bool HasClosed(const NodeId& peer) const;
  // It has closed, and its address has refused two connections since. No lease of it is in use.
  bool ProcessGone(const NodeId& peer) const;
  std::optional<Instant> PingOutstandingSince(const NodeId& peer) const;
  std::optional<Instant> LastPong(const NodeId& peer) const;
  std::optional<Instant> LastHeard(const NodeId& peer) const;
  size_t tracked() const { return peers_.size(); }
  // Nothing is remembered of other nodes than the known ones, and those in doubt are listed.
  bool IsConsistent(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  struct Peer {
    Instant heard;  // Or tracked since.
    std::optional<Instant> pong;
    std::optional<Instant> ping_sent;  // Outstanding.
    std::optional<Instant> failed_at;
    Instant answered_elsewhere = Instant::InfinitePast();
    bool broken = false;  // By the peer; no link has completed since.
    int refusals = 0;
    Instant last_refusal = Instant::InfinitePast();
    uint64_t process = 0;                           // That was heard last.
    Instant other_heard = Instant::InfinitePast();  // From an earlier one that has not closed.
    uint64_t closed = 0;                            // The last process that has closed a link.
    std::optional<int> refusals_since_close;        // Empty: a link has begun since.
    bool InDoubt() const { return ping_sent.has_value() || broken; }
  };
  using Reports = absl::btree_map<NodeId, Instant>;  // At most one per voter that reported.

  void FollowDoubt(const NodeId& id, const Peer& peer);
  bool CrashEvidence(const Peer& peer, Instant now) const;
  bool Silent(const Peer& peer, Instant now) const;
  bool MajorityMisses(const ClusterView& view, const NodeId& subject, Instant now) const;

  const Options* options_;
  Instant vote_taken_over_ = Instant::InfinitePast();
  absl::btree_map<NodeId, Peer> peers_;
  absl::btree_set<NodeId> doubtful_;  // Those of peers_ that are InDoubt().
  // By subject; none is empty. Apart from the peers, because a tenth of all nodes is reported to be
  // well with each heartbeat, and mostly there is nothing to retract.
  absl::btree_map<NodeId, Reports> reports_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_FAILURE_DETECTOR_H_
