#include "clusterkit/node.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "adapters/os/random_seed.h"
#include "bare_node/failover_warning.h"
#include "base/check.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "base/wildcard.h"
#include "clusterkit/group_worker.h"
#include "group/group_member.h"
#include "group/member_access.h"
#include "node/core/node_core.h"
#include "node/runtime/internals.h"
#include "node/runtime/pump.h"

namespace clusterkit {
namespace {

// Links that have ended are looked for after so many.
constexpr size_t kForgetEvery = 1024;
// For the peer's operator, who sees it, and for ours.
constexpr char kClosedBus[] =
    "this bus takes links from its own machine only, and there from loopback addresses: use TLS on "
    "all nodes, or open the bus (Options::open_bus) where no stranger reaches it";

absl::Status CheckDeps(const Node::Deps& deps) {
  if (deps.loop == nullptr || deps.transport == nullptr || deps.dialect == nullptr ||
      deps.store == nullptr) {
    return absl::InvalidArgumentError(
        "Node::Deps: loop, transport, dialect and store must be given");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<PersistentState>> LoadState(StateStore& store) {
  absl::StatusOr<PersistentState> loaded = store.Load();
  if (loaded.ok()) return std::optional<PersistentState>(*std::move(loaded));
  if (absl::IsNotFound(loaded.status())) return std::optional<PersistentState>();
  return loaded.status();
}

absl::Status NoGroup() {
  return absl::FailedPreconditionError("this node is no member of a group: call JoinGroup first");
}

// Nobody can dial a wildcard, so peers are left to find the address, as for an empty host.
Options WithoutWildcards(Options options) {
  if (IsWildcard(options.bus.host)) {
    options.bus_listen = options.bus_listen.value_or(options.bus);
    options.bus.host.clear();
  }
  if (IsWildcard(options.client.host)) options.client.host.clear();
  return options;
}

// The host of a remembered peer that a closed bus will refuse; empty if there is none.
std::string PeerOnAnotherMachine(const PersistentState& state) {
  for (const NodeRecord& node : state.nodes) {
    const std::string& host = node.bus.host;
    const bool here = host.empty() || host == "localhost" || IsLoopback(host);
    if (node.id != state.self && !here) return host;
  }
  return {};
}

// The core counts the slots of the metadata, which a member of a group keeps after its lease has
// run out. What it owns is what its grants say.
void MeasureGrants(const TokenTable& tokens, const ClusterView& view, Instant now,
                   Metrics& metrics) {
  uint64_t held = 0;
  for (SlotId slot; slot.value < kSlotCount; ++slot.value)
    held += tokens.Find(slot, [now] { return now; }) ? 1 : 0;
  metrics.slots_gained = tokens.slots_set();
  metrics.slots_lost = metrics.slots_gained - held;
  Metrics::Gauges& gauges = metrics.now;
  const uint64_t listed = std::exchange(gauges.slots_owned, held);
  gauges.slots_covered -= listed - std::min(listed, held);
  if (gauges.failures_survived < 0) gauges.slots_covered = held;
  gauges.state_ok = gauges.state_ok && gauges.slots_covered > 0;
  const Instant until = view.grant_lease()->until();
  gauges.has_lease = until > Instant{absl::Nanoseconds(INT64_MIN)};
  gauges.lease_left = gauges.has_lease ? absl::ToInt64Nanoseconds(until - now) : 0;
}

}  // namespace

// Turns what arrives into inputs of the core, each at one moment, and pumps after each. An
// observer may destroy the Node from within Run(): nothing of this object is used after it.
class Node::Impl final : public Transport::Handler, public Pump::Source {
 public:
  Impl(const Deps& deps, std::unique_ptr<NodeCore> core, std::shared_ptr<const ClusterView> view)
      : deps_(deps), core_(std::move(core)), views_(std::move(view)) {
    pump_ =
        std::make_shared<Pump>(this, Pump::Ports{deps.loop, deps.transport, deps.dialect,
                                                 deps.store, deps.observer, &views_, deps.trace});
    if (core_->options().group) state_ = std::make_shared<MemberState>(*deps.loop);
    group_ = MemberState::Handle(state_);
    began_as_owner_ = state_ == nullptr && views_.Latest()->self().slot_count > 0;
  }
  ~Impl() override { pump_->Close(); }

  absl::Status Start(Ready first) {
    // First, because nobody may be dialled before there is somebody to hear the answer.
    const Options& options = core_->options();
    CLUSTERKIT_RETURN_IF_ERROR(deps_.dialect->OnOptions(options));
    deps_.dialect->OnView(first.view);
    if (deps_.transport->UseResets()) core_->PromiseResets();
    CLUSTERKIT_RETURN_IF_ERROR(
        deps_.transport->Listen(options.bus_listen.value_or(options.bus), this));
    if (std::string text = deps_.store->LoadWarning(); !text.empty()) pump_->Warn(std::move(text));
    return pump_->Begin(std::move(first));
  }

  // --- Commands and reports ----------------------------------------------------------------
  template <typename Fn>  // absl::Status(NodeCore&, Instant now)
  absl::Status Command(Fn fn) {
    if (!pump_->halted().ok()) return pump_->halted();
    absl::Status result = fn(*core_, deps_.loop->Now());
    pump_->Run();
    return result;
  }

  template <typename Fn>  // void(NodeCore&, Instant now)
  void Report(Fn fn) {
    if (!pump_->halted().ok()) return;
    fn(*core_, deps_.loop->Now());
    pump_->Run();
  }

  absl::Status Depart(Departure kind, absl::Duration at_most) {
    return Command([&](NodeCore& core, Instant now) { return core.Depart(kind, at_most, now); });
  }

  void ReportDataPresent(bool present) {
    // The core begins with `true`.
    if (!std::exchange(data_reported_, true) && present) return;
    Report([&](NodeCore& core, Instant now) { core.ReportDataPresent(present, now); });
  }

  void ReportBusy(absl::Duration held) { pump_->SendAside(core_->BusyFrames(held)); }

  absl::Status JoinGroup(Node& node, Ownership ownership) {
    if (state_ == nullptr || member_ != nullptr || !deps_.dialect->CarriesRecord() ||
        !deps_.store->CarriesRecord()) {
      return absl::FailedPreconditionError(
          "call JoinGroup once, on a node with Options::ForGroup() whose Dialect and StateStore "
          "carry a record");
    }
    CLUSTERKIT_RETURN_IF_ERROR(CheckWeight(ownership.weight));
    static_assert(Ownership::kMaxPartitions == Partitions::kMax);
    if (ownership.partitions < 0 || ownership.partitions > Partitions::kMax) {
      return absl::InvalidArgumentError(absl::StrCat(
          "partitions is ", ownership.partitions, ": give 1 to ", Partitions::kMax,
          ", or 0 to let each of the ", kSlotCount, " slots move by itself"));
    }
    CLUSTERKIT_RETURN_IF_ERROR(MemberAccess::UseWorker(ownership));
    CLUSTERKIT_RETURN_IF_ERROR(CheckHandlers(ownership.grants));
    CLUSTERKIT_ASSIGN_OR_RETURN(
        const SeedOptions seeds,
        CheckedSeeds({ownership.seeds, ownership.expect, /*copies=*/1, ownership.look_up,
                      /*keeps_data=*/false, ownership.bootstrap}));
    GroupMember::Ports ports{
        node,
        *deps_.loop,
        *deps_.transport,
        core_->options(),
        [this](auto report) { core_->ReportOwner(std::move(report), deps_.loop->Now()); },
        [this](const JobDetails& details) { return core_->Announce(details, deps_.loop->Now()); },
        [this](std::string text) { pump_->Warn(std::move(text)); },
        [loop = deps_.loop, weak = std::weak_ptr(pump_)] {
          loop->Post([weak] {
            if (const std::shared_ptr<Pump> pump = weak.lock()) pump->Run();
          });
        }};
    GroupWorker* const worker = ownership.worker;
    auto member = std::make_unique<GroupMember>(std::move(ownership), seeds, ports, *state_);
    CLUSTERKIT_RETURN_IF_ERROR(member->Start());
    if (worker != nullptr) MemberAccess::Attach(group_, worker);
    member_ = std::move(member);
    pump_->RunSoon();
    return absl::OkStatus();
  }
  template <typename Fn>  // absl::Status(GroupMember&)
  absl::Status AsMember(Fn fn) {
    if (member_ == nullptr) return NoGroup();
    pump_->RunSoon();
    return fn(*member_);
  }
  const GroupHandle& group() const { return group_; }

  const ViewPublisher& views() const { return views_; }
  std::shared_ptr<TokenTable> tokens() const {
    return state_ != nullptr ? state_->tokens() : nullptr;
  }
  void CheckThoroughly() { core_->SetThorough(true); }
  void WatchViews(std::function<void()> watcher) { pump_->WatchViews(std::move(watcher)); }
  void AfterEffects(absl::AnyInvocable<void()> then) { pump_->AfterEffects(std::move(then)); }
  void SaveState(absl::AnyInvocable<void(absl::Status)> done) {
    if (!pump_->halted().ok()) return;
    core_->RequestSave();
    pump_->RunSoon();
    pump_->AfterEffects([this, done = std::move(done)]() mutable { done(pump_->save_error()); });
  }
  CoreStatus Status() const {
    CoreStatus status = core_->Status(deps_.loop->Now());
    for (LinkStatus& link : status.links) {
      link.queued_bytes = deps_.transport->QueuedBytes(link.link);
    }
    return status;
  }
  Metrics Measure() const {
    Metrics metrics = core_->Measure(deps_.loop->Now());
    pump_->AddTo(metrics);
    metrics.received = received_;
    metrics.bytes_unreadable = bytes_unreadable_;
    for (size_t i = 0; i < refused_.size(); ++i) {
      const auto reason = static_cast<FrameRefusal>(i);
      metrics.frames_refused[reason] += refused_[reason];
    }
    core_->ForEachLink(
        [&](LinkId link) { metrics.now.queued_bytes += deps_.transport->QueuedBytes(link); });
    if (state_ != nullptr)
      MeasureGrants(*state_->tokens(), *views_.Latest(), deps_.loop->Now(), metrics);
    return metrics;
  }
  const Options& options() const { return core_->options(); }
  absl::StatusOr<RecoveryPlan> PlanRecovery() { return core_->PlanRecovery(); }
  const FaultInjection& injected_faults() const { return core_->injected_faults(); }

  // --- Transport::Handler --------------------------------------------------------------------
  LinkId OnAccept(const std::string& peer_host) override {
    const LinkId link = core_->OnAccept(peer_host, deps_.loop->Now());
    if (!deps_.transport->ProvesPeers() && !IsLoopback(peer_host)) {
      from_elsewhere_.insert(link);
      if (from_elsewhere_.size() % kForgetEvery == 0) ForgetEndedLinks();
      if (!core_->options().open_bus) CloseToOthers(*core_, deps_.loop->Now());
    }
    // The transport knows the link by this name only once it has it.
    pump_->RunSoon();
    return link;
  }
  absl::Status Reconfigure(Options options) {
    return Command([&](NodeCore& core, Instant now) {
      CLUSTERKIT_RETURN_IF_ERROR(options.Validate());
      CLUSTERKIT_RETURN_IF_ERROR(deps_.dialect->OnOptions(options));
      const absl::Status status = core.Reconfigure(WithoutWildcards(options), now);
      if (!status.ok()) (void)deps_.dialect->OnOptions(core.options());
      if (status.ok() && !options.open_bus) CloseToOthers(core, now);
      return status;
    });
  }
  void OnLinkUp(LinkId link) override {
    if (IsMembers(link)) return member_->links().OnLinkUp(link);
    TellSocket(link);
    Report([&](NodeCore& core, Instant now) { core.OnLinkUp(link, now); });
  }
  void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override {
    if (IsMembers(link)) return HangUpMembers(link);
    deps_.dialect->OnClosed(link);
    Report([&](NodeCore& core, Instant now) {
      if (cause == LinkDownCause::kUntrusted) {
        core.OnBadFrame(link, absl::PermissionDeniedError(detail.message()), now);
      } else {
        core.OnLinkDown(link, cause, now);
      }
    });
  }
  void OnStranger(const std::string& peer_host, const absl::Status& why) override {
    Report([&](NodeCore& core, Instant now) { core.OnStranger(peer_host, why, now); });
  }
  void OnFrame(LinkId link, std::string_view bytes) override {
    if (IsMembers(link)) {
      member_->links().OnFrame(link, bytes, deps_.loop->Now());
      return pump_->Run();
    }
    if (member_ != nullptr && MemberLinks::IsGreeting(bytes) && core_->Detach(link)) {
      member_->links().Adopt(link, bytes, deps_.loop->Now());
      return pump_->Run();
    }
    const absl::Status status = deps_.dialect->Hear(link, bytes, deps_.loop->Now(), heard_);
    if (!heard_.empty()) {
      received_[static_cast<size_t>(KindOf(heard_.back()))].bytes += bytes.size();
    } else if (!status.ok()) {
      bytes_unreadable_ += bytes.size();
    }
    if (!heard_.empty() || !status.ok()) {
      Report([&](NodeCore& core, Instant now) { Hear(core, link, status, now); });
    }
  }
  void OnBadFrame(LinkId link, const absl::Status& error) override {
    ++refused_[FrameRefusal::kFraming];
    if (IsMembers(link)) return HangUpMembers(link);
    Report([&](NodeCore& core, Instant now) { core.OnBadFrame(link, error, now); });
  }

  // --- Pump::Source --------------------------------------------------------------------------
  Ready TakeReady() override { return core_->TakeReady(); }
  void OnSaved(uint64_t number, Instant now) override { core_->OnSaved(number, now); }
  void OnTick(Instant now) override {
    DoubtUnreportedData(now);
    core_->OnTick(now);
    if (auto text = failover_warning_.Check(*views_.Latest(), core_->options(), now)) {
      pump_->Warn(*std::move(text));
    }
  }
  Instant NextDeadline() const override {
    return std::min(core_->NextDeadline(),
                    member_ != nullptr ? member_->NextDeadline() : Instant::InfiniteFuture());
  }
  bool OnIdle() override {
    if (member_ != nullptr) member_->Advance();
    return member_ != nullptr;
  }
  void OnEvent(const Event& event) override {
    if (member_ != nullptr) member_->OnEvent(event);
  }
  bool AwaitsCommit() const override { return core_->AwaitsCommit(); }
  void OnStopped() override { core_->EndAuthority(); }

 private:
  // A member of a group has links of its own beside those of the core.
  bool IsMembers(LinkId link) const { return member_ != nullptr && member_->links().Has(link); }
  void HangUpMembers(LinkId link) {
    member_->links().HangUp(link);
    pump_->Run();
  }

  // The loop runs, so the host has had its chance. Replicas must not copy what may be nothing.
  void DoubtUnreportedData(Instant now) {
    if (!std::exchange(data_reported_, true) && began_as_owner_)
      core_->ReportDataPresent(false, now);
  }

  // Who is not on this machine has to prove who it is, unless the bus is open.
  void CloseToOthers(NodeCore& core, Instant now) {
    for (const LinkId link : std::exchange(from_elsewhere_, {})) {
      if (IsMembers(link)) member_->links().HangUp(link);
      core.OnBadFrame(link, absl::PermissionDeniedError(kClosedBus), now);
    }
  }
  void ForgetEndedLinks() {
    std::set<LinkId> open;
    core_->ForEachLink([&](LinkId link) {
      if (from_elsewhere_.contains(link)) open.insert(link);
    });
    for (const LinkId link : from_elsewhere_) {
      if (IsMembers(link)) open.insert(link);
    }
    from_elsewhere_ = std::move(open);
  }

  void TellSocket(LinkId link) {
    const std::optional<Transport::LinkAddresses> socket = deps_.transport->SocketOf(link);
    if (socket) return core_->OnSocket(link, socket->local, socket->remote);
    core_->OnSocket(link, {deps_.transport->LocalHost(link)}, {});
  }

  // All that the dialect made of some bytes, and the error that ended them.
  void Hear(NodeCore& core, LinkId link, const absl::Status& status, Instant now) {
    DoubtUnreportedData(now);
    for (const Frame& frame : heard_) {
      ++received_[static_cast<size_t>(KindOf(frame))].frames;
      if (std::holds_alternative<Hello>(frame)) TellSocket(link);
      core.OnFrame(link, frame, now);
    }
    heard_.clear();
    if (status.ok()) return;
    ++refused_[ReasonFor(status)];
    core.OnBadFrame(link, status, now);
  }

  static FrameRefusal ReasonFor(const absl::Status& error) {
    if (absl::IsResourceExhausted(error)) return FrameRefusal::kOverLimit;
    return absl::IsUnimplemented(error) ? FrameRefusal::kUnknownKind : FrameRefusal::kMalformed;
  }

  const Deps deps_;
  const std::unique_ptr<NodeCore> core_;
  ViewPublisher views_;
  std::shared_ptr<Pump> pump_;
  std::shared_ptr<MemberState> state_;  // Null without Options::group.
  GroupHandle group_;
  std::unique_ptr<GroupMember> member_;
  FailoverWarning failover_warning_;
  std::set<LinkId> from_elsewhere_;  // Accepted, and not proven.
  std::vector<Frame> heard_;         // From one piece of bytes.
  std::array<Metrics::Traffic, kFrameKinds> received_{};
  CountBy<FrameRefusal> refused_;
  uint64_t bytes_unreadable_ = 0;
  bool began_as_owner_ = false;  // Of slots with data.
  bool data_reported_ = false;
};

absl::StatusOr<std::unique_ptr<Node>> Node::Start(const Options& options, const Deps& deps) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckDeps(deps));
  CLUSTERKIT_RETURN_IF_ERROR(options.Validate());
  CLUSTERKIT_ASSIGN_OR_RETURN(std::optional<PersistentState> state, LoadState(*deps.store));
  const bool closed = !options.open_bus && !deps.transport->ProvesPeers();
  const std::string shut_out = closed && state ? PeerOnAnotherMachine(*state) : "";
  CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t seed, options.seed ? *options.seed : os::RandomSeed());
  const bool carried = deps.dialect->CarriesRecord() && deps.store->CarriesRecord();
  const Instant now = deps.loop->Now();
  Options own = WithoutWildcards(options);
  if (!own.token_floor) own.token_floor = std::max<int64_t>(absl::ToUnixMicros(absl::Now()), 0);
  CLUSTERKIT_ASSIGN_OR_RETURN(
      std::unique_ptr<NodeCore> core,
      carried
          ? NodeCore::CreateWithMetadata(own, std::move(state), deps.store->Identity(), seed, now)
          : NodeCore::Create(own, std::move(state), seed, now));
  core->SetTracing(deps.trace != nullptr);
  // An operator who has forgotten --open-bus or TLS hears of it before any peer dials.
  if (!shut_out.empty()) {
    core->OnStranger(shut_out, absl::PermissionDeniedError(kClosedBus), deps.loop->Now());
  }
  Ready first = core->TakeReady();
  CLUSTERKIT_CHECK(first.view != nullptr);
  auto impl = std::make_unique<Impl>(deps, std::move(core), first.view);
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(first)));
  return std::unique_ptr<Node>(new Node(std::move(impl)));
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Node::~Node() = default;

