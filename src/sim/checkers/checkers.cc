// Connects the checkers to a simulated cluster, and decides what is excused.
//
// A promise is waived only after a step that removes its premise:
// - `restore` excuses what the old file lacks: a vote, an in-sync set, or that the node gave slots
//   up. The excuse covers the slots concerned, and no safe write under a later set. A node's own
//   current file excuses nothing.
// - A taint, `overrule`, `failover anyway`, and a takeover in a damaged cluster excuse the earlier
//   safe writes of that shard, until a later primary has made them safe again.
// - `import`, `addslots`, `bind`, `failover force` and `takeover` do not stop the old owner. For
//   those slots, double service is measured instead of reported.
// - A Service decides by its log who serves a moving slot, so client histories replace `one-server`
//   there.
// - `one-server` is also waived for one node timeout after a clock leap, and for a single voter
//   that is cut off from its successor.
// - After `wipe`, `damage`, `restore`, `readdress`, `addslots`, `delslots`, `forget` and `reset`, a
//   simulated operator may repair a cluster without cluster metadata up to five times.
// - With a slow disk, a lease may rest on any set of voters that the node published within ten
//   seconds.
// - Fast writes may be lost if the successor never received them, if their primary restarted
//   without them, or in a forced failover.
//
// With cluster metadata, no command and no restored file excuses double service. A file that is
// restored in place excuses a second winner of the elections that it lacks. When the faults end,
// the hosts introduce nodes that are no members, and give spare nodes to shards that lack copies;
// that is no repair. The operator runs `recover` only if the disks show that a majority of the
// voters is gone, or all in-sync copies of the shards in the plan. In a shard without an in-sync
// set the operator forces the failover of a replica whose data is too old, if its primary is gone
// for good. The operator also resets the nodes of a second cluster that the script has made. The
// excuses are `taint`, `overrule`, `two clusters` and `all members lost`. For `forgotten-stay`, an
// invitation at any node with metadata undoes a `forget`, as does a switch that a majority made
// without hearing of the `forget`. A lost replica may stay a member while its shard lacks copies.
//
// Clusters without metadata have two further excuses, which a script turns off with
// `excuse-known-defects=off`. By `known defect: forget`, two nodes serve the slots of a forgotten
// primary, or any slot once two voters are forgotten. campaign/known_limits.h has the other one.

#include "sim/checkers/checkers.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "metadata/control_message.h"
#include "sim/checkers/restored_file.h"

