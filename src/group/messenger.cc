#include "group/messenger.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "group/group_member.h"

namespace clusterkit {
namespace {

constexpr char kNotOwned[] = "the slot is moving, or its owner has no lease";

}  // namespace

absl::Status NoMessageHandler() {
  return absl::UnimplementedError("the owner takes no messages: override GroupWorker::OnMessage");
}

// --- The sender ----------------------------------------------------------------------------------

absl::Status Messenger::Submit(MemberState& state, Call call) {
  CLUSTERKIT_RETURN_IF_ERROR(MakeSlotId(call.slot.value).status());
  const size_t bytes = call.data.size();
  if (bytes > GroupMessage::kMaxBytes) {
    return absl::InvalidArgumentError(absl::StrCat("a message of ", bytes, " bytes, the limit is ",
                                                   GroupMessage::kMaxBytes, ": send it in parts"));
  }
  if (call.timeout < absl::Milliseconds(1) || call.timeout > kLongestTimeout) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the timeout is ", absl::FormatDuration(call.timeout), ": 1ms to 1m are allowed"));
  }
  CLUSTERKIT_RETURN_IF_ERROR(state.BeginSend(bytes, /*of_client=*/call.on_loop));
  absl::Status posted = state.Post([call = std::move(call)](GroupMember& member) mutable {
    Messenger& self = member.messenger();
    self.open_.emplace_hint(self.open_.end(), ++self.last_call_, OpenCall{std::move(call)});
  });
  if (!posted.ok()) state.EndSend(bytes);
  return posted;
}

// Most calls end long before their deadline, so one look at all of them now and then costs less
// than a timer for each.
void Messenger::Advance(const ClusterView& view, bool gained, Instant now) {
  const bool other_view = std::exchange(view_version_, view.version()) != view.version();
  const bool other_routes = std::exchange(link_ready_, false) || other_view;
  const auto may_pass_now = [&](SlotId slot) {
    return other_routes || (gained && calls_.state().tokens()->TokenOf(slot) != 0);
  };
  const bool hurries = (other_routes || gained) && any_waits_;
  const bool sweeps = hurries || now >= next_sweep_;
  Instant next_sweep = sweeps ? Instant::InfiniteFuture() : next_sweep_;
  any_waits_ = any_waits_ && !sweeps;
  const uint64_t seen = std::exchange(last_seen_, last_call_);
  for (auto next = open_.upper_bound(sweeps ? 0 : seen); next != open_.end();) {
    const auto entry = next++;
    OpenCall& open = entry->second;
    if (entry->first > seen) {
      open.began = now;
      if (open.call.on_loop) last_call_of_client_ = now;
      open.deadline = now + open.call.timeout;
    } else if (now >= open.deadline) {
      Expire(entry, absl::StatusCode::kDeadlineExceeded, "the timeout has passed");
      continue;
    }
    if (!open.link && (open.attempts == 0 || may_pass_now(open.call.slot) ||
                       (open.repeat_at && *open.repeat_at <= now)))
      Attempt(entry, view, now);
    next_sweep = std::min(next_sweep, open.deadline);
    if (open.link) continue;
    any_waits_ = true;
    if (!open.repeat_at)
      open.repeat_at = now + absl::Milliseconds(1 << std::min(open.attempts - 1, 5));
    next_sweep = std::min(next_sweep, *open.repeat_at);
  }
  next_sweep_ = next_sweep;
}

// This never finishes the call.
void Messenger::Attempt(OpenCalls::iterator entry, const ClusterView& view, Instant now) {
  OpenCall& open = entry->second;
  ++open.attempts;
  open.repeat_at.reset();
  const SlotId slot = open.call.slot;
  const NodeView* owner = view.OwnerOf(slot);
  if (owner == nullptr) {
    open.obstacle = "the slot has no owner";
    return;
  }
  open.link = owner == &view.self() ? kSelf : links_.To(*owner, now);
  if (!open.link) {
    open.obstacle = "the owner cannot be reached, reads too slowly, or runs release 0.4";
    return;
  }
  const uint64_t overdue = now - open.began >= kOverdue ? 1 : 0;
  const Packet message{Packet::Kind::kMessage, entry->first, slot.value * uint64_t{2} + overdue,
                       open.call.data};
  open.link == kSelf ? Deliver(kSelf, message) : links_.Send(*open.link, message);
}

bool Messenger::OnPacket(LinkId link, const Packet& packet) {
  if (packet.kind == Packet::Kind::kWelcome) return link_ready_ = true;
  if (packet.data.size() > GroupMessage::kMaxBytes) return false;
  if (packet.kind == Packet::Kind::kMessage) {
    if (packet.detail / 2 >= kSlotCount) return false;
    Deliver(link, packet);
    return true;
  }
  const auto entry = open_.find(packet.number);
  if (entry == open_.end() || entry->second.link != link) return true;  // It has timed out.
  if (packet.kind == Packet::Kind::kRefusal) {
    entry->second.link.reset();
    entry->second.obstacle = packet.data;
    next_sweep_ = Instant::InfinitePast();
  } else if (packet.detail == 0) {
    Finish(entry, std::string(packet.data));
  } else {
    const bool known = packet.detail <= static_cast<uint64_t>(absl::StatusCode::kUnauthenticated);
    Finish(entry, absl::Status(known ? static_cast<absl::StatusCode>(packet.detail)
                                     : absl::StatusCode::kUnknown,
                               std::string(packet.data)));
  }
  return true;
}

