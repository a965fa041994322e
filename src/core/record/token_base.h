// TokenBase is the controller's part that keeps the tokens of a group above all earlier ones.

#ifndef CLUSTERKIT_SRC_CORE_RECORD_TOKEN_BASE_H_
#define CLUSTERKIT_SRC_CORE_RECORD_TOKEN_BASE_H_

#include "core/part.h"
#include "core/record/metadata_store.h"
#include "engine/hosted/reports.h"
#include "engine/record/proposal.h"

namespace clusterkit::record {

// The metadata alone cannot: it may have been restored from a snapshot, and a second group may have
// given out tokens. So each new controller catches up with the members' clocks, and takes over what
// members bring from other groups.
class TokenBase : private Part {
 public:
  TokenBase(const Platform& platform, const MetadataStore& metadata)
      : Part(platform), platform_(platform), metadata_(metadata) {}

  // This node has just become the controller.
  void Restart() { caught_up_ = false; }
  // Returns false while no token may be given out.
  bool Advance(HeardFrom reached, Proposal& proposal);

 private:
  bool CatchUp(Proposal& proposal);

  const Platform& platform_;
  const MetadataStore& metadata_;
  const Instant began_ = now_;
  bool caught_up_ = false;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_RECORD_TOKEN_BASE_H_