namespace clusterkit::sim {

namespace {

// What a node knows is published when it is durable: soon, unless its disk is slow.
constexpr absl::Duration kQuickDisk = absl::Milliseconds(5);
constexpr absl::Duration kSoon = absl::Milliseconds(50);
constexpr absl::Duration kNotSoon = absl::Seconds(10);

absl::Duration Patience(const Options& options) {
  return options.RankUnit() * 4 + options.RoundLength();
}

const std::string* NoteIn(const Message& message) {
  const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
  if (heartbeat == nullptr || heartbeat->record.empty()) return nullptr;
  return metadata::IsProbe(heartbeat->record) ? nullptr : &heartbeat->record;
}

}  // namespace

void Checkers::Attach(Cluster& cluster, Truth truth) {
  cluster_ = &cluster;
  truth_ = std::move(truth);
  SetTime([&cluster] { return absl::FormatDuration(cluster.now().since_origin); });
  cluster.AddFrameSink([this](const Cluster::TracedFrame& traced) {
    OnSent(traced);
    return true;
  });
  cluster.AddDeliverySink([this](const Cluster::TracedFrame& traced) { OnDelivered(traced); });
  cluster.AddEventSink([this](const Cluster::TracedEvent& traced) { OnEvent(traced); });
  cluster.AddSaveSink([this](Instant, const Name&, const PersistentState& state) {
    epochs.OnDurable(state);
    durable.OnDurable(state);
    saved_.insert_or_assign(state.self, state);
  });
  cluster.AddStartSink([this](const Name& name) {
    const NodeId& id = cluster_->IdOf(name);
    fail.OnStart(id);
    const std::shared_ptr<const ClusterView> first = cluster_->node(name).view();
    for (const auto& node : first->nodes()) {
      if (node->health == Health::kFail) fail.OnHeld(id, node->id, cluster_->LocalNow(name));
    }
    freshest.OnStart(id);
    forgotten.OnStart(id);
    watched_.erase(name);
    // What it begins with, it need not save again.
    if (const std::optional<PersistentState> disk = cluster_->DiskOf(name)) {
      durable.OnDurable(*disk);
    }
  });
}

void Checkers::SetTime(const Checker::TimeNow& time_now) {
  const auto name_of = [this](const NodeId& id) { return cluster_->NameOf(id); };
  for (Checker* checker : List()) checker->SetNames(name_of, time_now);
}

void Checkers::Sample() {
  std::vector<OneServer::Server> servers;
  SlotSet all;
  bool overlap = false;
  for (const Name& name : cluster_->names()) {
    // A stopped one does not serve, but may go on at any time.
    if (!cluster_->Running(name)) continue;
    std::shared_ptr<const ClusterView> view = cluster_->node(name).view();
    if (view->self().role != Role::kPrimary || view->state() != ClusterState::kOk) continue;
    if (view->data_missing() || view->serve_until() <= cluster_->LocalNow(name)) continue;
    Served& served = served_[name];
    if (served.view != view) {
      served.slots = view->slots().SlotsOf(view->self().id);
      // Of a slot that it gives away it serves the keys that it still holds: none, by the time the
      // other end takes the slot.
      for (const OpenSlots::Group& group : view->open_slots().Groups()) {
        if (group.mark.direction == SlotMigration::kExporting) served.slots.Remove(group.slots);
      }
      served.view = std::move(view);
    }
    overlap = overlap || all.Intersects(served.slots);
    all.Add(served.slots);
    servers.push_back({served.view->self().id, served.slots});
  }
  // Most of the time there is nothing to compare one by one.
  if (!overlap) servers.clear();
  for (OneServer::Server& server : servers) {
    const ClusterView& view = *served_[cluster_->NameOf(server.node)].view;
    if (view.voters().size() > 1) continue;
    for (const auto& node : view.nodes()) {
      if (node->health == Health::kFail) server.given_up.insert(node->id);
    }
  }
  one_server.OnServers(cluster_->now(), servers);
}

void Checkers::BeforeAction(const Command& action) {
  const std::string& name = action.name();
  // The record orders commands, so that no command makes two nodes serve a slot.
  const std::vector<Name> names = cluster_->names();
  const bool at_node = !action.words().empty() &&
                       std::ranges::count(names, action.words()[0]) > 0 &&
                       cluster_->Running(action.words()[0]);
  if (at_node && cluster_->node(action.words()[0]).view()->record() != nullptr) return;
  if (name == "forget" && action.words().size() > 1) {
    BeforeForget(action.words()[0], action.words()[1]);
  }
  if (name == "import" || name == "addslots" || name == "bind") {
    const absl::StatusOr<std::string> text = action.Word(1, "slots");
    const absl::StatusOr<SlotSet> slots = text.ok() ? ParseSlots(*text) : text.status();
    if (slots.ok()) one_server.ExcuseSlots(*slots);
    if (slots.ok()) {
      const Name& owner = action.words()[name == "bind" ? 2 : 0];
      this->slots.OnToldByOperator(cluster_->IdOf(action.words()[0]), *slots,
                                   cluster_->IdOf(owner));
    }
  }
  if (name == "failover" && (action.HasWord("force") || action.HasWord("takeover"))) {
    // The old primary is not asked, and serves until it hears of this or its lease ends.
    const Name& replica = action.words()[0];
    if (!cluster_->Running(replica)) return;
    const auto view = cluster_->node(replica).view();
    if (!view->self().primary) return;
    const NodeId primary = *view->self().primary;
    // Behind a cut link, the replica learns of its primary's newest slots only from the voters.
    SlotSet served, of_others;
    for (const Name& other : names) {
      if (!cluster_->Running(other)) continue;
      const NodeId id = cluster_->IdOf(other);
      (id == primary ? served : of_others).Add(cluster_->node(other).view()->slots().SlotsOf(id));
    }
    served.Remove(of_others);
    served.Add(view->slots().SlotsOf(primary));
    one_server.ExcuseSlotsAs("forced failover", served);
  }
}

void Checkers::BeforeForget(const Name& observer, const Name& subject) {
  static constexpr char kExcuse[] = "known defect: forget";
  const std::vector<Name> names = cluster_->names();
  if (!excuses_known_defects_ || !cluster_->Running(observer) || observer == subject) return;
  if (std::ranges::find(names, subject) == names.end()) return;
  const auto view = cluster_->node(observer).view();
  const NodeId id = cluster_->IdOf(subject);
  // With the node, the observer forgets the lease that it has confirmed to it.
  one_server.ExcuseSlotsAs(kExcuse, view->slots().SlotsOf(id));
  // A majority of all voters but one still meets each majority of all. Without two it may not.
  if (view->IsVoter(id)) forgotten_voters_.insert(id);
  if (forgotten_voters_.size() > 1) {
    one_server.ExcuseSlotsAs(kExcuse, SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}}));
  }
}

