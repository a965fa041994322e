#include "sim/data_plane.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "clusterkit/node.h"
#include "clusterkit/observer.h"
#include "clusterkit/transport.h"
#include "sim/checkers/restored_file.h"
#include "sim/checkers/safe_writes_kept.h"
#include "sim/checkers/writes_kept.h"
#include "sim/lineage.h"
#include "sim/safe_writer.h"
#include "slots/slot_sets.h"

namespace clusterkit::sim {
namespace {

// What a node's data is, or was when a snapshot was taken.
struct Copy {
  ShardId shard;
  Progress progress;
  Lineage lineage;
};

// What a node's data is, as on its disk, and what the caller wants reported instead.
struct Data : Copy {
  NodeId owner;         // A node with a new identity begins without data.
  uint64_t number = 0;  // Names this copy; see CopyId.
  bool present = true;
  std::optional<Copy> snapshot;
  bool rolled_back = false;  // To it, since the last process.
  // Whose data arrived last, since this process began and the node follows its present primary; and
  // when, by the node's clock.
  std::optional<NodeId> heard_of;
  Instant heard_at;
  uint64_t writes = 0;
  bool host_alive = true;
  std::optional<ReplicationStatus> override_status;
};

// Of a slot that it gives away, a primary takes no new keys.
SlotSet SlotsServed(const ClusterView& view) {
  SlotSet slots = view.slots().SlotsOf(view.self().id);
  for (const OpenSlots::Group& group : view.open_slots().Groups()) {
    if (group.mark.direction == SlotMigration::kExporting) slots.Remove(group.slots);
  }
  return slots;
}

SafeWritesKept::Primary AsPrimary(const ClusterView& view, const SlotSet& slots, Lineage data) {
  CopySet set = view.copies().agreed;
  // A primary that has just been elected has no set of its own yet.
  if (set.open()) set.term = view.self().term;
  return {view.self().id, view.self().shard, slots, std::move(set), std::move(data)};
}

}  // namespace

class DataPlane::Impl {
 public:
  class Host;

  Impl(Cluster& cluster, const DataPlaneOptions& options) : cluster(cluster), options(options) {
    kept.SetNames([&cluster](const NodeId& id) { return cluster.NameOf(id); }, nullptr);
    safe.SetNames([&cluster](const NodeId& id) { return cluster.NameOf(id); }, nullptr);
  }

  // Since the replica last heard of the primary that it follows.
  absl::Duration SilenceOf(const Name& name) const {
    const auto found = data.find(name);
    if (found == data.end() || !cluster.Running(name)) return absl::InfiniteDuration();
    const std::optional<NodeId> primary = cluster.node(name).view()->self().primary;
    const bool heard = primary && found->second.heard_of == primary;
    return heard ? cluster.LocalNow(name) - found->second.heard_at : absl::InfiniteDuration();
  }

  // A replaced primary that keeps other slots founds a shard without a change of its role.
  ShardId ShardOf(const Name& name) {
    return cluster.Running(name) ? cluster.node(name).view()->self().shard : data[name].shard;
  }

  // Such a primary keeps its data. No event tells its host, whose next process would otherwise take
  // the data for that of another shard.
  void OnSaved(const Name& name, const PersistentState& state) {
    const auto led = [](const PersistentState& file) -> std::optional<ShardId> {
      const auto self = std::ranges::find(file.nodes, file.self, &NodeRecord::id);
      if (self == file.nodes.end() || self->role != Role::kPrimary) return std::nullopt;
      return self->shard;
    };
    PersistentState& last = saved[state.self];
    const auto own = data.find(name);
    if (own != data.end() && led(last) == own->second.shard)
      own->second.shard = led(state).value_or(own->second.shard);
    last = state;
  }

