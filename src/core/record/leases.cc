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
      hosted_(platform, keeper),
      longest_(options_.ServeLease()),
      office_(Office{{table_.self_id(), kFoundingLife}, self().shard}) {}

std::optional<Office> Leases::OfficeNow() const {
  const Row* row = keeper_.admitted() ? keeper_.own_row() : nullptr;
  if (row == nullptr || row->primary != table_.self_id()) return std::nullopt;
  return Office{keeper_.seat(), row->shard, row->fenced_at, row->seized_at};
}

void Leases::OnApplied() {
  const std::optional<Office> office = OfficeNow();
  const bool other_voters =
      std::exchange(voters_at_, keeper_.content().voters_at) != keeper_.content().voters_at;
  const bool other_leads = hosted_.OnApplied();
  applied_ = keeper_.applied().stamp;
  own_answer_due_ = true;
  if ((other_leads || other_voters) && !hosted_.leads().empty()) heartbeats_.AnnounceToVoters();
  if (std::exchange(office_, office) != office) {
    shard_.serving.Revoke();
    backing_.RaiseFloor(keeper_.applied().stamp);
  } else if (!other_voters) {
    return;
  }
  if (office) heartbeats_.AnnounceToVoters();
}

bool Leases::MayBack() const {
  const Agreement& agreement = keeper_.agreement();
  return agreement.durable() && keeper_.MayUseLeases() &&
         agreement.consensus().durable().accepted->HasVoter(keeper_.seat());
}

bool Leases::PromiseTo(const Report& primary) {
  const Agreement& agreement = keeper_.agreement();
  longest_ = std::max(longest_, options_.ServeLease());
  return promises_.Back(primary, *agreement.consensus().durable().accepted,
                        *agreement.state().accepted, now_ + SurelyOver(options_.ServeLease()),
                        now_);
}

std::optional<Stamp> Leases::Back(const Report& peer) {
  if (!MayBack()) return std::nullopt;
  DropPromises();
  if (!PromiseTo(peer)) return std::nullopt;
  return keeper_.agreement().consensus().durable().accepted->stamp;
}

void Leases::BackHosted(const Report& peer, Note& answer) {
  if (peer.leads.empty() || !MayBack()) return;
  DropPromises();
  answer.backed_by = keeper_.agreement().consensus().durable().accepted->stamp;
  Report primary;
  primary.told = peer.told;
  for (const Lead& lead : peer.leads) {
    primary.seat = {ReplicaAt(peer.seat.node, lead.shard), peer.seat.life};
    if (PromiseTo(primary)) answer.backed.push_back(lead.shard);
  }
}

void Leases::OnAnswer(const Note& note, Instant sent) {
  if (!note.report) return;
  const Instant until = sent + std::min(note.report->lease, options_.ServeLease());
  if (note.backs) backing_.OnAnswer(note.report->seat, *note.backs, until);
  hosted_.OnAnswer(note.report->seat, note.backed_by, note.backed, until);
}

// Whether no lease rests on the promise any more.
bool Leases::IsVoid(const Promise& promise) const {
  // A hosted replica may have left the record since, so its host is found by the ids alone.
  const NodeId host = ReplicaAt(promise.to.node, promise.shard);
  const bool hosted = table_.Find(promise.to.node) == nullptr && table_.Find(host) != nullptr;
  const Seat holder{hosted ? host : promise.to.node, promise.to.life};
  const auto floor_of = [&](const std::vector<Lead>& leads, Stamp applied) {
    const auto lead = std::ranges::lower_bound(leads, promise.shard, {}, &Lead::shard);
    return lead != leads.end() && lead->shard == promise.shard ? lead->floor : applied;
  };
  if (holder.node == table_.self_id()) {
    const Stamp floor = hosted ? floor_of(hosted_.leads(), applied_) : backing_.floor();
    return holder == keeper_.seat() && floor > promise.stamp;
  }
  if (detector_.ProcessGone(holder.node)) return true;
  const Report* said = keeper_.ReportOf(holder.node);
  return said != nullptr && said->seat == holder &&
         (hosted ? floor_of(said->leads, said->applied) : said->floor) > promise.stamp;
}

void Leases::DropPromises() {
  const auto is_void = [this](const Promise& promise) { return IsVoid(promise); };
  if (!promises_.Drop(*keeper_.agreement().state().accepted, now_, is_void)) return;
  outbox_.SaveLater();
  ++releases_;
  own_answer_due_ = true;
  for (const NodeView* owner : View().slot_owners()) keeper_.agreement().Tell(owner->id);
  for (const Row& row : keeper_.content().rows) {
    if (keeper_.content().IsHosted(row.primary))
      keeper_.agreement().Tell(ReplicaAt(row.primary, row.shard));
  }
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
  if (std::exchange(own_answer_due_, false) && !hosted_.leads().empty()) {
    Report own;
    own.seat = keeper_.seat();
    Describe(own);
    Note answer;
    BackHosted(own, answer);
    hosted_.OnAnswer(own.seat, answer.backed_by, answer.backed, now_ + options_.ServeLease());
  }
  hosted_.Advance();
  if (covered_ == voters_at_ || !hosted_.RestOnPresentVoters()) return;
  if (shard_.serving.lease()->until() <= std::max(now_, end_)) covered_ = voters_at_;
}

bool Leases::HostedNeedAnswers() const {
  return !hosted_.leads().empty() && (hosted_.NeedAnswers() || covered_ != voters_at_);
}

bool Leases::NeedsAnswers() const { return office_ && (end_ <= now_ || covered_ != voters_at_); }

void Leases::Describe(Report& report) const {
  report.told = keeper_.applied().stamp.number;
  report.floor = backing_.floor();
  report.leads = hosted_.leads();
  report.applied = applied_;
  report.covered = covered_;
  report.releases = releases_;
  report.lease = options_.ServeLease();
}

void Leases::Save(Saved& saved) const {
  saved.lease = std::max(longest_, options_.ServeLease());
  saved.promises = promises_.Stale(*keeper_.agreement().state().accepted);
}

}  // namespace clusterkit::record
