#include "service/storage/term_history.h"

#include <algorithm>

namespace clusterkit {

TermHistory TermHistory::EndingAt(const Position& end) {
  TermHistory history;
  if (end != Position()) history.ends.push_back(end);
  return history;
}

void TermHistory::BeginTerm(const Position& at) {
  if (ends.size() == kMostTerms) ends.erase(ends.begin());
  ends.push_back(at);
}

void TermHistory::GoBack(const Position& at) {
  while (!ends.empty() && ends.back().term >= at.term) ends.pop_back();
  if (at != Position()) ends.push_back(at);
}

bool TermHistory::Lacks(const Position& committed) const {
  if (committed.offset == 0 || committed.term < unclean) return false;
  if (!ends.empty() && committed.term < ends.front().term) return false;
  return std::none_of(ends.begin(), ends.end(), [&](const Position& end) {
    return end.term == committed.term && end.offset >= committed.offset;
  });
}

// Only the winner of a term writes its entries, so both have the same ones up to the shorter end.
// Term zero has no winner: each copy that an operator adopted in part begins with it.
std::optional<Position> TermHistory::LastShared(const TermHistory& other) const {
  for (auto own = ends.rbegin(); own != ends.rend() && own->term.value != 0; ++own) {
    for (const Position& theirs : other.ends) {
      if (theirs.term == own->term) return std::min(*own, theirs);
    }
  }
  return std::nullopt;
}

TermHistory TermHistory::Read(BytesReader& in) {
  TermHistory history;
  history.unclean.value = in.Number();
  for (uint64_t left = in.Number(kMostTerms); left > 0 && in.ok(); --left) {
    const Position end = in.At();
    const bool ascends = history.ends.empty() ||
                         (end.term > history.end().term && end.offset > history.end().offset);
    if (!ascends) in.Fail();
    history.ends.push_back(end);
  }
  return history;
}

}  // namespace clusterkit
