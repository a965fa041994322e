#include "metadata/bootstrap/arbitration.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/printable.h"
#include "metadata/bootstrap/carry_over.h"

namespace clusterkit::metadata {
namespace {

// A mandate covers so many further tokens. They count microseconds, and a takeover skips all of
// them, so more would let the tokens outrun the clock.
constexpr uint64_t kTokensAhead = kEpochGap;

uint64_t VersionOf(const std::shared_ptr<const GroupConfig>& config) {
  return config != nullptr ? config->version : 0;
}

}  // namespace

void Arbitration::Enable(Holder self) {
  enabled_ = true;
  self_ = std::move(self);
}

absl::Duration Arbitration::Cycle() const {
  return std::min(absl::Ceil(4 * options_->HandshakeTimeout(), absl::Milliseconds(1)),
                  ArbiterValue::kLongestTerm);
}

// A group that began without holders has members that are not in the list, and so never gets one.
absl::Duration Arbitration::Term() const {
  const bool lacks_holders = sight_ && sight_->value && !sight_->value->holders;
  return knows_pods() && !lacks_holders ? kTermWithHolders : Cycle();
}

// --- Calls ---------------------------------------------------------------------------------------

void Arbitration::Advance(const Standing& standing, Instant now, Rng& rng) {
  if (!enabled_ || won_) return;
  if (standing.leased) leased_at_ = now;
  if (referral_ && referral_->cluster == standing.cluster) referral_.reset();
  if (call_) {
    if (now - call_->began.value_or(now) < Cycle() / 2) return;
    return Complain("a call to the arbiter hangs: check the store, and give its calls a time limit",
                    now);
  }
  if (sight_ && std::exchange(sight_->fresh, false)) ActOnSight(standing, now, rng);
  if (call_ || now < next_read_) return;
  const bool at_work = standing.backed && now < LeaseLimit(standing.cluster, /*token=*/0);
  if (at_work) shut_out_since_.reset();
  // After a trouble the node reads on, so that it sees the end of that trouble.
  const bool watches = !at_work || tried_ || !trouble_.empty();
  // If the store has lost the value, each holder has to enter itself again.
  const bool checks_entry = knows_pods() && (!sight_ || now - sight_->last >= Cycle());
  if (!watches && !checks_entry && !IsRenewalDue(standing, now, rng)) return;
  call_ = Call{std::nullopt, IsListDue(standing, at_work, now)};
}

// A list is costly. The controller needs one now and then, so that the value does not grow with
// each rollout. Others need one only while the value stands still.
bool Arbitration::IsListDue(const Standing& standing, bool at_work, Instant now) const {
  if (!knows_pods() || !sight_ || !sight_->value) return false;
  const std::optional<std::vector<Holder>>& holders = sight_->value->holders;
  if (!holders || holders->empty()) return false;
  if (at_work) return standing.controls && now - listed_at_ >= absl::Minutes(1);
  const absl::Duration still = sight_->last - sight_->since;
  return still > absl::ZeroDuration() &&
         now - listed_at_ >= std::clamp(still / 8, Cycle() / 8, Cycle());
}

// The other members step in if the controller cannot reach the arbiter.
bool Arbitration::IsRenewalDue(const Standing& standing, Instant now, Rng& rng) {
  if (!stagger_) stagger_ = Cycle() / 4 + rng.Between(absl::ZeroDuration(), Cycle() / 8);
  const absl::Duration delay = standing.controls ? absl::ZeroDuration() : *stagger_;
  const bool outdated = standing.known.token + kTokensAhead / 2 > held_.ceiling ||
                        VersionOf(standing.known.config) > held_.config;
  if (!outdated) outdated_since_.reset();
  if (outdated && !outdated_since_) outdated_since_ = now;
  return (outdated && now >= *outdated_since_ + delay) ||
         now + Term() - Cycle() / 4 >= held_.until + delay;
}

std::optional<ArbiterCall> Arbitration::TakeCall(Instant now) {
  if (!call_ || call_->began) return std::nullopt;
  call_->began = now;
  if (!call_->swaps_in) return ArbiterCall{.lists_pods = call_->lists_pods};
  return ArbiterCall{sight_->text, ToText(*call_->swaps_in)};
}

void Arbitration::OnAnswer(const ArbiterAnswer& answer, Instant now) {
  if (!call_ || !call_->began) return;
  const Call call = *std::exchange(call_, std::nullopt);
  next_read_ = now + Cycle() / 16;
  if (call.swaps_in) swap_failed_ = !answer.status.ok();
  if (!answer.status.ok()) {
    shut_out_since_.reset();
    return Complain(absl::StrCat("the arbiter fails (", answer.status.message(), ")"), now);
  }
  if (!call.swaps_in) {
    OnRead(answer.value, now);
    if (call.lists_pods) OnPods(answer.pods, now);
    return;
  }
  if (!answer.swapped) return;
  const ArbiterValue& value = *call.swaps_in;
  sight_ = Sight{ToText(value), value, now, now};
  next_read_ = now;
  if (call.withdraws) return;
  OnMandate(value.cluster, {Term(), value.ceiling, VersionOf(value.config)}, *call.began);
  entered_ = value.cluster;
  leased_at_ = now;
  referral_.reset();
  if (!tried_ || tried_->ballot.cluster != value.cluster) return;
  won_ = std::exchange(tried_, std::nullopt);
  Complain("", now);
  news_.push_back(absl::StrCat(knows_pods() ? "the arbiter shows that no member owns slots"
                                            : "no group has renewed the arbiter's value for a term",
                               ", so this node begins generation ", value.generation,
                               " of the group"));
}

void Arbitration::OnRead(std::string text, Instant now) {
  if (sight_ && sight_->text != text) swap_failed_ = false;
  // In a longer gap, the store may have been changed, and then restored from a backup.
  // A wait of many minutes must outlast a few slow calls.
  const bool has_holders = sight_ && sight_->value && sight_->value->holders;
  const absl::Duration longest_gap = has_holders ? 6 * Cycle() : Cycle() / 2;
  if (sight_ && sight_->text == text && now - sight_->last < longest_gap) {
    sight_->last = now;
  } else {
    std::optional<ArbiterValue> value = ParseArbiterValue(text);
    sight_ = Sight{std::move(text), std::move(value), now, now};
  }
  sight_->fresh = true;
}

// --- Holders -------------------------------------------------------------------------------------

bool Arbitration::IsListed() const {
  const std::optional<ArbiterValue>& value = sight_->value;
  return value && value->holders && std::ranges::any_of(*value->holders, [this](const Holder& one) {
           return one.IsAt(self_);
         });
}

void Arbitration::OnPods(const absl::StatusOr<std::vector<std::string>>& pods, Instant now) {
  listed_at_ = now;
  list_status_ = pods.status();
  if (!pods.ok() || !sight_->value || !sight_->value->holders) return;
  const std::set<std::string_view> living(pods->begin(), pods->end());
  const auto has_ended = [&](const Holder& one) { return !living.contains(one.pod); };
  if (std::erase_if(*sight_->value->holders, has_ended) > 0) sight_->dropped_at = now;
}

// The process gives the mandate up first, because the swap may take effect without an answer.
void Arbitration::Withdraw() {
  entered_ = 0;
  ArbiterValue next = *sight_->value;
  ++next.counter;
  std::erase_if(*next.holders, [this](const Holder& one) { return one.IsAt(self_); });
  call_ = Call{.swaps_in = std::move(next), .withdraws = true};
}

// --- Decisions -----------------------------------------------------------------------------------

void Arbitration::ActOnSight(const Standing& standing, Instant now, Rng& rng) {
  const std::optional<ArbiterValue>& value = sight_->value;
  if (!sight_->text.empty() && (!value || value->name != options_->cluster_name)) {
    return Complain(absl::StrCat("the arbiter holds ",
                                 value ? "the value of a group with another cluster name"
                                       : "a value that no group has written",
                                 ", which is left as it is: give this group a value of its own",
                                 value ? ", or its former name if it was renamed" : ""),
                    now);
  }
  const uint64_t named = value ? value->cluster : 0;
  if (named == 0 || named == standing.cluster) shut_out_since_.reset();
  if (named != 0 && named != standing.cluster && !shut_out_since_) shut_out_since_ = now;
  // Another group has taken over, perhaps because this pod was deleted by force.
  if (named != 0 && named != entered_) entered_ = 0;
  // Otherwise a long mandate could revive its group when the value is deleted or restored.
  if (knows_pods() && value && named != held_.cluster && held_.cluster == standing.cluster &&
      value->generation > standing.generation)
    superseded_ = held_.cluster;
  referral_.reset();
  if (named != standing.cluster && value && value->holders && !value->holders->empty())
    referral_ = {value->holders->back().bus, named};
  if (!swap_failed_) Complain(standing.leased ? "" : WhatBlocks(now), now);
  if (tried_ && tried_->ballot.cluster == named) {
    // The swap has succeeded, but nobody knows when. Another one gives a mandate.
    call_ = Call{NextValue(named, value->generation, {})};
    return;
  }
  if (value && tried_ && value->generation >= tried_->generation) tried_.reset();
  // A group that has never had a mandate is getting its arbiter in a rollout.
  const bool may_renew = held_.cluster == standing.cluster
                             ? now < held_.until && (named == 0 || named == standing.cluster)
                             : named == 0;
  if (standing.backed && may_renew && standing.cluster != superseded_)
    return Renew(standing, now, rng);
  // A holder outlasts a short gap in its lease, after which the arbiter might be away.
  if (IsListed() && now - leased_at_ >= Cycle() / 4) return Withdraw();
  if (standing.departs || standing.leased || !HaveMandatesEnded()) return;
  if (!standing.backed || !standing.mixed) return TakeOver(standing, rng);
  // Members without an arbiter would go on beside a new group.
  call_ = Call{NextValue(standing.cluster, standing.generation, standing.known)};
}

void Arbitration::Renew(const Standing& standing, Instant now, Rng& rng) {
  tried_.reset();
  const std::optional<ArbiterValue>& value = sight_->value;
  const bool is_missing = !value || (value->holders && !IsListed());
  if (is_missing && value && value->holders->size() >= kMostHolders) {
    return Complain(absl::StrCat("the arbiter's value has room for ", kMostHolders,
                                 " members, so this one owns no slots: shrink the group"),
                    now);
  }
  const bool enters = knows_pods() && (entered_ != standing.cluster || is_missing);
  if (held_.cluster != standing.cluster || enters || IsRenewalDue(standing, now, rng))
    call_ = Call{NextValue(standing.cluster, standing.generation, standing.known)};
}

// When no holder is left, no wait is needed. Two short ones guard against what should not happen.
// If the value was deleted or restored, each working member reads it during the first. If a pod was
// deleted by force, its process gets SIGTERM during the second.
bool Arbitration::HaveMandatesEnded() const {
  const std::optional<ArbiterValue>& value = sight_->value;
  absl::Duration term = value ? std::max(value->term, Cycle()) : Cycle();
  if (knows_pods() && (!value || (value->holders && value->holders->empty()))) {
    if (sight_->last - sight_->dropped_at < Cycle() / 2) return false;
    term = 5 * Cycle() / 8;
  }
  return sight_->last - sight_->since >= SurelyOver(term);
}

std::string Arbitration::WhatBlocks(Instant now) const {
  const std::optional<ArbiterValue>& value = sight_->value;
  if (value && value->holders && sight_->last - sight_->since >= Cycle()) {
    if (value->holders->empty()) return "";
    if (!list_status_.ok())
      return absl::StrCat("the arbiter cannot list the pods (", list_status_.message(), ")");
    return absl::StrCat("the member at ", value->holders->back().bus.host, " in the pod ",
                        value->holders->back().pod,
                        " is silent, and may still own slots: if its machine is off, delete that "
                        "machine's node, or wait until the arbiter's value has stood still for ",
                        absl::FormatDuration(SurelyOver(value->term)));
  }
  if (now - shut_out_since_.value_or(now) < 2 * Cycle()) return "";
  return "another group renews the arbiter's value, and the seeds do not lead to it: check the "
         "network, and that no other application uses this value";
}

ArbiterValue Arbitration::NextValue(uint64_t cluster, uint64_t generation,
                                    const CarryOver& known) const {
  ArbiterValue next = sight_->value.value_or(ArbiterValue());
  const bool goes_on = next.cluster == cluster;
  if (!knows_pods()) {
    next.holders.reset();
  } else if (!goes_on || next.holders) {
    if (!goes_on) next.holders.emplace();
    std::erase_if(*next.holders, [this](const Holder& one) { return one.IsAt(self_); });
    next.holders->push_back(self_);
  }
  // A member with a longer node timeout may hold a longer mandate.
  next.term = std::max(goes_on ? next.term : absl::ZeroDuration(),
                       next.holders ? kTermWithHolders : Cycle());
  next.name = options_->cluster_name;
  next.cluster = cluster;
  next.generation = generation;
  ++next.counter;
  next.ceiling = std::min(std::max(next.ceiling, known.token + kTokensAhead), kGreatestToldToken);
  if (VersionOf(known.config) > VersionOf(next.config)) next.config = known.config;
  return next;
}

void Arbitration::TakeOver(const Standing& standing, Rng& rng) {
  const ArbiterValue last = sight_->value.value_or(ArbiterValue());
  const CarryOver known = Combine(standing.known, {last.ceiling, last.config});
  // The clock helps only if the store has lost the value.
  tried_ = Charter{{1, rng.Next() | 1},
                   sight_->value ? last.generation + 1 : 0,
                   std::max<uint64_t>(standing.clock, 1),
                   std::max(known.token, standing.clock),
                   CarriedOver(known.config)};
  call_ = Call{
      NextValue(tried_->ballot.cluster, tried_->generation, {tried_->token_base, tried_->config})};
}

// --- Mandates ------------------------------------------------------------------------------------

void Arbitration::OnMandate(uint64_t cluster, const Mandate& mandate, Instant sent) {
  if (held_.cluster != cluster) held_ = {cluster};
  held_.until = std::max(held_.until, sent + mandate.remaining);
  held_.ceiling = std::max(held_.ceiling, mandate.ceiling);
  held_.config = std::max(held_.config, mandate.config);
}

std::optional<Mandate> Arbitration::MandateOf(uint64_t cluster, Instant now) const {
  if (held_.cluster != cluster || cluster == 0) return std::nullopt;
  return Mandate{std::max(held_.until - now, absl::ZeroDuration()), held_.ceiling, held_.config};
}

Instant Arbitration::LeaseLimit(uint64_t cluster, uint64_t token) const {
  if (!enabled_) return Instant::InfiniteFuture();
  if (knows_pods() && entered_ != cluster) return Instant::InfinitePast();
  return held_.cluster == cluster && token <= held_.ceiling ? held_.until : Instant::InfinitePast();
}

// A store that fails every other call causes two lines in a cycle at most.
void Arbitration::Complain(std::string trouble, Instant now) {
  constexpr size_t kMostBytes = 500;
  trouble.resize(std::min(trouble.size(), kMostBytes));
  trouble_ = PrintableText(trouble);
  if (trouble_.empty()) {
    if (std::exchange(told_, false)) news_.emplace_back("the arbiter is in order again");
    return;
  }
  if (now - told_at_ < (told_ ? absl::Minutes(1) : Cycle())) return;
  told_ = true;
  told_at_ = now;
  news_.push_back(absl::StrCat(trouble_,
                               "; no slot has an owner while no member can renew the "
                               "value within ",
                               absl::FormatDuration(Term())));
}

}  // namespace clusterkit::metadata