void Checkers::AfterAction(const Command& action) {
  if (action.name() == "clock" && cluster_->Running(action.words()[0])) {
    const Options& options = cluster_->node(action.words()[0]).options();
    one_server.ExcuseUntil(cluster_->now() + options.node_timeout);
  } else if (action.name() == "restore") {
    // Of whoever was restored, not of who ran there last.
    const std::optional<PersistentState> disk = cluster_->DiskOf(action.words()[0]);
    if (disk) OnRestored(*disk, cluster_->DiskIdentityOf(action.words()[0]));
  } else if (action.name() == "reset") {
    one_winner.OnReset(cluster_->IdOf(action.words()[0]));
  } else if (action.name() == "forget") {
    const Name& observer = action.words()[0];
    // With a record the command is a request, and a later invitation anywhere undoes it.
    if (cluster_->node(observer).view()->record() != nullptr) return;
    forgotten.OnForgotten(cluster_->IdOf(observer), cluster_->IdOf(action.words()[1]),
                          cluster_->node(observer).options().forget_ban,
                          cluster_->LocalNow(observer));
  }
}

void Checkers::OnRestored(const PersistentState& state, uint64_t disk_identity) {
  const auto last = saved_.find(state.self);
  if (last == saved_.end() || last->second == state) return;
  // The voter may vote again, or support the primary that its vote has replaced.
  for (const LostPromise& promise : PromisesLost(last->second, state)) {
    one_server.ExcuseSlotsAs("restore", promise.slots);
  }
  for (const auto& [shard, term] : ElectionsLost(last->second, state, disk_identity)) {
    one_winner.OnVoteForgotten(shard, term);
  }
  epochs.OnRestored(state.self);
  one_winner.OnReset(state.self);  // It may have forgotten who else votes.
  const VoteLedgerState ledger = state.ledger.value_or(VoteLedgerState());
  for (const auto& [shard, epoch] : one_vote.OnRestored(state.self)) {
    const auto kept = std::ranges::find(ledger.votes, shard, &VoteRecord::shard);
    if (kept != ledger.votes.end() && kept->epoch >= epoch) continue;
    one_winner.OnVoteForgotten(shard, epoch);
  }
}

// A node can get slots and lose them within one step. No view shows that it was a voter meanwhile.
void Checkers::NoteVotersWithinStep(const SlotsRebound& rebound, Watched& watched) {
  if (rebound.changes.empty()) return;
  const std::optional<NodeId> owner = rebound.changes.front().to;
  if (!owner || watched.last->IsVoter(*owner)) return;
  LeaseNeedsMajority::Voters voters = watched.last->voters();
  voters.push_back(*owner);
  watched.electorates.insert(watched.electorates.begin(), {std::move(voters), cluster_->now()});
}

