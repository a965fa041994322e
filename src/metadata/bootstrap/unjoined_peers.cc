#include "metadata/bootstrap/unjoined_peers.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clusterkit/describe.h"
#include "events/notice_words.h"
#include "membership/connections.h"
#include "membership/membership.h"
#include "membership/peers.h"
#include "metadata/bootstrap/seed_dialer.h"
#include "view/zone.h"

namespace clusterkit::metadata {
namespace {

using Stance = Seeking::Stance;

// A new cluster would be empty and healthy, and its clients would take their data for deleted.
constexpr char kKeepsData[] =
    "this node has found no cluster, and bootstraps none because it keeps the data of an earlier "
    "one: start that cluster's other nodes; or stop this node, and put its state file back or move "
    "its data and state file aside";

std::string TooFewHaveMet(uint64_t count, uint64_t needs) {
  return absl::StrCat("this node has found no cluster, and only ", count, " of the ", needs,
                      " distinct nodes that a bootstrap needs have met: start more nodes, "
                      "correct the seeds, or expect fewer (--expect)");
}

}  // namespace

UnjoinedPeers::UnjoinedPeers(const Parts& parts, std::optional<CarryOver> carry_over)
    : Part(parts), parts_(parts), carry_over_(std::move(carry_over)) {}

// --- Peers ---------------------------------------------------------------------------------------

bool UnjoinedPeers::OnMessage(const NodeId& from, const ControlMessage& message) {
  Peer& peer = peers_[from];
  const uint64_t incarnation = table_.facts(from).incarnation;
  if (peer.incarnation == incarnation && message.serial < peer.serial) return false;
  peer = {incarnation, message.serial};
  // A peer that has yet to know this node cannot have counted it.
  if (message.seeking) peer.seeking = message.knows_receiver ? *message.seeking : Seeking();
  if (message.clock) peer.clock = TokenClock{*message.clock, now_};
  peer.ballot = message.ballot;
  peer.cluster = message.raft ? message.raft->cluster : 0;
  peer.has_metadata = message.report.has_value();
  peer.knows_this_node = message.knows_receiver;
  return true;
}

bool UnjoinedPeers::IsReached(const NodeId& peer) const {
  const KnownNode* node = table_.Find(peer);
  return node != nullptr && node->linked && node->health == Health::kOnline &&
         peers_.contains(peer);
}

bool UnjoinedPeers::IsUnjoined(const NodeId& peer) const {
  if (!IsReached(peer)) return false;
  const std::optional<Seeking>& seeking = peers_.at(peer).seeking;
  return seeking && !seeking->proposer.IsZero();
}

bool UnjoinedPeers::Backs(const NodeId& proposer) const { return backed_.contains(proposer); }

bool UnjoinedPeers::IsUnknownTo(const NodeId& peer) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && !found->second.knows_this_node;
}

bool UnjoinedPeers::HasSealed(const NodeId& peer, uint64_t cluster) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second.cluster == cluster;
}

void UnjoinedPeers::LinkTo(const NodeId& node, const Endpoint& bus) {
  if (table_.Find(node) != nullptr || table_.size() >= options_.max_nodes) return;
  KnownNode known;
  known.id = node;
  known.bus = bus;
  parts_.membership.Introduce(node);
  parts_.peers.Add(std::move(known), NodeAdded::By::kGossip);
  parts_.connections.DialDue();
}

// --- This node -----------------------------------------------------------------------------------

bool UnjoinedPeers::Review() {
  const SeedBook& book = parts_.seeds.book();
  Seeking next{table_.self_id(), self().bus, 0, static_cast<uint64_t>(book.seeds()->copies)};
  const Seeking* least = nullptr;
  for (const auto& [id, peer] : peers_) {
    if (!IsUnjoined(id)) continue;
    if (id < next.proposer) next = {id, table_.Find(id)->bus, 0, next.copies};
    if (least == nullptr || peer.seeking->proposer < least->proposer) least = &*peer.seeking;
  }
  if (least != nullptr && least->proposer < next.proposer)
    LinkTo(least->proposer, least->proposer_bus);
  objection_ = FindObjection();
  next.stance = TakeStance(next.proposer);
  // A cluster may still answer at a seed, or dial this node.
  const Instant long_ago = now_ - options_.HandshakeTimeout();
  if (!listens_since_) listens_since_ = now_;
  const bool listens = *listens_since_ > long_ago || book.HasNewsSince(long_ago);
  if (!listens && objection_.empty()) next.needs = roll_.needs;
  absl::erase_if(backed_, [&](const auto& backed) { return listens || backed.second < long_ago; });
  if (next.needs > 0) backed_[next.proposer] = now_;
  return std::exchange(own_, std::move(next)) != own_;
}

