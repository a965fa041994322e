#include "adapters/wire/client_codec.h"

#include <google/protobuf/arena.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/v1/client.pb.h"

namespace clusterkit::client {
namespace {

namespace pb = v1::client;
using google::protobuf::Arena;
using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

constexpr size_t kMaxHostBytes = 255, kMaxZoneBytes = 512;
constexpr int kListField = 1;  // Of requests, and of answers.
static_assert(pb::Requests::kRequestsFieldNumber == kListField &&
              pb::Answers::kAnswersFieldNumber == kListField);
static_assert(pb::Answer::Kind_MAX == static_cast<int>(Answer::Kind::kTooLong));

absl::Status Malformed() {
  return absl::InvalidArgumentError("the frame is no message of clusterkit/v1/client.proto");
}

absl::Status TooMany(size_t listed) {
  return absl::ResourceExhaustedError(
      absl::StrCat("a frame with ", listed, " entries, the limit is ", kMaxBatch));
}

// Two bytes can announce an object of a hundred, so lists are counted before they are built.
// `table_field` is 0 for a message without a table.
absl::Status CheckLists(std::string_view frame, int table_field) {
  if (frame.size() > INT_MAX) return Malformed();
  CodedInputStream in(reinterpret_cast<const uint8_t*>(frame.data()),
                      static_cast<int>(frame.size()));
  size_t listed = 0;
  size_t in_table = 0;
  while (const uint32_t tag = in.ReadTag()) {
    const int field = WireFormatLite::GetTagFieldNumber(tag);
    listed += field == kListField ? 1 : 0;
    if (field != table_field ||
        WireFormatLite::GetTagWireType(tag) != WireFormatLite::WIRETYPE_LENGTH_DELIMITED) {
      if (!WireFormatLite::SkipField(&in, tag)) return Malformed();
      continue;
    }
    const CodedInputStream::Limit outer = in.ReadLengthAndPushLimit();
    for (; const uint32_t inner = in.ReadTag(); ++in_table) {
      if (!WireFormatLite::SkipField(&in, inner)) return Malformed();
    }
    in.PopLimit(outer);
  }
  if (listed > kMaxBatch) return TooMany(listed);
  if (in_table > kMaxTableNodes + kSlotCount) {
    return absl::ResourceExhaustedError(absl::StrCat("a table with ", in_table, " entries"));
  }
  return absl::OkStatus();
}

// A frame with a few dozen calls needs no further memory.
struct FrameArena {
  alignas(std::max_align_t) std::array<char, 8192> first_block;
  Arena arena{first_block.data(), first_block.size()};
};

// Unlike Arena::CreateMessage and Arena::Create, New() means the same in every version.
template <typename Message>
Message* NewOn(FrameArena& frame) {
  return Message::default_instance().New(&frame.arena);
}

template <typename Message>
absl::StatusOr<Message*> ParseOn(FrameArena& arena, std::string_view frame, int table_field) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckLists(frame, table_field));
  auto* message = NewOn<Message>(arena);
  if (!message->ParseFromArray(frame.data(), static_cast<int>(frame.size()))) return Malformed();
  return message;
}

void PutAddress(Endpoint address, pb::Address& out) {
  out.set_host(std::move(address.host));
  out.set_port(address.port);
}

absl::StatusOr<Endpoint> GetAddress(const pb::Address& in) {
  if (in.port() > UINT16_MAX || in.host().size() > kMaxHostBytes) {
    return absl::InvalidArgumentError("an address is out of range");
  }
  return Endpoint{in.host(), static_cast<uint16_t>(in.port())};
}

using PbRuns = google::protobuf::RepeatedPtrField<pb::Run>;

void PutRuns(const std::vector<Table::Run>& runs, PbRuns& out) {
  for (const Table::Run& run : runs) {
    pb::Run& added = *out.Add();
    added.set_first(run.slots.first.value);
    added.set_last(run.slots.last.value);
    added.set_node(run.node);
    added.mutable_replicas()->Add(run.replicas.begin(), run.replicas.end());
  }
}

absl::StatusOr<std::vector<Table::Run>> GetRuns(const PbRuns& in, size_t nodes) {
  std::vector<Table::Run> runs;
  const auto is_unlisted = [nodes](uint32_t node) { return node >= nodes; };
  uint32_t next = 0;
  for (const pb::Run& run : in) {
    if (run.first() < next || run.last() < run.first() || run.last() >= kSlotCount ||
        is_unlisted(run.node()) || run.replicas_size() > static_cast<int>(kMaxRunReplicas) ||
        std::any_of(run.replicas().begin(), run.replicas().end(), is_unlisted)) {
      return absl::InvalidArgumentError("a run of slots is out of order, or out of range");
    }
    next = run.last() + 1;
    runs.push_back(
        {{SlotId{static_cast<uint16_t>(run.first())}, SlotId{static_cast<uint16_t>(run.last())}},
         run.node(),
         {run.replicas().begin(), run.replicas().end()}});
  }
  return runs;
}

