#include "service/hosting_nodes.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace clusterkit::hosting_test {

Fleet::Process::Process(Fleet& fleet, const Name& name)
    : fleet_(fleet),
      name_(name),
      transport_(fleet.cluster.NewTransport(name)),
      service({.on_notice =
                   [this](const absl::Status& notice) {
                     absl::StrAppend(&fleet_.warnings, notice.message(), "\n");
                     fleet_.Trace(name_, notice.ToString());
                   },
               .placement = fleet.setup_.placement,
               .reads = fleet.setup_.reads},
              fleet.volume(name),
              {transport_.get(), [this] { return fleet_.cluster.LocalNow(name_); },
               [this](std::function<void()> then) {
                 fleet_.cluster.After(name_, absl::ZeroDuration(), std::move(then));
               },
               fleet.rng.Next(),
               [this](auto work, auto then) {
                 ++fleet_.asides;
                 RunAside(std::make_shared<std::pair<decltype(work), decltype(then)>>(
                     std::move(work), std::move(then)));
               },
               nullptr, nullptr, fleet.setup_.run_together}) {
  fleet.cluster.After(name, absl::ZeroDuration(), [this] { Start(); });
}

void Fleet::Process::RunAside(
    const std::shared_ptr<std::pair<absl::AnyInvocable<void()>, absl::AnyInvocable<void()>>>& job) {
  const bool hangs = fleet_.volume(name_).syncs_hang;
  const absl::Duration time = hangs ? Service::kTick : absl::Milliseconds(fleet_.rng.Below(5));
  fleet_.cluster.After(name_, time, [this, job] {
    if (fleet_.volume(name_).syncs_hang) return RunAside(job);
    job->first();
    job->second();
  });
}

void Fleet::Process::Start() {
  Node& node = fleet_.cluster.node(name_);
  Endpoint listen = node.options().client;
  if (fleet_.volume(name_).unreachable) ++listen.port;
  if (!service.Start(&node, listen).ok()) return;
  Service::Seeds seeds;
  for (const Name& name : fleet_.cluster.names()) seeds.buses.push_back(fleet_.cluster.BusOf(name));
  // With fewer than the default, new nodes that are cut off from all members found a second
  // cluster.
  seeds.expect = std::max(fleet_.setup_.founders, static_cast<int>(seeds.buses.size()));
  service.Join(std::move(seeds)).IgnoreError();
  Tick();
}

void Fleet::Process::Tick() {
  service.Tick();
  for (int i = 0; i < 3 && pending_ < 6 && fleet_.asks; ++i) Ask();
  fleet_.cluster.After(name_, Service::kTick, [this] { Tick(); });
}

void Fleet::Process::Ask() {
  const SlotId slot{static_cast<uint16_t>(fleet_.rng.Below(kSlots) * (kSlotCount / kSlots) + 7)};
  const bool write = fleet_.rng.Chance(500);
  const size_t number = fleet_.histories_[slot].Call(write ? "write" : "read");
  ++pending_;
  auto done = [this, slot, number](const Outcome& outcome) {
    --pending_;
    if (outcome.kind == Outcome::Kind::kUnknown) {
      ++fleet_.unknown;
    } else if (outcome.kind == Outcome::Kind::kDone) {
      fleet_.histories_[slot].Return(number, outcome.text);
      fleet_.answered_.insert(slot);
    } else {
      fleet_.histories_[slot].Refuse(number);
    }
  };
  if (write) return service.Write(slot, "+", Safety::kSafe, std::move(done));
  service.Read(slot, "", fleet_.read_safety, std::move(done));
}

std::string Fleet::Unrest() {
  const std::vector<Name> running = Running();
  std::map<NodeId, std::string> zones;
  std::set<std::string> all_zones;
  for (const Name& name : running) {
    if (!service(name).status().ready) return name + " is not ready";
    const std::string& zone = cluster.node(name).options().details.metadata.at(NodeDetails::kZone);
    all_zones.insert(zones[cluster.IdOf(name)] = zone);
  }
  const std::vector<placement::Shard> shards = service(running.front()).shards();
  if (shards.size() < 2 * running.size()) return "there are too few shards";
  const size_t copies = std::min<size_t>(3, running.size());
  std::map<NodeId, std::set<ShardId>> held;
  std::map<NodeId, size_t> led;
  for (const placement::Shard& shard : shards) {
    const std::string name = "shard " + shard.id.ToHex();
    std::set<std::string> used;
    size_t living = 0;
    for (const placement::Copy& copy : shard.copies) {
      // A copy on a lost node stays listed while no node could replace it.
      if (!zones.contains(copy.node) && running.size() < 3) continue;
      if (!zones.contains(copy.node)) return name + " has a copy at a node that is gone";
      if (copy.state != placement::Copy::State::kInSync) return name + " has a copy out of sync";
      used.insert(zones[copy.node]);
      held[copy.node].insert(shard.id);
      ++living;
    }
    if (shard.split_from) return name + " takes slots";
    if (living != copies) return absl::StrCat(name, " has ", living, " copies");
    if (used.size() != std::min(copies, all_zones.size())) return name + " uses too few zones";
    if (shard.successor || !zones.contains(shard.primary)) return name + " changes its primary";
    ++led[shard.primary];
  }
  for (const Name& name : running) {
    const NodeId id = cluster.IdOf(name);
    if (led[id] > (shards.size() + running.size() - 1) / running.size() + 1)
      return absl::StrCat(name, " leads ", led[id], " shards");
    for (const auto& [other, zone] : zones) {
      if (zone == zones[id] && held[id].size() > held[other].size() + 1)
        return name + " has more copies than another node of its zone";
    }
    if (setup_.on_disk && volume(name).shards.size() != held[id].size())
      return name + " keeps the data of a shard that has moved";
  }
  return "";
}

std::string Fleet::Settle(absl::Duration time) {
  const Instant end = cluster.now() + time;
  while (Within(end - cluster.now(), [this] { return Unrest().empty(); })) {
    const int before = steps;
    cluster.Advance(absl::Seconds(2));
    if (steps == before && Unrest().empty()) return Serves() ? "" : "a slot does not answer";
    if (cluster.now() >= end) return "steps go on";
  }
  return Unrest();
}

absl::Status Fleet::CheckHistories() const {
  const auto model = [](std::string& state, const std::string& request) {
    if (request == "write") state = absl::StrCat(std::stoull(state) + 1);
    return state;
  };
  for (const auto& [slot, history] : histories_) {
    const absl::Status status = history.CheckLinearizable(model, "0");
    if (!status.ok())
      return absl::Status(status.code(), absl::StrCat("slot ", slot.value, ": ", status.message()));
  }
  return absl::OkStatus();
}

}  // namespace clusterkit::hosting_test