void Node::AfterEffects(absl::AnyInvocable<void()> then) { impl_->AfterEffects(std::move(then)); }
void Node::SaveState(absl::AnyInvocable<void(absl::Status)> done) {
  impl_->SaveState(std::move(done));
}
std::shared_ptr<const ClusterView> Node::view() const { return impl_->views().Latest(); }
const ViewPublisher& Node::views() const { return impl_->views(); }

std::optional<uint64_t> Node::TokenFor(SlotId slot) const {
  return impl_->group().TokenFor(slot);
}
GroupHandle Node::group() const { return impl_->group(); }
absl::Status Node::JoinGroup(Ownership ownership) {
  return impl_->JoinGroup(*this, std::move(ownership));
}
absl::Status Node::SetConfig(std::string value, std::optional<uint64_t> if_version,
                             absl::AnyInvocable<void(absl::StatusOr<uint64_t>)> done) {
  return impl_->AsMember([&](GroupMember& member) {
    return member.SetConfig(std::move(value), if_version, std::move(done));
  });
}
absl::Status Node::ReportLoad(std::span<const SlotLoad> loads) {
  return impl_->AsMember([&](GroupMember& member) { return member.ReportLoad(loads); });
}

void Node::ReportReplication(const ReplicationStatus& status) {
  impl_->Report([&](NodeCore& core, Instant now) { core.ReportReplication(status, now); });
}
void Node::ReportHostAlive() {
  impl_->Report([](NodeCore& core, Instant now) { core.ReportHostAlive(now); });
}
void Node::ReportBusy(absl::Duration held) { impl_->ReportBusy(held); }
void Node::ReportDataPresent(bool present) {
  impl_->ReportDataPresent(present);
}
void Node::StepDown(const std::vector<NodeId>& successors) {
  impl_->Report([&](NodeCore& core, Instant now) { core.ReportStepDown(successors, now); });
}
void Node::CancelStepDown() {
  impl_->Report([](NodeCore& core, Instant now) { core.ReportStepDown(std::nullopt, now); });
}

