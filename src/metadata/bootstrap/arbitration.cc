#include "metadata/bootstrap/arbitration.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/strings.h"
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

constexpr char kArbiterFormat[] = "clusterkit-group-1";
constexpr size_t kMostArbiterBytes = 24 << 10;  // Arbiter::kMaxValueBytes.

}  // namespace

absl::Duration Arbitration::Term() const {
  return std::min(absl::Ceil(4 * options_->HandshakeTimeout(), absl::Milliseconds(1)),
                  ArbiterValue::kLongestTerm);
}

// --- Calls ---------------------------------------------------------------------------------------

void Arbitration::Advance(const Standing& standing, Instant now, Rng& rng) {
  if (!enabled_ || won_) return;
  if (call_) {
    if (now - call_->began.value_or(now) < Term() / 2) return;
    return Complain("a call to the arbiter hangs: check the store, and give its calls a time limit",
                    now);
  }
  if (sight_ && std::exchange(sight_->fresh, false)) ActOnSight(standing, now, rng);
  if (call_ || now < next_read_) return;
  const bool at_work = standing.backed && now < LeaseLimit(standing.cluster, /*token=*/0);
  if (at_work) shut_out_since_.reset();
  // After a trouble the node reads on, so that it sees the end of that trouble.
  if (at_work && !tried_ && trouble_.empty() && !IsRenewalDue(standing, now, rng)) return;
  call_ = Call{std::nullopt};
}

// The other members step in if the controller cannot reach the arbiter.
bool Arbitration::IsRenewalDue(const Standing& standing, Instant now, Rng& rng) {
  if (!stagger_) stagger_ = Term() / 4 + rng.Between(absl::ZeroDuration(), Term() / 8);
  const absl::Duration delay = standing.controls ? absl::ZeroDuration() : *stagger_;
  const bool outdated = standing.known.token + kTokensAhead / 2 > held_.ceiling ||
                        VersionOf(standing.known.config) > held_.config;
  if (!outdated) outdated_since_.reset();
  if (outdated && !outdated_since_) outdated_since_ = now;
  return (outdated && now >= *outdated_since_ + delay) ||
         now + 3 * Term() / 4 >= held_.until + delay;
}

std::optional<ArbiterCall> Arbitration::TakeCall(Instant now) {
  if (!call_ || call_->began) return std::nullopt;
  call_->began = now;
  if (!call_->swaps_in) return ArbiterCall();
  return ArbiterCall{sight_->text, ToText(*call_->swaps_in)};
}

void Arbitration::OnAnswer(const ArbiterAnswer& answer, Instant now) {
  if (!call_ || !call_->began) return;
  const Call call = *std::exchange(call_, std::nullopt);
  next_read_ = now + Term() / 16;
  if (call.swaps_in) swap_failed_ = !answer.status.ok();
  if (!answer.status.ok()) {
    shut_out_since_.reset();
    return Complain(absl::StrCat("the arbiter fails (", answer.status.message(), ")"), now);
  }
  if (!call.swaps_in) return OnRead(answer.value, now);
  if (!answer.swapped) return;
  const ArbiterValue& value = *call.swaps_in;
  OnMandate(value.cluster, {Term(), value.ceiling, VersionOf(value.config)}, *call.began);
  sight_ = Sight{ToText(value), value, now, now};
  next_read_ = now;
  if (!tried_ || tried_->ballot.cluster != value.cluster) return;
  won_ = std::exchange(tried_, std::nullopt);
  Complain("", now);
  news_.push_back(
      absl::StrCat("no group has renewed the arbiter's value for a term, so this node "
                   "begins generation ",
                   value.generation, " of the group"));
}

void Arbitration::OnRead(std::string text, Instant now) {
  if (sight_ && sight_->text != text) swap_failed_ = false;
  // In a longer gap, the store may have been changed, and then restored from a backup.
  if (sight_ && sight_->text == text && now - sight_->last < Term() / 2) {
    sight_->last = now;
  } else {
    std::optional<ArbiterValue> value = ParseArbiterValue(text);
    sight_ = Sight{std::move(text), std::move(value), now, now};
  }
  sight_->fresh = true;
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
  if (!swap_failed_) {
    Complain(now - shut_out_since_.value_or(now) < 2 * Term()
                 ? ""
                 : "another group renews the arbiter's value, and the seeds do not lead to it: "
                   "check the network, and that no other application uses this value",
             now);
  }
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
  if (standing.backed && may_renew) {
    tried_.reset();
    if (held_.cluster != standing.cluster || IsRenewalDue(standing, now, rng))
      call_ = Call{NextValue(standing.cluster, standing.generation, standing.known)};
    return;
  }
  const absl::Duration term = value ? std::max(value->term, Term()) : Term();
  if (standing.departs || sight_->last - sight_->since < SurelyOver(term)) return;
  if (!standing.backed || !standing.mixed) return TakeOver(standing, rng);
  // Members without an arbiter would go on beside a new group.
  call_ = Call{NextValue(standing.cluster, standing.generation, standing.known)};
}

