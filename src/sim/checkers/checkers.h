// What must hold at every step of a run: small classes fed with what nodes send, save and say.
//
// Each keeps what it needs of the past and writes down violations. All but Checkers know nothing
// of the simulator, so that a violation can be planted in each (tests/sim/checkers_test.cc), and
// so that they can watch nodes that run elsewhere.

#ifndef CLUSTERKIT_SRC_SIM_CHECKERS_CHECKERS_H_
#define CLUSTERKIT_SRC_SIM_CHECKERS_CHECKERS_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"
#include "clusterkit/state_store.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit::sim {

// A voter acknowledges at most one candidate of a shard in an epoch, also across restarts.
class OneVotePerEpoch : public Checker {
 public:
  OneVotePerEpoch() : Checker("one-vote-per-epoch") {}
  void OnAck(const NodeId& voter, const ShardId& shard, Epoch epoch, const NodeId& candidate);
  // An operator gave it an old state file. Returns the elections that it had voted in.
  std::vector<std::pair<ShardId, Epoch>> OnRestored(const NodeId& voter);

 private:
  std::map<std::tuple<NodeId, ShardId, Epoch>, NodeId> granted_, forgotten_;
};

// A shard has at most one winner in an epoch.
class OneWinner : public Checker {
 public:
  OneWinner() : Checker("one-winner") {}
  void OnWin(const NodeId& winner, const ShardId& shard, Epoch epoch);
  // A voter has forgotten this election, because an operator gave it an old state file.
  void OnVoteForgotten(const ShardId& shard, Epoch epoch);
  // A primary that forgets everybody may be elected by itself alone, in the shard that goes on
  // without it.
  void OnReset(const NodeId& node) { reset_.insert(node); }

 private:
  std::map<std::pair<ShardId, Epoch>, NodeId> winners_, excused_winners_;
  std::set<NodeId> reset_;
};

// What an identity has made durable never goes back: its current epoch, its config epoch as a
// primary, and its votes: each shard it voted in has a later vote, or is below the floor.
class EpochsNeverGoBack : public Checker {
 public:
  EpochsNeverGoBack() : Checker("epochs-never-go-back") {}
  void OnDurable(const PersistentState& state);
  // An operator gave it an old state file.
  void OnRestored(const NodeId& id) { marks_.erase(id); }

 private:
  struct Marks {
    Epoch current, config, floor;
    bool ledger = false;
    std::map<ShardId, Epoch> votes;
  };
  std::map<NodeId, Marks> marks_;
};

// Nothing leaves before what it rests on is durable: a vote, a candidate's epoch, a primary's
// config epoch. (The current epoch in a header promises nothing.)
class DurableBeforeSent : public Checker {
 public:
  DurableBeforeSent() : Checker("durable-before-sent") {}
  void OnDurable(const PersistentState& state);
  void OnHeader(const Header& header);
  void OnRequest(const NodeId& candidate, Epoch epoch);
  void OnAck(const NodeId& voter, const ShardId& shard, Epoch epoch, const NodeId& candidate);

 private:
  struct Durable {
    Epoch current, config;
    std::map<ShardId, VoteRecord> votes;
  };
  std::map<NodeId, Durable> durable_;
};

// In a view, a slot of somebody else moves only to a greater config epoch, unless its owner had
// stopped claiming it.
class SlotsMoveUp : public Checker {
 public:
  SlotsMoveUp() : Checker("slots-move-up") {}
  // `before`: the observer's view before the input that moved the slots; `after`: the one that
  // shows them moved.
  void OnRebound(const NodeId& observer, const SlotsRebound& rebound, const ClusterView& before,
                 const ClusterView& after);
  // An operator tells the observer that `owner` has these slots. The epochs that the observer knows
  // do not matter.
  void OnToldByOperator(const NodeId& observer, const SlotSet& slots, const NodeId& owner) {
    told_[{observer, owner}].Add(slots);
  }

 private:
  // By observer and owner, until they have moved there.
  std::map<std::pair<NodeId, NodeId>, SlotSet> told_;
};