  Cluster& cluster;
  const DataPlaneOptions options;
  std::map<Name, Data> data;
  uint64_t segments = 0, copies = 0;
  std::map<uint64_t, Segment> acknowledged;  // By segment.
  Writes writes;
  WritesKept kept;
  SafeWritesKept safe;
  std::map<NodeId, PersistentState> saved;  // What each node has made durable last.
};

// The host of one process.
class DataPlane::Impl::Host final : public Observer, public Transport::Handler {
 public:
  Host(std::shared_ptr<Impl> plane, Name name)
      : plane_(std::move(plane)),
        name_(std::move(name)),
        data_(plane_->data[name_]),
        last_io_(Now()),
        transport_(plane_->cluster.NewTransport(name_)) {
    plane_->cluster.After(name_, absl::ZeroDuration(), [this] { Begin(); });
  }

  // --- Observer ------------------------------------------------------------------------------
  void OnEvent(const Event& event, Instant) override {
    if (const auto* role = std::get_if<RoleChanged>(&event)) {
      if (role->id == View()->self().id) OnOwnRole(*role);
    } else if (const auto* started = std::get_if<ElectionStarted>(&event)) {
      standing_ = {started->cause, View()->self().primary, plane_->SilenceOf(name_), Now(),
                   data_.progress};
    } else if (const auto* ended = std::get_if<ElectionEnded>(&event)) {
      // Without any votes: by an operator's word alone.
      if (ended->how != ElectionEnded::How::kWon || ended->needed == 0) standing_.reset();
    } else if (const auto* failover = std::get_if<FailoverProgress>(&event)) {
      caught_up_ = failover->step == FailoverProgress::Step::kCaughtUp;
    } else if (const auto* pause = std::get_if<WritePauseChanged>(&event)) {
      obeys_pause_ = pause->number;
      Report();
    } else if (const auto* due = std::get_if<SlotTransferDue>(&event)) {
      Transfer(*due);
    } else if (const auto* moving = std::get_if<SlotMigrationChanged>(&event)) {
      // Whoever opens slots by hand sends their keys, too.
      const bool exports = moving->mark && moving->mark->direction == SlotMigration::kExporting;
      if (exports && moving->cause == SlotMigrationChanged::Cause::kCommand) {
        SendKeys(moving->slots, moving->mark->peer);
      }
    }
  }

  // --- Transport::Handler --------------------------------------------------------------------
  LinkId OnAccept(const std::string&) override {
    const LinkId link{next_link_++};
    replicas_.insert(link);
    return link;
  }
  void OnLinkUp(LinkId) override {}
  void OnLinkDown(LinkId link, LinkDownCause, const absl::Status&) override {
    safe_.OnLinkDown(link);
    confirmed_at_.erase(link);
    if (replicas_.erase(link) == 0 && link == upstream_) LoseUpstream();
  }
  void OnFrame(LinkId link, std::string_view frame) override {
    if (!data_.host_alive) return;
    if (replicas_.contains(link)) {
      if (const auto confirmed = DecodeConfirmed(frame)) safe_.OnConfirmed(link, *confirmed);
      confirmed_at_[link] = Now();
      return AcknowledgeSafe();
    }
    if (link != upstream_) return;
    const std::optional<Copied> copied = DecodeCopied(frame);
    // At the address of our primary there may be somebody else by now, even a new, empty node.
    if (!copied || copied->from != View()->self().primary) return;
    last_io_ = Now();
    data_.heard_of = copied->from;
    data_.heard_at = last_io_;
    Copy(copied->progress, copied->lineage);
    Confirm();
  }
  void OnBadFrame(LinkId link, const absl::Status&) override { transport_->Close(link); }

 private:
  Node& node() const { return plane_->cluster.node(name_); }
  std::shared_ptr<const ClusterView> View() const { return node().view(); }
  Instant Now() const { return plane_->cluster.LocalNow(name_); }

  void Begin() {
    data_.host_alive = true;  // Whatever hung, ended with its process.
    data_.heard_of.reset();
    const NodeView self = View()->self();
    plane_->kept.OnStart(self);
    if (data_.owner != self.id || data_.shard != self.shard) {
      data_.owner = self.id;
      data_.present = true;
      BeginWithout(self.shard);
    }
    if (std::exchange(data_.rolled_back, false) && self.slot_count > 0) {
      // A replica may have more.
      data_.present = false;
      Report();
    }
    node().ReportDataPresent(data_.present);
    // If the port is taken the node has no replicas; there is nobody to tell.
    (void)transport_->Listen(node().options().client, this);
    port_ = node().options().client.port;
    Tick();
  }

