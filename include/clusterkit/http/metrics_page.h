// Metrics in Prometheus's text format, version 0.0.4.

#ifndef CLUSTERKIT_HTTP_METRICS_PAGE_H_
#define CLUSTERKIT_HTTP_METRICS_PAGE_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clusterkit/metrics.h"

namespace clusterkit::http {

// Names and help texts are the program's own, and are written as they are. Values of labels may be
// any UTF-8, and are escaped. One thread at a time.
class MetricsPage {
 public:
  using Labels = std::vector<std::pair<std::string_view, std::string>>;

  // Once for each name, before its samples. The same name again has no effect.
  void Name(std::string name, std::string_view help, NamedMetric::Type type);
  // A value that is not finite is written as 0.
  void Sample(const Labels& labels, double value);
  void Times(const Labels& labels, const Histogram& histogram);
  // A name with its only sample.
  void Single(std::string name, std::string_view help, NamedMetric::Type type, double value);
  // All of ListMetrics, with the prefix clusterkit_.
  void Add(const Metrics& metrics);

  std::string Take() { return std::move(text_); }

 private:
  void Write(std::string_view suffix, const Labels& labels, double value);

  std::string text_, name_;
};

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_HTTP_METRICS_PAGE_H_
