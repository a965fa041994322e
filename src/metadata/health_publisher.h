// A voter tells other nodes about the members to which they have no link.

#ifndef CLUSTERKIT_METADATA_HEALTH_PUBLISHER_H_
#define CLUSTERKIT_METADATA_HEALTH_PUBLISHER_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/container/btree_map.h"
#include "base/sweep.h"
#include "membership/part.h"
#include "metadata/bulletin.h"
#include "metadata/control_message.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// HealthPublisher is a voter's half of the bulletins: it tells the nodes that subscribe what it
// knows of the members.
class HealthPublisher : private Part {
 public:
  HealthPublisher(const Parts& parts, MetadataStore& metadata)
      : Part(parts), process_(parts.process), metadata_(metadata) {}

  void OnMessage(const NodeId& peer, const ControlMessage& message);
  void Untrack(const NodeId& peer) { subscribers_.erase(peer); }
  // `informs`: this node is a voter of a sparse cluster.
  void Advance(bool informs);
  Instant NextWave() const;
  void Complete(ControlMessage& message, const NodeId& peer);

 private:
  void Follow();

  Process& process_;
  MetadataStore& metadata_;
  std::optional<BulletinSource> source_;
  std::shared_ptr<const Content> posted_;  // Whose members the source has.
  absl::btree_map<NodeId, Subscription> subscribers_;
  uint64_t waved_ = 0;    // BulletinSource::changes() at the last wave.
  bool lagging_ = false;  // A subscriber has missed a bulletin since.
  Instant waved_at_ = Instant::InfinitePast(), sliced_at_ = Instant::InfinitePast();
  Sweep<NodeId> wave_;
  uint64_t edits_ = 0;  // NodeTable::edits() that the source has.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_HEALTH_PUBLISHER_H_