// FAIL is concluded only from reports of a majority of voters, all heard within the validity of
// reports, or from a notice that lists such a majority. A bulletin may pass a FAIL on, if its
// sender had that FAIL when it sent a note that has arrived, and has not long taken it back.
class FailNeedsMajority : public Checker {
 public:
  FailNeedsMajority() : Checker("fail-needs-majority") {}
  // All times are the observer's.
  void OnReport(const NodeId& observer, const NodeId& reporter, const NodeId& subject,
                bool suspected, Instant now);
  void OnNotice(const NodeId& observer, const FailNotice& notice, Instant now);
  // Of quick detection. The reporter still calls the subject online, which takes no verdict back.
  void OnVerdict(const NodeId& observer, const NodeId& reporter, const NodeId& subject,
                 Instant now);
  // FAIL is concluded now, or a little earlier, from the reports that are fresh. The event may
  // follow much later: it waits for the disk.
  void OnConcluded(const NodeId& observer, const NodeId& subject, absl::Duration validity,
                   Instant now);
  // `electorates`: sets of voters, one of which it went by.
  void OnFail(const NodeId& observer, const HealthChanged& change,
              const std::vector<std::vector<NodeId>>& electorates);
  // The node has `subject` as FAIL, by its own word or by a notice that proves it.
  void OnHeld(const NodeId& observer, const NodeId& subject, Instant since);
  // The node has ceased to at `decided`, and tells so only now.
  void OnCleared(const NodeId& observer, const NodeId& subject, Instant decided, Instant now);
  // Any note about the record may hold a bulletin. No two notes have the same bytes.
  void OnMessageSent(const NodeId& sender, std::string_view note, Instant now);
  void OnMessageHeard(const NodeId& observer, const NodeId& sender, std::string_view note,
                   absl::Duration validity, Instant now);
  static bool Proves(const std::set<NodeId>& reporters,
                     const std::vector<std::vector<NodeId>>& electorates);
  // What proved a failure proves nothing of the next one. A notice of a moment ago may be of the
  // next: events wait for the disk.
  void OnOnline(const NodeId& observer, const NodeId& subject, Instant now);
  void OnStart(const NodeId& observer);  // A new process remembers no reports.

 private:
  struct Heard {
    std::map<std::pair<NodeId, NodeId>, Instant> reports;  // (subject, reporter): when.
    std::map<std::pair<NodeId, NodeId>, Instant> verdicts;
    std::map<NodeId, std::set<NodeId>> concluded;  // Subject: who was fresh then.
    struct Notice {
      Instant at;
      std::set<NodeId> reporters;
    };
    std::map<NodeId, std::vector<Notice>> notices;
    struct Held {
      Instant since, until;
      Instant renewed;  // The latest proof. OnCleared() ignores a decision that is older.
    };
    std::map<NodeId, Held> held;
    // By sender and subject: since when that sender's notes have come without the FAIL.
    std::map<NodeId, std::map<NodeId, Instant>> told;
  };
  struct Sent {
    std::vector<NodeId> failed;  // As far as its sender had told when it was sent.
    Instant at;
  };
  std::map<size_t, Sent> under_way_;  // By the hash of the note.
  std::map<NodeId, Heard> heard_;
};

// A primary may serve no longer than the lease after a moment at which it sent what a majority of
// voters answered: cut off from them, it stops.
class LeaseNeedsMajority : public Checker {
 public:
  LeaseNeedsMajority() : Checker("lease-needs-majority") {}
  // All times are the primary's. `sent`: of the ping or request that this answers.
  void OnAnswer(const NodeId& primary, const NodeId& voter, Instant sent);
  // A vote supports the winner for a round, and counts as if what it answers had been sent so much
  // earlier.
  void OnRequest(const NodeId& candidate, Epoch epoch, absl::Duration round, absl::Duration lease,
                 Instant now);
  void OnVote(const NodeId& candidate, const NodeId& voter, Epoch epoch);
  // The lease grew to `until` while the voters were one of these sets, or something between them:
  // a node goes by what it knows, which may be on its way to the disk and not published yet.
  using Voters = std::vector<NodeId>;
  void OnLease(const NodeId& primary, Instant until, const std::vector<Voters>& voters,
               absl::Duration lease, Instant now);

 private:
  struct Answers {
    std::map<NodeId, Instant> sent;
    std::map<Epoch, Instant> requests;
  };
  static std::optional<Instant> AnsweredBy(size_t majority, const NodeId& primary,
                                           const Answers& answers, const Voters& voters,
                                           Instant now);

  std::map<NodeId, Answers> answers_;
};

// No replica stands, let alone wins, that never had a complete copy.
class CandidateIsSynced : public Checker {
 public:
  CandidateIsSynced() : Checker("candidate-is-synced") {}
  // `truth`: what its data really is, not what it says.
  void OnRequest(const NodeId& candidate, Epoch epoch, const Progress& truth,
                 bool may_be_stale = false);
  void OnWin(const NodeId& candidate, Epoch epoch);