void Checkers::OnSent(const Cluster::TracedFrame& traced) {
  Watch(traced.from);
  const Message* message = std::get_if<Message>(traced.frame);
  if (message == nullptr) return;
  const NodeId& sender = message->header.sender;
  durable.OnHeader(message->header);
  if (const std::string* note = NoteIn(*message))
    fail.OnMessageSent(sender, *note, cluster_->LocalNow(traced.from));
  if (const auto* request = std::get_if<FailoverAuthRequest>(&message->body)) {
    durable.OnRequest(sender, request->epoch);
    lease.OnRequest(sender, request->epoch, request->round,
                    cluster_->node(traced.from).options().ServeLease(),
                    cluster_->LocalNow(traced.from));
    // Behind a slow disk, several requests may be older than the loss of the copy.
    const bool may_be_stale = cluster_->now() < watched_[traced.from].slow_until;
    if (truth_) {
      synced.OnRequest(sender, request->epoch, truth_(traced.from).progress, may_be_stale);
    }
  }
  if (const auto* notice = std::get_if<FailNotice>(&message->body)) {
    fail.OnHeld(sender, notice->subject, cluster_->LocalNow(traced.from));
    fail.OnConcluded(sender, notice->subject,
                     cluster_->node(traced.from).options().ReportValidity(),
                     cluster_->LocalNow(traced.from));
  }
  if (const auto* ack = std::get_if<FailoverAuthAck>(&message->body)) {
    const NodeId candidate = cluster_->IdOf(traced.to);
    // Who asked may have lost its identity since.
    if (!requests_.contains({sender, candidate})) return;
    one_vote.OnAck(sender, ack->shard, ack->epoch, candidate);
    durable.OnAck(sender, ack->shard, ack->epoch, candidate);
  }
}

void Checkers::OnDelivered(const Cluster::TracedFrame& traced) {
  Watch(traced.to);
  const Message* message = std::get_if<Message>(traced.frame);
  if (message == nullptr) return;
  const Header& header = message->header;
  const NodeId receiver = cluster_->IdOf(traced.to);
  const Instant now = cluster_->LocalNow(traced.to);
  const auto* final_word = std::get_if<ProgressReport>(&message->body);
  const auto* heartbeat = std::get_if<Heartbeat>(&message->body);
  if (heartbeat == nullptr || !metadata::IsProbe(heartbeat->record)) {
    freshest.OnProgress(receiver, header.sender, header.progress,
                        final_word != nullptr && final_word->final
                            ? std::optional<NodeId>(final_word->primary)
                            : std::nullopt);
  }
  if (const std::string* note = NoteIn(*message)) {
    fail.OnMessageHeard(receiver, header.sender, *note,
                     cluster_->node(traced.to).options().ReportValidity(), now);
  }
  if (heartbeat != nullptr) {
    if (heartbeat->kind == Heartbeat::Kind::kPong && heartbeat->stamp != 0 &&
        !heartbeat->withholds_lease) {
      lease.OnAnswer(receiver, header.sender,
                     Instant{absl::Nanoseconds(static_cast<int64_t>(heartbeat->stamp))});
    }
    for (const GossipEntry& entry : heartbeat->gossip) {
      fail.OnReport(receiver, header.sender, entry.id, entry.health != Health::kOnline, now);
    }
    const std::optional<metadata::Probe> probe = metadata::DecodeProbe(heartbeat->record);
    if (probe && probe->kind == metadata::Probe::Kind::kVerdict) {
      for (const NodeId& subject : probe->subjects)
        fail.OnVerdict(receiver, header.sender, subject, now);
    }
  } else if (const auto* report = std::get_if<SuspicionReport>(&message->body)) {
    for (const SuspicionReport::Item& item : report->items) {
      fail.OnReport(receiver, header.sender, item.subject, item.suspected, now);
    }
  } else if (const auto* notice = std::get_if<FailNotice>(&message->body)) {
    fail.OnNotice(receiver, *notice, now);
    // The event waits for the disk, and a bulletin does not.
    if (FailNeedsMajority::Proves({notice->reporters.begin(), notice->reporters.end()},
                                  Electorates(watched_[traced.to]))) {
      fail.OnHeld(receiver, notice->subject, now);
    }
  } else if (const auto* ack = std::get_if<FailoverAuthAck>(&message->body)) {
    lease.OnVote(receiver, header.sender, ack->epoch);
  } else if (const auto* request = std::get_if<FailoverAuthRequest>(&message->body)) {
    requests_[{receiver, header.sender}] = {*request, now};
    freshest.OnRequest(*cluster_->node(traced.to).view(), header.sender, header.shard,
                       request->primary, header.progress);
  }
}

