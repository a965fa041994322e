// The calls of a state machine that a process refuses, because they have cost nodes their place.

#ifndef CLUSTERKIT_SERVICE_STORAGE_HARMFUL_CALLS_H_
#define CLUSTERKIT_SERVICE_STORAGE_HARMFUL_CALLS_H_

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/storage/call_name.h"

namespace clusterkit {

// The notes from which a process learns in which calls its predecessors have died.

// A call within which processes of one node have died.
struct SuspectCall {
  static constexpr size_t kMost = 16;  // Of a node. Their text fits into a value of its metadata.
  static constexpr int kMostDeaths = 999;

  CallName name;
  int deaths = 0;
  bool alone = false;  // At one of those deaths, no other call was running.
};
std::string FormatSuspects(const std::vector<SuspectCall>& suspects);
// Leaves out what is malformed, and what is beyond the limit.
std::vector<SuspectCall> ParseSuspects(std::string_view text);

// Divides the memory of Service::CallWatch::Notes() into the node's list of suspects and one word
// for each copy, which names the running call. For the loop's thread.
class CallNotes {
 public:
  static constexpr size_t kLanes = 1023;  // The calls of further copies are not noted.

  // The word of one copy. Thread-compatible, but made and destroyed on the loop's thread.
  //
  // A process that is killed from outside is most likely within a frequent call, and so is the next
  // one. So a call is marked as routine, and does not become a suspect, if it has lately returned
  // at this copy and the process has lived on.
  class Lane {
   public:
    explicit Lane(CallNotes& notes);  // `notes` outlives this.
    Lane(const Lane&) = delete;
    Lane& operator=(const Lane&) = delete;
    ~Lane();

    void Begin(CallName name);
    void End() {
      if (word_ != nullptr) *word_ = 0;
    }

   private:
    struct Seen {
      CallName name;
      uint32_t first = 0, last = 0;  // In ticks.
    };
    bool IsRoutine(CallName name);

    CallNotes& notes_;
    size_t number_ = 0;
    volatile uint64_t* word_ = nullptr;  // Only the next process reads it.
    std::array<Seen, 256> seen_ = {};
  };

  // Returns the calls within which the last process has died. If there are none, the list of
  // suspects begins anew. `memory` may hold anything, and is not used if it is too short.
  std::vector<CallName> Open(std::span<uint64_t> memory);
  void Tick() { ++ticks_; }
  const std::string& suspects() const { return suspects_; }  // As FormatSuspects() gives them.
  void SetSuspects(const std::vector<SuspectCall>& suspects);

 private:
  std::span<uint64_t> list_, lanes_;
  std::bitset<kLanes> taken_;
  std::string suspects_;
  uint32_t ticks_ = 0;
};

// A client repeats a request that gets no answer, and each new leader repeats a wake-up. So a call
// that has held this node for too long is refused for a while, and so is a fatal one.
//
// One death proves nothing, because the process may have been killed from outside. So each node
// tells its suspects to the others, and a call is fatal when two processes have died within it,
// one of them with no other call running. Replicas replay an entry at the same moment, so only the
// deaths of one node add up for a call that cannot be refused.
//
// It changes only on the loop's thread, and while no shards execute together.
class HarmfulCalls {
 public:
  static constexpr absl::Duration kSuspectFor = absl::Hours(1);
  static constexpr size_t kMostOverlong = 16, kMostNodes = 64, kMostFindings = 16;

  // `memory` is that of Service::CallWatch::Notes().
  void Start(const NodeId& self, std::span<uint64_t> memory, Instant now);
  void Tick(Instant now);
  // Another node has told other JobDetails::suspected_calls than before.
  void Hear(const NodeId& node, const std::string& suspects, Instant now);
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

#endif  // CLUSTERKIT_SERVICE_STORAGE_HARMFUL_CALLS_H_
