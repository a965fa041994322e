// Messages to the owner of a key.
//
// The sender picks the owner from its view, and the receiver takes a guard before it calls the
// handler. If it gets none, it refuses, and the sender tries again a moment later. So a message
// waits at its sender through a move, is never forwarded, and cannot circle between two members
// whose views differ. Only a message that was refused or never sent is repeated.

#ifndef CLUSTERKIT_GROUP_MESSENGER_H_
#define CLUSTERKIT_GROUP_MESSENGER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "clusterkit/group_handle.h"
#include "group/member_links.h"
#include "group/worker_calls.h"

namespace clusterkit {

// The reply of a member whose program does not override GroupWorker::OnMessage.
absl::Status NoMessageHandler();

// Loop thread only, except where noted.
class Messenger {
 public:
  static constexpr absl::Duration kLongestTimeout = absl::Minutes(1);
  // A handler may send to a slot that waits for this very handler's guard, in the same move. So a
  // message that has waited this long may enter a slot that is still draining.
  static constexpr absl::Duration kOverdue = absl::Milliseconds(250);

  struct Call {
    SlotId slot;
    std::string data;
    GroupHandle::OnReply done;
    absl::Duration timeout;
    bool on_loop = false;  // `done` is the library's, and runs on the loop's thread.
  };
  // Returns a guard for a message that has arrived, or an empty one.
  using Admit = std::function<SlotGuard(SlotId slot, bool overdue)>;

  // Any thread. Returns the errors of GroupHandle::Send.
  static absl::Status Submit(MemberState& state, Call call);

  // `links` and `calls` outlive this.
  Messenger(MemberLinks& links, WorkerCalls& calls, Admit admit)
      : links_(links), calls_(calls), admit_(std::move(admit)) {}

  // Sends what is due. `gained`: this member may have gained slots since the last call.
  void Advance(const ClusterView& view, bool gained, Instant now);
  Instant NextDeadline() const { return next_sweep_; }
  bool OnPacket(LinkId link, const Packet& packet);
  void OnLinkEnd(LinkId link, bool in_order);
  // The member ends. Each open message gets its last answer.
  void End();
  bool has_open_calls() const { return !open_.empty(); }
  Instant last_call_of_client() const { return last_call_of_client_; }

 private:
  friend class GroupMessage;
  static constexpr LinkId kSelf{0};

  struct OpenCall {
    Call call;
    Instant began = {}, deadline = {};
    std::optional<LinkId> link = {};        // Where an attempt is under way.
    std::optional<Instant> repeat_at = {};  // Without either, the next sweep decides.
    int attempts = 0;
    std::string obstacle = {};
  };
  using OpenCalls = std::map<uint64_t, OpenCall>;
  // A message that this member's handler has got, or is to get.
  struct Delivery {
    LinkId link;
    uint64_t number = 0;
    size_t bytes = 0;
  };

  void Attempt(OpenCalls::iterator entry, const ClusterView& view, Instant now);
  void Expire(OpenCalls::iterator entry, absl::StatusCode code, const char* why);
  void Finish(OpenCalls::iterator entry, absl::StatusOr<std::string> result);
  void Deliver(LinkId link, const Packet& message);
  // Without a result, the message is refused.
  static void Return(GroupMessage& message, std::optional<absl::StatusOr<std::string>> result);
  void OnHandled(uint64_t number, const std::optional<absl::StatusOr<std::string>>& result);
  void Answer(LinkId link, const Packet& packet);

  MemberLinks& links_;
  WorkerCalls& calls_;
  const Admit admit_;
  OpenCalls open_;
  uint64_t last_call_ = 0, last_seen_ = 0;  // Advance() has seen the calls up to the second.
  Instant next_sweep_ = Instant::InfiniteFuture(), last_call_of_client_ = Instant::InfinitePast();
  uint64_t view_version_ = 0;
  bool any_waits_ = false, link_ready_ = false;
  std::map<uint64_t, Delivery> deliveries_;
  uint64_t last_delivery_ = 0;
  size_t delivery_bytes_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_MESSENGER_H_