void Checkers::OnEvent(const Cluster::TracedEvent& traced) {
  // An event that waited long for the disk rests on what may not be true any more.
  constexpr absl::Duration kSlow = absl::Milliseconds(100);
  Watch(traced.node);
  Sample();
  Watched& watched = watched_[traced.node];
  const ClusterView& view = *watched.last;
  const NodeId& self = view.self().id;
  const Instant now = cluster_->LocalNow(traced.node);
  if (const auto* ended = std::get_if<ElectionEnded>(&traced.event)) {
    // Who takes over asks nobody, and two may do so in one epoch.
    if (ended->how == ElectionEnded::How::kWon && ended->needed > 0) {
      one_winner.OnWin(self, view.self().shard, ended->epoch);
      synced.OnWin(self, ended->epoch);
    }
  } else if (const auto* health = std::get_if<HealthChanged>(&traced.event)) {
    if (health->to == Health::kFail) {
      fail.OnHeld(self, health->id, traced.decided);
      // Once more, in case there was nobody to tell.
      if (health->cause == HealthChanged::Cause::kReports) {
        fail.OnConcluded(self, health->id, cluster_->node(traced.node).options().ReportValidity(),
                         now);
      }
      if (now - traced.decided < kSlow) fail.OnFail(self, *health, Electorates(watched));
    } else if (health->to == Health::kOnline) {
      fail.OnOnline(self, health->id, now);
      fail.OnCleared(self, health->id, traced.decided, now);
      // A primary that asks for a successor does not begin the voter's patience anew.
      const bool asks = std::any_of(requests_.begin(), requests_.end(), [&](const auto& asked) {
        const FailoverAuthRequest& request = asked.second.request;
        return asked.first.first == self && request.primary == health->id &&
               request.primary_consents;
      });
      if (!asks) freshest.OnPrimaryBack(self, health->id);
    }
  } else if (const auto* rebound = std::get_if<SlotsRebound>(&traced.event)) {
    NoteVotersWithinStep(*rebound, watched);
    // Of what waited for the disk together, `before` is the view before the first change.
    if (watched.before != nullptr && now - traced.decided < kSlow) {
      slots.OnRebound(self, *rebound, *watched.before, view);
    }
  } else if (const auto* added = std::get_if<NodeAdded>(&traced.event)) {
    // A node that joins a record, which a majority has made without it, has no say in its members.
    if (view.record() != nullptr && !view.record()->member) forgotten.OnStart(self);
    forgotten.OnAdded(self, *added, traced.decided);
    if (added->by == NodeAdded::By::kMeet && view.record() != nullptr)
      forgotten.OnInvited(added->id);
  } else if (const auto* removed = std::get_if<NodeRemoved>(&traced.event)) {
    fail.OnCleared(self, removed->id, traced.decided, now);
  } else if (const auto* role = std::get_if<RoleChanged>(&traced.event)) {
    // Told to be a primary: a reset, which ends bans.
    if (role->id == self && role->to == Role::kPrimary &&
        role->cause == RoleChanged::Cause::kCommand) {
      forgotten.OnStart(self);
      freshest.OnStart(self);
    }
  } else if (const auto* started = std::get_if<ElectionStarted>(&traced.event)) {
    if (truth_ && now - traced.decided < kSlow) OnElectionStarted(traced.node, *started);
  } else if (const auto* vote = std::get_if<VoteCast>(&traced.event)) {
    OnVoteCast(traced.node, *vote);
  }
}

void Checkers::OnElectionStarted(const Name& candidate, const ElectionStarted& started) {
  if (started.cause == ElectionStarted::Cause::kCommand) return;
  const Node& node = cluster_->node(candidate);
  const std::optional<NodeId> primary = node.view()->self().primary;
  // With safe writes the voters know which copies have everything, however old these are.
  if (!primary || node.options().safe_writes) return;
  std::optional<Progress> left;
  if (started.cause == ElectionStarted::Cause::kDataLost) {
    left = truth_(cluster_->NameOf(*primary)).progress;
  }
  young.OnStarted(cluster_->IdOf(candidate), started.epoch, truth_(candidate),
                  CandidateIsYoung::Oldest(node.options()), left);
}

