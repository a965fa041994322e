// What passes between a node and the replicas that its process hosts.
//
// A node of a service is a member of the metadata, and each of its replicas has an entry in
// Content::hosted. The rules for shards, in-sync sets and leases hold for each replica alone. A
// hosted replica has no vote, link or state file: the node's health is its health, and the node's
// heartbeats carry its requests and its lease.

#ifndef CLUSTERKIT_METADATA_HOSTING_H_
#define CLUSTERKIT_METADATA_HOSTING_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>

#include "absl/container/btree_map.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "metadata/host_report.h"
#include "metadata/version.h"

namespace clusterkit::metadata {

// What a node tells its hosted replicas, in RecordStatus. HostReport is their answer. Immutable.
struct Hosting {
  struct Lease {
    std::shared_ptr<const ServeLease> lease;
    bool began = false;  // The voters have backed it.
  };

  VersionPtr version;  // Committed, and durable here as far as the hosted replicas are concerned.
  uint64_t process = 0;
  bool admitted = false;
  absl::btree_map<ShardId, Lease> leases;  // Of the shards whose primary is hosted here.
  std::optional<Departure> departure;      // The node is about to stop, or to leave.
};

inline bool LinksToMajority(const ClusterView& view) {
  const auto is_linked = [&](const NodeId& voter) {
    const NodeView* node = view.Find(voter);
    return node != nullptr && node->linked;
  };
  return std::ranges::count_if(view.voters(), is_linked) >= view.Quorum();
}

inline bool HasHostedShards(const ClusterView& view) {
  const Hosting* hosting = view.record() != nullptr ? view.record()->hosting.get() : nullptr;
  return hosting != nullptr && !hosting->version->content->hosted.empty();
}

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_HOSTING_H_
