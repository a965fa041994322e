// The seeds of a random test.

#ifndef CLUSTERKIT_TESTS_SUPPORT_SEEDS_H_
#define CLUSTERKIT_TESTS_SUPPORT_SEEDS_H_

#include <cstdint>
#include <cstdlib>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "support/catch.h"

namespace clusterkit {

struct SeedRange {
  uint64_t first = 0, last = 0;  // Both belong to the range.
  bool chosen = false;           // By the environment.
};

// Returns the seeds that CLUSTERKIT_SEEDS=A-B names, or else those from zero to `usual_last`. Any
// other value fails the test, which would otherwise pass without a run.
inline SeedRange SeedsToRun(uint64_t usual_last) {
  const char* text = std::getenv("CLUSTERKIT_SEEDS");
  if (text == nullptr) return {0, usual_last};
  const std::pair<std::string, std::string> ends = absl::StrSplit(text, absl::MaxSplits('-', 1));
  SeedRange seeds{.chosen = true};
  if (!absl::SimpleAtoi(ends.first, &seeds.first) || !absl::SimpleAtoi(ends.second, &seeds.last) ||
      seeds.first > seeds.last) {
    FAIL("CLUSTERKIT_SEEDS must be a range such as 10-19, not '" << text << "'");
  }
  return seeds;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SUPPORT_SEEDS_H_
