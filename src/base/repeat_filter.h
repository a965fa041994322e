// Keeps a trouble that lasts from filling a log.

#ifndef CLUSTERKIT_SRC_BASE_REPEAT_FILTER_H_
#define CLUSTERKIT_SRC_BASE_REPEAT_FILTER_H_

#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "clusterkit/time.h"

namespace clusterkit {

class RepeatFilter {
 public:
  // False if the text has come within the last minute, or too many others have.
  bool Passes(std::string text, Instant now) {
    constexpr size_t kMostRemembered = 64;
    std::erase_if(last_, [&](const auto& said) { return now - said.second > absl::Minutes(1); });
    if (last_.size() >= kMostRemembered && !last_.contains(text)) return false;
    return last_.insert_or_assign(std::move(text), now).second;
  }

 private:
  std::map<std::string, Instant> last_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_REPEAT_FILTER_H_
