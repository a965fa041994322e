// Which entries a copy has applied, told by where their terms end.

#ifndef CLUSTERKIT_SERVICE_STORAGE_TERM_HISTORY_H_
#define CLUSTERKIT_SERVICE_STORAGE_TERM_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "clusterkit/types.h"
#include "service/bytes.h"
#include "service/storage/record.h"

namespace clusterkit {

// No log gets this far. A greater offset from a peer or a disk is refused, so that none overflows.
inline constexpr uint64_t kMostOffset = uint64_t{1} << 62;

// The history outlasts the log: it is in the bookmark, and it travels with a snapshot.
struct TermHistory {
  static constexpr size_t kMostTerms = 16;

  // The last position of each of the latest terms, ascending. Empty: the copy has no entry.
  std::vector<Position> ends;
  // The term of the last unclean election, in which an operator gave up committed entries.
  Epoch unclean;
  friend bool operator==(const TermHistory&, const TermHistory&) = default;

  // A history of which only the end is known.
  static TermHistory EndingAt(const Position& end);
  Position end() const { return ends.empty() ? Position() : ends.back(); }
  // The entry at `at` comes next.
  void Extend(const Position& at) {
    if (ends.empty() || ends.back().term != at.term) return BeginTerm(at);
    ends.back().offset = at.offset;
  }
  void BeginTerm(const Position& at);
  // Forgets the entries after `at`, which is a position of this history.
  void GoBack(const Position& at);

  // Whether an entry that was committed is surely not part of this history. Entries from before an
  // unclean election, and from terms that the history no longer names, are not missed.
  bool Lacks(const Position& committed) const;
  // The latest position that both histories have. Empty: they name no common term.
  std::optional<Position> LastShared(const TermHistory& other) const;

  template <typename Out>
  void Write(BasicBytesWriter<Out>& out) const {
    out.Number(unclean.value);
    out.Number(ends.size());
    for (const Position& end : ends) out.At(end);
  }
  // Fails `in` if the history is malformed.
  static TermHistory Read(BytesReader& in);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_TERM_HISTORY_H_
