#include "metadata/bulletin.h"

#include <algorithm>
#include <limits>

namespace clusterkit::metadata {
namespace {

uint64_t DigestOf(const KnownNode& node) {
  uint64_t digest = node.details_digest;
  const auto mix = [&](uint64_t word) { digest = (digest ^ word ^ digest >> 32) * 0x100000001b3; };
  std::ranges::for_each(node.id.bytes, mix);
  for (const Endpoint* endpoint : {&node.bus, &node.client}) {
    for (const char c : endpoint->host) mix(static_cast<uint8_t>(c));
    mix(uint64_t{endpoint->port} << 8);
  }
  mix(static_cast<uint64_t>(node.voting));
  mix((node.safe_writes ? 1 : 0) + (node.no_failover ? 2 : 0));
  mix(static_cast<uint64_t>(node.replica_priority));
  return digest;
}

size_t BytesOf(const Profile& profile) {
  const NodeDetails& details = profile.details;
  size_t bytes = 48 + profile.bus.host.size() + profile.client.host.size() +
                 details.hostname.size() + details.name.size();
  for (const auto& [key, value] : details.metadata) bytes += 4 + key.size() + value.size();
  return bytes;
}

Condition ConditionOf(const KnownNode& node, bool self) {
  if (node.health == Health::kFail) return Condition::kFail;
  if (node.health == Health::kPfail) return Condition::kPfail;
  return node.linked || self ? Condition::kWell : Condition::kUnlinked;
}

}  // namespace

Profile ProfileOf(const KnownNode& node) {
  return {node.id,
          node.bus,
          node.client,
          node.voting,
          node.safe_writes,
          node.no_failover,
          static_cast<uint32_t>(node.replica_priority),
          node.details};
}

bool IsSound(const Profile& profile) {
  // Other characters would be taken apart when the state file is read again.
  const auto legible = [](char c) {
    return c > ' ' && c < 0x7f && c != ',' && c != '@' && c != '=';
  };
  return std::ranges::all_of(profile.bus.host, legible) &&
         std::ranges::all_of(profile.client.host, legible) &&
         profile.replica_priority <= std::numeric_limits<int>::max() &&
         profile.details.Validate().ok();
}

std::vector<uint8_t> PackConditions(const Unwell& unwell, const SharedList<Member>& members) {
  std::vector<uint8_t> bits;
  for (const auto& [id, condition] : unwell) {
    if (members.Find(id) == nullptr) continue;
    const size_t index = members.IndexOf(id);
    bits.resize(index / 4 + 1);
    bits.back() |= static_cast<uint8_t>(static_cast<int>(condition) << index % 4 * 2);
  }
  return bits;
}

Unwell UnpackConditions(const std::vector<uint8_t>& bits, const SharedList<Member>& members) {
  Unwell unwell;
  for (size_t index = 0; index < std::min(members.size(), 4 * bits.size()); ++index) {
    const auto condition = static_cast<Condition>(bits[index / 4] >> index % 4 * 2 & 3);
    if (condition != Condition::kWell)
      unwell.emplace_hint(unwell.end(), members.At(index).id.node, condition);
  }
  return unwell;
}

void BulletinSource::Post(const KnownNode& member, bool self) {
  const auto known = unwell_.find(member.id);
  const Condition condition = ConditionOf(member, self);
  if (condition != (known == unwell_.end() ? Condition::kWell : known->second)) ++conditions_;
  if (condition == Condition::kWell) {
    unwell_.erase(member.id);
  } else {
    unwell_[member.id] = condition;
  }
  // What a state file says of a node may be older than what the others know.
  if (!member.described && !self) return;
  const uint64_t digest = DigestOf(member);
  const auto posted = posted_.find(member.id);
  if (posted != posted_.end() && posted->second.digest == digest) return;
  Withdraw(member.id);
  if (!IsSound(ProfileOf(member))) return;
  posted_[member.id] = {digest, ++profiles_};
  by_change_[profiles_] = member.id;
  digest_ += digest;
}

void BulletinSource::Remove(const NodeId& member) {
  unwell_.erase(member);
  Withdraw(member);
  ++profiles_;  // The digest is another.
}

void BulletinSource::Withdraw(const NodeId& member) {
  const auto posted = posted_.find(member);
  if (posted == posted_.end()) return;
  digest_ -= posted->second.digest;
  by_change_.erase(posted->second.change);
  posted_.erase(posted);
}

bool BulletinSource::HasNewsFor(const Subscription& held) const {
  return held.source != name_ || held.profiles != profiles_ || held.conditions != conditions_;
}

Bulletin BulletinSource::Write(Subscription& held, const NodeTable& table, const Version& version,
                               size_t most_bytes) {
  Bulletin bulletin;
  bulletin.source = name_;
  bulletin.members_of = version.stamp;
  const uint64_t digest = digest_ | 1;
  if (held.source != name_ || held.profiles > profiles_) held = {name_, 0, 0, held.digest};
  bulletin.after = held.profiles;
  // The receiver has the same profiles from another voter.
  if (held.digest == digest) held.profiles = profiles_;
  size_t bytes = 0;
  auto next = by_change_.upper_bound(held.profiles);
  for (; next != by_change_.end() && bytes <= most_bytes; ++next) {
    held.profiles = next->first;
    const KnownNode* node = table.Find(next->second);
    if (node != nullptr) bytes += BytesOf(bulletin.profiles.emplace_back(ProfileOf(*node)));
  }
  if (next == by_change_.end()) {
    held.profiles = profiles_;
    bulletin.digest = digest;
  }
  bulletin.upto = held.profiles;
  held.digest = bulletin.digest;
  if (std::exchange(held.conditions, conditions_) == conditions_) return bulletin;
  if (packed_.first != conditions_)
    packed_ = {conditions_, PackConditions(unwell_, version.content->members)};
  bulletin.conditions = conditions_;
  bulletin.bits = packed_.second;
  return bulletin;
}

}  // namespace clusterkit::metadata
