// What is loaded at the start and saved afterwards.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bare_node/gossip/gossip_protocol.h"
#include "bare_node/gossip/switch_protocol.h"
#include "base/visits.h"
#include "membership/job_details.h"
#include "metadata/bootstrap/start_over.h"
#include "node/bootstrap_protocol.h"
#include "node/core/impl.h"
#include "node/metadata_protocol.h"

namespace clusterkit {
namespace {

// No election gets this far, nor does a false epoch, which CurrentEpoch::Follow() takes in steps.
constexpr Epoch kGreatestEpoch{uint64_t{1} << 62};

Epoch GreatestEpochIn(const PersistentState& state) {
  Epoch greatest = state.current_epoch;
  for (const NodeRecord& node : state.nodes) {
    greatest = std::max({greatest, node.config_epoch, node.term});
  }
  if (!state.ledger) return greatest;
  for (const VoteRecord& vote : state.ledger->votes) greatest = std::max(greatest, vote.epoch);
  return std::max(greatest, state.ledger->floor);
}

// REQUIRES: nodes in ascending order.
bool Knows(const PersistentState& state, const NodeId& id) {
  const auto found =
      std::lower_bound(state.nodes.begin(), state.nodes.end(), id,
                       [](const NodeRecord& node, const NodeId& key) { return node.id < key; });
  return found != state.nodes.end() && found->id == id;
}

absl::Status CheckState(const PersistentState& state, const Options& options) {
  auto bad = [](auto... parts) {
    return absl::InvalidArgumentError(absl::StrCat("state: ", parts...));
  };
  if (state.nodes.size() > options.max_nodes) {
    return bad(state.nodes.size(), " nodes, max_nodes is ", options.max_nodes);
  }
  if (const Epoch epoch = GreatestEpochIn(state); epoch > kGreatestEpoch) {
    return bad("epoch ", epoch.value, " is above ", kGreatestEpoch.value);
  }
  bool has_self = false;
  for (size_t i = 0; i < state.nodes.size(); ++i) {
    const NodeRecord& node = state.nodes[i];
    if (i > 0 && !(state.nodes[i - 1].id < node.id)) {
      return bad("nodes are not in ascending order at ", node.id.ToHex());
    }
    has_self = has_self || node.id == state.self;
    if (options.redis_peers && node.term.value != 0) {
      return bad(
          "the cluster has had safe writes, and redis_peers has none. Start this node with a "
          "new state");
    }
  }
  if (!has_self) return bad("no record of this node, ", state.self.ToHex());
  for (const NodeId& owner : state.slots.Owners()) {
    if (!Knows(state, owner)) return bad("slots of an unknown node, ", owner.ToHex());
  }
  return absl::OkStatus();
}

absl::Status CheckRecord(const PersistentState& state, bool carried, bool group) {
  if (state.record.empty()) return absl::OkStatus();
  const std::optional<metadata::Saved> saved = metadata::DecodeSaved(state.record);
  if (!saved || (saved->raft && saved->raft->self.node != state.self)) {
    return absl::DataLossError(
        "state: the record is damaged, of another node, or of a later release. Remove the state, "
        "and the node joins its cluster as a new member");
  }
  if (saved->twin) {
    return absl::AlreadyExistsError(
        "state: this is a copy of the state of a node that runs, and its peers have refused it. "
        "Remove the copied state and data, and the node joins as a new member");
  }
  const metadata::Content* content =
      saved->raft ? saved->raft->committed->content.get() : nullptr;
  if (content != nullptr && content->decides() && content->group != group) {
    return absl::FailedPreconditionError(
        absl::StrCat("state: the file is of ",
                     group ? "a cluster with data, and this node is of a group"
                           : "a group, and this node is not",
                     ". Give this node another directory or port"));
  }
  if (carried) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "state: the cluster keeps a record, and this node cannot: see Dialect::CarriesRecord and "
      "StateStore::CarriesRecord, and leave redis_peers off");
}

KnownNode FromRecord(const NodeRecord& record) {
  KnownNode node;
  node.id = record.id;
  node.shard = record.shard;
  node.bus = record.bus;
  node.client = record.client;
  node.role = record.role;
  node.voting = record.voting;
  node.primary = record.primary;
  // A suspicion (PFAIL) does not survive a restart.
  node.health = record.health == Health::kFail ? Health::kFail : Health::kOnline;
  node.config_epoch = record.config_epoch;
  node.term = record.term;
  node.voter_turn = record.voter_turn;
  node.no_failover = record.no_failover;
  node.SetDetails({record.hostname, record.name, {}});
  return node;
}

// A file from Redis 7.0 has no shard ids. Every node that imports such a file names each shard
// after the shard's primary, so all nodes agree.
void NameShard(KnownNode& node) {
  if (!node.shard.IsZero()) return;
  node.shard.bytes = (node.primary ? *node.primary : node.id).bytes;
}

// An announced address wins over a remembered one, field by field.
void SetOwnAddress(KnownNode& self, const Options& options) {
  self.bus.port = options.bus.port;
  self.client.port = options.client.port;
  if (!options.bus.host.empty()) self.bus.host = options.bus.host;
  if (!options.client.host.empty()) self.client.host = options.client.host;
  self.no_failover = options.no_failover;
  self.safe_writes = options.safe_writes;
  self.voting = options.voting;
  self.replica_priority = options.replica_priority;
  self.health = Health::kOnline;
  self.SetDetails(ToWire(options.details, {}));
}

}  // namespace

