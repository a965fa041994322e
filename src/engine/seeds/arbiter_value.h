// What a group keeps at its arbiter, and the text of that.

#ifndef CLUSTERKIT_SRC_ENGINE_SEEDS_ARBITER_VALUE_H_
#define CLUSTERKIT_SRC_ENGINE_SEEDS_ARBITER_VALUE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "model/group.h"

namespace clusterkit::record {

struct ArbiterValue {
  static constexpr absl::Duration kLongestTerm = absl::Hours(24);

  std::string name;  // Options::cluster_name.
  uint64_t cluster = 0, generation = 0;
  uint64_t counter = 0;  // Grows with each swap, so that no text comes twice.
  uint64_t ceiling = 0;  // No token of the group is greater.
  absl::Duration term;   // No mandate lasts longer. Whole milliseconds.
  std::shared_ptr<const GroupConfig> config = nullptr;
};

// The text is a format that users store: "clusterkit-group-1", and then words of the form
// KEY=VALUE. A later release may add words.
std::string ToText(const ArbiterValue& value);
// Empty: something else has written the text.
std::optional<ArbiterValue> ParseArbiterValue(std::string_view text);

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_SEEDS_ARBITER_VALUE_H_
