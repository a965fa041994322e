// CommandQueue turns this node's commands into requests to the controller.

#ifndef CLUSTERKIT_METADATA_COMMAND_QUEUE_H_
#define CLUSTERKIT_METADATA_COMMAND_QUEUE_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class CommandQueue : private Part {
 public:
  static constexpr size_t kMostWaiting = 1024;

  CommandQueue(const Parts& parts, MetadataStore& metadata);

  enum class From : uint8_t { kOperator, kNode };  // Nobody waits for a command of the node itself.
  // ResourceExhausted: kMostWaiting. A command that is waiting already is not added again.
  absl::Status Add(MetadataCommand command, From from = From::kOperator);

  // Drops the commands that the controller has answered, or whose time is up. Returns their kinds.
  std::vector<MetadataCommand::Kind> EndFinished();
  // Returns the command that is to be sent, if any.
  std::optional<MetadataCommand> Next() const;

  // Drops this node's own commands of that kind. One that has been sent may still take effect.
  void Withdraw(MetadataCommand::Kind kind);

  void Clear() { waiting_.clear(); }

  bool Awaited() const;
  bool empty() const { return waiting_.empty(); }
  bool Has(MetadataCommand::Kind kind) const;
  SlotSet SlotsWaiting(MetadataCommand::Kind kind) const;

 private:
  struct Waiting {
    MetadataCommand command;
    From from;
    Instant until;
  };

  Process& process_;
  MetadataStore& metadata_;
  std::deque<Waiting> waiting_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_COMMAND_QUEUE_H_