  // Whom the node sends here comes to the port that it tells now.
  void FollowPort() {
    if (port_ == node().options().client.port) return;
    port_ = node().options().client.port;
    DropUpstream();
    replicas_.clear();
    transport_ = plane_->cluster.NewTransport(name_);
    (void)transport_->Listen(node().options().client, this);
  }

  void Tick() {
    plane_->cluster.After(name_, plane_->options.tick, [this] { Tick(); });
    if (!data_.host_alive) return;
    node().ReportHostAlive();
    FollowPort();
    const std::shared_ptr<const ClusterView> view = View();
    if (view->self().role == Role::kPrimary) {
      ActAsPrimary(*view);
    } else {
      FollowPrimary(*view);
    }
    Report();
  }

  void BeginWithout(const ShardId& shard) {
    data_.number = ++plane_->copies;
    data_.shard = shard;
    data_.progress = Progress();
    data_.lineage.clear();
  }

  // After a long cut, TCP may take as long again to repeat what a replica has confirmed.
  void DropSilentReplicas() {
    std::erase_if(confirmed_at_, [this](const auto& heard) {
      if (Now() - heard.second <= plane_->options.link_timeout) return false;
      if (replicas_.erase(heard.first) > 0) transport_->Close(heard.first);
      safe_.OnLinkDown(heard.first);
      return true;
    });
  }

  void ActAsPrimary(const ClusterView& view) {
    DropUpstream();
    DropSilentReplicas();
    const bool serves = view.self().slot_count > 0 && view.state() == ClusterState::kOk &&
                        !view.data_missing() && Now() < view.serve_until();
    // What is served is the data from now on, however old it is.
    if (serves && !std::exchange(data_.present, true)) {
      data_.progress.history = view.self().config_epoch;
      new_segment_ = true;
    }
    if (!data_.present) return;
    data_.progress.synced = true;
    if (serves && obeys_pause_ == 0) {
      Write(view.self(), plane_->options.writes_per_tick);
      safe_.OnWrite(view, {data_.progress.offset, Served()});
    }
    AcknowledgeSafe();
    if (view.data_missing()) return;
    if (replicas_.empty()) return;
    const std::string copy = Encode({view.self().id, data_.progress, data_.lineage});
    for (LinkId link : replicas_) transport_->Send(link, copy);
  }

  // Acknowledged at once: replication is asynchronous.
  void Write(const NodeView& self, uint64_t count) {
    uint64_t& offset = data_.progress.offset;
    if (std::exchange(new_segment_, false) || data_.lineage.empty()) {
      data_.lineage.push_back({++plane_->segments, offset, offset});
    }
    offset += count;
    data_.writes += count;
    data_.lineage.back().end = offset;
    plane_->acknowledged[data_.lineage.back().id] = data_.lineage.back();
    plane_->kept.OnWrites(self, data_.lineage);
  }

  void AcknowledgeSafe() {
    const std::shared_ptr<const ClusterView> view = View();
    if (view->self().role != Role::kPrimary) return;
    const std::optional<SafeWriter::Write> safe = safe_.Acknowledge(*view, data_.progress.offset);
    if (!safe) return;
    // A write cannot be for a slot that has arrived since it was executed.
    const SlotSet slots = Common(*safe->slots, *Served());
    plane_->safe.OnAcknowledged(AsPrimary(*view, slots, UpTo(data_.lineage, safe->offset)));
  }

  std::shared_ptr<const SlotSet> Served() {
    const std::shared_ptr<const ClusterView> view = View();
    if (std::exchange(served_in_, view) != view)
      served_ = std::make_shared<const SlotSet>(SlotsServed(*view));
    return served_;
  }