std::string UnjoinedPeers::FindObjection() {
  const SeedBook& book = parts_.seeds.book();
  for (const auto& [id, peer] : peers_) {
    if (!IsReached(id)) continue;
    if (peer.has_metadata) {
      listens_since_ = now_;
      return absl::StrCat("the node at ", clusterkit::Describe(table_.Find(id)->client),
                          " knows of a cluster, and this node waits to reach a member of it");
    }
    const auto copies = static_cast<uint64_t>(book.seeds()->copies);
    if (IsUnjoined(id) && peer.seeking->copies != copies) {
      return absl::StrCat("the node at ", clusterkit::Describe(table_.Find(id)->client),
                          " was told to keep ", peer.seeking->copies, " copies, and this node ",
                          copies, ": start all nodes with the same --copies");
    }
  }
  if (book.seeds()->keeps_data) return kKeepsData;
  return book.SignOfCluster(now_ - options_.HandshakeTimeout(),
                            [this](const NodeId& id) { return IsUnjoined(id); });
}

Stance UnjoinedPeers::TakeStance(const NodeId& proposer) {
  const SeedBook& book = parts_.seeds.book();
  const bool ordered = now_ < order_lapses_;
  // A node that follows another proposer may be about to have another cluster.
  roll_ = book.CallRoll(ordered ? order_ : BootstrapOrder(), [&](const NodeId& id) {
    return IsUnjoined(id) && peers_.at(id).seeking->proposer == proposer;
  });
  if (!roll_.missing.empty()) return Stance::kDoubts;
  if (ordered) return order_.without.empty() ? Stance::kOrders : Stance::kOverrules;
  // The members stop calling when they have given a lost node up, but they still have the data.
  if (book.IsStranded()) return Stance::kDoubts;
  return book.seeds()->automatic ? Stance::kAgrees : Stance::kJoins;
}

absl::Status UnjoinedPeers::TakeOrder(const BootstrapOrder& order) {
  const SeedBook& book = parts_.seeds.book();
  if (book.seeds()->keeps_data) return absl::FailedPreconditionError(kKeepsData);
  std::string why = FindObjection();
  if (why.empty())
    why = WhyIncomplete(book.CallRoll(order, [this](const NodeId& id) { return IsUnjoined(id); }));
  if (!why.empty()) return absl::UnavailableError(why);
  order_ = order;
  order_lapses_ = now_ + 3 * options_.HandshakeTimeout();
  return absl::OkStatus();
}

std::string UnjoinedPeers::BootstrapCommand() const {
  return absl::StrCat("clusterkit-ctl ", clusterkit::Describe(self().client), " bootstrap");
}

std::string UnjoinedPeers::WhyIncomplete(const SeedBook::RollCall& roll) const {
  if (roll.missing.empty()) {
    const auto is_new = [this](const auto& peer) { return IsUnjoined(peer.first); };
    const auto count = static_cast<uint64_t>(std::ranges::count_if(peers_, is_new)) + 1;
    return count < roll.needs ? TooFewHaveMet(count, roll.needs) : "";
  }
  // Operators name nodes by their ports for clients.
  const std::string addresses =
      absl::StrJoin(roll.missing, ",", [this](std::string* out, Endpoint address) {
        address.port = static_cast<uint16_t>(address.port - self().bus.port + self().client.port);
        *out += clusterkit::Describe(address);
      });
  return absl::StrCat("this node has found no cluster, and no new node answers at ", addresses,
                      ": start the nodes there, check the network and TLS, or correct the seeds; "
                      "if no member runs there or ever will, run ",
                      BootstrapCommand(), " --without=", addresses);
}

// --- The proposer --------------------------------------------------------------------------------

std::vector<NodeId> UnjoinedPeers::Reached() const {
  std::vector<NodeId> reached;
  for (const auto& [id, peer] : peers_) {
    if (IsUnjoined(id)) reached.push_back(id);
  }
  return reached;
}

std::vector<NodeId> UnjoinedPeers::Followers() const {
  std::vector<NodeId> followers;
  for (const auto& [id, peer] : peers_) {
    if (IsUnjoined(id) && peer.seeking->proposer == table_.self_id() &&
        followers.size() + 1 < std::min(options_.max_nodes, kMaxMembers))
      followers.push_back(id);
  }
  return followers;
}

