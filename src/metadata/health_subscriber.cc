#include "metadata/health_subscriber.h"

#include <algorithm>
#include <iterator>

#include "membership/addresses.h"
#include "membership/health_monitor.h"
#include "membership/job_details.h"
#include "membership/outbox.h"

namespace clusterkit::metadata {

void HealthSubscriber::OnMessage(const NodeId& peer, const ControlMessage& message) {
  if (peer == informant_) unread_ = message.bulletin;
}

void HealthSubscriber::Complete(ControlMessage& message, const NodeId& peer) const {
  if (peer == informant_) message.subscription = held_;
}

std::optional<NodeId> HealthSubscriber::ChooseInformant() {
  const std::optional<NodeId> controller = metadata_.raft_driver().raft().controller();
  if (!metadata_.content().sparse || controller == table_.self_id()) return std::nullopt;
  // A node that is no member is a stranger to the voters, and gets no bulletins.
  if (metadata_.content().Find(table_.self_id()) == nullptr) return std::nullopt;
  const auto is_reached = [this](const NodeId& id) {
    const KnownNode* node = table_.Find(id);
    return node != nullptr && node != &self() && !node->far && node->health == Health::kOnline;
  };
  if (controller && is_reached(*controller)) return controller;
  for (const MemberId& voter : metadata_.applied().voters) {
    if (is_reached(voter.node) && table_.Find(voter.node)->linked) return voter.node;
  }
  return std::nullopt;
}

void HealthSubscriber::Advance() {
  const std::optional<NodeId> informant = ChooseInformant();
  if (std::exchange(informant_, informant) != informant) {
    unread_ = nullptr;
    if (informant) metadata_.raft_driver().Tell(*informant);
  }
  if (!informant && std::exchange(informed_, false)) {
    unwell_.clear();
    held_.conditions = 0;
    placed_ = table_.Peers();
  }
  if (const auto bulletin = std::exchange(unread_, nullptr)) Read(*bulletin);
  if (!placed_.empty()) {
    for (const NodeId& id : std::exchange(placed_, {})) Show(id);
    review_due_ = true;
  }
  if (std::exchange(review_due_, false)) Review();
}

void HealthSubscriber::Read(const Bulletin& bulletin) {
  // A bulletin may name members of a version that has not arrived here.
  const bool applied = bulletin.members_of <= metadata_.applied().stamp;
  if (held_.source != bulletin.source) held_ = {bulletin.source, 0, 0, held_.digest};
  if (bulletin.conditions > held_.conditions && bulletin.members_of == metadata_.applied().stamp) {
    held_.conditions = bulletin.conditions;
    ReadConditions(UnpackConditions(bulletin.bits, metadata_.content().members));
  }
  if (!applied || bulletin.after > held_.profiles || bulletin.upto < held_.profiles) return;
  for (const Profile& profile : bulletin.profiles) {
    if (Take(profile)) {
      put_aside_.erase(profile.id);
    } else {
      put_aside_[profile.id] = profile;
    }
  }
  held_.profiles = bulletin.upto;
  held_.digest = bulletin.digest;
  if (held_.digest == 0) metadata_.raft_driver().Tell(*informant_);
}

void HealthSubscriber::ReadConditions(Unwell unwell) {
  told_by_ = *informant_;
  const Unwell before = std::exchange(unwell_, std::move(unwell));
  if (!std::exchange(informed_, true)) {
    placed_ = table_.Peers();
    return;
  }
  std::vector<std::pair<NodeId, Condition>> changes;
  std::ranges::set_symmetric_difference(before, unwell_, std::back_inserter(changes));
  for (const auto& [id, condition] : changes) {
    placed_.push_back(id);
    // The failure of a voter concerns all nodes, and so comes by no notice.
    const KnownNode* node = table_.Find(id);
    const bool votes = std::ranges::contains(metadata_.applied().voters, id, &MemberId::node);
    if (votes && node != nullptr && node != &self() && ConditionOf(id) == Condition::kFail)
      health_.OnTold(id, Health::kFail, told_by_);
  }
}

Condition HealthSubscriber::ConditionOf(const NodeId& id) const {
  const auto found = unwell_.find(id);
  return found == unwell_.end() ? Condition::kWell : found->second;
}

void HealthSubscriber::Show(const NodeId& id) {
  const KnownNode* node = table_.Find(id);
  if (node == nullptr || !node->far) return;
  const Condition condition = ConditionOf(id);
  // Hosts take a link for a sign that the details are known.
  const bool linked = informed_ && condition == Condition::kWell && node->described;
  if (node->linked != linked) table_.Edit(id).linked = linked;
  if (!informed_) return;
  const Health other = condition == Condition::kPfail ? Health::kPfail : Health::kOnline;
  health_.OnTold(id, condition == Condition::kFail ? Health::kFail : other, told_by_);
}

// Makes up for a lost FailNotice or retraction, and for what a near member could not say itself.
void HealthSubscriber::Review() {
  absl::erase_if(put_aside_, [this](const auto& entry) { return Take(entry.second); });
  const std::vector<NodeId> troubled(table_.troubled().begin(), table_.troubled().end());
  for (const NodeId& id : troubled) {
    const KnownNode* node = table_.Find(id);
    if (node == nullptr || node->health == Health::kOnline) continue;
    if (ConditionOf(id) == Condition::kFail) {
      health_.OnTold(id, Health::kFail, told_by_);
    } else if (informed_) {
      health_.OnAnsweredElsewhere(id, now_);
    }
  }
}

bool HealthSubscriber::Take(const Profile& profile) {
  const KnownNode* known = table_.Find(profile.id);
  if (known == nullptr || known == &self()) return true;
  if (known->described && ProfileOf(*known) == profile) return true;
  if (!informant_) return false;
  const bool moved = known->bus != profile.bus;
  if (!known->far) {
    const bool speaks = known->health == Health::kOnline && (known->linked || known->described);
    if (speaks || (moved && ConditionOf(profile.id) != Condition::kWell)) return false;
  }
  if (!moved) {
    addresses_.Set(profile.id, profile.bus, profile.client, AddressChanged::Cause::kGossip);
  } else if (!profile.bus.host.empty() && profile.bus.port != 0) {
    GossipEntry entry;
    entry.id = profile.id;
    entry.bus = profile.bus;
    entry.client = profile.client;
    addresses_.OnMoved(*informant_, entry);
  }
  KnownNode& node = table_.Edit(profile.id, /*config=*/known->voting != profile.voting);
  node.described = true;
  if (node.far) node.linked = informed_ && ConditionOf(node.id) == Condition::kWell;
  node.safe_writes = profile.safe_writes;
  node.no_failover = profile.no_failover;
  node.replica_priority = static_cast<int>(profile.replica_priority);
  if (const Voting from = std::exchange(node.voting, profile.voting); from != profile.voting)
    Emit(VotingChanged{node.id, from, node.voting});
  if (node.details != profile.details && node.SetDetails(profile.details)) {
    Emit(NodeDetailsChanged{NodeDetailsChanged::Cause::kSaidSo, node.id,
                            ProgramsPart(node.details)});
  }
  outbox_.SaveLater();
  return true;
}

}  // namespace clusterkit::metadata
