// Copies of a shard that talk to each other without a network.

#ifndef CLUSTERKIT_TESTS_SERVICE_TEST_COPIES_H_
#define CLUSTERKIT_TESTS_SERVICE_TEST_COPIES_H_

#include <memory>
#include <optional>
#include <string>

#include "service/replication/copy_receiver.h"
#include "service/replication/copy_sender.h"
#include "service/storage/shard_copy.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {

inline constexpr absl::Duration kPatience = absl::Seconds(1);

inline EncodedRecords Encoded(const Record& record) {
  BytesWriter out;
  out.WholeRecord(record.view());
  return EncodedRecords::Of(1, out.Take());
}

// A node of the shard. Its process may end, and leaves what is in `machine`.
struct TestCopy {
  explicit TestCopy(uint8_t name, size_t max_log_bytes = size_t{1} << 20)
      : name(name), copy(&machine, name * 100u, max_log_bytes) {}

  uint8_t name;
  uint64_t draws = 0;
  TextMachine machine;
  ShardCopy copy;
  std::optional<CopySender> feed;      // Of a leader.
  std::optional<CopyReceiver> intake;  // Of a replica.
  absl::Status broken;                 // Why the replica has hung up.

  int links = 0;
  LinkId link() const { return LinkId{name * 1000u + static_cast<unsigned>(links)}; }
  void Lead(uint64_t term) {
    copy.Adopt();
    REQUIRE(copy.Lead(Epoch{term}));
    if (feed) return feed->OnTerm(Epoch{term});
    feed.emplace(&copy, Epoch{term}, kPatience);
  }
  std::string Write(uint16_t slot, const std::string& text) {
    return copy.Execute(SlotId{slot}, text).value();
  }
  uint64_t end() const { return copy.log().end().offset; }
};

struct DiskCopy : TestCopy {
  explicit DiskCopy(uint8_t name, bool keeps_log = false) : TestCopy(name) {
    machine.on_disk = true;
    machine.keeps_log = keeps_log;
    copy.Clear(ShardId(), copy.number());
  }
  // Another process, which draws the number 999.
  void Restart() {
    feed.reset();
    intake.reset();
    std::destroy_at(&copy);
    std::construct_at(&copy, &machine, 999, 1000);
  }
};

inline void Sync(ShardCopy& copy) {
  if (StateMachine::Wait wait = copy.disk().BeginSync()) copy.disk().EndSync(wait());
}

inline CopyMessage OverTheWire(const CopyMessage& message) {
  return DecodeCopyMessage(EncodeCopyMessage(message)).value();
}

inline absl::Status Take(TestCopy& replica, CopyMessage message) {
  const absl::Status queued = replica.intake->Queue(std::move(message), 0);
  REQUIRE(queued.ok());
  const absl::Status taken = replica.intake->Work(TimeSlice());
  replica.copy.CheckInvariants();
  return taken;
}

// What the replica sends when the link is up.
inline void Connect(TestCopy& replica, TestCopy& leader, absl::Duration now = {}) {
  replica.broken = absl::OkStatus();
  ++replica.links;
  replica.intake.emplace(&replica.copy,
                         [&replica] { return replica.name * 100 + ++replica.draws; });
  NodeId node;
  node.bytes[0] = replica.name;
  FollowMessage follow = replica.intake->Request(node);
  const CopyMessage arrived = OverTheWire(follow);
  leader.feed->OnFollow(replica.link(), std::get<FollowMessage>(arrived), At(now));
}

// Carries `most` messages of the leader to their replica, and its answers back, until all is said.
// Returns how many there were.
inline int Talk(TestCopy& leader, TestCopy& replica, int most = 100000, absl::Duration now = {}) {
  int count = 0;
  leader.feed->Feed();
  for (bool more = true; more && count < most;) {
    more = false;
    for (const CopySender::Outgoing& out : leader.feed->Take()) {
      if (out.link != replica.link() || !replica.intake) continue;
      if (out.message) replica.broken = Take(replica, OverTheWire(*out.message));
      if (!out.message || !replica.broken.ok()) {
        replica.intake.reset();
        leader.feed->OnLinkDown(replica.link());
        continue;
      }
      Sync(replica.copy);
      leader.feed->OnConfirm(replica.link(), replica.intake->Confirmation(), At(now));
      ++count;
      more = true;
    }
    leader.feed->Feed();
  }
  return count;
}

inline void Follow(TestCopy& replica, TestCopy& leader) {
  Connect(replica, leader);
  Talk(leader, replica);
}

// The leader has learned that the voters' copies have everything up to there.
inline void MakeSafe(TestCopy& leader, TestCopy& replica, uint64_t offset) {
  leader.feed->OnSafe(offset);
  leader.feed->Tick(At({}));
  Talk(leader, replica);
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SERVICE_TEST_COPIES_H_