ArbiterValue Arbitration::NextValue(uint64_t cluster, uint64_t generation,
                                    const CarryOver& known) const {
  ArbiterValue next = sight_->value.value_or(ArbiterValue());
  // A member with a longer node timeout may hold a longer mandate.
  next.term = next.cluster == cluster ? std::max(next.term, Term()) : Term();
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
  return held_.cluster == cluster && token <= held_.ceiling ? held_.until : Instant::InfinitePast();
}

// A store that fails every other call causes two lines in a term at most.
void Arbitration::Complain(std::string trouble, Instant now) {
  constexpr size_t kMostBytes = 500;
  trouble.resize(std::min(trouble.size(), kMostBytes));
  trouble_ = PrintableText(trouble);
  if (trouble_.empty()) {
    if (std::exchange(told_, false)) news_.emplace_back("the arbiter is in order again");
    return;
  }
  if (now - told_at_ < (told_ ? absl::Minutes(1) : Term())) return;
  told_ = true;
  told_at_ = now;
  news_.push_back(absl::StrCat(trouble_,
                               "; no slot has an owner while no member can renew the "
                               "value within ",
                               absl::FormatDuration(Term())));
}

std::string ToText(const ArbiterValue& value) {
  std::string text = absl::StrCat(kArbiterFormat, " name=", absl::WebSafeBase64Escape(value.name),
                                  " cluster=", value.cluster, " generation=", value.generation,
                                  " counter=", value.counter, " ceiling=", value.ceiling,
                                  " term_ms=", absl::ToInt64Milliseconds(value.term));
  if (value.config == nullptr) return text;
  const GroupConfig& config = *value.config;
  absl::StrAppend(&text, " config_version=", config.version,
                  " config=", absl::WebSafeBase64Escape(config.value.bytes));
  if (config.value_version) absl::StrAppend(&text, " value_version=", *config.value_version);
  for (const NamedValue& one : config.named) {
    absl::StrAppend(&text, &one == config.named.data() ? " named=" : ",",
                    absl::WebSafeBase64Escape(one.name), ":",
                    absl::WebSafeBase64Escape(one.value.bytes));
  }
  return text;
}

std::optional<ArbiterValue> ParseArbiterValue(std::string_view text) {
  if (text.size() > kMostArbiterBytes) return std::nullopt;
  // A column of a fixed width pads the text, and a tool that copies it may add a line's end.
  const std::vector<std::string> words = absl::StrSplit(absl::StripAsciiWhitespace(Av(text)), ' ');
  if (words.front() != kArbiterFormat) return std::nullopt;
  std::map<std::string, std::string> fields;
  for (const std::string& word : words) {
    std::pair<std::string, std::string> field = absl::StrSplit(word, absl::MaxSplits('=', 1));
    fields.insert(std::move(field));
  }
  const auto number = [&](const char* key, uint64_t most, uint64_t& out) {
    return absl::SimpleAtoi(fields[key], &out) && out <= most;
  };
  const auto bytes = [&](const char* key, std::string& out) {
    return fields.contains(key) && absl::WebSafeBase64Unescape(fields[key], &out);
  };
  ArbiterValue value;
  uint64_t term_ms = 0;
  if (!bytes("name", value.name) || !number("cluster", UINT64_MAX, value.cluster) ||
      value.cluster == 0 || !number("generation", kGreatestToldToken, value.generation) ||
      !number("counter", UINT64_MAX, value.counter) ||
      !number("ceiling", kGreatestToldToken, value.ceiling) ||
      !number("term_ms", absl::ToInt64Milliseconds(ArbiterValue::kLongestTerm), term_ms))
    return std::nullopt;
  value.term = absl::Milliseconds(static_cast<int64_t>(term_ms));
  if (!fields.contains("config_version")) return value;
  GroupConfig config;
  if (!number("config_version", kGreatestToldToken, config.version) ||
      !bytes("config", config.value.bytes))
    return std::nullopt;
  if (fields.contains("value_version") &&
      !number("value_version", config.version, config.value_version.emplace()))
    return std::nullopt;
  for (const absl::string_view both : absl::StrSplit(fields["named"], ',', absl::SkipEmpty())) {
    const std::pair<absl::string_view, absl::string_view> halves = absl::StrSplit(both, ':');
    NamedValue& one = config.named.emplace_back();
    if (!absl::WebSafeBase64Unescape(halves.first, &one.name) ||
        !absl::WebSafeBase64Unescape(halves.second, &one.value.bytes))
      return std::nullopt;
  }
  if (!config.IsSound()) return std::nullopt;
  value.config = std::make_shared<GroupConfig>(std::move(config));
  return value;
}

}  // namespace clusterkit::metadata
