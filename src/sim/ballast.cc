#include "sim/ballast.h"

#include <algorithm>
#include <optional>

#include "service/bytes.h"
#include "service/wall_time.h"

namespace clusterkit::sim {
namespace {

constexpr std::string_view kBallastMark =
    "\x7f"
    "ballast";
constexpr std::string_view kSessionsMark =
    "\x7f"
    "sessions";
constexpr uint64_t kBallastPieceBytes = 60000;

std::string Marked(uint64_t bytes, uint64_t number, std::string_view mark = kBallastMark) {
  BytesWriter out;
  out.Number(bytes);
  out.Number(number);
  return std::string(mark) + out.Take();
}

std::optional<std::pair<uint64_t, uint64_t>> Unmarked(std::string_view text,
                                                      std::string_view mark = kBallastMark) {
  if (!text.starts_with(mark)) return std::nullopt;
  BytesReader in(text.substr(mark.size()));
  const uint64_t bytes = in.Number();
  return std::pair(bytes, in.Number());
}

}  // namespace

std::string WithBallast::Record(uint64_t bytes, uint64_t salt) { return Marked(bytes, salt); }

bool WithBallast::AddsOneByte(std::string_view record) {
  const auto added = Unmarked(record);
  return added && added->first == 1 && added->second < UINT64_MAX - 1;
}

absl::StatusOr<std::string> WithBallast::Apply(const Change& record) {
  const auto added = Unmarked(record.data);
  if (!added) return machine_->Apply(record);
  if (added->second == UINT64_MAX) return absl::InvalidArgumentError(kBadRequest);
  if (added->second == UINT64_MAX - 1) {
    Ending& ending = sessions_[record.slot];
    ending = {ending.left + added->first, MicrosOf(record.time + absl::Seconds(1))};
    return std::to_string(ending.left);
  }
  Load& load = loads_[record.slot];
  load.bytes += added->first;
  load.hash = (load.hash ^ added->second) * 0x100000001b3;
  return SizeOf(record.slot);
}

absl::StatusOr<std::string> WithBallast::ReadAt(SlotId slot, std::string_view query,
                                                absl::Time now) {
  const auto asked = Unmarked(query);
  if (!asked) return machine_->ReadAt(slot, query, now);
  if (asked->second == UINT64_MAX) return absl::InvalidArgumentError(kBadRequest);
  if (asked->second != UINT64_MAX - 1) return SizeOf(slot);
  return std::to_string(sessions_.contains(slot) ? sessions_[slot].left : 0);
}

std::string WithBallast::SizeOf(SlotId slot) const {
  if (const auto ending = sessions_.find(slot);
      ending != sessions_.end() && ending->second.micros == 0)
    return "sessions that have ended";
  const auto found = loads_.find(slot);
  return std::to_string(found == loads_.end() ? 0 : found->second.bytes);
}

absl::Time WithBallast::NextWake(SlotId slot) {
  const auto ending = sessions_.find(slot);
  return std::min(machine_->NextWake(slot), ending == sessions_.end()
                                                ? absl::InfiniteFuture()
                                                : TimeOf(ending->second.micros));
}

absl::Status WithBallast::Wake(const Change& record) {
  constexpr uint64_t kAtOnce = 3;
  const auto ending = sessions_.find(record.slot);
  if (ending == sessions_.end() || TimeOf(ending->second.micros) > record.time)
    return machine_->Wake(record);
  ending->second = {ending->second.left - std::min(ending->second.left, kAtOnce), 0};
  if (ending->second.left == 0) sessions_.erase(ending);
  return absl::OkStatus();
}

StateMachine::Pieces WithBallast::Copy(SlotId slot) {
  const auto ending = sessions_.find(slot);
  if (ending == sessions_.end()) return CopyLoad(slot);
  return [first = Marked(ending->second.left, ending->second.micros, kSessionsMark),
          rest = CopyLoad(slot)]() mutable -> absl::StatusOr<std::string> {
    return first.empty() ? rest() : std::exchange(first, "");
  };
}

StateMachine::Pieces WithBallast::CopyLoad(SlotId slot) {
  const auto found = loads_.find(slot);
  if (found == loads_.end()) return machine_->Copy(slot);
  return
      [load = found->second, rest = machine_->Copy(slot)]() mutable -> absl::StatusOr<std::string> {
        if (load.bytes == 0) return rest();
        const uint64_t bytes = std::min(load.bytes, kBallastPieceBytes);
        load.bytes -= bytes;
        return Marked(bytes, load.hash) + std::string(bytes, '.');
      };
}

absl::Status WithBallast::Restore(const Change& piece, bool first) {
  if (first) {
    loads_.erase(piece.slot);
    sessions_.erase(piece.slot);
  }
  if (const auto ending = Unmarked(piece.data, kSessionsMark)) {
    sessions_[piece.slot] = {ending->first, ending->second};
  } else if (const auto part = Unmarked(piece.data)) {
    Load& load = loads_[piece.slot];
    load = {load.bytes + part->first, part->second};
  } else {
    return machine_->Restore(piece, first);
  }
  if (!first) return absl::OkStatus();
  return machine_->Restore({piece.slot, "", piece.bookmark}, /*first=*/true);
}

}  // namespace clusterkit::sim
