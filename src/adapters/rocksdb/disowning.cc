#include "adapters/rocksdb/disowning.h"

#include <cstdint>

#include "adapters/os/random_seed.h"
#include "base/status_macros.h"
#include "service/storage/bookmark.h"

namespace clusterkit::rocks {

absl::StatusOr<std::string> Disowned(std::string_view bookmark, Loss loss) {
  absl::StatusOr<DecodedBookmark> decoded = DecodeBookmark(bookmark);
  if (absl::IsDataLoss(decoded.status())) return std::string();
  if (!decoded.ok()) return decoded.status();
  BookmarkFields& fields = decoded->fields;
  CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t random, os::RandomSeed());
  fields.copy = random | 1;
  if (loss == Loss::kAnyKeys && decoded->history.end() != Position()) {
    // No two copies share an entry of term zero: see TermHistory::LastShared.
    decoded->history.ends = {{Epoch{}, 1}};
    fields.committed = {};
    fields.recent_from = 1;
    fields.recent = {};
    fields.doubts = false;
  }
  return EncodeBookmark(fields, decoded->history);
}

std::optional<Position> EndOfWholeCopy(std::string_view bookmark) {
  const absl::StatusOr<DecodedBookmark> decoded = DecodeBookmark(bookmark);
  if (!decoded.ok() || decoded->fields.complete != kSlotCount) return std::nullopt;
  const Position end = decoded->history.end();
  return end == Position() ? std::nullopt : std::optional(end);
}

}  // namespace clusterkit::rocks
