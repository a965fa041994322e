#include "client/rules/directory.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/printable.h"
#include "clusterkit/describe.h"

namespace clusterkit::client {

std::string Quote(const KnownNode& node, std::string_view words) {
  constexpr size_t kMaxReasonBytes = 512;
  return PrintableAscii(
      absl::StrCat(Describe(node.address), ": ", std::string(words.substr(0, kMaxReasonBytes))));
}

Directory::Directory(const std::vector<Endpoint>& seeds) : leaders_(kSlotCount) {
  for (const Endpoint& seed : seeds) {
    if (KnownNode* node = Add(seed, nullptr)) node->seed = true;
  }
  seeds_ = nodes_.size();
}

KnownNode* Directory::Add(Endpoint address, const KnownNode* teller) {
  if (address.host.empty() && teller != nullptr) address.host = teller->address.host;
  if (address.port == 0 || (nodes_.size() >= kMaxNodes && !nodes_.contains(address)))
    return nullptr;
  KnownNode& node = nodes_[address];
  node.address = std::move(address);
  return &node;
}

KnownNode* Directory::Find(LinkId link) const {
  const auto found = linked_.find(link);
  return found == linked_.end() ? nullptr : found->second;
}

KnownNode* Directory::AnyReady() const {
  for (const auto& [link, node] : linked_) {
    if (node->ready()) return node;
  }
  return nullptr;
}

KnownNode& Directory::NextInTurn() {
  auto next = nodes_.upper_bound(turn_);
  if (next == nodes_.end()) next = nodes_.begin();
  turn_ = next->first;
  return next->second;
}

std::span<KnownNode* const> Directory::CopiesOf(SlotId slot) const {
  const auto run = std::ranges::partition_point(
      copies_, [slot](const auto& other) { return other.first.last < slot; });
  if (run == copies_.end() || slot < run->first.first) return {};
  return run->second;
}

bool Directory::IsBehind(const KnownNode& node) const {
  return node.version && std::ranges::any_of(linked_, [&](const auto& entry) {
           const std::optional<Version>& other = entry.second->version;
           return other && other->IsLaterThan(*node.version);
         });
}

void Directory::Learn(const Table& table, const KnownNode& teller) {
  std::vector<KnownNode*> listed;
  listed.reserve(table.nodes.size());
  for (const Endpoint& address : table.nodes) listed.push_back(Add(address, &teller));
  listed_ = listed.size();
  for (size_t i = 0; i < listed.size(); ++i) {
    if (listed[i] != nullptr) listed[i]->zone = i < table.zones.size() ? table.zones[i] : "";
  }
  copies_.clear();
  const auto add = [&](const Table::Run& run, bool leads) {
    const auto& [slots, node, replicas] = run;
    if (node >= listed.size() || slots.last < slots.first || slots.last.value >= kSlotCount) return;
    if (leads) {
      std::fill(leaders_.begin() + slots.first.value, leaders_.begin() + slots.last.value + 1,
                listed[node]);
    }
    std::vector<KnownNode*> copies = {listed[node]};
    for (const uint32_t replica : replicas)
      copies.push_back(replica < listed.size() ? listed[replica] : nullptr);
    std::erase(copies, nullptr);
    std::ranges::sort(copies, {}, &KnownNode::address);
    copies_.emplace_back(slots, std::move(copies));
  };
  for (const Table::Run& run : table.runs) add(run, /*leads=*/true);
  for (const Table::Run& run : table.leaderless) add(run, /*leads=*/false);
  std::ranges::stable_sort(copies_, {}, [](const auto& run) { return run.first.last; });
  if (nodes_.size() > listed.size() + seeds_) ForgetAllBut(listed);
}

void Directory::ForgetAllBut(const std::vector<KnownNode*>& listed) {
  std::set<const KnownNode*> kept(listed.begin(), listed.end());
  const KnownNode* last = nullptr;
  for (const KnownNode* leader : leaders_) {
    if (std::exchange(last, leader) != leader) kept.insert(leader);
  }
  std::erase_if(nodes_, [&](const auto& entry) {
    return !entry.second.seed && !entry.second.link && !kept.contains(&entry.second);
  });
}

void Directory::Redirect(SlotId slot, const Endpoint& to, const KnownNode& teller) {
  if (KnownNode* leader = Add(to, &teller)) leaders_[slot.value] = leader;
}

LinkId Directory::Link(KnownNode& node) {
  const LinkId link{++links_made_};
  node.link = link;
  linked_[link] = &node;
  return link;
}

void Directory::Unlink(KnownNode& node) {
  if (node.link) linked_.erase(*node.link);
  node.link.reset();
  node.hello.reset();
  node.version.reset();
  node.awaited_since = Instant::InfiniteFuture();
}

}  // namespace clusterkit::client
