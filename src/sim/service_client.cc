#include "sim/service_client.h"

#include <algorithm>
#include <utility>

#include "adapters/wire/client_codec.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "sim/addresses.h"

namespace clusterkit::sim {

Endpoint PortOfRole(Endpoint client, StreamRole role) {
  client.port += role == StreamRole::kClient ? 1 : 2;
  return client;
}

void SimulatedPort::Serve(StreamRole role, FrameHandler* handler) {
  Listener& listener = *listeners_.emplace_back(std::make_unique<Listener>(*this, *handler));
  // If the port is taken nobody reaches this node, and there is nobody to tell.
  listener.transport->Listen(PortOfRole(cluster_.node(name_).options().client, role), &listener)
      .IgnoreError();
}

void SimulatedPort::Send(LinkId link, std::string_view frame) {
  if (const auto found = links_.find(link); found != links_.end())
    found->second->transport->Send(link, std::string(frame));
}

void SimulatedPort::Close(LinkId link) {
  const auto closed = links_.extract(link);
  if (closed.empty()) return;
  closed.mapped()->transport->Close(link);
  cluster_.After(name_, absl::ZeroDuration(),
                 [&handler = closed.mapped()->handler, link] { handler.OnClosed(link); });
}

LinkId SimulatedPort::Listener::OnAccept(const std::string& /*peer_host*/) {
  const LinkId link{++port.accepted_};
  port.links_[link] = this;
  handler.OnOpen(link);
  return link;
}

void SimulatedPort::Listener::OnLinkDown(LinkId link, LinkDownCause /*cause*/,
                                         const absl::Status& /*detail*/) {
  port.links_.erase(link);
  handler.OnClosed(link);
}

SimulatedClient::SimulatedClient(Cluster& cluster, const Name& machine,
                                 const std::vector<Name>& seeds, uint64_t random, uint16_t number,
                                 const ClientCoreOptions& options)
    : cluster_(cluster), name_(machine), transport_(cluster.NewTransport(machine)) {
  std::vector<Endpoint> addresses;
  addresses.reserve(seeds.size());
  for (const Name& seed : seeds) addresses.push_back({seed, ClientEndpoint(0).port});
  auto core = ClientCore::Create(addresses, options, random);
  CLUSTERKIT_CHECK(core.ok());
  core_ = *std::move(core);
  // A transport dials only once it listens.
  transport_->Listen({"", static_cast<uint16_t>(2 + number)}, this).IgnoreError();
}

absl::StatusOr<ClientCore::CallId> SimulatedClient::Begin(ClientCore::Call call) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const ClientCore::CallId id, core_->Begin(call));
  PollAt(cluster_.LocalNow(name_));
  return id;
}

void SimulatedClient::Cancel(ClientCore::CallId call) {
  core_->Cancel(call);
  PollAt(cluster_.LocalNow(name_));
}

void SimulatedClient::OnLinkDown(LinkId link, LinkDownCause /*cause*/, const absl::Status& detail) {
  core_->OnLinkDown(link, absl::UnavailableError(detail.message()), cluster_.LocalNow(name_));
  Poll();
}

void SimulatedClient::OnFrame(LinkId link, std::string_view frame) {
  absl::StatusOr<client::Answers> answers = client::DecodeAnswers(frame);
  CLUSTERKIT_CHECK(answers.ok());
  core_->OnAnswers(link, *std::move(answers), cluster_.LocalNow(name_));
  Poll();
}

void SimulatedClient::OnBadFrame(LinkId link, const absl::Status& error) {
  transport_->Close(link);
  OnLinkDown(link, LinkDownCause::kLocal, error);
}

// Timers cannot be cancelled, so one that a nearer one has replaced does nothing.
void SimulatedClient::PollAt(Instant at) {
  if (at >= poll_at_) return;
  poll_at_ = at;
  const absl::Duration wait = std::max(at - cluster_.LocalNow(name_), absl::ZeroDuration());
  cluster_.After(name_, wait, [this, at] {
    if (at != poll_at_) return;
    poll_at_ = Instant::InfiniteFuture();
    Poll();
  });
}

void SimulatedClient::Poll() {
  ClientCore::Effects effects = core_->Poll(cluster_.LocalNow(name_));
  for (const LinkId link : effects.closes) transport_->Close(link);
  for (const auto& [link, to] : effects.dials) {
    const bool is_name = std::ranges::contains(cluster_.names(), to.host);
    transport_->Dial(link, PortOfRole({is_name ? cluster_.BusOf(to.host).host : to.host, to.port},
                                      StreamRole::kClient));
  }
  for (auto& [link, requests] : effects.sends) {
    transport_->Send(link, client::Encode(std::move(requests)));
  }
  PollAt(effects.poll_at);
  for (auto& [done, result] : effects.finished) done(std::move(result));
}

}  // namespace clusterkit::sim