 private:
  std::map<NodeId, Epoch> incomplete_;  // In which election it stood without a complete copy.
};

// No replica stands by itself whose copy is too old. One that has not heard of its primary since it
// follows it, or since its process began, is infinitely old. A primary that came back with an old
// copy may ask any replica that has more.
class CandidateIsYoung : public Checker {
 public:
  CandidateIsYoung() : Checker("candidate-is-young") {}
  struct Copy {
    Progress progress;
    absl::Duration age;
  };
  // `own`: what its data really is, not what it says. `left`: what the primary has that asked for
  // a successor; empty: nobody asked.
  void OnStarted(const NodeId& candidate, Epoch epoch, const Copy& own, absl::Duration oldest,
                 const std::optional<Progress>& left);
  // What is allowed, and a while more: it shows only when it is saved.
  static absl::Duration Oldest(const Options& options);
};

// A voter does not vote for a candidate while it knows of a sibling that can stand and has more,
// unless it has refused for that reason for long enough: 4 rank units and a round.
class FreshestIsPreferred : public Checker {
 public:
  FreshestIsPreferred() : Checker("freshest-is-preferred") {}
  // What a voter was told of a replica's progress. `final_for`: it ends under this primary.
  void OnProgress(const NodeId& voter, const NodeId& replica, const Progress& progress,
                  std::optional<NodeId> final_for);
  void OnRefusal(const NodeId& voter, const ShardId& shard, const NodeId& primary, Instant now);
  // A request reaches the voter, whose view this is: what it knows now is what it decides by. That
  // it voted shows only when the vote is durable.
  void OnRequest(const ClusterView& view, const NodeId& candidate, const ShardId& shard,
                 const NodeId& primary, const Progress& progress);
  // `patience`: for how long it has to refuse. `now`: when the request came.
  void OnVote(const NodeId& voter, const NodeId& candidate, const ShardId& shard,
              const NodeId& primary, absl::Duration patience, Instant now);
  void OnPrimaryBack(const NodeId& voter, const NodeId& primary);
  void OnStart(const NodeId& voter);

 private:
  struct Told {
    Progress progress;
    std::optional<NodeId> final_for;
  };
  std::map<NodeId, std::map<NodeId, Told>> told_;
  // (voter, candidate): who was known to have more, in words.
  std::map<std::pair<NodeId, NodeId>, std::vector<std::string>> fresher_;
  std::map<std::tuple<NodeId, ShardId, NodeId>, Instant> first_refusal_;
};

// At no time may two nodes serve the same slot: leases of primaries that follow each other do not
// overlap. (Where hosts check ClusterView::serve_until, as they have to.)
class OneServer : public Checker {
 public:
  OneServer() : Checker("one-server") {}
  struct Server {
    NodeId node;
    SlotSet slots;
    // Of one that knows of no other voter: who failed. With a single voter nothing tells whether a
    // successor that is out of reach has won.
    std::set<NodeId> given_up = {};
  };
  // All that may serve at this moment.
  void OnServers(Instant now, const std::vector<Server>& servers);
  // These were given to somebody behind the back of who served them.
  void ExcuseSlots(const SlotSet& slots) { ExcuseSlotsAs("slots given away", slots); }
  // The same, under a name for excuses().
  void ExcuseSlotsAs(const std::string& excuse, const SlotSet& slots) {
    excused_[excuse].Add(slots);
  }
  // The views do not tell who serves these slots. The host does, and has to check that itself.
  void LeaveToHost(const SlotSet& slots) { left_to_host_.Add(slots); }
  // A clock has leapt, so a voter may take a lease for over that lasts until `end`.
  void ExcuseUntil(Instant end) { excused_until_ = end; }
  // How long any slot had two servers, as sampled.
  absl::Duration doubled() const { return doubled_; }

 private:
  bool Excused(Instant now, const Server& one, const Server& other);

  std::map<std::string, SlotSet> excused_;
  SlotSet left_to_host_;
  Instant excused_until_ = Instant::InfinitePast();
  std::set<std::pair<NodeId, NodeId>> reported_;  // As long as it lasts.
  std::optional<Instant> doubled_since_;
  absl::Duration doubled_;
};

