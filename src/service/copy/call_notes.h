// The notes from which a process learns in which calls its predecessors have died.

#ifndef CLUSTERKIT_SRC_SERVICE_COPY_CALL_NOTES_H_
#define CLUSTERKIT_SRC_SERVICE_COPY_CALL_NOTES_H_

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "service/copy/call_name.h"

namespace clusterkit {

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

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_COPY_CALL_NOTES_H_
