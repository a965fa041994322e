#include "sim/servers/deployment.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "clusterkit/describe.h"
#include "process/core/settings.h"
#include "sim/addresses.h"
#include "sim/servers/server.h"

namespace clusterkit::sim {

Deployment::Deployment(uint64_t seed, MakeMachines make, bool on_disk,
                       std::function<void(const std::string&)> trace)
    : rng(~seed),
      make_(std::move(make)),
      on_disk_(on_disk),
      trace_(std::move(trace)),
      cluster(seed, Options()) {
  cluster.AddMachine(kOutside).IgnoreError();
  cluster.SetHostFactory([this](const Name& name, Cluster& /*cluster*/) {
    auto server = std::make_unique<SimulatedServer>(*this, name);
    servers_[name] = server.get();
    return server;
  });
  cluster.AddStartSink([this](const Name& name) {
    Trace(name, "starts as " + cluster.IdOf(name).ToHex());
    servers_.at(name)->Start();
  });
  if (!tracing()) return;
  cluster.AddEventSink(
      [this](const Cluster::TracedEvent& traced) { Trace(traced.node, Describe(traced.event)); });
  cluster.AddRecordSink([this](const Name& name, const RecordEvent& event) {
    if (!event.IsWarning()) Trace(name, event.text);  // A warning is a notice, too.
  });
}

absl::Status Deployment::Add(const Name& name, const ServerOptions& options,
                             const std::function<void(Site&)>& prepare) {
  const auto [entry, added] = sites_.try_emplace(name, options, make_, on_disk_, rng.Next());
  if (!added) return absl::AlreadyExistsError(name + " is there already");
  Site& site = entry->second;
  site.options.port = ClientEndpoint(0).port;
  site.options.listen_host = "";  // The address of a machine may change.
  site.options.serve_clients = true;
  if (prepare) prepare(site);
  const auto adjust = [&site](Options& node) {
    site.options.host = node.client.host;
    node = NodeOptionsOf(site.options);
  };
  return cluster.AddNode(name, {adjust, std::nullopt});
}

void Deployment::Wipe(const Name& name) {
  cluster.Crash(name);
  cluster.SetDisk(name, std::nullopt);
  site(name).volume.Wipe();
}

void Deployment::Terminate(const Name& name) { servers_.at(name)->Terminate(); }

void Deployment::Hold(const Name& name) {
  cluster.Pause(name);
  ReportBusy(name, servers_.at(name), absl::ZeroDuration());
}

void Deployment::ReportBusy(const Name& name, const SimulatedServer* server, absl::Duration held) {
  constexpr absl::Duration kEvery = absl::Milliseconds(100);
  After(kEvery, [=, this] {
    if (!Serves(name) || !cluster.Paused(name) || servers_.at(name) != server) return;
    servers_.at(name)->ReportBusy(held + kEvery);
    ReportBusy(name, server, held + kEvery);
  });
}

bool Deployment::Serves(const Name& name) const {
  return cluster.Running(name) && servers_.at(name)->started();
}

std::vector<Name> Deployment::Running() const {
  std::vector<Name> names = cluster.names();
  std::erase_if(names, [this](const Name& name) { return !Serves(name); });
  return names;
}

DataService* Deployment::data(const Name& name) const { return servers_.at(name)->data(); }
Service& Deployment::service(const Name& name) const { return servers_.at(name)->service(); }

std::optional<uint64_t> Deployment::TokenFor(const Name& name, SlotId slot) const {
  return sites_.at(name).options.node.group ? cluster.node(name).TokenFor(slot)
                                            : service(name).TokenFor(slot);
}

Name Deployment::MachineOf(const NodeId& id) const {
  Name name = cluster.NameOf(id);
  return Has(name) ? name : Name();
}

absl::Time Deployment::WallClock() const {
  return absl::FromUnixSeconds(1'700'000'000) + cluster.now().since_origin;
}

void Deployment::Trace(const Name& name, const std::string& text) const {
  if (tracing())
    trace_(absl::StrFormat("+%.6f %-4s %s\n", absl::ToDoubleSeconds(cluster.now().since_origin),
                           name, text));
}

}  // namespace clusterkit::sim
