#include "admin/overview/overview.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "clusterkit/printable.h"

namespace clusterkit::admin {

Roster::Roster(const Overview& overview) {
  for (const Overview::Node& node : overview.nodes()) nodes_[node.id()] = &node;
  for (const Overview::Shard& shard : overview.shards()) {
    ++loads_[shard.primary()].primaries;
    for (const Overview::Copy& copy : shard.copies()) {
      const Overview::Node* node = Find(copy.node());
      if (node != nullptr && std::ranges::contains(node->own().lost_shards(), shard.id()))
        lost_.insert(&copy);
      ++loads_[copy.node()].copies;
      loads_[copy.node()].bytes += shard.bytes();
    }
  }
}

const Overview::Node* Roster::Find(const std::string& id) const {
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : found->second;
}

bool Roster::IsOnline(const std::string& id) const {
  const Overview::Node* node = Find(id);
  return node != nullptr && admin::IsOnline(*node);
}

std::string Roster::NameOf(const std::string& id) const {
  const Overview::Node* node = Find(id);
  if (node == nullptr || node->host().empty()) return ShortId(id);
  return Printable(Describe(AddressOf(*node)));
}

bool Roster::Lives(const Overview::Copy& copy) const {
  return StateOf(copy) == Overview::Copy::IN_SYNC && !copy.unconfirmed() && IsOnline(copy.node());
}

int Roster::CountLiving(const Overview::Shard& shard) const {
  return static_cast<int>(
      std::ranges::count_if(shard.copies(), [this](const auto& copy) { return Lives(copy); }));
}

bool Roster::IsUsable(const Overview::Copy& copy) const {
  return Lives(copy) || (IsOnline(copy.node()) && Find(copy.node())->distant() &&
                         !copy.unconfirmed() && !lost_.contains(&copy));
}

int Roster::CountUsable(const Overview::Shard& shard) const {
  return static_cast<int>(
      std::ranges::count_if(shard.copies(), [this](const auto& copy) { return IsUsable(copy); }));
}

Roster::Load Roster::LoadOf(const std::string& id) const {
  const auto found = loads_.find(id);
  return found == loads_.end() ? Load() : found->second;
}

bool HasArbiter(const Overview& overview) {
  const auto has = [](const Overview::Node& node) { return node.own().has_arbiter(); };
  return std::ranges::any_of(overview.nodes(), has) &&
         std::ranges::all_of(overview.nodes(), [&](const Overview::Node& node) {
           return !node.has_own() || has(node);
         });
}

Endpoint AddressOf(const Overview::Node& node) {
  return {node.host(), static_cast<uint16_t>(node.port())};
}

void PutSlots(const SlotSet& slots, SlotBounds& bounds) {
  for (const SlotRange& range : slots.Ranges()) {
    bounds.Add(range.first.value);
    bounds.Add(range.last.value);
  }
}

SlotSet SlotsIn(const SlotBounds& bounds) {
  SlotSet slots;
  for (int i = 0; i + 1 < bounds.size(); i += 2) {
    if (bounds[i] > bounds[i + 1] || bounds[i + 1] >= kSlotCount) continue;
    slots.Add(
        SlotRange{{static_cast<uint16_t>(bounds[i])}, {static_cast<uint16_t>(bounds[i + 1])}});
  }
  return slots;
}

void Merge(const Overview& theirs, Overview& overview) {
  const Overview::Node* sender = Roster(theirs).Find(theirs.self());
  for (Overview::Node& node : *overview.mutable_nodes()) {
    if (sender == nullptr || node.id() != sender->id()) continue;
    *node.mutable_own() = sender->own();
    if (!sender->metadata().empty()) *node.mutable_metadata() = sender->metadata();
    if (sender->has_member()) *node.mutable_member() = sender->member();
  }
  std::map<std::string, const Overview::Shard*> led;
  for (const Overview::Shard& shard : theirs.shards()) {
    if (shard.primary() == theirs.self()) led[shard.id()] = &shard;
  }
  for (Overview::Shard& shard : *overview.mutable_shards()) {
    const auto found = led.find(shard.id());
    if (found == led.end() || shard.primary() != theirs.self()) continue;
    const Overview::Shard& lead = *found->second;
    shard.set_led(lead.led());
    shard.set_restoring(lead.restoring());
    shard.set_bytes(lead.bytes());
    shard.set_records(lead.records());
    shard.set_slots_to_move(lead.slots_to_move());
    shard.set_requests_per_second(lead.requests_per_second());
    shard.set_mean_latency_us(lead.mean_latency_us());
    shard.set_load(lead.load());
    // Metadata says who is in sync, and only one version of it may count.
    for (Overview::Copy& copy : *shard.mutable_copies()) {
      const auto known = std::ranges::find(lead.copies(), copy.node(), &Overview::Copy::node);
      if (known == lead.copies().end()) continue;
      const Overview::Copy::State state = overview.has_record() ? copy.state() : known->state();
      copy = *known;
      copy.set_state(state);
    }
  }
}

std::string Printable(std::string_view text) { return PrintableText(text); }

std::string MetadataText(const Overview::Node& node) {
  std::string text;
  for (const v1::OwnerDetails::Pair& pair : node.metadata())
    absl::StrAppend(&text, text.empty() ? "" : " ", pair.key(), "=", pair.value());
  return Printable(text);
}

std::string ShortId(std::string_view id) { return Printable(id.substr(0, 8)); }

std::string ClusterIdText(uint64_t id) { return absl::StrCat(absl::Hex(id, absl::kZeroPad16)); }

std::string Counted(int64_t count, const char* one, const char* many) {
  return absl::StrCat(count, " ", count == 1 ? one : many);
}

std::string RangesText(const SlotBounds& bounds) {
  std::string text;
  for (int i = 0; i + 1 < bounds.size(); i += 2) {
    absl::StrAppend(&text, i == 0 ? "" : ",", bounds[i]);
    if (bounds[i + 1] != bounds[i]) absl::StrAppend(&text, "-", bounds[i + 1]);
  }
  return text.empty() ? "none" : text;
}

const char* Word(Overview::Node::Health health) {
  if (health == Overview::Node::ONLINE) return "online";
  return health == Overview::Node::SUSPECTED ? "suspected" : "failed";
}

const char* Word(Overview::Copy::State state) {
  if (state == Overview::Copy::IN_SYNC) return "in-sync";
  return state == Overview::Copy::FILLING ? "filling" : "behind";
}

}  // namespace clusterkit::admin
