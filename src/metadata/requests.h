// The changes of the metadata that a node asks of the controller.

#ifndef CLUSTERKIT_METADATA_REQUESTS_H_
#define CLUSTERKIT_METADATA_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "metadata/content.h"

namespace clusterkit::metadata {

// A node asks to be a member with its present storage id.
struct JoinRequest {
  uint64_t replaces = 0;  // The storage id that the node has in the metadata, if it is a member.
  ShardId shard;
  bool primary = false;  // A replica waits until its shard has a shard.
  bool anew = false;     // The node was reset, and gives up its former place.
  SlotSet slots;         // What the node owned before it met this cluster.
  Epoch epoch;           // The greatest that the node knows.
  friend bool operator==(const JoinRequest&, const JoinRequest&) = default;
};

struct ElectRequest {
  enum class Cause : uint8_t {
    kPrimaryFailed,
    kPrimaryAsked,  // The primary lacks its data, or steps down.
    kForced,        // By an operator.
    kHandOver,      // Counts only when the paused primary repeats it.
    kOwnPlace,
    kNewHistory,  // No election: the primary goes on without its data, under a new config epoch.
  } cause = Cause::kPrimaryFailed;
  NodeId candidate;
  uint64_t process = 0, copy = 0;
  Epoch rests_on;  // The term that the shard must still have; with kNewHistory its config epoch.
  bool anyway = false;  // An operator accepts a copy outside of the in-sync set.
  friend bool operator==(const ElectRequest&, const ElectRequest&) = default;
};

struct ExportRequest {
  Epoch term;             // Of the shard.
  uint64_t rests_on = 0;  // ShardDescriptor::exports_at.
  std::vector<Export> exports;
  friend bool operator==(const ExportRequest&, const ExportRequest&) = default;
};

// Unlike the other requests, a command must not be carried out twice. So a node has only one under
// way at a time.
struct MetadataCommand {
  enum class Kind : uint8_t {
    kAddSlots,      // Unowned `slots` go to the sender's shard.
    kRemoveSlots,   // The sender's `slots` lose their owner.
    kTakeSlots,     // `slots` go to the shard of `node`, whoever owns them.
    kFinishImport,  // Exported and unowned `slots` go to the sender's shard.
    kGiveSlots,     // The sender's `slots` go to the shard of `node`.
    kReplicate,     // The sender, with the copy `number`, joins the shard of `node`.
    kForget,        // `node` is no member any more.
    kWaive,         // `node` leads its shard, of the term `number`, whatever the in-sync set says.
    kRaiseEpoch,    // The sender's shard gets a config epoch of `number` or more.
    kSalvageSlots,  // As kTakeSlots, when the data of `slots` is lost.
  } kind = Kind::kAddSlots;
  SlotSet slots = {};
  NodeId node = {};
  uint64_t number = 0;  // With kFinishImport: the version that the sender had applied.
  uint64_t id = 0;
  uint64_t after = 0;  // Member::last_command, as the sender knows it.
  // With kWaive and kSalvageSlots: the command names the replica that `node` hosts of this shard.
  // Zero: it names the node itself.
  ShardId shard = {};
  friend bool operator==(const MetadataCommand&, const MetadataCommand&) = default;
};

// A node repeats its requests until a version that it applies makes them needless.
struct Requests {
  std::optional<JoinRequest> join;
  std::optional<ElectRequest> elect;
  std::optional<CopySet> in_sync;
  std::optional<ExportRequest> exports;
  std::optional<MetadataCommand> command;

  bool any() const { return join || elect || in_sync || exports || command; }
  friend bool operator==(const Requests&, const Requests&) = default;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_REQUESTS_H_
