// How state files and messages name a hosted replica.
//
// Those formats have room for one NodeId, and put there the XOR of the node's id and the shard's.
// The codecs convert it, and so does the controller where that needs the metadata.

#ifndef CLUSTERKIT_METADATA_STORED_IDS_H_
#define CLUSTERKIT_METADATA_STORED_IDS_H_

#include <vector>

#include "metadata/content.h"
#include "metadata/host_report.h"
#include "metadata/requests.h"

namespace clusterkit::metadata {

// This function and the next two are their own inverses.
NodeId ToggleStoredId(const NodeId& id, const ShardId& shard);
void ToggleStoredIds(ShardDescriptor& shard);
void ToggleStoredIds(ReplicaReport& report);

// No format says which shards are hosted. A shard is if its stored primary is among the replicas of
// `content`. Sets ShardDescriptor::hosted and converts the ids, unless that has been done.
void ConvertIfHosted(ShardDescriptor& shard, const Content& content);

// Returns the replicas that have one of these ids, in the time of a pass over all replicas.
std::vector<ReplicaId> FindByStoredIds(std::vector<NodeId> stored, const Content& content);

// Fills in MetadataCommand::shard of a command that a peer has sent.
MetadataCommand WithReplicaId(MetadataCommand command, const Content& content);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_STORED_IDS_H_