void Messenger::OnLinkEnd(LinkId link, bool in_order) {
  for (auto next = open_.begin(); next != open_.end();) {
    const auto entry = next++;
    if (entry->second.link != link) continue;
    if (in_order) {
      OnPacket(link, {Packet::Kind::kRefusal, entry->first, 0, "the owner has stopped"});
    } else {
      Expire(entry, absl::StatusCode::kUnknown, "the link to the owner has ended");
    }
  }
}

// The one place that chooses an error, so that no message in doubt passes for one not handled.
void Messenger::Expire(OpenCalls::iterator entry, absl::StatusCode code, const char* why) {
  const OpenCall& open = entry->second;
  const std::string text = absl::StrCat(why, " for slot ", open.call.slot.value);
  if (open.link) {
    return Finish(entry, absl::UnknownError(absl::StrCat(
                             text, ", and the handler has not replied: it may have run")));
  }
  Finish(entry, absl::Status(code, absl::StrCat(text, ", and no handler has got the message",
                                                open.obstacle.empty() ? "" : ": ", open.obstacle)));
}

void Messenger::Finish(OpenCalls::iterator entry, absl::StatusOr<std::string> result) {
  Call call = std::move(open_.extract(entry).mapped().call);
  // The call counts until the program has heard of its end, so a slow program bounds the queue.
  auto tell = [state = calls_.state().shared_from_this(), bytes = call.data.size(),
               done = std::move(call.done), result = std::move(result)]() mutable {
    state->EndSend(bytes);
    if (done) done(std::move(result));
  };
  call.on_loop ? tell() : calls_.Add("of Send", std::move(tell));
}

void Messenger::End() {
  while (!deliveries_.empty()) {
    OnHandled(deliveries_.begin()->first,
              absl::UnknownError("the owner has ended before its handler has replied"));
  }
  while (!open_.empty())
    Expire(open_.begin(), absl::StatusCode::kCancelled, "this member has ended its wait");
}

// --- The receiver --------------------------------------------------------------------------------

void Messenger::Deliver(LinkId link, const Packet& message) {
  const auto refuse = [&](std::string_view why) {
    Answer(link, {Packet::Kind::kRefusal, message.number, 0, why});
  };
  if (deliveries_.size() >= GroupHandle::kMaxOpenMessages ||
      delivery_bytes_ + message.data.size() > GroupHandle::kMaxOpenMessageBytes)
    return refuse("the owner's handler has yet to reply to too many messages");
  if (link != kSelf && links_.IsFull(link)) return refuse("this member reads replies too slowly");
  GroupMessage made;
  made.guard_ = admit_(SlotId{static_cast<uint16_t>(message.detail / 2)}, message.detail % 2 == 1);
  if (made.guard_.token() == 0) return refuse(kNotOwned);
  made.member_ = calls_.state().shared_from_this();
  made.data_ = message.data;
  made.number_ = ++last_delivery_;
  deliveries_.emplace_hint(deliveries_.end(), last_delivery_,
                           Delivery{link, message.number, message.data.size()});
  delivery_bytes_ += message.data.size();
  calls_.Add("OnMessage", [worker = calls_.worker(), made = std::move(made)]() mutable {
    if (!made.guard_) return Return(made, std::nullopt);
    worker != nullptr ? worker->OnMessage(std::move(made)) : made.Reply(NoMessageHandler());
  });
}

// The reply is on its way before the guard ends, and so before this member can end in good order.
void Messenger::Return(GroupMessage& message, std::optional<absl::StatusOr<std::string>> result) {
  std::exchange(message.member_, nullptr)
      ->Post([number = message.number_, result = std::move(result)](GroupMember& member) {
        member.messenger().OnHandled(number, result);
      })
      .IgnoreError();
  message.guard_ = {};
}

void Messenger::OnHandled(uint64_t number,
                          const std::optional<absl::StatusOr<std::string>>& result) {
  const auto handled = deliveries_.extract(number);
  if (handled.empty()) return;
  const Delivery& delivery = handled.mapped();
  delivery_bytes_ -= delivery.bytes;
  if (!result)
    return Answer(delivery.link, {Packet::Kind::kRefusal, delivery.number, 0, kNotOwned});
  const absl::string_view error = result->status().message();
  const std::string_view data =
      result->ok() ? std::string_view(**result) : std::string_view(error.data(), error.size());
  Answer(delivery.link,
         {Packet::Kind::kReply, delivery.number, static_cast<uint64_t>(result->status().code()),
          data.substr(0, GroupMessage::kMaxBytes)});
}

void Messenger::Answer(LinkId link, const Packet& packet) {
  if (link != kSelf) return links_.Send(link, packet);
  OnPacket(link, packet);
}

// --- GroupMessage --------------------------------------------------------------------------------

GroupMessage::~GroupMessage() {
  if (member_ == nullptr) return;
  Reply(absl::UnknownError("the owner's handler has thrown, or has failed to call Reply"));
}

void GroupMessage::Reply(absl::StatusOr<std::string> answer) {
  if (member_ == nullptr) return;
  if (!guard_) {
    answer = absl::UnknownError("the owner has lost the slot while it handled the message");
  } else if (absl::IsDeadlineExceeded(answer.status()) || absl::IsCancelled(answer.status())) {
    // The sender would take these two for the sign that no handler has run.
    answer = absl::UnknownError(absl::StrCat("the handler replies ", answer.status().ToString()));
  } else if (answer.ok() && answer->size() > kMaxBytes) {
    answer =
        absl::UnknownError(absl::StrCat("the message was handled, but its reply has ",
                                        answer->size(), " bytes, and the limit is ", kMaxBytes));
  }
  Messenger::Return(*this, std::move(answer));
}

}  // namespace clusterkit
