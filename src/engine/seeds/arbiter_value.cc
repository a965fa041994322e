#include "engine/seeds/arbiter_value.h"

#include <map>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/strings.h"

namespace clusterkit::record {
namespace {

constexpr char kArbiterFormat[] = "clusterkit-group-1";
constexpr size_t kMostArbiterBytes = 24 << 10;  // Arbiter::kMaxValueBytes.

}  // namespace

std::string ToText(const ArbiterValue& value) {
  std::string text = absl::StrCat(kArbiterFormat, " name=", absl::WebSafeBase64Escape(value.name),
                                  " cluster=", value.cluster, " generation=", value.generation,
                                  " counter=", value.counter, " ceiling=", value.ceiling,
                                  " term_ms=", absl::ToInt64Milliseconds(value.term));
  if (value.config == nullptr) return text;
  return absl::StrCat(text, " config_version=", value.config->version,
                      " config=", absl::WebSafeBase64Escape(value.config->value.bytes));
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
      !bytes("config", config.value.bytes) || config.value.bytes.size() > kMaxConfigBytes)
    return std::nullopt;
  value.config = std::make_shared<GroupConfig>(std::move(config));
  return value;
}

}  // namespace clusterkit::record
