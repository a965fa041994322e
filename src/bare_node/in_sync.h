// InSync runs a primary's data guard and its in-sync sets against the metadata.

#ifndef CLUSTERKIT_BARE_NODE_IN_SYNC_H_
#define CLUSTERKIT_BARE_NODE_IN_SYNC_H_

#include <optional>

#include "bare_node/candidacy.h"
#include "bare_node/own_shard.h"
#include "clusterkit/voter_sets.h"
#include "membership/part.h"
#include "metadata/absences.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class InSync : private Part {
 public:
  InSync(const BareParts& parts, MetadataStore& metadata, Candidacy& candidacy,
         const Absences& absences);

  // The set of this node's shard in the applied metadata.
  const CopySet& recorded() const;
  // `confirmed`: a majority of the voters backs this primary.
  void Guard(bool confirmed);
  // Returns whether this primary needs an election before it may make sets.
  bool Advance();

 private:
  bool LacksSafeWrites() const;

  OwnShard& shard_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  MetadataStore& metadata_;
  Candidacy& candidacy_;
  const Absences& absences_;
  const CopySet no_set_{};
  std::optional<Instant> waits_since_;
  bool told_wait_ = false;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_BARE_NODE_IN_SYNC_H_