  // What this copy has. Its primary counts that if both speak of the same term.
  void Confirm() {
    const std::shared_ptr<const ClusterView> view = View();
    if (!node().options().safe_writes || !data_.progress.synced || !upstream_) return;
    transport_->Send(*upstream_, Encode(ConfirmedCopy{{view->self().id, data_.number},
                                                      view->copies().term,
                                                      data_.progress.offset}));
  }

  void FollowPrimary(const ClusterView& view) {
    for (LinkId link : std::exchange(replicas_, {})) transport_->Close(link);
    const NodeView* primary = view.self().primary ? view.Find(*view.self().primary) : nullptr;
    const Endpoint to = primary == nullptr ? Endpoint() : primary->client;
    const bool silent = Now() - std::max(last_io_, last_try_) > plane_->options.link_timeout;
    if (upstream_ && (silent || to != upstream_address_)) LoseUpstream();
    if (upstream_ || to.host.empty()) return;
    upstream_ = LinkId{next_link_++};
    upstream_address_ = to;
    last_try_ = Now();
    transport_->Dial(*upstream_, to);
  }

  // A copy that is ahead of its primary, or from a later history, has taken writes that this
  // primary never saw: it starts over, as does an empty one.
  void Copy(const Progress& primary, const Lineage& lineage) {
    const Progress& own = data_.progress;
    const bool diverged = own.history > primary.history || own.offset > primary.offset;
    if (!syncing_ && (!own.synced || diverged)) {
      syncing_ = true;
      data_.progress.synced = false;
      data_.number = ++plane_->copies;
      Report();  // At once: a copy that is being replaced must not stand for election.
      const LinkId link = *upstream_;
      plane_->cluster.After(name_, plane_->options.full_sync, [this, link] {
        if (syncing_ && upstream_ == link) FinishSync();
      });
    }
    source_ = primary;
    source_lineage_ = lineage;
    if (!syncing_) {
      data_.progress.history = primary.history;
      data_.progress.offset = primary.offset;
      data_.lineage = lineage;
    }
    if (!std::exchange(link_up_, true)) Report();
  }

  void FinishSync() {
    syncing_ = false;
    data_.progress = {source_.history, source_.offset, true};
    data_.lineage = source_lineage_;
    if (!std::exchange(data_.present, true)) node().ReportDataPresent(true);
    Report();
  }

  // Elections wait for this report.
  void LoseUpstream() {
    const bool was_up = link_up_;
    DropUpstream();
    if (was_up) Report();
  }

  void DropUpstream() {
    if (upstream_) transport_->Close(*upstream_);
    upstream_.reset();
    link_up_ = syncing_ = false;
  }

  void OnOwnRole(const RoleChanged& role) {
    const std::shared_ptr<const ClusterView> view = View();
    if (role.cause == RoleChanged::Cause::kElected) {
      data_.progress.history = role.config_epoch;
      OnPromoted(role.config_epoch);
    }
    if (role.shard_changed) BeginWithout(view->self().shard);
    data_.shard = view->self().shard;
    data_.heard_of.reset();
    standing_.reset();
    caught_up_ = false;
    safe_.Reset();
    new_segment_ = true;
    if (role.to == Role::kPrimary) {
      DropUpstream();
    } else {
      last_io_ = Now();
      FollowPrimary(*view);
    }
    Report();
  }

