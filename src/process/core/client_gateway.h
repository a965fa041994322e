// The node's end of the protocol that clusterkit::Client speaks, without sockets or encoding: it
// hands requests to a Service, and gathers the answers into frames. In a group it names the owners
// of keys, and passes messages to the member.

#ifndef CLUSTERKIT_PROCESS_CORE_CLIENT_GATEWAY_H_
#define CLUSTERKIT_PROCESS_CORE_CLIENT_GATEWAY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "clusterkit/client_core.h"
#include "clusterkit/node.h"
#include "clusterkit/service/service.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "process/core/process_job.h"

namespace clusterkit {

class OpenRequests;

// Lives on the thread of the service.
class ClientGateway {
 public:
  // Requests of one connection that wait for their answers. More are refused.
  static constexpr size_t kMaxOpenRequests = 8192;
  // And their bytes. Beyond that the connection is not read, which slows its client down.
  static constexpr size_t kMaxOpenBytes = size_t{4} << 20;

  struct Limits {
    size_t max_request_bytes = ServiceOptions().max_request_bytes;
    size_t max_frame_bytes = Options().max_frame_bytes;  // From a client.
    size_t max_answer_bytes = size_t{8} << 20;           // A longer one is replaced by an error.
    // While a client has so much to read, its requests are refused, and its reads also when their
    // answers come. It repeats them, and so loses no connection by asking for much at once.
    size_t max_unread_bytes = size_t{4} << 20;
    // Of each connection, which may use those of one second at once. 0: no limit.
    uint32_t max_requests_per_second = 0;
    // See ServerOptions. Reads that wait do not count as open requests.
    size_t max_waiters = 100000;
    size_t max_waiter_bytes = size_t{64} << 20;
    std::function<absl::Status(std::string_view)> check_record = nullptr;
  };

  // None but the last is null, and none calls the gateway.
  struct Ports {
    std::function<void(LinkId, client::Answers)> send;
    std::function<size_t(LinkId)> unread_bytes;  // Of what was sent.
    std::function<Instant()> now;
    std::function<void(std::function<void()>)> post;  // As Service::Ports::post.
    std::function<void(LinkId, bool reading)> set_reading = {};
  };

  // The service and its node are used only within calls to this, and in what it posts. This must
  // outlive the service, whose waiting requests point here. Without a service the gateway names the
  // owners of a group, passes messages on, and refuses all else.
  ClientGateway(DataService* service, Node* node, const Limits& limits, Ports ports);
  ClientGateway(const ClientGateway&) = delete;
  ClientGateway& operator=(const ClientGateway&) = delete;

  // A link's id is never used again. Links that are not open are ignored.
  void OnOpen(LinkId link);
  void OnRequests(LinkId link, client::Requests requests);
  void OnClosed(LinkId link);
  // Call it every Service::kTick. Tells idle clients of nodes that come and go.
  void Tick();
  // Gives a sign of life to the clients that wait. Call it with Node::ReportBusy.
  void ReportBusy();

 private:
  struct Peer {
    std::vector<client::Answer> answers;  // For the next flush, as are the three flags.
    size_t answer_bytes = 0;
    bool flush_due = false;
    bool hello_due = true;
    bool table_due = true;
    uint64_t told_id = 0;  // The last client::Version::lasting_id that the client was sent.
    size_t open_requests = 0, open_bytes = 0;
    std::shared_ptr<OpenRequests> open;  // Shards look there for requests that are cancelled.
    std::map<uint64_t, size_t> waiters;  // The bytes of each read that waits, by its number.
    size_t waiter_bytes = 0;
    std::vector<uint64_t> begun_to_wait;  // For the next flush.
    Instant rate_used_until = Instant::InfinitePast();
    Instant rate_of_waiters_used_until = Instant::InfinitePast();
  };

  struct Waiting {
    size_t reads = 0, bytes = 0;
  };

  std::optional<client::Answer> Refusal(LinkId link, Peer& peer, const client::Request& request,
                                        Instant now);
  client::Answer NameOwner(const client::Request& request) const;
  static client::Answer Redirect(const client::Request& request, const ClusterView& view);
  void PassMessage(LinkId link, Peer& peer, client::Request& request);
  absl::Time Time() const { return service_ != nullptr ? service_->time() : absl::UnixEpoch(); }
  // Opens the request's number. The result has no callback yet.
  static ClientRequest Open(Peer& peer, client::Request& request, Instant now);
  void Execute(LinkId link, Peer& peer, const client::Requests& from, client::Request& request,
               Instant now);
  std::optional<client::Answer> RefusalToWait(const Peer& peer,
                                              const client::Request& request) const;
  void Wait(LinkId link, Peer& peer, client::Request& request, Instant now);
  void OnWaiting(LinkId link, uint64_t number);
  void OnWaited(LinkId link, uint64_t number, size_t bytes, const Outcome& outcome);
  void EndWait(Peer& peer, uint64_t number);
  enum class Call : uint8_t { kRead, kWrite, kWriteOnce };
  void OnReceipt(LinkId link, uint64_t number, Call call, size_t bytes, Receipt receipt);
  // What is sent instead of an answer of so many bytes, if anything.
  std::optional<client::Answer> Substitute(LinkId link, const Peer& peer, uint64_t number,
                                           Call call, size_t bytes) const;
  void CountOpen(LinkId link, Peer& peer, size_t bytes);
  bool IsBehind(LinkId link, const Peer& peer) const;
  void Add(LinkId link, Peer& peer, client::Answer answer);
  void FlushSoon(LinkId link, Peer& peer);
  void Flush();
  uint64_t LastingId(const ClusterView& view) const;  // Zero: the node has no cluster.
  void SendFrame(LinkId link, Peer& peer);

  DataService* const service_;
  Node& node_;
  const Limits limits_;
  const Ports ports_;
  std::map<LinkId, Peer> peers_;
  Waiting wanted_;  // The reads for which a client waits.
  Waiting kept_;    // Those and the cancelled ones, which their shards drop within a second.
  std::vector<LinkId> to_flush_;
  uint64_t view_version_ = 0;
  std::vector<Endpoint> addresses_;  // Of the nodes in that view.
  Instant pinged_at_ = Instant::InfinitePast();
  std::optional<client::Table> table_;  // For all who ask until the next flush.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_CLIENT_GATEWAY_H_