absl::StatusOr<std::vector<uint64_t>> GetNumbers(
    const google::protobuf::RepeatedField<uint64_t>& in) {
  if (static_cast<size_t>(in.size()) > kMaxBatch) return TooMany(static_cast<size_t>(in.size()));
  return std::vector<uint64_t>(in.begin(), in.end());
}

// Zero would mean that the field is absent.
uint32_t ToMillis(absl::Duration duration) {
  return static_cast<uint32_t>(
      std::clamp<int64_t>(absl::ToInt64Milliseconds(duration), 1, UINT32_MAX));
}

void PutTable(Table table, pb::Table& out) {
  for (Endpoint& node : table.nodes) PutAddress(std::move(node), *out.add_nodes());
  for (size_t i = 0; i < std::min(table.zones.size(), table.nodes.size()); ++i)
    out.mutable_nodes(static_cast<int>(i))->set_zone(std::move(table.zones[i]));
  PutRuns(table.runs, *out.mutable_runs());
  PutRuns(table.leaderless, *out.mutable_leaderless());
}

absl::StatusOr<Table> GetTable(const pb::Table& in) {
  Table table;
  for (const pb::Address& node : in.nodes()) {
    CLUSTERKIT_ASSIGN_OR_RETURN(table.nodes.emplace_back(), GetAddress(node));
    if (node.zone().empty() || node.zone().size() > kMaxZoneBytes) continue;
    table.zones.resize(table.nodes.size());
    table.zones.back() = node.zone();
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(table.runs, GetRuns(in.runs(), table.nodes.size()));
  CLUSTERKIT_ASSIGN_OR_RETURN(table.leaderless, GetRuns(in.leaderless(), table.nodes.size()));
  return table;
}

// A frame must not be empty. Field 1,000 with the value zero is one that every receiver skips.
std::string ToFrame(const google::protobuf::MessageLite& message) {
  std::string frame = message.SerializeAsString();
  if (frame.empty()) frame.assign("\xc0\x3e\0", 3);
  return frame;
}

}  // namespace

std::string Encode(Requests requests) {
  FrameArena arena;
  auto& out = *NewOn<pb::Requests>(arena);
  out.mutable_requests()->Reserve(static_cast<int>(requests.requests.size()));
  for (Request& request : requests.requests) {
    pb::Request& added = *out.add_requests();
    added.set_number(request.number);
    added.set_slot(request.slot.value);
    added.set_data(std::move(request.data));
    added.set_write(request.write);
    added.set_fast(request.fast);
    added.set_owner(request.owner);
    added.set_once(request.since.has_value());
    if (request.since) added.set_since(absl::ToUnixNanos(*request.since));
    if (request.until_not) {
      added.set_until_not(*std::move(request.until_not));
      added.set_wait_ms(ToMillis(request.wait));
    }
    if (request.max_age) {
      added.set_at_replica(true);
      added.set_max_age_us(
          static_cast<uint64_t>(std::max<int64_t>(absl::ToInt64Microseconds(*request.max_age), 0)));
    }
    added.set_page(request.page);
    if (request.timeout) added.set_timeout_ms(ToMillis(*request.timeout));
  }
  out.set_client(requests.client);
  out.set_answered_below(requests.answered_below);
  out.set_wants_table(requests.wants_table);
  out.set_ping(requests.ping);
  out.set_lasting_id(requests.lasting_id);
  out.mutable_cancel()->Add(requests.cancel.begin(), requests.cancel.end());
  return ToFrame(out);
}

absl::StatusOr<Requests> DecodeRequests(std::string_view frame) {
  FrameArena arena;
  CLUSTERKIT_ASSIGN_OR_RETURN(pb::Requests* const in, ParseOn<pb::Requests>(arena, frame, 0));
  Requests requests{{}, in->client(), in->answered_below(), in->wants_table(), in->ping()};
  requests.lasting_id = in->lasting_id();
  CLUSTERKIT_ASSIGN_OR_RETURN(requests.cancel, GetNumbers(in->cancel()));
  requests.requests.reserve(static_cast<size_t>(in->requests_size()));
  for (pb::Request& request : *in->mutable_requests()) {
    Request& added = requests.requests.emplace_back();
    CLUSTERKIT_ASSIGN_OR_RETURN(added.slot, MakeSlotId(request.slot()));
    added.number = request.number();
    added.data = std::move(*request.mutable_data());
    added.write = request.write();
    added.fast = request.fast();
    added.owner = request.owner();
    if (request.once()) added.since = absl::FromUnixNanos(request.since());
    if (request.wait_ms() != 0) {
      added.until_not = std::move(*request.mutable_until_not());
      added.wait = absl::Milliseconds(request.wait_ms());
    }
    if (request.at_replica())
      added.max_age = absl::Microseconds(std::min<uint64_t>(request.max_age_us(), INT64_MAX));
    added.page = request.page();
    if (request.timeout_ms() != 0) added.timeout = absl::Milliseconds(request.timeout_ms());
  }
  return requests;
}

