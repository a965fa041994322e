// The writes that a copy has executed, so that a repeat is answered and not executed again.

#ifndef CLUSTERKIT_SERVICE_STORAGE_REQUEST_TABLE_H_
#define CLUSTERKIT_SERVICE_STORAGE_REQUEST_TABLE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/slot.h"
#include "service/storage/record.h"
#include "slots/by_slot.h"

namespace clusterkit {

// Only a leader judges, and followers execute whatever is in the log. So the tables of two copies
// need not be equal, and each may forget at any time. What makes that safe is one invariant: of
// each write in the data here, the table has the answer, or knows that its client has had the
// answer, or has a horizon that is not before the write's `since`. No clock is trusted for it.
//
// Thread-compatible.
class RequestTable {
 public:
  static constexpr size_t kMostAnswerBytes = kMostRememberedBytes;

  struct Verdict {
    enum class Kind : uint8_t {
      kNew,
      kRepeat,
      kAnswered,  // The client has said that it waits for this write no more.
      kTooOld,
    } kind = Kind::kNew;
    std::string_view answer = {};  // Of kRepeat. Valid until the table changes.
  };

  explicit RequestTable(size_t most_bytes) : most_bytes_(most_bytes) {}
  void SetLimit(size_t most_bytes) { most_bytes_ = most_bytes; }  // From the next Add() on.
  RequestTable(RequestTable&&) = default;
  RequestTable& operator=(RequestTable&&) = default;

  Verdict Judge(SlotId slot, const RequestKey& key) const;
  // Comes before the write is executed, for the bookmark that is saved with it.
  void Expect(const RequestKey& key) { newest_ = std::max(newest_, key.since); }
  void Add(SlotId slot, const RequestKey& key, std::string_view answer);
  // The data of the slot is replaced, so its writes are not in the data any more.
  void Clear(SlotId slot);
  // Forgets the clients that have not written to a slot since that time.
  void Expire(uint64_t before);
  void Raise(const Watermarks& marks) {
    marks_.time = std::max(marks_.time, marks.time);
    marks_.horizon = std::max(marks_.horizon, marks.horizon);
  }
  // Writes up to this `since` may be in the data, though the table lacks them.
  void Lose(uint64_t newest);

  // The watermarks and the writes of a slot, in pieces that stand alone. None if there is nothing.
  std::vector<std::string> Copy(SlotId slot) const;
  // Returns `before`, and behind it the piece of one write.
  static std::string PieceOf(const RequestKey& key, std::string_view answer,
                             std::string before = {});
  // False: the piece is malformed.
  bool Restore(SlotId slot, std::string_view piece);

  const Watermarks& marks() const { return marks_; }
  // For a slot that leaves without its writes.
  Watermarks MarksCovering(SlotId slot) const;
  uint64_t newest() const { return newest_; }
  // The first slot with writes from `from` on.
  std::optional<SlotId> NextSlot(uint32_t from) const;
  bool Has(SlotId slot) const { return !ClientsOf(slot).empty(); }
  size_t bytes() const { return bytes_; }
  void CheckInvariants() const;

 private:
  // The writes of one client to one slot.
  struct Session {
    SlotId slot;
    uint64_t client = 0;
    uint64_t answered_below = 0;
    uint64_t since = 0;  // The greatest, also of the writes whose answers are dropped.
    uint64_t used = 0;
    // Most sessions have only the answer with the greatest number, so that one is kept in place.
    uint64_t last_number = 0;
    std::string last_answer = {};
    absl::btree_map<uint64_t, std::string> earlier = {};  // By number.
  };
  using Sessions = std::list<Session>;
  using Clients = absl::btree_map<uint64_t, Sessions::iterator>;

  const Clients& ClientsOf(SlotId slot) const;
  void AddAnswer(Session& session, uint64_t number, std::string_view answer);
  void Erase(Sessions::iterator session);
  void ForgetOldest();

  size_t most_bytes_;
  Sessions by_use_;  // The least recently used first.
  BySlot<Clients> by_slot_;
  size_t bytes_ = 0;
  Watermarks marks_;
  uint64_t newest_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_REQUEST_TABLE_H_
