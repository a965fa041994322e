#include "service/storage/machine_calls.h"

#include <string>
#include <utility>

#include "base/guarded.h"
#include "base/status_macros.h"

namespace clusterkit {

template <typename Call>
auto MachineCalls::Watched(CallName name, Call call) {
  constexpr absl::Duration kSlow = absl::Milliseconds(250);
  // A note may have to wait for a disk that hangs, and the node must not pass for busy then.
  if (lane_) lane_->Begin(name);
  if (watch_ != nullptr) watch_->Begin();
  auto result = Guarded(call);
  const absl::Duration took = watch_ != nullptr ? watch_->End() : absl::ZeroDuration();
  if (lane_) lane_->End();
  if (took + took >= Service::kTick) on_long_();  // To divide a Duration takes longer than a call.
  if (took >= (slow_ ? slow_->took : kSlow)) slow_ = {name, took};
  return result;
}

absl::StatusOr<std::string> MachineCalls::Execute(RecordHeader::Form form,
                                                  const StateMachine::Change& change,
                                                  bool replays) {
  const CallName::Kind kind = form == RecordHeader::Form::kQuery  ? CallName::Kind::kRead
                              : form == RecordHeader::Form::kWake ? CallName::Kind::kWake
                                                                  : CallName::Kind::kApply;
  const CallName name = CallName::Of(kind, change.slot, change.data);
  return Watched(replays ? name.Replayed() : name, [&]() -> absl::StatusOr<std::string> {
    if (form == RecordHeader::Form::kQuery)
      return machine_->ReadAt(change.slot, change.data, change.time);
    written_weight_ += change.data.size() + kWeightOfChange;
    if (form != RecordHeader::Form::kWake) return machine_->Apply(change);
    CLUSTERKIT_RETURN_IF_ERROR(machine_->Wake(change));
    return std::string();
  });
}

bool MachineCalls::Frees(const StateMachine::Change& record) {
  const auto ask = [&]() -> absl::StatusOr<bool> { return machine_->Frees(record); };
  return Watched(CallName::Of(CallName::Kind::kApply, record.slot, record.data), ask)
      .value_or(false);
}

absl::StatusOr<absl::Time> MachineCalls::NextWake(SlotId slot) {
  if (harmful_ != nullptr) {
    if (const absl::Status* refusal = harmful_->Refusal(CallName::Kind::kNextWake, slot))
      return *refusal;
  }
  const auto ask = [&]() -> absl::StatusOr<absl::Time> { return machine_->NextWake(slot); };
  return Watched(CallName::Of(CallName::Kind::kNextWake, slot), ask);
}

MachineCalls::Pieces MachineCalls::Copy(SlotId slot) {
  absl::StatusOr<StateMachine::Pieces> pieces =
      Watched(CallName::Of(CallName::Kind::kCopy, slot),
              [&]() -> absl::StatusOr<StateMachine::Pieces> { return machine_->Copy(slot); });
  if (pieces.ok()) return {this, slot, *std::move(pieces)};
  return {this, slot, [error = pieces.status()]() -> absl::StatusOr<std::string> { return error; }};
}

absl::StatusOr<std::string> MachineCalls::Pieces::Next() {
  if (!next_) return std::string();
  absl::StatusOr<std::string> piece =
      calls_->Watched(CallName::Of(CallName::Kind::kCopy, slot_), [this] { return next_(); });
  if (piece.ok() && piece->empty()) next_ = nullptr;
  return piece;
}

absl::Status MachineCalls::Restore(const StateMachine::Change& piece, bool first) {
  return Watched(CallName::Of(CallName::Kind::kRestore, piece.slot),
                 [&] { return machine_->Restore(piece, first); });
}

StateMachine::Wait MachineCalls::Sync(std::string_view bookmark) {
  absl::StatusOr<StateMachine::Wait> wait =
      Guarded([&]() -> absl::StatusOr<StateMachine::Wait> { return machine_->Sync(bookmark); });
  if (!wait.ok()) return [error = wait.status()] { return error; };
  if (!*wait) return nullptr;
  return [wait = *std::move(wait)]() mutable { return Guarded(wait); };
}

}  // namespace clusterkit
