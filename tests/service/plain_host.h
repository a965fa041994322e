// The host of a simulated node that runs a Service with one shard, and no Server around it.

#ifndef CLUSTERKIT_TESTS_SERVICE_PLAIN_HOST_H_
#define CLUSTERKIT_TESTS_SERVICE_PLAIN_HOST_H_

#include <functional>
#include <memory>
#include <utility>

#include "clusterkit/service/service.h"
#include "clusterkit/sim/cluster.h"
#include "service/text_machine.h"
#include "support/catch.h"

namespace clusterkit::sim {

struct PlainHost : Observer {
  PlainHost(const Name& name, Cluster& cluster)
      : name(name),
        cluster(cluster),
        transport(cluster.NewTransport(name)),
        service({}, &machine,
                {transport.get(), [this] { return this->cluster.LocalNow(this->name); },
                 [this](std::function<void()> then) {
                   this->cluster.After(this->name, absl::ZeroDuration(), std::move(then));
                 },
                 1, nullptr,
                 [this] {
                   return absl::FromUnixSeconds(1'000'000) + (this->cluster.now() - Instant());
                 }}) {
    cluster.After(name, absl::ZeroDuration(), [this] {
      Node& node = this->cluster.node(this->name);
      REQUIRE(service.Start(&node, node.options().client).ok());
      Tick();
    });
  }
  void Tick() {
    service.Tick();
    cluster.After(name, Service::kTick, [this] { Tick(); });
  }
  void OnEvent(const Event& event, Instant now) override { service.OnEvent(event, now); }

  const Name name;
  Cluster& cluster;
  TextMachine machine;
  std::unique_ptr<Transport> transport;
  Service service;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_TESTS_SERVICE_PLAIN_HOST_H_