void Checkers::OnVoteCast(const Name& voter, const VoteCast& vote) {
  const NodeId self = cluster_->IdOf(voter);
  if (vote.candidate == self && vote.reason == VoteRefusal::kNone) {
    one_vote.OnAck(self, vote.shard, vote.epoch, self);
  }
  const auto found = requests_.find({self, vote.candidate});
  if (found == requests_.end() || found->second.request.epoch != vote.epoch) return;
  const Asked& asked = found->second;
  if (vote.reason == VoteRefusal::kFresherSibling) {
    freshest.OnRefusal(self, vote.shard, asked.request.primary, asked.at);
  } else if (cluster_->node(voter).options().safe_writes) {
    // What matters is which copies have all safe writes.
  } else if (vote.reason == VoteRefusal::kNone && vote.candidate != asked.request.primary) {
    freshest.OnVote(self, vote.candidate, vote.shard, asked.request.primary,
                    Patience(cluster_->node(voter).options()), asked.at);
  }
}

// Called when anything of the node is seen, so that no view of it is missed for long.
void Checkers::Watch(const Name& name) {
  if (!cluster_->Running(name)) return;
  const Node& node = cluster_->node(name);
  std::shared_ptr<const ClusterView> view = node.view();
  Watched& watched = watched_[name];
  const Instant seen = cluster_->now();
  if (cluster_->DiskFaultsOf(name).sync_latency > kQuickDisk) watched.slow_until = seen + kNotSoon;
  bool electorate_changed = false;
  if (view != watched.last) {
    auto& electorates = watched.electorates;
    if (electorates.empty() || electorates.back().voters != view->voters()) {
      if (!electorates.empty()) {
        electorates.back().until = seen + (seen < watched.slow_until ? kNotSoon : kSoon);
      }
      electorates.push_back({view->voters()});
      electorate_changed = true;
    }
    watched.before = std::exchange(watched.last, std::move(view));
  }
  CheckLeases(node, watched, electorate_changed, cluster_->LocalNow(name));
}

std::vector<LeaseNeedsMajority::Voters> Checkers::Electorates(Watched& watched) const {
  std::erase_if(watched.electorates, [this](const Electorate& electorate) {
    return electorate.until < cluster_->now();
  });
  std::vector<LeaseNeedsMajority::Voters> voters;
  for (const Electorate& electorate : watched.electorates) voters.push_back(electorate.voters);
  return voters;
}

void Checkers::CheckLeases(const Node& node, Watched& watched, bool electorate_changed,
                           Instant now) {
  const ClusterView& view = *watched.last;
  const Instant seen = cluster_->now();
  if (electorate_changed) {
    for (Growth& growth : watched.growths) growth.voters.push_back(view.voters());
  }
  while (!watched.growths.empty() && seen > watched.growths.front().published) {
    const Growth& growth = watched.growths.front();
    lease.OnLease(growth.primary, growth.until, growth.voters, node.options().ServeLease(),
                  growth.at);
    watched.growths.pop_front();
  }
  const Instant until = view.serve_until();
  if (view.self().role != Role::kPrimary || until <= now || until <= watched.until) return;
  watched.until = until;
  const Instant published = seen + (seen < watched.slow_until ? kNotSoon : kSoon);
  watched.growths.push_back({view.self().id, until, now, published, Electorates(watched)});
}

std::vector<Checker*> Checkers::List() {
  return {&one_vote, &one_winner, &epochs, &durable,  &slots,      &fail,
          &lease,    &synced,     &young,  &freshest, &one_server, &forgotten};
}

std::vector<const Checker*> Checkers::all() const {
  const std::vector<Checker*> list = const_cast<Checkers*>(this)->List();
  return {list.begin(), list.end()};
}

Violations Checkers::violations() const {
  Violations all_found;
  for (const Checker* checker : all()) {
    const Violations& found = checker->violations();
    all_found.insert(all_found.end(), found.begin(), found.end());
  }
  return all_found;
}

}  // namespace clusterkit::sim