absl::StatusOr<std::unique_ptr<NodeCore>> NodeCore::Create(const Options& options,
                                                           std::optional<PersistentState> state,
                                                           uint64_t seed, Instant now) {
  return Impl::Make(options, std::move(state), std::nullopt, seed, now);
}

absl::StatusOr<std::unique_ptr<NodeCore>> NodeCore::CreateWithMetadata(
    const Options& options, std::optional<PersistentState> state, uint64_t store, uint64_t seed,
    Instant now) {
  const bool keeps = !options.redis_peers || (state && !state->record.empty());
  return Impl::Make(options, std::move(state), keeps ? std::optional(store) : std::nullopt, seed,
                    now);
}

absl::Status NodeCore::Impl::CheckCarried(const Options& options, std::optional<uint64_t> store) {
  if (store || !(options.safe_writes || options.use_record)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "safe_writes and use_record need a Dialect and a StateStore that carry the cluster's "
      "metadata: see CarriesRecord() of both");
}

absl::StatusOr<std::unique_ptr<NodeCore>> NodeCore::Impl::Make(const Options& options,
                                                               std::optional<PersistentState> state,
                                                               std::optional<uint64_t> store,
                                                               uint64_t seed, Instant now) {
  if (absl::Status status = options.Validate(); !status.ok()) return status;
  if (absl::Status status = CheckCarried(options, store); !status.ok()) return status;
  if (!state) {
    Rng identity(seed);
    KnownNode self;
    self.id = NodeId::Random(identity);
    self.shard = ShardId::Random(identity);
    SetOwnAddress(self, options);
    return std::make_unique<Impl>(Process{options, Rng(identity.Next()), 0, now, false, store},
                                  std::move(self), nullptr);
  }
  if (absl::Status status = CheckState(*state, options); !status.ok()) return status;
  const bool carried = store && !options.redis_peers;
  if (absl::Status status = CheckRecord(*state, carried, options.group); !status.ok())
    return status;
  Rng draw(seed);
  KnownNode self;
  for (const NodeRecord& record : state->nodes) {
    if (record.id == state->self) self = FromRecord(record);
  }
  SetOwnAddress(self, options);
  NameShard(self);
  const bool follows = self.role == Role::kReplica && self.primary != self.id;
  if (!follows || !self.primary || !Knows(*state, *self.primary)) self.primary.reset();
  const bool owned_slots = state->slots.CountOf(state->self) > 0;
  if (options.voting == Voting::kWitness &&
      (owned_slots || self.role == Role::kReplica || !state->open_slots.HasNoMarks())) {
    return absl::InvalidArgumentError(
        "voting: a witness owns no slots and follows nobody; reset this node first");
  }
  return std::make_unique<Impl>(Process{options, Rng(draw.Next()), 0, now, false, store},
                                std::move(self), &*state);
}