  void OnPromoted(Epoch epoch) {
    WritesKept::Promotion promotion{data_.owner, {}, data_.shard, epoch, WritesKept::How::kForced};
    Lineage left;
    if (standing_ && standing_->primary) {
      promotion.replaced = *standing_->primary;
      promotion.silence = standing_->silence;
      // With safe writes the voters know which copies have these, however old the copies are.
      promotion.most = node().options().safe_writes ? absl::InfiniteDuration()
                                                    : CandidateIsYoung::Oldest(node().options());
      const Data& replaced = plane_->data[plane_->cluster.NameOf(promotion.replaced)];
      left = replaced.lineage;
      // After a fork each has writes that the other one lacks. Then the later history counts.
      const bool forked = Progress::Compare(standing_->progress, replaced.progress) > 0;
      // If this node hung between its election and its word, the primary has gone on after its
      // pause.
      const bool late = Now() - standing_->at > node().options().manual_failover_timeout * 2;
      if (standing_->cause == ElectionStarted::Cause::kPrimaryFailed) {
        promotion.how = WritesKept::How::kFailed;
      } else if ((caught_up_ && !late) || (standing_->cause == ElectionStarted::Cause::kDataLost &&
                                           !forked && !node().options().safe_writes)) {
        promotion.how = WritesKept::How::kAsked;
      }
    }
    plane_->kept.OnPromoted(promotion, data_.lineage, left);
  }

  void Report() {
    if (!data_.host_alive) return;
    if (data_.override_status) {
      node().ReportReplication(*data_.override_status);
      return;
    }
    const bool replica = View()->self().role == Role::kReplica;
    ReplicationStatus status{data_.progress, link_up_ ? data_.heard_of : std::nullopt,
                             replica ? Now() - last_io_ : absl::ZeroDuration(),
                             replica ? 0 : obeys_pause_};
    status.copy = data_.number;
    if (node().options().safe_writes && !replica) safe_.Report(status);
    node().ReportReplication(status);
  }

  // There are no keys, but sending them takes time, and a host that hangs sends none.
  void Transfer(const SlotTransferDue& due) {
    plane_->cluster.After(name_, plane_->options.full_sync, [this, due] {
      if (!data_.host_alive) return Transfer(due);
      SendKeys(due.slots, due.target);
      node().ReportSlotsTransferred(due.number, due.slots);
    });
  }

  void SendKeys(const SlotSet& slots, const NodeId& to) {
    const Name target = plane_->cluster.NameOf(to);
    if (!plane_->data.contains(target)) return;
    plane_->safe.OnMigrated(AsPrimary(*View(), slots, data_.lineage), plane_->ShardOf(target));
  }

