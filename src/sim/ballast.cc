#include "sim/ballast.h"

#include <algorithm>
#include <optional>

#include "service/bytes.h"

namespace clusterkit::sim {
namespace {

constexpr std::string_view kBallastMark =
    "\x7f"
    "ballast";
constexpr uint64_t kBallastPieceBytes = 60000;

std::string Marked(uint64_t bytes, uint64_t number) {
  BytesWriter out;
  out.Number(bytes);
  out.Number(number);
  return std::string(kBallastMark) + out.Take();
}

std::optional<std::pair<uint64_t, uint64_t>> Unmarked(std::string_view text) {
  if (!text.starts_with(kBallastMark)) return std::nullopt;
  BytesReader in(text.substr(kBallastMark.size()));
  const uint64_t bytes = in.Number();
  return std::pair(bytes, in.Number());
}

}  // namespace

std::string WithBallast::Record(uint64_t bytes, uint64_t salt) { return Marked(bytes, salt); }

absl::StatusOr<std::string> WithBallast::Apply(const Change& record) {
  const auto added = Unmarked(record.data);
  if (!added) return machine_->Apply(record);
  Load& load = loads_[record.slot];
  load.bytes += added->first;
  load.hash = (load.hash ^ added->second) * 0x100000001b3;
  return std::to_string(load.bytes);
}

absl::StatusOr<std::string> WithBallast::Read(SlotId slot, std::string_view query) {
  if (!Unmarked(query)) return machine_->Read(slot, query);
  const auto found = loads_.find(slot);
  return std::to_string(found == loads_.end() ? 0 : found->second.bytes);
}

StateMachine::Pieces WithBallast::Copy(SlotId slot) {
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
  if (first) loads_.erase(piece.slot);
  const auto part = Unmarked(piece.data);
  if (!part) return machine_->Restore(piece, first);
  Load& load = loads_[piece.slot];
  load = {load.bytes + part->first, part->second};
  if (!first) return absl::OkStatus();
  return machine_->Restore({piece.slot, "", piece.bookmark}, /*first=*/true);
}

}  // namespace clusterkit::sim