// Gossip does not bring back a node that was forgotten, for the length of the ban.
class ForgottenStay : public Checker {
 public:
  ForgottenStay() : Checker("forgotten-stay") {}
  // All times are the observer's. `now` is when it decided so: events can wait for the disk.
  void OnForgotten(const NodeId& observer, const NodeId& node, absl::Duration ban, Instant now);
  void OnAdded(const NodeId& observer, const NodeAdded& added, Instant now);
  // A node with a record has met `node`, which then belongs to all members of that record.
  void OnInvited(const NodeId& node);
  void OnStart(const NodeId& observer);  // Bans end with the process.

 private:
  struct Ban {
    Instant since, until;
  };
  std::map<std::pair<NodeId, NodeId>, Ban> bans_;
};

// All of them on a cluster.
class Checkers {
 public:
  // What a node's data really is; null: what rests on it is not checked.
  using Truth = std::function<CandidateIsYoung::Copy(const Name&)>;

  // Both must live until the cluster is not advanced any more. Before the first node is added.
  void Attach(Cluster& cluster, Truth truth = nullptr);
  // How violations tell the time; at first, the cluster's.
  void SetTime(const Checker::TimeNow& time_now);
  // Looks at who serves now. Called at each event anyway; call it often for exact lengths.
  void Sample();
  // A line of a script (actions.h) is to be carried out, or has been and changed something. What it
  // takes a promise's ground from is not promised any more: see "What is excused" in
  // docs/internals/testing.md.
  void BeforeAction(const Command& action);
  void AfterAction(const Command& action);
  // From now on `forget` excuses nothing.
  void ReportKnownDefects() { excuses_known_defects_ = false; }

  Violations violations() const;
  std::vector<const Checker*> all() const;

  OneVotePerEpoch one_vote;
  OneWinner one_winner;
  EpochsNeverGoBack epochs;
  DurableBeforeSent durable;
  SlotsMoveUp slots;
  FailNeedsMajority fail;
  LeaseNeedsMajority lease;
  CandidateIsSynced synced;
  CandidateIsYoung young;
  FreshestIsPreferred freshest;
  OneServer one_server;
  ForgottenStay forgotten;

 private:
  std::vector<Checker*> List();
  void OnSent(const Cluster::TracedFrame& traced);
  void OnDelivered(const Cluster::TracedFrame& traced);
  void OnEvent(const Cluster::TracedEvent& traced);
  void OnElectionStarted(const Name& candidate, const ElectionStarted& started);
  void OnRestored(const PersistentState& state, uint64_t disk_identity);
  void BeforeForget(const Name& observer, const Name& subject);
  void OnVoteCast(const Name& voter, const VoteCast& vote);
  void Watch(const Name& name);

  Cluster* cluster_ = nullptr;
  Truth truth_;
  // A set of voters, and until when a node may have gone by it: a while longer than it showed it.
  struct Electorate {
    LeaseNeedsMajority::Voters voters;
    Instant until = Instant::InfiniteFuture();
  };
  // A lease has grown. It is checked when what the node knew by then is surely published.
  struct Growth {
    NodeId primary;
    Instant until, at;  // On the node's clock.
    Instant published;  // On the simulation's, like all below.
    std::vector<LeaseNeedsMajority::Voters> voters;
  };
  struct Watched {
    std::shared_ptr<const ClusterView> last, before;  // When we last looked, and what differed.
    std::vector<Electorate> electorates;              // The last is the one of `last`.
    Instant until = Instant::InfinitePast();          // The lease.
    Instant slow_until = Instant::InfinitePast();     // What it knows may be far from published.
    std::deque<Growth> growths;
  };
  std::vector<LeaseNeedsMajority::Voters> Electorates(Watched& watched) const;
  void NoteVotersWithinStep(const SlotsRebound& rebound, Watched& watched);
  void CheckLeases(const Node& node, Watched& watched, bool electorate_changed, Instant now);
  std::map<Name, Watched> watched_;

  struct Served {
    std::shared_ptr<const ClusterView> view;
    SlotSet slots;
  };
  std::map<Name, Served> served_;  // Own slots, by the last view.
  // The last request that a voter was given by a candidate.
  struct Asked {
    FailoverAuthRequest request;
    Instant at;
  };
  std::map<std::pair<NodeId, NodeId>, Asked> requests_;
  std::map<NodeId, PersistentState> saved_;  // What each node has made durable last.
  std::set<NodeId> forgotten_voters_;
  bool excuses_known_defects_ = true;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CHECKERS_CHECKERS_H_
