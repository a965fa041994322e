#include "sim/checkers/writes_kept.h"

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"

namespace clusterkit::sim {

void WritesKept::OnWrites(const NodeView& primary, const Lineage& data) {
  Kept& kept = kept_[primary.shard];
  if (primary.config_epoch < kept.epoch) return;
  kept = {primary.id, primary.config_epoch, data};
}

void WritesKept::OnStart(const NodeView& self) {
  std::erase_if(kept_, [&](const auto& entry) {
    const Kept& kept = entry.second;
    return kept.primary == self.id && self.config_epoch < kept.epoch;
  });
}

void WritesKept::OnPromoted(const Promotion& promotion, const Lineage& winners,
                            const Lineage& left) {
  Saw();
  Kept& kept = kept_[promotion.shard];
  if (promotion.epoch < kept.epoch) return;  // A later winner leads the shard already.
  std::string why;
  uint64_t wrongly = 0;
  switch (promotion.how) {
    case How::kFailed:
      if (promotion.silence <= promotion.most) break;
      wrongly = CountMissing(kept.writes, winners);
      why = promotion.silence == absl::InfiniteDuration()
                ? "which it never heard of since it follows it"
                : absl::StrCat("which it last heard of ", absl::FormatDuration(promotion.silence),
                               " ago");
      break;
    case How::kAsked:
      wrongly = CountMissing(left, winners);
      why = "which has them and asked for it";
      break;
    case How::kForced:
      break;
  }
  kept = {promotion.winner, promotion.epoch, winners};
  if (wrongly == 0) return;
  Report(absl::StrCat(Who(promotion.winner), " is elected in epoch ", promotion.epoch.value,
                      " without ", wrongly, " acknowledged writes, in the place of ",
                      Who(promotion.replaced), ", ", why));
}

}  // namespace clusterkit::sim
