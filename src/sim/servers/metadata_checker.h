// Follows the metadata of a deployment, and checks the rules that no single node can see.

#ifndef CLUSTERKIT_SIM_SERVERS_METADATA_CHECKER_H_
#define CLUSTERKIT_SIM_SERVERS_METADATA_CHECKER_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/sim/workload.h"
#include "metadata/content.h"
#include "sim/servers/deployment.h"

namespace clusterkit::sim {

// Checks `one-cluster`, `one-chain` and, for hosted shards, `one-server` and `two-zones`.
class MetadataChecker {
 public:
  // A moment that is too short for a fault to hit by chance, and the two machines that it is about.
  struct Moment {
    std::string name;
    Name node, other;
  };
  static constexpr char kMoments[] =
      "founding|split|handoff|handover|election|copy|voters|revocation|fence";

  // `all` is not advanced after this is destroyed. `on_moment` is called within a node's turn.
  MetadataChecker(Deployment& all, Violations& violations,
                  std::function<void(const Moment&)> on_moment);

  // The newest version that any node has applied. Null: the cluster is not founded.
  const metadata::VersionPtr& newest() const { return newest_; }
  // That version, and the later ones that a node has accepted, and which may yet be committed.
  std::vector<metadata::VersionPtr> Possible() const;
  // Whether the newest version has the slot's primary on this machine.
  bool Leads(const Name& name, SlotId slot) const;
  // When the oldest copy of the slot's shard on these machines left the in-sync set. Nothing if
  // one of the machines is in that set, or if none stores a copy that ever was.
  std::optional<Instant> LeftInSyncSetAt(const std::vector<Name>& names, SlotId slot) const;
  // Empty if no node that runs takes itself for the controller.
  Name Controller() const;
  // All machines have lost their disks, so another cluster may be founded.
  void BeginAnew() { newest_ = nullptr; }
  int terms() const { return terms_; }  // In which a controller has committed a version.

 private:
  void Look(const Name& name);
  void Follow(const metadata::VersionPtr& version);
  void FindMoments(const metadata::Version& before, const metadata::Version& after);
  void FollowInSyncSets(const metadata::Content& before, const metadata::Content& after);
  void CheckZones(const metadata::Content& content);
  void CheckLeases();

  Deployment& all_;
  Violations& violations_;
  const std::function<void(const Moment&)> on_moment_;
  std::map<Name, metadata::VersionPtr> seen_;
  metadata::VersionPtr newest_;
  // The term and the mark of each version, by its cluster and its number.
  std::map<std::pair<uint64_t, uint64_t>, std::pair<uint64_t, uint64_t>> chain_;
  // By shard and machine: when the shard's descriptor last changed while that machine was in sync.
  std::map<std::pair<ShardId, Name>, Instant> in_sync_until_;
  int terms_ = 0;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_SERVERS_METADATA_CHECKER_H_