void Node::ReportSlotsTransferred(uint64_t number, const SlotSet& slots) {
  impl_->Report(
      [&](NodeCore& core, Instant now) { core.ReportSlotsTransferred(number, slots, now); });
}

std::shared_ptr<const TokenTable> NodeInternals::Tokens(const Node& node) {
  return node.impl_->tokens();
}
void NodeInternals::BecomeServiceNode(Node& node) {
  node.impl_->Report([](NodeCore& core, Instant now) { core.BecomeServiceNode(now); });
}

absl::Status NodeInternals::Announce(Node& node, const JobDetails& details) {
  return node.impl_->Command(
      [&](NodeCore& core, Instant now) { return core.Announce(details, now); });
}

void NodeInternals::ReportHosting(Node& node, std::shared_ptr<const metadata::HostReport> report) {
  node.impl_->Report(
      [&](NodeCore& core, Instant now) { core.ReportHosting(std::move(report), now); });
}
void NodeInternals::UseSeedPort(Node& node,
                                absl::FunctionRef<void(metadata::SeedPort&, Instant now)> use) {
  node.impl_->Report([&](NodeCore& core, Instant now) { use(core.seed_port(), now); });
}
void NodeInternals::CheckThoroughly(Node& node) { node.impl_->CheckThoroughly(); }

