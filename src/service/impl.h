// A Service as a whole: what a client, the node, the leader and the replicas say meets here.

#ifndef CLUSTERKIT_SERVICE_IMPL_H_
#define CLUSTERKIT_SERVICE_IMPL_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/service/service.h"
#include "service/commit_watch.h"
#include "service/copy_feed.h"
#include "service/copy_intake.h"
#include "service/founding.h"
#include "service/restart_check.h"
#include "service/shard_copy.h"
#include "service/slot_moves.h"

namespace clusterkit {

class Service::Impl : public Transport::Handler {
 public:
  Impl(const ServiceOptions& options, StateMachine* machine, Ports ports)
      : options_(options),
        ports_(std::move(ports)),
        rng_(ports_.seed),
        copy_(machine, Draw(), options.max_log_bytes) {}

  absl::Status Start(Node* node, const Endpoint& listen);
  void Join(Founding founding);

  void Tick();
  void OnEvent(const Event& event);

  // --- requests.cc: what clients ask ----------------------------------------------------------
  struct Request {
    bool write = false;
    SlotId slot;
    std::string data;
    Safety safety = Safety::kSafe;
    Done done;
    Instant until;
  };

  void Submit(Request request);
  absl::Status MoveSlots(const SlotSet& slots, const NodeId& to);
  absl::Status CancelMove();
  absl::StatusOr<SlotSet> TakeBackSlots();
  Service::Status status() const;

  // --- links.cc: Transport::Handler -----------------------------------------------------------
  // Whoever may not speak on the bus may not read or replace the data either. See
  // Options::open_bus. The link ends with its first frame, or the next tick.
  LinkId OnAccept(const std::string& peer_host) override;
  void OnLinkUp(LinkId link) override;
  void OnLinkDown(LinkId link, LinkDownCause, const absl::Status&) override;
  void OnBadFrame(LinkId link, const absl::Status&) override { HangUp(link); }
  void OnFrame(LinkId link, std::string_view frame) override;

 private:
  struct Waiting {
    uint64_t offset = 0;  // Must be safe before the answer leaves.
    bool write = false;
    std::string answer;
    Done done;
    Instant until;
  };
  struct Upstream {
    LinkId link;
    NodeId leader;
    Endpoint address;
    CopyIntake intake;
  };

  // What lasts as long as this node is a primary.
  struct Tenure {
    std::optional<ElectionEnded> election;  // The last one that it has won.
    Instant since;                          // When it won the first one.
    RestartCheck check;
    std::map<LinkId, FollowMessage> followers;      // They wait until this node leads.
    std::optional<std::vector<NodeId>> successors;  // While it steps down.
    Instant stepped_down;
  };

  Instant Now() const { return ports_.now(); }
  std::shared_ptr<const ClusterView> View() const { return node_->view(); }
  uint64_t Draw() { return rng_.Next() | 1; }

  // Tells the host of a trouble, unless that was told a short while ago.
  void Say(const absl::Status& notice);
  bool Ready() const;
  absl::Status CheckMayMove() const;
  int CountSlotsToMove() const;

  // --- requests.cc: answers -------------------------------------------------------------------
  void Answer(Done& done, Outcome outcome);
  void Refuse(Request& request, std::string why);
  // What is longer than a frame goes in pieces. The first piece may be the first frame of its link,
  // and those are short.
  void Send(LinkId link, const CopyMessage& message);
  // Sends what has gathered, and calls back. A callback may come in again.
  void Deliver();
  void AnswerUnsafe(Waiting& waiting, const char* why);

  // False: not now.
  bool Try(Request& request);
  void Execute(Request& request);
  // Between the request and now lies a round trip, or the process was stopped. A write that all
  // copies have needs no permission: whoever was elected meanwhile has it, too.
  void Finish(Waiting& waiting, bool safe);
  // What comes together goes on together: in one message to each copy, and with one sync.
  void Soon();
  // Goes on for one turn with what takes long: clearing, catching up, snapshots.
  void Work();
  bool HasWork() const;
  // Other copies and clients are heard meanwhile.
  void Sync();
  void Later(std::function<void()> then);
  // A client may send a request before the last one was answered. So none overtakes another one
  // for the same slot.
  void Hold(Request request);
  void TryHeld();
  void GiveUpLate();

