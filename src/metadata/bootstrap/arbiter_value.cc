#include "metadata/bootstrap/arbiter_value.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/strings.h"
#include "metadata/bootstrap/carry_over.h"

namespace clusterkit::metadata {
namespace {

constexpr char kArbiterFormat[] = "clusterkit-group-1";

// POD@PORT@HOST. The host only shortens the search for the group, so an odd or long one is left
// out.
void AppendHolder(std::string* text, const Holder& holder) {
  constexpr size_t kMostHostBytes = 128;
  const auto is_plain = [](char c) { return absl::ascii_isgraph(c) && c != ','; };
  const std::string& host = holder.bus.host;
  absl::StrAppend(text, holder.pod, "@", holder.bus.port, "@",
                  host.size() <= kMostHostBytes && std::ranges::all_of(host, is_plain) ? host : "");
}

std::optional<std::vector<Holder>> ParseHolders(const std::string& text) {
  std::vector<Holder> holders;
  for (const absl::string_view entry : absl::StrSplit(text, ',', absl::SkipEmpty())) {
    const std::vector<std::string> parts = absl::StrSplit(entry, absl::MaxSplits('@', 2));
    uint32_t port = 0;
    if (parts.size() != 3 || !IsPodId(parts[0]) || !absl::SimpleAtoi(parts[1], &port) ||
        port > UINT16_MAX)
      return std::nullopt;
    holders.push_back({parts[0], {parts[2], static_cast<uint16_t>(port)}});
  }
  return holders;
}

}  // namespace

bool IsPodId(std::string_view text) {
  constexpr size_t kMostBytes = 64;
  return !text.empty() && text.size() <= kMostBytes &&
         std::ranges::all_of(text, [](char c) { return absl::ascii_isalnum(c) || c == '-'; });
}

std::string ToText(const ArbiterValue& value) {
  std::string text = absl::StrCat(kArbiterFormat, " name=", absl::WebSafeBase64Escape(value.name),
                                  " cluster=", value.cluster, " generation=", value.generation,
                                  " counter=", value.counter, " ceiling=", value.ceiling,
                                  " term_ms=", absl::ToInt64Milliseconds(value.term));
  if (value.holders)
    absl::StrAppend(&text, " holders=", absl::StrJoin(*value.holders, ",", AppendHolder));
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
  if (text.size() > ArbiterValue::kMostBytes) return std::nullopt;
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
  if (fields.contains("holders")) {
    value.holders = ParseHolders(fields["holders"]);
    if (!value.holders) return std::nullopt;
  }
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
