// The metadata as bytes.

#include "metadata/control_message.h"

#include <string>

#include "absl/strings/escaping.h"
#include "clusterkit/random.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

ControlMessage FullNote() {
  ControlMessage message;
  message.serial = 300;
  message.raft = Raft::Message();
  message.raft->cluster = 7;
  message.raft->committed = TwoShards().stamp;
  message.raft->commit = std::make_shared<const Version>(TwoShards());
  message.report = ReportOf(2, 10);
  message.report->lease = absl::Milliseconds(800);
  message.report->requests.elect = Elect(2);
  message.report->requests.command =
      MetadataCommand{MetadataCommand::Kind::kGiveSlots, Slots(16000, 16383), Node(4), 0, 5};
  return message;
}

TEST_CASE("a note arrives as it was sent") {
  const std::string bytes = Encode(FullNote());
  const ControlMessage message = DecodeControlMessage(bytes).value_or(ControlMessage());
  CHECK(message.report.value_or(Report()).requests ==
        FullNote().report.value_or(Report()).requests);
  CHECK(Encode(message) == bytes);
}

TEST_CASE("a saved record keeps its format") {
  Saved saved;
  saved.raft = Raft::Join(SeatOf(2), std::make_shared<const Version>(TwoShards()));
  saved.admitted = true;
  saved.promises.push_back({SeatOf(3), Shard(1), 8, {1, 8}});
  const std::string stored =
      "AcMEAgAAAYUEFQAAAAAAAAAAAAAAAAAAAAAAAAACDAEAAAHpAwcCAQoDFQAAAAAAAAAAAAAAAAAAAAAAAAABCxUA"
      "AAAAAAAAAAAAAAAAAAAAAAAAAgwVAAAAAAAAAAAAAAAAAAAAAAAAAAQOAZ8DAwAFAAACAAABBQUEMxUAAAAAAAAA"
      "AAAAAAAAAAAAAAAAAQsAAAAAAAAAAAAAAAAAAAAAAAAAAQIAAAIAAAAAADMVAAAAAAAAAAAAAAAAAAAAAAAAAAIM"
      "AAAAAAAAAAAAAAAAAAAAAAAAAAECAAACAAAAAAAzFQAAAAAAAAAAAAAAAAAAAAAAAAADDQAAAAAAAAAAAAAAAAAA"
      "AAAAAAABAgAAAgAAAAAAMxUAAAAAAAAAAAAAAAAAAAAAAAAABA4AAAAAAAAAAAAAAAAAAAAAAAAABAIAAAIAAAAA"
      "AAJpAAAAAAAAAAAAAAAAAAAAAAAAAAEAAAAAAAAAAAAAAAAAAAAAAAAAAQEEAQQBAGMxAQQCAhUAAAAAAAAAAAAA"
      "AAAAAAAAAAAAAQEVAAAAAAAAAAAAAAAAAAAAAAAAAAICAAEBAAAAAAAAUwAAAAAAAAAAAAAAAAAAAAAAAAAEAAAA"
      "AAAAAAAAAAAAAAAAAAAAAAQBBQEFAWRjGwEFAQEVAAAAAAAAAAAAAAAAAAAAAAAAAAQEAAQEAAAAAAAAAAAAAAAA"
      "AQAAAAAAAS4VAAAAAAAAAAAAAAAAAAAAAAAAAAMNAAAAAAAAAAAAAAAAAAAAAAAAAAEIAgEI";
  std::string bytes;
  REQUIRE(absl::Base64Unescape(stored, &bytes));
  // These bytes lack the fields for hosted replicas, which then have their defaults.
  CHECK(Encode(DecodeSaved(bytes).value_or(Saved())) == Encode(saved));
}

TEST_CASE("a swap of voters is saved, and must name two of the voters") {
  Version version = TwoShards();
  version.voters = version.voters.Swapping(SeatOf(4), SeatOf(3));
  Saved saved;
  saved.raft = Raft::Join(SeatOf(2), std::make_shared<const Version>(version));
  const std::optional<Saved> loaded = DecodeSaved(Encode(saved));
  CHECK((loaded && loaded->raft && loaded->raft->accepted->voters == version.voters));
  for (const MemberId& incoming : {SeatOf(4), SeatOf(9)}) {
    version.voters.swap = {SeatOf(4), incoming};
    CHECK_FALSE(IsSound(version));
  }
}

TEST_CASE("damaged bytes are refused, or make a sound version") {
  const std::string whole = Encode(FullNote());
  for (size_t size = 0; size < whole.size(); ++size)
    CHECK_FALSE(DecodeControlMessage(whole.substr(0, size)));
  Rng rng(1);
  int read = 0, unsound = 0;
  for (int i = 0; i < 20000; ++i) {
    std::string bytes = whole;
    bytes[rng.Below(bytes.size())] = static_cast<char>(rng.Below(256));
    const std::optional<ControlMessage> message = DecodeControlMessage(bytes);
    if (!message || !message->raft || message->raft->commit == nullptr) continue;
    ++read;
    unsound += IsSound(*message->raft->commit) ? 0 : 1;
  }
  CHECK(read > 100);
  CHECK(unsound == 0);
}

TEST_CASE("a version in which two shards own a slot, or a voter is no member, is not sound") {
  CHECK(IsSound(TwoShards()));
  CHECK_FALSE(IsSound(
      After(TwoShards(), [](Proposal& d) { d.Edit().Find(Shard(4))->slots.Add(Slots(0, 0)); })));
  CHECK_FALSE(IsSound(After(TwoShards(), [](Proposal& d) { d.SetVoters({SeatOf(9)}); })));
  CHECK_FALSE(
      IsSound(After(TwoShards(), [](Proposal& d) { d.Edit().Find(Shard(4))->primary = Node(1); })));
}

}  // namespace
}  // namespace clusterkit::metadata::test