  const std::shared_ptr<Impl> plane_;
  const Name name_;
  Data& data_;
  Instant last_io_;  // With the primary; at first, the start.
  Instant last_try_ = Instant::InfinitePast();
  std::unique_ptr<Transport> transport_;
  uint16_t port_ = 0;  // Where it listens.
  uint64_t next_link_ = 1;
  std::set<LinkId> replicas_;
  std::map<LinkId, Instant> confirmed_at_;  // Of replicas that confirm safe writes.
  SafeWriter safe_;
  std::shared_ptr<const SlotSet> served_;  // By this view:
  std::shared_ptr<const ClusterView> served_in_;
  std::optional<LinkId> upstream_;
  Endpoint upstream_address_;
  bool new_segment_ = true;
  Progress source_;  // The primary's, as last heard.
  Lineage source_lineage_;
  bool link_up_ = false;  // Bytes have arrived on the upstream link.
  bool syncing_ = false;
  uint64_t obeys_pause_ = 0;
  // The last election in which it stood, and how it was with its copy then.
  struct Standing {
    ElectionStarted::Cause cause;
    std::optional<NodeId> primary;
    absl::Duration silence;
    Instant at;
    Progress progress;
  };
  std::optional<Standing> standing_;
  bool caught_up_ = false;  // With a primary that had paused its writes.
};

DataPlane::DataPlane(Cluster& cluster, const DataPlaneOptions& options)
    : impl_(std::make_shared<Impl>(cluster, options)) {
  cluster.SetHostFactory([impl = impl_](const Name& name, Cluster&) {
    return std::make_unique<Impl::Host>(impl, name);
  });
  cluster.AddSaveSink([impl = impl_](Instant, const Name& name, const PersistentState& state) {
    impl->OnSaved(name, state);
  });
}

DataPlane::~DataPlane() = default;

uint64_t DataPlane::WritesTaken(const Name& name) const { return impl_->data[name].writes; }

std::optional<Progress> DataPlane::ProgressOf(const Name& name) const {
  return impl_->data[name].progress;
}

std::optional<uint64_t> DataPlane::CopyOf(const Name& name) const {
  return impl_->data[name].number;
}

std::optional<absl::Duration> DataPlane::AgeOf(const Name& name) const {
  return impl_->SilenceOf(name);
}

// A write survives if the primary that owns slots in the end has it.
void DataPlane::AtRest() {
  std::map<uint64_t, uint64_t> surviving;
  for (const auto& [name, data] : impl_->data) {
    if (!impl_->cluster.Running(name)) continue;
    const NodeView self = impl_->cluster.node(name).view()->self();
    if (self.role != Role::kPrimary || self.slot_count == 0) continue;
    const std::shared_ptr<const ClusterView> view = impl_->cluster.node(name).view();
    impl_->safe.AtRest(AsPrimary(*view, SlotsServed(*view), data.lineage));
    for (const Segment& s : data.lineage) {
      surviving[s.id] = std::max(surviving[s.id], s.end - s.start);
    }
  }
  Writes& writes = impl_->writes;
  writes = Writes();
  for (const auto& [id, s] : impl_->acknowledged) {
    const uint64_t taken = s.end - s.start;
    writes.acknowledged += taken;
    writes.lost += taken - std::min(taken, surviving[id]);
  }
}

Workload::Writes DataPlane::CountWrites() const { return impl_->writes; }

Violations DataPlane::violations() const {
  Violations found = impl_->kept.violations();
  const Violations& safe = impl_->safe.violations();
  found.insert(found.end(), safe.begin(), safe.end());
  return found;
}

void DataPlane::OverrideReplication(const Name& name,
                                    const std::optional<ReplicationStatus>& status) {
  impl_->data[name].override_status = status;
  if (status && impl_->cluster.Running(name) && !impl_->cluster.Paused(name)) {
    impl_->cluster.node(name).ReportReplication(*status);
  }
}

void DataPlane::SetHostAlive(const Name& name, bool alive) { impl_->data[name].host_alive = alive; }

bool DataPlane::HostAlive(const Name& name) const { return impl_->data[name].host_alive; }

void DataPlane::SetDataPresent(const Name& name, bool present) {
  Data& data = impl_->data[name];
  data.present = present;
  if (!present) {
    data.number = ++impl_->copies;
    data.progress = Progress();
    data.lineage.clear();
  }
  if (!impl_->cluster.Running(name) || impl_->cluster.Paused(name)) return;
  Node& node = impl_->cluster.node(name);
  if (!present) {
    // The node compares what is here with what the replicas have.
    ReplicationStatus nothing;
    nothing.copy = data.number;
    node.ReportReplication(nothing);
  }
  node.ReportDataPresent(present);
}

void DataPlane::TakeSnapshot(const Name& name) {
  Data& data = impl_->data[name];
  if (data.progress.synced) data.snapshot = static_cast<const Copy&>(data);
}

bool DataPlane::RollBack(const Name& name) {
  Data& data = impl_->data[name];
  if (!data.snapshot) return false;
  static_cast<Copy&>(data) = *data.snapshot;
  data.number = ++impl_->copies;
  return data.rolled_back = true;
}

void DataPlane::OnStateRestored(const Name& name) {
  const std::optional<PersistentState> restored = impl_->cluster.DiskOf(name);
  const auto last = restored ? impl_->saved.find(restored->self) : impl_->saved.end();
  if (last == impl_->saved.end()) return;
  for (const LostPromise& promise : PromisesLost(last->second, *restored)) {
    impl_->safe.OnRestored(promise);
  }
}

void DataPlane::OnOverruled(const Name& name) { impl_->safe.OnOverruled(impl_->ShardOf(name)); }

void DataPlane::OnSlotsReassigned(const SlotSet& slots, const std::string& excuse) {
  impl_->safe.OnReassigned(slots, excuse);
}

Excuses DataPlane::excuses() const { return impl_->safe.excuses(); }

}  // namespace clusterkit::sim
