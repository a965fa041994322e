#include "process/core/client_gateway.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "clusterkit/client_core.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/service/service.h"
#include "group/member_access.h"
#include "metadata/hosting.h"
#include "service/requests/request.h"

namespace clusterkit {
namespace {

// Where clients find the copies of each slot. `service` is null in a group.
client::Table SlotTableOf(const DataService* service, const ClusterView& view) {
  client::Table table;
  std::map<NodeId, uint32_t> living;
  for (const auto& node : view.nodes()) {
    if (node->client.port == 0 || table.nodes.size() == client::kMaxTableNodes) continue;
    if (node->health != Health::kFail) living[node->id] = static_cast<uint32_t>(table.nodes.size());
    table.nodes.push_back(node->client);
    const auto zone = node->details.metadata.find(NodeDetails::kZone);
    if (zone == node->details.metadata.end()) continue;
    table.zones.resize(table.nodes.size());
    table.zones.back() = zone->second;
  }
  // What a node in the minority knows would lead clients back to leaders that were replaced, unless
  // they compare versions. Not all clients do.
  const bool names_leaders = view.down_reason() != DownReason::kMinority;
  const auto add = [&](const NodeId& leader, const std::vector<NodeId>& replicas,
                       const SlotSet& slots) {
    const auto index = living.find(leader);
    std::vector<uint32_t> copies;
    if (index != living.end()) copies.push_back(index->second);
    for (const NodeId& id : replicas) {
      const auto replica = living.find(id);
      if (replica != living.end() && id != leader && copies.size() <= client::kMaxRunReplicas)
        copies.push_back(replica->second);
    }
    if (copies.empty()) return;
    auto& runs = names_leaders && index != living.end() ? table.runs : table.leaderless;
    for (const SlotRange& range : slots.Ranges())
      runs.push_back({range, copies.front(), {copies.begin() + 1, copies.end()}});
  };
  if (service != nullptr) {
    for (const placement::Shard& shard : service->shards()) {
      std::vector<NodeId> in_sync;
      for (const placement::Copy& copy : shard.copies) {
        if (copy.state == placement::Copy::State::kInSync) in_sync.push_back(copy.node);
      }
      add(shard.primary, in_sync, shard.slots);
    }
  } else {
    for (const NodeView* owner : view.slot_owners())
      add(owner->id, {}, view.slots().SlotsOf(owner->id));
  }
  std::ranges::sort(table.runs, {}, &client::Table::Run::slots);
  std::ranges::sort(table.leaderless, {}, &client::Table::Run::slots);
  return table;
}

using AnswerKind = client::Answer::Kind;

// So many bytes of answers leave at once, and then count towards the limits of unread bytes.
constexpr size_t kAnswerBatchBytes = size_t{64} << 10;
static_assert(kAnswerBatchBytes / client::kEnvelopeBytes <= client::kMaxBatch);

constexpr size_t kShortAnswerBytes = 256;
constexpr uint64_t kIdOfGroups = 2;  // The id of a service is odd.
constexpr char kCancelled[] = "the client has cancelled the request";
constexpr char kBytesUnread[] =
    " bytes of answers are unread (a quarter of Options::max_link_queue_bytes)";

size_t BytesOfAnswer(const client::Answer& answer) {
  return answer.text.size() + answer.to.host.size() + client::kEnvelopeBytes;
}

AnswerKind KindOfReceipt(const Receipt& receipt) {
  switch (receipt.outcome.kind) {
    case Outcome::Kind::kDone:
      return AnswerKind::kDone;
    case Outcome::Kind::kElsewhere:
      return AnswerKind::kElsewhere;
    case Outcome::Kind::kRefused:
      if (receipt.outcome.error != absl::StatusCode::kOk) return AnswerKind::kInvalid;
      return receipt.use_since ? AnswerKind::kUntimely : AnswerKind::kRefused;
    case Outcome::Kind::kUnknown:
      break;
  }
  return AnswerKind::kUnknown;
}

client::Answer AnswerOf(uint64_t number, Receipt receipt) {
  return {number,
          KindOfReceipt(receipt),
          std::move(receipt.outcome.text),
          std::move(receipt.outcome.to),
          receipt.use_since.value_or(absl::Time()),
          receipt.outcome.error};
}

size_t BytesOfRequest(const client::Request& request) {
  return request.data.size() + (request.until_not ? request.until_not->size() : 0);
}

bool IsContradictory(const client::Request& request) {
  const int kinds =
      (request.until_not ? 1 : 0) + (request.max_age ? 1 : 0) + (request.page ? 1 : 0);
  return kinds > (request.write || request.fast || request.owner ? 0 : 1);
}

}  // namespace

ClientGateway::ClientGateway(DataService* service, Node* node, const Limits& limits, Ports ports)
    : service_(service), node_(*node), limits_(limits), ports_(std::move(ports)) {}

void ClientGateway::OnOpen(LinkId link) {
  Peer& peer = peers_[link];
  if (peer.open == nullptr) peer.open = std::make_shared<OpenRequests>();
  if (service_ != nullptr) service_->OnClients(wanted_.reads);
  FlushSoon(link, peer);
}

void ClientGateway::OnClosed(LinkId link) {
  const auto found = peers_.find(link);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  peer.open->OnConnectionEnd();
  while (!peer.waiters.empty()) {
    const uint64_t number = peer.waiters.begin()->first;
    peer.open->Cancel(number);
    EndWait(peer, number);
  }
  peers_.erase(found);
}

void ClientGateway::OnRequests(LinkId link, client::Requests requests) {
  const auto found = peers_.find(link);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  peer.table_due = peer.table_due || requests.wants_table;
  if (requests.wants_table || requests.ping || !requests.cancel.empty()) FlushSoon(link, peer);
  for (const uint64_t number : requests.cancel) {
    peer.open->Cancel(number);
    EndWait(peer, number);
  }
  const Instant now = ports_.now();
  const bool foreign = requests.lasting_id != 0 && requests.lasting_id != LastingId(*node_.view());
  for (client::Request& request : requests.requests) {
    if (foreign) {
      Add(link, peer,
          {request.number, AnswerKind::kRefused, "this node is not of the client's cluster"});
    } else if (request.since && (!request.write || requests.client == 0 || request.number == 0 ||
                                 request.number < requests.answered_below)) {
      Add(link, peer,
          {request.number, AnswerKind::kInvalid,
           "`once` needs a write, a client and a number that are not zero, and a number that is "
           "not below answered_below"});
    } else if (IsContradictory(request)) {
      Add(link, peer,
          {request.number, AnswerKind::kInvalid,
           "only a safe read may have `wait_ms`, `at_replica` or `page`, and only one of them"});
    } else if (request.until_not && peer.waiters.contains(request.number)) {
      continue;
    } else if (peer.open->IsCancelled(request.number)) {
      Add(link, peer, {request.number, AnswerKind::kRefused, kCancelled});
    } else if (std::optional<client::Answer> refusal = Refusal(link, peer, request, now)) {
      Add(link, peer, *std::move(refusal));
    } else if (request.owner) {
      Add(link, peer, NameOwner(request));
    } else if (service_ == nullptr) {
      PassMessage(link, peer, request);
    } else if (request.until_not) {
      Wait(link, peer, request, now);
    } else {
      ++peer.open_requests;
      CountOpen(link, peer, peer.open_bytes + request.data.size());
      Execute(link, peer, requests, request, now);
    }
  }
}

void ClientGateway::CountOpen(LinkId link, Peer& peer, size_t bytes) {
  const bool reads = bytes < kMaxOpenBytes;
  if ((std::exchange(peer.open_bytes, bytes) < kMaxOpenBytes) != reads && ports_.set_reading)
    ports_.set_reading(link, reads);
}

void ClientGateway::Tick() {
  if (service_ != nullptr) service_->OnClients(wanted_.reads);
  const std::shared_ptr<const ClusterView> view = node_.view();
  bool nodes_changed = false;
  if (!peers_.empty() && std::exchange(view_version_, view->version()) != view->version()) {
    const auto address = [](const auto& node) -> const Endpoint& { return node->client; };
    if (!std::ranges::equal(addresses_, view->nodes(), {}, {}, address)) {
      nodes_changed = !addresses_.empty();
      addresses_.clear();
      for (const auto& node : view->nodes()) addresses_.push_back(node->client);
    }
  }
  const bool pings = ports_.now() - pinged_at_ >= absl::Seconds(1);
  if (pings) pinged_at_ = ports_.now();
  if (!pings && !nodes_changed) return;
  for (auto& [link, peer] : peers_) {
    peer.table_due = peer.table_due || nodes_changed;
    // The pings of a connection that is not read go unanswered.
    if (nodes_changed || peer.open_bytes >= kMaxOpenBytes) FlushSoon(link, peer);
  }
}

void ClientGateway::ReportBusy() {
  for (const auto& [link, peer] : peers_) {
    if (peer.hello_due || (peer.open_requests == 0 && peer.waiters.empty())) continue;
    ports_.send(link, {.time = Time()});
  }
}

std::optional<client::Answer> ClientGateway::Refusal(LinkId link, Peer& peer,
                                                     const client::Request& request, Instant now) {
  const auto refuse = [&](AnswerKind kind, const auto&... why) {
    return client::Answer{request.number, kind, absl::StrCat(why...)};
  };
  if (service_ == nullptr && !request.owner && (!request.write || request.since))
    return refuse(AnswerKind::kInvalid,
                  "a group holds no data: send it a message, or ask for the owner and call that");
  if (BytesOfRequest(request) > limits_.max_request_bytes) {
    return refuse(AnswerKind::kInvalid, "a request of ", BytesOfRequest(request),
                  " bytes, the limit is ", limits_.max_request_bytes,
                  " (ServiceOptions::max_request_bytes)");
  }
  if (request.write && limits_.check_record) {
    const absl::Status checked = Guarded([&] { return limits_.check_record(request.data); });
    if (!checked.ok()) return refuse(AnswerKind::kInvalid, checked.message());
  }
  if (peer.open_requests >= kMaxOpenRequests) {
    return refuse(AnswerKind::kLimited, "a connection may have ", kMaxOpenRequests,
                  " requests open: wait for answers");
  }
  if (IsBehind(link, peer)) {
    return refuse(AnswerKind::kRefused, limits_.max_unread_bytes, kBytesUnread);
  }
  if (limits_.max_requests_per_second == 0) return std::nullopt;
  // Each request uses up its share of a second, and no more than one second is saved up.
  // After a failover all waiters come at once, so they have a rate of their own, and come again.
  Instant& used = request.until_not ? peer.rate_of_waiters_used_until : peer.rate_used_until;
  const Instant used_until =
      std::max(used, now - absl::Seconds(1)) + absl::Seconds(1) / limits_.max_requests_per_second;
  if (used_until > now) {
    return refuse(request.until_not ? AnswerKind::kRefused : AnswerKind::kLimited,
                  "a connection may make ", limits_.max_requests_per_second,
                  " requests a second (ServerOptions::max_client_rate)");
  }
  used = used_until;
  return std::nullopt;
}

client::Answer ClientGateway::NameOwner(const client::Request& request) const {
  const std::shared_ptr<const ClusterView> view = node_.view();
  const NodeView& self = view->self();
  const SlotId slot = request.slot;
  if (const auto token = service_ != nullptr ? service_->TokenFor(slot) : node_.TokenFor(slot)) {
    return {request.number, AnswerKind::kDone,
            client::FormatOwner({self.client, self.id, *token, self.details.metadata})};
  }
  return Redirect(request, *view);
}

client::Answer ClientGateway::Redirect(const client::Request& request, const ClusterView& view) {
  const NodeView* owner = view.OwnerOf(request.slot);
  if (owner == nullptr || owner == &view.self() || owner->health == Health::kFail)
    return {request.number, AnswerKind::kRefused, "the slot has no owner at present"};
  return {request.number, AnswerKind::kElsewhere, "", owner->client};
}

void ClientGateway::PassMessage(LinkId link, Peer& peer, client::Request& request) {
  const std::shared_ptr<const ClusterView> view = node_.view();
  if (view->OwnerOf(request.slot) != &view->self() || ports_.now() >= view->grant_lease()->until())
    return Add(link, peer, Redirect(request, *view));
  const uint64_t number = request.number;
  const size_t bytes = request.data.size();
  const auto done = [this, link, number, bytes](absl::StatusOr<std::string> reply) {
    Outcome outcome;
    outcome.kind = absl::IsUnknown(reply.status()) ? Outcome::Kind::kUnknown
                   : reply.ok()                    ? Outcome::Kind::kDone
                                                   : Outcome::Kind::kRefused;
    const bool handled =
        !absl::IsDeadlineExceeded(reply.status()) && !absl::IsCancelled(reply.status());
    if (outcome.kind == Outcome::Kind::kRefused && handled) outcome.error = reply.status().code();
    outcome.text = reply.ok() ? *std::move(reply) : std::string(reply.status().message());
    OnReceipt(link, number, Call::kWrite, bytes, {std::move(outcome)});
  };
  const absl::Status sent =
      MemberAccess::SendForClient(node_.group(), request.slot, std::move(request.data), done,
                                  std::clamp(request.timeout.value_or(client::kLongestWait),
                                             absl::Milliseconds(1), client::kLongestWait));
  if (!sent.ok()) {
    const AnswerKind kind =
        absl::IsInvalidArgument(sent) ? AnswerKind::kInvalid : AnswerKind::kRefused;
    return Add(link, peer, {number, kind, std::string(sent.message())});
  }
  peer.open->Open(number);
  ++peer.open_requests;
  CountOpen(link, peer, peer.open_bytes + bytes);
}

ClientRequest ClientGateway::Open(Peer& peer, client::Request& request, Instant now) {
  ClientRequest opened(request.write, request.slot, std::move(request.data),
                       request.fast ? Safety::kFast : Safety::kSafe, nullptr, nullptr);
  peer.open->Open(request.number);
  opened.caller = {peer.open, request.number};
  // Requests that wait for long must not fill the connection, which would then not be read.
  if (request.timeout && peer.open_bytes < kMaxOpenBytes / 2) {
    opened.until = now + std::min(*request.timeout, client::kLongestWait);
    opened.has_deadline = true;
  }
  return opened;
}

void ClientGateway::Execute(LinkId link, Peer& peer, const client::Requests& from,
                            client::Request& request, Instant now) {
  const uint64_t number = request.number;
  const size_t bytes = request.data.size();
  ClientRequest opened = Open(peer, request, now);
  if (request.since) {
    opened.CountOnce({from.client, number, from.answered_below, *request.since},
                     [this, link, number, bytes](Receipt receipt) {
                       OnReceipt(link, number, Call::kWriteOnce, bytes, std::move(receipt));
                     });
  } else {
    opened.done.done = [this, link, number, bytes,
                        call = request.write ? Call::kWrite : Call::kRead](Outcome outcome) {
      OnReceipt(link, number, call, bytes, {std::move(outcome)});
    };
  }
  if (request.max_age) opened.kind = std::make_unique<SpecialRead>(ReplicaRead{*request.max_age});
  if (request.page) opened.kind = std::make_unique<SpecialRead>(PageRead{limits_.max_answer_bytes});
  service_->Submit(std::move(opened));
}

// --- Reads that wait -----------------------------------------------------------------------------

std::optional<client::Answer> ClientGateway::RefusalToWait(const Peer& peer,
                                                           const client::Request& request) const {
  const size_t bytes = BytesOfRequest(request);
  const auto half = [](size_t limit) { return limit - limit / 2; };
  const auto is_full = [&](const Waiting& waiting) {
    return waiting.reads >= limits_.max_waiters || waiting.bytes + bytes > limits_.max_waiter_bytes;
  };
  if (is_full(wanted_) || peer.waiters.size() >= half(limits_.max_waiters) ||
      peer.waiter_bytes + bytes > half(limits_.max_waiter_bytes)) {
    return client::Answer{request.number, AnswerKind::kLimited,
                          absl::StrCat("too many reads wait: a node takes ", limits_.max_waiters,
                                       " with ", limits_.max_waiter_bytes,
                                       " bytes, and half of that on one connection "
                                       "(ServerOptions::max_waiters, max_waiter_bytes)")};
  }
  if (!is_full(kept_)) return std::nullopt;
  return client::Answer{request.number, AnswerKind::kRefused,
                        "cancelled reads still hold the room for this one: ask again"};
}

void ClientGateway::Wait(LinkId link, Peer& peer, client::Request& request, Instant now) {
  if (std::optional<client::Answer> refusal = RefusalToWait(peer, request))
    return Add(link, peer, *std::move(refusal));
  const uint64_t number = request.number;
  const size_t bytes = BytesOfRequest(request);
  for (Waiting* waiting : {&wanted_, &kept_})
    *waiting = {waiting->reads + 1, waiting->bytes + bytes};
  peer.waiters.emplace(number, bytes);
  peer.waiter_bytes += bytes;
  const auto done = [this, link, number, bytes](const Outcome& outcome) {
    OnWaited(link, number, bytes, outcome);
  };
  ClientRequest opened = Open(peer, request, now);
  opened.done.done = done;
  opened.kind = std::make_unique<SpecialRead>(
      WaitingRead{std::move(request.until_not).value_or(""),
                  now + std::min(request.wait, client::kLongestWait),
                  done,
                  {[this, link, number](const Outcome& /*empty*/) { OnWaiting(link, number); }}});
  service_->Submit(std::move(opened));
}

void ClientGateway::OnWaiting(LinkId link, uint64_t number) {
  const auto found = peers_.find(link);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  peer.begun_to_wait.push_back(number);
  FlushSoon(link, peer);
  if (peer.begun_to_wait.size() == client::kMaxBatch) SendFrame(link, peer);
}

void ClientGateway::OnWaited(LinkId link, uint64_t number, size_t bytes, const Outcome& outcome) {
  kept_ = {kept_.reads - 1, kept_.bytes - bytes};
  const auto found = peers_.find(link);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  EndWait(peer, number);
  if (peer.open->Close(number)) return Add(link, peer, {number, AnswerKind::kRefused, kCancelled});
  std::optional<client::Answer> other;
  if (outcome.kind == Outcome::Kind::kDone)
    other = Substitute(link, peer, number, Call::kRead, outcome.text.size());
  Add(link, peer, other ? *std::move(other) : AnswerOf(number, {outcome}));
}

void ClientGateway::EndWait(Peer& peer, uint64_t number) {
  const auto waiter = peer.waiters.extract(number);
  if (!waiter) return;
  wanted_ = {wanted_.reads - 1, wanted_.bytes - waiter.mapped()};
  peer.waiter_bytes -= waiter.mapped();
}

// --- Answers -------------------------------------------------------------------------------------

void ClientGateway::OnReceipt(LinkId link, uint64_t number, Call call, size_t bytes,
                              Receipt receipt) {
  const auto found = peers_.find(link);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  --peer.open_requests;
  CountOpen(link, peer, peer.open_bytes - bytes);
  std::optional<client::Answer> other;
  if (peer.open->Close(number) && call == Call::kRead) {
    other = {number, AnswerKind::kRefused, kCancelled};
  } else if (receipt.outcome.kind == Outcome::Kind::kDone) {
    other = Substitute(link, peer, number, call, receipt.outcome.text.size());
  }
  Add(link, peer, other ? *std::move(other) : AnswerOf(number, std::move(receipt)));
}

std::optional<client::Answer> ClientGateway::Substitute(LinkId link, const Peer& peer,
                                                        uint64_t number, Call call,
                                                        size_t bytes) const {
  if (bytes > limits_.max_answer_bytes) {
    return client::Answer{number, AnswerKind::kTooLong,
                          absl::StrCat("it was executed, but its answer has ", bytes,
                                       " bytes, and the limit is ", limits_.max_answer_bytes)};
  }
  // The repeat of a write fetches the answer, which the shard remembers.
  const bool remembered =
      call == Call::kWriteOnce && bytes > kShortAnswerBytes && bytes <= kMostRememberedBytes;
  if ((call != Call::kRead && !remembered) || !IsBehind(link, peer)) return std::nullopt;
  return client::Answer{number, remembered ? AnswerKind::kUnknown : AnswerKind::kRefused,
                        absl::StrCat(limits_.max_unread_bytes, kBytesUnread)};
}

bool ClientGateway::IsBehind(LinkId link, const Peer& peer) const {
  return peer.answer_bytes + ports_.unread_bytes(link) >= limits_.max_unread_bytes;
}

void ClientGateway::Add(LinkId link, Peer& peer, client::Answer answer) {
  peer.answer_bytes += BytesOfAnswer(answer);
  peer.answers.push_back(std::move(answer));
  FlushSoon(link, peer);
  if (peer.answer_bytes >= kAnswerBatchBytes) SendFrame(link, peer);
}

void ClientGateway::FlushSoon(LinkId link, Peer& peer) {
  if (std::exchange(peer.flush_due, true)) return;
  to_flush_.push_back(link);
  if (to_flush_.size() == 1) ports_.post([this] { Flush(); });
}

void ClientGateway::Flush() {
  for (const LinkId link : std::exchange(to_flush_, {})) {
    const auto found = peers_.find(link);
    if (found == peers_.end()) continue;
    found->second.flush_due = false;
    SendFrame(link, found->second);
  }
  table_.reset();
}

uint64_t ClientGateway::LastingId(const ClusterView& view) const {
  if (view.record() == nullptr) return 0;
  return service_ != nullptr ? view.record()->lasting_id : kIdOfGroups;
}

void ClientGateway::SendFrame(LinkId link, Peer& peer) {
  const std::shared_ptr<const ClusterView> view = node_.view();
  client::Answers frame{.answers = std::exchange(peer.answers, {}),
                        .time = Time(),
                        .waiting = std::exchange(peer.begun_to_wait, {})};
  peer.answer_bytes = 0;
  if (std::exchange(peer.hello_due, false)) {
    const size_t fits =
        limits_.max_frame_bytes - std::min(limits_.max_frame_bytes, 2 * client::kEnvelopeBytes);
    frame.hello = {node_.options().cluster_name, std::min(limits_.max_request_bytes, fits),
                   limits_.max_frame_bytes};
  }
  if (std::exchange(peer.table_due, false)) {
    if (!table_) table_ = SlotTableOf(service_, *view);
    frame.table = table_;
  }
  const bool routes = frame.table || std::ranges::contains(frame.answers, AnswerKind::kElsewhere,
                                                           &client::Answer::kind);
  const uint64_t id = LastingId(*view);
  const bool is_news = std::exchange(peer.told_id, id) != id;
  if (const RecordStatus* record = view->record(); record != nullptr && (routes || is_news))
    frame.version = {record->cluster_id, record->generation, record->version, id};
  ports_.send(link, std::move(frame));
}

}  // namespace clusterkit
