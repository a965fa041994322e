// Which writes the data of a node holds, and how a primary tells its replicas.

#ifndef CLUSTERKIT_SRC_SIM_LINEAGE_H_
#define CLUSTERKIT_SRC_SIM_LINEAGE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/types.h"

namespace clusterkit::sim {

// Writes that one process took as a primary, without anything in between: the offsets from
// `start` to `end`. Data is a list of them. A segment is never continued by anybody else, so that
// two copies agree on what they both have of it.
struct Segment {
  uint64_t id = 0;
  uint64_t start = 0, end = 0;
};
using Lineage = std::vector<Segment>;

// How many writes of `all` are not in `some`.
uint64_t CountMissing(const Lineage& all, const Lineage& some);

// What data had when it had come to this offset.
Lineage UpTo(const Lineage& data, uint64_t offset);

// What a primary sends to its replicas.
struct Copied {
  NodeId from;
  Progress progress;  // `synced` is not sent.
  Lineage lineage;
};
std::string Encode(const Copied& copied);
std::optional<Copied> DecodeCopied(std::string_view text);

// What a replica answers.
std::string Encode(const ConfirmedCopy& confirmed);
std::optional<ConfirmedCopy> DecodeConfirmed(std::string_view text);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_LINEAGE_H_
