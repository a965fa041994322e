// Bookmarks and the replication stream: the forms of release 0.1, and the refusal of later ones.

#include <string>

#include "service/storage/bookmark.h"
#include "service/test_copies.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

using namespace std::string_literals;  // NOLINT(google-build-using-namespace)

TEST_CASE("A bookmark without a version opens with its copy's number and position") {
  DiskCopy copy(1);
  // Shard 2, copy 77, term 3, offset 300, all slots, and an empty slot ledger.
  copy.machine.bookmark = "\x02\x4d\x03\xac\x02\x80\x80\x01\x00"s;
  copy.Restart();
  CHECK(copy.copy.bookmark_status().ok());
  CHECK(copy.copy.IsOf(TestShard(2)));
  CHECK(copy.copy.whole());
  CHECK(copy.copy.number() == 77);
  CHECK(copy.copy.log().applied() == Position{Epoch{3}, 300});
}

TEST_CASE("The bookmark of version 1 has these bytes") {
  const TermHistory history{{{Epoch{2}, 9}, {Epoch{3}, 12}}, Epoch{2}};
  const std::string recent = "\x01\x02"s, ledger = "\x00"s;
  const std::string text = "\x02\x00\x01\x00\x00\x4d\x80\x80\x01\x03\x0b"s +
                           "\x02\x02\x02\x09\x03\x0c\x0b\x02\x01\x02\x00"s;
  CHECK(EncodeBookmark({2, 77, kSlotCount, {Epoch{3}, 11}, 11, recent, ledger, ""}, history) ==
        text);
  DiskCopy copy(1);
  copy.machine.bookmark = text;
  copy.Restart();
  CHECK(copy.copy.log().history() == history);
  CHECK(copy.copy.log().committed() == Position{Epoch{3}, 11});
  CHECK(copy.copy.log().changes().After(11) == SlotSet::Of({SlotId{258}, SlotId{258}}));
}

TEST_CASE("A later bookmark is refused by its version, and a damaged one is named as such") {
  DiskCopy copy(1);
  copy.Lead(1);
  copy.Write(1, "kept");
  const std::string good = copy.machine.bookmark;
  const auto open = [&](const std::string& bookmark) {
    copy.machine.bookmark = bookmark;
    copy.Restart();
    copy.copy.CheckInvariants();
    CHECK_FALSE(copy.copy.whole());
    CHECK_FALSE(copy.copy.snapshot().clearing());
    return copy.copy.bookmark_status();
  };
  const absl::Status later = open("\x00\x00\x04\x00\x00 anything"s);
  CHECK(absl::IsFailedPrecondition(later));
  CHECK(later.ToString().find("version 4") != std::string::npos);
  CHECK(absl::IsDataLoss(open(good + "x")));
  for (size_t size = 1; size < good.size(); ++size) {
    CHECK(absl::IsDataLoss(open(good.substr(0, size))));
  }
  CHECK(copy.machine.texts[1] == "kept");
}

TEST_CASE("A peer with another version of the stream is refused, and told from a damaged one") {
  const auto refusal = [](const std::string& bytes) {
    const absl::Status status = DecodeCopyMessage(bytes).status();
    return absl::IsFailedPrecondition(status) ? std::string(status.message()) : "";
  };
  const std::string follow = "\x00"s + std::string(NodeId::kSize, 'n') + "\x00"s;
  CHECK(refusal("\x3f").ends_with("upgrade this node"));
  CHECK(refusal(follow + "\x04\x03 anything"s).ends_with("upgrade this node"));
  for (const std::string& older : {follow, follow + "\x01\x00"s, "\x02\x03\x01"s})
    CHECK(refusal(older).ends_with("upgrade it"));
  CHECK(absl::IsInvalidArgument(DecodeCopyMessage(follow + "\x02\x00"s).status()));
}

TEST_CASE("Sets of slots are a list, or a bitmap if that is shorter") {
  const uint32_t from = GENERATE(0, 15360, 15361, 16384);
  const std::string text = EncodeSlots(SlotsFrom(from));
  CHECK(text.size() == std::min(2 * (kSlotCount - from), 2048U));
  CHECK(DecodeSlots(text) == SlotsFrom(from));
  CHECK_FALSE(DecodeSlots(text + "x"));
  CHECK_FALSE(DecodeSlots("\x40\x00"s));
}

}  // namespace
}  // namespace clusterkit