std::string Encode(Answers answers) {
  FrameArena arena;
  auto& out = *NewOn<pb::Answers>(arena);
  out.mutable_answers()->Reserve(static_cast<int>(answers.answers.size()));
  for (Answer& answer : answers.answers) {
    pb::Answer& added = *out.add_answers();
    added.set_number(answer.number);
    added.set_kind(static_cast<pb::Answer::Kind>(answer.kind));
    if (!answer.text.empty()) added.set_text(std::move(answer.text));
    if (answer.kind == Answer::Kind::kElsewhere) {
      PutAddress(std::move(answer.to), *added.mutable_to());
    } else if (answer.kind == Answer::Kind::kUntimely) {
      added.set_use_since(absl::ToUnixNanos(answer.use_since));
    } else if (answer.kind == Answer::Kind::kInvalid) {
      added.set_error(static_cast<uint32_t>(answer.error));
    }
  }
  out.set_time(absl::ToUnixNanos(answers.time));
  if (answers.hello) {
    out.mutable_hello()->set_cluster_name(std::move(answers.hello->cluster_name));
    out.mutable_hello()->set_max_request_bytes(answers.hello->max_request_bytes);
    out.mutable_hello()->set_max_frame_bytes(answers.hello->max_frame_bytes);
    out.mutable_hello()->set_names_owners(true);
    out.mutable_hello()->set_extends_reads(true);
    out.mutable_hello()->set_tracks_calls(answers.hello->tracks_calls);
  }
  if (answers.table) PutTable(*std::move(answers.table), *out.mutable_table());
  if (!answers.farewell.empty()) out.set_farewell(std::move(answers.farewell));
  if (answers.version) {
    out.mutable_version()->set_cluster(answers.version->cluster);
    out.mutable_version()->set_generation(answers.version->generation);
    out.mutable_version()->set_number(answers.version->number);
    out.mutable_version()->set_lasting_id(answers.version->lasting_id);
  }
  out.mutable_waiting()->Add(answers.waiting.begin(), answers.waiting.end());
  return ToFrame(out);
}

absl::StatusOr<Answers> DecodeAnswers(std::string_view frame) {
  FrameArena arena;
  CLUSTERKIT_ASSIGN_OR_RETURN(pb::Answers* const in,
                              ParseOn<pb::Answers>(arena, frame, pb::Answers::kTableFieldNumber));
  Answers answers;
  answers.answers.reserve(static_cast<size_t>(in->answers_size()));
  for (pb::Answer& answer : *in->mutable_answers()) {
    if (!pb::Answer::Kind_IsValid(answer.kind())) {
      return absl::InvalidArgumentError("an answer is of an unknown kind");
    }
    Answer& added = answers.answers.emplace_back();
    added.number = answer.number();
    added.kind = static_cast<Answer::Kind>(answer.kind());
    if (!answer.text().empty()) added.text = std::move(*answer.mutable_text());
    if (added.kind == Answer::Kind::kElsewhere) {
      CLUSTERKIT_ASSIGN_OR_RETURN(added.to, GetAddress(answer.to()));
    } else if (added.kind == Answer::Kind::kUntimely) {
      added.use_since = absl::FromUnixNanos(answer.use_since());
    } else if (added.kind == Answer::Kind::kInvalid &&
               answer.error() <= static_cast<uint32_t>(absl::StatusCode::kUnauthenticated)) {
      added.error = static_cast<absl::StatusCode>(answer.error());
    }
  }
  answers.time = absl::FromUnixNanos(in->time());
  if (in->has_hello()) {
    const pb::Hello& hello = in->hello();
    answers.hello = {hello.cluster_name(), hello.max_request_bytes(), hello.max_frame_bytes(),
                     hello.tracks_calls()};
  }
  if (in->has_table()) {
    CLUSTERKIT_ASSIGN_OR_RETURN(answers.table, GetTable(in->table()));
  }
  answers.farewell = in->farewell();
  if (in->has_version()) {
    const pb::Version& version = in->version();
    answers.version = {version.cluster(), version.generation(), version.number(),
                       version.lasting_id()};
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(answers.waiting, GetNumbers(in->waiting()));
  return answers;
}

}  // namespace clusterkit::client
