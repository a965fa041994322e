// A voter tells other nodes about the members to which they have no link.

#ifndef CLUSTERKIT_SRC_CORE_RECORD_HEALTH_PUBLISHER_H_
#define CLUSTERKIT_SRC_CORE_RECORD_HEALTH_PUBLISHER_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/container/btree_map.h"
#include "base/sweep.h"
#include "core/part.h"
#include "core/record/metadata_store.h"
#include "engine/membership/bulletin.h"
#include "engine/record/note.h"

namespace clusterkit::record {

// HealthPublisher is a voter's half of the bulletins: it tells the nodes that subscribe what it
// knows of the members.
class HealthPublisher : private Part {
 public:
  HealthPublisher(const Platform& platform, MetadataStore& metadata)
      : Part(platform), process_(platform.process), metadata_(metadata) {}

  void OnNote(const NodeId& peer, const Note& note);
  void Untrack(const NodeId& peer) { subscribers_.erase(peer); }
  // `informs`: this node is a voter of a sparse cluster.
  void Advance(bool informs);
  Instant NextWave() const;
  void Complete(Note& note, const NodeId& peer);

 private:
  void Follow();

  Process& process_;
  MetadataStore& metadata_;
  std::optional<BulletinBoard> board_;
  std::shared_ptr<const Content> posted_;  // Whose members the board has.
  absl::btree_map<NodeId, Subscription> subscribers_;
  uint64_t waved_ = 0;    // BulletinBoard::changes() at the last wave.
  bool lagging_ = false;  // A subscriber has missed a bulletin since.
  Instant waved_at_ = Instant::InfinitePast(), sliced_at_ = Instant::InfinitePast();
  Sweep<NodeId> wave_;
  uint64_t edits_ = 0;  // NodeTable::edits() that the board has.
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_RECORD_HEALTH_PUBLISHER_H_
