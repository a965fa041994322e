// These functions move the slots of a group, and change its configuration.

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "engine/record/proposal.h"
#include "engine/seeds/heritage.h"

namespace clusterkit::record {

void Proposal::Answer(const Report& member) {
  using State = OwnerReport::State;
  const NodeId& id = member.seat.node;
  const OwnerReport& owner = *member.owner;
  if (owner.config) Configure(id, *owner.config);
  const Row& row = *content().RowOf(id);
  if (owner.term != row.term) return;
  if (owner.state == State::kAsks) {
    // The row keeps its slots: the former process is dead, or is the one that asks.
    Row& elected = RowOf(id);
    elected.term = elected.config_epoch = NextEpoch();
    elected.elected_process = member.process;
    changed_ = true;
    return;
  }
  const bool resigned = owner.state == State::kResigned && !row.slots.Empty();
  const bool released = row.revocation && row.revocation->at == owner.released;
  const bool keeps = row.revocation && owner.kept && row.revocation->at == owner.kept->at;
  if (!resigned && !released && !keeps) return;
  SlotSet slots = resigned ? row.slots : row.revocation->slots;
  if (!resigned && !released) slots.Remove(owner.kept->slots);
  Row& freed = RowOf(id);
  freed.slots.Remove(slots);
  freed.revocation.reset();
  if (!slots.Empty()) freed.config_epoch = NextEpoch();
  changed_ = true;
}

void Proposal::Configure(const NodeId& member, const ConfigRequest& request) {
  const uint64_t last = content().Find(member)->config_answer.value_or(ConfigAnswer()).id;
  if (request.after != last || request.id == last) return;
  const uint64_t version = content_.config != nullptr ? content_.config->version : 0;
  const bool holds = request.if_version.value_or(version) == version;
  Edit().Find(member)->config_answer = {request.id, holds ? version + 1 : 0};
  if (holds)
    content_.config = std::make_shared<GroupConfig>(GroupConfig{version + 1, request.value});
}

void Proposal::Revoke(const NodeId& member, SlotRuns slots) {
  changed_ = true;
  RowOf(member).revocation = {number_, std::move(slots)};
}

void Proposal::Seize(const NodeId& member, bool fenced) {
  changed_ = true;
  Row& row = RowOf(member);
  if (fenced && !row.slots.Empty()) content_.fences.push_back({number_, member, row.slots});
  row.slots = {};
  row.revocation.reset();
  Appoint(row, member);
}

void Proposal::EndFences(uint64_t at) {
  std::erase_if(Edit().fences, [at](const Fence& fence) { return fence.at == at; });
}

// No former owner is left, so the member keeps its lease, and with it the slots that it has.
void Proposal::Give(const NodeId& member, const SlotRuns& slots) {
  changed_ = true;
  Row& row = RowOf(member);
  row.slots.Add(slots);
  row.config_epoch = NextEpoch();
}

void Proposal::RaiseTokens(uint64_t above) {
  if (above > content_.GreatestToken()) Edit().token_base = above - content_.epoch.value;
}

void Proposal::Inherit(const Heritage& heritage) {
  Content& content = Edit();
  if (heritage.token > content.renewed_above) {
    // The gap covers the tokens that the former group has given out unknown to this member.
    RaiseTokens(heritage.token + kEpochGap);
    content.renewed_above = content.GreatestToken();
    for (Row& row : content.rows) row.term = row.config_epoch = NextEpoch();
  }
  const std::shared_ptr<const GroupConfig> own = content.config, theirs = heritage.config;
  if (!Supersedes(content, theirs)) {
    content.config = std::make_shared<GroupConfig>(
        GroupConfig{theirs->version + 1, (own != nullptr ? own : theirs)->value});
  }
  if (!heritage.yielded || content.merge.cluster == heritage.cluster) return;
  const bool dropped = own != nullptr && theirs != nullptr && own->value != theirs->value;
  content.merge = {content.merge.count + 1, heritage.cluster, dropped};
}

}  // namespace clusterkit::record