void NodeInternals::WatchViews(Node& node, std::function<void()> watcher) {
  node.impl_->WatchViews(std::move(watcher));
}

absl::Status Node::Bootstrap(const BootstrapOrder& order) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckOrder(order));
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.seed_port().Bootstrap(order, now); });
}
absl::Status Node::Meet(const Endpoint& bus) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.Meet(bus, now); });
}
absl::Status Node::AddSlots(const SlotSet& slots) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.AddSlots(slots, now); });
}
absl::Status Node::RemoveSlots(const SlotSet& slots) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.RemoveSlots(slots, now); });
}
absl::Status Node::CompleteImport(const SlotSet& slots) {
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.CompleteImport(slots, now); });
}
absl::Status Node::FinishImport(const SlotSet& slots) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.FinishImport(slots, now); });
}

absl::StatusOr<RecoveryPlan> Node::PlanRecovery() { return impl_->PlanRecovery(); }

absl::Status Node::Recover(const RecoveryPlan& plan) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.Recover(plan, now); });
}

absl::Status Node::Replicate(const NodeId& primary) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.Replicate(primary, now); });
}
absl::Status Node::Forget(const NodeId& node) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.Forget(node, now); });
}
absl::Status Node::Reset(ResetMode mode) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.Reset(mode, now); });
}
absl::Status Node::SetConfigEpoch(Epoch epoch) {
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.SetConfigEpoch(epoch, now); });
}
bool Node::BumpEpoch() {
  bool grew = false;
  impl_->Report([&](NodeCore& core, Instant now) { grew = core.BumpEpoch(now); });
  return grew;
}
absl::Status Node::MoveSlots(const SlotSet& slots, const NodeId& to) {
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.MoveSlots(slots, to, now); });
}
absl::Status Node::CancelMove() {
  return impl_->Command([](NodeCore& core, Instant now) { return core.CancelMove(now); });
}
absl::Status Node::BeginExport(const SlotSet& slots, const NodeId& to) {
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.BeginExport(slots, to, now); });
}
absl::Status Node::BeginImport(const SlotSet& slots, const NodeId& from) {
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.BeginImport(slots, from, now); });
}
absl::Status Node::EndMigration(const SlotSet& slots) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.EndMigration(slots, now); });
}
absl::Status Node::BindSlots(const SlotSet& slots, const NodeId& owner) {
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.BindSlots(slots, owner, now); });
}
absl::Status Node::Failover(FailoverMode mode) {
  return impl_->Command([&](NodeCore& core, Instant now) { return core.Failover(mode, now); });
}
absl::Status Node::HandOver(absl::Duration at_most) {
  return impl_->Depart(Departure::kHandOver, at_most);
}
absl::Status Node::Stop(absl::Duration at_most) { return impl_->Depart(Departure::kStop, at_most); }
absl::Status Node::Leave(absl::Duration at_most) {
  return impl_->Depart(Departure::kLeave, at_most);
}
absl::Status Node::OverruleDataGuard() {
  return impl_->Command([](NodeCore& core, Instant now) { return core.OverruleDataGuard(now); });
}
absl::Status Node::Reconfigure(const Options& options) { return impl_->Reconfigure(options); }

void Node::InjectFaults(const FaultInjection& faults) {
  impl_->Report([&](NodeCore& core, Instant) { core.InjectFaults(faults); });
}
const FaultInjection& Node::injected_faults() const { return impl_->injected_faults(); }
absl::Status Node::KillLinks(const NodeId& peer, LinksWith which) {
  return impl_->Command(
      [&](NodeCore& core, Instant now) { return core.KillLinks(peer, which, now); });
}
CoreStatus Node::Status() const { return impl_->Status(); }
Metrics Node::Measure() const { return impl_->Measure(); }
const Options& Node::options() const { return impl_->options(); }

}  // namespace clusterkit
