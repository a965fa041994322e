// Placer is the controller's part that decides where hosted replicas are.

#ifndef CLUSTERKIT_CORE_RECORD_PLACER_H_
#define CLUSTERKIT_CORE_RECORD_PLACER_H_

#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "core/part.h"
#include "core/record/absences.h"
#include "core/record/metadata_store.h"
#include "core/record/node_health.h"
#include "engine/hosted/reports.h"
#include "engine/hosted/settled_loads.h"

namespace clusterkit::record {

class Placer : private Part {
 public:
  Placer(const Platform& platform, const MetadataStore& metadata, const Absences& absences,
         NodeHealth& health)
      : Part(platform),
        rng_(platform.process.rng),
        metadata_(metadata),
        absences_(absences),
        health_(health) {}

  // Those of this node, or else of any node that takes replicas. Null: no such node is heard.
  const HostReport* Settings(HeardFrom reached) const;
  // Binds the shards of a founding to the backup that the nodes name, hosted or not: see
  // Row::backup.
  void NoteBackup(Proposal& proposal) const;
  // `shards`: those that news may concern.
  void Advance(const HostReport& own, const std::vector<ShardId>& shards, HeardFrom heard,
               Proposal& proposal);
  // This node has become the controller.
  void Restart() { loads_ = {}; }

 private:
  void EvictLeavers(const std::vector<ShardId>& shards, HeardFrom heard, Proposal& proposal);
  void FollowPause(HeardFrom heard, Proposal& proposal);
  void AgreeOnCopies(const HostReport& own, HeardFrom heard, Proposal& proposal);
  // What the members say of their initial data, without repetitions.
  absl::btree_set<std::string> NamedBackups(const Content& content) const;
  void Found(const HostReport& own, HeardFrom heard, Proposal& proposal);
  void Place(const HostReport& own, HeardFrom heard, Proposal& proposal);
  // Whether placement must use the node although it is slow or isolated.
  bool IsNeeded(const NodeId& node, health::Condition condition, const Content& content,
                HeardFrom heard);
  std::vector<placement::Member> Nodes(const Content& content, HeardFrom heard);
  // Tells each line that was not among those of the last call.
  void Warn(absl::btree_set<std::string> lines);

  Rng& rng_;
  const MetadataStore& metadata_;
  const Absences& absences_;
  NodeHealth& health_;
  SettledLoads loads_;
  Instant placed_at_ = Instant::InfinitePast();
  absl::btree_set<std::string> warnings_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_PLACER_H_
