// What a peer of a service sends, and what its disk holds. The input is a series of texts, each
// behind a byte with its length: first a bookmark, then messages. A replica gets these messages
// from its leader, and a leader gets them from its replica.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "base/check.h"
#include "service/replication/copy_receiver.h"
#include "service/replication/copy_sender.h"
#include "service/storage/bookmark.h"
#include "service/text_machine.h"

namespace clusterkit {
namespace {

std::string_view TakeText(std::string_view& input) {
  if (input.empty()) return input;
  const std::string_view text = input.substr(1, static_cast<uint8_t>(input.front()));
  input.remove_prefix(1 + text.size());
  return text;
}

void TellLeader(CopySender& sender, const CopyMessage& message) {
  if (const auto* follow = std::get_if<FollowMessage>(&message)) {
    sender.OnFollow(LinkId{1}, *follow, Instant());
  } else if (const auto* confirm = std::get_if<ConfirmMessage>(&message)) {
    sender.OnConfirm(LinkId{1}, *confirm, Instant());
  }
  sender.Feed(TimeSlice::Spent());
  for (const CopySender::Outgoing& out : sender.Take()) {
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
  CopyReceiver receiver(&replica, [] { return 3; });
  leader.Adopt();
  CLUSTERKIT_CHECK(leader.Lead(Epoch{1}) && leader.Execute(SlotId{1}, "x").ok());
  CopySender sender(&leader, Epoch{1}, absl::Seconds(1));
  bool follows = !replica.snapshot().clearing();
  while (!input.empty()) {
    const absl::StatusOr<CopyMessage> message = DecodeCopyMessage(TakeText(input));
    if (!message.ok()) continue;
    TellLeader(sender, *message);
    follows = follows && receiver.Queue(*message, 0).ok() && receiver.Work(TimeSlice()).ok();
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
