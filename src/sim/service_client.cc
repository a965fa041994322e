#include "sim/service_client.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/status_macros.h"
#include "clusterkit/wire/client_codec.h"

namespace clusterkit::sim {
namespace {

Endpoint PortAbove(Endpoint endpoint, uint16_t by) {
  endpoint.port += by;
  return endpoint;
}

ClientGateway::Limits SimulatedLimits(const Options& node, const ServiceOptions& service) {
  return {.max_request_bytes = service.max_request_bytes,
          .max_frame_bytes = node.max_frame_bytes,
          .max_answer_bytes = node.max_frame_bytes / 2};
}

}  // namespace

SimulatedGateway::SimulatedGateway(Cluster& cluster, const Name& name, Service* service,
                                   const ServiceOptions& options)
    : transport_(cluster.NewTransport(name)),
      gateway_(service, &cluster.node(name), SimulatedLimits(cluster.node(name).options(), options),
               {[this](LinkId link, client::Answers answers) {
                  transport_->Send(link, client::Encode(std::move(answers)));
                },
                [this](LinkId link) { return transport_->QueuedBytes(link); },
                [&cluster, name] { return cluster.LocalNow(name); },
                [&cluster, name](std::function<void()> then) {
                  cluster.After(name, absl::ZeroDuration(), std::move(then));
                }}) {
  // If the port is taken nobody reaches us; there is nobody to tell.
  transport_->Listen(PortAbove(cluster.node(name).options().client, 1), this).IgnoreError();
}

LinkId SimulatedGateway::OnAccept(const std::string& /*peer_host*/) {
  const LinkId link{++accepted_};
  gateway_.OnOpen(link);
  return link;
}

void SimulatedGateway::OnLinkDown(LinkId link, LinkDownCause /*cause*/,
                                  const absl::Status& /*detail*/) {
  gateway_.OnClosed(link);
}

void SimulatedGateway::OnFrame(LinkId link, std::string_view frame) {
  absl::StatusOr<client::Requests> requests = client::DecodeRequests(frame);
  CLUSTERKIT_CHECK(requests.ok());  // Only our own clients are there, and nothing garbles frames.
  gateway_.OnRequests(link, *std::move(requests));
}

void SimulatedGateway::OnBadFrame(LinkId link, const absl::Status& /*error*/) {
  transport_->Close(link);
  gateway_.OnClosed(link);
}

SimulatedClient::SimulatedClient(Cluster& cluster, const Name& name, uint64_t random)
    : cluster_(cluster), name_(name), transport_(cluster.NewTransport(name)) {
  const Endpoint own = cluster.node(name).options().client;
  std::vector<Endpoint> seeds;
  for (const Name& seed : cluster.names()) seeds.push_back({cluster.BusOf(seed).host, own.port});
  auto core = ClientCore::Create(seeds, {}, random);
  CLUSTERKIT_CHECK(core.ok());
  core_ = *std::move(core);
  // A transport dials only once it listens.
  transport_->Listen(PortAbove(own, 2), this).IgnoreError();
}

absl::Status SimulatedClient::Submit(ClientCore::Call call) {
  CLUSTERKIT_RETURN_IF_ERROR(core_->Submit(call));
  PollAt(cluster_.LocalNow(name_));
  return absl::OkStatus();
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
  for (const auto& [link, to] : effects.dials) transport_->Dial(link, PortAbove(to, 1));
  for (auto& [link, requests] : effects.sends) {
    transport_->Send(link, client::Encode(std::move(requests)));
  }
  PollAt(effects.poll_at);
  for (auto& [done, result] : effects.finished) done(std::move(result));
}

}  // namespace clusterkit::sim
