#include "process/core/framed_clients.h"

#include <algorithm>
#include <string>
#include <utility>

#include "adapters/wire/client_codec.h"

namespace clusterkit {
namespace {

// What may be unread, and one more answer, must fit into the queue of a connection.
ClientGateway::Limits GatewayLimits(const ServerOptions& options) {
  const size_t queue = options.node.max_link_queue_bytes;
  ClientGateway::Limits limits;
  limits.max_request_bytes = options.service.max_request_bytes;
  limits.max_frame_bytes = options.node.max_frame_bytes;
  limits.max_answer_bytes = std::min(limits.max_answer_bytes, queue / 2);
  limits.max_unread_bytes = queue / 4;
  limits.max_requests_per_second = options.max_client_rate;
  limits.max_waiters = options.max_waiters;
  limits.max_waiter_bytes = options.max_waiter_bytes;
  limits.check_record = options.check_record;
  return limits;
}

}  // namespace

FramedClients::FramedClients(const ServerOptions& options, FramedPort* connections,
                             DataService* service, Node* node, std::function<Instant()> now,
                             std::function<void(std::function<void()>)> later)
    : connections_(*connections),
      service_(service),
      gateway_(
          service, node, GatewayLimits(options),
          {[connections](LinkId link, client::Answers answers) {
             connections->Send(link, client::Encode(std::move(answers)));
           },
           [connections](LinkId link) { return connections->QueuedBytes(link); }, std::move(now),
           std::move(later),
           [connections](LinkId link, bool reading) { connections->SetReading(link, reading); }}) {
  connections->Serve(StreamRole::kClient, this);
}

void FramedClients::OnFrame(LinkId link, std::string_view frame) {
  absl::StatusOr<client::Requests> requests = client::DecodeRequests(frame);
  if (!requests.ok()) return OnBadFrame(link, requests.status());
  gateway_.OnRequests(link, *std::move(requests));
}

void FramedClients::OnBadFrame(LinkId link, const absl::Status& why) {
  const client::Answers last{.time = service_ != nullptr ? service_->time() : absl::UnixEpoch(),
                             .farewell = std::string(why.message())};
  connections_.Send(link, client::Encode(last));
  connections_.Close(link);
}

}  // namespace clusterkit
