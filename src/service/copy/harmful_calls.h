// The calls of a state machine that a process refuses, because they have cost nodes their place.

#ifndef CLUSTERKIT_SRC_SERVICE_COPY_HARMFUL_CALLS_H_
#define CLUSTERKIT_SRC_SERVICE_COPY_HARMFUL_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/node_details.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/copy/call_name.h"
#include "service/copy/call_notes.h"

namespace clusterkit {

// A client repeats a request that gets no answer, and each new leader repeats a wake-up. So a call
// that has held this node for too long is refused for a while, and so is a fatal one.
//
// One death proves nothing, because the process may have been killed from outside. So each node
// tells its suspects in its metadata, and a call is fatal when two processes have died within it,
// one of them with no other call running. Replicas replay an entry at the same moment, so only the
// deaths of one node add up for a call that cannot be refused.
//
// It changes only on the loop's thread, and while no shards execute together.
class HarmfulCalls {
 public:
  static constexpr char kTag[] = "clusterkit:died-in";
  static constexpr absl::Duration kSuspectFor = absl::Hours(1);
  static constexpr size_t kMostOverlong = 16, kMostNodes = 64, kMostFindings = 16;

  // `memory` is that of Service::CallWatch::Notes().
  void Start(const NodeId& self, std::span<uint64_t> memory, Instant now);
  void Tick(Instant now);
  // Another node has told these details.
  void Hear(const NodeId& node, const NodeDetails& details, Instant now);
  void OnOverlong(CallName name, absl::Duration took, Instant now);

  // Null: the call may be made.
  const absl::Status* Refusal(CallName::Kind kind, SlotId slot,
                              std::string_view request = {}) const {
    if (refused_.empty()) return nullptr;
    const auto found = refused_.find(CallName::Of(kind, slot, request));
    return found != refused_.end() ? &found->second : nullptr;
  }
  // Shards must execute in turn, so that the next death shows which call is to blame.
  bool isolates() const { return isolates_; }
  CallNotes& notes() { return notes_; }
  // One sentence for each fatal call, which is the same at all nodes.
  const std::vector<std::string>& findings() const { return findings_; }
  std::vector<std::string> TakeNotices();

 private:
  struct Told {
    std::string suspects;
    Instant until;
  };
  struct Overlong {
    CallName name;
    absl::Duration took;
    Instant until;
  };
  void Judge();

  CallNotes notes_;
  NodeId self_;
  std::map<NodeId, Told> told_;
  std::vector<Overlong> overlong_;
  std::vector<std::string> notices_;
  // Judge() derives the rest.
  std::map<CallName, absl::Status> refused_;
  std::vector<std::string> findings_;
  bool isolates_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_COPY_HARMFUL_CALLS_H_
