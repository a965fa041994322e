// What a peer of a service sends, and what its disk holds. The input is a series of texts, each
// behind a byte with its length: first a bookmark, then messages. A replica gets these messages
// from its leader, and a leader gets them from its replica.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "base/check.h"
#include "service/copy/bookmark.h"
#include "service/replication/copy_feed.h"
#include "service/replication/copy_intake.h"
#include "service/text_machine.h"

namespace clusterkit {
namespace {

std::string_view TakeText(std::string_view& input) {
  if (input.empty()) return input;
  const std::string_view text = input.substr(1, static_cast<uint8_t>(input.front()));
  input.remove_prefix(1 + text.size());
  return text;
}

void TellLeader(CopyFeed& feed, const CopyMessage& message) {
  if (const auto* follow = std::get_if<FollowMessage>(&message)) {
    feed.OnFollow(LinkId{1}, *follow, Instant());
  } else if (const auto* confirm = std::get_if<ConfirmMessage>(&message)) {
    feed.OnConfirm(LinkId{1}, *confirm, Instant());
  }
  feed.Feed(Turn::Spent());
  for (const CopyFeed::Outgoing& out : feed.Take()) {
    if (out.message) CLUSTERKIT_CHECK(DecodeCopyMessage(EncodeCopyMessage(*out.message)).ok());
  }
}

void Run(std::string_view input) {
  constexpr size_t kLogBytes = 300;
  TextMachine disk, memory;
  disk.on_disk = true;
  disk.bookmark = TakeText(input);
  (void)DecodeLogEntry(disk.bookmark);
  ShardCopy replica(&disk, 1, kLogBytes), leader(&memory, 2, kLogBytes);
  replica.CheckInvariants();
  CopyIntake intake(&replica, [] { return 3; });
  leader.Adopt();
  CLUSTERKIT_CHECK(leader.Lead(Epoch{1}) && leader.Execute(SlotId{1}, "x").ok());
  CopyFeed feed(&leader, Epoch{1}, absl::Seconds(1));
  bool follows = !replica.snapshot().clearing();
  while (!input.empty()) {
    const absl::StatusOr<CopyMessage> message = DecodeCopyMessage(TakeText(input));
    if (!message.ok()) continue;
    TellLeader(feed, *message);
    follows = follows && intake.Queue(*message, 0).ok() && intake.Work(Turn()).ok();
    replica.CheckInvariants();
  }
  // Whatever a copy has taken, it can read its own bookmark.
  if (StateMachine::Wait wait = replica.disk().BeginSync()) {
    replica.disk().EndSync(wait());
    CLUSTERKIT_CHECK(ShardCopy(&disk, 4, kLogBytes).bookmark_status().ok());
  }
}

}  // namespace
}  // namespace clusterkit

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  clusterkit::Run({reinterpret_cast<const char*>(data), size});
  return 0;
}
