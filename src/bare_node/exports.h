// Exports keeps the metadata's list of slots that other shards may take equal to this primary's
// marks.

#ifndef CLUSTERKIT_BARE_NODE_EXPORTS_H_
#define CLUSTERKIT_BARE_NODE_EXPORTS_H_

#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>

#include "bare_node/own_shard.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// A slot enters the list when its mark is durable, and so shows in the host's view. The primary
// serves an unmarked slot again only when the slot has left the list. Model:
// verification/moves.pml.
class Exports : private Part {
 public:
  Exports(const BareParts& parts, const MetadataStore& metadata);

  void Advance();
  const std::optional<ExportRequest>& request() const { return request_; }
  bool pending() const { return request_ || saving_; }
  // A slot has lost its mark, and another shard may still take it.
  bool calls_off() const { return calls_off_; }
  // See RecordStatus::exporting.
  const SlotSet& exporting() const { return exporting_; }

 private:
  // Returns whether more marks are durable now.
  bool FollowSave();
  void Compare(const ShardDescriptor& shard);

  OwnShard& shard_;
  Outbox& outbox_;
  const MetadataStore& metadata_;
  SlotSet durable_;                                     // Marked slots.
  std::optional<std::pair<uint64_t, SlotSet>> saving_;  // With the number of the save.
  // A request that was made on this state of the shard may still be granted, and names these slots.
  struct Asked {
    Epoch term;
    uint64_t rests_on = 0;
    SlotSet slots;
  };
  std::optional<Asked> asked_;
  std::optional<ExportRequest> request_;
  SlotSet exporting_;
  bool calls_off_ = false;
  std::tuple<uint64_t, Stamp, bool> compared_;  // The marks, the metadata and the guard.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_BARE_NODE_EXPORTS_H_