  // --- roles.cc: what the cluster says --------------------------------------------------------
  // Does what the cluster says now. Call it after each input.
  void Look();
  void Lead(const ClusterView& view);
  // Answers what is safe now, and what will not be.
  void Settle(const ClusterView& view);
  void StopLeading();
  void Follow(const ClusterView& view);

  // --- fitness.cc: whether this primary may lead ----------------------------------------------
  void OnElected(const ElectionEnded& election);
  void EndTenure();
  bool ChecksRestart() const;
  // Begins or ends to step down, as is due.
  bool FitToLead(const ClusterView& view);
  // Returns false.
  bool StepDown(std::vector<NodeId> successors);
  void WatchCommits();

  // --- joining.cc: the place of this node -----------------------------------------------------
  // What the node refuses now is tried again.
  void TakePlace();

  // --- links.cc: other nodes ------------------------------------------------------------------
  void Close(LinkId link);
  void HangUp(LinkId link);
  void EndStrangers();
  void OnFollow(LinkId link, const FollowMessage& follow);
  // A shard without slots has no log, so that it cannot take what is in one.
  void OnOffer(LinkId link, const OfferMessage& offer);
  void OnLeader(CopyMessage message, size_t bytes);
  void TakeFromLeader(const Turn& turn);
  // True: this copy is to be replaced.
  bool Disagrees();
  // The voters know the copies of a shard by the term in which they follow, so this node must have
  // heard of it itself.
  void Confirm();

  // --- roles.cc: reports to the node ----------------------------------------------------------
  Progress OwnProgress() const;
  ReplicationStatus Replication(const ClusterView& view) const;
  // Elections, handovers and new copies wait for some reports. The others can wait for a tick.
  bool NewsForNode(const ClusterView& view);
  void Report();

  const ServiceOptions options_;
  const Ports ports_;
  Rng rng_;
  ShardCopy copy_;
  Node* node_ = nullptr;  // Null before Start().
  // Version of the view, and whether this node executed writes.
  std::pair<uint64_t, bool> seen_ = {0, false};
  absl::Duration silence_;
  bool soon_ = false, confirm_due_ = false;
  bool lost_ = false;  // The node was told that the data of its slots is not here.
  uint64_t next_link_ = 1;
  bool left_ = false;  // This node has stopped, or left the cluster.
  struct Joining {
    Founding founding;
    Instant began;
    bool placed = false;
    Instant met_at = Instant::InfinitePast();
    std::optional<Instant> slots_owned_since = {};
  };
  std::optional<Joining> joining_;
  std::map<std::string, Instant> said_;  // Notices, and when each was last due.

  std::deque<Request> held_;  // Not executed.
  size_t held_bytes_ = 0;
  std::set<SlotId> held_slots_;  // Theirs, and perhaps more until the next tick.
  std::deque<Waiting> waiting_;  // Executed. Ascending by offset.
  std::vector<std::pair<Done, Outcome>> answers_;
  size_t answer_bytes_ = 0;  // Of both.
  bool answering_ = false;

  // As the leader.
  std::optional<Epoch> won_;  // The last election, unless this node has stepped down since.
  Tenure tenure_;
  CommitWatch watch_;
  std::optional<CopyFeed> feed_;
  std::optional<SlotMoves> moves_;  // As long as feed_.
  uint64_t safe_ = 0;
  uint64_t pause_ = 0;  // Not 0: the node wants no writes.
  std::map<LinkId, Instant> strangers_;
  std::map<LinkId, std::string> pieces_;  // Of messages that have not arrived as a whole.

  // As a replica.
  std::optional<Upstream> upstream_;
  std::optional<NodeId> tried_;
  Instant last_io_, last_try_ = Instant::InfinitePast();
  Epoch confirmed_term_;
  absl::Status agreement_;
  Instant distrusted_at_ = Instant::InfinitePast();
  bool diverged_ = false;  // The leader lacks records that this copy knows to be committed.
  bool awaited_ = false;  // This node is to take over as soon as it has everything.

  ReplicationStatus reported_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_IMPL_H_
