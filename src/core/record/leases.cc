#include "core/record/leases.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "clusterkit/failure_detector.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_shard.h"

namespace clusterkit::record {

Leases::Leases(const Platform& platform, Keeper& keeper, const Saved& saved)
    : Part(platform),
      shard_(platform.shard),
      detector_(platform.detector),
      outbox_(platform.outbox),
      heartbeats_(platform.heartbeats),
      keeper_(keeper),
      promises_(keeper.agreement().state(), saved.promises,
                now_ + SurelyOver(std::max(saved.lease, options_.ServeLease()))),
      longest_(options_.ServeLease()),
      office_(Office{{table_.self_id(), kFoundingLife}, self().shard}) {}

std::optional<Leases::Office> Leases::OfficeNow() const {
  const Row* row = keeper_.admitted() ? keeper_.own_row() : nullptr;
  if (row == nullptr || row->primary != table_.self_id()) return std::nullopt;
  return Office{keeper_.seat(), row->shard, row->fenced_at, row->seized_at};
}

void Leases::OnApplied() {
  const std::optional<Office> office = OfficeNow();
  const bool other_voters =
      std::exchange(voters_at_, keeper_.content().voters_at) != keeper_.content().voters_at;
  if (std::exchange(office_, office) != office) {
    shard_.serving.Revoke();
    backing_.RaiseFloor(keeper_.applied().stamp);
  } else if (!other_voters) {
    return;
  }
  if (office) heartbeats_.AnnounceToVoters();
}

std::optional<Stamp> Leases::Back(const Report& peer) {
  const Agreement& agreement = keeper_.agreement();
  const Version& durable = *agreement.consensus().durable().accepted;
  if (!agreement.durable() || !keeper_.MayUseLeases() || !durable.HasVoter(keeper_.seat()))
    return std::nullopt;
  DropPromises();
  longest_ = std::max(longest_, options_.ServeLease());
  const Instant until = now_ + SurelyOver(options_.ServeLease());
  if (!promises_.Back(peer, durable, *agreement.state().accepted, until, now_)) return std::nullopt;
  return durable.stamp;
}

void Leases::OnAnswer(const Note& note, Instant sent) {
  if (!note.backs || !note.report) return;
  backing_.OnAnswer(note.report->seat, *note.backs,
                    sent + std::min(note.report->lease, options_.ServeLease()));
}

void Leases::DropPromises() {
  const auto void_now = [this](const Promise& promise) {
    if (promise.to.node == table_.self_id()) {
      return promise.to == keeper_.seat() && backing_.floor() > promise.stamp;
    }
    const Report* said = keeper_.ReportOf(promise.to.node);
    return detector_.ProcessGone(promise.to.node) ||
           (said != nullptr && said->seat == promise.to && said->floor > promise.stamp);
  };
  if (!promises_.Drop(*keeper_.agreement().state().accepted, now_, void_now)) return;
  outbox_.SaveLater();
  ++releases_;
  for (const NodeView* owner : View().slot_owners()) keeper_.agreement().Tell(owner->id);
}

void Leases::Advance() {
  DropPromises();
  end_ = Instant::InfinitePast();
  if (office_ && keeper_.MayUseLeases()) {
    Report own;
    own.seat = keeper_.seat();
    own.told = keeper_.applied().stamp.number;
    if (const std::optional<Stamp> stamp = Back(own)) {
      backing_.OnAnswer(own.seat, *stamp, now_ + options_.ServeLease());
    }
    end_ = backing_.End(keeper_.applied().voters);
  }
  if (shard_.serving.lease()->until() <= std::max(now_, end_)) covered_ = voters_at_;
}

bool Leases::NeedsAnswers() const { return office_ && (end_ <= now_ || covered_ != voters_at_); }

void Leases::Describe(Report& report) const {
  report.told = keeper_.applied().stamp.number;
  report.floor = backing_.floor();
  report.covered = covered_;
  report.releases = releases_;
  report.lease = options_.ServeLease();
}

void Leases::Save(Saved& saved) const {
  saved.lease = std::max(longest_, options_.ServeLease());
  saved.promises = promises_.Stale(*keeper_.agreement().state().accepted);
}

}  // namespace clusterkit::record