NodeCore::Impl::Impl(Process process, KnownNode self, const PersistentState* loaded)
    : process_(std::move(process)),
      serving_(process_.options, loaded != nullptr && loaded->slots.CountOf(self.id) > 0,
             process_.now),
      topology_(std::move(self), process_.options, serving_, job_) {
  process_.incarnation = process_.rng.Next() | 1;
  process_.began_empty = loaded == nullptr;
  const std::optional<VoteLedgerState> ledger = loaded != nullptr ? loaded->ledger : std::nullopt;
  metadata::Saved saved =
      metadata::DecodeSaved(loaded != nullptr ? loaded->record : "").value_or(metadata::Saved());
  if (process_.options.group) {
    group_ = TakeUp<GroupNode>();
  } else {
    bare_ = TakeUp<BareNode>();
  }
  if (saved.raft && saved.raft->committed->content->decides()) {
    protocol_ = std::make_unique<metadata::MetadataProtocol>(
        parts_, metadata::Entrance{metadata::Entrance::From::kDisk, std::move(saved), ledger});
  } else {
    protocol_ = ProtocolWithoutMetadata(ledger, saved);
  }
  if (loaded != nullptr) {
    Load(*loaded);
    protocol_->OnRestart();
  }
  outbox_.Save(/*sync=*/loaded == nullptr);
  Settle();
}

std::unique_ptr<Protocol> NodeCore::Impl::ProtocolWithoutMetadata(
    std::optional<VoteLedgerState> ledger, const metadata::Saved& saved) {
  // The state of a service's node is loaded before the node knows its job.
  const bool had_seeds =
      saved.carry_over || (saved.raft && saved.raft->committed->content->founded_at != 0);
  if (bare_ == nullptr || had_seeds)
    return std::make_unique<metadata::BootstrapProtocol>(parts_, std::move(ledger), saved);
  if (!process_.store) return std::make_unique<GossipProtocol>(bare_->parts(), std::move(ledger));
  return std::make_unique<metadata::SwitchProtocol>(bare_->parts(), std::move(ledger), saved);
}

void NodeCore::Impl::BecomeServiceNode(Instant now) {
  Begin(now);
  if (bare_ == nullptr) return;
  const std::unique_ptr<Job> former = std::move(job_);  // The protocol may still refer to it.
  bare_ = nullptr;
  serving_.FallSilent(false);
  service_ = TakeUp<ServiceNode>();
  if (protocol_->GoesByGossip()) {
    PersistentState state;
    protocol_->Save(state);
    const metadata::Saved saved = metadata::DecodeSaved(state.record).value_or(metadata::Saved());
    protocol_ = ProtocolWithoutMetadata(std::move(state.ledger), saved);
    // Releases before 0.4 founded a service by gossip, and served nothing until it had metadata.
    if (!saved.raft && (!IsPrimary() || table().slots().AssignedCount() > 0))
      metadata::StartOver(parts_, {"the founding of this node's cluster was never completed"});
  } else {
    protocol_->OnNewJob();
  }
  if (!process_.gone) Settle();
}

void NodeCore::Impl::Load(const PersistentState& state) {
  topology_.epoch().Adopt(GreatestEpochIn(state));
  for (const NodeRecord& record : state.nodes) {
    if (record.id == state.self) continue;
    KnownNode node = FromRecord(record);
    NameShard(node);
    peers_.Add(std::move(node), NodeAdded::By::kGossip);
  }
  SlotMap& slots = topology_.table().EditSlots();
  slots = state.slots;
  if (bare_ != nullptr && IsPrimary()) bare_->parts().shard.slot_marks.Load(state.open_slots);
  for (const NodeId& id : table().Ids()) {
    // A replica owns no slots, so slots recorded for a replica stay free until a node claims them.
    if (table().Find(id)->role == Role::kReplica) slots.Release(id);
  }
  outbox_.Discard();
}

PersistentState NodeCore::Impl::MakeState() const {
  const Uncounted uncounted;  // The state lists all nodes, whatever the input was.
  PersistentState state{.self = table().self_id(),
                        .current_epoch = topology_.epoch().value(),
                        .ledger = {},
                        .nodes = {},
                        .slots = table().slots(),
                        .open_slots = *job_->data().open_slots};
  protocol_->Save(state);
  state.nodes.reserve(table().size());
  table().ForEach([&state](const KnownNode& node) {
    state.nodes.push_back({node.id, node.shard, node.bus, node.client, node.role, node.voting,
                           node.primary, node.health, node.config_epoch, node.term, node.voter_turn,
                           node.no_failover, node.details.hostname, node.details.name});
  });
  return state;
}

}  // namespace clusterkit
