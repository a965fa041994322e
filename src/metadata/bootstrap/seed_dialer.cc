#include "metadata/bootstrap/seed_dialer.h"

#include <algorithm>

#include "membership/connections.h"
#include "membership/protocol.h"
#include "metadata/bootstrap/arbitration.h"
#include "metadata/hosting.h"

namespace clusterkit::metadata {
namespace {

// Between two dials of an address. A node that has no cluster is in a hurry.
constexpr absl::Duration kBetweenSeedDials = absl::Seconds(1);
constexpr absl::Duration kBetweenHastyDials = absl::Milliseconds(250);
constexpr absl::Duration kLongestOwnDial = absl::Seconds(2);
// A voter dials so many lost members. The others need to find the cluster by their seeds.
constexpr size_t kMostLostMembers = 64;

}  // namespace

SeedDialer::SeedDialer(const Parts& parts)
    : Part(parts),
      connections_(parts.connections),
      protocol_(parts.protocol),
      arbitration_(parts.arbitration) {}

void SeedDialer::OnSeeds(const Seeds& seeds) {
  book_.SetSeeds(seeds, self().bus, now_);
  Advance();
}

void SeedDialer::StartOver(uint64_t shunned) {
  book_.ForgetAnswers();
  dials_.clear();
  callers_.clear();
  ending_.clear();
  shunned_ = shunned;
  shuns_until_ = shunned != 0 ? now_ + 2 * options_.node_timeout : Instant::InfinitePast();
}

// --- Dials ---------------------------------------------------------------------------------------

// Where seeds list the members, an orchestrator may have given a lost address to anybody.
std::vector<Endpoint> SeedDialer::LostMembers() {
  std::vector<Endpoint> lost;
  View();
  if (table_.all_well() || topology_.record() == nullptr || !View().IsVoter(table_.self_id()))
    return lost;
  if (const SeedGreeting own = book_.Greeting(); own.shares_name || own.alone) return lost;
  for (const NodeId& id : table_.troubled()) {
    const KnownNode& node = *table_.Find(id);
    if (lost.size() == kMostLostMembers) break;
    if (!node.linked && !node.bus.host.empty()) lost.push_back(node.bus);
  }
  return lost;
}

bool SeedDialer::IsInTouchWith(const NodeId& peer) const {
  const KnownNode* node = table_.Find(peer);
  if (node == nullptr || node->health != Health::kOnline) return false;
  // A member that reaches no majority looks for anybody who knows where the voters are now.
  if (node->far) return topology_.record() == nullptr || topology_.record()->failures_survived >= 0;
  return !table_.HasFacts(peer) || !std::as_const(table_).facts(peer).stranger;
}

bool SeedDialer::FollowDial(const Endpoint& bus, const SeedBook::Address& address, Dials& dials) {
  if (dials.link) {
    if (connections_.Find(*dials.link) != nullptr) return false;
    dials.link.reset();
    book_.OnSilent(bus);
    const bool lasts = !address.own && now_ - address.listed_at >= options_.HandshakeTimeout();
    if (lasts && !std::exchange(dials.told_silence, true)) Emit(MeetFailed{bus});
  }
  if (!address.answer || !IsInTouchWith(address.answer->node)) return now_ >= dials.next;
  if (address.answer->greeting) book_.OnKnown(bus, NodeId(address.answer->node), now_);
  return false;
}

void SeedDialer::Advance() {
  if (!has_seeds()) return;
  std::erase_if(ending_, [this](const auto& process) { return now_ >= process.second; });
  book_.SetLost(LostMembers(), now_);
  book_.SetReferral(arbitration_.referral(), now_);
  std::erase_if(dials_,
                [&](const auto& entry) { return !book_.addresses().contains(entry.first); });
  // A node that has just started dials its known peers, which may spell their addresses otherwise.
  // A second link at the same time could break both.
  const Instant first = table_.size() > 1
                            ? began_ + std::min(options_.HandshakeTimeout() / 2, kLongestOwnDial)
                            : began_;
  std::vector<Endpoint> due;
  for (const auto& [bus, address] : book_.addresses()) {
    Dials& dials = dials_.try_emplace(bus, Dials{.next = first}).first->second;
    if (FollowDial(bus, address, dials)) due.push_back(bus);
  }
  if (due.empty()) return;
  table_.ForEach([&](const KnownNode& node) {
    const auto place = std::ranges::lower_bound(due, node.bus);
    if (place == due.end() || *place != node.bus || &node == &self() || !IsInTouchWith(node.id))
      return;
    book_.OnKnown(node.bus, node.id, now_);
    due.erase(place);
  });
  for (const Endpoint& bus : due) {
    Link& link = connections_.Dial(bus, std::nullopt, std::nullopt);
    link.by_seed = true;
    Dials& dials = dials_.at(bus);
    dials.link = link.id;
    dials.last = now_;
    // A member has to find a new node while that one still listens for a cluster.
    dials.next =
        now_ + std::min(topology_.record() == nullptr ? kBetweenHastyDials : kBetweenSeedDials,
                        options_.HandshakeTimeout() / 3);
  }
}

// The caller waits until this node's seeds lead back to it.
void SeedDialer::OnUnknownCaller() {
  wants_lookup_ = true;
  for (auto& [bus, dials] : dials_)
    dials.next = std::min(dials.next, dials.last + kBetweenHastyDials);
}

// --- Hellos --------------------------------------------------------------------------------------

SeedGreeting SeedDialer::OwnGreeting() const {
  SeedGreeting greeting = book_.Greeting();
  protocol_->Greet(greeting);
  return greeting;
}

std::optional<SeedGreeting> SeedDialer::Greet(const Link& link, const NodeId* dialler) const {
  if (!has_seeds()) return std::nullopt;
  SeedGreeting greeting = OwnGreeting();
  // The nodes of a service are often named one by one, also beside a name of all of them.
  greeting.shares_name = greeting.shares_name && options_.group;
  greeting.by_seed = link.by_seed;
  greeting.leads_back = dialler != nullptr && book_.LeadsTo(*dialler);
  const auto address = book_.addresses().find({link.remote_host, link.remote_port});
  greeting.trusts = link.by_seed && address != book_.addresses().end() && address->second.answer &&
                    address->second.answer->trusted;
  return greeting;
}

void SeedDialer::OnOwnHello(const Hello& hello) {
  if (has_seeds() && hello.seeds && hello.seeds->by_seed) book_.OnOwnHost(hello.receiver_host);
}

bool SeedDialer::OnHello(const Link& link, const Hello& hello) {
  if (!has_seeds()) return true;
  const bool known = table_.Find(hello.sender) != nullptr;
  const bool trusted = link.by_seed && JudgeAnswer(link, hello);
  if (!hello.seeds) return !link.by_seed || known || trusted;
  const SeedGreeting& theirs = *hello.seeds;
  if (theirs.by_seed && !known && !book_.LeadsTo(hello.sender)) OnUnknownCaller();
  const SeedGreeting own = OwnGreeting();
  if (theirs.by_seed && theirs.member && own.cluster == 0) book_.OnInvited(link.remote_host, now_);
  const bool rivals = own.cluster != 0 && theirs.cluster != 0 && own.cluster != theirs.cluster;
  // The caller's trust may be meant for a node that had this address before.
  const bool trusts = rivals && theirs.trusts && NoteCaller(hello.sender);
  if (rivals) protocol_->OnOtherCluster(link, hello, trusted || trusts);
  if (!link.by_seed || known) return true;
  // Of two generations of one cluster, the former may follow the later.
  return trusted && !Shuns(theirs.cluster) && (!rivals || own.founded_at == theirs.founded_at);
}

bool SeedDialer::JudgeAnswer(const Link& link, const Hello& hello) {
  const Endpoint bus{link.remote_host, link.remote_port};
  const auto dials = dials_.find(bus);
  if (dials == dials_.end() || !book_.addresses().contains(bus)) return false;
  dials->second.link.reset();
  dials->second.told_silence = false;
  // Only its refusal will show that a node without seeds belongs to another cluster.
  if (!hello.seeds) dials->second.next = now_ + options_.HandshakeTimeout();
  const bool stays_out = ending_.contains(hello.incarnation) || WasRemoved(hello.sender);
  return book_.OnAnswer(bus, hello.sender, hello.seeds, OwnGreeting(), now_) && !stays_out;
}

bool SeedDialer::NoteCaller(const NodeId& caller) {
  constexpr size_t kMostCallers = 64;
  if (std::ranges::contains(callers_, caller)) return true;
  if (callers_.size() == kMostCallers) callers_.pop_front();
  callers_.push_back(caller);
  return false;
}

void SeedDialer::OnRemoved(const NodeId& node) {
  if (has_seeds() && table_.HasFacts(node) && ending_.size() < options_.max_nodes)
    ending_[std::as_const(table_).facts(node).incarnation] = now_ + options_.HandshakeTimeout();
}

// A member of a group removes itself whenever it stops.
bool SeedDialer::WasRemoved(const NodeId& node) const {
  const RecordStatus* status = topology_.record().get();
  if (options_.group || status == nullptr || status->hosting == nullptr) return false;
  const Departed* departed = status->hosting->version->content->FindDeparted(node);
  return departed != nullptr && !departed->retired;
}

}  // namespace clusterkit::metadata
