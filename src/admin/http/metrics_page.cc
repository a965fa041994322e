#include "clusterkit/http/endpoint.h"

#include <array>
#include <charconv>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/strings.h"

namespace clusterkit::http {
namespace {

// The fewest digits that mean the same, without an exponent.
std::string NumberText(double value) {
  if (!std::isfinite(value)) return "0";
  std::array<char, 512> buffer{};  // The largest has 309 digits.
  const std::to_chars_result end =
      std::to_chars(buffer.data(), buffer.data() + buffer.size(), value, std::chars_format::fixed);
  return {buffer.data(), end.ptr};
}

}  // namespace

void MetricsPage::Name(std::string name, std::string_view help, NamedMetric::Type type) {
  constexpr std::array<const char*, 3> kTypes = {"counter", "gauge", "histogram"};
  if (name == name_) return;
  name_ = std::move(name);
  absl::StrAppend(&text_, "# HELP ", name_, " ", Av(help), "\n# TYPE ", name_, " ",
                  kTypes[static_cast<size_t>(type)], "\n");
}

void MetricsPage::Write(std::string_view suffix, const Labels& labels, double value) {
  absl::StrAppend(&text_, name_, Av(suffix));
  const char* before = "{";
  for (const auto& [label, text] : labels) {
    absl::StrAppend(&text_, std::exchange(before, ","), Av(label), "=\"",
                    absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}}),
                    "\"");
  }
  absl::StrAppend(&text_, labels.empty() ? " " : "} ", NumberText(value), "\n");
}

void MetricsPage::Sample(const Labels& labels, double value) { Write("", labels, value); }

void MetricsPage::Times(const Labels& labels, const Histogram& histogram) {
  Labels bucket = labels;
  std::string& bound = bucket.emplace_back("le", "").second;
  uint64_t below = 0;
  for (size_t i = 0; i < Histogram::kBounds.size(); ++i) {
    below += histogram.counts[i];
    bound = NumberText(static_cast<double>(Histogram::kBounds[i]) / 1e9);
    Write("_bucket", bucket, static_cast<double>(below));
  }
  bound = "+Inf";
  Write("_bucket", bucket, static_cast<double>(histogram.count));
  Write("_sum", labels, static_cast<double>(histogram.sum) / 1e9);
  Write("_count", labels, static_cast<double>(histogram.count));
}

void MetricsPage::Single(std::string name, std::string_view help, NamedMetric::Type type,
                         double value) {
  Name(std::move(name), help, type);
  Sample({}, value);
}

void MetricsPage::Add(const Metrics& metrics) {
  for (const NamedMetric& metric : ListMetrics(metrics)) Add(metric);
}

void MetricsPage::Add(const NamedMetric& metric) {
  const bool counter = metric.type == NamedMetric::Type::kCounter;
  Name(absl::StrCat("clusterkit_", Av(metric.name), counter ? "_total" : ""), metric.help,
       metric.type);
  Labels labels;
  if (!metric.label.empty()) labels.emplace_back(metric.label, metric.label_value);
  if (metric.histogram != nullptr) {
    Times(labels, *metric.histogram);
  } else {
    Sample(labels, metric.value);
  }
}

}  // namespace clusterkit::http
