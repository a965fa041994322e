// Holds the codec of the client protocol to the files in client_golden. The values here are written
// apart from those files, and test_client_golden.py holds protoc's code to the same bytes.

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>

#include "absl/strings/escaping.h"
#include "adapters/wire/client_codec.h"
#include "base/framed_stream.h"
#include "support/catch.h"

namespace clusterkit::client {
namespace {

using Kind = Answer::Kind;

constexpr char kClientGolden[] = WIRE_CLIENT_GOLDEN_DIR "/";
constexpr SlotId kApples{4458};
constexpr absl::Time kNewYear = absl::FromUnixSeconds(1767225600);

std::string GoldenBytes(const std::string& file) {
  std::ifstream in(kClientGolden + file);
  REQUIRE(in.is_open());
  std::string bytes;
  for (std::string line; std::getline(in, line);) {
    if (!line.starts_with("# hex: ")) continue;
    for (size_t at = 7; at < line.size(); at += 2)
      bytes += static_cast<char>(std::stoi(line.substr(at, 2), nullptr, 16));
  }
  return bytes;
}

// Passes each frame through a stream in both directions, so that its length is checked too.
template <typename Message>
void CheckGolden(const std::string& folder, const std::map<std::string, Message>& messages,
                 absl::StatusOr<Message> (*decode)(std::string_view)) {
  const std::filesystem::directory_iterator files(kClientGolden + folder);
  CHECK(std::distance(files, {}) == std::ssize(messages));
  for (const auto& [name, message] : messages) {
    INFO(name);
    const std::string bytes = GoldenBytes(std::string(folder).append("/").append(name) + ".txtpb");
    std::string greeting, sent;
    FramedStream stream = FramedStream::Accept(nullptr, bytes.size(), greeting);
    REQUIRE(stream.Receive(bytes, sent).ok());
    const auto frame = stream.Next();
    REQUIRE((frame.ok() && frame->has_value()));
    const absl::StatusOr<Message> decoded = decode(frame->value_or(""));
    REQUIRE(decoded.ok());
    CHECK((*decoded == message));
    if (name == "later_field") continue;  // Only a later release sends it.
    REQUIRE(stream.Send(Encode(message), sent).ok());
    CHECK(absl::BytesToHexString(sent) == absl::BytesToHexString(bytes));
  }
}

TEST_CASE("the requests of a client have their golden bytes") {
  const std::map<std::string, Requests> frames = {
      {"ping", {.ping = true}},
      {"wants_table", {.wants_table = true}},
      {"empty", {}},
      {"write",
       {.requests =
            {{.number = 1, .slot = kApples, .data = "apples", .write = true, .since = kNewYear}},
        .client = 0x1122334455667788,
        .answered_below = 1}},
      {"batch",
       {.requests = {{.number = 2, .slot = kApples, .data = "apples"},
                     {.number = 3, .slot = SlotId{0}, .fast = true},
                     {.number = 4,
                      .slot = SlotId{16383},
                      .data = std::string("\0\xff", 2),
                      .write = true,
                      .fast = true},
                     {.number = 5, .slot = kApples, .owner = true}}}},
      {"wait",
       {.requests = {{.number = 6,
                      .slot = kApples,
                      .data = "apples",
                      .until_not = "1",
                      .wait = absl::Minutes(1)},
                     {.number = 7,
                      .slot = kApples,
                      .data = "apples",
                      .until_not = "",
                      .wait = absl::Milliseconds(1)}}}},
      {"at_replica",
       {.requests =
            {{.number = 8, .slot = kApples, .data = "apples", .max_age = absl::Seconds(2)},
             {.number = 9, .slot = kApples, .data = "apples", .max_age = absl::ZeroDuration()}}}},
      {"page", {.requests = {{.number = 10, .slot = SlotId{7}, .data = "all", .page = true}}}},
      {"extreme",
       {.requests = {{.number = UINT64_MAX,
                      .slot = SlotId{0},
                      .write = true,
                      .since = absl::FromUnixNanos(-1)}},
        .client = UINT64_MAX,
        .answered_below = UINT64_MAX}},
      {"timeout",
       {.requests = {{.number = 11,
                      .slot = kApples,
                      .data = "apples",
                      .timeout = absl::Milliseconds(1750)}}}},
      {"cancel", {.cancel = {6, 300}}},
      {"pinned", {.ping = true, .lasting_id = 0x0102030405060708}},
  };
  CheckGolden("requests", frames, DecodeRequests);
}

TEST_CASE("the answers of a node have their golden bytes") {
  const Endpoint first{"10.0.0.1", 7001}, second{"10.0.0.2", 7001};
  const Table::Run lower{{SlotId{0}, SlotId{8191}}, 0, {1}};
  const Table::Run upper{{SlotId{8192}, SlotId{16383}}, 1, {0}};
  const Table table{.nodes = {first, second}, .runs = {lower, upper}, .zones = {"a", "b"}};
  const Version version{.cluster = 0x0102030405060708, .generation = 1, .number = 42};
  const Hello hello{"shop", 524288, 1048576};

  const Page page{.answers = {{SlotId{7}, "a"}, {SlotId{258}, "bc"}}, .next = 5461};
  const Page last_page{.next = kSlotCount};
  const Owner owner{second,
                    NodeId::FromHex("00112233445566778899aabbccddeeff00112233").value(),
                    17,
                    {{"url", "/?a=b"}, {"zone", "b"}}};
  CHECK((ParsePage(FormatPage(page), SlotId{7}).value() == page));
  CHECK((ParsePage(FormatPage(last_page), SlotId{7}).value() == last_page));
  CHECK((ParseOwner(FormatOwner(owner)).value() == owner));

  const std::map<std::string, Answers> frames = {
      {"hello", {.time = kNewYear, .hello = hello, .table = table, .version = version}},
      {"alive", {.time = kNewYear}},
      {"done", {.answers = {{1, Kind::kDone, "1"}, {3, Kind::kDone}}, .time = kNewYear}},
      {"elsewhere",
       {.answers = {{1, Kind::kElsewhere, "", second}, {2, Kind::kElsewhere, "", {"", 7002}}},
        .time = kNewYear}},
      {"failures",
       {.answers =
            {{1, Kind::kRefused, "no primary"},
             {2, Kind::kUnknown, "not confirmed"},
             {3, Kind::kUntimely, "too old", {}, kNewYear},
             {4, Kind::kInvalid, "too large"},
             {5, Kind::kInvalid, "disks are full", {}, {}, absl::StatusCode::kResourceExhausted},
             {6, Kind::kLimited, "too fast"},
             {7, Kind::kTooLong, "too long"}},
        .time = kNewYear}},
      {"page", {.answers = {{10, Kind::kDone, FormatPage(page)}}, .time = kNewYear}},
      {"last_page", {.answers = {{10, Kind::kDone, FormatPage(last_page)}}, .time = kNewYear}},
      {"owner", {.answers = {{5, Kind::kDone, FormatOwner(owner)}}, .time = kNewYear}},
      {"farewell", {.time = kNewYear, .farewell = "a bad frame"}},
      {"lasting_id", {.time = kNewYear, .version = Version{3, 1, 42, 0x0102030405060708}}},
      {"later_field", {.time = kNewYear}},
      {"waiting", {.time = kNewYear, .waiting = {6, 7}}},
      {"leaderless",
       {.time = kNewYear,
        .table = Table{.nodes = {first, second}, .leaderless = {upper}},
        .version = version}},
  };
  CheckGolden("answers", frames, DecodeAnswers);
}

TEST_CASE("a client's connection begins with the golden bytes") {
  std::string preface, admitted;
  FramedStream client = FramedStream::Dial(StreamRole::kClient, nullptr, preface);
  FramedStream::Accept(nullptr, 1, admitted);
  CHECK(preface == GoldenBytes("preface.txt"));
  CHECK(admitted == GoldenBytes("admitted.txt"));
  CHECK(FramedStream::ReadPreface(preface).kind == FramedStream::Preface::Kind::kValid);
  CHECK(client.Receive(admitted, preface).ok());
  CHECK(client.ready());
}

TEST_CASE("keys have their golden slots") {
  std::ifstream in(std::string(kClientGolden) + "slots.txt");
  int keys = 0;
  for (std::string line; std::getline(in, line);) {
    if (line.starts_with('#')) continue;
    INFO(line);
    const size_t space = line.find(' ');
    CHECK(SlotForKey(space == std::string::npos ? "" : line.substr(space + 1)).value ==
          std::stoi(line));
    ++keys;
  }
  CHECK(keys >= 12);
}

}  // namespace
}  // namespace clusterkit::client
