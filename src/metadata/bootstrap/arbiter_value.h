// What a group keeps at its arbiter, and the text of that.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_ARBITER_VALUE_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_ARBITER_VALUE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/types.h"
#include "metadata/group_content.h"

namespace clusterkit::metadata {

// A process that may use the group's mandate.
struct Holder {
  // Two processes of one pod never have the same port at a time. So whoever has the pod and the
  // port of an entry is its process, or knows that process to be dead.
  bool IsAt(const Holder& other) const { return pod == other.pod && bus.port == other.bus.port; }

  std::string pod;
  Endpoint bus;
};

bool IsPodId(std::string_view text);

struct ArbiterValue {
  static constexpr absl::Duration kLongestTerm = absl::Hours(24);
  static constexpr size_t kMostBytes = 512 << 10;  // Arbiter::kMaxValueBytesWithPods.

  std::string name;  // Options::cluster_name.
  uint64_t cluster = 0, generation = 0;
  uint64_t counter = 0;  // Grows with each swap, so that no text comes twice.
  uint64_t ceiling = 0;  // No token of the group is greater.
  absl::Duration term;   // No mandate lasts longer. Whole milliseconds.
  std::shared_ptr<const GroupConfig> config = nullptr;
  // The last one has renewed last. Unset: the arbiter knows no pods, and any member is a holder.
  std::optional<std::vector<Holder>> holders = {};
};

// The text is a format that users store: "clusterkit-group-1", and then words of the form
// KEY=VALUE. A later release may add words.
std::string ToText(const ArbiterValue& value);
// Empty: something else has written the text.
std::optional<ArbiterValue> ParseArbiterValue(std::string_view text);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_ARBITER_VALUE_H_