std::string UnjoinedPeers::WhyNotWith(const std::vector<NodeId>& followers) const {
  // Those decide who have the strongest stance.
  Stance stance = own_.stance;
  bool doubts = stance == Stance::kDoubts;
  for (const NodeId& id : followers) {
    stance = std::max(stance, peers_.at(id).seeking->stance);
    doubts = doubts || peers_.at(id).seeking->stance == Stance::kDoubts;
  }
  if (stance != Stance::kOverrules && own_.stance == Stance::kDoubts) {
    if (!roll_.missing.empty()) return WhyIncomplete(roll_);
    return absl::StrCat(
        "a cluster has looked for a node of its own at this address: to join it, "
        "add its nodes to the seeds; if it has ended for good, run ",
        BootstrapCommand());
  }
  if (stance < Stance::kAgrees) {
    return absl::StrCat(
        "this node has found no cluster, and waits for one; if this is the first "
        "start, or no member will ever return, run ",
        BootstrapCommand());
  }
  uint64_t needs = own_.stance == stance ? roll_.needs : 1, count = followers.size() + 1;
  for (const NodeId& id : followers) {
    const Seeking& seeking = *peers_.at(id).seeking;
    if (seeking.stance == stance) needs = std::max(needs, seeking.needs);
  }
  if (count < needs) return TooFewHaveMet(count, needs);
  if (stance != Stance::kOverrules && doubts) {
    return absl::StrCat(kBootstrapGoesOn,
                        "this node waits until all seeds of the other new nodes have answered; if "
                        "this lasts, see the logs of those nodes");
  }
  if (own_.needs == 0) {
    return absl::StrCat(kBootstrapGoesOn,
                        "this node listens for an existing cluster before it bootstraps one");
  }
  bool has_holder = self().voting != Voting::kWitness;
  for (const NodeId& id : followers) {
    const KnownNode& node = *table_.Find(id);
    has_holder = has_holder || node.voting != Voting::kWitness;
    if (peers_.at(id).seeking->needs > 0) continue;
    return absl::StrCat(kBootstrapGoesOn, "this node waits until the node at ",
                        clusterkit::Describe(node.client),
                        " is ready for a bootstrap; if this lasts, see the log of that node");
  }
  return has_holder ? "" : "all new nodes are witnesses: start a node that holds data";
}

std::string UnjoinedPeers::WhyNoBootstrap() const {
  if (!objection_.empty()) return objection_;
  if (own_.proposer == table_.self_id()) return WhyNotWith(Followers());
  if (std::string why = WhyNotWith(Reached()); !why.empty()) return why;
  return absl::StrCat("this node waits until the node whose bus is at ",
                      clusterkit::Describe(own_.proposer_bus),
                      " bootstraps a cluster: all new nodes must reach that node");
}

std::optional<UnjoinedPeers::Plan> UnjoinedPeers::PlanBootstrap(const Ballot& own_ballot) const {
  if (own_.proposer != table_.self_id() || own_.needs == 0) return std::nullopt;
  const std::vector<NodeId> followers = Followers();
  if (!WhyNotWith(followers).empty()) return std::nullopt;
  Plan plan = PlanWith(followers);
  plan.charter.ballot.round = std::max(plan.charter.ballot.round, own_ballot.round + 1);
  return plan;
}

UnjoinedPeers::Plan UnjoinedPeers::PlanWith(const std::vector<NodeId>& followers) const {
  Plan plan;
  const auto add = [&](const KnownNode& node) {
    plan.founders.push_back({{{node.id, kInitialStorageId},
                              node.shard,
                              node.bus,
                              node.client,
                              node.voting == Voting::kWitness},
                             ZoneKey(node.details)});
  };
  add(self());
  std::optional<CarryOver> known = carry_over_;
  std::vector<uint64_t> clocks{parts_.process.Clock()};
  Charter& charter = plan.charter;
  charter.ballot.round = 1;
  for (const NodeId& id : followers) {
    const Peer& peer = peers_.at(id);
    add(*table_.Find(id));
    if (peer.seeking->carry_over) known = Combine(known, *peer.seeking->carry_over);
    if (peer.clock) clocks.push_back(peer.clock->Read(now_));
    charter.ballot.round = std::max(charter.ballot.round, peer.ballot.round + 1);
  }
  charter.token_base = AgreedTime(std::move(clocks));
  charter.founded_at = std::max<uint64_t>(charter.token_base, 1);
  if (!known) return plan;
  charter.token_base = std::max(charter.token_base, known->token + kEpochGap);
  charter.config = CarriedOver(known->config);
  return plan;
}

}  // namespace clusterkit::metadata
