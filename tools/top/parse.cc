// The only file that includes the JSON library.

#include "top/parse.h"

#include <algorithm>
#include <exception>
#include <stdexcept>
#include <utility>

#define JSON_DIAGNOSTICS 1  // The library's errors then name the path of the field.
#include <nlohmann/json.hpp>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/printable.h"

namespace clusterkit_top {
namespace {

using clusterkit::kSlotCount;
using clusterkit::SlotRange;
using Json = nlohmann::json;

constexpr uint64_t kSchema = 1;
constexpr int kMostNesting = 16;
constexpr size_t kMostNodes = 4096;
constexpr size_t kMostMetrics = 4096;
constexpr size_t kMostEvents = 2000;
constexpr int kMostPort = 65535;

// The readers below throw, as the JSON library does. Parse() turns that into a status.
[[noreturn]] void Refuse(const std::string& name, const std::string& why) {
  throw std::invalid_argument(absl::StrCat(name, " ", why));
}

// What a node says must not control the terminal, so bytes outside printable ASCII become '?'.
std::string Printable(std::string text) {
  constexpr size_t kMostBytes = 1024;
  text.resize(std::min(text.size(), kMostBytes));
  std::ranges::replace_if(text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

std::string Text(const Json& object, const char* name) {
  return Printable(object.at(name).get<std::string>());
}

std::optional<std::string> TextOrNull(const Json& object, const char* name) {
  return object.at(name).is_null() ? std::nullopt : std::optional(Text(object, name));
}

// The library's own conversions would wrap a negative number, and cut off a fraction.
uint64_t Count(const Json& object, const char* name, uint64_t most = UINT64_MAX) {
  const Json& field = object.at(name);
  if (!field.is_number_unsigned() || field.get<uint64_t>() > most)
    Refuse(name, absl::StrCat("is no whole number from 0 to ", most));
  return field.get<uint64_t>();
}

int Small(const Json& object, const char* name, int most) {
  return static_cast<int>(Count(object, name, static_cast<uint64_t>(most)));
}

int64_t Integer(const Json& object, const char* name) {
  const Json& field = object.at(name);
  if (field.is_number_integer() && !field.is_number_unsigned()) return field.get<int64_t>();
  return static_cast<int64_t>(Count(object, name, INT64_MAX));
}

std::optional<int64_t> IntegerOrNull(const Json& object, const char* name) {
  return object.at(name).is_null() ? std::nullopt : std::optional(Integer(object, name));
}

const Json::array_t& List(const Json& object, const char* name, size_t most) {
  const auto& list = object.at(name).get_ref<const Json::array_t&>();
  if (list.size() > most) Refuse(name, absl::StrCat("has more than ", most, " elements"));
  return list;
}

template <typename T>
absl::StatusOr<T> Parse(std::string_view text, T (*read)(const Json&)) {
  // Nothing that is nested more deeply than any answer is kept.
  const auto shallow = [](int depth, Json::parse_event_t, Json&) { return depth <= kMostNesting; };
  const Json answer = Json::parse(text, shallow, /*allow_exceptions=*/false);
  if (!answer.is_object()) return absl::InvalidArgumentError("the answer is no JSON object");
  try {
    const uint64_t schema = Count(answer, "schema");
    if (schema == kSchema) return read(answer);
    return absl::UnimplementedError(
        absl::StrCat("the answer has schema ", schema, "; this program reads ", kSchema));
  } catch (const std::exception& error) {
    return absl::InvalidArgumentError(Printable(error.what()));
  }
}

std::vector<SlotRange> ReadSlots(const Json& object, const char* name = "slots") {
  std::vector<SlotRange> slots;
  for (const Json& range : List(object, name, kSlotCount)) {
    const auto is_slot = [](const Json& value) {
      return value.is_number_unsigned() && value.get<uint64_t>() < kSlotCount;
    };
    if (!range.is_array() || range.size() != 2 || !is_slot(range[0]) || !is_slot(range[1]) ||
        range[0] > range[1]) {
      Refuse(name, "has an element that is no range of slots");
    }
    slots.push_back({{range[0].get<uint16_t>()}, {range[1].get<uint16_t>()}});
  }
  return slots;
}

Health ReadHealth(const Json& object) {
  const std::string text = Text(object, "health");
  if (text == "pfail") return Health::kPfail;
  if (text == "fail") return Health::kFail;
  if (text != "online") Refuse("health", "is none that is known");
  return Health::kOnline;
}

Node ReadNode(const Json& object) {
  Node node;
  node.id = Text(object, "id");
  node.name = Text(object, "name");
  node.host = Text(object, "host");
  node.port = Small(object, "port", kMostPort);
  node.bus_port = Small(object, "bus_port", kMostPort);
  node.shard = Text(object, "shard");
  const std::string role = Text(object, "role");
  if (role != "primary" && role != "replica") Refuse("role", "is none that is known");
  node.replica = role == "replica";
  node.primary = TextOrNull(object, "primary");
  node.self = object.at("self").get<bool>();
  node.handshake = object.at("handshake").get<bool>();
  node.voting = Text(object, "voting");
  node.health = ReadHealth(object);
  node.config_epoch = Count(object, "config_epoch");
  node.no_failover = object.at("no_failover").get<bool>();
  node.history = Count(object, "history");
  node.offset = Count(object, "offset");
  node.synced = object.at("synced").get<bool>();
  node.ping_ms = IntegerOrNull(object, "ping_ms");
  node.pong_ms = IntegerOrNull(object, "pong_ms");
  node.failure_reports = Count(object, "failure_reports");
  const Json& links = object.at("links");
  node.link_to = links.at("to").get<bool>();
  node.link_from = links.at("from").get<bool>();
  node.queued_bytes = Count(links, "queued_bytes");
  node.slot_count = Small(object, "slot_count", kSlotCount);
  node.slots = ReadSlots(object);
  return node;
}

Server ReadServer(const Json& object, bool of_service) {
  Server server;
  server.run_id = Text(object, "run_id");
  server.port = Small(object, "port", kMostPort);
  server.time_ms = Integer(object, "time_ms");
  server.uptime_ms = Integer(object, "uptime_ms");
  if (of_service) return server;
  server.clients = Count(object, "clients");
  server.keys = Count(object, "keys");
  server.commands_per_second = Count(object, "commands_per_second");
  return server;
}

Cluster ReadCluster(const Json& object) {
  Cluster cluster;
  const std::string state = Text(object, "state");
  if (state != "ok" && state != "fail") Refuse("state", "is none that is known");
  cluster.ok = state == "ok";
  cluster.reason = TextOrNull(object, "reason").value_or("");
  cluster.current_epoch = Count(object, "current_epoch");
  cluster.my_epoch = Count(object, "my_epoch");
  cluster.last_vote_epoch = Count(object, "last_vote_epoch");
  cluster.voters = Count(object, "voters");
  cluster.quorum = Count(object, "quorum");
  cluster.nodes_known = Count(object, "nodes_known");
  cluster.nodes_pfail = Count(object, "nodes_pfail");
  cluster.nodes_fail = Count(object, "nodes_fail");
  cluster.slots_assigned = Count(object, "slots_assigned", kSlotCount);
  cluster.slots_pfail = Count(object, "slots_pfail", kSlotCount);
  cluster.slots_fail = Count(object, "slots_fail", kSlotCount);
  cluster.lease_ms = IntegerOrNull(object, "lease_ms");
  cluster.data_missing = object.at("data_missing").get<bool>();
  return cluster;
}

OpenSlots ReadOpenSlots(const Json& object) {
  OpenSlots open;
  const std::string direction = Text(object, "direction");
  if (direction != "exporting" && direction != "importing") {
    Refuse("direction", "is none that is known");
  }
  open.exporting = direction == "exporting";
  open.peer = Text(object, "peer");
  open.slots = ReadSlots(object);
  return open;
}

// Where the metrics of messages by kind belong; none of them: null.
double* FieldOf(std::string_view name, Traffic& traffic) {
  if (name == "frames_sent") return &traffic.frames_sent;
  if (name == "frames_received") return &traffic.frames_received;
  if (name == "bytes_sent") return &traffic.bytes_sent;
  if (name == "bytes_received") return &traffic.bytes_received;
  return nullptr;
}

void ReadMetric(const Json& object, Status& status) {
  if (Text(object, "type") == "histogram") return;
  const std::string name = Text(object, "name");
  const double value = object.at("value").get<double>();
  Traffic other;
  if (FieldOf(name, other) == nullptr) {
    status.totals[name] += value;
  } else {
    *FieldOf(name, status.traffic[Text(object.at("labels"), "kind")]) += value;
  }
}

Service::Shard ReadShard(const Json& object) {
  Service::Shard shard;
  shard.id = Text(object, "id");
  shard.primary = Text(object, "primary");
  shard.slots = ReadSlots(object);
  shard.in_sync = Count(object, "in_sync");
  for (const Json& copy : List(object, "copies", kMostNodes)) {
    shard.copies.push_back({Text(copy, "node"), Text(copy, "state")});
    shard.lag = std::max(shard.lag, IntegerOrNull(copy, "lag"));
  }
  return shard;
}

Service ReadService(const Json& object) {
  Service service;
  service.state = Text(object, "state");
  service.cluster_name = TextOrNull(object, "cluster_name").value_or("");
  service.survives = Integer(object, "survives");
  service.copies = Count(object, "copies");
  service.min_copies = Count(object, "min_copies");
  const std::string self = Text(object, "self");
  for (const Json& node : List(object, "nodes", kMostNodes)) {
    service.nodes.push_back({Text(node, "id"), TextOrNull(node, "zone").value_or(""),
                             Text(node, "health"), node.at("voter").get<bool>(),
                             Count(node, "primaries"), Count(node, "copies")});
    if (service.nodes.back().id != self) continue;
    service.requests = Count(node, "reads") + Count(node, "writes");
    service.waiting = Count(node, "waiting");
  }
  for (const Json& shard : List(object, "shards", kSlotCount)) {
    service.shards.push_back(ReadShard(shard));
  }
  for (const Json& finding : List(object, "findings", kSlotCount)) {
    std::string remedy = TextOrNull(finding, "remedy").value_or("");
    if (const auto command = TextOrNull(finding, "command"))
      absl::StrAppend(&remedy, ": ", *command);
    service.findings.push_back({Text(finding, "level"), Text(finding, "text"), remedy});
  }
  for (const Json& move : List(object, "moves", kSlotCount)) {
    const std::optional<int64_t> percent = IntegerOrNull(move, "percent");
    service.moves.push_back(Text(move, "text") +
                            (percent ? absl::StrCat(", ", *percent, " % done") : ""));
  }
  return service;
}

Group::Member ReadMember(const Json& object) {
  Group::Member member;
  member.id = Text(object, "id");
  member.zone = TextOrNull(object, "zone").value_or("");
  member.state = Text(object, "state");
  const Json pairs = object.value("metadata", Json::object());
  for (const auto& [key, value] : pairs.items()) {
    absl::StrAppend(&member.metadata, "  ", clusterkit::PrintableText(key), "=",
                    Text(pairs, key.c_str()));
  }
  member.voter = object.at("voter").get<bool>();
  member.slots = Small(object, "slot_count", kSlotCount);
  if (!object.at("partitions").is_null()) {
    for (const SlotRange& range : ReadSlots(object, "partitions"))
      member.partitions += range.last.value - range.first.value + 1;
  }
  member.served = Small(object, "slots_served", kSlotCount);
  member.releasing = Small(object, "slots_releasing", kSlotCount);
  member.weight = IntegerOrNull(object, "weight");
  member.token = IntegerOrNull(object, "greatest_token");
  member.token_bound = IntegerOrNull(object, "token_bound");
  return member;
}

std::optional<Group> ReadGroup(const Json& service) {
  if (!service.contains("group") || service.at("group").is_null()) return std::nullopt;
  const Json& object = service.at("group");
  Group group;
  group.partitions = Small(object, "partitions", kSlotCount);
  group.unowned = Small(object, "slots_unowned", kSlotCount);
  group.config_version = IntegerOrNull(object, "config_version");
  group.arbiter = Text(object, "arbiter");
  if (service.contains("record") && !service.at("record").is_null())
    group.controller = TextOrNull(service.at("record"), "controller").value_or("");
  for (const Json& member : List(object, "members", kMostNodes)) {
    group.members.push_back(ReadMember(member));
  }
  return group;
}

Event ReadEvent(const Json& object) {
  Event event;
  event.number = Count(object, "number");
  event.cause = Count(object, "cause");
  event.time_ms = Integer(object, "time_ms");
  event.kind = Text(object, "kind");
  event.text = Text(object, "text");
  for (const Json& id : List(object, "nodes", kMostNodes))
    event.nodes.push_back(Printable(id.get<std::string>()));
  return event;
}

Status ReadStatus(const Json& answer) {
  Status status;
  if (answer.contains("service")) {
    status.service = ReadService(answer.at("service"));
    status.group = ReadGroup(answer.at("service"));
  }
  status.server = ReadServer(answer.at("server"), status.service.has_value());
  const Json& cluster = answer.at("cluster");
  if (cluster.at("enabled").get<bool>()) status.cluster = ReadCluster(cluster);
  for (const Json& node : List(answer, "nodes", kMostNodes)) status.nodes.push_back(ReadNode(node));
  for (const Json& open : List(answer, "open_slots", kSlotCount))
    status.open.push_back(ReadOpenSlots(open));
  if (const Json& move = answer.at("move"); !move.is_null())
    status.move = Move{Text(move, "target"), Count(move, "left")};
  for (const Json& metric : List(answer, "metrics", kMostMetrics)) ReadMetric(metric, status);
  status.last_event = Count(answer.at("events"), "last");
  return status;
}

EventPage ReadEvents(const Json& answer) {
  EventPage page;
  page.run_id = Text(answer, "run_id");
  for (const Json& element : List(answer, "events", kMostEvents)) {
    Event event = ReadEvent(element);
    if (!page.events.empty() && event.number <= page.events.back().number)
      Refuse("number", "does not ascend");
    page.events.push_back(std::move(event));
  }
  return page;
}

}  // namespace

absl::StatusOr<Status> ParseStatus(std::string_view json) { return Parse(json, ReadStatus); }

absl::StatusOr<EventPage> ParseEvents(std::string_view json) { return Parse(json, ReadEvents); }

}  // namespace clusterkit_top
