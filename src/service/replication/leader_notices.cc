#include "service/replication/leader_notices.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "base/printable.h"

namespace clusterkit {

void LeaderNotices::NoteFailure(SlotId slot, const char* call, const absl::Status& error) {
  constexpr size_t kMostQuoted = 256;
  if (!notice_.ok()) return;
  after_ = copy_.log().end().offset;
  notice_ = absl::Status(
      error.code(),
      absl::StrCat("StateMachine::", call, " has failed a call for slot ", slot.value,
                   ", and the shard goes on without that call: ",
                   PrintableAscii(std::string(error.message().substr(0, kMostQuoted)))));
}

void LeaderNotices::Tell(uint64_t committed, Instant now) {
  constexpr absl::Duration kBetweenNotices = absl::Seconds(10);
  if (notice_.ok() || committed < after_ || !copy_.health().ok()) return;
  const absl::Status notice = std::exchange(notice_, absl::OkStatus());
  if (now - told_at_ < kBetweenNotices) return;
  told_at_ = now;
  context_.Say(notice);
}

}  // namespace clusterkit
